//! Decides whether retention, compaction or DeleteRecords may have removed a record.
//!
//! A client knows neither the segments of a log nor the time at which a broker applied a setting.
//! A removal is therefore allowed if any configuration that the topic has had allows it, on the
//! fastest clock of any broker.

use std::cell::OnceCell;

use super::FinalRead;
use super::discrepancy::DiscrepancyKind;
use super::snapshot::PartitionSnapshot;
use crate::check::list::Shared;
use tribunal_model::config::{TimestampType, TopicConfig};
use tribunal_model::event::{Acks, ApiKey, ReadRecord};
use tribunal_model::ids::{Offset, ProcessId, Step, TopicPartition};
use tribunal_model::sorted::SortedMap;
use tribunal_model::time::{Duration, Instant, Timestamp};
use tribunal_trace::history::{ClientSend, RemovalCause};

/// An upper bound on the bytes that a batch of one record adds to the key and the value, including
/// the framing of a compression codec.
const BATCH_OVERHEAD: u64 = 112;

/// How far the wall clock of any broker has been from the true time, in milliseconds.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct ClockSkew {
    lowest: i64,
    highest: i64,
}

fn true_time(at: Instant) -> i64 {
    Timestamp::RUN_START.plus(at.since(Instant::ZERO)).0
}

impl ClockSkew {
    /// Reads a clock. Drift is linear, so the extremes occur when a clock changes or the run ends.
    pub(super) fn sample(&mut self, process: ProcessId, at: Instant, state: Shared<'_>) {
        if let ProcessId::Broker(_) = process {
            let skew = state.retention_state.wall_time(process, at).0.saturating_sub(true_time(at));
            // The reconstructed clock can be off by 1 ms.
            self.lowest = self.lowest.min(skew.saturating_sub(1));
            self.highest = self.highest.max(skew.saturating_add(1));
        }
    }

    /// Returns the lowest time that a broker's clock can have shown at or after `at`.
    pub(super) fn earliest(self, at: Instant) -> Timestamp {
        Timestamp(true_time(at).saturating_add(self.lowest))
    }

    /// Returns the highest time that a broker's clock can have shown at or before `at`.
    pub(super) fn latest(self, at: Instant) -> Timestamp {
        Timestamp(true_time(at).saturating_add(self.highest))
    }
}

/// A DeleteRecords call for one partition.
struct RecordDeletion {
    /// The first offset to keep, or `None` for the high watermark.
    end: Option<Offset>,
    first_request: Step,
    last_delivery: Option<Step>,
    has_succeeded: bool,
}

impl RecordDeletion {
    fn covers(&self, offset: Offset) -> bool {
        self.end.is_none_or(|end| offset < end)
    }
}

#[derive(Default)]
struct KeyState<'a> {
    /// The key's last record in the final read.
    last_read: Option<&'a ReadRecord>,
    /// The highest offset at which the key may have had a record that the final read cannot show.
    last_hidden: Option<Offset>,
}

/// The values that limit the size of a log.
#[derive(Clone, Copy)]
struct SizeBound {
    /// The highest log end offset that any replica can have had.
    end: u64,
    bytes_per_record: u64,
}

/// The removals that are allowed in one partition.
pub(super) struct Cleanup<'a> {
    state: Shared<'a>,
    read: &'a PartitionSnapshot,
    sends: &'a [ClientSend<'a>],
    configs: Vec<&'a TopicConfig>,
    deletions: Vec<RecordDeletion>,
    has_unknown_deletions: bool,
    skew: ClockSkew,
    now: Timestamp,
    keys: OnceCell<SortedMap<&'a [u8], KeyState<'a>>>,
    size_bound: OnceCell<Option<SizeBound>>,
}

