//! Reads the brokers and controllers of a Docker Compose file, for the images of Apache, Confluent and Bitnami and for other images
//! that follow their conventions.

use std::path::Path;

use tribunal::config::Release;
use tribunal_console::problem::Problem;

use super::yaml::Node;
use crate::import::inventory::{Entry, Inventory, Location, ServerFile, TopicFile, last_entry};
use crate::import::notes::Notes;
use crate::import::variables::{Syntax, Variables};

/// The keys that only a server has. Containers for tools and user interfaces also have variables that start with `KAFKA_`.
const SERVER_ONLY_KEYS: [&str; 6] =
    ["node.id", "broker.id", "process.roles", "listeners", "advertised.listeners", "advertised.host.name"];

/// The images that run a broker, by the last part of their names.
const IMAGES: [&str; 7] =
    ["kafka", "kafka-native", "cp-kafka", "cp-server", "cp-enterprise-kafka", "confluent-local", "kafka-docker"];

/// The settings of the `server.properties` that Apache Kafka ships. Some images start from that file.
const STOCK_SETTINGS: [&str; 3] =
    ["offsets.topic.replication.factor", "transaction.state.log.replication.factor", "transaction.state.log.min.isr"];

pub(super) fn is_compose(document: &Node) -> bool {
    document.get("services").is_some_and(|services| {
        services
            .entries()
            .iter()
            .any(|(_, service)| ["image", "build", "extends", "environment"].iter().any(|key| service.get(key).is_some()))
    }) && document.get("spring").is_none()
}

pub(super) fn read(
    documents: &[Node],
    path: &Path,
    file: &Location,
    user_variables: &Variables,
    inventory: &mut Inventory,
) -> Result<&'static str, Problem> {
    let directory = path.parent().unwrap_or(Path::new(""));
    let variables = if directory.join(".env").is_file() {
        inventory.notes.add_used(file, "the variables in .env");
        user_variables.with_fallbacks(env_file(&directory.join(".env"))?.into_iter().map(|entry| (entry.key, entry.value)))
    } else {
        user_variables.clone()
    };
    let known_servers = inventory.servers.len();
    for (name, service) in documents.iter().filter_map(|document| document.get("services")).flat_map(Node::entries) {
        let location = file.at(service.line);
        let expand = |text: &str| variables.entry("", text, location.clone(), Syntax::Compose).value;
        let image = expand(service.text_at("image").unwrap_or_default()).to_lowercase();
        let (repository, tag) = image
            .split('@')
            .next()
            .and_then(|image| image.rsplit_once(':'))
            .filter(|(_, tag)| !tag.contains('/'))
            .unwrap_or((&image, ""));
        let has_broker_image = IMAGES.contains(&repository.rsplit('/').next().unwrap_or_default());
        let command =
            ["entrypoint", "command"].into_iter().filter_map(|key| service.get(key)?.joined(" ")).collect::<Vec<_>>().join(" ");
        inventory.topics.extend(
            command
                .lines()
                .collect::<Vec<_>>()
                .join("\n")
                .split("kafka-topics")
                .skip(1)
                .filter_map(|call| parse_create_command(&expand(call), &location, &mut inventory.notes)),
        );
        let environment = environment(service, directory, has_broker_image, &location, &variables)?;
        let mut config = settings(&environment, repository.contains("confluent"));
        let is_configured = SERVER_ONLY_KEYS.iter().any(|key| last_entry(&config, key).is_some())
            && !repository.contains("rest")
            && !repository.contains("schema");
        if has_broker_image && service.get("extends").is_some()
            || !has_broker_image && is_configured && service.get("extends").is_some()
        {
            return Err(location
                .error(format!("the service `{name}` uses `extends`"), "import the output of `docker compose config` instead"));
        }
        if !(is_configured || has_broker_image && command.is_empty()) {
            inventory.notes.add_ignored(&location, format!("the service `{name}`"));
            continue;
        }
        inventory.notes.add_used(&location, &format!("the service `{name}`"));
        environment
            .iter()
            .filter(|entry| !entry.key.starts_with("KAFKA_"))
            .for_each(|entry| inventory.notes.add_unrelated(&entry.location));
        config.extend(overrides(&expand(&command), &location));
        if let Some(listed) = last_entry(&config, "create.topics") {
            inventory.topics.extend(listed.value.split(',').filter_map(|topic| parse_topic_spec(topic, &listed.location)));
        }
        let volumes = service
            .get("volumes")
            .map_or(&[][..], Node::items)
            .iter()
            .filter_map(|volume| volume.text().or(volume.text_at("target")));
        if volumes.into_iter().any(|volume| volume.contains("server.properties") || volume.contains("/mnt/shared/config")) {
            inventory
                .notes
                .assume(format!("{location}: the configuration file that `{name}` mounts is not read. Import that file as well."));
        }
        add_image_defaults(&mut config, repository, &location, &mut inventory.notes);
        let release = release(repository, tag, &location, &mut inventory.notes);
        let instances = service
            .text_at("deploy/replicas")
            .or(service.text_at("scale"))
            .and_then(|count| expand(count).parse().ok())
            .unwrap_or(1_usize);
        inventory.servers.extend(std::iter::repeat_n(
            ServerFile { config, release, is_in_full_list: true, ..ServerFile::default() },
            instances.min(64),
        ));
    }
    if inventory.servers.len() == known_servers {
        let help = "a broker is recognized by its image, such as apache/kafka, or by a variable such as KAFKA_NODE_ID";
        return Err(Problem::with_help(format!("{}: this Compose file has no Kafka broker", file.file), help));
    }
    Ok("Compose file")
}

