//! Fault models, which state the faults that a property must survive.

use crate::model::faults::ChaosKind;
use crate::model::types::Scenario;
use tribunal_model::config::GroupProtocol;
use tribunal_model::ids::ProcessId;
use tribunal_model::time::Duration;

/// The kinds of fault that occur in a test, and how many of them overlap.
///
/// The test states the model, and the configuration under test does not weaken it. For example, a
/// topic with one replica gets the same power failures as a topic with three. Only the durations
/// depend on the configuration, because a fault matters most if it ends just before or after a
/// timeout.
///
/// ```
/// use tribunal::{ChaosKind, FaultModel};
///
/// let one_outage_at_a_time = FaultModel::new([ChaosKind::Crash, ChaosKind::Power]).overlap(1);
/// assert_ne!(one_outage_at_a_time, FaultModel::default());
/// ```
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[must_use]
pub struct FaultModel {
    kinds: Option<Vec<ChaosKind>>,
    overlap: Option<u32>,
    longest: Option<Duration>,
}

/// The reason why a fault model cannot be used with a scenario.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FaultModelError(String);

impl std::fmt::Display for FaultModelError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for FaultModelError {}

impl FaultModel {
    /// The kinds in the default model. A kind is left out if the scenario has no process that it
    /// can affect.
    pub const DEFAULT_KINDS: &[ChaosKind] = &[
        ChaosKind::Crash,
        ChaosKind::Power,
        ChaosKind::Pause,
        ChaosKind::Cut,
        ChaosKind::BrokerCut,
        ChaosKind::ConnectionReset,
        ChaosKind::MessageDelay,
        ChaosKind::ClientCrash,
        ChaosKind::ClientPause,
    ];
    /// The kinds that occur only if a model lists them.
    pub const OPTIONAL_KINDS: &[ChaosKind] = &[
        ChaosKind::ShutDown,
        ChaosKind::DiskReplaced,
        ChaosKind::CutOneWay,
        ChaosKind::Loss,
        ChaosKind::Delay,
        ChaosKind::ClientClose,
        ChaosKind::ProducerCrash,
    ];
    /// The number of faults that overlap in random cases unless the model states another number.
    pub const DEFAULT_OVERLAP: u32 = 2;
    pub const OVERLAP_MAX: u32 = 8;

    /// Creates a model with exactly these kinds of fault. A test fails if it cannot generate one of
    /// them.
    pub fn new(kinds: impl IntoIterator<Item = ChaosKind>) -> Self {
        let kinds: std::collections::BTreeSet<_> = kinds.into_iter().collect();
        Self { kinds: Some(kinds.into_iter().collect()), ..Self::default() }
    }

    /// Sets the maximum number of faults that overlap, from 1 to 8. A fault counts until the
    /// cluster has recovered from it, so with 1, every ISR is complete again before the next fault
    /// starts.
    pub fn overlap(self, faults: u32) -> Self {
        Self { overlap: Some(faults), ..self }
    }

    /// Sets the duration of the longest fault. The default is twice the longest timeout that
    /// detects a failure, which is one of `broker.session.timeout.ms`, `replica.lag.time.max.ms`,
    /// and the clients' `request.timeout.ms` and `session.timeout.ms`.
    pub fn lasting_up_to(self, duration: impl Into<Duration>) -> Self {
        Self { longest: Some(duration.into()), ..self }
    }

    /// Returns the kinds of fault that the model generates for a scenario.
    ///
    /// # Errors
    ///
    /// Returns an error if the model has no kind, has an invalid limit, or lists a kind that cannot
    /// be generated for the scenario.
    pub fn kinds_for(&self, scenario: &Scenario) -> Result<Vec<ChaosKind>, FaultModelError> {
        let error = |message: String| Err(FaultModelError(message));
        if let Some(overlap) =
            self.overlap.filter(|overlap| !(1..=Self::OVERLAP_MAX).contains(overlap))
        {
            return error(format!(
                "the overlap of a fault model must be from 1 to {}, but it is {overlap}",
                Self::OVERLAP_MAX
            ));
        }
        if self.longest.is_some_and(|longest| {
            longest < Duration::from_millis(1) || longest > Duration::from_secs(86_400)
        }) {
            return error("the longest fault of a model must last from 1ms to one day".to_owned());
        }
        let Some(kinds) = &self.kinds else {
            return Ok(Self::DEFAULT_KINDS
                .iter()
                .copied()
                .filter(|kind| kind.missing_target(scenario).is_none())
                .collect());
        };
        let supported = [Self::DEFAULT_KINDS, Self::OPTIONAL_KINDS].concat();
        for kind in kinds {
            let name = kind.word();
            if !supported.contains(kind) {
                let names: Vec<_> = supported.iter().map(|kind| kind.word()).collect();
                return error(format!(
                    "a fault model cannot generate `{name}`: expected one of {}",
                    names.join(", ")
                ));
            }
            if let Some(needed) = kind.missing_target(scenario) {
                return error(format!(
                    "`{name}` cannot be generated, because it requires {needed}"
                ));
            }
        }
        if kinds.is_empty() {
            error("a fault model needs at least one kind of fault".to_owned())
        } else {
            Ok(kinds.clone())
        }
    }

