//! Writes an animation as one SVG file without scripts. Each element has CSS keyframes that move, scale and fade it.
//!
//! If animation is disabled, for example because the user prefers reduced motion, the file shows the final frame.

use std::fmt::Write as _;

use tribunal_console::markup;
use tribunal_screen::flow::point_along;

use super::layout::Point;
use super::step::MOVE_MS;

/// The time for which the final frame is held before the animation loops, in milliseconds.
const HOLD: i64 = 3_000;
pub(super) const FADE: i64 = 250;
/// The number of keyframe intervals used to approximate an ease-in-out movement.
const EASING_STEPS: i64 = 12;

/// A keyframe, which holds an element's position, size and opacity at one time. Size and opacity are percentages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Keyframe {
    pub(super) at: i64,
    pub(super) place: Point,
    pub(super) size: i64,
    pub(super) opacity: i64,
}

/// An element of the drawing. Elements in higher layers cover elements in lower layers.
pub(super) struct SvgElement {
    pub(super) layer: usize,
    pub(super) svg: String,
    pub(super) keys: Vec<Keyframe>,
}

impl Keyframe {
    /// Returns a keyframe for an element that does not move.
    pub(super) fn fixed(at: i64, opacity: i64) -> Self {
        Self { at, place: (0, 0), size: 100, opacity }
    }
}

/// The properties of the SVG document.
pub(super) struct SvgDocument<'a> {
    pub(super) title: &'a str,
    pub(super) description: &'a str,
    pub(super) size: Point,
    /// The vertical coordinate of the top edge, which is negative if there is a caption above the drawing.
    pub(super) top: i64,
    /// The length of the animation, in milliseconds.
    pub(super) length: i64,
    /// The CSS class of a drawing in a web page, or an empty string.
    pub(super) class: &'a str,
    pub(super) style_sheet: &'a str,
    /// Whether the SVG is a standalone file, which has a background and honors `prefers-reduced-motion`.
    pub(super) is_file: bool,
}

impl SvgDocument<'_> {
    pub(super) fn write(&self, elements: &[SvgElement]) -> String {
        let total_ms = self.length + HOLD;
        let (mut layers, mut css) = (vec![String::new(); 7], String::new());
        for (number, element) in elements.iter().enumerate() {
            let Some(last) = element.keys.last().filter(|_| element.keys.iter().any(|key| key.opacity > 0)) else { continue };
            let moves = element.keys.len() > 1;
            let id = format!("p{number}");
            let id_attribute = if moves { format!(" id=\"{id}\"") } else { String::new() };
            if let Some(layer) = layers.get_mut(element.layer) {
                let _ = writeln!(layer, "<g{id_attribute} style=\"{}\">{}</g>", keyframe_css(last), element.svg);
            }
            if moves {
                let mut frames = String::new();
                for (at, key) in
                    element.keys.first().map(|first| (0, first)).into_iter().chain(element.keys.iter().map(|key| (key.at, key)))
                {
                    // Keyframes that are one millisecond apart need distinct percentages, or the second keyframe would override the
                    // first.
                    let part = at.clamp(0, total_ms) * 1_000_000 / total_ms;
                    let _ = write!(frames, "{}.{:04}%{{{}}}", part / 10_000, part % 10_000, keyframe_css(key));
                }
                let _ = writeln!(css, "@keyframes {id}{{{frames}to{{{}}}}}#{id}{{animation-name:{id}}}", keyframe_css(last));
            }
        }
        let mut motion = format!("g[id]{{animation:{total_ms}ms linear infinite}}\n{css}");
        let (Self { size: (width, height), top, style_sheet: keyframe_css, .. }, mut background) = (self, String::new());
        let mut attribute = if self.class.is_empty() { String::new() } else { format!(" class=\"{}\"", self.class) };
        if self.is_file {
            // Browsers ignore `prefers-reduced-motion` inside an `img` element, so the URL fragment `#still` also stops the
            // animation.
            motion = format!("@media (prefers-reduced-motion:no-preference){{{motion}}}\n#still:target g{{animation:none}}");
            background = format!("<rect y=\"{top}\" width=\"100%\" height=\"100%\" fill=\"var(--ground)\"/>\n");
            " id=\"still\"".clone_into(&mut attribute);
        }
        format!(
            "<svg xmlns=\"http://www.w3.org/2000/svg\"{attribute} viewBox=\"0 {top} {width} {height}\" role=\"img\">\n<title>{}</title>\n\
             <desc>{}</desc>\n<style>\n{keyframe_css}{motion}\n</style>\n{background}{}</svg>\n",
            markup::attribute(self.title),
            markup::attribute(self.description),
            layers.concat()
        )
    }
}

