//! `tombstone-horizon`: a batch's delete horizon never changes on a replica.
//!
//! The first cleaning that retains a tombstone writes the delete horizon into the tombstone's batch
//! (KIP-534). If every cleaning moved the horizon, tombstones would remain for as long as the log
//! had records to clean (KAFKA-8522).
//!
//! The check fails at a `SegmentCleaned` event that sets a batch's horizon a second time.
//!
//! The check is not exercised if no delete horizon was set.

use tribunal_model::sorted::SortedMap;

use super::super::finding::{CheckContext, Finding};
use super::super::list::{Check, RunEnd, Shared};
use super::super::{CheckText, LogPosition, ViolationKind};
use tribunal_model::event::{CleanedFacts, Fact, LogFact, WorldFact};
use tribunal_model::ids::{Offset, ProcessId, TopicPartition};
use tribunal_model::time::Timestamp;

#[derive(Clone, Debug, Default)]
pub(in super::super) struct TombstoneHorizon {
    /// The delete horizons in each replica's log, keyed by the base offset of the batch.
    replicas: SortedMap<(ProcessId, TopicPartition), SortedMap<Offset, Timestamp>>,
    finding: Finding,
}

impl TombstoneHorizon {
    fn clean(&mut self, ctx: CheckContext<'_>, cleaned: &CleanedFacts) {
        if cleaned.horizons.is_empty() {
            return;
        }
        let replica = self.replicas.entry((ctx.event.process, cleaned.partition)).or_default();
        for (batch, horizon) in &cleaned.horizons {
            self.finding.count_case();
            let Some(old) = replica.insert(*batch, *horizon) else { continue };
            let detail = format!(
                "{} moved the delete horizon of the batch at {} from timestamp {} to {}",
                ctx.names.process(ctx.event.process),
                ctx.names.location(cleaned.partition, *batch),
                old.0,
                horizon.0,
            );
            self.finding.violate(
                ctx,
                ViolationKind("horizon-moved"),
                Some(LogPosition::new(cleaned.partition, *batch)),
                detail,
            );
        }
    }

    /// Discards the horizons of the batches at or after `from`, because those batches were removed
    /// or replaced.
    fn forget(&mut self, process: ProcessId, partition: TopicPartition, from: Offset) {
        if let Some(replica) = self.replicas.get_mut(&(process, partition)) {
            replica.split_off(&from);
        }
    }
}

impl Check for TombstoneHorizon {
    const INFO: CheckText = CheckText {
        sentence: "Once a replica sets a batch's delete horizon, that horizon never changes.",
        needs: "delete horizons written",
        unexercised: "no delete horizon was written",
        advisory: false,
    };

    fn observes(fact: &Fact) -> bool {
        matches!(fact, Fact::Log(_) | Fact::World(_))
    }

    fn observe(&mut self, ctx: CheckContext<'_>, _shared: Shared<'_>) {
        let process = ctx.event.process;
        match &ctx.event.fact {
            Fact::Log(LogFact::SegmentCleaned { cleaned }) => self.clean(ctx, cleaned),
            Fact::Log(LogFact::LogTruncated { partition, to, .. }) => {
                self.forget(process, *partition, *to);
            }
            Fact::Log(LogFact::LogCreated { partition } | LogFact::LogDeleted { partition }) => {
                self.forget(process, *partition, Offset::ZERO);
            }
            // The original segments were restored, and their batches have no delete horizon.
            Fact::Log(LogFact::SwapRecovered { partition, base, was_completed: false }) => {
                self.forget(process, *partition, *base);
            }
            // After data loss or corruption, the disk may hold a version of a batch from before it
            // was cleaned.
            Fact::World(
                WorldFact::DiskLost { .. }
                | WorldFact::DiskReplaced { .. }
                | WorldFact::DiskCorrupted { .. }
                | WorldFact::DiskFaulted { .. },
            ) => self.replicas.retain(|(owner, _), _| *owner != process),
            _ => {}
        }
    }

    fn finish(self, _end: &RunEnd<'_>) -> Finding {
        self.finding
    }
}
