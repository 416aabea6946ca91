//! The state machine interface. Each call of [`Machine::step`], known as a *turn*, receives one
//! input and one [`Context`].
//!
//! Invariant: a state machine can access only `self`, the input and the context. There is no other
//! source of time, randomness, network access or disk access. All events, disk operations and
//! messages go through the context, in order.
//!
//! Only `sim/disk` implements [`Disk`] with actual storage. The context's [`Disk`] implementation
//! only counts the calls and forwards them to the simulated disk.

mod batch_cache;
mod clock;
mod idle;
mod input;
mod notes;
mod outbox;
mod peer;
mod quota;
pub(crate) mod recording;
pub(crate) mod run_settings;
mod service;
mod spare_lists;

use std::ops::Range;
use std::panic::Location;

use bytes::Bytes;

use crate::choice::{ChoiceKind, Choices, Distribution, Subject};
use crate::error::StorageError;
use crate::event::{Event, Fact, MessageFacts, NetworkFact, Purpose};
use crate::files::{DirectoryPath, FileName, FilePath};
use crate::ids::{CorrelationId, Incarnation, LogDirectory, ProcessId, Step};
use crate::protocol::{Request, Response};
use crate::time::{CausalContext, Duration, Instant, Timestamp};

#[doc(hidden)]
pub use self::{
    batch_cache::BatchCache,
    clock::{ClockJump, ClockJumps, JumpDetector},
    idle::{IdleSkip, LastActivity},
    spare_lists::SpareLists,
};
pub use input::{
    Command, ConsumedOffsets, ConsumerCommand, GroupAdminCommand, Input, Message, NewRecord,
    ReplyTo, SeekTo, TransactionAdminCommand,
};
pub use outbox::{Effect, Outbox, Outgoing, Payload};
pub use service::{
    ClientCall, ClientNotice, ClientReply, ConsumerQueue, Disconnection, DisconnectionCause,
    LibrdkafkaSettings, PartitionChange, PartitionStatistics, SentReply, ServiceCall,
    ServiceRecord, ServiceReply, StartAt,
};

