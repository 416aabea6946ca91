//! Events emitted by producers, consumers and admin clients. These events form the client history
//! that the checks evaluate.

use std::fmt::{self, Formatter};
use std::sync::Arc;

use bytes::Bytes;

use super::ApiKey;
use super::canonical::{record_fields, tagged_enum};
use super::facts::facts;
use super::group::{GroupId, MemberId};
use super::text::{NamedDisplay, TextContext, api_phrase, counted, optional, records};
use super::transaction::TransactionalId;
use super::{Event, EventText, Fact, Names, Symbol, event_at};
use crate::error::ErrorCode;
use crate::ids::{
    BrokerId, Digest, LeaderEpoch, Offset, ProducerEpoch, ProducerId, SendId, Step, TopicPartition,
};
use crate::time::{CausalContext, Timestamp};

facts! {
    /// Events emitted by producers, consumers and admin clients.
    "client" ClientFact |event, ctx| {
        /// An application passed a record to its producer, and the producer chose the record's
        /// partition.
        [500] SendInvoked { partition: TopicPartition, send: SendId, acks: Acks, record: Arc<SentRecord> }
            Sent "sends {key}{tombstone} to {partition} with {acks}"
            (key = quoted_key(record, *partition, ctx), tombstone = if record.value.is_none() { " (a tombstone)" } else { "" })
        /// A producer's record was acknowledged. With `acks=0`, the broker sends no response, so
        /// the record's offset is unknown.
        [501] SendAcknowledged { partition: TopicPartition, send: SendId, acks: Acks, offset: Option<Offset>, by: Option<BrokerId>, digest: Digest }
            Received "{outcome}{by} ({acks})"
            (
                outcome = acknowledgment_text(&sent_key(*send, *partition, event, ctx), *partition, *offset, ctx),
                by = optional(*by, |by| format!(" from {by}")),
            )
            protocol_step(*partition)
        /// A producer stopped waiting for a record's acknowledgment. The record may or may not have
        /// been written.
        [502] SendUnknown { partition: TopicPartition, send: SendId, digest: Digest, code: ErrorCode }
            Lost "does not know whether {key} was written to {partition}: {code}" (key = sent_key(*send, *partition, event, ctx))
        /// A record was rejected with an error that the producer does not retry. The record was not
        /// written.
        [503] SendFailed { partition: TopicPartition, send: SendId, digest: Digest, code: ErrorCode }
            Refused "fails to send {key} to {partition}: {code}" (key = sent_key(*send, *partition, event, ctx))
        /// A producer retried a batch.
        [504] SendRetried { partition: TopicPartition, first: SendId, records: u32, code: ErrorCode }
            Sent "resends {key}{others} to {partition} after {code}"
            (key = sent_key(*first, *partition, event, ctx), others = optional(records.checked_sub(1).filter(|more| *more > 0), |more| format!(" and {more} more")))
        /// A consumer's position was set. The consumer's next fetch starts at `offset`.
        [505] PositionSet { partition: TopicPartition, offset: Offset, epoch: Option<LeaderEpoch>, why: PositionReason }
            Change "starts reading {partition} at offset {offset} ({why})"
        /// A poll returned records from one partition to the application.
        [506] PollReturned { poll: Arc<PollFacts> }
            Received "{poll}{skew}" (poll = poll_text(poll, ctx), skew = clock_skew(poll, event.trail, ctx))
            key_event(!poll.records.is_empty())
            protocol_step(!poll.records.is_empty())
        /// A client received cluster metadata, which lists the brokers, topics and partition
        /// leaders.
        [507] MetadataRefreshed { from: BrokerId, topics: u32 }
            Received "receives metadata for {topics} from {from}" (topics = counted(*topics, "topic"))
            key_event(false)
        /// An admin client received the response to a request. `code` is `None` if the request
        /// succeeded.
        [508] AdminAnswered { api: ApiKey, code: Option<ErrorCode> }
            = admin_response_text(*api, *code)
            key_event(code.is_some() || !has_rows(*api))
        /// A producer rejected a record because the topic's metadata was not available within
        /// `max.block.ms`.
        [509] SendRefused { send: SendId, code: ErrorCode }
            Refused "cannot queue a record: {code}"
        /// A consumer detected log truncation: the new leader lacks records that the consumer had
        /// already read (KIP-320).
        [510] TruncationDetected { partition: TopicPartition, position: Offset, end: Offset }
            Cut "detects that {partition} was truncated to offset {end}, below its position {position}"
        /// A consumer could not read from its current position and reported the error to its
        /// application.
        [511] ReadFailed { partition: TopicPartition, offset: Offset, code: ErrorCode }
            Refused "cannot read {partition} at offset {offset}: {code}"
        /// A consumer subscribed to topics as a member of a consumer group.
        [512] Subscribed { group: GroupId, topics: Arc<Vec<String>> }
            Sent "subscribes to {topics} in group {group}"
        /// A consumer joined its group. `epoch` is the generation or the member epoch.
        [513] GroupJoined { group: GroupId, member: MemberId, epoch: i32 }
            Received "joins group {group} as {member} in epoch {epoch}"
        /// A consumer left its group.
        [514] GroupLeft { group: GroupId, member: MemberId }
            Sent "leaves group {group}"
        /// A consumer received an error indicating that it is no longer a member of its group.
        [515] MembershipLost { group: GroupId, member: MemberId, code: ErrorCode }
            Refused "is no longer a member of group {group}: {code}"
        /// A consumer was assigned new partitions, in addition to any that it already owns (the
        /// rebalance listener's `onPartitionsAssigned`).
        [516] PartitionsAssigned { group: GroupId, epoch: i32, partitions: Arc<Vec<TopicPartition>> }
            Change "is assigned {partitions}"
            (partitions = if partitions.is_empty() { "no new partitions".to_owned() } else { ctx.with_names(partitions).to_string() })
            protocol_step(true)
        /// A consumer's partitions were revoked, and the consumer stopped processing their records
        /// (`onPartitionsRevoked`).
        [517] PartitionsRevoked { group: GroupId, epoch: i32, partitions: Arc<Vec<TopicPartition>> }
            Change "revokes {partitions}"
            protocol_step(true)
        /// A consumer lost partitions, which another group member may already own
        /// (`onPartitionsLost`).
        [518] PartitionsLost { group: GroupId, epoch: i32, partitions: Arc<Vec<TopicPartition>> }
            Lost "loses {partitions}"
            protocol_step(true)
        /// A consumer left its group because it did not poll within `max.poll.interval.ms`.
        [519] PollOverdue { group: GroupId }
            Lost "exceeds max.poll.interval.ms and leaves group {group}"
        /// An application finished processing a record, and the side effects are externally
        /// visible.
        [520] RecordProcessed { partition: TopicPartition, offset: Offset, digest: Digest }
            Change "finishes processing offset {offset} of {partition}"
            protocol_step(*partition)
        /// An application could not process a record. It retries the record without polling or
        /// crashes, so the later records wait.
        [546] RecordFailed { partition: TopicPartition, offset: Offset }
            Refused "fails to process offset {offset} of {partition} and will retry it"
        /// A consumer sent an offset commit request. Each offset in the request identifies the next
        /// record to read from a partition.
        [521] CommitInvoked { commit: Arc<CommitFacts> }
            Sent "sends a commit for {commit}"
        /// A consumer received the response to an offset commit. `code` is `None` if the commit
        /// succeeded.
        [522] CommitAnswered { commit: Arc<CommitFacts>, code: Option<ErrorCode> }
            = commit_response_text(&ctx.with_names(commit).to_string(), *code)
        /// An application paused fetching from one or more partitions.
        [523] PartitionsPaused { partitions: Arc<Vec<TopicPartition>> }
            Change "pauses {partitions}"
        /// An application resumed fetching from one or more partitions.
        [524] PartitionsResumed { partitions: Arc<Vec<TopicPartition>> }
            Change "resumes {partitions}"
        /// An application skipped an input record, because the corresponding output record was not
        /// acknowledged and will not be retried.
        [525] RecordGivenUp { partition: TopicPartition, offset: Offset, digest: Digest }
            Lost "skips offset {offset} of {partition}"
        /// A producer moved a queued record from a deleted topic to the recreated topic with the
        /// same name.
        [526] SendMoved { from: TopicPartition, to: TopicPartition, send: SendId, digest: Digest }
            Change "moves a queued record to {to} of the recreated topic"
        /// An admin client received one row of a query result.
        [527] AdminInformed { api: ApiKey, row: Arc<String> }
            Received "receives {result}: {row}" (result = api_phrase(*api, "result"))
        /// An idempotent producer received its producer ID, or bumped its epoch after a gap in its
        /// sequence numbers.
        [528] ProducerIdSet { id: ProducerId, epoch: ProducerEpoch }
            Change "uses producer ID {id} and epoch {epoch}, so brokers can detect its retries"
            key_event(false)
        /// An application called a transactional method of its producer. The application blocks
        /// until the call returns.
        [529] TransactionCalled { id: TransactionalId, call: TransactionCall }
            Sent "calls {call} for {id}"
        /// A transactional method of a producer returned. `code` is `None` if the call succeeded.
        [530] TransactionReturned { id: TransactionalId, call: TransactionCall, code: Option<ErrorCode> }
            = transaction_result_text(id, *call, *code)
            protocol_step(true)
        /// A producer rejected a call that is not allowed in the producer's current state (Kafka's
        /// `IllegalStateException`).
        [531] TransactionCallRefused { id: TransactionalId, call: TransactionCall, state: ProducerState }
            Refused "cannot call {call} for {id}: the producer {state}"
        /// An application sent an output record in a transaction. The event identifies the input
        /// record from which the output was derived.
        [532] ResultSent { group: GroupId, source: TopicPartition, offset: Offset, send: SendId }
            Sent "sends the result for offset {offset} of {source}"
            key_event(false)
        /// A service running inside the simulation logged a line.
        [533] ServiceLogged { line: Arc<String> }
            Change "logs: {line}"
        /// An external consumer with the given `client.id` received the record batches at the
        /// offsets `from..to`. Tribunal cannot see when the consumer returns these records to its
        /// application.
        [534] RecordsFetched { partition: TopicPartition, from: Offset, to: Offset, client: Arc<String> }
            Received "fetches {offsets} of {partition}" (offsets = records(*from, to.previous().unwrap_or(*from)))
            key_event(false)
        /// A dependency of a service, such as a fake database, executed a request from the service
        /// `by`.
        [545] DependencyCalled { by: Arc<String> }
            Received "executes a request from {by}"
    }
}

