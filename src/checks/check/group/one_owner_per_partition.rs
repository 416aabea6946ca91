//! `one-owner-per-partition`: two live members never process the same partition at the same time.
//!
//! A partition may be assigned to a consumer only after every previous owner has revoked it, terminated or been removed by the
//! coordinator. An application must not process records from a revoked partition while another member owns that partition.
//!
//! The check fails at the second owner's `PartitionsAssigned` event, or at a `RecordProcessed` event for a partition that another
//! member owns. An overlap is allowed if either consumer is in one of these situations:
//!
//! * The coordinator has removed the consumer because its session or the rebalance timed out, or because another process took over
//!   its `group.instance.id`. Kafka cannot stop such a consumer. A consumer that was unreachable may still act on an outdated
//!   assignment.
//! * The application has not polled within `max.poll.interval.ms`. The consumer has left the group, but the application keeps
//!   processing the records from its last poll until it polls again. A static member keeps its membership during this time but
//!   loses its partitions in the next assignment.
//! * A static member of a classic group missed a rebalance. The coordinator keeps the member until its session times out (KIP-345).
//!   The group leader still assigns partitions to the member, but its old partitions may have new owners. The member's commits are
//!   rejected until its next heartbeat reveals the rebalance.
//!
//! A JoinGroup request contains no generation, so the coordinator cannot recognize a request from an earlier rebalance. An overlap
//! that such a request causes is reported as a known pitfall ([`KnownKafkaBug::LateJoin`]).
//!
//! The check is not exercised if no partition was assigned.

use super::super::finding::{CheckContext, CheckGuarantee, Finding};
use super::super::list::{Check, RunEnd, Shared};
use super::super::{CheckInfo, CheckResult, KnownKafkaBug, LogPosition, ViolationKind};
use tribunal_model::event::{ApiKey, ClientFact, Fact, GroupId, NetworkFact};
use tribunal_model::ids::{Offset, ProcessId, Step, TopicPartition};
use tribunal_model::sorted::{SortedMap, SortedSet};

#[derive(Clone, Debug, Default)]
pub(in super::super) struct OneOwnerPerPartition {
    /// The step at which each consumer last completed a rebalance.
    joined_at: SortedMap<ProcessId, Step>,
    /// The consumers for which the coordinator has since accepted a JoinGroup request that was sent before that step.
    joined_late: SortedSet<ProcessId>,
    finding: Finding,
}

impl OneOwnerPerPartition {
    fn evaluate_assigned(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, group: &GroupId, partitions: &[TopicPartition]) {
        let groups = &shared.groups;
        // The coordinator has removed this consumer or rebalanced without it, but cannot stop it from applying an earlier assignment.
        if !groups.is_member(ctx.event.process, group) || groups.is_outdated(ctx.event.process, group) {
            return;
        }
        for partition in partitions {
            self.finding.count_case();
            if let Some(other_owner) = groups.other_owner(ctx.event.process, group, *partition) {
                let (name, other) = (ctx.names.process(ctx.event.process), ctx.names.process(other_owner));
                let partition_name = ctx.names.partition(*partition);
                let detail = format!(
                    "{name} was assigned {partition_name} in group {group} while member {other} still owned that partition"
                );
                let late_join = self.joined_late.contains(&other_owner).then_some(KnownKafkaBug::LateJoin);
                let fault = shared.recreated_topic_bug(ctx.event.at, group, *partition).or(late_join);
                self.finding.violate_unless_known_bug(
                    ctx,
                    fault,
                    ViolationKind("two-owners"),
                    Some(LogPosition::new(*partition, Offset::ZERO)),
                    detail,
                );
            }
        }
    }

    fn evaluate_processed(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, location: LogPosition) {
        let groups = &shared.groups;
        let LogPosition { partition, offset } = location;
        let Some(consumer) = groups.consumer(ctx.event.process) else { return };
        if consumer.owned.contains(&partition) || !groups.is_member(ctx.event.process, &consumer.group) {
            return;
        }
        if let Some(other_owner) = groups.other_owner(ctx.event.process, &consumer.group, partition) {
            let (name, other) = (ctx.names.process(ctx.event.process), ctx.names.process(other_owner));
            let location_text = ctx.names.location(partition, offset);
            let detail = format!("{name} processed {location_text} after giving up the partition, which {other} now owns");
            let fault = shared.recreated_topic_bug(ctx.event.at, &consumer.group, partition);
            self.finding.violate_unless_known_bug(ctx, fault, ViolationKind("processed-after-revocation"), Some(location), detail);
        }
    }
}

impl Check for OneOwnerPerPartition {
    const INFO: CheckInfo = CheckInfo {
        name: "one-owner-per-partition",
        sentence: "Two live members of a group never process the same partition at the same time.",
        needs: "partitions assigned to members",
        unexercised: "no partition was assigned to a member",
        advisory: false,
    };

    fn observes_before(fact: &Fact) -> bool {
        match fact {
            Fact::Client(fact) => matches!(
                fact,
                ClientFact::PartitionsAssigned { .. } | ClientFact::RecordProcessed { .. } | ClientFact::GroupJoined { .. }
            ),
            Fact::Network(NetworkFact::MessageSent { message, .. }) => {
                message.api == ApiKey::JoinGroup && message.is_response && message.error.is_none()
            }
            _ => false,
        }
    }

    /// Evaluates a new assignment before it is applied, while each partition's previous owner is still known.
    fn before(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        match &ctx.event.fact {
            Fact::Client(ClientFact::PartitionsAssigned { group, partitions, .. }) => {
                self.evaluate_assigned(ctx, shared, group, partitions);
            }
            Fact::Client(ClientFact::RecordProcessed { partition, offset, .. }) => {
                self.evaluate_processed(ctx, shared, LogPosition::new(*partition, *offset));
            }
            Fact::Client(ClientFact::GroupJoined { .. }) => {
                self.joined_at.insert(ctx.event.process, ctx.event.step);
                self.joined_late.remove(&ctx.event.process);
            }
            // The origin of a response is the step at which its request was sent.
            Fact::Network(NetworkFact::MessageSent { to, .. })
                if self.joined_at.get(to).is_some_and(|joined| ctx.event.trail.origin < *joined) =>
            {
                self.joined_late.insert(*to);
            }
            _ => {}
        }
    }

    fn finish(self, end: &RunEnd<'_>) -> CheckResult {
        self.finding.result(&Self::INFO, CheckGuarantee::APPLIES, end)
    }
}
