//! Determines why a record was lost and which settings would have prevented the loss.

use super::Suggestion;
use super::removal::{CopyRemoval, DiskHistory};
use super::story::LossStory;
use crate::check::KafkaFault;
use tribunal_model::event::{Acks, TruncationReason};
use tribunal_model::ids::ProcessId;
use tribunal_trace::Names;

/// Returns the main cause of the loss as a sentence.
pub(super) fn cause(story: &LossStory<'_>, names: &Names) -> String {
    if let Some((election, deposed)) = story.deposed_by.zip(story.by).filter(|_| is_unreplicated(story)) {
        let [deposed, successor] = [deposed, election.leader].map(|broker| names.process(ProcessId::Broker(broker)));
        return format!(
            "{deposed} was no longer the leader, because {successor} had been elected at {}. With acks=1, a deposed leader \
             acknowledges writes until it receives the new metadata.",
            election.at
        );
    }
    let (holders, destroyed) = (story.copies.holders.len(), destroyed_replicas(story));
    let disk_losses = removals(story).filter(|how| is_disk_loss(*how)).count();
    // If every replica lost the record from its disk, the election cannot be the cause of the loss.
    let is_lost_on_every_disk = disk_losses >= holders.max(2);
    match () {
        () if is_never_stored(story) => {
            "The record had the sequence number of an earlier record, so the leader took it for a retry and did not store it."
        }
        () if used_high_watermark(story) => "A follower truncated its log to its own high watermark, as Kafka did before KIP-101.",
        () if story.replicas < 2 && removals(story).any(CopyRemoval::is_of_whole_disk) => {
            "The replication factor is 1, and the only replica lost its disk."
        }
        () if story.replicas < 2 => "The replication factor is 1, and the only replica lost the record.",
        () if is_unreplicated(story) && holders < 2 => "With acks=1, the leader responds before any follower has the record.",
        () if is_unreplicated(story) => "With acks=1, the leader responds before all in-sync replicas have the record.",
        () if story.was_unclean && !is_lost_on_every_disk => {
            "In an unclean election, a replica that did not have the record became the leader."
        }
        () if holders < 2 => "The ISR had shrunk to just the leader, so only one replica had the record when it was acknowledged.",
        () if story.was_elsewhere && disk_losses > 0 => {
            "A replica that had lost data in a crash became the leader, although another replica still had the record."
        }
        () if destroyed > 0 => {
            return format!("Disk failures destroyed the record on {destroyed} of the {holders} replicas that had it.");
        }
        () if lost_unflushed_data(story) => "The replicas lost power before they had flushed the record to disk.",
        () if story.was_isr_change_late => {
            "A late AlterPartition request added a replica without the record to the ISR, and that replica became the leader."
        }
        () => "A replica that did not have the record became the leader.",
    }
    .to_owned()
}

