//! The commands with which an operator ends an incident that has already begun.
//!
//! Invariant: a repair is confirmed only if applying it during the run ends the incident earlier
//! than the run itself did. A repair that fails this test is not reported.
//!
//! Tests: `tests/runs/diagnosis/repairs.rs`.

use super::Incident;
use super::period::Period;
use super::run::{Run, is_end, within};
use crate::check::Harm;
use crate::config::Release;
use crate::event::{
    ClientFact, ControllerFact, DiskFault, Event, Fact, LogFact, ReplicaFact, WorldFact, event_at,
};
use crate::ids::{Offset, ProcessId, Step, TopicPartition};
use crate::scenario::Scenario;
use crate::scenario::file::FaultEntry;
use crate::scenario::internal::Effect;
use crate::time::{Duration, Instant};
use crate::trace::excerpt::Selection;
use crate::trial::options::scripted_trial;

const SERVER: &str = "--bootstrap-server localhost:9092";

/// What a rule found to be broken. If an incident has several needs, the first variant applies.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Need {
    DiskSpace(ProcessId),
    /// A partition of an internal topic has only one replica.
    Replicas(TopicPartition),
    Leader(TopicPartition),
    /// A partition's ISR is below `min.insync.replicas`.
    SmallerIsr(TopicPartition),
    /// The transaction that began at this step is open, with the ID that its coordinator knows.
    Abort(Step, Option<String>),
    /// A group cannot process the record at this offset.
    Skip(String, TopicPartition, Offset),
    /// A group has skipped the record at this offset.
    Rewind(String, TopicPartition, Offset),
}

/// The event that shows that an incident is over.
#[derive(Clone, Debug)]
enum Goal {
    Leader(TopicPartition),
    /// The partition has at least this many in-sync replicas.
    InSync(TopicPartition, usize),
    Commit(TopicPartition),
    /// The transaction that starts at this offset ends.
    Marker(TopicPartition, Offset),
    /// One of these consumers starts reading at this offset.
    Position(Vec<ProcessId>, TopicPartition, Offset),
    /// One of these consumers receives the record at this offset.
    Record(Vec<ProcessId>, TopicPartition, Offset),
}

impl Goal {
    fn is_reached(&self, event: &Event) -> bool {
        match (self, &event.fact) {
            (Self::Leader(id), Fact::Replica(ReplicaFact::BecameLeader { partition, .. }))
            | (
                Self::Commit(id),
                Fact::Replica(ReplicaFact::HighWatermarkAdvanced { partition, .. }),
            ) => id == partition,
            (
                Self::InSync(id, size),
                Fact::Controller(ControllerFact::PartitionChanged { partition, now, .. }),
            ) => id == partition && now.leader.is_some() && now.isr.len() >= *size,
            (
                Self::Marker(id, start),
                Fact::Log(LogFact::TransactionEnded { partition, first, .. }),
            ) => id == partition && *first == Some(*start),
            (
                Self::Position(members, id, start),
                Fact::Client(ClientFact::PositionSet { partition, offset, .. }),
            ) => members.contains(&event.process) && (id, start) == (partition, offset),
            (
                Self::Record(members, id, offset),
                Fact::Client(ClientFact::PollReturned { poll }),
            ) => {
                members.contains(&event.process)
                    && poll.partition == *id
                    && poll.records.iter().any(|record| record.offset == *offset)
            }
            _ => false,
        }
    }

    fn time(&self, events: &[Event], from: Instant) -> Option<Instant> {
        let later = events.get(events.partition_point(|event| event.at < from)..)?;
        later.iter().find(|event| self.is_reached(event)).map(|event| event.at)
    }
}

/// What to do now, after the damage.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Repair {
    /// A sentence that introduces the commands.
    pub action: String,
    /// The lines for a POSIX shell, which use Kafka's tools.
    pub commands: Vec<String>,
    pub risk: &'static str,
    /// The time at which a test applies the repair.
    pub at: Instant,
    /// Whether the repair ended the incident when it was applied during the run.
    pub is_confirmed: bool,
    /// The faults that simulate the operator, each with its delay.
    faults: Vec<(Duration, FaultEntry)>,
    frees_disks: bool,
    goal: Goal,
    /// The time at which the incident ended without the repair.
    end: Option<Instant>,
}

