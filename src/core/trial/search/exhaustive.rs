//! Injects every fault of a model at every protocol step, and then every further fault in each
//! resulting run.
//!
//! The schedules form a tree, which is searched depth-first by forking. A *branch* consists of the
//! schedules that have the same first fault, and branch 0 is the run without faults. Branches are
//! the unit of parallel work, of sharding and of resuming.

use std::ops::ControlFlow;
use std::sync::Arc;

use super::baseline::Baseline;
use super::generator::has_running_target;
use super::report::{Branch, ExhaustiveReport, SearchSpace};
use super::{SearchError, SearchTotals};
use crate::scenario::{FaultModel, Scenario};
use crate::time::Instant;
use crate::trial::explore::{Plan, Shard, explore};
use crate::trial::options::CheckSource;
use crate::trial::simulation::checked_run::CheckedRun;
use crate::trial::simulation::driver::PlannedFault;
use crate::trial::simulation::steps::ProtocolStep;

/// The largest number of faults in a schedule. Each additional fault multiplies the work by several
/// hundred.
pub const DEPTH_MAX: u32 = 4;
/// The largest number of protocol steps in the run without faults.
pub const STEPS_MAX: usize = 20_000;
/// The number of paths through the tree on which an estimate is based.
const SAMPLES: u64 = 24;

/// An exhaustive search that is ready to run. [`Trial::exhaustive`](crate::Trial::exhaustive)
/// creates one.
pub struct ExhaustiveSearch<'a> {
    baseline: Baseline,
    source: Option<&'a dyn CheckSource>,
    space: SearchSpace,
    first_faults: Vec<PlannedFault>,
    /// The time of the last step without faults. No run ends earlier, so that retention and
    /// compaction take place in all of them.
    min_end: Instant,
    sends_probes: bool,
}

/// A run into which a fault has just been injected.
struct Node<'a> {
    run: CheckedRun<'a>,
    /// The number of faults from which the cluster has not recovered.
    overlapping: u32,
}

/// The faults that can follow a schedule, and the time at which the cluster recovers if none does.
#[derive(Default)]
struct Successors {
    faults: Vec<PlannedFault>,
    recovered_at: Option<Instant>,
}

impl<'a> ExhaustiveSearch<'a> {
    pub(super) fn new(
        scenario: &Scenario,
        (model, depth): (&FaultModel, u32),
        source: Option<&'a dyn CheckSource>,
        sends_probes: bool,
    ) -> Result<Self, SearchError> {
        if !(1..=DEPTH_MAX).contains(&depth) {
            return Err(SearchError::InvalidDepth(depth));
        }
        let mut baseline = Baseline::new(scenario, model, source)?.verified()?;
        if baseline.steps.len() > STEPS_MAX {
            return Err(SearchError::TooManySteps(baseline.steps.len()));
        }
        // A property can depend on any duration. Without one, saved results must keep their branches.
        baseline.menu.tries_longest = source.is_some() || model.stated_duration().is_some();
        let min_end = baseline.steps.last().map(|step| step.at).unwrap_or_default();
        baseline.steps.push(ProtocolStep::anywhere(min_end.plus(baseline.setup.timeouts.brief())));
        let mut faults = baseline.menu.all_faults(&baseline.steps);
        let kinds = || baseline.menu.kinds.iter().map(|(kind, _)| *kind);
        if let Some(kind) = kinds().find(|kind| faults.iter().all(|(other, _)| other != kind)) {
            return Err(SearchError::NeverGenerated(kind));
        }
        // If the run fails without faults, every schedule would repeat that failure.
        faults.retain(|_| baseline.totals.failed == 0);
        let overlap = model.stated_overlap().unwrap_or(depth).min(depth);
        let space = SearchSpace {
            depth,
            overlap,
            kinds: kinds().collect(),
            seed: scenario.seed,
            longest: baseline.menu.tries_longest.then_some(baseline.menu.longest),
            branches: faults.len() as u64 + 1,
        };
        // Additional records would change the counts that the scenario expects.
        let sends_probes = sends_probes
            && scenario.expectation().is_none_or(|expectation| expectation.counts.is_empty());
        Ok(Self {
            baseline,
            source,
            space,
            first_faults: faults.into_iter().map(|(_, fault)| fault).collect(),
            min_end,
            sends_probes,
        })
    }

    #[must_use]
    pub fn space(&self) -> &SearchSpace {
        &self.space
    }

    /// Estimates the number of schedules from a few paths through the tree, as in Knuth's method.
    /// Also returns the number of runs that the estimate took.
    #[must_use]
    pub fn estimate(&self) -> (u64, u64) {
        let (mut sum, mut totals) = (0_u64, SearchTotals::default());
        for sample in 0..SAMPLES {
            let mut node = self.root();
            let (mut successors, mut width) =
                (Successors { faults: self.first_faults.clone(), recovered_at: None }, 1_u64);
            while !successors.faults.is_empty() {
                let count = successors.faults.len() as u64;
                width = width.saturating_mul(count);
                sum = sum.saturating_add(width);
                let index = xxhash_rust::xxh64::xxh64(&width.to_le_bytes(), sample) % count;
                let fault =
                    successors.faults.swap_remove(usize::try_from(index).unwrap_or_default());
                let Some(child) = self.child(&mut node, fault, successors.recovered_at) else {
                    break;
                };
                successors = self.evaluate(child.run.fork(), child.overlapping, &mut totals);
                node = child;
            }
        }
        (sum / SAMPLES + 1, totals.runs)
    }

