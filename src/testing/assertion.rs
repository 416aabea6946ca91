//! The assertion: runs seeds, and reports a failure as a scenario with the command that shows it.

use std::fmt;
use std::fs;
use std::ops::Range;
use std::panic::Location;
use std::path::Path;

use crate::check::CustomCheck;
use crate::scenario::Scenario;
use crate::trace::Trace;
use crate::trial::Trial;
use crate::trial::batch::{Batch, Failure, FailureKind, run_seeds};
use crate::trial::output_folder;
use crate::trial::shrink::{Tested, shrink_by};

/// The search for a small scenario ends when its runs have had so many events: some seconds, also in a build that is not optimised.
const EVENTS_MAX: u64 = 300_000;

/// A promise that was not kept, and the scenario that shows it.
///
/// `{}` and `{:?}` print the same: the check with its sentence, the scenario if it was made small, and a command. Any test may return it.
pub struct TestFailure(Box<Details>);

struct Details {
    failure: Failure,
    kind: Option<FailureKind>,
    failed: u64,
    seeds: u64,
    scenario: Scenario,
    /// Whether the scenario was made small, so that a reader wants to see it.
    is_small: bool,
    command: Option<String>,
}

impl TestFailure {
    /// The first failure. Its seed is one of those that were run.
    #[must_use]
    pub fn failure(&self) -> &Failure {
        &self.0.failure
    }

    /// A scenario that fails in the same way with the seed in it. [`assert_passed`] has made it small.
    #[must_use]
    pub fn scenario(&self) -> &Scenario {
        &self.0.scenario
    }

    /// A command that shows the run step by step. `None`: nothing was tested, or the file could not be written.
    #[must_use]
    pub fn command(&self) -> Option<&str> {
        self.0.command.as_deref()
    }
}

impl fmt::Display for TestFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Details { failure, kind, failed, seeds, scenario, is_small, command } = &*self.0;
        write!(f, "{}: {}", failure.check, failure.detail)?;
        if *kind == Some(FailureKind::NothingTested) {
            return Ok(());
        }
        let count = format!("{failed} of {seeds} seeds fail, the first is {}", failure.seed);
        let command = command.as_ref().map(|command| format!("\n  {command}")).unwrap_or_default();
        if *is_small {
            let text = scenario.text.trim_end();
            write!(f, "\n{count}. This small scenario fails in the same way:\n\n{text}\n\nTo see the run:{command}")?;
        } else {
            // Proptest puts a full stop behind it, which must not be taken for a part of the command.
            write!(f, "{command}\n{count}")?;
        }
        Ok(())
    }
}

impl fmt::Debug for TestFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self}")
    }
}

impl std::error::Error for TestFailure {}

/// Runs the seeds of a scenario.
pub(super) type Judge<'a> = dyn Fn(&Scenario, Range<u64>) -> Batch + Sync + 'a;

/// Runs a scenario with its seed, and returns the events.
type Record<'a> = dyn Fn(&Scenario) -> Option<Trace> + 'a;

/// What an assertion is about: Kafka's promises, a check or a service.
pub(super) struct Subject<'a> {
    pub judge: &'a Judge<'a>,
    /// The events of a run that no file repeats, since a program of the user's takes part in it.
    pub trace: Option<&'a Record<'a>>,
}

