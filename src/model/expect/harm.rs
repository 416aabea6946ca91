//! The one list of what can go wrong in a run. Findings, incidents, the clients' lines, the audit,
//! `allow` and `--harm` all take their names from this table.

use super::CheckId;
use crate::event::canonical::tagged_enum;

/// The names that a harm has besides its own.
struct Spellings {
    /// The name in `--harm`, if a client's line counts the harm.
    client: Option<&'static str>,
    /// The name that allows the harm, and stands for it in `allow`.
    allow: Option<&'static str>,
    /// The name of an earlier harm that allows this one too.
    allow_with: Option<&'static str>,
    /// The `kind` of a failure in JSON, if it differs from the name.
    failure: Option<&'static str>,
    /// The `kind` of an incident in JSON, if it differs from the name.
    incident: Option<&'static str>,
}

const NO_SPELLINGS: Spellings =
    Spellings { client: None, allow: None, allow_with: None, failure: None, incident: None };

/// Declares each harm with the tag that traces store, its name, its other spellings and its sentence.
macro_rules! harms {
    ($($tag:literal $variant:ident $name:literal [$($key:ident = $spelling:literal),*]
        $sentence:literal,)*) => {
        /// A kind of thing that can go wrong in a run, starting with the most harmful.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        #[non_exhaustive]
        pub enum Harm {
            $(#[doc = $sentence] $variant,)*
        }

        tagged_enum!(Harm { $($tag $variant),* });

        impl Harm {
            pub const ALL: &[Self] = &[$(Self::$variant),*];

            #[must_use]
            pub const fn name(self) -> &'static str {
                match self { $(Self::$variant => $name),* }
            }

            /// Returns a sentence without a period that describes the harm.
            #[must_use]
            pub const fn description(self) -> &'static str {
                match self { $(Self::$variant => $sentence),* }
            }

            const fn spellings(self) -> Spellings {
                match self {
                    $(Self::$variant => Spellings { $($key: Some($spelling),)* ..NO_SPELLINGS }),*
                }
            }
        }
    };
}

