//! Custom checks, which a program can add to the built-in checks.
//!
//! A custom check sees each event twice, once before and once after the shared [`RunState`] applies the event. The check can
//! compare the two states to find out what the event changed.

use super::checks::Checks;
use super::{CheckResult, Status};
use crate::check::shared::run_state::RunState;
use tribunal_model::event::{ConnectionNumber, Event};
use tribunal_model::ids::Step;

/// A user-defined check. Each run uses a new instance of the check.
pub trait CustomCheck {
    /// Returns the name under which the check appears in the results, such as `billed-once`.
    fn name(&self) -> &'static str;

    /// Called before the state applies an event. To report a violation, return an error that describes it in one sentence.
    fn before(&mut self, _event: &Event, _state: RunState<'_>) -> Result<(), String> {
        Ok(())
    }

    /// Called after the state has applied an event. To report a violation, return an error that describes it in one sentence.
    fn after(&mut self, event: &Event, state: RunState<'_>) -> Result<(), String>;

    /// Called when the run has ended. To report a violation, return an error that describes it in one sentence.
    fn end(&mut self, _state: RunState<'_>) -> Result<(), String> {
        Ok(())
    }

    /// Returns the number of cases that the check has evaluated. A check that evaluated no cases is reported as not exercised.
    fn cases(&self) -> u64;
}

/// The state of a custom check during a run.
pub struct CustomCheckRunner<'a> {
    check: &'a mut dyn CustomCheck,
    /// The first violation. The check receives no further events after a violation.
    violation: Option<(Option<Step>, String)>,
}

impl<'a> CustomCheckRunner<'a> {
    #[must_use]
    pub fn new(check: &'a mut dyn CustomCheck) -> Self {
        Self { check, violation: None }
    }

    /// Passes an event to both the custom check and the built-in checks.
    pub fn observe(&mut self, event: &Event, checks: &mut Checks) {
        self.observe_from(event, ConnectionNumber::default(), checks);
    }

    /// Like [`Self::observe`], but also takes `sender`, the connection that carried the event's record, if any.
    pub(super) fn observe_from(&mut self, event: &Event, sender: ConnectionNumber, checks: &mut Checks) {
        if self.violation.is_some() {
            return checks.observe_from(event, sender);
        }
        let before_result = self.check.before(event, checks.state());
        checks.observe_from(event, sender);
        let result = before_result.and_then(|()| self.check.after(event, checks.state()));
        self.violation = result.err().map(|detail| (Some(event.step), detail));
    }

    /// Finishes the custom check and returns its result.
    #[must_use]
    pub fn finish(self, checks: &Checks) -> CheckResult {
        let Self { check, violation } = self;
        let found = violation.or_else(|| check.end(checks.state()).err().map(|detail| (None, detail)));
        let (status, step, detail) = match (found, check.cases()) {
            (Some((step, detail)), _) => (Status::Violated, step, detail),
            (None, 0) => (Status::NotExercised, None, "the check evaluated no cases".to_owned()),
            (None, cases) => (Status::Ok, None, format!("cases: {cases}")),
        };
        CheckResult { step, ..CheckResult::new(check.name(), status, detail) }
    }
}
