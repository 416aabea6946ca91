//! Finds the parts of a cluster that have not converged.

use super::quiet::Unsettled;
use crate::check::group::settled;
use crate::check::shared::ledger::{Ledger, PartitionLedger};
use crate::check::shared::liveness::Liveness;
use crate::check::shared::log_copy::LogCopy;
use crate::check::shared::state::SharedState;
use crate::check::{KafkaFault, ViolationKind};
use tribunal_model::event::{GroupId, OFFSETS_TOPIC, counted, is_internal, offsets_partition};
use tribunal_model::ids::{BrokerSet, Offset, ProcessId, Step};
use tribunal_model::sorted::SortedSet;
use tribunal_model::time::Instant;
use tribunal_trace::Names;

pub(super) const NO_QUORUM_LEADER: ViolationKind = ViolationKind("no-quorum-leader");

/// Returns the first convergence failure in the cluster, ignoring consumer groups.
pub(super) fn first_unsettled(state: &SharedState, now: Instant) -> Option<Unsettled> {
    if state.sends.open() > 0 {
        return Some((
            ViolationKind("unanswered-send"),
            None,
            format!("a producer is still waiting: no response arrived for {}", counted(state.sends.open(), "send")),
        ));
    }
    if !state.quorum_time.is_led() && state.live.has_voter_majority() {
        return Some((
            NO_QUORUM_LEADER,
            None,
            "the metadata quorum has no leader, although a majority of the voters is running".to_owned(),
        ));
    }
    if let Some((broker, end)) = state.live.behind(now) {
        let detail = format!(
            "{broker} has applied the metadata log only up to offset {end}, but the committed log ends at offset {}",
            state.live.metadata_end
        );
        return Some((ViolationKind("stale-metadata"), None, detail));
    }
    state.ledger.data_partitions().find_map(|partition| {
        let (kind, offset, what) = partition_unsettled(state, partition, now)?;
        Some((kind, Some(partition.place(offset)), format!("{}: {what}", state.names.partition(partition.partition))))
    })
}

/// Returns the first consumer group that has not converged, and the step of the latest decision about that group.
pub(super) fn first_unsettled_group(state: &SharedState) -> Option<(Unsettled, Step)> {
    let is_led = |partition: &&PartitionLedger| {
        partition.facts.as_ref().is_some_and(|facts| facts.leader.is_some_and(|leader| state.live.recognised().contains(leader)))
    };
    let led: SortedSet<_> = state.ledger.data_partitions().filter(is_led).map(|partition| partition.partition).collect();
    let is_of_offsets =
        |partition: &&PartitionLedger| partition.facts.is_some() && state.names.topic(partition.partition.topic) == OFFSETS_TOPIC;
    let offsets: Vec<_> = state.ledger.data_partitions().filter(is_of_offsets).map(|partition| partition.partition).collect();
    // A group cannot converge while it has no coordinator. No other leaderless partition prevents a rebalance.
    let has_coordinator = |group: &GroupId| {
        let own = offsets_partition(group, u32::try_from(offsets.len()).unwrap_or(u32::MAX));
        offsets.iter().filter(|partition| partition.partition == own).all(|partition| led.contains(partition))
    };
    settled::first_unsettled(&state.groups, has_coordinator, &led, &state.names)
}

/// Returns the first partition that has a live replica but will never get a leader without an unclean election. Also returns the
/// known Kafka bug that caused this state, if any. Partitions that no known bug explains come first.
pub(in crate::check) fn first_unelectable(
    ledger: &Ledger,
    live: &Liveness,
    names: &Names,
) -> Option<(Unsettled, Option<KafkaFault>)> {
    let unelectable = ledger.data_partitions().filter_map(|partition| {
        let (facts, up) = (partition.facts.as_ref()?, live_replicas(live, partition));
        if facts.leader.is_some() || up.is_empty() || !partition.electable().is_empty() {
            return None;
        }
        let detail = format!(
            "{}: the partition has no leader and no replica is eligible for election, although it has live replicas ({})",
            names.partition(partition.partition),
            names.brokers(up)
        );
        let fault = why_leaderless(partition, live);
        Some(((ViolationKind("no-partition-leader"), Some(partition.place(Offset::ZERO)), detail), fault))
    });
    unelectable.min_by_key(|(_, fault)| fault.is_some())
}

/// Returns the known Kafka bug that has left a partition without any replica to elect, if there is one.
pub(in crate::check) fn why_leaderless(partition: &PartitionLedger, live: &Liveness) -> Option<KafkaFault> {
    let is_unelectable = partition.facts.as_ref()?.leader.is_none() && partition.electable().is_empty();
    (is_unelectable && partition.has_cleared_candidates && live.has_min_isr_changed).then_some(KafkaFault::NoEligibleLeader)
}

/// Returns the replicas whose brokers are running and whose logs are readable.
fn live_replicas(live: &Liveness, partition: &PartitionLedger) -> BrokerSet {
    let is_offline = |broker| partition.copy(ProcessId::Broker(broker)).is_some_and(|copy| copy.is_offline);
    let replicas = partition.facts.iter().flat_map(|facts| facts.replicas.iter().copied());
    replicas.filter(|broker| live.recognised().contains(*broker) && !is_offline(*broker)).collect()
}

fn partition_unsettled(state: &SharedState, partition: &PartitionLedger, now: Instant) -> Option<(ViolationKind, Offset, String)> {
    let facts = partition.facts.as_ref()?;
    let live = live_replicas(&state.live, partition);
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
    let Some(leader) = partition.copy(ProcessId::Broker(leader)) else { return leaderless() };
    // The controller's election alone is not enough, because the elected broker rejects client requests until it has taken on the
    // leader role in this epoch.
    if leader.leads != Some(facts.epoch) {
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
    let end = if is_internal { partition.pace.settled_end(now, leader.end()) } else { leader.end() };
    // Nothing is committed while the ISR is smaller than `min.insync.replicas` (KIP-966). Eligible leader replicas exist only while
    // the ISR is below that minimum. Even with such a small ISR, there may be no eligible leader replicas, because Kafka excludes
    // replicas that returned with a new disk or after an unclean shutdown.
    let wanted = state.keeping.min_insync_replicas(partition.partition.topic).map(|wanted| wanted.min(facts.replicas.len()));
    let waits_for_min_isr = state.promises.variants.min_isr_hw.is_on();
    let is_below_min_isr = !facts.elr.is_empty() || (waits_for_min_isr && wanted.is_some_and(|wanted| facts.isr.len() < wanted));
    if leader.high_watermark < end && !is_below_min_isr {
        return Some((
            ViolationKind("stuck-high-watermark"),
            leader.high_watermark,
            format!("the high watermark is stuck at offset {}, but the log ends at offset {end}", leader.high_watermark),
        ));
    }
    live.iter().find_map(|broker| {
        let copy = partition.copy(ProcessId::Broker(broker));
        let copy_end = copy.map_or(Offset::ZERO, LogCopy::end);
        if copy_end < end || (copy_end > end && !is_internal) {
            return Some((
                ViolationKind("log-ends-differ"),
                copy_end.min(end),
                format!("the leader's log ends at offset {end}, but the log of {broker} ends at offset {copy_end}"),
            ));
        }
        let offset = partition.first_difference(leader, copy?, end)?;
        Some((
            ViolationKind("logs-differ"),
            offset,
            format!("the log of {broker} differs from the leader's log at offset {offset}"),
        ))
    })
}
