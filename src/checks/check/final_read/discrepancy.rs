//! The differences between the account and the final read, and the violations of other checks that
//! already describe them.

use std::collections::VecDeque;

use crate::check::list::RunEnd;
use crate::check::violation::Detection;
use crate::check::{
    CheckId, ExcuseReason, Harm, LogPosition, Violation, ViolationKind, check_info,
};
use tribunal_model::event::{OFFSETS_TOPIC, TRANSACTIONS_TOPIC};
use tribunal_model::ids::TopicPartition;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum DiscrepancyKind {
    /// A record that was acknowledged or polled is missing.
    Missing,
    /// A record is below the log start offset, although nothing allowed its deletion.
    DeletedEarly,
    /// A record of a compacted topic is missing, although the log cleaner had to keep it.
    CompactedEarly,
    /// A tombstone is missing, and the value that it deleted is readable.
    Resurrected,
    /// A record is readable, although DeleteRecords succeeded for it.
    NotDeleted,
    Uncommitted,
    Rejected,
    NeverSent,
    Duplicate,
    Reordered,
    WrongTimestamp,
    Corrupt,
    WrongOffset,
    LostAcknowledgment,
    WrongTopics,
}

impl DiscrepancyKind {
    fn name(self) -> &'static str {
        match self {
            Self::Missing => "missing-record",
            Self::DeletedEarly => "deleted-early",
            Self::CompactedEarly => "compacted-early",
            Self::Resurrected => "deleted-key-returned",
            Self::NotDeleted => "not-deleted",
            Self::Uncommitted => "uncommitted-record",
            Self::Rejected => "rejected-record",
            Self::NeverSent => "never-sent",
            Self::Duplicate => "duplicate",
            Self::Reordered => "reordered",
            Self::WrongTimestamp => "wrong-timestamp",
            Self::Corrupt => "corrupt-batch",
            Self::WrongOffset => "wrong-offset",
            Self::LostAcknowledgment => "lost-acknowledgment",
            Self::WrongTopics => "wrong-topics",
        }
    }

    /// Returns whether `check` looks for the same damage in the brokers' events.
    fn is_covered_by(self, check: CheckId) -> bool {
        let is_loss = check.harm() == Harm::Lost || check == CheckId::LogMatching;
        match self {
            Self::Missing | Self::DeletedEarly | Self::CompactedEarly | Self::Resurrected => {
                is_loss || matches!(check, CheckId::RetentionContract | CheckId::CompactionContract)
            }
            Self::Uncommitted => {
                matches!(check, CheckId::ReadCommitted | CheckId::CompactionContract)
            }
            Self::Rejected => check == CheckId::RejectedWriteNotStored,
            Self::NeverSent => check == CheckId::NoForeignValues,
            Self::Duplicate => matches!(check, CheckId::NoDuplicates | CheckId::LogMatching),
            Self::Reordered => check == CheckId::OffsetOrder,
            Self::WrongOffset => matches!(check, CheckId::FetchedOffset | CheckId::NoStaleCommit),
            Self::LostAcknowledgment => check == CheckId::ShareNoRedelivery,
            Self::NotDeleted | Self::WrongTimestamp | Self::Corrupt | Self::WrongTopics => false,
        }
    }
}

#[derive(Clone, Debug)]
pub(super) struct Discrepancy {
    kind: DiscrepancyKind,
    pub(super) detection: Detection,
}

#[derive(Debug, Default)]
pub(super) struct Discrepancies {
    pub(super) list: Vec<Discrepancy>,
    /// The number of results that were compared.
    pub(super) cases: u64,
    /// The number of results that the final read could neither confirm nor contradict.
    pub(super) undecided: u64,
}

impl Discrepancies {
    /// Adds a discrepancy, and returns its detection so that the caller can complete it.
    #[cold]
    pub(super) fn add(
        &mut self,
        kind: DiscrepancyKind,
        position: Option<LogPosition>,
        detail: String,
    ) -> &mut Detection {
        let detection = Detection::new(ViolationKind(kind.name()), position, detail);
        self.list.push(Discrepancy { kind, detection });
        &mut self.list.last_mut().expect("a discrepancy was just added").detection
    }
}

