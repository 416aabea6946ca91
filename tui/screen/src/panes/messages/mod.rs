//! The Messages view, which is a sequence diagram. Each process has a lane, time runs downward, and
//! messages are lines between the lanes.
//!
//! * [`index`] is built once per run. The index stores where each message was delivered or lost,
//!   and which messages are important.
//! * [`diagram`] computes the rows, lanes and messages around the cursor.
//! * [`label`] formats messages and events as labels of two or three words.
//! * [`draw`](mod@draw) renders the diagram.

pub mod diagram;
mod draw;
pub mod index;
#[cfg(test)]
mod tests;

use std::cmp::Ordering;

use tribunal_core::ids::{ProcessId, Step};
use tribunal_core::trace::narration::label;
use tribunal_core::trace::view::{PartitionView, ProcessState};

use self::diagram::{Diagram, DiagramWindow, RowContent};
use self::draw::{DrawContext, LifelineTitle};
use self::index::Routine;
use super::canvas::{Pane, width};
use super::view::{ScreenView, ViewText};
use super::{logs, side};
use crate::screen::update::pause_and_move;
use crate::screen::{Model, theme};

/// The minimum width at which the logs are shown next to the messages.
const WIDTH_WITH_LOGS: i32 = 140;
/// The number of rows that the process and check lists need below the logs.
const SIDE_ROWS: i32 = 12;

pub(super) struct MessagesView;

impl ScreenView for MessagesView {
    fn text(&self) -> &'static ViewText {
        &ViewText {
            name: "Messages",
            option: "messages",
            about: "A sequence diagram of the requests and responses between processes",
            symbols: SYMBOLS,
        }
    }

    fn draw(&self, model: &Model, pane: &mut Pane<'_>) {
        draw(model, pane);
    }

    fn zoom(&self, model: &mut Model) {
        model.with_routine = !model.with_routine;
        let label = if model.with_routine {
            "showing all messages"
        } else {
            "showing only important messages"
        };
        model.notice = Some(label.to_owned());
    }

    fn select(&self, model: &mut Model, by: isize) {
        match neighbor(model, by > 0) {
            Some(step) => pause_and_move(model, step),
            None => model.notice = Some("there are no more messages".to_owned()),
        }
    }
}

const SYMBOLS: &[(&str, &str)] = &[
    ("●─╮ ╭─●", "a message is sent"),
    ("┊", "a message is in flight"),
    ("╰▶ ◀╯", "a message is delivered"),
    ("●╌✖", "a message is lost"),
    ("◷", "a fault delays a message, or a clock is skewed"),
    ("! …", "an error, a rejection or a failure"),
    ("┃", "this broker acts as the partition leader"),
    ("◆", "a process changes state"),
    ("★ ✖ ↺", "a process becomes leader; crashes; recovers"),
    ("≠ ‖", "a network partition or other fault; a process is paused"),
    ("⇤", "records are removed"),
    ("3 ×", "the number of consecutive events of the same kind"),
    ("+2s", "the time that passes between two rows"),
    ("▶", "the cursor"),
];

pub fn draw(model: &Model, pane: &mut Pane<'_>) {
    if pane.width() < WIDTH_WITH_LOGS {
        return draw_messages(model, pane);
    }
    let (total_width, height) = (pane.width(), pane.height());
    let logs = (total_width * 2 / 5).clamp(60, 84);
    draw_messages(model, &mut pane.part(0, 0, total_width - logs, height));
    let mut side_pane = pane.part(total_width - logs, 0, logs, height);
    let preferred = logs::preferred_rows(model, height).min(height);
    let rows = if height - preferred >= SIDE_ROWS { preferred } else { height };
    logs::draw(model, &mut side_pane.part(1, 0, logs - 1, rows));
    side::draw(model, &mut side_pane.part(0, rows, logs, height - rows));
    for y in 0..rows {
        side_pane.glyph(0, y, if y == 0 { '┬' } else { '│' }, theme::faint());
    }
}

fn draw_messages(model: &Model, pane: &mut Pane<'_>) {
    let rows = usize::try_from(pane.height() - 2).unwrap_or(0);
    let diagram = window(model, rows, draw::lifeline_capacity(pane.width())).diagram();
    heading(model, &diagram, pane);
    draw::names(&diagram, pane, 1, |process| title(model, process));
    let partition = model.selected_partition().and_then(|recorded| recorded.id);
    let ctx = DrawContext { diagram: &diagram, index: &model.recording.messages, partition };
    let (width, height) = (pane.width(), pane.height());
    draw::rows(&ctx, &mut pane.part(0, 2, width, height - 2));
}

