//! Decides whether a run passed.
//!
//! Every front end gets its result from a [`Verdict`]: `run`, `explore`, `merge`, `test`, `check`,
//! `replay`, `learn`, services, `Served` and the `testing` module. The front ends only collect the
//! evidence and print the verdict, so they cannot disagree.
//!
//! Detectors report each thing that went wrong as a [`Finding`], whatever the user expects. The
//! policy then gives each finding its [`Standing`], and the worst standing is the result.
//!
//! Invariant: a run passes only if it tested what its scenario describes, and if the user has
//! allowed all damage to its records.
//!
//! | module | job |
//! |---|---|
//! | `policy`, `expectation` | decide the standing of a finding, by the scenario's keys and options |
//! | `scenario` | detects violated checks, wrong predictions, and missing topics and services |
//! | `damage` | detects lost, skipped, duplicated and reordered records |
//! | `recovery` | detects work that was stuck or unfinished after the recovery phase |
//! | `faults`, `admin`, `test_gaps` | detect that a run tested less than its author intended |
//! | `guarantees` | detects required guarantees that lack evidence |
//! | `applications` | evaluates external applications and services, and their [`Requirements`] |
//! | `others` | evaluates searches and Jepsen histories |
//! | `grouping` | combines the findings that show the same damage |
//! | `known_bugs` | finds the known Kafka bugs that harmed a client |
//! | `conclusion` | writes the last line of a result |

mod admin;
mod applications;
mod conclusion;
mod damage;
mod differences;
pub(crate) mod expectation;
mod faults;
mod finding;
mod grouping;
pub(crate) mod guarantees;
mod hidden_gaps;
mod key;
mod known_bugs;
mod others;
mod outcome;
mod policy;
mod properties;
pub(crate) mod recording;
mod recovery;
mod requirements;
mod scenario;
mod stored;
mod test_gaps;

use std::fmt;

use crate::check::{Harm, Impact, RecordAccount, Violation};
use crate::event::Names;
use crate::event::keys::escaped;
use crate::sorted::StableSort;
use crate::time::Duration;
pub(crate) use conclusion::describe_failure;
use conclusion::lost_clause;
use policy::{Policy, Selector};

pub use applications::ApplicationEvidence;
#[doc(hidden)]
pub use differences::OutputDifference;
pub use finding::{Finding, Standing};
pub use key::{FailureKey, RULES};
#[doc(hidden)]
pub use known_bugs::HarmfulBugs;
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
/// use tribunal::{Duration, Harm, Scenario};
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
/// assert_eq!(verdict.failures()[0].harm, Harm::FaultNotFired);
/// # Ok::<(), tribunal::ScenarioError>(())
/// ```
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Verdict {
    /// What each detector has reported, before the reports of the same damage are combined.
    detected: Vec<Finding>,
    policy: Policy,
    /// Facts that do not fail the run but may be errors, such as a setting that has no effect.
    pub warnings: Vec<String>,
    /// The settings that Kafka rejects, and that the scenario accepts with `invalid-settings`.
    /// [`Verdict::strict`] accepts these warnings.
    #[doc(hidden)]
    pub invalid_settings: Vec<String>,
    /// The parts of the test that the run did not exercise or that cannot be evaluated.
    pub not_tested: Vec<String>,
    /// The result of the recovery phase.
    pub recovery: Recovery,
    pub(in crate::trial) guarantees: super::guarantee_totals::GuaranteeTotals,
    /// The outcome of the records, if the verdict is that of a run or a trace.
    pub records: Option<RecordAccount>,
    /// The results of the optional [`Requirements`] of an application test.
    pub requirements: Vec<Requirement>,
    /// The records that an application test expects, or `None` for any other run.
    pub(super) expected_records: Option<requirements::ExpectedRecords>,
    /// The number of acknowledged records that were lost, whether or not a guarantee covers them.
    pub lost_records: u64,
    /// Whether the run ended one second after its random faults (`tail = "short"`).
    pub skips_tail: bool,
    /// Every distinct violation of a built-in check, including the excused and the expected
    /// violations.
    pub violations: Vec<Violation>,
    /// What the violated properties have reported.
    pub(super) evidence: Vec<crate::check::Evidence>,
    /// Whether the verdict is that of a test, which has not evaluated `violations`.
    is_stored: bool,
    /// The known bugs that have harmed a client, if the verdict is that of a search.
    bugs_of_search: HarmfulBugs,
    /// The names of the run's topics and processes, which the subjects of the violations refer to.
    pub names: Names,
    /// The clauses that the conclusion lists if the run passed. Without any, it describes the impact.
    confirmed: Vec<String>,
    /// The clauses that the conclusion adds if the run did not pass, because they name a likely
    /// cause.
    causes: Vec<String>,
    /// The scenario's duration, if a recovery phase has followed it.
    run_time: Option<Duration>,
    /// The name of the scenario, as it appears in the conclusion.
    subject: String,
    /// A clause that explains why the failures that are not binding do not fail the run.
    pub(super) non_fatal_reason: String,
    /// The check or rule whose finding a replay command names.
    followed_check: Option<&'static str>,
}

impl Verdict {
    #[must_use]
    pub fn status(&self) -> VerdictStatus {
        match self.detected.iter().map(|finding| finding.standing).min() {
            Some(Standing::Fails) => VerdictStatus::Failed,
            Some(Standing::Undecided) => VerdictStatus::NoVerdict,
            _ => VerdictStatus::Passed,
        }
    }

