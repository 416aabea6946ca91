//! `one-owner-per-partition`: two live members never process the same partition at the same time.
//!
//! A partition may be assigned to a consumer only after every previous owner has revoked it,
//! terminated or been removed by the coordinator. An application must not process records from a
//! revoked partition while another member owns that partition.
//!
//! The check fails at the second owner's `PartitionsAssigned` event, or at a `RecordProcessed`
//! event for a partition that another member owns. An overlap is allowed if either consumer is in
//! one of these situations:
//!
//! * The coordinator has removed the consumer because its session or the rebalance timed out, or
//!   because another process took over its `group.instance.id`. Kafka cannot stop such a consumer.
//!   A consumer that was unreachable may still act on an outdated assignment.
//! * The application has not polled within `max.poll.interval.ms`. The consumer has left the group,
//!   but the application keeps processing the records from its last poll until it polls again. A
//!   static member keeps its membership during this time but loses its partitions in the next
//!   assignment.
//! * A static member of a classic group missed a rebalance. The coordinator keeps the member until
//!   its session times out (KIP-345). The group leader still assigns partitions to the member, but
//!   its old partitions may have new owners. The member's commits are rejected until its next
//!   heartbeat reveals the rebalance.
//!
//! The check is not exercised if no partition was assigned.

use super::super::finding::{CheckContext, Finding};
use super::super::list::{Check, RunEnd, Shared};
use super::super::{CheckText, LogPosition, ViolationKind};
use crate::check::violation::Particulars;
use tribunal_model::event::{ClientFact, Fact, GroupId};
use tribunal_model::ids::TopicPartition;

#[derive(Clone, Debug, Default)]
pub(in super::super) struct OneOwnerPerPartition {
    finding: Finding,
}

impl OneOwnerPerPartition {
    fn evaluate_assigned(
        &mut self,
        ctx: CheckContext<'_>,
        shared: Shared<'_>,
        group: &GroupId,
        partitions: &[TopicPartition],
    ) {
        let groups = &shared.groups;
        // The coordinator has removed this consumer or rebalanced without it, but cannot stop it
        // from applying an earlier assignment.
        if !groups.is_member(ctx.event.process, group)
            || groups.is_outdated(ctx.event.process, group)
        {
            return;
        }
        for partition in partitions {
            self.finding.count_case();
            if let Some(other_owner) = groups.other_owner(ctx.event.process, group, *partition) {
                let (name, other) =
                    (ctx.names.process(ctx.event.process), ctx.names.process(other_owner));
                let partition_name = ctx.names.partition(*partition);
                let detail = format!(
                    "{name} was assigned {partition_name} in group {group} while member {other} \
                     still owned that partition"
                );
                let detection = ctx
                    .detection(ViolationKind("two-owners"), None, detail)
                    .in_partition(*partition);
                self.finding.report(ctx, detection.with(Particulars::OtherOwner(other_owner)));
            }
        }
    }

    fn evaluate_processed(
        &mut self,
        ctx: CheckContext<'_>,
        shared: Shared<'_>,
        location: LogPosition,
    ) {
        let groups = &shared.groups;
        let LogPosition { partition, offset } = location;
        let Some(consumer) = groups.consumer(ctx.event.process) else { return };
        if consumer.owned.contains(&partition)
            || !groups.is_member(ctx.event.process, &consumer.group)
        {
            return;
        }
        if let Some(other_owner) = groups.other_owner(ctx.event.process, &consumer.group, partition)
        {
            let (name, other) =
                (ctx.names.process(ctx.event.process), ctx.names.process(other_owner));
            let location_text = ctx.names.location(partition, offset);
            let detail = format!(
                "{name} processed {location_text} after giving up the partition, which {other} \
                 now owns"
            );
            let detection =
                ctx.detection(ViolationKind("processed-after-revocation"), Some(location), detail);
            self.finding.report(ctx, detection.with(Particulars::OtherOwner(other_owner)));
        }
    }
}

impl Check for OneOwnerPerPartition {
    const INFO: CheckText = CheckText {
        sentence: "Two live members of a group never process the same partition at the same time.",
        needs: "partitions assigned to members",
        unexercised: "no partition was assigned to a member",
        advisory: false,
    };

    fn observes_before(fact: &Fact) -> bool {
        matches!(
            fact,
            Fact::Client(
                ClientFact::PartitionsAssigned { .. } | ClientFact::RecordProcessed { .. }
            )
        )
    }

    /// Evaluates a new assignment before it is applied, while each partition's previous owner is
    /// still known.
    fn before(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        match &ctx.event.fact {
            Fact::Client(ClientFact::PartitionsAssigned { group, partitions, .. }) => {
                self.evaluate_assigned(ctx, shared, group, partitions);
            }
            Fact::Client(ClientFact::RecordProcessed { partition, offset, .. }) => {
                self.evaluate_processed(ctx, shared, LogPosition::new(*partition, *offset));
            }

            _ => {}
        }
    }

    fn finish(self, _end: &RunEnd<'_>) -> Finding {
        self.finding
    }
}
