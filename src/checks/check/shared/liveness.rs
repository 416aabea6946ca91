//! Tracks which processes are running and how much of the metadata log each broker has applied.

use std::collections::VecDeque;

use tribunal_model::ids::{
    BrokerEpoch, BrokerId, BrokerSet, Incarnation, LeaderEpoch, Offset, ProcessId, Step, VoterKey,
};
use tribunal_model::sorted::{SortedMap, SortedSet};
use tribunal_model::time::{Duration, Instant};

/// The time that a broker may take to apply committed metadata.
const METADATA_APPLY_TIME: Duration = Duration::from_secs(1);

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct Liveness {
    brokers: BrokerSet,
    paused: SortedSet<ProcessId>,
    /// The processes that are stalled on disk I/O, each with the start time of the stall.
    stalled: SortedMap<ProcessId, Instant>,
    applied: SortedMap<BrokerId, Offset>,
    alive: SortedSet<ProcessId>,
    registered: SortedMap<BrokerId, BrokerEpoch>,
    /// The newest incarnation that each broker has ever registered.
    newest_incarnations: SortedMap<BrokerId, Incarnation>,
    /// The live brokers whose registration was overwritten by an earlier incarnation. This happens
    /// when the old registration request arrives after the current incarnation's session has
    /// expired. The controller then rejects the broker's heartbeats, and Kafka's
    /// `BrokerLifecycleManager` recovers only through a restart.
    stale_registrations: BrokerSet,
    voters: Vec<VoterKey>,
    /// Every key that has been a voter. A removed voter returns if its removal is truncated.
    known_voters: Vec<VoterKey>,
    /// The voter keys that are no longer in use because the node's disk was replaced.
    replaced_voters: Vec<VoterKey>,
    /// The latest quorum leader that removed itself from the voters, and the offset and step of
    /// that change.
    self_removed: Option<(ProcessId, Offset, Step)>,
    /// The end offset of the committed metadata.
    pub(in crate::check) metadata_end: Offset,
    /// The latest quorum epoch in which metadata was committed.
    metadata_epoch: LeaderEpoch,
    /// The controller that reported the most recent commit, if it had already been deposed.
    stale_controller: Option<ProcessId>,
    /// The time and end offset of each recent metadata commit.
    commits: VecDeque<(Instant, Offset)>,
    /// The time of the controller's latest decision. Decisions are tracked separately from commits
    /// because the controller also commits no-op records.
    pub(in crate::check) metadata_changed_at: Instant,
    /// The servers that lost their disks in a crash and have not restarted, each with the step of
    /// the crash.
    pub(in crate::check) lost_disks: SortedMap<ProcessId, Step>,
}

impl Liveness {
    /// Moves the recent metadata commits past skipped idle time, in which they would have been
    /// repeated.
    pub(in crate::check) fn skip_idle(&mut self, length: Duration) {
        self.commits.iter_mut().for_each(|(at, _)| *at = at.plus(length));
    }

