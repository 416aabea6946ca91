//! SASL authentication for one connection. SaslHandshake selects a mechanism, and SaslAuthenticate
//! carries the mechanism's messages.
//!
//! A password is verified against the credentials that the connection's broker has read from the
//! metadata log. A token is checked against the broker's clock, and the session ends no later than
//! the token expires.
//!
//! Invariant: before authentication succeeds and after the session expires, the broker only accepts
//! SASL requests and an initial ApiVersions request.
//!
//! Source: KIP-43, KIP-152, KIP-255, KIP-368; Kafka's `SaslServerAuthenticator`, `ScramSaslServer`,
//! `PlainSaslServer`, `OAuthBearerSaslServer`.
//!
//! Kafka differs: Kafka reads PLAIN passwords from the broker's configuration file, whereas the
//! simulator reuses the SCRAM passwords. Kafka also rejects a reauthentication within one second of
//! the previous one, which would rule out the short sessions that make tests fast.

use bytes::Bytes;
use tribunal_core::security::{Authentication, ScramMechanism, Secret};
use tribunal_core::time::{Duration, Instant};
use tribunal_wire::messages::sasl_authenticate::{
    SaslAuthenticateRequest, SaslAuthenticateResponse,
};
use tribunal_wire::messages::sasl_handshake::{SaslHandshakeRequest, SaslHandshakeResponse};
use tribunal_wire::{NAMES, Reader, Version, Wire};

use super::oauth::{Claims, INVALID_TOKEN, InitialResponse, SEPARATOR};
use super::scram::{Challenge, ClientFirst, random_hex};
use super::{MECHANISMS_KEY, OAUTHBEARER, PortSecurity};
use crate::apis::{illegal_state, versions};
use crate::cluster::{ClusterView, code};

pub(crate) const HANDSHAKE: i16 = 17;
pub(crate) const AUTHENTICATE: i16 = 36;
/// The maximum request size before authentication (Kafka's `sasl.server.max.receive.size`).
const REQUEST_MAX: usize = 524_288;

/// The SASL mechanisms, ordered from weakest to strongest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Mechanism {
    OAuthBearer,
    Plain,
    Scram(ScramMechanism),
}

impl Mechanism {
    const ALL: [Self; 4] = [
        Self::Plain,
        Self::Scram(ScramMechanism::Sha256),
        Self::Scram(ScramMechanism::Sha512),
        Self::OAuthBearer,
    ];

    pub fn name(self) -> &'static str {
        match self {
            Self::OAuthBearer => OAUTHBEARER,
            Self::Plain => "PLAIN",
            Self::Scram(mechanism) => mechanism.text(),
        }
    }

    /// Parses a comma-separated list of mechanisms. The default includes OAUTHBEARER only if a user
    /// has tokens, because unsigned tokens let any client authenticate as any user.
    pub fn enabled(setting: Option<&str>, has_tokens: bool) -> Result<Vec<Self>, String> {
        let parse_name = |name: &str| {
            let known = Self::ALL.into_iter().find(|mechanism| mechanism.name() == name.trim());
            known.ok_or_else(|| {
                format!(
                    "unsupported mechanism `{name}` in {MECHANISMS_KEY}: expected one of {}",
                    Self::ALL.map(Self::name).join(", ")
                )
            })
        };
        let default =
            Self::ALL.into_iter().filter(|mechanism| has_tokens || *mechanism != Self::OAuthBearer);
        setting.map_or_else(
            || Ok(default.collect()),
            |names| names.split(',').map(parse_name).collect(),
        )
    }
}

#[derive(Default)]
enum SaslStage {
    #[default]
    AwaitingHandshake,
    /// A mechanism has been selected, and the server is waiting for the client's first message.
    MechanismSelected(Mechanism),
    Challenged(Mechanism, Box<(String, Authentication, Challenge)>),
    /// The server has sent the error response for this user's token, and is waiting for the
    /// acknowledgment (RFC 7628).
    TokenRejected(String, Authentication),
    Authenticated,
    Failed,
}

#[derive(Default)]
pub(crate) struct Sasl {
    stage: SaslStage,
    /// Whether SASL messages arrive without request headers, as they do after SaslHandshake
    /// version 0.
    uses_raw_tokens: bool,
    /// The mechanism and user of the last authentication, which a reauthentication must match.
    previous: Option<(Mechanism, String)>,
    /// The time at which the session expires.
    expires_at: Option<Instant>,
    /// Whether the session expires with its token rather than after `connections.max.reauth.ms`.
    expires_with_token: bool,
}

