//! Reads what an audit must know about a scenario's origin: where its settings came from, and which
//! parts were not understood.

use tribunal_core::config::Owner;
use tribunal_core::scenario::file::{AuditDefect, AuditGap, Config};
use tribunal_core::scenario::{Scenario, ScenarioFile, Scope};
use tribunal_core::sorted::{SortedMap, SortedSet};

use crate::import::{Defect, Gap, unmodeled_settings};

/// Returns each `config` table with the scope of its entry, except for those of single servers.
fn configs(root: &ScenarioFile) -> Vec<(Scope, &Config)> {
    let mut configs = vec![(Scope::Cluster, &root.cluster.config)];
    for topic in &root.topics {
        configs.push((Scope::Topic(topic.name.clone()), &topic.config));
    }
    for producer in &root.producers {
        configs.push((Scope::Producer(producer.id.clone()), &producer.config));
    }
    for consumer in &root.consumers {
        configs.push((Scope::Consumer(consumer.id.clone()), &consumer.config));
    }
    configs
}

/// Returns the gaps of the import, and the parts of the scenario that the audit leaves out although
/// they can change its result.
pub(super) fn gaps(root: &ScenarioFile, file: &str) -> Vec<Gap> {
    let mut gaps = Vec::new();
    for gap in root.audit.iter().flat_map(|audit| &audit.not_understood) {
        let AuditGap { item, location, reason } = gap.clone();
        gaps.push(Gap { item, location, reason });
    }
    for (scope, config) in configs(root) {
        let owner = scope.owner().expect("a scope with a `config` table has an owner");
        gaps.extend(unmodeled_settings(owner, config, file));
        if scope == Scope::Cluster {
            for server in &root.servers {
                gaps.extend(unmodeled_settings(owner, &server.config, file));
            }
        }
    }
    gaps.dedup();
    let changes_cluster = |command: &str| {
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
            root.admin.iter().any(|entry| changes_cluster(&entry.r#do)),
            "The audit does not run the commands that change the cluster.",
        ),
        (
            "vary",
            !root.vary.is_empty(),
            "The audit does not vary settings. Pass each value with --set.",
        ),
        (
            "services",
            !root.services.is_empty(),
            "The audit does not run services, so it does not know the settings of their clients.",
        ),
        (
            "share-group",
            root.consumers.iter().any(|consumer| consumer.share_group.is_some()),
            "The audit does not run share groups.",
        ),
        (
            "except",
            root.producers.iter().any(|producer| !producer.except.is_empty())
                || root.consumers.iter().any(|consumer| !consumer.except.is_empty()),
            "The audit does not apply the settings of single clients. Give each such client a \
             separate table.",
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
pub(super) fn early_committers(root: &ScenarioFile, scenario: &Scenario) -> SortedSet<String> {
    let is_before_records = |at| {
        scenario.producers.iter().all(|producer| {
            producer.sends.is_empty() && producer.load.as_ref().is_some_and(|load| at < load.from)
        })
    };
    let mut ids = SortedSet::new();
    for consumer in &root.consumers {
        let is_early = scenario.consumers.iter().any(|spec| {
            *spec.crew.as_ref().unwrap_or(&spec.setup.name) == consumer.id
                && matches!(spec.commands[..], [(at, _)] if is_before_records(at))
        });
        if is_early && consumer.r#do.iter().flatten().any(|call| call.commit.is_some()) {
            ids.insert(consumer.id.clone());
        }
    }
    ids
}

pub(super) fn defects(root: &ScenarioFile) -> Vec<Defect> {
    let listed = root.audit.iter().flat_map(|audit| audit.cannot_work.clone());
    listed.map(|AuditDefect { location, description }| Defect { location, description }).collect()
}

/// Returns the scenario's file as the source of each Kafka setting that the scenario states, and
/// of the keys that describe its servers and replicas. The keys are those of `--set`.
pub(super) fn sources(root: &ScenarioFile, scenario: &Scenario) -> SortedMap<String, String> {
    let cluster = &root.cluster;
    let mut stated = Vec::new();
    for (key, is_stated) in [
        ("kafka", cluster.kafka.is_some()),
        ("brokers", true),
        ("controllers", cluster.controllers.is_some()),
        ("racks", !cluster.racks.is_empty()),
        ("storage", root.audit.as_ref().is_some_and(|audit| !audit.ephemeral_storage.is_empty())),
    ] {
        if is_stated {
            stated.push(key.to_owned());
        }
    }
    for topic in &root.topics {
        if topic.replication_factor.is_some() || topic.assignment.is_some() {
            stated.push(Scope::Topic(topic.name.clone()).setting("replication-factor"));
        }
    }
    for (scope, config) in configs(root) {
        for key in config.keys() {
            let synonym = Owner::Broker.synonyms().iter().find(|synonym| synonym.server == key);
            stated.push(scope.setting(synonym.map_or(key, |synonym| synonym.topic)));
        }
    }
    stated.into_iter().map(|key| (key, scenario.file.clone())).collect()
}
