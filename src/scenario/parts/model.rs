//! A scenario as a value, with all defaults filled in.

use crate::choice::{Luck, Odds, Pin};
use crate::client::admin::AdminSetup;
use crate::client::assignor::{Assign, assign};
use crate::client::consumer::ConsumerSetup;
use crate::client::producer::ProducerSetup;
use crate::client::service::ServiceSetup;
use crate::config::{BrokerConfig, Profile, Release, TopicConfig, Variants};
use crate::context::{Command, ConsumedOffsets, NewRecord};
use crate::event::TransactionCall;
use crate::ids::ProcessId;
use crate::protocol::NewTopic;
use crate::replica::Rules;
use crate::scenario::parts::fault_model::{Chaos, FaultSpec};
use crate::scenario::parts::geography::Geography;
use crate::scenario::parts::guide_model::MomentSpec;
use crate::scenario::parts::security_model::Security;
use crate::time::{Duration, Instant};

/// All that a run needs, except for its seed.
#[derive(Clone, Debug, PartialEq)]
pub struct Scenario {
    /// The name for the command line.
    pub name: String,
    pub kind: ScenarioKind,
    /// One or two sentences about what happens.
    pub story: String,
    /// The configuration or the version that prevents it.
    pub fixed_by: String,
    /// References: KIPs, issues, papers.
    pub sources: Vec<String>,
    /// The seed of a run for which no other is given.
    pub seed: u64,
    /// The simulated time of a run.
    pub duration: Duration,
    /// Which defaults its producers have: since edition 2 they are idempotent, as Kafka's.
    pub edition: u32,
    /// The set of defaults.
    pub profile: Profile,
    /// Whether choices that are not pinned are drawn or have their quiet answer.
    pub luck: Luck,
    /// The time without faults in which the cluster must converge.
    pub heal_time: Duration,
    pub cluster: Cluster,
    /// The rules of older releases that are in force.
    pub variants: Variants,
    /// The functions that an experiment has replaced. No file can do that.
    pub functions: Functions,
    pub network: NetworkSpec,
    /// Its regions, and the line to another cluster.
    pub geography: Geography,
    pub disk: DiskSpec,
    /// The topics that are created at the start.
    pub topics: Vec<NewTopic>,
    /// The client that creates the topics and sends the commands of `[[admin]]`.
    pub admin: AdminSetup,
    /// The commands of `[[admin]]` with their times.
    pub admin_commands: Vec<(Instant, Command)>,
    /// The producers, in file order.
    pub producers: Vec<ProducerSpec>,
    /// The consumers, in file order.
    pub consumers: Vec<ConsumerSpec>,
    /// Programs of the user's, in file order.
    pub services: Vec<ServiceSpec>,
    /// Users, rights and certificates.
    pub security: Security,
    /// Clocks that are wrong from the start.
    pub clocks: Vec<ClockSpec>,
    /// The scripted faults, in file order.
    pub faults: Vec<FaultSpec>,
    /// The random faults.
    pub chaos: Option<Chaos>,
    /// Whether random faults leave a disk that has the only copy of a topic with one replica (`spare` in `[chaos]`).
    pub spares_single_copies: bool,
    /// Whether each seed leaves out some kinds of random faults and some clients (`swarm` in `[chaos]`).
    pub is_swarm: bool,
    /// Pinned choices.
    pub pins: Vec<Pin>,
    /// The settings that are drawn for each seed, in file order.
    pub vary: Vec<Vary>,
    /// The expected result without settings.
    pub expect: Expectation,
    /// The expected results with other settings.
    pub rules: Vec<RuleBlock>,
    /// The moments of its guided story, in file order.
    pub guide: Vec<MomentSpec>,
    /// Keys of Kafka that have no effect in this simulation.
    pub no_effect: Vec<String>,
    /// Warnings of the reader.
    pub notes: Vec<String>,
    /// The text that it was read from.
    pub text: String,
    /// The name of the file that it was read from.
    pub file: String,
    /// The settings that override the text (`--set` or a rule block).
    pub settings: Vec<(String, String)>,
}

/// A setting that each run draws from its seed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Vary {
    /// In the form of `--set`: `producer.p1.acks`.
    pub setting: String,
    pub values: Vec<String>,
}

/// Functions of Kafka that an experiment can replace with its own, such as an exercise of `tribunal learn`.
#[derive(Clone, Copy, Debug)]
pub struct Functions {
    pub replicas: Rules,
    pub assign: Assign,
}

impl Default for Functions {
    fn default() -> Self {
        Self { replicas: Rules::default(), assign }
    }
}

