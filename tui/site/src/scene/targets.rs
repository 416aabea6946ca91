//! Derives the clickable areas of an animation from its [`Schedule`], along with a text description for screen readers.

use serde::Serialize;

use super::cast::SceneCast;
use super::moment::{LinkEnds, Overlay, OverlaySlot, Participant, Spot};
use super::places::{Area, Places, Point};
use super::plan::Schedule;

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
pub(super) fn targets(places: &Places, plan: &Schedule, cast: &SceneCast) -> Vec<SceneTarget> {
    let mut targets = Vec::new();
    for link in links(cast) {
        let way = places.link(link.0, link.1);
        targets.push(SceneTarget {
            label: format!("Cut the link between {} and {}", cast.actor(link.0), cast.actor(link.1)),
            kind: TargetKind::Link { ends: [cast.id(link.0), cast.id(link.1)], middle: places.middle_of(link), way },
            times: plan.times(|time| plan.is_used(link, time) && plan.works(link, time)),
        });
    }
    for broker in 0..cast.brokers.len() {
        let (node, area) = (Participant::Broker(broker), places.broker(broker));
        targets.push(SceneTarget {
            label: format!("Crash {}", cast.actor(node)),
            kind: TargetKind::Machine { name: cast.id(node), area },
            times: plan.times(|time| !plan.is_down(node, time)),
        });
    }
    for span in &plan.spans {
        let (record, spot, size) = match span.seen {
            Overlay::Record { broker, slot, record } | Overlay::Hole { broker, slot, record } => {
                (record, Spot::Slot { broker, slot }, places.slot)
            }
            Overlay::Line { client, record, .. } => (record, Spot::Line(client, record), places.chip),
            _ => continue,
        };
        let is_first = matches!(spot, Spot::Line(Participant::Shop, _));
        targets.push(SceneTarget {
            label: format!("Follow {}", cast.describe([record])),
            kind: TargetKind::Record { record, area: Area::around(places.point(spot), size), is_first },
            times: vec![(span.from, span.until.min(plan.length + 1))],
        });
    }
    targets.retain(|target| !target.times.is_empty());
    targets
}

/// Returns every network link that would carry traffic if the broker at one end were the leader.
pub(super) fn links(cast: &SceneCast) -> Vec<LinkEnds> {
    let brokers = || cast.replicas.iter().copied().map(Participant::Broker);
    let nodes = [Participant::Shop].into_iter().chain((0..cast.readers.len()).map(Participant::Reader)).chain(brokers());
    nodes.flat_map(|one| brokers().filter(move |other| one < *other).map(move |other| LinkEnds(one, other))).collect()
}

/// Describes the brokers at the given time, for example `b1 is the leader and has Alice’s order. b2 has Alice’s order.`
pub(super) fn described(plan: &Schedule, cast: &SceneCast, time: i64) -> String {
    let machine = |broker: usize| {
        let node = Participant::Broker(broker);
        let has = |slot| match plan.seen(OverlaySlot::Slot(broker, slot), time) {
            Some(Overlay::Record { record, .. }) => Some(*record),
            _ => None,
        };
        let records: Vec<usize> = (0..cast.offsets.len()).filter_map(has).collect();
        let state = match () {
            () if plan.is_down(node, time) => "is down and ",
            () if plan.leads(broker, time) => "is the leader and ",
            () => "",
        };
        let held = if records.is_empty() { "none of the records".to_owned() } else { cast.describe(records).to_string() };
        format!("{} {state}has {held}.", cast.actor(node))
    };
    (0..cast.brokers.len()).map(machine).collect::<Vec<_>>().join(" ")
}
