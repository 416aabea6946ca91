//! The client summary, which reports lost records, rejected sends, unread records, and periods
//! without writes, reads or a leader. Unlike the checks, which report whether Kafka's guarantees
//! were upheld, the summary reports the impact on clients even if no guarantee applied.
//!
//! The summary reads the records, the readers and the waits from the run's
//! [`History`], and follows only the calls and the cluster's
//! health itself. It has the causes and the partitions of the harm that [`Impact`](super::Impact)
//! counts. Call [`super::Checks::enable_client_summary`] to enable it.
//!
//! Invariant: the cost of processing an event depends only on the records in that event.

mod activity;
mod append_times;
pub mod applications;
mod calls;
mod health;
mod late_writes;
mod leaders;
mod losses;
mod producers;
mod readers;
mod shares;
pub(crate) mod text;

use std::collections::{BTreeMap, BTreeSet};

use crate::check::shared::state::SharedState;
use calls::CallTracker;
use health::HealthTracker;
use late_writes::LateWrites;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{Event, Fact, LogFact, NetworkFact, ReplicaFact};
use tribunal_model::ids::{Offset, ProcessId};
use tribunal_model::time::{Duration, Instant};
use tribunal_trace::history::{CommittedLog, History, Reader};

pub use activity::{Activity, AdminResult, ClientHalt};
pub use append_times::TimestampRegression;
pub use health::{ExpiredCertificate, Health, OutOfSync};
pub use shares::ShareGroupSummary;
pub use tribunal_trace::history::{LagEndpoint, SkipCause, SkippedRecords, Span, TopicLag};

/// The name of a poll in [`CallSummary::failed`].
pub(super) const POLL: &str = "poll";

/// A count of records that were lost for the same reason.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MissingRecords {
    pub records: u64,
    /// A description of the setting or fault that caused the loss.
    pub why: String,
}

/// The client summary for one producer.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ProducerSummary {
    /// The producer's name in the scenario.
    pub client: String,
    /// The producer's acknowledged records that were lost. Deliberately deleted records do not
    /// count.
    pub lost: Vec<MissingRecords>,
    /// The number of keys whose acknowledged records are in several partitions of a topic.
    pub scattered_keys: u64,
    /// The number of failed sends, by error.
    pub failed: BTreeMap<ErrorCode, u64>,
    /// The number of sends with an unknown outcome, by last error.
    pub unknown: BTreeMap<ErrorCode, u64>,
    /// The number of sends that timed out, by the last error that a broker had returned for them.
    pub behind_timeouts: BTreeMap<ErrorCode, u64>,
    /// The number of successful sends with `acks=0` that no leader ever wrote to its log.
    pub never_stored: u64,
    /// The number of records sent with `acks=0` that a leader wrote to its log but that were later
    /// lost.
    pub stored_and_lost: u64,
    /// The number of records that were stored after the producer had abandoned the attempt and
    /// closed its connection.
    pub stored_late: u64,
    /// The longest delay of a late write, measured from when the producer closed the connection
    /// until the broker stored the record.
    pub latest: Duration,
    /// The longest period during which the producer had records to send but received no
    /// acknowledgment.
    pub without_writes: Span,
    /// The longest period without an acknowledgment for any single partition.
    pub partition_without_writes: Span,
    /// The partition that `partition_without_writes` refers to, such as `orders-0`. The name is
    /// empty if no partition had such a period.
    pub longest_partition: String,
    /// The time that the producer waited before it could assign its first record to a partition.
    pub without_sends: Span,
    /// The number of records that the producer sent.
    pub sends: u64,
    /// The number of sends that waited a second or longer for a response.
    pub slow_sends: u64,
    /// The duration of the slowest send.
    pub longest_send: Span,
    /// The destinations of sends that failed or had an unknown outcome. Each entry holds a
    /// partition, its leader and the number of unsuccessful sends.
    pub failed_at: Vec<(String, String, u64)>,
}

