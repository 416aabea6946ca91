//! The former interface for response faults, which a [`Host`](crate::Host) applies to its sockets.
//! Unlike a `response` fault in a scenario, these faults do not appear in the trace.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use tribunal_core::ids::TopicPartition;
use tribunal_core::protocol::{NamedPartition, Request};
use tribunal_core::scenario::RESPONSE_FAULT_APIS;
pub use tribunal_core::scenario::{ResponseFaultEffect as Harm, WITH_GROUP, WITH_TOPICS};

use crate::call::{CallPlan, ClientCall};

/// Selects the requests that a fault applies to. A field that is `None` matches every request.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Only {
    /// The `client.id` of the request.
    pub client: Option<String>,
    /// A topic, or a partition such as `orders-0`, that the request names.
    pub topic: Option<String>,
    /// The consumer group that the request names.
    pub group: Option<String>,
}

/// A fault that affects the responses to some requests. A fault and its clones share one request
/// counter.
#[derive(Clone, Debug)]
pub struct AnswerFault {
    key: i16,
    effect: Harm,
    filter: Only,
    /// The one-based index of the first matching request to affect.
    first_index: u32,
    times: u32,
    request_count: Arc<AtomicU32>,
}

/// Returns Kafka's names of the APIs that support response faults, such as `OffsetCommit`.
pub fn api_names() -> impl Iterator<Item = &'static str> {
    RESPONSE_FAULT_APIS.into_iter().map(|(name, _)| name)
}

impl AnswerFault {
    /// Creates a fault that affects `times` matching requests, starting at the one-based index
    /// `first_index`. Returns `None` if `api` is not one of [`api_names`].
    #[must_use]
    pub fn new(
        api: &str,
        effect: Harm,
        filter: Only,
        first_index: u32,
        times: u32,
    ) -> Option<Self> {
        let (_, key) =
            RESPONSE_FAULT_APIS.into_iter().find(|(name, _)| name.eq_ignore_ascii_case(api))?;
        Some(Self {
            key: key.into(),
            effect,
            filter,
            first_index,
            times,
            request_count: Arc::default(),
        })
    }

    /// Returns a copy of the fault with a separate request counter that starts at zero.
    #[must_use]
    pub fn fresh(&self) -> Self {
        Self { request_count: Arc::default(), ..self.clone() }
    }

    /// Returns the number of responses that the fault has affected.
    #[must_use]
    pub fn struck(&self) -> u32 {
        self.request_count
            .load(Ordering::Relaxed)
            .saturating_sub(self.first_index.saturating_sub(1))
            .min(self.times)
    }

    /// Counts a request if it matches, and returns the effect on its response.
    pub(crate) fn count(&self, key: i16, call: &ClientCall<'_>, plan: &CallPlan) -> Option<Harm> {
        if key != self.key || !self.filter.matches(call, plan) {
            return None;
        }
        let before = self.struck();
        self.request_count.fetch_add(1, Ordering::Relaxed);
        (self.struck() > before).then_some(self.effect)
    }
}

impl Only {
    fn matches(&self, call: &ClientCall<'_>, plan: &CallPlan) -> bool {
        let requests = plan.requests();
        let names = |request: &Request, topic: &str| {
            let by_name =
                |named: &NamedPartition| named.topic == topic || named.to_string() == topic;
            let by_id = |id: TopicPartition| {
                by_name(&NamedPartition {
                    topic: call.cluster.name(id.topic),
                    partition: id.partition,
                })
            };
            request.refers_to_partition(by_id, by_name)
        };
        self.client.as_deref().is_none_or(|client| client == call.client)
            && self
                .topic
                .as_deref()
                .is_none_or(|topic| requests.iter().any(|request| names(request, topic)))
            && self
                .group
                .as_deref()
                .is_none_or(|group| requests.iter().any(|request| request.group() == Some(group)))
    }
}
