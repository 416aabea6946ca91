//! Looks up the settings of a run and suggests changes that are relevant to the current step.

use tribunal_core::Scenario;
use tribunal_core::config::{Owner, Variants};
use tribunal_core::event::{ClientFact, ControllerFact, Fact, LogFact, ReplicaFact, WorldFact};
use tribunal_core::sorted::StableSort;
use tribunal_core::trial::what_if::{Argument, Change};

use super::Model;
use super::recording::MarkKind;

/// The maximum number of setting changes that the menu suggests, not counting the fixes for a
/// violation and the scenario's `[[rules]]` alternatives.
const SUGGESTIONS_MAX: usize = 5;
/// The maximum number of configuration keys that are listed as completions.
const COMPLETIONS_MAX: usize = 5;

/// Returns the value of a setting, given a `--set` key such as `producer.p1.acks`. Returns `None`
/// if no value is known.
#[must_use]
pub fn value(scenario: &Scenario, key: &str) -> Option<String> {
    let unqualified = |name: &str, owner: Owner| {
        key.strip_prefix(owner.as_str())?.strip_prefix('.')?.strip_prefix(name)?.strip_prefix('.')
    };
    for producer in &scenario.producers {
        if let Some(key) = unqualified(&producer.setup.name, Owner::Producer) {
            return producer.setup.config.get(key);
        }
    }
    for consumer in &scenario.consumers {
        if let Some(key) = unqualified(&consumer.setup.name, Owner::Consumer) {
            return consumer.setup.config.get(key);
        }
    }
    // Try the longest name first, because topic names may contain dots.
    let mut topics: Vec<_> = scenario.topics.iter().collect();
    topics.stable_sort_by_key(|topic| std::cmp::Reverse(topic.name.len()));
    for topic in topics {
        if let Some(key) = unqualified(&topic.name, Owner::Topic) {
            let has_owner_prefix = topic.config.iter().rev().find(|(existing, _)| existing == key);
            return has_owner_prefix
                .map(|(_, value)| value.clone())
                .or_else(|| scenario.cluster.topic_defaults.get(key));
        }
    }
    if let Some(word) = scenario.variants.word(key) {
        return Some(word.to_owned());
    }
    scenario.cluster.config.get(key).or_else(|| scenario.cluster.topic_defaults.get(key))
}

/// Returns the value that the last matching `--set` option assigned to a key.
#[must_use]
pub fn override_value(scenario: &Scenario, key: &str) -> Option<String> {
    scenario
        .settings
        .iter()
        .rev()
        .find(|(existing, _)| existing == key)
        .map(|(_, value)| value.clone())
}

/// Abbreviates a setting. For example, `producer.p1.acks` with the value `all` becomes
/// `p1 acks=all`.
#[must_use]
pub fn abbreviate(key: &str, value: &str) -> String {
    let owners = [Owner::Producer, Owner::Consumer, Owner::Topic];
    let unqualified =
        owners.iter().find_map(|owner| key.strip_prefix(owner.as_str())?.strip_prefix('.'));
    match unqualified.and_then(|unqualified| unqualified.split_once('.')) {
        Some((name, key)) => format!("{name} {key}={value}"),
        None => format!("{key}={value}"),
    }
}

/// Returns the `--set` keys that are valid for a scenario and that contain `text`.
#[must_use]
pub fn keys(scenario: &Scenario, text: &str) -> Vec<String> {
    let part = text.split('=').next().unwrap_or_default().trim();
    let keys_for = |owner: Owner, name: &str| {
        let prefix = format!("{}.{name}.", owner.as_str());
        owner.keys().iter().map(move |key| format!("{prefix}{}", key.name))
    };
    let producers =
        scenario.producers.iter().flat_map(|spec| keys_for(Owner::Producer, &spec.setup.name));
    let consumers =
        scenario.consumers.iter().flat_map(|spec| keys_for(Owner::Consumer, &spec.setup.name));
    let topics = scenario.topics.iter().flat_map(|spec| keys_for(Owner::Topic, &spec.name));
    let servers = Owner::Broker.keys().iter().map(|key| key.name.to_owned());
    let variants = Variants::ALL.iter().map(|variant| variant.name.to_owned());
    let all = producers.chain(topics).chain(consumers).chain(servers).chain(variants);
    all.filter(|key| key.contains(part) && key != part).take(COMPLETIONS_MAX).collect()
}

