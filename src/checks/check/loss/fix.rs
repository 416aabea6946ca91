//! Determines why a record was lost and which settings would have prevented the loss.

use super::Suggestion;
use super::history::LossHistory;
use super::removal::{DiskFailure, RemovalKind};
use crate::check::KnownKafkaBug;
use tribunal_model::event::{Acks, TruncationReason};
use tribunal_model::ids::ProcessId;
use tribunal_trace::Names;

/// Returns the main cause of the loss as a sentence.
pub(super) fn cause(loss: &LossHistory<'_>, names: &Names) -> String {
    if let Some((election, old_leader)) = loss.replaced_by.zip(loss.acked_by).filter(|_| is_unreplicated(loss)) {
        let [old_leader, successor] = [old_leader, election.leader].map(|broker| names.process(ProcessId::Broker(broker)));
        return format!(
            "{old_leader} was no longer the leader, because {successor} had been elected at {}. With acks=1, a deposed leader \
             acknowledges writes until it receives the new metadata.",
            election.at
        );
    }
    let (replicas_with_record, destroyed) = (loss.replicas_at_ack.with_record.len(), destroyed_replicas(loss));
    let disk_losses = removals(loss).filter(|kind| is_disk_loss(*kind)).count();
    // If every replica lost the record from its disk, the election cannot be the cause of the loss.
    let is_lost_on_every_disk = disk_losses >= replicas_with_record.max(2);
    match () {
        () if is_never_stored(loss) => {
            "The record had the sequence number of an earlier record, so the leader took it for a retry and did not store it."
        }
        () if used_high_watermark(loss) => "A follower truncated its log to its own high watermark, as Kafka did before KIP-101.",
        () if loss.replicas < 2 && removals(loss).any(RemovalKind::is_disk_loss) => {
            "The replication factor is 1, and the only replica lost its disk."
        }
        () if loss.replicas < 2 => "The replication factor is 1, and the only replica lost the record.",
        () if is_unreplicated(loss) && replicas_with_record < 2 => {
            "With acks=1, the leader responds before any follower has the record."
        }
        () if is_unreplicated(loss) => "With acks=1, the leader responds before all in-sync replicas have the record.",
        () if is_lost_by_last_replica(loss) => {
            "The last in-sync replica lost power before it had flushed the record, and then became the leader again."
        }
        () if is_lost_by_all_eligible(loss) && !is_lost_on_every_disk => {
let rack = loss.failed_rack.map(|rack| format!(" Those replicas were all in rack {rack}.")).unwrap_or_default();
return format!("The last in-sync replicas lost the record from their disks, and the controller elected the last known leader again.{rack}"); }
() if loss.was_unclean && !is_lost_on_every_disk => {
            "In an unclean election, a replica that did not have the record became the leader."
        }
        () if replicas_with_record < 2 => {
            "The ISR had shrunk to just the leader, so only one replica had the record when it was acknowledged."
        }
        () if loss.was_on_other_replicas && disk_losses > 0 => {
            "A replica that had lost data in a crash became the leader, although another replica still had the record."
        }
        () if destroyed > 0 => {
            return format!(
                "Disk failures destroyed the record on {destroyed} of the {replicas_with_record} replicas that had it."
            );
        }
        () if lost_unflushed_data(loss) => "The replicas lost power before they had flushed the record to disk.",
        () if loss.was_isr_change_late => {
            "A late AlterPartition request added a replica without the record to the ISR, and that replica became the leader."
        }
        () => "A replica that did not have the record became the leader.",
    }
    .to_owned()
}

/// Returns the settings that may prevent the loss. The first suggestion is the most specific, and the last suggestion combines all
/// safe settings.
pub(super) fn suggestions(loss: &LossHistory<'_>, names: &Names) -> Vec<Suggestion> {
    let topic = names.topic(loss.location.partition.topic);
    let acks_all = format!("producer.{}.acks=all", names.process(loss.producer));
    let min_insync = format!("topic.{topic}.min.insync.replicas=2");
    let mut suggestions = Vec::new();
    let mut suggest = |settings: &[&str], reason| {
        suggestions.push(Suggestion::new(settings.iter().map(|&text| text.to_owned()).collect(), reason));
    };
    if is_never_stored(loss) {
        suggest(&["transactions=version-2"], "every transaction then has its own producer epoch and sequence numbers");
        return suggestions;
    }
    if used_high_watermark(loss) {
        suggest(&["truncation=kip-279"], "a follower then truncates only the records that its leader does not have");
    }
    if is_unreplicated(loss) && loss.replaced_by.is_some() {
        suggest(&[&acks_all], "a deposed leader then cannot acknowledge writes, because its followers no longer fetch from it");
    } else if is_unreplicated(loss) && loss.replicas_at_ack.isr.len() >= 2 {
        suggest(&[&acks_all], "the leader then waits for all in-sync replicas");
    } else if is_unreplicated(loss) {
        suggest(&[&acks_all, &min_insync], "the leader then rejects writes when it is the only in-sync replica");
    }
    if is_lost_by_last_replica(loss) && loss.replicas >= 2 {
        suggest(&[&min_insync], "a second replica then stays eligible for election when the ISR shrinks");
    }
    if loss.was_unclean && !is_lost_by_all_eligible(loss) {
        let key = "unclean.leader.election.enable";
        // A topic's value overrides the broker default, so the setting must be changed where it is set.
        let is_set_on_topic = loss.topic_config.iter().any(|(topic_key, _)| topic_key == key);
        let setting = if is_set_on_topic { format!("topic.{topic}.{key}=false") } else { format!("{key}=false") };
        suggest(&[&setting], "a replica outside the ISR then cannot be elected");
    }
    if loss.replicas_at_ack.with_record.len() < 2 && loss.replicas >= 2 {
        suggest(&[&min_insync], "the leader then rejects writes when it is the only in-sync replica");
    }
    if needs_eligible_leaders(loss) {
        suggest(&["elr=on"], "a replica with all committed records can then be elected, and one that lost data cannot");
    }
    // Flushing helps only against a power failure. A faulty or replaced disk loses flushed records too.
    if destroyed_replicas(loss) == 0 && lost_unflushed_data(loss) {
        let reason = "records are then flushed before they are acknowledged (independent power supplies also help)";
        suggest(&[&format!("topic.{topic}.flush.messages=1")], reason);
    }
    if !suggestions.is_empty() {
        let mut settings = vec![acks_all, format!("topic.{topic}.unclean.leader.election.enable=false")];
        // With two replicas, `min.insync.replicas=2` rejects all writes while either replica is down.
        settings.extend((loss.replicas >= 3).then_some(min_insync));
        suggestions
            .push(Suggestion::new(settings, "together, these settings protect an acknowledged record when some replicas fail"));
    }
    suggestions
}

