//! `assertions-hold`: no assertion in the simulator fails.
//!
//! A failed assertion always indicates a bug in the simulator and never reflects Kafka's behavior.
//!
//! The check fails at an `AssertionFailed` event, which ends the run. Every run exercises this
//! check.

use super::finding::{CheckContext, Finding};
use super::list::{Check, RunEnd, Shared};
use super::{CheckText, ViolationKind};
use tribunal_model::event::{Fact, WorldFact};

#[derive(Clone, Debug, Default)]
pub(super) struct AssertionsHold(Finding);

impl Check for AssertionsHold {
    const INFO: CheckText = CheckText {
        sentence: "No assertion in the simulator fails.",
        needs: "processes started",
        unexercised: "no process was started",
        advisory: false,
    };

    fn observes(fact: &Fact) -> bool {
        matches!(
            fact,
            Fact::World(WorldFact::ProcessStarted { .. } | WorldFact::AssertionFailed { .. })
        )
    }

    fn observe(&mut self, ctx: CheckContext<'_>, _shared: Shared<'_>) {
        match &ctx.event.fact {
            Fact::World(WorldFact::AssertionFailed { message }) => {
                let detail = format!(
                    "an assertion failed in {}: {message}",
                    ctx.names.process(ctx.event.process)
                );
                self.0.violate(ctx, ViolationKind("assertion-failed"), None, detail);
            }
            _ => self.0.count_case(),
        }
    }

    fn finish(self, _end: &RunEnd<'_>) -> Finding {
        self.0
    }
}
