//! The obligations of a partition leader to shrink and to expand the ISR.
//!
//! A follower is in sync if it has every record that the leader had `replica.lag.time.max.ms` ago
//! (KIP-16). The leader only has to propose a change, so the controller need not be reachable.

use super::controller::ControllerTimeouts;
use super::monitor::{Duty, Scope, Target};
use super::table::Obligation;
use crate::check::shared::replica_log::ReplicaLog;
use tribunal_model::event::ReplicaFact;
use tribunal_model::ids::{BrokerId, BrokerSet, Offset, PartitionEpoch, ProcessId, TopicPartition};
use tribunal_model::sorted::SortedMap;
use tribunal_model::time::{Duration, Instant};

#[derive(Clone, Debug, Default)]
pub(super) struct IsrTimeouts {
    leaders: SortedMap<(TopicPartition, ProcessId), Leadership>,
}

#[derive(Clone, Debug, Default)]
struct Leadership {
    since: Instant,
    epoch_start: Offset,
    isr: BrokerSet,
    /// The time since which no proposal has been in flight.
    free_since: Option<Instant>,
    /// The partition epoch of the last proposal, unless the controller has rejected it.
    proposed_in: Option<PartitionEpoch>,
    followers: SortedMap<BrokerId, FollowerLag>,
}

#[derive(Clone, Debug, Default)]
struct FollowerLag {
    end: Offset,
    /// Whether `end` was reported in the current leader epoch.
    has_fetched: bool,
    /// The latest time at which the follower is known to have been caught up.
    caught_up: Option<Instant>,
    /// A log end offset that the leader had at this time, and that the follower has not reached.
    behind: Option<(Offset, Instant)>,
    /// Whether a fetch has entitled the follower to join the ISR.
    may_join: bool,
}

fn log<'a>(scope: &Scope<'a>, partition: TopicPartition) -> Option<&'a ReplicaLog> {
    scope.shared.ledger.partition(partition)?.replica(scope.process)
}

impl IsrTimeouts {
    pub(super) fn observe(
        &mut self,
        scope: &mut Scope<'_>,
        fact: &ReplicaFact,
        controller: &ControllerTimeouts,
    ) {
        let process = scope.process;
        match *fact {
            ReplicaFact::BecameLeader { partition, end, isr, .. } => {
                let leader = self.leaders.entry((partition, process)).or_default();
                leader.since = scope.now;
                leader.epoch_start = end;
                leader.adopt(scope, isr);
                // A leader that also led the previous epoch keeps the offsets of its followers.
                for (broker, follower) in leader.followers.iter_mut() {
                    let caught_up = isr.contains(*broker).then_some(scope.now);
                    *follower =
                        FollowerLag { end: follower.end, caught_up, ..FollowerLag::default() };
                }
            }
            ReplicaFact::BecameFollower { partition, .. }
            | ReplicaFact::ReplicaResigned { partition, .. }
            | ReplicaFact::ReplicaOffline { partition, .. } => {
                _ = self.leaders.remove(&(partition, process));
            }
            // A leader that discards its proposal cannot replace it while the request is in flight.
            ReplicaFact::IsrAdopted { partition, isr, partition_epoch, .. } => {
                if let Some(leader) = self.leaders.get_mut(&(partition, process))
                    && leader.proposed_in != Some(partition_epoch)
                {
                    leader.adopt(scope, isr);
                }
            }
            ReplicaFact::IsrProposalRefused { partition, .. } => {
                if let Some(leader) = self.leaders.get_mut(&(partition, process)) {
                    leader.proposed_in = None;
                }
            }
            ReplicaFact::IsrProposed { partition, isr, partition_epoch, .. } => {
                if let Some(leader) = self.leaders.get_mut(&(partition, process)) {
                    leader.proposed_in = Some(partition_epoch);
                    leader.propose(scope, partition, isr);
                }
            }
            ReplicaFact::FollowerProgressed { partition, follower: broker, end } => {
                let Some(leader) = self.leaders.get_mut(&(partition, process)) else { return };
                let Some(log) = log(scope, partition) else { return };
                let follower = leader.followers.entry(broker).or_default();
                follower.end = end;
                follower.has_fetched = true;
                follower.behind.take_if(|(missing, _)| end >= *missing);
                if end >= log.end() {
                    follower.caught_up = Some(scope.now);
                }
                // The leader must know that the follower is unfenced, and the fetch must have the
                // follower's current broker epoch (KIP-841, KIP-903).
                follower.may_join |= !leader.isr.contains(broker)
                    && leader.free_since.is_some()
                    && end >= log.high_watermark.max(leader.epoch_start)
                    && controller.eligible_since(broker).is_some_and(|(step, offset)| {
                        scope.event.trail.origin > step
                            && scope.shared.liveness.applied(process) > offset
                    });
            }
            _ => {}
        }
    }

    pub(super) fn scan(&mut self, scope: &mut Scope<'_>) -> usize {
        for ((partition, process), leader) in self.leaders.iter_mut() {
            scope.process = *process;
            let Some(end) = log(scope, *partition).map(ReplicaLog::end) else { continue };
            let Some(free_since) = leader.free_since else { continue };
            for (broker, follower) in leader.followers.iter_mut() {
                let target = || Target::Follower(*partition, *broker);
                if follower.may_join {
                    scope.owe(Obligation::LateIsrExpansion, target(), Duty::NOW);
                }
                if follower.end >= end || !leader.isr.contains(*broker) {
                    continue;
                }
                let (_, since) = *follower.behind.get_or_insert((end, scope.now));
                let lag = scope.config().replica_lag_time_max;
                // The leader measures the lag with its wall clock, and checks it twice per period.
                if scope.has_expired(
                    since,
                    lag.plus(scope.clocks().jumps(*process, leader.since).backward),
                ) {
                    let duty = Duty::within(Duration(lag.0 / 2)).version(since.max(free_since).0);
                    scope.owe(Obligation::LateIsrShrink, target(), duty);
                }
            }
        }
        self.leaders.len()
    }

    pub(super) fn skip_idle(&mut self, length: Duration) {
        let followers = self.leaders.values_mut().flat_map(|leader| leader.followers.values_mut());
        for (_, since) in followers.filter_map(|follower| follower.behind.as_mut()) {
            *since = since.plus(length);
        }
    }

    pub(super) fn end_process(&mut self, process: ProcessId) {
        self.leaders.retain(|(_, leader), _| *leader != process);
    }
}

impl Leadership {
    fn adopt(&mut self, scope: &Scope<'_>, isr: BrokerSet) {
        self.isr = isr;
        self.free_since = Some(scope.now);
        for broker in isr.iter().filter(|broker| ProcessId::Broker(*broker) != scope.process) {
            self.followers.entry(broker).or_default();
        }
    }

    fn propose(&mut self, scope: &mut Scope<'_>, partition: TopicPartition, isr: BrokerSet) {
        self.free_since = None;
        for (broker, follower) in self.followers.iter_mut() {
            follower.may_join = false;
            if !self.isr.contains(*broker) || isr.contains(*broker) {
                continue;
            }
            let target = Target::Follower(partition, *broker);
            let has_all = follower.has_fetched
                && log(scope, partition).is_some_and(|it| it.end() == follower.end);
            if let Some(since) = if has_all { Some(scope.now) } else { follower.caught_up } {
                let lag = scope.config().replica_lag_time_max;
                scope.require_elapsed_on_wall(Obligation::EarlyIsrShrink, target, since, lag);
            }
        }
    }
}
