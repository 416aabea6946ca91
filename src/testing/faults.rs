//! Draws faults for a scenario.
//!
//! Kafka promises nothing if enough disks fail at once, so a test under any faults would fail without a mistake. Hence:
//!
//! * Faults of servers and of links between them come one after another, each after the cluster has recovered from the one before.
//! * A power failure only strikes where `min.insync.replicas` asks for a second copy, and lasts until the controller has fenced the broker.
//!   A replica that lost its unsynced data and still counts as in sync may become the leader, in Apache Kafka as here.
//! * Clients crash, stop and lose their connections at any time, also during another fault.
//!
//! Each draw is a list of small numbers. Proptest lowers them: fewer faults, simpler kinds, earlier and shorter ones, and the leader of the
//! first partition as target.

use std::fmt::Write as _;
use std::ops::Range;

use proptest::prelude::*;

use super::drawn::DrawnScenario;
use crate::ids::ProcessId;
use crate::protocol::NewTopic;
use crate::scenario::{ChaosKind, Scenario, When, time_text};
use crate::time::{Duration, Instant};

/// The kinds that [`faults_for`] draws, the simplest first.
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
/// More faults than these seldom find more, and each makes the run harder to read.
const FAULTS: usize = 4;
/// The grid of all times: a scenario is easier to read with `1.25s` than with `1.251738s`, and the seed varies the rest.
const TICK: Duration = Duration(50_000);
/// More leaders than these are like the first.
const LEADERS: u32 = 3;

/// A scenario with zero to four faults that proptest draws. They are aimed at what the scenario has: leaders of its partitions, brokers,
/// the controller and clients. All end within the run. If it has services
/// ([`ScenarioBuilder::service`](crate::ScenarioBuilder::service)), they are the clients that are struck.
///
/// The scenario keeps its own faults. What it promises holds under the drawn ones, see [`check_seeds`](super::kept).
///
/// ```
/// use proptest::prelude::*;
/// use tribunal::{Scenario, testing};
///
/// let shop = Scenario::builder("shop")
///     .topic("orders", |topic| topic.replication_factor(3))
///     .producer("till", "orders", |producer| producer.records_per_second(20))
///     .build()?;
/// proptest!(testing::config(20), |(scenario in testing::faults_for(&shop))| {
///     prop_assert!(scenario.faults.len() <= 4);
/// });
/// # Ok::<(), tribunal::ScenarioError>(())
/// ```
pub fn faults_for(scenario: &Scenario) -> impl Strategy<Value = DrawnScenario> + use<> {
    faults_of(scenario, &KINDS)
}

/// The same with faults of some kinds only. A kind for which the scenario has no target is left out.
///
/// ```
/// use proptest::prelude::*;
/// use tribunal::scenario::ChaosKind;
/// use tribunal::{Scenario, testing};
///
/// let shop = Scenario::builder("shop")
///     .topic("orders", |topic| topic)
///     .consumer("packer", |consumer| consumer.group("packers").subscribe(["orders"]))
///     .build()?;
/// let crashes = testing::faults_of(&shop, &[ChaosKind::ClientCrash]);
/// proptest!(testing::config(20), |(scenario in crashes)| {
///     prop_assert!(scenario.faults.iter().all(|fault| fault.text.contains("crash packer")));
/// });
/// # Ok::<(), tribunal::ScenarioError>(())
/// ```
///
/// # Panics
/// If a kind cannot be drawn. Random faults of all kinds come from `[chaos]` in a scenario.
pub fn faults_of(scenario: &Scenario, kinds: &[ChaosKind]) -> impl Strategy<Value = DrawnScenario> + use<> {
    for kind in kinds {
        let drawn = || KINDS.map(ChaosKind::word).join(", ");
        assert!(KINDS.contains(kind), "`{}` cannot be drawn: the kinds are {}", kind.word(), drawn());
    }
    let (scenario, kinds) = (scenario.clone(), kinds.to_vec());
    draws().prop_map(move |draws| with_faults(&scenario, &kinds, &draws))
}

/// A fault before its scenario is known. Each number is reduced to what the scenario has.
#[derive(Clone, Copy, Debug)]
pub(super) struct FaultDraw {
    kind: usize,
    target: usize,
    /// Thousandths of the time in which faults may begin.
    at: u64,
    /// Thousandths of the longest one.
    lasts: u64,
}

pub(super) fn draws() -> impl Strategy<Value = Vec<FaultDraw>> + use<> {
    let draw = (0..KINDS.len(), 0..16_usize, 0..1000_u64, 0..1000_u64);
    let draw = draw.prop_map(|(kind, target, at, lasts)| FaultDraw { kind, target, at, lasts });
    prop::collection::vec(draw, 0..=FAULTS)
}

