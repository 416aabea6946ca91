//! The items that this crate shares with Tribunal's other crates. They are not part of any API, and
//! can change in any release.

pub use crate::config::validation::{ConfigLevel, ConfigLimits, ConfigProposal, ConfigRejection};
pub use crate::context::recording::Recording;
pub use crate::context::run_settings::RunSettings;
pub use crate::event::fault_description::{abbreviated, join_names};
pub use crate::event::group_key::PatternKey;
pub use crate::event::output_value::{input_location, named_input, output_value};
pub use crate::event::source_path::source_path;
pub use crate::notes::final_read::{FinalRead, GroupRead, PartitionRead, ShareRead};
pub use crate::notes::headers::{RecentHeaders, RecordHeaders};
pub use crate::notes::timer::{LongTimers, Timer, TimerChange};
pub use crate::notes::waits::{
    ClientReason, ClusterReason, ConsumerReason, CoordinatorKind, FaultReason, GroupReason,
    PartitionReason, RequestWait, SentRequest, TransactionReason, Wait, WaitAnnotation, WaitLog,
    WaitReason, WaitSpan, Work,
};
pub use crate::notes::{Note, NoteContent, NoteKind};
pub use crate::repair::{KafkaFailure, Repair, Repairs};
use crate::time::Duration;

/// Returns the time between two of the controller's checks for expired broker sessions
/// (`QuorumController.maybeFenceStaleBrokerPeriodNs`).
#[must_use]
pub fn session_check_interval(session_timeout: Duration) -> Duration {
    Duration(session_timeout.0 / 8).max(Duration::from_millis(1))
}

/// Returns the position of a key in the iteration order of a small Java `HashMap`.
#[must_use]
pub fn hash_map_order(key: &str) -> u32 {
    let hash = crate::event::java_hash(key).cast_unsigned();
    (hash ^ (hash >> 16)) % 16
}
