//! A broker's simulated disk, which holds one log and a few small files.

use std::collections::{BTreeMap, VecDeque};

use serde_json::{Map, Value, json};

const RECORDS_MAX: usize = 1_000;
const FILES_MAX: usize = 100;

#[derive(Clone, Debug)]
pub(super) struct Record {
    pub offset: u64,
    pub value: String,
    /// All fields as the program wrote them.
    pub fields: Map<String, Value>,
    pub is_damaged: bool,
}

#[derive(Clone, Debug)]
pub(super) enum Operation {
    Append(Record),
    /// Removes the records at and above an offset.
    Truncate(u64),
    /// Removes the records below an offset. If the offset is beyond the end, the log restarts
    /// there.
    Delete(u64),
    Write(String, Value),
}

#[derive(Clone, Debug, Default)]
pub(super) struct Contents {
    pub start: u64,
    pub records: VecDeque<Record>,
    files: BTreeMap<String, Value>,
}

#[derive(Debug, Default)]
pub(super) struct Disk {
    /// The result of all operations.
    pub written: Contents,
    /// The result of the operations before the last sync, which survives any power failure.
    pub synced: Contents,
    unsynced: Vec<Operation>,
}

impl Record {
    pub fn parse(fields: Map<String, Value>) -> Result<Self, String> {
        let offset = fields
            .get("offset")
            .and_then(Value::as_u64)
            .ok_or("a record has no integer named `offset`")?;
        let value = fields
            .get("value")
            .and_then(Value::as_str)
            .ok_or("a record has no string named `value`")?
            .to_owned();
        Ok(Self { offset, value, fields, is_damaged: false })
    }
}

impl Contents {
    pub fn end(&self) -> u64 {
        self.start + self.records.len() as u64
    }

    /// Returns the offset of the first damaged record, or the log end offset.
    pub fn intact_end(&self) -> u64 {
        self.records
            .iter()
            .find(|record| record.is_damaged)
            .map_or(self.end(), |record| record.offset)
    }

    pub fn record(&self, offset: u64) -> Option<&Record> {
        self.records.get(usize::try_from(offset.checked_sub(self.start)?).ok()?)
    }

    /// Returns whether the log has this record, or has deleted its offset.
    pub fn holds(&self, offset: u64, value: &str) -> bool {
        offset < self.start || self.record(offset).is_some_and(|record| record.value == value)
    }

    pub fn find(&self, value: &str) -> Option<&Record> {
        self.records.iter().find(|record| record.value == value)
    }

    pub fn json(&self) -> Value {
        json!({
            "start": self.start,
            "records": self.records.iter().map(|record| &record.fields).collect::<Vec<_>>(),
            "files": self.files
        })
    }

    fn apply(&mut self, operation: Operation) {
        match operation {
            Operation::Append(record) => self.records.push_back(record),
            Operation::Truncate(offset) => self.records.retain(|record| record.offset < offset),
            Operation::Delete(offset) => {
                self.records.retain(|record| record.offset >= offset);
                self.start = self.start.max(offset);
            }
            Operation::Write(name, value) => _ = self.files.insert(name, value),
        }
    }
}

impl Disk {
    /// Applies an operation. An error is a clause that says why the operation is invalid.
    pub fn apply(&mut self, operation: Operation) -> Result<(), String> {
        let Contents { start, records, files } = &self.written;
        match &operation {
            Operation::Append(record) if record.offset != self.written.end() => {
                return Err(format!(
                    "the record has offset {}, but the log ends at offset {}",
                    record.offset,
                    self.written.end()
                ));
            }
            Operation::Append(_) if records.len() >= RECORDS_MAX => {
                return Err(format!("a log can have {RECORDS_MAX} records"));
            }
            Operation::Truncate(offset) if offset < start => {
                return Err(format!("offset {offset} is below the log start offset {start}"));
            }
            Operation::Delete(offset) if *offset > u64::from(u32::MAX) => {
                return Err(format!("offset {offset} is too large"));
            }
            Operation::Write(..) if files.len() > FILES_MAX => {
                return Err(format!("a disk can have {FILES_MAX} files"));
            }
            _ => {}
        }
        self.written.apply(operation.clone());
        self.unsynced.push(operation);
        Ok(())
    }

    pub fn sync(&mut self) {
        self.unsynced.drain(..).for_each(|operation| self.synced.apply(operation));
    }

    /// Loses every operation since the last sync.
    pub fn lose_unsynced(&mut self) {
        self.unsynced.clear();
        self.written = self.synced.clone();
    }

    /// Keeps the unsynced operations, but replaces the first character of the first record that
    /// they appended.
    pub fn tear(&mut self, garbage: char) {
        let appended = |operation: &Operation| {
            if let Operation::Append(record) = operation { Some(record.offset) } else { None }
        };
        let first = self.unsynced.iter().filter_map(appended).min();
        self.sync();
        if let Some(record) =
            self.synced.records.iter_mut().find(|record| Some(record.offset) == first)
        {
            record.value = [garbage].into_iter().chain(record.value.chars().skip(1)).collect();
            record.fields.insert("value".to_owned(), json!(record.value));
            record.is_damaged = true;
        }
        self.lose_unsynced();
    }
}
