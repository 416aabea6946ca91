//! `fetched-offset`: an OffsetFetch response never returns an offset below the group's latest
//! committed offset.
//!
//! A consumer that receives a stale offset reprocesses records. A consumer that receives no offset
//! falls back to `auto.offset.reset`.
//!
//! A response does not have to reflect a commit that happens while the request or response is in
//! flight. The check therefore compares the response with the group's lowest committed offset since
//! the request was sent. If the group's offset was rewound, the most recent commit is also the
//! lowest. A commit that was never acknowledged may have been stored at any later time, even after
//! newer commits, so its offset is also a valid response. If the coordinator moves after it has
//! appended an operator's offset reset but before it has confirmed the reset, the offsets of its
//! groups are unknown until their next commits. Likewise, the new coordinator may load a duplicate
//! of an acknowledged commit that its predecessor appended but never reported.
//!
//! The check fails at the `PositionSet` event at which a consumer uses the stale offset. Responses
//! from a former coordinator are ignored, because Kafka lets a coordinator respond until it learns
//! that it was replaced.
//!
//! The check also fails if a response has an offset above every committed offset, such as that of
//! an open transaction. The check is not exercised if no consumer fetched a committed offset.

use std::iter::once;
use std::sync::Arc;

use tribunal_model::sorted::{SortedMap, SortedSet};

use super::super::finding::{CheckContext, Finding};
use super::super::list::{Check, RunEnd, Shared};
use super::super::{CheckText, LogPosition, ViolationKind};
use tribunal_model::event::{
    ApiKey, ClientFact, CommitFacts, ControllerFact, Event, Fact, GroupFact, GroupId, LogFact,
    NetworkFact, OFFSETS_TOPIC, PositionReason, offsets_partition,
};
use tribunal_model::ids::{LeaderEpoch, Offset, PartitionIndex, ProcessId, Step, TopicPartition};

/// A consumer's latest OffsetFetch request.
#[derive(Clone, Debug, Default)]
struct LatestOffsetFetch {
    /// The lowest committed offset of each partition since the request was sent. Partitions with an
    /// unchanged offset are omitted. `None` means that the partition had no committed offset at
    /// some point.
    lowest: SortedMap<TopicPartition, Option<Offset>>,
    responder: Option<ProcessId>,
}

#[derive(Clone, Debug, Default)]
pub(in super::super) struct FetchedOffset {
    stored: SortedMap<GroupId, SortedMap<TopicPartition, Offset>>,
    group_by_consumer: SortedMap<ProcessId, GroupId>,
    requests: SortedMap<ProcessId, LatestOffsetFetch>,
    /// The number of unacknowledged commit requests for each offset.
    pending: SortedMap<(GroupId, TopicPartition, Offset), u32>,
    /// The latest commit of each consumer. An OffsetCommit request from any other client is an
    /// operator's offset reset.
    committers: SortedMap<ProcessId, Arc<CommitFacts>>,
    /// The commit in each request that no coordinator has appended yet.
    sent_commits: SortedMap<Step, Arc<CommitFacts>>,
    /// The offsets that were appended after the latest reported commit was accepted, each with the
    /// step of its append.
    appended: SortedMap<(GroupId, TopicPartition), Vec<(Step, Offset)>>,
    /// The steps at which the offset resets were sent that no coordinator has appended yet.
    sent_resets: SortedSet<Step>,
    /// The partitions of `__consumer_offsets` that contain an offset reset whose commit has not
    /// been reported.
    pending_resets: SortedSet<PartitionIndex>,
    /// The number of partitions of `__consumer_offsets`.
    partitions: u32,
    /// The step of the latest commit of each group and partition, and the highest offset that the
    /// group has ever committed there.
    commits: SortedMap<(GroupId, TopicPartition), (Step, Offset)>,
    /// The step at which a coordinator last replaced another one, or at which a replaced
    /// coordinator last reported a commit, for each `__consumer_offsets` partition.
    failovers: SortedMap<PartitionIndex, Step>,
    /// The latest leader epoch and leader of each `__consumer_offsets` partition.
    coordinators: SortedMap<PartitionIndex, (LeaderEpoch, ProcessId)>,
    finding: Finding,
}

