//! Decides whether Apache Kafka would violate a property in the same way, either because it does
//! not guarantee the property in that situation or because it has a known bug. No other module
//! excuses a violation.
//!
//! Invariant: an excuse applies to one violation and cites events that concern the subject of that
//! violation. A setting alone never excuses anything. For example,
//! `unclean.leader.election.enable=true` excuses only the records that an unclean election removed.
//! An excuse is also limited in amount: one resend explains one duplicate, not two.
//!
//! Each submodule collects its evidence from the events, before the shared state applies them.
//!
//! | module | violations |
//! |---|---|
//! | `data_loss` | records that are missing from a log, and state that was lost with those records |
//! | `follower_progress` | in-sync followers that lack records which their leader has counted |
//! | `producers` | duplicated and reordered records, and fenced producers |
//! | `decisions` | transactions that are both committed and aborted |
//! | `skipped_markers` | transactions that stay open or get the wrong outcome in one partition |
//! | `groups` | conflicting owners, stale commits, and skipped or reprocessed records |
//! | `consumer_protocol` | records that a retried commit skipped, and KIP-848 groups without an assignment |
//! | `positions` | records that an offset reset skipped |
//! | `final_read` | deleted, corrupt or wrongly committed records in the final read |
//! | `progress` | stalled partitions, groups and transactions |

mod applicability;
mod consumer_protocol;
mod data_loss;
mod decisions;
mod disks;
mod final_read;
mod follower_progress;
mod groups;
mod positions;
mod producers;
mod progress;
mod reason;
mod skipped_markers;

pub(super) use applicability::missing_guarantee;
pub use reason::{Excuse, ExcuseReason};

use super::list::Shared;
use super::violation::{Detection, Particulars, Subject};
use tribunal_model::event::{ClientFact, Event, Fact, LogFact, NetworkFact, ReplicaFact};
use tribunal_model::expect::CheckId;
use tribunal_model::ids::{LeaderEpoch, ProcessId, TopicPartition};

/// The events that can justify an excuse.
#[derive(Clone, Debug, Default)]
pub(super) struct Evidence {
    consumer_protocol: consumer_protocol::ConsumerProtocolEvidence,
    data_loss: data_loss::DataLossEvidence,
    decisions: decisions::DecisionEvidence,
    final_read: final_read::FinalReadEvidence,
    followers: follower_progress::FollowerEvidence,
    groups: groups::GroupEvidence,
    markers: skipped_markers::MarkerEvidence,
    pub(super) positions: positions::PositionEvidence,
    producers: producers::ProducerEvidence,
    progress: progress::ProgressEvidence,
}

impl Evidence {
    /// Returns whether an event can be evidence. The most frequent events cannot.
    #[inline(always)]
    pub(super) fn observes(fact: &Fact) -> bool {
        match fact {
            Fact::Replica(fact) => matches!(
                fact,
                ReplicaFact::RequestRefused { .. }
                    | ReplicaFact::MarkersUnanswered { .. }
                    | ReplicaFact::BecameLeader { .. }
                    | ReplicaFact::IsrAdopted { .. }
                    | ReplicaFact::IsrProposalRefused { .. }
            ),
            Fact::Client(fact) => {
                matches!(
                    fact,
                    ClientFact::GroupJoined { .. }
                        | ClientFact::CommitInvoked { .. }
                        | ClientFact::CommitAnswered { code: Some(_), .. }
                        | ClientFact::PositionSet { .. }
                        | ClientFact::PollReturned { .. }
                )
            }
            Fact::Network(fact) => !matches!(fact, NetworkFact::ConnectionOpened { .. }),
            Fact::Log(fact) => {
                matches!(fact, LogFact::RecordsAppended { .. } | LogFact::LogTruncated { .. })
            }
            Fact::Raft(_) | Fact::Share(_) | Fact::Fault(_) => false,
            Fact::Controller(_) | Fact::Group(_) | Fact::Transaction(_) | Fact::World(_) => true,
        }
    }