/// The action to take for a request.
pub(crate) enum SaslStep {
    /// The request is not part of authentication and is handled normally.
    PassThrough,
    /// Sends this response body to the client.
    Respond(Vec<u8>),
    /// The SASL exchange is complete, and the simulated broker makes the final decision. If
    /// `success` is `None`, authentication fails regardless of the broker's decision.
    Completed {
        user: String,
        auth: Authentication,
        success: Option<Vec<u8>>,
        failure: Option<Vec<u8>>,
    },
    /// Closes the connection after sending the optional response. The string explains the reason to
    /// the user.
    Close(Option<Vec<u8>>, String),
}

fn encode(body: &impl Wire, version: Version) -> Vec<u8> {
    let mut bytes = Vec::new();
    body.write(&mut bytes, version);
    bytes
}

/// The result of a SASL exchange: either the server's final message or an error message. If the
/// error is `None`, the client receives the default "invalid credentials" message.
type ExchangeResult = (String, Authentication, Result<String, Option<String>>);

impl Sasl {
    /// Returns whether the next frame is a raw SASL token rather than a Kafka request.
    pub fn expects_raw_token(&self) -> bool {
        self.uses_raw_tokens
            && matches!(
                self.stage,
                SaslStage::MechanismSelected(_)
                    | SaslStage::Challenged(..)
                    | SaslStage::TokenRejected(..)
            )
    }

    pub fn frame_max(&self, default: usize) -> usize {
        if self.previous.is_some() { default } else { default.min(REQUEST_MAX) }
    }

    pub fn step(
        &mut self,
        (key, version): (i16, Version),
        input: &mut Reader,
        port: &PortSecurity,
        cluster: &ClusterView<'_>,
        now: Instant,
    ) -> SaslStep {
        let close = |reason: &str| SaslStep::Close(None, reason.to_owned());
        match (&self.stage, key) {
            (SaslStage::AwaitingHandshake, versions::KEY) => SaslStep::PassThrough,
            (SaslStage::AwaitingHandshake, HANDSHAKE) => self.handshake(input, version, port),
            // If sessions never expire, a client has no reason to reauthenticate and receives
            // ILLEGAL_SASL_STATE instead.
            (SaslStage::Authenticated, HANDSHAKE) if self.expires_at.is_some() => {
                self.handshake(input, version, port)
            }
            (SaslStage::Authenticated, _)
                if self.expires_at.is_some_and(|expires_at| now > expires_at) =>
            {
                let limit = if self.expires_with_token {
                    "before its token expired"
                } else {
                    "within connections.max.reauth.ms"
                };
                close(&format!("did not reauthenticate {limit}, so its connection was closed"))
            }
            (SaslStage::Authenticated, _) => SaslStep::PassThrough,
            (
                SaslStage::MechanismSelected(_)
                | SaslStage::Challenged(..)
                | SaslStage::TokenRejected(..),
                AUTHENTICATE,
            ) => match SaslAuthenticateRequest::read(input, version) {
                Ok(request) => {
                    self.authenticate(&request.auth_bytes, Some(version), port, cluster, now)
                }
                Err(_) => close("sent a malformed SaslAuthenticate request"),
            },
            // A client may treat the error response as a success. The rejected token is then the
            // cause that the user must see.
            (SaslStage::TokenRejected(user, auth), _) => {
                let (user, auth) = (user.clone(), *auth);
                self.stage = SaslStage::Failed;
                SaslStep::Completed {
                    user,
                    auth,
                    success: None,
                    failure: illegal_state::response(key, input, version),
                }
            }
            (SaslStage::MechanismSelected(mechanism) | SaslStage::Challenged(mechanism, _), _) => {
                let api =
                    NAMES.iter().find(|(known, _)| *known == key).map_or("", |(_, name)| name);
                let (mechanism, phase) = (mechanism.name(), self.phase());
                let reason = format!(
                    "sent {api} while its {mechanism} {phase} was in progress (ILLEGAL_SASL_STATE)"
                );
                SaslStep::Close(illegal_state::response(key, input, version), reason)
            }
            _ => close(&format!(
                "sent a request without authenticating, but the brokers use security.protocol={}",
                port.protocol.name()
            )),
        }
    }

