//! What the clients of a run experienced: lost records, refused sends, unread records, and time without writes, reads or a leader.
//! The checks say which promises held; this has the effects, promised or not.
//!
//! It is a fold over events that shares the checks' [`Ledger`], so it works on live runs and on saved traces. It is kept only where
//! it is shown ([`super::Checks::keep_account`]): `explore` does not pay for it.
//!
//! Invariant: an event costs work for its own records. Whole partitions are examined only when a server dies or a leader takes
//! over, and then from the first offset at which that leader's log differs.
//!
//! Called by: `Checks`; printed by `run` and `check`.
//!
//! Not modelled: records that were read, and neither processed nor committed (`processed-at-least-once` judges those).

pub mod applications;
mod calls;
mod history;
mod late;
mod leaders;
pub(super) mod losses;
mod queued;
mod reads;
pub(super) mod sends;
mod text;
mod writes;

use std::collections::BTreeMap;

use super::promises::Begin;
use crate::check::shared::ledger::Ledger;
use crate::trace::Names;
use calls::Callers;
use late::LateWrites;
use leaders::Leaders;
use losses::Losses;
use reads::ReadAccount;
use sends::Sends;
use text::NOTICED;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{Acks, ClientFact, ConnectionNumber, ControllerFact, Event, Fact, LogFact, ReplicaFact, WorldFact};
use tribunal_model::ids::ProcessId;
use tribunal_model::time::{Duration, Instant};
use writes::Writers;

/// Records younger than this when a run ends may still be on their way and do not count as missing.
const ON_ITS_WAY: Duration = Duration(5_000_000);

/// A span of simulated time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Span {
    pub from: Instant,
    pub length: Duration,
}

/// Records with the same cause of loss.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Missing {
    pub records: u64,
    /// The setting or the fault that caused it, as text.
    pub why: String,
}

/// What a producer experienced.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ProducerAccount {
    /// Its name in the scenario.
    pub client: String,
    /// Records that were acknowledged to it and are lost. Deleted records do not count.
    pub lost: Vec<Missing>,
    /// Sends that failed, by error.
    pub failed: BTreeMap<ErrorCode, u64>,
    /// Sends without an answer, by the last error.
    pub unknown: BTreeMap<ErrorCode, u64>,
    /// Records sent with acks=0 that no leader ever wrote to its log.
    pub never_stored: u64,
    /// Records sent with acks=0 that a leader wrote to its log, and that are lost.
    pub stored_and_lost: u64,
    /// Records that an attempt stored after the producer had given it up and closed its connection.
    pub stored_late: u64,
    /// The longest time between that and the write.
    pub latest: Duration,
    /// The longest time in which it had something to send and nothing was acknowledged.
    pub without_writes: Span,
    /// The longest such time of a single partition.
    pub partition_without_writes: Span,
    /// That partition, as `orders-0`; empty when there was no such time.
    pub longest_partition: String,
    /// The time from its first record until a partition was known to send it to.
    pub without_sends: Span,
    /// How many records it sent.
    pub sends: u64,
    /// How many of them took a second or longer until their answer.
    pub slow_sends: u64,
    /// The one that took longest.
    pub longest_send: Span,
    /// Where sends failed or stayed without an answer: the partition, the broker that led it, and how many.
    pub failed_at: Vec<(String, String, u64)>,
}

/// What a consumer group experienced, or a consumer without one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ReaderAccount {
    /// The group's id, or the consumer's name in the scenario.
    pub name: String,
    pub is_group: bool,
    /// Acknowledged records that it skipped.
    pub passed_over: Vec<Missing>,
    /// Acknowledged records that it could have read for 5 s or more when the run ended.
    pub unread: u64,
    /// Records that it read before, and that no application asked for again.
    pub read_again: u64,
    /// Records that it read and that were lost afterwards.
    pub read_and_lost: u64,
    /// Records that it committed and never processed.
    pub never_processed: u64,
    /// Commits that failed, by error.
    pub failed_commits: BTreeMap<ErrorCode, u64>,
    /// The longest time in which a partition had records for it and it read none of them.
    pub without_reads: Span,
    /// That partition, as `orders-0`; empty when there was no such time.
    pub longest_partition: String,
}

