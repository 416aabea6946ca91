//! The low-level consumer, which the application polls manually.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use tribunal::context::{ClientCall, ClientReply, Command, GroupAdminCommand};
use tribunal::protocol::{OffsetSpec, OffsetToCommit, Response};
use tribunal::service::client::KafkaClient;

pub use super::poll::PartitionQueue;
use super::poll::commit_result;
use super::{
    CommitMode, Consumer, ConsumerContext, ConsumerGroupMetadata, ConsumerState,
    DefaultConsumerContext, RebalanceProtocol,
};
use crate::client::{Client, Link, raw};
use crate::config::{ClientConfig, FromClientConfig, FromClientConfigAndContext, Role};
use crate::error::{KafkaError, KafkaResult, RDKafkaErrorCode};
use crate::message::BorrowedMessage;
use crate::topic_partition_list::{Offset, TopicPartitionList, named_partition};
use crate::util::{Timeout, locked};

/// A consumer that must be polled manually.
pub struct BaseConsumer<C: ConsumerContext = DefaultConsumerContext> {
    pub(super) client: Client<C>,
    pub(super) state: Arc<ConsumerState>,
    /// The value of `enable.auto.offset.store`. If true, every returned record is included in the
    /// next commit.
    pub(super) stores_offsets: bool,
}

impl<C: ConsumerContext> fmt::Debug for BaseConsumer<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("BaseConsumer").field("group", &self.state.group).finish_non_exhaustive()
    }
}

impl FromClientConfig for BaseConsumer {
    fn from_config(config: &ClientConfig) -> KafkaResult<Self> {
        Self::from_config_and_context(config, DefaultConsumerContext)
    }
}

impl<C: ConsumerContext> FromClientConfigAndContext<C> for BaseConsumer<C> {
    fn from_config_and_context(config: &ClientConfig, context: C) -> KafkaResult<Self> {
        let config = config.parse()?;
        let link = Arc::new(Link::open(&config, Role::Consumer)?);
        let group =
            Some(config.text("group.id")).filter(|group| !group.is_empty()).map(str::to_owned);
        let is_cooperative = config.strategies() == ["cooperative-sticky"]
            || config.text("group.protocol") == "consumer";
        let protocol =
            if is_cooperative { RebalanceProtocol::Cooperative } else { RebalanceProtocol::Eager };
        let state = ConsumerState::new(Arc::clone(&link), group, protocol);
        let client = Client::new(link, Some(Arc::clone(&state)), context);
        Ok(Self { client, state, stores_offsets: config.is_on("enable.auto.offset.store") })
    }
}

impl<C: ConsumerContext> BaseConsumer<C> {
    fn kafka(&self) -> &KafkaClient {
        &self.state.link.kafka
    }

