//! The application of a share consumer, which processes the records of one poll at a time.
//!
//! The acknowledgments for a poll are sent after its last record, as when a Java application calls
//! `poll` again. With implicit acknowledgment, that call accepts every record, so an application
//! that cannot process one record can only abandon the whole poll. With explicit acknowledgment,
//! the application can release or reject that record and accept the others.

use std::collections::VecDeque;

use super::ShareConsumer;
use crate::client::connection::{ApplicationTimer, ClientTimer};
use crate::client::setup::ConsumerSetup;
use tribunal_model::context::Context;
use tribunal_model::event::{FailureAction, Purpose, ShareFact};
use tribunal_model::ids::{BrokerId, Offset, TopicPartition};
use tribunal_model::protocol::{AcknowledgeType, SharePartitionResult};
use tribunal_model::record::RecordBatch;
use tribunal_model::sorted::SortedMap;
use tribunal_model::time::{CausalContext, Duration};

const WORK_TIMER: ClientTimer = ClientTimer::Application(ApplicationTimer::Processed);
const RENEW_TIMER: ClientTimer = ClientTimer::Application(ApplicationTimer::Renew);

/// An acquired offset.
#[derive(Clone, Copy, Debug)]
pub(super) struct Delivery {
    partition: TopicPartition,
    offset: Offset,
    count: u16,
    content: Content,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Content {
    Record,
    /// A record that the application cannot process.
    Unprocessable,
    /// An offset that the application does not see, and that the consumer acknowledges with the
    /// given type.
    Hidden(AcknowledgeType),
}

/// The records of one ShareFetch response.
#[derive(Clone, Debug)]
struct Poll {
    broker: BrokerId,
    causal_context: CausalContext,
    /// The records that the application has not processed yet.
    records: VecDeque<Delivery>,
    /// The acknowledgments that have not been passed to the consumer yet.
    pending_acks: Vec<(TopicPartition, Offset, AcknowledgeType)>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct ShareApplication {
    /// The responses that no poll has returned yet. The locks on their records are already running.
    buffered: VecDeque<Poll>,
    current: Option<Poll>,
}

impl ShareApplication {
    pub(super) fn is_busy(&self) -> bool {
        self.current.is_some()
    }

    pub(super) fn buffer(&mut self, broker: BrokerId, deliveries: Vec<Delivery>, cx: &Context<'_>) {
        let mut poll = Poll {
            broker,
            causal_context: cx.causal_context(),
            records: VecDeque::new(),
            pending_acks: Vec::new(),
        };
        for delivery in deliveries {
            match delivery.content {
                Content::Hidden(kind) => {
                    poll.pending_acks.push((delivery.partition, delivery.offset, kind));
                }
                Content::Record | Content::Unprocessable => poll.records.push_back(delivery),
            }
        }
        if !(poll.records.is_empty() && poll.pending_acks.is_empty()) {
            self.buffered.push_back(poll);
        }
    }
}

/// Lists the acquired offsets of one partition.
pub(super) fn deliveries(result: &SharePartitionResult, setup: &ConsumerSetup) -> Vec<Delivery> {
    let batches: Result<Vec<RecordBatch>, _> =
        result.batches.iter().cloned().map(RecordBatch::decode).collect();
    // An offset without a record is a gap. If a batch is corrupt, the records are released so that
    // they are redelivered.
    let missing = Content::Hidden(if batches.is_ok() {
        AcknowledgeType::Gap
    } else {
        AcknowledgeType::Release
    });
    let records = batches
        .iter()
        .flatten()
        .filter(|batch| !batch.header.attributes.is_control())
        .flat_map(|batch| &batch.records);
    let content = |record: &tribunal_model::record::Record| {
        let fails = setup.fails(record.key.as_ref(), record.value.as_ref());
        (record.offset, if fails { Content::Unprocessable } else { Content::Record })
    };
    let contents: SortedMap<Offset, Content> = records.map(content).collect();
    let offsets = result.acquired.iter().flat_map(|range| {
        (range.first.0..=range.last.0).map(|at| (Offset(at), range.delivery_count))
    });
    let delivery = |(offset, count)| Delivery {
        partition: result.partition,
        offset,
        count,
        content: contents.get(&offset).copied().unwrap_or(missing),
    };
    offsets.map(delivery).collect()
}

impl ShareConsumer {
    /// Passes buffered records to the application until it is busy or no records remain.
    pub(super) fn poll_while_idle(&mut self, cx: &mut Context<'_>) {
        while !self.application.is_busy() && !self.is_closing {
            let Some(poll) = self.application.buffered.pop_front() else { return };
            if poll.records.is_empty() {
                self.acknowledge(poll.broker, poll.pending_acks, cx);
                continue;
            }
            cx.resume(poll.causal_context);
            let records = u32::try_from(poll.records.len()).unwrap_or(u32::MAX);
            cx.emit(ShareFact::ShareRecordsPolled { group: self.share.group.clone(), records });
            self.application.current = Some(poll);
            self.restart_poll_timer(cx);
            self.schedule_renewal(cx);
            self.start_work(cx);
        }
    }

