//! Explains one failure after a search has ended, with its small example or else with its full run.
//! A change is called a fix only if the same search passes with it.

use std::io;

use serde::Serialize;
use tribunal_core::event::counted;
use tribunal_core::internal::{Example, Report, Row, failure_named, test_with_search};
use tribunal_core::scenario::Scenario;
use tribunal_core::scenario::internal::following;
use tribunal_core::time::Duration;
use tribunal_core::trace::internal::{RunReference, Verb};
use tribunal_core::trial::batch::{Batch, Failure};
use tribunal_core::trial::diagnosis::{Diagnosis, Experiments, Incident, Remedy};
use tribunal_serve::json::IncidentJson;

use super::failures::Failures;
use crate::example;
use crate::problem::Problem;
use crate::run::incident_report::Budget;
use crate::run::page::{Page, Rank};
use crate::run::printer::{Color, Printer};

/// The number of events of the largest search that is repeated with a fix.
const REPEATED_MAX: u64 = 10_000_000;

/// A search that has failed, and that can be repeated with a remedy.
pub(super) struct FailedSearch<'a> {
    pub events: u64,
    /// The number of seeds, or `None` for an exhaustive search, whose size depends on the settings.
    pub seeds: Option<u64>,
    /// Returns whether the search passes with a remedy.
    pub passes: &'a dyn Fn(&Remedy) -> bool,
}

#[derive(Debug)]
pub struct SeedIncident {
    seed: u64,
    scenario: Scenario,
    diagnosis: Diagnosis,
    incident: Incident,
    /// Whether the incident is a symptom of the failure, rather than only the most severe incident
    /// of the run.
    matches_failure: bool,
}

/// Returns the failure that the report of a search explains. A failure of the search as a whole, such
/// as a fault that never fired, belongs to no run.
pub(super) fn leading_failure<'a>(scenario: &Scenario, batch: &'a Batch) -> Option<&'a Failure> {
    let failure = Failures::all(Some(scenario), batch).distinct.first()?.shortest;
    batch.lengths.contains_key(&failure.seed).then_some(failure)
}

#[derive(Serialize)]
pub struct SeedIncidentJson<'a> {
    #[serde(flatten)]
    incident: IncidentJson<'a>,
    seed: u64,
    matches_failure: bool,
}

impl SeedIncident {
    /// Diagnoses the first failing run that the report names. Returns `None` if no run failed, or
    /// if that run has no incident.
    pub fn from_batch(scenario: &Scenario, batch: &Batch) -> Option<Self> {
        let failure = leading_failure(scenario, batch)?;
        Self::from_seed(scenario, failure.seed, failure.check)
    }

    /// Diagnoses a run that has failed `check`. Returns `None` if the run has no incident.
    pub(super) fn from_seed(scenario: &Scenario, seed: u64, check: &str) -> Option<Self> {
        let scenario = Scenario::clone(&following(scenario, failure_named(check)));
        let diagnosis = Diagnosis::from_seed(&scenario, seed);
        let matching = diagnosis.for_check(check);
        Some(Self {
            seed,
            incident: matching.or(diagnosis.incidents.first())?.clone(),
            matches_failure: matching.is_some(),
            scenario,
            diagnosis,
        })
    }

    /// Looks for a fix, with at most as many events as the search had.
    pub(super) fn tested(mut self, search: &FailedSearch<'_>) -> Self {
        let FailedSearch { events, passes, .. } = *search;
        if self.matches_failure && events <= REPEATED_MAX {
            let budget = Budget::Default(Duration::ZERO).events(
                &self.scenario,
                &self.diagnosis,
                Some(&self.incident),
            );
            let mut experiments =
                Experiments::new(&self.scenario, &self.diagnosis, budget.min(events));
            test_with_search(&mut experiments, &mut self.incident, Some(passes));
        }
        self
    }

    /// Returns the rows for the cause of the failure, if the incident is one of its symptoms.
    pub(super) fn cause(&self) -> Vec<Row> {
        if self.matches_failure { Report::new(&self.incident).cause } else { Vec::new() }
    }