/// A broker, controller, producer, consumer or admin client, implemented as a synchronous state
/// machine that handles every input.
pub trait Machine {
    /// Processes one input to completion.
    fn step(&mut self, input: Input, cx: &mut Context<'_>);

    /// Returns the latest time, on the process's monotonic clock, at which the state machine needs
    /// an [`Input::Deadline`]. The simulator schedules one wakeup per process.
    fn next_deadline(&self) -> Option<Instant>;

    /// Returns the time at which the state machine needs an [`Input::Heartbeat`] while its disk is
    /// stalled. Only brokers have a separate heartbeat thread.
    fn next_heartbeat(&self) -> Option<Instant> {
        None
    }

    /// Moves the repeating timers past a period of idle time. By default, a state machine rules out
    /// skipping.
    #[doc(hidden)]
    fn skip_idle(&mut self, skip: &mut IdleSkip) {
        skip.require(false);
    }
}

/// A server's disk, modeled as files in a page cache on top of a storage device.
///
/// Each call returns immediately and adds its latency to the time taken by the current input. A
/// write is not durable until it is synced, so a power failure may lose unsynced data. Creating,
/// renaming or deleting a file is durable only after [`Disk::sync_folder`].
pub trait Disk {
    /// Appends to a file, creating the file if necessary, and returns the position of the first
    /// byte written. Fails with [`StorageError::Io`] or [`StorageError::DiskFull`].
    fn append(&mut self, file: FilePath, bytes: Bytes) -> Result<u64, StorageError>;
    /// Reads `count` bytes starting at position `at`. The bytes are not copied if they were all
    /// written by a single append. Fails with [`StorageError::NoSuchFile`],
    /// [`StorageError::ShortRead`] or [`StorageError::Io`].
    fn read(&mut self, file: FilePath, at: u64, count: u64) -> Result<Bytes, StorageError>;
    /// Returns the length of a file in bytes, or `None` if the file does not exist.
    fn len(&mut self, file: FilePath) -> Option<u64>;
    /// Truncates a file to `to` bytes. Fails with [`StorageError::NoSuchFile`] or
    /// [`StorageError::Io`].
    fn truncate(&mut self, file: FilePath, to: u64) -> Result<(), StorageError>;
    /// Renames a file, replacing any existing file with the new name. Fails with
    /// [`StorageError::NoSuchFile`] or [`StorageError::Io`].
    fn rename(&mut self, from: FilePath, to: FilePath) -> Result<(), StorageError>;
    /// Renames a directory within the same log directory, or does nothing if the source does not
    /// exist. The target directory must be empty. Fails with [`StorageError::Io`].
    fn rename_folder(&mut self, from: DirectoryPath, to: DirectoryPath)
    -> Result<(), StorageError>;
    /// Deletes a file if it exists. Fails with [`StorageError::Io`].
    fn delete(&mut self, file: FilePath) -> Result<(), StorageError>;
    /// Lists the files in a directory, sorted by name.
    fn list(&mut self, directory: DirectoryPath) -> Vec<FileName>;
    /// Lists the non-empty directories in sorted order.
    fn folders(&mut self) -> Vec<DirectoryPath>;
    /// Makes a file's contents durable (fsync). Fails with [`StorageError::NoSuchFile`] or
    /// [`StorageError::Io`].
    fn sync(&mut self, file: FilePath) -> Result<(), StorageError>;
    /// Makes a directory's entries durable (fsync on the directory). Fails with
    /// [`StorageError::Io`].
    fn sync_folder(&mut self, directory: DirectoryPath) -> Result<(), StorageError>;
    /// Sets the server's wall-clock time, which later writes use as their modification time.
    fn set_wall(&mut self, now: Timestamp);
    /// Returns a file's modification time according to the server's wall clock, or `None` if the
    /// file does not exist. Renaming a file does not change its modification time.
    fn modified(&mut self, file: FilePath) -> Option<Timestamp>;
    /// Sets a file's modification time (utimes). Fails with [`StorageError::NoSuchFile`] or
    /// [`StorageError::Io`].
    fn set_modified(&mut self, file: FilePath, to: Timestamp) -> Result<(), StorageError>;
}

/// Read-only access to a disk. The methods of this trait cannot fail. They take no simulated time
/// and have no side effects.
pub trait DiskView {
    /// Lists the non-empty directories in sorted order.
    fn folders(&self) -> Vec<DirectoryPath>;
    /// Lists the files in a directory, sorted by name.
    fn files(&self, directory: DirectoryPath) -> Vec<FileName>;
    /// Returns a file's contents as seen through the page cache, or `None` if the file does not
    /// exist.
    fn content(&self, file: FilePath) -> Option<Bytes>;
    /// Returns the byte ranges of a file that a power failure could lose, in order.
    fn not_durable(&self, file: FilePath) -> Vec<Range<u64>>;
    /// Returns whether the file's directory entry would survive a power failure.
    fn is_entry_durable(&self, file: FilePath) -> bool;
}

/// The identity and clock readings of the process that is handling an input.
#[derive(Clone, Copy, Debug)]
pub struct StepInfo {
    /// The true simulation time, which is used only to timestamp events and is never visible to
    /// state machines.
    pub at: Instant,
    /// The process that is handling the input.
    pub process: ProcessId,
    /// The incarnation of the process.
    pub incarnation: Incarnation,
    /// The process's monotonic clock, which starts at 0 when the process starts. All deadlines use
    /// this clock.
    pub mono: Instant,
    /// The process's wall clock, which may be skewed and may jump.
    pub wall: Timestamp,
    /// The event that triggered the input, and the request from which the input originated.
    pub trail: CausalContext,
}

/// A state machine's access to clocks, randomness, the network and the disk while it handles one
/// input.
pub struct Context<'a> {
    step_info: StepInfo,
    disk: &'a mut dyn Disk,
    choices: &'a mut Choices,
    out: &'a mut Outbox,
    disk_failures: Vec<(LogDirectory, StorageError)>,
    run_settings: run_settings::RunSettings<'a>,
    client_id: &'a str,
    throttle_time: Duration,
    connection_error: Option<crate::error::ErrorCode>,
    clock_jumps: ClockJumps,
    batch_cache: Option<&'a mut BatchCache>,
    spare_lists: Option<&'a mut SpareLists>,
    recording: Option<&'a mut recording::Recording>,
    notes: notes::TurnNotes,
}

