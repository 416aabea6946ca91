//! Turns a finished run into its outcome, after running its recovery phase.
//!
//! A run is evaluated twice, at the end of its scripted part and at the end of the phase. If the
//! phase shows nothing new, the first evaluation counts, and the trace stores only a [`Recovery`].
//! Otherwise, the second one counts, and the trace includes the events of the phase.
//!
//! Invariant: [`Verdict::from_trace`] gives a saved trace the verdict of its run in both cases.

use super::verdict::{Finding, Recovery, RecoveryStatus, RunEvidence, ServiceCode, Verdict};
use super::{Outcome, count_mismatches};
use crate::check::Harm;
use crate::check::{CheckResult, Checks, ClientSummary, CustomCheckSet};
use crate::scenario::Scenario;
use crate::sim::host::{Observer, RunSummary, Session};
use crate::sim::world::LocatedEvent;
use crate::trace::Trace;
use crate::trial::trace_scenario::stamp;
use crate::trial::{CheckMonitor, checks_for};
use tribunal_checks::internal::{RunResults, observe_note, scripted_results};
use tribunal_model::event::canonical::Field as _;
use tribunal_model::internal::{Note, NoteKind};
use tribunal_sim::internal::{RecoveredRun, recover};
use tribunal_trace::internal::{Attachment, read_notes};

/// A run whose scripted part has ended.
pub struct EndedRun<'a> {
    /// The scenario, with the settings that the seed selected.
    pub scenario: &'a Scenario,
    pub seed: u64,
    pub summary: RunSummary,
    pub checks: Checks,
    pub custom_results: Vec<CheckResult>,
    /// The run itself, unless it gets no recovery phase.
    pub session: Option<Session>,
}

impl EndedRun<'_> {
    /// Runs the recovery phase and evaluates the run. If the outcome needs the events of the phase,
    /// they are passed to `record`. The outcome has neither a hash nor a trace.
    #[must_use]
    pub fn conclude(self, record: Option<Observer<'_>>) -> Outcome {
        self.conclude_with(CustomCheckSet::default(), record).0
    }

    /// Like [`EndedRun::conclude`], with a test's own checks, which have seen the scripted part.
    /// Also returns the number of events in the recovery phase.
    pub(super) fn conclude_with(
        mut self,
        custom: CustomCheckSet<'_>,
        record: Option<Observer<'_>>,
    ) -> (Outcome, u64) {
        let mut events = Vec::new();
        let mut monitor = CheckMonitor::new(&mut self.checks).with_custom(custom, self.scenario);
        let recovered = self.session.take().map_or_else(RecoveredRun::default, |session| {
            let kept = record.is_some().then_some(&mut events);
            recover(session, self.scenario, self.seed, &mut monitor, kept)
        });
        self.custom_results.extend(monitor.into_custom_results());
        (self.evaluate(&events, recovered.notes, record), recovered.events)
    }

    fn evaluate(
        &self,
        events: &[LocatedEvent],
        mut notes: Vec<Note>,
        record: Option<Observer<'_>>,
    ) -> Outcome {
        let whole = RunResults::new(&self.checks);
        let services = ServiceCode::Provided(&[]);
        let Some(scripted) = scripted_results(&self.checks) else {
            return self.outcome(whole, &Recovery::not_tested(&self.checks), services);
        };
        let recovery = Recovery::new(self.scenario, &self.checks, scripted, &whole);
        let scripted = RunResults { notes: whole.notes.clone(), ..scripted.clone() };
        let mut scripted = self.outcome(scripted, &recovery, services);
        let mut whole = self.outcome(whole, &recovery, services);
        let evidence = recovery.guarantees.iter().map(|it| &it.evidence);
        let evidence = evidence.chain(&whole.verdict.evidence).flat_map(|it| &it.steps);
        let violations = recovery.guarantees.iter().map(|it| &it.step);
        let violations = violations.chain(self.custom_results.iter().map(|it| &it.step));
        let mut steps = evidence.chain(violations.flatten());
        let is_violated_later = steps.any(|step| u64::from(step.0) >= self.summary.events);
        let is_duplicated_later = whole.stored_again > 0 && scripted.stored_again == 0;
        let is_lost_later = whole.lost_records != scripted.lost_records;
        if !is_violated_later
            && !is_duplicated_later
            && !is_lost_later
            && !shows_more(&whole.verdict, &scripted.verdict)
        {
            notes.retain(|note| u64::from(note.step.0) < self.summary.events);
            scripted.verdict.recovery.notes = notes;
            return scripted;
        }
        if let Some(record) = record {
            events.iter().for_each(|(event, source)| record(event, source));
        }
        whole.verdict.recovery.notes = notes;
        whole
    }

    pub(super) fn outcome(
        &self,
        mut results: RunResults,
        recovery: &Recovery,
        services: ServiceCode<'_>,
    ) -> Outcome {
        results.report.results.extend_from_slice(&self.custom_results);
        recovery.complete_results(&mut results.report.results);
        let evidence = RunEvidence {
            summary: Some(&self.summary),
            services,
            ..evidence(self.scenario, &results, recovery)
        };
        let mut verdict = Verdict::from_run(&evidence);
        verdict.add_property_notes(results.notes);
        let outcome = Outcome {
            seed: self.seed,
            summary: self.summary.clone(),
            hash: 0,
            checks: results.report.results,
            counts: results.counts,
            lost_records: results.lost_records,
            stored_again: results.duplicate_records,
            idle_times: results.idle_times,
            account: Some(results.client_summary),
            trace: None,
            scenario: None,
            verdict: Verdict::default(),
            met: None,
            marks: Vec::new(),
            miscounts: count_mismatches(self.scenario, &results.counts),
            warnings: Vec::new(),
        };
        outcome.with_verdict(verdict)
    }
}

