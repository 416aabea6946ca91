//! Applies the `kafka-topics` and `kafka-configs` commands of a project in order.

use tribunal_core::config::Owner;
use tribunal_core::sorted::{SortedMap, SortedSet};

use super::images::{Family, Image};
use super::service::{MountedFile, Service};
use super::shell::{Call, Trace, UNKNOWN};
use super::{Environment, contains_any, is_listed, is_plain_name};
use crate::import::formats::properties;
use crate::import::inventory::{Entry, Inventory, TopicFile, last_entry};

/// The options whose values do not affect the result of a command.
const CONNECTION_OPTIONS: &str =
    "--bootstrap-server --bootstrap-controller --zookeeper --command-config";
const TOPIC_OPTIONS: &str = "--create --alter --delete --topic --partitions --replication-factor \
                             --replica-assignment --config --delete-config --if-exists \
                             --if-not-exists --force";

/// Why a command was not applied.
#[derive(Clone, Copy)]
enum Unapplied {
    UnknownValue,
    Invalid,
    Conditional,
    MissingTopic,
    Unordered,
    DetachedOptions,
    Truncated,
    Unsupported,
}

impl Unapplied {
    fn reason(self) -> &'static str {
        match self {
            Self::UnknownValue => {
                "An argument of this command is only known at run time, so the command was not \
                 applied. Write the value into the file, or pass Compose's variables with --var."
            }
            Self::Invalid => {
                "The arguments of this command are incomplete or were not understood, so it was \
                 not applied."
            }
            Self::Conditional => {
                "Whether this command runs is only known at run time, so it was not applied."
            }
            Self::MissingTopic => {
                "This command changes a topic that no earlier command creates, so it was not \
                 applied."
            }
            Self::Unordered => {
                "Another service changes the same topic, and their order is unknown. Add \
                 `depends_on`."
            }
            Self::DetachedOptions => {
                "The shell runs a line of options as a separate command, so they have no effect. \
                 Join the lines."
            }
            Self::Truncated => {
                "Compose drops the text after an unquoted operator such as `&&`. Run the commands \
                 with `sh -c`."
            }
            Self::Unsupported => {
                "This service appears to change topics or settings in a way that was not \
                 understood. Import the output of `kafka-topics.sh --describe`."
            }
        }
    }
}

/// Returns whether a text appears to contain a command that changes the cluster.
pub(super) fn mentions_change(text: &str) -> bool {
    contains_any(text, "kafka-topics kafka-configs TopicCommand ConfigCommand")
        && contains_any(text, "-create -alter -delete")
        || text.contains("kafka-reassign-partitions") && text.contains("--execute")
        || text.contains("kafka-features") && contains_any(text, "upgrade downgrade disable")
        || contains_any(text, "rpk kafkactl kaf confluent")
            && ["topic create", "create topic ", "topic alter"].iter().any(|it| text.contains(it))
        || contains_any(text, "NewTopic( createTopics( --replication-factor")
}

struct Topic {
    file: TopicFile,
    config: Environment,
    is_conditional: bool,
    /// The stage and the name of the service that last changed the topic.
    writer: (usize, String),
}

impl Topic {
    fn values(&self) -> impl Iterator<Item = (&String, &String)> {
        self.file
            .replication_factor
            .iter()
            .chain(self.config.values())
            .map(|entry| (&entry.key, &entry.value))
    }

    fn races_with(&self, (stage, name): &(usize, String)) -> bool {
        self.writer.0 == *stage && self.writer.1 != *name
    }
}

#[derive(Default)]
pub(super) struct Changes {
    topics: SortedMap<String, Topic>,
    brokers: SortedMap<Option<u32>, Environment>,
    /// The stage and the name of the current service.
    writer: (usize, String),
}

