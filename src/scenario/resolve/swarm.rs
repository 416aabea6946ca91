//! Swarm testing (`swarm = true` in `[chaos]`), in which each seed omits some kinds of random
//! faults and some clients.
//!
//! If every kind of fault is enabled, the frequent faults mask the effects of the others. For
//! example, if brokers crash constantly, no log grows long enough to lose much data. Similarly, if
//! network links are constantly down, disk failures are never tested under load. Runs that omit
//! some kinds of fault reach a wider range of states (Groce, Zhang, Eide, Chen and Regehr, "Swarm
//! Testing", 2012).
//!
//! Invariant: an omitted client keeps its process ID, so the random choices of the other clients do
//! not change.

use crate::model::faults::ChaosKind;
use crate::model::types::{ConsumerSpec, ProducerSpec, Scenario};
use crate::resolve::vary::splitmix64;
use tribunal_model::time::{Duration, Instant};

/// A constant that is mixed into the seed, so that swarm testing and `[[vary]]` use different
/// random numbers. `[[vary]]` uses the unmodified seed.
const SEED_SALT: u64 = 0x5357_4152_4D00_0000;
/// On average, one in every `FULL_RUN_ONE_IN` runs includes all clients and all kinds of faults.
const FULL_RUN_ONE_IN: u64 = 8;
/// Each client is omitted with a probability of 1 / `OMIT_CLIENT_ONE_IN`.
const OMIT_CLIENT_ONE_IN: u64 = 5;
/// The time between the end of the run and the start of an omitted client.
const DISABLED_START_DELAY: Duration = Duration::from_secs(1);

/// The kinds of random faults and the clients that a seed omits.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Omissions {
    pub kinds: Vec<ChaosKind>,
    /// The table IDs of the omitted producers and consumers.
    pub clients: Vec<String>,
}

impl Scenario {
    /// Returns the kinds of random faults and the clients that a run with `seed` omits.
    #[must_use]
    pub fn omissions(&self, seed: u64) -> Omissions {
        // `[[vary]]` can select the kinds of fault.
        if self.has_variations()
            && let Some(sample) = self.sample(seed)
        {
            return sample.scenario.omissions(seed);
        }
        let Some(chaos) = self.chaos.as_ref().filter(|_| self.is_swarm) else {
            return Omissions::default();
        };
        let mut state = seed ^ SEED_SALT;
        if splitmix64(&mut state).is_multiple_of(FULL_RUN_ONE_IN) {
            return Omissions::default();
        }
        let mut kinds = chaos.kinds.clone();
        kinds.sort_unstable();
        kinds.dedup();
        // One kind is always kept. If faults are aimed, it must be a kind that hits a process.
        let candidates: Vec<_> = kinds
            .iter()
            .copied()
            .filter(|kind| self.strategy.aim.is_empty() || !kind.is_operator_action())
            .collect();
        let kept_kind =
            usize::try_from(splitmix64(&mut state) % candidates.len().max(1) as u64).unwrap_or(0);
        let kept_kind = candidates.get(kept_kind).copied();
        kinds.retain(|kind| splitmix64(&mut state).is_multiple_of(2) && Some(*kind) != kept_kind);
        // Always keep the first producer and the first consumer, because a run without clients
        // tests nothing.
        let producers = self.producers.iter().skip(1).map(|producer| producer.setup.name.clone());
        let mut consumers: Vec<_> = self.consumers.iter().map(table_id).collect();
        consumers.dedup();
        let clients = producers
            .chain(consumers.into_iter().skip(1))
            .filter(|_| splitmix64(&mut state).is_multiple_of(OMIT_CLIENT_ONE_IN))
            .collect();
        Omissions { kinds, clients }
    }

    /// Removes the kinds of random faults and the clients that `seed` omits.
    pub(crate) fn apply_omissions(&mut self, seed: u64) {
        let Omissions { kinds, clients } = self.omissions(seed);
        self.is_swarm = false;
        if let Some(chaos) = &mut self.chaos {
            chaos.kinds.retain(|kind| !kinds.contains(kind));
        }
        let end = Instant::ZERO.plus(self.duration);
        self.producers
            .iter_mut()
            .filter(|producer| clients.contains(&producer.setup.name))
            .for_each(|it| it.disable(end));
        self.consumers
            .iter_mut()
            .filter(|consumer| clients.contains(&table_id(consumer)))
            .for_each(|it| it.disable(end));
    }
}

impl ProducerSpec {
    /// Moves the producer's start past the `end` of the run, and removes its work.
    pub(crate) fn disable(&mut self, end: Instant) {
        (self.start, self.load) = (end.plus(DISABLED_START_DELAY), None);
        self.sends.clear();
        self.calls.clear();
    }
}

impl ConsumerSpec {
    /// Moves the consumer's start past the `end` of the run, and removes its commands.
    pub(crate) fn disable(&mut self, end: Instant) {
        self.start = end.plus(DISABLED_START_DELAY);
        self.commands.clear();
    }
}

/// Returns the ID of a consumer's table, which may define several consumers.
fn table_id(consumer: &ConsumerSpec) -> String {
    consumer.crew.clone().unwrap_or_else(|| consumer.setup.name.clone())
}
