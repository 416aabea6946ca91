//! Which processes are up, and how far each broker has applied the metadata.
//!
//! Called by: `Checks`; read by `converges`, `acks-all-durable` and `any-ack-durable`.

use std::collections::VecDeque;

use tribunal_model::ids::{BrokerEpoch, BrokerId, BrokerSet, Incarnation, Offset, ProcessId, VoterKey};
use tribunal_model::sorted::{SortedMap, SortedSet};
use tribunal_model::time::{Duration, Instant};

/// The time that brokers may take to follow the metadata.
const FOLLOWING: Duration = Duration::from_secs(1);

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct Liveness {
    brokers: BrokerSet,
    paused: SortedSet<ProcessId>,
    /// The processes that wait for their disks, and since when.
    stalled: SortedMap<ProcessId, Instant>,
    applied: SortedMap<BrokerId, Offset>,
    alive: SortedSet<ProcessId>,
    registered: SortedMap<BrokerId, BrokerEpoch>,
    /// The newest incarnation of each broker that was ever registered.
    newest: SortedMap<BrokerId, Incarnation>,
    /// Live brokers that an earlier incarnation of theirs has replaced: its registration arrived late, after the session of the present
    /// one had ended. The controller refuses their heartbeats from then on, and in Kafka's `BrokerLifecycleManager` nothing ends that
    /// but a restart.
    usurped: BrokerSet,
    voters: Vec<VoterKey>,
    /// Voters whose disk was replaced, so that their server no longer votes under this key.
    replaced: Vec<VoterKey>,
    /// The metadata below is committed.
    pub(in crate::check) metadata_end: Offset,
    /// The latest commits, and the end that each of them gave the metadata.
    commits: VecDeque<(Instant, Offset)>,
    /// The controller decided something then. It also commits records that change nothing.
    pub(in crate::check) metadata_changed_at: Instant,
}

impl Liveness {
    pub(in crate::check) fn start(&mut self, process: ProcessId) {
        self.alive.insert(process);
        self.paused.remove(&process);
        if let Some(broker) = broker_of(process) {
            self.brokers = self.brokers.with(broker);
        }
    }

    pub(in crate::check) fn stop(&mut self, process: ProcessId) {
        self.alive.remove(&process);
        self.paused.remove(&process);
        self.stalled.remove(&process);
        if let Some(broker) = broker_of(process) {
            self.brokers = self.brokers.without(broker);
            self.usurped = self.usurped.without(broker);
            // The image of the metadata is in memory: after a restart the broker applies it anew.
            self.applied.remove(&broker);
        }
    }

    /// A broker was registered. Returns false for a repetition.
    pub(in crate::check) fn register(&mut self, broker: BrokerId, incarnation: Incarnation, epoch: BrokerEpoch) -> bool {
        let is_new = self.registered.get(&broker).is_none_or(|known| *known < epoch);
        if is_new {
            self.registered.insert(broker, epoch);
            let newest = self.newest.entry(broker).or_insert(incarnation);
            *newest = incarnation.max(*newest);
            self.usurped = if incarnation < *newest { self.usurped.with(broker) } else { self.usurped.without(broker) };
        }
        is_new
    }

    /// A process was paused (`true`), or runs again.
    pub(in crate::check) fn pause(&mut self, process: ProcessId, is_paused: bool) {
        if is_paused {
            self.paused.insert(process);
        } else {
            self.paused.remove(&process);
        }
    }

    /// A broker has applied the metadata below `end`.
    pub(in crate::check) fn apply_metadata(&mut self, process: ProcessId, end: Offset) {
        if let Some(broker) = broker_of(process) {
            self.applied.insert(broker, end);
        }
    }

