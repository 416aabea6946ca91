//! The beginning of a served cluster: its brokers listen, and the session runs by the clock of the wall.

use tribunal::ids::{BrokerId, ProcessId};
use tribunal::live::Live;
use tribunal::live::outside::Gate;
use tribunal::time::Timestamp;

use crate::limits::HostSettings;
use crate::security::{MECHANISMS_KEY, PortSecurity, Protected, Protection};
use crate::{AddressError, Advertised, Caller, Endpoints, Host};

/// A cluster that clients can connect to.
#[derive(Clone, Debug)]
pub struct Opened {
    pub caller: Caller,
    pub endpoints: Endpoints,
    /// The value for `bootstrap.servers`.
    pub bootstrap: String,
}

/// Where the brokers listen, and what clients are told.
#[derive(Clone, Copy, Debug)]
pub struct Listen<'a> {
    pub host: &'a str,
    /// That of the first broker; the others have the next ones. With 0 each has any free one.
    pub port: u16,
    /// `None`: the addresses on which they listen.
    pub advertised: Option<&'a Advertised>,
}

/// As [`open_at`], and clients are told where the brokers listen.
///
/// Errors: the address is not one of this machine, or a port is taken.
pub fn open(live: &mut Live, host: &str, port: u16, gate: impl FnOnce(Host) -> Box<dyn Gate>) -> Result<Opened, AddressError> {
    open_at(live, Listen { host, port, advertised: None }, gate)
}

/// Lets the brokers of a session listen. `gate` may watch what passes through the host.
///
/// Errors: the address is not one of this machine, a port is taken, or the advertised addresses are too few.
pub fn open_at(live: &mut Live, listen: Listen<'_>, gate: impl FnOnce(Host) -> Box<dyn Gate>) -> Result<Opened, AddressError> {
    let (host, opened) = bind(live, listen)?;
    live.open(gate(host));
    Ok(opened)
}

/// Why protected ports cannot be opened.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum OpenError {
    #[error(transparent)]
    Address(#[from] AddressError),
    #[error("{0}")]
    Security(String),
}

/// As [`open_at`], with TLS, SASL or both; without `protection` it is the same.
///
/// Errors: those of [`open_at`]; the files for clients cannot be written, or the cluster has no users for them.
pub fn open_protected(
    live: &mut Live,
    listen: Listen<'_>,
    protection: Option<&Protection>,
    gate: impl FnOnce(Host) -> Box<dyn Gate>,
) -> Result<(Opened, Protected), OpenError> {
    // The ports first: if they are taken, the files may be those of a cluster that runs.
    let (mut host, opened) = bind(live, listen)?;
    let mechanisms = live.cluster_setting(MECHANISMS_KEY);
    let secure = |protection| {
        PortSecurity::new(protection, live.world(), (&opened.bootstrap, opened.endpoints.names()), mechanisms.as_deref())
    };
    let security = protection.map(secure).transpose().map_err(OpenError::Security)?.unwrap_or_default();
    let protected = security.protected();
    host.protect(security);
    live.open(gate(host));
    Ok((opened, protected))
}

fn bind(live: &Live, Listen { host, port, advertised }: Listen<'_>) -> Result<(Host, Opened), AddressError> {
    let brokers = live.servers().filter_map(|(server, _)| if let ProcessId::Broker(id) = server { Some(id) } else { None });
    let brokers: Vec<BrokerId> = brokers.collect();
    let count = brokers.iter().map(|broker| broker.0).max().unwrap_or(0);
    let own = Endpoints::new(host, port, count)?;
    let endpoints = if let Some(told) = advertised { own.advertise(told)? } else { own };
    let mut host = Host::open(endpoints, brokers.iter().copied(), live.now())?;
    host.set_up(HostSettings::new(|key| live.cluster_setting(key)));
    let (caller, endpoints) = (host.caller(), host.endpoints().clone());
    let bootstrap = endpoints.bootstrap(brokers.into_iter());
    Ok((host, Opened { caller, endpoints, bootstrap }))
}

/// The clock of the wall. Brokers refuse records whose time is far ahead of theirs, so theirs follow it.
#[must_use]
#[allow(clippy::disallowed_types, clippy::disallowed_methods, reason = "the clocks of a served cluster follow the clients'")]
pub fn now() -> Timestamp {
    let since_1970 = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).unwrap_or_default();
    Timestamp(i64::try_from(since_1970.as_millis()).unwrap_or(i64::MAX))
}
