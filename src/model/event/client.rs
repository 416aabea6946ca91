//! Facts of producers, consumers and admins: the history that the checks judge.

use std::fmt::{self, Formatter};
use std::sync::Arc;

use bytes::Bytes;

use super::ApiKey;
use super::canonical::{record_fields, tagged_enum};
use super::facts::facts;
use super::group::{GroupId, MemberId};
use super::text::{NamedDisplay, TextContext, counted, optional, records};
use super::transaction::TransactionalId;
use super::{Event, EventText, Fact, Mark, Names, event_at};
use crate::error::ErrorCode;
use crate::ids::{BrokerId, Digest, LeaderEpoch, Offset, ProducerEpoch, ProducerId, SendId, Step, TopicPartition};
use crate::time::{Timestamp, Trail};

facts! {
    /// What producers, consumers and admins do.
    "client" ClientFact |event, ctx| {
        /// An application gave its producer a record, and the producer chose its partition.
        [500] SendInvoked { partition: TopicPartition, send: SendId, acks: Acks, record: Arc<SentRecord> }
            Sent "sends {key}{tombstone} to {partition} with {acks}"
            (key = quoted_key(record, *partition, ctx), tombstone = if record.value.is_none() { " (a tombstone)" } else { "" })
        /// A producer's record was acknowledged. With acks=0 there is no answer, and the offset is unknown.
        [501] SendAcknowledged { partition: TopicPartition, send: SendId, acks: Acks, offset: Option<Offset>, by: Option<BrokerId>, digest: Digest }
            Received "{outcome}{by} ({acks})"
            (
                outcome = acknowledgment_text(&sent_key(*send, *partition, event, ctx), *partition, *offset, ctx),
                by = optional(*by, |by| format!(" from {by}")),
            )
        /// A producer gave up a record without an answer: it may or may not be stored.
        [502] SendUnknown { partition: TopicPartition, send: SendId, digest: Digest, code: ErrorCode }
            Lost "cannot tell whether {key} was written to {partition}: {code}" (key = sent_key(*send, *partition, event, ctx))
        /// A record was refused with an error that is not retried: it is not stored.
        [503] SendFailed { partition: TopicPartition, send: SendId, digest: Digest, code: ErrorCode }
            Refused "fails to send {key} to {partition}: {code}" (key = sent_key(*send, *partition, event, ctx))
        /// A producer sends a batch again.
        [504] SendRetried { partition: TopicPartition, first: SendId, records: u32, code: ErrorCode }
            Sent "resends {records} to {partition} after {code}" (records = counted(*records, "record"))
        /// A consumer's position was set: it fetches from `offset` next.
        [505] PositionSet { partition: TopicPartition, offset: Offset, epoch: Option<LeaderEpoch>, why: PositionReason }
            Change "reads {partition} from {offset}: {why}"
        /// A poll returned the records of one partition to the application.
        [506] PollReturned { poll: Arc<PollFacts> }
            Received "{poll}{skew}" (poll = poll_text(poll, ctx), skew = clock_skew(poll, event.trail, ctx))
            beat(!poll.records.is_empty())
        /// A client received the cluster's metadata: brokers, topics and their leaders.
        [507] MetadataRefreshed { from: BrokerId, topics: u32 }
            Received "receives the metadata of {topics} from {from}" (topics = counted(*topics, "topic"))
            beat(false)
        /// An admin's request was answered; no code means success.
        [508] AdminAnswered { api: ApiKey, code: Option<ErrorCode> }
            = admin_answer(*api, *code)
            beat(code.is_some() || !has_rows(*api))
        /// A producer refused a record: its topic's partitions were not known within `max.block.ms`.
        [509] SendRefused { send: SendId, code: ErrorCode }
            Refused "cannot queue a record: {code}"
        /// A consumer found that records it had read were truncated by a new leader (KIP-320).
        [510] TruncationDetected { partition: TopicPartition, position: Offset, end: Offset }
            Cut "has read {partition} to {position}, but the log was truncated to {end}"
        /// A consumer cannot read on from its position and reports the error to its application.
        [511] ReadFailed { partition: TopicPartition, offset: Offset, code: ErrorCode }
            Refused "cannot read {partition} from {offset}: {code}"
        /// A consumer subscribed to topics as a member of a group.
        [512] Subscribed { group: GroupId, topics: Arc<Vec<String>> }
            Sent "subscribes to {topics} in {group}"
        /// A consumer joined its group, with this generation or member epoch.
        [513] GroupJoined { group: GroupId, member: MemberId, epoch: i32 }
            Received "has joined {group} as {member} ({epoch})"
        /// A consumer left its group.
        [514] GroupLeft { group: GroupId, member: MemberId }
            Sent "leaves {group}"
        /// A consumer got the error that it is not a member of its group.
        [515] MembershipLost { group: GroupId, member: MemberId, code: ErrorCode }
            Refused "is no longer a member of {group}: {code}"
        /// A consumer was assigned these partitions, in addition to those it owns (the rebalance listener's `onPartitionsAssigned`).
        [516] PartitionsAssigned { group: GroupId, epoch: i32, partitions: Arc<Vec<TopicPartition>> }
            Change "is assigned {partitions}"
        /// A consumer gave up these partitions and processes none of their records from now on (`onPartitionsRevoked`).
        [517] PartitionsRevoked { group: GroupId, epoch: i32, partitions: Arc<Vec<TopicPartition>> }
            Change "gives up {partitions}"
        /// A consumer lost these partitions: another member may own them already (`onPartitionsLost`).
        [518] PartitionsLost { group: GroupId, epoch: i32, partitions: Arc<Vec<TopicPartition>> }
            Lost "loses {partitions}"
        /// A consumer did not poll within `max.poll.interval.ms` and leaves its group.
        [519] PollOverdue { group: GroupId }
            Lost "has not polled for max.poll.interval.ms and leaves {group}"
        /// An application finished processing a record; the effect is visible outside.
        [520] RecordProcessed { partition: TopicPartition, offset: Offset, digest: Digest }
            Change "has processed record {offset} of {partition}"
        /// A consumer sent its group's offsets to be committed: for each partition the next record to read.
        [521] CommitInvoked { commit: Arc<CommitFacts> }
            Sent "commits {commit}"
        /// A commit was answered; no code means success.
        [522] CommitAnswered { commit: Arc<CommitFacts>, code: Option<ErrorCode> }
            = commit_answer(&ctx.named(commit).to_string(), *code)
        /// An application paused fetching from these partitions.
        [523] PartitionsPaused { partitions: Arc<Vec<TopicPartition>> }
            Change "pauses {partitions}"
        /// An application resumed fetching from these partitions.
        [524] PartitionsResumed { partitions: Arc<Vec<TopicPartition>> }
            Change "resumes {partitions}"
        /// An application skips a record: the write that it made of it was not acknowledged and is not retried.
        [525] RecordGivenUp { partition: TopicPartition, offset: Offset, digest: Digest }
            Lost "skips record {offset} of {partition}"
        /// A record that was queued for a deleted topic goes to the new topic of the same name.
        [526] SendMoved { from: TopicPartition, to: TopicPartition, send: SendId, digest: Digest }
            Change "moves a queued record to the new {to}, because its topic was deleted and recreated"
        /// One row of the answer to an admin's query.
        [527] AdminInformed { api: ApiKey, row: Arc<String> }
            Received "{request}: {row}" (request = admin_request(*api))
        /// An idempotent producer got its id, or began a new epoch after a gap in its sequences.
        [528] ProducerIdSet { id: ProducerId, epoch: ProducerEpoch }
            Change "is producer {id} in epoch {epoch}: brokers can recognise what it sends again"
            beat(false)
        /// An application called its producer about a transaction, and waits until the call returns.
        [529] TransactionCalled { id: TransactionalId, call: TransactionCall }
            Sent "calls {call} ({id})"
        /// A call about a transaction returned; no code means success.
        [530] TransactionReturned { id: TransactionalId, call: TransactionCall, code: Option<ErrorCode> }
            = transaction_return(id, *call, *code)
        /// A producer refused a call that its state does not allow (Kafka's `IllegalStateException`).
        [531] TransactionCallRefused { id: TransactionalId, call: TransactionCall, state: ProducerState }
            Refused "cannot call {call}: the producer {state} ({id})"
        /// A result that an application sends in a transaction, and the record that it made it from.
        [532] ResultSent { group: GroupId, source: TopicPartition, offset: Offset, send: SendId }
            Sent "sends the result for offset {offset} of {source}"
            beat(false)
        /// A program that lives in the world logged a line.
        [533] ServiceLogged { line: Arc<String> }
            Change "logs: {line}"
    }
}

