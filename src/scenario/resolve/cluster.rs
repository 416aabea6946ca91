//! Resolves `[cluster]`, `[[servers]]` and `[variants]`.

use crate::file::schema::ALL_REPAIRS;
use crate::file::{ClusterTable, ScenarioFile, ServerEntry};
use crate::model::cluster::NEVER;
use crate::model::types::{Cluster, ServerSpec};
use crate::problem::{At, Checked, key};
use crate::resolve::config::configure;
use crate::resolve::scope::NamesInScope;
use tribunal_model::config::{
    BrokerConfig, ConfigError, Owner, Profile, Release, Synonym, TopicConfig, Variants,
};
use tribunal_model::event::counted;
use tribunal_model::ids::{BrokerId, BrokerSet, ProcessId};
use tribunal_model::internal::{Repair, Repairs};
use tribunal_model::time::Instant;

const DEFAULTS_ARE_VALID: &str = "a test verifies that every release default is valid";

/// Resolves `[cluster]`. Also returns the configuration keys that have no effect in the simulator.
pub(crate) fn cluster(
    table: At<'_, ClusterTable>,
    profile: Profile,
) -> Checked<(Cluster, Vec<String>)> {
    let brokers = table.brokers;
    let voters = table.controllers.unwrap_or(1);
    let standbys = table.standby_controllers.unwrap_or(0);
    let is_combined = table.combined.unwrap_or(false);
    if let Some(item) = key!(table.controllers?).filter(|_| is_combined && voters > brokers) {
        let error = item.error(format!(
            "{voters} combined controllers require {voters} brokers, but the cluster has only \
             {brokers}"
        ));
        return Err(error.help("with `combined = true`, the first brokers act as the voters"));
    }
    // Voters in combined mode are brokers, so they use the brokers' racks.
    let dedicated = standbys + if is_combined { 0 } else { voters };
    let release = table.kafka.map(|release| release.0);
    // Kafka differs: the simulator disables `auto.create.topics.enable` by default. The scenario
    // parser can then reject a misspelled topic name, which the brokers would otherwise create as a
    // new topic.
    let mut config = BrokerConfig { auto_create_topics: false, ..BrokerConfig::of(profile) };
    let mut topic_defaults = TopicConfig::of(profile);
    if let Some(release) = release {
        release
            .defaults(Owner::Broker, profile)
            .for_each(|(key, value)| config.set(key, value).expect(DEFAULTS_ARE_VALID));
        release
            .defaults(Owner::Topic, profile)
            .for_each(|(key, value)| topic_defaults.set(key, value).expect(DEFAULTS_ARE_VALID));
    }
    let configured = configure(
        Owner::Broker,
        key!(table.config),
        |key, value| config.set(key, value),
        |synonym, value| topic_defaults.set(synonym.topic, value),
    )?;
    config.check().map_err(|error| configured.reject(table.location, &error))?;
    config.first_producer_epoch = table.first_producer_epoch.unwrap_or(0);
    let spares = table.spare_brokers.unwrap_or(0);
    if brokers + spares > BrokerSet::MAX {
        let most = BrokerSet::MAX - brokers;
        let message =
            format!("`spare-brokers` must be an integer from 0 to {most}, not the number {spares}");
        return Err(key!(table.spare_brokers).error(message));
    }
    let brokers = brokers + spares;
    let ids = broker_ids(table, brokers)?;
    let has_default_ids = ids.iter().map(|id| id.0).eq(1..=brokers);
    let starts =
        (0..brokers).map(|index| if index < brokers - spares { Instant::ZERO } else { NEVER });
    let listed =
        ids.into_iter().zip(starts).filter(|(_, start)| *start == NEVER || !has_default_ids);
    let servers = listed
        .map(|(id, start)| ServerSpec {
            process: ProcessId::Broker(id),
            start,
            config: config.clone(),
        })
        .collect();
    let mut distinct_racks = Vec::new();
    for rack in &table.racks {
        if !distinct_racks.contains(rack) {
            distinct_racks.push(rack.clone());
        }
    }
    let cluster = Cluster {
        brokers,
        voters,
        standbys,
        is_combined,
        racks: racks(key!(table.racks), brokers, "broker")?,
        controller_racks: match key!(table.controller_racks?) {
            Some(listed) => racks(listed, dedicated, "controller")?,
            None => spread(&distinct_racks, dedicated),
        },
        release,
        servers,
        config,
        topic_defaults,
    };
    Ok((cluster, configured.ignored_keys))
}

/// Parses `broker-ids` or `first-broker-id`. `count` includes the spare brokers.
fn broker_ids(table: At<'_, ClusterTable>, count: u16) -> Checked<Vec<BrokerId>> {
    let (item, ids): (_, Vec<u16>) = match (key!(table.first_broker_id?), key!(table.broker_ids?)) {
        (None, None) => return Ok((1..=count).map(BrokerId).collect()),
        (Some(_), Some(ids)) => {
            return Err(ids.error("`first-broker-id` and `broker-ids` are mutually exclusive"));
        }
        (Some(first), None) => (first.location, (*first..).take(usize::from(count)).collect()),
        (None, Some(ids)) => (ids.location, ids.to_vec()),
    };
    if ids.len() != usize::from(count) {
        let error = format!(
            "`broker-ids` has {}, but the cluster has {}",
            counted(ids.len(), "ID"),
            counted(count, "broker")
        );
        return Err(item
            .error(error)
            .help("list exactly one ID for each broker, including spare brokers"));
    }
    if !ids.is_sorted_by(|previous, next| previous < next) {
        return Err(item.error("the broker IDs must be distinct and in ascending order"));
    }
    let ids: Vec<BrokerId> = ids.into_iter().map(BrokerId).collect();
    match (ids.first(), ids.last()) {
        (Some(lowest), Some(highest)) if !BrokerSet::can_span(*lowest, *highest) => {
            let (window, max) = (BrokerSet::WINDOW, BrokerId::MAX);
            let error = item.error(format!(
                "the broker IDs from {} to {} cannot be simulated",
                lowest.0, highest.0
            ));
            Err(error.help(format!(
                "the IDs must be at most {max}, and they must lie within {window} consecutive \
                 numbers"
            )))
        }
        _ => Ok(ids),
    }
}

