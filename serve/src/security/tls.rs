//! Issues certificates with `rcgen` and runs TLS on a socket with `rustls`.
//!
//! An external client validates a broker's certificate against the real clock, and a broker
//! validates a client's certificate against its simulated clock. The CA's private key is never
//! written to disk, so only this module can issue valid certificates.

use std::io::{self, IoSlice, Read as _, Write as _};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use crate::socket::Socket;
use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DnType, ExtendedKeyUsagePurpose, IsCa,
    KeyPair, KeyUsagePurpose,
};
use rustls::pki_types::{CertificateDer, PrivatePkcs8KeyDer, UnixTime};
use rustls::server::{NoServerSessionStorage, WebPkiClientVerifier};
use rustls::time_provider::TimeProvider;
use rustls::{RootCertStore, ServerConfig, ServerConnection};
use tribunal_core::ids::{BrokerId, ProcessId};
use tribunal_core::scenario::{Holder, Validity};
use tribunal_core::sim::world::World;
use tribunal_core::sorted::SortedMap;
use tribunal_core::time::Timestamp;

/// A certificate's validity period in simulated time, or `None` if the scenario does not specify
/// one.
type ValidityPeriod = Option<(Timestamp, Timestamp)>;

/// A user's certificate and private key in PEM format.
pub(super) struct UserCertificate {
    pub certificate: String,
    pub key: String,
}

/// A broker's wall-clock time, in seconds since the Unix epoch.
#[derive(Debug, Default)]
struct BrokerClock(AtomicU64);

impl TimeProvider for BrokerClock {
    fn current_time(&self) -> Option<UnixTime> {
        Some(UnixTime::since_unix_epoch(std::time::Duration::from_secs(
            self.0.load(Ordering::Relaxed),
        )))
    }
}

/// The certificate authority that signs broker and user certificates.
pub(crate) struct CertificateAuthority {
    issuer: CertifiedIssuer<'static, KeyPair>,
    /// The host names and addresses that clients use to reach the brokers.
    names: Vec<String>,
    needs_client_certificates: bool,
    /// The offset of real time from simulated time, in milliseconds.
    clock_offset_ms: i64,
    clocks: SortedMap<BrokerId, Arc<BrokerClock>>,
    brokers: SortedMap<BrokerId, (ValidityPeriod, Arc<ServerConfig>)>,
    users: SortedMap<String, ValidityPeriod>,
    /// All user certificates issued so far and their usernames, including certificates that have
    /// been replaced.
    issued: Vec<(CertificateDer<'static>, String)>,
}

fn tls_error(error: impl std::fmt::Display) -> String {
    format!("cannot create a certificate: {error}")
}

fn certificate_params(name: &str, alt_names: Vec<String>) -> Result<CertificateParams, String> {
    let mut params = CertificateParams::new(alt_names).map_err(tls_error)?;
    params.distinguished_name = rcgen::DistinguishedName::new();
    params.distinguished_name.push(DnType::CommonName, name);
    Ok(params)
}

impl CertificateAuthority {
    pub fn new(
        names: Vec<String>,
        needs_client_certificates: bool,
        world: &World,
    ) -> Result<Self, String> {
        let mut params = certificate_params("Tribunal test authority", Vec::new())?;
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        let issuer = CertifiedIssuer::self_signed(params, KeyPair::generate().map_err(tls_error)?)
            .map_err(tls_error)?;
        // Detect invalid host names now rather than when the first client connects.
        certificate_params("broker", names.clone())?;
        let clock_offset_ms = crate::now().0 - world.wall_time(None).0;
        let (clocks, brokers, users) = Default::default();
        Ok(Self {
            issuer,
            names,
            needs_client_certificates,
            clock_offset_ms,
            clocks,
            brokers,
            users,
            issued: Vec::new(),
        })
    }

    pub fn pem(&self) -> String {
        self.issuer.pem()
    }