/// The category of an event, which determines the settings that are relevant to the event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum SettingSubject {
    Produce,
    Leadership,
    Consume,
    Transaction,
    Deletion,
}

fn subject(fact: &Fact) -> SettingSubject {
    match fact {
        Fact::Client(
            ClientFact::SendInvoked { .. }
            | ClientFact::SendAcknowledged { .. }
            | ClientFact::SendUnknown { .. }
            | ClientFact::SendFailed { .. }
            | ClientFact::SendRetried { .. }
            | ClientFact::SendRefused { .. },
        )
        | Fact::Log(LogFact::RecordsAppended { .. }) => SettingSubject::Produce,
        Fact::Client(
            ClientFact::TransactionCalled { .. }
            | ClientFact::TransactionReturned { .. }
            | ClientFact::TransactionCallRefused { .. },
        )
        | Fact::Transaction(_) => SettingSubject::Transaction,
        Fact::Client(_) | Fact::Group(_) | Fact::Share(_) => SettingSubject::Consume,
        Fact::Log(
            LogFact::SegmentDeleted { .. }
            | LogFact::SegmentCleaned { .. }
            | LogFact::LogStartAdvanced { .. },
        ) => SettingSubject::Deletion,
        Fact::Controller(
            ControllerFact::LeaderElected { .. } | ControllerFact::BrokerFenced { .. },
        )
        | Fact::Replica(ReplicaFact::BecameLeader { .. })
        | Fact::World(WorldFact::ProcessCrashed { .. }) => SettingSubject::Leadership,
        _ => SettingSubject::Produce,
    }
}

/// A suggested new value for a setting, with the category of the setting.
struct SettingCandidate {
    subject: SettingSubject,
    key: String,
    value: String,
}

impl Model {
    /// Returns the setting changes to suggest. The fixes for a violation come first, followed by
    /// the scenario's `[[rules]]` alternatives and the settings that are relevant at the cursor.
    pub(super) fn settings_to_try(&self) -> Vec<Change> {
        let Some(scenario) = self.recording.scenario.as_deref() else { return Vec::new() };
        // The current value of a setting can come from `[[vary]]`.
        let scenario = &*scenario.for_seed(self.seed());
        let mut all: Vec<Change> = Vec::new();
        let pairs = |settings: &[String]| -> Vec<(String, String)> {
            let pairs = settings.iter().filter_map(|setting| setting.split_once('='));
            pairs.map(|(key, value)| (key.to_owned(), value.to_owned())).collect()
        };
        for fix in &self.recording.remedies.all {
            add(&mut all, scenario, &pairs(&fix.settings), Some(&fix.reason));
        }
        // Offer the fixes that the `w` key has shown, but do not delay the menu to diagnose a long
        // run.
        let incidents = self
            .recording
            .flow
            .0
            .diagnosis
            .get()
            .into_iter()
            .flat_map(|diagnosis| &diagnosis.incidents);
        for fix in incidents.filter_map(|incident| incident.fix.as_ref()).take(SUGGESTIONS_MAX) {
            add(&mut all, scenario, &pairs(&fix.settings), Some("suggested by the diagnosis"));
        }
        for alternative in &scenario.rules {
            add(&mut all, scenario, &alternative.set, Some(&alternative.name));
        }
        let current = self
            .recording
            .trace
            .event(self.cursor())
            .map_or(SettingSubject::Produce, |event| subject(&event.fact));
        let mut candidates = self.candidates(scenario);
        candidates.stable_sort_by_key(|candidate| candidate.subject != current);
        let max = all.len() + SUGGESTIONS_MAX;
        for SettingCandidate { key, value, .. } in candidates {
            if all.len() < max {
                add(&mut all, scenario, &[(key, value)], None);
            }
        }
        all
    }

