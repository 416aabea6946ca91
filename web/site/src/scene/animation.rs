//! Writes the steps of a run as one SVG file without scripts. CSS keyframes show each part for as
//! long as consecutive steps contain it.
//!
//! If animation is disabled, for example because the user prefers reduced motion, the file shows
//! the last step.

use std::fmt::Write as _;

use tribunal_console::markup;
use tribunal_core::sorted::SortedMap;
use tribunal_screen::flow::point_along;

use super::STYLE_SHEET;
use super::drawing::{Drawing, Layer, Move, Part, Pen};
use super::font::Font;
use super::geometry::{Point, count};
use super::storyboard::{MOVE_GAP_MS, MOVE_MS, Shot};

/// The time for which the last step is held before the animation repeats, in milliseconds.
const HOLD_MS: i64 = 3_000;
const FADE_MS: i64 = 120;
/// The number of keyframe intervals that approximate the movement of a record.
const MOVE_KEYFRAMES: i64 = 12;
const MARGIN: i64 = 12;

/// A step and the time in which it is shown, in milliseconds from the start of the animation.
pub(crate) struct TimedShot<'a> {
    pub shot: &'a Shot,
    pub from: i64,
    pub until: i64,
}

/// An element's offset and its opacity in percent at one time.
type Keyframe = (i64, Point, i64);

/// Returns the keyframes of an element that is visible from `from` until `until`, or until the end.
fn during(from: i64, until: Option<i64>) -> Vec<Keyframe> {
    let mut keys = if from == 0 {
        vec![(0, (0, 0), 100)]
    } else {
        vec![(from, (0, 0), 0), (from + FADE_MS, (0, 0), 100)]
    };
    keys.extend(until.into_iter().flat_map(|until| [(until - 1, (0, 0), 100), (until, (0, 0), 0)]));
    keys
}

/// Returns the keyframes of a record that starts to travel at the time `at`, and is fastest
/// halfway.
fn travel(movement: &Move, at: i64) -> Vec<Keyframe> {
    let cube = |part: i64| 4_000 * part.pow(3) / MOVE_KEYFRAMES.pow(3);
    let eased = |part: i64| {
        if part * 2 < MOVE_KEYFRAMES { cube(part) } else { 1_000 - cube(MOVE_KEYFRAMES - part) }
    };
    let place = |part| point_along(&movement.points, eased(part));
    let way = (0..=MOVE_KEYFRAMES)
        .map(|part| (at + 1 + MOVE_MS * part / MOVE_KEYFRAMES, place(part), 100));
    [(at, place(0), 0)]
        .into_iter()
        .chain(way)
        .chain([(at + MOVE_MS + 2 * FADE_MS, place(MOVE_KEYFRAMES), 0)])
        .collect()
}

fn declarations((_, (x, y), opacity): Keyframe) -> String {
    let opacity = i64::from(opacity > 0);
    if (x, y) == (0, 0) {
        format!("opacity:{opacity}")
    } else {
        format!("transform:translate({x}px,{y}px);opacity:{opacity}")
    }
}