impl Subject<'_> {
    /// `shrinks`: whether the scenario of a failure is made small.
    #[track_caller]
    pub fn test(&self, scenario: &Scenario, seeds: Range<u64>, shrinks: bool) -> Result<(), TestFailure> {
        let first = seeds.start;
        let mut batch = (self.judge)(scenario, seeds);
        if batch.seeds == 0 {
            batch.add_untested(first, "seeds", "there are none");
        }
        let (seeds, failed) = (batch.seeds, batch.failed);
        let Some((failure, kind)) = batch.failures_with_kinds().next() else { return Ok(()) };
        let mut details = Details {
            failure: failure.clone(),
            kind: kind.cloned(),
            failed,
            seeds,
            scenario: scenario.clone(),
            is_small: false,
            command: None,
        };
        if kind.is_none_or(FailureKind::can_be_rerun) {
            let small = shrinks.then(|| self.small(scenario, failure, kind)).flatten();
            details.is_small = small.is_some();
            // The text alone must repeat the run. A scenario with parts that no text has stays as it is.
            let with_seed = || scenario.with_settings_in_text()?.with_seed(details.failure.seed);
            details.scenario = small.or_else(|| with_seed().ok()).unwrap_or(details.scenario);
            details.command = self.write(&details.scenario, &file_name(&details.failure, Location::caller()));
        }
        Err(TestFailure(Box::new(details)))
    }

    /// A small scenario with the same kind of failure. `None`: the run does not repeat, which `ServiceTrial::verify` explains.
    fn small(&self, scenario: &Scenario, failure: &Failure, kind: Option<&FailureKind>) -> Option<Scenario> {
        let (judge, is_service) = (self.judge, self.trace.is_some());
        let run = |scenario: &Scenario| {
            let batch = judge(scenario, scenario.seed..scenario.seed.saturating_add(1));
            let found = batch.failures_with_kinds().find(|(other, other_kind)| other.check == failure.check && *other_kind == kind);
            (found.map(|(failure, _)| failure.detail.clone()), batch.events)
        };
        let endless = |scenario: &Scenario| scenario.faults.iter().filter(|fault| fault.lasts.is_none()).count();
        let endless_max = endless(scenario);
        let without_faults = |scenario: &Scenario| Scenario { faults: Vec::new(), chaos: None, ..scenario.clone() };
        let needs_faults = run(&Scenario { seed: failure.seed, ..without_faults(scenario) }).0.is_none();
        let test = |scenario: &Scenario| {
            // A service that never starts again leaves its work undone, which would hide the mistake that was found.
            if is_service && endless(scenario) > endless_max {
                return Tested::default();
            }
            let (found, mut events) = run(scenario);
            // So would a cluster that is too small for the service: with one broker no group can begin.
            let is_other = found.is_some() && needs_faults && {
                let (still_found, more) = run(&without_faults(scenario));
                events += more;
                still_found.is_some()
            };
            let found = found.filter(|_| !is_other);
            Tested { kind: found.is_some().then(|| failure.check.to_owned()), detail: found.unwrap_or_default(), events }
        };
        shrink_by(scenario, failure.seed, EVENTS_MAX, &test).ok().map(|small| small.scenario)
    }

    /// Writes the scenario, and the events if no scenario repeats them. Returns the command that shows them.
    fn write(&self, scenario: &Scenario, name: &str) -> Option<String> {
        let folder = output_folder();
        fs::create_dir_all(&folder).ok()?;
        let file = folder.join(format!("{name}.toml"));
        fs::write(&file, &scenario.text).ok()?;
        let Some(trace) = self.trace else { return Some(watch(&file)) };
        let file = file.with_extension("trace");
        trace(scenario)?.write(&file).ok()?;
        Some(watch(&file))
    }
}

/// A test has its own file, which a later run of the same test replaces: `billing-27-each`.
fn file_name(failure: &Failure, caller: &Location<'_>) -> String {
    let source = Path::new(caller.file()).file_stem().unwrap_or_default().to_string_lossy();
    let name = format!("{source}-{}-{}", caller.line(), failure.check);
    // The name of a check may be any text.
    name.chars().map(|letter| if letter.is_ascii_alphanumeric() { letter } else { '-' }).take(100).collect()
}

fn watch(file: &Path) -> String {
    let file = file.display().to_string();
    let is_plain = file.chars().all(|letter| letter.is_alphanumeric() || "/\\:._-+@".contains(letter));
    if is_plain { format!("tribunal watch {file}") } else { format!("tribunal watch '{}'", file.replace('\'', "'\\''")) }
}

