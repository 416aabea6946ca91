//! Decides whether a run passed.
//!
//! Every front end gets its result from a [`Verdict`]: `run`, `explore`, `merge`, `test`, `check`,
//! `replay`, `learn`, services, `Served` and the `testing` module. The front ends only collect the
//! evidence and print the verdict, so they cannot disagree.
//!
//! Invariant: a run passes only if it tested what its scenario describes. A fault that never fired
//! is therefore a failure, like a violated check.
//!
//! | module | rules |
//! |---|---|
//! | `scenario` | the checks and counts in `[expect]`, the scenario's topics and its services |
//! | `expectation` | the requirements and predictions that apply after `--set` or `--fault` |
//! | `faults` | faults that tested nothing |
//! | `admin` | admin commands that were rejected or that name no client |
//! | `records` | skipped records, partitions without a leader and expired tokens |
//! | `recovery` | work that was stuck or unfinished after the recovery phase |
//! | `guarantees` | required guarantees that lack evidence |
//! | `applications` | the records of external applications and services, and the [`Requirements`] of their tests |
//! | `test_gaps` | signs that a run tested less than its author intended |
//! | `findings` | the ordered list of everything that these rules and the checks report |
//! | `known_bugs` | known Kafka bugs that harmed a client |
//! | `conclusion` | the last line of a result |
//! | `others` | searches, replayed sessions and Jepsen histories |

mod admin;
mod applications;
mod conclusion;
mod differences;
pub(crate) mod expectation;
mod faults;
mod findings;
pub(crate) mod guarantees;
mod hidden_gaps;
mod known_bugs;
mod others;
mod outcome;
mod properties;
mod reason;
mod records;
mod recovery;
mod requirements;
mod scenario;
mod stored;
mod test_gaps;

use std::fmt;

use crate::check::{ClientSummary, Impact, RecordAccount, Violation};
use crate::event::Names;
use crate::event::keys::escaped;
pub(crate) use conclusion::describe_failure;
use conclusion::lost_clause;

pub use crate::scenario::Allowance;
pub use applications::ApplicationEvidence;
#[doc(hidden)]
pub use differences::{DifferenceKind, OutputDifference};
pub use expectation::is_binding;
pub use findings::{Finding, Standing};
#[doc(hidden)]
pub use known_bugs::HarmfulBugs;
pub use reason::{FailureKind, FailureReason, RULES};
pub use recovery::{Recovery, RecoveryStatus};
pub use requirements::{Requirement, Requirements};
pub use scenario::{RunEvidence, ServiceCode};

/// The overall result of a [`Verdict`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum VerdictStatus {
    Passed,
    Failed,
    /// The run did not pass, but it contradicts no stated expectation. Commands exit with status 3.
    NoVerdict,
}

impl VerdictStatus {
    /// Returns the word that starts the result line.
    #[must_use]
    pub fn label(self) -> &'static str {
        match self {
            Self::Passed => "PASSED",
            Self::Failed => "FAILED",
            Self::NoVerdict => "NO VERDICT",
        }
    }

    /// Returns the status as it appears in JSON.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Passed => "passed",
            Self::Failed => "failed",
            Self::NoVerdict => "no-verdict",
        }
    }
}

