//! Generates the kind, target, intensity and duration of a random fault.

use std::ops::RangeInclusive;

use super::bounds::Bounds;
use crate::process::ProcessIndex;
use tribunal_model::choice::{ChoiceKind, Choices, Distribution, Subject};
use tribunal_model::event::DiskFault;
use tribunal_model::event::RandomOrigin;
use tribunal_model::ids::ProcessId;
use tribunal_model::time::{Duration, Instant};
use tribunal_scenario::internal::{Action, ClockOffset, Effect, Fault, Rate, Selector};
use tribunal_scenario::{Chaos, ChaosKind};

/// The range of random message delays.
const DELAY: RangeInclusive<Duration> = Duration::from_millis(1)..=Duration::from_millis(200);
/// The range of durations for a network glitch.
const GLITCH: RangeInclusive<Duration> = Duration::from_millis(10)..=Duration::from_millis(2_000);
/// The range of intervals at which a flapping link fails and recovers.
const FLAP: RangeInclusive<Duration> = Duration::from_millis(5)..=Duration::from_millis(300);
/// The range of durations for a randomly stalled disk call.
const STALL: RangeInclusive<Duration> = Duration::from_millis(5)..=Duration::from_millis(400);
/// The number of disk calls that a random stall affects. Log recovery at startup makes hundreds of
/// consecutive disk calls, so stalling every call would block the broker long after the fault ends.
const STALLED_CALLS: u32 = 20;
/// The range of random message loss rates, as a percentage.
const LOSS_PERCENT: RangeInclusive<u64> = 1..=15;
/// The range of random request duplication rates, as a percentage.
const DUPLICATE_PERCENT: RangeInclusive<u64> = 5..=50;
/// The maximum random wall clock jump in either direction, in milliseconds.
const JUMP_MS: u64 = tribunal_scenario::FaultModel::DEFAULT_CLOCK_ERROR.0 / 1_000;
/// The maximum random clock drift in either direction, in parts per million.
const DRIFT_PPM: u64 = 50_000;

/// The result of generating a random fault.
pub(super) enum GeneratedFault {
    Inject(Fault, Option<FollowUp>),
    /// No process is currently an eligible target for this kind of fault.
    NoTarget(Fault),
}

/// The second step of an operator action.
#[derive(Debug)]
pub(super) struct FollowUp {
    pub at: Instant,
    pub kind: ChaosKind,
    pub action: Action,
}

/// Generates random faults that stay within Kafka's fault tolerance. Apart from making random
/// choices, the generator does not modify the simulation.
pub(super) struct FaultGenerator<'w> {
    pub bounds: Bounds<'w>,
    pub choices: &'w mut Choices,
}