/// The maximum number of events that [`sent_key`] searches, so that one line never costs a walk through the whole run.
const SEARCHED_MAX: u32 = 4_096;

/// Identifies a record that has no offset yet by its key.
fn quoted_key(record: &SentRecord, partition: TopicPartition, ctx: TextContext<'_>) -> String {
    record.key.as_ref().map_or_else(|| "a record".to_owned(), |key| format!("\"{}\"", ctx.key(partition, Some(key))))
}

/// Returns the quoted key of the record that `event` is about, by searching backward for the event that sent the record.
fn sent_key(send: SendId, partition: TopicPartition, event: &Event, ctx: TextContext<'_>) -> String {
    // A record is sent shortly before the request that carries it.
    let start = event.trail.origin.some().or_else(|| event.trail.cause.some()).unwrap_or(event.step);
    let mut earlier = (start.0.saturating_sub(SEARCHED_MAX)..=start.0).rev().filter_map(|step| event_at(ctx.events, Step(step)));
    let key = earlier.find_map(|earlier| match &earlier.fact {
        Fact::Client(ClientFact::SendInvoked { send: id, record, .. }) if earlier.process == event.process && *id == send => {
            Some(quoted_key(record, partition, ctx))
        }
        _ => None,
    });
    key.unwrap_or_else(|| "a record".to_owned())
}