    /// Runs every schedule on all cores.
    #[must_use]
    pub fn run(&self) -> ExhaustiveReport {
        let mut report = ExhaustiveReport::new(self.space.clone());
        self.resume(
            &mut report,
            (Plan::from_seeds(0..0).jobs, Shard::WHOLE),
            &|_| ControlFlow::Continue(()),
            &mut |_| ControlFlow::Continue(()),
        );
        report
    }

    /// Runs the branches of a shard that `report` lacks, on `jobs` threads.
    ///
    /// The threads call `after_run` after each schedule with whether it failed, and they abandon
    /// their branch if it returns `Break`. `after_branch` receives each branch on the calling
    /// thread. After a `Break` from either function, no new branch starts.
    pub fn resume(
        &self,
        report: &mut ExhaustiveReport,
        (jobs, shard): (usize, Shard),
        after_run: &(dyn Fn(bool) -> ControlFlow<()> + Sync),
        after_branch: &mut dyn FnMut(&Branch) -> ControlFlow<()>,
    ) {
        let missing = report.missing_branches(shard);
        let run_branch = |index: u64| {
            usize::try_from(index)
                .ok()
                .and_then(|index| missing.get(index))
                .map(|number| self.branch(*number, after_run))
        };
        explore(
            &Plan { seeds: 0..missing.len() as u64, jobs, shard: Shard::WHOLE },
            run_branch,
            |_, branch| {
                let Some(branch) = branch else { return ControlFlow::Continue(()) };
                let (flow, is_complete) = (after_branch(&branch), branch.is_complete);
                report.add(branch);
                if is_complete { flow } else { ControlFlow::Break(()) }
            },
        );
    }

    fn root(&self) -> Node<'a> {
        Node { run: CheckedRun::new(Arc::clone(&self.baseline.setup), self.source), overlapping: 0 }
    }

    fn branch(&self, number: u64, after_run: &dyn Fn(bool) -> ControlFlow<()>) -> Branch {
        let Some(fault) = number
            .checked_sub(1)
            .and_then(|index| self.first_faults.get(usize::try_from(index).ok()?))
        else {
            return Branch { number, is_complete: true, totals: self.baseline.totals.clone() };
        };
        let (mut totals, first) = (
            SearchTotals::default(),
            Successors { faults: vec![fault.clone()], recovered_at: None },
        );
        let is_complete = self.visit(self.root(), first, &mut totals, after_run).is_continue();
        Branch { number, is_complete, totals }
    }

    /// Runs the schedules that extend `node`. The faults are in chronological order, so the shared
    /// prefix is simulated only once.
    fn visit(
        &self,
        mut node: Node<'a>,
        successors: Successors,
        totals: &mut SearchTotals,
        after_run: &dyn Fn(bool) -> ControlFlow<()>,
    ) -> ControlFlow<()> {
        for fault in successors.faults {
            let Some(Node { run, overlapping }) =
                self.child(&mut node, fault, successors.recovered_at)
            else {
                continue;
            };
            let (failed, parent) = (totals.failed, (!self.is_leaf(&run)).then(|| run.fork()));
            let next = self.evaluate(run, overlapping, totals);
            after_run(totals.failed > failed)?;
            if let Some(run) = parent {
                self.visit(Node { run, overlapping }, next, totals, after_run)?;
            }
        }
        ControlFlow::Continue(())
    }

    /// Advances `parent` to a fault, and injects the fault into a fork. Returns `None` if the
    /// fault's target is down.
    fn child(
        &self,
        parent: &mut Node<'a>,
        fault: PlannedFault,
        recovered_at: Option<Instant>,
    ) -> Option<Node<'a>> {
        parent.run.advance(Instant(fault.at.0 - 1));
        let mut run = has_running_target(&parent.run.driver, &fault).then(|| parent.run.fork())?;
        let overlapping = if recovered_at.is_some_and(|recovered| recovered < fault.at) {
            1 + run.driver.skewed_clocks()
        } else {
            parent.overlapping + 1
        };
        if overlapping > self.space.overlap && run.driver.skewed_clocks() > 0 {
            return None;
        }
        run.driver.sends_probes = self.sends_probes;
        run.driver.inject(fault);
        Some(Node { run, overlapping })
    }

    fn is_leaf(&self, run: &CheckedRun<'_>) -> bool {
        run.driver.schedule.fault_count() >= self.space.depth as usize
    }

    /// Runs a schedule until the cluster has settled, and returns the faults that can extend the
    /// schedule.
    fn evaluate(
        &self,
        mut run: CheckedRun<'_>,
        overlapping: u32,
        totals: &mut SearchTotals,
    ) -> Successors {
        let (is_leaf, injected_at) = (self.is_leaf(&run), Instant(run.driver.now().0 + 1));
        let mut successors = Successors::default();
        if !is_leaf {
            run.driver.record_steps();
            successors.recovered_at =
                (self.space.overlap < self.space.depth && run.recover()).then(|| run.driver.now());
        }
        if is_leaf {
            run.complete(self.min_end);
        } else {
            run.settle(self.min_end);
            // The next fault can also hit any process together with this fault, or after the
            // cluster has settled.
            let mut steps = vec![ProtocolStep::anywhere(injected_at)];
            steps.extend(
                run.driver
                    .take_steps()
                    .into_iter()
                    .chain([ProtocolStep::anywhere(run.driver.now())]),
            );
            if overlapping >= self.space.overlap {
                steps.retain(|step| {
                    successors.recovered_at.is_some_and(|recovered| recovered <= step.at)
                });
            }
            successors.faults =
                self.baseline.menu.all_faults(&steps).into_iter().map(|(_, fault)| fault).collect();
        }
        totals.add_run(&run.finish(), &self.baseline.setup.original);
        successors
    }
}
