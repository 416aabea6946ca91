//! The entities that client quotas apply to (KIP-13, KIP-55 and KIP-612), and the validation of
//! their values.
//!
//! Source: Kafka's `ClientQuotaControlManager` and `QuotaConfig`.

use std::fmt;

use crate::event::canonical::{record_fields, tagged_union};

/// One component of a [`QuotaEntity`].
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum QuotaName {
    /// The entity has no such component.
    #[default]
    Absent,
    /// The quota applies to every name that has no specific quota.
    Default,
    Named(String),
}

/// A user, a client ID, a combination of the two, or an IP address.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub struct QuotaEntity {
    pub user: QuotaName,
    pub client: QuotaName,
    pub ip: QuotaName,
}

impl QuotaEntity {
    /// The key of the produce quota, in bytes per second and broker.
    pub const PRODUCER_BYTE_RATE: &str = "producer_byte_rate";
    /// The key of the fetch quota, in bytes per second and broker.
    pub const CONSUMER_BYTE_RATE: &str = "consumer_byte_rate";

    /// Creates the entity for a user and a client ID.
    #[must_use]
    pub fn new(user: QuotaName, client: QuotaName) -> Self {
        Self { user, client, ip: QuotaName::Absent }
    }

    /// Checks the key and the value of a quota. The error is the message that Kafka returns with
    /// INVALID_REQUEST.
    pub fn check(&self, key: &str, value: f64) -> Result<(), String> {
        let integer_limit = match (self.ip != QuotaName::Absent, key) {
            (false, Self::PRODUCER_BYTE_RATE | Self::CONSUMER_BYTE_RATE) => {
                Some((9.223_372_036_854_776e18, "a LONG"))
            }
            (false, "request_percentage" | "controller_mutation_rate") => None,
            (true, "connection_creation_rate") => Some((f64::from(i32::MAX), "an INT")),
            _ => return Err(format!("Invalid configuration key {key}")),
        };
        match integer_limit {
            _ if value <= 0.0 || value.is_nan() => {
                Err(format!("Quota {key} must be greater than 0"))
            }
            Some((max, kind)) if value > max => {
                Err(format!("Proposed value for {key} is too large for {kind}."))
            }
            Some(_) if value.fract() > 1e-6 => Err(format!("{key} cannot be a fractional value.")),
            _ => Ok(()),
        }
    }
}

impl fmt::Display for QuotaEntity {
    /// Writes the entity as in an `[[admin]]` command, such as `user alice client <default>`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let part = |(kind, name): (&str, &QuotaName)| match name {
            QuotaName::Absent => None,
            QuotaName::Default => Some(format!("{kind} <default>")),
            QuotaName::Named(name) => Some(format!("{kind} {name}")),
        };
        let parts = [("user", &self.user), ("client", &self.client), ("ip", &self.ip)]
            .into_iter()
            .filter_map(part);
        f.write_str(&parts.collect::<Vec<_>>().join(" "))
    }
}

tagged_union!(QuotaName, "quota name", { 0 Absent, 1 Default, 2 Named(name) });
record_fields!(QuotaEntity { user, client, ip });
