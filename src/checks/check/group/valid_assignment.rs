//! `valid-assignment`: a group resolves conflicting claims to a partition in favor of one member.
//!
//! Two members can claim a partition if one of them has missed a rebalance. One of Kafka's
//! assignors must still assign the partition only once. The cooperative assignor must not take the
//! partition from the owner in the previous generation in a single rebalance (KIP-429). Under
//! KIP-848, a member may receive a partition only after its previous owner has released it.
//!
//! The assignor prefers the claim with the higher generation. A member can have received that
//! generation from a former coordinator, and then keeps a partition that it never revoked.
//!
//! These errors are violations even if the next rebalance corrects them before two consumers
//! process the partition. The check is not exercised if no group received an assignment.

use crate::check::finding::{CheckContext, Finding};
use crate::check::list::{Check, RunEnd, Shared};
use crate::check::violation::Particulars;
use crate::check::{CheckText, ViolationKind};
use tribunal_model::event::{
    ApiKey, AssignmentFacts, Fact, GroupFact, GroupId, GroupKind, GroupState, MemberId, NetworkFact,
};
use tribunal_model::ids::{ProcessId, TopicPartition};
use tribunal_model::sorted::SortedMap;

/// Kafka's own assignors. A custom assignor may assign a partition to several members on purpose.
const EXCLUSIVE: [&str; 5] = ["range", "roundrobin", "sticky", "cooperative-sticky", "uniform"];

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct ValidAssignment {
    /// The latest generation that each coordinator has started in each group.
    started: SortedMap<(ProcessId, GroupId), i32>,
    /// The generations in each consumer's last two JoinGroup responses. The first is the generation
    /// of its claim in the current rebalance.
    received: SortedMap<ProcessId, [i32; 2]>,
    finding: Finding,
}

impl ValidAssignment {
    fn conflict(
        &mut self,
        ctx: CheckContext<'_>,
        kind: &'static str,
        (id, partition): (&GroupId, TopicPartition),
        [new, other]: [&MemberId; 2],
    ) {
        let detail = format!(
            "group {id} assigned {} to {new}, although it belonged to {other}",
            ctx.names.partition(partition)
        );
        self.finding.report(
            ctx,
            ctx.detection(ViolationKind(kind), None, detail).in_partition(partition).in_group(id),
        );
    }

    fn evaluate(
        &mut self,
        ctx: CheckContext<'_>,
        shared: Shared<'_>,
        id: &GroupId,
        assignment: &AssignmentFacts,
    ) {
        self.finding.count_case();
        let mut owners = SortedMap::new();
        for (member, partitions) in &assignment.members {
            for partition in partitions {
                if let Some(other) = owners.insert(*partition, member) {
                    self.conflict(ctx, "assigned-twice", (id, *partition), [member, other]);
                }
            }
        }
        let Some(group) =
            shared.groups.group(id).filter(|_| assignment.assignor == "cooperative-sticky")
        else {
            return;
        };
        // The coordinator reuses the old claims of a static member that misses a rebalance.
        let claimants = shared.groups.consumers_of(id).filter(|(_, it)| {
            it.epoch >= group.assignment_epoch
                && group.has_member(&it.member)
                && !shared.groups.static_members.contains(&it.member)
        });
        for (process, consumer) in claimants {
            for partition in
                consumer.owned.iter().filter(|it| group.owner(**it) == Some(&consumer.member))
            {
                if let Some(new) = owners.get(partition).filter(|it| ***it != consumer.member) {
                    let claim = |it| self.received.get(&it).map(|[claim, _]| *claim);
                    if shared.groups.consumers_of(id).any(|(other, it)| {
                        it.member == **new
                            && it.owned.contains(partition)
                            && claim(other) > claim(process)
                    }) {
                        continue;
                    }
                    let detail = format!(
                        "group {id} assigned {} to {new} before {} had revoked it",
                        ctx.names.partition(*partition),
                        consumer.member
                    );
                    let detection = ctx
                        .detection(ViolationKind("ignored-claim"), None, detail)
                        .in_partition(*partition)
                        .in_group(id);
                    self.finding.report(ctx, detection.with(Particulars::OtherOwner(process)));
                }
            }
        }
    }
}

impl Check for ValidAssignment {
    const INFO: CheckText = CheckText {
        sentence: "A group assigns each partition to one member, even if several members claim it.",
        needs: "assignments",
        unexercised: "no group received an assignment",
        advisory: false,
    };

    #[inline(always)]
    fn observes(fact: &Fact) -> bool {
        match fact {
            Fact::Network(NetworkFact::MessageSent { message, .. }) => {
                message.api == ApiKey::JoinGroup && message.is_response && message.error.is_none()
            }
            _ => matches!(fact, Fact::Group(GroupFact::GroupStateChanged { .. })),
        }
    }

    fn observe(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        match &ctx.event.fact {
            Fact::Group(GroupFact::GroupStateChanged {
                group,
                state: GroupState::CompletingRebalance,
                epoch,
                ..
            }) => _ = self.started.insert((ctx.event.process, group.clone()), *epoch),
            Fact::Network(NetworkFact::MessageSent { to, .. }) => {
                if let Some(consumer) = shared.groups.consumer(*to)
                    && let Some(generation) =
                        self.started.get(&(ctx.event.process, consumer.group.clone()))
                {
                    let [claim, latest] = self.received.entry(*to).or_default();
                    *claim = std::mem::replace(latest, *generation);
                }
            }
            _ => {}
        }
    }

    fn observes_before(fact: &Fact) -> bool {
        matches!(
            fact,
            Fact::Group(GroupFact::AssignmentDecided { .. } | GroupFact::MemberReconciled { .. })
        )
    }

    fn before(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        let Fact::Group(fact) = &ctx.event.fact else { return };
        let Some(id) =
            fact.group().filter(|id| shared.groups.is_coordinator(ctx.event.process, id))
        else {
            return;
        };
        match fact {
            GroupFact::AssignmentDecided { assignment, .. }
                if EXCLUSIVE.contains(&assignment.assignor.as_str()) =>
            {
                self.evaluate(ctx, shared, id, assignment);
            }
            GroupFact::MemberReconciled { member, owned, .. } => {
                let Some(group) =
                    shared.groups.group(id).filter(|it| it.kind() == GroupKind::Consumer)
                else {
                    return;
                };
                for partition in owned.iter() {
                    if let Some(other) = group.owner(*partition).filter(|it| *it != member) {
                        self.conflict(ctx, "not-released", (id, *partition), [member, other]);
                    }
                }
            }
            _ => {}
        }
    }

    fn finish(self, _end: &RunEnd<'_>) -> Finding {
        self.finding
    }
}
