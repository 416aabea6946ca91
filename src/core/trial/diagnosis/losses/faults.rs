//! Selects the faults that concern a lost record: those that kept it from a replica, and those that
//! removed its leader.

use crate::check::loss::{Loss, LossCause};
use crate::event::{
    ApiKey, Event, Fact, FaultFact, FaultIndex, NetworkFact, Purpose, ReplicaFact, WorldFact,
    event_at,
};
use crate::ids::{ProcessId, Step, TopicPartition};
use crate::sorted::SortedSet;
use crate::time::{Duration, Instant};

/// A period in which a process was down or paused, or in which a fault affected some links.
#[derive(Default)]
struct Disruption {
    start: Step,
    end: Option<Step>,
    process: Option<ProcessId>,
    fault: Option<FaultIndex>,
    links: SortedSet<(ProcessId, ProcessId)>,
}

impl Disruption {
    fn overlaps(&self, from: Step, to: Step) -> bool {
        self.start <= to && self.end.is_none_or(|end| from < end)
    }

    fn separates(&self, process: ProcessId, is_peer: impl Fn(ProcessId) -> bool) -> bool {
        self.links
            .iter()
            .any(|&(from, to)| (from == process && is_peer(to)) || (to == process && is_peer(from)))
    }
}

#[derive(Default)]
pub(super) struct Disruptions {
    periods: Vec<Disruption>,
    rejected_writes: Vec<(TopicPartition, Step, Instant)>,
}

impl Disruptions {
    pub fn new(events: &[Event]) -> Self {
        let mut found = Self::default();
        for event in events {
            match &event.fact {
                Fact::World(fact) => found.observe_process(event, fact),
                Fact::Fault(FaultFact::FaultStruck { fault, .. }) => {
                    found.periods.push(Disruption {
                        start: event.step,
                        fault: Some(*fault),
                        ..Disruption::default()
                    });
                }
                Fact::Fault(
                    FaultFact::FaultHealed { fault, .. } | FaultFact::LinkHealed { fault, .. },
                ) => {
                    found.update(*fault, |period| period.end = Some(event.step));
                }
                Fact::Fault(FaultFact::LinkCut { fault, from, to }) => {
                    found.update(*fault, |it| _ = it.links.insert((*from, *to)));
                }
                Fact::Network(
                    NetworkFact::MessageDropped { sent, fault: Some(fault), .. }
                    | NetworkFact::MessageHeld { sent, fault: Some(fault), .. }
                    | NetworkFact::MessageDelayed { sent, fault: Some(fault), .. },
                ) => {
                    if let Some(Event {
                        process,
                        fact: Fact::Network(NetworkFact::MessageSent { to, message }),
                        ..
                    }) = event_at(events, *sent)
                        && (message.purpose == Purpose::Fetcher || message.api == ApiKey::Produce)
                    {
                        found.update(*fault, |period| _ = period.links.insert((*process, *to)));
                    }
                }
                Fact::Replica(ReplicaFact::RequestRefused {
                    api: ApiKey::Produce,
                    partition,
                    ..
                }) => {
                    found.rejected_writes.push((*partition, event.step, event.at));
                }
                _ => {}
            }
        }
        found
    }

    fn update(&mut self, fault: FaultIndex, change: impl FnMut(&mut Disruption)) {
        self.periods
            .iter_mut()
            .rfind(|period| period.fault == Some(fault))
            .into_iter()
            .for_each(change);
    }

    fn observe_process(&mut self, event: &Event, fact: &WorldFact) {
        let process = Some(event.process);
        match fact {
            WorldFact::ProcessCrashed { .. }
            | WorldFact::ProcessHalted { .. }
            | WorldFact::ProcessPaused {}
            | WorldFact::ShutdownRequested {} => {
                self.periods.push(Disruption {
                    start: event.step,
                    process,
                    ..Disruption::default()
                });
            }
            WorldFact::ProcessStarted { .. } | WorldFact::ProcessResumed {} => {
                for period in self.periods.iter_mut().filter(|period| period.process == process) {
                    period.end.get_or_insert(event.step);
                }
            }
            _ => {}
        }
    }

