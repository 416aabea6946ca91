//! All events that can occur in a run, with one file per category. A single declaration defines
//! each event's trace tag, fields, display text and doc comment. The doc comment appears in the
//! book's glossary (see [`mod@facts`]).
//!
//! Checks, views, explanations, exports and the trace hash observe the state machines only through
//! these events and through notes.
//!
//! Invariant: saved traces contain events, so an existing event keeps its tag and its encoding. A
//! new event takes an unused tag.
//!
//! Invariant: an [`Event`] occupies at most 96 bytes. Larger fields are stored in an `Arc`.

#[doc(hidden)]
pub mod canonical;
mod client;
mod controller;
mod facts;
mod fault;
pub(crate) mod fault_description;
mod group;
pub(crate) mod group_key;
#[doc(hidden)]
pub mod keys;
mod log;
#[doc(hidden)]
pub mod names;
mod network;
pub(crate) mod output_value;
mod protocol_step;
mod raft;
mod replica;
mod security;
mod share;
pub(crate) mod source_path;
pub(crate) mod text;
mod transaction;
mod world;

use crate::error::StorageError;
use crate::ids::{ProcessId, Step};
use crate::time::{CausalContext, Instant};
use canonical::Field;
use text::TextContext;

pub use crate::protocol::{AcquiredRecords, ApiKey, NamedPartition, RecordState, StateBatch};
pub use client::{
    Acks, ClientFact, CommitFacts, PollFacts, PositionReason, ProducerState, ReadRecord,
    SentRecord, TransactionCall,
};
pub use controller::{ConfigFacts, ControllerFact, PartitionFacts, TopicFacts};
pub use fault::{FaultFact, FaultIndex};
pub use fault_description::{
    FaultAction, FaultDescription, FaultSentence, FaultStart, MessageSpec, NamedTarget,
    RandomOrigin,
};
pub(crate) use group::java_hash;
pub use group::{
    AssignmentFacts, GroupFact, GroupId, GroupKind, GroupState, InstanceId, LeaveReason,
    MemberFacts, MemberId, offsets_partition,
};
pub use group_key::{GroupKey, OFFSETS_TOPIC, is_internal};
pub use keys::KeyEncoding;
pub use log::{
    BatchFacts, CleanedFacts, CleaningReason, IndexProbe, LogFact, ProducerFacts, RecordFacts,
    RecoveryFacts, RetentionFacts, RetentionReason, TruncationReason,
};
pub use names::Names;
pub use network::{CloseReason, ConnectionNumber, DropReason, MessageFacts, NetworkFact, Purpose};
pub use protocol_step::StepScope;
pub use raft::{QuorumRole, RaftFact, ResignReason, VoterSetFacts};
pub use replica::ReplicaFact;
pub use security::DenialFacts;
pub use share::{FailureAction, SHARE_STATE_TOPIC, SettleReason, ShareFact, share_coordinator_key};
pub use text::{EventText, Symbol, counted, plural};
pub use transaction::{
    TRANSACTIONS_TOPIC, TransactionFact, TransactionFacts, TransactionState, TransactionalId,
};
pub use world::{CrashKind, DiskFault, RunFacts, WorldFact};

/// One event in a run.
#[derive(Clone, Debug, PartialEq)]
pub struct Event {
    /// The event's index in the trace.
    pub step: Step,
    /// The true simulated time of the event, regardless of what the process's clocks show.
    pub at: Instant,
    /// The process that emitted the event or was affected by it.
    pub process: ProcessId,
    /// The earlier events that caused this event.
    pub trail: CausalContext,
    pub fact: Fact,
}

const _: () = assert!(
    size_of::<Event>() <= 96,
    "events must stay small because a run can keep a million of them in memory"
);

impl Field for Fact {
    fn put(&self, out: &mut Vec<u8>) {
        Self::put(self, out);
    }
    fn take(input: &mut &[u8]) -> Result<Self, StorageError> {
        Self::take(input)
    }
}

impl Event {
    /// Appends the event's canonical encoding to `out`.
    pub fn put(&self, out: &mut Vec<u8>) {
        self.step.put(out);
        self.at.put(out);
        self.process.put(out);
        self.trail.cause.put(out);
        self.trail.origin.put(out);
        self.fact.put(out);
    }

    /// Decodes an event from its canonical encoding. Returns the same errors as [`Field::take`].
    pub fn take(input: &mut &[u8]) -> Result<Self, StorageError> {
        Ok(Self {
            step: Step::take(input)?,
            at: Instant::take(input)?,
            process: ProcessId::take(input)?,
            trail: CausalContext { cause: Step::take(input)?, origin: Step::take(input)? },
            fact: Fact::take(input)?,
        })
    }

    /// Returns a one-line description of the event. `events` holds the run's retained events,
    /// starting at step 0. The method searches `events` to find when a message or a record was
    /// sent.
    #[must_use]
    pub fn text(&self, names: &Names, events: &[Self]) -> EventText {
        let ctx = TextContext { names, events };
        let EventText { mark, words } = self.fact.text(self, ctx);
        // Group IDs, transactional IDs and other names that users choose may contain any character.
        EventText { mark, words: keys::one_line(words).into_owned() }
    }

