//! Forwards client requests that only the controller can serve, and relays the responses.
//!
//! The broker resends a request until the controller responds or the request times out. A client
//! can therefore receive TOPIC_ALREADY_EXISTS because an earlier attempt of the same request
//! succeeded. Requests that do not specify a timeout use `controller.socket.timeout.ms`.
//!
//! Invariant: every request gets exactly one response, which is either the controller's response or
//! REQUEST_TIMED_OUT.
//!
//! Source: KIP-590; Kafka's `ForwardingManager`.

use std::sync::Arc;

use super::core::BrokerCore;
use tribunal_model::context::{Context, ReplyTo};
use tribunal_model::error::ErrorCode;
use tribunal_model::event::Purpose;
use tribunal_model::ids::{CorrelationId, ProcessId};
use tribunal_model::protocol::{EnvelopeRequest, Request, Response};
use tribunal_model::time::{CausalContext, Instant};

/// The forwarded requests that are waiting for a response, in arrival order.
#[derive(Clone, Debug, Default)]
pub struct Forwarding {
    correlation: u32,
    pending: Vec<Forwarded>,
    retry: Option<(Instant, CausalContext)>,
}

#[derive(Clone, Debug)]
struct Forwarded {
    reply_to: ReplyTo,
    request: Request,
    deadline: Instant,
    causal_context: CausalContext,
    /// The controller that the request was sent to, and the request's correlation ID.
    sent: Option<(ProcessId, CorrelationId)>,
}

impl Forwarding {
    /// Returns the time of the next retry or request timeout.
    #[must_use]
    pub fn next_deadline(&self) -> Option<Instant> {
        let retry = self.retry.map(|(at, _)| at);
        super::earlier(self.pending.iter().map(|item| item.deadline).min(), retry)
    }

    /// Returns the next correlation ID for the connection to the controller.
    pub(super) fn next_correlation(&mut self) -> CorrelationId {
        self.correlation += 1;
        CorrelationId(self.correlation)
    }

    /// Forwards a request to the controller. The response is later relayed to the client.
    pub(super) fn forward(
        &mut self,
        core: &BrokerCore,
        reply_to: ReplyTo,
        request: Request,
        cx: &mut Context<'_>,
    ) {
        let timeout = request.timeout().unwrap_or(core.setup.config.controller_socket_timeout);
        let deadline = cx.mono().plus(timeout);
        // Wrap the request in an envelope, so that the controller authorizes the client's principal
        // rather than this broker's principal.
        let request = match cx.peer() {
            Some(peer) => {
                EnvelopeRequest { client: Arc::clone(&peer.identity), request: Box::new(request) }
                    .into()
            }
            None => request,
        };
        self.pending.push(Forwarded {
            reply_to,
            request,
            deadline,
            causal_context: cx.causal_context(),
            sent: None,
        });
        self.send(core, cx);
    }

    pub(super) fn handle_response(
        &mut self,
        core: &BrokerCore,
        correlation: CorrelationId,
        response: Response,
        cx: &mut Context<'_>,
    ) {
        let matches_correlation =
            |item: &Forwarded| item.sent.is_some_and(|(_, sent)| sent == correlation);
        let Some(index) = self.pending.iter().position(matches_correlation) else { return };
        // This server is no longer the active controller, so the other requests on this connection
        // would also fail.
        if response.facts().error == Some(ErrorCode::NotController) {
            self.handle_disconnect(core, cx);
            return;
        }
        let item = self.pending.remove(index);
        cx.reply(item.reply_to, response);
    }

    pub(super) fn handle_disconnect(&mut self, core: &BrokerCore, cx: &Context<'_>) {
        for item in &mut self.pending {
            item.sent = None;
        }
        if !self.pending.is_empty() {
            self.retry_later(core, cx);
        }
    }

    pub(super) fn handle_deadline(&mut self, core: &BrokerCore, cx: &mut Context<'_>) {
        let now = cx.mono();
        while let Some(index) = self.pending.iter().position(|item| item.deadline <= now) {
            let item = self.pending.remove(index);
            cx.resume(item.causal_context);
            cx.reply(item.reply_to, item.request.refused(ErrorCode::RequestTimedOut));
        }
        if let Some((_, causal_context)) = self.retry.filter(|(at, _)| *at <= now) {
            cx.resume(causal_context);
            self.retry = None;
            self.send(core, cx);
        }
    }

    fn send(&mut self, core: &BrokerCore, cx: &mut Context<'_>) {
        let Some(controller) = core.metadata.leader() else {
            self.retry_later(core, cx);
            return;
        };
        let Forwarding { correlation, pending, .. } = self;
        for item in pending.iter_mut().filter(|item| item.sent.is_none()) {
            *correlation += 1;
            item.sent = Some((controller, CorrelationId(*correlation)));
            cx.request(
                controller,
                Purpose::ToController,
                CorrelationId(*correlation),
                item.request.clone(),
            );
        }
    }

    fn retry_later(&mut self, core: &BrokerCore, cx: &Context<'_>) {
        self.retry =
            Some((cx.mono().plus(core.setup.config.quorum_retry_backoff), cx.causal_context()));
    }
}
