//! A parsed scenario, with all defaults filled in.

use crate::fault::Fault;
use std::collections::BTreeSet;

use crate::model::faults::Chaos;
use crate::model::geography::Geography;
use crate::model::guide_model::GuideStepSpec;
use crate::model::releases::MixedReleases;
use crate::model::security_model::{Security, TokenSpec};
use crate::model::strategy::SearchStrategy;
use crate::origin::Origin;
use tribunal_kafka::client::admin::AdminSetup;
use tribunal_kafka::client::assignor::{Assign, assign};
use tribunal_kafka::client::consumer::ConsumerSetup;
use tribunal_kafka::client::producer::ProducerSetup;
use tribunal_kafka::client::service::ServiceSetup;
use tribunal_kafka::replica::Rules;
use tribunal_model::choice::{Distribution, Pin, Randomness};
use tribunal_model::config::{BrokerConfig, Profile, Release, TopicConfig, Variants};
use tribunal_model::context::{Command, ConsumedOffsets, NewRecord};
use tribunal_model::event::TransactionCall;
use tribunal_model::expect::{Harm, RequiredGuarantee};
use tribunal_model::ids::ProcessId;
use tribunal_model::internal::Repairs;
use tribunal_model::protocol::NewTopic;
use tribunal_model::sorted::StableSort;
use tribunal_model::time::{Duration, Instant};

/// The complete description of a run. A test can replace its seed.
///
/// A run uses the fields, and a trace stores `text` and `settings`. Methods such as
/// [`Scenario::with_settings`] and [`Scenario::with_fault`] keep the two consistent, so prefer them
/// to editing a field. An edited field affects the run and survives those methods unless they
/// change the same field, but a trace does not record it. See [`Scenario::matches_text`].
///
/// Later releases can add fields.
#[derive(Clone, Debug, PartialEq)]
pub struct Scenario {
    /// The name that identifies the scenario on the command line.
    pub name: String,
    pub kind: ScenarioKind,
    /// A description of what happens, in one or two sentences.
    pub story: String,
    /// The configuration or Kafka version that prevents the failure shown in this scenario.
    pub fixed_by: String,
    /// References such as KIPs, issues and papers.
    pub sources: Vec<String>,
    /// The seed to use if no other seed is given.
    pub seed: u64,
    /// The simulated duration of a run.
    pub duration: Duration,
    /// The set of default configuration values.
    pub profile: Profile,
    /// Whether the simulator makes random choices or always uses harmless default values. Pinned
    /// choices are unaffected.
    pub luck: Randomness,
    /// The time within which the cluster must converge after the last fault.
    pub heal_time: Duration,
    /// Whether idle time is simulated instead of skipped (`skip-idle = false`).
    pub simulates_idle_time: bool,
    pub cluster: Cluster,
    /// The switches that select the behavior of older Kafka releases.
    pub variants: Variants,
    /// The known bugs of Kafka that the scenario turns off.
    pub repairs: Repairs,
    /// The servers that run a different Kafka release than the cluster.
    pub releases: MixedReleases,
    /// The Kafka functions that have been replaced with custom implementations. A scenario file
    /// cannot set this field.
    pub functions: Functions,
    pub network: NetworkSpec,
    /// The regions and the link to another cluster.
    pub geography: Geography,
    pub disk: DiskSpec,
    /// The topics that are created at the start of the run.
    pub topics: Vec<NewTopic>,
    /// The client that creates the topics and sends the `[[admin]]` commands.
    pub admin: AdminSetup,
    /// The `[[admin]]` commands with their scheduled times.
    pub admin_commands: Vec<(Instant, Command)>,
    /// The producers, in file order.
    pub producers: Vec<ProducerSpec>,
    /// The IDs of the `[[producers]]` tables that set `count`.
    pub counted_producers: BTreeSet<String>,
    /// The consumers, in file order.
    pub consumers: Vec<ConsumerSpec>,
    /// The user's custom programs, in file order.
    pub services: Vec<ServiceSpec>,
    /// The users, permissions and certificates.
    pub security: Security,
    /// The users who authenticate with tokens.
    pub tokens: Vec<TokenSpec>,
    /// The clocks that are skewed or drifting from the start of the run.
    pub clocks: Vec<ClockSpec>,
    /// The scripted faults, in file order.
    pub faults: Vec<Fault>,
    /// The random faults.
    pub chaos: Option<Chaos>,
    /// Whether a disk that holds a topic's only replica is protected from random faults (`protect`
    /// in `[chaos]`).
    pub spares_single_copies: bool,
    /// Whether each seed omits some kinds of random faults and some clients (`swarm` in `[chaos]`).
    pub is_swarm: bool,
    /// The other search options of `[chaos]`.
    pub strategy: SearchStrategy,
    /// The random choices that have a fixed outcome.
    pub pins: Vec<Pin>,
    /// The settings whose values are chosen randomly for each seed. The list is in file order.
    pub vary: Vec<Vary>,
    /// The guarantees in `require`.
    pub required: Vec<RequiredGuarantee>,
    /// The harms that the top-level key `allow` accepts, whichever expectation applies.
    pub allowed: Vec<Harm>,
    /// The expected result when no settings are overridden.
    pub expect: Expectation,
    /// The scenario's `[[rules]]` entries, each of which defines alternative settings and their
    /// expected result.
    pub rules: Vec<RuleBlock>,
    /// The `[[guide]]` entries, in file order.
    pub guide: Vec<GuideStepSpec>,
    /// The Kafka configuration keys that the scenario sets but that have no effect in the
    /// simulator.
    pub no_effect: Vec<String>,
    /// The reason why Kafka would reject the settings, if `invalid-settings` accepts them.
    pub invalid_setting: Option<String>,
    /// The warnings from the parser.
    pub notes: Vec<String>,
    /// The text from which the fields were read. Editing the text does not change the fields.
    pub text: String,
    /// The name of the scenario's file.
    pub file: String,
    /// The settings from `--set` or from a `[[rules]]` entry, which override the source text.
    pub settings: Vec<(String, String)>,
    pub origin: Origin,
}

