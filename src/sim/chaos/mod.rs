//! Random fault injection, limited to the failures that Kafka is designed to survive.
//!
//! A random crash happens either immediately or while the target process is handling its next
//! input. When the process restarts, the simulator decides which data its disk lost in the crash.
//! No random fault outlasts the `[chaos]` period, except that a controlled shutdown takes as long
//! as it needs.
//!
//! Invariant: the time, kind, target and duration of a random fault are all determined by the seed.
//! A scripted fault with `bounded = true` takes the same path as a random fault, so every random
//! fault can be rewritten as a scripted fault.
//!
//! The submodules only read the simulation state, and this file applies their decisions.
//!
//! * `plan` collects what the scenario offers to random faults, such as its topics and groups.
//! * `bounds` decides which faults can be injected into each process without violating a guarantee.
//! * `generator` generates one random fault within those limits.
//! * `admin_commands` generates the operator commands for replicas and voters, and `operator` those
//!   for topics, groups and ACLs.
//! * `slow_messages` delays one kind of message at a time, and `late_messages` delays messages
//!   beyond their timeouts.
//! * `targeting` makes faults follow critical events.

mod admin_commands;
mod bounds;
mod generator;
mod late_messages;
mod operator;
mod plan;
mod slow_messages;
mod targeting;

use super::faults::shutdown::has_recovered;
use std::sync::Arc;
use tribunal_model::sorted::SortedMap;

use self::bounds::{Bounds, RestartDecision};
use self::generator::{FaultGenerator, FollowUp, GeneratedFault};
pub(super) use self::plan::ChaosPlan;
use self::targeting::{TargetedFault, Targeting};
use super::env::SimEnv;
use super::faults::{FaultTask, Faults};
use super::process::{Instance, PendingInput, ProcessIndex, Slot, Slots};
use super::transport::Transport;
use tribunal_model::choice::{ChoiceKind, Choices, Distribution, Subject};
use tribunal_model::context::Command;
use tribunal_model::event::{CrashKind, Event, Fact, FaultFact, FaultIndex, ReplicaFact};
use tribunal_model::ids::{BrokerId, LeaderEpoch, Offset, ProcessId, TopicPartition, VoterKey};
use tribunal_model::protocol::{AddRaftVoterRequest, RemoveRaftVoterRequest, Request};
use tribunal_model::time::{CausalContext, Duration, Instant};
use tribunal_scenario::Chaos;

/// How long the admin client keeps retrying a command.
const ADMIN_RETRY_TIMEOUT: Duration = Duration::from_secs(60);
/// How often the simulator checks whether a crashed process may restart.
pub(super) const RETRY_INTERVAL: Duration = Duration::from_millis(10);
/// The maximum number of effects, such as sending a message, that a process performs before a
/// random crash takes place.
const CRASH_POINTS: u64 = 6;

/// The state of random fault injection. The state of each disk is stored separately, in the
/// process's `Slot`.
#[derive(Clone, Debug, Default)]
pub(super) struct RandomFaults {
    /// The voters that are being removed by admin commands. Each voter is paired with the time at
    /// which the admin client stops retrying the removal.
    removed_voters: Vec<(VoterKey, Instant)>,
    /// For each broker, the epoch and offset of an uncommitted metadata record that was appended
    /// while it waited for a heartbeat response. Such a record can still be committed after its
    /// controller has crashed or resigned.
    uncommitted: SortedMap<BrokerId, (LeaderEpoch, Offset)>,
    targeting: Targeting,
    /// Whether a topic has been created, or the faults that prevented it have been ended.
    pub is_setup_done: bool,
    /// The number of faults since the cluster last recovered.
    overlapping: u32,
    /// The indexes of the kinds of message that this seed slows, or an empty list before the first
    /// delay.
    slowed_kinds: Vec<usize>,
    /// The second steps of operator actions, by their numbers in [`RandomTask::FollowUp`].
    follow_ups: Vec<Arc<FollowUp>>,
    /// The latest high watermark of each partition. The map is filled only if the plan watches
    /// events.
    high_watermarks: SortedMap<TopicPartition, Offset>,
}

/// A scheduled task that generates a random fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RandomTask {
    /// Generates a fault of one of the `kinds`, or sets it aside for a critical event.
    Next,
    /// Delays one kind of message.
    Slow,
    /// Delays one kind of request between servers beyond its timeout.
    LateRequest,
    /// Makes a group member miss a rebalance.
    StaleMember,
    /// Generates a fault shortly after a critical event.
    Targeted(TargetedFault),
    /// Takes the second step of an operator action, such as recreating a deleted topic.
    FollowUp(usize),
}

impl RandomTask {
    /// Returns the sort key among the random tasks that are due at the same instant.
    pub(super) fn sort_key(self) -> u64 {
        match self {
            Self::FollowUp(number) => number as u64,
            Self::Targeted(targeted) => (1 << 60) + targeted.number,
            Self::Slow => 1 << 61,
            Self::LateRequest => (1 << 61) + 1,
            Self::StaleMember => (1 << 61) + 2,
            Self::Next => 1 << 62,
        }
    }
}

