//! The clocks of every process, reconstructed from the trace.
//!
//! Invariant: these clocks use the same arithmetic as the simulator's clocks. A reading can be off
//! by at most 1 ms because of rounding at a restart.

use tribunal_model::sorted::SortedMap;

use tribunal_model::event::{Event, WorldFact};
use tribunal_model::ids::ProcessId;
use tribunal_model::time::{Duration, Instant, Timestamp};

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

/// The total size of a wall clock's jumps in each direction.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(in crate::check) struct Jumps {
    pub(in crate::check) forward: Duration,
    pub(in crate::check) backward: Duration,
}

/// The clocks of all processes. A process without clock events has an exact clock.
#[derive(Clone, Debug, Default)]
pub(in crate::check) struct Clocks {
    walls: SortedMap<ProcessId, WallClock>,
    /// The time and the new value of each change of a process's drift.
    drifts: SortedMap<ProcessId, Vec<(Instant, i32)>>,
    /// The time and the size in microseconds of each jump.
    jumps: SortedMap<ProcessId, Vec<(Instant, i64)>>,
}

impl Clocks {
    /// Applies `ClockSet` and `ClockJumped`.
    pub(in crate::check) fn observe(&mut self, event: &Event, fact: &WorldFact) {
        let is_exact = matches!(fact, WorldFact::ClockSet { offset_us: 0, drift_ppm: 0 });
        if is_exact && !self.walls.contains_key(&event.process) {
            return;
        }
        let clock = self.walls.entry(event.process);
        if let WorldFact::ClockSet { offset_us, drift_ppm } = fact {
            let new = WallClock {
                anchor: event.at,
                offset_us: i128::from(*offset_us),
                drift_ppm: *drift_ppm,
            };
            *clock.or_default() = new;
            self.drifts.entry(event.process).or_default().push((event.at, *drift_ppm));
        } else if let WorldFact::ClockJumped { by_us } = fact {
            clock.or_default().offset_us += i128::from(*by_us);
            self.jumps.entry(event.process).or_default().push((event.at, *by_us));
        }
    }

    /// Returns whether every clock has always shown the true time.
    pub(in crate::check) fn are_exact(&self) -> bool {
        self.walls.is_empty()
    }

    /// Returns how far a process's monotonic clock advances between two simulated times.
    pub(in crate::check) fn elapsed(
        &self,
        process: ProcessId,
        from: Instant,
        mut to: Instant,
    ) -> Duration {
        let mut elapsed = to.since(from).0;
        for (changed, drift_ppm) in self.drifts.get(&process).into_iter().flatten().rev() {
            if to <= from {
                break;
            }
            if *drift_ppm != 0 {
                let drift =
                    i128::from(to.since(from.max(*changed)).0) * i128::from(*drift_ppm) / MILLION;
                elapsed = elapsed.saturating_add_signed(i64::try_from(drift).unwrap_or(i64::MAX));
            }
            to = to.min(*changed);
        }
        Duration(elapsed)
    }

    /// Returns the jumps of a process's wall clock at or after `since`.
    pub(in crate::check) fn jumps(&self, process: ProcessId, since: Instant) -> Jumps {
        let mut total = Jumps::default();
        for (_, by_us) in
            self.jumps.get(&process).into_iter().flatten().filter(|(at, _)| *at >= since)
        {
            let sum = if *by_us < 0 { &mut total.backward } else { &mut total.forward };
            *sum = sum.plus(Duration(by_us.unsigned_abs()));
        }
        total
    }

    /// Returns the time that a process's wall clock shows at `now`.
    pub(in crate::check) fn wall_time(&self, process: ProcessId, now: Instant) -> Timestamp {
        let Some(clock) = self.walls.get(&process) else {
            return Timestamp::RUN_START.plus(Duration(now.0));
        };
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
    pub(in crate::check) fn simulated_micros(&self, process: ProcessId, local_us: u64) -> u64 {
        let rate =
            MILLION + i128::from(self.walls.get(&process).map_or(0, |clock| clock.drift_ppm));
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
        assert_eq!(
            clocks.elapsed(broker, Instant(500_000), Instant(2_000_000)),
            Duration(1_600_000)
        );
        assert_eq!(clocks.jumps(broker, Instant(1_000_000)).backward, Duration::from_secs(2));
        assert_eq!(clocks.jumps(broker, Instant(1_000_001)), Jumps::default());
    }
}