/// The client summary for a consumer group or a standalone consumer.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ConsumerSummary {
    /// The group ID, or the consumer's name in the scenario.
    pub name: String,
    pub is_group: bool,
    /// The number of records that the group or consumer received.
    pub received: u64,
    /// The acknowledged records that the group or consumer skipped, by partition and cause.
    pub skipped: Vec<SkippedRecords>,
    /// The totals of `skipped`, by topic and cause.
    pub passed_over: Vec<MissingRecords>,
    /// The longest wait of a record and the peak lag, for each topic.
    pub lag: Vec<TopicLag>,
    /// The number of acknowledged records that were still unread at the end of the run, after being
    /// readable for at least 5 s. While an application keeps failing at a record, the records that
    /// it has fetched but not processed also count.
    pub unread: u64,
    /// Like `unread`, but for a group or consumer that had shut down for good before the run ended.
    pub unread_after_stop: u64,
    /// The number of records that were read again although the application did not seek back to
    /// them.
    pub read_again: u64,
    /// The number of records that were lost after being consumed.
    pub read_and_lost: u64,
    /// The number of records whose offsets were committed although the records were never
    /// processed.
    pub never_processed: u64,
    /// The number of failed commits, by error.
    pub failed_commits: BTreeMap<ErrorCode, u64>,
    /// The longest period during which a partition had unread records but none were read.
    pub without_reads: Span,
    /// The partition that `without_reads` refers to, such as `orders-0`. The name is empty if no
    /// partition had such a period.
    pub longest_partition: String,
}

impl ConsumerSummary {
    /// Returns whether records were skipped only because the consumer started at the end of the
    /// log. A group that has missed every record has not merely started late.
    #[must_use]
    pub fn is_late_start(&self, skipped: &SkippedRecords) -> bool {
        skipped.is_late_start(self.received > 0 || !self.is_group)
    }
}

/// The availability summary for a topic's partitions.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TopicSummary {
    pub topic: String,
    /// The number of partitions that had no leader for a second or longer.
    pub leaderless: u64,
    /// The longest period during which one of the topic's partitions had no live leader.
    pub without_leader: Span,
    /// The partition that `without_leader` refers to, such as `orders-0`.
    pub partition: String,
}

/// A producer's transaction counts, by outcome.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TransactionCounts {
    pub committed: u64,
    pub aborted: u64,
    /// The number of transactions that the coordinator aborted after `transaction.timeout.ms`.
    pub timed_out: u64,
    /// The number of failed commits.
    pub refused: u64,
    /// The number of transactions that had been open for at least 5 s when the run ended.
    pub open: u64,
}

/// The client summary for a client's transaction, group membership and admin calls.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CallSummary {
    /// The client's name in the scenario.
    pub client: String,
    /// The number of failed calls, by call name and error.
    pub failed: BTreeMap<(String, ErrorCode), u64>,
    /// The name and start time of a call that had been pending for at least 5 s when the run ended.
    pub unanswered: Option<(String, Instant)>,
    pub transactions: TransactionCounts,
    /// The error that stopped the client for the rest of the run, and the time of that error.
    pub ended: Option<(ErrorCode, Instant)>,
}

/// The client summary for a run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClientSummary {
    /// The producers, in scenario order.
    pub producers: Vec<ProducerSummary>,
    /// The consumer groups and standalone consumers.
    pub readers: Vec<ConsumerSummary>,
    pub share_groups: Vec<ShareGroupSummary>,
    /// The replication factor of `__share_group_state` and the number of brokers, if too few
    /// brokers prevent its creation.
    pub missing_share_state: Option<(u32, u32)>,
    pub topics: Vec<TopicSummary>,
    /// The clients that made transaction, group membership or admin calls.
    pub calls: Vec<CallSummary>,
    /// The total time during which the metadata quorum had no live leader.
    pub without_quorum: Duration,
    /// The number of records that were stored more often than their applications sent them.
    pub duplicates: u64,
    /// The topics that rejected writes because their `min.insync.replicas` exceeds their
    /// replication factor.
    pub unwritable: Vec<UnwritableTopic>,
    /// The names of the topics that had at least one committed record, apart from the records of
    /// aborted transactions.
    pub topics_with_records: BTreeSet<String>,
    pub health: Health,
    pub activity: Activity,
}

/// A topic that can never accept a write with `acks=all`.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct UnwritableTopic {
    pub topic: String,
    pub min_insync_replicas: usize,
    pub replicas: usize,
}

impl ClientSummary {
    /// Returns the number of acknowledged records that were lost.
    #[must_use]
    pub fn lost_records(&self) -> u64 {
        let lost = self.producers.iter().flat_map(|producer| &producer.lost);
        lost.map(|missing| missing.records).sum()
    }
}

