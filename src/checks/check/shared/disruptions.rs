//! Tracks which processes and links were disrupted, and when. A deadline starts at the last
//! disruption of the processes that its subject depends on, so a fault elsewhere in the cluster
//! does not postpone the deadline.

use super::convergence::is_writable;
use super::state::SharedState;
use crate::check::Deadline;
use tribunal_model::event::{
    ClientFact, ControllerFact, DiskFault, DropReason, Event, Fact, FaultFact, FaultIndex,
    GroupFact, NetworkFact, TransactionFact, WorldFact,
};
use tribunal_model::ids::{ProcessId, Step, TopicPartition};
use tribunal_model::plan::HARMLESS_DELAY_DIVISOR;
use tribunal_model::sorted::{SortedMap, SortedSet};
use tribunal_model::time::{Duration, Instant};

/// A pause or a delay of at most `heal-time` divided by this number is a disruption only if it
/// breaks a connection.
const SHORT_DELAY_DIVISOR: u64 = 30;

/// The sender and the receiver of a message. The receiver is [`ProcessId::World`] if it is unknown.
type Link = (ProcessId, ProcessId);

/// The processes and partitions that a partition, a group or a transaction needs in order to make
/// progress.
#[derive(Clone, Debug, Default)]
pub(in crate::check) struct Dependencies {
    pub(in crate::check) processes: SortedSet<ProcessId>,
    pub(in crate::check) partitions: Vec<TopicPartition>,
    /// The only broker that the clients need, if there is just one. Otherwise, a client may send
    /// metadata requests to any broker.
    pub(in crate::check) only_broker: Option<ProcessId>,
    /// The only processes whose wall clocks can delay the subject, if not all of them can.
    pub(in crate::check) wall_clocks: Option<SortedSet<ProcessId>>,
    /// Whether the subject needs a metadata quorum that is not working normally.
    needs_election: bool,
}

impl Dependencies {
    /// Returns the given partitions and processes, together with the partitions' replicas and the
    /// active controller. The other voters count only while the quorum is not committing records.
    pub(in crate::check) fn new(
        state: &SharedState,
        partitions: &[TopicPartition],
        processes: &[ProcessId],
    ) -> Self {
        let mut dependencies = Self::without_controller(state, partitions, processes);
        let leader = state
            .ledger
            .partition(TopicPartition::METADATA)
            .and_then(|ledger| ledger.newest_leader);
        match leader.filter(|_| state.liveness.is_quorum_working(state.now)) {
            Some((leader, _)) => _ = dependencies.processes.insert(leader),
            None => {
                dependencies.processes.extend(state.liveness.voters());
                dependencies.needs_election = true;
            }
        }
        dependencies
    }

    /// Like [`Dependencies::new`], for a subject that needs the controller only while one of its
    /// partitions is not working.
    pub(in crate::check) fn of_coordinator(
        state: &SharedState,
        partitions: &[TopicPartition],
        processes: &[ProcessId],
    ) -> Self {
        let dependencies = Self::without_controller(state, partitions, processes);
        let is_lagging = state
            .liveness
            .lagging_brokers(state.now)
            .iter()
            .any(|(broker, _)| dependencies.processes.contains(&ProcessId::Broker(*broker)));
        let is_working =
            !is_lagging && partitions.iter().all(|partition| is_writable(state, *partition));
        if is_working { dependencies } else { Self::new(state, partitions, processes) }
    }

    pub(in crate::check) fn without_controller(
        state: &SharedState,
        partitions: &[TopicPartition],
        processes: &[ProcessId],
    ) -> Self {
        let mut all: SortedSet<ProcessId> = processes.iter().copied().collect();
        for facts in partitions
            .iter()
            .filter_map(|partition| state.ledger.partition(*partition)?.facts.as_ref())
        {
            all.extend(facts.replicas.iter().copied().map(ProcessId::Broker));
        }
        Self { processes: all, partitions: partitions.to_vec(), ..Self::default() }
    }

    /// Returns whether the subject uses a link.
    pub(in crate::check) fn has_link(&self, link: Link) -> bool {
        match link {
            (process, ProcessId::World) => self.processes.contains(&process),
            (client @ ProcessId::Client(_), server) | (server, client @ ProcessId::Client(_)) => {
                self.processes.contains(&client)
                    && matches!(server, ProcessId::Broker(_))
                    && self.only_broker.is_none_or(|broker| broker == server)
            }
            (from, to) => self.processes.contains(&from) && self.processes.contains(&to),
        }
    }

    /// Returns the time that the slowest of the processes may need to recover, which is at least
    /// `heal-time`.
    pub(in crate::check) fn deadline(&self, state: &SharedState) -> Deadline {
        let recoveries = self
            .processes
            .iter()
            .filter_map(|process| state.tolerances.recovery.get(process))
            .copied();
        let election = state.tolerances.election.filter(|_| self.needs_election);
        recoveries
            .chain(election)
            .fold(Deadline::sum(&[("heal-time", state.guarantees.heal_time)]), Deadline::max)
    }

