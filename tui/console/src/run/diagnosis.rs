//! Prints the incidents of a run. The symptom and the cause of each incident appear before its experiments start.

use tribunal::check::loss::advice;
use tribunal::event::counted;
use tribunal::trace::narration::timeline::{self, TimelineLine};
use tribunal::trial::diagnosis::{Diagnosis, Experiments, Incident, Remedy, Trigger};

use super::printer::{Color, Printer};
use crate::output;
use crate::problem::Problem;
use crate::source::RecordedRun;

/// The number of incidents, and of faults in a trigger, that are printed without `--all`.
const LISTED_MAX: usize = 5;

fn row(label: &str, text: &str) -> Result<(), Problem> {
    Printer::stdout().row(Color::Plain, &format!("  {label:<9}"), &output::escape_line(text))
}

/// Diagnoses a run, and simulates about `budget` events to test the diagnosis.
pub fn print(run: &RecordedRun, budget: u64, lists_all: bool) -> Result<(), Problem> {
    let mut incidents = Diagnosis::from_trace(&run.scenario, &run.trace).incidents;
    if incidents.is_empty() {
        return output::line(
            "No incident of a known kind was found. Use `tribunal run` for the checks, or --step to explain one event.",
        );
    }
    let limit = if lists_all { usize::MAX } else { LISTED_MAX };
    let mut experiments = Experiments::new(&run.scenario, &run.trace, budget);
    for (index, incident) in incidents.iter_mut().take(limit).enumerate() {
        if index > 0 {
            output::line("")?;
        }
        Printer::stdout().text(Color::Bad, &output::escape_line(&incident.symptom))?;
        print_cause(run, incident)?;
        experiments.test(incident);
        print_trigger(&incident.trigger, limit)?;
        match &incident.fix {
            Some(fix) => print_fix(fix)?,
            None => row("Fix", "No setting that prevents this incident was found.")?,
        }
    }
    if incidents.len() > limit {
        output::line(&format!("\n… {} (--all prints them)", counted(incidents.len() - limit, "less severe incident")))?;
    }
    Ok(())
}

fn print_cause(run: &RecordedRun, incident: &Incident) -> Result<(), Problem> {
    let Some(mechanism) = &incident.mechanism else {
        return row("Cause", "The cause is unknown, because no rule matches the events.");
    };
    row("Cause", &mechanism.explanation)?;
    for (index, TimelineLine { at, subject, text, .. }) in
        timeline::for_steps(&run.trace.events, &run.trace.names(), &mechanism.steps).iter().enumerate()
    {
        row(if index == 0 { "Steps" } else { "" }, &format!("{at}  {subject}: {text}"))?;
    }
    Ok(())
}

fn print_trigger(trigger: &Trigger, limit: usize) -> Result<(), Problem> {
    let (text, faults) = match trigger {
        Trigger::Minimal(faults) if faults.is_empty() => return row("Trigger", "The incident also occurs without any fault."),
        Trigger::Minimal(faults) if faults.len() == 1 => ("The incident occurs with only this fault, and not without it:", faults),
        Trigger::Minimal(faults) => ("The incident occurs with only these faults, and needs each of them:", faults),
        Trigger::Sufficient(faults) => ("These faults are enough. A higher --budget may rule out some of them:", faults),
        _ => return row("Trigger", "The trigger is not confirmed, because the run could not be repeated within --budget."),
    };
    row("Trigger", text)?;
    faults.iter().take(limit).try_for_each(|fault| row("", fault))?;
    if faults.len() > limit {
        row("", &format!("… {} (--all prints them)", counted(faults.len() - limit, "more fault")))?;
    }
    Ok(())
}

fn print_fix(fix: &Remedy) -> Result<(), Problem> {
    let effect = if fix.only_shortens { "at least halves the wait" } else { "prevents the incident" };
    let evidence = match fix.seeds {
        seeds if fix.is_confirmed() => format!("This change {effect} with all {seeds} seeds that were tried."),
        0 => "This fix is not confirmed.".to_owned(),
        seeds => format!("This change {effect} with {}, which is too few to confirm it.", counted(seeds, "seed")),
    };
    let mut action = advice(&fix.settings);
    action.get_mut(..1).into_iter().for_each(str::make_ascii_uppercase);
    row("Fix", &format!("{action}. {evidence}"))?;
    row("Cost", fix.cost)
}
