//! The low-level consumer, which the application polls manually.

use std::collections::BTreeMap;
use std::fmt;
use std::future::Future;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use tribunal::context::{ClientCall, ClientReply, Command, GroupOrder, PartitionChange};
use tribunal::protocol::{NamedPartition, OffsetSpec, OffsetToCommit, Response};
use tribunal::service::client::{KafkaClient, Reply, wall_clock};

use super::{CommitMode, Consumer, ConsumerContext, ConsumerGroupMetadata, DefaultConsumerContext, RebalanceProtocol};
use crate::client::{Client, index, raw};
use crate::config::{ClientConfig, FromClientConfig, FromClientConfigAndContext};
use crate::error::{KafkaError, KafkaResult, RDKafkaErrorCode};
use crate::message::{BorrowedMessage, Message};
use crate::topic_partition_list::{Offset, TopicPartitionList, named};
use crate::types::RDKafkaRespErr;
use crate::util::Timeout;

/// A consumer that must be polled manually.
pub struct BaseConsumer<C: ConsumerContext = DefaultConsumerContext> {
    client: Client<C>,
    group: Option<String>,
    /// The value of `enable.auto.offset.store`. If true, every returned record is included in the next commit.
    stores_offsets: bool,
    protocol: RebalanceProtocol,
    state: Mutex<ConsumerState>,
}

#[derive(Debug, Default)]
struct ConsumerState {
    /// A poll that is still pending or whose result has not been collected yet. If the caller's timeout expires first, the next
    /// poll returns the record.
    poll: Option<Reply>,
    /// A reply that has been received but not yet returned to the caller.
    kept: Option<ClientReply>,
    /// The wakers of all streams that are waiting for the next record.
    waiting: Vec<Waker>,
    topics: Vec<String>,
    /// The assigned partitions, each with its position once a record has been consumed.
    positions: BTreeMap<(String, i32), Option<i64>>,
    is_lost: bool,
}

/// The outcome of one poll.
enum Polled {
    Message(KafkaResult<BorrowedMessage<'static>>),
    /// The poll invoked a callback instead of returning a record.
    Callback,
}

impl<C: ConsumerContext> fmt::Debug for BaseConsumer<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("BaseConsumer").field("group", &self.group).finish_non_exhaustive()
    }
}

impl FromClientConfig for BaseConsumer {
    fn from_config(config: &ClientConfig) -> KafkaResult<Self> {
        Self::from_config_and_context(config, DefaultConsumerContext)
    }
}

impl<C: ConsumerContext> FromClientConfigAndContext<C> for BaseConsumer<C> {
    fn from_config_and_context(config: &ClientConfig, context: C) -> KafkaResult<Self> {
        let kafka = KafkaClient::consumer(config.client_id(), config.consumer()?);
        let group = config.get("group.id").filter(|group| !group.is_empty()).map(str::to_owned);
        let strategies = config.get("partition.assignment.strategy").unwrap_or_default();
        let is_cooperative = strategies.contains("cooperative") || config.get("group.protocol") == Some("consumer");
        let protocol = match (&group, is_cooperative) {
            (None, _) => RebalanceProtocol::None,
            (_, true) => RebalanceProtocol::Cooperative,
            (_, false) => RebalanceProtocol::Eager,
        };
        Ok(Self {
            client: Client::new(config, context, kafka)?,
            group,
            stores_offsets: config.is_on("enable.auto.offset.store", true),
            protocol,
            state: Mutex::default(),
        })
    }
}

