//! Adds an action to a plan.
//!
//! Invariant: an edit changes only what happens at or after the time of its action, so a running
//! simulation can adopt the plan.

mod clients;
pub(crate) mod transactions;

use tribunal_core::error::ErrorCode;
use tribunal_core::event::{TransactionCall, is_internal};
use tribunal_core::ids::{BrokerId, ProcessId, TopicPartition};
use tribunal_core::scenario::file::{AdminEntry, FaultEntry, Never, Word};
use tribunal_core::scenario::internal::{ClockOffset, Effect};
use tribunal_core::time::{Duration, Instant};
use tribunal_core::trace::view::ProcessState;

use crate::action::{Action, topic_keys};
use crate::cluster_state::{ClusterState, Participant, target_replicas};
use crate::plan::{BROKERS_MAX, Plan};
use crate::setting::{COMPACT, Setting};

/// The number of partitions up to which the user can add partitions.
const PARTITIONS_MAX: usize = 12;
/// The time for which a removed broker keeps running, so that the new replicas can copy its data.
const DECOMMISSION_TIME: Duration = Duration::from_secs(3);

/// A remark for the user about an action, or the reason why the action is rejected.
type Outcome = Result<String, String>;

struct Editor<'a> {
    plan: Plan,
    cluster: &'a ClusterState<'a>,
    at: Instant,
}

impl Plan {
    /// Returns the plan with an action at the time `at`, and a remark that can be empty. Returns an
    /// error if the action is rejected.
    pub fn with_action(
        &self,
        action: &Action,
        cluster: &ClusterState<'_>,
        at: Instant,
    ) -> Result<(Self, String), String> {
        let mut editor = Editor { plan: self.clone(), cluster, at };
        let note = editor.apply(action)?;
        editor.plan.rebuild()?;
        Ok((editor.plan, note))
    }
}

fn kafka_error(code: ErrorCode, message: &str) -> String {
    format!("{}: {message}", code.name())
}

/// Returns an error if `count` has reached a limit of the display.
fn check_limit(count: usize, max: usize, noun: &str) -> Result<(), String> {
    if count < max {
        Ok(())
    } else {
        Err(format!("The playground can show at most {max} {noun}. This is not a limit of Kafka."))
    }
}

/// Returns Kafka's error if the cluster has too few brokers for a replication factor.
fn check_factor(factor: usize, brokers: usize) -> Result<(), String> {
    let message = format!(
        "Unable to replicate the partition {factor} time(s): The target replication factor of \
         {factor} cannot be reached because only {brokers} broker(s) are registered or some \
         brokers have all their log directories cordoned."
    );
    if factor <= brokers {
        Ok(())
    } else {
        Err(kafka_error(ErrorCode::InvalidReplicationFactor, &message))
    }
}

