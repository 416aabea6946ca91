//! Describes the meaning of an event, using the state of the cluster before and after the event.

use crate::view::{Acked, PartitionView, View};
use tribunal_model::event::{
    Acks, BatchFacts, ClientFact, ControllerFact, CrashKind, Event, Fact, Keys, LogFact, Names, NetworkFact, ReplicaFact,
    TruncationReason, WorldFact, plural,
};
use tribunal_model::ids::{BrokerId, Offset, ProcessId, TopicPartition};

/// An event together with the state of the cluster before and after the event.
pub(super) struct StoryContext<'a> {
    pub(super) event: &'a Event,
    pub(super) names: &'a Names,
    pub(super) before: &'a View,
    pub(super) after: &'a View,
}

pub(super) fn sentences(event: &Event, names: &Names, events: &[Event], before: &View, after: &View) -> String {
    let ctx = StoryContext { event, names, before, after };
    let plain = || {
        let words = event.text(names, events).words;
        match event.process {
            ProcessId::World => capital(&format!("{words}.")),
            // A process name is never capitalized, even at the start of a sentence.
            process => format!("{} {words}.", names.process(process)),
        }
    };
    match &event.fact {
        Fact::Log(fact) => ctx.log(fact).or_else(|| ctx.log_trouble(fact)).or_else(|| ctx.let_go(fact)).unwrap_or_else(plain),
        Fact::Replica(fact) => ctx.replica(fact).or_else(|| ctx.replica_trouble(fact)).unwrap_or_else(plain),
        Fact::Controller(fact) => ctx.controller(fact).or_else(|| ctx.cluster(fact)).unwrap_or_else(plain),
        Fact::Raft(fact) => ctx.raft(fact).unwrap_or_else(plain),
        Fact::Client(fact) => ctx.client(fact).or_else(|| ctx.member(fact)).unwrap_or_else(plain),
        Fact::World(fact) => ctx.world(fact).or_else(|| ctx.disks(fact)).unwrap_or_else(plain),
        Fact::Network(NetworkFact::MessageDropped { .. }) => format!("{} Neither side is notified.", plain()),
        Fact::Network(NetworkFact::MessageHeld { .. }) => {
            format!("{} TCP retransmits the message until it arrives or the connection is abandoned.", plain())
        }
        Fact::Group(fact) => ctx.group(fact).unwrap_or_else(plain),
        Fact::Network(_) | Fact::Fault(_) | Fact::Transaction(_) | Fact::Share(_) => plain(),
    }
}

