//! `tribunal diff` prints the first event at which two traces differ.

use std::path::PathBuf;

use clap::Args;
use tribunal_console::problem::{ExitVerdict, Problem};
use tribunal_console::{output, source};
use tribunal_core::event::{Event, RunFacts};
use tribunal_core::trace::{Trace, diff, line::line};

/// Print the first event at which two traces differ.
#[derive(Args, Debug)]
pub(crate) struct Diff {
    /// The first trace file.
    left: PathBuf,
    /// The second trace file.
    right: PathBuf,
}

impl Diff {
    pub(crate) fn execute(&self) -> Result<ExitVerdict, Problem> {
        let left = source::read_trace(&self.left)?;
        let right = source::read_trace(&self.right)?;
        print(&left, &right)
    }
}

/// Prints the differences between the inputs of the two runs, followed by the first event that
/// differs.
pub(crate) fn print(left: &Trace, right: &Trace) -> Result<ExitVerdict, Problem> {
    let inputs = differing_inputs(left, right);
    for input in &inputs {
        output::line(&output::escape_line(input))?;
    }
    // Skip the first event, which contains the inputs that were compared above.
    let Some(difference) = diff::first_difference(after_first(left), after_first(right)) else {
        output::line(&format!("both traces contain the same {} events", left.events.len()))?;
        return Ok(if inputs.is_empty() { ExitVerdict::Met } else { ExitVerdict::NotMet });
    };
    output::line(&format!("the traces first differ at step {}:", difference.step.0))?;
    for (name, trace, event) in
        [("left ", left, difference.left), ("right", right, difference.right)]
    {
        match event {
            Some(event) => output::line(&format!(
                "  {name} {}",
                line(event, &trace.names(), &trace.events).trim()
            ))?,
            None => output::line(&format!("  {name} (end of trace)"))?,
        }
    }
    Ok(ExitVerdict::NotMet)
}

fn after_first(trace: &Trace) -> &[Event] {
    trace.events.get(1..).unwrap_or_default()
}

fn differing_inputs(left: &Trace, right: &Trace) -> Vec<String> {
    let (Some(a), Some(b)) = (left.run(), right.run()) else { return Vec::new() };
    let mut differences = Vec::new();
    let mut compare = |label: &str, a: String, b: String| {
        if a != b {
            differences.push(format!("{label}: {a} / {b}"));
        }
    };
    compare("scenario", a.scenario.clone(), b.scenario.clone());
    compare("version", a.version.clone(), b.version.clone());
    compare("seed", format!("{:#x}", a.seed), format!("{:#x}", b.seed));
    compare("settings", settings(&a.settings), settings(&b.settings));
    let faults = |run: &RunFacts| Vec::from_iter(run.faults.iter().map(ToString::to_string));
    compare("faults", faults(a).join("; "), faults(b).join("; "));
    compare("pinned choices", a.pins.join("; "), b.pins.join("; "));
    differences
}

fn settings(settings: &[(String, String)]) -> String {
    let all: Vec<_> = settings.iter().map(|(key, value)| format!("{key}={value}")).collect();
    if all.is_empty() { "none".to_owned() } else { all.join(" ") }
}