/// What the partitions of a topic experienced.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TopicAccount {
    /// The topic's name.
    pub topic: String,
    /// The number of its partitions that had no leader for a second or longer.
    pub leaderless: u64,
    /// The longest time in which one of its partitions had no live leader.
    pub without_leader: Span,
    /// That partition, as `orders-0`.
    pub partition: String,
}

/// How the transactions of a producer ended.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TransactionCounts {
    pub committed: u64,
    pub aborted: u64,
    /// Aborted by their coordinator after `transaction.timeout.ms`.
    pub timed_out: u64,
    /// Commits that failed.
    pub refused: u64,
    /// Open for 5 s or more when the run ended.
    pub open: u64,
}

/// What came of a client's other calls: about transactions and memberships, and an admin's.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CallAccount {
    /// Its name in the scenario.
    pub client: String,
    /// Calls that failed, by name and error.
    pub failed: BTreeMap<(String, ErrorCode), u64>,
    /// The call that had not returned for 5 s or more when the run ended, and its time.
    pub unanswered: Option<(String, Instant)>,
    pub transactions: TransactionCounts,
    /// The error after which it could not go on until the run ended, and its time.
    pub ended: Option<(ErrorCode, Instant)>,
}

/// What the clients of a run experienced.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Account {
    /// The producers, in the order of the scenario.
    pub producers: Vec<ProducerAccount>,
    /// The groups, and the consumers without one.
    pub readers: Vec<ReaderAccount>,
    pub topics: Vec<TopicAccount>,
    /// The clients that made other calls.
    pub calls: Vec<CallAccount>,
    /// The time without a live leader of the metadata quorum, in all.
    pub without_quorum: Duration,
}

impl Account {
    /// The number of acknowledged records that are lost.
    #[must_use]
    pub fn lost_records(&self) -> u64 {
        let lost = self.producers.iter().flat_map(|producer| &producer.lost);
        lost.map(|missing| missing.records).sum()
    }
}

/// The account while a run goes on.
#[derive(Clone, Debug, Default)]
pub(super) struct AccountFold {
    pub(super) sends: Sends,
    writers: Writers,
    late: LateWrites,
    pub(super) losses: Losses,
    readers: ReadAccount,
    leaders: Leaders,
    callers: Callers,
    now: Instant,
}

impl AccountFold {
    /// `begins`: what the clients want, and since when.
    pub(super) fn new(begins: &BTreeMap<ProcessId, Begin>) -> Self {
        Self { writers: Writers::new(begins), readers: ReadAccount::new(begins), ..Self::default() }
    }

    /// The account of applications that are connected over sockets. Each attempt to send is an event there.
    pub(super) fn of_applications() -> Self {
        Self { sends: Sends::of_applications(), ..Self::default() }
    }

    /// Before the ledger applies an event: what a log is about to lose is visible only now.
    pub(super) fn prepare(&mut self, event: &Event, ledger: &Ledger) {
        match &event.fact {
            Fact::Log(LogFact::LogTruncated { partition, .. } | LogFact::LogCreated { partition })
            | Fact::Replica(ReplicaFact::BecameLeader { partition, .. } | ReplicaFact::BecameFollower { partition, .. }) => {
                self.losses.prepare(event.process, ledger.partition(*partition));
            }
            Fact::Log(LogFact::LogRecovered { recovery }) => {
                self.losses.prepare(event.process, ledger.partition(recovery.partition));
            }
            Fact::World(WorldFact::DiskReplaced { .. }) => self.losses.prepare(event.process, ledger.data_partitions()),
            _ => self.losses.prepare_nothing(),
        }
    }

