//! Finds the parts of a cluster that have not converged.

use super::quiet_period::ConvergenceFailure;
use crate::check::group::convergence;
use crate::check::shared::ledger::{Ledger, PartitionLedger};
use crate::check::shared::liveness::Liveness;
use crate::check::shared::replica_log::ReplicaLog;
use crate::check::shared::state::SharedState;
use crate::check::{KnownKafkaBug, ViolationKind};
use tribunal_model::event::{GroupId, OFFSETS_TOPIC, counted, is_internal, offsets_partition};
use tribunal_model::ids::{BrokerSet, Offset, ProcessId, Step};
use tribunal_model::sorted::SortedSet;
use tribunal_model::time::Instant;
use tribunal_trace::Names;

pub(super) const NO_QUORUM_LEADER: ViolationKind = ViolationKind("no-quorum-leader");

/// Returns the first convergence failure in the cluster, ignoring consumer groups.
pub(super) fn first_unconverged(state: &SharedState, now: Instant) -> Option<ConvergenceFailure> {
    if state.sends.pending_count() > 0 {
        return Some((
            ViolationKind("unanswered-send"),
            None,
            format!("a producer is still waiting: no response arrived for {}", counted(state.sends.pending_count(), "send")),
        ));
    }
    if !state.quorum_time.has_leader() && state.liveness.has_voter_majority() {
        return Some((
            NO_QUORUM_LEADER,
            None,
            "the metadata quorum has no leader, although a majority of the voters is running".to_owned(),
        ));
    }
    if let Some((broker, end)) = state.liveness.lagging_broker(now) {
        let detail = format!(
            "{broker} has applied the metadata log only up to offset {end}, but the committed log ends at offset {}",
            state.liveness.metadata_end
        );
        return Some((ViolationKind("stale-metadata"), None, detail));
    }
    state.ledger.data_partitions().find_map(|partition| {
        let (kind, offset, description) = partition_convergence_failure(state, partition, now)?;
        Some((kind, Some(partition.position(offset)), format!("{}: {description}", state.names.partition(partition.partition))))
    })
}

/// Returns the first consumer group that has not converged, and the step of the latest decision about that group.
pub(super) fn first_unconverged_group(state: &SharedState) -> Option<(ConvergenceFailure, Step)> {
    let has_leader = |partition: &&PartitionLedger| {
        partition
            .facts
            .as_ref()
            .is_some_and(|facts| facts.leader.is_some_and(|leader| state.liveness.registered_brokers().contains(leader)))
    };
    let with_leader: SortedSet<_> =
        state.ledger.data_partitions().filter(has_leader).map(|partition| partition.partition).collect();
    let is_offsets_topic =
        |partition: &&PartitionLedger| partition.facts.is_some() && state.names.topic(partition.partition.topic) == OFFSETS_TOPIC;
    let offsets: Vec<_> = state.ledger.data_partitions().filter(is_offsets_topic).map(|partition| partition.partition).collect();
    // A group cannot converge while it has no coordinator. No other leaderless partition prevents a rebalance.
    let has_coordinator = |group: &GroupId| {
        let group_partition = offsets_partition(group, u32::try_from(offsets.len()).unwrap_or(u32::MAX));
        offsets.iter().filter(|partition| partition.partition == group_partition).all(|partition| with_leader.contains(partition))
    };
    convergence::first_unconverged(&state.groups, has_coordinator, &with_leader, &state.names)
}

/// Returns the first partition that has a live replica but will never get a leader without an unclean election. Also returns the
/// known Kafka bug that caused this state, if any. Partitions that no known bug explains come first.
pub(in crate::check) fn first_unelectable(
    ledger: &Ledger,
    live: &Liveness,
    names: &Names,
) -> Option<(ConvergenceFailure, Option<KnownKafkaBug>)> {
    let unelectable = ledger.data_partitions().filter_map(|partition| {
        let (facts, running) = (partition.facts.as_ref()?, live_replicas(live, partition));
        if facts.leader.is_some() || running.is_empty() || !partition.electable().is_empty() {
            return None;
        }
        let detail = format!(
            "{}: the partition has no leader and no replica is eligible for election, although it has live replicas ({})",
            names.partition(partition.partition),
            names.brokers(running)
        );
        let fault = leaderless_bug(partition, live);
        Some(((ViolationKind("no-partition-leader"), Some(partition.position(Offset::ZERO)), detail), fault))
    });
    unelectable.min_by_key(|(_, fault)| fault.is_some())
}

