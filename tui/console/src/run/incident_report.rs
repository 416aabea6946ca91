//! Prints the incidents of a run.

use tribunal_core::check::{Impact, ImpactEntry};
use tribunal_core::event::counted;
use tribunal_core::scenario::Scenario;
use tribunal_core::time::Duration;
use tribunal_core::trace::internal::CommandLine;
use tribunal_core::trace::narration::capitalized;
use tribunal_core::trial::diagnosis::{Diagnosis, Experiments, Incident};
use tribunal_core::trial::verdict::{RecoveryStatus, Standing};

use super::page::{Page, Rank};
use super::printer::{Color, Printer};
use crate::files::quoted;
use crate::output;
use crate::problem::Problem;
use crate::progress::ProgressBar;
use crate::verdict::{add_clients, add_recovery};
use tribunal_core::check::Harm;
use tribunal_core::internal::{Label, Report, RowKind};

/// The number of incidents that `explain` prints without `--all`.
const EXPLAINED_MAX: usize = 5;

/// The number of entries that an error lists.
const NAMES_MAX: usize = 12;

/// The number of events that the experiments of `run` may simulate by default.
const RUN_BUDGET: u64 = Experiments::DEFAULT_BUDGET / 2;

/// The limit for the experiments of a report.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub enum Budget {
    Events(u64),
    /// A fixed number of events for a failure, or for harm to the records of a scripted run, and
    /// nothing otherwise. The value has no effect.
    Default(Duration),
}

impl Budget {
    /// Returns the number of events that the experiments for the incident `shown` may simulate.
    #[allow(clippy::disallowed_methods, reason = "the variable affects no run")]
    pub(crate) fn events(
        self,
        scenario: &Scenario,
        diagnosis: &Diagnosis,
        shown: Option<&Incident>,
    ) -> u64 {
        // An exhibit is about a failure even if it violates no check.
        let has_failure = !scenario.fixed_by.is_empty()
            || diagnosis.leading().is_some_and(|it| it.standing < Standing::Allowed);
        // Almost every fault causes a wait, and a run that has nothing worse should be quick.
        let entry = shown.and_then(|incident| incident.entry(&diagnosis.impact));
        let harms_records =
            scenario.chaos.is_none() && entry.is_some_and(|entry| !entry.kind.is_time());
        let is_lesson = !scenario.guide.is_empty();
        let millis =
            std::env::var("TRIBUNAL_EXPERIMENTS_MS").ok().and_then(|it| it.parse::<u32>().ok());
        let limit = millis.map_or(RUN_BUDGET, |millis| u64::from(millis) * 800);
        match self {
            Self::Events(events) => events,
            Self::Default(_) if is_lesson => limit.min(Experiments::LESSON_BUDGET),
            Self::Default(_) if has_failure || harms_records => {
                limit.min(Experiments::DEFAULT_BUDGET)
            }
            Self::Default(_) => 0,
        }
    }
}

