//! Fault models, which state the faults that a property must survive.

use crate::model::faults::ChaosKind;
use crate::model::types::Scenario;
use tribunal_model::config::GroupProtocol;
use tribunal_model::event::DiskFault;
use tribunal_model::ids::ProcessId;
use tribunal_model::time::Duration;

const CLOCK_ERROR_MAX: Duration = Duration::from_secs(3_650 * 86_400);

/// The kinds of fault that occur in a test, and how many of them overlap.
///
/// The default model has crashes, power failures, pauses, network partitions, connection resets,
/// delayed messages and clock errors of 5 s, up to two at a time. `[chaos]` and
/// `explore --exhaustive` have the same default. A model can list any [`ChaosKind`].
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
    added: Vec<ChaosKind>,
    clock_error: Option<Duration>,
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
    /// The kinds in the default model, apart from [`FaultModel::CLOCKS`]. A kind is left out if the
    /// scenario has no process that it can affect.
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
    /// Jumps, skew and drift of the clocks of servers and clients. See
    /// [`FaultModel::clock_error_up_to`].
    pub const CLOCKS: [ChaosKind; 2] = [ChaosKind::ClockJump, ChaosKind::ClockDrift];
    /// The faults of a broker's disk. When such a fault ends, a broker that has halted or has taken a
    /// log offline restarts, with a new disk if it cannot use the old one.
    pub const DISKS: [ChaosKind; 9] = [
        ChaosKind::WriteFails,
        ChaosKind::ReadFails,
        ChaosKind::SyncFails,
        ChaosKind::SyncLies,
        ChaosKind::ShortRead,
        ChaosKind::BitRot,
        ChaosKind::MisdirectedWrite,
        ChaosKind::Full,
        ChaosKind::Stalls,
    ];
    /// The number of faults that overlap in random cases unless the model states another number.
    pub const DEFAULT_OVERLAP: u32 = 2;
    pub const OVERLAP_MAX: u32 = 8;
    /// The largest clock jump of the default model and of `[chaos]`.
    pub const DEFAULT_CLOCK_ERROR: Duration = Duration::from_secs(5);

    /// Creates a model with exactly these kinds of fault. A test fails if it cannot generate one of
    /// them.
    pub fn new(kinds: impl IntoIterator<Item = ChaosKind>) -> Self {
        let kinds: std::collections::BTreeSet<_> = kinds.into_iter().collect();
        Self { kinds: Some(kinds.into_iter().collect()), ..Self::default() }
    }

    /// Adds kinds of fault, as in `FaultModel::default().with(FaultModel::DISKS)`. Adding
    /// [`FaultModel::CLOCKS`] lifts the default limit on clock errors.
    pub fn with(mut self, kinds: impl IntoIterator<Item = ChaosKind>) -> Self {
        self.added.extend(kinds);
        self
    }

    /// Limits how far a clock jump moves a clock.
    ///
    /// A jump goes forward or backward by slightly more than a timeout or a retention period in force,
    /// or by this limit. Without a limit, a broker's clock can therefore jump past `retention.ms` and
    /// delete records. A clock is either corrected later, or stays skewed and then counts toward the
    /// overlap for the rest of the run.
    /// After a jump that can affect retention, a run continues until the next retention check.
    pub fn clock_error_up_to(self, error: impl Into<Duration>) -> Self {
        Self { clock_error: Some(error.into()), ..self }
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
        if self
            .clock_error
            .is_some_and(|limit| !(1..=CLOCK_ERROR_MAX.as_millis()).contains(&limit.as_millis()))
        {
            return error("the clock error of a model must be from 1ms to ten years".to_owned());
        }
        let defaults = Self::default_kinds().filter(|kind| kind.missing_target(scenario).is_none());
        let mut kinds = self.kinds.clone().unwrap_or_else(|| defaults.collect());
        for kind in &self.added {
            if !kinds.contains(kind) {
                kinds.push(*kind);
            }
        }
        for kind in &kinds {
            let name = kind.word();
            if let Some(needed) = kind.missing_target(scenario).or(kind.missing_subject(scenario)) {
                return error(format!(
                    "`{name}` cannot be generated, because it requires {needed}"
                ));
            }
        }
        if self.clock_error.is_some() && !kinds.iter().any(|kind| Self::CLOCKS.contains(kind)) {
            let advice = "add `with(FaultModel::CLOCKS)`";
            return error(format!(
                "the model limits its clock error but has no clock fault; {advice}"
            ));
        }
        if kinds.is_empty() {
            error("a fault model needs at least one kind of fault".to_owned())
        } else {
            Ok(kinds)
        }
    }

    pub(crate) fn default_kinds() -> impl Iterator<Item = ChaosKind> {
        Self::DEFAULT_KINDS.iter().copied().chain(Self::CLOCKS)
    }

    /// Returns whether the model has only the small clock errors of the default model.
    #[doc(hidden)]
    #[must_use]
    pub fn has_default_clocks(&self) -> bool {
        self.kinds.is_none()
            && self.clock_error.is_none()
            && !self.added.iter().any(|kind| Self::CLOCKS.contains(kind))
    }

    /// Returns whether the model forbids a fault with which a search would attack a weakness.
    #[doc(hidden)]
    #[must_use]
    pub fn is_restricted(&self) -> bool {
        self.kinds.is_some() || self.overlap.is_some() || self.longest.is_some()
    }

    /// Returns a model with the same limits, and with other kinds that affect no clock.
    #[doc(hidden)]
    pub fn only(&self, kinds: impl IntoIterator<Item = ChaosKind>) -> Self {
        Self { overlap: self.overlap, longest: self.longest, ..Self::new(kinds) }
    }

    /// Returns a text that identifies the model in a file of saved regressions.
    #[doc(hidden)]
    pub fn to_key(&self) -> String {
        let kinds = self.kinds.as_deref().unwrap_or(Self::DEFAULT_KINDS).iter().chain(&self.added);
        let kinds = Vec::from_iter(kinds.map(|kind| kind.word())).join(",");
        let [longest, error] = [self.longest, self.clock_error].map(|it| it.unwrap_or_default().0);
        format!("{kinds} {} {longest} {error}", self.overlap.unwrap_or(Self::DEFAULT_OVERLAP))
    }

    #[doc(hidden)]
    pub fn stated_overlap(&self) -> Option<u32> {
        self.overlap
    }

    /// Returns the sizes of the jumps of a process's clock, in ascending order.
    #[doc(hidden)]
    pub fn clock_jumps(&self, scenario: &Scenario, process: ProcessId) -> Vec<Duration> {
        if self.has_default_clocks() {
            return vec![Self::DEFAULT_CLOCK_ERROR];
        }
        let (timeouts, cluster) = (scenario.failure_timeouts(), &scenario.cluster.config);
        let is_server = !matches!(process, ProcessId::Client(_));
        let mut periods = Vec::new();
        if is_server {
            periods.extend([
                timeouts.broker_session,
                timeouts.replica_lag,
                timeouts.member_session,
            ]);
        }
        let is_broker = matches!(process, ProcessId::Broker(_));
        for (producer, config) in scenario.all_producers() {
            if is_broker || producer == process {
                periods.extend(scenario.retention_periods());
            }
            if producer == process {
                periods.extend([config.request_timeout, config.delivery_timeout]);
            }
            if is_broker {
                periods
                    .extend(config.transactional_id.as_ref().map(|_| config.transaction_timeout));
                periods.extend(config.enable_idempotence.then_some(cluster.producer_id_expiration));
            }
        }
        for consumer in scenario.consumers.iter().map(|it| &it.setup) {
            if consumer.process == process {
                periods.extend([timeouts.member_session, consumer.config.max_poll_interval]);
            }
            if is_broker {
                periods
                    .push(Duration::from_secs(u64::from(cluster.offsets_retention_minutes) * 60));
            }
        }
        let limit = self.clock_error.unwrap_or(CLOCK_ERROR_MAX);
        let sizes = periods
            .into_iter()
            .filter(|period| (1..limit.as_millis()).contains(&period.as_millis()));
        let sizes =
            sizes.map(|period| Duration::from_millis(period.as_millis() * 11 / 10).min(limit));
        std::collections::BTreeSet::from_iter(sizes.chain(self.clock_error)).into_iter().collect()
    }

    #[doc(hidden)]
    pub fn stated_duration(&self) -> Option<Duration> {
        self.longest
    }
}

