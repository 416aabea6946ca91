//! Looks up the value that a change would replace.

use super::{Change, Target, catalog};
use crate::client::application::CommitMode;
use crate::config::{Owner, Profile};
use crate::scenario::{ConsumerSpec, Scenario};

fn consumer<'a>(scenario: &'a Scenario, name: &str) -> Option<&'a ConsumerSpec> {
    scenario.consumers.iter().find(|it| it.setup.name == name || it.crew.as_deref() == Some(name))
}

/// Returns the scenario's value for the key of a change, or `None` if that value is unknown.
pub(super) fn value(scenario: &Scenario, change: &Change) -> Option<String> {
    let (key, cluster) = (change.entry.key, &scenario.cluster);
    match &change.target {
        Target::Cluster => cluster_value(scenario, key),
        // A reassignment can move the replicas without changing their number.
        Target::Topic(_) if change.entry == catalog::PLACEMENT => None,
        Target::Topic(name) => {
            let topic = scenario.topics.iter().find(|topic| topic.name == *name)?;
            match (key, topic.config.iter().rfind(|(other, _)| other == key)) {
                ("replication-factor", _) => Some(topic.replication_factor.to_string()),
                ("partitions", _) => Some(topic.partitions.to_string()),
                (_, Some((_, value))) => Some(value.clone()),
                (_, None) => cluster.topic_defaults.get(key),
            }
        }
        Target::Producer(name) => {
            let find = |name: &str| scenario.producers.iter().find(|it| it.setup.name == name);
            // An entry with `count` numbers its producers.
            find(name).or_else(|| find(&format!("{name}-1")))?.setup.config.get(key)
        }
        Target::Consumer(name) => {
            let setup = &consumer(scenario, name)?.setup;
            match (key, setup.application.commit) {
                ("processing.commit", CommitMode::AfterProcessing) => Some("after".to_owned()),
                ("processing.commit", CommitMode::EachRecord) => Some("each".to_owned()),
                ("processing.hands-over", _) => Some(setup.application.hands_over.to_string()),
                _ => setup.config.get(key),
            }
        }
        Target::Output(name) => {
            consumer(scenario, name)?.setup.application.writes.as_ref()?.config.get(key)
        }
        Target::External(_) => None,
    }
}

fn cluster_value(scenario: &Scenario, key: &str) -> Option<String> {
    let cluster = &scenario.cluster;
    match key {
        "kafka" => Some(scenario.cluster_release().to_string()),
        "brokers" => Some(cluster.brokers.to_string()),
        "controllers" => Some(cluster.voters.to_string()),
        "log.flush.interval.messages" => cluster.topic_defaults.get("flush.messages"),
        _ => (scenario.variants.word(key).map(str::to_owned))
            .or_else(|| cluster.config.get(key))
            .or_else(|| cluster.topic_defaults.get(key)),
    }
}

/// Returns the value that a real cluster has in place of a shortened default of the `fast` profile.
pub(super) fn on_kafka<'a>(scenario: &Scenario, change: &Change, simulated: &'a str) -> &'a str {
    let key = change.owner().keys().iter().find(|it| it.name == change.entry.key);
    key.filter(|key| scenario.profile == Profile::Fast && key.fast == simulated)
        .map_or(simulated, |key| key.kafka)
}

/// Returns a sentence that names the `fast` profile, if a change raises a value that the profile has
/// shortened. The harm may then not occur on a real cluster.
pub(super) fn profile_note(scenario: &Scenario, change: &Change) -> Option<String> {
    let simulated = value(scenario, change)?;
    let real = on_kafka(scenario, change, &simulated);
    // A negative value means no limit.
    let size = |value: &str| Some(value.parse::<i64>().ok()?.cast_unsigned());
    if real == simulated || size(&change.value)? <= size(&simulated)? {
        return None;
    }
    let key = change.entry.key;
    Some(format!(
        "The scenario's `fast` profile sets {key} to {simulated}. Kafka's default is {real}."
    ))
}

impl Change {
    /// Returns the value that the change replaces, if it is known.
    #[must_use]
    pub fn current_value(&self, scenario: &Scenario) -> Option<String> {
        value(scenario, self)
    }

    /// Returns the component whose configuration the change edits.
    #[must_use]
    pub fn owner(&self) -> Owner {
        match self.target {
            Target::Cluster => Owner::Broker,
            Target::Topic(_) => Owner::Topic,
            Target::Producer(_) | Target::Output(_) => Owner::Producer,
            Target::Consumer(_) => Owner::Consumer,
            Target::External(_) => self.entry.owner,
        }
    }
}
