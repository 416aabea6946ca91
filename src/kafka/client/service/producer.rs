//! A producer that belongs to a service (a user program in the simulation). The service receives a reply when each send completes
//! and when each transactional call returns.

use std::sync::Arc;
use tribunal_model::sorted::SortedMap;

use super::{SENDS_PER_CLIENT, reply};
use crate::client::producer::Producer;
use crate::client::sender::Completion;
use crate::client::setup::ProducerSetup;
use tribunal_model::context::{ClientCall, ClientReply, Context, Input, Machine, SentReply};
use tribunal_model::error::ErrorCode;
use tribunal_model::event::TransactionCall;
use tribunal_model::ids::SendId;
use tribunal_model::time::{Instant, Timestamp};

#[derive(Clone, Debug)]
pub(super) struct ServiceProducer {
    client: u8,
    producer: Producer,
    sends: u32,
    /// The pending sends, each with its call ID and CreateTime timestamp.
    unfinished: SortedMap<SendId, (u32, Timestamp)>,
    /// The flush calls that are waiting for all sends to complete.
    flushes: Vec<u32>,
    /// The ID of the pending transactional call.
    transaction: Option<u32>,
    is_closed: bool,
}

impl ServiceProducer {
    pub(super) fn new(setup: Arc<ProducerSetup>, client: u8) -> Self {
        Self {
            client,
            producer: Producer::of_service(setup, client),
            sends: 0,
            unfinished: SortedMap::new(),
            flushes: Vec::new(),
            transaction: None,
            is_closed: false,
        }
    }

    pub(super) fn handle_call(&mut self, number: u32, call: ClientCall, cx: &mut Context<'_>) {
        match call {
            ClientCall::Send { topic, record } => {
                let timestamp = record.timestamp.unwrap_or(cx.wall());
                // A transactional producer immediately rejects a record if no transaction is open or the transaction has failed.
                if self.producer.is_transactional() && !self.producer.sender.call(TransactionCall::Send, None, cx) {
                    let code =
                        self.producer.sender.take_returned().and_then(|(_, code)| code).unwrap_or(ErrorCode::InvalidTxnState);
                    let sent = SentReply { partition: None, result: Err(code), timestamp };
                    return reply(self.client, number, ClientReply::Sent(sent), cx);
                }
                self.producer.sender.take_returned();
                self.sends += 1;
                let send = SendId(u32::from(self.client) * SENDS_PER_CLIENT + self.sends);
                let topic = self.producer.sender.topic_index(&topic);
                self.unfinished.insert(send, (number, timestamp));
                self.producer.send_to(topic, send, record, cx);
            }
            ClientCall::Flush => self.flushes.push(number),
            ClientCall::CountUnsent => {
                let count = u32::try_from(self.unfinished.len()).unwrap_or(u32::MAX);
                reply(self.client, number, ClientReply::Count(count), cx);
            }
            ClientCall::Transact(call, offsets) => {
                self.transaction = Some(number);
                self.producer.sender.call(call, offsets.map(|offsets| *offsets), cx);
            }
            ClientCall::Close => self.is_closed = true,
            _ => reply(self.client, number, ClientReply::Done(Some(ErrorCode::InvalidRequest)), cx),
        }
    }

    /// Sends pending records and replies to completed calls. Returns whether the producer has closed.
    pub(super) fn make_progress(&mut self, cx: &mut Context<'_>) -> bool {
        self.producer.is_flushing = !self.flushes.is_empty();
        self.producer.make_progress(cx);
        for Completion { send, partition, result } in self.producer.take_completions() {
            let Some((number, timestamp)) = self.unfinished.remove(&send) else { continue };
            reply(self.client, number, ClientReply::Sent(SentReply { partition, result, timestamp }), cx);
        }
        if let Some((_, code)) = self.producer.sender.take_returned()
            && let Some(number) = self.transaction.take()
        {
            reply(self.client, number, ClientReply::Done(code), cx);
        }
        if self.unfinished.is_empty() {
            for number in std::mem::take(&mut self.flushes) {
                reply(self.client, number, ClientReply::Done(None), cx);
            }
        }
        self.is_closed
    }

    pub(super) fn step(&mut self, input: Input, cx: &mut Context<'_>) {
        self.producer.step(input, cx);
    }

    pub(super) fn next_deadline(&self) -> Option<Instant> {
        self.producer.next_deadline()
    }
}
