//! The link to one process, and the detection of a process that takes no step.

use std::io::{ErrorKind, Read as _, Write as _};
use std::os::unix::net::{UnixListener, UnixStream};
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant as RealInstant};

use tribunal_core::sorted::SortedMap;
use tribunal_core::time::Instant;
use tribunal_lockstep::protocol::{FrameBuilder, FrameHeader, HEADER_BYTES, Message, messages};

use super::super::inspect::{self, Obstacle, TICKS_PER_SECOND};
use super::super::{Brokers, Lockstep, escapes};
use crate::socket::ClientEnd;

/// The interval at which a running process is examined.
const CHECK_INTERVAL: Duration = Duration::from_millis(50);
/// The processor time that a process may use between two steps, in seconds.
const BUSY_SECONDS_MAX: u64 = 5;
/// The number of checks for which a process may use no processor time without taking a step. They
/// take five seconds.
const IDLE_CHECKS_MAX: u32 = 100;
/// The time for which a child process may run without the library. Such a process is usually a
/// tool, such as `ldconfig`.
const REAL_TIME_MAX: Duration = Duration::from_secs(5);
/// The time in which a program must have loaded the library.
const LOAD_TIMEOUT: Duration = Duration::from_secs(30);
/// The maximum size of a step, in bytes.
const STEP_MAX: usize = 1 << 30;

/// The outcome of waiting for a process that has no link.
pub(super) enum Arrival {
    Linked,
    Exited,
    /// The process is waiting in a program without the library. The caller should wait again.
    RunsInRealTime,
}

#[derive(Debug)]
pub(super) struct Member {
    pub pid: u32,
    pub parent: Option<u32>,
    /// Whether the process is creating a child, whose link must not be mistaken for that of an
    /// unannounced process.
    pub is_spawning: bool,
    /// The process ID that the process sees, and its seed.
    identity: (u32, u64),
    /// The link, or `None` while the process loads a program or exits.
    link: Option<UnixStream>,
    has_had_link: bool,
    unlinked_since: RealInstant,
    /// The reading of the monotonic clock at which the process wants to run.
    deadline: u64,
    reply: FrameBuilder,
    connections: SortedMap<u32, ClientEnd>,
}

/// Detects a process that neither takes a step nor exits.
#[derive(Default)]
struct Watchdog {
    /// The processor time at the first check and at the latest check.
    ticks: Option<(u64, u64)>,
    idle_checks: u32,
}

impl Member {
    pub fn new(pid: u32, parent: Option<u32>, identity: (u32, u64)) -> Self {
        Self {
            pid,
            parent,
            is_spawning: false,
            identity,
            link: None,
            has_had_link: false,
            unlinked_since: RealInstant::now(),
            deadline: 0,
            reply: FrameBuilder::new(),
            connections: SortedMap::new(),
        }
    }

    pub fn simulated_id(&self) -> u32 {
        self.identity.0
    }

    pub fn is_linked(&self) -> bool {
        self.link.is_some()
    }

    /// Returns the reading of the monotonic clock at which the process runs next.
    pub fn due_at(&self) -> u64 {
        self.deadline
    }

    pub fn wake(&mut self) {
        self.deadline = 0;
    }

    /// Adds a message to the next reply.
    pub fn push(&mut self, message: Message<'_>) {
        self.reply.push(message);
        self.wake();
    }

    pub fn signal(&mut self, signal: i32) {
        self.push(Message::Signal { pid: self.pid, signal: signal.try_into().unwrap_or_default() });
    }

    /// Accepts a connection to a broker, or refuses it if `end` is `None`.
    pub fn add_connection(&mut self, connection: u32, end: Option<ClientEnd>) {
        self.push(if end.is_some() {
            Message::Accepted { connection }
        } else {
            Message::Close { connection }
        });
        self.connections.extend(end.map(|end| (connection, end)));
    }

    /// Adds what the brokers have written to the next reply.
    pub fn collect_input(&mut self, now: Instant, lockstep: &mut Lockstep) {
        self.connections.retain(|&connection, end| {
            let (bytes, is_closed) = end.receive();
            if !bytes.is_empty() {
                self.reply.push(Message::Data { connection, bytes: &bytes });
            }
            if is_closed {
                self.reply.push(Message::Close { connection });
            }
            if is_closed || !bytes.is_empty() {
                lockstep.add_to_digest([now.0, end.token as u64, 2 + u64::from(is_closed)], &bytes);
                self.deadline = 0;
            }
            !is_closed
        });
    }