impl Changes {
    /// Applies the commands of a service, and returns whether it has any.
    pub fn read(
        &mut self,
        service: &Service,
        stage: usize,
        trace: &Trace,
        is_broker: bool,
        inventory: &mut Inventory,
    ) -> bool {
        let Service { name, location, attributes } = service;
        let image = Image::new(&attributes.image);
        self.writer = (stage, name.clone());
        let mut results: Vec<_> = attributes
            .truncated
            .values()
            .map(|location| (location, Err(Unapplied::Truncated)))
            .collect();
        let variable =
            if image.family == Family::Debezium { "CREATE_TOPICS" } else { "KAFKA_CREATE_TOPICS" };
        if let Some(list) = attributes.environment.get(variable).filter(|_| is_broker) {
            if matches!(image.family, Family::Wurstmeister | Family::Debezium | Family::Unknown) {
                results.push((
                    &list.location,
                    self.create_listed(
                        list,
                        attributes.environment.get("KAFKA_CREATE_TOPICS_SEPARATOR"),
                    ),
                ));
            } else {
                inventory.notes.assume(format!(
                    "{}: {variable} creates no topics, because this image ignores it.",
                    list.location
                ));
            }
        }
        for call in &trace.calls {
            let result = match call.program() {
                "kafka-topics" => self.kafka_topics(call),
                "kafka-configs" => self.kafka_configs(call, service, inventory),
                _ if call.path() == "create-topic" => Err(Unapplied::Unsupported),
                "echo" | "printf" | "cat" if !call.writes_file => continue,
                _ if call.path().trim().starts_with("--") && !results.is_empty() => {
                    Err(Unapplied::DetachedOptions)
                }
                _ if mentions_change(&call.text()) => Err(Unapplied::Unsupported),
                _ if call.path().contains(UNKNOWN)
                    && contains_any(&call.text(), "--topic --alter") =>
                {
                    Err(Unapplied::UnknownValue)
                }
                _ => continue,
            };
            results.push((&call.command.location, result));
        }
        let is_setup = contains_any(name, "kafka topic")
            && contains_any(name, "init setup creat provision")
            && !name.contains("connect");
        let is_opaque = attributes.is_built
            || !image.is_kafka() && (trace.calls.is_empty() || name.contains("topic"));
        if is_setup && is_opaque && !is_broker && results.is_empty() && trace.unread.is_empty() {
            results.push((location, Err(Unapplied::Unsupported)));
        }
        for script in &trace.unread {
            if is_broker
                || is_setup
                || image.is_kafka()
                || script.mentions_change
                || script.name.contains("topic")
            {
                let reason = "This script could change topics or settings, but it is missing or \
                              was not understood.";
                inventory.notes.add_gap(&script.location, &script.name, reason);
            }
        }
        for (location, result) in &results {
            if let Err(error) = result {
                inventory.notes.add_gap(location, name, error.reason());
            }
        }
        !results.is_empty()
    }

    pub fn finish(self, inventory: &mut Inventory) {
        for Topic { file, config, is_conditional, .. } in self.topics.into_values() {
            if is_conditional {
                inventory.notes.assume(format!(
                    "{}: the condition for creating the topic is true.",
                    file.location
                ));
            }
            inventory.topics.push(TopicFile { config: config.into_values().collect(), ..file });
        }
        inventory.dynamic.extend(
            self.brokers.into_iter().map(|(id, config)| (id, config.into_values().collect())),
        );
    }

    /// Creates the topics of a list such as `orders:3:2:compact,events:1:1`.
    fn create_listed(&mut self, list: &Entry, separator: Option<&Entry>) -> Result<(), Unapplied> {
        // The image's script passes the list to `eval`.
        require_known_values(std::slice::from_ref(list))?;
        let separator = separator.and_then(|entry| entry.value.parse().ok()).unwrap_or(',');
        for item in list
            .value
            .trim_matches(['"', '\''])
            .split([separator, '\n', ' '])
            .filter(|item| !item.is_empty())
        {
            let mut options = Vec::new();
            for (key, value) in ["--topic", "--partitions", "--replication-factor", "--config"]
                .into_iter()
                .zip(item.split(':'))
            {
                let prefix = if key == "--config" { "cleanup.policy=" } else { "" };
                options.push(Entry::new(key, &format!("{prefix}{value}"), list.location.clone()));
            }
            self.create(&options, false)?;
        }
        Ok(())
    }

