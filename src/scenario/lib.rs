//! Scenarios, which describe the cluster, the clients and the faults of a run. A scenario is either parsed from TOML or built in
//! code.
//!
//! [`Scenario::read`] parses TOML text into a [`Scenario`] with all defaults filled in. The parser is strict, and reports the first
//! problem as a [`ScenarioError`] with a location and a suggestion. [`Scenario::errors`] reports all problems.
//! `book/src/scenario-format.md` describes the format by example.
//!
//! | module | content |
//! |---|---|
//! | `format` | Defines every key and the type of its value. The parser rejects other keys, and [`schema`] generates the JSON Schema. |
//! | `fault_kinds` | Lists every kind of fault with its key, its targets and its ending. |
//! | `reader` | Parses the tables in order, with one file per table. `scope` holds the names that the tables can refer to. |
//! | `parts` | Contains the parsed data types, and derives the guarantees that the checks enforce. |
//! | `changes` | Applies `--set`, `--fault`, `--choose` and the settings in `[[rules]]`. |
//! | `value` | Contains [`Document`], in which programs build scenarios and faults without formatting TOML. |
//! | `code` | Contains the builder. |
//!
//! Clients always use the same Kafka release as the cluster. Mixed releases are not modeled.

mod changes;
mod code;
mod embedded;
#[doc(hidden)]
pub mod encoding;
mod error;
#[doc(hidden)]
pub mod fault_kinds;
mod format;
mod parts;
mod reader;
mod value;

#[doc(hidden)]
pub use format::canonical::run_text;
#[doc(hidden)]
pub use format::limits::FAULTS_MAX;
#[doc(hidden)]
pub use format::orders::{ORDER_TIMEOUT, order_text, permission_text};
#[doc(hidden)]
pub use format::passwords::without_passwords;
#[doc(hidden)]
pub use reader::amount::{time as read_time, time_text};
use reader::chaos::CHAOS_KINDS;
#[doc(hidden)]
pub use reader::disk_faults::disk_fault_word;
use reader::read::KINDS;

pub use crate::encoding::utf16;
pub use changes::settings::current_setting_name;
pub use code::builder::ScenarioBuilder;
pub use code::builder_parts::{ConsumerBuilder, FaultBuilder, ProducerBuilder, TopicBuilder};
#[doc(hidden)]
pub use embedded::FILES as BOOK_FILES;
pub use embedded::{CHAOS, EXERCISES, FOUND, LESSONS, MUSEUM, USE_CASES, embedded, stories};
pub use error::ScenarioError;
#[doc(hidden)]
pub use error::ScenarioError as Mistake;
pub use format::schema::schema;
pub use parts::allowance::Allowance;
pub use parts::answer_model::{AnswerHarm, AnswerSpec};
pub use parts::fault_model::{
    Chaos, ChaosKind, ClientAction, FaultAction, FaultSpec, FileKind, FileSpec, MessageSpec, Role, Target, Trigger, When,
};
pub use parts::geography::{Geography, Line, Region};
pub use parts::guide_model::{Measure, MomentSpec, QuestionSpec, Readers};
pub use parts::lesson_model::{FlowSpec, Layer, LessonSpec};
pub use parts::model::{
    ClockSpec, Cluster, Comparison, ConsumerSpec, CountSpec, DiskSpec, Expectation, Functions, Load, NetworkSpec, ProducerSpec,
    Promise, RuleBlock, Scenario, ScenarioKind, ServerSpec, ServiceSpec, Vary,
};
pub use parts::releases::MixedReleases;
#[doc(hidden)]
pub use parts::releases::ReleaseInstaller;
#[doc(hidden)]
pub use parts::security_model::TokenSpec;
pub use parts::security_model::{Holder, Security, SecurityFault, UserSpec, Validity};
pub use parts::strategy::{CriticalEvent, SearchStrategy, Tail};
#[doc(hidden)]
pub use parts::trigger_match::{ActionCounter, RecordCounter};
pub use reader::answers::{ANSWERED_APIS, WITH_GROUP, WITH_TOPICS};
pub use reader::client_names::is_reserved;
pub use reader::expect::CHECKS;
pub use reader::pair::ScenarioFile;
#[doc(hidden)]
pub use reader::read::{BYTES_MAX, DURATION_MAX};
pub use reader::security::is_user_name;
pub use reader::swarm::LeftOut;
pub use tribunal_model::protocol::NewTopic;
pub use value::{Document, Literal};

/// The former name of [`ClientAction`].
#[doc(hidden)]
#[deprecated(note = "renamed to `ClientAction`")]
pub type Doing = ClientAction;
/// The former name of [`DiskSpec`].
#[doc(hidden)]
#[deprecated(note = "renamed to `DiskSpec`")]
pub type DiskLaw = DiskSpec;
/// The former name of [`NetworkSpec`].
#[doc(hidden)]
#[deprecated(note = "renamed to `NetworkSpec`")]
pub type NetworkLaw = NetworkSpec;
