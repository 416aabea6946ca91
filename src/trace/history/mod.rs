//! The history of a run's records, built in one pass over its events.
//!
//! The verdict, the client summary, the guarantees, the properties, the tests of applications and
//! the views all read this history, so they share its definitions:
//!
//! * A record is *sent* when an application passes it to a producer, and *acknowledged* when that
//!   send succeeds.
//! * A replica *stores* a record from its write until a [`Removal`].
//! * A record is *committed* once a leader's high watermark, a response or a poll has covered it.
//! * An acknowledged record is *lost* while the newest leader lacks it. If the partition has no
//!   leader, the record is also lost if no replica has it.
//! * A record is a *duplicate* if its leader's log already had it once for each send. Timestamps
//!   distinguish the sends of one key and value. A duplicate counts once it is committed.
//! * A [`Reader`] is a group, or a consumer that has joined none. It *skips* a record if it moves
//!   past the record without processing it.
//! * Every sent record has exactly one [`Fate`].
//!
//! The checks of Kafka's invariants compare the contents of the replicas in a model of their own, and
//! the final read ignores the brokers' events, so each can reveal a mistake in the other.
//!
//! Invariant: the sends and the logs use only events that an [`Excerpt`](crate::excerpt::Excerpt)
//! retains. Retention and compaction are not losses, so they do not remove a record from a log's
//! history.
//!
//! Tests: `tests/runs/diagnosis/losses.rs`, `tests/runs/reports/impact.rs`,
//! `tests/runs/reports/record_history.rs`, `tui/screen/src/flow/count_tests.rs`.

mod attempts;
mod committed;
mod consumption;
mod external;
mod fate;
mod groups;
mod lag;
mod log_transactions;
mod logs;
mod order;
mod outcomes;
mod partition;
mod queue_times;
mod ranges;
mod read_waits;
mod reader;
mod reads;
mod record;
mod removal;
mod replica;
mod send_results;
mod sends;
mod skips;
mod stages;
mod waits;

use std::collections::BTreeMap;

use tribunal_model::event::{
    ClientFact, ConnectionNumber, ControllerFact, Event, Fact, Names, NetworkFact, WorldFact,
};
use tribunal_model::ids::{ProcessId, Step, TopicPartition};
use tribunal_model::plan::{ClientPlan, ClientStart, TopicAccess};
use tribunal_model::time::Instant;

pub use attempts::{Attempts, SentContent};
pub use committed::CommittedLog;
pub use consumption::{Consumption, ReadCounts};
pub use fate::{Fate, Presence, RecordAccount, RemovalCause};
pub use groups::{Group, Groups};
pub use lag::{LagEndpoint, TopicLag};
pub use log_transactions::{EndedTransaction, PartitionTransactions, TransactionStatus};
pub use logs::{Crash, Logs};
pub use order::ReorderedRecord;
pub use outcomes::{AcknowledgedRecord, Acknowledgment, DuplicateRecord, LossPeriod};
pub use partition::{IsrProposal, Leadership, MetadataChange, PartitionHistory};
pub use ranges::Ranges;
pub use read_waits::LongestReadWait;
pub use reader::{OffsetRanges, Progress, Reader, ReaderKind, Repetition};
pub use reads::{FirstPoll, Reads};
pub use record::Record;
pub use removal::{DiskFailure, Removal, RemovalKind};
pub use replica::StoredRecord;
pub use send_results::{ClientTransaction, SendFailure, SendResults, TransactionResult};
pub use sends::{ClientSend, Content, Sends, TrackedSend};
pub use skips::{SkipCause, SkippedRecords};
pub use stages::{CommittedOffset, SendStages, Stages, Transaction};
pub use waits::{GRACE_PERIOD, LongestWaits, MIN_WAIT, ProducerWaits, Span, WriteWaits};

/// The step and the time of an event.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct EventTime {
    pub step: Step,
    pub at: Instant,
}

impl From<&Event> for EventTime {
    fn from(event: &Event) -> Self {
        Self { step: event.step, at: event.at }
    }
}

#[derive(Clone, Debug, Default)]
pub struct History {
    pub setting: Setting,
    pub sends: Sends,
    pub logs: Logs,
    pub reads: Reads,
    pub groups: Groups,
    /// The waits of the producers. Each [`Reader`] has its own waits.
    pub waits: WriteWaits,
    /// The keys and the values of the records at each stage, if a property needs them.
    pub stages: Option<Box<Stages>>,
}

/// What a history knows about a run apart from its records.
#[derive(Clone, Debug, Default)]
pub struct Setting {
    pub names: Names,
    pub plan: ClientPlan,
    pub access: TopicAccess,
    /// The event that ended the scripted part of the run.
    script_end: Option<Step>,
}

impl History {
    #[must_use]
    pub fn from_events(events: &[Event]) -> Self {
        let mut history = Self::default();
        events.iter().for_each(|event| history.observe(event));
        history
    }

