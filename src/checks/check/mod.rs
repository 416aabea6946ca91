//! The checks: one claim each, in a file of its own. They read events only.
//!
//! Checks never read the state of a broker. They run with a live run (`explore` keeps no trace) and on a saved trace with the same
//! code. They share one state of the run ([`shared`]), with the ledger: the committed log, and each replica's difference from it.
//!
//! Invariant: an event costs work for its own records only; most events concern no check and cost a match.
//!
//! | folder | whether |
//! |---|---|
//! | `durability` · `replicas` | records survive · the copies of a partition agree |
//! | `clients` · `transactions` · `group` | each record is stored and read once, in order · a transaction is whole · each partition has one owner |
//! | `rights` | nobody reads or writes without an ACL for it |
//! | `storage` · `quorum` | retention and compaction delete what they may · the metadata quorum keeps its rules |
//! | `shared` | (no check) what they share |
//!
//! Where to start: a claim's file says what it promises, at which event it is violated, and when it is not exercised or not
//! promised. `shared/state` takes the events up, and tells the checks of each [`change`]. [`loss`] explains a lost record in twelve lines.
//!
//! Called by: `trial`, and `tribunal check` for a saved trace.
//!

pub mod account;
mod assertions_hold;
mod change;
mod checks;
mod clients;
mod converges;
mod counting;
pub mod counts;
mod custom;
mod durability;
mod finding;
mod group;
mod kafka_fault;
mod list;
pub mod loss;
mod promises;
mod quorum;
mod replicas;
mod rights;
mod shared;
mod storage;
mod transactions;

use tribunal_model::ids::{Offset, Step, TopicPartition};

pub use account::Account;
pub use checks::Checks;
pub use counts::Counts;

#[doc(hidden)]
pub use custom::CustomCheck as OwnCheck;
pub use custom::{CustomCheck, Watched};
pub use group::idle_time::{IdleTime, Rebalancing};
pub use kafka_fault::KafkaFault;
pub use list::CLAIMS;
pub use promises::{Begin, Processing, Promises};
pub use shared::run_state::{CommittedRecord, RunState};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Claim {
    /// Its name, as scenarios, the command line and the book use it.
    pub name: &'static str,
    /// One sentence, printed wherever the name is.
    pub sentence: &'static str,
    /// The cases that exercise the claim, as a plural that can be counted.
    pub needs: &'static str,
    /// What to say of a run without such a case.
    pub unexercised: &'static str,
    /// It shows the cost of something that nothing promises, and decides a run only if the expectation names it.
    pub advisory: bool,
}

/// The claim of this name.
#[must_use]
pub fn claim(name: &str) -> Option<&'static Claim> {
    CLAIMS.iter().find(|claim| claim.name == name)
}

/// The result of a claim in a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Status {
    /// It was exercised and held.
    Ok,
    /// It held, but another failure would break it.
    AtRisk,
    /// It was violated.
    Violated,
    /// No event could have violated it.
    NotExercised,
    /// The run's settings do not promise it.
    NotPromised,
}

impl Status {
    /// Returns the status as it is printed for people.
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
    pub fn word(self) -> &'static str {
        match self {
            Self::Ok => "ok",
            Self::AtRisk => "at-risk",
            Self::Violated => "violated",
            Self::NotExercised => "not-exercised",
            Self::NotPromised => "not-promised",
        }
    }
}

/// An offset of a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Place {
    pub partition: TopicPartition,
    pub offset: Offset,
}

impl Place {
    pub fn new(partition: TopicPartition, offset: Offset) -> Self {
        Self { partition, offset }
    }
}

/// A row of the table of checks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CheckResult {
    /// The claim's name.
    pub name: &'static str,
    pub status: Status,
    /// Whether a violation would fail the run (unless the expectation names it).
    pub decides: bool,
    /// The event of the first violation.
    pub step: Option<Step>,
    /// The record or offset concerned.
    pub place: Option<Place>,
    /// The finding, in one line.
    pub detail: String,
    /// The fault of Apache Kafka itself that the check came upon. It does not fail a run.
    pub known: Option<KafkaFault>,
}