/// Groups the parts that appear and disappear together, so that they share one animation.
fn elements(shots: &[TimedShot<'_>]) -> Vec<(String, Vec<Keyframe>)> {
    let mut groups: SortedMap<(Layer, i64, Option<i64>), String> = SortedMap::new();
    let mut open: SortedMap<(Layer, &str), i64> = SortedMap::new();
    for TimedShot { shot, from, .. } in shots {
        let mut visible = SortedMap::new();
        for Part { layer, svg, arrives } in &shot.drawing.parts {
            let key = (*layer, svg.as_str());
            let since =
                open.get(&key).copied().unwrap_or(from + if *arrives { MOVE_MS } else { 0 });
            visible.insert(key, since);
        }
        for ((layer, svg), since) in open.into_iter().filter(|(key, _)| !visible.contains_key(key))
        {
            *groups.entry((layer, since, Some(*from))).or_default() += svg;
        }
        open = visible;
    }
    for ((layer, svg), since) in open {
        *groups.entry((layer, since, None)).or_default() += svg;
    }
    let mut elements: Vec<_> =
        groups.into_iter().map(|((_, from, until), svg)| (svg, during(from, until))).collect();
    for TimedShot { shot, from, .. } in shots {
        elements.extend(
            (0..)
                .zip(&shot.drawing.moves)
                .map(|(index, it)| (it.svg.clone(), travel(it, from + index * MOVE_GAP_MS))),
        );
    }
    elements
}

/// Returns the captions, which stand above the drawing, and their height.
fn captions(shots: &[TimedShot<'_>], width: i64) -> (Vec<(String, Vec<Keyframe>)>, i64) {
    let fits =
        |font: &Font| shots.iter().all(|timed| font.wrap(&timed.shot.caption, width).len() <= 2);
    let font = Some(Font::bold(21)).filter(fits).unwrap_or(Font::regular(18));
    let line_height = font.size + 6;
    let wrapped: Vec<Vec<String>> =
        shots.iter().map(|timed| font.wrap(&timed.shot.caption, width)).collect();
    let height = count(wrapped.iter().map(Vec::len).max().unwrap_or(0)) * line_height + MARGIN;
    let mut elements = Vec::new();
    for (index, (timed, lines)) in shots.iter().zip(wrapped).enumerate() {
        let top = -(height + count(lines.len()) * line_height + MARGIN) / 2 - 4;
        let line = |(row, line): (i64, &String)| {
            Pen::center((width / 2, top + row * line_height), font).svg("plain", line)
        };
        let until = Some(timed.until).filter(|_| index + 1 < shots.len());
        elements.push(((1..).zip(&lines).map(line).collect(), during(timed.from, until)));
    }
    (elements, height)
}

/// Returns an animation. A file has a background and its captions, and honors
/// `prefers-reduced-motion`.
pub(crate) fn animated(title: &str, shots: &[TimedShot<'_>], is_file: bool) -> String {
    let size = shots
        .iter()
        .map(|timed| timed.shot.drawing.size)
        .fold((0, 0), |a, b| (a.0.max(b.0), a.1.max(b.1)));
    let (captions, top) = if is_file { captions(shots, size.0) } else { (Vec::new(), 0) };
    let length = shots.last().map_or(0, |last| last.until) + HOLD_MS;
    let (mut body, mut motion) =
        (String::new(), format!("g[id]{{animation:{length}ms linear infinite}}\n"));
    for (number, (svg, keys)) in elements(shots).into_iter().chain(captions).enumerate() {
        let [first, .., last] = *keys.as_slice() else {
            let _ = writeln!(body, "<g>{svg}</g>");
            continue;
        };
        let _ = writeln!(body, "<g id=\"p{number}\" style=\"{}\">{svg}</g>", declarations(last));
        let _ = write!(motion, "@keyframes p{number}{{from{{{}}}", declarations(first));
        for key in keys {
            // Keyframes that are one millisecond apart need distinct percentages.
            let part = key.0.clamp(0, length) * 1_000_000 / length;
            let _ =
                write!(motion, "{}.{:04}%{{{}}}", part / 10_000, part % 10_000, declarations(key));
        }
        let _ = writeln!(
            motion,
            "to{{{}}}}}#p{number}{{animation-name:p{number}}}",
            declarations(last)
        );
    }
    if is_file {
        // Browsers ignore `prefers-reduced-motion` inside an `img` element, so the URL fragment
        // `#still` also stops the animation.
        motion = format!(
            "@media (prefers-reduced-motion:no-preference){{{motion}}}\n\
             #still:target g{{animation:none}}"
        );
    }
    let description =
        shots.iter().map(|timed| timed.shot.caption.as_str()).collect::<Vec<_>>().join(" ");
    document((title, &description), size, top, &motion, &body)
}

/// Returns a single drawing as an SVG file.
pub(crate) fn still(title: &str, drawing: &Drawing) -> String {
    document((title, &drawing.description), drawing.size, 0, "", &drawing.svg())
}

/// `top` is the height that the body uses above the origin.
fn document(
    (title, description): (&str, &str),
    (width, height): Point,
    top: i64,
    motion: &str,
    body: &str,
) -> String {
    let (y, width, height) = (-top - MARGIN, width + 2 * MARGIN, height + top + 2 * MARGIN);
    format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" id=\"still\" class=\"scene\" \
         viewBox=\"-{MARGIN} {y} {width} {height}\" role=\"img\">\n<title>{}</title>\n\
         <desc>{}</desc>\n<style>\n{STYLE_SHEET}{motion}\n</style>\n\
         <rect class=\"ground\" x=\"-{MARGIN}\" y=\"{y}\" width=\"100%\" height=\"100%\"/>\n\
         {body}</svg>\n",
        markup::attribute(title),
        markup::attribute(description),
    )
}
