//! SASL authentication for one connection. SaslHandshake selects a mechanism, and SaslAuthenticate carries the mechanism's
//! messages.
//!
//! A password is verified against the credentials that the connection's broker has read from the metadata log. A token is
//! checked against the broker's clock, and the session ends no later than the token expires.
//!
//! Invariant: before authentication succeeds and after the session expires, the broker only accepts SASL requests and an initial
//! ApiVersions request.
//!
//! Source: KIP-43, KIP-152, KIP-255, KIP-368; Kafka's `SaslServerAuthenticator`, `ScramSaslServer`, `PlainSaslServer`,
//! `OAuthBearerSaslServer`.
//!
//! Kafka differs: Kafka reads PLAIN passwords from the broker's configuration file, whereas the simulator reuses the SCRAM
//! passwords. Kafka also rejects a reauthentication within one second of the previous one, which would rule out the short sessions
//! that make tests fast.

use bytes::Bytes;
use tribunal::security::{Login, ScramMechanism, Secret};
use tribunal::time::{Duration, Instant};
use tribunal_wire::messages::sasl_authenticate::{SaslAuthenticateRequest, SaslAuthenticateResponse};
use tribunal_wire::messages::sasl_handshake::{SaslHandshakeRequest, SaslHandshakeResponse};
use tribunal_wire::{NAMES, Reader, Version, Wire};

use super::oauth::{Claims, INVALID_TOKEN, InitialResponse, SEPARATOR};
use super::scram::{Challenge, ClientFirst, random_text};
use super::{MECHANISMS_KEY, OAUTHBEARER, PortSecurity};
use crate::apis::{illegal_state, versions};
use crate::cluster::{BrokerCluster, code};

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
    const ALL: [Self; 4] =
        [Self::Plain, Self::Scram(ScramMechanism::Sha256), Self::Scram(ScramMechanism::Sha512), Self::OAuthBearer];

    pub fn name(self) -> &'static str {
        match self {
            Self::OAuthBearer => OAUTHBEARER,
            Self::Plain => "PLAIN",
            Self::Scram(mechanism) => mechanism.text(),
        }
    }

    /// Parses a comma-separated list of mechanisms. The default includes OAUTHBEARER only if a user has tokens, because unsigned
    /// tokens let any client authenticate as any user.
    pub fn enabled(setting: Option<&str>, has_tokens: bool) -> Result<Vec<Self>, String> {
        let named = |name: &str| {
            let known = Self::ALL.into_iter().find(|mechanism| mechanism.name() == name.trim());
            known.ok_or_else(|| {
                format!(
                    "unsupported mechanism `{name}` in {MECHANISMS_KEY}: expected one of {}",
                    Self::ALL.map(Self::name).join(", ")
                )
            })
        };
        let default = Self::ALL.into_iter().filter(|mechanism| has_tokens || *mechanism != Self::OAuthBearer);
        setting.map_or_else(|| Ok(default.collect()), |names| names.split(',').map(named).collect())
    }
}

#[derive(Default)]
enum SaslStage {
    #[default]
    Greeting,
    /// A mechanism has been selected, and the server is waiting for the client's first message.
    Chosen(Mechanism),
    Challenged(Mechanism, Box<(String, Login, Challenge)>),
    /// The server has sent the error response for this user's token, and is waiting for the acknowledgment (RFC 7628).
    TokenRejected(String, Login),
    LoggedIn,
    Failed,
}

#[derive(Default)]
pub(crate) struct Sasl {
    stage: SaslStage,
    /// Whether SASL messages arrive without request headers, as they do after SaslHandshake version 0.
    is_bare: bool,
    /// The mechanism and user of the last authentication, which a reauthentication must match.
    previous: Option<(Mechanism, String)>,
    /// The time at which the session expires.
    ends: Option<Instant>,
    /// Whether the session expires with its token rather than after `connections.max.reauth.ms`.
    ends_with_token: bool,
}

/// The action to take for a request.
pub(crate) enum SaslStep {
    /// The request is not part of authentication and is handled normally.
    Serve,
    /// Sends this response body to the client.
    Answer(Vec<u8>),
    /// The SASL exchange is complete, and the simulated broker makes the final decision. If `success` is `None`, authentication
    /// fails regardless of the broker's decision.
    Judged { user: String, login: Login, success: Option<Vec<u8>>, failure: Option<Vec<u8>> },
    /// Closes the connection after sending the optional response. The string explains the reason to the user.
    Close(Option<Vec<u8>>, String),
}

