//! Strategies that generate faults for a scenario.
//!
//! Kafka guarantees nothing if enough disks fail at the same time, so unrestricted faults would
//! make even correct code fail. The generated faults therefore follow these rules:
//!
//! * Server and link faults never overlap. Each fault starts after the cluster has recovered from
//!   the previous fault.
//! * Power failures occur with any configuration, and they last until the controller has fenced the
//!   broker. Otherwise, a replica that lost its unsynced data could stay in the ISR and become the
//!   leader, both here and in Apache Kafka.
//! * Clients can crash, stop or lose their connections at any time, even during another fault.
//!
//! Each generated case is a list of small numbers. Shrinking those numbers produces fewer faults
//! that are simpler, earlier and shorter. Their targets shrink toward the leader of the first
//! partition.

use std::ops::Range;

use super::whole_test::TestScope;
use proptest::prelude::*;

use super::generated::GeneratedScenario;
use crate::event::DiskFault;
use crate::ids::ProcessId;
use crate::scenario::file::{
    ClockJump, DiskFailure, FaultEntry, LinkDelay, LinkShare, Percent, SignedTime, Time, Word,
};
use crate::scenario::{ChaosKind, Scenario, When};
use crate::time::{Duration, Instant};

/// The fault kinds that [`faults_for`] generates, simplest first.
pub(super) const KINDS: [ChaosKind; 14] = [
    ChaosKind::ClientCrash,
    ChaosKind::Crash,
    ChaosKind::ShutDown,
    ChaosKind::Power,
    ChaosKind::Cut,
    ChaosKind::ClientPause,
    ChaosKind::Pause,
    ChaosKind::Stalls,
    ChaosKind::Delay,
    ChaosKind::Jitter,
    ChaosKind::Loss,
    ChaosKind::Flap,
    ChaosKind::ClientClose,
    ChaosKind::ClockJump,
];
/// The maximum number of generated faults. Additional faults rarely find more bugs, and they make a
/// run harder to read.
const FAULTS_MAX: usize = 4;
/// The granularity of generated times. A time such as `1.25s` is easier to read than `1.251738s`,
/// and the seed still varies the exact timing.
const TICK: Duration = Duration(50_000);
/// The maximum number of partition leaders to target. Faults on additional leaders would not
/// exercise any new behavior.
const LEADERS_MAX: u32 = 3;

/// Generates copies of `scenario` with one to four additional faults.
///
/// The faults target the scenario's partition leaders, brokers, controller and clients, and every
/// fault ends before the run does. If the scenario has services
/// ([`ScenarioBuilder::service`](crate::ScenarioBuilder::service)), client faults target only the
/// services, and link faults also target the links between them.
///
/// The scenario keeps its existing faults. Generated server faults do not overlap, so a topic with
/// three replicas and `min.insync.replicas=2` survives them. To state which faults overlap, use
/// [`faults_in`](super::faults_in). If the existing faults leave no time for another one, the
/// strategy rejects every case.
///
/// ```
/// use proptest::prelude::*;
/// use tribunal::{Scenario, testing};
///
/// let shop = Scenario::builder("shop")
///     .topic("orders", |topic| topic.replication_factor(3))
///     .producer("checkout", "orders", |producer| producer.records_per_second(20))
///     .build()?;
/// proptest!(testing::config(20), |(scenario in testing::faults_for(&shop))| {
///     prop_assert!(scenario.faults.len() <= 4);
/// });
/// # Ok::<(), tribunal::ScenarioError>(())
/// ```
pub fn faults_for(scenario: &Scenario) -> impl Strategy<Value = GeneratedScenario> + use<> {
    let targets = FaultTargets::from_scenario(scenario);
    faults_of(
        scenario,
        &KINDS.into_iter().filter(|kind| !targets.for_kind(*kind).is_empty()).collect::<Vec<_>>(),
    )
}

