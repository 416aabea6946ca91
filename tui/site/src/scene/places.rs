//! Defines the layouts, in SVG user units. The brokers form a triangle between the producer and the consumers, so a straight link
//! between two brokers never crosses the third broker. Brokers never change position.

use serde::Serialize;

use super::SceneForm;
use super::moment::{LinkEnds, Participant, Spot};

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
pub(super) struct Places {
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
    shop: Area,
    /// The areas of the two consumers. If there is only one consumer, it is centered across both areas.
    readers: [Area; 2],
    has_two_readers: bool,
    brokers: [Area; 3],
}

/// The layout with the producer, the cluster and the consumers side by side.
const WIDE: Places = Places {
    is_tall: false,
    is_small: false,
    size: (1_200, 600),
    slot: (91, 58),
    chip: (68, 36),
    kafka: Area::new(254, 3, 702, 594),
    shop: Area::new(4, 204, 204, 192),
    readers: [Area::new(992, 94, 204, 192), Area::new(992, 326, 204, 192)],
    has_two_readers: true,
    controller: Area::new(830, 552, 104, 34),
    brokers: [Area::new(284, 42, 290, 134), Area::new(640, 239, 290, 134), Area::new(284, 436, 290, 134)],
};

/// The vertical layout for a phone.
const TALL: Places = Places {
    is_tall: true,
    is_small: true,
    size: (374, 532),
    slot: (51, 42),
    chip: (50, 32),
    kafka: Area::new(2, 94, 370, 298),
    shop: Area::new(2, 2, 370, 62),
    readers: [Area::new(2, 422, 181, 108), Area::new(191, 422, 181, 108)],
    has_two_readers: true,
    controller: Area::new(151, 232, 72, 26),
    brokers: [Area::new(7, 110, 162, 112), Area::new(106, 272, 162, 112), Area::new(205, 110, 162, 112)],
};

/// The vertical layout for each run in a comparison.
const HALF: Places = Places {
    is_small: false,
    size: (610, 532),
    slot: (80, 42),
    chip: (68, 32),
    kafka: Area::new(2, 94, 606, 298),
    shop: Area::new(2, 2, 606, 62),
    readers: [Area::new(2, 422, 298, 108), Area::new(310, 422, 298, 108)],
    controller: Area::new(269, 232, 72, 26),
    brokers: [Area::new(14, 110, 250, 112), Area::new(180, 272, 250, 112), Area::new(346, 110, 250, 112)],
    ..TALL
};

impl Places {
    pub(super) fn of(form: SceneForm, readers: usize) -> Self {
        let mut places = match form {
            SceneForm::File | SceneForm::Page => WIDE,
            SceneForm::Half => HALF,
            SceneForm::Phone => TALL,
        };
        if readers < 2 {
            let [first, _] = places.readers;
            let only = if places.is_tall { Area { y: first.y, ..places.shop } } else { Area { x: first.x, ..places.shop } };
            (places.readers, places.has_two_readers) = ([only; 2], false);
            if places.is_tall {
                places.size.1 = only.y + only.height + 2;
            }
        }
        places
    }

    pub(super) fn broker(&self, index: usize) -> Area {
        self.brokers.get(index).copied().unwrap_or(self.controller)
    }

    pub(super) fn area(&self, node: Participant) -> Area {
        match node {
            Participant::Broker(broker) => self.broker(broker),
            Participant::Shop => self.shop,
            Participant::Reader(reader) => self.readers.get(reader).copied().unwrap_or(self.controller),
        }
    }

    /// Returns whether a client's records are listed next to its name instead of below it.
    pub(super) fn is_flat(&self, client: Participant) -> bool {
        self.is_tall && (client == Participant::Shop || !self.has_two_readers)
    }

