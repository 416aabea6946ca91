//! The trait for handling the requests of one Kafka API.
//!
//! Each implementation is defined next to the logic that processes the request.
//! [`dispatch`](tribunal_model::dispatch) selects the implementation by request type, so a new API
//! needs no entry in a list of handlers. The broker and the controller implement this trait.
//! Coordinators implement `TryHandler` (`coordinator/requests`) instead.

use tribunal_model::context::{Context, ReplyTo};

/// A server that responds to each request of type `R` exactly once, either immediately or later.
pub(crate) trait Handler<R> {
    fn handle(&mut self, request: R, reply_to: ReplyTo, cx: &mut Context<'_>);
}
