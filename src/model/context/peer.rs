//! The [`Context`] methods that servers use for authentication and authorization.

use std::sync::Arc;

use super::{Context, Effect, Outgoing, Payload, ReplyTo};
use crate::error::ErrorCode;
use crate::event::{Fact, MessageFacts, NetworkFact};
use crate::ids::Step;
use crate::protocol::Response;
use crate::security::Peer;

impl Context<'_> {
    /// Returns the reason for which the server has closed the connection of the current
    /// [`Message::Unconnected`](super::Message::Unconnected), if the server has stated one.
    #[doc(hidden)]
    #[must_use]
    pub fn connection_error(&self) -> Option<ErrorCode> {
        self.connection_error
    }

    #[doc(hidden)]
    #[inline]
    pub fn set_connection_error(&mut self, error: Option<ErrorCode>) {
        self.connection_error = error;
    }

    /// Returns the client whose request is being handled. Returns `None` if security is disabled.
    /// Also returns `None` for servers and the operator, which have unrestricted access.
    #[must_use]
    pub fn peer(&self) -> Option<&Arc<Peer>> {
        self.out.peer.as_ref()
    }

    /// Closes the connection of a client that failed to authenticate. `cause` is the event that
    /// reports the failure.
    pub fn reject_authentication(&mut self, reply_to: ReplyTo, cause: Step) {
        if self.out.count_effect() {
            self.out.effects.push(Effect::RefuseLogin { reply_to, cause });
        }
    }

    /// Calls `amend` to modify the pending response to a request, and updates the response's event
    /// to match. Returns `false` if no response to the request was produced while handling the
    /// current input.
    pub fn amend_reply(&mut self, to: ReplyTo, amend: impl FnOnce(&mut Response)) -> bool {
        let pending = self.out.effects.iter_mut().find_map(|effect| match effect {
            Effect::Send(Outgoing {
                sent,
                payload: Payload::Response { reply_to, response },
                ..
            }) if *reply_to == to => Some((*sent, response)),
            _ => None,
        });
        let Some((sent, response)) = pending else { return false };
        amend(response);
        let event = self.out.events.iter_mut().find(|(event, _)| event.step == sent);
        if let Some(Fact::Network(NetworkFact::MessageSent { message, .. })) =
            event.map(|(event, _)| &mut event.fact)
        {
            *message = MessageFacts {
                purpose: to.purpose,
                correlation: to.correlation,
                ..response.facts()
            };
        }
        true
    }
}