impl<'a> Context<'a> {
    /// Creates the context for one input.
    #[inline]
    pub fn new(
        step_info: StepInfo,
        disk: &'a mut dyn Disk,
        choices: &'a mut Choices,
        out: &'a mut Outbox,
    ) -> Self {
        disk.set_wall(step_info.wall);
        Self {
            step_info,
            disk,
            choices,
            out,
            disk_failures: Vec::new(),
            run_settings: run_settings::RunSettings::default(),
            client_id: "",
            throttle_time: Duration::ZERO,
            connection_error: None,
            clock_jumps: ClockJumps::default(),
            batch_cache: None,
            spare_lists: None,
            recording: None,
            notes: notes::TurnNotes::default(),
        }
    }

    /// Returns the id of the current process.
    #[must_use]
    pub fn process(&self) -> ProcessId {
        self.step_info.process
    }

    /// Returns the incarnation of the current process.
    #[must_use]
    pub fn incarnation(&self) -> Incarnation {
        self.step_info.incarnation
    }

    /// Returns the time on the process's monotonic clock.
    #[must_use]
    pub fn mono(&self) -> Instant {
        self.step_info.mono
    }

    /// Returns the time on the process's wall clock, in milliseconds.
    #[must_use]
    pub fn wall(&self) -> Timestamp {
        self.step_info.wall
    }

    /// Returns the triggering event and the originating request of the current operation. Store the
    /// returned `CausalContext` with any delayed operation or timer.
    #[must_use]
    pub fn causal_context(&self) -> CausalContext {
        self.step_info.trail
    }

    /// Returns the step of the most recent event in the run. Use this step as the cause of any
    /// delayed operations that the event completes.
    #[must_use]
    pub fn latest(&self) -> Step {
        self.out.next_step.0.checked_sub(1).map_or(Step::NONE, Step)
    }

    /// Restores the `CausalContext` that was saved with a delayed operation, so that subsequent
    /// events are attributed to that operation.
    pub fn resume(&mut self, causal_context: CausalContext) {
        self.step_info.trail = causal_context;
    }

    /// Makes a random choice (see [`crate::choice`]).
    pub fn choose(
        &mut self,
        kind: ChoiceKind,
        subject: Subject,
        distribution: Distribution,
    ) -> u64 {
        self.choices.choose(kind, subject, distribution)
    }

    /// Emits an event and returns its step. Use this step as the cause of any delayed operations
    /// that the event completes.
    #[track_caller]
    pub fn emit(&mut self, fact: impl Into<Fact>) -> Step {
        self.emit_at(fact.into(), self.step_info.trail, Location::caller())
    }

    /// Sends a request to the server `to` over the connection with the given `purpose`, opening the
    /// connection if necessary. Requests on one connection may be lost but are never reordered.
    #[track_caller]
    pub fn request(
        &mut self,
        to: ProcessId,
        purpose: Purpose,
        correlation: CorrelationId,
        request: Request,
    ) {
        if !self.out.count_effect() {
            return;
        }
        let message = MessageFacts { purpose, correlation, ..request.facts() };
        let sent = self.emit_at(
            NetworkFact::MessageSent { to, message }.into(),
            self.step_info.trail,
            Location::caller(),
        );
        let payload = Payload::Request { purpose, correlation, request };
        self.out.effects.push(Effect::Send(Outgoing { sent, origin: sent, to, payload }));
    }

