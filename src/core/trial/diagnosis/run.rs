//! The run that is being diagnosed, and the lookups that several rules share.

use super::statement::{Name, Statement, number};
use crate::trial::claims::Quantity;
use std::collections::{BTreeMap, BTreeSet};

use super::index::Index;
use super::period::Period;
use super::waits::stored::trace_waits;
use crate::check::{CheckResult, ClientSummary};
use crate::config::{ProducerConfig, TopicConfig};
use crate::event::{
    ControllerFact, Event, Fact, FaultFact, FaultIndex, LogFact, PartitionFacts, WorldFact,
    event_at, offsets_partition,
};
use crate::ids::{PartitionIndex, ProcessId, Step, TopicPartition};
use crate::scenario::{ConsumerSpec, Scenario};
use crate::time::{Duration, Instant};
use crate::trace::Trace;
use crate::trial::remedies::{Change, Target};
use crate::trial::verdict::{Finding, Verdict};
pub(super) use tribunal_checks::internal::seconds;
use tribunal_model::internal::WaitLog;

pub(super) struct Run<'a> {
    pub scenario: &'a Scenario,
    pub events: &'a [Event],
    pub verdict: &'a Verdict,
    pub findings: Vec<Finding>,
    pub checks: &'a [CheckResult],
    pub summary: &'a ClientSummary,
    pub index: Index<'a>,
    pub end: Instant,
    /// Whether the run is only measured, so that no incident is explained, merged or omitted.
    pub is_measured: bool,
    pub trace: &'a Trace,
    waits: std::cell::OnceCell<WaitLog>,
}

/// A period in which a partition's committed metadata did not change.
pub(super) struct PartitionState<'a> {
    pub period: Period,
    pub change: &'a Event,
    pub facts: &'a PartitionFacts,
    pub leader: Option<ProcessId>,
}

impl PartitionState<'_> {
    /// Returns a phrase such as `3 replicas`.
    pub fn replicas(&self, partition: TopicPartition) -> Statement {
        number(Quantity::Replicas(partition), self.change.step, self.facts.replicas.len())
            .of("replica")
    }
}

impl<'a> Run<'a> {
    pub fn new(
        scenario: &'a Scenario,
        trace: &'a Trace,
        (verdict, checks, summary): (&'a Verdict, &'a [CheckResult], &'a ClientSummary),
    ) -> Self {
        let events = trace.events.as_slice();
        let end = events.last().map_or(Instant::ZERO, |last| last.at);
        Self {
            scenario,
            events,
            verdict,
            checks,
            summary,
            findings: verdict.findings(),
            index: Index::new(events),
            end,
            is_measured: false,
            trace,
            waits: std::cell::OnceCell::new(),
        }
    }

    /// Returns the wait annotations, unless the run is only measured. The first call can replay the run.
    pub fn waits(&self) -> Option<&WaitLog> {
        (!self.is_measured)
            .then(|| self.waits.get_or_init(|| trace_waits(self.scenario, self.trace)))
    }

    /// Returns the annotations if an explanation has needed them.
    pub fn used_waits(&self) -> Option<&WaitLog> {
        self.waits.get()
    }

    pub fn name(&self, process: ProcessId) -> Name<'a> {
        self.verdict.names.process(process)
    }