impl<C: ConsumerContext> BaseConsumer<C> {
    fn state(&self) -> MutexGuard<'_, ConsumerState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn kafka(&self) -> &KafkaClient {
        &self.client.kafka
    }

    /// Returns the next record or error, and invokes any pending callbacks. Returns `None` if `timeout` elapses first.
    pub fn poll<T: Into<Timeout>>(&self, timeout: T) -> Option<KafkaResult<BorrowedMessage<'_>>> {
        let timeout = timeout.into();
        let begun = wall_clock().unwrap_or_default();
        loop {
            let rest = match timeout {
                Timeout::Never => Timeout::Never,
                Timeout::After(time) => {
                    let passed = wall_clock().unwrap_or_default().0.saturating_sub(begun.0);
                    Timeout::After(time.saturating_sub(Duration::from_millis(u64::try_from(passed).unwrap_or(0))))
                }
            };
            let kept = self.state().kept.take();
            let reply = match kept {
                Some(reply) => reply,
                None => {
                    let mut poll = self.next_poll();
                    let Some(reply) = poll.wait(rest.simulated()) else {
                        self.state().poll = Some(poll);
                        return None;
                    };
                    reply
                }
            };
            match self.take(reply) {
                Polled::Message(message) => return Some(message),
                // If the poll has a timeout, librdkafka returns after invoking a callback.
                Polled::Callback if timeout != Timeout::Never && rest == Timeout::After(Duration::ZERO) => return None,
                Polled::Callback => {}
            }
        }
    }

    /// The asynchronous equivalent of [`Self::poll`], used by streams.
    pub(super) fn poll_next(&self, task: &mut Context<'_>) -> Poll<KafkaResult<BorrowedMessage<'static>>> {
        loop {
            let kept = self.state().kept.take();
            if let Some(Polled::Message(message)) = kept.map(|reply| self.take(reply)) {
                return Poll::Ready(message);
            }
            let mut poll = self.next_poll();
            match Pin::new(&mut poll).poll(task) {
                Poll::Pending => {
                    let mut state = self.state();
                    state.poll = Some(poll);
                    if !state.waiting.iter().any(|waker| waker.will_wake(task.waker())) {
                        state.waiting.push(task.waker().clone());
                    }
                    return Poll::Pending;
                }
                Poll::Ready(reply) => {
                    let waiting = std::mem::take(&mut self.state().waiting);
                    waiting.into_iter().filter(|waker| !waker.will_wake(task.waker())).for_each(Waker::wake);
                    if let Polled::Message(message) = self.take(reply) {
                        return Poll::Ready(message);
                    }
                }
            }
        }
    }

    fn next_poll(&self) -> Reply {
        let earlier = self.state().poll.take();
        earlier.unwrap_or_else(|| self.kafka().call(ClientCall::Poll))
    }

    /// Returns an iterator over the consumed records.
    pub fn iter(&self) -> Iter<'_, C> {
        Iter(self)
    }

    fn take(&self, reply: ClientReply) -> Polled {
        let error = |code| Polled::Message(Err(KafkaError::MessageConsumption(code)));
        match reply {
            ClientReply::Record(record) => {
                let message = BorrowedMessage::of(*record);
                let place = (message.topic().to_owned(), message.partition());
                self.state().positions.insert(place, Some(message.offset() + 1));
                if self.stores_offsets {
                    self.store(vec![after(&message)]);
                }
                Polled::Message(Ok(message))
            }
            ClientReply::Partitions(change, partitions) => {
                self.rebalance(change, &partitions);
                Polled::Callback
            }
            ClientReply::Committed(offsets, code) => {
                let offsets =
                    offsets.into_iter().map(|(named, offset)| (named.topic, index(named.partition), Offset::Offset(raw(offset))));
                let result = code.map_or(Ok(()), |code| Err(KafkaError::ConsumerCommit(RDKafkaErrorCode::of(code))));
                self.client.context().commit_callback(result, &offsets.collect());
                Polled::Callback
            }
            ClientReply::PollOverdue => error(RDKafkaErrorCode::PollExceeded),
            ClientReply::Failed(code, _) => error(match RDKafkaErrorCode::of(code) {
                // This error occurs with `auto.offset.reset=error`.
                RDKafkaErrorCode::OffsetOutOfRange => RDKafkaErrorCode::AutoOffsetReset,
                RDKafkaErrorCode::FencedInstanceId => {
                    return Polled::Message(Err(KafkaError::MessageConsumptionFatal(RDKafkaErrorCode::FencedInstanceId)));
                }
                code => code,
            }),
            other => unreachable!("unexpected reply to a poll: {other:?}"),
        }
    }

    fn rebalance(&self, change: PartitionChange, partitions: &[NamedPartition]) {
        let list = partitions.iter().map(|named| (named.topic.clone(), index(named.partition), Offset::Invalid));
        let mut list: TopicPartitionList = list.collect();
        let what = match change {
            PartitionChange::Assigned => RDKafkaRespErr::RD_KAFKA_RESP_ERR__ASSIGN_PARTITIONS,
            PartitionChange::Revoking | PartitionChange::Lost => RDKafkaRespErr::RD_KAFKA_RESP_ERR__REVOKE_PARTITIONS,
        };
        self.state().is_lost = change == PartitionChange::Lost;
        self.client.context().rebalance(self, what, &mut list);
        self.state().is_lost = false;
        if change == PartitionChange::Revoking {
            self.kafka().tell(ClientCall::ListenerReturned);
        }
    }

    /// Applies a rebalance to the local assignment, between the pre-rebalance and post-rebalance callbacks.
    pub(super) fn follow(&self, what: RDKafkaRespErr, list: &TopicPartitionList) {
        let mut state = self.state();
        for element in list.elements() {
            let place = (element.topic().to_owned(), element.partition());
            match what {
                RDKafkaRespErr::RD_KAFKA_RESP_ERR__ASSIGN_PARTITIONS => drop(state.positions.insert(place, None)),
                RDKafkaRespErr::RD_KAFKA_RESP_ERR__REVOKE_PARTITIONS => drop(state.positions.remove(&place)),
            }
        }
    }

    fn store(&self, offsets: Vec<OffsetToCommit>) {
        self.kafka().tell(ClientCall::Store(offsets));
    }

    fn commit_these(&self, offsets: Option<Vec<OffsetToCommit>>, mode: CommitMode) -> KafkaResult<()> {
        if offsets.as_ref().is_some_and(Vec::is_empty) {
            return Err(KafkaError::ConsumerCommit(RDKafkaErrorCode::NoOffset));
        }
        if matches!(mode, CommitMode::Async) {
            self.kafka().tell(ClientCall::CommitAsync(offsets));
            return Ok(());
        }
        match self.kafka().call(ClientCall::Commit(offsets)).wait(None) {
            Some(ClientReply::Committed(_, None)) | None => Ok(()),
            // There is nothing to commit, because all stored offsets have already been committed.
            Some(ClientReply::Committed(offsets, Some(_))) if offsets.is_empty() => {
                Err(KafkaError::ConsumerCommit(RDKafkaErrorCode::NoOffset))
            }
            Some(ClientReply::Committed(_, Some(code))) => Err(KafkaError::ConsumerCommit(RDKafkaErrorCode::of(code))),
            Some(other) => unreachable!("unexpected reply to a commit: {other:?}"),
        }
    }

    fn assignment_with(&self, offset: impl Fn(Option<i64>) -> Offset) -> TopicPartitionList {
        let state = self.state();
        state.positions.iter().map(|((topic, partition), next)| (topic.clone(), *partition, offset(*next))).collect()
    }
}

