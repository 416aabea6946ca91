//! Parses `[cluster]`, `[[servers]]` and `[variants]`.

use crate::changes::overlay::TableOverlay;
use crate::changes::settings::{Settings, configure};
use crate::error::ParseResult;
use crate::format::document::{KeyItem, ValidatedTable};
use crate::format::tables::{ALL_REPAIRS, CLUSTER, SERVER, VARIANTS};
use crate::model::types::{Cluster, ServerSpec};
use crate::parser::consumers::CONSUMER_PROTOCOL;
use crate::parser::releases::release;
use crate::parser::scope::NamesInScope;
use tribunal_model::config::{
    BrokerConfig, ConfigError, Owner, Profile, Release, Synonym, TopicConfig, Variants,
};
use tribunal_model::event::counted;
use tribunal_model::ids::{BrokerId, BrokerSet, ProcessId};
use tribunal_model::internal::{Repair, Repairs};
use tribunal_model::time::Instant;

const DEFAULTS_ARE_VALID: &str = "a test verifies that every release default is valid";

/// The start time of a spare broker, which only a fault can start.
const NEVER: Instant = Instant(u64::MAX);

impl Cluster {
    /// Returns the lowest broker ID.
    #[must_use]
    pub fn first_broker(&self) -> BrokerId {
        self.broker_ids().next().unwrap_or(BrokerId(1))
    }

    /// Returns the IDs of all brokers in ascending order. Spare brokers are included and come last.
    pub fn broker_ids(&self) -> impl Iterator<Item = BrokerId> + use<> {
        // Unless the IDs are 1, 2 and so on, every broker has an entry in `servers`. `Cluster` has
        // no field for the IDs, because a new field would break code that constructs a `Cluster`.
        let listed = self.servers.iter().filter_map(|spec| {
            if let ProcessId::Broker(id) = spec.process { Some(id) } else { None }
        });
        let mut ids: Vec<BrokerId> = listed.collect();
        ids.sort_unstable();
        if ids.len() != usize::from(self.brokers) {
            let first = if ids.first() == Some(&BrokerId(0)) { 0 } else { 1 };
            ids = (first..).take(usize::from(self.brokers)).map(BrokerId).collect();
        }
        ids.into_iter()
    }

    /// Returns the IDs of the brokers that are not spare brokers, in ascending order.
    pub fn initial_broker_ids(&self) -> impl Iterator<Item = BrokerId> + use<> {
        self.broker_ids().take(usize::from(self.initial_brokers()))
    }

    /// Returns the number of brokers that are not spare brokers. Clients use these brokers as their
    /// bootstrap servers.
    #[must_use]
    pub fn initial_brokers(&self) -> u16 {
        self.brokers.saturating_sub(
            self.servers.iter().map(|server| u16::from(server.start == NEVER)).sum(),
        )
    }

    /// Returns the voters of the metadata quorum at the start of the run.
    #[must_use]
    pub fn voters(&self) -> Vec<ProcessId> {
        if self.is_combined {
            self.broker_ids().take(usize::from(self.voters)).map(ProcessId::Broker).collect()
        } else {
            (1..=self.voters).map(ProcessId::Controller).collect()
        }
    }

    /// Returns the servers that have the controller role, listing voters before standbys.
    #[must_use]
    pub fn controllers(&self) -> Vec<ProcessId> {
        let first = if self.is_combined { 1 } else { self.voters + 1 };
        let standbys = (first..first + self.standbys).map(ProcessId::Controller);
        self.voters().into_iter().chain(standbys).collect()
    }

    /// Returns the brokers, followed by the dedicated controllers.
    pub fn servers(&self) -> impl Iterator<Item = ProcessId> {
        let brokers = self.broker_ids().map(ProcessId::Broker);
        brokers.chain(
            self.controllers()
                .into_iter()
                .filter(|process| matches!(process, ProcessId::Controller(_))),
        )
    }

    #[must_use]
    pub fn rack_of(&self, server: ProcessId) -> Option<&str> {
        let (racks, index) = match server {
            ProcessId::Broker(broker) => {
                (&self.racks, self.broker_ids().position(|other| other == broker)?)
            }
            ProcessId::Controller(number) => {
                (&self.controller_racks, usize::from(number.checked_sub(1)?))
            }
            ProcessId::World | ProcessId::Client(_) => return None,
        };
        racks.get(index).map(String::as_str)
    }

    /// Returns the names of all racks, sorted and without duplicates.
    #[must_use]
    pub fn all_racks(&self) -> Vec<String> {
        let mut racks: Vec<String> =
            self.racks.iter().chain(&self.controller_racks).cloned().collect();
        racks.sort();
        racks.dedup();
        racks
    }

    /// Returns whether the cluster's Kafka release supports `group.protocol=consumer` (KIP-848).
    #[doc(hidden)]
    pub fn has_consumer_protocol(&self) -> bool {
        self.release
            .zip(Release::from_name(CONSUMER_PROTOCOL))
            .is_none_or(|(release, first)| release >= first)
    }

