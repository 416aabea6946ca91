//! Starts serving a cluster by opening the brokers' ports and running the session in real time.

use tribunal_core::ids::{BrokerId, ProcessId};
use tribunal_core::live::Live;
use tribunal_core::live::external_clients::Gateway;
use tribunal_core::time::Timestamp;

use crate::limits::HostSettings;
use crate::security::{ClientSecurity, MECHANISMS_KEY, PortSecurity, Protection};
use crate::{AddressError, Advertised, Endpoints, Host, WakeHandle};

/// A cluster that clients can connect to.
#[derive(Clone, Debug)]
pub struct OpenCluster {
    pub caller: WakeHandle,
    pub endpoints: Endpoints,
    /// The value for `bootstrap.servers`.
    pub bootstrap: String,
}

/// The brokers' listen address and advertised addresses.
#[derive(Clone, Copy, Debug)]
#[doc(hidden)]
pub struct Listen<'a> {
    pub host: &'a str,
    /// The first broker's port. The other brokers use consecutive ports. A value of 0 gives each
    /// broker an arbitrary free port.
    pub port: u16,
    /// The addresses to advertise, or `None` to advertise the listen addresses.
    pub advertised: Option<&'a Advertised>,
}

impl<'a> Listen<'a> {
    /// Listens on `host`, starting at `port`, and advertises the same addresses.
    #[must_use]
    pub fn new(host: &'a str, port: u16) -> Self {
        Self { host, port, advertised: None }
    }
}

/// Like [`open_at`], but always advertises the listen addresses.
///
/// Returns an error if the address does not belong to this machine or a port is in use.
pub fn open(
    live: &mut Live,
    host: &str,
    port: u16,
    gateway: impl FnOnce(Host) -> Box<dyn Gateway>,
) -> Result<OpenCluster, AddressError> {
    open_at(live, Listen::new(host, port), gateway)
}

/// Opens the ports of a session's brokers. The `gateway` closure can wrap the [`Host`] in order to
/// observe client traffic.
///
/// Returns an error if the address does not belong to this machine, a port is in use, or too few
/// addresses are advertised.
#[doc(hidden)]
pub fn open_at(
    live: &mut Live,
    listen: Listen<'_>,
    gateway: impl FnOnce(Host) -> Box<dyn Gateway>,
) -> Result<OpenCluster, AddressError> {
    let (host, opened) = bind(live, listen)?;
    live.open(gateway(host));
    Ok(opened)
}

/// An error that occurs while opening ports that use TLS or SASL.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum OpenError {
    #[error(transparent)]
    Address(#[from] AddressError),
    #[error("{0}")]
    Security(String),
}

/// Like [`open_at`], but enables TLS, SASL or both if `security_options` is set.
///
/// In addition to the errors from [`open_at`], returns an error if the clients' credential files
/// cannot be written or the required users do not exist in the cluster.
#[doc(hidden)]
pub fn open_secured(
    live: &mut Live,
    listen: Listen<'_>,
    security_options: Option<&Protection>,
    gateway: impl FnOnce(Host) -> Box<dyn Gateway>,
) -> Result<(OpenCluster, ClientSecurity), OpenError> {
    // Bind the ports first. If the ports are in use, the existing credential files may belong to a
    // running cluster and must not be overwritten.
    let (mut host, opened) = bind(live, listen)?;
    let mechanisms = live.cluster_setting(MECHANISMS_KEY);
    let secure = |security_options| {
        PortSecurity::new(
            security_options,
            live.world(),
            (&opened.bootstrap, opened.endpoints.certificate_names()),
            mechanisms.as_deref(),
        )
    };
    let security =
        security_options.map(secure).transpose().map_err(OpenError::Security)?.unwrap_or_default();
    let client_security = security.client_security();
    host.enable_security(security);
    live.open(gateway(host));
    Ok((opened, client_security))
}

/// Like [`open`], but opens no port, because the only clients are instances in simulated time.
pub(crate) fn open_in_simulated_time(
    live: &mut Live,
    listen: Listen<'_>,
    gateway: impl FnOnce(Host) -> Box<dyn Gateway>,
) -> Result<OpenCluster, AddressError> {
    let (host, opened) = create_host(live, listen, true)?;
    live.open(gateway(host));
    Ok(opened)
}

fn bind(live: &Live, listen: Listen<'_>) -> Result<(Host, OpenCluster), AddressError> {
    create_host(live, listen, false)
}

pub(crate) fn create_host(
    live: &Live,
    listen: Listen<'_>,
    is_simulated: bool,
) -> Result<(Host, OpenCluster), AddressError> {
    let Listen { host, port, advertised } = listen;
    let brokers = live
        .servers()
        .filter_map(|(server, _)| if let ProcessId::Broker(id) = server { Some(id) } else { None });
    let brokers: Vec<BrokerId> = brokers.collect();
    let listeners = Endpoints::new(host, port, u16::try_from(brokers.len()).unwrap_or(u16::MAX))?
        .for_brokers(brokers.clone());
    let endpoints =
        if let Some(addresses) = advertised { listeners.advertise(addresses)? } else { listeners };
    let create = if is_simulated { Host::in_simulated_time } else { Host::open };
    let mut host = create(endpoints, brokers.iter().copied(), live.now())?;
    host.set_up(HostSettings::new(|key| live.cluster_setting(key)));
    let (wake_handle, endpoints) = (host.wake_handle(), host.endpoints().clone());
    let bootstrap = endpoints.bootstrap(brokers.into_iter());
    Ok((host, OpenCluster { caller: wake_handle, endpoints, bootstrap }))
}

/// Returns the wall-clock time. The brokers' clocks follow the wall clock, because brokers reject
/// records with timestamps far in the future.
#[must_use]
#[allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "a served cluster's clocks must match its clients' clocks"
)]
pub fn now() -> Timestamp {
    let since_epoch =
        std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).unwrap_or_default();
    Timestamp(i64::try_from(since_epoch.as_millis()).unwrap_or(i64::MAX))
}
