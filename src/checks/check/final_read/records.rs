//! Compares the sends and the polls with the records of the final read.
//!
//! A record that was acknowledged or polled must be at its offset, unless its transaction did not
//! commit or `cleanup` allows its removal. Conversely, each record of the final read needs a send
//! of its own that was neither rejected nor aborted. If the result of a transaction is unknown, one
//! readable record shows that the transaction committed, so its other records must be there too.

use super::FinalRead;
use super::cleanup::Cleanup;
use super::discrepancy::{Discrepancies, DiscrepancyKind};
use super::snapshot::{PartitionSnapshot, Snapshot};
use crate::check::LogPosition;
use crate::check::clients::sends::{AcknowledgedSend, Reordering};
use crate::check::list::Shared;
use crate::check::violation::{Detection, Particulars};
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{ReadRecord, is_internal};
use tribunal_model::ids::{Digest, Offset, ProcessId, TopicPartition};
use tribunal_model::sorted::SortedMap;
use tribunal_trace::history::{ClientSend, Presence, RemovalCause, TransactionResult};

pub(super) struct RecordComparison {
    /// The presence of each acknowledged record, indexed by the number of its send.
    pub(super) presence: Vec<Option<Presence>>,
    /// The result of each transaction, after the final read has resolved the unknown ones.
    pub(super) transactions: Vec<TransactionResult>,
}

impl RecordComparison {
    pub(super) fn new(
        account: &FinalRead,
        snapshot: &Snapshot,
        state: Shared<'_>,
        found: &mut Discrepancies,
    ) -> Self {
        let all = &state.history.sends;
        let mut comparison = Self {
            presence: vec![None; all.all().len()],
            transactions: all.results.transactions.iter().map(|it| it.result).collect(),
        };
        let mut partitions: SortedMap<_, _> =
            snapshot.partitions.keys().map(|partition| (*partition, Vec::new())).collect();
        for send in all.iter() {
            partitions.entry(send.call.partition).or_default().push(send);
            if comparison.result(send) == TransactionResult::Unknown
                && proves_commit(send, snapshot, state)
            {
                comparison.resolve(send, TransactionResult::Committed);
            }
        }
        for (&partition, sends) in &partitions {
            let Some(read) = snapshot.partitions.get(&partition) else {
                comparison.compare_deleted(account, partition, sends, state, found);
                continue;
            };
            let cleanup = Cleanup::new(account, partition, read, sends, snapshot.at, state);
            let mut log = LogComparison { state, partition, read, cleanup, found };
            let is_claimed = log.compare_acknowledged(sends, &mut comparison);
            log.compare_unclaimed(&is_claimed, &comparison);
            log.compare_polled(sends, &comparison);
            if read.error == Some(ErrorCode::CorruptMessage) {
                log.report(DiscrepancyKind::Corrupt, read.position, None, "is in a corrupt batch");
            }
        }
        comparison
    }

    /// Returns the result of a send's transaction. A send outside a transaction needs no commit.
    fn result(&self, send: ClientSend<'_>) -> TransactionResult {
        let result = send.call.transaction.and_then(|index| self.transactions.get(index));
        result.copied().unwrap_or(TransactionResult::Committed)
    }

    fn resolve(&mut self, send: ClientSend<'_>, result: TransactionResult) {
        if let Some(own) = send.call.transaction.and_then(|it| self.transactions.get_mut(it)) {
            *own = result;
        }
    }

    fn is_readable(&self, send: ClientSend<'_>) -> bool {
        self.presence.get(send.call.number) == Some(&Some(Presence::Readable))
    }

    fn set_presence(&mut self, send: ClientSend<'_>, presence: Presence) {
        if let Some(own) = self.presence.get_mut(send.call.number) {
            *own = Some(presence);
        }
    }

