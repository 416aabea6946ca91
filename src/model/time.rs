//! Integer time types: instants and durations in microseconds, wall-clock timestamps in
//! milliseconds, and a state machine's timer table.
//!
//! Invariant: this module never reads a clock. An [`Instant`] does not record which clock it came
//! from. Depending on where it is used, an instant refers either to true simulation time or to one
//! process's monotonic clock.

use crate::sorted::{SortedMap, SortedSet};
use std::fmt;

use crate::ids::Step;

/// A point in time, in microseconds since the clock started.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Instant(pub u64);

impl Instant {
    /// The instant at which a clock starts.
    pub const ZERO: Self = Self(0);

    /// Adds a duration to this instant, saturating on overflow.
    #[must_use]
    pub fn plus(self, span: Duration) -> Self {
        Self(self.0.saturating_add(span.0))
    }

    /// Returns the time elapsed since `earlier`, or zero if `earlier` is later than this instant.
    #[must_use]
    pub fn since(self, earlier: Self) -> Duration {
        Duration(self.0.saturating_sub(earlier.0))
    }
}

/// A duration in microseconds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Duration(pub u64);

impl Duration {
    /// Describes the duration in its largest unit, rounded to the nearest whole number, as in
    /// `6 days`.
    #[must_use]
    pub fn approximate(self) -> String {
        let units = [("day", 86_400_000_000), ("hour", 3_600_000_000), ("minute", 60_000_000)];
        let (name, unit) =
            units.into_iter().find(|(_, unit)| self.0 >= unit * 2).unwrap_or(("second", 1_000_000));
        let count = self.0.saturating_add(unit / 2) / unit;
        format!("{count} {name}{}", if count == 1 { "" } else { "s" })
    }

    /// A duration of zero.
    pub const ZERO: Self = Self(0);
    /// A duration longer than any run, which is used to mean "never".
    pub const MAX: Self = Self(u64::MAX);

    /// Creates a duration from whole milliseconds.
    #[must_use]
    pub const fn from_millis(ms: u64) -> Self {
        Self(ms.saturating_mul(1_000))
    }

    /// Creates a duration from whole seconds.
    #[must_use]
    pub const fn from_secs(seconds: u64) -> Self {
        Self(seconds.saturating_mul(1_000_000))
    }

    /// Returns the duration in whole milliseconds, rounded down.
    #[must_use]
    pub const fn as_millis(self) -> u64 {
        self.0 / 1_000
    }

    /// Adds two durations, saturating on overflow.
    #[must_use]
    pub const fn plus(self, other: Self) -> Self {
        Self(self.0.saturating_add(other.0))
    }
}

/// A wall-clock time in milliseconds since 1970-01-01T00:00Z, as stored in records. Every run
/// starts at [`Timestamp::RUN_START`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Timestamp(pub i64);

impl Timestamp {
    /// The time on an unskewed wall clock at the start of a run, which is 2026-01-01T00:00Z.
    pub const RUN_START: Self = Self(1_767_225_600_000);
    /// Kafka's sentinel value for a missing timestamp.
    pub const NONE: Self = Self(-1);

    /// Adds a duration, rounded down to whole milliseconds.
    #[must_use]
    pub fn plus(self, span: Duration) -> Self {
        Self(self.0.saturating_add_unsigned(span.0 / 1_000))
    }

    /// Subtracts a duration, rounded down to whole milliseconds.
    #[must_use]
    pub fn minus(self, span: Duration) -> Self {
        Self(self.0.saturating_sub_unsigned(span.0 / 1_000))
    }
}

impl From<std::time::Duration> for Duration {
    /// Rounds up to whole microseconds, so that a positive duration stays positive.
    fn from(duration: std::time::Duration) -> Self {
        Self(u64::try_from(duration.as_nanos().div_ceil(1_000)).unwrap_or(u64::MAX))
    }
}

impl From<Duration> for std::time::Duration {
    fn from(duration: Duration) -> Self {
        Self::from_micros(duration.0)
    }
}

impl fmt::Display for Instant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{:03}s", self.0 / 1_000_000, self.0 / 1_000 % 1_000)
    }
}

impl fmt::Display for Duration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            us if us >= 1_000_000 && us % 1_000_000 == 0 => write!(f, "{}s", us / 1_000_000),
            us if us >= 1_000_000 => write!(f, "{}.{:03}s", us / 1_000_000, us / 1_000 % 1_000),
            us if us % 1_000 == 0 => write!(f, "{}ms", us / 1_000),
            us => write!(f, "{us}us"),
        }
    }
}

/// The causal context of an action: its triggering event and its originating request. Each
/// delayed operation and timer stores a `CausalContext`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CausalContext {
    /// The event that triggered the action.
    pub cause: Step,
    /// The event at which the originating request was sent.
    pub origin: Step,
}

impl CausalContext {
    /// The `CausalContext` used at the start of a run, with no cause and no originating request.
    pub const NONE: Self = Self { cause: Step::NONE, origin: Step::NONE };
}

