//! Reads `server.properties` and the `.properties` files of clients.

mod connect;
pub(super) mod frameworks;
pub(super) mod library;
mod librdkafka;

use java_properties::{LineContent, PropertiesIter};
use tribunal_console::problem::Problem;
use tribunal_core::config::Owner;
use tribunal_core::config::known::{HIDDEN, is_password};
use tribunal_core::sorted::SortedMap;

use crate::import::inventory::{
    ClientFile, Entry, Inventory, Location, ServerFile, last_entry, overlay,
};
use crate::import::notes::{Notes, is_printable_key};
use crate::import::settings::{self, unmodeled::is_known};
use crate::import::variables::Variables;

/// The client keys that decide whether records are lost or duplicated.
const DECIDING_KEYS: [&str; 5] =
    ["acks", "enable.idempotence", "enable.auto.commit", "auto.offset.reset", "isolation.level"];

/// Returns whether a continuation line looks like a separate setting or a comment, rather than the
/// next item of a list.
fn is_swallowed(line: &str) -> bool {
    let line = line.trim_end_matches('\\').trim();
    if line.starts_with(['#', '!']) || (line.contains('=') && !line.starts_with(['=', '$'])) {
        return true;
    }
    let Some((key, value)) = line.split_once([':', ' ', '\t', '\u{c}']) else { return false };
    let is_port = value.split(',').next().is_some_and(|port| port.trim().parse::<u16>().is_ok());
    settings::mentions_secret(key)
        || (key.contains('.') && !key.contains(['$', ',', '@']) && !is_port)
}

/// Removes the comments, and hides every setting that a backslash joins to the previous line,
/// because it can be a password. Line numbers stay the same.
fn sanitize(text: &str) -> String {
    let mut sanitized = String::new();
    let (mut is_continued, mut is_hidden) = (false, false);
    for line in text.lines() {
        // Java skips a comment entirely, whereas the parser would reject a comment such as
        // `# C:\users` as an invalid escape.
        let is_comment = !is_continued && line.trim_start().starts_with(['#', '!']);
        is_hidden &= is_continued;
        if is_continued && !is_hidden && is_swallowed(line) {
            is_hidden = true;
            sanitized += HIDDEN;
        } else if !is_comment && !is_hidden {
            sanitized += line;
        }
        sanitized.push('\n');
        is_continued =
            !is_comment && line.bytes().rev().take_while(|byte| *byte == b'\\').count() % 2 == 1;
    }
    sanitized
}

pub(super) fn parse(text: &str, file: &Location) -> Result<Vec<Entry>, Problem> {
    let sanitized = sanitize(text);
    let mut entries = Vec::new();
    for line in PropertiesIter::new_with_encoding(sanitized.as_bytes(), encoding_rs::UTF_8) {
        let line = line.map_err(|error| {
            let location = file.at(error.line_number().unwrap_or(1));
            location.error(
                "the line has an invalid \\u escape, which Java also rejects",
                "write a backslash as \\\\",
            )
        })?;
        if let LineContent::KVPair(key, value) = line.content() {
            entries.push(Entry::new(key, value, file.at(line.line_number())));
        }
    }
    Ok(entries)
}

/// Adds the server or the clients that a file describes, and returns the kind of the file.
pub(super) fn read(
    entries: &[Entry],
    file: &Location,
    variables: &Variables,
    inventory: &mut Inventory,
) -> Result<&'static str, Problem> {
    let mut config = Vec::new();
    for Entry { key, value, location, .. } in entries {
        // JAAS configurations and certificates normally span several lines.
        if value.ends_with(HIDDEN) && (key.ends_with("password") || !is_password(key)) {
            inventory.notes.assume(format!(
                "{location}: a backslash joins the next line to this value, so that line sets no \
                 key."
            ));
        }
        config.push(variables.entry(key, value, location.clone()));
    }
    let count =
        |predicate: fn(&str) -> bool| config.iter().filter(|entry| predicate(&entry.key)).count();
    let is_identified =
        count(|key| ["broker.id", "node.id", "process.roles", "log.dirs"].contains(&key)) > 0;
    if !is_identified {
        if count(|key| key == "clusters") > 0
            && count(|key| key.ends_with(".bootstrap.servers")) > 0
        {
            return Err(file.error(
                "the configuration of MirrorMaker 2 is not supported",
                "import the files of one cluster at a time",
            ));
        }
        if count(connect::is_connect_key) > 0 {
            return connect::read(&config, file, inventory);
        }
        if count(frameworks::is_streams_key) > 0 {
            return frameworks::read_streams(&config, file, inventory);
        }
    }
    let server_keys = count(|key| is_known(Owner::Broker, key) && !is_client_key(key));
    let client_keys = count(|key| !is_known(Owner::Broker, key) && is_client_key(key));
    if is_identified
        || server_keys > client_keys
        || (client_keys == 0 && count(|key| key == "message.max.bytes") > 0)
    {
        inventory.servers.push(ServerFile { config, ..ServerFile::default() });
        return Ok("server configuration");
    }
    if count(is_client_key) == 0 {
        let problem = super::unknown_kind(file, "it contains no configuration key of Kafka");
        return inventory.skip(file, problem);
    }
    read_clients(&config, file, variables, inventory)
}

