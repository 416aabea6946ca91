//! Advances a run without checks, ends faults when the cluster reaches a state, and sends a record
//! in each new leader epoch.
//!
//! Invariant: every decision takes effect at a future time and is stored in the [`Schedule`], so a
//! scenario file can repeat it.

use std::sync::Arc;

use super::restarts::{self, Outage};
use super::setup::{RunSetup, clock_effects_end};
use super::steps::{ProtocolStep, StepTracker};
use crate::broker::REGISTRATION_TIMED_OUT;
use crate::context::NewRecord;
use crate::event::WorldFact;
use crate::event::{
    ClientFact, ControllerFact, Event, Fact, GroupFact, GroupState, NetworkFact, RaftFact,
    ReplicaFact, ShareFact,
};
use crate::ids::{BrokerId, LeaderEpoch, ProcessId, TopicPartition};
use crate::scenario::file::FaultEntry;
use crate::sim::host::{RunOptions, Session};
use crate::time::{Duration, Instant};
use crate::trial::shrink::{AddedFault, AddedSend, Schedule};
use tribunal_scenario::internal::{Action, Effect, Fault, Selector};

/// The shortest time after which anything can be added to a run.
pub(in crate::trial) const TICK: Duration = Duration(1);
/// The maximum number of additional records in a run. The limit stops a cluster that elects leaders
/// forever from growing its logs.
const PROBES_MAX: usize = 64;

/// The state that ends a fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::trial) enum Until {
    Fenced(BrokerId),
    IsrShrunk,
    ControllerElected,
    MemberRemoved,
    MessageDelayed,
    /// The cluster has acknowledged a record without the fault's target.
    Acknowledged,
    GroupStable,
}

/// A generated fault.
#[derive(Clone, Debug, PartialEq)]
pub(in crate::trial) struct PlannedFault {
    pub at: Instant,
    pub action: Action,
    /// The duration, or `None` for an instantaneous fault. With `until`, this is the longest time
    /// to wait for that state.
    pub lasts: Option<Duration>,
    pub until: Option<Until>,
    /// The second step of an operator's action, with its delay.
    pub follow_up: Option<(Duration, Action)>,
}

impl PlannedFault {
    pub fn new(at: Instant, action: Action, lasts: Option<Duration>) -> Self {
        Self { at, action, lasts, until: None, follow_up: None }
    }
}

/// A fault that waits for a state.
#[derive(Clone, Copy)]
struct Waiting {
    /// The fault's index in the schedule.
    index: usize,
    until: Until,
    deadline: Instant,
    is_reached: bool,
}

pub(in crate::trial) struct Driver {
    pub setup: Arc<RunSetup>,
    pub session: Session,
    pub schedule: Schedule,
    /// Whether a producer sends a record to each new leader.
    pub sends_probes: bool,
    /// Whether a broker restarts after a disk fault or a registration timeout. Otherwise, a
    /// temporary fault would become permanent.
    pub restarts_brokers: bool,
    /// The time until which the added faults and sends have a direct effect.
    pub busy_until: Instant,
    /// The time before which the run cannot have settled.
    pub min_end: Instant,
    steps: StepTracker,
    waiting: Vec<Waiting>,
}

impl Driver {
    pub fn new(setup: Arc<RunSetup>) -> Self {
        let session = Session::new(&setup.scenario, &RunOptions::from_seed(setup.seed));
        let schedule = Schedule { seed: setup.seed, ..Schedule::default() };
        Self {
            min_end: setup.last_scheduled,
            setup,
            session,
            schedule,
            sends_probes: false,
            restarts_brokers: true,
            busy_until: Instant::ZERO,
            steps: StepTracker::default(),
            waiting: Vec::new(),
        }
    }

    pub fn fork(&self) -> Self {
        let (setup, schedule, steps, waiting) = (
            Arc::clone(&self.setup),
            self.schedule.clone(),
            self.steps.clone(),
            self.waiting.clone(),
        );
        Self { setup, session: self.session.fork(), schedule, steps, waiting, ..*self }
    }

    pub fn now(&self) -> Instant {
        self.session.world().now()
    }

    /// Returns whether the run cannot continue, because an assertion has failed or the longest
    /// possible run has ended.
    pub fn is_over(&self) -> bool {
        self.session.world().is_over() || self.now().0 >= self.setup.scenario.duration.0
    }

    pub fn is_running(&self, process: ProcessId) -> bool {
        self.session.world().processes().any(|entry| entry == (process, true))
    }

    pub fn has_active_fault(&self) -> bool {
        !self.waiting.is_empty() || self.now() < self.busy_until
    }

    pub fn latest_step(&self) -> Option<Instant> {
        self.steps.latest.map(|(at, _)| at)
    }

    pub fn topic_disk_faults(&self) -> &[crate::event::DiskFault] {
        &self.steps.topic_disk_faults
    }

    pub fn record_steps(&mut self) {
        self.steps.recorded = Some(Vec::new());
    }

