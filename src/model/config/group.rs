//! Per-group configuration for the consumer protocol (KIP-848). The controller validates the keys,
//! and the group coordinator uses the values.

use super::BrokerConfig;
use crate::time::Duration;

/// The effective timing settings of a group: the broker's defaults with the group's overrides
/// applied.
#[derive(Clone, Copy, Debug)]
#[doc(hidden)]
pub struct GroupTimings {
    pub session_timeout: Duration,
    pub heartbeat_interval: Duration,
    pub assignment_interval: Duration,
}

impl GroupTimings {
    /// The names of the per-group configuration keys, in field order.
    pub const KEYS: [&str; 3] = [
        "consumer.session.timeout.ms",
        "consumer.heartbeat.interval.ms",
        "consumer.assignment.interval.ms",
    ];

    /// Applies the group's configuration overrides to the broker's defaults. `overrides` yields the
    /// overrides, with values in whole milliseconds.
    #[must_use]
    pub fn new<'a>(
        config: &BrokerConfig,
        overrides: impl Iterator<Item = (&'a str, &'a str)>,
    ) -> Self {
        let mut timings = Self {
            session_timeout: config.group_consumer_session_timeout,
            heartbeat_interval: config.group_consumer_heartbeat_interval,
            assignment_interval: config.group_consumer_assignment_interval,
        };
        let [session, heartbeat, assignment] = Self::KEYS;
        for (key, value) in overrides {
            let Ok(time) = value.parse().map(Duration::from_millis) else { continue };
            match key {
                _ if key == session => timings.session_timeout = time,
                _ if key == heartbeat => timings.heartbeat_interval = time,
                _ if key == assignment => timings.assignment_interval = time,
                _ => {}
            }
        }
        timings
    }
}
