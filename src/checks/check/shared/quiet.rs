//! When a cluster should have come to rest: a `heal-time` after the last disturbance.
//!
//! An examination within a second of a change that the controller made by itself (every `leader.imbalance.check.interval.seconds`
//! leadership goes back to preferred replicas) is repeated a second later, at most three times. If groups got another coordinator
//! by that, they have another `heal-time`, as their members may look for it on dead connections.
//!
//! Called by: `state`; read by `converges` and the checks of transactions.

use super::unsettled::{first_unsettled, first_unsettled_group};
use crate::check::group::ObservedGroups;
use crate::check::group::rest::Rest;
use crate::check::promises::Promises;
use crate::check::shared::state::SharedState;
use crate::check::{KafkaFault, Place};
use tribunal_model::event::{GroupFact, GroupId};
use tribunal_model::time::{Duration, Instant};

/// The time that brokers may take to follow a change of the metadata.
const CHANGE: Duration = Duration::from_secs(1);
/// The most changes in a row that are waited for: a cluster that never stops changing does not converge.
const PUT_OFF_MAX: u32 = 3;

/// What has not come to rest, and where.
pub(in crate::check) type Unsettled = (Option<Place>, String);

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct QuietTime {
    heal_time: Duration,
    /// When to examine the cluster; `None` after that, until the next disturbance.
    due: Option<Instant>,
    /// How often an examination was put off because of a recent change.
    put_off: u32,
    /// Whether groups must keep their assignments.
    rest: Rest,
    /// When a broker last became a group coordinator.
    coordinator_since: Instant,
    cuts: u32,
    /// Something was unsettled: the first finding says it all, and there are no further examinations.
    has_failed: bool,
}

/// The result of an examination that was not put off.
pub(in crate::check) struct Examined {
    pub(in crate::check) unsettled: Option<Unsettled>,
    /// Apache Kafka would not have come to rest either.
    pub(in crate::check) fault: Option<KafkaFault>,
}

impl QuietTime {
    pub(in crate::check) fn new(promises: &Promises) -> Self {
        let heal_time = promises.heal_time;
        Self { heal_time, due: Some(Instant::ZERO.plus(heal_time)), ..Self::default() }
    }

    /// The cluster was disturbed: the quiet time begins again.
    pub(in crate::check) fn disturb(&mut self, at: Instant) {
        self.due = Some(at.plus(self.heal_time));
        self.put_off = 0;
        self.rest.end();
    }

    /// A broker became a coordinator, by a decision of the controller or because of a fault.
    pub(in crate::check) fn change_coordinator(&mut self, at: Instant) {
        self.coordinator_since = at;
        if self.rest.is_on() {
            self.rest.end();
            self.due = Some(at.plus(self.heal_time));
        }
    }

    /// An admin changed something: groups may need new assignments.
    pub(in crate::check) fn expect_assignments(&mut self) {
        self.rest.end();
    }

    /// A topic was made or deleted while there were groups.
    pub(in crate::check) fn change_topics(&mut self) {
        self.rest.change_topics();
    }

    /// Before a coordinator's fact is applied. Returns the group that has a new assignment without a reason.
    pub(in crate::check) fn unexpected<'a>(&mut self, groups: &ObservedGroups, fact: &'a GroupFact) -> Option<&'a GroupId> {
        let group = self.rest.judge(groups, fact);
        self.has_failed |= group.is_some();
        group
    }

    /// A link was cut (`true`), or a cut ended.
    pub(in crate::check) fn count_cut(&mut self, is_cut: bool) {
        self.cuts = if is_cut { self.cuts + 1 } else { self.cuts.saturating_sub(1) };
    }

    /// Whether the time for the examination has come.
    pub(in crate::check) fn is_due(&self, at: Instant) -> bool {
        self.due.is_some_and(|due| due <= at)
    }

    /// Examines the cluster, before the first event after the quiet time is applied. `None`: it is put off, or nothing is promised.
    pub(in crate::check) fn examine(&mut self, state: &SharedState, now: Instant) -> Option<Examined> {
        self.due = None;
        // While a link is cut or a broker is paused, no progress is promised. The end of that fault begins another quiet time.
        if self.cuts > 0 || state.live.has_paused_process() || self.has_failed {
            return None;
        }
        // A record has just been committed, and is on its way to the brokers. That is soon over, or one of them counts as behind.
        if state.live.is_any_behind() && state.live.behind(now).is_none() {
            self.due = Some(now.plus(CHANGE));
            return None;
        }
        let mut unsettled = first_unsettled(state, now);
        let is_of_group = unsettled.is_none();
        unsettled = unsettled.or_else(|| first_unsettled_group(state));
        let groups_due = self.coordinator_since.plus(self.heal_time);
        // Members find a new coordinator only after their requests to the old one have timed out.
        if is_of_group && unsettled.is_some() && self.put_off < PUT_OFF_MAX && groups_due > now {
            self.put_off += 1;
            self.due = Some(groups_due);
            return None;
        }
        if unsettled.is_some() && self.put_off < PUT_OFF_MAX && now.since(state.live.metadata_changed_at) < CHANGE {
            self.put_off += 1;
            self.due = Some(now.plus(CHANGE));
            return None;
        }
        let place = unsettled.as_ref().and_then(|(place, _)| *place).filter(|_| is_of_group);
        let is_half_assigned = |place: Place| state.groups.all().any(|(_, group)| group.is_half_assigned(place.partition));
        let fault = place.filter(|place| is_half_assigned(*place)).map(|_| KafkaFault::HalfAssigned);
        if unsettled.is_some() {
            self.has_failed = fault.is_none();
        } else if groups_due <= now {
            // Groups must keep their assignments only from here on: until then members may still rejoin at a new coordinator.
            self.rest.begin();
        } else if self.put_off < PUT_OFF_MAX {
            self.put_off += 1;
            self.due = Some(groups_due);
        }
        Some(Examined { unsettled, fault })
    }
}