/// The maximum number of events that [`sent_key`] searches, so that formatting one line never scans
/// the whole run.
const SEARCH_LIMIT: u32 = 4_096;

/// Returns a record's key in quotes. Event texts use the key to identify a record that has no
/// offset yet.
fn quoted_key(record: &SentRecord, partition: TopicPartition, ctx: TextContext<'_>) -> String {
    record.key.as_ref().map_or_else(
        || "a record".to_owned(),
        |key| format!("\"{}\"", ctx.key(partition, Some(key))),
    )
}

/// Returns the quoted key of the record that `event` refers to. The key is found by searching
/// backward for the record's send event.
fn sent_key(
    send: SendId,
    partition: TopicPartition,
    event: &Event,
    ctx: TextContext<'_>,
) -> String {
    // Search backward from the Produce request, which is sent shortly after the application passes
    // the record to the producer. Also search from the current event, because a record that timed
    // out in the producer has no Produce request.
    let starts = [event.trail.origin.to_option(), Some(event.step)].into_iter().flatten();
    let steps = starts.flat_map(|start| (start.0.saturating_sub(SEARCH_LIMIT)..=start.0).rev());
    let mut earlier = steps.filter_map(|step| event_at(ctx.events, Step(step)));
    let key = earlier.find_map(|earlier| match &earlier.fact {
        Fact::Client(ClientFact::SendInvoked { send: id, record, .. })
            if earlier.process == event.process && *id == send =>
        {
            Some(quoted_key(record, partition, ctx))
        }
        _ => None,
    });
    key.unwrap_or_else(|| "a record".to_owned())
}