/// Returns the offset to commit for a record, which is the record's offset plus one.
fn after(message: &BorrowedMessage<'_>) -> OffsetToCommit {
    OffsetToCommit {
        partition: named(message.topic(), message.partition()),
        offset: tribunal::Offset(u64::try_from(message.offset() + 1).unwrap_or(0)),
        leader_epoch: message.leader_epoch,
        metadata: String::new(),
    }
}

impl<C: ConsumerContext> Consumer<C> for BaseConsumer<C> {
    fn client(&self) -> &Client<C> {
        &self.client
    }

    fn group_metadata(&self) -> Option<ConsumerGroupMetadata> {
        self.group.as_ref()?;
        match self.kafka().call(ClientCall::GroupMetadata).wait(None)? {
            ClientReply::Group(group) => Some(ConsumerGroupMetadata(group)),
            other => unreachable!("unexpected reply to a group metadata request: {other:?}"),
        }
    }

    fn subscribe(&self, topics: &[&str]) -> KafkaResult<()> {
        if self.group.is_none() {
            return Err(KafkaError::Subscription("Local: Unknown group: the consumer has no `group.id`".to_owned()));
        }
        if topics.is_empty() {
            return Err(KafkaError::Subscription("Local: Invalid argument: the topic list is empty".to_owned()));
        }
        let topics: Vec<String> = topics.iter().map(|topic| (*topic).to_owned()).collect();
        self.state().topics.clone_from(&topics);
        self.kafka().tell(ClientCall::Subscribe(topics));
        Ok(())
    }