    /// Passes a message of the type `Data` or `Close` to the broker.
    pub fn forward(
        &mut self,
        message: Message<'_>,
        now: Instant,
        lockstep: &mut Lockstep,
        brokers: &mut dyn Brokers,
    ) {
        let (connection, bytes) = match message {
            Message::Data { connection, bytes } => (connection, Some(bytes)),
            Message::Close { connection } => (connection, None),
            _ => return,
        };
        let Some(end) = self.connections.get(&connection) else { return };
        lockstep.add_to_digest(
            [now.0, end.token as u64, bytes.is_none().into()],
            bytes.unwrap_or_default(),
        );
        brokers.notify(end.token);
        match bytes {
            Some(bytes) => end.send(bytes),
            None => drop(self.connections.remove(&connection)),
        }
    }

    pub fn close_connections(&mut self, brokers: &mut dyn Brokers) {
        std::mem::take(&mut self.connections)
            .into_values()
            .for_each(|end| brokers.notify(end.token));
    }

    /// Waits until the process has loaded the library or has exited.
    pub fn await_link(
        &mut self,
        listener: &UnixListener,
        name: &str,
        lockstep: &mut Lockstep,
    ) -> Result<Arrival, String> {
        for attempt in 1_u32.. {
            if let Some(link) = accept(listener, Some(self.pid), lockstep) {
                let (pid, seed) = self.identity;
                (self.link, self.has_had_link, self.is_spawning) = (Some(link), true, false);
                self.reply.push(Message::Start { pid, seed });
                return Ok(Arrival::Linked);
            }
            if inspect::has_exited(self.pid) {
                if self.parent.is_none() && !self.has_had_link {
                    return Err(format!(
                        "{name} exited without loading the library for simulated time"
                    ));
                }
                return Ok(Arrival::Exited);
            }
            check_limits(lockstep)?;
            if attempt.is_multiple_of(16)
                && let Some(arrival) = self.examine_program(name, lockstep)?
            {
                return Ok(arrival);
            }
            std::thread::sleep(Duration::from_micros((u64::from(attempt) * 50).min(2_000)));
        }
        Ok(Arrival::Exited)
    }

    /// Returns an error if the process is running a program that will never load the library,
    /// unless it may be a short-lived tool.
    fn examine_program(
        &self,
        name: &str,
        lockstep: &mut Lockstep,
    ) -> Result<Option<Arrival>, String> {
        let (program, elapsed) = (inspect::program_name(self.pid), self.unlinked_since.elapsed());
        match inspect::process_obstacle(self.pid, elapsed > CHECK_INTERVAL * 10) {
            Some(obstacle)
                if obstacle == Obstacle::Go || self.parent.is_none() || elapsed > REAL_TIME_MAX =>
            {
                Err(format!("{name} runs {program}, which {}", obstacle.describe()))
            }
            Some(_) => {
                lockstep
                    .real_influences
                    .insert(format!("the child process {program} ran in real time"));
                // Steps of the other processes would depend on real time, so they are taken only if
                // this process waits for them.
                Ok(inspect::is_sleeping(self.pid).then_some(Arrival::RunsInRealTime))
            }
            None if elapsed > LOAD_TIMEOUT => Err(format!(
                "{name} runs {program}, which did not load the library for simulated time"
            )),
            None => Ok(None),
        }
    }

    /// Sends the reply, and reads the body of the next step into `body`. Returns whether a thread
    /// has run, or `None` if the process has closed its link.
    pub fn exchange(
        &mut self,
        (monotonic, wall): (u64, i64),
        body: &mut Vec<u8>,
        (listener, name): (&UnixListener, &str),
        lockstep: &mut Lockstep,
    ) -> Result<Option<bool>, String> {
        let Some(link) = &mut self.link else { return Ok(None) };
        let is_sent = link.write_all(self.reply.finish(monotonic, wall)).is_ok();
        self.reply.clear();
        let mut watchdog = Watchdog::default();
        let mut on_timeout = || {
            if !self.is_spawning {
                accept(listener, None, lockstep);
            }
            watchdog.check(self.pid, name, lockstep)
        };
        let header = if is_sent { read_frame(link, body, &mut on_timeout)? } else { None };
        match header {
            Some(header) => self.deadline = header.time,
            None => (self.link, self.deadline, self.unlinked_since) = (None, 0, RealInstant::now()),
        }
        Ok(header.map(|header| header.detail != 0))
    }
}

