//! Reconstructs the history of a lost metadata record. The history shows which servers had the
//! record when it was committed, how they lost it, and which quorum rule would have prevented the
//! loss.

use super::super::{CheckResult, LogPosition};
use super::advice::{Candidate, upgrade};
use super::history::removals_after;
use crate::check::CheckId;
use tribunal_model::event::{Event, Fact, RaftFact};
use tribunal_model::ids::{LeaderEpoch, ProcessId, Step, TopicPartition};
use tribunal_model::sorted::SortedSet;
use tribunal_trace::history::{History, Removal};

/// The history of a committed metadata record that was lost.
pub struct MetadataLossHistory {
    pub location: LogPosition,
    pub committed_at: Step,
    pub committed_by: ProcessId,
    pub(super) epoch: LeaderEpoch,
    /// The servers that had the record when it was committed.
    pub(super) replicas_with_record: SortedSet<ProcessId>,
    pub removals: Vec<Removal>,
    /// The last quorum leader and its epoch.
    pub(super) now: Option<(ProcessId, LeaderEpoch)>,
    pub cause: Option<MissingRule>,
}

/// The quorum rule that would have prevented the loss.
pub struct MissingRule {
    /// The name of the variant.
    pub rule: &'static str,
    pub explanation: &'static str,
    pub candidate: Candidate,
    pub evidence: Vec<Step>,
}

/// Returns whether a check's result reports the loss of a committed metadata record.
#[must_use]
#[doc(hidden)]
pub fn is_metadata_loss(result: &CheckResult) -> bool {
    matches!(
        CheckId::from_name(result.name),
        Some(CheckId::CommittedKept | CheckId::LeaderCompleteness)
    ) && result.place.is_some_and(|location| location.partition == TopicPartition::METADATA)
}

impl MetadataLossHistory {
    /// Reconstructs the history of the lost record that a check's result reports. Returns `None`
    /// unless the result concerns a committed metadata record.
    pub fn from_events(events: &[Event], result: &CheckResult) -> Option<Self> {
        let location = result.place.filter(|_| is_metadata_loss(result))?;
        let (committed, epoch) = events.iter().find_map(|event| match &event.fact {
            Fact::Raft(RaftFact::MetadataCommitted { end, epoch }) if *end > location.offset => {
                Some((event, *epoch))
            }
            _ => None,
        })?;
        let index = History::for_partition(events, location.partition);
        let record = index.logs.partition(location.partition)?.record_at(
            committed.process,
            location.offset,
            committed.step,
        )?;
        let stored = index.logs.stored(location.partition, location.offset, record.epoch);
        let replicas_with_record = stored
            .iter()
            .filter(|stored| stored.exists_at(committed.step))
            .map(|stored| stored.server)
            .collect();
        let removals = removals_after(&stored, committed.step);
        let earlier = events
            .split_at(
                events.partition_point(|event| result.step.is_none_or(|step| event.step <= step)),
            )
            .0;
        Some(Self {
            location,
            committed_at: committed.step,
            committed_by: committed.process,
            epoch,
            cause: wiped_voter(earlier, &removals).or_else(|| early_voter_change(earlier, epoch)),
            replicas_with_record,
            removals,
            now: events.iter().rev().find_map(|event| match &event.fact {
                Fact::Raft(RaftFact::QuorumLeaderElected { epoch }) => {
                    Some((event.process, *epoch))
                }
                _ => None,
            }),
        })
    }
}

/// Finds a voter that lost the record with its disk and then voted without a directory ID
/// (KIP-853).
fn wiped_voter(events: &[Event], removals: &[Removal]) -> Option<MissingRule> {
    let evidence = events.iter().rev().find_map(|event| match &event.fact {
        Fact::Raft(RaftFact::VoteCast { candidate, .. }) if candidate.directory.is_none() => {
            let removal = removals.iter().find(|it| {
                it.kind.is_disk_loss() && it.process == event.process && it.step < event.step
            })?;
            Some(vec![removal.step, event.step])
        }
        _ => None,
    })?;
    Some(MissingRule {
        rule: "voter-uuid",
        explanation: "A controller that had lost its disk still counted as a voter, and helped \
                      elect a leader without the record.",
        candidate: upgrade(
            "voter-uuid=on",
            "a controller with a new disk then counts as a different voter and cannot vote",
        ),
        evidence,
    })
}

/// Finds a change of the voters that a leader made before its first commit, concurrently with a
/// change by another leader.
fn early_voter_change(events: &[Event], commit_epoch: LeaderEpoch) -> Option<MissingRule> {
    let (mut committed_epochs, mut seen, mut changes) =
        (SortedSet::new(), SortedSet::new(), Vec::new());
    for event in events {
        match &event.fact {
            Fact::Raft(RaftFact::MetadataCommitted { epoch, .. }) => {
                committed_epochs.insert(*epoch);
            }
            Fact::Raft(RaftFact::VotersChanged { voters })
                if voters.offset.0 > 0 && seen.insert((voters.epoch, voters.offset)) =>
            {
                changes.push((event.step, voters.epoch, !committed_epochs.contains(&voters.epoch)));
            }
            _ => {}
        }
    }
    let (early, epoch, _) =
        changes.iter().rfind(|(_, epoch, is_early)| *is_early && *epoch <= commit_epoch)?;
    let (concurrent, ..) = changes.iter().rfind(|(_, other, _)| other != epoch)?;
    Some(MissingRule {
        rule: "reconfig-guard",
        explanation: "The voter set changed before the leader had committed a record in its \
                      epoch. Another leader had changed the voter set too, so their majorities \
                      did not overlap.",
        candidate: upgrade(
            "reconfig-guard=on",
            "the voter set then changes only after the leader has committed a record in its own \
             epoch",
        ),
        evidence: vec![*concurrent, *early],
    })
}