    /// Returns a server's entry in [`Cluster::servers`], if it has one.
    #[must_use]
    pub fn spec_of(&self, server: ProcessId) -> Option<&ServerSpec> {
        self.servers.iter().find(|spec| spec.process == server)
    }
}

/// Parses `[cluster]`. Also returns the configuration keys that have no effect in the simulator.
pub(crate) fn cluster(
    root: &ValidatedTable<'_>,
    profile: Profile,
    settings: &Settings<'_>,
) -> ParseResult<(Cluster, Vec<String>)> {
    let table = root.required("cluster").table(&CLUSTER)?;
    let brokers: u16 = table.required("brokers").number(1, i64::from(BrokerSet::MAX))?;
    let voters: u16 = table.get_or("controllers", 1, |item| item.number(1, i64::from(u16::MAX)))?;
    let standbys: u16 =
        table.get_or("standby-controllers", 0, |item| item.number(0, i64::from(u16::MAX)))?;
    let is_combined = table.get_or("combined", false, KeyItem::boolean)?;
    if let Some(item) = table.get("controllers").filter(|_| is_combined && voters > brokers) {
        let error = item.error(format!(
            "{voters} combined controllers require {voters} brokers, but the cluster has only \
             {brokers}"
        ));
        return Err(error.help("with `combined = true`, the first brokers act as the voters"));
    }
    // Voters in combined mode are brokers, so they use the brokers' racks.
    let dedicated = standbys + if is_combined { 0 } else { voters };
    let release = TableOverlay::new(&CLUSTER, Some(&table), "", &settings.release())?
        .get("kafka", release)?;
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
        table.get("config").as_ref(),
        settings.for_owner(Owner::Broker, ""),
        |key, value| config.set(key, value),
        |synonym, value| topic_defaults.set(synonym.topic, value),
    )?;
    config.check().map_err(|error| configured.reject(Some(&table), &error))?;
    config.first_producer_epoch =
        table.get_or("first-producer-epoch", 0, |item| item.number(0, i64::from(i16::MAX - 1)))?;
    let spares: u16 = table
        .get_or("spare-brokers", 0, |item| item.number(0, i64::from(BrokerSet::MAX - brokers)))?;
    let brokers = brokers + spares;
    let ids = broker_ids(&table, brokers)?;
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
    let cluster = Cluster {
        brokers,
        voters,
        standbys,
        is_combined,
        racks: racks(&table, "racks", brokers, "broker")?,
        controller_racks: racks(&table, "controller-racks", dedicated, "controller")?,
        release,
        servers,
        config,
        topic_defaults,
    };
    table.assert_all_read();
    Ok((cluster, configured.ignored_keys))
}