/// Chooses how many effects (such as message sends) a process performs for its next input before a
/// fault crashes it. A result of 0 means that the process crashes immediately.
pub(super) fn crash_point(is_bounded: bool, victim: ProcessId, choices: &mut Choices) -> u32 {
    let subject = Subject::for_process(victim);
    let point = if is_bounded {
        choices.choose(
            ChoiceKind::CrashPoint,
            subject,
            Distribution::Range { low: 0, high: CRASH_POINTS, quiet: 0 },
        )
    } else {
        // A scripted crash happens exactly at its scheduled time, unless a pinned choice postpones
        // it.
        let (_, nth) =
            choices.choose_counted(ChoiceKind::CrashPoint, subject, Distribution::one_of(1));
        choices.pinned(ChoiceKind::CrashPoint, subject, nth).unwrap_or(0).min(CRASH_POINTS)
    };
    u32::try_from(point).expect("a crash point fits in a u32")
}

/// Starts the sequences of random faults.
pub(super) fn schedule_first_faults(chaos: &Chaos, env: &mut SimEnv) {
    for task in
        [RandomTask::Next, RandomTask::Slow, RandomTask::LateRequest, RandomTask::StaleMember]
    {
        schedule_next(task, chaos, chaos.from, env);
    }
}

/// Schedules the next task of a sequence, unless the sequence is disabled or the task would fall
/// after the `[chaos]` period.
fn schedule_next(task: RandomTask, chaos: &Chaos, from: Instant, env: &mut SimEnv) {
    let plan = &env.setup.chaos_plan;
    let (interval, sequence) = match task {
        RandomTask::Next => (Some(chaos.every), 0),
        RandomTask::Slow => {
            ((!plan.message_kinds.is_empty()).then_some(slow_messages::INTERVAL), 1)
        }
        RandomTask::LateRequest => (plan.late.request_interval(chaos), 2),
        RandomTask::StaleMember => (plan.late.member_interval(chaos), 3),
        RandomTask::Targeted(_) | RandomTask::FollowUp(_) => return,
    };
    let Some(interval) = interval else { return };
    let mean = interval.0.max(1);
    let distribution = Distribution::Range { low: mean / 2, high: mean + mean / 2, quiet: mean };
    let gap = env.choices.choose(
        ChoiceKind::FaultTime,
        Subject::default().with_detail(sequence),
        distribution,
    );
    let at = from.plus(Duration(gap.max(1)));
    if at < chaos.until {
        env.schedule_fault(at, FaultTask::Random(task));
    }
}

