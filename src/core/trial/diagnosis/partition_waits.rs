//! Finds the periods in which a partition could not serve a client or a coordinator.

use std::cell::LazyCell;

use super::repairs::Need;
use super::run::{Run, after, before, fraction, is_end, seconds, within};
use super::waits::{MIN_WAIT, Period, Wait, explain};
use super::{Mechanism, causes, placement, quorum};
use crate::error::ErrorCode;
use crate::event::{
    Acks, ApiKey, ClientFact, ControllerFact, Event, Fact, OFFSETS_TOPIC, PartitionFacts,
    ReplicaFact, SHARE_STATE_TOPIC, TRANSACTIONS_TOPIC, WorldFact, counted, is_internal,
};
use crate::ids::{ProcessId, TopicPartition};
use crate::sorted::SortedSet;
use crate::time::{Duration, Instant};
use crate::trial::remedies::{Change, Entry, Target, catalog};

fn more_replicas(run: &Run<'_>, partition: TopicPartition) -> Change {
    match &*run.topic_name(partition) {
        OFFSETS_TOPIC => catalog::OFFSETS_REPLICAS.into(),
        TRANSACTIONS_TOPIC => catalog::TRANSACTIONS_REPLICAS.into(),
        SHARE_STATE_TOPIC => catalog::SHARE_REPLICAS.into(),
        topic => catalog::REPLICAS.on(&Target::Topic(topic.to_owned())),
    }
}

fn lower_min_isr(run: &Run<'_>, partition: TopicPartition, size: usize) -> Change {
    let entry = if size > 1 { catalog::LOWER_MIN_ISR } else { catalog::MIN_ISR_OF_ONE };
    match &*run.topic_name(partition) {
        OFFSETS_TOPIC => entry.to(size),
        TRANSACTIONS_TOPIC => catalog::LOWER_TRANSACTIONS_MIN_ISR.to(size),
        SHARE_STATE_TOPIC => catalog::LOWER_SHARE_MIN_ISR.to(size),
        topic => entry.to(size).on(&Target::Topic(topic.to_owned())),
    }
}

/// Shortens a timeout, unless the wait was so brief that only an unsafe value would end it.
fn shorter(entry: Entry, timeout: Duration, wait: Period) -> Option<Change> {
    (wait.length().0 * 2 >= timeout.0).then(|| entry.to(fraction(timeout.min(wait.length()), 4)))
}

fn single_replica(run: &Run<'_>, partition: TopicPartition) -> Mechanism {
    let name = run.partition_name(partition);
    let text = format!("{name} has only one replica, so no other broker could take over.");
    let mut rule =
        with_more_replicas(run, Mechanism::new("single-replica", text, []), partition, 1);
    rule.need = is_internal(&run.topic_name(partition)).then_some(Need::Replicas(partition));
    rule
}

/// Suggests three replicas for a partition that has fewer.
pub(super) fn with_more_replicas(
    run: &Run<'_>,
    mechanism: Mechanism,
    partition: TopicPartition,
    replicas: usize,
) -> Mechanism {
    match (replicas, run.scenario.cluster.brokers) {
        (3.., _) => mechanism,
        (_, 3..) => {
            // With a second replica, a failover can lose what only the leader has acknowledged.
            let producers =
                SortedSet::from_iter(run.index.sends.get(partition).iter().filter_map(|event| {
                    let is_unsafe = matches!(
                        event.fact,
                        Fact::Client(ClientFact::SendInvoked { acks: Acks::Leader, .. })
                    );
                    is_unsafe.then_some(event.process)
                }));
            let acks =
                producers.into_iter().flat_map(|it| run.for_producer(it, catalog::IDEMPOTENCE));
            mechanism.with_fix([more_replicas(run, partition)].into_iter().chain(acks))
        }
        _ => {
            mechanism.with_advice("Run at least three brokers, and give each topic three replicas.")
        }
    }
}