    pub fn take_steps(&mut self) -> Vec<ProtocolStep> {
        self.steps.recorded.take().unwrap_or_default()
    }

    pub fn inject(&mut self, PlannedFault { at, action, lasts, until, follow_up }: PlannedFault) {
        if let Some((until, limit)) = until.zip(lasts) {
            self.waiting.push(Waiting {
                index: self.schedule.faults.len(),
                until,
                deadline: at.plus(limit),
                is_reached: false,
            });
        }
        self.add_fault(Fault::new(at, action, lasts.filter(|_| until.is_none())), None);
        if let Some((delay, action)) = follow_up {
            self.follow_up(PlannedFault::new(at.plus(delay), action, None));
        }
    }

    fn follow_up(&mut self, step: PlannedFault) {
        self.inject(step);
        if let Some(added) = self.schedule.faults.last_mut() {
            added.is_follow_up = true;
        }
    }

    /// Returns the processes whose clocks are wrong at a time because of an added fault.
    pub fn wrong_clocks(&self, at: Instant) -> impl Iterator<Item = &Selector> {
        let is_active = move |fault: &&AddedFault| {
            fault
                .spec
                .when
                .time()
                .zip(fault.lasts)
                .is_none_or(|(start, lasts)| at <= start.plus(lasts))
        };
        let actions = self.schedule.faults.iter().filter(is_active).map(|fault| &fault.spec.action);
        actions
            .filter(|it| matches!(it.effect, Effect::ClockJump { .. } | Effect::ClockDrift { .. }))
            .flat_map(|action| &action.targets)
    }

    /// Returns the number of clocks that stay wrong, each of which counts toward the overlap.
    pub fn skewed_clocks(&self) -> u32 {
        self.wrong_clocks(Instant(u64::MAX)).map(|_| 1).sum()
    }

    /// Adds a fault that starts in the future, and returns its index in the schedule.
    pub fn add_fault(&mut self, spec: Fault, keys: Option<FaultEntry>) -> usize {
        self.session.world_mut().inject(spec.clone());
        self.min_end =
            self.min_end.max(clock_effects_end(&self.setup.scenario, &spec).unwrap_or_default());
        self.note_end(
            &spec.action,
            spec.when.time().unwrap_or_default().plus(spec.lasts.unwrap_or_default()),
        );
        self.schedule.faults.push(AddedFault {
            lasts: spec.lasts,
            is_follow_up: matches!(spec.action.effect, Effect::Restart),
            spec: Arc::new(spec),
            keys: keys.map(Arc::new),
        });
        self.schedule.faults.len() - 1
    }

    /// Ends a fault after `delay`. Returns `false` if the fault has not started or already has an
    /// end.
    pub fn end_fault(&mut self, index: usize, delay: Duration) -> bool {
        let end = self.now().plus(delay);
        let Some(fault) = self.schedule.faults.get_mut(index).filter(|fault| fault.lasts.is_none())
        else {
            return false;
        };
        let Some(start) = fault.spec.when.time().filter(|start| *start < end) else { return false };
        fault.lasts = Some(end.since(start));
        let spec = Arc::clone(&fault.spec);
        self.session.world_mut().end_fault(self.setup.scenario.faults.len() + index, end);
        self.note_end(&spec.action, end);
        true
    }

    fn note_end(&mut self, action: &Action, end: Instant) {
        let last_arrival = if let Effect::Delay { by, up_to: None, .. } = action.effect {
            end.plus(by)
        } else {
            end
        };
        self.busy_until = self.busy_until.max(last_arrival);
    }

    pub fn send(&mut self, send: AddedSend) {
        let (key, value) = (Some(send.key.clone().into()), Some(send.value.clone().into()));
        self.session.world_mut().add_send(
            send.producer,
            send.at,
            NewRecord { key, value, partition: send.partition, ..NewRecord::default() },
        );
        self.busy_until = self.busy_until.max(send.at);
        self.schedule.sends.push(send);
    }

