//! The configuration of share groups and share consumers (KIP-932). The controller validates a
//! group's values, and the group coordinator and the partition leaders use them.
//!
//! Source: Kafka's `GroupConfig`, including its error messages.

use super::{AutoOffsetReset, BrokerConfig, IsolationLevel, Value};
use crate::time::Duration;

/// The numeric keys, without their `share.` prefix, and the lowest value of each key regardless of
/// the broker's bounds.
const NUMERIC_KEYS: [(&str, i32); 6] = [
    ("session.timeout.ms", 1),
    ("heartbeat.interval.ms", 1),
    ("assignment.interval.ms", 0),
    ("record.lock.duration.ms", 1_000),
    ("delivery.count.limit", 2),
    ("partition.max.record.locks", 100),
];

/// The effective settings of a share group: the broker's defaults with the group's overrides
/// applied.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
#[doc(hidden)]
pub struct ShareGroupConfig {
    pub session_timeout: Duration,
    pub heartbeat_interval: Duration,
    pub assignment_interval: Duration,
    pub lock_duration: Duration,
    pub delivery_limit: u16,
    pub max_locks: u64,
    pub auto_offset_reset: AutoOffsetReset,
    pub isolation: IsolationLevel,
    /// Whether members may renew their locks (`share.renew.acknowledge.enable`).
    pub may_renew: bool,
    /// The `share-throttling` variant, which is not a setting of the group.
    pub throttles: bool,
}

impl ShareGroupConfig {
    /// Applies a group's overrides to the broker's defaults. Other keys and invalid values are
    /// ignored.
    #[must_use]
    pub fn new<'a>(
        broker: &BrokerConfig,
        overrides: impl Iterator<Item = (&'a str, &'a str)>,
    ) -> Self {
        let mut config = Self {
            session_timeout: broker.share_session_timeout,
            heartbeat_interval: broker.share_heartbeat_interval,
            assignment_interval: broker.share_assignment_interval,
            lock_duration: broker.share_lock_duration,
            delivery_limit: u16::try_from(broker.share_delivery_limit).unwrap_or(u16::MAX),
            max_locks: u64::from(broker.share_max_locks),
            auto_offset_reset: AutoOffsetReset::Latest,
            isolation: IsolationLevel::ReadUncommitted,
            may_renew: true,
            throttles: true,
        };
        for (key, value) in overrides {
            let _ = config.set(key, value.trim());
        }
        config
    }

    /// Validates a group's complete set of overrides against the broker's bounds, and returns
    /// Kafka's message for the first error.
    pub fn check<'a>(
        broker: &BrokerConfig,
        overrides: impl Iterator<Item = (&'a str, &'a str)>,
    ) -> Result<(), String> {
        let mut config = Self::new(broker, std::iter::empty());
        let mut has_timings = false;
        for (key, value) in overrides {
            let value = value.trim();
            config.set(key, value).map_err(|reason| {
                format!("Invalid value {value} for configuration {key}: {reason}")
            })?;
            let (Some(rest), Ok(number)) = (key.strip_prefix("share."), value.parse::<i64>())
            else {
                continue;
            };
            has_timings |= matches!(rest, "session.timeout.ms" | "heartbeat.interval.ms");
            for (bound, comparison, sign) in [("min", "greater", -1), ("max", "less", 1)] {
                let name = format!("group.share.{bound}.{rest}");
                let limit = broker.get(&name).and_then(|limit| limit.parse::<i64>().ok());
                if limit.is_some_and(|limit| (number - limit).signum() == sign) {
                    return Err(format!("{key} must be {comparison} than or equal to {name}"));
                }
            }
        }
        if has_timings && config.session_timeout <= config.heartbeat_interval {
            return Err("share.session.timeout.ms must be greater than \
                        share.heartbeat.interval.ms"
                .to_owned());
        }
        Ok(())
    }

    fn set(&mut self, key: &str, value: &str) -> Result<(), String> {
        let Some(key) = key.strip_prefix("share.") else { return Ok(()) };
        if let Some((_, lowest)) = NUMERIC_KEYS.iter().find(|(name, _)| *name == key) {
            let number: i32 = value.parse().map_err(|_| "Not a number of type INT")?;
            let number = u64::try_from(number).ok().filter(|_| number >= *lowest);
            self.set_number(key, number.ok_or_else(|| format!("Value must be at least {lowest}"))?);
        }
        match key {
            "auto.offset.reset" => {
                let reset = AutoOffsetReset::parse(value)
                    .ok()
                    .filter(|reset| *reset != AutoOffsetReset::None);
                self.auto_offset_reset = reset.ok_or_else(|| {
                    format!(
                        "Invalid value `{value}` for configuration share.auto.offset.reset. The \
                         value must be either 'earliest', 'latest' or of the format \
                         'by_duration:<PnDTnHnMn.nS.>'."
                    )
                })?;
            }
            "isolation.level" => {
                self.isolation = IsolationLevel::parse(value)
                    .map_err(|_| "String must be one of: read_committed, read_uncommitted")?;
            }
            "renew.acknowledge.enable" => {
                self.may_renew = value
                    .to_ascii_lowercase()
                    .parse()
                    .map_err(|_| "Expected value to be either true or false")?;
            }
            _ => {}
        }
        Ok(())
    }

    fn set_number(&mut self, key: &str, number: u64) {
        match key {
            "session.timeout.ms" => self.session_timeout = Duration::from_millis(number),
            "heartbeat.interval.ms" => self.heartbeat_interval = Duration::from_millis(number),
            "assignment.interval.ms" => self.assignment_interval = Duration::from_millis(number),
            "record.lock.duration.ms" => self.lock_duration = Duration::from_millis(number),
            "delivery.count.limit" => {
                self.delivery_limit = u16::try_from(number).unwrap_or(u16::MAX);
            }
            _ => self.max_locks = number,
        }
    }
}

/// The values of `share.acknowledgement.mode`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AcknowledgmentMode {
    Implicit,
    Explicit,
}

impl Value for AcknowledgmentMode {
    fn parse(text: &str) -> Result<Self, String> {
        let found = [Self::Implicit, Self::Explicit]
            .into_iter()
            .find(|mode| mode.text().eq_ignore_ascii_case(text));
        found.ok_or_else(|| "expected `implicit` or `explicit`".to_owned())
    }
    fn text(&self) -> String {
        if *self == Self::Implicit { "implicit" } else { "explicit" }.to_owned()
    }
}

/// The values of `share.acquire.mode`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AcquireMode {
    BatchOptimized,
    RecordLimit,
}

impl Value for AcquireMode {
    fn parse(text: &str) -> Result<Self, String> {
        let found = [Self::BatchOptimized, Self::RecordLimit]
            .into_iter()
            .find(|mode| mode.text().eq_ignore_ascii_case(text));
        found.ok_or_else(|| "expected `batch_optimized` or `record_limit`".to_owned())
    }
    fn text(&self) -> String {
        if *self == Self::BatchOptimized { "batch_optimized" } else { "record_limit" }.to_owned()
    }
}
