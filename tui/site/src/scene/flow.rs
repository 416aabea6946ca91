//! Animates the Flow view. Each step's [`FlowFrame`] becomes a set of SVG elements, and an element stays visible for as long as
//! consecutive frames contain it. Like the terminal renderer, this module reads no events.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use tribunal::ids::{ProcessId, TopicPartition};
use tribunal::scenario::Scenario;
use tribunal::time::{Duration, Instant};
use tribunal::trace::{Names, Trace, View};
use tribunal_console::markup;
use tribunal_console::text::{reading_time, wrapped};
use tribunal_screen::flow::{
    ArrowState, CardKind, Fill, Flow, FlowFrame, FlowInput, FlowOptions, GridPoint, Item, Marker, Move, RecordState, Shape,
    StepKind, Target, point_along,
};
use tribunal_screen::panes::canvas::width;

use super::keyframes::{FADE, Keyframe, SvgDocument, SvgElement, card, fitted_text, movement_keyframes, path, with_arrowhead};
use super::layout::{Area, Point};
use super::step::{MOVE_MS, PAUSE_AFTER_MS, PAUSE_BEFORE_MS, RECORD_GAP_MS};
use super::{Scene, SceneForm, SceneSentence, SceneTarget, TargetKind};

/// The width and the height of a grid cell, in SVG user units.
const CELL: Point = (10, 28);
/// The space around the grid.
const MARGIN: i64 = 6;
/// The font size of the diagram, and the font size and line height of a caption.
const FONT: i64 = 15;
const CAPTION: (i64, i64) = (19, 26);
/// Steps of the same kind in two compared runs start together if they are at most this far apart in simulated time.
const SYNC_TOLERANCE: Duration = Duration::from_millis(100);
pub const STYLE_SHEET: &str = include_str!("flow.css");

/// A run to animate.
#[derive(Clone, Copy, Debug)]
pub struct FlowRun<'a> {
    pub trace: &'a Trace,
    pub scenario: &'a Scenario,
    /// Whether the scenario has no changed settings and no additional faults, so that the text of its guide applies.
    pub is_as_written: bool,
    /// The partition that must be visible.
    pub selected: Option<TopicPartition>,
}

/// One step of the animation.
struct FlowStep {
    kind: StepKind,
    at: Instant,
    frame: FlowFrame,
    caption: String,
    /// The time at which the step starts, and the time at which the next one starts.
    from: i64,
    until: i64,
}

impl FlowStep {
    /// Returns the time that the step's records take to travel.
    fn movement(&self) -> i64 {
        i64::try_from(self.frame.moves.len())
            .map_or(0, |moves| if moves == 0 { 0 } else { MOVE_MS + (moves - 1) * RECORD_GAP_MS / 2 })
    }

    fn length(&self) -> i64 {
        reading_time(&self.caption).max(PAUSE_BEFORE_MS + self.movement() + PAUSE_AFTER_MS)
    }

    /// Returns the time at which the step's frame replaces the previous one, which is when its first record arrives.
    fn display_at(&self) -> i64 {
        if self.from == 0 { 0 } else { self.from + self.movement().min(MOVE_MS) }
    }
}

