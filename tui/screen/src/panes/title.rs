//! Draws the title bar, which shows the view tabs and the command that reproduces the frame. On a
//! narrow screen, the command moves to the timeline's heading. A long command is shown in its own
//! rows.

use tribunal_console::text::wrapped;
use tribunal_core::Scenario;
use tribunal_core::config::{BrokerConfig, ConsumerConfig, ProducerConfig, Profile, Variants};

use super::canvas::{Pane, shortened, width};
use super::targets::ClickTarget;
use crate::screen::ScreenMessage;
use crate::screen::{Model, ViewKind, theme};

/// The minimum screen height at which a long command gets separate rows.
const HEIGHT_FOR_COMMAND_ROWS: u16 = 28;
/// The maximum height of the title bar, in rows.
const ROWS_MAX: usize = 4;
/// The number of columns that the timeline's heading needs in addition to the command. These
/// columns hold a counter such as `key event 2398/5739` and the horizontal lines around it.
const HEADING_WIDTH: i32 = 27;

/// The screen location of the command that reproduces the frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum CommandRow {
    BesideTabs,
    Timeline,
    SeparateRows,
}

/// Returns the lesson's title or the name of the run, which the Flow view shows instead of the
/// command.
fn title(model: &Model) -> Option<String> {
    let recording = &model.recording;
    let seed = recording
        .trace
        .run()
        .zip(recording.scenario.as_ref())
        .filter(|(run, scenario)| run.seed != scenario.seed || scenario.chaos.is_some());
    model.shows.is_flow().then(|| match (model.flow().title(), seed) {
        ("", Some((run, _))) => format!("{}, seed {:#x}", recording.scenario_name(), run.seed),
        ("", None) => recording.scenario_name().to_owned(),
        (title, _) => title.to_owned(),
    })
}

/// Says how a scenario differs from a current Kafka cluster with its default timeouts. The text is
/// empty if it does not differ.
#[must_use]
pub fn differences(scenario: &Scenario) -> String {
    let (defaults, consumer) =
        (BrokerConfig::of(Profile::Kafka), ConsumerConfig::of(Profile::Kafka));
    let timeouts = |it: &BrokerConfig| {
        [
            it.broker_session_timeout,
            it.replica_lag_time_max,
            it.quorum_fetch_timeout,
            it.group_consumer_session_timeout,
        ]
    };
    let producer = ProducerConfig::of(Profile::Kafka);
    let is_fast = scenario.profile != Profile::Kafka
        || timeouts(&scenario.cluster.config)
            .iter()
            .zip(timeouts(&defaults))
            .any(|(own, default)| *own < default)
        || scenario.consumers.iter().map(|it| &it.setup.config).any(|it| {
            it.session_timeout < consumer.session_timeout
                || it.max_poll_interval < consumer.max_poll_interval
        })
        || scenario.producers.iter().map(|it| &it.setup.config).any(|it| {
            it.request_timeout < producer.request_timeout
                || it.delivery_timeout < producer.delivery_timeout
        });
    let changed: Vec<_> = Variants::ALL
        .iter()
        .filter_map(|it| {
            Some((it.name, scenario.variants.word(it.name).filter(|word| *word != it.default)?))
        })
        .collect();
    let rules = match (scenario.cluster.release, changed.as_slice()) {
        (_, []) => None,
        (Some(release), _) => Some(format!("Kafka {release}")),
        (None, [(name, word)]) => Some(format!("variant: {name}={word}")),
        (None, all) => Some(format!("{} variants differ from current Kafka", all.len())),
    };
    is_fast
        .then(|| "short timeouts".to_owned())
        .into_iter()
        .chain(rules)
        .collect::<Vec<_>>()
        .join(", ")
}

/// Returns the text on the left, the differences from Kafka, and whether those need a separate row.
fn heading(model: &Model, columns: i32) -> (String, String, bool) {
    let text = if command_row(model, columns) == CommandRow::BesideTabs {
        model.command()
    } else {
        title(model).unwrap_or_else(|| model.recording.scenario_name().to_owned())
    };
    let note = note(model);
    let overflows =
        !note.is_empty() && width(&text) + width(&note) + 4 > columns - tabs_width(model, columns);
    (text, note, overflows)
}

