//! Passes inputs to processes and their effects to the transport, and starts and ends processes.

use std::sync::Arc;

use super::{ProcessChange, Turn, TurnState, World};
use crate::faults::FaultTask;
use crate::process::{PendingInput, ProcessIndex, more_severe};
use crate::transport::{Admission, BoxedMessage, Inbound, Rejection};
use tribunal_kafka::broker::REGISTRATION_TIMED_OUT;
use tribunal_kafka::client::application::PROCESSING_FAILED;
use tribunal_model::context::{Command, Effect, Input, StepInfo};
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{CloseReason, CrashKind, FaultIndex, Purpose, WorldFact};
use tribunal_model::ids::Step;
use tribunal_model::time::{CausalContext, Duration};

/// The time until a halted broker is restarted, which is the default of systemd's `RestartSec`.
const RESTART_DELAY: Duration = Duration::from_millis(100);
/// The time until an application that crashed at a record runs again.
const APPLICATION_RESTART_DELAY: Duration = Duration::from_secs(1);

impl World {
    /// Starts a process that is down.
    pub(super) fn start(&mut self, index: ProcessIndex, causal_context: CausalContext) {
        let process = self.owns_processes.then(|| Arc::new(self.build(index)));
        self.slots[index].start(process, causal_context, &mut self.env);
        self.process_changes
            .extend((!self.owns_processes).then_some(ProcessChange::Started(index)));
        // A server can read only the metadata versions that its release supports
        // (`MetadataVersion.fromFeatureLevel`).
        let needed = self.env.setup.installer.cluster_release;
        if let Some(release) = self.slots[index]
            .release
            .filter(|release| !self.env.setup.installer.can_start(*release))
        {
            self.exit(
                index,
                Some(format!(
                    "Kafka {release} does not support the cluster's metadata.version {needed}"
                )),
                causal_context,
            );
        }
    }

    /// Crashes a process. If the process is already down, the crash can still destroy its disk or
    /// its unsynced data.
    pub(super) fn crash(
        &mut self,
        index: ProcessIndex,
        kind: CrashKind,
        fault: Option<FaultIndex>,
        causal_context: CausalContext,
    ) {
        let slot = &mut self.slots[index];
        if !slot.is_up {
            slot.last_crash = more_severe(slot.last_crash, kind);
            return;
        }
        let incarnation = slot.incarnation;
        self.env.emit(
            self.env.id(index),
            causal_context,
            WorldFact::ProcessCrashed { incarnation, kind },
        );
        self.env.add_impact(fault, |impact| impact.killed += 1);
        self.faults.end_pauses(index, &self.slots, &mut self.env);
        self.end_process(index, kind);
    }

    /// Terminates a process that exits on its own, either with a fatal error or after a controlled
    /// shutdown.
    pub(super) fn exit(
        &mut self,
        index: ProcessIndex,
        error: Option<String>,
        causal_context: CausalContext,
    ) {
        let incarnation = self.slots[index].incarnation;
        let restart_delay = match error.as_deref() {
            // Random faults must leave a cluster that can recover, so the simulated operator
            // restarts such a broker.
            Some(REGISTRATION_TIMED_OUT) if self.faults.has_injected_bounded(&self.env) => {
                Some(RESTART_DELAY)
            }
            Some(PROCESSING_FAILED) => Some(APPLICATION_RESTART_DELAY),
            _ => None,
        };
        if let Some(delay) = restart_delay {
            self.env.schedule_fault(
                self.env.now.plus(delay),
                FaultTask::RestartHalted(self.slots.instance(index)),
            );
        }
        let fact = match error {
            Some(reason) => WorldFact::ProcessHalted { incarnation, why: Arc::new(reason) },
            None => WorldFact::ProcessStopped { incarnation },
        };
        self.env.emit(self.env.id(index), causal_context, fact);
        self.end_process(index, CrashKind::Process);
    }

    fn end_process(&mut self, index: ProcessIndex, kind: CrashKind) {
        let undelivered = self.slots[index].terminate(kind, &mut self.env);
        self.faults.schedule_restarts(&mut self.slots[index], &mut self.env);
        self.transport.end_process(index, kind, undelivered, &mut self.env);
        self.process_changes.extend((!self.owns_processes).then_some(ProcessChange::Ended(index)));
    }

    /// Restarts a process that is down, after applying the data loss from its last crash.
    pub(super) fn restart(
        &mut self,
        index: ProcessIndex,
        fault: Option<FaultIndex>,
        causal_context: CausalContext,
    ) {
        // Apply the data loss at restart rather than at the time of the crash. While the process is
        // down, another crash fault can destroy more data, or the simulator can decide to protect
        // the disk from data loss.
        let crash = self.slots[index].lose_data(fault, causal_context, &mut self.env);
        self.start(index, causal_context);
        // The simulator automatically replaces a voter only if a random fault destroyed the voter's
        // disk. After a scripted fault, the scenario must contain the admin commands that replace
        // the voter.
        if crash == CrashKind::DiskReplaced && fault.is_some_and(|fault| self.env.is_bounded(fault))
        {
            self.chaos.replace_voter(index, &mut self.slots, &mut self.env);
        }
    }