impl StoryContext<'_> {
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
                let what = format!(
                    "{process} appends {} to {} in epoch {}.",
                    records(batch, self.names.keys(*partition)),
                    self.partition(*partition),
                    batch.leader_epoch.0
                );
                let hw = self.knows(*partition)?;
                if self.after.partition(*partition)?.replicas.len() < 2 {
                    return Some(what);
                }
                Some(format!("{what} No follower has fetched the new data yet, so the high watermark stays at {hw}."))
            }
            LogFact::RecordsReplicated { partition, from, batch } => Some(format!(
                "{process} appends {} of {}, fetched from {from}. {from} will learn of this progress from {process}'s next \
                 fetch, at offset {}.",
                records(batch, self.names.keys(*partition)),
                self.partition(*partition),
                batch.last.next()
            )),
            LogFact::LogTruncated { partition, from, to, why } => Some(self.truncated(*partition, *from, *to, *why)),
            LogFact::LogRecovered { recovery } => Some(format!(
                "{process} loads {} from disk. The log starts at offset {} and has log end offset {}. The high watermark is \
                 restored to {} from the last checkpoint.",
                self.partition(recovery.partition),
                recovery.start,
                recovery.end,
                recovery.high_watermark
            )),
            _ => None,
        }
    }

    fn truncated(&self, id: TopicPartition, from: Offset, to: Offset, why: TruncationReason) -> String {
        let process = self.process();
        let reason = match why {
            TruncationReason::DivergingEpoch => "because its log diverges from the leader's log at that offset",
            TruncationReason::HighWatermark => "which is its own high watermark (the behavior before KIP-101)",
            TruncationReason::BehindLogStart => "because the leader's log starts later",
        };
        let keys = self.names.keys(id);
        let gone: Vec<String> = self
            .before
            .partition(id)
            .and_then(|partition| partition.replica(self.broker()?))
            .map(|replica| replica.cells(to, from).take(4).map(|cell| named(cell.offset, keys, cell.key)).collect())
            .unwrap_or_default();
        let gone = if gone.is_empty() { String::new() } else { format!(" This removes {}.", offsets(&gone)) };
        let mut text =
            format!("{process} truncates its log of {} from offset {from} to offset {to}, {reason}.{gone}", self.partition(id));
        if let Some((offset, acked)) = self.lost_here(id, to, from).next() {
            let producer = self.names.process(acked.producer);
            text.push_str(&format!(
                " The record at offset {} was acknowledged to {producer}, and this was the last replica that had it.",
                named(offset, self.names.keys(id), acked.key.as_ref())
            ));
        }
        text
    }

    /// Returns the acknowledged records in `to..from` that this event removed from their last remaining replica.
    fn lost_here(&self, id: TopicPartition, to: Offset, from: Offset) -> impl Iterator<Item = (Offset, Acked)> {
        let (before, after) = (self.before.partition(id), self.after.partition(id));
        let promises = before.into_iter().flat_map(move |before| {
            let overwritten = before.overwritten.iter().map(|(offset, acked)| (*offset, acked.clone()));
            before.acked.range(to, from).map(|(offset, acked)| (offset, acked.clone())).chain(overwritten)
        });
        promises.filter(move |(offset, acked)| {
            let held = |view: Option<&PartitionView>| view.is_some_and(|view| view.holders(*offset, acked.digest).next().is_some());
            held(before) && !held(after)
        })
    }

    fn replica(&self, fact: &ReplicaFact) -> Option<String> {
        let process = self.process();
        match fact {
            ReplicaFact::FollowerProgressed { partition, follower, end } => {
                let text = format!(
                    "{follower} fetches {} at offset {end}. A fetch also acts as an acknowledgment, because it shows that the \
                     follower has all records below offset {end}.",
                    self.partition(*partition)
                );
                let hw = self.knows(*partition)?;
                let held = if hw < *end {
                    format!(" {process}'s high watermark is still {hw}, because another ISR member has not fetched that far yet.")
                } else {
                    String::new()
                };
                Some(text + &held)
            }
            ReplicaFact::HighWatermarkAdvanced { partition, old, new, .. } => Some(format!(
                "Every ISR member has all records of {} below offset {new}, so {process} advances the high watermark from \
                 {old} to {new}. These records are now committed and visible to consumers. The followers learn the new high \
                 watermark from their next fetch.",
                self.partition(*partition)
            )),
            ReplicaFact::HighWatermarkLearned { partition, old, new } => Some(format!(
                "{process} learns from a fetch response that the high watermark of {} has advanced from {old} to {new}. A \
                 follower's high watermark lags one fetch behind the leader's.",
                self.partition(*partition)
            )),
            ReplicaFact::BecameLeader { partition, epoch, end, .. } => {
                let mut text = format!(
                    "{process} becomes leader of {} in epoch {epoch}. The followers will replicate its log, whose log end offset \
                     is {end}.",
                    self.partition(*partition),
                    epoch = epoch.0
                );
                let missing = self.missing_records(*partition, self.broker()?);
                if let Some((offset, acked)) = missing.first() {
                    let producer = self.names.process(acked.producer);
                    text.push_str(&format!(
                        " The record at offset {} was acknowledged to {producer} but is not in this log, so the record is lost.",
                        named(*offset, self.names.keys(*partition), acked.key.as_ref())
                    ));
                }
                Some(text)
            }
            ReplicaFact::BecameFollower { partition, epoch, leader: Some(leader), .. } => Some(format!(
                "{process} follows {leader} for {} in epoch {epoch}. The follower fetches from its own log end offset, and \
                 {leader}'s response shows whether the two logs have diverged.",
                self.partition(*partition),
                epoch = epoch.0
            )),
            ReplicaFact::IsrProposed { partition, isr, .. } => Some(format!(
                "{process} asks the controller to change the ISR of {} to {isr}. Until the controller responds, a record is committed \
                 only when all members of both the old and the new ISR have it.",
                self.partition(*partition)
            )),
            ReplicaFact::IsrAdopted { partition, isr, .. } => Some(format!(
                "The ISR of {} is now {isr}. A record is committed once every ISR member has it, and only ISR members can be \
                 elected leader.",
                self.partition(*partition)
            )),
            _ => None,
        }
    }

    fn controller(&self, fact: &ControllerFact) -> Option<String> {
        match fact {
            ControllerFact::LeaderElected { partition, from, leader: Some(leader), epoch, clean } => {
                let was = from.map_or_else(String::new, |from| format!(" The previous leader was {from}."));
                let rule = if *clean {
                    "because it is the first live ISR member in the replica assignment"
                } else {
                    "even though it was not in the ISR and may be missing committed records"
                };
                Some(format!(
                    "The controller elects {leader} as leader of {} in epoch {epoch}, {rule}.{was}",
                    self.partition(*partition),
                    epoch = epoch.0
                ))
            }
            ControllerFact::BrokerFenced { broker, .. } => {
                let led = self
                    .led_by(*broker)
                    .map_or_else(String::new, |led| format!(" The broker led {led}, so a new leader must be elected."));
                Some(format!(
                    "The controller fences {broker}, as it does whenever a broker's session expires. A fenced broker is removed \
                     from every ISR and cannot lead any partition.{led}"
                ))
            }
            _ => None,
        }
    }

    fn client(&self, fact: &ClientFact) -> Option<String> {
        let process = self.process();
        match fact {
            ClientFact::SendInvoked { partition, acks, record, .. } => {
                let promise = match acks {
                    Acks::None => "With acks=0, the producer does not wait for a response and assumes that the record is written",
                    Acks::Leader => "With acks=1, the record is acknowledged as soon as the leader has it",
                    Acks::All => "With acks=all, the record is acknowledged once every ISR member has it",
                };
                let key = record
                    .key
                    .as_ref()
                    .map_or_else(String::new, |key| format!(" with key \"{}\"", self.names.keys(*partition).words(key, 24)));
                Some(format!("{process} sends a record{key} to {}. {promise}.", self.partition(*partition)))
            }
            ClientFact::SendAcknowledged { partition, offset: Some(offset), acks, digest, .. } => {
                let view = self.after.partition(*partition)?;
                let holders: Vec<BrokerId> = view.holders(*offset, *digest).map(|replica| replica.broker).collect();
                let key = view.replicas.iter().find_map(|replica| replica.cell(*offset).filter(|cell| cell.digest == *digest));
                let named = key.map_or_else(|| offset.to_string(), |cell| named(*offset, self.names.keys(*partition), cell.key));
                let text = format!(
                    "{process} receives the acknowledgment for offset {named} of {}. The record is {}",
                    self.partition(*partition),
                    on(&holders)
                );
                if let Some(leader) = view.leader_id().filter(|leader| !holders.is_empty() && !holders.contains(leader)) {
                    return Some(format!(
                        "{text}. {leader} has since become leader and does not have the record, so any replica that has the record \
                         will truncate it after fetching from {leader}."
                    ));
                }
                let outlook = match (acks, holders.len()) {
                    // A send with acks=0 never receives an offset, so the remaining cases must be acks=1. An acks=1 acknowledgment
                    // guarantees only that the leader has the record.
                    (Acks::All, _) => ". Every ISR member has the record, so no clean election can lose it.",
                    (_, 0 | 1) => ". If that replica fails now, the record will be lost.",
                    _ => ".",
                };
                Some(text + outlook)
            }
            ClientFact::SendUnknown { partition, code, .. } => Some(format!(
                "{process} stops retrying a record for {} ({}). The producer cannot know whether the record was written, and \
                 the record may still appear in the log.",
                self.partition(*partition),
                code.name()
            )),
            _ => None,
        }
    }

    fn world(&self, fact: &WorldFact) -> Option<String> {
        match fact {
            WorldFact::ProcessCrashed { kind, .. } => Some(self.crashed(*kind)),
            WorldFact::RunEnded { .. } => Some(self.ended()),
            _ => None,
        }
    }

    fn ended(&self) -> String {
        let mut lost = Vec::new();
        let mut deleted = 0;
        for partition in self.after.partitions() {
            if partition.is_deleted {
                deleted += partition.acked.range(Offset::ZERO, Offset(u64::MAX)).count();
                continue;
            }
            let overwritten = partition.overwritten.iter().map(|(offset, acked)| (*offset, acked));
            // Records below the log start offset were deleted by retention or DeleteRecords (KIP-107) and do not count as lost.
            let start = partition.leader().map_or_else(|| partition.start(), |leader| leader.start);
            let keys = self.names.keys(partition.partition);
            let all = overwritten.chain(partition.acked.range(start, Offset(u64::MAX)));
            let gone = all.filter(|(offset, acked)| {
                !partition.is_forgotten(*offset) && partition.holders(*offset, acked.digest).next().is_none()
            });
            lost.extend(gone.map(|(offset, acked)| {
                format!("offset {} of {}", named(offset, keys, acked.key.as_ref()), self.partition(partition.partition))
            }));
        }
        let deleted_text = match deleted {
            0 => String::new(),
            1 => " One acknowledged record was deleted with its topic.".to_owned(),
            _ => format!(" {deleted} acknowledged records were deleted with their topics."),
        };
        let lost_text = match lost.as_slice() {
            [] => format!("Every {}acknowledged record is still in at least one log.", if deleted > 0 { "other " } else { "" }),
            [one] => format!("One acknowledged record is no longer in any log: {one}."),
            several => {
                let first = several.iter().take(4).map(String::as_str).collect::<Vec<_>>().join(", ");
                let more = if several.len() > 4 { ", …" } else { "" };
                format!("{} acknowledged records are no longer in any log: {first}{more}.", several.len())
            }
        };
        format!("The run ends.{deleted_text} {lost_text}")
    }

    fn crashed(&self, kind: CrashKind) -> String {
        let what = match kind {
            CrashKind::Process => "crashes, but its disk is intact",
            CrashKind::Power => "loses power, so unsynced data may be lost",
            CrashKind::DiskReplaced => "crashes and loses its disk",
        };
        let mut text = format!("{} {what}.", self.process());
        let Some(broker) = self.broker() else { return text + &self.left_by_consumer() };
        let led: Vec<&PartitionView> = self.before.partitions().filter(|partition| partition.leader_id() == Some(broker)).collect();
        if !led.is_empty() {
            let names: Vec<String> = led.iter().take(4).map(|partition| self.partition(partition.partition)).collect();
            text.push_str(&format!(
                " The broker led {}. Producers cannot write to a partition until it has a new leader.",
                names.join(", ")
            ));
        }
        for partition in self.before.partitions() {
            let alone = partition.acked.iter().find(|(offset, acked)| {
                let mut holders = partition.holders(*offset, acked.digest);
                let is_alone = holders.next().is_some_and(|replica| replica.broker == broker) && holders.next().is_none();
                is_alone && !partition.is_forgotten(*offset)
            });
            if let Some((offset, acked)) = alone {
                let key = partition.replica(broker).and_then(|replica| replica.cell(offset)).and_then(|cell| cell.key);
                let producer = self.names.process(acked.producer);
                text.push_str(&format!(
                    " The record at offset {} was acknowledged to {producer} but is on no other replica.",
                    named(offset, self.names.keys(partition.partition), key)
                ));
            }
        }
        text
    }

    /// Describes how far a crashed consumer had processed each partition and where its group will resume.
    fn left_by_consumer(&self) -> String {
        let mut text = String::new();
        for partition in self.before.partitions() {
            let Some(reader) = partition.readers.iter().find(|reader| reader.consumer == self.event.process) else { continue };
            let (Some(group), Some(processed)) = (&reader.group, reader.processed) else { continue };
            let name = self.partition(partition.partition);
            let committed = partition.committed_by(group.as_str());
            let next = match committed {
                None => format!("Group {group} has no committed offset, so it will start over"),
                Some(offset) if offset < processed => {
                    format!("Group {group} has committed only offset {offset}, so it will reprocess the records from there")
                }
                Some(offset) if offset > processed => {
                    format!(
                        "Group {group} has already committed offset {offset}, so the records from offset {processed} up to the \
                         committed offset will never be processed"
                    )
                }
                Some(offset) => format!("Group {group} has committed offset {offset} and will resume there"),
            };
            text += &format!(" The consumer had processed {name} below offset {processed}. {next}.");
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
    fn knows(&self, id: TopicPartition) -> Option<Offset> {
        Some(self.after.partition(id)?.replica(self.broker()?)?.high_watermark)
    }

    /// Returns the acknowledged records that are missing from a replica's log.
    fn missing_records(&self, id: TopicPartition, broker: BrokerId) -> Vec<(Offset, Acked)> {
        let Some(partition) = self.after.partition(id) else { return Vec::new() };
        let Some(replica) = partition.replica(broker) else { return Vec::new() };
        let missing = |offset: Offset, acked: &Acked| {
            offset >= replica.start
                && !partition.is_forgotten(offset)
                && replica.cell(offset).is_none_or(|cell| cell.digest != acked.digest)
        };
        partition
            .acked
            .iter()
            .filter(|(offset, acked)| missing(*offset, acked))
            .map(|(offset, acked)| (offset, acked.clone()))
            .collect()
    }
}

fn records(batch: &BatchFacts, keys: Keys) -> String {
    let names: Vec<String> = batch.records.iter().take(4).map(|record| named(record.offset, keys, record.key.as_ref())).collect();
    let more = batch.records.len().saturating_sub(4);
    let more = if more > 0 { format!(" and {more} more") } else { String::new() };
    format!("{}{more}", offsets(&names))
}

/// Lists formatted offsets, as in `offset 1 (a)` or `offsets 1 (a), 2 (b)`.
fn offsets(names: &[String]) -> String {
    let noun = if names.len() == 1 { "offset".to_owned() } else { plural("offset") };
    format!("{noun} {}", names.join(", "))
}

fn named(offset: Offset, keys: Keys, key: Option<&bytes::Bytes>) -> String {
    key.map_or_else(|| offset.to_string(), |key| format!("{offset} ({})", keys.words(key, most(keys))))
}

/// Returns the maximum displayed length of a record key. The limit is higher for internal topics, whose decoded keys are longer.
fn most(keys: Keys) -> usize {
    match keys {
        Keys::Users => 12,
        Keys::Groups | Keys::Transactions => 24,
    }
}

fn on(holders: &[BrokerId]) -> String {
    match holders {
        [] => "not on any replica".to_owned(),
        [one] => format!("only on {one}"),
        [most @ .., last] => {
            let most: Vec<String> = most.iter().map(ToString::to_string).collect();
            format!("on {} and {last}", most.join(", "))
        }
    }
}

fn capital(text: &str) -> String {
    let mut signs = text.chars();
    signs.next().map_or_else(String::new, |first| first.to_uppercase().chain(signs).collect())
}
