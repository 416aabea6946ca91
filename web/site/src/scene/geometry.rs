//! Rectangles and paths, in CSS pixels.

use std::fmt::Write as _;

use serde::Serialize;

pub(crate) type Point = (i64, i64);

/// The number of straight segments that stand for a curve when a record travels along it.
const CURVE_SEGMENTS: i64 = 8;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Area {
    pub x: i64,
    pub y: i64,
    pub width: i64,
    pub height: i64,
}

impl Area {
    pub(crate) const fn new(x: i64, y: i64, width: i64, height: i64) -> Self {
        Self { x, y, width, height }
    }

    pub(crate) fn around((x, y): Point, (width, height): Point) -> Self {
        Self::new(x - width / 2, y - height / 2, width, height)
    }

    pub(crate) fn right(self) -> i64 {
        self.x + self.width
    }

    pub(crate) fn bottom(self) -> i64 {
        self.y + self.height
    }

    pub(crate) fn center(self) -> Point {
        (self.x + self.width / 2, self.y + self.height / 2)
    }

    pub(crate) fn inset(self, x: i64, y: i64) -> Self {
        Self::new(self.x + x, self.y + y, self.width - 2 * x, self.height - 2 * y)
    }

    pub(crate) fn overlaps(self, other: Self) -> bool {
        self.x < other.right()
            && other.x < self.right()
            && self.y < other.bottom()
            && other.y < self.bottom()
    }
}

/// A line that consists of straight and curved segments.
#[derive(Clone, Debug)]
pub(crate) struct Path {
    /// The path in SVG syntax.
    pub data: String,
    /// Points that approximate the path.
    pub points: Vec<Point>,
}

impl Path {
    pub fn new(start @ (x, y): Point) -> Self {
        Self { data: format!("M{x} {y}"), points: vec![start] }
    }

    pub fn line_to(mut self, end @ (x, y): Point) -> Self {
        let _ = write!(self.data, "L{x} {y}");
        self.points.push(end);
        self
    }

    /// Adds a cubic Bézier curve.
    pub fn curve_to(mut self, first: Point, second: Point, end: Point) -> Self {
        let start = self.points.last().copied().unwrap_or(end);
        let _ = write!(
            self.data,
            "C{} {} {} {} {} {}",
            first.0, first.1, second.0, second.1, end.0, end.1
        );
        for done in 1..=CURVE_SEGMENTS {
            let left = CURVE_SEGMENTS - done;
            let mix = |a: i64, b: i64, c: i64, d: i64| {
                (a * left.pow(3)
                    + 3 * b * left.pow(2) * done
                    + 3 * c * left * done.pow(2)
                    + d * done.pow(3))
                    / CURVE_SEGMENTS.pow(3)
            };
            self.points.push((
                mix(start.0, first.0, second.0, end.0),
                mix(start.1, first.1, second.1, end.1),
            ));
        }
        self
    }
}

/// Converts a number of things to the type of a coordinate.
pub(crate) fn count(things: usize) -> i64 {
    i64::try_from(things).unwrap_or(i64::MAX)
}