/// A state machine's deadlines on its monotonic clock. Each key has at most one deadline, and
/// deadlines are ordered by time and then by key.
#[derive(Clone, Debug)]
#[doc(hidden)]
pub struct Timers<K> {
    /// Up to [`UNSORTED_TIMERS_MAX`] timers. The two indexes contain only the other timers.
    unsorted: Vec<(Instant, K, CausalContext)>,
    earliest: Option<Instant>,
    by_key: SortedMap<K, (Instant, CausalContext)>,
    by_time: SortedSet<(Instant, K)>,
}

/// Most state machines have so few timers that a linear search is faster than updating indexes.
const UNSORTED_TIMERS_MAX: usize = 12;

impl<K> Default for Timers<K> {
    fn default() -> Self {
        Self {
            unsorted: Vec::new(),
            earliest: None,
            by_key: SortedMap::new(),
            by_time: SortedSet::new(),
        }
    }
}

impl<K: Ord + Clone> Timers<K> {
    /// Sets or replaces the deadline for `key`.
    pub fn set(&mut self, key: K, at: Instant, causal_context: CausalContext) {
        let has_room = self.unsorted.len() < UNSORTED_TIMERS_MAX;
        let before = match self.unsorted.iter_mut().find(|(_, other, _)| *other == key) {
            Some(timer) => Some(std::mem::replace(timer, (at, key, causal_context)).0),
            None if has_room && self.by_key.is_empty() => {
                self.unsorted.push((at, key, causal_context));
                None
            }
            None => self.set_indexed(key, at, causal_context),
        };
        if self.earliest.is_none_or(|earliest| at <= earliest) {
            self.earliest = Some(at);
        } else if before == self.earliest {
            self.update_earliest();
        }
    }

    /// Stores a timer in the indexes and returns its previous deadline.
    #[inline(never)]
    fn set_indexed(&mut self, key: K, at: Instant, cause: CausalContext) -> Option<Instant> {
        let before = self.by_key.insert(key.clone(), (at, cause)).map(|(before, _)| before);
        if before != Some(at) {
            if let Some(before) = before {
                self.by_time.remove(&(before, key.clone()));
            }
            self.by_time.insert((at, key));
        }
        before
    }

    #[inline(never)]
    fn remove_indexed(&mut self, key: K) -> Option<(Instant, CausalContext)> {
        let (at, causal_context) = self.by_key.remove(&key)?;
        self.by_time.remove(&(at, key));
        Some((at, causal_context))
    }

    fn remove(&mut self, key: K) -> Option<CausalContext> {
        let (at, causal_context) =
            match self.unsorted.iter().position(|(_, other, _)| *other == key) {
                Some(index) => {
                    let (at, _, causal_context) = self.unsorted.swap_remove(index);
                    (at, causal_context)
                }
                None if self.by_key.is_empty() => return None,
                None => self.remove_indexed(key)?,
            };
        if self.earliest == Some(at) {
            self.update_earliest();
        }
        Some(causal_context)
    }

    fn update_earliest(&mut self) {
        let indexed = self.by_time.first().map(|&(at, _)| at);
        let unsorted = self.unsorted.iter().map(|(at, ..)| *at).min();
        self.earliest = unsorted.map(|at| at.min(indexed.unwrap_or(at))).or(indexed);
    }

    /// Cancels the deadline for `key`, if there is one.
    pub fn cancel(&mut self, key: K) {
        self.remove(key);
    }

    /// Returns the deadline for `key`, if there is one.
    #[must_use]
    pub fn due(&self, key: &K) -> Option<Instant> {
        let unsorted = self.unsorted.iter().find(|(_, other, _)| other == key);
        unsorted.map(|(at, ..)| *at).or_else(|| self.by_key.get(key).map(|(at, _)| *at))
    }

    /// Returns the earliest deadline.
    #[must_use]
    pub fn next_deadline(&self) -> Option<Instant> {
        self.earliest
    }

    /// Lets `update` change each deadline, in key order.
    #[doc(hidden)]
    pub fn update_all(&mut self, mut update: impl FnMut(&K, &mut Instant, CausalContext)) {
        for (at, key, causal_context) in self.unsorted.drain(..) {
            self.by_key.insert(key, (at, causal_context));
        }
        let timers = std::mem::take(&mut self.by_key);
        self.by_time.clear();
        self.earliest = None;
        for (key, (mut at, causal_context)) in timers {
            update(&key, &mut at, causal_context);
            self.set(key, at, causal_context);
        }
    }

    /// Removes and returns the earliest timer if its deadline is at or before `now`.
    pub fn pop_due(&mut self, now: Instant) -> Option<(K, CausalContext)> {
        let earliest = self.earliest.filter(|at| *at <= now)?;
        let mut first = self.by_time.first().filter(|(at, _)| *at == earliest).map(|(_, key)| key);
        for (at, key, _) in &self.unsorted {
            if *at == earliest && first.is_none_or(|first| key < first) {
                first = Some(key);
            }
        }
        let key = first.expect("the earliest deadline belongs to a timer").clone();
        let causal_context = self.remove(key.clone()).expect("both indexes contain the same keys");
        Some((key, causal_context))
    }
}
