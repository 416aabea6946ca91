//! Starts and ends faults.
//!
//! If a fault targets a role, the role is resolved against the latest committed metadata when the fault is injected. The fault then
//! stays bound to those process incarnations until it ends. The individual kinds of faults are implemented in `lifecycle`, `links`,
//! `answers`, `disks` and `shutdown`.
//!
//! Invariant: every fault emits an event when it starts and when it ends, and its impact is recorded.

use std::sync::Arc;

use super::disks::DiskFaultSpec;
use super::links::{LinkEffect, LinkFault};
use super::shutdown::RollingRestart;
use super::targets::Targets;
use super::{FaultRecord, FaultTask, is_random};
use crate::event::{CrashKind, Fact, FaultFact, FaultIndex, WorldFact};
use crate::ids::ProcessId;
use crate::scenario::{FaultAction, FaultSpec, When};
use crate::sim::chaos::{RETRY_INTERVAL, draw_crash_point, pinned_crash_point};
use crate::sim::process::{PendingCrash, ProcessIndex};
use crate::sim::world::World;
use crate::time::{Duration, Instant, Trail};

impl World {
    /// Adds a scripted fault.
    pub(in crate::sim) fn add_fault(&mut self, spec: FaultSpec) -> FaultIndex {
        let at = if let When::At(at) = spec.when { Some(at) } else { None };
        let fault = self.faults.add(spec);
        if let Some(at) = at {
            self.schedule_fault(at, FaultTask::Strike(fault));
        }
        fault
    }

    /// Schedules the faults triggered by this event.
    pub(in crate::sim) fn trigger_faults(&mut self, index: ProcessIndex, at: Instant, fact: &Fact) {
        for due in self.faults.triggers.observe(index, self.slots[index].id, at, fact, &self.roles) {
            // The process that emitted the triggering event has already run at this instant, so the fault fires at least 1 µs
            // later.
            self.schedule_fault(self.now.plus(due.delay.max(Duration(1))), FaultTask::Strike(due.fault));
        }
    }

