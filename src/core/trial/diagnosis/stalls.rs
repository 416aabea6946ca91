//! Lists the periods in which producers or partitions made no progress.

use super::statement::{Name, Statement, gap, number, tally};
use std::cmp::Reverse;

use super::period::{MIN_WAIT, Period};
use super::run::{Run, after, is_end, within};
use super::waits::{Work, queueing};
use super::{Incident, Mechanism, transactions};

use super::rules::CauseRule;
use crate::check::Harm;
use crate::event::{ClientFact, ControllerFact, Event, Fact, WorldFact, event_at, is_internal};
use crate::ids::{BrokerId, ProcessId, SendId, TopicPartition};
use crate::sorted::{SortedMap, SortedSet, StableSort};
use crate::time::{Duration, Instant};
use crate::trial::claims::{Claim, Counted, Filter, Occurrence, Quantity};

/// The number of waits of each client or group that are explained. Shorter ones are not listed.
const WAITS_MAX: usize = 12;

#[derive(Clone, Copy)]
pub(super) struct Stall {
    pub partition: TopicPartition,
    pub period: Period,
}

/// Describes the longest stalls. Overlapping stalls with the same rule are one incident.
pub(super) fn explain_longest(
    run: &Run<'_>,
    mut stalls: Vec<Stall>,
    state: impl Fn(&Stall) -> Statement,
    explain: impl Fn(&Stall, Statement) -> Incident,
) -> Vec<Incident> {
    stalls.retain(|stall| stall.period.length() >= MIN_WAIT);
    stalls.stable_sort_by_key(|stall| Reverse(stall.period.length()));
    let describe = |stall: &Stall| Incident {
        subjects: vec![stall.partition.into()],
        ..explain(stall, state(stall))
    };
    if run.is_measured {
        return stalls.iter().map(describe).collect();
    }
    let mut found = Vec::<Incident>::new();
    let mut others = SortedMap::<usize, Vec<Statement>>::new();
    let mut explained = 0;
    for stall in stalls {
        let subject = stall.partition.into();
        let overlaps = |other: &Incident| other.period.intersection(stall.period).is_some();
        let ends_together = |other: &Incident| {
            other.period.to.0.abs_diff(stall.period.to.0) * 10 < stall.period.length().0
        };
        let mut index = found.iter().position(|it| {
            overlaps(it) && (ends_together(it) || it.subjects.first() == Some(&subject))
        });
        if index.is_none() && explained < WAITS_MAX {
            explained += 1;
            let new = describe(&stall);
            let rule = |it: &Incident| it.mechanism.as_ref().map(|it| it.id);
            index = found.iter().position(|it| overlaps(it) && rule(it) == rule(&new));
            found.extend(index.is_none().then_some(new));
        }
        if let Some(incident) = index.and_then(|it| found.get_mut(it))
            && !incident.subjects.contains(&subject)
        {
            incident.subjects.push(subject);
            others.entry(index.unwrap_or_default()).or_default().push(state(&stall));
        }
    }
    for (index, incident) in found.iter_mut().enumerate() {
        let count = others.remove(&index).map(|stalls| tally(stalls).of("other partition"));
        incident
            .additions
            .extend(count.map(|count| statement!("At least {count} waited too.", count)));
    }
    found.retain(|incident| !is_routine(run, incident));
    found
}

/// Returns whether a wait belongs to the normal start of a cluster or of a group.
pub(super) fn is_routine(run: &Run<'_>, incident: &Incident) -> bool {
    let period = incident.period;
    let defaults = crate::config::BrokerConfig::of(run.scenario.profile);
    let is_short = period.length().0 <= defaults.group_initial_rebalance_delay.0 * 3 + MIN_WAIT.0;
    let is_start = period.from.0 <= defaults.broker_session_timeout.0
        && run.latest_faults(period.to).next().is_none();
    let is_usual =
        |rule| [CauseRule::InitialRebalanceDelay, CauseRule::MissingInternalTopic].contains(&rule);
    let is_startup = |rule| {
        [
            CauseRule::TransactionCoordinator,
            CauseRule::GroupCoordinator,
            CauseRule::ProducerId,
            CauseRule::NoController,
            CauseRule::StaleMetadata,
            CauseRule::CoordinatorLoading,
        ]
        .contains(&rule)
    };
    let is_normal =
        |cause: &Mechanism| cause.ids().all(|it| is_usual(it) || is_start && is_startup(it));
    !run.is_measured && is_short && incident.mechanism.as_ref().map_or(is_start, is_normal)
}

