//! The settings of Kafka's socket server: the idle timeout, the connection limit and the maximum
//! message sizes.
//!
//! A simulated cluster has no sockets, so the simulator's broker configuration does not include the
//! socket settings. As in Kafka, a dynamic setting takes precedence over the broker's configuration
//! file, which takes precedence over Kafka's default.

use std::net::IpAddr;

use tribunal_core::config::Owner;
use tribunal_core::ids::{BrokerId, ProcessId};
use tribunal_core::protocol::ConfigResource;
use tribunal_core::sim::world::World;
use tribunal_core::sorted::SortedMap;
use tribunal_core::time::Duration;

use crate::definitions;
use crate::security::{MECHANISMS_KEY, PortSecurity};

const IDLE_MAX: &str = "connections.max.idle.ms";
const PER_IP_MAX: &str = "max.connections.per.ip";
const REQUEST_MAX: &str = "socket.request.max.bytes";
const FETCH_MAX: &str = "fetch.max.bytes";

/// The configuration keys that affect external clients' connections but have no effect in a purely
/// simulated run.
pub const HOST_KEYS: [&str; 4] = [IDLE_MAX, PER_IP_MAX, REQUEST_MAX, FETCH_MAX];

/// The default cluster ID, which linked clusters do not use.
const CLUSTER_ID: &str = "TribunalServesTheseAAA";

/// The socket settings that the scenario applies to all brokers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct HostSettings {
    pub cluster_id: String,
    /// The security protocol of the listeners, such as `SASL_SSL`.
    pub protocol: &'static str,
    file: SortedMap<&'static str, String>,
    /// The values of [`HOST_KEYS`], ignoring dynamic overrides.
    values: [u64; 4],
}

/// The effective socket limits of one broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct SocketLimits {
    pub idle: Duration,
    pub per_ip: usize,
    /// The maximum request size, in bytes.
    pub request: usize,
    /// The maximum Fetch response size, in bytes.
    pub fetch: u32,
}

impl HostSettings {
    pub fn new(setting: impl Fn(&str) -> Option<String>) -> Self {
        let file: SortedMap<&str, String> =
            HOST_KEYS.into_iter().filter_map(|key| Some((key, setting(key)?))).collect();
        let values = HOST_KEYS.map(|key| {
            let default = || definitions::find(Owner::Broker, key)?.default;
            parse_limit(file.get(key).map(String::as_str).or_else(default).unwrap_or_default())
        });
        Self { cluster_id: CLUSTER_ID.to_owned(), protocol: "PLAINTEXT", file, values }
    }

    /// Adds the listeners' security settings.
    pub fn add_security(&mut self, port: &PortSecurity) {
        self.protocol = port.protocol.name();
        if self.protocol.starts_with("SASL") {
            let mechanisms: Vec<&str> =
                port.mechanisms.iter().map(|mechanism| mechanism.name()).collect();
            self.file.insert(MECHANISMS_KEY, mechanisms.join(","));
        }
    }

    /// Returns the value that the broker's configuration file sets for `key`.
    pub fn get(&self, key: &str) -> Option<&String> {
        self.file.get(key)
    }

    /// Returns a broker's current limits, or `None` if the broker is down.
    pub fn limits(&self, broker: BrokerId, world: &World) -> Option<SocketLimits> {
        let image = world.node(ProcessId::Broker(broker))?.broker()?.image();
        let mut values = self.values;
        // A per-broker setting overrides the cluster-wide default.
        for resource in [ConfigResource::Cluster, ConfigResource::Broker(broker)] {
            for (key, value) in image.config_of(&resource) {
                let slot = HOST_KEYS.iter().zip(&mut values).find(|(name, _)| **name == key);
                slot.into_iter().for_each(|(_, slot)| *slot = parse_limit(value));
            }
        }
        let [idle, per_ip, request, fetch] = values;
        Some(SocketLimits {
            idle: Duration(idle.saturating_mul(1_000)),
            per_ip: usize::try_from(per_ip).unwrap_or(usize::MAX),
            request: usize::try_from(request).unwrap_or(usize::MAX),
            fetch: u32::try_from(fetch).unwrap_or(u32::MAX),
        })
    }
}

/// Parses a limit. A negative or non-numeric value means unlimited.
fn parse_limit(text: &str) -> u64 {
    text.trim().parse().unwrap_or(u64::MAX)
}

/// Returns whether two addresses are equal, treating an IPv4-mapped IPv6 address as its IPv4
/// equivalent.
pub(crate) fn is_same_ip(a: IpAddr, b: IpAddr) -> bool {
    a.to_canonical() == b.to_canonical()
}
