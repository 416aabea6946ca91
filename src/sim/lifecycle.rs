//! Starts, crashes, restarts, pauses and resumes processes, and creates a [`Turn`] for each input that a process handles.
//!
//! A running process is *free*, *busy* (still handling its last input) or *paused*. A busy or paused process queues its inputs in
//! its inbox, in arrival order. A crash discards the state machine, the inbox and any unapplied effects, but the disk and the clock
//! survive.
//!
//! Invariant: every start has a unique incarnation number, and an input meant for one incarnation never reaches another
//! incarnation.

use std::sync::Arc;

use super::disk::{PowerLuck, SimDisk};
use super::faults::is_random;
use super::network::Flight;
use super::process::{PendingInput, ProcessIndex, worse};
use super::queue::Timer;
use super::world::{ProcessChange, Turn, World};
use crate::choice::{ChoiceKind, Choices, Odds, Subject};
use crate::context::{Command, Effect, Input, Message, Moment};
use crate::event::canonical::Field;
use crate::event::{CrashKind, DropReason, FaultIndex, WorldFact};
use crate::files::{FilePath, Folder};
use crate::ids::ProcessId;
use crate::time::{Instant, Trail};

impl World {
    /// Starts a process that is down.
    pub(super) fn start(&mut self, index: ProcessIndex, trail: Trail) {
        assert!(!self.slots[index].is_up, "cannot start a process that is already running");
        let process = self.keeps_processes.then(|| Arc::new(self.setup.build(index)));
        self.slots[index].start(process, self.now);
        let incarnation = self.slots[index].incarnation;
        let started = self.emit(self.id(index), trail, WorldFact::ProcessStarted { incarnation });
        // Go through the event queue, so that the process runs only after all faults scheduled for this instant.
        self.slots[index].inbox.push_back(PendingInput::Started(started));
        self.queue.set(index, Timer::TurnEnd, self.now);
        self.note_process_change(ProcessChange::Started(index));
    }

    /// Crashes a process. If the process is already down, the crash can still destroy its disk or its unsynced data.
    pub(super) fn crash(&mut self, index: ProcessIndex, kind: CrashKind, fault: Option<FaultIndex>, trail: Trail) {
        let slot = &mut self.slots[index];
        if !slot.is_up {
            slot.last_crash = worse(slot.last_crash, kind);
            return;
        }
        let incarnation = slot.incarnation;
        self.emit(self.id(index), trail, WorldFact::ProcessCrashed { incarnation, kind });
        self.faults.add_impact(fault, |impact| impact.killed += 1);
        self.end_process(index, kind);
    }

    /// Terminates a process that exits on its own, either with a fatal error or after a controlled shutdown.
    pub(super) fn exit(&mut self, index: ProcessIndex, error: Option<String>, trail: Trail) {
        let incarnation = self.slots[index].incarnation;
        let fact = match error {
            Some(why) => WorldFact::ProcessHalted { incarnation, why: Arc::new(why) },
            None => WorldFact::ProcessStopped { incarnation },
        };
        self.emit(self.id(index), trail, fact);
        self.end_process(index, CrashKind::Process);
    }

    fn end_process(&mut self, index: ProcessIndex, kind: CrashKind) {
        let (effects, inbox) = self.slots[index].end(kind);
        self.queue.clear(index, Timer::TurnEnd);
        self.queue.clear(index, Timer::Deadline);
        // The trace already shows the process's pending messages as sent, so it must also show that they were dropped.
        for effect in &effects {
            if let Effect::Send(outgoing) = effect {
                self.drop_unsent(index, outgoing);
            }
        }
        self.drop_late_answers(index);
        for input in inbox {
            if let PendingInput::Message(flight) = input {
                self.drop_message(&flight, DropReason::DeadPeer, None);
            }
        }
        for flight in self.network.take_unread(index, None) {
            self.drop_message(&flight, DropReason::DeadPeer, None);
        }
        self.discard_held_of(index, kind);
        // Close the process's own connections before sending resets. A server in combined mode connects to itself, and must not
        // send itself a connection reset.
        for connection in self.network.forget_client(index) {
            self.leave_connection(connection, DropReason::DeadPeer);
        }
        self.note_process_change(ProcessChange::Ended(index));
        self.schedule_restart(index);
        self.reset_connections(index, kind);
    }

    /// Restarts a process that is down, after applying the data loss from its last crash.
    pub(super) fn restart(&mut self, index: ProcessIndex, fault: Option<FaultIndex>, trail: Trail) {
        // Apply the data loss at restart rather than at the time of the crash. While the process is down, another crash fault can
        // destroy more data, or the simulator can decide to protect the disk from data loss.
        let crash = std::mem::replace(&mut self.slots[index].last_crash, CrashKind::Process);
        match crash {
            CrashKind::Process => {}
            CrashKind::Power => self.lose_unsynced(index, fault, trail),
            CrashKind::DiskReplaced => self.replace_disk(index, fault, trail),
        }
        self.slots[index].has_lost_data |= crash != CrashKind::Process;
        self.start(index, trail);
        // The simulator automatically replaces a voter only if a random fault destroyed the voter's disk. After a scripted fault,
        // the scenario must contain the admin commands that replace the voter.
        if crash == CrashKind::DiskReplaced && fault.is_some_and(is_random) {
            self.replace_voter(index);
        }
    }

