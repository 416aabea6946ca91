//! Defines [`Moment`], which is one step of the animation with its caption and its visual changes. Brokers, consumers, records and
//! slots are identified by their indexes in `Cast`.

use std::collections::BTreeSet;

use tribunal::time::Instant;
use tribunal::trace::narration::caption::{Badge, Caption, Outage};

/// The duration of a movement and of the pauses before and after it, in milliseconds of animation time.
pub(super) const FLIGHT: i64 = 1_000;
pub(super) const BREATH: i64 = 250;
pub(super) const REST: i64 = 350;
/// The delay between consecutive records of a batch, in milliseconds.
pub(super) const NEXT: i64 = 300;
/// The time that a truncated record takes to fall out of its log, in milliseconds.
pub(super) const FALLEN: i64 = 700;

/// The box of a client or a broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Node {
    Shop,
    Reader(usize),
    Broker(usize),
}

/// An undirected network link.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Link(pub(super) Node, pub(super) Node);

impl Link {
    pub(super) fn between(one: Node, other: Node) -> Self {
        Self(one.min(other), one.max(other))
    }
}

/// A position in the drawing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Spot {
    Slot {
        broker: usize,
        slot: usize,
    },
    /// A record's entry in a client's list.
    Line(Node, usize),
    /// The badge next to a record's entry in a client's list.
    Note(Node, usize),
    Star(usize),
    Controller,
    /// The center of a box.
    Whole(Node),
}

impl Spot {
    /// Returns the client or broker whose network links lead to this position.
    pub(super) fn node(self) -> Option<Node> {
        match self {
            Self::Slot { broker, .. } => Some(Node::Broker(broker)),
            Self::Line(node, _) | Self::Note(node, _) | Self::Whole(node) => Some(node),
            Self::Star(_) | Self::Controller => None,
        }
    }
}

/// A stationary element of the animation that is visible for a period of time.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Seen {
    Record {
        broker: usize,
        slot: usize,
        record: usize,
    },
    /// A placeholder for an acknowledged record that is missing from a log.
    Hole {
        broker: usize,
        slot: usize,
        record: usize,
    },
    /// A badge above a slot.
    Mark {
        broker: usize,
        slot: usize,
        badge: Badge,
    },
    /// A record in a client's list.
    Line {
        client: Node,
        record: usize,
        is_missing: bool,
    },
    Note {
        client: Node,
        record: usize,
        badge: Badge,
    },
    /// The badge below a client's name.
    Status(Node, Badge),
    Down(Node, Outage),
    Cut(Link),
    Leader(usize),
}

/// A part of the drawing that shows at most one element at a time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Subject {
    Slot(usize, usize),
    Mark(usize, usize),
    Line(Node, usize),
    Note(Node, usize),
    Status(Node),
    Down(Node),
    Cut(Link),
    Leader,
}

impl Seen {
    pub(super) fn subject(&self) -> Subject {
        match *self {
            Self::Record { broker, slot, .. } | Self::Hole { broker, slot, .. } => Subject::Slot(broker, slot),
            Self::Mark { broker, slot, .. } => Subject::Mark(broker, slot),
            Self::Line { client, record, .. } => Subject::Line(client, record),
            Self::Note { client, record, .. } => Subject::Note(client, record),
            Self::Status(client, _) => Subject::Status(client),
            Self::Down(node, _) => Subject::Down(node),
            Self::Cut(link) => Subject::Cut(link),
            Self::Leader(_) => Subject::Leader,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Flying {
    Record(usize),
    /// The leader's acknowledgment of a record.
    Answer(usize),
    Star,
}

/// A visual change. Each change has a delay in milliseconds, measured from the end of the animation step's initial pause
/// ([`BREATH`]).
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Act {
    See(Seen, i64),
    Hide {
        subject: Subject,
        falls: bool,
        after: i64,
    },
    /// A movement. If `is_lost` is set, the item falls before it arrives.
    Fly {
        what: Flying,
        from: Spot,
        to: Spot,
        is_lost: bool,
        after: i64,
    },
}

impl Act {
    pub(super) fn fly(what: Flying, from: Spot, to: Spot) -> Self {
        Self::Fly { what, from, to, is_lost: false, after: 0 }
    }

    pub(super) fn hide(subject: Subject) -> Self {
        Self::Hide { subject, falls: false, after: 0 }
    }

    pub(super) fn later(mut self, by: i64) -> Self {
        let (Self::See(_, after) | Self::Hide { after, .. } | Self::Fly { after, .. }) = &mut self;
        *after += by;
        self
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum MomentKind {
    Append,
    Answer,
    Copy,
    Read,
    Handle,
    Commit,
    Cut,
    Crash,
    Elect,
    Return,
    Remove,
    Other,
    End,
}

#[derive(Clone, Debug)]
pub(super) struct Moment {
    pub(super) at: Instant,
    pub(super) kind: MomentKind,
    /// The caption, or `None` if this animation step changes the drawing without a caption.
    pub(super) caption: Option<Caption>,
    pub(super) actors: BTreeSet<Node>,
    pub(super) records: BTreeSet<usize>,
    pub(super) acts: Vec<Act>,
}

impl Moment {
    pub(super) fn is_silent(&self) -> bool {
        self.caption.is_none()
    }

    /// Returns the delay before the last movement of this animation step starts.
    pub(super) fn last_move(&self) -> i64 {
        self.acts.iter().filter_map(|act| if let Act::Fly { after, .. } = act { Some(*after) } else { None }).max().unwrap_or(0)
    }
}