harms! {
    // Records are damaged.
    0 Lost "lost" [client = "lost", allow = "lost"]
        "An acknowledged record was lost",
    1 Dropped "dropped" [client = "dropped", allow_with = "lost"]
        "A record that was sent with acks=0 is missing",
    22 MissingOutput "missing-output" []
        "An application's input record has no output record",
    23 DeletedEarly "deleted-early" []
        "A record was deleted before its retention period had passed",
    2 Skipped "skipped" [client = "never-processed", allow = "skipped", failure = "skipped-records"]
        "A consumer moved past a record, or the record was removed, before it was processed",
    3 Duplicated "duplicated" [client = "duplicated", allow = "duplicates"]
        "A record was resent and stored twice",
    4 Reordered "reordered" [client = "reordered", allow = "reordered"]
        "A record was stored after a later record from the same producer",
    11 Scattered "scattered" [allow = "scattered"]
        "Records with the same key were stored in several partitions",
    5 Diverged "diverged" []
        "An in-sync replica lacks a committed record",
    6 Inconsistent "inconsistent" [incident = "violation"]
        "Another invariant of Kafka or a custom property does not hold",
    7 Reprocessed "reprocessed" [client = "reprocessed", allow = "reprocessed"]
        "A record was processed again, which can repeat its output (at-least-once processing)",
    24 UnexpectedOutput "unexpected-output" []
        "An application's output record has no input record",
    12 FailedSends "failed-sends" [client = "failed-sends"]
        "A send ended with an error, although its record may be stored",
    13 FailedCalls "failed-calls" [client = "failed-calls"]
        "A transactional call, an offset commit or a poll ended with an error",

    // Work is stuck or late.
    8 Stalled "stalled" [allow = "stuck", failure = "stuck"]
        "Work made no progress although every fault had ended",
    25 StalledWrites "stalled-writes" []
        "A producer received no acknowledgment for some time",
    26 StalledReads "stalled-reads" []
        "A consumer received no record for some time, although records were readable",
    14 Leaderless "leaderless" [allow = "leaderless", failure = "no-leader", incident = "no-leader"]
        "A partition had no leader at the end although its replicas were up",
    15 Open "open" [allow = "open", incident = "hanging-transaction"]
        "A transaction was neither committed nor aborted",
    27 Rebalances "rebalances" []
        "A group rebalanced for long or repeatedly",
    16 Wait "wait" [client = "wait"]
        "A client had work in a partition but made no progress there, apart from its normal start",
    17 Lag "lag" [client = "lag"]
        "A record waited for its consumer much longer than that consumer ever paused",
    18 Unread "unread" [client = "unfinished", allow = "unread"]
        "Records were left unread or uncommitted at the end",
    19 BeforeStart "before-start" [client = "before-start", allow_with = "skipped"]
        "A consumer did not process the records that preceded its start",
    9 ClientError "client-error" []
        "A client failed or stalled without any fault",

    // The cluster is unhealthy.
    28 NeverDeleted "never-deleted" []
        "Retention or compaction did not remove records that were due",
    29 NoController "no-controller" []
        "The cluster had no active controller",
    30 UnderReplicated "under-replicated" []
        "A replica stayed out of the ISR",
    31 TimestampsGoBack "timestamps-go-back" []
        "The timestamps in a log went back",
    32 Skew "skew" []
        "One partition received most of the records without a key",
    33 AbortedReads "aborted-reads" []
        "A consumer received records whose transaction was aborted",

    // The run did not test what it describes.
    20 Unused "unused" [allow = "unused"]
        "A fault never fired or had no target, or an admin command was rejected or named no client",
    34 FaultNotFired "fault-not-fired" [allow_with = "unused"]
        "A fault never fired, or fired when it could not affect the application",
    35 FaultMissed "fault-missed" [allow_with = "unused"]
        "The target of a fault matched no process",
    36 UnknownGroup "unknown-group" [allow_with = "unused"]
        "A fault names a consumer group that no client used",
    37 UnknownClient "unknown-client" [allow_with = "unused"]
        "A quota names a client or a user that the scenario does not have",
    38 AdminRejected "admin-rejected" [allow_with = "unused"]
        "The cluster rejected an admin command of the scenario",
    21 Idle "idle" [allow = "idle"]
        "A client neither produced nor consumed a record",
    39 NothingTested "nothing-tested" [allow_with = "idle"]
        "The run did not exercise the property under test, or had no record",
    40 MissingViolation "missing-violation" []
        "A violation that the scenario expects did not occur",
    41 ServiceWithoutFunction "service-without-function" []
        "The scenario declares a service for which the test provides no function",
    42 UndeclaredService "undeclared-service" []
        "The test has a function for an undeclared service, while faults target another service",
    43 Undecided "undecided" []
        "The run cannot decide a property, for example because a partition has no live replica",
    10 Unmet "unmet" []
        "The run did not do or test something else that was asked",
    44 Blocked "blocked" []
        "A fault that never ends blocks some work, so the run cannot show that it would recover",
    45 MissingEvidence "missing-evidence" []
        "A run of a search lacks the evidence for a guarantee",
    46 WrongCount "wrong-count" []
        "A counter or a topic's record count differs from its expected value",
    47 UnknownTopic "unknown-topic" []
        "A topic that the scenario or the test names does not exist",
    48 Incomplete "incomplete" []
        "Only a part of the run or of the search could be evaluated",
    49 ReplayDiverged "replay-diverged" []
        "A replayed session produced different events than its recording",

    // An application did not meet a requirement of its test.
    50 DuplicateOutput "duplicate-output" []
        "An input record has more than one output record",
    51 WrongValues "wrong-values" []
        "The values of an output differ from the expected values",
    52 TooLow "too-low" []
        "A final value or a total is lower than without faults",
    53 TooHigh "too-high" []
        "A final value or a total is higher than without faults",
    54 Restarted "restarted" []
        "A value that only grows without faults went back and stayed too low",
    55 Overwritten "overwritten" []
        "The expected final value was followed by an earlier value",
    56 WrongState "wrong-state" []
        "The final state of a service's dependency, such as a database, failed the test's check",
    57 TooSlow "too-slow" []
        "A write or a record waited longer than the test allows",
    58 ServiceStuck "service-stuck" []
        "A service blocked its thread without yielding to the simulator",
    59 ServicePanicked "service-panicked" []
        "A service or one of its tasks panicked",
    60 ServiceError "service-error" []
        "A service returned an error",
    61 ApplicationFailed "application-failed" []
        "The application under test exited with an error, timed out or was interrupted",
}

