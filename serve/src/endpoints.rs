//! The brokers' listen addresses and advertised addresses.

use std::net::{IpAddr, SocketAddr, ToSocketAddrs as _};
use std::str::FromStr;

use thiserror::Error;
use tribunal_core::ids::BrokerId;

/// An error that occurs while assigning addresses to the brokers.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum AddressError {
    #[error("`{host}` is not an address of this machine: {why}")]
    Unresolved { host: String, why: String },
    #[error(
        "cannot assign ports to {brokers} brokers starting at port {port}, because the highest \
         valid port is 65535"
    )]
    TooFewPorts { port: u16, brokers: u16 },
    #[error(
        "got {given} addresses for {brokers} brokers: specify either the first broker's address \
         or one address per broker"
    )]
    OtherCount { given: usize, brokers: u16 },
    #[error("port {address} cannot be opened: {why}")]
    Taken { address: SocketAddr, why: String },
}

/// The addresses to advertise to clients instead of the listen addresses, for use behind a proxy or
/// a container's port mapping.
///
/// The text form is either a single address or a comma-separated list with one address per broker.
/// A single address belongs to the first broker, and the other brokers use consecutive ports.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Advertised(Vec<(String, u16)>);

impl FromStr for Advertised {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let address = |item: &str| {
            let (host, port) = item.trim().rsplit_once(':')?;
            let port = port.parse().ok().filter(|port| *port > 0)?;
            (!host.is_empty() && !host.contains(char::is_whitespace))
                .then(|| (host.to_owned(), port))
        };
        let parse = |item: &str| {
            address(item).ok_or_else(|| {
                format!(
                    "invalid address `{item}`: expected a host and port, such as localhost:9092"
                )
            })
        };
        text.split(',').map(parse).collect::<Result<_, _>>().map(Self)
    }
}

impl std::fmt::Display for Advertised {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(
            &self
                .0
                .iter()
                .map(|(host, port)| format!("{host}:{port}"))
                .collect::<Vec<_>>()
                .join(","),
        )
    }
}

/// The address that all brokers listen on, and one port per broker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Endpoints {
    /// The host name as the user specified it, which is advertised to clients.
    host: String,
    ip: IpAddr,
    /// The broker IDs in ascending order.
    brokers: Vec<BrokerId>,
    /// The ports in broker ID order. A value of 0 selects any free port and is replaced by the
    /// actual port once the broker is listening.
    ports: Vec<u16>,
    /// The advertised addresses in broker ID order. If the list is empty, the listen addresses are
    /// advertised.
    advertised: Vec<(String, u16)>,
}

impl Endpoints {
    /// Assigns consecutive ports starting at `first_port`. If `first_port` is 0, each broker gets
    /// an arbitrary free port.
    ///
    /// Returns an error if the host name cannot be resolved or the ports would exceed 65535.
    pub fn new(host: &str, first_port: u16, brokers: u16) -> Result<Self, AddressError> {
        if first_port.checked_add(brokers.saturating_sub(1)).is_none() {
            return Err(AddressError::TooFewPorts { port: first_port, brokers });
        }
        let unresolved =
            |reason: String| AddressError::Unresolved { host: host.to_owned(), why: reason };
        let mut found = (host, first_port)
            .to_socket_addrs()
            .map_err(|reason| unresolved(reason.to_string()))?;
        let ip = found
            .next()
            .ok_or_else(|| unresolved("the name does not resolve to any address".to_owned()))?
            .ip();
        let ports = (0..brokers)
            .map(|index| if first_port == 0 { 0 } else { first_port + index })
            .collect();
        Ok(Self {
            host: host.to_owned(),
            ip,
            brokers: (1..=brokers).map(BrokerId).collect(),
            ports,
            advertised: Vec::new(),
        })
    }

    /// Sets the ID of the broker that gets the first port and the first advertised address. The
    /// default is 1.
    #[must_use]
    pub fn starting_at(self, first_broker: BrokerId) -> Self {
        let brokers = (first_broker.0..=u16::MAX).take(self.ports.len()).map(BrokerId).collect();
        self.for_brokers(brokers)
    }

    /// Sets the IDs of the brokers that get the ports and the advertised addresses, in that order.
    pub(crate) fn for_brokers(self, brokers: Vec<BrokerId>) -> Self {
        Self { brokers, ..self }
    }

    /// Returns the address that the first broker listens on.
    pub(crate) fn first_listener(&self) -> SocketAddr {
        self.listener(self.brokers.first().copied().unwrap_or_default())
    }

    /// Sets the advertised addresses.
    ///
    /// Returns an error if the list has neither a single address nor one address per broker, or if
    /// a port would exceed 65535.
    pub fn advertise(mut self, Advertised(advertised): &Advertised) -> Result<Self, AddressError> {
        let brokers = u16::try_from(self.ports.len()).unwrap_or(u16::MAX);
        self.advertised = match advertised.as_slice() {
            [(host, port)] => {
                if port.checked_add(brokers.saturating_sub(1)).is_none() {
                    return Err(AddressError::TooFewPorts { port: *port, brokers });
                }
                (0..brokers).map(|index| (host.clone(), port + index)).collect()
            }
            addresses if addresses.len() == self.ports.len() => addresses.to_vec(),
            addresses => return Err(AddressError::OtherCount { given: addresses.len(), brokers }),
        };
        Ok(self)
    }

    /// Stores the port that a broker is listening on.
    pub(crate) fn set_port(&mut self, broker: BrokerId, port: u16) {
        if let Some(slot) = self.index_of(broker).and_then(|index| self.ports.get_mut(index)) {
            *slot = port;
        }
    }

