//! Generates and injects the faults of a run.

use tribunal_core::choice::{ChoiceKind, Choices, Distribution, Randomness, Subject};
use tribunal_core::event::{CrashKind, FaultFact, FaultIndex, WorldFact};
use tribunal_core::ids::{BrokerId, ProcessId};
use tribunal_core::sorted::StableSort;
use tribunal_core::time::{Duration, Instant};

use super::controller::Controller;
use super::network::{LinkFault, Network};
use super::state::{CONTROLLER, PRODUCERS, State, name};
use crate::learn::lab::{LabFault, LabFaultKind, LogStage, Target, Trigger};
use tribunal_core::event::{FaultAction, FaultDescription, FaultStart, NamedTarget};

/// The time that the cluster has to adapt to a fault or a repair, in milliseconds.
const RECOVERY_TIME: u64 = 1_200;
/// The time for which a fault waits for its trigger, in milliseconds.
const TRIGGER_TIMEOUT: u64 = 2_000;

/// Returns the random faults of a seed.
pub(super) fn generate(stage: &LogStage, seed: u64) -> Vec<LabFault> {
    use LabFaultKind::{Cut, Delay, Destroy, Drop, PowerOff, TornWrite};
    use Target::{
        Brokers, Controller, Follower, Followers, Leader, OtherFollower, Producers, Servers,
    };

    let mut choices = Choices::new(seed, Randomness::Seeded, &[]);
    let mut number = |low, high| {
        choices.choose(
            ChoiceKind::FaultKind,
            Subject::for_process(ProcessId::World),
            Distribution::Range { low, high, quiet: low },
        )
    };
    let mut menu = vec![
        (Cut, Leader, Some(Producers)),
        (Drop, Leader, Some(Producers)),
        (Delay, Producers, Some(Leader)),
    ];
    let mut triggers =
        vec![None, None, Some(Trigger::Append), Some(Trigger::Ack), Some(Trigger::Read)];
    if stage.durable {
        menu.extend([
            (PowerOff, Leader, None),
            (TornWrite, Leader, None),
            (PowerOff, Brokers, None),
        ]);
    }
    if stage.brokers > 1 {
        menu.extend([
            (PowerOff, Follower, None),
            (TornWrite, OtherFollower, None),
            (TornWrite, Brokers, None),
        ]);
        menu.extend([Follower, OtherFollower, Followers].map(|peer| (Cut, Leader, Some(peer))));
        menu.extend([
            (Drop, Leader, Some(Follower)),
            (Delay, Leader, Some(OtherFollower)),
            (Delay, Follower, Some(Leader)),
        ]);
        triggers.push(Some(Trigger::Replicate));
    }
    if stage.isr_changes {
        menu.extend([
            (Delay, Leader, Some(Controller)),
            (Delay, Controller, Some(Leader)),
            (Cut, Follower, Some(Controller)),
        ]);
        menu.extend([(Cut, Leader, Some(Servers)), (Delay, Controller, Some(OtherFollower))]);
        triggers.push(Some(Trigger::IsrChange));
    }
    if stage.failover {
        menu.extend([
            (Cut, Leader, Some(Servers)),
            (Cut, Leader, Some(Controller)),
            (PowerOff, Leader, None),
        ]);
        triggers.push(Some(Trigger::Election));
    }
    let mut faults = Vec::new();
    for _ in 0..number(2, 5) {
        let mut index = |length: usize| usize::try_from(number(0, length as u64 - 1)).unwrap_or(0);
        let (entry, on) =
            (menu.get(index(menu.len())), triggers.get(index(triggers.len())).copied().flatten());
        let Some(&(kind, target, peer)) = entry else { continue };
        faults.push(LabFault {
            at: number(30, 180) * 10,
            on,
            after: 0,
            kind,
            target,
            peer,
            length: number(5, 110) * 10,
        });
    }
    if stage.acks_all && !stage.failover && number(0, 2) == 0 {
        let at = number(80, 220) * 10;
        faults.push(LabFault {
            at,
            on: Some(Trigger::Ack),
            after: 10,
            kind: Destroy,
            target: Leader,
            peer: None,
            length: 0,
        });
    }
    faults.stable_sort_by_key(|fault| fault.at);
    faults
}

