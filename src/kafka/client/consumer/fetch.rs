//! Sends a consumer's offset lookups and fetches, and handles their responses. A partition without
//! a valid position first needs a ListOffsets or OffsetForLeaderEpoch request. The consumer then
//! keeps one Fetch request in flight to each broker that it reads from.
//!
//! Source: Kafka's `Fetcher` and `OffsetFetcher`; KIP-74, KIP-207, KIP-320, KIP-392, KIP-951.

use super::KafkaConsumer;
use super::dispatch::ConsumerRequest;
use crate::client::backoff::RetryKind;
use crate::client::connection::ClientTimer;
use crate::client::fetcher::{self, DecodingRules, RequestedPartition};
use crate::client::lookup::{self, OffsetQuery, PartitionLookup};
use crate::client::position::{AssignedPartition, FetchState, InitialPosition};
use crate::client::sender::is_stale_metadata;
use tribunal_model::config::Switch;
use tribunal_model::context::Context;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::PositionReason;
use tribunal_model::ids::BrokerId;
use tribunal_model::internal::Repair;
use tribunal_model::protocol::OffsetSpec;
use tribunal_model::protocol::{
    EndOffset, FetchResponse, FetchedPartition, LeaderIdAndEpoch, ListedOffset,
};
use tribunal_model::time::Duration;
use tribunal_model::time::Instant;

impl KafkaConsumer {
    /// Updates the assigned partitions after a metadata refresh, which may have resolved topics or
    /// changed leaders.
    pub(super) fn on_metadata_update(&mut self, cx: &mut Context<'_>) {
        let initial = InitialPosition {
            has_group: self.group.is_some(),
            policy: self.setup.config.auto_offset_reset,
        };
        let should_validate = self.validates_positions();
        let mut resolved = Vec::new();
        for assigned in self.assigned.values_mut() {
            if let Some(topic) = self.metadata.topic(assigned.topic) {
                let was_unknown = assigned.partition.is_none();
                assigned.initialize(topic, initial, cx);
                resolved.extend(assigned.partition.filter(|_| was_unknown));
            }
            // Update the leader even if the metadata is unchanged, because a newly set position has
            // no leader yet.
            assigned.update_leader(
                self.metadata.leader(assigned.topic, assigned.index),
                should_validate,
            );
        }
        // A member owns its partitions by name, but an event can name one only by its topic's ID
        // (`SubscriptionState.assignFromSubscribed`).
        if !resolved.is_empty() && self.is_subscribed() {
            self.report_assigned(resolved, cx);
        }
        self.refresh_subscription(cx);
        self.report_missing_topics();
    }

    /// Rewinds all partitions to the group's committed offsets.
    pub(in crate::client) fn rewind_to_committed(&mut self) {
        if self.group.is_some() {
            self.assigned.values_mut().for_each(AssignedPartition::rewind_to_committed);
        }
    }

    pub(super) fn validates_positions(&self) -> bool {
        self.setup.variants.position_validation == Switch::On
    }

    /// Sends the pending offset lookups, then sends a fetch to every broker that has no fetch in
    /// flight.
    pub(super) fn send_fetches(&mut self, cx: &mut Context<'_>) {
        while let Some((broker, items)) = self.next_lookup() {
            let request = lookup::request(&items, self.setup.config.isolation_level);
            let query: Vec<_> = items.into_iter().map(|(item, _)| item).collect();
            for item in &query {
                let Some(assigned) = self.assigned.get_mut(&item.number) else { continue };
                assigned.is_lookup_in_flight = true;
            }
            self.connections.send(
                broker,
                request,
                ConsumerRequest::Lookup(query),
                &mut self.timers,
                cx,
            );
        }
        while let Some(broker) = self.next_to_fetch_from(cx.mono()) {
            self.fetch_from(broker, cx);
        }
    }