fn acknowledgment_text(
    key: &str,
    partition: TopicPartition,
    offset: Option<Offset>,
    ctx: TextContext<'_>,
) -> String {
    let partition = ctx.names.partition(partition);
    match offset {
        Some(offset) => {
            format!("receives the acknowledgment for {key} at offset {offset} of {partition}")
        }
        None => format!("assumes that {key} was written to {partition}"),
    }
}

fn poll_text(poll: &PollFacts, ctx: TextContext<'_>) -> String {
    let partition = ctx.names.partition(poll.partition);
    let (Some(first), Some(last)) = (poll.records.first(), poll.records.last()) else {
        return format!("polls {partition} at offset {} and receives no records", poll.position);
    };
    let keys = ctx.keys(poll.partition, poll.records.iter().map(|record| record.key.as_ref()));
    format!("reads {} of {partition} ({keys})", records(first.offset, last.offset))
}

/// Describes how far a record's timestamp is from the simulated time, if the difference is at least
/// one minute. Such a difference means that the producer's or the broker's clock is wrong.
fn clock_skew(poll: &PollFacts, causal_context: CausalContext, ctx: TextContext<'_>) -> String {
    let Some(cause) = causal_context.cause.to_option().and_then(|step| event_at(ctx.events, step))
    else {
        return String::new();
    };
    let now = Timestamp::RUN_START.0.saturating_add_unsigned(cause.at.0 / 1_000);
    let timestamped = poll.records.iter().filter(|record| record.timestamp != Timestamp::NONE);
    let mut skews = timestamped.map(|record| record.timestamp.0.saturating_sub(now));
    let Some(skew) = skews.find(|skew| skew.unsigned_abs() >= 60_000) else { return String::new() };
    let minutes = skew.unsigned_abs().saturating_add(30_000) / 60_000;
    let hours = if minutes >= 60 { format!(" {}h", minutes / 60) } else { String::new() };
    let rest = if minutes % 60 > 0 { format!(" {}min", minutes % 60) } else { String::new() };
    format!(", timestamped{hours}{rest} {}", if skew > 0 { "in the future" } else { "in the past" })
}

