//! `share-completes`: a share group with a running consumer ends up acknowledging or archiving every record.
//!
//! A share partition is *stalled* if it has a record that is neither acknowledged nor archived, and if for half of `heal-time` no
//! record has been acquired, no state has changed and no application of the group has worked. A group that is only slow is not
//! stalled, and neither is a group that is waiting for a lock to expire.
//!
//! The check fails if a share partition is stalled at the end of a quiet period in which the cluster converged (see `converges`).
//! If a known Kafka bug has left the partition or a coordinator without a leader, the check reports that bug.
//! The check also fails as soon as a consumer withholds an acquired record from its application, or drops an acknowledgment without
//! reporting an error. The record's lock would then expire, which uses up a delivery and hides the stall.
//!
//! The check is not exercised unless a share partition had finished all of its records by the end of the run. Only the
//! share consumers of a scenario count, because the state of an external application is unknown.

use super::super::change::ObservedChange;
use super::super::finding::{CheckContext, CheckGuarantee, Finding};
use super::super::list::{Check, RunEnd, Shared};
use super::super::shared::convergence::leaderless_bug;
use super::super::shared::ledger::PartitionLedger;
use super::super::{CheckInfo, CheckResult, LogPosition, ViolationKind};
use super::members::handled_delivery;
use super::{ObservedSharePartition, Subscriber};
use tribunal_model::event::{Fact, NetworkFact, OFFSETS_TOPIC, SHARE_STATE_TOPIC, ShareFact, WorldFact};
use tribunal_model::ids::{Offset, ProcessId};
use tribunal_model::time::{Duration, Instant};

#[derive(Clone, Debug, Default)]
pub(in super::super) struct ShareCompletes {
    finding: Finding,
    /// The time at which the last lock expires.
    locked_until: Instant,
    /// Whether an ACL denied a request, which can stop a consumer for good.
    has_denials: bool,
}

/// Returns the first readable record that is neither acknowledged nor archived.
fn first_unfinished(share_partition: Option<&ObservedSharePartition>, ledger: &PartitionLedger) -> Option<Offset> {
    let start = share_partition.and_then(|share_partition| share_partition.start).unwrap_or_default();
    (start.0..ledger.committed_end().0).map(Offset).find(|offset| ledger.is_readable(*offset))
}

/// Returns the partitions of a consumer's topics, each with the group's state.
fn subscribed_partitions<'a>(
    subscriber: &'a Subscriber,
    shared: Shared<'a>,
) -> impl Iterator<Item = (&'a PartitionLedger, Option<&'a ObservedSharePartition>)> {
    let is_subscribed = |ledger: &&PartitionLedger| {
        !ledger.is_deleted && subscriber.topics.iter().any(|topic| *topic == shared.names.topic(ledger.partition.topic))
    };
    shared
        .ledger
        .data_partitions()
        .filter(is_subscribed)
        .map(|ledger| (ledger, shared.shares.partition(&subscriber.group, ledger.partition)))
}

impl ShareCompletes {
    fn find_stall(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        let is_recent = |at: Instant| ctx.event.at.since(at) < Duration(shared.guarantees.heal_time.0 / 2);
        let is_down = |ledger: &PartitionLedger| {
            ledger.facts.iter().flat_map(|facts| &facts.replicas).any(|broker| !shared.liveness.is_live(ProcessId::Broker(*broker)))
        };
        // While a broker is down, a partition or a coordinator may have no leader or too few in-sync replicas.
        if is_recent(self.locked_until) || shared.ledger.data_partitions().any(is_down) {
            return;
        }
        let is_internal =
            |ledger: &&PartitionLedger| [OFFSETS_TOPIC, SHARE_STATE_TOPIC].contains(&&*shared.names.topic(ledger.partition.topic));
        let no_coordinator =
            shared.ledger.data_partitions().filter(is_internal).find_map(|ledger| leaderless_bug(ledger, &shared.liveness));
        let running = || shared.shares.subscribers.values();
        for subscriber in running() {
            if running()
                .any(|other| other.group == subscriber.group && (other.unprocessed > 0 || is_recent(other.last_processed_at)))
            {
                continue;
            }
            for (ledger, share_partition) in subscribed_partitions(subscriber, shared)
                .filter(|(_, share_partition)| share_partition.is_none_or(|state| !is_recent(state.changed_at)))
            {
                let Some(offset) = first_unfinished(share_partition, ledger) else { continue };
                let cause = shared.shares.insufficient_brokers.map(|(factor, _)| {
                    format!(
                        ", because {SHARE_STATE_TOPIC} needs {factor} brokers (share.coordinator.state.topic.replication.factor)"
                    )
                });
                let (record, cause) = (ctx.names.location(ledger.partition, offset), cause.unwrap_or_default());
                let detail = format!("share group {} stopped making progress at {record}{cause}", subscriber.group);
                let fault = leaderless_bug(ledger, &shared.liveness).or(no_coordinator);
                let location = LogPosition::new(ledger.partition, offset);
                self.finding.violate_unless_known_bug(ctx, fault, ViolationKind("stalled"), Some(location), detail);
            }
        }
    }

