//! The outages, which can be applied to any test because they name no topic, group or broker.
//!
//! * `spec` parses an outage together with its options.
//! * `schedule` chooses the outages of each seed.
//! * `injection` starts an outage's fault, and reports whom the outage hit.

mod injection;
mod schedule;
mod spec;

use std::fmt;
use std::str::FromStr;

use super::{ControlError, ControlErrorKind};

pub(super) use injection::FiredOutage;
#[doc(hidden)]
pub use injection::OutageReport;
#[doc(hidden)]
pub use schedule::OutageSchedule;
#[doc(hidden)]
pub use spec::{OutageSpec, ProtocolEvent};

macro_rules! outages {
    ($($(#[doc = $doc:literal])+ $variant:ident $name:literal,)+) => {
        /// A fault that fires when a client sends a certain request or receives records, and that
        /// affects that client.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        #[non_exhaustive]
        pub enum Outage {
            $($(#[doc = $doc])+ $variant,)+
        }

        impl Outage {
            #[must_use]
            pub fn name(self) -> &'static str {
                match self {
                    $(Self::$variant => $name,)+
                }
            }
        }
    };
}

outages! {
    /// The leader crashes before it reads the request, and restarts a second later.
    LeaderCrash "leader-crash",
    /// The leader cannot reach any other server until another broker has replaced it.
    IsolatedLeader "isolated-leader",
    /// The leader stores the records and closes the connection.
    LostResponse "lost-response",
    /// Two writes are rejected with `NOT_ENOUGH_REPLICAS`.
    RejectedWrite "rejected-write",
    /// The group coordinator crashes before it reads a commit, and restarts a second later.
    CoordinatorCrash "coordinator-crash",
    /// A commit is rejected with `REBALANCE_IN_PROGRESS`, or with `ILLEGAL_GENERATION` in a
    /// transaction.
    RejectedCommit "rejected-commit",
    /// A write is rejected with `UNKNOWN_SERVER_ERROR`, which clients do not retry.
    FailedWrite "failed-write",
    /// The coordinator removes a member from its group.
    MemberEvicted "member-evicted",
    /// A member must rejoin its group three times in a row.
    RepeatedRebalances "repeated-rebalances",
    /// A write in a transaction is rejected with `TRANSACTION_ABORTABLE`.
    AbortedTransaction "aborted-transaction",
    /// All brokers crash and stay down for longer than the clients' request timeout and session
    /// timeout.
    ClusterDown "cluster-down",
    /// An instance is killed, and is started again two seconds later.
    ApplicationKilled "application-killed",
    /// An instance receives SIGTERM, and is started again two seconds after its exit.
    ApplicationStopped "application-stopped",
    /// An instance is paused for longer than its session timeout.
    ApplicationPaused "application-paused",
    /// Another instance starts.
    InstanceJoins "instance-joins",
}

impl Outage {
    /// The outages that apply to every test that writes a record.
    pub const STANDARD: [Self; 4] =
        [Self::LeaderCrash, Self::IsolatedLeader, Self::LostResponse, Self::RejectedWrite];

    /// Every outage, in the order of the documentation.
    pub const ALL: &'static [Self] = &[
        Self::LeaderCrash,
        Self::IsolatedLeader,
        Self::LostResponse,
        Self::RejectedWrite,
        Self::FailedWrite,
        Self::CoordinatorCrash,
        Self::RejectedCommit,
        Self::MemberEvicted,
        Self::RepeatedRebalances,
        Self::AbortedTransaction,
        Self::ClusterDown,
        Self::ApplicationKilled,
        Self::ApplicationStopped,
        Self::ApplicationPaused,
        Self::InstanceJoins,
    ];

    /// Returns the events that can start the outage. The first one is the default.
    fn events(self) -> &'static [ProtocolEvent] {
        use ProtocolEvent::{
            AfterCommit, AfterFetch, AfterWrite, BeforeCommit, BeforeWrite, Heartbeat, NextRecord,
        };
        match self {
            Self::CoordinatorCrash | Self::RejectedCommit => &[BeforeCommit],
            Self::MemberEvicted => &[BeforeCommit, Heartbeat],
            Self::RepeatedRebalances => &[Heartbeat],
            Self::ApplicationKilled => &[
                AfterCommit,
                BeforeCommit,
                AfterWrite,
                BeforeWrite,
                AfterFetch,
                NextRecord,
                Heartbeat,
            ],
            _ if self.accepts_every_event() => &[
                NextRecord,
                AfterCommit,
                BeforeCommit,
                AfterWrite,
                BeforeWrite,
                AfterFetch,
                Heartbeat,
            ],
            _ => &[BeforeWrite],
        }
    }

    /// Returns whether the outage's fault does not depend on the request that starts it.
    pub(crate) fn accepts_every_event(self) -> bool {
        self == Self::ClusterDown || self.needs_instance()
    }

    /// Returns whether the outage acts on the processes of an application.
    fn needs_instance(self) -> bool {
        matches!(
            self,
            Self::ApplicationKilled
                | Self::ApplicationStopped
                | Self::ApplicationPaused
                | Self::InstanceJoins
        )
    }

    /// Returns whether the outage lasts for a time that the option `for` can set.
    fn has_duration(self) -> bool {
        matches!(self, Self::LeaderCrash | Self::IsolatedLeader | Self::CoordinatorCrash)
            || (self.accepts_every_event() && self != Self::InstanceJoins)
    }
}

impl fmt::Display for Outage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl FromStr for Outage {
    type Err = ControlError;

    fn from_str(name: &str) -> Result<Self, ControlError> {
        Self::ALL.iter().copied().find(|outage| outage.name() == name).ok_or_else(|| {
            let names: Vec<&str> = Self::ALL.iter().map(|outage| outage.name()).collect();
            ControlErrorKind::InvalidRequest
                .error(format!("unknown outage `{name}`: expected one of {}", names.join(", ")))
        })
    }
}
