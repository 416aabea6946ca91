//! Prints the incidents of a run.

use tribunal_core::check::loss::without_setting;
use tribunal_core::check::{Harm, check_info};
use tribunal_core::event::counted;
use tribunal_core::scenario::Scenario;
use tribunal_core::trace::narration::timeline::TimelineLine;
use tribunal_core::trial::diagnosis::{Diagnosis, Experiments, Incident, IncidentKind, Trigger};

use super::page::{Page, Rank};
use super::printer::{Color, Printer};
use crate::output;
use crate::problem::Problem;
use crate::progress::ProgressBar;

/// The number of incidents that `explain` prints without `--all`.
const EXPLAINED_MAX: usize = 5;
/// The number of final steps that a short report prefers to its warnings and commands.
const KEY_STEPS: usize = 3;

pub struct DiagnosisReport<'a> {
    pub scenario: &'a Scenario,
    pub diagnosis: &'a Diagnosis,
    /// The number of events that the experiments may simulate.
    pub budget: u64,
    /// The command that repeats the run, to which a fix adds its settings.
    pub command: Option<&'a str>,
}

impl DiagnosisReport<'_> {
    /// Prints the incidents with their steps and experiments.
    pub fn print_details(&self, lists_all: bool) -> Result<(), Problem> {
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
        let hint = if lists_all { "" } else { " (--all prints more)" };
        Printer::stdout().text(Color::Faint, &self.rest(printed, hint).unwrap_or_default())
    }

    /// Prints the first incident with its experiments. Returns whether a fix was found to work.
    pub fn print_summary(&self, shows_steps: bool) -> Result<bool, Problem> {
        let Some(first) = self.diagnosis.incidents.first() else { return Ok(false) };
        let (mut page, mut incident) = (Page::default(), self.tested(first, &mut None));
        incident.timeline.retain(|_| shows_steps);
        page.blank();
        self.add_incident(&mut page, &incident);
        self.add_rest(&mut page, 1);
        page.print(&Printer::stdout(), false)?;
        Ok(incident.fix.is_some_and(|fix| fix.seeds > 0))
    }

    pub(super) fn add_rest(&self, page: &mut Page, printed: usize) {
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

    pub(super) fn add_incident(&self, page: &mut Page, incident: &Incident) {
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
        page.labeled(Rank::Required, "Cause", incident.cause());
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
            page.labeled(if label == "Fix" { Rank::Required } else { Rank::Useful }, label, &text);
            if let ("Fix", Some(command), Some(fix)) = (label, self.command, &incident.fix) {
                let add = |command: String, setting: &String| with_setting(&command, setting);
                page.command(
                    Rank::Useful,
                    &" ".repeat(11),
                    &fix.settings.iter().fold(command.to_owned(), add),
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

fn with_setting(command: &str, setting: &str) -> String {
    let key = setting.split_once('=').map_or(setting, |(key, _)| key);
    let is_plain = setting
        .chars()
        .all(|character| character.is_ascii_alphanumeric() || "=.,-_".contains(character));
    let quoted = shlex::try_quote(setting).ok().filter(|_| !is_plain).unwrap_or(setting.into());
    format!("{} --set {quoted}", without_setting(command, key))
}
