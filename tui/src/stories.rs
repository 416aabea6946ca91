//! The embedded scenarios in groups, as a list for people.
//!
//! Called by: `tribunal` alone, and the page in a browser.

use tribunal::config::nearest;
use tribunal::scenario::{self, CHAOS, LESSONS, MUSEUM, Scenario, USE_CASES};

/// The way in for a newcomer. The README and the start page have the same steps.
pub const DOOR: &str = "\
New to Kafka? Start here:
  1. tribunal open picture          the picture: where did Bob's order go?
  2. tribunal book what-is-kafka    What is Kafka?
  3. tribunal book 00-tour          the tour
  4. tribunal learn next            the first exercise";

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Choice {
    pub name: String,
    /// The description. The list shows its first sentence.
    pub story: String,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoryGroup {
    pub name: &'static str,
    pub about: &'static str,
    pub choices: Vec<Choice>,
}

/// The embedded scenarios, by kind.
#[must_use]
pub fn groups() -> Vec<StoryGroup> {
    let group = |name, about, scenarios: &[(&str, &str)]| StoryGroup {
        name,
        about,
        choices: scenarios.iter().map(|(name, text)| Choice { name: (*name).to_owned(), story: story(name, text) }).collect(),
    };
    vec![
        group("Lessons", "a run for each chapter of the book", LESSONS),
        group("Use cases", "what Kafka is used for, and how it is operated", USE_CASES),
        group("Museum", "famous failures, reproduced", MUSEUM),
        group("Chaos", "random faults; every check must hold", CHAOS),
    ]
}

fn story(name: &str, text: &str) -> String {
    Scenario::read(text, name).map(|scenario| scenario.story).unwrap_or_default()
}

/// A text up to its first full stop.
#[must_use]
pub fn first_sentence(text: &str) -> &str {
    text.split_inclusive(". ").next().unwrap_or(text).trim_end()
}

/// What to do about a name that no embedded scenario has: `did you mean …?`
#[must_use]
pub fn suggestion(name: &str) -> String {
    let names = || scenario::stories().chain(MUSEUM.iter().copied()).map(|(name, _)| name);
    // The bare name of an exhibit of the museum is not accepted.
    let bare =
        || names().filter_map(|name| name.split_once('-')).map(|(_, bare)| bare).filter(|bare| scenario::embedded(bare).is_some());
    // A whole word of a name says more than a few equal letters.
    let with_word = bare().chain(names()).find(|known| known.split('-').any(|word| word == name));
    match with_word.or_else(|| nearest(name, names().chain(bare()))) {
        Some(meant) => format!("did you mean `{meant}`?"),
        None => format!("there are: {}", names().collect::<Vec<_>>().join(", ")),
    }
}
