//! The guarantees that a scenario or a test can require, each with the evidence that a pass needs.

use std::fmt;

use super::CheckId;
use crate::event::canonical::tagged_enum;
use crate::time::Duration;

/// The longest time that a run skips to get evidence.
pub const EVIDENCE_WAIT_MAX: Duration = Duration::from_secs(366 * 86_400);

/// A value that narrows a guarantee.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Parameter {
    Topic,
    Group,
    Output,
    Period,
}

impl Parameter {
    #[must_use]
    pub fn key(self) -> &'static str {
        match self {
            Self::Topic => "topic",
            Self::Group => "group",
            Self::Output => "output",
            Self::Period => "period",
        }
    }
}

/// The kind of event in which a guarantee is most likely to break.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stress {
    LeaderChange,
    Retry,
    /// A consumer resumes a partition after a restart or a rebalance.
    Resumption,
    /// A consumer reads past an aborted record.
    Abort,
    /// Retention or compaction runs, which needs no fault.
    Cleanup,
}

pub struct GuaranteeInfo {
    /// The name that a failure shows.
    pub name: &'static str,
    /// Another name, which the constructor of the property has.
    pub alias: Option<&'static str>,
    /// The built-in check for the part of the guarantee that a configuration provides.
    pub check: Option<CheckId>,
    pub sentence: &'static str,
    /// A clause that says what a violation means.
    pub failure: &'static str,
    pub parameters: &'static [Parameter],
    /// The noun for what the guarantee examines.
    pub case: &'static str,
    pub stress: Stress,
}

macro_rules! guarantees {
    ($($variant:ident $info:expr,)*) => {
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Guarantee { $($variant),* }

        impl Guarantee {
            pub const ALL: &[Self] = &[$(Self::$variant),*];

            #[must_use]
            pub const fn info(self) -> GuaranteeInfo {
                match self { $(Self::$variant => $info),* }
            }
        }
    };
}

guarantees! {
    AcknowledgedRecordsSurvive GuaranteeInfo {
        name: "acknowledged-records-survive",
        alias: None,
        check: Some(CheckId::AnyAckDurable),
        sentence: "No acknowledged record is lost in a failure.",
        failure: "an acknowledged record was lost",
        parameters: &[Parameter::Topic],
        case: "record",
        stress: Stress::LeaderChange,
    },
    StoredOnce GuaranteeInfo {
        name: "stored-once",
        alias: None,
        check: Some(CheckId::NoDuplicates),
        sentence: "No send is stored twice.",
        failure: "a record was stored twice",
        parameters: &[Parameter::Topic],
        case: "record",
        stress: Stress::Retry,
    },
    OrderPerKey GuaranteeInfo {
        name: "order-per-key",
        alias: None,
        check: None,
        sentence: "One producer's records with one key stay in order.",
        failure: "the records of a key were stored out of order",
        parameters: &[Parameter::Topic],
        case: "record",
        stress: Stress::Retry,
    },
    AtLeastOnce GuaranteeInfo {
        name: "at-least-once",
        alias: None,
        check: Some(CheckId::ProcessedAtLeastOnce),
        sentence: "A group processes every acknowledged record.",
        failure: "an acknowledged record was never processed",
        parameters: &[Parameter::Topic, Parameter::Group],
        case: "record",
        stress: Stress::Resumption,
    },
    AtMostOnce GuaranteeInfo {
        name: "at-most-once",
        alias: None,
        check: Some(CheckId::ProcessedAtMostOnce),
        sentence: "A group processes no record twice.",
        failure: "a record was processed twice",
        parameters: &[Parameter::Topic, Parameter::Group],
        case: "record",
        stress: Stress::Resumption,
    },
    OutputExactlyOnce GuaranteeInfo {
        name: "output-exactly-once",
        alias: None,
        check: Some(CheckId::ExactlyOnce),
        sentence: "Each input record has exactly one output record.",
        failure: "the output does not match the input",
        parameters: &[Parameter::Topic, Parameter::Output],
        case: "record",
        stress: Stress::Resumption,
    },
    CommitsNeverGoBack GuaranteeInfo {
        name: "commits-never-go-back",
        alias: None,
        check: None,
        sentence: "No commit lowers a group's committed offset.",
        failure: "a commit moved a group's offset back",
        parameters: &[Parameter::Group],
        case: "commit",
        stress: Stress::Resumption,
    },
    LatestValueSurvives GuaranteeInfo {
        name: "latest-value-survives",
        alias: None,
        check: None,
        sentence: "A new consumer finds the latest value of each key.",
        failure: "the latest value of a key did not survive",
        parameters: &[Parameter::Topic],
        case: "key",
        stress: Stress::Cleanup,
    },
    NothingDeletedEarly GuaranteeInfo {
        name: "nothing-deleted-early",
        alias: None,
        check: None,
        sentence: "No record is deleted before retention.ms has passed.",
        failure: "a record was deleted before retention.ms had passed",
        parameters: &[Parameter::Topic],
        case: "record",
        stress: Stress::Cleanup,
    },
    Retained GuaranteeInfo {
        name: "retained",
        alias: Some("retained-for"),
        check: None,
        sentence: "Every acknowledged record is kept for a period.",
        failure: "a record was removed before the required period had passed",
        parameters: &[Parameter::Period, Parameter::Topic],
        case: "record",
        stress: Stress::Cleanup,
    },
    NoAbortedRecords GuaranteeInfo {
        name: "no-aborted-records",
        alias: None,
        check: Some(CheckId::ReadCommitted),
        sentence: "A group processes no record of an aborted transaction.",
        failure: "an aborted record was processed",
        parameters: &[Parameter::Topic, Parameter::Group],
        case: "record",
        stress: Stress::Abort,
    },
}

