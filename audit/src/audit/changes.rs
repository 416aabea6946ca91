//! The changes that an audit can recommend, each with its cost.
//!
//! Invariant: Kafka accepts the settings of each change. A change that crosses one of Kafka's
//! bounds also moves that bound.

use std::fmt::Display;

use tribunal_core::config::{
    AutoOffsetReset, ConsumerConfig, GroupProtocol, ProducerConfig, Release, TopicConfig,
};
use tribunal_core::event::Acks;
use tribunal_core::protocol::NewTopic;
use tribunal_core::scenario::{ConsumerSpec, ProcessingGuarantee};
use tribunal_core::sorted::SortedSet;
use tribunal_core::time::Duration;

use super::placement::max_replicas_per_rack;
use super::subject::{AuditedCluster, effective_config, has_short_retention};
use super::{Damage, Setting};

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Change {
    /// The change in Kafka's terms, such as `set acks=all on the producers`.
    pub description: String,
    /// The drawback of the change, as a complete sentence.
    pub cost: &'static str,
    pub settings: Vec<Setting>,
}

/// Returns the changes for a kind of damage. Cheap changes come first, and changes that only treat
/// a symptom come last.
pub(super) fn candidates(cluster: &AuditedCluster, damage: Damage, is_normal: bool) -> Vec<Change> {
    let candidates = Candidates { cluster };
    let mut changes = match damage {
        // More replicas cannot reduce the damage that a fully replicated cluster also has.
        Damage::Reprocessed if is_normal => vec![candidates.commit_each_record()],
        _ if is_normal => candidates.for_failover(),
        _ => candidates.for_damage(damage),
    };
    let mut seen = SortedSet::new();
    changes.retain(|change| !change.settings.is_empty() && seen.insert(change.settings.clone()));
    changes
}

/// The changes that may help a cluster. A change that the cluster already has comes without
/// settings.
struct Candidates<'c> {
    cluster: &'c AuditedCluster,
}

/// Returns the setting `key=value` for the selected names, written with `*` if all names are
/// selected.
fn settings_for_selected<'n>(
    section: &str,
    names: impl Iterator<Item = (&'n str, bool)>,
    key: &str,
    value: &str,
) -> Vec<Setting> {
    let names: SortedSet<(&str, bool)> = names.collect();
    let selected = names.iter().filter(|(_, is_selected)| *is_selected).map(|(name, _)| *name);
    let selected = if names.iter().all(|(_, is_selected)| *is_selected) {
        vec!["*"]
    } else {
        selected.collect()
    };
    selected.into_iter().map(|name| (format!("{section}.{name}.{key}"), value.to_owned())).collect()
}

fn change(description: impl Into<String>, cost: &'static str, settings: Vec<Setting>) -> Change {
    Change { description: description.into(), cost, settings }
}

fn overrides(topic: &NewTopic, key: &str) -> bool {
    topic.config.iter().any(|(name, _)| name == key)
}

fn setting_if(is_needed: bool, key: &str, value: impl Display) -> Vec<Setting> {
    Vec::from_iter(is_needed.then(|| (key.to_owned(), value.to_string())))
}

