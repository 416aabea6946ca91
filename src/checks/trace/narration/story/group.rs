//! The stories of groups: members, assignments and committed offsets.

use super::what::StoryContext;
use tribunal_model::event::{CleaningReason, ClientFact, GroupFact, GroupKind, LeaveReason, LogFact, RetentionReason};
use tribunal_model::ids::TopicPartition;

impl StoryContext<'_> {
    pub(super) fn group(&self, fact: &GroupFact) -> Option<String> {
        let process = self.process();
        match fact {
            GroupFact::CoordinatorLoaded { partition, .. } => Some(format!(
                "{process} has loaded {}: its groups are what the records there say, and it coordinates them from now on. Until now it \
                 answered COORDINATOR_LOAD_IN_PROGRESS.",
                self.partition(*partition)
            )),
            GroupFact::MemberJoined { group, member } => {
                let known = member.instance.as_ref().map_or_else(String::new, |instance| {
                    format!(" It is the static member {instance}, which may restart within its session timeout without a rebalance (KIP-345).")
                });
                Some(format!("{process} adds {} to {group}, so the group needs a new assignment.{known}", member.member))
            }
            GroupFact::MemberLeft { group, member, why } => Some(self.left(group, member, *why)),
            GroupFact::AssignmentDecided { group, assignment } => {
                let kind = self.after.group(group).and_then(|group| group.kind);
                let meaning = match kind {
                    Some(GroupKind::Consumer) => {
                        "the coordinator's target assignment: a partition goes to its new owner once the old one has revoked it"
                    }
                    Some(GroupKind::Classic) | None => {
                        "the group leader's assignment: each member gets its partitions with the answer to SyncGroup"
                    }
                };
                let shared: usize = assignment.members.iter().map(|(_, owned)| owned.len()).sum();
                Some(format!(
                    "In epoch {} of {group}, {} assigns {shared} partitions to {} members. This is {meaning}.",
                    assignment.epoch,
                    if assignment.assignor.is_empty() { "no assignor" } else { assignment.assignor.as_str() },
                    assignment.members.len()
                ))
            }
            GroupFact::OffsetCommitted { group, partition, offset, .. } => {
                let before = self.before.partition(*partition).and_then(|view| view.committed_by(group));
                let moved = before.map_or_else(String::new, |before| format!(" (before: {before})"));
                Some(format!(
                    "{group} has committed {offset} of {}{moved}: the next owner of the partition starts there. The commit is a record of \
                     __consumer_offsets and is answered once that record is committed.",
                    self.partition(*partition)
                ))
            }
            GroupFact::CommitRefused { group, member, epoch, code } => Some(format!(
                "{process} refuses a commit of {member} for {group} in epoch {epoch}: {}. Another member may own the partitions by now; the \
                 committed offsets do not change.",
                code.name()
            )),
            GroupFact::MemberFenced { group, member, code } => Some(format!(
                "{process} fences {member} of {group} ({}). It owns no partitions from now on and must join again.",
                code.name()
            )),
            GroupFact::OffsetExpired { group, partition, offset } => Some(format!(
                "{process} expires the offset {offset} of {group} in {}: the group has been empty for longer than offsets.retention.minutes \
                 (KIP-211). If it comes back, auto.offset.reset decides where it starts.",
                self.partition(*partition)
            )),
            _ => None,
        }
    }

    fn left(&self, group: &str, member: &str, why: LeaveReason) -> String {
        let reason = match why {
            LeaveReason::Left => "it left",
            LeaveReason::SessionExpired => "it sent no heartbeat within its session timeout; it may be dead, cut off or slow",
            LeaveReason::RebalanceTimedOut => "it did not join, sync or revoke within its rebalance timeout",
            LeaveReason::Replaced => "a new process joined with its static name",
            LeaveReason::Removed => "an admin removed it",
        };
        // From before the event, which removes the member with its assignment.
        let known = self.before.group(group);
        let target = known.and_then(|known| known.members.iter().find(|known| known.member.as_str() == member));
        let owned = target.map(|member| self.partitions(&member.target)).filter(|owned| !owned.is_empty());
        let free = owned.map_or_else(String::new, |owned| format!(" {owned} must be assigned to others."));
        format!("{member} is no longer a member of {group}: {reason}.{free}")
    }

    pub(super) fn member(&self, fact: &ClientFact) -> Option<String> {
        let process = self.process();
        match fact {
            ClientFact::PartitionsAssigned { partitions, .. } if !partitions.is_empty() => Some(format!(
                "{process} owns {} from now on. It fetches the group's committed offsets and reads from there.",
                self.partitions(partitions)
            )),
            ClientFact::PartitionsRevoked { partitions, .. } if !partitions.is_empty() => {
                Some(format!("{process} gives up {}{}.", self.partitions(partitions), self.uncommitted(partitions)))
            }
            ClientFact::PartitionsLost { partitions, .. } if !partitions.is_empty() => Some(format!(
                "{process} has lost {}: another member may own it already, so it could neither finish nor commit{}.",
                self.partitions(partitions),
                self.uncommitted(partitions)
            )),
            ClientFact::PollOverdue { group } => Some(format!(
                "{process} has not polled for max.poll.interval.ms: it still sends heartbeats, but its application may hang. It leaves {group}, so \
                 that other members get its partitions."
            )),
            _ => None,
        }
    }

    /// The first partition with records that were read and not committed: they will be read again.
    fn uncommitted(&self, partitions: &[TopicPartition]) -> String {
        let behind = partitions.iter().find_map(|id| {
            // From before the event: a consumer's position ends with its ownership.
            let view = self.before.partition(*id)?;
            let reader = view.reader(self.event.process)?;
            let committed = view.committed_by(reader.group.as_ref()?)?;
            (reader.position > committed).then_some((*id, committed, reader.position))
        });
        behind.map_or_else(String::new, |(id, committed, position)| {
            format!(
                "; it has read {} to {position} and committed {committed}: the next owner reads the records between again",
                self.partition(id)
            )
        })
    }

    /// Retention and compaction.
    pub(super) fn let_go(&self, fact: &LogFact) -> Option<String> {
        let process = self.process();
        match fact {
            LogFact::SegmentDeleted { segment } => {
                let why = match segment.why {
                    RetentionReason::Time => "its latest record is older than retention.ms by this broker's clock",
                    RetentionReason::Size => "the log is larger than retention.bytes without it",
                    RetentionReason::BelowLogStart => "the log start offset is behind its last record",
                };
                Some(format!(
                    "{process} deletes a segment of {}, records {} to {} (excluded): {why}. Retention ignores whether consumers have read them.",
                    self.partition(segment.partition),
                    segment.base,
                    segment.end
                ))
            }
            LogFact::SegmentCleaned { cleaned } => {
                let count = |wanted: CleaningReason| cleaned.dropped.iter().filter(|(_, why)| *why == wanted).count();
                let (old, dead) = (count(CleaningReason::Superseded), count(CleaningReason::Tombstone));
                Some(format!(
                    "{process} compacts {} from {} to {} (excluded): it removes {old} records because a newer one has their key, and {dead} tombstones \
                     past their delete horizon; {} records keep their offsets.",
                    self.partition(cleaned.partition),
                    cleaned.base,
                    cleaned.end,
                    cleaned.kept
                ))
            }
            _ => None,
        }
    }

    fn partitions(&self, partitions: &[TopicPartition]) -> String {
        let names: Vec<String> = partitions.iter().take(6).map(|partition| self.partition(*partition)).collect();
        let more = if partitions.len() > 6 { ", …" } else { "" };
        format!("{}{more}", names.join(", "))
    }
}
