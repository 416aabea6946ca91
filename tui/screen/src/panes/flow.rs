//! Draws the Flow view. The diagram comes from [`crate::flow`], so this module only turns its shapes into characters.

use ratatui_core::style::{Color, Modifier, Style};
use tribunal::scenario::Layer;
use tribunal_console::text::wrapped;

use super::canvas::{Pane, width};
use super::targets::ClickTarget;
use super::view::{ScreenView, ViewText, select_partition};
use crate::flow::{ArrowState, Fill, FlowFrame, GridPoint, Item, RecordState, Shape, Target, Tone, point_along};
use crate::screen::layout::Areas;
use crate::screen::{Model, ViewKind, theme};

/// The maximum width of the diagram. A wider terminal centers it.
pub const COLUMNS_MAX: i32 = 132;
/// On a tall screen, the diagram starts this many rows above the caption unless it needs more. The fixed distance keeps the rows in
/// place when a layer is added.
const ROWS_ABOVE_CAPTION: i32 = 22;
/// The number of rows for the caption and its heading, unless a caption needs more.
const CAPTION_ROWS: u16 = 4;
/// The minimum screen height at which the timeline has a row of labels.
const HEIGHT_FOR_LABELS: u16 = 28;
/// The layers that `Tab` cycles through. `Enter` toggles the replicas.
const EXTRA_LAYERS: [Layer; 6] = [Layer::Group, Layer::Backlog, Layer::Time, Layer::Keys, Layer::Transactions, Layer::Share];

const TEXT: ViewText = ViewText {
    name: "Flow",
    option: "flow",
    about: "Producers, partitions and consumers in one diagram, with a caption for each step",
    key: "Flow: clients and partitions",
    symbols: &[
        ("■ ▆", "record; many records"),
        ("┃", "high watermark"),
        ("(k) □ ░", "not yet replicated and readable"),
        ("▲ △", "committed offset; position"),
        ("▒", "lag of the consumer group"),
        ("✓ 2× !", "consumed; twice; skipped"),
        ("●2 ○ ✗", "share group: held; free; archived"),
        ("─▶ ━▶", "idle; in use at this step"),
        ("╌▶ ╳", "slow or unused; link down"),
        ("k✗ k+", "acknowledged but lost; duplicate"),
        ("· ∅", "compacted away; tombstone"),
        ("k? k×", "open; aborted transaction"),
        ("◆ ◇ ╎", "commit; abort; last stable offset"),
        ("│ …", "segment; earlier offsets"),
        ("▁▂▃▄▅▆▇", "lag over time"),
    ],
};

pub(super) struct FlowView;

impl ScreenView for FlowView {
    fn text(&self) -> &'static ViewText {
        &TEXT
    }

    fn draw(&self, model: &Model, pane: &mut Pane<'_>) {
        let columns = pane.width().min(COLUMNS_MAX);
        let options = model.flow_options((columns, pane.height()));
        let frame = model.flow().frame(model.recording.events(), &model.view, model.cursor(), &options);
        let margin = ((pane.height() - frame.rows) / 4).clamp(0, 2);
        let (x, y) = ((pane.width() - columns) / 2, margin.max(pane.height() - (frame.rows + 1).max(ROWS_ABOVE_CAPTION)));
        let rows = pane.height() - y;
        let mut pane = pane.part(x, y, columns, rows);
        draw(&frame, model.animation_progress(), &mut pane);
        targets(&frame, model, &mut pane);
    }

    fn covers_side(&self) -> bool {
        true
    }

    fn next_pane(&self, model: &mut Model, by: isize) {
        let current = EXTRA_LAYERS.iter().position(|layer| model.layers.contains(layer)).map_or(0, |index| index + 1);
        model.layers.retain(|layer| *layer == Layer::Replicas);
        let next = super::view::move_wrapping(current, by, EXTRA_LAYERS.len() + 1)
            .checked_sub(1)
            .and_then(|index| EXTRA_LAYERS.get(index));
        model.layers.extend(next);
        let visible = model.flow().layers(model.cursor(), &model.flow_options((0, 0)));
        let names: Vec<&str> =
            [Layer::Base].into_iter().chain(visible.into_iter().filter(|it| *it != Layer::Base)).map(Layer::name).collect();
        model.notice = Some(format!("layers: {}", names.join(", ")));
    }

    fn select(&self, model: &mut Model, by: isize) {
        // The first key press selects the partition that the current step is about.
        if model.chosen.is_some() {
            return select_partition(model, by);
        }
        let (_, main) = model.flow().partitions(model.cursor(), &model.flow_options((0, 0)));
        model.chosen = model.recording.partitions.iter().position(|partition| partition.id.is_some() && partition.id == main);
    }

    fn open(&self, model: &mut Model) {
        if !model.layers.remove(&Layer::Replicas) {
            model.layers.insert(Layer::Replicas);
        }
    }
}

