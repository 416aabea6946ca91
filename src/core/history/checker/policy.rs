//! Defines the anomalies, using Jepsen's names, and decides which anomalies make a history invalid.
//!
//! Source: `allowed-error-types` in Jepsen's `kafka.clj`.

use crate::check::Harm;
use crate::history::{Function, History, Key};

/// A kind of anomaly.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AnomalyKind {
    /// Jepsen's name for the anomaly, without the leading colon.
    pub name: &'static str,
    /// A one-sentence description of the anomaly.
    pub sentence: &'static str,
    /// The operations that a history must contain for this anomaly to be testable.
    pub needs: &'static str,
}

const fn kind(
    name: &'static str,
    description: &'static str,
    precondition: &'static str,
) -> AnomalyKind {
    AnomalyKind { name, sentence: description, needs: precondition }
}

pub(super) const LOST_WRITE: &str = "lost-write";
pub(super) const UNSEEN: &str = "unseen";
pub(super) const DUPLICATE: &str = "duplicate";
pub(super) const INCONSISTENT_OFFSETS: &str = "inconsistent-offsets";
pub(super) const ABORTED_READ: &str = "G1a";
pub(super) const PRECOMMITTED_READ: &str = "precommitted-read";
pub(super) const NO_WRITER: &str = "no-writer-of-value";
pub(super) const POLL_SKIP: &str = "poll-skip";
pub(super) const NONMONOTONIC_POLL: &str = "nonmonotonic-poll";
pub(super) const INT_POLL_SKIP: &str = "int-poll-skip";
pub(super) const INT_NONMONOTONIC_POLL: &str = "int-nonmonotonic-poll";
pub(super) const NONMONOTONIC_SEND: &str = "nonmonotonic-send";
pub(super) const INT_SEND_SKIP: &str = "int-send-skip";
pub(super) const INT_NONMONOTONIC_SEND: &str = "int-nonmonotonic-send";
pub(super) const WRITE_CYCLE: &str = "G0";
pub(super) const WRITE_CYCLE_REALTIME: &str = "G0-realtime";
pub(super) const CYCLE: &str = "G1c";
pub(super) const CYCLE_REALTIME: &str = "G1c-realtime";

/// All anomalies that the checker detects, starting with the most severe.
///
/// Jepsen also reports `G0-process` and `G1c-process`. This checker reports those cycles as
/// `-realtime` anomalies, because a process runs only one operation at a time. Jepsen uses
/// additional anomaly names when it times out while classifying a cycle. This checker classifies
/// every cycle.
pub const ANOMALIES: &[AnomalyKind] = &[
    kind(
        LOST_WRITE,
        "An acknowledged record was lost, although later records in the same partition were read.",
        "acknowledged records in a partition that was read",
    ),
    kind(
        INCONSISTENT_OFFSETS,
        "Two different records were observed at the same offset.",
        "records with offsets",
    ),
    kind(DUPLICATE, "A record is stored at more than one offset.", "records with offsets"),
    kind(
        ABORTED_READ,
        "A consumer read a record from a failed send or transaction.",
        "failed sends or transactions",
    ),
    kind(
        PRECOMMITTED_READ,
        "A transaction read its own write before committing.",
        "transactions that send and poll",
    ),
    kind(
        NO_WRITER,
        "A consumer read a record that no producer sent to that partition. (Jepsen's checker \
         aborts in this case.)",
        "reads",
    ),
    kind(UNSEEN, "An acknowledged record was never read by any consumer.", "acknowledged records"),
    kind(
        POLL_SKIP,
        "A consumer skipped records between two polls.",
        "consumers that poll a partition twice",
    ),
    kind(
        NONMONOTONIC_POLL,
        "A consumer moved backward in the log between two polls.",
        "consumers that poll a partition twice",
    ),
    kind(
        INT_POLL_SKIP,
        "A consumer skipped records within a single operation.",
        "polls that return multiple records",
    ),
    kind(
        INT_NONMONOTONIC_POLL,
        "A consumer moved backward in the log within a single operation.",
        "polls that return multiple records",
    ),
    kind(
        NONMONOTONIC_SEND,
        "A producer's records are not stored in the order they were sent.",
        "producers that send to a partition twice",
    ),
    kind(
        INT_NONMONOTONIC_SEND,
        "Records from a single operation are not stored in the order they were sent.",
        "operations with multiple sends",
    ),
    kind(
        INT_SEND_SKIP,
        "Two records from one operation are separated in the log by a record from another \
         operation.",
        "operations with multiple sends",
    ),
    kind(
        CYCLE,
        "Operations read each other's writes in a cycle, so no serial order explains the reads.",
        "reads",
    ),
    kind(CYCLE_REALTIME, "The reads contradict the real-time order of the operations.", "reads"),
    kind(
        WRITE_CYCLE,
        "Transactions interleaved their writes, so no serial order explains the log.",
        "transactions that write to the same partition",
    ),
    kind(
        WRITE_CYCLE_REALTIME,
        "The order of records in the log contradicts the real-time order of the operations.",
        "transactions that write to the same partition",
    ),
];

