//! The rules by which each Kafka image turns environment variables into a configuration.

use super::{Environment, contains_any, is_listed};
use crate::import::inventory::Entry;
use tribunal_core::sorted::StableSort;

/// The variables that configure the JVM or logging, without `KAFKA_`. They are not written to the
/// configuration file.
const JVM_VARIABLES: &str = "\
    VERSION OPTS HEAP_OPTS JMX_OPTS JMX_HOSTNAME JVM_PERFORMANCE_OPTS GC_LOG_OPTS LOG4J_OPTS \
                             LOG4J_LOGGERS LOG4J_ROOT_LOGLEVEL TOOLS_LOG4J_LOGLEVEL";

/// The keys that Bitnami's image also accepts without `CFG_`, apart from tuning keys that are not
/// simulated.
const BITNAMI_ALIASES: &str = "\
    advertised.listeners auto.create.topics.enable broker.id default.replication.factor \
     delete.topic.enable listeners log.dirs log.flush.interval.messages log.flush.interval.ms \
     log.message.format.version log.retention.bytes log.retention.hours log.segment.bytes \
     message.max.bytes num.partitions offsets.topic.replication.factor socket.request.max.bytes \
     transaction.state.log.min.isr transaction.state.log.replication.factor zookeeper.connect";

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Family {
    Apache,
    Confluent,
    ConfluentLocal,
    Bitnami,
    Wurstmeister,
    Debezium,
    /// Strimzi's image is started with `kafka-server-start.sh`, and reads no variables.
    Strimzi,
    Unknown,
}

pub(super) struct Image<'i> {
    pub family: Family,
    pub repository: &'i str,
    /// The last part of the repository.
    pub name: &'i str,
    tag: &'i str,
}

/// Converts a name such as `MIN_INSYNC_REPLICAS` to a configuration key.
pub(super) fn to_key(name: &str) -> String {
    name.to_lowercase().replace('_', ".").replace("...", "-").replace("..", "_")
}

impl<'i> Image<'i> {
    pub fn new(reference: &'i str) -> Self {
        let reference = reference.split("@sha").next().unwrap_or_default();
        let (repository, tag) = reference
            .rsplit_once(':')
            .filter(|(_, tag)| !tag.contains('/'))
            .unwrap_or((reference, ""));
        let mut parts = repository.rsplit('/');
        let name = parts.next().unwrap_or_default();
        let family = match (parts.next().unwrap_or_default(), name) {
            ("apache", "kafka" | "kafka-native") => Family::Apache,
            (_, "cp-kafka" | "cp-server" | "cp-enterprise-kafka") => Family::Confluent,
            (_, "confluent-local") => Family::ConfluentLocal,
            ("bitnami" | "bitnamilegacy" | "bitnamisecure", "kafka") => Family::Bitnami,
            ("wurstmeister", "kafka") => Family::Wurstmeister,
            ("debezium", "kafka") => Family::Debezium,
            ("strimzi", "kafka") => Family::Strimzi,
            _ => Family::Unknown,
        };
        Self { family, repository, name, tag }
    }

    pub fn is_kafka(&self) -> bool {
        self.family != Family::Unknown
            || is_listed(
                "kafka kafka-native kafka-docker kafka-kraft kafka-zookeeper fast-data-dev",
                self.name,
            )
    }

    /// Returns whether the image is a user interface, a monitor or another tool that does not
    /// handle the application's records.
    pub fn is_auxiliary(&self) -> bool {
        let tools = "\
            schema-registry kafka-ui kafdrop akhq kowl kafka-manager cmak control-center \
                     kafka-exporter lag-exporter topics-ui connect-ui conduktor \
                     redpandadata/console kouncil kminion kpow apicurio karapace";
        self.name != "kafka-zookeeper" && self.name.ends_with("zookeeper")
            || contains_any(self.repository, tools)
    }

    /// Returns the major and minor version of Kafka in the image, if the tag states it.
    pub fn version(&self) -> Option<(u8, u8)> {
        let version = match self.family {
            Family::Strimzi => self.tag.split_once("kafka-")?.1,
            // These tags start with the Scala version, as in 2.13-2.8.1. The image was last built
            // for Kafka 2.8.
            Family::Wurstmeister if matches!(self.tag, "" | "latest") => "2.8",
            Family::Wurstmeister => self.tag.split('-').rfind(|part| part.contains('.'))?,
            Family::Bitnami if self.tag == "2" => "2.8",
            Family::Bitnami if self.tag == "3" => "3.9",
            Family::Debezium | Family::Unknown => return None,
            _ => self.tag,
        };
        let mut numbers = version.split(['.', '-']).map(str::parse::<u8>);
        let (major, minor) = (numbers.next()?.ok()?, numbers.next()?.ok()?);
        // Confluent Platform 7.0 contains Kafka 3.0, and 6.0 to 6.2 contain Kafka 2.6 to 2.8.
        Some(match major {
            _ if !matches!(self.family, Family::Confluent | Family::ConfluentLocal) => {
                (major, minor)
            }
            7.. => (major - 4, minor),
            6 => (2, minor.saturating_add(6)),
            5 => (2, minor),
            _ => (1, 0),
        })
    }