    /// Returns whether one of the processes is paused or stalled, or one of the links is down.
    pub(in crate::check) fn is_blocked(&self, state: &SharedState) -> bool {
        let SharedState { liveness, disruptions, .. } = state;
        // No event marks the end of a disk stall, so a short stall appears to last until the
        // process next does something.
        let since = Instant(state.now.0.saturating_sub(state.guarantees.heal_time.0 / 10));
        let is_needed = |link: Link| {
            self.has_link(link) && liveness.is_running(link.0) && liveness.is_running(link.1)
        };
        self.processes.iter().any(|process| liveness.is_suspended(*process, since))
            || disruptions.failed_links.iter().any(|(_, link)| is_needed(*link))
    }
}

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct Disruptions {
    processes: SortedMap<ProcessId, Instant>,
    links: SortedMap<Link, Instant>,
    /// The time at which the coordinator of each partition of an internal topic last changed.
    coordinators: SortedMap<TopicPartition, Instant>,
    failed_links: SortedSet<(FaultIndex, Link)>,
    /// The faults that have not ended, each with the step at which it fired.
    active: SortedMap<FaultIndex, Step>,
    /// The step at which an active fault first affected a link, and the time until which its latest
    /// effect lasts.
    effects: SortedMap<(FaultIndex, Link), (Step, Instant)>,
    /// The time at which the wall clock of each process has made up for its last jump.
    clocks: SortedMap<ProcessId, Instant>,
    /// The latest pause of each process.
    paused: SortedMap<ProcessId, Instant>,
    /// The links on which an active fault causes short delays, with the time of the latest one.
    slow_links: SortedMap<(FaultIndex, Link), Instant>,
    /// The step and the receiver of the latest message. The event for a delay follows that of its
    /// message and names no receiver.
    pub(super) last_message: Option<(Step, ProcessId)>,
}

impl Disruptions {
    pub(super) fn observe(&mut self, event: &Event, heal_time: Duration) {
        match &event.fact {
            Fact::Fault(fact) => self.observe_fault(event, fact),
            Fact::Network(fact) => self.observe_network(event, fact, heal_time),
            // A clock jump that moves deadlines is passed to `record_clock_jump`.
            Fact::World(
                WorldFact::ClockSet { .. }
                | WorldFact::ClockJumped { .. }
                | WorldFact::TokenRefreshed { .. }
                | WorldFact::IdleTimeSkipped { .. },
            ) => {}
            Fact::World(WorldFact::DiskFaulted { fault: DiskFault::Stalled, .. }) => {}
            Fact::World(WorldFact::ProcessPaused {}) => {
                self.paused.insert(event.process, event.at);
            }
            Fact::World(WorldFact::ProcessResumed {})
                if self.paused.get(&event.process).is_some_and(|at| {
                    event.at.since(*at).0 <= heal_time.0 / SHORT_DELAY_DIVISOR
                }) => {}
            Fact::World(_)
            | Fact::Controller(ControllerFact::ControllerActivated { .. })
            | Fact::Client(
                ClientFact::Subscribed { .. }
                | ClientFact::GroupLeft { .. }
                | ClientFact::RecordFailed { .. },
            ) => {
                self.processes.insert(event.process, event.at);
            }
            Fact::Group(GroupFact::CoordinatorLoaded { partition, .. })
            | Fact::Transaction(TransactionFact::TransactionsLoaded { partition, .. }) => {
                self.coordinators.insert(*partition, event.at);
            }
            _ => {}
        }
    }

    /// Treats a backward jump as a disruption until the clock has caught up, unless it stops timers
    /// only briefly. A forward jump delays nothing, and an election or a rebalance that it causes
    /// is a separate disruption.
    pub(super) fn record_clock_jump(&mut self, event: &Event, by_us: i64, heal_time: Duration) {
        let is_behind = self.clocks.get(&event.process).is_some_and(|until| *until > event.at);
        if !is_behind && (by_us >= 0 || by_us.unsigned_abs() <= heal_time.0 / SHORT_DELAY_DIVISOR) {
            return;
        }
        let until = self.clocks.entry(event.process).or_default();
        *until = Instant(event.at.max(*until).0.saturating_add_signed(by_us.saturating_neg()))
            .max(event.at);
    }

    /// Ends the effect of earlier clock jumps, because a new incarnation has new timers.
    pub(super) fn restart_timers(&mut self, process: ProcessId) {
        self.clocks.remove(&process);
    }

    /// Returns the time at which all wall clocks have made up for their jumps.
    pub(in crate::check) fn clocks_caught_up_at(&self) -> Instant {
        self.clocks.values().copied().max().unwrap_or_default()
    }

    pub(in crate::check) fn has_failed_link(&self) -> bool {
        !self.failed_links.is_empty()
    }

