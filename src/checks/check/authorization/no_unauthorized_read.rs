//! `no-read-without-right`: a client receives records only from topics that it is authorized to
//! read.
//!
//! The check uses the ACLs that the broker had when the fetch arrived. A client can therefore keep
//! reading briefly after its permission is revoked, until the broker applies the change and any
//! waiting fetch completes.
//!
//! The check fails at the fetch response that contains the records, or at the poll that returns
//! them. A response event names only one partition, so the other partitions in a response to an
//! external client are not checked.
//!
//! The check is not exercised if no record was read by a client that is subject to ACLs.

use super::RequestPermissions;
use crate::check::finding::{CheckContext, Finding};
use crate::check::list::{Check, RunEnd, Shared};
use crate::check::{CheckText, LogPosition, ViolationKind};
use tribunal_model::event::keys::escaped;
use tribunal_model::event::{ApiKey, ClientFact, Fact, NetworkFact};
use tribunal_model::security::Operation;

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct NoUnauthorizedRead(Finding, RequestPermissions);

impl NoUnauthorizedRead {
    #[inline(never)]
    fn evaluate(&mut self, ctx: CheckContext<'_>) {
        let read = match &ctx.event.fact {
            Fact::Client(ClientFact::PollReturned { poll }) => {
                poll.records.first().map(|first| (poll.partition, first.offset))
            }
            // A response with an error may name the partition to which access was denied.
            Fact::Network(NetworkFact::MessageSent { message, .. }) => {
                let has_records =
                    message.api == ApiKey::Fetch && message.batches > 0 && message.error.is_none();
                message.partition.zip(message.offset).filter(|_| has_records)
            }
            _ => return self.1.observe(ctx.event),
        };
        let Some((partition, offset)) = read else { return };
        match self.1.evaluate(
            ctx.event.trail.origin,
            Operation::Read,
            &ctx.names.topic(partition.topic),
        ) {
            None => {}
            Some(Ok(())) => self.0.count_case(),
            Some(Err(client)) => {
                let (principal, location) =
                    (escaped(client.principal.as_bytes()), ctx.names.location(partition, offset));
                self.0.violate(
                    ctx,
                    ViolationKind("unauthorized-read"),
                    Some(LogPosition::new(partition, offset)),
                    format!(
                        "{principal} received {location} without permission to read that topic"
                    ),
                );
            }
        }
    }
}

impl Check for NoUnauthorizedRead {
    const INFO: CheckText = CheckText {
        sentence: "A client receives records only from topics that the broker's ACLs allow it to \
                   read.",
        needs: "fetch responses and polls with records",
        unexercised: "no client that is subject to ACLs read a record",
        advisory: false,
    };

    fn observes(fact: &Fact) -> bool {
        RequestPermissions::observes(fact)
            || matches!(
                fact,
                Fact::Client(ClientFact::PollReturned { .. })
                    | Fact::Network(NetworkFact::MessageSent { .. })
            )
    }

    #[inline(always)]
    fn observe(&mut self, ctx: CheckContext<'_>, _shared: Shared<'_>) {
        if self.1.update_enabled(&ctx.event.fact) {
            self.evaluate(ctx);
        }
    }

    fn finish(self, _end: &RunEnd<'_>) -> Finding {
        self.0
    }
}
