//! The result of the layout: shapes on a grid of columns and rows.
//!
//! A terminal draws one character per column. It does not read events or decide what happened to a
//! record.

use tribunal_core::ids::{Digest, Offset, ProcessId, TopicPartition};

/// A column and a row.
pub type GridPoint = (i32, i32);

/// The diagram at one step of a run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FlowFrame {
    pub columns: i32,
    /// The number of rows that the diagram uses, which can be fewer than were available.
    pub rows: i32,
    pub items: Vec<Item>,
    /// The records and acknowledgments that travel along an arrow at this step.
    pub moves: Vec<Move>,
    pub targets: Vec<Target>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Item {
    pub shape: Shape,
    /// The top left corner of the shape.
    pub at: GridPoint,
}

/// A part of the diagram. A later variant is drawn on top of an earlier one.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Shape {
    /// The box of a process or a topic, including its border.
    Card {
        width: i32,
        height: i32,
        kind: CardKind,
    },
    /// A line through the points of `path`, with an arrowhead at the last point. Consecutive points
    /// share a row or a column.
    Arrow {
        path: Vec<GridPoint>,
        state: ArrowState,
    },
    /// A range of offsets in a log that is too long for one cell per record.
    Bar {
        width: i32,
        fill: Fill,
    },
    /// One record. If `label` is empty, the record is drawn as a square.
    Record {
        width: i32,
        label: String,
        /// The index of the key's color.
        color: u8,
        state: RecordState,
        /// Whether the current step concerns this record.
        is_current: bool,
    },
    /// A chart with one column per value. Each value is between 0 and 8.
    Sparkline(Vec<u8>),
    Text {
        text: String,
        tone: Tone,
    },
    /// A text that is centered in `width` columns.
    Note {
        text: String,
        tone: Tone,
        width: i32,
    },
    Marker(Marker),
}

