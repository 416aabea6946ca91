//! Finds the setting because of which Kafka does not provide a required guarantee. A test of such a
//! configuration passes only because it lacks a suitable fault.
//!
//! Tests: `tests/runs/properties/evidence.rs`.

use std::fmt;

use crate::{ProducerSpec, Scenario};
use tribunal_kafka::client::application::CommitMode;
use tribunal_kafka::client::consumer::ConsumerSetup;
use tribunal_model::config::{AutoOffsetReset, IsolationLevel, ProducerConfig};
use tribunal_model::context::Command;
use tribunal_model::event::Acks;
use tribunal_model::expect::{Guarantee, RequiredGuarantee};
use tribunal_model::pattern::Pattern;
use tribunal_model::protocol::Request;
use tribunal_model::time::Duration;

/// The number of keys among which some move whenever a topic grows.
const MOVING_KEYS: u32 = 16;
/// A processing time for each record within which a fault can be aimed at a consumer.
const SLOW_PROCESSING: Duration = Duration::from_millis(200);

/// A setting because of which Kafka does not provide a required guarantee.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Weakness {
    pub guarantee: Guarantee,
    pub requirement: String,
    /// A phrase such as `acks=1 on shop`.
    pub setting: String,
    /// The settings that give the workload what an attack needs, if it may lack that.
    pub workload: Vec<(String, String)>,
}

impl fmt::Display for Weakness {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} can break it with other faults or records", self.setting)
    }
}

#[must_use]
pub fn weakness(scenario: &Scenario, required: &RequiredGuarantee) -> Option<Weakness> {
    let RequiredGuarantee { guarantee, ref topic, ref group, .. } = *required;
    let topics = scenario.topics.iter().map(|topic| topic.name.as_str());
    topics.filter(|name| topic.as_deref().is_none_or(|only| only == *name)).find_map(|topic| {
        let path = RecordPath { scenario, topic, group: group.as_deref() };
        path.producers().next()?;
        let setting = match guarantee {
            Guarantee::AcknowledgedRecordsSurvive | Guarantee::Retained => path.loses(),
            Guarantee::StoredOnce => path.repeats(),
            Guarantee::OrderPerKey => path.reorders(),
            Guarantee::LatestValueSurvives => path.loses().or_else(|| path.reorders()),
            Guarantee::AtLeastOnce
            | Guarantee::AtMostOnce
            | Guarantee::OutputExactlyOnce
            | Guarantee::NoAbortedRecords => {
                path.consumers().find_map(|consumer| path.for_consumer(guarantee, consumer))
            }
            Guarantee::CommitsNeverGoBack | Guarantee::NothingDeletedEarly => None,
        }?;
        let workload = path.workload(guarantee);
        Some(Weakness { guarantee, requirement: required.to_string(), setting, workload })
    })
}

/// The clients of one topic.
#[derive(Clone, Copy)]
struct RecordPath<'a> {
    scenario: &'a Scenario,
    topic: &'a str,
    group: Option<&'a str>,
}

impl<'a> RecordPath<'a> {
    fn producers(self) -> impl Iterator<Item = (&'a String, &'a ProducerConfig)> {
        let producers = self
            .scenario
            .producers
            .iter()
            .map(|it| (&it.setup.name, &it.setup.topic, &it.setup.config));
        let outputs = self.scenario.consumers.iter().filter_map(|it| {
            let writes = it.setup.application.writes.as_ref()?;
            Some((&it.setup.name, &writes.topic, &writes.config))
        });
        producers
            .chain(outputs)
            .filter(move |it| it.1 == self.topic)
            .map(|(name, _, config)| (name, config))
    }

