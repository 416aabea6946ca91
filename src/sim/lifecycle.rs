//! The transitions of a single process: starting, ending, pausing, resuming and setting its timers
//! and clocks.
//!
//! A running process is *free*, *busy* (still handling its last input) or *paused*. A busy or
//! paused process queues its inputs in its inbox, in arrival order. A crash discards the state
//! machine, the inbox and any unapplied effects, but the disk and the clock survive.
//!
//! Invariant: every start has a unique incarnation number, and an input meant for one incarnation
//! never reaches another incarnation.

use std::sync::Arc;

use super::disk::PowerLossModel;
use super::env::SimEnv;
use super::process::{PendingInput, Process, Slot, more_severe};
use super::queue::Timer;
use super::startup::InitialLogs;
use super::transport::{BoxedMessage, UndeliveredMessages};
use tribunal_model::choice::{ChoiceKind, Choices, Distribution, Subject};
use tribunal_model::context::ClockJumps;
use tribunal_model::context::Effect;
use tribunal_model::event::canonical::Field;
use tribunal_model::event::{CrashKind, FaultIndex, WorldFact};
use tribunal_model::files::{DirectoryPath, FilePath};
use tribunal_model::ids::ProcessId;
use tribunal_model::time::{CausalContext, Duration, Instant};

/// The simulated time that a process takes to handle one input, excluding disk latency.
pub(super) const PROCESSING_TIME: Duration = Duration(5);

impl Slot {
    /// Starts the next incarnation. The process counts as busy until it receives its first input.
    pub fn start(
        &mut self,
        process: Option<Arc<Process>>,
        causal_context: CausalContext,
        env: &mut SimEnv,
    ) {
        assert!(!self.is_up, "cannot start a process that is already running");
        self.process = process;
        self.incarnation = self.incarnation.next();
        self.clock.restart(env.now);
        self.clock_jumps = ClockJumps::default();
        self.is_up = true;
        self.is_busy = true;
        self.is_unfenced = false;
        self.is_in_quorum = false;
        // If the disk is empty, the server formats it and derives the directory ID from its own
        // incarnation number (see `raft/state`).
        if self.disk.bytes() == 0 {
            self.formatted_by = self.incarnation;
        }
        let started = env.emit(
            self.id,
            causal_context,
            WorldFact::ProcessStarted { incarnation: self.incarnation },
        );
        // Go through the event queue, so that the process runs only after all faults scheduled for
        // this instant.
        self.inbox.push_back(PendingInput::Started(started));
        env.queue.set(self.index, Timer::TurnEnd, env.now);
    }

    /// Ends the current incarnation and returns the messages that are lost with it.
    pub fn terminate(&mut self, crash: CrashKind, env: &mut SimEnv) -> UndeliveredMessages {
        // If a random fault has affected the disk, the data loss can be worse than this crash alone
        // would cause.
        let suspected = self.suspected_loss.take().unwrap_or(crash);
        let faulted = self.disk_fault.map_or(crash, |fault| fault.worst_loss);
        self.last_crash = more_severe(more_severe(crash, suspected), faulted);
        self.process = None;
        self.is_up = false;
        self.is_busy = false;
        // A pause does not survive termination, because the next incarnation is a new process that
        // was never paused.
        self.pauses = 0;
        self.deadline = None;
        self.heartbeat = None;
        self.is_deadline_queued = false;
        self.pending_crash = None;
        env.queue.clear(self.index, Timer::TurnEnd);
        env.queue.clear(self.index, Timer::Deadline);
        let unsent = self
            .pending_effects
            .drain(..)
            .filter_map(|it| if let Effect::Send(sent) = it { Some(sent) } else { None });
        let unread = self.inbox.drain(..).filter_map(|it| {
            if let PendingInput::Message(message) = it { Some(message) } else { None }
        });
        (unsent.collect(), unread.collect())
    }

