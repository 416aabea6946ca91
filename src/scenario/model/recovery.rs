//! Describes the work that a scenario's clients owe in the recovery phase, and how long it may take.

use super::guarantees::prevents_convergence;
use super::tolerances::{consumer_recovery, default_heal_time, election, server_recovery};
use crate::fault::{Action, Effect, Selector};
use crate::migration::recorded::Behavior;
use crate::{ConsumerSpec, ProducerSpec, Scenario};
use tribunal_kafka::client::application::{ApplicationSetup, CommitMode};
use tribunal_kafka::internal::PATTERN_REFRESH_INTERVAL;
use tribunal_model::config::GroupProtocol;
use tribunal_model::context::{Command, ConsumerCommand};
use tribunal_model::ids::ProcessId;
use tribunal_model::plan::{ConsumerPlan, HARMLESS_DELAY_DIVISOR, ProducerPlan, RecoveryPlan};
use tribunal_model::time::Duration;

pub(super) fn plan(scenario: &Scenario) -> RecoveryPlan {
    // An application with scripted transactions makes no calls other than those.
    let takes_work =
        |it: &&ProducerSpec| it.calls.is_empty() && (it.load.is_some() || !it.sends.is_empty());
    // Two producers with one transactional ID would fence each other, so the newer one takes over.
    let is_replaced = |old: &ProducerSpec| {
        let id = &old.setup.config.transactional_id;
        id.is_some()
            && scenario.producers.iter().any(|new| {
                new.setup.config.transactional_id == *id
                    && new.start.0 < scenario.duration.0
                    && (new.start, new.setup.process) > (old.start, old.setup.process)
            })
    };
    let producers = scenario.producers.iter().filter(takes_work).filter(|it| !is_replaced(it));
    let consumers = scenario.consumers.iter().filter(|it| it.setup.share.is_none());
    let heal_time = scenario.heal_time.max(default_heal_time(scenario.profile));
    RecoveryPlan {
        patience: heal_time.plus(longest_wait(scenario)),
        cleaner_patience: Duration(scenario.cluster.config.cleaner_backoff.0.saturating_mul(4)),
        producers: producers.map(|it| (it.setup.process, producer_plan(it))).collect(),
        consumers: consumers.map(|it| (it.setup.process, consumer_plan(it))).collect(),
        impaired_clients: impaired_clients(scenario),
    }
}

/// Returns the clients that the permanent faults can block. Returns `None` if a fault can block a
/// server, or if there is no permanent fault.
fn impaired_clients(scenario: &Scenario) -> Option<Vec<ProcessId>> {
    let clients = |targets: &[Selector]| {
        let all = targets.iter().map(|target| match target {
            Selector::Process(client @ ProcessId::Client(_)) => Some(*client),
            _ => None,
        });
        all.collect::<Option<Vec<_>>>().filter(|all| !all.is_empty())
    };
    let permanent = scenario.faults.iter().filter(|fault| fault.lasts.is_none());
    let mut permanent = permanent.filter(|fault| prevents_convergence(&fault.action)).peekable();
    permanent.peek()?;
    let mut impaired = Vec::new();
    for fault in permanent.filter(|fault| !is_harmless_delay(&fault.action, scenario)) {
        impaired.extend(clients(&fault.action.targets).or_else(|| clients(&fault.action.peers))?);
    }
    Some(impaired)
}

/// Returns whether a delay is too short for any timeout. A longer `heal-time` changes no timeout.
fn is_harmless_delay(action: &Action, scenario: &Scenario) -> bool {
    let limit =
        scenario.heal_time.min(default_heal_time(scenario.profile)).0 / HARMLESS_DELAY_DIVISOR;
    matches!(action.effect, Effect::Delay { by, up_to, .. } if up_to.unwrap_or(by).0 <= limit)
}

fn producer_plan(ProducerSpec { setup, .. }: &ProducerSpec) -> ProducerPlan {
    ProducerPlan {
        topic: setup.topic.clone(),
        partition: setup.partition,
        commits_transactions: setup.transactions.is_some_and(|plan| plan.abort_every != 1),
    }
}

fn consumer_plan(ConsumerSpec { setup, commands, .. }: &ConsumerSpec) -> ConsumerPlan {
    let has_group = setup.config.group_id.is_some();
    let commits = match setup.application.commit {
        CommitMode::Never => false,
        CommitMode::Auto => setup.config.enable_auto_commit,
        _ => true,
    };
    let closes =
        |(_, command): &(_, Command)| matches!(command, Command::Consume(ConsumerCommand::Close));
    ConsumerPlan {
        assigned: setup.assign.clone(),
        reports_records: has_group || setup.application != ApplicationSetup::default(),
        commits: has_group && commits,
        commits_first: setup.application.commit == CommitMode::BeforeProcessing,
        restarts: setup.fails_on.is_some() && !commands.iter().any(closes),
        output: setup.application.writes.as_ref().map(|writes| writes.topic.clone()),
    }
}

/// Returns the longest time for which a working process can show no progress. A producer retries
/// during `delivery.timeout.ms`, so that timeout does not count.
fn longest_wait(scenario: &Scenario) -> Duration {
    let cluster = &scenario.cluster;
    let mut deadlines = Vec::new();
    let mut waits = Vec::new();
    for config in cluster.servers.iter().map(|server| &server.config).chain([&cluster.config]) {
        deadlines.extend([election(config), server_recovery(config)]);
    }
    for setup in scenario.consumers.iter().map(|consumer| &consumer.setup) {
        let config = &setup.config;
        let ApplicationSetup { per_record, per_poll, commit, .. } = setup.application;
        // The records of a transaction count as processed only when it commits.
        let records = if commit == CommitMode::Transaction { config.max_poll_records } else { 1 };
        deadlines.push(consumer_recovery(setup, &cluster.config));
        waits.extend([
            Duration(per_record.0.saturating_mul(records.into())).plus(per_poll),
            config.max_poll_interval,
            config.metadata_max_age,
            config.auto_commit_interval,
            config.fetch_max_wait,
        ]);
        // The coordinator notices a changed ACL only when it resolves the pattern again.
        if setup.pattern.is_some()
            && config.group_protocol == GroupProtocol::Consumer
            && cluster.config.has_authorizer()
            && scenario.has_behavior(Behavior::PatternNeedsDescribe)
        {
            waits.push(PATTERN_REFRESH_INTERVAL);
        }
    }
    for (_, config) in scenario.all_producers() {
        let attempt = config.linger.plus(config.request_timeout).plus(config.retry_backoff_max);
        waits.extend([attempt.plus(attempt), config.metadata_max_age]);
        if config.transactional_id.is_some() {
            waits.push(config.transaction_timeout.plus(cluster.config.transaction_abort_interval));
        }
    }
    waits.extend(scenario.producers.iter().filter_map(|it| Some(it.setup.transactions?.every)));
    waits.extend(deadlines.into_iter().map(|deadline| deadline.length));
    waits.into_iter().max().unwrap_or_default()
}
