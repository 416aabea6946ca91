//! What of a cluster has not come to rest.
//!
//! Called by: `quiet`.

use super::quiet::Unsettled;
use crate::check::group::settled;
use crate::check::shared::ledger::PartitionLedger;
use crate::check::shared::log_copy::LogCopy;
use crate::check::shared::state::SharedState;
use tribunal_model::event::is_internal;
use tribunal_model::ids::{BrokerSet, Offset, ProcessId};
use tribunal_model::time::Instant;

/// What of the cluster itself has not come to rest.
pub(super) fn first_unsettled(state: &SharedState, now: Instant) -> Option<Unsettled> {
    if state.sends.open() > 0 {
        return Some((None, format!("{} sends have no answer", state.sends.open())));
    }
    if !state.quorum_time.is_led() && state.live.has_voter_majority() {
        return Some((None, "a majority of the voters is up, but the metadata quorum has no leader".to_owned()));
    }
    if let Some((broker, end)) = state.live.behind(now) {
        let detail = format!("{broker} has applied the metadata up to {end} of {}", state.live.metadata_end);
        return Some((None, detail));
    }
    state.ledger.data_partitions().find_map(|partition| {
        let (offset, what) = partition_unsettled(state, partition, now)?;
        Some((Some(partition.place(offset)), format!("{}: {what}", state.names.partition(partition.partition))))
    })
}

/// The first group that has not come to rest.
pub(super) fn first_unsettled_group(state: &SharedState) -> Option<Unsettled> {
    // A group cannot settle where its topic's partitions, or its coordinator's, have no leader.
    let is_led = |partition: &&PartitionLedger| {
        partition.facts.as_ref().is_some_and(|facts| facts.leader.is_some_and(|leader| state.live.recognised().contains(leader)))
    };
    let is_all_led =
        state.ledger.data_partitions().filter(|partition| partition.facts.is_some()).all(|partition| is_led(&partition));
    if !is_all_led {
        return None;
    }
    let known = state.ledger.data_partitions().filter(is_led).map(|partition| partition.partition).collect();
    settled::first_unsettled(&state.groups, &known, &state.names)
}

fn partition_unsettled(state: &SharedState, partition: &PartitionLedger, now: Instant) -> Option<(Offset, String)> {
    let facts = partition.facts.as_ref()?;
    let replicas: BrokerSet = facts.replicas.iter().copied().collect();
    let is_offline = |broker| partition.copy(ProcessId::Broker(broker)).is_some_and(|copy| copy.is_offline);
    let live = replicas.iter().filter(|broker| state.live.recognised().contains(*broker) && !is_offline(*broker));
    let live: BrokerSet = live.collect();
    // Without a live candidate there is no clean election: the partition waits for one to come back.
    if partition.candidates().iter().all(|broker| !live.contains(broker)) {
        return None;
    }
    let leaderless = || Some((Offset::ZERO, format!("no leader in {}", facts.epoch)));
    let Some(leader) = facts.leader.filter(|leader| live.contains(*leader)) else { return leaderless() };
    let Some(leader) = partition.copy(ProcessId::Broker(leader)) else { return leaderless() };
    // The controller's choice is not enough: clients are refused until the broker has taken the role in this epoch.
    if leader.leads != Some(facts.epoch) {
        return leaderless();
    }
    if facts.isr != live {
        return Some((Offset::ZERO, format!("the ISR is {}, but the live replicas are {live}", facts.isr)));
    }
    // Groups go on committing for as long as they live, and transactions too: their logs are compared as they were a moment ago.
    let is_internal = is_internal(&state.names.topic(partition.partition.topic));
    let end = if is_internal { partition.pace.settled_end(now, leader.end()) } else { leader.end() };
    // Below min.insync.replicas nothing is committed (KIP-966). There are eligible leader replicas only then, but not always: those
    // that came back with another disk, or after an unclean shutdown, are none.
    let wanted = state.keeping.min_insync_replicas(partition.partition.topic).map(|wanted| wanted.min(facts.replicas.len()));
    let waits_for_min_isr = state.promises.variants.min_isr_hw.is_on();
    let is_below_min_isr = !facts.elr.is_empty() || (waits_for_min_isr && wanted.is_some_and(|wanted| facts.isr.len() < wanted));
    if leader.high_watermark < end && !is_below_min_isr {
        return Some((
            leader.high_watermark,
            format!("the high watermark is {}, but the log ends at {end}", leader.high_watermark),
        ));
    }
    live.iter().find_map(|broker| {
        let copy = partition.copy(ProcessId::Broker(broker));
        let copy_end = copy.map_or(Offset::ZERO, LogCopy::end);
        if copy_end < end || (copy_end > end && !is_internal) {
            return Some((copy_end.min(end), format!("the leader's log ends at {end} and that of {broker} at {copy_end}")));
        }
        let offset = partition.first_difference(leader, copy?, end)?;
        Some((offset, format!("the log of {broker} differs from the leader's at offset {offset}")))
    })
}
