//! Migrates an active group between the classic protocol and the consumer protocol (the online
//! upgrade and downgrade of KIP-848).
//!
//! The coordinator upgrades a classic group when the first member joins it with
//! ConsumerGroupHeartbeat. The other members keep using the classic protocol until they are
//! restarted. The coordinator downgrades the group when the last consumer-protocol member leaves or
//! is replaced by a classic-protocol consumer with the same instance ID.
//! `group.consumer.migration.policy` controls which migrations are allowed.
//!
//! Invariant: a migration moves no partitions, because it preserves the epoch, the target
//! assignment and the current assignments.
//!
//! Source: Kafka's `convertToConsumerGroup` and `convertToClassicGroup`.

use std::sync::Arc;

use super::Environment;
use super::classic_handover::{ClassicHandover, HandoverMember};
use super::heartbeat::HeartbeatDecision;
use super::member::{
    ClassicMemberMetadata, CurrentAssignment, Member, MemberMetadata, MemberState,
};
use super::record::{ConsumerRecord, Decision, GroupEpoch, TimerUpdate};
use super::state::ConsumerGroup;
use super::subscribed_topics::{SubscribedTopics, compute_metadata_hash};
use tribunal_model::config::MigrationPolicy;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{GroupFact, GroupId, GroupKind};
use tribunal_model::ids::TopicPartition;
use tribunal_model::internal::Repairs;
use tribunal_model::protocol::ConsumerGroupHeartbeatRequest;
use tribunal_model::sorted::StableSort;

/// The reason that a group has only classic members left.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum DowngradeCause {
    /// The last consumer-protocol member left the group.
    MemberLeft,
    /// A classic-protocol consumer with the same instance ID replaced the last consumer-protocol
    /// member.
    MemberReplaced,
}

impl ConsumerGroup {
    /// Upgrades a non-empty classic group and then handles the joining member's heartbeat. The
    /// caller must write the classic group's tombstone before the returned records.
    ///
    /// Returns GROUP_ID_NOT_FOUND if the migration policy forbids the upgrade or the group is too
    /// large. Errors from [`ConsumerGroup::heartbeat`] are propagated.
    pub fn upgrade(
        id: &GroupId,
        classic: &ClassicHandover,
        request: &ConsumerGroupHeartbeatRequest,
        environment: Environment<'_>,
    ) -> Result<HeartbeatDecision, ErrorCode> {
        Self::upgrade_with(id, classic, request, environment, Repairs::default())
    }

    /// Like [`Self::upgrade`], for a group in a run with `repairs`.
    pub(crate) fn upgrade_with(
        id: &GroupId,
        classic: &ClassicHandover,
        request: &ConsumerGroupHeartbeatRequest,
        environment: Environment<'_>,
        repairs: Repairs,
    ) -> Result<HeartbeatDecision, ErrorCode> {
        let is_allowed = match environment.config.group_consumer_migration {
            MigrationPolicy::Upgrade | MigrationPolicy::Bidirectional => true,
            MigrationPolicy::Disabled | MigrationPolicy::Downgrade => false,
        };
        let size_max = environment.config.group_consumer_max_size;
        let is_too_large = u32::try_from(classic.members.len()).is_ok_and(|size| size > size_max);
        if !is_allowed || is_too_large {
            // Like Kafka, respond as if the group did not exist (`validateOnlineUpgrade`).
            return Err(ErrorCode::GroupIdNotFound);
        }
        let mut group = Self::new(id.clone());
        group.repairs = repairs;
        // Build the group by applying its records, so that a coordinator that replays the log
        // arrives at the same state.
        let mut records = upgrade_records(classic);
        records.iter().for_each(|record| group.apply(record));
        group.set_metadata_hash(&mut records, environment);
        let joined = group.heartbeat(request, environment)?;
        let sessions = classic
            .members
            .iter()
            .map(|member| TimerUpdate::Session(member.member.clone(), member.session_timeout));
        let changed =
            GroupFact::GroupProtocolChanged { group: id.clone(), to: GroupKind::Consumer };
        Ok(Decision {
            records: records.into_iter().chain(joined.records).collect(),
            facts: std::iter::once(changed).chain(joined.facts).collect(),
            timers: sessions.chain(joined.timers).collect(),
            ..joined
        })
    }

    /// Stores the current metadata hash in the group epoch record. With a wrong hash, the next
    /// heartbeat would detect a metadata change and trigger a rebalance.
    fn set_metadata_hash(&mut self, records: &mut [ConsumerRecord], environment: Environment<'_>) {
        let subscribed = SubscribedTopics::new(self, environment.topics);
        let metadata_hash = compute_metadata_hash(
            &subscribed.partitions(self.members.values().map(|member| &*member.metadata)),
        );
        let record = ConsumerRecord::Group(Some(GroupEpoch { metadata_hash, ..self.epoch }));
        self.apply(&record);
        if let Some(first) =
            records.iter_mut().find(|record| matches!(record, ConsumerRecord::Group(_)))
        {
            *first = record;
        }
    }

