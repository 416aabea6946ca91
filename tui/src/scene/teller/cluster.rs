//! What happens around the records: faults, returns and elections.

use tribunal::event::{ControllerFact, DiskFault, Event, Fact, FaultFact, ReplicaFact, WorldFact};
use tribunal::ids::{Incarnation, ProcessId};

use super::{SendState, Teller, note, role};
use crate::scene::moment::{Act, BREATH, FLIGHT, Flying, Link, MomentKind, Node, Seen, Spot, Subject};

impl Teller<'_> {
    pub(super) fn read_cluster(&mut self, event: &Event) {
        let cast = self.cast;
        // Clients have no link between them.
        let link =
            |from, to| Some(Link::between(cast.node(from)?, cast.node(to)?)).filter(|link| matches!(link.1, Node::Broker(_)));
        match &event.fact {
            Fact::Replica(ReplicaFact::BecameLeader { partition, .. }) if *partition == cast.partition && self.leader.is_none() => {
                self.leader = Some(event.process);
                let acts = cast.broker(event.process).map(|broker| Act::See(Seen::Leader(broker), -BREATH));
                self.say(MomentKind::Other, String::new(), acts.into_iter().collect());
            }
            Fact::Controller(ControllerFact::LeaderElected { partition, from, leader, .. })
                if *partition == cast.partition && from != leader && self.leader.is_some() =>
            {
                self.elect(leader.map(ProcessId::Broker));
            }
            Fact::Fault(FaultFact::LinkCut { from, to, .. }) => link(*from, *to).into_iter().for_each(|link| self.cut_link(link)),
            Fact::Fault(FaultFact::LinkHealed { from, to, .. }) => {
                if let Some(link) = link(*from, *to).filter(|link| self.cut.remove(link)) {
                    self.say(MomentKind::Other, String::new(), vec![Act::hide(Subject::Cut(link))]);
                }
            }
            Fact::World(fact) => self.read_world(event.process, fact),
            _ => {}
        }
    }

    fn read_world(&mut self, process: ProcessId, fact: &WorldFact) {
        let (node, name) = (self.cast.node(process), self.name(process));
        match (fact, node) {
            (WorldFact::ProcessStopped { .. }, _) => self.go_down(process, "shuts down", "stopped"),
            (fact, _) if fact.is_end_of_process() => self.go_down(process, "crashes", "✕ crashed"),
            (WorldFact::ProcessPaused {}, Some(node)) => {
                self.say(MomentKind::Crash, format!("{name} stands still."), down(node, "paused"));
            }
            (WorldFact::ProcessResumed {}, Some(node)) => self.say(MomentKind::Return, format!("{name} goes on."), up(node)),
            (WorldFact::ProcessStarted { incarnation }, _) if *incarnation > Incarnation(1) => {
                self.dead.remove(&process);
                let Some(node) = node else { return };
                let followed = self.cast.followed;
                let has = if self.has(process, followed) {
                    format!(" It still has {}.", self.cast.words([followed]))
                } else {
                    String::new()
                };
                self.say(MomentKind::Return, format!("{name} comes back.{has}"), up(node));
                self.told.last_mut().into_iter().for_each(|last| last.actors.extend([node]));
            }
            (WorldFact::DiskFaulted { fault: DiskFault::Stalled, .. }, Some(_)) if self.stalled.insert(process) => {
                self.say(MomentKind::Other, format!("The disk of {name} becomes slow."), Vec::new());
            }
            _ => {}
        }
    }

    fn go_down(&mut self, process: ProcessId, verb: &str, word: &'static str) {
        let name = self.name(process);
        let Some(node) = self.cast.node(process) else {
            self.dead.insert(process);
            if matches!(process, ProcessId::Controller(_)) {
                self.say(MomentKind::Crash, format!("The controller {name} {verb}. No record passes through it."), Vec::new());
            }
            return;
        };
        // No event says that nothing happened: a send is open when trouble comes.
        let is_alone = |record: &usize| self.has(process, *record) && self.owners(*record) == 1;
        let only: Vec<usize> = self.stored.keys().copied().filter(is_alone).collect();
        let waiting = only.iter().copied().find(|record| matches!(self.sends.get(record), Some(SendState::Open { .. })));
        if let Some(record) = waiting {
            let acts = vec![note(Node::Shop, record, "waits …", 0)];
            self.say_of(MomentKind::Other, [record], "No answer yet: nobody else has a copy.".to_owned(), acts);
        }
        self.dead.insert(process);
        let rest = match node {
            Node::Broker(_) if waiting.is_none() && !only.is_empty() => {
                let is_elsewhere = |record: &usize| self.logs.keys().any(|other| *other != process && self.has(*other, *record));
                if only.iter().all(is_elsewhere) { ", with the last live copy" } else { ", with the only copy" }.to_owned()
            }
            Node::Reader(reader) if self.is_worker(reader) => {
                let is_done = |record: &usize| self.handled.contains_key(&(reader, *record));
                let undone =
                    self.stored.keys().copied().find(|record| self.read.contains_key(&(reader, *record)) && !is_done(record));
                match undone {
                    _ if self.uncommitted(reader).any(|record| is_done(&record)) => ", before its commit".to_owned(),
                    Some(record) => format!(", before the work for {}", self.cast.words([record])),
                    None => String::new(),
                }
            }
            _ => String::new(),
        };
        self.say(MomentKind::Crash, format!("{name} {verb}{rest}."), down(node, word));
    }

    fn cut_link(&mut self, link: Link) {
        if !self.cut.insert(link) {
            return;
        }
        let brokers = || (0..self.cast.brokers.len()).map(Node::Broker);
        let is_alone = |one: &Node| brokers().all(|other| other == *one || self.cut.contains(&Link::between(*one, other)));
        let alone =
            [link.1, link.0].into_iter().find(is_alone).filter(|_| matches!(link.0, Node::Broker(_)) && brokers().count() > 2);
        let is_open = self.told.last().is_some_and(|last| last.kind == MomentKind::Cut && last.at == self.now);
        let say = match alone {
            Some(alone) => format!("The network breaks: {} is alone.", self.cast.name(alone)),
            None if is_open => "The network breaks in several places.".to_owned(),
            None => format!("The network breaks between {} and {}.", self.cast.name(link.0), self.cast.name(link.1)),
        };
        let act = Act::See(Seen::Cut(link), 0);
        match self.told.last_mut().filter(|_| is_open) {
            Some(last) => {
                last.acts.push(act);
                last.say = say;
            }
            None => self.say(MomentKind::Cut, say, vec![act]),
        }
    }

    fn elect(&mut self, leader: Option<ProcessId>) {
        let Some(leader) = leader else {
            return self.say(MomentKind::Elect, "No machine may lead now.".to_owned(), vec![Act::hide(Subject::Leader)]);
        };
        self.leader = Some(leader);
        let is_promised =
            |record: &usize| self.sends.get(record) == Some(&SendState::Answered) && !self.expired.contains_key(record);
        let missing: Vec<usize> =
            self.stored.keys().copied().filter(|record| is_promised(record) && !self.has(leader, *record)).collect();
        let (name, words) = (self.name(leader), self.cast.words(missing.clone()));
        let Some(broker) = self.cast.broker(leader) else {
            let say = format!("{name}, outside of the picture, becomes the leader.");
            return self.say(MomentKind::Elect, say, vec![Act::hide(Subject::Leader)]);
        };
        let rest = match () {
            () if missing.is_empty() => String::new(),
            () if missing.iter().any(|record| self.had.contains(&(leader, *record))) => format!(" It no longer has {words}."),
            () => format!(" It never got {words}."),
        };
        let mut acts = vec![Act::fly(Flying::Star, Spot::Controller, Spot::Star(broker)), Act::See(Seen::Leader(broker), FLIGHT)];
        acts.extend(missing.iter().filter_map(|record| self.hole(leader, *record)).map(|hole| Act::See(hole, FLIGHT)));
        self.say(MomentKind::Elect, format!("{name} becomes the leader.{rest}"), acts);
    }
}

fn down(node: Node, word: &'static str) -> Vec<Act> {
    let status = (!matches!(node, Node::Broker(_))).then(|| Seen::Status(node, word.to_owned()));
    [Seen::Down(node, word)].into_iter().chain(status).map(|seen| Act::See(seen, 0)).collect()
}

fn up(node: Node) -> Vec<Act> {
    let status = (!matches!(node, Node::Broker(_))).then(|| Act::See(role(node), 0));
    [Act::hide(Subject::Down(node))].into_iter().chain(status).collect()
}