    /// Returns Kafka's term for the current exchange.
    fn phase(&self) -> &'static str {
        if self.previous.is_some() { "re-authentication" } else { "authentication" }
    }

    fn handshake(&mut self, input: &mut Reader, version: Version, port: &PortSecurity) -> SaslStep {
        let requested = SaslHandshakeRequest::read(input, version)
            .map(|request| request.mechanism)
            .unwrap_or_default();
        let mechanisms: Vec<String> =
            port.mechanisms.iter().map(|mechanism| mechanism.name().to_owned()).collect();
        let reason = format!("requested a sasl.mechanism other than {}", mechanisms.join(", "));
        let response = |error_code| {
            encode(&SaslHandshakeResponse { error_code, mechanisms, ..Default::default() }, version)
        };
        let Some(mechanism) =
            port.mechanisms.iter().copied().find(|mechanism| mechanism.name() == requested)
        else {
            self.stage = SaslStage::Failed;
            return SaslStep::Close(Some(response(code::UNSUPPORTED_SASL_MECHANISM)), reason);
        };
        (self.stage, self.uses_raw_tokens) =
            (SaslStage::MechanismSelected(mechanism), version.number == 0);
        SaslStep::Respond(response(code::NONE))
    }

    /// Handles a SASL message. The `version` argument is the API version of the request that
    /// carried the message, or `None` for a raw SASL token.
    pub fn authenticate(
        &mut self,
        message: &[u8],
        version: Option<Version>,
        port: &PortSecurity,
        cluster: &ClusterView<'_>,
        now: Instant,
    ) -> SaslStep {
        let response = |message: String, lifetime: Duration| {
            let (auth_bytes, session_lifetime_ms) =
                (Bytes::from(message), i64::try_from(lifetime.as_millis()).unwrap_or(i64::MAX));
            let Some(version) = version else { return auth_bytes.to_vec() };
            encode(
                &SaslAuthenticateResponse { auth_bytes, session_lifetime_ms, ..Default::default() },
                version,
            )
        };
        let (before, mut token_lifetime) =
            (self.previous.as_ref().map(|(mechanism, _)| *mechanism), None);
        let (mechanism, (user, auth, mut result)) =
            match std::mem::replace(&mut self.stage, SaslStage::Failed) {
                SaslStage::MechanismSelected(mechanism)
                    if before.is_some_and(|before| before != mechanism) =>
                {
                    return SaslStep::Close(
                        None,
                        format!(
                            "changed its sasl.mechanism to {} when it reauthenticated",
                            mechanism.name()
                        ),
                    );
                }
                SaslStage::TokenRejected(user, auth) if message == SEPARATOR.as_bytes() => {
                    (Mechanism::OAuthBearer, (user, auth, Err(Some(INVALID_TOKEN.to_owned()))))
                }
                // As in Kafka, a client may reply to the error response with another token.
                SaslStage::MechanismSelected(Mechanism::OAuthBearer)
                | SaslStage::TokenRejected(..) => match verify_bearer(message, port, cluster) {
                    Ok((outcome, lifetime)) => {
                        token_lifetime = lifetime;
                        (Mechanism::OAuthBearer, outcome)
                    }
                    Err((user, auth)) => {
                        self.stage = SaslStage::TokenRejected(user, auth);
                        return SaslStep::Respond(response(
                            INVALID_TOKEN.to_owned(),
                            Duration::ZERO,
                        ));
                    }
                },
                SaslStage::MechanismSelected(Mechanism::Plain) => {
                    (Mechanism::Plain, verify_plain(message, port, cluster))
                }
                SaslStage::MechanismSelected(mechanism @ Mechanism::Scram(scram)) => {
                    match start_scram(message, scram, port, cluster) {
                        Ok((pending, message)) => {
                            self.stage = SaslStage::Challenged(mechanism, pending);
                            return SaslStep::Respond(response(message, Duration::ZERO));
                        }
                        Err(outcome) => (mechanism, outcome),
                    }
                }
                SaslStage::Challenged(mechanism, pending) => {
                    let (user, auth, challenge) = *pending;
                    (mechanism, (user, auth, challenge.verify(message).ok_or(None)))
                }
                SaslStage::AwaitingHandshake | SaslStage::Authenticated | SaslStage::Failed => {
                    unreachable!("SASL messages are only handled during an exchange")
                }
            };
        if let Some((_, previous_user)) = self
            .previous
            .as_ref()
            .filter(|(_, previous_user)| result.is_ok() && *previous_user != user)
        {
            result = Err(Some(format!(
                "Cannot change principals during re-authentication from User.{previous_user}: \
                 User.{user}"
            )));
        }
        let phase = self.phase();
        let default_message = || {
            format!(
                "Authentication failed during {phase} due to invalid credentials with SASL \
                 mechanism {}",
                mechanism.name()
            )
        };
        let error_message = Some(result.clone().err().flatten().unwrap_or_else(default_message));
        let failure = SaslAuthenticateResponse {
            error_code: code::SASL_AUTHENTICATION_FAILED,
            error_message,
            ..Default::default()
        };
        let failure = version.map(|version| encode(&failure, version));
        let Ok(message) = result else {
            let auth = match auth {
                Authentication::Password(scram, _) => {
                    Authentication::Password(scram, Secret::WRONG)
                }
                Authentication::Token => INVALID,
                other => other,
            };
            return SaslStep::Completed { user, auth, success: None, failure };
        };
        // A token limits the session even if `connections.max.reauth.ms` is 0.
        let lifetime = Some(cluster.config.max_reauth)
            .filter(|lifetime| *lifetime > Duration::ZERO)
            .into_iter()
            .chain(token_lifetime)
            .min();
        (self.stage, self.previous) = (SaslStage::Authenticated, Some((mechanism, user.clone())));
        (self.expires_at, self.expires_with_token) =
            (lifetime.map(|lifetime| now.plus(lifetime)), lifetime == token_lifetime);
        SaslStep::Completed {
            user,
            auth,
            success: Some(response(message, lifetime.unwrap_or_default())),
            failure,
        }
    }
}

