//! One picture of the cluster: SVG elements, the areas that the user can click, and the records
//! that travel.

use serde::{Deserialize, Serialize};
use tribunal_console::markup;
use tribunal_screen::flow::Tone;

use super::font::Font;
use super::geometry::{Area, Point};

/// The space that is available for a drawing, in CSS pixels. A drawing never exceeds the width. It
/// exceeds the height only if leaders and offsets would not fit otherwise.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
pub(crate) struct Viewport {
    pub width: i64,
    pub height: i64,
}

impl Viewport {
    pub const WIDE: Self = Self { width: 920, height: 560 };
    pub const PHONE: Self = Self { width: 366, height: 560 };

    /// Limits a size that a browser has reported to the sizes that the layout supports.
    pub fn bounded(self) -> Self {
        Self { width: self.width.clamp(296, 1_240), height: self.height.clamp(420, 900) }
    }

    /// Returns whether the clients are drawn above and below the cluster instead of next to it.
    pub fn is_narrow(self) -> bool {
        self.width < 680
    }
}

/// The drawing order. A later layer covers an earlier one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Layer {
    Link,
    Card,
    Slot,
    Record,
    Text,
    Marker,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Part {
    pub layer: Layer,
    pub svg: String,
    /// Whether the part is a record that appears only when the traveling records have arrived.
    pub arrives: bool,
}

/// Something that the user can act on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Subject {
    Process(String),
    Link([String; 2]),
    Record {
        partition: String,
        offset: u64,
        key: String,
    },
    /// A row of the table.
    Partition(String),
    Group(String),
    /// The heading of the table, which sorts and filters it.
    Rows,
    Control(Control),
    /// A button of the playground on the card of a process.
    Act(tribunal_play::Action),
}

/// A button of the playground that is part of the drawing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Control {
    Send,
    Topic,
    AddConsumer,
    AddBroker,
}

/// An area that the user can click.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Hotspot {
    pub subject: Subject,
    pub label: String,
    /// What is known about the subject at this step, including the details that the drawing has no
    /// room for.
    pub facts: Vec<String>,
    pub area: Area,
    /// The whole course of a link, in SVG syntax.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub path: String,
    /// Whether another hotspot has the same subject, so that the keyboard can skip this one.
    pub is_repeated: bool,
    /// The points of `path`.
    #[serde(skip)]
    pub points: Vec<Point>,
    /// Whether the process is not running, or the link has failed.
    #[serde(skip)]
    pub is_down: bool,
}

impl Hotspot {
    pub fn new(subject: Subject, label: String, area: Area) -> Self {
        Self {
            subject,
            label,
            facts: Vec::new(),
            area,
            path: String::new(),
            is_repeated: false,
            points: Vec::new(),
            is_down: false,
        }
    }
}

/// A record or a response that travels along a path.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Move {
    /// The traveling thing, centered on the origin.
    pub svg: String,
    pub points: Vec<Point>,
    /// Whether the path ends at a failed link.
    pub is_dropped: bool,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Drawing {
    pub size: Point,
    /// The parts in drawing order.
    pub parts: Vec<Part>,
    pub hotspots: Vec<Hotspot>,
    pub moves: Vec<Move>,
    /// The room for buttons on the card of each process that has some.
    pub toolbars: Vec<(String, Area)>,
    /// A description for screen readers.
    pub description: String,
    /// The estimated area of each text, with which the tests find overlaps.
    #[cfg(test)]
    pub texts: Vec<(Area, String)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Align {
    Left,
    Center,
}

/// The position and the look of a text. `at` is the point on the baseline to which the text is
/// aligned.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Pen {
    pub at: Point,
    pub font: Font,
    pub align: Align,
}

impl Pen {
    pub fn left(at: Point, font: Font) -> Self {
        Self { at, font, align: Align::Left }
    }

    pub fn center(at: Point, font: Font) -> Self {
        Self { at, font, align: Align::Center }
    }

    pub fn svg(self, class: &str, text: &str) -> String {
        let Self { at: (x, y), font: Font { size, is_bold }, align } = self;
        let anchor = match align {
            Align::Left => "",
            Align::Center => " text-anchor=\"middle\"",
        };
        let weight = if is_bold { " bold" } else { "" };
        format!(
            "<text x=\"{x}\" y=\"{y}\" font-size=\"{size}\" \
             class=\"{class}{weight}\"{anchor}>{}</text>",
            markup::content(text)
        )
    }
}

pub(crate) fn rect_svg(class: &str, Area { x, y, width, height }: Area, radius: i64) -> String {
    format!(
        "<rect class=\"{class}\" x=\"{x}\" y=\"{y}\" width=\"{}\" height=\"{}\" rx=\"{radius}\"/>",
        width.max(0),
        height.max(0)
    )
}

/// Returns the font for a tone. Color never carries a meaning alone, so the tones that demand
/// attention are also bold.
pub(crate) fn font_for(tone: Tone, font: Font) -> Font {
    Font {
        is_bold: font.is_bold || matches!(tone, Tone::Bad | Tone::Leader | Tone::Strong),
        ..font
    }
}

impl Drawing {
    pub fn add(&mut self, layer: Layer, svg: String) {
        self.parts.push(Part { layer, svg, arrives: false });
    }

    pub fn rect(&mut self, layer: Layer, class: &str, area: Area, radius: i64) {
        self.add(layer, rect_svg(class, area, radius));
    }

    pub fn path(&mut self, layer: Layer, class: &str, data: &str) {
        self.add(layer, format!("<path class=\"{class}\" d=\"{data}\"/>"));
    }

    /// Draws a text and returns its width.
    pub fn text(&mut self, pen: Pen, class: &str, text: &str) -> i64 {
        if text.is_empty() {
            return 0;
        }
        let width = pen.font.width(text);
        #[cfg(test)]
        {
            let before = match pen.align {
                Align::Left => 0,
                Align::Center => width / 2,
            };
            let area = Area::new(
                pen.at.0 - before,
                pen.at.1 - pen.font.size * 4 / 5,
                width,
                pen.font.size,
            );
            self.texts.push((area, text.to_owned()));
        }
        self.add(Layer::Text, pen.svg(class, text));
        width
    }

    /// Adds another drawing at a position.
    #[cfg(not(target_family = "wasm"))]
    pub fn insert(&mut self, other: Self, (x, y): Point) {
        let moved = |svg| match (x, y) {
            (0, 0) => svg,
            _ => format!("<g transform=\"translate({x} {y})\">{svg}</g>"),
        };
        self.parts.extend(other.parts.into_iter().map(|it| Part { svg: moved(it.svg), ..it }));
        for mut movement in other.moves {
            movement.points.iter_mut().for_each(|point| *point = (point.0 + x, point.1 + y));
            self.moves.push(movement);
        }
    }

    /// Returns all parts as SVG elements.
    pub fn svg(&self) -> String {
        self.parts.iter().map(|part| part.svg.as_str()).collect()
    }
}