/// Returns the caption if the Flow view shows one instead of the explanation of the event.
#[must_use]
pub fn caption(model: &Model) -> Option<String> {
    let is_shown = model.shows == ViewKind::Flow && !model.shows_causes && model.followed.is_none();
    let index = is_shown.then(|| model.flow().index_of(model.cursor()))??;
    Some(model.flow().caption(model.recording.events(), &model.view, index))
}

/// Gives the diagram the rows that the caption and the timeline can spare.
pub fn reserve_rows(model: &Model, areas: &mut Areas, height: u16) {
    if model.shows != ViewKind::Flow {
        return;
    }
    let needed = match caption(model) {
        _ if super::guide::is_shown(model) => CAPTION_ROWS,
        Some(caption) => {
            u16::try_from(wrapped(&caption, i32::from(areas.story.width) - 3).len() + 1).unwrap_or(u16::MAX).max(CAPTION_ROWS)
        }
        None if model.shows_causes || model.followed.is_some() => areas.story.height,
        None => CAPTION_ROWS,
    };
    let from_timeline = if height < HEIGHT_FOR_LABELS && model.doom.is_none() && model.other.is_none() {
        areas.timeline.height.saturating_sub(2)
    } else {
        0
    };
    let from_explanation =
        areas.story.height.saturating_sub(needed.max(if height < HEIGHT_FOR_LABELS { 0 } else { CAPTION_ROWS + 2 }));
    areas.logs.height += from_explanation + from_timeline;
    areas.side.height += from_explanation + from_timeline;
    (areas.story.y, areas.story.height) = (areas.story.y + from_explanation + from_timeline, areas.story.height - from_explanation);
    (areas.timeline.y, areas.timeline.height) = (areas.timeline.y + from_timeline, areas.timeline.height - from_timeline);
}

pub fn draw_caption(model: &Model, caption: &str, pane: &mut Pane<'_>) {
    (0..pane.width()).for_each(|x| pane.glyph(x, 0, '─', theme::faint()));
    if model.flow().index_of(model.cursor()) == Some(0) {
        let guide_hint = if model.recording.guide.moments.is_empty() { "" } else { " · n guide with questions" };
        pane.put_left_of(pane.width() - 1, 0, &format!(" → next step{guide_hint} "), theme::dim());
    }
    pane.put_wrapped(2, 1, pane.height() - 1, caption, theme::text());
}

/// Draws a diagram. `progress` is how far its records have traveled, in thousandths of their way.
pub fn draw(frame: &FlowFrame, progress: Option<i64>, pane: &mut Pane<'_>) {
    arrows(frame, pane);
    for Item { shape, at: (x, y) } in &frame.items {
        let repeated =
            |glyph: char, count: i32| std::iter::repeat_n(glyph, usize::try_from(count).unwrap_or(0)).collect::<String>();
        match shape {
            Shape::Card { .. } | Shape::Arrow { .. } => {}
            Shape::Bar { width, fill } => {
                let (glyph, style) = match fill {
                    // A lower block leaves a gap between the bars of adjacent rows.
                    Fill::Stored => ('▆', Style::new().fg(color(0))),
                    Fill::Backlog => ('▒', Style::new().fg(color(1))),
                    Fill::Pending => ('░', Style::new().fg(color(0))),
                    Fill::Deleted => ('-', theme::faint()),
                };
                pane.put(*x, *y, &repeated(glyph, *width), style);
            }
            Shape::Record { width, label, color, state, is_current } => {
                record(pane, (*x, *y), *width, (label, *color, *state), *is_current);
            }
            Shape::Sparkline(levels) => {
                let glyphs = levels.iter().map(|level| "▁▁▂▃▄▅▆▇█".chars().nth(usize::from(*level)).unwrap_or('█'));
                pane.put(*x, *y, &glyphs.collect::<String>(), Style::new().fg(color(1)));
            }
            Shape::Text { text, tone } => _ = pane.put(*x, *y, text, style(*tone)),
            Shape::Note { text, tone, width: available } => _ = pane.put(x + (available - width(text)) / 2, *y, text, style(*tone)),
            Shape::Marker(marker) => pane.glyph(*x, *y, marker.glyph(), style(marker.tone())),
        }
    }
    let Some(thousandths) = progress else { return };
    for movement in &frame.moves {
        let (x, y) = point_along(&movement.path, thousandths);
        let label = if movement.label.is_empty() { "■" } else { &movement.label };
        let style = movement.color.map_or(theme::followed(), |index| Style::new().fg(theme::BACKGROUND).bg(color(index)));
        pane.put(x - width(label) / 2, y, label, style.add_modifier(Modifier::BOLD));
    }
}

