//! The addresses of the brokers: on which they listen, and which clients are told.

use std::net::{IpAddr, SocketAddr, ToSocketAddrs as _};
use std::str::FromStr;

use thiserror::Error;
use tribunal::ids::BrokerId;

/// Why the brokers cannot have their addresses.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum AddressError {
    #[error("`{host}` is no address of this machine: {why}")]
    Unresolved { host: String, why: String },
    #[error("{brokers} brokers from port {port} on would need ports above 65535")]
    TooFewPorts { port: u16, brokers: u16 },
    #[error("{given} addresses cannot be those of {brokers} brokers: give the first one's, or one for each")]
    OtherCount { given: usize, brokers: u16 },
    #[error("the port {address} cannot be opened: {why}")]
    Taken { address: SocketAddr, why: String },
}

/// The addresses that clients are told instead of those on which the brokers listen, as behind a proxy or the port mapping of a container:
/// that of the first broker, whose port the others' follow, or one for each, with commas.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Advertised(Vec<(String, u16)>);

impl FromStr for Advertised {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let address = |item: &str| {
            let (host, port) = item.trim().rsplit_once(':')?;
            let port = port.parse().ok().filter(|port| *port > 0)?;
            (!host.is_empty() && !host.contains(char::is_whitespace)).then(|| (host.to_owned(), port))
        };
        let read = |item: &str| address(item).ok_or_else(|| format!("`{item}` is no address such as localhost:9092"));
        text.split(',').map(read).collect::<Result<_, _>>().map(Self)
    }
}

/// One address, and a port for each broker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Endpoints {
    /// As it was given; clients are told this.
    host: String,
    ip: IpAddr,
    /// By broker id, from 1. A port of 0 is any free one, which is known when the broker listens.
    ports: Vec<u16>,
    /// What clients are told, by broker id, from 1; empty for the addresses on which the brokers listen.
    told: Vec<(String, u16)>,
}

impl Endpoints {
    /// The brokers have the ports from `first_port` on; with 0 each has any free one. Errors: the name is not resolved, or there are too
    /// few ports.
    pub fn new(host: &str, first_port: u16, brokers: u16) -> Result<Self, AddressError> {
        if first_port.checked_add(brokers.saturating_sub(1)).is_none() {
            return Err(AddressError::TooFewPorts { port: first_port, brokers });
        }
        let unresolved = |why: String| AddressError::Unresolved { host: host.to_owned(), why };
        let mut found = (host, first_port).to_socket_addrs().map_err(|why| unresolved(why.to_string()))?;
        let ip = found.next().ok_or_else(|| unresolved("the name has no address".to_owned()))?.ip();
        let ports = (0..brokers).map(|index| if first_port == 0 { 0 } else { first_port + index }).collect();
        Ok(Self { host: host.to_owned(), ip, ports, told: Vec::new() })
    }

    /// Lets clients be told other addresses. Errors: there are neither one nor as many as brokers, or they need ports above 65535.
    pub fn advertise(mut self, Advertised(told): &Advertised) -> Result<Self, AddressError> {
        let brokers = u16::try_from(self.ports.len()).unwrap_or(u16::MAX);
        self.told = match told.as_slice() {
            [(host, port)] => {
                if port.checked_add(brokers.saturating_sub(1)).is_none() {
                    return Err(AddressError::TooFewPorts { port: *port, brokers });
                }
                (0..brokers).map(|index| (host.clone(), port + index)).collect()
            }
            all if all.len() == self.ports.len() => all.to_vec(),
            all => return Err(AddressError::OtherCount { given: all.len(), brokers }),
        };
        Ok(self)
    }

    /// A broker listens at this port.
    pub(crate) fn set_port(&mut self, broker: BrokerId, port: u16) {
        if let Some(known) = usize::from(broker.0).checked_sub(1).and_then(|index| self.ports.get_mut(index)) {
            *known = port;
        }
    }

    /// Whether other machines can connect.
    #[must_use]
    pub fn is_public(&self) -> bool {
        !self.ip.is_loopback()
    }

