//! Reads the `spring.kafka` properties of a Spring Boot application.
//!
//! Spring accepts several spellings of a property (`group-id`, `groupId` and `GROUP_ID`), durations and sizes with units, and
//! documents that apply only to a profile. A file such as `application-prod.yml` overrides the `application.yml` in its directory.

use std::path::{Path, PathBuf};

use tribunal::config::Owner;
use tribunal_console::problem::Problem;

use crate::import::inventory::{ClientFile, Entry, Inventory, Location};
use crate::import::notes::Notes;
use crate::import::variables::{Syntax, Variables};

#[derive(Clone, Copy)]
enum Unit {
    Plain,
    Millis,
    Bytes,
    /// A constant such as `READ_COMMITTED` or `read-committed`.
    Constant,
}

/// Spring's properties for a client, in their canonical spelling, and the Kafka keys that they set.
const PROPERTIES: [(&str, &str, Unit); 16] = [
    ("acks", "acks", Unit::Plain),
    ("retries", "retries", Unit::Plain),
    ("batchsize", "batch.size", Unit::Bytes),
    ("buffermemory", "buffer.memory", Unit::Bytes),
    ("transactionidprefix", "transactional.id", Unit::Plain),
    ("clientid", "client.id", Unit::Plain),
    ("groupid", "group.id", Unit::Plain),
    ("autooffsetreset", "auto.offset.reset", Unit::Plain),
    ("enableautocommit", "enable.auto.commit", Unit::Plain),
    ("autocommitinterval", "auto.commit.interval.ms", Unit::Millis),
    ("fetchmaxwait", "fetch.max.wait.ms", Unit::Millis),
    ("fetchminsize", "fetch.min.bytes", Unit::Bytes),
    ("heartbeatinterval", "heartbeat.interval.ms", Unit::Millis),
    ("isolationlevel", "isolation.level", Unit::Constant),
    ("maxpollrecords", "max.poll.records", Unit::Plain),
    ("maxpollinterval", "max.poll.interval.ms", Unit::Millis),
];

fn canonical(key: &str) -> String {
    key.replace('[', ".").replace(['-', '_', ']'], "").replace("..", ".").to_lowercase()
}

pub(super) fn is_spring_key(key: &str) -> bool {
    canonical(key).starts_with("spring.")
}

struct SpringFile {
    path: PathBuf,
    location: Location,
    documents: Vec<Vec<Entry>>,
}

impl SpringFile {
    fn stem(&self) -> String {
        self.path.file_stem().unwrap_or_default().to_string_lossy().to_lowercase()
    }

    fn overrides(&self, base: &Self) -> bool {
        self.stem().starts_with("application-") && base.stem() == "application" && self.path.parent() == base.path.parent()
    }
}

#[derive(Default)]
pub(super) struct Applications(Vec<SpringFile>);

impl Applications {
    pub fn add(&mut self, path: &Path, file: &Location, documents: Vec<Vec<Entry>>) -> Result<&'static str, Problem> {
        let has = |prefix: &str| documents.iter().flatten().find(|entry| canonical(&entry.key).starts_with(prefix));
        match (has("spring.kafka."), has("spring.cloud.stream."), has("spring.")) {
            (None, Some(entry), _) => {
                let help = "write the settings of the binder's producer and consumer into a .properties file, and import that file";
                Err(entry.location.error("the properties of Spring Cloud Stream are not supported", help))
            }
            (None, None, None) => {
                Err(super::unknown_kind(file, "it has no Compose services, Strimzi resources or Spring properties"))
            }
            _ => {
                self.0.push(SpringFile { path: path.to_owned(), location: file.clone(), documents });
                Ok("Spring application")
            }
        }
    }

    pub fn read(&self, variables: &Variables, inventory: &mut Inventory) -> Result<(), Problem> {
        for file in &self.0 {
            if self.0.iter().any(|other| other.overrides(file)) {
                continue;
            }
            let files: Vec<&SpringFile> = self.0.iter().filter(|base| file.overrides(base)).chain([file]).collect();
            let entries = active_entries(&files, variables, &mut inventory.notes);
            if !entries.iter().any(|entry| canonical(&entry.key).starts_with("spring.kafka.")) {
                let help = "import the file that has these properties, or select a profile with --var spring.profiles.active=NAME";
                return Err(Problem::with_help(format!("{}: no `spring.kafka` property is active", file.location.file), help));
            }
            let variables = variables.with_fallbacks(entries.iter().map(|entry| (entry.key.clone(), entry.value.clone())));
            add_clients(&entries, &file.location, &variables, inventory);
        }
        Ok(())
    }
}

/// Returns the entries of the documents whose profiles are active.
fn active_entries(files: &[&SpringFile], variables: &Variables, notes: &mut Notes) -> Vec<Entry> {
    let documents = || files.iter().flat_map(|file| &file.documents);
    let configured = documents().flatten().find(|entry| canonical(&entry.key) == "spring.profiles.active");
    let configured = configured.map(|entry| variables.entry("", &entry.value, entry.location.clone(), Syntax::Spring).value);
    let active = variables.get("spring.profiles.active").or(configured.as_deref()).unwrap_or("default");
    let is_active = |profile: &str| active.split(',').any(|name| name.trim() == profile);
    let mut entries = Vec::new();
    for document in documents() {
        let condition = document
            .iter()
            .find(|entry| ["spring.config.activate.onprofile", "spring.profiles"].contains(&&*canonical(&entry.key)));
        let term_matches =
            |term: &str| term.trim().strip_prefix('!').map_or_else(|| is_active(term.trim()), |name| !is_active(name.trim()));
        match condition {
            Some(entry) if !entry.value.split([',', '|']).any(|terms| terms.split('&').all(term_matches)) => notes.assume(format!(
                "{}: the profile `{}` is not active. Use --var spring.profiles.active=NAME to select a profile.",
                entry.location, entry.value
            )),
            _ => entries.extend(document.iter().cloned()),
        }
    }
    entries
}

