//! What a scenario plans for a run, as far as the events do not show it.
//!
//! A scenario produces these values, and the history and the checks read them. Neither side needs
//! to know the other.

mod clients;
mod guarantees;
mod recovery;
mod settings;
mod tolerances;
mod topic_access;

pub use clients::{ClientPlan, CommandReader, ReaderPlan, TopicFilter};
pub use guarantees::{ClientStart, Guarantees, ProcessingGuarantees};
pub use recovery::{
    ConsumerPlan, EvidenceWait, HARMLESS_DELAY_DIVISOR, OUTAGE_FAULT, PROBE_KEY, ProducerPlan,
    RecoveryPlan,
};
pub use settings::{ConsumerSettings, DamageBounds, ProcessSettings};
pub use tolerances::{Deadline, Tolerances};
pub use topic_access::TopicAccess;
