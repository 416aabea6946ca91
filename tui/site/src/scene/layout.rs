//! Defines the layouts, in SVG user units. The brokers form a triangle between the producer and the consumers, so a straight link
//! between two brokers never crosses the third broker. Brokers never change position.

use serde::Serialize;

use super::SceneForm;
use super::step::{Anchor, LinkEnds, Participant};

pub(super) type Point = (i64, i64);

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Area {
    pub x: i64,
    pub y: i64,
    pub width: i64,
    pub height: i64,
}

impl Area {
    const fn new(x: i64, y: i64, width: i64, height: i64) -> Self {
        Self { x, y, width, height }
    }

    pub(super) fn around((x, y): Point, (width, height): Point) -> Self {
        Self::new(x - width / 2, y - height / 2, width, height)
    }

    pub(super) fn middle(self) -> Point {
        (self.x + self.width / 2, self.y + self.height / 2)
    }
}

/// The positions and sizes of the boxes in one layout.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct SceneLayout {
    /// Whether the producer is above the cluster instead of next to it.
    pub(super) is_tall: bool,
    /// Whether the layout uses smaller fonts.
    pub(super) is_small: bool,
    /// The size of the drawing, excluding the caption.
    pub(super) size: Point,
    /// The sizes of a record in a log (`slot`) and in a client's list (`chip`).
    pub(super) slot: Point,
    pub(super) chip: Point,
    pub(super) kafka: Area,
    pub(super) controller: Area,
    producer: Area,
    /// The areas of the two consumers. If there is only one consumer, it is centered across both areas.
    consumers: [Area; 2],
    has_two_consumers: bool,
    brokers: [Area; 3],
}

/// The layout with the producer, the cluster and the consumers side by side.
const WIDE: SceneLayout = SceneLayout {
    is_tall: false,
    is_small: false,
    size: (1_200, 600),
    slot: (91, 58),
    chip: (68, 36),
    kafka: Area::new(254, 3, 702, 594),
    producer: Area::new(4, 204, 204, 192),
    consumers: [Area::new(992, 94, 204, 192), Area::new(992, 326, 204, 192)],
    has_two_consumers: true,
    controller: Area::new(830, 552, 104, 34),
    brokers: [Area::new(284, 42, 290, 134), Area::new(640, 239, 290, 134), Area::new(284, 436, 290, 134)],
};

/// The vertical layout for a phone.
const TALL: SceneLayout = SceneLayout {
    is_tall: true,
    is_small: true,
    size: (374, 532),
    slot: (51, 42),
    chip: (50, 32),
    kafka: Area::new(2, 94, 370, 298),
    producer: Area::new(2, 2, 370, 62),
    consumers: [Area::new(2, 422, 181, 108), Area::new(191, 422, 181, 108)],
    has_two_consumers: true,
    controller: Area::new(151, 232, 72, 26),
    brokers: [Area::new(7, 110, 162, 112), Area::new(106, 272, 162, 112), Area::new(205, 110, 162, 112)],
};

/// The vertical layout for each run in a comparison.
const HALF: SceneLayout = SceneLayout {
    is_small: false,
    size: (610, 532),
    slot: (80, 42),
    chip: (68, 32),
    kafka: Area::new(2, 94, 606, 298),
    producer: Area::new(2, 2, 606, 62),
    consumers: [Area::new(2, 422, 298, 108), Area::new(310, 422, 298, 108)],
    controller: Area::new(269, 232, 72, 26),
    brokers: [Area::new(14, 110, 250, 112), Area::new(180, 272, 250, 112), Area::new(346, 110, 250, 112)],
    ..TALL
};

impl SceneLayout {
    pub(super) fn new(form: SceneForm, consumers: usize) -> Self {
        let mut layout = match form {
            SceneForm::File | SceneForm::Page => WIDE,
            SceneForm::Half => HALF,
            SceneForm::Phone => TALL,
        };
        if consumers < 2 {
            let [first, _] = layout.consumers;
            let only = if layout.is_tall { Area { y: first.y, ..layout.producer } } else { Area { x: first.x, ..layout.producer } };
            (layout.consumers, layout.has_two_consumers) = ([only; 2], false);
            if layout.is_tall {
                layout.size.1 = only.y + only.height + 2;
            }
        }
        layout
    }

    pub(super) fn broker(&self, index: usize) -> Area {
        self.brokers.get(index).copied().unwrap_or(self.controller)
    }

    pub(super) fn area(&self, node: Participant) -> Area {
        match node {
            Participant::Broker(broker) => self.broker(broker),
            Participant::Producer => self.producer,
            Participant::Consumer(consumer) => self.consumers.get(consumer).copied().unwrap_or(self.controller),
        }
    }

    /// Returns whether a client's records are listed next to its name instead of below it.
    pub(super) fn is_flat(&self, client: Participant) -> bool {
        self.is_tall && (client == Participant::Producer || !self.has_two_consumers)
    }