pub(super) fn deleted_topic(run: &Run<'_>, partition: TopicPartition) -> Option<Mechanism> {
    let deletion = run.index.control.iter().find(|event| {
        matches!(&event.fact, Fact::Controller(ControllerFact::TopicDeleted { topic, .. }) if *topic == partition.topic)
    })?;
    let text = statement!("The topic {topic} had been deleted.", topic = run.topic_name(partition));
    Some(Mechanism::new(CauseRule::DeletedTopic, text, [deletion.step]))
}

/// Returns the periods in which each producer had sent records to a partition but received no
/// acknowledgment.
fn write_stalls(run: &Run<'_>, partition: TopicPartition) -> Vec<(ProcessId, Period)> {
    let (mut found, mut producers) =
        (Vec::new(), SortedMap::<ProcessId, (SortedSet<_>, Period, Instant)>::new());
    let closed = |(pending, period, end): &(SortedSet<_>, Period, Instant)| {
        if pending.is_empty() { *period } else { Period::new(period.from, *end) }
    };
    for event in run.index.sends.get(partition) {
        let start = || {
            (
                SortedSet::new(),
                Period::new(event.at, event.at),
                run.period(
                    event,
                    after(run.index.processes.get(event.process), event.step)
                        .find(|event| is_end(event)),
                )
                .to,
            )
        };
        let state = producers.entry(event.process).or_insert_with(start);
        // A producer that has no pending send and sends nothing for a while is not waiting.
        if event.at > state.2
            || (state.0.is_empty() && event.at.since(state.1.to) >= state.1.length().min(MIN_WAIT))
        {
            found.push((event.process, closed(&std::mem::replace(state, start()))));
        }
        let (pending, period, _) = state;
        match event.fact {
            Fact::Client(ClientFact::SendInvoked { send, .. }) => _ = pending.insert(send),
            Fact::Client(ClientFact::SendAcknowledged { send, .. }) => {
                found.push((event.process, Period::new(period.from, event.at)));
                while pending.first().is_some_and(|first| *first <= send) {
                    pending.pop_first();
                }
                *period = Period::new(event.at, event.at);
            }
            Fact::Client(ClientFact::SendFailed { send, .. })
            | Fact::Client(ClientFact::SendUnknown { send, .. })
            | Fact::Client(ClientFact::SendMoved { send, .. }) => {
                pending.remove(&send);
                period.to = event.at;
            }
            _ => {}
        }
        found.pop_if(|(_, period)| period.length() < MIN_WAIT);
    }
    // An external client can close its connection without an event for its pending sends.
    found.extend(
        producers
            .iter()
            .filter(|(producer, _)| run.producer_config(**producer).is_some())
            .map(|(producer, state)| (*producer, closed(state))),
    );
    found.retain(|(_, period)| period.length() >= MIN_WAIT);
    found
}

pub(super) fn writes(run: &Run<'_>) -> Vec<Incident> {
    let mut stalls = SortedMap::<ProcessId, Vec<Stall>>::new();
    for (partition, _) in run.index.sends.iter() {
        for (producer, period) in write_stalls(run, partition) {
            stalls.entry(producer).or_default().push(Stall { partition, period });
        }
    }
    let mut all = Vec::new();
    for summary in &run.summary.producers {
        let name = &Name::from(&summary.client);
        let Some(producer) = run.process(name) else { continue };
        let own = |names| Counted::events(names).by([producer]);
        let incident = |period, work, symptom| {
            Incident::lasting(Harm::StalledWrites, name, period, symptom, None)
                .waiting_for(run, &work)
        };
        let mut found = explain_longest(
            run,
            stalls.remove(&producer).unwrap_or_default(),
            |&Stall { partition, period }| {
                let acknowledgments = own(&["SendAcknowledged"]).in_partition(partition);
                statement!(
                    "{name} received no acknowledgment from {log} {period}.",
                    name,
                    log = run.partition_name(partition),
                    period = gap(acknowledgments, period)
                )
            },
            |stall, symptom| {
                incident(stall.period, Work::Write(producer, stall.partition), symptom)
            },
        );
        for (call, period) in transactions::slow_calls(run, producer) {
            let Fact::Client(ClientFact::TransactionCalled { call: method, .. }) = call.fact else {
                continue;
            };
            // A commit waits for its records, so the wait for those already covers the call.
            let is_listed = |other: &Incident| {
                other.period.intersection(period).is_some() && other.size >= period.length().0
            };
            if run.is_measured || !found.iter().any(is_listed) {
                let symptom = statement!(
                    "{name} was blocked in {method} {period}.",
                    name,
                    method = method.text(),
                    period = gap(own(&["TransactionReturned"]), period)
                );
                found.push(
                    incident(period, Work::Call(producer), symptom).with_evidence([call.step]),
                );
            }
        }
        let starts = [Period::from(summary.without_sends)]
            .into_iter()
            .chain(blocked_restarts(run, producer));
        for start in starts.filter(|it| it.length() >= MIN_WAIT) {
            let blocked = incident(
                start,
                Work::Send(producer),
                statement!(
                    "{name} could send nothing {start}.",
                    name,
                    start = gap(own(&["SendInvoked"]), start)
                ),
            );
            found.extend(Some(blocked).filter(|it| run.is_measured || it.mechanism.is_some()));
        }
        let slowest = Period::from(summary.longest_send);
        if found.is_empty()
            && slowest.length() >= MIN_WAIT
            && let Some((partition, send)) = pending_send(run, producer, slowest)
        {
            let results =
                own(&["SendAcknowledged", "SendFailed", "SendUnknown"]).with(Filter::Send(send));
            let symptom = statement!(
                "A send of {name} waited {period}.",
                name,
                period = gap(results, slowest)
            );
            let mut wait = incident(slowest, Work::Write(producer, partition), symptom);
            wait.mechanism = queueing(run, (producer, partition), slowest).or(wait.mechanism);
            found.push(wait);
        }
        all.extend(found.into_iter().filter(|incident| !is_routine(run, incident)));
    }
    all
}

