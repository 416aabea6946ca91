//! The options of `tribunal serve` for users, passwords and TLS. None of them takes a password: others could read it in the list of
//! processes.

use std::path::{Path, PathBuf};

use clap::Args;
use tribunal::live::ClusterText;
use tribunal::scenario::{Scenario, is_user_name};
use tribunal_serve::security::{Protected, Protection, Protocol, UserFiles};

use crate::commands::output;
use crate::commands::problem::Problem;

#[derive(Args, Clone, Debug)]
pub(super) struct SecurityOptions {
    /// Let the ports have TLS, and write certificates and the settings of clients to this folder. With users it is SASL_SSL, and their
    /// passwords are there, too.
    #[arg(long, value_name = "DIR")]
    tls: Option<PathBuf>,
    /// With --tls: users show certificates instead of passwords.
    #[arg(long, requires = "tls")]
    mtls: bool,
    /// Let users log in without TLS (SASL_PLAINTEXT), and write their passwords and settings to this folder.
    #[arg(long, value_name = "DIR", conflicts_with = "tls")]
    passwords: Option<PathBuf>,
    /// A user who may do everything, besides the [[users]] of the scenario. Its password is drawn, unless DIR has a file NAME.password.
    #[arg(long, value_name = "NAME", value_parser = user_name)]
    user: Vec<String>,
}

/// Does not repeat a wrong value, which may be a name with its password.
pub(in crate::commands) fn user_name(text: &str) -> Result<String, std::convert::Infallible> {
    Ok(if is_user_name(text) && text != tribunal::security::ANONYMOUS { text.to_owned() } else { String::new() })
}

/// Errors: [`user_name`] has found it wrong.
pub(in crate::commands) fn check_name(name: &str) -> Result<(), Problem> {
    let help = "a name is a letter, then letters, digits, `_`, `-` and `.`; passwords are in files, and never on the command line";
    if name.is_empty() { Err(Problem::with_help("--user takes the name of a user", help)) } else { Ok(()) }
}

/// The users of a scenario that can log in.
pub(in crate::commands) fn users_of(scenario: Option<&Scenario>) -> Vec<&str> {
    let users = scenario.into_iter().flat_map(|scenario| &scenario.security.users);
    users.filter(|user| user.can_log_in()).map(|user| user.name.as_str()).collect()
}

impl SecurityOptions {
    /// For one cluster of two, which has its own certificates and passwords, in a folder with its name.
    pub(super) fn of_cluster(&self, name: &str) -> Self {
        let own = |folder: &Option<PathBuf>| folder.as_ref().map(|folder| folder.join(name));
        Self { tls: own(&self.tls), passwords: own(&self.passwords), ..self.clone() }
    }

    /// The cluster with the users of the options, and how its ports are protected. Errors: users without a folder, or the reverse.
    pub(super) fn apply(
        &self,
        mut cluster: ClusterText,
        scenario: Option<&Scenario>,
    ) -> Result<(ClusterText, Option<Protection>), Problem> {
        let mut users = users_of(scenario);
        for name in &self.user {
            check_name(name)?;
            if users.contains(&name.as_str()) {
                return Err(Problem::with_help(
                    format!("there is a user `{name}` already"),
                    "--user adds one who may do everything",
                ));
            }
            users.push(name);
            cluster = cluster.with_super_user(name);
        }
        if users.is_empty() && (self.mtls || self.passwords.is_some()) {
            return Err(Problem::with_help("there is no user who could log in", "add --user NAME, or [[users]] to the scenario"));
        }
        if self.tls.is_none() && scenario.is_some_and(|scenario| !scenario.security.certificates.is_empty()) {
            return Err(Problem::with_help("the scenario has certificates, and the ports would have none", "add --tls DIR"));
        }
        let folder = self.tls.clone().or_else(|| self.passwords.clone());
        if folder.is_none() && !users.is_empty() {
            return Err(Problem::with_help(
                "users need a folder for their passwords",
                "add --tls DIR, or --passwords DIR for ports without TLS",
            ));
        }
        Ok((cluster, folder.map(|folder| Protection { folder, tls: self.tls.is_some(), client_certificates: self.mtls })))
    }
}

/// What to say if other machines can reach the ports.
pub(super) fn warning(protocol: Protocol, host: &str) -> Option<String> {
    if protocol.is_open_to_all() {
        return Some(format!("warning: anybody who reaches {host} can read and write"));
    }
    (!protocol.has_tls())
        .then(|| format!("warning: without --tls anybody on the way to {host} can read records, and passwords of PLAIN"))
}

/// `security: SASL_SSL for alice, bob; settings of clients: certs/alice.properties (Java), certs/alice.conf (librdkafka)`
pub(super) fn described(Protected { protocol, users, .. }: &Protected, folder: &Path) -> String {
    let files = UserFiles::of(folder, users.first().map(String::as_str));
    let who = match (protocol, users.join(", ")) {
        (Protocol::Ssl, _) => "without users".to_owned(),
        (Protocol::MutualSsl, users) => format!("with certificates for {users}"),
        (_, users) => format!("for {users}"),
    };
    let (java, others) = (files.properties.display(), files.conf.display());
    output::shown(&format!("security: {} {who}; settings of clients: {java} (Java), {others} (librdkafka)", protocol.name()))
        .to_string()
}
