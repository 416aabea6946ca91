//! Decides which services are brokers or controllers, and computes their configuration and storage.

use std::path::{Path, PathBuf};
use tribunal_core::sorted::{SortedMap, SortedSet};

use tribunal_console::problem::Problem;
use tribunal_core::config::{Lookup, Owner};

use super::images::{Family, Image, to_key};
use super::service::{MountedFile, Service, Source};
use super::shell::{Call, Trace, UNKNOWN};
use super::{Environment, contains_any, file_name, is_listed, is_plain_name};
use crate::import::formats::{closest_release, properties};
use crate::import::inventory::{Entry, Inventory, Location, ServerFile, last_entry};
use crate::import::notes::Notes;
use crate::import::servers::GRACE_SECONDS_MIN;
use crate::import::settings;

/// The keys that only a server has. Containers for tools and user interfaces also have variables
/// that start with `KAFKA_`.
const SERVER_KEYS: &str =
    "node.id broker.id process.roles listeners advertised.listeners advertised.host.name";

/// The keys that are 1 in the `server.properties` that Apache Kafka ships. Some images start from
/// that file.
const STOCK_KEYS: [&str; 3] = [
    "offsets.topic.replication.factor",
    "transaction.state.log.replication.factor",
    "transaction.state.log.min.isr",
];

/// Returns the key that the author of a variable intended, whether or not the image reads the
/// variable.
fn intended_key(variable: &str) -> Option<String> {
    variable.strip_prefix("KAFKA_CFG_").or(variable.strip_prefix("KAFKA_")).map(to_key)
}

fn is_simulated(key: &str) -> bool {
    Owner::Broker.names().any(|name| name == key)
        && matches!(Owner::Broker.lookup(key), Lookup::Modelled(_) | Lookup::TopicDefault(_))
}

/// Returns whether the image and the variables of a service suggest a broker.
pub(super) fn is_likely(service: &Service) -> bool {
    let attributes = &service.attributes;
    let image = Image::new(&attributes.image);
    // Setup containers conventionally set the required variables to `ignored`.
    let variables = attributes.environment.values().filter(|entry| entry.value != "ignored");
    let keys: SortedSet<String> = variables.filter_map(|entry| intended_key(&entry.key)).collect();
    let server_keys = SERVER_KEYS.split(' ').filter(|key| keys.contains(*key)).count();
    if image.is_kafka() {
        return server_keys > 0
            || attributes.command.is_empty() && attributes.entrypoint.is_empty();
    }
    let base_name =
        service.name.trim_end_matches(|ch: char| ch.is_ascii_digit() || "-_".contains(ch));
    let is_named = is_listed("kafka kafka-broker kafka-controller", base_name);
    let has_quorum = keys.contains("process.roles") || keys.contains("zookeeper.connect");
    let is_configured = server_keys > 0
        && (has_quorum
            || contains_any(base_name, "broker controller")
            || image.name.ends_with("kafka"));
    (is_named || is_configured)
        && !image.is_auxiliary()
        && !contains_any(image.name, "kafka-rest connect ksql")
}

/// The servers of all projects.
pub(super) struct Brokers {
    servers: Vec<ServerFile>,
    ids: SortedSet<u32>,
    /// The addresses of the controllers or of ZooKeeper that the servers have named so far, by key.
    quorums: SortedMap<&'static str, SortedSet<String>>,
    has_zookeeper_ensemble: bool,
    /// The configuration files that containers read.
    mounted: SortedSet<PathBuf>,
}

impl Brokers {
    pub fn new(services: &[Service]) -> Self {
        let mut variables =
            services.iter().flat_map(|service| service.attributes.environment.keys());
        let has_zookeeper_ensemble =
            variables.any(|name| is_listed("ZOO_SERVERS ZOOKEEPER_SERVERS", name));
        Self {
            servers: Vec::new(),
            ids: SortedSet::new(),
            quorums: SortedMap::new(),
            has_zookeeper_ensemble,
            mounted: SortedSet::new(),
        }
    }