impl FetchedOffset {
    fn observe_group(&mut self, event: &Event, shared: Shared<'_>, fact: &GroupFact) {
        match fact {
            GroupFact::CoordinatorLoading { partition, epoch } => {
                if self.coordinators.contains_key(&partition.partition) {
                    self.failovers.insert(partition.partition, event.step);
                }
                // Keep the newest epoch, because a former leader with delayed metadata may load the
                // partition after the current leader does.
                let newest =
                    self.coordinators.entry(partition.partition).or_insert((*epoch, event.process));
                *newest = (*newest).max((*epoch, event.process));
                if self.pending_resets.remove(&partition.partition) {
                    let is_hosted = |group: &&GroupId| {
                        offsets_partition(group, self.partitions) == partition.partition
                    };
                    for group in self.stored.keys().filter(is_hosted).cloned().collect::<Vec<_>>() {
                        self.forget(&group);
                    }
                }
            }
            GroupFact::OffsetCommitted { group, partition, offset, epoch, decided, .. } => {
                if let Some(appended) = self.appended.get_mut(&(group.clone(), *partition)) {
                    appended.retain(|(step, _)| step > decided);
                }
                // An operator's commit has no member epoch.
                if *epoch < 0 {
                    self.pending_resets.remove(&offsets_partition(group, self.partitions));
                }
                // A former coordinator's commit may be older than what its successor has loaded.
                let shard = offsets_partition(group, self.partitions);
                if self.coordinators.get(&shard).is_some_and(|(_, it)| *it != event.process) {
                    self.failovers.insert(shard, event.step);
                }
                for partition in once(*partition).chain(self.namesakes(shared, group, *partition)) {
                    let (step, highest) = self
                        .commits
                        .entry((group.clone(), partition))
                        .or_insert((event.step, *offset));
                    (*step, *highest) = (event.step, *offset.max(highest));
                    self.store(group, partition, Some(*offset));
                }
            }
            GroupFact::OffsetExpired { group, partition, .. }
            | GroupFact::OffsetDeleted { group, partition } => {
                for partition in once(*partition).chain(self.namesakes(shared, group, *partition)) {
                    self.store(group, partition, None);
                }
            }
            GroupFact::GroupDeleted { group } => self.forget(group),
            _ => {}
        }
    }

    /// Returns the other partitions with the same name for which the group has an offset. A
    /// coordinator stores offsets by topic name, so a change applies to every ID that a recreated
    /// topic has had. A consumer with stale metadata still uses an earlier ID.
    fn namesakes(
        &self,
        shared: Shared<'_>,
        group: &GroupId,
        partition: TopicPartition,
    ) -> Vec<TopicPartition> {
        if shared.recreated_topics.is_empty() {
            return Vec::new();
        }
        let stored = self.stored.get(group).into_iter().flat_map(SortedMap::keys).copied();
        stored
            .filter(|other| *other != partition && has_same_name(shared, *other, partition))
            .collect()
    }

    fn forget(&mut self, group: &GroupId) {
        for partition in self
            .stored
            .get(group)
            .into_iter()
            .flat_map(SortedMap::keys)
            .copied()
            .collect::<Vec<_>>()
        {
            self.store(group, partition, None);
        }
    }

    fn store(&mut self, group: &GroupId, partition: TopicPartition, offset: Option<Offset>) {
        let stored = self.stored.entry(group.clone()).or_default();
        // The coordinator may have responded before this commit, so the previous offset is also a
        // valid response.
        let before = match offset {
            Some(offset) => stored.insert(partition, offset),
            None => stored.remove(&partition),
        };
        let waiting = self
            .requests
            .iter_mut()
            .filter(|(consumer, _)| self.group_by_consumer.get(consumer) == Some(group));
        for (_, request) in waiting {
            // `None`, which means no committed offset, sorts below every offset.
            let lowest = request.lowest.entry(partition).or_insert(before);
            *lowest = (*lowest).min(offset);
        }
    }