/// Finds the entry that `--harm` names.
pub fn find_entry<'a>(impact: &'a Impact, name: &str) -> Result<ImpactEntry<'a>, Problem> {
    impact.find(name).ok_or_else(|| {
        let names = Vec::from_iter(impact.entries().iter().take(NAMES_MAX).map(ImpactEntry::name));
        let help = match names.as_slice() {
            [] => "no client was harmed, so remove --harm".to_owned(),
            _ => format!("use a client, a kind of harm or both: {}", names.join(", ")),
        };
        Problem::with_help(format!("the run has no harm named `{name}`"), help)
    })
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
    /// Prints the harm to each client, the incidents with their steps and experiments, and the
    /// result. If the run did not pass, the deciding finding comes first, as in the report of `run`.
    pub fn print_details(&self, lists_all: bool) -> Result<(), Problem> {
        self.print_harm(None, lists_all)
    }

    /// Like [`IncidentReport::print_details`], but `harm` can select one entry, as `--harm` does.
    pub fn print_harm(&self, harm: Option<&str>, lists_all: bool) -> Result<(), Problem> {
        let printer = Printer::stdout();
        let impact = &self.diagnosis.impact;
        let wanted = harm.map(|name| find_entry(impact, name)).transpose()?;
        let mut page = Page::default();
        add_clients(&mut page, impact, !lists_all);
        page.blank();
        page.print(&printer, false)?;
        let deciding =
            self.diagnosis.findings.first().filter(|it| it.standing < Standing::Expected);
        let failure = deciding.filter(|it| it.standing == Standing::Fails);
        if let Some(failure) = failure.filter(|_| self.diagnosis.leading().is_none()) {
            printer.row(Color::Bad, "Problem: ", &output::escape_line(&failure.detail))?;
            output::line("")?;
        }
        let mut page = Page::default();
        match wanted.map(|entry| (entry, self.diagnosis.for_entry(&entry))) {
            None => self.print_incidents(lists_all)?,
            Some((_, Some(incident))) => {
                self.add_incident(&mut page, &self.tested(incident, &mut None));
            }
            Some((entry, None)) => self.add_unexplained(&mut page, &entry),
        }
        page.blank();
        let recovery = self.diagnosis.ending.as_ref().map(|(_, recovery)| recovery);
        if let Some(recovery) =
            recovery.filter(|recovery| recovery.status != RecoveryStatus::Complete)
        {
            add_recovery(&mut page, &recovery.to_string());
        }
        page.print(&printer, false)?;
        let color = match (failure, deciding) {
            (Some(_), _) => Color::Bad,
            (None, Some(_)) => Color::Warning,
            (None, None) => Color::Plain,
        };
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
            self.add_incident(&mut page, &self.tested(incident, &mut experiments));
            page.print(&Printer::stdout(), false)?;
            printed += 1;
        }
        let rest = self.diagnosis.incidents.len() - printed + self.diagnosis.omitted;
        let hint = if lists_all { "" } else { " Add --all for more." };
        let text = format!("\nThe run had {}.{hint}", counted(rest, "smaller incident"));
        Printer::stdout().text(Color::Faint, if rest > 0 { &text } else { "" })
    }

    /// Prints the first incident with its experiments. Returns whether a fix was found to work.
    pub fn print_summary(&self, shows_steps: bool) -> Result<bool, Problem> {
        let Some(first) = self.diagnosis.incidents.first() else { return Ok(false) };
        let (mut page, mut incident) = (Page::default(), self.tested(first, &mut None));
        incident.timeline.retain(|_| shows_steps);
        page.blank();
        self.add_incident(&mut page, &incident);
        self.add_rest(&mut page, Some(first));
        page.print(&Printer::stdout(), false)?;
        Ok(incident.fix.is_some_and(|fix| fix.seeds > 0))
    }

    /// Returns what happened to the clients, if the leading incident is a violation in the cluster.
    fn client_harm(&self) -> Option<&Incident> {
        let leading = self.diagnosis.leading().filter(|it| it.kind == Harm::Inconsistent)?;
        let mut incidents = self.diagnosis.incidents.iter();
        incidents
            .find(|it| it.kind != Harm::Inconsistent && it.kind < Harm::NeverDeleted)
            .filter(|_| self.diagnosis.finding(leading).is_none_or(|finding| finding.records == 0))
    }

    /// Returns the incident that a short report explains. If the scripted faults of an older release
    /// break an invariant that this release never had, the harm to the clients matters more.
    pub(super) fn main_incident(&self) -> Option<&Incident> {
        let leading = self.diagnosis.leading()?;
        let is_incidental = self.scenario.chaos.is_none()
            && self.scenario.cluster.release.is_some()
            && leading.standing == Standing::Fails
            && leading.has_hypothesis();
        self.client_harm().filter(|_| is_incidental).or(Some(leading))
    }

    /// Says how to get the explanations besides that of `shown`.
    pub(super) fn add_rest(&self, page: &mut Page, shown: Option<&Incident>) {
        let Diagnosis { impact, incidents, omitted, .. } = self.diagnosis;
        let finding = shown.and_then(|shown| self.diagnosis.finding(shown));
        let violated = finding.map(|finding| finding.harm);
        let is_other = |entry: &ImpactEntry<'_>| {
            let own = self.diagnosis.for_entry(entry).filter(|_| violated != Some(entry.kind));
            own.is_some_and(|own| {
                shown.is_none_or(|shown| !std::ptr::eq(own, shown) && !shown.explains(entry))
            })
        };
        let text = match impact.entries().into_iter().find(is_other) {
            Some(entry) => {
                format!("To explain another harm, add --harm {}.", quoted(&entry.name()))
            }
            None if incidents.len() + omitted > shown.iter().len() => {
                "For the smaller incidents, use tribunal explain.".to_owned()
            }
            None => return,
        };
        page.row(Rank::Required, Color::Faint, "", &text);
    }

    /// States a harm for which the diagnosis has no incident.
    pub(super) fn add_unexplained(&self, page: &mut Page, entry: &ImpactEntry<'_>) {
        page.row(Rank::Required, Color::Bad, "", &format!("{}.", capitalized(&entry.to_string())));
        let text = format!(
            "No event of the first {} explains this. To include what followed the end of the run, \
             raise its duration.",
            self.scenario.duration
        );
        page.labeled(Rank::Required, Label::Note.name(), &text);
    }

    pub(super) fn tested(&self, incident: &Incident, shared: &mut Option<Experiments>) -> Incident {
        let (progress, mut incident) = (ProgressBar::new(self.budget > 0), incident.clone());
        progress.describe("rerunning to test the trigger and the fix (--budget 0 skips this)");
        shared
            .get_or_insert_with(|| Experiments::new(self.scenario, self.diagnosis, self.budget))
            .test(&mut incident);
        incident
    }

    pub(super) fn add_incident(&self, page: &mut Page, incident: &Incident) {
        page.row(Rank::Required, Color::Bad, "", &incident.symptom);
        let report = Report::new(incident);
        page.report(&report.detail);
        page.report(&report.steps);
        page.report(&report.cause);
        let has_faults = !self.scenario.faults.is_empty() || self.scenario.chaos.is_some();
        if has_faults {
            page.report(&report.trigger);
        }
        self.add_remedy(page, incident, &report);
        page.report(&report.repair);
        let is_open = incident.standing < Standing::Expected
            || incident.has_hypothesis()
            || incident.fix.as_ref().is_some_and(|fix| !fix.is_confirmed())
            || incident.repair.as_ref().is_some_and(|repair| !repair.is_confirmed);
        if self.budget == 0 && incident.fix.as_ref().is_some_and(|fix| fix.seeds == 0) {
            page.labeled(
                Rank::Useful,
                "More",
                "To test this advice in reruns, use tribunal explain.",
            );
        } else if incident.needs_budget && is_open {
            let budget = self.budget.saturating_mul(4).max(Experiments::DEFAULT_BUDGET);
            page.labeled(
                Rank::Required,
                "More",
                &format!("To continue the experiments, add --budget {budget}."),
            );
        }
    }

    fn add_remedy(&self, page: &mut Page, incident: &Incident, report: &Report) {
        // The remedy that a scenario states applies only to its own settings and expected violation.
        let Scenario { fixed_by, settings, .. } = self.scenario;
        if incident.fix.is_none()
            && incident.check.is_some()
            && settings.is_empty()
            && !fixed_by.is_empty()
        {
            return page.labeled(Rank::Required, Label::Advice.name(), fixed_by);
        }
        for row in &report.remedy {
            page.report(std::slice::from_ref(row));
            if let (RowKind::Remedy(settings), Some(command)) = (&row.kind, self.command) {
                page.command(
                    Rank::Required,
                    &" ".repeat(11),
                    &command.clone().with_settings(settings).to_string(),
                );
            }
        }
    }
}
