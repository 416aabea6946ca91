//! Tests `trial::explore`.

use std::ops::ControlFlow;
use tribunal::trial::explore::*;

fn seeds(plan: &Plan, stop_at: u64) -> Vec<u64> {
    let mut seen = Vec::new();
    explore(
        plan,
        |seed| seed * 2,
        |seed, result| {
            assert_eq!(result, seed * 2);
            seen.push(seed);
            if seed >= stop_at { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        },
    );
    seen.sort_unstable();
    seen
}

#[test]
fn every_seed_is_in_one_shard_and_runs_once() {
    let plan = Plan { seeds: 10..31, jobs: 3, shard: Shard::WHOLE };
    assert_eq!(seeds(&plan, u64::MAX), (10..31).collect::<Vec<_>>());
    let shard_seeds = (0..4)
        .flat_map(|index| seeds(&Plan { shard: Shard { index, of: 4 }, ..plan.clone() }, u64::MAX));
    let mut all = shard_seeds.collect::<Vec<_>>();
    all.sort_unstable();
    assert_eq!(all, (10..31).collect::<Vec<_>>());
}

#[test]
fn stopping_early_leaves_no_gap_in_completed_seeds() {
    let seen = seeds(&Plan { seeds: 0..10_000, jobs: 4, shard: Shard::WHOLE }, 100);
    assert!(seen.len() < 10_000);
    let contiguous = seen.iter().zip(0..).all(|(seed, number)| *seed == number);
    assert!(contiguous, "seeds are started in order, and all that are started finish");
}
