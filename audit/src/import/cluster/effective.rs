//! Computes the settings that take effect in a cluster.
//!
//! A broker's dynamic value overrides the cluster's dynamic default, which overrides the static
//! value. In KRaft mode, the active controller elects leaders, fences brokers and creates topics,
//! so it reads those settings from its own file and the brokers' values have no effect. With
//! eligible leader replicas (ELR, KIP-966), the controller also publishes its `min.insync.replicas`
//! as the cluster's dynamic default. Any controller can become active and any broker can lead a
//! partition, so the weakest of several values counts.

use tribunal_console::problem::Problem;
use tribunal_core::config::{Owner, Release};
use tribunal_core::sorted::{SortedMap, SortedSet};

use super::{DEFAULT_FACTOR, MIN_ISR};
use crate::import::inventory::{Entry, Inventory, Location};
use crate::import::notes::Notes;
use crate::import::servers::{Nodes, is_controller_key};
use crate::import::settings::weakest::{default_value, risk, weakest};
use crate::import::settings::{self, Setting, Settings};

/// The first release that enables ELR in a new cluster.
const ELR_RELEASE: Release = Release { major: 4, minor: 1 };
/// The first release in which a broker without a `default.replication.factor` leaves the choice to
/// the controller (KAFKA-19655).
const CONTROLLER_DEFAULTS_RELEASE: Release = Release { major: 4, minor: 3 };

/// The dynamic settings of each broker. The key `None` holds the defaults of the cluster.
pub(super) type Dynamic = SortedMap<Option<u32>, Settings>;

#[derive(Debug)]
pub(super) struct Effective {
    pub shared: Settings,
    /// The replication factor of automatically created topics, if the brokers choose it.
    pub auto_creation_factor: Option<Setting>,
    /// The brokers' values that are safer than the defaults of the controllers, whose files are
    /// missing.
    pub unconfirmed: Settings,
}

pub(super) fn dynamic_settings(
    inventory: &Inventory,
    notes: &mut Notes,
) -> Result<Dynamic, Problem> {
    let mut dynamic = Dynamic::new();
    for (id, config) in &inventory.dynamic {
        settings::merge(
            dynamic.entry(*id).or_default(),
            settings::accept(Owner::Broker, config, notes)?,
            "the same brokers",
        )?;
    }
    Ok(dynamic)
}

/// Returns the settings of the whole cluster, and leaves each broker with only its individual
/// settings.
pub(super) fn resolve(
    nodes: &mut Nodes,
    dynamic: &Dynamic,
    release: Release,
    notes: &mut Notes,
) -> Result<Effective, Problem> {
    let minimums: Vec<_> = nodes
        .brokers
        .values()
        .filter(|broker| broker.is_described)
        .map(|broker| broker.settings.get(MIN_ISR))
        .collect();
    let is_uniform =
        minimums.iter().map(|setting| risk(MIN_ISR, *setting)).collect::<SortedSet<_>>().len() < 2;
    let differing_minimum = minimums
        .into_iter()
        .flatten()
        .next()
        .filter(|_| !is_uniform)
        .map(|setting| setting.entry.location.clone());
    let mut shared = broker_settings(nodes, dynamic, notes)?;
    let mut auto_creation_factor = None;
    let mut unconfirmed = Settings::new();
    // With ELR, Kafka rejects a dynamic minimum ISR for one broker. A value that the tools print is
    // therefore in effect.
    let controllers_set_min_isr =
        release >= ELR_RELEASE && !dynamic.values().any(|values| values.contains_key(MIN_ISR));
    if release >= ELR_RELEASE {
        notes.assume(
            "Eligible leader replicas are enabled, as in every cluster that was created with Kafka \
             4.1 or later. If an upgraded cluster lacks them, add `elr = \"off\"` to the \
             scenario's `[variants]`.",
        );
    }
    let controllers_decide = |name: &str| {
        let is_dynamic = dynamic.get(&None).is_some_and(|defaults| defaults.contains_key(name));
        is_controller_key(name) && !is_dynamic && (name != MIN_ISR || controllers_set_min_isr)
    };
    if !nodes.controller_settings.is_empty() {
        if nodes.brokers.values().any(|broker| broker.is_described) {
            auto_creation_factor = brokers_factor(&shared, release);
        }
        let controllers: Vec<&Settings> = nodes.controller_settings.iter().collect();
        let mut decided = common_settings(&controllers, "controllers", notes)?;
        decided.retain(|name, _| controllers_decide(name));
        if let Some(location) = &differing_minimum
            && controllers_set_min_isr
            && risk(MIN_ISR, shared.get(MIN_ISR)) != risk(MIN_ISR, decided.get(MIN_ISR))
        {
            let reason = "The brokers differ in this setting. The controllers override it only \
                          with eligible leader replicas, which an upgraded cluster may lack. Give \
                          all brokers the same value.";
            notes.add_gap(location, MIN_ISR, reason);
        }
        for (name, setting) in &shared {
            let is_auto_creation = *name == DEFAULT_FACTOR && auto_creation_factor.is_some();
            if controllers_decide(name)
                && !is_auto_creation
                && risk(name, Some(setting)) != risk(name, decided.get(name))
            {
                notes.assume(format!(
                    "{}: the controllers' value of `{name}` applies instead of this one.",
                    setting.entry.location
                ));
                notes.add_source(*name, &Location::outside_files("the controllers' default"));
            }
        }
        shared.retain(|name, _| !controllers_decide(name));
        shared.extend(decided);
    } else if nodes.has_broker_only_node {
        notes.assume(
            "No file describes a controller, so the controllers have the same settings as the \
             brokers.",
        );
        unconfirmed = shared.clone();
        unconfirmed.retain(|name, setting| {
            controllers_decide(name) && risk(name, Some(setting)) < risk(name, None)
        });
    }
    Ok(Effective { shared, auto_creation_factor, unconfirmed })
}