    /// Like [`History::from_events`], but follows the logs of only one partition.
    #[must_use]
    pub fn for_partition(events: &[Event], partition: TopicPartition) -> Self {
        let mut history = Self { logs: Logs::only(partition), ..Self::default() };
        events.iter().for_each(|event| history.observe(event));
        history
    }

    /// Starts the history of a scenario. A client that cannot reach the cluster emits no event, so
    /// only its start shows that it is waiting.
    #[must_use]
    pub fn for_clients(starts: &BTreeMap<ProcessId, ClientStart>) -> Self {
        Self { reads: Reads::new(starts), waits: WriteWaits::new(starts), ..Self::default() }
    }

    /// Prepares a history without events for applications, whose producers emit an event for each
    /// attempt, and whose consumers report neither positions nor polls.
    pub fn follow_applications(&mut self) {
        self.sends.attempts = Some(Box::default());
        self.reads = Reads::default();
        self.reads.has_fetch_events = true;
        self.waits = WriteWaits::default();
    }

    /// Starts collecting the [`Stages`].
    pub fn keep_stages(&mut self) {
        self.stages.get_or_insert_default();
    }

    pub fn observe(&mut self, event: &Event) {
        self.observe_from(event, ConnectionNumber::default());
    }

    /// Like [`History::observe`]. `sender` is the connection that carried an application's record.
    pub fn observe_from(&mut self, event: &Event, sender: ConnectionNumber) {
        let Self { setting, sends, logs, reads, groups, .. } = self;
        match &event.fact {
            Fact::Log(_) | Fact::Replica(_) => {
                if let Some((partition, end)) = logs.observe(event, sends) {
                    reads.truncate(partition, end);
                }
            }
            Fact::Client(fact) => self.observe_client(event, fact, sender),
            Fact::Group(fact) => {
                groups.observe(event, fact);
                reads.observe_group(event, fact, logs);
            }
            Fact::Share(fact) => reads.observe_share(event, fact, logs),
            Fact::Network(fact) => {
                if let NetworkFact::ClientAuthenticated { client, identity, access, .. } = fact {
                    setting.access.authenticate(*client, identity, *access);
                }
                sends.observe_network(event.process, fact);
                groups.observe_request(event.process, fact, logs);
            }
            Fact::Controller(fact) => self.observe_controller(event, fact),
            Fact::World(fact) => self.observe_world(event, fact),
            _ => return,
        }
        if let Some(stages) = &mut self.stages {
            stages.observe(event, &self.sends, &self.logs, &self.reads, &self.setting);
        }
    }

    /// Returns whether the history needs the events of messages, which a caller can otherwise omit.
    #[inline]
    #[must_use]
    pub fn needs_messages(&self) -> bool {
        self.sends.attempts.is_some()
    }

    fn observe_client(&mut self, event: &Event, fact: &ClientFact, sender: ConnectionNumber) {
        let Self { setting, sends, logs, reads, groups, waits, .. } = self;
        sends.observe(event, fact, sender, logs, &setting.plan);
        waits.observe(event, fact);
        logs.observe_client(event, fact);
        if let ClientFact::RecordsFetched { partition, from, to, client } = fact {
            groups.register(event.process, client);
            groups.observe_fetch(event.process, *partition, *from, logs);
            reads.fetch(groups.of_client(client), *partition, *from..*to);
        } else {
            reads.observe(event, fact, logs, setting);
        }
    }

    fn observe_controller(&mut self, event: &Event, fact: &ControllerFact) {
        self.logs.observe(event, &mut self.sends);
        match fact {
            ControllerFact::TopicCreated { .. } => self.setting.names.observe(event),
            ControllerFact::TopicDeleted { topic } => self.waits.delete(*topic, event.at),
            ControllerFact::AclChanged { acl, is_created, .. } => {
                self.setting.access.change_acl(acl, *is_created);
            }
            _ => {}
        }
    }

    fn observe_world(&mut self, event: &Event, fact: &WorldFact) {
        self.logs.observe(event, &mut self.sends);
        match fact {
            WorldFact::RunStarted { .. } => self.setting.names.observe(event),
            WorldFact::RunEnded { .. } => _ = self.setting.script_end.get_or_insert(event.step),
            // Scenarios never set a client's clock, so this is the clock of an application's host.
            WorldFact::ClockSet { offset_us, .. } => {
                if let (ProcessId::Client(_), Some(attempts)) =
                    (event.process, &mut self.sends.attempts)
                {
                    attempts.set_clock(*offset_us);
                }
            }
            _ if fact.is_end_of_process() => {
                let is_clean = matches!(fact, WorldFact::ProcessStopped { .. });
                self.sends.abandon(event);
                self.waits.end_process(event.process, event.at);
                self.reads.end_process(event.process, is_clean);
            }
            _ => {}
        }
    }
}
