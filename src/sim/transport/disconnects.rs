//! Notifies a server when a client closes a connection that the server watches.
//!
//! Most of a broker's state does not depend on connections, so the simulator does not report every
//! closed connection. A share session is the exception, because the broker releases a member's
//! records when the member's connection closes. If the client's machine loses power, no
//! notification is sent and the member's locks expire instead.

use super::{Direction, Transport};
use crate::env::SimEnv;
use crate::faults::FaultTask;
use crate::process::ProcessIndex;
use tribunal_model::event::ConnectionNumber;
use tribunal_model::time::Duration;

/// The time from the end of a connection, or from the arrival of its last request, until the server
/// is notified.
const NOTIFY_AFTER: Duration = Duration::from_millis(1);
/// The interval at which the notification is repeated while the link is down.
const RETRY_AFTER: Duration = Duration::from_millis(500);

impl Transport {
    pub fn watch(
        &mut self,
        connection: ConnectionNumber,
        client: ProcessIndex,
        server: ProcessIndex,
        env: &mut SimEnv,
    ) {
        if self.watched.insert(connection, (client, server)).is_none() && !self.is_open(connection)
        {
            self.schedule_hangup(connection, env);
        }
    }

    /// Schedules the notification for a connection that has ended, if its server watches it.
    pub(super) fn schedule_hangup(&mut self, connection: ConnectionNumber, env: &mut SimEnv) {
        if self.watched.contains_key(&connection) {
            let last_request = self
                .network
                .get_mut(connection)
                .map_or(env.now, |conn| *conn.last_arrival(Direction::Requests));
            env.schedule_fault(
                env.now.max(last_request).plus(NOTIFY_AFTER),
                FaultTask::Hangup(connection),
            );
        }
    }

    /// Returns the server to notify about a connection that has ended, unless a fault currently
    /// blocks the link.
    pub fn hang_up(
        &mut self,
        connection: ConnectionNumber,
        env: &mut SimEnv,
    ) -> Option<ProcessIndex> {
        let (client, server) = *self.watched.get(&connection)?;
        if self.links.blocking_fault(client, server).is_some() {
            env.schedule_fault(env.now.plus(RETRY_AFTER), FaultTask::Hangup(connection));
            return None;
        }
        self.watched.remove(&connection);
        Some(server)
    }
}