    /// Returns tombstones for all of the group's records.
    #[must_use]
    pub fn tombstones(&self) -> Vec<ConsumerRecord> {
        let current_assignments =
            self.members.keys().map(|member| ConsumerRecord::Current(member.clone(), None));
        let targets =
            self.targets.keys().map(|member| ConsumerRecord::Target(member.clone(), None));
        let members =
            self.members.keys().map(|member| ConsumerRecord::Member(member.clone(), None));
        // Write the epoch tombstones last, because during log replay Kafka rejects the tombstone of
        // a group that still has members or target assignments.
        let rest = [ConsumerRecord::TargetEpoch(None), ConsumerRecord::Group(None)];
        current_assignments.chain(targets).chain(members).chain(rest).collect()
    }
}

fn upgrade_records(classic: &ClassicHandover) -> Vec<ConsumerRecord> {
    let epoch = classic.generation;
    let mut records = Vec::new();
    for member in &classic.members {
        records.push(ConsumerRecord::Member(
            member.member.clone(),
            Some(Arc::new(member_metadata(member))),
        ));
    }
    records.push(ConsumerRecord::Group(Some(GroupEpoch { epoch, metadata_hash: 0 })));
    for member in &classic.members {
        records.push(ConsumerRecord::Target(
            member.member.clone(),
            Some(Arc::new(sorted(&member.assignment))),
        ));
    }
    records.push(ConsumerRecord::TargetEpoch(Some(epoch)));
    for member in &classic.members {
        let current = CurrentAssignment {
            epoch,
            previous_epoch: epoch,
            state: MemberState::Stable,
            assigned: sorted(&member.assignment),
            ..CurrentAssignment::default()
        }
        .with_assignment_epochs(&CurrentAssignment::default());
        records.push(ConsumerRecord::Current(member.member.clone(), Some(Arc::new(current))));
    }
    records
}

fn sorted(partitions: &[TopicPartition]) -> Vec<TopicPartition> {
    let mut partitions = partitions.to_vec();
    partitions.stable_sort();
    partitions
}

fn member_metadata(member: &HandoverMember) -> MemberMetadata {
    let subscription =
        member.protocols.first().map(|(_, subscription)| subscription.clone()).unwrap_or_default();
    let mut topics = subscription.topics;
    topics.stable_sort();
    topics.dedup();
    MemberMetadata {
        instance: member.instance.clone(),
        rack: subscription.rack,
        client: member.client.clone(),
        rebalance_timeout: member.rebalance_timeout,
        topics,
        pattern: None,
        assignor: None,
        classic: Some(ClassicMemberMetadata {
            session_timeout: member.session_timeout,
            protocols: member.protocols.clone(),
        }),
    }
}

pub(super) fn allows_downgrade(environment: Environment<'_>) -> bool {
    match environment.config.group_consumer_migration {
        MigrationPolicy::Downgrade | MigrationPolicy::Bidirectional => true,
        MigrationPolicy::Disabled | MigrationPolicy::Upgrade => false,
    }
}

/// Adds a downgrade to the `Decision` if applying its records would leave only classic members in
/// the group.
pub(super) fn maybe_downgrade<A>(
    group: &ConsumerGroup,
    decision: &mut Decision<A>,
    cause: DowngradeCause,
    environment: Environment<'_>,
) {
    let is_allowed = allows_downgrade(environment);
    let had_classic = group.members.values().any(Member::is_classic);
    if !is_allowed || (cause == DowngradeCause::MemberLeft && !had_classic) {
        return;
    }
    // Apply the pending records to a copy of the group to see which members will remain.
    let mut left = group.clone();
    decision.records.iter().for_each(|record| left.apply(record));
    let is_classic = !left.members.is_empty() && left.members.values().all(Member::is_classic);
    let is_too_large = u32::try_from(left.members.len())
        .is_ok_and(|size| size > environment.config.group_max_size);
    if !is_classic || is_too_large {
        return;
    }
    decision.records.extend(left.tombstones());
    decision
        .facts
        .push(GroupFact::GroupProtocolChanged { group: group.id.clone(), to: GroupKind::Classic });
    let mut classic = handover(&left, cause);
    classic.generation = group.epoch();
    // The members' assignments are outdated if the group epoch is ahead of the target that existed
    // before this request (`classicGroupJoinToConsumerGroup`).
    classic.rebalances |= left.epoch() > group.target_epoch;
    decision.downgrade = Some(classic);
}

fn handover(group: &ConsumerGroup, cause: DowngradeCause) -> ClassicHandover {
    let members = group.members.iter().filter_map(|(id, member)| {
        let classic = member.metadata.classic.as_ref()?;
        Some(HandoverMember {
            member: id.clone(),
            instance: member.metadata.instance.clone(),
            client: member.metadata.client.clone(),
            session_timeout: classic.session_timeout,
            rebalance_timeout: member.metadata.rebalance_timeout,
            protocols: classic.protocols.clone(),
            // Use the target assignment, because a classic group has a single assignment and no
            // incremental reconciliation (`ClassicGroup.fromConsumerGroup`).
            assignment: group.target(id).to_vec(),
        })
    });
    ClassicHandover {
        generation: group.epoch(),
        protocol: group.common_protocol().unwrap_or_default(),
        members: members.collect(),
        rebalances: cause == DowngradeCause::MemberLeft,
    }
}
