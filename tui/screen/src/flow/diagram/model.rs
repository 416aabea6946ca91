//! The objects, logs, links and timers at one step of a run. Nothing in this model has a position
//! or a size.

use tribunal_core::ids::{Digest, Offset, ProcessId, TopicPartition};
use tribunal_core::time::{Duration, Instant};

use crate::flow::{Marker, RecordState, Tone};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Arrangement {
    /// Each broker contains its replica of one partition.
    Brokers,
    /// Each topic contains its partitions.
    Topics,
    /// The voters of the metadata quorum show their votes and logs.
    Quorum,
}

/// Something that the user can select.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ObjectId {
    Process(ProcessId),
    Partition(TopicPartition),
    /// A group in the table. The groups are numbered in the order of their first events.
    Group(usize),
}

/// The user's selection, and the arrangement if the user has chosen one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Selection {
    pub object: Option<ObjectId>,
    /// The arrangement of a small playground. In a recorded run, any arrangement selects the table.
    pub arrangement: Option<Arrangement>,
    /// The figure that replaces the step's own. `Cluster` selects the table.
    pub figure: Option<tribunal_core::scenario::FigureKind>,
    /// Whether a time axis is drawn to scale, and retention shows the age of every record.
    pub shows_times: bool,
}

#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Diagram {
    pub at: Instant,
    pub arrangement: Arrangement,
    /// The brokers, followed by the dedicated controllers.
    pub servers: Vec<Object>,
    /// The clients that only write. A client that also reads is a member in `groups`.
    pub producers: Vec<Object>,
    pub groups: Vec<Group>,
    pub partitions: Vec<Partition>,
    /// The index of the partition that must be visible.
    pub main: usize,
    /// The number of partitions, including those that `partitions` omits, and how many of them are
    /// under-replicated.
    pub totals: (usize, usize),
    pub links: Vec<Link>,
    /// The actors of the stage. Every diagram has them.
    pub figure: Option<super::figure::Figure>,
    /// The room that the figure needs at any step of its run.
    pub(crate) room: Option<std::sync::Arc<crate::flow::stage::Room>>,
}

/// A text in several wordings, from the longest to the shortest. A layout chooses one and never
/// cuts it.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Label {
    pub texts: Vec<String>,
    pub tone: Tone,
}

impl Label {
    #[must_use]
    pub fn new(text: impl Into<String>, tone: Tone) -> Self {
        Self { texts: vec![text.into()], tone }
    }

    /// Adds a shorter wording.
    #[must_use]
    pub fn or(mut self, shorter: impl Into<String>) -> Self {
        self.texts.push(shorter.into());
        self
    }

    /// Returns the longest wording.
    #[must_use]
    pub fn text(&self) -> &str {
        self.texts.first().map_or("", String::as_str)
    }
}

/// A timeout that is running out.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Timer {
    pub name: Label,
    pub elapsed: Duration,
    pub limit: Duration,
    /// A description of the wait and of what happens at the limit, in complete sentences.
    pub caption: String,
    /// The processes that the caption names.
    pub processes: Vec<ProcessId>,
}

#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum Detail {
    Text(Label),
    Timer(Timer),
    /// The epochs of a voter's last metadata records, each with whether the record is committed,
    /// and the log end offset.
    MetadataLog(Vec<(u32, bool)>, Offset),
    Record(ClientRecord),
}

/// A record that a client has recently sent or consumed.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct ClientRecord {
    pub key: String,
    pub color: u8,
    /// What has become of the record, such as `retrying`.
    pub status: Label,
    /// The key and the status in one text.
    pub label: Label,
    /// Whether the record is the followed one and was lost before this consumer could read it.
    pub is_missing: bool,
}

impl From<Label> for Detail {
    fn from(label: Label) -> Self {
        Self::Text(label)
    }
}

/// A broker, a controller or a client.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Object {
    /// The process, which is unknown for some external clients.
    pub process: Option<ProcessId>,
    pub name: String,
    pub state: Option<Label>,
    pub is_down: bool,
    pub is_voter: bool,
    /// The color of a group member and of the partitions that it owns.
    pub color: Option<u8>,
    /// The details, with the most important one first.
    pub details: Vec<Detail>,
    /// If there is no room for all objects, those with the highest priority are shown.
    pub priority: u8,
}

/// A consumer group, a share group, or a single consumer without a group.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Group {
    /// The group as a whole, or `None` for a consumer without a group.
    pub summary: Option<Object>,
    pub name: String,
    pub members: Vec<Object>,
}

#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Partition {
    pub id: TopicPartition,
    pub topic: String,
    pub leader: Label,
    pub is_under_replicated: bool,
    pub details: Vec<Detail>,
    /// The setting of the topic that matters most at this step.
    pub setting: Option<Label>,
    /// The offsets that the logs and the readers describe. A series of removed records has only its
    /// first offset here.
    pub offsets: Vec<Offset>,
    /// The offsets at which an acknowledged record was lost. The leader may have another record
    /// there by now.
    pub lost: Vec<Offset>,
    /// The index of the offset that must be visible.
    pub anchor: usize,
    /// The highest log end offset in the run and the length of the longest key, from which a layout
    /// can choose a stable scale.
    pub extent: (u64, i32),
    /// Whether the proportions of the log matter more than its individual records.
    pub is_overview: bool,
    /// Whether the records have notes or the segments have ages.
    pub has_notes: bool,
    pub logs: Vec<Log>,
    /// The index of the leader's log, or of the longest log if there is no leader.
    pub main: usize,
    pub readers: Vec<Reader>,
}

#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Log {
    pub broker: String,
    pub role: Label,
    pub start: Offset,
    pub end: Offset,
    pub high_watermark: Offset,
    pub last_stable_offset: Option<Offset>,
    /// The base offset and the age of each segment, if retention matters at this step.
    pub segments: Vec<(Offset, Label)>,
    /// The record at each of the partition's `offsets`.
    pub records: Vec<Option<Record>>,
    pub details: Vec<Detail>,
}

#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Record {
    pub key: String,
    /// The symbol that shows an unusual state without relying on color.
    pub symbol: Option<char>,
    pub state: RecordState,
    pub color: u8,
    /// The value or the timestamp, or an empty string.
    pub note: String,
    pub digest: Option<Digest>,
    pub is_current: bool,
}

/// The progress of one group in one partition.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Reader {
    /// The index in [`Diagram::groups`].
    pub group: usize,
    pub owner: Label,
    pub color: Option<u8>,
    /// What the group has done with the record at each of the partition's `offsets`.
    pub marks: Vec<Option<Label>>,
    pub position: Option<(Offset, Marker)>,
    pub lag: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum LinkKind {
    Write(TopicPartition),
    Replicate(TopicPartition),
    Read(TopicPartition),
    Vote,
    /// Any other connection, such as that of a member to its coordinator.
    Control,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum LinkState {
    Healthy,
    Slow,
    Failed,
}

/// A connection between two objects, in the direction in which records or votes travel.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Link {
    pub kind: LinkKind,
    pub from: String,
    pub to: String,
    pub ends: Option<[ProcessId; 2]>,
    pub state: LinkState,
    pub messages: Vec<Message>,
}

/// A record, a vote or an acknowledgment that travels along a link at this step.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Message {
    pub label: String,
    /// The color of a record's key.
    pub color: Option<u8>,
    pub offset: Option<Offset>,
    /// Whether the message travels against the direction of the link.
    pub is_response: bool,
}
