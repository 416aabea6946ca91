//! Derives the deadlines of the liveness checks from the timeouts that a scenario uses.
//!
//! Each deadline is the sum of the timeouts that can expire one after another while a process
//! recovers. With the default timeouts, no sum exceeds the default `heal-time`.

use crate::Scenario;
use crate::migration::recorded::Behavior;
use crate::model::data_loss;
use crate::model::expectation::nearest_expectation;
use crate::model::process_settings::process_settings;
use tribunal_kafka::client::consumer::ConsumerSetup;
use tribunal_model::config::{BrokerConfig, Profile};
use tribunal_model::event::Acks;
use tribunal_model::expect::Harm;
use tribunal_model::ids::ProcessId;
use tribunal_model::plan::{DamageBounds, Deadline, Tolerances};
use tribunal_model::time::Duration;

pub(crate) fn default_heal_time(profile: Profile) -> Duration {
    match profile {
        Profile::Fast => Duration::from_secs(15),
        Profile::Kafka => Duration::from_secs(150),
    }
}

impl Scenario {
    /// Returns the deadlines and planned faults that the checks take into account.
    #[must_use]
    pub fn tolerances(&self) -> Tolerances {
        let mut tolerances = Tolerances::default();
        tolerances.plan = super::recovery::plan(self);
        tolerances.has_wall_clock_timers = self.has_behavior(Behavior::WallClockTimeouts);
        tolerances.clients = super::client_plan::client_plan(self);
        tolerances.has_scripted_disk_loss = data_loss::servers_at_risk(self)
            .iter()
            .any(|server| matches!(server, ProcessId::Broker(_)));
        // A fault model does not protect any disk.
        tolerances.has_scripted_disk_loss |= self.strategy.overlap.is_some();
        tolerances.settings = Some(process_settings(self).into());
        for setup in self.consumers.iter().map(|consumer| &consumer.setup) {
            if setup.config.client_rack.is_some()
                && self.has_behavior(Behavior::RackAwareAssignment)
            {
                tolerances.rack_refresh.insert(setup.process, setup.config.metadata_max_age);
            }
        }
        tolerances.bounds = damage_bounds(self);
        // A scenario that chooses its own `heal-time`, or that expects to miss it, has stated the
        // deadline.
        let mut expected = nearest_expectation(self).violated.iter();
        if self.heal_time != default_heal_time(self.profile)
            || expected.any(|check| Harm::from_check(check) == Harm::Stalled)
        {
            return tolerances;
        }
        let cluster = &self.cluster;
        tolerances
            .recovery
            .extend(cluster.servers().map(|server| (server, server_recovery(&cluster.config))));
        tolerances.recovery.extend(
            cluster.servers.iter().map(|server| (server.process, server_recovery(&server.config))),
        );
        tolerances.election = cluster
            .servers
            .iter()
            .map(|server| &server.config)
            .chain([&cluster.config])
            .map(election)
            .max();
        for setup in self.consumers.iter().map(|consumer| &consumer.setup) {
            tolerances.recovery.insert(setup.process, consumer_recovery(setup, &cluster.config));
            tolerances.rebalance.insert(setup.process, setup.config.max_poll_interval);
            tolerances.metadata_age.insert(setup.process, setup.config.metadata_max_age);
        }
        for (process, config) in self.all_producers() {
            let delivery = Deadline::sum(&[
                ("delivery.timeout.ms", config.delivery_timeout),
                ("request.timeout.ms", config.request_timeout),
            ]);
            let recovery = tolerances.recovery.entry(process).or_insert(delivery);
            *recovery = delivery.max(*recovery);
        }
        tolerances
    }
}

fn damage_bounds(scenario: &Scenario) -> DamageBounds {
    let mut bounds = DamageBounds::default();
    for (process, config) in scenario.all_producers() {
        bounds.retries.insert(process, config.retries);
        if config.acks != Acks::None {
            bounds.max_in_flight.insert(process, config.max_in_flight);
        }
    }
    for setup in scenario.consumers.iter().map(|consumer| &consumer.setup) {
        bounds.reset_policies.insert(setup.process, setup.config.auto_offset_reset);
    }
    bounds
}

fn times(count: u64, duration: Duration) -> Duration {
    Duration(duration.0.saturating_mul(count))
}

pub(super) fn election(config: &BrokerConfig) -> Deadline {
    Deadline::sum(&[
        ("controller.quorum.fetch.timeout.ms", times(3, config.quorum_fetch_timeout)),
        ("controller.quorum.request.timeout.ms", times(3, config.quorum_request_timeout)),
        ("controller.quorum.election.timeout.ms", times(6, config.quorum_election_timeout)),
        ("controller.quorum.election.backoff.max.ms", times(3, config.quorum_election_backoff_max)),
        ("controller.socket.timeout.ms", config.controller_socket_timeout),
        ("broker.session.timeout.ms", times(2, config.broker_session_timeout)),
    ])
}

pub(super) fn server_recovery(config: &BrokerConfig) -> Deadline {
    Deadline::sum(&[
        ("broker.session.timeout.ms", config.broker_session_timeout),
        ("broker.heartbeat.interval.ms", times(2, config.broker_heartbeat_interval)),
        // A leader looks for lagging followers twice per period, so it removes one after at most
        // one and a half periods.
        ("replica.lag.time.max.ms", times(3, Duration(config.replica_lag_time_max.0 / 2))),
        ("replica.socket.timeout.ms", config.replica_socket_timeout),
        ("replica.fetch.backoff.ms", config.replica_fetch_backoff),
        ("request.timeout.ms", config.request_timeout),
        ("socket.connection.setup.timeout.max.ms", config.connection_setup_timeout_max),
    ])
}

pub(super) fn consumer_recovery(setup: &ConsumerSetup, broker: &BrokerConfig) -> Deadline {
    let (config, application) = (&setup.config, &setup.application);
    let session = [
        ("session.timeout.ms", config.session_timeout),
        ("group.consumer.session.timeout.ms", broker.group_consumer_session_timeout),
        ("group.share.session.timeout.ms", broker.share_session_timeout),
    ];
    let session = session.into_iter().rev().max_by_key(|(_, timeout)| *timeout).unwrap_or_default();
    let poll =
        times(config.max_poll_records.into(), application.per_record).plus(application.per_poll);
    // A cooperative assignment takes two rebalances, and each of them waits until the application
    // polls again.
    let processing = Deadline::sum(&[
        ("max.poll.interval.ms", times(2, poll.min(config.max_poll_interval))),
        session,
    ]);
    processing.max(Deadline::sum(&[
        session,
        (
            "heartbeat.interval.ms",
            times(2, config.heartbeat_interval.max(broker.group_consumer_heartbeat_interval)),
        ),
        ("group.initial.rebalance.delay.ms", broker.group_initial_rebalance_delay),
        ("request.timeout.ms", times(2, config.request_timeout)),
        ("retry.backoff.max.ms", config.retry_backoff_max),
        ("socket.connection.setup.timeout.max.ms", config.connection_setup_timeout_max),
    ]))
}