    /// Returns the next record or error. Returns `None` if `timeout` elapses first. Unless the
    /// timeout is [`Timeout::Never`], the method also returns `None` as soon as it has invoked a
    /// rebalance or commit callback.
    pub fn poll<T: Into<Timeout>>(&self, timeout: T) -> Option<KafkaResult<BorrowedMessage<'_>>> {
        self.poll_queue(&None, timeout.into())
    }

    /// Returns an iterator over the consumed records.
    pub fn iter(&self) -> Iter<'_, C> {
        Iter(self)
    }

    /// Moves a partition's records to a separate queue. Returns `None` if the topic name or the
    /// partition number is invalid.
    pub fn split_partition_queue(
        self: &Arc<Self>,
        topic: &str,
        partition: i32,
    ) -> Option<PartitionQueue<C>> {
        let partition = Some(named_partition(topic, partition))
            .filter(|_| partition >= 0 && !topic.contains('\0'))?;
        locked(&self.state.inbox).split(partition.clone(), self.kafka());
        Some(PartitionQueue { consumer: Arc::clone(self), queue: Some(partition) })
    }

    /// Sets a function that is called each time that the consumer's main queue stops being empty.
    pub fn set_nonempty_callback<F: Fn() + Send + Sync + 'static>(&mut self, f: F) {
        self.set_queue_callback(&None, f);
    }

    /// Starts to revoke the partitions, commit and leave the group. The application must poll until
    /// [`BaseConsumer::closed`] is true.
    ///
    /// # Errors
    /// Returns an error if the consumer has no `group.id`.
    pub fn close_queue(&self) -> KafkaResult<()> {
        self.state.require_group().map_err(KafkaError::ConsumerQueueClose)?;
        locked(&self.state.inbox)
            .closing
            .get_or_insert_with(|| (self.kafka().post(ClientCall::Leave), false));
        Ok(())
    }

    /// Returns whether the consumer has finished closing.
    pub fn closed(&self) -> bool {
        locked(&self.state.inbox).closing.is_some_and(|(_, is_done)| is_done)
    }

    fn commit_offsets(
        &self,
        offsets: Option<Vec<OffsetToCommit>>,
        mode: CommitMode,
    ) -> KafkaResult<()> {
        self.state.require_group().map_err(KafkaError::ConsumerCommit)?;
        let is_async = matches!(mode, CommitMode::Async);
        // librdkafka does not commit the stored offsets of lost partitions, but it sends a commit
        // with explicit offsets.
        if offsets.is_none() && self.assignment_lost() {
            return if is_async {
                Ok(())
            } else {
                Err(KafkaError::ConsumerCommit(RDKafkaErrorCode::AssignmentLost))
            };
        }
        if is_async {
            self.kafka().call_one_way(ClientCall::CommitAsync(offsets));
            return Ok(());
        }
        match self.kafka().call(ClientCall::Commit(offsets)).wait(None) {
            Some(ClientReply::Committed(offsets, code)) => commit_result(&offsets, code),
            Some(other) => unreachable!("unexpected reply to a commit: {other:?}"),
            // The service has crashed, and a destructor made this call.
            None => Err(KafkaError::ConsumerCommit(RDKafkaErrorCode::BrokerDestroy)),
        }
    }

    /// Stores the offsets of the partitions that are assigned. Another member may own the other
    /// partitions by now, so the call fails if none of them is assigned.
    fn store(&self, mut offsets: Vec<OffsetToCommit>) -> KafkaResult<()> {
        let was_empty = offsets.is_empty();
        offsets.retain(|offset| self.state.partitions().assigned.contains_key(&offset.partition));
        if offsets.is_empty() && !was_empty {
            return Err(KafkaError::StoreOffset(RDKafkaErrorCode::State));
        }
        self.kafka().call_one_way(ClientCall::Store(offsets));
        Ok(())
    }
}

impl<C: ConsumerContext> Consumer<C> for BaseConsumer<C> {
    fn client(&self) -> &Client<C> {
        &self.client
    }

    fn group_metadata(&self) -> Option<ConsumerGroupMetadata> {
        self.state.group.as_ref()?;
        match self.kafka().call(ClientCall::GroupMetadata).wait(None)? {
            ClientReply::Group(group) => Some(ConsumerGroupMetadata(group)),
            other => unreachable!("unexpected reply to a group metadata request: {other:?}"),
        }
    }

    fn subscribe(&self, topics: &[&str]) -> KafkaResult<()> {
        let fail = |code: RDKafkaErrorCode| KafkaError::Subscription(code.message());
        self.state.require_group().map_err(fail)?;
        let mut names: Vec<String> = topics.iter().map(|topic| (*topic).to_owned()).collect();
        names.sort();
        names.dedup();
        let is_invalid = |topic: &&str| {
            topic.is_empty()
                || (topic.starts_with('^') && tribunal::pattern::Pattern::compile(topic).is_err())
        };
        if topics.is_empty() || names.len() < topics.len() || topics.iter().any(is_invalid) {
            return Err(fail(RDKafkaErrorCode::InvalidArgument));
        }
        self.state.partitions().subscription.clone_from(&names);
        self.kafka().call_one_way(ClientCall::Subscribe(names));
        Ok(())
    }

    fn unsubscribe(&self) {
        if !std::mem::take(&mut self.state.partitions().subscription).is_empty() {
            self.kafka().call_one_way(ClientCall::Leave);
        }
    }

    fn assign(&self, assignment: &TopicPartitionList) -> KafkaResult<()> {
        self.state.assign(assignment).map_err(|code| KafkaError::Subscription(code.message()))
    }

    fn unassign(&self) -> KafkaResult<()> {
        self.assign(&TopicPartitionList::new())
    }

    fn incremental_assign(&self, assignment: &TopicPartitionList) -> KafkaResult<()> {
        self.state
            .incremental_assign(assignment)
            .map_err(|code| KafkaError::Subscription(code.name()))
    }

