//! The result of a run's recovery phase, and its effect on the verdict.
//!
//! Invariant: a run whose work is stuck passes only if the user allows that, and one whose phase has
//! reached its limit never passes.

use std::fmt;

use super::key::{RECOVERY_COMPLETES, STUCK};
use super::test_gaps::{TestGap, unfinished_work, unmet_replication};
use super::{Finding, RunEvidence, Verdict};
use crate::check::{
    CheckId, CheckResult, Checks, ExcuseReason, Harm, Impact, RecordAccount, Status, Violation,
};
use crate::event::canonical::{Field, record_fields, tagged_enum};
use crate::ids::ProcessId;
use crate::scenario::internal::Selector;
use crate::scenario::{Expectation, Scenario};
use crate::sorted::StableSort;
use crate::time::Duration;
use crate::trace::Trace;
use tribunal_checks::internal::{
    Debtor, Explanation, FinalImpact, GuaranteeResult, RunResults, StuckWork, final_impact,
    guarantee_results, recovery_state,
};
use tribunal_model::internal::Note;
use tribunal_trace::internal::{Attachment, write_notes};

/// The rule of the doubts about work that was not done.
const RECOVERY: &str = "recovery";

/// How a recovery phase ended.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum RecoveryStatus {
    /// The run has no recovery phase, for example because an application took part.
    #[default]
    NotTested,
    /// All outstanding work was done, and new work succeeded.
    Complete,
    /// Some work made no progress although every timeout had expired.
    Stuck,
    /// The phase reached its limit before the work was done or stuck.
    Unfinished,
}

tagged_enum!(RecoveryStatus { 0 NotTested, 1 Complete, 2 Stuck, 3 Unfinished });

impl RecoveryStatus {
    /// Returns the status as it appears in JSON.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::NotTested => "not-tested",
            Self::Complete => "complete",
            Self::Stuck => "stuck",
            Self::Unfinished => "unfinished",
        }
    }
}

/// The result of the recovery phase, which continues a run without load and without its temporary
/// faults until no work is left. The value displays as the `Recovery` line of a report.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Recovery {
    pub status: RecoveryStatus,
    /// The time from the end of the run until its outstanding work was done or stuck.
    pub after_run: Duration,
    /// Like `after_run`, but from the last start or end of a fault, if the run has one.
    pub after_last_fault: Option<Duration>,
    stuck: Vec<StuckWork>,
    unfinished: Option<String>,
    /// The name and the detail of each check that only the phase has exercised.
    passed_checks: Vec<(String, String)>,
    /// The work that no surviving client owed, each with the name of its allowance.
    gaps: Vec<(String, String)>,
    pub(super) has_all_leaders: bool,
    pub(super) records: RecordAccount,
    pub(in crate::trial) impact: Impact,
    pub(in crate::trial) guarantees: Vec<GuaranteeResult>,
    /// The notes that the checks have seen and that belong to the events of the run's trace.
    pub(in crate::trial) notes: Vec<Note>,
}

// Saved traces contain this encoding, followed by the impact. A reader ignores trailing bytes.
record_fields!(Recovery {
    status,
    after_run,
    after_last_fault,
    stuck,
    unfinished,
    passed_checks,
    gaps,
    has_all_leaders,
    records,
    guarantees,
    ..
});

impl Recovery {
    /// Summarizes the phase that `checks` have seen. `whole` has their results.
    pub(in crate::trial) fn new(
        scenario: &Scenario,
        checks: &Checks,
        scripted: &RunResults,
        whole: &RunResults,
    ) -> Self {
        let state = recovery_state(checks);
        let (after_run, after_last_fault) = state.durations().unwrap_or_default();
        let status = match (state.unfinished(), state.stuck()) {
            (None, []) => RecoveryStatus::Complete,
            (Some(_), []) => RecoveryStatus::Unfinished,
            _ => RecoveryStatus::Stuck,
        };
        let mut passed_checks = Vec::new();
        for (before, after) in scripted.report.results.iter().zip(&whole.report.results) {
            let is_decided =
                status == RecoveryStatus::Complete || after.name == CheckId::FinalRead.name();
            if is_decided
                && after.status == Status::Ok
                && before.status != Status::Ok
                && after.kind.is_none()
            {
                passed_checks.push((after.name.to_owned(), after.detail.clone()));
            }
        }
        let FinalImpact { impact, records } = final_impact(checks);
        let mut gaps =
            unfinished_work(scenario, (&whole.client_summary, &impact), &whole.counts, true);
        gaps.retain(|_| status == RecoveryStatus::Complete);
        let unfinished = state.unfinished().map(|work| {
            let entry = impact.entries().into_iter().find(|entry| entry.kind == Harm::Unread);
            entry.map_or_else(|| work.to_owned(), |entry| entry.to_string())
        });
        let mut stuck = state.stuck().to_vec();
        stuck.stable_sort_by_key(|work| work.explanation);
        Self {
            status,
            after_run,
            after_last_fault,
            stuck,
            unfinished,
            passed_checks,
            gaps: gaps
                .into_iter()
                .filter_map(|(harm, gap)| Some((harm.allow_name()?.to_owned(), gap)))
                .collect(),
            impact,
            has_all_leaders: whole.client_summary.health.leaderless.is_empty(),
            records,
            guarantees: guarantee_results(checks),
            notes: Vec::new(),
        }
    }

