//! Parses a configuration, and reports an invalid key or value as the `rdkafka` crate does.

use std::collections::BTreeMap;
use std::ffi::CString;

use tribunal::config::nearest;
use tribunal_core::internal::librdkafka::{Config, InvalidValue, Property};

use crate::error::{KafkaError, KafkaResult, RDKafkaConfRes};

/// A configuration whose keys and values have been validated one by one.
pub struct NativeClientConfig(pub(super) Config);

impl NativeClientConfig {
    /// Returns the value of a property, or its default if it has not been set.
    ///
    /// # Errors
    /// Returns an error if the property does not exist, or if it has neither a value nor a default.
    pub fn get(&self, key: &str) -> KafkaResult<String> {
        self.0.get(key).map(str::to_owned).ok_or_else(|| {
            let reason = "Unknown configuration name".to_owned();
            KafkaError::ClientConfig(
                RDKafkaConfRes::RD_KAFKA_CONF_UNKNOWN,
                reason,
                key.to_owned(),
                String::new(),
            )
        })
    }
}

pub(super) fn parse(keys: &BTreeMap<String, String>) -> KafkaResult<Config> {
    let mut config = Config::default();
    for (key, value) in keys {
        CString::new(format!("{key}{value}"))?;
        let error =
            |code, reason| KafkaError::ClientConfig(code, reason, key.clone(), value.clone());
        let Some(property) = Property::find(key) else {
            return Err(error(RDKafkaConfRes::RD_KAFKA_CONF_UNKNOWN, unknown_key(key)));
        };
        if let Err(reason) = config.set(property, key, value) {
            return Err(error(RDKafkaConfRes::RD_KAFKA_CONF_INVALID, invalid_value(key, &reason)));
        }
    }
    Ok(config)
}

fn unknown_key(key: &str) -> String {
    let suggestion = nearest(key, Property::all().map(Property::short_name))
        .map(|suggestion| format!(" (`{suggestion}`?)"))
        .unwrap_or_default();
    format!("No such configuration property{suggestion}:")
}

fn invalid_value(key: &str, reason: &InvalidValue) -> String {
    let subject = format!("Configuration property \"{key}\"");
    match reason {
        InvalidValue::OutOfRange { number, low, high } => {
            format!("{subject} value {number} is outside allowed range {low}..{high}\n")
        }
        _ => format!("{subject} {reason}:"),
    }
}