/// Judges runs by Kafka's promises. A run in which no record was acknowledged or read has tested none of them.
fn judge_promises(scenario: &Scenario, seeds: Range<u64>) -> Batch {
    let first = seeds.start;
    let mut batch = run_seeds(scenario, seeds);
    if batch.seeds > 0 && batch.failed == 0 && batch.counts.acked == 0 && batch.counts.reads == 0 {
        batch.add_untested(first, "records", "no record was acknowledged or read");
    }
    batch
}

const PROMISES: Subject<'static> = Subject { judge: &judge_promises, trace: None };

/// Runs a scenario with every seed of a range, and fails if a promise of Kafka is broken, an expectation of the scenario is not met, or
/// nothing was tested.
///
/// The error goes through `?` in `proptest!`, which then makes the drawn scenario small. See [the module](super) for an example.
///
/// # Errors
///
/// The first failure, with the command that shows its run.
#[track_caller]
pub fn check_seeds(scenario: &Scenario, seeds: Range<u64>) -> Result<(), TestFailure> {
    PROMISES.test(scenario, seeds, false)
}

/// The same with a check of your own beside the promises. It must have a case in at least one run.
///
/// # Errors
///
/// The first failure, with the command that shows its run.
#[track_caller]
pub fn check_seeds_with<C: CustomCheck>(
    scenario: &Scenario,
    seeds: Range<u64>,
    check: impl Fn() -> C + Sync,
) -> Result<(), TestFailure> {
    let judge = |scenario: &Scenario, seeds: Range<u64>| Trial::of(scenario).with_check(&check).run_seeds(seeds);
    Subject { judge: &judge, trace: None }.test(scenario, seeds, false)
}

/// Runs a scenario with every seed of a range on all cores, as [`check_seeds`] does. A failure is made small first: the message has the smallest
/// scenario that was found to fail in the same way, and the command that shows it.
///
/// Not for a scenario that proptest draws: it would be made small again for each draw. [`check_seeds`] is.
///
/// ```should_panic
/// use tribunal::{Duration, Scenario, testing};
///
/// // One acknowledgement is no copy: the leader loses its power, and with it what it had not written to its disk.
/// let scenario = Scenario::builder("orders")
///     .topic("orders", |topic| topic.replication_factor(3))
///     .producer("p1", "orders", |producer| producer.config("acks", 1).records_per_second(100))
///     .consumer("c1", |consumer| consumer.group("billing").subscribe(["orders"]))
///     .fault(|fault| fault.at(Duration::from_secs(4)).power_off("leader(orders-0)").restart_after(Duration::from_secs(2)))
///     .must_hold("any-ack-durable")
///     .build()?;
/// testing::assert_passed(&scenario, 0..50);
/// # Ok::<(), tribunal::ScenarioError>(())
/// ```
///
/// # Panics
/// If [`check_seeds`] returns an error.
#[track_caller]
pub fn assert_passed(scenario: &Scenario, seeds: Range<u64>) {
    pass(PROMISES.test(scenario, seeds, true));
}

/// The same with a check of your own, see [`check_seeds_with`].
///
/// # Panics
/// If [`check_seeds_with`] returns an error.
#[track_caller]
pub fn assert_passed_with<C: CustomCheck>(scenario: &Scenario, seeds: Range<u64>, check: impl Fn() -> C + Sync) {
    let judge = |scenario: &Scenario, seeds: Range<u64>| Trial::of(scenario).with_check(&check).run_seeds(seeds);
    pass(Subject { judge: &judge, trace: None }.test(scenario, seeds, true));
}

/// Panics with the whole message: `expect` would put it behind other words.
#[track_caller]
pub(super) fn pass(result: Result<(), TestFailure>) {
    if let Err(failure) = result {
        panic!("{failure}");
    }
}
