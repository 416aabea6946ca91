//! Exchanges steps with the processes of one instance.
//!
//! Each process has its own link, and the processes take their steps in the order in which they
//! started. After one of them has run, the others take a step too, because a pipe between them may
//! have become ready.
//!
//! Invariant: simulated time is paused from a reply until the process has taken its next step or
//! has exited completely.

mod launch;
mod member;

use std::cell::Cell;
use std::io;
use std::os::unix::net::UnixListener;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::rc::Rc;

use rustix::process::{Pid, Signal, kill_process};
use tribunal_core::sim::clock::Clock;
use tribunal_core::sim::world::World;
use tribunal_core::time::{Duration, Instant, Timestamp};
use tribunal_lockstep::protocol::{FIRST_PROCESS_ID, Message, NEVER, messages};

use super::{Brokers, Destination, Lockstep};
use member::{Arrival, Member};

pub(crate) use launch::SingleProcessor;

/// The simulated time between two steps of an instance. Without it, a retry loop could stop the
/// clock.
const STEP_INTERVAL: Duration = Duration(20);
/// The maximum number of processes in an instance.
const PROCESSES_MAX: usize = 256;
/// The maximum number of refused destinations that a report names.
const REFUSALS_MAX: usize = 10;

#[derive(Debug)]
pub(crate) struct ProcessTree {
    listener: UnixListener,
    /// The directory of the application's own files. Its Unix sockets need no permission.
    directory: PathBuf,
    /// The processes in the order in which they started. The list is empty once the first one has
    /// exited.
    members: Vec<Member>,
    /// Whether a broker has written to a connection or closed it.
    has_input: Rc<Cell<bool>>,
    earliest_step: Instant,
    /// The instance's clock at the last step. If it jumps, the processes must recalculate their
    /// wall-clock deadlines.
    clock: Option<Clock>,
    buffer: Vec<u8>,
}

/// The values that stay the same during one step of an instance.
struct StepContext<'a> {
    name: &'a str,
    world: &'a World,
    /// The readings of the monotonic clock and the wall clock, in microseconds.
    time: (u64, i64),
    lockstep: &'a mut Lockstep,
    brokers: &'a mut dyn Brokers,
}

impl ProcessTree {
    /// Adds the library to a command. Returns an error if the command cannot run in simulated time.
    pub fn prepare(
        command: &mut Command,
        socket: &Path,
        lockstep: &Lockstep,
    ) -> Result<Self, String> {
        let directory = socket.parent().unwrap_or(socket).to_owned();
        let listener = launch::prepare(command, (&directory, socket), lockstep)?;
        Ok(Self {
            listener,
            directory,
            members: Vec::new(),
            has_input: Rc::default(),
            earliest_step: Instant::ZERO,
            clock: None,
            buffer: Vec::new(),
        })
    }

    /// Starts the first process with `spawn`. `id` returns the ID of that process.
    pub fn start<P>(
        &mut self,
        lockstep: &mut Lockstep,
        spawn: impl FnOnce() -> io::Result<P>,
        id: fn(&P) -> u32,
    ) -> io::Result<P> {
        let process = launch::with_fixed_addresses(lockstep, spawn)?;
        self.members.push(Self::new_member(id(&process), None, lockstep));
        Ok(process)
    }

    fn new_member(pid: u32, parent: Option<u32>, lockstep: &mut Lockstep) -> Member {
        lockstep.processes += 1;
        let seed = xxhash_rust::xxh64::xxh64(&lockstep.processes.to_le_bytes(), lockstep.seed);
        Member::new(pid, parent, (FIRST_PROCESS_ID + lockstep.processes, seed))
    }

    /// Returns the time of the next step, or `None` if every process waits for input.
    pub fn next_step(&self, clock: &Clock) -> Option<Instant> {
        let has_clock_changed = self.clock.is_some_and(|known| known != *clock);
        let mut deadline = if self.has_input.get() || has_clock_changed { 0 } else { NEVER };
        for member in &self.members {
            deadline = deadline.min(member.due_at());
        }
        (deadline != NEVER).then(|| clock.true_time(Instant(deadline)).max(self.earliest_step))
    }

    pub fn has_exited(&self) -> bool {
        self.members.is_empty()
    }

    /// Sends SIGTERM to every process.
    pub fn terminate(&mut self) {
        self.members.iter_mut().for_each(|member| member.signal(Signal::TERM.as_raw()));
    }

    /// Lets each process that is due run until it waits again. Returns an error if a process cannot
    /// run in simulated time.
    pub fn step(
        &mut self,
        (name, clock, world): (&str, &Clock, &World),
        lockstep: &mut Lockstep,
        brokers: &mut dyn Brokers,
    ) -> Result<(), String> {
        let now = world.now();
        let wall = Timestamp::RUN_START.0 * 1_000 + now.0.cast_signed() + clock.offset_us(now);
        let mut context =
            StepContext { name, world, time: (clock.mono(now).0, wall), lockstep, brokers };
        self.earliest_step = now.plus(STEP_INTERVAL);
        if self.clock.replace(*clock) != Some(*clock) {
            self.members.iter_mut().for_each(Member::wake);
        }
        if self.has_input.take() {
            self.members.iter_mut().for_each(|member| member.collect_input(now, context.lockstep));
        }
        let mut index = 0;
        while let Some(member) = self.members.get(index) {
            let is_due = member.due_at() <= context.time.0;
            if !is_due || self.run(index, &mut context)? {
                index += 1;
            } else {
                self.remove(index, context.brokers);
            }
        }
        Ok(())
    }

