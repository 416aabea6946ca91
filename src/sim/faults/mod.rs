//! Fault injection, including the state and measured impact of each fault in a run.
//!
//! A scripted fault fires at a fixed time or after a triggering event. Random faults are generated
//! by `chaos` and then follow the same path as scripted faults.
//!
//! Invariant: a fault's index never changes. Scripted faults are numbered in the order of the
//! scenario file, and random faults are numbered in the order in which they are generated.
//!
//! * `triggers` holds the faults that are waiting for an event.
//! * `targets` resolves a fault's targets to processes and links.
//! * `links`, `disks` and `shutdown` each implement one kind of fault. Response faults are part of
//!   `transport`.
//!
//! A fault can affect both processes and connections, so `World` starts and ends it (see
//! `world/faults`).

mod disks;
pub(super) mod links;
pub(super) mod shutdown;
pub(super) mod targets;
mod triggers;

use std::ops::{Index, IndexMut};
use std::sync::Arc;
use tribunal_model::sorted::SortedMap;

use self::shutdown::RollingRestart;
use self::triggers::Triggers;
use super::chaos::RandomTask;
use super::env::SimEnv;
use super::process::{Instance, ProcessIndex, Slots};
use super::report::FaultEffect;
use super::transport::Direction;
use tribunal_model::event::{ConnectionNumber, Event, FaultIndex};
use tribunal_model::time::{Duration, Instant};
use tribunal_scenario::fault_kinds::Ending;
use tribunal_scenario::internal::{Effect, Fault};
use tribunal_scenario::{FAULTS_MAX, When};

/// A scheduled task for a fault or for a connection that a fault has affected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FaultTask {
    Inject(FaultIndex),
    Heal(FaultIndex),
    /// Restarts a server that the fault shut down.
    Restart(FaultIndex, ProcessIndex),
    /// Restarts a broker whose registration timed out under random faults, or an application that
    /// crashed at a record.
    RestartHalted(Instance),
    /// Toggles a flapping link between failed and healthy.
    Flap(FaultIndex),
    /// Advances a rolling restart if its next step is due.
    ContinueRolling(FaultIndex),
    /// Injects a scripted fault that has `bounded = true`, unless it would exceed the limits on
    /// random faults.
    InjectBounded(FaultIndex),
    /// Generates a random fault.
    Random(RandomTask),
    /// Retransmits a message that was lost on a link.
    Retransmit(ConnectionNumber, Direction),
    /// Retries establishing a connection.
    Connect(ConnectionNumber),
    /// Sends a response that a fault has delayed.
    DelayedResponse(ConnectionNumber),
    /// Ends the throttle time of a connection.
    Unmute(ConnectionNumber),
    /// Notifies a server that a connection has ended.
    Hangup(ConnectionNumber),
    /// Marks a certificate as expired. The value is the certificate's index in the scenario.
    ExpireCertificate(u32),
    /// Refreshes a token or marks it as expired. The value is the index among the users who have
    /// tokens.
    Token(u32),
}

impl FaultTask {
    /// Returns the sort key for tasks that are due at the same instant. Faults run first, in the
    /// order of the scenario file. Connection tasks run next, and random faults are generated last.
    /// A bounded fault takes the place of a random fault.
    pub(super) fn sort_key(self) -> u64 {
        match self {
            Self::Inject(fault) => u64::from(fault.0) * 2,
            Self::Heal(fault)
            | Self::Restart(fault, _)
            | Self::ContinueRolling(fault)
            | Self::Flap(fault) => u64::from(fault.0) * 2 + 1,
            Self::InjectBounded(fault) => (1 << 42) + u64::from(fault.0),
            Self::RestartHalted(process) => (1 << 39) + process.index.as_usize() as u64,
            Self::Random(task) => (1 << 63) + task.sort_key(),
            Self::ExpireCertificate(number) => (1 << 40) + u64::from(number),
            Self::Token(number) => (1 << 41) + u64::from(number),
            Self::Retransmit(connection, direction) => {
                (2 << 32) + u64::from(connection.0) * 2 + direction as u64
            }
            Self::Connect(connection) => (1 << 32) + u64::from(connection.0),
            Self::Unmute(connection) => (1 << 37) + u64::from(connection.0),
            Self::Hangup(connection) => (1 << 38) + u64::from(connection.0),
            Self::DelayedResponse(connection) => (1 << 36) + u64::from(connection.0),
        }
    }
}

pub(super) fn is_random(fault: FaultIndex) -> bool {
    fault >= FaultIndex::FIRST_RANDOM
}

