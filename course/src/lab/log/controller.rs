//! The lab's controller, which elects leaders from the ISR and decides on the leader's ISR
//! proposals.

use serde::Deserialize;
use serde_json::{Map, Value, json};
use tribunal_core::event::ControllerFact;
use tribunal_core::ids::{BrokerEpoch, BrokerId, BrokerSet, Incarnation, LeaderEpoch};
use tribunal_core::sorted::SortedMap;

use super::events::{PARTITION, partition_changed};
use super::network::{Network, object};
use super::state::{CONTROLLER, Metadata, State};

/// The time after which a broker that cannot reach the controller is fenced, in milliseconds.
const SESSION_TIMEOUT: u64 = 300;
/// The interval at which the metadata is resent to a broker that has not received it, in
/// milliseconds.
const RESEND_INTERVAL: u64 = 100;

#[derive(Default)]
struct Session {
    incarnation: Incarnation,
    last_contact: u64,
    is_fenced: bool,
    /// The version and the time of the last metadata message.
    last_sent: Option<(u32, u64)>,
}

#[derive(Deserialize)]
pub(super) struct AlterIsr {
    epoch: u32,
    version: u32,
    isr: Vec<String>,
}

#[derive(Default)]
pub(super) struct Controller {
    sessions: SortedMap<BrokerId, Session>,
    /// The metadata of each version.
    history: SortedMap<u32, Metadata>,
}

impl AlterIsr {
    /// Returns the proposed ISR, or an error if it names something other than the leader and its
    /// followers.
    pub fn isr(&self, state: &State<'_>, leader: BrokerId) -> Result<BrokerSet, String> {
        let find = |name: &String| {
            state.broker_ids().into_iter().find(|broker| broker.to_string() == *name)
        };
        let isr: Option<BrokerSet> = self.isr.iter().map(find).collect();
        isr.filter(|isr| isr.contains(leader)).ok_or_else(|| {
            "the `isr` must be a list of brokers that includes the sender".to_owned()
        })
    }
}

fn without(brokers: BrokerSet, removed: BrokerId) -> BrokerSet {
    brokers.iter().filter(|broker| *broker != removed).collect()
}

impl Controller {
    /// Returns the metadata that a message from the controller contains.
    pub fn metadata_in(&self, body: &Map<String, Value>) -> Option<Metadata> {
        self.history.get(&u32::try_from(body.get("version")?.as_u64()?).ok()?).copied()
    }

    /// Updates the brokers' sessions, and sends the metadata to the brokers that lack it.
    pub fn tick(&mut self, state: &mut State<'_>, network: &mut Network) {
        for id in state.broker_ids() {
            let (incarnation, session) =
                (state.broker(id).incarnation, self.sessions.entry(id).or_default());
            let has_contact = state.broker(id).is_up && !network.is_down(id.process(), CONTROLLER);
            let has_restarted = has_contact
                && std::mem::replace(&mut session.incarnation, incarnation) != incarnation;
            if has_contact {
                session.last_contact = state.now;
            }
            let has_expired =
                !session.is_fenced && state.now >= session.last_contact + SESSION_TIMEOUT;
            session.is_fenced = !has_contact && (session.is_fenced || has_expired);
            if has_restarted {
                session.last_sent = None;
            }
            // A new version also invalidates the proposals that the broker sent before its restart.
            if has_expired || (has_restarted && incarnation.0 > 1) {
                self.fence(state, id);
            }
        }
        if let (None, Some(leader)) = (state.metadata.leader, self.candidate(state.metadata.isr)) {
            Self::change(state, Some(leader), state.metadata.isr);
        }
        self.publish(state, network);
    }

    fn candidate(&self, isr: BrokerSet) -> Option<BrokerId> {
        isr.iter()
            .find(|broker| self.sessions.get(broker).is_some_and(|session| !session.is_fenced))
    }

    fn fence(&self, state: &mut State<'_>, id: BrokerId) {
        let Metadata { leader, isr, .. } = state.metadata;
        if !state.stage.isr_changes
            || !isr.contains(id)
            || (leader == Some(id) && !state.stage.failover)
        {
            return Self::change(state, leader, isr);
        }
        state.emit(CONTROLLER, ControllerFact::BrokerFenced { broker: id, epoch: BrokerEpoch(0) });
        // The last member stays in the ISR, because only it is known to have every committed
        // record.
        let remaining = without(isr, id);
        let leader = if leader == Some(id) { self.candidate(remaining) } else { leader };
        Self::change(state, leader, if remaining.is_empty() { isr } else { remaining });
    }

    /// Commits a new version of the metadata. A change of the leader starts a new epoch.
    pub fn change(state: &mut State<'_>, leader: Option<BrokerId>, isr: BrokerSet) {
        let old = state.metadata;
        let epoch = old.epoch + u32::from(leader != old.leader);
        state.metadata = Metadata { leader, epoch, isr, version: old.version + 1 };
        if (leader, isr) != (old.leader, old.isr) {
            state.emit(CONTROLLER, partition_changed(state.metadata, state.broker_ids()));
        }
        if leader != old.leader {
            let epoch = LeaderEpoch(epoch);
            state.emit(
                CONTROLLER,
                ControllerFact::LeaderElected {
                    partition: PARTITION,
                    from: old.leader,
                    leader,
                    epoch,
                    clean: true,
                },
            );
        }
    }

    /// Decides on a proposal. A proposal with the current version always leads to a new version,
    /// which tells the leader the outcome.
    pub fn alter_isr(
        &self,
        state: &mut State<'_>,
        from: BrokerId,
        request: &AlterIsr,
        proposed: BrokerSet,
    ) {
        let Metadata { leader, epoch, isr, version } = state.metadata;
        if (leader, epoch, version) == (Some(from), request.epoch, request.version) {
            let is_eligible = |broker| {
                isr.contains(broker)
                    || self.sessions.get(&broker).is_some_and(|session| !session.is_fenced)
            };
            let is_accepted = state.stage.isr_changes && proposed.iter().all(is_eligible);
            Self::change(state, leader, if is_accepted { proposed } else { isr });
        }
    }

    pub fn publish(&mut self, state: &mut State<'_>, network: &mut Network) {
        let metadata = state.metadata;
        self.history.insert(metadata.version, metadata);
        for (id, session) in &mut self.sessions {
            let broker = state.broker(*id);
            let is_due = session.last_sent.is_none_or(|(version, at)| {
                version != metadata.version || state.now >= at + RESEND_INTERVAL
            });
            if is_due
                && broker.is_up
                && broker.incarnation == session.incarnation
                && broker.metadata != Some(metadata)
            {
                session.last_sent = Some((metadata.version, state.now));
                let isr: Vec<String> =
                    metadata.isr.iter().map(|broker| broker.to_string()).collect();
                let leader = metadata.leader.map(|leader| leader.to_string());
                let body = json!({
                    "type": "metadata",
                    "leader": leader,
                    "epoch": metadata.epoch,
                    "isr": isr,
                    "version": metadata.version
                });
                network.send(state, CONTROLLER, id.process(), object(body));
            }
        }
    }
}