    /// Returns whether this is a key event. The `run` command prints key events, and the terminal
    /// UI stops at them. Key events include all failures and all changes to records, leadership,
    /// membership and guarantees. Heartbeats and metadata log activity are not key events, and
    /// neither are messages whose effect is reported by a separate event.
    #[must_use]
    pub fn is_key_event(&self) -> bool {
        self.fact.is_key_event(self)
    }
}

/// Returns the event at `step`. `events` must be in order. The lookup takes constant time if their
/// steps have no gaps.
#[must_use]
pub fn event_at(events: &[Event], step: Step) -> Option<&Event> {
    let index = usize::try_from(step.0.checked_sub(events.first()?.step.0)?).ok()?;
    match events.get(index) {
        Some(event) if event.step == step => Some(event),
        _ => events.get(events.binary_search_by_key(&step, |event| event.step).ok()?),
    }
}

/// Splits consecutive events into those before `step` and the rest.
#[must_use]
pub fn split_at_step(events: &[Event], step: Step) -> (&[Event], &[Event]) {
    let count = events.first().map_or(0, |first| step.0.saturating_sub(first.step.0));
    events.split_at(usize::try_from(count).unwrap_or(usize::MAX).min(events.len()))
}

/// One entry in the event glossary.
#[derive(Clone, Copy, Debug)]
pub struct GlossaryEntry {
    /// The event's category, such as `replica`.
    pub subject: &'static str,
    /// The event's name, such as `HighWatermarkAdvanced`.
    pub name: &'static str,
    /// The event's doc comment.
    pub doc: &'static str,
    /// The names of the event's fields.
    pub fields: &'static [&'static str],
}

macro_rules! categories {
    ($($(#[doc = $doc:literal])+ $subject:ident($type:ident)),* $(,)?) => {
        /// The payload of an event, grouped by category. A later release may add categories and
        /// events, so a `match` needs a wildcard arm.
        #[derive(Clone, Debug, PartialEq)]
        pub enum Fact { $($(#[doc = $doc])+ $subject($type)),* }

        $(impl From<$type> for Fact {
            fn from(fact: $type) -> Self {
                Self::$subject(fact)
            }
        })*

        impl Fact {
            /// Returns the event's name, such as `HighWatermarkAdvanced`.
            #[must_use]
            pub fn name(&self) -> &'static str {
                match self { $(Self::$subject(fact) => fact.name()),* }
            }

            /// Returns the event's fixed numeric tag.
            #[must_use]
            #[inline(always)]
            pub fn tag(&self) -> u16 {
                match self { $(Self::$subject(fact) => fact.tag()),* }
            }

            fn text(&self, event: &Event, ctx: TextContext<'_>) -> EventText {
                match self { $(Self::$subject(fact) => fact.text(event, ctx)),* }
            }

            /// Returns whether the event is a protocol step, and which partition the step belongs
            /// to.
            #[must_use]
            pub fn step_scope(&self) -> StepScope {
                match self { $(Self::$subject(fact) => fact.step_scope()),* }
            }

            fn is_key_event(&self, event: &Event) -> bool {
                match self { $(Self::$subject(fact) => fact.is_key_event(event)),* }
            }

            /// Appends the canonical encoding, which consists of the tag followed by the fields.
            pub fn put(&self, out: &mut Vec<u8>) {
                self.tag().put(out);
                match self { $(Self::$subject(fact) => fact.put_fields(out)),* }
            }

            /// Decodes a payload from its canonical encoding. Returns the same errors as
            /// [`Field::take`].
            pub fn take(input: &mut &[u8]) -> Result<Self, StorageError> {
                let tag = u16::take(input)?;
                $(if let Some(fact) = $type::take_fields(tag, input)? {
                    return Ok(Self::$subject(fact));
                })*
                Err(canonical::unknown("event", tag))
            }

            /// Returns the glossary entries for all events, ordered by category.
            #[must_use]
            pub fn glossary() -> Vec<GlossaryEntry> {
                let mut all = Vec::new();
                $(all.extend_from_slice($type::GLOSSARY);)*
                all
            }
        }
    };
}

categories! {
    /// Connections and messages.
    Network(NetworkFact),
    /// Operations on a replica's log.
    Log(LogFact),
    /// Leaders, followers, the ISR and the high watermark.
    Replica(ReplicaFact),
    /// Decisions made by the controller.
    Controller(ControllerFact),
    /// The metadata log and its quorum.
    Raft(RaftFact),
    /// Events emitted by producers, consumers and admin clients.
    Client(ClientFact),
    /// The group coordinator's decisions about consumer groups, their members and their offsets.
    Group(GroupFact),
    /// The transaction coordinator's decisions about transactions.
    Transaction(TransactionFact),
    /// Share groups, the delivery state of their records, and the share coordinator.
    Share(ShareFact),
    /// Faults that are deliberately injected into the simulation.
    Fault(FaultFact),
    /// Processes, clocks, disks and the run itself.
    World(WorldFact),
}
