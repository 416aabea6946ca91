//! Defines the coverage points. Each coverage point names a rare situation that a run can reach.
//!
//! When `explore` reports "0 failed", that result applies only to the situations that the runs
//! actually reached. Coverage points show which situations were reached and which remain untested.
//!
//! The `table` module defines the coverage points, and the `prior_state` module tracks the cluster
//! state that their conditions use.

mod prior_state;
mod table;

use prior_state::PriorState;
use table::Reached;
use tribunal_model::event::{Event, Fact, NetworkFact};

pub use table::MARKS;

/// A coverage point, which is a rare situation that a run may reach.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct CoveragePoint {
    /// The name that `explore` prints.
    pub label: &'static str,
    /// The identifier in results files and under the JSON key `marks`. The identifier never
    /// changes.
    pub name: &'static str,
    /// A one-sentence description of the situation.
    pub text: &'static str,
}

/// Tracks the coverage points that a run has reached so far.
#[derive(Clone, Debug, Default)]
#[doc(hidden)]
pub struct Coverage {
    reached: Reached,
    before: PriorState,
}

impl Coverage {
    /// Processes an event. Events must be passed in step order.
    pub fn observe(&mut self, event: &Event) {
        // `MessageSent` and `MessageDelivered` events make up two thirds of a trace. These events
        // trigger no coverage point and change no tracked state.
        if let Fact::Network(
            NetworkFact::MessageSent { .. } | NetworkFact::MessageDelivered { .. },
        ) = &event.fact
        {
            return;
        }
        self.observe_other(event);
    }

    /// This method is not inlined, so that the early return in `observe` needs no stack frame.
    #[inline(never)]
    fn observe_other(&mut self, event: &Event) {
        self.reached.observe(event, &self.before);
        self.before.apply(event);
    }

    /// Returns the coverage points that were reached, in the order of [`MARKS`].
    pub fn reached(&self) -> impl Iterator<Item = &'static CoveragePoint> + use<> {
        self.reached.coverage_points()
    }
}
