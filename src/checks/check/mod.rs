//! The checks, each of which verifies one property and is defined in a separate file.
//!
//! Checks read only events and never inspect a broker's state. The same code runs on a live run
//! (`explore` keeps no trace) and on a saved trace. All checks share one model of the run
//! ([`shared`]). That model includes the ledger, which holds the committed log and each replica's
//! differences from that log.
//!
//! Invariant: the cost of processing an event depends only on the records in that event. Most
//! events are irrelevant to every check and cost only a `match`.
//!
//! | directory | property |
//! |---|---|
//! | `durability` | Records are not lost. |
//! | `replicas` | The replicas of a partition agree. |
//! | `clients` | Each record is stored and read once, in order. |
//! | `transactions` | Transactions are atomic. |
//! | `group` | Each partition has one owner in a consumer group. |
//! | `share` | A share group delivers each record until it is acknowledged or archived. |
//! | `authorization` | No client reads or writes without an ACL that allows it. |
//! | `storage` | Retention and compaction delete only the records that they are allowed to delete. |
//! | `obligations` | Timeouts and background tasks are neither early nor late. |
//! | `quorum` | The metadata quorum follows the rules of its protocol. |
//! | `bounds` | Damage that a configuration accepts stays within the limits of its settings. |
//! | `recovery` | All work gets done once the load and the temporary faults have ended. |
//! | `final_read` | The final read matches the results that clients received. |
//! | `excuse` | This directory decides which violations Apache Kafka shares, and contains no checks. |
//! | `shared` | This directory holds the shared state and contains no checks. |
//!
//! Each check's file explains the property, the event that violates it, and when the check is not
//! exercised. A check reports every [`Violation`] with its [`Subject`] and leaves any [`Excuse`] to
//! the `excuse` module. `shared/state` applies the events and notifies the checks of each
//! [`change`]. [`loss`] explains a lost record in at most twelve lines.

mod assertions_hold;
mod authorization;
pub(crate) mod bounds;
pub(crate) mod call_results;
mod change;
mod checks;
pub mod client_summary;
mod clients;
mod converges;
mod coordinator_commits;
pub(crate) mod custom;
mod durability;
mod excuse;
pub(crate) mod final_read;
mod finding;
mod group;
#[doc(hidden)]
pub mod group_failure;
pub(crate) mod impact;
mod known_kafka_bug;
mod list;
pub mod loss;
pub(crate) mod obligations;
mod quorum;
pub(crate) mod records;
pub(crate) mod recovery;
mod replicas;
mod report;
mod share;
mod shared;
mod storage;
mod transactions;
mod violation;

use tribunal_model::ids::{Offset, Step, TopicPartition};

pub use checks::Checks;
pub use client_summary::ClientSummary;

#[doc(hidden)]
pub use custom::CustomCheckSet;
pub use custom::{CustomCheck, CustomCheckRunner};
pub use excuse::{Excuse, ExcuseReason};
pub use group::idle_time::{IdleTime, RebalanceProtocol};
pub use impact::{ClientImpact, ClientRole, Impact, ImpactEntry, ImpactRank};
pub use known_kafka_bug::KnownKafkaBug;
pub use list::CLAIMS;
#[doc(hidden)]
pub use records::{Evidence, Objection, PropertyNote};
pub use report::{CheckReport, OpenQuestion};
pub use shared::run_state::{CommittedRecord, RunState};
pub use tribunal_model::expect::{Counts, Harm};
pub use tribunal_model::plan::{
    ClientStart, Deadline, Guarantees, ProcessingGuarantees, Tolerances,
};
#[doc(hidden)]
pub use tribunal_model::{expect::CheckId, plan::PROBE_KEY};
pub use tribunal_trace::history::{CommittedOffset, Record, RecordAccount, Transaction};
pub use violation::{Subject, Violation};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CheckInfo {
    /// The check's name, as used in scenarios, on the command line and in the book.
    pub name: &'static str,
    /// A one-sentence statement of the property, which is printed together with the name.
    pub sentence: &'static str,
    /// A plural noun phrase for the cases that exercise the check. The check's result prints this
    /// phrase with the number of cases.
    pub needs: &'static str,
    /// The message to show if nothing in the run exercised the check.
    pub unexercised: &'static str,
    /// Whether the check is advisory. An advisory check covers a property that Kafka does not
    /// guarantee. Such a check affects a run's outcome only if the expectation names the check.
    pub advisory: bool,
}