    /// Accounts for the sends to a partition that no longer exists.
    fn compare_deleted(
        &mut self,
        account: &FinalRead,
        partition: TopicPartition,
        sends: &[ClientSend<'_>],
        state: Shared<'_>,
        found: &mut Discrepancies,
    ) {
        let topic = state.names.topic(partition.topic);
        let first = sends.iter().find(|send| send.call.offset.is_some());
        let Some(first) = first.filter(|_| !is_internal(&topic)) else { return };
        let mut presence = Presence::Removed(RemovalCause::Deletion);
        found.cases += 1;
        if !account.admin.may_delete_topic(&topic) {
            presence = Presence::Missing;
            let detail = format!(
                "{} had acknowledged records and no longer exists, although no client deleted it",
                state.names.partition(partition)
            );
            let detection = found.add(DiscrepancyKind::WrongTopics, None, detail);
            detection.subject.partition = Some(partition);
            detection.earlier_step = Some(first.ended());
        }
        for send in sends {
            let is_aborted = self.result(*send) == TransactionResult::Aborted;
            self.set_presence(*send, if is_aborted { Presence::Aborted } else { presence });
        }
    }
}

/// Returns whether the final read has a record that can only come from this send.
fn proves_commit(send: ClientSend<'_>, snapshot: &Snapshot, state: Shared<'_>) -> bool {
    let call = send.call;
    let read = snapshot.partitions.get(&call.partition);
    let record = read.zip(send.call.offset).and_then(|(read, offset)| read.record(offset));
    // After a loss, an identical record can be acknowledged at the same offset.
    let identical = state.history.sends.with_content(call.partition, call.digest);
    let mut others = identical.filter(|it| it.number != call.number);
    send.transaction.is_some_and(|transaction| transaction.has_known_sends)
        && record.is_some_and(|record| record.digest == call.digest)
        && others.all(|other| other.offset != call.offset)
}

/// The comparison of one partition.
struct LogComparison<'a> {
    state: Shared<'a>,
    partition: TopicPartition,
    read: &'a PartitionSnapshot,
    cleanup: Cleanup<'a>,
    found: &'a mut Discrepancies,
}

