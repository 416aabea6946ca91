//! Generates the kind, target, intensity and duration of a random fault.

use std::ops::RangeInclusive;

use super::bounds::Bounds;
use super::describe::describe;
use crate::process::ProcessIndex;
use tribunal_model::choice::{ChoiceKind, Choices, Odds, Subject};
use tribunal_model::event::{CrashKind, DiskFault};
use tribunal_model::time::{Duration, Instant};
use tribunal_scenario::{Chaos, ChaosKind, FaultAction, FaultSpec, Target, When};

/// The range of random message delays.
const DELAY: RangeInclusive<Duration> = Duration::from_millis(1)..=Duration::from_millis(200);
/// The range of durations for a network glitch.
const GLITCH: RangeInclusive<Duration> = Duration::from_millis(10)..=Duration::from_millis(2_000);
/// The range of intervals at which a flapping link fails and recovers.
const FLAP: RangeInclusive<Duration> = Duration::from_millis(5)..=Duration::from_millis(300);
/// The range of durations for a randomly stalled disk call.
const STALL: RangeInclusive<Duration> = Duration::from_millis(5)..=Duration::from_millis(400);
/// The number of disk calls that a random stall affects. Log recovery at startup makes hundreds of consecutive disk calls, so
/// stalling every call would block the broker long after the fault ends.
const STALLED_CALLS: u32 = 20;
/// The range of random message loss rates, as a percentage.
const LOSS_PERCENT: RangeInclusive<u64> = 1..=15;
/// The range of random request duplication rates, as a percentage.
const DUPLICATE_PERCENT: RangeInclusive<u64> = 5..=50;
/// One percent, expressed in parts per million.
pub(super) const PERCENT: u32 = 10_000;
/// The maximum random wall clock jump in either direction, in milliseconds.
const JUMP_MS: u64 = 5_000;
/// The maximum random clock drift in either direction, in parts per million.
const DRIFT_PPM: u64 = 50_000;

/// The result of generating a random fault.
pub(super) enum Drawn {
    Strikes(FaultSpec, Option<FollowUp>),
    /// No process is currently an eligible target for this kind of fault.
    Misses(FaultSpec),
}

/// The second step of an operator action.
#[derive(Debug)]
pub(super) struct FollowUp {
    pub at: Instant,
    pub kind: ChaosKind,
    pub action: FaultAction,
}

/// Generates random faults that stay within Kafka's fault tolerance. Apart from making random choices, the generator does not
/// modify the simulation.
pub(super) struct Draw<'w> {
    pub bounds: Bounds<'w>,
    pub choices: &'w mut Choices,
}

