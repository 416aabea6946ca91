//! Compares a partition's leaders with the replicas that could be elected to replace them.
//! `strong-isr` and `weak-isr` use the result.

use crate::check::shared::ledger::PartitionLedger;
use tribunal_model::ids::{Offset, ProcessId};

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct IsrComparison {
    /// The number of comparisons between a leader and a replica.
    pub(in crate::check) pairs: u64,
    pub(in crate::check) differences: Vec<LogDifference>,
}

/// An offset below the leader's high watermark at which the logs of `leader` and `member` differ.
#[derive(Clone, Copy, Debug)]
pub(in crate::check) struct LogDifference {
    pub(in crate::check) leader: ProcessId,
    pub(in crate::check) member: ProcessId,
    pub(in crate::check) offset: Offset,
}

impl IsrComparison {
    pub(in crate::check) fn from_ledger(ledger: &PartitionLedger) -> Self {
        let mut comparison = Self::default();
        for leader in ledger.intact_leaders().filter(|leader| leader.high_watermark > leader.start)
        {
            for member in ledger.replicas() {
                if member.process == leader.process
                    || member.is_suspect
                    || !ledger.is_candidate(member.process)
                {
                    continue;
                }
                comparison.pairs += 1;
                if let Some(offset) = ledger.first_difference(leader, member, leader.high_watermark)
                {
                    comparison.differences.push(LogDifference {
                        leader: leader.process,
                        member: member.process,
                        offset,
                    });
                }
            }
        }
        comparison
    }
}
