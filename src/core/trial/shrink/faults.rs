//! Shrinks only the faults of a scenario, which finds the trigger of an incident.

use super::edits::without_indexes;
use super::runner::Runner;
use crate::scenario::FaultSpec;

pub(in crate::trial) struct ShrunkFaults {
    pub faults: Vec<FaultSpec>,
    /// Whether the failure was shown to need each of the faults.
    pub is_minimal: bool,
    /// The number of events that were simulated.
    pub spent: u64,
}

/// Removes faults for as long as `test` reproduces the failure. `test` also returns the number of
/// events that it simulated.
///
/// Each guess lists the indexes of faults that are probably unrelated, and the first guess that
/// holds is applied.
pub(in crate::trial) fn shrink_faults(
    faults: &[FaultSpec],
    guesses: &[Vec<usize>],
    budget: u64,
    test: impl Fn(&[FaultSpec]) -> (bool, u64) + Sync,
) -> ShrunkFaults {
    let try_without = |faults: &[FaultSpec], removed: &[usize]| {
        if removed.is_empty() {
            return (None, 0);
        }
        let rest = without_indexes(faults, removed);
        let (is_reproduced, cost) = test(&rest);
        (is_reproduced.then_some(rest), cost)
    };
    let mut runner = Runner::with_all_cores(budget);
    let guessed = runner.find_first(guesses, &|guess| try_without(faults, guess));
    let mut faults = guessed.map_or_else(|| faults.to_vec(), |(_, rest)| rest);
    // Removing one fault can make an earlier one unnecessary.
    loop {
        let count = faults.len();
        let mut size = count;
        let mut start = 0;
        while size > 0 && !runner.is_stopped {
            let untested: Vec<usize> = (start..faults.len()).collect();
            let chunks: Vec<_> = untested.chunks(size).map(<[_]>::to_vec).collect();
            if let Some((index, rest)) =
                runner.find_first(&chunks, &|chunk| try_without(&faults, chunk))
            {
                faults = rest;
                start += index * size;
            } else {
                size /= 2;
                start = 0;
            }
        }
        if faults.len() == count || faults.len() <= 1 {
            return ShrunkFaults { faults, is_minimal: !runner.is_stopped, spent: runner.spent };
        }
    }
}
