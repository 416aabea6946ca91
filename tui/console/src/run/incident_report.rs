//! Prints the incidents of a run.

use tribunal_core::check::{Harm, check_info};
use tribunal_core::event::counted;
use tribunal_core::scenario::Scenario;
use tribunal_core::time::Duration;
use tribunal_core::trace::internal::CommandLine;
use tribunal_core::trace::narration::timeline::TimelineLine;
use tribunal_core::trial::diagnosis::{Diagnosis, Experiments, Incident, IncidentKind, Trigger};
use tribunal_core::trial::verdict::Standing;

use super::page::{Page, Rank};
use super::printer::{Color, Printer};
use crate::output;
use crate::problem::Problem;
use crate::progress::ProgressBar;
use crate::stopwatch::Stopwatch;
use crate::verdict::add_outcome_lines;

/// The number of incidents that `explain` prints without `--all`.
const EXPLAINED_MAX: usize = 5;
/// The number of final steps that a short report prefers to its warnings and commands.
const KEY_STEPS: usize = 3;

/// The time for the default experiments of `run`. A rerun cannot be interrupted, so this time leaves
/// a margin below the documented 3 s.
const TIME_LIMIT: Duration = Duration::from_millis(2_500);

/// The limit for the experiments of a report.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub enum Budget {
    Events(u64),
    /// A few seconds for a failure, and nothing otherwise. The value is the time that the run took.
    Default(Duration),
}

impl Budget {
    /// Returns the experiments and the number of events that they may simulate.
    #[allow(clippy::disallowed_methods, reason = "the variable affects no run")]
    pub(super) fn experiments(
        self,
        scenario: &Scenario,
        diagnosis: &Diagnosis,
    ) -> (Experiments, u64) {
        static CLOCK: std::sync::LazyLock<Stopwatch> = std::sync::LazyLock::new(Stopwatch::start);
        // An exhibit is about a failure even if it violates no check.
        let has_failure = !scenario.fixed_by.is_empty()
            || diagnosis.leading().is_some_and(|it| it.standing < Standing::Allowed);
        let events = match self {
            Self::Events(events) => events,
            Self::Default(_) if !has_failure => 0,
            Self::Default(_) if scenario.guide.is_empty() => Experiments::DEFAULT_BUDGET,
            Self::Default(_) => Experiments::LESSON_BUDGET,
        };
        let experiments = Experiments::new(scenario, diagnosis, events);
        let Self::Default(run_time) = self else { return (experiments, events) };
        let limit =
            std::env::var("TRIBUNAL_EXPERIMENTS_MS").ok().and_then(|it| it.parse::<u32>().ok());
        let limit = limit.map_or(TIME_LIMIT, |millis| Duration::from_millis(millis.into()));
        (experiments.within(limit, run_time, || CLOCK.elapsed()), events)
    }
}

pub struct IncidentReport<'a> {
    pub scenario: &'a Scenario,
    pub diagnosis: &'a Diagnosis,
    /// The number of events that the experiments may simulate.
    pub budget: u64,
    /// The command that repeats the run, to which a fix adds its settings.
    pub command: Option<&'a CommandLine>,
}

