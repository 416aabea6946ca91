//! The simulator's event queue, which holds faults, in-flight messages and timers.
//!
//! Every process has one timer of each kind. Entries are ordered by the tuple
//! `(time, class, tie, process, source, sequence)`. Among entries that are due at the same instant,
//! faults run first, then timers and then messages. This order applies even if a fault is added at
//! the instant when it is due.
//!
//! `tiebreaker` is a random tiebreaker that is chosen only when two entries of the same class are
//! due at the same instant. With `randomness = "none"`, all tiebreakers are equal, so the last
//! three fields of the tuple determine the order. Faults have no tiebreaker and run in the order of
//! the scenario file. Messages in the same direction on one connection need no tiebreaker, because
//! each message arrives strictly later than the previous message.
//!
//! Invariant: the order of two entries depends only on their sort keys, not on when the entries
//! were added.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::sync::Arc;
use tribunal_model::sorted::{SortedSet, StableSort};

use super::faults::FaultTask;
use super::process::ProcessIndex;
use super::transport::{BoxedMessage, InFlightMessage};
use tribunal_model::choice::{ChoiceKind, Choices, Distribution, Subject};
use tribunal_model::ids::{ProcessId, Step};
use tribunal_model::time::{Duration, Instant};

/// The timers of a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Timer {
    /// Fires when a process finishes handling an input. The process then sends its outgoing
    /// messages and handles its next input.
    TurnEnd,
    /// Fires at the state machine's next deadline.
    Deadline,
    /// Fires when the process is due to start, run a scheduled command or generate a record.
    Script,
}

const TIMERS: [Timer; 3] = [Timer::TurnEnd, Timer::Deadline, Timer::Script];

/// A queue entry that is due.
#[derive(Clone, Debug)]
pub(super) enum DueEntry {
    Fault(FaultTask),
    Timer(ProcessIndex, Timer),
    Message(BoxedMessage),
}

#[derive(Clone, Debug)]
pub(super) struct EventQueue {
    names: Arc<[ProcessId]>,
    faults: BinaryHeap<Reverse<QueueEntry<FaultTask>>>,
    messages: BinaryHeap<Reverse<QueueEntry<BoxedMessage>>>,
    timers: TimerTree,
    /// The tiebreaker of each timer, or [`UNASSIGNED`] if none has been chosen.
    tiebreakers: Vec<u64>,
    /// A cache of the most recent group of timers that were all due at the same instant.
    tied: TiedTimers,
}

/// The timers that are due at one instant, sorted by tiebreaker. Thousands of clients can share a
/// deadline, so this cache avoids repeating the search for each timer.
#[derive(Clone, Debug, Default)]
struct TiedTimers {
    at: Instant,
    assigned: SortedSet<(u64, usize)>,
    /// The timers that are due at this instant but have not been assigned a tiebreaker yet.
    unassigned: Vec<usize>,
}

impl TiedTimers {
    fn count(&self) -> usize {
        self.assigned.len() + self.unassigned.len()
    }

    fn remove(&mut self, index: usize, tiebreaker: u64) {
        if !self.assigned.remove(&(tiebreaker, index)) {
            self.unassigned.retain(|other| *other != index);
        }
    }
}

/// Marks an entry that has no tiebreaker yet. This value sorts before every real tiebreaker.
const UNASSIGNED: u64 = 0;
/// The smallest tiebreaker, which every entry gets with `randomness = "none"`.
const MIN_TIEBREAKER: u64 = 1;

#[derive(Clone, Debug)]
struct QueueEntry<T> {
    at: Instant,
    tiebreaker: u64,
    process: u32,
    source: u32,
    sequence: u64,
    payload: T,
}

impl<T> QueueEntry<T> {
    fn key(&self) -> (Instant, u64, u32, u32, u64) {
        (self.at, self.tiebreaker, self.process, self.source, self.sequence)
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
        // Compare the times first, because they nearly always differ.
        if self.at == other.at { self.key().cmp(&other.key()) } else { self.at.cmp(&other.at) }
    }
}

