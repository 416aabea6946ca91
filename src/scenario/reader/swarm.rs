//! Swarm testing (`swarm = true` in `[chaos]`), in which each seed omits some kinds of random faults and some clients.
//!
//! If every kind of fault is enabled, the frequent faults mask the effects of the others. For example, if brokers crash constantly,
//! no log grows long enough to lose much data. Similarly, if network links are constantly down, disk failures are never tested
//! under load. Runs that omit some kinds of fault reach a wider range of states (Groce, Zhang, Eide, Chen and Regehr, "Swarm
//! Testing", 2012).
//!
//! Invariant: an omitted client keeps its process ID, so the random choices of the other clients do not change.

use crate::parts::fault_model::ChaosKind;
use crate::parts::model::{ConsumerSpec, ProducerSpec, Scenario};
use crate::reader::vary::next;
use tribunal_model::time::{Duration, Instant};

/// A constant that is mixed into the seed, so that swarm testing and `[[vary]]` use different random numbers. `[[vary]]` uses the
/// unmodified seed.
const STREAM: u64 = 0x5357_4152_4D00_0000;
/// On average, one in every `WHOLE` runs includes all clients and all kinds of faults.
const WHOLE: u64 = 8;
/// Each client is omitted with a probability of 1 / `CLIENTS`.
const CLIENTS: u64 = 5;
/// The time between the end of the run and the start of an omitted client.
const AFTER_THE_END: Duration = Duration::from_secs(1);

/// The kinds of random faults and the clients that a seed omits.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LeftOut {
    pub kinds: Vec<ChaosKind>,
    /// The table IDs of the omitted producers and consumers.
    pub clients: Vec<String>,
}

impl Scenario {
    /// Returns the kinds of random faults and the clients that a run with `seed` omits.
    #[must_use]
    pub fn left_out(&self, seed: u64) -> LeftOut {
        let Some(chaos) = self.chaos.as_ref().filter(|_| self.is_swarm) else { return LeftOut::default() };
        let mut state = seed ^ STREAM;
        if next(&mut state).is_multiple_of(WHOLE) {
            return LeftOut::default();
        }
        let mut kinds = chaos.kinds.clone();
        kinds.sort_unstable();
        kinds.dedup();
        // One kind is always kept. If faults are aimed, it must be a kind that hits a process.
        let keepable: Vec<_> =
            kinds.iter().copied().filter(|kind| self.strategy.aim.is_empty() || !kind.is_operator_action()).collect();
        let kept = usize::try_from(next(&mut state) % keepable.len().max(1) as u64).unwrap_or(0);
        let kept = keepable.get(kept).copied();
        kinds.retain(|kind| next(&mut state).is_multiple_of(2) && Some(*kind) != kept);
        // Always keep the first producer and the first consumer, because a run without clients tests nothing.
        let producers = self.producers.iter().skip(1).map(|producer| producer.setup.name.clone());
        let mut consumers: Vec<_> = self.consumers.iter().map(table_of).collect();
        consumers.dedup();
        let clients = producers.chain(consumers.into_iter().skip(1)).filter(|_| next(&mut state).is_multiple_of(CLIENTS)).collect();
        LeftOut { kinds, clients }
    }

    /// Removes the kinds of random faults and the clients that `seed` omits.
    pub(crate) fn leave_out(&mut self, seed: u64) {
        let LeftOut { kinds, clients } = self.left_out(seed);
        self.is_swarm = false;
        if let Some(chaos) = &mut self.chaos {
            chaos.kinds.retain(|kind| !kinds.contains(kind));
        }
        let end = Instant::ZERO.plus(self.duration);
        self.producers.iter_mut().filter(|producer| clients.contains(&producer.setup.name)).for_each(|it| it.disable(end));
        self.consumers.iter_mut().filter(|consumer| clients.contains(&table_of(consumer))).for_each(|it| it.disable(end));
    }
}

impl ProducerSpec {
    /// Moves the producer's start past the `end` of the run, and removes its work.
    pub(crate) fn disable(&mut self, end: Instant) {
        (self.start, self.load) = (end.plus(AFTER_THE_END), None);
        self.sends.clear();
        self.calls.clear();
    }
}

impl ConsumerSpec {
    /// Moves the consumer's start past the `end` of the run, and removes its commands.
    pub(crate) fn disable(&mut self, end: Instant) {
        self.start = end.plus(AFTER_THE_END);
        self.commands.clear();
    }
}

/// Returns the ID of a consumer's table, which may define several consumers.
fn table_of(consumer: &ConsumerSpec) -> String {
    consumer.crew.clone().unwrap_or_else(|| consumer.setup.name.clone())
}
