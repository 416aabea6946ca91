//! Random faults, within what Kafka promises to survive.
//!
//! * `bounds`: which faults may strike which process now, so that every promise still holds.
//! * `draw`: one random fault within them. `orders`: random commands of an operator. `describe`: a random fault in one line.
//!
//! These parts only read the world. What it does with their answers stands here.
//!
//! A crash happens at once or in the middle of the victim's next turn. What a disk loses is drawn when the machine restarts. No
//! random fault lasts beyond the end of `[chaos]`, except that a controlled shutdown takes as long as it needs.
//!
//! Invariant: the time, the kind, the victim and the duration are choices, so each random fault can be written as a scripted one.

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

/// How long the admin client repeats a command that nobody carries out.
const ADMIN_PATIENCE: Duration = Duration::from_secs(60);
/// How often a process that may not restart yet is checked again.
pub(super) const RETRY_INTERVAL: Duration = Duration::from_millis(10);
/// A random crash happens at once or after one of this many effects of the victim's next turn.
const CRASH_POINTS: u64 = 6;
/// What random faults remember, besides what the slot of each process says about its disk.
#[derive(Clone, Debug, Default)]
pub(super) struct RandomFaults {
    /// Voters that a command removes, and until when the admin client repeats it.
    removed_voters: Vec<(VoterKey, Instant)>,
}

impl RandomFaults {
    /// The admin client gets a command.
    fn note_order(&mut self, command: &Command, now: Instant) {
        if let Command::Ask(Request::RemoveRaftVoter(request)) = command {
            self.removed_voters.retain(|(_, until)| *until > now);
            self.removed_voters.push((request.voter, now.plus(ADMIN_PATIENCE)));
        }
    }
}

/// The last effect of its next turn that a crashing process still has; 0: it crashes at once.
pub(super) fn draw_crash_point(choices: &mut Choices, victim: ProcessId) -> u32 {
    let subject = Subject::of(victim);
    let point = choices.choose(ChoiceKind::CrashPoint, subject, Odds::Range { low: 0, high: CRASH_POINTS, quiet: 0 });
    u32::try_from(point).expect("there are few crash points")
}

/// The same for a scripted crash: 0, unless it is pinned.
pub(super) fn pinned_crash_point(choices: &mut Choices, victim: ProcessId) -> u32 {
    let subject = Subject::of(victim);
    let (_, nth) = choices.choose_counted(ChoiceKind::CrashPoint, subject, Odds::one_of(1));
    let pinned = choices.pinned(ChoiceKind::CrashPoint, subject, nth).unwrap_or(0);
    u32::try_from(pinned.min(CRASH_POINTS)).expect("there are few crash points")
}

impl World {
    /// What random faults may do now.
    pub(super) fn bounds(&self) -> Bounds<'_> {
        Bounds { setup: &self.setup, slots: &self.slots, roles: &self.roles, chaos: &self.chaos, now: self.now }
    }

    /// Draws a random fault, lets it strike, and schedules the next.
    pub(super) fn draw_fault(&mut self) {
        let Some(chaos) = self.setup.chaos.clone().filter(|_| self.faults.may_add_random()) else { return };
        // First, since a draw without a victim must not end the series.
        self.schedule_random_fault(&chaos, self.now);
        // Not `self.bounds()`, which would borrow the choices as well.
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

    /// Schedules the next random fault, unless `[chaos]` is over by then.
    pub(super) fn schedule_random_fault(&mut self, chaos: &Chaos, from: Instant) {
        let mean = chaos.every.0.max(1);
        let odds = Odds::Range { low: mean / 2, high: mean + mean / 2, quiet: mean };
        let gap = self.choices.choose(ChoiceKind::FaultTime, Subject::default(), odds);
        let at = from.plus(Duration(gap.max(1)));
        if at < chaos.until {
            self.schedule_fault(at, FaultTask::Draw);
        }
    }

    /// Whether a random fault of this kind may strike a process now.
    #[must_use]
    pub fn may_be_struck(&self, process: ProcessId, kind: ChaosKind) -> bool {
        self.bounds().may_strike(kind, self.index_of(process))
    }

    /// Whether the victim of a random fault may restart now. Undoes the losses of its disk if it has the last copy of a partition.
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

    /// Notes that a fault has struck a call of this server's disk.
    pub(super) fn suspect_disk(&mut self, index: ProcessIndex, fault: FaultIndex, struck: DiskFault) {
        let loss = self.bounds().worst_loss(index, struck);
        if !is_random(fault) || loss == CrashKind::Process {
            return;
        }
        let slot = &mut self.slots[index];
        slot.suspected_loss = Some(slot.suspected_loss.map_or(loss, |old| worse(old, loss)));
    }

    /// At the end of a random fault, turns off the machines whose disks it has struck.
    pub(super) fn retire_disks(&mut self, fault: FaultIndex, victims: &[Instance]) {
        for victim in victims.iter().copied() {
            self.end_disk_fault(fault, victim.index);
            let slot = &self.slots[victim.index];
            if slot.is_up && self.slots.is_current(victim) && slot.suspected_loss.is_some() {
                self.crash(victim.index, CrashKind::Power, Some(fault), Trail::NONE);
            }
        }
    }

    /// Gives the admin client a command.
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

    /// Replaces a voter that restarted with a new disk. Its directory id is new, so the quorum counts it as another voter
    /// (KIP-853).
    pub(super) fn replace_voter(&mut self, index: ProcessIndex) {
        let process = self.id(index);
        let lost = self.roles.voters().iter().find(|key| key.voter == process).copied();
        // Without directory ids the quorum takes the server with its new disk for the same voter.
        let Some(lost) = lost.filter(|key| key.directory.is_some()) else { return };
        // Removed first: the quorum refuses a second voter with the same server id (DUPLICATE_VOTER).
        self.order(Command::Ask(RemoveRaftVoterRequest { voter: lost }.into()));
        self.order(Command::Ask(AddRaftVoterRequest { voter: self.bounds().key_of(process) }.into()));
    }
}
