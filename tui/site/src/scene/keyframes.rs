//! Writes an animation as one SVG file without scripts. Each element has CSS keyframes that move, scale and fade it.
//!
//! If animation is disabled, for example because the user prefers reduced motion, the file shows the final frame.

use std::fmt::Write as _;

use tribunal_console::markup;
use tribunal_screen::flow::along;

use super::moment::FLIGHT;
use super::places::Point;

/// The time for which the final frame is held before the animation loops, in milliseconds.
const HOLD: i64 = 3_000;
pub(super) const FADE: i64 = 250;
/// The number of keyframe intervals used to approximate an ease-in-out movement.
const PARTS: i64 = 12;

/// A keyframe, which holds an element's position, size and opacity at one time. Size and opacity are percentages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Keyframe {
    pub(super) at: i64,
    pub(super) place: Point,
    pub(super) size: i64,
    pub(super) opacity: i64,
}

/// An element of the drawing. Elements in higher layers cover elements in lower layers.
pub(super) struct Piece {
    pub(super) layer: usize,
    pub(super) svg: String,
    pub(super) keys: Vec<Keyframe>,
}

impl Keyframe {
    /// Returns a keyframe for an element that does not move.
    pub(super) fn shown(at: i64, opacity: i64) -> Self {
        Self { at, place: (0, 0), size: 100, opacity }
    }
}

/// The properties of the SVG document.
pub(super) struct Sheet<'a> {
    pub(super) title: &'a str,
    pub(super) description: &'a str,
    pub(super) size: Point,
    /// The vertical coordinate of the top edge, which is negative if there is a caption above the drawing.
    pub(super) top: i64,
    /// The length of the animation, in milliseconds.
    pub(super) length: i64,
    /// The CSS class of a drawing in a web page, or an empty string.
    pub(super) class: &'a str,
    pub(super) look: &'a str,
    /// Whether the SVG is a standalone file, which has a background and honors `prefers-reduced-motion`.
    pub(super) is_file: bool,
}

impl Sheet<'_> {
    pub(super) fn write(&self, pieces: &[Piece]) -> String {
        let whole = self.length + HOLD;
        let (mut layers, mut css) = (vec![String::new(); 7], String::new());
        for (number, piece) in pieces.iter().enumerate() {
            let Some(last) = piece.keys.last().filter(|_| piece.keys.iter().any(|key| key.opacity > 0)) else { continue };
            let moves = piece.keys.len() > 1;
            let id = format!("p{number}");
            let named = if moves { format!(" id=\"{id}\"") } else { String::new() };
            if let Some(layer) = layers.get_mut(piece.layer) {
                let _ = writeln!(layer, "<g{named} style=\"{}\">{}</g>", look(last), piece.svg);
            }
            if moves {
                let mut frames = String::new();
                for (at, key) in
                    piece.keys.first().map(|first| (0, first)).into_iter().chain(piece.keys.iter().map(|key| (key.at, key)))
                {
                    // Keyframes that are one millisecond apart need distinct percentages, or the second keyframe would override the
                    // first.
                    let part = at.clamp(0, whole) * 1_000_000 / whole;
                    let _ = write!(frames, "{}.{:04}%{{{}}}", part / 10_000, part % 10_000, look(key));
                }
                let _ = writeln!(css, "@keyframes {id}{{{frames}to{{{}}}}}#{id}{{animation-name:{id}}}", look(last));
            }
        }
        let mut motion = format!("g[id]{{animation:{whole}ms linear infinite}}\n{css}");
        let (Self { size: (width, height), top, look, .. }, mut ground) = (self, String::new());
        let mut attribute = if self.class.is_empty() { String::new() } else { format!(" class=\"{}\"", self.class) };
        if self.is_file {
            // Browsers ignore `prefers-reduced-motion` inside an `img` element, so the URL fragment `#still` also stops the
            // animation.
            motion = format!("@media (prefers-reduced-motion:no-preference){{{motion}}}\n#still:target g{{animation:none}}");
            ground = format!("<rect y=\"{top}\" width=\"100%\" height=\"100%\" fill=\"var(--ground)\"/>\n");
            " id=\"still\"".clone_into(&mut attribute);
        }
        format!(
            "<svg xmlns=\"http://www.w3.org/2000/svg\"{attribute} viewBox=\"0 {top} {width} {height}\" role=\"img\">\n<title>{}</title>\n\
             <desc>{}</desc>\n<style>\n{look}{motion}\n</style>\n{ground}{}</svg>\n",
            markup::attribute(self.title),
            markup::attribute(self.description),
            layers.concat()
        )
    }
}

