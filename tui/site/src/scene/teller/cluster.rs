//! Creates the animation steps for faults, restarts and leader elections.

use tribunal::event::{ControllerFact, DiskFault, Event, Fact, FaultFact, ReplicaFact, WorldFact};
use tribunal::ids::{Incarnation, ProcessId};
use tribunal::trace::narration::caption::{Badge, Caption, Gap, Impact, Outage};

use super::{SendState, Teller, note, role};
use crate::scene::moment::{Act, BREATH, FLIGHT, Flying, LinkEnds, MomentKind, Overlay, OverlaySlot, Participant, Spot};

impl Teller<'_> {
    pub(super) fn read_cluster(&mut self, event: &Event) {
        let cast = self.cast;
        // There are no links between clients.
        let link = |from, to| {
            Some(LinkEnds::between(cast.node(from)?, cast.node(to)?)).filter(|link| matches!(link.1, Participant::Broker(_)))
        };
        match &event.fact {
            Fact::Replica(ReplicaFact::BecameLeader { partition, .. }) if *partition == cast.partition && self.leader.is_none() => {
                self.leader = Some(event.process);
                let acts = cast.broker(event.process).map(|broker| Act::See(Overlay::Leader(broker), -BREATH));
                self.show(acts.into_iter().collect());
            }
            Fact::Controller(ControllerFact::LeaderElected { partition, from, leader, .. })
                if *partition == cast.partition && from != leader && self.leader.is_some() =>
            {
                self.elect(leader.map(ProcessId::Broker));
            }
            Fact::Fault(FaultFact::LinkCut { from, to, .. }) => link(*from, *to).into_iter().for_each(|link| self.cut_link(link)),
            Fact::Fault(FaultFact::LinkHealed { from, to, .. }) => {
                if let Some(link) = link(*from, *to).filter(|link| self.cut.remove(link)) {
                    self.show(vec![Act::hide(OverlaySlot::Cut(link))]);
                }
            }
            Fact::World(fact) => self.read_world(event.process, fact),
            _ => {}
        }
    }

    fn read_world(&mut self, process: ProcessId, fact: &WorldFact) {
        let (node, actor) = (self.cast.node(process), self.actor(process));
        match (fact, node) {
            (WorldFact::ProcessStopped { .. }, _) => self.go_down(process, Outage::Shutdown),
            (fact, _) if fact.is_end_of_process() => self.go_down(process, Outage::Crash),
            (WorldFact::ProcessPaused {}, Some(node)) => {
                let caption = Caption::Down { process: actor, outage: Outage::Pause, impact: None };
                self.say(MomentKind::Crash, caption, down(node, Outage::Pause));
            }
            (WorldFact::ProcessResumed {}, Some(node)) => {
                self.say(MomentKind::Return, Caption::Resumed { process: actor }, up(node));
            }
            (WorldFact::ProcessStarted { incarnation }, _) if *incarnation > Incarnation(1) => {
                self.dead.remove(&process);
                let Some(node) = node else { return };
                let followed = self.cast.followed;
                let retained = self.has(process, followed).then(|| self.cast.describe([followed]));
                self.say(MomentKind::Return, Caption::Restarted { process: actor, retained }, up(node));
                self.told.last_mut().into_iter().for_each(|last| last.actors.extend([node]));
            }
            (WorldFact::DiskFaulted { fault: DiskFault::Stalled, .. }, Some(_)) if self.stalled.insert(process) => {
                self.say(MomentKind::Other, Caption::DiskStalled { process: actor }, Vec::new());
            }
            _ => {}
        }
    }

    fn go_down(&mut self, process: ProcessId, outage: Outage) {
        let actor = self.actor(process);
        let Some(node) = self.cast.node(process) else {
            self.dead.insert(process);
            if matches!(process, ProcessId::Controller(_)) {
                self.say(MomentKind::Crash, Caption::ControllerDown { controller: actor, outage }, Vec::new());
            }
            return;
        };
        // No event shows that a producer is waiting for an acknowledgment, so add a caption for the pending send just before the
        // broker goes down.
        let is_alone = |record: &usize| self.has(process, *record) && self.owners(*record) == 1;
        let only: Vec<usize> = self.stored.keys().copied().filter(is_alone).collect();
        let waiting = only.iter().copied().find(|record| matches!(self.sends.get(record), Some(SendState::Open { .. })));
        if let Some(record) = waiting {
            let acts = vec![note(Participant::Shop, record, Badge::Waiting, 0)];
            self.say_of(MomentKind::Other, [record], Caption::AwaitingReplication { record: self.cast.describe([record]) }, acts);
        }
        self.dead.insert(process);
        let impact = match node {
            Participant::Broker(_) if waiting.is_none() && !only.is_empty() => {
                let is_elsewhere = |record: &usize| self.logs.keys().any(|other| *other != process && self.has(*other, *record));
                let unique: Vec<usize> = only.iter().copied().filter(|record| !is_elsewhere(record)).collect();
                Some(if unique.is_empty() {
                    Impact::LastLiveCopy(self.cast.describe(only))
                } else {
                    Impact::OnlyCopy(self.cast.describe(unique))
                })
            }
            Participant::Reader(reader) if self.is_worker(reader) => {
                let is_done = |record: &usize| self.handled.contains_key(&(reader, *record));
                let undone =
                    self.stored.keys().copied().find(|record| self.read.contains_key(&(reader, *record)) && !is_done(record));
                if self.uncommitted(reader).any(|record| is_done(&record)) {
                    Some(Impact::Uncommitted)
                } else {
                    undone.map(|record| Impact::Unprocessed(self.cast.describe([record])))
                }
            }
            _ => None,
        };
        self.say(MomentKind::Crash, Caption::Down { process: actor, outage, impact }, down(node, outage));
    }

    fn cut_link(&mut self, link: LinkEnds) {
        if !self.cut.insert(link) {
            return;
        }
        let brokers = || (0..self.cast.brokers.len()).map(Participant::Broker);
        let is_alone =
            |one: &Participant| brokers().all(|other| other == *one || self.cut.contains(&LinkEnds::between(*one, other)));
        let alone = [link.1, link.0]
            .into_iter()
            .find(is_alone)
            .filter(|_| matches!(link.0, Participant::Broker(_)) && brokers().count() > 2);
        let is_open = self.told.last().is_some_and(|last| last.kind == MomentKind::Cut && last.at == self.now);
        let caption = match alone {
            Some(alone) => Caption::Isolated { broker: self.cast.actor(alone) },
            None if is_open => Caption::SeveralLinksFailed,
            None => Caption::LinkFailed { ends: [link.0, link.1].map(|end| self.cast.actor(end)) },
        };
        let act = Act::See(Overlay::Cut(link), 0);
        match self.told.last_mut().filter(|_| is_open) {
            Some(last) => {
                last.acts.push(act);
                last.caption = Some(caption);
            }
            None => self.say(MomentKind::Cut, caption, vec![act]),
        }
    }

    fn elect(&mut self, leader: Option<ProcessId>) {
        let Some(leader) = leader else {
            return self.say(MomentKind::Elect, Caption::NoLeader, vec![Act::hide(OverlaySlot::Leader)]);
        };
        self.leader = Some(leader);
        let is_promised =
            |record: &usize| self.sends.get(record) == Some(&SendState::Answered) && !self.expired.contains_key(record);
        let missing: Vec<usize> =
            self.stored.keys().copied().filter(|record| is_promised(record) && !self.has(leader, *record)).collect();
        let (actor, described) = (self.actor(leader), self.cast.describe(missing.clone()));
        let Some(broker) = self.cast.broker(leader) else {
            return self.say(MomentKind::Elect, Caption::ElectedOffscreen { leader: actor }, vec![Act::hide(OverlaySlot::Leader)]);
        };
        let gap = match () {
            () if missing.is_empty() => None,
            () if missing.iter().any(|record| self.had.contains(&(leader, *record))) => Some(Gap::Removed(described)),
            () => Some(Gap::NeverReplicated(described)),
        };
        let mut acts =
            vec![Act::fly(Flying::Star, Spot::Controller, Spot::Star(broker)), Act::See(Overlay::Leader(broker), FLIGHT)];
        acts.extend(missing.iter().filter_map(|record| self.hole(leader, *record)).map(|hole| Act::See(hole, FLIGHT)));
        self.say(MomentKind::Elect, Caption::Elected { leader: actor, gap }, acts);
    }
}

fn down(node: Participant, outage: Outage) -> Vec<Act> {
    let status = (!matches!(node, Participant::Broker(_))).then_some(Overlay::Status(node, Badge::Down(outage)));
    [Overlay::Down(node, outage)].into_iter().chain(status).map(|seen| Act::See(seen, 0)).collect()
}

fn up(node: Participant) -> Vec<Act> {
    let status = (!matches!(node, Participant::Broker(_))).then(|| Act::See(role(node), 0));
    [Act::hide(OverlaySlot::Down(node))].into_iter().chain(status).collect()
}
