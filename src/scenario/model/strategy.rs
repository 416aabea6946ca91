//! The options of `[chaos]` that help a search to find bugs sooner, and the part of them that each
//! seed decides.

use crate::model::types::Scenario;
use crate::resolve::vary::splitmix64;
use tribunal_model::time::{Duration, Instant};

/// With `tail = "short"`, the seeds that are divisible by this number run the quiet period.
const TAIL_EVERY: u64 = 5;
/// The time between the last fault and the end of a run that skips the quiet period.
const SHORT_TAIL: Duration = Duration::from_secs(1);
/// A constant that is mixed into the seed, so that the speedup is independent of `[[vary]]` and
/// swarm testing.
const SEED_SALT: u64 = 0x5350_4545_4400_0000;

/// The search options of `[chaos]`. By default, none of them is enabled.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct SearchStrategy {
    /// Whether one kind of message at a time is delayed on all links (`slow-messages`).
    pub slows_messages: bool,
    /// Whether some requests of brokers arrive after their senders have timed out
    /// (`late-requests`).
    pub has_late_requests: bool,
    /// Whether group members miss rebalances and then rejoin with outdated ownership
    /// (`stale-members`).
    pub has_stale_members: bool,
    /// The events that two thirds of the random faults follow (`aim`). If the list is empty, no
    /// fault is aimed.
    pub aim: Vec<CriticalEvent>,
    pub tail: Tail,
    /// The number of times that a seed can halve the duration of the faults and the interval
    /// between them (`speedup`).
    pub halvings: u32,
    /// The number of faults that can overlap (`overlap`). This limit replaces the limits that keep
    /// faults within Kafka's tolerance.
    pub overlap: Option<u32>,
    /// Whether a seed has already shortened the run or its faults.
    #[doc(hidden)]
    pub is_drawn: bool,
}

/// Whether a run continues until its `duration` after the random faults have ended. That quiet
/// period is the run's *tail*.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Tail {
    #[default]
    Full,
    /// One seed in five runs the tail, and the other runs end one second after the faults.
    Short,
    /// This run ends one second after the faults. Only the result of [`Scenario::for_seed`] has
    /// this value.
    Skipped,
}

macro_rules! critical_events {
    ($($(#[doc = $doc:literal])+ $event:ident $word:literal)*) => {
        /// A class of events after which a fault is most likely to expose a bug.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        #[non_exhaustive]
        pub enum CriticalEvent { $($(#[doc = $doc])+ $event),* }

        impl CriticalEvent {
            pub const ALL: &[Self] = &[$(Self::$event),*];
            /// The valid entries of `aim`.
            pub(crate) const WORDS: &[&str] = &["all", $($word),*];

            /// Returns the name of this class in the `aim` list of `[chaos]`.
            #[must_use]
            pub fn word(self) -> &'static str {
                match self { $(Self::$event => $word),* }
            }
        }
    };
}

critical_events! {
    /// A broker becomes the leader of a partition.
    LeaderChange "leader-change"
    /// A leader proposes a new ISR.
    IsrChange "isr-change"
    /// A replica truncates its log.
    Truncation "truncation"
    /// The log cleaner replaces a segment.
    Compaction "compaction"
    /// The controller registers, fences or unfences a broker.
    BrokerChange "broker-change"
    /// A voter casts its vote in a quorum election.
    Vote "vote"
    /// A voter becomes the leader of the metadata quorum.
    QuorumLeader "quorum-leader"
    /// A server learns that a voter was added or removed.
    VoterChange "voter-change"
    /// A server writes or installs a metadata snapshot.
    Snapshot "snapshot"
    /// A broker becomes a group coordinator or a transaction coordinator.
    CoordinatorChange "coordinator-change"
    /// A group coordinator sets a new assignment.
    Rebalance "rebalance"
    /// A transaction coordinator decides to commit or abort a transaction.
    TransactionEnd "transaction-end"
    /// An application sends its consumed offsets to a transaction.
    TransactionOffsets "transaction-offsets"
}

impl Scenario {
    /// Returns whether a run with `seed` ends one second after the faults instead of at `duration`.
    #[must_use]
    pub fn skips_tail(&self, seed: u64) -> bool {
        match self.strategy.tail {
            Tail::Full => false,
            Tail::Short => {
                !seed.is_multiple_of(TAIL_EVERY) && self.short_duration() < self.duration
            }
            Tail::Skipped => true,
        }
    }

    /// Returns the duration of a run that ends one second after the last fault or admin command
    /// that has a fixed time.
    fn short_duration(&self) -> Duration {
        let Some(chaos) = &self.chaos else { return self.duration };
        let faults = self
            .faults
            .iter()
            .filter_map(|fault| Some(fault.when.time()?.plus(fault.lasts.unwrap_or_default())));
        let last = faults
            .chain(self.admin_commands.iter().map(|(at, _)| *at))
            .fold(chaos.until, Instant::max);
        last.plus(SHORT_TAIL).since(Instant::ZERO)
    }

    /// Returns whether [`Scenario::apply_strategy`] has anything to decide.
    pub(crate) fn has_seeded_strategy(&self) -> bool {
        self.strategy.tail == Tail::Short || self.strategy.halvings > 0
    }

    /// Shortens the run and its random faults as `seed` decides.
    pub(crate) fn apply_strategy(&mut self, seed: u64) {
        self.strategy.tail = if self.skips_tail(seed) { Tail::Skipped } else { Tail::Full };
        if self.strategy.tail == Tail::Skipped {
            self.duration = self.duration.min(self.short_duration());
        }
        let halvings = splitmix64(&mut (seed ^ SEED_SALT))
            % (u64::from(std::mem::take(&mut self.strategy.halvings)) + 1);
        if let Some(chaos) = &mut self.chaos {
            for time in [&mut chaos.every, &mut chaos.lasts_min, &mut chaos.lasts_max] {
                time.0 >>= halvings.min(63);
            }
        }
        self.strategy.is_drawn = true;
    }
}

impl Scenario {
    /// Returns whether a run skips the periods in which the cluster is idle. The timers of a
    /// service are not visible to the simulator.
    #[must_use]
    pub fn skips_idle_time(&self) -> bool {
        !self.simulates_idle_time && self.services.is_empty()
    }
}
