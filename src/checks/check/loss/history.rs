//! Reconstructs the history of a lost record. The history shows which replicas had the record when it was acknowledged and how each
//! replica lost it.

use std::sync::Arc;
use tribunal_model::sorted::{SortedMap, StableSort};

use bytes::Bytes;

use super::super::{CheckResult, LogPosition};
use super::removal::{DiskFailure, Removal, RemovalKind};
use crate::check::shared::elections::{Election, Elections};
use crate::check::shared::ledger::PartitionLedger;
use crate::check::shared::replica_log::ReplicaLog;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{
    Acks, ClientFact, ControllerFact, CrashKind, DiskFault, Event, Fact, LogFact, NetworkFact, PartitionFacts, RecoveryFacts,
    ReplicaFact, SentRecord, WorldFact, event_at,
};
use tribunal_model::files::{DirectoryPath, FileName, FilePath};
use tribunal_model::ids::{BrokerId, BrokerSet, Digest, LeaderEpoch, Offset, ProcessId, Step};
use tribunal_trace::Names;
use tribunal_trace::keys::escaped;

/// The history of an acknowledged record that was lost.
pub(super) struct LossHistory<'a> {
    pub(super) location: LogPosition,
    pub(super) epoch: Option<LeaderEpoch>,
    /// The key and the value of the record, as text.
    pub(super) record: String,
    /// The key of the record as text, or its value if it has no key.
    pub(super) identity: String,
    pub(super) digest: Digest,
    pub(super) sent_at: Option<Step>,
    pub(super) producer: ProcessId,
    pub(super) acks: Acks,
    pub(super) acked_by: Option<BrokerId>,
    pub(super) acked_at: Step,
    pub(super) replicas_at_ack: ReplicasAtAck,
    /// The election that had already replaced the acknowledging broker when that broker appended the record, if any.
    pub(super) replaced_by: Option<Election>,
    /// The event at which a leader without the record took over, if that happened before the acknowledgment arrived.
    pub(super) takeover: Option<&'a Event>,
    pub(super) unrecoverable_at: Option<Step>,
    pub(super) removals: Vec<Removal>,
    pub(super) replicas_with_record: BrokerSet,
    pub(super) now: FinalLeader,
    pub(super) was_committed: bool,
    pub(super) was_unclean: bool,
    /// The last leader, if an unclean election chose it again.
    pub(super) reelected: Option<ProcessId>,
    /// Whether a replica without the record joined the ISR through a request whose retry the controller had rejected.
    pub(super) was_isr_change_late: bool,
    /// Whether other replicas still had the record at `unrecoverable_at`.
    pub(super) was_on_other_replicas: bool,
    /// Whether the controller tracks eligible leader replicas (KIP-966).
    pub(super) has_eligible_leaders: bool,
    pub(super) replicas: usize,
    pub(super) failed_rack: Option<&'a str>,
    pub(super) topic_config: &'a [(String, String)],
    point_of_no_return: Option<&'a Event>,
}

/// The replicas that did and did not have the record when it was acknowledged.
#[derive(Default)]
pub(super) struct ReplicasAtAck {
    pub(super) with_record: BrokerSet,
    pub(super) isr: BrokerSet,
    pub(super) lagging: Vec<(ProcessId, Offset)>,
}

/// The leader at the end of the trace, and the record that it stores in place of the lost record.
pub(super) struct FinalLeader {
    pub(super) leader: Option<(ProcessId, LeaderEpoch)>,
    pub(super) end: Offset,
    pub(super) replacement: Option<(LeaderEpoch, String)>,
}