    /// Sends the response to a request.
    #[track_caller]
    #[inline]
    pub fn reply(&mut self, reply_to: ReplyTo, response: Response) {
        self.reply_with_cause(reply_to, response, self.step_info.trail.cause, Location::caller());
    }

    /// Sends the response to a delayed request, and records the event `released_by` as its cause.
    #[track_caller]
    #[inline]
    pub fn reply_released(&mut self, reply_to: ReplyTo, response: Response, released_by: Step) {
        self.reply_with_cause(reply_to, response, released_by, Location::caller());
    }

    /// Returns whether an outgoing connection is still being established. Requests on such a
    /// connection have not been sent yet.
    #[must_use]
    pub fn is_connecting(&self, server: ProcessId, purpose: Purpose) -> bool {
        self.out.connecting.contains(&(server, purpose))
    }

    /// Closes this process's connection to a server. Requests in flight on the connection will
    /// never receive a response.
    pub fn close(&mut self, server: ProcessId, purpose: Purpose) {
        if self.out.count_effect() {
            self.out.effects.push(Effect::Close { server, purpose });
        }
    }

    /// Subscribes to the end of the connection on which a request arrived (see
    /// [`Command::ConnectionClosed`]).
    pub fn watch(&mut self, reply_to: ReplyTo) {
        self.out.effects.push(Effect::Watch(reply_to));
    }

    /// Closes the connection on which a request arrived. A server closes the connection when it has
    /// no other way to report an error.
    pub fn disconnect(&mut self, reply_to: ReplyTo) {
        if self.out.count_effect() {
            self.out.effects.push(Effect::Disconnect { reply_to });
        }
    }

    /// Passes a reply from a Kafka client to the service (the user's program) that runs in this
    /// process. The reply produces no event, and is lost if the process crashes while handling the
    /// current input.
    pub fn reply_to_service(&mut self, reply: ServiceReply) {
        if self.out.count_effect() {
            self.out.effects.push(Effect::HandOver(Box::new(reply)));
        }
    }

    /// Completes a requested shutdown by exiting the process cleanly after the current input.
    pub fn exit(&mut self) {
        if self.out.count_effect() {
            self.out.effects.push(Effect::Exit);
        }
    }

    /// Returns whether the process will exit cleanly after the current input.
    #[must_use]
    pub fn is_exiting(&self) -> bool {
        self.out.effects.iter().any(|effect| matches!(effect, Effect::Exit))
    }

    /// Halts the process after the current input because of a fatal error.
    pub fn halt(&mut self, reason: String) {
        if self.out.count_effect() {
            self.out.effects.push(Effect::Halt { why: reason });
        }
    }

    fn reply_with_cause(
        &mut self,
        reply_to: ReplyTo,
        response: Response,
        cause: Step,
        source: &'static Location<'static>,
    ) {
        if !self.out.count_effect() {
            return;
        }
        let ReplyTo { client, purpose, correlation, origin, .. } = reply_to;
        let message = MessageFacts { purpose, correlation, ..response.facts() };
        let sent = self.emit_at(
            NetworkFact::MessageSent { to: client, message }.into(),
            CausalContext { cause, origin },
            source,
        );
        let payload = Payload::Response { reply_to, response };
        self.out.effects.push(Effect::Send(Outgoing { sent, origin, to: client, payload }));
    }

    #[inline]
    fn emit_at(
        &mut self,
        fact: Fact,
        causal_context: CausalContext,
        source: &'static Location<'static>,
    ) -> Step {
        let step = self.out.next_step;
        if self.out.is_dead {
            return step;
        }
        let event = Event {
            step,
            at: self.step_info.at,
            process: self.step_info.process,
            trail: causal_context,
            fact,
        };
        self.out.events.push((event, source));
        self.out.next_step = step.next();
        step
    }
}