/// Returns the keyframes of an element that starts to travel along `way` at the time `at`. The keyframes are evenly spaced in time,
/// and the element moves fastest halfway along the path. `grown` is its size on the way, as a percentage.
pub(super) fn flight(way: &[Point], at: i64, grown: i64, is_lost: bool) -> Vec<Keyframe> {
    let mut keys = vec![Keyframe { at: at - 1, place: along(way, 0), size: 100, opacity: 0 }];
    for part in 0..=PARTS {
        // A lost message travels along the link for two thirds of the flight time and then drops downward.
        let done = if is_lost { (part * 3 / 2).min(PARTS) } else { part };
        let is_inside = part > 0 && part < PARTS;
        let falls = is_lost && part * 3 > PARTS * 2;
        let (x, y) = along(way, eased(done));
        let place = if falls { (x, y + 30 * (part * 3 - PARTS * 2) / PARTS) } else { (x, y) };
        let opacity = if falls { (PARTS - part) * 300 / PARTS } else { 100 };
        keys.push(Keyframe { at: at + FLIGHT * part / PARTS, place, size: if is_inside { grown } else { 100 }, opacity });
    }
    // Keep the moving element visible until the static element at its destination has faded in.
    keys.extend(keys.last().copied().map(|last| Keyframe { at: at + FLIGHT + FADE, opacity: 0, ..last }));
    keys
}

/// Applies cubic ease-in-out to the time fraction `part` / [`PARTS`], and returns the distance traveled in thousandths of the path.
fn eased(part: i64) -> i64 {
    let cube = |part: i64| 4_000 * part * part * part / (PARTS * PARTS * PARTS);
    if part * 2 < PARTS { cube(part) } else { 1_000 - cube(PARTS - part) }
}

fn look(key: &Keyframe) -> String {
    let Keyframe { place: (x, y), size, opacity, .. } = key;
    let scale = if *size == 100 { String::new() } else { format!(" scale({}.{:02})", size / 100, size % 100) };
    let opacity = if *opacity == 100 { "1".to_owned() } else { format!(".{opacity:02}") };
    format!("transform:translate({x}px,{y}px){scale};opacity:{opacity}")
}

/// Returns a rounded rectangle centered on the origin.
pub(super) fn card(class: &str, (width, height): Point, round: i64) -> String {
    let (x, y) = (-width / 2, -height / 2);
    format!("<rect class=\"{class}\" x=\"{x}\" y=\"{y}\" width=\"{width}\" height=\"{height}\" rx=\"{round}\"/>")
}

pub(super) fn text(x: i64, y: i64, words: &str, class: &str, anchor: &str) -> String {
    format!("<text x=\"{x}\" y=\"{y}\" class=\"{}\" text-anchor=\"{anchor}\">{}</text>", class.trim_end(), markup::attribute(words))
}

/// Returns a text element that is compressed horizontally if it might be wider than `room`. The viewer's font is unknown, so the
/// estimate assumes a wide font.
pub(super) fn fitted((x, y): Point, words: &str, class: &str, anchor: &str, (letter, room): (i64, i64)) -> String {
    let hundredths = |sign: char| match sign {
        ' ' | '.' | ',' | ':' | '’' | 'i' | 'l' | 'j' => 35,
        'f' | 'r' | 't' | '-' => 47,
        'm' | 'w' | 'M' | 'W' => 100,
        _ if sign.is_ascii() => 69,
        _ => 95,
    };
    let is_wider = words.chars().map(hundredths).sum::<i64>() * letter / 100 > room;
    let svg = text(x, y, words, class, anchor);
    if is_wider { svg.replacen('>', &format!(" textLength=\"{room}\" lengthAdjust=\"spacingAndGlyphs\">"), 1) } else { svg }
}

pub(super) fn path(class: &str, way: &[Point]) -> String {
    let corners: Vec<String> = way.iter().map(|(x, y)| format!("{x} {y}")).collect();
    format!("<path class=\"{class}\" d=\"M{}\"/>", corners.join("L"))
}

/// Appends an arrowhead of the given length to a path.
pub(super) fn with_head(mut way: Vec<Point>, size: i64) -> Vec<Point> {
    if let [.., from, tip] = *way {
        let long = ((tip.0 - from.0).pow(2) + (tip.1 - from.1).pow(2)).isqrt().max(1);
        let (x, y) = ((from.0 - tip.0) * size / long, (from.1 - tip.1) * size / long);
        way.extend([(tip.0 + x - y * 2 / 3, tip.1 + y + x * 2 / 3), tip, (tip.0 + x + y * 2 / 3, tip.1 + y - x * 2 / 3)]);
    }
    way
}
