//! Explains what went wrong in a run, and tests the explanation by running the scenario again.
//!
//! `symptoms` collects the incidents. Each incident gets its mechanism from the events of the run,
//! and `experiments` then removes faults to find the trigger and applies the remedies that the
//! mechanism suggests. If no setting explains a failure, `attribution` looks for a known Kafka bug.
//!
//! A wait is explained by the reasons that the state machines have recorded for it (`waits`). A
//! rerun is evaluated by the incident's `measure`, and is never diagnosed. The checker in `claims`
//! removes each `statement` that the trace contradicts.
//!
//! Invariant: a mechanism is reported only together with the events or the experiment that show it.
//! Otherwise, the cause is unknown.
//!
//! Tests: `tests/runs/diagnosis/known_causes.rs`.

#[macro_use]
mod statement;

mod applications;
mod attribution;
mod cases;
mod causes;
mod commits;
mod compaction;
mod experiments;
mod groups;
mod hypotheses;
mod index;
mod losses;
mod mechanism;
mod observation;

mod placement;
mod producers;
mod properties;
mod quorum;
mod read_stalls;
mod reads;
mod rebalances;

mod repairs;
mod repetitions;
pub(crate) mod report;
mod retention;
mod run;
mod sends;
mod shares;
mod stalls;
mod suggestions;
mod symptoms;
mod text;
mod transactions;
mod trigger;

mod measure;
mod period;
pub(crate) mod rules;
pub(crate) mod waits;

use super::claims::{Checker, Claim, Counted};
#[doc(inline)]
pub use super::remedies::Remedy;
use super::verdict::{Finding, Recovery, Standing, Verdict};
use super::{Outcome, Trial};
use crate::check::{ClientImpact, ClientRole, Harm, Impact, ImpactEntry, RecordAccount, Subject};
use crate::event::{Event, Fact, FaultFact, Names};
use crate::ids::Step;
use crate::scenario::Scenario;
use crate::time::Instant;
use crate::trace::Trace;
use crate::trace::excerpt::Selection;
use crate::trace::narration::timeline::{self, FollowedRecord, TimelineLine};
use attribution::{Attribution, Suspicion};
pub use experiments::Experiments;
pub(super) use experiments::SearchAgain;
pub use measure::Measurement;
pub use mechanism::Mechanism;
pub(super) use observation::Rerun;
use period::Period;
pub use repairs::Repair;
use run::Run;
use statement::Statement;
pub use waits::WaitPart;

const INCIDENTS_MAX: usize = 30;

/// The incidents of a run, starting with those that decide its verdict. The others are in the order
/// of the entries of the [`Impact`] that they explain.
///
/// Use [`Diagnosis::tested`] to find the triggers and to confirm the fixes.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Diagnosis {
    pub incidents: Vec<Incident>,
    /// The number of less severe incidents that are not listed.
    pub omitted: usize,
    /// The findings of the verdict, which the incidents explain.
    pub findings: Vec<Finding>,
    /// What the run did to each client.
    pub impact: Impact,
    /// The result line of the verdict.
    pub conclusion: String,
    /// The outcome of the records and of the recovery, unless the run has no recovery phase.
    #[doc(hidden)]
    pub ending: Option<(RecordAccount, Recovery)>,
    /// The claims of the incidents, each with whether it holds.
    claims: Vec<(Claim, bool)>,
    /// The start and the end of each fault.
    fault_events: Vec<Event>,
    names: Names,
    seed: u64,
    event_count: u64,

    /// Whether applications took part, which cannot be run again.
    has_applications: bool,
}

impl Diagnosis {
    /// Finds the incidents in a complete trace of `scenario`. If the trace stores no reasons for
    /// its waits, the run is replayed once.
    #[must_use]
    pub fn from_trace(scenario: &Scenario, trace: &Trace) -> Self {
        let (verdict, checks, summary) = Verdict::from_trace(scenario, trace);
        let seed = trace.run().map_or(scenario.seed, |run| run.seed);
        Self::from_run(
            &Run::new(&scenario.for_seed(seed), trace, (&verdict, &checks, &summary)),
            seed,
        )
    }

