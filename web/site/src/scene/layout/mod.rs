//! Lays out a [`Diagram`] in pixels. The `stage` paints its pieces, below the playground's controls.
//! `table` does the same for the cluster table.

mod description;
mod records;
mod stage;
#[cfg(test)]
mod subject_tests;
pub(crate) mod table;
#[cfg(test)]
mod table_tests;
#[cfg(test)]
mod tests;

use tribunal_core::sorted::StableSort;
use tribunal_screen::flow::diagram::{Detail, Diagram, Object};
use tribunal_screen::flow::{FlowOptions, Tone};

use super::drawing::{Control, Drawing, Hotspot, Subject, Viewport};
use super::geometry::Area;

/// The height of a button, which is the smallest target for a finger.
const TOUCH_TARGET: i64 = 44;
const TRAVEL_MARGIN: i64 = 24;
const CONTROLS_WIDTH: i64 = 640;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// The start page, which omits everything that a newcomer would have to look up.
    Introduction,
    Walkthrough,
    /// A figure between paragraphs, which is only as high as its subject.
    Chapter,
    /// The playground, which has buttons and whose logs keep growing.
    Playground,
}

struct Painter<'a> {
    diagram: &'a Diagram,
    viewport: Viewport,
    purpose: Purpose,
    drawing: Drawing,
}

/// Returns the options that make the model include as many partitions and offsets as a viewport can
/// show.
pub(crate) fn flow_options(viewport: Viewport, options: FlowOptions) -> FlowOptions {
    let cells = |pixels: i64| i32::try_from(pixels).unwrap_or(0);
    FlowOptions {
        columns: cells(viewport.width / 10),
        rows: cells(viewport.height / 36),
        ..options
    }
}

pub(crate) fn draw(diagram: &Diagram, viewport: Viewport, purpose: Purpose) -> Drawing {
    let simplified = (purpose == Purpose::Introduction).then(|| without_terms(diagram.clone()));
    let diagram = simplified.as_ref().unwrap_or(diagram);
    let mut painter = Painter { diagram, viewport, purpose, drawing: Drawing::default() };
    let top =
        if purpose == Purpose::Playground { controls(&mut painter.drawing, viewport) } else { 0 };
    let height = painter.stage(top);
    let mut drawing = painter.drawing;
    drawing.parts.stable_sort_by_key(|part| part.layer);
    // A record that followed a link along the edge would be cut off.
    for (x, _) in drawing.moves.iter_mut().flat_map(|it| &mut it.points) {
        *x = (*x).clamp(TRAVEL_MARGIN, viewport.width - TRAVEL_MARGIN);
    }
    Drawing {
        size: (viewport.width, height),
        description: description::diagram(diagram),
        ..drawing
    }
}

/// Removes the details that only make sense to a reader who knows Kafka's terms.
fn without_terms(mut diagram: Diagram) -> Diagram {
    let is_technical = |it: &Detail| matches!(it, Detail::Text(label) if matches!(label.tone, Tone::Dim | Tone::Plain));
    if let Some(figure) = &mut diagram.figure {
        for object in figure.below.iter_mut().chain(&mut figure.middle) {
            object.details.retain(|detail| !is_technical(detail));
        }
        for row in figure.panels.iter_mut().flat_map(|it| &mut it.rows) {
            row.note.take_if(|it| it.tone == Tone::Dim);
        }
    }
    diagram
}

/// Returns the `limit` objects with the highest priority, in their original order.
fn most_important<'a>(objects: impl Iterator<Item = &'a Object>, limit: usize) -> Vec<&'a Object> {
    let mut ranked = Vec::from_iter(objects.enumerate());
    ranked.stable_sort_by_key(|(_, object)| std::cmp::Reverse(object.priority));
    ranked.truncate(limit);
    ranked.stable_sort_by_key(|(index, _)| *index);
    ranked.into_iter().map(|(_, object)| object).collect()
}

impl Painter<'_> {
    fn is_narrow(&self) -> bool {
        self.viewport.is_narrow()
    }
}

/// Adds the row of the playground's controls, and returns its bottom.
fn controls(drawing: &mut Drawing, viewport: Viewport) -> i64 {
    let width = viewport.width.min(CONTROLS_WIDTH);
    let mut x = (viewport.width - width) / 2;
    for (control, [long, short], percent) in [
        (Control::Send, ["Send an order", "Send"], 22),
        (Control::AddConsumer, ["+ Consumer"; 2], 31),
        (Control::AddBroker, ["+ Broker"; 2], 24),
        (Control::Topic, ["Topic settings", "Topic"], 23),
    ] {
        let (share, label) =
            ((width + 6) * percent / 100, if viewport.is_narrow() { short } else { long });
        let area = Area::new(x, 0, share - 6, TOUCH_TARGET);
        drawing.hotspots.push(Hotspot::new(Subject::Control(control), label.to_owned(), area));
        x += share;
    }
    TOUCH_TARGET + 8
}
