//! Parses `[cluster]`, `[[servers]]` and `[variants]`.

use crate::changes::overlay::TableOverlay;
use crate::changes::settings::{Settings, configure};
use crate::error::Read;
use crate::format::document::{KeyItem, ReadTable};
use crate::format::tables::{CLUSTER, SERVER, VARIANTS};
use crate::parts::model::{Cluster, ServerSpec};
use crate::reader::consumers::CONSUMER_PROTOCOL;
use crate::reader::releases::release;
use crate::reader::scope::NamesInScope;
use tribunal_model::config::{BrokerConfig, ConfigError, Owner, Profile, Release, Synonym, TopicConfig, Variants};
use tribunal_model::event::counted;
use tribunal_model::ids::{BrokerId, BrokerSet, ProcessId};
use tribunal_model::time::Instant;

const TESTED: &str = "a test verifies that every release default is valid";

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
        // Unless the IDs are 1, 2 and so on, every broker has an entry in `servers`. `Cluster` has no field for the IDs, because a
        // new field would break code that constructs a `Cluster`.
        let listed = self.servers.iter().filter_map(|spec| if let ProcessId::Broker(id) = spec.process { Some(id) } else { None });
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

    /// Returns the number of brokers that are not spare brokers. Clients use these brokers as their bootstrap servers.
    #[must_use]
    pub fn initial_brokers(&self) -> u16 {
        self.brokers.saturating_sub(self.servers.iter().map(|server| u16::from(server.start == NEVER)).sum())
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
        brokers.chain(self.controllers().into_iter().filter(|process| matches!(process, ProcessId::Controller(_))))
    }

    #[must_use]
    pub fn rack_of(&self, server: ProcessId) -> Option<&str> {
        let (racks, index) = match server {
            ProcessId::Broker(broker) => (&self.racks, self.broker_ids().position(|other| other == broker)?),
            ProcessId::Controller(number) => (&self.controller_racks, usize::from(number.checked_sub(1)?)),
            ProcessId::World | ProcessId::Client(_) => return None,
        };
        racks.get(index).map(String::as_str)
    }

    /// Returns the names of all racks, sorted and without duplicates.
    #[must_use]
    pub fn all_racks(&self) -> Vec<String> {
        let mut racks: Vec<String> = self.racks.iter().chain(&self.controller_racks).cloned().collect();
        racks.sort();
        racks.dedup();
        racks
    }

    /// Returns whether the cluster's Kafka release supports `group.protocol=consumer` (KIP-848).
    #[doc(hidden)]
    pub fn has_consumer_protocol(&self) -> bool {
        self.release.zip(Release::named(CONSUMER_PROTOCOL)).is_none_or(|(release, first)| release >= first)
    }

    /// Returns a server's entry in [`Cluster::servers`], if it has one.
    #[must_use]
    pub fn spec_of(&self, server: ProcessId) -> Option<&ServerSpec> {
        self.servers.iter().find(|spec| spec.process == server)
    }
}

