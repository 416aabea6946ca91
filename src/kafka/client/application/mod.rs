//! The consumer application that a scenario declares.
//!
//! The application polls its consumer, processes the returned records, and commits their offsets.
//! The timing of the commit determines the delivery guarantee. Committing before processing gives
//! at-most-once delivery, because a crash skips the unprocessed records. Committing after
//! processing gives at-least-once delivery, because a crash causes records to be reprocessed.
//!
//! The application can also write an output record to another topic for each input record.
//! Committing the output records and the input offsets in one transaction gives exactly-once
//! processing.
//!
//! | Topic | File |
//! |---|---|
//! | The process that contains the consumer, the application and the producer | `consumer_process` |
//! | Processing records between polls | `processing` |
//! | Committing output records and offsets in one transaction | `transactions` |
//! | Writing output records | `output`, then `producer` in the parent directory |
//!
//! Tests: golden scripts in `tests/machines/golden/client` (`group_application_*`) and scenarios in
//! `tests/runs/scenarios/groups.rs`. The simulator also checks the invariants when
//! `scenarios/chaos/groups.toml` and `scenarios/chaos/transactions.toml` run.

pub(super) mod consumer_process;
mod output;
mod processing;
mod transactions;

use bytes::Bytes;

use tribunal_model::config::ProducerConfig;
use tribunal_model::context::NewRecord;
use tribunal_model::ids::PartitionIndex;
use tribunal_model::internal::output_value;
use tribunal_model::time::Duration;

/// The reason with which a process halts if it crashes at a record.
pub const PROCESSING_FAILED: &str = "the application could not process a record";

/// Configures how an application processes records between polls.
#[derive(Clone, Debug, PartialEq)]
pub struct ApplicationSetup {
    /// The time needed to process one record.
    pub per_record: Duration,
    /// The additional time that the application spends after processing the records of each poll.
    pub per_poll: Duration,
    pub commit: CommitMode,
    /// Whether the application passes records to a worker thread and immediately polls again. The
    /// consumer still commits the offsets from the previous poll, even if the worker has not
    /// processed those records yet.
    pub hands_over: bool,

    /// The configuration for writing output records to another topic, if the application writes
    /// any.
    pub writes: Option<WriteSetup>,
}

/// Configures an application's output records. An input record counts as processed once its output
/// record is acknowledged, and a commit after processing waits for all output records.
#[derive(Clone, Debug, PartialEq)]
pub struct WriteSetup {
    pub topic: String,
    /// The output partition, if the scenario specifies one.
    pub partition: Option<PartitionIndex>,
    /// If set, the application writes output only for records whose value is a number greater than
    /// this threshold.
    pub above: Option<i64>,
    pub config: ProducerConfig,
}

impl WriteSetup {
    /// Returns the output record for an input record, or `None` if the input is filtered out. The
    /// output record has the same key as the input record, and its value includes `location`, which
    /// is the input record's location. If the input record is a tombstone, the output record is
    /// also a tombstone.
    #[must_use]
    pub fn output(
        &self,
        location: &str,
        key: Option<&Bytes>,
        value: Option<&Bytes>,
    ) -> Option<NewRecord> {
        let text = value.map(|value| String::from_utf8_lossy(value));
        if let Some(threshold) = self.above {
            let number = text.as_deref().and_then(|text| text.trim().parse::<i64>().ok());
            number.filter(|number| *number > threshold)?;
        }
        let value = text.map(|text| Bytes::from(output_value(&text, location)));
        Some(NewRecord { key: key.cloned(), value, ..NewRecord::default() })
    }
}

/// Determines when an application commits its offsets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CommitMode {
    Never,
    /// During a poll, the consumer commits the offsets of previously returned records. The commit
    /// happens once every `auto.commit.interval.ms` (`enable.auto.commit`).
    Auto,
    /// The application commits synchronously after each poll, before it processes the records. This
    /// mode gives at-most-once delivery.
    BeforeProcessing,
    /// The application commits synchronously after it has processed all records from a poll. This
    /// mode gives at-least-once delivery.
    AfterProcessing,
    /// The application commits after it has processed all records from a poll, but does not wait
    /// for the response (`commitAsync`).
    AfterProcessingAsync,
    /// The application commits synchronously after each record.
    EachRecord,
    /// The application commits the offsets and output records of each poll in one transaction. This
    /// mode gives exactly-once processing.
    Transaction,
}

impl Default for ApplicationSetup {
    /// Returns an application that processes records instantly and relies on `enable.auto.commit`.
    fn default() -> Self {
        Self {
            per_record: Duration::ZERO,
            per_poll: Duration::ZERO,
            commit: CommitMode::Auto,
            hands_over: false,

            writes: None,
        }
    }
}
