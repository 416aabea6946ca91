//! Describes a violation: what happened, when it happened and what it concerns.

use std::ops::Range;

use super::clients::sends::Reordering;
use super::excuse::Excuse;
use super::shared::disruptions::Dependencies;
use super::{KnownKafkaBug, LogPosition, ViolationKind};
use tribunal_model::event::{GroupId, TransactionalId};
use tribunal_model::ids::{Digest, LeaderEpoch, Offset, ProcessId, Step, TopicPartition};
use tribunal_model::time::Instant;

/// The parts of a cluster that a violation concerns. A field is `None` if it does not apply.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Subject {
    pub partition: Option<TopicPartition>,
    /// The affected offsets in `partition`.
    pub offsets: Option<Range<Offset>>,
    pub group: Option<GroupId>,
    pub transactional_id: Option<TransactionalId>,
    /// The affected producer, consumer or server.
    pub process: Option<ProcessId>,
}

impl From<TopicPartition> for Subject {
    fn from(partition: TopicPartition) -> Self {
        Self { partition: Some(partition), ..Self::default() }
    }
}

impl Subject {
    /// Returns whether two subjects have a part in common and differ in none. A server and a client
    /// have different roles, so they are not compared.
    #[must_use]
    pub fn agrees_with(&self, other: &Self) -> bool {
        let is_client = |process| matches!(process, ProcessId::Client(_));
        let processes = self.process.zip(other.process);
        let offsets = self.offsets.as_ref().zip(other.offsets.as_ref());
        let ids = self.transactional_id.as_ref().zip(other.transactional_id.as_ref());
        let parts = [
            self.partition.zip(other.partition).map(|(a, b)| a == b),
            offsets.map(|(a, b)| a.start < b.end && b.start < a.end),
            self.group.as_ref().zip(other.group.as_ref()).map(|(a, b)| a == b),
            ids.map(|(a, b)| a == b),
            processes.filter(|(a, b)| is_client(*a) == is_client(*b)).map(|(a, b)| a == b),
        ];
        parts.contains(&Some(true)) && !parts.contains(&Some(false))
    }

    /// Returns the partition and the first affected offset, which is 0 if the subject is the whole
    /// partition.
    #[must_use]
    pub fn position(&self) -> Option<LogPosition> {
        Some(LogPosition::new(
            self.partition?,
            self.offsets.as_ref().map_or(Offset::ZERO, |offsets| offsets.start),
        ))
    }
}

/// One distinct violation of a check. Repetitions for the same subject at the same or adjacent
/// offsets count as one violation.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Violation {
    /// The name of the violated check.
    pub check: &'static str,
    pub kind: ViolationKind,
    pub subject: Subject,
    /// The step of the violation, or `None` if only the state at the end of the run shows the
    /// violation.
    pub step: Option<Step>,
    /// The time at which the check detected the violation.
    pub at: Instant,
    /// An earlier step that the violation contradicts, such as the acknowledgment of a lost record.
    pub earlier_step: Option<Step>,
    /// A one-line description.
    pub detail: String,
    /// The reason why Apache Kafka would behave in the same way, if there is one.
    pub excuse: Option<Excuse>,
}

impl Violation {
    /// Returns the known Apache Kafka bug that caused the violation, if any.
    #[must_use]
    pub fn known_bug(&self) -> Option<KnownKafkaBug> {
        self.excuse.as_ref()?.reason.known_bug()
    }
}

/// A violation as a check reports it, before it is classified.
#[derive(Clone, Debug)]
pub(super) struct Detection {
    pub(super) kind: ViolationKind,
    pub(super) subject: Subject,
    pub(super) particulars: Particulars,
    /// The step of the violation, if it precedes the event at which the violation is reported.
    pub(super) step: Option<Step>,
    pub(super) earlier_step: Option<Step>,
    pub(super) detail: String,
}

/// The facts that identify some kinds of violation more precisely than a [`Subject`] can.
#[derive(Clone, Debug)]
pub(super) enum Particulars {
    None,
    /// A log lacks records that were written in this leader epoch.
    MissingRecords(LeaderEpoch),
    /// The final read lacks a record with this key and value.
    MissingContent(Digest),
    /// A record was acknowledged at the offset of an aborted record.
    NeverStored,
    Reordered(Reordering),
    /// This other consumer also owns the partition.
    OtherOwner(ProcessId),
    /// An output record was derived from `input`, which already had `repetition` outputs.
    Input {
        input: LogPosition,
        repetition: usize,
    },
    /// The group had already processed the record this many times.
    Repetition(usize),
    /// The group's position in a recreated topic does not exceed its position in the deleted topic.
    InheritedPosition,
    /// The state that a share partition's leader loaded contradicts the state that was stored
    /// earlier.
    LoadedState,
    /// At this step, the replica skipped the record's commit marker, and an abort marker followed.
    MissedCommit(Step),
    /// The replica lacks a tombstone that a log cleaner had removed from another replica.
    MissedTombstone,
    /// The subject made no progress, which it can make only with these processes and partitions.
    Stalled(Dependencies),
}

impl Detection {
    pub(super) fn new(kind: ViolationKind, location: Option<LogPosition>, detail: String) -> Self {
        let subject = Subject {
            partition: location.map(|location| location.partition),
            offsets: location.map(|location| location.offset..location.offset.next()),
            ..Subject::default()
        };
        Self {
            kind,
            subject,
            particulars: Particulars::None,
            step: None,
            earlier_step: None,
            detail,
        }
    }

    /// Sets the partition of a violation that concerns no particular offset.
    pub(super) fn in_partition(mut self, partition: TopicPartition) -> Self {
        self.subject.partition = Some(partition);
        self
    }

    /// Extends the affected offsets up to `end` (exclusive).
    pub(super) fn up_to(mut self, end: Offset) -> Self {
        self.subject.offsets =
            self.subject.offsets.map(|offsets| offsets.start..end.max(offsets.end));
        self
    }

    pub(super) fn in_group(mut self, group: &GroupId) -> Self {
        self.subject.group = Some(group.clone());
        self
    }

    pub(super) fn in_transaction(mut self, id: &TransactionalId) -> Self {
        self.subject.transactional_id = Some(id.clone());
        self
    }

    pub(super) fn for_process(mut self, process: impl Into<Option<ProcessId>>) -> Self {
        self.subject.process = process.into();
        self
    }

    pub(super) fn with(self, particulars: Particulars) -> Self {
        Self { particulars, ..self }
    }

    /// Sets the leader epoch in which the missing records were written, if that epoch is known.
    pub(super) fn written_in(self, epoch: Option<LeaderEpoch>) -> Self {
        self.with(epoch.map_or(Particulars::None, Particulars::MissingRecords))
    }

    /// Sets the earlier step that this violation contradicts or results from.
    pub(super) fn after(self, earlier_step: impl Into<Option<Step>>) -> Self {
        Self { earlier_step: earlier_step.into(), ..self }
    }
}