impl Shape {
    /// Returns the position of the shape in the drawing order.
    pub(super) fn depth(&self) -> u8 {
        match self {
            Self::Card { .. } => 0,
            Self::Arrow { .. } => 1,
            Self::Bar { .. } => 2,
            Self::Record { .. } | Self::Sparkline(_) => 3,
            Self::Text { .. } | Self::Note { .. } => 4,
            Self::Marker(_) => 5,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum CardKind {
    Log,
    Process,
    /// A process that is down or paused, or the log of such a broker.
    Down,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ArrowState {
    /// The link is slow or has failed, or one of its ends is missing.
    Broken,
    Idle,
    /// A record or an acknowledgment travels along the arrow at this step.
    Active,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fill {
    /// Records below the high watermark.
    Stored,
    /// Records that the consumer group has yet to commit.
    Backlog,
    /// Records at or above the high watermark.
    Pending,
    /// Offsets below the log start offset.
    Deleted,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum RecordState {
    Stored,
    /// The record is at or above the high watermark.
    Pending,
    /// The record was acknowledged, but the leader does not have it.
    Lost,
    /// The record is a second copy that a retry has stored.
    Duplicate,
    Tombstone,
    /// The record's transaction has not ended.
    Open,
    Aborted,
    CommitMarker,
    AbortMarker,
    /// Compaction has removed the record.
    Removed,
}

impl RecordState {
    /// Returns the character that stands for a record that has no label.
    #[must_use]
    pub fn glyph(self) -> char {
        match self {
            Self::Stored => '■',
            Self::Pending => '□',
            Self::Lost => '✗',
            Self::Duplicate => '+',
            Self::Tombstone => '∅',
            Self::Open => '?',
            Self::Aborted => '×',
            Self::CommitMarker => '◆',
            Self::AbortMarker => '◇',
            Self::Removed => '·',
        }
    }

    /// Returns whether the record is drawn with a filled background.
    #[must_use]
    pub fn is_filled(self) -> bool {
        matches!(self, Self::Stored | Self::Duplicate | Self::Tombstone)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Tone {
    Plain,
    Strong,
    Dim,
    Leader,
    Client,
    Good,
    Bad,
}

impl Tone {
    /// Returns the tone's name, which is also its CSS class.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Plain => "plain",
            Self::Strong => "strong",
            Self::Dim => "dim",
            Self::Leader => "leader",
            Self::Client => "client",
            Self::Good => "good",
            Self::Bad => "bad",
        }
    }
}

/// A sign that occupies one column.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Marker {
    Segment,
    HighWatermark,
    StableOffset,
    Committed,
    Position,
    FailedLink,
}

impl Marker {
    #[must_use]
    pub fn tone(self) -> Tone {
        match self {
            Self::Segment => Tone::Plain,
            Self::HighWatermark => Tone::Leader,
            Self::StableOffset | Self::Committed | Self::Position => Tone::Client,
            Self::FailedLink => Tone::Bad,
        }
    }

    #[must_use]
    pub fn glyph(self) -> char {
        match self {
            Self::Segment => '│',
            Self::HighWatermark => '┃',
            Self::StableOffset => '╎',
            Self::Committed => '▲',
            Self::Position => '△',
            Self::FailedLink => '╳',
        }
    }
}

/// A record or an acknowledgment that travels from the first point of `path` to the last.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Move {
    pub label: String,
    /// The index of the key's color, or `None` for an acknowledgment.
    pub color: Option<u8>,
    pub path: Vec<GridPoint>,
}

/// A part of the diagram that the user can click.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Target {
    /// A server that is running.
    Server {
        process: ProcessId,
        at: GridPoint,
        width: i32,
    },
    /// A server or a client of a live run, in any state.
    Process {
        process: ProcessId,
        at: GridPoint,
        width: i32,
    },
    /// A network link that works.
    Link {
        ends: [ProcessId; 2],
        path: Vec<GridPoint>,
    },
    Partition {
        partition: TopicPartition,
        at: GridPoint,
        width: i32,
    },
    Record {
        partition: TopicPartition,
        offset: Offset,
        digest: Digest,
        at: GridPoint,
        width: i32,
    },
}

/// The number of colors that keys cycle through.
pub const COLORS: u8 = 4;

impl FlowFrame {
    /// Returns the diagram's text in reading order, for screen readers.
    #[must_use]
    pub fn description(&self) -> String {
        let mut texts: Vec<(i32, i32, &str)> = Vec::new();
        for Item { shape, at: (x, y) } in &self.items {
            if let Shape::Text { text, .. }
            | Shape::Note { text, .. }
            | Shape::Record { label: text, .. } = shape
            {
                texts.extend((!text.is_empty() && !text.starts_with(['█', '░'])).then_some((
                    *y,
                    *x,
                    text.as_str(),
                )));
            }
        }
        texts.sort_unstable();
        let rows = texts.chunk_by(|a, b| a.0 == b.0);
        rows.map(|row| row.iter().map(|(.., text)| *text).collect::<Vec<_>>().join(", "))
            .collect::<Vec<_>>()
            .join(". ")
    }
}

/// Returns the point at the given distance along a path, measured in thousandths of the path's
/// length.
#[must_use]
pub fn point_along<T: Copy + Default + Into<i64> + TryFrom<i64>>(
    path: &[(T, T)],
    thousandths: i64,
) -> (T, T) {
    let widen = |(x, y): &(T, T)| ((*x).into(), (*y).into());
    let length = |from: (i64, i64), to: (i64, i64)| {
        ((to.0 - from.0).pow(2) + (to.1 - from.1).pow(2)).isqrt()
    };
    let segments = || path.iter().map(widen).zip(path.iter().map(widen).skip(1));
    let mut left = segments().map(|(from, to)| length(from, to)).sum::<i64>() * thousandths / 1_000;
    for (from, to) in segments() {
        let segment_length = length(from, to);
        if left <= segment_length && segment_length > 0 {
            let interpolate = |from: i64, to: i64| {
                T::try_from(from + (to - from) * left / segment_length).unwrap_or_default()
            };
            return (interpolate(from.0, to.0), interpolate(from.1, to.1));
        }
        left -= segment_length;
    }
    path.last().copied().unwrap_or_default()
}