    pub(super) fn observe(&mut self, event: &Event, state: Shared<'_>) {
        self.followers.observe(event, state);
        if let Fact::Log(_) = event.fact {
            return self.producers.observe(event, state);
        }
        if let Fact::Network(NetworkFact::MessageDelayed { .. }) = event.fact {
            return self.groups.observe(event, state);
        }
        self.positions.observe(event);
        if let Fact::Client(ClientFact::PollReturned { .. }) = event.fact {
            return;
        }
        self.consumer_protocol.observe(event, state);
        self.decisions.observe(event, state);
        self.markers.observe(event, state);
        self.final_read.observe(event);
        self.data_loss.observe(event, state);
        self.groups.observe(event, state);
        self.producers.observe(event, state);
        self.progress.observe(event, state);
    }

    /// Notes that the process that emitted `event` has become the newest leader, so its log shows
    /// which records have survived.
    pub(super) fn observe_new_leader(
        &mut self,
        event: &Event,
        state: Shared<'_>,
        partition: TopicPartition,
        epoch: LeaderEpoch,
    ) {
        self.data_loss.observe_new_leader(
            event,
            state,
            state.ledger.expect_partition(partition),
            epoch,
        );
    }
}

/// A violation, together with the state of the run at the time of its detection.
#[derive(Clone, Copy)]
struct Case<'a> {
    check: CheckId,
    detection: &'a Detection,
    subject: &'a Subject,
    /// The event at which the violation was detected, or `None` at the end of the run.
    event: Option<&'a Event>,
    state: Shared<'a>,
}

/// The rules that the list of checks can name. Each rule applies to some kinds of violation.
#[derive(Clone, Copy)]
pub(super) enum ExcuseRule {
    LostVoterDisks,
    MissingCommitted,
    MissingRecords,
    UncleanShutdowns,
    LowerEndOffset,
    LostOffsets,
    LateIsrChange,
    StaleProgress,
    LostDecision,
    SkippedMarker,
    MissedMarker,
    MissedTombstone,
    MissedDeletion,
    CorruptSegment,
    ReusedSequence,
    Duplicate,
    Reordering,
    OvertakenFirstBatch,
    FormerCoordinator,
    SharedEpoch,
    TwoOwners,
    FormerOwner,
    InheritedPosition,
    OffsetReset,
    Rewind,
    StaleOffset,
    ShareState,
    UnansweredMarkers,
    Stall,
    NoEligibleLeader,
}