    /// Runs one process until its next step. Returns `false` if the process has exited instead.
    fn run(&mut self, index: usize, context: &mut StepContext<'_>) -> Result<bool, String> {
        loop {
            let Some(member) = self.members.get_mut(index) else { return Ok(false) };
            if !member.is_linked() {
                match member.await_link(&self.listener, context.name, context.lockstep)? {
                    Arrival::Linked => {}
                    Arrival::Exited => return Ok(false),
                    // The program may be waiting for another process to read its output.
                    Arrival::RunsInRealTime => {
                        for other in (0..self.members.len()).filter(|other| *other != index) {
                            if self.members.get(other).is_some_and(Member::is_linked) {
                                self.exchange(other, context)?;
                            }
                        }
                        continue;
                    }
                }
            }
            if self.exchange(index, context)? {
                return Ok(true);
            }
        }
    }

    /// Replies to a process and handles its next step. Returns `false` if the process has closed
    /// its link, by `exec` or by exiting.
    fn exchange(&mut self, index: usize, context: &mut StepContext<'_>) -> Result<bool, String> {
        let Some(member) = self.members.get_mut(index) else { return Ok(false) };
        let mut body = std::mem::take(&mut self.buffer);
        let step = member.exchange(
            context.time,
            &mut body,
            (&self.listener, context.name),
            context.lockstep,
        )?;
        let Some(has_run) = step else {
            member.close_connections(context.brokers);
            return Ok(false);
        };
        if has_run && self.members.len() > 1 {
            self.members
                .iter_mut()
                .enumerate()
                .filter(|(other, _)| *other != index)
                .for_each(|(_, member)| member.wake());
        }
        for message in messages(&body) {
            self.handle(
                index,
                message.ok_or_else(|| format!("{} sent an invalid step", context.name))?,
                context,
            )?;
        }
        self.buffer = body;
        Ok(true)
    }

    fn handle(
        &mut self,
        index: usize,
        message: Message<'_>,
        context: &mut StepContext<'_>,
    ) -> Result<(), String> {
        let (name, count) = (context.name, self.members.len());
        let Some(member) = self.members.get_mut(index) else { return Ok(()) };
        match message {
            Message::Data { .. } | Message::Close { .. } => {
                member.forward(message, context.world.now(), context.lockstep, context.brokers);
            }
            Message::Connect { connection, port, host } => {
                let is_own = port == 0 && Path::new(host).starts_with(&self.directory);
                if let Some(destination) = context.lockstep.find_allowed(host, port) {
                    let influence = format!("the application connected to {destination}");
                    context.lockstep.real_influences.insert(influence);
                    member.push(Message::PassThrough { connection });
                } else if is_own {
                    member.push(Message::PassThrough { connection });
                } else if context.brokers.has_port(port) {
                    member.add_connection(
                        connection,
                        context.brokers.connect(port, &self.has_input, context.world),
                    );
                } else {
                    if context.lockstep.refused.len() < REFUSALS_MAX {
                        context
                            .lockstep
                            .refused
                            .insert(Destination { host: host.to_owned(), port }.to_string());
                    }
                    member.add_connection(connection, None);
                }
            }
            Message::WillSpawn => member.is_spawning = true,
            Message::Spawned { .. } if count >= PROCESSES_MAX => {
                return Err(format!("{name} has more than {PROCESSES_MAX} processes"));
            }
            Message::Spawned { pid } => {
                member.is_spawning = false;
                if pid > 0 {
                    let child = Self::new_member(pid, Some(member.pid), context.lockstep);
                    member.push(Message::Spawned { pid: child.simulated_id() });
                    self.members.push(child);
                }
            }
            Message::Signal { pid, signal } => self.signal(pid, signal.into()),
            Message::Unsupported { call } => {
                return Err(format!("{name} called {call}, which simulated time does not support"));
            }
            _ => return Err(format!("{name} sent an invalid step")),
        }
        Ok(())
    }

    /// Delivers a signal from one process to another.
    fn signal(&mut self, pid: u32, signal: i32) {
        let Some(member) = self.members.iter_mut().find(|member| member.pid == pid) else { return };
        if member.is_linked() {
            member.signal(signal);
        } else if let Some((pid, signal)) =
            Pid::from_raw(pid.cast_signed()).zip(Signal::from_named_raw(signal))
        {
            let _ = kill_process(pid, signal);
        }
    }

    /// Removes a process that has exited. The exit of the first process ends the instance, as in a
    /// container.
    fn remove(&mut self, index: usize, brokers: &mut dyn Brokers) {
        let end = if index == 0 { self.members.len() } else { index + 1 };
        let mut parent = None;
        for mut member in self.members.drain(index..end) {
            member.close_connections(brokers);
            parent = member.parent;
        }
        for member in &mut self.members {
            member.wake();
            if Some(member.pid) == parent {
                member.signal(Signal::CHILD.as_raw());
            }
        }
    }
}
