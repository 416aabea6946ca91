//! Decides which server a run hits, and which followers lag at that moment.
//!
//! Each target gets three consecutive seeds, one for each kind of [`Lag`]. A seed has the same
//! target and lag in every failure, so `rack-loss` destroys the disk that `disk-loss` destroys,
//! together with the rest of its rack.

use std::cmp::Reverse;

use tribunal_core::event::{OFFSETS_TOPIC, TRANSACTIONS_TOPIC, offsets_partition};
use tribunal_core::ids::{BrokerId, ProcessId};
use tribunal_core::sorted::{SortedSet, StableSort};

use super::observer::Observer;
use super::placement::max_replicas_per_rack;
use super::subject::{AuditedCluster, effective_config};

pub(super) const RUNS_PER_TARGET: u64 = 3;
const RUNS_MIN: u64 = 12;

/// The state of the followers when the failure happens.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Lag {
    None,
    /// All followers have just stopped fetching, and are still in the ISR. This lag reveals
    /// `acks=1` and retries without idempotence.
    Brief,
    /// As many followers have left the ISR as `min.insync.replicas` allows. This lag reveals a low
    /// minimum and unclean elections.
    OutOfIsr,
}

impl Lag {
    pub fn of_seed(seed: u64) -> Self {
        match seed % RUNS_PER_TARGET {
            0 => Self::None,
            1 => Self::Brief,
            _ => Self::OutOfIsr,
        }
    }
}

/// The replicas of a partition, with the leader first.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Replicas {
    pub brokers: Vec<BrokerId>,
    pub min_isr: u32,
}

impl Replicas {
    pub fn leader(&self) -> BrokerId {
        self.brokers.first().copied().unwrap_or_default()
    }

    pub fn followers(&self) -> &[BrokerId] {
        self.brokers.get(1..).unwrap_or_default()
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Target {
    Leader(Replicas),
    GroupCoordinator,
    TransactionCoordinator,
    ActiveController,
    /// A server in a rack that has no leader.
    Server(ProcessId),
}

impl Target {
    pub fn description(&self) -> &'static str {
        match self {
            Self::Leader(_) => "a partition's leader",
            Self::GroupCoordinator => "the group coordinator",
            Self::TransactionCoordinator => "the transaction coordinator",
            Self::ActiveController => "the active controller",
            Self::Server(_) => "a server that led no partition",
        }
    }

    /// Returns whether the cluster itself chooses the server, so that only a run can show which
    /// server it is.
    pub fn is_elected(&self) -> bool {
        !matches!(self, Self::Leader(_) | Self::Server(_))
    }
}

/// Returns the item that a number selects.
pub(super) fn pick<T: Clone>(items: &[T], number: u64) -> Option<T> {
    items.get(usize::try_from(number.checked_rem(items.len() as u64)?).ok()?).cloned()
}

impl AuditedCluster {
    pub fn rack_of(&self, broker: BrokerId) -> Option<&str> {
        self.scenario.cluster.rack_of(ProcessId::Broker(broker))
    }

    /// Returns the servers that run from the start.
    pub fn servers(&self) -> Vec<ProcessId> {
        let cluster = &self.scenario.cluster;
        let is_spare = |server: &ProcessId| {
            matches!(
                server,
                ProcessId::Broker(id) if cluster.initial_broker_ids().all(|other| other != *id)
            )
        };
        cluster.servers().filter(|server| !is_spare(server)).collect()
    }

    /// Returns the riskiest partition of each topic, starting with the riskiest topic. The leaders
    /// differ if possible.
    fn partitions(&self) -> Vec<Replicas> {
        let exposure = |brokers: &[BrokerId]| {
            Reverse(max_replicas_per_rack(brokers, |broker| self.rack_of(*broker)))
        };
        let mut chosen: Vec<Replicas> = Vec::new();
        for topic in &self.scenario.topics {
            let hits = |brokers: &[BrokerId]| {
                chosen.iter().filter(|other| other.brokers.first() == brokers.first()).count()
            };
            let brokers = topic
                .assignment
                .iter()
                .min_by_key(|brokers| (exposure(brokers), hits(brokers)))
                .cloned()
                .unwrap_or_default();
            chosen.push(Replicas {
                brokers,
                min_isr: effective_config(&self.scenario, topic).min_insync_replicas,
            });
        }
        chosen.stable_sort_by_key(|replicas| (replicas.min_isr, exposure(&replicas.brokers)));
        chosen
    }

