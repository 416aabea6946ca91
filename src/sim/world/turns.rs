//! Passes inputs to processes and their effects to the transport, and starts and ends processes.

use std::sync::Arc;

use super::{ProcessChange, Turn, World};
use crate::process::{PendingInput, ProcessIndex, worse};
use crate::transport::{Admission, Flight, Inbound, Rejection};
use tribunal_model::context::{Command, Effect, Input, Moment};
use tribunal_model::event::{CloseReason, CrashKind, FaultIndex, Purpose, WorldFact};
use tribunal_model::ids::Step;
use tribunal_model::time::{Duration, Trail};

impl World {
    /// Starts a process that is down.
    pub(super) fn start(&mut self, index: ProcessIndex, trail: Trail) {
        let process = self.keeps_processes.then(|| Arc::new(self.build(index)));
        self.slots[index].start(process, trail, &mut self.env);
        self.process_changes.extend((!self.keeps_processes).then_some(ProcessChange::Started(index)));
        // A server cannot read metadata records of a version that is newer than its release (`MetadataVersion.fromFeatureLevel`).
        let needed = self.env.setup.installer.cluster_release;
        if let Some(release) = self.slots[index].release.filter(|release| *release < needed) {
            self.exit(index, Some(format!("Kafka {release} does not support the cluster's metadata.version {needed}")), trail);
        }
    }

    /// Crashes a process. If the process is already down, the crash can still destroy its disk or its unsynced data.
    pub(super) fn crash(&mut self, index: ProcessIndex, kind: CrashKind, fault: Option<FaultIndex>, trail: Trail) {
        let slot = &mut self.slots[index];
        if !slot.is_up {
            slot.last_crash = worse(slot.last_crash, kind);
            return;
        }
        let incarnation = slot.incarnation;
        self.env.emit(self.env.id(index), trail, WorldFact::ProcessCrashed { incarnation, kind });
        self.env.add_impact(fault, |impact| impact.killed += 1);
        self.end_process(index, kind);
    }

    /// Terminates a process that exits on its own, either with a fatal error or after a controlled shutdown.
    pub(super) fn exit(&mut self, index: ProcessIndex, error: Option<String>, trail: Trail) {
        let incarnation = self.slots[index].incarnation;
        let fact = match error {
            Some(why) => WorldFact::ProcessHalted { incarnation, why: Arc::new(why) },
            None => WorldFact::ProcessStopped { incarnation },
        };
        self.env.emit(self.env.id(index), trail, fact);
        self.end_process(index, CrashKind::Process);
    }

    fn end_process(&mut self, index: ProcessIndex, kind: CrashKind) {
        let unfinished = self.slots[index].end(kind, &mut self.env);
        self.faults.schedule_restarts(&mut self.slots[index], &mut self.env);
        self.transport.end_process(index, kind, unfinished, &mut self.env);
        self.process_changes.extend((!self.keeps_processes).then_some(ProcessChange::Ended(index)));
    }

