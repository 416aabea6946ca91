//! The broker lifecycle: registration, heartbeats, fencing and controlled shutdown.
//!
//! A broker registers with the controller at startup and then sends periodic heartbeats to keep its
//! session alive. A newly registered broker is *fenced*, which means that it is not considered
//! alive. Once the broker has applied the metadata up to its own registration record, the
//! controller *unfences* it. The controller fences the broker again if the broker's session
//! expires. Before an unfenced broker stops, it goes through *controlled shutdown*, during which
//! the controller moves its partition leadership to other brokers.
//!
//! After a clean shutdown, a broker includes its previous broker epoch in the new registration. If
//! that epoch is missing or does not match, the broker may have lost unflushed records. The
//! controller then removes the broker from every ISR and from every set of eligible leader replicas
//! (KIP-966).
//!
//! Invariant: while a broker's session is valid, no other incarnation of that broker can register.
//! A fenced broker leads no partition and normally belongs to no ISR. However, if eligible leader
//! replicas are disabled, the last member of an ISR stays in that ISR even when fenced.
//!
//! See KIP-631, KIP-841, KIP-903 and KIP-966, and Kafka's `ClusterControlManager` and
//! `BrokerHeartbeatManager`.
//!
//! Kafka differs: the simulated controller writes no record when the same incarnation registers
//! again, because nothing has changed.
//!
//! The simulator does not model broker unregistration, and a registration contains no endpoints,
//! features or log directories.

use super::Controller;
use super::activation::DeferredReply;
use super::broker_changes::{
    decide_fenced_partitions, decide_offline_partitions, decide_unclean_shutdown,
    decide_unfenced_partitions,
};
use super::context::DecisionContext;
use super::image::BrokerImage;
use super::recorded::ControllerInput;
use super::records::{BrokerRegistered, MetadataRecord, OfflineReplicasRecord, RegistrationChange};
use super::sessions::Sessions;
use crate::handler::Handler;
use tribunal_model::context::{Context, ReplyTo};
use tribunal_model::error::ErrorCode;
use tribunal_model::event::ControllerFact;
use tribunal_model::ids::{BrokerEpoch, BrokerId, Offset, TopicPartition};
use tribunal_model::internal::Repair;
use tribunal_model::protocol::{
    BrokerHeartbeatRequest, BrokerHeartbeatResponse, BrokerRegistrationRequest,
    BrokerRegistrationResponse,
};
use tribunal_model::sorted::StableSort;
use tribunal_model::time::Instant;

impl Handler<BrokerRegistrationRequest> for Controller {
    fn handle(
        &mut self,
        request: BrokerRegistrationRequest,
        reply_to: ReplyTo,
        cx: &mut Context<'_>,
    ) {
        match decide_registration(
            &self.decision_context(),
            &self.sessions,
            &request,
            self.raft.next_offset(),
            cx.mono(),
        ) {
            Err(code) => {
                let BrokerRegistrationRequest { broker, incarnation, .. } = request;
                cx.emit(ControllerFact::RegistrationRefused { broker, incarnation, code });
                cx.reply(reply_to, BrokerRegistrationResponse { result: Err(code) }.into());
            }
            Ok((records, epoch)) => {
                // The session of the new registration starts with its first heartbeat
                // (`ClusterControlManager.activate`).
                if !records.is_empty() {
                    self.sessions.end(request.broker);
                }
                let response = BrokerRegistrationResponse { result: Ok(epoch) };
                self.write(records, Some(DeferredReply::new(&request, reply_to, response)), cx);
            }
        }
    }
}

impl Handler<BrokerHeartbeatRequest> for Controller {
    fn handle(&mut self, request: BrokerHeartbeatRequest, reply_to: ReplyTo, cx: &mut Context<'_>) {
        // Process the reported offline replicas first, so that they are already marked offline when
        // the controller computes the broker's next state.
        let offline = decide_offline_replicas(&self.decision_context(), &request);
        self.write(offline, None, cx);
        match decide_heartbeat(&self.decision_context(), &self.sessions, &request) {
            Err(code) => {
                let error = Some(code);
                let rejection = BrokerHeartbeatResponse {
                    error,
                    is_caught_up: false,
                    is_fenced: true,
                    should_shut_down: false,
                };
                cx.reply(reply_to, rejection.into());
            }
            Ok((records, response, state)) => {
                // Extend the session only for a valid heartbeat. A heartbeat with a stale broker
                // epoch must not extend the current registration's session.
                self.sessions.record_heartbeat(request.broker, request.current_metadata_offset, cx);
                let has_new_changes = !records.is_empty();
                let is_fenced = response.is_fenced;
                self.write(records, Some(DeferredReply::new(&request, reply_to, response)), cx);
                // Source: `BrokerHeartbeatManager.calculateNextBrokerState`.
                self.sessions.apply_state(request.broker, is_fenced, has_new_changes);
                if state == BrokerState::ControlledShutdown {
                    self.sessions.await_metadata(
                        request.broker,
                        self.image().end(),
                        has_new_changes,
                    );
                }
            }
        }
    }
}

