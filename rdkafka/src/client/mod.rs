//! Functionality that all clients share, such as the client context and metadata queries.

mod link;

use std::error::Error;
use std::fmt;
use std::sync::Arc;

pub(crate) use link::{Link, Report};
use tribunal::context::{Command, GroupAdminCommand};
use tribunal::event::GroupId;
use tribunal::ids::PartitionIndex;
use tribunal::protocol::{MetadataRequest, OffsetSpec, Request, Response};

use crate::config::RDKafkaLogLevel;
use crate::consumer::ConsumerState;
use crate::error::{KafkaError, KafkaResult, RDKafkaErrorCode};
use crate::groups::GroupList;
use crate::metadata::Metadata;
use crate::statistics::Statistics;
use crate::types::RDKafka;
use crate::util::Timeout;

/// The callbacks that all clients support.
pub trait ClientContext: Send + Sync {
    /// Whether a real client calls [`ClientContext::generate_oauth_token`].
    const ENABLE_REFRESH_OAUTH_TOKEN: bool = false;

    /// Called when the client logs a message. A simulated client never logs.
    fn log(&self, level: RDKafkaLogLevel, fac: &str, log_message: &str) {
        let _ = (level, fac, log_message);
    }

    /// Called every `statistics.interval.ms`.
    fn stats(&self, statistics: Statistics) {
        let _ = statistics;
    }

    /// Called with the statistics as JSON. The default implementation decodes them and calls
    /// [`ClientContext::stats`].
    fn stats_raw(&self, statistics: &[u8]) {
        serde_json::from_slice(statistics)
            .into_iter()
            .for_each(|statistics| self.stats(statistics));
    }

    /// Called during a poll for an error that is not tied to a method call, such as a refused
    /// connection. The default implementation logs the error.
    fn error(&self, error: KafkaError, reason: &str) {
        log::error!(target: "librdkafka", "librdkafka: {error}: {reason}");
    }

    /// Returns a token for SASL/OAUTHBEARER. A simulated client never calls this method, because it
    /// authenticates as the `user` that the scenario declares for its service.
    ///
    /// # Errors
    /// The default implementation always returns an error.
    fn generate_oauth_token(
        &self,
        oauthbearer_config: Option<&str>,
    ) -> Result<OAuthToken, Box<dyn Error>> {
        let _ = oauthbearer_config;
        Err("the context does not implement `generate_oauth_token`".into())
    }
}

/// A token for SASL/OAUTHBEARER.
pub struct OAuthToken {
    /// The token itself.
    pub token: String,
    /// The principal that the token identifies.
    pub principal_name: String,
    /// The time at which the token expires, in milliseconds since the Unix epoch.
    pub lifetime_ms: i64,
}

/// A context whose callbacks do nothing.
#[derive(Clone, Debug, Default)]
pub struct DefaultClientContext;

impl ClientContext for DefaultClientContext {}

/// The part of a client that does not depend on its context.
pub struct NativeClient {
    pub(crate) link: Arc<Link>,
    #[cfg_attr(
        not(feature = "api-0-36"),
        allow(dead_code, reason = "only the rebalance callback of rdkafka 0.36 needs it")
    )]
    pub(crate) consumer: Option<Arc<ConsumerState>>,
}

impl NativeClient {
    /// Returns a value that identifies the client to the functions in
    /// [`bindings`](crate::bindings). It cannot be dereferenced.
    #[must_use]
    pub fn ptr(&self) -> *mut RDKafka {
        std::ptr::without_provenance_mut(usize::from(self.link.kafka.number()) + 1)
    }
}

/// The low-level client that producers, consumers and admin clients are built on.
pub struct Client<C: ClientContext = DefaultClientContext> {
    native: NativeClient,
    context: Arc<C>,
}

impl<C: ClientContext> fmt::Debug for Client<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Client").field("kafka", &self.link().kafka).finish_non_exhaustive()
    }
}

/// Converts a partition index to librdkafka's representation.
pub(crate) fn index(partition: PartitionIndex) -> i32 {
    i32::try_from(partition.0).unwrap_or(i32::MAX)
}

pub(crate) fn raw(offset: tribunal::Offset) -> i64 {
    i64::try_from(offset.0).unwrap_or(i64::MAX)
}

impl<C: ClientContext> Client<C> {
    pub(crate) fn new(link: Arc<Link>, consumer: Option<Arc<ConsumerState>>, context: C) -> Self {
        Self { native: NativeClient { link, consumer }, context: Arc::new(context) }
    }

    pub(crate) fn link(&self) -> &Link {
        &self.native.link
    }

    /// Passes an error or statistics to the context.
    pub(crate) fn report(&self, report: Report) {
        match report {
            Report::Error(code, reason) | Report::Fatal(code, reason) => {
                self.context.error(KafkaError::Global(code), &reason);
            }
            Report::Statistics(statistics) => {
                self.context.stats_raw(&serde_json::to_vec(&statistics).unwrap_or_default());
            }
        }
    }

    /// Returns the part of the client that does not depend on its context.
    #[must_use]
    pub fn native_client(&self) -> &NativeClient {
        &self.native
    }

