//! Searches for the settings that prevent one kind of damage.
//!
//! The search applies every change that could help, and then takes back each change that the worst run does not need, starting with
//! the most expensive change. The remaining changes are verified with all of the failure's runs. If another run still has the
//! damage, the search repeats with that run too.

use std::collections::BTreeSet;
use std::fmt::Display;

use tribunal::config::{AutoOffsetReset, ConsumerConfig, GroupProtocol, ProducerConfig, Release, TopicConfig};
use tribunal::event::Acks;
use tribunal::protocol::NewTopic;
use tribunal::scenario::ConsumerSpec;
use tribunal::scenario::ProcessingGuarantee;

use super::damage::Damage;
use super::subject::{AuditedCluster, Subject, effective_config};
use super::{Row, Setting};

const ROUNDS_MAX: usize = 4;

/// Settings that were verified by running a failure again.
#[derive(Clone, Debug)]
pub(super) struct Fix {
    /// The changes in Kafka's terms, such as `set acks=all on the producers`.
    pub changes: Vec<String>,
    pub settings: Vec<Setting>,
    /// The largest damage that remains in any of the runs.
    pub remaining: u64,
    /// Whether the remaining damage is within the limit.
    pub is_complete: bool,
    pub runs: usize,
}

#[derive(Clone, Debug)]
struct Change {
    description: String,
    settings: Vec<Setting>,
}

pub(super) struct FixSearch<'s> {
    pub subject: &'s Subject,
    /// The user's own settings.
    pub settings: &'s [Setting],
    pub row: &'s Row,
    pub damage: Damage,
    /// The largest acceptable damage.
    pub limit: u64,
}

fn settings_of(changes: &[Change]) -> Vec<Setting> {
    let mut seen = BTreeSet::new();
    changes.iter().flat_map(|change| &change.settings).filter(|setting| seen.insert(*setting)).cloned().collect()
}

impl FixSearch<'_> {
    pub fn run(&self, cluster: &AuditedCluster) -> Option<Fix> {
        let mut candidates = Candidates { cluster }.for_damage(self.damage);
        candidates.retain(|change| !change.settings.is_empty() && self.prepare(std::slice::from_ref(change)).is_some());
        let (worst, seed) = self.row.worst(self.damage);
        let (mut worst_seeds, mut best) = (vec![seed], None::<Fix>);
        for _ in 0..ROUNDS_MAX {
            let Some((reachable, _)) = self.worst_with(&candidates, worst_seeds.iter().copied()) else { break };
            // A change that removes only a small part of the damage is not worth reporting.
            if reachable > self.limit && reachable > worst / 4 * 3 {
                break;
            }
            let goal = self.limit.max(reachable + reachable / 10);
            let mut changes = candidates.clone();
            for index in (0..candidates.len()).rev() {
                let mut reduced = changes.clone();
                reduced.remove(index);
                let is_enough = |seed: &u64| self.worst_with(&reduced, [*seed].into_iter()).is_some_and(|(value, _)| value <= goal);
                if !reduced.is_empty() && worst_seeds.iter().rev().all(is_enough) {
                    changes = reduced;
                }
            }
            let runs = self.row.runs.len();
            let Some((remaining, seed)) = self.worst_with(&changes, 0..runs as u64) else { break };
            if remaining <= self.limit.max(worst / 4 * 3) && best.as_ref().is_none_or(|best| remaining < best.remaining) {
                let descriptions = changes.iter().map(|change| change.description.clone()).collect();
                best = Some(Fix {
                    changes: descriptions,
                    settings: settings_of(&changes),
                    remaining,
                    is_complete: remaining <= self.limit,
                    runs,
                });
            }
            if remaining <= goal || worst_seeds.contains(&seed) {
                break;
            }
            worst_seeds.push(seed);
        }
        best
    }

    fn prepare(&self, changes: &[Change]) -> Option<AuditedCluster> {
        self.subject.with_settings(&[self.settings, &settings_of(changes)].concat()).ok()
    }

    /// Returns the largest damage with these changes, and its seed. A run in which the changes break the cluster, or trade a lesser
    /// problem for data loss, counts as the worst possible run.
    fn worst_with(&self, changes: &[Change], seeds: impl Iterator<Item = u64>) -> Option<(u64, u64)> {
        let cluster = self.prepare(changes)?;
        let may_lose = self.damage == Damage::Lost || self.row.worst(Damage::Lost).0 > 0;
        let value = |seed: u64| {
            let run = cluster.measure(self.row.failure, seed).ok();
            let run = run.filter(|run| run.is_valid && (may_lose || run.amount(Damage::Lost) == 0));
            (run.map_or(u64::MAX / 2, |run| run.amount(self.damage)), seed)
        };
        seeds.map(value).max()
    }
}

