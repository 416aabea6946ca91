//! `recovery-completes`: once the load and the temporary faults have ended, all work gets done.
//!
//! The events after a run's first `RunEnded` belong to its *recovery phase*. During that phase, this
//! check keeps a list of the work that is *owed*:
//!
//! 1. Outstanding work: the conditions of `converges`, open transactions, and every readable record
//!    that a surviving consumer has not processed.
//! 2. New work: each producer must write a *probe* to its partitions, and each group that reads a
//!    probe must commit.
//! 3. The background work that other checks report as due.
//!
//! The check fails if the list makes no progress although every timeout has had time to expire. Only
//! work that is done for the first time is progress, so a crash loop or a rebalance loop is stuck.
//!
//! A stall that another check has reported is not reported again. Neither is a stall during a
//! permanent fault, because Kafka guarantees no recovery from some of those. The verdict
//! still names such a stall (see [`Explanation`]).
//!
//! The simulator runs the phase until nothing is owed, but decides nothing. A saved trace therefore
//! has the same result as its run.
//!
//! Tests: `tests/runs/verdicts/recovery.rs`.

mod cluster;
mod consumers;
mod phase;
mod producers;
mod results;

pub use phase::{RecoveryState, recovery_state};
pub(super) use producers::probe_targets;
pub(super) use results::Snapshots;
pub use results::{RunResults, scripted_results};

use self::cluster::ClusterWork;
use self::consumers::ConsumerWork;
use self::producers::ProducerWork;
use super::finding::{CheckContext, Finding, Identity, identity};
use super::group::convergence::NO_OWNER;
use super::list::{Check, RunEnd, Shared};
use super::shared::convergence::NO_QUORUM_LEADER;
use super::shared::stalls::Stall;
use super::transactions::progress::STUCK_TRANSACTION;
use super::violation::Particulars;
use super::{CheckText, ExcuseReason, Violation, ViolationKind};
use tribunal_model::event::canonical::{record_fields, tagged_enum};
use tribunal_model::event::keys::one_line;
use tribunal_model::event::{Fact, FaultFact, ShareFact, WorldFact};
use tribunal_model::ids::ProcessId;
use tribunal_model::sorted::{SortedMap, SortedSet};
use tribunal_model::time::{Duration, Instant};

/// A consumer's application fails at the same record each time, which no fault explains.
const FAILING_RECORD: ViolationKind = ViolationKind("failing-record");

/// The part of a run that the latest event belongs to.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Phase {
    #[default]
    Scripted,
    /// The scripted part has ended, and no event has followed.
    Ended,
    Recovery,
}

impl Phase {
    pub(super) fn is_scripted(self) -> bool {
        self != Self::Recovery
    }
}

/// The kind of process that owes some work.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Debtor {
    Cluster,
    Producer,
    Consumer,
}

/// What accounts for a stall.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Explanation {
    /// Nothing does, so the stall violates this check.
    None,
    /// A fault or a denial of access never ends, so the run cannot show whether it would recover.
    PermanentFault,
    /// The stall is excused, or the violation of another check decides its standing.
    Reported,
    /// A permanent fault blocks only the new work. The scenario's own work was done.
    BeyondWorkload,
}

/// Work that was never done.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StuckWork {
    pub debtor: Debtor,
    /// A clause that says what is owed and by whom.
    pub detail: String,
    pub explanation: Explanation,
}

tagged_enum!(Debtor { 0 Cluster, 1 Producer, 2 Consumer });
tagged_enum!(Explanation { 0 None, 1 PermanentFault, 2 Reported, 3 BeyondWorkload });
record_fields!(StuckWork { debtor, detail, explanation });

struct Owed {
    debtor: Debtor,
    stall: Stall,
}

impl Owed {
    fn identity(&self) -> Identity {
        identity(self.stall.detection.kind, &self.stall.detection.subject)
    }

    /// Identifies the stuck client or part of the cluster. A loop passes through several kinds of
    /// stall, and a client that is stuck at one partition cannot serve the others.
    fn debtor_key(&self) -> Identity {
        let (_, partition, group, _, process) = self.identity();
        let is_client = group.is_some() || self.debtor != Debtor::Cluster;
        let process = process.filter(|_| group.is_none());
        (ViolationKind(""), partition.filter(|_| !is_client), group, None, process)
    }

