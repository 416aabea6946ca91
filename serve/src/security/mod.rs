//! Passwords and certificates for real clients. The simulated cluster decides who may do what; here is what it has no bytes for.
//!
//! * `sasl`: the login of a connection. `scram`: its arithmetic. `vault`: what the numbers of passwords stand for.
//! * `tls`: certificates, and TLS on a socket. `files`: what clients need, in a folder. [`refusals`]: who was refused.
//!
//! Invariant: a password leaves this module only into its own files, which only their owner can read.

mod files;
pub mod refusals;
pub(crate) mod sasl;
pub(crate) mod scram;
pub(crate) mod tls;
pub(crate) mod vault;

use std::collections::BTreeMap;
use std::path::PathBuf;

use tribunal::ids::{BrokerId, ProcessId};
use tribunal::scenario::Holder;
use tribunal::security::Secret;
use tribunal::sim::world::World;

use files::ClientFolder;
pub use files::UserFiles;
use sasl::Mechanism;
use tls::Authority;
use vault::Vault;

/// The key of a broker that names the mechanisms of SASL.
pub const MECHANISMS_KEY: &str = "sasl.enabled.mechanisms";

/// How the ports of a served cluster are protected.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Protection {
    /// Where the files for clients are written. A file `USER.password` that is there gives that user its password.
    pub folder: PathBuf,
    pub tls: bool,
    /// With `tls`: clients show certificates instead of passwords. So they do if the scenario has a certificate of a user.
    pub client_certificates: bool,
}

/// Kafka's `security.protocol`, and how clients say who they are.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Protocol {
    #[default]
    Plaintext,
    /// Clients are `ANONYMOUS`.
    Ssl,
    /// With `ssl.client.auth=required`.
    MutualSsl,
    SaslPlaintext,
    SaslSsl,
}

impl Protocol {
    /// The value of `security.protocol`.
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

    /// Whether clients need not say who they are.
    #[must_use]
    pub fn is_open_to_all(self) -> bool {
        matches!(self, Self::Plaintext | Self::Ssl)
    }
}

/// What clients have to know about the ports.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Protected {
    pub protocol: Protocol,
    /// The value of `sasl.mechanism` in the files for clients.
    pub mechanism: &'static str,
    pub users: Vec<String>,
}

/// The security of all ports.
#[derive(Default)]
pub(crate) struct PortSecurity {
    pub protocol: Protocol,
    pub mechanisms: Vec<Mechanism>,
    pub vault: Vault,
    pub authority: Option<Authority>,
    folder: Option<ClientFolder>,
    /// The password in the files of each user.
    written: BTreeMap<String, Option<Secret>>,
}

impl PortSecurity {
    /// Draws passwords, makes certificates for `names`, and writes the files for clients. `mechanisms`: [`MECHANISMS_KEY`].
    ///
    /// Errors: the folder cannot be used, or the settings contradict each other.
    pub fn new(
        protection: &Protection,
        world: &World,
        (bootstrap, names): (&str, Vec<String>),
        mechanisms: Option<&str>,
    ) -> Result<Self, String> {
        let users = world.security().into_iter().flat_map(|security| &security.users).filter(|user| user.can_log_in());
        let written: BTreeMap<String, Option<Secret>> = users.map(|user| (user.name.clone(), None)).collect();
        let has_certificate = written.keys().any(|user| world.validity_of(&Holder::User(user.clone())).is_some());
        let protocol = match (protection.tls, written.is_empty()) {
            (true, true) if protection.client_certificates => return Err("certificates for clients need users".to_owned()),
            (false, true) => return Err("passwords need users".to_owned()),
            (true, true) => Protocol::Ssl,
            (true, false) if protection.client_certificates || has_certificate => Protocol::MutualSsl,
            (true, false) => Protocol::SaslSsl,
            (false, false) => Protocol::SaslPlaintext,
        };
        let mechanisms = Mechanism::enabled(mechanisms)?;
        let mechanism = mechanisms.iter().copied().max().map_or("", Mechanism::name);
        let folder = ClientFolder::open(
            &protection.folder,
            Protected { protocol, mechanism, users: written.keys().cloned().collect() },
            bootstrap,
        )?;
        let vault = Vault::default();
        for user in written.keys().filter(|_| protocol.has_sasl()) {
            folder.password_of(user)?.into_iter().for_each(|password| vault.choose(user, Secret::FIRST, password));
        }
        let authority = protocol.has_tls().then(|| Authority::new(names, protocol == Protocol::MutualSsl, world)).transpose()?;
        if let Some(authority) = &authority {
            folder.write_authority(&authority.pem())?;
        }
        let mut security = Self { protocol, mechanisms, vault, authority, folder: Some(folder), written };
        security.follow(world, &mut std::iter::empty())?;
        Ok(security)
    }

    pub fn protected(&self) -> Protected {
        self.folder.as_ref().map(|folder| folder.protected.clone()).unwrap_or_default()
    }

    /// Hands out the passwords and certificates that faults have changed, and sets the clocks by which brokers judge certificates.
    pub fn follow(&mut self, world: &World, brokers: &mut dyn Iterator<Item = BrokerId>) -> Result<(), String> {
        let Some(folder) = &self.folder else { return Ok(()) };
        if let Some(authority) = &mut self.authority {
            brokers.for_each(|broker| authority.set_clock(broker, world.wall_of(Some(ProcessId::Broker(broker)))));
        }
        for (user, written) in &mut self.written {
            match &mut self.authority {
                Some(authority) if self.protocol == Protocol::MutualSsl => {
                    if let Some(certificate) = authority.renew_user(user, world)? {
                        folder.write_certificate(user, &certificate)?;
                    }
                }
                _ => {
                    let secret = world.password_of(user);
                    if written.replace(secret) != Some(secret) {
                        folder.write_password(user, &self.vault.password(user, secret))?;
                    }
                }
            }
        }
        Ok(())
    }
}
