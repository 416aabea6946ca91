//! Excuses the records that `auto.offset.reset` skips, and a consumer that cannot use its position
//! in a recreated topic. The skipped records are still damage, which the verdict reports.

use super::{Case, Excuse, ExcuseReason};
use crate::check::list::Shared;
use crate::check::shared::ledger::PartitionLedger;
use tribunal_model::config::AutoOffsetReset;
use tribunal_model::event::{ClientFact, ControllerFact, Event, Fact, PositionReason};
use tribunal_model::ids::{LeaderEpoch, Offset, ProcessId, Step, TopicPartition};
use tribunal_model::sorted::{SortedMap, SortedSet};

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
        let Some(history) = state.history.logs.partition(ledger.partition) else { return false };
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
    /// The partitions from which each consumer has received records at its current position.
    polled: SortedSet<(ProcessId, TopicPartition)>,
    /// The latest leader epoch of each partition that has had an election, even if it is deleted.
    epochs: SortedMap<TopicPartition, LeaderEpoch>,
}

impl PositionEvidence {
    /// Excuses a consumer that has not started to read a recreated partition, for as long as the
    /// leader epoch is below that of the deleted partition.
    pub(super) fn inherited_epoch(&self, case: Case<'_>) -> Option<Excuse> {
        let Case { subject, state, .. } = case;
        let (consumer, partition) = subject.process.zip(subject.partition)?;
        if case.detection.kind.0 != "unprocessed-records"
            || self.polled.contains(&(consumer, partition))
        {
            return None;
        }
        let epoch = |partition| self.epochs.get(&partition).map_or(0, |epoch| epoch.0);
        state.deleted_namesakes(partition).find(|old| epoch(*old) > epoch(partition))?;
        let (_, recreated) = state.recreated_topics.get(&partition.topic)?;
        Excuse::citing(ExcuseReason::InheritedEpoch, &[*recreated])
    }

    pub(super) fn observe(&mut self, event: &Event) {
        let position = |offset| ConsumerPosition { offset, since: event.step };
        match &event.fact {
            Fact::Controller(ControllerFact::LeaderElected { partition, epoch, .. }) => {
                self.epochs.insert(*partition, *epoch);
            }
            Fact::Client(ClientFact::PollReturned { poll }) => {
                self.current.insert((event.process, poll.partition), position(poll.position));
                self.polled.insert((event.process, poll.partition));
            }
            Fact::Client(ClientFact::PositionSet { partition, offset, .. }) => {
                self.replaced = self.current.insert((event.process, *partition), position(*offset));
                self.polled.remove(&(event.process, *partition));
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
        if !can_skip {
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
