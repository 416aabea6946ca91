//! Random fault injection, limited to the failures that Kafka is designed to survive.
//!
//! A random crash happens either immediately or while the target process is handling its next input. When the process restarts, the
//! simulator decides which data its disk lost in the crash. No random fault outlasts the `[chaos]` period, except that a controlled
//! shutdown takes as long as it needs.
//!
//! Invariant: the time, kind, target and duration of a random fault are all determined by named random choices. Every random fault
//! can therefore be rewritten as a scripted fault.
//!
//! The submodules only read the simulation state, and this file applies their decisions.
//!
//! * `bounds` decides which faults can be injected into each process without violating a guarantee.
//! * `draw` generates one random fault within those limits.
//! * `orders` generates random operator commands.
//! * `describe` formats a random fault as one line of text.

mod bounds;
mod describe;
mod draw;
mod orders;

use std::sync::Arc;

use self::bounds::{Bounds, Restart};
use self::draw::{Draw, Drawn};
use super::faults::{FaultTask, is_random};
use super::process::{Instance, PendingInput, ProcessIndex, worse};
use super::world::World;
use crate::choice::{ChoiceKind, Choices, Odds, Subject};
use crate::context::Command;
use crate::event::{CrashKind, DiskFault, FaultFact, FaultIndex};
use crate::ids::{ProcessId, VoterKey};
use crate::protocol::{AddRaftVoterRequest, RemoveRaftVoterRequest, Request};
use crate::scenario::{Chaos, ChaosKind};
use crate::time::{Duration, Instant, Trail};

/// How long the admin client keeps retrying a command.
const ADMIN_PATIENCE: Duration = Duration::from_secs(60);
/// How often the simulator checks whether a crashed process may restart.
pub(super) const RETRY_INTERVAL: Duration = Duration::from_millis(10);
/// The maximum number of effects, such as sending a message, that a process performs before a random crash takes place.
const CRASH_POINTS: u64 = 6;
/// The state of random fault injection. The state of each disk is stored separately, in the process's `Slot`.
#[derive(Clone, Debug, Default)]
pub(super) struct RandomFaults {
    /// The voters that are being removed by admin commands. Each voter is paired with the time at which the admin client stops
    /// retrying the removal.
    removed_voters: Vec<(VoterKey, Instant)>,
}

impl RandomFaults {
    /// Tracks a command that was sent to the admin client.
    fn note_order(&mut self, command: &Command, now: Instant) {
        if let Command::Ask(Request::RemoveRaftVoter(request)) = command {
            self.removed_voters.retain(|(_, until)| *until > now);
            self.removed_voters.push((request.voter, now.plus(ADMIN_PATIENCE)));
        }
    }
}

/// Chooses how many effects (such as message sends) a process performs for its next input before crashing. A result of 0
/// means that the process crashes immediately.
pub(super) fn draw_crash_point(choices: &mut Choices, victim: ProcessId) -> u32 {
    let subject = Subject::of(victim);
    let point = choices.choose(ChoiceKind::CrashPoint, subject, Odds::Range { low: 0, high: CRASH_POINTS, quiet: 0 });
    u32::try_from(point).expect("a crash point fits in a u32")
}

/// Returns how many effects a process performs before a scripted crash. The result is 0 unless the scenario pins this choice.
pub(super) fn pinned_crash_point(choices: &mut Choices, victim: ProcessId) -> u32 {
    let subject = Subject::of(victim);
    let (_, nth) = choices.choose_counted(ChoiceKind::CrashPoint, subject, Odds::one_of(1));
    let pinned = choices.pinned(ChoiceKind::CrashPoint, subject, nth).unwrap_or(0);
    u32::try_from(pinned.min(CRASH_POINTS)).expect("a crash point fits in a u32")
}

