//! Explanations of consumer group events, which cover membership, assignments and committed
//! offsets.

use super::description::ExplanationContext;
use tribunal_model::event::{
    CleaningReason, ClientFact, GroupFact, GroupKind, LeaveReason, LogFact, RetentionReason,
    counted,
};
use tribunal_model::ids::TopicPartition;

impl ExplanationContext<'_> {
    pub(super) fn group(&self, fact: &GroupFact) -> Option<String> {
        let process = self.process();
        match fact {
            GroupFact::CoordinatorLoaded { partition, .. } => Some(format!(
                "{process} has loaded {} and is now the coordinator for the groups stored there. \
                 While loading, it responded with COORDINATOR_LOAD_IN_PROGRESS.",
                self.partition(*partition)
            )),
            GroupFact::MemberJoined { group, member } => {
                let static_note = member.instance.as_ref().map_or_else(String::new, |instance| {
                    format!(
                        " This is the static member {instance}, which can restart within its \
                         session timeout without causing a rebalance (KIP-345)."
                    )
                });
                Some(format!(
                    "{process} adds {} to group {group}, so the group needs a new \
                     assignment.{static_note}",
                    member.member
                ))
            }
            GroupFact::MemberLeft { group, member, why: reason } => {
                Some(self.member_left(group, member, *reason))
            }
            GroupFact::AssignmentDecided { group, assignment } => {
                let kind = self.after.group(group).and_then(|group| group.kind);
                let meaning = match kind {
                    Some(GroupKind::Consumer | GroupKind::Share) => {
                        "This is the coordinator's target assignment. A partition moves to its new \
                         owner only after the old owner has revoked it."
                    }
                    Some(GroupKind::Classic) | None => {
                        "The group leader computed this assignment, and each member receives its \
                         partitions in the SyncGroup response."
                    }
                };
                let assigned_count: usize =
                    assignment.members.iter().map(|(_, owned)| owned.len()).sum();
                Some(format!(
                    "In epoch {} of group {group}, {} assigns {} to {}. {meaning}",
                    assignment.epoch,
                    if assignment.assignor.is_empty() {
                        "the coordinator".to_owned()
                    } else {
                        format!("the {} assignor", assignment.assignor)
                    },
                    counted(assigned_count, "partition"),
                    counted(assignment.members.len(), "member")
                ))
            }
            GroupFact::OffsetCommitted { group, partition, offset, .. } => {
                let before =
                    self.before.partition(*partition).and_then(|view| view.committed_by(group));
                let moved =
                    before.map_or_else(String::new, |before| format!(" (previously {before})"));
                Some(format!(
                    "Group {group} has committed offset {offset} of {}{moved}, so the partition's \
                     next owner will start there. The commit is stored as a record in \
                     __consumer_offsets and is acknowledged once that record is committed.",
                    self.partition(*partition)
                ))
            }
            GroupFact::CommitRefused { group, member, epoch, code } => Some(format!(
                "{process} rejects a commit from {member} for group {group} in epoch {epoch} \
                 ({}). Another member may already own the partitions, so the committed offsets do \
                 not change.",
                code.name()
            )),
            GroupFact::MemberFenced { group, member, code } => Some(format!(
                "{process} fences {member} of group {group} ({}). The member no longer owns any \
                 partitions and must rejoin the group.",
                code.name()
            )),
            GroupFact::OffsetExpired { group, partition, offset } => Some(format!(
                "{process} expires group {group}'s committed offset {offset} of {}, because the \
                 group has been empty for longer than offsets.retention.minutes (KIP-211). If the \
                 group returns, auto.offset.reset determines where it starts.",
                self.partition(*partition)
            )),
            _ => None,
        }
    }

    fn member_left(&self, group: &str, member: &str, leave_reason: LeaveReason) -> String {
        let reason = match leave_reason {
            LeaveReason::Left => "it left the group",
            LeaveReason::SessionExpired => {
                "it sent no heartbeat within its session timeout (it may be down, unreachable or \
                 slow)"
            }
            LeaveReason::RebalanceTimedOut => {
                "it did not rejoin, sync or revoke its partitions within its rebalance timeout"
            }
            LeaveReason::Replaced => "a new process joined with the same group.instance.id",
            LeaveReason::Removed => "an admin removed it",
            LeaveReason::Injected => "a response fault rejected its request with UNKNOWN_MEMBER_ID",
        };
        // Use the state before the event, because the event removes the member and its assignment.
        let group_view = self.before.group(group);
        let target = group_view.and_then(|group_view| {
            group_view.members.iter().find(|group_view| group_view.member.as_str() == member)
        });
        let owned =
            target.map(|member| self.partitions(&member.target)).filter(|owned| !owned.is_empty());
        let unowned_text = owned.map_or_else(String::new, |owned| {
            format!(" The group must reassign {owned} to other members.")
        });
        format!("{member} is no longer a member of group {group}, because {reason}.{unowned_text}")
    }

    pub(super) fn member(&self, fact: &ClientFact) -> Option<String> {
        let process = self.process();
        match fact {
            ClientFact::PartitionsAssigned { partitions, .. } if !partitions.is_empty() => {
                Some(format!(
                    "{process} now owns {}. The consumer fetches the group's committed offsets \
                     and starts reading from there.",
                    self.partitions(partitions)
                ))
            }
            ClientFact::PartitionsRevoked { partitions, .. } if !partitions.is_empty() => {
                Some(format!(
                    "{process} revokes {}.{}",
                    self.partitions(partitions),
                    self.uncommitted(partitions)
                ))
            }
            ClientFact::PartitionsLost { partitions, .. } if !partitions.is_empty() => {
                Some(format!(
                    "{process} has lost {}. Another member may already have taken over, so the \
                     consumer could neither finish processing nor commit.{}",
                    self.partitions(partitions),
                    self.uncommitted(partitions)
                ))
            }
            ClientFact::PollOverdue { group } => Some(format!(
                "{process} has not polled within max.poll.interval.ms. The consumer was still \
                 sending heartbeats, but its application may be stuck. The consumer leaves group \
                 {group} so that other members can take over its partitions."
            )),
            _ => None,
        }
    }

    /// Describes the first partition that has been read past its committed offset. The next owner
    /// will read those records again.
    fn uncommitted(&self, partitions: &[TopicPartition]) -> String {
        let first_uncommitted = partitions.iter().find_map(|id| {
            // Use the state before the event, because a consumer's position is discarded when it
            // loses the partition.
            let view = self.before.partition(*id)?;
            let consumer = view.consumer_view(self.event.process)?;
            let committed = view.committed_by(consumer.group.as_ref()?)?;
            (consumer.position > committed).then_some((*id, committed, consumer.position))
        });
        first_uncommitted.map_or_else(String::new, |(id, committed, position)| {
            format!(
                " The consumer had read {} up to offset {position} but had committed only offset \
                 {committed}, so the next owner will reread the records between those offsets.",
                self.partition(id)
            )
        })
    }

    /// Explains retention and compaction events.
    pub(super) fn cleanup(&self, fact: &LogFact) -> Option<String> {
        let process = self.process();
        match fact {
            LogFact::SegmentDeleted { segment } => {
                let reason = match segment.why {
                    RetentionReason::Time => {
                        "its newest record is older than retention.ms according to this broker's \
                         clock"
                    }
                    RetentionReason::Size => {
                        "the log holds at least retention.bytes even without the segment"
                    }
                    RetentionReason::BelowLogStart => {
                        "the entire segment is below the log start offset"
                    }
                };
                Some(format!(
                    "{process} deletes a segment of {} (from offset {} up to {}, exclusive), \
                     because {reason}. Retention does not consider whether consumers have read \
                     the records.",
                    self.partition(segment.partition),
                    segment.base,
                    segment.end
                ))
            }
            LogFact::SegmentCleaned { cleaned } => {
                let count = |expected: CleaningReason| {
                    cleaned.dropped.iter().filter(|(_, reason)| *reason == expected).count()
                };
                let superseded = counted(count(CleaningReason::Superseded), "superseded record");
                let tombstones = counted(count(CleaningReason::Tombstone), "expired tombstone");
                Some(format!(
                    "{process} compacts {} (from offset {} up to {}, exclusive). Compaction \
                     removes {superseded} and {tombstones}, and keeps {} at unchanged offsets.",
                    self.partition(cleaned.partition),
                    cleaned.base,
                    cleaned.end,
                    counted(cleaned.kept, "record")
                ))
            }
            _ => None,
        }
    }

    fn partitions(&self, partitions: &[TopicPartition]) -> String {
        let names: Vec<String> =
            partitions.iter().take(6).map(|partition| self.partition(*partition)).collect();
        let ellipsis = if partitions.len() > 6 { ", …" } else { "" };
        format!("{}{ellipsis}", names.join(", "))
    }
}