    /// Applies the data loss from the last crash to the disk, and returns the severity of that
    /// crash.
    pub fn lose_data(
        &mut self,
        fault: Option<FaultIndex>,
        causal_context: CausalContext,
        env: &mut SimEnv,
    ) -> CrashKind {
        let crash = std::mem::replace(&mut self.last_crash, CrashKind::Process);
        self.has_lost_data |= crash != CrashKind::Process;
        match crash {
            CrashKind::Process => {}
            CrashKind::Power => {
                let losses = Arc::make_mut(&mut self.disk)
                    .lose_power(&mut PowerChoices { process: self.id, choices: &mut env.choices });
                for loss in losses {
                    env.emit(
                        self.id,
                        causal_context,
                        WorldFact::DiskLost { file: loss.file, bytes: loss.bytes },
                    );
                    env.add_impact(fault, |impact| impact.bytes_lost += loss.bytes);
                }
            }
            CrashKind::DiskReplaced => {
                // The fault's rules were attached to the old disk.
                self.disk_fault = None;
                let bytes = std::mem::take(&mut self.disk).bytes();
                env.emit(self.id, causal_context, WorldFact::DiskReplaced { bytes });
                env.add_impact(fault, |impact| impact.bytes_lost += bytes);
            }
        }
        crash
    }

    /// Returns whether the process can handle a new input now. A new input must not overtake inputs
    /// that are already queued.
    pub fn accepts_input(&self) -> bool {
        self.is_up && self.is_ready() && self.inbox.is_empty()
    }

    /// Queues an input that the process handles after all faults scheduled for this instant.
    pub fn deliver_after_faults(&mut self, input: PendingInput, env: &mut SimEnv) {
        self.inbox.push_back(input);
        self.wake(env);
    }

    /// Queues requests that were waiting for a response, behind the inputs that the server has
    /// already read.
    #[inline(always)]
    pub fn queue_requests(&mut self, requests: Vec<BoxedMessage>) {
        if !requests.is_empty() {
            self.inbox.extend(requests.into_iter().map(PendingInput::Message));
        }
    }

    /// Wakes the process if it is idle and has queued inputs. For example, a response that is sent
    /// outside a state machine step unblocks the next request on its connection.
    pub fn wake(&mut self, env: &mut SimEnv) {
        if self.is_ready() && !self.inbox.is_empty() {
            // Mark the process as busy so that no message arriving at this instant is handled
            // first.
            self.is_busy = true;
            env.queue.set(self.index, Timer::TurnEnd, env.now);
        }
    }

    pub fn pause(&mut self, causal_context: CausalContext, env: &mut SimEnv) {
        if !self.is_up {
            return;
        }
        self.pauses += 1;
        if self.pauses == 1 {
            env.emit(self.id, causal_context, WorldFact::ProcessPaused {});
        }
    }

    /// Ends one pause. The process resumes only when no other pause is active.
    pub fn resume(&mut self, causal_context: CausalContext, env: &mut SimEnv) {
        self.pauses = self.pauses.saturating_sub(1);
        if self.pauses > 0 {
            return;
        }
        let has_work = self.is_busy || !self.inbox.is_empty();
        env.emit(self.id, causal_context, WorldFact::ProcessResumed {});
        // If the pause ended before the current input was due to finish, the `TurnEnd` timer is
        // still set. If the timer fired during the pause, set the timer again.
        if has_work && !env.queue.is_set(self.index, Timer::TurnEnd) {
            self.is_busy = true;
            env.queue.set(self.index, Timer::TurnEnd, env.now);
        }
    }

    /// Sets the timer for the state machine's next deadline, but no earlier than `earliest`.
    #[inline(always)]
    pub fn set_deadline_timer(&self, earliest: Instant, env: &mut SimEnv) {
        // If a deadline is already queued in the inbox, no timer is needed, because the deadline is
        // rechecked when it is dequeued (see `begin_turn`).
        if self.is_deadline_queued || !self.is_up {
            return;
        }
        match self.deadline {
            Some(deadline) => env.queue.set_inline(
                self.index,
                Timer::Deadline,
                self.clock.true_time(deadline).max(earliest),
            ),
            None => env.queue.clear(self.index, Timer::Deadline),
        }
    }

    /// Uses the deadline timer for heartbeats while a broker is blocked on its disk. Kafka sends
    /// heartbeats from a separate thread, so a slow disk does not stop the heartbeats.
    pub fn set_heartbeat_timer(&mut self, heartbeat: Option<Instant>, env: &mut SimEnv) {
        self.heartbeat = heartbeat;
        if let Some(at) = heartbeat {
            // Handling a heartbeat must take simulated time, like handling any other input. If it
            // took no time, an overdue heartbeat could fire repeatedly without the clock ever
            // advancing.
            let at = self.clock.true_time(at).max(env.now.plus(PROCESSING_TIME));
            env.queue.set(self.index, Timer::Deadline, at);
        }
    }

