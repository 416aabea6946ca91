//! The part of the host that tells the world who the client of a connection is, and users who was refused.

use std::sync::Arc;

use tribunal::event::Event;
use tribunal::protocol::{MetadataRequest, MetadataResponse};
use tribunal::security::{ANONYMOUS, Identity, Login};
use tribunal::sim::world::World;

use super::{Host, REFUSALS_MAX};
use crate::call::CallPlan;
use crate::connection::{Address, ClientConnection, End};
use crate::security::sasl::SaslStep;
use crate::security::{PortSecurity, refusals};

/// The most characters of a name that a client has chosen.
const NAME_MAX: usize = 200;

impl ClientConnection {
    /// The connection has just been opened in the world. TLS is over by now, and SASL still to come.
    pub(super) fn introduce(&mut self, security: &PortSecurity, world: &mut World) {
        let user = self.tls.as_ref().zip(security.authority.as_ref()).and_then(|(tls, authority)| authority.user_of(tls));
        let login = if user.is_some() { Login::Certificate } else { Login::Anonymous };
        let user = user.unwrap_or(ANONYMOUS).to_owned();
        self.log_in(&user, self.sasl.is_none().then_some(login), world);
    }

    fn log_in(&mut self, user: &str, login: Option<Login>, world: &mut World) {
        let Some(number) = self.number.filter(|_| world.security().is_some()) else { return };
        let identity = Arc::new(Identity::of_user(user, &self.peer.to_canonical().to_string()));
        world.log_in(number, Arc::clone(&identity), login);
        self.identity = Some(identity);
    }
}

impl Host {
    /// Carries out a step of a login. Its answers wait for one of the broker, so that one that is paused or cut off lets nobody in.
    pub(super) fn follow_login(&mut self, token: usize, step: SaslStep, address: Address, world: &mut World) -> Result<(), End> {
        let Some(connection) = self.connections.get_mut(&token) else { return Ok(()) };
        let plan = match step {
            SaslStep::Serve => unreachable!("such a request is no part of a login"),
            SaslStep::Answer(body) => CallPlan::Answer(body),
            SaslStep::Judged { user, login, success, failure } => {
                // Nobody has so long a name, and it would stand in the trace.
                let user = if success.is_some() { user } else { user.chars().take(NAME_MAX).collect() };
                connection.log_in(&user, Some(login), world);
                connection.login_failure = failure;
                success.map_or(CallPlan::Close, CallPlan::Answer)
            }
            SaslStep::Close(body, why) => {
                body.map_or(Ok(()), |body| connection.answer(address, body))?;
                return Err(End::Insecure(why));
            }
        };
        self.follow(token, CallPlan::ask(MetadataRequest::default(), |_: MetadataResponse, _| plan), address, world)
    }

    /// The broker has refused a connection, and its delay is over. A client that is told so gives up; one that only loses its
    /// connection tries again (KIP-152).
    pub(super) fn tell_failed_login(&mut self, token: usize) {
        let Some(connection) = self.connections.get_mut(&token) else { return };
        if let Some((address, body)) =
            connection.pending.as_ref().map(|pending| pending.address).zip(connection.login_failure.take())
        {
            // It is closed either way.
            let _ = connection.answer(address, body);
        }
    }

    /// Says once who was refused, and why: clients are told less.
    pub(super) fn report_denial(&mut self, event: &Event) {
        if let Some(text) = refusals::text_of(event) {
            self.report(format!("refused: {text}"));
        }
    }

    pub(super) fn report(&mut self, text: String) {
        if self.refusals.len() < REFUSALS_MAX && self.refusals.insert(text.clone()) {
            self.caller.refused(text);
        }
    }
}
