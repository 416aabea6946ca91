//! `--user`: the command logs in. It finds its password or its certificate in files, which a fault may replace while it runs.

use std::ffi::OsString;

use clap::Args;
use tempfile::TempDir;
use tribunal::live::ClusterText;
use tribunal::scenario::Scenario;
use tribunal_serve::security::{Protected, Protection, Protocol, UserFiles};

use crate::commands::problem::Problem;
use crate::commands::serve::security::{check_name, user_name, users_of};

#[derive(Args, Clone, Debug)]
pub(super) struct UserOptions {
    /// Let the command log in as one of the scenario's [[users]]; if it has none, as a user who may do everything. It gets
    /// KAFKA_SECURITY_PROTOCOL, KAFKA_SASL_MECHANISM, KAFKA_USER and KAFKA_PASSWORD_FILE, and all settings in the files
    /// KAFKA_CLIENT_PROPERTIES (Java) and KAFKA_CLIENT_CONF (librdkafka).
    #[arg(long, value_name = "NAME", value_parser = user_name)]
    user: Option<String>,
    /// Let the ports have TLS, as they do if the scenario has [[certificates]]. The command gets KAFKA_CA_FILE.
    #[arg(long)]
    tls: bool,
    /// The same, and the user shows a certificate instead of a password: KAFKA_CERTIFICATE_FILE and KAFKA_KEY_FILE.
    #[arg(long, requires = "user")]
    mtls: bool,
}

/// The files of one run. They are removed with it.
pub(super) struct UserFolder {
    _folder: TempDir,
    pub(super) protection: Protection,
}

impl UserOptions {
    /// The cluster with the user, and a folder if the ports are protected. Errors: the scenario has other users.
    pub(super) fn apply(
        &self,
        mut cluster: ClusterText,
        scenario: Option<&Scenario>,
    ) -> Result<(ClusterText, Option<UserFolder>), Problem> {
        let users = users_of(scenario);
        self.user.as_deref().map_or(Ok(()), check_name)?;
        let help = format!("write --user {}", users.join(" or --user "));
        match self.user.as_deref() {
            Some(name) if users.is_empty() => cluster = cluster.with_super_user(name),
            Some(name) if !users.contains(&name) => {
                return Err(Problem::with_help(format!("the scenario has no user `{name}`"), help));
            }
            None if !users.is_empty() => {
                return Err(Problem::with_help("the scenario has users, so the command has to be one", help));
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

    /// The environment of the command. It has the names of files, and no password.
    pub(super) fn variables(
        &self,
        folder: &UserFolder,
        Protected { protocol, mechanism, .. }: &Protected,
    ) -> Vec<(&'static str, OsString)> {
        let files = UserFiles::of(&folder.protection.folder, self.user.as_deref());
        let mut all = vec![
            ("KAFKA_SECURITY_PROTOCOL", protocol.name().into()),
            ("KAFKA_CLIENT_PROPERTIES", files.properties.into()),
            ("KAFKA_CLIENT_CONF", files.conf.into()),
        ];
        all.extend(self.user.as_ref().map(|user| ("KAFKA_USER", user.into())));
        all.extend(protocol.has_tls().then(|| ("KAFKA_CA_FILE", files.authority.into())));
        if protocol.has_sasl() {
            all.extend([("KAFKA_SASL_MECHANISM", mechanism.into()), ("KAFKA_PASSWORD_FILE", files.password.into())]);
        }
        if *protocol == Protocol::MutualSsl {
            all.extend([("KAFKA_CERTIFICATE_FILE", files.certificate.into()), ("KAFKA_KEY_FILE", files.key.into())]);
        }
        all
    }
}
