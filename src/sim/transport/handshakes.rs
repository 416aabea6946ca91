//! Connection authentication, including certificates, passwords and security faults.
//!
//! The simulator does not model TLS and SASL handshakes as separate messages. Instead,
//! authentication happens when a server reads the first request on a connection. Each side
//! validates the other side's certificate against its own wall clock. The broker then receives the
//! client's credentials along with the request. An authentication failure closes the connection,
//! and the client sees a failed connection attempt.
//!
//! Invariant: a connection is authenticated once. The connection stays open after its certificates
//! expire or its password changes, unless `connections.max.reauth.ms` requires reauthentication. A
//! session that was authenticated with a token also ends when the token expires (see `tokens`).
//!
//! Kafka differs: Kafka's Java clients report an authentication failure to the application, which
//! usually exits. Simulated clients retry instead, as librdkafka does. Simulated servers and the
//! operator need no password and have all permissions. The simulator also applies the same
//! disconnect delay to a rejected certificate as to a wrong password.

use std::sync::Arc;

use super::Transport;
use super::network::{Body, InFlightMessage};
use super::retransmission::Direction;
use super::tokens::UserToken;
use crate::env::SimEnv;
use crate::faults::FaultTask;
use crate::process::{ProcessIndex, Slots};
use tribunal_kafka::controller::records::MetadataRecord;
use tribunal_model::context::Command;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{
    CloseReason, ConnectionNumber, DropReason, FaultIndex, NetworkFact, WorldFact,
};
use tribunal_model::ids::{ProcessId, Step};
use tribunal_model::protocol::{
    AlterUserScramCredentialsRequest, CreateAclsRequest, CredentialChange, DeleteAclsRequest,
};
use tribunal_model::security::{
    ANONYMOUS, AclFilter, Authentication, Identity, Peer, ScramMechanism, Secret,
};
use tribunal_model::sorted::{SortedMap, SortedSet};
use tribunal_model::time::{CausalContext, Duration, Instant, Timestamp};
use tribunal_scenario::internal::Effect;
use tribunal_scenario::{Holder, Scenario, Security, Validity};

/// The minimum number of stored authentication sessions at which the simulator starts removing the
/// sessions of closed connections.
const SWEEP_THRESHOLD: usize = 256;

/// The authentication state of a simulation. Most simulations do not enable security.
#[derive(Clone, Debug)]
pub(crate) struct Handshakes {
    spec: Arc<Security>,
    /// The reading of the operator's wall clock at the start of the run, in microseconds after
    /// [`Timestamp::RUN_START`]. Certificate validity periods are relative to this time.
    start_us: i64,
    certificates: SortedMap<Holder, Validity>,
    /// The password that clients currently send, for each user whose password has changed.
    passwords: SortedMap<String, Secret>,
    tokens: Vec<UserToken>,
    sessions: SortedMap<ConnectionNumber, AuthSession>,
    sweep_at: usize,
    /// The pairs of processes for which certificate validation has failed since their last
    /// successful connection. In each pair, the first process rejected the certificate of the
    /// second.
    rejections: SortedSet<(ProcessIndex, ProcessIndex)>,
}

#[derive(Clone, Debug)]
struct AuthSession {
    /// The client's identity, or `None` for a server or the operator.
    peer: Option<Arc<Peer>>,
    /// The time at which a simulated client must reauthenticate.
    expires_at: Option<Instant>,
    is_rejected: bool,
    /// The error in the response that has rejected the credentials. A TLS handshake has none.
    error: Option<ErrorCode>,
    /// Whether the session's connection had already been removed when sessions were last cleaned
    /// up. The session is kept until the next cleanup, because requests from the connection may
    /// still be in a server's inbox.
    is_stale: bool,
}

/// Returns the credential and ACL records that bootstrap a scenario's metadata log.
pub(crate) fn bootstrap_records(security: &Security) -> Vec<MetadataRecord> {
    let with_password = security.users.iter().filter(|user| user.can_authenticate());
    let passwords =
        with_password.flat_map(|user| CredentialChange::all(&user.name, Some(Secret::FIRST)));
    let acls = security
        .users
        .iter()
        .flat_map(|user| &user.acls)
        .map(|acl| MetadataRecord::Acl(Arc::new(acl.clone()), true));
    passwords.map(MetadataRecord::Credential).chain(acls).collect()
}

impl Handshakes {
    pub(super) fn has_expiring_sessions(&self) -> bool {
        self.sessions.values().any(|session| session.expires_at.is_some())
    }