    fn incremental_unassign(&self, assignment: &TopicPartitionList) -> KafkaResult<()> {
        self.state
            .incremental_unassign(assignment)
            .map_err(|code| KafkaError::Subscription(code.name()))
    }

    fn assignment_lost(&self) -> bool {
        self.state.drain_replies();
        locked(&self.state.inbox).is_lost
    }

    fn seek<T: Into<Timeout>>(
        &self,
        topic: &str,
        partition: i32,
        offset: Offset,
        _: T,
    ) -> KafkaResult<()> {
        let start = offset
            .start()
            .ok_or_else(|| KafkaError::Seek("Local: Unrepresentable offset".to_owned()))?;
        self.state
            .seek(&named_partition(topic, partition), start)
            .map_err(|code| KafkaError::Seek(code.message()))
    }

    fn seek_partitions<T: Into<Timeout>>(
        &self,
        list: TopicPartitionList,
        _: T,
    ) -> KafkaResult<TopicPartitionList> {
        for mut element in list.elements() {
            let start = element.offset().start().ok_or(RDKafkaErrorCode::InvalidArgument);
            let partition = named_partition(element.topic(), element.partition());
            element.set_error(
                start
                    .and_then(|start| {
                        self.state.seek(&partition, start).map_err(|_| RDKafkaErrorCode::State)
                    })
                    .err(),
            );
        }
        Ok(list)
    }

    fn commit(
        &self,
        topic_partition_list: &TopicPartitionList,
        mode: CommitMode,
    ) -> KafkaResult<()> {
        self.commit_offsets(Some(topic_partition_list.to_commit()), mode)
    }

    fn commit_consumer_state(&self, mode: CommitMode) -> KafkaResult<()> {
        self.commit_offsets(None, mode)
    }

    fn commit_message(&self, message: &BorrowedMessage<'_>, mode: CommitMode) -> KafkaResult<()> {
        self.commit_offsets(Some(vec![message.next_offset()]), mode)
    }

    fn store_offset(&self, topic: &str, partition: i32, offset: i64) -> KafkaResult<()> {
        let mut list = TopicPartitionList::new();
        list.add_partition_offset(topic, partition, Offset::Offset(offset.saturating_add(1)))?;
        self.store(list.to_commit())
    }

    fn store_offset_from_message(&self, message: &BorrowedMessage<'_>) -> KafkaResult<()> {
        self.store(vec![OffsetToCommit { leader_epoch: None, ..message.next_offset() }])
    }

    fn store_offsets(&self, tpl: &TopicPartitionList) -> KafkaResult<()> {
        if self.stores_offsets {
            return Err(KafkaError::StoreOffset(RDKafkaErrorCode::InvalidArgument));
        }
        self.store(tpl.to_commit())
    }

    fn subscription(&self) -> KafkaResult<TopicPartitionList> {
        self.state.require_group().map_err(KafkaError::MetadataFetch)?;
        Ok(self
            .state
            .partitions()
            .subscription
            .iter()
            .map(|topic| (topic.clone(), -1, Offset::Invalid))
            .collect())
    }

    fn assignment(&self) -> KafkaResult<TopicPartitionList> {
        self.state.list(|assigned| assigned.start).map_err(KafkaError::MetadataFetch)
    }

    fn committed<T: Into<Timeout>>(&self, timeout: T) -> KafkaResult<TopicPartitionList> {
        self.committed_offsets(self.assignment()?, timeout)
    }

    fn committed_offsets<T: Into<Timeout>>(
        &self,
        tpl: TopicPartitionList,
        timeout: T,
    ) -> KafkaResult<TopicPartitionList> {
        let group = self.state.require_group().map_err(KafkaError::MetadataFetch)?;
        let command = Command::Group(GroupAdminCommand::FetchOffsets(Arc::new(group.to_owned())));
        let responses =
            self.state.link.query(command, timeout.into()).map_err(KafkaError::MetadataFetch)?;
        // Earlier responses are errors that were retried.
        let fetched = responses.iter().rev().find_map(|response| match response {
            Response::OffsetFetch(response) => Some(&response.partitions),
            _ => None,
        });
        for mut element in tpl.elements() {
            let partition = named_partition(element.topic(), element.partition());
            let found =
                fetched.into_iter().flatten().find(|fetched| fetched.partition == partition);
            element.set_offset(
                found
                    .and_then(|fetched| fetched.offset)
                    .map_or(Offset::Invalid, |offset| Offset::Offset(raw(offset))),
            )?;
            element.set_metadata(found.map_or("", |fetched| &fetched.metadata));
        }
        Ok(tpl)
    }

