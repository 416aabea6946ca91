//! Scenarios, which describe the cluster, the clients and the faults of a run. A scenario is either
//! parsed from TOML or built in code.
//!
//! [`Scenario::read`] parses TOML text into a [`Scenario`] with all defaults filled in. The parser
//! is strict, and reports the first problem as a [`ScenarioError`] with a location and a
//! suggestion. [`Scenario::errors`] reports all problems. `book/src/manual/scenario-format.md` describes
//! the format by example.
//!
//! | module | content |
//! |---|---|
//! | `format` | Defines every key and the type of its value. The parser rejects other keys, and [`schema`] generates the JSON Schema. |
//! | `fault` | Contains the fault, which is derived from the declarations of all kinds of fault. |
//! | `fault_kinds` | Lists every kind of fault with its key, its targets and its ending. |
//! | `parser` | Parses the tables in order, with one file per table. `scope` holds the names that the tables can refer to. |
//! | `model` | Contains the parsed data types, and derives the guarantees that the checks enforce. |
//! | `origin` | Contains the keys that a scenario was read from, from which its changed copies are derived. |
//! | `changes` | Applies `--set`, `--fault`, `--choose` and the settings in `[[rules]]`. |
//! | `value` | Contains [`Document`], the tree of typed values that the parser reads and that programs edit. |
//! | `migration` | Turns the scenario of an earlier release into a current one. |
//! | `builder` | Contains the builder. |
//!
//! To add a scenario key, declare it in its table, such as `format/tables.rs`. Add a field to
//! [`Scenario`] or to one of its parts, and set that field in `assemble` (`parser/read.rs`). If no
//! other key depends on a new top-level key, list it in `INDEPENDENT` (`parser/all_errors.rs`). A
//! test requires an example of every key in `book/src/manual/scenario-format.md`.
//!
//! Clients always use the same Kafka release as the cluster. Mixed releases are not modeled.

mod builder;
mod changes;
mod embedded;
mod error;
mod fault;
#[doc(hidden)]
pub mod fault_kinds;
mod format;
#[doc(hidden)]
pub mod internal;
mod listing;
mod migration;
mod model;
mod origin;
mod parser;
mod value;

#[doc(hidden)]
pub use format::admin_commands::{ADMIN_TIMEOUT, admin_command_text, permission_text};
#[doc(hidden)]
pub use format::canonical::run_text;
#[doc(hidden)]
pub use format::limits::FAULTS_MAX;
#[doc(hidden)]
pub use format::passwords::without_passwords;
#[doc(hidden)]
pub use origin::Origin;
use parser::chaos::CHAOS_KINDS;
pub use parser::disk_faults::disk_fault_name;
use parser::read::KINDS;
#[doc(hidden)]
pub use parser::units::{format_time, time as read_time};

pub use builder::client_builders::{Commit, ConsumerBuilder, ProducerBuilder};
pub use builder::fault_builder::FaultBuilder;
pub use builder::scenario_builder::ScenarioBuilder;
pub use builder::table_builders::TopicBuilder;
pub use builder::target;
#[doc(hidden)]
pub use embedded::FILES as BOOK_FILES;
pub use embedded::{
    CHAOS, EXERCISES, FIGURES, FOUND, LESSONS, MUSEUM, USE_CASES, builtin_scenarios, embedded,
};
pub use error::ScenarioError;
pub use format::schema::schema;
pub use migration::current_setting_name;
#[doc(hidden)]
pub use model::fault_model::FailureTimeouts;
pub use model::fault_model::{FaultModel, FaultModelError};
pub use model::faults::{
    Chaos, ChaosKind, ClientAction, FileKind, FileSpec, MessageSpec, Role, Trigger, When,
};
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
pub use parser::client_names::is_reserved;
pub use parser::expect::CHECKS;
pub use parser::pair::ScenarioFile;
#[doc(hidden)]
pub use parser::read::{BYTES_MAX, DURATION_MAX};
pub use parser::response_faults::{
    RESPONSE_FAULT_APIS, WITH_GROUP, WITH_TOPICS, response_fault_apis,
};
pub use parser::security::is_user_name;
pub use parser::swarm::Omissions;
pub use tribunal_model::protocol::NewTopic;
pub use value::{Document, Literal};