/// Returns the keyframes of an element that starts to travel along `points` at the time `at`. The keyframes are evenly spaced in time,
/// and the element moves fastest halfway along the path. `scale` is its size on the way, as a percentage.
pub(super) fn movement_keyframes(points: &[Point], at: i64, scale: i64, is_lost: bool) -> Vec<Keyframe> {
    let mut keys = vec![Keyframe { at: at - 1, place: point_along(points, 0), size: 100, opacity: 0 }];
    for part in 0..=EASING_STEPS {
        // A lost message travels along the link for two thirds of the flight time and then drops downward.
        let done = if is_lost { (part * 3 / 2).min(EASING_STEPS) } else { part };
        let is_inside = part > 0 && part < EASING_STEPS;
        let falls = is_lost && part * 3 > EASING_STEPS * 2;
        let (x, y) = point_along(points, eased(done));
        let place = if falls { (x, y + 30 * (part * 3 - EASING_STEPS * 2) / EASING_STEPS) } else { (x, y) };
        let opacity = if falls { (EASING_STEPS - part) * 300 / EASING_STEPS } else { 100 };
        keys.push(Keyframe { at: at + MOVE_MS * part / EASING_STEPS, place, size: if is_inside { scale } else { 100 }, opacity });
    }
    // Keep the moving element visible until the static element at its destination has faded in.
    keys.extend(keys.last().copied().map(|last| Keyframe { at: at + MOVE_MS + FADE, opacity: 0, ..last }));
    keys
}

/// Applies cubic ease-in-out to the time fraction `part` / [`EASING_STEPS`], and returns the distance traveled in thousandths of the path.
fn eased(part: i64) -> i64 {
    let cube = |part: i64| 4_000 * part * part * part / (EASING_STEPS * EASING_STEPS * EASING_STEPS);
    if part * 2 < EASING_STEPS { cube(part) } else { 1_000 - cube(EASING_STEPS - part) }
}

fn keyframe_css(key: &Keyframe) -> String {
    let Keyframe { place: (x, y), size, opacity, .. } = key;
    let scale = if *size == 100 { String::new() } else { format!(" scale({}.{:02})", size / 100, size % 100) };
    let opacity = if *opacity == 100 { "1".to_owned() } else { format!(".{opacity:02}") };
    format!("transform:translate({x}px,{y}px){scale};opacity:{opacity}")
}

/// Returns a rounded rectangle centered on the origin.
pub(super) fn card(class: &str, (width, height): Point, radius: i64) -> String {
    let (x, y) = (-width / 2, -height / 2);
    format!("<rect class=\"{class}\" x=\"{x}\" y=\"{y}\" width=\"{width}\" height=\"{height}\" rx=\"{radius}\"/>")
}

pub(super) fn text(x: i64, y: i64, content: &str, class: &str, anchor: &str) -> String {
    format!(
        "<text x=\"{x}\" y=\"{y}\" class=\"{}\" text-anchor=\"{anchor}\">{}</text>",
        class.trim_end(),
        markup::attribute(content)
    )
}

/// Returns a text element that is compressed horizontally if it might be wider than `max_width`. The viewer's font is unknown, so the
/// estimate assumes a wide font.
pub(super) fn fitted_text((x, y): Point, content: &str, class: &str, anchor: &str, (font_size, max_width): (i64, i64)) -> String {
    let hundredths = |ch: char| match ch {
        ' ' | '.' | ',' | ':' | '’' | 'i' | 'l' | 'j' => 35,
        'f' | 'r' | 't' | '-' => 47,
        'm' | 'w' | 'M' | 'W' => 100,
        _ if ch.is_ascii() => 69,
        _ => 95,
    };
    let is_wider = content.chars().map(hundredths).sum::<i64>() * font_size / 100 > max_width;
    let svg = text(x, y, content, class, anchor);
    if is_wider { svg.replacen('>', &format!(" textLength=\"{max_width}\" lengthAdjust=\"spacingAndGlyphs\">"), 1) } else { svg }
}

pub(super) fn path(class: &str, points: &[Point]) -> String {
    let corners: Vec<String> = points.iter().map(|(x, y)| format!("{x} {y}")).collect();
    format!("<path class=\"{class}\" d=\"M{}\"/>", corners.join("L"))
}

/// Appends an arrowhead of the given length to a path.
pub(super) fn with_arrowhead(mut points: Vec<Point>, size: i64) -> Vec<Point> {
    if let [.., from, tip] = *points {
        let length = ((tip.0 - from.0).pow(2) + (tip.1 - from.1).pow(2)).isqrt().max(1);
        let (x, y) = ((from.0 - tip.0) * size / length, (from.1 - tip.1) * size / length);
        points.extend([(tip.0 + x - y * 2 / 3, tip.1 + y + x * 2 / 3), tip, (tip.0 + x + y * 2 / 3, tip.1 + y - x * 2 / 3)]);
    }
    points
}
