//! Every fact that can happen in a run, one file per subject. A fact is declared in one place, with its number in traces, its
//! fields, its text and the sentence above it, which the book's glossary prints (see [`mod@facts`]).
//!
//! Checks, views, stories, exports and the trace hash know these facts and nothing else of a machine.
//!
//! Invariant: an [`Event`] has at most 96 bytes; larger fields are behind an `Arc`.

pub mod canonical;
mod client;
mod controller;
mod facts;
mod fault;
mod group;
mod group_key;
pub mod keys;
mod log;
pub mod names;
mod network;
mod raft;
mod replica;
mod security;
pub(crate) mod text;
mod transaction;
mod world;

use crate::error::StorageError;
use crate::ids::{ProcessId, Step};
use crate::time::{Instant, Trail};
use canonical::Field;
use text::TextContext;

pub use crate::protocol::ApiKey;
pub use client::{
    Acks, ClientFact, CommitFacts, PollFacts, PositionReason, ProducerState, ReadRecord, SentRecord, TransactionCall,
};
pub use controller::{ConfigFacts, ControllerFact, PartitionFacts, TopicFacts};
pub use fault::{FaultFact, FaultIndex};
pub use group::{
    AssignmentFacts, GroupFact, GroupId, GroupKind, GroupState, InstanceId, LeaveReason, MemberFacts, MemberId, offsets_partition,
};
pub use group_key::{GroupKey, OFFSETS_TOPIC, is_internal};
pub use keys::Keys;
pub use log::{
    BatchFacts, CleanedFacts, CleaningReason, IndexProbe, LogFact, ProducerFacts, RecordFacts, RecoveryFacts, RetentionFacts,
    RetentionReason, TruncationReason,
};
pub use names::Names;
pub use network::{CloseReason, ConnectionNumber, DropReason, MessageFacts, NetworkFact, Purpose};
pub use raft::{QuorumRole, RaftFact, ResignReason, VoterSetFacts};
pub use replica::ReplicaFact;
pub use security::DenialFacts;
pub use text::{EventText, Mark, counted, plural};
pub use transaction::{TRANSACTIONS_TOPIC, TransactionFact, TransactionFacts, TransactionState, TransactionalId};
pub use world::{CrashKind, DiskFault, RunFacts, WorldFact};

/// One event of a run.
#[derive(Clone, Debug, PartialEq)]
pub struct Event {
    /// Its index in the trace.
    pub step: Step,
    /// The world's true time, whatever the process's clocks show.
    pub at: Instant,
    /// The process that emitted it, or that it was done to.
    pub process: ProcessId,
    /// Its causes.
    pub trail: Trail,
    pub fact: Fact,
}

const _: () = assert!(size_of::<Event>() <= 96, "a run of a million events keeps them all");

impl Field for Fact {
    fn put(&self, out: &mut Vec<u8>) {
        Self::put(self, out);
    }
    fn take(input: &mut &[u8]) -> Result<Self, StorageError> {
        Self::take(input)
    }
}

impl Event {
    /// Appends the canonical form.
    pub fn put(&self, out: &mut Vec<u8>) {
        self.step.put(out);
        self.at.put(out);
        self.process.put(out);
        self.trail.cause.put(out);
        self.trail.origin.put(out);
        self.fact.put(out);
    }

    /// Reads the canonical form. Errors: as [`Field::take`].
    pub fn take(input: &mut &[u8]) -> Result<Self, StorageError> {
        Ok(Self {
            step: Step::take(input)?,
            at: Instant::take(input)?,
            process: ProcessId::take(input)?,
            trail: Trail { cause: Step::take(input)?, origin: Step::take(input)? },
            fact: Fact::take(input)?,
        })
    }

    /// The event in words. `events` are the run's events from step 0, as far as they are kept: a message is described by the event
    /// of its sending.
    #[must_use]
    pub fn text(&self, names: &Names, events: &[Self]) -> EventText {
        self.fact.text(self, TextContext { names, events })
    }

    /// Whether the event is a beat, one that `run` prints and the screen stops at: changes of records, leaders, memberships and
    /// promises, and everything that goes wrong; not heartbeats, the metadata log, or messages whose effect has an event of its own.
    #[must_use]
    pub fn is_beat(&self) -> bool {
        self.fact.is_beat(self)
    }
}

/// The event at a step of a run's events from step 0.
#[must_use]
pub fn event_at(events: &[Event], step: Step) -> Option<&Event> {
    events.get(usize::try_from(step.0).ok()?)
}

/// One line of the glossary.
#[derive(Clone, Copy, Debug)]
pub struct Entry {
    /// Such as `replica`.
    pub subject: &'static str,
    /// Such as `HighWatermarkAdvanced`.
    pub name: &'static str,
    /// Its one sentence.
    pub doc: &'static str,
    /// The names of its fields.
    pub fields: &'static [&'static str],
}

macro_rules! subjects {
    ($($(#[doc = $doc:literal])+ $subject:ident($type:ident)),* $(,)?) => {
        /// What happened, by subject.
        #[derive(Clone, Debug, PartialEq)]
        pub enum Fact { $($(#[doc = $doc])+ $subject($type)),* }

        $(impl From<$type> for Fact {
            fn from(fact: $type) -> Self {
                Self::$subject(fact)
            }
        })*

        impl Fact {
            /// The fact's name, such as `HighWatermarkAdvanced`.
            #[must_use]
            pub fn name(&self) -> &'static str {
                match self { $(Self::$subject(fact) => fact.name()),* }
            }

            /// The fact's fixed number.
            #[must_use]
            pub fn tag(&self) -> u16 {
                match self { $(Self::$subject(fact) => fact.tag()),* }
            }

            fn text(&self, event: &Event, ctx: TextContext<'_>) -> EventText {
                match self { $(Self::$subject(fact) => fact.text(event, ctx)),* }
            }

            fn is_beat(&self, event: &Event) -> bool {
                match self { $(Self::$subject(fact) => fact.is_beat(event)),* }
            }

            /// Appends the canonical form: the tag, then the fields.
            pub fn put(&self, out: &mut Vec<u8>) {
                self.tag().put(out);
                match self { $(Self::$subject(fact) => fact.put_fields(out)),* }
            }

            /// Reads the canonical form. Errors: as [`Field::take`].
            pub fn take(input: &mut &[u8]) -> Result<Self, StorageError> {
                let tag = u16::take(input)?;
                $(if let Some(fact) = $type::take_fields(tag, input)? {
                    return Ok(Self::$subject(fact));
                })*
                Err(canonical::unknown("event", tag))
            }

            /// Every fact there is, in the order of the subjects.
            #[must_use]
            pub fn glossary() -> Vec<Entry> {
                let mut all = Vec::new();
                $(all.extend_from_slice($type::GLOSSARY);)*
                all
            }
        }
    };
}

subjects! {
    /// Connections and messages.
    Network(NetworkFact),
    /// What a replica's log does.
    Log(LogFact),
    /// Leaders, followers, the ISR and the high watermark.
    Replica(ReplicaFact),
    /// What the controller decides.
    Controller(ControllerFact),
    /// The metadata log and its quorum.
    Raft(RaftFact),
    /// What producers, consumers and admins do.
    Client(ClientFact),
    /// Groups, their members and their offsets, as their coordinator decides.
    Group(GroupFact),
    /// Transactions, as their coordinator decides.
    Transaction(TransactionFact),
    /// What is done to the world on purpose.
    Fault(FaultFact),
    /// Processes, clocks, disks and the run itself.
    World(WorldFact),
}
