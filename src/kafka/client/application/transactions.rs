//! The consume-transform-produce loop. The application commits its output records and its input
//! offsets in one transaction. If any step fails, the transaction is aborted and the consumer reads
//! the same input records again.
//!
//! ```text
//! initTransactions ──► poll ──► beginTransaction ──► process and send ──► sendOffsetsToTransaction ──► commitTransaction ──► poll
//!                       ▲ rewind to the committed offsets ◄── abortTransaction ◄── an error
//! ```
//!
//! Invariant: after an error, the consumer rewinds to its committed offsets. Otherwise the next
//! transaction would skip the input records of the failed transaction.
//!
//! Source: KIP-447 and the example in the documentation of Kafka's
//! `KafkaProducer.sendOffsetsToTransaction`.

use super::consumer_process::Consumer;
use super::processing::AfterCommit;
use crate::client::connection::{ApplicationTimer, ClientTimer};
use tribunal_model::context::Context;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{ProducerState, TransactionCall};

impl Consumer {
    /// Makes a transactional call on the application's producer and blocks the application until
    /// the call returns.
    pub(super) fn call_producer(&mut self, call: TransactionCall, cx: &mut Context<'_>) {
        let offsets =
            (call == TransactionCall::SendOffsets).then(|| self.application.take_consumed());
        self.application.wait_for_producer();
        if let Some(writer) = &mut self.writer {
            writer.producer.sender.call(call, offsets, cx);
        }
    }

    /// Resumes the application if a producer call has returned. Returns whether the application was
    /// resumed.
    pub(super) fn resume_after_producer_call(&mut self, cx: &mut Context<'_>) -> bool {
        let Some((call, error)) =
            self.writer.as_mut().and_then(|writer| writer.producer.sender.take_completed_call())
        else {
            return false;
        };
        if let Some(code) = error {
            self.recover_producer(call, code, cx);
            return true;
        }
        match call {
            TransactionCall::Begin => self.process_next(cx),
            TransactionCall::SendOffsets => self.call_producer(TransactionCall::Commit, cx),
            TransactionCall::Commit => {
                self.report_results(cx);
                self.continue_with(AfterCommit::Poll, cx);
            }
            TransactionCall::Init | TransactionCall::Abort => {
                self.rewind_to_committed();
                self.continue_with(AfterCommit::Poll, cx);
            }
            TransactionCall::Send => {}
        }
        true
    }

    /// Recovers from a failed producer call by repeating the call, aborting the transaction or
    /// replacing the producer.
    fn recover_producer(&mut self, call: TransactionCall, code: ErrorCode, cx: &mut Context<'_>) {
        let state =
            self.writer.as_ref().and_then(|writer| writer.producer.sender.transaction_state());
        match state {
            // The operation is still in progress after the timeout, so the application's only
            // option is to repeat the call.
            Some(
                ProducerState::Initializing | ProducerState::Committing | ProducerState::Aborting,
            ) if code == ErrorCode::RequestTimedOut => {
                self.call_producer(call, cx);
            }
            // The application learns that the send failed when it tries to commit the transaction.
            Some(_) if call == TransactionCall::Send => {}
            Some(ProducerState::InTransaction | ProducerState::AbortableError)
                if call != TransactionCall::Abort =>
            {
                self.call_producer(TransactionCall::Abort, cx);
            }
            _ => {
                self.application.wait_for_producer();
                let delay = self.kafka.setup.config.retry_backoff_max;
                let timer = ClientTimer::Application(ApplicationTimer::Replace);
                self.kafka.timers.set(timer, cx.mono().plus(delay), cx.causal_context());
            }
        }
    }

    /// Replaces a producer that is no longer usable. Initializing the new producer fences the old
    /// producer.
    pub(super) fn replace_producer(&mut self, cx: &mut Context<'_>) {
        if let Some(writer) = &mut self.writer {
            writer.producer.replace(cx);
        }
        self.call_producer(TransactionCall::Init, cx);
    }

    /// Rewinds the consumer to its committed offsets, which do not include the failed transaction.
    fn rewind_to_committed(&mut self) {
        self.application.drop_records();
        self.drop_results();
        self.kafka.rewind_to_committed();
    }
}
