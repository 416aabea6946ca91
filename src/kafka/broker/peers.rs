//! Sends the AddPartitionsToTxn requests with which a leader verifies that a partition belongs to a
//! transaction.
//!
//! Each request goes to the broker that hosts the transaction coordinator, which may be this
//! broker.
//!
//! Invariant: every request either gets a response or is reported as lost, exactly once. If a
//! request times out, the broker closes the connection, and all requests on that connection are
//! lost.
//!
//! Source: Kafka's `AddPartitionsToTxnManager`.

use tribunal_model::sorted::SortedMap;

use super::Broker;
use tribunal_model::context::{Context, ReplyTo};
use tribunal_model::event::Purpose;
use tribunal_model::ids::{BrokerId, CorrelationId, ProcessId};
use tribunal_model::protocol::{Request, Response};
use tribunal_model::time::{CausalContext, Instant};

#[derive(Clone, Debug)]
struct InFlightPeerRequest {
    to: BrokerId,
    deadline: Instant,
    causal_context: CausalContext,
    /// The producer request that is waiting for the verification result.
    waiting: ReplyTo,
}

#[derive(Clone, Debug, Default)]
pub struct Peers {
    correlation: u32,
    in_flight: SortedMap<CorrelationId, InFlightPeerRequest>,
}

impl Peers {
    #[must_use]
    pub fn next_deadline(&self) -> Option<Instant> {
        if self.in_flight.is_empty() {
            return None;
        }
        self.in_flight.values().map(|sent| sent.deadline).min()
    }
}

impl Broker {
    pub(super) fn send_to_peer(
        &mut self,
        to: BrokerId,
        request: Request,
        waiting: ReplyTo,
        cx: &mut Context<'_>,
    ) {
        let peers = &mut self.transactions.peers;
        peers.correlation += 1;
        let correlation = CorrelationId(peers.correlation);
        let deadline = cx.mono().plus(self.core.setup.config.request_timeout);
        peers.in_flight.insert(
            correlation,
            InFlightPeerRequest { to, deadline, causal_context: cx.causal_context(), waiting },
        );
        cx.request(ProcessId::Broker(to), Purpose::Transactions, correlation, request);
    }

    pub(super) fn handle_peer_response(
        &mut self,
        correlation: CorrelationId,
        response: &Response,
        cx: &mut Context<'_>,
    ) {
        let Some(sent) = self.transactions.peers.in_flight.remove(&correlation) else { return };
        let Response::AddPartitionsToTxn(response) = response else {
            unreachable!(
                "expected an AddPartitionsToTxn response, got API {}",
                response.api() as u8
            )
        };
        self.finish_verification(sent.waiting, Some(&response.partitions), cx);
    }

    /// Fails the verification requests that were in flight on a closed connection.
    pub(super) fn handle_peer_disconnect(&mut self, from: ProcessId, cx: &mut Context<'_>) {
        let in_flight = std::mem::take(&mut self.transactions.peers.in_flight);
        let (lost, remaining): (SortedMap<_, _>, SortedMap<_, _>) =
            in_flight.into_iter().partition(|(_, sent)| ProcessId::Broker(sent.to) == from);
        self.transactions.peers.in_flight = remaining;
        for sent in lost.into_values() {
            cx.resume(sent.causal_context);
            self.finish_verification(sent.waiting, None, cx);
        }
    }

    pub(super) fn handle_peer_deadline(&mut self, cx: &mut Context<'_>) {
        let now = cx.mono();
        let overdue = |peers: &Peers| {
            peers.in_flight.values().find(|sent| sent.deadline <= now).map(|sent| sent.to)
        };
        while let Some(to) = overdue(&self.transactions.peers) {
            cx.close(ProcessId::Broker(to), Purpose::Transactions);
            self.handle_peer_disconnect(ProcessId::Broker(to), cx);
        }
    }
}
