//! The facts about librdkafka's configuration, which the import, the `rdkafka` model and the
//! remedies share.
//!
//! librdkafka configures a client in two steps. It first parses each value on its own, which
//! [`Config::set`] repeats. When it creates the client, it rejects some combinations of values
//! ([`Config::conflict`]) and adjusts some defaults to the other values. The simulator has only
//! Java's clients, so [`Config::java_settings`] expresses the result in their keys.
//!
//! `src/model/config/librdkafka.tsv` has the name, the range, the default and the equivalent Java keys of every
//! property.
//!
//! Tests: `rdkafka/tests/conformance/config.rs` and `tui/tests/program/import/librdkafka.rs`. The
//! `remedies` stage of `.ci/full` compares the table with the real library.

mod conflicts;
mod java;

pub use crate::config::librdkafka::{InvalidValue, Property};
pub use conflicts::Conflict;
pub use java::JavaSetting;

use crate::sorted::SortedMap;
use crate::time::Duration;

/// A configuration whose values have been validated one by one. The methods that read a value
/// accept any name of a property.
#[derive(Default)]
pub struct Config {
    /// The properties that were set, by canonical name.
    assignments: SortedMap<&'static str, Assignment>,
}

struct Assignment {
    property: &'static Property,
    /// The name of the property as the user wrote it.
    key: String,
    /// The value in its canonical form.
    value: String,
}

impl Config {
    /// Sets a property, which the user has named `key`.
    ///
    /// # Errors
    /// Returns an error if librdkafka rejects the value.
    pub fn set(
        &mut self,
        property: &'static Property,
        key: &str,
        value: &str,
    ) -> Result<(), InvalidValue> {
        let value = property.parse(value)?;
        self.assignments.insert(property.name, Assignment { property, key: key.to_owned(), value });
        Ok(())
    }

    /// Restores the default of a property.
    pub fn unset(&mut self, property: &Property) {
        self.assignments.remove(property.name);
    }

    /// Returns the properties that were set, each with the name that the user wrote.
    pub fn keys(&self) -> impl Iterator<Item = (&'static Property, &str)> {
        self.assignments.values().map(|assignment| (assignment.property, assignment.key.as_str()))
    }

    /// Returns the value of a property or its default. Returns `None` if the property does not
    /// exist or has neither.
    #[must_use]
    pub fn get(&self, key: &str) -> Option<&str> {
        let property = Property::find(key)?;
        let assignment = self.assignments.get(property.name);
        assignment.map(|assignment| assignment.value.as_str()).or(property.default)
    }

    /// Returns whether the user has set a property, even to its default.
    #[must_use]
    pub fn is_set(&self, key: &str) -> bool {
        self.assignments.contains_key(known(key).name)
    }

    /// Returns the value of a property, or an empty string if it has none.
    #[must_use]
    pub fn text(&self, key: &str) -> &str {
        self.get(known(key).name).unwrap_or_default()
    }

    /// Returns the value of a boolean property.
    #[must_use]
    pub fn is_on(&self, key: &str) -> bool {
        self.text(key) == "true"
    }

    /// Returns the value of an integer property.
    ///
    /// # Panics
    /// Panics if the property has another type.
    #[must_use]
    pub fn number(&self, key: &str) -> i64 {
        self.text(key).parse().expect("the property is an integer")
    }

    /// Returns the value of a property that is a number of milliseconds, possibly with a fraction.
    #[must_use]
    pub fn duration(&self, key: &str) -> Duration {
        let (millis, fraction) = self.text(key).split_once('.').unwrap_or((self.text(key), ""));
        Duration::from_millis(millis.parse().unwrap_or(0))
            .plus(Duration(format!("{fraction:0<3.3}").parse().unwrap_or(0)))
    }

    /// Returns the names in `partition.assignment.strategy`.
    #[must_use]
    pub fn strategies(&self) -> Vec<&str> {
        self.text("partition.assignment.strategy")
            .split(',')
            .map(str::trim_start)
            .filter(|strategy| !strategy.is_empty())
            .collect()
    }

    fn is_idempotent(&self) -> bool {
        self.is_set("transactional.id") || self.is_on("enable.idempotence")
    }

    fn is_classic(&self) -> bool {
        self.text("group.protocol") == "classic"
    }

    fn fetch_max_bytes(&self) -> i64 {
        let configured = self.number("fetch.max.bytes");
        let capped = configured
            .min(self.number("queued.max.messages.kbytes") * 1_024)
            .max(self.number("message.max.bytes"));
        if self.is_set("fetch.max.bytes") { configured } else { capped }
    }
}

/// The properties that only the classic group protocol supports.
const CLASSIC_ONLY: [&str; 4] = [
    "session.timeout.ms",
    "heartbeat.interval.ms",
    "partition.assignment.strategy",
    "group.protocol.type",
];

/// Returns a property that Tribunal's own code names.
fn known(key: &str) -> &'static Property {
    Property::find(key).unwrap_or_else(|| panic!("librdkafka has no property {key}"))
}
