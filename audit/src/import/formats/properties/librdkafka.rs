//! Translates the configuration of a librdkafka client into the keys of the simulated Java client.
//!
//! The defaults, the equivalent keys and the rejected combinations are those of
//! `tribunal_core::internal::librdkafka`. A setting that librdkafka rejects is a defect, and is left
//! out of the scenario.

use tribunal_console::problem::Problem;
use tribunal_core::config::Owner;
use tribunal_core::internal::librdkafka::{Config, JavaSetting, Property};
use tribunal_core::sorted::{SortedMap, SortedSet};

use super::library::{is_java_key, property};
use super::{DECIDING_KEYS, overlay};
use crate::import::inventory::{ClientFile, Commit, Entry, Location, last_entry};
use crate::import::notes::{Notes, is_printable_key};
use crate::import::settings::{self, unmodeled};

const DEFAULT: &str = "librdkafka's default";
const OFFSET_STORE: &str = "enable.auto.offset.store";
const CANNOT_CREATE: &str = "librdkafka cannot create the client, because";

/// Returns whether a property changes the scenario of a producer or a consumer.
pub(super) fn is_applied(property: &Property, owner: Owner) -> bool {
    property.java_keys(owner).next().is_some()
        || (property.name == OFFSET_STORE && owner == Owner::Consumer)
}

pub(super) fn client(
    owner: Owner,
    entries: &[Entry],
    file: &Location,
    notes: &mut Notes,
) -> Result<ClientFile, Problem> {
    let mut client = Client {
        owner,
        file,
        config: Config::default(),
        entries: SortedMap::new(),
        unresolved: SortedSet::new(),
    };
    client.read(entries, notes)?;
    client.remove_conflicts(notes);
    let mut config = client.java_entries();
    let mut commit = None;
    if owner == Owner::Producer {
        fit_java_producer(&mut config);
        client.report_socket_timeout(notes);
    } else {
        fit_java_consumer(&mut config, notes);
        commit = client.commit_mode(notes);
    }
    // The deciding keys stay, because an audit shows their source.
    config.retain(|Entry { key, value, location, .. }| {
        location.is_in_file()
            || DECIDING_KEYS.contains(&key.as_str())
            || !settings::is_constant_default(owner, key, value)
    });
    Ok(ClientFile { commit, is_librdkafka: true, ..ClientFile::new(owner, file, config) })
}

struct Client<'f> {
    owner: Owner,
    file: &'f Location,
    config: Config,
    /// The entry that sets each property, by the property's canonical name.
    entries: SortedMap<&'static str, &'f Entry>,
    /// The properties whose values are hidden by a placeholder.
    unresolved: SortedSet<&'static str>,
}

impl<'f> Client<'f> {
    fn read(&mut self, entries: &'f [Entry], notes: &mut Notes) -> Result<(), Problem> {
        // If a file sets a property twice, even under two names, the later line wins.
        let mut latest = SortedMap::new();
        let mut foreign = None;
        for entry in entries {
            if let Some(property) = property(&entry.key) {
                latest.insert(property.name, (property, entry));
            } else {
                notes.add_no_effect(entry, false);
                if !report_mistaken_key(entry, notes) {
                    foreign.get_or_insert(&entry.location);
                }
            }
        }
        if let Some(location) = foreign {
            notes.assume(format!(
                "{location}: the application removes this key and any other key that librdkafka \
                 does not know. Otherwise, librdkafka cannot create the client."
            ));
        }
        for (property, entry) in latest.into_values() {
            self.set(property, entry, notes)?;
        }
        Ok(())
    }

    fn set(
        &mut self,
        property: &'static Property,
        entry: &'f Entry,
        notes: &mut Notes,
    ) -> Result<(), Problem> {
        let Entry { key, value, location, .. } = entry;
        let is_applied = is_applied(property, self.owner);
        if let Some(problem) = settings::placeholder_error(entry) {
            if is_applied && !settings::NAME_VALUED_KEYS.contains(&property.name) {
                return Err(problem);
            }
            self.unresolved.insert(property.name);
        }
        match self.config.set(property, key, value) {
            Ok(()) => _ = self.entries.insert(property.name, entry),
            Err(_) if self.unresolved.contains(property.name) => {}
            Err(reason) => {
                notes.add_defect(location, format!("{CANNOT_CREATE} `{key}` {reason}."));
                return Ok(());
            }
        }
        if is_applied || property.name == "client.id" {
            notes.add_used(location, key);
            return Ok(());
        }
        let mut canonical =
            entry.with_key(if property.is_topic_level() { property.short_name() } else { key });
        if !self.unresolved.contains(property.name) {
            self.config.text(property.name).clone_into(&mut canonical.value);
        }
        unmodeled::report_librdkafka(&canonical, notes);
        Ok(())
    }

    /// Reports each rule that the configuration breaks, and unsets the property that breaks it.
    fn remove_conflicts(&mut self, notes: &mut Notes) {
        while let Some(conflict) = self.config.conflict(self.owner) {
            let mut properties = conflict.properties.iter();
            let (culprit, entry) = properties
                .find_map(|property| Some((property, self.entries.remove(property.name)?)))
                .expect("librdkafka's defaults do not conflict");
            self.config.unset(culprit);
            if conflict.properties.iter().any(|property| self.unresolved.contains(property.name)) {
                continue;
            }
            let (location, rule) = (&entry.location, conflict.message);
            if conflict.lacks_credential {
                notes.assume(format!(
                    "{location}: the application adds its credentials. Otherwise, {CANNOT_CREATE} \
                     {rule}."
                ));
            } else {
                notes.add_defect(location, format!("{CANNOT_CREATE} {rule}."));
            }
        }
    }