/// Returns the replication factor that the brokers request for automatically created topics.
fn brokers_factor(shared: &Settings, release: Release) -> Option<Setting> {
    if shared.get("auto.create.topics.enable").is_some_and(|setting| setting.canonical == "false") {
        return None;
    }
    let default = Setting::new(Entry::new(
        DEFAULT_FACTOR,
        "1",
        Location::outside_files("the brokers' default"),
    ));
    shared
        .get(DEFAULT_FACTOR)
        .cloned()
        .or((release < CONTROLLER_DEFAULTS_RELEASE).then_some(default))
}

/// Applies the dynamic configuration, and moves the common settings from the brokers to the result.
fn broker_settings(
    nodes: &mut Nodes,
    dynamic: &Dynamic,
    notes: &mut Notes,
) -> Result<Settings, Problem> {
    let cluster_defaults = dynamic.get(&None).cloned().unwrap_or_default();
    let mut files = Vec::new();
    for broker in nodes.brokers.values_mut().filter(|broker| broker.is_described) {
        broker.settings.extend(cluster_defaults.clone());
        files.push(&broker.settings);
    }
    let has_files = !files.is_empty();
    let inherited = if has_files {
        common_settings(&files, "brokers", &mut Notes::default())?
    } else {
        cluster_defaults
    };
    let mut known = Vec::new();
    for (id, broker) in &mut nodes.brokers {
        let overrides = dynamic.get(&Some(*id));
        if !has_files && overrides.is_none() {
            continue;
        }
        if !broker.is_described {
            broker.settings = inherited.clone();
        }
        broker.is_described |= overrides.is_some_and(|overrides| !overrides.is_empty());
        broker.settings.extend(overrides.cloned().unwrap_or_default());
        if let Some(rack) = broker.settings.remove("broker.rack") {
            broker.rack = Some(rack.entry);
        }
        // Kafka uses the scheduler's interval if `log.flush.interval.ms` is not set
        // (`KafkaConfig.logFlushIntervalMs`).
        if let Some(scheduler) = broker.settings.get("log.flush.scheduler.interval.ms") {
            let interval = Setting::new(scheduler.entry.with_key("log.flush.interval.ms"));
            broker.settings.entry("flush.ms").or_insert(interval);
        }
        known.push(&broker.settings);
    }
    let shared =
        if known.is_empty() { inherited } else { common_settings(&known, "brokers", notes)? };
    for broker in nodes.brokers.values_mut() {
        broker.settings.retain(|name, _| !shared.contains_key(name) && !is_cluster_wide(name));
    }
    Ok(shared)
}

/// Returns whether a scenario has a single value of this setting for all servers.
fn is_cluster_wide(name: &str) -> bool {
    let is_topic_default = Owner::Topic.keys().iter().any(|key| key.name == name);
    is_topic_default
        || is_controller_key(name)
        || name.ends_with(".replication.factor")
        || name.ends_with(".min.isr")
}

/// Returns the settings that all servers agree on, and the weakest value of every other
/// cluster-wide setting.
fn common_settings(
    servers: &[&Settings],
    role: &str,
    notes: &mut Notes,
) -> Result<Settings, Problem> {
    let names: SortedSet<&'static str> =
        servers.iter().flat_map(|server| server.keys().copied()).collect();
    let mut common = Settings::new();
    for name in names {
        let values: Vec<Option<&Setting>> = servers.iter().map(|server| server.get(name)).collect();
        let Some(first) = values.iter().copied().flatten().next() else { continue };
        let other = values.iter().flatten().find(|setting| setting.canonical != first.canonical);
        if other.is_none() && values.iter().all(Option::is_some) {
            common.insert(name, first.clone());
        } else if is_cluster_wide(name) {
            if let Some(other) = other.filter(|_| risk(name, Some(first)).is_none()) {
                return Err(settings::conflict_error(&first.entry, &other.entry, "one broker"));
            }
            let chosen = weakest(name, &values);
            let value = chosen.map_or(default_value(name), |setting| &setting.canonical);
            let location = &chosen.unwrap_or(first).entry.location;
            notes.assume(format!(
                "{location}: the {role} differ in `{name}`, so the weakest value counts, which is \
                 {value}."
            ));
            common.extend(chosen.map(|setting| (name, setting.clone())));
        }
    }
    Ok(common)
}
