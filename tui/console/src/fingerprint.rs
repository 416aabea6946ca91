//! Compares a replay with the fingerprint in its command, and explains a difference.

use clap::Args;
use serde::Serialize;
use tribunal_core::internal::failure_named;
use tribunal_core::scenario::Scenario;
use tribunal_core::trace::fingerprint::{Fingerprint, RunDigest};
use tribunal_core::trace::internal::Verb;
use tribunal_core::trace::internal::run_options::FINGERPRINT;
use tribunal_core::trace::{REVISION, revision};
use tribunal_core::trial::Outcome;
use tribunal_core::trial::reporting::scenario_digest;

use crate::output;
use crate::problem::Problem;
use crate::replay;
use crate::run::printer::{Color, Printer};
use crate::search::rerun::RerunCommand;
use crate::source::{RecordedRun, ScenarioOptions};

#[derive(Args, Clone, Debug, Default)]
pub struct FingerprintOption {
    #[arg(long = FINGERPRINT.name, value_name = FINGERPRINT.value_name, help = FINGERPRINT.help)]
    pub(crate) fingerprint: Option<Fingerprint>,
    #[command(flatten)]
    pub(crate) required: crate::guarantees::RequireOption,
}

impl FingerprintOption {
    /// Compares a run with the fingerprint. Returns `None` if there is nothing to report.
    pub fn compare(
        &self,
        options: &ScenarioOptions,
        scenario: &Scenario,
        run: (&Outcome, RunDigest),
    ) -> Option<ReplayNotice> {
        replay::compare(&replay::reference(options, self), scenario, run)
    }

    /// Like [`FingerprintOption::compare`], but also prints the notice to standard error.
    pub fn verify(
        &self,
        options: &ScenarioOptions,
        run: &RecordedRun,
    ) -> Result<Option<ReplayNotice>, Problem> {
        replay::verify(&replay::reference(options, self), run)
    }
}

/// Returns the names of all checks and rules that a run can fail.
pub fn failure_names() -> impl Iterator<Item = &'static str> {
    tribunal_core::internal::failure_names()
}

/// Returns the failure that a fingerprint names, unless this release does not have that check.
pub(crate) fn named_failure(fingerprint: &Fingerprint) -> Option<&'static str> {
    failure_named(fingerprint.check.as_deref()?)
}

/// Returns the command that searches for the failure of the run with the fingerprint `original`.
pub fn search_command(rerun: &RerunCommand, scenario: &Scenario, original: &Fingerprint) -> String {
    replay::search_command(&rerun.decode().with_fingerprint(original.clone()), scenario).to_string()
}

/// Runs the scenario that `file` contains, and returns its outcome and the command that opens the
/// run. The command's fingerprint names `check` if the run fails it.
pub fn watch_command(file: &str, scenario: &Scenario, check: Option<&str>) -> (Outcome, String) {
    let (outcome, run) = replay::saved_run(file, scenario, check);
    (outcome, run.command(Verb::Watch).to_string())
}

/// The report that a replay is not, or may not be, the original run.
#[derive(Clone, Debug)]
pub struct ReplayNotice {
    seed: u64,
    /// Whether the runs are known to differ. Otherwise, the original events are unknown.
    differs: bool,
    is_other_scenario: bool,
    original_revision: Option<u32>,
    /// The check that the original run failed, and whether the replay fails it too.
    failure: Option<(&'static str, bool)>,
    search: String,
}

/// A [`ReplayNotice`] as JSON.
#[derive(Serialize)]
pub struct ChangedRunJson<'a> {
    seed: u64,
    differs: Option<bool>,
    scenario_changed: bool,
    original_revision: Option<u32>,
    check: Option<&'static str>,
    still_fails: Option<bool>,
    search: &'a str,
}

impl<'a> From<&'a ReplayNotice> for ChangedRunJson<'a> {
    fn from(notice: &'a ReplayNotice) -> Self {
        Self {
            seed: notice.seed,
            differs: notice.differs.then_some(true),
            scenario_changed: notice.is_other_scenario,
            original_revision: notice.original_revision,
            check: notice.failure.map(|(name, _)| name),
            still_fails: notice.failure.map(|(_, still_fails)| still_fails),
            search: &notice.search,
        }
    }
}

impl ReplayNotice {
    /// Returns `None` if the replay matches the fingerprint. `search` is the command that searches
    /// for the original failure.
    pub fn new(
        expected: &Fingerprint,
        scenario: &Scenario,
        (outcome, digest): (&Outcome, RunDigest),
        search: String,
    ) -> Option<Self> {
        let is_other_scenario =
            scenario_digest(scenario).with_seed(outcome.seed) != expected.scenario;
        let fails = |name| {
            outcome.failure_detail(name).is_some()
                || outcome.verdict.failures().into_iter().any(|it| it.check == name)
        };
        let failure = named_failure(expected).map(|name| (name, fails(name)));
        let differs = match (failure, expected.run.matches(digest)) {
            (Some((_, false)), _) | (_, Some(false)) => true,
            (_, None) if is_other_scenario || expected.revision != Some(REVISION) => false,
            _ => return None,
        };
        Some(Self {
            seed: outcome.seed,
            differs,
            is_other_scenario,
            original_revision: expected.revision,
            failure,
            search,
        })
    }

    /// Returns whether the replay is known to differ from the original run.
    pub fn differs(&self) -> bool {
        self.differs
    }

    /// Returns the result of the comparison as a clause.
    pub fn summary(&self) -> String {
        let comparison = if self.differs { "differs from" } else { "may differ from" };
        let failure = match self.failure {
            Some((name, false)) => format!(" and no longer fails {name}"),
            Some((name, true)) => format!(" and still fails {name}"),
            None => String::new(),
        };
        format!("the replay of seed {:#x} {comparison} the original run{failure}", self.seed)
    }

    fn cause(&self) -> String {
        let mut causes = Vec::new();
        if self.is_other_scenario {
            causes.push("The scenario, its options or the seed have changed.".to_owned());
        }
        if self.original_revision != Some(REVISION) {
            causes.push(revision::describe_origin(self.original_revision));
        }
        if causes.is_empty() {
            return "The scenario and the simulator revision are the same, so the fingerprint is \
                    mistyped or comes from a build of Tribunal with different behavior or checks."
                .to_owned();
        }
        causes.join(" ")
    }

    fn label(&self) -> &'static str {
        if self.differs() { "Changed run: " } else { "Note: " }
    }

    fn search_lines(&self) -> String {
        format!("  To search for the same failure:\n  {}", output::escape_line(&self.search))
    }

    pub fn print(&self) -> Result<(), Problem> {
        let printer = Printer::stdout();
        printer.row(Color::Warning, self.label(), &self.summary())?;
        printer.row(Color::Plain, "  ", &self.cause())?;
        output::line(&self.search_lines())?;
        output::line("")
    }

    pub(crate) fn note(&self) {
        output::note(&format!(
            "{}{}\n  {}\n{}",
            self.label(),
            self.summary(),
            self.cause(),
            self.search_lines()
        ));
    }
}