    /// Returns the coordinates of the center of a [`Anchor`].
    pub(super) fn point(&self, anchor_point: Anchor) -> Point {
        let number = |index: usize| i64::try_from(index).unwrap_or(0);
        match anchor_point {
            Anchor::Slot { broker, slot } => {
                let Area { x, y, width, height } = self.broker(broker);
                (
                    x + (width - 3 * self.slot.0) / 2 + self.slot.0 * number(slot) + self.slot.0 / 2,
                    y + height - 18 - self.slot.1 / 2,
                )
            }
            Anchor::ListEntry(client, record) => {
                let Area { x, y, width, height } = self.area(client);
                match (self.is_flat(client), self.is_tall) {
                    (true, _) => (x + width * 38 / 100 + number(record) * width * 33 / 100, y + height / 2),
                    (false, true) => (x + 12 + self.chip.0 / 2, y + 48 + number(record) * 37),
                    (false, false) => (x + 14 + self.chip.0 / 2, y + 92 + number(record) * 48),
                }
            }
            Anchor::Note(client, record) => {
                let (x, y) = self.point(Anchor::ListEntry(client, record));
                (x + self.chip.0 / 2 + if self.is_small { 20 } else { 45 }, y)
            }
            Anchor::LeaderStar(broker) => (self.broker(broker).x + 20, self.broker(broker).y + 22),
            Anchor::Controller => self.controller.middle(),
            Anchor::Center(node) => self.area(node).middle(),
        }
    }

    /// Returns the vertices of the line between two boxes.
    pub(super) fn link(&self, from: Participant, to: Participant) -> Vec<Point> {
        match (from, to) {
            (Participant::Broker(_), Participant::Broker(_)) => {
                vec![edge(self.area(from), self.area(to)), edge(self.area(to), self.area(from))]
            }
            (Participant::Broker(_), _) => self.link(to, from).into_iter().rev().collect(),
            _ if self.is_tall => self.link_from_above_or_below(from, self.area(to)),
            _ => self.link_from_beside(from, self.area(to)),
        }
    }

    /// Returns the position of a link's failure marker, which is the midpoint of the link's longest segment.
    pub(super) fn middle_of(&self, link: LinkEnds) -> Point {
        let points = self.link(link.0, link.1);
        let parts = points.iter().zip(points.iter().skip(1));
        let longest = parts.max_by_key(|(from, to)| (from.0 - to.0).abs() + (from.1 - to.1).abs());
        longest.map(|(from, to)| (from.0.midpoint(to.0), from.1.midpoint(to.1))).unwrap_or_default()
    }

    fn link_from_above_or_below(&self, client: Participant, broker_area: Area) -> Vec<Point> {
        let (area, middle) = (self.area(client), broker_area.middle().0);
        let Participant::Consumer(consumer) = client else { return vec![(middle, area.y + area.height), (middle, broker_area.y)] };
        // Route the link around the bottom broker, and give each consumer a separate line.
        let second = i64::from(consumer > 0);
        let x = match () {
            () if (middle - self.size.0 / 2).abs() < 5 => middle - 30 + 60 * second,
            () if middle < self.size.0 / 2 => broker_area.x + 12 + 20 * second,
            () => broker_area.x + broker_area.width - 32 + 20 * second,
        };
        let end = (x, broker_area.y + broker_area.height);
        if (area.x + 10..area.x + area.width - 10).contains(&x) {
            return vec![(x, area.y), end];
        }
        let (client_end, route) = (area.middle().0, area.y - 15);
        vec![(client_end, area.y), (client_end, route), (x, route), end]
    }

    fn link_from_beside(&self, client: Participant, broker_area: Area) -> Vec<Point> {
        let area = self.area(client);
        let ((x, y), broker_y) = (area.middle(), broker_area.middle().1);
        let is_producer = client == Participant::Producer;
        let side = if is_producer { broker_area.x } else { broker_area.x + broker_area.width };
        if let (Participant::Consumer(consumer), true) = (client, self.has_two_consumers) {
            // Route this link through the gap between the cluster and the consumers, so that it does not cross another broker.
            let (route, end) = if consumer == 0 { (area.x - 12, broker_y - 16) } else { (area.x - 24, broker_y + 16) };
            let route = if broker_y > self.size.1 * 2 / 3 { 2 * area.x - 36 - route } else { route };
            if (area.y + 14..area.y + area.height - 14).contains(&end) {
                return vec![(area.x, end), (side, end)];
            }
            return vec![(area.x, y), (route, y), (route, end), (side, end)];
        }
        let start = if (broker_y - y).abs() < 20 {
            (if is_producer { area.x + area.width } else { area.x }, broker_y)
        } else {
            (if is_producer { x + 30 } else { x - 30 }, if broker_y < y { area.y } else { area.y + area.height })
        };
        vec![start, (side, broker_y)]
    }
}

/// Returns the point at which the line between the centers of two areas leaves the first area.
fn edge(area: Area, towards: Area) -> Point {
    let ((x, y), (to_x, to_y)) = (area.middle(), towards.middle());
    let (dx, dy) = (to_x - x, to_y - y);
    // Find the first border that the line crosses, as a fraction of the line's length.
    let (numerator, denominator) =
        if area.width * dy.abs() < area.height * dx.abs() { (area.width / 2, dx.abs()) } else { (area.height / 2, dy.abs()) };
    (x + dx * numerator / denominator.max(1), y + dy * numerator / denominator.max(1))
}