fn window(
    model: &Model,
    rows: usize,
    (lifelines, lifelines_with_room): (usize, usize),
) -> DiagramWindow<'_> {
    let recording = &model.recording;
    DiagramWindow {
        events: recording.events(),
        names: &recording.names,
        index: &recording.messages,
        cursor: model.cursor(),
        horizon: model.horizon(),
        with_routine: model.with_routine,
        rows,
        lanes: lifelines,
        lanes_with_room: lifelines_with_room,
    }
}

/// Returns the step of the next or previous row.
#[must_use]
pub fn neighbor(model: &Model, is_next: bool) -> Option<Step> {
    let diagram = window(model, 8, (8, 8)).diagram();
    let mut rows = diagram.rows.iter().filter(|row| !matches!(row.content, RowContent::Pause(_)));
    let row = if is_next {
        rows.find(|row| row.side == Ordering::Greater)
    } else {
        rows.rfind(|row| row.side == Ordering::Less)
    };
    row.map(|row| row.last)
}

fn heading(model: &Model, diagram: &Diagram, pane: &mut Pane<'_>) {
    let now = diagram.rows.iter().position(|row| row.side == Ordering::Equal).unwrap_or(0);
    let in_flight = diagram.flights.iter().filter(|arrow| {
        arrow.sent.is_none_or(|sent| sent <= now) && arrow.end.is_none_or(|end| end > now)
    });
    let in_flight = match in_flight.count() {
        0 => "time runs downward".to_owned(),
        count => format!("{count} in flight"),
    };
    let all = if model.with_routine {
        vec![format!("{in_flight} · all messages · z: important only"), in_flight]
    } else {
        let hidden = hidden(model, diagram);
        match hidden.is_empty() {
            true => vec![in_flight],
            false => {
                vec![
                    format!("{in_flight} · hidden: {hidden} (z)"),
                    format!("hidden: {hidden} (z)"),
                    "z: all messages".to_owned(),
                ]
            }
        }
    };
    let available = pane.width() - width("Messages") - 8;
    let right = all.iter().find(|label| width(label) <= available).or(all.last());
    pane.heading(0, "Messages", right.map_or("", String::as_str));
}

/// Summarizes the routine messages that are hidden between the first and last rows.
fn hidden(model: &Model, diagram: &Diagram) -> String {
    let (Some(first), Some(last)) = (diagram.rows.first(), diagram.rows.last()) else {
        return String::new();
    };
    let kinds = [
        (Routine::Heartbeat, "heartbeat", "heartbeats"),
        (Routine::Fetch, "empty fetch", "empty fetches"),
        (Routine::Other, "other", "others"),
    ];
    let counts = kinds.into_iter().filter_map(|(kind, singular, plural)| {
        let count =
            model.recording.messages.routine(kind, first.first, last.last.min(model.horizon()));
        (count > 0).then(|| format!("{count} {}", if count == 1 { singular } else { plural }))
    });
    counts.collect::<Vec<_>>().join(", ")
}

fn title(model: &Model, process: ProcessId) -> LifelineTitle {
    let name = model.recording.names.process(process).into_owned();
    let state =
        model.view.process(process).map(|process_view| process_view.state).unwrap_or_default();
    let leader = model
        .selected_partition()
        .and_then(|recorded| recorded.id)
        .and_then(|id| model.view.partition(id))
        .and_then(PartitionView::leader_id);
    let is_leader = leader.is_some_and(|leader| process == ProcessId::Broker(leader));
    let peers = model.view.partitioned_peers(process);
    let mut brokers = model
        .view
        .processes()
        .iter()
        .map(|process_view| process_view.process)
        .filter(|process_view| matches!(process_view, ProcessId::Broker(_)));
    let is_isolated =
        !peers.is_empty() && brokers.all(|broker| broker == process || peers.contains(&broker));
    let (symbol, state, style) = match state {
        ProcessState::Down(_) | ProcessState::Halted => ('✖', "down".to_owned(), theme::fault()),
        ProcessState::Stopped => ('✖', "stopped".to_owned(), theme::fault()),
        ProcessState::Paused => ('‖', "paused".to_owned(), theme::fault()),
        ProcessState::NotStarted | ProcessState::Up if is_isolated => {
            ('≠', if is_leader { "leader" } else { "isolated" }.to_owned(), theme::fault())
        }
        ProcessState::NotStarted | ProcessState::Up if is_leader => {
            ('★', "leader".to_owned(), theme::leader())
        }
        // Only the isolated side of a network partition is marked.
        ProcessState::NotStarted | ProcessState::Up => (
            ' ',
            label::role(process, model.recording.messages.is_producer(process)).to_owned(),
            theme::strong(),
        ),
    };
    LifelineTitle { sign: symbol, name, state, style }
}
