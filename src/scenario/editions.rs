//! Selects the rules that a scenario follows, and warns if the scenario uses a feature that only a
//! later edition simulates as Kafka behaves.
//!
//! Invariant: these warnings never affect a verdict or an exit status, even with `--strict`.

use crate::fault::{Effect, Selector};
use crate::model::releases::is_too_new;
use crate::resolved::context::revision;
use crate::{ConsumerSpec, Scenario};
use tribunal_model::config::{
    BrokerConfig, ExtraBrokerConfig, GroupProtocol, Profile, Release, Strategy,
};
use tribunal_model::context::Command;
use tribunal_model::internal::{Rule, Rules};
use tribunal_model::protocol::{QuotaEntity, Request};
use tribunal_model::time::Duration;

/// The duration from which simulating an idle cluster takes several seconds.
const LONG_RUN: Duration = Duration::from_secs(12 * 3_600);

/// A rule, and a test of whether a scenario uses the feature that the rule corrects.
type Difference = (Rule, fn(&Scenario) -> bool);

const DIFFERENCES: &[Difference] = &[
    (Rule::WallClockTimeouts, has_clock_jump),
    (Rule::ReleaseUnsentSequences, has_long_partition),
    (Rule::SharePollInterval, has_slow_share_consumer),
    (Rule::ShareFetchQuota, has_share_quota),
    (Rule::RackAwareAssignment, has_rack_aware_group),
    (Rule::SchedulerFlushInterval, has_only_flush_scheduler),
    (Rule::CloseIdleConnections, has_idle_timeout),
    (Rule::UncontrolledShutdown, disables_controlled_shutdown),
    (Rule::MinimumMetadataVersion, has_impossible_upgrade),
    (Rule::ReleaseTopicDefaults, upgrades_timestamp_limit),
    (Rule::FixedQuorumFetchWait, changes_quorum_fetch_wait),
];

/// Returns the rules that the runs of a scenario follow.
#[must_use]
pub fn rules(scenario: &Scenario) -> Rules {
    let context = scenario.resolved().context;
    let mut rules = Rules::latest(scenario.edition, scenario.profile)
        .without(scenario.resolved().options.repaired);
    if let Some(revision) = revision(scenario) {
        rules = rules.until_revision(revision);
    }
    context.exception.map_or(rules, |(rule, is_followed)| rules.with(rule, is_followed))
}

impl Scenario {
    /// Returns one warning for each difference from Kafka that affects this scenario and that a
    /// later edition corrects.
    #[doc(hidden)]
    pub fn edition_warnings(&self) -> Vec<String> {
        let edition = self.edition;
        let lacks = |rule: Rule| edition < rule.info().edition;
        let relevant =
            DIFFERENCES.iter().filter(|(rule, is_affected)| lacks(*rule) && is_affected(self));
        let behavior = relevant.map(|(rule, _)| {
            let clause = rule.former_behavior();
            format!("in edition {edition}, {clause}; set edition = 3 for Kafka's behavior")
        });
        let invalid = self
            .resolved()
            .options
            .invalid_setting
            .iter()
            .map(|reason| format!("Kafka and edition 3 reject this setting: {reason}"));
        let is_long = self.duration >= LONG_RUN && self.services.is_empty();
        let speed = (is_long && lacks(Rule::SkipIdleTime)).then(|| {
            format!(
                "edition {edition} simulates every heartbeat of an idle cluster; set edition = 3 \
                 to skip idle time"
            )
        });
        behavior.chain(invalid).chain(speed).collect()
    }
}

fn server_configs(scenario: &Scenario) -> impl Iterator<Item = &BrokerConfig> {
    scenario.cluster.servers.iter().map(|server| &server.config).chain([&scenario.cluster.config])
}

fn extra_configs(scenario: &Scenario) -> impl Iterator<Item = &ExtraBrokerConfig> {
    scenario.resolved().options.extra_configs.iter().map(|(_, config)| &config.extra)
}

fn share_consumers(scenario: &Scenario) -> impl Iterator<Item = &ConsumerSpec> {
    scenario.consumers.iter().filter(|consumer| consumer.setup.share.is_some())
}

/// Returns the releases that individual servers start with or are upgraded to.
fn server_releases(scenario: &Scenario) -> impl Iterator<Item = Release> {
    let upgrades = scenario.faults.iter().filter_map(|fault| match fault.action.effect {
        Effect::RollingUpgrade { release, .. } => Some(release),
        _ => None,
    });
    upgrades.chain(scenario.releases.servers.iter().map(|(_, release)| *release))
}

