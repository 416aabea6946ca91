//! Exponential retry backoff with 20% jitter and an upper bound (KIP-580).
//!
//! Invariant: the backoff never exceeds `retry.backoff.max.ms`. The jitter is the only random
//! component of the backoff.
//!
//! Source: Kafka's `ExponentialBackoff`.

use tribunal_model::choice::{ChoiceKind, Distribution, Subject};
use tribunal_model::context::Context;
use tribunal_model::ids::BrokerId;
use tribunal_model::time::Duration;

/// The parameters of an exponential backoff.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Backoff {
    /// The backoff before the first retry (`retry.backoff.ms`).
    pub(super) initial: Duration,
    /// The maximum backoff (`retry.backoff.max.ms`).
    pub(super) max: Duration,
}

/// The kind of operation being retried. Each kind of operation uses a separate random number
/// stream, so retrying one operation does not change the backoff jitter of the others.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RetryKind {
    Metadata,
    /// A connection to a broker.
    Reconnect(BrokerId),
    /// Requests for the partition with the given client-local ID.
    Partition(u32),
    /// An admin command.
    Command,
    /// A connection to a group coordinator.
    Coordinator(BrokerId),
    FindCoordinator,
    /// JoinGroup, SyncGroup and heartbeat requests.
    Membership,
    OffsetFetch,
    /// OffsetCommit requests.
    Commit,
    /// InitProducerId requests.
    ProducerId,
}

impl RetryKind {
    fn number(self) -> u64 {
        match self {
            Self::Metadata => 0,
            Self::Command => 1,
            Self::FindCoordinator => 2,
            Self::Membership => 3,
            Self::OffsetFetch => 4,
            Self::Commit => 5,
            Self::ProducerId => 6,
            Self::Coordinator(broker) => 2_000 + u64::from(broker.0),
            Self::Reconnect(broker) => 1_000 + u64::from(broker.0),
            Self::Partition(number) => 1_000_000 + u64::from(number),
        }
    }
}

impl Backoff {
    /// Returns the shortest backoff that the jitter allows after `failures` consecutive failures.
    pub(super) fn min_delay_after(self, failures: u32) -> Duration {
        if self.max <= self.initial {
            return self.max;
        }
        let base = self.without_jitter(failures);
        Duration(base - base / 5)
    }

    fn without_jitter(self, failures: u32) -> u64 {
        let doublings = failures.saturating_sub(1).min(32);
        self.initial.0.saturating_mul(1 << doublings).min(self.max.0)
    }

    /// Returns the backoff after `failures` consecutive failures, where the first failure counts
    /// as 1.
    pub(super) fn delay_after(
        self,
        failures: u32,
        reason: RetryKind,
        cx: &mut Context<'_>,
    ) -> Duration {
        if self.max <= self.initial {
            // If the maximum does not exceed the initial backoff, Kafka always uses the maximum,
            // without growth or jitter.
            return self.max;
        }
        let base = self.without_jitter(failures);
        // Without jitter, clients that failed at the same time would all retry at the same time.
        let jitter = base / 5;
        let high = base.saturating_add(jitter).min(self.max.0);
        let distribution = Distribution::Range { low: base - jitter, high, quiet: base };
        Duration(cx.choose(
            ChoiceKind::Backoff,
            Subject::for_process(cx.process()).with_detail(reason.number()),
            distribution,
        ))
    }
}
