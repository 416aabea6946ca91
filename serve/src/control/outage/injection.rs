//! Injects the fault of an outage that has hit a client, and reports whom each outage hit.

use serde::Serialize;
use tribunal_core::error::ErrorCode;
use tribunal_core::event::ApiKey;
use tribunal_core::ids::ProcessId;
use tribunal_core::live::Live;
use tribunal_core::scenario::internal::Effect;
use tribunal_core::scenario::{ResponseFault, ResponseFaultEffect};
use tribunal_core::time::{Duration, Instant};

use super::{Outage, OutageSpec, ProtocolEvent};
use crate::control::{ClusterControl, session_timeout};
use crate::host::pending_outages::{Hit, PendingOutage};
use tribunal_core::scenario::file::FaultEntry;

const BROKER_DOWNTIME: Duration = Duration::from_secs(1);
const INSTANCE_DOWNTIME: Duration = Duration::from_secs(2);
/// The default of `session.timeout.ms`, which is longer than that of `request.timeout.ms`.
const DEFAULT_SESSION_TIMEOUT: Duration = Duration::from_secs(45);
/// The time by which a long outage exceeds the session timeout.
const TIMEOUT_MARGIN: Duration = Duration::from_secs(5);
/// The time that three rebalances take with the default heartbeat interval.
const REBALANCES_TIME: Duration = Duration::from_secs(10);

/// An outage that has hit a client.
#[derive(Clone, Debug)]
pub(in crate::control) struct FiredOutage {
    pub spec: OutageSpec,
    pub hit: Hit,
    pub is_optional: bool,
    /// The name of the client or the instance.
    pub victim: String,
    /// The number of the outage's fault.
    pub fault: Option<usize>,
    /// The reason why the fault could not be injected.
    pub error: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct OutageReport {
    pub name: String,
    /// The client that the outage hit.
    pub hit: Option<String>,
    /// A sentence without a period, such as
    /// `leader-crash hit app1 at 1.204s, before its write to parcels`.
    pub text: String,
    #[serde(skip)]
    pub spec: OutageSpec,
    #[serde(skip)]
    pub(crate) is_optional: bool,
}

impl FiredOutage {
    /// Returns a phrase such as `before its write to parcels`.
    pub fn moment(&self) -> String {
        let is_after =
            matches!(self.spec.event, ProtocolEvent::AfterWrite | ProtocolEvent::AfterCommit);
        let is_rejected = !self.spec.outage.accepts_every_event();
        let side = if is_after {
            "just after"
        } else if is_rejected {
            "during"
        } else {
            "just before"
        };
        let topic = self.hit.topic.as_deref().unwrap_or_default();
        match self.hit.api {
            ApiKey::Produce => format!("{side} its write to {topic}"),
            ApiKey::Fetch => format!("just after it fetched records from {topic}"),
            ApiKey::EndTxn => format!("{side} the commit of its transaction"),
            ApiKey::ShareAcknowledge => format!("{side} its acknowledgment"),
            ApiKey::OffsetCommit | ApiKey::TxnOffsetCommit => format!("{side} its offset commit"),
            _ => format!("{side} its heartbeat"),
        }
    }

    /// Returns the time before which the outage may still be in progress, in addition to the
    /// duration of its fault.
    pub fn lasts_until(&self) -> Instant {
        self.hit.at.plus(if self.spec.outage == Outage::RepeatedRebalances {
            REBALANCES_TIME
        } else {
            Duration::ZERO
        })
    }
}

impl ClusterControl {
    /// Prepares an outage for the next matching request. If `topic` is set, only a request for that
    /// topic matches.
    pub fn prepare_outage(&self, outage: Outage, topic: Option<&str>) {
        self.prepare(OutageSpec { topic: topic.map(str::to_owned), ..outage.into() }, false);
    }

    /// Prepares an outage. Unless `is_optional` is set, the verdict fails if the outage never hits
    /// a client.
    pub(crate) fn prepare(&self, spec: OutageSpec, is_optional: bool) {
        self.monitor.shared.outages.borrow_mut().list.push(PendingOutage {
            spec,
            hit: None,
            is_optional,
        });
    }

    /// Notes that the test itself writes to a topic, so that such a write does not absorb an
    /// outage.
    pub(crate) fn add_input_topic(&self, topic: &str) {
        self.monitor.shared.outages.borrow_mut().input_topics.insert(topic.to_owned());
    }

