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

    /// Returns `None` unless a request must wait for an outage. Otherwise, returns whether the request has just triggered a crash of
    /// its broker, which will never read it.
    pub fn catch(&self, call: &ClientCall<'_>, plan: &CallPlan) -> Option<bool> {
        let mut holds = self.list();
        let hold = holds.iter_mut().find(|hold| plan.requests().iter().any(|request| hold.matches(request, call)))?;
        let is_first = hold.caught_by.is_none();
        hold.caught_by.get_or_insert(call.cluster.me);
        Some(is_first && hold.outage == Outage::LeaderCrash)
    }
}

impl Host {
    /// Parks a request until its outage has begun.
    pub(super) fn hold(&mut self, token: usize, frame: Bytes, (plan, is_doomed): (&CallPlan, bool), world: &mut World) {
        let Some(connection) = self.connections.get_mut(&token) else { return };
        connection.parked = Some(frame);
        // The verdict must know about these records, so that it notices if the application never resends them.
        if let (true, [Request::Produce(produce)], Some(number)) = (is_doomed, plan.requests(), connection.number)
            && let Some(sends) = self.recording.sent(produce, number, connection.client, connection.broker, world)
        {
            sends.lost(connection.client, world);
        }
        self.parked.push(token);
        self.caller.call();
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
        self.outage.starts_at(request.api()) && request.names_partition(by_id, |named: &NamedPartition| is_wanted(&named.topic))
    }
}
