//! Tracks what has put the records of each topic at risk, which is the evidence for a guarantee.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use super::Record;
use crate::check::RunState;
use crate::check::list::Shared;
use tribunal_model::context::{Command, GroupAdminCommand};
use tribunal_model::event::{
    ClientFact, ControllerFact, Event, Fact, FaultFact, FaultIndex, WorldFact,
};
use tribunal_model::files::DirectoryPath;
use tribunal_model::ids::{BrokerId, LeaderEpoch, ProcessId, TopicId, TopicPartition};
use tribunal_model::protocol::Request;
use tribunal_model::time::{Duration, Instant};

/// The part of a record's path that a fault must reach.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Reach {
    /// A producer or a replica, while a send is in progress.
    Sends,
    /// A replica, between the first send and the last acknowledgment.
    Log,
    /// A consumer or any broker, which can be its coordinator, until the last record is committed.
    Consumers,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Victim {
    Process(ProcessId),
    /// A fault of the network, or an operator's action.
    Cluster(FaultIndex),
    /// A file of this topic.
    Disk(TopicId),
}

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct Disturbances {
    /// The start of each victim's first fault, and the end of its last fault.
    faults: BTreeMap<Victim, (Instant, Option<Instant>)>,
    /// The start and the end of each fault that the scenario lists, in the order of their starts.
    scripted: Vec<(FaultIndex, Instant, Option<Instant>)>,
    /// A new controller can report an election again.
    elections: BTreeSet<(TopicPartition, LeaderEpoch)>,
    retries: BTreeMap<TopicId, usize>,
    /// The number of times that each consumer has started to read each partition.
    starts: BTreeMap<(TopicPartition, ProcessId), usize>,
    clock_error: Duration,
    /// The time of the last event that belongs to the workload or to its faults.
    latest: Instant,
}

impl Disturbances {
    pub(in crate::check) fn observe(&mut self, event: &Event, state: Shared<'_>) {
        self.latest = event.at;
        let process = Victim::Process(event.process);
        if let Fact::Fault(fact) = &event.fact {
            self.observe_scripted(event, fact, state);
        }
        match &event.fact {
            Fact::Controller(ControllerFact::LeaderElected {
                partition,
                leader: Some(_),
                epoch,
                ..
            }) => {
                self.elections.insert((*partition, *epoch));
            }
            Fact::Client(ClientFact::SendRetried { partition, .. }) => {
                *self.retries.entry(partition.topic).or_default() += 1;
            }
            Fact::Client(ClientFact::PositionSet { partition, .. }) => {
                *self.starts.entry((*partition, event.process)).or_default() += 1;
            }
            Fact::Fault(FaultFact::FaultStruck { fault, target: None }) => {
                self.begin(Victim::Cluster(*fault), event);
            }
            Fact::Fault(FaultFact::FaultHealed { fault, .. }) => {
                self.end(Victim::Cluster(*fault), event);
            }
            Fact::World(WorldFact::ClockSet { offset_us: 0, drift_ppm: 0 }) => {}
            Fact::World(WorldFact::ClockSet { .. } | WorldFact::ClockJumped { .. }) => {
                let wall = |process| state.retention_state.wall_time(process, event.at).0;
                let error =
                    Duration::from_millis(wall(event.process).abs_diff(wall(ProcessId::World)));
                self.clock_error = self.clock_error.max(error);
                self.begin(process, event);
            }
            Fact::World(
                WorldFact::ProcessCrashed { .. }
                | WorldFact::ProcessPaused { .. }
                | WorldFact::ShutdownRequested { .. },
            ) => self.begin(process, event),
            Fact::World(WorldFact::ProcessStarted { .. } | WorldFact::ProcessResumed { .. }) => {
                self.end(process, event);
            }
            Fact::World(WorldFact::DiskFaulted { file, .. }) => {
                if let DirectoryPath::Log(_, partition) = file.folder {
                    self.begin(Victim::Disk(partition.topic), event);
                }
            }
            _ => {}
        }
    }

    fn observe_scripted(&mut self, event: &Event, fact: &FaultFact, state: Shared<'_>) {
        let (FaultFact::FaultStruck { fault, .. } | FaultFact::FaultHealed { fault, .. }) = *fact
        else {
            return;
        };
        let end = matches!(fact, FaultFact::FaultHealed { .. }).then_some(event.at);
        if let Some((.., known)) = self.scripted.iter_mut().find(|(known, ..)| *known == fault) {
            *known = end;
        } else if usize::from(fault.0) < state.tolerances.clients.scripted_faults {
            self.scripted.push((fault, event.at, end));
        }
    }

    fn begin(&mut self, victim: Victim, event: &Event) {
        self.faults.entry(victim).or_insert((event.at, None)).1 = None;
    }

    fn end(&mut self, victim: Victim, event: &Event) {
        if let Some((start, end)) = self.faults.get_mut(&victim) {
            // A skewed clock is set as its process starts, and an operator's action stays in effect.
            *end = (event.at > *start).then_some(event.at);
        }
    }
}