/// The scenario with the faults of a draw. Those for which it has no target or no time are left out.
pub(super) fn with_faults(scenario: &Scenario, kinds: &[ChaosKind], draws: &[FaultDraw]) -> DrawnScenario {
    let targets = Targets::of(scenario);
    let kinds: Vec<_> = kinds.iter().filter(|kind| !targets.of_kind(**kind).is_empty()).copied().collect();
    let mut times = Times::of(scenario);
    let mut faults: Vec<(Duration, String)> = Vec::new();
    for draw in draws {
        let Some(kind) = kinds.get(draw.kind % kinds.len().max(1)).copied() else { continue };
        let targets = targets.of_kind(kind);
        let Some([target, other]) = targets.get(draw.target % targets.len().max(1)) else { continue };
        let Some(time) = times.take(draw, kind) else { continue };
        faults.push((time.start, table(kind, target, other, &time)));
    }
    faults.sort();
    let tables: Vec<String> = faults.into_iter().map(|(_, table)| table).collect();
    // Names and times are those of the scenario, so this can only be a mistake of this file.
    DrawnScenario::with_tables(scenario, &tables.join("\n")).unwrap_or_else(|mistake| panic!("a drawn fault is wrong: {mistake}"))
}

/// The table of one fault.
fn table(kind: ChaosKind, target: &str, other: &str, time: &Range<Duration>) -> String {
    let lasts = Duration(time.end.0 - time.start.0);
    let link = format!("from = \"{target}\", to = \"{other}\"");
    let (action, end) = match kind {
        ChaosKind::Crash | ChaosKind::ClientCrash => (format!("crash = \"{target}\""), "restart-after"),
        ChaosKind::Power => (format!("power-off = \"{target}\""), "restart-after"),
        ChaosKind::ShutDown | ChaosKind::ClientClose => (format!("shutdown = \"{target}\""), "restart-after"),
        ChaosKind::Pause | ChaosKind::ClientPause => (format!("pause = \"{target}\""), "resume-after"),
        ChaosKind::Flap => (format!("cut = [\"{target}\", \"{other}\"]\nflap-every = \"100ms\""), "heal-after"),
        ChaosKind::Loss => (format!("loss = {{ {link}, percent = 20 }}"), "heal-after"),
        ChaosKind::Delay => (format!("delay = {{ {link}, by = \"100ms\" }}"), "heal-after"),
        ChaosKind::Jitter => (format!("delay = {{ {link}, by = \"1ms\", up-to = \"200ms\" }}"), "heal-after"),
        ChaosKind::Stalls => (format!("disk = {{ of = \"{target}\", fault = \"stalls\", stall = \"300ms\" }}"), "heal-after"),
        // A jump has no end: how far it goes is what lasts longer.
        ChaosKind::ClockJump => (format!("clock-jump = {{ process = \"{target}\", by = \"{}\" }}", time_text(lasts)), ""),
        _ => (format!("cut = [\"{target}\", \"{other}\"]"), "heal-after"),
    };
    let mut table = format!("[[faults]]\nat = \"{}\"\n{action}\n", time_text(time.start));
    if !end.is_empty() {
        writeln!(table, "{end} = \"{}\"", time_text(lasts)).expect("a String takes every text");
    }
    table
}

/// Whom faults can strike, the simplest first. The second name is the other end of a link, or empty.
struct Targets {
    servers: Vec<[String; 2]>,
    /// Brokers whose power may fail without a loss that no one promised to prevent.
    powered: Vec<[String; 2]>,
    brokers: Vec<[String; 2]>,
    links: Vec<[String; 2]>,
    clients: Vec<[String; 2]>,
    /// Clients that can be closed in order.
    closable: Vec<[String; 2]>,
}

