//! The channel between a served cluster and the view of `tribunal serve --watch`, which runs on a
//! separate thread.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, Sender, TryRecvError, channel};
use std::sync::{Arc, Mutex};

use tribunal_core::event::Event;
use tribunal_core::ids::ProcessId;
use tribunal_core::time::{Instant, Timestamp};

/// The maximum number of events that wait for the view. Each takes about 200 bytes.
pub const BACKLOG_MAX: usize = 1_000_000;

/// News from the cluster.
#[derive(Debug)]
pub enum RemoteUpdate {
    /// The next events, which are all events up to the given time.
    Events(Vec<Event>, Instant),
    /// An application has connected.
    Client(ProcessId, String),
    Message(String),
    Ended,
}

/// A request from the view.
#[derive(Debug, PartialEq, Eq)]
pub enum RemoteCommand {
    /// A command of the shell.
    Line(String),
    /// The keys of a `[[faults]]` table.
    Fault(String),
}

/// The view's end of the channel.
#[derive(Clone)]
pub struct Remote {
    /// The value of `bootstrap.servers`.
    pub address: String,
    /// The simulated time and the wall-clock time at which the cluster became ready.
    pub started: (Instant, Timestamp),
    updates: Arc<Mutex<Receiver<RemoteUpdate>>>,
    backlog: Arc<AtomicUsize>,
    commands: Arc<dyn Fn(RemoteCommand) + Send + Sync>,
}

/// The cluster's end of the channel.
#[derive(Clone)]
pub struct RemoteSender {
    updates: Sender<RemoteUpdate>,
    backlog: Arc<AtomicUsize>,
}

/// The updates that have been sent before the view exists.
pub struct RemoteReceiver(Receiver<RemoteUpdate>, Arc<AtomicUsize>);

impl RemoteSender {
    #[must_use]
    pub fn new() -> (Self, RemoteReceiver) {
        let ((updates, receiver), backlog) = (channel(), Arc::<AtomicUsize>::default());
        (Self { updates, backlog: Arc::clone(&backlog) }, RemoteReceiver(receiver, backlog))
    }

    /// Sends an update. Returns `false` if the view has closed or has fallen more than
    /// [`BACKLOG_MAX`] events behind.
    pub fn send(&self, update: RemoteUpdate) -> bool {
        let count = if let RemoteUpdate::Events(events, _) = &update { events.len() } else { 0 };
        let backlog = self.backlog.fetch_add(count, Ordering::Relaxed);
        (count == 0 || backlog <= BACKLOG_MAX) && self.updates.send(update).is_ok()
    }
}

impl Remote {
    /// Creates the view's end. `commands` must pass a command to the cluster's thread.
    pub fn new(
        updates: RemoteReceiver,
        address: String,
        started: (Instant, Timestamp),
        commands: impl Fn(RemoteCommand) + Send + Sync + 'static,
    ) -> Self {
        Self {
            address,
            started,
            updates: Arc::new(Mutex::new(updates.0)),
            backlog: updates.1,
            commands: Arc::new(commands),
        }
    }

    /// Returns the next update without waiting for one.
    #[must_use]
    pub fn receive(&self) -> Option<RemoteUpdate> {
        let update = match self.updates.lock().ok()?.try_recv() {
            Ok(update) => update,
            Err(TryRecvError::Empty) => return None,
            Err(TryRecvError::Disconnected) => RemoteUpdate::Ended,
        };
        if let RemoteUpdate::Events(events, _) = &update {
            self.backlog.fetch_sub(events.len(), Ordering::Relaxed);
        }
        Some(update)
    }

    pub fn send(&self, command: RemoteCommand) {
        (self.commands)(command);
    }
}