    pub fn partition_name(&self, partition: TopicPartition) -> Name<'static> {
        self.verdict.names.partition(partition).into()
    }

    pub fn topic_name(&self, partition: TopicPartition) -> Name<'a> {
        self.verdict.names.topic(partition.topic)
    }

    pub fn process(&self, name: &str) -> Option<ProcessId> {
        self.verdict.names.processes().find(|(_, other)| *other == name).map(|(process, _)| process)
    }

    /// Finds a partition by a name such as `orders-0`. If its topic was recreated, returns the
    /// latest partition.
    pub fn partition(&self, name: &str) -> Option<TopicPartition> {
        let (topic, index) = name.rsplit_once('-')?;
        self.partitions(topic).get(index.parse::<usize>().ok()?).copied()
    }

    /// Returns the partitions of the latest topic with the given name.
    pub fn partitions(&self, topic: &str) -> Vec<TopicPartition> {
        let Some((id, _)) = self.verdict.names.topics().filter(|(_, other)| *other == topic).last()
        else {
            return Vec::new();
        };
        (0..u32::MAX)
            .map(|index| TopicPartition::new(id, PartitionIndex(index)))
            .take_while(|partition| !self.index.metadata.get(*partition).is_empty())
            .collect()
    }

    /// Returns the partition of an internal topic that stores the state of a group or a
    /// transaction.
    pub fn state_partition(&self, topic: &str, key: &str) -> Option<TopicPartition> {
        let partitions = self.partitions(topic);
        Some(TopicPartition::new(
            partitions.first()?.topic,
            offsets_partition(key, partitions.len().try_into().ok()?),
        ))
    }

    /// Returns the period from one event to another, or to the end of the run.
    pub fn period(&self, start: &Event, end: Option<&Event>) -> Period {
        Period::new(start.at, end.map_or(self.end, |end| end.at))
    }

    /// Returns the states of a partition that overlap a period.
    pub fn states(&self, partition: TopicPartition, during: Period) -> Vec<PartitionState<'a>> {
        let changes = self.index.metadata.get(partition);
        let first = changes.partition_point(|change| change.at <= during.from).saturating_sub(1);
        let mut states = Vec::new();
        for (index, &change) in
            changes.iter().enumerate().skip(first).take_while(|(_, change)| change.at <= during.to)
        {
            let Fact::Controller(ControllerFact::PartitionChanged { now, .. }) = &change.fact
            else {
                continue;
            };
            let period = self.period(change, changes.get(index + 1).copied());
            states.push(PartitionState {
                period,
                change,
                facts: now,
                leader: now.leader.map(ProcessId::Broker),
            });
        }
        states
    }

    pub fn state(&self, partition: TopicPartition, at: Instant) -> Option<PartitionState<'a>> {
        self.states(partition, Period::new(at, at)).pop()
    }

    /// Returns the topic-level settings that were made up to a time, in order. A missing value
    /// restores the default.
    pub fn topic_overrides(
        &self,
        partition: TopicPartition,
        at: Instant,
    ) -> Vec<(&'a Event, &'a str, Option<&'a str>)> {
        let mut overrides = Vec::new();
        for &event in &self.index.control {
            match &event.fact {
                Fact::Controller(ControllerFact::TopicCreated { topic, .. })
                    if topic.id == partition.topic =>
                {
                    overrides = topic
                        .config
                        .iter()
                        .map(|(key, value)| (event, key.as_str(), Some(value.as_str())))
                        .collect();
                }
                Fact::Controller(ControllerFact::ConfigChanged { change, .. })
                    if event.at <= at && change.resource == self.topic_name(partition) =>
                {
                    overrides.push((event, change.key.as_str(), change.value.as_deref()));
                }
                _ => {}
            }
        }
        overrides
    }

    pub fn topic_config(&self, partition: TopicPartition, at: Instant) -> TopicConfig {
        let mut settings = BTreeMap::new();
        for event in within(&self.index.control, Period::new(Instant::ZERO, at)) {
            if let Fact::Controller(ControllerFact::ConfigChanged { change, .. }) = &event.fact
                && change.resource == "cluster"
            {
                settings.insert(change.key.trim_start_matches("log."), change.value.as_deref());
            }
        }
        settings.extend(
            self.topic_overrides(partition, at).into_iter().map(|(_, key, value)| (key, value)),
        );
        let mut config = self.scenario.cluster.topic_defaults.clone();
        for (key, value) in settings {
            // A key that the simulation does not model has no effect.
            _ = value.map(|value| config.set(key, value));
        }
        config
    }

    /// Returns the appends of a partition that no later leader has replaced, in the order of their
    /// offsets.
    pub fn final_log(
        &self,
        partition: TopicPartition,
    ) -> Vec<(&'a Event, &'a crate::event::BatchFacts)> {
        let mut log = Vec::<(&Event, &crate::event::BatchFacts)>::new();
        for &event in self.index.logs.get(partition) {
            if let Fact::Log(LogFact::RecordsAppended { batch, .. }) = &event.fact
                && log.last().is_none_or(|(_, last)| last.leader_epoch <= batch.leader_epoch)
            {
                while log.pop_if(|(_, last)| last.last >= batch.base).is_some() {}
                log.push((event, batch));
            }
        }
        log
    }

    /// Returns the largest log of a broker at a time, with its size in bytes before any compaction.
    pub fn largest_log(&self, broker: ProcessId, at: Instant) -> Option<(u64, TopicPartition)> {
        let size = |(partition, events)| {
            self.state(partition, at)?
                .facts
                .replicas
                .iter()
                .find(|id| ProcessId::Broker(**id) == broker)?;
            let start =
                within(events, Period::new(Instant::ZERO, at)).rev().find_map(|event| match event
                    .fact
                {
                    Fact::Log(LogFact::LogStartAdvanced { new, .. }) => Some(new),
                    _ => None,
                });
            let retained = self
                .final_log(partition)
                .into_iter()
                .filter(|(append, batch)| append.at < at && Some(batch.last) >= start);
            Some((retained.map(|(_, batch)| u64::from(batch.size)).sum(), partition))
        };
        self.index.logs.iter().filter_map(size).max()
    }

    pub fn for_topic(&self, partition: TopicPartition, change: impl Into<Change>) -> [Change; 1] {
        [change.into().on(&Target::Topic(self.topic_name(partition).into_owned()))]
    }

    pub fn consumer(&self, process: ProcessId) -> Option<&'a ConsumerSpec> {
        self.scenario.consumers.iter().find(|spec| spec.setup.process == process)
    }

    /// Returns the configuration of a simulated producer, or of the producer within a simulated
    /// application.
    pub fn producer_config(&self, process: ProcessId) -> Option<&'a ProducerConfig> {
        let producer = self.scenario.producers.iter().find(|spec| spec.setup.process == process);
        producer
            .map(|spec| &spec.setup.config)
            .or_else(|| Some(&self.consumer(process)?.setup.application.writes.as_ref()?.config))
    }

    pub fn for_producer(&self, process: ProcessId, change: impl Into<Change>) -> [Change; 1] {
        let target = match (self.consumer(process), self.producer_config(process)) {
            (_, None) => Target::External,
            (Some(_), _) => Target::Output,
            (None, _) => Target::Producer,
        };
        [change.into().on(&target(self.name(process).into_owned()))]
    }

    /// Applies a change to a consumer, or else to a producer.
    pub fn for_client(&self, process: ProcessId, change: Change) -> [Change; 1] {
        match self.consumer(process) {
            Some(spec) => [change.on(&Target::Consumer(spec.setup.name.clone()))],
            None => self.for_producer(process, change),
        }
    }

    /// Returns the step at which a fault last fired before an event.
    pub fn fault_start(&self, fault: Option<FaultIndex>, effect: &Event) -> Option<Step> {
        before(self.index.faults.get(fault?), effect.step)
            .find(|event| matches!(&event.fact, Fact::Fault(FaultFact::FaultStruck { .. })))
            .map(|event| event.step)
    }

    /// Returns the steps of the last few faults that fired before a time.
    pub fn latest_faults(&self, at: Instant) -> impl Iterator<Item = Step> {
        let faults = self.index.faults.iter().flat_map(|(_, events)| events).filter(|event| {
            event.at <= at && matches!(event.fact, Fact::Fault(FaultFact::FaultStruck { .. }))
        });
        faults.map(|event| event.step).collect::<BTreeSet<_>>().into_iter().rev().take(4)
    }

    /// Returns the restarts without which the given steps would show a stopped process at work.
    pub fn restarts(&self, steps: &[Step]) -> Vec<Step> {
        let events = || steps.iter().filter_map(|step| event_at(self.events, *step));
        let restarts = events().filter(|event| is_end(event)).filter_map(|stop| {
            after(self.index.processes.get(stop.process), stop.step)
                .find(|event| matches!(&event.fact, Fact::World(WorldFact::ProcessStarted { .. })))
        });
        restarts
            .filter(|restart| {
                events().any(|later| later.process == restart.process && later.step > restart.step)
            })
            .map(|restart| restart.step)
            .collect()
    }

    /// Returns the latest event that gave a process a wrong wall clock.
    pub fn clock_change(&self, process: ProcessId, step: Step) -> Option<&'a Event> {
        before(self.index.processes.get(process), step).find(|event| {
            matches!(
                &event.fact,
                Fact::World(WorldFact::ClockJumped { by_us: offset, .. })
                | Fact::World(WorldFact::ClockSet { offset_us: offset, .. })
                    if *offset != 0
            )
        })
    }
}

