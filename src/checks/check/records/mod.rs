//! Lets properties, guarantees and custom checks query the records of the run's
//! [`History`](tribunal_trace::history::History) by their keys and values.

mod disturbances;
pub(crate) mod evidence;
mod progress;
mod queries;
pub(crate) mod required;
mod visibility;

pub use self::evidence::{Evidence, Objection, PropertyNote};
use self::queries::SharedQueryLog;
use tribunal_trace::history::Record;

/// What has been asked about the records, and what has put them at risk.
#[derive(Clone, Debug, Default)]
pub(super) struct RecordQueries {
    pub(super) disturbances: disturbances::Disturbances,
    required: Vec<required::RequiredGuarantee>,
    log: SharedQueryLog,
}