    /// Restarts a process that is down, after applying the data loss from its last crash.
    pub(super) fn restart(&mut self, index: ProcessIndex, fault: Option<FaultIndex>, trail: Trail) {
        // Apply the data loss at restart rather than at the time of the crash. While the process is down, another crash fault can
        // destroy more data, or the simulator can decide to protect the disk from data loss.
        let crash = self.slots[index].lose_data(fault, trail, &mut self.env);
        self.start(index, trail);
        // The simulator automatically replaces a voter only if a random fault destroyed the voter's disk. After a scripted fault,
        // the scenario must contain the admin commands that replace the voter.
        if crash == CrashKind::DiskReplaced && fault.is_some_and(|fault| self.env.is_bounded(fault)) {
            self.chaos.replace_voter(index, &mut self.slots, &mut self.env);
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
            slot.set_deadline_timer(self.env.now, &mut self.env);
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

    /// Sends the messages and closes the connections that a process requested while handling an input.
    pub(super) fn apply_effects(&mut self, from: ProcessIndex, mut effects: Vec<Effect>) {
        let Self { transport, slots, env, outside, .. } = self;
        for effect in effects.drain(..) {
            match effect {
                Effect::Send(outgoing) => {
                    let readable = transport.send(from, outgoing, slots, env);
                    slots[from].queue_requests(readable);
                }
                Effect::Close { server, purpose } => transport.close_route(from, server, purpose, env),
                Effect::Disconnect { reply_to: to } => {
                    transport.close_by_server(to.connection, Step::NONE, CloseReason::Reset, env);
                }
                Effect::RefuseLogin { reply_to, cause } => transport.refuse_connection(reply_to.connection, cause, env),
                Effect::Mute { connection, time, has_response } => transport.mute(connection, time, has_response, env),
                Effect::Watch(to) => transport.watch(to.connection, env.index_of(to.client), from, env),
                Effect::HandOver(reply) => outside.hand_over(slots[from].id, *reply),
                // `World::end` terminates the process.
                Effect::Halt { .. } | Effect::Exit => {}
            }
        }
        env.events.reuse(effects);
    }

    /// Handles a message's arrival at its destination. If the receiver is idle, returns the [`Turn`] in which it processes the
    /// message.
    pub(super) fn arrive(&mut self, flight: Arc<Flight>) -> Option<Turn> {
        let to = flight.to;
        // A stalled disk does not stop a broker from handling heartbeat responses, because Kafka handles them on a separate thread.
        let is_heartbeat = flight.purpose == Purpose::Heartbeat && !flight.body.is_request();
        match self.transport.arrive(flight, &self.slots, &mut self.env)? {
            Inbound::Process(flight) if is_heartbeat && self.slots[to].can_heartbeat() => {
                let (message, trail) = self.transport.read_response(flight, &mut self.env)?;
                Some(self.turn(to, Input::Heartbeat(Some(message)), trail))
            }
            Inbound::Process(flight) => self.deliver(to, PendingInput::Message(flight)),
            Inbound::Outside(flight) => {
                self.outside.receive(flight, &mut self.transport, &mut self.env);
                None
            }
        }
    }

    pub(super) fn reach_deadline(&mut self, index: ProcessIndex) -> Option<Turn> {
        if self.slots[index].can_heartbeat() {
            return Some(self.turn(index, Input::Heartbeat(None), Trail::NONE));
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

    /// Creates the [`Turn`] that handles an input, unless the input became obsolete while it was queued.
    fn begin_turn(&mut self, index: ProcessIndex, input: PendingInput) -> Option<Turn> {
        if let PendingInput::Message(flight) = &input {
            self.slots[index].last_sender = Some(flight.from);
        }
        let (input, trail) = match input {
            PendingInput::Started(started) => (Input::Started, Trail { cause: started, ..Trail::NONE }),
            PendingInput::Message(flight) if flight.body.is_request() => return self.begin_request(index, flight),
            PendingInput::Message(flight) => {
                let throttle = flight.throttle;
                let (message, trail) = self.transport.read_response(flight, &mut self.env)?;
                let mut turn = self.turn(index, Input::Message(message), trail);
                turn.throttle = throttle;
                return Some(turn);
            }
            PendingInput::Command(command) => (Input::Command(command), Trail::NONE),
            PendingInput::ShutDown(request) => (Input::Command(Command::ShutDown), Trail { cause: request, ..Trail::NONE }),
            PendingInput::RemoveMember(group, member, cause) => {
                (Input::Command(Command::RemoveMember(group, member)), Trail { cause, ..Trail::NONE })
            }
            PendingInput::Deadline => {
                let slot = &mut self.slots[index];
                slot.is_deadline_queued = false;
                // An earlier input may have postponed the deadline.
                if slot.deadline.is_none_or(|deadline| deadline > slot.clock.mono(self.env.now)) {
                    slot.set_deadline_timer(self.env.now, &mut self.env);
                    return None;
                }
                (Input::Deadline, Trail::NONE)
            }
        };
        Some(self.turn(index, input, trail))
    }

    /// Creates the [`Turn`] that handles a request, unless authentication fails or a response fault rejects the request.
    fn begin_request(&mut self, index: ProcessIndex, flight: Arc<Flight>) -> Option<Turn> {
        match self.transport.read_request(flight, &self.slots, &mut self.env) {
            Admission::Accepted(message, trail, peer) => {
                let mut turn = self.turn(index, Input::Message(message), trail);
                turn.out.peer = peer;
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
    fn turn(&mut self, index: ProcessIndex, input: Input, trail: Trail) -> Turn {
        let (slot, now) = (&self.slots[index], self.env.now);
        let (mono, wall) = (slot.clock.mono(now), slot.clock.wall(now));
        let moment = Moment { at: now, process: slot.id, incarnation: slot.incarnation, mono, wall, trail };
        let last_effect = slot.pending_crash.map(|crash| crash.last_effect);
        self.env.add_impact(slot.clock_fault, |impact| impact.readings_skewed += 1);
        let connecting = self.transport.connecting_of(index, &self.slots);
        let (out, is_for_heartbeat) = (self.env.events.outbox(last_effect, connecting), matches!(input, Input::Heartbeat(_)));
        Turn {
            index,
            moment,
            input: Some(input),
            out,
            deadline: None,
            heartbeat: None,
            is_for_heartbeat,
            throttle: Duration::ZERO,
            failed_assertion: None,
        }
    }
}