    /// Returns the coordinates of the center of a [`Spot`].
    pub(super) fn point(&self, spot: Spot) -> Point {
        let number = |index: usize| i64::try_from(index).unwrap_or(0);
        match spot {
            Spot::Slot { broker, slot } => {
                let Area { x, y, width, height } = self.broker(broker);
                (
                    x + (width - 3 * self.slot.0) / 2 + self.slot.0 * number(slot) + self.slot.0 / 2,
                    y + height - 18 - self.slot.1 / 2,
                )
            }
            Spot::Line(client, record) => {
                let Area { x, y, width, height } = self.area(client);
                match (self.is_flat(client), self.is_tall) {
                    (true, _) => (x + width * 38 / 100 + number(record) * width * 33 / 100, y + height / 2),
                    (false, true) => (x + 12 + self.chip.0 / 2, y + 48 + number(record) * 37),
                    (false, false) => (x + 14 + self.chip.0 / 2, y + 92 + number(record) * 48),
                }
            }
            Spot::Note(client, record) => {
                let (x, y) = self.point(Spot::Line(client, record));
                (x + self.chip.0 / 2 + if self.is_small { 20 } else { 45 }, y)
            }
            Spot::Star(broker) => (self.broker(broker).x + 20, self.broker(broker).y + 22),
            Spot::Controller => self.controller.middle(),
            Spot::Whole(node) => self.area(node).middle(),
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
        let way = self.link(link.0, link.1);
        let parts = way.iter().zip(way.iter().skip(1));
        let longest = parts.max_by_key(|(from, to)| (from.0 - to.0).abs() + (from.1 - to.1).abs());
        longest.map(|(from, to)| (from.0.midpoint(to.0), from.1.midpoint(to.1))).unwrap_or_default()
    }

    fn link_from_above_or_below(&self, client: Participant, machine: Area) -> Vec<Point> {
        let (area, middle) = (self.area(client), machine.middle().0);
        let Participant::Reader(reader) = client else { return vec![(middle, area.y + area.height), (middle, machine.y)] };
        // Route the link around the bottom broker, and give each consumer a separate line.
        let second = i64::from(reader > 0);
        let x = match () {
            () if (middle - self.size.0 / 2).abs() < 5 => middle - 30 + 60 * second,
            () if middle < self.size.0 / 2 => machine.x + 12 + 20 * second,
            () => machine.x + machine.width - 32 + 20 * second,
        };
        let end = (x, machine.y + machine.height);
        if (area.x + 10..area.x + area.width - 10).contains(&x) {
            return vec![(x, area.y), end];
        }
        let (own, lane) = (area.middle().0, area.y - 15);
        vec![(own, area.y), (own, lane), (x, lane), end]
    }

    fn link_from_beside(&self, client: Participant, machine: Area) -> Vec<Point> {
        let area = self.area(client);
        let ((x, y), machine_y) = (area.middle(), machine.middle().1);
        let is_shop = client == Participant::Shop;
        let side = if is_shop { machine.x } else { machine.x + machine.width };
        if let (Participant::Reader(reader), true) = (client, self.has_two_readers) {
            // Route this link through the gap between the cluster and the consumers, so that it does not cross another broker.
            let (lane, end) = if reader == 0 { (area.x - 12, machine_y - 16) } else { (area.x - 24, machine_y + 16) };
            let lane = if machine_y > self.size.1 * 2 / 3 { 2 * area.x - 36 - lane } else { lane };
            if (area.y + 14..area.y + area.height - 14).contains(&end) {
                return vec![(area.x, end), (side, end)];
            }
            return vec![(area.x, y), (lane, y), (lane, end), (side, end)];
        }
        let start = if (machine_y - y).abs() < 20 {
            (if is_shop { area.x + area.width } else { area.x }, machine_y)
        } else {
            (if is_shop { x + 30 } else { x - 30 }, if machine_y < y { area.y } else { area.y + area.height })
        };
        vec![start, (side, machine_y)]
    }
}

/// Returns the point at which the line between the centers of two areas leaves the first area.
fn edge(area: Area, towards: Area) -> Point {
    let ((x, y), (to_x, to_y)) = (area.middle(), towards.middle());
    let (across, down) = (to_x - x, to_y - y);
    // Find the first border that the line crosses, as a fraction of the line's length.
    let (part, whole) = if area.width * down.abs() < area.height * across.abs() {
        (area.width / 2, across.abs())
    } else {
        (area.height / 2, down.abs())
    };
    (x + across * part / whole.max(1), y + down * part / whole.max(1))
}
