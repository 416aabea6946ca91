//! Sends transaction markers from this broker's transaction coordinator to the partition leaders,
//! which may include this broker.
//!
//! Markers that are pending for the same leader are batched into one WriteTxnMarkers request. Only
//! one request is in flight to each broker, and later requests wait until that request completes or
//! exceeds `request.timeout.ms`. An unresponsive leader therefore delays every transaction that
//! wrote to its partitions.
//!
//! Invariant: for each marker, the coordinator is notified exactly once. The notification reports
//! either the leader's response or the loss of the request.
//!
//! Source: Kafka's `TransactionMarkerChannelManager.generateRequests`, `InterBrokerSendThread`.

use std::collections::VecDeque;

use super::Broker;
use crate::coordinator::transaction::MarkerToSend;
use tribunal_model::context::Context;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::Purpose;
use tribunal_model::ids::{BrokerId, CorrelationId, ProcessId};
use tribunal_model::protocol::{Response, WriteTxnMarkersRequest};
use tribunal_model::sorted::{SortedMap, StableSort};
use tribunal_model::time::{CausalContext, Duration, Instant};

/// The simulated wake-up latency of the sender thread. Markers that are queued during this delay
/// are sent in the same request.
const WAKE_UP_LATENCY: Duration = Duration(100);

/// The transaction markers of one request, together with the `CausalContext` that records the cause
/// of the request.
type MarkerBatch = (CausalContext, Vec<MarkerToSend>);

#[derive(Clone, Debug, Default)]
struct MarkerChannel {
    /// The markers for the next request.
    queued: Vec<MarkerToSend>,
    unsent: VecDeque<MarkerBatch>,
    in_flight: Option<(Instant, MarkerBatch)>,
}

#[derive(Clone, Debug, Default)]
pub struct MarkerChannels {
    correlation: u32,
    by_leader: SortedMap<BrokerId, MarkerChannel>,
    /// The time at which the sender thread wakes up, and the cause of the wake-up.
    wake_up: Option<(Instant, CausalContext)>,
}

impl MarkerChannels {
    #[must_use]
    pub fn next_deadline(&self) -> Option<Instant> {
        // This method runs after every step, and most brokers never send a marker.
        if self.by_leader.is_empty() {
            return self.wake_up.map(|(at, _)| at);
        }
        let timeouts = self
            .by_leader
            .values()
            .filter_map(|channel| channel.in_flight.as_ref().map(|(deadline, _)| *deadline));
        super::earlier(timeouts.min(), self.wake_up.map(|(at, _)| at))
    }

    pub(super) fn add(&mut self, leader: BrokerId, marker: MarkerToSend, cx: &Context<'_>) {
        self.by_leader.entry(leader).or_default().queued.push(marker);
        self.wake_up.get_or_insert_with(|| (cx.mono().plus(WAKE_UP_LATENCY), cx.causal_context()));
    }

    /// Combines the queued markers for each broker into one request.
    fn generate_requests(&mut self, causal_context: CausalContext) {
        for channel in self.by_leader.values_mut().filter(|channel| !channel.queued.is_empty()) {
            let mut markers = std::mem::take(&mut channel.queued);
            // Sort by `__transaction_state` partition, because Kafka has one queue for each of
            // those partitions. This sort order determines which transaction marker comes last in
            // the WriteTxnMarkers request.
            markers.stable_sort_by_key(|marker| marker.shard);
            channel.unsent.push_back((causal_context, markers));
        }
    }

    /// Sends the next request to each broker that has no request in flight.
    fn send(&mut self, deadline: Instant, cx: &mut Context<'_>) {
        for (leader, channel) in
            self.by_leader.iter_mut().filter(|(_, channel)| channel.in_flight.is_none())
        {
            let Some((causal_context, batch)) = channel.unsent.pop_front() else { continue };
            self.correlation += 1;
            let markers = batch.iter().map(|to_send| to_send.marker.clone()).collect();
            cx.resume(causal_context);
            let request = WriteTxnMarkersRequest { markers }.into();
            cx.request(
                ProcessId::Broker(*leader),
                Purpose::Markers,
                CorrelationId(self.correlation),
                request,
            );
            channel.in_flight = Some((deadline, (causal_context, batch)));
        }
    }
}

impl Broker {
    fn send_markers(&mut self, cx: &mut Context<'_>) {
        let deadline = cx.mono().plus(self.core.setup.config.request_timeout);
        self.transactions.markers.send(deadline, cx);
    }

    pub(super) fn handle_markers_response(
        &mut self,
        from: ProcessId,
        response: &Response,
        cx: &mut Context<'_>,
    ) {
        let Response::WriteTxnMarkers(response) = response else {
            unreachable!("expected a WriteTxnMarkers response, got API {}", response.api() as u8)
        };
        let mut channels = self.transactions.markers.by_leader.iter_mut();
        let channel = channels
            .find(|(leader, _)| ProcessId::Broker(**leader) == from)
            .map(|(_, channel)| channel);
        let Some((_, (_, batch))) = channel.and_then(|channel| channel.in_flight.take()) else {
            return;
        };
        self.with_txn_coordinator(cx, |coordinator, ctx| {
            for (sent, results) in
                batch.iter().zip(response.by_marker(batch.iter().map(|sent| &sent.marker)))
            {
                coordinator.handle_marker_response(sent, results, ctx);
            }
        });
        self.send_markers(cx);
    }

    /// Handles a closed connection by failing both the in-flight and the unsent requests for that
    /// broker. The retried markers are batched into the next request.
    pub(super) fn handle_markers_disconnect(&mut self, from: ProcessId, cx: &mut Context<'_>) {
        let ProcessId::Broker(leader) = from else { return };
        let Some(channel) = self.transactions.markers.by_leader.get_mut(&leader) else { return };
        let in_flight = channel.in_flight.take().map(|(_, batch)| batch);
        let lost: Vec<_> =
            in_flight.into_iter().chain(std::mem::take(&mut channel.unsent)).collect();
        for (causal_context, batch) in lost {
            cx.resume(causal_context);
            self.with_txn_coordinator(cx, |coordinator, ctx| {
                for sent in batch {
                    let partitions = sent.marker.partitions.iter();
                    let results: Vec<_> = partitions
                        .map(|partition| (*partition, Some(ErrorCode::NetworkException)))
                        .collect();
                    coordinator.handle_marker_response(&sent, &results, ctx);
                }
            });
        }
    }

    pub(super) fn handle_markers_deadline(&mut self, cx: &mut Context<'_>) {
        let now = cx.mono();
        let overdue = |channels: &MarkerChannels| {
            let mut in_flight = channels
                .by_leader
                .iter()
                .filter_map(|(leader, channel)| Some((*leader, channel.in_flight.as_ref()?.0)));
            in_flight
                .find(|(_, deadline)| *deadline <= now)
                .map(|(leader, _)| ProcessId::Broker(leader))
        };
        while let Some(leader) = overdue(&self.transactions.markers) {
            cx.close(leader, Purpose::Markers);
            self.handle_markers_disconnect(leader, cx);
        }
        if let Some((_, causal_context)) =
            self.transactions.markers.wake_up.take_if(|(at, _)| *at <= now)
        {
            self.transactions.markers.generate_requests(causal_context);
            self.send_markers(cx);
        }
    }
}
