//! The options of `tribunal serve` for users, passwords and TLS. No option takes a password,
//! because other users could read it in the process list.

use std::path::{Path, PathBuf};

use clap::Args;
use tribunal_console::files::{CommandPaths, OutputKind};
use tribunal_console::output;
use tribunal_console::problem::Problem;
use tribunal_core::live::{ClusterDefinition, Live};
use tribunal_core::scenario::{Scenario, is_user_name};
use tribunal_core::sorted::SortedSet;
#[doc(hidden)]
pub use tribunal_serve::runner::users_of;
use tribunal_serve::security::{
    ClientSecurity, ControlToken, MECHANISMS_KEY, OAUTHBEARER, Protection, Protocol, UserFiles,
};

#[derive(Args, Clone, Debug)]
pub struct SecurityOptions {
    /// Enable TLS, and write the certificates and client configurations to this directory. If there
    /// are users, the protocol is SASL_SSL and their passwords are written to the same directory.
    #[arg(long, value_name = "DIRECTORY")]
    tls: Option<PathBuf>,
    /// With --tls, authenticate users with client certificates instead of passwords.
    #[arg(long, requires = "tls")]
    mtls: bool,
    /// Authenticate users without TLS (SASL_PLAINTEXT), and write their passwords and client
    /// configurations to this directory.
    #[arg(long, value_name = "DIRECTORY", conflicts_with = "tls")]
    passwords: Option<PathBuf>,
    /// Add a super user in addition to the scenario's [[users]]. The password is generated unless
    /// DIRECTORY contains a file NAME.password.
    #[arg(long, value_name = "NAME", value_parser = user_name)]
    user: Vec<String>,
}

/// Parses a user name. Returns an empty string for an invalid name, so that clap does not echo a
/// value that may contain a password.
pub fn user_name(text: &str) -> Result<String, std::convert::Infallible> {
    Ok(if is_user_name(text) && text != tribunal_core::security::ANONYMOUS {
        text.to_owned()
    } else {
        String::new()
    })
}

/// Returns an error if [`user_name`] rejected the name.
pub fn check_name(name: &str) -> Result<(), Problem> {
    let help = "a user name starts with a letter, followed by letters, digits, `_`, `-` or `.`; \
                passwords are read from files, never from the command line";
    if name.is_empty() {
        Err(Problem::with_help("--user requires a valid user name", help))
    } else {
        Ok(())
    }
}

impl SecurityOptions {
    /// Returns the options for one of two clusters. Each cluster keeps its certificates and
    /// passwords in a subdirectory named after it.
    pub fn for_cluster(&self, name: &str) -> Self {
        let subdirectory =
            |directory: &Option<PathBuf>| directory.as_ref().map(|directory| directory.join(name));
        Self {
            tls: subdirectory(&self.tls),
            passwords: subdirectory(&self.passwords),
            ..self.clone()
        }
    }

    /// Returns the directory of credentials, or `None` if the cluster is not secured.
    pub fn directory(&self) -> Option<&PathBuf> {
        self.tls.as_ref().or(self.passwords.as_ref())
    }

    /// Adds the credential files and client configurations to `paths`.
    pub fn declare_outputs(
        &self,
        paths: CommandPaths,
        scenario: Option<&Scenario>,
    ) -> Result<CommandPaths, Problem> {
        let Some(directory) = self.directory() else { return Ok(paths) };
        let users =
            users_of(scenario).into_iter().chain(self.user.iter().map(String::as_str)).map(Some);
        let files = users.chain([None]).flat_map(|user| {
            let files = UserFiles::new(directory, user);
            let token = files.token();
            let UserFiles { authority, password, certificate, key, keystore, properties, conf } =
                files;
            [authority, password, token, certificate, key, keystore, properties, conf]
        });
        let option = if self.tls.is_some() { "--tls" } else { "--passwords" };
        Ok(paths.writing(
            option,
            files.chain([ControlToken::path(directory)]).collect::<SortedSet<_>>(),
            OutputKind::Managed,
        )?)
    }

    /// Adds the users given with `--user` to the cluster, and returns the cluster with the security
    /// settings of its ports. Returns an error if there are users but no directory for their
    /// credentials, or if authentication is enabled without users.
    pub fn apply(
        &self,
        mut cluster: ClusterDefinition,
        scenario: Option<&Scenario>,
    ) -> Result<(ClusterDefinition, Option<Protection>), Problem> {
        let mut users = users_of(scenario);
        for name in &self.user {
            check_name(name)?;
            if users.contains(&name.as_str()) {
                return Err(Problem::with_help(
                    format!("user `{name}` already exists"),
                    "--user adds a new super user, so choose a different name",
                ));
            }
            users.push(name);
            cluster = cluster.with_super_user(name);
        }
        if users.is_empty() && (self.mtls || self.passwords.is_some()) {
            return Err(Problem::with_help(
                "authentication is enabled, but there are no users",
                "pass --user NAME, or add [[users]] to the scenario",
            ));
        }
        if self.tls.is_none()
            && scenario.is_some_and(|scenario| !scenario.security.certificates.is_empty())
        {
            return Err(Problem::with_help(
                "the scenario defines certificates, but TLS is not enabled",
                "pass --tls DIRECTORY",
            ));
        }
        let directory = self.directory().cloned();
        if directory.is_none() && !users.is_empty() {
            return Err(Problem::with_help(
                "a directory is required for the users' passwords",
                "pass --tls DIRECTORY, or --passwords DIRECTORY to authenticate without TLS",
            ));
        }
        Ok((
            cluster,
            directory.map(|directory| Protection {
                folder: directory,
                tls: self.tls.is_some(),
                client_certificates: self.mtls,
            }),
        ))
    }
}

/// Returns the warning, if any, to print when other machines can reach the ports.
pub fn warning(
    ClientSecurity { protocol, users, .. }: &ClientSecurity,
    live: &Live,
    host: &str,
) -> Option<String> {
    if protocol.allows_anonymous() {
        return Some(format!("warning: anyone who can reach {host} can read and write records"));
    }
    let is_listed = live
        .cluster_setting(MECHANISMS_KEY)
        .is_some_and(|mechanisms| mechanisms.contains(OAUTHBEARER));
    if protocol.has_sasl()
        && (is_listed || users.iter().any(|user| live.world().token_of(user).is_some()))
    {
        return Some(format!(
            "warning: OAUTHBEARER tokens are not signed, so anyone who can reach {host} can \
             authenticate as any user"
        ));
    }
    (!protocol.has_tls()).then(|| {
        format!(
            "warning: without --tls, anyone who can intercept traffic to {host} can read records \
             and SASL/PLAIN passwords"
        )
    })
}

/// Returns a summary such as `security: SASL_SSL for alice, bob; client configuration:
/// certs/alice.properties (Java), certs/alice.conf (librdkafka)`.
pub fn summary(
    ClientSecurity { protocol, users, .. }: &ClientSecurity,
    directory: &Path,
) -> String {
    let files = UserFiles::new(directory, users.first().map(String::as_str));
    let principals = match (protocol, users.join(", ")) {
        (Protocol::Ssl, _) => "without users".to_owned(),
        (Protocol::MutualSsl, users) => format!("with certificates for {users}"),
        (_, users) => format!("for {users}"),
    };
    let (java, others) = (files.properties.display(), files.conf.display());
    output::shown(&format!(
        "security: {} {principals}; client configuration: {java} (Java), {others} (librdkafka)",
        protocol.name()
    ))
    .to_string()
}
