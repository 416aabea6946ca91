//! Describes the meaning of an event, using the state of the cluster before and after the event.

use crate::history::{Acknowledgment, History};
use crate::narration::capitalized;
use crate::view::{AckedRecord, PartitionView, View};
use tribunal_model::event::{
    Acks, BatchFacts, ClientFact, ControllerFact, CrashKind, Event, Fact, FaultFact, KeyEncoding,
    LogFact, Names, NetworkFact, ReplicaFact, TruncationReason, WorldFact, plural,
};
use tribunal_model::ids::{BrokerId, Offset, ProcessId, TopicPartition};

/// An event together with the state of the cluster before and after the event.
pub(super) struct ExplanationContext<'a> {
    pub(super) event: &'a Event,
    pub(super) names: &'a Names,
    pub(super) before: &'a View,
    pub(super) after: &'a View,
    /// The events of the run up to and including `event`.
    history: &'a [Event],
}

pub(super) fn describe(
    event: &Event,
    names: &Names,
    events: &[Event],
    before: &View,
    after: &View,
) -> String {
    let (history, _) = events.split_at(events.partition_point(|it| it.step <= event.step));
    let ctx = ExplanationContext { event, names, before, after, history };
    let plain = || {
        let summary = event.text(names, events).words;
        match event.process {
            _ if matches!(
                event.fact,
                Fact::Fault(FaultFact::FaultStruck { .. } | FaultFact::FaultDrawn { .. })
            ) =>
            {
                format!("Fault: {summary}.")
            }
            ProcessId::World => capitalized(&format!("{summary}.")),
            // A process name is never capitalized, even at the start of a sentence.
            process => format!("{} {summary}.", names.process(process)),
        }
    };
    match &event.fact {
        Fact::Log(fact) => ctx
            .log(fact)
            .or_else(|| ctx.log_failure(fact))
            .or_else(|| ctx.cleanup(fact))
            .unwrap_or_else(plain),
        Fact::Replica(fact) => {
            ctx.replica(fact).or_else(|| ctx.replica_failure(fact)).unwrap_or_else(plain)
        }
        Fact::Controller(fact) => {
            ctx.controller(fact).or_else(|| ctx.cluster(fact)).unwrap_or_else(plain)
        }
        Fact::Raft(fact) => ctx.raft(fact).unwrap_or_else(plain),
        Fact::Client(fact) => ctx.client(fact).or_else(|| ctx.member(fact)).unwrap_or_else(plain),
        Fact::World(fact) => ctx.world(fact).or_else(|| ctx.disks(fact)).unwrap_or_else(plain),
        Fact::Network(NetworkFact::MessageDropped { .. }) => {
            format!("{} Neither side is notified.", plain())
        }
        Fact::Network(NetworkFact::MessageHeld { .. }) => {
            format!(
                "{} TCP retransmits the message until it arrives or the connection is abandoned.",
                plain()
            )
        }
        Fact::Group(fact) => ctx.group(fact).unwrap_or_else(plain),
        Fact::Network(_) | Fact::Fault(_) | Fact::Transaction(_) | Fact::Share(_) => plain(),
    }
}

