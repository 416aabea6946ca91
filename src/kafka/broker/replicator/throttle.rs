//! The replication throttle for partition reassignments (KIP-73).
//!
//! The throttle limits how many bytes per second a broker fetches for throttled replicas that are
//! not yet in the ISR.
//!
//! Source: Kafka's `ReplicationQuotaManager`, `LocalLeaderEndPoint.shouldFollowerThrottle`.
//!
//! Kafka differs: Kafka also has a throttle on the leader side, which `kafka-reassign-partitions`
//! sets to the same rate.

use tribunal_model::time::{Duration, Instant};

/// The period over which the rate is measured, in seconds. The period equals
/// `replication.quota.window.num` times `replication.quota.window.size.seconds`.
const WINDOW_SECONDS: u64 = 11;

/// The time and size in bytes of each recent fetch for throttled replicas, in chronological order.
#[derive(Clone, Debug, Default)]
pub(super) struct Throttle {
    fetched: Vec<(Instant, u64)>,
}

impl Throttle {
    /// Records fetched bytes. If the limit of `rate` bytes per second is exceeded, returns the time
    /// at which throttled replicas may fetch again.
    pub(super) fn record(&mut self, bytes: u64, rate: u64, now: Instant) -> Option<Instant> {
        let expires_at = |at: Instant| at.plus(Duration::from_millis(WINDOW_SECONDS * 1_000));
        self.fetched.retain(|(at, _)| expires_at(*at) > now);
        self.fetched.push((now, bytes));
        let max_bytes = rate.saturating_mul(WINDOW_SECONDS);
        let mut window_bytes: u64 = self.fetched.iter().map(|(_, bytes)| *bytes).sum();
        let mut throttled_until = None;
        for (at, bytes) in &self.fetched {
            if window_bytes <= max_bytes {
                break;
            }
            window_bytes -= bytes;
            throttled_until = Some(expires_at(*at));
        }
        throttled_until
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn throttles_until_excess_bytes_leave_window() {
        let at = |seconds: u64| Instant::default().plus(Duration::from_millis(seconds * 1_000));
        let mut throttle = Throttle::default();
        assert_eq!(throttle.record(600, 100, at(0)), None);
        assert_eq!(
            throttle.record(600, 100, at(1)),
            Some(at(11)),
            "1200 bytes exceed the quota of 100 per second"
        );
        assert_eq!(
            throttle.record(100, 100, at(11)),
            None,
            "the earlier bytes have left the window"
        );
        assert_eq!(throttle.record(5_000, 100, at(12)), Some(at(23)));
    }
}