/// Returns the known Kafka bug that has left a partition without any replica to elect, if there is one.
pub(in crate::check) fn leaderless_bug(partition: &PartitionLedger, live: &Liveness) -> Option<KnownKafkaBug> {
    let is_unelectable = partition.facts.as_ref()?.leader.is_none() && partition.electable().is_empty();
    (is_unelectable && partition.has_cleared_candidates && live.has_min_isr_changed).then_some(KnownKafkaBug::NoEligibleLeader)
}

/// Returns the replicas whose brokers are running and whose logs are readable.
fn live_replicas(live: &Liveness, partition: &PartitionLedger) -> BrokerSet {
    let is_offline = |broker| partition.replica(ProcessId::Broker(broker)).is_some_and(|replica| replica.is_offline);
    let replicas = partition.facts.iter().flat_map(|facts| facts.replicas.iter().copied());
    replicas.filter(|broker| live.registered_brokers().contains(*broker) && !is_offline(*broker)).collect()
}

fn partition_convergence_failure(
    state: &SharedState,
    partition: &PartitionLedger,
    now: Instant,
) -> Option<(ViolationKind, Offset, String)> {
    let facts = partition.facts.as_ref()?;
    let live = live_replicas(&state.liveness, partition);
    // If no electable replica is live, the partition stays leaderless until one of those replicas returns. `first_unelectable`
    // covers a partition that has no electable replica at all.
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
    let Some(leader) = facts.leader.filter(|leader| live.contains(*leader)) else { return leaderless() };
    let Some(leader) = partition.replica(ProcessId::Broker(leader)) else { return leaderless() };
    // The controller's election alone is not enough, because the elected broker rejects client requests until it has taken on the
    // leader role in this epoch.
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
    // Live groups and transactions keep writing to the internal topics, so those logs are compared at a slightly earlier end
    // offset.
    let is_internal = is_internal(&state.names.topic(partition.partition.topic));
    let end = if is_internal { partition.recent_ends.delayed_end(now, leader.end()) } else { leader.end() };
    // Nothing is committed while the ISR is smaller than `min.insync.replicas` (KIP-966). Eligible leader replicas exist only while
    // the ISR is below that minimum. Even with such a small ISR, there may be no eligible leader replicas, because Kafka excludes
    // replicas that returned with a new disk or after an unclean shutdown.
    let min_isr =
        state.retention_state.min_insync_replicas(partition.partition.topic).map(|min_isr| min_isr.min(facts.replicas.len()));
    let waits_for_min_isr = state.guarantees.variants.min_isr_hw.is_on();
    let is_below_min_isr = !facts.elr.is_empty() || (waits_for_min_isr && min_isr.is_some_and(|min_isr| facts.isr.len() < min_isr));
    if leader.high_watermark < end && !is_below_min_isr {
        return Some((
            ViolationKind("stuck-high-watermark"),
            leader.high_watermark,
            format!("the high watermark is stuck at offset {}, but the log ends at offset {end}", leader.high_watermark),
        ));
    }
    live.iter().find_map(|broker| {
        let replica = partition.replica(ProcessId::Broker(broker));
        let replica_end = replica.map_or(Offset::ZERO, ReplicaLog::end);
        if replica_end < end || (replica_end > end && !is_internal) {
            return Some((
                ViolationKind("log-ends-differ"),
                replica_end.min(end),
                format!("the leader's log ends at offset {end}, but the log of {broker} ends at offset {replica_end}"),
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
