//! `no-read-without-right`: records reach only a client that may read their topic.
//!
//! Promises: the right is judged by the ACLs that the broker had when the fetch arrived. So a client reads on for a moment after its
//! right was taken away: until the broker has heard of that, and one fetch more if one was waiting.
//!
//! Violated: at the answer with the records, or at the poll that returns them. An answer names one partition, so of a client outside the
//! others are not judged.
//!
//! Not exercised: no client whose rights are ACLs has read anything.

use super::RequestRights;
use crate::check::finding::{CheckContext, ClaimPromise, Finding};
use crate::check::list::{Check, RunEnd, Shared};
use crate::check::{CheckResult, Claim, Place};
use tribunal_model::event::keys::escaped;
use tribunal_model::event::{ApiKey, ClientFact, Fact, NetworkFact};
use tribunal_model::security::Operation;

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct NoReadWithoutRight(Finding, RequestRights);

impl NoReadWithoutRight {
    #[inline(never)]
    fn judge(&mut self, ctx: CheckContext<'_>) {
        let read = match &ctx.event.fact {
            Fact::Client(ClientFact::PollReturned { poll }) => poll.records.first().map(|first| (poll.partition, first.offset)),
            // With an error it may name the partition that was refused.
            Fact::Network(NetworkFact::MessageSent { message, .. }) => {
                let has_records = message.api == ApiKey::Fetch && message.batches > 0 && message.error.is_none();
                message.partition.zip(message.offset).filter(|_| has_records)
            }
            _ => return self.1.observe(ctx.event),
        };
        let Some((partition, offset)) = read else { return };
        match self.1.judge(ctx.event.trail.origin, Operation::Read, &ctx.names.topic(partition.topic)) {
            None => {}
            Some(Ok(())) => self.0.judge(),
            Some(Err(client)) => {
                let (who, place) = (escaped(client.principal.as_bytes()), ctx.names.place(partition, offset));
                self.0.violate(ctx, Some(Place::new(partition, offset)), format!("{who} got {place}, and may not read that topic"));
            }
        }
    }
}

impl Check for NoReadWithoutRight {
    const CLAIM: Claim = Claim {
        name: "no-read-without-right",
        sentence: "Records reach only a client that may read their topic, by the ACLs that its broker has.",
        needs: "answers and polls with records",
        unexercised: "no client with ACLs has read",
        advisory: false,
    };

    fn observes(fact: &Fact) -> bool {
        RequestRights::observes(fact)
            || matches!(fact, Fact::Client(ClientFact::PollReturned { .. }) | Fact::Network(NetworkFact::MessageSent { .. }))
    }

    #[inline(always)]
    fn observe(&mut self, ctx: CheckContext<'_>, _shared: Shared<'_>) {
        if self.1.is_awake(&ctx.event.fact) {
            self.judge(ctx);
        }
    }

    fn finish(self, end: &RunEnd<'_>) -> CheckResult {
        self.0.result(&Self::CLAIM, ClaimPromise::MADE, end)
    }
}
