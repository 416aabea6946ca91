//! The scenarios that are part of the program, so that `run 06-lost-ack` works in any directory.

use super::error::ScenarioError;
use crate::event::RunFacts;
use crate::scenario::format::canonical::run_text;
use crate::scenario::parts::model::Scenario;

// The lists: the build makes them from the folders of `scenarios`.
include!(concat!(env!("OUT_DIR"), "/stories.rs"));

/// The embedded scenarios without the museum, each as name and text.
pub fn stories() -> impl Iterator<Item = (&'static str, &'static str)> {
    [LESSONS, USE_CASES, CHAOS].into_iter().flatten().copied()
}

/// Finds an embedded scenario by `06-lost-ack`, `lost-ack`, `06` or `6`, in the museum also by `r1`, and a fault of Apache Kafka by
/// `found/sixth-first` or `sixth-first`. Returns the full name and the text.
#[must_use]
pub fn embedded(name: &str) -> Option<(&'static str, &'static str)> {
    if name.contains('/') {
        return BOOK.iter().chain(FOUND).copied().find(|(full, _)| *full == name.trim_end_matches(".toml"));
    }
    // A full name is a number, `-` and the bare name, so what remains without the bare name is the number.
    let is_number = !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_digit());
    let of_chapter = if is_number { format!("{name:0>2}-") } else { format!("{name}-") };
    let is_meant = |full: &str| full == name || bare(full) == name || full.strip_suffix(bare(full)) == Some(&of_chapter);
    let story = stories().chain(MUSEUM.iter().copied()).find(|(full, _)| is_meant(full) || number(full) == Some(name));
    story.or_else(|| FOUND.iter().copied().find(|(full, _)| full.strip_prefix("found/") == Some(name)))
}

/// The number of a scenario of the museum, such as `r1`.
fn number(full: &str) -> Option<&str> {
    let (number, _) = full.split_once('-')?;
    MUSEUM.iter().any(|(exhibit, _)| *exhibit == full).then_some(number)
}

/// A name without the number in front of it.
fn bare(name: &str) -> &str {
    match name.split_once('-') {
        Some((number, rest)) if number.chars().all(|digit| digit.is_ascii_digit()) => rest,
        Some(_) | None => name,
    }
}

impl Scenario {
    /// Reads an embedded scenario; `None` when there is none of that name. Errors: the first mistake in it.
    pub fn embedded(name: &str) -> Option<Result<Self, ScenarioError>> {
        embedded(name).map(|(full, text)| Self::read(text, &format!("{full}.toml")))
    }

    /// Reads the scenario of a recorded run. A trace has no guide; that of an embedded scenario is found again. Errors: the first
    /// mistake.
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
        for entry in std::fs::read_dir("book/scenarios").expect("a folder of ours") {
            let path = entry.expect("a file").path().display().to_string();
            // A history is no scenario.
            assert!(embedded(&path).is_some() || path.ends_with(".edn"), "{path} is not built in");
        }
    }
}