    pub(in crate::check) fn commit_metadata(&mut self, end: Offset, at: Instant) {
        if end > self.metadata_end {
            self.metadata_end = end;
            self.commits.push_back((at, end));
            // Of those that everybody should have by now one is enough.
            while self.commits.get(1).is_some_and(|(next, _)| next.plus(FOLLOWING) <= at) {
                self.commits.pop_front();
            }
        }
    }

    /// The latest voters of the metadata quorum.
    pub(in crate::check) fn change_voters(&mut self, voters: &[VoterKey]) {
        voters.clone_into(&mut self.voters);
    }

    /// A server's disk was replaced: if voters are known by their directory ids, it is no longer one.
    pub(in crate::check) fn replace_disk(&mut self, process: ProcessId) {
        let is_its = |voter: &&VoterKey| voter.voter == process && voter.directory.is_some();
        self.replaced.extend(self.voters.iter().filter(is_its));
    }

    /// Whether more than half of the voters are up, as far as the voters are known.
    pub(in crate::check) fn has_voter_majority(&self) -> bool {
        let votes = |voter: &&VoterKey| self.alive.contains(&voter.voter) && !self.replaced.contains(voter);
        let alive = self.voters.iter().filter(votes).count();
        alive * 2 > self.voters.len()
    }

    /// Whether a process is a broker that is up.
    pub(in crate::check) fn is_live(&self, process: ProcessId) -> bool {
        broker_of(process).is_some_and(|broker| self.brokers.contains(broker))
    }

    /// Whether it is up, not paused, and not waiting for its disk.
    pub(in crate::check) fn is_at_work(&self, process: ProcessId) -> bool {
        self.is_live(process) && !self.paused.contains(&process) && !self.stalled.contains_key(&process)
    }

    /// Its disk stalls from now until its next event.
    pub(in crate::check) fn stall(&mut self, process: ProcessId, at: Instant) {
        self.stalled.insert(process, at);
    }

    /// A process emitted an event. Returns whether it had waited for its disk until now.
    pub(in crate::check) fn wake(&mut self, process: ProcessId, now: Instant) -> bool {
        // Other events of the same moment belong to the turn in which the disk began to stall.
        let is_awake = self.stalled.get(&process).is_some_and(|at| *at < now);
        is_awake && self.stalled.remove(&process).is_some()
    }

    /// The end of the metadata that a broker has applied.
    pub(in crate::check) fn applied(&self, process: ProcessId) -> Offset {
        broker_of(process).and_then(|broker| self.applied.get(&broker)).copied().unwrap_or_default()
    }

    /// The live brokers that the controller can know as live.
    pub(in crate::check) fn recognised(&self) -> BrokerSet {
        self.usurped.iter().fold(self.brokers, BrokerSet::without)
    }

    /// Whether any live process is paused.
    pub(in crate::check) fn has_paused_process(&self) -> bool {
        !self.paused.is_empty()
    }

    /// Whether a live broker has not applied the latest metadata yet.
    pub(in crate::check) fn is_any_behind(&self) -> bool {
        self.brokers.iter().any(|broker| self.applied.get(&broker).copied().unwrap_or_default() < self.metadata_end)
    }

    /// A live broker that has not applied all metadata that was committed some time ago, and how far it has.
    pub(in crate::check) fn behind(&self, now: Instant) -> Option<(BrokerId, Offset)> {
        let is_old = |(at, _): &&(Instant, Offset)| at.plus(FOLLOWING) <= now;
        let wanted = self.commits.iter().take_while(is_old).last().map_or(Offset::ZERO, |(_, end)| *end);
        let applied = |broker| self.applied.get(&broker).copied().unwrap_or_default();
        self.brokers.iter().map(|broker| (broker, applied(broker))).find(|(_, end)| *end < wanted)
    }
}

/// The broker, if its id fits into a [`BrokerSet`].
fn broker_of(process: ProcessId) -> Option<BrokerId> {
    match process {
        ProcessId::Broker(broker) if broker.0 <= BrokerSet::MAX => Some(broker),
        _ => None,
    }
}
