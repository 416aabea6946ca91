//! Marks: rare situations, each with a name. A search that has never been there says nothing about them.
//!
//! A failure is a sentence about the runs that were made. What `explore` reports as "0 failed" is worth as much as the situations
//! that those runs came into; the marks tell which ones they were, and which none has reached.
//!
//! | to understand | read |
//! |---|---|
//! | the situations, one line each | `table` |
//! | what was so before the event | `before` |
//!
//! Called by: `trial`, with every event of a run of many.

mod before;
mod table;

use before::Before;
use table::Reached;
use tribunal_model::event::{Event, Fact, NetworkFact};

pub use table::MARKS;

/// A rare situation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Mark {
    /// The name that `explore` prints.
    pub label: &'static str,
    /// The identifier in results files and under the JSON key `marks`. The identifier never changes.
    pub name: &'static str,
    /// One sentence.
    pub text: &'static str,
}

/// The marks that a run has reached so far.
#[derive(Clone, Debug, Default)]
pub struct Marks {
    reached: Reached,
    before: Before,
}

impl Marks {
    /// Takes up an event. Events come in the order of their steps.
    #[inline]
    pub fn observe(&mut self, event: &Event) {
        // Two thirds of all events. No mark is about them, and nothing changes with them.
        if let Fact::Network(NetworkFact::MessageSent { .. } | NetworkFact::MessageDelivered { .. }) = &event.fact {
            return;
        }
        self.reached.observe(event, &self.before);
        self.before.apply(event);
    }

    /// The marks that were reached, in the order of [`MARKS`].
    pub fn reached(&self) -> impl Iterator<Item = &'static Mark> + use<> {
        self.reached.marks()
    }
}
