//! Decides over all cases of a property test whether a check was exercised.
//!
//! Proptest has no hook for the end of a test, but it drops its strategy at that point. Each
//! strategy of this module therefore holds a [`TestScope`] from its first case onward, and the test
//! fails when the last holder is dropped.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, OnceLock, PoisonError, Weak};

use crate::scenario::Scenario;
use crate::trial::batch::{Batch, FailureKind};

thread_local! {
    static CURRENT: RefCell<Weak<Exercised>> = const { RefCell::new(Weak::new()) };
}

/// Whether any case has exercised each required check. The map is `None` once a case has failed.
struct Exercised(Mutex<Option<BTreeMap<String, bool>>>);

impl Drop for Exercised {
    fn drop(&mut self) {
        let checks =
            self.0.get_mut().unwrap_or_else(PoisonError::into_inner).take().unwrap_or_default();
        if let Some((check, _)) = checks.iter().find(|(_, is_exercised)| !**is_exercised) {
            assert!(
                std::thread::panicking(),
                "{check}: no case exercised this check, so nothing was tested"
            );
        }
    }
}

/// A share in the test that is running on a thread.
#[derive(Default)]
pub(super) struct TestScope(OnceLock<Arc<Exercised>>);

impl TestScope {
    /// Joins the thread's test, or starts one.
    pub(super) fn enter(&self) {
        CURRENT.with_borrow_mut(|current| {
            let new = || Arc::new(Exercised(Mutex::new(Some(BTreeMap::new()))));
            *current = Arc::downgrade(self.0.get_or_init(|| current.upgrade().unwrap_or_else(new)));
        });
    }
}

/// Runs a property test whose scenarios come from your own strategy. Inside `test`,
/// [`check_seeds`](super::check_seeds) accepts a case that does not exercise a custom check or a
/// check that must hold.
///
/// The strategies of this module have the same effect until they are dropped, so they do not need
/// this function.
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
    let Some(test) = CURRENT.with_borrow(Weak::upgrade) else { return };
    let mut exercised = test.0.lock().unwrap_or_else(PoisonError::into_inner);
    for check in scenario
        .listed_checks()
        .into_iter()
        .chain(custom_check.into_iter().chain(["records"]).map(str::to_owned))
    {
        let is_untested = batch.failures_with_kinds().any(|(failure, kind)| {
            failure.check == check && kind == Some(&FailureKind::NothingTested)
        });
        batch.failures.retain(|failure| !is_untested || failure.check != check);
        if let Some(exercised) = exercised.as_mut() {
            *exercised.entry(check).or_default() |= !is_untested;
        }
    }
    exercised.take_if(|_| !batch.failures.is_empty());
}