    /// Applies the effects of the input that a process has just handled. If another input is
    /// waiting, returns the [`Turn`] for that input.
    #[inline(always)]
    pub(super) fn take_next_input(&mut self, index: ProcessIndex) -> Option<Turn> {
        let slot = &mut self.slots[index];
        // A paused process must not send its pending messages, because SIGSTOP also stops the
        // network threads. The `resume` method sets the timer again.
        if slot.pauses > 0 {
            return None;
        }
        slot.is_busy = false;
        if slot.heartbeat.take().is_some() {
            // The deadline timer was being used for heartbeats, so restore the normal deadline.
            slot.set_deadline_timer(self.env.now, &mut self.env);
        }
        if !slot.pending_effects.is_empty() {
            let effects = std::mem::take(&mut slot.pending_effects);
            self.apply_effects(index, effects);
        }
        while let Some(input) = self.slots[index].inbox.pop_front() {
            let turn = self.begin_turn(index, input);
            if turn.is_some() {
                return turn;
            }
        }
        None
    }

    /// Sends the messages and closes the connections that a process requested while handling an
    /// input.
    pub(super) fn apply_effects(&mut self, from: ProcessIndex, mut effects: Vec<Effect>) {
        let Self { transport, slots, env, external, .. } = self;
        // Most turns have one effect, so reversing and popping is cheaper than draining.
        effects.reverse();
        while let Some(effect) = effects.pop() {
            match effect {
                Effect::Send(outgoing) => {
                    let readable = transport.send(from, outgoing, slots, env);
                    slots[from].queue_requests(readable);
                }
                Effect::Close { server, purpose } => {
                    transport.close_route(from, server, purpose, env);
                }
                Effect::Disconnect { reply_to: to } => {
                    transport.close_by_server(to.connection, Step::NONE, CloseReason::Reset, env);
                }
                Effect::RefuseLogin { reply_to, cause } => {
                    let error = ErrorCode::SaslAuthenticationFailed;
                    transport.reject_connection(reply_to.connection, cause, Some(error), env);
                }
                Effect::Mute { connection, time, has_response } => {
                    transport.mute(connection, time, has_response, env);
                }
                Effect::Watch(to) => {
                    transport.watch(to.connection, env.index_of(to.client), from, env);
                }
                Effect::HandOver(reply) => external.queue_reply(slots[from].id, *reply),
                // `World::end` terminates the process.
                Effect::Halt { .. } | Effect::Exit => {}
            }
        }
        env.events.reuse(effects);
    }

    /// Handles a message's arrival at its destination. If the receiver is idle, returns the
    /// [`Turn`] in which it processes the message.
    pub(super) fn arrive(&mut self, in_flight: BoxedMessage) -> Option<Turn> {
        let to = in_flight.to;
        // A stalled disk does not stop a broker from handling heartbeat responses, because Kafka
        // handles them on a separate thread.
        let is_heartbeat = in_flight.purpose == Purpose::Heartbeat && !in_flight.body.is_request();
        match self.transport.arrive(in_flight, &self.slots, &mut self.env)? {
            Inbound::Process(in_flight) if is_heartbeat && self.slots[to].can_heartbeat() => {
                let (message, causal_context) =
                    self.transport.read_response(in_flight, &mut self.env)?;
                Some(self.new_turn(to, Input::Heartbeat(Some(message)), causal_context))
            }
            Inbound::Process(in_flight) if self.slots[to].accepts_input() => {
                self.begin_message(to, in_flight)
            }
            Inbound::Process(in_flight) => self.deliver(to, PendingInput::Message(in_flight)),
            Inbound::External(in_flight) => {
                self.external.receive(in_flight, &mut self.transport, &mut self.env);
                None
            }
        }
    }

    pub(super) fn on_deadline(&mut self, index: ProcessIndex) -> Option<Turn> {
        if self.slots[index].can_heartbeat() {
            return Some(self.new_turn(index, Input::Heartbeat(None), CausalContext::NONE));
        }
        self.slots[index].is_deadline_queued = true;
        self.deliver(index, PendingInput::Deadline)
    }

    /// Delivers an input to a process. A free process handles the input immediately, and any other
    /// process queues it in its inbox.
    #[inline(always)]
    pub(super) fn deliver(&mut self, index: ProcessIndex, input: PendingInput) -> Option<Turn> {
        let slot = &mut self.slots[index];
        // Only commands can reach a process that is down, because its messages are dropped and its
        // timers are cleared.
        if !slot.is_up {
            return None;
        }
        if slot.accepts_input() {
            return self.begin_turn(index, input);
        }
        slot.inbox.push_back(input);
        None
    }

