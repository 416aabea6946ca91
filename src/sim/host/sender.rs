//! Sends events in batches from a simulation's thread to the thread of its observer.

use std::sync::mpsc::{Receiver, SyncSender, sync_channel};

use crate::world::{LocatedEvent, World};

/// The number of events in a batch.
const BATCH_SIZE: usize = 1_024;
/// The maximum number of batches that can be queued for the observer.
const QUEUED_BATCHES_MAX: usize = 16;

/// The sending end of the event channel. The sender is used inside the madsim runtime.
#[doc(hidden)]
pub struct EventSender {
    batch: Vec<LocatedEvent>,
    channel: SyncSender<Vec<LocatedEvent>>,
}

impl EventSender {
    #[doc(hidden)]
    pub fn channel() -> (Self, Receiver<Vec<LocatedEvent>>) {
        let (channel, batches) = sync_channel(QUEUED_BATCHES_MAX);
        (Self { batch: Vec::with_capacity(BATCH_SIZE + 64), channel }, batches)
    }

    /// Collects the simulation's new events and sends them once a batch is full.
    #[doc(hidden)]
    pub fn collect(&mut self, world: &mut World) {
        world.take_events(&mut self.batch);
        if self.batch.len() >= BATCH_SIZE {
            self.flush();
        }
    }

    /// Sends the buffered events. Sending fails only if the observer has panicked. The calling
    /// thread reports that panic, so ignore the error.
    #[doc(hidden)]
    pub fn flush(&mut self) {
        let batch = std::mem::replace(&mut self.batch, Vec::with_capacity(BATCH_SIZE + 64));
        self.channel.send(batch).ok();
    }
}
