//! Configures the proptest runner.

use std::any::Any;
use std::fmt;

use proptest::test_runner::{Config, FailurePersistence, PersistedSeed, RngSeed};

use super::whole_test::TestScope;
use crate::trial::search::number_from_env;

/// Returns a `proptest!` configuration that runs the given number of cases and generates the same
/// cases every time.
///
/// Simulating a cluster takes longer than a typical proptest case, so proptest's default of 256
/// cases is usually too many. To generate different cases, set the `PROPTEST_RNG_SEED` environment
/// variable. `PROPTEST_CASES` overrides the number of cases, and proptest saves failed cases in its
/// regression files. Whether a property was tested is decided for the
/// [whole test](super::whole_test).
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
    let hook =
        StartHook { persistence: default.failure_persistence.clone(), scope: TestScope::default() };
    Config { cases, rng_seed, failure_persistence: Some(Box::new(hook)), ..default }
}

/// Starts a whole test when proptest loads its regressions, which is its first action.
#[derive(Clone, Debug)]
struct StartHook {
    persistence: Option<Box<dyn FailurePersistence>>,
    scope: TestScope,
}

impl FailurePersistence for StartHook {
    fn load_persisted_failures2(&self, file: Option<&'static str>) -> Vec<PersistedSeed> {
        self.scope.enter();
        self.persistence.iter().flat_map(|it| it.load_persisted_failures2(file)).collect()
    }

    fn save_persisted_failure2(
        &mut self,
        file: Option<&'static str>,
        seed: PersistedSeed,
        value: &dyn fmt::Debug,
    ) {
        TestScope::fail();
        if let Some(persistence) = &mut self.persistence {
            persistence.save_persisted_failure2(file, seed, value);
        }
    }

    fn box_clone(&self) -> Box<dyn FailurePersistence> {
        Box::new(self.clone())
    }

    fn eq(&self, other: &dyn FailurePersistence) -> bool {
        other
            .as_any()
            .downcast_ref::<Self>()
            .is_some_and(|other| self.persistence == other.persistence)
    }

    fn as_any(&self) -> &dyn Any {
        self
    }
}

#[cfg(test)]
mod tests {
    #[test]
    #[should_panic(expected = "needs at least one case")]
    fn rejects_zero_cases() {
        let _ = super::config(0);
    }
}
