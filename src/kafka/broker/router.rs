//! Dispatches each request that a [`Broker`] receives to the appropriate handler.

use super::Broker;
use crate::handler::Handler;
use tribunal_model::context::{Context, ReplyTo};
use tribunal_model::dispatch;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::Purpose;
use tribunal_model::protocol::{Request, Responder};

impl Broker {
    /// Passes a request to a broker handler or a coordinator, or forwards it to the controller
    /// (KIP-590).
    pub(super) fn route(&mut self, reply_to: ReplyTo, mut request: Request, cx: &mut Context<'_>) {
        self.quotas.start_metering(reply_to, &mut request, &self.core.image, cx);
        match request.responder() {
            Responder::Broker => dispatch!(Broker: request => self.handle(request, reply_to, cx)),
            Responder::GroupCoordinator => self.handle_group_request(reply_to, &request, cx),
            Responder::TransactionCoordinator => match &request {
                // Any broker can assign a producer ID to a producer that has no transactional ID.
                Request::InitProducerId(init) if init.transactional_id.is_none() => {
                    self.handle_init_producer_id(reply_to, cx);
                }
                _ => self.handle_transaction_request(reply_to, &request, cx),
            },
            Responder::ShareCoordinator => self.handle_share_state_request(reply_to, &request, cx),
            Responder::Controller | Responder::Quorum
                if matches!(reply_to.purpose, Purpose::Client | Purpose::Service(_)) =>
            {
                self.forwarding.forward(&self.core, reply_to, request, cx);
            }
            // Another server has mistaken this broker for a controller.
            Responder::Controller | Responder::Quorum => {
                cx.reply(reply_to, request.refused(ErrorCode::NotController));
            }
        }
    }
}
