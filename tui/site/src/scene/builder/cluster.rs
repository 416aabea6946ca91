//! Creates the animation steps for faults, restarts and leader elections.

use tribunal::event::{ControllerFact, DiskFault, Event, Fact, FaultFact, ReplicaFact, WorldFact};
use tribunal::ids::{Incarnation, ProcessId};
use tribunal::trace::narration::caption::{Badge, Caption, Gap, Impact, Outage};

use super::{SendState, StepBuilder, note, role};
use crate::scene::step::{
    Anchor, Effect, LinkEnds, MOVE_MS, MovingItem, Overlay, OverlaySlot, PAUSE_BEFORE_MS, Participant, SceneStepKind,
};

impl StepBuilder<'_> {
    pub(super) fn observe_cluster(&mut self, event: &Event) {
        let participants = self.participants;
        // There are no links between clients.
        let link = |from, to| {
            Some(LinkEnds::between(participants.node(from)?, participants.node(to)?))
                .filter(|link| matches!(link.1, Participant::Broker(_)))
        };
        match &event.fact {
            Fact::Replica(ReplicaFact::BecameLeader { partition, .. })
                if *partition == participants.partition && self.leader.is_none() =>
            {
                self.leader = Some(event.process);
                let effects =
                    participants.broker(event.process).map(|broker| Effect::Show(Overlay::Leader(broker), -PAUSE_BEFORE_MS));
                self.add_silent_step(effects.into_iter().collect());
            }
            Fact::Controller(ControllerFact::LeaderElected { partition, from, leader, .. })
                if *partition == participants.partition && from != leader && self.leader.is_some() =>
            {
                self.elect(leader.map(ProcessId::Broker));
            }
            Fact::Fault(FaultFact::LinkCut { from, to, .. }) => {
                link(*from, *to).into_iter().for_each(|link| self.partition_link(link));
            }
            Fact::Fault(FaultFact::LinkHealed { from, to, .. }) => {
                if let Some(link) = link(*from, *to).filter(|link| self.failed_links.remove(link)) {
                    self.add_silent_step(vec![Effect::hide(OverlaySlot::LinkFailure(link))]);
                }
            }
            Fact::World(fact) => self.observe_world(event.process, fact),
            _ => {}
        }
    }

    fn observe_world(&mut self, process: ProcessId, fact: &WorldFact) {
        let (node, actor) = (self.participants.node(process), self.actor(process));
        match (fact, node) {
            (WorldFact::ProcessStopped { .. }, _) => self.add_outage(process, Outage::Shutdown),
            (fact, _) if fact.is_end_of_process() => self.add_outage(process, Outage::Crash),
            (WorldFact::ProcessPaused {}, Some(node)) => {
                let caption = Caption::Down { process: actor, outage: Outage::Pause, impact: None };
                self.add_step(SceneStepKind::Crash, caption, down(node, Outage::Pause));
            }
            (WorldFact::ProcessResumed {}, Some(node)) => {
                self.add_step(SceneStepKind::Recover, Caption::Resumed { process: actor }, up(node));
            }
            (WorldFact::ProcessStarted { incarnation }, _) if *incarnation > Incarnation(1) => {
                self.dead.remove(&process);
                let Some(node) = node else { return };
                let followed = self.participants.followed;
                let retained = self.has(process, followed).then(|| self.participants.describe([followed]));
                self.add_step(SceneStepKind::Recover, Caption::Restarted { process: actor, retained }, up(node));
                self.steps.last_mut().into_iter().for_each(|last| last.actors.extend([node]));
            }
            (WorldFact::DiskFaulted { fault: DiskFault::Stalled, .. }, Some(_)) if self.stalled.insert(process) => {
                self.add_step(SceneStepKind::Other, Caption::DiskStalled { process: actor }, Vec::new());
            }
            _ => {}
        }
    }

    fn add_outage(&mut self, process: ProcessId, outage: Outage) {
        let actor = self.actor(process);
        let Some(node) = self.participants.node(process) else {
            self.dead.insert(process);
            if matches!(process, ProcessId::Controller(_)) {
                self.add_step(SceneStepKind::Crash, Caption::ControllerDown { controller: actor, outage }, Vec::new());
            }
            return;
        };
        // No event shows that a producer is waiting for an acknowledgment, so add a caption for the pending send just before the
        // broker goes down.
        let is_alone = |record: &usize| self.has(process, *record) && self.live_replica_count(*record) == 1;
        let only: Vec<usize> = self.stored.keys().copied().filter(is_alone).collect();
        let waiting = only.iter().copied().find(|record| matches!(self.sends.get(record), Some(SendState::Open { .. })));
        if let Some(record) = waiting {
            let effects = vec![note(Participant::Producer, record, Badge::Waiting, 0)];
            self.add_record_step(
                SceneStepKind::Other,
                [record],
                Caption::AwaitingReplication { record: self.participants.describe([record]) },
                effects,
            );
        }
        self.dead.insert(process);
        let impact = match node {
            Participant::Broker(_) if waiting.is_none() && !only.is_empty() => {
                let is_elsewhere = |record: &usize| self.logs.keys().any(|other| *other != process && self.has(*other, *record));
                let unique: Vec<usize> = only.iter().copied().filter(|record| !is_elsewhere(record)).collect();
                Some(if unique.is_empty() {
                    Impact::LastLiveCopy(self.participants.describe(only))
                } else {
                    Impact::OnlyCopy(self.participants.describe(unique))
                })
            }
            Participant::Consumer(consumer) if self.reports_processing(consumer) => {
                let is_done = |record: &usize| self.processed.contains_key(&(consumer, *record));
                let unprocessed =
                    self.stored.keys().copied().find(|record| self.read.contains_key(&(consumer, *record)) && !is_done(record));
                if self.uncommitted(consumer).any(|record| is_done(&record)) {
                    Some(Impact::Uncommitted)
                } else {
                    unprocessed.map(|record| Impact::Unprocessed(self.participants.describe([record])))
                }
            }
            _ => None,
        };
        self.add_step(SceneStepKind::Crash, Caption::Down { process: actor, outage, impact }, down(node, outage));
    }

    fn partition_link(&mut self, link: LinkEnds) {
        if !self.failed_links.insert(link) {
            return;
        }
        let brokers = || (0..self.participants.brokers.len()).map(Participant::Broker);
        let is_isolated = |endpoint: &Participant| {
            brokers().all(|other| other == *endpoint || self.failed_links.contains(&LinkEnds::between(*endpoint, other)))
        };
        let isolated = [link.1, link.0]
            .into_iter()
            .find(is_isolated)
            .filter(|_| matches!(link.0, Participant::Broker(_)) && brokers().count() > 2);
        let is_open = self.steps.last().is_some_and(|last| last.kind == SceneStepKind::LinkFailure && last.at == self.now);
        let caption = match isolated {
            Some(isolated) => Caption::Isolated { broker: self.participants.actor(isolated) },
            None if is_open => Caption::SeveralLinksFailed,
            None => Caption::LinkFailed { ends: [link.0, link.1].map(|end| self.participants.actor(end)) },
        };
        let effect = Effect::Show(Overlay::LinkFailure(link), 0);
        match self.steps.last_mut().filter(|_| is_open) {
            Some(last) => {
                last.effects.push(effect);
                last.caption = Some(caption);
            }
            None => self.add_step(SceneStepKind::LinkFailure, caption, vec![effect]),
        }
    }

    fn elect(&mut self, leader: Option<ProcessId>) {
        let Some(leader) = leader else {
            return self.add_step(SceneStepKind::Elect, Caption::NoLeader, vec![Effect::hide(OverlaySlot::Leader)]);
        };
        self.leader = Some(leader);
        let is_acknowledged =
            |record: &usize| self.sends.get(record) == Some(&SendState::Acknowledged) && !self.expired.contains_key(record);
        let missing: Vec<usize> =
            self.stored.keys().copied().filter(|record| is_acknowledged(record) && !self.has(leader, *record)).collect();
        let (actor, description) = (self.actor(leader), self.participants.describe(missing.clone()));
        let Some(broker) = self.participants.broker(leader) else {
            return self.add_step(
                SceneStepKind::Elect,
                Caption::ElectedOffscreen { leader: actor },
                vec![Effect::hide(OverlaySlot::Leader)],
            );
        };
        let gap = match () {
            () if missing.is_empty() => None,
            () if missing.iter().any(|record| self.ever_stored.contains(&(leader, *record))) => Some(Gap::Removed(description)),
            () => Some(Gap::NeverReplicated(description)),
        };
        let mut effects = vec![
            Effect::movement(MovingItem::LeaderStar, Anchor::Controller, Anchor::LeaderStar(broker)),
            Effect::Show(Overlay::Leader(broker), MOVE_MS),
        ];
        effects.extend(
            missing
                .iter()
                .filter_map(|record| self.placeholder(leader, *record))
                .map(|placeholder| Effect::Show(placeholder, MOVE_MS)),
        );
        self.add_step(SceneStepKind::Elect, Caption::Elected { leader: actor, gap }, effects);
    }
}

fn down(node: Participant, outage: Outage) -> Vec<Effect> {
    let status = (!matches!(node, Participant::Broker(_))).then_some(Overlay::Status(node, Badge::Down(outage)));
    [Overlay::Down(node, outage)].into_iter().chain(status).map(|overlay| Effect::Show(overlay, 0)).collect()
}

fn up(node: Participant) -> Vec<Effect> {
    let status = (!matches!(node, Participant::Broker(_))).then(|| Effect::Show(role(node), 0));
    [Effect::hide(OverlaySlot::Down(node))].into_iter().chain(status).collect()
}
