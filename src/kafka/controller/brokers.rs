//! The life of a broker: registration, heartbeats, fencing, controlled shutdown.
//!
//! The states of a broker: *fenced* (registered, not alive) becomes *unfenced* when it has applied the metadata up to its own
//! registration, and fenced again when its session ends. An unfenced broker that wants to stop goes through *controlled
//! shutdown*, where it loses its leaderships, and then may stop.
//!
//! After a clean shutdown a broker registers with the epoch of its former registration. If it does not, or with another epoch, it
//! may have lost records that were not flushed: it leaves every ISR and every set of eligible replicas (KIP-966).
//!
//! Invariant: while the session of one incarnation lasts, no other incarnation of that broker can register. A fenced broker leads
//! no partition and is in no ISR (except as its last member, if eligible leader replicas are off).
//!
//! Called by: [`super::server`]. Source: KIP-631, KIP-841, KIP-903, KIP-966; Kafka's `ClusterControlManager`,
//! `BrokerHeartbeatManager`.
//!
//! Kafka differs: if the same incarnation registers again, nothing has changed here and no record is written.
//!
//! Not modelled: endpoints, features and log directories of a registration; unregistering.

use super::Controller;
use super::activation::DeferredReply;
use super::basis::Basis;
use super::departures::{decide_fenced_partitions, decide_offline_partitions, decide_unclean_shutdown, decide_unfenced_partitions};
use super::image::{BrokerImage, MetadataImage};
use super::records::{BrokerRegistered, MetadataRecord, OfflineReplicasRecord, RegistrationChange};
use super::sessions::Sessions;
use crate::handler::Handler;
use tribunal_model::context::{Context, ReplyTo};
use tribunal_model::error::ErrorCode;
use tribunal_model::event::ControllerFact;
use tribunal_model::ids::{BrokerEpoch, BrokerId, Offset, TopicPartition};
use tribunal_model::protocol::{
    BrokerHeartbeatRequest, BrokerHeartbeatResponse, BrokerRegistrationRequest, BrokerRegistrationResponse,
};
use tribunal_model::time::Instant;

impl Handler<BrokerRegistrationRequest> for Controller {
    fn handle(&mut self, request: BrokerRegistrationRequest, reply_to: ReplyTo, cx: &mut Context<'_>) {
        match decide_registration(&self.basis(), &self.sessions, &request, self.raft.next_offset(), cx.mono()) {
            Err(code) => {
                let BrokerRegistrationRequest { broker, incarnation, .. } = request;
                cx.emit(ControllerFact::RegistrationRefused { broker, incarnation, code });
                cx.reply(reply_to, BrokerRegistrationResponse { result: Err(code) }.into());
            }
            Ok((records, epoch)) => {
                self.sessions.begin(request.broker, cx);
                let response = BrokerRegistrationResponse { result: Ok(epoch) };
                self.write(records, Some(DeferredReply::new(&request, reply_to, response)), cx);
            }
        }
    }
}

impl Handler<BrokerHeartbeatRequest> for Controller {
    fn handle(&mut self, request: BrokerHeartbeatRequest, reply_to: ReplyTo, cx: &mut Context<'_>) {
        // First, so that the broker's next state is decided without the lost replicas.
        let lost = decide_offline_replicas(&self.basis(), &request);
        self.write(lost, None, cx);
        match decide_heartbeat(&self.basis(), &self.sessions, &request) {
            Err(code) => {
                let error = Some(code);
                let refusal = BrokerHeartbeatResponse { error, is_caught_up: false, is_fenced: true, should_shut_down: false };
                cx.reply(reply_to, refusal.into());
            }
            Ok((records, response, state)) => {
                // Only here: a heartbeat of an earlier registration, refused above, must not prolong the session of the present
                // one.
                self.sessions.record_heartbeat(request.broker, request.current_metadata_offset, cx);
                let has_new_changes = !records.is_empty();
                self.write(records, Some(DeferredReply::new(&request, reply_to, response)), cx);
                if state == BrokerState::ControlledShutdown {
                    self.sessions.await_metadata(request.broker, self.image().end(), has_new_changes);
                }
            }
        }
    }
}

impl Controller {
    /// Tests: `tests/machines/golden/controller/a_silent_broker_is_fenced.script`.
    pub(super) fn fence_silent_brokers(&mut self, cx: &mut Context<'_>) {
        while let Some(broker) = self.sessions.pop_expired(cx) {
            let records = decide_fencing(&self.basis(), broker);
            self.write(records, None, cx);
        }
    }
}

