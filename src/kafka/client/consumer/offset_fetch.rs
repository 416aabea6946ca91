//! Initializes positions from the group's committed offsets. The consumer sends OffsetFetch to the
//! coordinator for partitions that have no position yet. If a partition has no committed offset,
//! `auto.offset.reset` determines where consumption starts.
//!
//! Source: Kafka's `ConsumerCoordinator.initWithCommittedOffsetsIfNeeded` and
//! `OffsetFetchResponseHandler`; KIP-211, KIP-320, KIP-447, KIP-848.

use super::KafkaConsumer;
use crate::client::backoff::RetryKind;
use crate::client::connection::{ClientTimer, GroupTimer};
use crate::client::membership::{GroupRequest, ProtocolMember};
use crate::client::position::{AssignedPartition, FetchPosition, FetchState};
use tribunal_model::context::Context;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::PositionReason;
use tribunal_model::ids::{BrokerId, Offset};
use tribunal_model::protocol::{
    FetchedOffset, MemberEpoch, NamedPartition, OffsetFetchRequest, OffsetFetchResponse,
};

impl KafkaConsumer {
    /// Returns whether any partition needs its committed offset, in which case the consumer needs a
    /// coordinator.
    pub(super) fn needs_committed_offsets(&self) -> bool {
        self.assigned.values().any(AssignedPartition::needs_committed_offset)
    }

    pub(super) fn fetch_committed_offsets(&mut self, cx: &mut Context<'_>) {
        // A service can unassign a partition, which commits its offset, and immediately assign it
        // again.
        if self.notifications.is_some() && self.commits.is_waiting() {
            return;
        }
        let is_backing_off =
            self.timers.due(&ClientTimer::Group(GroupTimer::OffsetFetch)).is_some();
        let Some(group) = self
            .group
            .as_ref()
            .filter(|group| !is_backing_off && group.available_coordinator().is_some())
        else {
            return;
        };
        let mut local_ids = Vec::new();
        let mut partitions = Vec::new();
        for (local_id, assigned) in &mut self.assigned {
            if !assigned.needs_committed_offset() {
                continue;
            }
            let Some(topic) = self.metadata.name(assigned.topic) else { continue };
            assigned.is_lookup_in_flight = true;
            local_ids.push(*local_id);
            partitions.push(NamedPartition { topic: topic.to_owned(), partition: assigned.index });
        }
        if local_ids.is_empty() {
            return;
        }
        let member = match &group.member {
            // The member epoch lets the coordinator reject a member that it has fenced (KIP-848).
            ProtocolMember::Consumer(member) if member.epoch > 0 => {
                Some(MemberEpoch { member: member.id.clone(), epoch: member.epoch })
            }
            ProtocolMember::Consumer(_) | ProtocolMember::Classic(_) => None,
        };
        // Set `require_stable`, because an open transaction may still replace the committed
        // offsets, and its input records would then be processed twice (KIP-447).
        let request = OffsetFetchRequest {
            group: group.identity.group.clone(),
            member,
            partitions: Some(partitions),
            require_stable: true,
        };
        let timeout = self.setup.config.request_timeout;
        self.send_to_coordinator(request.into(), GroupRequest::OffsetFetch(local_ids), timeout, cx);
    }

    /// Handles an OffsetFetch response.
    pub(super) fn apply_fetched_offsets(
        &mut self,
        from: BrokerId,
        local_ids: &[u32],
        response: &OffsetFetchResponse,
        cx: &mut Context<'_>,
    ) {
        // As in Kafka, an error for any partition causes all partitions to be requested again.
        let first_error =
            response.error.or_else(|| response.partitions.iter().find_map(|fetched| fetched.error));
        if let Some(ErrorCode::NotCoordinator | ErrorCode::CoordinatorNotAvailable) = first_error {
            self.handle_not_coordinator(from, cx);
        }
        if first_error.is_some() {
            self.retry_offset_fetch(local_ids, cx);
            return;
        }
        if let Some(group) = &mut self.group {
            group.fetch_failures = 0;
        }
        for local_id in local_ids {
            self.start_from_committed(*local_id, &response.partitions, cx);
        }
    }

    fn start_from_committed(
        &mut self,
        local_id: u32,
        fetched: &[FetchedOffset],
        cx: &mut Context<'_>,
    ) {
        let should_validate = self.validates_positions();
        let Some(assigned) = self.assigned.get_mut(&local_id) else { return };
        assigned.is_lookup_in_flight = false;
        // The application called seek while the request was in flight.
        if assigned.state != FetchState::AwaitingCommitted {
            return;
        }
        let name = self.metadata.name(assigned.topic);
        let is_partition = |fetched: &&FetchedOffset| {
            Some(fetched.partition.topic.as_str()) == name
                && fetched.partition.partition == assigned.index
        };
        let Some((offset, epoch)) = fetched
            .iter()
            .find(is_partition)
            .and_then(|fetched| Some((fetched.offset?, fetched.leader_epoch)))
        else {
            assigned.reset(
                Offset::ZERO,
                self.setup.config.auto_offset_reset,
                PositionReason::NoCommit,
                cx,
            );
            return;
        };
        assigned.service.committed = Some(offset);
        assigned.seek(
            FetchPosition { offset, offset_epoch: epoch, leader: None },
            PositionReason::Committed,
            cx,
        );
        if let Some((partition, epoch)) = assigned.partition.zip(epoch) {
            self.metadata.update_last_seen_epoch(partition, epoch);
        }
        assigned
            .update_leader(self.metadata.leader(assigned.topic, assigned.index), should_validate);
    }

    /// Schedules a retry of a failed OffsetFetch request after a backoff.
    pub(super) fn retry_offset_fetch(&mut self, local_ids: &[u32], cx: &mut Context<'_>) {
        for local_id in local_ids {
            if let Some(assigned) = self.assigned.get_mut(local_id) {
                assigned.is_lookup_in_flight = false;
            }
        }
        let Some(group) = &mut self.group else { return };
        group.fetch_failures = group.fetch_failures.saturating_add(1);
        let delay = self.backoff.delay_after(group.fetch_failures, RetryKind::OffsetFetch, cx);
        self.timers.set(
            ClientTimer::Group(GroupTimer::OffsetFetch),
            cx.mono().plus(delay),
            cx.causal_context(),
        );
    }
}