impl Targets {
    fn of(scenario: &Scenario) -> Self {
        let alone = |names: Vec<String>| names.into_iter().map(|name| [name, String::new()]).collect::<Vec<_>>();
        let leaders =
            scenario.topics.iter().flat_map(|topic| (0..topic.partitions).map(move |index| format!("{}-{index}", topic.name)));
        let partitions: Vec<String> = leaders.take(LEADERS as usize).collect();
        let mut brokers: Vec<String> = partitions.iter().map(|partition| format!("leader({partition})")).collect();
        brokers.extend((1..=scenario.cluster.brokers).map(|number| format!("b{number}")));
        let servers = brokers.iter().cloned().chain(["controller".to_owned()]).collect();

        // Beside services all other clients are there to give them work. A producer that crashes may leave its last batch on the way, which
        // is stored behind those of its next start: nothing that a test of the service should have to allow.
        let consumers = scenario.consumers.iter().map(|consumer| consumer.setup.process);
        let producers = scenario.producers.iter().map(|producer| producer.setup.process);
        let services = scenario.services.iter().map(|service| service.setup.process);
        let is_tested = |_: &ProcessId| scenario.services.is_empty();
        let closable: Vec<_> = services.chain(consumers.filter(is_tested)).collect();
        let names = scenario.processes();
        let name = |process| names.iter().find(|(known, _)| *known == process).map(|(_, name)| name.clone());
        let closable: Vec<String> = closable.into_iter().filter_map(name).collect();
        let clients: Vec<String> = closable.iter().cloned().chain(producers.filter(is_tested).filter_map(name)).collect();

        let replicated = scenario
            .topics
            .iter()
            .filter(|topic| topic.assignment.first().map_or(topic.replication_factor > 1, |one| one.len() > 1));
        let replicas =
            replicated.take(1).map(|topic| [format!("leader({}-0)", topic.name), format!("followers({}-0)", topic.name)]);
        let reached = partitions.first().map_or_else(|| "b1".to_owned(), |partition| format!("leader({partition})"));
        let links = replicas.chain(clients.iter().map(|client| [client.clone(), reached.clone()]));
        let keeps_two = !scenario.topics.is_empty() && scenario.topics.iter().all(|topic| min_insync_replicas(scenario, topic) > 1);
        Self {
            links: links.collect(),
            powered: if keeps_two { alone(brokers.clone()) } else { Vec::new() },
            brokers: alone(brokers),
            servers: alone(servers),
            clients: alone(clients),
            closable: alone(closable),
        }
    }

    fn of_kind(&self, kind: ChaosKind) -> &[[String; 2]] {
        match kind {
            ChaosKind::Crash | ChaosKind::ShutDown | ChaosKind::Pause | ChaosKind::ClockJump => &self.servers,
            ChaosKind::Power => &self.powered,
            ChaosKind::Stalls => &self.brokers,
            ChaosKind::ClientCrash | ChaosKind::ClientPause => &self.clients,
            ChaosKind::ClientClose => &self.closable,
            _ => &self.links,
        }
    }
}

/// The setting of the topic, or else of the cluster.
fn min_insync_replicas(scenario: &Scenario, topic: &NewTopic) -> i64 {
    let mut config = scenario.cluster.topic_defaults.clone();
    for (key, value) in &topic.config {
        config.set(key, value).expect("the reader has checked the configuration");
    }
    i64::from(config.min_insync_replicas)
}

/// When faults can strike.
struct Times {
    /// After the topics are there.
    from: Duration,
    /// Before the end of the run: a fault has to end within it.
    until: Duration,
    /// How long a broker that is silent counts as alive. After a fault the cluster needs about as long to recover.
    session: Duration,
    /// Faults of servers and links, each with the recovery after it.
    busy: Vec<Range<Duration>>,
}

impl Times {
    fn of(scenario: &Scenario) -> Self {
        let session = scenario.cluster.config.broker_session_timeout;
        let own = scenario.faults.iter().filter_map(|fault| match fault.when {
            When::At(at) => Some((at.since(Instant::ZERO), fault.lasts.unwrap_or_default())),
            When::After(..) => None,
        });
        Self {
            from: Duration(scenario.duration.0 / 10).min(Duration::from_secs(1)),
            until: Duration(scenario.duration.0.saturating_sub(1)),
            session,
            busy: own.map(|(at, lasts)| at..at.plus(lasts).plus(session)).collect(),
        }
    }

    /// Begin and end of a fault. `None`: the run is too short for it.
    fn take(&mut self, draw: &FaultDraw, kind: ChaosKind) -> Option<Range<Duration>> {
        let span = self.until.0.checked_sub(self.from.0)?;
        let on_grid = |time: u64| Duration(time / TICK.0 * TICK.0);
        let mut start = on_grid(self.from.0 + span * draw.at / 1000);
        let mut lasts = on_grid(span / 3 * draw.lasts / 1000).max(Duration(2 * TICK.0));
        if kind == ChaosKind::Power {
            // Half of it more, since the controller looks for silent brokers from time to time.
            lasts = lasts.max(on_grid(self.session.0 * 3 / 2));
        }
        let is_of_client = matches!(kind, ChaosKind::ClientCrash | ChaosKind::ClientPause | ChaosKind::ClientClose);
        if !is_of_client {
            self.busy.sort_by_key(|busy| busy.start);
            for busy in &self.busy {
                let is_before = start.plus(lasts).plus(self.session) <= busy.start;
                if !is_before && start < busy.end {
                    start = on_grid(busy.end.0 + TICK.0 - 1);
                }
            }
        }
        let end = start.plus(lasts);
        if end > self.until {
            return None;
        }
        if !is_of_client {
            self.busy.push(start..end.plus(self.session));
        }
        Some(start..end)
    }
}
