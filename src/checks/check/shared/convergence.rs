//! The one list of the work that a cluster owes until it has converged.
//!
//! `converges` reports an entry that makes no progress, the recovery phase adds the work of the
//! clients, and a search waits for the list before its next fault.

use super::disruptions::Dependencies;
use super::stalls::Stall;
use crate::check::ViolationKind;
use crate::check::group::convergence::group_stalls;
use crate::check::shared::ledger::PartitionLedger;
use crate::check::shared::liveness::Liveness;
use crate::check::shared::replica_log::ReplicaLog;
use crate::check::shared::state::SharedState;
use crate::check::violation::Detection;
use tribunal_model::event::is_internal;
use tribunal_model::ids::{BrokerSet, Offset, ProcessId, TopicPartition};
use tribunal_model::time::Instant;

pub(in crate::check) const NO_QUORUM_LEADER: ViolationKind = ViolationKind("no-quorum-leader");

pub(in crate::check) fn owed_work(state: &SharedState, now: Instant) -> Vec<Stall> {
    let mut owed = cluster_stalls(state, now);
    owed.extend(group_stalls(state));
    owed
}

/// Returns the stalls of the producers, the metadata quorum, the brokers and the partitions.
fn cluster_stalls(state: &SharedState, now: Instant) -> Vec<Stall> {
    let mut stalls = Vec::new();
    let mut add = |detection: Detection, progress: u64| {
        let dependencies = Dependencies::new(
            state,
            detection.subject.partition.as_slice(),
            detection.subject.process.as_slice(),
        );
        stalls.push(Stall::new(state, detection, dependencies, progress));
    };
    if !state.quorum_time.has_leader() && state.liveness.has_voter_majority() {
        let detail =
            "the metadata quorum has no leader, although a majority of the voters is running";
        add(Detection::new(NO_QUORUM_LEADER, None, detail.to_owned()), 0);
    }
    // Without an active controller, brokers can neither fetch metadata nor change a leader or an
    // ISR.
    if state.quorum_time.has_leader() {
        for (broker, end) in state.liveness.lagging_brokers(now) {
            let detail = format!(
                "{broker} has applied the metadata log only up to offset {end}, but the committed \
                 log ends at offset {}",
                state.liveness.metadata_end
            );
            add(
                Detection::new(ViolationKind("stale-metadata"), None, detail)
                    .for_process(ProcessId::Broker(broker)),
                end.0,
            );
        }
        for ledger in state.ledger.data_partitions() {
            let Some((kind, offset, description)) =
                partition_convergence_failure(state, ledger, now)
            else {
                continue;
            };
            let detail = format!("{}: {description}", state.names.partition(ledger.partition));
            let progress = if kind.0 == "logs-differ" {
                offset.0
            } else {
                replication_progress(ledger, offset)
            };
            add(Detection::new(kind, Some(ledger.position(offset)), detail), progress);
        }
    }
    for send in state.history.sends.oldest_pending() {
        let (producer, partition, oldest) =
            (send.producer, send.partition, state.sends.queued(send));
        let (name, partition_name) =
            (state.names.process(producer), state.names.partition(partition));
        let detail = format!(
            "a producer is still waiting: {name} has no response for the record that it sent to \
             {partition_name} at {}",
            oldest.at
        );
        let detection = Detection::new(ViolationKind("unanswered-send"), None, detail)
            .in_partition(partition)
            .for_process(producer);
        // A send must complete within `delivery.timeout.ms`, whatever happens to the brokers. A
        // fixed deadline may be shorter.
        let dependencies = if state.tolerances.recovery.contains_key(&producer) {
            Dependencies::without_controller(state, &[], &[producer])
        } else if awaits_server(state, partition) {
            continue;
        } else {
            Dependencies::new(state, &[partition], &[producer])
        };
        let mut stall = Stall::new(state, detection, dependencies, oldest.step.0.into());
        stall.not_before = oldest.at;
        stalls.push(stall);
    }
    stalls
}

/// Returns a value that changes with the partition's metadata, with the stalled `offset`, and
/// whenever a replica outside the ISR fetches records.
fn replication_progress(ledger: &PartitionLedger, offset: Offset) -> u64 {
    let out_of_sync =
        ledger.replicas().iter().filter(|replica| !ledger.is_in_sync(replica.process));
    let partition_epoch =
        ledger.facts.as_ref().map_or(0, |facts| u64::from(facts.partition_epoch.0));
    out_of_sync.fold(partition_epoch.wrapping_add(offset.0), |sum, replica| {
        sum.wrapping_add(replica.end().0)
    })
}

/// Returns whether a partition has enough live replicas to commit a record. A coordinator cannot
/// work otherwise.
pub(in crate::check) fn is_writable(state: &SharedState, partition: TopicPartition) -> bool {
    let Some((ledger, facts)) =
        state.ledger.partition(partition).and_then(|ledger| Some((ledger, ledger.facts.as_ref()?)))
    else {
        return true;
    };
    let min_isr = state.retention_state.min_insync_replicas(partition.topic).unwrap_or(1);
    let min_isr = if state.guarantees.variants.min_isr_hw.is_on() {
        min_isr.min(facts.replicas.len())
    } else {
        min_isr
    };
    let has_leader = facts.leader.is_some()
        && (ledger.newest_leader.is_some() || state.quorum_time.has_leader());
    has_leader
        && live_replicas(&state.liveness, ledger).is_superset(facts.isr)
        && facts.isr.len() >= min_isr
}

