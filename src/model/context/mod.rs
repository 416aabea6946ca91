//! What a machine is and all it can see: one input, one [`Context`].
//!
//! Invariant: what is not in `self`, the input or the Context does not exist: no clock, no luck, no network, no disk.
//! Whatever a machine does leaves through the Context, in order: events, disk calls, messages.
//!
//! Called by: the world, once per turn. Only `sim/disk` implements [`Disk`] for real bytes; the Context implements it by
//! passing the calls on, counting them.

mod input;
mod outbox;
mod peer;
mod service;

use std::ops::Range;
use std::panic::Location;

use bytes::Bytes;

use crate::choice::{ChoiceKind, Choices, Odds, Subject};
use crate::error::StorageError;
use crate::event::{Event, Fact, MessageFacts, NetworkFact, Purpose};
use crate::files::{FileName, FilePath, Folder};
use crate::ids::{CorrelationId, Incarnation, LogDirectory, ProcessId, Step};
use crate::protocol::{Request, Response};
use crate::time::{Instant, Timestamp, Trail};

pub use input::{
    Command, ConsumedOffsets, ConsumerCommand, GroupOrder, Input, Message, NewRecord, ReplyTo, SeekTo, TransactionOrder,
};
pub use outbox::{Effect, Outbox, Outgoing, Payload};
pub use service::{ClientCall, ClientReply, PartitionChange, SentReply, ServiceCall, ServiceRecord, ServiceReply};

