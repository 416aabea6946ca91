//! Tracks each topic's configuration history and the versions that a broker may be using.
//!
//! The event for a configuration change is emitted when the change is committed, but a broker uses
//! the change only after applying that part of the metadata log. The broker may use either the old
//! or the new configuration until it has applied metadata that was committed after the change.
//!
//! Invariant: old versions are never discarded, because a broker may be disconnected forever.
//! Callers pass the metadata offset that the broker has applied.
//!
//! A broker with its own dynamic defaults has a separate copy of the histories.

use tribunal_model::sorted::SortedMap;

use tribunal_model::config::{Lookup, Owner, TopicConfig};
use tribunal_model::event::{ConfigFacts, TopicFacts};
use tribunal_model::ids::{BrokerId, Offset, ProcessId, TopicId};

/// The resource name for cluster-wide broker settings.
const CLUSTER: &str = "cluster";

/// A version of a topic's configuration, and the metadata offset by which it has definitely taken
/// effect.
#[derive(Clone, Debug)]
struct ConfigVersion {
    config: TopicConfig,
    /// A broker that has applied the metadata log past this offset is certain to have this version.
    effective_after: Offset,
}

/// A topic's configuration over time.
#[derive(Clone, Debug)]
struct ConfigHistory {
    id: TopicId,
    overrides: SortedMap<String, String>,
    versions: Vec<ConfigVersion>,
}

/// The configuration histories of all topics, keyed by name. A recreated topic replaces the deleted
/// topic.
#[derive(Clone, Debug, Default)]
pub(super) struct ConfigHistories {
    /// The defaults from the brokers' static configuration.
    file: Option<TopicConfig>,
    /// The histories of the brokers that have their own dynamic defaults, keyed by resource name.
    brokers: SortedMap<String, Self>,
    /// In the copy for one broker, the dynamic settings of that broker.
    broker: SortedMap<String, String>,
    /// The cluster-wide dynamic settings, keyed by broker configuration name.
    cluster: SortedMap<String, String>,
    names: SortedMap<TopicId, String>,
    topics: SortedMap<String, ConfigHistory>,
}

impl ConfigHistories {
    /// Creates an empty history with the defaults from the brokers' static configuration.
    pub(super) fn new(defaults: &TopicConfig) -> Self {
        Self { file: Some(defaults.clone()), ..Self::default() }
    }

    pub(super) fn create(&mut self, facts: &TopicFacts) {
        self.brokers.values_mut().for_each(|broker| broker.create(facts));
        // A new controller may report an existing topic again, which must not reset the topic's
        // configuration history.
        if self.names.contains_key(&facts.id) {
            return self.forget_predecessor(facts);
        }
        let mut topic = ConfigHistory {
            id: facts.id,
            overrides: facts.config.iter().cloned().collect(),
            versions: Vec::new(),
        };
        let Some(defaults) = self.defaults() else { return };
        topic.change(&defaults, Offset::ZERO);
        self.names.insert(facts.id, facts.name.clone());
        self.topics.insert(facts.name.clone(), topic);
    }

    /// A controller that replays the creation of a topic has just replayed the changes of a deleted
    /// topic with the same name. The changes of the current topic follow.
    fn forget_predecessor(&mut self, facts: &TopicFacts) {
        let is_recreated =
            self.names.iter().any(|(id, name)| *id != facts.id && *name == facts.name);
        if let Some(defaults) = self.defaults().filter(|_| is_recreated)
            && let Some(topic) = self.topics.get_mut(&facts.name).filter(|it| it.id == facts.id)
        {
            let replayed_at = topic.versions.last().map_or(Offset::ZERO, |it| it.effective_after);
            topic.overrides = facts.config.iter().cloned().collect();
            topic.change(&defaults, replayed_at);
        }
    }

    /// Applies a configuration change that was reported when the committed metadata ended at
    /// `committed`. Returns the affected topics.
    pub(super) fn change(&mut self, change: &ConfigFacts, committed: Offset) -> Vec<TopicId> {
        let is_default = matches!(Owner::Broker.lookup(&change.key), Lookup::TopicDefault(_));
        if is_default && change.resource != CLUSTER && !self.topics.contains_key(&change.resource) {
            let mut histories = self
                .brokers
                .remove(&change.resource)
                .unwrap_or_else(|| Self { brokers: SortedMap::new(), ..self.clone() });
            set(&mut histories.broker, change);
            let topics = histories.apply_defaults(committed);
            self.brokers.insert(change.resource.clone(), histories);
            return topics;
        }
        self.brokers.values_mut().for_each(|broker| _ = broker.change(change, committed));
        let Some(defaults) = self.defaults() else { return Vec::new() };
        if let Some(topic) = self.topics.get_mut(&change.resource) {
            set(&mut topic.overrides, change);
            topic.change(&defaults, committed);
            return vec![topic.id];
        }
        if is_default {
            set(&mut self.cluster, change);
        }
        self.apply_defaults(committed)
    }

    /// Recomputes the configuration of every topic, and returns the topics.
    fn apply_defaults(&mut self, committed: Offset) -> Vec<TopicId> {
        let Some(defaults) = self.defaults() else { return Vec::new() };
        self.topics.values_mut().for_each(|topic| topic.change(&defaults, committed));
        self.topics.values().map(|topic| topic.id).collect()
    }

