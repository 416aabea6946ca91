//! Histories in the format of Jepsen's Kafka tests. A history lists the calls that clients made and
//! the results that they received.
//!
//! [`record()`] builds the history of a run. [`History::write`] and [`History::read`] convert
//! histories to and from Jepsen's EDN format, and [`evaluate()`] reports the same anomalies as
//! Jepsen's checker. Jepsen can therefore check a simulated run, and Tribunal can check a history
//! from a real Kafka cluster.
//!
//! ```
//! use tribunal::history::{CheckerOptions, History, Validity, evaluate};
//!
//! // A record is acknowledged, and a consumer reads it at two offsets.
//! let text = "{:process 0, :type :invoke, :f :send, :value [[:send 0 7]]}
//!             {:process 0, :type :ok,     :f :send, :value [[:send 0 [3 7]]]}
//!             {:process 1, :type :invoke, :f :poll, :value [[:poll]]}
//!             {:process 1, :type :ok,     :f :poll, :value [[:poll {0 [[3 7] [4 7]]}]]}";
//! let read = History::read(text.as_bytes());
//! assert_eq!(read.error, None);
//! let result = evaluate(&read.history, CheckerOptions::default());
//! assert_eq!(result.validity, Validity::Invalid);
//! assert!(result.anomalies.iter().any(|anomaly| anomaly.name == "duplicate"));
//! ```
//!
//! | module | purpose |
//! |---|---|
//! | `record` | builds the operations of a run, plus a final read of every partition |
//! | `edn`, `read`, `write` | tokenize, parse and serialize EDN |
//! | `checker` | indexes values (`values`), detects anomalies (`order`, `cycles`) and decides which anomalies are allowed (`policy`) |
//!
//! Invariant: time and memory use are O(n log n) in the length of the history, regardless of its
//! contents.
//!
//! Source: `jepsen/src/jepsen/tests/kafka.clj` in Jepsen 0.3.
//!
//! Jepsen's plots, its lag analysis and `:debug-topic-partitions` are not modeled.

mod checker;
mod edn;
mod read;
mod record;
mod write;

use std::collections::BTreeMap;

use thiserror::Error;

pub use checker::policy::{ANOMALIES, AnomalyKind, Severity};
pub use checker::{Anomaly, CheckerOptions, CheckerResult, HistoryCounts, Validity, evaluate};
pub use read::ParsedHistory;
pub use record::record;

/// A list of operations in completion order, with metadata about the topics and the run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct History {
    pub operations: Vec<Operation>,
    /// The Jepsen keys as they appear in the history file. In a Jepsen history, a key identifies
    /// one topic partition.
    pub keys: Vec<Scalar>,
    /// The partition name for each Jepsen key, such as `orders-0`. Histories written by Jepsen have
    /// no names.
    pub names: BTreeMap<Key, String>,
    /// The table of strings and other non-numeric values.
    pub texts: Vec<String>,
    /// The half-open ranges of offsets that were removed by retention, compaction or deletion, or
    /// `None` if the history does not contain this information.
    pub removed: Option<BTreeMap<Key, Vec<(u64, u64)>>>,
    /// The anomalies that are possible with the run's configuration.
    pub unpromised: Vec<AllowedAnomaly>,
    /// The injected faults, for people who read the history file. The checker uses only the entry
    /// that marks a run as having ended early.
    pub faults: Vec<(HistoryPoint, String)>,
}

/// The entry of [`History::faults`] that is written as `:tribunal/incomplete`.
const EARLY_END: &str = "the run ended early";

/// Records that the run of `history` ended early, so that the history cannot be valid.
pub(crate) fn mark_incomplete(history: &mut History) {
    if !history.is_incomplete() {
        history.faults.push((HistoryPoint::default(), EARLY_END.to_owned()));
    }
}

/// An index into [`History::keys`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Key(pub u32);

/// A record value, or a Jepsen key that identifies a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Scalar {
    Number(i64),
    /// An index into [`History::texts`].
    Text(u32),
}

/// An anomaly that is allowed by the run's configuration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AllowedAnomaly {
    /// Jepsen's name for the anomaly, without the leading colon.
    pub anomaly: String,
    pub why: String,
    /// The partitions in which the anomaly is allowed, or `None` for all partitions.
    pub keys: Option<Vec<Key>>,
}

