//! The captions for share groups.

use tribunal::event::{Event, Fact, MemberId, SettleReason, ShareFact, counted};
use tribunal::ids::{Digest, Offset, TopicPartition};

use super::{CaptionWriter, distinct, grouped, sentences};
use crate::flow::cast::Subscriber;
use crate::flow::words::{some, verb};

/// The maximum number of records whose keys a caption looks up.
const NAMED_MAX: usize = 4;

impl CaptionWriter<'_> {
    pub(super) fn of_share_groups(&self) -> Option<String> {
        let Fact::Share(first) = &self.parts.first()?.fact else { return None };
        let all: Vec<String> = match first {
            ShareFact::ShareMemberJoined { .. } => self.joins(),
            _ => distinct(self.parts.iter().filter_map(|event| self.delivery(event))),
        };
        Some(if all.is_empty() { self.base() } else { sentences(all) })
    }

    /// Describes what a share group has done with its records so far, or returns `None` for any other reader.
    pub(super) fn share_totals(&self, reader: &Subscriber) -> Option<String> {
        let (group, step) = (self.flow.history.share_group(reader)?, self.step.step);
        let archived = Some(group.archived.total(step)).filter(|count| *count > 0).map(|count| format!(" and archived {count}"));
        Some(format!(" Share group {} accepted {}{}.", reader.name, group.accepted.total(step), archived.unwrap_or_default()))
    }

    fn member(&self, member: &MemberId) -> String {
        self.flow.cast.clients.get(member).unwrap_or(member).to_string()
    }

    fn joins(&self) -> Vec<String> {
        let joins = self.parts.iter().filter_map(|event| match &event.fact {
            Fact::Share(ShareFact::ShareMemberJoined { group, member }) => Some((group, self.member(&member.member))),
            _ => None,
        });
        let sentence = |(group, members): (_, Vec<String>)| {
            format!("{} {} share group {group}.", some(&members, "consumer"), verb(members.len(), "joins", "join"))
        };
        grouped(joins).into_iter().map(sentence).collect()
    }

    /// Names the records in inclusive ranges of offsets, and returns their number.
    fn ranges(&self, partition: TopicPartition, ranges: impl Iterator<Item = (Offset, Offset)>) -> (String, usize) {
        let all: Vec<Offset> = ranges.flat_map(|(first, last)| first.0..=last.0).map(Offset).collect();
        let log = self.view.partition(partition).and_then(|partition| partition.leader());
        let digests: Option<Vec<Digest>> = all.iter().take(NAMED_MAX).map(|offset| Some(log?.cell(*offset)?.digest)).collect();
        let names = digests.filter(|_| all.len() < NAMED_MAX).map(|digests| self.records(&digests));
        (names.unwrap_or_else(|| counted(all.len(), "record")), all.len())
    }

    fn delivery(&self, event: &Event) -> Option<String> {
        match &event.fact {
            Fact::Share(ShareFact::RecordsAcquired { partition, client, records, .. }) => {
                let (what, _) = self.ranges(*partition, records.iter().map(|range| (range.first, range.last)));
                let again = match distinct(records.iter().map(|range| range.delivery_count)).as_slice() {
                    [count] if *count > 1 => format!(" (delivery {count})"),
                    _ => String::new(),
                };
                Some(format!("{} acquires {what} from {}{again}.", self.name(*client), self.partitions([*partition])))
            }
            Fact::Share(ShareFact::RecordsSettled { partition, member, why, batches, .. }) => {
                let is_final = batches.iter().any(|batch| batch.state.is_terminal());
                let meant = batches.iter().filter(|batch| batch.state.is_terminal() == is_final);
                let (what, count) = self.ranges(*partition, meant.map(|batch| (batch.first, batch.last)));
                let (member, them) = (self.member(member), verb(count, "it", "them"));
                let cause = match why {
                    SettleReason::Accepted => return Some(format!("{member} has accepted {what}.")),
                    SettleReason::Rejected => return Some(format!("{member} rejects {what}, so the leader archives {them}.")),
                    SettleReason::Released => format!("{member} releases {what}"),
                    SettleReason::LockExpired => format!("The lock of {member} on {what} expires"),
                    SettleReason::SessionClosed => format!("{member} disconnects without acknowledging {what}"),
                    SettleReason::Gap | SettleReason::Aborted => return None,
                };
                Some(match is_final {
                    true => format!("{cause} at the delivery count limit, so the leader archives {them}."),
                    false => format!("{cause}, so any member can acquire {them} again."),
                })
            }
            _ => None,
        }
    }
}