/// Adds the periods in which a replica's broker or log was out of service.
pub(super) fn replica(
    run: &Run<'_>,
    wait: &mut Wait,
    partition: TopicPartition,
    broker: ProcessId,
) {
    causes::process(run, wait, broker);
    restarts(run, wait, broker, true);
    offline_log(run, wait, partition, broker);
}

fn offline_log(run: &Run<'_>, wait: &mut Wait, partition: TopicPartition, broker: ProcessId) {
    for failure in run.index.replicas.get(partition).iter().filter(|event| {
        event.process == broker
            && matches!(event.fact, Fact::Replica(ReplicaFact::ReplicaOffline { .. }))
    }) {
        let end = after(run.index.processes.get(broker), failure.step).find(|event| is_end(event));
        let text = format!(
            "{} took its replica offline, which lasts until the broker restarts.",
            run.name(broker)
        );
        wait.add(run.period(failure, end), |_| {
            Mechanism::new("replica-offline", text, [failure.step])
                .and(causes::disk_error(run, failure))
        });
    }
}

/// Adds the periods in which a follower could not replicate from its leader.
fn follower(
    run: &Run<'_>,
    wait: &mut Wait,
    partition: TopicPartition,
    (follower, leader): (ProcessId, ProcessId),
) {
    // A restarted follower replicates as soon as it knows its leader, even before it is unfenced.
    let last_stop =
        within(run.index.processes.get(follower), Period::new(Instant::ZERO, wait.period.to))
            .rfind(|it| super::run::is_stop(it));
    let resumed = last_stop.filter(|it| is_end(it)).and_then(|stop| {
        after(run.index.replicas.get(partition), stop.step).find(|it| {
            it.process == follower
                && matches!(it.fact, Fact::Replica(ReplicaFact::BecameFollower { .. }))
        })
    });
    causes::process(run, wait, follower);
    let down = Period::new(Instant::ZERO, resumed.map_or(run.end, |it| it.at));
    wait.depend(down, |wait| restarts(run, wait, follower, resumed.is_none()), |cause| cause);
    offline_log(run, wait, partition, follower);
    causes::link(run, wait, (follower, leader), &[ApiKey::Fetch]);
    causes::disk(run, wait, follower);
}

/// Explains why a replica was outside the ISR during a period.
pub(super) fn out_of_sync(
    run: &Run<'_>,
    partition: TopicPartition,
    broker: ProcessId,
    period: Period,
) -> Option<Mechanism> {
    explain(period, |wait| {
        for state in run.states(partition, period) {
            wait.depend(
                state.period,
                |wait| follower(run, wait, partition, (broker, state.leader.unwrap_or(broker))),
                |cause| cause,
            );
        }
        quorum::access(run, wait, broker);
        let is_throttled = run
            .topic_overrides(partition, period.to)
            .iter()
            .any(|(_, key, _)| *key == "follower.replication.throttled.replicas");
        if is_throttled {
            let text = format!(
                "{} had not caught up, and follower.replication.throttled.rate limits a replica \
                 that is outside the ISR.",
                run.name(broker)
            );
            wait.add(period, |_| {
                Mechanism::new("replication-throttle", text, []).with_advice(
                    "Keep the throttle above the rate of the writes, and remove it after a \
                     reassignment.",
                )
            });
        }
    })
}