    fn transactional_id(&self) -> Option<&str> {
        let outputs = self
            .scenario
            .consumers
            .iter()
            .filter_map(|consumer| Some(&consumer.setup.application.writes.as_ref()?.config));
        let mut configs =
            self.scenario.producers.iter().map(|producer| &producer.setup.config).chain(outputs);
        configs.find_map(|config| Some(config.transactional_id.as_ref()?.as_str()))
    }

    pub fn has_transactions(&self) -> bool {
        self.transactional_id().is_some()
    }

    fn targets(&self) -> Vec<Target> {
        let partitions = self.partitions();
        let mut racks: SortedSet<_> =
            partitions.iter().map(|replicas| self.rack_of(replicas.leader())).collect();
        let mut targets: Vec<Target> = partitions.into_iter().map(Target::Leader).collect();
        targets.extend([Target::GroupCoordinator, Target::ActiveController]);
        targets.extend(self.has_transactions().then_some(Target::TransactionCoordinator));
        let other_racks = self
            .servers()
            .into_iter()
            .filter(|server| racks.insert(self.scenario.cluster.rack_of(*server)));
        targets.extend(other_racks.map(Target::Server));
        targets
    }

    pub fn target(&self, seed: u64) -> Target {
        pick(&self.targets(), seed / RUNS_PER_TARGET).unwrap_or(Target::ActiveController)
    }

    /// Returns the number of runs that hit every target with every kind of lag.
    pub fn runs_needed(&self) -> u64 {
        RUNS_MIN.max(self.targets().len() as u64 * RUNS_PER_TARGET)
    }

    /// Returns the server that fails, and the partition whose followers lag. `before` has observed
    /// the run up to the failure.
    pub fn resolve(&self, target: &Target, before: &Observer) -> (ProcessId, Replicas) {
        let cluster = &self.scenario.cluster;
        let internal = |topic: &str, key: Option<&str>, partitions: u32, min_isr: u32| {
            Some(Replicas {
                brokers: before.replicas(topic, offsets_partition(key?, partitions))?,
                min_isr,
            })
        };
        let (server, replicas) = match target {
            Target::Leader(replicas) => (None, Some(replicas.clone())),
            Target::Server(server) => (Some(*server), None),
            Target::ActiveController => (before.controller, None),
            Target::GroupCoordinator => {
                let group =
                    self.scenario.consumers.iter().find_map(|consumer| {
                        Some(consumer.setup.config.group_id.as_ref()?.as_str())
                    });
                (
                    None,
                    internal(
                        OFFSETS_TOPIC,
                        group,
                        cluster.config.offsets_topic_partitions,
                        cluster.topic_defaults.min_insync_replicas,
                    ),
                )
            }
            Target::TransactionCoordinator => {
                let config = &cluster.config;
                (
                    None,
                    internal(
                        TRANSACTIONS_TOPIC,
                        self.transactional_id(),
                        config.transactions_topic_partitions,
                        config.transactions_topic_min_isr,
                    ),
                )
            }
        };
        let replicas =
            replicas.or_else(|| self.partitions().into_iter().next()).unwrap_or_default();
        (server.unwrap_or(ProcessId::Broker(replicas.leader())), replicas)
    }

    /// Returns the followers that stop fetching. The followers in the leader's rack are the last to
    /// leave the ISR.
    pub fn lagging_followers(&self, replicas: &Replicas, lag: Lag) -> Vec<BrokerId> {
        let mut followers = replicas.followers().to_vec();
        followers.stable_sort_by_key(|follower| {
            self.rack_of(*follower) == self.rack_of(replicas.leader())
        });
        followers.truncate(match lag {
            Lag::None => 0,
            Lag::Brief => followers.len(),
            Lag::OutOfIsr => replicas.brokers.len().saturating_sub(replicas.min_isr as usize),
        });
        followers
    }
}
