//! Exports part of a run as an animated SVG. The file contains no scripts, so code hosting sites
//! and browsers display it like any other image.
//!
//! Each distinct version of a screen row is drawn once, and a style sheet makes that version
//! visible at the right times. Users who prefer reduced motion, and viewers without CSS support,
//! see a single static frame.
//!
//! Invariant: the same frames always produce the same bytes.

use std::fmt::Write as _;

use ratatui_core::buffer::Buffer;
use tribunal_core::sorted::SortedMap;
use tribunal_core::time::Duration;

use super::{rows, svg};

/// A frame and its display time.
pub struct TimedFrame {
    pub buffer: Buffer,
    pub time: Duration,
}

/// One distinct version of a screen row.
struct RowVersion {
    shapes: String,
    /// Whether each frame contains this version of the row.
    visible: Vec<bool>,
}

/// Renders frames of equal size as a looping animation. `static_frame` is the index of the frame to
/// show when animation is disabled.
#[must_use]
pub fn animated_svg(frames: &[TimedFrame], static_frame: usize) -> String {
    let Some(first) = frames.first() else { return String::new() };
    let mut versions: Vec<RowVersion> = Vec::new();
    for line in 0..usize::from(first.buffer.area.height) {
        let mut contents: SortedMap<String, Vec<bool>> = SortedMap::new();
        for (index, frame) in frames.iter().enumerate() {
            let Some(row) = rows(&frame.buffer).nth(line) else { continue };
            let shapes = svg::row(row, line);
            if let Some(visible) =
                contents.entry(shapes).or_insert_with(|| vec![false; frames.len()]).get_mut(index)
            {
                *visible = true;
            }
        }
        // A blank row needs no shapes.
        versions.extend(
            contents
                .into_iter()
                .filter(|(shapes, _)| !shapes.is_empty())
                .map(|(shapes, visible)| RowVersion { shapes, visible }),
        );
    }
    let mut patterns: Vec<&Vec<bool>> = versions
        .iter()
        .map(|row| &row.visible)
        .filter(|visible| visible.contains(&false))
        .collect();
    patterns.sort_unstable();
    patterns.dedup();
    let mut out = svg::begin(&first.buffer);
    out.push_str(&style(frames, &patterns));
    for RowVersion { shapes, visible } in &versions {
        match patterns.binary_search(&visible) {
            Ok(pattern) => {
                let hidden = if visible.get(static_frame) == Some(&true) {
                    ""
                } else {
                    " visibility=\"hidden\""
                };
                let _ = write!(out, "<g class=\"p{pattern}\"{hidden}>\n{shapes}</g>\n");
            }
            Err(_) => out.push_str(shapes),
        }
    }
    out + "</svg>\n"
}

/// Returns a style sheet with one animation for each visibility pattern.
fn style(frames: &[TimedFrame], patterns: &[&Vec<bool>]) -> String {
    let total = frames.iter().map(|frame| frame.time.0).sum::<u64>().max(1);
    let mut out = String::from("<style>\n@media not (prefers-reduced-motion) {\n");
    for (number, visible) in patterns.iter().enumerate() {
        let _ = write!(out, "@keyframes p{number} {{");
        let (mut at, mut before) = (0, None);
        for (frame, is_shown) in frames.iter().zip(*visible) {
            if before != Some(*is_shown) {
                // Use thousandths of a percent, because one percent of a long animation spans
                // several frames.
                let thousandths = u128::from(at) * 100_000 / u128::from(total);
                let visibility = if *is_shown { "visible" } else { "hidden" };
                let _ = write!(
                    out,
                    " {}.{:03}% {{ visibility: {visibility} }}",
                    thousandths / 1_000,
                    thousandths % 1_000
                );
            }
            (at, before) = (at + frame.time.0, Some(*is_shown));
        }
        // Round the total, because the frame times may not add up to a whole number of
        // milliseconds.
        let millis = (total + 500) / 1_000;
        let seconds = format!("{}.{:03}", millis / 1_000, millis % 1_000);
        let _ = writeln!(
            out,
            " }}\n.p{number} {{ animation: p{number} {seconds}s step-end infinite }}"
        );
    }
    out + "}\n</style>\n"
}

#[cfg(test)]
mod tests {
    use ratatui_core::layout::Rect;
    use ratatui_core::style::Style;

    use super::*;

    fn frame(text: &str) -> TimedFrame {
        let mut buffer = Buffer::empty(Rect::new(0, 0, 8, 2));
        buffer.set_string(0, 0, "title", Style::new());
        buffer.set_string(0, 1, text, Style::new());
        TimedFrame { buffer, time: Duration::from_secs(2) }
    }

    #[test]
    fn row_shared_by_several_frames_is_written_to_svg_once() {
        let image = animated_svg(&[frame("one"), frame("two"), frame("one"), frame("")], 1);
        assert_eq!(
            [
                image.matches(">title<").count(),
                image.matches(">one<").count(),
                image.matches(">two<").count()
            ],
            [1, 1, 1]
        );
        assert!(
            image.contains("0.000% { visibility: visible } 25.000% { visibility: hidden } 50.000%"),
            "{image}"
        );
        assert!(image.contains("8.000s step-end infinite"), "{image}");
        // With animation disabled, the second frame is shown.
        let static_frame = image
            .split("<g ")
            .find(|part| part.contains(">two<"))
            .expect("a frame contains the text `two`");
        assert!(!static_frame.contains("hidden"), "{static_frame}");
        assert!(!image.contains("<script"), "{image}");
    }

    #[test]
    fn svg_is_empty_for_zero_frames_and_static_for_one_frame() {
        assert_eq!(animated_svg(&[], 0), "");
        assert!(!animated_svg(&[frame("one")], 0).contains("@keyframes"));
    }
}
