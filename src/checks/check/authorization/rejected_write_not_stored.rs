//! `refused-write-not-stored`: a leader never appends records from a client that failed
//! authentication or lacks write permission.
//!
//! The check uses the ACLs that the leader had when the request arrived. The check ignores records
//! that a coordinator writes to an internal topic on behalf of a client. Those writes require
//! permissions on the group or transactional ID instead.
//!
//! The check fails at the unauthorized append. The check is not exercised if no record was written
//! by a client that is subject to ACLs.

use super::RequestPermissions;
use crate::check::finding::{CheckContext, Finding};
use crate::check::list::{Check, RunEnd, Shared};
use crate::check::{CheckText, LogPosition, ViolationKind};
use tribunal_model::event::keys::escaped;
use tribunal_model::event::{ApiKey, Fact, LogFact, NetworkFact, is_internal};
use tribunal_model::ids::{ProcessId, Step, TopicPartition};
use tribunal_model::security::Operation;
use tribunal_model::sorted::SortedSet;

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct RejectedWriteNotStored {
    finding: Finding,
    permissions: RequestPermissions,
    /// The requests that operators use to abort transactions. These requests require a cluster
    /// permission instead of a topic permission.
    marker_requests: SortedSet<Step>,
}

fn is_marker_request(fact: &Fact) -> bool {
    matches!(
        fact,
        Fact::Network(NetworkFact::MessageSent { message, .. })
            if message.api == ApiKey::WriteTxnMarkers
    )
}

impl RejectedWriteNotStored {
    #[inline(never)]
    fn evaluate(&mut self, ctx: CheckContext<'_>) {
        if is_marker_request(&ctx.event.fact) && matches!(ctx.event.process, ProcessId::Client(_)) {
            self.marker_requests.insert(ctx.event.step);
        }
        let Fact::Log(LogFact::RecordsAppended { partition, batch }) = &ctx.event.fact else {
            return self.permissions.observe(ctx.event);
        };
        let topic = ctx.names.topic(partition.topic);
        if is_internal(&topic)
            || *partition == TopicPartition::METADATA
            || self.marker_requests.contains(&ctx.event.trail.origin)
        {
            return;
        }
        match self.permissions.evaluate(ctx.event.trail.origin, Operation::Write, &topic) {
            None => {}
            Some(Ok(())) => self.finding.count_case(),
            Some(Err(client)) => {
                let (principal, location) = (
                    escaped(client.principal.as_bytes()),
                    ctx.names.location(*partition, batch.base),
                );
                self.finding.violate(
                    ctx,
                    ViolationKind("unauthorized-write"),
                    Some(LogPosition::new(*partition, batch.base)),
                    format!(
                        "{principal} wrote {location} without permission to write to that topic"
                    ),
                );
            }
        }
    }
}

impl Check for RejectedWriteNotStored {
    const INFO: CheckText = CheckText {
        sentence: "A leader stores a client's records only if the broker's ACLs allow that client \
                   to write to the topic.",
        needs: "batches from clients that are subject to ACLs",
        unexercised: "no client that is subject to ACLs wrote a record",
        advisory: false,
    };

    fn observes(fact: &Fact) -> bool {
        RequestPermissions::observes(fact)
            || matches!(fact, Fact::Log(LogFact::RecordsAppended { .. }))
            || is_marker_request(fact)
    }

    #[inline(always)]
    fn observe(&mut self, ctx: CheckContext<'_>, _shared: Shared<'_>) {
        if self.permissions.update_enabled(&ctx.event.fact) {
            self.evaluate(ctx);
        }
    }

    fn finish(self, _end: &RunEnd<'_>) -> Finding {
        self.finding
    }
}