impl Candidates<'_> {
    fn for_damage(&self, damage: Damage) -> Vec<Change> {
        let (durable, redundant) = (self.for_durability(), self.for_redundancy());
        let (cluster, latest) = (&self.cluster.scenario.cluster, Release::latest());
        let upgrade = change(
            format!("upgrade to Kafka {latest}"),
            if cluster.release.is_some_and(|release| release < Release { major: 3, minor: 3 }) {
                "The cluster must first upgrade to Kafka 3.9 and raise its metadata.version, or \
                 migrate from ZooKeeper to KRaft."
            } else {
                "The upgrade needs a rolling restart, and a cluster with ZooKeeper must migrate to \
                 KRaft first."
            },
            setting_if(cluster.release.is_some_and(|release| release < latest), "kafka", latest),
        );
        let overridden = self.topics("flush.messages", "1", |topic, config| {
            config.flush_messages > 1 && overrides(topic, "flush.messages")
        });
        let flush = change(
            "flush every write (log.flush.interval.messages=1)",
            "Every write waits for the disk, so most operators rely on zones with independent \
             power instead.",
            [
                setting_if(
                    cluster.topic_defaults.flush_messages > 1,
                    "log.flush.interval.messages",
                    1,
                ),
                overridden,
            ]
            .concat(),
        );
        let earliest = change(
            "set auto.offset.reset=earliest on the consumers",
            "A group without a valid offset processes the whole topic again.",
            self.consumers("auto.offset.reset", "earliest", |_, config| {
                config.auto_offset_reset != AutoOffsetReset::Earliest
            }),
        );
        let against_loss = [durable, redundant.clone(), vec![upgrade.clone(), flush]].concat();
        match damage {
            Damage::Lost => against_loss,
            Damage::NoRecovery => [against_loss, vec![earliest]].concat(),
            Damage::Skipped => [self.against_skips(), against_loss, vec![earliest]].concat(),
            Damage::FailedSends => {
                [self.for_retries(), redundant, vec![self.lower_minimum()]].concat()
            }
            Damage::Duplicated => vec![self.idempotence(), upgrade],
            Damage::Reprocessed => [against_loss, vec![self.commit_each_record()]].concat(),
            Damage::WriteStall | Damage::ReadStall => {
                [redundant, vec![self.lower_minimum()], self.for_failover()].concat()
            }
        }
    }

    fn topics(
        &self,
        key: &str,
        value: &str,
        needs: impl Fn(&NewTopic, &TopicConfig) -> bool,
    ) -> Vec<Setting> {
        let scenario = &self.cluster.scenario;
        settings_for_selected(
            "topic",
            scenario
                .topics
                .iter()
                .map(|it| (it.name.as_str(), needs(it, &effective_config(scenario, it)))),
            key,
            value,
        )
    }

    fn producers(
        &self,
        key: &str,
        value: &str,
        needs: impl Fn(&ProducerConfig) -> bool,
    ) -> Vec<Setting> {
        settings_for_selected(
            "producer",
            self.cluster.producers().iter().map(|(id, config)| (id.as_str(), needs(config))),
            key,
            value,
        )
    }

    fn consumers(
        &self,
        key: &str,
        value: &str,
        needs: impl Fn(&ConsumerSpec, &ConsumerConfig) -> bool,
    ) -> Vec<Setting> {
        let all = self.cluster.scenario.consumers.iter();
        settings_for_selected(
            "consumer",
            all.map(|it| {
                (it.crew.as_deref().unwrap_or(&it.setup.name), needs(it, &it.setup.config))
            }),
            key,
            value,
        )
    }

    /// Adds the brokers that three replicas need. Returns nothing if no other setting needs them.
    fn with_three_brokers(
        &self,
        description: &str,
        cost: &'static str,
        settings: Vec<Setting>,
    ) -> Change {
        let brokers = setting_if(
            !settings.is_empty() && self.cluster.scenario.cluster.brokers < 3,
            "brokers",
            3,
        );
        change(
            format!("{description}{}", if brokers.is_empty() { "" } else { ", on three brokers" }),
            cost,
            [brokers, settings].concat(),
        )
    }

    /// Completes a change that can enable idempotence. An idempotent producer cannot start with
    /// more than five requests in flight.
    fn with_in_flight_limit(
        &self,
        description: &str,
        cost: &'static str,
        settings: Vec<Setting>,
    ) -> Change {
        let key = "max.in.flight.requests.per.connection";
        let limit =
            self.producers(key, "5", |config| !settings.is_empty() && config.max_in_flight > 5);
        let description = if limit.is_empty() {
            description.to_owned()
        } else {
            format!("{description}, and set {key}=5")
        };
        change(description, cost, [settings, limit].concat())
    }

    fn three_replicas(&self) -> Vec<Setting> {
        self.topics("replication-factor", "3", |topic, _| topic.replication_factor < 3)
    }

    fn for_durability(&self) -> Vec<Change> {
        let min_isr =
            self.topics("min.insync.replicas", "2", |_, config| config.min_insync_replicas < 2);
        // With two replicas, `min.insync.replicas=2` would stop all writes whenever one broker is
        // down.
        let replicas = if min_isr.is_empty() { Vec::new() } else { self.three_replicas() };
        let min_isr = if replicas.is_empty() {
            change(
                "set min.insync.replicas=2 on the topics",
                "Writes stop while only one replica is in sync.",
                min_isr,
            )
        } else {
            let cost = "Each record is stored three times, and writes stop while only one replica \
                        is in sync.";
            self.with_three_brokers(
                "set min.insync.replicas=2 and a replication factor of 3 on the topics",
                cost,
                [replicas, min_isr].concat(),
            )
        };
        let key = "unclean.leader.election.enable";
        let is_default = self.cluster.scenario.cluster.topic_defaults.unclean_leader_election;
        let clean = [
            setting_if(is_default, key, false),
            self.topics(key, "false", |topic, config| {
                config.unclean_leader_election && overrides(topic, key)
            }),
        ];
        let mut changes = vec![
            change(
                "use persistent storage",
                "Each server needs a persistent volume.",
                setting_if(!self.cluster.ephemeral.is_empty(), "storage", "persistent"),
            ),
            self.with_in_flight_limit(
                "set acks=all on the producers",
                "Each send waits for all in-sync replicas.",
                self.producers("acks", "all", |config| config.acks != Acks::All),
            ),
            change(
                format!("set {key}=false"),
                "A partition stays offline until a replica with all of its records returns.",
                clean.concat(),
            ),
        ];
        let is_replicated = self.three_replicas().is_empty()
            && self.cluster.scenario.cluster.config.offsets_topic_replication >= 3;
        changes.extend(is_replicated.then(|| self.cluster_minimum()));
        changes.push(min_isr);
        changes
    }

    fn cluster_minimum(&self) -> Change {
        change(
            "set min.insync.replicas=2 for the whole cluster, which includes __consumer_offsets",
            "Writes stop while only one replica is in sync.",
            setting_if(
                self.cluster.scenario.cluster.topic_defaults.min_insync_replicas < 2,
                "min.insync.replicas",
                2,
            ),
        )
    }

    /// Returns the changes that give the internal topics three replicas, of which two must be in
    /// sync.
    fn for_internal_topics(&self) -> Vec<Change> {
        let cluster = &self.cluster.scenario.cluster;
        let (config, has_transactions) = (&cluster.config, self.cluster.has_transactions());
        let offsets =
            setting_if(config.offsets_topic_replication < 3, "offsets.topic.replication.factor", 3);

        let transactions = [
            setting_if(
                has_transactions && config.transactions_topic_replication < 3,
                "transaction.state.log.replication.factor",
                3,
            ),
            setting_if(
                has_transactions && config.transactions_topic_min_isr < 2,
                "transaction.state.log.min.isr",
                2,
            ),
        ];
        let cost = "The settings apply only when Kafka creates the internal topic, so an existing \
                    topic must be reassigned.";
        vec![
            self.with_three_brokers("give __consumer_offsets three replicas", cost, offsets),
            self.with_three_brokers(
                "give __transaction_state three replicas and a minimum ISR of 2",
                cost,
                transactions.concat(),
            ),
            self.cluster_minimum(),
        ]
    }

    fn for_redundancy(&self) -> Vec<Change> {
        let (scenario, cluster) = (&self.cluster.scenario, &self.cluster.scenario.cluster);
        let racks: SortedSet<&String> = cluster.racks.iter().collect();
        let voters = cluster.controllers();
        let is_quorum_exposed = !racks.is_empty()
            && 2 * max_replicas_per_rack(&voters, |voter| cluster.rack_of(*voter)) >= voters.len();
        let mut spread = setting_if((1..3).contains(&racks.len()) || is_quorum_exposed, "racks", 3);
        let has_new_racks = !spread.is_empty();
        for topic in &scenario.topics {
            let is_crowded = topic.assignment.iter().any(|replicas| {
                max_replicas_per_rack(replicas, |broker| self.cluster.rack_of(*broker)) > 1
            });
            spread.extend(setting_if(
                has_new_racks || is_crowded,
                &format!("topic.{}.replication-factor", topic.name),
                topic.replication_factor.max(3),
            ));
        }
        let mut changes = vec![self.with_three_brokers(
            "use a replication factor of 3 for the topics",
            "Each record is stored three times.",
            self.three_replicas(),
        )];
        changes.extend(self.for_internal_topics());
        changes.extend([
            change(
                "run three controllers",
                "The controllers need three separate machines.",
                setting_if(cluster.voters < 3, "controllers", 3),
            ),
            self.with_three_brokers(
                "spread the servers and each partition's replicas over three racks",
                "Replication traffic crosses racks, and the partitions must be reassigned.",
                spread,
            ),
        ]);
        changes
    }

    fn for_retries(&self) -> Vec<Change> {
        let timeout = self.cluster.seconds(120);
        let millis = timeout.as_millis().to_string();
        vec![
            self.with_in_flight_limit(
                "remove the producers' limit on retries",
                "A retry can duplicate a record unless the producer is idempotent.",
                self.producers("retries", "2147483647", |config| {
                    config.retries < i32::MAX.unsigned_abs()
                }),
            ),
            change(
                format!("set delivery.timeout.ms={millis} on the producers"),
                "The application learns of a failed send later.",
                self.producers("delivery.timeout.ms", &millis, |config| {
                    config.delivery_timeout < timeout
                }),
            ),
        ]
    }

    fn idempotence(&self) -> Change {
        let settings = [
            self.producers("enable.idempotence", "true", |config| !config.enable_idempotence),
            self.producers("acks", "all", |config| config.acks != Acks::All),
            self.producers("retries", "2147483647", |config| config.retries == 0),
        ];
        self.with_in_flight_limit(
            "set enable.idempotence=true on the producers, with acks=all",
            "Each send waits for all in-sync replicas.",
            settings.concat(),
        )
    }

    fn commit_mode(&self, mode: &str, needs: impl Fn(&ConsumerSpec) -> bool) -> Vec<Setting> {
        let manual = self.consumers("enable.auto.commit", "false", |spec, config| {
            needs(spec) && config.enable_auto_commit
        });
        let inline = self.consumers("processing.hands-over", "false", |spec, _| {
            needs(spec) && spec.setup.application.hands_over
        });
        [manual, inline, self.consumers("processing.commit", mode, |spec, _| needs(spec))].concat()
    }

    fn commit_each_record(&self) -> Change {
        let cost = "Each record waits for a commit, and the record in progress can still be \
                    processed twice.";
        change(
            "commit after each record",
            cost,
            self.commit_mode("each", |spec| spec.promise != ProcessingGuarantee::ExactlyOnce),
        )
    }

    fn against_skips(&self) -> Vec<Change> {
        let commits_early = |spec: &ConsumerSpec| {
            spec.promise == ProcessingGuarantee::AtMostOnce || spec.setup.application.hands_over
        };
        let retention = [("retention.ms", "604800000"), ("retention.bytes", "-1")]
            .map(|(key, value)| self.topics(key, value, |_, config| has_short_retention(config)));
        vec![
            change(
                "commit an offset only after its record is processed (in librdkafka, set \
                 enable.auto.offset.store=false)",
                "The application's code must change, and a crash makes it process some records \
                 twice.",
                self.commit_mode("after", commits_early),
            ),
            change(
                "keep the records for seven days",
                "The topics need more disk space.",
                retention.concat(),
            ),
        ]
    }

    fn lower_minimum(&self) -> Change {
        let scenario = &self.cluster.scenario;
        let (default, offsets) = (
            scenario.cluster.topic_defaults.min_insync_replicas,
            scenario.cluster.config.offsets_topic_replication,
        );
        let mut settings =
            setting_if(offsets >= 3 && default >= offsets, "min.insync.replicas", offsets - 1);
        for topic in scenario.topics.iter().filter(|topic| topic.replication_factor >= 3) {
            let is_strict = effective_config(scenario, topic).min_insync_replicas
                >= topic.replication_factor.into();
            settings.extend(setting_if(
                is_strict,
                &format!("topic.{}.min.insync.replicas", topic.name),
                topic.replication_factor - 1,
            ));
        }
        change(
            "set min.insync.replicas one below the replication factor",
            "A record can be acknowledged with one replica fewer.",
            settings,
        )
    }

    /// Shortens the session timeouts of both group protocols.
    fn shorter_sessions(&self) -> [Change; 2] {
        let (scenario, broker) = (&self.cluster.scenario, &self.cluster.scenario.cluster.config);
        let cost = "A long garbage collection pause can cause a rebalance.";
        let is_classic = |config: &ConsumerConfig| config.group_protocol == GroupProtocol::Classic;
        let session = self.cluster.seconds(10).max(broker.group_min_session_timeout);
        let (millis, heartbeat) = (session.as_millis().to_string(), Duration(session.0 / 3));
        let is_slow =
            |config: &ConsumerConfig| is_classic(config) && config.session_timeout > session;
        let classic = [
            self.consumers("session.timeout.ms", &millis, |_, config| is_slow(config)),
            self.consumers(
                "heartbeat.interval.ms",
                &heartbeat.as_millis().to_string(),
                |_, config| is_slow(config) && config.heartbeat_interval > heartbeat,
            ),
        ];
        let classic_text = format!(
            "set session.timeout.ms={millis} on the consumers, with at least three heartbeats in \
             that time"
        );
        // Kafka requires the session timeout to exceed the heartbeat interval.
        let session =
            self.cluster.seconds(10).max(Duration(2 * broker.group_consumer_heartbeat_interval.0));
        let is_needed = broker.group_consumer_session_timeout > session
            && scenario.consumers.iter().any(|spec| !is_classic(&spec.setup.config));
        let keys = ["group.consumer.session.timeout.ms", "group.consumer.min.session.timeout.ms"];
        let settings = keys.map(|key| setting_if(is_needed, key, session.as_millis())).concat();
        [
            change(classic_text, cost, classic.concat()),
            change(
                format!("set {} to {} on the brokers", keys.join(" and "), session.as_millis()),
                cost,
                settings,
            ),
        ]
    }

    fn for_failover(&self) -> Vec<Change> {
        let broker = &self.cluster.scenario.cluster.config;
        let on_clients = |key: &str, seconds: u64, cost| {
            let millis = self.cluster.seconds(seconds).as_millis();
            let is_longer = |value: Option<String>| {
                value.and_then(|value| value.parse::<u64>().ok()) > Some(millis)
            };
            let producers =
                self.producers(key, &millis.to_string(), |config| is_longer(config.get(key)));
            let consumers = self.consumers(key, &millis.to_string(), |_, config| {
                is_longer(config.get(key)) && config.fetch_max_wait.as_millis() < millis
            });
            change(
                format!("set {key}={millis} on the clients"),
                cost,
                [producers, consumers].concat(),
            )
        };
        let on_servers = |key: &str, current: Duration, seconds: u64, cost| {
            let millis = self.cluster.seconds(seconds).as_millis();
            change(
                format!("set {key}={millis} on the brokers and controllers"),
                cost,
                setting_if(current.as_millis() > millis, key, millis),
            )
        };
        let mut changes = vec![
            on_servers(
                "broker.session.timeout.ms",
                broker.broker_session_timeout,
                9,
                "A broker that pauses is fenced sooner.",
            ),
            on_clients("request.timeout.ms", 5, "A slow broker causes more retries."),
        ];
        changes.extend(self.shorter_sessions());
        changes.extend([
            on_clients(
                "socket.connection.setup.timeout.max.ms",
                10,
                "A slow connection attempt is abandoned sooner.",
            ),
            on_clients(
                "metadata.max.age.ms",
                5,
                "The brokers receive many more Metadata requests.",
            ),
            on_servers(
                "replica.lag.time.max.ms",
                broker.replica_lag_time_max,
                10,
                "A slow follower leaves the ISR sooner.",
            ),
        ]);
        changes
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::audit::Subject;

    /// Apache Kafka accepted each line of the data file, so a new or altered change must be tried
    /// on Kafka too.
    #[test]
    fn every_change_was_validated_by_kafka() {
        let scenario = tribunal_core::scenario::Scenario::read(
            include_str!("../../tests/data/changes/weak.toml"),
            "weak",
        )
        .expect("the scenario is valid");
        let cluster = Subject::new(&scenario)
            .and_then(|subject| subject.with_settings(&[]))
            .expect("the scenario has topics");
        let mut lines = SortedSet::new();
        for change in
            Damage::RANKED.into_iter().flat_map(|damage| candidates(&cluster, damage, false))
        {
            lines.insert(
                change
                    .settings
                    .iter()
                    .map(|(key, value)| format!("{key}={value}"))
                    .collect::<Vec<_>>()
                    .join(" ")
                    + "\n",
            );
        }
        let actual: String = lines.into_iter().collect();
        assert!(
            actual == include_str!("../../tests/data/changes/accepted-changes.txt"),
            "the changes are now:\n{actual}"
        );
    }
}