/// Like [`faults_for`], but generates only the given kinds of faults.
///
/// ```
/// use proptest::prelude::*;
/// use tribunal::scenario::ChaosKind;
/// use tribunal::{Scenario, testing};
///
/// let shop = Scenario::builder("shop")
///     .topic("orders", |topic| topic)
///     .consumer("shipping", |consumer| consumer.group("shippers").subscribe(["orders"]))
///     .build()?;
/// let crashes = testing::faults_of(&shop, &[ChaosKind::ClientCrash]);
/// proptest!(testing::config(20), |(scenario in crashes)| {
///     for fault in &scenario.faults {
///         prop_assert!(fault.description.to_string().contains("shipping crashes"));
///     }
/// });
/// # Ok::<(), tribunal::ScenarioError>(())
/// ```
///
/// # Panics
///
/// Panics if `kinds` is empty, if this strategy does not support one of the kinds, or if the
/// scenario has no target for one. To inject random faults of any kind, add a `[chaos]` table to
/// the scenario.
pub fn faults_of(
    scenario: &Scenario,
    kinds: &[ChaosKind],
) -> impl Strategy<Value = GeneratedScenario> + use<> {
    assert!(!kinds.is_empty(), "cannot generate faults without any kind of fault");
    let targets = FaultTargets::from_scenario(scenario);
    for kind in kinds {
        let supported = || KINDS.map(ChaosKind::word).join(", ");
        assert!(
            KINDS.contains(kind),
            "cannot generate faults of kind `{}`: expected one of {}",
            kind.word(),
            supported()
        );
        assert!(
            !targets.for_kind(*kind).is_empty(),
            "cannot generate faults of kind `{}`: the scenario has no target for them",
            kind.word()
        );
    }
    let (scenario, kinds, scope) = (scenario.clone(), kinds.to_vec(), TestScope::default());
    params_strategy().prop_filter_map(
        "the run has no time left for a generated fault; increase its duration",
        move |samples| {
            scope.enter();
            Some(with_faults(&scenario, &kinds, &samples)).filter(|generated| {
                samples.is_empty() || generated.faults.len() > scenario.faults.len()
            })
        },
    )
}

/// A generated fault that is not yet tied to a scenario. The numeric fields are later mapped to a
/// fault kind, a target and times that are valid in the scenario.
#[derive(Clone, Copy, Debug)]
pub(super) struct FaultParams {
    kind: usize,
    target: usize,
    /// The fault's start time, as a fraction (in thousandths) of the time window in which faults
    /// can start.
    at: u64,
    /// The fault's duration, as a fraction (in thousandths) of the maximum duration.
    duration: u64,
}

pub(super) fn params_strategy() -> impl Strategy<Value = Vec<FaultParams>> + use<> {
    let params = (0..KINDS.len(), 0..16_usize, 0..1000_u64, 0..1000_u64);
    let params =
        params.prop_map(|(kind, target, at, duration)| FaultParams { kind, target, at, duration });
    // Every new case has a fault. Only shrinking tries the scenario without faults.
    (prop::bool::weighted(1.0), prop::collection::vec(params, 1..=FAULTS_MAX))
        .prop_map(|(has_faults, faults)| if has_faults { faults } else { Vec::new() })
}

/// Returns the scenario with the generated faults added. A fault is skipped if it has no target or
/// does not fit into the run.
pub(super) fn with_faults(
    scenario: &Scenario,
    kinds: &[ChaosKind],
    samples: &[FaultParams],
) -> GeneratedScenario {
    let targets = FaultTargets::from_scenario(scenario);
    let kinds: Vec<_> =
        kinds.iter().filter(|kind| !targets.for_kind(**kind).is_empty()).copied().collect();
    let mut schedule = FaultSchedule::from_scenario(scenario);
    let mut faults: Vec<FaultEntry> = Vec::new();
    for params in samples {
        let Some(kind) = kinds.get(params.kind % kinds.len().max(1)).copied() else { continue };
        let targets = targets.for_kind(kind);
        let Some([target, b]) = targets.get(params.target % targets.len().max(1)) else { continue };
        let Some(time) = schedule.reserve(params, kind) else { continue };
        faults.push(entry(kind, target, b, &time));
    }
    faults.sort_by_cached_key(|fault| (fault.at, fault.one_line()));
    // All names and times come from the scenario, so an error here is a bug in this module.
    scenario
        .with_faults(faults)
        .map(GeneratedScenario::new)
        .unwrap_or_else(|error| panic!("a generated fault is invalid: {error}"))
}