/// Parses `[cluster]`. Also returns the configuration keys that have no effect in the simulator.
pub(crate) fn cluster(root: &ReadTable<'_>, profile: Profile, settings: &Settings<'_>) -> Read<(Cluster, Vec<String>)> {
    let table = root.need("cluster").table(&CLUSTER)?;
    let brokers: u16 = table.need("brokers").number(1, i64::from(BrokerSet::MAX))?;
    let voters: u16 = table.or("controllers", 1, |item| item.number(1, i64::from(u16::MAX)))?;
    let standbys: u16 = table.or("standby-controllers", 0, |item| item.number(0, i64::from(u16::MAX)))?;
    let is_combined = table.or("combined", false, KeyItem::truth)?;
    if let Some(item) = table.get("controllers").filter(|_| is_combined && voters > brokers) {
        let wrong = item.bad(format!("{voters} combined controllers require {voters} brokers, but the cluster has only {brokers}"));
        return Err(wrong.help("with `combined = true`, the first brokers act as the voters"));
    }
    // Voters in combined mode are brokers, so they use the brokers' racks.
    let alone = standbys + if is_combined { 0 } else { voters };
    let release = TableOverlay::new(&CLUSTER, Some(&table), "", &settings.release())?.get("kafka", release)?;
    // Kafka differs: the simulator disables `auto.create.topics.enable` by default. The scenario parser can then reject a
    // misspelled topic name, which the brokers would otherwise create as a new topic.
    let mut config = BrokerConfig { auto_create_topics: false, ..BrokerConfig::of(profile) };
    let mut topic_defaults = TopicConfig::of(profile);
    if let Some(release) = release {
        release.defaults(Owner::Broker, profile).for_each(|(key, value)| config.set(key, value).expect(TESTED));
        release.defaults(Owner::Topic, profile).for_each(|(key, value)| topic_defaults.set(key, value).expect(TESTED));
    }
    let configured = configure(
        Owner::Broker,
        table.get("config").as_ref(),
        settings.of(Owner::Broker, ""),
        |key, value| config.set(key, value),
        |synonym, value| topic_defaults.set(synonym.topic, value),
    )?;
    config.check().map_err(|error| configured.refuse(Some(&table), &error))?;
    config.first_producer_epoch = table.or("first-producer-epoch", 0, |item| item.number(0, i64::from(i16::MAX - 1)))?;
    let spares: u16 = table.or("spare-brokers", 0, |item| item.number(0, i64::from(BrokerSet::MAX - brokers)))?;
    let brokers = brokers + spares;
    let ids = broker_ids(&table, brokers)?;
    let has_default_ids = ids.iter().map(|id| id.0).eq(1..=brokers);
    let starts = (0..brokers).map(|index| if index < brokers - spares { Instant::ZERO } else { NEVER });
    let listed = ids.into_iter().zip(starts).filter(|(_, start)| *start == NEVER || !has_default_ids);
    let servers = listed.map(|(id, start)| ServerSpec { process: ProcessId::Broker(id), start, config: config.clone() }).collect();
    let cluster = Cluster {
        brokers,
        voters,
        standbys,
        is_combined,
        racks: racks(&table, "racks", brokers, "broker")?,
        controller_racks: racks(&table, "controller-racks", alone, "controller")?,
        release,
        servers,
        config,
        topic_defaults,
    };
    table.close();
    Ok((cluster, configured.no_effect))
}

/// Parses `broker-ids` or `first-broker-id`. `count` includes the spare brokers.
fn broker_ids(table: &ReadTable<'_>, count: u16) -> Read<Vec<BrokerId>> {
    let id = |item: &KeyItem<'_>| item.number(0, i64::from(BrokerId::MAX));
    let (item, ids): (_, Vec<u16>) = match (table.get("first-broker-id"), table.get("broker-ids")) {
        (None, None) => return Ok((1..=count).map(BrokerId).collect()),
        (Some(_), Some(item)) => return Err(item.bad("`first-broker-id` and `broker-ids` are mutually exclusive")),
        (Some(item), None) => (item.clone(), (id(&item)?..).take(usize::from(count)).collect()),
        (None, Some(item)) => (item.clone(), item.items()?.iter().map(id).collect::<Read<_>>()?),
    };
    if ids.len() != usize::from(count) {
        let wrong = format!("`broker-ids` has {}, but the cluster has {}", counted(ids.len(), "ID"), counted(count, "broker"));
        return Err(item.bad(wrong).help("list exactly one ID for each broker, including spare brokers"));
    }
    if !ids.is_sorted_by(|one, next| one < next) {
        return Err(item.bad("the broker IDs must be distinct and in ascending order"));
    }
    let ids: Vec<BrokerId> = ids.into_iter().map(BrokerId).collect();
    match (ids.first(), ids.last()) {
        (Some(lowest), Some(highest)) if !BrokerSet::can_span(*lowest, *highest) => {
            let (window, most) = (BrokerSet::WINDOW, BrokerId::MAX);
            let wrong = item.bad(format!("the broker IDs from {} to {} cannot be simulated", lowest.0, highest.0));
            Err(wrong.help(format!("the IDs must be at most {most}, and they must lie within {window} consecutive numbers")))
        }
        _ => Ok(ids),
    }
}