    fn consumers(self) -> impl Iterator<Item = &'a ConsumerSetup> {
        self.scenario.consumers.iter().map(|it| &it.setup).filter(move |it| {
            let mut topics = it.subscribe.iter().chain(it.assign.iter().map(|(topic, _)| topic));
            let pattern = it.pattern.as_deref().and_then(|text| Pattern::compile(text).ok());
            let name = it.config.group_id.as_ref().map_or(it.name.as_str(), |group| group.as_str());
            it.share.is_none()
                && (topics.any(|topic| topic == self.topic)
                    || pattern.is_some_and(|pattern| pattern.matches(self.topic)))
                && self.group.is_none_or(|only| only == name)
        })
    }

    /// Only a key that moves shows added partitions, only an abort shows the isolation level, and
    /// only work that takes time shows a commit that precedes it.
    fn workload(self, guarantee: Guarantee) -> Vec<(String, String)> {
        let is_about_keys =
            matches!(guarantee, Guarantee::OrderPerKey | Guarantee::LatestValueSurvives);
        let is_about_aborts =
            matches!(guarantee, Guarantee::OutputExactlyOnce | Guarantee::NoAbortedRecords);
        let mut settings = Vec::new();
        for spec in self.scenario.producers.iter().filter(|spec| spec.setup.topic == self.topic) {
            let prefix = format!("producer.{}", spec.setup.name);
            let has_few_keys =
                spec.load.as_ref().is_some_and(|load| (1..MOVING_KEYS).contains(&load.keys));
            if is_about_keys && has_few_keys && self.moves_keys().is_some() {
                settings.push((format!("{prefix}.load.keys"), MOVING_KEYS.to_string()));
            }
            let never_aborts =
                spec.setup.transactions.as_ref().is_some_and(|plan| plan.abort_every == 0);
            if is_about_aborts && never_aborts {
                settings.push((format!("{prefix}.transactions.abort-every"), "3".to_owned()));
            }
        }
        for ConsumerSetup { name, application, .. } in self.consumers() {
            let commits_early =
                application.commit == CommitMode::BeforeProcessing || application.hands_over;
            let is_fast = application.per_record < SLOW_PROCESSING;
            if guarantee == Guarantee::AtLeastOnce && commits_early && is_fast {
                let time = format!("{}ms", SLOW_PROCESSING.as_millis());
                settings.push((format!("consumer.{name}.processing.per-record"), time));
            }
        }
        settings
    }

    fn loses(self) -> Option<String> {
        if let Some((name, config)) = self.producers().find(|(_, config)| config.acks != Acks::All)
        {
            return Some(format!("{} on {name}", config.acks.text()));
        }
        let topic = self.scenario.topics.iter().find(|it| it.name == self.topic)?;
        let config = self.scenario.topic_config(&topic.config);
        let setting =
            match topic.assignment.first().map_or(topic.replication_factor.into(), Vec::len) {
                1 => "one replica",
                _ if config.unclean_leader_election => "unclean.leader.election.enable=true",
                _ if config.min_insync_replicas < 2 => "min.insync.replicas=1",
                2 => "a replication factor of 2",
                _ => return None,
            };
        Some(format!("{setting} for {}", topic.name))
    }

    fn repeats(self) -> Option<String> {
        self.without_idempotence(|config| config.retries > 0 && config.acks != Acks::None)
    }

    fn reorders(self) -> Option<String> {
        self.without_idempotence(|config| config.max_in_flight > 1).or_else(|| self.moves_keys())
    }

    /// A key's partition depends on the number of partitions.
    fn moves_keys(self) -> Option<String> {
        let producers =
            self.scenario.producers.iter().filter(|spec| spec.setup.topic == self.topic);
        let mut times = Vec::new();
        for ProducerSpec { sends, load, .. } in producers {
            times.extend(sends.iter().map(|(at, _)| *at));
            times.extend(load.iter().flat_map(|load| [load.from, load.until]));
        }
        let traffic = *times.iter().min()?..*times.iter().max()?;
        let adds_partitions = |command: &Command| {
            matches!(command, Command::Ask(Request::CreatePartitions(request))
                if request.topics.iter().any(|grown| grown.topic == self.topic))
        };
        let mut commands = self.scenario.admin_commands.iter();
        commands
            .any(|(at, command)| traffic.contains(at) && adds_partitions(command))
            .then(|| format!("adding partitions to {}", self.topic))
    }

    fn without_idempotence(self, is_affected: fn(&ProducerConfig) -> bool) -> Option<String> {
        let (name, _) =
            self.producers().find(|(_, it)| !it.enable_idempotence && is_affected(it))?;
        Some(format!("enable.idempotence=false on {name}"))
    }

    fn for_consumer(self, guarantee: Guarantee, consumer: &ConsumerSetup) -> Option<String> {
        let ConsumerSetup { name, config, application, .. } = consumer;
        let commits_first = application.commit == CommitMode::BeforeProcessing;
        let commits_finished = consumer.commits_finished;
        let reads_aborted = config.isolation_level != IsolationLevel::ReadCommitted
            && self.producers().any(|(_, it)| it.transactional_id.is_some());
        let setting = match guarantee {
            Guarantee::NoAbortedRecords => {
                reads_aborted.then_some("isolation.level=read_uncommitted")?
            }
            Guarantee::AtMostOnce if commits_first => return self.repeats(),
            Guarantee::AtMostOnce => "processing before the commit",
            Guarantee::OutputExactlyOnce
                if application.writes.as_ref()?.config.transactional_id.is_none() =>
            {
                "output outside a transaction"
            }
            Guarantee::OutputExactlyOnce if reads_aborted => "isolation.level=read_uncommitted",
            _ if commits_first || (application.hands_over && !commits_finished) => {
                "commits that do not wait for the processing"
            }
            _ if config.auto_offset_reset == AutoOffsetReset::Latest => "auto.offset.reset=latest",
            Guarantee::OutputExactlyOnce => return self.loses().or_else(|| self.repeats()),
            _ => return self.loses(),
        };
        Some(format!("{setting} on {name}"))
    }
}
