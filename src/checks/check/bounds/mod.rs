//! `bounded-damage`: damage that a configuration accepts does not exceed what its settings permit.
//!
//! Some damage violates no guarantee. A record with `acks=1` can be lost, a retry can duplicate a
//! record, and an offset reset can skip or repeat records. This check verifies the limits of such
//! damage, so that a bug cannot hide behind it. No excuse applies to this check.
//!
//! The check is not exercised if no record was acknowledged and no position was reset.
//!
//! Tests: `tests/runs/verdicts/bounds.rs`.

mod losses;
mod positions;
mod requests;

use super::CheckText;
use super::change::ObservedChange;
use super::finding::{CheckContext, Finding};
use super::list::{Check, RunEnd, Shared};
use tribunal_model::event::{ApiKey, ClientFact, Fact, NetworkFact};

#[derive(Clone, Debug, Default)]
pub(super) struct BoundedDamage {
    requests: requests::ProduceRequests,
    elections: losses::UncleanElections,
    finding: Finding,
}

impl Check for BoundedDamage {
    const INFO: CheckText = CheckText {
        sentence: "Losses, retries and offset resets stay within what the settings permit.",
        needs: "acknowledged records and offset resets",
        unexercised: "no record was acknowledged, and no position was reset",
        advisory: false,
    };

    #[inline(always)]
    fn observes(fact: &Fact) -> bool {
        match fact {
            Fact::Network(NetworkFact::MessageSent { message, .. }) => {
                message.api == ApiKey::Produce
            }
            Fact::Network(NetworkFact::ConnectionClosed { .. })
            | Fact::Client(ClientFact::SendRetried { .. } | ClientFact::PositionSet { .. })
            | Fact::Controller(_)
            | Fact::World(_) => true,
            _ => false,
        }
    }

    fn observe(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        self.elections.observe(ctx.event);
        self.requests.observe(ctx, &shared.tolerances.bounds, &mut self.finding);
        positions::evaluate(ctx, shared, &mut self.finding);
    }

    #[inline(always)]
    fn on_change(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, change: ObservedChange<'_>) {
        match change {
            ObservedChange::Acknowledged { partition, record, .. } => {
                losses::evaluate_acknowledgment(ctx, shared, partition, &record, &mut self.finding);
            }
            ObservedChange::PartitionChanged { partition, before: Some(before) } => {
                self.elections.observe_change(shared, partition, before);
            }
            ObservedChange::BecameNewestLeader { partition } => {
                self.elections.evaluate(ctx, partition, &mut self.finding);
                losses::evaluate_leader(ctx, shared, partition, &mut self.finding);
            }
            _ => {}
        }
    }

    fn finish(self, _end: &RunEnd<'_>) -> Finding {
        self.finding
    }
}