    /// Returns an alternative value for each commonly tuned setting of the selected clients and
    /// topic.
    fn candidates(&self, scenario: &Scenario) -> Vec<SettingCandidate> {
        let process = self.recording.trace.event(self.cursor()).map(|event| event.process);
        let topic = self
            .selected_partition()
            .and_then(|recorded| recorded.name.rsplit_once('-'))
            .map(|(topic, _)| topic);
        let mut all = Vec::new();
        let mut other = |subject, key: String, values: [&str; 2]| {
            let now = value(scenario, &key);
            let other = values.into_iter().find(|value| now.as_deref() != Some(value));
            all.extend(other.map(|other| SettingCandidate {
                subject,
                key,
                value: other.to_owned(),
            }));
        };
        let producers = || scenario.producers.iter().map(|spec| &spec.setup);
        let active_producer = producers().find(|spec| Some(spec.process) == process);
        if let Some(active_producer) =
            active_producer.or_else(|| producers().find(|spec| Some(spec.topic.as_str()) == topic))
        {
            other(
                SettingSubject::Produce,
                format!("producer.{}.acks", active_producer.name),
                ["all", "1"],
            );
        }
        if let Some(topic) = scenario.topics.iter().find(|spec| Some(spec.name.as_str()) == topic) {
            let key = |key: &str| format!("topic.{}.{key}", topic.name);
            other(
                SettingSubject::Leadership,
                key("unclean.leader.election.enable"),
                ["true", "false"],
            );
            other(SettingSubject::Produce, key("min.insync.replicas"), ["2", "1"]);
            if self.recording.marks.iter().any(|mark| mark.sign == MarkKind::Deletion) {
                other(SettingSubject::Deletion, key("retention.ms"), ["-1", "60000"]);
            }
        }
        let consumers = || scenario.consumers.iter().map(|spec| &spec.setup);
        let overdue = self
            .recording
            .events()
            .iter()
            .find(|event| matches!(event.fact, Fact::Client(ClientFact::PollOverdue { .. })));
        let slow =
            consumers().find(|spec| overdue.is_some_and(|event| event.process == spec.process));
        let active_consumer = consumers()
            .find(|spec| Some(spec.process) == process)
            .or(slow)
            .or_else(|| consumers().next());
        if let Some(active_consumer) = active_consumer {
            let key = |key: &str| format!("consumer.{}.{key}", active_consumer.name);
            if !self.recording.transactional_ids.is_empty() {
                other(
                    SettingSubject::Transaction,
                    key("isolation.level"),
                    ["read_committed", "read_uncommitted"],
                );
            }
            if !active_consumer.subscribe.is_empty() {
                other(SettingSubject::Consume, key("enable.auto.commit"), ["false", "true"]);
                // Triple the timeout that removes the consumer from its group. Heartbeats continue
                // while the application is busy, so a longer session timeout does not help a
                // consumer that polls too slowly.
                let (timeout, default_value) = if slow.is_some() {
                    ("max.poll.interval.ms", "300000")
                } else {
                    ("session.timeout.ms", "45000")
                };
                let now = value(scenario, &key(timeout)).and_then(|now| now.parse::<u64>().ok());
                let longer = now.map_or_else(
                    || default_value.to_owned(),
                    |now| now.saturating_mul(3).to_string(),
                );
                other(SettingSubject::Consume, key(timeout), [&longer, default_value]);
            }
        }
        all
    }
}

/// Adds a change to the list. The change is skipped if it is invalid, ineffective, already listed
/// or already applied.
fn add(
    all: &mut Vec<Change>,
    scenario: &Scenario,
    settings: &[(String, String)],
    reason: Option<&str>,
) {
    let is_in_effect =
        |(key, requested): &(String, String)| value(scenario, key).as_ref() == Some(requested);
    let argument = Argument::Settings(settings.to_vec());
    if settings.iter().all(is_in_effect) || all.iter().any(|existing| existing.argument == argument)
    {
        return;
    }
    let Ok(changed) = argument.apply(scenario) else { return };
    if changed.no_effect.len() > scenario.no_effect.len() {
        return;
    }
    let texts: Vec<String> = settings.iter().map(|(key, value)| abbreviate(key, value)).collect();
    let now =
        settings.first().filter(|_| settings.len() == 1).and_then(|(key, _)| value(scenario, key));
    let is_variant = settings.iter().any(|(key, _)| scenario.variants.word(key).is_some());
    let notes = [
        is_variant.then(|| "a Tribunal variant".to_owned()),
        now.map(|now| format!("currently {now}")),
        reason.map(str::to_owned),
    ];
    let notes: Vec<String> = notes.into_iter().flatten().collect();
    let notes = if notes.is_empty() { String::new() } else { format!(" ({})", notes.join("; ")) };
    all.push(Change { text: format!("{}{notes}", texts.join(", ")), argument });
}