/// Returns the rule for a broker that a partition waited for, if the wait ended at `at` because the
/// broker's session expired.
fn session_expiry(run: &Run<'_>, broker: ProcessId, at: Instant, role: &str) -> Option<Mechanism> {
    let config = &run.scenario.cluster.config;
    let timeout = config.broker_session_timeout;
    let recent = |length| within(&run.index.control, Period::ending(at, length));
    let fenced = recent(Duration::ZERO).find(|event| {
        matches!(
            &event.fact,
            Fact::Controller(ControllerFact::BrokerFenced { broker: other, .. })
                if ProcessId::Broker(*other) == broker
        )
    })?;
    if recent(timeout).any(|event| {
        matches!(
            &event.fact,
            Fact::Controller(ControllerFact::BrokerShuttingDown { broker: other, .. })
                if ProcessId::Broker(*other) == broker
        )
    }) {
        return None;
    }
    let text = format!(
        "{} stayed {role} until the controller had received no heartbeat for \
         broker.session.timeout.ms ({}).",
        run.name(broker),
        seconds(timeout)
    );

    Some(
        Mechanism::new("broker-session", text, [fenced.step])
            .with_fix([catalog::BROKER_SESSION.to(fraction(timeout, 4))]),
    )
}

/// Returns the first change after `change` that satisfies a condition.
fn next_change<'a>(
    run: &Run<'a>,
    partition: TopicPartition,
    change: &Event,
    condition: impl Fn(&PartitionFacts) -> bool,
) -> Option<&'a Event> {
    after(run.index.metadata.get(partition), change.step).find(|event| {
        matches!(
            &event.fact,
            Fact::Controller(ControllerFact::PartitionChanged { now, .. }) if condition(now)
        )
    })
}

/// Adds the periods in which a partition had no leader that `clients` could use for the given
/// requests.
pub(super) fn leadership(
    run: &Run<'_>,
    wait: &mut Wait,
    partition: TopicPartition,
    clients: &[ProcessId],
    apis: &[ApiKey],
) {
    let (name, whole) = (run.partition_name(partition), wait.period);
    let no_controller = LazyCell::new(|| explain(whole, |wait| quorum::outages(run, wait)));
    for state in run.states(partition, whole) {
        let end =
            next_change(run, partition, state.change, |next| next.leader != state.facts.leader)
                .filter(|end| end.at <= whole.to.plus(MIN_WAIT));
        let end_step = end.map(|end| end.step);
        let Some(leader) = state.leader else {
            wait.add(state.period, |period| {
                offline(run, partition, state.change, period).with_steps(end_step)
            });
            continue;
        };
        let role = format!("the leader of {name}");
        let describe = |cause: Mechanism| {
            let expiry = end
                .and_then(|end| session_expiry(run, leader, end.at, &role))
                .filter(|_| state.facts.replicas.len() > 1);
            let unchanged =
                || Mechanism::new(cause.rule, format!("{} was {role}.", run.name(leader)), []);
            let rule = no_controller
                .clone()
                .filter(|_| state.facts.replicas.len() > 1)
                .or(expiry)
                .unwrap_or_else(unchanged);
            rule.with_steps(end_step).caused_by(Some(cause))
        };
        wait.depend(
            state.period,
            |wait| replica(run, wait, partition, leader),
            |cause| {
                let timeout = run.scenario.cluster.config.broker_session_timeout;
                let text = format!(
                    "No other broker could take over from {} while its session lasted \
                     (broker.session.timeout.ms, {}).",
                    run.name(leader),
                    seconds(timeout)
                );
                let (rule, mechanism) = (cause.rule, describe(cause));
                match state.facts.replicas.len() {
                    // No other replica would have taken over before the session expired.
                    1 if end.is_none() && whole.length() < timeout => mechanism,
                    // Without a controller, more replicas would not have produced a leader either.
                    1 if no_controller.is_some() => {
                        let mut rule = single_replica(run, partition);
                        rule.candidates.clear();
                        rule.caused_by(Some(mechanism))
                            .and(no_controller.clone().map(Mechanism::leading))
                    }
                    1 => single_replica(run, partition).caused_by(Some(mechanism)),
                    _ if rule == "shutdown" => {
                        let mut mechanism = mechanism;
                        mechanism.candidates.insert(0, vec![catalog::CONTROLLED_SHUTDOWN.into()]);
                        mechanism
                    }
                    _ if mechanism.rule == rule && rule != "replica-offline" => {
                        Mechanism::new("broker-session", text, [])
                            .with_fix(shorter(catalog::BROKER_SESSION, timeout, whole))
                            .caused_by(Some(mechanism))
                    }
                    _ => mechanism,
                }
            },
        );
        wait.depend(
            state.period,
            |wait| {
                causes::disk(run, wait, leader);
                clients.iter().for_each(|client| causes::link(run, wait, (*client, leader), apis));
            },
            describe,
        );
    }
    stale_metadata(run, wait, partition);
}