impl<'a> LossHistory<'a> {
    /// Reconstructs the history of the lost record that a check's result reports. Returns `None` unless the result concerns an
    /// acknowledged record.
    pub(super) fn from_events(events: &'a [Event], result: &CheckResult) -> Option<Self> {
        if !matches!(result.name, "acks-all-durable" | "any-ack-durable") {
            return None;
        }
        let location = result.place?;
        let is_relevant = |acks: Acks| acks == Acks::All || (acks == Acks::Leader && result.name == "any-ack-durable");
        // Several records can be acknowledged at one offset, and the result names the acknowledgment of the lost one.
        let mut candidates = events.iter().filter(|event| result.earlier_step.is_none_or(|step| step == event.step));
        let (event, producer, send, acks, acked_by, digest) = candidates.find_map(|event| match &event.fact {
            Fact::Client(ClientFact::SendAcknowledged { partition, send, acks, offset: Some(offset), by: acked_by, digest })
                if *partition == location.partition && *offset == location.offset && is_relevant(*acks) =>
            {
                Some((event, event.process, *send, *acks, *acked_by, *digest))
            }
            _ => None,
        })?;
        let mut tracker = LossTracker::new(location, digest, response_step(events, event).unwrap_or(event.step));
        let mut was_on_other_replicas = false;
        let mut takeover = None;
        for later in events {
            tracker.observe(later);
            was_on_other_replicas |= result.step == Some(later.step)
                && tracker.servers_with_record().iter().any(|process| !tracker.lost_disks.contains_key(process));
            if let Fact::Replica(ReplicaFact::BecameLeader { partition, epoch, .. }) = &later.fact
                && *partition == location.partition
                && later.step < event.step
                && tracker.ledger.newest_leader == Some((later.process, *epoch))
            {
                takeover = Some(later);
            }
        }
        tracker.finish();
        let point_of_no_return = result.step.and_then(|step| events.iter().find(|event| event.step == step));
        let facts = tracker.ledger.facts.clone();
        let sent = events.iter().take_while(|earlier| earlier.step < event.step).filter_map(|earlier| match &earlier.fact {
            Fact::Client(ClientFact::SendInvoked { send: id, record, .. }) if earlier.process == producer && *id == send => {
                Some((earlier.step, record.as_ref()))
            }
            _ => None,
        });
        // A restarted producer can reuse a send ID, so use the most recent send with this ID.
        let sent = sent.last();
        Some(Self {
            location,
            epoch: tracker.epoch,
            record: describe(events, location, digest),
            identity: match sent.map(|(_, record)| record) {
                Some(SentRecord { key: Some(key), .. }) => format!("key {}", quote(Some(key))),
                _ => describe(events, location, digest),
            },
            digest,
            sent_at: sent.map(|(step, _)| step),
            producer,
            acks,
            acked_by,
            acked_at: event.step,
            replaced_by: tracker.replaced_by,
            takeover: takeover.filter(|_| result.step == Some(event.step) && tracker.epoch.is_some()),
            unrecoverable_at: result.step,
            replicas_with_record: tracker.replicas_with_record(),
            now: tracker.final_leader(events),
            was_committed: tracker.was_committed,
            was_unclean: tracker.was_unclean,
            reelected: tracker.reelected,
            was_isr_change_late: tracker.was_isr_change_late,
            was_on_other_replicas,
            has_eligible_leaders: tracker.has_eligible_leaders,
            replicas: facts.map_or(tracker.ledger.replicas().len(), |facts| facts.replicas.len()),
            topic_config: topic_config(events, location),
            replicas_at_ack: tracker.replicas_at_ack,
            failed_rack: shared_rack(events, &tracker.removals),
            removals: tracker.removals,
            point_of_no_return,
        })
    }

    /// Describes the point of no return, which is the event after which no clean election can recover the record.
    pub(super) fn point_of_no_return(&self, names: &Names) -> String {
        let Some(event) = self.point_of_no_return else { return String::new() };
        let name = names.process(event.process);
        match &event.fact {
            Fact::Replica(ReplicaFact::BecameLeader { epoch, end, .. }) => {
                format!("{name} became leader in epoch {} without the record (log end offset {end})", epoch.0)
            }
            Fact::Log(LogFact::LogRecovered { recovery }) => {
                format!("{name}, the only member of the ISR, restarted without the record (log end offset {})", recovery.end)
            }
            Fact::World(_) => format!("{name} lost its disk, and no other replica had the record"),
            Fact::Client(_) => match self.takeover {
                Some(takeover) => format!(
                    "{} had been the leader since {} and did not have the record",
                    names.process(takeover.process),
                    takeover.at
                ),
                None => "a leader without the record had already been elected".to_owned(),
            },
            other => other.name().to_owned(),
        }
    }
}