fn bytes_of(body: &impl Wire, at: Version) -> Vec<u8> {
    let mut bytes = Vec::new();
    body.write(&mut bytes, at);
    bytes
}

/// The result of a SASL exchange: either the server's final message or an error message. If the error is `None`, the client
/// receives the default "invalid credentials" message.
type ExchangeResult = (String, Login, Result<String, Option<String>>);

impl Sasl {
    /// Returns whether the next frame is a raw SASL token rather than a Kafka request.
    pub fn expects_bare(&self) -> bool {
        self.is_bare && matches!(self.stage, SaslStage::Chosen(_) | SaslStage::Challenged(..) | SaslStage::TokenRejected(..))
    }

    pub fn frame_max(&self, usual: usize) -> usize {
        if self.previous.is_some() { usual } else { usual.min(REQUEST_MAX) }
    }

    pub fn step(
        &mut self,
        (key, at): (i16, Version),
        input: &mut Reader,
        port: &PortSecurity,
        cluster: &BrokerCluster<'_>,
        now: Instant,
    ) -> SaslStep {
        let close = |why: &str| SaslStep::Close(None, why.to_owned());
        match (&self.stage, key) {
            (SaslStage::Greeting, versions::KEY) => SaslStep::Serve,
            (SaslStage::Greeting, HANDSHAKE) => self.handshake(input, at, port),
            // If sessions never expire, a client has no reason to reauthenticate and receives ILLEGAL_SASL_STATE instead.
            (SaslStage::LoggedIn, HANDSHAKE) if self.ends.is_some() => self.handshake(input, at, port),
            (SaslStage::LoggedIn, _) if self.ends.is_some_and(|ends| now > ends) => {
                let limit = if self.ends_with_token { "before its token expired" } else { "within connections.max.reauth.ms" };
                close(&format!("did not reauthenticate {limit}, so its connection was closed"))
            }
            (SaslStage::LoggedIn, _) => SaslStep::Serve,
            (SaslStage::Chosen(_) | SaslStage::Challenged(..) | SaslStage::TokenRejected(..), AUTHENTICATE) => {
                match SaslAuthenticateRequest::read(input, at) {
                    Ok(request) => self.authenticate(&request.auth_bytes, Some(at), port, cluster, now),
                    Err(_) => close("sent a malformed SaslAuthenticate request"),
                }
            }
            // A client may treat the error response as a success. The rejected token is then the cause that the user must see.
            (SaslStage::TokenRejected(user, login), _) => {
                let (user, login) = (user.clone(), *login);
                self.stage = SaslStage::Failed;
                SaslStep::Judged { user, login, success: None, failure: illegal_state::response(key, input, at) }
            }
            (SaslStage::Chosen(mechanism) | SaslStage::Challenged(mechanism, _), _) => {
                let api = NAMES.iter().find(|(known, _)| *known == key).map_or("", |(_, name)| name);
                let (mechanism, during) = (mechanism.name(), self.phase());
                let why = format!("sent {api} while its {mechanism} {during} was in progress (ILLEGAL_SASL_STATE)");
                SaslStep::Close(illegal_state::response(key, input, at), why)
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

    fn handshake(&mut self, input: &mut Reader, at: Version, port: &PortSecurity) -> SaslStep {
        let wanted = SaslHandshakeRequest::read(input, at).map(|request| request.mechanism).unwrap_or_default();
        let mechanisms: Vec<String> = port.mechanisms.iter().map(|mechanism| mechanism.name().to_owned()).collect();
        let why = format!("requested a sasl.mechanism other than {}", mechanisms.join(", "));
        let answer = |error_code| bytes_of(&SaslHandshakeResponse { error_code, mechanisms, ..Default::default() }, at);
        let Some(mechanism) = port.mechanisms.iter().copied().find(|mechanism| mechanism.name() == wanted) else {
            self.stage = SaslStage::Failed;
            return SaslStep::Close(Some(answer(code::UNSUPPORTED_SASL_MECHANISM)), why);
        };
        (self.stage, self.is_bare) = (SaslStage::Chosen(mechanism), at.number == 0);
        SaslStep::Answer(answer(code::NONE))
    }

    /// Handles a SASL message. The `at` argument is the API version of the request that carried the message, or `None` for a raw
    /// SASL token.
    pub fn authenticate(
        &mut self,
        message: &[u8],
        at: Option<Version>,
        port: &PortSecurity,
        cluster: &BrokerCluster<'_>,
        now: Instant,
    ) -> SaslStep {
        let answer = |message: String, lasts: Duration| {
            let (auth_bytes, session_lifetime_ms) = (Bytes::from(message), i64::try_from(lasts.as_millis()).unwrap_or(i64::MAX));
            let Some(at) = at else { return auth_bytes.to_vec() };
            bytes_of(&SaslAuthenticateResponse { auth_bytes, session_lifetime_ms, ..Default::default() }, at)
        };
        let (before, mut token_lasts) = (self.previous.as_ref().map(|(mechanism, _)| *mechanism), None);
        let (mechanism, (user, login, mut result)) = match std::mem::replace(&mut self.stage, SaslStage::Failed) {
            SaslStage::Chosen(mechanism) if before.is_some_and(|before| before != mechanism) => {
                return SaslStep::Close(
                    None,
                    format!("changed its sasl.mechanism to {} when it reauthenticated", mechanism.name()),
                );
            }
            SaslStage::TokenRejected(user, login) if message == SEPARATOR.as_bytes() => {
                (Mechanism::OAuthBearer, (user, login, Err(Some(INVALID_TOKEN.to_owned()))))
            }
            // As in Kafka, a client may reply to the error response with another token.
            SaslStage::Chosen(Mechanism::OAuthBearer) | SaslStage::TokenRejected(..) => match bearer(message, port, cluster) {
                Ok((outcome, lasts)) => {
                    token_lasts = lasts;
                    (Mechanism::OAuthBearer, outcome)
                }
                Err((user, login)) => {
                    self.stage = SaslStage::TokenRejected(user, login);
                    return SaslStep::Answer(answer(INVALID_TOKEN.to_owned(), Duration::ZERO));
                }
            },
            SaslStage::Chosen(Mechanism::Plain) => (Mechanism::Plain, plain(message, port, cluster)),
            SaslStage::Chosen(mechanism @ Mechanism::Scram(scram)) => match challenge(message, scram, port, cluster) {
                Ok((waiting, message)) => {
                    self.stage = SaslStage::Challenged(mechanism, waiting);
                    return SaslStep::Answer(answer(message, Duration::ZERO));
                }
                Err(outcome) => (mechanism, outcome),
            },
            SaslStage::Challenged(mechanism, waiting) => {
                let (user, login, challenge) = *waiting;
                (mechanism, (user, login, challenge.judge(message).ok_or(None)))
            }
            SaslStage::Greeting | SaslStage::LoggedIn | SaslStage::Failed => {
                unreachable!("SASL messages are only handled during an exchange")
            }
        };
        if let Some((_, was)) = self.previous.as_ref().filter(|(_, was)| result.is_ok() && *was != user) {
            result = Err(Some(format!("Cannot change principals during re-authentication from User.{was}: User.{user}")));
        }
        let during = self.phase();
        let usual =
            || format!("Authentication failed during {during} due to invalid credentials with SASL mechanism {}", mechanism.name());
        let error_message = Some(result.clone().err().flatten().unwrap_or_else(usual));
        let failure =
            SaslAuthenticateResponse { error_code: code::SASL_AUTHENTICATION_FAILED, error_message, ..Default::default() };
        let failure = at.map(|at| bytes_of(&failure, at));
        let Ok(message) = result else {
            let login = match login {
                Login::Password(scram, _) => Login::Password(scram, Secret::WRONG),
                Login::Token => INVALID,
                other => other,
            };
            return SaslStep::Judged { user, login, success: None, failure };
        };
        // A token limits the session even if `connections.max.reauth.ms` is 0.
        let lasts = Some(cluster.config.max_reauth).filter(|lasts| *lasts > Duration::ZERO).into_iter().chain(token_lasts).min();
        (self.stage, self.previous) = (SaslStage::LoggedIn, Some((mechanism, user.clone())));
        (self.ends, self.ends_with_token) = (lasts.map(|lasts| now.plus(lasts)), lasts == token_lasts);
        SaslStep::Judged { user, login, success: Some(answer(message, lasts.unwrap_or_default())), failure }
    }
}

const OTHER_USER: &str = "Authentication failed: Client requested an authorization id that is different from username";

/// Verifies a PLAIN message, which has the form `AUTHZID \0 USER \0 PASSWORD` (RFC 4616).
fn plain(message: &[u8], port: &PortSecurity, cluster: &BrokerCluster<'_>) -> ExchangeResult {
    let failed = |user: &str, scram, why: &str| (user.to_owned(), Login::Password(scram, Secret::WRONG), Err(Some(why.to_owned())));
    let parts: Vec<&[u8]> = message.split(|byte| *byte == 0).collect();
    // A malformed message could contain the password anywhere, so no part of it is used as a username.
    let [acts_as, user, password] = parts[..] else {
        return failed(
            "?",
            ScramMechanism::Sha512,
            &format!("Invalid SASL/PLAIN response: expected 3 tokens, got {}", parts.len()),
        );
    };
    let name = String::from_utf8_lossy(user);
    let kept = ScramMechanism::ALL.into_iter().filter_map(|scram| Some((scram, cluster.image.credential(&name, scram)?)));
    let kept: Vec<_> = kept.collect();
    let is_right = |(scram, credential): &&(ScramMechanism, _)| port.vault.keys(&name, *scram, *credential).is_password(password);
    let scram = kept.first().map_or(ScramMechanism::Sha512, |(scram, _)| *scram);
    match kept.iter().find(is_right) {
        None => failed(&name, scram, "Authentication failed: Invalid username or password"),
        Some(_) if !acts_as.is_empty() && acts_as != user => failed(&name, scram, OTHER_USER),
        Some((scram, credential)) => (name.to_string(), Login::Password(*scram, credential.secret), Ok(String::new())),
    }
}

const INVALID: Login = Login::BadToken { off_ms: None };

/// Verifies an OAUTHBEARER message, and also returns the remaining lifetime of a valid token. An error means that the token itself
/// was rejected, in which case the exchange continues with an error response.
fn bearer(
    message: &[u8],
    port: &PortSecurity,
    cluster: &BrokerCluster<'_>,
) -> Result<(ExchangeResult, Option<Duration>), (String, Login)> {
    let Some(InitialResponse { acts_as, token }) = InitialResponse::read(message) else {
        return Ok((("?".to_owned(), INVALID, Err(None)), None));
    };
    let Claims { subject, issued, expires, is_from_file } = Claims::read(token).ok_or_else(|| ("?".to_owned(), INVALID))?;
    if is_from_file && port.tokens.contains_key(&subject) {
        port.token_file_users.borrow_mut().insert(subject.clone());
    }
    let now = cluster.token_clock();
    let login = Login::of_token(issued, expires, now);
    if login != Login::Token {
        return Err((subject, login));
    }
    let result = if acts_as.is_empty() || acts_as == subject {
        Ok(String::new())
    } else {
        Err(Some(format!(
            "Authentication failed: Client requested an authorization id ({acts_as}) that is different from the token's principal \
             name ({subject})"
        )))
    };
    Ok(((subject, login, result), Some(Duration::from_millis(expires.0.abs_diff(now.0)))))
}

type PendingScram = (Box<(String, Login, Challenge)>, String);

fn challenge(
    message: &[u8],
    scram: ScramMechanism,
    port: &PortSecurity,
    cluster: &BrokerCluster<'_>,
) -> Result<PendingScram, ExchangeResult> {
    let failed =
        |user: &str, why: Option<&str>| (user.to_owned(), Login::Password(scram, Secret::WRONG), Err(why.map(str::to_owned)));
    let first = ClientFirst::read(message).ok_or_else(|| failed("?", None))?;
    let credential = cluster.image.credential(&first.user, scram).ok_or_else(|| failed(&first.user, None))?;
    if !first.acts_as.is_empty() && first.acts_as != first.user {
        return Err(failed(&first.user, Some(OTHER_USER)));
    }
    let (challenge, message) = Challenge::new(&first, port.vault.keys(&first.user, scram, credential), &random_text());
    Ok((Box::new((first.user, Login::Password(scram, credential.secret), challenge)), message))
}