/// Reads a file of `NAME=VALUE` lines.
fn env_file(path: &Path) -> Result<Vec<Entry>, Problem> {
    let file = Location { file: path.display().to_string().into(), line: 1 };
    let is_empty = std::fs::metadata(path).is_ok_and(|metadata| metadata.len() < 3);
    let text = if is_empty { String::new() } else { super::load(path)? };
    let entry = |(number, line): (usize, &str)| {
        let (key, value) = line.trim().trim_start_matches("export ").split_once('=').filter(|(key, _)| !key.starts_with('#'))?;
        Some(Entry::new(key.trim(), value.split(" #").next()?.trim().trim_matches(['"', '\'']), file.at(number)))
    };
    Ok((1..).zip(text.lines()).filter_map(entry).collect())
}

/// Returns the variables of a service. The `environment` key overrides the files in `env_file`.
fn environment(
    service: &Node,
    directory: &Path,
    is_broker: bool,
    location: &Location,
    variables: &Variables,
) -> Result<Vec<Entry>, Problem> {
    let mut entries = Vec::new();
    let files = service.get("env_file").into_iter().flat_map(|files| files.items().iter().chain([files]));
    for (name, node) in files.filter_map(|node| Some((node.text().or(node.text_at("path"))?, node))) {
        let path = directory.join(name);
        if path.is_file() {
            // The notes list the file's settings under the Compose file, which is the file that the user named.
            entries.extend(env_file(&path)?.into_iter().map(|entry| Entry { location: location.at(node.line), ..entry }));
        } else if is_broker && node.text_at("required") != Some("false") {
            let help = "put the file next to the Compose file, or import the output of `docker compose config`";
            return Err(location.at(node.line).error(format!("the broker's `env_file` {name} does not exist"), help));
        }
    }
    let Some(environment) = service.get("environment") else { return Ok(entries) };
    let mapped = environment.entries().iter().map(|(key, value)| (key.as_str(), value.joined(","), value.line));
    let listed = environment.items().iter().filter_map(|item| {
        let text = item.text()?;
        Some(text.split_once('=').map_or((text, None, item.line), |(key, value)| (key, Some(value.to_owned()), item.line)))
    });
    for (key, value, line) in mapped.chain(listed) {
        // A variable without a value comes from the shell that runs Compose.
        let value = value.unwrap_or_else(|| format!("${{{key}}}"));
        entries.push(variables.entry(key.trim(), value.trim().trim_matches(['"', '\'']), location.at(line), Syntax::Compose));
    }
    Ok(entries)
}

/// Converts variables such as `KAFKA_MIN_INSYNC_REPLICAS` and Bitnami's `KAFKA_CFG_MIN_INSYNC_REPLICAS` to configuration keys.
fn settings(environment: &[Entry], is_confluent: bool) -> Vec<Entry> {
    let key = |name: &str| name.to_lowercase().replace("___", "-").replace("__", "\0").replace('_', ".").replace('\0', "_");
    let with_prefix = |prefix: &'static str| {
        environment.iter().filter_map(move |entry| Some(entry.with_key(&key(entry.key.strip_prefix(prefix)?))))
    };
    // Confluent's images would turn Bitnami's prefix into keys that start with `cfg.`, which Kafka ignores.
    let plain = with_prefix("KAFKA_").filter(|entry| is_confluent || !entry.key.starts_with("cfg."));
    plain.chain(with_prefix("KAFKA_CFG_").filter(|_| !is_confluent)).collect()
}

/// Returns the `--override KEY=VALUE` arguments of `kafka-server-start.sh`.
fn overrides(command: &str, location: &Location) -> Vec<Entry> {
    let pairs = command.split("--override").skip(1).filter_map(|rest| rest.split_whitespace().next()?.split_once('='));
    pairs.map(|(key, value)| Entry::new(key.trim_matches(['"', '\'']), value.trim_matches(['"', '\'']), location.clone())).collect()
}

