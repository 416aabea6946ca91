//! Defines [`SceneStep`], which is one step of the animation with its caption and its visual changes. Brokers, consumers, records and
//! slots are identified by their indexes in `SceneCast`.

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
pub(super) enum Participant {
    Shop,
    Reader(usize),
    Broker(usize),
}

/// An undirected network link.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct LinkEnds(pub(super) Participant, pub(super) Participant);

impl LinkEnds {
    pub(super) fn between(one: Participant, other: Participant) -> Self {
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
    Line(Participant, usize),
    /// The badge next to a record's entry in a client's list.
    Note(Participant, usize),
    Star(usize),
    Controller,
    /// The center of a box.
    Whole(Participant),
}

impl Spot {
    /// Returns the client or broker whose network links lead to this position.
    pub(super) fn node(self) -> Option<Participant> {
        match self {
            Self::Slot { broker, .. } => Some(Participant::Broker(broker)),
            Self::Line(node, _) | Self::Note(node, _) | Self::Whole(node) => Some(node),
            Self::Star(_) | Self::Controller => None,
        }
    }
}

/// A stationary element of the animation that is visible for a period of time.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Overlay {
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
        client: Participant,
        record: usize,
        is_missing: bool,
    },
    Note {
        client: Participant,
        record: usize,
        badge: Badge,
    },
    /// The badge below a client's name.
    Status(Participant, Badge),
    Down(Participant, Outage),
    Cut(LinkEnds),
    Leader(usize),
}

/// A part of the drawing that shows at most one element at a time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum OverlaySlot {
    Slot(usize, usize),
    Mark(usize, usize),
    Line(Participant, usize),
    Note(Participant, usize),
    Status(Participant),
    Down(Participant),
    Cut(LinkEnds),
    Leader,
}

impl Overlay {
    pub(super) fn subject(&self) -> OverlaySlot {
        match *self {
            Self::Record { broker, slot, .. } | Self::Hole { broker, slot, .. } => OverlaySlot::Slot(broker, slot),
            Self::Mark { broker, slot, .. } => OverlaySlot::Mark(broker, slot),
            Self::Line { client, record, .. } => OverlaySlot::Line(client, record),
            Self::Note { client, record, .. } => OverlaySlot::Note(client, record),
            Self::Status(client, _) => OverlaySlot::Status(client),
            Self::Down(node, _) => OverlaySlot::Down(node),
            Self::Cut(link) => OverlaySlot::Cut(link),
            Self::Leader(_) => OverlaySlot::Leader,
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
    See(Overlay, i64),
    Hide {
        subject: OverlaySlot,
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

    pub(super) fn hide(subject: OverlaySlot) -> Self {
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
pub(super) struct SceneStep {
    pub(super) at: Instant,
    pub(super) kind: MomentKind,
    /// The caption, or `None` if this animation step changes the drawing without a caption.
    pub(super) caption: Option<Caption>,
    pub(super) actors: BTreeSet<Participant>,
    pub(super) records: BTreeSet<usize>,
    pub(super) acts: Vec<Act>,
}

impl SceneStep {
    pub(super) fn is_silent(&self) -> bool {
        self.caption.is_none()
    }

    /// Returns the delay before the last movement of this animation step starts.
    pub(super) fn last_move(&self) -> i64 {
        self.acts.iter().filter_map(|act| if let Act::Fly { after, .. } = act { Some(*after) } else { None }).max().unwrap_or(0)
    }
}
