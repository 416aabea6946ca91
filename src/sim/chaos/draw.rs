//! One random fault: its kind, its victim, its strength and its duration.

use std::ops::RangeInclusive;

use super::bounds::Bounds;
use super::describe::describe;
use crate::choice::{ChoiceKind, Choices, Odds, Subject};
use crate::event::{CrashKind, DiskFault};
use crate::scenario::{Chaos, ChaosKind, FaultAction, FaultSpec, Target, When};
use crate::sim::process::ProcessIndex;
use crate::time::{Duration, Instant};

/// The shortest and the longest random delay of messages.
const DELAY: RangeInclusive<Duration> = Duration::from_millis(1)..=Duration::from_millis(200);
/// The shortest and the longest glitch of a network.
const GLITCH: RangeInclusive<Duration> = Duration::from_millis(10)..=Duration::from_millis(2_000);
/// How long the cuts of a random flapping link last, and the times between them.
const FLAP: RangeInclusive<Duration> = Duration::from_millis(5)..=Duration::from_millis(300);
/// The shortest and the longest random stall of a disk call.
const STALL: RangeInclusive<Duration> = Duration::from_millis(5)..=Duration::from_millis(400);
/// How many calls a random stall strikes. A start that recovers a log makes hundreds of calls in one turn; if all of them stalled,
/// the broker would be busy until long after the end of the fault.
const STALLED_CALLS: u32 = 20;
/// The range of random losses, in percent of the messages.
const LOSS_PERCENT: RangeInclusive<u64> = 1..=15;
/// The range of random duplications, in percent of the requests.
const DUPLICATE_PERCENT: RangeInclusive<u64> = 5..=50;
/// One percent in parts per million.
pub(super) const PERCENT: u32 = 10_000;
/// The largest random jump of a wall clock in ms, forwards or backwards.
const JUMP_MS: u64 = 5_000;
/// The largest random drift of clocks in parts per million, too fast or too slow.
const DRIFT_PPM: u64 = 50_000;

/// A random fault that has been drawn.
pub(super) enum Drawn {
    Strikes(FaultSpec),
    /// No process may be struck by a fault of its kind now.
    Misses(FaultSpec),
}

/// Draws within the bounds of one instant. It changes nothing but the choices.
pub(super) struct Draw<'w> {
    pub bounds: Bounds<'w>,
    pub choices: &'w mut Choices,
}