    /// Returns the start of the latest disruption that kept `process` from communicating with
    /// `peer` at a step.
    pub fn isolating(&self, process: ProcessId, peer: ProcessId, step: Step) -> Option<Step> {
        let is_match = |it: &&Disruption| {
            it.process == Some(process) || it.separates(process, |other| other == peer)
        };
        self.periods
            .iter()
            .filter(|period| period.overlaps(step, step))
            .rfind(is_match)
            .map(|period| period.start)
    }

    /// Like [`Disruptions::isolating`], but the peer is any controller.
    fn fencing(&self, broker: ProcessId, step: Step) -> Option<Step> {
        let is_match = |it: &&Disruption| {
            it.process == Some(broker)
                || it.separates(broker, |peer| matches!(peer, ProcessId::Controller(_)))
        };
        self.periods
            .iter()
            .filter(|period| period.overlaps(step, step))
            .rfind(is_match)
            .map(|period| period.start)
    }

    pub fn affecting(&self, loss: &Loss) -> Vec<Step> {
        let Some(append) = loss.stored.first() else {
            return Vec::from_iter(self.preventing_write(loss));
        };
        let mut steps = Vec::from_iter(loss.removal.map(|removal| removal.origin.step));
        if let Some(removal) = loss.removal.filter(|_| !loss.failed.is_empty()) {
            // Show why the intact replicas were out of sync.
            for intact in loss
                .replicas
                .iter()
                .filter(|replica| !loss.failed.contains(*replica))
                .map(ProcessId::Broker)
            {
                let moments =
                    [removal.origin.step].into_iter().chain(loss.evidence.iter().copied());
                let mut pairs =
                    moments.flat_map(|step| [(removal.process, step), (append.server, step)]);
                steps.extend(pairs.find_map(|(leader, step)| {
                    self.isolating(intact, leader, step).or_else(|| self.fencing(intact, step))
                }));
            }
            return steps;
        }
        let Some((successor, takeover)) = loss.takeover else { return steps };
        if loss.cause == Some(LossCause::DeposedLeader) {
            steps.extend(
                loss.evidence.iter().find_map(|election| self.fencing(append.server, *election)),
            );
        }
        if loss.removal.is_none() {
            steps.extend(self.isolating(successor, append.server, append.written));
        }
        for stored in loss
            .stored
            .iter()
            .filter(|stored| stored.server != successor || stored.server == append.server)
        {
            // A leader that restarts quickly is running again at the election.
            let since = if stored.server == append.server {
                append.written.min(takeover.step)
            } else {
                takeover.step
            };
            let outage = |since| {
                self.periods
                    .iter()
                    .rfind(|it| {
                        it.process == Some(stored.server) && it.overlaps(since, takeover.step)
                    })
                    .map(|it| it.start)
            };
            if let Some(start) = outage(takeover.step)
                .or_else(|| self.fencing(stored.server, takeover.step))
                .or_else(|| outage(since))
            {
                steps.push(start);
                steps.extend(self.isolating(successor, stored.server, start));
            }
        }
        steps
    }

    /// Returns the fault or the rejection that a record with `acks=0` met on its way to the leader.
    fn preventing_write(&self, loss: &Loss) -> Option<Step> {
        let leader = ProcessId::Broker(
            loss.first.by.filter(|_| loss.cause == Some(LossCause::NeverStored))?,
        );
        self.isolating(leader, loss.first.producer, loss.time.step).or_else(|| {
            let (_, step, at) = self
                .rejected_writes
                .iter()
                .find(|(other, step, _)| *other == loss.partition && *step > loss.time.step)?;
            (at.since(loss.time.at) < Duration::from_secs(1)).then_some(*step)
        })
    }
}