/// Replays events to track the logs of one partition.
pub(super) struct LossTracker {
    location: LogPosition,
    digest: Digest,
    acked_at: Step,
    pub(super) ledger: PartitionLedger,
    epoch: Option<LeaderEpoch>,
    replicas_at_ack: ReplicasAtAck,
    pub(super) removals: Vec<Removal>,
    is_acknowledged: bool,
    was_committed: bool,
    was_unclean: bool,
    reelected: Option<ProcessId>,
    last_leader: Option<BrokerId>,
    /// Whether the controller has rejected the latest proposal with INELIGIBLE_REPLICA in the current partition epoch.
    is_proposal_rejected: bool,
    was_isr_change_late: bool,
    has_eligible_leaders: bool,
    disks: SortedMap<ProcessId, DiskFailure>,
    /// The servers that lost their disks in a crash and have not restarted, each with the step of the crash.
    lost_disks: SortedMap<ProcessId, Step>,
    elections: Elections,
    replaced_by: Option<Election>,
}

impl LossTracker {
    /// Creates a tracker for the record with the given digest. Tracking starts when the record is acknowledged or committed.
    pub(super) fn new(location: LogPosition, digest: Digest, acked_at: Step) -> Self {
        Self {
            location,
            digest,
            acked_at,
            ledger: PartitionLedger::new(location.partition),
            epoch: None,
            replicas_at_ack: ReplicasAtAck::default(),
            removals: Vec::new(),
            is_acknowledged: false,
            was_committed: false,
            was_unclean: false,
            reelected: None,
            last_leader: None,
            is_proposal_rejected: false,
            was_isr_change_late: false,
            has_eligible_leaders: false,
            disks: SortedMap::new(),
            lost_disks: SortedMap::new(),
            elections: Elections::default(),
            replaced_by: None,
        }
    }

