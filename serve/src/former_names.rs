//! The former names of renamed methods and constants, kept so that existing programs still compile.
//! Do not use them in new code.

use crate::application::Observations;
use crate::control::ClusterControl;
use crate::control::port::{Control, ControlHandler};
use crate::security::rejections::Rejections;
use crate::security::{Protocol, UserFiles};
use crate::{Host, WakeHandle};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::path::Path;
use tribunal_core::event::FaultIndex;
use tribunal_core::scenario::Scenario;

#[doc(hidden)]
impl WakeHandle {
    pub fn of_this_thread() -> Self {
        Self::for_current_thread()
    }

    pub fn call(&self) {
        self.wake();
    }

    pub fn hear(&self) {
        self.clear_wakeup();
    }

    pub fn take_notes(&self) -> Vec<String> {
        self.take_diagnostics()
    }

    pub fn take_refusals(&self) -> Vec<String> {
        self.take_rejections()
    }
}

#[doc(hidden)]
impl ClusterControl {
    pub fn seen(&self) -> &RefCell<Observations> {
        self.observations()
    }
}

#[doc(hidden)]
impl Control {
    pub fn obey(&self, session: &mut dyn ControlHandler) -> bool {
        self.execute_pending(session)
    }
}

#[doc(hidden)]
impl Host {
    pub fn caller(&self) -> WakeHandle {
        self.wake_handle()
    }
}

#[doc(hidden)]
impl UserFiles {
    pub fn of(directory: &Path, user: Option<&str>) -> Self {
        Self::new(directory, user)
    }
}

#[doc(hidden)]
impl Protocol {
    pub fn is_open_to_all(self) -> bool {
        self.allows_anonymous()
    }
}

#[doc(hidden)]
impl Rejections {
    pub fn counted(&self) -> BTreeMap<String, u64> {
        self.counts()
    }

    pub fn untried(&self, scenario: Option<&Scenario>) -> Vec<FaultIndex> {
        self.unexercised_faults(scenario)
    }
}