const AUTHZID_MISMATCH: &str =
    "Authentication failed: Client requested an authorization id that is different from username";

/// Verifies a PLAIN message, which has the form `AUTHZID \0 USER \0 PASSWORD` (RFC 4616).
fn verify_plain(message: &[u8], port: &PortSecurity, cluster: &ClusterView<'_>) -> ExchangeResult {
    let failed = |user: &str, scram, reason: &str| {
        (
            user.to_owned(),
            Authentication::Password(scram, Secret::WRONG),
            Err(Some(reason.to_owned())),
        )
    };
    let parts: Vec<&[u8]> = message.split(|byte| *byte == 0).collect();
    // A malformed message could contain the password anywhere, so no part of it is used as a
    // username.
    let [authzid, user, password] = parts[..] else {
        return failed(
            "?",
            ScramMechanism::Sha512,
            &format!("Invalid SASL/PLAIN response: expected 3 tokens, got {}", parts.len()),
        );
    };
    let name = String::from_utf8_lossy(user);
    let credentials = ScramMechanism::ALL
        .into_iter()
        .filter_map(|scram| Some((scram, cluster.image.credential(&name, scram)?)));
    let credentials: Vec<_> = credentials.collect();
    let is_correct = |(scram, credential): &&(ScramMechanism, _)| {
        port.credential_store.keys(&name, *scram, *credential).matches_password(password)
    };
    let scram = credentials.first().map_or(ScramMechanism::Sha512, |(scram, _)| *scram);
    match credentials.iter().find(is_correct) {
        None => failed(&name, scram, "Authentication failed: Invalid username or password"),
        Some(_) if !authzid.is_empty() && authzid != user => failed(&name, scram, AUTHZID_MISMATCH),
        Some((scram, credential)) => (
            name.to_string(),
            Authentication::Password(*scram, credential.secret),
            Ok(String::new()),
        ),
    }
}

const INVALID: Authentication = Authentication::BadToken { off_ms: None };

/// Verifies an OAUTHBEARER message, and also returns the remaining lifetime of a valid token. An
/// error means that the token itself was rejected, in which case the exchange continues with an
/// error response.
fn verify_bearer(
    message: &[u8],
    port: &PortSecurity,
    cluster: &ClusterView<'_>,
) -> Result<(ExchangeResult, Option<Duration>), (String, Authentication)> {
    let Some(InitialResponse { authzid, token }) = InitialResponse::parse(message) else {
        return Ok((("?".to_owned(), INVALID, Err(None)), None));
    };
    let Claims { subject, issued, expires, is_from_file } =
        Claims::parse(token).ok_or_else(|| ("?".to_owned(), INVALID))?;
    if is_from_file && port.tokens.contains_key(&subject) {
        port.token_file_users.borrow_mut().insert(subject.clone());
    }
    let now = cluster.token_clock();
    let auth = Authentication::from_token(issued, expires, now);
    if auth != Authentication::Token {
        return Err((subject, auth));
    }
    let result = if authzid.is_empty() || authzid == subject {
        Ok(String::new())
    } else {
        Err(Some(format!(
            "Authentication failed: Client requested an authorization id ({authzid}) that is \
             different from the token's principal name ({subject})"
        )))
    };
    Ok(((subject, auth, result), Some(Duration::from_millis(expires.0.abs_diff(now.0)))))
}

type PendingScram = (Box<(String, Authentication, Challenge)>, String);

fn start_scram(
    message: &[u8],
    scram: ScramMechanism,
    port: &PortSecurity,
    cluster: &ClusterView<'_>,
) -> Result<PendingScram, ExchangeResult> {
    let failed = |user: &str, reason: Option<&str>| {
        (
            user.to_owned(),
            Authentication::Password(scram, Secret::WRONG),
            Err(reason.map(str::to_owned)),
        )
    };
    let first = ClientFirst::parse(message).ok_or_else(|| failed("?", None))?;
    let credential =
        cluster.image.credential(&first.user, scram).ok_or_else(|| failed(&first.user, None))?;
    if !first.authzid.is_empty() && first.authzid != first.user {
        return Err(failed(&first.user, Some(AUTHZID_MISMATCH)));
    }
    let (challenge, message) = Challenge::new(
        &first,
        port.credential_store.keys(&first.user, scram, credential),
        &random_hex(),
    );
    Ok((
        Box::new((first.user, Authentication::Password(scram, credential.secret), challenge)),
        message,
    ))
}
