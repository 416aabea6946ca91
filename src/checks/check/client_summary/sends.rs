//! Tracks how long each send took from its first attempt to its final response. Also counts the
//! failed sends for each leader.
//!
//! A simulated producer reports each send once, regardless of how often it retries. For an external
//! application, every attempt is visible, and [`SendHistory`] determines which attempts belong to
//! the same send.

use std::collections::{BTreeMap, BTreeSet};

use super::history::{Attempt, SendHistory};
use super::leaders::LeaderTracker;
use super::{MIN_REPORTED_WAIT, Span, keep_longest};
use crate::check::shared::state::SharedState;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{ApiKey, ClientFact, ConnectionNumber, Event, NetworkFact};
use tribunal_model::ids::{ProcessId, SendId, TopicPartition};
use tribunal_model::sorted::SortedMap;
use tribunal_model::time::Instant;
use tribunal_trace::record_index::{Sends, TrackedSend};

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct SendTracker {
    /// The pending attempts of external applications.
    attempts: SortedMap<(ProcessId, SendId), Attempt>,
    stats: SortedMap<ProcessId, SendStats>,
    /// The send history for external applications. Simulated producers do not need a history.
    pub(super) history: Option<SendHistory>,
    /// The external applications that have used a transaction.
    transactional: BTreeSet<ProcessId>,
}

/// The send statistics of one producer.
#[derive(Clone, Debug, Default)]
pub(super) struct SendStats {
    pub(super) total: u64,
    /// The number of sends that took [`MIN_REPORTED_WAIT`] or longer.
    pub(super) slow: u64,
    pub(super) longest: Span,
    /// The number of unsuccessful sends, grouped by partition, leader and error. A failure is
    /// attributed to the partition's leader at the time of the failure.
    pub(super) failed: SortedMap<(TopicPartition, Option<ProcessId>), BTreeMap<ErrorCode, u64>>,
}

impl SendTracker {
    /// Creates a tracker for external clients, for which every send attempt produces an event.
    pub(super) fn for_applications() -> Self {
        Self { history: Some(SendHistory::default()), ..Self::default() }
    }

    /// Processes a client event. For an external application, `sender` is the connection that
    /// carried the record.
    pub(super) fn observe(
        &mut self,
        event: &Event,
        fact: &ClientFact,
        (SharedState { ledger, index, .. }, leaders): (&SharedState, &LeaderTracker),
        sender: ConnectionNumber,
    ) {
        let producer = event.process;
        match fact {
            ClientFact::SendInvoked { partition, send, record, .. } => {
                let mut is_first = true;
                if let Some(history) = &mut self.history {
                    let leaderless = leaders.longest_leaderless(*partition, event.at);
                    let origin = (producer, event.at, event.step);
                    let attempt = history.begin(origin, (*partition, leaderless), record, sender);
                    self.attempts.insert((producer, *send), attempt);
                    is_first = attempt.is_first;
                }
                self.stats.entry(producer).or_default().total += u64::from(is_first);
            }
            ClientFact::SendAcknowledged { partition, offset, .. } => {
                let Some(attempt) = self.end(&index.sends, event) else { return };
                if let Some((history, offset)) = self.history.as_mut().zip(*offset) {
                    history.acknowledge(attempt, *partition, offset);
                }
            }
            ClientFact::SendUnknown { partition, code, .. }
            | ClientFact::SendFailed { partition, code, .. } => {
                let leader = ledger
                    .partition(*partition)
                    .and_then(|ledger| ledger.newest_leader)
                    .map(|(leader, _)| leader);
                let failed = self
                    .stats
                    .entry(producer)
                    .or_default()
                    .failed
                    .entry((*partition, leader))
                    .or_default();
                *failed.entry(*code).or_default() += 1;
                let Some(attempt) = self.end(&index.sends, event) else { return };
                if let Some(history) = &mut self.history {
                    history.fail_attempt(attempt);
                }
            }
            _ => {}
        }
    }

    /// Processes the requests with which an application ends a transaction. The failed sends of
    /// that transaction are never retried. If the application sends their content again, it is
    /// repeating the aborted work, possibly in another order.
    #[inline(always)]
    pub(super) fn observe_message(&mut self, process: ProcessId, fact: &NetworkFact) {
        let (Some(history), NetworkFact::MessageSent { message, .. }) = (&mut self.history, fact)
        else {
            return;
        };
        match message.api {
            ApiKey::AddPartitionsToTxn | ApiKey::AddOffsetsToTxn | ApiKey::TxnOffsetCommit => {
                _ = self.transactional.insert(process);
            }
            ApiKey::EndTxn => history.forget_failed_attempts(process),
            // An idempotent producer also sends this request, but its earlier records may still be
            // stored.
            ApiKey::InitProducerId if self.transactional.contains(&process) => {
                history.forget_failed_attempts(process);
            }
            _ => {}
        }
    }

    fn attempt(&self, send: &TrackedSend) -> Attempt {
        let external = self.attempts.get(&(send.producer, send.id));
        external.copied().unwrap_or(Attempt::first(send.sent.at))
    }

    /// Marks the end of an attempt. A retry of the same send is still timed from the start of the
    /// first attempt.
    fn end(&mut self, sends: &Sends, event: &Event) -> Option<Attempt> {
        let (send, producer, at) = (sends.completed_at(event.step)?, event.process, event.at);
        let mut attempt = self.attempt(send);
        self.attempts.remove(&(producer, send.id));
        let stats = self.stats.entry(producer).or_default();
        keep_longest(&mut stats.longest, attempt.started_at, at);
        if !attempt.is_slow && at.since(attempt.started_at) >= MIN_REPORTED_WAIT {
            attempt.is_slow = true;
            stats.slow += 1;
        }
        Some(attempt)
    }

    /// Sets how far the clock of the application's host is ahead of the simulated clock.
    pub(super) fn set_clock(&mut self, clock_offset_us: i64) {
        if let Some(history) = &mut self.history {
            history.queued.set_clock(clock_offset_us);
        }
    }

    /// Discards the pending sends of a terminated process.
    pub(super) fn end_incarnation(&mut self, process: ProcessId) {
        self.attempts.retain(|(producer, _), _| *producer != process);
        self.history.iter_mut().for_each(|history| history.forget_failed_attempts(process));
    }

    /// Returns a producer's send statistics up to `now`, including pending sends.
    pub(super) fn stats(&self, sends: &Sends, producer: ProcessId, now: Instant) -> SendStats {
        let mut stats = self.stats.get(&producer).cloned().unwrap_or_default();
        let queues = sends.oldest_pending().filter(|send| send.producer == producer);
        for send in queues.flat_map(|oldest| sends.pending(producer, oldest.partition)) {
            let attempt = self.attempt(send);
            keep_longest(&mut stats.longest, attempt.started_at, now);
            stats.slow +=
                u64::from(!attempt.is_slow && now.since(attempt.started_at) >= MIN_REPORTED_WAIT);
        }
        stats
    }

    /// Returns the duration of the slowest send by any producer.
    pub(super) fn longest(&self, sends: &Sends, now: Instant) -> Span {
        let longest = self.stats.keys().map(|producer| self.stats(sends, *producer, now).longest);
        longest.max_by_key(|span| span.length).unwrap_or_default()
    }
}