    /// Like [`Diagnosis::from_trace`]. If the outcome has no events, the scenario is simulated
    /// again.
    #[must_use]
    pub fn from_outcome(scenario: &Scenario, outcome: &Outcome) -> Self {
        match (&outcome.trace, &outcome.account) {
            (Some(trace), Some(summary)) => {
                let scenario = scenario.for_seed(outcome.seed);
                Self::from_run(
                    &Run::new(&scenario, trace, (&outcome.verdict, &outcome.checks, summary)),
                    outcome.seed,
                )
            }
            (Some(trace), None) => Self::from_trace(scenario, trace),
            (None, _) => Self::from_seed(scenario, outcome.seed),
        }
    }

    /// Simulates one run and finds its incidents.
    #[must_use]
    pub fn from_seed(scenario: &Scenario, seed: u64) -> Self {
        Self::from_outcome(
            scenario,
            &Trial::new(scenario).run_with_excerpt(seed, Selection::default()).0,
        )
    }

    /// Finds the triggers and confirms the fixes by simulating about `budget` events. The most
    /// severe incident is tested first.
    #[must_use]
    pub fn tested(mut self, scenario: &Scenario, budget: u64) -> Self {
        let mut experiments = Experiments::new(scenario, &self, budget);
        self.incidents.iter_mut().for_each(|incident| experiments.test(incident));
        self
    }

    /// Returns the incident that a report begins with. If a finding fails the run, this is the
    /// incident that explains that finding, or `None` if there is no such incident.
    #[must_use]
    pub fn leading(&self) -> Option<&Incident> {
        let has_failed = self.findings.first().is_some_and(|it| it.standing == Standing::Fails);
        self.for_finding(0)
            .filter(|it| it.standing < Standing::Allowed)
            .or(self.incidents.first().filter(|_| !has_failed || self.has_applications))
    }

    /// Returns the finding that gives an incident its standing.
    #[must_use]
    pub fn finding(&self, incident: &Incident) -> Option<&Finding> {
        self.findings.get(*incident.findings.first()?)
    }

    /// Returns the incident that explains the finding with this index.
    #[must_use]
    pub fn for_finding(&self, index: usize) -> Option<&Incident> {
        self.incidents.iter().find(|incident| incident.findings.contains(&index))
    }

    /// Returns the incident that explains the first finding of a check or a rule.
    #[must_use]
    pub fn for_check(&self, check: &str) -> Option<&Incident> {
        self.for_finding(self.findings.iter().position(|it| it.checks.contains(&check))?)
    }

    /// Returns the incident that explains most of an entry of [`Diagnosis::impact`]. An entry has
    /// no incident if its harm occurred only in the recovery phase.
    #[must_use]
    pub fn for_entry(&self, entry: &ImpactEntry<'_>) -> Option<&Incident> {
        let own = self.incidents.iter().find(|incident| incident.explains(entry));
        // The work that a client left unfinished has the same cause as its other harm.
        own.or_else(|| {
            let mut related = self.incidents.iter().filter(|_| entry.kind == Harm::Unread);
            related.find(|incident| incident.subject == entry.client.name)
        })
    }

    /// Returns the claims of the incidents and of their reruns, each with whether it holds.
    pub(crate) fn checked_claims(&self) -> Vec<(Claim, bool)> {
        let reruns = self.incidents.iter().flat_map(|incident| &incident.rerun_claims);
        self.claims.iter().chain(reruns).cloned().collect()
    }