/// The expiry time of a timer that is not set.
const NEVER: Instant = Instant(u64::MAX);

/// A binary tree of timer deadlines. Setting a timer takes logarithmic time. The timers are the
/// leaves, and each inner node stores the earliest time in its subtree. The root is node 1, and the
/// children of node n are nodes 2n and 2n + 1.
#[derive(Clone, Debug)]
struct TimerTree {
    earliest: Vec<Instant>,
    /// The index and time of a timer that is strictly earlier than all timers in the tree, and
    /// whose leaf is not set. Most turns end before anything else is due, so their timers never
    /// enter the tree.
    front: Option<(usize, Instant)>,
}

impl TimerTree {
    fn new(count: usize) -> Self {
        Self { earliest: vec![NEVER; 2 * count.next_power_of_two()], front: None }
    }

    fn at(&self, number: usize) -> Instant {
        self.earliest.get(number).copied().unwrap_or(NEVER)
    }

    fn width(&self) -> usize {
        self.earliest.len() / 2
    }

    fn time(&self, index: usize) -> Instant {
        match self.front {
            Some((front, at)) if front == index => at,
            _ => self.at(self.width() + index),
        }
    }

    /// Returns the earliest expiry time of any timer.
    fn first(&self) -> Instant {
        self.front.map_or_else(|| self.at(1), |(_, at)| at)
    }

    /// Sets a timer and returns its previous time.
    #[inline(always)]
    fn set(&mut self, index: usize, at: Instant) -> Instant {
        let leaf = self.at(self.width() + index);
        let mut before = leaf;
        match self.front.take_if(|(front, front_at)| *front == index || at <= *front_at) {
            Some((front, front_at)) if front == index => before = front_at,
            Some((front, front_at)) => self.set_leaf(front, front_at),
            None => {}
        }
        if leaf == NEVER && self.front.is_none() && at < self.at(1) {
            self.front = Some((index, at));
        } else if leaf != at {
            self.set_leaf(index, at);
        }
        before
    }

    #[inline(never)]
    fn set_leaf(&mut self, index: usize, at: Instant) {
        let mut number = self.width() + index;
        let Some(entry) = self.earliest.get_mut(number) else { return };
        *entry = at;
        // Keep the running minimum in a local variable while walking up the tree, so that only the
        // sibling node has to be read at each level.
        let mut earliest = at;
        while number > 1 {
            earliest = earliest.min(self.at(number ^ 1));
            number /= 2;
            match self.earliest.get_mut(number) {
                Some(entry) if *entry != earliest => *entry = earliest,
                // The minimum of this subtree is unchanged, so its ancestors need no update.
                _ => break,
            }
        }
    }

    /// Returns the earliest timer and whether any other timer is due at the same time.
    fn first_timer(&self) -> (usize, bool) {
        if let Some((index, _)) = self.front {
            return (index, false);
        }
        let (pairs, _) = self.earliest.as_chunks::<2>();
        let (mut number, mut is_tied) = (1, false);
        // `pairs[n]` holds the two children of node `n`, and leaves have no entry. Descend into the
        // child with the earlier time.
        while let Some([left, right]) = pairs.get(number) {
            is_tied |= left == right;
            number = 2 * number + usize::from(right < left);
        }
        (number - self.width(), is_tied)
    }

