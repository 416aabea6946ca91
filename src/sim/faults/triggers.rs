//! The scripted faults that wait for an event, and the counts that their triggers ask for.

use crate::event::{Fact, FaultIndex};
use crate::ids::ProcessId;
use crate::scenario::{ActionCounter, RecordCounter, Trigger};
use crate::sim::process::ProcessIndex;
use crate::sim::roles::Roles;
use crate::time::{Duration, Instant};

/// A scripted fault that waits for an event.
#[derive(Clone, Debug)]
pub(super) struct WaitingFault {
    pub fault: FaultIndex,
    trigger: Trigger,
    /// The time between the event and the fault.
    pub delay: Duration,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Triggers {
    waiting: Vec<WaitingFault>,
    /// For each process, how often it has done what triggers count.
    actions: Vec<ActionCounter>,
    records: RecordCounter,
}

impl Triggers {
    pub(super) fn add(&mut self, fault: FaultIndex, trigger: Trigger, delay: Duration) {
        self.waiting.push(WaitingFault { fault, trigger, delay });
    }

    /// Counts what a process has done. Returns the faults that have been waiting for it.
    pub(super) fn observe(
        &mut self,
        index: ProcessIndex,
        process: ProcessId,
        at: Instant,
        fact: &Fact,
        roles: &Roles,
    ) -> Vec<WaitingFault> {
        // Clients are counted even while no fault waits: one that is injected later counts from the start of the run.
        let done = if let Fact::Client(fact) = fact {
            if self.actions.len() <= index.as_usize() {
                self.actions.resize(index.as_usize() + 1, ActionCounter::default());
            }
            self.actions.get_mut(index.as_usize()).and_then(|actions| actions.count(at, fact))
        } else {
            None
        };
        self.records.follow(fact);
        if self.waiting.is_empty() {
            return Vec::new();
        }
        let named = |topic: &str, partition| roles.partition_named(topic, partition);
        self.waiting.extract_if(.., |waiting| waiting.trigger.is_met(process, done, &self.records, fact, named)).collect()
    }
}
