//! The kinds of problems that a test can accept.

/// A kind of problem that does not fail a run if the run allows it.
///
/// The `allow` key in a scenario's `[expect]` table, `tribunal test --allow` and
/// `ServiceTrial::allow` all use these names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Allowance {
    Lost,
    Duplicates,
    Reprocessed,
    Reordered,
    Scattered,
    Unread,
    Skipped,
    Open,
    Unused,
    Idle,
    Leaderless,
}

impl Allowance {
    /// Every kind of problem, in the order of the documentation.
    pub const ALL: [Self; 11] = [
        Self::Lost,
        Self::Duplicates,
        Self::Reprocessed,
        Self::Reordered,
        Self::Scattered,
        Self::Unread,
        Self::Skipped,
        Self::Open,
        Self::Unused,
        Self::Idle,
        Self::Leaderless,
    ];

    /// The names of [`Allowance::ALL`].
    pub const NAMES: [&'static str; 11] = [
        "lost",
        "duplicates",
        "reprocessed",
        "reordered",
        "scattered",
        "unread",
        "skipped",
        "open",
        "unused",
        "idle",
        "leaderless",
    ];

    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.name() == name)
    }

    /// Like [`Allowance::from_name`], for a name in a file that an earlier release has stored.
    #[must_use]
    pub fn from_stored_name(name: &str) -> Option<Self> {
        match name {
            "doubled" => Some(Self::Duplicates),
            "again" => Some(Self::Reprocessed),
            "disorder" => Some(Self::Reordered),
            _ => Self::from_name(name),
        }
    }

    #[must_use]
    pub fn name(self) -> &'static str {
        Self::NAMES.get(self as usize).expect("every kind of problem has a name")
    }

    /// Returns a one-sentence description of the problem.
    #[must_use]
    pub fn description(self) -> &'static str {
        match self {
            Self::Lost => "An acknowledged record of an application was lost",
            Self::Duplicates => "A record of an application was resent and stored twice",
            Self::Reprocessed => {
                "An input record produced several output records (at-least-once processing)"
            }
            Self::Reordered => "A record was stored after a later record from the same producer",
            Self::Scattered => "Records with the same key were stored in several partitions",
            Self::Unread => "A consumer group had not committed all records by the end of the test",
            Self::Skipped => {
                "A consumer group never received records, because of retention, an offset reset or \
                 a recreated topic"
            }
            Self::Open => "A transaction was neither committed nor aborted",
            Self::Unused => {
                "A fault never fired or had no target, or an admin command was rejected or named \
                 no client"
            }
            Self::Idle => "An application or a service neither produced nor consumed a record",
            Self::Leaderless => {
                "A partition had no leader at the end although its replicas were up"
            }
        }
    }
}
