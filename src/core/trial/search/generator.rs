//! Generates the faults of one random case.
//!
//! A case consists of *bursts* of overlapping faults, and the cluster recovers after each burst. To
//! place a fault, the generator runs a fork a little ahead and picks one of its protocol steps.
//! Half of the time, every type of step is equally likely, so that a single ISR change is hit as
//! often as hundreds of appends.
//!
//! Independent faults rarely combine into the situation in which replication matters most. One in
//! three bursts therefore first shrinks the ISR of a partition, and then stops its leader while the
//! ISR is smallest. That partition can also be the one that stores the offsets of a group.

use xxhash_rust::xxh64::xxh64;

use super::menu::{FaultMenu, Length, hits_messages};
use crate::ids::ProcessId;
use crate::scenario::ChaosKind;
use crate::sorted::{SortedMap, SortedSet};
use crate::time::{Duration, Instant};
use crate::trial::simulation::checked_run::CheckedRun;
use crate::trial::simulation::driver::{Driver, PlannedFault};
use crate::trial::simulation::steps::ProtocolStep;
use tribunal_scenario::internal::{Effect, Selector};

/// The number of attempts to find a step and a running target for a fault.
const ATTEMPTS: usize = 16;

/// The kinds of fault after which another replica becomes the leader.
const OUTAGES: [ChaosKind; 6] = [
    ChaosKind::Crash,
    ChaosKind::Power,
    ChaosKind::DiskReplaced,
    ChaosKind::Pause,
    ChaosKind::Cut,
    ChaosKind::ShutDown,
];

pub(super) struct Generator<'a> {
    menu: &'a FaultMenu,
    /// The steps of a run without faults, which show when something happens in this scenario.
    baseline: &'a [ProtocolStep],
    overlap: u32,
    random: Random,
    pub injected: SortedSet<ChaosKind>,
}

/// A sequence of random numbers that depends only on its seed.
struct Random(u64);

impl Random {
    fn below(&mut self, bound: u64) -> u64 {
        self.0 = xxh64(&self.0.to_le_bytes(), 0);
        self.0 % bound.max(1)
    }

    fn one_in(&mut self, count: u64) -> bool {
        self.below(count) == 0
    }

    fn pick<T>(&mut self, items: impl IntoIterator<Item = T>) -> Option<T> {
        let items: Vec<T> = items.into_iter().collect();
        let index = usize::try_from(self.below(items.len() as u64)).ok()?;
        items.into_iter().nth(index)
    }

    fn step<'s>(
        &mut self,
        steps: impl Iterator<Item = &'s ProtocolStep>,
    ) -> Option<&'s ProtocolStep> {
        if self.one_in(2) {
            return self.pick(steps);
        }
        let mut classes: SortedMap<_, Vec<_>> = SortedMap::new();
        steps.for_each(|step| classes.entry(step.class()).or_default().push(step));
        let class = self.pick(classes.into_values())?;
        self.pick(class)
    }
}

impl<'a> Generator<'a> {
    pub fn new(menu: &'a FaultMenu, baseline: &'a [ProtocolStep], overlap: u32, seed: u64) -> Self {
        Self { menu, baseline, overlap, random: Random(seed), injected: SortedSet::new() }
    }

    /// Injects up to `bursts` bursts into a run that has not started.
    pub fn inject(&mut self, run: &mut CheckedRun<'_>, bursts: usize) {
        for _ in 0..bursts {
            let now = run.driver.now();
            // An early burst leaves more of the workload for the recovery and for later bursts.
            let times = [(); 2].map(|()| {
                self.random
                    .step(self.baseline.iter().filter(|step| step.at > now))
                    .map(|step| step.at)
            });
            let Some(start) = times.into_iter().min().flatten() else { return };
            // The seed of this run differs from that of the baseline, so its steps can be slightly
            // earlier.
            run.advance(Instant(start.0.saturating_sub(self.menu.timeouts.brief().0)));
            self.burst(run);
            if !run.recover() || run.driver.skewed_clocks() >= self.overlap {
                return;
            }
        }
    }

    fn burst(&mut self, run: &mut CheckedRun<'_>) {
        let overlap = u64::from(self.overlap - run.driver.skewed_clocks());
        let is_focused = overlap > 1 && self.random.one_in(3);
        let count = if !is_focused && self.random.one_in(4) {
            1 + self.random.below(overlap)
        } else {
            overlap
        };
        let hits_offsets =
            is_focused && self.baseline.iter().any(|step| step.is_commit) && self.random.one_in(2);
        for remaining in (0..count).rev() {
            let steps = self.look_ahead(&run.driver);
            for attempt in 0..ATTEMPTS {
                let steps = steps
                    .get(steps.partition_point(|step| step.at < run.driver.now())..)
                    .unwrap_or_default();
                let in_focus = steps
                    .iter()
                    .filter(|step| step.is_commit == hits_offsets && leader(step).is_some());
                let generated = match (is_focused && attempt == 0, remaining) {
                    (true, 0) => self.stop_leader(&in_focus.collect::<Vec<_>>()),
                    (true, _) => self.shrink_isr(&in_focus.collect::<Vec<_>>()),
                    (false, _) => self.any_fault(steps),
                };
                let Some((kind, fault)) = generated else { continue };
                run.advance(Instant(fault.at.0 - 1));
                if has_running_target(&run.driver, &fault) {
                    let at = fault.at;
                    run.driver.inject(fault);
                    run.advance(at);
                    self.injected.insert(kind);
                    break;
                }
            }
        }
    }