    fn java_entries(&self) -> Vec<Entry> {
        let default = Entry::new("", "", Location::outside_files(DEFAULT));
        let mut entries =
            Vec::from_iter(self.entries.get("client.id").map(|entry| Entry::clone(entry)));
        for JavaSetting { key, value, property } in self.config.java_settings(self.owner) {
            let source = self.entries.get(property.name).copied().unwrap_or(&default);
            entries.push(Entry { value, ..source.with_key(key) });
        }
        entries
    }

    fn report_socket_timeout(&self, notes: &mut Notes) {
        let settings = self.config.java_settings(self.owner);
        let timeout = settings.iter().find(|setting| setting.key == "request.timeout.ms");
        if timeout.is_some_and(|timeout| timeout.property.name != "socket.timeout.ms") {
            notes.assume(format!(
                "{}: the producer also retries after `request.timeout.ms` if the leader does not \
                 respond at all. librdkafka then waits for `socket.timeout.ms`, so its pause can \
                 be longer.",
                self.file.file
            ));
        }
    }

    fn commit_mode(&self, notes: &mut Notes) -> Option<Commit> {
        if !self.config.is_on("enable.auto.commit") {
            return None;
        }
        if let Some(entry) =
            self.entries.get(OFFSET_STORE).filter(|_| !self.config.is_on(OFFSET_STORE))
        {
            notes.assume(format!(
                "{}: the application stores each offset after it has processed the record.",
                entry.location
            ));
            return None;
        }
        notes.assume(format!(
            "{}: librdkafka commits in the background, so a crash can skip a record that is still \
             being processed. To prevent that, set `{OFFSET_STORE}=false` and store each offset \
             after processing.",
            self.file.file
        ));
        Some(Commit::Background)
    }
}

/// Reports an unknown key that is meant for the client rather than for the application, and returns
/// whether it is such a key.
fn report_mistaken_key(entry: &Entry, notes: &mut Notes) -> bool {
    let Entry { key, location, .. } = entry;
    let mut names = Property::all().filter(|known| known.is_available()).map(Property::short_name);
    let help = if let Some(name) = Property::name_for(key) {
        format!("Use `{name}`.")
    } else if is_java_key(key) && !key.ends_with("serializer") {
        // Some bindings, such as Python's `SerializingProducer`, take the serializers themselves.
        "Only the Java client has this key.".to_owned()
    } else if let Some(name) =
        names.find(|name| is_printable_key(key) && unmodeled::is_typo(key, name))
    {
        format!("Did you mean `{name}`?")
    } else {
        return false;
    };
    notes.add_defect(location, format!("{CANNOT_CREATE} it has no key `{key}`. {help}"));
    true
}

/// Returns the numeric value of a key, and the line that the value comes from.
fn number(config: &[Entry], key: &str) -> Option<(u64, Location)> {
    let entry = last_entry(config, key)?;
    Some((entry.value.parse().ok()?, entry.location.clone()))
}

/// Lowers the value of `key` to `limit`, which follows from the line `cause`. Returns whether the
/// value was higher.
fn cap(config: &mut Vec<Entry>, key: &str, limit: u64, cause: &Location) -> bool {
    let is_higher = number(config, key).is_some_and(|(value, _)| value > limit);
    if is_higher {
        overlay(config, vec![Entry::new(key, &limit.to_string(), cause.clone())]);
    }
    is_higher
}

/// Adjusts the combinations that librdkafka accepts and the Java producer rejects.
fn fit_java_producer(config: &mut Vec<Entry>) {
    if let Some((timeout, cause)) = number(config, "delivery.timeout.ms") {
        // In librdkafka, a request times out together with its first record.
        cap(config, "linger.ms", timeout.saturating_sub(1), &cause);
        let linger = number(config, "linger.ms").map_or(0, |(linger, _)| linger);
        cap(config, "request.timeout.ms", timeout.saturating_sub(linger), &cause);
    }
    if let Some((limit, cause)) = number(config, "buffer.memory") {
        cap(config, "batch.size", limit, &cause);
    }
}

/// Adjusts the combination that librdkafka accepts and the Java consumer rejects.
fn fit_java_consumer(config: &mut Vec<Entry>, notes: &mut Notes) {
    const HEARTBEAT: &str = "heartbeat.interval.ms";
    let Some(((session, cause), (_, heartbeat))) =
        number(config, "session.timeout.ms").zip(number(config, HEARTBEAT))
    else {
        return;
    };
    if cap(config, HEARTBEAT, session.saturating_sub(1), &cause) {
        let reason = "The consumer's session expires between its heartbeats, which is not \
                      simulated. Use an interval below `session.timeout.ms`.";
        notes.add_gap(if heartbeat.is_in_file() { &heartbeat } else { &cause }, HEARTBEAT, reason);
    }
}