impl Controller {
    /// Fences every broker whose session has expired.
    ///
    /// Tests: `tests/machines/golden/controller/a_silent_broker_is_fenced.script`.
    pub(super) fn fence_expired_brokers(&mut self, cx: &mut Context<'_>) {
        while let Some(broker) = self.sessions.pop_expired(cx) {
            cx.record(|| ControllerInput::SessionExpiry(broker));
            let records = decide_fencing(&self.decision_context(), broker);
            self.write(records, None, cx);
        }
    }
}

/// Evaluates a registration request. `next` is the offset that the registration record will
/// receive, and that offset becomes the broker epoch.
///
/// Returns DUPLICATE_BROKER_REGISTRATION if another incarnation has a valid session.
fn decide_registration(
    context: &DecisionContext<'_>,
    sessions: &Sessions,
    request: &BrokerRegistrationRequest,
    next: Offset,
    now: Instant,
) -> Result<(Vec<MetadataRecord>, BrokerEpoch), ErrorCode> {
    let BrokerRegistrationRequest { broker, incarnation, previous_broker_epoch, ref rack } =
        *request;
    let mut unclean = false;
    if let Some(old) = context.image.broker(broker) {
        // The broker retried the request because the response was lost.
        if old.incarnation == incarnation {
            return Ok((Vec::new(), old.epoch));
        }
        if incarnation < old.incarnation && context.is_repaired(Repair::RejectLateRegistration) {
            return Err(ErrorCode::DuplicateBrokerRegistration);
        }
        // Two running processes may be misconfigured with the same broker ID. Until the earlier
        // process's session expires, the controller cannot know whether that process has stopped.
        // Kafka waits even after a controlled shutdown (`ClusterControlManager.registerBroker`).
        if sessions.is_valid(broker, now) {
            return Err(ErrorCode::DuplicateBrokerRegistration);
        }
        // A broker stores its epoch only on a clean shutdown. If the epoch is missing, the broker
        // may have lost unflushed records (KIP-966).
        unclean = context.variants().elr.is_on() && previous_broker_epoch != Some(old.epoch);
    }
    let (epoch, rack) = (BrokerEpoch(next.0), rack.clone());
    let (fenced, in_controlled_shutdown) = (true, false);
    let record = BrokerRegistered {
        broker,
        incarnation,
        epoch,
        rack,
        unclean,
        fenced,
        in_controlled_shutdown,
    };
    // The registration record must come first, because its offset is the broker epoch.
    let mut records = vec![MetadataRecord::RegisterBroker(record)];
    // The new incarnation starts fenced and does not inherit the previous incarnation's leadership
    // or ISR membership.
    records.extend(if unclean {
        decide_unclean_shutdown(context, broker)
    } else {
        decide_fenced_partitions(context, broker)
    });
    Ok((records, epoch))
}

/// Marks replicas as offline when a heartbeat first reports that their disk has failed.
fn decide_offline_replicas(
    context: &DecisionContext<'_>,
    request: &BrokerHeartbeatRequest,
) -> Vec<MetadataRecord> {
    let BrokerHeartbeatRequest { broker, epoch, ref offline_replicas, .. } = *request;
    // Ignore a heartbeat with a stale broker epoch, because it describes the disks of a process
    // that has already exited.
    let Some(registration) =
        context.image.broker(broker).filter(|registration| registration.epoch == epoch)
    else {
        return Vec::new();
    };
    let is_new = |partition: &TopicPartition| !registration.offline.contains(partition);
    let mut offline: Vec<TopicPartition> =
        offline_replicas.iter().copied().filter(is_new).collect();
    if offline.is_empty() {
        return Vec::new();
    }
    offline.stable_sort();
    offline.dedup();
    let mut partitions: Vec<TopicPartition> =
        registration.offline.iter().chain(&offline).copied().collect();
    partitions.stable_sort();
    let mut records =
        vec![MetadataRecord::OfflineReplicas(OfflineReplicasRecord { broker, epoch, partitions })];
    records.extend(decide_offline_partitions(context, broker, &offline));
    records
}

/// The state of a broker after a heartbeat (Kafka's `BrokerControlState`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum BrokerState {
    Fenced,
    Unfenced,
    /// The broker is still alive, and the controller is moving the leadership of its partitions to
    /// other brokers.
    ControlledShutdown,
    /// The broker may now shut down.
    ShutdownNow,
}