    pub(in crate::trial) fn not_tested(checks: &Checks) -> Self {
        let FinalImpact { impact, records } = final_impact(checks);
        Self { records, impact, guarantees: guarantee_results(checks), ..Self::default() }
    }

    /// Returns one clause for each client or part of the cluster whose work was not done.
    pub fn owed(&self) -> impl Iterator<Item = &str> {
        self.stuck.iter().map(|work| work.detail.as_str()).chain(self.unfinished.as_deref())
    }

    pub(super) fn is_tested(&self) -> bool {
        self.status != RecoveryStatus::NotTested
    }

    pub(super) fn gaps(&self) -> Vec<TestGap> {
        let gap =
            |(kind, gap): &(String, String)| Some((Harm::from_stored_name(kind)?, gap.clone()));
        self.gaps.iter().filter_map(gap).collect()
    }

    /// Adds the guarantees, and the checks that the phase has exercised, to the results of the scripted
    /// part.
    pub(in crate::trial) fn complete_results(&self, results: &mut Vec<CheckResult>) {
        for result in results.iter_mut().filter(|result| result.kind.is_none()) {
            if let Some((_, detail)) =
                self.passed_checks.iter().find(|(name, _)| name == result.name)
            {
                *result = CheckResult::new(result.name, Status::Ok, detail);
            }
        }
        let worst = self.guarantees.iter().filter(|it| self.guarantee(it.name()) == Some(it));
        results.extend(worst.map(GuaranteeResult::to_check));
    }

    /// Returns the worst result with this name. A scenario can require a guarantee for several topics.
    pub(super) fn guarantee(&self, name: &str) -> Option<&GuaranteeResult> {
        self.guarantees.iter().filter(|it| it.name() == name).min_by_key(|it| it.status)
    }

    /// Stores the result in a trace, which usually lacks the events of the phase.
    pub(in crate::trial) fn save(&self, trace: &mut Trace) {
        if self.is_tested() {
            let mut bytes = Vec::new();
            self.put(&mut bytes);
            self.impact.put(&mut bytes);
            Attachment::Recovery.write(trace, &bytes);
        }
        write_notes(trace, &self.notes);
    }

    /// Returns the stored result. If an earlier release has stored no impact, it comes from
    /// `checks`, which have seen the events of the trace.
    pub(in crate::trial) fn from_trace(trace: &Trace, checks: &Checks) -> Option<Self> {
        let bytes = Attachment::Recovery.read(trace)?;
        let mut input = bytes.as_slice();
        let stored = Self::take(&mut input).ok()?;
        let impact = Impact::take(&mut input).unwrap_or_else(|_| checks.impact());
        Some(Self { impact, ..stored })
    }
}

impl fmt::Display for Recovery {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let seconds = |time: Duration| {
            let tenths = time.0.div_ceil(100_000);
            format!("{}.{} s", tenths / 10, tenths % 10)
        };
        let first = self.owed().next().unwrap_or_default();
        match self.status {
            RecoveryStatus::NotTested => {
                f.write_str("not tested, because the run has no recovery phase")
            }
            RecoveryStatus::Complete if self.after_run <= Duration::from_millis(1) => {
                f.write_str("complete by the end of the run")
            }
            RecoveryStatus::Complete => {
                write!(f, "complete {} after the end of the run", seconds(self.after_run))?;
                self.after_last_fault
                    .iter()
                    .try_for_each(|time| write!(f, " and {} after the last fault", seconds(*time)))
            }
            RecoveryStatus::Unfinished => write!(f, "still in progress at the limit: {first}"),
            RecoveryStatus::Stuck => match self.owed().count() {
                ..=1 => write!(f, "stuck: {first}"),
                count => write!(f, "stuck: {first} (and {} more)", count - 1),
            },
        }
    }
}