    /// Creates the [`Turn`] that handles an input, unless the input became obsolete while it was
    /// queued.
    fn begin_turn(&mut self, index: ProcessIndex, input: PendingInput) -> Option<Turn> {
        let (input, causal_context) = match input {
            PendingInput::Started(started) => {
                (Input::Started, CausalContext { cause: started, ..CausalContext::NONE })
            }
            PendingInput::Message(in_flight) => return self.begin_message(index, in_flight),
            PendingInput::Command(command) => (Input::Command(command), CausalContext::NONE),
            PendingInput::ShutDown(request) => (
                Input::Command(Command::ShutDown),
                CausalContext { cause: request, ..CausalContext::NONE },
            ),
            PendingInput::RemoveMember(group, member, cause) => (
                Input::Command(Command::RemoveMember(group, member)),
                CausalContext { cause, ..CausalContext::NONE },
            ),
            PendingInput::Deadline => {
                let slot = &mut self.slots[index];
                slot.is_deadline_queued = false;
                // An earlier input may have postponed the deadline.
                if slot.deadline.is_none_or(|deadline| deadline > slot.clock.mono(self.env.now)) {
                    slot.set_deadline_timer(self.env.now, &mut self.env);
                    return None;
                }
                (Input::Deadline, CausalContext::NONE)
            }
        };
        Some(self.new_turn(index, input, causal_context))
    }

    fn begin_message(&mut self, index: ProcessIndex, in_flight: BoxedMessage) -> Option<Turn> {
        self.slots[index].last_sender = Some(in_flight.from);
        if in_flight.body.is_request() {
            return self.begin_request(index, in_flight);
        }
        let throttle = in_flight.throttle;
        let connection_error = self.transport.connection_error(&in_flight);
        let (message, causal_context) = self.transport.read_response(in_flight, &mut self.env)?;
        let mut turn = self.new_turn(index, Input::Message(message), causal_context);
        turn.0.throttle = throttle;
        turn.0.connection_error = connection_error;
        Some(turn)
    }

    /// Creates the [`Turn`] that handles a request, unless authentication fails or a response fault
    /// rejects the request.
    fn begin_request(&mut self, index: ProcessIndex, in_flight: BoxedMessage) -> Option<Turn> {
        match self.transport.read_request(in_flight, &self.slots, &mut self.env) {
            Admission::Accepted(message, causal_context, peer) => {
                let mut turn = self.new_turn(index, Input::Message(message), causal_context);
                turn.0.out.peer = peer;
                return Some(turn);
            }
            Admission::Unauthenticated => {}
            Admission::Rejected(Rejection { cause, removed, readable }) => {
                let slot = &mut self.slots[index];
                for (group, member) in removed {
                    slot.inbox.push_front(PendingInput::RemoveMember(group, member, cause));
                }
                slot.queue_requests(readable);
                slot.wake(&mut self.env);
            }
        }
        None
    }

    #[inline(always)]
    fn new_turn(
        &mut self,
        index: ProcessIndex,
        input: Input,
        causal_context: CausalContext,
    ) -> Turn {
        let mut turn = self.reset_turn(index, causal_context);
        turn.is_for_heartbeat = matches!(input, Input::Heartbeat(_));
        turn.input = Some(input);
        Turn(turn)
    }

    /// Prepares the state of the previous turn for a new input.
    #[inline(always)]
    fn reset_turn(&mut self, index: ProcessIndex, causal_context: CausalContext) -> Box<TurnState> {
        let (slot, now) = (&self.slots[index], self.env.now);
        let (mono, wall) = (slot.clock.mono(now), slot.clock.wall(now));
        let step_info = StepInfo {
            at: now,
            process: slot.id,
            incarnation: slot.incarnation,
            mono,
            wall,
            trail: causal_context,
        };
        let last_effect = slot.pending_crash.map(|crash| crash.last_effect);
        self.env.add_impact(slot.clock_fault, |impact| impact.readings_skewed += 1);
        let mut turn = self.spare_turn.0.take().unwrap_or_else(|| TurnState::new(index, step_info));
        (turn.index, turn.step_info) = (index, step_info);
        (turn.deadline, turn.heartbeat, turn.throttle) = (None, None, Duration::ZERO);
        let out = &mut turn.out;
        (out.next_step, out.last_effect) = (self.env.events.next_step(), last_effect);
        (out.effect_count, out.is_dead, out.peer) = (0, false, None);
        self.transport.pending_connections(index, &self.slots, &mut out.connecting);
        turn
    }
}