    pub(super) fn observe(&mut self, event: &Event) {
        match &event.fact {
            Fact::Log(fact) => self.observe_log(event, fact),
            Fact::Replica(ReplicaFact::BecameLeader { partition, epoch, high_watermark, .. }) if self.is_tracked(*partition) => {
                let is_newest = self.ledger.become_leader(event.process, *epoch, *high_watermark);
                // A broker that becomes leader based on stale metadata does not affect the committed log.
                if is_newest {
                    self.ledger.truncate_committed(event.process);
                }
            }
            Fact::Replica(ReplicaFact::HighWatermarkAdvanced { partition, new, epoch, .. }) if self.is_tracked(*partition) => {
                // Verify that this leader has the record, because it may have committed a different record at the same offset.
                self.was_committed |= *new > self.location.offset && self.has_record(event.process);
                self.ledger.advance_committed(event.process, *epoch, *new);
            }
            Fact::Controller(ControllerFact::PartitionChanged { partition, now }) if self.is_tracked(*partition) => {
                self.update_metadata(now);
            }
            Fact::Replica(ReplicaFact::IsrProposed { partition, .. }) if self.is_tracked(*partition) => {
                self.is_proposal_rejected = false;
            }
            Fact::Controller(ControllerFact::AlterPartitionRefused { partition, code, .. }) if self.is_tracked(*partition) => {
                self.is_proposal_rejected |= *code == ErrorCode::IneligibleReplica;
            }
            Fact::Controller(ControllerFact::LeaderElected { from, partition, clean, leader, epoch, .. })
                if self.is_tracked(*partition) =>
            {
                // An election before the acknowledgment cannot have caused the loss.
                self.was_unclean |= !clean && event.step > self.acked_at;
                self.last_leader = from.or(self.last_leader);
                if !clean && event.step > self.acked_at && *leader == self.last_leader {
                    self.reelected = leader.map(ProcessId::Broker);
                }
                if let Some(leader) = *leader {
                    self.elections.add(Election { leader, epoch: *epoch, step: event.step, at: event.at });
                }
            }
            Fact::World(WorldFact::DiskReplaced { .. }) => match self.lost_disks.remove(&event.process) {
                Some(crash) => self.empty_disk(event.process, crash, RemovalKind::DiskLost),
                None => self.empty_disk(event.process, event.step, RemovalKind::DiskReplaced),
            },
            // The simulator may protect the disk after a random crash, in which case the server restarts with its data.
            Fact::World(WorldFact::ProcessStarted { .. }) => {
                self.lost_disks.remove(&event.process);
            }
            Fact::World(fact) if fact.is_end_of_process() => {
                self.ledger.clear_role(event.process);
                if let WorldFact::ProcessCrashed { kind: CrashKind::DiskReplaced, .. } = fact {
                    self.lost_disks.insert(event.process, event.step);
                }
            }
            Fact::World(WorldFact::DiskFaulted { file, fault }) if self.is_segment_file(*file) => match fault {
                DiskFault::SyncLied => self.note_disk_failure(event.process, DiskFailure::FalseSync),
                DiskFault::BitRot | DiskFault::MisdirectedWrite | DiskFault::ShortRead => {
                    self.note_disk_failure(event.process, DiskFailure::Corrupted);
                }
                DiskFault::WriteFailed | DiskFault::ReadFailed | DiskFault::SyncFailed | DiskFault::Full | DiskFault::Stalled => {}
            },
            Fact::World(WorldFact::DiskCorrupted { file, .. }) if self.is_segment_file(*file) => {
                self.note_disk_failure(event.process, DiskFailure::Corrupted);
            }
            Fact::Controller(ControllerFact::UncleanShutdownFound { .. }) => self.has_eligible_leaders = true,
            _ => {}
        }
        if event.step == self.acked_at {
            self.is_acknowledged = true;
            self.snapshot_replicas();
        }
    }

    /// Removes the record from the lost disks of the servers that never restarted. Call this method after the last event.
    pub(super) fn finish(&mut self) {
        for (process, crash) in std::mem::take(&mut self.lost_disks) {
            self.empty_disk(process, crash, RemovalKind::DiskLost);
        }
        self.removals.stable_sort_by_key(|removal| removal.step);
    }

    fn empty_disk(&mut self, process: ProcessId, step: Step, kind: RemovalKind) {
        // A broker can crash while its acknowledgment is still in flight, so the removal counts even if it precedes that event.
        if self.has_record(process) && self.is_acknowledged {
            self.removals.push(Removal { step, process, kind });
        }
        self.ledger.replica_mut(process).reset(Offset::ZERO);
    }

    fn observe_log(&mut self, event: &Event, fact: &LogFact) {
        if let LogFact::RecordsAppended { partition, batch } = fact
            && self.is_tracked(*partition)
            && event.step < self.acked_at
            && batch.records.iter().any(|record| (record.offset, record.digest) == (self.location.offset, self.digest))
        {
            self.replaced_by = self.elections.successor_of(event.process, batch.leader_epoch);
        }
        match fact {
            LogFact::RecordsAppended { partition, batch } | LogFact::RecordsReplicated { partition, batch, .. }
                if self.is_tracked(*partition) =>
            {
                self.track_change(event, RemovalKind::Overwritten, |ledger| {
                    ledger.append(event.process, batch);
                });
            }
            LogFact::LogTruncated { partition, from, to, why: reason } if self.is_tracked(*partition) => {
                let kind = RemovalKind::Truncated { from: *from, to: *to, reason: *reason };
                self.track_change(event, kind, |ledger| ledger.truncate(event.process, *to));
            }
            LogFact::LogStartAdvanced { partition, new, .. } if self.is_tracked(*partition) => {
                self.ledger.advance_start(event.process, *new);
            }
            LogFact::SegmentCleaned { cleaned } if self.is_tracked(cleaned.partition) => {
                for (offset, _) in &cleaned.dropped {
                    self.ledger.clean(event.process, *offset);
                }
            }
            LogFact::LogDeleted { partition } if self.is_tracked(*partition) => {
                self.track_change(event, RemovalKind::Deleted, |ledger| ledger.delete_replica(event.process));
            }
            LogFact::LogRecovered { recovery } if self.is_tracked(recovery.partition) => self.recover(event, recovery),
            // If the replica already had a log for this partition, that log's directory was lost along with all of its records.
            LogFact::LogCreated { partition } if self.is_tracked(*partition) => {
                self.recover(event, &Arc::new(RecoveryFacts::empty(*partition)));
            }
            _ => {}
        }
    }