    fn lose_unsynced(&mut self, index: ProcessIndex, fault: Option<FaultIndex>, trail: Trail) {
        let slot = &mut self.slots[index];
        let process = slot.id;
        let losses = Arc::make_mut(&mut slot.disk).lose_power(&mut PowerChoices { process, choices: &mut self.choices });
        for loss in losses {
            self.emit(process, trail, WorldFact::DiskLost { file: loss.file, bytes: loss.bytes });
            self.faults.add_impact(fault, |impact| impact.bytes_lost += loss.bytes);
        }
    }

    fn replace_disk(&mut self, index: ProcessIndex, fault: Option<FaultIndex>, trail: Trail) {
        let slot = &mut self.slots[index];
        // The fault's rules were attached to the old disk.
        slot.disk_fault = None;
        let bytes = std::mem::replace(&mut slot.disk, Arc::new(SimDisk::default())).bytes();
        self.emit(self.id(index), trail, WorldFact::DiskReplaced { bytes });
        self.faults.add_impact(fault, |impact| impact.bytes_lost += bytes);
    }

    pub(super) fn pause(&mut self, index: ProcessIndex, trail: Trail) {
        let slot = &mut self.slots[index];
        if !slot.is_up {
            return;
        }
        slot.pauses += 1;
        if slot.pauses == 1 {
            self.emit(self.id(index), trail, WorldFact::ProcessPaused {});
        }
    }

    /// Ends one pause. The process resumes only when no other pause is active.
    pub(super) fn resume(&mut self, index: ProcessIndex, trail: Trail) {
        let slot = &mut self.slots[index];
        slot.pauses = slot.pauses.saturating_sub(1);
        if slot.pauses > 0 {
            return;
        }
        let has_work = slot.is_busy || !slot.inbox.is_empty();
        self.emit(self.id(index), trail, WorldFact::ProcessResumed {});
        // If the pause ended before the current input was due to finish, the `TurnEnd` timer is still set. If the
        // timer fired during the pause, set the timer again.
        if has_work && !self.queue.is_set(index, Timer::TurnEnd) {
            self.slots[index].is_busy = true;
            self.queue.set(index, Timer::TurnEnd, self.now);
        }
    }

    /// Applies the effects of the input that a process has just handled. If another input is waiting, returns the [`Turn`] for that
    /// input.
    pub(super) fn take_next_input(&mut self, index: ProcessIndex) -> Option<Turn> {
        let slot = &mut self.slots[index];
        // A paused process must not send its pending messages, because SIGSTOP also stops the network threads. The `resume` method
        // sets the timer again.
        if slot.pauses > 0 {
            return None;
        }
        slot.is_busy = false;
        let effects = std::mem::take(&mut slot.pending_effects);
        if slot.heartbeat.take().is_some() {
            // The deadline timer was being used for heartbeats, so restore the normal deadline.
            self.set_deadline_timer(index, self.now);
        }
        self.apply_effects(index, effects);
        while let Some(input) = self.slots[index].inbox.pop_front() {
            let turn = self.begin_turn(index, input);
            if turn.is_some() {
                return turn;
            }
        }
        None
    }

    pub(super) fn reach_deadline(&mut self, index: ProcessIndex) -> Option<Turn> {
        if self.slots[index].can_heartbeat() {
            return Some(self.heartbeat_turn(index, None, Trail::NONE));
        }
        self.slots[index].is_deadline_queued = true;
        self.deliver(index, PendingInput::Deadline)
    }

    /// Delivers an input to a process. A free process handles the input immediately, and any other process queues it in its inbox.
    pub(super) fn deliver(&mut self, index: ProcessIndex, input: PendingInput) -> Option<Turn> {
        let slot = &mut self.slots[index];
        // Only commands can reach a process that is down, because its messages are dropped and its timers are cleared.
        if !slot.is_up {
            return None;
        }
        // A new input must not overtake inputs that are already queued.
        if slot.is_free() && slot.inbox.is_empty() {
            return self.begin_turn(index, input);
        }
        slot.inbox.push_back(input);
        None
    }

    /// Queues an input that the process handles after all faults scheduled for this instant.
    pub(super) fn deliver_after_faults(&mut self, index: ProcessIndex, input: PendingInput) {
        let slot = &mut self.slots[index];
        slot.inbox.push_back(input);
        if slot.is_free() {
            // Mark the process as busy so that no message arriving at this instant is handled first.
            slot.is_busy = true;
            self.queue.set(index, Timer::TurnEnd, self.now);
        }
    }

