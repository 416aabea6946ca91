//! Exports part of a run as an animated SVG. The file contains no scripts, so code hosting sites and browsers display it like any
//! other image.
//!
//! Each distinct version of a screen row is drawn once, and a style sheet makes that version visible at the right times. Users who
//! prefer reduced motion, and viewers without CSS support, see a single static frame.
//!
//! Invariant: the same frames always produce the same bytes.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use ratatui_core::buffer::Buffer;
use tribunal::time::Duration;

use super::{rows, svg};

/// A frame and its display time.
pub struct Shot {
    pub buffer: Buffer,
    pub time: Duration,
}

/// One distinct version of a screen row.
struct DrawnRow {
    shapes: String,
    /// Whether each frame contains this version of the row.
    shown: Vec<bool>,
}

/// Renders frames of equal size as a looping animation. `still` is the index of the frame to show when animation is disabled.
#[must_use]
pub fn moving(shots: &[Shot], still: usize) -> String {
    let Some(first) = shots.first() else { return String::new() };
    let mut drawn: Vec<DrawnRow> = Vec::new();
    for line in 0..usize::from(first.buffer.area.height) {
        let mut contents: BTreeMap<String, Vec<bool>> = BTreeMap::new();
        for (index, shot) in shots.iter().enumerate() {
            let Some(row) = rows(&shot.buffer).nth(line) else { continue };
            let shapes = svg::row(row, line);
            if let Some(shown) = contents.entry(shapes).or_insert_with(|| vec![false; shots.len()]).get_mut(index) {
                *shown = true;
            }
        }
        // A blank row needs no shapes.
        drawn.extend(
            contents.into_iter().filter(|(shapes, _)| !shapes.is_empty()).map(|(shapes, shown)| DrawnRow { shapes, shown }),
        );
    }
    let mut patterns: Vec<&Vec<bool>> = drawn.iter().map(|row| &row.shown).filter(|shown| shown.contains(&false)).collect();
    patterns.sort_unstable();
    patterns.dedup();
    let mut out = svg::begin(&first.buffer);
    out.push_str(&style(shots, &patterns));
    for DrawnRow { shapes, shown } in &drawn {
        match patterns.binary_search(&shown) {
            Ok(pattern) => {
                let hidden = if shown.get(still) == Some(&true) { "" } else { " visibility=\"hidden\"" };
                let _ = write!(out, "<g class=\"p{pattern}\"{hidden}>\n{shapes}</g>\n");
            }
            Err(_) => out.push_str(shapes),
        }
    }
    out + "</svg>\n"
}

/// Returns a style sheet with one animation for each visibility pattern.
fn style(shots: &[Shot], patterns: &[&Vec<bool>]) -> String {
    let total = shots.iter().map(|shot| shot.time.0).sum::<u64>().max(1);
    let mut out = String::from("<style>\n@media not (prefers-reduced-motion) {\n");
    for (number, shown) in patterns.iter().enumerate() {
        let _ = write!(out, "@keyframes p{number} {{");
        let (mut at, mut before) = (0, None);
        for (shot, is_shown) in shots.iter().zip(*shown) {
            if before != Some(*is_shown) {
                // Use thousandths of a percent, because one percent of a long animation spans several frames.
                let thousandths = u128::from(at) * 100_000 / u128::from(total);
                let visibility = if *is_shown { "visible" } else { "hidden" };
                let _ = write!(out, " {}.{:03}% {{ visibility: {visibility} }}", thousandths / 1_000, thousandths % 1_000);
            }
            (at, before) = (at + shot.time.0, Some(*is_shown));
        }
        // Round the total, because the frame times may not add up to a whole number of milliseconds.
        let millis = (total + 500) / 1_000;
        let seconds = format!("{}.{:03}", millis / 1_000, millis % 1_000);
        let _ = writeln!(out, " }}\n.p{number} {{ animation: p{number} {seconds}s step-end infinite }}");
    }
    out + "}\n</style>\n"
}

#[cfg(test)]
mod tests {
    use ratatui_core::layout::Rect;
    use ratatui_core::style::Style;

    use super::*;

    fn shot(text: &str) -> Shot {
        let mut buffer = Buffer::empty(Rect::new(0, 0, 8, 2));
        buffer.set_string(0, 0, "title", Style::new());
        buffer.set_string(0, 1, text, Style::new());
        Shot { buffer, time: Duration::from_secs(2) }
    }

    #[test]
    fn a_row_is_drawn_once_for_each_content_and_shown_in_its_time() {
        let picture = moving(&[shot("one"), shot("two"), shot("one"), shot("")], 1);
        assert_eq!(
            [picture.matches(">title<").count(), picture.matches(">one<").count(), picture.matches(">two<").count()],
            [1, 1, 1]
        );
        assert!(picture.contains("0.000% { visibility: visible } 25.000% { visibility: hidden } 50.000%"), "{picture}");
        assert!(picture.contains("8.000s step-end infinite"), "{picture}");
        // With animation disabled, the second frame is shown.
        let still = picture.split("<g ").find(|part| part.contains(">two<")).expect("a row");
        assert!(!still.contains("hidden"), "{still}");
        assert!(!picture.contains("<script"), "{picture}");
    }

    #[test]
    fn no_frame_gives_no_picture_and_one_has_no_motion() {
        assert_eq!(moving(&[], 0), "");
        assert!(!moving(&[shot("one")], 0).contains("@keyframes"));
    }
}