    fn from_run(run: &Run<'_>, seed: u64) -> Self {
        let mut incidents = symptoms::incidents(run, None);
        let has_applications = applications::revise(run, &mut incidents);
        let omitted = symptoms::truncate(&mut incidents, INCIDENTS_MAX);
        incidents.iter_mut().for_each(|incident| incident.complete_breakdown(run));
        let claims = check_claims(run, &mut incidents);
        suggestions::add_untested(run, &mut incidents);
        add_totals(run, &mut incidents);
        for incident in &mut incidents {
            incident.suspicion = Suspicion::new(run, incident);
            incident.repair =
                Repair::for_incident(run, incident).filter(|_| !incident.is_property());
            incident.evidence.extend(run.restarts(&incident.steps()));
            // The latest faults are no evidence for a suspected rule.
            if incident.mechanism.is_none() && !incident.has_hypothesis() {
                incident.evidence.extend(run.latest_faults(incident.period.to));
            }
        }
        // The verdict has no names for random faults.
        let mut names = run.verdict.names.clone();
        run.events
            .iter()
            .filter(|event| matches!(event.fact, Fact::Fault(_)))
            .for_each(|event| names.observe(event));
        incidents.iter_mut().for_each(|incident| incident.describe_steps(run.events, &names));
        let is_edge = |it: &&Event| {
            matches!(
                it.fact,
                Fact::Fault(FaultFact::FaultStruck { .. } | FaultFact::FaultHealed { .. })
            )
        };
        let fault_events = run.events.iter().filter(is_edge).cloned().collect();
        Self {
            claims,
            fault_events,
            names,
            incidents,
            omitted,
            has_applications,
            findings: run.findings.clone(),
            impact: run.verdict.impact().clone(),
            conclusion: run.verdict.conclusion(),
            ending: run.verdict.records.map(|it| (it, run.verdict.recovery.clone())),
            seed,

            event_count: run.events.last().map_or(0, |last| last.step.0.into()),
        }
    }
}

/// Relates an incident to its client's line, if that line has a much larger number.
fn add_totals(run: &Run<'_>, incidents: &mut [Incident]) {
    let has_late_work = run.verdict.recovery.after_run >= period::MIN_WAIT;
    let scope = if has_late_work { ", including the time after the end of the run" } else { "" };
    for entry in run.verdict.impact().entries() {
        let Some(first) = incidents.iter_mut().find(|incident| incident.explains(&entry)) else {
            continue;
        };
        let margin = if entry.kind.is_time() { first.size / 10 + period::MIN_WAIT.0 } else { 0 };
        if first.size + margin < entry.amount && first.kind != Harm::Rebalances {
            first.detail.get_or_insert(format!("In all{scope}, {entry}."));
        }
    }
}

/// Removes the statements whose claims do not hold, and returns all claims with their results.
fn check_claims(run: &Run<'_>, incidents: &mut Vec<Incident>) -> Vec<(Claim, bool)> {
    let no_waits = Default::default();
    let checker = std::cell::LazyCell::new(|| {
        Checker::new(run.scenario, run.trace, run.used_waits().unwrap_or(&no_waits))
    });
    let mut results = Vec::new();
    let mut hold = |claims: &[Claim]| {
        let first = results.len();
        results.extend(claims.iter().map(|claim| (claim.clone(), checker.holds(claim))));
        results.iter().skip(first).all(|(_, holds)| *holds)
    };
    incidents.retain(|incident| hold(incident.statement.claims()));
    for incident in incidents {
        for addition in incident.additions.iter().filter(|it| hold(it.claims())) {
            incident.symptom.extend([" ", addition.text()]);
        }
        incident.mechanism = incident.mechanism.take().and_then(|it| it.checked(&mut hold));
        for part in incident.waited.iter_mut().filter(|part| !hold(&part.claims)) {
            incident.wait_periods.clear();
            *part = WaitPart::unexplained(part.length);
        }
    }
    results
}

/// Returns the harm in a client's line that an incident usually explains.
fn counted_harm(kind: Harm) -> Option<Harm> {
    match kind {
        Harm::StalledWrites | Harm::StalledReads | Harm::Rebalances => Some(Harm::Wait),
        _ => kind.client_name().map(|_| kind),
    }
}