/// Parses `broker-ids` or `first-broker-id`. `count` includes the spare brokers.
fn broker_ids(table: &ValidatedTable<'_>, count: u16) -> ParseResult<Vec<BrokerId>> {
    let id = |item: &KeyItem<'_>| item.number(0, i64::from(BrokerId::MAX));
    let (item, ids): (_, Vec<u16>) = match (table.get("first-broker-id"), table.get("broker-ids")) {
        (None, None) => return Ok((1..=count).map(BrokerId).collect()),
        (Some(_), Some(item)) => {
            return Err(item.error("`first-broker-id` and `broker-ids` are mutually exclusive"));
        }
        (Some(item), None) => (item.clone(), (id(&item)?..).take(usize::from(count)).collect()),
        (None, Some(item)) => {
            (item.clone(), item.items()?.iter().map(id).collect::<ParseResult<_>>()?)
        }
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

fn racks(
    table: &ValidatedTable<'_>,
    key: &str,
    count: u16,
    description: &str,
) -> ParseResult<Vec<String>> {
    let Some(item) = table.get(key) else { return Ok(Vec::new()) };
    let mut racks = Vec::new();
    for member in item.items()? {
        let name = member.text()?;
        let is_legal = |ch: char| ch.is_ascii_alphanumeric() || matches!(ch, '_' | '-' | '.');
        if name.is_empty() || !name.chars().all(is_legal) {
            return Err(member
                .error(format!("`{name}` is not a valid rack name"))
                .help("use only letters, digits, `_`, `-` and `.`"));
        }
        racks.push(name.to_owned());
    }
    if racks.len() == usize::from(count) {
        return Ok(racks);
    }
    let error = format!(
        "`{key}` has {}, but the cluster has {}",
        counted(racks.len(), "rack"),
        counted(count, description)
    );
    Err(item.error(error).help(format!("list exactly one rack for each {description}")))
}

pub(crate) fn servers(
    root: &ValidatedTable<'_>,
    cluster: &Cluster,
    scope: &NamesInScope,
    ignored_keys: &mut Vec<String>,
) -> ParseResult<Vec<ServerSpec>> {
    let mut servers: Vec<ServerSpec> = Vec::new();
    for table in root.tables("servers", &SERVER)? {
        let item = table.required("id");
        let process = scope.process(&item)?;
        if matches!(process, ProcessId::Client(_)) {
            return Err(item.error(format!("`{}` is not a server", item.raw_text())));
        }
        if servers.iter().any(|server| server.process == process) {
            return Err(item.error(format!("`{}` is listed twice", item.raw_text())));
        }
        // The `releases` module parses the `kafka` key.
        if table.get("kafka").is_none() && !table.has("start") && !table.has("config") {
            return Err(table.error("a [[servers]] entry requires `start`, `config` or `kafka`"));
        }
        let spare = cluster.spec_of(process).filter(|spec| spec.start == NEVER);
        if let Some(item) = table.get("start").filter(|_| spare.is_some()) {
            return Err(item
                .error(format!("{process} is a spare broker, so it has no start time"))
                .help("start it with a `restart` fault"));
        }
        let start =
            table.get_or("start", spare.map_or(Instant::ZERO, |spare| spare.start), |item| {
                scope.start_time(item)
            })?;
        // The cluster's configuration already includes `--set`. A server's own keys override both
        // `--set` and [cluster].
        let mut config = cluster.config.clone();
        let config_item = table.get("config");
        let set_default = |_: &'static Synonym, value: &str| {
            let reason =
                "topic defaults are shared by all servers, so set this key in [cluster]".to_owned();
            Err(ConfigError::BadValue { key: "config", value: value.to_owned(), why: reason })
        };
        let configured = configure(
            Owner::Broker,
            config_item.as_ref(),
            Vec::new(),
            |key, value| config.set(key, value),
            set_default,
        )?;
        config.check().map_err(|error| configured.reject(Some(&table), &error))?;
        ignored_keys
            .extend(configured.ignored_keys.iter().map(|key| format!("{}.{key}", item.raw_text())));
        // All sockets of `serve` share one limit.
        if config.socket_request_max_bytes != cluster.config.socket_request_max_bytes {
            ignored_keys.push(format!("{}.socket.request.max.bytes", item.raw_text()));
        }
        table.assert_all_read();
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

/// Returns the behavior variants in effect. The `--set` options override `[variants]`, which
/// overrides the defaults of the Kafka release.
pub(crate) fn variants(
    root: &ValidatedTable<'_>,
    release: Option<Release>,
    settings: &Settings<'_>,
) -> ParseResult<Variants> {
    let mut variants = release.map_or_else(Variants::default, Release::variants);
    // This repair is older than the table of rules.
    if switch(root, settings, ALL_REPAIRS)? == Some(true) {
        variants.cleaner_keeps_epochs = tribunal_model::config::Switch::On;
    }
    if let Some(item) = root.get("variants") {
        let table = item.table(&VARIANTS)?;
        for variant in Variants::ALL {
            if let Some(item) = table.get(variant.name) {
                variants.set(variant.name, item.text()?).map_err(|reason| item.error(reason))?;
            }
        }
    }
    for variant in Variants::ALL {
        if let Some(setting) = settings.variant(variant.name) {
            let invalid_value = |reason| {
                setting.value_error(format!(
                    "`{}` cannot be `{}`: {reason}",
                    variant.name, setting.value
                ))
            };
            variants.set(variant.name, &setting.value).map_err(invalid_value)?;
        }
    }
    Ok(variants)
}

/// Returns the repairs that are turned on, in `[variants]` or in a `--set` option.
pub(crate) fn repairs(root: &ValidatedTable<'_>, settings: &Settings<'_>) -> ParseResult<Repairs> {
    let are_all_on = switch(root, settings, ALL_REPAIRS)?.unwrap_or(false);
    let mut repairs = Repairs::default();
    for &repair in Repair::ALL {
        repairs =
            repairs.with(repair, switch(root, settings, repair.name())?.unwrap_or(are_all_on));
    }
    Ok(repairs)
}

/// Returns whether a repair is on, if a `--set` option or else `[variants]` sets it.
fn switch(
    root: &ValidatedTable<'_>,
    settings: &Settings<'_>,
    name: &str,
) -> ParseResult<Option<bool>> {
    let is_on = |word: &str| match word {
        "on" | "off" => Ok(word == "on"),
        _ => Err(format!("`{name}` cannot be `{word}`: expected `off` or `on`")),
    };
    let mut value = None;
    if let Some(variants) = root.get("variants")
        && let Some(item) = variants.table(&VARIANTS)?.get(name)
    {
        value = Some(is_on(item.text()?).map_err(|why| item.error(why))?);
    }
    if let Some(setting) = settings.variant(name) {
        value = Some(is_on(&setting.value).map_err(|why| setting.value_error(why))?);
    }
    Ok(value)
}