fn acknowledgment_text(key: &str, partition: TopicPartition, offset: Option<Offset>, ctx: TextContext<'_>) -> String {
    let partition = ctx.names.partition(partition);
    match offset {
        Some(offset) => format!("receives the acknowledgment for {key} at offset {offset} of {partition}"),
        None => format!("assumes that {key} was written to {partition}"),
    }
}

fn poll_text(poll: &PollFacts, ctx: TextContext<'_>) -> String {
    let partition = ctx.names.partition(poll.partition);
    let (Some(first), Some(last)) = (poll.records.first(), poll.records.last()) else {
        return format!("polls {partition} at {}: no records", poll.position);
    };
    let keys = ctx.keys(poll.partition, poll.records.iter().map(|record| record.key.as_ref()));
    format!("reads {partition} {} ({keys})", records(first.offset, last.offset))
}

/// How far a record's timestamp is from the world's time, from one minute on: the clock of its producer or broker is wrong.
fn clock_skew(poll: &PollFacts, trail: Trail, ctx: TextContext<'_>) -> String {
    let Some(cause) = trail.cause.some().and_then(|step| event_at(ctx.events, step)) else { return String::new() };
    let now = Timestamp::RUN_START.0.saturating_add_unsigned(cause.at.0 / 1_000);
    let stamped = poll.records.iter().filter(|record| record.timestamp != Timestamp::NONE);
    let mut skews = stamped.map(|record| record.timestamp.0.saturating_sub(now));
    let Some(skew) = skews.find(|skew| skew.unsigned_abs() >= 60_000) else { return String::new() };
    let minutes = skew.unsigned_abs().saturating_add(30_000) / 60_000;
    let hours = if minutes >= 60 { format!(" {}h", minutes / 60) } else { String::new() };
    let rest = if minutes % 60 > 0 { format!(" {}min", minutes % 60) } else { String::new() };
    format!(", stamped{hours}{rest} {}", if skew > 0 { "ahead" } else { "behind" })
}

fn admin_request(api: ApiKey) -> &'static str {
    if api == ApiKey::Metadata { "describe topics" } else { api.text() }
}

fn admin_answer(api: ApiKey, code: Option<ErrorCode>) -> EventText {
    match code {
        None => EventText::new(Mark::Received, format!("{}: done", admin_request(api))),
        Some(code) => EventText::new(Mark::Refused, format!("{}: {}", admin_request(api), code.name())),
    }
}

/// Whether a successful answer to this request was preceded by at least one row ([`ClientFact::AdminInformed`]).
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

fn commit_answer(commit: &str, code: Option<ErrorCode>) -> EventText {
    match code {
        None => EventText::new(Mark::Received, format!("committed: {commit}")),
        Some(code) => EventText::new(Mark::Refused, format!("commit of {commit} failed: {}", code.name())),
    }
}