    /// Adds the service if it is a broker or a controller, and returns whether it is.
    pub fn read(
        &mut self,
        service: &Service,
        trace: &Trace,
        inventory: &mut Inventory,
    ) -> Result<bool, Problem> {
        let Service { name, location, attributes } = service;
        let image = Image::new(&attributes.image);
        if is_listed("redpanda warpstream_agent automq bufstream", image.name) {
            inventory.notes.add_gap(
                location,
                image.name,
                "This image is not Apache Kafka, and its replication is not simulated.",
            );
            return Ok(false);
        }
        let is_start = |call: &&Call| {
            call.program() == "kafka-server-start"
                || call.is_start_script() && (image.is_kafka() || is_likely(service))
        };
        let start = trace.calls.iter().find(is_start);
        let has_command = !(attributes.command.is_empty() && attributes.entrypoint.is_empty());
        let is_tool = |call: &Call| {
            contains_any(call.program(), "kafka-topics kafka-con kafka-acls zookeeper- connect-")
                || is_listed("sleep tail echo printf cat cub nc seq grep cut tr wc", call.program())
        };
        let runs_only_tools =
            has_command && trace.unread.is_empty() && trace.calls.iter().all(is_tool);
        if start.is_none() && (!is_likely(service) || runs_only_tools) {
            return Ok(false);
        }
        if let Some((path, location)) = attributes.missing_env_files.first() {
            let help = "put the file next to the Compose file, or import the output of `docker \
                        compose config`";
            return Err(location.error(
                format!("the broker's `env_file` {} does not exist", file_name(path)),
                help,
            ));
        }
        if has_command && start.is_none() && trace.unread.is_empty() {
            inventory.notes.add_gap(
                location,
                name,
                "The broker's command was not understood, so its variables may not apply.",
            );
        }
        let mut container =
            Container { service, image, inventory, mounted: &mut self.mounted, config_path: None };
        let config = container.config(trace, start)?;
        container.report_unapplied(trace, &config);
        let ephemeral_storage = container.ephemeral_storage(&config);
        let version = container.image.version();
        let notes = &mut inventory.notes;
        if let Some(mount) = &ephemeral_storage {
            notes.assume(format!(
                "{mount}: `{name}` stores its data in memory, so a restart deletes the data."
            ));
        }
        let release = version.and_then(|(major, minor)| {
            closest_release(&format!("{major}.{minor}"), location, notes)
        });
        let instances = attributes
            .replicas
            .as_ref()
            .map_or(Ok(1), |count| settings::parse_count(count, notes))?;
        let server = ServerFile {
            config,
            release,
            ephemeral_storage,
            is_in_full_list: true,
            ..ServerFile::default()
        };
        for _ in 0..instances.min(64) {
            self.add(service, &server, notes);
        }
        Ok(true)
    }

    fn add(&mut self, service: &Service, server: &ServerFile, notes: &mut Notes) {
        let id = last_entry(&server.config, "node.id").or(last_entry(&server.config, "broker.id"));
        if id.and_then(|entry| entry.value.parse().ok()).is_some_and(|id| !self.ids.insert(id)) {
            let reason = "Another server has the same ID, so this server is left out. Import one \
                          cluster at a time, with unique IDs.";
            return notes.add_gap(&service.location, &service.name, reason);
        }
        for key in
            ["controller.quorum.voters", "controller.quorum.bootstrap.servers", "zookeeper.connect"]
        {
            let Some(entry) = last_entry(&server.config, key) else { continue };
            let (hosts, chroot) = entry.value.split_once('/').unwrap_or((&entry.value, ""));
            // The brokers of one cluster can each connect to a different member of a ZooKeeper
            // ensemble.
            let hosts =
                if key == "zookeeper.connect" && self.has_zookeeper_ensemble { "" } else { hosts };
            let addresses: SortedSet<String> =
                hosts.split(',').take(64).map(|host| format!("{}/{chroot}", host.trim())).collect();
            let known = self.quorums.entry(key).or_default();
            if !known.is_empty() && known.is_disjoint(&addresses) {
                notes.add_gap(
                    &entry.location,
                    &service.name,
                    "This server appears to belong to a second cluster. Import one cluster at a \
                     time.",
                );
            }
            known.extend(addresses);
        }
        self.servers.push(server.clone());
    }

