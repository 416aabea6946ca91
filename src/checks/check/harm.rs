//! The one list of what can go wrong in a run. Findings, the clients' lines, `allow` and `--harm`
//! all take their names from this table.

/// Declares each harm as `Variant name / name in a client's line / name in "allow"`. A harm lacks the
/// second name if no client's line counts it, and the third if it cannot be allowed.
macro_rules! harms {
    ($($variant:ident $name:literal / $counted:tt / $allowed:tt $sentence:literal,)*) => {
        /// A kind of thing that can go wrong in a run, starting with the most harmful.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        #[non_exhaustive]
        pub enum Harm {
            $(#[doc = $sentence] $variant,)*
        }

        impl Harm {
            pub const ALL: &[Self] = &[$(Self::$variant),*];

            /// Returns the name in a finding.
            #[must_use]
            pub const fn name(self) -> &'static str {
                match self { $(Self::$variant => $name),* }
            }

            /// Returns the name in `--harm`, or `None` if no client's line counts this harm.
            #[must_use]
            pub const fn client_name(self) -> Option<&'static str> {
                match self { $(Self::$variant => harms!(@optional $counted)),* }
            }

            /// Returns the name with which a user allows this harm, if that is possible.
            #[must_use]
            pub const fn allow_name(self) -> Option<&'static str> {
                match self { $(Self::$variant => harms!(@optional $allowed)),* }
            }

            /// Returns a sentence without a period that describes the harm.
            #[must_use]
            pub const fn description(self) -> &'static str {
                match self { $(Self::$variant => $sentence),* }
            }
        }
    };
    (@optional _) => { None };
    (@optional $name:literal) => { Some($name) };
}

harms! {
    Lost "lost" / "lost" / "lost"
        "An acknowledged record was lost",
    Dropped "dropped" / "dropped" / "lost"
        "A record that was sent with acks=0 is missing",
    Skipped "skipped" / "never-processed" / "skipped"
        "A consumer moved past a record, or the record was removed, before it was processed",
    Duplicated "duplicated" / "duplicated" / "duplicates"
        "A record was resent and stored twice",
    Reordered "reordered" / "reordered" / "reordered"
        "A record was stored after a later record from the same producer",
    Scattered "scattered" / _ / "scattered"
        "Records with the same key were stored in several partitions",
    Diverged "diverged" / _ / _
        "An in-sync replica lacks a committed record",
    Inconsistent "inconsistent" / _ / _
        "Another invariant of Kafka or a custom property does not hold",
    FailedSends "failed-sends" / "failed-sends" / _
        "A send ended with an error, although its record may be stored",
    FailedCalls "failed-calls" / "failed-calls" / _
        "A transactional call, an offset commit or a poll ended with an error",
    Reprocessed "reprocessed" / "reprocessed" / "reprocessed"
        "A record was processed again, which can repeat its output (at-least-once processing)",
    Stalled "stalled" / _ / "stuck"
        "Work made no progress although every fault had ended",
    Leaderless "leaderless" / _ / "leaderless"
        "A partition had no leader at the end although its replicas were up",
    Open "open" / _ / "open"
        "A transaction was neither committed nor aborted",
    Wait "wait" / "wait" / _
        "A client had work in a partition but made no progress there, apart from its normal start",
    Lag "lag" / "lag" / _
        "A record waited for its consumer much longer than that consumer ever paused",
    Unread "unread" / "unfinished" / "unread"
        "Records were left unread or uncommitted at the end",
    BeforeStart "before-start" / "before-start" / "skipped"
        "A consumer did not process the records that preceded its start",
    ClientError "client-error" / _ / _
        "A client failed or stalled without any fault",
    Unused "unused" / _ / "unused"
        "A fault never fired or had no target, or an admin command was rejected or named no client",
    Idle "idle" / _ / "idle"
        "A client neither produced nor consumed a record",
    Unmet "unmet" / _ / _
        "The run did not do or test something else that was asked",
}

impl Harm {
    /// The names that `allow` accepts.
    pub const ALLOW_NAMES: [&str; 12] = {
        let mut names = [""; 12];
        let (mut count, mut rest) = (0, Self::ALL);
        while let [harm, later @ ..] = rest {
            // These two harms are allowed together with an earlier one.
            if let Some(name) = harm.allow_name()
                && !matches!(harm, Self::Dropped | Self::BeforeStart)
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

    /// Returns the harm that a name in `allow` stands for.
    #[must_use]
    pub fn from_allow_name(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|harm| harm.allow_name() == Some(name))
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
        super::CheckId::from_name(name).map_or(Self::Inconsistent, super::CheckId::harm)
    }

    /// Returns whether the harm damages records, which fails a run unless the user allows it.
    #[must_use]
    pub fn is_damage(self) -> bool {
        self <= Self::Scattered || self == Self::BeforeStart
    }

    /// Returns whether the harm is a flaw of the test instead of the system under test.
    #[must_use]
    pub fn is_untested(self) -> bool {
        self >= Self::Unused
    }

    /// Returns whether an amount of this harm is a time in microseconds instead of a count.
    #[must_use]
    pub fn is_time(self) -> bool {
        matches!(self, Self::Wait | Self::Lag)
    }

    /// Returns whether the scenario may well intend this result, as with a consumer that starts at
    /// the end of the log or that is shut down.
    #[must_use]
    pub fn is_minor(self) -> bool {
        matches!(self, Self::Unread | Self::BeforeStart)
    }
}