/// Evaluates a heartbeat and returns the records to write, the response and the broker's new state.
///
/// As in Kafka, the result is STALE_BROKER_EPOCH if the broker is not registered or is registered
/// with a different epoch.
fn decide_heartbeat(
    context: &DecisionContext<'_>,
    sessions: &Sessions,
    request: &BrokerHeartbeatRequest,
) -> Result<(Vec<MetadataRecord>, BrokerHeartbeatResponse, BrokerState), ErrorCode> {
    let current =
        context.image.broker(request.broker).filter(|broker| broker.epoch == request.epoch);
    let broker = current.ok_or(ErrorCode::StaleBrokerEpoch)?;
    let is_caught_up = has_caught_up(broker, request.current_metadata_offset);
    let next = next_state(context, sessions, request, broker);
    // Only state changes are written to the log, so most heartbeats produce no record.
    let records = match next {
        BrokerState::Fenced | BrokerState::ShutdownNow if !broker.fenced => {
            decide_fencing(context, request.broker)
        }
        BrokerState::Unfenced if broker.fenced => decide_unfencing(context, request.broker, broker),
        BrokerState::ControlledShutdown => decide_shutdown(context, request.broker, broker),
        BrokerState::Fenced | BrokerState::ShutdownNow | BrokerState::Unfenced => Vec::new(),
    };
    let is_fenced = matches!(next, BrokerState::Fenced | BrokerState::ShutdownNow);
    let should_shut_down = next == BrokerState::ShutdownNow;
    Ok((
        records,
        BrokerHeartbeatResponse { error: None, is_caught_up, is_fenced, should_shut_down },
        next,
    ))
}

/// Returns whether a broker has applied its own registration record and can therefore be unfenced.
/// A broker that has not applied that record would act on metadata from before its restart.
fn has_caught_up(broker: &BrokerImage, metadata_end: Offset) -> bool {
    metadata_end.0 > broker.epoch.0
}

fn next_state(
    context: &DecisionContext<'_>,
    sessions: &Sessions,
    request: &BrokerHeartbeatRequest,
    broker: &BrokerImage,
) -> BrokerState {
    let image = context.image;
    if broker.fenced {
        return match (request.want_shut_down, request.want_fence) {
            // A fenced broker leads no partitions, so it can shut down immediately.
            (true, _) => BrokerState::ShutdownNow,
            (false, true) => BrokerState::Fenced,
            (false, false) if has_caught_up(broker, request.current_metadata_offset) => {
                BrokerState::Unfenced
            }
            (false, false) => BrokerState::Fenced,
        };
    }
    // Kafka takes this state from the sessions, so a new controller does not wait for the other
    // brokers unless it has moved a leader itself.
    if sessions.is_shutting_down(request.broker) {
        let others =
            image.alive().iter().filter(|other| !sessions.is_shutting_down(*other)).collect();
        // Until the other brokers have applied the leader changes, they would keep directing
        // clients to this broker.
        let can_shut_down = !image.has_leaderships(request.broker)
            && sessions.can_shut_down(request.broker, others);
        return if can_shut_down {
            BrokerState::ShutdownNow
        } else {
            BrokerState::ControlledShutdown
        };
    }
    match (request.want_fence, request.want_shut_down) {
        (true, true) => BrokerState::ShutdownNow,
        (true, false) => BrokerState::Fenced,
        // Transfer the leadership of the broker's partitions first, so that clients have a new
        // leader before the broker stops (KIP-631).
        (false, true) if image.has_leaderships(request.broker) => BrokerState::ControlledShutdown,
        (false, true) => BrokerState::ShutdownNow,
        (false, false) => BrokerState::Unfenced,
    }
}

/// Fences a broker. The broker loses the leadership of its partitions and is removed from every
/// ISR. If eligible leader replicas are disabled, the last member of an ISR is not removed.
fn decide_fencing(context: &DecisionContext<'_>, broker: BrokerId) -> Vec<MetadataRecord> {
    let Some(current) = context.image.broker(broker).filter(|broker| !broker.fenced) else {
        return Vec::new();
    };
    let in_controlled_shutdown = current.in_controlled_shutdown;
    let change =
        RegistrationChange { broker, epoch: current.epoch, fenced: true, in_controlled_shutdown };
    let mut records = vec![MetadataRecord::BrokerRegistrationChange(change)];
    records.extend(decide_fenced_partitions(context, broker));
    records
}

/// Unfences a broker. A delayed heartbeat can arrive after the broker has shut down, so the
/// controlled shutdown flag is preserved. The controlled shutdown flag keeps the broker out of
/// every ISR until the broker registers again.
fn decide_unfencing(
    context: &DecisionContext<'_>,
    broker: BrokerId,
    current: &BrokerImage,
) -> Vec<MetadataRecord> {
    let in_controlled_shutdown = current.in_controlled_shutdown;
    let change =
        RegistrationChange { broker, epoch: current.epoch, fenced: false, in_controlled_shutdown };
    let mut records = vec![MetadataRecord::BrokerRegistrationChange(change)];
    records.extend(decide_unfenced_partitions(context, broker));
    records
}

/// Moves leadership away from a broker in controlled shutdown. This function runs on every
/// heartbeat until the broker leads no partitions.
fn decide_shutdown(
    context: &DecisionContext<'_>,
    broker: BrokerId,
    current: &BrokerImage,
) -> Vec<MetadataRecord> {
    let mut records = Vec::new();
    if !current.in_controlled_shutdown {
        let change = RegistrationChange {
            broker,
            epoch: current.epoch,
            fenced: false,
            in_controlled_shutdown: true,
        };
        records.push(MetadataRecord::BrokerRegistrationChange(change));
    }
    records.extend(decide_fenced_partitions(context, broker));
    records
}
