//! Turns a kind of fault and a protocol step into concrete faults.
//!
//! A fault starts 1 µs after its step. The process has then changed its state, but the messages of
//! that step have not left yet.

use crate::event::CrashKind;
use crate::ids::ProcessId;
use crate::scenario::{
    ChaosKind, FailureTimeouts, FaultAction, FaultModel, FaultModelError, Scenario, Target,
};
use crate::sorted::SortedSet;
use crate::time::{Duration, Instant};
use crate::trial::simulation::driver::{PlannedFault, TICK, Until};
use crate::trial::simulation::steps::ProtocolStep;

/// The share of packets that a `loss` fault drops, in parts per million.
const LOSS_PPM: u32 = 300_000;

/// The duration of a fault.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Length {
    Fixed(Duration),
    /// The fault lasts until the cluster has detected it and has continued without its target.
    UntilDetected,
}

/// The faults that a model offers in a scenario.
pub(super) struct FaultMenu {
    /// The kinds of fault, each with the processes that it can hit.
    pub kinds: Vec<(ChaosKind, Vec<ProcessId>)>,
    pub timeouts: FailureTimeouts,
    pub longest: Duration,
    servers: Vec<ProcessId>,
    clients: Vec<ProcessId>,
}

pub(super) fn hits_messages(kind: ChaosKind) -> bool {
    matches!(kind, ChaosKind::ConnectionReset | ChaosKind::MessageDelay)
}

impl FaultMenu {
    pub fn new(scenario: &Scenario, model: &FaultModel) -> Result<Self, FaultModelError> {
        let kinds = model
            .kinds_for(scenario)?
            .into_iter()
            .map(|kind| (kind, kind.victims(scenario)))
            .collect();
        let timeouts = scenario.failure_timeouts();
        let clients = [ChaosKind::ProducerCrash, ChaosKind::ClientCrash]
            .map(|kind| kind.victims(scenario))
            .concat();
        let longest = model.stated_duration().unwrap_or(timeouts.longest());
        Ok(Self {
            kinds,
            timeouts,
            longest,
            servers: scenario.cluster.servers().collect(),
            clients,
        })
    }

    /// Returns every fault at these steps in chronological order, each with its kind.
    ///
    /// A fault hits the message or the process of its step. If the step concerns a client and a
    /// broker, it can hit either.
    pub fn all_faults(&self, steps: &[ProtocolStep]) -> Vec<(ChaosKind, PlannedFault)> {
        let (mut faults, mut seen) = (Vec::new(), SortedSet::new());
        let is_client = |process| matches!(process, ProcessId::Client(_));
        for step in steps {
            let peer = step.peer.filter(|peer| is_client(*peer) || is_client(step.process));
            for (kind, victims) in
                self.kinds.iter().filter(|(kind, _)| hits_messages(*kind) == step.message.is_some())
            {
                if step.message.is_some() {
                    let is_new =
                        seen.insert((step.at, *kind, step.process, step.peer, step.class().1));
                    faults.extend(
                        self.message_fault(*kind, step)
                            .filter(|_| is_new)
                            .map(|fault| (*kind, fault)),
                    );
                    continue;
                }
                let is_involved = |victim: &ProcessId| {
                    [ProcessId::World, *victim].contains(&step.process) || peer == Some(*victim)
                };
                for victim in victims
                    .iter()
                    .copied()
                    .filter(is_involved)
                    .filter(|victim| seen.insert((step.at, *kind, *victim, None, None)))
                {
                    // A restart loses state however brief it is, whereas a brief pause or partition
                    // only delays messages.
                    let restarts = matches!(
                        kind,
                        ChaosKind::Crash
                            | ChaosKind::Power
                            | ChaosKind::DiskReplaced
                            | ChaosKind::ClientCrash
                    );
                    let lengths = [Length::UntilDetected]
                        .into_iter()
                        .chain(restarts.then_some(Length::Fixed(self.timeouts.brief())));
                    faults.extend(
                        lengths.map(|length| {
                            (*kind, self.process_fault(*kind, victim, step.at, length))
                        }),
                    );
                }
            }
        }
        faults
    }