    /// Returns whether this work has to wait for `cause`.
    fn depends_on(&self, cause: &Self) -> bool {
        let detection = &cause.stall.detection;
        let partition = detection.subject.partition.filter(|_| detection.subject.group.is_none());
        self.debtor_key() == cause.debtor_key()
            || detection.kind == NO_QUORUM_LEADER
            || (cause.debtor == Debtor::Cluster
                && partition.is_some_and(|it| self.stall.dependencies.partitions.contains(&it)))
    }
}

#[derive(Clone, Debug, Default)]
pub(super) struct RecoveryCompletes {
    finding: Finding,
    cluster: ClusterWork,
    consumers: ConsumerWork,
    producers: ProducerWork,
    /// The time of the latest progress.
    progress_at: Instant,
    next_sample: Instant,
    /// The length of the shortest list of owed work so far.
    fewest_owed: Option<usize>,
    /// Whether the outstanding work has been done, so that the new work is due.
    is_drained: bool,
    /// Whether no work of any kind was owed at the latest sample.
    has_nothing_to_do: bool,
    /// Whether the phase itself has put a process out of service.
    has_outage: bool,
    stuck: Vec<StuckWork>,
    /// The [`Owed::debtor_key`] of all stuck work, for which the phase no longer waits.
    abandoned: SortedSet<Identity>,
}

impl RecoveryCompletes {
    fn outstanding(&self, shared: Shared<'_>) -> Vec<Owed> {
        let mut owed = self.consumers.outstanding(shared);
        owed.extend(self.producers.outstanding(shared));
        owed.extend(cluster::outstanding(shared));
        owed
    }

    fn new_work(&self, shared: Shared<'_>) -> Vec<Owed> {
        let mut owed = self.producers.new_work(shared);
        owed.extend(self.consumers.new_work(shared));
        owed
    }

    fn is_awaited(&self, owed: &Owed) -> bool {
        self.abandoned.is_empty() || !self.abandoned.contains(&owed.debtor_key())
    }

    /// Returns the time after which a lack of progress is final.
    fn deadline(&self, shared: Shared<'_>, patience: Duration) -> Instant {
        let patience =
            patience.max(shared.tolerances.plan.patience).max(shared.guarantees.heal_time);
        self.progress_at.max(shared.disruptions.clocks_caught_up_at()).plus(patience)
    }

    /// Measures the progress. Returns all owed work if it is overdue.
    fn sample(&mut self, shared: Shared<'_>, background: Vec<Stall>) -> Option<Vec<Owed>> {
        let mut owed = self.outstanding(shared);
        let awaited = owed.iter().filter(|it| self.is_awaited(it)).count();
        if self.cluster.has_advanced(shared) || self.fewest_owed.is_none_or(|it| awaited < it) {
            self.fewest_owed = Some(self.fewest_owed.map_or(awaited, |it| it.min(awaited)));
            self.progress_at = shared.now;
        }
        // A phase that waits for a guarantee's evidence owes nothing, so it is not stalled.
        let is_idle = awaited == 0 && self.is_drained && background.is_empty();
        self.has_nothing_to_do = is_idle && self.new_work(shared).is_empty();
        if self.has_nothing_to_do {
            self.progress_at = shared.now;
        }
        self.is_drained |= awaited == 0 || self.producers.has_probes();
        if self.is_drained {
            owed.extend(self.new_work(shared));
        }
        let mut patience = Duration::ZERO;
        if !owed.iter().any(|it| self.is_awaited(it)) {
            for stall in background {
                let wait = stall.not_before.since(self.progress_at).plus(stall.deadline.length);
                patience = patience.max(wait);
                owed.push(Owed { debtor: Debtor::Cluster, stall });
            }
        }
        let is_overdue = shared.now > self.deadline(shared, patience);
        (is_overdue && owed.iter().any(|it| self.is_awaited(it))).then_some(owed)
    }

    fn explain_by_excuse(
        &self,
        shared: Shared<'_>,
        work: &Owed,
        violation: &Violation,
    ) -> Option<Explanation> {
        Some(match violation.excuse.as_ref()?.reason {
            ExcuseReason::DeniedAccess | ExcuseReason::ActiveFault => {
                self.explain_by_obstacle(shared, work)
            }
            _ => Explanation::Reported,
        })
    }

    /// Explains work that the scenario itself prevents.
    fn explain_by_obstacle(&self, shared: Shared<'_>, work: &Owed) -> Explanation {
        let producer =
            work.stall.detection.subject.process.filter(|_| work.debtor == Debtor::Producer);
        let unaffected = self.cluster.unaffected_until(shared);
        let has_finished = |it| self.producers.has_finished_workload(shared, it, unaffected);
        if self.is_drained && producer.is_none_or(has_finished) {
            Explanation::BeyondWorkload
        } else {
            Explanation::PermanentFault
        }
    }