    /// Takes up a message that is sent or delivered, which changes no log, instead of `prepare` and `observe`.
    #[inline]
    pub(super) fn observe_message(&mut self, event: &Event, fact: &tribunal_model::event::NetworkFact) {
        self.now = event.at;
        self.late.observe(event, fact);
    }

    /// After the ledger applied it. `sender`: see [`Sends`].
    pub(super) fn observe(&mut self, event: &Event, ledger: &Ledger, sender: ConnectionNumber) {
        self.now = event.at;
        self.losses.note_shrinks(event, ledger);
        match &event.fact {
            Fact::Client(fact) => {
                self.sends.observe(event, fact, (ledger, &self.leaders), sender);
                self.observe_client(event, fact, ledger);
            }
            // With acks=0 no answer says whether a record arrived. The leader's append does.
            Fact::Log(LogFact::RecordsAppended { batch, partition }) => {
                self.late.append(event, batch.records.len());
                for (producer, offset, digest) in self.writers.store(*partition, batch) {
                    self.losses.acknowledge((producer, None, event.at), ledger.partition(*partition), offset, digest, Acks::None);
                }
            }
            Fact::Network(fact) => self.late.observe(event, fact),
            Fact::Transaction(fact) => self.callers.observe_transaction(fact),
            Fact::Replica(fact) => {
                if let ReplicaFact::BecameLeader { partition, .. } = fact {
                    self.losses.judge(event, ledger.partition(*partition));
                }
                if let ReplicaFact::BecameLeader { partition, .. }
                | ReplicaFact::HighWatermarkAdvanced { partition, .. }
                | ReplicaFact::ProduceCommitted { partition, .. } = fact
                {
                    self.readers.commit(event.at, ledger.partition(*partition));
                }
                self.leaders.observe_replica(event.at, fact, ledger);
            }
            Fact::Controller(fact) => {
                self.losses.observe_controller(fact);
                if let ControllerFact::TopicDeleted { topic } = fact {
                    self.writers.delete(*topic, event.at);
                }
                self.leaders.observe_controller(event.at, fact, ledger);
            }
            Fact::World(fact) => self.observe_world(event, fact, ledger),
            _ => {}
        }
    }

    fn observe_client(&mut self, event: &Event, fact: &ClientFact, ledger: &Ledger) {
        if let ClientFact::SendAcknowledged { partition, acks, offset: Some(offset), by, digest, .. } = fact {
            let by = (event.process, *by, event.at);
            self.losses.acknowledge(by, ledger.partition(*partition), *offset, *digest, *acks);
        }
        self.writers.observe(event, fact);
        self.readers.observe(event, fact, ledger);
        self.callers.observe(event, fact);
    }

    fn observe_world(&mut self, event: &Event, fact: &WorldFact, ledger: &Ledger) {
        // No scenario sets the clock of a client: it is that of the computer.
        if let (ProcessId::Client(_), WorldFact::ClockSet { offset_us, .. }) = (event.process, fact) {
            self.sends.set_clock(*offset_us);
        }
        if fact.is_end_of_process() {
            self.sends.end_life(event.process);
            self.writers.end_life(event.process, event.at);
            self.callers.end_life(event.process);
            self.readers.end_life(event.process, matches!(fact, WorldFact::ProcessStopped { .. }));
            self.leaders.look_at_all(event.at, ledger);
        }
        self.losses.observe_world(event, fact);
    }

    /// The account up to now.
    pub(super) fn report(&self, ledger: &Ledger, names: &Names) -> Account {
        let losses = self.losses.report(ledger);
        Account {
            producers: self.writers.report(self.now, names, &losses, &self.late, &self.sends),
            readers: self.readers.report(self.now, names, ledger, &self.losses),
            topics: self.leaders.report(self.now, names),
            calls: self.callers.report(self.now, names),
            without_quorum: Duration::ZERO,
        }
    }
}

/// Keeps the longer of two spans, or the earlier of two equal ones.
fn keep_longest(longest: &mut Span, from: Instant, to: Instant) {
    let length = to.since(from);
    if length > longest.length {
        *longest = Span { from, length };
    }
}