    /// Increments the pending count when a commit is sent, and decrements the count when the commit
    /// succeeds.
    fn count_pending(&mut self, commit: &CommitFacts, is_sent: bool) {
        for (partition, offset) in &commit.offsets {
            let key = (commit.group.clone(), *partition, *offset);
            let pending = self.pending.entry(key.clone()).or_default();
            *pending = if is_sent { *pending + 1 } else { pending.saturating_sub(1) };
            if *pending == 0 {
                self.pending.remove(&key);
            }
        }
    }

    fn observe_message(&mut self, event: &Event, fact: &NetworkFact) {
        let NetworkFact::MessageSent { to, message } = fact else { return };
        if message.api == ApiKey::OffsetCommit && !message.is_response {
            match self.committers.get(&event.process) {
                Some(commit) => _ = self.sent_commits.insert(event.step, Arc::clone(commit)),
                None => _ = self.sent_resets.insert(event.step),
            }
        }
        if message.api != ApiKey::OffsetFetch {
            return;
        }
        if !message.is_response {
            // The response must reflect every commit that preceded the request, so only later
            // changes are tracked.
            self.requests.insert(event.process, LatestOffsetFetch::default());
        } else if let Some(request) = self.requests.get_mut(to) {
            request.responder = Some(event.process);
        }
    }

    fn evaluate_response(
        &mut self,
        ctx: CheckContext<'_>,
        shared: Shared<'_>,
        partition: TopicPartition,
        response: Option<Offset>,
    ) {
        let consumer = ctx.event.process;
        let Some(group) = self.group_by_consumer.get(&consumer) else { return };
        let Some(request) = self.requests.get(&consumer) else { return };
        let coordinator = self
            .coordinators
            .get(&offsets_partition(group, self.partitions))
            .map(|(_, broker)| *broker);
        // A former coordinator responds from its local state until it learns that it was replaced.
        if coordinator.is_none() || request.responder != coordinator {
            return;
        }
        self.finding.count_case();
        let newest = self.stored.get(group).and_then(|stored| stored.get(&partition)).copied();
        let lowest = request.lowest.get(&partition).copied().unwrap_or(newest);
        // Offsets are stored by topic name, so the response may refer to a deleted topic.
        let is_recreated = shared.deleted_namesakes(partition).next().is_some();
        let commit = self.commits.get(&(group.clone(), partition)).copied();
        // No event reports a commit that completes during a failover, so the stored offset is
        // unknown until the next commit.
        let failover = self.failovers.get(&offsets_partition(group, self.partitions)).copied();
        let is_known = failover.is_none()
            || (commit.map(|(step, _)| step) > failover
                && !request.lowest.contains_key(&partition));
        if let Some(offset) = response
            .filter(|_| is_known && !is_recreated && response > commit.map(|(_, highest)| highest))
        {
            let (name, partition_name) =
                (ctx.names.process(consumer), ctx.names.partition(partition));
            let detail = format!(
                "{name} received offset {offset} for {partition_name}, which group {group} had \
                 not committed"
            );
            self.finding.violate(
                ctx,
                ViolationKind("uncommitted-offset"),
                Some(LogPosition { partition, offset }),
                detail,
            );
        }
        let is_pending = |offset| {
            self.pending.keys().any(|(id, other, pending)| {
                id == group && *pending == offset && has_same_name(shared, *other, partition)
            })
        };
        let mut appended = self.appended.get(&(group.clone(), partition)).into_iter().flatten();
        let is_unreported =
            appended.any(|(step, offset)| Some(*step) < failover && Some(*offset) == response);
        if response < lowest && !response.is_some_and(is_pending) && !is_unreported {
            let response = response
                .map_or_else(|| "no offset".to_owned(), |offset| format!("offset {offset}"));
            let detail = format!(
                "{} received {response} from the coordinator for {}, but group {group} had \
                 committed offset {}",
                ctx.names.process(consumer),
                ctx.names.partition(partition),
                lowest.unwrap_or_default(),
            );
            let detection = ctx.detection(
                ViolationKind("stale-offset"),
                lowest.map(|offset| LogPosition { partition, offset }),
                detail,
            );
            self.finding.report(ctx, detection.in_group(group).after(commit.map(|(step, _)| step)));
        }
    }
}