impl IncidentReport<'_> {
    /// Prints the incidents with their steps and experiments, and the lines for the records and the
    /// recovery. If the run did not pass, the report begins with the deciding finding and ends with
    /// the verdict, as that of `run` does.
    pub fn print_details(&self, lists_all: bool) -> Result<(), Problem> {
        let printer = Printer::stdout();
        let deciding =
            self.diagnosis.findings.first().filter(|it| it.standing < Standing::Expected);
        let failure = deciding.filter(|it| it.standing == Standing::Fails);
        if let Some(failure) = failure.filter(|_| self.diagnosis.leading().is_none()) {
            printer.row(Color::Bad, "Problem: ", &output::escape_line(&failure.detail))?;
            output::line("")?;
        }
        self.print_incidents(lists_all)?;
        if let Some((records, recovery)) = &self.diagnosis.ending {
            let mut page = Page::default();
            page.blank();
            add_outcome_lines(&mut page, records, &recovery.to_string());
            page.print(&printer, false)?;
        }
        if deciding.is_none() {
            return Ok(());
        }
        let color = if failure.is_some() { Color::Bad } else { Color::Warning };
        printer.row(color, "", &format!("{}.", self.diagnosis.conclusion))
    }

    fn print_incidents(&self, lists_all: bool) -> Result<(), Problem> {
        if self.diagnosis.incidents.is_empty() {
            return output::line(
                "No incident of a known kind was found. Use `tribunal run` for the checks, or \
                 --step to explain one event.",
            );
        }
        let mut seen = std::collections::BTreeSet::new();
        let is_listed = |it: &&Incident| {
            lists_all
                || (seen.insert((it.kind, it.subject.clone(), it.cause().to_owned()))
                    && seen.len() <= EXPLAINED_MAX)
        };
        let (mut experiments, mut printed) = (None, 0);
        for incident in self.diagnosis.incidents.iter().filter(is_listed) {
            let mut page = Page::default();
            if printed > 0 {
                page.blank();
            }
            self.add_incident(&mut page, &self.tested(incident, &mut experiments), false);
            page.print(&Printer::stdout(), false)?;
            printed += 1;
        }
        let hint = if lists_all { "" } else { " (--all prints more)" };
        Printer::stdout().text(Color::Faint, &self.rest(printed, hint).unwrap_or_default())
    }

    /// Prints the first incident with its experiments. Returns whether a fix was found to work.
    pub fn print_summary(&self, shows_steps: bool) -> Result<bool, Problem> {
        self.print_first(shows_steps, None)
    }

    pub(super) fn print_first(
        &self,
        shows_steps: bool,
        mut experiments: Option<Experiments>,
    ) -> Result<bool, Problem> {
        let Some(first) = self.diagnosis.incidents.first() else { return Ok(false) };
        let (mut page, mut incident) = (Page::default(), self.tested(first, &mut experiments));
        incident.timeline.retain(|_| shows_steps);
        page.blank();
        self.add_incident(&mut page, &incident, false);
        self.add_rest(&mut page, 1);
        page.print(&Printer::stdout(), false)?;
        Ok(incident.fix.is_some_and(|fix| fix.seeds > 0))
    }

    pub(super) fn add_rest(&self, page: &mut Page, mut printed: usize) {
        // A violation inside the cluster must not hide what happened to the clients.
        if self.diagnosis.leading().is_some_and(|it| {
            it.kind == IncidentKind::Violation
                && self.diagnosis.finding(it).is_none_or(|finding| finding.records == 0)
        }) && let Some(other) = self
            .diagnosis
            .incidents
            .iter()
            .find(|it| it.kind != IncidentKind::Violation && it.kind <= IncidentKind::NoLeader)
        {
            page.row(Rank::Required, Color::Plain, "Also: ", &other.symptom);
            printed += 1;
        }
        if let Some(rest) = self.rest(printed, " (see tribunal explain)") {
            page.row(Rank::Required, Color::Faint, "", &rest);
        }
    }

    fn rest(&self, printed: usize, hint: &str) -> Option<String> {
        let rest = self.diagnosis.incidents.len().saturating_sub(printed) + self.diagnosis.omitted;
        (rest > 0).then(|| format!("… {}{hint}", counted(rest, "more incident")))
    }

    pub(super) fn tested(&self, incident: &Incident, shared: &mut Option<Experiments>) -> Incident {
        let (progress, mut incident) = (ProgressBar::new(self.budget > 0), incident.clone());
        progress.describe("rerunning to test the trigger and the fix (--budget 0 skips this)");
        shared
            .get_or_insert_with(|| Experiments::new(self.scenario, self.diagnosis, self.budget))
            .test(&mut incident);
        incident
    }

    pub(super) fn add_incident(&self, page: &mut Page, incident: &Incident, is_short: bool) {
        page.row(Rank::Required, Color::Bad, "", &incident.symptom);
        let finding = self.diagnosis.finding(incident).filter(|it| it.harm != Harm::Lost);
        if let Some(check) = incident.check.and_then(check_info) {
            if incident.kind == IncidentKind::Violation {
                page.labeled(Rank::Useful, "Expected", check.sentence);
            } else if let Some(finding) = finding {
                page.labeled(
                    Rank::Required,
                    "Check",
                    &format!("{}: {}", check.name, finding.detail),
                );
            }
        }
        add_steps(page, &incident.timeline);
        for (label, text) in incident.cause_rows(is_short) {
            page.labeled(Rank::Required, label, &text);
        }
        let has_faults = !self.scenario.faults.is_empty() || self.scenario.chaos.is_some();
        if has_faults && incident.trigger != Trigger::NotConfirmed {
            for (label, text) in incident.trigger_rows() {
                page.labeled(
                    if label.is_empty() { Rank::Extra } else { Rank::Useful },
                    label,
                    &text,
                );
            }
        }
        self.add_fix(page, incident);
        for (label, text) in incident.repair_rows() {
            match label {
                "" => page.command(Rank::Required, &" ".repeat(11), &text),
                _ => page.labeled(Rank::Required, label, &text),
            }
        }
        let is_open = incident.standing < Standing::Expected
            || incident.has_hypothesis()
            || incident.fix.as_ref().is_some_and(|fix| !fix.is_confirmed())
            || incident.repair.as_ref().is_some_and(|repair| !repair.is_confirmed);
        if incident.needs_budget && is_open {
            let budget = self.budget.saturating_mul(4).max(Experiments::DEFAULT_BUDGET);
            page.labeled(
                Rank::Required,
                "More",
                &format!("To continue the experiments, add --budget {budget}."),
            );
        }
    }

    fn add_fix(&self, page: &mut Page, incident: &Incident) {
        // The fix that a scenario states applies only to its own settings and expected violation.
        let Scenario { fixed_by, settings, .. } = self.scenario;
        if incident.fix.is_none()
            && incident.check.is_some()
            && settings.is_empty()
            && !fixed_by.is_empty()
        {
            return page.labeled(Rank::Required, "Fix", fixed_by);
        }
        for (label, text) in incident.fix_rows() {
            page.labeled(if label == "Cost" { Rank::Useful } else { Rank::Required }, label, &text);
            if let ("Fix" | "Option", Some(command), Some(fix)) =
                (label, self.command, &incident.fix)
            {
                page.command(
                    Rank::Useful,
                    &" ".repeat(11),
                    &command.clone().with_settings(&fix.settings).to_string(),
                );
            }
        }
    }
}

pub(super) fn add_steps(page: &mut Page, lines: &[TimelineLine]) {
    let width = lines.iter().map(|line| line.subject.chars().count()).max().unwrap_or(0);
    let time_width = lines.last().map_or(0, |line| line.at.to_string().len());
    for (index, TimelineLine { at, subject, text, mark, .. }) in lines.iter().enumerate() {
        let rank = match index {
            0 => Rank::Required,
            _ if index == 1 || index + KEY_STEPS >= lines.len() => Rank::KeyStep,
            _ => Rank::Step,
        };
        let label = if index == 0 { "Steps" } else { "" };
        let prefix = format!("  {label:<9}{:>time_width$}  {subject:<width$}  ", at.to_string());
        match mark {
            Some(mark) => page.row(rank, Color::for_mark(*mark), &prefix, text),
            None => page.row(rank, Color::Faint, &prefix, &format!("… {text}")),
        }
    }
}
