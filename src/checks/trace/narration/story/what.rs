//! What an event means, from the event and the state of the cluster before and after it.

use crate::trace::view::{Acked, PartitionView, View};
use tribunal_model::event::{
    Acks, BatchFacts, ClientFact, ControllerFact, CrashKind, Event, Fact, Keys, LogFact, Names, NetworkFact, ReplicaFact,
    TruncationReason, WorldFact,
};
use tribunal_model::ids::{BrokerId, Offset, ProcessId, TopicPartition};

/// An event with the state of the cluster before and after it.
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
            // A process's name is written as it is, at the head of a sentence too.
            process => format!("{} {words}.", names.process(process)),
        }
    };
    let message = || format!("{}.", event.text(names, events).words);
    match &event.fact {
        Fact::Log(fact) => ctx.log(fact).or_else(|| ctx.log_trouble(fact)).or_else(|| ctx.let_go(fact)).unwrap_or_else(plain),
        Fact::Replica(fact) => ctx.replica(fact).or_else(|| ctx.replica_trouble(fact)).unwrap_or_else(plain),
        Fact::Controller(fact) => ctx.controller(fact).or_else(|| ctx.cluster(fact)).unwrap_or_else(plain),
        Fact::Raft(fact) => ctx.raft(fact).unwrap_or_else(plain),
        Fact::Client(fact) => ctx.client(fact).or_else(|| ctx.member(fact)).unwrap_or_else(plain),
        Fact::World(fact) => ctx.world(fact).or_else(|| ctx.disks(fact)).unwrap_or_else(plain),
        Fact::Network(NetworkFact::MessageDropped { .. }) => format!("{} Neither side is notified.", plain()),
        Fact::Network(NetworkFact::MessageHeld { .. }) => {
            format!("{} TCP keeps it, and sends it again until it arrives or the connection is given up.", plain())
        }
        Fact::Network(NetworkFact::MessageSent { .. }) => format!("{} sends: {}", names.process(event.process), message()),
        Fact::Network(NetworkFact::MessageDelivered { .. }) => format!("{} receives: {}", names.process(event.process), message()),
        Fact::Group(fact) => ctx.group(fact).unwrap_or_else(plain),
        Fact::Network(_) | Fact::Fault(_) | Fact::Transaction(_) => plain(),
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
                    "{process} appends {} to {} in {}.",
                    records(batch, self.names.keys(*partition)),
                    self.partition(*partition),
                    batch.leader_epoch
                );
                let hw = self.knows(*partition)?;
                Some(format!("{what} No follower has fetched it yet: the high watermark stays at {hw}."))
            }
            LogFact::RecordsReplicated { partition, from, batch } => Some(format!(
                "{process} appends {} of {}, fetched from {from}. {from} learns that with {process}'s next fetch, from {}.",
                records(batch, self.names.keys(*partition)),
                self.partition(*partition),
                batch.last.next()
            )),
            LogFact::LogTruncated { partition, from, to, why } => Some(self.truncated(*partition, *from, *to, *why)),
            LogFact::LogRecovered { recovery } => Some(format!(
                "{process} loads {} from its disk: records {} to {} (excluded). The high watermark is that of its last checkpoint: {}.",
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
            TruncationReason::DivergingEpoch => "because the logs diverge there",
            TruncationReason::HighWatermark => "which is its own high watermark (the old rule)",
            TruncationReason::BehindLogStart => "because the leader's log starts later",
        };
        let keys = self.names.keys(id);
        let gone: Vec<String> = self
            .before
            .partition(id)
            .and_then(|partition| partition.replica(self.broker()?))
            .map(|replica| replica.cells(to, from).take(4).map(|cell| named(cell.offset, keys, cell.key)).collect())
            .unwrap_or_default();
        let gone = if gone.is_empty() {
            String::new()
        } else {
            let plural = if gone.len() == 1 { "" } else { "s" };
            format!(": it removes record{plural} {}", gone.join(", "))
        };
        let mut text = format!("{process} truncates its log of {} from {from} to {to}, {reason}{gone}.", self.partition(id));
        if let Some((offset, acked)) = self.lost_here(id, to, from).next() {
            let producer = self.names.process(acked.producer);
            text.push_str(&format!(
                " That was the last copy of record {}, which had been acknowledged to {producer}.",
                named(offset, self.names.keys(id), acked.key.as_ref())
            ));
        }
        text
    }

    /// The acknowledged records in `to..from` whose last copy this event removed.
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
                    "{follower} fetches {} from {end}. A fetch is also an acknowledgement: the follower has all records below {end}.",
                    self.partition(*partition)
                );
                let hw = self.knows(*partition)?;
                let held = if hw < *end {
                    format!(" {process}'s high watermark is still {hw}: another member of the ISR has not fetched as much yet.")
                } else {
                    String::new()
                };
                Some(text + &held)
            }
            ReplicaFact::HighWatermarkAdvanced { partition, old, new, .. } => Some(format!(
                "Every member of the ISR has {} below {new}, so {process} raises the high watermark {old} → {new}: these records are \
                 committed, and consumers may read them. The followers learn it with their next fetch.",
                self.partition(*partition)
            )),
            ReplicaFact::HighWatermarkLearned { partition, old, new } => Some(format!(
                "{process} learns from a fetch answer that {} is committed below {new}, no longer only below {old}. A follower's high watermark \
                 is one fetch behind the leader's.",
                self.partition(*partition)
            )),
            ReplicaFact::BecameLeader { partition, epoch, end, .. } => {
                let mut text = format!(
                    "{process} leads {} from {epoch} on. The followers copy its log, which ends at {end}.",
                    self.partition(*partition)
                );
                let missing = self.missing_records(*partition, self.broker()?);
                if let Some((offset, acked)) = missing.first() {
                    let producer = self.names.process(acked.producer);
                    text.push_str(&format!(
                        " Record {}, acknowledged to {producer}, is not in it: it is lost.",
                        named(*offset, self.names.keys(*partition), acked.key.as_ref())
                    ));
                }
                Some(text)
            }
            ReplicaFact::BecameFollower { partition, epoch, leader: Some(leader), .. } => Some(format!(
                "{process} follows {leader} on {} in {epoch}: it fetches from its own log end, and {leader}'s answer says whether the logs diverge.",
                self.partition(*partition)
            )),
            ReplicaFact::IsrProposed { partition, isr, .. } => Some(format!(
                "{process} proposes the ISR {isr} for {} to the controller. Until the answer, a record must be on all members of the old and \
                 the new ISR to be committed.",
                self.partition(*partition)
            )),
            ReplicaFact::IsrAdopted { partition, isr, .. } => Some(format!(
                "The ISR of {} is {isr}: a record is committed once all of them have it, and only they may be elected.",
                self.partition(*partition)
            )),
            _ => None,
        }
    }

    fn controller(&self, fact: &ControllerFact) -> Option<String> {
        match fact {
            ControllerFact::LeaderElected { partition, from, leader: Some(leader), epoch, clean } => {
                let was = from.map_or_else(String::new, |from| format!(" The leader before was {from}."));
                let rule = if *clean {
                    "the first live member of the ISR in the order of the assignment"
                } else {
                    "although it was not in the ISR, so that committed records may be missing from it"
                };
                Some(format!("The controller elects {leader} for {} in {epoch}: {rule}.{was}", self.partition(*partition)))
            }
            ControllerFact::BrokerFenced { broker, .. } => {
                let led = self.led_by(*broker).map_or_else(String::new, |led| format!(" It led {led}; another must be elected."));
                Some(format!(
                    "The controller fences {broker}, whose session has expired. It leaves every ISR and leads nothing.{led}"
                ))
            }
            _ => None,
        }
    }

    fn client(&self, fact: &ClientFact) -> Option<String> {
        let process = self.process();
        match fact {
            ClientFact::SendInvoked { partition, send, acks, record } => {
                let promise = match acks {
                    Acks::None => "acks=0: it waits for no answer and assumes that the record is stored",
                    Acks::Leader => "acks=1: it is acknowledged as soon as the leader has it",
                    Acks::All => "acks=all: it is acknowledged when every member of the ISR has it",
                };
                let key = record
                    .key
                    .as_ref()
                    .map_or_else(String::new, |key| format!(" ({})", self.names.keys(*partition).words(key, 24)));
                Some(format!("{process} sends its record {send}{key} to {}, {promise}.", self.partition(*partition)))
            }
            ClientFact::SendAcknowledged { partition, offset: Some(offset), acks, digest, .. } => {
                let view = self.after.partition(*partition)?;
                let holders: Vec<BrokerId> = view.holders(*offset, *digest).map(|replica| replica.broker).collect();
                let key = view.replicas.iter().find_map(|replica| replica.cell(*offset).filter(|cell| cell.digest == *digest));
                let named = key.map_or_else(|| offset.to_string(), |cell| named(*offset, self.names.keys(*partition), cell.key));
                let text = format!(
                    "{process} gets the acknowledgement of record {named} of {}. It is {}",
                    self.partition(*partition),
                    on(&holders)
                );
                if let Some(leader) = view.leader_id().filter(|leader| !holders.is_empty() && !holders.contains(leader)) {
                    return Some(format!(
                        "{text}. {leader} leads by now and does not have it: it is deleted when its holder follows {leader}."
                    ));
                }
                let outlook = match (acks, holders.len()) {
                    // acks=0 has no acknowledgement with an offset, so the others are acks=1: it promises the leader's copy only.
                    (Acks::All, _) => ", and every member of the ISR has it: no clean election can lose it.",
                    (_, 0 | 1) => ": if that replica fails now, the record is lost.",
                    _ => ".",
                };
                Some(text + outlook)
            }
            ClientFact::SendUnknown { partition, send, code, .. } => Some(format!(
                "{process} gives up its record {send} to {} ({}). It cannot know whether the record is stored: it may appear later.",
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
            // Records below the log start were deleted by retention or DeleteRecords (KIP-107), and are not lost.
            let start = partition.leader().map_or_else(|| partition.start(), |leader| leader.start);
            let keys = self.names.keys(partition.partition);
            let all = overwritten.chain(partition.acked.range(start, Offset(u64::MAX)));
            let gone = all.filter(|(offset, acked)| {
                !partition.is_forgotten(*offset) && partition.holders(*offset, acked.digest).next().is_none()
            });
            lost.extend(gone.map(|(offset, acked)| {
                format!("{} of {}", named(offset, keys, acked.key.as_ref()), self.partition(partition.partition))
            }));
        }
        let deleted_text = match deleted {
            0 => String::new(),
            1 => " One acknowledged record was deleted with its topic.".to_owned(),
            _ => format!(" {deleted} acknowledged records were deleted with their topics."),
        };
        let lost_text = match lost.as_slice() {
            [] => format!("Every {}acknowledged record is still in some log.", if deleted > 0 { "other " } else { "" }),
            [one] => format!("One acknowledged record is in no log any more: record {one}."),
            several => {
                let first = several.iter().take(4).map(String::as_str).collect::<Vec<_>>().join(", ");
                let more = if several.len() > 4 { ", …" } else { "" };
                format!("{} acknowledged records are in no log any more: {first}{more}.", several.len())
            }
        };
        format!("The run ends.{deleted_text} {lost_text}")
    }

    fn crashed(&self, kind: CrashKind) -> String {
        let what = match kind {
            CrashKind::Process => "crashes. Its disk is intact",
            CrashKind::Power => "loses power. Unsynced data may be lost",
            CrashKind::DiskReplaced => "crashes and loses its disk",
        };
        let mut text = format!("{} {what}.", self.process());
        let Some(broker) = self.broker() else { return text + &self.left_by_consumer() };
        let led: Vec<&PartitionView> = self.before.partitions().filter(|partition| partition.leader_id() == Some(broker)).collect();
        if !led.is_empty() {
            let names: Vec<String> = led.iter().take(4).map(|partition| self.partition(partition.partition)).collect();
            text.push_str(&format!(" It led {}: until another leader is elected, nobody can write there.", names.join(", ")));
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
                    " Record {} was acknowledged to {producer} and is on no other replica.",
                    named(offset, self.names.keys(partition.partition), key)
                ));
            }
        }
        text
    }

    /// What a crashed consumer had processed, and where its group continues.
    fn left_by_consumer(&self) -> String {
        let mut text = String::new();
        for partition in self.before.partitions() {
            let Some(reader) = partition.readers.iter().find(|reader| reader.consumer == self.event.process) else { continue };
            let (Some(group), Some(processed)) = (&reader.group, reader.processed) else { continue };
            let name = self.partition(partition.partition);
            let committed = partition.committed_by(group.as_str());
            let next = match committed {
                None => format!("{group} has committed nothing and starts over"),
                Some(offset) if offset < processed => {
                    format!("{group} has committed {offset} and reads the records from there again")
                }
                Some(offset) if offset > processed => {
                    format!("{group} has committed {offset}: the records from {processed} on are never processed")
                }
                Some(offset) => format!("{group} has committed {offset} and continues there"),
            };
            text += &format!(" It had processed {name} below {processed}; {next}.");
        }
        text
    }

    fn broker(&self) -> Option<BrokerId> {
        match self.event.process {
            ProcessId::Broker(broker) => Some(broker),
            _ => None,
        }
    }

    /// The high watermark as this process knows it after the event.
    fn knows(&self, id: TopicPartition) -> Option<Offset> {
        Some(self.after.partition(id)?.replica(self.broker()?)?.high_watermark)
    }

    /// Acknowledged records that are missing in a replica's log.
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
    let plural = if batch.records.len() == 1 { "" } else { "s" };
    format!("record{plural} {}{more}", names.join(", "))
}

fn named(offset: Offset, keys: Keys, key: Option<&bytes::Bytes>) -> String {
    key.map_or_else(|| offset.to_string(), |key| format!("{offset} ({})", keys.words(key, most(keys))))
}

/// The most characters of a key. Decoded keys of groups are longer.
fn most(keys: Keys) -> usize {
    match keys {
        Keys::Users => 12,
        Keys::Groups | Keys::Transactions => 24,
    }
}

fn on(holders: &[BrokerId]) -> String {
    match holders {
        [] => "on no replica".to_owned(),
        [one] => format!("on {one} only"),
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