/// Returns whether a violation fails every run that does not expect it.
pub(super) fn is_failure(violation: &Violation) -> bool {
    violation.excuse.is_none() && check_info(violation.check).is_some_and(|info| !info.advisory)
}

/// The violations that the other checks have reported.
pub(super) struct Reports<'a>(VecDeque<(CheckId, &'a Violation)>);

impl<'a> Reports<'a> {
    pub(super) fn new(end: &RunEnd<'a>) -> Self {
        let reported = end.reported.iter();
        Self(reported.filter_map(|it| Some((CheckId::from_name(it.check)?, it))).collect())
    }

    /// Returns a violation that describes the same damage, or the loss of the state that the
    /// result depends on.
    pub(super) fn find(&mut self, own: &Discrepancy, end: &RunEnd<'_>) -> Option<&'a Violation> {
        let logs = own.state_logs(end);
        let index = self.0.iter().position(|(check, other)| {
            own.is_same_damage(*check, other)
                || (*check == CheckId::CommittedKept && own.depends_on_loss(other, &logs))
        })?;
        // Both lists are mostly in offset order, so the next search starts at this violation.
        self.0.rotate_left(index);
        self.0.front().map(|(_, violation)| *violation)
    }
}

impl Discrepancy {
    fn is_same_damage(&self, check: CheckId, other: &Violation) -> bool {
        let own = &self.detection.subject;
        let is_same_partition = own.partition == other.subject.partition;
        let offsets = own.offsets.as_ref().zip(other.subject.offsets.as_ref());
        let is_same_record =
            is_same_partition && offsets.is_some_and(|(a, b)| a.start < b.end && b.start < a.end);
        if matches!(check, CheckId::AtomicTransactions | CheckId::TransactionBoundaries) {
            let is_same_id = own.transactional_id == other.subject.transactional_id;
            return own.transactional_id.is_some()
                && (is_same_record || (is_same_id && is_failure(other)));
        }
        // This violation names the leader's oldest stale value, which precedes every missed tombstone.
        if other.excuse.as_ref().is_some_and(|it| it.reason == ExcuseReason::MissedTombstone) {
            return self.kind == DiscrepancyKind::Resurrected
                && is_same_partition
                && offsets.is_some_and(|(tombstone, value)| value.start < tombstone.start);
        }
        // Many checks report only their first failure in a partition.
        self.kind.is_covered_by(check)
            && (own.group.is_none() || own.group == other.subject.group)
            && (is_same_record || (is_same_partition && is_failure(other)))
    }

    /// Returns the internal partitions that store the result.
    fn state_logs(&self, end: &RunEnd<'_>) -> [Option<TopicPartition>; 2] {
        let subject = &self.detection.subject;
        let own = match (self.kind, &subject.group, subject.partition) {
            (DiscrepancyKind::WrongTopics, ..) => Some(TopicPartition::METADATA),
            (DiscrepancyKind::WrongOffset, Some(group), _) => {
                end.state.coordinator_log(OFFSETS_TOPIC, group)
            }
            (DiscrepancyKind::LostAcknowledgment, Some(group), Some(partition)) => {
                end.state.share_state_log(group, partition)
            }
            _ => None,
        };
        let id = subject.transactional_id.as_ref();
        [own, id.and_then(|id| end.state.coordinator_log(TRANSACTIONS_TOPIC, id))]
    }

    fn depends_on_loss(&self, loss: &Violation, logs: &[Option<TopicPartition>]) -> bool {
        let own = &self.detection.subject;
        if loss.subject.partition != own.partition {
            let is_later = loss.step.is_none() || loss.step > self.detection.earlier_step;
            return is_later && logs.contains(&loss.subject.partition);
        }
        // The visibility of a record depends on a later marker, and its removal by compaction
        // depends on a later record with the same key.
        let needs_later_record =
            own.transactional_id.is_some() || self.kind == DiscrepancyKind::CompactedEarly;
        let offsets = own.offsets.as_ref().zip(loss.subject.offsets.as_ref());
        needs_later_record && offsets.is_some_and(|(own, lost)| own.start < lost.end)
    }
}
