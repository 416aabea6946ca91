//! The older history of a run that cannot be simulated again, such as a served cluster.
//!
//! When events are dropped, the archive keeps the state of the cluster at each notable step, with
//! the explanation of that step, and at regular times in between. A full archive first drops the
//! regular states where they are closest together, and drops the faults last.

use tribunal_core::ids::Step;
use tribunal_core::time::Instant;
use tribunal_core::trace::View;

use crate::flow::{FlowStep, StepKind};

/// The largest number of states.
pub(crate) const STATES_MAX: usize = 240;
/// The number of regular states that notable steps cannot displace.
const REGULAR_MIN: usize = 60;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Worth {
    Regular,
    Notable,
    Fault,
}

#[derive(Clone, Debug)]
pub(super) struct ArchivedState {
    pub view: View,
    /// The step for which the state is kept, and its explanation.
    pub explained: Option<(Step, Explanation)>,
    worth: Worth,
}

/// The rule that Kafka followed at a step, and the events that led to the step.
#[derive(Clone, Debug, Default)]
pub struct Explanation {
    pub rule: Option<&'static str>,
    pub causes: Vec<String>,
}

/// The states in the order of their steps.
#[derive(Clone, Debug, Default)]
pub(super) struct Archive(Vec<ArchivedState>);

/// Returns whether a step is a fault or a loss of records, which the keys for problems visit.
#[must_use]
pub fn is_problem(step: &FlowStep) -> bool {
    matches!(step.kind, StepKind::Fault | StepKind::Down | StepKind::Loss)
}

impl Archive {
    pub fn states(&self) -> &[ArchivedState] {
        &self.0
    }

    pub fn add_regular(&mut self, view: View) {
        self.insert(ArchivedState { view, explained: None, worth: Worth::Regular });
    }

    pub fn add_step(&mut self, step: &FlowStep, view: View, explanation: Explanation) {
        let worth = if is_problem(step) { Worth::Fault } else { Worth::Notable };
        self.insert(ArchivedState { view, explained: Some((step.step, explanation)), worth });
    }

    fn insert(&mut self, state: ArchivedState) {
        let index = self.0.partition_point(|own| own.view.step() <= state.view.step());
        self.0.insert(index, state);
        if self.0.len() > STATES_MAX {
            self.drop_one();
        }
    }

    fn drop_one(&mut self) {
        let regular = self.0.iter().filter(|state| state.worth == Worth::Regular).count();
        let candidates = self.0.windows(3).zip(1..).filter_map(|(neighbors, index)| {
            let [before, state, after] = neighbors else { return None };
            let is_protected = state.worth == Worth::Regular && regular <= REGULAR_MIN;
            Some(((is_protected, state.worth, after.view.at().since(before.view.at())), index))
        });
        if let Some((_, index)) = candidates.min() {
            self.0.remove(index);
        }
    }

    /// Returns the latest state at or before a time.
    pub fn at(&self, time: Instant) -> Option<&View> {
        let index = self.0.partition_point(|state| state.view.at() <= time);
        Some(&self.0.get(index.saturating_sub(1))?.view)
    }

    pub fn at_step(&self, step: Step) -> Option<&View> {
        self.0.iter().map(|state| &state.view).rfind(|view| view.step() == Some(step))
    }

    pub fn explanation(&self, step: Step) -> Option<&Explanation> {
        let mut explained = self.0.iter().filter_map(|state| state.explained.as_ref());
        explained.find(|(own, _)| *own == step).map(|(_, explanation)| explanation)
    }
}
