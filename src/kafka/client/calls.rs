//! The application that drives a transactional producer. The application is single-threaded, so
//! each call waits for the previous call to return.
//!
//! A scenario either lists the transactional calls explicitly or gives the application a
//! [`TransactionPlan`]. With a `TransactionPlan`, the application groups consecutive records into
//! transactions, aborts a transaction after an error, and replaces the producer after a fatal
//! error.

use std::collections::VecDeque;

use super::connection::ClientTimer;
use super::producer::Producer;
use tribunal_model::context::{ConsumedOffsets, Context, NewRecord};
use tribunal_model::event::{ProducerState, TransactionCall};
use tribunal_model::time::{CausalContext, Duration, Instant};

/// Configures how an application groups records into transactions automatically.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TransactionPlan {
    /// The time after which the application commits an open transaction.
    pub every: Duration,
    /// The number of records at which the application commits a transaction early.
    pub records: u32,
    /// If nonzero, the application aborts every nth transaction instead of committing it.
    pub abort_every: u32,
}

impl Default for TransactionPlan {
    /// Returns a transaction plan whose commit interval matches the default `commit.interval.ms` of
    /// Kafka Streams with exactly-once processing.
    fn default() -> Self {
        Self { every: Duration::from_millis(100), records: u32::MAX, abort_every: 0 }
    }
}

/// A call that the application makes on its producer.
#[derive(Clone, Debug)]
enum ApplicationCall {
    Send(NewRecord),
    Transaction(TransactionCall, Option<Box<ConsumedOffsets>>),
}

/// A transactional application and its queue of pending calls.
#[derive(Clone, Debug, Default)]
pub(super) struct TransactionalApplication {
    calls: VecDeque<(ApplicationCall, CausalContext)>,
    plan: Option<TransactionPlan>,
    /// The time at which the current transaction should end.
    due: Option<Instant>,
    /// The time at which the failed producer will be replaced.
    replaced_at: Option<Instant>,
    /// The number of records in the current transaction.
    records: u32,
    /// The number of transactions started so far.
    transactions: u32,
}

impl TransactionalApplication {
    pub(super) fn new(plan: Option<TransactionPlan>) -> Self {
        Self { plan, ..Self::default() }
    }
}

impl Producer {
    pub(super) fn queue_send(&mut self, record: NewRecord, cx: &Context<'_>) {
        self.application.calls.push_back((ApplicationCall::Send(record), cx.causal_context()));
    }

    pub(super) fn queue_call(
        &mut self,
        call: TransactionCall,
        offsets: Option<Box<ConsumedOffsets>>,
        cx: &Context<'_>,
    ) {
        self.application
            .calls
            .push_back((ApplicationCall::Transaction(call, offsets), cx.causal_context()));
    }

    /// Executes the application's queued producer calls until one of them blocks.
    pub(super) fn make_calls(&mut self, cx: &mut Context<'_>) {
        let saved_context = cx.causal_context();
        // A `send` call blocks until the record has been assigned a partition, and the
        // application's later calls wait behind it.
        while !self.sender.is_call_awaited() && self.has_sent_all() {
            let call = match self.application.plan {
                Some(plan) => self.planned_call(plan, cx),
                None => self.application.calls.pop_front(),
            };
            let Some((call, causal_context)) = call else { break };
            cx.resume(causal_context);
            match call {
                ApplicationCall::Transaction(call, offsets) => {
                    self.sender.call(call, offsets.map(|offsets| *offsets), cx);
                }
                ApplicationCall::Send(record) => {
                    if self.sender.call(TransactionCall::Send, None, cx) {
                        self.send(record, cx);
                        self.make_progress(cx);
                    }
                }
            }
        }
        cx.resume(saved_context);
    }

    /// Returns the next producer call according to the transaction plan.
    fn planned_call(
        &mut self,
        plan: TransactionPlan,
        cx: &mut Context<'_>,
    ) -> Option<(ApplicationCall, CausalContext)> {
        let causal_context = cx.causal_context();
        let call = match self.sender.transaction_state()? {
            ProducerState::Uninitialized => TransactionCall::Init,
            ProducerState::Ready => {
                let (_, causal_context) = self.application.calls.front()?;
                cx.resume(*causal_context);
                self.application.due = Some(cx.mono().plus(plan.every));
                self.application.records = 0;
                self.application.transactions += 1;
                self.sender.timers().set(
                    ClientTimer::TransactionPlan,
                    cx.mono().plus(plan.every),
                    *causal_context,
                );
                TransactionCall::Begin
            }
            ProducerState::InTransaction => {
                let is_due = self.application.due.is_some_and(|due| due <= cx.mono())
                    || self.application.records >= plan.records;
                if !is_due {
                    let next = self.application.calls.pop_front();
                    self.application.records += u32::from(next.is_some());
                    return next;
                }
                let is_aborted = plan.abort_every > 0
                    && self.application.transactions.is_multiple_of(plan.abort_every);
                if is_aborted { TransactionCall::Abort } else { TransactionCall::Commit }
            }
            ProducerState::AbortableError => TransactionCall::Abort,
            // The call timed out while its operation was still in progress, so repeat the call.
            ProducerState::Initializing => TransactionCall::Init,
            ProducerState::Committing => TransactionCall::Commit,
            ProducerState::Aborting => TransactionCall::Abort,
            ProducerState::FatalError => {
                // Wait before replacing the producer, because the cause of the error may persist.
                let delay = self.setup.config.retry_backoff_max;
                let at = *self.application.replaced_at.get_or_insert(cx.mono().plus(delay));
                if cx.mono() < at {
                    self.sender.timers().set(ClientTimer::TransactionPlan, at, causal_context);
                    return None;
                }
                self.application.replaced_at = None;
                self.replace(cx);
                TransactionCall::Init
            }
        };
        Some((ApplicationCall::Transaction(call, None), causal_context))
    }
}
