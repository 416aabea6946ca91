//! Recognizes the lines that Kafka's tools print, and splits them into fields.

use tribunal_core::config::Owner;
use tribunal_core::sorted::StableSort;

use crate::import::formats::is_simulated_key;
use crate::import::inventory::{Entry, Location};

pub(super) fn strip_decoration(line: &str) -> &str {
    line.trim_start_matches([' ', '\t', '#', '>', '/', '*']).trim_end()
}

pub(super) fn strip_prefix_ignore_case<'t>(text: &'t str, prefix: &str) -> Option<&'t str> {
    text.split_at_checked(prefix.len())
        .filter(|(start, _)| start.eq_ignore_ascii_case(prefix))
        .map(|(_, rest)| rest)
}

/// Returns the text after `label` in a line of `kafka-topics.sh`. The label must be lowercase and
/// start a word.
pub(super) fn text_after<'l>(line: &'l str, label: &str) -> Option<&'l str> {
    let lowercase = line.to_ascii_lowercase();
    let starts_word = |(at, _): &(usize, &str)| {
        lowercase
            .get(..*at)
            .is_some_and(|before| !before.ends_with(|ch: char| ch.is_ascii_alphanumeric()))
    };
    let (at, _) = lowercase.match_indices(label).find(starts_word)?;
    Some(line.get(at + label.len()..)?.trim_start())
}

pub(super) fn word_after<'l>(line: &'l str, label: &str) -> Option<&'l str> {
    text_after(line, label)?.split_whitespace().next()
}

pub(super) fn is_topic_line(line: &str) -> bool {
    strip_prefix_ignore_case(line, "topic:").is_some()
        && ["partitioncount:", "replicas:"].iter().any(|label| text_after(line, label).is_some())
}

/// Returns the broker IDs after `label`, or an empty list if one of them is invalid.
pub(super) fn ids_after(line: &str, label: &str) -> Vec<u32> {
    let list = text_after(line, label)
        .unwrap_or_default()
        .split(|ch: char| ch.is_ascii_alphabetic())
        .next()
        .unwrap_or_default();
    let ids = list.split([',', ' ', '\t']).filter(|id| !id.is_empty());
    ids.map(|id| id.parse().ok()).collect::<Option<_>>().unwrap_or_default()
}

/// Splits a heading of `kafka-configs.sh` into its subject, such as `topic orders`, and the text
/// after the verb `are`.
pub(super) fn heading(line: &str) -> Option<(&str, &str)> {
    let adjectives = ["dynamic ", "all ", "default ", "quota ", "scram credential "];
    let line =
        adjectives.iter().find_map(|word| strip_prefix_ignore_case(line, word)).unwrap_or(line);
    let rest = ["configs for ", "config for "]
        .iter()
        .find_map(|start| strip_prefix_ignore_case(line, start))?;
    let (mut offset, mut is_quoted, mut words) = (0, false, 0);
    for word in rest.split_inclusive([' ', '\t']) {
        let is_verb = strip_prefix_ignore_case(word, "are")
            .is_some_and(|tail| tail.trim().is_empty() || tail.starts_with(':'));
        // The first two words are the type and the name of the resource, and that name can be
        // `are`.
        if is_verb && words >= 2 && !is_quoted {
            return Some((
                rest.get(..offset)?,
                rest.get(offset + "are".len()..)?.trim_start_matches(':'),
            ));
        }
        is_quoted ^= word.matches('\'').count() % 2 == 1;
        words += word.trim().split_terminator(':').count();
        offset += word.len();
    }
    None
}

fn has_ellipsis(line: &str) -> bool {
    line.contains("...") || line.contains('…')
}

/// Returns whether an unrecognized line may be a part of the output, or a sign that the output is
/// incomplete or outdated.
pub(super) fn may_hold_data(line: &str) -> bool {
    let line = line.to_ascii_lowercase();
    let contains_any = |parts: &[&str]| parts.iter().any(|part| line.contains(part));
    if contains_any(&["--alter", "--execute", "| head", "| tail"]) {
        return true;
    }
    if contains_any(&["--describe", "--bootstrap-server", "--zookeeper", "--create"]) {
        return false;
    }
    let labels = [
        "topic:",
        "partition:",
        "count:",
        "factor:",
        "configs:",
        "leader:",
        "replicas:",
        "isr:",
        "configs for",
        "sensitive=",
    ];
    let has_setting = line.split([' ', '\t', ',', ':']).any(|word| {
        is_simulated_key(word)
            || word
                .split_once('=')
                .is_some_and(|(key, _)| key.contains(['.', '_']) && !key.starts_with('-'))
    });
    has_setting
        || has_ellipsis(&line)
        || contains_any(&labels)
        || contains_any(&["error", "exception", "truncated", "omitted", "--more--"])
}

/// Converts the subject of a heading, such as `user-principal 'alice', the default client-id`, to
/// the entity of an admin command.
pub(super) fn quota_entity(mut tokens: &[&str]) -> Option<String> {
    let mut parts = Vec::new();
    while !tokens.is_empty() {
        let (kind, name, rest) = match tokens {
            ["the", "default", kind, rest @ ..] => (*kind, "<default>", rest),
            [kind, name, rest @ ..] => (*kind, *name, rest),
            _ => return None,
        };
        let kind = [("user-principal", "user"), ("client-id", "client")]
            .into_iter()
            .find(|(long, _)| *long == kind)?
            .1;
        parts.push(format!("{kind} {name}"));
        tokens = rest;
    }
    // An admin command names the user first.
    parts.stable_sort_by_key(|part| !part.starts_with("user "));
    Some(parts.join(" ")).filter(|_| matches!(parts.len(), 1 | 2))
}

/// Splits a list such as `cleanup.policy=compact,delete,retention.ms=5`, in which a value can
/// contain commas. Also returns whether the list appears to be complete.
pub(super) fn pairs(list: &str, location: &Location) -> (Vec<Entry>, bool) {
    let mut entries: Vec<Entry> = Vec::new();
    let mut is_complete = !list.trim_end().ends_with(',');
    for part in list.split(',').map(str::trim).filter(|part| !part.is_empty()) {
        match (part.split_once('='), entries.last_mut()) {
            _ if has_ellipsis(part) => is_complete = false,
            (Some((key, "")), _) if !accepts_item(key, "") => is_complete = false,
            (Some((key, value)), _) => {
                entries.push(Entry::new(key.trim(), value, location.clone()));
            }
            (None, Some(previous)) if accepts_item(&previous.key, part) => {
                previous.value += &format!(",{part}");
            }
            (None, _) => is_complete = false,
        }
    }
    (entries, is_complete)
}

/// Returns whether `item` can be a part of the value of `key`, as opposed to the start of a
/// truncated key.
fn accepts_item(key: &str, item: &str) -> bool {
    match key {
        "cleanup.policy" | "log.cleanup.policy" => ["", "compact", "delete"].contains(&item),
        _ if key.ends_with(".throttled.replicas") => {
            !item.starts_with(|ch: char| ch.is_ascii_alphabetic())
        }
        _ if item.is_empty() => !is_simulated_key(key),
        _ => !Owner::Topic.names().any(|name| name.starts_with(item)),
    }
}