fn add_clients(entries: &[Entry], file: &Location, variables: &Variables, inventory: &mut Inventory) {
    // Each setting has a rank, because a client's `properties` override its named properties, which override the common ones.
    let mut ranked: Vec<(Owner, u8, Entry)> = Vec::new();
    let mut mentioned = Vec::new();
    let mut commit = "after";
    for entry in entries {
        let name = canonical(&entry.key);
        let Some(name) = name.strip_prefix("spring.kafka.") else {
            if name.starts_with("spring.cloud.stream.") {
                inventory
                    .notes
                    .assume("The properties of Spring Cloud Stream are not imported, although they can override `acks`.");
            }
            inventory.notes.add_unrelated(&entry.location);
            continue;
        };
        let entry = variables.entry(&entry.key, &entry.value, entry.location.clone(), Syntax::Spring);
        let (owners, rest, rank): (&[Owner], _, _) = match name.split_once('.') {
            Some(("producer", rest)) => (&[Owner::Producer], rest, 1),
            Some(("consumer", rest)) => (&[Owner::Consumer], rest, 1),
            _ => (&[Owner::Producer, Owner::Consumer], name, 0),
        };
        mentioned.extend(owners.iter().filter(|_| rank == 1).chain(name.starts_with("listener.").then_some(&Owner::Consumer)));
        let mapping = PROPERTIES.iter().find(|(property, ..)| *property == rest && (rank == 1 || rest == "clientid"));
        if rest.starts_with("properties.") {
            let at = entry.key.to_ascii_lowercase().find("properties").map_or(0, |at| at + "properties".len());
            let key = entry.key.get(at..).unwrap_or_default().trim_matches(['.', '[', ']']);
            ranked.extend(owners.iter().map(|owner| (*owner, rank * 2, entry.with_key(key))));
        } else if let Some((_, key, unit)) = mapping {
            let value = convert_value(&entry.value, *unit).unwrap_or(entry.value.clone());
            ranked.extend(owners.iter().map(|owner| (*owner, rank, Entry { value: value.clone(), ..entry.with_key(key) })));
        } else if name == "listener.ackmode" {
            inventory.notes.add_used(&entry.location, "listener.ack-mode");
            match canonical(&entry.value).as_str() {
                "record" | "manualimmediate" => commit = "each",
                "batch" => commit = "after",
                _ => inventory
                    .notes
                    .assume(format!("{}: the listener commits after it has processed the records of each poll.", entry.location)),
            }
        } else {
            let short = entry.key.splitn(3, '.').last().unwrap_or_default();
            inventory.notes.add_no_effect(&entry.with_key(&format!("spring.kafka.{}", short.to_lowercase())), false);
        }
    }
    ranked.sort_by_key(|(_, rank, _)| *rank);
    for owner in [Owner::Producer, Owner::Consumer] {
        // A later entry overrides an earlier one by design, so only the last entry for each key is kept.
        let client_entries = ranked.iter().filter(|(other, ..)| *other == owner).map(|(.., entry)| (&entry.key, entry.clone()));
        let config: Vec<Entry> = client_entries.collect::<std::collections::BTreeMap<_, _>>().into_values().collect();
        let has_common_setting = config.iter().any(|entry| owner.keys().iter().any(|key| key.name == entry.key));
        if mentioned.is_empty() || mentioned.contains(&owner) || has_common_setting {
            // A listener container disables auto-commit unless the application enables it.
            let is_automatic =
                config.iter().any(|entry| entry.key == "enable.auto.commit" && entry.value.eq_ignore_ascii_case("true"));
            let commit = (owner == Owner::Consumer && !is_automatic).then_some(commit);
            inventory.clients.push(ClientFile { owner, location: file.clone(), config, commit });
        }
    }
}

/// Converts a value to the form that Kafka expects. Returns `None` if the value needs no conversion or is invalid.
fn convert_value(value: &str, unit: Unit) -> Option<String> {
    let value = value.to_lowercase();
    let (number, suffix) = value.split_at(value.find(|ch: char| !ch.is_ascii_digit()).unwrap_or(value.len()));
    let factors: &[(&str, u64)] = match unit {
        Unit::Plain => return None,
        Unit::Constant if value.contains('$') => return None,
        Unit::Constant => return Some(value.replace('-', "_")),
        Unit::Millis if value.starts_with('p') => {
            return tribunal::config::iso_duration(&value.to_uppercase()).map(|time| time.as_millis().to_string());
        }
        Unit::Millis => &[("ms", 1), ("s", 1_000), ("m", 60_000), ("h", 3_600_000), ("d", 86_400_000)],
        Unit::Bytes => &[("b", 1), ("kb", 1 << 10), ("mb", 1 << 20), ("gb", 1 << 30)],
    };
    let (_, factor) = factors.iter().find(|(name, _)| *name == suffix.trim())?;
    Some(number.parse::<u64>().ok()?.checked_mul(*factor)?.to_string())
}
