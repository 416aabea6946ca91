//! Holds back the client request that starts an outage until the outage's fault has fired.
//!
//! A short test may send all of its records in one request. A fault that reacted to that request would come too late to affect it.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tribunal::ids::{BrokerId, TopicPartition};
use tribunal::protocol::{NamedPartition, Request};

use crate::call::{CallPlan, ClientCall};
use crate::control::Outage;

/// An outage that has not begun yet.
#[derive(Clone, Debug)]
pub(crate) struct Hold {
    pub outage: Outage,
    /// The topic that the request must name.
    pub topic: Option<String>,
    /// The broker that received the first matching request.
    pub caught_by: Option<BrokerId>,
}

/// The outages that are waiting for a request. All clones share one list.
#[derive(Clone, Debug, Default)]
pub(crate) struct Holds(Arc<Mutex<Vec<Hold>>>);

impl Holds {
    pub fn list(&self) -> MutexGuard<'_, Vec<Hold>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns whether a request must wait for an outage.
    pub fn catch(&self, call: &ClientCall<'_>, plan: &CallPlan) -> bool {
        let mut holds = self.list();
        let Some(hold) = holds.iter_mut().find(|hold| plan.requests().iter().any(|request| hold.matches(request, call))) else {
            return false;
        };
        hold.caught_by.get_or_insert(call.cluster.me);
        true
    }
}

impl Hold {
    fn matches(&self, request: &Request, call: &ClientCall<'_>) -> bool {
        let is_wanted = |topic: &str| self.topic.as_deref().is_none_or(|wanted| wanted == topic);
        // A write that a client sends to the wrong broker would be rejected even without the outage.
        let is_writable = |partition: TopicPartition| {
            let facts = call.cluster.image.partition(partition).filter(|facts| facts.leader == Some(call.cluster.me));
            facts.is_some_and(|facts| self.outage != Outage::IsolatedLeader || facts.replicas.len() > 1)
        };
        let by_id = |partition: TopicPartition| {
            is_wanted(&call.cluster.name(partition.topic)) && (!matches!(request, Request::Produce(_)) || is_writable(partition))
        };
        request.api() == self.outage.api() && request.names_partition(by_id, |named: &NamedPartition| is_wanted(&named.topic))
    }
}
