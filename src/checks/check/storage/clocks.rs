//! The wall clock of every process, reconstructed from the trace.
//!
//! Invariant: these clocks use the same arithmetic as the simulator's clocks. A reading can be off
//! by at most 1 ms because of rounding at a restart.

use tribunal_model::sorted::SortedMap;

use tribunal_model::event::{Event, WorldFact};
use tribunal_model::ids::ProcessId;
use tribunal_model::time::{Instant, Timestamp};

/// The denominator for clock drift, which is measured in parts per million.
const MILLION: i128 = 1_000_000;

/// A wall clock, defined by its offset from true time at one instant and its drift after that
/// instant.
#[derive(Clone, Copy, Debug, Default)]
struct WallClock {
    anchor: Instant,
    offset_us: i128,
    drift_ppm: i32,
}

/// The wall clocks of all processes. A process without clock events has an exact clock.
#[derive(Clone, Debug, Default)]
pub(super) struct Clocks(SortedMap<ProcessId, WallClock>);

impl Clocks {
    /// Applies `ClockSet` and `ClockJumped`.
    pub(super) fn observe(&mut self, event: &Event, fact: &WorldFact) {
        let clock = self.0.entry(event.process);
        if let WorldFact::ClockSet { offset_us, drift_ppm } = fact {
            let new = WallClock {
                anchor: event.at,
                offset_us: i128::from(*offset_us),
                drift_ppm: *drift_ppm,
            };
            *clock.or_default() = new;
        } else if let WorldFact::ClockJumped { by_us } = fact {
            clock.or_default().offset_us += i128::from(*by_us);
        }
    }

    /// Returns the time that a process's wall clock shows at `now`.
    pub(super) fn wall_time(&self, process: ProcessId, now: Instant) -> Timestamp {
        let clock = self.0.get(&process).copied().unwrap_or_default();
        let drift_us =
            i128::from(now.since(clock.anchor).0) * i128::from(clock.drift_ppm) / MILLION;
        let micros = i128::from(now.0) + clock.offset_us + drift_us;
        Timestamp(
            Timestamp::RUN_START
                .0
                .saturating_add(i64::try_from(micros.div_euclid(1_000)).unwrap_or(i64::MAX)),
        )
    }

    /// Returns how much simulated time passes while a process's clock advances by `local_us`. The
    /// result is in microseconds and is rounded up.
    pub(super) fn simulated_micros(&self, process: ProcessId, local_us: u64) -> u64 {
        let rate = MILLION + i128::from(self.0.get(&process).map_or(0, |clock| clock.drift_ppm));
        let span =
            (i128::from(local_us) * MILLION + rate - 1).checked_div(rate).unwrap_or(i128::MAX);
        u64::try_from(span).unwrap_or(u64::MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tribunal_model::event::Fact;
    use tribunal_model::ids::{BrokerId, Step};
    use tribunal_model::time::CausalContext;

    fn apply(clocks: &mut Clocks, at: u64, fact: &WorldFact) {
        let process = ProcessId::Broker(BrokerId(1));
        let event = Event {
            step: Step(0),
            at: Instant(at),
            process,
            trail: CausalContext::NONE,
            fact: Fact::World(fact.clone()),
        };
        clocks.observe(&event, fact);
    }

    #[test]
    fn clock_applies_jumps_and_drift() {
        let (broker, mut clocks) = (ProcessId::Broker(BrokerId(1)), Clocks::default());
        let wall_ms =
            |clocks: &Clocks, at| clocks.wall_time(broker, Instant(at)).0 - Timestamp::RUN_START.0;
        assert_eq!(wall_ms(&clocks, 5_000_000), 5_000);
        apply(&mut clocks, 0, &WorldFact::ClockSet { offset_us: 7_000, drift_ppm: 0 });
        apply(&mut clocks, 1_000_000, &WorldFact::ClockJumped { by_us: -2_000_000 });
        assert_eq!(wall_ms(&clocks, 1_000_000), -993);
        apply(
            &mut clocks,
            1_000_000,
            &WorldFact::ClockSet { offset_us: -1_993_000, drift_ppm: 100_000 },
        );
        assert_eq!(wall_ms(&clocks, 2_000_000), 107);
        assert_eq!(clocks.simulated_micros(broker, 1_100_000), 1_000_000);
    }
}
