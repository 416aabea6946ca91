//! Keeps the smallest case that is known to fail, and tests smaller ones within a budget of events.
//!
//! The reducer knows neither what a case is nor what makes two failures the same. Its caller supplies
//! the candidates and a [`Criterion`].
//!
//! Invariant: the result does not depend on the number of threads.

use std::ops::{ControlFlow, Range};
use std::sync::atomic::{AtomicU64, Ordering};

use crate::sorted::{SortedMap, SortedSet};
use crate::trial::explore::{Plan, explore};

/// The number of candidates that are built at once. A long list of large candidates would take more
/// time to build than the first few take to run.
const BATCH: usize = 8;

/// Decides whether a candidate has the failure that is being reduced.
pub(in crate::trial) trait Criterion: Sync {
    type Case: Clone + Sync;
    /// What the runs of an accepted case have shown.
    type Evidence: Clone + Send + Sync;

    /// Returns a text that only equal cases have in common.
    fn identity(case: &Self::Case) -> String;

    /// Runs a candidate that would replace a case with the evidence `best`.
    fn test(&self, case: &Self::Case, best: &Self::Evidence) -> Tested<Self::Evidence>;
}

pub(in crate::trial) struct Tested<E> {
    /// The evidence, or `None` if the candidate is rejected.
    pub evidence: Option<E>,
    /// The number of events that the test has simulated.
    pub cost: u64,
}

/// The resources of a reduction.
#[derive(Clone, Copy)]
#[non_exhaustive]
pub struct Limits<'a> {
    /// The number of events that all runs may simulate together. Unlike a time limit, this limit
    /// gives the same result on every machine.
    pub events: u64,
    /// The number of candidates that run in parallel.
    pub jobs: usize,
    /// Returns whether the caller needs the result now. The function is called after each candidate.
    pub is_canceled: &'a dyn Fn() -> bool,
}

impl Limits<'_> {
    /// Returns the limits for a reduction that uses all cores and is never canceled.
    #[must_use]
    pub fn new(events: u64) -> Self {
        Self { events, jobs: Plan::from_seeds(0..0).jobs, is_canceled: &|| false }
    }
}

/// Receives each accepted case with its evidence and the number of runs so far, and can stop the
/// reduction.
pub(in crate::trial) type Progress<'a, C> =
    dyn FnMut(&<C as Criterion>::Case, &<C as Criterion>::Evidence, u64) -> ControlFlow<()> + 'a;

/// Returns the versions of a case that lack a range of items.
pub(in crate::trial) type Without<'a, T> = dyn Fn(&T, Range<usize>) -> Vec<T> + 'a;

pub(in crate::trial) struct Reducer<'a, C: Criterion> {
    pub criterion: &'a C,
    pub best: C::Case,
    pub evidence: C::Evidence,
    /// The number of cases that have been run, including the first.
    pub runs: u64,
    /// The number of events that have been simulated.
    pub spent: u64,
    /// Whether the budget or the caller has ended the reduction.
    pub is_stopped: bool,
    limits: Limits<'a>,
    /// The identities of the rejected cases. Different edits often lead to the same case.
    rejected: SortedSet<String>,
    progress: Option<&'a mut Progress<'a, C>>,
}

impl<'a, C: Criterion> Reducer<'a, C> {
    /// Starts from a case that is known to have the failure.
    pub fn new(criterion: &'a C, case: C::Case, evidence: C::Evidence, limits: Limits<'a>) -> Self {
        Self {
            criterion,
            best: case,
            evidence,
            runs: 1,
            spent: 0,
            is_stopped: false,
            limits,
            rejected: SortedSet::new(),
            progress: None,
        }
    }

    /// Reports the current case to `progress`, and then each case that replaces it.
    pub fn report_to(&mut self, progress: &'a mut Progress<'a, C>) {
        self.progress = Some(progress);
        self.report();
    }

    fn report(&mut self) {
        if let Some(progress) = &mut self.progress {
            self.is_stopped |= progress(&self.best, &self.evidence, self.runs).is_break();
        }
    }

    /// Replaces the best case with the first candidate that has the failure, and returns the
    /// position of that candidate.
    pub fn accept_first(&mut self, candidates: impl IntoIterator<Item = C::Case>) -> Option<usize> {
        let current = C::identity(&self.best);
        let mut candidates = candidates.into_iter().enumerate().peekable();
        while candidates.peek().is_some() && !self.is_stopped {
            let mut batch: Vec<Candidate<C::Case>> = Vec::new();
            for (position, case) in candidates.by_ref().take(BATCH) {
                let identity = C::identity(&case);
                let is_known = identity == current
                    || self.rejected.contains(&identity)
                    || batch.iter().any(|other| other.identity == identity);
                if !is_known {
                    batch.push(Candidate { position, identity, case });
                }
            }
            if let Some(position) = self.run_batch(batch) {
                self.report();
                return Some(position);
            }
        }
        None
    }

