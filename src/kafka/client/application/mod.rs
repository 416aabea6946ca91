//! The application that a scenario declares around a consumer: it polls, processes the records, and commits. When it commits decides
//! between at-most-once and at-least-once processing. It may write a result for each record to another topic.
//!
//! | to understand | read |
//! |---|---|
//! | the process: its consumer, its application and its producer | `reader` |
//! | what an application does between polls | `processing` |
//! | results and offsets in one transaction | `transacting` |
//! | what it writes for the records it reads | `writing`, then `producer` beside this folder |
//!
//! Called by: the scenario, which describes it; the world, which runs the process.
//!
//! Tests: situations in `tests/machines/golden/client` (`group_application_*`) and `tests/runs/scenario_groups.rs`. Its laws are
//! the checks, under `scenarios/chaos/groups.toml`, `scenarios/chaos/transactions.toml`.

mod processing;
pub(super) mod reader;
mod transacting;
mod writing;

use bytes::Bytes;

use tribunal_model::config::ProducerConfig;
use tribunal_model::context::NewRecord;
use tribunal_model::ids::PartitionIndex;
use tribunal_model::time::Duration;

/// What an application does between polls.
#[derive(Clone, Debug, PartialEq)]
pub struct ApplicationSetup {
    /// Processing time of one record.
    pub per_record: Duration,
    /// Additional time per poll, after its records.
    pub per_poll: Duration,
    pub commit: CommitMode,
    /// The application passes records to a worker thread and polls again at once. The consumer still commits what the previous
    /// poll returned, although the worker may not have processed it.
    pub hands_over: bool,
    /// The results that it writes to another topic.
    pub writes: Option<WriteSetup>,
}

/// What an application writes. A record counts as processed when its result is acknowledged, and a commit after processing waits
/// for all results.
#[derive(Clone, Debug, PartialEq)]
pub struct WriteSetup {
    pub topic: String,
    /// The output partition, if the scenario names one.
    pub partition: Option<PartitionIndex>,
    /// Write only for records whose value is a number greater than this.
    pub above: Option<i64>,
    pub config: ProducerConfig,
}

impl WriteSetup {
    /// The result for a record: the same key, and a value that names the record's `place`. A tombstone for a tombstone. `None` if
    /// nothing is to be written for it.
    #[must_use]
    pub fn output(&self, place: &str, key: Option<&Bytes>, value: Option<&Bytes>) -> Option<NewRecord> {
        let text = value.map(|value| String::from_utf8_lossy(value));
        if let Some(least) = self.above {
            let number = text.as_deref().and_then(|text| text.trim().parse::<i64>().ok());
            number.filter(|number| *number > least)?;
        }
        let value = text.map(|text| Bytes::from(format!("{text} from {place}")));
        Some(NewRecord { key: key.cloned(), value, ..NewRecord::default() })
    }
}

/// When an application commits its offsets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CommitMode {
    Never,
    /// Every `auto.commit.interval.ms`, during a poll: what earlier polls returned (`enable.auto.commit`).
    Auto,
    /// After each poll, before its records are processed; waits for the answer. At most once.
    BeforeProcessing,
    /// After all records of a poll are processed; waits for the answer. At least once.
    AfterProcessing,
    /// The same without waiting for the answer (`commitAsync`).
    AfterProcessingAsync,
    /// After each record; waits for the answer.
    EachRecord,
    /// With the results of a poll, in one transaction. Exactly once.
    Transaction,
}

impl Default for ApplicationSetup {
    /// No processing time, and commits by `enable.auto.commit`.
    fn default() -> Self {
        Self { per_record: Duration::ZERO, per_poll: Duration::ZERO, commit: CommitMode::Auto, hands_over: false, writes: None }
    }
}