impl Scenario {
    /// Returns the ID of a producer's table, if that table defines its producers with `count`.
    #[must_use]
    pub fn producer_table<'a>(&self, producer: &'a str) -> Option<&'a str> {
        let (table, _) = producer.rsplit_once('-')?;
        self.counted_producers.contains(table).then_some(table)
    }
}

/// A setting whose value depends on the run's seed. An entry without values stands for all
/// `settings` tables of `[[vary]]`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Vary {
    /// The name of the setting in the syntax of `--set`, such as `producer.p1.acks`.
    pub setting: String,
    pub values: Vec<String>,
}

/// The Kafka functions that an experiment, such as a `tribunal learn` exercise, can replace with
/// custom implementations.
#[derive(Clone, Copy, Debug)]
pub struct Functions {
    #[doc(hidden)]
    pub replicas: Rules,
    #[doc(hidden)]
    pub assign: Assign,
}

impl Default for Functions {
    fn default() -> Self {
        Self { replicas: Rules::default(), assign }
    }
}

/// Function pointers are ignored when scenarios are compared, because the same function can have
/// two different addresses.
impl PartialEq for Functions {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

/// The purpose of a scenario.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ScenarioKind {
    /// A demonstration scenario, intended for viewing rather than testing.
    Story,
    /// A scenario that fails with Kafka's old behavior and passes with the newer behavior.
    Rule,
    /// A scenario that fails with one configuration and passes with another.
    Config,
    /// A scenario that demonstrates data loss in a situation that Kafka's guarantees do not cover.
    Boundary,
    /// A scenario whose behavior looks like a failure but must not violate any check.
    FalseAlarm,
    /// A scenario that measures how different settings affect one of the run's counters.
    Measure,
    /// Injects random faults and requires every check to pass.
    Chaos,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Cluster {
    /// The number of brokers, including spare brokers. [`Cluster::broker_ids`] returns their IDs.
    pub brokers: u16,
    /// The initial number of voters in the metadata quorum. The voters are k1, k2 and so on, or the
    /// first brokers if `is_combined` is set.
    pub voters: u16,
    /// The number of additional controllers that are not voters initially.
    pub standbys: u16,
    /// Whether the voters are also brokers (`process.roles=broker,controller`).
    pub is_combined: bool,
    /// The rack of each broker, or an empty list if there are no racks.
    pub racks: Vec<String>,
    /// The rack of each controller, or an empty list if there are no racks.
    pub controller_racks: Vec<String>,
    /// The Kafka release whose behavior and defaults apply, or `None` for the latest release.
    pub release: Option<Release>,
    /// The servers that have individual settings, and the spare brokers. Unless the broker IDs are
    /// 1, 2 and so on, every broker has an entry.
    pub servers: Vec<ServerSpec>,
    /// The configuration of every server that has no individual settings.
    pub config: BrokerConfig,
    /// The topic defaults, which come from the brokers' `log.` keys.
    pub topic_defaults: TopicConfig,
}

/// The settings for an individual server.
#[derive(Clone, Debug, PartialEq)]
pub struct ServerSpec {
    pub process: ProcessId,
    /// The time at which the server first starts.
    pub start: Instant,
    /// The server's complete configuration, including the keys that it does not override.
    pub config: BrokerConfig,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NetworkSpec {
    /// The latency of a message in microseconds.
    pub latency: Distribution,
    /// The latency overrides between two racks or within one rack. Each override applies in both
    /// directions.
    pub between: Vec<(String, String, Distribution)>,
}

/// The latency of disk operations in microseconds. Reads and appends use the page cache, and a sync
/// writes to the device.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DiskSpec {
    /// The latency of an append, truncate, rename or delete operation.
    pub write: Distribution,
    pub read: Distribution,
    pub sync: Distribution,
}

#[derive(Clone, Debug, PartialEq)]
pub struct ProducerSpec {
    #[doc(hidden)]
    pub setup: ProducerSetup,
    pub start: Instant,
    /// The individual records to send, with their scheduled times.
    #[doc(hidden)]
    pub sends: Vec<(Instant, NewRecord)>,
    /// The calls to the transaction API, with their scheduled times.
    #[doc(hidden)]
    pub calls: Vec<(Instant, TransactionCall, Option<Box<ConsumedOffsets>>)>,
    pub load: Option<Load>,
}

impl ProducerSpec {
    /// Returns the commands of the producer's application in chronological order.
    #[must_use]
    #[doc(hidden)]
    pub fn commands(&self) -> Vec<(Instant, Command)> {
        // Commands with the same time are ordered so that a transaction begins, sends its records
        // and then ends.
        let rank = |call| {
            if matches!(call, TransactionCall::Init | TransactionCall::Begin) { 0 } else { 2 }
        };
        let sends = self.sends.iter().map(|(at, record)| (*at, 1, Command::Send(record.clone())));
        let calls = self.calls.iter().map(|(at, call, offsets)| {
            (*at, rank(*call), Command::Transact(*call, offsets.clone()))
        });
        let mut commands: Vec<_> = sends.chain(calls).collect();
        if !self.calls.is_empty() {
            commands.stable_sort_by_key(|(at, rank, _)| (*at, *rank));
        }
        commands.into_iter().map(|(at, _, command)| (at, command)).collect()
    }
}

/// A stream of generated records with unique values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Load {
    /// The time at which the workload starts (inclusive).
    pub from: Instant,
    /// The time at which the workload ends (exclusive).
    pub until: Instant,
    /// The average number of records per second, rounded down. Rates below one record per second
    /// are stored as 0.
    pub rate: u32,
    /// The average number of records per million seconds.
    pub rate_ppm: u64,
    /// The number of distinct keys, or 0 for records without keys.
    pub keys: u32,
    /// The minimum size of a value in bytes.
    pub value_bytes: u32,
    /// The number of tombstones per thousand records.
    pub tombstones: u32,
    /// The minimum and maximum difference between a record's CreateTime and its send time, in
    /// microseconds. If `None`, the producer's clock supplies the timestamp.
    pub timestamps: Option<(i64, i64)>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct ConsumerSpec {
    #[doc(hidden)]
    pub setup: ConsumerSetup,
    pub start: Instant,
    /// The calls that the application makes, with their scheduled times.
    #[doc(hidden)]
    pub commands: Vec<(Instant, Command)>,
    /// The ID of the `[[consumers]]` table, if the table uses `count` to define several consumers.
    pub crew: Option<String>,
    pub promise: ProcessingGuarantee,
    /// Whether the user has chosen a start with `from`, or a reset policy other than `earliest`.
    pub states_start: bool,
}

/// A custom program that a test runs in the simulation.
#[derive(Clone, Debug, PartialEq)]
pub struct ServiceSpec {
    #[doc(hidden)]
    pub setup: ServiceSetup,
    pub start: Instant,
}

/// The processing guarantee of a consumer's application. A guarantee applies to a group only if
/// every member provides it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProcessingGuarantee {
    /// Each record is processed at least once.
    AtLeastOnce,
    /// No record is processed more than once.
    AtMostOnce,
    /// Processing each input record produces exactly one committed result.
    ExactlyOnce,
    None,
}

