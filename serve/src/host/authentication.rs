//! Passes each client's identity to the simulator, and reports rejected clients and unsupported
//! requests to the user.

use std::cell::Ref;
use std::collections::BTreeSet;
use std::sync::Arc;

use tribunal_core::event::{Event, Fact, ShareFact};
use tribunal_core::protocol::{MetadataRequest, MetadataResponse};
use tribunal_core::security::{ANONYMOUS, Authentication, Identity};
use tribunal_core::sim::world::World;
use tribunal_wire::NAMES;

use super::{Host, REJECTIONS_MAX};
use crate::apis;
use crate::call::CallPlan;
use crate::connection::{ClientConnection, DisconnectReason, ResponseHeaderInfo};
use crate::security::sasl::SaslStep;
use crate::security::{PortSecurity, rejections};
use crate::wake_handle::ClientProblem;

/// The maximum length of a client-supplied username, in characters.
const NAME_MAX: usize = 200;

impl ClientConnection {
    /// Sets the identity of a newly opened simulated connection. At this point the TLS handshake is
    /// complete, but SASL has not started.
    pub(super) fn set_initial_identity(&mut self, security: &PortSecurity, world: &mut World) {
        let user = self
            .tls
            .as_ref()
            .zip(security.authority.as_ref())
            .and_then(|(tls, authority)| authority.peer_user(tls));
        let auth =
            if user.is_some() { Authentication::Certificate } else { Authentication::Anonymous };
        let user = user.unwrap_or(ANONYMOUS).to_owned();
        self.authenticate(&user, self.sasl.is_none().then_some(auth), world);
    }

    fn authenticate(&mut self, user: &str, auth: Option<Authentication>, world: &mut World) {
        let Some(number) = self.number.filter(|_| world.security().is_some()) else { return };
        let identity = Arc::new(Identity::from_user(user, &self.peer.to_canonical().to_string()));
        world.authenticate(number, Arc::clone(&identity), auth);
        self.identity = Some(identity);
    }
}

impl Host {
    /// Returns the users whose clients have presented a token from the user's token file.
    pub(crate) fn token_file_users(&self) -> Ref<'_, BTreeSet<String>> {
        self.security.token_file_users.borrow()
    }

    /// Performs one authentication step. Each response waits for a round trip to the broker, so
    /// clients cannot authenticate with a paused or partitioned broker.
    pub(super) fn handle_sasl_step(
        &mut self,
        token: usize,
        step: SaslStep,
        header_info: ResponseHeaderInfo,
        world: &mut World,
    ) -> Result<(), DisconnectReason> {
        let Some(connection) = self.connections.get_mut(&token) else { return Ok(()) };
        let plan = match step {
            SaslStep::PassThrough => {
                unreachable!("a regular request is not an authentication step")
            }
            SaslStep::Respond(body) => CallPlan::Respond(body),
            SaslStep::Completed { user, auth, success, failure } => {
                // Truncate the name after a failed authentication, because the name is stored in
                // the trace. Real usernames are never longer than `NAME_MAX`.
                let user =
                    if success.is_some() { user } else { user.chars().take(NAME_MAX).collect() };
                connection.authenticate(&user, Some(auth), world);
                connection.auth_failure = failure;
                success.map_or(CallPlan::Close, CallPlan::Respond)
            }
            SaslStep::Close(body, reason) => {
                body.map_or(Ok(()), |body| connection.send_response(header_info, body))?;
                return Err(DisconnectReason::HandshakeFailed(reason));
            }
        };
        self.execute_plan(
            token,
            CallPlan::forward(MetadataRequest::default(), |_: MetadataResponse, _| plan),
            header_info,
            world,
        )
    }

    /// Sends the authentication error once the broker has rejected the connection and the failure
    /// delay has elapsed. A client stops retrying if it receives the authentication error, but
    /// keeps retrying if the connection is merely closed (KIP-152).
    pub(super) fn send_auth_failure(&mut self, token: usize) {
        let Some(connection) = self.connections.get_mut(&token) else { return };
        if let Some((header_info, body)) = connection
            .pending
            .as_ref()
            .map(|pending| pending.header_info)
            .zip(connection.auth_failure.take())
        {
            // Ignore write errors, because the connection is about to be closed.
            let _ = connection.send_response(header_info, body);
        }
    }

    /// Reports each rejection to the user once, with more detail than the client receives.
    pub(super) fn report_denial(&mut self, event: &Event) {
        if let Some(text) = rejections::describe_rejection(event) {
            self.report(ClientProblem { is_denial: true, detail: text });
        } else if let Fact::Share(ShareFact::ShareStateTopicUnavailable {
            replication_factor,
            brokers,
        }) = event.fact
        {
            let detail = format!(
                "share groups receive no records, because \
                 share.coordinator.state.topic.replication.factor ({replication_factor}) exceeds \
                 the number of brokers ({brokers})"
            );
            self.report(ClientProblem { is_denial: false, detail });
        }
    }

    /// Reports an unsupported request, once per client and request type.
    pub(super) fn report_unsupported(&mut self, key: i16, version: i16, client: &str) {
        // An unknown API key is probably garbage rather than a real request.
        let Some((_, name)) = NAMES.iter().find(|(api_key, _)| *api_key == key) else { return };
        let client = if client.is_empty() { "a client" } else { client };
        let is_known = apis::SERVED.contains(&key);
        let description =
            if is_known { format!("{name} version {version}") } else { (*name).to_owned() };
        let detail = format!("{client} requested {description}, which is not supported");
        self.report(ClientProblem { is_denial: false, detail });
    }

    pub(super) fn report(&mut self, problem: ClientProblem) {
        if self.rejections.len() < REJECTIONS_MAX && self.rejections.insert(problem.detail.clone())
        {
            self.wake_handle.record_rejection(problem);
        }
    }
}
