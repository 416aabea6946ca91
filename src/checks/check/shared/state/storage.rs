//! Applies log cleaner events.

use super::SharedState;
use tribunal_model::event::{Event, LogFact};

impl SharedState {
    pub(super) fn apply_cleaner(&mut self, event: &Event, fact: &LogFact) {
        match fact {
            LogFact::CleaningStarted { partition, end, .. } => {
                self.ledger.partition_mut(*partition).replica_mut(event.process).cleaning_to =
                    Some(*end);
            }
            LogFact::SegmentCleaned { cleaned } => {
                let ledger = self.ledger.partition_mut(cleaned.partition);
                cleaned.dropped.iter().for_each(|(offset, _)| ledger.clean(event.process, *offset));
            }
            LogFact::CleaningFinished { partition, .. }
            | LogFact::CleaningFailed { partition, .. } => {
                self.ledger.partition_mut(*partition).replica_mut(event.process).cleaning_to = None;
            }
            LogFact::SwapRecovered { partition, was_completed: true, .. } => {
                // The broker crashed after swapping in the cleaned segments but before reporting
                // the swap, so records may be missing without a corresponding event.
                let replica = self.ledger.partition_mut(*partition).replica_mut(event.process);
                replica.cleaning_to = replica.cleaning_to.max(Some(replica.matched_end()));
            }
            _ => {}
        }
    }
}