    /// Advances the run to `end`. Stops early and returns `true` if `observe` returns `true` for an
    /// event.
    pub fn advance(&mut self, end: Instant, observe: &mut dyn FnMut(&Event) -> bool) -> bool {
        let first_fault = self.setup.scenario.faults.len();
        loop {
            let target =
                self.waiting.iter().map(|waiting| waiting.deadline).fold(end, Instant::min);
            let (mut is_stopped, mut epochs, mut halted) = (false, Vec::new(), None);
            let Self { session, steps, waiting, sends_probes, .. } = self;
            let is_interrupted = session.run_until(target, &mut |event| {
                is_stopped |= observe(event);
                let mut must_react = false;
                match &event.fact {
                    Fact::Network(
                        NetworkFact::MessageSent { .. } | NetworkFact::MessageDelivered { .. },
                    )
                    | Fact::Log(_) => {}
                    Fact::Replica(ReplicaFact::BecameLeader { partition, epoch, .. })
                        if *sends_probes && epoch.0 > 0 =>
                    {
                        epochs.push((*partition, *epoch));
                        must_react = true;
                    }
                    Fact::World(WorldFact::ProcessHalted { why, .. }) => {
                        let is_late = why.as_str() == REGISTRATION_TIMED_OUT;
                        let outage =
                            if is_late { Outage::RegistrationTimedOut } else { Outage::Halted };
                        (halted, must_react) = (Some((event.process, outage)), true);
                    }
                    Fact::Replica(ReplicaFact::ReplicaOffline { .. }) => {
                        (halted, must_react) = (Some((event.process, Outage::OfflineLog)), true);
                    }
                    fact => {
                        for fault in waiting.iter_mut().filter(|fault| {
                            is_reached(fault.until, first_fault + fault.index, fact, steps)
                        }) {
                            (fault.is_reached, must_react) = (true, true);
                        }
                    }
                }
                steps.observe(event);
                is_stopped || must_react
            });
            self.update_waiting_faults();
            if let Some((server, outage)) =
                halted.filter(|_| self.restarts_brokers && !self.is_over())
                && let Some(restart) = restarts::restart(self, server, outage)
            {
                self.follow_up(restart);
            }
            for (partition, epoch) in epochs {
                self.send_probe(partition, epoch);
            }
            if is_stopped || self.is_over() || (!is_interrupted && target == end) {
                return is_stopped;
            }
        }
    }

    /// After a fault has been detected, it continues until the cluster has made progress without
    /// its target.
    fn update_waiting_faults(&mut self) {
        let (now, timeouts) = (self.now(), self.setup.timeouts);
        for fault in std::mem::take(&mut self.waiting) {
            let next = |until| Waiting {
                until,
                deadline: now.plus(timeouts.request).plus(timeouts.brief()),
                is_reached: false,
                ..fault
            };
            match (fault.is_reached, fault.until) {
                (false, _) if now < fault.deadline => self.waiting.push(fault),
                (false, _) | (true, Until::MessageDelayed) => _ = self.end_fault(fault.index, TICK),
                (true, Until::Fenced(_) | Until::IsrShrunk) => {
                    self.waiting.push(next(Until::Acknowledged));
                }
                (true, Until::MemberRemoved) => self.waiting.push(next(Until::GroupStable)),
                (true, Until::ControllerElected | Until::Acknowledged | Until::GroupStable) => {
                    _ = self.end_fault(fault.index, timeouts.brief());
                }
            }
        }
    }

    /// Sends a record to a partition that has a new leader, because logs can diverge only if
    /// several leaders write to them.
    fn send_probe(&mut self, partition: TopicPartition, epoch: LeaderEpoch) {
        let Some(topic) = self
            .steps
            .topics
            .get(&partition.topic)
            .filter(|_| self.schedule.sends.len() < PROBES_MAX)
        else {
            return;
        };
        let at = self.now().plus(TICK);
        let sender = self.setup.senders().find(|producer| {
            let is_under_load =
                producer.load.is_some_and(|load| (load.from..load.until).contains(&at));
            let writes_here = producer.setup.topic == topic.name
                && producer.setup.partition.is_none_or(|only| only == partition.partition);
            writes_here
                && partition.partition.0 < topic.partitions
                && !is_under_load
                && producer.setup.config.transactional_id.is_none()
                && self.is_running(producer.setup.process)
        });
        if let Some(producer) = sender.map(|producer| producer.setup.process) {
            let (key, value) = (crate::check::PROBE_KEY.to_owned(), format!("epoch-{}", epoch.0));
            self.send(AddedSend { producer, at, key, value, partition: Some(partition.partition) });
        }
    }
}

/// Returns whether an event shows the state that the fault with this index waits for. `steps` has
/// not seen the event yet.
fn is_reached(until: Until, fault_index: usize, fact: &Fact, steps: &StepTracker) -> bool {
    match (until, fact) {
        (Until::Fenced(target), Fact::Controller(ControllerFact::BrokerFenced { broker, .. })) => {
            *broker == target
        }
        (
            Until::IsrShrunk,
            Fact::Controller(ControllerFact::PartitionChanged { partition, now }),
        ) => steps.partitions.get(partition).is_some_and(|before| now.isr.len() < before.isr.len()),
        (
            Until::MessageDelayed,
            Fact::Network(NetworkFact::MessageDelayed { fault: Some(fault), .. }),
        ) => usize::from(fault.0) == fault_index,
        (Until::ControllerElected, Fact::Raft(RaftFact::QuorumLeaderElected { .. }))
        | (
            Until::MemberRemoved,
            Fact::Group(GroupFact::MemberLeft { .. })
            | Fact::Share(ShareFact::ShareMemberLeft { .. }),
        )
        | (Until::Acknowledged, Fact::Client(ClientFact::SendAcknowledged { .. }))
        | (
            Until::GroupStable,
            Fact::Group(GroupFact::GroupStateChanged { state: GroupState::Stable, .. }),
        ) => true,
        _ => false,
    }
}
