//! The scenarios that are built into the program, so that `tribunal run 06-lost-ack` works in any directory.

use super::error::ScenarioError;
use crate::format::canonical::run_text;
use crate::parts::model::Scenario;
use tribunal_model::event::RunFacts;

// The build script generates these lists from the subdirectories of `scenarios`.
include!(concat!(env!("OUT_DIR"), "/scenarios.rs"));

/// Returns the name and the text of each built-in scenario, excluding `scenarios/museum` and `scenarios/found`.
#[doc(hidden)]
pub fn stories() -> impl Iterator<Item = (&'static str, &'static str)> {
    [LESSONS, USE_CASES, CHAOS].into_iter().flatten().copied()
}

/// Looks up a built-in scenario and returns its full name and its text.
///
/// A lesson can be specified as `06-lost-ack`, `lost-ack`, `06` or `6`. A museum scenario can also be specified by its number, such
/// as `r1`. A scenario that reproduces an Apache Kafka bug can be specified as `found/sixth-first` or `sixth-first`. A scenario
/// that belongs to an exercise needs its prefix, as in `exercises/ten-orders`.
#[must_use]
pub fn embedded(name: &str) -> Option<(&'static str, &'static str)> {
    if name.contains('/') {
        return BOOK.iter().chain(FOUND).chain(EXERCISES).copied().find(|(full, _)| *full == name.trim_end_matches(".toml"));
    }
    // A full name such as `06-lost-ack` consists of a number and a short name, so removing the short name leaves the number.
    let is_number = !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_digit());
    let of_chapter = if is_number { format!("{name:0>2}-") } else { format!("{name}-") };
    let is_meant = |full: &str| full == name || bare(full) == name || full.strip_suffix(bare(full)) == Some(&of_chapter);
    let story = stories().chain(MUSEUM.iter().copied()).find(|(full, _)| is_meant(full) || number(full) == Some(name));
    story.or_else(|| FOUND.iter().copied().find(|(full, _)| full.strip_prefix("found/") == Some(name)))
}

/// Returns the number of a museum exhibit, such as `r1`.
fn number(full: &str) -> Option<&str> {
    let (number, _) = full.split_once('-')?;
    MUSEUM.iter().any(|(exhibit, _)| *exhibit == full).then_some(number)
}

/// Removes the leading number from a name.
fn bare(name: &str) -> &str {
    match name.split_once('-') {
        Some((number, rest)) if number.chars().all(|digit| digit.is_ascii_digit()) => rest,
        Some(_) | None => name,
    }
}

impl Scenario {
    /// Parses the built-in scenario `name`. Returns `None` if no such scenario exists, and an error if the scenario is invalid.
    pub fn embedded(name: &str) -> Option<Result<Self, ScenarioError>> {
        embedded(name).map(|(full, text)| Self::read(text, &format!("{full}.toml")))
    }

    /// Parses the scenario of a recorded run. Traces omit the lesson guide, so this function restores it for built-in scenarios.
    ///
    /// Returns an error if the scenario is invalid.
    pub fn of_run(run: &RunFacts) -> Result<Self, ScenarioError> {
        let known = embedded(&run.scenario).filter(|(_, text)| run_text(text) == run.text);
        let (name, text) = known.unwrap_or((&run.scenario, &run.text));
        let scenario = Self::read(text, &format!("{name}.toml"))?;
        if run.settings.is_empty() { Ok(scenario) } else { scenario.with_settings(&run.settings) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_embedded_scenario_is_read_and_bears_its_files_name() {
        for (full, text) in stories().chain(MUSEUM.iter().copied()) {
            let scenario = Scenario::read(text, full).unwrap_or_else(|mistake| panic!("{mistake}"));
            assert_eq!(scenario.name, bare(full), "{full}");
        }
    }

    #[test]
    fn a_scenario_is_found_with_and_without_its_number() {
        assert_eq!(embedded("06-lost-ack"), embedded("lost-ack"));
        assert!(embedded("lost-ack").is_some());
        assert!(embedded("ack").is_none());
        assert_eq!(embedded("r1"), embedded("r1-truncate-hw"));
        assert!(embedded("r1").is_some());
        assert_eq!(embedded("6"), embedded("06"));
        assert!(embedded("6").is_some());
    }

    #[test]
    fn a_fault_of_apache_kafka_is_found_with_and_without_its_folder() {
        for (full, text) in FOUND {
            let scenario = Scenario::read(text, full).unwrap_or_else(|mistake| panic!("{mistake}"));
            assert_eq!(embedded(full), Some((*full, *text)));
            assert_eq!(embedded(&scenario.name), Some((*full, *text)));
        }
    }

    #[test]
    fn every_scenario_of_the_book_is_found_by_its_path() {
        for entry in std::fs::read_dir("../../book/scenarios").expect("a folder of ours") {
            let path = format!("book/scenarios/{}", entry.expect("a file").file_name().display());
            // The directory also holds a history, an input for an admin tool and the files for `tribunal import`.
            let is_other = [".edn", ".json", ".properties", ".txt"].iter().any(|extension| path.ends_with(extension));
            assert!(embedded(&path).is_some() || is_other, "{path} is not built in");
        }
    }
}