impl Repair {
    pub(super) fn for_incident(run: &Run<'_>, incident: &Incident) -> Option<Self> {
        let (need, period) = (incident.mechanism.as_ref()?.need.as_ref()?, incident.period);
        let at = match (need, incident.kind) {
            (Need::Rewind(..), _) => run.end,
            (_, kind) if kind < Harm::Reprocessed && kind != Harm::Scattered => return None,
            (_, Harm::Reprocessed) if !matches!(need, Need::Skip(..)) => return None,
            _ => Instant(period.from.0.midpoint(period.to.0)),
        };
        let operator = Operator { run, at: Instant(at.0.next_multiple_of(1_000)) };
        let mut repair = match need {
            Need::DiskSpace(broker) => operator.add_disk_space(*broker),
            Need::Replicas(partition) => operator.add_replicas(*partition),
            Need::Leader(partition) => operator.elect(*partition),
            Need::SmallerIsr(partition) => operator.lower_minimum(*partition),
            Need::Abort(start, id) => operator.abort(event_at(run.events, *start)?, id.as_deref()),
            Need::Skip(group, partition, offset) => operator.skip(group, *partition, *offset),
            Need::Rewind(group, partition, offset) => operator.rewind(group, *partition, *offset),
        }?;
        if repair.end.is_some() && !matches!(need, Need::Replicas(_)) {
            repair.action += " Do this only while the incident lasts.";
        }
        // An incident that is about to end needs no operator.
        let soon = at.plus(run.scenario.cluster.config.broker_session_timeout);
        Some(repair).filter(|repair| repair.end.is_none_or(|end| end > soon))
    }

    /// Applies the repair during the run. Returns `None` if it does not end the incident.
    pub(super) fn tested(self, scenario: &Scenario) -> Option<Self> {
        let mut scenario = scenario.for_seed(scenario.seed).into_owned();
        let last = self.faults.iter().map(|(delay, _)| *delay).max()?;
        let recovery = Duration(scenario.cluster.config.broker_session_timeout.0 * 8);
        scenario.duration = scenario.duration.max(Duration(self.at.plus(last).plus(recovery).0));
        for fault in scenario.faults.iter_mut().filter(|_| self.frees_disks) {
            if let Effect::Disk { failure: DiskFault::Full, .. } = fault.action.effect {
                fault.lasts = Some(self.at.since(fault.when.time()?));
            }
        }
        for (delay, keys) in self.faults.clone() {
            let keys = keys.at(self.at.plus(delay).since(Instant::ZERO));
            scenario.faults.push(scenario.read_fault(&keys).ok()?);
        }
        let (outcome, _) =
            scripted_trial(&scenario).run_with_excerpt(scenario.seed, Selection::default());
        let repaired = self.goal.time(outcome.events(), self.at)?;
        self.end.is_none_or(|end| repaired < end).then_some(Self { is_confirmed: true, ..self })
    }
}

/// Quotes a group ID or a transactional ID, which can contain any character, for a shell.
fn quoted(name: &str) -> String {
    let is_plain = name.chars().all(|it| it.is_ascii_alphanumeric() || "._-".contains(it));
    if is_plain { name.to_owned() } else { format!("'{}'", name.replace('\'', r"'\''")) }
}

fn admin(command: &str) -> FaultEntry {
    FaultEntry { admin: Some(command.to_owned()), ..FaultEntry::default() }
}

/// Plans a repair from the state of the cluster at one time.
struct Operator<'a> {
    run: &'a Run<'a>,
    at: Instant,
}

