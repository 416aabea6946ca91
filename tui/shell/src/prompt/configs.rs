//! `configs` and `kafka-configs.sh`: sets, deletes and describes configurations.

use std::fmt;

use tribunal_core::config::known::storable;
use tribunal_core::config::{Lookup, Owner};
use tribunal_core::error::ErrorCode;
use tribunal_core::ids::{BrokerId, ProcessId};
use tribunal_core::internal::validate_settings;
use tribunal_core::internal::{AdminCall, ConfigOwner};
use tribunal_core::live::Live;
use tribunal_core::protocol::{ConfigResource, ConfigSource, DescribedConfig, NewTopic};
use tribunal_core::sorted::StableSort;

use super::admin;
use super::commands::{LineAction, note_unused, tool_action, usage_error};
use super::error::CommandError;
use super::faults::server_names;
use super::options::{AllowedOptions, Options, one_pair, pairs, split_list};

/// The resource that a configuration belongs to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum ConfigEntity {
    Topic(String),
    /// A broker, written as `1` or `b1`.
    Broker(String),
    /// The cluster-wide defaults for all brokers.
    Cluster,
}

/// Formats the resource as it is written in an admin command.
impl fmt::Display for ConfigEntity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.to_owner().fmt(f)
    }
}

impl ConfigEntity {
    pub(super) fn to_owner(&self) -> ConfigOwner<'_> {
        match self {
            Self::Topic(topic) => ConfigOwner::Topic(topic),
            Self::Broker(broker) => ConfigOwner::Broker(broker),
            Self::Cluster => ConfigOwner::Cluster,
        }
    }

    /// Returns the name to use for this resource in error messages.
    pub(super) fn subject(&self) -> String {
        if let Self::Topic(topic) = self { topic.clone() } else { self.to_string() }
    }

    fn owner(&self) -> Owner {
        if let Self::Topic(_) = self { Owner::Topic } else { Owner::Broker }
    }

    /// Returns the configuration source that Kafka reports for values that were set directly on
    /// this resource.
    fn dynamic_source(&self) -> ConfigSource {
        match self {
            Self::Topic(_) => ConfigSource::Topic,
            Self::Broker(_) => ConfigSource::DynamicBroker,
            Self::Cluster => ConfigSource::DynamicDefault,
        }
    }

    /// Returns `None` for an invalid broker ID, which the admin command reports.
    fn to_resource(&self) -> Option<ConfigResource> {
        Some(match self {
            Self::Topic(topic) => ConfigResource::Topic(topic.clone()),
            Self::Broker(id) => {
                ConfigResource::Broker(BrokerId(id.trim_start_matches('b').parse().ok()?))
            }
            Self::Cluster => ConfigResource::Cluster,
        })
    }

    fn check_name(&self) -> Result<(), CommandError> {
        if let Self::Topic(topic) = self { admin::check_topic_name(topic) } else { Ok(()) }
    }
}

pub(super) const OPTIONS: AllowedOptions = AllowedOptions { flags: "all", ..AllowedOptions::NONE };

pub(super) fn read(options: &mut Options) -> Result<LineAction, CommandError> {
    let words = options.words();
    let Some((action, rest)) = words.split_first() else { return Err(usage_error("configs")) };
    let (resource, rest) = match rest {
        ["topic", name, rest @ ..] => (ConfigEntity::Topic((*name).to_owned()), rest),
        ["broker", name, rest @ ..] => (ConfigEntity::Broker(server_names(name)), rest),
        ["cluster", rest @ ..] => (ConfigEntity::Cluster, rest),
        _ => return Err(usage_error("configs")),
    };
    match (*action, rest) {
        ("set", pairs) => {
            options.accept_only("configs set", &[])?;
            let set = pairs.iter().map(|pair| one_pair(pair)).collect::<Result<Vec<_>, _>>()?;
            LineAction::run(move |cluster| alter(&mut cluster.live, &resource, &set, &[]))
        }
        ("unset", keys) => {
            options.accept_only("configs unset", &[])?;
            let deleted: Vec<String> = keys.iter().map(|key| (*key).to_owned()).collect();
            LineAction::run(move |cluster| alter(&mut cluster.live, &resource, &[], &deleted))
        }
        ("describe", []) => {
            let all = options.has("all");
            LineAction::run(move |cluster| describe(&mut cluster.live, &resource, all))
        }
        _ => Err(usage_error("configs")),
    }
}

pub(super) const TOOL_OPTIONS: AllowedOptions = AllowedOptions {
    valued: "entity-type entity-name topic broker add-config command-config",
    repeated: "delete-config",
    flags: "alter describe all entity-default broker-defaults",
    unsupported: "add-config-file broker-logger client client-defaults client-metrics group ip \
                  ip-defaults user user-defaults",
    ..AllowedOptions::NONE
};