    /// Returns the steps until shortly after the active faults have ended.
    fn look_ahead(&self, driver: &Driver) -> Vec<ProtocolStep> {
        let (mut future, start) = (driver.fork(), driver.now());
        let interval = Duration(self.menu.timeouts.brief().0 * 3);
        future.record_steps();
        let mut is_last = false;
        while !is_last && !future.is_over() {
            let has_step =
                future.latest_step() > Some(start) || future.now() > future.setup.planned_end();
            is_last = has_step && !future.has_active_fault();
            future.advance(future.now().plus(interval), &mut |_| false);
        }
        let is_under_way = driver.latest_step().is_some();
        is_under_way
            .then(|| ProtocolStep::anywhere(start))
            .into_iter()
            .chain(future.take_steps())
            .collect()
    }

    fn any_fault(&mut self, steps: &[ProtocolStep]) -> Option<(ChaosKind, PlannedFault)> {
        let (kind, victims) = self.random.pick(&self.menu.kinds)?;
        if hits_messages(*kind) {
            let step = self.random.step(steps.iter().filter(|step| step.message.is_some()))?;
            return Some((*kind, self.menu.message_fault(*kind, step)?));
        }
        let involved = |step: &ProtocolStep| {
            [Some(step.process), step.peer, leader(step)]
                .into_iter()
                .flatten()
                .filter(|it| victims.contains(it))
        };
        let (step, victim) =
            match self.random.step(steps.iter().filter(|step| involved(step).next().is_some())) {
                Some(step) if !self.random.one_in(4) => (step, self.random.pick(involved(step))?),
                _ => (self.random.step(steps.iter())?, *self.random.pick(victims)?),
            };
        let length = match self.random.below(4) {
            0 => Length::Fixed(self.menu.timeouts.brief()),
            1 => Length::Fixed(Duration::from_millis(
                1 + self.random.below(self.menu.longest.as_millis()),
            )),
            _ => self.long(),
        };

        let mut variants = self.menu.variants(*kind, victim, step.at, length);
        Some((
            *kind,
            if variants.len() > 1 { self.random.pick(variants)? } else { variants.pop()? },
        ))
    }

    fn long(&mut self) -> Length {
        if self.random.one_in(2) { Length::Fixed(self.menu.longest) } else { Length::UntilDetected }
    }

    fn shrink_isr(&mut self, steps: &[&ProtocolStep]) -> Option<(ChaosKind, PlannedFault)> {
        let step =
            self.random.step(steps.iter().copied().filter(|step| isr_size(step) > Some(1)))?;
        let can_isolate = self.menu.kinds.iter().any(|(kind, _)| *kind == ChaosKind::BrokerCut);
        let (kind, victim) = if can_isolate && !self.random.one_in(3) {
            (ChaosKind::BrokerCut, leader(step)?)
        } else {
            let replica = ProcessId::Broker(self.random.pick(step.partition.as_ref()?.isr.iter())?);
            (self.outage_of(replica)?, replica)
        };
        Some((kind, self.menu.process_fault(kind, victim, step.at, self.long())))
    }

    fn stop_leader(&mut self, steps: &[&ProtocolStep]) -> Option<(ChaosKind, PlannedFault)> {
        // Below `min.insync.replicas`, nothing is acknowledged, but the leader can still lose its
        // earlier records.
        let safety = |step: &ProtocolStep| (isr_size(step), !step.is_acknowledgment);
        let lowest = steps.iter().copied().map(safety).min()?;
        let step = self.random.pick(steps.iter().copied().filter(|step| safety(step) == lowest))?;
        let kind = self.outage_of(leader(step)?)?;
        Some((kind, self.menu.process_fault(kind, leader(step)?, step.at, self.long())))
    }

    fn outage_of(&mut self, broker: ProcessId) -> Option<ChaosKind> {
        let kinds = self
            .menu
            .kinds
            .iter()
            .filter(|(kind, victims)| OUTAGES.contains(kind) && victims.contains(&broker));
        // The kinds that lose data are three times as likely, because the others all have the same
        // effect on replication.
        let weight = |kind: ChaosKind| {
            if matches!(kind, ChaosKind::Power | ChaosKind::DiskReplaced) { 3 } else { 1 }
        };
        self.random.pick(kinds.flat_map(|(kind, _)| std::iter::repeat_n(*kind, weight(*kind))))
    }
}

pub(super) fn has_running_target(driver: &Driver, fault: &PlannedFault) -> bool {
    let targets = match fault.action.effect {
        Effect::Duplicate { .. } => &fault.action.peers,
        _ => &fault.action.targets,
    };
    // Two errors of one clock would add up to more than the model allows.
    let is_clock =
        matches!(fault.action.effect, Effect::ClockJump { .. } | Effect::ClockDrift { .. });
    if is_clock && driver.wrong_clocks(fault.at).any(|wrong| targets.contains(wrong)) {
        return false;
    }
    !driver.is_over()
        && targets.iter().all(
            |target| matches!(target, Selector::Process(process) if driver.is_running(*process)),
        )
}

fn leader(step: &ProtocolStep) -> Option<ProcessId> {
    step.partition.as_ref()?.leader.map(ProcessId::Broker)
}

fn isr_size(step: &ProtocolStep) -> Option<usize> {
    step.partition.as_ref().map(|partition| partition.isr.len())
}