    fn unsubscribe(&self) {
        let mut state = self.state();
        (state.topics, state.positions) = (Vec::new(), BTreeMap::new());
        drop(state);
        self.kafka().tell(ClientCall::Unsubscribe);
    }

    fn assign(&self, assignment: &TopicPartitionList) -> KafkaResult<()> {
        let places = assignment.elements();
        self.state().positions = places.iter().map(|place| ((place.topic().to_owned(), place.partition()), None)).collect();
        let partitions = places.iter().map(|place| (named(place.topic(), place.partition()), place.offset().seek()));
        self.kafka().tell(ClientCall::Assign(partitions.collect()));
        Ok(())
    }

    fn unassign(&self) -> KafkaResult<()> {
        self.assign(&TopicPartitionList::new())
    }

    fn incremental_assign(&self, assignment: &TopicPartitionList) -> KafkaResult<()> {
        // Partitions that are already assigned keep their positions.
        let mut all: TopicPartitionList = self.assignment_with(|next| next.map_or(Offset::Invalid, Offset::Offset));
        for place in assignment.elements() {
            all.add_partition_offset(place.topic(), place.partition(), place.offset())?;
        }
        self.assign(&all)
    }

    fn incremental_unassign(&self, assignment: &TopicPartitionList) -> KafkaResult<()> {
        let kept = self.assignment_with(|next| next.map_or(Offset::Invalid, Offset::Offset));
        let kept =
            kept.elements().into_iter().filter(|place| assignment.find_partition(place.topic(), place.partition()).is_none());
        self.assign(&kept.map(|place| (place.topic().to_owned(), place.partition(), place.offset())).collect())
    }

    fn assignment_lost(&self) -> bool {
        self.state().is_lost
    }

    fn seek<T: Into<Timeout>>(&self, topic: &str, partition: i32, offset: Offset, _: T) -> KafkaResult<()> {
        let place = (topic.to_owned(), partition);
        if !self.state().positions.contains_key(&place) {
            return Err(KafkaError::Seek("Local: Erroneous state: the partition is not assigned".to_owned()));
        }
        let to = offset.seek().ok_or_else(|| KafkaError::Seek("Local: Unrepresentable offset".to_owned()))?;
        // Discard any record that was fetched before the seek.
        let mut state = self.state();
        if let Some(reply) = state.poll.as_mut().and_then(Reply::try_take) {
            state.poll = None;
            let is_outdated =
                |reply: &ClientReply| matches!(reply, ClientReply::Record(record) if record.partition == named(topic, partition));
            state.kept = Some(reply).filter(|reply| !is_outdated(reply));
        }
        drop(state);
        self.kafka().tell(ClientCall::Seek(named(topic, partition), to));
        Ok(())
    }

    fn seek_partitions<T: Into<Timeout>>(&self, list: TopicPartitionList, timeout: T) -> KafkaResult<TopicPartitionList> {
        let timeout = timeout.into();
        for place in list.elements() {
            self.seek(place.topic(), place.partition(), place.offset(), timeout)?;
        }
        Ok(list)
    }

    fn commit(&self, topic_partition_list: &TopicPartitionList, mode: CommitMode) -> KafkaResult<()> {
        self.commit_these(Some(topic_partition_list.to_commit()), mode)
    }

    fn commit_consumer_state(&self, mode: CommitMode) -> KafkaResult<()> {
        self.commit_these(None, mode)
    }

    fn commit_message(&self, message: &BorrowedMessage<'_>, mode: CommitMode) -> KafkaResult<()> {
        self.commit_these(Some(vec![after(message)]), mode)
    }

    fn store_offset(&self, topic: &str, partition: i32, offset: i64) -> KafkaResult<()> {
        let mut list = TopicPartitionList::new();
        list.add_partition_offset(topic, partition, Offset::Offset(offset.saturating_add(1)))?;
        self.store_offsets(&list)
    }

    fn store_offset_from_message(&self, message: &BorrowedMessage<'_>) -> KafkaResult<()> {
        self.store_offset(message.topic(), message.partition(), message.offset())
    }