impl RunState<'_> {
    pub(super) fn has_fault(self, topic: &str, reach: Reach) -> bool {
        let is_own = |id: TopicId| self.names().topic(id) == topic;
        let Some(first) = self.sent(topic).next() else { return false };
        let last_result = match reach {
            Reach::Consumers => self.traffic().map(|traffic| traffic.end),
            Reach::Sends | Reach::Log => {
                self.acknowledged(topic).next_back().map(|record| record.at)
            }
        };
        let is_replica = |broker: BrokerId| {
            let mut partitions = self.partitions().filter(|it| is_own(it.topic));
            partitions
                .any(|it| self.metadata(it).is_some_and(|facts| facts.replicas.contains(&broker)))
        };
        self.queries().disturbances.faults.iter().any(|(victim, (start, end))| {
            let is_relevant = match *victim {
                Victim::Cluster(_) | Victim::Process(ProcessId::Client(_)) => true,
                Victim::Process(ProcessId::Broker(broker)) => {
                    reach == Reach::Consumers || is_replica(broker)
                }
                Victim::Process(_) => false,
                Victim::Disk(id) => is_own(id),
            };
            is_relevant && end.is_none_or(|end| end >= first.at) && Some(*start) <= last_result
        })
    }

    /// Returns the time from the first send until the last record was acknowledged, processed or
    /// committed.
    fn traffic(self) -> Option<Range<Instant>> {
        let stages = self.stages();
        let last = |records: &[Record]| Some(records.iter().rfind(|record| !record.is_probe())?.at);
        let processed = stages.processed.iter().rfind(|record| !record.is_probe());
        let commit = processed.and_then(|record| {
            let mut commits = stages.commits.iter().filter(|commit| commit.step > record.step);
            Some(
                Instant::ZERO
                    .plus(commits.find(|commit| commit.id == record.partition)?.time.into()),
            )
        });
        let end = last(&stages.acknowledged).max(last(&stages.processed)).max(commit)?;
        Some(stages.sent.first()?.at..end)
    }

    /// Describes a scripted fault or admin command that met no record which it could have harmed.
    pub(super) fn idle_addition(self) -> Option<String> {
        let traffic = self.traffic()?;
        let state = &self.0.state;
        let describe = |noun: &str, at: Instant| {
            let (relation, advice) = if at < traffic.start {
                ("was over before the first", "later")
            } else {
                ("came after the last", "earlier")
            };
            format!(
                "the {noun} at {at} {relation} record; move it {advice}, or send records at that time"
            )
        };
        // A fault can expose the damage of an earlier one, and a lost disk or page cache can
        // destroy old records.
        let mut exposed_until = traffic.end;
        for &(_, start, end) in &self.queries().disturbances.scripted {
            let destroys_data =
                state.history.logs.crashes().iter().any(|crash| crash.time.at == start);
            let is_late = start > exposed_until && !destroys_data;
            if is_late
                || (!destroys_data && end.is_some_and(|end| end > start && end < traffic.start))
            {
                return Some(describe("fault", start));
            }
            exposed_until = exposed_until.max(end.unwrap_or(state.now));
        }
        let last_send = self.stages().sent.iter().rfind(|record| !record.is_probe());
        let mut commands = state.tolerances.clients.admin_commands.iter();
        let idle = commands.find(|(at, command)| match command {
            Command::Ask(Request::IncrementalAlterConfigs(_)) => *at > exposed_until,
            // Only a later send can move a key, however late the earlier records are processed.
            Command::Ask(Request::CreatePartitions(_)) => {
                *at < traffic.start || last_send.is_none_or(|send| send.at < *at)
            }
            Command::Ask(Request::AlterPartitionReassignments(_) | Request::ElectLeaders(_)) => {
                !(traffic.start..=exposed_until).contains(at)
            }
            Command::Ask(Request::DeleteRecords(_) | Request::DeleteTopics(_))
            | Command::Group(
                GroupAdminCommand::Reset { .. }
                | GroupAdminCommand::Delete(_)
                | GroupAdminCommand::DeleteOffsets(..),
            ) => *at < traffic.start,
            _ => false,
        });
        idle.map(|(at, _)| describe("admin command", *at))
    }

    pub(super) fn leader_changes(self, topic: &str) -> usize {
        let elections = self.queries().disturbances.elections.iter();
        elections
            .filter(|(partition, epoch)| {
                epoch.0 > 0 && self.names().topic(partition.topic) == topic
            })
            .count()
    }

    pub(super) fn retries(self, topic: &str) -> usize {
        let retries = self.queries().disturbances.retries.iter();
        retries.filter(|(id, _)| self.names().topic(**id) == topic).map(|(_, count)| count).sum()
    }

    /// Returns how often a group, or any group, has started to read a partition again.
    pub(super) fn resumptions(self, topic: &str, group: Option<&str>) -> usize {
        let mut starts = BTreeMap::new();
        for ((partition, process), count) in &self.queries().disturbances.starts {
            let name =
                self.0.state.tolerances.clients.readers.get(process).map(|it| it.name.as_str());
            if self.names().topic(partition.topic) == topic
                && group.zip(name).is_none_or(|(group, name)| group == name)
            {
                *starts.entry((partition, name)).or_insert(0) += count;
            }
        }
        starts.values().map(|count| count - 1).sum()
    }

    pub(super) fn workload_end(self) -> Instant {
        self.queries().disturbances.latest
    }

    pub(super) fn clock_error(self) -> Duration {
        self.queries().disturbances.clock_error
    }
}