impl Watchdog {
    fn check(&mut self, pid: u32, name: &str, lockstep: &Lockstep) -> Result<(), String> {
        check_limits(lockstep)?;
        let ticks = inspect::processor_time(pid);
        let (first, previous) = self.ticks.unwrap_or((ticks, ticks));
        self.ticks = Some((first, ticks));
        self.idle_checks = if ticks == previous { self.idle_checks + 1 } else { 0 };
        if ticks.saturating_sub(first) >= BUSY_SECONDS_MAX * TICKS_PER_SECOND {
            return Err(format!(
                "{name} computed for {BUSY_SECONDS_MAX} s without waiting or reading a clock, so \
                 it is probably in a busy loop that waits for another thread"
            ));
        }
        if let Some(escapes::Escape { call, has_timeout }) = escapes::find(pid) {
            // libc polls while it resolves the name of an allowed host.
            let may_be_lookup =
                !lockstep.allowed.is_empty() && ["poll", "ppoll"].contains(&call.as_str());
            if has_timeout && !may_be_lookup {
                return Err(format!(
                    "{name} waited in real time in the system call {call}, which it made without \
                     a libc function that simulated time replaces"
                ));
            }
            if self.idle_checks >= IDLE_CHECKS_MAX {
                return Err(format!(
                    "{name} is blocked in the system call {call}, which it made through a function \
                     that simulated time does not support, such as `fgets` on a pipe"
                ));
            }
        }
        // Each real connection can hold the process for two seconds.
        if self.idle_checks >= IDLE_CHECKS_MAX * if lockstep.allowed.is_empty() { 1 } else { 10 } {
            return Err(format!(
                "{name} is blocked in a call that simulated time does not support, such as \
                 reading a pipe with `fgets` or `popen`"
            ));
        }
        Ok(())
    }
}

fn check_limits(lockstep: &Lockstep) -> Result<(), String> {
    if lockstep.interrupt.load(Ordering::Relaxed) || RealInstant::now() >= lockstep.deadline {
        return Err("the run was abandoned".to_owned());
    }
    Ok(())
}

/// Accepts the waiting links, and returns that of the process `expected`. Any other process was
/// started inside libc, where its parent waits for it, so it must run in real time.
fn accept(
    listener: &UnixListener,
    expected: Option<u32>,
    lockstep: &mut Lockstep,
) -> Option<UnixStream> {
    while let Ok((mut link, _)) = listener.accept() {
        let (mut body, mut checks) = (Vec::new(), 0);
        let mut on_timeout = || {
            checks += 1;
            if checks < IDLE_CHECKS_MAX { Ok(()) } else { Err(String::new()) }
        };
        if link.set_read_timeout(Some(CHECK_INTERVAL)).is_err()
            || read_frame(&mut link, &mut body, &mut on_timeout).is_err()
        {
            continue;
        }
        let Some(Some(Message::Hello { pid })) = messages(&body).next() else { continue };
        if Some(pid) == expected {
            return Some(link);
        }
        lockstep
            .real_influences
            .insert(format!("the child process {} ran in real time", inspect::program_name(pid)));
        let mut reply = FrameBuilder::new();
        reply.push(Message::Detach);
        let _ = link.write_all(reply.finish(0, 0));
    }
    None
}

/// Reads one frame, and leaves its body in `body`. Returns `None` if the link is closed.
fn read_frame(
    link: &mut UnixStream,
    body: &mut Vec<u8>,
    on_timeout: &mut dyn FnMut() -> Result<(), String>,
) -> Result<Option<FrameHeader>, String> {
    let mut header = [0; HEADER_BYTES];
    if !fill(link, &mut header, on_timeout)? {
        return Ok(None);
    }
    let header = FrameHeader::parse(&header);
    if header.length > STEP_MAX {
        return Err("the application sent more than 1 GiB at once".to_owned());
    }
    body.clear();
    body.resize(header.length, 0);
    Ok(fill(link, body, on_timeout)?.then_some(header))
}

/// Fills a buffer. Returns `false` if the link is closed.
fn fill(
    link: &mut UnixStream,
    mut buffer: &mut [u8],
    on_timeout: &mut dyn FnMut() -> Result<(), String>,
) -> Result<bool, String> {
    while !buffer.is_empty() {
        match link.read(buffer) {
            Ok(count @ 1..) => buffer = buffer.split_at_mut(count).1,
            Err(error)
                if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted) =>
            {
                on_timeout()?;
            }
            Ok(0) | Err(_) => return Ok(false),
        }
    }
    Ok(true)
}