    /// Returns the fault that delays the message of a step or resets its connection.
    pub fn message_fault(&self, kind: ChaosKind, step: &ProtocolStep) -> Option<PlannedFault> {
        let (from, to) = (
            vec![Target::Process(step.process)],
            vec![Target::Process(step.peer.filter(|peer| *peer != step.process)?)],
        );
        let (at, only) = (step.at.plus(TICK), Some(step.message?));
        if kind == ChaosKind::ConnectionReset {
            return Some(PlannedFault {
                at,
                action: FaultAction::ResetConnections { from, to },
                lasts: None,
                until: None,
            });
        }
        let delay = self
            .timeouts
            .request
            .max(self.timeouts.replica_lag)
            .plus(self.timeouts.broker_session)
            .min(self.longest);
        let action = FaultAction::Delay { from, to, by: delay, only };
        Some(PlannedFault {
            at,
            action,
            lasts: Some(self.timeouts.brief()),
            until: Some(Until::MessageDelayed),
        })
    }

    pub fn process_fault(
        &self,
        kind: ChaosKind,
        victim: ProcessId,
        step_time: Instant,
        length: Length,
    ) -> PlannedFault {
        let (targets, to) = (vec![Target::Process(victim)], self.peers(kind, victim));
        let action = match kind {
            ChaosKind::Power => FaultAction::Crash { targets, kind: CrashKind::Power },
            ChaosKind::DiskReplaced => {
                FaultAction::Crash { targets, kind: CrashKind::DiskReplaced }
            }
            ChaosKind::Pause | ChaosKind::ClientPause => FaultAction::Pause { targets },
            ChaosKind::ShutDown | ChaosKind::ClientClose => FaultAction::ShutDown { targets },
            ChaosKind::Cut | ChaosKind::BrokerCut | ChaosKind::CutOneWay => {
                FaultAction::Cut { from: targets, to, one_way: kind == ChaosKind::CutOneWay }
            }
            ChaosKind::Loss => FaultAction::Loss { from: targets, to, ppm: LOSS_PPM, only: None },
            ChaosKind::Delay => FaultAction::Delay {
                from: targets,
                to,
                by: Duration(self.timeouts.brief().0 * 3),
                only: None,
            },
            _ => FaultAction::Crash { targets, kind: CrashKind::Process },
        };
        let (until, timeout) = match (kind, victim) {
            (ChaosKind::ShutDown | ChaosKind::ClientClose | ChaosKind::ProducerCrash, _) => {
                (None, self.timeouts.broker_session)
            }
            (ChaosKind::BrokerCut, _) => (Some(Until::IsrShrunk), self.timeouts.replica_lag),
            (_, ProcessId::Broker(broker)) => {
                (Some(Until::Fenced(broker)), self.timeouts.broker_session)
            }
            (_, ProcessId::Client(_)) => (
                Some(Until::MemberRemoved),
                self.timeouts.member_session.max(self.timeouts.broker_session),
            ),
            _ => (Some(Until::ControllerElected), self.timeouts.broker_session),
        };
        // Kafka checks its timeouts only periodically, so detection can take one and a half times
        // as long.
        let detection = Duration::from_millis(timeout.as_millis() * 5 / 3 + 1);
        let is_limited = self.longest < self.timeouts.longest();
        let (lasts, until) = match length {
            Length::Fixed(duration) => (duration, None),
            Length::UntilDetected => (detection, until.filter(|_| !is_limited)),
        };
        PlannedFault {
            at: step_time.plus(TICK),
            action,
            lasts: Some(lasts.min(self.longest)),
            until,
        }
    }

    /// Returns the other ends of the links that a fault affects. Clients still reach a partitioned
    /// server, so a deposed leader can accept their writes.
    fn peers(&self, kind: ChaosKind, victim: ProcessId) -> Vec<Target> {
        let is_client = matches!(victim, ProcessId::Client(_));
        let needs_brokers = is_client || kind == ChaosKind::BrokerCut;
        let needs_clients = !needs_brokers && (kind != ChaosKind::Cut || self.servers.len() == 1);
        let servers = self
            .servers
            .iter()
            .filter(|server| !needs_brokers || matches!(server, ProcessId::Broker(_)));
        servers
            .chain(self.clients.iter().filter(|_| needs_clients))
            .copied()
            .filter(|peer| *peer != victim)
            .map(Target::Process)
            .collect()
    }
}