    pub fn is_before(&self, version: (u8, u8)) -> bool {
        self.version().is_some_and(|actual| actual < version)
    }

    /// Returns the paths from which the start script reads a configuration file, with the highest
    /// precedence first.
    pub fn config_paths(&self) -> &'static [&'static str] {
        match self.family {
            Family::Apache => &["/mnt/shared/config/server.properties"],
            Family::Bitnami => &[
                "/opt/bitnami/kafka/config/server.properties",
                "/bitnami/kafka/config/server.properties",
            ],
            Family::Wurstmeister => &["/opt/kafka/config/server.properties"],
            Family::Debezium => &["/kafka/config/server.properties"],
            _ => &[],
        }
    }

    /// Returns whether the image declares a volume for /var/lib/kafka/data.
    pub fn has_data_volume(&self) -> bool {
        matches!(self.family, Family::Apache | Family::Confluent | Family::ConfluentLocal)
            && self.name != "kafka-native"
    }

    /// Returns the data directory of a broker that does not set `log.dirs`.
    pub fn data_directory(&self) -> Option<&'static str> {
        match self.family {
            Family::Confluent => Some("/var/lib/kafka/data"),
            Family::ConfluentLocal => Some("/tmp/kraft-combined-logs"),
            Family::Bitnami => Some("/bitnami/kafka/data"),
            Family::Wurstmeister => Some("/kafka/kafka-logs"),
            Family::Debezium => Some("/kafka/data"),
            _ => None,
        }
    }

    /// Returns the key that a variable sets.
    pub fn key(&self, variable: &str) -> Option<String> {
        if self.family == Family::Debezium {
            match variable {
                "BROKER_ID" | "NODE_ID" | "ZOOKEEPER_CONNECT" => return Some(to_key(variable)),
                "NODE_ROLE" => return Some("process.roles".to_owned()),
                "KAFKA_BROKER_ID" | "KAFKA_NODE_ID" | "KAFKA_LOG_DIRS" => return None,
                _ => {}
            }
        }
        let name =
            variable.strip_prefix("KAFKA_").filter(|name| !is_listed(JVM_VARIABLES, name))?;
        match (self.family, name.strip_prefix("CFG_")) {
            (Family::Bitnami | Family::Unknown, Some(name)) => Some(to_key(name)),
            (Family::Bitnami, None) => self.bitnami_alias(&to_key(name)).map(str::to_owned),
            _ => Some(to_key(name)),
        }
    }

    fn bitnami_alias<'k>(&self, key: &'k str) -> Option<&'k str> {
        match key {
            "logs.dirs" => Some("log.dirs"),
            "segment.bytes" => Some("log.segment.bytes"),
            "max.message.bytes" => Some("message.max.bytes"),
            "node.id" | "process.roles" if !self.is_before((3, 2)) => Some(key),
            "controller.quorum.voters"
                if !self.is_before((3, 2)) && self.version().is_none_or(|it| it < (4, 1)) =>
            {
                Some(key)
            }
            "controller.quorum.bootstrap.servers" if !self.is_before((4, 0)) => Some(key),
            _ => is_listed(BITNAMI_ALIASES, key).then_some(key),
        }
    }

    pub fn settings(&self, environment: &Environment) -> Vec<Entry> {
        let mut variables: Vec<&Entry> = environment.values().collect();
        // In Bitnami's image, an alias overwrites the variable with `CFG_`.
        variables.stable_sort_by_key(|entry| {
            entry.key.starts_with("KAFKA_CFG_") != (self.family == Family::Bitnami)
        });
        let mut settings = Environment::new();
        for variable in variables {
            let Some(key) = self.key(&variable.key) else { continue };
            let mut entry = variable.with_key(&key);
            if variable.key == "NODE_ROLE" && entry.value == "combined" {
                entry.value = "broker,controller".to_owned();
            }
            if self.family != Family::ConfluentLocal || !entry.value.is_empty() {
                settings.insert(key, entry);
            }
        }
        settings.into_values().collect()
    }
}
