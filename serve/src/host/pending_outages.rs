//! Finds the request or the response that starts an outage.
//!
//! A short test may send all of its records in one request. A fault that reacted to that request
//! would come too late to affect it, so the request is held back until the outage's fault has
//! fired.

use bytes::Bytes;
use tribunal_core::event::{ApiKey, NetworkFact};
use tribunal_core::ids::{BrokerId, ProcessId, TopicPartition};
use tribunal_core::protocol::{NamedPartition, Request, Response};
use tribunal_core::sim::world::World;
use tribunal_core::sorted::{SortedMap, SortedSet};
use tribunal_core::time::{Duration, Instant};

use super::{Host, SharedState};
use crate::WakeHandle;
use crate::call::CallPlan;
use crate::cluster::ClusterView;
use crate::control::{Outage, OutageSpec, ProtocolEvent};

/// The client of a request.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Sender {
    pub process: ProcessId,
    pub instance: Option<usize>,
}

/// The request or response that has started an outage.
#[derive(Clone, Debug)]
pub(crate) struct Hit {
    pub sender: Sender,
    pub broker: BrokerId,
    pub api: ApiKey,
    /// The topic of a write or a fetch.
    pub topic: Option<String>,
    pub at: Instant,
}

/// An outage whose fault has not fired yet.
#[derive(Clone, Debug)]
pub(crate) struct PendingOutage {
    pub spec: OutageSpec,
    pub hit: Option<Hit>,
    /// Whether the test passes even if the outage never hits.
    pub is_optional: bool,
}

#[derive(Debug, Default)]
pub(crate) struct PendingOutages {
    pub list: Vec<PendingOutage>,
    /// The topics to which the test writes its input. Such a write starts only an outage that names
    /// the topic.
    pub input_topics: SortedSet<String>,
    /// Whether only the instances of an application can start an outage.
    pub ignores_other_clients: bool,
    /// Whether the test is ending, so that no further outage starts.
    pub is_closed: bool,
    /// The time at which an application first sent or received a record.
    pub active_since: Option<Instant>,
    /// Whether an application has sent a Fetch request.
    pub has_reader: bool,
    /// The topics from which an application has fetched records, or tried to in a share group.
    pub read_topics: SortedSet<String>,
    /// The longest session timeout with which a client has joined a group.
    pub session_timeout: Option<Duration>,
    /// The time of each client's last AddOffsetsToTxn request, until the client has a final result
    /// for its offsets or has ended the transaction.
    pub unsent_offsets: SortedMap<ProcessId, Instant>,
}

/// What must happen to a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Interception {
    /// The request has started an outage but is sent anyway.
    Send,
    /// The request waits for the outage's fault.
    Hold,
    /// The request has started the crash of its broker, which will never read it.
    Lose,
}

impl PendingOutages {
    /// Returns whether an instance must not run, because it is about to be killed or paused.
    pub fn holds(&self, instance: usize) -> bool {
        let suspends = |pending: &&PendingOutage| {
            matches!(pending.spec.outage, Outage::ApplicationKilled | Outage::ApplicationPaused)
        };
        self.list.iter().filter(suspends).any(|pending| {
            pending.hit.as_ref().is_some_and(|hit| hit.sender.instance == Some(instance))
        })
    }

    /// Returns the outages that a client may start now.
    fn candidates(
        &mut self,
        sender: Sender,
        now: Instant,
    ) -> impl Iterator<Item = &mut PendingOutage> {
        let elapsed = self.active_since.map_or(Duration::ZERO, |since| now.since(since));
        let is_eligible =
            !self.is_closed && (sender.instance.is_some() || !self.ignores_other_clients);
        self.list.iter_mut().filter(move |pending| is_eligible && pending.spec.from <= elapsed)
    }

