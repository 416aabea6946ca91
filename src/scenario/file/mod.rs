//! The scenario file as a value. Each key is a field, whose documentation and attributes are also
//! the key's description and bounds in the JSON Schema.
//!
//! A value holds only what the user wrote. The `resolve` module fills in the defaults.
#![allow(missing_docs, reason = "a comment would turn a list of keywords into a list of schemas")]

mod clients;
mod cluster;
mod faults;
mod lesson;
mod outcomes;
mod root;
pub(crate) mod schema;
pub(crate) mod values;
mod words;

pub(crate) use self::clients::COUNT_MAX;
pub use self::clients::{
    ConsumerCall, ConsumerEntry, HeaderEntry, LoadTable, OffsetsTable, Partitions, Position,
    PositionTable, ProcessingTable, ProducerCall, ProducerEntry, SeekTable, SendEntry,
    ServiceEntry, ShareGroupTable, TimeOffsets, TransactionsTable, WritesTable,
};
pub(crate) use self::cluster::PARTITIONS_MAX;
pub use self::cluster::{
    AdminEntry, CertificateEntry, ClockEntry, ClusterTable, DiskTable, LineTable, NetworkTable,
    RackLatency, RegionEntry, ServerEntry, TopicEntry, UserEntry,
};
pub use self::faults::{
    ChaosTable, ChoiceEntry, ClockDrift, ClockJump, DiskFailure, FaultEntry, LinkDelay, LinkShare,
    LostFile, RollingRestart, RollingUpgrade,
};
pub use self::lesson::{FixTable, GuideEntry, LessonTable};
pub use self::outcomes::{
    Alternatives, AuditDefect, AuditGap, AuditTable, ExpectTable, RuleEntry, VaryEntry,
};
pub use self::root::ScenarioFile;
pub use self::values::{
    Config, KafkaRelease, OneOrMore, Percent, RecordRate, Scalar, Seed, Settings, SignedTime, Size,
    Time, Timestamp, config,
};
pub use self::words::{InvalidSettings, Keyword, LogEnd, Never, Protection, Word};