    pub fn finish(self, inventory: &mut Inventory) {
        // A mounted file that the user also named does not describe an additional server.
        let is_mounted = |entry: &Entry| {
            std::fs::canonicalize(&*entry.location.file)
                .is_ok_and(|path| self.mounted.contains(&path))
        };
        inventory.servers.retain(|server| !server.config.first().is_some_and(is_mounted));
        inventory.servers.extend(self.servers);
    }
}

struct Container<'c> {
    service: &'c Service,
    image: Image<'c>,
    inventory: &'c mut Inventory,
    mounted: &'c mut SortedSet<PathBuf>,
    /// The path in the container of the mounted configuration file that the broker reads.
    config_path: Option<PathBuf>,
}

impl Container<'_> {
    fn config(&mut self, trace: &Trace, start: Option<&Call>) -> Result<Vec<Entry>, Problem> {
        let environment =
            trace.broker_environment.as_ref().unwrap_or(&self.service.attributes.environment);
        // The setup scripts of Confluent and Bitnami write the file that a later
        // `kafka-server-start` reads.
        let is_generated = trace.calls.iter().any(|call| {
            contains_any(call.path(), "/confluent/docker/configure /scripts/kafka/setup.sh")
        });
        let mut config =
            match start.filter(|call| call.program() == "kafka-server-start" && !is_generated) {
                Some(call) => self.direct_config(call)?,
                None => self.generated_config(environment)?,
            };
        for option in start
            .map(Call::options)
            .unwrap_or_default()
            .iter()
            .filter(|option| option.key == "--override")
        {
            let (key, value) = option.value.split_once('=').unwrap_or((UNKNOWN, UNKNOWN));
            config.push(Entry::new(key, value, option.location.clone()));
        }
        for entry in config
            .extract_if(.., |entry| entry.value.contains(UNKNOWN) || entry.key.contains(UNKNOWN))
        {
            let item = if entry.key.contains(UNKNOWN) { &self.service.name } else { &entry.key };
            if *item != entry.key
                || is_simulated(item)
                || is_listed("process.roles broker.rack controller.quorum.voters", item)
            {
                self.inventory.notes.add_gap(
                    &entry.location,
                    item,
                    "The container computes this setting at startup. State its value in the file.",
                );
            }
        }
        Ok(config)
    }

    fn read_properties(&mut self, path: &Path) -> Result<Option<Vec<Entry>>, Problem> {
        let attributes = &self.service.attributes;
        match attributes.read_mounted(path, "server configuration", self.inventory) {
            MountedFile::Read(file) => {
                self.config_path = Some(path.to_owned());
                self.mounted.extend(std::fs::canonicalize(&*file.location.file));
                let mut entries = properties::parse(&file.text, &file.location)?;
                for entry in &mut entries {
                    entry.location.line += file.location.line.saturating_sub(1);
                }
                return Ok(Some(entries));
            }
            // A data volume such as /bitnami also covers the configuration directory, but it starts
            // empty.
            MountedFile::Unreadable(location)
                if path
                    .ancestors()
                    .take(2)
                    .any(|target| attributes.mounts.contains_key(target)) =>
            {
                self.config_path = Some(path.to_owned());
                if attributes.mount_for(path).is_some_and(|(_, mount)| {
                    matches!(
                        &mount.source,
                        Source::Named(name) if name.starts_with("volumes/")
                    )
                }) {
                    self.inventory
                        .notes
                        .assume(format!("{location}: the volume contains no {}.", file_name(path)));
                } else {
                    let reason = "The broker mounts this configuration file, but it could not be read. Add it and import again.";
                    self.inventory.notes.add_gap(&location, file_name(path), reason);
                }
            }
            _ => {}
        }
        Ok(None)
    }

    /// Returns the file that `kafka-server-start` reads. The image's start script does not run, so
    /// variables have no effect.
    fn direct_config(&mut self, call: &Call) -> Result<Vec<Entry>, Problem> {
        let argument = call
            .arguments
            .iter()
            .find(|word| !word.text.starts_with('-'))
            .map_or("", |word| &word.text);
        let home = Path::new(if self.image.family == Family::Strimzi { "/opt/kafka" } else { "/" });
        let path = home.join(&call.directory).join(argument);
        if let Some(config) = self.read_properties(&path)? {
            return Ok(config);
        }
        let is_stock = ["config", "kraft", "etc/kafka"]
            .iter()
            .any(|parent| path.ends_with(format!("{parent}/server.properties")));
        if !is_stock
            || self.service.attributes.is_built
            || matches!(self.image.family, Family::Unknown | Family::Bitnami)
        {
            let reason = "The broker starts with this file, whose contents are unknown. Mount the \
                          file into the container.";
            self.inventory.notes.add_gap(&call.command.location, file_name(&path), reason);
            return Ok(self.image.settings(&self.service.attributes.environment));
        }
        let names_zookeeper =
            call.arguments.iter().any(|word| word.text.contains("zookeeper.connect="));
        let mut defaults = STOCK_KEYS.map(|key| (key, "1")).to_vec();
        if names_zookeeper || self.image.is_before((4, 0)) && !argument.contains("kraft") {
            defaults.extend([
                ("broker.id", "0"),
                ("zookeeper.connect", "localhost:2181"),
                ("group.initial.rebalance.delay.ms", "0"),
            ]);
        } else {
            defaults.extend([
                ("node.id", "1"),
                ("process.roles", "broker,controller"),
                ("log.dirs", "/tmp/kraft-combined-logs"),
            ]);
        }
        defaults.retain(|(key, _)| {
            !call.arguments.iter().any(|word| word.text.starts_with(&format!("{key}=")))
        });
        Ok(self.with_defaults(Vec::new(), defaults))
    }

    /// Returns the file that the image's start script writes.
    fn generated_config(&mut self, environment: &Environment) -> Result<Vec<Entry>, Problem> {
        let (Service { name, location, attributes }, family) = (self.service, self.image.family);
        if matches!(family, Family::Unknown | Family::Strimzi) || attributes.is_built {
            let is_named =
                !attributes.is_built && self.image.repository.split('/').all(is_plain_name);
            let reason = "The rules and defaults of this broker's image are unknown. The import \
                          assumes that every KAFKA_ variable applies.";
            self.inventory.notes.add_gap(
                location,
                if is_named { self.image.repository } else { name },
                reason,
            );
        }
        let mut config = self.image.settings(environment);
        let is_apache_default = family == Family::Apache && config.is_empty();
        let fallback = is_apache_default.then_some(&"/etc/kafka/docker/server.properties");
        let mut defaults =
            Vec::from_iter(self.image.data_directory().map(|directory| ("log.dirs", directory)));
        let mut has_file = false;
        for path in self.image.config_paths().iter().chain(fallback) {
            let Some(file) = self.read_properties(Path::new(path))? else { continue };
            // Bitnami's image ignores all variables if a file is mounted. Its older builds check
            // only one of the two paths.
            if family == Family::Bitnami {
                if path.starts_with("/opt")
                    && self.image.is_before((3, 6))
                    && config.iter().any(|entry| is_simulated(&entry.key))
                {
                    let reason = "Only some builds of this image apply variables to this file. \
                                  Mount it in /bitnami/kafka/config.";
                    self.inventory.notes.add_gap(location, "server.properties", reason);
                }
                return Ok(file);
            }
            (config, has_file) = ([file, config].concat(), true);
            break;
        }
        let has = |key: &str| last_entry(&config, key).is_some();
        let is_stock = match family {
            _ if has_file => false,
            Family::Apache => is_apache_default,
            Family::Confluent => false,
            Family::Unknown | Family::Strimzi => !SERVER_KEYS.split(' ').any(has),
            _ => true,
        };
        if is_stock {
            defaults.extend(STOCK_KEYS.map(|key| (key, "1")));
            defaults.extend(is_apache_default.then_some(("log.dirs", "/tmp/kraft-combined-logs")));
            let has_zookeeper_file = has("zookeeper.connect")
                && (family != Family::Bitnami || self.image.is_before((3, 2)));
            if family == Family::ConfluentLocal || has_zookeeper_file {
                defaults.push(("group.initial.rebalance.delay.ms", "0"));
            }
        }
        let has_mode = has("zookeeper.connect") || has("process.roles");
        if !has_mode && family == Family::Wurstmeister {
            defaults.push(("zookeeper.connect", "localhost:2181"));
        } else if !has_mode && (is_stock || family != Family::Unknown) {
            defaults.push(("process.roles", "broker,controller"));
            if !is_stock && self.config_path.is_none() {
                let problem = "cannot start, because its variables set neither `process.roles` \
                               nor `zookeeper.connect`";
                self.inventory.notes.add_defect(
                    location,
                    format!("The broker `{name}` {problem}. Set KAFKA_PROCESS_ROLES."),
                );
            }
        }
        if !has("broker.id")
            && (!has_mode && family != Family::Wurstmeister
                || matches!(family, Family::ConfluentLocal | Family::Debezium))
        {
            defaults.push(("node.id", "1"));
        }
        Ok(self.with_defaults(config, defaults))
    }

    fn with_defaults(&mut self, mut config: Vec<Entry>, defaults: Vec<(&str, &str)>) -> Vec<Entry> {
        let mut listed = Vec::new();
        for (key, value) in defaults {
            if last_entry(&config, key).is_none() {
                listed.extend((key != "log.dirs").then(|| format!("{key}={value}")));
                config.push(Entry::new(key, value, Location::outside_files("the image's default")));
            }
        }
        if !listed.is_empty() {
            self.inventory.notes.assume(format!(
                "{}: the broker's image sets {}.",
                self.service.location.file,
                listed.join(", ")
            ));
        }
        config
    }

    /// Reports the variables, mounts and commands that appear to configure the broker, but that are
    /// not part of `config`.
    fn report_unapplied(&mut self, trace: &Trace, config: &[Entry]) {
        let (Service { name, location, attributes }, notes) =
            (self.service, &mut self.inventory.notes);
        let applied: SortedMap<&str, &str> =
            config.iter().map(|entry| (&*entry.key, &*entry.value)).collect();
        for Entry { key: variable, value, location, .. } in attributes.environment.values() {
            if is_listed(
                "RACK_COMMAND CUSTOM_INIT_SCRIPT KAFKA_CONTROLLER_QUORUM_VOTERS_COMMAND \
                 KAFKA_CONF_FILE KAFKA_MOUNTED_CONF_DIR",
                variable,
            ) {
                notes.add_gap(
                    location,
                    variable,
                    "This variable changes the configuration at startup, and was not applied.",
                );
            }
            match intended_key(variable) {
                Some(key) if applied.get(&*key) == Some(&&**value) => {}
                Some(key) if is_simulated(&key) => notes.assume(format!(
                    "{location}: {variable} does not set `{key}`, because the container ignores \
                     or overrides this variable."
                )),
                _ => notes.add_unrelated(location),
            }
        }
        for (variable, location) in &attributes.unset {
            if self
                .image
                .key(variable)
                .is_some_and(|key| is_simulated(&key) || key == "process.roles")
            {
                notes.add_gap(
                    location,
                    variable,
                    format!(
                        "The value comes from the shell that runs Compose. Pass it with --var \
                         {variable}=VALUE."
                    ),
                );
            }
        }
        for (target, mount) in &attributes.mounts {
            let (path, file) = (target.to_string_lossy(), file_name(target));
            if self.config_path.as_ref() == Some(target) || file.contains("log4j") {
                continue;
            }
            if contains_any(
                &path,
                "/etc/confluent/docker /etc/kafka/docker /opt/bitnami/scripts docker-entrypoint \
                 start-kafka.sh kafka/conf/server",
            ) {
                notes.add_gap(
                    &mount.location,
                    file,
                    "This mount changes how the image starts the broker, and was not applied.",
                );
            } else if is_listed("server.properties kafka.properties", file) {
                notes.assume(format!(
                    "{}: the broker does not read {file} from this path, so the file has no \
                     effect.",
                    mount.location
                ));
            }
        }
        for entry in attributes.shutdown.values().filter(|entry| kills_broker(entry)) {
            let reason = "Docker may kill the broker before its controlled shutdown ends, which is \
                          not simulated. Remove this attribute.";
            notes.add_gap(&entry.location, &entry.key, reason);
        }
        if attributes.has_foreign_volumes {
            notes.add_gap(
                location,
                "volumes_from",
                "The mounts of the other container were not applied. List them under `volumes`.",
            );
        }
        for call in trace.calls.iter().filter(|call| edits_config(call)) {
            notes.add_gap(
                &call.command.location,
                name,
                "This command edits the broker's configuration, and was not applied. Use \
                 variables instead.",
            );
        }
    }

    fn ephemeral_storage(&mut self, config: &[Entry]) -> Option<Location> {
        let (Service { location, attributes, .. }, notes) =
            (self.service, &mut self.inventory.notes);
        let logs = last_entry(config, "log.dirs").or(last_entry(config, "log.dir"));
        let metadata = last_entry(config, "metadata.log.dir").map(|entry| &*entry.value);
        for directory in
            logs.map_or("/tmp/kafka-logs", |entry| &entry.value).split(',').chain(metadata)
        {
            let path = Path::new(directory.trim());
            match attributes.mount_for(path) {
                Some((target, mount)) if matches!(mount.source, Source::Memory) => {
                    // Docker mounts an image's volume on top of a parent's tmpfs.
                    if !self.image.has_data_volume()
                        || !path.starts_with("/var/lib/kafka/data")
                        || target.starts_with("/var/lib/kafka/data")
                    {
                        return Some(mount.location.clone());
                    }
                    let reason = "The image declares a volume inside this tmpfs, so the data may \
                                  be on disk.";
                    notes.add_gap(&mount.location, "tmpfs", reason);
                }
                Some((_, mount))
                    if matches!(
                        &mount.source,
                        Source::Host(host) if host.starts_with("/dev/shm")
                    ) =>
                {
                    return Some(mount.location.clone());
                }
                Some(_) => {}
                None if path.starts_with("/dev/shm") => {
                    return logs.map(|entry| entry.location.clone());
                }
                None if directory.contains('$')
                    && attributes
                        .mounts
                        .values()
                        .any(|mount| matches!(mount.source, Source::Memory)) =>
                {
                    notes.add_gap(
                        location,
                        "tmpfs",
                        "The data directory has a placeholder, so it may be in memory. Pass the \
                         value with --var.",
                    );
                }
                None => notes.assume(format!(
                    "{}: a broker without a volume for its data directory is only restarted. \
                     Removing its container would delete its data.",
                    location.file
                )),
            }
        }
        None
    }
}

