//! Finds out whether a known bug in Kafka causes a failure, by rerunning it with the repairs.
//!
//! A repair changes a run only if the run reaches its code, so halving the list of repairs finds
//! the relevant ones in a few runs. In a long run, any change can avoid a race by chance.
//!
//! Invariant: a bug is named only if its repair removes the failure from the user's run and from
//! the small example of that run. Of several such bugs, the checks must have seen exactly one.
//!
//! Tests: `tests/runs/diagnosis/attribution.rs`.

use std::ops::ControlFlow;

use super::observation::Rerun;
use super::rules::CauseRule;
use super::run::Run;
use super::statement::Statement;
use super::{Incident, Mechanism};
use crate::check::{KnownKafkaBug, Violation, check_info};
use crate::scenario::Scenario;
use crate::trial::shrink::Goal;
use crate::trial::shrink::example::{Example, FailingRun};
use crate::trial::shrink::reducer::Limits;
use crate::trial::verdict::Standing;
use tribunal_model::internal::{KafkaFailure, Repair};

/// The number of events up to which a run without random faults is its own example.
const SMALL_RUN: u64 = 20_000;

const NEW_BUG: &str = "No repair of a known bug removes this failure, so it may be a new bug in \
                       Kafka or in Tribunal. To report it: tribunal book repairs#report-a-new-bug";

/// What the repairs have shown about a failure.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Attribution {
    /// The failure is explained otherwise, or the repairs were not tried.
    NotTested,
    KnownBug(KafkaFailure),
    /// Each of these repairs removes the failure, so some of them do that by chance.
    Undecided(Vec<KafkaFailure>),
    /// No repair removes the failure.
    Unknown,
}

/// A failure that Kafka itself may have caused.
#[derive(Clone, Debug)]
pub(super) struct Suspicion {
    pub check: &'static str,
    standing: Standing,
    /// Whether the run breaks a guarantee that Kafka gives with these settings.
    is_broken_promise: bool,
    /// The known bugs whose events the checks have recognized in the run.
    seen: Vec<KnownKafkaBug>,
}

impl Suspicion {
    /// Returns `None` if the incident fails nothing, or if the user's settings explain it.
    pub fn new(run: &Run<'_>, incident: &Incident) -> Option<Self> {
        let finding = run.findings.get(*incident.findings.first()?)?;
        let is_broken_promise = finding.violation.as_ref().is_some_and(breaks_promise);
        let is_suspect = is_broken_promise
            || incident.mechanism.is_none()
            || !run.verdict.harmful_bugs().is_empty();
        let (check, standing) = (*finding.checks.first()?, finding.standing);
        let is_failure = standing < Standing::Allowed && !finding.harm.is_unmet();
        let seen = run.verdict.violations.iter().filter_map(Violation::known_bug);
        (is_suspect && is_failure).then(|| Self {
            check,
            standing,
            is_broken_promise,
            seen: seen.collect(),
        })
    }

    fn seen_among(&self, failures: &[KafkaFailure]) -> Vec<KafkaFailure> {
        let is_seen = |failure: &&KafkaFailure| {
            let mut pages = self.seen.iter().map(|bug| bug.scenario_name().strip_prefix("found/"));
            failure.page.is_some() && pages.any(|page| page == failure.page)
        };
        failures.iter().filter(is_seen).copied().collect()
    }
}

fn breaks_promise(violation: &Violation) -> bool {
    check_info(violation.check).is_some_and(|info| !info.advisory)
        && (violation.excuse.is_none() || violation.known_bug().is_some())
}

/// The reruns of one failure with repairs.
pub(super) struct RepairSearch<'a> {
    pub suspicion: &'a Suspicion,
    pub rerun: &'a Rerun<'a>,
    /// The number of events that the reruns may still simulate.
    pub budget: u64,
    /// The number of events in the user's run.
    pub size: u64,
}

