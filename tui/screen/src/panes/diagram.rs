//! Turns the shapes of a [`FlowFrame`] into characters.

use ratatui_core::style::{Color, Modifier, Style};

use super::canvas::{Border, Pane, width};
use crate::flow::{
    ArrowState, CardKind, Fill, FlowFrame, GridPoint, Item, RecordState, Shape, Tone, point_along,
};
use crate::screen::theme;

/// Draws a diagram. `progress` is how far its records have traveled, in thousandths of their way.
pub fn draw(frame: &FlowFrame, progress: Option<i64>, pane: &mut Pane<'_>) {
    draw_with_selection(frame, progress, None, pane);
}

/// Like [`draw`], but the box whose corner is at `selected` has a heavy border.
pub(super) fn draw_with_selection(
    frame: &FlowFrame,
    progress: Option<i64>,
    selected: Option<GridPoint>,
    pane: &mut Pane<'_>,
) {
    arrows(frame, pane);
    let mut borders = Vec::new();
    for Item { shape, at: (x, y) } in &frame.items {
        let repeated = |glyph: char, count: i32| {
            std::iter::repeat_n(glyph, usize::try_from(count).unwrap_or(0)).collect::<String>()
        };
        // A text on a border has a space on each side.
        if let Shape::Text { text, .. } | Shape::Record { label: text, .. } = shape
            && borders.contains(y)
        {
            for x in [x - 1, x + width(text)] {
                if pane.is_border(x, *y) {
                    pane.glyph(x, *y, ' ', theme::text());
                }
            }
        }
        match shape {
            Shape::Card { width, height, kind } => {
                let (border, style) = match kind {
                    _ if selected == Some((*x, *y)) => (Border::Heavy, theme::leader()),
                    CardKind::Down => (Border::Dashed, theme::dim()),
                    CardKind::Process | CardKind::Log => (Border::Solid, theme::dim()),
                };
                pane.part(*x, *y, *width, *height).border(border, style);
                borders.extend([*y, y + height - 1]);
            }
            Shape::Arrow { .. } => {}
            Shape::Bar { width, fill } => {
                let (glyph, style) = bar(*fill);
                pane.put(*x, *y, &repeated(glyph, *width), style);
            }
            Shape::Record { width, label, color, state, is_current } => {
                record(pane, (*x, *y), *width, (label, *color, *state), *is_current);
            }
            Shape::Sparkline(levels) => {
                let glyphs = levels
                    .iter()
                    .map(|level| "▁▁▂▃▄▅▆▇█".chars().nth(usize::from(*level)).unwrap_or('█'));
                pane.put(*x, *y, &glyphs.collect::<String>(), Style::new().fg(color(1)));
            }
            Shape::Text { text, tone } => _ = pane.put(*x, *y, text, style(*tone)),
            Shape::Note { text, tone, width: available } => {
                _ = pane.put(x + (available - width(text)) / 2, *y, text, style(*tone));
            }
            Shape::Marker(marker) => pane.glyph(*x, *y, marker.glyph(), style(marker.tone())),
        }
    }
    let Some(thousandths) = progress else { return };
    for movement in &frame.moves {
        let (x, y) = point_along(&movement.path, thousandths);
        let label = if movement.label.is_empty() { "■" } else { &movement.label };
        let style = movement
            .color
            .map_or(theme::followed(), |index| Style::new().fg(theme::BACKGROUND).bg(color(index)));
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
        _ if state.is_filled() && !label.is_empty() => {
            Style::new().fg(theme::BACKGROUND).bg(color(index))
        }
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
        pane.fill((x.max(0), x + available), y, " ", style.remove_modifier(Modifier::UNDERLINED));
    }
    pane.put(x + (available - width(&text)) / 2, y, &text, style);
}

/// Draws all arrows together, so that lines that meet get the right junction.
fn arrows(frame: &FlowFrame, pane: &mut Pane<'_>) {
    let side = |direction: GridPoint| -> u8 {
        match direction {
            (-1, 0) => 1,
            (1, 0) => 2,
            (0, -1) => 4,
            _ => 8,
        }
    };
    // Each cell of the pane stores the sides through which arrows leave it, and the state of the
    // most prominent arrow.
    let (columns, rows) = (pane.width(), pane.height());
    let mut cells: Vec<Option<(u8, ArrowState)>> =
        vec![None; usize::try_from(columns * rows).unwrap_or(0)];
    let index = |(x, y): GridPoint| {
        usize::try_from(y * columns + x).ok().filter(|_| (0..columns).contains(&x))
    };
    let (mut heads, mut used) = (Vec::new(), Vec::new());
    for (path, state) in frame.items.iter().filter_map(|item| {
        if let Shape::Arrow { path, state } = &item.shape { Some((path, *state)) } else { None }
    }) {
        let mut connect = |at: GridPoint, direction: GridPoint| {
            if let Some(cell) = index(at).and_then(|index| cells.get_mut(index)) {
                if cell.is_none() {
                    used.push(at);
                }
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
        let tip = path.last().filter(|_| state != ArrowState::Broken);
        heads.extend(tip.map(|tip| (*tip, if direction.0 < 0 { '◀' } else { '▶' })));
    }
    let style = |state| match state {
        ArrowState::Active => theme::leader(),
        ArrowState::Idle => theme::dim(),
        ArrowState::Broken => theme::faint(),
    };
    for (at, (sides, state)) in
        used.into_iter().filter_map(|at| Some((at, cells.get(index(at)?)?.as_ref()?)))
    {
        let glyph = match (sides, state) {
            (1..=3, ArrowState::Active) => '━',
            (1..=3, ArrowState::Broken) => '╌',
            (12, ArrowState::Broken) => '╎',
            _ => " ───│┘└┴│┐┌┬│┤├┼".chars().nth(usize::from(*sides)).unwrap_or('┼'),
        };
        pane.glyph(at.0, at.1, glyph, style(*state));
    }
    for (tip, glyph) in heads {
        let cell = index(tip).and_then(|index| *cells.get(index)?);
        pane.glyph(tip.0, tip.1, glyph, style(cell.map_or(ArrowState::Idle, |(_, state)| state)));
    }
}

pub(super) fn bar(fill: Fill) -> (char, Style) {
    match fill {
        // A lower block leaves a gap between the bars of adjacent rows.
        Fill::Stored => ('▆', Style::new().fg(color(0))),
        Fill::Backlog => ('▒', Style::new().fg(color(1))),
        Fill::Pending => ('░', Style::new().fg(color(0))),
        Fill::Deleted => ('-', theme::faint()),
    }
}

fn color(index: u8) -> Color {
    theme::EPOCHS.get(usize::from(index)).copied().unwrap_or(theme::CLIENT)
}

pub(super) fn style(tone: Tone) -> Style {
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
