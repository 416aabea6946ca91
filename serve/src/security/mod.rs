//! Passwords and certificates for external clients. The simulated cluster makes the authorization
//! decisions, and this module supplies the real cryptography that the simulator omits.
//!
//! * `sasl` authenticates a connection, `scram` implements the SCRAM computations, and
//!   `credential_store` maps the simulator's password IDs to real passwords.
//! * `tls` issues certificates and runs TLS on a socket, `files` writes the client files, and
//!   [`rejections`] tracks rejected clients.
//! * `oauth` parses and issues OAuth bearer tokens.
//! * `control` holds the token of the control port.
//!
//! Invariant: passwords leave this module only through the clients' credential files, which are
//! readable only by the file owner.

mod control;
pub(crate) mod credential_store;
mod files;
mod oauth;
pub mod rejections;
pub(crate) mod sasl;
pub(crate) mod scram;
pub(crate) mod tls;

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use tribunal_core::ids::{BrokerId, ProcessId};
use tribunal_core::scenario::Holder;
use tribunal_core::security::Secret;
use tribunal_core::sim::world::World;
use tribunal_core::time::Instant;

pub use control::ControlToken;
use credential_store::CredentialStore;
use files::ClientDirectory;
pub use files::UserFiles;
use sasl::Mechanism;
use tls::CertificateAuthority;

/// The broker configuration key that lists the enabled SASL mechanisms.
pub const MECHANISMS_KEY: &str = "sasl.enabled.mechanisms";
/// The name of the SASL mechanism for OAuth bearer tokens.
pub const OAUTHBEARER: &str = "OAUTHBEARER";

/// The security options for the brokers' ports.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Protection {
    /// The directory for the client files. An existing `USER.password` file sets that user's
    /// password.
    pub folder: PathBuf,
    pub tls: bool,
    /// Whether clients authenticate with certificates instead of passwords. This option requires
    /// `tls`, and is implied if the scenario defines a user certificate.
    pub client_certificates: bool,
}

impl Protection {
    /// Selects password authentication without TLS, with the client files in `directory`. Set `tls`
    /// to enable TLS.
    #[must_use]
    pub fn new(directory: impl Into<PathBuf>) -> Self {
        Self { folder: directory.into(), tls: false, client_certificates: false }
    }
}

/// Kafka's `security.protocol`, combined with the client authentication method.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Protocol {
    #[default]
    Plaintext,
    /// TLS without client authentication, so every client is `ANONYMOUS`.
    Ssl,
    /// TLS with `ssl.client.auth=required`.
    MutualSsl,
    SaslPlaintext,
    SaslSsl,
}

impl Protocol {
    /// Returns the value for `security.protocol`.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Plaintext => "PLAINTEXT",
            Self::Ssl | Self::MutualSsl => "SSL",
            Self::SaslPlaintext => "SASL_PLAINTEXT",
            Self::SaslSsl => "SASL_SSL",
        }
    }

    #[must_use]
    pub fn has_tls(self) -> bool {
        matches!(self, Self::Ssl | Self::MutualSsl | Self::SaslSsl)
    }

    #[must_use]
    pub fn has_sasl(self) -> bool {
        matches!(self, Self::SaslPlaintext | Self::SaslSsl)
    }

    /// Returns whether clients can connect without authenticating.
    #[must_use]
    pub fn allows_anonymous(self) -> bool {
        matches!(self, Self::Plaintext | Self::Ssl)
    }
}

/// The security settings that clients need in order to connect.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClientSecurity {
    pub protocol: Protocol,
    /// The value of `sasl.mechanism` in the client files of the users who have a password.
    pub mechanism: &'static str,
    pub users: Vec<String>,
}

/// The security state that all ports share.
#[derive(Default)]
pub(crate) struct PortSecurity {
    pub protocol: Protocol,
    pub mechanisms: Vec<Mechanism>,
    pub credential_store: CredentialStore,
    pub authority: Option<CertificateAuthority>,
    directory: Option<ClientDirectory>,
    /// The password most recently written to each user's files.
    saved_passwords: BTreeMap<String, Option<Secret>>,
    /// The simulated time at which the token in each user's file was issued.
    tokens: BTreeMap<String, Instant>,
    /// The users whose clients have presented a token from the user's file.
    pub token_file_users: RefCell<BTreeSet<String>>,
}

