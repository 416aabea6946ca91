//! Parses the options of `tribunal test` for authentication and for response faults.

use clap::Args;
use tribunal_core::scenario::ResponseFault;

use crate::served::security::user_name;

#[derive(Args, Clone, Debug)]
pub(super) struct UserOptions {
    /// Authenticate the application as one of the scenario's [[users]], or as a super user if the
    /// scenario has no users. The application receives KAFKA_SECURITY_PROTOCOL,
    /// KAFKA_SASL_MECHANISM, KAFKA_USER and KAFKA_PASSWORD_FILE, or KAFKA_TOKEN_FILE if the user
    /// has a `token-lifetime`. KAFKA_CLIENT_PROPERTIES (Java) and KAFKA_CLIENT_CONF (librdkafka)
    /// point to complete client configuration files.
    #[arg(long, value_name = "NAME", value_parser = user_name)]
    pub(super) user: Option<String>,
    /// Enable TLS, which is the default if the scenario has [[certificates]]. The application
    /// receives KAFKA_CA_FILE.
    #[arg(long)]
    pub(super) tls: bool,
    /// Enable TLS, and authenticate the user with a client certificate instead of a password. The
    /// application receives KAFKA_CERTIFICATE_FILE and KAFKA_KEY_FILE.
    #[arg(long, requires = "user")]
    pub(super) mtls: bool,
}

/// Validates `--response-fault` and converts it to the scenario syntax. Returns an error message if
/// the option is invalid.
pub(super) fn read(text: &str) -> Result<String, String> {
    // With two clusters, the API name is prefixed with a cluster name.
    let (cluster, text) = text.split_at(
        text.find(['/', '='])
            .filter(|at| text.as_bytes().get(*at) == Some(&b'/'))
            .map_or(0, |at| at + 1),
    );
    let text = to_scenario_units(text);
    ResponseFault::read(&text).map(|_| format!("{cluster}{text}"))
}

/// Converts a duration to a unit that scenario files accept. `--response-fault` accepts more unit
/// names than scenario files do, such as `2sec` for `2s`.
fn to_scenario_units(text: &str) -> String {
    let (first, rest) = text.split_at(text.find(',').unwrap_or(text.len()));
    let time = first
        .split_once('=')
        .and_then(|(api, time)| Some((api, humantime::parse_duration(time).ok()?)));
    match time {
        Some((api, time)) if ResponseFault::read(first).is_err() => {
            format!("{api}={}us{rest}", time.as_micros())
        }
        _ => text.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn converts_legacy_duration_units() {
        assert_eq!(read("Fetch=2sec,times=3").as_deref(), Ok("Fetch=2000000us,times=3"));
        assert_eq!(read("Fetch=1m30s").as_deref(), Ok("Fetch=1m30s"));
        assert!(read("Fetch=soon").is_err_and(|reason| reason.contains("a time such as 2s")));
    }
}
