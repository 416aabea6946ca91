//! Lets a slow test run a sample of its cases in `cargo test`, and all of them in
//! `.ci/full thorough`.

/// Returns whether the tests should run all of their cases.
#[allow(clippy::disallowed_methods, reason = "the variable selects only the number of cases")]
pub fn is_thorough() -> bool {
    std::env::var_os("TRIBUNAL_THOROUGH").is_some()
}

/// Returns one of every `interval` cases, or all cases in a thorough run.
pub fn sample<T>(cases: impl IntoIterator<Item = T>, interval: usize) -> impl Iterator<Item = T> {
    cases.into_iter().step_by(if is_thorough() { 1 } else { interval })
}