    fn observe_fault(&mut self, event: &Event, fact: &FaultFact) {
        match *fact {
            FaultFact::FaultStruck { fault, .. } => _ = self.active.insert(fault, event.step),
            FaultFact::FaultHealed { fault, .. } => {
                self.active.remove(&fault);
                for ((_, link), (_, until)) in
                    self.effects.iter().filter(|((cause, _), _)| *cause == fault)
                {
                    let disrupted = self.links.entry(*link).or_default();
                    *disrupted = event.at.min(*until).max(*disrupted);
                }
                self.slow_links.retain(|(cause, _), _| *cause != fault);
                self.effects.retain(|(cause, _), _| *cause != fault);
            }
            FaultFact::LinkCut { fault, from, to } => {
                self.failed_links.insert((fault, (from, to)));
            }
            FaultFact::LinkHealed { fault, from, to } => {
                self.failed_links.remove(&(fault, (from, to)));
                self.links.insert((from, to), event.at);
            }
            _ => {}
        }
    }

    fn observe_network(&mut self, event: &Event, fact: &NetworkFact, heal_time: Duration) {
        let (fault, link, lasts) = match *fact {
            NetworkFact::MessageDelayed { sent, by_us, fault: Some(fault) }
                if by_us > heal_time.0 / HARMLESS_DELAY_DIVISOR =>
            {
                let to = self
                    .last_message
                    .filter(|(step, _)| *step == sent)
                    .map_or(ProcessId::World, |(_, to)| to);
                if by_us <= heal_time.0 / SHORT_DELAY_DIVISOR {
                    self.slow_links.insert((fault, (event.process, to)), event.at);
                    return;
                }
                (fault, (event.process, to), Duration(by_us))
            }
            NetworkFact::ConnectionClosed { server, .. } => {
                let links =
                    [(event.process, server), (server, event.process), (server, ProcessId::World)];
                let Some((&(fault, link), _)) = self.slow_links.iter().find(|((_, link), at)| {
                    links.contains(link) && event.at.since(**at) <= heal_time
                }) else {
                    return;
                };
                (fault, link, Duration::ZERO)
            }
            NetworkFact::MessageDropped {
                to,
                why: DropReason::Disconnected,
                fault: Some(fault),
                ..
            }
            | NetworkFact::RequestRefused { from: to, fault, .. } => {
                (fault, (event.process, to), Duration::ZERO)
            }
            NetworkFact::ConnectionForgotten { client, server, fault, .. } => {
                (fault, (client, server), Duration::ZERO)
            }
            // A lossy link also loses connection attempts, for which there is no event.
            NetworkFact::MessageDropped { to, fault: Some(fault), .. }
            | NetworkFact::MessageHeld { to, fault: Some(fault), .. } => {
                (fault, (event.process, to), Duration::MAX)
            }
            // A client can miss the response to a duplicated request.
            NetworkFact::MessageDuplicated { to, .. }
                if matches!(event.process, ProcessId::Client(_)) =>
            {
                self.links.insert((event.process, to), event.at);
                return;
            }
            NetworkFact::ClientThrottled { client, throttle_ms, .. } => {
                self.links.insert(
                    (event.process, client),
                    event.at.plus(Duration::from_millis(throttle_ms)),
                );
                return;
            }
            _ => return,
        };
        if self.active.contains_key(&fault) {
            let (_, until) = self.effects.entry((fault, link)).or_insert((event.step, event.at));
            *until = event.at.plus(lasts).max(*until);
        }
    }

    /// Returns the time of the last disruption, not counting the effects of faults that are still
    /// active.
    pub(in crate::check) fn last(&self, dependencies: &Dependencies) -> Instant {
        let processes =
            dependencies.processes.iter().filter_map(|process| self.processes.get(process));
        let coordinators =
            dependencies.partitions.iter().filter_map(|partition| self.coordinators.get(partition));
        let links =
            self.links.iter().filter(|(link, _)| dependencies.has_link(**link)).map(|(_, at)| at);
        let clocks = dependencies
            .wall_clocks
            .as_ref()
            .unwrap_or(&dependencies.processes)
            .iter()
            .filter_map(|process| self.clocks.get(process));
        processes.chain(coordinators).chain(clocks).chain(links).copied().max().unwrap_or_default()
    }

    /// Finds an active fault that has affected one of the links within `period` before `now`.
    /// Returns the steps of the fault and of its first effect on that link.
    pub(in crate::check) fn active_fault(
        &self,
        dependencies: &Dependencies,
        now: Instant,
        period: Duration,
    ) -> Option<[Step; 2]> {
        let mut recent = self.effects.iter().filter(|(_, (_, until))| now < until.plus(period));
        let ((fault, _), (effect, _)) =
            recent.find(|((_, link), _)| dependencies.has_link(*link))?;
        Some([*self.active.get(fault)?, *effect])
    }
}