impl World {
    /// Returns the current limits on random faults.
    pub(super) fn bounds(&self) -> Bounds<'_> {
        Bounds { setup: &self.setup, slots: &self.slots, roles: &self.roles, chaos: &self.chaos, now: self.now }
    }

    /// Generates and injects a random fault, and schedules the next random fault.
    pub(super) fn draw_fault(&mut self) {
        let Some(chaos) = self.setup.chaos.clone().filter(|_| self.faults.may_add_random()) else { return };
        // Schedule the next fault first, so that the sequence continues even if this fault has no eligible target.
        self.schedule_random_fault(&chaos, self.now);
        // Calling `self.bounds()` would also borrow `self.choices`, so construct `Bounds` directly.
        let bounds = Bounds { setup: &self.setup, slots: &self.slots, roles: &self.roles, chaos: &self.chaos, now: self.now };
        match (Draw { bounds, choices: &mut self.choices }).fault(&chaos) {
            None => {}
            Some(Drawn::Misses(spec)) => {
                let fault = self.faults.add_random(spec);
                self.faults.add_impact(Some(fault), |impact| impact.was_missed = true);
                self.emit(ProcessId::World, Trail::NONE, FaultFact::FaultMissed { fault });
            }
            Some(Drawn::Strikes(spec)) => {
                let text = spec.text.clone().into();
                let fault = self.faults.add_random(spec);
                self.emit(ProcessId::World, Trail::NONE, FaultFact::FaultDrawn { fault, text });
                self.run_fault_task(FaultTask::Strike(fault));
            }
        }
    }

    /// Schedules the next random fault, unless it would fall after the end of the `[chaos]` period.
    pub(super) fn schedule_random_fault(&mut self, chaos: &Chaos, from: Instant) {
        let mean = chaos.every.0.max(1);
        let odds = Odds::Range { low: mean / 2, high: mean + mean / 2, quiet: mean };
        let gap = self.choices.choose(ChoiceKind::FaultTime, Subject::default(), odds);
        let at = from.plus(Duration(gap.max(1)));
        if at < chaos.until {
            self.schedule_fault(at, FaultTask::Draw);
        }
    }

    /// Returns whether a random fault of this kind can be injected into the process now.
    #[must_use]
    pub fn may_be_struck(&self, process: ProcessId, kind: ChaosKind) -> bool {
        self.bounds().may_strike(kind, self.index_of(process))
    }

    /// Returns whether the target of a random fault may restart now. If the target holds the last reliable replica of a partition,
    /// the lost data is restored to its disk.
    pub(super) fn may_restart(&mut self, fault: FaultIndex, victim: Option<Instance>) -> bool {
        let Some(victim) = victim else { return true };
        let slot = &self.slots[victim.index];
        let ProcessId::Broker(broker) = slot.id else { return true };
        if slot.is_up || !self.slots.is_current(victim) || slot.last_crash == CrashKind::Process || !is_random(fault) {
            return true;
        }
        match self.bounds().restart_of(broker) {
            Restart::Now => true,
            Restart::Later => false,
            Restart::WithoutLoss => {
                let slot = &mut self.slots[victim.index];
                slot.last_crash = CrashKind::Process;
                Arc::make_mut(&mut slot.disk).make_whole();
                if let Some(disk_fault) = slot.disk_fault {
                    self.end_disk_fault(disk_fault.fault, victim.index);
                }
                self.faults.add_impact(Some(fault), |impact| impact.was_spared = true);
                self.emit(ProcessId::World, Trail::NONE, FaultFact::FaultSpared { fault, target: ProcessId::Broker(broker) });
                true
            }
        }
    }

    /// Notes that a server's disk may have lost data, because a fault has affected a disk call.
    pub(super) fn suspect_disk(&mut self, index: ProcessIndex, fault: FaultIndex, struck: DiskFault) {
        let loss = self.bounds().worst_loss(index, struck);
        if !is_random(fault) || loss == CrashKind::Process {
            return;
        }
        let slot = &mut self.slots[index];
        slot.suspected_loss = Some(slot.suspected_loss.map_or(loss, |old| worse(old, loss)));
    }

    /// When a random disk fault ends, powers off the servers whose disks may have lost data because of that fault.
    pub(super) fn retire_disks(&mut self, fault: FaultIndex, victims: &[Instance]) {
        for victim in victims.iter().copied() {
            self.end_disk_fault(fault, victim.index);
            let slot = &self.slots[victim.index];
            if slot.is_up && self.slots.is_current(victim) && slot.suspected_loss.is_some() {
                self.crash(victim.index, CrashKind::Power, Some(fault), Trail::NONE);
            }
        }
    }

    /// Sends a command to the admin client on behalf of a fault.
    pub(super) fn give_order(&mut self, fault: FaultIndex, command: Command) {
        self.order(command);
        self.faults.add_impact(Some(fault), |impact| impact.orders += 1);
    }

    fn order(&mut self, command: Command) {
        self.chaos.note_order(&command, self.now);
        let admin = self.setup.admin();
        if self.slots[admin].is_up {
            self.deliver_after_faults(admin, PendingInput::Command(command));
        }
    }

    /// Replaces a voter that restarted with a new disk. The disk has a new directory ID, so the quorum treats the server as a
    /// different voter (KIP-853).
    pub(super) fn replace_voter(&mut self, index: ProcessIndex) {
        let process = self.id(index);
        let lost = self.roles.voters().iter().find(|key| key.voter == process).copied();
        // Without directory IDs, the quorum treats the server as the same voter despite the new disk.
        let Some(lost) = lost.filter(|key| key.directory.is_some()) else { return };
        // Remove the old voter first, because the quorum rejects a second voter with the same node ID (DUPLICATE_VOTER).
        self.order(Command::Ask(RemoveRaftVoterRequest { voter: lost }.into()));
        self.order(Command::Ask(AddRaftVoterRequest { voter: self.bounds().key_of(process) }.into()));
    }
}
