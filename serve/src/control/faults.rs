//! Injects and ends the faults of a test.

use serde::Serialize;
use tribunal_core::event::FaultIndex;
use tribunal_core::ids::ProcessId;
use tribunal_core::live::Live;
use tribunal_core::scenario::internal::Effect;
use tribunal_core::time::Duration;

use super::condition::is_in_service;
use super::{ClusterControl, ControlError, ControlErrorKind};
use tribunal_core::scenario::file::FaultEntry;

/// The time limit for a server to shut down, or to be back in service after a restart.
const SERVER_TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct InjectedFault {
    /// The fault's number, for [`ClusterControl::heal`].
    pub id: usize,
    /// The names of the processes that the fault hit. The list is empty if the fault waits for an
    /// event.
    pub targets: Vec<String>,
}

impl ClusterControl {
    /// Injects a fault with the keys of a `[[faults]]` table, except `at`. Unless the fault has
    /// `after`, the method returns after the fault has fired and a server that it shuts down or
    /// restarts has reached its new state. A fault without a duration lasts until
    /// [`ClusterControl::heal`] is called.
    ///
    /// Returns an error if the fault is invalid or its target matches no process.
    pub fn inject(
        &mut self,
        live: &mut Live,
        fault: FaultEntry,
    ) -> Result<InjectedFault, ControlError> {
        let text = fault.one_line();
        let (id, affected) = self.inject_without_waiting(live, fault)?;
        let is_recovered = |live: &Live| {
            affected.iter().all(
                |it| !matches!(it, ProcessId::Broker(broker) if !is_in_service(live, broker.0)),
            )
        };
        let action = live
            .fault_specs()
            .into_iter()
            .nth(id)
            .filter(|spec| spec.when.time().is_some())
            .map(|spec| spec.action.effect);
        let is_complete = match action {
            Some(Effect::ShutDown) => live.wait_for_end(&affected, SERVER_TIMEOUT),
            Some(Effect::Restart) => live.wait_until(SERVER_TIMEOUT, is_recovered),
            _ => true,
        };
        self.await_signals(live);
        match action {
            Some(Effect::Crash | Effect::PowerOff | Effect::ReplaceDisk | Effect::ShutDown) => {
                self.stopped.insert(id, affected.clone());
            }
            Some(Effect::Restart) => self.record_restart(live, &affected),
            _ => {}
        }
        if !is_complete {
            let reason = format!(
                "the fault `{text}` fired but did not complete within {SERVER_TIMEOUT}; is the \
                 controller reachable?"
            );
            return Err(ControlErrorKind::Timeout.error(reason));
        }
        Ok(InjectedFault {
            id,
            targets: affected.into_iter().map(|process| live.name_of(process)).collect(),
        })
    }

    /// Like [`ClusterControl::inject`], but returns as soon as the fault has fired. Returns the
    /// fault's number and its targets.
    pub(super) fn inject_without_waiting(
        &mut self,
        live: &mut Live,
        fault: FaultEntry,
    ) -> Result<(usize, Vec<ProcessId>), ControlError> {
        let (text, is_open) = (fault.one_line(), fault.lacks_duration());
        let injection = live
            .inject(fault, is_open)
            .map_err(|error| ControlErrorKind::InvalidFault.error(error.to_string()))?;
        if injection.number < live.fault_specs().len() {
            self.name_fault(injection.number, &text);
        }
        if injection.was_missed {
            return Err(ControlErrorKind::InvalidFault.error(format!(
                "the fault's target matches no process: {text} (a role must be filled when the \
                 fault fires; add `after` to wait for an event)"
            )));
        }
        self.active_faults.extend(is_open.then_some(injection.number));
        Ok((injection.number, injection.matched.concat()))
    }

    /// Notes the faults that a restart has ended. The events do not connect a separate `restart`
    /// with the crash before it.
    fn record_restart(&mut self, live: &Live, restarted: &[ProcessId]) {
        let has_clients =
            self.observations().borrow().applications.findings(live.names()).clients > 0;
        let ended = self.stopped.extract_if(.., |_, stopped| {
            stopped.retain(|process| !restarted.contains(process));
            stopped.is_empty()
        });
        self.reverted_faults.extend(ended.map(|(number, _)| number).filter(|_| !has_clients));
    }

    /// Sets the description under which the verdict mentions a fault.
    pub fn name_fault(&mut self, number: usize, text: &str) {
        self.fault_texts.insert(number, text.to_owned());
    }

    /// Ends one fault that has no duration, or all such faults that have fired. Returns an error if
    /// `id` is not such a fault.
    pub fn heal(&mut self, live: &mut Live, id: Option<usize>) -> Result<(), ControlError> {
        let fired = self.observations().borrow().applications.summary().activity.fired;
        let has_fired = |number: &usize| {
            u16::try_from(*number).is_ok_and(|number| fired.contains(&FaultIndex(number)))
        };
        let active = self.active_faults.iter().copied().filter(has_fired);
        let ended: Vec<usize> = active.filter(|number| id.is_none_or(|id| id == *number)).collect();
        if let Some(id) = id.filter(|_| ended.is_empty()) {
            return Err(ControlErrorKind::InvalidFault.error(format!(
                "fault {id} cannot be healed: expected an active pause or link fault that has no \
                 duration (to bring back a crashed broker, restart it)"
            )));
        }
        for number in ended {
            self.active_faults.remove(&number);
            live.end_fault(number);
        }
        Ok(())
    }
}
