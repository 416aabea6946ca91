//! The items that this crate shares with Tribunal's other crates. This module is not an API, and
//! any release may change it.

pub use crate::host::forks::Forks;
use crate::host::{Observer, Session};
pub use crate::recovery::{
    Monitor, RECOVERY_EVENTS_MAX, RECOVERY_TIME_MAX, RecoveredRun, recover, world_in_recovery,
};
pub use crate::world::waits::record_notes;
use crate::world::{Turn, World};
use tribunal_kafka::internal::ConfigValidator;
use tribunal_model::ids::ProcessId;
use tribunal_model::internal::{ConfigRejection, Note, NoteContent, Recording};
use tribunal_scenario::internal::Action;

/// Returns the notes that the processes have attached since the previous call, in order.
pub fn take_notes(world: &mut World) -> Vec<Note> {
    world.take_notes()
}

/// Attaches a note of an external client to the latest event.
pub fn note_for_client(world: &mut World, client: ProcessId, content: NoteContent) {
    world.note_for_client(client, content);
}

/// Makes the processes note their timers from now on. The caller must take the notes regularly.
pub fn note_timers(world: &mut World) {
    world.note_timers();
}

/// Returns whether each side of an action currently matches a process.
#[must_use]
pub fn can_fire(world: &World, action: &Action) -> bool {
    world.targets().can_fire(action)
}

/// Like [`Session::stop`], but keeps the session for its recovery phase.
pub fn end_now(session: &mut Session, observe: Observer<'_>) {
    let world = session.world_mut();
    if !world.is_over() {
        world.finish();
    }
    world.drain(observe);
}

/// Like [`World::step`], but returns what the state machine has recorded, followed by the responses
/// that it has sent.
pub fn step_recorded(world: &mut World, turn: &mut Turn) -> Recording {
    world.step_recorded(turn)
}

/// Validates an application's settings against the metadata of a running broker. If no broker is
/// running, the settings pass, because the request then fails for another reason.
pub fn validate_settings(
    world: &World,
    validate: impl FnOnce(&ConfigValidator<'_>) -> Result<(), ConfigRejection>,
) -> Result<(), ConfigRejection> {
    let mut brokers = world.running_nodes().filter_map(|node| Some((node.setup(), node.broker()?)));
    let Some((setup, broker)) = brokers.next() else { return Ok(()) };
    let setup = setup.controller_setup();
    validate(&ConfigValidator::for_application(broker.image(), &setup, world.has_kafka_timing()))
}