/// Returns the settings that may prevent the loss. The first suggestion is the most specific, and the last suggestion combines all
/// safe settings.
pub(super) fn suggestions(story: &LossStory<'_>, names: &Names) -> Vec<Suggestion> {
    let topic = names.topic(story.place.partition.topic);
    let acks_all = format!("producer.{}.acks=all", names.process(story.producer));
    let min_insync = format!("topic.{topic}.min.insync.replicas=2");
    let mut all = Vec::new();
    let mut suggest =
        |settings: &[&str], reason| all.push(Suggestion::new(settings.iter().map(|&it| it.to_owned()).collect(), reason));
    if is_never_stored(story) {
        suggest(&["transactions=version-2"], "every transaction then has its own producer epoch and sequence numbers");
        return all;
    }
    if used_high_watermark(story) {
        suggest(&["truncation=kip-279"], "a follower then truncates only the records that its leader does not have");
    }
    if is_unreplicated(story) && story.deposed_by.is_some() {
        suggest(&[&acks_all], "a deposed leader then cannot acknowledge writes, because its followers no longer fetch from it");
    } else if is_unreplicated(story) && story.copies.isr.len() >= 2 {
        suggest(&[&acks_all], "the leader then waits for all in-sync replicas");
    } else if is_unreplicated(story) {
        suggest(&[&acks_all, &min_insync], "the leader then rejects writes when it is the only in-sync replica");
    }
    if story.was_unclean {
        let key = "unclean.leader.election.enable";
        // A topic's value overrides the broker default, so the setting must be changed where it is set.
        let is_set_on_topic = story.topic_config.iter().any(|(own, _)| own == key);
        let setting = if is_set_on_topic { format!("topic.{topic}.{key}=false") } else { format!("{key}=false") };
        suggest(&[&setting], "a replica outside the ISR then cannot be elected");
    }
    if story.copies.holders.len() < 2 && story.replicas >= 2 {
        suggest(&[&min_insync], "the leader then rejects writes when it is the only in-sync replica");
    }
    if needs_eligible_leaders(story) {
        suggest(&["elr=on"], "a replica with all committed records can then be elected, and one that lost data cannot");
    }
    // Flushing helps only against a power failure. A faulty or replaced disk loses flushed records too.
    if destroyed_replicas(story) == 0 && lost_unflushed_data(story) {
        let reason = "records are then flushed before they are acknowledged (independent power supplies also help)";
        suggest(&[&format!("topic.{topic}.flush.messages=1")], reason);
    }
    if !all.is_empty() {
        let mut settings = vec![acks_all, format!("topic.{topic}.unclean.leader.election.enable=false")];
        // With two replicas, `min.insync.replicas=2` rejects all writes while either replica is down.
        settings.extend((story.replicas >= 3).then_some(min_insync));
        all.push(Suggestion::new(settings, "together, these settings protect an acknowledged record when some replicas fail"));
    }
    all
}

/// Returns the advice for a loss that no setting prevents.
pub(super) fn without_settings(story: &LossStory<'_>) -> String {
    if destroyed_replicas(story) > 0 && story.replicas >= 2 {
        "No setting prevents this loss. Use more replicas on disks that fail independently, and raise \
         min.insync.replicas to match."
    } else if story.replicas < 2 {
        "No setting prevents this loss. Create the topic with a higher replication factor."
    } else if story.was_isr_change_late {
        return format!(
            "No setting prevents this loss. It is a known bug in Apache Kafka ({}).",
            KafkaFault::LateIsrChange.story()
        );
    } else {
        "The current settings should have prevented this loss, so this is a bug in the simulator or in the check."
    }
    .to_owned()
}

/// Returns whether no replica ever had the record.
fn is_never_stored(story: &LossStory<'_>) -> bool {
    story.epoch.is_none() && story.copies.holders.is_empty() && story.removals.is_empty()
}

/// Returns whether the record was acknowledged with `acks=1` and never committed.
fn is_unreplicated(story: &LossStory<'_>) -> bool {
    story.acks == Acks::Leader && !story.was_committed
}

fn removals<'s>(story: &'s LossStory<'_>) -> impl Iterator<Item = CopyRemoval> + use<'s> {
    story.removals.iter().map(|removal| removal.how)
}

fn is_disk_loss(how: CopyRemoval) -> bool {
    how.is_of_whole_disk() || matches!(how, CopyRemoval::Recovered { .. })
}

fn used_high_watermark(story: &LossStory<'_>) -> bool {
    removals(story).any(|how| matches!(how, CopyRemoval::Cut { why: TruncationReason::HighWatermark, .. }))
}

fn lost_unflushed_data(story: &LossStory<'_>) -> bool {
    removals(story).any(|how| matches!(how, CopyRemoval::Recovered { .. }))
}

/// Returns whether one replica lost the record from its disk but KIP-966 would have elected another replica that still had it.
fn needs_eligible_leaders(story: &LossStory<'_>) -> bool {
    story.was_elsewhere && !story.has_eligible_leaders && removals(story).any(is_disk_loss)
}

/// Counts the replicas that lost the record because a disk was faulty or was replaced.
fn destroyed_replicas(story: &LossStory<'_>) -> usize {
    let is_destroyed = |how: &CopyRemoval| {
        how.is_of_whole_disk() || matches!(how, CopyRemoval::Recovered { disk: DiskHistory::Lied | DiskHistory::Corrupted, .. })
    };
    removals(story).filter(is_destroyed).count()
}
