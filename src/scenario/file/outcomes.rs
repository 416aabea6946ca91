//! The tables that describe other versions of a run and their results: `[[vary]]`, `[expect]`,
//! `[[rules]]` and `[audit]`.

use indexmap::IndexMap;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::values::{Scalar, Settings};
use super::words::Word;
use tribunal_model::expect::{CheckId, Harm};

/// Settings whose values are chosen randomly for each seed.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct VaryEntry {
    /// The name of the setting, such as `producer.p1.acks`. Use the same names as with --set.
    pub setting: Option<String>,
    /// The values to choose from. The setting is skipped if the chosen value conflicts with the
    /// value chosen for an earlier `[[vary]]` entry.
    pub values: Option<Vec<Scalar>>,
    /// Several settings, each with a list of alternatives, instead of `setting` and `values`. An
    /// alternative is a value, or a table of settings that apply together.
    #[schemars(with = "Option<serde_json::Map<String, serde_json::Value>>")]
    pub settings: Option<IndexMap<String, Alternatives>>,
    /// The prefixes of the names in `settings`, such as `topic.orders`. The values are chosen
    /// separately for each prefix.
    pub r#for: Option<Vec<String>>,
}

/// A node of the tree in `settings`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum Alternatives {
    Value(Scalar),
    OneOf(Vec<Self>),
    AllOf(IndexMap<String, Self>),
}

/// The expected result. Every check that affects the verdict must pass unless it is listed here.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct ExpectTable {
    /// The checks that must be violated.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(extend("items" = { "type": "string", "enum": CheckId::NAMES }))]
    pub violated: Vec<String>,
    /// The checks that are allowed to be violated.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(extend("items" = { "type": "string", "enum": CheckId::NAMES }))]
    pub may_violate: Vec<String>,
    /// The checks that must pass even though the settings do not guarantee them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(extend("items" = { "type": "string", "enum": CheckId::NAMES }))]
    pub holds: Vec<String>,
    /// The expected counts, such as { elections = "<= 2" }.
    #[serde(default, skip_serializing_if = "IndexMap::is_empty")]
    #[schemars(schema_with = "super::schema::counts")]
    pub counts: IndexMap<String, String>,
    /// The kinds of problems that do not fail the run.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub allow: Vec<Word<Harm>>,
    /// The checks that a Rust test defines. A run without these checks has no verdict.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub custom: Vec<String>,
}

/// An alternative version of the scenario, with different settings and its own expected result.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct RuleEntry {
    /// The alternative's name.
    pub name: String,
    /// The alternative's settings, in the syntax of --set.
    pub set: Settings,
    /// The checks that must be violated.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(extend("items" = { "type": "string", "enum": CheckId::NAMES }))]
    pub violated: Vec<String>,
    /// The checks that are allowed to be violated.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(extend("items" = { "type": "string", "enum": CheckId::NAMES }))]
    pub may_violate: Vec<String>,
    /// The checks that must pass even though the settings do not guarantee them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(extend("items" = { "type": "string", "enum": CheckId::NAMES }))]
    pub holds: Vec<String>,
    /// The expected counts, such as { elections = "<= 2" }.
    #[serde(default, skip_serializing_if = "IndexMap::is_empty")]
    #[schemars(schema_with = "super::schema::counts")]
    pub counts: IndexMap<String, String>,
    /// The kinds of problems that do not fail the run.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub allow: Vec<Word<Harm>>,
}

/// The facts that `tribunal import` passes on to `tribunal audit`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct AuditTable {
    /// The servers that lose their data when they are replaced.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ephemeral_storage: Vec<String>,
    /// The parts of the files that make an audit incomplete.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub not_understood: Vec<AuditGap>,
    /// The reasons why the configuration cannot work.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub cannot_work: Vec<AuditDefect>,
}

/// A part of the files that could affect an audit and was not applied.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct AuditGap {
    /// The name that `--accept` takes.
    pub item: String,
    /// The file and the line.
    pub location: String,
    /// The reason why the item matters.
    pub reason: String,
}

/// A reason why the cluster or a client cannot work.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct AuditDefect {
    /// The file and the line.
    pub location: String,
    /// The problem and its fix.
    pub description: String,
}