tagged_enum!(Guarantee {
    0 AcknowledgedRecordsSurvive, 1 StoredOnce, 2 OrderPerKey, 3 AtLeastOnce, 4 AtMostOnce,
    5 OutputExactlyOnce, 6 CommitsNeverGoBack, 7 LatestValueSurvives, 8 NothingDeletedEarly,
    9 Retained, 10 NoAbortedRecords
});

/// Returns a clause that says what the violation of a check or a guarantee means. The name of a
/// custom check is the user's own word, so the clause repeats it.
#[must_use]
pub fn describe_violation(check: &str) -> String {
    let required = Guarantee::from_name(check).map(|guarantee| guarantee.info().failure);
    match CheckId::from_name(check).map(CheckId::failure).or(required) {
        Some(clause) => clause.to_owned(),
        None => format!("the check {check} was violated"),
    }
}

impl Guarantee {
    #[must_use]
    pub const fn name(self) -> &'static str {
        self.info().name
    }

    /// Returns the guarantee whose failures have this name.
    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|guarantee| guarantee.name() == name)
    }

    /// Returns every name under which the guarantee can be required.
    pub fn names(self) -> impl Iterator<Item = &'static str> {
        let info = self.info();
        [Some(info.name), info.alias, info.check.map(CheckId::name)].into_iter().flatten()
    }
}

/// A guarantee with its subject. A parameter that is `None` selects everything that applies. The
/// value displays in the syntax of `--require`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RequiredGuarantee {
    pub guarantee: Guarantee,
    /// The name that a failure shows, which a Rust test can replace.
    pub name: &'static str,
    pub topic: Option<String>,
    /// A group, or a consumer without a group.
    pub group: Option<String>,
    pub output: Option<String>,
    pub period: Option<Duration>,
}

impl RequiredGuarantee {
    #[must_use]
    pub fn new(guarantee: Guarantee) -> Self {
        Self {
            guarantee,
            name: guarantee.name(),
            topic: None,
            group: None,
            output: None,
            period: None,
        }
    }
}

impl fmt::Display for RequiredGuarantee {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.guarantee.name())?;
        for parameter in self.guarantee.info().parameters {
            let value = match parameter {
                Parameter::Topic => self.topic.clone(),
                Parameter::Group => self.group.clone(),
                Parameter::Output => self.output.clone(),
                Parameter::Period => self.period.map(period_text),
            };
            value.iter().try_for_each(|value| write!(f, ",{}={value}", parameter.key()))?;
        }
        Ok(())
    }
}

/// Formats a period exactly, in the largest unit that divides it.
#[must_use]
pub fn period_text(period: Duration) -> String {
    let units = [("d", 86_400_000), ("h", 3_600_000), ("min", 60_000), ("s", 1_000), ("ms", 1)];
    match units.into_iter().find(|(_, millis)| period.0.is_multiple_of(millis * 1_000)) {
        Some((unit, millis)) => format!("{}{unit}", period.as_millis() / millis),
        None => format!("{}us", period.0),
    }
}
