//! Controlled shutdowns and rolling restarts.
//!
//! In a controlled shutdown, a process receives a shutdown request (SIGTERM) and is restarted some time after it exits. A rolling
//! restart shuts down one server at a time and waits for each server to recover before moving on, as an operator would. A broker
//! has recovered when it is unfenced and back in the ISR of all its partitions. A controller has recovered when it has rejoined the
//! quorum.
//!
//! Invariant: a fault requests at most one shutdown per incarnation. A process that crashes before completing its shutdown counts
//! as shut down.

use std::collections::VecDeque;

use crate::event::{FaultFact, FaultIndex, WorldFact};
use crate::ids::ProcessId;
use crate::sim::faults::{FaultTask, is_random};
use crate::sim::process::{Instance, PendingInput, ProcessIndex, Slot, Slots};
use crate::sim::roles::Roles;
use crate::sim::setup::Setup;
use crate::sim::world::World;
use crate::time::{Duration, Trail};

/// The interval at which a rolling restart checks whether it can proceed.
const CHECK_INTERVAL: Duration = Duration::from_millis(10);

#[derive(Clone, Debug, Default)]
pub(super) struct RollingRestart {
    remaining: VecDeque<ProcessIndex>,
    /// The incarnation that received the current shutdown request.
    current: Option<Instance>,
    /// The pause between restarting one server and shutting down the next server.
    between: Duration,
}

/// The next action of a rolling restart.
enum RollingStep {
    ShutDown(ProcessIndex),
    Start(ProcessIndex),
    Wait(Duration),
    End,
}

impl RollingRestart {
    pub(super) fn new(servers: Vec<ProcessIndex>, between: Duration) -> Self {
        Self { remaining: servers.into(), current: None, between }
    }

    fn next_step(&mut self, slots: &Slots, is_back: impl Fn(&Slot) -> bool) -> RollingStep {
        let Some(server) = self.current else {
            let Some(index) = self.remaining.pop_front() else { return RollingStep::End };
            self.current = Some(slots.instance(index));
            return RollingStep::ShutDown(index);
        };
        let slot = &slots[server.index];
        // The server has not restarted yet, so it is either still shutting down or already down.
        if slots.is_current(server) {
            return if slot.is_up { RollingStep::Wait(CHECK_INTERVAL) } else { RollingStep::Start(server.index) };
        }
        // Wait for the restarted server to recover, because having two servers down at once could make partitions unavailable.
        if !is_back(slot) {
            return RollingStep::Wait(CHECK_INTERVAL);
        }
        self.current = None;
        RollingStep::Wait(self.between)
    }
}

/// Returns whether a restarted server has recovered in all of its roles.
fn is_back(slot: &Slot, setup: &Setup, roles: &Roles) -> bool {
    let is_controller_back = slot.is_in_quorum || !setup.controllers.contains(&slot.id);
    let is_broker_back = match slot.id {
        ProcessId::Broker(broker) => slot.is_unfenced && roles.is_in_sync(broker),
        ProcessId::World | ProcessId::Controller(_) | ProcessId::Client(_) => true,
    };
    slot.is_up && is_controller_back && is_broker_back
}

impl World {
    pub(in crate::sim) fn request_shutdown(&mut self, fault: FaultIndex, index: ProcessIndex, trail: Trail) {
        if !self.slots[index].is_up {
            return;
        }
        let requested = self.emit(self.id(index), trail, WorldFact::ShutdownRequested {});
        self.faults.add_impact(Some(fault), |impact| impact.asked += 1);
        self.slots[index].shutdown_faults.push(fault);
        self.deliver_after_faults(index, PendingInput::ShutDown(requested));
    }

    /// Schedules the restart of a terminated process if a fault requested its shutdown.
    pub(in crate::sim) fn schedule_restart(&mut self, index: ProcessIndex) {
        for fault in std::mem::take(&mut self.slots[index].shutdown_faults) {
            if let Some(lasts) = self.faults[fault].spec.lasts {
                self.schedule_fault(self.now.plus(lasts), FaultTask::Restart(fault, index));
            }
        }
    }

    /// Restarts a process after a controlled shutdown. The fault ends when all of its targets have restarted.
    pub(in crate::sim) fn restart_after_shutdown(&mut self, fault: FaultIndex, index: ProcessIndex) {
        let Some(victim) = self.faults[fault].victims.iter().copied().find(|victim| victim.index == index) else { return };
        // The broker may have crashed and lost data during its shutdown.
        if is_random(fault) && !self.may_restart(fault, Some(victim)) {
            return self.schedule_fault(self.now.plus(crate::sim::chaos::RETRY_INTERVAL), FaultTask::Restart(fault, index));
        }
        // Another fault may already have restarted the process.
        let is_down = !self.slots[index].is_up && self.slots.is_current(victim);
        let record = &mut self.faults[fault];
        record.returned += 1;
        record.is_over = record.returned == record.victims.len();
        let mut trail = Trail::NONE;
        if record.is_over {
            let target = if record.victims.len() == 1 { Some(self.slots[index].id) } else { None };
            let healed = self.emit(ProcessId::World, Trail::NONE, FaultFact::FaultHealed { fault, target });
            trail = Trail { cause: healed, ..Trail::NONE };
        }
        if is_down {
            self.restart(index, Some(fault), trail);
            self.faults.add_impact(Some(fault), |impact| impact.started += 1);
        }
    }

    /// Advances a rolling restart if its next step is due.
    pub(super) fn continue_rolling_restart(&mut self, fault: FaultIndex, trail: Trail) {
        let mut wait = CHECK_INTERVAL;
        match self.faults[fault].rolling.next_step(&self.slots, |slot| is_back(slot, &self.setup, &self.roles)) {
            RollingStep::ShutDown(index) => self.request_shutdown(fault, index, trail),
            RollingStep::Start(index) => {
                self.restart(index, Some(fault), trail);
                self.faults.add_impact(Some(fault), |impact| impact.started += 1);
            }
            RollingStep::Wait(time) => wait = time,
            RollingStep::End => {
                self.faults[fault].is_over = true;
                self.emit(ProcessId::World, trail, FaultFact::FaultHealed { fault, target: None });
                return;
            }
        }
        self.schedule_fault(self.now.plus(wait), FaultTask::ContinueRolling(fault));
    }
}