fn racks(table: &ReadTable<'_>, key: &str, count: u16, what: &str) -> Read<Vec<String>> {
    let Some(item) = table.get(key) else { return Ok(Vec::new()) };
    let mut racks = Vec::new();
    for member in item.items()? {
        let name = member.text()?;
        let is_legal = |letter: char| letter.is_ascii_alphanumeric() || matches!(letter, '_' | '-' | '.');
        if name.is_empty() || !name.chars().all(is_legal) {
            return Err(member
                .bad(format!("`{name}` is not a valid rack name"))
                .help("use only letters, digits, `_`, `-` and `.`"));
        }
        racks.push(name.to_owned());
    }
    if racks.len() == usize::from(count) {
        return Ok(racks);
    }
    let wrong = format!("`{key}` has {}, but the cluster has {}", counted(racks.len(), "rack"), counted(count, what));
    Err(item.bad(wrong).help(format!("list exactly one rack for each {what}")))
}

pub(crate) fn servers(
    root: &ReadTable<'_>,
    cluster: &Cluster,
    scope: &NamesInScope,
    no_effect: &mut Vec<String>,
) -> Read<Vec<ServerSpec>> {
    let mut servers: Vec<ServerSpec> = Vec::new();
    for table in root.tables("servers", &SERVER)? {
        let item = table.need("id");
        let process = scope.process(&item)?;
        if matches!(process, ProcessId::Client(_)) {
            return Err(item.bad(format!("`{}` is not a server", item.written())));
        }
        if servers.iter().any(|server| server.process == process) {
            return Err(item.bad(format!("`{}` is listed twice", item.written())));
        }
        // The `releases` module parses the `kafka` key.
        if table.get("kafka").is_none() && !table.has("start") && !table.has("config") {
            return Err(table.bad("a [[servers]] entry requires `start`, `config` or `kafka`"));
        }
        let spare = cluster.spec_of(process).filter(|spec| spec.start == NEVER);
        if let Some(item) = table.get("start").filter(|_| spare.is_some()) {
            return Err(item
                .bad(format!("{process} is a spare broker, so it has no start time"))
                .help("start it with a `restart` fault"));
        }
        let start = table.or("start", spare.map_or(Instant::ZERO, |spare| spare.start), |item| scope.moment(item))?;
        // The cluster's configuration already includes `--set`. A server's own keys override both `--set` and [cluster].
        let mut config = cluster.config.clone();
        let own = table.get("config");
        let set_default = |_: &'static Synonym, value: &str| {
            let why = "topic defaults are shared by all servers, so set this key in [cluster]".to_owned();
            Err(ConfigError::BadValue { key: "config", value: value.to_owned(), why })
        };
        let configured = configure(Owner::Broker, own.as_ref(), Vec::new(), |key, value| config.set(key, value), set_default)?;
        config.check().map_err(|error| configured.refuse(Some(&table), &error))?;
        no_effect.extend(configured.no_effect.iter().map(|key| format!("{}.{key}", item.written())));
        table.close();
        servers.push(ServerSpec { process, start, config });
    }
    let unlisted = cluster.servers.iter().filter(|spec| servers.iter().all(|server| server.process != spec.process));
    // `[[users]]` adds an authorizer to the cluster's configuration after these entries were created.
    let unlisted: Vec<_> = unlisted.map(|spec| ServerSpec { config: cluster.config.clone(), ..*spec }).collect();
    servers.extend(unlisted);
    Ok(servers)
}

/// Returns the behavior variants in effect. The `--set` options override `[variants]`, which overrides the defaults of the Kafka
/// release.
pub(crate) fn variants(root: &ReadTable<'_>, release: Option<Release>, settings: &Settings<'_>) -> Read<Variants> {
    let mut variants = release.map_or_else(Variants::default, Release::variants);
    if let Some(item) = root.get("variants") {
        let table = item.table(&VARIANTS)?;
        for variant in Variants::ALL {
            if let Some(item) = table.get(variant.name) {
                variants.set(variant.name, item.text()?).map_err(|why| item.bad(why))?;
            }
        }
        table.close();
    }
    for variant in Variants::ALL {
        if let Some(given) = settings.variant(variant.name) {
            let refused = |why| given.bad_value(format!("`{}` cannot be `{}`: {why}", variant.name, given.value));
            variants.set(variant.name, &given.value).map_err(refused)?;
        }
    }
    Ok(variants)
}