/// Returns the events before a step, with the latest event first.
pub(super) fn before<'a>(events: &[&'a Event], step: Step) -> impl Iterator<Item = &'a Event> {
    events.split_at(events.partition_point(|event| event.step < step)).0.iter().rev().copied()
}

pub(super) fn after<'a>(events: &[&'a Event], step: Step) -> impl Iterator<Item = &'a Event> {
    events.split_at(events.partition_point(|event| event.step <= step)).1.iter().copied()
}

pub(super) fn within<'a>(
    events: &[&'a Event],
    period: Period,
) -> impl DoubleEndedIterator<Item = &'a Event> {
    let range = events.partition_point(|event| event.at < period.from)
        ..events.partition_point(|event| event.at <= period.to);
    events.get(range).unwrap_or_default().iter().copied()
}

pub(super) fn is_end(event: &Event) -> bool {
    matches!(&event.fact, Fact::World(fact) if fact.is_end_of_process())
}

pub(super) fn is_stop(event: &Event) -> bool {
    is_end(event) || matches!(event.fact, Fact::World(WorldFact::ProcessPaused { .. }))
}

/// Returns a fraction of a time in milliseconds, rounded down to one significant digit, as the
/// value for a setting.
pub(super) fn fraction(time: Duration, divisor: u64) -> u64 {
    let millis = (time.as_millis() / divisor).max(1);
    millis - millis % 10_u64.pow(millis.ilog10())
}