impl RandomFaults {
    /// Returns the current limits on random faults.
    pub(super) fn bounds<'w>(&'w self, slots: &'w Slots, env: &'w SimEnv) -> Bounds<'w> {
        Bounds { setup: &env.setup, slots, roles: &env.roles, chaos: self, now: env.now }
    }

    /// Notes that the quorum leader has appended metadata records up to `last` while a broker's
    /// heartbeat was unanswered.
    pub(super) fn track_heartbeat_records(
        &mut self,
        broker: BrokerId,
        epoch: LeaderEpoch,
        last: Offset,
    ) {
        self.uncommitted.insert(broker, (epoch, last));
    }

    /// Notes that the metadata log is committed below `end`. A commit in a later epoch has either
    /// kept or truncated older records.
    pub(super) fn record_metadata_commit(&mut self, epoch: LeaderEpoch, end: Offset) {
        self.uncommitted.retain(|_, record| *record >= (epoch, end));
    }

    /// Follows the events that aimed faults and operator actions depend on. `slot` belongs to the
    /// process that emitted the event.
    pub(super) fn observe(&mut self, slot: &Slot, event: &Event, env: &mut SimEnv) {
        if let Fact::Replica(ReplicaFact::HighWatermarkAdvanced { partition, new, .. }) =
            &event.fact
        {
            self.high_watermarks.insert(*partition, *new);
        }
        self.targeting.observe(slot, event, env);
    }

    /// Runs a task that generates a random fault. Returns the new fault if it has a target.
    pub(super) fn generate(
        &mut self,
        task: RandomTask,
        faults: &mut Faults,
        slots: &Slots,
        env: &mut SimEnv,
    ) -> Option<FaultIndex> {
        let setup = Arc::clone(&env.setup);
        let chaos = setup.chaos.as_ref().filter(|_| faults.may_add_random())?;
        // Schedule the next fault first, so that the sequence continues even if this fault has no
        // eligible target.
        schedule_next(task, chaos, env.now, env);
        if task == RandomTask::Next && self.targeting.defers_fault(env) {
            return None;
        }
        if let Some(overlap) = setup.chaos_plan.overlap {
            // A server that is down now has not started yet or has halted, so waiting for it would
            // prevent all further faults.
            if !faults.has_active()
                && slots.iter().all(|slot| !slot.is_up || has_recovered(slot, env))
            {
                self.overlapping = 0;
            }
            if self.overlapping >= overlap && !matches!(task, RandomTask::FollowUp(_)) {
                return None;
            }
        }
        if task == RandomTask::Slow && self.slowed_kinds.is_empty() {
            self.slowed_kinds =
                slow_messages::pick_kinds(setup.chaos_plan.message_kinds.len(), &mut env.choices);
        }
        // Calling `self.bounds` would also borrow `env.choices`, so construct `Bounds` directly.
        let bounds = Bounds { setup: &setup, slots, roles: &env.roles, chaos: self, now: env.now };
        let mut generator = FaultGenerator { bounds, choices: &mut env.choices };
        let generated = match task {
            RandomTask::Next => generator.fault(chaos)?,
            RandomTask::Slow => generator.slow_messages(chaos, &self.slowed_kinds)?,
            RandomTask::LateRequest => generator.late_request(chaos)?,
            RandomTask::StaleMember => generator.stale_member(chaos)?,
            RandomTask::Targeted(targeted) => generator.targeted_fault(chaos, targeted),
            RandomTask::FollowUp(number) => generator.follow_up(self.follow_ups.get(number)?),
        };
        match generated {
            GeneratedFault::NoTarget(spec) => {
                env.report_no_target(faults.add_random(spec));
                None
            }
            GeneratedFault::Inject(spec, follow_up) => {
                if let Some(follow_up) = follow_up {
                    env.schedule_fault(
                        follow_up.at,
                        FaultTask::Random(RandomTask::FollowUp(self.follow_ups.len())),
                    );
                    self.follow_ups.push(Arc::new(follow_up));
                }
                self.overlapping += 1;
                let description = Arc::clone(&spec.description);
                let fault = faults.add_random(spec);
                env.emit(
                    ProcessId::World,
                    CausalContext::NONE,
                    FaultFact::FaultDrawn { fault, description },
                );
                Some(fault)
            }
        }
    }

    /// Returns whether the target of a random fault may restart now. If the target holds the last
    /// reliable replica of a partition, the lost data is restored to its disk.
    pub(super) fn may_restart(
        &self,
        fault: FaultIndex,
        victim: Instance,
        transport: &Transport,
        slots: &mut Slots,
        env: &mut SimEnv,
    ) -> bool {
        let slot = &slots[victim.index];
        let ProcessId::Broker(broker) = slot.id else { return true };
        if slot.is_up || !slots.is_current(victim) || slot.last_crash == CrashKind::Process {
            return true;
        }
        match self
            .bounds(slots, env)
            .restart_decision(broker, transport.has_pending_heartbeats(victim.index))
        {
            RestartDecision::Now => true,
            RestartDecision::Later => false,
            RestartDecision::WithoutLoss => {
                let slot = &mut slots[victim.index];
                slot.last_crash = CrashKind::Process;
                Arc::make_mut(&mut slot.disk).restore();
                if let Some(disk_fault) = slot.disk_fault {
                    slot.end_disk_fault(disk_fault.fault);
                }
                env.add_impact(Some(fault), |impact| impact.was_spared = true);
                env.emit(
                    ProcessId::World,
                    CausalContext::NONE,
                    FaultFact::FaultSpared { fault, target: ProcessId::Broker(broker) },
                );
                true
            }
        }
    }

    /// Sends a command to the admin client. If `fault` is given, the command counts toward the
    /// impact of that fault.
    pub(super) fn send_admin_command(
        &mut self,
        fault: Option<FaultIndex>,
        command: Command,
        slots: &mut Slots,
        env: &mut SimEnv,
    ) {
        if let Command::Ask(Request::RemoveRaftVoter(request)) = &command {
            self.removed_voters.retain(|(_, until)| *until > env.now);
            self.removed_voters.push((request.voter, env.now.plus(ADMIN_RETRY_TIMEOUT)));
        }
        env.add_impact(fault, |impact| impact.orders += 1);
        let admin = &mut slots[env.setup.admin()];
        if admin.is_up {
            admin.deliver_after_faults(PendingInput::Command(command), env);
        }
    }

    /// Replaces a voter that restarted with a new disk. The disk has a new directory ID, so the
    /// quorum treats the server as a different voter (KIP-853).
    pub(super) fn replace_voter(
        &mut self,
        index: ProcessIndex,
        slots: &mut Slots,
        env: &mut SimEnv,
    ) {
        let process = env.id(index);
        let lost = env.roles.voters().iter().find(|key| key.voter == process).copied();
        // Without directory IDs, the quorum treats the server as the same voter despite the new
        // disk.
        let Some(lost) = lost.filter(|key| key.directory.is_some()) else { return };
        // Remove the old voter first, because the quorum rejects a second voter with the same node
        // ID (DUPLICATE_VOTER).
        self.send_admin_command(
            None,
            Command::Ask(RemoveRaftVoterRequest { voter: lost }.into()),
            slots,
            env,
        );
        let voter = self.bounds(slots, env).voter_key(process);
        self.send_admin_command(
            None,
            Command::Ask(AddRaftVoterRequest { voter }.into()),
            slots,
            env,
        );
    }
}