/// A broker, controller, producer, consumer or admin: a synchronous, total state machine.
pub trait Machine {
    /// Takes one input to its end.
    fn step(&mut self, input: Input, cx: &mut Context<'_>);

    /// When it wants an [`Input::Deadline`] at the latest, on its own `mono` clock. The world holds one wake-up per process.
    fn next_deadline(&self) -> Option<Instant>;

    /// When it wants an [`Input::Heartbeat`] while its disk stands still. Only brokers have a thread for that.
    fn next_heartbeat(&self) -> Option<Instant> {
        None
    }
}

/// A server's disk: bytes in files, as a page cache over a device sees them.
///
/// A call answers at once and adds its latency to the turn. Writing is not syncing: after a power failure only what was
/// synced is sure to be there, and a new, renamed or deleted entry only after [`Disk::sync_folder`].
pub trait Disk {
    /// Appends to a file, which is made if need be. Returns the position of the first byte written.
    /// Errors: [`StorageError::Io`], [`StorageError::DiskFull`].
    fn append(&mut self, file: FilePath, bytes: Bytes) -> Result<u64, StorageError>;
    /// Reads `count` bytes from `at`; copies nothing when they lie in one appended chunk.
    /// Errors: [`StorageError::NoSuchFile`], [`StorageError::ShortRead`], [`StorageError::Io`].
    fn read(&mut self, file: FilePath, at: u64, count: u64) -> Result<Bytes, StorageError>;
    /// The length of a file in bytes; `None` when there is none.
    fn len(&mut self, file: FilePath) -> Option<u64>;
    /// Cuts a file to its first `to` bytes. Errors: [`StorageError::NoSuchFile`], [`StorageError::Io`].
    fn truncate(&mut self, file: FilePath, to: u64) -> Result<(), StorageError>;
    /// Gives a file another name; a file of that name is replaced. Errors: [`StorageError::NoSuchFile`], [`StorageError::Io`].
    fn rename(&mut self, from: FilePath, to: FilePath) -> Result<(), StorageError>;
    /// Gives a folder with all its files another name in the same log directory; nothing happens when there is none. A folder
    /// of that name must not hold anything. Errors: [`StorageError::Io`].
    fn rename_folder(&mut self, from: Folder, to: Folder) -> Result<(), StorageError>;
    /// Removes a file; nothing happens when there is none. Errors: [`StorageError::Io`].
    fn delete(&mut self, file: FilePath) -> Result<(), StorageError>;
    /// The files of a folder, in the order of their names.
    fn list(&mut self, folder: Folder) -> Vec<FileName>;
    /// The folders that hold a file, in order.
    fn folders(&mut self) -> Vec<Folder>;
    /// Makes a file's bytes durable (fsync). Errors: [`StorageError::NoSuchFile`], [`StorageError::Io`].
    fn sync(&mut self, file: FilePath) -> Result<(), StorageError>;
    /// Makes a folder's entries durable (fsync of the directory). Errors: [`StorageError::Io`].
    fn sync_folder(&mut self, folder: Folder) -> Result<(), StorageError>;
    /// Sets the server's wall clock, which is the modification time of every following write.
    fn set_wall(&mut self, now: Timestamp);
    /// When a file was last written to, by the wall clock of its server; a new name changes nothing. `None` when there is none.
    fn modified(&mut self, file: FilePath) -> Option<Timestamp>;
    /// Gives a file another time of its last writing (utimes). Errors: [`StorageError::NoSuchFile`], [`StorageError::Io`].
    fn set_modified(&mut self, file: FilePath, to: Timestamp) -> Result<(), StorageError>;
}

/// Read-only access to a disk: no call fails, takes time or changes anything.
pub trait DiskView {
    /// The folders that hold a file, in order.
    fn folders(&self) -> Vec<Folder>;
    /// The files of a folder, in the order of their names.
    fn files(&self, folder: Folder) -> Vec<FileName>;
    /// What a file holds, as the page cache has it; `None` when there is none.
    fn content(&self, file: FilePath) -> Option<Bytes>;
    /// The bytes of a file that a power failure may take, in order.
    fn not_durable(&self, file: FilePath) -> Vec<Range<u64>>;
    /// Whether a power failure leaves the file under its name.
    fn is_entry_durable(&self, file: FilePath) -> bool;
}

/// Which process a turn belongs to, and what its clocks show.
#[derive(Clone, Copy, Debug)]
pub struct Moment {
    /// True time; for the events only, machines never see it.
    pub at: Instant,
    /// The process.
    pub process: ProcessId,
    /// Its life.
    pub incarnation: Incarnation,
    /// Its monotonic clock: 0 when the process began; all deadlines are on it.
    pub mono: Instant,
    /// Its wall clock, which may be skewed and may jump.
    pub wall: Timestamp,
    /// What this turn follows from.
    pub trail: Trail,
}

/// A machine's window on the world, for one turn.
pub struct Context<'a> {
    moment: Moment,
    disk: &'a mut dyn Disk,
    choices: &'a mut Choices,
    out: &'a mut Outbox,
    disk_failures: Vec<(LogDirectory, StorageError)>,
}

impl<'a> Context<'a> {
    /// The window of one turn.
    #[inline]
    pub fn new(moment: Moment, disk: &'a mut dyn Disk, choices: &'a mut Choices, out: &'a mut Outbox) -> Self {
        disk.set_wall(moment.wall);
        Self { moment, disk, choices, out, disk_failures: Vec::new() }
    }

    /// The process whose turn it is.
    #[must_use]
    pub fn process(&self) -> ProcessId {
        self.moment.process
    }

    /// Which life of it.
    #[must_use]
    pub fn incarnation(&self) -> Incarnation {
        self.moment.incarnation
    }

    /// Its monotonic clock.
    #[must_use]
    pub fn mono(&self) -> Instant {
        self.moment.mono
    }

    /// Its wall clock, in ms.
    #[must_use]
    pub fn wall(&self) -> Timestamp {
        self.moment.wall
    }

    /// Why this is happening: to be kept with whatever is parked or due later.
    #[must_use]
    pub fn trail(&self) -> Trail {
        self.moment.trail
    }

    /// The newest event of the run so far: what just happened, as the cause of what it releases.
    #[must_use]
    pub fn latest(&self) -> Step {
        self.out.next_step.0.checked_sub(1).map_or(Step::NONE, Step)
    }

