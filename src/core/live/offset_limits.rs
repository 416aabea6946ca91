//! Rejects a stored session whose events have impossible offsets.
//!
//! The checks iterate over ranges of offsets, so one wrong offset could keep them busy almost
//! forever. A checksum does not help if the file was edited and its checksum was recomputed.

use crate::event::{BatchFacts, ClientFact, Fact, LogFact, RaftFact, ReplicaFact};
use crate::ids::Offset;
use crate::sim::world::LocatedEvent;

/// Returns an error if an offset exceeds the number of records that the session can have written.
pub(super) fn check_offsets(events: &[LocatedEvent]) -> Result<(), String> {
    let records = |(event, _): &LocatedEvent| match &event.fact {
        Fact::Log(LogFact::RecordsAppended { batch, .. }) => batch.records.len() as u64 + 1,
        _ => 1,
    };
    let limit = Offset(events.iter().map(records).sum());
    for (event, _) in events {
        if let Some(offset) = highest_offset(&event.fact).filter(|offset| *offset > limit) {
            return Err(format!(
                "event {} has the offset {offset}, but no log of the session is that long",
                event.step.0
            ));
        }
    }
    Ok(())
}

/// Returns the highest log offset in an event. A client may request or commit any offset, so those
/// offsets are not included.
fn highest_offset(fact: &Fact) -> Option<Offset> {
    let in_batch = |batch: &BatchFacts| {
        batch.records.iter().map(|record| record.offset).chain([batch.base, batch.last]).max()
    };
    match fact {
        Fact::Log(
            LogFact::RecordsAppended { batch, .. } | LogFact::RecordsReplicated { batch, .. },
        ) => in_batch(batch),
        Fact::Log(LogFact::LogRecovered { recovery }) => recovery
            .batches
            .iter()
            .filter_map(|batch| in_batch(batch))
            .chain([recovery.start, recovery.end, recovery.high_watermark])
            .max(),
        Fact::Log(LogFact::SegmentDeleted { segment }) => Some(segment.base.max(segment.end)),
        Fact::Log(LogFact::SegmentCleaned { cleaned }) => Some(cleaned.base.max(cleaned.end)),
        Fact::Log(LogFact::TransactionEnded { first, marker, .. }) => Some(*marker).max(*first),
        Fact::Client(ClientFact::SendAcknowledged { offset, .. }) => *offset,
        Fact::Client(ClientFact::PollReturned { poll }) => {
            poll.records.iter().map(|record| record.offset).max()
        }
        Fact::Client(ClientFact::RecordsFetched { from, to, .. })
        | Fact::Log(
            LogFact::LogTruncated { from, to, .. }
            | LogFact::LogStartAdvanced { old: from, new: to, .. }
            | LogFact::BatchRecognised { base: from, last: to, .. },
        )
        | Fact::Replica(
            ReplicaFact::BecameLeader { high_watermark: from, end: to, .. }
            | ReplicaFact::BecameFollower { high_watermark: from, end: to, .. }
            | ReplicaFact::HighWatermarkAdvanced { old: from, new: to, .. }
            | ReplicaFact::HighWatermarkLearned { old: from, new: to, .. }
            | ReplicaFact::ProduceCommitted { base: from, last: to, .. },
        ) => Some(*from.max(to)),
        Fact::Log(
            LogFact::LogFlushed { to: offset, .. }
            | LogFact::EpochStarted { start: offset, .. }
            | LogFact::SegmentRolled { base: offset, .. }
            | LogFact::TransactionBegan { first: offset, .. },
        )
        | Fact::Raft(
            RaftFact::MetadataCommitted { end: offset, .. }
            | RaftFact::MetadataApplied { end: offset }
            | RaftFact::SnapshotTaken { end: offset, .. }
            | RaftFact::SnapshotInstalled { end: offset, .. },
        )
        | Fact::Replica(ReplicaFact::FollowerProgressed { end: offset, .. }) => Some(*offset),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::event::Event;
    use crate::ids::{ProcessId, Step, TopicPartition};
    use crate::time::{CausalContext, Instant};

    #[test]
    fn rejects_offset_beyond_all_records() {
        let check = |offset| {
            let fact = Fact::Log(LogFact::LogFlushed {
                partition: TopicPartition::METADATA,
                to: Offset(offset),
            });
            let event = Event {
                step: Step(0),
                at: Instant::ZERO,
                process: ProcessId::World,
                trail: CausalContext::NONE,
                fact,
            };
            check_offsets(&[(event, std::panic::Location::caller())])
        };
        assert!(check(1).is_ok() && check(1 << 40).is_err());
    }
}