/// Explains why the controller elected no leader.
fn offline(run: &Run<'_>, partition: TopicPartition, change: &Event, period: Period) -> Mechanism {
    let name = run.partition_name(partition);
    let last =
        before(run.index.metadata.get(partition), change.step).find_map(|event| {
            match &event.fact {
                Fact::Controller(ControllerFact::PartitionChanged { now, .. }) => {
                    Some((ProcessId::Broker(now.leader?), now.replicas.len()))
                }
                _ => None,
            }
        });
    let cause = last.and_then(|(leader, _)| {
        let why = |period| {
            explain(period, |wait| {
                replica(run, wait, partition, leader);
                quorum::access(run, wait, leader);
            })
        };
        let earlier =
            || why(Period::ending(change.at, run.scenario.cluster.config.broker_session_timeout));
        match why(period) {
            // A later failure only prolongs the outage.
            Some(cause) if cause.steps.iter().all(|step| *step > change.step) => {
                earlier().or(Some(cause))
            }
            cause => cause.or_else(earlier),
        }
    });
    let replicas = last.map_or(3, |(_, replicas)| replicas);
    if replicas == 1 {
        return single_replica(run, partition).with_steps([change.step]).caused_by(cause);
    }
    let placement = placement::for_outage(run, partition, change.at);
    let text = format!(
        "No in-sync or eligible replica of {name} was available. Any other replica may lack \
         committed records, so it can lead only after an unclean election."
    );
    let rule = with_more_replicas(
        run,
        Mechanism::new("no-eligible-leader", text, [change.step]),
        partition,
        replicas,
    )
    .with_fix(
        run.for_topic(partition, catalog::HIGHER_MIN_ISR).into_iter().filter(|_| replicas > 2),
    )
    .with_fix(run.for_topic(partition, catalog::UNCLEAN_ELECTIONS))
    .with_repair(Need::Leader(partition))
    .with_advice(if cause.as_ref().is_some_and(|it| it.has_rule("shutdown")) {
        "Bring back the last in-sync replica. Stop a broker only while each of its partitions has \
         another replica in sync."
    } else {
        "Bring back the last in-sync replica if you can."
    })
    .caused_by(cause);
    placement::prefer(rule, placement)
}

/// Adds the periods in which the old or the new leader had not yet received the result of an
/// election, or in which the first leader had not yet learned of the partition.
fn stale_metadata(run: &Run<'_>, wait: &mut Wait, partition: TopicPartition) {
    let (events, name) = (run.index.replicas.get(partition), run.partition_name(partition));
    let creation = run.index.metadata.get(partition).first().copied();
    for election in
        creation.into_iter().chain(within(events, Period::new(Instant::ZERO, wait.period.to)))
    {
        let (from, leader) = match &election.fact {
            Fact::Controller(ControllerFact::LeaderElected {
                from, leader: Some(leader), ..
            }) => (*from, Some(*leader)),
            Fact::Controller(ControllerFact::PartitionChanged { now, .. }) => (None, now.leader),
            _ => continue,
        };
        let is_start = wait.period.from < election.at.plus(wait.period.length());
        for (broker, role) in [(leader, "now"), (from.filter(|_| is_start), "no longer")] {
            let Some(broker) = broker.map(ProcessId::Broker) else { continue };
            let end = after(events, election.step).find(|event| {
                matches!(event.fact, Fact::Controller(ControllerFact::LeaderElected { .. }))
                    || (event.process == broker
                        && matches!(
                            event.fact,
                            Fact::Replica(ReplicaFact::BecameLeader { .. })
                                | Fact::Replica(ReplicaFact::BecameFollower { .. })
                                | Fact::Replica(ReplicaFact::ReplicaResigned { .. })
                        ))
            });
            let Some(period) = run.period(election, end).intersection(wait.period) else {
                continue;
            };
            if explain(period, |wait| causes::process(run, wait, broker)).is_none() {
                let text = format!(
                    "{} did not know that it was {role} the leader of {name}.",
                    run.name(broker)
                );
                wait.depend(
                    period,
                    |wait| quorum::access(run, wait, broker),
                    |cause| {
                        Mechanism::new("stale-metadata", &text, [election.step])
                            .with_steps(end.map(|end| end.step))
                            .caused_by(Some(cause))
                    },
                );
            }
        }
    }
}