/// Decides about a registration. `next` is the offset that its record will get: the broker epoch, which is the answer.
///
/// Errors: DUPLICATE_BROKER_REGISTRATION while the session of another incarnation lasts, unless that one is shutting down.
fn decide_registration(
    basis: &Basis<'_>,
    sessions: &Sessions,
    request: &BrokerRegistrationRequest,
    next: Offset,
    now: Instant,
) -> Result<(Vec<MetadataRecord>, BrokerEpoch), ErrorCode> {
    let BrokerRegistrationRequest { broker, incarnation, previous_broker_epoch, ref rack } = *request;
    let mut unclean = false;
    if let Some(old) = basis.image.broker(broker) {
        // The request was repeated because its answer was lost.
        if old.incarnation == incarnation {
            return Ok((Vec::new(), old.epoch));
        }
        // Two running processes may have the same broker id by mistake. Only the end of the session shows that the former one is
        // gone.
        // A broker in controlled shutdown has announced its end, so its successor may register at once (KAFKA-19047).
        if sessions.is_valid(broker, now) && !old.in_controlled_shutdown {
            return Err(ErrorCode::DuplicateBrokerRegistration);
        }
        // Only a clean shutdown stores the broker epoch. Without it, unflushed records may be lost (KIP-966).
        unclean = basis.variants().elr.is_on() && previous_broker_epoch != Some(old.epoch);
    }
    let (epoch, rack) = (BrokerEpoch(next.0), rack.clone());
    let (fenced, in_controlled_shutdown) = (true, false);
    let record = BrokerRegistered { broker, incarnation, epoch, rack, unclean, fenced, in_controlled_shutdown };
    // The broker epoch is the offset of this record, so it has to be the first one.
    let mut records = vec![MetadataRecord::RegisterBroker(record)];
    // The new incarnation starts fenced, and does not inherit the leaderships and ISR memberships of the old one.
    records.extend(if unclean { decide_unclean_shutdown(basis, broker) } else { decide_fenced_partitions(basis, broker) });
    Ok((records, epoch))
}

/// Removes the replicas that the broker reports on a failed disk, if it had not reported them before.
fn decide_offline_replicas(basis: &Basis<'_>, request: &BrokerHeartbeatRequest) -> Vec<MetadataRecord> {
    let BrokerHeartbeatRequest { broker, epoch, ref offline_replicas, .. } = *request;
    // An earlier registration reports the disks of a process that has ended.
    let Some(known) = basis.image.broker(broker).filter(|known| known.epoch == epoch) else { return Vec::new() };
    let is_new = |partition: &TopicPartition| !known.offline.contains(partition);
    let mut lost: Vec<TopicPartition> = offline_replicas.iter().copied().filter(is_new).collect();
    if lost.is_empty() {
        return Vec::new();
    }
    lost.sort_unstable();
    lost.dedup();
    let mut partitions: Vec<TopicPartition> = known.offline.iter().chain(&lost).copied().collect();
    partitions.sort_unstable();
    let mut records = vec![MetadataRecord::OfflineReplicas(OfflineReplicasRecord { broker, epoch, partitions })];
    records.extend(decide_offline_partitions(basis, broker, &lost));
    records
}

/// The state of a broker after a heartbeat. Source: Kafka's `BrokerControlState`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum BrokerState {
    Fenced,
    Unfenced,
    /// Alive, and losing its leaderships.
    ControlledShutdown,
    /// It may stop.
    ShutdownNow,
}

