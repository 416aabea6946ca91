//! The leaders of a partition, compared with the replicas that may be elected in their place.
//!
//! Called by: `state`; read by `strong-isr` and `weak-isr`.

use crate::check::shared::ledger::PartitionLedger;
use tribunal_model::ids::{Offset, ProcessId};

#[derive(Clone, Copy, Debug, Default)]
pub(in crate::check) struct IsrComparison {
    /// How many pairs were compared.
    pub(in crate::check) pairs: u64,
    pub(in crate::check) first: Option<LogDifference>,
}

/// The logs of two replicas differ below the high watermark of the first.
#[derive(Clone, Copy, Debug)]
pub(in crate::check) struct LogDifference {
    pub(in crate::check) leader: ProcessId,
    pub(in crate::check) member: ProcessId,
    pub(in crate::check) offset: Offset,
}

impl IsrComparison {
    pub(in crate::check) fn of(ledger: &PartitionLedger) -> Self {
        let mut comparison = Self::default();
        for leader in ledger.standing_leaders().filter(|leader| leader.high_watermark > leader.start) {
            for member in ledger.copies() {
                if member.process == leader.process || member.is_suspect || !ledger.is_candidate(member.process) {
                    continue;
                }
                comparison.pairs += 1;
                if comparison.first.is_none() {
                    let offset = ledger.first_difference(leader, member, leader.high_watermark);
                    comparison.first =
                        offset.map(|offset| LogDifference { leader: leader.process, member: member.process, offset });
                }
            }
        }
        comparison
    }
}
