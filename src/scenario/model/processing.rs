//! Derives the processing guarantees of a scenario's applications.
//!
//! The members of a group that read a common topic divide its partitions among themselves, so they
//! provide only the guarantees that all of them provide. A member that reads other topics, or that
//! never starts, has no effect on those guarantees.

use std::collections::{BTreeMap, BTreeSet};

use crate::{ConsumerSpec, ProcessingGuarantee, Scenario};
use tribunal_model::context::Command;
use tribunal_model::context::ConsumerCommand::{Assign, Subscribe, SubscribePattern};
use tribunal_model::ids::ProcessId;
use tribunal_model::plan::ProcessingGuarantees;

/// Returns whether two consumers can take over each other's partitions.
fn shares_work(left: &ConsumerSpec, right: &ConsumerSpec) -> bool {
    let (a, b) = (&left.setup, &right.setup);
    let has_unknown_topics = |consumer: &ConsumerSpec| {
        let changes_topics = |command: &Command| {
            matches!(command, Command::Consume(Subscribe(_) | SubscribePattern(_) | Assign(_)))
        };
        consumer.setup.pattern.is_some()
            || consumer.commands.iter().any(|(_, command)| changes_topics(command))
    };
    a.config.group_id.is_some()
        && a.config.group_id == b.config.group_id
        && (a.subscribe.iter().any(|topic| b.subscribe.contains(topic))
            || a.assign.iter().any(|partition| b.assign.contains(partition))
            || has_unknown_topics(left)
            || has_unknown_topics(right))
}

impl Scenario {
    /// Divides the consumers into sets that share their work. Each set is keyed by the index of its
    /// first consumer.
    fn cooperating_consumers(&self) -> BTreeMap<usize, Vec<&ConsumerSpec>> {
        let mut sets: BTreeMap<usize, Vec<&ConsumerSpec>> = BTreeMap::new();
        for (index, consumer) in self
            .consumers
            .iter()
            .enumerate()
            .filter(|(_, consumer)| consumer.start.0 <= self.duration.0)
        {
            let mut connected =
                sets.extract_if(.., |_, set| set.iter().any(|other| shares_work(consumer, other)));
            let (first, mut set) = connected.next().unwrap_or((index, Vec::new()));
            set.extend(connected.flat_map(|(_, other)| other).chain([consumer]));
            sets.insert(first, set);
        }
        sets
    }

    pub(super) fn processing_guarantees(&self) -> BTreeMap<ProcessId, ProcessingGuarantees> {
        let mut guarantees = BTreeMap::new();
        for (group, set) in self.cooperating_consumers().into_values().enumerate() {
            // A consumer without a group commits no offsets, so it may skip or reprocess records
            // after a restart.
            let provides = |guarantee| {
                set.iter().all(|consumer| {
                    consumer.promise == guarantee && consumer.setup.config.group_id.is_some()
                })
            };
            let (at_least_once, at_most_once) = (
                provides(ProcessingGuarantee::AtLeastOnce),
                provides(ProcessingGuarantee::AtMostOnce),
            );
            guarantees.extend(set.iter().map(|consumer| {
                (
                    consumer.setup.process,
                    ProcessingGuarantees { group, at_least_once, at_most_once },
                )
            }));
        }
        guarantees
    }

    /// Returns the groups that must write exactly one output record for each input record.
    pub(super) fn exactly_once_groups(&self) -> BTreeSet<String> {
        let is_complete = |consumer: &&ConsumerSpec| {
            let writes_all = consumer
                .setup
                .application
                .writes
                .as_ref()
                .is_some_and(|writes| writes.above.is_none());
            consumer.promise == ProcessingGuarantee::ExactlyOnce && writes_all
        };
        let (mut complete, mut partial) = (BTreeSet::new(), BTreeSet::new());
        for set in self.cooperating_consumers().into_values() {
            let writer = set.iter().find(|consumer| consumer.setup.application.writes.is_some());
            let group = writer.and_then(|writer| writer.setup.config.group_id.as_deref()).cloned();
            if set.iter().all(is_complete) { &mut complete } else { &mut partial }.extend(group);
        }
        &complete - &partial
    }
}
