//! The queue of a world: faults, messages in flight, and timers, of which every process has one of each kind.
//!
//! Entries are ordered by (time, class, tie, process, source, sequence). The classes are fault, timer, message: a fault at time t
//! comes before all else at t, even when it was added at t. `tie` is a choice, drawn only when two entries of one class are due at
//! one instant; with `luck = "none"` all ties are equal, and process, source and sequence decide. Faults draw no tie: they keep the
//! order of the file. Messages in one direction of a connection need none: each arrives later than the one before.
//!
//! Invariant: the order of two entries depends on their keys alone, not on when they were added.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::sync::Arc;
use tribunal_model::sorted::SortedSet;

use super::faults::FaultTask;
use super::network::Flight;
use super::process::ProcessIndex;
use crate::choice::{ChoiceKind, Choices, Odds, Subject};
use crate::ids::ProcessId;
use crate::time::Instant;

/// The timers of a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Timer {
    /// The turn is over: its messages leave, and the process takes its next input.
    TurnEnd,
    /// The machine's next deadline.
    Deadline,
    /// The next step of the process's script.
    Script,
}

const TIMERS: [Timer; 3] = [Timer::TurnEnd, Timer::Deadline, Timer::Script];

/// The entry that is due.
#[derive(Clone, Debug)]
pub(super) enum Due {
    Fault(FaultTask),
    Timer(ProcessIndex, Timer),
    Message(Arc<Flight>),
}

#[derive(Clone, Debug)]
pub(super) struct EventQueue {
    names: Arc<[ProcessId]>,
    faults: BinaryHeap<Reverse<QueueEntry<FaultTask>>>,
    messages: BinaryHeap<Reverse<QueueEntry<Arc<Flight>>>>,
    timers: TimerTree,
    /// The tie that each timer has drawn, or [`UNDRAWN`].
    ties: Vec<u64>,
    /// The timers of the last instant at which several were due.
    tied: TiedTimers,
}

/// The timers of one instant in the order of their ties. Thousands of clients may have the same deadline, so they are not searched
/// anew for each.
#[derive(Clone, Debug, Default)]
struct TiedTimers {
    at: Instant,
    drawn: SortedSet<(u64, usize)>,
    /// Those that were set to this instant since the last draw.
    undrawn: Vec<usize>,
}

impl TiedTimers {
    fn count(&self) -> usize {
        self.drawn.len() + self.undrawn.len()
    }

    fn remove(&mut self, index: usize, tie: u64) {
        if !self.drawn.remove(&(tie, index)) {
            self.undrawn.retain(|other| *other != index);
        }
    }
}

/// No tie was drawn yet. Sorts before every drawn one.
const UNDRAWN: u64 = 0;
/// The tie of every entry with `luck = "none"`.
const LEAST_TIE: u64 = 1;

#[derive(Clone, Debug)]
struct QueueEntry<T> {
    at: Instant,
    tie: u64,
    process: u32,
    source: u32,
    sequence: u64,
    what: T,
}

impl<T> QueueEntry<T> {
    fn key(&self) -> (Instant, u64, u32, u32, u64) {
        (self.at, self.tie, self.process, self.source, self.sequence)
    }
}

impl<T> PartialEq for QueueEntry<T> {
    fn eq(&self, other: &Self) -> bool {
        self.key() == other.key()
    }
}

impl<T> Eq for QueueEntry<T> {}

impl<T> PartialOrd for QueueEntry<T> {
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

impl<T> Ord for QueueEntry<T> {
    fn cmp(&self, other: &Self) -> std::cmp::Ordering {
        self.key().cmp(&other.key())
    }
}

/// The time of a timer that is not set.
const NEVER: Instant = Instant(u64::MAX);

/// The times of all timers in a binary tree: the root is node 1, the children of node n are 2n and 2n + 1, the timers are the
/// leaves, and each inner node has the earliest time below it. Setting a timer takes logarithmic time.
#[derive(Clone, Debug)]
struct TimerTree {
    least: Vec<Instant>,
}

impl TimerTree {
    fn new(count: usize) -> Self {
        Self { least: vec![NEVER; 2 * count.next_power_of_two()] }
    }

    fn at(&self, number: usize) -> Instant {
        self.least.get(number).copied().unwrap_or(NEVER)
    }

    fn width(&self) -> usize {
        self.least.len() / 2
    }

    fn time(&self, index: usize) -> Instant {
        self.at(self.width() + index)
    }

    /// The earliest time of all.
    fn first(&self) -> Instant {
        self.at(1)
    }

