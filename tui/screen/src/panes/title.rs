//! Draws the title bar, which names the run and what the user has opened in it.

use tribunal_core::Scenario;
use tribunal_core::config::{BrokerConfig, ConsumerConfig, ProducerConfig, Profile, Variants};
use tribunal_core::event::keys::one_line;

use super::canvas::{Pane, shortened, width};
use super::targets::ClickTarget;
use crate::screen::ScreenMessage;
use crate::screen::{Model, ViewKind, theme};

/// Returns the lesson's title or the name of the run.
fn run_title(model: &Model) -> String {
    let recording = &model.recording;
    let seed = recording
        .trace
        .run()
        .zip(recording.scenario.as_ref())
        .filter(|(run, scenario)| run.seed != scenario.seed || scenario.chaos.is_some());
    match (model.flow().title(), seed) {
        ("", Some((run, _))) => format!("{}, seed {:#x}", recording.scenario_name(), run.seed),
        ("", None) => recording.scenario_name().to_owned(),
        (title, _) => title.to_owned(),
    }
}

impl Model {
    /// Returns the end of the title, such as ` › orders-5`. The stage and the table have none.
    pub(crate) fn title_suffix(&self) -> String {
        let partition = || self.selected_partition().map(|recorded| recorded.name.clone());
        let detail = match self.picture() {
            ViewKind::Logs => partition(),
            ViewKind::Record => partition().map(|name| format!("{name} › record")),
            ViewKind::Groups => Some("groups".to_owned()),
            ViewKind::Messages => Some("messages".to_owned()),
            ViewKind::Story => Some("steps".to_owned()),
            _ => None,
        };
        detail.map(|detail| format!(" › {}", one_line(detail))).unwrap_or_default()
    }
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

fn note(model: &Model) -> String {
    let version = match &model.shrinking {
        _ if model.is_shrunk() => "small version".to_owned(),
        Some(progress) => format!("full run ({progress})"),
        None if model.small.is_some() => "full run (m shows the small version)".to_owned(),
        None => String::new(),
    };
    // The heading of a changed run already names its settings.
    let original = model.fork.as_ref().filter(|_| model.is_paired()).map(|fork| &fork.original);
    let scenario = original.unwrap_or(&model.recording).scenario.as_deref();
    let notes = [version, scenario.map(differences).unwrap_or_default()];
    Vec::from_iter(notes.into_iter().filter(|it| !it.is_empty())).join(", ")
}

/// Returns the number of rows of the title bar, which is 2 if the note needs a separate row. That
/// depends only on the run, so that no picture moves the frame.
#[must_use]
pub fn rows(model: &Model, columns: u16, _height: u16) -> u16 {
    let note = note(model);
    1 + u16::from(!note.is_empty() && width(&run_title(model)) + width(&note) + 4 > columns.into())
}

pub fn draw(model: &Model, pane: &mut Pane<'_>) {
    for y in 0..pane.height() {
        pane.row_style(y, theme::text().bg(theme::BAR));
    }
    let (suffix, note) = (model.title_suffix(), note(model));
    let title =
        shortened(&run_title(model), pane.width() - 2 - width(&suffix).min(pane.width() / 2));
    let mut end = pane.put_within(1, 0, pane.width() - 2, &(title + &suffix), theme::strong());
    if pane.height() > 1 {
        pane.put_within(1, 1, pane.width() - 2, &note, theme::client());
    } else if !note.is_empty() && end + 2 + width(&note) < pane.width() {
        end = pane.put(end + 2, 0, &note, theme::client());
    }
    // The stage shows each record, and its totals would reveal a loss before the step that does.
    if model.picture() != ViewKind::Flow {
        let totals = model.snapshot_at_cursor().totals_label();
        if let Some(text) = totals.texts.iter().find(|text| end + 3 + width(text) <= pane.width()) {
            pane.put_left_of(pane.width() - 1, 0, text, super::diagram::style(totals.tone));
        }
    }
}

/// Draws the playground's tabs at the right end of the first row, and returns their first column.
pub fn draw_tabs(current: ViewKind, _has_fork: bool, pane: &mut Pane<'_>) -> i32 {
    let mut x = pane.width();
    for (view, label) in tabs(current).into_iter().rev() {
        x -= width(&label);
        pane.put(x, 0, &label, if label.starts_with('[') { theme::leader() } else { theme::dim() });
        pane.target(x, 0, width(&label), 1, ClickTarget::Key(ScreenMessage::Show(view)));
    }
    x
}

/// Returns the view whose tab [`draw_tabs`] draws at the given column.
#[must_use]
pub fn view_at(model: &Model, columns: i32, column: i32) -> Option<ViewKind> {
    let mut start = columns;
    tabs(model.shows)
        .into_iter()
        .rev()
        .find(|(_, label)| {
            start -= width(label);
            column >= start
        })
        .map(|(view, _)| view)
}

fn tabs(current: ViewKind) -> Vec<(ViewKind, String)> {
    let tab = |view: ViewKind| {
        let name = view.view().text().name;
        (view, if view == current { format!("[{name}]") } else { format!(" {name} ") })
    };
    let mut views = ViewKind::TABS.to_vec();
    views.insert(1, ViewKind::Cluster);
    views.into_iter().map(tab).collect()
}