/// A problem that a client experienced.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Incident {
    pub kind: Harm,
    /// The name of the affected client, group, topic or partition.
    pub subject: String,
    /// A sentence that describes what happened.
    pub symptom: String,
    /// What a check has reported, if the incident is a violation.
    pub detail: Option<String>,
    /// The time at which the incident began.
    pub at: Instant,
    /// The few steps that matter, as sentences. If the cause is unknown, these steps are the
    /// evidence.
    pub timeline: Vec<TimelineLine>,
    /// The Kafka rule that led to the symptom, or `None` if the cause is unknown.
    pub mechanism: Option<Mechanism>,
    /// The parts of a wait, with the longest first. They add up to the wait. The list is empty for
    /// other incidents, and if no reason is known.
    pub waited: Vec<WaitPart>,
    /// The periods of a wait in order, each with the phrase of its reason.
    pub(crate) wait_periods: Vec<waits::WaitPeriod>,
    /// The first sentence of the symptom.
    statement: Statement,
    /// The further sentences, which the symptom gets if their claims hold.
    additions: Vec<Statement>,
    /// The occurrences that the size counts, if several incidents can share them.
    counted: Option<Counted>,
    /// The measures of the reruns, each with whether it holds.
    rerun_claims: Vec<(Claim, bool)>,
    /// The number of rebalances in a series.
    occurrences: Option<u64>,
    /// The steps at which the faults of the trigger fired.
    trigger_steps: Vec<Step>,
    pub trigger: Trigger,
    /// The change that prevents the incident in the future.
    pub fix: Option<Remedy>,
    /// The operation that ends the incident now.
    pub repair: Option<Repair>,
    /// Whether a larger budget would allow more experiments.
    pub needs_budget: bool,
    search: Search,
    /// The check that the incident violates, if any.
    pub check: Option<&'static str>,
    /// The standing of the first finding that the incident explains. Any other incident is a note.
    pub standing: Standing,
    /// The indexes of the findings that the incident explains.
    findings: Vec<usize>,
    /// The kind of harm to the subject, and whether the subject is a producer.
    impact_kind: Option<Harm>,
    is_of_producer: bool,
    /// The entry of the run's impact that the incident explains.
    entry: Option<(ClientImpact, Harm)>,
    /// What the subject waited for, if the incident is a wait.
    work: Option<waits::Work>,
    /// The affected partitions and offsets.
    subjects: Vec<Subject>,
    period: Period,
    /// Whether the incident may well be intended, such as a new group that starts at the end of a
    /// log.
    is_minor: bool,
    hypotheses: Vec<hypotheses::Hypothesis>,
    suspicion: Option<Suspicion>,
    attribution: Attribution,
    size: u64,
    /// The steps of all counted events.
    members: Vec<Step>,
    /// The steps that show the symptom.
    evidence: Vec<Step>,
    /// The lost record that the timeline follows.
    record: Option<FollowedRecord>,
}

impl Incident {
    /// Creates an incident. `size` is a number of records or, for a wait, a time in microseconds.
    fn new(
        kind: Harm,
        subject: &str,
        (at, size): (Instant, u64),
        statement: Statement,
        mechanism: Option<Mechanism>,
    ) -> Self {
        let (subject, trigger) = (subject.to_owned(), Trigger::NotConfirmed);
        Self {
            kind,
            subject,
            symptom: statement.text().to_owned(),
            detail: None,
            at,
            timeline: Vec::new(),
            mechanism,
            waited: Vec::new(),
            wait_periods: Vec::new(),
            statement,
            additions: Vec::new(),
            counted: None,
            rerun_claims: Vec::new(),
            members: Vec::new(),
            occurrences: None,
            trigger_steps: Vec::new(),
            trigger,
            fix: None,
            repair: None,
            needs_budget: false,
            search: Search::NotRun,
            size,
            evidence: Vec::new(),
            record: None,
            check: None,
            standing: Standing::Note,
            findings: Vec::new(),
            impact_kind: counted_harm(kind),
            is_of_producer: matches!(
                kind,
                Harm::Lost
                    | Harm::Duplicated
                    | Harm::Reordered
                    | Harm::FailedSends
                    | Harm::StalledWrites
            ),
            entry: None,
            work: None,
            subjects: Vec::new(),
            period: Period::new(at, at),
            is_minor: false,
            hypotheses: Vec::new(),
            suspicion: None,
            attribution: Attribution::NotTested,
        }
    }