    /// Returns the best case with its evidence, for a caller that may take back the next edits.
    pub fn snapshot(&self) -> (C::Case, C::Evidence) {
        (self.best.clone(), self.evidence.clone())
    }

    /// Returns to a snapshot. The case that it replaces counts as rejected.
    pub fn restore(&mut self, snapshot: (C::Case, C::Evidence)) {
        self.rejected.insert(C::identity(&self.best));
        (self.best, self.evidence) = snapshot;
    }

    /// Removes the items of a list that the failure does not need, and returns whether there were
    /// any.
    pub fn thin(
        &mut self,
        count: &dyn Fn(&C::Case) -> usize,
        without: &Without<'_, C::Case>,
    ) -> bool {
        let before = count(&self.best);
        thin(before, &mut |chunks| {
            let best = self.best.clone();
            let mut starts = Vec::new();
            let candidates = chunks.iter().flat_map(|chunk| {
                let cases = without(&best, chunk.clone());
                starts.extend(cases.iter().map(|_| chunk.start));
                cases
            });
            let position = self.accept_first(candidates)?;
            Some(Removal { start: *starts.get(position)?, remaining: count(&self.best) })
        });
        count(&self.best) < before
    }

    fn run_batch(&mut self, batch: Vec<Candidate<C::Case>>) -> Option<usize> {
        let mut results = self.test_in_parallel(&batch).into_iter().map(|(_, tested)| tested);
        // How many candidates have started after the accepted one depends on the machine, so their
        // results are ignored.
        for Candidate { position, identity, case } in batch {
            let Some(Tested { evidence, cost }) = results.next() else { break };
            self.runs += u64::from(cost > 0);
            self.spent = self.spent.saturating_add(cost);
            self.is_stopped |= self.spent > self.limits.events;
            if let Some(evidence) = evidence {
                (self.best, self.evidence) = (case, evidence);
                return Some(position);
            }
            self.rejected.insert(identity);
            if self.is_stopped {
                break;
            }
        }
        self.is_stopped |= (self.limits.is_canceled)();
        None
    }

    /// Returns the results of the candidates, at least up to the first one that is accepted.
    fn test_in_parallel(
        &self,
        batch: &[Candidate<C::Case>],
    ) -> SortedMap<u64, Tested<C::Evidence>> {
        let mut results = SortedMap::new();
        if (self.limits.is_canceled)() {
            return results;
        }
        let (criterion, best) = (self.criterion, &self.evidence);
        // A thread does not wait for the results of the others, so it must not run further ahead.
        let first_accepted = AtomicU64::new(u64::MAX);
        let test = |index: u64| {
            let candidate = usize::try_from(index).ok().and_then(|index| batch.get(index));
            let tested = match candidate {
                Some(candidate) if index < first_accepted.load(Ordering::Relaxed) => {
                    criterion.test(&candidate.case, best)
                }
                _ => Tested { evidence: None, cost: 0 },
            };
            if tested.evidence.is_some() {
                first_accepted.fetch_min(index, Ordering::Relaxed);
            }
            tested
        };
        let plan = Plan { jobs: self.limits.jobs, ..Plan::from_seeds(0..batch.len() as u64) };
        let mut spent = self.spent;
        explore(&plan, test, |index, tested| {
            spent = spent.saturating_add(tested.cost);
            let is_over = tested.evidence.is_some()
                || spent > self.limits.events
                || (self.limits.is_canceled)();
            results.insert(index, tested);
            if is_over { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        });
        results
    }
}

struct Candidate<T> {
    /// The position among all candidates of one edit.
    position: usize,
    identity: String,
    case: T,
}

/// The result of removing a chunk from a list.
pub struct Removal {
    /// The position at which the chunk began.
    pub start: usize,
    /// The new length of the list.
    pub remaining: usize,
}

/// Removes the first of the chunks that a failure does not need, if there is such a chunk.
pub type RemoveFirst<'a> = dyn FnMut(&[Range<usize>]) -> Option<Removal> + 'a;

/// Offers a whole list for removal, and then its halves, its quarters and so on down to single
/// items. Large chunks come first, because most of a random run is irrelevant to its failure.
pub fn thin(mut count: usize, remove_first: &mut RemoveFirst<'_>) {
    let mut size = count;
    while size > 0 {
        let mut first = 0;
        while first < count {
            let starts = (first..count).step_by(size);
            let chunks = Vec::from_iter(starts.map(|start| start..count.min(start + size)));
            let Some(removal) = remove_first(&chunks) else { break };
            (first, count) = (removal.start, removal.remaining);
        }
        size = count.min(size / 2);
    }
}