fn admin_response_text(api: ApiKey, code: Option<ErrorCode>) -> EventText {
    match code {
        None => {
            EventText::new(Symbol::Received, format!("completes {}", api_phrase(api, "request")))
        }
        Some(code) => EventText::new(
            Symbol::Refused,
            format!("receives {} for {}", code.name(), api_phrase(api, "request")),
        ),
    }
}

/// Returns whether a successful response to this API is preceded by at least one
/// [`ClientFact::AdminInformed`] event.
fn has_rows(api: ApiKey) -> bool {
    matches!(
        api,
        ApiKey::Metadata
            | ApiKey::DescribeQuorum
            | ApiKey::DescribeConfigs
            | ApiKey::DescribeAcls
            | ApiKey::DescribeGroups
            | ApiKey::ListGroups
            | ApiKey::ListOffsets
    )
}

fn commit_response_text(commit: &str, code: Option<ErrorCode>) -> EventText {
    match code {
        None => EventText::new(Symbol::Received, format!("has committed {commit}")),
        Some(code) => {
            EventText::new(Symbol::Refused, format!("fails to commit {commit}: {}", code.name()))
        }
    }
}

fn transaction_result_text(
    id: &TransactionalId,
    call: TransactionCall,
    code: Option<ErrorCode>,
) -> EventText {
    match code {
        None => EventText::new(Symbol::Received, format!("completes {} for {id}", call.text())),
        Some(code) => EventText::new(
            Symbol::Refused,
            format!("fails to complete {} for {id}: {}", call.text(), code.name()),
        ),
    }
}

/// A method of a transactional producer, named as in Kafka's Java client.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum TransactionCall {
    /// Obtains a producer ID and epoch, fences earlier instances with the same `transactional.id`,
    /// and ends their transaction.
    Init,
    Begin,
    /// Sends a record. The producer rejects a record that is sent outside a transaction.
    Send,
    /// Adds consumed offsets to the transaction.
    SendOffsets,
    Commit,
    Abort,
}

tagged_enum!(TransactionCall {
    0 Init "initTransactions",
    1 Begin "beginTransaction",
    2 Send "send",
    3 SendOffsets "sendOffsetsToTransaction",
    4 Commit "commitTransaction",
    5 Abort "abortTransaction",
});

/// The state of a transactional producer (Kafka's `TransactionManager.State`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum ProducerState {
    #[default]
    Uninitialized,
    Initializing,
    Ready,
    InTransaction,
    Committing,
    Aborting,
    /// An operation failed. The application must abort the transaction before it can continue.
    AbortableError,
    /// The producer can no longer be used, for example because a newer instance has the same
    /// `transactional.id`.
    FatalError,
}

