//! Scenarios, which describe the cluster, the clients and the faults of a run. A scenario is either
//! parsed from TOML or built in code.
//!
//! A [`ScenarioFile`] holds the keys that a user wrote or a program built. Resolving it gives a
//! [`Scenario`] with all defaults filled in, or every [`ScenarioError`] with its location and a
//! suggestion. `book/src/manual/scenario-format.md` describes the format by example.
//!
//! | module | content |
//! |---|---|
//! | [`mod@file`] | Declares every key with its documentation and its bounds, from which [`schema`] is derived. |
//! | `text` | Reads a text into that value, and writes a value without losing a user's comments. |
//! | `migration` | Turns the scenario of an earlier release into a current one. |
//! | `builder` | Builds the value in code. |
//! | `change` | Applies `--set`, `--fault` and the settings in `[[rules]]` to the value. |
//! | `resolve` | Fills in the defaults and validates the value, with one file per table. |
//! | `model`, `fault` | Contain the resolved types, and derive the guarantees that the checks enforce. |
//! | `origin` | Keeps the value of a resolved scenario, from which its changed copies are derived. |
//!
//! To add a key, add a field to its table in `file`, and use it in `resolve`. A test requires an
//! example of every key in `book/src/manual/scenario-format.md`.

mod builder;
mod change;
mod embedded;
mod error;
mod fault;
#[doc(hidden)]
pub mod file;
#[doc(hidden)]
pub mod internal;
mod listing;
mod migration;
mod model;
mod origin;
mod problem;
mod resolve;
mod text;

#[doc(hidden)]
pub use change::{Change, Faults, Key, Scope};
#[doc(hidden)]
pub use fault::admin_commands::{ADMIN_TIMEOUT, admin_command_text, permission_text};
#[doc(hidden)]
pub use fault::kinds as fault_kinds;
pub use file::ScenarioFile;
#[doc(hidden)]
pub use origin::Origin;
#[doc(hidden)]
pub use resolve::limits::FAULTS_MAX;
#[doc(hidden)]
pub use resolve::units::format_time;
#[doc(hidden)]
pub use text::canonical::run_text;
#[doc(hidden)]
pub use text::passwords::without_passwords;
#[doc(hidden)]
pub use text::read::BYTES_MAX;
pub use text::read::ScenarioText;
pub use tribunal_model::event::MessageSpec;
#[doc(hidden)]
pub use tribunal_model::units::time as read_time;

pub use builder::client_builders::{Commit, ConsumerBuilder, ProducerBuilder};
pub use builder::fault_builder::FaultBuilder;
pub use builder::scenario_builder::ScenarioBuilder;
pub use builder::target;
pub use builder::topic_builder::TopicBuilder;
#[doc(hidden)]
pub use embedded::FILES as BOOK_FILES;
pub use embedded::{
    CHAOS, EXERCISES, FIGURES, FOUND, LESSONS, MUSEUM, USE_CASES, builtin_scenarios, embedded,
};
pub use error::ScenarioError;
pub use file::schema::schema;
pub use migration::current_setting_name;
#[doc(hidden)]
pub use model::fault_model::FailureTimeouts;
pub use model::fault_model::{FaultModel, FaultModelError};
pub use model::faults::{Chaos, ChaosKind, ClientAction, FileKind, FileSpec, Role, Trigger, When};
pub use model::geography::{ClusterLink, Geography, Region};
pub use model::guide_model::{ConsumerSelector, GuideStepSpec, Measure, QuestionSpec};
#[doc(hidden)]
pub use model::lesson_model::{FigureKind, Reference};
pub use model::lesson_model::{FlowSpec, Layer, LessonSpec, QuestionOptions};
pub use model::releases::MixedReleases;
#[doc(hidden)]
pub use model::releases::ReleaseInstaller;
pub use model::response_fault_model::{ResponseFault, ResponseFaultEffect};
#[doc(hidden)]
pub use model::security_model::TokenSpec;
pub use model::security_model::{Holder, Security, UserSpec, Validity};
pub use model::strategy::{CriticalEvent, SearchStrategy, Tail};
#[doc(hidden)]
pub use model::trigger_match::{ActionCounter, RecordCounter};
pub use model::types::{
    ClockSpec, Cluster, Comparison, ConsumerSpec, CountSpec, DiskSpec, Expectation, Functions,
    Load, NetworkSpec, ProcessingGuarantee, ProducerSpec, RuleBlock, Scenario, ScenarioKind,
    ServerSpec, ServiceSpec, Vary,
};
#[doc(hidden)]
pub use resolve::assemble::DURATION_MAX;
pub use resolve::client_names::is_reserved;
pub use resolve::expect::CHECKS;
pub use resolve::response_faults::{
    RESPONSE_FAULT_APIS, WITH_GROUP, WITH_TOPICS, response_fault_apis,
};
pub use resolve::security::is_user_name;
pub use resolve::swarm::Omissions;
pub use tribunal_model::protocol::NewTopic;
