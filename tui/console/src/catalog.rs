//! Groups the embedded scenarios by category for the home screen and the web page.

use tribunal_core::config::nearest;
use tribunal_core::scenario::internal::Listing;
use tribunal_core::scenario::{self, CHAOS, LESSONS, MUSEUM, USE_CASES};

/// The first step for a newcomer.
pub const GETTING_STARTED: &str = "\
New to Kafka? Start here: run `tribunal` in a terminal, and press Enter.";

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Choice {
    pub name: String,
    /// The scenario's description. The scenario list shows only the first sentence of the
    /// description.
    pub story: String,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScenarioCategory {
    pub name: &'static str,
    pub about: &'static str,
    pub choices: Vec<Choice>,
}

/// Returns the embedded scenarios, grouped by category.
#[must_use]
pub fn groups() -> Vec<ScenarioCategory> {
    let group = |name, about, scenarios: &[(&str, &str)]| ScenarioCategory {
        name,
        about,
        choices: scenarios
            .iter()
            .map(|(name, text)| Choice {
                name: (*name).to_owned(),
                story: Listing::read(text).story,
            })
            .collect(),
    };
    vec![
        group("Lessons", "one run for each chapter of the book", LESSONS),
        group("Use cases", "how Kafka is used and operated", USE_CASES),
        group("Museum", "reproductions of well-known failures", MUSEUM),
        group("Chaos", "random faults; every check must pass", CHAOS),
    ]
}

/// Returns the line that describes a built-in scenario in a list: the lesson's title, if it has
/// one, and the first sentence of its description.
#[must_use]
pub fn summary(choice: &Choice) -> String {
    let lesson = LESSONS.iter().find(|(name, _)| *name == choice.name);
    match lesson.map(|(_, text)| Listing::read(text).title).filter(|title| !title.is_empty()) {
        Some(title) => format!("{title}: {}", first_sentence(&choice.story)),
        None => first_sentence(&choice.story).to_owned(),
    }
}

/// Returns the first sentence of a string.
#[must_use]
pub fn first_sentence(text: &str) -> &str {
    text.split_inclusive(". ").next().unwrap_or(text).trim_end()
}

/// The names of chapters that are not the names of scenarios, each with the first scenario that the
/// chapter shows.
const CHAPTER_SCENARIOS: &[(&str, &str)] = &[
    ("01-topics-and-offsets", "01-one-log"),
    ("02-keys-and-partitions", "02-grow"),
    ("03-offset-commits", "03-commit-crash"),
    ("04-producer-retries", "04-retry"),
    ("05-replication", "05-pull"),
    ("05b-network-partitions", "05-two-seconds"),
    ("06-acknowledgments", "06-lost-ack"),
    ("07-leader-epochs", "07-truncate-hw"),
    ("08-quorum", "08-three-controllers"),
    ("08b-unclean-election", "r12a"),
    ("09-consumer-groups", "09-slow-poll"),
    ("10-rebalancing", "10-join-storm"),
    ("11-timestamps-and-retention", "11-clock-skew"),
    ("12-compaction", "12-late-reader"),
    ("13-transactions", "13-transfers"),
    ("15-slow-broker", "15-which-broker"),
    ("16-consumer-loop", "16-one-bad-record"),
    ("17-external-systems", "03-commit-crash"),
    ("18-cluster-operations", "rolling-restart"),
    ("19-throughput", "metrics"),
    ("19b-why-kafka-is-fast", "05-pull"),
    ("20-security", "20-who-may-read"),
    ("21-regions", "21-three-regions"),
];

/// Returns the full name and the text of a built-in scenario. `name` can also be the name of a
/// chapter of the book.
#[must_use]
pub fn builtin(name: &str) -> Option<(&'static str, &'static str)> {
    scenario::embedded(
        CHAPTER_SCENARIOS
            .iter()
            .find(|(chapter, _)| *chapter == name)
            .map_or(name, |(_, scenario)| scenario),
    )
}

/// Returns a hint such as `did you mean …?` for a name that matches no embedded scenario.
#[must_use]
pub fn suggestion(name: &str) -> String {
    let names =
        || scenario::builtin_scenarios().chain(MUSEUM.iter().copied()).map(|(name, _)| name);
    // Suggest a name without its prefix only if that short name can be opened, which is not the
    // case for museum scenarios.
    let short_names = || {
        names()
            .filter_map(|name| name.split_once('-'))
            .map(|(_, short_names)| short_names)
            .filter(|short_names| scenario::embedded(short_names).is_some())
    };
    // Matching a whole word in a name is more reliable than matching a few letters.
    let word_match = short_names()
        .chain(names())
        .find(|candidate| candidate.split('-').any(|word| word == name));
    match word_match.or_else(|| nearest(name, names().chain(short_names()))) {
        Some(closest) => format!("did you mean `{closest}`?"),
        None => format!("available scenarios: {}", names().collect::<Vec<_>>().join(", ")),
    }
}
