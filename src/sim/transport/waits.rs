//! Names the fault that holds or delays the messages between two processes.

use super::Transport;
use super::retransmission::Direction;
use crate::env::SimEnv;
use crate::process::ProcessIndex;
use tribunal_model::event::{ConnectionNumber, DropReason, Purpose};
use tribunal_model::internal::WaitReason;

impl Transport {
    pub fn connection_of(
        &self,
        (client, server): (ProcessIndex, ProcessIndex),
        purpose: Purpose,
    ) -> Option<ConnectionNumber> {
        self.network.route(client, server, purpose)
    }

    pub fn is_connecting(&self, connection: ConnectionNumber) -> bool {
        self.attempts.get(&connection).is_some()
    }

    /// Returns the fault that holds a message on a connection. TCP can hold a message for some time
    /// after that fault has ended.
    pub fn hold(&self, connection: ConnectionNumber, env: &SimEnv) -> Option<WaitReason> {
        let peer = env.id(self.network.get(connection)?.server);
        let lost = [Direction::Requests, Direction::Responses]
            .into_iter()
            .filter_map(|direction| self.retransmissions.get(&(connection, direction)))
            .map(|recovery| recovery.block_reason);
        let attempt = self.attempts.get(&connection).map(|attempt| attempt.block_reason);
        let held = attempt
            .into_iter()
            .chain(lost)
            .find_map(|(why, fault)| Some(WaitReason::Held { peer, why, fault: fault? }));
        held.or_else(|| Some(WaitReason::Delayed { peer, fault: self.response_delay(connection)? }))
    }

    /// Returns the fault that delays a message that is traveling on a connection.
    pub fn delay(&self, connection: ConnectionNumber, env: &SimEnv) -> Option<WaitReason> {
        let peer = env.id(self.network.get(connection)?.server);
        let mut messages = env.queue.in_flight().filter(|(_, it)| it.connection == connection);
        messages.find_map(|(_, message)| {
            let (fault, _) =
                self.links.for_message(message.from, message.to, message.body.kind()).delay?;
            Some(WaitReason::Delayed { peer, fault })
        })
    }

    /// Returns the network partition between two processes that have no connection.
    pub fn partition(
        &self,
        (from, to): (ProcessIndex, ProcessIndex),
        env: &SimEnv,
    ) -> Option<WaitReason> {
        let fault = self.links.blocking_fault(from, to).or(self.links.blocking_fault(to, from))?;
        Some(WaitReason::Held { peer: env.id(to), why: DropReason::Cut, fault })
    }
}