/// Returns the advice for a loss that no setting prevents.
pub(super) fn fallback_advice(loss: &LossHistory<'_>) -> String {
    if loss.failed_rack.is_some() && is_lost_by_all_eligible(loss) {
        "Place each replica in a different rack, so that no rack contains min.insync.replicas of them."
    } else if destroyed_replicas(loss) > 0 && loss.replicas >= 2 {
        "No setting prevents this loss. Use more replicas on disks that fail independently, and raise \
         min.insync.replicas to match."
    } else if loss.replicas < 2 {
        "No setting prevents this loss. Create the topic with a higher replication factor."
    } else if loss.was_isr_change_late {
        return format!(
            "No setting prevents this loss. It is a known bug in Apache Kafka ({}).",
            KnownKafkaBug::LateIsrChange.scenario_name()
        );
    } else {
        "The current settings should have prevented this loss, so this is a bug in the simulator or in the check."
    }
    .to_owned()
}

/// Returns whether the controller elected the last known leader, which had lost the record in a power failure (KIP-966). Such an
/// election is unclean, but it does not depend on `unclean.leader.election.enable`.
fn is_lost_by_last_replica(loss: &LossHistory<'_>) -> bool {
    let is_power_failure = |kind| matches!(kind, RemovalKind::Recovered { disk: DiskFailure::LostUnsynced, .. });
    let mut disk_losses = loss.removals.iter().filter(|removal| is_disk_loss(removal.kind));
    let only = disk_losses.next().filter(|_| disk_losses.next().is_none());
    only.is_some_and(|removal| is_power_failure(removal.kind) && Some(removal.process) == loss.reelected)
}

/// Like [`is_lost_by_last_replica`], but several replicas lost the record from their disks.
fn is_lost_by_all_eligible(loss: &LossHistory<'_>) -> bool {
    let disk_losses = || loss.removals.iter().filter(|removal| is_disk_loss(removal.kind));
    loss.has_eligible_leaders && disk_losses().count() >= 2 && disk_losses().any(|removal| Some(removal.process) == loss.reelected)
}

/// Returns whether no replica ever had the record.
fn is_never_stored(loss: &LossHistory<'_>) -> bool {
    loss.epoch.is_none() && loss.replicas_at_ack.with_record.is_empty() && loss.removals.is_empty()
}

/// Returns whether the record was acknowledged with `acks=1` and never committed.
fn is_unreplicated(loss: &LossHistory<'_>) -> bool {
    loss.acks == Acks::Leader && !loss.was_committed
}

fn removals<'s>(loss: &'s LossHistory<'_>) -> impl Iterator<Item = RemovalKind> + use<'s> {
    loss.removals.iter().map(|removal| removal.kind)
}

fn is_disk_loss(kind: RemovalKind) -> bool {
    kind.is_disk_loss() || matches!(kind, RemovalKind::Recovered { .. })
}

fn used_high_watermark(loss: &LossHistory<'_>) -> bool {
    removals(loss).any(|kind| matches!(kind, RemovalKind::Truncated { reason: TruncationReason::HighWatermark, .. }))
}

fn lost_unflushed_data(loss: &LossHistory<'_>) -> bool {
    removals(loss).any(|kind| matches!(kind, RemovalKind::Recovered { .. }))
}

/// Returns whether one replica lost the record from its disk but KIP-966 would have elected another replica that still had it.
fn needs_eligible_leaders(loss: &LossHistory<'_>) -> bool {
    loss.was_on_other_replicas && !loss.has_eligible_leaders && removals(loss).any(is_disk_loss)
}

/// Counts the replicas that lost the record because a disk was faulty or was replaced.
fn destroyed_replicas(loss: &LossHistory<'_>) -> usize {
    let is_destroyed = |kind: &RemovalKind| {
        kind.is_disk_loss() || matches!(kind, RemovalKind::Recovered { disk: DiskFailure::FalseSync | DiskFailure::Corrupted, .. })
    };
    removals(loss).filter(is_destroyed).count()
}