    /// Returns the next leader to query, and the partitions to include in the offset lookup
    /// request.
    fn next_lookup(&mut self) -> Option<(BrokerId, Vec<(PartitionLookup, LeaderIdAndEpoch)>)> {
        let mut items: Vec<(PartitionLookup, LeaderIdAndEpoch)> = Vec::new();
        for (local_id, assigned) in &self.assigned {
            let (Some(query), Some(partition)) =
                (OffsetQuery::for_partition(assigned), assigned.partition)
            else {
                continue;
            };
            if assigned.is_lookup_in_flight || assigned.retry_at.is_some() {
                continue;
            }
            // The partition has no known leader, so refresh the metadata to find it.
            let Some(leader_and_epoch) = self.metadata.leader(assigned.topic, assigned.index)
            else {
                self.metadata.request_update();
                continue;
            };
            let is_compatible = items.first().is_none_or(|(first, leader)| {
                leader.leader == leader_and_epoch.leader && first.query.is_same_kind(query)
            });
            if is_compatible && self.connections.is_available(leader_and_epoch.leader) {
                items.push((
                    PartitionLookup { number: *local_id, partition, query },
                    leader_and_epoch,
                ));
            }
        }
        items
            .first()
            .map(|(_, leader_and_epoch)| leader_and_epoch.leader)
            .map(|broker| (broker, items))
    }

    /// Returns a broker that has a fetchable partition and no fetch in flight.
    fn next_to_fetch_from(&mut self, now: Instant) -> Option<BrokerId> {
        for assigned in self.assigned.values() {
            if !assigned.is_fetchable() {
                continue;
            }
            // A partition without a known leader waits for metadata while the other partitions
            // continue to be fetched.
            let Some(leader_and_epoch) = assigned
                .source(now)
                .filter(|_| self.metadata.leader(assigned.topic, assigned.index).is_some())
            else {
                self.metadata.request_update();
                continue;
            };
            let is_free = !self.fetching.contains(leader_and_epoch.leader)
                && self.connections.is_available(leader_and_epoch.leader);
            if is_free && assigned.retry_at.is_none() {
                return Some(leader_and_epoch.leader);
            }
        }
        None
    }

    /// Sends a Fetch request for all fetchable partitions on a broker. The partition order is
    /// rotated to start after the partition that last returned records, so that `fetch.max.bytes`
    /// cannot starve any partition.
    fn fetch_from(&mut self, broker: BrokerId, cx: &mut Context<'_>) {
        let mut requested = std::mem::take(&mut self.spare_requested);
        let request = fetcher::request(
            &self.assigned,
            self.first_to_fetch,
            broker,
            &self.setup,
            &mut requested,
            cx,
        );
        self.fetching = self.fetching.with(broker);
        self.connections.send(
            broker,
            request.into(),
            ConsumerRequest::Fetch(requested),
            &mut self.timers,
            cx,
        );
    }

    pub(super) fn apply_fetched(
        &mut self,
        requested: &[RequestedPartition],
        response: &FetchResponse,
        cx: &mut Context<'_>,
    ) {
        // The response to a throttled request is empty (KIP-219).
        if cx.throttle_time() > Duration::ZERO {
            return;
        }
        for (index, requested) in requested.iter().enumerate() {
            if let Some(code) = response.error {
                // Kafka's consumer only starts a new fetch session if a whole response fails
                // (`FetchSessionHandler.handleResponse`).
                let is_hidden = !code.is_retriable() && code != ErrorCode::TopicAuthorizationFailed;
                let code = if is_hidden { ErrorCode::UnknownServerError } else { code };
                self.handle_partition_error(requested.number, code, None, cx);
                continue;
            }
            let fetched = response
                .partitions
                .get(index)
                .filter(|fetched| fetched.partition == requested.partition);
            match fetched {
                Some(fetched) => self.apply_fetched_partition(*requested, fetched, cx),
                None => self.handle_partition_error(
                    requested.number,
                    ErrorCode::UnknownServerError,
                    None,
                    cx,
                ),
            }
        }
    }

