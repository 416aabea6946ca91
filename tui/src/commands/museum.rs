//! `tribunal museum` reproduces well-known Kafka failures. Each scenario is then rerun with the
//! same seed and faults, but with settings that prevent the failure.
//!
//! `--seeds` repeats each run with many seeds and random latencies, to show that a fix does not
//! work only by chance.

use std::ops::Range;

use clap::Args;
use serde_json::json;
use tribunal_console::museum::exhibit::{Exhibit, ExhibitRun};
use tribunal_console::museum::{WIDTH, detail};
use tribunal_console::output;
use tribunal_console::problem::{ExitVerdict, Problem};
use tribunal_console::source::{kind_name, seeds};
use tribunal_console::text::wrapped;
use tribunal_core::config::nearest;
use tribunal_core::scenario::MUSEUM;

/// Reproduce well-known Kafka failures, with and without their fixes.
#[derive(Args, Debug)]
pub(crate) struct Museum {
    /// The name or number (such as r1) of an exhibit to show in detail.
    name: Option<String>,
    /// Repeat each run with random latencies, using the seeds from A up to but not including B.
    #[arg(long, value_name = "A..B", value_parser = seeds)]
    seeds: Option<Range<u64>>,
    /// Print the results as a JSON object.
    #[arg(long)]
    json: bool,
    /// Also fail an exhibit if a run with its own seed has a doubt or a warning.
    #[arg(long)]
    strict: bool,
}

impl Museum {
    pub(crate) fn execute(&self) -> Result<ExitVerdict, Problem> {
        let selected = self.selected()?;
        let is_single = self.name.is_some();
        if !self.json && !is_single {
            output::line(&header(selected.len(), self.seeds.as_ref()))?;
            output::line("")?;
        }
        let mut exhibits = Vec::new();
        for (name, text) in selected {
            if output::is_closed() {
                return output::early_exit_verdict(
                    !exhibits.iter().all(Exhibit::meets_expectations),
                );
            }
            let mut exhibit = Exhibit::run(name, text, self.seeds.as_ref())?;
            for ExhibitRun { outcome, .. } in exhibit.shown.iter_mut().filter(|_| self.strict) {
                outcome.verdict = std::mem::take(&mut outcome.verdict).strict();
                outcome.met = outcome.verdict.met();
            }
            match (self.json, is_single) {
                (true, _) => {}
                (false, true) => detail::print(&exhibit)?,
                (false, false) => {
                    output::line(&row(&exhibit))?;
                    output::line("")?;
                }
            }
            exhibits.push(exhibit);
        }
        let passed = exhibits.iter().filter(|exhibit| exhibit.meets_expectations()).count();
        if self.json {
            output::line(&as_json(&exhibits).to_string())?;
        } else {
            output::line(&footer(passed, exhibits.len()))?;
        }
        Ok(if passed == exhibits.len() { ExitVerdict::Met } else { ExitVerdict::NotMet })
    }

    /// Returns the exhibits that match the given name, or all exhibits if no name was given.
    fn selected(&self) -> Result<Vec<(&'static str, &'static str)>, Problem> {
        let Some(name) = &self.name else { return Ok(MUSEUM.to_vec()) };
        let number = |full: &'static str| full.split_once('-').map_or(full, |(number, _)| number);
        let short_name =
            |full: &'static str| full.split_once('-').map_or(full, |(_, short_name)| short_name);
        let lowercase = name.to_lowercase();
        // `r12` matches r12a, r12b and r12c.
        let category =
            |full: &'static str| number(full).trim_end_matches(|ch: char| ch.is_ascii_lowercase());
        let is_match = |full: &'static str| {
            [full, number(full), category(full), short_name(full)].contains(&lowercase.as_str())
        };
        let found: Vec<_> = MUSEUM.iter().copied().filter(|(full, _)| is_match(full)).collect();
        if !found.is_empty() {
            return Ok(found);
        }
        let words = MUSEUM.iter().flat_map(|(full, _)| [*full, number(full), short_name(full)]);
        let help = match nearest(&lowercase, words) {
            Some(suggestion) => format!("did you mean `{suggestion}`?"),
            None => "run `tribunal museum` to list the exhibits".to_owned(),
        };
        Err(Problem::with_help(format!("the museum has no exhibit `{name}`"), help))
    }
}

fn header(count: usize, seeds: Option<&Range<u64>>) -> String {
    let mut text = format!(
        "The museum reproduces {count} well-known Kafka failures, and then reruns each failure \
         with its fixes, using\n\
         the same seed and faults. `tribunal museum r1` prints the details of an exhibit, and\n\
         `tribunal watch r1` steps through it.\n"
    );
    if let Some(seeds) = seeds {
        text += &format!(
            "Every run is repeated with seeds {}..{} and random latencies.\n",
            seeds.start, seeds.end
        );
    }
    text
}

fn footer(passed: usize, total: usize) -> String {
    if passed == total {
        format!("PASSED: {total} of {total} exhibits behaved as expected.")
    } else {
        format!("FAILED: only {passed} of {total} exhibits behaved as expected.")
    }
}

/// Formats an exhibit for the list, with its name, its kind, its first sentence and the result of
/// each run.
fn row(exhibit: &Exhibit) -> String {
    let symbol = if exhibit.meets_expectations() { '✓' } else { '✗' };
    let mut text = format!("{symbol} {}   {}\n", exhibit.name, kind_name(exhibit.scenario.kind));
    for line in wrapped(exhibit.headline(), WIDTH - 4) {
        text += &format!("    {line}\n");
    }
    let variant = |run: &ExhibitRun| {
        run.rule.as_ref().map_or("original".to_owned(), |alternative| format!("with {alternative}"))
    };
    let width = exhibit.shown.iter().map(|run| variant(run).chars().count()).max().unwrap_or(0);
    for run in &exhibit.shown {
        text += &format!("      {:<width$}  {}\n", variant(run), run.result());
        for difference in run.differences() {
            text += &format!("      {:<width$}  ✗ {difference}\n", "");
        }
    }
    text
}

fn as_json(exhibits: &[Exhibit]) -> serde_json::Value {
    let all: Vec<_> = exhibits
        .iter()
        .map(|exhibit| {
            json!({
                "name": exhibit.name,
                "kind": kind_name(exhibit.scenario.kind),
                "behaves": exhibit.meets_expectations(),
                "runs": exhibit.shown.iter().map(ExhibitRun::as_json).collect::<Vec<_>>(),
            })
        })
        .collect();
    json!({
        "version": env!("CARGO_PKG_VERSION"),
        "behave": exhibits.iter().all(Exhibit::meets_expectations),
        "exhibits": all,
    })
}