    /// Creates the [`Turn`] that handles an input, unless the input became obsolete while it was queued.
    fn begin_turn(&mut self, index: ProcessIndex, input: PendingInput) -> Option<Turn> {
        let (input, trail) = match input {
            PendingInput::Started(started) => (Input::Started, Trail { cause: started, ..Trail::NONE }),
            PendingInput::Message(flight) if self.handshakes.is_some() && flight.body.is_request() => {
                return self.begin_guarded_turn(index, flight);
            }
            PendingInput::Message(flight) => self.receive(flight)?,
            PendingInput::Command(command) => (Input::Command(command), Trail::NONE),
            PendingInput::ShutDown(request) => (Input::Command(Command::ShutDown), Trail { cause: request, ..Trail::NONE }),
            PendingInput::RemoveMember(group, member, cause) => {
                (Input::Command(Command::RemoveMember(group, member)), Trail { cause, ..Trail::NONE })
            }
            PendingInput::Deadline => {
                let slot = &mut self.slots[index];
                slot.is_deadline_queued = false;
                // An earlier input may have postponed the deadline.
                if slot.deadline.is_none_or(|deadline| deadline > slot.clock.mono(self.now)) {
                    self.set_deadline_timer(index, self.now);
                    return None;
                }
                (Input::Deadline, Trail::NONE)
            }
        };
        Some(self.turn(index, input, trail))
    }

    /// Creates the [`Turn`] that handles a request in a cluster with security enabled, unless the connection fails authentication.
    #[inline(never)]
    fn begin_guarded_turn(&mut self, index: ProcessIndex, flight: Arc<Flight>) -> Option<Turn> {
        let (connection, peer) = (flight.connection, self.shake_hands(&flight).ok()?);
        // If a response fault rejects this request before the server sees it, the credentials are sent with the next request
        // instead.
        let (input, trail) = self.receive(flight)?;
        peer.iter().for_each(|peer| self.note_login(connection, peer));
        Some(self.turn(index, input, trail).with_peer(peer))
    }

    /// Creates a [`Turn`] that handles only heartbeats, for use while the broker is blocked on a stalled disk.
    pub(super) fn heartbeat_turn(&mut self, index: ProcessIndex, message: Option<Message>, trail: Trail) -> Turn {
        self.turn(index, Input::Heartbeat(message), trail)
    }

    #[inline(always)]
    fn turn(&mut self, index: ProcessIndex, input: Input, trail: Trail) -> Turn {
        let (slot, now) = (&self.slots[index], self.now);
        let (mono, wall) = (slot.clock.mono(now), slot.clock.wall(now));
        let moment = Moment { at: now, process: slot.id, incarnation: slot.incarnation, mono, wall, trail };
        let last_effect = slot.pending_crash.map(|crash| crash.last_effect);
        self.faults.add_impact(slot.clock_fault, |impact| impact.readings_skewed += 1);
        let connecting = self.connecting_of(index);
        Turn::new(index, moment, input, self.events.outbox(last_effect, connecting))
    }

    /// Sets the timer for the state machine's next deadline, but no earlier than `earliest`.
    pub(super) fn set_deadline_timer(&mut self, index: ProcessIndex, earliest: Instant) {
        let slot = &self.slots[index];
        // If a deadline is already queued in the inbox, no timer is needed, because the deadline is rechecked when it is dequeued
        // (see `begin_turn`).
        if slot.is_deadline_queued || !slot.is_up {
            return;
        }
        match slot.deadline {
            Some(deadline) => self.queue.set(index, Timer::Deadline, slot.clock.true_time(deadline).max(earliest)),
            None => self.queue.clear(index, Timer::Deadline),
        }
    }
}

/// Decides what survives a power failure, using random choices attributed to the process that owns the disk.
struct PowerChoices<'a> {
    process: ProcessId,
    choices: &'a mut Choices,
}

impl PowerChoices<'_> {
    fn choose(&mut self, kind: ChoiceKind, about: &impl Field, high: u64, quiet: u64) -> u64 {
        // Identify the random choice by a hash of the file name rather than by the file's position in a list. Adding a file then
        // does not change the random choices for other files.
        let mut name = Vec::new();
        about.put(&mut name);
        let subject = Subject::of(self.process).about(xxhash_rust::xxh64::xxh64(&name, 0));
        self.choices.choose(kind, subject, Odds::Range { low: 0, high, quiet })
    }
}

impl PowerLuck for PowerChoices<'_> {
    fn folder_survives(&mut self, folder: Folder) -> bool {
        self.choose(ChoiceKind::SurvivingEntry, &folder, 1, 0) == 1
    }

    fn entry_survives(&mut self, file: FilePath) -> bool {
        self.choose(ChoiceKind::SurvivingEntry, &file, 1, 0) == 1
    }

    fn bytes_kept(&mut self, file: FilePath, unsynced: u64) -> u64 {
        self.choose(ChoiceKind::SurvivingBytes, &file, unsynced, 0)
    }

    fn torn_sector(&mut self, file: FilePath, sectors: u64) -> Option<u64> {
        // About one in four power failures destroys a sector.
        let sector = self.choose(ChoiceKind::TornSector, &file, sectors.saturating_mul(4), sectors);
        Some(sector).filter(|sector| *sector < sectors)
    }
}