/// Returns the excuse for a violation of `check`, or `None` if the violation is a failure.
pub(super) fn classify(
    check: CheckId,
    detection: &Detection,
    event: Option<&Event>,
    state: Shared<'_>,
) -> Option<Excuse> {
    use ExcuseRule as Rule;
    let Evidence {
        consumer_protocol,
        data_loss,
        decisions,
        final_read,
        followers,
        groups,
        markers,
        positions,
        producers,
        progress,
    } = state.evidence.as_deref()?;
    let case = Case { check, detection, subject: &detection.subject, event, state };
    // The first rule that applies decides, even if it finds no evidence.
    for rule in super::list::excuses(check) {
        return match (rule, detection.kind.0, &detection.particulars) {
            (Rule::SkippedMarker, ..) if markers.skipped_marker(case).is_some() => {
                markers.skipped_marker(case)
            }
            (Rule::LostVoterDisks, ..) => data_loss.lost_voter_disks(case),
            (Rule::MissingCommitted, ..)
                if case.subject.partition == Some(TopicPartition::METADATA) =>
            {
                data_loss.lost_voter_disks(case)
            }
            (
                Rule::MissingCommitted | Rule::MissingRecords,
                _,
                Particulars::MissingRecords(epoch),
            ) => data_loss.missing_records(case, *epoch),
            // The advisory check exists to show the other losses that a configuration accepts.
            (Rule::UncleanShutdowns, _, Particulars::MissingRecords(epoch)) => data_loss
                .missing_records(case, *epoch)
                .filter(|excuse| excuse.reason == ExcuseReason::UncleanShutdowns),
            (Rule::MissingRecords, _, Particulars::MissingContent(digest)) => {
                final_read::missed_marker(case).or_else(|| {
                    data_loss.missing_records(case, final_read::written_in(case, *digest)?)
                })
            }
            (Rule::MissedMarker, "uncommitted-record", _) => final_read::missed_marker(case),
            (Rule::MissedDeletion, "not-deleted", _) => final_read.missed_deletion(case),
            (Rule::CorruptSegment, "corrupt-batch", _) => final_read.corrupt_segment(case),
            (Rule::LowerEndOffset, ..) => data_loss.lower_end_offset(case),
            (Rule::LostOffsets, "stale-offset", _) => {
                data_loss.lost_offsets(case).filter(|_| !groups.ignores_surviving_commit(case))
            }
            (Rule::StaleProgress, "logs-differ" | "below-min-isr", _) => {
                let excuse =
                    followers.stale_progress(case).or_else(|| progress.readded_replica(case));
                let Some(excuse) = excuse else { continue };
                Some(excuse)
            }
            (Rule::LostDecision, "partly-committed", _) => decisions.lost_decision(case),
            (Rule::LateIsrChange, ..) => data_loss.late_isr_change(case),
            (Rule::ReusedSequence, _, Particulars::NeverStored) => producers::reused_sequence(case),
            (Rule::MissedMarker, "removed-as-aborted", Particulars::MissedCommit(skipped)) => {
                Excuse::citing(ExcuseReason::MissedMarker, &[*skipped])
            }
            // The same check reports a tombstone that is removed too early.
            (Rule::MissedTombstone, _, Particulars::MissedTombstone) => {
                Excuse::citing(ExcuseReason::MissedTombstone, &[event?.step])
            }
            (Rule::Duplicate, ..) => producers.duplicate(case),
            (Rule::Reordering, _, Particulars::Reordered(sends)) => producers
                .reordering(case, *sends)
                .or_else(|| producers.delayed_request(case, *sends)),
            (Rule::OvertakenFirstBatch, "wrong-first-sequence", _) => {
                producers.overtaken_first_batch(case)
            }
            (Rule::FormerCoordinator, ..) => producers.former_coordinator(case),
            (Rule::SharedEpoch, "mixed-transactions", _) => producers.shared_epoch(case),
            (Rule::TwoOwners, _, Particulars::OtherOwner(other)) => groups
                .two_owners(case, *other)
                .or_else(|| groups.late_heartbeat(case, *other))
                .or_else(|| groups.retried_heartbeat(case, *other))
                .or_else(|| groups.reconverted(case, *other)),
            (Rule::TwoOwners, "not-released", _) => groups.reassigned_after_reconversion(case),
            (Rule::FormerOwner, "not-the-owner", _) => groups.commit_by_former_owner(case),
            (Rule::InheritedPosition, _, Particulars::InheritedPosition) => {
                groups::inherited_position(case)
            }
            (Rule::OffsetReset, "read-past", _) => {
                consumer_protocol.early_commit(case).or_else(|| positions.offset_reset(case))
            }
            (Rule::OffsetReset, ..) => positions.offset_reset(case),
            (Rule::Rewind, _, Particulars::Repetition(number)) => groups.rewind(case, *number),
            (Rule::StaleOffset, _, Particulars::Input { input, repetition }) => groups
                .stale_offset(case, *input, *repetition)
                .or_else(|| groups.expired_offset(case, *input, *repetition)),
            (Rule::ShareState, ..) => {
                groups::share_state(case).or_else(|| data_loss.lost_share_state(case))
            }
            (Rule::UnansweredMarkers, "unanswered-markers", _) => {
                progress.unanswered_markers(case, &|_| true)
            }
            (Rule::Stall, _, Particulars::Stalled(dependencies)) => groups
                .unassigned(case)
                .or_else(|| groups.restarted_leader(case))
                .or_else(|| consumer_protocol.only_classic_members(case))
                .or_else(|| positions.inherited_epoch(case))
                .or_else(|| producers.forgotten_batch(case))
                .or_else(|| progress.stall(case, dependencies)),
            // The outage of a recovery phase excuses nothing, but these stalls do not depend on it.
            (Rule::Stall, ..) if case.check == CheckId::RecoveryCompletes => {
                positions.inherited_epoch(case).or_else(|| producers.forgotten_batch(case))
            }
            (Rule::NoEligibleLeader, "no-partition-leader", _) => {
                progress.no_eligible_leader(case, case.subject.partition?)
            }
            _ => continue,
        };
    }
    None
}

fn is_client(process: ProcessId) -> bool {
    matches!(process, ProcessId::Client(_))
}