    fn create(&mut self, options: &[Entry], is_conditional: bool) -> Result<(), Unapplied> {
        let name = topic_name(options)?;
        let mut file = TopicFile::new(&name.value, name.location.clone());
        (file.partitions, file.replication_factor) =
            (count(options, "--partitions")?, count(options, "--replication-factor")?);
        if let Some(assignment) = last_entry(options, "--replica-assignment") {
            if file.partitions.is_some() || file.replication_factor.is_some() {
                return Err(Unapplied::Invalid);
            }
            file.assignment = parse_assignment(&assignment.value).ok_or(Unapplied::Invalid)?;
        }
        let mut topic =
            Topic { file, config: Environment::new(), is_conditional, writer: self.writer.clone() };
        alter_config(&mut topic.config, options)?;
        // The first creation wins, with or without `--if-not-exists`.
        match self.topics.get(&name.value) {
            None => _ = self.topics.insert(name.value.clone(), topic),
            Some(first)
                if first.values().eq(topic.values())
                    && first.file.assignment == topic.file.assignment => {}
            Some(first) if first.is_conditional => return Err(Unapplied::Conditional),
            Some(first) if first.races_with(&self.writer) => return Err(Unapplied::Unordered),
            Some(_) => {}
        }
        Ok(())
    }

    fn existing_topic(&mut self, name: &str) -> Result<&mut Topic, Unapplied> {
        let topic = self.topics.get_mut(name).ok_or(Unapplied::MissingTopic)?;
        if topic.races_with(&self.writer) {
            return Err(Unapplied::Unordered);
        }
        topic.writer.clone_from(&self.writer);
        Ok(topic)
    }

    fn kafka_topics(&mut self, call: &Call) -> Result<(), Unapplied> {
        let mut options = call.options();
        // Kafka's option parser accepts a unique prefix, such as `--partition`.
        for option in options.iter_mut().filter(|option| !is_listed(TOPIC_OPTIONS, &option.key)) {
            let names = TOPIC_OPTIONS.split(' ').chain(CONNECTION_OPTIONS.split(' '));
            if let [name] =
                names.filter(|name| name.starts_with(&option.key)).collect::<Vec<_>>().as_slice()
            {
                option.key = (*name).to_owned();
            }
        }
        let has = |name: &str| last_entry(&options, name).is_some();
        if ["--list", "--describe", "--version", "--help"].into_iter().any(has) {
            return Ok(());
        }
        require_known_values(&options)?;
        let mut seen = SortedSet::new();
        for Entry { key, .. } in options
            .iter()
            .filter(|option| !option.key.is_empty() && !is_listed(CONNECTION_OPTIONS, &option.key))
        {
            if !is_listed(TOPIC_OPTIONS, key)
                || is_listed("--topic --partitions --replication-factor", key) && !seen.insert(key)
            {
                return Err(Unapplied::Invalid);
            }
        }
        if has("--create") {
            return self.create(&options, call.is_conditional);
        }
        let name = &topic_name(&options)?.value;
        if has("--delete") && !self.topics.contains_key(name) {
            return Ok(());
        }
        if call.is_conditional {
            return Err(Unapplied::Conditional);
        }
        let topic = self.existing_topic(name)?;
        if has("--delete") {
            self.topics.remove(name);
            return Ok(());
        }
        // Only the ZooKeeper mode of the tool can change settings, and no mode can change the
        // replication factor.
        if !has("--alter")
            || has("--replication-factor")
            || (has("--config") || has("--delete-config")) && !has("--zookeeper")
        {
            return Err(Unapplied::Invalid);
        }
        if let Some(partitions) = count(&options, "--partitions")? {
            if has("--replica-assignment") || !topic.file.assignment.is_empty() {
                return Err(Unapplied::Unsupported);
            }
            let counts = topic.file.partitions.take().into_iter().chain([partitions]);
            topic.file.partitions = counts.max_by_key(|entry| entry.value.parse::<u32>().ok());
        }
        alter_config(&mut topic.config, &options)
    }