/// The changes that may help a cluster. A change that the cluster already has comes without settings.
struct Candidates<'c> {
    cluster: &'c AuditedCluster,
}

/// Returns the setting `key=value` for the selected names, written with `*` if all names are selected.
fn settings_for_selected<'n>(section: &str, names: impl Iterator<Item = (&'n str, bool)>, key: &str, value: &str) -> Vec<Setting> {
    let names: BTreeSet<(&str, bool)> = names.collect();
    let selected = names.iter().filter(|(_, is_selected)| *is_selected).map(|(name, _)| *name);
    let selected = if names.iter().all(|(_, is_selected)| *is_selected) { vec!["*"] } else { selected.collect() };
    selected.into_iter().map(|name| (format!("{section}.{name}.{key}"), value.to_owned())).collect()
}

fn change(description: impl Into<String>, settings: Vec<Setting>) -> Change {
    Change { description: description.into(), settings }
}

fn setting_if(is_needed: bool, key: &str, value: impl Display) -> Vec<Setting> {
    Vec::from_iter(is_needed.then(|| (key.to_owned(), value.to_string())))
}

impl Candidates<'_> {
    /// Returns the changes for a kind of damage, from the cheapest to the most expensive.
    fn for_damage(&self, damage: Damage) -> Vec<Change> {
        let (durable, redundant) = (self.for_durability(), self.for_redundancy());
        let flush = change(
            "set flush.messages=1 on the topics, which makes every write wait for the disk",
            self.topics("flush.messages", "1", |_, it| it.flush_messages > 1),
        );
        let latest = Release::latest();
        let upgrade = change(
            format!("upgrade to Kafka {latest}"),
            setting_if(self.cluster.scenario.cluster.release.is_some_and(|release| release < latest), "kafka", latest),
        );
        match damage {
            Damage::Lost => [durable, redundant, vec![upgrade, flush]].concat(),
            Damage::Duplicated => vec![self.idempotence(), upgrade],
            Damage::Reprocessed => self.for_consumers(damage),
            Damage::Skipped => [self.for_consumers(damage), durable, redundant, vec![upgrade, flush]].concat(),
            Damage::WriteStall | Damage::ReadStall => [self.for_failover(), redundant].concat(),
        }
    }

    fn topics(&self, key: &str, value: &str, needs: impl Fn(&NewTopic, &TopicConfig) -> bool) -> Vec<Setting> {
        let scenario = &self.cluster.scenario;
        settings_for_selected(
            "topic",
            scenario.topics.iter().map(|it| (it.name.as_str(), needs(it, &effective_config(scenario, it)))),
            key,
            value,
        )
    }

    fn producers(&self, key: &str, value: &str, needs: impl Fn(&ProducerConfig) -> bool) -> Vec<Setting> {
        let ids = self.cluster.table.names("producers", "id");
        let config_of = |id: &str| {
            let find_producer = |name: &str| self.cluster.scenario.producers.iter().find(|it| it.setup.name == name);
            find_producer(id).or_else(|| find_producer(&format!("{id}-1"))).map(|it| &it.setup.config)
        };
        settings_for_selected("producer", ids.iter().map(|id| (id.as_str(), config_of(id).is_some_and(&needs))), key, value)
    }

    fn consumers(&self, key: &str, value: &str, needs: impl Fn(&ConsumerSpec, &ConsumerConfig) -> bool) -> Vec<Setting> {
        let all = self.cluster.scenario.consumers.iter();
        settings_for_selected(
            "consumer",
            all.map(|it| (it.crew.as_deref().unwrap_or(&it.setup.name), needs(it, &it.setup.config))),
            key,
            value,
        )
    }

    /// Adds the brokers that three replicas need. Returns nothing if no other setting needs them.
    fn with_three_brokers(&self, description: &str, settings: Vec<Setting>) -> Change {
        let brokers = setting_if(!settings.is_empty() && self.cluster.scenario.cluster.brokers < 3, "brokers", 3);
        change(format!("{description}{}", if brokers.is_empty() { "" } else { ", on three brokers" }), [brokers, settings].concat())
    }

    fn three_replicas(&self) -> Vec<Setting> {
        self.topics("replication-factor", "3", |topic, _| topic.replication_factor < 3)
    }

    fn for_durability(&self) -> Vec<Change> {
        let min_isr = self.topics("min.insync.replicas", "2", |_, config| config.min_insync_replicas < 2);
        // With two replicas, `min.insync.replicas=2` would stop all writes whenever one broker is down.
        let replicas = if min_isr.is_empty() { Vec::new() } else { self.three_replicas() };
        let description = if replicas.is_empty() {
            "set min.insync.replicas=2 on the topics"
        } else {
            "set min.insync.replicas=2 and a replication factor of 3 on the topics"
        };
        let min_isr = if replicas.is_empty() {
            change(description, min_isr)
        } else {
            self.with_three_brokers(description, [replicas, min_isr].concat())
        };
        vec![
            change("set acks=all on the producers", self.producers("acks", "all", |config| config.acks != Acks::All)),
            change(
                "set unclean.leader.election.enable=false",
                self.topics("unclean.leader.election.enable", "false", |_, it| it.unclean_leader_election),
            ),
            min_isr,
        ]
    }

    fn for_redundancy(&self) -> Vec<Change> {
        let scenario = &self.cluster.scenario;
        let (cluster, config) = (&scenario.cluster, &scenario.cluster.config);
        let has_transactions = scenario.producers.iter().any(|it| it.setup.config.transactional_id.is_some());
        let internal = [
            setting_if(config.offsets_topic_replication < 3, "offsets.topic.replication.factor", 3),
            setting_if(
                has_transactions && config.transactions_topic_replication < 3,
                "transaction.state.log.replication.factor",
                3,
            ),
        ];
        let racks: BTreeSet<&String> = cluster.racks.iter().collect();
        let rack_of = |broker: &tribunal::ids::BrokerId| cluster.rack_of(tribunal::ids::ProcessId::Broker(*broker));
        let is_crowded = |topic: &&NewTopic| {
            topic.assignment.iter().any(|replicas| super::placement::max_replicas_per_rack(replicas, rack_of) > 1)
        };
        let reassign =
            |topic: &NewTopic| (format!("topic.{}.replication-factor", topic.name), topic.replication_factor.max(3).to_string());
        let more_racks = setting_if((1..3).contains(&racks.len()), "racks", 3);
        let crowded = scenario.topics.iter().filter(|topic| !more_racks.is_empty() || is_crowded(topic)).map(reassign);
        let spread = self.with_three_brokers(
            "spread the servers and each partition's replicas over three racks",
            more_racks.iter().cloned().chain(crowded).collect(),
        );
        vec![
            self.with_three_brokers("use a replication factor of 3 for the topics", self.three_replicas()),
            self.with_three_brokers("use a replication factor of 3 for the internal topics", internal.concat()),
            change("run three controllers", setting_if(cluster.voters < 3, "controllers", 3)),
            spread,
        ]
    }

    fn idempotence(&self) -> Change {
        let settings = [
            self.producers("enable.idempotence", "true", |config| !config.enable_idempotence),
            self.producers("acks", "all", |config| config.acks != Acks::All),
            self.producers("retries", "2147483647", |config| config.retries == 0),
            self.producers("max.in.flight.requests.per.connection", "5", |config| config.max_in_flight > 5),
        ];
        change("set enable.idempotence=true on the producers, with acks=all", settings.concat())
    }

    fn for_consumers(&self, damage: Damage) -> Vec<Change> {
        let commit = |mode: &str, needs: &dyn Fn(&ConsumerSpec) -> bool| {
            let manual = self.consumers("enable.auto.commit", "false", |it, config| needs(it) && config.enable_auto_commit);
            [manual, self.consumers("processing.commit", mode, |it, _| needs(it))].concat()
        };
        if damage == Damage::Reprocessed {
            let settings = commit("each", &|it| it.promise != ProcessingGuarantee::ExactlyOnce);
            return vec![change("commit after each record (the record in progress can still be processed twice)", settings)];
        }
        let earliest =
            self.consumers("auto.offset.reset", "earliest", |_, config| config.auto_offset_reset != AutoOffsetReset::Earliest);
        vec![
            change("set auto.offset.reset=earliest on the consumers", earliest),
            change(
                "commit only after the records are processed",
                commit("after", &|it| it.promise == ProcessingGuarantee::AtMostOnce || it.setup.application.hands_over),
            ),
        ]
    }

    fn for_failover(&self) -> Vec<Change> {
        let (scenario, config) = (&self.cluster.scenario, &self.cluster.scenario.cluster.config);
        let (short, session) = (self.cluster.seconds(5), self.cluster.seconds(10));
        let (short_ms, session_ms) = (short.as_millis().to_string(), session.as_millis().to_string());
        let is_classic = |config: &ConsumerConfig| config.group_protocol == GroupProtocol::Classic;
        let has_new_protocol = scenario.consumers.iter().any(|it| !is_classic(&it.setup.config));
        let is_strict = |topic: &&NewTopic| {
            topic.replication_factor >= 3
                && effective_config(scenario, topic).min_insync_replicas >= topic.replication_factor.into()
        };
        let relaxed =
            |topic: &NewTopic| (format!("topic.{}.min.insync.replicas", topic.name), (topic.replication_factor - 1).to_string());
        let describe =
            |key: &str, value: &str, target: &str, settings| change(format!("set {key}={value} on the {target}"), settings);
        let (request, setup, lag) = ("request.timeout.ms", "socket.connection.setup.timeout.max.ms", "replica.lag.time.max.ms");
        let setups = [
            self.producers(setup, &short_ms, |it| it.connection_setup_timeout_max > short),
            self.consumers(setup, &short_ms, |_, it| it.connection_setup_timeout_max > short),
        ];
        let (classic, new) = ("session.timeout.ms", "group.consumer.session.timeout.ms");
        vec![
            change(
                "set min.insync.replicas one below the replication factor",
                scenario.topics.iter().filter(is_strict).map(relaxed).collect(),
            ),
            describe(request, &short_ms, "producers", self.producers(request, &short_ms, |it| it.request_timeout > short)),
            describe(request, &short_ms, "consumers", self.consumers(request, &short_ms, |_, it| it.request_timeout > short)),
            describe(
                classic,
                &session_ms,
                "consumers",
                self.consumers(classic, &session_ms, |_, it| is_classic(it) && it.session_timeout > session),
            ),
            describe(
                new,
                &session_ms,
                "brokers",
                setting_if(has_new_protocol && config.group_consumer_session_timeout > session, new, &session_ms),
            ),
            describe(setup, &short_ms, "clients", setups.concat()),
            describe(
                "metadata.max.age.ms",
                &short_ms,
                "clients",
                [
                    self.producers("metadata.max.age.ms", &short_ms, |it| it.metadata_max_age > short),
                    self.consumers("metadata.max.age.ms", &short_ms, |_, it| it.metadata_max_age > short),
                ]
                .concat(),
            ),
            describe(lag, &session_ms, "brokers", setting_if(config.replica_lag_time_max > session, lag, &session_ms)),
        ]
    }
}