    /// Goes on with something parked earlier: what follows happens for its sake.
    pub fn resume(&mut self, trail: Trail) {
        self.moment.trail = trail;
    }

    /// Makes a random choice (see [`crate::choice`]).
    pub fn choose(&mut self, kind: ChoiceKind, subject: Subject, odds: Odds) -> u64 {
        self.choices.choose(kind, subject, odds)
    }

    /// Emits an event. Returns its step, to be kept as the cause of what it releases.
    #[track_caller]
    pub fn emit(&mut self, fact: impl Into<Fact>) -> Step {
        self.emit_at(fact.into(), self.moment.trail, Location::caller())
    }

    /// Sends a request on this process's connection to `to` for `purpose`, which the network opens if there is none.
    /// Requests on one connection arrive in order, or not at all.
    #[track_caller]
    pub fn request(&mut self, to: ProcessId, purpose: Purpose, correlation: CorrelationId, request: Request) {
        if !self.out.count_effect() {
            return;
        }
        let message = MessageFacts { purpose, correlation, ..request.facts() };
        let sent = self.emit_at(NetworkFact::MessageSent { to, message }.into(), self.moment.trail, Location::caller());
        let payload = Payload::Request { purpose, correlation, request };
        self.out.effects.push(Effect::Send(Outgoing { sent, origin: sent, to, payload }));
    }

    /// Answers a request.
    #[track_caller]
    pub fn reply(&mut self, reply_to: ReplyTo, response: Response) {
        self.reply_because(reply_to, response, self.moment.trail.cause, Location::caller());
    }

    /// Answers a parked request, because of the event that released it.
    #[track_caller]
    pub fn reply_released(&mut self, reply_to: ReplyTo, response: Response, released_by: Step) {
        self.reply_because(reply_to, response, released_by, Location::caller());
    }

    /// Whether this process has opened a connection that does not exist yet: what it has sent there has not left.
    #[must_use]
    pub fn is_connecting(&self, server: ProcessId, purpose: Purpose) -> bool {
        self.out.connecting.contains(&(server, purpose))
    }

    /// Closes this process's connection to a server; what is still unanswered on it stays so.
    pub fn close(&mut self, server: ProcessId, purpose: Purpose) {
        if self.out.count_effect() {
            self.out.effects.push(Effect::Close { server, purpose });
        }
    }

    /// Closes the connection that a request came on, as a server does that has no other way to say no.
    pub fn disconnect(&mut self, reply_to: ReplyTo) {
        if self.out.count_effect() {
            self.out.effects.push(Effect::Disconnect { reply_to });
        }
    }

    /// Hands a reply over to the service that this process belongs to. It is no event, and is lost if the process dies in this turn.
    pub fn hand_over(&mut self, reply: ServiceReply) {
        if self.out.count_effect() {
            self.out.effects.push(Effect::HandOver(Box::new(reply)));
        }
    }

    /// Ends the process in order after this turn, as requested.
    pub fn exit(&mut self) {
        if self.out.count_effect() {
            self.out.effects.push(Effect::Exit);
        }
    }

    /// Whether the process ends in order after this turn.
    #[must_use]
    pub fn is_exiting(&self) -> bool {
        self.out.effects.iter().any(|effect| matches!(effect, Effect::Exit))
    }

    /// Ends the process after this turn: it can not go on.
    pub fn halt(&mut self, why: String) {
        if self.out.count_effect() {
            self.out.effects.push(Effect::Halt { why });
        }
    }

    fn reply_because(&mut self, reply_to: ReplyTo, response: Response, cause: Step, source: &'static Location<'static>) {
        if !self.out.count_effect() {
            return;
        }
        let ReplyTo { client, purpose, correlation, origin, .. } = reply_to;
        let message = MessageFacts { purpose, correlation, ..response.facts() };
        let sent = self.emit_at(NetworkFact::MessageSent { to: client, message }.into(), Trail { cause, origin }, source);
        let payload = Payload::Response { reply_to, response };
        self.out.effects.push(Effect::Send(Outgoing { sent, origin, to: client, payload }));
    }

