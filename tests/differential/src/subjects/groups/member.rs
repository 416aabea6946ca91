//! The state of one consumer process, in either protocol.

use std::collections::BTreeSet;
use std::fmt::{self, Display};

use bytes::Bytes;
use tribunal_core::error::ErrorCode;
use tribunal_wire::Uuid;
use tribunal_wire::messages::consumer_group_heartbeat::ConsumerGroupHeartbeatRequest;
use tribunal_wire::messages::join_group::JoinGroupResponse;

use super::{Pending, Shared, classic, consumer};
use crate::offsets::Identity;
use crate::script::Step;
use crate::session::{Call, Session, error_name};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Request {
    JoinGroup,
    SyncGroup,
    Heartbeat,
    ConsumerGroupHeartbeat,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Partition {
    pub topic: char,
    /// The topic's ID, which is zero in the classic protocol.
    pub topic_id: Uuid,
    pub index: i32,
}

impl Display for Partition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.topic, self.index)
    }
}

#[derive(Clone)]
pub struct Member {
    pub label: String,
    pub identity: Identity,
    /// The epochs or generations that the member has had, oldest first.
    epochs: Vec<i32>,
    pub next: Request,
    /// The letters of the subscribed topics. In brackets, they are a regular expression.
    pub subscription: String,
    pub assignors: Vec<String>,
    pub owned: BTreeSet<Partition>,
    pub is_stopped: bool,
    /// The last successful JoinGroup response.
    pub joined: JoinGroupResponse,
    /// The last assignment in the consumer protocol, which the member applies in its next step.
    pub target: BTreeSet<Partition>,
    /// The fields that the coordinator has already received in the consumer protocol.
    pub sent: ConsumerGroupHeartbeatRequest,
}

impl Member {
    /// Reads `start NAME classic|consumer [static] [assignor=A/B] [topics=ab] [id=PREFIX]`.
    pub fn new(step: &Step, number: usize, id_suffix: &str) -> Self {
        let label = format!("{}{number}", step.word(0));
        let is_classic = step.has("classic");
        let assignors = step.option("assignor").or(is_classic.then_some("range"));
        let member_id = format!("{}{label}{id_suffix}", step.option("id").unwrap_or_default());
        Self {
            epochs: Vec::new(),
            identity: Identity {
                member_id: if is_classic { String::new() } else { member_id },
                instance_id: step.has("static").then(|| step.word(0).to_owned()),
                epoch: if is_classic { -1 } else { 0 },
            },
            label,
            next: if is_classic { Request::JoinGroup } else { Request::ConsumerGroupHeartbeat },
            subscription: step.option("topics").unwrap_or("a").to_owned(),
            assignors: assignors.iter().flat_map(|it| it.split('/')).map(str::to_owned).collect(),
            owned: BTreeSet::new(),
            is_stopped: false,
            joined: JoinGroupResponse::default(),
            target: BTreeSet::new(),
            sent: ConsumerGroupHeartbeatRequest::default(),
        }
    }

    pub fn observe(&self, session: &mut Session<'_>, field: &str, value: impl Display) {
        session.observe(&format!("{}/{field}", self.label), value);
    }

    pub fn topic_names(&self, session: &Session<'_>) -> Vec<String> {
        let letters = self.subscription.chars().filter(char::is_ascii_lowercase);
        letters.map(|topic| session.name(&topic.to_string())).collect()
    }

    pub fn subscribe(&mut self, topics: &str) {
        topics.clone_into(&mut self.subscription);
        if self.next != Request::ConsumerGroupHeartbeat {
            self.next = Request::JoinGroup;
        }
    }

    /// Returns a copy of the member that breaks its protocol, as `distort NAME` describes: with the
    /// `previous`, `first` or `next` epoch, and with `all` partitions of a topic or `none`.
    pub(super) fn distorted(&self, step: &Step, shared: &Shared) -> Self {
        let mut copy = self.clone();
        copy.handle_timeout();
        let epoch = match step.word(1) {
            "previous" => self.epochs.iter().rev().nth(1).copied(),
            "first" => self.epochs.first().copied(),
            "next" => self.epochs.last().map(|epoch| epoch + 1),
            _ => None,
        };
        copy.identity.epoch = epoch.unwrap_or(self.identity.epoch);
        if step.has("none") {
            copy.owned.clear();
        } else if step.has("all") {
            let ids = shared.topic_names.iter().filter(|(_, name)| **name == 'a');
            let all =
                |(&topic_id, &topic)| (0..4).map(move |index| Partition { topic, topic_id, index });
            copy.owned = ids.flat_map(all).collect();
        }
        copy.target.clone_from(&copy.owned);
        copy
    }

    pub fn handle_timeout(&mut self) {
        self.sent = ConsumerGroupHeartbeatRequest::default();
        if self.next == Request::SyncGroup {
            self.next = Request::JoinGroup;
        }
    }

    pub(super) fn send(
        &mut self,
        is_busy: bool,
        shared: &Shared,
        session: &mut Session<'_>,
    ) -> (Request, Call) {
        let broker = shared.coordinator.leader;
        let is_classic = self.next != Request::ConsumerGroupHeartbeat;
        let only_heartbeats = is_busy && is_classic && self.identity.epoch >= 0;
        let request = if only_heartbeats { Request::Heartbeat } else { self.next };
        let call = match request {
            Request::JoinGroup => classic::join(self, broker, session),
            Request::SyncGroup => classic::sync(self, shared, session),
            Request::Heartbeat => classic::heartbeat(self, broker, session),
            Request::ConsumerGroupHeartbeat => consumer::heartbeat(self, is_busy, broker, session),
        };
        (request, call)
    }

    pub(super) fn receive(
        &mut self,
        pending: &Pending,
        frame: &Bytes,
        shared: &mut Shared,
        session: &mut Session<'_>,
    ) {
        let Pending { request, call, .. } = pending;
        let code = match request {
            Request::JoinGroup => classic::joined(self, call.decode(frame), shared, session),
            Request::SyncGroup => classic::synced(self, &call.decode(frame), session),
            Request::Heartbeat => classic::heartbeat_error(&call.decode(frame)),
            Request::ConsumerGroupHeartbeat => {
                consumer::receive(self, &call.decode(frame), shared, session)
            }
        };
        self.observe(session, &format!("{request:?}"), error_name(code));
        if self.identity.epoch > 0 && self.epochs.last() != Some(&self.identity.epoch) {
            self.epochs.push(self.identity.epoch);
        }
        match ErrorCode::from_number(code) {
            _ if code == 0 => {}
            Some(
                ErrorCode::FencedInstanceId
                | ErrorCode::UnreleasedInstanceId
                | ErrorCode::InconsistentGroupProtocol
                | ErrorCode::InvalidRequest,
            )
            | None => self.is_stopped = true,
            Some(error) if *request == Request::ConsumerGroupHeartbeat => {
                consumer::handle_error(self, error);
            }
            Some(error) => classic::handle_error(self, error),
        }
    }

    pub fn close(&mut self, broker: i32, session: &mut Session<'_>) {
        self.is_stopped = true;
        if self.next == Request::ConsumerGroupHeartbeat {
            consumer::leave(self, broker, session);
        } else if self.identity.instance_id.is_none() && !self.identity.member_id.is_empty() {
            classic::leave(session, broker, self.identity.clone());
        }
    }
}
