//! Follows the recovery phase through its events, and reports the remaining work.

use super::producers::{is_probe_send, probe_targets};
use super::{Debtor, Owed, Phase, StuckWork, cluster};
use crate::check::change::ObservedChange;
use crate::check::finding::CheckContext;
use crate::check::shared::convergence::owed_work;
use crate::check::shared::stalls::Stall;
use crate::check::{CheckId, Checks};
use tribunal_model::event::{ClientFact, Event, Fact, FaultFact, WorldFact};
use tribunal_model::ids::{ProcessId, TopicPartition};
use tribunal_model::plan::OUTAGE_FAULT;
use tribunal_model::time::{Duration, Instant};

/// The number of times that the progress is measured before a stall is final.
const SAMPLES: u64 = 16;

/// The kinds of work that a healthy cluster also owes briefly whenever it replicates a record.
const REPLICATING: [&str; 3] = ["unanswered-send", "stuck-high-watermark", "log-ends-differ"];

impl Checks {
    /// Handles an event that follows the scripted part, before the checks see it.
    #[inline(never)]
    pub(in crate::check) fn follow_recovery(&mut self, event: &Event) {
        if self.state.phase == Phase::Ended {
            self.begin_recovery();
        }
        let recovery = &mut self.checks.recovery_completes;
        match &event.fact {
            Fact::Client(fact) if is_probe_send(fact) => self.end_draining(event.at),
            // A producer without metadata rejects a probe before any event shows its key.
            Fact::Client(ClientFact::SendRefused { .. }) if recovery.is_drained => {
                self.end_draining(event.at);
            }
            Fact::Fault(FaultFact::FaultStruck { fault, .. }) if *fault == OUTAGE_FAULT => {
                recovery.has_outage = true;
                self.end_draining(event.at);
            }
            Fact::World(WorldFact::RunEnded { .. }) => self.end_recovery(event),
            // The state is consistent only between two turns.
            _ if self.state.now >= recovery.next_sample && event.at > self.state.now => {
                self.sample_recovery(event);
            }
            _ => {}
        }
    }

    fn sample_recovery(&mut self, event: &Event) {
        let Self { state, checks, .. } = self;
        let background = checks.owed(state);
        let interval = Duration(state.tolerances.plan.patience.0 / SAMPLES);
        checks.recovery_completes.next_sample = state.now.plus(interval);
        if let Some(overdue) = checks.recovery_completes.sample(state, background) {
            let reported = checks.clone().finish(state).violations;
            let ctx = CheckContext::new(CheckId::RecoveryCompletes, event, state);
            checks.recovery_completes.abandon(ctx, state, &overdue, &reported);
        }
    }

    fn end_recovery(&mut self, event: &Event) {
        self.end_draining(event.at);
        let view = recovery_state(self);
        // The clients' own work explains why a phase has reached its limit.
        let outstanding = view.outstanding().next().map(|owed| owed.stall.detection.detail);
        let unfinished = outstanding.or_else(|| view.first_owed());
        if unfinished.is_none() && view.stuck().is_empty() {
            self.checks.recovery_completes.finding.count_case();
            // Nothing is owed, so the liveness checks need not wait for their quiet period.
            self.checks.on_change(
                event,
                &self.state,
                ObservedChange::ProgressDue { is_quiet: true },
            );
        }
        if let Some(snapshots) = &mut self.snapshots {
            snapshots.unfinished = unfinished;
        }
    }
}

/// The work that a run still owes. The outstanding work is also known during the scripted part.
#[derive(Clone, Copy)]
pub struct RecoveryState<'a>(&'a Checks);

#[must_use]
pub fn recovery_state(checks: &Checks) -> RecoveryState<'_> {
    RecoveryState(checks)
}

