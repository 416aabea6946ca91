//! Collects the settings from which the checks derive the obligations of each process.

use crate::migration::recorded::Behavior;
use crate::{DiskSpec, Scenario};
use tribunal_kafka::client::application::CommitMode;
use tribunal_kafka::client::consumer::ConsumerSetup;
use tribunal_model::choice::Distribution;
use tribunal_model::config::Profile;
use tribunal_model::plan::{ConsumerSettings, ProcessSettings};
use tribunal_model::time::Duration;

pub(super) fn process_settings(scenario: &Scenario) -> ProcessSettings {
    let cluster = &scenario.cluster;
    let consumers = scenario.consumers.iter().map(|it| &it.setup).filter(|it| it.share.is_none());
    // An external client appears as a consumer that has nothing to do. Its settings are unknown.
    let consumers = consumers.filter(|it| it.config.group_id.is_some() || !it.assign.is_empty());
    let has_producer_timer = scenario.has_behavior(Behavior::ProducerExpiryTimer);
    let producer_check_interval = |server| {
        let config = cluster.spec_of(server).map_or(&cluster.config, |spec| &spec.config);
        has_producer_timer.then_some((server, config.producer_expiration_check_interval))
    };
    ProcessSettings {
        cluster: cluster.config.clone(),
        servers: cluster.servers.iter().map(|it| (it.process, it.config.clone())).collect(),
        producers: scenario.all_producers().map(|(process, it)| (process, it.clone())).collect(),
        consumers: consumers
            .map(|setup| (setup.process, consumer_settings(scenario, setup)))
            .collect(),
        disk_latency: longest_latency(&scenario.disk),
        checks_sessions_periodically: scenario.profile == Profile::Kafka
            && scenario.has_behavior(Behavior::PeriodicSessionChecks),
        has_mixed_releases: !scenario.releases.servers.is_empty(),
        transactions_renew_sessions: !scenario
            .has_behavior(Behavior::TransactionalCommitIsNoHeartbeat),
        flushes_markers: scenario.has_behavior(Behavior::FlushAfterMarker),
        producer_check_intervals: cluster.servers().filter_map(producer_check_interval).collect(),
    }
}

fn consumer_settings(
    scenario: &Scenario,
    ConsumerSetup { config, application, .. }: &ConsumerSetup,
) -> ConsumerSettings {
    ConsumerSettings {
        config: config.clone(),
        group: config.group_id.clone(),
        uses_auto_commit: config.enable_auto_commit
            && (application.commit == CommitMode::Auto
                || scenario.has_behavior(Behavior::AutoCommitInEveryMode)),
        is_synchronous: !application.hands_over && application.writes.is_none(),
        per_poll: application.per_poll,
    }
}

fn longest_latency(disk: &DiskSpec) -> Duration {
    let longest = [disk.write, disk.read, disk.sync].map(|latency| match latency {
        Distribution::Range { high, quiet, .. } => high.max(quiet),
        Distribution::Chance { .. } => 1,
    });
    Duration(longest.into_iter().max().unwrap_or(0))
}
