//! The [`Context`] methods for client quotas. They carry the `client.id` of a request header and
//! the `throttle_time_ms` of a response, which the simulator's message types do not contain.

use super::{Context, Effect, Outgoing, Payload, ReplyTo};
use crate::protocol::Response;
use crate::time::Duration;

impl<'a> Context<'a> {
    /// Sets the `client.id` of the request that is being handled.
    pub fn set_client_id(&mut self, id: &'a str) {
        self.client_id = id;
    }

    /// Returns the `client.id` of the request that is being handled. The ID is empty unless the
    /// request comes from a client.
    #[must_use]
    pub fn client_id(&self) -> &'a str {
        self.client_id
    }

    /// Sets the throttle time of the response that is being handled.
    pub fn set_throttle_time(&mut self, time: Duration) {
        self.throttle_time = time;
    }

    /// Returns the throttle time of the response that is being handled, which is zero unless the
    /// client has exceeded a quota.
    #[must_use]
    pub fn throttle_time(&self) -> Duration {
        self.throttle_time
    }

    /// Returns the responses that were produced while handling the current input.
    pub fn replies(&self) -> impl Iterator<Item = (ReplyTo, &Response)> {
        self.out.effects.iter().filter_map(|effect| match effect {
            Effect::Send(Outgoing {
                payload: Payload::Response { reply_to, response }, ..
            }) => Some((*reply_to, response)),
            _ => None,
        })
    }

    /// Stops reading requests from a request's connection for `time`. If the response was sent
    /// while handling the current input, the response reports `time` as its throttle time.
    pub fn mute(&mut self, to: ReplyTo, time: Duration) {
        let is_reply = |effect: &Effect| {
            matches!(
                effect,
                Effect::Send(Outgoing { payload: Payload::Response { reply_to, .. }, .. })
                    if *reply_to == to
            )
        };
        // The connection must be muted first, because sending the response would release the next
        // request.
        let position = self.out.effects.iter().position(is_reply);
        let mute =
            Effect::Mute { connection: to.connection, time, has_response: position.is_some() };
        self.out.effects.insert(position.unwrap_or(self.out.effects.len()), mute);
    }
}
