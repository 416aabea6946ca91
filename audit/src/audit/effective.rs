//! Lists the settings that decide an audit, each with its effective value and its source.

use tribunal_core::config::Release;
use tribunal_core::sorted::SortedMap;

use super::Setting;
use super::subject::{AuditedCluster, Subject, effective_config};
use serde::Serialize;

#[derive(Clone, Debug, Serialize)]
pub(super) struct EffectiveSetting {
    /// `cluster`, `topic`, `producer` or `consumer`.
    pub scope: &'static str,
    pub key: &'static str,
    pub value: String,
    pub source: String,
    /// The topics or clients that have this value from this source.
    pub names: Vec<String>,
}

struct Listing<'l> {
    subject: &'l Subject,
    options: &'l [Setting],
    settings: Vec<EffectiveSetting>,
}

impl Listing<'_> {
    fn source(&self, scope: &str, name: &str, key: &str) -> Option<String> {
        let paths = if name.is_empty() {
            vec![key.to_owned()]
        } else {
            vec![format!("{scope}.{name}.{key}"), format!("{scope}.*.{key}")]
        };
        if self.options.iter().any(|(option, _)| paths.contains(option)) {
            return Some("--set".to_owned());
        }
        let inherited = || if scope == "topic" { self.source("cluster", "", key) } else { None };
        self.subject.sources.get(paths.first()?).cloned().or_else(inherited)
    }

    fn add(&mut self, scope: &'static str, name: &str, key: &'static str, value: Option<String>) {
        let value = value.unwrap_or_default();
        let is_assumed = ["kafka", "brokers", "controllers"].contains(&key);
        let source = self
            .source(scope, name, key)
            .unwrap_or_else(|| if is_assumed { "assumed" } else { "default" }.to_owned());
        let names = Vec::from_iter((!name.is_empty()).then(|| name.to_owned()));
        let same = self.settings.iter_mut().find(|other| {
            (other.scope, other.key, &other.value, &other.source) == (scope, key, &value, &source)
        });
        match same {
            Some(same) => same.names.extend(names),
            None => self.settings.push(EffectiveSetting { scope, key, value, source, names }),
        }
    }
}

/// Returns the deciding settings. `options` are the user's `--set` options.
pub(super) fn effective_settings(
    subject: &Subject,
    audited: &AuditedCluster,
    options: &[Setting],
) -> Vec<EffectiveSetting> {
    let mut listing = Listing { subject, options, settings: Vec::new() };
    let (scenario, cluster) = (&audited.scenario, &audited.scenario.cluster);
    let sizes = [
        ("kafka", cluster.release.unwrap_or_else(Release::latest).to_string()),
        ("brokers", cluster.initial_brokers().to_string()),
        ("controllers", cluster.voters.to_string()),
        ("racks", cluster.all_racks().len().to_string()),
        (
            "storage",
            if audited.ephemeral.is_empty() { "persistent" } else { "ephemeral" }.to_owned(),
        ),
        ("min.insync.replicas", cluster.topic_defaults.min_insync_replicas.to_string()),
    ];
    for (key, value) in sizes {
        listing.add("cluster", "", key, Some(value));
    }
    let mut keys = vec!["offsets.topic.replication.factor", "broker.session.timeout.ms"];
    if audited.has_transactions() {
        keys.extend(["transaction.state.log.replication.factor", "transaction.state.log.min.isr"]);
    }
    for key in keys {
        listing.add("cluster", "", key, cluster.config.get(key));
    }
    for key in [
        "replication-factor",
        "min.insync.replicas",
        "unclean.leader.election.enable",
        "flush.messages",
    ] {
        for topic in &scenario.topics {
            let value = effective_config(scenario, topic)
                .get(key)
                .unwrap_or_else(|| topic.replication_factor.to_string());
            listing.add("topic", &topic.name, key, Some(value));
        }
    }
    for key in ["acks", "enable.idempotence", "retries", "delivery.timeout.ms"] {
        for (id, config) in audited.producers() {
            listing.add("producer", &id, key, config.get(key));
        }
    }
    let consumers: SortedMap<_, _> = scenario
        .consumers
        .iter()
        .map(|spec| (spec.crew.as_ref().unwrap_or(&spec.setup.name), &spec.setup.config))
        .collect();
    for key in ["enable.auto.commit", "auto.offset.reset"] {
        for (id, config) in &consumers {
            listing.add("consumer", id, key, config.get(key));
        }
    }
    listing.settings
}