    /// Returns the initial authentication state, or `None` if the scenario does not enable
    /// security. Schedules the expiry of each certificate and the first change of each token.
    pub(super) fn new(scenario: &Scenario, env: &mut SimEnv) -> Option<Box<Self>> {
        let cluster = &scenario.cluster;
        let has_authorizer = cluster.config.has_authorizer()
            || cluster.servers.iter().any(|server| server.config.has_authorizer());
        if !has_authorizer
            && scenario.security.certificates.is_empty()
            && !scenario.faults.iter().any(|fault| fault.action.effect.is_security_fault())
        {
            return None;
        }
        for (number, (_, validity)) in (0..).zip(&scenario.security.certificates) {
            env.schedule_fault(
                Instant(u64::try_from(validity.until_us).unwrap_or(0)),
                FaultTask::ExpireCertificate(number),
            );
        }
        let operator =
            scenario.clocks.iter().rfind(|clock| clock.process == scenario.admin.process);
        Some(Box::new(Self {
            spec: Arc::new(scenario.security.clone()),
            start_us: operator.map_or(0, |clock| clock.offset_us),
            certificates: scenario.security.certificates.iter().cloned().collect(),
            passwords: SortedMap::new(),
            tokens: (0..)
                .zip(scenario.tokens.iter().cloned())
                .map(|(number, spec)| UserToken::issue(number, spec, env))
                .collect(),
            sessions: SortedMap::new(),
            sweep_at: SWEEP_THRESHOLD,
            rejections: SortedSet::new(),
        }))
    }

    fn user_of(&self, client: ProcessId) -> Option<&String> {
        self.spec.clients.iter().find(|(process, _)| *process == client).map(|(_, user)| user)
    }

    fn holder_of(&self, process: ProcessId) -> Option<Holder> {
        match process {
            ProcessId::Client(_) => self.user_of(process).cloned().map(Holder::User),
            _ => Some(Holder::Server(process)),
        }
    }

    pub fn security(&self) -> &Security {
        &self.spec
    }

    pub fn validity_of(&self, holder: &Holder) -> Option<(Timestamp, Timestamp)> {
        self.certificates.get(holder).map(|validity| {
            (self.to_timestamp(validity.from_us), self.to_timestamp(validity.until_us))
        })
    }

    pub fn token_of(&self, user: &str) -> Option<(Instant, Instant)> {
        self.tokens.iter().find(|token| token.is_for(user)).map(UserToken::validity)
    }

    fn to_timestamp(&self, since_start_us: i64) -> Timestamp {
        Timestamp(
            Timestamp::RUN_START
                .0
                .saturating_add(self.start_us.saturating_add(since_start_us).div_euclid(1_000)),
        )
    }

    pub fn password_of(&self, user: &str) -> Secret {
        self.passwords.get(user).copied().unwrap_or(Secret::FIRST)
    }

    /// Returns the identity and credentials that a simulated client presents.
    fn credentials_for(&self, client: ProcessId, name: &str) -> Peer {
        let user = self.user_of(client);
        let auth = match user {
            None => Authentication::Anonymous,
            Some(user) if self.certificates.contains_key(&Holder::User(user.clone())) => {
                Authentication::Certificate
            }
            Some(user) => Authentication::Password(ScramMechanism::Sha512, self.password_of(user)),
        };
        Peer {
            identity: Arc::new(Identity::from_user(user.map_or(ANONYMOUS, String::as_str), name)),
            login: Some(auth),
        }
    }

    /// Replaces a client's password with the current token, if its user has tokens. Returns the
    /// token's remaining lifetime by the server's clock, which reads `now`.
    fn present_token(&self, peer: &mut Peer, now: Timestamp) -> Option<Duration> {
        let (issued, expires) = self.token_of(peer.identity.user())?;
        let [issued, expires] =
            [issued, expires].map(|at| self.to_timestamp(i64::try_from(at.0).unwrap_or(i64::MAX)));
        peer.login = Some(Authentication::from_token(Some(issued), expires, now));
        Some(Duration::from_millis(u64::try_from(expires.0.saturating_sub(now.0)).unwrap_or(0)))
    }

    /// Marks a connection's credentials as received by the server, so that later requests omit
    /// them.
    pub(super) fn record_auth(&mut self, connection: ConnectionNumber, peer: &Peer) {
        if let Some(session) = self.sessions.get_mut(&connection).filter(|_| peer.login.is_some()) {
            session.peer =
                Some(Arc::new(Peer { identity: Arc::clone(&peer.identity), login: None }));
        }
    }

