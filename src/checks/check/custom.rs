//! Checks that a program brings along, beside those in this folder.
//!
//! A check sees each event twice: before and after the shared [`RunState`] has taken it up. What the event changed is the difference.
//!
//! Called by: `trial`, for `Trial::with_check`.

use super::checks::Checks;
use super::{CheckResult, Status};
use crate::check::shared::run_state::RunState;
use tribunal_model::event::{ConnectionNumber, Event};
use tribunal_model::ids::Step;

/// A check of your own. It is made anew for each run.
pub trait CustomCheck {
    /// Its name in the results, such as `billed-once`.
    fn name(&self) -> &'static str;

    /// An event that the state does not know of yet. Errors: what is wrong, in a sentence.
    fn before(&mut self, _event: &Event, _state: RunState<'_>) -> Result<(), String> {
        Ok(())
    }

    /// The same event, when the state has taken it up. Errors: what is wrong, in a sentence.
    fn after(&mut self, event: &Event, state: RunState<'_>) -> Result<(), String>;

    /// The run has ended. Errors: what is wrong, in a sentence.
    fn end(&mut self, _state: RunState<'_>) -> Result<(), String> {
        Ok(())
    }

    /// How many cases it has judged. A check without any has tested nothing, and its result says so.
    fn cases(&self) -> u64;
}

/// An own check during a run.
pub struct Watched<'a> {
    check: &'a mut dyn CustomCheck,
    /// The first violation. Nothing is judged after it.
    violation: Option<(Option<Step>, String)>,
}

impl<'a> Watched<'a> {
    #[must_use]
    pub fn new(check: &'a mut dyn CustomCheck) -> Self {
        Self { check, violation: None }
    }

    /// Passes an event to the check and to the others.
    pub fn observe(&mut self, event: &Event, checks: &mut Checks) {
        self.observe_from(event, ConnectionNumber::default(), checks);
    }

    /// `sender`: the connection of the record that the event may tell of.
    pub(super) fn observe_from(&mut self, event: &Event, sender: ConnectionNumber, checks: &mut Checks) {
        if self.violation.is_some() {
            return checks.observe_from(event, sender);
        }
        let early = self.check.before(event, checks.state());
        checks.observe_from(event, sender);
        let judged = early.and_then(|()| self.check.after(event, checks.state()));
        self.violation = judged.err().map(|detail| (Some(event.step), detail));
    }

    /// Its row in the table of checks.
    #[must_use]
    pub fn finish(self, checks: &Checks) -> CheckResult {
        let Self { check, violation } = self;
        let found = violation.or_else(|| check.end(checks.state()).err().map(|detail| (None, detail)));
        let (status, step, detail) = match (found, check.cases()) {
            (Some((step, detail)), _) => (Status::Violated, step, detail),
            (None, 0) => (Status::NotExercised, None, "it had nothing to judge".to_owned()),
            (None, cases) => (Status::Ok, None, format!("cases: {cases}")),
        };
        CheckResult { name: check.name(), status, decides: true, step, place: None, detail, known: None }
    }
}
