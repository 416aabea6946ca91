//! Follows each delivery through a simulated share consumer: from the acquisition to the
//! application's decision, and from that decision to the result of its acknowledgment.
//!
//! A response can be lost, so a delivery may never reach the application. A connection preserves
//! order, however, so the checks can detect a dropped record or acknowledgment when a later one
//! from the same broker overtakes it.

use std::sync::Arc;

use super::offsets;
use crate::check::shared::ledger::PartitionLedger;
use tribunal_model::event::{Event, FailureAction, SettleReason, ShareFact};
use tribunal_model::ids::{Offset, ProcessId, Step};
use tribunal_model::protocol::AcquiredRecords;
use tribunal_model::sorted::SortedMap;

/// The records that one `RecordsAcquired` event has locked.
#[derive(Clone, Debug)]
struct Acquisition {
    broker: ProcessId,
    step: Step,
    records: Arc<Vec<AcquiredRecords>>,
}

/// The deliveries of one offset with one delivery count. Each leader can make one such delivery.
#[derive(Clone, Debug)]
struct Deliveries {
    number: u32,
    /// The acquisition, or `None` if there was more than one.
    source: Option<Acquisition>,
}

/// What one consumer process has done with the records of one share partition.
#[derive(Clone, Debug, Default)]
pub(super) struct MemberProgress {
    /// The deliveries that the application has not handled, by offset and delivery count.
    unhandled: SortedMap<(Offset, u16), Deliveries>,
    /// The acquisition from which the application has taken its latest record.
    current: Option<Acquisition>,
    /// The application's latest decision about each offset, with the delivery count at that time.
    decisions: SortedMap<Offset, (SettleReason, u16)>,
    /// The broker and the step of each acceptance or rejection that has no result yet. An offset
    /// that the application has handled more than once is omitted, because a result could belong to
    /// either decision.
    unreported: SortedMap<Offset, (ProcessId, Step)>,
}

/// Returns the offset and the delivery count of the record that an application has handled, if the
/// event reports one.
pub(super) fn handled_delivery(fact: &ShareFact) -> Option<(Offset, u16)> {
    match fact {
        ShareFact::ShareRecordProcessed { offset, delivery_count, .. }
        | ShareFact::ShareRecordFailed { offset, delivery_count, .. } => {
            Some((*offset, *delivery_count))
        }
        _ => None,
    }
}

fn deliveries(records: &[AcquiredRecords]) -> impl Iterator<Item = (Offset, u16)> {
    records.iter().flat_map(|range| {
        offsets(range.first, range.last).map(|offset| (offset, range.delivery_count))
    })
}

impl MemberProgress {
    pub(super) fn deliver(&mut self, event: &Event, records: &Arc<Vec<AcquiredRecords>>) {
        let source =
            Acquisition { broker: event.process, step: event.step, records: Arc::clone(records) };
        for key in deliveries(records) {
            let entry = self.unhandled.entry(key).or_insert(Deliveries { number: 0, source: None });
            (entry.source, entry.number) =
                ((entry.number == 0).then(|| source.clone()), entry.number + 1);
        }
    }

    /// Applies an event of the consumer.
    pub(super) fn apply(&mut self, event: &Event, fact: &ShareFact) {
        let decision = match fact {
            ShareFact::ShareRecordProcessed { .. } => SettleReason::Accepted,
            ShareFact::ShareRecordFailed { action: FailureAction::Release, .. } => {
                SettleReason::Released
            }
            ShareFact::ShareRecordFailed { action: FailureAction::Reject, .. } => {
                SettleReason::Rejected
            }
            // The event does not say which acknowledgments have failed.
            ShareFact::ShareAcknowledgmentFailed { .. } => return self.unreported.clear(),
            ShareFact::ShareAcknowledgmentSucceeded { ranges, .. } => {
                return self.unreported.retain(|offset, _| !is_listed(ranges, *offset));
            }
            _ => return,
        };
        let Some((offset, count)) = handled_delivery(fact) else { return };
        self.current = self.take((offset, count));
        let is_first = self.decisions.insert(offset, (decision, count)).is_none();
        match &self.current {
            Some(source) if is_first && decision != SettleReason::Released => {
                self.unreported.insert(offset, (source.broker, event.step));
            }
            _ => _ = self.unreported.remove(&offset),
        }
    }

    /// Forgets the work in progress after the application or its process has ended. Its
    /// acknowledgments may still be in flight.
    pub(super) fn abandon(&mut self) {
        *self = Self { decisions: std::mem::take(&mut self.decisions), ..Self::default() };
    }

    fn take(&mut self, key: (Offset, u16)) -> Option<Acquisition> {
        let entry = self.unhandled.get_mut(&key)?;
        entry.number -= 1;
        if entry.number > 0 { None } else { self.unhandled.remove(&key)?.source }
    }

    pub(super) fn was_delivered(&self, key: (Offset, u16)) -> bool {
        self.unhandled.contains_key(&key)
    }

    pub(super) fn decision(&self, offset: Offset) -> Option<(SettleReason, u16)> {
        self.decisions.get(&offset).copied()
    }

    /// Returns a readable record that the application has left out, if it now handles the delivery
    /// `next` of another acquisition.
    pub(super) fn dropped_record(
        &self,
        next: (Offset, u16),
        ledger: &PartitionLedger,
    ) -> Option<Offset> {
        let step_of = |key: &(Offset, u16)| Some(self.unhandled.get(key)?.source.as_ref()?.step);
        let current = self
            .current
            .as_ref()
            .filter(|current| step_of(&next).is_some_and(|step| step != current.step))?;
        let left = deliveries(&current.records).filter(|key| step_of(key) == Some(current.step));
        left.map(|(offset, _)| offset).find(|offset| ledger.is_readable(*offset))
    }

    /// Returns an offset whose acknowledgment has no result, if the later acknowledgments in
    /// `ranges` now succeed.
    pub(super) fn dropped_acknowledgment(&self, ranges: &[(Offset, Offset)]) -> Option<Offset> {
        let succeeded = self.unreported.iter().filter(|(offset, _)| is_listed(ranges, **offset));
        let (broker, latest) = succeeded.map(|(_, sent)| *sent).max_by_key(|(_, step)| *step)?;
        let mut earlier =
            self.unreported.iter().filter(|(_, (to, step))| *to == broker && *step < latest);
        earlier.find(|(offset, _)| !is_listed(ranges, **offset)).map(|(offset, _)| *offset)
    }
}

/// Returns whether one of the sorted ranges contains `offset`.
fn is_listed(ranges: &[(Offset, Offset)], offset: Offset) -> bool {
    ranges
        .get(ranges.partition_point(|(_, last)| *last < offset))
        .is_some_and(|(first, _)| *first <= offset)
}