/// The effect of an anomaly on the verdict.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Severity {
    /// The anomaly makes the history invalid.
    Bad,
    /// Kafka allows the anomaly, for the given reason.
    Allowed(&'static str),
    /// The anomaly is allowed because the run's configuration does not prevent it. The string holds
    /// the reason, as stated in the history.
    NotPromised(String),
}

/// The policy that decides which anomalies are allowed in a history.
pub(super) struct Policy<'h> {
    history: &'h History,
    is_subscribing: bool,
    pub(super) uses_write_order: bool,
}

impl<'h> Policy<'h> {
    pub(super) fn new(history: &'h History, uses_write_order: bool) -> Self {
        let is_subscribing =
            history.operations.iter().any(|operation| operation.function == Function::Subscribe);
        Self { history, is_subscribing, uses_write_order }
    }

    /// Returns the damage that an anomaly shows, if the configuration of the run permits the anomaly.
    pub(super) fn damage(&self, anomaly: &str, severity: &Severity) -> Option<Harm> {
        let Severity::NotPromised(reason) = severity else { return None };
        // The annotations for one setting share their reason.
        let mut related = self.history.unpromised.iter().filter(|allowed| allowed.why == *reason);
        match anomaly {
            _ if related.any(|allowed| allowed.anomaly == LOST_WRITE) => Some(Harm::Lost),
            DUPLICATE => Some(Harm::Duplicated),
            NONMONOTONIC_SEND | INT_NONMONOTONIC_SEND => Some(Harm::Reordered),
            _ => None,
        }
    }

    /// Classifies an anomaly found in the partition `key`. For a dependency cycle, `key` is `None`.
    pub(super) fn severity(&self, anomaly: &str, key: Option<Key>) -> Severity {
        let covers_key = |keys: &Option<Vec<Key>>| {
            keys.as_ref().is_none_or(|keys| key.is_some_and(|key| keys.contains(&key)))
        };
        let matching = self.history.unpromised.iter().filter(|allowed| allowed.anomaly == anomaly);
        if let Some(allowed) = matching.into_iter().find(|allowed| covers_key(&allowed.keys)) {
            return Severity::NotPromised(allowed.why.clone());
        }
        match anomaly {
            INT_SEND_SKIP | WRITE_CYCLE | WRITE_CYCLE_REALTIME => {
                Severity::Allowed("Kafka does not isolate writes")
            }
            POLL_SKIP | NONMONOTONIC_POLL if self.is_subscribing => Severity::Allowed(
                "the consumers use subscribe, so a rebalance can move their positions",
            ),
            CYCLE | CYCLE_REALTIME if self.uses_write_order => Severity::Allowed(
                "Kafka does not isolate writes, and write-write dependencies are enabled",
            ),
            _ => Severity::Bad,
        }
    }
}
