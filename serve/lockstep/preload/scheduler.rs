//! Runs one thread at a time. A thread runs until it waits, and the seed then chooses among the
//! threads that are ready.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::ffi::c_int;
use core::sync::atomic::{AtomicU32, AtomicUsize, Ordering};

use crate::clocks::Deadline;
use crate::passthrough::Waiter;
use crate::protocol::NEVER;
use crate::random::Generator;
use crate::signals::Pending;
use crate::sys::{Global, Pointer, PollFd, is_state_borrowed, poll_now, pthread_self};
use crate::{clocks, link, locks, passthrough, signals, sockets};

/// The value of [`RUNNING`] while the scheduler itself runs, or if the process is not simulated.
const NO_THREAD: usize = 0;
/// The value of [`RUNNING`] before the process has joined the simulation.
const NOT_STARTED: usize = 1;
/// The number of thread switches after which time advances, even though threads keep waking each
/// other.
const SWITCHES_MAX: u32 = 5_000;
/// The simulated time that such a series of switches takes, in microseconds.
const SWITCHES_TIME: u64 = 1_000;
/// The effort after which a thread that never waits is put to sleep. A clock reading has an effort
/// of 1.
const EFFORT_MAX: u32 = 1_000;
/// The effort of a wait that ends immediately.
pub const POLL_EFFORT: u32 = 40;

/// The `pthread_t` of the running thread.
static RUNNING: AtomicUsize = AtomicUsize::new(NOT_STARTED);
static SCHEDULER: Global<Scheduler> = Global::new(Scheduler::new());

/// The condition for which a thread waits.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Condition {
    /// Only the deadline ends the wait.
    Time,
    /// A call to [`notify`] with this address.
    Notification(usize),
    /// Like `Notification`, but a change of the 32-bit word at this address also ends the wait,
    /// because another process cannot call [`notify`].
    SharedWord(usize),
    /// The release of the lock at this address. A change of the lock's first word reveals that
    /// another process has released it.
    Unlock(usize),
    /// A positive value of a semaphore, which another process may post.
    Semaphore(Pointer),
    /// The readiness of one of these file descriptors.
    Descriptors(*const PollFd, usize),
    /// The arrival of any signal, which includes the exit of a child process.
    Signal,
}

impl Condition {
    /// Reads the word that another process may change, or returns 0 if the condition has none.
    fn read_word(self) -> u32 {
        let (Self::SharedWord(address) | Self::Unlock(address)) = self else { return 0 };
        // SAFETY: a thread is waiting for the object at this address, so it is valid.
        unsafe { (address as *const u32).read_volatile() }
    }
}

/// The reason why a wait ended.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Wakeup {
    /// The condition may hold. The caller must check it again.
    Notified,
    TimedOut,
    /// A signal handler ran. `restarts` is set if the handler has the flag `SA_RESTART`.
    Interrupted {
        restarts: bool,
    },
}

/// The word on which a thread sleeps in the kernel until it is chosen.
pub struct Gate(AtomicU32);

impl Gate {
    fn open(&self) {
        self.0.store(1, Ordering::SeqCst);
        // SAFETY: the operation is FUTEX_WAKE_PRIVATE, which only compares the address.
        unsafe { kernel!(FUTEX, self.0.as_ptr(), 129, 1) };
    }

    fn pass(&self) {
        while self.0.swap(0, Ordering::SeqCst) == 0 {
            // SAFETY: the operation is FUTEX_WAIT_PRIVATE on a valid word, without a timeout.
            unsafe { kernel!(FUTEX, self.0.as_ptr(), 128, 0, 0) };
        }
    }
}

struct Thread {
    id: usize,
    /// Gates are reused and never freed, because a thread can still be inside [`Gate::open`] when
    /// the gate's owner exits.
    gate: &'static Gate,
    /// The thread's condition, or `None` if the thread is ready.
    condition: Option<Condition>,
    /// The result of [`Condition::read_word`] when the wait began.
    word: u32,
    deadline: Deadline,
    /// The position in the order in which the threads began to wait.
    ticket: u64,
    has_timed_out: bool,
    /// The signals that the thread should handle next.
    signals: Pending,
    effort: u32,
    /// The number of times that the thread was put to sleep since it last waited voluntarily.
    forced_sleeps: u64,
}

