//! The login of one connection: SaslHandshake names a mechanism, and SaslAuthenticate carries its messages.
//!
//! A password is judged by what the connection's own broker has read of the metadata log.
//!
//! Invariant: before a login has succeeded, and after its session has ended, no request is served but those of the login and, at the
//! beginning, ApiVersions.
//!
//! Source: KIP-43, KIP-152, KIP-368; Kafka's `SaslServerAuthenticator`, `ScramSaslServer`, `PlainSaslServer`.
//!
//! Kafka differs: its passwords for PLAIN stand in the broker's file. Here they are those of SCRAM.

use bytes::Bytes;
use tribunal::security::{Login, ScramMechanism, Secret};
use tribunal::time::{Duration, Instant};
use tribunal_wire::messages::sasl_authenticate::{SaslAuthenticateRequest, SaslAuthenticateResponse};
use tribunal_wire::messages::sasl_handshake::{SaslHandshakeRequest, SaslHandshakeResponse};
use tribunal_wire::{Reader, Version, Wire};

use super::scram::{Challenge, ClientFirst, random_text};
use super::{MECHANISMS_KEY, PortSecurity};
use crate::apis::versions;
use crate::cluster::{BrokerCluster, code};

pub(crate) const HANDSHAKE: i16 = 17;
pub(crate) const AUTHENTICATE: i16 = 36;
/// The longest request before a login: Kafka's `sasl.server.max.receive.size`.
const REQUEST_MAX: usize = 524_288;

/// The strongest is the last.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Mechanism {
    Plain,
    Scram(ScramMechanism),
}

impl Mechanism {
    const ALL: [Self; 3] = [Self::Plain, Self::Scram(ScramMechanism::Sha256), Self::Scram(ScramMechanism::Sha512)];

    pub fn name(self) -> &'static str {
        match self {
            Self::Plain => "PLAIN",
            Self::Scram(mechanism) => mechanism.text(),
        }
    }

    /// Those of a setting, or all.
    pub fn enabled(setting: Option<&str>) -> Result<Vec<Self>, String> {
        let named = |name: &str| {
            let known = Self::ALL.into_iter().find(|mechanism| mechanism.name() == name.trim());
            known.ok_or_else(|| format!("{MECHANISMS_KEY} has `{name}`; served are {}", Self::ALL.map(Self::name).join(", ")))
        };
        setting.map_or_else(|| Ok(Self::ALL.to_vec()), |names| names.split(',').map(named).collect())
    }
}

#[derive(Default)]
enum Stage {
    #[default]
    Greeting,
    /// The client's first message is to come.
    Chosen(Mechanism),
    Challenged(Mechanism, Box<(String, Login, Challenge)>),
    LoggedIn,
    Failed,
}

#[derive(Default)]
pub(crate) struct Sasl {
    stage: Stage,
    /// After version 0 of SaslHandshake the messages come without the headers of requests.
    is_bare: bool,
    /// Of the last login, which the next one has to repeat.
    previous: Option<(Mechanism, String)>,
    /// When the session ends.
    ends: Option<Instant>,
}

/// What becomes of a request.
pub(crate) enum SaslStep {
    /// It is no part of a login, and is served.
    Serve,
    /// The body of its answer.
    Answer(Vec<u8>),
    /// The exchange is over, and the broker has the last word. Without `success` it is not to be believed if it accepts.
    Judged { user: String, login: Login, success: Option<Vec<u8>>, failure: Option<Vec<u8>> },
    /// The connection is closed, after this answer if there is one. With what users should know.
    Close(Option<Vec<u8>>, String),
}

fn bytes_of(body: &impl Wire, at: Version) -> Vec<u8> {
    let mut bytes = Vec::new();
    body.write(&mut bytes, at);
    bytes
}

/// The end of an exchange: the server's last message, or why it failed. `None`: for the usual reason.
type Outcome = (String, Login, Result<String, Option<String>>);