fn add_image_defaults(config: &mut Vec<Entry>, repository: &str, location: &Location, notes: &mut Notes) {
    // Apache's image uses its shipped configuration only if no variable sets anything.
    let is_unconfigured = SERVER_ONLY_KEYS.iter().all(|key| last_entry(config, key).is_none());
    let mut defaults: Vec<(&str, &str)> = Vec::new();
    if is_unconfigured || repository.contains("bitnami") || repository.contains("wurstmeister") {
        defaults.extend(STOCK_SETTINGS.map(|key| (key, "1")));
    }
    if is_unconfigured && last_entry(config, "zookeeper.connect").is_none() {
        defaults.extend([("node.id", "1"), ("process.roles", "broker,controller")]);
    }
    defaults.retain(|(key, _)| last_entry(config, key).is_none());
    if !defaults.is_empty() {
        let listed: Vec<String> = defaults.iter().map(|(key, value)| format!("{key}={value}")).collect();
        notes.assume(format!("{}: the broker's image sets {}.", location.file, listed.join(", ")));
    }
    config.extend(defaults.into_iter().map(|(key, value)| Entry::new(key, value, location.clone())));
}

fn release(repository: &str, tag: &str, location: &Location, notes: &mut Notes) -> Option<Release> {
    let mut numbers = tag.split(['.', '-']).map(str::parse::<u8>);
    let version = match repository {
        // Confluent Platform 7.0 contains Kafka 3.0, and 6.0 to 6.2 contain Kafka 2.6 to 2.8.
        _ if repository.contains("confluent") => match (numbers.next()?.ok()?, numbers.next()?.ok()?) {
            (major @ 7.., minor) => format!("{}.{minor}", major - 4),
            (6, minor) => format!("2.{}", minor.saturating_add(6)),
            (5, minor) => format!("2.{minor}"),
            _ => "1.0".to_owned(),
        },
        _ if repository.contains("strimzi") => tag.split_once("kafka-")?.1.to_owned(),
        // These tags start with the Scala version, as in 2.13-2.8.1.
        _ if repository.contains("wurstmeister") => tag.rsplit('-').next()?.to_owned(),
        _ if repository.contains("apache") || repository.contains("bitnami") => tag.to_owned(),
        _ => return None,
    };
    super::closest_release(&version, location, notes)
}

/// Reads the arguments of a `kafka-topics --create` command.
fn parse_create_command(call: &str, location: &Location, notes: &mut Notes) -> Option<TopicFile> {
    let call = call.replace("\\\n", " ");
    let call = call.split(['\n', ';', '&', '|']).next()?;
    let args: Vec<&str> = call
        .split_whitespace()
        .flat_map(|arg| arg.strip_prefix("--").and(arg.split_once('=')).map_or(vec![arg], |(option, value)| vec![option, value]))
        .map(|arg| arg.trim_matches(['"', '\'']))
        .collect();
    let values = |option: &'static str| {
        args.windows(2).filter_map(move |pair| if let [name, value] = pair { (*name == option).then_some(*value) } else { None })
    };
    let name = values("--topic").next().filter(|_| args.contains(&"--create"))?;
    if call.split_whitespace().skip_while(|arg| *arg != "--topic").nth(1).unwrap_or(name).contains('$')
        || ["--partitions", "--replication-factor", "--config"].into_iter().flat_map(values).any(|value| value.contains('$'))
    {
        notes.assume(format!("{location}: a topic that a script creates from shell variables is left out."));
        return None;
    }
    let entry = |option: &'static str| values(option).next().map(|value| Entry::new(option, value, location.clone()));
    let config = values("--config")
        .filter_map(|pair| pair.split_once('='))
        .map(|(key, value)| Entry::new(key, value, location.clone()))
        .collect();
    Some(TopicFile {
        partitions: entry("--partitions"),
        replication_factor: entry("--replication-factor"),
        config,
        ..TopicFile::new(name, location.clone())
    })
}

/// Reads an item of `KAFKA_CREATE_TOPICS`, such as `orders:3:2:compact`.
fn parse_topic_spec(item: &str, location: &Location) -> Option<TopicFile> {
    let mut parts = item.trim().split(':');
    let topic = TopicFile::new(parts.next().filter(|name| !name.is_empty())?, location.clone());
    let mut entry = |key: &str| parts.next().map(|value| Entry::new(key, value, location.clone()));
    Some(TopicFile {
        partitions: entry("partitions"),
        replication_factor: entry("replicas"),
        config: Vec::from_iter(entry("cleanup.policy")),
        ..topic
    })
}
