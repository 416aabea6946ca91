//! Lists the areas of an animation that a player can make clickable, with the times at which they
//! are visible.

use serde::Serialize;

use super::animation::TimedShot;
use super::drawing::{Hotspot, Subject};
use super::geometry::{Area, Point};

/// A clickable area of the animation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct SceneTarget {
    /// The action that a click performs, for use as a button label.
    pub label: String,
    #[serde(flatten)]
    pub kind: TargetKind,
    /// The intervals during which the area is clickable, as start and end times in milliseconds of
    /// animation time.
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
    /// A record. `record` is its 0-based index in the animation's [`Focus`](super::Focus), and
    /// `is_first` is true for the only copy of the record that can receive keyboard focus.
    Record {
        record: usize,
        area: Area,
        is_first: bool,
    },
}

/// Returns the targets of the running brokers, of the links, and of the records whose offsets
/// `records` lists.
pub(super) fn targets(
    shots: &[TimedShot<'_>],
    brokers: &[String],
    records: &[Option<u64>],
) -> Vec<SceneTarget> {
    let mut targets: Vec<SceneTarget> = Vec::new();
    for TimedShot { shot, from, until } in shots {
        for Hotspot { subject, label, area, points, is_repeated, is_down, .. } in
            &shot.drawing.hotspots
        {
            let (label, kind) = match subject {
                Subject::Process(name) if brokers.contains(name) && !is_down => (
                    format!("Crash {name}"),
                    TargetKind::Machine { name: name.clone(), area: *area },
                ),
                Subject::Link(ends @ [first, second]) if !is_down => (
                    format!("Cut the link between {first} and {second}"),
                    TargetKind::Link {
                        ends: ends.clone(),
                        way: points.clone(),
                        middle: area.center(),
                    },
                ),
                Subject::Record { offset, .. }
                    if let Some(record) = records.iter().position(|own| *own == Some(*offset)) =>
                {
                    (
                        format!("Follow: {label}"),
                        TargetKind::Record { record, area: *area, is_first: !is_repeated },
                    )
                }
                _ => continue,
            };
            match targets.iter_mut().find(|target| target.kind == kind) {
                Some(target) => target.times.push((*from, *until)),
                None => targets.push(SceneTarget { label, kind, times: vec![(*from, *until)] }),
            }
        }
    }
    targets
}