impl Sasl {
    /// Whether the next frame is a message of the mechanism and no request.
    pub fn expects_bare(&self) -> bool {
        self.is_bare && matches!(self.stage, Stage::Chosen(_) | Stage::Challenged(..))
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
            (Stage::Greeting, versions::KEY) => SaslStep::Serve,
            (Stage::Greeting, HANDSHAKE) => self.handshake(input, at, port),
            // Without an end of its session a client has no reason to, and is told ILLEGAL_SASL_STATE.
            (Stage::LoggedIn, HANDSHAKE) if self.ends.is_some() => self.handshake(input, at, port),
            (Stage::LoggedIn, _) if self.ends.is_some_and(|ends| now > ends) => {
                close("has not logged in again within connections.max.reauth.ms, and its connection is closed")
            }
            (Stage::LoggedIn, _) => SaslStep::Serve,
            (Stage::Chosen(_) | Stage::Challenged(..), AUTHENTICATE) => match SaslAuthenticateRequest::read(input, at) {
                Ok(request) => self.authenticate(&request.auth_bytes, Some(at), port, cluster, now),
                Err(_) => close("sends a SaslAuthenticate that cannot be read"),
            },
            _ => close(&format!("sends a request without a login: the ports have security.protocol={}", port.protocol.name())),
        }
    }

    fn handshake(&mut self, input: &mut Reader, at: Version, port: &PortSecurity) -> SaslStep {
        let wanted = SaslHandshakeRequest::read(input, at).map(|request| request.mechanism).unwrap_or_default();
        let mechanisms: Vec<String> = port.mechanisms.iter().map(|mechanism| mechanism.name().to_owned()).collect();
        let why = format!("asks for a sasl.mechanism that is none of {}", mechanisms.join(", "));
        let answer = |error_code| bytes_of(&SaslHandshakeResponse { error_code, mechanisms, ..Default::default() }, at);
        let Some(mechanism) = port.mechanisms.iter().copied().find(|mechanism| mechanism.name() == wanted) else {
            self.stage = Stage::Failed;
            return SaslStep::Close(Some(answer(code::UNSUPPORTED_SASL_MECHANISM)), why);
        };
        (self.stage, self.is_bare) = (Stage::Chosen(mechanism), at.number == 0);
        SaslStep::Answer(answer(code::NONE))
    }

    /// Takes a message of the mechanism. `at`: the version of its request, if it came in one.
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
        let (mechanism, (user, login, mut result)) = match std::mem::replace(&mut self.stage, Stage::Failed) {
            Stage::Chosen(Mechanism::Plain) => (Mechanism::Plain, plain(message, port, cluster)),
            Stage::Chosen(mechanism @ Mechanism::Scram(scram)) => match challenge(message, scram, port, cluster) {
                Ok((waiting, message)) => {
                    self.stage = Stage::Challenged(mechanism, waiting);
                    return SaslStep::Answer(answer(message, Duration::ZERO));
                }
                Err(outcome) => (mechanism, outcome),
            },
            Stage::Challenged(mechanism, waiting) => {
                let (user, login, challenge) = *waiting;
                (mechanism, (user, login, challenge.judge(message).ok_or(None)))
            }
            Stage::Greeting | Stage::LoggedIn | Stage::Failed => unreachable!("a message is taken only during an exchange"),
        };
        if let Some((before, was)) = self.previous.as_ref().filter(|_| result.is_ok()) {
            if *before != mechanism {
                let (name, before) = (mechanism.name(), before.name());
                result = Err(Some(format!(
                    "SASL mechanism '{name}' requested by client is not supported for re-authentication of mechanism '{before}'"
                )));
            } else if *was != user {
                result = Err(Some(format!("Cannot change principals during re-authentication from User.{was}: User.{user}")));
            }
        }
        let during = if self.previous.is_some() { "re-authentication" } else { "authentication" };
        let usual =
            || format!("Authentication failed during {during} due to invalid credentials with SASL mechanism {}", mechanism.name());
        let error_message = Some(result.clone().err().flatten().unwrap_or_else(usual));
        let failure =
            SaslAuthenticateResponse { error_code: code::SASL_AUTHENTICATION_FAILED, error_message, ..Default::default() };
        let failure = at.map(|at| bytes_of(&failure, at));
        let Ok(message) = result else {
            let login = if let Login::Password(scram, _) = login { Login::Password(scram, Secret::WRONG) } else { login };
            return SaslStep::Judged { user, login, success: None, failure };
        };
        let lasts = cluster.config.max_reauth;
        (self.stage, self.previous) = (Stage::LoggedIn, Some((mechanism, user.clone())));
        self.ends = (lasts > Duration::ZERO).then(|| now.plus(lasts));
        SaslStep::Judged { user, login, success: Some(answer(message, lasts)), failure }
    }
}

const OTHER_USER: &str = "Authentication failed: Client requested an authorization id that is different from username";

/// `ACTS-AS \0 USER \0 PASSWORD` (RFC 4616).
fn plain(message: &[u8], port: &PortSecurity, cluster: &BrokerCluster<'_>) -> Outcome {
    let failed = |user: &str, scram, why: &str| (user.to_owned(), Login::Password(scram, Secret::WRONG), Err(Some(why.to_owned())));
    let parts: Vec<&[u8]> = message.split(|byte| *byte == 0).collect();
    // A message of another form may have its password anywhere, so no part of it is taken for a name.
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

type Waiting = (Box<(String, Login, Challenge)>, String);

fn challenge(message: &[u8], scram: ScramMechanism, port: &PortSecurity, cluster: &BrokerCluster<'_>) -> Result<Waiting, Outcome> {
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