impl Scene {
    /// Animates the Flow view of one run, or of two runs whose corresponding steps start at the same time.
    #[must_use]
    pub fn from_flows(runs: &[FlowRun<'_>], form: SceneForm) -> Vec<Self> {
        let size = match form {
            SceneForm::File => (84, 22),
            SceneForm::Page => (96, 19),
            SceneForm::Half => (66, 20),
            SceneForm::Phone => (52, 26),
        };
        let mut all: Vec<(String, Vec<FlowStep>)> = runs.iter().map(|run| flow_steps(run, size)).collect();
        schedule(all.iter_mut().map(|(_, flow_steps)| flow_steps.as_mut_slice()).collect());
        all.into_iter().zip(runs).map(|((title, flow_steps), run)| scene(title, &flow_steps, &run.trace.names(), form)).collect()
    }

    /// Returns an SVG image of the most important step of a run.
    #[must_use]
    pub fn thumbnail(run: &FlowRun<'_>) -> String {
        let (title, flow_steps) = flow_steps(run, (66, 13));
        let best = flow_steps
            .into_iter()
            .filter(|flow_step| flow_step.kind.is_turning_point())
            .reduce(|best, flow_step| if flow_step.kind.outranks(best.kind) { flow_step } else { best });
        let Some(FlowStep { frame, .. }) = best else { return String::new() };
        let svg_elements = frame.items.iter().map(|item| SvgElement {
            layer: layer(&item.shape),
            svg: element(item),
            keys: vec![Keyframe::fixed(0, 100)],
        });
        let size = canvas((frame.columns, 13));
        SvgDocument { title: &title, description: "", size, top: 0, length: 0, class: "", style_sheet: STYLE_SHEET, is_file: true }
            .write(&svg_elements.collect::<Vec<_>>())
    }
}

/// Returns the title of a run and the frame of each of its steps.
fn flow_steps(run: &FlowRun<'_>, (columns, rows): (i32, i32)) -> (String, Vec<FlowStep>) {
    let (events, names) = (&run.trace.events, run.trace.names());
    let FlowRun { scenario, is_as_written: is_unmodified, selected, .. } = *run;
    let flow = Flow::new(FlowInput {
        events,
        names: &names,
        scenario: Some(scenario),
        violations: &[],
        is_as_written: is_unmodified,
        is_brief: true,
    });
    let options = FlowOptions { columns, rows, selected, ..FlowOptions::default() };
    let (mut view, mut ahead) = (View::new(), events.iter().peekable());
    let mut flow_steps = Vec::new();
    for (index, step) in flow.steps().iter().enumerate() {
        while let Some(event) = ahead.next_if(|event| event.step <= step.shown) {
            view.apply(event);
        }
        let (frame, caption) = (flow.frame(events, &view, step.step, &options), flow.caption(events, &view, index));
        flow_steps.push(FlowStep { kind: step.kind, at: step.at, frame, caption, from: 0, until: 0 });
    }
    (if flow.title().is_empty() { scenario.name.clone() } else { flow.title().to_owned() }, flow_steps)
}

/// Sets the times of all steps. The run whose next step is earliest in simulated time advances, and the other one waits unless its
/// next step is the same.
fn schedule(mut runs: Vec<&mut [FlowStep]>) {
    let (mut clock, mut next) = (0, vec![0; runs.len()]);
    loop {
        let upcoming = || runs.iter().zip(&next).filter_map(|(flow_steps, index)| flow_steps.get(*index));
        let Some((at, kind)) = upcoming().map(|flow_step| (flow_step.at, flow_step.kind)).min() else { break };
        let is_due =
            |flow_step: &FlowStep| flow_step.kind == kind && (flow_step.at.since(at) <= SYNC_TOLERANCE || kind == StepKind::Result);
        let length = upcoming().filter(|flow_step| is_due(flow_step)).map(FlowStep::length).max().unwrap_or(0);
        for (flow_steps, index) in runs.iter_mut().zip(&mut next) {
            if let Some(flow_step) = flow_steps.get_mut(*index).filter(|flow_step| is_due(flow_step)) {
                flow_step.from = clock;
                *index += 1;
            }
            index
                .checked_sub(1)
                .and_then(|current| flow_steps.get_mut(current))
                .into_iter()
                .for_each(|flow_step| flow_step.until = clock + length);
        }
        clock += length;
    }
}

fn scene(title: String, flow_steps: &[FlowStep], names: &Names, form: SceneForm) -> Scene {
    let length = flow_steps.last().map_or(0, |last| last.until);
    let columns = flow_steps.first().map_or(0, |first| first.frame.columns);
    let rows = flow_steps.iter().map(|flow_step| flow_step.frame.rows).max().unwrap_or(0);
    let mut size = canvas((columns, rows));
    // Elements that appear and disappear together share one animation.
    let mut groups: BTreeMap<(usize, i64, i64), String> = BTreeMap::new();
    for (item, from, until) in spans(flow_steps, |frame| &frame.items) {
        let is_active = matches!(item.shape, Shape::Arrow { state: ArrowState::Active, .. });
        // An arrow lights up before its record travels.
        let start = flow_steps.get(from).map_or(0, |flow_step| if is_active { flow_step.from } else { flow_step.display_at() });
        let end =
            flow_steps.get(until).map_or(i64::MAX, |flow_step| if is_active { flow_step.from } else { flow_step.display_at() });
        *groups.entry((layer(&item.shape), start, end)).or_default() += &element(item);
        if let (Shape::Arrow { path, .. }, true) = (&item.shape, is_active) {
            let end = flow_steps.get(until).map_or(i64::MAX, FlowStep::display_at);
            *groups.entry((0, start, end)).or_default() += &arrow(path, ArrowState::Idle);
        }
    }
    let mut svg_elements: Vec<SvgElement> =
        groups.into_iter().map(|((layer, from, until), svg)| SvgElement { layer, svg, keys: during(from, until) }).collect();
    for flow_step in flow_steps {
        svg_elements.extend(
            (0..)
                .zip(&flow_step.frame.moves)
                .map(|(nth, movement)| animate_move(movement, flow_step.from + nth * RECORD_GAP_MS / 2)),
        );
    }
    let mut top = 0;
    if form == SceneForm::File {
        let lines: Vec<Vec<String>> = flow_steps.iter().map(|flow_step| wrapped(&flow_step.caption, columns - 6)).collect();
        top = -(i64::try_from(lines.iter().map(Vec::len).max().unwrap_or(0)).unwrap_or(0) * CAPTION.1 + 18);
        for (flow_step, lines) in flow_steps.iter().zip(lines) {
            let line = |(nth, line): (i64, &String)| {
                fitted_text((MARGIN + CELL.0, top + CAPTION.1 * nth), line, "say", "start", (CAPTION.0 - 2, size.0 - 30))
            };
            let until = if flow_step.until == length { i64::MAX } else { flow_step.until };
            svg_elements.push(SvgElement {
                layer: 6,
                svg: (1..).zip(&lines).map(line).collect(),
                keys: during(flow_step.from, until),
            });
        }
        size.1 -= top;
    }
    let description = flow_steps.iter().map(|flow_step| flow_step.caption.as_str()).collect::<Vec<_>>().join(" ");
    let sheet = SvgDocument {
        title: &title,
        description: &description,
        size,
        top,
        length,
        class: "",
        style_sheet: STYLE_SHEET,
        is_file: form == SceneForm::File,
    };
    let svg = sheet.write(&svg_elements);
    Scene {
        svg,
        title,
        sentences: flow_steps.iter().map(sentence).collect(),
        targets: targets(flow_steps, names),
        left_out: String::new(),
    }
}

/// Returns each distinct value of the frames with the first frame that has it and the first later frame that does not.
fn spans<'a, T: Ord>(flow_steps: &'a [FlowStep], values: impl Fn(&'a FlowFrame) -> &'a Vec<T>) -> Vec<(&'a T, usize, usize)> {
    let (mut open, mut closed) = (BTreeMap::<&T, usize>::new(), Vec::new());
    for (index, flow_step) in flow_steps.iter().enumerate() {
        let now: BTreeMap<&T, usize> =
            values(&flow_step.frame).iter().map(|value| (value, open.get(value).copied().unwrap_or(index))).collect();
        closed.extend(open.into_iter().filter(|(value, _)| !now.contains_key(value)).map(|(value, from)| (value, from, index)));
        open = now;
    }
    closed.extend(open.into_iter().map(|(value, from)| (value, from, flow_steps.len())));
    closed.sort();
    closed
}

/// Returns the keyframes of an element that is visible from `from` until `until`. It fades out before its successor fades in, so
/// that two texts never overlap.
fn during(from: i64, until: i64) -> Vec<Keyframe> {
    let appear = if from == 0 {
        vec![Keyframe::fixed(0, 100)]
    } else {
        vec![Keyframe::fixed(from, 0), Keyframe::fixed(from + FADE / 3, 100)]
    };
    let disappear = [Keyframe::fixed(until - 1, 100), Keyframe::fixed(until, 0)].into_iter().filter(|_| until != i64::MAX);
    appear.into_iter().chain(disappear).collect()
}

fn sentence(flow_step: &FlowStep) -> SceneSentence {
    let label = match flow_step.kind {
        StepKind::Fault => "fault",
        StepKind::Down => "down",
        StepKind::Election => "leader",
        StepKind::Up => "up",
        StepKind::Revoke => "rebalance",
        StepKind::Loss => "loss",
        _ => "",
    };
    let (from, until, state) = (flow_step.from, flow_step.until, flow_step.frame.description());
    SceneSentence {
        text: flow_step.caption.clone(),
        from,
        rests: from + flow_step.length(),
        until,
        at: flow_step.at,
        word: label,
        state,
    }
}

fn targets(flow_steps: &[FlowStep], names: &Names) -> Vec<SceneTarget> {
    let name = |process: ProcessId| names.process(process).into_owned();
    let mut targets: Vec<SceneTarget> = Vec::new();
    for (target, from, until) in spans(flow_steps, |frame| &frame.targets).into_iter().rev() {
        let (label, kind) = match target {
            Target::Server { process, at, width } => {
                let (x, y) = corner(*at);
                let area = Area { x: x - 4, y, width: i64::from(*width) * CELL.0, height: CELL.1 };
                (format!("Crash {}", name(*process)), TargetKind::Machine { name: name(*process), area })
            }
            Target::Link { ends: endpoints, path } => {
                let (endpoints, points) = (endpoints.map(name), path.iter().copied().map(center).collect::<Vec<_>>());
                let middle = points.get(points.len().saturating_sub(2)).copied().unwrap_or_default();
                (
                    format!("Cut the link between {} and {}", endpoints[0], endpoints[1]),
                    TargetKind::Link { ends: endpoints, way: points, middle },
                )
            }
            Target::Process { .. } | Target::Partition { .. } | Target::Record { .. } => continue,
        };
        let time = |index: usize| {
            flow_steps.get(index).map_or_else(|| flow_steps.last().map_or(0, |last| last.until + 1), FlowStep::display_at)
        };
        match targets.last_mut().filter(|last| last.kind == kind) {
            Some(last) => last.times.push((time(from), time(until))),
            None => targets.push(SceneTarget { label, kind, times: vec![(time(from), time(until))] }),
        }
    }
    targets
}

fn corner((x, y): GridPoint) -> Point {
    (MARGIN + i64::from(x) * CELL.0, MARGIN + i64::from(y) * CELL.1)
}

fn center(at: GridPoint) -> Point {
    (corner(at).0 + CELL.0 / 2, corner(at).1 + CELL.1 / 2)
}

/// Returns the drawing order. Cards cover the ends of the arrows that lead into them.
fn layer(shape: &Shape) -> usize {
    match shape {
        Shape::Arrow { state: ArrowState::Active, .. } => 1,
        Shape::Arrow { .. } => 0,
        Shape::Card { .. } => 2,
        Shape::Bar { .. } | Shape::Record { .. } | Shape::Sparkline(_) => 3,
        Shape::Text { .. } | Shape::Note { .. } | Shape::Marker(_) => 4,
    }
}

fn rect(class: &str, (x, y): Point, (width, height): Point, radius: i64) -> String {
    format!("<rect class=\"{class}\" x=\"{x}\" y=\"{y}\" width=\"{width}\" height=\"{height}\" rx=\"{radius}\"/>")
}

fn element(item: &Item) -> String {
    let ((x, y), span) = (corner(item.at), |columns: i32| i64::from(columns) * CELL.0);
    let baseline = y + CELL.1 / 2 + FONT / 3;
    match &item.shape {
        Shape::Card { width, height, kind } => {
            let class = match kind {
                CardKind::Log => "log",
                CardKind::Process => "process",
                CardKind::Down => "down",
            };
            rect(class, (x - 4, y + 1), (span(*width) + 7, i64::from(*height) * CELL.1 - 2), 6)
        }
        Shape::Arrow { path, state } => arrow(path, *state),
        Shape::Bar { width, fill } => {
            let class = match fill {
                Fill::Stored => "k0 filled",
                Fill::Backlog => "k1 hatched",
                Fill::Pending => "k0 open",
                Fill::Deleted => "deleted",
            };
            rect(class, (x + 1, y + 5), (span(*width) - 2, CELL.1 - 10), 3)
        }
        Shape::Record { width, label, color, state, is_current } => {
            let (svg, middle) = (record((span(*width), label), *color, *state, *is_current), center(item.at));
            format!("<g transform=\"translate({} {})\">{svg}</g>", x + span(*width) / 2, middle.1)
        }
        Shape::Sparkline(levels) => (0..).zip(levels).fold(String::new(), |mut svg, (nth, level)| {
            let height = (i64::from(*level) * (CELL.1 - 6) / 8).max(1);
            let _ = write!(svg, "{}", rect("k1 filled", (x + nth * CELL.0, y + CELL.1 - 3 - height), (CELL.0 - 2, height), 1));
            svg
        }),
        Shape::Text { text, tone } => fitted_text((x, baseline), text, tone.name(), "start", (FONT - 1, span(width(text)) + 4)),
        Shape::Note { text, tone, width } => {
            fitted_text((x + span(*width) / 2, baseline), text, tone.name(), "middle", (FONT - 1, span(*width) + 6))
        }
        Shape::Marker(marker) => {
            let (x, y) = center(item.at);
            let svg = match marker {
                Marker::Segment => "<path class=\"segment\" d=\"M0 -13V13\"/>",
                Marker::HighWatermark => "<path class=\"watermark\" d=\"M0 -12V12\"/>",
                Marker::StableOffset => "<path class=\"stable\" d=\"M0 -13V13\"/>",
                Marker::Committed => "<path class=\"committed\" d=\"M0 -10L6 3H-6Z\"/>",
                Marker::Position => "<path class=\"position\" d=\"M0 -10L6 3H-6Z\"/>",
                Marker::FailedLink => "<circle class=\"gap\" r=\"9\"/><path class=\"cross\" d=\"M-4 -4L4 4M4 -4L-4 4\"/>",
            };
            format!("<g transform=\"translate({x} {y})\">{svg}</g>")
        }
    }
}

fn arrow(points: &[GridPoint], state: ArrowState) -> String {
    let class = match state {
        ArrowState::Broken => "wire broken",
        ArrowState::Idle => "wire",
        ArrowState::Active => "wire active",
    };
    let mut points: Vec<Point> = points.iter().copied().map(center).collect();
    // The tip reaches the far edge of its cell.
    if let [.., before, tip] = points.as_mut_slice() {
        tip.0 += (tip.0 - before.0).signum() * 3;
    }
    let head = with_arrowhead(points.clone(), 8).split_off(points.len());
    path(class, &points) + &path(&format!("{class} head"), &head)
}

/// Returns a record that is centered on the origin.
fn record((max_width, label): (i64, &str), color: u8, state: RecordState, is_current: bool) -> String {
    let class = match state {
        RecordState::Removed => return "<circle class=\"removed\" r=\"2\"/>".to_owned(),
        _ if state.is_filled() => "filled",
        RecordState::Lost => "lost",
        RecordState::Aborted => "aborted",
        RecordState::CommitMarker | RecordState::AbortMarker => "control",
        _ => "open",
    };
    let glyph = if matches!(state, RecordState::Stored | RecordState::Pending) { String::new() } else { state.glyph().to_string() };
    let (size, label) = ((max_width + 3, CELL.1 - 6), if label.is_empty() { &glyph } else { label });
    let ring = if is_current { card("ring", (size.0 + 4, size.1 + 4), 6) } else { String::new() };
    let text = if label.is_empty() {
        String::new()
    } else {
        fitted_text((0, FONT / 3), label, &format!("on-{class}"), "middle", (FONT - 1, max_width + 1))
    };
    ring + &card(&format!("k{color} {class}"), size, 4) + &text
}

/// Returns the size of a grid in SVG user units.
pub fn canvas((columns, rows): (i32, i32)) -> Point {
    (i64::from(columns) * CELL.0 + 2 * MARGIN, i64::from(rows) * CELL.1 + 2 * MARGIN)
}

/// Returns the corner and the size of `width` cells in SVG user units.
pub fn cells(at: GridPoint, width: i32) -> [i64; 4] {
    [corner(at).0 - 4, corner(at).1, i64::from(width) * CELL.0 + 7, CELL.1]
}

/// Returns the SVG elements of a single frame. `flight` is how far its records have traveled, in thousandths of their way.
pub fn render_frame(frame: &FlowFrame, flight: Option<i64>) -> String {
    let mut items: Vec<&Item> = frame.items.iter().collect();
    items.sort_by_key(|item| layer(&item.shape));
    let moves = flight.into_iter().flat_map(|thousandths| {
        frame.moves.iter().map(move |movement| {
            let (x, y) = point_along(&movement.path.iter().copied().map(center).collect::<Vec<_>>(), thousandths);
            format!("<g transform=\"translate({x} {y})\">{}</g>", moving_item(movement))
        })
    });
    items.into_iter().map(element).chain(moves).collect()
}

/// Returns a traveling record or acknowledgment that is centered on the origin.
fn moving_item(movement: &Move) -> String {
    let size = (i64::from(width(&movement.label)).max(1) * CELL.0 + 8, movement.label.as_str());
    match movement.color {
        Some(color) => record(size, color, RecordState::Stored, true),
        None => {
            card("ack", (size.0, CELL.1 - 6), 11)
                + &format!("<text y=\"5\" text-anchor=\"middle\">{}</text>", markup::content(size.1))
        }
    }
}

fn animate_move(movement: &Move, at: i64) -> SvgElement {
    let points: Vec<Point> = movement.path.iter().copied().map(center).collect();
    SvgElement { layer: 5, svg: moving_item(movement), keys: movement_keyframes(&points, at, 100, false) }
}
