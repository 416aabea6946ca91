//! Decides whether Apache Kafka would violate a property in the same way, either because it does
//! not guarantee the property in that situation or because it has a known bug. No other module
//! excuses a violation.
//!
//! Invariant: an excuse applies to one violation and cites events that concern the subject of that
//! violation. A setting alone never excuses anything. For example,
//! `unclean.leader.election.enable=true` excuses only the records that an unclean election removed.
//!
//! Each submodule collects its evidence from the events, before the shared state applies them.
//!
//! | module | violations |
//! |---|---|
//! | `data_loss` | records that are missing from a log, and state that was lost with those records |
//! | `producers` | duplicated and reordered records, and fenced producers |
//! | `groups` | conflicting owners, stale commits, and skipped or reprocessed records |
//! | `progress` | stalled partitions, groups and transactions |

mod applicability;
mod data_loss;
mod disks;
mod groups;
mod producers;
mod progress;
mod reason;

pub(super) use applicability::missing_guarantee;
pub use reason::{Excuse, ExcuseReason};

use super::list::Shared;
use super::violation::{Detection, Particulars, Subject};
use tribunal_model::event::{ClientFact, Event, Fact, NetworkFact, ReplicaFact};
use tribunal_model::ids::{LeaderEpoch, ProcessId, TopicPartition};

/// The events that can justify an excuse.
#[derive(Clone, Debug, Default)]
pub(super) struct Evidence {
    data_loss: data_loss::DataLossEvidence,
    groups: groups::GroupEvidence,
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
                ReplicaFact::RequestRefused { .. } | ReplicaFact::MarkersUnanswered { .. }
            ),
            Fact::Client(fact) => {
                matches!(fact, ClientFact::GroupJoined { .. } | ClientFact::PositionSet { .. })
            }
            Fact::Network(fact) => !matches!(
                fact,
                NetworkFact::MessageDelayed { .. } | NetworkFact::ConnectionOpened { .. }
            ),
            Fact::Log(_) | Fact::Raft(_) | Fact::Share(_) | Fact::Fault(_) => false,
            Fact::Controller(_) | Fact::Group(_) | Fact::Transaction(_) | Fact::World(_) => true,
        }
    }

    pub(super) fn observe(&mut self, event: &Event, state: Shared<'_>) {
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
    check: &'static str,
    detection: &'a Detection,
    subject: &'a Subject,
    /// The event at which the violation was detected, or `None` at the end of the run.
    event: Option<&'a Event>,
    state: Shared<'a>,
}

/// Returns the excuse for a violation of `check`, or `None` if the violation is a failure.
pub(super) fn classify(
    check: &'static str,
    detection: &Detection,
    event: Option<&Event>,
    state: Shared<'_>,
) -> Option<Excuse> {
    let Evidence { data_loss, groups, producers, progress } = state.evidence.as_deref()?;
    let case = Case { check, detection, subject: &detection.subject, event, state };
    match (check, detection.kind.0, &detection.particulars) {
        ("election-safety" | "metadata-log-matching", ..) => data_loss.lost_voter_disks(case),
        ("committed-kept" | "leader-completeness", ..)
            if case.subject.partition == Some(TopicPartition::METADATA) =>
        {
            data_loss.lost_voter_disks(case)
        }
        // This advisory check exists to show the losses that a configuration accepts.
        ("any-ack-durable", _, Particulars::MissingRecords(epoch)) => data_loss
            .missing_records(case, *epoch)
            .filter(|excuse| excuse.reason == ExcuseReason::UncleanShutdowns),
        (_, _, Particulars::MissingRecords(epoch)) => data_loss.missing_records(case, *epoch),
        ("latest-offset", ..) => data_loss.lower_end_offset(case),
        ("fetched-offset", "stale-offset", _) => data_loss.lost_offsets(case),
        ("replication-quorum-superset", ..) => data_loss.late_isr_change(case),

        ("acks-all-durable", _, Particulars::NeverStored) => producers::reused_sequence(case),
        ("no-duplicates", ..) => producers::duplicate(case),
        (_, _, Particulars::Reordered(reordering)) => producers::reordering(case, *reordering),
        ("producer-sequences", "wrong-first-sequence", _) => producers.overtaken_first_batch(case),
        ("fenced-for-a-reason", ..) => producers.former_coordinator(case),
        ("transaction-boundaries", "mixed-transactions", _) => producers.shared_epoch(case),

        (_, _, Particulars::OtherOwner(other)) => groups.two_owners(case, *other),
        ("no-stale-commit", "not-the-owner", _) => groups.commit_by_former_owner(case),
        (_, _, Particulars::InheritedPosition) => groups::inherited_position(case),
        ("processed-at-most-once", ..) => groups.late_commit(case),
        (_, _, Particulars::Input(input)) => groups.stale_offset(case, *input),
        ("share-no-redelivery" | "share-start-offset", ..) => {
            groups::share_state(case).or_else(|| data_loss.lost_share_state(case))
        }

        ("transactions-complete", "unanswered-markers", _) => {
            progress.unanswered_markers(case, &|_| true)
        }
        (_, _, Particulars::Stalled(dependencies)) => {
            groups.unassigned(case).or_else(|| progress.stall(case, dependencies))
        }
        ("converges", "no-partition-leader", _) => {
            progress.no_eligible_leader(case, case.subject.partition?)
        }
        _ => None,
    }
}

fn is_client(process: ProcessId) -> bool {
    matches!(process, ProcessId::Client(_))
}