/// Functions have no reliable identity: the same one may have two addresses. So scenarios are compared without them.
impl PartialEq for Functions {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

/// The purpose of a scenario.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ScenarioKind {
    /// Something to watch.
    Story,
    /// An old rule of Kafka fails, and the new one holds.
    Rule,
    /// One configuration fails, and another one holds.
    Config,
    /// Data is lost, and Kafka has not promised otherwise.
    Boundary,
    /// It looks like a failure, but no check may be violated.
    FalseAlarm,
    /// Settings change a count.
    Measure,
    /// Random faults under which every check must hold.
    Chaos,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Cluster {
    /// The number of brokers: b1, b2, …
    pub brokers: u16,
    /// The number of voters in the metadata quorum at the start: k1, …, or the first brokers with `is_combined`.
    pub voters: u16,
    /// The number of further controllers, which do not vote at the start.
    pub standbys: u16,
    /// The voters are brokers as well (`process.roles=broker,controller`).
    pub is_combined: bool,
    /// The rack of each broker, or empty.
    pub racks: Vec<String>,
    /// The rack of each controller, or empty.
    pub controller_racks: Vec<String>,
    /// The release whose rules and defaults are in force; `None`: the newest.
    pub release: Option<Release>,
    /// The servers with settings of their own.
    pub servers: Vec<ServerSpec>,
    /// The configuration of all other servers.
    pub config: BrokerConfig,
    /// The defaults of topics (the `log.` keys of brokers).
    pub topic_defaults: TopicConfig,
}

/// A server with settings of its own.
#[derive(Clone, Debug, PartialEq)]
pub struct ServerSpec {
    pub process: ProcessId,
    /// When it first starts.
    pub start: Instant,
    /// The whole configuration, not only the keys that differ.
    pub config: BrokerConfig,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NetworkSpec {
    /// In µs.
    pub latency: Odds,
    /// Other latencies between two racks, in both directions, or within one.
    pub between: Vec<(String, String, Odds)>,
}

/// The latency of disk calls in µs. Reads and appends use the page cache; a sync writes to the device.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DiskSpec {
    /// An append, truncate, rename or delete.
    pub write: Odds,
    pub read: Odds,
    pub sync: Odds,
}

#[derive(Clone, Debug, PartialEq)]
pub struct ProducerSpec {
    pub setup: ProducerSetup,
    pub start: Instant,
    /// Single records with the times at which they are sent.
    pub sends: Vec<(Instant, NewRecord)>,
    /// Calls about transactions, with their times.
    pub calls: Vec<(Instant, TransactionCall, Option<Box<ConsumedOffsets>>)>,
    pub load: Option<Load>,
}

impl ProducerSpec {
    /// The commands of its application, in the order of their times.
    #[must_use]
    pub fn commands(&self) -> Vec<(Instant, Command)> {
        // Of the same time, a transaction begins before its records and ends after them.
        let rank = |call| if matches!(call, TransactionCall::Init | TransactionCall::Begin) { 0 } else { 2 };
        let sends = self.sends.iter().map(|(at, record)| (*at, 1, Command::Send(record.clone())));
        let calls = self.calls.iter().map(|(at, call, offsets)| (*at, rank(*call), Command::Transact(*call, offsets.clone())));
        let mut all: Vec<_> = sends.chain(calls).collect();
        if !self.calls.is_empty() {
            all.sort_by_key(|(at, rank, _)| (*at, *rank));
        }
        all.into_iter().map(|(at, _, command)| (at, command)).collect()
    }
}

/// Generated records with unique values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Load {
    /// Inclusive.
    pub from: Instant,
    /// Exclusive.
    pub until: Instant,
    /// Records per second on average; 0 for rates below one.
    pub rate: u32,
    /// Records per million seconds on average.
    pub rate_ppm: u64,
    /// The number of different keys; 0: records without keys.
    pub keys: u32,
    /// The smallest size of a value.
    pub value_bytes: u32,
    /// Tombstones per thousand records.
    pub tombstones: u32,
    /// The range of the difference between CreateTime and the time of sending, in µs; `None`: the producer's clock decides.
    pub timestamps: Option<(i64, i64)>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct ConsumerSpec {
    pub setup: ConsumerSetup,
    pub start: Instant,
    /// The calls of its application with their times.
    pub commands: Vec<(Instant, Command)>,
    /// The id of its table, if that has a `count`.
    pub crew: Option<String>,
    pub promise: Promise,
}

/// A program of the user's, which a test runs in the world.
#[derive(Clone, Debug, PartialEq)]
pub struct ServiceSpec {
    pub setup: ServiceSetup,
    pub start: Instant,
}

/// What an application promises about the records of its group. It holds if all members of the group promise it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Promise {
    /// Each record is processed at least once.
    AtLeastOnce,
    /// No record is processed more than once.
    AtMostOnce,
    /// Each record has exactly one committed result.
    ExactlyOnce,
    None,
}

/// The clocks of a process at the start.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClockSpec {
    pub process: ProcessId,
    /// How far the wall clock is ahead, in µs.
    pub offset_us: i64,
    /// How much too fast both clocks run, in parts per million.
    pub drift_ppm: i32,
}

/// The expected result of a run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Expectation {
    /// Checks that must be violated.
    pub violated: Vec<String>,
    /// Checks that may be violated.
    pub may_violate: Vec<String>,
    /// Checks that must hold although the settings do not promise them, or although they are advisory.
    pub holds: Vec<String>,
    pub counts: Vec<CountSpec>,
}

/// A count and the value that it must have.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CountSpec {
    /// The name in [`crate::check::Counts`], with `-` for `_`.
    pub count: String,
    pub comparison: Comparison,
    pub number: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Comparison {
    /// `<`
    Less,
    /// `<=`
    AtMost,
    /// `=`
    Equal,
    /// `!=`
    Unequal,
    /// `>=`
    AtLeast,
    /// `>`
    More,
}

/// The expected result of the same scenario with other settings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RuleBlock {
    pub name: String,
    /// The settings, as for `--set`.
    pub set: Vec<(String, String)>,
    pub expect: Expectation,
}
