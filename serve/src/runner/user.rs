//! `--user` makes the application authenticate. The application reads its password, token or
//! certificate from files. A fault may replace these files while the application runs.

use std::ffi::OsString;

use tempfile::TempDir;
use tribunal_core::live::ClusterDefinition;
use tribunal_core::scenario::Scenario;
use tribunal_core::sim::world::World;

use crate::SetupError;
use crate::security::{ClientSecurity, OAUTHBEARER, Protection, Protocol, UserFiles};

/// The way in which the application authenticates.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Authentication {
    /// One of the scenario's users, or the name of a new super user if the scenario has no users.
    pub user: Option<String>,
    pub tls: bool,
    /// Whether the user authenticates with a client certificate instead of a password. This option
    /// implies `tls`.
    pub mtls: bool,
}

/// The temporary directory for the credentials of one run. The directory is removed when the run
/// ends.
pub(super) struct UserDirectory {
    _directory: TempDir,
    pub(super) protection: Protection,
}

/// Returns the names of the scenario's users that can authenticate.
pub fn users_of(scenario: Option<&Scenario>) -> Vec<&str> {
    let users = scenario.into_iter().flat_map(|scenario| &scenario.security.users);
    users.filter(|user| user.can_authenticate()).map(|user| user.name.as_str()).collect()
}

impl Authentication {
    /// Adds the user to the cluster, and creates a directory for the credentials if security is
    /// enabled. Returns an error if the scenario defines users and `--user` does not name one of
    /// them.
    pub(super) fn apply(
        &self,
        mut cluster: ClusterDefinition,
        scenario: Option<&Scenario>,
    ) -> Result<(ClusterDefinition, Option<UserDirectory>), SetupError> {
        let users = users_of(scenario);
        let help = format!("pass --user {}", users.join(" or --user "));
        match self.user.as_deref() {
            Some(name) if users.is_empty() => cluster = cluster.with_super_user(name),
            Some(name) if !users.contains(&name) => {
                return Err(SetupError::with_help(
                    format!("the scenario has no user `{name}`"),
                    help,
                ));
            }
            None if !users.is_empty() => {
                return Err(SetupError::with_help(
                    "the scenario defines users, so the application must authenticate as one of \
                     them",
                    help,
                ));
            }
            Some(_) | None => {}
        }
        let tls = self.tls
            || self.mtls
            || scenario.is_some_and(|scenario| !scenario.security.certificates.is_empty());
        if !tls && self.user.is_none() {
            return Ok((cluster, None));
        }
        let directory = tempfile::Builder::new().prefix("tribunal-").tempdir()?;
        let protection = Protection {
            folder: directory.path().join("clients"),
            tls,
            client_certificates: self.mtls,
        };
        Ok((cluster, Some(UserDirectory { _directory: directory, protection })))
    }

    /// Returns the application's environment variables. The variables contain file paths but never
    /// a password or token.
    pub(super) fn variables(
        &self,
        directory: &UserDirectory,
        ClientSecurity { protocol, mechanism, .. }: &ClientSecurity,
        world: &World,
    ) -> Vec<(&'static str, OsString)> {
        let files = UserFiles::new(&directory.protection.folder, self.user.as_deref());
        let token = self.user.as_ref().and_then(|user| world.token_of(user)).map(|_| files.token());
        let mut all = vec![
            ("KAFKA_SECURITY_PROTOCOL", protocol.name().into()),
            ("KAFKA_CLIENT_PROPERTIES", files.properties.into()),
            ("KAFKA_CLIENT_CONF", files.conf.into()),
        ];
        all.extend(self.user.as_ref().map(|user| ("KAFKA_USER", user.into())));
        all.extend(protocol.has_tls().then(|| ("KAFKA_CA_FILE", files.authority.into())));
        if let Some(token) = token {
            all.extend([
                ("KAFKA_SASL_MECHANISM", OAUTHBEARER.into()),
                ("KAFKA_TOKEN_FILE", token.into()),
            ]);
        } else if protocol.has_sasl() {
            all.extend([
                ("KAFKA_SASL_MECHANISM", mechanism.into()),
                ("KAFKA_PASSWORD_FILE", files.password.into()),
            ]);
        }
        if *protocol == Protocol::MutualSsl {
            all.extend([
                ("KAFKA_CERTIFICATE_FILE", files.certificate.into()),
                ("KAFKA_KEY_FILE", files.key.into()),
            ]);
        }
        all
    }
}