impl ChaosKind {
    #[doc(hidden)]
    pub fn disk_fault(self) -> Option<DiskFault> {
        Some(match self {
            Self::WriteFails => DiskFault::WriteFailed,
            Self::ReadFails => DiskFault::ReadFailed,
            Self::SyncFails => DiskFault::SyncFailed,
            Self::SyncLies => DiskFault::SyncLied,
            Self::ShortRead => DiskFault::ShortRead,
            Self::BitRot => DiskFault::BitRot,
            Self::MisdirectedWrite => DiskFault::MisdirectedWrite,
            Self::Full => DiskFault::Full,
            Self::Stalls => DiskFault::Stalled,
            _ => return None,
        })
    }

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

    /// Names what a scenario lacks for an operator's action.
    pub(crate) fn missing_subject(self, scenario: &Scenario) -> Option<&'static str> {
        let mut consumers = scenario.consumers.iter().map(|consumer| &consumer.setup);
        let has_group = consumers.any(|it| !it.subscribe.is_empty() || it.pattern.is_some());
        let has_acl =
            scenario.security.users.iter().flat_map(|user| &user.acls).any(|acl| acl.allows);
        match self {
            Self::RecreateTopic
            | Self::AddPartitions
            | Self::ChangeSetting
            | Self::DeleteRecords
            | Self::Reassign => scenario.topics.is_empty().then_some("a topic in [[topics]]"),
            Self::ResetOffsets | Self::ChangeProtocol if !has_group => {
                Some("a consumer that subscribes as a group member")
            }
            Self::ChangeProtocol => (!scenario.cluster.has_consumer_protocol())
                .then_some("a Kafka release that supports KIP-848"),
            Self::ChangeAcl => (!has_acl).then_some("a user with `acls` in [[users]]"),
            Self::Voter => {
                (scenario.cluster.controllers().len() < 2).then_some("at least two controllers")
            }
            _ => None,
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

    /// Returns the periods with which the brokers compare the timestamps of the topics' records.
    #[doc(hidden)]
    pub fn retention_periods(&self) -> Vec<Duration> {
        let mut periods = Vec::new();
        for config in self.topics.iter().map(|topic| self.topic_config(&topic.config)) {
            periods.extend(config.cleanup_policy.delete.then_some(config.retention_ms));
            if config.cleanup_policy.compact {
                periods.extend([config.delete_retention, config.min_compaction_lag]);
            }
            periods
                .extend([config.message_timestamp_before_max, config.message_timestamp_after_max]);
        }
        periods.retain(|period| (1..CLOCK_ERROR_MAX.0).contains(&period.0));
        periods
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
