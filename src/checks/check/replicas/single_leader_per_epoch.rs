//! `single-leader-per-epoch`: a partition has at most one leader per epoch.
//!
//! Because an epoch identifies a leader, a record's epoch identifies the broker that wrote the
//! record. Two brokers may act as leaders at the same time if their epochs differ.
//!
//! The check fails at a `BecameLeader`, `RecordsAppended` or committed `PartitionChanged` event
//! that names a second leader for an epoch. If both leaders wrote records in that epoch,
//! `log-matching` also fails.
//!
//! The check is not exercised if no partition had a leader.

use tribunal_model::sorted::SortedMap;

use crate::check::finding::{CheckContext, Finding};
use crate::check::list::{Check, RunEnd, Shared};
use crate::check::{CheckText, LogPosition, ViolationKind};
use tribunal_model::event::{ControllerFact, Fact, LogFact, ReplicaFact};
use tribunal_model::ids::{LeaderEpoch, Offset, ProcessId, TopicPartition};

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct SingleLeaderPerEpoch {
    leaders: SortedMap<(TopicPartition, LeaderEpoch), ProcessId>,
    newest: SortedMap<TopicPartition, (LeaderEpoch, ProcessId)>,
    finding: Finding,
}

impl SingleLeaderPerEpoch {
    /// Checks an event that names the leader of an epoch.
    fn evaluate(
        &mut self,
        ctx: CheckContext<'_>,
        partition: TopicPartition,
        epoch: LeaderEpoch,
        leader: ProcessId,
    ) {
        // This code runs for every append, so the common case costs only one comparison.
        // `election-safety` covers the leaders of the metadata log.
        if self.newest.get(&partition) == Some(&(epoch, leader))
            || partition == TopicPartition::METADATA
        {
            return;
        }
        self.finding.count_case();
        self.newest.insert(partition, (epoch, leader));
        let first = *self.leaders.entry((partition, epoch)).or_insert(leader);
        if first != leader {
            let (first_name, second_name) = (ctx.names.process(first), ctx.names.process(leader));
            let detail = format!(
                "{} had two leaders in epoch {epoch}: {first_name} and {second_name}",
                ctx.names.partition(partition),
                epoch = epoch.0
            );
            self.finding.violate(
                ctx,
                ViolationKind("two-leaders"),
                Some(LogPosition::new(partition, Offset::ZERO)),
                detail,
            );
        }
    }
}

impl Check for SingleLeaderPerEpoch {
    const INFO: CheckText = CheckText {
        sentence: "A partition has at most one leader per epoch.",
        needs: "leader epochs",
        unexercised: "no partition had a leader",
        advisory: false,
    };

    fn observes_before(fact: &Fact) -> bool {
        matches!(
            fact,
            Fact::Log(LogFact::RecordsAppended { .. })
                | Fact::Replica(ReplicaFact::BecameLeader { .. })
                | Fact::Controller(ControllerFact::PartitionChanged { .. })
        )
    }

    fn before(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        let process = ctx.event.process;
        match &ctx.event.fact {
            // Only leaders append, so an append implies leadership of that epoch, just as
            // `BecameLeader` does.
            Fact::Log(LogFact::RecordsAppended { partition, batch }) => {
                self.evaluate(ctx, *partition, batch.leader_epoch, process);
            }
            Fact::Replica(ReplicaFact::BecameLeader { partition, epoch, .. }) => {
                self.evaluate(ctx, *partition, *epoch, process);
            }
            Fact::Controller(ControllerFact::PartitionChanged { partition, now }) => {
                // A new or restarted controller re-emits state that is already known.
                let is_newer =
                    shared.ledger.partition(*partition).is_none_or(|ledger| ledger.is_newer(now));
                if let Some(leader) = now.leader.filter(|_| is_newer) {
                    self.evaluate(ctx, *partition, now.epoch, ProcessId::Broker(leader));
                }
            }
            _ => {}
        }
    }

    fn finish(self, _end: &RunEnd<'_>) -> Finding {
        self.finding
    }
}
