//! The items that this crate shares with Tribunal's other crates. This module is not an API, and
//! any release may change it.

mod command_line;
mod ownership;
pub mod run_options;
mod run_reference;

pub use crate::attachments::{Attachment, note_sources, read_notes, tagged_source, write_notes};
pub use crate::view::overview::{
    GroupSummary, Overview, Owner, PartitionSummary, Reading, ReplicaState, RowOrder, TopicSummary,
    Trouble, end_offset, forget_records, group_lag, replica_state,
};
pub use command_line::{CommandLine, quoted};
pub use ownership::{OwnershipChange, Period};
pub use run_reference::{InvalidOption, RunReference, Verb, parse_seed, parse_setting};
