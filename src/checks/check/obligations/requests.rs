//! Follows the requests that renew a session, from their sender to their response. The event of a
//! message names no member, so a request is attributed to the incarnation that sent it.

use super::monitor::Scope;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{ApiKey, ClientFact, MemberId, MessageFacts, NetworkFact};
use tribunal_model::ids::{ProcessId, Step};
use tribunal_model::sorted::SortedMap;
use tribunal_model::time::Instant;

/// One incarnation of a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Requester {
    pub(super) process: ProcessId,
    restarts: u32,
}

#[derive(Clone, Debug)]
pub(super) struct SessionRequest {
    pub(super) step: Step,
    pub(super) api: ApiKey,
    pub(super) sender: Requester,
    /// The member ID in the request, if it is known.
    pub(super) member: Option<MemberId>,
    /// The time of the first delivery.
    pub(super) delivered: Option<Instant>,
    pub(super) is_duplicated: bool,
    /// Whether a response fault kept the request from the server.
    pub(super) is_intercepted: bool,
}

impl SessionRequest {
    pub(super) fn is_commit(&self) -> bool {
        matches!(self.api, ApiKey::OffsetCommit | ApiKey::TxnOffsetCommit)
    }

    pub(super) fn is_for_controller(&self) -> bool {
        matches!(
            self.api,
            ApiKey::BrokerHeartbeat | ApiKey::BrokerRegistration | ApiKey::ElectLeaders
        )
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stage {
    Delivered,
    Responded(Option<ErrorCode>),
}

/// A request and what its server has just done with it.
pub(super) struct Exchange {
    pub(super) request: SessionRequest,
    pub(super) stage: Stage,
}

fn is_followed(api: ApiKey) -> bool {
    matches!(
        api,
        ApiKey::BrokerHeartbeat
            | ApiKey::BrokerRegistration
            | ApiKey::ElectLeaders
            | ApiKey::JoinGroup
            | ApiKey::SyncGroup
            | ApiKey::Heartbeat
            | ApiKey::ConsumerGroupHeartbeat
            | ApiKey::OffsetCommit
            | ApiKey::TxnOffsetCommit
    )
}

/// Returns whether a message can affect a timeout.
#[inline(always)]
pub(super) fn is_relevant(message: &MessageFacts) -> bool {
    !matches!(message.api, ApiKey::Fetch | ApiKey::Produce) || message.error.is_some()
}

const FILTER_SIZE: usize = 256;

#[derive(Clone, Debug)]
pub(super) struct Requests {
    /// The requests that may still be delivered or receive a response.
    open: SortedMap<Step, SessionRequest>,
    /// The number of open requests for each remainder of their steps. Most deliveries need no
    /// other lookup.
    filter: [u32; FILTER_SIZE],
    restarts: SortedMap<ProcessId, u32>,
    members: SortedMap<ProcessId, MemberId>,
}

impl Default for Requests {
    fn default() -> Self {
        Self {
            open: SortedMap::new(),
            filter: [0; FILTER_SIZE],
            restarts: SortedMap::new(),
            members: SortedMap::new(),
        }
    }
}

fn slot(step: Step) -> usize {
    step.0 as usize % FILTER_SIZE
}

impl Requests {
    #[inline(always)]
    pub(super) fn may_contain(&self, step: Step) -> bool {
        self.filter.get(slot(step)) != Some(&0)
    }

    pub(super) fn get(&self, step: Step) -> Option<&SessionRequest> {
        self.open.get(&step)
    }

    pub(super) fn observe(&mut self, scope: &Scope<'_>, fact: &NetworkFact) -> Option<Exchange> {
        match fact {
            NetworkFact::MessageSent { message, .. } if !is_followed(message.api) => {}
            NetworkFact::MessageSent { message, .. } if message.is_response => {
                let request = self.close(scope.event.trail.origin)?;
                return Some(Exchange { request, stage: Stage::Responded(message.error) });
            }
            NetworkFact::MessageSent { message, .. } => {
                let process = scope.process;
                if message.api == ApiKey::JoinGroup {
                    // The response may assign another member ID.
                    self.members.remove(&process);
                }
                let restarts = self.restarts.get(&process).copied().unwrap_or(0);
                let request = SessionRequest {
                    step: scope.event.step,
                    api: message.api,
                    sender: Requester { process, restarts },
                    member: self.members.get(&process).cloned(),
                    delivered: None,
                    is_duplicated: false,
                    is_intercepted: false,
                };
                *self.filter.get_mut(slot(request.step))? += 1;
                self.open.insert(request.step, request);
            }
            NetworkFact::MessageDelivered { sent, .. } => {
                let request = self.open.get_mut(sent)?;
                request.delivered.get_or_insert(scope.now);
                return Some(Exchange { request: request.clone(), stage: Stage::Delivered });
            }
            NetworkFact::MessageDuplicated { sent, .. } => {
                self.open.get_mut(sent)?.is_duplicated = true;
            }
            NetworkFact::RequestRefused { sent, code, .. } => {
                let request = self.open.get_mut(sent)?;
                request.is_intercepted = true;
                return Some(Exchange {
                    request: request.clone(),
                    stage: Stage::Responded(Some(*code)),
                });
            }
            NetworkFact::MessageDropped { sent, .. } => _ = self.close(*sent),
            _ => {}
        }
        None
    }

    /// Returns a request, and removes it unless a copy may still arrive.
    fn close(&mut self, step: Step) -> Option<SessionRequest> {
        let request = self.open.get(&step)?;
        if request.is_duplicated {
            return Some(request.clone());
        }
        *self.filter.get_mut(slot(step))? -= 1;
        self.open.remove(&step)
    }

    pub(super) fn observe_client(&mut self, client: ProcessId, fact: &ClientFact) {
        match fact {
            ClientFact::GroupJoined { member, .. } => {
                _ = self.members.insert(client, member.clone());
            }
            // A heartbeat with which a member leaves does not renew its session.
            ClientFact::GroupLeft { .. }
            | ClientFact::MembershipLost { .. }
            | ClientFact::PollOverdue { .. } => {
                self.members.remove(&client);
                for request in self.open.values_mut().filter(|it| it.sender.process == client) {
                    request.member = None;
                }
            }
            _ => {}
        }
    }

    pub(super) fn end_process(&mut self, process: ProcessId) {
        *self.restarts.entry(process).or_default() += 1;
        self.members.remove(&process);
    }
}

/// The bounds of the time at which a server last renewed a session.
#[derive(Clone, Copy, Debug)]
pub(super) struct Renewal {
    /// The delivery of the last request that is known to have renewed the session.
    pub(super) earliest: Instant,
    /// The delivery of the last request that may have renewed the session.
    pub(super) latest: Instant,
}

impl Renewal {
    pub(super) fn at(now: Instant) -> Self {
        Self { earliest: now, latest: now }
    }
}