#[derive(Clone, Debug)]
pub(super) struct FaultRecord {
    pub spec: Arc<Fault>,
    /// The time at which the fault was injected.
    injected_at: Option<Instant>,
    /// The affected processes. Roles are resolved only once, so this list does not change while the
    /// fault is active.
    pub victims: Vec<Instance>,
    /// The number of processes that have been restarted after this fault's controlled shutdown.
    restarted: usize,
    pub rolling: RollingRestart,
    pub has_ended: bool,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Faults {
    /// The scripted faults, followed by the random faults.
    records: SortedMap<FaultIndex, FaultRecord>,
    random_count: u16,
    triggers: Triggers,
}

impl Faults {
    /// Returns whether a fault is waiting for a number of commits, which can include repeated
    /// auto-commits.
    pub(super) fn awaits_commit(&self) -> bool {
        self.triggers.awaits_commit()
    }

    /// Records that the temporary random faults end by a time, so that their export does too.
    pub(super) fn shorten_random(&mut self, end: Instant) {
        for (_, record) in self.records.iter_mut().filter(|(fault, _)| is_random(**fault)) {
            if let Some((start, lasts)) = record.injected_at.zip(record.spec.lasts) {
                Arc::make_mut(&mut record.spec).lasts = Some(lasts.min(end.since(start)));
            }
        }
    }

    /// Adds a scripted fault.
    pub(super) fn add(&mut self, spec: Fault, env: &mut SimEnv) -> FaultIndex {
        let count = self.records.len() - usize::from(self.random_count);
        let fault = FaultIndex(
            u16::try_from(count).expect("the scenario parser rejects more than 32,768 faults"),
        );
        match &spec.when {
            When::At(at) => env.schedule_fault(*at, FaultTask::Inject(fault)),
            When::After(trigger, delay) => self.triggers.add(fault, trigger.clone(), *delay),
            When::Bounded(at) => {
                env.bounded.insert(fault);
                env.schedule_fault(*at, FaultTask::InjectBounded(fault));
            }
        }
        self.records.insert(fault, FaultRecord::new(spec));
        fault
    }

    /// Schedules the faults that are triggered by an event of the process at `index`.
    pub(super) fn trigger(&mut self, index: ProcessIndex, event: &Event, env: &mut SimEnv) {
        for due in self.triggers.observe(index, env.id(index), event.at, &event.fact, &env.roles) {
            // The process that emitted the triggering event has already run at this instant, so the
            // fault fires at least 1 µs later.
            env.schedule_fault(
                env.now.plus(due.delay.max(Duration(1))),
                FaultTask::Inject(due.fault),
            );
        }
    }

    /// Returns whether another random fault can be added without exhausting the range of fault
    /// indexes.
    pub(super) fn may_add_random(&self) -> bool {
        usize::from(self.random_count) < FAULTS_MAX
    }

    pub(super) fn add_random(&mut self, spec: Fault) -> FaultIndex {
        let fault = FaultIndex(FaultIndex::FIRST_RANDOM.0 + self.random_count);
        self.random_count += 1;
        self.records.insert(fault, FaultRecord::new(spec));
        fault
    }

    /// Adds a fault with a reserved index. No scripted fault may be added afterward.
    pub(super) fn insert(&mut self, fault: FaultIndex, spec: Fault) {
        self.records.insert(fault, FaultRecord::new(spec));
    }

    /// Returns whether this incarnation is down because of an active fault that will restart the
    /// process later.
    pub(super) fn holds_down(&self, instance: Instance) -> bool {
        let keeps_down = |effect: &Effect| effect.ending() == Ending::Restart;
        self.records.values().any(|record| {
            !record.has_ended
                && keeps_down(&record.spec.action.effect)
                && record.victims.contains(&instance)
        })
    }

    /// Returns whether a random fault, or a scripted fault with `bounded = true`, has been
    /// injected.
    pub(super) fn has_injected_bounded(&self, env: &SimEnv) -> bool {
        self.records.iter().any(|(fault, record)| {
            record.injected_at.is_some() && (is_random(*fault) || env.is_bounded(*fault))
        })
    }

    /// Returns the faults of a search that have ended.
    pub(super) fn ended_bounded(&self, env: &SimEnv) -> Vec<FaultIndex> {
        let ended = self.records.iter().filter(|(_, record)| record.has_ended);
        let faults = ended.map(|(fault, _)| *fault);
        faults.filter(|fault| is_random(*fault) || env.is_bounded(*fault)).collect()
    }

    /// Returns whether a fault has fired and has a scheduled end.
    pub(super) fn has_active(&self) -> bool {
        let is_rolling = |effect: &Effect| {
            matches!(effect, Effect::RollingRestart { .. } | Effect::RollingUpgrade { .. })
        };
        let mut active = self
            .records
            .values()
            .filter(|record| record.injected_at.is_some() && !record.has_ended);
        active.any(|record| record.spec.lasts.is_some() || is_rolling(&record.spec.action.effect))
    }

    pub(super) fn scripted(&self) -> Vec<Fault> {
        self.scripted_specs().cloned().collect()
    }

    pub(super) fn scripted_specs(&self) -> impl Iterator<Item = &Fault> {
        self.records.range(..FaultIndex::FIRST_RANDOM).map(|(_, record)| &*record.spec)
    }