    fn store_offsets(&self, tpl: &TopicPartitionList) -> KafkaResult<()> {
        let state = self.state();
        let is_read = |place: &crate::topic_partition_list::TopicPartitionListElem<'_>| {
            state.positions.contains_key(&(place.topic().to_owned(), place.partition()))
        };
        // Reject unassigned partitions, because another member may own them by now.
        if !tpl.elements().iter().all(is_read) {
            return Err(KafkaError::StoreOffset(RDKafkaErrorCode::State));
        }
        drop(state);
        self.store(tpl.to_commit());
        Ok(())
    }

    fn subscription(&self) -> KafkaResult<TopicPartitionList> {
        let mut list = TopicPartitionList::new();
        for topic in &self.state().topics {
            list.add_topic_unassigned(topic);
        }
        Ok(list)
    }

    fn assignment(&self) -> KafkaResult<TopicPartitionList> {
        Ok(self.assignment_with(|_| Offset::Invalid))
    }

    fn committed<T: Into<Timeout>>(&self, timeout: T) -> KafkaResult<TopicPartitionList> {
        self.committed_offsets(self.assignment()?, timeout)
    }

    fn committed_offsets<T: Into<Timeout>>(&self, tpl: TopicPartitionList, timeout: T) -> KafkaResult<TopicPartitionList> {
        let group = self.group.clone().ok_or(KafkaError::OffsetFetch(RDKafkaErrorCode::UnknownGroup))?;
        let order = Command::Group(GroupOrder::FetchOffsets(Arc::new(group)));
        let responses = self.client.ask(order, timeout.into()).map_err(KafkaError::OffsetFetch)?;
        let fetched = responses.iter().find_map(|response| match response {
            Response::OffsetFetch(response) => Some(&response.partitions),
            _ => None,
        });
        let mut list = TopicPartitionList::new();
        for partition in tpl.named() {
            let found = fetched.into_iter().flatten().find(|fetched| fetched.partition == partition);
            let offset = found.and_then(|fetched| fetched.offset).map_or(Offset::Invalid, |offset| Offset::Offset(raw(offset)));
            list.add_partition_offset(&partition.topic, index(partition.partition), offset)?;
        }
        Ok(list)
    }

    fn offsets_for_timestamp<T: Into<Timeout>>(&self, timestamp: i64, timeout: T) -> KafkaResult<TopicPartitionList> {
        let mut list = self.assignment()?;
        list.set_all_offsets(Offset::Offset(timestamp))?;
        self.offsets_for_times(list, timeout)
    }

    fn offsets_for_times<T: Into<Timeout>>(&self, timestamps: TopicPartitionList, timeout: T) -> KafkaResult<TopicPartitionList> {
        let timeout = timeout.into();
        let mut list = TopicPartitionList::new();
        for place in timestamps.elements() {
            let since = place.offset().to_raw().ok_or(KafkaError::OffsetFetch(RDKafkaErrorCode::InvalidArgument))?;
            let listed = self.client.list_offsets(place.topic(), Some(since), timeout).map_err(KafkaError::OffsetFetch)?;
            let of_partition = listed.iter().filter(|(_, partition, _)| *partition == place.partition());
            let found = of_partition.filter(|(spec, ..)| matches!(spec, OffsetSpec::Timestamp(_))).find_map(|(.., offset)| *offset);
            list.add_partition_offset(place.topic(), place.partition(), found.map_or(Offset::End, Offset::Offset))?;
        }
        Ok(list)
    }

    fn position(&self) -> KafkaResult<TopicPartitionList> {
        Ok(self.assignment_with(|next| next.map_or(Offset::Invalid, Offset::Offset)))
    }

    fn pause(&self, partitions: &TopicPartitionList) -> KafkaResult<()> {
        self.kafka().tell(ClientCall::Pause(partitions.named()));
        Ok(())
    }

    fn resume(&self, partitions: &TopicPartitionList) -> KafkaResult<()> {
        self.kafka().tell(ClientCall::Resume(partitions.named()));
        Ok(())
    }

    fn rebalance_protocol(&self) -> RebalanceProtocol {
        self.protocol
    }
}

impl<C: ConsumerContext> Drop for BaseConsumer<C> {
    fn drop(&mut self) {
        self.kafka().tell(ClientCall::Close);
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
