//! Decides over all cases of a proptest test what was not tested, and reports it although the test
//! harness hides the output of a passing test.
//!
//! Proptest has no hook for the end of a test, but it drops its strategy and its configuration at
//! that point. Each of ours therefore holds a [`TestScope`] from the first case onward, and the test
//! ends when the last holder is dropped.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::io::Write as _;
use std::sync::{Arc, Mutex, OnceLock, PoisonError, Weak};

use super::test_output::test_name;
use crate::escape::shown;
use crate::scenario::internal::Weakness;

thread_local! {
    static CURRENT: RefCell<Weak<Mutex<Cases>>> = const { RefCell::new(Weak::new()) };
    static PRINTED: RefCell<BTreeSet<String>> = const { RefCell::new(BTreeSet::new()) };
}

#[derive(Debug, Default)]
struct Cases {
    has_failed: bool,
    /// The reason why each required check is untested, or `None` once a case has tested it.
    checks: BTreeMap<String, Option<String>>,
    /// The limits that all cases have in common.
    limits: Option<Vec<String>>,
}

impl Drop for Cases {
    fn drop(&mut self) {
        if self.has_failed || std::thread::panicking() {
            return;
        }
        for (check, reason) in &self.checks {
            if let Some(reason) = reason {
                panic!("{check}: no case exercised this check, so nothing was tested ({reason})");
            }
        }
        self.limits.iter().flatten().for_each(|limit| print_limit(limit));
    }
}

/// A share in the test that is running on a thread.
#[derive(Clone, Debug, Default)]
pub struct TestScope(OnceLock<Arc<Mutex<Cases>>>);

impl TestScope {
    /// Joins the thread's test, or starts one.
    pub fn enter(&self) {
        CURRENT.with_borrow_mut(|current| {
            *current = Arc::downgrade(self.0.get_or_init(|| current.upgrade().unwrap_or_default()));
        });
    }

    /// Notes that a case has tested a check, or why it has not. Returns whether a test is running
    /// that will report an untested check at its end.
    #[must_use]
    pub fn defer(check: &str, reason: Option<&str>) -> bool {
        with_cases(|cases| {
            let known =
                cases.checks.entry(check.to_owned()).or_insert_with(|| reason.map(str::to_owned));
            known.take_if(|_| reason.is_none());
        })
    }

    /// Notes that a case has failed, after which the remaining cases only shrink it.
    pub fn fail() {
        with_cases(|cases| cases.has_failed = true);
    }
}

fn with_cases(update: impl FnOnce(&mut Cases)) -> bool {
    let Some(cases) = CURRENT.with_borrow(Weak::upgrade) else { return false };
    update(&mut cases.lock().unwrap_or_else(PoisonError::into_inner));
    true
}

/// Prints what a passing test has not tested, at the end of the whole test if one is running.
pub(super) fn report_limits(limits: impl IntoIterator<Item = String>) {
    let limits = Vec::from_iter(limits);
    let is_deferred = with_cases(|cases| {
        cases.limits.get_or_insert_with(|| limits.clone()).retain(|limit| limits.contains(limit));
    });
    limits.iter().filter(|_| !is_deferred).for_each(|limit| print_limit(limit));
}

/// Prints the weaknesses that the limits of a passing test have kept it from attacking.
pub(super) fn report_weaknesses<'a>(weaknesses: impl IntoIterator<Item = &'a Weakness>) {
    for weakness in weaknesses {
        print_warning(&format!("{}: {weakness}", weakness.requirement));
    }
}

fn print_limit(limit: &str) {
    print_warning(&format!("not tested: {limit}"));
}

fn print_warning(text: &str) {
    let test = test_name().map(|name| format!(" in {name}")).unwrap_or_default();
    let line = format!("tribunal: warning{test}: {}\n", shown(text));
    if PRINTED.with_borrow_mut(|printed| printed.insert(line.clone())) {
        // Unlike the output of `eprintln!`, this line is shown even if the test passes.
        _ = std::io::stderr().write_all(line.as_bytes());
    }
}
