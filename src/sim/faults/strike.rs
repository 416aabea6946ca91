//! What the world does when a fault strikes and when it ends. `lifecycle`, `links`, `answers`, `disks` and `shutdown` have the details.
//!
//! A role is resolved when its fault strikes, from the newest committed metadata. The fault then holds those processes, in that
//! incarnation, until it ends.
//!
//! Invariant: every fault emits an event when it strikes and when it ends, and its record counts what it did.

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

    /// Schedules the faults that have been waiting for this event.
    pub(in crate::sim) fn trigger_faults(&mut self, index: ProcessIndex, at: Instant, fact: &Fact) {
        for due in self.faults.triggers.observe(index, self.slots[index].id, at, fact, &self.roles) {
            // The turn that emitted the event is already over at this instant, so the fault strikes 1 µs later at the earliest.
            self.schedule_fault(self.now.plus(due.delay.max(Duration(1))), FaultTask::Strike(due.fault));
        }
    }

    /// Whom the targets of faults match at present.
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
        // Both are resolved before anything changes: a crash below may move a role that the fault names.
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
        // After a controlled shutdown `lasts` counts from the end of each process, see `schedule_restart`.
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
            // These strike links.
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
            // A disk fault outlives its server: it holds whichever incarnation uses the disk now.
            victims.iter_mut().for_each(|victim| *victim = self.slots.instance(victim.index));
        }
        let keeps_victims_down = matches!(spec.action, FaultAction::Crash { .. } | FaultAction::Disk { .. });
        if keeps_victims_down && is_random(fault) {
            self.retire_disks(fault, &victims);
            // While committed metadata counts the lost copies as in sync, the server stays down, see `chaos::bounds`.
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
            // If another fault has restarted the process meanwhile, this one must not act on the new incarnation.
            let is_current = self.slots.is_current(victim);
            match &spec.action {
                FaultAction::Crash { .. } if is_current && !is_up => {
                    self.faults.add_impact(Some(fault), |impact| impact.stopped = impact.stopped.plus(span));
                    self.restart(index, Some(fault), trail);
                }
                FaultAction::Crash { .. } => {
                    // The process had no turn in all this time, so the crash has not happened and must not happen later.
                    let slot = &mut self.slots[index];
                    slot.pending_crash = slot.pending_crash.filter(|crash| crash.fault != fault);
                }
                FaultAction::Pause { .. } if is_current && is_up => {
                    self.faults.add_impact(Some(fault), |impact| impact.stopped = impact.stopped.plus(span));
                    self.resume(index, trail);
                }
                // Clocks belong to the machine, so it does not matter which incarnation runs now, or whether one does.
                FaultAction::ClockJump { by_us, .. } => self.jump_clock(index, by_us.saturating_neg(), None, trail),
                FaultAction::ClockDrift { .. } => self.drift_clock(index, self.setup.first_drift(index), None, trail),
                FaultAction::Disk { .. } => {
                    self.end_disk_fault(fault, index);
                    // A broker halts when its disk fails. After a random fault it is restarted; a scenario scripts that itself.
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

    /// Mends the links of a fault. False if it had struck none, or they were whole already.
    fn end_link_fault(&mut self, fault: FaultIndex, trail: Trail) -> bool {
        let Some(ended) = self.network.faults.end(fault) else { return false };
        if ended.effect == LinkEffect::Cut {
            for (from, to) in ended.links() {
                self.emit(ProcessId::World, trail, FaultFact::LinkHealed { fault, from: self.id(from), to: self.id(to) });
            }
        }
        true
    }

    /// Cuts the links of a fault that comes and goes, or mends them.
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
        // Deadlines are on the process's own clock, so they come at another true time now.
        self.set_deadline_timer(index, self.now);
    }

    /// Crashes a process: at once, or, if the fault is random, perhaps in the middle of its next turn.
    fn begin_crash(&mut self, fault: FaultIndex, index: ProcessIndex, kind: CrashKind, trail: Trail) {
        // A scripted crash happens exactly at its time, unless a choice is pinned.
        let draw = if is_random(fault) { draw_crash_point } else { pinned_crash_point };
        let last_effect = draw(&mut self.choices, self.slots[index].id);
        if last_effect == 0 || !self.slots[index].is_up {
            return self.crash(index, kind, Some(fault), trail);
        }
        self.slots[index].pending_crash = Some(PendingCrash { fault, kind, last_effect });
    }
}