    /// Returns the reasons why the run did not pass, apart from its doubts. Each check appears once,
    /// and the most important reason comes first.
    #[must_use]
    pub fn failures(&self) -> Vec<&Finding> {
        // Only `--strict` turns a doubt into a failure.
        let mut failures = self.listed(&|finding| match finding.standing {
            Standing::Fails => true,
            Standing::Undecided => !finding.is_doubt,
            _ => false,
        });
        failures.stable_sort_by_key(|failure| failure.standing);
        failures
    }

    /// Returns the problems that would have failed the run if the user had not allowed them.
    #[must_use]
    pub fn allowed(&self) -> Vec<&Finding> {
        self.listed(&|finding| {
            finding.standing.is_accepted()
                && Policy::default().decide(finding) == Standing::Fails
                && !(finding.is_violated_check && finding.violation.is_some())
        })
    }

    /// Returns the signs that the run tested less than intended, such as a consumer that stopped
    /// early. If a run has doubts but no failure, the result is `NO VERDICT`.
    #[must_use]
    pub fn doubts(&self) -> Vec<&str> {
        self.open_doubts().map(|doubt| doubt.summary.as_str()).collect()
    }

    fn open_doubts(&self) -> impl Iterator<Item = &Finding> {
        let doubts = self.detected.iter().filter(|finding| finding.is_doubt);
        doubts.filter(|doubt| !doubt.standing.is_accepted())
    }

    /// Selects findings, with only the main violation of each check. Damage is listed once, and only
    /// if no check or rule reports it.
    fn listed(&self, is_wanted: &dyn Fn(&Finding) -> bool) -> Vec<&Finding> {
        let rank = |finding: &Finding| {
            let violation = finding.violation.as_ref();
            violation.map(|main| (main.excuse.is_some(), main.known_bug().is_none()))
        };
        let mut listed = Vec::<&Finding>::new();
        for finding in self.detected.iter().filter(|finding| is_wanted(finding)) {
            let is_repeatable = finding.violation.is_some() || finding.is_count;
            let same = listed.iter_mut().find(|known| {
                let is_alike = known.violation.is_some() || known.is_count == finding.is_count;
                is_repeatable && is_alike && known.check == finding.check
            });
            match same {
                Some(known) if rank(finding) < rank(known) => *known = finding,
                Some(_) => {}
                None => listed.push(finding),
            }
        }
        let others = listed.iter().filter(|finding| !finding.is_count);
        let others = others.filter(|finding| !finding.is_doubt);
        let reported = Vec::from_iter(others.filter_map(|finding| finding.harm.allowed_as()));
        listed.retain(|finding| {
            let is_reported = finding.allowance().is_some_and(|harm| reported.contains(&harm));
            !finding.is_count || !is_reported
        });
        listed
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
        let is_met = self.failures().is_empty();
        (is_met || self.status() == VerdictStatus::Failed).then_some(is_met)
    }

    /// Returns the warnings to display, which include those about invalid settings.
    #[doc(hidden)]
    pub fn all_warnings(&self) -> impl Iterator<Item = &String> {
        self.warnings.iter().chain(&self.invalid_settings)
    }

    /// Adds a finding with the standing that the policy gives it.
    pub fn add(&mut self, finding: Finding) {
        self.detected.push(Finding { standing: self.policy.decide(&finding), ..finding });
    }

    /// Adds a failure that only the front end can observe, such as an application that exited with
    /// an error. The failure is listed first, and no rule can accept it.
    pub fn fail_first(&mut self, failure: Finding) {
        self.detected.insert(0, failure);
    }

    /// Accepts the findings with these harms, unless they violate a check or a guarantee.
    pub fn allow(&mut self, harms: &[Harm]) {
        for harm in harms {
            self.apply(Selector::Harm(*harm), Standing::Allowed);
        }
    }

    /// Adds a rule to the policy, and applies it to the findings so far.
    fn apply(&mut self, selector: Selector, standing: Standing) {
        for finding in self.detected.iter_mut().filter(|finding| selector.matches(finding)) {
            finding.standing = standing;
        }
        self.policy.add(selector, standing);
    }

    /// Returns the findings that keep the run from passing, for a front end that knows more about
    /// them than the events show.
    #[doc(hidden)]
    pub fn problems_mut(&mut self) -> impl Iterator<Item = &mut Finding> {
        self.detected.iter_mut().filter(|finding| !finding.standing.is_accepted())
    }

    /// Removes the failures that a front end knows to be untrue or secondary. Doubts remain.
    #[doc(hidden)]
    pub fn dismiss(&mut self, mut is_dismissed: impl FnMut(&Finding) -> bool) {
        self.detected.retain(|finding| {
            finding.standing.is_accepted() || finding.is_doubt || !is_dismissed(finding)
        });
    }

    /// Removes the findings that an earlier verdict on the same cluster has reported.
    #[doc(hidden)]
    pub fn forget(&mut self, is_known: impl FnMut(&mut Finding) -> bool) {
        self.detected.extract_if(.., is_known).for_each(drop);
    }
}

impl fmt::Display for Verdict {
    /// Writes the conclusion, followed by one line for each failure, each warning and each part
    /// that was not tested.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.conclusion())?;
        // A problem is labeled with the name that allows it, because some checks keep a former name
        // for programs.
        let label = |failure: &Finding| {
            let harm = Harm::from_stored_name(failure.check);
            harm.and_then(Harm::allow_name).unwrap_or(failure.check)
        };
        let failures = self.failures().into_iter().map(|failure| (label(failure), &failure.detail));
        let warnings = self.all_warnings().map(|text| ("warning", text));
        let mut lines =
            failures.chain(warnings).chain(self.not_tested.iter().map(|text| ("not tested", text)));
        lines.try_for_each(|(label, text)| write!(f, "\n  {label}: {}", escaped(text.as_bytes())))
    }
}