/// The initial skew and drift of a process's clocks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClockSpec {
    pub process: ProcessId,
    /// The amount by which the wall clock is ahead, in microseconds.
    pub offset_us: i64,
    /// The drift of both clocks in parts per million. A positive value makes the clocks run fast.
    pub drift_ppm: i32,
}

/// The expected result of a run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Expectation {
    /// The checks that the run is expected to violate.
    pub violated: Vec<String>,
    /// The checks that are allowed to be violated.
    pub may_violate: Vec<String>,
    /// The checks that must pass, even if a check is only advisory or the configuration does not
    /// guarantee the checked property.
    pub holds: Vec<String>,
    pub counts: Vec<CountSpec>,
    /// The kinds of problems that do not fail the run.
    pub allow: Vec<Harm>,
    /// Whether the file states this expectation. The value is false only if the file has no
    /// `[expect]` table.
    pub is_stated: bool,
}

/// The expected value of a counter.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CountSpec {
    /// The name of a field of [`Counts`](tribunal_model::expect::Counts), with `-` for `_`.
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

/// An alternative version of a scenario (an entry of `[[rules]]`), with different settings and its
/// own expected result.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RuleBlock {
    pub name: String,
    /// The alternative's settings, in the syntax of `--set`.
    pub set: Vec<(String, String)>,
    pub expect: Expectation,
}

impl Scenario {
    /// Returns whether two scenarios produce the same runs and have the same expected results. The
    /// descriptions, guides and formatting of the scenarios may differ.
    #[must_use]
    pub fn behaves_like(&self, other: &Self) -> bool {
        let without_text = |scenario: &Self| {
            let mut scenario = scenario.clone();
            (scenario.story, scenario.fixed_by, scenario.sources, scenario.guide) =
                Default::default();
            (scenario.text, scenario.file, scenario.notes) = Default::default();
            scenario.faults.iter_mut().for_each(|fault| fault.line = 0);
            scenario.rules.iter_mut().for_each(|rule| rule.name.clear());
            scenario
        };
        without_text(self) == without_text(other)
    }
}
