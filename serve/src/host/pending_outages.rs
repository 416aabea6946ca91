//! Holds back the client request that starts an outage until the outage's fault has fired.
//!
//! A short test may send all of its records in one request. A fault that reacted to that request would come too late to affect it.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use tribunal::ids::{BrokerId, TopicPartition};
use tribunal::protocol::{NamedPartition, Request};
use tribunal::sim::world::World;

use super::Host;
use crate::call::{CallPlan, ClientCall};
use crate::control::Outage;

/// An outage that has not begun yet.
#[derive(Clone, Debug)]
pub(crate) struct PendingOutage {
    pub outage: Outage,
    /// The topic that the request must name.
    pub topic: Option<String>,
    /// The broker that received the first matching request.
    pub intercepted_by: Option<BrokerId>,
}

/// The outages that are waiting for a request. All clones share one list.
#[derive(Clone, Debug, Default)]
pub(crate) struct PendingOutages(Arc<Mutex<Vec<PendingOutage>>>);

impl PendingOutages {
    pub fn list(&self) -> MutexGuard<'_, Vec<PendingOutage>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns `None` unless a request must wait for an outage. Otherwise, returns whether the request has just triggered a crash of
    /// its broker, which will never read it.
    pub fn intercept(&self, call: &ClientCall<'_>, plan: &CallPlan) -> Option<bool> {
        let mut outages = self.list();
        let outage = outages.iter_mut().find(|outage| plan.requests().iter().any(|request| outage.matches(request, call)))?;
        let is_first = outage.intercepted_by.is_none();
        outage.intercepted_by.get_or_insert(call.cluster.broker_id);
        Some(is_first && outage.outage == Outage::LeaderCrash)
    }
}

impl Host {
    /// Parks a request until its outage has begun.
    pub(super) fn delay_request(&mut self, token: usize, frame: Bytes, (plan, will_be_lost): (&CallPlan, bool), world: &mut World) {
        let Some(connection) = self.connections.get_mut(&token) else { return };
        connection.delayed_request = Some(frame);
        // The verdict must know about these records, so that it notices if the application never resends them.
        if let (true, [Request::Produce(produce)], Some(number)) = (will_be_lost, plan.requests(), connection.number)
            && let Some(sends) = self.recording.record_sends(produce, number, connection.client, connection.broker, world)
        {
            sends.record_disconnect(connection.client, world);
        }
        self.delayed.push(token);
        self.wake_handle.wake();
    }
}

impl PendingOutage {
    fn matches(&self, request: &Request, call: &ClientCall<'_>) -> bool {
        let is_requested = |topic: &str| self.topic.as_deref().is_none_or(|requested| requested == topic);
        // A write that a client sends to the wrong broker would be rejected even without the outage.
        let is_writable = |partition: TopicPartition| {
            let metadata =
                call.cluster.image.partition(partition).filter(|metadata| metadata.leader == Some(call.cluster.broker_id));
            metadata.is_some_and(|metadata| self.outage != Outage::IsolatedLeader || metadata.replicas.len() > 1)
        };
        let by_id = |partition: TopicPartition| {
            is_requested(&call.cluster.name(partition.topic)) && (!matches!(request, Request::Produce(_)) || is_writable(partition))
        };
        self.outage.is_triggered_by(request.api())
            && request.refers_to_partition(by_id, |named: &NamedPartition| is_requested(&named.topic))
    }
}
