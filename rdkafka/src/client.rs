//! Functionality that all clients share, such as the client context and metadata queries.

use std::sync::{Arc, OnceLock};

use tribunal::context::{ClientCall, ClientReply, Command, GroupOrder};
use tribunal::event::GroupId;
use tribunal::ids::PartitionIndex;
use tribunal::protocol::{MetadataRequest, OffsetSpec, Request, Response};
use tribunal::service::client::KafkaClient;

use crate::config::{ClientConfig, RDKafkaLogLevel};
use crate::error::{KafkaError, KafkaResult, RDKafkaErrorCode};
use crate::groups::GroupList;
use crate::metadata::Metadata;
use crate::util::Timeout;

/// The callbacks that all clients support.
pub trait ClientContext: Send + Sync {
    /// Called when the client logs a message. A simulated client never logs.
    fn log(&self, level: RDKafkaLogLevel, fac: &str, log_message: &str) {
        let _ = (level, fac, log_message);
    }

    /// Called when the client encounters an error that is not tied to a method call.
    fn error(&self, error: KafkaError, reason: &str) {
        let _ = (error, reason);
    }
}

/// A context whose callbacks do nothing.
#[derive(Clone, Debug, Default)]
pub struct DefaultClientContext;

impl ClientContext for DefaultClientContext {}

/// The low-level client that producers, consumers and admin clients are built on.
#[derive(Debug)]
pub struct Client<C: ClientContext = DefaultClientContext> {
    context: Arc<C>,
    client_id: String,
    pub(crate) kafka: KafkaClient,
    /// The admin client for cluster queries, which is created on first use.
    admin: OnceLock<KafkaClient>,
}

/// Returns the error for a client that is created outside a simulated service and so has no cluster to connect to.
pub(crate) fn no_service() -> KafkaError {
    let why = "this code is not running in a simulated service: run it with `tribunal::service`, or build without the \
     `simulation` feature";
    KafkaError::ClientCreation(why.to_owned())
}

/// Converts a partition index to librdkafka's representation.
pub(crate) fn index(partition: PartitionIndex) -> i32 {
    i32::try_from(partition.0).unwrap_or(i32::MAX)
}

pub(crate) fn raw(offset: tribunal::Offset) -> i64 {
    i64::try_from(offset.0).unwrap_or(i64::MAX)
}

impl<C: ClientContext> Client<C> {
    pub(crate) fn new(config: &ClientConfig, context: C, kafka: Option<KafkaClient>) -> KafkaResult<Self> {
        let kafka = kafka.ok_or_else(no_service)?;
        Ok(Self { context: Arc::new(context), client_id: config.client_id().to_owned(), kafka, admin: OnceLock::new() })
    }

    /// Returns the client's context.
    #[must_use]
    pub fn context(&self) -> &Arc<C> {
        &self.context
    }

    /// Sends an admin command to the cluster and waits for the responses.
    pub(crate) fn ask(&self, command: Command, timeout: Timeout) -> Result<Vec<Response>, RDKafkaErrorCode> {
        let admin = self.admin.get_or_init(|| KafkaClient::admin(&self.client_id).unwrap_or_else(|| self.kafka.clone()));
        let mut reply = admin.call(ClientCall::Administer(Box::new(command)));
        match reply.wait(timeout.simulated()) {
            Some(ClientReply::Answered(None, responses)) => Ok(responses),
            Some(ClientReply::Answered(Some(code), _)) => Err(RDKafkaErrorCode::of(code)),
            _ => Err(RDKafkaErrorCode::OperationTimedOut),
        }
    }

    /// Fetches metadata for the brokers and for one topic, or for all topics if `topic` is `None`.
    ///
    /// # Errors
    /// Returns an error if no broker responds in time.
    pub fn fetch_metadata<T: Into<Timeout>>(&self, topic: Option<&str>, timeout: T) -> KafkaResult<Metadata> {
        let topics = topic.map(str::to_owned).into_iter().collect();
        let request = MetadataRequest { topics, all: topic.is_none(), may_create: false };
        match self.ask(Command::Ask(Request::Metadata(request)), timeout.into()) {
            // An unknown topic is reported as a topic-level error.
            Ok(responses) => Metadata::of(&responses).ok_or(KafkaError::MetadataFetch(RDKafkaErrorCode::Fail)),
            Err(RDKafkaErrorCode::UnknownTopicOrPartition) => Ok(Metadata::without(topic.unwrap_or_default())),
            Err(code) => Err(KafkaError::MetadataFetch(code)),
        }
    }

    /// Returns a partition's low and high watermarks.
    ///
    /// # Errors
    /// Returns an error if the partition does not exist or no broker responds in time.
    pub fn fetch_watermarks<T: Into<Timeout>>(&self, topic: &str, partition: i32, timeout: T) -> KafkaResult<(i64, i64)> {
        let listed = self.list_offsets(topic, None, timeout.into()).map_err(KafkaError::MetadataFetch)?;
        let find = |spec: OffsetSpec| {
            listed.iter().find(|(of, number, _)| *of == spec && *number == partition).and_then(|(.., offset)| *offset)
        };
        let ends = find(OffsetSpec::Earliest).zip(find(OffsetSpec::Latest));
        ends.ok_or(KafkaError::MetadataFetch(RDKafkaErrorCode::UnknownPartition))
    }

    /// Looks up the earliest and latest offsets of each partition of a topic, and optionally the offset for a timestamp.
    pub(crate) fn list_offsets(
        &self,
        topic: &str,
        since: Option<i64>,
        timeout: Timeout,
    ) -> Result<Vec<(OffsetSpec, i32, Option<i64>)>, RDKafkaErrorCode> {
        let since = since.map(tribunal::time::Timestamp);
        let responses = self.ask(Command::Group(GroupOrder::ListOffsets(topic.to_owned(), since)), timeout)?;
        // The admin client's ListOffsets operation queries one leader at a time, with separate requests for the earliest, latest
        // and timestamp offsets.
        let mut seen: Vec<i32> = Vec::new();
        let mut kinds =
            [Some(OffsetSpec::Earliest), Some(OffsetSpec::Latest), since.map(OffsetSpec::Timestamp)].into_iter().flatten();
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
    pub fn fetch_group_list<T: Into<Timeout>>(&self, group: Option<&str>, timeout: T) -> KafkaResult<GroupList> {
        let timeout = timeout.into();
        let ask = |order| self.ask(Command::Group(order), timeout).map_err(KafkaError::GroupListFetch);
        let names: Vec<GroupId> = match group {
            Some(group) => vec![Arc::new(group.to_owned())],
            None => GroupList::names(&ask(GroupOrder::List)?),
        };
        let mut all = GroupList::default();
        for name in names {
            all.add(&name, &ask(GroupOrder::Describe(Arc::clone(&name)))?);
        }
        Ok(all)
    }

    /// Returns the fatal error that made the client unusable, if any.
    #[must_use]
    pub fn fatal_error(&self) -> Option<(RDKafkaErrorCode, String)> {
        None
    }
}
