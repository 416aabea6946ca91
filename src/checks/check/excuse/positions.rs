//! Excuses the records that `auto.offset.reset` skips, if the scenario allows skipped records.

use super::{Case, Excuse, ExcuseReason};
use crate::check::list::Shared;
use crate::check::shared::ledger::PartitionLedger;
use tribunal_model::config::AutoOffsetReset;
use tribunal_model::event::{ClientFact, Event, Fact, PositionReason};
use tribunal_model::ids::{Offset, ProcessId, Step, TopicPartition};
use tribunal_model::sorted::SortedMap;

/// The next offset that a consumer reads, and the step at which the consumer reached it.
#[derive(Clone, Copy, Debug)]
pub(in crate::check) struct ConsumerPosition {
    pub(in crate::check) offset: Offset,
    since: Step,
}

impl ConsumerPosition {
    /// Returns whether a leader, including one that has been replaced without knowing it, can have
    /// rejected the position as out of range.
    pub(in crate::check) fn may_be_out_of_range(
        self,
        state: Shared<'_>,
        ledger: &PartitionLedger,
    ) -> bool {
        let Some(history) = state.index.partition(ledger.partition) else { return false };
        if self.offset < ledger.highest_start || ledger.has_lost_committed {
            return true;
        }
        // A position passes transaction markers and aborted records without an event.
        let mut offset = self.offset;
        while offset < ledger.committed_end() && !ledger.is_readable(offset) {
            offset = offset.next();
        }
        let mut leaderships = history.leaderships.iter();
        leaderships.any(|it| history.log_end_at(it.leader, it.since.step.max(self.since)) < offset)
    }
}

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct PositionEvidence {
    current: SortedMap<(ProcessId, TopicPartition), ConsumerPosition>,
    /// The position that the latest `PositionSet` event replaced.
    pub(in crate::check) replaced: Option<ConsumerPosition>,
}

impl PositionEvidence {
    pub(super) fn observe(&mut self, event: &Event) {
        let position = |offset| ConsumerPosition { offset, since: event.step };
        match &event.fact {
            Fact::Client(ClientFact::PollReturned { poll }) => {
                self.current.insert((event.process, poll.partition), position(poll.position));
            }
            Fact::Client(ClientFact::PositionSet { partition, offset, .. }) => {
                self.replaced = self.current.insert((event.process, *partition), position(*offset));
            }
            _ => {}
        }
    }

    /// Excuses the records between a missing or invalid position and the result of its reset.
    pub(super) fn offset_reset(&self, case: Case<'_>) -> Option<Excuse> {
        let event = case.event?;
        let Fact::Client(ClientFact::PositionSet { partition, why, .. }) = event.fact else {
            return None;
        };
        let bounds = &case.state.tolerances.bounds;
        let can_skip = matches!(
            bounds.reset_policies.get(&event.process),
            Some(AutoOffsetReset::Latest | AutoOffsetReset::ByDuration(_))
        );
        if !(can_skip && bounds.allows_skips) {
            return None;
        }
        let ledger = case.state.ledger.partition(partition)?;
        let is_justified = match (why, self.replaced) {
            // `fetched-offset` verifies that the group has no committed offset.
            (PositionReason::NoCommit, _) => true,
            (PositionReason::Reset, Some(old)) => old.may_be_out_of_range(case.state, ledger),
            _ => false,
        };
        Excuse::citing(ExcuseReason::OffsetReset, &[event.step]).filter(|_| is_justified)
    }
}