    pub(in crate::check) fn start(&mut self, process: ProcessId) {
        self.alive.insert(process);
        self.lost_disks.remove(&process);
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
            self.stale_registrations = self.stale_registrations.without(broker);
            // The metadata image is held in memory, so a restarted broker applies the metadata
            // again.
            self.applied.remove(&broker);
        }
    }

    /// Stores a broker registration. Returns false if the registration was already known.
    pub(in crate::check) fn register(
        &mut self,
        broker: BrokerId,
        incarnation: Incarnation,
        epoch: BrokerEpoch,
    ) -> bool {
        let is_new = self.registered.get(&broker).is_none_or(|existing| *existing < epoch);
        if is_new {
            self.registered.insert(broker, epoch);
            let newest = self.newest_incarnations.entry(broker).or_insert(incarnation);
            *newest = incarnation.max(*newest);
            self.stale_registrations = if incarnation < *newest {
                self.stale_registrations.with(broker)
            } else {
                self.stale_registrations.without(broker)
            };
        }
        is_new
    }

    /// Notes that a process was paused or resumed.
    pub(in crate::check) fn pause(&mut self, process: ProcessId, is_paused: bool) {
        if is_paused {
            self.paused.insert(process);
        } else {
            self.paused.remove(&process);
        }
    }

    /// Notes that a broker has applied the metadata below `end`.
    pub(in crate::check) fn apply_metadata(&mut self, process: ProcessId, end: Offset) {
        if let Some(broker) = broker_of(process) {
            self.applied.insert(broker, end);
        }
    }

    /// Returns whether a controller's decisions are outdated. A deposed controller that resumes
    /// after a pause can still learn that its last records were committed. It then reports
    /// decisions that its successor has already reported and may have reversed.
    pub(in crate::check) fn is_stale_controller(&self, controller: ProcessId) -> bool {
        self.stale_controller == Some(controller)
    }

    pub(in crate::check) fn commit_metadata(
        &mut self,
        (leader, epoch): (ProcessId, LeaderEpoch),
        end: Offset,
        at: Instant,
    ) {
        self.stale_controller = (epoch < self.metadata_epoch).then_some(leader);
        self.metadata_epoch = self.metadata_epoch.max(epoch);
        if end > self.metadata_end {
            self.metadata_end = end;
            self.commits.push_back((at, end));
            // Among the metadata commits that every broker should have applied by now, keep only
            // the newest.
            while self.commits.get(1).is_some_and(|(next, _)| next.plus(METADATA_APPLY_TIME) <= at)
            {
                self.commits.pop_front();
            }
        }
    }

    /// Returns the step at which a running server removed itself from the voters with a record that
    /// was never committed.
    pub(in crate::check) fn uncommitted_self_removal(&self) -> Option<Step> {
        let (server, offset, step) = self.self_removed?;
        (self.alive.contains(&server) && offset >= self.metadata_end).then_some(step)
    }

    pub(in crate::check) fn voters(&self) -> impl Iterator<Item = ProcessId> {
        self.voters.iter().map(|key| key.voter)
    }

    /// Returns whether a process is paused, or has been stalled on disk I/O since before `since`.
    pub(in crate::check) fn is_suspended(&self, process: ProcessId, since: Instant) -> bool {
        self.paused.contains(&process)
            || self.stalled.get(&process).is_some_and(|stalled| *stalled < since)
    }

    pub(in crate::check) fn is_running(&self, process: ProcessId) -> bool {
        self.alive.contains(&process)
    }

    /// Returns whether the quorum has recently committed a record. An idle quorum commits no-op
    /// records (KIP-835).
    pub(in crate::check) fn is_quorum_working(&self, now: Instant) -> bool {
        self.commits.back().is_some_and(|(at, _)| now.since(*at) <= METADATA_APPLY_TIME)
    }

    /// Stores the latest voter set of the metadata quorum, which `server` found at `offset` of its
    /// log.
    pub(in crate::check) fn change_voters(
        &mut self,
        server: ProcessId,
        voters: &[VoterKey],
        offset: Offset,
        step: Step,
    ) {
        // The leader reports a change before any other server does.
        let has_server = |voters: &[VoterKey]| voters.iter().any(|key| key.voter == server);
        if has_server(&self.voters) && !has_server(voters) && offset >= self.metadata_end {
            self.self_removed = Some((server, offset, step));
        }
        voters.clone_into(&mut self.voters);
        self.known_voters.retain(|key| !voters.contains(key));
        self.known_voters.extend(voters);
    }

    /// Notes that a node's disk was replaced. If voters are identified by directory ID, the node is
    /// no longer a voter.
    pub(in crate::check) fn replace_disk(&mut self, process: ProcessId) {
        let is_same_node = |voter: &&VoterKey| voter.voter == process && voter.directory.is_some();
        self.replaced_voters.extend(self.known_voters.iter().filter(is_same_node));
    }

    /// Returns whether more than half of the known voters are running.
    pub(in crate::check) fn has_voter_majority(&self) -> bool {
        let can_vote = |voter: &&VoterKey| {
            self.alive.contains(&voter.voter) && !self.replaced_voters.contains(voter)
        };
        let alive = self.voters.iter().filter(can_vote).count();
        alive * 2 > self.voters.len()
    }

    /// Returns whether a process is a running broker.
    pub(in crate::check) fn is_live(&self, process: ProcessId) -> bool {
        broker_of(process).is_some_and(|broker| self.brokers.contains(broker))
    }

    /// Returns whether a broker is running and is neither paused nor stalled on disk I/O.
    pub(in crate::check) fn is_responsive(&self, process: ProcessId) -> bool {
        self.is_live(process)
            && !self.paused.contains(&process)
            && !self.stalled.contains_key(&process)
    }

    /// Marks a process as stalled on disk I/O until its next event.
    pub(in crate::check) fn stall(&mut self, process: ProcessId, at: Instant) {
        self.stalled.insert(process, at);
    }

    /// Notes that a process emitted an event. Returns whether the event ends a disk stall.
    pub(in crate::check) fn end_stall(&mut self, process: ProcessId, now: Instant) -> bool {
        // An event at the instant when the stall began comes from the same `step` call, so it does
        // not end the stall.
        let has_resumed =
            !self.stalled.is_empty() && self.stalled.get(&process).is_some_and(|at| *at < now);
        has_resumed && self.stalled.remove(&process).is_some()
    }

    /// Returns the end offset of the metadata that a broker has applied.
    pub(in crate::check) fn applied(&self, process: ProcessId) -> Offset {
        broker_of(process).and_then(|broker| self.applied.get(&broker)).copied().unwrap_or_default()
    }

    /// Returns the running brokers whose heartbeats the controller can accept.
    pub(in crate::check) fn registered_brokers(&self) -> BrokerSet {
        self.stale_registrations.iter().fold(self.brokers, BrokerSet::without)
    }

    /// Returns whether any live process is paused.
    pub(in crate::check) fn has_paused_process(&self) -> bool {
        !self.paused.is_empty()
    }

    /// Returns whether any live broker has not yet applied the latest metadata.
    pub(in crate::check) fn is_any_lagging(&self) -> bool {
        self.brokers.iter().any(|broker| {
            self.applied.get(&broker).copied().unwrap_or_default() < self.metadata_end
        })
    }

    /// Returns the live brokers that are overdue in applying committed metadata, each with the
    /// offset that it has reached.
    pub(in crate::check) fn lagging_brokers(&self, now: Instant) -> Vec<(BrokerId, Offset)> {
        let is_old = |(at, _): &&(Instant, Offset)| at.plus(METADATA_APPLY_TIME) <= now;
        let required =
            self.commits.iter().take_while(is_old).last().map_or(Offset::ZERO, |(_, end)| *end);
        let applied = |broker| self.applied.get(&broker).copied().unwrap_or_default();
        self.brokers
            .iter()
            .map(|broker| (broker, applied(broker)))
            .filter(|(_, end)| *end < required)
            .collect()
    }
}

/// Returns the broker ID if the process is a broker whose ID fits in a [`BrokerSet`].
fn broker_of(process: ProcessId) -> Option<BrokerId> {
    match process {
        ProcessId::Broker(broker) if broker.0 <= BrokerId::MAX => Some(broker),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tribunal_model::ids::DirectoryId;

    #[test]
    fn voter_that_lost_its_disk_during_a_truncated_removal_cannot_vote() {
        let servers = [1, 2, 3].map(ProcessId::Controller);
        let [k1, k2, k3] = servers;
        let key = |voter| VoterKey { voter, directory: Some(DirectoryId(1)) };
        let mut liveness = Liveness { alive: servers.into_iter().collect(), ..Liveness::default() };
        liveness.change_voters(k2, &servers.map(key), Offset(0), Step(1));
        liveness.change_voters(k2, &[k2, k3].map(key), Offset(13), Step(2));
        liveness.replace_disk(k1);
        liveness.change_voters(k2, &servers.map(key), Offset(0), Step(3));
        assert!(liveness.has_voter_majority());
        liveness.replace_disk(k3);
        assert!(!liveness.has_voter_majority());
    }
}
