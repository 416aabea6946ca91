//! Decides over all cases of a property test whether a check was exercised.

use crate::check::Harm;
use crate::scenario::Scenario;
use crate::trial::batch::Batch;
pub(super) use tribunal_core::internal::TestScope;

/// Runs a property test whose scenarios come from your own strategy. Inside `test`,
/// [`check_seeds`](super::check_seeds), [`Trial::check`](crate::Trial::check) and
/// [`Simulation::finish`](crate::Simulation::finish) accept a case that does not exercise a property
/// or a check that must hold.
///
/// The strategies and the [`config`](super::config) of this module have the same effect until they
/// are dropped, so they do not need this function.
///
/// # Panics
///
/// Panics after `test` has returned if none of its cases exercised such a check.
pub fn whole_test<T>(test: impl FnOnce() -> T) -> T {
    let scope = TestScope::default();
    scope.enter();
    test()
}

/// Removes the failures for checks that a case did not exercise, if a test is running that reports
/// them at its end.
pub(super) fn defer_unexercised(
    batch: &mut Batch,
    scenario: &Scenario,
    custom_check: Option<&str>,
) {
    let required = scenario.required.iter().map(|it| it.name);
    let mut checks = scenario.listed_checks();
    checks.extend(required.chain(custom_check).chain(["records"]).map(str::to_owned));
    for check in checks {
        let untested = batch.failures_with_kinds().find(|(failure, kind)| {
            failure.check == check && kind.is_some_and(|kind| kind.harm == Harm::NothingTested)
        });
        if TestScope::defer(&check, untested.map(|(failure, _)| failure.detail.as_str()))
            && untested.is_some()
        {
            batch.failures.retain(|failure| failure.check != check);
        }
    }
    if !batch.failures.is_empty() {
        TestScope::fail();
    }
}
