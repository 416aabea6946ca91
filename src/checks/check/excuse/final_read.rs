//! Excuses the differences between the final read and the clients' results that no other check
//! looks for.

use super::{Case, Excuse, ExcuseReason};
use tribunal_model::event::{ControllerFact, DiskFault, Event, Fact, WorldFact};
use tribunal_model::files::{DirectoryPath, FileName};
use tribunal_model::ids::{Digest, LeaderEpoch, ProcessId, Step, TopicPartition};
use tribunal_model::sorted::SortedMap;
use tribunal_trace::history::Leadership;

#[derive(Clone, Debug, Default)]
pub(super) struct FinalReadEvidence {
    /// The steps at which each broker was unfenced.
    unfenced: SortedMap<ProcessId, Vec<Step>>,
    /// The step at which a disk last corrupted a segment of each replica.
    corrupted: SortedMap<(ProcessId, TopicPartition), Step>,
}

impl FinalReadEvidence {
    pub(super) fn observe(&mut self, event: &Event) {
        match &event.fact {
            Fact::Controller(ControllerFact::BrokerUnfenced { broker, .. }) => {
                self.unfenced.entry(ProcessId::Broker(*broker)).or_default().push(event.step);
            }
            Fact::World(
                WorldFact::DiskCorrupted { file, .. }
                | WorldFact::DiskFaulted {
                    file,
                    fault: DiskFault::MisdirectedWrite | DiskFault::SyncFailed,
                },
            ) => {
                if let (DirectoryPath::Log(_, partition), FileName::Segment(_)) =
                    (file.folder, file.name)
                {
                    self.corrupted.insert((event.process, partition), event.step);
                }
            }
            _ => {}
        }
    }

    /// Excuses a deleted record that a later leader still has. DeleteRecords waits only for the
    /// live replicas, and a broker checkpoints its log start offsets only periodically (KIP-107).
    pub(super) fn missed_deletion(&self, case: Case<'_>) -> Option<Excuse> {
        let deleted = case.detection.earlier_step?;
        leaderships(case).find_map(|leadership| {
            let elected = leadership.since.step;
            let mut steps = self.unfenced.get(&leadership.leader)?.iter();
            let returned = steps.find(|step| (deleted..elected).contains(step))?;
            Excuse::citing(ExcuseReason::MissedDeletion, &[*returned, elected])
        })
    }

    /// Excuses a corrupt batch on a leader whose disk has damaged the log. Kafka does not verify
    /// the batches that it serves.
    pub(super) fn corrupt_segment(&self, case: Case<'_>) -> Option<Excuse> {
        let replica = (leaderships(case).next()?.leader, case.subject.partition?);
        Excuse::citing(ExcuseReason::CorruptSegment, &[*self.corrupted.get(&replica)?])
    }
}

/// Returns the leaderships of the subject's partition, latest first.
fn leaderships(case: Case<'_>) -> impl Iterator<Item = &Leadership> {
    let history = case.subject.partition.and_then(|it| case.state.history.logs.partition(it));
    history.into_iter().flat_map(|it| it.leaderships.iter().rev()).filter(|it| !it.is_stale)
}

/// Returns the latest epoch in which a leader appended this content at the subject's offset.
pub(super) fn written_in(case: Case<'_>, digest: Digest) -> Option<LeaderEpoch> {
    let position = case.subject.position()?;
    let appends =
        case.state.history.logs.partition(position.partition)?.appends_at(position.offset);
    appends.filter(|(_, own)| *own == digest).map(|(append, _)| append.epoch).max()
}

/// Excuses a record that the leader has without its marker, if the producer's next marker in that
/// log has the opposite outcome.
pub(super) fn missed_marker(case: Case<'_>) -> Option<Excuse> {
    let position = case.subject.position()?;
    let ledger = case.state.ledger.partition(position.partition)?;
    let leadership = leaderships(case).next()?;
    let gaps = &ledger.replica(leadership.leader)?.gaps;
    let mut markers = ledger.transactions.markers_after(position.offset)?;
    let (_, own) = markers.next().filter(|(marker, _)| gaps.contains(*marker))?;
    let (_, next) = markers.find(|(marker, _)| !gaps.contains(*marker))?;
    Excuse::citing(ExcuseReason::MissedMarker, &[leadership.since.step])
        .filter(|_| own != next && !gaps.contains(position.offset))
}