    fn seconds(&self, at: Timestamp) -> u64 {
        u64::try_from(at.0.saturating_add(self.clock_offset_ms) / 1_000).unwrap_or(0)
    }

    pub fn set_clock(&mut self, broker: BrokerId, now: Timestamp) {
        let seconds = self.seconds(now);
        self.clocks.entry(broker).or_default().0.store(seconds, Ordering::Relaxed);
    }

    fn issue(
        &self,
        mut params: CertificateParams,
        validity: ValidityPeriod,
        purpose: ExtendedKeyUsagePurpose,
    ) -> Result<(rcgen::Certificate, KeyPair), String> {
        let (now, year_ms) = (crate::now().0, Validity::DEFAULT_US / 1_000);
        let (from, until) =
            validity.unwrap_or((Timestamp(now - year_ms), Timestamp(now + year_ms)));
        let date = |at| {
            rcgen::date_time_ymd(1970, 1, 1) + std::time::Duration::from_secs(self.seconds(at))
        };
        (params.not_before, params.not_after) = (date(from), date(until));
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages = vec![purpose];
        // Since version 3.13, Python rejects certificates that lack this extension.
        params.use_authority_key_identifier_extension = true;
        let key = KeyPair::generate().map_err(tls_error)?;
        Ok((params.signed_by(&key, &self.issuer).map_err(tls_error)?, key))
    }

    /// Issues a certificate if the user has none yet or if the user's simulated certificate has
    /// changed.
    pub(super) fn renew_user(
        &mut self,
        user: &str,
        world: &World,
    ) -> Result<Option<UserCertificate>, String> {
        let validity = world.validity_of(&Holder::User(user.to_owned()));
        if self.users.get(user) == Some(&validity) {
            return Ok(None);
        }
        self.users.insert(user.to_owned(), validity);
        let (certificate, key) = self.issue(
            certificate_params(user, Vec::new())?,
            validity,
            ExtendedKeyUsagePurpose::ClientAuth,
        )?;
        self.issued.push((certificate.der().clone(), user.to_owned()));
        Ok(Some(UserCertificate { certificate: certificate.pem(), key: key.serialize_pem() }))
    }

    /// Starts TLS on a new connection, using the broker's current certificate.
    pub fn accept(&mut self, broker: BrokerId, world: &World) -> Result<Tls, String> {
        let validity = world.validity_of(&Holder::Server(ProcessId::Broker(broker)));
        let config = match self.brokers.get(&broker) {
            Some((cached, config)) if *cached == validity => Arc::clone(config),
            _ => Arc::new(self.config(broker, validity)?),
        };
        self.brokers.insert(broker, (validity, Arc::clone(&config)));
        ServerConnection::new(config).map(|connection| Tls(Box::new(connection))).map_err(tls_error)
    }

    fn config(
        &mut self,
        broker: BrokerId,
        validity: ValidityPeriod,
    ) -> Result<ServerConfig, String> {
        let (certificate, key) = self.issue(
            certificate_params(&broker.to_string(), self.names.clone())?,
            validity,
            ExtendedKeyUsagePurpose::ServerAuth,
        )?;
        #[allow(
            deprecated,
            reason = "ring lacks post-quantum key exchange, but it builds without a C++ toolchain"
        )]
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let verifier = if self.needs_client_certificates {
            let mut roots = RootCertStore::empty();
            roots.add(self.issuer.der().clone()).map_err(tls_error)?;
            WebPkiClientVerifier::builder_with_provider(Arc::new(roots), Arc::clone(&provider))
                .build()
                .map_err(tls_error)?
        } else {
            WebPkiClientVerifier::no_client_auth()
        };
        let clock = Arc::clone(self.clocks.entry(broker).or_default());
        let builder = ServerConfig::builder_with_details(provider, clock)
            .with_safe_default_protocol_versions()
            .map_err(tls_error)?;
        let key = PrivatePkcs8KeyDer::from(key.serialize_der()).into();
        let mut config = builder
            .with_client_cert_verifier(verifier)
            .with_single_cert(vec![certificate.der().clone()], key)
            .map_err(tls_error)?;
        // Disable session resumption, because a resumed session skips certificate validation and
        // would hide an expired certificate.
        (config.session_storage, config.send_tls13_tickets) =
            (Arc::new(NoServerSessionStorage {}), 0);
        Ok(config)
    }

    /// Returns the common name in the client's certificate. Kafka needs
    /// `ssl.principal.mapping.rules=RULE:^CN=(.*)$/$1/` to use the common name as the principal.
    pub fn peer_user(&self, tls: &Tls) -> Option<&str> {
        let presented = tls.0.peer_certificates()?.first()?;
        self.issued
            .iter()
            .find(|(certificate, _)| certificate == presented)
            .map(|(_, user)| user.as_str())
    }
}