impl<'a> Cleanup<'a> {
    pub(super) fn new(
        account: &FinalRead,
        partition: TopicPartition,
        read: &'a PartitionSnapshot,
        sends: &'a [ClientSend<'a>],
        at: Instant,
        state: Shared<'a>,
    ) -> Self {
        let mut deletions = Vec::new();
        for (admin, end) in account.admin.record_deletions(partition, state) {
            deletions.push(RecordDeletion {
                end,
                first_request: admin.call.steps.start,
                last_delivery: account.requests.deliveries(&admin.call).last,
                has_succeeded: admin.has_succeeded,
            });
        }
        Self {
            state,
            read,
            sends,
            configs: state.retention_state.all_configs(partition.topic).collect(),
            deletions,
            has_unknown_deletions: account.admin.is_unknown(ApiKey::DeleteRecords),
            skew: account.skew,
            now: account.skew.latest(at),
            keys: OnceCell::new(),
            size_bound: OnceCell::new(),
        }
    }

    /// Returns whether the brokers have always stored the producers' timestamps.
    pub(super) fn keeps_timestamps(&self) -> bool {
        self.configs.iter().all(|it| it.message_timestamp_type == TimestampType::CreateTime)
    }

    /// Returns the start of a successful DeleteRecords call that had to remove a record.
    pub(super) fn required_deletion(&self, send: ClientSend<'_>, offset: Offset) -> Option<Step> {
        let deletion = self.deletions.iter().rfind(|deletion| {
            // With `acks=1`, an acknowledged record can still be above the high watermark.
            let is_committed = deletion.end.is_some() || send.call.acks == Acks::All;
            let is_earlier = send.ended() < deletion.first_request;
            deletion.has_succeeded && deletion.covers(offset) && is_committed && is_earlier
        });
        deletion.map(|deletion| deletion.first_request)
    }

    /// Explains why the final read lacks the record that was stored at `offset`.
    pub(super) fn explain(
        &self,
        send: ClientSend<'_>,
        offset: Offset,
    ) -> Result<RemovalCause, DiscrepancyKind> {
        if offset < self.read.start {
            return self.explain_deletion(send, offset).ok_or(DiscrepancyKind::DeletedEarly);
        }
        let is_gap = self.read.record(offset).is_none() && Some(offset) < self.read.log_end;
        if !is_gap || self.compacting().next().is_none() {
            return Err(DiscrepancyKind::Missing);
        }
        self.explain_compaction(send, offset)
    }

    fn explain_deletion(&self, send: ClientSend<'_>, offset: Offset) -> Option<RemovalCause> {
        let sent = Some(send.call.sent.step);
        if self.deletions.iter().any(|it| it.covers(offset) && sent < it.last_delivery) {
            return Some(RemovalCause::Deletion);
        }
        let timestamp = self.earliest_timestamp(send);
        let is_expired = self.configs.iter().filter(|it| it.cleanup_policy.delete).any(|config| {
            self.has_passed(timestamp, config.retention_ms)
                || config.retention_bytes.0.is_some_and(|limit| limit <= self.bytes_after(offset))
        });
        if is_expired {
            return Some(RemovalCause::Retention);
        }
        let unknown = self.has_unknown_deletions.then_some(RemovalCause::Deletion);
        self.explain_compaction(send, offset).ok().or(unknown)
    }

    fn explain_compaction(
        &self,
        send: ClientSend<'_>,
        offset: Offset,
    ) -> Result<RemovalCause, DiscrepancyKind> {
        let timestamp = self.earliest_timestamp(send);
        let mut lags = self.compacting().map(|config| config.min_compaction_lag);
        if !lags.any(|lag| lag == Duration::ZERO || self.has_passed(timestamp, lag)) {
            return Err(DiscrepancyKind::CompactedEarly);
        }
        // The log cleaner discards a record without a key.
        let Some(key) = send.key.map(|key| &key[..]) else { return Ok(RemovalCause::Compaction) };
        let key = self.keys().get(key).ok_or(DiscrepancyKind::CompactedEarly)?;
        match key.last_read {
            Some(last) if last.offset > offset => Ok(RemovalCause::Compaction),
            Some(last)
                if send.call.is_tombstone
                    && last.digest != send.call.digest
                    && self.read.is_complete() =>
            {
                Err(DiscrepancyKind::Resurrected)
            }
            _ if key.last_hidden >= Some(offset) => Ok(RemovalCause::Compaction),
            _ => Err(DiscrepancyKind::CompactedEarly),
        }
    }

    fn compacting(&self) -> impl Iterator<Item = &&'a TopicConfig> {
        self.configs.iter().filter(|config| config.cleanup_policy.compact)
    }

    fn has_passed(&self, since: Timestamp, length: Duration) -> bool {
        length != Duration::MAX && since.plus(length) <= self.now
    }

    /// Returns the earliest time from which a broker can have measured the age of a record.
    fn earliest_timestamp(&self, send: ClientSend<'_>) -> Timestamp {
        let appended = self.skew.earliest(send.call.sent.at);
        let created = send.call.timestamp;
        let uses_record_time = self.state.guarantees.variants.retention_by_record_time.is_on();
        if uses_record_time && self.keeps_timestamps() { created } else { created.min(appended) }
    }

    fn keys(&self) -> &SortedMap<&'a [u8], KeyState<'a>> {
        self.keys.get_or_init(|| {
            let mut keys: SortedMap<&[u8], KeyState<'_>> = SortedMap::new();
            for record in self.read.records() {
                if let Some(key) = &record.key {
                    keys.entry(key).or_default().last_read = Some(record);
                }
            }
            for send in self.sends.iter().filter(|send| send.may_be_visible()) {
                if let Some((key, offset)) = send.key.zip(self.hidden_at(*send)) {
                    let key = keys.entry(key).or_default();
                    key.last_hidden = key.last_hidden.max(Some(offset));
                }
            }
            keys
        })
    }

    /// Returns the highest offset at which a record may have replaced earlier values of its key
    /// without appearing in the final read.
    fn hidden_at(&self, send: ClientSend<'_>) -> Option<Offset> {
        let result = send.call;
        let is_stored_once =
            result.resends == 0 || self.state.guarantees.idempotent.contains(&send.call.producer);
        let only_offset = result.offset.filter(|_| is_stored_once);
        let appended = self.skew.earliest(send.call.sent.at);
        let is_expired_tombstone = result.is_tombstone
            && self.compacting().any(|config| self.has_passed(appended, config.delete_retention));
        let is_outside_read = match only_offset {
            Some(offset) => self.read.is_unreadable(offset),
            None => !self.read.is_complete(),
        };
        if is_expired_tombstone || is_outside_read {
            return Some(only_offset.unwrap_or(Offset(u64::MAX)));
        }
        // A record that retention has deleted accounts for the earlier records, but not for itself.
        result.offset.filter(|offset| *offset < self.read.start)?.previous()
    }

    /// Returns an upper bound on the bytes that any replica has had after `offset`, including the
    /// records that were deleted later.
    fn bytes_after(&self, offset: Offset) -> u64 {
        self.size_bound().map_or(u64::MAX, |bound| {
            bound.end.saturating_sub(offset.next().0).saturating_mul(bound.bytes_per_record)
        })
    }

    fn size_bound(&self) -> Option<SizeBound> {
        *self.size_bound.get_or_init(|| {
            let plan = &self.state.tolerances.clients;
            let mut end = self.read.log_end?.max(self.read.start).0;
            let mut largest = 0;
            for send in self.sends {
                if !plan.simulated.contains(&send.call.producer) {
                    return None;
                }
                largest = largest.max(send.call.size as u64);
                // Such a record may have been in a part of the log that was later truncated.
                let may_be_truncated = send.call.offset.is_none() || send.call.acks != Acks::All;
                end = end.saturating_add(may_be_truncated.into());
            }
            Some(SizeBound { end, bytes_per_record: largest + plan.header_bytes + BATCH_OVERHEAD })
        })
    }
}