    /// Returns the number of scripted faults before the first one that differs in `other`.
    pub(super) fn common_prefix(&self, other: &Self) -> usize {
        let pairs = self.scripted_specs().zip(other.scripted_specs());
        pairs
            .take_while(|(a, b)| a.when == b.when && a.lasts == b.lasts && a.action == b.action)
            .count()
    }

    /// Switches to the scripted faults of `other`. The faults after the common prefix must have
    /// times in the future.
    pub(super) fn replace_pending(&mut self, other: &Self, env: &mut SimEnv) {
        let common = self.common_prefix(other);
        let is_kept = |fault: FaultIndex| usize::from(fault.0) < common || is_random(fault);
        self.records.retain(|fault, _| is_kept(*fault));
        env.bounded.retain(|fault| is_kept(*fault));
        env.queue.reschedule_faults(|task, at| match task {
            FaultTask::Inject(fault) | FaultTask::InjectBounded(fault) if !is_kept(fault) => None,
            _ => Some(at),
        });
        for (fault, record) in other.records.iter() {
            match self.records.get_mut(fault) {
                // Equal faults can differ in their notation.
                Some(own) => own.spec = Arc::clone(&record.spec),
                None => _ = self.add(Fault::clone(&record.spec), env),
            }
        }
    }

    /// Returns the random faults that were injected, in order.
    pub(super) fn injected_random(&self) -> Vec<Fault> {
        let random = self.records.range(FaultIndex::FIRST_RANDOM..).map(|(_, record)| record);
        random
            .filter(|record| record.injected_at.is_some())
            .map(|record| Fault::clone(&record.spec))
            .collect()
    }

    /// Records the length of the pauses that the crash of a process ends.
    pub(super) fn end_pauses(&self, index: ProcessIndex, slots: &Slots, env: &mut SimEnv) {
        for (fault, record) in self.records.iter().filter(|(_, record)| !record.has_ended) {
            if matches!(record.spec.action.effect, Effect::Pause)
                && record.victims.iter().any(|it| it.index == index && slots.is_current(*it))
            {
                let span = env.now.since(record.injected_at.unwrap_or(env.now));
                env.add_impact(Some(*fault), |impact| impact.stopped = impact.stopped.plus(span));
            }
        }
    }

    /// Returns the impact of each fault so far, listing scripted faults before random faults.
    pub(super) fn effects(&self, slots: &Slots, env: &SimEnv) -> Vec<FaultEffect> {
        let effects = self.records.iter().map(|(&fault, record)| {
            let mut effect = env.impact(fault);
            // The recorded impact does not yet include the downtime of processes that are still
            // down or paused.
            let is_crash = record.spec.action.effect.crash_kind().is_some();
            let stops = is_crash || record.spec.action.effect == Effect::Pause;
            let span =
                record.injected_at.map_or(Duration::ZERO, |injected_at| env.now.since(injected_at));
            for victim in record.victims.iter().filter(|_| stops && !record.has_ended) {
                let slot = &slots[victim.index];
                let is_down = !slot.is_up && is_crash;
                if slots.is_current(*victim) && (is_down || (slot.is_up && slot.pauses > 0)) {
                    effect.stopped = effect.stopped.plus(span);
                }
            }
            FaultEffect {
                text: record.spec.description.to_string(),
                effect,
                is_random: is_random(fault),
            }
        });
        effects.collect()
    }
}

impl Index<FaultIndex> for Faults {
    type Output = FaultRecord;

    fn index(&self, fault: FaultIndex) -> &FaultRecord {
        self.records.get(&fault).expect("every fault index comes from `add` or `add_random`")
    }
}

impl IndexMut<FaultIndex> for Faults {
    fn index_mut(&mut self, fault: FaultIndex) -> &mut FaultRecord {
        self.records.get_mut(&fault).expect("every fault index comes from `add` or `add_random`")
    }
}

impl FaultRecord {
    fn new(spec: Fault) -> Self {
        let (spec, rolling) = (Arc::new(spec), RollingRestart::default());
        Self {
            spec,
            injected_at: None,
            victims: Vec::new(),
            restarted: 0,
            rolling,
            has_ended: false,
        }
    }

    /// Binds the fault to the current incarnations of its targets.
    pub(super) fn begin(&mut self, targets: &[ProcessIndex], slots: &Slots, now: Instant) {
        self.injected_at = Some(now);
        self.victims = targets.iter().map(|index| slots.instance(*index)).collect();
        if let Effect::RollingRestart { between } | Effect::RollingUpgrade { between, .. } =
            self.spec.action.effect
        {
            self.rolling = RollingRestart::new(targets, between);
        }
    }

    /// Ends the fault and returns how long it was active.
    pub(super) fn end(&mut self, now: Instant) -> Duration {
        self.has_ended = true;
        now.since(self.injected_at.unwrap_or(now))
    }
}
