//! What a reader can click in a picture and when, and the picture in words for who does not see it. Both come from its plan.

use serde::Serialize;

use super::cast::{Cast, listed};
use super::moment::{Link, Node, Seen, Spot, Subject};
use super::places::{Area, Places, Point};
use super::plan::Plan;

/// A part of a picture that does something.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct SceneTarget {
    /// What it does, for a button.
    pub label: String,
    #[serde(flatten)]
    pub kind: TargetKind,
    /// When it is there, in milliseconds of the picture: from, until.
    pub times: Vec<(i64, i64)>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "kind", rename_all = "kebab-case")]
pub enum TargetKind {
    Machine {
        name: String,
        area: Area,
    },
    /// `ends`: by the names of the scenario.
    Link {
        ends: [String; 2],
        way: Vec<Point>,
        middle: Point,
    },
    /// `record`: its place among those of the picture, from 0. `is_first`: the one of its copies that keys stop at.
    Record {
        record: usize,
        area: Area,
        is_first: bool,
    },
}

/// Later ones lie above earlier ones.
pub(super) fn targets(places: &Places, plan: &Plan, cast: &Cast) -> Vec<SceneTarget> {
    let mut targets = Vec::new();
    for link in links(cast) {
        let way = places.link(link.0, link.1);
        targets.push(SceneTarget {
            label: format!("Cut the link between {} and {}", cast.name(link.0), cast.name(link.1)),
            kind: TargetKind::Link { ends: [cast.id(link.0), cast.id(link.1)], middle: places.middle_of(link), way },
            times: plan.times(|time| plan.is_used(link, time) && plan.works(link, time)),
        });
    }
    for broker in 0..cast.brokers.len() {
        let (node, area) = (Node::Broker(broker), places.broker(broker));
        targets.push(SceneTarget {
            label: format!("Crash {}", cast.name(node)),
            kind: TargetKind::Machine { name: cast.id(node), area },
            times: plan.times(|time| !plan.is_down(node, time)),
        });
    }
    for span in &plan.spans {
        let (record, spot, size) = match span.seen {
            Seen::Record { broker, slot, record } | Seen::Hole { broker, slot, record } => {
                (record, Spot::Slot { broker, slot }, places.slot)
            }
            Seen::Line { client, record, .. } => (record, Spot::Line(client, record), places.chip),
            _ => continue,
        };
        let is_first = matches!(spot, Spot::Line(Node::Shop, _));
        targets.push(SceneTarget {
            label: format!("Follow {}", cast.words([record])),
            kind: TargetKind::Record { record, area: Area::around(places.point(spot), size), is_first },
            times: vec![(span.from, span.until.min(plan.length + 1))],
        });
    }
    targets.retain(|target| !target.times.is_empty());
    targets
}

/// The links that are in use while one of their ends leads.
pub(super) fn links(cast: &Cast) -> Vec<Link> {
    let brokers = || cast.replicas.iter().copied().map(Node::Broker);
    let nodes = [Node::Shop].into_iter().chain((0..cast.readers.len()).map(Node::Reader)).chain(brokers());
    nodes.flat_map(|one| brokers().filter(move |other| one < *other).map(move |other| Link(one, other))).collect()
}

/// `b1 leads and has Alice’s order. b2 has Alice’s order. b3 is down and has Alice’s and Bob’s orders.`
pub(super) fn described(plan: &Plan, cast: &Cast, time: i64) -> String {
    let machine = |broker: usize| {
        let node = Node::Broker(broker);
        let has = |slot| match plan.seen(Subject::Slot(broker, slot), time) {
            Some(Seen::Record { record, .. }) => Some(*record),
            _ => None,
        };
        let records: Vec<usize> = (0..cast.offsets.len()).filter_map(has).collect();
        let state = if plan.is_down(node, time) { Some("is down") } else { plan.leads(broker, time).then_some("leads") };
        let has = format!("has {}", if records.is_empty() { "none of the records".to_owned() } else { cast.words(records) });
        format!("{} {}.", cast.name(node), listed(&state.map(str::to_owned).into_iter().chain([has]).collect::<Vec<_>>()))
    };
    (0..cast.brokers.len()).map(machine).collect::<Vec<_>>().join(" ")
}
