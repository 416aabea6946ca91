//! The scenarios that are built into the program, so that `tribunal run 06-lost-ack` works in any
//! directory.

use super::error::ScenarioError;
use crate::model::types::Scenario;

// The build script generates these lists from the subdirectories of `scenarios`.
include!(concat!(env!("OUT_DIR"), "/scenarios.rs"));

/// Returns the name and the text of each built-in scenario, excluding `scenarios/museum` and
/// `scenarios/found`.
#[doc(hidden)]
pub fn builtin_scenarios() -> impl Iterator<Item = (&'static str, &'static str)> {
    [LESSONS, USE_CASES, CHAOS].into_iter().flatten().copied()
}

/// Looks up a built-in scenario and returns its full name and its text.
///
/// A lesson can be specified as `06-lost-ack`, `lost-ack`, `06` or `6`. A museum scenario can also
/// be specified by its number, such as `r1`. A scenario that reproduces an Apache Kafka bug can be
/// specified as `found/sixth-batch-first` or `sixth-batch-first`. A scenario that belongs to an exercise needs
/// its prefix, as in `exercises/ten-orders`.
#[must_use]
pub fn embedded(name: &str) -> Option<(&'static str, &'static str)> {
    if name.contains('/') {
        return BOOK
            .iter()
            .chain(FOUND)
            .chain(EXERCISES)
            .chain(FIGURES)
            .copied()
            .find(|(full_name, _)| *full_name == name.trim_end_matches(".toml"));
    }
    // A full name such as `06-lost-ack` consists of a number and a short name, so removing the
    // short name leaves the number.
    let is_number = !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_digit());
    let chapter_prefix = if is_number { format!("{name:0>2}-") } else { format!("{name}-") };
    let is_match = |full_name: &str| {
        full_name == name
            || strip_number(full_name) == name
            || full_name.strip_suffix(strip_number(full_name)) == Some(&chapter_prefix)
    };
    let scenario = builtin_scenarios()
        .chain(MUSEUM.iter().copied())
        .find(|(full_name, _)| is_match(full_name) || exhibit_number(full_name) == Some(name));
    scenario.or_else(|| {
        FOUND.iter().copied().find(|(full_name, _)| full_name.strip_prefix("found/") == Some(name))
    })
}

/// Returns the number of a museum exhibit, such as `r1`.
fn exhibit_number(full_name: &str) -> Option<&str> {
    let (number, _) = full_name.split_once('-')?;
    MUSEUM.iter().any(|(exhibit, _)| *exhibit == full_name).then_some(number)
}

/// Removes the leading number from a name.
fn strip_number(name: &str) -> &str {
    match name.split_once('-') {
        Some((number, rest)) if number.chars().all(|digit| digit.is_ascii_digit()) => rest,
        Some(_) | None => name,
    }
}

impl Scenario {
    /// Parses the built-in scenario `name`. Returns `None` if no such scenario exists, and an error
    /// if the scenario is invalid.
    pub fn embedded(name: &str) -> Option<Result<Self, ScenarioError>> {
        embedded(name).map(|(full_name, text)| Self::read(text, &format!("{full_name}.toml")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn embedded_scenarios_parse_and_match_file_names() {
        for (full_name, text) in builtin_scenarios().chain(MUSEUM.iter().copied()) {
            let scenario =
                Scenario::read(text, full_name).unwrap_or_else(|error| panic!("{error}"));
            assert_eq!(scenario.name, strip_number(full_name), "{full_name}");
        }
    }

    #[test]
    fn finds_scenario_with_or_without_number() {
        assert_eq!(embedded("06-lost-ack"), embedded("lost-ack"));
        assert!(embedded("lost-ack").is_some());
        assert!(embedded("ack").is_none());
        assert_eq!(embedded("r1"), embedded("r1-truncate-hw"));
        assert!(embedded("r1").is_some());
        assert_eq!(embedded("6"), embedded("06"));
        assert!(embedded("6").is_some());
    }

    #[test]
    fn finds_kafka_bug_with_or_without_directory() {
        for (full_name, text) in FOUND {
            let scenario =
                Scenario::read(text, full_name).unwrap_or_else(|error| panic!("{error}"));
            assert_eq!(embedded(full_name), Some((*full_name, *text)));
            assert_eq!(embedded(&scenario.name), Some((*full_name, *text)));
        }
    }

    #[test]
    fn finds_book_scenarios_by_path() {
        for entry in
            std::fs::read_dir("../../book/scenarios").expect("the scenario directory exists")
        {
            let path = format!(
                "book/scenarios/{}",
                entry.expect("the directory entry is readable").file_name().display()
            );
            // The directory also holds a history, an input for an admin tool and the files for
            // `tribunal import`.
            let is_other = [".edn", ".json", ".properties", ".txt"]
                .iter()
                .any(|extension| path.ends_with(extension));
            assert!(embedded(&path).is_some() || is_other, "{path} is not built in");
        }
    }
}
