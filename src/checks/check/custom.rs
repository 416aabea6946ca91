//! Custom checks, which a program can add to the built-in checks.
//!
//! A custom check sees each event twice, once before and once after the shared [`RunState`] applies
//! the event. The check can compare the two states to find out what the event changed.

use super::checks::Checks;
use super::records::required::{RequiredGuarantee, require};
use super::{CheckResult, Status};
use crate::check::shared::run_state::RunState;
use tribunal_model::event::{ConnectionNumber, Event};
use tribunal_model::ids::Step;

/// A user-defined check. Each run uses a new instance of the check.
pub trait CustomCheck {
    /// Returns the name under which the check appears in the results, such as `billed-once`.
    fn name(&self) -> &'static str;

    /// Called before the state applies an event. To report a violation, return an error that
    /// describes it in one sentence.
    fn before(&mut self, _event: &Event, _state: RunState<'_>) -> Result<(), String> {
        Ok(())
    }

    /// Called after the state has applied an event. To report a violation, return an error that
    /// describes it in one sentence.
    fn after(&mut self, event: &Event, state: RunState<'_>) -> Result<(), String>;

    /// Called when the run has ended. To report a violation, return an error that describes it in
    /// one sentence.
    fn end(&mut self, _state: RunState<'_>) -> Result<(), String> {
        Ok(())
    }

    /// Returns the number of cases that the check has evaluated. A check that evaluated no cases is
    /// reported as not exercised.
    fn cases(&self) -> u64;

    /// Returns a copy of the check in its current state. This method is optional, but it makes
    /// forking a run faster. Without it, a fork passes all earlier events to a new instance of the
    /// check.
    fn fork<'a>(&self) -> Option<Box<dyn CustomCheck + 'a>>
    where
        Self: 'a,
    {
        None
    }
}

/// The state of a custom check during a run.
pub struct CustomCheckRunner<'a> {
    check: &'a mut dyn CustomCheck,
    violation: FirstViolation,
}

impl<'a> CustomCheckRunner<'a> {
    #[must_use]
    pub fn new(check: &'a mut dyn CustomCheck) -> Self {
        Self { check, violation: FirstViolation::default() }
    }

    /// Passes an event to both the custom check and the built-in checks.
    pub fn observe(&mut self, event: &Event, checks: &mut Checks) {
        self.observe_from(event, ConnectionNumber::default(), checks);
    }

    /// Like [`Self::observe`], but also takes `sender`, the connection that carried the event's
    /// record, if any.
    pub(super) fn observe_from(
        &mut self,
        event: &Event,
        sender: ConnectionNumber,
        checks: &mut Checks,
    ) {
        checks.enable_records();
        self.violation.evaluate(event, || self.check.before(event, checks.state()));
        checks.observe_from(event, sender);
        self.violation.evaluate(event, || self.check.after(event, checks.state()));
    }

    /// Finishes the custom check and returns its result.
    #[must_use]
    pub fn finish(self, checks: &Checks) -> CheckResult {
        self.violation.finish(self.check, checks)
    }
}

/// Like [`CustomCheckRunner`], but owns any number of checks.
#[derive(Default)]
#[doc(hidden)]
pub struct CustomCheckSet<'a>(Members<'a>);

#[derive(Default)]
struct Members<'a> {
    custom: Vec<(Box<dyn CustomCheck + 'a>, FirstViolation)>,
    /// The guarantees that the set passes to the built-in checks before the first event.
    required: Vec<RequiredGuarantee>,
}

/// Returns a set that adds guarantees to those of the scenario.
#[must_use]
pub fn requiring<'a>(required: Vec<RequiredGuarantee>) -> CustomCheckSet<'a> {
    CustomCheckSet(Members { custom: Vec::new(), required })
}

impl<'a> CustomCheckSet<'a> {
    pub fn add(&mut self, check: Box<dyn CustomCheck + 'a>) {
        self.0.custom.push((check, FirstViolation::default()));
    }

    /// Returns a function that passes each event to `record` and then evaluates it. It is defined
    /// here because this crate is optimized in every release build.
    #[doc(hidden)]
    #[inline(never)]
    pub fn observer<'b>(
        &'b mut self,
        checks: &'b mut Checks,
        record: &'b mut Observer<'_>,
    ) -> Box<Observer<'b>> {
        self.pass_guarantees(checks);
        if self.0.custom.is_empty() {
            Box::new(move |event, source| {
                record(event, source);
                checks.observe(event);
            })
        } else {
            Box::new(move |event, source| {
                record(event, source);
                self.observe(event, checks);
            })
        }
    }

    pub fn observe(&mut self, event: &Event, checks: &mut Checks) {
        if self.0.custom.is_empty() && self.0.required.is_empty() {
            checks.observe(event);
        } else {
            self.around(event, checks, &mut |checks| checks.observe(event));
        }
    }

    /// Evaluates the custom checks before and after `apply` passes the event to the built-in checks.
    #[inline(never)]
    pub(super) fn around(
        &mut self,
        event: &Event,
        checks: &mut Checks,
        apply: &mut dyn FnMut(&mut Checks),
    ) {
        self.pass_guarantees(checks);
        for (check, violation) in &mut self.0.custom {
            checks.enable_records();
            violation.evaluate(event, || check.before(event, checks.state()));
        }
        apply(checks);
        for (check, violation) in &mut self.0.custom {
            violation.evaluate(event, || check.after(event, checks.state()));
        }
    }

    fn pass_guarantees(&mut self, checks: &mut Checks) {
        self.0.required.drain(..).for_each(|required| require(checks, &required));
    }

    pub fn has_violation(&self) -> bool {
        self.0.custom.iter().any(|(_, violation)| violation.0.is_some())
    }

    pub fn names(&self) -> Vec<&'static str> {
        let guarantees = self.0.required.iter().map(|required| required.name);
        guarantees.chain(self.0.custom.iter().map(|(check, _)| check.name())).collect()
    }

    /// Returns a copy of the set, unless one of its checks cannot be copied.
    pub fn fork(&self) -> Option<Self> {
        self.0
            .custom
            .iter()
            .map(|(check, violation)| Some((check.fork()?, violation.clone())))
            .collect::<Option<_>>()
            .map(|custom| Self(Members { custom, required: self.0.required.clone() }))
    }

    pub fn finish(self, checks: &Checks) -> Vec<CheckResult> {
        self.0
            .custom
            .into_iter()
            .map(|(mut check, violation)| violation.finish(&mut *check, checks))
            .collect()
    }
}

/// The first violation of a custom check. The check receives no further events after a violation.
#[derive(Clone, Default)]
struct FirstViolation(Option<(Option<Step>, String)>);

impl FirstViolation {
    fn evaluate(&mut self, event: &Event, check: impl FnOnce() -> Result<(), String>) {
        if self.0.is_none() {
            self.0 = check().err().map(|detail| (Some(event.step), detail));
        }
    }

    fn finish(self, check: &mut dyn CustomCheck, checks: &Checks) -> CheckResult {
        let found = self.0.or_else(|| check.end(checks.state()).err().map(|detail| (None, detail)));
        let (status, step, detail) = match (found, check.cases()) {
            (Some((step, detail)), _) => (Status::Violated, step, detail),
            (None, 0) => (Status::NotExercised, None, "the check evaluated no cases".to_owned()),
            (None, cases) => (Status::Ok, None, format!("cases: {cases}")),
        };
        CheckResult { step, ..CheckResult::new(check.name(), status, detail) }
    }
}

type Observer<'a> = dyn FnMut(&Event, &'static std::panic::Location<'static>) + 'a;