impl Draw<'_> {
    /// `None` when `[chaos]` has no kinds.
    pub(super) fn fault(&mut self, chaos: &Chaos) -> Option<Drawn> {
        let (kind, now) = (self.draw_kind(chaos)?, self.bounds.now);
        let spans = if kind == ChaosKind::Glitch { GLITCH } else { chaos.lasts_min..=chaos.lasts_max };
        let lasts = self.range_span(kind as u64 * 2, spans).min(chaos.until.since(now));
        let Some(action) = self.draw_action(kind) else {
            let text = format!("{now} {}: nobody to strike", kind.word());
            return Some(Drawn::Misses(FaultSpec::drawn(now, None, FaultAction::nothing(), text)));
        };
        let span = match action {
            FaultAction::Order(_) => String::new(),
            FaultAction::ShutDown { .. } => format!(", back after {lasts}"),
            _ => format!(", for {lasts}"),
        };
        let text = format!("{now} {}{span}", describe(self.bounds.setup, kind, &action));
        // A command has no duration, but it ends with an event like every fault.
        let lasts = if matches!(action, FaultAction::Order(_)) { Duration::ZERO } else { lasts };
        Some(Drawn::Strikes(FaultSpec::drawn(now, Some(lasts), action, text)))
    }

    fn draw_kind(&mut self, chaos: &Chaos) -> Option<ChaosKind> {
        let drawn = self.choices.choose(ChoiceKind::FaultKind, Subject::default(), Odds::one_of(chaos.kinds.len()));
        chaos.kinds.get(usize::try_from(drawn).ok()?).copied()
    }

    /// Draws the victim and the strength of a fault. `None` when no process may be struck.
    fn draw_action(&mut self, kind: ChaosKind) -> Option<FaultAction> {
        if matches!(kind, ChaosKind::Reassign | ChaosKind::Elect | ChaosKind::Voter) {
            return self.draw_order(kind).map(FaultAction::Order);
        }
        let victim = self.draw_victim(kind)?;
        let target = Target::Process(self.bounds.id(victim));
        let from = vec![target.clone()];
        let strength = kind as u64 * 2 + 1;
        Some(match kind {
            ChaosKind::Crash | ChaosKind::ClientCrash => FaultAction::Crash { targets: from, kind: CrashKind::Process },
            ChaosKind::Power => FaultAction::Crash { targets: from, kind: CrashKind::Power },
            ChaosKind::DiskReplaced => FaultAction::Crash { targets: from, kind: CrashKind::DiskReplaced },
            ChaosKind::Pause | ChaosKind::ClientPause => FaultAction::Pause { targets: from },
            ChaosKind::ShutDown | ChaosKind::ClientClose => FaultAction::ShutDown { targets: from },
            ChaosKind::Cut | ChaosKind::Glitch => FaultAction::Cut { from, to: self.draw_peers(victim, kind), one_way: false },
            ChaosKind::Flap => {
                let every = self.range_span(strength, FLAP);
                FaultAction::Flap { from, to: self.draw_peers(victim, kind), one_way: false, every }
            }
            ChaosKind::Jitter => {
                let most = self.range_span(strength, DELAY);
                let to = self.draw_peers(victim, kind);
                FaultAction::Jitter { from, to, least: Duration::ZERO, most, only: None }
            }
            ChaosKind::CutOneWay => {
                let peers = self.draw_peers(victim, kind);
                let is_inward = self.range(strength, 0..=1) == 1;
                let (from, to) = if is_inward { (peers, from) } else { (from, peers) };
                FaultAction::Cut { from, to, one_way: true }
            }
            ChaosKind::Loss => {
                let ppm = self.range_percent(strength, LOSS_PERCENT);
                FaultAction::Loss { from, to: self.draw_peers(victim, kind), ppm, only: None }
            }
            ChaosKind::Delay => {
                let by = self.range_span(strength, DELAY);
                FaultAction::Delay { from, to: self.draw_peers(victim, kind), by, only: None }
            }
            ChaosKind::Duplicate => {
                // Only requests are duplicated, so the victim is their receiver.
                let ppm = self.range_percent(strength, DUPLICATE_PERCENT);
                FaultAction::Duplicate { from: self.draw_peers(victim, kind), to: from, ppm, only: None }
            }
            ChaosKind::ClockJump => FaultAction::ClockJump { target, by_us: self.range_around(strength, JUMP_MS) * 1_000 },
            ChaosKind::ClockDrift => {
                let ppm = self.range_around(strength, DRIFT_PPM);
                FaultAction::ClockDrift { target, ppm: i32::try_from(ppm).expect("the range is small") }
            }
            ChaosKind::WriteFails
            | ChaosKind::ReadFails
            | ChaosKind::SyncFails
            | ChaosKind::SyncLies
            | ChaosKind::ShortRead
            | ChaosKind::BitRot
            | ChaosKind::MisdirectedWrite
            | ChaosKind::Full
            | ChaosKind::Stalls => FaultAction::Disk {
                targets: from,
                fault: kind.disk_fault()?,
                file: None,
                times: (kind == ChaosKind::Stalls).then_some(STALLED_CALLS),
                stall: self.range_span(strength, STALL),
            },
            ChaosKind::Reassign | ChaosKind::Elect | ChaosKind::Voter => return None,
        })
    }

    fn draw_victim(&mut self, kind: ChaosKind) -> Option<ProcessIndex> {
        let candidates = self.bounds.setup.indexes().filter(|index| self.bounds.may_strike(kind, *index)).collect::<Vec<_>>();
        let drawn =
            self.choices.choose(ChoiceKind::FaultTarget, Subject::default().about(kind as u64), Odds::one_of(candidates.len()));
        candidates.get(usize::try_from(drawn).ok()?).copied()
    }

    /// The other ends of the links that a fault strikes: all other processes, or some of them.
    fn draw_peers(&mut self, victim: ProcessIndex, kind: ChaosKind) -> Vec<Target> {
        let others =
            self.bounds.setup.indexes().filter(|index| *index != victim).map(|index| self.bounds.id(index)).collect::<Vec<_>>();
        let mask = Odds::Range { low: 0, high: u64::MAX, quiet: 0 };
        let subject = Subject::of(self.bounds.id(victim)).about(kind as u64);
        let drawn = self.choices.choose(ChoiceKind::FaultTarget, subject, mask);
        // The two lowest bits choose all peers in three of four cases. Otherwise each further bit chooses one, and there is at
        // least one.
        let has_all = drawn % 4 != 3;
        let chosen = |number: &usize| has_all || (drawn >> (2 + *number % 62)) & 1 == 1;
        let mut peers = others.iter().enumerate().filter(|(number, _)| chosen(number)).map(|(_, id)| *id).collect::<Vec<_>>();
        if peers.is_empty() {
            peers.extend(others.first());
        }
        peers.into_iter().map(Target::Process).collect()
    }

    /// Draws a strength or a duration. `what` tells the draws for one fault apart.
    fn range(&mut self, what: u64, range: RangeInclusive<u64>) -> u64 {
        let (low, high) = range.into_inner();
        let odds = Odds::Range { low, high, quiet: low + (high - low) / 2 };
        self.choices.choose(ChoiceKind::FaultSpan, Subject::default().about(what), odds)
    }

    /// Draws a percentage. Returns parts per million.
    fn range_percent(&mut self, what: u64, range: RangeInclusive<u64>) -> u32 {
        u32::try_from(self.range(what, range)).expect("a percentage is small") * PERCENT
    }

    /// Draws a time in whole ms, so that its text in a scenario is exact.
    fn range_span(&mut self, what: u64, range: RangeInclusive<Duration>) -> Duration {
        Duration::from_millis(self.range(what, range.start().as_millis().max(1)..=range.end().as_millis().max(1)))
    }

    /// Draws a number from `-most` to `most`.
    fn range_around(&mut self, what: u64, most: u64) -> i64 {
        let drawn = self.range(what, 0..=most * 2);
        i64::try_from(drawn).expect("the ranges are small") - i64::try_from(most).expect("the ranges are small")
    }
}

impl FaultAction {
    /// The action of a fault without a target: a cut of no links.
    fn nothing() -> Self {
        Self::Cut { from: Vec::new(), to: Vec::new(), one_way: false }
    }
}

impl FaultSpec {
    fn drawn(at: Instant, lasts: Option<Duration>, action: FaultAction, text: String) -> Self {
        Self { when: When::At(at), action, lasts, text, line: 0 }
    }
}

impl ChaosKind {
    /// `None` for kinds that are not about disks.
    fn disk_fault(self) -> Option<DiskFault> {
        match self {
            Self::WriteFails => Some(DiskFault::WriteFailed),
            Self::ReadFails => Some(DiskFault::ReadFailed),
            Self::SyncFails => Some(DiskFault::SyncFailed),
            Self::SyncLies => Some(DiskFault::SyncLied),
            Self::ShortRead => Some(DiskFault::ShortRead),
            Self::BitRot => Some(DiskFault::BitRot),
            Self::MisdirectedWrite => Some(DiskFault::MisdirectedWrite),
            Self::Full => Some(DiskFault::Full),
            Self::Stalls => Some(DiskFault::Stalled),
            _ => None,
        }
    }
}