    /// Validates the certificates on both sides of a connection. If a certificate is rejected,
    /// returns the step of the event that reports the rejection.
    fn validate_certificates(
        &mut self,
        message: &InFlightMessage,
        slots: &Slots,
        env: &mut SimEnv,
    ) -> Option<Step> {
        // The server presents its certificate first.
        for (validator, presenter) in [(message.from, message.to), (message.to, message.from)] {
            let holder = self.holder_of(env.id(presenter));
            let Some(((from, until), holder)) =
                holder.and_then(|holder| Some((self.validity_of(&holder)?, holder)))
            else {
                continue;
            };
            let now = slots[validator].clock.wall(env.now);
            if (from..=until).contains(&now) {
                continue;
            }
            let outside_validity_ms =
                now.0.saturating_sub(if now < from { from.0 } else { until.0 });
            let is_repeated = !self.rejections.insert((validator, presenter));
            let fact = NetworkFact::CertificateRefused {
                peer: env.id(presenter),
                holder: Arc::new(holder.to_string()),
                off_ms: outside_validity_ms,
                is_repeated,
            };
            return Some(env.emit(env.id(validator), message.causal_context(), fact));
        }
        let pair = [(message.from, message.to), (message.to, message.from)];
        self.rejections.retain(|rejection| !pair.contains(rejection));
        None
    }
}

fn secret_of(fault: FaultIndex) -> Secret {
    Secret(Secret::FIRST.0 + 1 + u32::from(fault.0))
}

impl Transport {
    pub fn expire_certificate(&mut self, number: u32, env: &mut SimEnv) {
        let Some(handshakes) = &self.handshakes else { return };
        let Some((holder, validity)) = handshakes.spec.certificates.get(number as usize) else {
            return;
        };
        // Skip the event if the certificate has been renewed.
        if handshakes.certificates.get(holder) == Some(validity) {
            let process =
                if let Holder::Server(server) = holder { *server } else { ProcessId::World };
            let fact = WorldFact::CertificateExpired { holder: Arc::new(holder.to_string()) };
            env.emit(process, CausalContext::NONE, fact);
        }
    }

    /// Performs the handshake before a server reads a request. Returns the client's identity if the
    /// server must authenticate or authorize the client. If authentication fails, drops the request
    /// and returns an error.
    #[inline(never)]
    pub(super) fn handshake(
        &mut self,
        message: &InFlightMessage,
        slots: &Slots,
        env: &mut SimEnv,
    ) -> Result<Option<Arc<Peer>>, ()> {
        let Some(handshakes) = &mut self.handshakes else { return Ok(None) };
        let existing = handshakes.sessions.get(&message.connection);
        if let Some(session) = existing.filter(|session| {
            !session.is_rejected && session.expires_at.is_none_or(|expires_at| env.now < expires_at)
        }) {
            return Ok(session.peer.clone());
        }
        let (is_new, was_rejected) =
            (existing.is_none(), existing.is_some_and(|session| session.is_rejected));
        let rejection =
            if is_new { handshakes.validate_certificates(message, slots, env) } else { None };
        if was_rejected || rejection.is_some() {
            rejection
                .into_iter()
                .for_each(|cause| self.reject_connection(message.connection, cause, None, env));
            message.report_drop(DropReason::Closed, None, env);
            return Err(());
        }
        let client = env.id(message.from);
        let needs_auth = matches!(client, ProcessId::Client(_))
            && message.from != env.setup.admin()
            && !slots[message.from].is_exempt;
        let mut peer =
            needs_auth.then(|| handshakes.credentials_for(client, env.setup.name_at(message.from)));
        let token_lifetime = peer
            .as_mut()
            .and_then(|peer| handshakes.present_token(peer, slots[message.to].clock.wall(env.now)));
        let uses_sasl = peer.as_ref().is_some_and(|peer| {
            matches!(peer.login, Some(Authentication::Password(..) | Authentication::Token))
        });
        let max_reauth = env.setup.server_config(message.to).map(|config| config.max_reauth);
        let lifetime = max_reauth
            .filter(|lifetime| uses_sasl && *lifetime > Duration::ZERO)
            .into_iter()
            .chain(token_lifetime)
            .min();
        let peer = peer.map(Arc::new);
        self.begin_session(
            message.connection,
            peer.clone(),
            lifetime.map(|lifetime| env.now.plus(lifetime)),
        );
        Ok(peer)
    }

