//! The timers whose expiry changes a role or a membership.

use super::{Note, NoteContent};
use crate::event::MemberId;
use crate::event::canonical::{record_fields, tagged_union};
use crate::ids::{BrokerId, ProcessId};
use crate::sorted::{SortedMap, StableSort as _};
use crate::time::Duration;

/// A timer of the process that attaches the note.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Timer {
    /// The controller's `broker.session.timeout.ms` for a broker.
    BrokerSession(BrokerId),
    /// A leader's `replica.lag.time.max.ms` since the latest fetch of a follower.
    ReplicaFetch(BrokerId),
    /// A voter's `controller.quorum.fetch.timeout.ms`.
    QuorumFetch,
    /// A candidate's random election timeout.
    Election,
    /// A group coordinator's session timeout for a member.
    MemberSession(MemberId),
    /// A consumer's `max.poll.interval.ms`.
    PollInterval,
}

tagged_union!(Timer, "timer", {
    0 BrokerSession(broker), 1 ReplicaFetch(follower), 2 QuorumFetch, 3 Election,
    4 MemberSession(member), 5 PollInterval,
});

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TimerChange {
    pub timer: Timer,
    /// The time after which the timer expires, or `None` if the timer has stopped.
    pub timeout: Option<Duration>,
}

record_fields!(TimerChange { timer, timeout });

/// Keeps the notes of the timers that have run for at least half of their timeout. Every heartbeat
/// restarts a timer, so a long session could not keep them all.
#[derive(Clone, Debug, Default)]
pub struct LongTimers {
    running: SortedMap<(ProcessId, Timer), (Note, Duration)>,
    ended: Vec<Note>,
}

impl LongTimers {
    pub fn observe(&mut self, note: &Note) {
        let NoteContent::Timer(TimerChange { timer, timeout }) = &note.content else { return };
        let key = (note.process, timer.clone());
        let previous = match timeout {
            Some(timeout) => self.running.insert(key, (note.clone(), *timeout)),
            None => self.running.remove(&key),
        };
        if let Some((start, timeout)) = previous
            && note.at.since(start.at).0 >= timeout.0 / 2
        {
            let content = NoteContent::Timer(TimerChange { timer: timer.clone(), timeout: None });
            self.ended.extend([start, Note { content, ..note.clone() }]);
        }
    }

    /// Returns the kept notes and those of the timers that are still running, in order.
    #[must_use]
    pub fn notes(&self) -> Vec<Note> {
        let running = self.running.values().map(|(start, _)| start);
        let mut notes = Vec::from_iter(self.ended.iter().chain(running).cloned());
        notes.stable_sort_by_key(|note| note.step);
        notes
    }
}
