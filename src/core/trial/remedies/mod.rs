//! The remedies that the diagnosis, the audit, the lessons and the tests recommend.
//!
//! A rule selects an entry of the [`catalog`], a [`Target`] and a value. [`Remedy::new`] drops the
//! changes that are already in effect, `bounds` adds the settings without which Kafka would reject
//! the rest, and `text` spells the result as a Kafka user would apply it.
//!
//! Tests: `tests/runs/diagnosis/remedies.rs`. The `remedies` stage of `.ci/full` validates every
//! entry with Kafka and librdkafka.

mod bounds;
pub mod catalog;
mod current;
pub(crate) mod search;
mod text;

use super::diagnosis::Measurement;
use crate::config::{Owner, Variants};
use crate::scenario::Scenario;
use crate::scenario::Scope;

/// The number of seeds with which a fix must work, because a changed setting can avoid an incident
/// by chance.
pub(super) const CONFIRMING_SEEDS: usize = 3;

/// The way in which a user applies a change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Kind {
    /// A configuration key of Kafka.
    Setting,
    /// A change to the application's code, with its instruction.
    Application(&'static str),
    Upgrade,
    /// An operation on the running cluster. Its instruction can contain `{target}` and `{value}`.
    Operation(&'static str),
}

/// The values that make a change unnecessary.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Aim {
    Exactly,
    AtMost,
    AtLeast,
}

/// An entry of the [`catalog`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Entry {
    pub kind: Kind,
    pub owner: Owner,
    /// The key with which `--set` simulates the change.
    pub key: &'static str,
    aim: Aim,
    /// The value that applies unless a rule computes one.
    value: &'static str,
    cost: &'static str,
    /// The harm that the change introduces, even if no rerun shows it.
    risk: Option<&'static str>,
    /// A clause that completes the instruction.
    note: Option<&'static str>,
}

impl Entry {
    #[must_use]
    pub(super) fn has_risk(self) -> bool {
        self.risk.is_some()
    }

    pub fn on(self, target: &Target) -> Change {
        Change { entry: self, target: target.clone(), value: self.value.to_owned() }
    }

    /// Applies the entry to the cluster with a computed value.
    #[must_use]
    pub fn to(self, value: impl std::fmt::Display) -> Change {
        Change { entry: self, target: Target::Cluster, value: value.to_string() }
    }
}

impl From<Entry> for Change {
    fn from(entry: Entry) -> Self {
        entry.on(&Target::Cluster)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Target {
    Cluster,
    Topic(String),
    Producer(String),
    Consumer(String),
    /// The producer with which a consumer's application writes its output.
    Output(String),
    /// A client whose code and settings are unknown.
    External(String),
}

#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Change {
    pub entry: Entry,
    pub target: Target,
    pub value: String,
}

impl Change {
    #[must_use]
    pub fn on(self, target: &Target) -> Self {
        Self { target: target.clone(), ..self }
    }

    /// Returns the upgrade to the first release in which a variant has this value.
    #[must_use]
    pub fn upgrade(variant: &'static str, value: &str) -> Self {
        let cost = match (variant, text::first_release(variant, value)) {
            ("formats-disks", _) => "The server then copies its logs from the other replicas.",
            (_, None) => "The change applies only to the simulation.",
            (_, Some(_)) => catalog::UPGRADE.cost,
        };
        Entry { key: variant, cost, ..catalog::UPGRADE }.to(value)
    }

    /// Returns the upgrades that change a variant of a scenario, starting with the earliest.
    #[must_use]
    pub fn upgrades(scenario: &Scenario, name: &str) -> Vec<Self> {
        let Some(variant) = Variants::ALL.iter().find(|it| it.name == name) else { return vec![] };
        let level = |word| variant.words.iter().position(|it| Some(*it) == word).unwrap_or(0);
        let later = level(scenario.variants.word(name)) + 1..=level(Some(variant.default));
        let words = variant.words.get(later).unwrap_or_default();
        words.iter().map(|word| Self::upgrade(variant.name, word)).collect()
    }

    /// Returns the key and the value with which `--set` simulates the change.
    #[must_use]
    pub fn setting(&self) -> (String, String) {
        let scope = match self.target.clone() {
            Target::Cluster | Target::External(_) => Scope::Cluster,
            Target::Topic(name) => Scope::Topic(name),
            Target::Producer(name) => Scope::Producer(name),
            Target::Consumer(name) => Scope::Consumer(name),
            Target::Output(name) => Scope::Output(name),
        };
        (scope.setting(self.entry.key), self.value.clone())
    }

