//! `--user` makes the application authenticate. The application reads its password, token or certificate from files. A fault may
//! replace these files while the application runs.

use std::ffi::OsString;

use clap::Args;
use tempfile::TempDir;
use tribunal::live::ClusterText;
use tribunal::scenario::Scenario;
use tribunal::sim::world::World;
use tribunal_console::problem::Problem;
use tribunal_serve::security::{OAUTHBEARER, Protected, Protection, Protocol, UserFiles};

use crate::served::security::{check_name, user_name, users_of};

#[derive(Args, Clone, Debug)]
pub(super) struct UserOptions {
    /// Authenticate the application as one of the scenario's [[users]], or as a super user if the scenario has no users. The
    /// application receives KAFKA_SECURITY_PROTOCOL, KAFKA_SASL_MECHANISM, KAFKA_USER and KAFKA_PASSWORD_FILE, or KAFKA_TOKEN_FILE
    /// if the user has a `token-lifetime`. KAFKA_CLIENT_PROPERTIES (Java) and KAFKA_CLIENT_CONF (librdkafka) point to complete client
    /// configuration files.
    #[arg(long, value_name = "NAME", value_parser = user_name)]
    user: Option<String>,
    /// Enable TLS, which is the default if the scenario has [[certificates]]. The application receives KAFKA_CA_FILE.
    #[arg(long)]
    tls: bool,
    /// Enable TLS, and authenticate the user with a client certificate instead of a password. The application receives
    /// KAFKA_CERTIFICATE_FILE and KAFKA_KEY_FILE.
    #[arg(long, requires = "user")]
    mtls: bool,
}

/// The temporary directory for the credentials of one run. The directory is removed when the run ends.
pub(super) struct UserFolder {
    _folder: TempDir,
    pub(super) protection: Protection,
}

impl UserOptions {
    /// Adds the user to the cluster, and creates a directory for the credentials if security is enabled. Returns an error if the
    /// scenario defines users and `--user` does not name one of them.
    pub(super) fn apply(
        &self,
        mut cluster: ClusterText,
        scenario: Option<&Scenario>,
    ) -> Result<(ClusterText, Option<UserFolder>), Problem> {
        let users = users_of(scenario);
        self.user.as_deref().map_or(Ok(()), check_name)?;
        let help = format!("pass --user {}", users.join(" or --user "));
        match self.user.as_deref() {
            Some(name) if users.is_empty() => cluster = cluster.with_super_user(name),
            Some(name) if !users.contains(&name) => {
                return Err(Problem::with_help(format!("the scenario has no user `{name}`"), help));
            }
            None if !users.is_empty() => {
                return Err(Problem::with_help(
                    "the scenario defines users, so the application must authenticate as one of them",
                    help,
                ));
            }
            Some(_) | None => {}
        }
        let tls = self.tls || self.mtls || scenario.is_some_and(|scenario| !scenario.security.certificates.is_empty());
        if !tls && self.user.is_none() {
            return Ok((cluster, None));
        }
        let folder = tempfile::Builder::new().prefix("tribunal-").tempdir()?;
        let protection = Protection { folder: folder.path().join("clients"), tls, client_certificates: self.mtls };
        Ok((cluster, Some(UserFolder { _folder: folder, protection })))
    }

    /// Returns the application's environment variables. The variables contain file paths but never a password or token.
    pub(super) fn variables(
        &self,
        folder: &UserFolder,
        Protected { protocol, mechanism, .. }: &Protected,
        world: &World,
    ) -> Vec<(&'static str, OsString)> {
        let files = UserFiles::of(&folder.protection.folder, self.user.as_deref());
        let token = self.user.as_ref().and_then(|user| world.token_of(user)).map(|_| files.token());
        let mut all = vec![
            ("KAFKA_SECURITY_PROTOCOL", protocol.name().into()),
            ("KAFKA_CLIENT_PROPERTIES", files.properties.into()),
            ("KAFKA_CLIENT_CONF", files.conf.into()),
        ];
        all.extend(self.user.as_ref().map(|user| ("KAFKA_USER", user.into())));
        all.extend(protocol.has_tls().then(|| ("KAFKA_CA_FILE", files.authority.into())));
        if let Some(token) = token {
            all.extend([("KAFKA_SASL_MECHANISM", OAUTHBEARER.into()), ("KAFKA_TOKEN_FILE", token.into())]);
        } else if protocol.has_sasl() {
            all.extend([("KAFKA_SASL_MECHANISM", mechanism.into()), ("KAFKA_PASSWORD_FILE", files.password.into())]);
        }
        if *protocol == Protocol::MutualSsl {
            all.extend([("KAFKA_CERTIFICATE_FILE", files.certificate.into()), ("KAFKA_KEY_FILE", files.key.into())]);
        }
        all
    }
}