/// Adds the periods in which the leader could not commit records.
pub(super) fn replication(run: &Run<'_>, wait: &mut Wait, partition: TopicPartition) {
    replication_since(run, wait, partition, Instant::ZERO);
}

/// Like [`replication`], for a record that the leader appended at the time `since`.
pub(super) fn replication_since(
    run: &Run<'_>,
    wait: &mut Wait,
    partition: TopicPartition,
    since: Instant,
) {
    let (name, whole) = (run.partition_name(partition), wait.period);
    for state in run.states(partition, whole) {
        let Some(leader) = state.leader else { continue };
        let no_access = LazyCell::new(|| explain(whole, |wait| quorum::access(run, wait, leader)));
        wait.depend(
            state.period,
            |wait| small_isr(run, wait, partition, state.change, state.facts),
            |rule| rule,
        );
        for id in state.facts.isr.iter().filter(|id| Some(*id) != state.facts.leader) {
            let broker = ProcessId::Broker(id);
            wait.depend(
                Period::new(state.period.from.max(since), state.period.to),
                |wait| follower(run, wait, partition, (broker, leader)),
                |cause| {
                    let end = next_change(run, partition, state.change, |next| {
                        !next.isr.contains(id) || next.leader != state.facts.leader
                    })
                    .filter(|end| end.at <= whole.to);
                    let expiry = |broker, role| {
                        session_expiry(run, broker, end?.at, &format!("{role} of {name}"))
                    };
                    let limit = run.scenario.cluster.config.replica_lag_time_max;
                    let text = format!(
                        "The leader of {name} waited for {}, because every in-sync replica must \
                         have a record before it is committed.",
                        run.name(broker)
                    );
                    let lag = || {
                        // The limit decided nothing unless it removed the follower.
                        let next = end.and_then(|end| run.state(partition, end.at));
                        if next.is_none_or(|next| {
                            next.facts.isr.contains(id) || next.leader != state.leader
                        }) {
                            let fix = shorter(catalog::REPLICA_LAG, limit, whole)
                                .filter(|_| whole.length() >= limit);
                            return Mechanism::new("replica-lag", &text, []).with_fix(fix);
                        }
                        let text = format!(
                            "A follower that does not catch up stays in the ISR for up to 1.5 \
                             times replica.lag.time.max.ms ({}).",
                            seconds(limit)
                        );
                        Mechanism::new("replica-lag", text, []).with_fix(shorter(
                            catalog::REPLICA_LAG,
                            limit,
                            whole,
                        ))
                    };
                    let blocked = || {
                        no_access.clone().map(|cause| {
                            Mechanism::new(
                                "isr-change-blocked",
                                "A leader can shrink its ISR only through the controller.",
                                [],
                            )
                            .and(Some(cause))
                        })
                    };
                    let rule = blocked()
                        .filter(|it| it.has_rule("no-controller"))
                        .or_else(|| expiry(leader, "the leader"))
                        .or_else(blocked)
                        .or_else(|| expiry(broker, "in the ISR"))
                        .unwrap_or_else(lag);
                    let need = Mechanism::new(rule.rule, text, end.map(|end| end.step));
                    need.and(Some(rule)).caused_by(Some(cause))
                },
            );
        }
    }
}