impl PortSecurity {
    /// Generates passwords, issues certificates for `names`, and writes the client files.
    /// `mechanisms` is the value of [`MECHANISMS_KEY`].
    ///
    /// Returns an error if the directory is unusable or the settings conflict.
    pub fn new(
        options: &Protection,
        world: &World,
        (bootstrap, names): (&str, Vec<String>),
        mechanisms: Option<&str>,
    ) -> Result<Self, String> {
        let users = world
            .security()
            .into_iter()
            .flat_map(|security| &security.users)
            .filter(|user| user.can_authenticate());
        let saved_passwords: BTreeMap<String, Option<Secret>> =
            users.map(|user| (user.name.clone(), None)).collect();
        let has_certificate = saved_passwords
            .keys()
            .any(|user| world.validity_of(&Holder::User(user.clone())).is_some());
        let protocol = match (options.tls, saved_passwords.is_empty()) {
            (true, true) if options.client_certificates => {
                return Err("client certificates require at least one user".to_owned());
            }
            (false, true) => {
                return Err("password authentication requires at least one user".to_owned());
            }
            (true, true) => Protocol::Ssl,
            (true, false) if options.client_certificates || has_certificate => Protocol::MutualSsl,
            (true, false) => Protocol::SaslSsl,
            (false, false) => Protocol::SaslPlaintext,
        };
        let has_token = |user: &String| world.token_of(user).is_some();
        let mechanisms = Mechanism::enabled(mechanisms, saved_passwords.keys().any(has_token))?;
        for user in saved_passwords.keys() {
            let is_usable =
                |mechanism: &Mechanism| (*mechanism == Mechanism::OAuthBearer) == has_token(user);
            if has_token(user) && !protocol.has_sasl() {
                return Err(format!(
                    "user `{user}` has a `token-lifetime`, but tokens cannot be combined with \
                     client certificates"
                ));
            }
            if protocol.has_sasl() && !mechanisms.iter().any(is_usable) {
                let needed = if has_token(user) {
                    OAUTHBEARER
                } else {
                    "PLAIN or SCRAM, or a `token-lifetime`"
                };
                return Err(format!(
                    "{MECHANISMS_KEY} has no mechanism for user `{user}`, who needs {needed}"
                ));
            }
        }
        let mechanism = mechanisms.iter().copied().max().map_or("", Mechanism::name);
        let directory = ClientDirectory::open(
            &options.folder,
            ClientSecurity {
                protocol,
                mechanism,
                users: saved_passwords.keys().cloned().collect(),
            },
            bootstrap,
        )?;
        let credential_store = CredentialStore::default();
        for user in saved_passwords.keys().filter(|_| protocol.has_sasl()) {
            directory
                .read_password(user)?
                .into_iter()
                .for_each(|password| credential_store.set_password(user, Secret::FIRST, password));
        }
        let authority = protocol
            .has_tls()
            .then(|| CertificateAuthority::new(names, protocol == Protocol::MutualSsl, world))
            .transpose()?;
        if let Some(authority) = &authority {
            directory.write_ca_certificate(&authority.pem())?;
        }
        let mut security = Self {
            protocol,
            mechanisms,
            credential_store,
            authority,
            directory: Some(directory),
            saved_passwords,
            ..Self::default()
        };
        security.refresh_credentials(world, &mut std::iter::empty())?;
        Ok(security)
    }

    pub fn client_security(&self) -> ClientSecurity {
        self.directory
            .as_ref()
            .map(|directory| directory.client_security.clone())
            .unwrap_or_default()
    }

    /// Rewrites a user's credential files if the password, token or certificate has changed. Also
    /// updates the clocks that brokers use to validate certificates.
    pub fn refresh_credentials(
        &mut self,
        world: &World,
        brokers: &mut dyn Iterator<Item = BrokerId>,
    ) -> Result<(), String> {
        let Some(directory) = &self.directory else { return Ok(()) };
        if let Some(authority) = &mut self.authority {
            brokers.for_each(|broker| {
                authority.set_clock(broker, world.wall_time(Some(ProcessId::Broker(broker))));
            });
        }
        for (user, saved_password) in &mut self.saved_passwords {
            if let Some((issued, expires)) = world.token_of(user) {
                if self.tokens.insert(user.clone(), issued) != Some(issued) {
                    // Tokens are dated by the real clock (see `ClusterView::token_clock`).
                    let (start, lifetime) =
                        (crate::now().minus(world.now().since(issued)), expires.since(issued));
                    directory.write_token(
                        user,
                        &oauth::issue(user, start, start.plus(lifetime)),
                        lifetime,
                    )?;
                }
                continue;
            }
            match &mut self.authority {
                Some(authority) if self.protocol == Protocol::MutualSsl => {
                    if let Some(certificate) = authority.renew_user(user, world)? {
                        directory.write_certificate(user, &certificate)?;
                    }
                }
                _ => {
                    let secret = world.password_of(user);
                    if saved_password.replace(secret) != Some(secret) {
                        directory
                            .write_password(user, &self.credential_store.password(user, secret))?;
                    }
                }
            }
        }
        Ok(())
    }
}
