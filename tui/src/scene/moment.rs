//! A moment: one sentence, and what it changes in the picture. Brokers, readers, records and slots are indexes of the cast.

use std::collections::BTreeSet;

use tribunal::time::Instant;

/// A record's way, in milliseconds of the picture; a breath before it, and a rest after it.
pub(super) const FLIGHT: i64 = 1_000;
pub(super) const BREATH: i64 = 250;
pub(super) const REST: i64 = 350;
/// When the next record of a batch follows.
pub(super) const NEXT: i64 = 300;
/// When a record that was cut from a log has fallen out.
pub(super) const FALLEN: i64 = 700;

/// A box that links end at.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Node {
    Shop,
    Reader(usize),
    Broker(usize),
}

/// A link, whichever way it is used.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Link(pub(super) Node, pub(super) Node);

impl Link {
    pub(super) fn between(one: Node, other: Node) -> Self {
        Self(one.min(other), one.max(other))
    }
}

/// A place in the picture.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Spot {
    Slot {
        broker: usize,
        slot: usize,
    },
    /// A record's line in the list of a client.
    Line(Node, usize),
    /// The note beside that line.
    Note(Node, usize),
    Star(usize),
    Controller,
    /// A box as a whole.
    Whole(Node),
}

impl Spot {
    /// The box whose links lead to it.
    pub(super) fn node(self) -> Option<Node> {
        match self {
            Self::Slot { broker, .. } => Some(Node::Broker(broker)),
            Self::Line(node, _) | Self::Note(node, _) | Self::Whole(node) => Some(node),
            Self::Star(_) | Self::Controller => None,
        }
    }
}

/// What is seen for a while.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Seen {
    Record {
        broker: usize,
        slot: usize,
        record: usize,
    },
    /// Where a record should be that no live log has.
    Hole {
        broker: usize,
        slot: usize,
        record: usize,
    },
    /// A word above a slot.
    Mark {
        broker: usize,
        slot: usize,
        word: &'static str,
    },
    /// A record in the list of a client.
    Line {
        client: Node,
        record: usize,
        is_missing: bool,
    },
    Note {
        client: Node,
        record: usize,
        note: String,
    },
    /// The line below the name of a client.
    Status(Node, String),
    /// With the word for it.
    Down(Node, &'static str),
    Cut(Link),
    Leader(usize),
}

/// One thing is seen at a time for each of these.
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
    /// What a leader answers about a record.
    Answer(usize, &'static str),
    Star,
}

/// What a moment does, so many milliseconds after its breath.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Act {
    See(Seen, i64),
    Hide {
        subject: Subject,
        falls: bool,
        after: i64,
    },
    /// What is lost falls before it arrives.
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

/// A sentence that several actors and records can share: `b1 and b2 copy them.`
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Phrase {
    /// For one actor, and for several.
    pub(super) verb: [&'static str; 2],
    /// What follows the verb. `{}` stands for the records.
    pub(super) rest: String,
}

#[derive(Clone, Debug)]
pub(super) struct Moment {
    pub(super) at: Instant,
    pub(super) kind: MomentKind,
    /// Empty, and without a phrase: nobody needs to hear of it.
    pub(super) say: String,
    pub(super) phrase: Option<Phrase>,
    pub(super) actors: BTreeSet<Node>,
    pub(super) records: BTreeSet<usize>,
    pub(super) acts: Vec<Act>,
}

impl Moment {
    pub(super) fn is_silent(&self) -> bool {
        self.say.is_empty() && self.phrase.is_none()
    }

    /// When its last move begins.
    pub(super) fn last_move(&self) -> i64 {
        self.acts.iter().filter_map(|act| if let Act::Fly { after, .. } = act { Some(*after) } else { None }).max().unwrap_or(0)
    }
}