    /// Returns all timers that are due at the earliest time, in index order. The timers must
    /// be tied, which means that all of them are in the tree.
    fn first_timers(&self) -> Vec<usize> {
        let (first, mut stack, mut timers) = (self.first(), vec![1], Vec::new());
        while let Some(number) = stack.pop() {
            if self.at(number) != first {
                continue;
            }
            if number < self.width() {
                // Push the left child last, so that the left subtree is visited first.
                stack.extend([2 * number + 1, 2 * number]);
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
        let (timers, tiebreakers) = (TimerTree::new(count), vec![UNASSIGNED; count]);
        Self {
            names,
            faults: BinaryHeap::new(),
            messages: BinaryHeap::new(),
            timers,
            tiebreakers,
            tied: TiedTimers::default(),
        }
    }

    /// Adds timers for new processes after the existing processes.
    pub(super) fn grow(&mut self, names: Arc<[ProcessId]>) {
        let count = names.len() * TIMERS.len();
        // Growing the tree moves its leaves, but the timer indexes do not change, so `tiebreakers`
        // and `tied` remain valid.
        let before = std::mem::replace(&mut self.timers, TimerTree::new(count));
        for index in 0..self.tiebreakers.len() {
            self.timers.set(index, before.time(index));
        }
        self.tiebreakers.resize(count, UNASSIGNED);
        self.names = names;
    }

    /// Schedules a fault task. Tasks that are due at the same instant are sorted by `sort_key` and
    /// then by `rank`.
    pub(super) fn push_fault(&mut self, at: Instant, sort_key: u64, rank: u64, task: FaultTask) {
        self.faults.push(Reverse(QueueEntry {
            at,
            tiebreaker: sort_key,
            process: 0,
            source: 0,
            sequence: rank,
            payload: task,
        }));
    }

    /// Gives each fault task a new time, or removes the task if `reschedule` returns `None`.
    pub(super) fn reschedule_faults(
        &mut self,
        reschedule: impl Fn(FaultTask, Instant) -> Option<Instant>,
    ) {
        for Reverse(entry) in std::mem::take(&mut self.faults) {
            if let Some(at) = reschedule(entry.payload, entry.at) {
                self.faults.push(Reverse(QueueEntry { at, ..entry }));
            }
        }
    }

    pub(super) fn fault_tasks(&self) -> impl Iterator<Item = FaultTask> {
        self.faults.iter().map(|Reverse(entry)| entry.payload)
    }

    /// Schedules a message to arrive at time `at`.
    pub(super) fn push_message(&mut self, at: Instant, message: BoxedMessage) {
        let (process, source, sequence) =
            (message.to.number(), message.from.number(), message.sequence);
        self.messages.push(Reverse(QueueEntry {
            at,
            tiebreaker: UNASSIGNED,
            process,
            source,
            sequence,
            payload: message,
        }));
    }

    /// Removes the in-flight messages that match `predicate`, and returns them in send order.
    pub(super) fn take_messages(
        &mut self,
        predicate: impl Fn(&InFlightMessage) -> bool,
    ) -> Vec<BoxedMessage> {
        let mut taken = Vec::new();
        self.messages.retain(|Reverse(entry)| {
            let is_taken = predicate(&entry.payload);
            taken.extend(is_taken.then(|| entry.payload.clone()));
            !is_taken
        });
        taken.stable_sort_by_key(|message| message.sequence);
        taken
    }

    /// Like [`Self::set`], but inlined for the timers that every turn sets.
    #[inline(always)]
    pub(super) fn set_inline(&mut self, process: ProcessIndex, timer: Timer, at: Instant) {
        self.set_timer(Self::timer_index(process, timer), at);
    }

    /// Sets or reschedules a timer.
    pub(super) fn set(&mut self, process: ProcessIndex, timer: Timer, at: Instant) {
        self.set_timer(Self::timer_index(process, timer), at);
    }

    #[inline(always)]
    fn set_timer(&mut self, index: usize, at: Instant) {
        let Some(tiebreaker) = self.tiebreakers.get_mut(index) else { return };
        let tiebreaker = std::mem::replace(tiebreaker, UNASSIGNED);
        let before = self.timers.set(index, at);
        // `break_timer_tie` searches only the `tied` cache, so the cache must contain exactly the
        // timers that are due at `tied.at`.
        if before == self.tied.at || at == self.tied.at {
            self.update_tied(index, tiebreaker, before, at);
        }
    }

    #[inline(never)]
    fn update_tied(&mut self, index: usize, tiebreaker: u64, before: Instant, at: Instant) {
        if self.tied.count() > 0 {
            if before == self.tied.at {
                self.tied.remove(index, tiebreaker);
            }
            if at == self.tied.at {
                self.tied.unassigned.push(index);
            }
        }
    }

    pub(super) fn clear(&mut self, process: ProcessIndex, timer: Timer) {
        self.set(process, timer, NEVER);
    }

    pub(super) fn is_set(&self, process: ProcessIndex, timer: Timer) -> bool {
        self.timers.time(Self::timer_index(process, timer)) != NEVER
    }

    /// Returns the in-flight messages and their arrival times, in no particular order.
    pub(super) fn in_flight(&self) -> impl Iterator<Item = (Instant, &InFlightMessage)> {
        self.messages.iter().map(|Reverse(entry)| (entry.at, &*entry.payload))
    }

    /// Returns the time of the next entry.
    #[inline]
    pub(super) fn next_time(&self) -> Option<Instant> {
        let fault_at = self.faults.peek().map_or(NEVER, |Reverse(entry)| entry.at);
        let message_at = self.messages.peek().map_or(NEVER, |Reverse(entry)| entry.at);
        Some(self.timers.first().min(fault_at).min(message_at)).filter(|at| *at != NEVER)
    }

    /// Returns the time of the next fault task or scheduled command, or the highest time if there
    /// is none.
    pub(super) fn next_scripted(&self) -> Instant {
        let scripts = (0..self.names.len()).map(|index| {
            self.timers.time(Self::timer_index(ProcessIndex::new(index), Timer::Script))
        });
        scripts.chain(self.faults.peek().map(|Reverse(entry)| entry.at)).min().unwrap_or(NEVER)
    }

    /// Delays the messages in flight that were sent before the step `before`.
    pub(super) fn postpone_messages(&mut self, before: Step, by: Duration) {
        let mut entries = std::mem::take(&mut self.messages).into_vec();
        for Reverse(entry) in
            entries.iter_mut().filter(|Reverse(entry)| entry.payload.sent < before)
        {
            entry.at = entry.at.plus(by);
        }
        self.messages = entries.into();
    }

    /// Like [`Self::pop`], but much faster. Returns `None` unless the next entry is the end of a
    /// turn and no other entry is due at the same instant.
    #[inline]
    pub(super) fn pop_turn_end(&mut self, end: Instant) -> Option<(Instant, ProcessIndex)> {
        let (index, at) = self.timers.front?;
        let process = ProcessIndex::new(index / TIMERS.len());
        let is_next = at <= end
            && at != self.tied.at
            && index == Self::timer_index(process, Timer::TurnEnd)
            && self.faults.peek().is_none_or(|Reverse(entry)| entry.at > at)
            && self.messages.peek().is_none_or(|Reverse(entry)| entry.at > at);
        // The tiebreaker needs no reset, because setting the timer again resets it.
        self.timers.front.take_if(|_| is_next).map(|_| (at, process))
    }

    /// Removes and returns the next entry, unless that entry is due after `end`.
    pub(super) fn pop(
        &mut self,
        end: Instant,
        choices: &mut Choices,
    ) -> Option<(Instant, DueEntry)> {
        let at = self.next_time().filter(|at| *at <= end)?;
        // A fault always fires before any process runs at the same instant, so a scripted fault and
        // an interactively injected fault produce the same run.
        if self.faults.peek().is_some_and(|Reverse(entry)| entry.at == at) {
            return self.faults.pop().map(|Reverse(entry)| (at, DueEntry::Fault(entry.payload)));
        }
        if self.timers.first() == at {
            return Some((at, self.pop_timer(choices)));
        }
        Some((at, DueEntry::Message(self.pop_message(at, choices)?)))
    }

    fn timer_index(process: ProcessIndex, timer: Timer) -> usize {
        process.as_usize() * TIMERS.len() + timer as usize
    }

    fn pop_timer(&mut self, choices: &mut Choices) -> DueEntry {
        let (first, is_tied) = self.timers.first_timer();
        let index = if is_tied { self.break_timer_tie(choices) } else { first };
        self.set_timer(index, NEVER);
        let timer = TIMERS
            .get(index % TIMERS.len())
            .copied()
            .expect("a remainder is smaller than the divisor");
        DueEntry::Timer(ProcessIndex::new(index / TIMERS.len()), timer)
    }

    /// Picks the first of several timers that are due at the same instant. A timer gets its
    /// tiebreaker the first time it ties with another timer.
    #[inline(never)]
    fn break_timer_tie(&mut self, choices: &mut Choices) -> usize {
        let at = self.timers.first();
        if self.tied.at != at || self.tied.count() == 0 {
            self.tied = TiedTimers {
                at,
                assigned: SortedSet::new(),
                unassigned: self.timers.first_timers(),
            };
        }
        if self.tied.count() > 1 {
            let mut unassigned = std::mem::take(&mut self.tied.unassigned);
            // The random choices must not depend on the order in which the timers were set.
            unassigned.stable_sort();
            for index in unassigned {
                let process =
                    self.names.get(index / TIMERS.len()).copied().unwrap_or(ProcessId::World);
                let Some(tiebreaker) = self.tiebreakers.get_mut(index) else { continue };
                if *tiebreaker == UNASSIGNED {
                    *tiebreaker = sample_tiebreaker(
                        Subject::for_process(process)
                            .with_detail(1 + (index % TIMERS.len()) as u64),
                        choices,
                    );
                }
                self.tied.assigned.insert((*tiebreaker, index));
            }
        }
        let first = self.tied.assigned.first().map(|(_, index)| *index);
        first.or_else(|| self.tied.unassigned.first().copied()).unwrap_or(0)
    }

    fn pop_message(&mut self, at: Instant, choices: &mut Choices) -> Option<BoxedMessage> {
        let Reverse(first) = self.messages.pop()?;
        let is_alone = self.messages.peek().is_none_or(|Reverse(second)| second.at != at);
        // Entries without a tiebreaker sort first. If the first queue entry has a tiebreaker, then
        // every other entry that is due at the same instant also has one.
        if is_alone || first.tiebreaker != UNASSIGNED {
            return Some(first.payload);
        }
        self.break_message_tie(first, choices)
    }

    /// Assigns tiebreakers to the messages that are due together with `first`, and returns the
    /// message that is delivered first.
    #[inline(never)]
    fn break_message_tie(
        &mut self,
        first: QueueEntry<BoxedMessage>,
        choices: &mut Choices,
    ) -> Option<BoxedMessage> {
        let at = first.at;
        // The heap returns entries in key order, so the random choices do not depend on the heap's
        // internal layout.
        let mut unassigned = vec![first];
        while self
            .messages
            .peek()
            .is_some_and(|Reverse(next)| next.at == at && next.tiebreaker == UNASSIGNED)
        {
            unassigned.extend(self.messages.pop().map(|Reverse(next)| next));
        }
        for entry in &mut unassigned {
            let name = |index: ProcessIndex| {
                self.names.get(index.as_usize()).copied().unwrap_or(ProcessId::World)
            };
            entry.tiebreaker = sample_tiebreaker(
                Subject::link(name(entry.payload.from), name(entry.payload.to), 0),
                choices,
            );
        }
        self.messages.extend(unassigned.into_iter().map(Reverse));
        self.messages.pop().map(|Reverse(first)| first.payload)
    }
}

fn sample_tiebreaker(subject: Subject, choices: &mut Choices) -> u64 {
    MIN_TIEBREAKER
        + choices.choose(
            ChoiceKind::Tie,
            subject,
            Distribution::Range { low: 0, high: 0xffff_ffff, quiet: 0 },
        )
}
