//! Adds clients, commands and faults to a running simulation during a live session or in the
//! playground.
//!
//! Invariant: added clients, commands and faults take effect only after the current time, and the
//! run continues as if the scenario had always included them. A client emits no events before it
//! starts, so adding the client during the run does not change the trace.

use std::sync::Arc;

use super::World;
use crate::chaos::schedule_first_faults;
use crate::faults::FaultTask;
use crate::inputs::WorldInput;
use crate::process::ProcessIndex;
use crate::script::Script;
use crate::setup::Setup;
use tribunal_model::context::{Command, NewRecord};
use tribunal_model::event::FaultIndex;
use tribunal_model::ids::ProcessId;
use tribunal_model::time::Instant;
use tribunal_scenario::internal::Fault;
use tribunal_scenario::{Scenario, When, run_text};

impl World {
    /// Adds a scenario's new clients, along with its commands and faults from time `from` onward.
    /// The scenario must also contain all existing processes with their current IDs. If the
    /// scenario is the first to have random faults, they begin too.
    #[doc(hidden)]
    pub fn extend(&mut self, scenario: &Scenario, from: Instant) {
        assert!(
            from > self.env.now,
            "anything added to a running simulation must be scheduled in the future"
        );
        // An injected fault is copied verbatim into the text, so omit the comments, which could
        // contain a password.
        self.inputs.record(|| WorldInput::Grow { text: run_text(&scenario.text), from });
        // The commands scheduled before `from` have already run and must not be repeated.
        let had_chaos = self.env.setup.chaos.is_some();
        self.add_processes(scenario, |current, script| current.extend_from(&script, from));
        if let Some(chaos) = scenario.chaos.as_ref().filter(|_| !had_chaos) {
            schedule_first_faults(chaos, &mut self.env);
        }
        for fault in &scenario.faults {
            self.faults.add(fault.clone(), &mut self.env);
        }
    }

    /// Continues the run with an extended version of its scenario, as if the run had used that
    /// version from the start.
    ///
    /// The two versions must differ only after the current time. `scenario` may add clients with
    /// higher IDs, add commands, append faults, end a workload and give a duration to a fault that
    /// had none. A process with other settings uses them from its next start.
    pub fn adopt(&mut self, scenario: &Scenario, seed: u64) {
        let scenario = &*scenario.for_seed(seed);
        self.add_processes(scenario, Script::adopt);
        let existing = self.faults.scripted();
        for (number, fault) in scenario.faults.iter().enumerate() {
            match (existing.get(number), &fault.when, fault.lasts) {
                (None, ..) => _ = self.faults.add(fault.clone(), &mut self.env),
                (
                    Some(Fault { lasts: None, .. }),
                    When::At(at) | When::Bounded(at),
                    Some(duration),
                ) => {
                    self.faults[fault_index(number)].spec = Arc::new(fault.clone());
                    self.env
                        .schedule_fault(at.plus(duration), FaultTask::Heal(fault_index(number)));
                }
                _ => {}
            }
        }
    }

    /// Adds a scenario's new processes. `update` changes the script of an existing process, and
    /// returns whether its timer must be set again.
    fn add_processes(&mut self, scenario: &Scenario, update: impl Fn(&mut Script, Script) -> bool) {
        let setup = Arc::new(Setup::new(scenario));
        let existing_count = self.slots.0.len();
        self.slots.0.extend(setup.slots().0.into_iter().skip(existing_count));
        self.transport.grow(self.slots.0.len());
        self.env.queue.grow(setup.ids());
        for (index, script) in setup.scripts().into_iter().enumerate() {
            let has_new_steps = match self.scripts.get_mut(index) {
                Some(current) => update(current, script),
                None => {
                    self.scripts.push(script);
                    true
                }
            };
            if has_new_steps {
                self.set_script_timer(ProcessIndex::new(index));
            }
        }
        self.env.setup = setup;
    }

    /// Makes a producer send a record at the future time `at`, as if the record were the last entry
    /// in its `send` list.
    #[doc(hidden)]
    pub fn add_send(&mut self, producer: ProcessId, at: Instant, record: NewRecord) {
        assert!(
            at > self.env.now,
            "anything added to a running simulation must be scheduled in the future"
        );
        let index = self.env.index_of(producer);
        let Some(script) = self.scripts.get_mut(index.as_usize()) else { return };
        let is_next = script.next_time().is_none_or(|next| at < next) && !script.is_before_start();
        script.insert(at, Command::Send(record));
        if is_next {
            self.set_script_timer(index);
        }
    }

    /// Ends a fault at time `at`, as if the scenario had specified that end time from the start.
    #[doc(hidden)]
    pub fn end_fault(&mut self, number: usize, at: Instant) {
        let fault = fault_index(number);
        self.inputs.record(|| WorldInput::EndFault { fault, at });
        self.env.schedule_fault(at, FaultTask::Heal(fault));
    }

    /// Selects the startup order that session files of format 1 were recorded with. In those
    /// sessions, only a cluster with regions waits for its brokers, and no client waits for the
    /// topics.
    #[doc(hidden)]
    pub fn use_format_1_startup(&mut self, scenario: &Scenario) {
        self.startup.use_format_1(scenario);
    }
}

fn fault_index(number: usize) -> FaultIndex {
    FaultIndex(u16::try_from(number).expect("the scenario parser limits the number of faults"))
}