/// A single client call, from invocation to completion.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Operation {
    /// The Jepsen process number of the client. A process runs one operation at a time.
    pub process: i64,
    pub function: Function,
    pub outcome: OperationOutcome,
    pub invoked: HistoryPoint,
    pub completed: HistoryPoint,
    /// The records that the operation sent and read, in order. If the operation never completed,
    /// these are the records that it tried to send.
    pub actions: Vec<Action>,
    /// The partitions that an `:assign` or `:subscribe` operation requested. For any other
    /// operation, the list holds the partitions that a rebalance moved during the operation.
    pub keys: Vec<Key>,
    /// Whether the operation is an `:assign` that seeks to the beginning.
    pub starts_anew: bool,
    /// The client's name, as an index into [`History::texts`].
    pub client: Option<u32>,
    /// The line number of the operation's completion, or 0 if the history was not read from a file.
    pub line: u64,
}

impl Operation {
    /// Creates an operation that has no records and no partitions. Set `actions` and `keys` to add
    /// them.
    #[must_use]
    pub fn new(
        process: i64,
        function: Function,
        outcome: OperationOutcome,
        invoked: HistoryPoint,
        completed: HistoryPoint,
    ) -> Self {
        let (actions, keys) = (Vec::new(), Vec::new());
        Self {
            process,
            function,
            outcome,
            invoked,
            completed,
            actions,
            keys,
            starts_anew: false,
            client: None,
            line: 0,
        }
    }
}

/// A position in a history.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct HistoryPoint {
    /// A sequence number that strictly increases across the operations of each process.
    pub order: u64,
    /// The time in nanoseconds.
    pub time: u64,
}

/// The type of an operation (`:f`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Function {
    Send,
    Poll,
    Transaction,
    Assign,
    Subscribe,
    /// Any operation type that the checker ignores, such as `:crash`.
    Other,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OperationOutcome {
    /// The operation took effect.
    Ok,
    /// The operation definitely did not take effect.
    Fail,
    /// The operation may or may not have taken effect.
    Info,
}

/// A record that was sent or read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Action {
    pub is_read: bool,
    pub key: Key,
    pub value: Scalar,
    /// The record's offset, or `None` if the client did not receive an offset.
    pub offset: Option<u64>,
}

/// An error that stopped the parsing of a history.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("line {line}: {message}")]
pub struct HistoryError {
    /// The one-based line number of the error.
    pub line: u64,
    pub message: String,
}

impl Function {
    const ALL: [(Self, &str); 5] = [
        (Self::Send, "send"),
        (Self::Poll, "poll"),
        (Self::Transaction, "txn"),
        (Self::Assign, "assign"),
        (Self::Subscribe, "subscribe"),
    ];

    fn from_name(name: &[u8]) -> Self {
        Self::ALL
            .iter()
            .find(|(_, candidate)| candidate.as_bytes() == name)
            .map_or(Self::Other, |(function, _)| *function)
    }

    fn as_str(self) -> &'static str {
        Self::ALL
            .iter()
            .find(|(function, _)| *function == self)
            .map_or("crash", |(_, as_str)| as_str)
    }
}

impl OperationOutcome {
    fn as_str(self) -> &'static str {
        match self {
            Self::Ok => "ok",
            Self::Fail => "fail",
            Self::Info => "info",
        }
    }
}

impl History {
    fn is_incomplete(&self) -> bool {
        self.faults.iter().any(|(_, text)| text == EARLY_END)
    }

    /// Returns the partition name for a Jepsen key, such as `orders-0`. If the history has no
    /// names, the result has the form `key 0`.
    #[must_use]
    pub fn key_name(&self, key: Key) -> String {
        self.names.get(&key).cloned().unwrap_or_else(|| {
            let key_scalar = self.keys.get(key.0 as usize);
            format!(
                "key {}",
                key_scalar.map_or_else(|| key.0.to_string(), |scalar| self.scalar(*scalar))
            )
        })
    }

    /// Formats a value as it appears in the file.
    #[must_use]
    pub fn scalar(&self, scalar: Scalar) -> String {
        match scalar {
            Scalar::Number(number) => number.to_string(),
            Scalar::Text(index) => self.texts.get(index as usize).cloned().unwrap_or_default(),
        }
    }
}

/// Sorts ranges and merges those that overlap or are adjacent.
fn merged(ranges: &mut Vec<(u64, u64)>) {
    ranges.sort_unstable();
    let mut merged: Vec<(u64, u64)> = Vec::new();
    for (from, end) in ranges.drain(..) {
        match merged.last_mut() {
            Some((_, last)) if from <= *last => *last = end.max(*last),
            _ => merged.push((from, end)),
        }
    }
    *ranges = merged;
}
