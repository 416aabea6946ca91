//! The captions for consumers and consumer groups.

use tribunal_core::event::{
    ClientFact, Event, Fact, GroupFact, GroupId, LeaveReason, PositionReason, counted,
};
use tribunal_core::ids::{Digest, Offset, ProcessId, TopicPartition};

use super::{CaptionWriter, distinct, group_by_key, join_sentences};
use crate::flow::StepKind;
use crate::flow::history::Anomaly;
use crate::flow::phrases::{inflect, offsets, some};

impl CaptionWriter<'_> {
    pub(super) fn group_caption(&self) -> Option<String> {
        let first = self.step_events.first()?;
        match (self.step.kind, &first.fact) {
            (StepKind::Read | StepKind::Process, _) => self.consume(),
            (StepKind::Commit, _) => Some(self.commit()),
            (StepKind::Position, _) => Some(join_sentences(
                self.step_events.iter().filter_map(|event| self.position(event)).collect(),
            )),
            (StepKind::Join | StepKind::Leave, _) => Some(self.membership()),
            (StepKind::Revoke, _) => self.revoke(),
            (StepKind::Assign, Fact::Client(_)) => Some(self.assign()),
            (StepKind::Assign, _) => Some(format!(
                "{} has a new assignment.",
                self.subscriber_name(self.step.subscriber?)
            )),
            (StepKind::Pause, Fact::Client(ClientFact::PartitionsPaused { .. })) => {
                Some(format!("{} pauses and stops reading.", self.name(first.process)))
            }
            (StepKind::Pause, _) => Some(format!("{} resumes reading.", self.name(first.process))),
            (_, Fact::Client(ClientFact::PollOverdue { group })) => Some(format!(
                "{} has not polled within max.poll.interval.ms, so it leaves group {group}.",
                self.name(first.process)
            )),
            (_, Fact::Client(ClientFact::CommitAnswered { code: Some(code), .. })) => {
                Some(format!(
                    "The offset commit of {} fails ({}).",
                    self.name(first.process),
                    code.name()
                ))
            }
            _ => None,
        }
    }

    fn consume(&self) -> Option<String> {
        let consumed = self.step_events.iter().flat_map(|event| match &event.fact {
            Fact::Client(ClientFact::PollReturned { poll }) => {
                poll.records.iter().map(|it| (event.process, (poll.partition, it.digest))).collect()
            }
            Fact::Client(ClientFact::RecordProcessed { partition, digest, .. }) => {
                vec![(event.process, (*partition, *digest))]
            }
            _ => Vec::new(),
        });
        let by_records = group_by_key(
            group_by_key(consumed).into_iter().map(|(consumer, records)| (records, consumer)),
        );
        let (singular, plural) = if self.step.kind == StepKind::Read {
            ("reads", "read")
        } else {
            ("processes", "process")
        };
        let repeat_note =
            if self.step.anomaly == Some(Anomaly::Reprocessed) { " again" } else { "" };
        let sentence = |(records, consumers): &(Vec<(TopicPartition, Digest)>, Vec<ProcessId>)| {
            let (names, count) = self.names(consumers.iter().copied(), "consumer");
            let record_names =
                self.records(&records.iter().map(|(_, digest)| *digest).collect::<Vec<_>>());
            format!(
                "{names} {} {record_names} from {}{repeat_note}.",
                inflect(count, singular, plural),
                self.partitions(records.iter().map(|(id, _)| *id))
            )
        };
        let mut text = match by_records.len() {
            0 => return self.fetch(),
            1 | 2 => join_sentences(by_records.iter().map(sentence).collect()),
            _ => {
                let (names, _) = self.names(
                    by_records.iter().flat_map(|(_, consumers)| consumers).copied(),
                    "consumer",
                );
                format!(
                    "{names} {plural} {}{repeat_note}.",
                    counted(
                        by_records
                            .iter()
                            .map(|(records, by)| records.len() * by.len())
                            .sum::<usize>(),
                        "record"
                    )
                )
            }
        };
        if let Some(Anomaly::Reordered(later)) = self.step.anomaly {
            text += &format!(
                " This is out of order, because {} was sent later but consumed first.",
                self.records(&[later])
            );
        }
        Some(text)
    }

    fn fetch(&self) -> Option<String> {
        let Fact::Client(ClientFact::RecordsFetched { partition, from, to, client }) =
            &self.step_events.first()?.fact
        else {
            return None;
        };
        let client = crate::flow::participants::client_name(
            client,
            self.step_events.first()?.process,
            &self.flow.names,
        );
        Some(format!(
            "{client} fetches {} of {}.",
            offsets(*from, to.previous()?),
            self.partitions([*partition])
        ))
    }

    fn commit(&self) -> String {
        let commits = self.step_events.iter().filter_map(|event| match &event.fact {
            Fact::Group(GroupFact::OffsetCommitted { partition, offset, .. }) => {
                Some((self.flow.participants.subscriber_of(event)?, (*partition, *offset)))
            }
            _ => None,
        });
        let sentence = |(subscriber, commits): (usize, Vec<(TopicPartition, Offset)>)| {
            let (name, partitions) =
                (self.subscriber_name(subscriber), distinct(commits.iter().map(|(id, _)| *id)));
            let (Some((id, offset)), 1) = (commits.last().copied(), partitions.len()) else {
                return format!("{name} commits its offsets for {}.", self.partitions(partitions));
            };
            let track = self.flow.participants.partition_row_index(id).and_then(|partition_row| {
                self.flow.history.tracks.get(&(subscriber, partition_row))
            });
            let is_data = |last: &Offset| {
                self.flow
                    .participants
                    .partition_row(id)
                    .is_some_and(|partition_row| !partition_row.markers.contains(last))
            };
            let is_early =
                offset.previous().filter(is_data).zip(track).is_some_and(|(last, track)| {
                    track.times_consumed(last, None, self.step.step) == 0
                        && track.floor.at(self.step.step).is_none_or(|floor| *floor <= last)
                });
            let early_note = if is_early { ", before it has processed those records" } else { "" };
            format!("{name} commits offset {offset} of {}{early_note}.", self.partitions([id]))
        };
        join_sentences(group_by_key(commits).into_iter().map(sentence).collect())
    }

    fn position(&self, event: &Event) -> Option<String> {
        let Fact::Client(ClientFact::PositionSet { partition, offset, why: reason, .. }) =
            &event.fact
        else {
            return None;
        };
        let start = match reason {
            PositionReason::Committed => format!("starts at the committed offset {offset}"),
            PositionReason::Reset => {
                format!("finds that its position is out of range and resets it to offset {offset}")
            }
            PositionReason::NoCommit => {
                format!("has no committed offset and starts at offset {offset}")
            }
            PositionReason::Beginning => format!("finds that the log begins at offset {offset}"),
            _ => format!("moves to offset {offset}"),
        };
        let consequence = match self.flow.history.anomalies.get(&event.step)? {
            Anomaly::Skipped(count) => format!("it skips {}", counted(count, "record")),
            Anomaly::Rewound(_)
                if self
                    .flow
                    .history
                    .lost(self.view, *partition)
                    .any(|lost| lost.offset >= *offset) =>
            {
                "it will read other records at offsets that it has already consumed".to_owned()
            }
            Anomaly::Rewound(count) => {
                format!("{} will be consumed again", counted(count, "record"))
            }
            _ => return None,
        };
        Some(format!(
            "In {}, {} {start}, so {consequence}.",
            self.partitions([*partition]),
            self.name(event.process)
        ))
    }

    fn membership(&self) -> String {
        let client = |member| self.member(member);
        let changes = self.step_events.iter().filter_map(|event| match &event.fact {
            Fact::Group(GroupFact::MemberJoined { group, member }) => {
                Some(((group, None), client(&member.member)))
            }
            Fact::Group(GroupFact::MemberLeft { group, member, why: reason }) => {
                Some(((group, Some(*reason)), client(member)))
            }
            _ => None,
        });
        let sentence =
            |((group, reason), members): ((&GroupId, Option<LeaveReason>), Vec<String>)| {
                let members = distinct(members);
                let (names, count) = (some(&members, "consumer"), members.len());
                match reason {
                    None => format!("{names} {} group {group}.", inflect(count, "joins", "join")),
                    Some(LeaveReason::Left) => {
                        format!("{names} {} group {group}.", inflect(count, "leaves", "leave"))
                    }
                    Some(reason) if self.has_rejoined(group, &members) => {
                        format!(
                            "The coordinator removes the previous instance of {names} from group \
                             {group} ({}).",
                            reason.text()
                        )
                    }
                    Some(reason) => format!(
                        "The coordinator removes {names} from group {group} ({}).",
                        reason.text()
                    ),
                }
            };
        let text = join_sentences(group_by_key(changes).into_iter().map(sentence).collect());
        let group = self.step.subscriber.and_then(|subscriber| {
            self.view.group(self.flow.participants.subscribers.get(subscriber)?.group()?)
        });
        match text
            .strip_suffix('.')
            .filter(|_| self.flow.is_live && group.is_some_and(|group| !group.members.is_empty()))
        {
            Some(text) => format!("{text}, so the group rebalances."),
            None => text,
        }
    }

    /// Describes the partitions that the step has given to a different consumer.
    fn describe_moves(&self) -> String {
        let group = self.step.subscriber.and_then(|subscriber| {
            self.view.group(self.flow.participants.subscribers.get(subscriber)?.group()?)
        });
        let moves = group.into_iter().flat_map(|group| &group.owned).filter_map(|owned| {
            let [.., before, now] = owned.holdings.as_slice() else { return None };
            let is_new = self
                .step_events
                .iter()
                .any(|event| (event.process, event.at) == (now.process, now.from));
            let names = (self.name(before.process), self.name(now.process));
            (is_new && names.0 != names.1).then_some((names, owned.partition))
        });
        let sentence = |((from, to), partitions): ((String, String), Vec<TopicPartition>)| {
            format!(
                "{} {} from {from} to {to}",
                self.partitions(partitions.clone()),
                inflect(partitions.len(), "moves", "move")
            )
        };
        group_by_key(moves).into_iter().take(3).map(sentence).collect::<Vec<_>>().join("; ")
    }

    /// Returns whether each of the clients still has a member in the group.
    fn has_rejoined(&self, group: &GroupId, clients: &[String]) -> bool {
        let members =
            self.view.group(group).map(|group| group.members.as_slice()).unwrap_or_default();
        let names = || {
            members.iter().filter_map(|member| self.flow.participants.clients.get(&member.member))
        };
        clients.iter().all(|client| names().any(|name| name.as_str() == client))
    }

    fn revoke(&self) -> Option<String> {
        let revoked = self.collect_by_client(|fact| match fact {
            ClientFact::PartitionsRevoked { partitions, .. }
            | ClientFact::PartitionsLost { partitions, .. } => Some(partitions.to_vec()),
            _ => None,
        });
        let subscriber = self.flow.participants.subscribers.get(self.step.subscriber?)?;
        let group = self.view.group(subscriber.group()?)?;
        let (names, count) = self.names(revoked.iter().map(|(member, _)| *member), "member");
        let partitions =
            self.partitions(revoked.into_iter().flat_map(|(_, partitions)| partitions).flatten());
        if self
            .step_events
            .iter()
            .all(|event| matches!(event.fact, Fact::Client(ClientFact::PartitionsLost { .. })))
        {
            return Some(format!(
                "{names} {} that {partitions} no longer belonged to {}.",
                inflect(count, "learns", "learn"),
                inflect(count, "it", "them")
            ));
        }
        let is_owned = |owned: &&std::sync::Arc<tribunal_core::trace::view::OwnershipView>| {
            owned.holdings.iter().rev().take(8).any(|it| it.end.is_none())
        };
        let rest = match group.owned.iter().filter(is_owned).count() {
            0 => "The whole group has stopped consuming.".to_owned(),
            owned => format!("The group still consumes {}.", counted(owned, "partition")),
        };
        let protocol = crate::flow::diagram::protocol(group);
        let protocol = if protocol.is_empty() || subscriber.name.eq_ignore_ascii_case(protocol) {
            String::new()
        } else {
            format!(" ({protocol} protocol)")
        };
        Some(format!(
            "In group {}{protocol}, {names} {} {partitions}. {rest}",
            subscriber.name,
            inflect(count, "revokes", "revoke")
        ))
    }

    fn assign(&self) -> String {
        let assigned = self.collect_by_client(|fact| {
            if let ClientFact::PartitionsAssigned { partitions, .. } = fact {
                Some(partitions.to_vec())
            } else {
                None
            }
        });
        let group = self
            .step
            .subscriber
            .and_then(|subscriber| self.flow.participants.subscribers.get(subscriber))
            .map_or("", |subscriber| subscriber.name.as_str());
        if assigned.len() > 4 {
            return format!(
                "In group {group}, {} members receive their partitions.",
                assigned.len()
            );
        }
        let assignments = assigned.into_iter().map(|(member, partitions)| {
            format!("{} gets {}", self.name(member), self.partitions(partitions.concat()))
        });
        let assignments: Vec<String> = assignments.collect();
        let subscriber = self
            .step
            .subscriber
            .and_then(|subscriber| self.flow.participants.subscribers.get(subscriber));
        let members = subscriber
            .and_then(|subscriber| self.view.group(subscriber.group()?))
            .map_or(0, |group| group.members.len());
        let partitions = subscriber.map_or(0, |subscriber| subscriber.partition_rows.len());
        let idle = match members.saturating_sub(partitions) {
            0 => String::new(),
            idle => format!(
                " {} idle, because each partition has only one owner.",
                inflect(idle, "One member stays", "The other members stay")
            ),
        };
        match Some(self.describe_moves()).filter(|moved| self.flow.is_live && !moved.is_empty()) {
            Some(moved) => format!("In group {group}, {moved}.{idle}"),
            None => format!("In group {group}, {}.{idle}", assignments.join("; ")),
        }
    }
}
