//! Exponential retry backoff with 20% jitter and an upper bound (KIP-580).
//!
//! Invariant: the backoff never exceeds `retry.backoff.max.ms`. The jitter is the only random component of the backoff.
//!
//! Source: Kafka's `ExponentialBackoff`.

use tribunal_model::choice::{ChoiceKind, Odds, Subject};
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

/// The kind of operation being retried. Each kind of operation uses a separate random number stream, so retrying one operation does
/// not change the backoff jitter of the others.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Reason {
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

impl Reason {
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
    pub(super) fn shortest_after(self, failures: u32) -> Duration {
        if self.max <= self.initial {
            return self.max;
        }
        let term = self.without_jitter(failures);
        Duration(term - term / 5)
    }

    fn without_jitter(self, failures: u32) -> u64 {
        let doublings = failures.saturating_sub(1).min(32);
        self.initial.0.saturating_mul(1 << doublings).min(self.max.0)
    }

    /// Returns the backoff after `failures` consecutive failures, where the first failure counts as 1.
    pub(super) fn after(self, failures: u32, reason: Reason, cx: &mut Context<'_>) -> Duration {
        if self.max <= self.initial {
            // If the maximum does not exceed the initial backoff, Kafka always uses the maximum, without growth or jitter.
            return self.max;
        }
        let term = self.without_jitter(failures);
        // Without jitter, clients that failed at the same time would all retry at the same time.
        let fifth = term / 5;
        let high = term.saturating_add(fifth).min(self.max.0);
        let odds = Odds::Range { low: term - fifth, high, quiet: term };
        Duration(cx.choose(ChoiceKind::Backoff, Subject::of(cx.process()).about(reason.number()), odds))
    }
}