    fn apply_fetched_partition(
        &mut self,
        requested: RequestedPartition,
        fetched: &FetchedPartition,
        cx: &mut Context<'_>,
    ) {
        let Some(assigned) = self.assigned.get_mut(&requested.number) else { return };
        let config = &self.setup.config;
        match assigned.state {
            FetchState::Fetching(position)
                if position.offset == requested.fetch_offset && assigned.buffer.is_none() => {}
            // Ignore a stale response if the position has changed since the request was sent.
            _ => return,
        }
        let retries_on_leader = self.setup.variants.out_of_range_asks_leader == Switch::On;
        match fetched.error {
            // A follower may not have replicated the offset yet, so retry the fetch on the leader.
            Some(ErrorCode::OffsetOutOfRange)
                if assigned.preferred.take().is_some() && retries_on_leader => {}
            Some(ErrorCode::OffsetOutOfRange) => {
                assigned.handle_out_of_range(requested.fetch_offset, config.auto_offset_reset, cx);
            }
            Some(code) => {
                self.handle_partition_error(requested.number, code, fetched.current_leader, cx);
            }
            None => {
                assigned.failures = 0;
                assigned.service.watermarks =
                    Some((fetched.log_start_offset, fetched.high_watermark));
                let is_at_end =
                    fetched.batches.is_empty() && fetched.preferred_read_replica.is_none();
                if is_at_end
                    && self
                        .notifications
                        .as_ref()
                        .is_some_and(|notifications| notifications.reports_eof)
                {
                    assigned.service.is_eof_pending |=
                        assigned.service.end.replace(requested.fetch_offset)
                            != Some(requested.fetch_offset);
                }
                // The preferred read replica expires after `metadata.max.age.ms`, so that the
                // leader gets a chance to select a better replica (KIP-392).
                if let Some(replica) = fetched.preferred_read_replica {
                    assigned.preferred = Some((replica, cx.mono().plus(config.metadata_max_age)));
                }
                if !fetched.batches.is_empty() {
                    self.first_to_fetch = requested.number.wrapping_add(1);
                }
                let decoding = DecodingRules {
                    check_crcs: config.check_crcs,
                    keeps_values: self.keeps_values,
                };
                if let Some(buffer) =
                    fetcher::read(requested.fetch_offset, fetched, cx.causal_context(), decoding)
                {
                    self.buffer_records(requested.number, buffer, cx);
                }
            }
        }
    }

    pub(super) fn apply_list_offsets(
        &mut self,
        item: PartitionLookup,
        listed: Option<&ListedOffset>,
        cx: &mut Context<'_>,
    ) {
        let Some(assigned) = self.assigned.get_mut(&item.number) else { return };
        assigned.is_lookup_in_flight = false;
        let OffsetQuery::Reset(spec, reason) = item.query else {
            unreachable!("ListOffsets does not validate positions")
        };
        let Some(listed) = listed.filter(|listed| listed.partition == item.partition) else {
            self.handle_partition_error(item.number, ErrorCode::UnknownServerError, None, cx);
            return;
        };
        if let Some(code) = listed.error {
            self.handle_partition_error(item.number, code, None, cx);
            return;
        }
        if let Some(epoch) = listed.leader_epoch {
            self.metadata.update_last_seen_epoch(item.partition, epoch);
        }
        // With `by_duration`, Kafka's consumer has no position until a record is recent enough, and
        // it repeats the lookup only after `request.timeout.ms`.
        if let (None, OffsetSpec::Timestamp(time)) = (listed.offset, spec)
            && matches!(reason, PositionReason::Reset | PositionReason::NoCommit)
            && assigned.state == (FetchState::Resetting { spec, reason })
            && !cx.is_repaired(Repair::ResetToLogEnd)
        {
            let wait = self.setup.config.request_timeout;
            let retry_at = cx.mono().plus(wait);
            let spec = OffsetSpec::Timestamp(time.plus(wait));
            assigned.state = FetchState::Resetting { spec, reason };
            assigned.retry_at = Some(retry_at);
            self.timers.set(ClientTimer::Partition(item.number), retry_at, cx.causal_context());
            return;
        }
        let leader = self.metadata.leader(assigned.topic, assigned.index);
        if lookup::apply_list_offsets(assigned, spec, reason, listed, leader, cx) {
            assigned.failures = 0;
        } else {
            self.handle_partition_error(item.number, ErrorCode::UnknownServerError, None, cx);
        }
    }