/// The part of a [`CheckInfo`] that the file of the check declares.
struct CheckText {
    sentence: &'static str,
    needs: &'static str,
    unexercised: &'static str,
    advisory: bool,
}

/// Returns the check with the given name.
#[must_use]
pub fn check_info(name: &str) -> Option<&'static CheckInfo> {
    CLAIMS.iter().find(|info| info.name == name)
}

/// The outcome of a check in a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Status {
    /// The check was exercised and passed.
    Ok,
    /// The check passed, but one more failure would violate the property.
    AtRisk,
    /// The property was violated.
    Violated,
    /// No event in the run could have violated the property.
    NotExercised,
    /// The run's settings do not guarantee the property, or every violation has an [`Excuse`].
    NotPromised,
}

impl Status {
    /// Returns the status as a human-readable label.
    #[must_use]
    pub fn label(self) -> &'static str {
        match self {
            Self::Ok => "passed",
            Self::AtRisk => "at risk",
            Self::Violated => "violated",
            Self::NotExercised => "not exercised",
            Self::NotPromised => "not guaranteed",
        }
    }

    /// Returns the status as it appears in JSON.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Ok => "ok",
            Self::AtRisk => "at-risk",
            Self::Violated => "violated",
            Self::NotExercised => "not-exercised",
            Self::NotPromised => "not-promised",
        }
    }
}

/// An offset in a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct LogPosition {
    pub partition: TopicPartition,
    pub offset: Offset,
}

impl LogPosition {
    pub fn new(partition: TopicPartition, offset: Offset) -> Self {
        Self { partition, offset }
    }
}

/// Distinguishes the different ways in which one check can be violated, such as
/// `no-partition-leader` and `incomplete-isr` for `converges`.
///
/// A kind is a short identifier that contains no names or numbers from the run. Kinds are stored in
/// results files, so a kind must stay the same when its message is reworded. Kinds are unique only
/// within a check.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ViolationKind(pub &'static str);

/// The result of one check in a run.
///
/// Later releases can add fields, so create a result with [`CheckResult::new`] rather than with a
/// struct literal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CheckResult {
    /// The check's name.
    pub name: &'static str,
    pub status: Status,
    /// Whether a violation would fail the run (unless the scenario's expectation names the check).
    pub decides: bool,
    /// The step of the first violation.
    pub step: Option<Step>,
    /// The partition and offset that the finding concerns.
    pub place: Option<LogPosition>,
    /// A one-line description of the finding.
    pub detail: String,
    /// The known Apache Kafka bug that caused the violation in `detail`, if any. A known bug does
    /// not fail the run.
    pub known: Option<KnownKafkaBug>,
    /// The kind of violation that `detail` describes, if any. For a custom check, the kind is the
    /// check's name.
    pub kind: Option<ViolationKind>,
    /// An earlier step that the violation contradicts, such as the acknowledgment of a lost record.
    /// If a consumer group did not converge, this is the coordinator's latest decision about the
    /// group.
    pub earlier_step: Option<Step>,
}

impl CheckResult {
    /// Creates the result of a custom check. A violation fails the run, and its kind is the check's
    /// name. The other optional fields are `None`.
    #[must_use]
    pub fn new(name: &'static str, status: Status, detail: impl Into<String>) -> Self {
        let kind = (status == Status::Violated).then_some(ViolationKind(name));
        Self {
            name,
            status,
            decides: true,
            step: None,
            place: None,
            detail: detail.into(),
            known: None,
            kind,
            earlier_step: None,
        }
    }

    /// Returns whether the property was violated, but every violation has an [`Excuse`].
    #[must_use]
    pub fn is_excused(&self) -> bool {
        self.status != Status::Violated && self.kind.is_some()
    }

    /// Like [`Status::label`], but distinguishes an excused violation from a property that does not
    /// apply.
    #[must_use]
    pub fn label(&self) -> &'static str {
        if self.is_excused() { "excused" } else { self.status.label() }
    }

    /// Sets the step of the first violation.
    #[must_use]
    pub fn with_step(self, step: Step) -> Self {
        Self { step: Some(step), ..self }
    }
}
