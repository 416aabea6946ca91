//! Asks the detectors of the built-in checks about the records of a required guarantee. A
//! requirement ignores the settings and the excuses that limit a check.
//!
//! | question | detector | built-in check |
//! |---|---|---|
//! | Is the record lost? | `AckedRecords` | `any-ack-durable` |
//! | Is it a duplicate? | `NoDuplicates` | `no-duplicates` |
//! | Was it processed? | `Reads` | `processed-at-least-once` |
//! | Was it processed again? | `Reads` | `processed-at-most-once` |
//! | How many outputs does it have? | `ExactlyOnce` | `exactly-once` |
//! | Was it aborted? | `read_committed` | `read-committed` |

use super::examination::Test;
use crate::check::transactions::read_committed;
use crate::check::{LogPosition, Objection, Record};
use tribunal_model::ids::{Offset, Step};
use tribunal_model::sorted::{SortedMap, SortedSet};
use tribunal_trace::history::{Consumption, Reader, ReaderKind};

fn position(record: &Record) -> Option<LogPosition> {
    Some(LogPosition::new(record.partition, record.offset?))
}

pub(super) struct Outputs<'a> {
    test: Test<'a>,
    counts: SortedMap<LogPosition, usize>,
}

impl Outputs<'_> {
    /// Returns the number of outputs for all copies of an input record.
    pub fn count(&self, input: &Record) -> usize {
        let run = self.test.run;
        let copies = run.appends(input).iter().filter(|append| run.is_committed(append));
        copies.filter_map(|append| self.counts.get(&position(append)?)).sum()
    }
}

impl<'a> Test<'a> {
    /// Returns whether an acknowledged record is lost, or went with its topic or its transaction.
    pub fn is_lost(self, record: &Record) -> bool {
        let checks = self.run.0;
        // With `acks=0`, no broker has acknowledged the record, so only its absence shows a loss.
        if record.offset.is_none() {
            return matches!(self.fate(record), Some(Objection::Lost | Objection::Aborted));
        }
        checks.checks.any_ack_durable.0.is_lost(record.step)
            || self.run.is_aborted(record)
            || checks.state.ledger.partition(record.partition).is_some_and(|log| log.is_deleted)
    }

    pub fn outputs(self, topic: &str) -> Outputs<'a> {
        let checks = self.run.0;
        Outputs {
            test: self,
            counts: checks.checks.exactly_once.count_outputs(&checks.state, topic),
        }
    }

    pub fn is_duplicate(self, record: &Record) -> bool {
        let checks = self.run.0;
        // After a truncation, the offset of a duplicate can belong to another record.
        self.run.appends(record).len() > 1
            && position(record).is_some_and(|at| checks.checks.no_duplicates.is_duplicate(at))
    }

    pub fn is_aborted(self, record: &Record) -> bool {
        let is_aborted = |at| read_committed::is_aborted(&self.run.0.state, at, record.digest());
        position(record).is_some_and(is_aborted) && self.run.is_committed(record)
    }

    /// Returns a group, or a consumer without a group.
    pub fn reader(self, name: &str) -> Option<&'a Reader> {
        let state = &self.run.0.state;
        let reads = &state.history.reads;
        let mut known = reads.all.iter().filter(|reader| reader.kind != ReaderKind::External);
        known.find(|reader| reader.group.as_deref().is_some_and(|id| id == name)).or_else(|| {
            let (process, _) = state.names.processes().find(|(_, other)| *other == name)?;
            reads.of_process(process)
        })
    }

    fn consumption_of_copy(self, reader: Option<&Reader>, append: &Record) -> Option<Consumption> {
        let position = (append.partition, append.offset?);
        Some(reader?.consumption(position, append.digest(), &self.run.0.state.history))
    }

    /// Returns how far a reader got with the copy of a record that it came closest to processing.
    pub fn consumption(self, reader: Option<&Reader>, record: &Record) -> Consumption {
        let appends = self.run.appends(record).iter();
        let best = appends.filter_map(|append| self.consumption_of_copy(reader, append)).min();
        best.unwrap_or(Consumption::Unprocessed)
    }

    /// Returns whether a reader has processed a copy of a record at a lower offset.
    pub fn follows_original(self, reader: Option<&Reader>, record: &Record) -> bool {
        let mut earlier =
            self.run.appends(record).iter().filter(|copy| copy.offset < record.offset);
        earlier.any(|copy| {
            self.consumption_of_copy(reader, copy)
                .is_some_and(|state| state <= Consumption::Processed)
        })
    }

    /// Returns the step and the offset of each record that a reader has processed again.
    pub fn repetitions(self, reader: Option<&Reader>) -> SortedSet<(Step, Option<Offset>)> {
        let reads = &self.run.0.state.history.reads;
        let team = reader.into_iter().flat_map(|reader| reads.team(reader));
        let partitions = team.flat_map(|reader| reader.partitions.values());
        let repetitions = partitions.flat_map(|progress| &progress.repetitions);
        repetitions.map(|repetition| (repetition.step, Some(repetition.offset))).collect()
    }
}
