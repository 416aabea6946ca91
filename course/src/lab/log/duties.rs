//! Checks that a broker does what the protocol requires of it in time, even while faults are
//! active.
//!
//! A client cannot distinguish a silent broker from a lost message, so these checks use the inputs
//! that the broker has received. A duty ends when the broker loses power.

use tribunal_core::error::ErrorCode;
use tribunal_core::ids::{BrokerId, BrokerSet, Incarnation};
use tribunal_core::sorted::SortedMap;

use super::checks::History;
use super::clients::{Request, RequestKind, Response};
use super::network::Network;
use super::state::{CONTROLLER, State, name};
use super::violation::ViolationKind;
use crate::lab::launcher::shortened;

/// The leader removes a follower that has not caught up for this many milliseconds.
pub(super) const REPLICA_LAG: u64 = 500;
/// The time without writes after which all logs must agree. It exceeds `REPLICA_LAG`, so that a
/// leader that removes idle followers from the ISR is detected.
pub(super) const IDLE_TIME: u64 = 800;
/// The time by which a removal may be early or late, because a leader can check its followers as
/// rarely as Kafka does.
const EARLY_MAX: u64 = 150;
const LATE_MAX: u64 = 300;
/// The time in which a broker must send a response that waits for nothing, in milliseconds.
const RESPONSE_TIME_MAX: u64 = 100;

struct DueResponse {
    request: Request,
    incarnation: Incarnation,
    deadline: u64,
    /// The errors of which the response must have one, if it has an error. An empty list permits no
    /// error.
    errors: Vec<ErrorCode>,
    /// A clause that says why the response is due.
    reason: &'static str,
}

#[derive(Default)]
pub(super) struct Duties {
    responses: SortedMap<u64, DueResponse>,
    /// For each leader and follower, the last time at which the leader had no reason to propose the
    /// follower's removal.
    excused_at: SortedMap<(BrokerId, BrokerId), u64>,
    /// The last time at which the cluster was stable and free of faults.
    calm_at: u64,
    /// The leader's log end offset, and the time since which it has had that value.
    last_append: (u64, u64),
}

impl Duties {
    /// Notes a request that a broker is about to handle.
    pub fn add_request(
        &mut self,
        state: &State<'_>,
        history: &History,
        id: u64,
        request: &Request,
    ) {
        let broker = request.broker;
        let is_isr_small = state
            .broker(broker)
            .metadata
            .is_some_and(|it| it.isr.len() < state.min_insync_replicas());
        let (errors, reason) = match request.kind {
            _ if !request.reached_leader => {
                (vec![ErrorCode::NotLeaderOrFollower], "it is not the leader")
            }
            RequestKind::Fetch { .. } => {
                (vec![ErrorCode::OffsetOutOfRange], "a leader must serve a fetch immediately")
            }
            RequestKind::Produce(_) if !state.stage.acks_all => {
                (Vec::new(), "a leader must acknowledge a write with acks=1 immediately")
            }
            // A retry can wait for its original.
            RequestKind::Produce(record) if state.log(broker).find(&record.value()).is_some() => {
                return;
            }
            RequestKind::Produce(record) => {
                let has_gap = history
                    .next_sequence(state, broker, record.producer)
                    .is_some_and(|next| record.sequence > next);
                let gap = has_gap.then_some(ErrorCode::OutOfOrderSequenceNumber);
                match gap {
                    _ if is_isr_small => (
                        [ErrorCode::NotEnoughReplicas].into_iter().chain(gap).collect(),
                        "its ISR is smaller than min_insync_replicas",
                    ),
                    Some(error) => {
                        (vec![error], "the record would leave a gap in its producer's sequence")
                    }
                    None => return,
                }
            }
        };
        self.require(state, id, request, errors, reason);
    }

    /// Notes that a broker has learned that it is no longer the leader, while clients are waiting
    /// for these requests.
    pub fn add_resignation<'r>(
        &mut self,
        state: &State<'_>,
        waiting: impl Iterator<Item = (u64, &'r Request)>,
    ) {
        for (id, request) in waiting {
            self.require(
                state,
                id,
                request,
                vec![ErrorCode::NotLeaderOrFollower],
                "it has lost its leadership",
            );
        }
    }

    fn require(
        &mut self,
        state: &State<'_>,
        id: u64,
        request: &Request,
        errors: Vec<ErrorCode>,
        reason: &'static str,
    ) {
        let (incarnation, deadline) =
            (state.broker(request.broker).incarnation, state.now + RESPONSE_TIME_MAX);
        self.responses.insert(
            id,
            DueResponse { request: request.clone(), incarnation, deadline, errors, reason },
        );
    }

