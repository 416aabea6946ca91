//! Prints the incidents of a run. The symptom of each incident appears before its experiments
//! start.

use tribunal_core::check::loss::without_setting;
use tribunal_core::event::counted;
use tribunal_core::scenario::Scenario;
use tribunal_core::trial::diagnosis::{Diagnosis, Experiments, Incident};

use super::printer::{Color, Printer};
use crate::output;
use crate::problem::Problem;

/// The number of incidents that `explain` prints without `--all`.
const EXPLAINED_MAX: usize = 5;
/// The number of incidents that `run` prints after the worst one.
const SUMMARIZED_MAX: usize = 2;
const INDENT: &str = "           ";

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
        let incidents = &self.diagnosis.incidents;
        if incidents.is_empty() {
            return output::line(
                "No incident of a known kind was found. Use `tribunal run` for the checks, or \
                 --step to explain one event.",
            );
        }
        let (mut experiments, limit) = (None, if lists_all { usize::MAX } else { EXPLAINED_MAX });
        let mut seen = std::collections::BTreeSet::new();
        let is_new = |incident: &&Incident| {
            seen.insert((incident.kind, incident.subject.clone(), incident.cause().to_owned()))
                || lists_all
        };
        let listed: Vec<&Incident> = incidents.iter().filter(is_new).take(limit).collect();
        for (index, &incident) in listed.iter().enumerate() {
            if index > 0 {
                output::line("")?;
            }
            self.print_tested(incident.clone(), &mut experiments, true)?;
        }
        self.print_rest(listed.len(), if lists_all { "" } else { " (--all prints more)" })
    }

    /// Prints the worst incident with its experiments, and the causes of the next few. Returns
    /// whether a fix was found to work.
    pub fn print_summary(&self, shows_steps: bool) -> Result<bool, Problem> {
        let Some((worst, others)) = self.diagnosis.incidents.split_first() else {
            return Ok(false);
        };
        output::line("")?;
        let has_fix = self
            .print_tested(worst.clone(), &mut None, shows_steps)?
            .fix
            .is_some_and(|fix| fix.seeds > 0);
        let mut causes = vec![worst.cause()];
        for incident in others.iter().filter(|incident| incident.mechanism.is_some()) {
            if causes.len() <= SUMMARIZED_MAX
                && !causes.iter().any(|cause| cause.contains(incident.cause()))
            {
                causes.push(incident.cause());
                output::line("")?;
                Printer::stdout().row(Color::Warning, "", &incident.symptom)?;
                print_rows([("Cause", incident.cause().to_owned())])?;
            }
        }
        self.print_rest(causes.len(), " (see tribunal explain)").map(|()| has_fix)
    }

    fn print_rest(&self, printed: usize, hint: &str) -> Result<(), Problem> {
        match self.diagnosis.incidents.len().saturating_sub(printed) + self.diagnosis.omitted {
            0 => Ok(()),
            rest => Printer::stdout()
                .text(Color::Faint, &format!("… {}{hint}", counted(rest, "more incident"))),
        }
    }

    fn print_tested(
        &self,
        mut incident: Incident,
        experiments: &mut Option<Experiments>,
        shows_steps: bool,
    ) -> Result<Incident, Problem> {
        Printer::stdout().row(Color::Bad, "", &incident.symptom)?;
        let print_cause = |incident: &Incident| {
            print_rows([("Cause", incident.cause().to_owned())])?;
            print_rows(incident.step_rows().into_iter().filter(|_| shows_steps))
        };
        let is_final = !incident.has_hypothesis();
        if is_final {
            print_cause(&incident)?;
        }
        experiments
            .get_or_insert_with(|| Experiments::new(self.scenario, self.diagnosis, self.budget))
            .test(&mut incident);
        if !is_final {
            print_cause(&incident)?;
        }
        // A scenario without faults has no trigger to report.
        if !self.scenario.faults.is_empty() || self.scenario.chaos.is_some() {
            print_rows(incident.trigger_rows())?;
        }
        for row in incident.fix_rows() {
            let fix = incident.fix.as_ref().filter(|_| row.0 == "Fix");
            print_rows([row])?;
            if let Some((command, fix)) = self.command.zip(fix) {
                Printer::command(
                    INDENT,
                    &fix.settings.iter().fold(command.to_owned(), |command, setting| {
                        with_setting(&command, setting)
                    }),
                )?;
            }
        }
        Ok(incident)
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

fn print_rows(rows: impl IntoIterator<Item = (&'static str, String)>) -> Result<(), Problem> {
    rows.into_iter().try_for_each(|(label, text)| {
        Printer::stdout().row(Color::Plain, &format!("  {label:<9}"), &text)
    })
}
