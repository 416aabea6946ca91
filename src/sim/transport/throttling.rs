//! Mutes the connection of a client that has exceeded its quota, and carries the throttle time to
//! the client (KIP-219).
//!
//! The broker sends its response immediately, and reads no further request from the connection
//! until the throttle time has passed.
//!
//! Invariant: a muted connection is not removed, and its requests wait in order.

use super::Transport;
use super::network::BoxedMessage;
use crate::env::SimEnv;
use crate::faults::FaultTask;
use tribunal_model::event::ConnectionNumber;
use tribunal_model::time::Duration;

/// The time that a broker gets to handle a request with `acks=0` on a connection that was muted.
const ACKS_ZERO_HANDLING_TIME: Duration = Duration::from_millis(1);

impl Transport {
    /// Mutes a connection for `time`. The next response on the connection reports this throttle
    /// time.
    pub fn mute(
        &mut self,
        number: ConnectionNumber,
        time: Duration,
        has_response: bool,
        env: &mut SimEnv,
    ) {
        let Some(connection) = self.network.get_mut(number) else { return };
        // A request without a response (`acks=0`) can be throttled while an earlier one still mutes
        // the connection.
        let until = env.now.plus(time);
        connection.mute(until, if has_response { time } else { Duration::ZERO });
        env.schedule_fault(until, FaultTask::Unmute(number));
    }

    /// Ends the throttle time of a connection. Returns the request that the server may now read.
    pub fn unmute(&mut self, number: ConnectionNumber, env: &mut SimEnv) -> Option<BoxedMessage> {
        let next = self.network.unmute(number, env.now)?;
        // No response will release the request after this one. Wait briefly instead, because this
        // request may be throttled too.
        if !next.body.expects_response() {
            self.mute(number, ACKS_ZERO_HANDLING_TIME, false, env);
        }
        Some(next)
    }

    /// Sets the `client.id` that an external client uses on a connection.
    pub fn set_client_id(&mut self, number: ConnectionNumber, id: &str) {
        self.client_ids.insert(number, id.into());
    }

    /// Returns the `client.id` of a connection, if it differs from the name of the client's
    /// process.
    pub fn client_id(&self, number: ConnectionNumber) -> Option<&str> {
        self.client_ids.get(&number).map(|id| &**id)
    }
}