fn transaction_return(id: &TransactionalId, call: TransactionCall, code: Option<ErrorCode>) -> EventText {
    match code {
        None => EventText::new(Mark::Received, format!("{} is done ({id})", call.text())),
        Some(code) => EventText::new(Mark::Refused, format!("{} fails: {} ({id})", call.text(), code.name())),
    }
}

/// A call of a transactional producer, with Kafka's name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum TransactionCall {
    /// Gets an identity, fences earlier instances with the same `transactional.id`, and ends their transaction.
    Init,
    Begin,
    /// A record outside of a transaction is refused.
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
    /// Something failed: the application has to abort the transaction, and can go on then.
    AbortableError,
    /// The producer cannot be used any more, for example because a newer instance has its `transactional.id`.
    FatalError,
}

tagged_enum!(ProducerState {
    0 Uninitialized "has not called initTransactions",
    1 Initializing "is initializing",
    2 Ready "has no open transaction",
    3 InTransaction "is in a transaction",
    4 Committing "is committing",
    5 Aborting "is aborting",
    6 AbortableError "has to abort its transaction after an error",
    7 FatalError "cannot be used any more",
});

/// When a send counts as acknowledged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Acks {
    /// As soon as it is sent.
    None,
    /// When the leader has appended it.
    Leader,
    /// When every member of the ISR has it, and at least `min.insync.replicas` of them.
    All,
}

tagged_enum!(Acks { 0 None "acks=0", 1 Leader "acks=1", 2 All "acks=all" });

/// A record as the application gave it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SentRecord {
    pub key: Option<Bytes>,
    /// `None` is a tombstone.
    pub value: Option<Bytes>,
    /// Its CreateTime.
    pub timestamp: Timestamp,
    /// Of key and value.
    pub digest: Digest,
}

record_fields!(SentRecord { key, value, timestamp, digest });

/// What one poll returned for one partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PollFacts {
    pub partition: TopicPartition,
    /// In the order returned.
    pub records: Vec<ReadRecord>,
    /// The next offset to fetch.
    pub position: Offset,
    /// As the leader's last answer had it.
    pub high_watermark: Offset,
}

record_fields!(PollFacts { partition, records, position, high_watermark });

/// A commit as a consumer sent it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CommitFacts {
    pub group: GroupId,
    /// Empty for a consumer that is not a member.
    pub member: MemberId,
    /// The generation or member epoch; -1 for a consumer that is not a member.
    pub epoch: i32,
    /// The next offset to read of each partition.
    pub offsets: Vec<(TopicPartition, Offset)>,
}

record_fields!(CommitFacts { group, member, epoch, offsets });

impl NamedDisplay for CommitFacts {
    fn fmt(&self, names: &Names, f: &mut Formatter<'_>) -> fmt::Result {
        let offsets = self.offsets.iter().map(|(partition, offset)| format!("{} at {offset}", names.partition(*partition)));
        f.write_str(&offsets.collect::<Vec<_>>().join(", "))
    }
}

/// A record as a consumer read it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReadRecord {
    pub offset: Offset,
    /// The epoch of the leader that wrote it.
    pub leader_epoch: LeaderEpoch,
    pub timestamp: Timestamp,
    pub key: Option<Bytes>,
    /// Of key and value.
    pub digest: Digest,
}

record_fields!(ReadRecord { offset, leader_epoch, timestamp, key, digest });

/// Why a consumer's position was set.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PositionReason {
    /// `seekToBeginning`.
    Beginning,
    /// `seekToEnd`.
    End,
    /// `seek` to this offset.
    Seek,
    /// A seek to the first record not older than a timestamp.
    Timestamp,
    /// The old position is out of the log's range: `auto.offset.reset` decided.
    Reset,
    /// The log was truncated below the old position (KIP-320).
    Truncation,
    /// The group's committed offset.
    Committed,
    /// The group has no committed offset: `auto.offset.reset` decided.
    NoCommit,
}

tagged_enum!(PositionReason {
    0 Beginning "seek to the beginning",
    1 End "seek to the end",
    2 Seek "seek",
    3 Timestamp "seek to a timestamp",
    4 Reset "old position out of range, so auto.offset.reset",
    5 Truncation "log truncated below the old position",
    6 Committed "committed offset",
    7 NoCommit "no committed offset, so auto.offset.reset",
});