    /// Returns `None` unless a request starts an outage or must wait for one.
    pub(super) fn intercept(
        &mut self,
        plan: &CallPlan,
        sender: Sender,
        cluster: &ClusterView<'_>,
        now: Instant,
    ) -> Option<Interception> {
        let request = plan.requests().first()?;
        match request {
            Request::Produce(_) => _ = self.active_since.get_or_insert(now),
            Request::Fetch(_) | Request::ShareFetch(_) => self.has_reader = true,
            Request::JoinGroup(join) => {
                self.session_timeout = self.session_timeout.max(Some(join.session_timeout));
            }
            _ => {}
        }
        if let Request::ShareFetch(fetch) = request {
            self.read_topics
                .extend(fetch.partitions.iter().map(|it| cluster.name(it.partition.topic)));
        }
        match request.api() {
            ApiKey::AddOffsetsToTxn => _ = self.unsent_offsets.insert(sender.process, now),
            ApiKey::EndTxn | ApiKey::InitProducerId => {
                self.unsent_offsets.remove(&sender.process);
            }
            _ => {}
        }
        if self.list.is_empty() {
            return None;
        }
        let inputs =
            if sender.instance.is_some() { SortedSet::new() } else { self.input_topics.clone() };
        let mut strongest = None;
        for pending in self.candidates(sender, now) {
            let Some(topic) = plan
                .requests()
                .iter()
                .find_map(|request| pending.spec.matching_topic(request, cluster, &inputs))
            else {
                continue;
            };
            let is_first = pending.hit.is_none();
            let is_held = !matches!(
                pending.spec.event(),
                ProtocolEvent::AfterWrite | ProtocolEvent::AfterCommit
            );
            if is_first || is_held {
                pending.hit.get_or_insert(Hit {
                    sender,
                    broker: cluster.broker_id,
                    api: request.api(),
                    topic,
                    at: now,
                });
                let is_lost = is_first
                    && matches!(pending.spec.outage, Outage::LeaderCrash | Outage::ClusterDown);
                strongest = Some(if !is_held {
                    Interception::Send
                } else if is_lost {
                    Interception::Lose
                } else {
                    Interception::Hold
                });
                break;
            }
        }
        strongest
    }

    /// Notes a response with which a client library returns from a transaction's offset commit.
    pub(super) fn observe(&mut self, fact: &NetworkFact) {
        if let NetworkFact::MessageSent { to, message } = fact
            && matches!(message.api, ApiKey::AddOffsetsToTxn | ApiKey::TxnOffsetCommit)
            && message.error.map_or(message.api == ApiKey::TxnOffsetCommit, |it| !it.is_retriable())
        {
            self.unsent_offsets.remove(to);
        }
    }

    /// Returns whether a response with records starts an outage.
    pub(super) fn observe_response(
        &mut self,
        response: &Response,
        sender: Sender,
        broker: BrokerId,
        world: &World,
    ) -> bool {
        let Response::Fetch(fetch) = response else { return false };
        let mut with_records =
            fetch.partitions.iter().filter(|fetched| !fetched.batches.is_empty()).peekable();
        if with_records.peek().is_none() {
            return false;
        }
        let now = world.now();
        self.active_since.get_or_insert(now);
        let Some(image) =
            world.node(broker.process()).and_then(|node| Some(node.broker()?.image()))
        else {
            return false;
        };
        for topic in with_records.clone().filter_map(|fetched| image.topic(fetched.partition.topic))
        {
            self.read_topics.insert(topic.name.clone());
        }
        let waits_for_fetch = |pending: &&mut PendingOutage| {
            pending.hit.is_none()
                && matches!(
                    pending.spec.event(),
                    ProtocolEvent::AfterFetch | ProtocolEvent::NextRecord
                )
        };
        for pending in self.candidates(sender, now).filter(waits_for_fetch) {
            let mut topics = with_records
                .clone()
                .filter_map(|fetched| Some(&image.topic(fetched.partition.topic)?.name));
            if let Some(topic) = topics.find(|topic| {
                pending.spec.topic.as_ref().is_none_or(|requested| requested == *topic)
            }) {
                pending.hit = Some(Hit {
                    sender,
                    broker,
                    api: ApiKey::Fetch,
                    topic: Some(topic.clone()),
                    at: now,
                });
                return true;
            }
        }
        false
    }
}

