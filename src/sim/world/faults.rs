//! Starts and ends faults.
//!
//! If a fault targets a role, the role is resolved against the latest committed metadata when the
//! fault is injected. The fault then stays bound to those process incarnations until it ends. The
//! individual kinds of faults are implemented in `lifecycle`, `faults` and `transport`.
//!
//! Invariant: every fault emits an event when it starts and when it ends, and its impact is
//! recorded.

use std::sync::Arc;

use super::World;
use crate::chaos::{RETRY_INTERVAL, crash_point};
use crate::faults::shutdown::{CHECK_INTERVAL, RollingStep};
use crate::faults::targets::TargetResolver;
use crate::faults::{FaultTask, is_random};
use crate::process::{Instance, PendingCrash, PendingInput, ProcessIndex};
use crate::script::Script;
use crate::transport::Inbound;
use tribunal_model::context::{self, Command};
use tribunal_model::event::{ConnectionNumber, CrashKind, FaultFact, FaultIndex, WorldFact};
use tribunal_model::ids::ProcessId;
use tribunal_model::time::{CausalContext, Duration, Instant};
use tribunal_scenario::internal::Effect;

/// The time until which random faults may keep the scenario's topics from being created.
const SETUP_LIMIT: Instant = Instant(20_000_000);

impl World {
    /// Returns a resolver that maps fault targets to the processes that currently match them.
    #[doc(hidden)]
    pub fn targets(&self) -> TargetResolver<'_> {
        TargetResolver { setup: &self.env.setup, roles: &self.env.roles }
    }

    pub(super) fn run_fault_task(&mut self, task: FaultTask) {
        let Self { transport, slots, env, .. } = self;
        let mut inbound = None;
        match task {
            _ if self.is_recovering && task.starts_fault() => {}
            FaultTask::ExpireCertificate(number) => transport.expire_certificate(number, env),
            FaultTask::Token(number) => transport.update_token(number, env),
            FaultTask::Retransmit(connection, direction) => {
                inbound = transport.retransmit(connection, direction, slots, env);
            }
            FaultTask::Connect(connection) => {
                inbound = transport.retry_connect(connection, slots, env);
            }
            FaultTask::DelayedResponse(connection) => self.send_delayed_response(connection),
            FaultTask::Unmute(connection) => {
                inbound = transport.unmute(connection, env).map(Inbound::Process);
            }
            FaultTask::Hangup(connection) => {
                if let Some(server) = transport.hang_up(connection, env) {
                    slots[server].deliver_after_faults(
                        PendingInput::Command(Command::ConnectionClosed(connection)),
                        env,
                    );
                }
            }
            FaultTask::Inject(fault) => self.fire_fault(fault),
            FaultTask::Heal(fault) => self.heal(fault),
            FaultTask::Restart(fault, index) => self.restart_after_shutdown(fault, index),
            FaultTask::RestartHalted(process) => self.restart_halted(process),
            FaultTask::Flap(fault) => self.flap(fault),
            FaultTask::ContinueRolling(fault) => {
                self.continue_rolling_restart(fault, CausalContext::NONE);
            }
            FaultTask::InjectBounded(fault) => self.fire_if_tolerated(fault),
            FaultTask::Random(task) => {
                if let Some(fault) = self.chaos.generate(task, &mut self.faults, slots, env) {
                    self.fire_fault(fault);
                }
                self.unblock_setup();
            }
        }
        let Self { transport, slots, env, external, .. } = self;
        match inbound {
            Some(Inbound::Process(message)) => {
                slots[message.to].deliver_after_faults(PendingInput::Message(message), env);
            }
            Some(Inbound::External(message)) => external.receive(message, transport, env),
            None => {}
        }
    }

    /// Ends the random faults that have kept the scenario's topics from being created for so long
    /// that the run would test nothing.
    fn unblock_setup(&mut self) {
        let (setup, now) = (&self.env.setup, self.env.now);
        self.chaos.is_setup_done = self.chaos.is_setup_done || self.env.roles.has_user_topic();
        let is_blocked = !self.chaos.is_setup_done && setup.has_topics && now >= SETUP_LIMIT;
        if is_blocked {
            let end = now.plus(Duration(1));
            self.faults.shorten_random(end);
            self.env.queue.reschedule_faults(|task, at| match task {
                FaultTask::Heal(fault) | FaultTask::Restart(fault, _) if is_random(fault) => {
                    Some(at.min(end))
                }
                _ => Some(at),
            });
        }
    }

    /// Sends a response whose injected delay has expired.
    fn send_delayed_response(&mut self, connection: ConnectionNumber) {
        let Some((server, outgoing)) = self.transport.take_delayed_response(connection) else {
            return;
        };
        let slot = &mut self.slots[server];
        if slot.pauses > 0 {
            // A paused process cannot send, so add the response to the process's pending effects.
            // The response is sent when the process resumes.
            slot.is_busy = true;
            slot.pending_effects.push(context::Effect::Send(outgoing));
            return;
        }
        let readable = self.transport.send(server, outgoing, &self.slots, &mut self.env);
        self.slots[server].queue_requests(readable);
        self.slots[server].wake(&mut self.env);
    }

    fn fire_if_tolerated(&mut self, fault: FaultIndex) {
        let (action, bounds) =
            (&self.faults[fault].spec.action, self.chaos.bounds(&self.slots, &self.env));
        if self
            .targets()
            .resolve_all(action.victims())
            .into_iter()
            .all(|victim| bounds.tolerates(&action.effect, victim))
        {
            self.fire_fault(fault);
        } else {
            self.env.report_no_target(fault);
        }
    }

    pub(super) fn fire_fault(&mut self, fault: FaultIndex) {
        let spec = Arc::clone(&self.faults[fault].spec);
        if !self.targets().can_fire(&spec.action) {
            return self.env.report_no_target(fault);
        }
        // Resolve the affected processes and links before changing anything, because a crash could
        // change which process has a targeted role.
        let targets = self.targets().resolve_all(spec.action.victims());
        let link_fault = self.targets().link_fault(fault, &spec.action);
        let target = if let [only] = targets.as_slice() { Some(self.env.id(*only)) } else { None };
        let injected = self.env.emit(
            ProcessId::World,
            CausalContext::NONE,
            FaultFact::FaultStruck { fault, target },
        );
        self.faults[fault].begin(&targets, &self.slots, self.env.now);
        let causal_context = CausalContext { cause: injected, ..CausalContext::NONE };
        let effect = &spec.action.effect;
        match effect {
            Effect::RollingRestart { .. } | Effect::RollingUpgrade { .. } => {
                return self.continue_rolling_restart(fault, causal_context);
            }
            Effect::Admin { command } => self.send_admin_command(fault, command.clone()),
            Effect::Response { response } => self.transport.begin_response_fault(fault, response),
            _ => {
                for index in targets {
                    self.apply_fault_to(fault, index, effect, causal_context);
                }
            }
        }
        if let Some(command) =
            self.transport.begin_security_fault(fault, effect, causal_context, &mut self.env)
        {
            self.send_admin_command(fault, command);
        }
        if let Some(link_fault) = link_fault {
            self.transport.begin_link_fault(link_fault, causal_context, &mut self.env);
        }
        if let Effect::Cut { flap: Some(interval), .. } = &spec.action.effect {
            self.env.schedule_fault(self.env.now.plus(*interval), FaultTask::Flap(fault));
        }
        // For a controlled shutdown, `duration` is measured from the exit of each process (see
        // `schedule_restarts`).
        let duration = spec.lasts.filter(|_| *effect != Effect::ShutDown);
        if let Some(duration) = duration {
            self.env.schedule_fault(self.env.now.plus(duration), FaultTask::Heal(fault));
        }
    }

    fn send_admin_command(&mut self, fault: FaultIndex, command: Command) {
        self.chaos.send_admin_command(Some(fault), command, &mut self.slots, &mut self.env);
    }

    fn apply_fault_to(
        &mut self,
        fault: FaultIndex,
        index: ProcessIndex,
        effect: &Effect,
        causal_context: CausalContext,
    ) {
        let (slot, env) = (&mut self.slots[index], &mut self.env);
        match effect {
            Effect::Crash | Effect::PowerOff | Effect::ReplaceDisk => {
                let kind = effect.crash_kind().expect("these effects are crashes");
                match crash_point(env.is_bounded(fault), slot.id, &mut env.choices) {
                    last_effect @ 1.. if slot.is_up => {
                        slot.pending_crash = Some(PendingCrash { fault, kind, last_effect });
                    }
                    _ => self.crash(index, kind, Some(fault), causal_context),
                }
            }
            Effect::Restart => {
                if !slot.is_up {
                    self.restart(index, Some(fault), causal_context);
                    self.env.add_impact(Some(fault), |impact| impact.started += 1);
                }
            }
            Effect::Pause => slot.pause(causal_context, env),
            Effect::ClockJump { by } => {
                slot.jump_clock(by.us, Some(fault), causal_context, env);
            }
            Effect::ClockDrift { ppm } => {
                slot.drift_clock(*ppm, Some(fault), causal_context, env);
            }
            Effect::ShutDown => slot.request_shutdown(fault, causal_context, env),
            Effect::Disk { .. } => slot.begin_disk_fault(fault, effect, env),
            Effect::LoseFile { file } => slot.lose_files(fault, file, causal_context, env),
            Effect::SwitchProtocol => {
                slot.is_protocol_switched = !slot.is_protocol_switched;
                env.add_impact(Some(fault), |impact| impact.orders += 1);
            }
            // `fire_fault` starts these faults once for the whole cluster.
            Effect::RollingRestart { .. }
            | Effect::RollingUpgrade { .. }
            | Effect::Admin { .. }
            | Effect::Response { .. }
            | Effect::Revoke { .. }
            | Effect::ChangePassword { .. }
            | Effect::RenewCertificates { .. }
            | Effect::TokenOutage { .. } => {}
            // These faults affect links rather than processes.
            Effect::Cut { .. }
            | Effect::Loss { .. }
            | Effect::Delay { .. }
            | Effect::ForgetConnections { .. }
            | Effect::ResetConnections
            | Effect::Duplicate { .. } => {}
        }
    }

    fn heal(&mut self, fault: FaultIndex) {
        let (spec, mut victims) =
            (Arc::clone(&self.faults[fault].spec), self.faults[fault].victims.clone());
        let effect = &spec.action.effect;
        let is_crash = effect.crash_kind().is_some();
        let is_disk_failure = matches!(effect, Effect::Disk { capacity: None, .. });
        if is_disk_failure {
            // A disk fault survives restarts, so it applies to whichever incarnation is using the
            // disk now.
            victims.iter_mut().for_each(|victim| *victim = self.slots.instance(victim.index));
        }
        let keeps_victims_down = is_crash || is_disk_failure;
        if keeps_victims_down && self.env.is_bounded(fault) {
            self.power_off_faulty_disks(fault, &victims);
            // Keep the server down while its lost replicas are still in sync according to the
            // committed metadata (see `chaos::bounds`).
            if victims.first().is_some_and(|first| {
                !self.chaos.may_restart(
                    fault,
                    *first,
                    &self.transport,
                    &mut self.slots,
                    &mut self.env,
                )
            }) {
                return self
                    .env
                    .schedule_fault(self.env.now.plus(RETRY_INTERVAL), FaultTask::Heal(fault));
            }
        }
        let span = self.faults[fault].end(self.env.now);
        let target =
            if let [only] = victims.as_slice() { Some(self.env.id(only.index)) } else { None };
        let healed = self.env.emit(
            ProcessId::World,
            CausalContext::NONE,
            FaultFact::FaultHealed { fault, target },
        );
        let causal_context = CausalContext { cause: healed, ..CausalContext::NONE };
        for victim in victims {
            let index = victim.index;
            // If another fault has restarted the process in the meantime, this fault must not
            // affect the new incarnation.
            let is_current = self.slots.is_current(victim);
            let (slot, env) = (&mut self.slots[index], &mut self.env);
            let is_up = slot.is_up;
            match effect {
                _ if is_crash && is_current && !is_up => {
                    env.add_impact(Some(fault), |impact| {
                        impact.stopped = impact.stopped.plus(span);
                    });
                    self.restart(index, Some(fault), causal_context);
                }
                _ if is_crash => {
                    // If the process handled no input during the fault, its crash is still pending
                    // and must be canceled.
                    slot.pending_crash = slot.pending_crash.filter(|crash| crash.fault != fault);
                }
                Effect::Pause if is_current && is_up => {
                    env.add_impact(Some(fault), |impact| {
                        impact.stopped = impact.stopped.plus(span);
                    });
                    slot.resume(causal_context, env);
                }
                // Clocks belong to the hardware, so restore them even if the process has restarted
                // or is down.
                Effect::ClockJump { by } => {
                    slot.jump_clock(by.us.saturating_neg(), None, causal_context, env);
                }
                Effect::ClockDrift { .. } => {
                    slot.drift_clock(env.setup.initial_drift(index), None, causal_context, env);
                }
                Effect::Disk { capacity: None, .. } => {
                    slot.end_disk_fault(fault);
                    // A broker halts when its disk fails. After a random disk fault, the simulator
                    // restarts the broker automatically. After a scripted disk fault, the scenario
                    // must restart the broker.
                    if env.is_bounded(fault)
                        && !is_up
                        && !self.faults.holds_down(self.slots.instance(index))
                    {
                        self.restart(index, Some(fault), causal_context);
                    }
                }
                Effect::Disk { .. } => slot.end_disk_fault(fault),
                _ => {}
            }
        }
        self.transport.end_link_fault(fault, causal_context, &mut self.env);
        self.transport.end_response_fault(fault);
        if let Some(command) = self.transport.end_security_fault(fault, effect, &mut self.env) {
            self.send_admin_command(fault, command);
        }
    }

    /// Creates the ACLs that a search has revoked once more, because a delayed attempt to delete
    /// an ACL can arrive after the end of its fault.
    pub(super) fn restore_acls(&mut self) {
        for fault in self.faults.ended_bounded(&self.env) {
            let spec = Arc::clone(&self.faults[fault].spec);
            if let effect @ Effect::Revoke { .. } = &spec.action.effect
                && let Some(command) =
                    self.transport.end_security_fault(fault, effect, &mut self.env)
            {
                self.send_admin_command(fault, command);
            }
        }
    }

    /// Toggles the links of a flapping fault between failed and healthy.
    fn flap(&mut self, fault: FaultIndex) {
        let spec = Arc::clone(&self.faults[fault].spec);
        let Effect::Cut { flap: Some(interval), .. } = &spec.action.effect else { return };
        if self.faults[fault].has_ended {
            return;
        }
        if !self.transport.end_link_fault(fault, CausalContext::NONE, &mut self.env)
            && let Some(link_fault) = self.targets().link_fault(fault, &spec.action)
        {
            self.transport.begin_link_fault(link_fault, CausalContext::NONE, &mut self.env);
        }
        self.env.schedule_fault(self.env.now.plus(*interval), FaultTask::Flap(fault));
    }

    /// Restarts a process after a controlled shutdown. The fault ends when all of its targets have
    /// restarted.
    fn restart_after_shutdown(&mut self, fault: FaultIndex, index: ProcessIndex) {
        let Some(victim) =
            self.faults[fault].victims.iter().copied().find(|victim| victim.index == index)
        else {
            return;
        };
        // The broker may have crashed and lost data during its shutdown.
        if self.env.is_bounded(fault)
            && !self.chaos.may_restart(
                fault,
                victim,
                &self.transport,
                &mut self.slots,
                &mut self.env,
            )
        {
            return self.env.schedule_fault(
                self.env.now.plus(RETRY_INTERVAL),
                FaultTask::Restart(fault, index),
            );
        }
        // Another fault may already have restarted the process.
        let is_down = !self.slots[index].is_up && self.slots.is_current(victim);
        let record = &mut self.faults[fault];
        record.record_restart();
        let mut causal_context = CausalContext::NONE;
        if record.has_ended {
            let target = if record.victims.len() == 1 { Some(self.slots[index].id) } else { None };
            let healed = self.env.emit(
                ProcessId::World,
                CausalContext::NONE,
                FaultFact::FaultHealed { fault, target },
            );
            causal_context = CausalContext { cause: healed, ..CausalContext::NONE };
        }
        if is_down {
            self.restart(index, Some(fault), causal_context);
            self.env.add_impact(Some(fault), |impact| impact.started += 1);
        }
    }

    /// Restarts a process that has halted, unless the scenario has stopped it or a fault determines
    /// when it restarts.
    fn restart_halted(&mut self, process: Instance) {
        let slot = &self.slots[process.index];
        let awaits_disk = slot.disk_fault.is_some() || slot.last_crash != CrashKind::Process;
        let is_closed = self.scripts.get(process.index.as_usize()).is_some_and(Script::has_closed);
        let stays_down = awaits_disk || is_closed || self.faults.holds_down(process);
        if self.slots.is_current(process) && !stays_down {
            self.restart(process.index, None, CausalContext::NONE);
        }
    }

    /// Advances a rolling restart if its next step is due.
    fn continue_rolling_restart(&mut self, fault: FaultIndex, causal_context: CausalContext) {
        let mut wait = CHECK_INTERVAL;
        match self.faults[fault].rolling.next_step(&self.slots, &self.env) {
            RollingStep::ShutDown(index) => {
                self.slots[index].request_shutdown(fault, causal_context, &mut self.env);
            }
            RollingStep::Start(index) => {
                if let Effect::RollingUpgrade { release, .. } =
                    self.faults[fault].spec.action.effect
                {
                    self.slots[index].release = Some(release);
                    self.env.emit(
                        self.slots[index].id,
                        causal_context,
                        WorldFact::ReleaseInstalled { release: Arc::new(release.to_string()) },
                    );
                }
                self.restart(index, Some(fault), causal_context);
                self.env.add_impact(Some(fault), |impact| impact.started += 1);
            }
            RollingStep::Wait(time) => wait = time,
            RollingStep::End => {
                self.faults[fault].end(self.env.now);
                self.env.emit(
                    ProcessId::World,
                    causal_context,
                    FaultFact::FaultHealed { fault, target: None },
                );
                return;
            }
        }
        self.env.schedule_fault(self.env.now.plus(wait), FaultTask::ContinueRolling(fault));
    }

    /// When a random disk fault ends, powers off the servers whose disks may have lost data because
    /// of that fault.
    fn power_off_faulty_disks(&mut self, fault: FaultIndex, victims: &[Instance]) {
        for victim in victims.iter().copied() {
            self.slots[victim.index].end_disk_fault(fault);
            let slot = &self.slots[victim.index];
            if slot.is_up && self.slots.is_current(victim) && slot.suspected_loss.is_some() {
                self.crash(victim.index, CrashKind::Power, Some(fault), CausalContext::NONE);
            }
        }
    }
}