struct Scheduler {
    threads: Vec<Thread>,
    spare_gates: Vec<&'static Gate>,
    /// The index of the running thread.
    current: usize,
    choices: Generator,
    tickets: u64,
    /// The number of threads that wait for a lock. Most unlock operations find none.
    lock_waiters: usize,
    switches: u32,
    /// The kernel's ID of a thread that has left the simulation but may not have exited yet, or 0.
    exiting: usize,
    descriptors: Vec<PollFd>,
}

impl Scheduler {
    const fn new() -> Self {
        Self {
            threads: Vec::new(),
            spare_gates: Vec::new(),
            current: 0,
            choices: Generator::new(0),
            tickets: 0,
            lock_waiters: 0,
            switches: 0,
            exiting: 0,
            descriptors: Vec::new(),
        }
    }

    fn wake(&mut self, index: usize) {
        let condition = self.threads[index].condition.take();
        self.lock_waiters -= usize::from(matches!(condition, Some(Condition::Unlock(_))));
    }

    fn choose(&mut self) -> Option<usize> {
        let ready =
            || self.threads.iter().enumerate().filter(|(_, thread)| thread.condition.is_none());
        let count = ready().count() as u64;
        let choice = if count > 1 { self.choices.next() % count } else { 0 };
        ready().nth(choice as usize).map(|(index, _)| index)
    }

    /// Wakes the threads whose descriptors or shared objects are ready, and collects the output of
    /// the simulated sockets.
    fn poll(&mut self) {
        let mut descriptors = core::mem::take(&mut self.descriptors);
        descriptors.clear();
        sockets::add_far_ends(&mut descriptors);
        let far_ends = descriptors.len();
        self.threads.iter().for_each(|thread| descriptors.extend_from_slice(thread.descriptors()));
        let is_any_ready = !descriptors.is_empty() && poll_now(&mut descriptors, 0);
        let (far_ends, mut rest) = descriptors.split_at(far_ends);
        for index in 0..self.threads.len() {
            let (own, others) = rest.split_at(self.threads[index].descriptors().len());
            rest = others;
            let has_changed = match self.threads[index].condition {
                Some(Condition::Semaphore(semaphore)) => locks::is_posted(semaphore),
                Some(condition) => condition.read_word() != self.threads[index].word,
                None => false,
            };
            if has_changed || own.iter().any(|descriptor| descriptor.returned != 0) {
                self.wake(index);
            }
        }
        let has_received = is_any_ready && sockets::transfer(far_ends);
        self.descriptors = descriptors;
        if has_received {
            self.poll();
        }
    }

    fn expire(&mut self, now: u64) {
        for index in 0..self.threads.len() {
            if self.threads[index].condition.is_some()
                && self.threads[index].deadline.expiry() <= now
            {
                self.threads[index].has_timed_out = true;
                self.wake(index);
            }
        }
    }

    fn find_waiter(&self, fd: c_int, requester: usize) -> Option<Waiter> {
        let classify = |thread: &Thread| {
            let matching = thread.descriptors().iter().filter(|polled| polled.fd == fd).count();
            let is_requester = thread.id == requester && matching == thread.descriptors().len();
            (matching > 0).then_some(if is_requester {
                Waiter::Requester
            } else {
                Waiter::Background
            })
        };
        self.threads.iter().filter_map(classify).max()
    }

    fn has_ready_thread(&self) -> bool {
        self.threads.iter().any(|thread| thread.condition.is_none())
    }
}

impl Thread {
    fn descriptors(&self) -> &[PollFd] {
        match self.condition {
            // SAFETY: the waiting thread keeps its array alive.
            Some(Condition::Descriptors(first, count @ 1..)) => unsafe {
                core::slice::from_raw_parts(first, count)
            },
            _ => &[],
        }
    }
}

/// Returns whether the scheduler has chosen the calling thread. The first call joins the
/// simulation.
#[inline]
pub fn is_running_thread() -> bool {
    let running = RUNNING.load(Ordering::Relaxed);
    (running == pthread_self() && !is_state_borrowed()) || (running == NOT_STARTED && start())
}

/// Joins the simulation with the calling thread as the only one. Returns `false` if the process
/// runs in real time.
#[cold]
pub fn start() -> bool {
    RUNNING.store(NO_THREAD, Ordering::SeqCst);
    let Some(seed) = link::join() else { return false };
    SCHEDULER.with(|scheduler| {
        *scheduler = Scheduler { choices: Generator::new(seed), ..Scheduler::new() }
    });
    crate::random::seed(!seed);
    add_thread(pthread_self(), new_gate());
    crate::threads::watch_exit();
    RUNNING.store(pthread_self(), Ordering::SeqCst);
    true
}

