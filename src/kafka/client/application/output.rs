//! Writes the application's output records with a producer that runs in the same process as the
//! consumer.
//!
//! An input record counts as processed when its output record is acknowledged, because until then
//! no other process can see the output. An input record that produces no output counts as processed
//! immediately. If the output record is never acknowledged, the application abandons the input
//! record.
//!
//! Invariant: each output record completes exactly once, and its input record counts as processed
//! only if the output was acknowledged.

use std::sync::Arc;
use tribunal_model::sorted::SortedMap;

use super::consumer_process::Consumer;
use super::processing::PolledRecord;
use crate::client::producer::{Producer, ProducerSetup};
use crate::client::sender::Completion;
use crate::client::setup::ConsumerSetup;
use tribunal_model::context::{Context, Input, Machine, NewRecord};
use tribunal_model::event::{ClientFact, TransactionCall};
use tribunal_model::ids::{Digest, Offset, SendId, TopicPartition};
use tribunal_model::time::Instant;

/// The input record from which an output record was produced.
#[derive(Clone, Copy, Debug)]
struct SourceRecord {
    partition: TopicPartition,
    offset: Offset,
    digest: Digest,
}

/// The producer that writes an application's output records.
#[derive(Clone, Debug)]
pub(super) struct ApplicationWriter {
    pub(super) producer: Producer,
    /// The pending sends, each with its input record.
    unfinished: SortedMap<SendId, SourceRecord>,
    /// The input records whose output belongs to the open transaction.
    in_transaction: Vec<SourceRecord>,
}

impl ApplicationWriter {
    /// Creates the output producer, or returns `None` if the application writes no output.
    pub(super) fn from_setup(setup: &ConsumerSetup) -> Option<Box<Self>> {
        let writes = setup.application.writes.as_ref()?;
        let setup = ProducerSetup {
            process: setup.process,
            name: setup.name.clone(),
            bootstrap: setup.bootstrap.clone(),
            config: writes.config.clone(),
            topic: writes.topic.clone(),
            partition: writes.partition,
            transactions: None,
            variants: setup.variants,
        };
        Some(Box::new(Self {
            producer: Producer::for_application(Arc::new(setup)),
            unfinished: SortedMap::new(),
            in_transaction: Vec::new(),
        }))
    }

    pub(super) fn next_deadline(&self) -> Option<Instant> {
        self.producer.next_deadline()
    }
}

impl Consumer {
    /// Forwards a message or a timer expiration to the application's producer.
    pub(super) fn step_writer(&mut self, input: Input, cx: &mut Context<'_>) {
        if let Some(writer) = &mut self.writer {
            writer.producer.step(input, cx);
        }
    }

    /// Returns whether any output record is still pending.
    pub(super) fn is_writing(&self) -> bool {
        self.writer.as_ref().is_some_and(|writer| !writer.unfinished.is_empty())
    }

    /// Sends the output record that the application produced from an input record. If there is no
    /// output, reports the input record as processed.
    pub(super) fn finish_or_write(&mut self, record: &mut PolledRecord, cx: &mut Context<'_>) {
        cx.resume(record.poll_context);
        let source = SourceRecord {
            partition: record.partition,
            offset: record.offset,
            digest: record.digest,
        };
        let is_transactional = self.application.is_transactional();
        match (record.output.take(), &mut self.writer) {
            (Some(output), Some(writer)) => {
                let output: NewRecord = *output;
                // A transaction that has failed accepts no more records.
                if is_transactional && !writer.producer.sender.call(TransactionCall::Send, None, cx)
                {
                    writer.producer.sender.take_completed_call();
                    return;
                }
                let send = writer.producer.send(output, cx);
                if is_transactional {
                    let group = self
                        .kafka
                        .group
                        .as_ref()
                        .map(|group| group.identity.group.clone())
                        .unwrap_or_default();
                    cx.emit(ClientFact::ResultSent {
                        group,
                        source: source.partition,
                        offset: source.offset,
                        send,
                    });
                }
                writer.unfinished.insert(send, source);
            }
            (None, Some(writer)) if is_transactional => writer.in_transaction.push(source),
            (Some(_) | None, None) | (None, Some(_)) => emit_processed(source, cx),
        }
    }

    /// Lets the producer send its batches and handles completed sends. Returns whether a send or a
    /// transactional call completed.
    pub(super) fn write(&mut self, cx: &mut Context<'_>) -> bool {
        let Some(writer) = &mut self.writer else { return false };
        writer.producer.make_progress(cx);
        let completions = writer.producer.take_completions();
        let has_completions = !completions.is_empty();
        let is_transactional = self.application.is_transactional();
        for Completion { send, result, .. } in completions {
            let is_acknowledged = result.is_ok();
            match writer.unfinished.remove(&send) {
                // The input record counts as processed only if the transaction commits.
                Some(source) if is_transactional => writer.in_transaction.push(source),
                Some(source) if is_acknowledged => emit_processed(source, cx),
                Some(SourceRecord { partition, offset, digest }) => {
                    cx.emit(ClientFact::RecordGivenUp { partition, offset, digest });
                }
                None => {}
            }
        }
        if has_completions {
            self.continue_after_writing(cx);
        }
        has_completions | self.resume_after_producer_call(cx)
    }

    /// Reports the input records of a committed transaction as processed.
    pub(super) fn report_results(&mut self, cx: &mut Context<'_>) {
        let results = self.writer.as_mut().map(|writer| std::mem::take(&mut writer.in_transaction));
        results.into_iter().flatten().for_each(|source| emit_processed(source, cx));
    }

    /// Discards the pending output records of a transaction that did not commit.
    pub(super) fn drop_results(&mut self) {
        if let Some(writer) = &mut self.writer {
            writer.in_transaction.clear();
            writer.unfinished.clear();
        }
    }
}

fn emit_processed(SourceRecord { partition, offset, digest }: SourceRecord, cx: &mut Context<'_>) {
    cx.emit(ClientFact::RecordProcessed { partition, offset, digest });
}
