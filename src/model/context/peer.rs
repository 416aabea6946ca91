//! The part of a [`Context`] for servers that know who their clients are.

use std::sync::Arc;

use super::{Context, Effect, Outgoing, Payload, ReplyTo};
use crate::event::{Fact, MessageFacts, NetworkFact};
use crate::ids::Step;
use crate::protocol::Response;
use crate::security::Peer;

impl Context<'_> {
    /// The client whose request this turn handles. `None` in a cluster without security, and for the servers and their operator, who
    /// may do everything.
    #[must_use]
    pub fn peer(&self) -> Option<&Arc<Peer>> {
        self.out.peer.as_ref()
    }

    /// Closes the connection of a client whose login has failed; `cause` is the event that says so.
    pub fn refuse_login(&mut self, reply_to: ReplyTo, cause: Step) {
        if self.out.count_effect() {
            self.out.effects.push(Effect::RefuseLogin { reply_to, cause });
        }
    }

    /// Lets `amend` change the answer to a request before it leaves, and its event with it. Returns whether this turn has answered it.
    pub fn amend_reply(&mut self, to: ReplyTo, amend: impl FnOnce(&mut Response)) -> bool {
        let answer = self.out.effects.iter_mut().find_map(|effect| match effect {
            Effect::Send(Outgoing { sent, payload: Payload::Response { reply_to, response }, .. }) if *reply_to == to => {
                Some((*sent, response))
            }
            _ => None,
        });
        let Some((sent, response)) = answer else { return false };
        amend(response);
        let event = self.out.events.iter_mut().find(|(event, _)| event.step == sent);
        if let Some(Fact::Network(NetworkFact::MessageSent { message, .. })) = event.map(|(event, _)| &mut event.fact) {
            *message = MessageFacts { purpose: to.purpose, correlation: to.correlation, ..response.facts() };
        }
        true
    }
}
