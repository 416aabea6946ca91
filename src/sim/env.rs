//! What every part of the simulator shares: the time, the event queue, random choices, the event
//! log and the cluster's roles.
//!
//! A [`SimEnv`] is to the parts of `World` what a `Context` is to a state machine. It holds no
//! process, connection or active fault.

use std::sync::Arc;
use tribunal_model::internal::Note;
use tribunal_model::sorted::{SortedMap, SortedSet};

use super::event_log::EventLog;
use super::faults::{FaultTask, is_random};
use super::impact::Impact;
use super::process::ProcessIndex;
use super::queue::EventQueue;
use super::roles::Roles;
use super::setup::Setup;
use tribunal_model::choice::Choices;
use tribunal_model::event::{Fact, FaultFact, FaultIndex};
use tribunal_model::ids::{ProcessId, Step};
use tribunal_model::time::{CausalContext, Instant};

#[derive(Clone, Debug)]
pub(super) struct SimEnv {
    pub setup: Arc<Setup>,
    pub now: Instant,
    pub queue: EventQueue,
    pub choices: Choices,
    pub events: EventLog,
    /// The notes that no host has taken yet.
    pub notes: Vec<Note>,
    pub has_timer_notes: bool,
    pub roles: Arc<Roles>,
    /// The scripted faults that have `bounded = true`.
    pub bounded: SortedSet<FaultIndex>,
    impacts: SortedMap<FaultIndex, Impact>,
}

impl SimEnv {
    pub fn new(setup: Arc<Setup>, choices: Choices) -> Self {
        let (queue, roles) =
            (EventQueue::new(setup.ids()), Arc::new(Roles::new(setup.initial_voters())));
        Self {
            setup,
            now: Instant::ZERO,
            queue,
            choices,
            events: EventLog::new(),
            notes: Vec::new(),
            has_timer_notes: false,
            roles,
            bounded: SortedSet::new(),
            impacts: SortedMap::new(),
        }
    }

    pub fn id(&self, index: ProcessIndex) -> ProcessId {
        self.setup.id(index)
    }

    pub fn index_of(&self, process: ProcessId) -> ProcessIndex {
        self.setup.index_of(process)
    }

    #[track_caller]
    pub fn emit(
        &mut self,
        process: ProcessId,
        causal_context: CausalContext,
        fact: impl Into<Fact>,
    ) -> Step {
        self.emit_fact(process, causal_context, fact.into())
    }

    #[track_caller]
    #[inline(never)]
    fn emit_fact(&mut self, process: ProcessId, causal_context: CausalContext, fact: Fact) -> Step {
        self.events.emit(self.now, process, causal_context, fact)
    }

    pub fn schedule_fault(&mut self, at: Instant, task: FaultTask) {
        // The targets of a bounded fault must restart in the same order whether the fault is random
        // or scripted. The targets of other faults have no rank, so that saved seeds keep their
        // runs.
        let rank = match task {
            FaultTask::Restart(fault, index) if self.is_bounded(fault) => index.number(),
            _ => 0,
        };
        self.queue.push_fault(at, task.sort_key(), rank.into(), task);
    }

    /// Returns whether the limits on random faults apply to a fault (see `chaos::bounds`).
    pub fn is_bounded(&self, fault: FaultIndex) -> bool {
        (is_random(fault) && self.setup.chaos_plan.overlap.is_none())
            || self.bounded.contains(&fault)
    }

    /// Reports that a fault was not injected because it has no eligible target.
    #[track_caller]
    pub fn report_no_target(&mut self, fault: FaultIndex) {
        self.add_impact(Some(fault), |impact| impact.was_missed = true);
        self.emit(ProcessId::World, CausalContext::NONE, FaultFact::FaultMissed { fault });
    }

    /// Updates the recorded impact of a fault. Does nothing if `fault` is `None`.
    pub fn add_impact(&mut self, fault: Option<FaultIndex>, change: impl FnOnce(&mut Impact)) {
        if let Some(fault) = fault {
            change(self.impacts.entry(fault).or_default());
        }
    }

    pub fn impact(&self, fault: FaultIndex) -> Impact {
        self.impacts.get(&fault).copied().unwrap_or_default()
    }
}
