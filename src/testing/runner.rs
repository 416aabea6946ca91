//! Configures the proptest runner.

use proptest::test_runner::{Config, RngSeed};

use crate::trial::search::number_from_env;

/// Returns a `proptest!` configuration that runs the given number of cases and generates the same
/// cases every time.
///
/// Simulating a cluster takes longer than a typical proptest case, so proptest's default of 256
/// cases is usually too many. To generate different cases, set the `PROPTEST_RNG_SEED` environment
/// variable. `PROPTEST_CASES` overrides the number of cases, and proptest saves failed cases in its
/// regression files.
///
/// ```
/// use proptest::prelude::*;
/// use tribunal::testing;
///
/// proptest!(testing::config(5), |(cluster in testing::clusters())| {
///     prop_assert!(cluster.producers.is_empty());
/// });
/// ```
///
/// # Panics
///
/// Panics if `cases` is 0, because the test would pass without running anything.
#[must_use]
pub fn config(cases: u32) -> Config {
    let stated = number_from_env("PROPTEST_CASES").unwrap_or_else(|error| panic!("{error}"));
    let cases = stated.map_or(cases, |cases| u32::try_from(cases).unwrap_or(u32::MAX));
    assert!(cases > 0, "a property test needs at least one case");
    let default = Config::default();
    // By default, proptest picks a new seed for each run, which would make tests flaky.
    let rng_seed =
        if default.rng_seed == RngSeed::Random { RngSeed::Fixed(0) } else { default.rng_seed };
    Config { cases, rng_seed, ..default }
}

#[cfg(test)]
mod tests {
    #[test]
    #[should_panic(expected = "needs at least one case")]
    fn rejects_zero_cases() {
        let _ = super::config(0);
    }
}