struct ActiveFault {
    index: FaultIndex,
    until: u64,
    stopped: Vec<BrokerId>,
}

pub(super) struct FaultSchedule {
    /// The faults that have not fired. A fault whose trigger has occurred has no trigger any more,
    /// but has a subject.
    waiting: Vec<(LabFault, Option<BrokerId>)>,
    active: Vec<ActiveFault>,
    /// A trigger that never occurred.
    pub missed: Option<Trigger>,
    /// Whether the leader has been destroyed, which ends the run.
    pub has_destroyed: bool,
}

impl FaultSchedule {
    pub fn new(faults: &[LabFault]) -> Self {
        Self {
            waiting: faults.iter().map(|fault| (*fault, None)).collect(),
            active: Vec::new(),
            missed: None,
            has_destroyed: false,
        }
    }

    pub fn is_finished(&self) -> bool {
        self.waiting.is_empty() && self.active.is_empty()
    }

    pub fn has_active_fault(&self) -> bool {
        !self.active.is_empty()
    }

    /// Reports an event, and injects the faults that wait for it.
    pub fn trigger(
        &mut self,
        trigger: Trigger,
        subject: BrokerId,
        state: &mut State<'_>,
        network: &mut Network,
    ) {
        for (fault, fault_subject) in &mut self.waiting {
            if fault.on == Some(trigger) && fault.at <= state.now {
                (fault.on, fault.at, *fault_subject) =
                    (None, state.now + fault.after, Some(subject));
            }
        }
        self.start_due(state, network);
    }

    pub fn start_due(&mut self, state: &mut State<'_>, network: &mut Network) {
        let now = state.now;
        let timeout = |fault: &LabFault| fault.on.map_or(0, |_| TRIGGER_TIMEOUT);
        let due: Vec<_> =
            self.waiting.extract_if(.., |(fault, _)| fault.at + timeout(fault) <= now).collect();
        for (fault, subject) in due {
            match fault.on {
                Some(trigger) => self.missed = Some(trigger),
                None if self.has_destroyed => {}
                None => self.start(fault, subject, state, network),
            }
        }
    }

    /// Ends the faults whose time is over, and returns the brokers that must be restarted.
    pub fn end_due(&mut self, state: &mut State<'_>, network: &mut Network) -> Vec<BrokerId> {
        let (now, mut stopped) = (state.now, Vec::new());
        for fault in self.active.extract_if(.., |fault| fault.until <= now) {
            state.stable_from = now + RECOVERY_TIME;
            state.emit(
                ProcessId::World,
                FaultFact::FaultHealed { fault: fault.index, target: None },
            );
            for link in network
                .faults
                .extract_if(.., |link| link.fault == fault.index)
                .filter(|link| !link.holds)
            {
                state.emit(
                    ProcessId::World,
                    FaultFact::LinkHealed { fault: link.fault, from: link.from, to: link.to },
                );
            }
            stopped.extend(fault.stopped);
        }
        stopped
    }

    fn start(
        &mut self,
        fault: LabFault,
        subject: Option<BrokerId>,
        state: &mut State<'_>,
        network: &mut Network,
    ) {
        let mut targets = resolve(fault.target, subject, state);
        let peers: Vec<_> = fault
            .peer
            .iter()
            .flat_map(|peer| resolve(*peer, subject, state))
            .filter(|it| !targets.contains(it))
            .collect();
        if fault.peer.is_none() {
            targets.retain(
                |target| matches!(target, ProcessId::Broker(id) if state.broker(*id).is_up),
            );
        }
        if targets.is_empty() || (fault.peer.is_some() && peers.is_empty()) {
            return;
        }
        let (index, until) = (
            state.events.add_fault(describe(fault, state.now, &targets, &peers)),
            state.now + fault.length,
        );
        state.stable_from = state.now + RECOVERY_TIME;
        state.emit(ProcessId::World, FaultFact::FaultStruck { fault: index, target: None });
        let mut stopped = Vec::new();
        for target in targets {
            for peer in &peers {
                let reverse = (fault.kind == LabFaultKind::Cut).then_some((*peer, target));
                for (from, to) in [(target, *peer)].into_iter().chain(reverse) {
                    let holds = fault.kind == LabFaultKind::Delay;
                    network.faults.push(LinkFault { from, to, until, fault: index, holds });
                    if !holds {
                        state.emit(ProcessId::World, FaultFact::LinkCut { fault: index, from, to });
                    }
                }
            }
            if let (ProcessId::Broker(id), None) = (target, fault.peer) {
                self.stop(id, fault.kind, state);
                stopped.push(id);
            }
        }
        self.active.push(ActiveFault { index, until, stopped });
    }