impl<'a> RecoveryState<'a> {
    fn awaited(self, owed: Vec<Owed>) -> impl Iterator<Item = Owed> + 'a {
        owed.into_iter().filter(move |it| self.0.checks.recovery_completes.is_awaited(it))
    }

    fn outstanding(self) -> impl Iterator<Item = Owed> + 'a {
        self.awaited(self.0.checks.recovery_completes.outstanding(&self.0.state))
    }

    fn new_work(self) -> impl Iterator<Item = Owed> + 'a {
        self.awaited(self.0.checks.recovery_completes.new_work(&self.0.state))
    }

    fn background(self) -> impl Iterator<Item = Owed> + 'a {
        let stalls = self.0.checks.owed(&self.0.state).into_iter();
        self.awaited(stalls.map(|stall| Owed { debtor: Debtor::Cluster, stall }).collect())
    }

    /// Returns whether all outstanding work is done or stuck.
    #[must_use]
    pub fn is_drained(self) -> bool {
        self.outstanding().next().is_none()
    }

    /// Like [`RecoveryState::is_drained`], but ignores the records that consumers have yet to read.
    #[must_use]
    pub fn is_cluster_drained(self) -> bool {
        self.outstanding().all(|owed| owed.debtor == Debtor::Consumer)
            && self.has_recovered(Duration::ZERO)
    }

    /// Returns whether the cluster owes only the replication of its latest records, none of which
    /// has been pending for longer than `send_time`.
    #[must_use]
    pub fn has_recovered(self, send_time: Duration) -> bool {
        let state = &self.0.state;
        let is_replicating = |owed: &Stall| REPLICATING.contains(&owed.detection.kind.0);
        let mut pending = state.history.sends.oldest_pending();
        pending.all(|send| state.now.since(state.sends.queued(send).at) <= send_time)
            && owed_work(state, state.now).iter().all(is_replicating)
    }

    /// Returns whether a broker has yet to apply a part of the metadata log.
    #[must_use]
    pub fn has_lagging_broker(self) -> bool {
        self.0.state.liveness.is_any_lagging()
    }

    /// Describes some work of any kind for which the phase is still waiting.
    #[must_use]
    pub fn first_owed(self) -> Option<String> {
        let first = self.background().next().or_else(|| self.outstanding().next());
        Some(first.or_else(|| self.new_work().next())?.stall.detection.detail)
    }

    /// Returns the producers and partitions that need a probe. A consumer whose commit has failed
    /// retries only after another record.
    #[must_use]
    pub fn missing_probes(self) -> Vec<(ProcessId, TopicPartition)> {
        let mut missing = Vec::new();
        for Owed { debtor, stall } in self.new_work() {
            if debtor == Debtor::Consumer {
                return probe_targets(&self.0.state);
            }
            missing.extend(stall.detection.subject.process.zip(stall.detection.subject.partition));
        }
        missing
    }

    /// Returns the consumers that have stopped because of a missing permission, or because their
    /// previous incarnation still held their `group.instance.id`.
    #[must_use]
    pub fn stopped_consumers(self) -> Vec<ProcessId> {
        self.0.checks.recovery_completes.consumers.needing_restart()
    }

    /// Returns the time without progress after which work is stuck.
    #[must_use]
    pub fn patience(self) -> Duration {
        self.0.state.tolerances.plan.patience
    }

    /// Returns the time at which the owed work is stuck unless it makes progress.
    #[must_use]
    pub fn deadline(self) -> Instant {
        self.0.checks.recovery_completes.deadline(&self.0.state, Duration::ZERO)
    }

    /// Returns whether all clients must keep working without a process.
    #[must_use]
    pub fn tolerates_loss(self, process: ProcessId) -> bool {
        let Checks { state, checks, .. } = self.0;
        let recovery = &checks.recovery_completes;
        recovery.stuck.is_empty()
            && !recovery.cluster.has_permanent_fault(state)
            && match process {
                ProcessId::Client(_) => recovery.consumers.has_substitute(state, process),
                server => cluster::tolerates_loss(state, server),
            }
    }

    #[must_use]
    pub fn stuck(self) -> &'a [StuckWork] {
        &self.0.checks.recovery_completes.stuck
    }

    /// Describes the work that was neither done nor stuck when the phase ended.
    #[must_use]
    pub fn unfinished(self) -> Option<&'a str> {
        self.0.snapshots.as_ref()?.unfinished.as_deref()
    }

    /// Returns the time from the end of the scripted part until the outstanding work was done, and
    /// the time from the last fault until then.
    #[must_use]
    pub fn durations(self) -> Option<(Duration, Option<Duration>)> {
        let snapshots = self.0.snapshots.as_ref()?;
        let (drained_at, _) = snapshots.drained.as_ref()?;
        let last_fault = self.0.checks.recovery_completes.cluster.last_fault;
        Some((drained_at.since(snapshots.began_at), last_fault.map(|at| drained_at.since(at))))
    }
}