fn has_same_name(shared: Shared<'_>, first: TopicPartition, second: TopicPartition) -> bool {
    first.partition == second.partition
        && shared.names.topic(first.topic) == shared.names.topic(second.topic)
}

impl Check for FetchedOffset {
    const INFO: CheckText = CheckText {
        sentence: "An OffsetFetch response never returns an offset below the group's latest \
                   committed offset.",
        needs: "committed offsets fetched",
        unexercised: "no committed offset was fetched",
        advisory: false,
    };

    #[inline(always)]
    fn observes(fact: &Fact) -> bool {
        match fact {
            Fact::Network(NetworkFact::MessageSent { message, .. }) => {
                matches!(message.api, ApiKey::OffsetCommit | ApiKey::OffsetFetch)
            }
            Fact::Client(fact) => matches!(
                fact,
                ClientFact::CommitInvoked { .. }
                    | ClientFact::CommitAnswered { .. }
                    | ClientFact::Subscribed { .. }
                    | ClientFact::PositionSet { .. }
            ),
            Fact::Controller(ControllerFact::TopicCreated { .. })
            | Fact::Log(LogFact::RecordsAppended { .. })
            | Fact::Group(_) => true,
            _ => false,
        }
    }

    fn observe(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        match &ctx.event.fact {
            Fact::Group(fact) => self.observe_group(ctx.event, shared, fact),
            Fact::Network(fact) => self.observe_message(ctx.event, fact),
            Fact::Log(LogFact::RecordsAppended { partition, .. })
                if self.sent_resets.remove(&ctx.event.trail.origin) =>
            {
                self.pending_resets.insert(partition.partition);
            }
            Fact::Log(LogFact::RecordsAppended { .. }) => {
                let Some(commit) = self.sent_commits.remove(&ctx.event.trail.origin) else {
                    return;
                };
                for (partition, offset) in &commit.offsets {
                    self.appended
                        .entry((commit.group.clone(), *partition))
                        .or_default()
                        .push((ctx.event.step, *offset));
                }
            }
            Fact::Controller(ControllerFact::TopicCreated { topic })
                if topic.name == OFFSETS_TOPIC =>
            {
                self.partitions = topic.partitions;
            }
            Fact::Client(ClientFact::CommitInvoked { commit }) => {
                self.committers.insert(ctx.event.process, Arc::clone(commit));
                // A consumer with manually assigned partitions names its group only in commits. A
                // service can have consumers in several groups.
                if shared.guarantees.processing.contains_key(&ctx.event.process)
                    && self
                        .group_by_consumer
                        .insert(ctx.event.process, commit.group.clone())
                        .is_none()
                {
                    // The commits since the consumer's latest request have not been tracked.
                    self.requests.remove(&ctx.event.process);
                }
                self.count_pending(commit, true);
            }
            Fact::Client(ClientFact::CommitAnswered { commit, code: None }) => {
                self.count_pending(commit, false);
            }
            Fact::Client(ClientFact::Subscribed { group, .. }) => {
                self.group_by_consumer.insert(ctx.event.process, group.clone());
            }
            Fact::Client(ClientFact::PositionSet {
                partition,
                offset,
                why: PositionReason::Committed,
                ..
            }) => {
                self.evaluate_response(ctx, shared, *partition, Some(*offset));
            }
            Fact::Client(ClientFact::PositionSet {
                partition,
                why: PositionReason::NoCommit,
                ..
            }) => {
                self.evaluate_response(ctx, shared, *partition, None);
            }
            _ => {}
        }
    }

    fn finish(self, _end: &RunEnd<'_>) -> Finding {
        self.finding
    }
}