    fn stop(&mut self, id: BrokerId, kind: LabFaultKind, state: &mut State<'_>) {
        let shortest = state
            .metadata
            .isr
            .iter()
            .filter(|other| *other != id)
            .min_by_key(|other| state.log(*other).end());
        // Without another in-sync replica, no broker could survive the loss of the disk, so only
        // the power fails.
        let Some(successor) = shortest.filter(|_| kind == LabFaultKind::Destroy) else {
            let letter = state.choose(
                ChoiceKind::SurvivingBytes,
                Subject::for_process(id.process()),
                b'a'.into(),
                b'z'.into(),
            );
            let disk = &mut state.broker_mut(id).disk;
            match u8::try_from(letter) {
                Ok(letter) if kind == LabFaultKind::TornWrite => disk.tear(letter.into()),
                _ => disk.lose_unsynced(),
            }
            return crash(id, CrashKind::Power, state);
        };
        crash(id, CrashKind::DiskReplaced, state);
        Controller::change(state, Some(successor), [successor].into_iter().collect());
        // The run ends before the metadata could arrive.
        let role =
            state.events.role_change(successor, None, state.metadata, state.log(successor).end());
        role.into_iter().for_each(|fact| _ = state.emit(successor.process(), fact));
        self.has_destroyed = true;
    }
}

fn crash(id: BrokerId, kind: CrashKind, state: &mut State<'_>) {
    let broker = state.broker_mut(id);
    (broker.is_up, broker.metadata) = (false, None);
    broker.timers.clear();
    let incarnation = broker.incarnation;
    state.emit(id.process(), WorldFact::ProcessCrashed { incarnation, kind });
}

fn resolve(target: Target, subject: Option<BrokerId>, state: &State<'_>) -> Vec<ProcessId> {
    let (brokers, leader) = (state.broker_ids(), state.metadata.leader);
    let mut followers = brokers.iter().copied().filter(|broker| Some(*broker) != leader);
    let selected: Vec<BrokerId> = match target {
        Target::Leader => leader.into_iter().collect(),
        Target::Follower => followers.next().into_iter().collect(),
        Target::OtherFollower => followers.next_back().into_iter().collect(),
        Target::Followers => followers.collect(),
        Target::Subject => subject.into_iter().collect(),
        Target::Brokers | Target::Servers => brokers.clone(),
        Target::Controller => Vec::new(),
        Target::Producers => return PRODUCERS.to_vec(),
    };
    let controller = matches!(target, Target::Controller | Target::Servers).then_some(CONTROLLER);
    selected.into_iter().map(BrokerId::process).chain(controller).collect()
}

fn describe(
    fault: LabFault,
    now: u64,
    targets: &[ProcessId],
    peers: &[ProcessId],
) -> FaultDescription {
    let [targets, peers] = [targets, peers]
        .map(|list| list.iter().map(|process| NamedTarget::Name(name(*process))).collect());
    let length = Some(Duration::from_millis(fault.length));
    let (action, lasts) = match fault.kind {
        LabFaultKind::PowerOff | LabFaultKind::TornWrite => (FaultAction::PowerOff, length),
        LabFaultKind::Cut => (FaultAction::Cut { one_way: false, flap: None }, length),
        LabFaultKind::Drop => (FaultAction::Cut { one_way: true, flap: None }, length),
        LabFaultKind::Delay => {
            (FaultAction::Delay { only: None, by: Duration::ZERO, up_to: length }, None)
        }
        LabFaultKind::Destroy => (FaultAction::ReplaceDisk, None),
    };
    let start = FaultStart::At(Instant(now * 1_000));
    FaultDescription { start, action, targets, peers, lasts, random: None }
}
