//! Controlled shutdowns and rolling restarts.
//!
//! In a controlled shutdown, a process receives a shutdown request (SIGTERM) and is restarted some
//! time after it exits. A rolling restart shuts down one server at a time and waits for each server
//! to recover before moving on, as an operator would. A broker has recovered when it is unfenced
//! and back in the ISR of all its partitions. A controller has recovered when it has rejoined the
//! quorum.
//!
//! Invariant: a fault requests at most one shutdown per incarnation. A process that crashes before
//! completing its shutdown counts as shut down.

use std::collections::VecDeque;

use super::{FaultRecord, FaultTask, Faults};
use crate::env::SimEnv;
use crate::process::{Instance, ProcessIndex, Slot, Slots};
use tribunal_model::ids::ProcessId;
use tribunal_model::time::Duration;
use tribunal_scenario::internal::Effect;

/// The interval at which a rolling restart checks whether it can proceed.
pub(crate) const CHECK_INTERVAL: Duration = Duration::from_millis(10);

#[derive(Clone, Debug, Default)]
pub(crate) struct RollingRestart {
    remaining: VecDeque<ProcessIndex>,
    /// The incarnation that received the current shutdown request.
    current: Option<Instance>,
    /// The pause between restarting one server and shutting down the next server.
    pause: Duration,
}

/// The next action of a rolling restart.
pub(crate) enum RollingStep {
    ShutDown(ProcessIndex),
    Start(ProcessIndex),
    Wait(Duration),
    End,
}

impl RollingRestart {
    pub(super) fn new(servers: &[ProcessIndex], pause: Duration) -> Self {
        Self { remaining: servers.iter().copied().collect(), current: None, pause }
    }

    pub fn next_step(&mut self, slots: &Slots, env: &SimEnv) -> RollingStep {
        let Some(server) = self.current else {
            let Some(index) = self.remaining.pop_front() else { return RollingStep::End };
            self.current = Some(slots.instance(index));
            return RollingStep::ShutDown(index);
        };
        let slot = &slots[server.index];
        // The server has not restarted yet, so it is either still shutting down or already down.
        if slots.is_current(server) {
            return if slot.is_up {
                RollingStep::Wait(CHECK_INTERVAL)
            } else {
                RollingStep::Start(server.index)
            };
        }
        // Wait for the restarted server to recover, because having two servers down at once could
        // make partitions unavailable.
        if !has_recovered(slot, env) {
            return RollingStep::Wait(CHECK_INTERVAL);
        }
        self.current = None;
        RollingStep::Wait(self.pause)
    }
}

/// Returns whether a restarted server has recovered in all of its roles.
pub(crate) fn has_recovered(slot: &Slot, env: &SimEnv) -> bool {
    let is_controller_ready = slot.is_in_quorum || !env.setup.controllers.contains(&slot.id);
    let is_broker_ready = match slot.id {
        ProcessId::Broker(broker) => slot.is_unfenced && env.roles.is_in_sync(broker),
        ProcessId::World | ProcessId::Controller(_) | ProcessId::Client(_) => true,
    };
    slot.is_up && is_controller_ready && is_broker_ready
}

impl Faults {
    /// Schedules the restart of a terminated process if a fault requested its shutdown.
    pub fn schedule_restarts(&self, slot: &mut Slot, env: &mut SimEnv) {
        for fault in std::mem::take(&mut slot.shutdown_faults) {
            if let Some(duration) = self[fault].spec.lasts {
                env.schedule_fault(env.now.plus(duration), FaultTask::Restart(fault, slot.index));
            }
        }
    }

    /// Stops each temporary shutdown from waiting for the targets that were already down when it
    /// began, because it never restarts them.
    pub fn skip_absent_targets(&mut self, slots: &Slots, env: &mut SimEnv) {
        let active = self.records.iter().filter(|(_, record)| {
            record.spec.action.effect == Effect::ShutDown
                && record.spec.lasts.is_some()
                && record.injected_at.is_some()
                && !record.has_ended
        });
        for fault in Vec::from_iter(active.map(|(fault, _)| *fault)) {
            let is_pending = |victim: &&Instance| {
                slots[victim.index].shutdown_faults.contains(&fault)
                    || env
                        .queue
                        .fault_tasks()
                        .any(|it| it == FaultTask::Restart(fault, victim.index))
            };
            let record = &mut self[fault];
            let pending = record.victims.iter().filter(is_pending).count();
            record.restarted = record.victims.len() - pending;
            if pending == 0 {
                env.schedule_fault(env.now.plus(Duration(1)), FaultTask::Heal(fault));
            }
        }
    }
}

impl FaultRecord {
    /// Counts a target that restarts after its controlled shutdown. The fault is over when all of
    /// its targets have restarted.
    pub fn record_restart(&mut self) {
        self.restarted += 1;
        self.has_ended = self.restarted == self.victims.len();
    }
}
