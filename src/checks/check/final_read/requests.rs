//! Follows the requests that change offsets, topics or the start of a log.
//!
//! The network can deliver such a request twice, or after its client has stopped waiting. A call
//! can therefore take effect until the last delivery of any of its requests.

use std::ops::Range;

use tribunal_model::event::{ApiKey, Event};
use tribunal_model::ids::{ProcessId, Step};

/// The end of a call that has not returned.
pub(super) const NEVER: Step = Step(u32::MAX);

#[inline(always)]
pub(super) fn is_followed(api: ApiKey) -> bool {
    matches!(
        api,
        ApiKey::OffsetCommit
            | ApiKey::TxnOffsetCommit
            | ApiKey::OffsetDelete
            | ApiKey::DeleteGroups
            | ApiKey::DeleteRecords
            | ApiKey::CreateTopics
            | ApiKey::CreatePartitions
            | ApiKey::DeleteTopics
            | ApiKey::AlterShareGroupOffsets
            | ApiKey::DeleteShareGroupOffsets
    )
}

/// A call of a client, and the steps during which the client can send its requests.
#[derive(Clone, Debug)]
pub(super) struct Call {
    pub(super) client: ProcessId,
    pub(super) api: ApiKey,
    pub(super) steps: Range<Step>,
}

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Deliveries {
    pub(super) count: u32,
    pub(super) last: Option<Step>,
}

#[derive(Clone, Copy, Debug)]
struct SentRequest {
    sent: Step,
    client: ProcessId,
    api: ApiKey,
    deliveries: Deliveries,
}

/// The followed requests, in the order in which they were sent.
#[derive(Clone, Debug, Default)]
pub(super) struct Requests(Vec<SentRequest>);

impl Requests {
    pub(super) fn send(&mut self, event: &Event, api: ApiKey) {
        let deliveries = Deliveries::default();
        self.0.push(SentRequest { sent: event.step, client: event.process, api, deliveries });
    }

    pub(super) fn deliver(&mut self, sent: Step, now: Step) {
        if self.0.last().is_some_and(|last| sent <= last.sent)
            && let Ok(index) = self.0.binary_search_by_key(&sent, |request| request.sent)
            && let Some(request) = self.0.get_mut(index)
        {
            request.deliveries.count += 1;
            request.deliveries.last = Some(now);
        }
    }

    /// Returns the deliveries of all requests that may belong to a call.
    pub(super) fn deliveries(&self, call: &Call) -> Deliveries {
        let first = self.0.partition_point(|request| request.sent < call.steps.start);
        let mut total = Deliveries::default();
        for request in self.0.iter().skip(first).take_while(|it| it.sent < call.steps.end) {
            if request.client == call.client && request.api == call.api {
                total.count += request.deliveries.count;
                total.last = total.last.max(request.deliveries.last);
            }
        }
        total
    }
}