    /// Checks a response's error. [`History::check_response`] checks a response without an error.
    pub fn check_response(&mut self, state: &mut State<'_>, response: &Response) {
        let (Some(due), Some(error)) = (self.responses.remove(&response.id), &response.error)
        else {
            return;
        };
        if !due.errors.iter().any(|expected| expected.name() == error) {
            due.fail(state, &format!("responded with {} to", shortened(error, 40)));
        }
    }

    /// Notes that a broker has received a message from another broker.
    pub fn add_contact(&mut self, state: &State<'_>, to: BrokerId, from: BrokerId) {
        self.excused_at.insert((to, from), state.now);
    }

    /// Checks an ISR that a leader proposes.
    pub fn check_proposal(
        &mut self,
        state: &mut State<'_>,
        leader: BrokerId,
        old: BrokerSet,
        proposed: BrokerSet,
    ) {
        // A leader may have only one proposal at a time, so any proposal excuses it.
        self.excused_at.extend(old.iter().map(|follower| ((leader, follower), state.now)));
        let is_early =
            state.now > self.calm_at + 10 && state.now < self.calm_at + REPLICA_LAG - EARLY_MAX;
        if let Some(follower) =
            old.iter().find(|follower| is_early && !proposed.contains(*follower))
        {
            let text = format!(
                "{leader} proposed to remove {follower} from the ISR long before replica_lag_ms \
                 had passed."
            );
            state.fail(ViolationKind::Isr, text, &[state.events.last_step()]);
        }
    }

    /// Checks that the connected followers catch up while the leader receives no writes.
    pub fn check_idle_followers(&mut self, state: &mut State<'_>, network: &Network) {
        let Some(leader) = state.metadata.leader else { return };
        let end = state.log(leader).end();
        if self.last_append.0 != end {
            self.last_append = (end, state.now);
        }
        let is_connected = |broker: BrokerId| {
            state.broker(broker).is_up
                && [leader.process(), CONTROLLER]
                    .iter()
                    .all(|other| network.is_healthy(broker.process(), *other))
        };
        let is_idle = state.now >= state.stable_from.max(self.last_append.1 + IDLE_TIME)
            && is_connected(leader);
        let is_behind =
            |broker: &BrokerId| is_idle && is_connected(*broker) && state.log(*broker).end() < end;
        if let Some(follower) = state.broker_ids().into_iter().find(is_behind) {
            let text = format!(
                "{follower} has not caught up, although {leader} has received no write for \
                 {IDLE_TIME} ms."
            );
            state.fail(ViolationKind::Unavailable, text, &[]);
        }
    }

    /// Checks the deadlines. `is_calm` says whether the cluster is stable and no fault is active.
    pub fn tick(&mut self, state: &mut State<'_>, is_calm: bool) {
        if is_calm {
            self.calm_at = state.now;
        }
        self.responses.retain(|_, due| {
            let broker = state.broker(due.request.broker);
            broker.is_up && broker.incarnation == due.incarnation
        });
        if let Some(due) = self.responses.values().find(|due| due.deadline < state.now) {
            due.fail(state, "did not respond within 100 ms to");
        }
        for leader in
            state.broker_ids().into_iter().filter(|_| state.stage.isr_changes).collect::<Vec<_>>()
        {
            let is_leading = state.broker(leader).is_up && state.acts_as_leader(leader);
            let isr = state
                .broker(leader)
                .metadata
                .map(|metadata| metadata.isr)
                .filter(|_| is_leading)
                .unwrap_or_default();
            for follower in state.broker_ids() {
                let excused_at = self.excused_at.entry((leader, follower)).or_default();
                if !isr.contains(follower) || state.log(follower).end() >= state.log(leader).end() {
                    *excused_at = state.now;
                } else if state.now > *excused_at + REPLICA_LAG + LATE_MAX {
                    let text = format!(
                        "{follower} has been behind and silent for much longer than \
                         replica_lag_ms, but {leader} has sent no `alter-isr` in that time."
                    );
                    state.fail(ViolationKind::Isr, text, &[]);
                }
            }
        }
    }
}

impl DueResponse {
    fn fail(&self, state: &mut State<'_>, predicate: &str) {
        let Request { client, broker, kind, step, .. } = &self.request;
        let (subject, expected) = match (kind, self.errors.first()) {
            (RequestKind::Produce(record), error) => {
                (format!("write of {}", record.value()), error)
            }
            (RequestKind::Fetch { offset }, error) => (
                format!("fetch at offset {offset}"),
                error.filter(|error| **error != ErrorCode::OffsetOutOfRange),
            ),
        };
        let expected = expected
            .map(|error| format!(" The response must be {}.", error.name()))
            .unwrap_or_default();
        let text = format!(
            "{broker} {predicate} {}'s {subject}, although {}.{expected}",
            name(*client),
            self.reason
        );
        state.fail(ViolationKind::Response, text, &[*step]);
    }
}
