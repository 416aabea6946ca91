//! The server side of SASL/OAUTHBEARER (RFC 7628) with unsecured JSON Web Tokens, which is Kafka's
//! default (KIP-255).
//!
//! An unsecured token has no signature, so any client can create a token for any user. Such tokens
//! test how an application handles expiry, but they do not protect a cluster.
//!
//! Source: Kafka's `OAuthBearerClientInitialResponse`, `OAuthBearerUnsecuredJws` and
//! `OAuthBearerUnsecuredValidatorCallbackHandler`.
//!
//! Kafka differs: Kafka closes the connection without a response if the scheme is not `Bearer`, if
//! the token has no `alg`, or if its expiry is out of range. This module treats these cases like
//! any other invalid input. It also limits the length of a user name, because the name is stored in
//! the trace.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use serde_json::{Map, Value};
use tribunal_core::time::Timestamp;

/// The error response for every rejected token. As in Kafka, the client does not learn the reason.
pub(super) const INVALID_TOKEN: &str = r#"{"status":"invalid_token"}"#;
/// The separator within a client's message. A message that consists of the separator acknowledges
/// an error response.
pub(super) const SEPARATOR: &str = "\u{1}";
/// The `iss` claim of the tokens that are written to the clients' files.
const ISSUER: &str = "tribunal";
const SUBJECT_MAX: usize = 200;

/// A client's first message, which has the form `n,a=AUTHZID,^Aauth=Bearer TOKEN^AKEY=VALUE^A^A`.
/// The authorization ID and the extensions are optional.
pub(super) struct InitialResponse<'m> {
    pub authzid: &'m str,
    pub token: &'m str,
}

impl<'m> InitialResponse<'m> {
    pub fn parse(message: &'m [u8]) -> Option<Self> {
        let (authzid, pairs) =
            std::str::from_utf8(message).ok()?.strip_prefix("n,")?.split_once(',')?;
        let authzid = if authzid.is_empty() {
            authzid
        } else {
            authzid.strip_prefix("a=").filter(|name| !name.is_empty())?
        };
        let consists_of = |text: &str, is_legal: fn(&u8) -> bool| {
            !text.is_empty() && text.as_bytes().iter().all(is_legal)
        };
        let mut auth = None;
        for pair in pairs
            .strip_prefix(SEPARATOR)?
            .strip_suffix(SEPARATOR)?
            .strip_suffix(SEPARATOR)?
            .split(SEPARATOR)
        {
            let (key, value) = pair.split_once('=')?;
            let is_text = |byte: &u8| byte.is_ascii_graphic() || b" \t\r\n".contains(byte);
            if !consists_of(key, u8::is_ascii_alphabetic) || !consists_of(value, is_text) {
                return None;
            }
            // As in Kafka, the extensions are ignored.
            auth = if key == "auth" { Some(value) } else { auth };
        }
        let (scheme, token) = auth?.split_once(' ')?;
        let token = token.trim_start_matches(' ');
        let is_token =
            consists_of(token, |byte| byte.is_ascii_alphanumeric() || b"-_.~+/".contains(byte));
        (is_token && scheme.eq_ignore_ascii_case("bearer")).then_some(Self { authzid, token })
    }
}

/// The claims of a token that affect authentication. As in Kafka, `nbf` is ignored.
pub(super) struct Claims {
    pub subject: String,
    pub issued: Option<Timestamp>,
    pub expires: Timestamp,
    /// Whether the token comes from a user's token file.
    pub is_from_file: bool,
}

impl Claims {
    /// Parses an unsecured token. Returns `None` if the token is malformed or signed, or lacks
    /// `sub` or `exp`.
    pub fn parse(token: &str) -> Option<Self> {
        let object = |part: &str| {
            serde_json::from_slice::<Map<String, Value>>(&BASE64.decode(part).ok()?).ok()
        };
        let (header, claims) = token.strip_suffix('.')?.split_once('.')?;
        let (header, claims) = (object(header)?, object(claims)?);
        let subject = match claims.get("sub")? {
            Value::String(name) => name.clone(),
            // Kafka converts these values to text.
            value @ (Value::Bool(_) | Value::Null) => value.to_string(),
            Value::Number(_) | Value::Array(_) | Value::Object(_) => return None,
        };
        let is_valid = header.get("alg")? == "none"
            && !subject.trim().is_empty()
            && subject.chars().count() <= SUBJECT_MAX
            && !claims.get("scope").is_some_and(Value::is_number);
        let issued = match claims.get("iat") {
            Some(seconds) => Some(timestamp(seconds)?),
            None => None,
        };
        let is_from_file = claims.get("iss").is_some_and(|issuer| issuer == ISSUER);
        is_valid.then_some(Self {
            subject,
            issued,
            expires: timestamp(claims.get("exp")?)?,
            is_from_file,
        })
    }
}

/// Converts a time in seconds since 1970, which may have a fraction.
fn timestamp(seconds: &Value) -> Option<Timestamp> {
    let since_epoch = std::time::Duration::try_from_secs_f64(seconds.as_f64()?.max(0.0)).ok()?;
    i64::try_from(since_epoch.as_millis()).ok().map(Timestamp)
}

/// Returns an unsecured token for a user of the scenario. The names of such users need no escaping
/// in JSON.
pub(super) fn issue(user: &str, issued: Timestamp, expires: Timestamp) -> String {
    let [iat, exp] =
        [issued, expires].map(|time| format!("{}.{:03}", time.0 / 1_000, time.0 % 1_000));
    let claims = format!(r#"{{"iss":"{ISSUER}","sub":"{user}","iat":{iat},"exp":{exp}}}"#);
    format!("{}.{}.", BASE64.encode(r#"{"alg":"none"}"#), BASE64.encode(claims))
}