/// Returns whether the recovery phase has revealed something that decides the verdict or its label.
fn shows_more(whole: &Verdict, scripted: &Verdict) -> bool {
    let only_in = |one: &Verdict, other: &Verdict| -> Vec<Harm> {
        let known = other.failures();
        let mut own = one.failures();
        own.retain(|own| {
            let identity = |finding: &Finding| (finding.check, finding.key(), finding.is_count());
            known.iter().all(|known| identity(known) != identity(own))
        });
        own.into_iter().map(|failure| failure.key().harm).collect()
    };
    let known_bugs = |verdict: &Verdict| {
        verdict.excused().iter().filter(|(reason, _)| reason.known_bug().is_some()).count()
    };
    // While the phase waits for a stuck consumer, retention can delete that consumer's records.
    let is_stuck = whole.recovery.status == RecoveryStatus::Stuck;
    let is_news = |kind: &Harm| !(kind.is_error_in_test() || (is_stuck && *kind == Harm::Skipped));
    whole.is_unrecovered()
        || known_bugs(whole) > known_bugs(scripted)
        || only_in(whole, scripted).iter().any(is_news)
        || only_in(scripted, whole).contains(&Harm::MissingViolation)
}

fn evidence<'a>(
    scenario: &'a Scenario,
    results: &'a RunResults,
    recovery: &'a Recovery,
) -> RunEvidence<'a> {
    RunEvidence {
        scenario,
        checks: &results.report.results,
        violations: &results.report.violations,
        open_questions: &results.report.open_questions,
        counts: &results.counts,
        account: &results.client_summary,
        names: &results.names,
        summary: None,
        services: ServiceCode::Recorded,
        recovery,
    }
}

/// Adds to a new trace what its verdict depends on besides its events.
#[must_use]
pub fn seal(trace: Trace, scenario: &Scenario, verdict: &Verdict) -> Trace {
    let mut trace = stamp(trace, scenario);
    verdict.recovery.save(&mut trace);
    trace
}

/// Returns the notes of a trace that the checks need, in the order of their steps.
fn checked_notes(trace: &Trace) -> Vec<Note> {
    read_notes(trace, NoteKind::FinalRead)
}

/// Returns the reason why a trace's verdict or recovery result cannot be decoded. Without it, the
/// trace could pass although its run has failed.
pub fn verify_attachments(trace: &Trace) -> Result<(), String> {
    Verdict::decode_stored(trace).map_err(|error| Attachment::Verdict.damage(&error))?;
    let recovery = Attachment::Recovery.read(trace).map(|bytes| Recovery::take(&mut &*bytes));
    recovery.transpose().map(drop).map_err(|error| Attachment::Recovery.damage(&error))
}

impl Verdict {
    /// Evaluates a saved trace of `scenario`. Also returns the results of the checks and the client
    /// summary.
    #[must_use]
    pub fn from_trace(
        scenario: &Scenario,
        trace: &Trace,
    ) -> (Self, Vec<CheckResult>, ClientSummary) {
        let scenario = &scenario.for_seed(trace.run().map_or(scenario.seed, |run| run.seed));
        let (verdict, checks, client_summary) = Self::from_events(scenario, trace);
        (verdict.for_recording(scenario, trace), checks, client_summary)
    }

    /// Like [`Verdict::from_trace`], but evaluates no application and no stored verdict.
    pub(super) fn from_events(
        scenario: &Scenario,
        trace: &Trace,
    ) -> (Self, Vec<CheckResult>, ClientSummary) {
        let scenario = &scenario.for_seed(trace.run().map_or(scenario.seed, |run| run.seed));
        let mut checks = checks_for(scenario);
        checks.enable_client_summary();
        let notes = checked_notes(trace);
        let mut pending = notes.iter().peekable();
        for event in &trace.events {
            while let Some(note) = pending.next_if(|note| note.step <= event.step) {
                observe_note(&mut checks, note);
            }
            checks.observe(event);
        }
        let mut results = RunResults::new(&checks);
        let mut recovery = match scripted_results(&checks) {
            Some(scripted) => Recovery::new(scenario, &checks, scripted, &results),
            None => Recovery::from_trace(trace, &checks)
                .unwrap_or_else(|| Recovery::not_tested(&checks)),
        };
        recovery.notes = notes;
        recovery.complete_results(&mut results.report.results);
        let evidence = evidence(scenario, &results, &recovery);
        let verdict = Self::from_run(&evidence);
        (verdict, results.report.results, results.client_summary)
    }
}
