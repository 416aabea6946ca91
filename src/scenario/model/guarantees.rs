//! Derives the guarantees that Kafka provides under a scenario's settings and faults. The checks
//! evaluate a run against these guarantees.

use std::collections::{BTreeMap, BTreeSet};

use crate::fault::{Action, Effect};
use crate::model::data_loss;
use crate::model::expectation::nearest_expectation;
use crate::{ConsumerSpec, Expectation, ProducerSpec, ResponseFault, Scenario, Tail};
use tribunal_kafka::client::consumer::ConsumerSetup;
use tribunal_model::config::{IsolationLevel, ProducerConfig, TopicConfig};
use tribunal_model::event::Acks;
use tribunal_model::expect::CheckId;
use tribunal_model::ids::{ProcessId, Sequence};
use tribunal_model::plan::{ClientStart, Guarantees};
use tribunal_model::time::{Duration, Instant};

impl Scenario {
    /// Returns the guarantees that apply under the current settings.
    #[must_use]
    pub fn guarantees(&self) -> Guarantees {
        let producers = || self.all_producers();
        // With several requests in flight, a retried batch may be written after a later batch.
        let ordered_producers = producers().filter(|(_, config)| config.max_in_flight == 1);
        let (at_risk, voters) = (data_loss::servers_at_risk(self), self.cluster.voters());
        let idempotent = producers().filter(|(_, config)| config.enable_idempotence);
        Guarantees {
            // A service's `acks` setting is not known until the service sends a record.
            acks: producers()
                .map(|(_, config)| config.acks)
                .chain(self.services.first().map(|_| Acks::All))
                .collect(),
            unclean_leader_election: self
                .topics
                .iter()
                .any(|topic| self.topic_config(&topic.config).unclean_leader_election),
            in_order: ordered_producers.map(|(process, _)| process).collect(),
            idempotent: idempotent.map(|(process, _)| process).collect(),
            first_sequences: producers()
                .map(|(_, config)| Sequence(config.first_sequence))
                .filter(|it| *it != Sequence::FIRST)
                .collect(),
            heal_time: self.heal_time,
            duration: self.duration,
            skips_tail: self.strategy.tail == Tail::Skipped,
            never_healed: self
                .faults
                .iter()
                .any(|fault| fault.lasts.is_none() && prevents_convergence(&fault.action)),
            variants: self.weakest_variants(),
            // With acks=all, a record is stored on at least min.insync.replicas disks. The record
            // therefore survives unless at least that many disks are lost.
            copies_unbounded: self.topics.iter().any(|topic| {
                let min_isr = usize::try_from(self.topic_config(&topic.config).min_insync_replicas)
                    .unwrap_or(usize::MAX);
                at_risk.iter().filter(|server| matches!(server, ProcessId::Broker(_))).count()
                    >= min_isr
            }),
            // Kafka's guarantees apply only while a majority of the voters have intact disks.
            voters_unbounded: at_risk.iter().filter(|server| voters.contains(server)).count() * 2
                >= voters.len(),
            processing: self.processing_guarantees(),
            read_committed: self
                .consumers
                .iter()
                .map(|consumer| &consumer.setup)
                .filter(reads_committed)
                .map(|setup| setup.process)
                .collect(),
            exactly_once: self.exactly_once_groups(),
            topic_defaults: self.cluster.topic_defaults.clone(),
            retention_patience: self.retention_grace_period(),
            named: self.listed_checks(),
            steady_readers: self.steady_consumers(),
            begins: self.client_start_times(),
        }
    }

    fn steady_consumers(&self) -> BTreeSet<ProcessId> {
        let is_steady = |consumer: &&ConsumerSpec| {
            let (config, application) = (&consumer.setup.config, &consumer.setup.application);
            // These durations limit how long the consumer can go without making progress, even if
            // one of its requests gets no response.
            let waits = [
                application.per_record,
                application.per_poll,
                config.fetch_max_wait,
                config.request_timeout,
            ];
            let is_quick = waits.iter().all(|wait| wait.0 <= self.heal_time.0 / 4)
                && application.writes.is_none();
            !consumer.setup.assign.is_empty() && consumer.commands.is_empty() && is_quick
        };
        self.consumers.iter().filter(is_steady).map(|consumer| consumer.setup.process).collect()
    }