    /// Starts the outages whose request has arrived. Call this method whenever [`Live::serve`]
    /// returns, because the request waits until then.
    pub fn start_outages(&mut self, live: &mut Live) {
        loop {
            // The host consults the list while the fault is injected, so the list must not stay
            // borrowed.
            let is_due = |(index, pending): (usize, &PendingOutage)| {
                Some((index, pending.hit.clone()?, pending.clone()))
            };
            let due = self.monitor.shared.outages.borrow().list.iter().enumerate().find_map(is_due);
            let Some((index, hit, PendingOutage { spec, is_optional, .. })) = due else { return };
            let instance = self.instance_hit_by(&hit).filter(|_| spec.outage.needs_instance());
            let victim = instance
                .as_ref()
                .map_or_else(|| live.name_of(hit.sender.process), |(name, _)| name.clone());
            let mut fault = None;
            let error = match instance {
                None if spec.outage.needs_instance() => {
                    Some("it needs an application that Tribunal has started".to_owned())
                }
                Some((_, application)) if spec.outage == Outage::InstanceJoins => {
                    self.add_instance(live, application).err().map(Into::into)
                }
                _ => {
                    let keys = self.fault_for(&spec, &hit, &victim, live);
                    let injected = self.inject_without_waiting(live, keys);
                    fault = injected.as_ref().ok().map(|(id, _)| *id);
                    injected
                        .map(|(id, _)| self.name_fault(id, &format!("outage {}", spec.outage)))
                        .err()
                        .map(Into::into)
                }
            };
            self.fired_outages.push(FiredOutage { spec, hit, is_optional, victim, fault, error });
            self.monitor.shared.outages.borrow_mut().list.remove(index);
        }
    }

    /// Returns whether an outage has injected the fault with this number.
    pub(crate) fn is_outage(&self, fault: usize) -> bool {
        self.fired_outages.iter().any(|fired| fired.fault == Some(fault))
    }

    /// Returns the name and the application of the instance that sent a request. If the instance
    /// connected to a shared address, it is unknown, and the first running instance takes its
    /// place.
    fn instance_hit_by(&self, hit: &Hit) -> Option<(String, usize)> {
        let supervisor = self.monitor.shared.supervisor.borrow();
        let index = hit.sender.instance.or_else(|| {
            supervisor.instances.iter().position(crate::instances::Instance::is_active)
        })?;
        Some((supervisor.instances.get(index)?.name.clone(), supervisor.application_of(index)?))
    }

    fn fault_for(&self, spec: &OutageSpec, hit: &Hit, victim: &str, live: &Live) -> FaultEntry {
        let broker = hit.broker.process();
        let response = |harm, times| {
            let topic = hit
                .topic
                .as_ref()
                .or(spec.topic.as_ref())
                .filter(|_| spec.event != ProtocolEvent::Heartbeat);
            let response = ResponseFault {
                api: hit.api as u8,
                harm,
                clients: vec![victim.to_owned()],
                topic: topic.cloned(),
                group: None,
                from: 1,
                times: Some(times),
            };
            FaultEntry::new(&Effect::Response { response })
        };
        let reject = |code, times| response(ResponseFaultEffect::Refuse(code), times);
        let lasts = |default: Duration| spec.duration.unwrap_or(default);
        let group_timeout =
            self.monitor.shared.outages.borrow().session_timeout.unwrap_or(DEFAULT_SESSION_TIMEOUT);
        let servers = |keep: &dyn Fn(ProcessId) -> bool| -> Vec<String> {
            live.servers()
                .filter(|(server, _)| keep(*server))
                .map(|(server, _)| server.to_string())
                .collect()
        };
        match spec.outage {
            Outage::LeaderCrash | Outage::CoordinatorCrash => {
                FaultEntry::on(&Effect::Crash, broker.to_string()).lasting(lasts(BROKER_DOWNTIME))
            }
            Outage::IsolatedLeader => {
                let others = servers(&|server| server != broker);
                // The controller checks for expired sessions only periodically.
                FaultEntry::between(&Effect::PARTITION, broker.to_string(), others)
                    .lasting(lasts(Duration(session_timeout(live).0 * 3 / 2)))
            }
            Outage::LostResponse => response(ResponseFaultEffect::Drop, 1),
            Outage::RejectedWrite => reject(ErrorCode::NotEnoughReplicas, 2),
            Outage::FailedWrite => reject(ErrorCode::UnknownServerError, 1),
            // Kafka never returns REBALANCE_IN_PROGRESS for a transactional commit.
            Outage::RejectedCommit if hit.api == ApiKey::TxnOffsetCommit => {
                reject(ErrorCode::IllegalGeneration, 1)
            }
            Outage::RejectedCommit => reject(ErrorCode::RebalanceInProgress, 1),
            Outage::MemberEvicted => reject(ErrorCode::UnknownMemberId, 1),
            Outage::RepeatedRebalances if hit.api == ApiKey::Heartbeat => {
                reject(ErrorCode::RebalanceInProgress, 3)
            }
            Outage::RepeatedRebalances => reject(ErrorCode::FencedMemberEpoch, 3),
            Outage::AbortedTransaction => reject(ErrorCode::TransactionAbortable, 1),
            Outage::ClusterDown => FaultEntry::on(
                &Effect::Crash,
                servers(&|server| matches!(server, ProcessId::Broker(_))),
            )
            .lasting(lasts(group_timeout.max(DEFAULT_SESSION_TIMEOUT).plus(TIMEOUT_MARGIN))),
            Outage::ApplicationKilled => {
                FaultEntry::on(&Effect::Crash, victim).lasting(lasts(INSTANCE_DOWNTIME))
            }
            Outage::ApplicationStopped => {
                FaultEntry::on(&Effect::ShutDown, victim).lasting(lasts(INSTANCE_DOWNTIME))
            }
            Outage::ApplicationPaused => FaultEntry::on(&Effect::Pause, victim)
                .lasting(lasts(group_timeout.plus(TIMEOUT_MARGIN))),
            Outage::InstanceJoins => unreachable!("a new instance is not a fault of the simulator"),
        }
    }

