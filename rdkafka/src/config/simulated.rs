//! Translates a parsed configuration into the settings of the simulated clients.

use tribunal::Duration;
use tribunal::config::{ConfigError, ConsumerConfig, Owner, ProducerConfig, Profile};
use tribunal::context::LibrdkafkaSettings;
use tribunal::service::client::{bootstrap_servers, warn};

use super::{Config, Role};
use crate::error::{KafkaError, KafkaResult};

/// Adds a warning to the verdict for each setting that would affect a real client but that the
/// simulation ignores.
pub(crate) fn warn_of_ignored_keys(config: &Config, role: Role) {
    for (property, key) in config.keys() {
        let value = config.text(property.name);
        let is_ignored = match property.name {
            "metadata.broker.list" => {
                !value.is_empty()
                    && bootstrap_servers().is_some_and(|servers| !servers.contains(value))
            }
            "allow.auto.create.topics" => role == Role::Producer && value == "false",
            _ => !property.is_simulated && property.default != Some(value),
        };
        // The warning omits the value, which may be a password.
        if is_ignored && property.is_read_by(role.owner()) {
            warn(&format!("sets `{key}`, which is not simulated and has no effect in this run"));
        }
    }
}

pub(crate) fn settings(config: &Config) -> LibrdkafkaSettings {
    let mut settings = LibrdkafkaSettings::default();
    // A service that sets no `bootstrap.servers` at all connects to the simulated cluster.
    settings.has_no_brokers =
        config.is_set("bootstrap.servers") && config.text("bootstrap.servers").is_empty();
    settings.statistics_interval = Some(config.duration("statistics.interval.ms"))
        .filter(|interval| *interval > Duration::ZERO);
    let key = "sticky.partitioning.linger.ms";
    let linger = config.duration("linger.ms");
    settings.sticky_linger = if config.is_set(key) {
        config.duration(key)
    } else {
        Duration::from_millis(linger.plus(linger).as_millis())
    };
    settings.topic_propagation = Some(config.duration("topic.metadata.propagation.max.ms"));
    settings.reports_end = config.is_on("enable.partition.eof");
    settings
}

pub(crate) fn producer(config: &Config) -> KafkaResult<ProducerConfig> {
    let mut producer = ProducerConfig::of(Profile::Kafka);
    for setting in config.java_settings(Owner::Producer) {
        producer.set(setting.key, &setting.value).map_err(to_config_error)?;
    }
    // Unlike the Java client, librdkafka accepts a fraction of a millisecond.
    producer.linger =
        config.duration("linger.ms").min(Duration(producer.delivery_timeout.0.saturating_sub(100)));
    // `send` enforces the limits of the queue, so the simulated producer must never wait for
    // memory.
    producer.buffer_memory = 1 << 40;
    // `send` also enforces `message.max.bytes` for each record, and librdkafka lets a request
    // exceed that size by its headers.
    producer.max_request_size += 128;
    Ok(producer)
}

pub(crate) fn consumer(config: &Config) -> KafkaResult<ConsumerConfig> {
    let mut consumer = ConsumerConfig::of(Profile::Kafka);
    for setting in config.java_settings(Owner::Consumer) {
        consumer.set(setting.key, &setting.value).map_err(to_config_error)?;
    }
    Ok(consumer)
}

/// Converts the error for a value that librdkafka accepts but that cannot be simulated, such as
/// `acks=2`.
fn to_config_error(error: ConfigError) -> KafkaError {
    KafkaError::ClientCreation(format!("the simulation does not support this setting: {error}"))
}