    fn lasting(
        kind: Harm,
        subject: &str,
        period: Period,
        statement: Statement,
        mechanism: Option<Mechanism>,
    ) -> Self {
        Self {
            period,
            ..Self::new(kind, subject, (period.from, period.length().0), statement, mechanism)
        }
    }

    fn with_statement(self, statement: Statement) -> Self {
        Self { symptom: statement.text().to_owned(), statement, ..self }
    }

    /// Returns whether the incident explains an entry of its run's impact, or a part of that entry.
    #[must_use]
    pub fn explains(&self, entry: &ImpactEntry<'_>) -> bool {
        self.entry.as_ref().is_some_and(|(client, kind)| {
            (client.role, &client.name, *kind)
                == (entry.client.role, &entry.client.name, entry.kind)
        })
    }

    /// Returns the entry of an impact that the incident explains.
    #[must_use]
    pub fn entry<'a>(&self, impact: &'a Impact) -> Option<ImpactEntry<'a>> {
        let (own, _) = self.entry.as_ref()?;
        let client = impact.client(&own.name, own.role == ClientRole::Producer)?;
        client.entries().find(|entry| self.explains(entry))
    }

    fn is_property(&self) -> bool {
        self.check.is_some_and(|check| crate::check::check_info(check).is_none())
    }

    fn has_rule(&self, rule: rules::CauseRule) -> bool {
        self.mechanism.as_ref().is_some_and(|found| found.has_rule(rule))
    }

    fn with_evidence(mut self, steps: impl IntoIterator<Item = Step>) -> Self {
        self.evidence.extend(steps);
        self
    }

    /// Returns whether an experiment could add to the cause.
    #[doc(hidden)]
    #[must_use]
    pub fn has_hypothesis(&self) -> bool {
        !self.hypotheses.is_empty()
    }

    /// Returns the number of affected records or, for a wait, its length in microseconds.
    #[doc(hidden)]
    #[must_use]
    pub fn size(&self) -> u64 {
        self.size
    }

    /// Returns the number of damaged records, or `None` for an incident of another kind.
    #[must_use]
    pub fn records(&self) -> Option<u64> {
        let is_damage = match self.kind {
            // The extent of a loss in the metadata log is unknown.
            Harm::Lost => !self.subjects.is_empty(),
            Harm::Inconsistent | Harm::Scattered => false,
            kind => kind <= Harm::Reprocessed,
        };
        is_damage.then_some(self.size)
    }

    /// Returns the steps of the timeline, in order.
    #[must_use]
    pub fn steps(&self) -> Vec<Step> {
        let steps = self
            .mechanism
            .iter()
            .flat_map(|mechanism| &mechanism.steps)
            .chain(&self.evidence)
            .chain(&self.trigger_steps);
        steps.copied().collect::<std::collections::BTreeSet<_>>().into_iter().collect()
    }

    fn describe_steps(&mut self, events: &[Event], names: &Names) {
        self.timeline = timeline::for_steps(events, names, &self.steps(), self.record.as_ref());
    }
}

/// How the remedy of an incident was chosen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Search {
    NotRun,
    /// The experiments had this many remedies to try.
    Tried(usize),
    /// Like `Tried`, for a result that the lesson stores.
    Stored(usize),
}

/// The faults that cause an incident.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Trigger {
    /// The run could not be repeated within the budget, or no short list of faults was found.
    NotConfirmed,
    /// The incident occurs with just these faults, and the whole run lacks it if any one of them is
    /// removed. The list is empty if no fault is needed.
    Minimal(Vec<String>),
    /// An application's failure occurs with just these faults, but the budget ended before each of
    /// them was shown to be necessary.
    Sufficient(Vec<String>),
    /// The run lacks the incident if all of these faults are removed.
    Necessary(Vec<String>),
}