    #[inline]
    fn emit_at(&mut self, fact: Fact, trail: Trail, source: &'static Location<'static>) -> Step {
        let step = self.out.next_step;
        if self.out.is_dead {
            return step;
        }
        let event = Event { step, at: self.moment.at, process: self.moment.process, trail, fact };
        self.out.events.push((event, source));
        self.out.next_step = step.next();
        step
    }
}

/// Writes count as effects and do not happen after the process's death; reads still work, because their results have no effect. Every
/// failure is noted (see [`Context::take_disk_failures`]).
impl Disk for Context<'_> {
    fn append(&mut self, file: FilePath, bytes: Bytes) -> Result<u64, StorageError> {
        if !self.out.count_effect() {
            return Ok(self.disk.len(file).unwrap_or(0));
        }
        let done = self.disk.append(file, bytes);
        self.noting(file.folder, done)
    }
    fn read(&mut self, file: FilePath, at: u64, count: u64) -> Result<Bytes, StorageError> {
        let done = self.disk.read(file, at, count);
        self.noting(file.folder, done)
    }
    fn len(&mut self, file: FilePath) -> Option<u64> {
        self.disk.len(file)
    }
    fn truncate(&mut self, file: FilePath, to: u64) -> Result<(), StorageError> {
        self.change(file.folder, |disk| disk.truncate(file, to))
    }
    fn rename(&mut self, from: FilePath, to: FilePath) -> Result<(), StorageError> {
        self.change(from.folder, |disk| disk.rename(from, to))
    }
    fn rename_folder(&mut self, from: Folder, to: Folder) -> Result<(), StorageError> {
        self.change(from, |disk| disk.rename_folder(from, to))
    }
    fn delete(&mut self, file: FilePath) -> Result<(), StorageError> {
        self.change(file.folder, |disk| disk.delete(file))
    }
    fn list(&mut self, folder: Folder) -> Vec<FileName> {
        self.disk.list(folder)
    }
    fn folders(&mut self) -> Vec<Folder> {
        self.disk.folders()
    }
    fn sync(&mut self, file: FilePath) -> Result<(), StorageError> {
        self.change(file.folder, |disk| disk.sync(file))
    }
    fn sync_folder(&mut self, folder: Folder) -> Result<(), StorageError> {
        self.change(folder, |disk| disk.sync_folder(folder))
    }
    fn set_wall(&mut self, now: Timestamp) {
        self.disk.set_wall(now);
    }
    fn modified(&mut self, file: FilePath) -> Option<Timestamp> {
        self.disk.modified(file)
    }
    fn set_modified(&mut self, file: FilePath, to: Timestamp) -> Result<(), StorageError> {
        self.change(file.folder, |disk| disk.set_modified(file, to))
    }
}

impl Context<'_> {
    /// The disk errors of this turn since the last call, by log directory. After one, the directory is not to be trusted any more,
    /// even if the failed call was handled. (Kafka's `LogDirFailureChannel`.)
    pub fn take_disk_failures(&mut self) -> Vec<(LogDirectory, StorageError)> {
        std::mem::take(&mut self.disk_failures)
    }

    /// Whether this turn has emitted such a fact.
    #[must_use]
    pub fn has_emitted(&self, is_match: impl Fn(&Fact) -> bool) -> bool {
        self.out.events.iter().any(|(event, _)| is_match(&event.fact))
    }

    fn change(&mut self, folder: Folder, act: impl FnOnce(&mut dyn Disk) -> Result<(), StorageError>) -> Result<(), StorageError> {
        if !self.out.count_effect() {
            return Ok(());
        }
        let done = act(self.disk);
        self.noting(folder, done)
    }

    fn noting<T>(&mut self, folder: Folder, done: Result<T, StorageError>) -> Result<T, StorageError> {
        if let Err(fault) = &done {
            self.disk_failures.push((folder.directory(), fault.clone()));
        }
        done
    }
}