impl FaultGenerator<'_> {
    /// Generates a random fault. Returns `None` if `[chaos]` enables no fault kinds.
    pub(super) fn fault(&mut self, chaos: &Chaos) -> Option<GeneratedFault> {
        let kind = self.sample_kind(&chaos.kinds)?;
        let duration = self.sample_duration(chaos, kind);
        let generated = if kind.is_operator_action() {
            self.sample_operator_action(kind, duration)
        } else {
            self.sample_target(kind)
                .and_then(|victim| self.sample_action(kind, victim))
                .map(|action| (action, None))
        };
        Some(match generated {
            // These operator actions begin by closing consumers.
            Some((action, Some(follow_up))) if action.effect == Effect::ShutDown => {
                let reason = format!("before {}", kind.word());
                let close = ChaosKind::ClientClose.word();
                let fault = self.spec_with_reason(Some(&reason), close, action, duration);
                GeneratedFault::Inject(fault, Some(follow_up))
            }
            Some((action, follow_up)) => {
                GeneratedFault::Inject(self.spec(kind.word(), action, duration), follow_up)
            }
            None => self.no_target(kind.word()),
        })
    }

    /// Returns the second step of an operator action.
    pub(super) fn follow_up(&self, follow_up: &FollowUp) -> GeneratedFault {
        let FollowUp { kind, action, .. } = follow_up;
        GeneratedFault::Inject(self.spec(kind.word(), action.clone(), Duration::ZERO), None)
    }

    /// Completes a fault that starts now. `kind` is the first word of its notation.
    pub(super) fn spec(&self, kind: &str, action: Action, duration: Duration) -> Fault {
        self.spec_with_reason(None, kind, action, duration)
    }

    pub(super) fn spec_with_reason(
        &self,
        reason: Option<&str>,
        kind: &str,
        action: Action,
        duration: Duration,
    ) -> Fault {
        let origin = RandomOrigin { kind: kind.to_owned(), reason: reason.map(str::to_owned) };
        Fault::random(self.bounds.now, origin, action, Some(duration), &|process| {
            self.bounds.setup.name(process)
        })
    }

    pub(super) fn no_target(&self, description: &str) -> GeneratedFault {
        GeneratedFault::NoTarget(Fault::without_target(self.bounds.now, description))
    }

    pub(super) fn sample_kind(&mut self, kinds: &[ChaosKind]) -> Option<ChaosKind> {
        let sample = self.choices.choose(
            ChoiceKind::FaultKind,
            Subject::default(),
            Distribution::one_of(kinds.len()),
        );
        kinds.get(usize::try_from(sample).ok()?).copied()
    }

    pub(super) fn sample_duration(&mut self, chaos: &Chaos, kind: ChaosKind) -> Duration {
        let durations = match kind {
            ChaosKind::Glitch => GLITCH,
            ChaosKind::MessageDelay => DELAY,
            _ => chaos.lasts_min..=chaos.lasts_max,
        };
        self.range_duration(kind as u64 * 2, durations).min(chaos.until.since(self.bounds.now))
    }

    /// Chooses the intensity and the affected links of a fault. Returns `None` for an operator
    /// action.
    pub(super) fn sample_action(
        &mut self,
        kind: ChaosKind,
        victim: ProcessIndex,
    ) -> Option<Action> {
        let from = vec![Selector::Process(self.bounds.id(victim))];
        let intensity_id = kind as u64 * 2 + 1;
        Some(match kind {
            ChaosKind::Crash | ChaosKind::ClientCrash | ChaosKind::ProducerCrash => {
                Effect::Crash.on(from)
            }
            ChaosKind::Power => Effect::PowerOff.on(from),
            ChaosKind::DiskReplaced => Effect::ReplaceDisk.on(from),
            ChaosKind::Pause | ChaosKind::ClientPause => Effect::Pause.on(from),
            ChaosKind::ShutDown | ChaosKind::ClientClose => Effect::ShutDown.on(from),
            ChaosKind::Cut | ChaosKind::Glitch => {
                Effect::PARTITION.between(from, self.sample_peers(victim, kind))
            }
            ChaosKind::BrokerCut => {
                let others = self
                    .bounds
                    .setup
                    .indexes()
                    .filter(|index| *index != victim)
                    .map(|index| self.bounds.id(index));
                let to = others
                    .filter(|process| matches!(process, ProcessId::Broker(_)))
                    .map(Selector::Process)
                    .collect();
                Effect::PARTITION.between(from, to)
            }
            ChaosKind::ConnectionReset => {
                Effect::ResetConnections.between(from, self.sample_peers(victim, kind))
            }
            ChaosKind::MessageDelay => {
                let peer = self.bounds.slots[victim].last_sender.filter(|peer| *peer != victim)?;
                let to = vec![Selector::Process(self.bounds.id(peer))];
                Effect::Delay {
                    only: None,
                    by: self.bounds.setup.chaos_plan.message_delay,
                    up_to: None,
                }
                .between(from, to)
            }
            ChaosKind::Flap => {
                let interval = self.range_duration(intensity_id, FLAP);
                Effect::Cut { one_way: false, flap: Some(interval) }
                    .between(from, self.sample_peers(victim, kind))
            }
            ChaosKind::Jitter => {
                let max = self.range_duration(intensity_id, DELAY);
                let to = self.sample_peers(victim, kind);
                Effect::Delay { only: None, by: Duration::ZERO, up_to: Some(max) }.between(from, to)
            }
            ChaosKind::CutOneWay => {
                let peers = self.sample_peers(victim, kind);
                let is_inbound = self.range(intensity_id, 0..=1) == 1;
                let (from, to) = if is_inbound { (peers, from) } else { (from, peers) };
                Effect::Cut { one_way: true, flap: None }.between(from, to)
            }
            ChaosKind::Loss => {
                let rate = self.range_percent(intensity_id, LOSS_PERCENT);
                Effect::Loss { rate, only: None }.between(from, self.sample_peers(victim, kind))
            }
            ChaosKind::Delay => {
                let delay = self.range_duration(intensity_id, DELAY);
                Effect::Delay { only: None, by: delay, up_to: None }
                    .between(from, self.sample_peers(victim, kind))
            }
            ChaosKind::Duplicate => {
                // Only requests are duplicated, so the fault's target is the receiver.
                let rate = self.range_percent(intensity_id, DUPLICATE_PERCENT);
                Effect::Duplicate { rate, only: None }
                    .between(self.sample_peers(victim, kind), from)
            }
            ChaosKind::ClockJump => {
                let by = ClockOffset { us: self.range_symmetric(intensity_id, JUMP_MS) * 1_000 };
                Effect::ClockJump { by }.on(from)
            }
            ChaosKind::ClockDrift => {
                let ppm = self.range_symmetric(intensity_id, DRIFT_PPM);
                let ppm = i32::try_from(ppm).expect("the drift range fits in an i32");
                Effect::ClockDrift { ppm }.on(from)
            }
            _ => Effect::disk_failure(
                kind.disk_fault()?,
                self.range_duration(intensity_id, STALL),
                STALLED_CALLS,
            )
            .on(from),
        })
    }

    fn sample_target(&mut self, kind: ChaosKind) -> Option<ProcessIndex> {
        let candidates = self
            .bounds
            .setup
            .indexes()
            .filter(|index| self.bounds.may_inject(kind, *index))
            .collect::<Vec<_>>();
        let sample = self.choices.choose(
            ChoiceKind::FaultTarget,
            Subject::default().with_detail(kind as u64),
            Distribution::one_of(candidates.len()),
        );
        candidates.get(usize::try_from(sample).ok()?).copied()
    }

    /// Chooses the peers whose links to the target are affected: either all other processes or a
    /// random subset of them.
    fn sample_peers(&mut self, victim: ProcessIndex, kind: ChaosKind) -> Vec<Selector> {
        let others = self
            .bounds
            .setup
            .indexes()
            .filter(|index| *index != victim)
            .map(|index| self.bounds.id(index))
            .collect::<Vec<_>>();
        let mask = Distribution::Range { low: 0, high: u64::MAX, quiet: 0 };
        let subject = Subject::for_process(self.bounds.id(victim)).with_detail(kind as u64);
        let sample = self.choices.choose(ChoiceKind::FaultTarget, subject, mask);
        // With a probability of 3/4, all peers are selected. The two lowest bits of the random
        // value make this decision. Otherwise, each remaining bit decides whether to select one
        // peer, and at least one peer is always selected.
        let has_all = sample % 4 != 3;
        let chosen = |number: &usize| has_all || (sample >> (2 + *number % 62)) & 1 == 1;
        let mut peers = others
            .iter()
            .enumerate()
            .filter(|(number, _)| chosen(number))
            .map(|(_, id)| *id)
            .collect::<Vec<_>>();
        if peers.is_empty() {
            peers.extend(others.first());
        }
        peers.into_iter().map(Selector::Process).collect()
    }

    /// Chooses a random intensity or duration. The `subject_id` argument distinguishes the random
    /// choices that are made for the same fault.
    fn range(&mut self, subject_id: u64, range: RangeInclusive<u64>) -> u64 {
        let (low, high) = range.into_inner();
        let distribution = Distribution::Range { low, high, quiet: low + (high - low) / 2 };
        self.choices.choose(
            ChoiceKind::FaultSpan,
            Subject::default().with_detail(subject_id),
            distribution,
        )
    }

    /// Chooses a percentage in whole numbers.
    fn range_percent(&mut self, subject_id: u64, range: RangeInclusive<u64>) -> Rate {
        let percent = self.range(subject_id, range);
        Rate::from_percent(u32::try_from(percent).expect("a percentage fits in a u32"))
    }

    /// Chooses a duration in whole milliseconds, so that a scenario file can represent it exactly.
    fn range_duration(&mut self, subject_id: u64, range: RangeInclusive<Duration>) -> Duration {
        Duration::from_millis(
            self.range(
                subject_id,
                range.start().as_millis().max(1)..=range.end().as_millis().max(1),
            ),
        )
    }

    /// Chooses a number from `-most` to `max`, inclusive.
    fn range_symmetric(&mut self, subject_id: u64, max: u64) -> i64 {
        let sample = self.range(subject_id, 0..=max * 2);
        i64::try_from(sample).expect("the range fits in an i64")
            - i64::try_from(max).expect("the range fits in an i64")
    }
}

pub(super) fn chaos_kind(fault: DiskFault) -> ChaosKind {
    tribunal_scenario::FaultModel::DISKS
        .into_iter()
        .find(|kind| kind.disk_fault() == Some(fault))
        .expect("the table lists every disk fault")
}
