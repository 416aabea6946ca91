//! Defines [`SceneStep`], which is one step of the animation with its caption and its visual changes. Brokers, consumers, records and
//! slots are identified by their indexes in `SceneParticipants`.

use std::collections::BTreeSet;

use tribunal::time::Instant;
use tribunal::trace::narration::caption::{Badge, Caption, Outage};

/// The duration of a movement and of the pauses before and after it, in milliseconds of animation time.
pub(super) const MOVE_MS: i64 = 1_000;
pub(super) const PAUSE_BEFORE_MS: i64 = 250;
pub(super) const PAUSE_AFTER_MS: i64 = 350;
/// The delay between consecutive records of a batch, in milliseconds.
pub(super) const RECORD_GAP_MS: i64 = 300;
/// The time that a truncated record takes to fall out of its log, in milliseconds.
pub(super) const FALL_MS: i64 = 700;

/// The box of a client or a broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Participant {
    Producer,
    Consumer(usize),
    Broker(usize),
}

/// An undirected network link.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct LinkEnds(pub(super) Participant, pub(super) Participant);

impl LinkEnds {
    pub(super) fn between(a: Participant, b: Participant) -> Self {
        Self(a.min(b), a.max(b))
    }
}

/// A position in the drawing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Anchor {
    Slot {
        broker: usize,
        slot: usize,
    },
    /// A record's entry in a client's list.
    ListEntry(Participant, usize),
    /// The badge next to a record's entry in a client's list.
    Note(Participant, usize),
    LeaderStar(usize),
    Controller,
    /// The center of a box.
    Center(Participant),
}

impl Anchor {
    /// Returns the client or broker whose network links lead to this position.
    pub(super) fn node(self) -> Option<Participant> {
        match self {
            Self::Slot { broker, .. } => Some(Participant::Broker(broker)),
            Self::ListEntry(node, _) | Self::Note(node, _) | Self::Center(node) => Some(node),
            Self::LeaderStar(_) | Self::Controller => None,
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
    Placeholder {
        broker: usize,
        slot: usize,
        record: usize,
    },
    /// A badge above a slot.
    SlotBadge {
        broker: usize,
        slot: usize,
        badge: Badge,
    },
    /// A record in a client's list.
    ListEntry {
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
    LinkFailure(LinkEnds),
    Leader(usize),
}

/// A part of the drawing that shows at most one element at a time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum OverlaySlot {
    Slot(usize, usize),
    SlotBadge(usize, usize),
    ListEntry(Participant, usize),
    Note(Participant, usize),
    Status(Participant),
    Down(Participant),
    LinkFailure(LinkEnds),
    Leader,
}

impl Overlay {
    pub(super) fn subject(&self) -> OverlaySlot {
        match *self {
            Self::Record { broker, slot, .. } | Self::Placeholder { broker, slot, .. } => OverlaySlot::Slot(broker, slot),
            Self::SlotBadge { broker, slot, .. } => OverlaySlot::SlotBadge(broker, slot),
            Self::ListEntry { client, record, .. } => OverlaySlot::ListEntry(client, record),
            Self::Note { client, record, .. } => OverlaySlot::Note(client, record),
            Self::Status(client, _) => OverlaySlot::Status(client),
            Self::Down(node, _) => OverlaySlot::Down(node),
            Self::LinkFailure(link) => OverlaySlot::LinkFailure(link),
            Self::Leader(_) => OverlaySlot::Leader,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum MovingItem {
    Record(usize),
    /// The leader's acknowledgment of a record.
    Ack(usize),
    LeaderStar,
}

/// A visual change. Each change has a delay in milliseconds, measured from the end of the animation step's initial pause
/// ([`PAUSE_BEFORE_MS`]).
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Effect {
    Show(Overlay, i64),
    Hide {
        subject: OverlaySlot,
        falls: bool,
        after: i64,
    },
    /// A movement. If `is_lost` is set, the item falls before it arrives.
    Move {
        item: MovingItem,
        from: Anchor,
        to: Anchor,
        is_lost: bool,
        after: i64,
    },
}

impl Effect {
    pub(super) fn movement(item: MovingItem, from: Anchor, to: Anchor) -> Self {
        Self::Move { item, from, to, is_lost: false, after: 0 }
    }

    pub(super) fn hide(subject: OverlaySlot) -> Self {
        Self::Hide { subject, falls: false, after: 0 }
    }

    pub(super) fn delayed(mut self, by: i64) -> Self {
        let (Self::Show(_, after) | Self::Hide { after, .. } | Self::Move { after, .. }) = &mut self;
        *after += by;
        self
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SceneStepKind {
    Append,
    Ack,
    Replicate,
    Read,
    Process,
    Commit,
    LinkFailure,
    Crash,
    Elect,
    Recover,
    Remove,
    Other,
    End,
}

#[derive(Clone, Debug)]
pub(super) struct SceneStep {
    pub(super) at: Instant,
    pub(super) kind: SceneStepKind,
    /// The caption, or `None` if this animation step changes the drawing without a caption.
    pub(super) caption: Option<Caption>,
    pub(super) actors: BTreeSet<Participant>,
    pub(super) records: BTreeSet<usize>,
    pub(super) effects: Vec<Effect>,
}

impl SceneStep {
    pub(super) fn is_silent(&self) -> bool {
        self.caption.is_none()
    }

    /// Returns the delay before the last movement of this animation step starts.
    pub(super) fn last_move(&self) -> i64 {
        self.effects
            .iter()
            .filter_map(|effect| if let Effect::Move { after, .. } = effect { Some(*after) } else { None })
            .max()
            .unwrap_or(0)
    }
}