/// Returns the rack of each of `count` servers, or an empty list if no rack is listed.
fn racks(listed: At<'_, Vec<String>>, count: u16, description: &str) -> Checked<Vec<String>> {
    let is_legal = |ch: char| ch.is_ascii_alphanumeric() || matches!(ch, '_' | '-' | '.');
    if let Some(name) = listed.items().find(|name| name.is_empty() || !name.chars().all(is_legal)) {
        let error = name.error(format!("`{}` is not a valid rack name", name.value));
        return Err(error.help("use only letters, digits, `_`, `-` and `.`"));
    }
    if listed.len() <= usize::from(count) {
        return Ok(spread(&listed, count));
    }
    let error = listed.error(format!(
        "`{}` has {}, but the cluster has {}",
        listed.key(),
        counted(listed.len(), "rack"),
        counted(count, description)
    ));
    Err(error.help(format!("list at most one rack for each {description}")))
}

fn spread(racks: &[String], servers: u16) -> Vec<String> {
    racks.iter().cycle().take(usize::from(servers)).cloned().collect()
}

pub(crate) fn servers(
    entries: At<'_, Vec<ServerEntry>>,
    cluster: &Cluster,
    scope: &NamesInScope,
    ignored_keys: &mut Vec<String>,
) -> Checked<Vec<ServerSpec>> {
    let mut servers: Vec<ServerSpec> = Vec::new();
    for table in entries.items() {
        let item = key!(table.id);
        let process = scope.process(&item)?;
        if matches!(process, ProcessId::Client(_)) {
            return Err(item.error(format!("`{}` is not a server", item.as_str())));
        }
        if servers.iter().any(|server| server.process == process) {
            return Err(item.error(format!("`{}` is listed twice", item.as_str())));
        }
        if table.kafka.is_none() && table.start.is_none() && table.config.is_empty() {
            return Err(table.error("a [[servers]] entry requires `start`, `config` or `kafka`"));
        }
        let spare = cluster.spec_of(process).filter(|spec| spec.start == NEVER);
        if let Some(item) = key!(table.start?).filter(|_| spare.is_some()) {
            return Err(item
                .error(format!("{process} is a spare broker, so it has no start time"))
                .help("start it with a `restart` fault"));
        }
        let start = match spare {
            Some(spare) => spare.start,
            None => scope.start_or_zero(key!(table.start?))?,
        };
        let mut config = cluster.config.clone();
        let set_default = |_: &'static Synonym, value: &str| {
            let reason =
                "topic defaults are shared by all servers, so set this key in [cluster]".to_owned();
            Err(ConfigError::BadValue { key: "config", value: value.to_owned(), why: reason })
        };
        let configured = configure(
            Owner::Broker,
            key!(table.config),
            |key, value| config.set(key, value),
            set_default,
        )?;
        config.check().map_err(|error| configured.reject(table.location, &error))?;
        ignored_keys
            .extend(configured.ignored_keys.iter().map(|key| format!("{}.{key}", item.as_str())));
        // All sockets of `serve` share one limit.
        if config.socket_request_max_bytes != cluster.config.socket_request_max_bytes {
            ignored_keys.push(format!("{}.socket.request.max.bytes", item.as_str()));
        }
        servers.push(ServerSpec { process, start, config });
    }
    let unlisted = cluster
        .servers
        .iter()
        .filter(|spec| servers.iter().all(|server| server.process != spec.process));
    // `[[users]]` adds an authorizer to the cluster's configuration after these entries were
    // created.
    let unlisted: Vec<_> =
        unlisted.map(|spec| ServerSpec { config: cluster.config.clone(), ..*spec }).collect();
    servers.extend(unlisted);
    Ok(servers)
}

/// Returns the behavior variants in effect. `[variants]` overrides the defaults of the release.
pub(crate) fn variants(file: &ScenarioFile, release: Option<Release>) -> Variants {
    let mut variants = release.map_or_else(Variants::default, Release::variants);
    // This repair is older than the table of rules.
    if is_on(file, ALL_REPAIRS) == Some(true) {
        variants.cleaner_keeps_epochs = tribunal_model::config::Switch::On;
    }
    for variant in Variants::ALL {
        if let Some(word) = file.variants.get(variant.name) {
            variants.set(variant.name, word).expect("the schema lists the words of each variant");
        }
    }
    variants
}

/// Returns the repairs that `[variants]` turns on.
pub(crate) fn repairs(file: &ScenarioFile) -> Repairs {
    let are_all_on = is_on(file, ALL_REPAIRS).unwrap_or(false);
    let mut repairs = Repairs::default();
    for &repair in Repair::ALL {
        repairs = repairs.with(repair, is_on(file, repair.name()).unwrap_or(are_all_on));
    }
    repairs
}

fn is_on(file: &ScenarioFile, name: &str) -> Option<bool> {
    file.variants.get(name).map(|word| word == "on")
}
