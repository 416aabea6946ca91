//! Reconstructs the history of a lost metadata record. The history shows which servers had the record when it was committed, how
//! they lost it, and which quorum rule would have prevented the loss.

use super::super::{CheckResult, LogPosition};
use super::history::LossTracker;
use super::removal::Removal;
use tribunal_model::event::{Event, Fact, LogFact, RaftFact, WorldFact};
use tribunal_model::ids::{Digest, LeaderEpoch, ProcessId, Step, TopicPartition};

/// The history of a committed metadata record that was lost.
pub(super) struct MetadataLossHistory {
    pub(super) location: LogPosition,
    pub(super) committed_at: Step,
    pub(super) committed_by: ProcessId,
    pub(super) epoch: LeaderEpoch,
    /// The servers that had the record when it was committed.
    pub(super) replicas_with_record: Vec<ProcessId>,
    pub(super) removals: Vec<Removal>,
    /// The last quorum leader and its epoch.
    pub(super) now: Option<(ProcessId, LeaderEpoch)>,
    pub(super) missing_rule: MissingRule,
}

/// The quorum rule that would have prevented the loss.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum MissingRule {
    /// Voters must be identified by directory ID. Without this rule, a controller with a replaced disk still counts as the same
    /// voter.
    VoterUuid,
    /// A leader must commit a record in its own epoch before it changes the voter set.
    ReconfigGuard,
    /// No known rule would have prevented the loss.
    None,
}

/// Returns whether a check's result reports the loss of a committed metadata record.
#[must_use]
#[doc(hidden)]
pub fn is_metadata_loss(result: &CheckResult) -> bool {
    matches!(result.name, "committed-kept" | "leader-completeness")
        && result.place.is_some_and(|location| location.partition == TopicPartition::METADATA)
}

impl MetadataLossHistory {
    /// Reconstructs the history of the lost record that a check's result reports. Returns `None` unless the result concerns a
    /// committed metadata record.
    pub(super) fn from_events(events: &[Event], result: &CheckResult) -> Option<Self> {
        let location = result.place.filter(|_| is_metadata_loss(result))?;
        let (committed, epoch) = events.iter().find_map(|event| match &event.fact {
            Fact::Raft(RaftFact::MetadataCommitted { end, epoch }) if *end > location.offset => Some((event, *epoch)),
            _ => None,
        })?;
        let digest = written_digest(events, location, committed)?;
        let mut tracker = LossTracker::new(location, digest, committed.step);
        let mut replicas_with_record = Vec::new();
        for event in events {
            tracker.observe(event);
            if event.step == committed.step {
                replicas_with_record = tracker.servers_with_record();
            }
        }
        tracker.finish();
        Some(Self {
            location,
            committed_at: committed.step,
            committed_by: committed.process,
            epoch,
            missing_rule: missing_rule(events, &tracker.removals),
            replicas_with_record,
            removals: tracker.removals,
            now: events.iter().rev().find_map(|event| match &event.fact {
                Fact::Raft(RaftFact::QuorumLeaderElected { epoch }) => Some((event.process, *epoch)),
                _ => None,
            }),
        })
    }
}

/// Returns the digest of the last record that the committing server wrote at the given offset before the commit.
fn written_digest(events: &[Event], location: LogPosition, committed: &Event) -> Option<Digest> {
    let is_from_committer = |event: &&Event| event.process == committed.process && event.step < committed.step;
    // Search backward, because an offset is rewritten after a truncation.
    events.iter().rev().filter(is_from_committer).find_map(|event| {
        let batches = match &event.fact {
            Fact::Log(LogFact::RecordsAppended { partition, batch } | LogFact::RecordsReplicated { partition, batch, .. })
                if *partition == location.partition =>
            {
                std::slice::from_ref(batch)
            }
            Fact::Log(LogFact::LogRecovered { recovery }) if recovery.partition == location.partition => {
                recovery.batches.as_slice()
            }
            _ => return None,
        };
        let records = batches.iter().flat_map(|batch| &batch.records);
        records.into_iter().find(|record| record.offset == location.offset).map(|record| record.digest)
    })
}

fn missing_rule(events: &[Event], removals: &[Removal]) -> MissingRule {
    let is_by_node_id =
        |event: &Event| matches!(&event.fact, Fact::Raft(RaftFact::VoteCast { candidate, .. }) if candidate.directory.is_none());
    let lost_a_disk = removals.iter().any(|removal| removal.kind.is_disk_loss())
        || events.iter().any(|event| {
            matches!(event.fact, Fact::World(WorldFact::DiskReplaced { .. })) && matches!(event.process, ProcessId::Controller(_))
        });
    // Without directory IDs, a server with an empty disk keeps its vote and can elect a leader that lacks committed records
    // (KIP-853).
    if lost_a_disk && events.iter().any(is_by_node_id) {
        return MissingRule::VoterUuid;
    }
    let changes_voters =
        |event: &Event| matches!(&event.fact, Fact::Raft(RaftFact::VotersChanged { voters }) if voters.offset.0 > 0);
    if events.iter().any(changes_voters) { MissingRule::ReconfigGuard } else { MissingRule::None }
}