impl SharedState {
    /// Calls the test, which injects the fault of the outage that has just hit a client. An
    /// instance that the fault will kill or pause does nothing more until then.
    pub(super) fn begin_outage(&self, sender: Sender, wake_handle: &WakeHandle) {
        wake_handle.wake();
        let Some(index) = sender.instance.filter(|index| self.outages.borrow().holds(*index))
        else {
            return;
        };
        self.supervisor
            .borrow_mut()
            .instances
            .get_mut(index)
            .into_iter()
            .for_each(|instance| instance.hold(true));
    }
}

impl Host {
    /// Parks a request until its outage has begun.
    pub(super) fn delay_request(
        &mut self,
        token: usize,
        frame: Bytes,
        (plan, will_be_lost): (&CallPlan, bool),
        world: &mut World,
    ) {
        let Some(connection) = self.connections.get_mut(&token) else { return };
        connection.delayed_request = Some(frame);
        // The verdict must know about these records, so that it notices if the application never
        // resends them.
        if let (true, [Request::Produce(produce)], Some(number)) =
            (will_be_lost, plan.requests(), connection.number)
            && let Some(sends) = self.recording.record_sends(
                produce,
                number,
                connection.client,
                connection.broker,
                world,
            )
        {
            sends.record_disconnect(connection.client, world);
        }
        self.delayed.push(token);
    }
}

impl OutageSpec {
    /// Returns `None` unless a request starts this outage. Otherwise, returns the topic if the
    /// request is a write.
    fn matching_topic(
        &self,
        request: &Request,
        cluster: &ClusterView<'_>,
        inputs: &SortedSet<String>,
    ) -> Option<Option<String>> {
        let is_requested =
            |topic: &str| self.topic.as_deref().is_none_or(|requested| requested == topic);
        let is_match = match (self.event(), request) {
            (
                ProtocolEvent::BeforeWrite | ProtocolEvent::AfterWrite | ProtocolEvent::NextRecord,
                Request::Produce(produce),
            ) => {
                if self.outage == Outage::AbortedTransaction && produce.transactional_id.is_none() {
                    return None;
                }
                // A write that a client sends to the wrong broker would be rejected even without
                // the outage.
                let is_writable = |partition: &TopicPartition| {
                    let metadata = cluster
                        .image
                        .partition(*partition)
                        .filter(|metadata| metadata.leader == Some(cluster.broker_id));
                    metadata.is_some_and(|metadata| {
                        self.outage != Outage::IsolatedLeader || metadata.replicas.len() > 1
                    })
                };
                let mut topics = produce
                    .partitions
                    .iter()
                    .map(|it| it.partition)
                    .filter(is_writable)
                    .map(|it| cluster.name(it.topic));
                return topics
                    .find(|topic| {
                        is_requested(topic) && (self.topic.is_some() || !inputs.contains(topic))
                    })
                    .map(Some);
            }
            (
                ProtocolEvent::BeforeCommit | ProtocolEvent::AfterCommit,
                Request::OffsetCommit(_) | Request::TxnOffsetCommit(_),
            ) => request.refers_to_partition(
                |_| false,
                |named: &NamedPartition| is_requested(&named.topic),
            ),
            (ProtocolEvent::BeforeCommit | ProtocolEvent::AfterCommit, Request::EndTxn(end)) => {
                end.is_commit && self.topic.is_none() && self.outage.accepts_every_event()
            }
            (
                ProtocolEvent::BeforeCommit | ProtocolEvent::AfterCommit,
                Request::ShareAcknowledge(_),
            ) => {
                self.outage.accepts_every_event()
                    && request
                        .refers_to_partition(|it| is_requested(&cluster.name(it.topic)), |_| false)
            }
            (ProtocolEvent::Heartbeat, Request::Heartbeat(_)) => true,
            // The first heartbeat of the consumer protocol joins the group.
            (ProtocolEvent::Heartbeat, Request::ConsumerGroupHeartbeat(heartbeat)) => {
                heartbeat.epoch > 0
            }
            _ => false,
        };
        // Only a member can be evicted, and a consumer that assigns its partitions itself is no
        // member.
        (is_match && (self.outage != Outage::MemberEvicted || !request.members().is_empty()))
            .then_some(None)
    }
}