impl Harm {
    /// The names that `allow` accepts.
    pub const ALLOW_NAMES: [&str; 12] = {
        let mut names = [""; 12];
        let mut count = 0;
        let mut rest = Self::ALL;
        while let [harm, later @ ..] = rest {
            if let Some(name) = harm.spellings().allow
                && let [next, ..] = names.split_at_mut(count).1
            {
                *next = name;
                count += 1;
            }
            rest = later;
        }
        assert!(count == names.len());
        names
    };

    /// Returns the name in `--harm`, or `None` if no client's line counts this harm.
    #[must_use]
    pub fn client_name(self) -> Option<&'static str> {
        self.spellings().client
    }

    /// Returns the name with which a user allows this harm, if that is possible.
    #[must_use]
    pub fn allow_name(self) -> Option<&'static str> {
        let spellings = self.spellings();
        spellings.allow.or(spellings.allow_with)
    }

    /// Returns the `kind` of a failure in JSON.
    #[must_use]
    pub fn failure_name(self) -> &'static str {
        self.spellings().failure.unwrap_or(self.name())
    }

    /// Returns the `kind` of an incident in JSON.
    #[must_use]
    pub fn incident_name(self) -> &'static str {
        self.spellings().incident.unwrap_or(self.name())
    }

    /// Returns the harm that a name in `allow` stands for.
    #[must_use]
    pub fn from_allow_name(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|harm| harm.spellings().allow == Some(name))
    }

    /// Like [`Harm::from_allow_name`], but also accepts the names in stored verdicts and in scenarios
    /// of earlier editions.
    #[must_use]
    pub fn from_stored_name(name: &str) -> Option<Self> {
        match name {
            "doubled" => Some(Self::Duplicated),
            "again" => Some(Self::Reprocessed),
            "disorder" => Some(Self::Reordered),
            _ => Self::from_allow_name(name),
        }
    }

    /// Returns the harm that a user must allow to accept this one, such as `Lost` for `Dropped`.
    #[must_use]
    pub fn allowed_as(self) -> Option<Self> {
        Self::from_allow_name(self.allow_name()?)
    }

    /// Returns the harm that a violation of a built-in or custom check shows.
    #[must_use]
    pub fn from_check(name: &str) -> Self {
        CheckId::from_name(name).map_or(Self::Inconsistent, CheckId::harm)
    }

    /// Returns whether the harm damages records, which fails a run unless the user allows it.
    #[must_use]
    pub fn is_damage(self) -> bool {
        (self <= Self::Scattered && self.allow_name().is_some()) || self == Self::BeforeStart
    }

    /// Returns whether the harm is relative to what a scenario or a test asks for.
    #[must_use]
    pub fn is_unmet(self) -> bool {
        self >= Self::Unused || matches!(self, Self::MissingOutput | Self::UnexpectedOutput)
    }

    /// Returns whether the harm shows that a run did not test what it describes.
    #[must_use]
    pub fn is_untested(self) -> bool {
        (Self::Unused..=Self::ReplayDiverged).contains(&self)
    }

    /// Returns whether the test itself is wrong. Shrinking such a failure would only produce a
    /// scenario that tests even less.
    #[must_use]
    pub fn is_error_in_test(self) -> bool {
        (Self::Unused..=Self::Undecided).contains(&self)
    }

    /// Returns whether an amount of this harm is a time in microseconds instead of a count.
    #[must_use]
    pub fn is_time(self) -> bool {
        (Self::StalledWrites..=Self::Lag).contains(&self)
            || matches!(self, Self::NoController | Self::UnderReplicated)
    }

    /// Returns whether the harm concerns the records of a client, instead of a delay or the health
    /// of the cluster.
    #[must_use]
    pub fn concerns_records(self) -> bool {
        self <= Self::FailedCalls || self == Self::Unread
    }

    /// Returns whether the scenario may well intend this result, as with a consumer that starts at
    /// the end of the log or that is shut down.
    #[must_use]
    pub fn is_minor(self) -> bool {
        matches!(self, Self::Unread | Self::BeforeStart)
    }
}