    /// Stores the identity of a connection's client, and the time at which the client must
    /// reauthenticate.
    pub fn begin_session(
        &mut self,
        connection: ConnectionNumber,
        peer: Option<Arc<Peer>>,
        expires_at: Option<Instant>,
    ) {
        let Some(handshakes) = &mut self.handshakes else { return };
        if handshakes.sessions.len() >= handshakes.sweep_at {
            handshakes.sessions.retain(|number, session| {
                self.network.get(*number).is_some()
                    || !std::mem::replace(&mut session.is_stale, true)
            });
            let open = handshakes.sessions.values().filter(|session| !session.is_stale).count();
            handshakes.sweep_at = handshakes.sessions.len() + open.max(SWEEP_THRESHOLD);
        }
        handshakes.sessions.insert(
            connection,
            AuthSession { peer, expires_at, is_rejected: false, error: None, is_stale: false },
        );
    }

    /// Returns the error with which the server has refused a connection, if the message ends it.
    #[inline]
    pub fn connection_error(&self, message: &InFlightMessage) -> Option<ErrorCode> {
        let Body::Reset(CloseReason::Refused) = message.body else { return None };
        self.handshakes.as_ref()?.sessions.get(&message.connection)?.error
    }

    /// Closes a connection whose credentials were rejected. `cause` is the step of the event that
    /// reports the rejection.
    pub fn reject_connection(
        &mut self,
        number: ConnectionNumber,
        cause: Step,
        error: Option<ErrorCode>,
        env: &mut SimEnv,
    ) {
        let rejected =
            AuthSession { peer: None, expires_at: None, is_rejected: true, error, is_stale: false };
        self.handshakes
            .iter_mut()
            .for_each(|handshakes| drop(handshakes.sessions.insert(number, rejected.clone())));
        let Some(connection) = self.network.get_mut(number) else { return };
        // Delay the disconnect so that a client with a wrong password cannot keep the broker busy
        // (KIP-306).
        let delay = env
            .setup
            .server_config(connection.server)
            .map_or(Duration::ZERO, |config| config.failed_authentication_delay);
        let last_arrival = connection.last_arrival(Direction::Responses);
        *last_arrival = env.now.plus(delay).max(*last_arrival);
        self.close_by_server(number, cause, CloseReason::Refused, env);
    }

    /// Starts a security fault. If the fault changes the cluster's metadata, returns the command
    /// for the admin client.
    pub fn begin_security_fault(
        &mut self,
        fault: FaultIndex,
        effect: &Effect,
        causal_context: CausalContext,
        env: &mut SimEnv,
    ) -> Option<Command> {
        let request = match effect {
            Effect::Revoke { acls } => DeleteAclsRequest {
                filters: acls.iter().cloned().map(AclFilter::from_acl).collect(),
            }
            .into(),
            Effect::ChangePassword { user } => AlterUserScramCredentialsRequest {
                changes: CredentialChange::all(&user.name, Some(secret_of(fault))),
            }
            .into(),
            Effect::TokenOutage { user } => {
                self.token_mut(&user.name)?.begin_outage(fault, causal_context);
                return None;
            }
            Effect::RenewCertificates { holders } => {
                let from_us = i64::try_from(env.now.0).unwrap_or(i64::MAX);
                let validity =
                    Validity { from_us, until_us: from_us.saturating_add(Validity::DEFAULT_US) };
                for holder in holders {
                    self.handshakes.iter_mut().for_each(|handshakes| {
                        handshakes.certificates.insert(holder.clone(), validity);
                    });
                    env.emit(
                        ProcessId::World,
                        causal_context,
                        WorldFact::CertificateRenewed { holder: Arc::new(holder.to_string()) },
                    );
                    env.add_impact(Some(fault), |impact| impact.orders += 1);
                }
                return None;
            }
            _ => return None,
        };
        Some(Command::Ask(request))
    }

    /// Ends a security fault. If the cluster's metadata must be restored, returns the command for
    /// the admin client.
    pub fn end_security_fault(
        &mut self,
        fault: FaultIndex,
        effect: &Effect,
        env: &mut SimEnv,
    ) -> Option<Command> {
        match effect {
            Effect::Revoke { acls } => {
                return Some(Command::Ask(CreateAclsRequest { acls: acls.clone() }.into()));
            }
            Effect::ChangePassword { user } => {
                self.handshakes.as_mut()?.passwords.insert(user.name.clone(), secret_of(fault));
            }
            Effect::TokenOutage { user } => self.token_mut(&user.name)?.end_outage(fault, env),
            _ => {}
        }
        None
    }

    pub fn update_token(&mut self, number: u32, env: &mut SimEnv) {
        if let Some(token) = self
            .handshakes
            .as_mut()
            .and_then(|handshakes| handshakes.tokens.get_mut(number as usize))
        {
            token.update(env);
        }
    }

    fn token_mut(&mut self, user: &str) -> Option<&mut UserToken> {
        self.handshakes.as_mut()?.tokens.iter_mut().find(|token| token.is_for(user))
    }
}