    fn defaults(&self) -> Option<TopicConfig> {
        let mut config = self.file.clone()?;
        for (key, value) in self.cluster.iter().chain(&self.broker) {
            if let Lookup::TopicDefault(synonym) = Owner::Broker.lookup(key) {
                let units = value.parse::<u64>().ok().filter(|_| synonym.factor > 1);
                let scaled = units.map(|units| units.saturating_mul(synonym.factor).to_string());
                // Invalid values are rejected before an event is emitted, so the error can be
                // ignored.
                let _ = config.set(synonym.topic, scaled.as_deref().unwrap_or(value));
            }
        }
        Some(config)
    }

    /// Returns the versions that a broker may be using if it has applied the metadata up to
    /// `applied`, oldest first.
    pub(super) fn possible_versions(
        &self,
        broker: ProcessId,
        topic: TopicId,
        applied: Offset,
    ) -> impl Iterator<Item = &TopicConfig> {
        let histories = if self.brokers.is_empty() {
            self
        } else {
            self.brokers.get(&broker.to_string()).unwrap_or(self)
        };
        let topic = self
            .names
            .get(&topic)
            .and_then(|name| histories.topics.get(name))
            .filter(|history| history.id == topic);
        let versions = topic.map_or(&[][..], |topic| topic.versions.as_slice());
        let last_applied = versions.iter().rposition(|version| applied > version.effective_after);
        versions.iter().skip(last_applied.unwrap_or_default()).map(|version| &version.config)
    }

    /// Returns the configurations with the dynamic defaults of a server's node.
    pub(super) fn on_node(&self, server: ProcessId) -> &Self {
        BrokerId::from_process(server)
            .and_then(|id| self.brokers.get(&id.to_string()))
            .unwrap_or(self)
    }

    /// Returns every version that any broker can have used.
    pub(super) fn all_versions(&self, topic: TopicId) -> impl Iterator<Item = &TopicConfig> {
        let name = self.names.get(&topic);
        let histories =
            self.brokers.values().chain([self]).filter_map(move |it| it.topics.get(name?));
        histories.filter(move |it| it.id == topic).flat_map(|it| &it.versions).map(|it| &it.config)
    }

    /// Returns whether any broker compacts the topic.
    pub(super) fn is_compacted_anywhere(&self, topic: TopicId) -> bool {
        self.brokers
            .values()
            .chain([self])
            .filter_map(|histories| histories.current(topic))
            .any(|config| config.cleanup_policy.compact)
    }

    /// Returns the controller's current version of the topic's configuration.
    pub(super) fn current(&self, topic: TopicId) -> Option<&TopicConfig> {
        let topic = self
            .names
            .get(&topic)
            .and_then(|name| self.topics.get(name))
            .filter(|history| history.id == topic)?;
        topic.versions.last().map(|version| &version.config)
    }
}

impl ConfigHistory {
    fn change(&mut self, defaults: &TopicConfig, effective_after: Offset) {
        let mut config = defaults.clone();
        for (key, value) in &self.overrides {
            // Some configuration keys are accepted but have no effect in the simulator, so they
            // leave `config` unchanged.
            let _ = config.set(key, value);
        }
        if self.versions.last().is_none_or(|last| last.config != config) {
            self.versions.push(ConfigVersion { config, effective_after });
        }
    }
}

fn set(values: &mut SortedMap<String, String>, change: &ConfigFacts) {
    match &change.value {
        Some(value) => values.insert(change.key.clone(), value.clone()),
        None => values.remove(&change.key),
    };
}

#[cfg(test)]
mod tests {
    use super::*;
    use tribunal_model::config::Profile;
    use tribunal_model::time::Duration;

    fn change(resource: &str, key: &str, value: Option<&str>) -> ConfigFacts {
        ConfigFacts {
            resource: resource.to_owned(),
            key: key.to_owned(),
            value: value.map(str::to_owned),
        }
    }

    #[test]
    fn possible_versions_depend_on_applied_metadata() {
        let mut histories = ConfigHistories::new(&TopicConfig::of(Profile::Kafka));
        let id = TopicId(1);
        let config = vec![("retention.ms".to_owned(), "1000".to_owned())];
        histories.create(&TopicFacts {
            id,
            name: "orders".to_owned(),
            partitions: 1,
            replication_factor: 1,
            config,
        });
        let visible = |histories: &ConfigHistories, applied| {
            histories
                .possible_versions(ProcessId::Broker(BrokerId(1)), id, Offset(applied))
                .map(|config| config.retention_ms.as_millis())
                .collect::<Vec<_>>()
        };
        assert_eq!(visible(&histories, 0), [1_000]);
        assert_eq!(
            histories.change(&change("orders", "retention.ms", Some("500")), Offset(7)),
            [id]
        );
        assert_eq!((visible(&histories, 7), visible(&histories, 8)), (vec![1_000, 500], vec![500]));
        histories.change(&change("orders", "retention.ms", None), Offset(9));
        histories.change(&change("cluster", "log.retention.hours", Some("2")), Offset(9));
        assert_eq!(
            histories.current(id).map(|config| config.retention_ms),
            Some(Duration::from_secs(7_200))
        );
        histories.change(&change("cluster", "log.retention.hours", None), Offset(11));
        assert_eq!(visible(&histories, 12), [7 * 24 * 3_600_000]);
        histories.change(&change("b1", "log.retention.ms", Some("1")), Offset(12));
        assert_eq!(visible(&histories, 20), [1]);
        assert_eq!(
            histories.current(id).map(|config| config.retention_ms.as_millis()),
            Some(7 * 24 * 3_600_000),
            "the change applies only to b1"
        );
    }
}
