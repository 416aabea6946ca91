//! Reads what an audit must know about a scenario's origin: where its settings came from, and which
//! parts were not understood.

use tribunal_core::config::Owner;
use tribunal_core::scenario::{Document, Scenario};
use tribunal_core::sorted::{SortedMap, SortedSet};

use super::overrides::OWNERS;
use crate::import::{Defect, Gap, unmodeled_settings};

fn text(table: &Document, key: &str) -> String {
    table.string(key).unwrap_or_default().to_owned()
}

/// Returns the gaps of the import, and the parts of the scenario that the audit leaves out although
/// they can change its result.
pub(super) fn gaps(root: &Document, file: &str) -> Vec<Gap> {
    let imported = root.table("audit").unwrap_or_default();
    let gap = |table: Document| Gap {
        item: text(&table, "item"),
        location: text(&table, "location"),
        reason: text(&table, "reason"),
    };
    let mut gaps: Vec<Gap> = imported.tables("not-understood").map(gap).collect();
    for (owner, key) in [
        (Owner::Broker, "cluster"),
        (Owner::Broker, "servers"),
        (Owner::Topic, "topics"),
        (Owner::Producer, "producers"),
        (Owner::Consumer, "consumers"),
    ] {
        for config in
            root.tables(key).chain(root.table(key)).filter_map(|table| table.table("config"))
        {
            gaps.extend(unmodeled_settings(owner, &config, file));
        }
    }
    gaps.dedup();
    let changes_cluster = |command: &String| {
        let words: Vec<&str> = command.split_whitespace().collect();
        matches!(
            words[..],
            ["set" | "unset", "topic" | "broker" | "cluster", ..]
                | ["create-topic" | "reassign" | "remove-voter", ..]
        )
    };
    let omitted = [
        (
            "admin",
            root.names("admin", "do").iter().any(changes_cluster),
            "The audit does not run the commands that change the cluster.",
        ),
        ("vary", root.has("vary"), "The audit does not vary settings. Pass each value with --set."),
        (
            "services",
            root.has("services"),
            "The audit does not run services, so it does not know the settings of their clients.",
        ),
        (
            "share-group",
            root.tables("consumers").any(|consumer| consumer.has("share-group")),
            "The audit does not run share groups.",
        ),
    ];
    for (item, _, reason) in omitted.into_iter().filter(|(_, applies, _)| *applies) {
        gaps.push(Gap {
            item: item.to_owned(),
            location: file.to_owned(),
            reason: reason.to_owned(),
        });
    }
    gaps
}

/// Returns the IDs of the consumers whose only call is a commit before the first record is sent.
/// An import describes Spring's commit on assignment in this way.
pub(super) fn early_committers(root: &Document, scenario: &Scenario) -> SortedSet<String> {
    let is_before_records = |at| {
        scenario.producers.iter().all(|producer| {
            producer.sends.is_empty() && producer.load.as_ref().is_some_and(|load| at < load.from)
        })
    };
    let mut ids = SortedSet::new();
    for consumer in root.tables("consumers") {
        let id = text(&consumer, "id");
        let is_early = scenario.consumers.iter().any(|spec| {
            *spec.crew.as_ref().unwrap_or(&spec.setup.name) == id
                && matches!(spec.commands[..], [(at, _)] if is_before_records(at))
        });
        if is_early && consumer.tables("do").any(|call| call.has("commit")) {
            ids.insert(id);
        }
    }
    ids
}

pub(super) fn defects(root: &Document) -> Vec<Defect> {
    let defect = |table: Document| Defect {
        location: text(&table, "location"),
        description: text(&table, "description"),
    };
    root.table("audit").unwrap_or_default().tables("cannot-work").map(defect).collect()
}

/// Returns the scenario's file as the source of every setting that the scenario states, keyed as in
/// `--set`.
pub(super) fn sources(root: &Document, scenario: &Scenario) -> SortedMap<String, String> {
    let mut tables = vec![
        (String::new(), root.table("cluster").unwrap_or_default()),
        (String::new(), root.table("audit").unwrap_or_default()),
    ];
    for (section, list, id) in OWNERS {
        tables.extend(
            root.tables(list).map(|table| (format!("{section}.{}.", text(&table, id)), table)),
        );
    }
    let mut sources = SortedMap::new();
    for (prefix, table) in tables {
        for key in table.keys().chain(table.table("config").unwrap_or_default().keys()) {
            let key = match key {
                "assignment" => "replication-factor",
                "ephemeral-storage" => "storage",
                _ => Owner::Broker
                    .synonyms()
                    .iter()
                    .find(|synonym| synonym.server == key)
                    .map_or(key, |synonym| synonym.topic),
            };
            sources.insert(format!("{prefix}{key}"), scenario.file.clone());
        }
    }
    sources
}
