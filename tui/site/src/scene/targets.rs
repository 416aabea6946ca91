//! Derives the clickable areas of an animation from its [`Schedule`], along with a text description for screen readers.

use serde::Serialize;

use super::layout::{Area, Point, SceneLayout};
use super::participants::SceneParticipants;
use super::schedule::Schedule;
use super::step::{Anchor, LinkEnds, Overlay, OverlaySlot, Participant};

/// A clickable area of the animation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct SceneTarget {
    /// The action that a click performs, for use as a button label.
    pub label: String,
    #[serde(flatten)]
    pub kind: TargetKind,
    /// The intervals during which the area is clickable, as start and end times in milliseconds of animation time.
    pub times: Vec<(i64, i64)>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "kind", rename_all = "kebab-case")]
pub enum TargetKind {
    Machine {
        name: String,
        area: Area,
    },
    /// A network link. `ends` holds the names of the two processes in the scenario.
    Link {
        ends: [String; 2],
        way: Vec<Point>,
        middle: Point,
    },
    /// A record. `record` is its 0-based index in the animation, and `is_first` is true for the only copy of the record that can
    /// receive keyboard focus.
    Record {
        record: usize,
        area: Area,
        is_first: bool,
    },
}

/// Returns the clickable areas. If areas overlap, the area that is later in the list is on top.
pub(super) fn targets(layout: &SceneLayout, schedule: &Schedule, participants: &SceneParticipants) -> Vec<SceneTarget> {
    let mut targets = Vec::new();
    for link in links(participants) {
        let points = layout.link(link.0, link.1);
        targets.push(SceneTarget {
            label: format!("Cut the link between {} and {}", participants.actor(link.0), participants.actor(link.1)),
            kind: TargetKind::Link {
                ends: [participants.id(link.0), participants.id(link.1)],
                middle: layout.middle_of(link),
                way: points,
            },
            times: schedule.intervals(|time| schedule.is_used(link, time) && schedule.is_link_up(link, time)),
        });
    }
    for broker in 0..participants.brokers.len() {
        let (node, area) = (Participant::Broker(broker), layout.broker(broker));
        targets.push(SceneTarget {
            label: format!("Crash {}", participants.actor(node)),
            kind: TargetKind::Machine { name: participants.id(node), area },
            times: schedule.intervals(|time| !schedule.is_down(node, time)),
        });
    }
    for span in &schedule.spans {
        let (record, anchor_point, size) = match span.overlay {
            Overlay::Record { broker, slot, record } | Overlay::Placeholder { broker, slot, record } => {
                (record, Anchor::Slot { broker, slot }, layout.slot)
            }
            Overlay::ListEntry { client, record, .. } => (record, Anchor::ListEntry(client, record), layout.chip),
            _ => continue,
        };
        let is_first = matches!(anchor_point, Anchor::ListEntry(Participant::Producer, _));
        targets.push(SceneTarget {
            label: format!("Follow {}", participants.describe([record])),
            kind: TargetKind::Record { record, area: Area::around(layout.point(anchor_point), size), is_first },
            times: vec![(span.from, span.until.min(schedule.length + 1))],
        });
    }
    targets.retain(|target| !target.times.is_empty());
    targets
}

/// Returns every network link that would carry traffic if the broker at one end were the leader.
pub(super) fn links(participants: &SceneParticipants) -> Vec<LinkEnds> {
    let brokers = || participants.replicas.iter().copied().map(Participant::Broker);
    let nodes =
        [Participant::Producer].into_iter().chain((0..participants.consumers.len()).map(Participant::Consumer)).chain(brokers());
    nodes.flat_map(|a| brokers().filter(move |b| a < *b).map(move |b| LinkEnds(a, b))).collect()
}

/// Describes the brokers at the given time, for example `b1 is the leader and has Alice’s order. b2 has Alice’s order.`
pub(super) fn describe_brokers(schedule: &Schedule, participants: &SceneParticipants, time: i64) -> String {
    let describe_broker = |broker: usize| {
        let node = Participant::Broker(broker);
        let has = |slot| match schedule.overlay_at(OverlaySlot::Slot(broker, slot), time) {
            Some(Overlay::Record { record, .. }) => Some(*record),
            _ => None,
        };
        let records: Vec<usize> = (0..participants.offsets.len()).filter_map(has).collect();
        let state = match () {
            () if schedule.is_down(node, time) => "is down and ",
            () if schedule.leads(broker, time) => "is the leader and ",
            () => "",
        };
        let held = if records.is_empty() { "none of the records".to_owned() } else { participants.describe(records).to_string() };
        format!("{} {state}has {held}.", participants.actor(node))
    };
    (0..participants.brokers.len()).map(describe_broker).collect::<Vec<_>>().join(" ")
}