fn has_clock_jump(scenario: &Scenario) -> bool {
    scenario.faults.iter().any(|fault| matches!(fault.action.effect, Effect::ClockJump { .. }))
        || scenario
            .chaos
            .as_ref()
            .is_some_and(|chaos| chaos.kinds.contains(&crate::ChaosKind::ClockJump))
}

fn has_long_partition(scenario: &Scenario) -> bool {
    let producers = || {
        scenario
            .producers
            .iter()
            .map(|producer| &producer.setup)
            .filter(|setup| setup.config.enable_idempotence)
    };
    scenario.faults.iter().any(|fault| {
        let Effect::Cut { flap: None, .. } = fault.action.effect else { return false };
        producers().any(|setup| {
            let is_affected =
                fault.action.selectors().any(|target| *target == Selector::Process(setup.process));
            is_affected && fault.lasts > Some(setup.config.delivery_timeout)
        })
    })
}

fn has_slow_share_consumer(scenario: &Scenario) -> bool {
    share_consumers(scenario).any(|ConsumerSpec { setup, .. }| {
        let records = Duration(
            setup.application.per_record.0.saturating_mul(setup.config.max_poll_records.into()),
        );
        let renewal =
            setup.share.as_ref().and_then(|share| share.renew_every).unwrap_or(Duration::MAX);
        records.plus(setup.application.per_poll).min(renewal).min(scenario.duration)
            > setup.config.max_poll_interval
    })
}

fn has_share_quota(scenario: &Scenario) -> bool {
    let sets_quota = |command: &Command| {
        let Command::Ask(Request::IncrementalAlterConfigs(request)) = command else { return false };
        request.changes.iter().any(|change| change.key == QuotaEntity::CONSUMER_BYTE_RATE)
    };
    share_consumers(scenario).next().is_some()
        && scenario.admin_commands.iter().any(|(_, command)| sets_quota(command))
}

fn has_rack_aware_group(scenario: &Scenario) -> bool {
    let racks: std::collections::BTreeSet<&String> = scenario.cluster.racks.iter().collect();
    scenario.consumers.iter().any(|ConsumerSpec { setup, .. }| {
        let config = &setup.config;
        let mut topics = scenario
            .topics
            .iter()
            .filter(|topic| setup.pattern.is_some() || setup.subscribe.contains(&topic.name));
        config.client_rack.as_deref().is_some_and(|rack| racks.contains(rack))
            && config.group_protocol == GroupProtocol::Classic
            && config.assignment_strategy.0.first() != Some(&Strategy::RoundRobin)
            && config.group_id.is_some()
            && scenario
                .consumers
                .iter()
                .filter(|other| other.setup.config.group_id == config.group_id)
                .count()
                > 1
            && topics.any(|topic| usize::from(topic.replication_factor) < racks.len())
    })
}

fn has_only_flush_scheduler(scenario: &Scenario) -> bool {
    scenario.cluster.topic_defaults.flush_interval == Duration::MAX
        && server_configs(scenario)
            .any(|config| config.flush_scheduler_interval < scenario.duration)
        && scenario.topics.iter().any(|topic| topic.config.iter().all(|(key, _)| key != "flush.ms"))
}

fn has_idle_timeout(scenario: &Scenario) -> bool {
    scenario.faults.iter().any(|fault| {
        let Effect::ForgetConnections { idle: Some(timeout) } = fault.action.effect else {
            return false;
        };
        extra_configs(scenario).any(|config| config.connection_idle_max <= timeout)
    })
}

fn disables_controlled_shutdown(scenario: &Scenario) -> bool {
    extra_configs(scenario).any(|config| !config.controlled_shutdown)
}

fn has_impossible_upgrade(scenario: &Scenario) -> bool {
    server_releases(scenario).any(|release| is_too_new(release, scenario.cluster_release()))
}

fn upgrades_timestamp_limit(scenario: &Scenario) -> bool {
    let sets_timestamps = scenario.producers.iter().any(|producer| {
        producer.load.is_some_and(|load| load.timestamps.is_some())
            || producer.sends.iter().any(|(_, record)| record.timestamp.is_some())
    });

    scenario.cluster_release().major < 4
        && scenario.cluster.topic_defaults.message_timestamp_after_max == Duration::MAX
        && server_releases(scenario).any(|release| release.major >= 4)
        && (sets_timestamps || has_clock_jump(scenario) || !scenario.clocks.is_empty())
}

fn changes_quorum_fetch_wait(scenario: &Scenario) -> bool {
    scenario.profile == Profile::Kafka
        && server_configs(scenario)
            .any(|config| config.quorum_fetch_timeout != Duration::from_secs(2))
}
