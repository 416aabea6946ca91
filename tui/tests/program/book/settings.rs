//! Generates the book's list of Kafka settings (`settings.md`) from the declarations of the
//! configuration keys.

use std::collections::BTreeMap;

use tribunal_core::config::{GroupTimings, Key, Owner, known};
use tribunal_serve::limits::HOST_KEYS;

const INTRODUCTION: &str = "# Kafka settings: which ones are simulated

This generated page lists every broker, topic, producer, consumer and group setting of Apache \
                            Kafka 4.3.0. A [scenario](scenario-format.md) accepts all of them, \
                            and its report names those that have no effect. The tables give each \
                            default in the profile `kafka`, followed by that of the profile \
                            `fast` if it differs. A real client applies its own producer and \
                            consumer settings.
";
/// The keys that are parsed for compatibility, although the simulated cluster never reads them.
const UNUSED: [&str; 1] = ["leader.imbalance.per.broker.percentage"];
/// The group keys with the prefix `share.` that the simulated cluster never reads.
const UNUSED_SHARE: [&str; 1] = ["share.assignor.offload.enable"];

fn list<'a>(names: impl IntoIterator<Item = &'a str>) -> String {
    let mut names: Vec<String> = names.into_iter().map(|name| format!("`{name}`")).collect();
    names.sort();
    names.dedup();
    names.join(", ")
}

fn table<'a>(keys: impl Iterator<Item = &'a Key>) -> String {
    let value = |text: &str| if text.is_empty() { "none".to_owned() } else { text.to_owned() };
    let row = |key: &Key| {
        let fast =
            if key.fast == key.kafka { String::new() } else { format!("; {}", value(key.fast)) };
        (key.name, format!("|`{}`|{}{fast}|\n", key.name, value(key.kafka)))
    };
    let rows: BTreeMap<&str, String> =
        keys.filter(|key| !UNUSED.contains(&key.name)).map(row).collect();
    format!("|setting|default|\n|---|---|\n{}", rows.into_values().collect::<String>())
}

/// Returns the page as Markdown.
pub fn settings() -> String {
    let mut page = INTRODUCTION.to_owned();
    let for_real_clients = || HOST_KEYS.into_iter().chain(["sasl.enabled.mechanisms"]);
    for owner in Owner::ALL {
        let (name, is_broker) = (owner.as_str(), owner == Owner::Broker);
        page += &format!("\n## Simulated {name} settings\n\n{}", table(owner.keys().iter()));
        let mut ignored: Vec<&str> = owner.ignored_keys().to_vec();
        if is_broker {
            page += &format!(
                "\nThese settings are the defaults of simulated topic settings: {}.\n\n\
                 These settings apply to the connections of [real clients](serve.md): {}.\n",
                list(owner.synonyms().iter().map(|synonym| synonym.server)),
                list(for_real_clients()),
            );
            ignored.retain(|key| !for_real_clients().any(|other| other == *key));
            ignored.extend(UNUSED);
        }
        page += &format!("\n## Settings of a {name} that are not simulated\n\n{}\n", list(ignored));
    }
    let (simulated, ignored): (Vec<&str>, Vec<&str>) = known::GROUP
        .iter()
        .partition(|key| key.starts_with("share.") && !UNUSED_SHARE.contains(key));
    let simulated = list(simulated.into_iter().chain(GroupTimings::KEYS));
    page + &format!(
        "\n## Simulated group settings\n\n{simulated}\n\n\
         ## Settings of a group that are not simulated\n\n{}\n",
        list(ignored)
    )
}