impl Draw<'_> {
    /// Generates a random fault. Returns `None` if `[chaos]` enables no fault kinds.
    pub(super) fn fault(&mut self, chaos: &Chaos) -> Option<Drawn> {
        let kind = self.draw_kind(&chaos.kinds)?;
        let lasts = self.draw_duration(chaos, kind);
        let drawn = if kind.is_operator_action() {
            self.draw_operator_action(kind, lasts)
        } else {
            self.draw_victim(kind).and_then(|victim| self.draw_action(kind, victim)).map(|action| (action, None))
        };
        Some(match drawn {
            // These operator actions begin by closing consumers.
            Some((action @ FaultAction::ShutDown { .. }, Some(follow_up))) => {
                Drawn::Strikes(self.spec(&format!("before {}, client-close", kind.word()), action, lasts), Some(follow_up))
            }
            Some((action, follow_up)) => Drawn::Strikes(self.spec(kind.word(), action, lasts), follow_up),
            None => self.miss(kind.word()),
        })
    }

    /// Returns the second step of an operator action.
    pub(super) fn follow_up(&self, follow_up: &FollowUp) -> Drawn {
        let FollowUp { kind, action, .. } = follow_up;
        Drawn::Strikes(self.spec(kind.word(), action.clone(), Duration::ZERO), None)
    }

    /// Completes a fault that starts now. `name` is the first word of its description.
    pub(super) fn spec(&self, name: &str, action: FaultAction, lasts: Duration) -> FaultSpec {
        let now = self.bounds.now;
        // An instantaneous action has no duration, but it still gets an end event like every other fault.
        let (lasts, span) = match action {
            FaultAction::Order(_) | FaultAction::SwitchProtocol { .. } => (Duration::ZERO, String::new()),
            FaultAction::ShutDown { .. } => (lasts, format!(", back after {lasts}")),
            _ => (lasts, format!(", for {lasts}")),
        };
        let text = format!("{now} {}{span}", describe(self.bounds.setup, name, &action));
        timed_fault(now, Some(lasts), action, text)
    }

    pub(super) fn miss(&self, name: &str) -> Drawn {
        let now = self.bounds.now;
        Drawn::Misses(timed_fault(now, None, no_op_action(), format!("{now} {name}: no eligible target")))
    }

    pub(super) fn draw_kind(&mut self, kinds: &[ChaosKind]) -> Option<ChaosKind> {
        let drawn = self.choices.choose(ChoiceKind::FaultKind, Subject::default(), Odds::one_of(kinds.len()));
        kinds.get(usize::try_from(drawn).ok()?).copied()
    }

    pub(super) fn draw_duration(&mut self, chaos: &Chaos, kind: ChaosKind) -> Duration {
        let spans = if kind == ChaosKind::Glitch { GLITCH } else { chaos.lasts_min..=chaos.lasts_max };
        self.range_span(kind as u64 * 2, spans).min(chaos.until.since(self.bounds.now))
    }

    /// Chooses the intensity and the affected links of a fault. Returns `None` for an operator action.
    pub(super) fn draw_action(&mut self, kind: ChaosKind, victim: ProcessIndex) -> Option<FaultAction> {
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
                // Only requests are duplicated, so the fault's target is the receiver.
                let ppm = self.range_percent(strength, DUPLICATE_PERCENT);
                FaultAction::Duplicate { from: self.draw_peers(victim, kind), to: from, ppm, only: None }
            }
            ChaosKind::ClockJump => FaultAction::ClockJump { target, by_us: self.range_around(strength, JUMP_MS) * 1_000 },
            ChaosKind::ClockDrift => {
                let ppm = self.range_around(strength, DRIFT_PPM);
                FaultAction::ClockDrift { target, ppm: i32::try_from(ppm).expect("the drift range fits in an i32") }
            }
            _ => FaultAction::Disk {
                targets: from,
                fault: disk_fault(kind)?,
                file: None,
                times: (kind == ChaosKind::Stalls).then_some(STALLED_CALLS),
                stall: self.range_span(strength, STALL),
            },
        })
    }

    fn draw_victim(&mut self, kind: ChaosKind) -> Option<ProcessIndex> {
        let candidates = self.bounds.setup.indexes().filter(|index| self.bounds.may_strike(kind, *index)).collect::<Vec<_>>();
        let drawn =
            self.choices.choose(ChoiceKind::FaultTarget, Subject::default().about(kind as u64), Odds::one_of(candidates.len()));
        candidates.get(usize::try_from(drawn).ok()?).copied()
    }

    /// Chooses the peers whose links to the target are affected: either all other processes or a random subset of them.
    fn draw_peers(&mut self, victim: ProcessIndex, kind: ChaosKind) -> Vec<Target> {
        let others =
            self.bounds.setup.indexes().filter(|index| *index != victim).map(|index| self.bounds.id(index)).collect::<Vec<_>>();
        let mask = Odds::Range { low: 0, high: u64::MAX, quiet: 0 };
        let subject = Subject::of(self.bounds.id(victim)).about(kind as u64);
        let drawn = self.choices.choose(ChoiceKind::FaultTarget, subject, mask);
        // With a probability of 3/4, all peers are selected. The two lowest bits of the random value make this decision.
        // Otherwise, each remaining bit decides whether to select one peer, and at least one peer is always selected.
        let has_all = drawn % 4 != 3;
        let chosen = |number: &usize| has_all || (drawn >> (2 + *number % 62)) & 1 == 1;
        let mut peers = others.iter().enumerate().filter(|(number, _)| chosen(number)).map(|(_, id)| *id).collect::<Vec<_>>();
        if peers.is_empty() {
            peers.extend(others.first());
        }
        peers.into_iter().map(Target::Process).collect()
    }

    /// Chooses a random intensity or duration. The `what` argument distinguishes the random choices that are made for the same
    /// fault.
    fn range(&mut self, what: u64, range: RangeInclusive<u64>) -> u64 {
        let (low, high) = range.into_inner();
        let odds = Odds::Range { low, high, quiet: low + (high - low) / 2 };
        self.choices.choose(ChoiceKind::FaultSpan, Subject::default().about(what), odds)
    }

    /// Chooses a percentage and returns it in parts per million.
    fn range_percent(&mut self, what: u64, range: RangeInclusive<u64>) -> u32 {
        u32::try_from(self.range(what, range)).expect("a percentage fits in a u32") * PERCENT
    }

    /// Chooses a duration in whole milliseconds, so that a scenario file can represent it exactly.
    fn range_span(&mut self, what: u64, range: RangeInclusive<Duration>) -> Duration {
        Duration::from_millis(self.range(what, range.start().as_millis().max(1)..=range.end().as_millis().max(1)))
    }

    /// Chooses a number from `-most` to `most`, inclusive.
    fn range_around(&mut self, what: u64, most: u64) -> i64 {
        let drawn = self.range(what, 0..=most * 2);
        i64::try_from(drawn).expect("the range fits in an i64") - i64::try_from(most).expect("the range fits in an i64")
    }
}

/// Returns a no-op action for a fault with no target. The action is a network partition that affects no links.
fn no_op_action() -> FaultAction {
    FaultAction::Cut { from: Vec::new(), to: Vec::new(), one_way: false }
}

fn timed_fault(at: Instant, lasts: Option<Duration>, action: FaultAction, text: String) -> FaultSpec {
    FaultSpec { when: When::At(at), action, lasts, text, line: 0 }
}

/// The kinds of fault that affect disks.
const DISK_FAULTS: [(ChaosKind, DiskFault); 9] = [
    (ChaosKind::WriteFails, DiskFault::WriteFailed),
    (ChaosKind::ReadFails, DiskFault::ReadFailed),
    (ChaosKind::SyncFails, DiskFault::SyncFailed),
    (ChaosKind::SyncLies, DiskFault::SyncLied),
    (ChaosKind::ShortRead, DiskFault::ShortRead),
    (ChaosKind::BitRot, DiskFault::BitRot),
    (ChaosKind::MisdirectedWrite, DiskFault::MisdirectedWrite),
    (ChaosKind::Full, DiskFault::Full),
    (ChaosKind::Stalls, DiskFault::Stalled),
];

/// Returns the corresponding disk fault, or `None` if this kind of fault does not affect disks.
fn disk_fault(kind: ChaosKind) -> Option<DiskFault> {
    DISK_FAULTS.iter().find(|(other, _)| *other == kind).map(|(_, fault)| *fault)
}

pub(super) fn chaos_kind(fault: DiskFault) -> ChaosKind {
    DISK_FAULTS.iter().find(|(_, other)| *other == fault).map(|(kind, _)| *kind).expect("the table lists every disk fault")
}