impl RepairSearch<'_> {
    /// Returns `None` if the budget ends first. `example` is the small example, if it is known.
    pub fn run(&mut self, whole: &Scenario, example: Option<&Scenario>) -> Option<Attribution> {
        let present = whole.repairs;
        let missing = Repair::ALL.iter().filter(|repair| !present.contains(**repair));
        let repairs = Vec::from_iter(missing.map(|repair| repair.failure()));
        if repairs.is_empty() || !self.is_removed(whole, &repairs)? {
            return Some(Attribution::Unknown);
        }
        let reduced = if example.is_none() { self.reduce(whole) } else { None };
        let example = example.or(reduced.as_ref()).unwrap_or(whole);
        // The events of a bug are further evidence, so the bugs that the checks have seen come first.
        let seen = self.confirmed(whole, example, &self.suspicion.seen_among(&repairs))?;
        if let [only] = seen[..] {
            return Some(Attribution::KnownBug(only));
        }
        let confirmed = self.confirmed(whole, example, &repairs)?;
        Some(match confirmed[..] {
            [] => Attribution::Unknown,
            [only] => Attribution::KnownBug(only),
            _ => Attribution::Undecided(confirmed),
        })
    }

    /// Returns each repair that removes the failure from both runs.
    fn confirmed(
        &mut self,
        whole: &Scenario,
        example: &Scenario,
        repairs: &[KafkaFailure],
    ) -> Option<Vec<KafkaFailure>> {
        let mut confirmed = Vec::new();
        for repair in self.effective(example, repairs)? {
            if example.text == whole.text || self.is_removed(whole, &[repair])? {
                confirmed.push(repair);
            }
        }
        Some(confirmed)
    }

    fn reduce(&self, scenario: &Scenario) -> Option<Scenario> {
        if scenario.chaos.is_none() && self.size <= SMALL_RUN {
            return None;
        }
        let replay = |candidate: &Scenario| (self.rerun)(candidate, candidate.seed, None);
        let goal = &Goal::Violated(self.suspicion.check.to_owned());
        let run = FailingRun { scenario, seed: scenario.seed, goal, replay: Some(&replay) };
        let limits = Limits::new(Example::BUDGET.min(self.budget.saturating_mul(3)));
        Some(Example::find(run, limits, &mut |_| ControlFlow::Continue(())).ok()?.scenario)
    }

    /// Returns each repair that removes the failure alone.
    fn effective(
        &mut self,
        scenario: &Scenario,
        repairs: &[KafkaFailure],
    ) -> Option<Vec<KafkaFailure>> {
        if repairs.is_empty() || !self.is_removed(scenario, repairs)? {
            return Some(Vec::new());
        }
        if repairs.len() == 1 {
            return Some(repairs.to_vec());
        }
        let (left, right) = repairs.split_at(repairs.len() / 2);
        Some([self.effective(scenario, left)?, self.effective(scenario, right)?].concat())
    }

    fn is_removed(&mut self, scenario: &Scenario, repairs: &[KafkaFailure]) -> Option<bool> {
        if self.budget == 0 {
            return None;
        }
        let settings = repairs.iter().map(|failure| (failure.repair.to_owned(), "on".to_owned()));
        let changed = scenario.with_settings(&Vec::from_iter(settings)).ok()?;
        let (seed, settings) = (scenario.seed, scenario.settings.clone());
        // The expectation enables some checks, and it applies only to the original settings.
        let changed = Scenario { seed, settings, ..changed.for_seed(seed).into_owned() };
        let outcome = (self.rerun)(&changed, seed, None);
        self.budget = self.budget.saturating_sub(outcome.summary.events.max(1));
        let Suspicion { check, standing, .. } = *self.suspicion;
        Some(!outcome.verdict.findings().iter().any(|finding| {
            finding.checks.contains(&check)
                && finding.standing <= standing.max(Standing::Expected)
                && !finding.harm.is_unmet()
        }))
    }
}

impl Incident {
    /// Returns the repairs that were shown to remove the incident, each of which avoids a failure
    /// of Apache Kafka. A repair is a key in `[variants]`.
    #[must_use]
    pub fn kafka_repairs(&self) -> Vec<&'static str> {
        match &self.attribution {
            Attribution::KnownBug(bug) => vec![bug.repair],
            Attribution::Undecided(bugs) => bugs.iter().map(|bug| bug.repair).collect(),
            Attribution::NotTested | Attribution::Unknown => Vec::new(),
        }
    }

    /// Returns what the repairs have shown if they have not found the cause.
    pub(super) fn attribution_remark(&self) -> Option<String> {
        let is_broken_promise = self.suspicion.as_ref()?.is_broken_promise;
        let is_unexplained = self.mechanism.is_none() && !self.has_hypothesis();
        match &self.attribution {
            Attribution::Undecided(_) => Some(format!(
                "A known Kafka bug may be the cause. Each of these repairs removes the failure: \
                 {}. See tribunal book repairs",
                self.kafka_repairs().join(", ")
            )),
            Attribution::Unknown
                if is_broken_promise && is_unexplained && self.standing == Standing::Fails =>
            {
                Some(NEW_BUG.to_owned())
            }
            _ => None,
        }
    }

    /// Makes a known bug the cause. A setting could only hide it, so no remedy remains.
    pub(super) fn attribute_to(&mut self, bug: KafkaFailure) {
        let clauses = describe(bug)
            .map(|text| Mechanism::new(CauseRule::Other(bug.repair), Statement::quote(text), []));
        let steps = self.mechanism.take().map(|earlier| earlier.steps).unwrap_or_default();
        let cause = clauses.into_iter().reduce(|cause, clause| cause.and(Some(clause)));
        self.mechanism = cause.map(|cause| cause.with_steps(steps));
        self.hypotheses.clear();
        (self.fix, self.repair) = (None, None);
    }
}

fn describe(bug: KafkaFailure) -> [String; 3] {
    let KafkaFailure { repair, description, page, .. } = bug;
    let description = description.replace('`', "");
    let (noun, evidence) = match page {
        Some(page) => {
            ("bug in", format!("It was reproduced on real brokers: tribunal book {page}"))
        }
        None => (
            "behavior of",
            format!("It is unconfirmed on real brokers: tribunal book repairs#{repair}"),
        ),
    };
    [
        format!("A known {noun} Apache Kafka 4.3.0: {description}."),
        evidence,
        format!("To search for other failures, add --set {repair}=on."),
    ]
}