    /// Starts processing the next record. After the last record, starts the per-poll work.
    fn start_work(&mut self, cx: &mut Context<'_>) {
        while let Some(poll) = &self.application.current {
            let application = &self.setup.application;
            let time =
                if poll.records.is_empty() { application.per_poll } else { application.per_record };
            if time > Duration::ZERO {
                return self.timers.set(WORK_TIMER, cx.mono().plus(time), cx.causal_context());
            }
            self.complete_work(cx);
        }
    }

    pub(super) fn finish_work(&mut self, cx: &mut Context<'_>) {
        self.complete_work(cx);
        self.start_work(cx);
    }

    fn complete_work(&mut self, cx: &mut Context<'_>) {
        let Some(poll) = &mut self.application.current else { return };
        let Some(Delivery { partition, offset, count: delivery_count, content }) =
            poll.records.pop_front()
        else {
            let (broker, pending_acks) = (poll.broker, std::mem::take(&mut poll.pending_acks));
            self.application.current = None;
            self.restart_poll_timer(cx);
            self.timers.cancel(RENEW_TIMER);
            return self.acknowledge(broker, pending_acks, cx);
        };
        let (group, action) = (self.share.group.clone(), self.share.on_failure);
        if content == Content::Record {
            cx.emit(ShareFact::ShareRecordProcessed { group, partition, offset, delivery_count });
            return poll.pending_acks.push((partition, offset, AcknowledgeType::Accept));
        }
        cx.emit(ShareFact::ShareRecordFailed { group, partition, offset, delivery_count, action });
        match action {
            FailureAction::Release => {
                poll.pending_acks.push((partition, offset, AcknowledgeType::Release));
            }
            FailureAction::Reject => {
                poll.pending_acks.push((partition, offset, AcknowledgeType::Reject));
            }
            FailureAction::Restart => {
                self.application = ShareApplication::default();
                self.restart_poll_timer(cx);
                self.timers.cancel(RENEW_TIMER);
                // The leaders release the records when the connections close.
                for broker in self.sessions.keys().copied().collect::<Vec<_>>() {
                    self.disconnect(broker, Purpose::Client, cx);
                }
            }
        }
    }

    fn schedule_renewal(&mut self, cx: &Context<'_>) {
        if let Some(interval) = self.share.renew_every {
            self.timers.set(RENEW_TIMER, cx.mono().plus(interval), cx.causal_context());
        }
    }

    /// Sends the acknowledgments for the records that are processed so far, and renews the locks on
    /// the rest of the poll.
    pub(super) fn renew_locks(&mut self, cx: &mut Context<'_>) {
        let Some(poll) = &mut self.application.current else { return };
        let renewals = poll
            .records
            .iter()
            .map(|record| (record.partition, record.offset, AcknowledgeType::Renew));
        let (broker, acknowledgments) =
            (poll.broker, poll.pending_acks.drain(..).chain(renewals).collect());
        self.acknowledge(broker, acknowledgments, cx);
        // A Java application renews its locks by polling.
        self.restart_poll_timer(cx);
        self.schedule_renewal(cx);
    }
}