impl ExplanationContext<'_> {
    pub(super) fn process(&self) -> String {
        self.names.process(self.event.process).into_owned()
    }

    pub(super) fn partition(&self, partition: TopicPartition) -> String {
        self.names.partition(partition)
    }

    fn log(&self, fact: &LogFact) -> Option<String> {
        let process = self.process();
        match fact {
            LogFact::RecordsAppended { partition, batch } => {
                let description = format!(
                    "{process} appends {} to {} in epoch {}.",
                    records(batch, self.names.keys(*partition)),
                    self.partition(*partition),
                    batch.leader_epoch.0
                );
                let hw = self.high_watermark(*partition)?;
                if self.after.partition(*partition)?.replicas.len() < 2 {
                    return Some(description);
                }
                Some(format!(
                    "{description} No follower has fetched the new data yet, so the high \
                     watermark stays at {hw}."
                ))
            }
            LogFact::RecordsReplicated { partition, from, batch } => Some(format!(
                "{process} appends {} of {}, fetched from {from}. {from} will learn of this \
                 progress from {process}'s next fetch, at offset {}.",
                records(batch, self.names.keys(*partition)),
                self.partition(*partition),
                batch.last.next()
            )),
            LogFact::LogTruncated { partition, from, to, why: reason } => {
                Some(self.truncated(*partition, *from, *to, *reason))
            }
            LogFact::LogRecovered { recovery } => Some(format!(
                "{process} loads {} from disk. The log starts at offset {} and has log end offset \
                 {}. The high watermark is restored to {} from the last checkpoint.",
                self.partition(recovery.partition),
                recovery.start,
                recovery.end,
                recovery.high_watermark
            )),
            _ => None,
        }
    }

    fn truncated(
        &self,
        id: TopicPartition,
        from: Offset,
        to: Offset,
        truncation_reason: TruncationReason,
    ) -> String {
        let process = self.process();
        let reason = match truncation_reason {
            TruncationReason::DivergingEpoch => {
                "because its log diverges from the leader's log at that offset"
            }
            TruncationReason::HighWatermark => {
                "which is its own high watermark (the behavior before KIP-101)"
            }
            TruncationReason::BehindLogStart => "because the leader's log starts later",
        };
        let keys = self.names.keys(id);
        let removed: Vec<String> = self
            .before
            .partition(id)
            .and_then(|partition| partition.replica(self.broker()?))
            .map(|replica| {
                replica
                    .records(to, from)
                    .take(4)
                    .map(|record| offset_label(record.offset, keys, record.key))
                    .collect()
            })
            .unwrap_or_default();
        let removed = if removed.is_empty() {
            String::new()
        } else {
            format!(" This removes {}.", offsets(&removed))
        };
        let mut text = format!(
            "{process} truncates its log of {} from offset {from} to offset {to}, \
             {reason}.{removed}",
            self.partition(id)
        );
        if let Some((offset, acked)) = self.removed_from_last_replica(id, to, from).next() {
            let producer = self.names.process(acked.producer);
            text.push_str(&format!(
                " The record at offset {} was acknowledged to {producer}, and this was the last \
                 replica that had it.",
                offset_label(offset, self.names.keys(id), acked.key.as_ref())
            ));
        }
        text
    }

    /// Returns the acknowledged records in `to..from` that this event removed from their last
    /// remaining replica.
    fn removed_from_last_replica(
        &self,
        id: TopicPartition,
        to: Offset,
        from: Offset,
    ) -> impl Iterator<Item = (Offset, AckedRecord)> {
        let (before, after) = (self.before.partition(id), self.after.partition(id));
        let acked_records = before.into_iter().flat_map(move |before| {
            let overwritten =
                before.overwritten.iter().map(|(offset, acked)| (*offset, acked.clone()));
            before
                .acked
                .range(to, from)
                .map(|(offset, acked)| (offset, acked.clone()))
                .chain(overwritten)
        });
        acked_records.filter(move |(offset, acked)| {
            let has_record = |view: Option<&PartitionView>| {
                view.is_some_and(|view| {
                    view.replicas_with_record(*offset, acked.digest).next().is_some()
                })
            };
            has_record(before) && !has_record(after)
        })
    }

    fn replica(&self, fact: &ReplicaFact) -> Option<String> {
        let process = self.process();
        match fact {
            ReplicaFact::FollowerProgressed { partition, follower, end } => {
                let text = format!(
                    "{follower} fetches {} at offset {end}. A fetch also acts as an \
                     acknowledgment, because it shows that the follower has all records below \
                     offset {end}.",
                    self.partition(*partition)
                );
                let hw = self.high_watermark(*partition)?;
                let view = self.after.partition(*partition)?;
                let behind = view.replicas.iter().find(|replica| {
                    hw < *end && view.is_in_sync(replica.broker) && replica.end <= hw
                });
                let watermark_note = behind.map_or_else(String::new, |behind| {
                    format!(
                        " {process}'s high watermark is still {hw}, because {} has not fetched \
                         that far yet.",
                        behind.broker
                    )
                });
                Some(text + &watermark_note)
            }
            ReplicaFact::HighWatermarkAdvanced { partition, old, new, .. } => Some(format!(
                "Every ISR member has all records of {} below offset {new}, so {process} advances \
                 the high watermark from {old} to {new}. These records are now committed{}. The \
                 followers learn the new high watermark from their next fetch.",
                self.partition(*partition),
                self.visibility(*partition, *new)?
            )),
            ReplicaFact::HighWatermarkLearned { partition, old, new } => Some(format!(
                "{process} learns from a fetch response that the high watermark of {} has \
                 advanced from {old} to {new}. A follower's high watermark lags one fetch behind \
                 the leader's.",
                self.partition(*partition)
            )),
            ReplicaFact::BecameLeader { partition, epoch, end, .. } => {
                let mut text = format!(
                    "{process} becomes leader of {} in epoch {epoch}. The followers will \
                     replicate its log, whose log end offset is {end}.",
                    self.partition(*partition),
                    epoch = epoch.0
                );
                let index = History::for_partition(self.history, *partition);
                if let Some(ack) =
                    index.logs.lost_at(*partition, self.event.step).min_by_key(|ack| ack.offset)
                {
                    let producer = self.names.process(ack.producer);
                    text.push_str(&format!(
                        " The record at offset {} was acknowledged to {producer} but is not in \
                         this log, so the record is lost.",
                        self.acknowledged_label(*partition, ack)
                    ));
                }
                Some(text)
            }
            ReplicaFact::BecameFollower { partition, epoch, leader: Some(leader), .. } => {
                Some(format!(
                    "{process} follows {leader} for {} in epoch {epoch}. The follower fetches \
                     from its own log end offset, and {leader}'s response shows whether the two \
                     logs have diverged.",
                    self.partition(*partition),
                    epoch = epoch.0
                ))
            }
            ReplicaFact::IsrProposed { partition, isr, .. } => Some(format!(
                "{process} asks the controller to change the ISR of {} to {isr}. Until the \
                 controller responds, a record is committed only when all members of both the old \
                 and the new ISR have it.",
                self.partition(*partition)
            )),
            ReplicaFact::IsrAdopted { partition, isr, .. } => Some(format!(
                "The ISR of {} is now {isr}. A record is committed once every ISR member has it, \
                 and the controller prefers ISR members in an election.",
                self.partition(*partition)
            )),
            _ => None,
        }
    }

    /// Describes whether consumers can read up to the high watermark.
    fn visibility(&self, id: TopicPartition, high_watermark: Offset) -> Option<String> {
        let partition = self.after.partition(id)?;
        Some(
            match partition
                .transactions_of(partition.replica(self.broker()?)?)
                .last_stable_offset(high_watermark)
            {
                stable if stable < high_watermark => {
                    format!(", but the open transaction at offset {stable} blocks read_committed")
                }
                _ => " and visible to consumers".to_owned(),
            },
        )
    }

    fn controller(&self, fact: &ControllerFact) -> Option<String> {
        match fact {
            ControllerFact::LeaderElected {
                partition,
                from,
                leader: Some(leader),
                epoch,
                clean,
            } => {
                let previous_leader = from
                    .map_or_else(String::new, |from| format!(" The previous leader was {from}."));
                let rule = if *clean {
                    "because it is the first live replica that is in sync or otherwise eligible"
                } else {
                    "even though it was not in the ISR and may be missing committed records"
                };
                Some(format!(
                    "The controller elects {leader} as leader of {} in epoch {epoch}, \
                     {rule}.{previous_leader}",
                    self.partition(*partition),
                    epoch = epoch.0
                ))
            }
            ControllerFact::BrokerFenced { broker, .. } => {
                let led = self.partitions_led_by(*broker).map_or_else(String::new, |led| {
                    format!(" The broker led {led}, so a new leader must be elected.")
                });
                Some(format!(
                    "The controller fences {broker}, as it does whenever a broker's session \
                     expires. A fenced broker is removed from every ISR and cannot lead any \
                     partition.{led}"
                ))
            }
            _ => None,
        }
    }

    fn client(&self, fact: &ClientFact) -> Option<String> {
        let process = self.process();
        match fact {
            ClientFact::SendInvoked { partition, acks, record, .. } => {
                let guarantee = match acks {
                    Acks::None => {
                        "With acks=0, the producer does not wait for a response and assumes that \
                         the record is written"
                    }
                    Acks::Leader => {
                        "With acks=1, the record is acknowledged as soon as the leader has it"
                    }
                    Acks::All => {
                        "With acks=all, the record is acknowledged once every ISR member has it"
                    }
                };
                let key = record.key.as_ref().map_or_else(String::new, |key| {
                    format!(" with key \"{}\"", self.names.keys(*partition).format_key(key, 24))
                });
                Some(format!(
                    "{process} sends a record{key} to {}. {guarantee}.",
                    self.partition(*partition)
                ))
            }
            ClientFact::SendAcknowledged {
                partition, offset: Some(offset), acks, digest, ..
            } => {
                let view = self.after.partition(*partition)?;
                let replicas_with_record: Vec<BrokerId> = view
                    .replicas_with_record(*offset, *digest)
                    .map(|replica| replica.broker)
                    .collect();
                let key = view.replicas.iter().find_map(|replica| {
                    replica.record(*offset).filter(|stored| stored.digest == *digest)
                });
                let offset_label = key.map_or_else(
                    || offset.to_string(),
                    |stored| offset_label(*offset, self.names.keys(*partition), stored.key),
                );
                let text = format!(
                    "{process} receives the acknowledgment for offset {offset_label} of {}. The \
                     record is {}",
                    self.partition(*partition),
                    broker_list(&replicas_with_record)
                );
                if let Some(leader) = view.leader_id().filter(|leader| {
                    !replicas_with_record.is_empty() && !replicas_with_record.contains(leader)
                }) {
                    return Some(format!(
                        "{text}. {leader} has since become leader and does not have the record, \
                         so any replica that has the record will truncate it after fetching from \
                         {leader}."
                    ));
                }
                let durability_note = match (acks, replicas_with_record.len()) {
                    (Acks::All, _)
                        if view
                            .isr()
                            .iter()
                            .all(|broker| replicas_with_record.contains(&broker)) =>
                    {
                        ". Every ISR member has the record, so no clean election can lose it."
                    }
                    (Acks::Leader, 1) => ". If that replica fails now, the record will be lost.",
                    _ => ".",
                };
                Some(text + durability_note)
            }
            ClientFact::SendUnknown { partition, code, .. } => Some(format!(
                "{process} stops retrying a record for {} ({}). The producer cannot know whether \
                 the record was written, and the record may still appear in the log.",
                self.partition(*partition),
                code.name()
            )),
            _ => None,
        }
    }

    fn world(&self, fact: &WorldFact) -> Option<String> {
        match fact {
            WorldFact::ProcessCrashed { kind, .. } => Some(self.crashed(*kind)),
            WorldFact::RunEnded { .. } => Some(self.run_ended()),
            _ => None,
        }
    }

    fn run_ended(&self) -> String {
        let index = History::from_events(self.history);
        let mut lost = Vec::new();
        for (id, record) in index.logs.lost_after_response() {
            let label = self.acknowledged_label(id, &record.ack);
            lost.push(format!("offset {label} of {}", self.partition(id)));
        }
        let mut deleted = 0;
        for (id, _) in
            index.logs.partitions().filter(|(_, history)| history.committed.deleted.is_some())
        {
            deleted += index.logs.surviving_offsets(id, Offset::ZERO, Offset(u64::MAX)).count();
        }
        let deleted_text = match deleted {
            0 => String::new(),
            1 => " One acknowledged record was deleted with its topic.".to_owned(),
            _ => format!(" {deleted} acknowledged records were deleted with their topics."),
        };
        let lost_text = match lost.as_slice() {
            [] => format!(
                "Every {}acknowledged record is still in at least one log.",
                if deleted > 0 { "other " } else { "" }
            ),
            [only] => format!("One acknowledged record was lost: {only}."),
            several => {
                let first =
                    several.iter().take(4).map(String::as_str).collect::<Vec<_>>().join(", ");
                let ellipsis = if several.len() > 4 { ", …" } else { "" };
                format!("{} acknowledged records were lost: {first}{ellipsis}.", several.len())
            }
        };
        format!("The run ends.{deleted_text} {lost_text}")
    }

    fn crashed(&self, kind: CrashKind) -> String {
        let description = match kind {
            CrashKind::Process => "crashes, but its disk is intact",
            CrashKind::Power => "loses power, so unsynced data may be lost",
            CrashKind::DiskReplaced => "crashes and loses its disk",
        };
        let mut text = format!("{} {description}.", self.process());
        let Some(broker) = self.broker() else { return text + &self.consumer_progress() };
        let led: Vec<&PartitionView> = self
            .before
            .partitions()
            .filter(|partition| partition.leader_id() == Some(broker))
            .collect();
        if !led.is_empty() {
            let names: Vec<String> =
                led.iter().take(4).map(|partition| self.partition(partition.partition)).collect();
            text.push_str(&format!(
                " The broker led {}. Producers cannot write to a partition until it has a new \
                 leader.",
                names.join(", ")
            ));
        }
        for partition in self.before.partitions() {
            let unreplicated = partition.acked.iter().find(|(offset, acked)| {
                let mut replicas_with_record =
                    partition.replicas_with_record(*offset, acked.digest);
                let is_only_replica =
                    replicas_with_record.next().is_some_and(|replica| replica.broker == broker)
                        && replicas_with_record.next().is_none();
                is_only_replica && !partition.is_cleaned_up(*offset)
            });
            if let Some((offset, acked)) = unreplicated {
                let key = partition
                    .replica(broker)
                    .and_then(|replica| replica.record(offset))
                    .and_then(|record| record.key);
                let producer = self.names.process(acked.producer);
                text.push_str(&format!(
                    " The record at offset {} was acknowledged to {producer} but is on no other \
                     replica.",
                    offset_label(offset, self.names.keys(partition.partition), key)
                ));
            }
        }
        text
    }

    /// Describes how far a crashed consumer had processed each partition and where its group will
    /// resume.
    fn consumer_progress(&self) -> String {
        let mut text = String::new();
        for partition in self.before.partitions() {
            let Some(consumer) =
                partition.readers.iter().find(|consumer| consumer.consumer == self.event.process)
            else {
                continue;
            };
            let (Some(group), Some(processed)) = (&consumer.group, consumer.processed) else {
                continue;
            };
            let name = self.partition(partition.partition);
            let committed = partition.committed_by(group.as_str());
            let next = match committed {
                None => format!(
                    "Group {group} has no committed offset, so auto.offset.reset decides where it \
                     resumes"
                ),
                Some(offset) if offset < processed => {
                    format!(
                        "Group {group} has committed only offset {offset}, so it will reprocess \
                         the records from there"
                    )
                }
                Some(offset) if offset > processed => {
                    format!(
                        "Group {group} has already committed offset {offset}, so the records from \
                         offset {processed} up to the committed offset will never be processed"
                    )
                }
                Some(offset) => {
                    format!("Group {group} has committed offset {offset} and will resume there")
                }
            };
            text +=
                &format!(" The consumer had processed {name} below offset {processed}. {next}.");
        }
        text
    }

    fn broker(&self) -> Option<BrokerId> {
        match self.event.process {
            ProcessId::Broker(broker) => Some(broker),
            _ => None,
        }
    }

    /// Returns this process's high watermark after the event.
    fn high_watermark(&self, id: TopicPartition) -> Option<Offset> {
        Some(self.after.partition(id)?.replica(self.broker()?)?.high_watermark)
    }

    /// Formats the offset and the key of an acknowledged record.
    fn acknowledged_label(&self, id: TopicPartition, ack: &Acknowledgment) -> String {
        let key =
            self.after.partition(id).and_then(|it| it.acknowledged_key(ack.offset, ack.digest));
        offset_label(ack.offset, self.names.keys(id), key)
    }
}