impl Operator<'_> {
    fn repair(
        &self,
        (action, command, risk): (String, String, &'static str),
        faults: Vec<(Duration, FaultEntry)>,
        goal: Goal,
    ) -> Repair {
        let (at, end) = (self.at, goal.time(self.run.events, self.at));
        let (commands, is_confirmed, frees_disks) = (vec![command], false, false);
        Repair { action, commands, risk, at, is_confirmed, faults, frees_disks, goal, end }
    }

    fn is_running(&self, process: ProcessId) -> bool {
        let is_start =
            |it: &Event| matches!(it.fact, Fact::World(WorldFact::ProcessStarted { .. }));
        within(self.run.index.processes.get(process), Period::new(Instant::ZERO, self.at))
            .rfind(|event| is_end(event) || is_start(event))
            .is_some_and(is_start)
    }

    /// Restarts a broker, and sends an admin command when the broker has had time to register.
    fn after_restart(&self, broker: ProcessId, command: &str) -> Vec<(Duration, FaultEntry)> {
        let name = self.run.name(broker);
        let restart = match self.is_running(broker) {
            true => FaultEntry::on(&Effect::Crash, &*name).lasting(Duration::from_millis(1)),
            false => FaultEntry::on(&Effect::Restart, &*name),
        };
        let session = self.run.scenario.cluster.config.broker_session_timeout;
        vec![(Duration(1), restart), (Duration(session.0 * 2), admin(command))]
    }

    fn options(&self, partition: TopicPartition) -> String {
        format!("--topic {} --partition {}", self.run.topic_name(partition), partition.partition.0)
    }

    /// Returns the Kafka command and the simulated command that change a topic's setting.
    fn alter(&self, partition: TopicPartition, setting: &str) -> (String, String) {
        let topic = self.run.topic_name(partition);
        (
            format!("kafka-configs.sh {SERVER} --alter --topic {topic} --add-config {setting}"),
            format!("set topic {topic} {}", setting.replace(',', " ")),
        )
    }

    fn elect(&self, partition: TopicPartition) -> Option<Repair> {
        let state = self.run.state(partition, self.at).filter(|state| state.leader.is_none())?;
        state.facts.replicas.iter().find(|id| self.is_running(ProcessId::Broker(**id)))?;
        let (name, options) = (self.run.partition_name(partition), self.options(partition));
        let text = (
            "If no in-sync replica can return, elect another replica.".to_owned(),
            format!("kafka-leader-election.sh {SERVER} --election-type unclean {options}"),
            "The acknowledged records that the new leader lacks are lost.",
        );
        let faults = vec![(Duration::ZERO, admin(&format!("elect-unclean {name}")))];
        Some(self.repair(text, faults, Goal::Leader(partition)))
    }

    fn lower_minimum(&self, partition: TopicPartition) -> Option<Repair> {
        let state = self.run.state(partition, self.at).filter(|state| state.leader.is_some())?;
        let setting = format!("min.insync.replicas={}", state.facts.isr.len());
        let (command, simulated) = self.alter(partition, &setting);
        let text = (
            "Lower the minimum until enough replicas are in sync.".to_owned(),
            command,
            "Until you restore the minimum, fewer failures can lose an acknowledged record.",
        );
        Some(self.repair(text, vec![(Duration::ZERO, admin(&simulated))], Goal::Commit(partition)))
    }

    fn add_replicas(&self, partition: TopicPartition) -> Option<Repair> {
        let run = self.run;
        let only = *run.state(partition, self.at)?.facts.replicas.first()?;
        let others = run.scenario.cluster.broker_ids();
        let others = others.filter(|id| *id != only && self.is_running(ProcessId::Broker(*id)));
        let ids =
            Vec::from_iter([only].into_iter().chain(others).take(3).map(|it| it.0.to_string()));
        let (topic, index) = (run.topic_name(partition), partition.partition.0);
        let (list, only) = ((ids.len() > 1).then(|| ids.join(","))?, ProcessId::Broker(only));
        let text = (
            format!(
                "Restart {}, and then add replicas to this and every other partition of {topic}.",
                run.name(only)
            ),
            format!(
                "kafka-reassign-partitions.sh {SERVER} --reassignment-json-file plan.json --execute"
            ),
            "A reassignment completes only while the existing replica is online.",
        );
        let faults = self.after_restart(only, &format!("reassign {topic}-{index} to {list}"));
        let mut repair = self.repair(text, faults, Goal::InSync(partition, ids.len()));
        let plan = format!(r#"{{"topic":"{topic}","partition":{index},"replicas":[{list}]}}"#);
        repair.commands.insert(0, format!(r#"echo '{{"partitions":[{plan}]}}' > plan.json"#));
        Some(Repair { end: Goal::Leader(partition).time(run.events, self.at), ..repair })
    }

    fn add_disk_space(&self, broker: ProcessId) -> Option<Repair> {
        let run = self.run;
        let (bytes, partition) = run.largest_log(broker, self.at)?;
        let state = run.state(partition, self.at)?;
        let in_sync = state.leader.map_or(1, |_| state.facts.isr.len() + 1);
        // Retention deletes only whole segments, and Kafka's smallest segment has 1 MiB.
        let segment = (bytes / 8).clamp(1 << 20, 1 << 30);
        let (command, simulated) = self.alter(
            partition,
            &format!("retention.bytes={},segment.bytes={segment}", (bytes / 2).max(segment)),
        );
        let mut text = (
            format!(
                "Enlarge the disk of {0}, restart {0}, and then limit its largest topic.",
                run.name(broker)
            ),
            command,
            "Retention then deletes whole segments beyond the limit, even unread ones.",
        );
        let mut faults = self.after_restart(broker, &simulated);
        // The size limit has no effect on a topic that is only compacted.
        if !run.topic_config(partition, self.at).cleanup_policy.delete {
            faults.truncate(1);
            text = (
                format!("Stop {}, enlarge its disk, and start it.", run.name(broker)),
                "kafka-server-start.sh -daemon config/server.properties".to_owned(),
                "The disk fills up again unless its largest log is compacted.",
            );
        }
        Some(Repair {
            frees_disks: true,
            ..self.repair(text, faults, Goal::InSync(partition, in_sync))
        })
    }

    fn abort(&self, start: &Event, id: Option<&str>) -> Option<Repair> {
        let Fact::Log(LogFact::TransactionBegan { partition, producer, epoch, first }) = start.fact
        else {
            return None;
        };
        if id.is_some_and(|id| {
            !super::transactions::is_ongoing(self.run, id, Period::new(start.at, self.at))
        }) {
            return None;
        }
        // The tool exists since Kafka 3.0 (KIP-664), and terminates a transaction since 4.1.
        let (arguments, simulated, (major, minor)) = match id {
            Some(id) => (
                format!("forceTerminateTransaction --transactionalId={}", quoted(id)),
                format!("terminate-transaction {id}"),
                (4, 1),
            ),
            None => (
                format!("abort {} --start-offset {first}", self.options(partition)),
                format!(
                    "abort-transaction {} producer={} epoch={} coordinator-epoch={}",
                    self.run.partition_name(partition),
                    producer.0,
                    epoch.0,
                    self.coordinator_epoch(producer)?
                ),
                (3, 0),
            ),
        };
        let text = (
            "Abort the open transaction.".to_owned(),
            format!("kafka-transactions.sh {SERVER} {arguments}"),
            "Consumers with isolation.level=read_committed never receive its records.",
        );
        let faults = vec![(Duration::ZERO, admin(&simulated))];
        (self.run.scenario.cluster_release() >= Release { major, minor })
            .then(|| self.repair(text, faults, Goal::Marker(partition, first)))
    }

    /// Returns the current epoch of a producer's coordinator. A marker with an older one is fenced.
    fn coordinator_epoch(&self, producer: crate::ids::ProducerId) -> Option<u32> {
        let (id, _) = super::transactions::of_producer(self.run, producer)?;
        let partition = self.run.state_partition(crate::event::TRANSACTIONS_TOPIC, id)?;
        Some(self.run.state(partition, self.at)?.facts.epoch.0)
    }

    fn skip(&self, group: &str, partition: TopicPartition, offset: Offset) -> Option<Repair> {
        let text = ("past the record", "The group never processes that record, so save it first.");
        self.reset((group, partition, offset.next()), text, Goal::Position)
    }

    fn rewind(&self, group: &str, partition: TopicPartition, offset: Offset) -> Option<Repair> {
        let is_deleted = super::retention::deletion(self.run, partition, offset).is_some();
        let text = (
            "back in this and any other affected partition",
            "The group also processes all later records again.",
        );
        self.reset((group, partition, offset), text, Goal::Record).filter(|_| !is_deleted)
    }

    fn reset(
        &self,
        (group, partition, offset): (&str, TopicPartition, Offset),
        (direction, risk): (&str, &'static str),
        goal: fn(Vec<ProcessId>, TopicPartition, Offset) -> Goal,
    ) -> Option<Repair> {
        let (scenario, topic) = (self.run.scenario, self.run.topic_name(partition));
        let setups = scenario.consumers.iter().map(|spec| &spec.setup);
        let members =
            setups.filter(|it| it.config.group_id.as_deref().is_some_and(|id| id == group));
        // Kafka resets only the offsets of an empty group, and a member that hangs does not leave.
        let session = members.clone().map(|it| it.config.session_timeout).max()?;
        let empty =
            Duration(session.max(scenario.cluster.config.group_consumer_session_timeout).0 * 2);
        let index = partition.partition.0;
        let reset = admin(&format!("reset-offsets {group} {topic}-{index} to-offset {offset}"));
        let mut faults = vec![(empty, reset)];
        for member in members.clone() {
            let stop = FaultEntry::on(&Effect::Crash, member.name.as_str());
            faults.extend(self.is_running(member.process).then_some((Duration::ZERO, stop)));
            faults.push((
                empty.plus(session),
                FaultEntry::on(&Effect::Restart, member.name.as_str()),
            ));
        }
        let text = (
            format!(
                "Stop the consumers of group {group}, wait until it is empty, move it {direction}, \
                 and start them."
            ),
            format!(
                "kafka-consumer-groups.sh {SERVER} --group {} --topic {topic}:{index} \
                 --reset-offsets --to-offset {offset} --execute",
                quoted(group)
            ),
            risk,
        );
        Some(self.repair(
            text,
            faults,
            goal(members.map(|it| it.process).collect(), partition, offset),
        ))
    }
}