/// Returns whether a producer or a consumer of either library reads `key`, which may start with
/// `producer.` or `consumer.`.
fn is_read_by(owner: Owner, key: &str) -> bool {
    let key =
        key.strip_prefix(owner.as_str()).and_then(|rest| rest.strip_prefix('.')).unwrap_or(key);
    is_known(owner, key)
        || library::native_property(key).is_some_and(|property| property.is_read_by(Some(owner)))
}

fn is_client_key(key: &str) -> bool {
    is_read_by(Owner::Producer, key) || is_read_by(Owner::Consumer, key)
}

fn read_clients(
    entries: &[Entry],
    file: &Location,
    variables: &Variables,
    inventory: &mut Inventory,
) -> Result<&'static str, Problem> {
    // A file that librdkafka's producers and consumers share often sets the session timeout, whose
    // default was low before 1.7.
    let is_librdkafka = library::is_librdkafka(entries, file, variables, &mut Notes::default())?;
    let is_specific = |key: &str, owner, other| {
        is_read_by(owner, key)
            && !is_read_by(other, key)
            && !(is_librdkafka && key == "session.timeout.ms")
    };
    let has_keys_of =
        |owner, other| entries.iter().any(|entry| is_specific(&entry.key, owner, other));
    // A file that has only common keys, such as `bootstrap.servers`, can configure either client.
    let (owners, kind): (&[Owner], _) = match (
        has_keys_of(Owner::Producer, Owner::Consumer),
        has_keys_of(Owner::Consumer, Owner::Producer),
    ) {
        (true, false) => (&[Owner::Producer], "producer configuration"),
        (false, true) => (&[Owner::Consumer], "consumer configuration"),
        _ => (&[Owner::Producer, Owner::Consumer], "client configuration"),
    };
    let notes = &mut inventory.notes;
    report_unknown_prefixes(entries, notes);
    for &owner in owners {
        let config = client_entries(owner, entries, notes);
        inventory.clients.push(client(owner, config, file, variables, notes)?);
    }
    Ok(kind)
}

/// Returns a producer or a consumer of the library that its settings suggest.
pub(super) fn client(
    owner: Owner,
    config: Vec<Entry>,
    file: &Location,
    variables: &Variables,
    notes: &mut Notes,
) -> Result<ClientFile, Problem> {
    if library::is_librdkafka(&config, file, variables, notes)? {
        librdkafka::client(owner, &config, file, notes)
    } else {
        Ok(ClientFile::new(owner, file, config))
    }
}

/// Returns the entries of one client, in a file of an application that may use the prefixes
/// `producer.` and `consumer.`.
fn client_entries(owner: Owner, entries: &[Entry], notes: &mut Notes) -> Vec<Entry> {
    let prefix = format!("{}.", owner.as_str());
    let has_prefix = |key: &str| {
        (key.starts_with("producer.") || key.starts_with("consumer.")) && is_client_key(key)
    };
    let (prefixed, mut config): (Vec<Entry>, Vec<Entry>) =
        entries.iter().cloned().partition(|entry| has_prefix(&entry.key));
    let overrides = with_prefix(&prefixed, &prefix);
    if let Some(first) = overrides.first() {
        notes.assume(format!(
            "{}: the application removes the prefix `{prefix}` and passes these keys to the \
             client.",
            first.location
        ));
    }
    for key in DECIDING_KEYS {
        if let Some(entry) =
            last_entry(&overrides, key).filter(|_| last_entry(&config, key).is_none())
        {
            let reason = "A client ignores this key unless the application removes the prefix. \
                          The scenario uses the value.";
            notes.add_gap(&entry.location, &format!("{prefix}{key}"), reason);
        }
        let both = last_entry(&config, key).zip(last_entry(&overrides, key));
        if let Some((plain, _)) = both.filter(|(plain, other)| plain.value != other.value) {
            let reason = format!(
                "This value is not applied, because `{prefix}{key}` contradicts it. Remove the \
                 unused key."
            );
            notes.add_gap(&plain.location, key, reason);
        }
    }
    overlay(&mut config, overrides);
    config
}

/// Reports keys such as `orders.kafka.acks`, which an application probably passes to a client.
fn report_unknown_prefixes(entries: &[Entry], notes: &mut Notes) {
    let mut unknown = SortedMap::new();
    for entry in entries {
        let has_suffix =
            |name: &&str| entry.key.strip_suffix(*name).is_some_and(|prefix| prefix.ends_with('.'));
        if let Some(name) =
            DECIDING_KEYS.into_iter().find(has_suffix).filter(|_| !is_client_key(&entry.key))
        {
            unknown.insert(
                if is_printable_key(&entry.key) { &entry.key } else { name },
                &entry.location,
            );
        }
    }
    for (key, location) in unknown {
        notes.add_gap(
            location,
            key,
            "The key has an unknown prefix and is not applied. Import a copy without the prefix.",
        );
    }
}

/// Returns the entries whose keys start with `prefix`, without that prefix.
fn with_prefix(entries: &[Entry], prefix: &str) -> Vec<Entry> {
    entries
        .iter()
        .filter_map(|entry| Some(entry.with_key(entry.key.strip_prefix(prefix)?)))
        .collect()
}

fn defaults(source: &str, values: &[(&str, &str)]) -> Vec<Entry> {
    values
        .iter()
        .map(|(key, value)| Entry::new(key, value, Location::outside_files(source)))
        .collect()
}