    /// Returns a resolver that maps fault targets to the processes that currently match them.
    pub(crate) fn targets(&self) -> Targets<'_> {
        Targets { setup: &self.setup, roles: &self.roles }
    }

    pub(in crate::sim) fn schedule_fault(&mut self, at: Instant, task: FaultTask) {
        self.queue.push_fault(at, task.order(), task);
    }

    pub(in crate::sim) fn run_fault_task(&mut self, task: FaultTask) {
        match task {
            FaultTask::Strike(fault) => self.strike(fault),
            FaultTask::Heal(fault) => self.heal(fault),
            FaultTask::Restart(fault, index) => self.restart_after_shutdown(fault, index),
            FaultTask::Flap(fault) => self.flap(fault),
            FaultTask::ContinueRolling(fault) => self.continue_rolling_restart(fault, Trail::NONE),
            FaultTask::Expire(number) => self.expire_certificate(number),
            FaultTask::Token(number) => self.update_token(number),
            FaultTask::Draw => self.draw_fault(),
            FaultTask::Retransmit(connection, way) => self.retransmit(connection, way),
            FaultTask::Connect(connection) => self.connect_again(connection),
            FaultTask::Answer(connection) => self.send_late_answer(connection),
        }
    }

    fn strike(&mut self, fault: FaultIndex) {
        let spec = Arc::clone(&self.faults[fault].spec);
        if self.targets().has_no_target(&spec.action) {
            self.faults.add_impact(Some(fault), |impact| impact.was_missed = true);
            self.emit(ProcessId::World, Trail::NONE, FaultFact::FaultMissed { fault });
            return;
        }
        // Resolve the affected processes and links before changing anything, because a crash could change which process has a
        // targeted role.
        let targets = self.targets().resolve_all(spec.action.victims());
        let link_fault = self.targets().link_fault(fault, &spec.action);
        let target = if let [only] = targets.as_slice() { Some(self.id(*only)) } else { None };
        let struck = self.emit(ProcessId::World, Trail::NONE, FaultFact::FaultStruck { fault, target });
        let record = &mut self.faults[fault];
        record.struck = Some(self.now);
        record.victims = targets.iter().map(|index| self.slots.instance(*index)).collect();
        let trail = Trail { cause: struck, ..Trail::NONE };
        match &spec.action {
            FaultAction::RollingRestart { between, .. } => {
                record.rolling = RollingRestart::new(targets, *between);
                return self.continue_rolling_restart(fault, trail);
            }
            FaultAction::Security(action) => self.begin_security_fault(fault, action, trail),
            FaultAction::Order(command) => self.give_order(fault, command.clone()),
            FaultAction::Answer(answer) => self.network.answers.begin(fault, answer),
            action => targets.into_iter().for_each(|index| self.strike_process(fault, index, action, trail)),
        }
        if let Some(link_fault) = link_fault {
            self.begin_link_fault(link_fault, trail);
        }
        if let FaultAction::Flap { every, .. } = &spec.action {
            self.schedule_fault(self.now.plus(*every), FaultTask::Flap(fault));
        }
        // For a controlled shutdown, `lasts` is measured from the exit of each process (see `schedule_restart`).
        let lasts = spec.lasts.filter(|_| !matches!(spec.action, FaultAction::ShutDown { .. }));
        if let Some(lasts) = lasts {
            self.schedule_fault(self.now.plus(lasts), FaultTask::Heal(fault));
        }
    }

    fn strike_process(&mut self, fault: FaultIndex, index: ProcessIndex, action: &FaultAction, trail: Trail) {
        match action {
            FaultAction::Crash { kind, .. } => self.begin_crash(fault, index, *kind, trail),
            FaultAction::Restart { .. } => {
                if !self.slots[index].is_up {
                    self.restart(index, Some(fault), trail);
                    self.faults.add_impact(Some(fault), |impact| impact.started += 1);
                }
            }
            FaultAction::Pause { .. } => self.pause(index, trail),
            FaultAction::ClockJump { by_us, .. } => self.jump_clock(index, *by_us, Some(fault), trail),
            FaultAction::ClockDrift { ppm, .. } => self.drift_clock(index, *ppm, Some(fault), trail),
            FaultAction::ShutDown { .. } => self.request_shutdown(fault, index, trail),
            FaultAction::Disk { fault: kind, file, times, stall, .. } => {
                let spec = DiskFaultSpec { kind: *kind, file: file.as_ref(), times: *times, stall: *stall };
                self.begin_disk_fault(fault, index, spec);
            }
            FaultAction::LoseFile { file, .. } => self.lose_files(fault, index, file, trail),
            FaultAction::RollingRestart { .. } | FaultAction::Order(_) | FaultAction::Answer(_) | FaultAction::Security(_) => {}
            // These faults affect links rather than processes.
            FaultAction::Cut { .. }
            | FaultAction::Flap { .. }
            | FaultAction::Loss { .. }
            | FaultAction::Delay { .. }
            | FaultAction::Jitter { .. }
            | FaultAction::Duplicate { .. } => {}
        }
    }

    fn heal(&mut self, fault: FaultIndex) {
        let FaultRecord { spec, victims, struck, .. } = &self.faults[fault];
        let (spec, mut victims, struck) = (Arc::clone(spec), victims.clone(), *struck);
        if let FaultAction::Disk { .. } = spec.action {
            // A disk fault survives restarts, so it applies to whichever incarnation is using the disk now.
            victims.iter_mut().for_each(|victim| *victim = self.slots.instance(victim.index));
        }
        let keeps_victims_down = matches!(spec.action, FaultAction::Crash { .. } | FaultAction::Disk { .. });
        if keeps_victims_down && is_random(fault) {
            self.retire_disks(fault, &victims);
            // Keep the server down while its lost replicas are still in sync according to the committed metadata (see
            // `chaos::bounds`).
            if !self.may_restart(fault, victims.first().copied()) {
                return self.schedule_fault(self.now.plus(RETRY_INTERVAL), FaultTask::Heal(fault));
            }
        }
        self.faults[fault].is_over = true;
        let target = if let [only] = victims.as_slice() { Some(self.id(only.index)) } else { None };
        let healed = self.emit(ProcessId::World, Trail::NONE, FaultFact::FaultHealed { fault, target });
        let trail = Trail { cause: healed, ..Trail::NONE };
        let span = self.now.since(struck.unwrap_or(self.now));
        for victim in victims {
            let index = victim.index;
            let is_up = self.slots[index].is_up;
            // If another fault has restarted the process in the meantime, this fault must not affect the new incarnation.
            let is_current = self.slots.is_current(victim);
            match &spec.action {
                FaultAction::Crash { .. } if is_current && !is_up => {
                    self.faults.add_impact(Some(fault), |impact| impact.stopped = impact.stopped.plus(span));
                    self.restart(index, Some(fault), trail);
                }
                FaultAction::Crash { .. } => {
                    // If the process handled no input during the fault, its crash is still pending and must be canceled.
                    let slot = &mut self.slots[index];
                    slot.pending_crash = slot.pending_crash.filter(|crash| crash.fault != fault);
                }
                FaultAction::Pause { .. } if is_current && is_up => {
                    self.faults.add_impact(Some(fault), |impact| impact.stopped = impact.stopped.plus(span));
                    self.resume(index, trail);
                }
                // Clocks belong to the hardware, so restore them even if the process has restarted or is down.
                FaultAction::ClockJump { by_us, .. } => self.jump_clock(index, by_us.saturating_neg(), None, trail),
                FaultAction::ClockDrift { .. } => self.drift_clock(index, self.setup.first_drift(index), None, trail),
                FaultAction::Disk { .. } => {
                    self.end_disk_fault(fault, index);
                    // A broker halts when its disk fails. After a random disk fault, the simulator restarts the broker
                    // automatically. After a scripted disk fault, the scenario must restart the broker.
                    if is_random(fault) && !is_up && !self.faults.holds_down(self.slots.instance(index)) {
                        self.restart(index, Some(fault), trail);
                    }
                }
                _ => {}
            }
        }
        self.end_link_fault(fault, trail);
        if let FaultAction::Security(action) = &spec.action {
            self.end_security_fault(fault, action);
        }
        if let FaultAction::Answer(_) = &spec.action {
            self.network.answers.end(fault);
        }
    }

    /// Repairs the links affected by a fault. Returns `false` if the fault is not currently affecting any links.
    fn end_link_fault(&mut self, fault: FaultIndex, trail: Trail) -> bool {
        let Some(ended) = self.network.faults.end(fault) else { return false };
        if ended.effect == LinkEffect::Cut {
            for (from, to) in ended.links() {
                self.emit(ProcessId::World, trail, FaultFact::LinkHealed { fault, from: self.id(from), to: self.id(to) });
            }
        }
        true
    }

    /// Toggles the links of a flapping fault between failed and healthy.
    fn flap(&mut self, fault: FaultIndex) {
        let spec = Arc::clone(&self.faults[fault].spec);
        let FaultAction::Flap { every, .. } = &spec.action else { return };
        if self.faults[fault].is_over {
            return;
        }
        if !self.end_link_fault(fault, Trail::NONE)
            && let Some(link_fault) = self.targets().link_fault(fault, &spec.action)
        {
            self.begin_link_fault(link_fault, Trail::NONE);
        }
        self.schedule_fault(self.now.plus(*every), FaultTask::Flap(fault));
    }

    fn begin_link_fault(&mut self, link_fault: LinkFault, trail: Trail) {
        if link_fault.effect == LinkEffect::Cut {
            for (from, to) in link_fault.links() {
                let fact = FaultFact::LinkCut { fault: link_fault.fault, from: self.id(from), to: self.id(to) };
                self.emit(ProcessId::World, trail, fact);
            }
        }
        self.network.faults.begin(link_fault);
    }

    fn jump_clock(&mut self, index: ProcessIndex, by_us: i64, fault: Option<FaultIndex>, trail: Trail) {
        let slot = &mut self.slots[index];
        slot.clock.jump(by_us);
        slot.clock_fault = fault;
        self.emit(self.id(index), trail, WorldFact::ClockJumped { by_us });
    }

    fn drift_clock(&mut self, index: ProcessIndex, drift_ppm: i32, fault: Option<FaultIndex>, trail: Trail) {
        let slot = &mut self.slots[index];
        slot.clock.drift(self.now, drift_ppm);
        slot.clock_fault = fault;
        let offset_us = slot.clock.offset_us(self.now);
        self.emit(self.id(index), trail, WorldFact::ClockSet { offset_us, drift_ppm });
        // Deadlines use the process's local clock, so a change in drift moves them in global simulated time.
        self.set_deadline_timer(index, self.now);
    }

    /// Crashes a process. A random fault may postpone the crash until the process is partway through handling its next input.
    fn begin_crash(&mut self, fault: FaultIndex, index: ProcessIndex, kind: CrashKind, trail: Trail) {
        // A scripted crash happens exactly at its scheduled time, unless a pinned choice postpones it.
        let draw = if is_random(fault) { draw_crash_point } else { pinned_crash_point };
        let last_effect = draw(&mut self.choices, self.slots[index].id);
        if last_effect == 0 || !self.slots[index].is_up {
            return self.crash(index, kind, Some(fault), trail);
        }
        self.slots[index].pending_crash = Some(PendingCrash { fault, kind, last_effect });
    }
}
