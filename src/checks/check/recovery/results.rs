//! Keeps the recovery phase out of a run's counts, and its new work out of the client summary.
//!
//! Invariant: the phase can add a violation, but it never retracts one, and its probes exercise no
//! check of the scenario's own workload.

use super::Phase;
use crate::check::{
    CheckId, CheckReport, Checks, ClientSummary, Counts, Harm, IdleTime, Impact, PropertyNote,
    Status,
};
use tribunal_model::time::Instant;
use tribunal_trace::Names;

/// Everything that the checks know about a run.
#[derive(Clone, Debug)]
pub struct RunResults {
    pub report: CheckReport,
    pub counts: Counts,
    pub client_summary: ClientSummary,
    pub names: Names,
    pub idle_times: Vec<IdleTime>,
    pub lost_records: u64,
    pub duplicate_records: u64,
    pub notes: Vec<PropertyNote>,
}

impl RunResults {
    /// Returns the results so far. The checks can continue afterward.
    #[must_use]
    pub fn new(checks: &Checks) -> Self {
        Self::with_summary(checks, checks.client_summary().unwrap_or_default())
    }

    #[must_use]
    pub fn with_summary(checks: &Checks, client_summary: ClientSummary) -> Self {
        Self {
            report: checks.report(),
            counts: *checks.counts(),
            client_summary,
            names: checks.names().clone(),
            idle_times: checks.idle_times(),
            lost_records: checks.lost_records(),
            duplicate_records: checks.duplicate_records(),
            notes: checks.property_notes(),
        }
    }
}

/// The damage at the time when the outstanding work was done.
#[derive(Clone, Debug)]
pub(in crate::check) struct Damage {
    pub client_summary: Option<ClientSummary>,
    pub impact: Impact,
    pub lost_records: u64,
    pub duplicate_records: u64,
}

#[derive(Clone, Debug)]
pub(in crate::check) struct Snapshots {
    pub scripted: RunResults,
    pub(super) began_at: Instant,
    pub(super) drained: Option<(Instant, Damage)>,
    pub(super) unfinished: Option<String>,
}

impl Snapshots {
    /// Combines the report on the whole run with the report on its scripted part.
    pub fn merge(&self, mut whole: CheckReport) -> CheckReport {
        let scripted = &self.scripted.report;
        for (result, earlier) in whole.results.iter_mut().zip(&scripted.results) {
            let is_worse =
                result.status == Status::Violated || (result.is_excused() && !earlier.is_excused());
            let is_decided_later = CheckId::from_name(result.name).is_some_and(needs_recovery);
            if earlier.status == Status::Violated || !(is_worse || is_decided_later) {
                result.clone_from(earlier);
            }
        }
        // A violation without a step shows only in the state at the end.
        for earlier in scripted.violations.iter().filter(|it| it.step.is_none()) {
            let mut later = whole.violations.iter().filter(|it| it.check == earlier.check);
            if !later.any(|it| {
                it.kind == earlier.kind && it.subject.partition == earlier.subject.partition
            }) {
                whole.violations.push(earlier.clone());
            }
        }
        whole
    }
}

/// Returns whether the recovery phase exercises a check.
fn needs_recovery(check: CheckId) -> bool {
    check.harm() == Harm::Stalled || check == CheckId::FinalRead
}

/// Returns the results at the end of the scripted part, if a recovery phase has followed it.
#[must_use]
pub fn scripted_results(checks: &Checks) -> Option<&RunResults> {
    checks.snapshots.as_ref().map(|snapshots| &snapshots.scripted)
}

impl Checks {
    pub(super) fn begin_recovery(&mut self) {
        let began_at = self.state.now;
        let scripted = RunResults::new(self);
        self.snapshots =
            Some(Box::new(Snapshots { scripted, began_at, drained: None, unfinished: None }));
        self.state.phase = Phase::Recovery;
        self.state.guarantees.skips_tail = false;
        self.state.history.logs.spares_disks = false;
    }

    pub(super) fn end_draining(&mut self, at: Instant) {
        if self.final_damage().is_some() {
            return;
        }
        let client_summary = self.client_summary();
        let damage = Damage {
            impact: client_summary
                .as_ref()
                .map(|summary| self.collect(summary))
                .unwrap_or_default(),
            client_summary,
            lost_records: self.lost_records(),
            duplicate_records: self.duplicate_records(),
        };
        if let Some(snapshots) = &mut self.snapshots {
            snapshots.drained = Some((at, damage));
        }
    }

    pub(in crate::check) fn final_damage(&self) -> Option<&Damage> {
        self.snapshots.as_ref()?.drained.as_ref().map(|(_, damage)| damage)
    }
}