    #[doc(hidden)]
    pub fn stated_overlap(&self) -> Option<u32> {
        self.overlap
    }

    #[doc(hidden)]
    pub fn stated_duration(&self) -> Option<Duration> {
        self.longest
    }
}

impl ChaosKind {
    /// Returns the processes that a fault model can hit with this kind of fault. A link fault can
    /// also affect their peers.
    #[doc(hidden)]
    pub fn victims(self, scenario: &Scenario) -> Vec<ProcessId> {
        let cluster = &scenario.cluster;
        let services = scenario.services.iter().map(|service| service.setup.process);
        let consumers =
            scenario.consumers.iter().map(|consumer| consumer.setup.process).chain(services);
        let brokers = cluster.broker_ids().map(ProcessId::Broker);
        match self {
            Self::ClientCrash | Self::ClientPause | Self::ClientClose => consumers.collect(),
            Self::ProducerCrash => {
                scenario.producers.iter().map(|producer| producer.setup.process).collect()
            }
            Self::BrokerCut => brokers.filter(|_| cluster.brokers > 1).collect(),
            // A voter with a new disk stays outside the quorum until an operator replaces it
            // (KIP-853).
            Self::DiskReplaced => {
                brokers.filter(|broker| !cluster.controllers().contains(broker)).collect()
            }
            Self::Cut | Self::CutOneWay | Self::Loss | Self::Delay => {
                cluster.servers().chain(consumers).collect()
            }
            _ => cluster.servers().collect(),
        }
    }

    /// Names what a scenario lacks for this kind of fault.
    pub(crate) fn missing_target(self, scenario: &Scenario) -> Option<&'static str> {
        self.victims(scenario).is_empty().then_some(match self {
            Self::BrokerCut => "at least two brokers",
            Self::DiskReplaced => "a broker that is not a controller",
            Self::ProducerCrash => "a producer",
            _ => "a consumer or a service",
        })
    }
}

/// The timeouts with which the processes of a scenario detect failures.
#[derive(Clone, Copy, Debug)]
#[doc(hidden)]
#[non_exhaustive]
pub struct FailureTimeouts {
    pub broker_session: Duration,
    pub replica_lag: Duration,
    /// The longest `request.timeout.ms` of any client.
    pub request: Duration,
    /// The longest session timeout of any group member.
    pub member_session: Duration,
}

impl FailureTimeouts {
    /// Returns the duration of a fault that no timeout detects.
    pub fn brief(self) -> Duration {
        Duration::from_millis((self.broker_session.min(self.replica_lag).as_millis() / 10).max(1))
    }

    /// Returns the duration of a fault that every timeout detects.
    pub fn longest(self) -> Duration {
        let longest =
            self.broker_session.max(self.replica_lag).max(self.request).max(self.member_session);
        longest.plus(longest)
    }
}

impl Scenario {
    /// Returns the fault model of the scenario's `[chaos]` table, if that table sets `overlap`.
    pub fn fault_model(&self) -> Option<FaultModel> {
        Some(
            FaultModel::new(self.chaos.as_ref()?.kinds.iter().copied())
                .overlap(self.strategy.overlap?),
        )
    }

    /// Returns the timeouts in force. A timeout of more than ten minutes disables detection in
    /// practice, so it counts as ten minutes.
    #[doc(hidden)]
    pub fn failure_timeouts(&self) -> FailureTimeouts {
        let config = &self.cluster.config;
        let servers = || self.cluster.servers.iter().map(|server| &server.config).chain([config]);
        let consumers = || self.consumers.iter().map(|consumer| &consumer.setup);
        let longest = |timeouts: &mut dyn Iterator<Item = Duration>| {
            timeouts.max().unwrap_or_default().min(Duration::from_secs(600))
        };
        let producers = self.all_producers().map(|(_, config)| config.request_timeout);
        let mut sessions = consumers().map(|setup| match setup.config.group_protocol {
            _ if setup.share.is_some() => config.share_session_timeout,
            GroupProtocol::Consumer => config.group_consumer_session_timeout,
            GroupProtocol::Classic => setup.config.session_timeout,
        });
        FailureTimeouts {
            broker_session: longest(&mut servers().map(|config| config.broker_session_timeout)),
            replica_lag: longest(&mut servers().map(|config| config.replica_lag_time_max)),
            request: longest(
                &mut producers.chain(consumers().map(|setup| setup.config.request_timeout)),
            ),
            member_session: longest(&mut sessions),
        }
    }
}
