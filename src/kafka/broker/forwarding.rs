//! Forwards requests to the controller that only it can serve.
//!
//! A request without an answer is repeated until it times out; so the answer may be TOPIC_ALREADY_EXISTS although an earlier
//! attempt succeeded. A request without a timeout of its own has `controller.socket.timeout.ms`.
//!
//! Invariant: every request is answered once: by the controller's answer, or with REQUEST_TIMED_OUT.
//!
//! Source: KIP-590; Kafka's `ForwardingManager`. Called by: the router, `Broker`.

use std::sync::Arc;

use super::core::BrokerCore;
use tribunal_model::context::{Context, ReplyTo};
use tribunal_model::error::ErrorCode;
use tribunal_model::event::Purpose;
use tribunal_model::ids::{CorrelationId, ProcessId};
use tribunal_model::protocol::{EnvelopeRequest, Request, Response};
use tribunal_model::time::{Instant, Trail};

/// The unanswered requests, in the order of arrival.
#[derive(Clone, Debug, Default)]
pub struct Forwarding {
    correlation: u32,
    open: Vec<Forwarded>,
    retry: Option<(Instant, Trail)>,
}

#[derive(Clone, Debug)]
struct Forwarded {
    reply_to: ReplyTo,
    request: Request,
    deadline: Instant,
    trail: Trail,
    /// The controller it was sent to, and the correlation id.
    sent: Option<(ProcessId, CorrelationId)>,
}

impl Forwarding {
    /// When to retry, or to time out.
    #[must_use]
    pub fn next_deadline(&self) -> Option<Instant> {
        let retry = self.retry.map(|(at, _)| at);
        self.open.iter().map(|item| item.deadline).chain(retry).min()
    }

    /// The next correlation id on the connection to the controller.
    pub(super) fn next_correlation(&mut self) -> CorrelationId {
        self.correlation += 1;
        CorrelationId(self.correlation)
    }

    /// Forwards a request; its answer is returned to the client.
    pub(super) fn forward(&mut self, core: &BrokerCore, reply_to: ReplyTo, request: Request, cx: &mut Context<'_>) {
        let timeout = request.timeout().unwrap_or(core.setup.config.controller_socket_timeout);
        let deadline = cx.mono().plus(timeout);
        // The controller judges the request by the rights of the client, not by those of this broker.
        let request = match cx.peer() {
            Some(peer) => EnvelopeRequest { client: Arc::clone(&peer.identity), request: Box::new(request) }.into(),
            None => request,
        };
        self.open.push(Forwarded { reply_to, request, deadline, trail: cx.trail(), sent: None });
        self.send(core, cx);
    }

    pub(super) fn handle_answer(&mut self, core: &BrokerCore, correlation: CorrelationId, answer: Response, cx: &mut Context<'_>) {
        let is_answered = |item: &Forwarded| item.sent.is_some_and(|(_, sent)| sent == correlation);
        let Some(index) = self.open.iter().position(is_answered) else { return };
        // That broker does not lead the quorum any more, and will not answer the other requests on this connection either.
        if answer.facts().error == Some(ErrorCode::NotController) {
            self.handle_disconnect(core, cx);
            return;
        }
        let item = self.open.remove(index);
        cx.reply(item.reply_to, answer);
    }

    pub(super) fn handle_disconnect(&mut self, core: &BrokerCore, cx: &Context<'_>) {
        for item in &mut self.open {
            item.sent = None;
        }
        if !self.open.is_empty() {
            self.retry_later(core, cx);
        }
    }

    pub(super) fn handle_deadline(&mut self, core: &BrokerCore, cx: &mut Context<'_>) {
        let now = cx.mono();
        while let Some(index) = self.open.iter().position(|item| item.deadline <= now) {
            let item = self.open.remove(index);
            cx.resume(item.trail);
            cx.reply(item.reply_to, item.request.refused(ErrorCode::RequestTimedOut));
        }
        if let Some((_, trail)) = self.retry.filter(|(at, _)| *at <= now) {
            cx.resume(trail);
            self.retry = None;
            self.send(core, cx);
        }
    }

    fn send(&mut self, core: &BrokerCore, cx: &mut Context<'_>) {
        let Some(to) = core.metadata.leader() else {
            self.retry_later(core, cx);
            return;
        };
        let Forwarding { correlation, open, .. } = self;
        for item in open.iter_mut().filter(|item| item.sent.is_none()) {
            *correlation += 1;
            item.sent = Some((to, CorrelationId(*correlation)));
            cx.request(to, Purpose::ToController, CorrelationId(*correlation), item.request.clone());
        }
    }

    fn retry_later(&mut self, core: &BrokerCore, cx: &Context<'_>) {
        self.retry = Some((cx.mono().plus(core.setup.config.quorum_retry_backoff), cx.trail()));
    }
}