impl<'a> LogComparison<'a> {
    /// Looks for each acknowledged record. Returns which records of the final read were matched.
    fn compare_acknowledged(
        &mut self,
        sends: &[ClientSend<'_>],
        comparison: &mut RecordComparison,
    ) -> Vec<bool> {
        let mut is_claimed = vec![false; self.read.records().len()];
        let mut previous: SortedMap<ProcessId, AcknowledgedSend> = SortedMap::new();
        for &send in sends {
            self.found.cases += u64::from(!send.is_probe());
            let Some(offset) = send.call.offset else { continue };
            let digest = send.call.digest;
            let index = self.read.index_from(offset);
            let record = self.read.records().get(index).filter(|record| {
                record.offset == offset && record.digest == digest && send.may_be_visible()
            });
            let Some((record, is_claimed)) = record.zip(is_claimed.get_mut(index)) else {
                let presence = self.compare_absent(send, offset, comparison);
                comparison.set_presence(send, presence);
                continue;
            };
            *is_claimed = true;
            comparison.set_presence(send, Presence::Readable);
            self.compare_readable(send, record);
            let second = AcknowledgedSend { send: send.call.id, offset, digest };
            // An identical record can have taken the offset of a lost one.
            if let Some(first) = previous.insert(send.call.producer, second)
                && first.offset > offset
                && !self.is_ambiguous(first.digest)
                && self.state.guarantees.idempotent.contains(&send.call.producer)
            {
                let problem = format!("was sent after the record at offset {}", first.offset);
                let detection =
                    self.report(DiscrepancyKind::Reordered, offset, Some(send), &problem);
                detection.subject.offsets = Some(offset..first.offset.next());
                detection.particulars = Particulars::Reordered(Reordering { first, second });
            }
        }
        is_claimed
    }

    fn compare_readable(&mut self, send: ClientSend<'_>, record: &ReadRecord) {
        let offset = record.offset;
        if let Some(deletion) = self.cleanup.required_deletion(send, offset) {
            let problem = "is still readable, although DeleteRecords succeeded for it";
            self.report(DiscrepancyKind::NotDeleted, offset, None, problem).earlier_step =
                Some(deletion);
        }
        if record.timestamp != send.call.timestamp
            && self.cleanup.keeps_timestamps()
            && self.identical(record.digest).all(|it| it.call.timestamp != record.timestamp)
        {
            let problem = format!(
                "has the timestamp {}, but was sent with {}",
                record.timestamp.0, send.call.timestamp.0
            );
            self.report(DiscrepancyKind::WrongTimestamp, offset, Some(send), &problem);
        }
    }

    fn compare_absent(
        &mut self,
        send: ClientSend<'_>,
        offset: Offset,
        comparison: &mut RecordComparison,
    ) -> Presence {
        let result = comparison.result(send);
        if result == TransactionResult::Aborted {
            return Presence::Aborted;
        }
        if self.read.is_unreadable(offset) {
            self.found.undecided += u64::from(result != TransactionResult::Open);
            let is_committed = result == TransactionResult::Committed;
            return if is_committed { Presence::Unreadable } else { Presence::Uncommitted };
        }
        match (result, self.cleanup.explain(send, offset)) {
            // The last stable offset has passed the record, so the coordinator has ended its
            // transaction.
            (TransactionResult::Open, _) => Presence::Aborted,
            (_, Ok(cause)) => Presence::Removed(cause),
            (TransactionResult::Committed, Err(kind)) => {
                let producer = self.state.names.process(send.call.producer);
                let transaction = match send.transaction.map(|it| it.result) {
                    None => "",
                    Some(TransactionResult::Committed) => " in a committed transaction",
                    Some(_) => " in a transaction of which another record is readable",
                };
                let result = format!("was acknowledged to {producer}{transaction}");
                self.report_absent(kind, offset, send, &result);
                Presence::Missing
            }
            (_, Err(_)) => {
                comparison.resolve(send, TransactionResult::Aborted);
                Presence::Aborted
            }
        }
    }

    /// Finds a send for each record of the final read that no acknowledgment accounts for.
    fn compare_unclaimed(&mut self, is_claimed: &[bool], comparison: &RecordComparison) {
        let mut spare: SortedMap<Digest, u32> = SortedMap::new();
        let mut duplicates: SortedMap<Digest, (ClientSend<'_>, u32)> = SortedMap::new();
        let has_transactions = !comparison.transactions.is_empty();
        let read = self.read;
        for (record, _) in read.records().iter().zip(is_claimed).filter(|(_, it)| !**it) {
            let ReadRecord { offset, digest, .. } = *record;
            let spare =
                spare.entry(digest).or_insert_with(|| self.spare_copies(digest, comparison));
            let mut candidates = self.identical(digest).take_while(|_| has_transactions);
            let aborted = candidates.find(|send| send.call.offset == Some(offset));
            if aborted.is_none() && *spare > 0 {
                *spare -= 1;
                continue;
            }
            // A send without an acknowledgment is the most likely source of the record.
            let send = aborted.or_else(|| self.identical(digest).min_by_key(|it| it.call.offset));
            let (kind, problem) = match send {
                None => (DiscrepancyKind::NeverSent, "has a record that no producer sent"),
                Some(send) if send.may_be_visible() => {
                    duplicates.entry(digest).or_insert((send, 0)).1 += 1;
                    continue;
                }
                Some(ClientSend { transaction: Some(_), .. }) => (
                    DiscrepancyKind::Uncommitted,
                    "is readable with read_committed, although its transaction was not committed",
                ),
                Some(_) => {
                    (DiscrepancyKind::Rejected, "is readable, although its send was rejected")
                }
            };
            self.report(kind, offset, send, problem);
        }
        // The last copies are the duplicates, even if a retry was acknowledged at one of them.
        let mut copies = Vec::new();
        for record in read.records().iter().rev() {
            if let Some((send, count @ 1..)) = duplicates.get_mut(&record.digest) {
                *count -= 1;
                copies.push((record.offset, *send));
            }
        }
        for (offset, send) in copies.into_iter().rev() {
            let problem = "has a record that is stored more often than it was sent";
            self.report(DiscrepancyKind::Duplicate, offset, Some(send), problem);
        }
    }

    /// Returns how often a key and value may be readable at offsets that no acknowledgment names.
    fn spare_copies(&self, digest: Digest, comparison: &RecordComparison) -> u32 {
        // If no copy can be identified as the duplicate, each resend may have added one.
        let is_ambiguous = self.is_ambiguous(digest);
        let mut copies = 0;
        for send in self.identical(digest).filter(|send| send.may_be_visible()) {
            copies += u32::from(!comparison.is_readable(send));
            if is_ambiguous {
                copies += send.call.resends;
            }
        }
        copies
    }

    /// Looks for the records that polls have returned, but that were not acknowledged at their offsets.
    fn compare_polled(&mut self, sends: &[ClientSend<'a>], comparison: &RecordComparison) {
        let mut absent = SortedMap::new();
        for &send in sends.iter().filter(|send| !comparison.is_readable(**send)) {
            absent.extend(send.call.offset.map(|offset| ((offset, send.call.digest), send)));
        }
        for polled in self.state.history.reads.polled(self.partition) {
            let offset = polled.offset;
            if let Some(record) =
                self.read.record(offset).filter(|read| read.digest == polled.digest)
            {
                // After a loss, an identical record can have taken the offset.
                if record.timestamp != polled.timestamp
                    && self.cleanup.keeps_timestamps()
                    && self
                        .identical(record.digest)
                        .all(|send| send.call.timestamp != polled.timestamp)
                {
                    let problem = format!(
                        "has the timestamp {}, but a poll returned it with {}",
                        record.timestamp.0, polled.timestamp.0
                    );
                    self.report(DiscrepancyKind::WrongTimestamp, offset, None, &problem);
                }
                continue;
            }
            let is_committed = |send| comparison.result(send) == TransactionResult::Committed;
            let sends = || self.identical(polled.digest);
            let acknowledged = absent.get(&(offset, polled.digest)).copied();
            if acknowledged.is_some_and(is_committed) {
                continue;
            }
            // A `read_uncommitted` consumer also receives the records of aborted transactions.
            let is_required = self.state.guarantees.read_committed.contains(&polled.consumer)
                || sends().all(is_committed);
            if !is_required {
                continue;
            }
            if self.read.is_unreadable(offset) {
                self.found.undecided += 1;
            } else if let Some(send) = acknowledged.or_else(|| sends().next())
                && let Err(kind) = self.cleanup.explain(send, offset)
                && sends().all(|send| self.cleanup.explain(send, offset).is_err())
            {
                let result = format!("was read by {}", self.state.names.process(polled.consumer));
                self.report_absent(kind, offset, send, &result).earlier_step = Some(polled.step);
            }
        }
    }

    /// Returns the sends to the partition that have a given key and value.
    fn identical(&self, digest: Digest) -> impl Iterator<Item = ClientSend<'a>> + use<'a> {
        let sends = &self.state.history.sends;
        sends.with_content(self.partition, digest).map(|send| sends.details(send))
    }

    /// Returns whether several sends have this key and value, as the tombstones of a key do.
    fn is_ambiguous(&self, digest: Digest) -> bool {
        self.identical(digest).nth(1).is_some()
    }

    fn report_absent(
        &mut self,
        kind: DiscrepancyKind,
        offset: Offset,
        send: ClientSend<'_>,
        result: &str,
    ) -> &mut Detection {
        let problem = match kind {
            DiscrepancyKind::DeletedEarly => {
                "is below the log start offset, although neither retention nor DeleteRecords \
                 allowed its deletion"
            }
            DiscrepancyKind::CompactedEarly => "is missing, although compaction had to keep it",
            DiscrepancyKind::Resurrected => {
                "this tombstone is missing, and an older value of its key is readable"
            }
            _ if self.read.record(offset).is_some() => "has a different record",
            _ => "is missing",
        };
        let detection = self.report(kind, offset, Some(send), &format!("{result}, but {problem}"));
        detection.particulars = Particulars::MissingContent(send.call.digest);
        detection
    }

    fn report(
        &mut self,
        kind: DiscrepancyKind,
        offset: Offset,
        send: Option<ClientSend<'_>>,
        problem: &str,
    ) -> &mut Detection {
        let detail = format!("{} {problem}", self.state.names.location(self.partition, offset));
        let detection =
            self.found.add(kind, Some(LogPosition::new(self.partition, offset)), detail);
        if let Some(send) = send {
            detection.subject.process = Some(send.call.producer);
            detection.subject.transactional_id = send.transaction.map(|it| it.id.clone());
            detection.earlier_step = Some(send.transaction.map_or(send.ended(), |it| it.began));
        }
        detection
    }
}
