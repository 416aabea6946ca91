//! The channel between a served cluster and the view of `tribunal serve --watch`, which runs on a
//! separate thread.

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, Sender, TryRecvError, channel};
use std::sync::{Arc, Mutex};

use tribunal_core::event::Event;
use tribunal_core::ids::ProcessId;
use tribunal_core::internal::Note;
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

/// Whether a saved trace is complete, or the reason why it was not saved.
type SaveResult = Result<bool, String>;

/// What both ends share besides the updates and commands.
#[derive(Default)]
struct Shared {
    /// The number of events that the view has not taken yet.
    backlog: AtomicUsize,
    notes: Mutex<Vec<Note>>,
    /// The files to which the view wants the session saved.
    saves: Mutex<Vec<(PathBuf, Sender<SaveResult>)>>,
}

/// The view's end of the channel.
#[derive(Clone)]
pub struct Remote {
    /// The value of `bootstrap.servers`.
    pub address: String,
    /// The simulated time and the wall-clock time at which the cluster became ready.
    pub started: (Instant, Timestamp),
    updates: Arc<Mutex<Receiver<RemoteUpdate>>>,
    shared: Arc<Shared>,
    commands: Arc<dyn Fn(RemoteCommand) + Send + Sync>,
}

/// The cluster's end of the channel.
#[derive(Clone)]
pub struct RemoteSender {
    updates: Sender<RemoteUpdate>,
    shared: Arc<Shared>,
}

/// The updates that have been sent before the view exists.
pub struct RemoteReceiver(Receiver<RemoteUpdate>, Arc<Shared>);

impl RemoteSender {
    #[must_use]
    pub fn new() -> (Self, RemoteReceiver) {
        let (updates, receiver) = channel();
        let shared = Arc::<Shared>::default();
        (Self { updates, shared: Arc::clone(&shared) }, RemoteReceiver(receiver, shared))
    }

    /// Sends an update. Returns `false` if the view has closed or has fallen more than
    /// [`BACKLOG_MAX`] events behind.
    pub fn send(&self, update: RemoteUpdate) -> bool {
        let count = if let RemoteUpdate::Events(events, _) = &update { events.len() } else { 0 };
        let backlog = self.shared.backlog.fetch_add(count, Ordering::Relaxed);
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
            shared: updates.1,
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
            self.shared.backlog.fetch_sub(events.len(), Ordering::Relaxed);
        }
        Some(update)
    }

    pub fn send(&self, command: RemoteCommand) {
        (self.commands)(command);
    }
}

pub(crate) mod exchange {
    use super::*;

    /// The time for which the view waits for the cluster to save its session.
    const SAVE_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(60);

    fn take<T>(queue: &Mutex<Vec<T>>) -> Vec<T> {
        queue.lock().map(|mut items| std::mem::take(&mut *items)).unwrap_or_default()
    }

    pub fn send_note(view: &RemoteSender, note: Note) {
        if let Ok(mut notes) = view.shared.notes.lock() {
            notes.push(note);
        }
    }

    /// Returns the new notes. They can be ahead of the events that the view has received.
    #[must_use]
    pub fn receive_notes(cluster: &Remote) -> Vec<Note> {
        take(&cluster.shared.notes)
    }

    /// Makes the cluster save the trace of its session, and waits for the result.
    pub fn save_session(cluster: &Remote, file: &Path) -> SaveResult {
        let (reply, result) = channel();
        if let Ok(mut saves) = cluster.shared.saves.lock() {
            saves.push((file.to_owned(), reply));
        }
        // An empty line only wakes the cluster's thread.
        cluster.send(RemoteCommand::Line(String::new()));
        result.recv_timeout(SAVE_TIMEOUT).map_err(|_| "the cluster did not respond".to_owned())?
    }

    /// Executes the view's calls of [`save_session`].
    pub fn answer_saves(view: &RemoteSender, save: &mut dyn FnMut(&Path) -> SaveResult) {
        for (file, reply) in take(&view.shared.saves) {
            _ = reply.send(save(&file));
        }
    }
}
