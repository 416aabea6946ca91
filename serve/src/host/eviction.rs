//! Closes the connections that are idle or that buffer too much data.

use tribunal_core::ids::BrokerId;
use tribunal_core::sim::world::World;
use tribunal_core::sorted::SortedMap;
use tribunal_core::time::Duration;

use super::Host;
use crate::connection::ClientConnection;

/// The maximum total size of incomplete requests across all connections, in bytes.
const BUFFERED_MAX: usize = 200 << 20;
/// The interval between checks for idle connections.
const IDLE_CHECK_INTERVAL: Duration = Duration::from_millis(500);

impl Host {
    /// Closes connections that have been idle for `connections.max.idle.ms`.
    pub(super) fn close_idle(&mut self, world: &mut World) {
        let now = self.now();
        if now < self.next_idle_check {
            return;
        }
        self.next_idle_check = now.plus(IDLE_CHECK_INTERVAL);
        let brokers = self
            .ports
            .iter()
            .filter_map(|port| Some((port.broker, self.settings.limits(port.broker, world)?.idle)));
        let limits: SortedMap<BrokerId, Duration> = brokers.collect();
        let is_idle = |connection: &ClientConnection| {
            // A connection that is waiting for a response is not idle.
            let limit = limits
                .get(&connection.broker)
                .filter(|_| connection.pending.is_none() && connection.delayed_request.is_none());
            limit.is_some_and(|limit| now.since(connection.last_used) >= *limit)
        };
        let idle: Vec<usize> = self
            .connections
            .iter()
            .filter(|(_, connection)| is_idle(connection))
            .map(|(token, _)| *token)
            .collect();
        idle.into_iter().for_each(|token| self.close_connection(token, world));
    }

    /// Closes the connections with the largest incomplete requests until the total buffer size is
    /// within the limit.
    pub(super) fn limit_buffers(&mut self, world: &mut World) {
        while self.connections.values().map(ClientConnection::buffered).sum::<usize>()
            > BUFFERED_MAX
        {
            let largest = self
                .connections
                .iter()
                .max_by_key(|(_, connection)| connection.buffered())
                .map(|(token, _)| *token);
            let Some(token) = largest else { return };
            self.close_connection(token, world);
        }
    }
}