/// Decides about a heartbeat: the records, the answer, and the broker's new state.
///
/// Errors: STALE_BROKER_EPOCH if the broker is not registered, or with another epoch (as in Kafka).
fn decide_heartbeat(
    basis: &Basis<'_>,
    sessions: &Sessions,
    request: &BrokerHeartbeatRequest,
) -> Result<(Vec<MetadataRecord>, BrokerHeartbeatResponse, BrokerState), ErrorCode> {
    let present = basis.image.broker(request.broker).filter(|broker| broker.epoch == request.epoch);
    let broker = present.ok_or(ErrorCode::StaleBrokerEpoch)?;
    let is_caught_up = has_caught_up(broker, request.current_metadata_offset);
    let next = next_state(basis.image, sessions, request, broker);
    // Only a change of the state is written: most heartbeats need no record.
    let records = match next {
        BrokerState::Fenced | BrokerState::ShutdownNow if !broker.fenced => decide_fencing(basis, request.broker),
        BrokerState::Unfenced if broker.fenced => decide_unfencing(basis, request.broker, broker),
        BrokerState::ControlledShutdown => decide_shutdown(basis, request.broker, broker),
        BrokerState::Fenced | BrokerState::ShutdownNow | BrokerState::Unfenced => Vec::new(),
    };
    let is_fenced = matches!(next, BrokerState::Fenced | BrokerState::ShutdownNow);
    let should_shut_down = next == BrokerState::ShutdownNow;
    Ok((records, BrokerHeartbeatResponse { error: None, is_caught_up, is_fenced, should_shut_down }, next))
}

/// A broker may be unfenced when it has applied the record of its own registration: before, it would act on metadata from before
/// its restart.
fn has_caught_up(broker: &BrokerImage, metadata_end: Offset) -> bool {
    metadata_end.0 > broker.epoch.0
}

fn next_state(image: &MetadataImage, sessions: &Sessions, request: &BrokerHeartbeatRequest, broker: &BrokerImage) -> BrokerState {
    if broker.fenced {
        return match (request.want_shut_down, request.want_fence) {
            // It leads nothing, so there is nothing to wait for.
            (true, _) => BrokerState::ShutdownNow,
            (false, true) => BrokerState::Fenced,
            (false, false) if has_caught_up(broker, request.current_metadata_offset) => BrokerState::Unfenced,
            (false, false) => BrokerState::Fenced,
        };
    }
    if broker.in_controlled_shutdown {
        // Until the other brokers have applied the changes of leaders, they would send clients back to this one.
        let may_leave = !image.leads_anything(request.broker) && sessions.may_leave(request.broker, image.active());
        return if may_leave { BrokerState::ShutdownNow } else { BrokerState::ControlledShutdown };
    }
    match (request.want_fence, request.want_shut_down) {
        (true, true) => BrokerState::ShutdownNow,
        (true, false) => BrokerState::Fenced,
        // Its leaderships are moved first, so that clients do not lose a leader without a successor (KIP-631).
        (false, true) if image.leads_anything(request.broker) => BrokerState::ControlledShutdown,
        (false, true) => BrokerState::ShutdownNow,
        (false, false) => BrokerState::Unfenced,
    }
}

/// Fences a broker: it loses its leaderships and leaves every ISR (except as the last member, if eligible leader replicas are
/// off).
fn decide_fencing(basis: &Basis<'_>, broker: BrokerId) -> Vec<MetadataRecord> {
    let Some(present) = basis.image.broker(broker).filter(|broker| !broker.fenced) else { return Vec::new() };
    let in_controlled_shutdown = present.in_controlled_shutdown;
    let change = RegistrationChange { broker, epoch: present.epoch, fenced: true, in_controlled_shutdown };
    let mut records = vec![MetadataRecord::BrokerRegistrationChange(change)];
    records.extend(decide_fenced_partitions(basis, broker));
    records
}

/// A heartbeat that was on its way for long may come after the shutdown of its broker. The shutdown stays noted then: nobody may take the
/// broker into an ISR before it has registered again.
fn decide_unfencing(basis: &Basis<'_>, broker: BrokerId, present: &BrokerImage) -> Vec<MetadataRecord> {
    let in_controlled_shutdown = present.in_controlled_shutdown;
    let change = RegistrationChange { broker, epoch: present.epoch, fenced: false, in_controlled_shutdown };
    let mut records = vec![MetadataRecord::BrokerRegistrationChange(change)];
    records.extend(decide_unfenced_partitions(basis, broker));
    records
}

/// Takes the leaderships from a broker in controlled shutdown; repeated with each of its heartbeats until none is left.
fn decide_shutdown(basis: &Basis<'_>, broker: BrokerId, present: &BrokerImage) -> Vec<MetadataRecord> {
    let mut records = Vec::new();
    if !present.in_controlled_shutdown {
        let change = RegistrationChange { broker, epoch: present.epoch, fenced: false, in_controlled_shutdown: true };
        records.push(MetadataRecord::BrokerRegistrationChange(change));
    }
    records.extend(decide_fenced_partitions(basis, broker));
    records
}
