//! `tribunal museum` reproduces well-known Kafka failures. Each scenario is then rerun with the same seed and faults, but with
//! settings that prevent the failure.
//!
//! `--seeds` repeats each run with many seeds and random latencies, to show that a fix does not work only by chance.

use std::ops::Range;

use clap::Args;
use serde_json::json;
use tribunal::config::nearest;
use tribunal::scenario::MUSEUM;
use tribunal_console::museum::exhibit::{Exhibit, ShownRule};
use tribunal_console::museum::{WIDTH, detail};
use tribunal_console::output;
use tribunal_console::problem::{ExitVerdict, Problem};
use tribunal_console::source::{kind_word, seeds};
use tribunal_console::text::wrapped;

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
}

impl Museum {
    pub(crate) fn execute(&self) -> Result<ExitVerdict, Problem> {
        let selected = self.selected()?;
        let is_one = self.name.is_some();
        if !self.json && !is_one {
            output::line(&opening(selected.len(), self.seeds.as_ref()))?;
            output::line("")?;
        }
        let mut exhibits = Vec::new();
        for (name, text) in selected {
            if output::is_closed() {
                return output::cut_short(!exhibits.iter().all(Exhibit::behaves));
            }
            let exhibit = Exhibit::run(name, text, self.seeds.as_ref())?;
            match (self.json, is_one) {
                (true, _) => {}
                (false, true) => detail::print(&exhibit)?,
                (false, false) => {
                    output::line(&row(&exhibit))?;
                    output::line("")?;
                }
            }
            exhibits.push(exhibit);
        }
        let behaving = exhibits.iter().filter(|exhibit| exhibit.behaves()).count();
        if self.json {
            output::line(&as_json(&exhibits).to_string())?;
        } else {
            output::line(&closing(behaving, exhibits.len()))?;
        }
        Ok(if behaving == exhibits.len() { ExitVerdict::Met } else { ExitVerdict::NotMet })
    }

    /// Returns the exhibits that match the given name, or all exhibits if no name was given.
    fn selected(&self) -> Result<Vec<(&'static str, &'static str)>, Problem> {
        let Some(name) = &self.name else { return Ok(MUSEUM.to_vec()) };
        let number = |full: &'static str| full.split_once('-').map_or(full, |(number, _)| number);
        let bare = |full: &'static str| full.split_once('-').map_or(full, |(_, bare)| bare);
        let lowercase = name.to_lowercase();
        // `r12` matches r12a, r12b and r12c.
        let room = |full: &'static str| number(full).trim_end_matches(|letter: char| letter.is_ascii_lowercase());
        let is_meant = |full: &'static str| [full, number(full), room(full), bare(full)].contains(&lowercase.as_str());
        let found: Vec<_> = MUSEUM.iter().copied().filter(|(full, _)| is_meant(full)).collect();
        if !found.is_empty() {
            return Ok(found);
        }
        let words = MUSEUM.iter().flat_map(|(full, _)| [*full, number(full), bare(full)]);
        let help = match nearest(&lowercase, words) {
            Some(meant) => format!("did you mean `{meant}`?"),
            None => "run `tribunal museum` to list the exhibits".to_owned(),
        };
        Err(Problem::with_help(format!("the museum has no exhibit `{name}`"), help))
    }
}

fn opening(count: usize, seeds: Option<&Range<u64>>) -> String {
    let mut text = format!(
        "The museum reproduces {count} well-known Kafka failures, and then reruns each failure with its fixes, \
         using\nthe same seed and faults. `tribunal museum r1` prints the details of an exhibit, and\n`tribunal watch \
         r1` steps through it.\n"
    );
    if let Some(seeds) = seeds {
        text += &format!("Every run is repeated with seeds {}..{} and random latencies.\n", seeds.start, seeds.end);
    }
    text
}

fn closing(behaving: usize, all: usize) -> String {
    if behaving == all {
        format!("PASSED: {all} of {all} exhibits behaved as expected.")
    } else {
        format!("FAILED: only {behaving} of {all} exhibits behaved as expected.")
    }
}

/// Formats an exhibit for the list, with its name, its kind, its first sentence and the result of each run.
fn row(exhibit: &Exhibit) -> String {
    let mark = if exhibit.behaves() { '✓' } else { '✗' };
    let mut text = format!("{mark} {}   {}\n", exhibit.name, kind_word(exhibit.scenario.kind));
    for line in wrapped(exhibit.headline(), WIDTH - 4) {
        text += &format!("    {line}\n");
    }
    let under = |shown: &ShownRule| shown.rule.as_ref().map_or("original".to_owned(), |rule| format!("with {rule}"));
    let width = exhibit.shown.iter().map(|shown| under(shown).chars().count()).max().unwrap_or(0);
    for shown in &exhibit.shown {
        text += &format!("      {:<width$}  {}\n", under(shown), shown.result());
        for wrong in shown.differences() {
            text += &format!("      {:<width$}  ✗ {wrong}\n", "");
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
                "kind": kind_word(exhibit.scenario.kind),
                "behaves": exhibit.behaves(),
                "runs": exhibit.shown.iter().map(ShownRule::as_json).collect::<Vec<_>>(),
            })
        })
        .collect();
    json!({
        "version": env!("CARGO_PKG_VERSION"),
        "behave": exhibits.iter().all(Exhibit::behaves),
        "exhibits": all,
    })
}