fn note(model: &Model) -> String {
    let version = match &model.shrinking {
        _ if model.is_shrunk() => "small version".to_owned(),
        Some(progress) => format!("full run ({progress})"),
        None if model.small.is_some() => "full run (m shows the small version)".to_owned(),
        None => String::new(),
    };
    let notes = [version, model.recording.scenario.as_deref().map(differences).unwrap_or_default()];
    Vec::from_iter(notes.into_iter().filter(|it| !it.is_empty())).join(", ")
}

fn command_row(model: &Model, columns: i32) -> CommandRow {
    let command = width(&model.command());
    if !model.shows.is_flow()
        && command + width(&note(model)) <= columns - tabs_width(model, columns) - 4
    {
        CommandRow::BesideTabs
    } else if command <= columns - HEADING_WIDTH || model.shows.is_flow() {
        CommandRow::Timeline
    } else {
        CommandRow::SeparateRows
    }
}

/// Returns the command if it belongs in the timeline's heading. On a short screen the command may
/// be truncated, but pressing `y` always copies the whole command.
#[must_use]
pub fn for_timeline(model: &Model, columns: i32, has_separate_rows: bool) -> Option<String> {
    let belongs_in_timeline = command_row(model, columns) != CommandRow::BesideTabs
        && !(has_separate_rows && command_row(model, columns) == CommandRow::SeparateRows);
    belongs_in_timeline.then(|| shortened(&model.command(), columns - HEADING_WIDTH))
}

/// Returns the number of rows that the title bar needs on a screen of the given size.
#[must_use]
pub fn rows(model: &Model, columns: u16, height: u16) -> u16 {
    let columns = i32::from(columns);
    let rows = 1 + u16::from(heading(model, columns).2);
    if height < HEIGHT_FOR_COMMAND_ROWS || command_row(model, columns) != CommandRow::SeparateRows {
        return rows;
    }
    rows - 1
        + u16::try_from((1 + wrapped(&model.command(), columns - 2).len()).min(ROWS_MAX))
            .unwrap_or(1)
}

pub fn draw(model: &Model, pane: &mut Pane<'_>) {
    for y in 0..pane.height() {
        pane.row_style(y, theme::text().bg(theme::BAR));
    }
    let (text, note, overflows) = heading(model, pane.width());
    let start = draw_tabs(model.shows, model.fork.is_some(), pane);
    let end = pane.put_within(1, 0, start - 2, &text, theme::strong());
    let (x, y) = if overflows { (1, 1) } else { (end + 2, 0) };
    pane.put_within(x, y, pane.width() - x, &note, theme::client());
    pane.put_wrapped(1, y + 1, pane.height() - y - 1, &model.command(), theme::text());
}

/// Draws the tabs at the right end of the first row, and returns their first column.
pub fn draw_tabs(current: ViewKind, has_fork: bool, pane: &mut Pane<'_>) -> i32 {
    let mut x = pane.width();
    for (view, label) in tabs(current, has_fork, pane.width()).into_iter().rev() {
        x -= width(&label);
        pane.put(x, 0, &label, if label.starts_with('[') { theme::leader() } else { theme::dim() });
        pane.target(x, 0, width(&label), 1, ClickTarget::Key(ScreenMessage::Show(view)));
    }
    x
}

/// Returns the view whose tab is at the given column of the first row.
#[must_use]
pub fn view_at(model: &Model, columns: i32, column: i32) -> Option<ViewKind> {
    let mut start = columns;
    tabs(model.shows, model.fork.is_some(), columns)
        .into_iter()
        .rev()
        .find(|(_, label)| {
            start -= width(label);
            column >= start
        })
        .map(|(view, _)| view)
}

fn tabs_width(model: &Model, columns: i32) -> i32 {
    tabs(model.shows, model.fork.is_some(), columns).iter().map(|(_, label)| width(label)).sum()
}

/// Returns the label of each tab. A wide screen also shows the number keys.
fn tabs(current: ViewKind, has_fork: bool, columns: i32) -> Vec<(ViewKind, String)> {
    let current = if current.is_flow() { ViewKind::Flow } else { current };
    let tab = |view: ViewKind| {
        let name = if columns >= 100 { view.name() } else { view.view().text().name.to_owned() };
        (view, if view == current { format!("[{name}]") } else { format!(" {name} ") })
    };
    ViewKind::TABS
        .into_iter()
        .chain((has_fork || current == ViewKind::Futures).then_some(ViewKind::Futures))
        .map(tab)
        .collect()
}
