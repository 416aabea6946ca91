//! Reads `server.properties` and the `.properties` files of clients.

use java_properties::{LineContent, PropertiesIter};
use tribunal::config::Owner;
use tribunal_console::problem::Problem;

use crate::import::inventory::{ClientFile, Entry, Inventory, Location, ServerFile};
use crate::import::variables::{Syntax, Variables};

/// The keys of librdkafka that have another name in the Java client.
const ALIASES: [(&str, &str); 3] =
    [("request.required.acks", "acks"), ("message.send.max.retries", "retries"), ("message.timeout.ms", "delivery.timeout.ms")];

pub(super) fn parse(text: &str, file: &Location) -> Result<Vec<Entry>, Problem> {
    // Java skips a comment entirely, whereas the parser would reject a comment such as `# C:\users` as an invalid escape.
    let mut is_continued = false;
    let lines = text.lines().map(|line| {
        let is_comment = !is_continued && line.trim_start().starts_with(['#', '!']);
        is_continued = !is_comment && line.bytes().rev().take_while(|byte| *byte == b'\\').count() % 2 == 1;
        if is_comment { "" } else { line }
    });
    let uncommented = lines.collect::<Vec<_>>().join("\n");
    let mut entries = Vec::new();
    for line in PropertiesIter::new_with_encoding(uncommented.as_bytes(), encoding_rs::UTF_8) {
        let line = line.map_err(|error| {
            let location = file.at(error.line_number().unwrap_or(1));
            location.error("the line has an invalid \\u escape, which Java also rejects", "write a backslash as \\\\")
        })?;
        if let LineContent::KVPair(key, value) = line.content() {
            entries.push(Entry::new(key, value, file.at(line.line_number())));
        }
    }
    Ok(entries)
}

/// Splits the entries of a Spring file at the lines `#---`, which separate documents.
pub(super) fn documents(text: &str, entries: Vec<Entry>) -> Vec<Vec<Entry>> {
    let separators: Vec<usize> =
        (1..).zip(text.lines()).filter(|(_, line)| ["#---", "!---"].contains(&line.trim_end())).map(|(line, _)| line).collect();
    let mut documents = vec![Vec::new(); separators.len() + 1];
    for entry in entries {
        let index = separators.partition_point(|line| *line < entry.location.line);
        documents.get_mut(index).into_iter().for_each(|document| document.push(entry.clone()));
    }
    documents
}

/// Adds the server or the clients that a file describes, and returns the kind of the file.
pub(super) fn read(
    entries: &[Entry],
    file: &Location,
    variables: &Variables,
    inventory: &mut Inventory,
) -> Result<&'static str, Problem> {
    let expand = |entry: &Entry| {
        let key = ALIASES.iter().find(|(alias, _)| *alias == entry.key).map_or(entry.key.as_str(), |(_, key)| key);
        variables.entry(key, &entry.value, entry.location.clone(), Syntax::Properties)
    };
    let config: Vec<Entry> = entries.iter().map(expand).collect();
    let names =
        [Owner::Broker, Owner::Producer, Owner::Consumer].map(|owner| owner.names().collect::<std::collections::BTreeSet<_>>());
    let owners = |entry: &Entry| names.each_ref().map(|names| names.contains(entry.key.as_str()));
    let count = |predicate: fn([bool; 3]) -> bool| config.iter().filter(|entry| predicate(owners(entry))).count();
    let server_keys = count(|[broker, producer, consumer]| broker && !producer && !consumer);
    let client_keys = count(|[broker, producer, consumer]| !broker && (producer || consumer));
    let is_identified = config.iter().any(|entry| ["broker.id", "node.id", "process.roles", "log.dirs"].contains(&&*entry.key));
    if is_identified || server_keys > client_keys {
        inventory.servers.push(ServerFile { config, release: None, is_in_full_list: false, ..ServerFile::default() });
        return Ok("server configuration");
    }
    if count(|[_, producer, consumer]| producer || consumer) == 0 {
        return Err(super::unknown_kind(file, "it contains no configuration key of Kafka"));
    }
    let (is_producer, is_consumer) =
        (count(|[_, producer, consumer]| producer && !consumer) > 0, count(|[_, producer, consumer]| consumer && !producer) > 0);
    // A file that has only common keys, such as `bootstrap.servers`, can configure either client.
    for (owner, applies) in [(Owner::Producer, is_producer || !is_consumer), (Owner::Consumer, is_consumer || !is_producer)] {
        inventory.clients.extend(applies.then(|| ClientFile {
            owner,
            location: file.clone(),
            config: config.clone(),
            commit: None,
        }));
    }
    Ok(match (is_producer, is_consumer) {
        (true, false) => "producer configuration",
        (false, true) => "consumer configuration",
        _ => "client configuration",
    })
}