    pub(super) fn apply_end_offset(
        &mut self,
        item: PartitionLookup,
        end: Option<&EndOffset>,
        cx: &mut Context<'_>,
    ) {
        let Some(assigned) = self.assigned.get_mut(&item.number) else { return };
        assigned.is_lookup_in_flight = false;
        let OffsetQuery::Validate(query) = item.query else {
            unreachable!("OffsetForLeaderEpoch only validates positions")
        };
        let Some(end) = end.filter(|end| end.partition == item.partition) else {
            self.handle_partition_error(item.number, ErrorCode::UnknownServerError, None, cx);
            return;
        };
        if let Some(code) = end.error {
            self.handle_partition_error(item.number, code, None, cx);
            return;
        }
        assigned.failures = 0;
        assigned.apply_end_offset(query, end, self.setup.config.auto_offset_reset, cx);
    }

    /// Handles a partition-level error from a broker. The consumer retries after a backoff.
    pub(super) fn handle_partition_error(
        &mut self,
        local_id: u32,
        code: ErrorCode,
        leader: Option<LeaderIdAndEpoch>,
        cx: &mut Context<'_>,
    ) {
        // A new leader returns OFFSET_NOT_AVAILABLE until its high watermark has caught up
        // (KIP-207).
        if is_stale_metadata(code) || code == ErrorCode::OffsetNotAvailable {
            self.metadata.request_update();
        }
        let (backoff, should_validate) = (self.backoff, self.validates_positions());
        let Some(assigned) = self.assigned.get_mut(&local_id) else { return };
        // UNKNOWN_LEADER_EPOCH only means that the broker has not applied the latest metadata yet,
        // so the consumer keeps its preferred read replica.
        if code != ErrorCode::UnknownLeaderEpoch {
            assigned.preferred = None;
        }
        // In Kafka, every poll throws an exception as long as the consumer is not authorized to
        // read the topic. The position does not change, so consumption resumes once the permission
        // is granted. The same applies to any error that the consumer does not expect.
        let is_unexpected = !code.is_retriable() && code != ErrorCode::UnknownServerError;
        // Source: `FetchCollector.handleInitializeErrors`.
        if (code == ErrorCode::TopicAuthorizationFailed || is_unexpected) && assigned.failures == 0
        {
            assigned.report(code, cx);
        }
        // The position stays before the corrupt batch, so the application keeps receiving the error
        // until it seeks past the batch.
        if code == ErrorCode::CorruptMessage {
            assigned.report(code, cx);
        }
        assigned.failures = assigned.failures.saturating_add(1);
        let retry_at = cx.mono().plus(backoff.delay_after(
            assigned.failures,
            RetryKind::Partition(local_id),
            cx,
        ));
        assigned.retry_at = Some(retry_at);
        self.timers.set(ClientTimer::Partition(local_id), retry_at, cx.causal_context());
        let leader_hint = assigned.partition.zip(leader);
        // If the response identifies the new leader, the consumer does not need to wait for a
        // metadata refresh (KIP-951).
        if let Some((_, leader)) = leader_hint
            .filter(|(partition, leader)| self.metadata.advance_leader(*partition, *leader))
        {
            assigned.update_leader(Some(leader), should_validate);
        }
    }
}
