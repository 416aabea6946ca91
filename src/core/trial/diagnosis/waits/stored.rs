//! Finds the notes of a run that only a replay records, and saves its waits with its trace.

use std::sync::Arc;

use tribunal_model::internal::{Note, NoteContent, NoteKind, WaitLog};
use tribunal_sim::internal::record_notes;
use tribunal_trace::internal::{read_notes, write_notes};

use crate::event::{Event, Fact, WorldFact};
use crate::ids::ProcessId;
use crate::scenario::Scenario;
use crate::trace::Trace;
use crate::trial::{CheckMonitor, checks_for};

/// Records the notes of one kind in a replay of a run's events. Returns no note if a service or an
/// external application has taken part.
#[must_use]
pub fn replayed_notes(scenario: &Scenario, events: &[Event], kind: NoteKind) -> Vec<Note> {
    let Some(Fact::World(WorldFact::RunStarted { run })) = events.first().map(|first| &first.fact)
    else {
        return Vec::new();
    };
    // Besides the operator's client, any other client is a service or an external application.
    let clients = run.processes.iter().filter(|(id, _)| matches!(id, ProcessId::Client(_)));
    let is_simulated = clients.count() <= scenario.producers.len() + scenario.consumers.len() + 1;
    if !is_simulated || !scenario.services.is_empty() {
        return Vec::new();
    }
    let mut checks = checks_for(&scenario.for_seed(run.seed));
    record_notes(scenario, run.seed, events, kind, &mut CheckMonitor::new(&mut checks))
}

/// Returns the stored notes of one kind, or else records them in a replay.
#[must_use]
pub fn trace_notes(scenario: &Scenario, trace: &Trace, kind: NoteKind) -> Vec<Note> {
    let stored = read_notes(trace, kind);
    if stored.is_empty() { replayed_notes(scenario, &trace.events, kind) } else { stored }
}

#[must_use]
pub fn trace_waits(scenario: &Scenario, trace: &Trace) -> WaitLog {
    match trace_notes(scenario, trace, NoteKind::Waits).pop().map(|note| note.content) {
        // A search by time needs annotations in order, which a foreign file may not have.
        Some(NoteContent::Waits(log)) if log.is_sorted() => Arc::unwrap_or_clone(log),
        _ => WaitLog::default(),
    }
}

/// Adds the waits of its run to a trace that is about to be saved.
pub fn annotate(trace: &mut Trace, scenario: &Scenario) {
    let waits = trace_notes(scenario, trace, NoteKind::Waits);
    write_notes(trace, &waits);
}
