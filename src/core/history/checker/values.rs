//! Indexes a history by value, recording each value's writer, its reader and its position in the
//! partition.
//!
//! Jepsen's *index* counts only the offsets at which a record was observed. Transaction markers and
//! gaps left by compaction therefore do not count as skipped records.

use std::ops::Range;

use crate::history::{Action, History, Key, Operation, OperationOutcome, Scalar};

/// The ID of a record value. Equal values in the same partition share an ID.
pub(super) type ValueId = u32;

const NONE: u32 = u32::MAX;

pub(super) struct ValueIndex<'h> {
    pub(super) history: &'h History,
    /// The value id of each action, in operation order.
    ids: Vec<ValueId>,
    /// The index in `ids` of each operation's first action.
    starts: Vec<u32>,
    facts: Vec<ValueFacts>,
    /// Whether each operation committed. An operation counts as committed if it was acknowledged or
    /// if a consumer read any value that it wrote. Transactions are atomic, so reading one value
    /// proves that the whole transaction committed.
    committed: Vec<bool>,
    /// Every value observed at every offset, sorted by partition, offset and value.
    pub(super) log: Vec<StoredValue>,
    /// One value per observed offset, sorted by partition and offset. In this module, an *index*
    /// means a position in `slots`.
    pub(super) slots: Vec<StoredValue>,
    /// For each entry in `slots`, the number of earlier entries whose records were removed by
    /// retention, compaction or deletion.
    removed_before: Vec<u32>,
}

/// A value observed at an offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct StoredValue {
    pub(super) key: Key,
    pub(super) offset: u64,
    pub(super) value: ValueId,
}

#[derive(Clone, Copy, Debug)]
struct ValueFacts {
    key: Key,
    value: Scalar,
    /// The operation that sent the value.
    writer: u32,
    /// The first `:ok` operation that read the value.
    reader: u32,
    /// The value's position in Jepsen's version order.
    index: u32,
    /// The lowest position in `slots` at which the value was observed. The `last` field holds the
    /// highest position.
    first: u32,
    last: u32,
    /// The number of offsets at which the value was observed.
    offset_count: u32,
}

impl<'h> ValueIndex<'h> {
    pub(super) fn from_history(history: &'h History) -> Self {
        let mut values = Self {
            history,
            ids: Vec::new(),
            starts: Vec::with_capacity(history.operations.len() + 1),
            facts: Vec::new(),
            committed: Vec::new(),
            log: Vec::new(),
            slots: Vec::new(),
            removed_before: Vec::new(),
        };
        values.assign_ids();
        values.find_clients();
        values.find_offsets();
        values.find_removed();
        values
    }

    /// Assigns an id to each distinct combination of key and value.
    fn assign_ids(&mut self) {
        let mut all: Vec<(Key, Scalar, u32)> = Vec::new();
        for operation in &self.history.operations {
            self.starts.push(to_u32(all.len()));
            for action in &operation.actions {
                all.push((action.key, action.value, to_u32(all.len())));
            }
        }
        self.starts.push(to_u32(all.len()));
        all.sort_unstable();
        self.ids = vec![0; all.len()];
        for same_value in all.chunk_by(|left, right| (left.0, left.1) == (right.0, right.1)) {
            let Some((key, value, _)) = same_value.first().copied() else { continue };
            let id = to_u32(self.facts.len());
            let (writer, reader, index, first, last) = (NONE, NONE, NONE, NONE, NONE);
            self.facts.push(ValueFacts {
                key,
                value,
                writer,
                reader,
                index,
                first,
                last,
                offset_count: 0,
            });
            for (_, _, action) in same_value {
                if let Some(slot) = self.ids.get_mut(*action as usize) {
                    *slot = id;
                }
            }
        }
    }

    fn find_clients(&mut self) {
        for (number, operation) in self.history.operations.iter().enumerate() {
            for (action, id) in
                operation.actions.iter().zip(self.ids.get(self.range(number)).unwrap_or_default())
            {
                let Some(facts) = self.facts.get_mut(*id as usize) else { continue };
                let existing = if action.is_read { &mut facts.reader } else { &mut facts.writer };
                if *existing == NONE
                    && (!action.is_read || operation.outcome == OperationOutcome::Ok)
                {
                    *existing = to_u32(number);
                }
            }
        }
        let is_committed = |(number, operation): (usize, &Operation)| match operation.outcome {
            OperationOutcome::Ok => true,
            OperationOutcome::Fail => false,
            OperationOutcome::Info => {
                self.actions(number).any(|(action, id)| !action.is_read && self.is_read(id))
            }
        };
        self.committed = self.history.operations.iter().enumerate().map(is_committed).collect();
    }

    fn find_offsets(&mut self) {
        let mut log = Vec::new();
        for number in 0..self.history.operations.len() {
            let is_committed = self.is_committed(number);
            // Include polled records regardless of the operation's outcome, because a consumer must
            // never receive uncommitted data.
            let observed =
                self.actions(number).filter(|(action, _)| action.is_read || is_committed);
            log.extend(observed.filter_map(|(action, value)| {
                Some(StoredValue { key: action.key, offset: action.offset?, value })
            }));
        }
        log.sort_unstable();
        log.dedup();
        for at_offset in
            log.chunk_by(|left, right| (left.key, left.offset) == (right.key, right.offset))
        {
            let index = to_u32(self.slots.len());
            self.slots.extend(at_offset.first());
            for (position, stored) in at_offset.iter().enumerate() {
                let Some(facts) = self.facts.get_mut(stored.value as usize) else { continue };
                // Jepsen's version order contains only one value per offset. A value that was
                // observed at several offsets is ordered by its last offset.
                if position == 0 {
                    facts.index = index;
                }
                facts.first = facts.first.min(index);
                facts.last = index;
                facts.offset_count += 1;
            }
        }
        self.log = log;
    }