/// Returns whether a partition cannot commit records until a server that is down returns.
pub(in crate::check) fn awaits_server(state: &SharedState, partition: TopicPartition) -> bool {
    let is_complete = |ledger: &PartitionLedger| {
        ledger
            .facts
            .as_ref()
            .is_none_or(|facts| live_replicas(&state.liveness, ledger) == facts.replica_set())
    };
    !(is_writable(state, partition)
        || state.quorum_time.has_leader()
            && state.ledger.partition(partition).is_none_or(is_complete))
}

/// Describes a partition that has a live replica but will never get a leader without an unclean
/// election.
pub(in crate::check) fn unelectable(
    state: &SharedState,
    partition: &PartitionLedger,
) -> Option<Detection> {
    let (facts, running) = (partition.facts.as_ref()?, live_replicas(&state.liveness, partition));
    if facts.leader.is_some() || running.is_empty() || !partition.electable().is_empty() {
        return None;
    }
    let detail = format!(
        "{}: the partition has no leader and no replica is eligible for election, although it has \
         live replicas ({})",
        state.names.partition(partition.partition),
        state.names.brokers(running)
    );
    Some(
        Detection::new(ViolationKind("no-partition-leader"), None, detail)
            .in_partition(partition.partition),
    )
}

/// Returns the replicas whose brokers are running and whose logs are readable.
fn live_replicas(live: &Liveness, partition: &PartitionLedger) -> BrokerSet {
    let is_offline = |broker| {
        partition.replica(ProcessId::Broker(broker)).is_some_and(|replica| replica.is_offline)
    };
    let replicas = partition.facts.iter().flat_map(|facts| facts.replicas.iter().copied());
    replicas
        .filter(|broker| live.registered_brokers().contains(*broker) && !is_offline(*broker))
        .collect()
}

fn partition_convergence_failure(
    state: &SharedState,
    partition: &PartitionLedger,
    now: Instant,
) -> Option<(ViolationKind, Offset, String)> {
    let facts = partition.facts.as_ref()?;
    let live = live_replicas(&state.liveness, partition);
    // If no electable replica is live, the partition stays leaderless until one of those replicas
    // returns. `unelectable` covers a partition that has no electable replica at all.
    if partition.electable().iter().all(|broker| !live.contains(broker)) {
        return None;
    }
    let leaderless = || {
        Some((
            ViolationKind("no-partition-leader"),
            Offset::ZERO,
            format!("the partition has no leader in epoch {}", facts.epoch.0),
        ))
    };
    let Some(leader) = facts.leader.filter(|leader| live.contains(*leader)) else {
        return leaderless();
    };
    let Some(leader) = partition.replica(ProcessId::Broker(leader)) else { return leaderless() };
    // The controller's election alone is not enough, because the elected broker rejects client
    // requests until it has taken on the leader role in this epoch.
    if leader.leader_epoch != Some(facts.epoch) {
        return leaderless();
    }
    if facts.isr != live {
        return Some((
            ViolationKind("incomplete-isr"),
            Offset::ZERO,
            format!("the ISR is {}, but the live replicas are {live}", facts.isr),
        ));
    }
    // Live groups and transactions keep writing to the internal topics, so those logs are compared
    // at a slightly earlier end offset.
    let is_internal = is_internal(&state.names.topic(partition.partition.topic));
    let end = if is_internal {
        partition.recent_ends.delayed_end(now, leader.end())
    } else {
        leader.end()
    };
    // Nothing is committed while the ISR is smaller than `min.insync.replicas` (KIP-966). Eligible
    // leader replicas exist only while the ISR is below that minimum. Even with such a small ISR,
    // there may be no eligible leader replicas, because Kafka excludes replicas that returned with
    // a new disk or after an unclean shutdown.
    let min_isr = state
        .retention_state
        .min_insync_replicas(partition.partition.topic)
        .map(|min_isr| min_isr.min(facts.replicas.len()));
    let waits_for_min_isr = state.guarantees.variants.min_isr_hw.is_on();
    let is_below_min_isr = !facts.elr.is_empty()
        || (waits_for_min_isr && min_isr.is_some_and(|min_isr| facts.isr.len() < min_isr));
    if leader.high_watermark < end && !is_below_min_isr {
        return Some((
            ViolationKind("stuck-high-watermark"),
            leader.high_watermark,
            format!(
                "the high watermark is stuck at offset {}, but the log ends at offset {end}",
                leader.high_watermark
            ),
        ));
    }
    live.iter().find_map(|broker| {
        let replica = partition.replica(ProcessId::Broker(broker));
        let replica_end = replica.map_or(Offset::ZERO, ReplicaLog::end);
        if replica_end < end || (replica_end > end && !is_internal) {
            return Some((
                ViolationKind("log-ends-differ"),
                replica_end.min(end),
                format!(
                    "the leader's log ends at offset {end}, but the log of {broker} ends at \
                     offset {replica_end}"
                ),
            ));
        }
        let offset = partition.first_difference(leader, replica?, end)?;
        Some((
            ViolationKind("logs-differ"),
            offset,
            format!("the log of {broker} differs from the leader's log at offset {offset}"),
        ))
    })
}