/// Returns the keys of one fault.
fn entry(kind: ChaosKind, target: &str, other: &str, time: &Range<Duration>) -> FaultEntry {
    let duration = Duration(time.end.0 - time.start.0);
    let millis = |count| Time(Duration::from_millis(count));
    let (from, to) = (target.into(), other.into());
    let mut fault = FaultEntry::default().at(time.start);
    match kind {
        ChaosKind::Crash | ChaosKind::ClientCrash => fault.crash = Some(from),
        ChaosKind::Power => fault.power_off = Some(from),
        ChaosKind::ShutDown | ChaosKind::ClientClose => fault.shutdown = Some(from),
        ChaosKind::Pause | ChaosKind::ClientPause => fault.pause = Some(from),
        ChaosKind::Flap => {
            fault.cut = Some([from, to]);
            fault.flap_every = Some(millis(100));
        }
        ChaosKind::Loss => {
            let percent = Percent(200_000);
            fault.loss = Some(LinkShare { from, to, percent, ..LinkShare::default() });
        }
        ChaosKind::Delay => {
            fault.delay = Some(LinkDelay { from, to, by: millis(100), ..LinkDelay::default() });
        }
        ChaosKind::Jitter => {
            let (by, up_to) = (millis(1), Some(millis(200)));
            fault.delay = Some(LinkDelay { from, to, by, up_to, ..LinkDelay::default() });
        }
        ChaosKind::Stalls => {
            fault.disk = Some(DiskFailure {
                of: from,
                fault: Word(DiskFault::Stalled),
                file: None,
                times: None,
                stall: Some(millis(300)),
                capacity: None,
            });
        }
        // A clock jump has no duration, so the generated duration is used as the size of the jump.
        ChaosKind::ClockJump => {
            let by = SignedTime(duration.0.cast_signed());
            fault.clock_jump = Some(ClockJump { process: from, by });
            return fault;
        }
        _ => fault.cut = Some([from, to]),
    }
    fault.lasting(duration)
}

/// The possible fault targets, simplest first. Each fault target is stored as two strings. For a
/// link fault, the strings name the two ends of the link. Other faults have a single target and
/// leave the second string empty.
struct FaultTargets {
    servers: Vec<[String; 2]>,

    brokers: Vec<[String; 2]>,
    links: Vec<[String; 2]>,
    clients: Vec<[String; 2]>,
    /// The clients that can be shut down gracefully.
    closable: Vec<[String; 2]>,
}

impl FaultTargets {
    fn from_scenario(scenario: &Scenario) -> Self {
        let without_peer = |names: Vec<String>| {
            names.into_iter().map(|name| [name, String::new()]).collect::<Vec<_>>()
        };
        let leaders = scenario.topics.iter().flat_map(|topic| {
            (0..topic.partitions).map(move |index| format!("{}-{index}", topic.name))
        });
        let partitions: Vec<String> = leaders.take(LEADERS_MAX as usize).collect();
        let mut brokers: Vec<String> =
            partitions.iter().map(|partition| format!("leader({partition})")).collect();
        brokers.extend(scenario.cluster.broker_ids().map(|broker| broker.to_string()));
        let servers = brokers.iter().cloned().chain(["controller".to_owned()]).collect();

        // In a scenario with services, faults do not target the other clients, which only supply
        // the workload. If a producer crashed, its last batch could be stored after batches that it
        // sent after restarting. A service test should not have to tolerate records that are
        // reordered by a producer crash.
        let consumers = scenario.consumers.iter().map(|consumer| consumer.setup.process);
        let producers = scenario.producers.iter().map(|producer| producer.setup.process);
        let services = scenario.services.iter().map(|service| service.setup.process);
        let is_tested = |_: &ProcessId| scenario.services.is_empty();
        let closable: Vec<_> = services.chain(consumers.filter(is_tested)).collect();
        let names = scenario.processes();
        let name = |process| {
            names.iter().find(|(candidate, _)| *candidate == process).map(|(_, name)| name.clone())
        };
        let closable: Vec<String> = closable.into_iter().filter_map(name).collect();
        let clients: Vec<String> =
            closable.iter().cloned().chain(producers.filter(is_tested).filter_map(name)).collect();

        let replicated = scenario.topics.iter().filter(|topic| {
            topic
                .assignment
                .first()
                .map_or(topic.replication_factor > 1, |assigned| assigned.len() > 1)
        });
        let replicas = replicated.take(1).map(|topic| {
            [format!("leader({}-0)", topic.name), format!("followers({}-0)", topic.name)]
        });
        let reached = partitions.first().map_or_else(
            || scenario.cluster.first_broker().to_string(),
            |partition| format!("leader({partition})"),
        );
        // Any service may be a dependency of any other service.
        let services = || scenario.services.iter().map(|service| service.setup.name.clone());
        let calls = services()
            .flat_map(|from| services().map(move |to| [from.clone(), to]))
            .filter(|[from, to]| from != to);
        let links = replicas
            .chain(calls)
            .chain(clients.iter().map(|client| [client.clone(), reached.clone()]));

        Self {
            links: links.collect(),

            brokers: without_peer(brokers),
            servers: without_peer(servers),
            clients: without_peer(clients),
            closable: without_peer(closable),
        }
    }