/// Returns whether `stop_signal` or `stop_grace_period` leaves no time for a controlled shutdown.
fn kills_broker(Entry { key, value, .. }: &Entry) -> bool {
    if key == "stop_signal" {
        return is_listed("SIGKILL KILL 9", &value.to_uppercase());
    }
    humantime::parse_duration(value).is_ok_and(|time| time.as_secs() < GRACE_SECONDS_MIN.into())
}

/// Returns whether a command could change a simulated setting in a configuration file or in a start
/// script.
fn edits_config(call: &Call) -> bool {
    let text = call.text();
    let is_writer =
        call.writes_file || is_listed("sed tee cp mv ln perl curl wget", call.program());
    if !is_writer
        || !contains_any(
            &text,
            "server.properties kafka.properties broker.properties controller.properties /docker/",
        )
    {
        return call.program() == "kafka-storage"
            && contains_any(&text, "--release-version --feature");
    }
    let unescaped = text.replace('\\', "");
    let mut words = unescaped
        .split(|ch: char| !ch.is_ascii_alphanumeric() && !"._".contains(ch))
        .map(|word| word.trim_matches('.'));
    let names_setting =
        words.any(|word| is_simulated(&intended_key(word).unwrap_or_else(|| word.to_owned())));
    let is_routine = is_listed("sed echo printf", call.program())
        && contains_any(&text, "listener ssl. sasl. /docker/");
    !call.program().starts_with("kafka-") && (names_setting || !is_routine)
}
