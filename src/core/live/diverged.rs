//! Adapts the recorded inputs of a session to a replay that has diverged, so that the replay still
//! contains everything that the clients sent.
//!
//! A session measures time by counting the simulator's turns, and it identifies connections by
//! number. After a divergence, the same turns take a different time, and the same numbers belong to
//! other connections.

use crate::event::ConnectionNumber;
use crate::ids::{ProcessId, Step};
use crate::sim::inputs::WorldInput;
use crate::sim::world::World;
use crate::sorted::SortedMap;
use crate::time::Instant;

/// Returns, for each input, the latest time that the session can have reached at that input.
pub(super) fn time_limits(inputs: impl Iterator<Item = WorldInput>) -> Vec<Instant> {
    let own_limit = |input| match input {
        WorldInput::Grow { from, .. } => Instant(from.0.saturating_sub(1)),
        WorldInput::EndFault { at, .. } => at,
        _ => Instant(u64::MAX),
    };
    let mut limits: Vec<Instant> = inputs.map(own_limit).collect();
    let mut earliest = Instant(u64::MAX);
    for limit in limits.iter_mut().rev() {
        earliest = earliest.min(*limit);
        *limit = earliest;
    }
    limits
}

#[derive(Clone, Copy)]
struct OpenedConnection {
    number: ConnectionNumber,
    client: ProcessId,
    server: ProcessId,
}

/// The replay's connection for each connection number in the recording.
pub(super) struct ConnectionMap {
    divergence: Step,
    by_recorded_number: SortedMap<ConnectionNumber, OpenedConnection>,
    /// The connections that were opened after the divergence and that no input has used yet.
    unused: Vec<OpenedConnection>,
    /// Whether the previous input opened a connection.
    has_just_connected: bool,
}

impl ConnectionMap {
    pub(super) fn new(divergence: Step) -> Self {
        Self {
            divergence,
            by_recorded_number: SortedMap::new(),
            unused: Vec::new(),
            has_just_connected: false,
        }
    }

    /// Selects the connection that most likely had the number `recorded`, because the file does not
    /// store the number of a new connection. Numbers increase, so they have shifted by about as
    /// much as the number of the preceding connection.
    fn take_unused(
        &mut self,
        recorded: ConnectionNumber,
        follows_connect: bool,
    ) -> Option<OpenedConnection> {
        if follows_connect {
            return self.unused.pop();
        }
        let preceding = self.by_recorded_number.range(..recorded).next_back();
        let expected = preceding.map_or(recorded.0, |(number, opened)| {
            opened.number.0.saturating_add(recorded.0 - number.0)
        });
        let (index, _) = self
            .unused
            .iter()
            .enumerate()
            .rev()
            .min_by_key(|(_, opened)| opened.number.0.abs_diff(expected))?;
        Some(self.unused.remove(index))
    }

    /// Returns the input with the replay's connection number, or `None` if nothing remains to be
    /// applied.
    pub(super) fn adapt(&mut self, mut input: WorldInput, world: &mut World) -> Option<WorldInput> {
        let has_diverged = world.next_step() >= self.divergence;
        let is_request = matches!(input, WorldInput::Send { .. });
        let follows_connect = std::mem::replace(
            &mut self.has_just_connected,
            matches!(input, WorldInput::Connect { .. }),
        );
        match &mut input {
            &mut WorldInput::Connect { client, server } => {
                let opened =
                    OpenedConnection { number: world.connect(client, server), client, server };
                if has_diverged {
                    self.unused.push(opened);
                } else {
                    self.by_recorded_number.insert(opened.number, opened);
                }
                return None;
            }
            WorldInput::Send { connection, .. }
            | WorldInput::LogIn { connection, .. }
            | WorldInput::ClientId { connection, .. }
            | WorldInput::HangUp { connection }
            | WorldInput::Call { connection, .. } => {
                let known = self.by_recorded_number.get(connection).copied();
                let mut opened =
                    known.or_else(|| self.take_unused(*connection, follows_connect))?;
                if has_diverged && is_request && !world.is_connected(opened.number) {
                    opened.number = world.connect(opened.client, opened.server);
                }
                self.by_recorded_number.insert(*connection, opened);
                *connection = opened.number;
            }
            _ => {}
        }
        Some(input)
    }
}
