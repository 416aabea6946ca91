//! `share-completes`: a share group with a running consumer ends up acknowledging or archiving
//! every record.
//!
//! A share partition is *stalled* if it has a record that is neither acknowledged nor archived, and
//! if for half of `heal-time` no record has been acquired, no state has changed and no application
//! of the group has worked. A group that is only slow is not stalled, and neither is a group that
//! is waiting for a lock to expire.
//!
//! The check fails if a share partition is still stalled at its deadline (see `shared::stalls`).
//! The check also fails as soon as a consumer withholds an acquired record from its application, or
//! drops an acknowledgment without reporting an error. The record's lock would then expire, which
//! uses up a delivery and hides the stall.
//!
//! The check is not exercised unless a share partition had finished all of its records by the end
//! of the run. Only the share consumers of a scenario count, because the state of an external
//! application is unknown.

use super::super::change::ObservedChange;
use super::super::finding::{CheckContext, Finding};
use super::super::list::{Check, RunEnd, Shared};
use super::super::shared::convergence::awaits_server;
use super::super::shared::ledger::PartitionLedger;
use super::super::{CheckText, LogPosition, ViolationKind};
use super::members::handled_delivery;
use super::{ObservedSharePartition, Subscriber};
use crate::check::shared::disruptions::Dependencies;
use crate::check::shared::stalls::{Stall, StallTracker};
use crate::check::violation::Detection;
use tribunal_model::event::{
    Fact, GroupId, OFFSETS_TOPIC, SHARE_STATE_TOPIC, ShareFact, WorldFact,
};
use tribunal_model::ids::{Offset, ProcessId};
use tribunal_model::sorted::SortedMap;
use tribunal_model::time::{Duration, Instant};

#[derive(Clone, Debug, Default)]
pub(in super::super) struct ShareCompletes {
    finding: Finding,
    /// The time at which the last lock of each group expires.
    locked_until: SortedMap<GroupId, Instant>,
    tracker: StallTracker,
}

/// Returns the first readable record that is neither acknowledged nor archived.
fn first_unfinished(
    share_partition: Option<&ObservedSharePartition>,
    ledger: &PartitionLedger,
) -> Option<Offset> {
    let start =
        share_partition.and_then(|share_partition| share_partition.start).unwrap_or_default();
    (start.0..ledger.committed_end().0).map(Offset).find(|offset| ledger.is_readable(*offset))
}

/// Returns the partitions of a consumer's topics, each with the group's state.
fn subscribed_partitions<'a>(
    subscriber: &'a Subscriber,
    shared: Shared<'a>,
) -> impl Iterator<Item = (&'a PartitionLedger, Option<&'a ObservedSharePartition>)> {
    let is_subscribed = |ledger: &&PartitionLedger| {
        !ledger.is_deleted
            && subscriber
                .topics
                .iter()
                .any(|topic| *topic == shared.names.topic(ledger.partition.topic))
    };
    shared
        .ledger
        .data_partitions()
        .filter(is_subscribed)
        .map(|ledger| (ledger, shared.shares.partition(&subscriber.group, ledger.partition)))
}

fn stall(shared: Shared<'_>, group: &GroupId, ledger: &PartitionLedger, offset: Offset) -> Stall {
    let mut logs = vec![ledger.partition];
    logs.extend(shared.coordinator_log(OFFSETS_TOPIC, group));
    logs.extend(shared.share_state_log(group, ledger.partition));
    let record = shared.names.location(ledger.partition, offset);
    let mut detail = format!("share group {group} stopped making progress at {record}");
    if let Some((factor, _)) = shared.shares.insufficient_brokers {
        detail += &format!(
            ", because {SHARE_STATE_TOPIC} needs {factor} brokers \
             (share.coordinator.state.topic.replication.factor)"
        );
    }
    let detection = Detection::new(ViolationKind("stalled"), Some(ledger.position(offset)), detail)
        .in_group(group);
    let members = shared.shares.subscribers.iter().filter(|(_, it)| it.group == *group);
    let consumers: Vec<ProcessId> = members.map(|(consumer, _)| *consumer).collect();
    Stall::new(shared, detection, Dependencies::new(shared, &logs, &consumers), offset.0)
}

/// Returns the first unfinished record of each share partition that has a running consumer.
pub(in crate::check) fn unfinished_records(shared: Shared<'_>) -> Vec<Stall> {
    let mut stalls = SortedMap::new();
    for (process, subscriber) in shared.shares.subscribers.iter() {
        if shared.liveness.is_suspended(*process, shared.now) {
            continue;
        }
        for (ledger, share_partition) in subscribed_partitions(subscriber, shared) {
            if let Some(offset) = first_unfinished(share_partition, ledger) {
                stalls.insert((&subscriber.group, ledger.partition), (ledger, offset));
            }
        }
    }
    stalls
        .iter()
        .map(|((group, _), (ledger, offset))| stall(shared, group, ledger, *offset))
        .collect()
}