/// A TLS session on a non-blocking socket.
pub(crate) struct Tls(Box<ServerConnection>);

impl Tls {
    /// Reads decrypted data from the socket. The returned error may be a TLS error, which
    /// [`explain`] can describe.
    pub fn read(&mut self, socket: &mut Socket, buffer: &mut [u8]) -> io::Result<usize> {
        loop {
            match self.0.reader().read(buffer) {
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                result => return result,
            }
            self.0.read_tls(socket)?;
            let processed = self.0.process_new_packets();
            // Send the rest of the handshake, or the alert that explains why the handshake failed.
            let flushed = self.flush(socket);
            processed.map_err(io::Error::other)?;
            flushed.or_else(|error| {
                if error.kind() == io::ErrorKind::WouldBlock { Ok(()) } else { Err(error) }
            })?;
        }
    }

    /// Flushes buffered data to the socket, then writes as much of `parts` as fits in the TLS
    /// buffer.
    pub fn write(&mut self, socket: &mut Socket, parts: &[IoSlice<'_>]) -> io::Result<usize> {
        self.flush(socket)?;
        self.0.writer().write_vectored(parts)
    }

    pub fn flush(&mut self, socket: &mut Socket) -> io::Result<()> {
        while self.0.wants_write() {
            self.0.write_tls(socket)?;
        }
        Ok(())
    }

    pub fn close(&mut self, socket: &mut Socket) {
        self.0.send_close_notify();
        // Ignore write errors, because the socket is about to be closed.
        let _ = self.flush(socket);
    }
}

/// Describes a failed TLS handshake for the user. Returns `None` for a socket error.
pub(crate) fn explain(error: &io::Error) -> Option<String> {
    use rustls::{AlertDescription as Alert, CertificateError as Wrong, Error};
    Some(match error.get_ref()?.downcast_ref::<Error>()? {
        Error::InvalidMessage(_) => {
            "connected to a TLS port without TLS: check security.protocol".to_owned()
        }
        Error::NoCertificatesPresented => {
            "presented no certificate, but the brokers require one".to_owned()
        }
        Error::InvalidCertificate(Wrong::Expired | Wrong::ExpiredContext { .. }) => {
            "presented a certificate that has expired according to the broker's clock".to_owned()
        }
        Error::InvalidCertificate(Wrong::NotValidYet | Wrong::NotValidYetContext { .. }) => {
            "presented a certificate that is not yet valid according to the broker's clock"
                .to_owned()
        }
        Error::InvalidCertificate(_) => "presented a certificate that this cluster did not issue \
                                         (certificates are regenerated at every start)"
            .to_owned(),
        Error::AlertReceived(Alert::CertificateExpired) => {
            "rejected the broker's certificate because it has expired".to_owned()
        }
        Error::AlertReceived(alert) => {
            format!(
                "rejected the broker's certificate ({alert:?}): check that the certificate is \
                 valid and that ca.pem was written when this cluster last started"
            )
        }
        other => format!("failed with a TLS error: {other}"),
    })
}