/// The result of a run, a test or a search: what failed, what deserves attention and what was not
/// tested.
///
/// ```
/// use tribunal::{Duration, FailureKind, Scenario};
///
/// // The run ends before the fault is due, so the run says nothing about a crash.
/// let scenario = Scenario::builder("outage")
///     .duration(Duration::from_secs(2))
///     .topic("orders", |topic| topic)
///     .producer("shop", "orders", |producer| producer.records_per_second(10))
///     .toml(r#"faults = [{ after = "1000 records in orders", crash = "b1" }]"#)
///     .build()?;
/// let verdict = tribunal::run(&scenario, 1).verdict;
/// assert!(!verdict.is_passed());
/// assert_eq!(verdict.failures[0].kind, FailureKind::FaultNotFired);
/// # Ok::<(), tribunal::ScenarioError>(())
/// ```
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Verdict {
    /// The reasons why the run did not pass, starting with the most important.
    pub failures: Vec<FailureReason>,
    /// The problems that occurred but that the test allows.
    pub allowed: Vec<FailureReason>,
    /// Facts that do not fail the run but may be errors, such as a setting that has no effect.
    pub warnings: Vec<String>,
    /// The settings that Kafka rejects, and that the scenario accepts with `invalid-settings`.
    /// [`Verdict::strict`] accepts these warnings.
    #[doc(hidden)]
    pub invalid_settings: Vec<String>,
    /// The parts of the test that the run did not exercise or that cannot be evaluated.
    pub not_tested: Vec<String>,
    /// The signs that the run tested less than intended, such as a consumer that stopped early. If
    /// a run has doubts but no failure, the result is `NO VERDICT`.
    pub doubts: Vec<String>,
    /// The kinds of problems that a test can allow to dismiss the doubts.
    doubt_kinds: Vec<Allowance>,
    /// The result of the recovery phase.
    pub recovery: Recovery,
    pub(in crate::trial) guarantees: super::guarantee_totals::GuaranteeTotals,
    /// The outcome of the records, if the verdict is that of a run or a trace.
    pub records: Option<RecordAccount>,
    /// The label that replaces `PASSED` because work is stuck.
    stall_label: Option<&'static str>,
    /// Whether a doubt concerns work that was not done.
    pub(super) is_unrecovered: bool,
    /// The results of the optional [`Requirements`] of an application test.
    pub requirements: Vec<Requirement>,
    /// The records that an application test expects, or `None` for any other run.
    pub(super) expected_records: Option<requirements::ExpectedRecords>,
    /// The number of acknowledged records that were lost, whether or not a guarantee covers them.
    pub lost_records: u64,
    /// The number of acknowledged records that consumer groups skipped after they had started.
    pub skipped_records: u64,
    /// The number of duplicate records in the logs, whether or not a guarantee covers them.
    pub duplicate_records: u64,
    /// Whether the run ended one second after its random faults (`tail = "short"`).
    pub skips_tail: bool,
    /// Every distinct violation of a built-in check, including the excused and the expected
    /// violations.
    pub violations: Vec<Violation>,
    /// The checks that the expectation names, for which no excuse applies.
    listed_checks: std::collections::BTreeSet<String>,
    /// The checks that the scenario expects to be violated.
    expected_checks: Vec<String>,
    /// The lost, skipped and reprocessed records, before any check or rule has classified them.
    damage: Vec<Finding>,
    /// What the violated properties have reported.
    pub(super) evidence: Vec<crate::check::Evidence>,
    /// Whether the verdict is that of a test, which has not evaluated `violations`.
    is_stored: bool,
    /// The known bugs that have harmed a client, if the verdict is that of a search.
    bugs_of_search: HarmfulBugs,
    /// Whether [`Verdict::strict`] has been applied.
    is_strict: bool,
    /// The label that replaces `PASSED` because records were lost.
    loss_label: Option<&'static str>,
    /// The names of the run's topics and processes, which the subjects of the violations refer to.
    pub names: Names,
    /// The clauses that the conclusion lists if the run passed. Without any, it describes the impact.
    confirmed: Vec<String>,
    /// The clauses that the conclusion adds if the run did not pass, because they name a likely
    /// cause.
    causes: Vec<String>,
    /// The name of the scenario, as it appears in the conclusion.
    subject: String,
    /// A clause that explains why the failures that are not binding do not fail the run.
    pub(super) non_fatal_reason: String,
    /// What the scenario must add, if the run has tested too little.
    advice: Option<String>,
    /// Whether the run is the replay of a session that lost records. Only the test that recorded
    /// the session knows whether that loss is allowed.
    is_replayed_loss: bool,
    /// The check or rule whose finding a replay command names.
    followed_check: Option<&'static str>,
}

impl Verdict {
    #[must_use]
    pub fn status(&self) -> VerdictStatus {
        match self.findings().first().map(|finding| finding.standing) {
            Some(Standing::Fails) => VerdictStatus::Failed,
            Some(Standing::Undecided) => VerdictStatus::NoVerdict,
            _ if self.is_replayed_loss => VerdictStatus::NoVerdict,
            _ => VerdictStatus::Passed,
        }
    }

    /// Returns what the run did to each client, whether or not a guarantee covers that harm. The
    /// result is empty for the verdict of a search.
    #[must_use]
    pub fn impact(&self) -> &Impact {
        &self.recovery.impact
    }

    #[must_use]
    pub fn is_passed(&self) -> bool {
        self.status() == VerdictStatus::Passed
    }

    /// Returns whether the run met its expectation, or `None` if no expectation applies to its
    /// result. This value is `met` in JSON output. Unlike [`Verdict::is_passed`], it ignores the
    /// [doubts](Verdict::doubts).
    #[must_use]
    pub fn met(&self) -> Option<bool> {
        let is_met = self.failures.is_empty() && !self.is_replayed_loss;
        (is_met || self.status() == VerdictStatus::Failed).then_some(is_met)
    }

    /// Returns the warnings to display, which include those about invalid settings.
    #[doc(hidden)]
    pub fn all_warnings(&self) -> impl Iterator<Item = &String> {
        self.warnings.iter().chain(&self.invalid_settings)
    }

    /// Adds a failure that only the front end can observe, such as an application that exited with
    /// an error. The failure is listed first.
    pub fn fail_first(&mut self, failure: FailureReason) {
        self.failures.insert(0, failure);
    }

    /// Moves the failures of the allowed kinds to [`Verdict::allowed`].
    pub fn allow(&mut self, allowances: &[Allowance]) {
        let is_allowed = |failure: &mut FailureReason| {
            failure.allowance().is_some_and(|kind| allowances.contains(&kind))
        };
        self.allowed.extend(self.failures.extract_if(.., is_allowed));
    }
}

impl fmt::Display for Verdict {
    /// Writes the conclusion, followed by one line for each failure, each warning and each part
    /// that was not tested.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.conclusion())?;
        // A problem is labeled with the name that allows it, because some checks keep a former name
        // for programs.
        let label = |failure: &FailureReason| {
            Allowance::from_stored_name(failure.check).map_or(failure.check, Allowance::name)
        };
        let failures = self.failures.iter().map(|failure| (label(failure), &failure.detail));
        let warnings = self.all_warnings().map(|text| ("warning", text));
        let mut lines =
            failures.chain(warnings).chain(self.not_tested.iter().map(|text| ("not tested", text)));
        lines.try_for_each(|(label, text)| write!(f, "\n  {label}: {}", escaped(text.as_bytes())))
    }
}

/// Returns a clause such as `2 acknowledged records were lost`, or `None` if no record was lost.
#[must_use]
pub fn lost_records(client_summary: &ClientSummary) -> Option<String> {
    lost_clause(client_summary.lost_records())
}
