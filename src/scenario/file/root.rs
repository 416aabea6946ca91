//! The top-level keys of a scenario file.

use indexmap::IndexMap;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::clients::{ConsumerEntry, ProducerEntry, ServiceEntry};
use super::cluster::{
    AdminEntry, CertificateEntry, ClockEntry, ClusterTable, DiskTable, LineTable, NetworkTable,
    RegionEntry, ServerEntry, TopicEntry, UserEntry,
};
use super::faults::{ChaosTable, ChoiceEntry, FaultEntry};
use super::lesson::{GuideEntry, LessonTable};
use super::outcomes::{AuditTable, ExpectTable, RuleEntry, VaryEntry};
use super::values::{Seed, Time};
use super::words::InvalidSettings;
use super::words::Word;
use crate::migration::LAST_EDITION;
use crate::model::types::ScenarioKind;
use tribunal_model::choice::Randomness;
use tribunal_model::config::Profile;
use tribunal_model::expect::Harm;

/// A Tribunal scenario, which describes a cluster, its clients, the faults to inject and the
/// expected result.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct ScenarioFile {
    /// The scenario's name, as passed to `tribunal run`.
    pub name: String,
    /// For a file of an earlier release only. With 1 or 2, the keys that the file omits have the
    /// defaults of that edition. 3 has no effect.
    #[schemars(range(min = 1, max = LAST_EDITION))]
    pub edition: Option<u32>,
    /// The simulator revision that saved the file. The keys that the file omits have the defaults
    /// of that revision.
    #[schemars(range(min = 1, max = u32::MAX))]
    pub revision: Option<u32>,
    /// The purpose of the scenario. Default: `story`.
    pub kind: Option<Word<ScenarioKind>>,
    /// A description of what happens, in one or two sentences.
    pub story: Option<String>,
    /// The configuration or Kafka version that prevents the failure.
    pub fixed_by: Option<String>,
    /// References such as KIPs, issues and papers.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sources: Vec<String>,
    /// The seed to use if `--seed` is not given. Default: 1.
    pub seed: Option<Seed>,
    /// The simulated duration of a run.
    pub duration: Time,
    /// The guarantees that must hold whatever the configuration allows, such as "order-per-key" or
    /// "retained,period=7d,topic=orders".
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub require: Vec<String>,
    /// The harms that do not fail any run of the scenario, such as "lost". The key `allow` in
    /// `[expect]` or in an alternative applies only there.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub allow: Vec<Word<Harm>>,
    /// The set of default configuration values. The `fast` profile divides timeouts and intervals
    /// by ten and uses tiny log segments. The `kafka` profile uses Kafka's defaults. Default:
    /// `kafka`.
    pub profile: Option<Word<Profile>>,
    /// What happens if the settings are outside Kafka's bounds. Default: `reject`.
    pub invalid_settings: Option<Word<InvalidSettings>>,
    /// The source of random choices. With `seeded`, the outcomes are derived from the seed. With
    /// `none`, every choice that is not fixed in `[[choices]]` has its default outcome, which
    /// causes no fault. Default: `seeded`.
    pub randomness: Option<Word<Randomness>>,
    /// The time within which the cluster must converge after the last fault. Default: 15s in the
    /// `fast` profile, 150s in `kafka`.
    pub heal_time: Option<Time>,
    /// Whether to skip the periods in which the cluster is idle. Default: true.
    pub skip_idle: Option<bool>,
    /// The brokers and controllers.
    pub cluster: ClusterTable,
    /// The settings for individual servers.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub servers: Vec<ServerEntry>,
    /// Switches that select the behavior of older Kafka releases, or repair a failure.
    #[serde(default, skip_serializing_if = "IndexMap::is_empty")]
    #[schemars(schema_with = "super::schema::variants")]
    pub variants: IndexMap<String, String>,
    /// The network latency.
    pub network: Option<NetworkTable>,
    /// The locations of the servers and clients, and the latencies between them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub regions: Vec<RegionEntry>,
    /// The link to another cluster.
    pub line: Option<LineTable>,
    /// The facts that `tribunal import` passes on to `tribunal audit`.
    pub audit: Option<AuditTable>,
    /// The latency of disk operations.
    pub disk: Option<DiskTable>,
    /// The topics that are created at the start of the run.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub topics: Vec<TopicEntry>,
    /// The users and their permissions.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub users: Vec<UserEntry>,
    /// The validity periods of certificates.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub certificates: Vec<CertificateEntry>,
    /// The producers and the records that they send.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub producers: Vec<ProducerEntry>,
    /// The consumers and their applications.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub consumers: Vec<ConsumerEntry>,
    /// Custom programs that run in the simulation.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub services: Vec<ServiceEntry>,
    /// The admin commands that an operator runs.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub admin: Vec<AdminEntry>,
    /// The clocks that are skewed or drifting from the start of the run.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub clocks: Vec<ClockEntry>,
    /// Scripted faults.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub faults: Vec<FaultEntry>,
    /// Random faults.
    pub chaos: Option<ChaosTable>,
    /// Random choices with a fixed outcome.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub choices: Vec<ChoiceEntry>,
    /// Settings whose values are chosen randomly for each seed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub vary: Vec<VaryEntry>,
    /// The expected result when the scenario runs without any setting overrides.
    pub expect: Option<ExpectTable>,
    /// Alternative versions of the scenario, each with different settings and its own expected
    /// result.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub rules: Vec<RuleEntry>,
    /// The title of a lesson and what the Flow view shows.
    pub lesson: Option<LessonTable>,
    /// The points at which the lesson's guide pauses the run to show an explanation or a question.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub guide: Vec<GuideEntry>,
}
