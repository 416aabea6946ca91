//! The client summary for share groups.

use crate::check::shared::state::SharedState;
use tribunal_model::event::counted;
use tribunal_model::ids::Offset;
use tribunal_model::sorted::SortedMap;
use tribunal_trace::history::Ranges;

/// What a share group did with its records. Each number counts distinct records.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ShareGroupSummary {
    pub name: String,
    pub accepted: u64,
    pub rejected: u64,
    /// The number of records that were archived because they reached the delivery count limit.
    pub exhausted: u64,
    /// The number of records that were deleted from the log before the group had acknowledged or
    /// archived them.
    pub deleted: u64,
    /// The number of records that were never delivered because a leader applied
    /// `share.auto.offset.reset` a second time.
    pub skipped: u64,
    /// The number of records that precede the start of the group, apart from those that were written
    /// before it subscribed and have expired.
    pub before_start: u64,
    /// The number of records that were delivered again although their previous holder had not
    /// released them. An application may have processed these records twice.
    pub redelivered: u64,
    /// The number of records that the simulated applications processed more than once.
    pub processed_twice: u64,
    /// The number of records that were delivered but are neither acknowledged nor archived.
    pub unacknowledged: u64,
    /// The number of records at or above the start offset that were never delivered.
    pub undelivered: u64,
}

impl ShareGroupSummary {
    /// Returns one line for each problem.
    #[must_use]
    pub fn lines(&self) -> Vec<String> {
        let duplicates = match self.processed_twice {
            0 => (
                self.redelivered,
                "delivered again without a release, and possibly processed twice",
            ),
            count => (count, "processed more than once"),
        };
        let problems = [
            duplicates,
            (self.exhausted, "archived at the delivery count limit"),
            (self.deleted, "deleted from the log without an acknowledgment"),
            (self.skipped, "skipped when a leader applied share.auto.offset.reset again"),
            (self.rejected, "rejected"),
            (self.unacknowledged, "delivered but never acknowledged"),
            (self.undelivered, "never delivered"),
        ];
        problems
            .into_iter()
            .filter(|(count, _)| *count > 0)
            .map(|(count, description)| format!("{} {description}", counted(count, "record")))
            .collect()
    }
}

pub(super) fn report(state: &SharedState) -> Vec<ShareGroupSummary> {
    let mut groups: SortedMap<&str, ShareGroupSummary> = SortedMap::new();
    for ((group, partition), share_partition) in &state.shares.partitions {
        let Some(ledger) =
            state.ledger.partition(*partition).filter(|_| share_partition.start.is_some())
        else {
            continue;
        };
        let summary = groups
            .entry(group)
            .or_insert_with(|| ShareGroupSummary { name: group.to_string(), ..Default::default() });
        // Transaction markers are delivered too, but they are not records.
        let is_record = |offset: &Offset| !ledger.transactions.is_hidden(*offset);
        let records = |offsets: &Ranges| offsets.iter().filter(is_record).count() as u64;
        let outcomes = &share_partition.outcomes;
        summary.accepted += outcomes.accepted.iter().count() as u64;
        summary.rejected += outcomes.rejected.iter().count() as u64;
        summary.exhausted += records(&outcomes.exhausted);
        // A member can still acknowledge a record through a former leader.
        let is_open = |offset: &Offset| {
            ![&outcomes.accepted, &outcomes.rejected, &outcomes.exhausted]
                .iter()
                .any(|ranges| ranges.contains(*offset))
        };
        summary.deleted += outcomes.deleted.iter().filter(is_record).filter(is_open).count() as u64;
        let is_undelivered = |offset: &Offset| !outcomes.delivered.contains(*offset);
        summary.skipped +=
            outcomes.skipped.iter().filter(is_record).filter(is_undelivered).count() as u64;
        // The group is also owed the records that were written after it had subscribed, even if
        // they expired before it had a member in their partition.
        let logs = &state.history.logs;
        let mut readers = state.history.reads.all.iter();
        let reader = readers.find(|reader| reader.group.as_ref() == Some(group));
        let subscribed = reader.map(|reader| logs.committed(*partition).end_at(reader.started()));
        let first = ledger.highest_start.min(subscribed.unwrap_or(ledger.highest_start));
        let early = logs.surviving_offsets(*partition, first, outcomes.first_start);
        summary.before_start += early.filter(is_record).filter(is_undelivered).count() as u64;
        summary.redelivered += records(&outcomes.redelivered);
        summary.processed_twice += records(&outcomes.reprocessed);
        if !ledger.is_deleted {
            summary.unacknowledged += share_partition.unacknowledged(ledger).count() as u64;
            summary.undelivered += share_partition.undelivered(ledger).count() as u64;
        }
    }
    groups.into_values().collect()
}