    /// On which address a broker listens.
    #[must_use]
    pub fn listener(&self, broker: BrokerId) -> SocketAddr {
        SocketAddr::new(self.ip, self.port(broker))
    }

    /// `bootstrap.servers` for all brokers.
    #[must_use]
    pub fn bootstrap(&self, brokers: impl Iterator<Item = BrokerId>) -> String {
        let shown = if self.ip.is_unspecified() { "localhost" } else { &self.host };
        let all = brokers.map(|broker| match self.told_of(broker) {
            Some((host, port)) => format!("{host}:{port}"),
            None => format!("{shown}:{}", self.port(broker)),
        });
        let all: Vec<String> = all.collect();
        all.join(",")
    }

    /// The names and addresses by which clients may reach the brokers, for their certificates.
    pub(crate) fn names(&self) -> Vec<String> {
        let own = ["localhost", "127.0.0.1", "::1", &self.host]
            .into_iter()
            .filter(|name| !name.parse().is_ok_and(|ip: IpAddr| ip.is_unspecified()));
        let told = self.told.iter().map(|(host, _)| host.trim_matches(['[', ']']));
        let names: std::collections::BTreeSet<&str> = own.chain(told).collect();
        names.into_iter().map(str::to_owned).collect()
    }

    /// The address that a client is told. `local` is the one at which it has reached us: if we listen on all, it is the only one that the
    /// client is known to reach.
    pub(crate) fn advertised(&self, broker: BrokerId, local: IpAddr) -> (String, u16) {
        let own = || if self.ip.is_unspecified() { local.to_canonical().to_string() } else { self.host.clone() };
        self.told_of(broker).cloned().unwrap_or_else(|| (own(), self.port(broker)))
    }

    fn told_of(&self, broker: BrokerId) -> Option<&(String, u16)> {
        self.told.get(usize::from(broker.0).checked_sub(1)?)
    }

    pub(crate) fn port(&self, broker: BrokerId) -> u16 {
        usize::from(broker.0).checked_sub(1).and_then(|index| self.ports.get(index)).copied().unwrap_or(0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_broker_has_its_own_port() {
        let endpoints = Endpoints::new("127.0.0.1", 9092, 3).expect("it is an address");
        assert_eq!(endpoints.bootstrap((1..=3).map(BrokerId)), "127.0.0.1:9092,127.0.0.1:9093,127.0.0.1:9094");
        assert!(!endpoints.is_public());
        assert_eq!(Endpoints::new("127.0.0.1", 65_534, 3), Err(AddressError::TooFewPorts { port: 65_534, brokers: 3 }));
    }

    #[test]
    fn a_client_of_all_addresses_is_told_the_one_that_it_has_reached() {
        let endpoints = Endpoints::new("0.0.0.0", 9092, 1).expect("it is an address");
        assert!(endpoints.is_public());
        let local = "::ffff:10.0.0.7".parse().expect("it is an address");
        assert_eq!(endpoints.advertised(BrokerId(1), local), ("10.0.0.7".to_owned(), 9092));
    }

    #[test]
    fn clients_behind_a_proxy_are_told_its_addresses() {
        let behind = |told: &str| {
            let endpoints = Endpoints::new("127.0.0.1", 9092, 3).expect("it is an address");
            endpoints.advertise(&told.parse()?).map_err(|error| error.to_string())
        };
        let bootstrap = |told: &str| behind(told).map(|endpoints| endpoints.bootstrap((1..=3).map(BrokerId)));
        assert_eq!(bootstrap("proxy:19000").as_deref(), Ok("proxy:19000,proxy:19001,proxy:19002"));
        assert_eq!(bootstrap("a:1,b:2,a:3").as_deref(), Ok("a:1,b:2,a:3"));
        assert!(bootstrap("a:1,b:2").is_err_and(|why| why.contains("2 addresses")));
        assert!(bootstrap("a").is_err_and(|why| why.contains("localhost:9092")));
        let endpoints = behind("proxy:19000").expect("it is an address");
        assert_eq!(endpoints.advertised(BrokerId(2), "127.0.0.1".parse().expect("it is an address")), ("proxy".to_owned(), 19001));
    }
}
