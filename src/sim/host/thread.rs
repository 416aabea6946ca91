//! Runs a madsim host on a new thread and sends its events to the calling thread in batches.
//!
//! madsim needs a new thread for determinism. The observer runs on the calling thread, where it can use threads, clocks and files
//! without madsim intercepting them.

use std::panic::resume_unwind;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};

use super::{Observer, RunOptions, RunSummary};
use crate::scenario::Scenario;
use crate::sim::world::{LocatedEvent, World};

/// The number of events in a batch.
const BATCH: usize = 1_024;
/// The maximum number of batches that can be queued for the observer.
const BATCHES: usize = 16;

/// The sending end of the event channel. The sender is used inside the madsim runtime.
pub(super) struct EventSender {
    batch: Vec<LocatedEvent>,
    channel: SyncSender<Vec<LocatedEvent>>,
}

impl EventSender {
    /// Collects the simulation's new events and sends them once a batch is full.
    pub(super) fn take(&mut self, world: &mut World) {
        world.take_events(&mut self.batch);
        if self.batch.len() >= BATCH {
            self.flush();
        }
    }

    /// Sends the buffered events. Sending fails only if the observer has panicked. The calling thread reports that panic, so ignore
    /// the error.
    pub(super) fn flush(&mut self) {
        let batch = std::mem::replace(&mut self.batch, Vec::with_capacity(BATCH + 64));
        self.channel.send(batch).ok();
    }
}

type HostMain = fn(&Scenario, &RunOptions, EventSender) -> RunSummary;

pub(super) fn run(scenario: &Scenario, options: &RunOptions, observe: Observer<'_>, body: HostMain) -> RunSummary {
    let (channel, batches): (_, Receiver<Vec<LocatedEvent>>) = sync_channel(BATCHES);
    let sender = EventSender { batch: Vec::with_capacity(BATCH + 64), channel };
    let outcome = std::thread::scope(|scope| {
        let run = scope.spawn(move || body(scenario, options, sender));
        // This loop ends when the run finishes or panics, because either outcome drops the sender.
        for batch in batches {
            for (event, source) in batch {
                observe(&event, source);
            }
        }
        run.join()
    });
    outcome.unwrap_or_else(|panic| resume_unwind(panic))
}
