//! Additions to a running world: clients, commands and faults of a live session.
//!
//! Invariant: additions lie in the future, and the run continues as if the scenario had contained them from the start. A client
//! emits nothing before it starts, so it makes no difference that its slot did not exist until now.

use std::sync::Arc;

use super::faults::FaultTask;
use super::inputs::WorldInput;
use super::process::ProcessIndex;
use super::setup::Setup;
use super::world::World;
use crate::event::FaultIndex;
use crate::scenario::Scenario;
use crate::time::Instant;

impl World {
    /// Adds the new clients of a scenario, and its commands and faults at `from` and later. The scenario also has all processes of
    /// this world, with the same numbers.
    pub(crate) fn grow(&mut self, scenario: &Scenario, from: Instant) {
        assert!(from > self.now, "additions lie in the future");
        self.outside.inputs.note(|| WorldInput::Grow { text: scenario.text.clone(), from });
        let setup = Arc::new(Setup::new(scenario));
        let known = self.slots.0.len();
        self.slots.0.extend(setup.slots().0.into_iter().skip(known));
        self.network.grow(self.slots.0.len());
        self.queue.grow(setup.ids());
        for (index, script) in setup.scripts().into_iter().enumerate() {
            let has_new_steps = match self.scripts.get_mut(index) {
                // Steps before `from` are done. They must not be repeated.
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
        self.setup = setup;
        for fault in &scenario.faults {
            self.add_fault(fault.clone());
        }
    }

    /// Ends a fault at `at`, as if the scenario had said so from the start.
    pub(crate) fn end_fault(&mut self, number: usize, at: Instant) {
        let fault = FaultIndex(u16::try_from(number).expect("the reader refuses more faults"));
        self.outside.inputs.note(|| WorldInput::EndFault { fault, at });
        self.schedule_fault(at, FaultTask::Heal(fault));
    }
}