fn records(batch: &BatchFacts, keys: KeyEncoding) -> String {
    let names: Vec<String> = batch
        .records
        .iter()
        .take(4)
        .map(|record| offset_label(record.offset, keys, record.key.as_ref()))
        .collect();
    let omitted = batch.records.len().saturating_sub(4);
    let omitted = if omitted > 0 { format!(" and {omitted} more") } else { String::new() };
    format!("{}{omitted}", offsets(&names))
}

/// Lists formatted offsets, as in `offset 1 (a)` or `offsets 1 (a), 2 (b)`.
fn offsets(names: &[String]) -> String {
    let noun = if names.len() == 1 { "offset".to_owned() } else { plural("offset") };
    format!("{noun} {}", names.join(", "))
}

fn offset_label(offset: Offset, keys: KeyEncoding, key: Option<&bytes::Bytes>) -> String {
    key.map_or_else(
        || offset.to_string(),
        |key| format!("{offset} ({})", keys.format_key(key, key_width(keys))),
    )
}

/// Returns the maximum displayed length of a record key. The limit is higher for internal topics,
/// whose decoded keys are longer.
fn key_width(keys: KeyEncoding) -> usize {
    match keys {
        KeyEncoding::Users => 12,
        KeyEncoding::Groups | KeyEncoding::Transactions => 24,
    }
}

fn broker_list(replicas_with_record: &[BrokerId]) -> String {
    match replicas_with_record {
        [] => "not on any replica".to_owned(),
        [only] => format!("only on {only}"),
        [rest @ .., last] => {
            let rest: Vec<String> = rest.iter().map(ToString::to_string).collect();
            format!("on {} and {last}", rest.join(", "))
        }
    }
}