    fn recover(&mut self, event: &Event, recovery: &Arc<RecoveryFacts>) {
        let disk = self.disks.remove(&event.process).unwrap_or_default();
        self.track_change(event, RemovalKind::Recovered { end: recovery.end, disk }, |ledger| {
            ledger.recover(event.process, recovery);
        });
    }

    /// Notes a disk failure, keeping only the most severe failure since the log was last recovered.
    fn note_disk_failure(&mut self, process: ProcessId, failure: DiskFailure) {
        let worst = self.disks.entry(process).or_default();
        *worst = failure.max(*worst);
    }

    fn is_segment_file(&self, file: FilePath) -> bool {
        matches!((file.folder, file.name), (DirectoryPath::Log(_, from_events), FileName::Segment(_)) if from_events == self.location.partition)
    }

    fn update_metadata(&mut self, metadata: &Arc<PartitionFacts>) {
        self.has_eligible_leaders |= !metadata.elr.is_empty();
        if self.ledger.facts.as_ref().is_none_or(|existing| existing.partition_epoch < metadata.partition_epoch) {
            let is_same_leader = self.ledger.facts.as_ref().is_some_and(|existing| existing.epoch == metadata.epoch);
            if std::mem::take(&mut self.is_proposal_rejected) && is_same_leader && self.was_committed {
                let mut added = metadata.isr.iter().filter(|broker| !self.ledger.isr().contains(*broker));
                self.was_isr_change_late |= added.any(|broker| !self.has_record(ProcessId::Broker(broker)));
            }
            self.ledger.update_metadata(Arc::clone(metadata));
        }
    }

    /// Applies a change to a log, and records a removal if the change deletes the tracked record.
    fn track_change(&mut self, event: &Event, kind: RemovalKind, change: impl FnOnce(&mut PartitionLedger)) {
        let had_record = self.has_record(event.process);
        change(&mut self.ledger);
        // Ignore replicas that lost the record before the acknowledgment, because the acknowledgment did not depend on them.
        if had_record && !self.has_record(event.process) && event.step > self.acked_at {
            self.removals.push(Removal { step: event.step, process: event.process, kind });
        }
    }

    fn snapshot_replicas(&mut self) {
        let isr = self.ledger.isr();
        let (replicas_with_record, others): (Vec<&ReplicaLog>, Vec<&ReplicaLog>) =
            self.ledger.replicas().iter().partition(|replica| self.has_record(replica.process));
        self.epoch = replicas_with_record
            .first()
            .and_then(|replica| self.ledger.entry(replica, self.location.offset))
            .map(|entry| entry.epoch);
        let lagging = others.iter().map(|replica| (replica.process, replica.end())).collect();
        self.replicas_at_ack = ReplicasAtAck { with_record: self.replicas_with_record(), isr, lagging };
    }

    fn replicas_with_record(&self) -> BrokerSet {
        let replicas_with_record = self.servers_with_record().into_iter();
        replicas_with_record
            .filter_map(|process| if let ProcessId::Broker(broker) = process { Some(broker) } else { None })
            .collect()
    }

