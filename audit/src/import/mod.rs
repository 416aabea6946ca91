//! Turns the configuration files of a real cluster into a scenario.
//!
//! The readers in `formats` collect servers, topics and clients in an `Inventory`, where every
//! value keeps its file and line. `cluster`, `topics` and `clients` then merge the inventory,
//! reject contradictions and fill the gaps, and each of them adds its part to a `Draft`. Every
//! decision is recorded in the [`Notes`].
//!
//! Invariant: a value reaches the scenario or a message only if the simulator models its key, and
//! no such key holds a secret. An error never quotes a line of the input.

mod clients;
mod cluster;
mod draft;
mod findings;
mod formats;
mod inventory;
mod notes;
mod servers;
mod settings;
mod topics;
mod variables;

use std::path::PathBuf;

use tribunal_console::problem::Problem;
use tribunal_core::config::{Owner, Profile, Release};
use tribunal_core::scenario::file::{Config, Time, Word};
use tribunal_core::scenario::{Scenario, ScenarioFile};
use tribunal_core::time::Duration;

use draft::Draft;
pub use findings::{Defect, Gap, SettingSource};
pub use formats::{FILE_BYTES_MAX, is_scenario};
use inventory::{Entry, Location};
pub use notes::Notes;
pub use settings::mentions_secret;

/// What the user states in addition to the files.
#[derive(Clone, Debug, Default)]
pub struct ImportOptions {
    /// The number of brokers, if the files describe only some of them.
    pub brokers: Option<u16>,
    /// The Kafka release, which overrides the release in the files.
    pub kafka: Option<Release>,
    /// The values of placeholders such as `${NAME}`.
    pub variables: Vec<(String, String)>,
}

/// The result of an import.
#[derive(Clone, Debug)]
pub struct Imported {
    /// The text of the scenario, which starts with the notes as a comment.
    pub text: String,
    pub notes: Notes,
}

/// Imports configuration files. The kind of each file is detected from its contents.
pub fn import(files: &[PathBuf], options: &ImportOptions) -> Result<Imported, Problem> {
    let mut inventory = formats::read_all(files, &variables::Variables::new(&options.variables))?;
    let mut notes = std::mem::take(&mut inventory.notes);
    let cluster = cluster::resolve(&inventory, options, &mut notes)?;
    let topics = topics::resolve(&inventory, &cluster, &mut notes)?;
    let mut draft = Draft::new(ScenarioFile {
        name: "imported".to_owned(),
        profile: Some(Word(Profile::Kafka)),
        duration: seconds(180),
        ..ScenarioFile::default()
    });
    draft.comment("profile", "This profile has Kafka's real timeouts.");
    cluster.add_to(&mut draft);
    topics::add_to(&mut draft, &topics);
    clients::add_to(&mut draft, &inventory, &topics, cluster.release(), &mut notes)?;
    findings::add_to(&mut draft, &notes);
    let text = format!("{}\n{}{}", notes.as_comment(), draft.print(), fault_example(&topics));
    // Each value has been validated on its own, so a remaining error is a conflict between several
    // settings.
    Scenario::read(&text, "imported").map_err(|error| {
        let culprit = inventory
            .entries()
            .find(|entry| error.message.starts_with(&format!("`{}`", entry.key)));
        let location = culprit.map_or_else(
            || "the imported settings are invalid".to_owned(),
            |entry| entry.location.to_string(),
        );
        Problem::with_help(
            format!("{location}: {}", error.message),
            error.help.as_deref().unwrap_or("correct one of the settings"),
        )
    })?;
    Ok(Imported { text, notes })
}

/// Returns the gaps in a `config` table of a scenario, which can contain keys that the simulator
/// accepts but does not model.
pub(crate) fn unmodeled_settings(owner: Owner, config: &Config, file: &str) -> Vec<Gap> {
    let mut notes = Notes::default();
    let is_modeled = |key: &str| {
        owner.keys().iter().any(|known| known.name == key)
            || key.ends_with("message.timestamp.difference.max.ms")
    };
    for (key, value) in config.iter().filter(|(key, _)| !is_modeled(key)) {
        settings::unmodeled::report(
            owner,
            &Entry::new(key, &value.to_string(), Location::outside_files(file)),
            &mut notes,
        );
    }
    notes.gaps().cloned().collect()
}

/// Converts a count or a broker ID for a scenario, which rejects the result if it was too large.
fn narrowed(number: impl TryInto<u16>) -> u16 {
    number.try_into().unwrap_or(u16::MAX)
}

fn seconds(count: u64) -> Time {
    Time(Duration::from_secs(count))
}

fn fault_example(topics: &[topics::ImportedTopic]) -> String {
    let topic = topics.first().map_or("", |topic| &topic.name);
    format!(
        "\n# To replay an outage, describe it as one or more faults. For example:\n# [[faults]]\n\
         # at = \"60s\"\n# shutdown = \"leader({topic}-0)\"\n# restart-after = \"70s\"\n"
    )
}