    fn kafka_configs(
        &mut self,
        call: &Call,
        service: &Service,
        inventory: &mut Inventory,
    ) -> Result<(), Unapplied> {
        let mut options = call.options();
        let value = |name: &str| last_entry(&options, name).map(|option| option.value.clone());
        let has = |name: &str| last_entry(&options, name).is_some();
        if has("--describe") || has("--help") || has("--version") {
            return Ok(());
        }
        let kind = value("--entity-type").unwrap_or_default();
        let is_topic = kind == "topics" || has("--topic");
        let is_default = has("--entity-default") || has("--broker-defaults");
        if !is_topic && kind != "brokers" && !has("--broker") && !has("--broker-defaults") {
            let text = call.text();
            let is_irrelevant = contains_any(&text, "SCRAM- broker-logger client-metrics")
                && !text.contains("byte_rate");
            return if is_irrelevant { Ok(()) } else { Err(Unapplied::Unsupported) };
        }
        require_known_values(&options)?;
        if call.is_conditional {
            return Err(Unapplied::Conditional);
        }
        if !has("--alter")
            || !["--add-config", "--add-config-file", "--delete-config"].into_iter().any(has)
        {
            return Err(Unapplied::Invalid);
        }
        let name = ["--entity-name", "--topic", "--broker"]
            .into_iter()
            .find_map(value)
            .unwrap_or_default();
        if let Some(path) = value("--add-config-file") {
            let file = service.attributes.read_mounted(
                &call.directory.join(path),
                "dynamic configuration",
                inventory,
            );
            let MountedFile::Read(file) = file else { return Err(Unapplied::Unsupported) };
            for entry in
                properties::parse(&file.text, &file.location).map_err(|_| Unapplied::Invalid)?
            {
                options.push(Entry::new(
                    "--config",
                    &format!("{}={}", entry.key, entry.value),
                    entry.location,
                ));
            }
        }
        if is_topic {
            return alter_config(&mut self.existing_topic(&name)?.config, &options);
        }
        // Kafka rejects the whole request if it contains a key that cannot change at run time.
        let mut added = Environment::new();
        alter_config(&mut added, &options)?;
        let is_static = |key: &String| {
            Owner::Broker.keys().iter().any(|it| it.name == key)
                && !contains_any(key, "log.cleaner. thrott connections")
        };
        if added.keys().any(is_static) {
            return Err(Unapplied::Unsupported);
        }
        let id =
            if is_default { None } else { Some(name.parse().map_err(|_| Unapplied::Invalid)?) };
        alter_config(self.brokers.entry(id).or_default(), &options)
    }
}

fn require_known_values(options: &[Entry]) -> Result<(), Unapplied> {
    let is_unknown = |option: &Entry| {
        !is_listed(CONNECTION_OPTIONS, &option.key)
            && (option.value.contains(UNKNOWN) || option.value.contains('$'))
    };
    if options.iter().any(is_unknown) { Err(Unapplied::UnknownValue) } else { Ok(()) }
}

fn topic_name(options: &[Entry]) -> Result<&Entry, Unapplied> {
    last_entry(options, "--topic")
        .filter(|name| is_plain_name(&name.value))
        .ok_or(Unapplied::Invalid)
}

fn count(options: &[Entry], name: &str) -> Result<Option<Entry>, Unapplied> {
    match last_entry(options, name) {
        Some(entry) if !entry.value.parse::<u32>().is_ok_and(|count| count > 0) => {
            Err(Unapplied::Invalid)
        }
        entry => Ok(entry.cloned()),
    }
}

/// Parses an assignment such as `1:2,2:3`, in which commas separate the partitions and colons
/// separate their replicas.
fn parse_assignment(text: &str) -> Option<SortedMap<u32, Vec<u32>>> {
    let mut assignment: SortedMap<u32, Vec<u32>> = SortedMap::new();
    for (partition, listed) in (0..).zip(text.split(',')) {
        let replicas: Vec<u32> =
            listed.split(':').map(|id| id.trim().parse().ok()).collect::<Option<_>>()?;
        if SortedSet::from_iter(&replicas).len() != replicas.len()
            || assignment.get(&0).is_some_and(|first| first.len() != replicas.len())
        {
            return None;
        }
        assignment.insert(partition, replicas);
    }
    Some(assignment)
}

fn alter_config(config: &mut Environment, options: &[Entry]) -> Result<(), Unapplied> {
    let mut added = Vec::new();
    for option in options.iter().filter(|option| is_listed("--config --add-config", &option.key)) {
        // `--add-config` takes several settings, so a value with commas is enclosed in brackets.
        let mut is_bracketed = false;
        let is_separator = |ch: char| {
            is_bracketed = ch == '[' || is_bracketed && ch != ']';
            ch == ',' && !is_bracketed && option.key == "--add-config"
        };
        for pair in option.value.split(is_separator) {
            let (key, value) = pair.split_once('=').ok_or(Unapplied::Invalid)?;
            added.push(Entry::new(
                key.trim(),
                value.trim().trim_matches(['[', ']']),
                option.location.clone(),
            ));
        }
    }
    for key in options
        .iter()
        .filter(|option| option.key == "--delete-config")
        .flat_map(|option| option.value.split(','))
    {
        config.remove(key.trim());
    }
    config.extend(added.into_iter().map(|entry| (entry.key.clone(), entry)));
    Ok(())
}