/// The Kafka entity types that the simulated cluster does not support.
const OTHER_TYPES: [&str; 6] =
    ["clients", "users", "ips", "client-metrics", "groups", "broker-loggers"];

/// The entities that a command selects.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Entities {
    One(ConfigEntity),
    AllTopics,
    AllBrokers,
}

pub(super) fn parse_tool(options: &mut Options) -> Result<LineAction, CommandError> {
    let action = tool_action(options, &["alter", "describe"])?;
    options.reject_with("describe", &["add-config", "delete-config"])?;
    let entities = Entities::read(options)?;
    let all = options.has("all");
    if action == "describe" {
        return LineAction::run(move |cluster| describe_all(&mut cluster.live, &entities, all));
    }
    note_unused(options, action, "all");
    let error_message = match entities {
        Entities::One(resource) => {
            let set = options.all("add-config").map(pairs).collect::<Result<Vec<_>, _>>()?.concat();
            let deleted: Vec<_> =
                options.all("delete-config").flat_map(split_list).map(str::to_owned).collect();
            if !set.is_empty() || !deleted.is_empty() {
                return LineAction::run(move |cluster| {
                    alter(&mut cluster.live, &resource, &set, &deleted)
                });
            }
            "At least one of --add-config, --add-config-file, or --delete-config must be specified \
             with --alter"
        }
        Entities::AllTopics => "An entity name must be specified with --alter of topics",
        Entities::AllBrokers => {
            "An entity-name or default entity must be specified with --alter of users, clients, \
             brokers or ips"
        }
    };
    Err(CommandError::invalid(error_message))
}

impl Entities {
    /// Reads the selected entities from either a shorthand option (`--topic orders`), or
    /// `--entity-type` with `--entity-name` or `--entity-default`.
    fn read(options: &Options) -> Result<Self, CommandError> {
        let flags = [("topic", "topics"), ("broker", "brokers"), ("broker-defaults", "brokers")];
        let mut flags = flags.into_iter().filter(|(flag, _)| options.has(flag));
        let kind = options.get("entity-type");
        if let Some(kind) = kind.filter(|kind| !["topics", "brokers"].contains(kind)) {
            let error_message = if OTHER_TYPES.contains(&kind) {
                format!(
                    "the simulator does not support the entity type {kind}; use topics or brokers"
                )
            } else {
                format!(
                    "Invalid entity type {kind}, the entity type must be one of topics, brokers, \
                     {}",
                    OTHER_TYPES.join(", ")
                )
            };
            return Err(CommandError::invalid(error_message));
        }
        let (name, is_default) = (options.get("entity-name"), options.has("entity-default"));
        let Some((flag, flag_kind)) = flags.next() else {
            return Self::from_type(kind, name, is_default);
        };
        let error_message = match flags.next().map(|(_, other)| other).or(kind) {
            Some(other) if other == flag_kind => {
                format!("Duplicate entity type(s) specified: {other}")
            }
            Some(_) => {
                "Only 'users' and 'clients' entity types may be specified together".to_owned()
            }
            None if name.is_some() || is_default => "--entity-{type,name,default} should not be \
                                                     used in conjunction with specific entity \
                                                     flags"
                .to_owned(),
            None if flag == "broker-defaults" => {
                return Self::from_type(Some(flag_kind), None, true);
            }
            None => return Self::from_type(Some(flag_kind), options.get(flag), false),
        };
        Err(CommandError::invalid(error_message))
    }

    fn from_type(
        kind: Option<&str>,
        name: Option<&str>,
        is_default: bool,
    ) -> Result<Self, CommandError> {
        let error_message = match (kind, name, is_default) {
            (None, ..) => "At least one entity type must be specified".to_owned(),
            (Some(_), Some(_), true) => {
                "--entity-name and --entity-default cannot be specified together".to_owned()
            }
            (Some("topics"), None, true) => "topics have no default entity. An entity name must \
                                             be specified with --alter of topics"
                .to_owned(),
            (Some("topics"), None, false) => return Ok(Self::AllTopics),
            (Some("topics"), Some(topic), false) => {
                return Ok(Self::One(ConfigEntity::Topic(topic.to_owned())));
            }
            (Some(_), None, true) => return Ok(Self::One(ConfigEntity::Cluster)),
            (Some(_), None, false) => return Ok(Self::AllBrokers),
            (Some(_), Some(id), false) if id.parse::<u32>().is_ok() => {
                return Ok(Self::One(ConfigEntity::Broker(id.to_owned())));
            }
            (Some(_), Some(id), false) => {
                format!(
                    "The entity name for brokers must be a valid integer broker id, but it is: \
                     {id}"
                )
            }
        };
        Err(CommandError::invalid(error_message))
    }
}