    fn find_removed(&mut self) {
        let mut count = 0;
        self.removed_before = Vec::with_capacity(self.slots.len() + 1);
        self.removed_before.push(0);
        for slot in &self.slots {
            count += u32::from(self.is_removed(slot.key, slot.offset));
            self.removed_before.push(count);
        }
    }

    fn range(&self, operation: usize) -> Range<usize> {
        let start_of = |number: usize| self.starts.get(number).map_or(0, |start| *start as usize);
        start_of(operation)..start_of(operation + 1)
    }

    /// Returns an operation's actions paired with their value ids.
    pub(super) fn actions(&self, operation: usize) -> impl Iterator<Item = (&'h Action, ValueId)> {
        let actions =
            self.history.operations.get(operation).map_or(&[][..], |operation| &operation.actions);
        actions.iter().zip(self.ids.get(self.range(operation)).unwrap_or_default().iter().copied())
    }

    pub(super) fn is_committed(&self, operation: usize) -> bool {
        self.committed.get(operation) == Some(&true)
    }

    /// Returns the ids of all values.
    pub(super) fn all(&self) -> Range<ValueId> {
        0..to_u32(self.facts.len())
    }

    fn facts(&self, value: ValueId) -> Option<&ValueFacts> {
        self.facts.get(value as usize)
    }

    pub(super) fn key(&self, value: ValueId) -> Key {
        self.facts(value).map_or(Key::default(), |facts| facts.key)
    }

    /// Returns the operation that sent the value.
    pub(super) fn writer(&self, value: ValueId) -> Option<usize> {
        self.facts(value).and_then(|facts| optional_index(facts.writer))
    }

    /// Returns whether an `:ok` operation read the value.
    pub(super) fn is_read(&self, value: ValueId) -> bool {
        self.facts(value).is_some_and(|facts| facts.reader != NONE)
    }

    pub(super) fn index(&self, value: ValueId) -> Option<usize> {
        self.facts(value).and_then(|facts| optional_index(facts.index))
    }

    /// Returns the position of an offset in Jepsen's version order.
    pub(super) fn index_at(&self, key: Key, offset: u64) -> Option<usize> {
        self.slots.binary_search_by_key(&(key, offset), |slot| (slot.key, slot.offset)).ok()
    }

    /// Returns the highest offset at which the value was observed.
    pub(super) fn offset(&self, value: ValueId) -> Option<u64> {
        self.bounds(value).and_then(|(_, last)| self.slots.get(last)).map(|slot| slot.offset)
    }

    /// Returns the lowest and highest positions in `slots` at which the value was observed.
    pub(super) fn bounds(&self, value: ValueId) -> Option<(usize, usize)> {
        self.facts(value)
            .and_then(|facts| Some((optional_index(facts.first)?, optional_index(facts.last)?)))
    }

    /// Returns the number of offsets at which the value was observed.
    pub(super) fn offset_count(&self, value: ValueId) -> u32 {
        self.facts(value).map_or(0, |facts| facts.offset_count)
    }

    /// Returns the number of records between two indexes, excluding records removed by retention,
    /// compaction or deletion.
    pub(super) fn skipped(&self, from: usize, to: usize) -> usize {
        let removed =
            |index: usize| self.removed_before.get(index).map_or(0, |count| *count as usize);
        let between = to.saturating_sub(from + 1);
        between.saturating_sub(removed(to).saturating_sub(removed(from + 1)))
    }

    /// Returns whether the history lists the record at an offset as removed by retention,
    /// compaction or deletion.
    pub(super) fn is_removed(&self, key: Key, offset: u64) -> bool {
        let ranges = self.history.removed.as_ref().and_then(|removed| removed.get(&key));
        let Some(ranges) = ranges else { return false };
        let after = ranges.partition_point(|(from, _)| *from <= offset);
        after
            .checked_sub(1)
            .and_then(|index| ranges.get(index))
            .is_some_and(|(_, end)| offset < *end)
    }

    /// Formats a value for display, such as `value 17 of orders-0 (offset 5)`.
    pub(super) fn text(&self, value: ValueId) -> String {
        self.text_at(value, self.offset(value))
    }

    /// Like [`Self::text`], but shows the offset at which a particular client observed the value.
    pub(super) fn text_at(&self, value: ValueId, offset: Option<u64>) -> String {
        let Some(facts) = self.facts(value) else { return String::new() };
        let offset = offset.map_or_else(String::new, |offset| format!(" (offset {offset})"));
        format!(
            "value {} of {}{offset}",
            self.history.scalar(facts.value),
            self.history.key_name(facts.key)
        )
    }

    /// Formats an operation's client and source line for display, such as `p1 on line 17`.
    pub(super) fn client(&self, operation: usize) -> String {
        let Some(operation) = self.history.operations.get(operation) else { return String::new() };
        let name = operation.client.and_then(|client| self.history.texts.get(client as usize));
        let name = name.map_or_else(|| format!("process {}", operation.process), Clone::clone);
        if operation.line == 0 { name } else { format!("{name} on line {}", operation.line) }
    }
}

fn optional_index(index: u32) -> Option<usize> {
    (index != NONE).then_some(index as usize)
}

/// Converts an index to `u32`. The parser rejects histories that are too long for this conversion
/// (`RECORDS_MAX`).
fn to_u32(index: usize) -> u32 {
    u32::try_from(index).expect("a history has fewer than 2^32 actions")
}