    fn for_kind(&self, kind: ChaosKind) -> &[[String; 2]] {
        match kind {
            ChaosKind::Crash | ChaosKind::ShutDown | ChaosKind::Pause | ChaosKind::ClockJump => {
                &self.servers
            }
            ChaosKind::Power | ChaosKind::Stalls => &self.brokers,
            ChaosKind::ClientCrash | ChaosKind::ClientPause => &self.clients,
            ChaosKind::ClientClose => &self.closable,
            _ => &self.links,
        }
    }
}

/// Tracks the times that are available for faults.
struct FaultSchedule {
    /// The earliest start time, which leaves time for the topics to be created.
    from: Duration,
    /// The latest end time. Every fault must end before the run does.
    until: Duration,
    /// The broker session timeout. The cluster needs about this long to recover after a fault.
    session: Duration,
    /// The duration of a fault that every timeout detects.
    longest: Duration,
    /// The periods already taken by server and link faults, including the recovery after each
    /// fault.
    busy: Vec<Range<Duration>>,
}

impl FaultSchedule {
    fn from_scenario(scenario: &Scenario) -> Self {
        let session = scenario.cluster.config.broker_session_timeout;
        let scripted = scenario.faults.iter().filter_map(|fault| match fault.when {
            When::At(at) | When::Bounded(at) => {
                Some((at.since(Instant::ZERO), fault.lasts.unwrap_or_default()))
            }
            When::After(..) => None,
        });
        Self {
            from: Duration(scenario.duration.0 / 10).min(Duration::from_secs(1)),
            until: Duration(scenario.duration.0.saturating_sub(1)),
            session,
            longest: scenario.failure_timeouts().longest(),
            busy: scripted.map(|(at, duration)| at..at.plus(duration).plus(session)).collect(),
        }
    }

    /// Reserves a period for a fault. Returns `None` if the run is too short for the fault.
    fn reserve(&mut self, params: &FaultParams, kind: ChaosKind) -> Option<Range<Duration>> {
        let span = self.until.0.checked_sub(self.from.0)?;
        let round_to_tick = |time: u64| Duration(time / TICK.0 * TICK.0);

        let mut duration = round_to_tick(self.longest.0.min(span * 2 / 3) * params.duration / 1000)
            .max(Duration(2 * TICK.0));
        if kind == ChaosKind::Power {
            // Wait for 1.5 session timeouts, because the controller checks for expired sessions
            // only periodically.
            duration = duration.max(round_to_tick((self.session.0 * 3 / 2).min(span)));
        }
        let mut start =
            round_to_tick(self.from.0 + span.saturating_sub(duration.0) * params.at / 1000);
        let is_client_fault = matches!(
            kind,
            ChaosKind::ClientCrash | ChaosKind::ClientPause | ChaosKind::ClientClose
        );
        if !is_client_fault {
            self.busy.sort_by_key(|busy| busy.start);
            for busy in &self.busy {
                let is_before = start.plus(duration).plus(self.session) <= busy.start;
                if !is_before && start < busy.end {
                    start = round_to_tick(busy.end.0 + TICK.0 - 1);
                }
            }
        }
        let end = start.plus(duration);
        if end > self.until {
            return None;
        }
        if !is_client_fault {
            self.busy.push(start..end.plus(self.session));
        }
        Some(start..end)
    }
}