fn small_isr(
    run: &Run<'_>,
    wait: &mut Wait,
    partition: TopicPartition,
    change: &Event,
    facts: &PartitionFacts,
) {
    let configured = [wait.period.from, wait.period.to]
        .map(|at| run.topic_config(partition, at).min_insync_replicas as usize)
        .into_iter()
        .max()
        .unwrap_or(1);
    let (replicas, size) = (facts.replicas.len(), facts.isr.len());
    // Since KAFKA-15583, the broker caps the setting at the replication factor.
    if size
        >= if run.scenario.variants.min_isr_hw.is_on() {
            configured.min(replicas)
        } else {
            configured
        }
    {
        return;
    }
    let end = next_change(run, partition, change, |next| next.isr.len() > size)
        .filter(|end| end.at <= wait.period.to);
    wait.add(wait.period, |period| {
        let text = format!(
            "{} had {} and a replication factor of {replicas}, but min.insync.replicas is \
             {configured}, so its leader could commit no write.",
            run.partition_name(partition),
            counted(size, "in-sync replica")
        );
        let mut rule = with_more_replicas(
            run,
            Mechanism::new("min-insync-replicas", text, [change.step])
                .with_repair(Need::SmallerIsr(partition)),
            partition,
            replicas,
        )
        .with_steps(end.map(|end| end.step));
        let missing = facts.replicas.iter().filter(|id| !facts.isr.contains(**id));
        let cause = missing
            .filter_map(|id| out_of_sync(run, partition, ProcessId::Broker(*id), period))
            .reduce(|all, cause| all.and(Some(cause)));
        if let placement @ Some(_) = placement::for_outage(run, partition, change.at) {
            return placement::prefer(rule.caused_by(cause), placement);
        }
        // A lower minimum would only hide a cause that has a remedy.
        if size > 1 || cause.as_ref().is_none_or(|cause| cause.advice.is_none()) {
            // A minimum above the replication factor is lowered enough for one replica to fail.
            let size = if size == replicas && size > 2 { size - 1 } else { size };
            rule = rule.with_fix([lower_min_isr(run, partition, size)]);
        }
        rule.caused_by(cause)
    });
}

/// Adds the periods in which the coordinator for `key` could not serve `clients`. Its state is in
/// the internal topic `topic`.
pub(super) fn coordinator(
    run: &Run<'_>,
    wait: &mut Wait,
    (topic, key): (&str, &str),
    clients: &[ProcessId],
    apis: &[ApiKey],
) {
    let config = &run.scenario.cluster.config;
    let (rule, role, factor) = match topic {
        OFFSETS_TOPIC => ("group-coordinator", "group", config.offsets_topic_replication),
        TRANSACTIONS_TOPIC => {
            ("transaction-coordinator", "transaction", config.transactions_topic_replication)
        }
        _ => ("share-coordinator", "share", config.share_topic_replication),
    };
    let partition = run.state_partition(topic, key);
    let created = partition
        .and_then(|partition| run.index.metadata.get(partition).first())
        .map_or(run.end, |event| event.at);
    let (mut serving, period) = (SortedSet::new(), Period::new(wait.period.from, created));
    for event in within(
        &run.index.control,
        Period::new(Instant::ZERO, Instant(period.from.0.midpoint(period.to.0))),
    ) {
        match event.fact {
            Fact::Controller(ControllerFact::BrokerUnfenced { broker, .. }) => {
                serving.insert(broker);
            }
            Fact::Controller(ControllerFact::BrokerFenced { broker, .. }) => {
                serving.remove(&broker);
            }
            _ => {}
        }
    }
    if let Ok(brokers @ 1..) = u16::try_from(serving.len())
        && u32::from(brokers) < factor
    {
        let text = format!(
            "The {role} coordinator needs {topic}, which could not be created, because its \
             replication factor is {factor} and the cluster had only {}.",
            counted(brokers, "available broker")
        );
        // Fewer replicas are no remedy for a broker that is only down.
        let is_too_small = u32::from(run.scenario.cluster.initial_brokers()) < factor;
        let fewer = match topic {
            OFFSETS_TOPIC => catalog::FEWER_OFFSETS_REPLICAS,
            TRANSACTIONS_TOPIC => catalog::FEWER_TRANSACTIONS_REPLICAS,
            _ => catalog::FEWER_SHARE_REPLICAS,
        };
        wait.add(period, |_| {
            Mechanism::new("missing-internal-topic", text, [])
                .with_fix(is_too_small.then(|| fewer.to(brokers)))
        });
    }
    let Some(partition) = partition else { return };
    let text = format!(
        "The client waited for its {role} coordinator, which is the leader of {} and stores its \
         state there.",
        run.partition_name(partition)
    );
    wait.depend(
        wait.period,
        |wait| {
            leadership(run, wait, partition, clients, apis);
            replication(run, wait, partition);
            for client in clients {
                super::stalls::unnoticed_election(run, wait, *client, partition);
            }
        },
        |cause| Mechanism::new(rule, &text, []).and(Some(cause)),
    );
}