    /// Describes the outages that have fired, and then those that have not.
    #[doc(hidden)]
    #[must_use]
    pub fn outage_reports(&self) -> Vec<OutageReport> {
        let report = |spec: &OutageSpec, hit, clause: String, is_optional| OutageReport {
            name: spec.outage.name().to_owned(),
            hit,
            text: format!("{} {clause}", spec.outage),
            spec: spec.clone(),
            is_optional,
        };
        let fired = self.fired_outages.iter().map(|fired| match &fired.error {
            Some(error) => report(
                &fired.spec,
                None,
                format!("could not be injected: {error}"),
                fired.is_optional,
            ),
            None => {
                let clause =
                    format!("hit {} at {}, {}", fired.victim, fired.hit.at, fired.moment());
                report(&fired.spec, Some(fired.victim.clone()), clause, fired.is_optional)
            }
        });
        let outages = self.monitor.shared.outages.borrow();
        let pending = outages.list.iter().map(|PendingOutage { spec, is_optional, .. }| {
            let is_input_skipped = spec.topic.is_none()
                && !outages.input_topics.is_empty()
                && spec.event == ProtocolEvent::BeforeWrite;
            let exception = if is_input_skipped || outages.ignores_other_clients {
                ", except by the test itself"
            } else {
                ""
            };
            report(
                spec,
                None,
                format!("never fired, because {}{exception}", missing_event(spec)),
                *is_optional,
            )
        });
        fired.chain(pending).collect()
    }
}

/// Returns a clause that says which event did not occur.
fn missing_event(spec: &OutageSpec) -> String {
    let topic =
        spec.topic.as_ref().map(|topic| format!(" for the topic `{topic}`")).unwrap_or_default();
    let event = match spec.event {
        ProtocolEvent::BeforeWrite if spec.outage == Outage::AbortedTransaction => {
            format!("no transactional write{topic} was sent")
        }
        ProtocolEvent::BeforeWrite if spec.outage == Outage::IsolatedLeader => {
            format!("no Produce request{topic} was sent to a partition with several replicas")
        }
        ProtocolEvent::BeforeWrite | ProtocolEvent::AfterWrite => {
            format!("no Produce request{topic} was sent")
        }
        ProtocolEvent::BeforeCommit | ProtocolEvent::AfterCommit => {
            format!("no OffsetCommit request{topic} was sent")
        }
        ProtocolEvent::AfterFetch => format!("no record{topic} was fetched"),
        ProtocolEvent::NextRecord => format!("no record{topic} was sent or fetched"),
        ProtocolEvent::Heartbeat => "no heartbeat of a group member was sent".to_owned(),
    };
    if spec.from > Duration::ZERO {
        format!("{event} later than {} after the first record", spec.from)
    } else {
        event
    }
}
