//! Opens and closes the brokers' ports, accepts connections, and waits for the sockets.

use std::net::IpAddr;
use std::time::Duration as Wait;

use mio::{Events, Interest, Token};
use tribunal_core::ids::{BrokerId, ProcessId};
use tribunal_core::sim::external_clients::Reachable;
use tribunal_core::sim::world::World;

use super::{FIRST_CONNECTION_TOKEN, Host, WAKER};
use crate::connection::{ClientConnection, DisconnectReason};
use crate::limits::is_same_ip;
use crate::security::sasl::Sasl;
use crate::socket::Socket;

/// The size in bytes above which a partially received request makes the server check its total
/// buffer usage.
const LARGE_REQUEST_BYTES: usize = 1 << 20;

impl Host {
    /// Opens and closes ports as their brokers start and stop.
    pub(super) fn sync_ports(&mut self, world: &World) {
        let now = self.now();
        for port in &mut self.ports {
            if port.update(world.reachability(ProcessId::Broker(port.broker)), now, &self.poll) {
                // The simulator closes the connections that it knows about, so only the remaining
                // connections are dropped here.
                let broker = port.broker;
                self.connections.retain(|_, connection| {
                    connection.broker != broker || connection.number.is_some()
                });
            }
        }
    }

    fn accept(&mut self, broker: usize, world: &World) {
        let Some(port) = self.ports.iter().find(|port| usize::from(port.broker.0) == broker) else {
            return;
        };
        let broker = port.broker;
        // A machine without power accepts no connections, so its clients wait until they time out.
        if world.reachability(ProcessId::Broker(broker)) != Reachable::Yes {
            return;
        }
        let mut accepted = Vec::new();
        for listener in &port.listeners {
            while let Some(Ok((socket, peer))) =
                listener.socket.as_ref().map(mio::net::TcpListener::accept)
            {
                accepted.push((socket, peer.ip(), listener.instance));
            }
        }
        for (mut socket, peer, instance) in accepted {
            let interest = Interest::READABLE | Interest::WRITABLE;
            let is_registered = self
                .poll
                .registry()
                .register(&mut socket, Token(self.next_connection), interest)
                .is_ok();
            // Disable Nagle's algorithm so that responses are sent immediately.
            let _ = socket.set_nodelay(true);
            if let (true, Ok(local)) = (is_registered, socket.local_addr()) {
                self.add_connection(
                    Socket::Tcp(socket),
                    (broker, instance),
                    (local.ip(), peer),
                    world,
                );
            }
        }
    }

    /// Adds a connection with the token `next_connection`.
    pub(super) fn add_connection(
        &mut self,
        socket: Socket,
        (broker, instance): (BrokerId, Option<usize>),
        (local, peer): (IpAddr, IpAddr),
        world: &World,
    ) {
        let token = self.next_connection;
        self.next_connection += 1;
        let Some(limits) = self.settings.limits(broker, world) else { return };
        let is_same_peer = |existing: &&ClientConnection| {
            existing.broker == broker && is_same_ip(existing.peer, peer)
        };
        // Like Kafka, silently close connections that exceed the per-IP limit.
        if self.connections.values().filter(is_same_peer).count() >= limits.per_ip {
            return;
        }
        let mut connection = ClientConnection::new(socket, broker, (local, peer), self.now());
        connection.instance = instance;
        connection.sasl = self.security.protocol.has_sasl().then(Sasl::default);
        match self
            .security
            .authority
            .as_mut()
            .map(|authority| authority.accept(broker, world))
            .transpose()
        {
            Ok(tls) => {
                connection.tls = tls;
                self.connections.insert(token, connection);
            }
            Err(reason) => self.wake_handle.record_diagnostic(reason),
        }
    }

    /// Waits for socket events and handles the sockets that are ready.
    pub(super) fn poll_sockets(&mut self, wait: Wait, world: &mut World) {
        // An interrupted poll simply returns early, so the error can be ignored.
        let _ = self.poll.poll(&mut self.events, Some(wait));
        let events = std::mem::replace(&mut self.events, Events::with_capacity(0));
        for event in &events {
            let token = event.token().0;
            if token >= FIRST_CONNECTION_TOKEN {
                self.handle_readiness(token, event.is_readable(), event.is_read_closed(), world);
            } else if token != WAKER.0 {
                self.accept(token, world);
            }
        }
        self.events = events;
    }

    /// Continues a connection whose socket is ready. `may_be_closed` is set if the client may have
    /// closed its end.
    pub(super) fn handle_readiness(
        &mut self,
        token: usize,
        is_readable: bool,
        may_be_closed: bool,
        world: &mut World,
    ) {
        let Some(connection) = self.connections.get_mut(&token) else { return };
        connection.is_readable |= is_readable || may_be_closed;
        // A client that has closed its connection is no longer waiting for a response.
        let is_disconnected =
            may_be_closed && connection.pending.is_some() && connection.socket.is_eof();
        let result = if is_disconnected {
            Err(DisconnectReason::Disconnected)
        } else {
            self.process_requests(token, world)
        };
        self.close_on_error(token, result, world);
        if self
            .connections
            .get(&token)
            .is_some_and(|connection| connection.buffered() > LARGE_REQUEST_BYTES)
        {
            self.limit_buffers(world);
        }
    }

    /// Closes the connections of the clients that have crashed, because the simulator has dropped
    /// their ends without a reset.
    pub(super) fn close_crashed(&mut self, world: &mut World) {
        for process in std::mem::take(&mut self.crashed) {
            let instance = self.instances.iter().position(|instance| instance.process == process);
            let is_affected = |connection: &ClientConnection| {
                connection.client == process
                    || (instance.is_some() && connection.instance == instance)
            };
            let tokens: Vec<usize> = self
                .connections
                .iter()
                .filter(|(_, it)| is_affected(it))
                .map(|(token, _)| *token)
                .collect();
            tokens.into_iter().for_each(|token| self.close_connection(token, world));
        }
    }
}