/// Disk writes count as side effects of the current input and are dropped once the process has
/// crashed. Disk reads are still allowed after the crash, because the crashed process can no longer
/// act on the results. The context records every failure (see [`Context::take_disk_failures`]).
impl Disk for Context<'_> {
    fn append(&mut self, file: FilePath, bytes: Bytes) -> Result<u64, StorageError> {
        if !self.out.count_effect() {
            return Ok(self.disk.len(file).unwrap_or(0));
        }
        let result = self.disk.append(file, bytes);
        self.record_failure(file.folder, result)
    }
    fn read(&mut self, file: FilePath, at: u64, count: u64) -> Result<Bytes, StorageError> {
        let result = self.disk.read(file, at, count);
        self.record_failure(file.folder, result)
    }
    fn len(&mut self, file: FilePath) -> Option<u64> {
        self.disk.len(file)
    }
    fn truncate(&mut self, file: FilePath, to: u64) -> Result<(), StorageError> {
        self.modify_disk(file.folder, |disk| disk.truncate(file, to))
    }
    fn rename(&mut self, from: FilePath, to: FilePath) -> Result<(), StorageError> {
        self.modify_disk(from.folder, |disk| disk.rename(from, to))
    }
    fn rename_folder(
        &mut self,
        from: DirectoryPath,
        to: DirectoryPath,
    ) -> Result<(), StorageError> {
        self.modify_disk(from, |disk| disk.rename_folder(from, to))
    }
    fn delete(&mut self, file: FilePath) -> Result<(), StorageError> {
        self.modify_disk(file.folder, |disk| disk.delete(file))
    }
    fn list(&mut self, directory: DirectoryPath) -> Vec<FileName> {
        self.disk.list(directory)
    }
    fn folders(&mut self) -> Vec<DirectoryPath> {
        self.disk.folders()
    }
    fn sync(&mut self, file: FilePath) -> Result<(), StorageError> {
        self.modify_disk(file.folder, |disk| disk.sync(file))
    }
    fn sync_folder(&mut self, directory: DirectoryPath) -> Result<(), StorageError> {
        self.modify_disk(directory, |disk| disk.sync_folder(directory))
    }
    fn set_wall(&mut self, now: Timestamp) {
        self.disk.set_wall(now);
    }
    fn modified(&mut self, file: FilePath) -> Option<Timestamp> {
        self.disk.modified(file)
    }
    fn set_modified(&mut self, file: FilePath, to: Timestamp) -> Result<(), StorageError> {
        self.modify_disk(file.folder, |disk| disk.set_modified(file, to))
    }
}

impl Context<'_> {
    /// Returns and clears the disk errors that occurred while handling the current input, each with
    /// its log directory. After any error, the directory must be treated as failed, even if the
    /// caller handled the error (Kafka's `LogDirFailureChannel`).
    pub fn take_disk_failures(&mut self) -> Vec<(LogDirectory, StorageError)> {
        std::mem::take(&mut self.disk_failures)
    }

    /// Returns whether [`Self::take_disk_failures`] would return any errors.
    #[must_use]
    #[doc(hidden)]
    pub fn has_disk_failures(&self) -> bool {
        !self.disk_failures.is_empty()
    }

    /// Returns whether a matching event has been emitted while handling the current input.
    #[must_use]
    pub fn has_emitted(&self, is_match: impl Fn(&Fact) -> bool) -> bool {
        self.out.events.iter().any(|(event, _)| is_match(&event.fact))
    }

    fn modify_disk(
        &mut self,
        directory: DirectoryPath,
        operation: impl FnOnce(&mut dyn Disk) -> Result<(), StorageError>,
    ) -> Result<(), StorageError> {
        if !self.out.count_effect() {
            return Ok(());
        }
        let result = operation(self.disk);
        self.record_failure(directory, result)
    }

    fn record_failure<T>(
        &mut self,
        directory: DirectoryPath,
        result: Result<T, StorageError>,
    ) -> Result<T, StorageError> {
        if let Err(fault) = &result {
            self.disk_failures.push((directory.directory(), fault.clone()));
        }
        result
    }
}
