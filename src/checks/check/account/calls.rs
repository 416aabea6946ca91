//! Tracks the outcomes of client calls other than sending, polling and committing offsets. The tracked calls are transactional,
//! group membership and admin operations.

use std::collections::BTreeMap;

use super::{CallAccount, ON_ITS_WAY, TransactionCounts};
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{ClientFact, Event, TransactionCall, TransactionFact, TransactionalId};
use tribunal_model::ids::ProcessId;
use tribunal_model::time::Instant;
use tribunal_trace::Names;

#[derive(Clone, Debug, Default)]
struct CallerAccount {
    failed: BTreeMap<(String, ErrorCode), u64>,
    /// The name and start time of the client's pending call.
    open: Option<(&'static str, Instant)>,
    transactions: TransactionCounts,
    began: Option<Instant>,
    /// The error that prevents the client from continuing until it reinitializes or rejoins its group.
    ended: Option<(ErrorCode, Instant)>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Callers {
    callers: BTreeMap<ProcessId, CallerAccount>,
    /// The producer that most recently used each transactional ID.
    of_id: BTreeMap<TransactionalId, ProcessId>,
}

impl Callers {
    pub(super) fn observe(&mut self, event: &Event, fact: &ClientFact) {
        match fact {
            ClientFact::TransactionCalled { id, call } => {
                self.of_id.insert(id.clone(), event.process);
                self.caller(event).open = Some((call.text(), event.at));
            }
            ClientFact::TransactionReturned { call, code, .. } => self.caller(event).end_call(*call, *code, event.at),
            ClientFact::TransactionCallRefused { call, .. } => self.caller(event).fail(call.text(), ErrorCode::InvalidTxnState),
            ClientFact::ReadFailed { code, .. } => self.caller(event).fail("poll", *code),
            ClientFact::AdminAnswered { api, code: Some(code) } => self.caller(event).fail(api.text(), *code),
            ClientFact::MembershipLost { code, .. } => self.caller(event).ended = Some((*code, event.at)),
            ClientFact::GroupJoined { .. } => self.caller(event).ended = None,
            _ => {}
        }
    }

    /// Counts the transactions that the coordinator aborted because they timed out.
    pub(super) fn observe_transaction(&mut self, fact: &TransactionFact) {
        if let TransactionFact::TransactionTimedOut { id, .. } = fact
            && let Some(caller) = self.of_id.get(id).and_then(|process| self.callers.get_mut(process))
        {
            caller.transactions.timed_out += 1;
            caller.began = None;
        }
    }

    /// Discards the pending state of a terminated process, whose calls will never return.
    pub(super) fn end_life(&mut self, process: ProcessId) {
        if let Some(caller) = self.callers.get_mut(&process) {
            (caller.open, caller.began, caller.ended) = (None, None, None);
        }
    }

    pub(super) fn report(&self, now: Instant, names: &Names) -> Vec<CallAccount> {
        let is_old = |since: &Instant| now.since(*since) >= ON_ITS_WAY;
        let account = |(process, caller): (&ProcessId, &CallerAccount)| CallAccount {
            client: names.process(*process).into_owned(),
            failed: caller.failed.clone(),
            unanswered: caller.open.filter(|(_, since)| is_old(since)).map(|(call, since)| (call.to_owned(), since)),
            transactions: TransactionCounts { open: u64::from(caller.began.as_ref().is_some_and(is_old)), ..caller.transactions },
            ended: caller.ended.filter(|(_, since)| is_old(since)),
        };
        self.callers.iter().map(account).collect()
    }

    fn caller(&mut self, event: &Event) -> &mut CallerAccount {
        self.callers.entry(event.process).or_default()
    }
}

impl CallerAccount {
    fn end_call(&mut self, call: TransactionCall, code: Option<ErrorCode>, at: Instant) {
        self.open = None;
        match (call, code) {
            (TransactionCall::Init, None) => self.ended = None,
            (TransactionCall::Begin, None) => self.began = Some(at),
            (TransactionCall::Commit, None) => self.transactions.committed += 1,
            (TransactionCall::Abort, None) => self.transactions.aborted += 1,
            (TransactionCall::Commit, Some(_)) => self.transactions.refused += 1,
            _ => {}
        }
        if matches!(call, TransactionCall::Commit | TransactionCall::Abort) {
            self.began = None;
        }
        if let Some(code) = code {
            self.fail(call.text(), code);
            if code == ErrorCode::ProducerFenced {
                self.ended = Some((code, at));
            }
        }
    }

    fn fail(&mut self, call: &str, code: ErrorCode) {
        *self.failed.entry((call.to_owned(), code)).or_default() += 1;
    }
}