    pub fn jump_clock(
        &mut self,
        by_us: i64,
        fault: Option<FaultIndex>,
        causal_context: CausalContext,
        env: &mut SimEnv,
    ) {
        self.clock.jump(by_us);
        if env.setup.has_wall_clock_timers(self.index) {
            let now = self.clock.mono(env.now);
            let is_stopped = self.clock_jumps.caught_up_at() > now;
            self.clock_jumps.add(by_us, now);
            // A consumer's application keeps polling while the consumer's timers are stopped.
            if is_stopped && self.is_up && env.setup.polls_its_clock(self.index) {
                self.deadline = Some(self.deadline.map_or(now, |at| at.min(now)));
                self.set_deadline_timer(env.now, env);
            }
        }
        // The new offset includes the earlier fault, even if no reading came in between.
        if fault.is_some() {
            env.add_impact(self.clock_fault, |impact| {
                impact.readings_skewed = impact.readings_skewed.max(1);
            });
        }
        self.clock_fault = fault;
        env.emit(self.id, causal_context, WorldFact::ClockJumped { by_us });
    }

    pub fn drift_clock(
        &mut self,
        drift_ppm: i32,
        fault: Option<FaultIndex>,
        causal_context: CausalContext,
        env: &mut SimEnv,
    ) {
        self.clock.drift(env.now, drift_ppm);
        self.clock_fault = fault;
        let offset_us = self.clock.offset_us(env.now);
        env.emit(self.id, causal_context, WorldFact::ClockSet { offset_us, drift_ppm });
        // Deadlines use the process's local clock, so a change in drift moves them in global
        // simulated time.
        self.set_deadline_timer(env.now, env);
    }

    /// Requests a controlled shutdown on behalf of a fault.
    pub fn request_shutdown(
        &mut self,
        fault: FaultIndex,
        causal_context: CausalContext,
        env: &mut SimEnv,
    ) {
        if !self.is_up {
            return;
        }
        let requested = env.emit(self.id, causal_context, WorldFact::ShutdownRequested {});
        env.add_impact(Some(fault), |impact| impact.asked += 1);
        self.shutdown_faults.push(fault);
        if !self.is_supervised {
            self.deliver_after_faults(PendingInput::ShutDown(requested), env);
        }
    }

    /// Returns the total disk latency for a process's last input, and whether a fault stalled any
    /// of the disk calls.
    pub fn disk_latency(
        &mut self,
        initial_logs: &mut InitialLogs,
        env: &mut SimEnv,
    ) -> (Duration, bool) {
        let calls = Arc::make_mut(&mut self.disk).take_calls();
        if initial_logs.take_untimed() {
            return (calls.stalled, calls.stalled > Duration::ZERO);
        }
        let disk_spec = env.setup.disk;
        let mut latency = calls.stalled.0;
        let kinds = [
            (calls.writes, disk_spec.write),
            (calls.reads, disk_spec.read),
            (calls.syncs, disk_spec.sync),
        ];
        for (kind, (count, distribution)) in
            kinds.into_iter().enumerate().filter(|(_, (count, _))| *count > 0)
        {
            // Choose one random latency for all disk calls of the same type, so that the number of
            // calls does not affect later random choices.
            let per_call = env.choices.choose(
                ChoiceKind::DiskLatency,
                Subject::for_process(self.id).with_detail(kind as u64),
                distribution,
            );
            latency += per_call * u64::from(count);
        }
        (Duration(latency), calls.stalled > Duration::ZERO)
    }
}

/// Decides what survives a power failure, using random choices attributed to the process that owns
/// the disk.
struct PowerChoices<'a> {
    process: ProcessId,
    choices: &'a mut Choices,
}

impl PowerChoices<'_> {
    fn choose(&mut self, kind: ChoiceKind, key: &impl Field, high: u64, default: u64) -> u64 {
        // Identify the random choice by a hash of the file name rather than by the file's position
        // in a list. Adding a file then does not change the random choices for other files.
        let mut name = Vec::new();
        key.put(&mut name);
        let subject =
            Subject::for_process(self.process).with_detail(xxhash_rust::xxh64::xxh64(&name, 0));
        self.choices.choose(kind, subject, Distribution::Range { low: 0, high, quiet: default })
    }
}

impl PowerLossModel for PowerChoices<'_> {
    fn folder_survives(&mut self, directory: DirectoryPath) -> bool {
        self.choose(ChoiceKind::SurvivingEntry, &directory, 1, 0) == 1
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
