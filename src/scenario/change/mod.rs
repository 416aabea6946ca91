//! Changes to a scenario, which come from `--set`, `--fault`, alternatives, remedies and menus.
//!
//! A [`Change`] edits the scenario's value, which is then resolved like any other. A value is
//! therefore valid in a setting if and only if it is valid in the file, and every run can be written
//! as one file.
//!
//! Tests: `tests/runs/scenarios/settings.rs` and `tests/runs/scenarios/one_file.rs`.

mod conflicts;
pub(crate) mod edits;
pub(crate) mod one_file;
pub(crate) mod options;
mod setting;
mod write;

use std::fmt;

pub(crate) use self::setting::{is_fixed, parse_all};
pub(crate) use self::write::{apply, overwrite};
use crate::file::FaultEntry;
use tribunal_model::config::{KafkaKey, Owner};

#[derive(Clone, Debug, PartialEq)]
pub enum Change {
    /// Sets a key to a value in the syntax of `--set`. `None` removes the key, which restores its
    /// default.
    Set {
        scope: Scope,
        key: Key,
        value: Option<String>,
    },
    AddFault(Box<FaultEntry>),
    RemoveFaults(Faults),
}

/// The table that holds a key.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Scope {
    Cluster,
    Variants,
    Network,
    Disk,
    Chaos,
    Topic(String),
    /// A table of producers, or one of its clients.
    Producer(String),
    /// A table of consumers, or one of its clients.
    Consumer(String),
    /// The producer with which a consumer's application writes its output.
    Output(String),
    User(String),
    Certificate(String),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Key {
    Kafka(KafkaKey),
    /// Any other key in a `config` table, such as a topic default or a key without an effect.
    OtherKafka(String),
    /// A key of the scenario format, such as `load.rate`.
    Scenario(String),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Faults {
    /// The entries of `[[faults]]` that have this action.
    Kind(&'static str),
    /// The entry of `[[faults]]` at this index.
    One(usize),
    /// All entries of `[[clocks]]`.
    Clocks,
}

impl Change {
    pub fn set(scope: Scope, key: impl Into<Key>, value: impl fmt::Display) -> Self {
        Self::Set { scope, key: key.into(), value: Some(value.to_string()) }
    }

    pub fn remove(scope: Scope, key: impl Into<Key>) -> Self {
        Self::Set { scope, key: key.into(), value: None }
    }

    /// Returns the key and the value for `--set`, or `None` for a fault that is added.
    #[must_use]
    pub fn setting(&self) -> Option<(String, String)> {
        let faults = match self {
            Self::Set { scope, key, value } => {
                return Some((scope.setting(key.name()), value.clone().unwrap_or_default()));
            }
            Self::AddFault(_) => return None,
            Self::RemoveFaults(Faults::Kind(key)) => (*key).to_owned(),
            Self::RemoveFaults(Faults::One(index)) => (index + 1).to_string(),
            Self::RemoveFaults(Faults::Clocks) => "clocks".to_owned(),
        };
        Some((format!("fault.{faults}"), "off".to_owned()))
    }
}

impl Scope {
    /// Returns the name of a key in the syntax of `--set`.
    #[must_use]
    pub fn setting(&self, key: &str) -> String {
        match self {
            Self::Cluster | Self::Variants => key.to_owned(),
            Self::Network => format!("network.{key}"),
            Self::Disk => format!("disk.{key}"),
            Self::Chaos => format!("chaos.{key}"),
            Self::Topic(name) => format!("topic.{name}.{key}"),
            Self::Producer(name) => format!("producer.{name}.{key}"),
            Self::Consumer(name) => format!("consumer.{name}.{key}"),
            Self::Output(name) => format!("consumer.{name}.processing.writes.{key}"),
            Self::User(name) => format!("user.{name}.{key}"),
            Self::Certificate(name) => format!("certificate.{name}.{key}"),
        }
    }

    /// Returns the name that selects an entry of a list.
    #[must_use]
    pub fn name(&self) -> Option<&str> {
        match self {
            Self::Cluster | Self::Variants | Self::Network | Self::Disk | Self::Chaos => None,
            Self::Topic(name)
            | Self::Producer(name)
            | Self::Consumer(name)
            | Self::Output(name)
            | Self::User(name)
            | Self::Certificate(name) => Some(name),
        }
    }

    /// Returns the owner of the keys in the scope's `config` table, if it has one.
    #[must_use]
    pub fn owner(&self) -> Option<Owner> {
        match self {
            Self::Cluster => Some(Owner::Broker),
            Self::Topic(_) => Some(Owner::Topic),
            Self::Producer(_) | Self::Output(_) => Some(Owner::Producer),
            Self::Consumer(_) => Some(Owner::Consumer),
            _ => None,
        }
    }

    /// Returns the top-level key, and the tables below it or below its entry.
    fn path(&self) -> (&'static str, &'static [&'static str]) {
        match self {
            Self::Cluster => ("cluster", &[]),
            Self::Variants => ("variants", &[]),
            Self::Network => ("network", &[]),
            Self::Disk => ("disk", &[]),
            Self::Chaos => ("chaos", &[]),
            Self::Topic(_) => ("topics", &[]),
            Self::Producer(_) => ("producers", &[]),
            Self::Consumer(_) => ("consumers", &[]),
            Self::Output(_) => ("consumers", &["processing", "writes"]),
            Self::User(_) => ("users", &[]),
            Self::Certificate(_) => ("certificates", &[]),
        }
    }
}

impl Key {
    #[must_use]
    pub fn name(&self) -> &str {
        match self {
            Self::Kafka(key) => key.name(),
            Self::OtherKafka(name) | Self::Scenario(name) => name,
        }
    }
}

impl From<KafkaKey> for Key {
    fn from(key: KafkaKey) -> Self {
        Self::Kafka(key)
    }
}