    /// Returns whether other machines can connect to the brokers.
    #[must_use]
    pub fn is_public(&self) -> bool {
        !self.ip.is_loopback()
    }

    /// Returns the address that a broker listens on.
    #[must_use]
    pub fn listener(&self, broker: BrokerId) -> SocketAddr {
        SocketAddr::new(self.ip, self.port(broker))
    }

    /// Returns a `bootstrap.servers` value that lists the given brokers.
    #[must_use]
    pub fn bootstrap(&self, brokers: impl Iterator<Item = BrokerId>) -> String {
        let display_host = if self.ip.is_unspecified() { "localhost" } else { &self.host };
        let addresses = brokers.map(|broker| match self.advertised_override(broker) {
            Some((host, port)) => format!("{host}:{port}"),
            None if display_host.contains(':') => format!("[{display_host}]:{}", self.port(broker)),
            None => format!("{display_host}:{}", self.port(broker)),
        });
        let addresses: Vec<String> = addresses.collect();
        addresses.join(",")
    }

    /// Returns the host names and addresses that the brokers' certificates must cover.
    pub(crate) fn certificate_names(&self) -> Vec<String> {
        let local_names = ["localhost", "127.0.0.1", "::1", &self.host]
            .into_iter()
            .filter(|name| !name.parse().is_ok_and(|ip: IpAddr| ip.is_unspecified()));
        let advertised = self.advertised.iter().map(|(host, _)| host.trim_matches(['[', ']']));
        let names: std::collections::BTreeSet<&str> = local_names.chain(advertised).collect();
        names.into_iter().map(str::to_owned).collect()
    }

    /// Returns the address to advertise to a client. `local` is the address that the client
    /// connected to. If the brokers listen on all interfaces, `local` is advertised, because it is
    /// the only address that the client is known to reach.
    pub(crate) fn advertised(&self, broker: BrokerId, local: IpAddr) -> (String, u16) {
        let default_host = || {
            if self.ip.is_unspecified() {
                local.to_canonical().to_string()
            } else {
                self.host.clone()
            }
        };
        self.advertised_override(broker)
            .cloned()
            .unwrap_or_else(|| (default_host(), self.port(broker)))
    }

    fn index_of(&self, broker: BrokerId) -> Option<usize> {
        self.brokers.binary_search(&broker).ok()
    }

    fn advertised_override(&self, broker: BrokerId) -> Option<&(String, u16)> {
        self.advertised.get(self.index_of(broker)?)
    }

    pub(crate) fn port(&self, broker: BrokerId) -> u16 {
        self.index_of(broker).and_then(|index| self.ports.get(index)).copied().unwrap_or(0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn assigns_one_port_per_broker() {
        let endpoints = Endpoints::new("127.0.0.1", 9092, 3).expect("the address is valid");
        assert_eq!(
            endpoints.bootstrap((1..=3).map(BrokerId)),
            "127.0.0.1:9092,127.0.0.1:9093,127.0.0.1:9094"
        );
        assert!(!endpoints.is_public());
        assert_eq!(
            Endpoints::new("127.0.0.1", 65_534, 3),
            Err(AddressError::TooFewPorts { port: 65_534, brokers: 3 })
        );
    }

    #[test]
    fn broker_0_gets_first_port_and_address() {
        let endpoints = Endpoints::new("127.0.0.1", 9092, 2)
            .expect("the address is valid")
            .starting_at(BrokerId(0));
        assert_eq!(endpoints.bootstrap((0..2).map(BrokerId)), "127.0.0.1:9092,127.0.0.1:9093");
        let endpoints = endpoints
            .advertise(&"a:1,b:2".parse().expect("the list is valid"))
            .expect("each broker has an address");
        assert_eq!(endpoints.bootstrap((0..2).map(BrokerId)), "a:1,b:2");
    }

    #[test]
    fn wildcard_listener_advertises_local_address() {
        let endpoints = Endpoints::new("0.0.0.0", 9092, 1).expect("the address is valid");
        assert!(endpoints.is_public());
        let local = "::ffff:10.0.0.7".parse().expect("the address is valid");
        assert_eq!(endpoints.advertised(BrokerId(1), local), ("10.0.0.7".to_owned(), 9092));
    }

    #[test]
    fn advertises_proxy_addresses() {
        let with_advertised = |advertised: &str| {
            let endpoints = Endpoints::new("127.0.0.1", 9092, 3).expect("the address is valid");
            endpoints.advertise(&advertised.parse()?).map_err(|error| error.to_string())
        };
        let bootstrap = |advertised: &str| {
            with_advertised(advertised).map(|endpoints| endpoints.bootstrap((1..=3).map(BrokerId)))
        };
        assert_eq!(bootstrap("proxy:19000").as_deref(), Ok("proxy:19000,proxy:19001,proxy:19002"));
        assert_eq!(bootstrap("a:1,b:2,a:3").as_deref(), Ok("a:1,b:2,a:3"));
        assert!(bootstrap("a:1,b:2").is_err_and(|reason| reason.contains("2 addresses")));
        assert!(bootstrap("a").is_err_and(|reason| reason.contains("localhost:9092")));
        let endpoints = with_advertised("proxy:19000").expect("the address is valid");
        assert_eq!(
            endpoints.advertised(BrokerId(2), "127.0.0.1".parse().expect("the address is valid")),
            ("proxy".to_owned(), 19001)
        );
    }
}