    /// Returns every server that has the record.
    pub(super) fn servers_with_record(&self) -> Vec<ProcessId> {
        self.ledger.replicas().iter().map(|replica| replica.process).filter(|process| self.has_record(*process)).collect()
    }

    fn has_record(&self, process: ProcessId) -> bool {
        let replica = self.ledger.replica(process);
        replica
            .and_then(|replica| self.ledger.entry(replica, self.location.offset))
            .is_some_and(|entry| entry.digest == self.digest)
    }

    fn final_leader(&self, events: &[Event]) -> FinalLeader {
        let leader = self.ledger.newest_leader;
        let replica = leader.and_then(|(leader, _)| self.ledger.replica(leader));
        let entry = replica.and_then(|replica| self.ledger.entry(replica, self.location.offset));
        FinalLeader {
            leader,
            end: replica.map_or(Offset::ZERO, ReplicaLog::end),
            replacement: entry.map(|entry| (entry.epoch, describe(events, self.location, entry.digest))),
        }
    }

    fn is_tracked(&self, partition: tribunal_model::ids::TopicPartition) -> bool {
        partition == self.location.partition
    }
}

/// Returns the step at which the leader sent an acknowledgment. The leader can lose the record while its response is in flight.
fn response_step(events: &[Event], acknowledgment: &Event) -> Option<Step> {
    match event_at(events, acknowledgment.trail.cause)?.fact {
        Fact::Network(NetworkFact::MessageDelivered { sent, .. }) => event_at(events, sent).map(|event| event.step),
        _ => None,
    }
}

/// Returns the rack that contained all of the replicas that lost the record from their disks, if there were several.
fn shared_rack<'a>(events: &'a [Event], removals: &[Removal]) -> Option<&'a str> {
    let rack = |removal: &Removal| {
        events.iter().find_map(|event| match &event.fact {
            Fact::Controller(ControllerFact::BrokerRegistered { broker, rack, .. })
                if ProcessId::Broker(*broker) == removal.process =>
            {
                rack.as_deref().map(String::as_str)
            }
            _ => None,
        })
    };
    let racks: Vec<_> = removals
        .iter()
        .filter(|removal| removal.kind.is_disk_loss() || matches!(removal.kind, RemovalKind::Recovered { .. }))
        .map(rack)
        .collect();
    let (first, others) = racks.split_first()?;
    first.filter(|_| !others.is_empty() && others.iter().all(|other| other == first))
}

/// Describes the record with this digest by the key and value with which it was sent.
fn describe(events: &[Event], location: LogPosition, digest: Digest) -> String {
    let sent = events.iter().find_map(|event| match &event.fact {
        Fact::Client(ClientFact::SendInvoked { partition, record, .. })
            if *partition == location.partition && record.digest == digest =>
        {
            Some(record)
        }
        _ => None,
    });
    match sent.map(Arc::as_ref) {
        Some(SentRecord { key: Some(key), value, .. }) => format!("key {}, value {}", quote(Some(key)), quote(value.as_ref())),
        Some(SentRecord { key: None, value, .. }) => format!("value {} (no key)", quote(value.as_ref())),
        None => "a record with no send event in the trace".to_owned(),
    }
}

/// Formats bytes as a quoted string, shortened to fit on a line.
fn quote(bytes: Option<&Bytes>) -> String {
    const MAX_CHARS: usize = 24;
    let Some(bytes) = bytes else { return "null".to_owned() };
    let text = escaped(bytes);
    let prefix: String = text.chars().take(MAX_CHARS).collect();
    let ellipsis = if prefix.len() < text.len() { "…" } else { "" };
    format!("\"{prefix}\"{ellipsis}")
}

fn topic_config(events: &[Event], location: LogPosition) -> &[(String, String)] {
    let config = events.iter().find_map(|event| match &event.fact {
        Fact::Controller(ControllerFact::TopicCreated { topic }) if topic.id == location.partition.topic => Some(&topic.config),
        _ => None,
    });
    config.map_or(&[], Vec::as_slice)
}