    fn count_finished(&mut self, shared: Shared<'_>) {
        for ((_, partition), share_partition) in
            shared.shares.partitions.iter().filter(|(_, share_partition)| share_partition.outcomes.delivered.first().is_some())
        {
            let is_finished =
                shared.ledger.partition(*partition).is_some_and(|ledger| first_unfinished(Some(share_partition), ledger).is_none());
            self.finding.count_cases(u64::from(is_finished));
        }
    }
}

impl Check for ShareCompletes {
    const INFO: CheckInfo = CheckInfo {
        name: "share-completes",
        sentence: "A share group with a running consumer ends up acknowledging or archiving every record.",
        needs: "share partitions finished",
        unexercised: "no share group finished all records of a partition",
        advisory: false,
    };

    fn observes(fact: &Fact) -> bool {
        matches!(
            fact,
            Fact::Share(ShareFact::RecordsAcquired { .. } | ShareFact::LocksRenewed { .. })
                | Fact::Network(NetworkFact::AccessDenied { .. })
                | Fact::World(WorldFact::RunEnded { .. })
        )
    }

    fn observe(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        match &ctx.event.fact {
            Fact::Share(ShareFact::RecordsAcquired { lock, .. } | ShareFact::LocksRenewed { lock, .. }) => {
                self.locked_until = self.locked_until.max(ctx.event.at.plus(*lock));
            }
            Fact::Network(_) => self.has_denials = true,
            _ => self.count_finished(shared),
        }
    }

    fn observes_before(fact: &Fact) -> bool {
        use ShareFact::{ShareAcknowledgmentSucceeded, ShareRecordFailed, ShareRecordProcessed};
        matches!(fact, Fact::Share(ShareRecordProcessed { .. } | ShareRecordFailed { .. } | ShareAcknowledgmentSucceeded { .. }))
    }

    fn before(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        let Fact::Share(fact) = &ctx.event.fact else { return };
        let Some((group, partition)) = fact.share_partition() else { return };
        let work =
            shared.shares.partition(group, partition).and_then(|share_partition| share_partition.members.get(&ctx.event.process));
        let (Some(work), Some(ledger)) = (work, shared.ledger.partition(partition)) else { return };
        let (found, kind, description) = if let ShareFact::ShareAcknowledgmentSucceeded { ranges, .. } = fact {
            (
                work.dropped_acknowledgment(ranges),
                "dropped-acknowledgment",
                "was not acknowledged, and its holder reported no error",
            )
        } else {
            let dropped = handled_delivery(fact).and_then(|next| work.dropped_record(next, ledger));
            (dropped, "dropped-record", "was acquired, but its holder did not pass it to the application")
        };
        if let Some(offset) = found {
            let detail = format!("in share group {group}, {} {description}", ctx.names.location(partition, offset));
            self.finding.violate(ctx, ViolationKind(kind), Some(LogPosition::new(partition, offset)), detail);
        }
    }

    #[inline(always)]
    fn on_change(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>, change: ObservedChange<'_>) {
        if matches!(change, ObservedChange::QuietPeriodEnded { unconverged: None, .. }) && !shared.shares.subscribers.is_empty() {
            self.find_stall(ctx, shared);
        }
    }

    fn finish(self, end: &RunEnd<'_>) -> CheckResult {
        let reason = if end.guarantees.never_healed { "a fault never ends" } else { "authorization failed" };
        let applies = !(end.guarantees.never_healed || self.has_denials) || !self.finding.is_violated();
        self.finding.result(
            &Self::INFO,
            if applies { super::state_durability(end) } else { CheckGuarantee::when(false, reason) },
            end,
        )
    }
}
