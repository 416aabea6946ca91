//! Properties, which are custom checks that are written as closures.

mod offenders;
mod ready_made;

pub use offenders::Offenders;
pub use ready_made::Property;

use crate::check::{CustomCheck, RunState};
use crate::event::{Event, Fact, ReplicaFact};
use crate::sim::assertion::catch_assertion;
use tribunal_checks::internal::note_if_superficial;

/// The value that a property returns: its [`Offenders`], a `bool`, a `Result` whose error describes
/// the violation, or `()` if the property uses `assert!`.
pub trait PropertyResult {
    /// Returns the description of the violation, or `None` if the property holds.
    fn violation(self) -> Option<String>;

    #[doc(hidden)]
    fn into_offenders(self) -> Offenders
    where
        Self: Sized,
    {
        Offenders { message: self.violation(), ..Offenders::default() }
    }
}

impl PropertyResult for bool {
    fn violation(self) -> Option<String> {
        (!self).then(|| "the property is false".to_owned())
    }
}

impl PropertyResult for () {
    fn violation(self) -> Option<String> {
        None
    }
}

impl<E: std::fmt::Display> PropertyResult for Result<(), E> {
    fn violation(self) -> Option<String> {
        self.err().map(|error| error.to_string())
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Quantifier {
    Always,
    Sometimes,
    AtEnd,
}

pub(super) type Predicate<'a> = dyn Fn(RunState<'_>) -> Offenders + Sync + 'a;

/// A property during one run.
#[derive(Clone)]
pub(super) struct PropertyCheck<'a> {
    pub(super) name: &'static str,
    pub(super) quantifier: Quantifier,
    pub(super) predicate: &'a Predicate<'a>,
    pub(super) cases: u64,
}

impl PropertyCheck<'_> {
    fn evaluate(&mut self, state: RunState<'_>, is_end: bool) -> Result<(), String> {
        state.take_is_vacuous();
        let mut found = Offenders::default();
        let panic = guarded(|| {
            found = (self.predicate)(state);
            Ok(())
        })
        .err();
        let is_decided = self.quantifier != Quantifier::AtEnd && (self.cases > 0 || !is_end);
        if !is_decided && state.note_obstacle(self.name) {
            return Ok(());
        }
        let holds = found.message.is_none();
        let violation = found.message.filter(|_| self.quantifier != Quantifier::Sometimes);
        if let Some(message) = panic.or(violation) {
            state.note_violation(self.name, (&found.records, &found.events), None);
            return Err(message);
        }
        if is_end && self.quantifier != Quantifier::Sometimes {
            note_if_superficial(state, self.name);
        }
        if self.quantifier == Quantifier::AtEnd {
            state.note_undone_work(self.name);
        }
        self.cases += u64::from(holds && !state.take_is_vacuous());
        Ok(())
    }
}

impl CustomCheck for PropertyCheck<'_> {
    fn name(&self) -> &'static str {
        self.name
    }

    fn after(&mut self, event: &Event, state: RunState<'_>) -> Result<(), String> {
        match (self.quantifier, &event.fact) {
            (Quantifier::AtEnd, _) => Ok(()),
            (Quantifier::Sometimes, _) if self.cases > 0 => Ok(()),
            // These frequent events change neither records nor partitions.
            (
                _,
                Fact::Network(_)
                | Fact::Replica(
                    ReplicaFact::FollowerProgressed { .. }
                    | ReplicaFact::HighWatermarkLearned { .. },
                ),
            ) => Ok(()),
            _ => self.evaluate(state, false),
        }
    }

    fn end(&mut self, state: RunState<'_>) -> Result<(), String> {
        self.evaluate(state, true)
    }

    fn cases(&self) -> u64 {
        self.cases
    }

    fn fork<'a>(&self) -> Option<Box<dyn CustomCheck + 'a>>
    where
        Self: 'a,
    {
        Some(Box::new(self.clone()))
    }
}

/// Turns a panic in a custom check into a violation, so that the failure has a seed and a step like
/// any other.
#[doc(hidden)]
pub struct PanicGuard<C>(pub C);

fn guarded(evaluate: impl FnOnce() -> Result<(), String>) -> Result<(), String> {
    let mut result = Ok(());
    catch_assertion(|| result = evaluate())
        .map_err(|panic| format!("the check panicked: {panic}"))?;
    result
}

impl<C: std::ops::DerefMut<Target: CustomCheck>> CustomCheck for PanicGuard<C> {
    fn name(&self) -> &'static str {
        self.0.name()
    }

    fn before(&mut self, event: &Event, state: RunState<'_>) -> Result<(), String> {
        guarded(|| self.0.before(event, state))
    }

    fn after(&mut self, event: &Event, state: RunState<'_>) -> Result<(), String> {
        guarded(|| self.0.after(event, state))
    }

    fn end(&mut self, state: RunState<'_>) -> Result<(), String> {
        guarded(|| self.0.end(state))
    }

    fn cases(&self) -> u64 {
        self.0.cases()
    }

    fn fork<'a>(&self) -> Option<Box<dyn CustomCheck + 'a>>
    where
        Self: 'a,
    {
        Some(Box::new(PanicGuard(self.0.fork()?)))
    }
}