/// Sets and deletes configuration keys. As in Kafka, nothing changes if any key is invalid.
fn alter(
    live: &mut Live,
    resource: &ConfigEntity,
    set: &[(String, String)],
    deleted: &[String],
) -> Result<String, CommandError> {
    if set.is_empty() && deleted.is_empty() {
        return Err(CommandError::invalid("specify at least one key to set or delete"));
    }
    resource.check_name()?;
    // Hide the passwords first, so that no error message can quote them.
    let stored = |(key, value): &(String, String)| {
        (key.clone(), storable(resource.owner(), key, value).to_owned())
    };
    let set: &[(String, String)] = &set.iter().map(stored).collect::<Vec<_>>();
    check_whitespace(set)?;
    let changes = set.iter().map(|(key, value)| (key.as_str(), Some(value.as_str())));
    let changes: Vec<_> = changes.chain(deleted.iter().map(|key| (key.as_str(), None))).collect();
    if let Some(resource) = resource.to_resource() {
        validate(live, &resource, &changes)?;
    }
    // Validate the deletions before sending anything. Kafka sets and deletes keys in a single
    // request (KIP-339), but the shell sends two requests.
    check_deleted(resource, deleted)?;
    if !set.is_empty() {
        admin::request(
            live,
            AdminCall::SetConfigs(resource.to_owner(), set),
            &resource.subject(),
            ErrorCode::InvalidConfig,
        )
        .map_err(|error| missing_broker(error, resource, "incrementalAlterConfigs"))?;
    }
    if !deleted.is_empty() {
        admin::request(
            live,
            AdminCall::UnsetConfigs(resource.to_owner(), deleted),
            &resource.subject(),
            ErrorCode::InvalidConfig,
        )
        .map_err(|error| missing_broker(error, resource, "incrementalAlterConfigs"))?;
    }
    let updated = match resource {
        ConfigEntity::Cluster => "default config for brokers in the cluster".to_owned(),
        _ => format!("config for {resource}"),
    };
    Ok(format!("{}Completed updating {updated}.", notes_without_effect(resource.owner(), set)))
}

/// Returns a note for each configuration key that the simulator does not model. The cluster still
/// stores these keys and reports their values.
pub(super) fn notes_without_effect(owner: Owner, set: &[(String, String)]) -> String {
    let keys = set.iter().map(|(key, _)| key).filter(|key| owner.lookup(key) == Lookup::Known);
    keys.map(|key| format!("note: {key} has no effect in the simulator\n")).collect()
}

/// Rejects the changes that Kafka rejects. An admin command alone would accept a scaled size.
fn validate(
    live: &Live,
    resource: &ConfigResource,
    changes: &[(&str, Option<&str>)],
) -> Result<(), CommandError> {
    validate_settings(live.world(), |validator| validator.validate(resource, changes))
        .map_err(|rejection| CommandError::new(rejection.code, rejection.message))
}

fn describe_all(live: &mut Live, entities: &Entities, all: bool) -> Result<String, CommandError> {
    let resources: Vec<ConfigEntity> = match entities {
        Entities::One(resource) => vec![resource.clone()],
        Entities::AllTopics => {
            admin::topics(live)?.into_iter().map(|topic| ConfigEntity::Topic(topic.name)).collect()
        }
        Entities::AllBrokers => {
            // Skip fenced brokers, because a request to a fenced broker would block until that
            // broker returns.
            let brokers = live.servers().filter_map(|(process, _)| match process {
                ProcessId::Broker(broker) if live.is_unfenced(broker) => {
                    Some(ConfigEntity::Broker(broker.0.to_string()))
                }
                _ => None,
            });
            // Kafka's tool prints the cluster-wide broker defaults last.
            brokers.chain([ConfigEntity::Cluster]).collect()
        }
    };
    resources.iter().map(|resource| describe(live, resource, all)).collect()
}