/// Returns a send that began with a period and had no result before its end.
fn pending_send(
    run: &Run<'_>,
    producer: ProcessId,
    period: Period,
) -> Option<(TopicPartition, SendId)> {
    run.index.sends.iter().find_map(|(partition, events)| {
        let mut pending = SortedSet::new();
        for event in within(events, period).filter(|it| it.process == producer && it.at < period.to)
        {
            match event.fact {
                Fact::Client(ClientFact::SendInvoked { send, .. }) if event.at == period.from => {
                    _ = pending.insert(send);
                }
                Fact::Client(
                    ClientFact::SendAcknowledged { send, .. }
                    | ClientFact::SendFailed { send, .. }
                    | ClientFact::SendUnknown { send, .. },
                ) => _ = pending.remove(&send),
                _ => {}
            }
        }
        Some((partition, *pending.first()?))
    })
}

/// Lists the partitions without a leader and the replicas that did not return to the ISR.
pub(super) fn partitions(run: &Run<'_>) -> Vec<Incident> {
    let longest = run.summary.topics.iter().filter_map(|topic| {
        Some(Stall {
            partition: run.partition(&topic.partition)?,
            period: topic.without_leader.into(),
        })
    });
    let mut stalls: Vec<Stall> = longest.collect();
    for (partition, _) in run.index.metadata.iter() {
        let states = run.states(partition, Period::new(Instant::ZERO, run.end));
        stalls.extend(
            states
                .iter()
                .filter(|state| state.leader.is_none())
                .map(|state| Stall { partition, period: state.period }),
        );
    }
    for Stall { partition, period } in &mut stalls {
        let deletion =
            deleted_topic(run, *partition).and_then(|it| event_at(run.events, *it.steps.first()?));
        period.to = deletion.map_or(period.to, |it| it.at.min(period.to).max(period.from));
    }
    let is_used = |id| !(run.index.sends.get(id).is_empty() && run.index.reads.get(id).is_empty());
    // An internal topic matters only through the clients that wait for it.
    stalls.retain(|stall| !is_internal(&run.topic_name(stall.partition)));
    let state = |&Stall { partition, period }: &Stall| {
        let leaders = Counted::from(Occurrence::Leaderships).in_partition(partition);
        statement!(
            "{log} had no leader {period}.",
            log = run.partition_name(partition),
            period = gap(leaders, period)
        )
    };
    let mut found = explain_longest(run, stalls, state, |&Stall { partition, period }, symptom| {
        Incident::lasting(Harm::Leaderless, &run.partition_name(partition), period, symptom, None)
            .waiting_for(run, &Work::Leader(partition))
    });
    for incident in &mut found {
        let mut partitions = incident.subjects.iter().filter_map(|subject| subject.partition);
        incident.is_minor = !run.summary.producers.is_empty() && !partitions.any(is_used);
    }
    for replicas in &run.summary.health.out_of_sync {
        let Some(ProcessId::Broker(broker)) = run.process(&replicas.broker) else {
            continue;
        };
        let period = Period::ending(run.end, replicas.length);
        let partitions = replicas.partitions.iter().filter_map(|name| run.partition(name));
        let last = run.events.last().map(|event| event.step).unwrap_or_default();
        let absences = partitions.clone().map(|it| number(Quantity::IsInSync(it, broker), last, 0));
        let mut symptom = statement!(
            "{name} was still outside the ISR of {count} when the run ended.",
            name = Name::from(&replicas.broker),
            count = tally(absences).of("partition")
        );
        let is_longest = |it: &TopicPartition| {
            run.states(*it, period).iter().all(|it| !it.facts.isr.contains(broker))
        };
        if let Some(longest) = partitions.clone().find(is_longest) {
            symptom = symptom.given(Claim::Gap {
                what: isr_entries(longest, broker),
                from: period.from,
                to: period.to,
            });
        }
        found.push(Incident {
            subjects: partitions.map(Into::into).collect(),
            ..Incident::lasting(Harm::UnderReplicated, &replicas.broker, period, symptom, None)
                .waiting_for(run, &Work::InSync(broker))
        });
    }
    let mut late = run.verdict.violations.iter().filter(|it| it.kind.0 == "incomplete-isr");
    found.extend(late.find_map(|it| late_replica(run, it.subject.partition?, it.at)));
    found
}

