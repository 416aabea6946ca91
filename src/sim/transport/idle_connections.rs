//! Connections that a NAT, a firewall or a load balancer has forgotten, and clients that close idle
//! connections.
//!
//! A device between two hosts keeps an entry for each TCP connection. If the device restarts or the
//! entry expires, the device drops the connection's packets in both directions, and neither end is
//! notified. A new connection gets a new entry and works. The client therefore recovers only when a
//! request times out, and a producer with `acks=0` keeps writing until TCP times out.
//!
//! A client avoids an idle timeout if its `connections.max.idle.ms` is shorter, because it then
//! closes the connection first. The same setting on the server has the same effect.
//!
//! Kafka differs: Kafka closes a connection when either end's `connections.max.idle.ms` expires,
//! whereas a simulated client closes it when it has the next request to send. The default values
//! apply only in runs in which connections are forgotten.

use super::Transport;
use super::network::InFlightMessage;
use crate::env::SimEnv;
use crate::faults::links::LinkFault;
use tribunal_model::event::{ConnectionNumber, DropReason, FaultIndex, NetworkFact};
use tribunal_model::ids::ProcessId;
use tribunal_model::time::CausalContext;

impl Transport {
    /// Forgets every connection that is established between the two sides of a fault.
    pub(super) fn drop_open_connections(
        &mut self,
        link_fault: &LinkFault,
        causal_context: CausalContext,
        env: &mut SimEnv,
    ) {
        for number in self.open_connections(link_fault) {
            if !self.has_server_closed(number, env) {
                self.silently_drop(number, link_fault.fault, causal_context, env);
            }
        }
    }

    /// Notes the traffic on a message's connection. A connection that has been idle for too long is
    /// forgotten first.
    #[inline]
    pub(super) fn record_traffic(&mut self, message: &InFlightMessage, env: &mut SimEnv) {
        let Some(connection) = self.network.get_mut(message.connection) else { return };
        // Counting the message as in flight keeps its connection from being removed.
        connection.in_flight += 1;
        let last_used = connection.last_used.replace(env.now);
        if self.may_drop_connections
            && let Some(fault) = last_used.and_then(|at| {
                self.links.expiring_fault(message.from, message.to, env.now.since(at))
            })
        {
            self.silently_drop(message.connection, fault, message.causal_context(), env);
        }
    }

    fn silently_drop(
        &mut self,
        number: ConnectionNumber,
        fault: FaultIndex,
        causal_context: CausalContext,
        env: &mut SimEnv,
    ) {
        let Some(connection) =
            self.network.get_mut(number).filter(|conn| conn.dropped_by.is_none())
        else {
            return;
        };
        connection.dropped_by = Some(fault);
        let (client, server) = (env.id(connection.client), env.id(connection.server));
        env.emit(
            ProcessId::World,
            causal_context,
            NetworkFact::ConnectionForgotten { client, server, connection: number, fault },
        );
    }

    /// Returns the fault that blocks a message completely, together with the reason.
    #[inline]
    pub(super) fn blocking_fault(
        &self,
        message: &InFlightMessage,
    ) -> Option<(DropReason, FaultIndex)> {
        let blocked = self
            .links
            .blocking_fault(message.from, message.to)
            .map(|fault| (DropReason::Cut, fault));
        blocked.or_else(|| Some((DropReason::Forgotten, self.dropped_by(message.connection)?)))
    }

    /// Returns the fault that has forgotten a connection.
    #[inline]
    pub(super) fn dropped_by(&self, number: ConnectionNumber) -> Option<FaultIndex> {
        if self.may_drop_connections { self.network.get(number)?.dropped_by } else { None }
    }

    /// Returns whether the server has closed an idle connection while the network could still
    /// notify the client.
    fn has_server_closed(&self, number: ConnectionNumber, env: &SimEnv) -> bool {
        let Some(connection) =
            self.network.get(number).filter(|conn| conn.is_idle() && conn.dropped_by.is_none())
        else {
            return false;
        };
        let limit = env.setup.server_idle_limit(connection.server, self.may_drop_connections);
        limit.zip(connection.last_used).is_some_and(|(limit, at)| {
            env.now.since(at) > limit
                && self.links.expiring_fault(connection.client, connection.server, limit).is_none()
        })
    }

    /// Closes a simulated client's connection if it has been idle for `connections.max.idle.ms`.
    /// Returns whether it was closed.
    #[inline]
    pub(super) fn close_if_idle(&mut self, number: ConnectionNumber, env: &mut SimEnv) -> bool {
        if !self.may_drop_connections
            && !env.setup.has_idle_limits
            && !env.setup.has_server_idle_limits
        {
            return false;
        }
        let Some(connection) = self.network.get(number).filter(|conn| conn.is_idle()) else {
            return false;
        };
        let limit =
            env.setup.idle_limit(connection.client, connection.purpose, self.may_drop_connections);
        let has_expired =
            limit.zip(connection.last_used).is_some_and(|(limit, at)| env.now.since(at) > limit)
                || self.has_server_closed(number, env);
        if has_expired {
            self.close(number, env);
        }
        has_expired
    }
}