/// Formats the configuration keys that were set on a resource, or every key if `all` is true.
fn describe(live: &mut Live, resource: &ConfigEntity, all: bool) -> Result<String, CommandError> {
    resource.check_name()?;
    let mut configs = admin::configs(live, resource)
        .map_err(|error| missing_broker(error, resource, "describeConfigs"))?;
    configs.stable_sort_by(|a, b| a.key.cmp(&b.key));
    let kind = if all { "All" } else { "Dynamic" };
    let mut text = match resource {
        ConfigEntity::Cluster => "Default configs for brokers in the cluster are:\n".to_owned(),
        _ => format!("{kind} configs for {resource} are:\n"),
    };
    for DescribedConfig { key, value, source } in
        configs.iter().filter(|config| all || config.source == resource.dynamic_source())
    {
        // By default, Kafka has no selector class and reads from the leader. `LeaderSelector` is
        // only the name that scenarios use for this default.
        let is_null =
            value.is_empty() || (key == "replica.selector.class" && value == "LeaderSelector");
        if is_null && *source == ConfigSource::Default {
            text += &format!("  {key}=null sensitive=false synonyms={{}}\n");
            continue;
        }
        text += &format!(
            "  {key}={value} sensitive=false synonyms={{{}:{key}={value}}}\n",
            source_name(*source)
        );
    }
    if all && *resource != ConfigEntity::Cluster {
        let hidden = resource
            .owner()
            .ignored_keys()
            .iter()
            .filter(|candidate| configs.iter().all(|config| config.key != **candidate))
            .count();
        text += &format!(
            "note: {hidden} other Kafka keys are not shown because they have no effect in the \
             simulator\n"
        );
    }
    Ok(text)
}

/// Rejects the configuration of a new topic if Kafka would, or if a value contains whitespace.
pub(super) fn check_topic(
    live: &Live,
    name: &str,
    set: &[(String, String)],
) -> Result<(), CommandError> {
    check_whitespace(set)?;
    let topic = NewTopic {
        name: name.to_owned(),
        partitions: 1,
        replication_factor: 1,
        assignment: Vec::new(),
        config: set.to_vec(),
    };
    validate_settings(live.world(), |validator| validator.validate_new_topic(&topic))
        .map_err(|rejection| CommandError::new(rejection.code, rejection.message))
}

fn check_whitespace(set: &[(String, String)]) -> Result<(), CommandError> {
    match set.iter().find(|(key, value)| {
        key.contains(char::is_whitespace) || value.contains(char::is_whitespace)
    }) {
        Some((key, value)) => Err(CommandError::invalid(format!(
            "`{key}={value}` contains whitespace, which the simulator does not accept in keys or \
             values"
        ))),
        None => Ok(()),
    }
}

/// Rejects configuration keys that cannot be deleted.
fn check_deleted(resource: &ConfigEntity, deleted: &[String]) -> Result<(), CommandError> {
    let owner = resource.owner();
    for key in deleted {
        if let Lookup::Unknown(_) = owner.lookup(key) {
            let error_message = format!("unknown {} configuration key `{key}`", owner.as_str());
            return Err(CommandError::new(ErrorCode::InvalidConfig, error_message));
        }
    }
    Ok(())
}

/// Converts a timeout for an unavailable broker into Kafka's error message. Kafka's tool waits for
/// such a broker until the request times out.
fn missing_broker(error: CommandError, resource: &ConfigEntity, call: &str) -> CommandError {
    // A request for one broker's configuration must go to that broker, not to any live broker.
    if error.is(ErrorCode::RequestTimedOut) && matches!(resource, ConfigEntity::Broker(_)) {
        let error_message = format!(
            "Timed out waiting for a node assignment. Call: {call} ({resource} does not exist, or \
             is down)"
        );
        return CommandError::new(ErrorCode::RequestTimedOut, error_message);
    }
    error
}

/// Returns the name that `kafka-configs.sh --describe` prints for a configuration source.
fn source_name(source: ConfigSource) -> &'static str {
    match source {
        ConfigSource::Topic => "DYNAMIC_TOPIC_CONFIG",
        ConfigSource::Group => "DYNAMIC_GROUP_CONFIG",
        ConfigSource::DynamicBroker => "DYNAMIC_BROKER_CONFIG",
        ConfigSource::DynamicDefault => "DYNAMIC_DEFAULT_BROKER_CONFIG",
        ConfigSource::Static => "STATIC_BROKER_CONFIG",
        ConfigSource::Default => "DEFAULT_CONFIG",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_entities_by_type_or_flag() {
        let entities = |line: &str| {
            let words = super::super::tokenizer::split(line).expect("the line can be tokenized");
            Entities::read(&Options::read(&words, &TOOL_OPTIONS).expect("the options are valid"))
                .expect("the entities are valid")
        };
        let topic = || Entities::One(ConfigEntity::Topic("t".to_owned()));
        assert_eq!(entities("--entity-type topics --entity-name t"), topic());
        assert_eq!(entities("--topic t"), topic());
        assert_eq!(entities("--entity-type topics"), Entities::AllTopics);
        assert_eq!(entities("--entity-type brokers"), Entities::AllBrokers);
        assert_eq!(
            entities("--entity-type brokers --entity-default"),
            Entities::One(ConfigEntity::Cluster)
        );
    }
}