    fn is_met_by(&self, value: &str) -> bool {
        match (self.entry.aim, number(value).zip(number(&self.value))) {
            (Aim::AtMost, Some((actual, wanted))) => actual <= wanted,
            (Aim::AtLeast, Some((actual, wanted))) => actual >= wanted,
            _ => value == self.value,
        }
    }
}

/// Parses a numeric value, in which -1 means that there is no limit.
fn number(value: &str) -> Option<u64> {
    if value == "-1" { Some(u64::MAX) } else { value.parse().ok() }
}

/// A set of changes that may prevent an incident.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Remedy {
    /// The settings that simulate the changes, in the form that `--set` takes.
    pub settings: Vec<String>,
    /// A sentence that describes the disadvantage of the change.
    pub cost: &'static str,
    /// The number of seeds that have the incident and with which the change was tried. The change
    /// worked with all of them.
    pub seeds: usize,
    /// Whether a part of the harm remains.
    pub only_shortens: bool,
    /// A clause that names the harm for which the remedy swaps the incident.
    pub trade_off: Option<String>,
    /// The checks and rules that the run still fails with the remedy.
    pub still_fails: Vec<&'static str>,
    /// The harm without and with the remedy, if a rerun has measured it.
    pub measurement: Option<Measurement>,
    /// The run's other large harms without and with the remedy, and all that it makes much worse.
    pub effects: Vec<Measurement>,
    /// Whether `effects` shows the trade-off.
    pub(super) has_measured_trade_off: bool,
    /// Whether the search that found the failure passes with the remedy, if it was repeated.
    pub passes_search: Option<bool>,
    /// A sentence that names the `fast` profile, if the remedy undoes one of its values.
    pub(super) profile_note: Option<String>,
    #[doc(hidden)]
    pub changes: Vec<Change>,
}

impl Remedy {
    /// Adapts changes to a scenario. Returns `None` if all of them are already in effect.
    #[doc(hidden)]
    #[must_use]
    pub fn new(scenario: &Scenario, mut changes: Vec<Change>) -> Option<Self> {
        changes.iter_mut().for_each(bounds::clamp);
        changes.retain(|it| current::value(scenario, it).is_none_or(|value| !it.is_met_by(&value)));
        let cost = changes.first()?.entry.cost;
        let needs_all_replicas = |change: &Change| {
            let replicas = catalog::REPLICAS.on(&change.target);
            change.entry == catalog::HIGHER_MIN_ISR
                && !changes.contains(&replicas)
                && current::value(scenario, &replicas).as_ref() == Some(&change.value)
        };
        let outage = changes
            .iter()
            .any(needs_all_replicas)
            .then_some("writes then stop whenever a replica is down, unless you add replicas");
        let retries_unsafely = |change: &Change| {
            change.entry == catalog::REQUEST_TIMEOUT
                && current::value(scenario, &catalog::IDEMPOTENCE.on(&change.target))
                    .is_some_and(|it| it == "false")
        };
        let retries = changes
            .iter()
            .any(retries_unsafely)
            .then_some("without idempotence, the earlier retries can duplicate or reorder records");
        let trade_off =
            changes.iter().find_map(|it| it.entry.risk).or(outage).or(retries).map(str::to_owned);
        let profile_note =
            changes.iter().find_map(|change| current::profile_note(scenario, change));
        let changes = bounds::complete(scenario, changes);
        let settings = changes.iter().map(Change::setting);
        Some(Self {
            settings: settings.map(|(key, value)| format!("{key}={value}")).collect(),
            cost,
            seeds: 0,
            only_shortens: false,
            trade_off,
            still_fails: Vec::new(),
            measurement: None,
            effects: Vec::new(),
            has_measured_trade_off: false,
            passes_search: None,
            profile_note,
            changes,
        })
    }

    /// Returns whether reruns show that the change removes the harm, and makes no other harm much
    /// worse.
    #[must_use]
    pub fn is_fix(&self) -> bool {
        self.seeds > 0
            && !self.only_shortens
            && self.trade_off.is_none()
            && self.passes_search != Some(false)
    }

    /// Returns whether the change worked with several seeds.
    #[must_use]
    pub fn is_confirmed(&self) -> bool {
        self.seeds >= CONFIRMING_SEEDS
    }

    /// Returns the scenario with the changes, or `None` if they make it invalid.
    #[must_use]
    pub fn apply(&self, scenario: &Scenario) -> Option<Scenario> {
        let simulated = self.changes.iter().filter(|it| !matches!(it.target, Target::External(_)));
        scenario.with_settings(&Vec::from_iter(simulated.map(Change::setting))).ok()
    }
}