/// Calls `action` without intercepting anything that a signal handler calls in the meantime.
pub fn without_interception<R>(action: impl FnOnce() -> R) -> R {
    let running = RUNNING.swap(NO_THREAD, Ordering::SeqCst);
    let result = action();
    RUNNING.store(running, Ordering::SeqCst);
    result
}

pub fn new_gate() -> &'static Gate {
    SCHEDULER
        .with(|scheduler| scheduler.spare_gates.pop())
        .unwrap_or_else(|| Box::leak(Box::new(Gate(AtomicU32::new(0)))))
}

pub fn add_thread(id: usize, gate: &'static Gate) {
    let thread = Thread {
        id,
        gate,
        condition: None,
        word: 0,
        deadline: Deadline::NEVER,
        ticket: 0,
        has_timed_out: false,
        signals: Pending::default(),
        effort: 0,
        forced_sleeps: 0,
    };
    SCHEDULER.with(|scheduler| scheduler.threads.push(thread));
}

pub fn has_thread(id: usize) -> bool {
    SCHEDULER.with(|scheduler| scheduler.threads.iter().any(|thread| thread.id == id))
}

/// Sleeps until the calling thread is chosen.
pub fn await_turn(gate: &Gate) {
    gate.pass();
    // An exiting thread returns its stack and its memory arena, which the next thread may reuse.
    let exiting = SCHEDULER.with(|scheduler| core::mem::take(&mut scheduler.exiting));
    // SAFETY: signal 0 only tests whether the thread exists.
    while exiting != 0 && unsafe { kernel!(TGKILL, kernel!(GETPID), exiting, 0) } == 0 {
        unsafe { kernel!(SCHED_YIELD) };
    }
    RUNNING.store(pthread_self(), Ordering::SeqCst);
}

/// Removes the running thread from the simulation and passes control to another thread.
pub fn leave() {
    RUNNING.store(NO_THREAD, Ordering::SeqCst);
    notify(Condition::Notification(pthread_self()), usize::MAX);
    // SAFETY: the calls take no pointer.
    let (thread_id, process_id) = unsafe { (kernel!(GETTID), kernel!(GETPID)) };
    let is_last = SCHEDULER.with(|scheduler| {
        let thread = scheduler.threads.remove(scheduler.current);
        scheduler.spare_gates.push(thread.gate);
        // The kernel releases the robust mutexes of a thread that exits.
        for index in 0..scheduler.threads.len() {
            if matches!(scheduler.threads[index].condition, Some(Condition::Unlock(_))) {
                scheduler.wake(index);
            }
        }
        // The kernel keeps the main thread until the whole process exits.
        scheduler.exiting = if thread_id == process_id { 0 } else { thread_id as usize };
        scheduler.threads.is_empty()
    });
    if !is_last {
        next_thread().open();
    }
}

/// Waits until a condition may hold or the deadline expires.
pub fn wait(condition: Condition, deadline: impl Into<Deadline>) -> Wakeup {
    let (started, deadline) = (clocks::now(), deadline.into());
    if deadline.expiry() <= started {
        charge(POLL_EFFORT);
        return Wakeup::TimedOut;
    }
    let has_timed_out = suspend(condition, deadline);
    let has_waited = clocks::now() >= started + 1_000;
    let pending = SCHEDULER.with(|scheduler| {
        let thread = &mut scheduler.threads[scheduler.current];
        if has_waited {
            (thread.effort, thread.forced_sleeps) = (0, 0);
        }
        core::mem::take(&mut thread.signals)
    });
    let wakeup = if has_timed_out { Wakeup::TimedOut } else { Wakeup::Notified };
    signals::handle(pending).unwrap_or(wakeup)
}

/// Passes control to other threads, and returns whether the deadline ended the wait.
fn suspend(condition: Condition, deadline: Deadline) -> bool {
    RUNNING.store(NO_THREAD, Ordering::SeqCst);
    let gate = SCHEDULER.with(|scheduler| {
        scheduler.tickets += 1;
        scheduler.lock_waiters += usize::from(matches!(condition, Condition::Unlock(_)));
        let thread = &mut scheduler.threads[scheduler.current];
        (thread.condition, thread.deadline, thread.ticket, thread.has_timed_out) =
            (Some(condition), deadline, scheduler.tickets, false);
        thread.word = condition.read_word();
        thread.gate
    });
    let next = next_thread();
    if core::ptr::eq(next, gate) {
        RUNNING.store(pthread_self(), Ordering::SeqCst);
    } else {
        next.open();
        await_turn(gate);
    }
    SCHEDULER.with(|scheduler| scheduler.threads[scheduler.current].has_timed_out)
}