    /// Sets a timer and returns its previous time.
    fn set(&mut self, index: usize, at: Instant) -> Instant {
        let mut number = self.width() + index;
        let Some(entry) = self.least.get_mut(number) else { return NEVER };
        let before = std::mem::replace(entry, at);
        // The least time on the way up stays in a register, and is compared with the sibling's alone.
        let mut least = at;
        while number > 1 {
            least = least.min(self.at(number ^ 1));
            number /= 2;
            match self.least.get_mut(number) {
                Some(entry) if *entry != least => *entry = least,
                // The least of this subtree has not changed, so those above it have not either.
                _ => break,
            }
        }
        before
    }

    /// The timer that is due first, and whether others are due at the same time.
    fn first_timer(&self) -> (usize, bool) {
        let (pairs, _) = self.least.as_chunks::<2>();
        let (mut number, mut is_shared) = (1, false);
        // The children of node n are pair n, and leaves have none. One of the two has the earliest time.
        while let Some([left, right]) = pairs.get(number) {
            is_shared |= left == right;
            number = 2 * number + usize::from(right < left);
        }
        (number - self.width(), is_shared)
    }

    /// All timers that are due at the earliest time, in order.
    fn first_timers(&self) -> Vec<usize> {
        let (first, mut open, mut timers) = (self.first(), vec![1], Vec::new());
        while let Some(number) = open.pop() {
            if self.at(number) != first {
                continue;
            }
            if number < self.width() {
                // The last one is taken first, so the left subtree comes before the right one.
                open.extend([2 * number + 1, 2 * number]);
            } else {
                timers.push(number - self.width());
            }
        }
        timers
    }
}

impl EventQueue {
    pub(super) fn new(names: Arc<[ProcessId]>) -> Self {
        let count = names.len() * TIMERS.len();
        let (timers, ties) = (TimerTree::new(count), vec![UNDRAWN; count]);
        Self { names, faults: BinaryHeap::new(), messages: BinaryHeap::new(), timers, ties, tied: TiedTimers::default() }
    }

    /// Adds processes behind those that are there.
    pub(super) fn grow(&mut self, names: Arc<[ProcessId]>) {
        let count = names.len() * TIMERS.len();
        // A wider tree has its leaves elsewhere. The indexes of the timers stay, so `ties` and `tied` remain valid.
        let before = std::mem::replace(&mut self.timers, TimerTree::new(count));
        for index in 0..self.ties.len() {
            self.timers.set(index, before.time(index));
        }
        self.ties.resize(count, UNDRAWN);
        self.names = names;
    }

    /// `order` is the order among the tasks of one instant.
    pub(super) fn push_fault(&mut self, at: Instant, order: u64, task: FaultTask) {
        self.faults.push(Reverse(QueueEntry { at, tie: UNDRAWN, process: 0, source: 0, sequence: order, what: task }));
    }

    /// `at` is the time of arrival.
    pub(super) fn push_message(&mut self, at: Instant, flight: Arc<Flight>) {
        let (process, source, sequence) = (flight.to.number(), flight.from.number(), flight.sequence);
        self.messages.push(Reverse(QueueEntry { at, tie: UNDRAWN, process, source, sequence, what: flight }));
    }

    /// Sets or moves a timer.
    pub(super) fn set(&mut self, process: ProcessIndex, timer: Timer, at: Instant) {
        self.set_timer(Self::timer_index(process, timer), at);
    }

    #[inline]
    fn set_timer(&mut self, index: usize, at: Instant) {
        let Some(tie) = self.ties.get_mut(index) else { return };
        let tie = std::mem::replace(tie, UNDRAWN);
        let before = self.timers.set(index, at);
        // `draw_timer` searches only `tied`, so that must have all timers of its instant and no other.
        if (before == self.tied.at || at == self.tied.at) && self.tied.count() > 0 {
            if before == self.tied.at {
                self.tied.remove(index, tie);
            }
            if at == self.tied.at {
                self.tied.undrawn.push(index);
            }
        }
    }

    pub(super) fn clear(&mut self, process: ProcessIndex, timer: Timer) {
        self.set(process, timer, NEVER);
    }

    pub(super) fn is_set(&self, process: ProcessIndex, timer: Timer) -> bool {
        self.timers.time(Self::timer_index(process, timer)) != NEVER
    }

    /// The messages in flight with their times of arrival, in no particular order.
    pub(super) fn in_flight(&self) -> impl Iterator<Item = (Instant, &Flight)> {
        self.messages.iter().map(|Reverse(entry)| (entry.at, &*entry.what))
    }