impl Verdict {
    /// Reports the work that was not done, apart from the violations of `recovery-completes`.
    /// `applied` is the expectation for this run.
    pub(super) fn add_recovery(&mut self, evidence: &RunEvidence<'_>, applied: &Expectation) {
        let RunEvidence { scenario, recovery, violations, .. } = *evidence;
        if !recovery.is_tested() {
            return self.add_final_stall(evidence, applied);
        }
        // A stall without an excuse already fails the check that has reported it.
        let excused = violations.iter().filter(|violation| {
            violation.excuse.as_ref().is_some_and(|excuse| {
                !matches!(excuse.reason, ExcuseReason::ActiveFault | ExcuseReason::DeniedAccess)
            })
        });
        let excused = excused
            .filter(|violation| {
                self.policy.decide(&Finding::from_violation(violation)).is_accepted()
            })
            .min_by_key(|violation| Harm::from_check(violation.check) != Harm::Stalled);
        for StuckWork { debtor, detail, explanation } in &recovery.stuck {
            let finding = match (explanation, excused) {
                (Explanation::Reported, Some(violation)) => Finding {
                    subject: violation.subject.clone(),
                    violation: Some(violation.clone()),
                    ..Finding::new(STUCK, Harm::Stalled, detail).at(violation.step)
                },
                // The clients' work shows whether the cluster can do without a blocked server.
                (Explanation::PermanentFault, _) if *debtor != Debtor::Cluster => Finding {
                    harm: Harm::Blocked,
                    ..unrecovered(format!("{detail}, and a fault or a denial never ends"))
                },
                _ => continue,
            };
            if self.open_doubts().all(|doubt| doubt.harm != Harm::Blocked || !finding.is_doubt) {
                self.add(Finding { debtor: Some(*debtor), ..finding });
            }
        }
        if let Some(detail) = &recovery.unfinished {
            self.add(unrecovered(format!(
                "the recovery phase reached its limit before the work was done: {detail}"
            )));
        }
        if recovery.status == RecoveryStatus::Stuck
            && scenario.consumers.iter().any(|consumer| consumer.setup.share.is_some())
        {
            self.causes.extend(unmet_replication(scenario));
        }
    }

    /// Returns whether a doubt concerns work that was not done.
    pub(in crate::trial) fn is_unrecovered(&self) -> bool {
        self.open_doubts().any(|doubt| doubt.check == RECOVERY)
    }

    /// Adds a doubt if a run that cannot be continued ends during a stall that the scenario does not
    /// ask for.
    fn add_final_stall(&mut self, evidence: &RunEvidence<'_>, stated: &Expectation) {
        let RunEvidence { scenario, account: summary, names, .. } = *evidence;
        let is_leaderless = |partition| {
            self.policy.allows(Harm::Leaderless)
                && summary.health.leaderless.contains(&names.partition(partition))
        };
        // The counts say what the other clients must achieve without this one.
        let is_cut_off = |client| {
            let permanent = scenario.faults.iter().filter(|fault| fault.lasts.is_none());
            let mut sides = permanent.filter_map(|fault| fault.action.sides());
            matches!(client, ProcessId::Client(_))
                && !stated.counts.is_empty()
                && sides.any(|(from, _)| from == [Selector::Process(client)])
        };
        let stall = evidence.open_questions.iter().find(|it| {
            !(stated.allowed_violations().contains(it.check)
                || it.subject.partition.is_some_and(is_leaderless)
                || it.subject.process.is_some_and(is_cut_off))
        });
        if let Some(stall) = stall {
            self.add(unrecovered(format!(
                "the run ends during a stall and has no recovery phase ({})",
                stall.detail
            )));
        }
    }
}

fn unrecovered(doubt: String) -> Finding {
    Finding { check: RECOVERY, ..Finding::doubt(Harm::Unmet, doubt) }
}

/// Returns the kind of process whose work is stuck, if the violation is that of `recovery-completes`.
pub(super) fn debtor(scenario: &Scenario, violation: &Violation) -> Option<Debtor> {
    let subject = &violation.subject;
    let mut consumers = scenario.consumers.iter().map(|consumer| consumer.setup.process);
    match subject.process {
        _ if violation.check != RECOVERY_COMPLETES => None,
        _ if subject.group.is_some() => Some(Debtor::Consumer),
        Some(process) if consumers.any(|consumer| consumer == process) => Some(Debtor::Consumer),
        Some(ProcessId::Client(_)) => Some(Debtor::Producer),
        _ => Some(Debtor::Cluster),
    }
}
