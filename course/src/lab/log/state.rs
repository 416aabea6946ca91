//! The state that the parts of the lab's cluster share.

use std::collections::BTreeMap;

use tribunal_core::choice::{ChoiceKind, Choices, Distribution, Randomness, Subject};
use tribunal_core::event::Fact;
use tribunal_core::ids::{BrokerId, BrokerSet, Incarnation, ProcessId, Step};

use super::disk::{Contents, Disk};
use super::events::EventLog;
use super::violation::{Violation, ViolationKind};
use crate::learn::lab::LogStage;

pub(super) const CONTROLLER: ProcessId = ProcessId::Controller(1);
pub(super) const PRODUCERS: [ProcessId; 2] = [ProcessId::Client(1), ProcessId::Client(2)];
/// The consumer that follows the log during the run.
pub(super) const CONSUMER: ProcessId = ProcessId::Client(3);
/// The consumer that reads the whole log at the end of the run.
pub(super) const AUDITOR: ProcessId = ProcessId::Client(4);
const NAMES: [(ProcessId, &str); 5] = [
    (CONTROLLER, "controller"),
    (PRODUCERS[0], "p1"),
    (PRODUCERS[1], "p2"),
    (CONSUMER, "c1"),
    (AUDITOR, "c2"),
];

/// The time after the start of a run from which the cluster must serve its clients, in
/// milliseconds.
const STARTUP_TIME: u64 = 300;

/// The partition's metadata.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Metadata {
    pub leader: Option<BrokerId>,
    pub epoch: u32,
    pub isr: BrokerSet,
    pub version: u32,
}

#[derive(Debug, Default)]
pub(super) struct Broker {
    pub disk: Disk,
    pub is_up: bool,
    pub incarnation: Incarnation,
    /// The last metadata that the broker has received since its start.
    pub metadata: Option<Metadata>,
    /// Whether the broker has appended records as a follower since its last message to another
    /// broker.
    pub has_unreported_records: bool,
    /// The deadline of each timer.
    pub timers: BTreeMap<String, u64>,
}

pub(super) struct State<'a> {
    pub stage: &'a LogStage,
    /// The simulated time in milliseconds.
    pub now: u64,
    pub brokers: BTreeMap<BrokerId, Broker>,
    /// The controller's metadata.
    pub metadata: Metadata,
    /// The time from which the cluster must have adapted to the latest fault or repair.
    pub stable_from: u64,
    pub events: EventLog,
    pub violation: Option<Violation>,
    choices: Choices,
}

/// Returns the name of a process in the lab's protocol.
pub(super) fn name(process: ProcessId) -> String {
    NAMES
        .iter()
        .find(|(known, _)| *known == process)
        .map_or_else(|| process.to_string(), |(_, name)| (*name).to_owned())
}

impl<'a> State<'a> {
    pub fn new(stage: &'a LogStage, seed: u64) -> Self {
        let brokers: BTreeMap<_, _> =
            (1..=stage.brokers).map(|id| (BrokerId(id), Broker::default())).collect();
        Self {
            stage,
            now: 0,
            metadata: Metadata {
                leader: Some(BrokerId(1)),
                epoch: 0,
                isr: brokers.keys().copied().collect(),
                version: 0,
            },
            events: EventLog::new(stage),
            brokers,
            stable_from: STARTUP_TIME,
            violation: None,
            choices: Choices::new(seed, Randomness::Seeded, &[]),
        }
    }

    pub fn broker_ids(&self) -> Vec<BrokerId> {
        self.brokers.keys().copied().collect()
    }

    /// Returns the process with this name.
    pub fn process(&self, text: &str) -> Option<ProcessId> {
        let brokers = self.brokers.keys().map(|broker| broker.process());
        brokers.chain(NAMES.map(|(process, _)| process)).find(|process| name(*process) == text)
    }

    pub fn broker(&self, id: BrokerId) -> &Broker {
        self.brokers.get(&id).expect("every ID comes from the cluster's brokers")
    }

    pub fn broker_mut(&mut self, id: BrokerId) -> &mut Broker {
        self.brokers.get_mut(&id).expect("every ID comes from the cluster's brokers")
    }

    pub fn log(&self, id: BrokerId) -> &Contents {
        &self.broker(id).disk.written
    }

    /// Returns whether the last metadata that a broker has received names it as the leader.
    pub fn acts_as_leader(&self, id: BrokerId) -> bool {
        self.broker(id).metadata.is_some_and(|metadata| metadata.leader == Some(id))
    }

    pub fn min_insync_replicas(&self) -> usize {
        if self.stage.isr_changes { self.brokers.len().min(2) } else { 1 }
    }

    pub fn choose(&mut self, kind: ChoiceKind, subject: Subject, low: u64, high: u64) -> u64 {
        self.choices.choose(kind, subject, Distribution::Range { low, high, quiet: low })
    }

    pub fn emit(&mut self, process: ProcessId, fact: impl Into<Fact>) -> Step {
        self.events.emit(self.now, process, fact.into())
    }

    /// Records a violation at the latest step, unless the run already has one of at least the same
    /// precedence.
    pub fn fail(&mut self, kind: ViolationKind, text: String, related: &[Step]) {
        let replaces =
            |earlier: &Violation| earlier.kind <= ViolationKind::AtRisk && earlier.kind < kind;
        if self.violation.as_ref().is_none_or(replaces) {
            self.violation = Some(Violation {
                kind,
                text,
                step: self.events.last_step(),
                related: related.to_vec(),
            });
        }
    }

    /// Returns whether a violation has ended the run.
    pub fn has_failed(&self) -> bool {
        self.violation.as_ref().is_some_and(|violation| violation.kind != ViolationKind::AtRisk)
    }
}