/// Adds the periods from each stop of a broker until the controller unfenced its next incarnation.
fn restarts(run: &Run<'_>, wait: &mut Wait, broker: ProcessId, needs_registration: bool) {
    let (events, name, whole) = (run.index.processes.get(broker), run.name(broker), wait.period);
    let is_start =
        |event: &&Event| matches!(event.fact, Fact::World(WorldFact::ProcessStarted { .. }));
    for (stop, next) in super::waits::periods(events, is_end, is_end) {
        let start = after(events, stop.step).find(is_start).filter(|start| start.at < whole.to);
        let Some(start) = start else { continue };
        let (mut unfenced, mut rejection) = (None, None);
        for event in within(&run.index.control, run.period(start, next)) {
            match event.fact {
                Fact::Controller(ControllerFact::BrokerUnfenced { broker: id, .. })
                    if ProcessId::Broker(id) == broker =>
                {
                    unfenced = Some(event);
                    break;
                }
                Fact::Controller(ControllerFact::RegistrationRefused {
                    broker: id,
                    code: ErrorCode::DuplicateBrokerRegistration,
                    ..
                }) if ProcessId::Broker(id) == broker => _ = rejection.get_or_insert(event.step),
                _ => {}
            }
        }
        let end = unfenced.or(next);
        wait.add(run.period(stop, end), |_| {
            if let Some(next) = next.filter(|next| unfenced.is_none() && next.at <= whole.to) {
                let text = format!(
                    "{name} restarted and stopped again before the controller had unfenced it."
                );
                return Mechanism::new("crash-loop", text, [stop.step, next.step])
                    .and(causes::disk_error(run, next));
            }
            let text =
                format!("{name} restarted, but could not register while its old session lasted.");
            let is_relevant = run.period(stop, end).to.since(whole.from).0 * 4 >= whole.length().0;
            let delay = rejection
                .filter(|_| is_relevant && needs_registration)
                .map(|step| Mechanism::new("duplicate-registration", text, [step]));
            // A registration that had no controller for most of its wait was not held up by its session.
            let asked = rejection.and_then(|step| crate::event::event_at(run.events, step));
            let unanswered = Some(run.period(start, asked.or(end)))
                .filter(|it| it.length().0 * 2 >= run.period(start, end).length().0);
            let delay = unanswered
                .and_then(|period| explain(period, |wait| quorum::access(run, wait, broker)))
                .or(delay);
            causes::stop(run, stop).with_steps([start.step]).and(delay)
        });
    }
}