impl Editor<'_> {
    fn apply(&mut self, action: &Action) -> Outcome {
        match action {
            Action::Send { producer, key } => return self.send(producer, key, true),
            Action::SendTombstone { producer, key } => return self.send(producer, key, false),
            Action::BeginTransaction(producer) => return self.begin_transaction(producer),
            Action::CommitTransaction(producer) => {
                self.call(&self.find(producer)?.id, TransactionCall::Commit);
            }
            Action::AbortTransaction(producer) => {
                self.call(&self.find(producer)?.id, TransactionCall::Abort);
            }
            Action::StartLoad(rate) => self.start_load(*rate),
            Action::StopLoad => self.stop_loads(|_| true),
            Action::AddProducer => return self.add_producer(),
            Action::AddConsumer(group) => return self.add_consumer(group),
            Action::AddGroup => return self.add_group(),
            Action::AddShareGroup => return self.add_share_group(),
            Action::RemoveGroup(group) => {
                self.remove_clients(|it| it.group.as_ref() == Some(group));
            }
            Action::AddPartition => return self.add_partition(),
            Action::RemovePartition => return Err(self.removal_error()),
            Action::AddBroker => return self.add_broker(),
            Action::Spread => return self.rebalance_replicas(),
            Action::Remove(name) => match self.find(name)?.process {
                ProcessId::Broker(broker) => return self.remove_broker(broker),
                _ => self.remove_clients(|it| it.name == *name),
            },
            Action::Crash(name) => self.fault(self.at, &Effect::Crash, self.find(name)?.id),
            Action::ReplaceDisk(name) => {
                self.fault(self.at, &Effect::ReplaceDisk, self.find(name)?.id);
            }
            Action::Restart(name) => return self.restart(name),
            Action::Pause(name) => {
                self.open_ended_fault(FaultEntry::on(&Effect::Pause, self.find(name)?.id));
            }
            Action::Resume(name) => self.end_faults(name, true)?,
            Action::Cut { process, peers } => {
                let peers = peers
                    .iter()
                    .map(|peer| Ok(self.find(peer)?.id))
                    .collect::<Result<Vec<_>, String>>()?;
                let cut = Effect::Cut { one_way: false, flap: None };
                self.open_ended_fault(FaultEntry::between(&cut, self.find(process)?.id, peers));
            }
            Action::Heal(name) => self.end_faults(name, false)?,
            Action::SkewClock { process, seconds } => {
                let by = ClockOffset { us: i64::from(*seconds).saturating_mul(1_000_000) };
                self.fault(self.at, &Effect::ClockJump { by }, self.find(process)?.id);
            }
            Action::Set(setting, value) if self.cluster.setting(*setting) == *value => {
                return Err(format!("The value of {} is already {value}.", setting.name()));
            }
            Action::Set(Setting::ReplicationFactor, value) => {
                return self.set_factor(value.parse().unwrap_or(1));
            }
            Action::Set(
                setting @ (Setting::Acks
                | Setting::Assignor
                | Setting::ProcessingTime
                | Setting::IsolationLevel),
                value,
            ) => {
                return self.set_for_clients(*setting, value);
            }
            Action::Set(setting, value) => {
                for (key, value) in topic_keys(*setting, value) {
                    self.admin(format!("set topic {} {key}={value}", self.plan.topic));
                }
                if *setting == Setting::CleanupPolicy && value == COMPACT {
                    return Ok("Compaction skips the active segment. Send one key twice, wait 5 \
                               s, and send it again to start a new segment."
                        .to_owned());
                }
            }
        }
        Ok(String::new())
    }

    fn find(&self, name: &str) -> Result<Participant, String> {
        self.cluster.find(name).ok_or_else(|| format!("There is no process named {name}."))
    }

    fn fault(&mut self, at: Instant, effect: &Effect, target: String) {
        let fault = FaultEntry { at: Some(at.into()), ..FaultEntry::on(effect, target) };
        self.plan.values.faults.push(fault);
    }

    /// Adds a fault that lasts until [`Editor::end_faults`] gives it a duration.
    fn open_ended_fault(&mut self, mut fault: FaultEntry) {
        fault.at = Some(self.at.into());
        fault.heal = Some(Word(Never::Never));
        self.plan.values.faults.push(fault);
    }

    fn end_faults(&mut self, name: &str, is_pause: bool) -> Result<(), String> {
        let faults = self.cluster.open_ended_faults(self.find(name)?.process, is_pause);
        for (index, started) in &faults {
            if let Some(fault) = self.plan.values.faults.get_mut(*index) {
                fault.set_duration(Some(self.at.since(*started)));
            }
        }
        if faults.is_empty() {
            Err("The scenario has scripted this fault, so only the scenario can end it.".to_owned())
        } else {
            Ok(())
        }
    }

    fn admin(&mut self, command: String) {
        self.plan.values.admin.push(AdminEntry { at: self.at.into(), r#do: command });
    }

    fn add_partition(&mut self) -> Outcome {
        check_limit(self.cluster.partition_count(), PARTITIONS_MAX, "partitions of a topic")?;
        self.plan.partitions = self.cluster.partition_count() + 1;
        self.admin(format!("create-partitions {} {}", self.plan.topic, self.plan.partitions));
        Ok("Existing records stay where they are, but some keys now hash to a different partition."
            .to_owned())
    }

    fn removal_error(&self) -> String {
        let (topic, count) = (&self.plan.topic, self.cluster.partition_count());
        let fewer = count.saturating_sub(1);
        let message = format!(
            "The topic {topic} currently has {count} partition(s); {fewer} would not be an \
             increase."
        );
        kafka_error(ErrorCode::InvalidPartitions, &message)
    }

    fn add_broker(&mut self) -> Outcome {
        check_limit(self.cluster.brokers().len(), BROKERS_MAX.into(), "brokers")?;
        let cluster = &self.plan.scenario.cluster;
        let first_spare = cluster.initial_broker_ids().last().map_or(0, |last| last.0 + 1);
        let is_free = |broker: &BrokerId| match self.cluster.state(ProcessId::Broker(*broker)) {
            ProcessState::NotStarted => broker.0 >= first_spare,
            ProcessState::Up | ProcessState::Paused => false,
            _ => self.plan.removed_brokers.contains(*broker),
        };
        let Some(broker) = cluster.broker_ids().find(is_free) else {
            return Err(match self.plan.removed_brokers.is_empty() {
                true => "The playground cannot add a broker to a scenario with racks, regions or \
                         a rolling restart."
                    .to_owned(),
                false => "The broker that was removed is still shutting down. Try again in a \
                          moment."
                    .to_owned(),
            });
        };
        self.plan.removed_brokers = self.plan.removed_brokers.without(broker);
        self.plan.used_spares =
            self.plan.used_spares.max((broker.0 + 1).saturating_sub(first_spare));
        self.fault(self.at, &Effect::Restart, broker.to_string());
        Ok(format!(
            "{broker} starts without any replica, because Kafka does not move partitions to a new \
             broker automatically."
        ))
    }

    fn remove_broker(&mut self, broker: BrokerId) -> Outcome {
        let others: Vec<BrokerId> =
            self.cluster.brokers().into_iter().filter(|other| *other != broker).collect();
        for partition in self
            .cluster
            .view
            .partitions()
            .filter(|it| !it.is_deleted && it.partition != TopicPartition::METADATA)
        {
            let replicas = target_replicas(partition);
            if !replicas.contains(&broker) {
                continue;
            }
            // An internal topic makes do with fewer replicas, so that the user's own topic decides
            // how small the cluster can get.
            let is_optional =
                is_internal(&self.cluster.flow.names().topic(partition.partition.topic))
                    && !others.is_empty();
            let factor =
                if is_optional { replicas.len().min(others.len()) } else { replicas.len() };
            check_factor(factor, others.len())?;
            self.reassign(
                partition.partition,
                &resize_replicas(&replicas, factor, &others, partition.partition),
            );
        }
        check_factor(1, others.len())?;
        self.plan.removed_brokers = self.plan.removed_brokers.with(broker);
        self.fault(self.at.plus(DECOMMISSION_TIME), &Effect::ShutDown, broker.to_string());
        Ok(format!(
            "The replicas of {broker} are reassigned to other brokers, and then {broker} shuts \
             down."
        ))
    }

    fn set_factor(&mut self, factor: usize) -> Outcome {
        let brokers = self.cluster.brokers();
        check_factor(factor, brokers.len())?;
        for partition in self.cluster.partitions() {
            self.reassign(
                partition.partition,
                &resize_replicas(
                    &target_replicas(partition),
                    factor,
                    &brokers,
                    partition.partition,
                ),
            );
        }
        Ok("Kafka changes the replication factor by reassigning each partition.".to_owned())
    }

    fn rebalance_replicas(&mut self) -> Outcome {
        let brokers = self.cluster.brokers();
        let mut moved = 0;
        for partition in self.cluster.partitions() {
            let old = target_replicas(partition);
            check_factor(old.len(), brokers.len())?;
            // Starting at the last broker gives a new broker a share of the leaders even if there
            // are few partitions.
            let first = (partition.partition.partition.0 as usize
                + brokers.len().saturating_sub(self.cluster.partition_count()))
                % brokers.len().max(1);
            let new: Vec<BrokerId> =
                brokers.iter().cycle().skip(first).take(old.len()).copied().collect();
            if new != old {
                self.reassign(partition.partition, &new);
                moved += 1;
            }
        }
        if moved == 0 {
            Err("The partitions are already spread over all brokers.".to_owned())
        } else {
            Ok(String::new())
        }
    }

    fn reassign(&mut self, partition: TopicPartition, replicas: &[BrokerId]) {
        let replicas: Vec<String> = replicas.iter().map(|broker| broker.0.to_string()).collect();
        self.admin(format!(
            "reassign {} to {}",
            self.cluster.flow.names().partition(partition),
            replicas.join(",")
        ));
    }
}

/// Returns `factor` replicas on `brokers`. As many of the current replicas as possible stay.
fn resize_replicas(
    current: &[BrokerId],
    factor: usize,
    brokers: &[BrokerId],
    partition: TopicPartition,
) -> Vec<BrokerId> {
    let kept = current.iter().filter(|broker| brokers.contains(broker));
    let added = brokers
        .iter()
        .cycle()
        .skip(partition.partition.0 as usize)
        .take(brokers.len())
        .filter(|it| !current.contains(it));
    kept.chain(added).take(factor).copied().collect()
}