/// Takes steps until a thread is ready, makes that thread the current one, and returns its gate.
fn next_thread() -> &'static Gate {
    link::note_activity();
    let is_overdue = SCHEDULER.with(|scheduler| {
        scheduler.switches += 1;
        scheduler.switches > SWITCHES_MAX
    });
    if is_overdue {
        SCHEDULER.with(Scheduler::poll);
        step(clocks::now() + SWITCHES_TIME);
    }
    loop {
        let chosen = SCHEDULER.with(|scheduler| {
            if !scheduler.has_ready_thread() {
                scheduler.poll();
            }
            if !scheduler.has_ready_thread()
                && passthrough::await_responses(&|fd, requester| {
                    scheduler.find_waiter(fd, requester)
                })
            {
                scheduler.poll();
            }
            scheduler.current = scheduler.choose()?;
            Some(scheduler.threads[scheduler.current].gate)
        });
        if let Some(gate) = chosen {
            return gate;
        }
        let deadline = SCHEDULER
            .with(|scheduler| scheduler.threads.iter().map(|thread| thread.deadline.expiry()).min())
            .unwrap_or(NEVER);
        step(deadline.min(signals::next_alarm()).min(passthrough::next_check()));
    }
}

fn step(deadline: u64) {
    link::step(deadline);
    signals::check_alarm();
    SCHEDULER.with(|scheduler| {
        scheduler.switches = 0;
        scheduler.expire(clocks::now());
    });
}

/// Wakes up to `count` threads that wait for a condition, starting with the one that has waited
/// longest. Returns their number.
pub fn notify(condition: Condition, count: usize) -> usize {
    SCHEDULER.with(|scheduler| {
        if matches!(condition, Condition::Unlock(_)) && scheduler.lock_waiters == 0 {
            return 0;
        }
        let mut woken = 0;
        while woken < count {
            let waiting = scheduler
                .threads
                .iter()
                .enumerate()
                .filter(|(_, thread)| thread.condition == Some(condition));
            let Some((index, _)) = waiting.min_by_key(|(_, thread)| thread.ticket) else { break };
            scheduler.wake(index);
            woken += 1;
        }
        woken
    })
}

/// The thread that should handle a signal.
#[derive(Clone, Copy)]
pub enum Recipient {
    /// The oldest thread.
    First,
    /// The thread that was created after the running one.
    Next,
    Thread(usize),
}

/// Makes a thread handle a signal when its current or next wait ends. Returns `false` if there is
/// no such thread.
pub fn interrupt(recipient: Recipient, signal_bit: u64) -> bool {
    SCHEDULER.with(|scheduler| {
        let index = match recipient {
            Recipient::First => Some(0),
            Recipient::Next => Some(scheduler.current + 1),
            Recipient::Thread(id) => scheduler.threads.iter().position(|thread| thread.id == id),
        };
        let Some(index) = index.filter(|index| *index < scheduler.threads.len()) else {
            return false;
        };
        let pending = &mut scheduler.threads[index].signals;
        match recipient {
            Recipient::Thread(_) => pending.for_thread |= signal_bit,
            Recipient::First | Recipient::Next => pending.for_process |= signal_bit,
        }
        scheduler.wake(index);
        true
    })
}

/// Counts a call that did not wait. Computation takes no simulated time, so a thread that polls in
/// a loop would otherwise stop the clock. The sleeps grow slowly, so that real work is hardly
/// delayed and an endless loop becomes cheap.
pub fn charge(effort: u32) {
    let sleep = SCHEDULER.with(|scheduler| {
        let thread = &mut scheduler.threads[scheduler.current];
        thread.effort += effort;
        (thread.effort >= EFFORT_MAX).then(|| {
            (thread.effort, thread.forced_sleeps) = (0, thread.forced_sleeps + 1);
            (250 + 5 * thread.forced_sleeps).min(20_000)
        })
    });
    let Some(sleep) = sleep else { return };
    clocks::add_processor_time(sleep);
    suspend(Condition::Time, Deadline::Monotonic(clocks::now() + sleep));
    let pending = SCHEDULER
        .with(|scheduler| core::mem::take(&mut scheduler.threads[scheduler.current].signals));
    signals::handle(pending);
}

/// Collects the output of the simulated sockets without switching threads.
pub fn collect_output() {
    SCHEDULER.with(Scheduler::poll);
}
