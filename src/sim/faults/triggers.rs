//! Tracks the scripted faults that are waiting for an event, along with the counters that their
//! triggers need.

use crate::process::ProcessIndex;
use crate::roles::Roles;
use tribunal_model::event::{Fact, FaultIndex};
use tribunal_model::ids::ProcessId;
use tribunal_model::time::{Duration, Instant};
use tribunal_scenario::{ActionCounter, ClientAction, RecordCounter, Trigger};

/// A scripted fault that is waiting for its triggering event.
#[derive(Clone, Debug)]
pub(super) struct WaitingFault {
    pub fault: FaultIndex,
    trigger: Trigger,
    /// The delay between the triggering event and the fault.
    pub delay: Duration,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Triggers {
    waiting: Vec<WaitingFault>,
    /// Counts, for each process, the actions that can trigger a fault.
    actions: Vec<ActionCounter>,
    records: RecordCounter,
}

impl Triggers {
    pub(super) fn awaits_commit(&self) -> bool {
        self.waiting.iter().any(|waiting| {
            matches!(waiting.trigger, Trigger::Done { doing: ClientAction::Commit, .. })
        })
    }

    pub(super) fn add(&mut self, fault: FaultIndex, trigger: Trigger, delay: Duration) {
        self.waiting.push(WaitingFault { fault, trigger, delay });
    }

    /// Updates the counters for an event and returns the faults triggered by that event.
    pub(super) fn observe(
        &mut self,
        index: ProcessIndex,
        process: ProcessId,
        at: Instant,
        fact: &Fact,
        roles: &Roles,
    ) -> Vec<WaitingFault> {
        // Count client actions even if no fault is waiting. A fault may be added later, and its
        // trigger counts actions from the start of the run.
        let counted = if let Fact::Client(fact) = fact {
            if self.actions.len() <= index.as_usize() {
                self.actions.resize(index.as_usize() + 1, ActionCounter::default());
            }
            self.actions.get_mut(index.as_usize()).and_then(|actions| actions.count(at, fact))
        } else {
            None
        };
        self.records.observe(fact);
        if self.waiting.is_empty() {
            return Vec::new();
        }
        let find_partition = |topic: &str, partition| roles.partition_named(topic, partition);
        self.waiting
            .extract_if(.., |waiting| {
                waiting.trigger.matches(process, counted, &self.records, fact, find_partition)
            })
            .collect()
    }
}
