//! Follows one record through a run. This module tracks the steps in the record's history and
//! determines which record the cursor refers to.

use tribunal_core::event::{ClientFact, Event, Fact, LogFact, ReplicaFact};
use tribunal_core::ids::{Offset, Step, TopicPartition};
use tribunal_core::trace::record_history::{self, HistoryEntry, RecordId};

use super::Model;
use crate::panes::logs;

/// The record that the user is following.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FollowedRecord {
    pub record: RecordId,
    /// The record's position in the format of `--follow`, such as `orders-0@4`.
    pub place: String,
    /// The record's history in chronological order. The list is never empty.
    pub moments: Vec<HistoryEntry>,
}

impl FollowedRecord {
    /// Returns the index of the last history entry at or before `step`, or 0 if all entries are
    /// later.
    #[must_use]
    pub fn entry_at(&self, step: Step) -> usize {
        self.moments.partition_point(|entry| entry.step <= step).saturating_sub(1)
    }

    #[must_use]
    pub fn after(&self, step: Step) -> Option<Step> {
        self.moments.iter().map(|entry| entry.step).find(|entry| *entry > step)
    }

    #[must_use]
    pub fn before(&self, step: Step) -> Option<Step> {
        self.moments.iter().rev().map(|entry| entry.step).find(|entry| *entry < step)
    }
}

impl Model {
    /// Follows a record and selects its partition. If the record does not exist yet, the cursor
    /// moves to the step at which the record is sent.
    pub fn follow(&mut self, record: RecordId) {
        let events = self.recording.events();
        let entries = record_history::record_history(events, record, &self.recording.names);
        let Some(first) = entries.first().map(|entry| entry.step) else { return };
        // The epoch is needed only if the offset was written more than once.
        let is_only = record_history::at_offset(events, record.partition, record.offset).len() == 1;
        let epoch = if is_only { String::new() } else { format!("/{}", record.epoch) };
        let location = format!(
            "{}@{}{epoch}",
            self.recording.names.partition(record.partition),
            record.offset
        );
        self.chosen = self
            .recording
            .partitions
            .iter()
            .position(|recorded| recorded.id == Some(record.partition))
            .or(self.chosen);
        self.hand = None;
        self.followed = Some(FollowedRecord { record, place: location, moments: entries });
        if self.cursor() < first {
            self.move_to(first);
        }
    }

    /// Returns the record that the event at the cursor refers to. If there is no such record, the
    /// method returns the lost or at-risk record in the selected partition, or else the partition's
    /// last record.
    #[must_use]
    pub fn record_at_cursor(&self) -> Option<RecordId> {
        let events = self.recording.events();
        let past = events.get(..=usize::try_from(self.cursor().0).ok()?)?;
        let current = past.last().and_then(|event| referenced_record(event, events));
        let newest = || {
            let partition = self.view.partition(self.selected_partition()?.id?)?;
            // Prefer the record that the view warns about, even if no leader is running.
            let last = || {
                partition
                    .end()
                    .0
                    .checked_sub(1)
                    .map(Offset)
                    .filter(|last| *last >= partition.start())
            };
            Some((partition.partition, logs::at_risk(partition).or_else(last)?))
        };
        let (partition, offset) = current.or_else(newest)?;
        // Use the latest record written so far, because any earlier record at this offset was
        // truncated.
        let records = record_history::at_offset(past, partition, offset);
        records
            .last()
            .copied()
            .or_else(|| record_history::at_offset(events, partition, offset).first().copied())
    }

    /// Returns the record that is `delta` offsets away from the followed record.
    #[must_use]
    pub fn next_record(&self, delta: i64) -> Option<RecordId> {
        let record = self.followed.as_ref()?.record;
        let offset = Offset(record.offset.0.checked_add_signed(delta)?);
        record_history::at_offset(self.recording.events(), record.partition, offset).last().copied()
    }
}

/// Returns the partition and offset of the first record that an event refers to. Returns `None` if
/// the event refers to no record or to the metadata log.
fn referenced_record(event: &Event, events: &[Event]) -> Option<(TopicPartition, Offset)> {
    let (partition, offset) = match &event.fact {
        Fact::Log(
            LogFact::RecordsAppended { partition, batch }
            | LogFact::RecordsReplicated { partition, batch, .. },
        ) => (*partition, batch.records.first()?.offset),
        Fact::Replica(ReplicaFact::HighWatermarkAdvanced { partition, old, .. }) => {
            (*partition, *old)
        }
        Fact::Client(ClientFact::SendInvoked { partition, record, .. }) => {
            let later = events.get(usize::try_from(event.step.0).ok()?..)?;
            let appended = later.iter().find_map(|event| match &event.fact {
                Fact::Log(LogFact::RecordsAppended { partition: appended_partition, batch })
                    if appended_partition == partition =>
                {
                    batch.records.iter().find(|appended| appended.digest == record.digest)
                }
                _ => None,
            });
            (*partition, appended?.offset)
        }
        Fact::Client(ClientFact::SendAcknowledged { partition, offset: Some(offset), .. }) => {
            (*partition, *offset)
        }
        Fact::Client(ClientFact::PollReturned { poll }) => {
            (poll.partition, poll.records.first()?.offset)
        }
        Fact::Client(ClientFact::RecordProcessed { partition, offset, .. }) => {
            (*partition, *offset)
        }
        _ => return None,
    };
    (partition != TopicPartition::METADATA).then_some((partition, offset))
}
