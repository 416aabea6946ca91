//! Scenarios: what a run is made of. A strict reader makes them from TOML, a builder from code.
//!
//! [`Scenario::read`] turns a text into a [`Scenario`] with all defaults filled in, or into the first [`ScenarioError`] with its place
//! and a suggestion. `book/src/scenario-format.md` describes the format by example.
//!
//! | folder | content |
//! |---|---|
//! | `format` | all keys with the shapes of their values: the reader refuses any other, and [`schema`] makes the JSON Schema from them |
//! | `reader` | reads the parts in order, one file for each table; `scope` has the names that they may refer to |
//! | `parts` | the result as values, and what the checks may demand of it |
//! | `changes` | `--set`, `--add` and the settings of rules |
//! | `code` | the builder |
//!
//! Not modelled: clients of another release than the cluster's.

mod changes;
mod code;
mod embedded;
mod error;
mod format;
mod parts;
mod reader;

pub(crate) use format::canonical::run_text;
pub(crate) use format::limits::FAULTS_MAX;
pub(crate) use reader::amount::{time as read_time, time_text};
use reader::chaos::CHAOS_KINDS;
pub(crate) use reader::client_names::is_reserved;
pub(crate) use reader::disk_faults::disk_fault_word;
use reader::read::KINDS;

pub use changes::settings::current_setting_name;
pub use code::builder::ScenarioBuilder;
pub use code::builder_parts::{ConsumerBuilder, FaultBuilder, ProducerBuilder, TopicBuilder};
pub use embedded::{CHAOS, FOUND, LESSONS, MUSEUM, USE_CASES, embedded, stories};
pub use error::ScenarioError;
#[doc(hidden)]
pub use error::ScenarioError as Mistake;
pub use format::schema::schema;
pub use parts::answer_model::{AnswerHarm, AnswerSpec};
pub use parts::fault_model::{
    Chaos, ChaosKind, ClientAction, FaultAction, FaultSpec, FileKind, FileSpec, MessageSpec, Role, Target, Trigger, When,
};
pub use parts::geography::{Geography, Line, Region};
pub use parts::guide_model::{Measure, MomentSpec, QuestionSpec, Readers};
pub use parts::model::{
    ClockSpec, Cluster, Comparison, ConsumerSpec, CountSpec, DiskSpec, Expectation, Functions, Load, NetworkSpec, ProducerSpec,
    Promise, RuleBlock, Scenario, ScenarioKind, ServerSpec, ServiceSpec, Vary,
};
pub use parts::security_model::{Holder, Security, SecurityFault, UserSpec, Validity};
pub(crate) use parts::trigger_match::{ActionCounter, RecordCounter};
pub use reader::answers::ANSWERED_APIS;
pub use reader::expect::CHECKS;
pub use reader::pair::ScenarioFile;
pub use reader::read::utf16;
pub(crate) use reader::read::{BYTES_MAX, DURATION_MAX};
pub use reader::security::is_user_name;
pub use reader::swarm::LeftOut;

/// The old name of [`ClientAction`].
#[deprecated(note = "renamed to `ClientAction`")]
pub type Doing = ClientAction;
/// The old name of [`DiskSpec`].
#[deprecated(note = "renamed to `DiskSpec`")]
pub type DiskLaw = DiskSpec;
/// The old name of [`NetworkSpec`].
#[deprecated(note = "renamed to `NetworkSpec`")]
pub type NetworkLaw = NetworkSpec;
