//! The faults of a run, with the state and the impact of each. `chaos` draws the random ones.
//!
//! * `triggers`: the faults that wait for an event. `targets`: the processes and links that a fault means.
//! * `strike`: what the world does when a fault strikes and ends.
//! * `links`, `answers`, `disks`, `shutdown`: one kind of fault each.
//!
//! Invariant: a fault's index never changes: the scenario's faults have theirs in file order, the random ones in the order in which
//! they are drawn.

pub(super) mod answers;
mod disks;
pub(super) mod links;
mod shutdown;
mod strike;
mod targets;
mod triggers;

use std::ops::{Index, IndexMut};
use std::sync::Arc;

use self::shutdown::RollingRestart;
use self::triggers::Triggers;
use super::effect::Impact;
use super::process::{Instance, ProcessIndex, Slots};
use super::report::FaultEffect;
use super::retransmission::Way;
use crate::event::{ConnectionNumber, FaultIndex};
use crate::scenario::{FAULTS_MAX, FaultAction, FaultSpec, When};
use crate::time::{Duration, Instant};

/// What the queue holds for a fault, or for a connection that one has struck.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FaultTask {
    Strike(FaultIndex),
    Heal(FaultIndex),
    /// Starts a server again that the fault has shut down.
    Restart(FaultIndex, ProcessIndex),
    /// A cut that comes and goes does so.
    Flap(FaultIndex),
    /// Takes the next step of a rolling restart, if it is time for it.
    ContinueRolling(FaultIndex),
    /// Draws the next random fault.
    Draw,
    /// Sends what a link has lost again.
    Retransmit(ConnectionNumber, Way),
    /// Tries again to open a connection.
    Connect(ConnectionNumber),
    /// Sends an answer that a fault has held back.
    Answer(ConnectionNumber),
    /// The certificate with this number in the scenario reaches its end.
    Expire(u32),
}

impl FaultTask {
    /// The order among the tasks of one instant: that of the file, then connections. Random faults are drawn last.
    pub(super) fn order(self) -> u64 {
        match self {
            Self::Strike(fault) => u64::from(fault.0) * 2,
            Self::Heal(fault) | Self::Restart(fault, _) | Self::ContinueRolling(fault) | Self::Flap(fault) => {
                u64::from(fault.0) * 2 + 1
            }
            Self::Draw => u64::MAX,
            Self::Expire(number) => (1 << 40) + u64::from(number),
            Self::Retransmit(connection, way) => (2 << 32) + u64::from(connection.0) * 2 + way as u64,
            Self::Connect(connection) => (1 << 32) + u64::from(connection.0),
            Self::Answer(connection) => (1 << 36) + u64::from(connection.0),
        }
    }
}

pub(super) fn is_random(fault: FaultIndex) -> bool {
    fault >= FaultIndex::FIRST_RANDOM
}

#[derive(Clone, Debug)]
pub(super) struct FaultRecord {
    spec: Arc<FaultSpec>,
    /// When it struck.
    struck: Option<Instant>,
    /// The processes that it struck. A role is resolved once, so they stay the same until the fault ends.
    victims: Vec<Instance>,
    /// How many victims of a controlled shutdown have been started again.
    returned: usize,
    rolling: RollingRestart,
    is_over: bool,
    impact: Impact,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Faults {
    scripted: Vec<FaultRecord>,
    random: Vec<FaultRecord>,
    triggers: Triggers,
}

impl Faults {
    pub(super) fn add(&mut self, spec: FaultSpec) -> FaultIndex {
        let fault = FaultIndex(u16::try_from(self.scripted.len()).expect("the scenario reader refuses more than 32,768 faults"));
        if let When::After(trigger, delay) = &spec.when {
            self.triggers.add(fault, trigger.clone(), *delay);
        }
        self.scripted.push(FaultRecord::new(spec));
        fault
    }

    /// Whether there is an index left for another random fault.
    pub(super) fn may_add_random(&self) -> bool {
        self.random.len() < FAULTS_MAX
    }

    pub(super) fn add_random(&mut self, spec: FaultSpec) -> FaultIndex {
        let count = u16::try_from(self.random.len()).expect("a run has fewer than 32,768 random faults");
        self.random.push(FaultRecord::new(spec));
        FaultIndex(FaultIndex::FIRST_RANDOM.0 + count)
    }

    /// Adds to what a fault has done; without a fault, does nothing.
    pub(super) fn add_impact(&mut self, fault: Option<FaultIndex>, change: impl FnOnce(&mut Impact)) {
        if let Some(fault) = fault {
            change(&mut self[fault].impact);
        }
    }

    /// Whether a fault keeps this incarnation down and will restart its process.
    fn holds_down(&self, instance: Instance) -> bool {
        let keeps_down = |action: &FaultAction| matches!(action, FaultAction::Crash { .. } | FaultAction::ShutDown { .. });
        self.iter().any(|(record, _)| !record.is_over && keeps_down(&record.spec.action) && record.victims.contains(&instance))
    }

    /// The random faults that struck, in order.
    pub(super) fn random_struck(&self) -> Vec<FaultSpec> {
        self.random.iter().filter(|record| record.struck.is_some()).map(|record| FaultSpec::clone(&record.spec)).collect()
    }

    /// What each fault has done until `now`: the scripted ones, then the random ones.
    pub(super) fn effects(&self, slots: &Slots, now: Instant) -> Vec<FaultEffect> {
        let effects = self.iter().map(|(record, is_random)| {
            let mut effect = record.impact;
            // A process that is still down or paused is not in the record yet.
            let stops = matches!(record.spec.action, FaultAction::Crash { .. } | FaultAction::Pause { .. });
            let span = record.struck.map_or(Duration::ZERO, |struck| now.since(struck));
            for victim in record.victims.iter().filter(|_| stops && !record.is_over) {
                let slot = &slots[victim.index];
                if slots.is_current(*victim) && (!slot.is_up || slot.pauses > 0) {
                    effect.stopped = effect.stopped.plus(span);
                }
            }
            FaultEffect { text: record.spec.text.clone(), effect, is_random }
        });
        effects.collect()
    }

    /// The scripted faults, then the random ones, each with whether it is random.
    fn iter(&self) -> impl Iterator<Item = (&FaultRecord, bool)> {
        self.scripted.iter().map(|record| (record, false)).chain(self.random.iter().map(|record| (record, true)))
    }
}

impl Index<FaultIndex> for Faults {
    type Output = FaultRecord;

    fn index(&self, fault: FaultIndex) -> &FaultRecord {
        let found = match fault.0.checked_sub(FaultIndex::FIRST_RANDOM.0) {
            None => self.scripted.get(usize::from(fault.0)),
            Some(number) => self.random.get(usize::from(number)),
        };
        found.expect("a fault has its index from `add` or `add_random`")
    }
}

impl IndexMut<FaultIndex> for Faults {
    fn index_mut(&mut self, fault: FaultIndex) -> &mut FaultRecord {
        let found = match fault.0.checked_sub(FaultIndex::FIRST_RANDOM.0) {
            None => self.scripted.get_mut(usize::from(fault.0)),
            Some(number) => self.random.get_mut(usize::from(number)),
        };
        found.expect("a fault has its index from `add` or `add_random`")
    }
}

impl FaultRecord {
    fn new(spec: FaultSpec) -> Self {
        Self {
            spec: Arc::new(spec),
            struck: None,
            victims: Vec::new(),
            returned: 0,
            rolling: RollingRestart::default(),
            is_over: false,
            impact: Impact::default(),
        }
    }
}
