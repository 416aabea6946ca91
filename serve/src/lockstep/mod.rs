//! Runs the instances of an application in simulated time.
//!
//! The crate `tribunal-lockstep` provides the library that is preloaded into each process, and the
//! step protocol. This module is the simulator's side of that protocol. The simulator and the
//! processes take turns, so a run depends only on its seed.
//!
//! * `tree` exchanges the steps with the processes of one instance.
//! * `inspect` finds out why a process takes no step.
//! * `escapes` finds the waits that the library has not intercepted.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "a process that takes no step is detected in real time"
)]
#![cfg_attr(not(target_os = "linux"), allow(dead_code, reason = "only Linux has simulated time"))]

#[cfg(target_os = "linux")]
mod escapes;
#[cfg(target_os = "linux")]
mod inspect;
#[cfg_attr(not(target_os = "linux"), path = "unavailable.rs")]
mod tree;

use std::cell::Cell;
use std::fmt;
use std::net::{IpAddr, ToSocketAddrs as _};
use std::rc::Rc;
use std::str::FromStr;

use tribunal_core::sim::world::World;
use tribunal_core::sorted::SortedSet;
use xxhash_rust::xxh64::xxh64;

use crate::runner::Interrupt;
use crate::socket::ClientEnd;

pub(crate) use tree::{ProcessTree, SingleProcessor};

/// The host's side of the connections that an instance opens.
pub(crate) trait Brokers {
    /// Returns whether a broker has this port.
    fn has_port(&self, port: u16) -> bool;
    /// Connects to a broker, unless the broker refuses connections. `has_input` is set whenever the
    /// client has something to read.
    fn connect(
        &mut self,
        port: u16,
        has_input: &Rc<Cell<bool>>,
        world: &World,
    ) -> Option<ClientEnd>;
    /// Notes that a client has written to a connection or closed it.
    fn notify(&mut self, token: usize);
}

/// A real server to which an application may connect in simulated time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Destination {
    /// A host name, an IP address, or the path of a Unix socket.
    host: String,
    /// The port, which is 0 for a Unix socket.
    port: u16,
}

impl FromStr for Destination {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        if text.starts_with('/') {
            return Ok(Self { host: text.to_owned(), port: 0 });
        }
        let parts = text
            .rsplit_once(':')
            .and_then(|(host, port)| Some((host.trim_matches(['[', ']']), port.parse().ok()?)));
        let (host, port) = parts
            .filter(|(host, port)| !host.is_empty() && !host.contains(',') && *port > 0)
            .ok_or(
                "expected HOST:PORT, such as localhost:5432, or the absolute path of a Unix socket",
            )?;
        Ok(Self { host: host.to_owned(), port })
    }
}

impl fmt::Display for Destination {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.port {
            0 => f.write_str(&self.host),
            port if self.host.contains(':') => write!(f, "[{}]:{port}", self.host),
            port => write!(f, "{}:{port}", self.host),
        }
    }
}

/// Returns the reason why this program cannot run applications in simulated time, or `None` if it
/// can.
#[must_use]
pub fn unavailability() -> Option<&'static str> {
    let is_supported = cfg!(all(
        target_os = "linux",
        target_env = "gnu",
        any(target_arch = "x86_64", target_arch = "aarch64")
    ));
    match tribunal_lockstep::LIBRARY {
        [] if is_supported => Some("this program was built without the library for simulated time"),
        [] => Some("simulated time requires Linux with glibc on x86-64 or AArch64"),
        _ => None,
    }
}

/// The state of simulated time that all instances of a run share.
#[derive(Debug)]
pub(crate) struct Lockstep {
    seed: u64,
    /// The destinations that the user has allowed, each with its addresses.
    allowed: Vec<(Destination, Vec<IpAddr>)>,
    /// The real time at which the run is abandoned.
    deadline: std::time::Instant,
    interrupt: Interrupt,
    /// The number of process IDs that are used up.
    pub processes: u32,
    /// A hash of every byte that the instances have sent or received, together with its simulated
    /// time.
    pub digest: u64,
    /// The destinations to which a connection was refused.
    pub refused: SortedSet<String>,
    /// Clauses that name each reason why the run may not repeat.
    pub real_influences: SortedSet<String>,
    /// Whether the operating system refused to disable address space randomization.
    pub has_random_addresses: bool,
}

impl Lockstep {
    pub fn new(
        seed: u64,
        allowed: &[Destination],
        deadline: std::time::Instant,
        interrupt: &Interrupt,
    ) -> Self {
        let resolve = |destination: &Destination| {
            let found = (destination.port > 0)
                .then(|| (destination.host.as_str(), destination.port).to_socket_addrs().ok())
                .flatten();
            (destination.clone(), found.into_iter().flatten().map(|address| address.ip()).collect())
        };
        Self {
            seed,
            allowed: allowed.iter().map(resolve).collect(),
            deadline,
            interrupt: Interrupt::clone(interrupt),
            processes: 0,
            digest: 0,
            refused: SortedSet::new(),
            real_influences: SortedSet::new(),
            has_random_addresses: false,
        }
    }

    /// Returns the allowed destination that an address belongs to.
    fn find_allowed(&self, host: &str, port: u16) -> Option<&Destination> {
        let address = host.parse::<IpAddr>().ok();
        let matches = |(destination, addresses): &&(Destination, Vec<IpAddr>)| {
            destination.port == port
                && (destination.host == host
                    || address.is_some_and(|address| addresses.contains(&address)))
        };
        self.allowed.iter().find(matches).map(|(destination, _)| destination)
    }

    fn add_to_digest(&mut self, numbers: [u64; 3], bytes: &[u8]) {
        self.digest =
            xxh64(bytes, xxh64(numbers.map(u64::to_le_bytes).as_flattened(), self.digest));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn allowed_destination_matches_only_its_own_address_and_port() {
        let allowed = ["127.0.0.1:5432", "/run/db.sock"]
            .map(|text| text.parse().expect("the destination is valid"));
        let lockstep = Lockstep::new(1, &allowed, std::time::Instant::now(), &Interrupt::default());
        assert!(
            lockstep.find_allowed("127.0.0.1", 5432).is_some()
                && lockstep.find_allowed("/run/db.sock", 0).is_some()
        );
        assert!(
            lockstep.find_allowed("127.0.0.1", 5433).is_none()
                && lockstep.find_allowed("127.0.0.2", 5432).is_none()
        );
        assert!(
            ["db", "db:0", ":5432", "a,b:1"]
                .iter()
                .all(|text| text.parse::<Destination>().is_err())
        );
    }
}
