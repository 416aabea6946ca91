//! The final result of each record in a share partition, which the client summary reports.

use tribunal_model::event::SettleReason;
use tribunal_model::expect::Counts;
use tribunal_model::ids::Offset;
use tribunal_model::protocol::RecordState;
use tribunal_model::sorted::SortedMap;
use tribunal_trace::history::Ranges;

/// What a share group did with the records of one partition, regardless of which broker served
/// them.
#[derive(Clone, Debug, Default)]
pub(in crate::check) struct Outcomes {
    /// The offset at which `share.auto.offset.reset` first started the group.
    pub(in crate::check) first_start: Offset,
    pub(in crate::check) delivered: Ranges,
    /// The offsets that were delivered but are neither acknowledged nor archived. The value is
    /// `true` if the last holder released the record, which shows that it did not process the
    /// record.
    pub(in crate::check) in_flight: SortedMap<Offset, bool>,
    /// The offsets that were delivered again although the previous holder had not released them.
    pub(in crate::check) redelivered: Ranges,
    pub(in crate::check) accepted: Ranges,
    pub(in crate::check) rejected: Ranges,
    /// The offsets that were archived at the delivery count limit.
    pub(in crate::check) exhausted: Ranges,
    /// The offsets that a leader passed because they had been deleted from the log.
    pub(in crate::check) deleted: Ranges,
    /// The offsets that a leader passed because it found no stored start offset and applied
    /// `share.auto.offset.reset` again.
    pub(in crate::check) skipped: Ranges,
    /// The reason for each offset that a leader has started to archive, until the new state takes
    /// effect.
    pub(super) archiving: SortedMap<Offset, SettleReason>,
    pub(in crate::check) processed: Ranges,
    pub(in crate::check) reprocessed: Ranges,
}

impl Outcomes {
    pub(super) fn record_outcome(
        &mut self,
        offset: Offset,
        state: RecordState,
        reason: SettleReason,
        counts: &mut Counts,
    ) {
        if !state.is_terminal() {
            self.in_flight.insert(offset, reason == SettleReason::Released);
            return;
        }
        self.in_flight.remove(&offset);
        self.archiving.remove(&offset);
        let (offsets, count) = match reason {
            SettleReason::Accepted => (&mut self.accepted, &mut counts.share_accepted),
            SettleReason::Rejected => (&mut self.rejected, &mut counts.share_rejected),
            _ if reason.is_release() => (&mut self.exhausted, &mut counts.share_exhausted),
            _ => return,
        };
        *count += u64::from(offsets.insert(offset));
    }
}