    pub fn json(&self) -> SeedIncidentJson<'_> {
        SeedIncidentJson {
            incident: IncidentJson::from(&self.incident),
            seed: self.seed,
            matches_failure: self.matches_failure,
        }
    }

    pub fn print(&self) -> Result<(), Problem> {
        let mut page = Page::default();
        self.add_to(&mut page);
        page.print(&Printer::stdout(), false)
    }

    /// Adds the symptom and the cause, if the incident explains the failure.
    pub(super) fn add_to(&self, page: &mut Page) {
        if self.matches_failure && self.incident.mechanism.is_some() {
            let Report { symptom, cause, remedy, .. } = Report::new(&self.incident);
            let is_fixed =
                self.incident.fix.as_ref().is_some_and(|it| it.passes_search == Some(true));
            page.labeled(Rank::Useful, "Symptom", &symptom);
            page.report(&cause);
            if is_fixed {
                page.report(&remedy);
            }
        }
    }
}

/// The small example that a failed search prints.
pub struct ExplainedExample {
    example: Example,
    /// The rows about the example's incident, unless the diagnosis has none for the failure.
    report: Option<Report>,
    saved: io::Result<RunReference>,
}

impl ExplainedExample {
    /// Reduces the run of `failure`, saves the result and confirms its fix. Returns `None` if the run
    /// cannot be reduced.
    pub(super) fn new(
        scenario: &Scenario,
        failure: &Failure,
        jobs: usize,
        search: &FailedSearch<'_>,
    ) -> Option<Self> {
        let example = example::find(scenario, failure.seed, failure.check, jobs)?;
        let saved = example::save(&example, failure.check);
        let diagnosed =
            SeedIncident::from_seed(&example.scenario, example.scenario.seed, failure.check);
        let report = diagnosed.filter(|diagnosed| diagnosed.matches_failure).map(|diagnosed| {
            let incident = test_example(diagnosed, failure.check, example.fix.as_ref(), search);
            Report::for_search(&incident, search.seeds)
        });
        Some(Self { example, report, saved })
    }

    pub(super) fn add_to(&self, page: &mut Page) {
        let Example { size, effect, scenario, .. } = &self.example;
        let heading = match size.faults {
            0 => format!("No fault is needed to {effect}:"),
            1 => format!("One fault is enough to {effect}:"),
            count => format!("{} are enough to {effect}:", counted(count, "fault")),
        };
        page.row(Rank::Required, Color::Bad, "", &heading);
        match &self.report {
            Some(Report { steps, cause, remedy, .. }) => {
                [steps, cause, remedy].into_iter().for_each(|rows| page.report(rows));
            }
            None => page.labeled(Rank::Required, "Problem", &scenario.story),
        }
        if !self.example.is_complete {
            let note = "The reduction was stopped early. To continue it, use tribunal shrink.";
            page.labeled(Rank::Required, "Note", note);
        }
        match &self.saved {
            Ok(run) => page.labeled_command("Watch", &run.command(Verb::Watch).to_string()),
            Err(error) => page.labeled(Rank::Required, "Note", &example::not_saved(error)),
        }
    }
}

/// Tests the cause and the remedies of an example, and repeats the search with its fix.
fn test_example(
    diagnosed: SeedIncident,
    check: &str,
    full_fix: Option<&Remedy>,
    search: &FailedSearch<'_>,
) -> Incident {
    let SeedIncident { scenario, diagnosis, mut incident, .. } = diagnosed;
    let passes = Some(search.passes).filter(|_| search.events <= REPEATED_MAX);
    let budget = if crate::shutdown::is_requested() { 0 } else { Experiments::DEFAULT_BUDGET / 2 };
    let mut experiments = Experiments::new(&scenario, &diagnosis, budget);
    experiments.set_example(&scenario, check);
    test_with_search(&mut experiments, &mut incident, passes);
    let (Some(passes), Some(fix)) = (passes, &mut incident.fix) else { return incident };
    if fix.passes_search.is_none() && fix.seeds > 0 && !fix.only_shortens {
        fix.passes_search = Some(passes(fix));
    }
    // The example may lack some of the clients that need the change.
    if let Some(wider) = full_fix.filter(|wider| wider.settings != fix.settings)
        && fix.passes_search == Some(false)
        && passes(wider)
    {
        *fix = wider.clone();
        (fix.seeds, fix.passes_search) = (1, Some(true));
    }
    if crate::shutdown::is_requested() {
        fix.passes_search = fix.passes_search.filter(|passes| *passes);
    }
    incident
}