    /// Reports the overdue work, and stops waiting for it. `reported` has the violations of all
    /// checks so far.
    fn abandon(
        &mut self,
        ctx: CheckContext<'_>,
        shared: Shared<'_>,
        owed: &[Owed],
        reported: &[Violation],
    ) {
        let reported: SortedMap<Identity, &Violation> =
            reported.iter().map(|it| (identity(it.kind, &it.subject), it)).collect();
        let causes =
            Vec::from_iter(owed.iter().filter_map(|it| Some((it, *reported.get(&it.identity())?))));

        for work in owed {
            if !self.abandoned.insert(work.debtor_key()) {
                continue;
            }
            let Stall { detection, dependencies, .. } = &work.stall;
            let cause = causes.iter().find(|(cause, _)| work.depends_on(cause));
            let is_obstructed = !self.has_outage && self.cluster.is_obstructed(shared, work);
            // A fault that excused the stall earlier may no longer have any effect.
            let cause = cause.filter(|(cause, violation)| {
                self.has_outage
                    || is_obstructed
                    || self.cluster.is_obstructed(shared, cause)
                    || violation
                        .excuse
                        .as_ref()
                        .is_none_or(|it| it.reason != ExcuseReason::ActiveFault)
            });
            let explanation = if let Some((_, violation)) = cause {
                self.explain_by_excuse(shared, work, violation).unwrap_or(Explanation::Reported)
            } else if (is_obstructed && detection.kind != FAILING_RECORD)
                || producers::has_invalid_timestamps(shared, work)
            {
                self.explain_by_obstacle(shared, work)
            } else {
                let mut detection = detection.clone();
                // Kafka must tolerate the outage, so that fault excuses nothing.
                if detection.kind == NO_OWNER
                    || !(self.has_outage || detection.kind == FAILING_RECORD)
                {
                    detection = detection.with(Particulars::Stalled(dependencies.clone()));
                }
                self.finding.report(ctx, detection);
                let violation = self.finding.violations().last();
                violation
                    .and_then(|it| self.explain_by_excuse(shared, work, it))
                    .unwrap_or(Explanation::None)
            };
            let detail = one_line(detection.detail.clone()).into_owned();
            // A cluster can do without a blocked server, but a producer needs its transaction.
            let blocks_producer =
                detection.kind == STUCK_TRANSACTION && explanation == Explanation::PermanentFault;
            let debtor = if blocks_producer { Debtor::Producer } else { work.debtor };
            self.stuck.push(StuckWork { debtor, detail, explanation });
        }
        self.progress_at = shared.now;
    }
}

impl Check for RecoveryCompletes {
    const INFO: CheckText = CheckText {
        sentence: "After the load and the temporary faults end, every surviving client finishes \
                   its work and can do new work.",
        needs: "completed recovery phases",
        unexercised: "no recovery phase was completed",
        advisory: false,
    };

    #[inline(always)]
    fn observes(fact: &Fact) -> bool {
        matches!(
            fact,
            Fact::Client(_)
                | Fact::World(_)
                | Fact::Fault(_)
                | Fact::Share(ShareFact::ShareRecordProcessed { .. })
        )
    }

    fn observe(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        let event = ctx.event;
        let is_progress = match (&event.fact, event.process) {
            (_, ProcessId::Client(_)) => {
                self.consumers.observe(event, shared) | self.producers.observe(event, shared)
            }
            (Fact::Fault(FaultFact::FaultStruck { .. }), _) if !shared.phase.is_scripted() => {
                self.is_drained = false;
                self.fewest_owed = None;
                true
            }
            // A shutdown shows that a rolling restart has moved on to its next server.
            (
                Fact::Fault(FaultFact::FaultHealed { .. })
                | Fact::World(WorldFact::ShutdownRequested {} | WorldFact::RunEnded { .. }),
                _,
            ) => true,
            _ => false,
        };
        if is_progress {
            self.progress_at = event.at;
        }
        if let Fact::World(WorldFact::IdleTimeSkipped { .. }) = event.fact
            && self.has_nothing_to_do
        {
            self.progress_at = event.at;
        }
        self.cluster.observe(event, shared);
    }

    fn finish(self, _end: &RunEnd<'_>) -> Finding {
        self.finding
    }
}