    /// Returns the same value as [`NativeClient::ptr`].
    #[must_use]
    pub fn native_ptr(&self) -> *mut RDKafka {
        self.native.ptr()
    }

    /// Accepts new SASL credentials and adds a warning to the verdict, because the simulation
    /// ignores them.
    ///
    /// # Errors
    /// This method never fails in the simulation.
    pub fn sasl_set_credentials(&self, _username: &str, _password: &str) -> KafkaResult<()> {
        tribunal::service::client::warn(
            "calls `sasl_set_credentials`, which is not simulated and has no effect in this run",
        );
        Ok(())
    }

    /// Returns the client's context.
    #[must_use]
    pub fn context(&self) -> &Arc<C> {
        &self.context
    }

    /// Fetches metadata for the brokers and for one topic, or for all topics if `topic` is `None`.
    ///
    /// # Errors
    /// Returns an error if no broker responds in time.
    pub fn fetch_metadata<T: Into<Timeout>>(
        &self,
        topic: Option<&str>,
        timeout: T,
    ) -> KafkaResult<Metadata> {
        let topics = topic.map(str::to_owned).into_iter().collect();
        let request = MetadataRequest { topics, all: topic.is_none(), may_create: false };
        // An unknown topic is reported as a topic-level error in the response.
        let (error, responses) =
            self.link().send_command(Command::Ask(Request::Metadata(request)), timeout.into());
        Metadata::from_responses(&responses)
            .ok_or(KafkaError::MetadataFetch(error.unwrap_or(RDKafkaErrorCode::Fail)))
    }

    /// Returns a partition's low and high watermarks.
    ///
    /// # Errors
    /// Returns an error if the partition does not exist or no broker responds in time.
    pub fn fetch_watermarks<T: Into<Timeout>>(
        &self,
        topic: &str,
        partition: i32,
        timeout: T,
    ) -> KafkaResult<(i64, i64)> {
        let listed = match self.list_offsets(topic, None, timeout.into()) {
            Err(RDKafkaErrorCode::UnknownTopicOrPartition) => Vec::new(),
            listed => listed.map_err(KafkaError::MetadataFetch)?,
        };
        let find = |spec: OffsetSpec| {
            listed
                .iter()
                .find(|(listed_spec, number, _)| *listed_spec == spec && *number == partition)
                .and_then(|(.., offset)| *offset)
        };
        let watermarks = find(OffsetSpec::Earliest).zip(find(OffsetSpec::Latest));
        watermarks.ok_or(KafkaError::MetadataFetch(RDKafkaErrorCode::UnknownPartition))
    }

    /// Looks up the earliest and latest offsets of each partition of a topic, and optionally the
    /// offset for a timestamp.
    pub(crate) fn list_offsets(
        &self,
        topic: &str,
        since: Option<i64>,
        timeout: Timeout,
    ) -> Result<Vec<(OffsetSpec, i32, Option<i64>)>, RDKafkaErrorCode> {
        let since = since.map(tribunal::time::Timestamp);
        let responses = self.link().query(
            Command::Group(GroupAdminCommand::ListOffsets(topic.to_owned(), since)),
            timeout,
        )?;
        // The admin client's ListOffsets operation queries one leader at a time, with separate
        // requests for the earliest, latest and timestamp offsets.
        let mut seen: Vec<i32> = Vec::new();
        let mut kinds = [
            Some(OffsetSpec::Earliest),
            Some(OffsetSpec::Latest),
            since.map(OffsetSpec::Timestamp),
        ]
        .into_iter()
        .flatten();
        let mut kind = kinds.next();
        let mut listed = Vec::new();
        for response in &responses {
            let Response::ListOffsets(response) = response else { continue };
            for offset in &response.partitions {
                let partition = index(offset.partition.partition);
                if seen.contains(&partition) {
                    seen.clear();
                    kind = kinds.next();
                }
                seen.push(partition);
                listed.extend(kind.map(|kind| (kind, partition, offset.offset.map(raw))));
            }
        }
        Ok(listed)
    }

    /// Returns the cluster ID.
    pub fn fetch_cluster_id<T: Into<Timeout>>(&self, _: T) -> Option<String> {
        Some("tribunal".to_owned())
    }

    /// Describes one consumer group, or all groups if `group` is `None`.
    ///
    /// # Errors
    /// Returns an error if no broker responds in time.
    pub fn fetch_group_list<T: Into<Timeout>>(
        &self,
        group: Option<&str>,
        timeout: T,
    ) -> KafkaResult<GroupList> {
        let timeout = timeout.into();
        let query = |command| {
            self.link().query(Command::Group(command), timeout).map_err(KafkaError::GroupListFetch)
        };
        let names: Vec<GroupId> = match group {
            Some(group) => vec![Arc::new(group.to_owned())],
            None => GroupList::names(&query(GroupAdminCommand::List)?),
        };
        let mut group_list = GroupList::default();
        for name in names {
            group_list.add(&name, &query(GroupAdminCommand::Describe(Arc::clone(&name)))?);
        }
        Ok(group_list)
    }

    /// Returns the fatal error that made the client unusable, if any.
    #[must_use]
    pub fn fatal_error(&self) -> Option<(RDKafkaErrorCode, String)> {
        self.link().fatal_error()
    }
}
