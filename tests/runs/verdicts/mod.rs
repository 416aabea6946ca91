//! Tests that a verdict reports every violation that has no excuse, and nothing else.

mod conclusions;
mod near_misses;
mod new_violations;
mod unrelated_changes;
mod valid_scenarios;

use std::ops::Range;

use toml::Table;
use tribunal::check::{Checks, Violation};
use tribunal::event::Event;
use tribunal::scenario::embedded;
use tribunal::trial::Outcome;
use tribunal::{Scenario, Trial};
use tribunal_tests::parse_valid;

/// Returns the text of a built-in scenario or of a file in `data/verdicts`.
#[allow(clippy::disallowed_methods, reason = "the test reads its input")]
fn text_of(name: &str) -> String {
    let file = || {
        std::fs::read_to_string(format!("data/verdicts/{name}.toml"))
            .unwrap_or_else(|error| panic!("{name}: {error}"))
    };
    embedded(name).map_or_else(file, |(_, text)| text.to_owned())
}

/// Returns a scenario's tables without its expected results, like a scenario that a user would
/// write.
fn without_expectations(text: &str) -> Table {
    let mut tables: Table = text.parse().expect("the scenario is valid TOML");
    tables.retain(|key, _| {
        !["expect", "rules", "guide", "lesson", "story", "fixed-by", "sources", "kind"]
            .contains(&key)
    });
    tables
}

fn unexpecting(name: &str) -> Scenario {
    parse_valid(&without_expectations(&text_of(name)).to_string())
}

fn run(scenario: &Scenario) -> Outcome {
    Trial::new(scenario).run(scenario.seed)
}

fn failed_checks(outcome: &Outcome) -> Vec<&'static str> {
    outcome
        .verdict
        .failures
        .iter()
        .filter(|failure| failure.is_violated_check())
        .map(|failure| failure.check)
        .collect()
}

/// Evaluates the events of a run after `edit` has changed them. An event is omitted if `edit`
/// returns false.
fn violations_after(
    mut checks: Checks,
    outcome: &Outcome,
    mut edit: impl FnMut(&mut Event) -> bool,
) -> Vec<Violation> {
    for mut event in outcome.events().iter().cloned() {
        if edit(&mut event) {
            checks.observe(&event);
        }
    }
    checks.into_report().violations
}

/// Returns the cases of a generated test. `TRIBUNAL_CASES=5000..6000` selects other cases.
#[allow(clippy::disallowed_methods, reason = "the variable selects only the cases")]
fn cases(quick: u64, thorough: u64) -> Range<u64> {
    let Ok(range) = std::env::var("TRIBUNAL_CASES") else {
        return 0..if tribunal_tests::is_thorough() { thorough } else { quick };
    };
    let bounds =
        range.split_once("..").and_then(|(from, to)| Some(from.parse().ok()?..to.parse().ok()?));
    bounds.expect("TRIBUNAL_CASES is a range such as 0..100")
}

/// The random choices of one case.
struct Random(u64);

impl Random {
    fn between(&mut self, low: u64, high: u64) -> u64 {
        self.0 = xxhash_rust::xxh64::xxh64(&self.0.to_le_bytes(), 0);
        low + self.0 % (high - low + 1)
    }

    fn one_in(&mut self, count: u64) -> bool {
        self.between(1, count) == 1
    }

    fn pick<T: Clone>(&mut self, items: &[T]) -> T {
        let index = usize::try_from(self.between(0, items.len() as u64 - 1))
            .expect("the index fits in a usize");
        items.get(index).expect("the index is in range").clone()
    }

    /// Returns some of the settings as the contents of an inline table. Each setting is included
    /// with a probability of one in four.
    fn settings(&mut self, choices: &[(&str, &[&str])]) -> Vec<String> {
        let mut settings = Vec::new();
        for (key, values) in choices {
            if self.one_in(4) {
                settings.push(format!("\"{key}\" = \"{}\"", self.pick(values)));
            }
        }
        settings
    }
}

const TOPIC_SETTINGS: &[(&str, &[&str])] = &[
    ("unclean.leader.election.enable", &["true"]),
    ("min.insync.replicas", &["1", "2"]),
    ("cleanup.policy", &["compact", "compact,delete"]),
    ("segment.ms", &["500", "2000"]),
    ("retention.ms", &["5000", "60000"]),
    ("message.timestamp.type", &["LogAppendTime"]),
];