/// What the client summary needs besides the history.
#[derive(Clone, Debug, Default)]
pub(super) struct SummaryBuilder {
    late_writes: LateWrites,
    calls: CallTracker,
    health: HealthTracker,
    activity: Activity,
    /// The time of the latest event, including messages.
    pub(super) now: Instant,
}

impl SummaryBuilder {
    /// Processes a `MessageSent` or `MessageDelivered` event. These events do not change any log,
    /// so this method is called instead of `observe`.
    #[inline(always)]
    pub(super) fn observe_message(&mut self, event: &Event, fact: &NetworkFact) {
        self.now = event.at;
        self.activity.observe_message(event, fact);
        self.late_writes.observe(event, fact);
    }

    /// Processes an event after the shared state has applied it.
    #[inline(always)]
    pub(super) fn observe(&mut self, event: &Event, state: &SharedState) {
        self.now = event.at;
        // No client can notice these frequent events of followers.
        if !matches!(
            event.fact,
            Fact::Log(LogFact::RecordsReplicated { .. })
                | Fact::Replica(ReplicaFact::HighWatermarkLearned { .. })
        ) {
            self.apply(event, state);
        }
    }

    #[inline(never)]
    fn apply(&mut self, event: &Event, state: &SharedState) {
        self.activity.observe(event);
        self.health.observe(event, state);
        match &event.fact {
            Fact::Client(fact) => self.calls.observe(event, fact),
            Fact::Log(LogFact::RecordsAppended { batch, .. }) => {
                self.late_writes.append(event, batch.records.len());
            }
            Fact::Network(fact) => self.late_writes.observe(event, fact),
            Fact::Transaction(fact) => self.calls.observe_transaction(fact),
            Fact::World(fact) if fact.is_end_of_process() => {
                self.calls.end_incarnation(event.process);
            }
            _ => {}
        }
    }

    /// Returns a producer's longest time without progress, apart from its normal start.
    pub(super) fn producer_wait(&self, producer: ProcessId, history: &History) -> Duration {
        let writes = history.waits.producers.get(&producer).into_iter();
        let waits = writes.flat_map(|waits| waits.all(self.now));
        let waits = waits.chain(self.calls.waits(producer, self.now));
        waits.map(|waits| waits.harmful(self.activity.first_fault)).max().unwrap_or_default()
    }

    /// Like [`SummaryBuilder::producer_wait`], for a standalone consumer or for a group.
    pub(super) fn consumer_wait(&self, reader: &Reader, history: &History) -> Duration {
        let (_, longest) = reader.backlog(history, self.now);
        longest.waits.harmful(self.activity.first_fault)
    }

    /// Returns the client summary for the run so far. Once the run `is_drained`, no application is
    /// about to process a record.
    pub(super) fn report(&self, state: &SharedState, is_drained: bool) -> ClientSummary {
        let SharedState { history, names, .. } = state;
        let now = self.now;
        let mut losses = losses::explain(history);
        losses.extend(losses::never_stored(history, now));
        let readers = history.reads.listed().into_iter();
        let used = history.logs.partitions().filter(|(_, log)| has_had_record(&log.committed));

        ClientSummary {
            producers: producers::report(history, &losses, &self.late_writes, now),
            readers: readers.map(|own| readers::summarize(own, history, now, is_drained)).collect(),
            share_groups: shares::report(state),
            missing_share_state: state.shares.insufficient_brokers,
            topics: leaders::report(history, now),
            calls: self.calls.report(now, names),
            without_quorum: Duration::ZERO,
            duplicates: 0,
            unwritable: producers::unwritable(state),
            topics_with_records: used.map(|(id, _)| names.topic(id.topic).into_owned()).collect(),
            health: self.health.report(now, state, losses),
            activity: self.activity.clone(),
        }
    }
}

fn has_had_record(log: &CommittedLog) -> bool {
    log.deleted.is_some()
        || log.has_lost_records
        || (0..log.end().0).any(|offset| !log.transactions.is_hidden(Offset(offset)))
}

/// The name of the external client with which Tribunal writes the input of a test.
#[doc(hidden)]
pub const TEST_INPUT: &str = "test-input";