fn record(
    pane: &mut Pane<'_>,
    (x, y): GridPoint,
    available: i32,
    (label, index, state): (&str, u8, RecordState),
    is_current: bool,
) {
    let mut style = match state {
        _ if state.is_filled() && !label.is_empty() => Style::new().fg(theme::BACKGROUND).bg(color(index)),
        RecordState::Lost => theme::fault().add_modifier(Modifier::BOLD),
        RecordState::Aborted | RecordState::Removed => theme::dim(),
        RecordState::CommitMarker | RecordState::AbortMarker => theme::text(),
        _ => Style::new().fg(color(index)),
    };
    if is_current {
        style = style.add_modifier(Modifier::BOLD | Modifier::UNDERLINED);
    }
    let text = if label.is_empty() { state.glyph().to_string() } else { label.to_owned() };
    if state.is_filled() && !label.is_empty() {
        (x..x + available).for_each(|x| pane.glyph(x, y, ' ', style.remove_modifier(Modifier::UNDERLINED)));
    }
    pane.put(x + (available - width(&text)) / 2, y, &text, style);
}

/// Draws all arrows together, so that lines that meet get the right junction.
fn arrows(frame: &FlowFrame, pane: &mut Pane<'_>) {
    const SIDES: [(GridPoint, u8); 4] = [((-1, 0), 1), ((1, 0), 2), ((0, -1), 4), ((0, 1), 8)];
    let side = |direction: GridPoint| SIDES.iter().find(|(candidate, _)| *candidate == direction).map_or(0, |(_, bit)| *bit);
    // Each cell of the pane stores the sides through which arrows leave it, and the state of the most prominent arrow.
    let (columns, rows) = (pane.width(), pane.height());
    let mut cells: Vec<Option<(u8, ArrowState)>> = vec![None; usize::try_from(columns * rows).unwrap_or(0)];
    let index = |(x, y): GridPoint| usize::try_from(y * columns + x).ok().filter(|_| (0..columns).contains(&x));
    let mut heads = Vec::new();
    for (path, state) in frame
        .items
        .iter()
        .filter_map(|item| if let Shape::Arrow { path, state } = &item.shape { Some((path, *state)) } else { None })
    {
        let mut connect = |at: GridPoint, direction: GridPoint| {
            if let Some(cell) = index(at).and_then(|index| cells.get_mut(index)) {
                let (sides, strongest) = cell.unwrap_or((0, state));
                *cell = Some((sides | side(direction), strongest.max(state)));
            }
        };
        let mut direction = (1, 0);
        for (from, to) in path.iter().zip(path.iter().skip(1)) {
            direction = ((to.0 - from.0).signum(), (to.1 - from.1).signum());
            for ordinal in 0..(to.0 - from.0).abs().max((to.1 - from.1).abs()) {
                let at = (from.0 + direction.0 * ordinal, from.1 + direction.1 * ordinal);
                connect(at, direction);
                connect((at.0 + direction.0, at.1 + direction.1), (-direction.0, -direction.1));
            }
        }
        heads.extend(path.last().map(|tip| (*tip, if direction.0 < 0 { '◀' } else { '▶' })));
    }
    let style = |state| match state {
        ArrowState::Active => theme::leader(),
        ArrowState::Idle => theme::dim(),
        ArrowState::Broken => theme::faint(),
    };
    for (ordinal, (sides, state)) in (0..).zip(&cells).filter_map(|(ordinal, cell)| Some((ordinal, cell.as_ref()?))) {
        let glyph = match (sides, state) {
            (1..=3, ArrowState::Active) => '━',
            (1..=3, ArrowState::Broken) => '╌',
            _ => " ───│┘└┴│┐┌┬│┤├┼".chars().nth(usize::from(*sides)).unwrap_or('┼'),
        };
        pane.glyph(ordinal % columns, ordinal / columns, glyph, style(*state));
    }
    for (tip, glyph) in heads {
        let cell = index(tip).and_then(|index| *cells.get(index)?);
        pane.glyph(tip.0, tip.1, glyph, style(cell.map_or(ArrowState::Idle, |(_, state)| state)));
    }
}

fn targets(frame: &FlowFrame, model: &Model, pane: &mut Pane<'_>) {
    if !pane.collects_targets() {
        return;
    }
    for target in &frame.targets {
        match *target {
            Target::Record { partition, offset, digest, at, width } => {
                pane.target(at.0, at.1, width, 1, ClickTarget::Record(partition, offset, digest));
            }
            Target::Partition { partition, at, width } => {
                let index = model.recording.partitions.iter().position(|candidate| candidate.id == Some(partition));
                index.into_iter().for_each(|index| pane.target(at.0, at.1, width, 1, ClickTarget::Partition(index)));
            }
            // The what-if menu injects faults in a terminal.
            Target::Server { .. } | Target::Process { .. } | Target::Link { .. } => {}
        }
    }
}

fn color(index: u8) -> Color {
    theme::EPOCHS.get(usize::from(index)).copied().unwrap_or(theme::CLIENT)
}

fn style(tone: Tone) -> Style {
    match tone {
        Tone::Plain => theme::text(),
        Tone::Strong => theme::strong(),
        Tone::Dim => theme::dim(),
        Tone::Leader => theme::leader(),
        Tone::Client => theme::client().add_modifier(Modifier::BOLD),
        Tone::Good => theme::text().fg(theme::GOOD),
        Tone::Bad => theme::fault(),
    }
}

// These former names remain available for existing programs.
#[doc(hidden)]
pub use self::reserve_rows as make_room;