tagged_enum!(ProducerState {
    0 Uninitialized "has not called initTransactions",
    1 Initializing "is initializing",
    2 Ready "has no open transaction",
    3 InTransaction "is in a transaction",
    4 Committing "is committing",
    5 Aborting "is aborting",
    6 AbortableError "must abort its transaction after an error",
    7 FatalError "has had a fatal error",
});

/// The producer's `acks` setting, which determines when a record counts as acknowledged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Acks {
    /// A record counts as acknowledged as soon as the producer has sent it.
    None,
    /// A record is acknowledged when the leader has appended it.
    Leader,
    /// A record is acknowledged when every ISR member has it and the ISR has at least
    /// `min.insync.replicas` members.
    All,
}

tagged_enum!(Acks { 0 None "acks=0", 1 Leader "acks=1", 2 All "acks=all" });

/// A record in the form in which the application passed it to the producer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SentRecord {
    pub key: Option<Bytes>,
    /// The record's value, or `None` for a tombstone.
    pub value: Option<Bytes>,
    /// The record's `CreateTime` timestamp.
    pub timestamp: Timestamp,
    /// A digest of the key and the value.
    pub digest: Digest,
}

record_fields!(SentRecord { key, value, timestamp, digest });

/// The result of one poll for one partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PollFacts {
    pub partition: TopicPartition,
    /// The records, in the order in which the poll returned them.
    pub records: Vec<ReadRecord>,
    /// The next offset to fetch.
    pub position: Offset,
    /// The high watermark in the leader's most recent response.
    pub high_watermark: Offset,
}

record_fields!(PollFacts { partition, records, position, high_watermark });

/// The contents of a consumer's offset commit request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CommitFacts {
    pub group: GroupId,
    /// The member ID, which is empty if the consumer is not a group member.
    pub member: MemberId,
    /// The generation or member epoch, or -1 if the consumer is not a group member.
    pub epoch: i32,
    /// The next offset to read from each partition.
    pub offsets: Vec<(TopicPartition, Offset)>,
}

record_fields!(CommitFacts { group, member, epoch, offsets });

impl NamedDisplay for CommitFacts {
    fn fmt(&self, names: &Names, f: &mut Formatter<'_>) -> fmt::Result {
        let offsets = self.offsets.iter().map(|(partition, offset)| {
            format!("offset {offset} of {}", names.partition(*partition))
        });
        f.write_str(&offsets.collect::<Vec<_>>().join(", "))
    }
}

/// A record as a consumer read it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReadRecord {
    pub offset: Offset,
    /// The epoch of the leader that wrote the record.
    pub leader_epoch: LeaderEpoch,
    pub timestamp: Timestamp,
    pub key: Option<Bytes>,
    /// A digest of the key and the value.
    pub digest: Digest,
}

record_fields!(ReadRecord { offset, leader_epoch, timestamp, key, digest });

/// The reason why a consumer's position was set.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PositionReason {
    /// The application called `seekToBeginning`.
    Beginning,
    /// The application called `seekToEnd`.
    End,
    /// The application called `seek` with an explicit offset.
    Seek,
    /// The application requested a seek to the first record at or after a timestamp.
    Timestamp,
    /// The previous position was out of range, so the consumer applied `auto.offset.reset`.
    Reset,
    /// The log was truncated below the previous position (KIP-320).
    Truncation,
    /// The consumer resumed from the group's committed offset.
    Committed,
    /// The group has no committed offset, so the consumer applied `auto.offset.reset`.
    NoCommit,
}

impl PositionReason {
    /// Returns whether the application chose the position.
    #[must_use]
    pub fn is_seek(self) -> bool {
        matches!(self, Self::Beginning | Self::End | Self::Seek | Self::Timestamp)
    }
}

tagged_enum!(PositionReason {
    0 Beginning "seek to the beginning",
    1 End "seek to the end",
    2 Seek "seek",
    3 Timestamp "seek to a timestamp",
    4 Reset "auto.offset.reset: position out of range",
    5 Truncation "the log was truncated",
    6 Committed "committed offset",
    7 NoCommit "auto.offset.reset: no committed offset",
});
