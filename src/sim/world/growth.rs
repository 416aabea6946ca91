//! Adds clients, commands and faults to a running simulation during a live session.
//!
//! Invariant: added clients, commands and faults take effect only after the current time, and the run continues as if the scenario
//! had always included them. A client emits no events before it starts, so adding the client during the run does not change the
//! trace.

use std::sync::Arc;

use super::World;
use crate::event::FaultIndex;
use crate::scenario::{Scenario, run_text};
use crate::sim::faults::FaultTask;
use crate::sim::inputs::WorldInput;
use crate::sim::process::ProcessIndex;
use crate::sim::setup::Setup;
use crate::time::Instant;

impl World {
    /// Adds a scenario's new clients, along with its commands and faults from time `from` onward. The scenario must also contain
    /// all existing processes with their current IDs.
    pub(crate) fn grow(&mut self, scenario: &Scenario, from: Instant) {
        assert!(from > self.env.now, "anything added to a running simulation must be scheduled in the future");
        // An injected fault is copied verbatim into the text, so omit the comments, which could contain a password.
        self.inputs.note(|| WorldInput::Grow { text: run_text(&scenario.text), from });
        let setup = Arc::new(Setup::new(scenario));
        let known = self.slots.0.len();
        self.slots.0.extend(setup.slots().0.into_iter().skip(known));
        self.transport.grow(self.slots.0.len());
        self.env.queue.grow(setup.ids());
        for (index, script) in setup.scripts().into_iter().enumerate() {
            let has_new_steps = match self.scripts.get_mut(index) {
                // The commands scheduled before `from` have already run and must not be repeated.
                Some(mine) => mine.extend_from(&script, from),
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
        for fault in &scenario.faults {
            self.faults.add(fault.clone(), &mut self.env);
        }
    }

    /// Ends a fault at time `at`, as if the scenario had specified that end time from the start.
    pub(crate) fn end_fault(&mut self, number: usize, at: Instant) {
        let fault = FaultIndex(u16::try_from(number).expect("the scenario parser limits the number of faults"));
        self.inputs.note(|| WorldInput::EndFault { fault, at });
        self.env.schedule_fault(at, FaultTask::Heal(fault));
    }

    /// Selects the startup order that session files of format 1 were recorded with. In those sessions, only a cluster with regions
    /// waits for its brokers, and no client waits for the topics.
    pub(crate) fn start_as_in_format_1(&mut self, scenario: &Scenario) {
        self.startup.use_format_1(scenario);
    }
}