    /// The time of the next entry.
    pub(super) fn next_time(&self) -> Option<Instant> {
        let fault_at = self.faults.peek().map_or(NEVER, |Reverse(entry)| entry.at);
        let message_at = self.messages.peek().map_or(NEVER, |Reverse(entry)| entry.at);
        Some(self.timers.first().min(fault_at).min(message_at)).filter(|at| *at != NEVER)
    }

    /// Removes the next entry, unless it is due later than `end`.
    pub(super) fn pop(&mut self, end: Instant, choices: &mut Choices) -> Option<(Instant, Due)> {
        let timer_at = self.timers.first();
        let fault_at = self.faults.peek().map_or(NEVER, |Reverse(entry)| entry.at);
        let message_at = self.messages.peek().map_or(NEVER, |Reverse(entry)| entry.at);
        let at = fault_at.min(timer_at).min(message_at);
        if at > end || at == NEVER {
            return None;
        }
        // A fault strikes before the turns of its instant, whether the scenario has it or it was injected later: so both give the
        // same run.
        if fault_at == at {
            return self.faults.pop().map(|Reverse(entry)| (at, Due::Fault(entry.what)));
        }
        if timer_at == at {
            return Some((at, self.pop_timer(choices)));
        }
        Some((at, Due::Message(self.pop_message(at, choices)?)))
    }

    fn timer_index(process: ProcessIndex, timer: Timer) -> usize {
        process.as_usize() * TIMERS.len() + timer as usize
    }

    fn pop_timer(&mut self, choices: &mut Choices) -> Due {
        let (first, is_shared) = self.timers.first_timer();
        let index = if is_shared { self.draw_timer(choices) } else { first };
        self.set_timer(index, NEVER);
        let timer = TIMERS.get(index % TIMERS.len()).copied().expect("a remainder is smaller than the divisor");
        Due::Timer(ProcessIndex::new(index / TIMERS.len()), timer)
    }

    /// The first of several timers of one instant. Each draws its tie when it is first due together with another.
    fn draw_timer(&mut self, choices: &mut Choices) -> usize {
        let at = self.timers.first();
        if self.tied.at != at || self.tied.count() == 0 {
            self.tied = TiedTimers { at, drawn: SortedSet::new(), undrawn: self.timers.first_timers() };
        }
        if self.tied.count() > 1 {
            let mut undrawn = std::mem::take(&mut self.tied.undrawn);
            // The draws must not depend on the order in which the timers were set.
            undrawn.sort_unstable();
            for index in undrawn {
                let process = self.names.get(index / TIMERS.len()).copied().unwrap_or(ProcessId::World);
                let Some(tie) = self.ties.get_mut(index) else { continue };
                if *tie == UNDRAWN {
                    *tie = draw(Subject::of(process).about(1 + (index % TIMERS.len()) as u64), choices);
                }
                self.tied.drawn.insert((*tie, index));
            }
        }
        let first = self.tied.drawn.first().map(|(_, index)| *index);
        first.or_else(|| self.tied.undrawn.first().copied()).unwrap_or(0)
    }

    fn pop_message(&mut self, at: Instant, choices: &mut Choices) -> Option<Arc<Flight>> {
        let Reverse(first) = self.messages.pop()?;
        let is_alone = self.messages.peek().is_none_or(|Reverse(second)| second.at != at);
        // Entries without a tie sort first. So when the first has one, all others of this instant have theirs.
        if is_alone || first.tie != UNDRAWN {
            return Some(first.what);
        }
        // The heap returns them in the order of their keys, so the draws do not depend on how it stores them.
        let mut undrawn = vec![first];
        while self.messages.peek().is_some_and(|Reverse(next)| next.at == at && next.tie == UNDRAWN) {
            undrawn.extend(self.messages.pop().map(|Reverse(next)| next));
        }
        for entry in &mut undrawn {
            let name = |index: ProcessIndex| self.names.get(index.as_usize()).copied().unwrap_or(ProcessId::World);
            entry.tie = draw(Subject::link(name(entry.what.from), name(entry.what.to), 0), choices);
        }
        self.messages.extend(undrawn.into_iter().map(Reverse));
        self.messages.pop().map(|Reverse(first)| first.what)
    }
}

fn draw(subject: Subject, choices: &mut Choices) -> u64 {
    LEAST_TIE + choices.choose(ChoiceKind::Tie, subject, Odds::Range { low: 0, high: 0xffff_ffff, quiet: 0 })
}