impl ShareCompletes {
    fn find_stalls(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, is_quiet: bool) {
        let is_recent =
            |at: Instant| ctx.event.at.since(at) < Duration(shared.guarantees.heal_time.0 / 2);
        let mut stalls = Vec::new();
        for subscriber in shared.shares.subscribers.values() {
            let group = &subscriber.group;
            let members =
                || shared.shares.subscribers.iter().filter(|(_, other)| other.group == *group);
            if self.locked_until.get(group).is_some_and(|until| is_recent(*until))
                || members()
                    .any(|(_, other)| other.unprocessed > 0 || is_recent(other.last_processed_at))
            {
                continue;
            }
            for (ledger, share_partition) in
                subscribed_partitions(subscriber, shared).filter(|(_, share_partition)| {
                    share_partition.is_none_or(|state| !is_recent(state.changed_at))
                })
            {
                let Some(offset) = first_unfinished(share_partition, ledger) else { continue };
                let stall = stall(shared, group, ledger, offset);
                // A `read_committed` group cannot pass an open transaction, for which there are
                // other checks.
                if stall.dependencies.partitions.iter().any(|log| awaits_server(shared, *log))
                    || ledger.transactions.open().any(|(_, first)| first <= offset)
                {
                    continue;
                }
                stalls.push(stall);
            }
        }
        self.tracker.evaluate(ctx, shared, stalls, is_quiet, &mut self.finding);
    }

    fn count_finished(&mut self, shared: Shared<'_>) {
        for ((_, partition), share_partition) in shared
            .shares
            .partitions
            .iter()
            .filter(|(_, share_partition)| share_partition.outcomes.delivered.first().is_some())
        {
            let is_finished = shared
                .ledger
                .partition(*partition)
                .is_some_and(|ledger| first_unfinished(Some(share_partition), ledger).is_none());
            self.finding.count_cases(u64::from(is_finished));
        }
    }
}

impl Check for ShareCompletes {
    const INFO: CheckText = CheckText {
        sentence: "A share group with a running consumer ends up acknowledging or archiving every \
                   record.",
        needs: "share partitions finished",
        unexercised: "no share group finished all records of a partition",
        advisory: false,
    };

    fn observes(fact: &Fact) -> bool {
        matches!(
            fact,
            Fact::Share(ShareFact::RecordsAcquired { .. } | ShareFact::LocksRenewed { .. })
                | Fact::World(WorldFact::RunEnded { .. })
        )
    }

    fn observe(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        match &ctx.event.fact {
            Fact::Share(
                ShareFact::RecordsAcquired { group, lock, .. }
                | ShareFact::LocksRenewed { group, lock, .. },
            ) => {
                let until = self.locked_until.entry(group.clone()).or_default();
                *until = ctx.event.at.plus(*lock).max(*until);
            }

            _ => self.count_finished(shared),
        }
    }

    fn observes_before(fact: &Fact) -> bool {
        use ShareFact::{ShareAcknowledgmentSucceeded, ShareRecordFailed, ShareRecordProcessed};
        matches!(
            fact,
            Fact::Share(
                ShareRecordProcessed { .. }
                    | ShareRecordFailed { .. }
                    | ShareAcknowledgmentSucceeded { .. }
            )
        )
    }

    fn before(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        let Fact::Share(fact) = &ctx.event.fact else { return };
        let Some((group, partition)) = fact.share_partition() else { return };
        let work = shared
            .shares
            .partition(group, partition)
            .and_then(|share_partition| share_partition.members.get(&ctx.event.process));
        let (Some(work), Some(ledger)) = (work, shared.ledger.partition(partition)) else { return };
        let (found, kind, description) =
            if let ShareFact::ShareAcknowledgmentSucceeded { ranges, .. } = fact {
                (
                    work.dropped_acknowledgment(ranges),
                    "dropped-acknowledgment",
                    "was not acknowledged, and its holder reported no error",
                )
            } else {
                let dropped =
                    handled_delivery(fact).and_then(|next| work.dropped_record(next, ledger));
                (
                    dropped,
                    "dropped-record",
                    "was acquired, but its holder did not pass it to the application",
                )
            };
        if let Some(offset) = found {
            let detail = format!(
                "in share group {group}, {} {description}",
                ctx.names.location(partition, offset)
            );
            self.finding.violate(
                ctx,
                ViolationKind(kind),
                Some(LogPosition::new(partition, offset)),
                detail,
            );
        }
    }

    #[inline(always)]
    fn on_change(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, change: ObservedChange<'_>) {
        if let ObservedChange::ProgressDue { is_quiet } = change {
            self.find_stalls(ctx, shared, is_quiet);
        }
    }

    fn finish(self, _end: &RunEnd<'_>) -> Finding {
        self.finding
    }
}
