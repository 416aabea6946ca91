//! The display names of a run's processes, topics and faults.
//!
//! Invariant: every name comes from an event (`RunStarted`, `TopicCreated` or `FaultDrawn`) or
//! from a note. A process, topic or fault that has no name yet is displayed by its number.

use crate::sorted::SortedMap;
use std::borrow::Cow;
use std::sync::Arc;

use super::keys::{KeyEncoding, one_line};
use super::{
    ControllerFact, Event, Fact, FaultDescription, FaultFact, FaultIndex, FaultSentence, WorldFact,
};
use crate::ids::{BrokerSet, Offset, ProcessId, TopicId, TopicPartition};

/// The display names of a run's processes, topics and faults.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Names {
    processes: SortedMap<ProcessId, String>,
    topics: SortedMap<TopicId, String>,
    faults: SortedMap<FaultIndex, Arc<FaultDescription>>,
}

impl Names {
    /// Collects the names that `events` define.
    #[must_use]
    pub fn from_events(events: &[Event]) -> Self {
        let mut names = Self::default();
        for event in events {
            names.observe(event);
        }
        names
    }

    /// Adds any names that the event defines.
    pub fn observe(&mut self, event: &Event) {
        match &event.fact {
            Fact::World(WorldFact::RunStarted { run }) => {
                self.processes = run.processes.iter().cloned().collect();
                self.faults = (0..).map(FaultIndex).zip(run.faults.iter().cloned()).collect();
            }
            Fact::Controller(ControllerFact::TopicCreated { topic }) => {
                self.topics.insert(topic.id, topic.name.clone());
            }
            Fact::Fault(FaultFact::FaultDrawn { fault, description }) => {
                self.faults.insert(*fault, Arc::clone(description));
            }
            _ => {}
        }
    }

    /// Names a process that was added after the start of the run, or renames a process.
    pub fn set_process(&mut self, process: ProcessId, name: String) {
        self.processes.insert(process, name);
    }

    /// Names a fault that was added after the start of the run.
    pub fn set_fault(&mut self, fault: FaultIndex, description: Arc<FaultDescription>) {
        self.faults.insert(fault, description);
    }

    /// Returns a process's name, such as `b1`, `k1` or the name configured for a client.
    #[must_use]
    pub fn process(&self, process: ProcessId) -> Cow<'_, str> {
        self.processes
            .get(&process)
            .map_or_else(|| Cow::Owned(process.to_string()), |name| Cow::Borrowed(name.as_str()))
    }

    /// Returns a topic's name.
    #[must_use]
    pub fn topic(&self, topic: TopicId) -> Cow<'_, str> {
        self.topics
            .get(&topic)
            .map_or_else(|| Cow::Owned(topic.to_string()), |name| Cow::Borrowed(name.as_str()))
    }

    /// Formats an offset in a partition, such as `offset 5 of orders-0`.
    #[must_use]
    pub fn location(&self, partition: TopicPartition, offset: Offset) -> String {
        format!("offset {offset} of {}", self.partition(partition))
    }

    /// Returns a partition's name, such as `orders-0`.
    #[must_use]
    pub fn partition(&self, partition: TopicPartition) -> String {
        match self.topics.get(&partition.topic) {
            Some(name) => format!("{name}-{}", partition.partition),
            None => partition.to_string(),
        }
    }

    /// Formats an error message as a single line, replacing topic IDs in file paths (`t1-0/…`) with
    /// topic names (`orders-0/…`).
    #[must_use]
    pub fn message(&self, text: &str) -> String {
        text.split_whitespace().map(|token| self.path(token)).collect::<Vec<_>>().join(" ")
    }

    /// Replaces topic IDs with topic names if `token` is a file path.
    fn path<'a>(&self, token: &'a str) -> Cow<'a, str> {
        if !token.contains('/') {
            return Cow::Borrowed(token);
        }
        let directory = |part: &'a str| {
            let (topic, partition) = part.strip_prefix('t')?.split_once('-')?;
            let name = self.topics.get(&TopicId(topic.parse().ok()?))?;
            Some(format!("{name}-{partition}"))
        };
        let parts =
            token.split('/').map(|part| directory(part).map_or(Cow::Borrowed(part), Cow::Owned));
        Cow::Owned(parts.collect::<Vec<_>>().join("/"))
    }

    /// Returns the encoding of a partition's record keys.
    #[must_use]
    pub fn keys(&self, partition: TopicPartition) -> KeyEncoding {
        KeyEncoding::for_partition(&self.partition(partition))
    }

    /// Returns the description of a scenario fault or a generated random fault.
    #[must_use]
    pub fn fault(&self, fault: FaultIndex) -> Arc<FaultDescription> {
        self.faults.get(&fault).cloned().unwrap_or_default()
    }

    /// Describes what a fault does, on one line. `target` is the process that the fault selected.
    #[must_use]
    pub fn fault_parts(&self, fault: FaultIndex, target: Option<ProcessId>) -> FaultSentence {
        let target = target.map(|target| self.process(target));
        let mut parts = self.fault(fault).parts(target.as_deref());
        parts.action = one_line(&parts.action).into_owned();
        parts
    }

    /// Describes a fault without its start and its duration, as in `b1 is partitioned from b2`.
    #[must_use]
    pub fn fault_summary(&self, fault: FaultIndex) -> String {
        self.fault_parts(fault, None).action
    }

    /// Returns every named process, ordered by ID.
    pub fn processes(&self) -> impl Iterator<Item = (ProcessId, &str)> {
        self.processes.iter().map(|(id, name)| (*id, name.as_str()))
    }

    /// Returns every named topic, ordered by ID.
    pub fn topics(&self) -> impl Iterator<Item = (TopicId, &str)> {
        self.topics.iter().map(|(id, name)| (*id, name.as_str()))
    }

    /// Formats a set of brokers, such as `b1, b2`.
    #[must_use]
    pub fn brokers(&self, brokers: BrokerSet) -> String {
        if brokers.is_empty() {
            return "none".to_owned();
        }
        brokers
            .iter()
            .map(|broker| self.process(ProcessId::Broker(broker)).into_owned())
            .collect::<Vec<_>>()
            .join(", ")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_paths_use_topic_names() {
        let names = Names {
            topics: SortedMap::from([(TopicId(1), "orders".to_owned())]),
            ..Names::default()
        };
        let format_message = |text: &str| names.message(text);
        assert_eq!(
            format_message("I/O error on t1-0/00000000000000000000.log"),
            "I/O error on orders-0/00000000000000000000.log"
        );
        assert_eq!(
            format_message("d1/t1-3-delete/leader-epoch-checkpoint"),
            "d1/orders-3-delete/leader-epoch-checkpoint"
        );
        assert_eq!(
            format_message("t1-0 and\n  t2-0/x stay"),
            "t1-0 and t2-0/x stay",
            "non-paths and unknown topics are unchanged"
        );
    }
}
