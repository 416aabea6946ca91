//! Expresses a configuration of librdkafka in the keys of the simulated Java clients.
//!
//! Every property with an equivalent key is translated, whether or not the user has set it, so no
//! default of the Java client can take the place of librdkafka's default.

use super::{CLASSIC_ONLY, Config, Property};
use crate::config::Owner;
use crate::sorted::SortedMap;

/// A number of milliseconds that no run reaches.
const NEVER: &str = "2147483647";

/// A setting of the Java client that has the effect of a property of librdkafka.
#[derive(Debug)]
pub struct JavaSetting {
    /// The key of the Java client.
    pub key: &'static str,
    /// The value, in the Java client's unit and spelling.
    pub value: String,
    /// The property that the value comes from.
    pub property: &'static Property,
}

impl Config {
    /// Returns the settings with which a Java producer or consumer behaves like this client.
    #[must_use]
    pub fn java_settings(&self, owner: Owner) -> Vec<JavaSetting> {
        let mut settings = SortedMap::<&str, JavaSetting>::new();
        for property in Property::all() {
            let has_value = self.get(property.name).is_some();
            if !has_value || (!self.is_classic() && CLASSIC_ONLY.contains(&property.name)) {
                continue;
            }
            for key in property.java_keys(owner) {
                let value = to_java(key, self.effective(owner, property));
                // Kafka differs: librdkafka waits for a response for `socket.timeout.ms`, and asks
                // the leader to wait for its followers for `request.timeout.ms`. The Java producer
                // has one timeout for both. Either one causes a retry, so the shorter one applies.
                let is_shorter =
                    |earlier: &JavaSetting| earlier.value.parse::<u32>().ok() <= value.parse().ok();
                if !settings.get(key).is_some_and(is_shorter) {
                    settings.insert(key, JavaSetting { key, value, property });
                }
            }
        }
        settings.into_values().collect()
    }

    /// Returns the value that a client uses, after `rd_kafka_conf_finalize` has adjusted it.
    fn effective(&self, owner: Owner, property: &Property) -> String {
        let is_transactional = owner == Owner::Producer && self.is_set("transactional.id");
        let transaction_timeout = self.number("transaction.timeout.ms");
        let number = match property.name {
            "enable.idempotence" => return self.is_idempotent().to_string(),
            "partition.assignment.strategy" => return self.strategies().join(","),
            "batch.size" => self.number("batch.size").min(self.number("message.max.bytes")),
            name if self.is_set(name) => return self.text(name).to_owned(),
            "fetch.max.bytes" => self.fetch_max_bytes(),
            "max.in.flight.requests.per.connection" if self.is_idempotent() => 5,
            "socket.timeout.ms" if is_transactional => transaction_timeout - 100,
            "topic.message.timeout.ms" if is_transactional => transaction_timeout,
            // Azure's load balancers drop a connection that is idle for four minutes.
            "connections.max.idle.ms"
                if self.text("bootstrap.servers").to_lowercase().contains("azure") =>
            {
                230_000
            }
            name => return self.text(name).to_owned(),
        };
        number.to_string()
    }
}

/// Converts a canonical value of librdkafka to the unit and the spelling of a Java key.
fn to_java(key: &str, value: String) -> String {
    let converted = match (key, value.as_str()) {
        ("acks", "-1") => "all",
        ("auto.offset.reset", "smallest" | "beginning") => "earliest",
        ("auto.offset.reset", "largest" | "end") => "latest",
        ("auto.offset.reset", "error") => "none",
        ("connections.max.idle.ms", "0") => "-1",
        // A consumer without periodic commits still commits when it loses partitions.
        ("auto.commit.interval.ms" | "delivery.timeout.ms" | "max.block.ms", "0")
        | ("metadata.max.age.ms", "0" | "-1") => NEVER,
        ("partitioner.adaptive.partitioning.enable", _) => "false",
        ("linger.ms", millis) => {
            return millis.parse::<f64>().expect("the value is canonical").ceil().to_string();
        }
        ("buffer.memory", kib) => {
            return (kib.parse::<u64>().expect("the value is canonical") << 10).to_string();
        }
        _ => return value,
    };
    converted.to_owned()
}