fn isr_entries(partition: TopicPartition, broker: BrokerId) -> Counted {
    Counted::events(&["PartitionChanged"]).in_partition(partition).with(Filter::InSync(broker))
}

/// Describes a replica that returned to the ISR only after its deadline.
fn late_replica(run: &Run<'_>, partition: TopicPartition, deadline: Instant) -> Option<Incident> {
    let states = run.states(partition, Period::new(Instant::ZERO, run.end));
    let (earlier, later) = states.split_at(states.partition_point(|it| it.change.at <= deadline));
    let (overdue, last) = (earlier.last()?.facts, later.last()?.facts);
    let mut replicas = overdue.replicas.iter().copied();
    let id = replicas.find(|id| !overdue.isr.contains(*id) && last.isr.contains(*id))?;
    let left = earlier.iter().rev().take_while(|it| !it.facts.isr.contains(id)).last()?;
    let returned = later.iter().find(|it| it.facts.isr.contains(id))?;
    let period = Period::new(left.change.at, returned.change.at);
    let name = run.partition_name(partition);
    let symptom = statement!(
        "{id} was outside the ISR of {name} {period}.",
        id = run.name(ProcessId::Broker(id)),
        name,
        period = gap(isr_entries(partition, id), period)
    );

    Some(Incident {
        subjects: std::iter::once(partition.into()).collect(),
        ..Incident::lasting(Harm::UnderReplicated, &id.to_string(), period, symptom, None)
            .waiting_for(run, &Work::InSync(id))
    })
}

/// Returns the periods in which a restarted producer had a record to send, but had queued none yet.
/// A transactional producer waits in `initTransactions` instead.
fn blocked_restarts(run: &Run<'_>, producer: ProcessId) -> Vec<Period> {
    let spec = run
        .scenario
        .producers
        .iter()
        .find(|it| it.setup.process == producer && it.setup.config.transactional_id.is_none());
    let lives = run.index.processes.get(producer);
    let next_send = |step| {
        let is_send = |it: &&Event| {
            it.process == producer
                && matches!(it.fact, Fact::Client(ClientFact::SendInvoked { .. }))
        };
        run.index
            .sends
            .iter()
            .filter_map(|(_, events)| after(events, step).find(is_send))
            .min_by_key(|it| it.step)
    };
    let first = lives.first().and_then(|it| next_send(it.step));
    let starts = lives.iter().filter(|it| {
        matches!(it.fact, Fact::World(WorldFact::ProcessStarted { .. }))
            && first.is_some_and(|first| first.step < it.step)
    });
    let blocked = starts.filter_map(|start| {
        let scripted = spec?.sends.iter().map(|(at, _)| *at).filter(|at| *at > start.at);
        // The records of a load are at most twice their mean interval apart.
        let load = spec?.load.as_ref().and_then(|load| {
            let gap = Duration(2_000_000_000_000_u64.checked_div(load.rate_ppm)?);
            Some(start.at.max(load.from).plus(gap)).filter(|at| *at < load.until)
        });
        let due = scripted.chain(load).min()?;
        let send = next_send(start.step)?;
        let is_alive =
            after(lives, start.step).find(|it| is_end(it)).is_none_or(|it| it.step > send.step);
        (is_alive && due < send.at).then(|| Period::new(due, send.at))
    });
    blocked.collect()
}