    /// Returns the time at which each client becomes active. A producer becomes active when it
    /// sends its first record. A consumer with manually assigned partitions becomes active when it
    /// starts reading.
    fn client_start_times(&self) -> BTreeMap<ProcessId, ClientStart> {
        let first = |producer: &ProducerSpec| {
            let loads = producer.load.iter().map(|load| load.from);
            let first = producer.sends.iter().map(|(at, _)| *at).chain(loads).min()?;
            Some((
                producer.setup.process,
                ClientStart { at: first.max(producer.start), reads: BTreeSet::new() },
            ))
        };
        // A disabled consumer starts after the end of the run, and never becomes active.
        let end = Instant::ZERO.plus(self.duration);
        let consumers = self
            .consumers
            .iter()
            .filter(|consumer| !consumer.setup.assign.is_empty() && consumer.start <= end);
        let consumer_start = |consumer: &ConsumerSpec| {
            let input_topics =
                consumer.setup.assign.iter().map(|(topic, _)| topic.clone()).collect();
            (consumer.setup.process, ClientStart { at: consumer.start, reads: input_topics })
        };
        self.producers.iter().filter_map(first).chain(consumers.map(consumer_start)).collect()
    }

    /// Returns all producers, including the producers of consumer applications that write output
    /// records.
    pub(super) fn all_producers(&self) -> impl Iterator<Item = (ProcessId, &ProducerConfig)> {
        let producers =
            self.producers.iter().map(|producer| (producer.setup.process, &producer.setup.config));
        let setups = self.consumers.iter().map(|consumer| &consumer.setup);
        producers.chain(
            setups.filter_map(|setup| {
                Some((setup.process, &setup.application.writes.as_ref()?.config))
            }),
        )
    }

    /// Returns the expected result for the current settings, or `None` if the scenario does not
    /// define one.
    #[must_use]
    pub fn expectation(&self) -> Option<&Expectation> {
        self.expectation_for(&self.settings)
    }

    /// Returns the checks for which no excuse applies.
    #[doc(hidden)]
    pub fn listed_checks(&self) -> BTreeSet<String> {
        let mut listed = nearest_expectation(self).listed_checks();
        // Only an alternative with exactly these settings can lift a requirement.
        if self.expectation().is_none() {
            listed.extend(self.expect.holds.iter().cloned());
        }
        listed
    }

    /// Returns the longest time that any broker needs to run three retention checks.
    fn retention_grace_period(&self) -> Duration {
        let servers =
            self.cluster.servers.iter().map(|server| &server.config).chain([&self.cluster.config]);
        let times = servers.map(|config| {
            let three_intervals = config.retention_check_interval.0.saturating_mul(3);
            Duration(three_intervals.saturating_add(config.initial_task_delay.0))
        });
        times.max().unwrap_or(Duration::MAX)
    }

    pub(super) fn topic_config(&self, overrides: &[(String, String)]) -> TopicConfig {
        let mut config = self.cluster.topic_defaults.clone();
        for (key, value) in overrides {
            config.set(key, value).expect("the parser has validated the configuration");
        }
        config
    }
}

impl Expectation {
    /// Returns every check listed in the expected result. These checks affect the verdict even if
    /// they are only advisory or the configuration does not guarantee the checked property.
    #[must_use]
    pub fn listed_checks(&self) -> BTreeSet<String> {
        self.violated.iter().chain(&self.may_violate).chain(&self.holds).cloned().collect()
    }

    /// Returns the checks that are expected or allowed to be violated.
    #[must_use]
    pub fn allowed_violations(&self) -> BTreeSet<String> {
        let mut allowed: BTreeSet<_> =
            self.violated.iter().chain(&self.may_violate).cloned().collect();
        // A missed timeout is one of the ways in which a cluster fails to converge.
        let timeouts = CheckId::TimeoutContract.name().to_owned();
        if allowed.contains(CheckId::Converges.name()) && !self.holds.contains(&timeouts) {
            allowed.insert(timeouts);
        }
        allowed
    }
}

fn reads_committed(setup: &&ConsumerSetup) -> bool {
    setup.config.isolation_level == IsolationLevel::ReadCommitted
}

/// Returns whether a permanent fault with this action would prevent the cluster from converging.
/// The convergence check ignores processes that are down and does not depend on clocks.
pub(super) fn prevents_convergence(action: &Action) -> bool {
    matches!(
        action.effect,
        Effect::Pause
            | Effect::Disk { times: None, .. }
            | Effect::Cut { .. }
            | Effect::Loss { .. }
            | Effect::Delay { .. }
            | Effect::Duplicate { .. }
            | Effect::Response { response: ResponseFault { times: None, .. } }
    )
}
