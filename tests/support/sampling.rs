//! Lets a slow test run a sample of its cases in `cargo test`, and all of them in
//! `.ci/full thorough`. A slow test that has only one case is marked `#[ignore = "slow"]` instead,
//! and the same stage runs it.

/// Returns whether the tests should run all of their cases.
#[allow(clippy::disallowed_methods, reason = "the variable selects only the number of cases")]
pub fn is_thorough() -> bool {
    std::env::var_os("TRIBUNAL_THOROUGH").is_some()
}

/// Returns `thorough` in a thorough run, and `quick` otherwise.
pub fn quick_or<T>(quick: T, thorough: T) -> T {
    if is_thorough() { thorough } else { quick }
}

/// Returns one of every `interval` cases, or all cases in a thorough run.
pub fn sample<T>(cases: impl IntoIterator<Item = T>, interval: usize) -> impl Iterator<Item = T> {
    cases.into_iter().step_by(quick_or(interval, 1))
}

/// Returns only the first case, or all cases in a thorough run.
pub fn first_or_all<T>(cases: impl IntoIterator<Item = T>) -> impl Iterator<Item = T> {
    cases.into_iter().take(quick_or(1, usize::MAX))
}