    fn offsets_for_timestamp<T: Into<Timeout>>(
        &self,
        timestamp: i64,
        timeout: T,
    ) -> KafkaResult<TopicPartitionList> {
        let mut list = self.assignment()?;
        list.set_all_offsets(Offset::Offset(timestamp))?;
        self.offsets_for_times(list, timeout)
    }

    fn offsets_for_times<T: Into<Timeout>>(
        &self,
        timestamps: TopicPartitionList,
        timeout: T,
    ) -> KafkaResult<TopicPartitionList> {
        let timeout = timeout.into();
        if timestamps.count() == 0 {
            return Err(KafkaError::MetadataFetch(RDKafkaErrorCode::InvalidArgument));
        }
        for mut element in timestamps.elements() {
            let spec = match element.offset() {
                Offset::Beginning => OffsetSpec::Earliest,
                Offset::Offset(millis) => OffsetSpec::Timestamp(tribunal::time::Timestamp(millis)),
                _ => OffsetSpec::Latest,
            };
            let since = if let OffsetSpec::Timestamp(since) = spec { Some(since.0) } else { None };
            let listed = self
                .client
                .list_offsets(element.topic(), since, timeout)
                .map_err(KafkaError::MetadataFetch)?;
            match listed.iter().find(|(listed_spec, partition, _)| {
                *listed_spec == spec && *partition == element.partition()
            }) {
                Some((.., offset)) => {
                    element.set_offset(offset.map_or(Offset::End, Offset::Offset))?;
                }
                None => element.set_error(Some(RDKafkaErrorCode::UnknownPartition)),
            }
        }
        Ok(timestamps)
    }

    fn position(&self) -> KafkaResult<TopicPartitionList> {
        self.state
            .list(|assigned| assigned.position.map_or(Offset::Invalid, Offset::Offset))
            .map_err(KafkaError::MetadataFetch)
    }

    fn pause(&self, partitions: &TopicPartitionList) -> KafkaResult<()> {
        self.state.set_paused(partitions, true);
        Ok(())
    }

    fn resume(&self, partitions: &TopicPartitionList) -> KafkaResult<()> {
        self.state.set_paused(partitions, false);
        Ok(())
    }

    fn rebalance_protocol(&self) -> RebalanceProtocol {
        self.state.protocol()
    }
}

impl<C: ConsumerContext> Drop for BaseConsumer<C> {
    /// Invokes the revoke callback, commits if auto-commit is enabled, and leaves the group. As in
    /// `rdkafka`, the destructor blocks.
    fn drop(&mut self) {
        locked(&self.state.inbox).set_callback(&None, None);
        if self.state.link.can_block() && self.state.group.is_some() {
            // `rdkafka` polls while librdkafka's thread begins to close the consumer. The first
            // polls can still take prefetched records, which are discarded although their offsets
            // are stored. One such poll represents that race.
            if self.stores_offsets && locked(&self.state.inbox).closing.is_none() {
                self.poll(Duration::ZERO);
            }
            _ = self.close_queue();
            while !self.closed() && self.state.link.can_block() {
                self.poll(Duration::from_millis(100));
            }
        }
        self.kafka().call_one_way(ClientCall::Close);
    }
}

/// An infinite iterator over a consumer's records.
pub struct Iter<'a, C: ConsumerContext>(&'a BaseConsumer<C>);

impl<'a, C: ConsumerContext> Iterator for Iter<'a, C> {
    type Item = KafkaResult<BorrowedMessage<'a>>;

    fn next(&mut self) -> Option<Self::Item> {
        self.0.poll(Timeout::Never)
    }
}

impl<'a, C: ConsumerContext> IntoIterator for &'a BaseConsumer<C> {
    type Item = KafkaResult<BorrowedMessage<'a>>;
    type IntoIter = Iter<'a, C>;

    fn into_iter(self) -> Iter<'a, C> {
        self.iter()
    }
}
