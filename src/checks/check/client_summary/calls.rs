//! Tracks the outcomes of client calls other than sending, polling and committing offsets. The
//! tracked calls are transactional, group membership and admin operations.

use std::collections::BTreeMap;

use super::{CallSummary, POLL, TransactionCounts};
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{ClientFact, Event, TransactionCall, TransactionFact, TransactionalId};
use tribunal_model::ids::ProcessId;
use tribunal_model::time::Instant;
use tribunal_trace::Names;
use tribunal_trace::history::{GRACE_PERIOD, LongestWaits};

#[derive(Clone, Debug, Default)]
struct CallStats {
    failed: BTreeMap<(String, ErrorCode), u64>,
    /// The name and start time of the client's pending call.
    pending_call: Option<(&'static str, Instant)>,
    waits: LongestWaits,
    transactions: TransactionCounts,
    began_at: Option<Instant>,
    /// The error that prevents the client from continuing until it reinitializes or rejoins its
    /// group.
    fatal_error: Option<(ErrorCode, Instant)>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct CallTracker {
    callers: BTreeMap<ProcessId, CallStats>,
    /// The producer that most recently used each transactional ID.
    producer_by_id: BTreeMap<TransactionalId, ProcessId>,
}

impl CallTracker {
    pub(super) fn observe(&mut self, event: &Event, fact: &ClientFact) {
        match fact {
            ClientFact::TransactionCalled { id, call } => {
                self.producer_by_id.insert(id.clone(), event.process);
                self.caller(event).pending_call = Some((call.text(), event.at));
            }
            ClientFact::TransactionReturned { call, code, .. } => {
                self.caller(event).end_call(*call, *code, event.at);
            }
            ClientFact::TransactionCallRefused { call, .. } => {
                self.caller(event).fail(call.text(), ErrorCode::InvalidTxnState);
            }
            ClientFact::ReadFailed { code, .. } => self.caller(event).fail(POLL, *code),
            ClientFact::AdminAnswered { api, code: Some(code) } => {
                self.caller(event).fail(api.text(), *code);
            }
            ClientFact::MembershipLost { code, .. } => {
                self.caller(event).fatal_error = Some((*code, event.at));
            }
            ClientFact::GroupJoined { .. } => self.caller(event).fatal_error = None,
            _ => {}
        }
    }

    /// Counts the transactions that the coordinator aborted because they timed out.
    pub(super) fn observe_transaction(&mut self, fact: &TransactionFact) {
        if let TransactionFact::TransactionTimedOut { id, .. } = fact
            && let Some(caller) =
                self.producer_by_id.get(id).and_then(|process| self.callers.get_mut(process))
        {
            caller.transactions.timed_out += 1;
            caller.began_at = None;
        }
    }

    /// Discards the pending state of a terminated process, whose calls will never return.
    pub(super) fn end_incarnation(&mut self, process: ProcessId) {
        if let Some(caller) = self.callers.get_mut(&process) {
            (caller.pending_call, caller.began_at, caller.fatal_error) = (None, None, None);
        }
    }

    /// Returns the times for which a client was blocked in a transactional call.
    pub(super) fn waits(&self, client: ProcessId, now: Instant) -> Option<LongestWaits> {
        let CallStats { mut waits, pending_call, .. } = *self.callers.get(&client)?;
        waits.add(pending_call.map_or(now, |(_, since)| since), now);
        Some(waits)
    }

    pub(super) fn report(&self, now: Instant, names: &Names) -> Vec<CallSummary> {
        let is_old = |since: &Instant| now.since(*since) >= GRACE_PERIOD;
        let summarize = |(process, caller): (&ProcessId, &CallStats)| CallSummary {
            client: names.process(*process).into_owned(),
            failed: caller.failed.clone(),
            unanswered: caller
                .pending_call
                .filter(|(_, since)| is_old(since))
                .map(|(call, since)| (call.to_owned(), since)),
            transactions: TransactionCounts {
                open: u64::from(caller.began_at.as_ref().is_some_and(is_old)),
                ..caller.transactions
            },
            ended: caller.fatal_error.filter(|(_, since)| is_old(since)),
        };
        self.callers.iter().map(summarize).collect()
    }

    fn caller(&mut self, event: &Event) -> &mut CallStats {
        self.callers.entry(event.process).or_default()
    }
}

impl CallStats {
    fn end_call(&mut self, call: TransactionCall, code: Option<ErrorCode>, at: Instant) {
        if let Some((_, since)) = self.pending_call.take() {
            self.waits.end_with_progress(since, at);
        }
        match (call, code) {
            (TransactionCall::Init, None) => self.fatal_error = None,
            (TransactionCall::Begin, None) => self.began_at = Some(at),
            (TransactionCall::Commit, None) => self.transactions.committed += 1,
            (TransactionCall::Abort, None) => self.transactions.aborted += 1,
            (TransactionCall::Commit, Some(_)) => self.transactions.refused += 1,
            _ => {}
        }
        if matches!(call, TransactionCall::Commit | TransactionCall::Abort) {
            self.began_at = None;
        }
        if let Some(code) = code {
            self.fail(call.text(), code);
            if code == ErrorCode::ProducerFenced {
                self.fatal_error = Some((code, at));
            }
        }
    }

    fn fail(&mut self, call: &str, code: ErrorCode) {
        *self.failed.entry((call.to_owned(), code)).or_default() += 1;
    }
}
