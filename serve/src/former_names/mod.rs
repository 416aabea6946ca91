//! The former names of renamed items, kept so that existing programs still compile. Do not use them
//! in new code.

#[doc(hidden)]
pub mod compat;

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
use tribunal_core::renamed_methods;
use tribunal_core::scenario::Scenario;

tribunal_core::renamed_items! {
    crate {
        Caller = WakeHandle,
        Opened = OpenCluster,
        OtherCluster = RemoteCluster,
        compat,
        open_protected = open_secured,
    }
    application { Compared = TopicComparison, Seen = Observations, Watched = MonitoredHost }
    json { of_account = client_summary_json }
    security { Protected = ClientSecurity, refusals = rejections }
    security::rejections { Refusals = Rejections }
}

#[doc(hidden)]
impl WakeHandle {
    renamed_methods! {
        fn of_this_thread() -> Self = for_current_thread;
        fn call(&self) = wake;
        fn hear(&self) = clear_wakeup;
        fn take_notes(&self) -> Vec<String> = take_diagnostics;
        fn take_refusals(&self) -> Vec<String> = take_rejections;
    }
}

#[doc(hidden)]
impl ClusterControl {
    renamed_methods! {
        fn seen(&self) -> &RefCell<Observations> = observations;
    }
}

#[doc(hidden)]
impl Control {
    renamed_methods! {
        fn obey(&self, session: &mut dyn ControlHandler) -> bool = execute_pending;
    }
}

#[doc(hidden)]
impl Host {
    renamed_methods! {
        fn caller(&self) -> WakeHandle = wake_handle;
    }
}

#[doc(hidden)]
impl UserFiles {
    renamed_methods! {
        fn of(directory: &Path, user: Option<&str>) -> Self = new;
    }
}

#[doc(hidden)]
impl Protocol {
    renamed_methods! {
        fn is_open_to_all(self) -> bool = allows_anonymous;
    }
}

#[doc(hidden)]
impl Rejections {
    renamed_methods! {
        fn counted(&self) -> BTreeMap<String, u64> = counts;
        fn untried(&self, scenario: Option<&Scenario>) -> Vec<FaultIndex> = unexercised_faults;
    }
}

#[doc(hidden)]
impl crate::Served {
    renamed_methods! {
        fn strike(&self, action: &str) -> Result<(), String> = inject;
    }
}
