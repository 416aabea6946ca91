//! The Groups view. The view lists the members of a consumer group with their current and target
//! assignments. For each partition, the view also shows the offsets and the owners over time.
//!
//! ```text
//! ─ g1 ─────────── consumer · epoch 4 · Reconciling for 96ms · coordinator b2 ─
//!    Members are revoking old partitions before they take over new ones.
//!    member     epoch  current assignment  target assignment  state
//!  A c1-1.1         4  orders-0,2          orders-0           revoking
//!  B c2-1.1       3≠4  —                   orders-2           waiting
//! ─ Ownership ───────────────────────────────── idle  committed  position  lag ─
//!    epoch      1     2        4    ▼
//!    orders-0   A━━━━━━━━━━━━━━━━━━━╌╌╌╌╌╌╌       0s         5         6    1
//! ```
//!
//! Invariant: the current assignment and the ownership chart show the consumers' state, while the
//! target assignment and the group epoch show the coordinator's state. `≠` marks differences
//! between the two. Each column of the ownership chart covers a time interval and shows the worst
//! ownership state in that interval. From worst to best, the states are two owners, no owner and
//! one owner.

mod members;
mod ownership_chart;
mod shares;
mod summary;
mod transactions;

use tribunal_core::event::{GroupKind, GroupState};
use tribunal_core::ids::ProcessId;
use tribunal_core::trace::View;
use tribunal_core::trace::view::GroupView;

use super::canvas::{Pane, short_time, width};
use super::view::{ScreenView, ViewText, move_clamped, move_wrapping};
use crate::screen::{Model, ViewKind, theme};
pub(crate) use shares::ShareGroups;

/// The letters that identify consumers, assigned in join order.
const LETTERS: &str = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
/// The number of fixed rows: two headings and two rows of column headers.
const FIXED_ROWS: usize = 4;
/// The minimum height at which the group summary is always shown. In a shorter pane, the summary is
/// shown only if there is space left over.
const SENTENCE_ROWS: i32 = 11;
/// The number of zoom levels of the ownership chart.
const ZOOM_LEVELS: u32 = 5;

pub(super) struct GroupsView;

impl ScreenView for GroupsView {
    fn text(&self) -> &'static ViewText {
        &ViewText {
            name: "Groups",
            option: "groups",
            about: "The members of each consumer group, with their assignments and offsets",
            symbols: SYMBOLS,
        }
    }

    fn draw(&self, model: &Model, pane: &mut Pane<'_>) {
        draw(model, pane);
    }

    fn zoom(&self, model: &mut Model) {
        model.span = (model.span + 1) % ZOOM_LEVELS;
        model.notice = (model.span == 0).then(|| "the whole run".to_owned());
    }

    fn next_pane(&self, model: &mut Model, by: isize) {
        (model.chosen_group, model.row) = (
            Some(move_wrapping(
                model.group(),
                by,
                model.recording.groups.len() + shares::groups(model).len(),
            )),
            0,
        );
    }

    fn select(&self, model: &mut Model, by: isize) {
        let rows = model.recording.groups.get(model.group()).map_or(0, |group| group.owned.len());
        model.row = move_clamped(model.row, by, rows);
    }

    /// Shows the logs of the selected partition.
    fn open(&self, model: &mut Model) {
        let selected = selected(model);
        let index = model
            .recording
            .partitions
            .iter()
            .position(|recorded| recorded.id.is_some() && recorded.id == selected);
        (model.chosen, model.hand) = (Some(index.unwrap_or(model.partition())), None);
        model.open_picture(ViewKind::Logs);
    }
}

const SYMBOLS: &[(&str, &str)] = &[
    ("A B C", "the group's consumers, each identified by a letter"),
    ("A━━", "consumer A owns the partition during this time"),
    ("·", "the partition has no owner, so it is not being consumed"),
    ("#", "two consumers both claim to own the partition"),
    ("▼ ╌", "the cursor; time after the cursor"),
    ("▶", "the selected partition (Enter opens its logs)"),
    ("3≠4", "the member epoch differs from the group epoch"),
    ("≠", "differs from the coordinator's state"),
    ("current", "the partitions that the consumer claims to own"),
    ("target", "the partitions that the coordinator has assigned to the member"),
    ("idle", "the total time that the partition has had no owner"),
    ("committed", "the committed offset, where the next owner starts"),
    ("position", "the next offset to read; uncommitted work may be reprocessed"),
    ("lag", "the high watermark (HW) minus the committed offset"),
    ("✖ ‖", "the consumer is down; the consumer is paused"),
    ("—", "none"),
];

/// The state of a group at the cursor and at the end of the run. The layout is based on the final
/// state so that it stays fixed between steps.
struct GroupContext<'a> {
    model: &'a Model,
    group: &'a GroupView,
    last: &'a GroupView,
}

impl GroupContext<'_> {
    /// Returns the letter and color that identify a consumer.
    fn symbol(&self, process: ProcessId) -> (char, ratatui_core::style::Style) {
        let simulated = self.last.consumers.iter().map(|consumer| consumer.process);
        let external =
            self.group.members.iter().filter_map(|member| members::process_of(self, member));
        let index = simulated.chain(external).position(|simulated| simulated == process);
        let ch = index.and_then(|index| LETTERS.chars().nth(index)).unwrap_or('+');
        let palette = [theme::EPOCHS[0], theme::EPOCHS[1], theme::EPOCHS[2], theme::CLIENT];
        let color = index
            .and_then(|index| palette.get(index % palette.len()))
            .copied()
            .unwrap_or(theme::TEXT);
        (ch, ratatui_core::style::Style::new().fg(color))
    }
}

/// Returns the number of rows that the view can fill, given that `max_rows` rows are available.
#[must_use]
pub fn preferred_rows(model: &Model, max_rows: i32) -> i32 {
    let mut rows = 0;
    for last in from_selected(model) {
        let height = preferred_rows_of(last);
        if rows > 0 && rows + height > max_rows {
            break;
        }
        rows += height;
    }
    (rows + shares::preferred_rows(model) + transactions::preferred_rows(model))
        .clamp(8, max_rows.max(8))
}

/// Returns the number of rows that the selected group needs to show all its members and partitions.
#[must_use]
pub fn minimum_rows(model: &Model) -> i32 {
    from_selected(model).next().map_or(0, |last| preferred_rows_of(last) - 2)
        + shares::preferred_rows(model).min(6)
        + transactions::preferred_rows(model).min(4)
}

/// Returns the number of rows needed for a group's summary, members, partitions and legend.
fn preferred_rows_of(last: &GroupView) -> i32 {
    i32::try_from(last.consumers.len() + last.owned.len().max(1) + FIXED_ROWS + 3)
        .unwrap_or(i32::MAX / 4)
}

/// Returns the selected group and the groups after it.
fn from_selected(model: &Model) -> impl Iterator<Item = &GroupView> {
    model.recording.groups.iter().skip(model.group())
}

/// Draws the selected group, as many of the following groups as fit, the share groups and the
/// transactions.
pub fn draw(model: &Model, pane: &mut Pane<'_>) {
    let (columns, height) = (pane.width(), pane.height());
    let (share_rows, transaction_rows) =
        (shares::preferred_rows(model), transactions::preferred_rows(model));
    let preferred = share_rows + transaction_rows;
    let (top, rows) = match from_selected(model).next() {
        None => (0, preferred.min(height)),
        Some(selected) => {
            let rows = preferred
                .min((height - preferred_rows_of(selected) + share_rows.min(2)).max(height / 3));
            (height - rows, rows)
        }
    };
    draw_groups(model, &mut pane.part(0, 0, columns, if top == 0 { height } else { top }));
    let share_rows = share_rows.min((rows - transaction_rows).max(rows / 2));
    shares::draw(model, &mut pane.part(0, top, columns, share_rows));
    transactions::draw(model, &mut pane.part(0, top + share_rows, columns, rows - share_rows));
}

fn draw_groups(model: &Model, pane: &mut Pane<'_>) {
    let mut y = 0;
    for last in from_selected(model) {
        let (left, preferred) = (pane.height() - y, preferred_rows_of(last));
        if y > 0 && preferred > left {
            break;
        }
        let height = preferred.min(left);
        draw_group(model, last, y == 0, &mut pane.part(0, y, pane.width(), height));
        y += height;
    }
    if model.recording.groups.is_empty()
        && model.recording.transactional_ids.is_empty()
        && shares::groups(model).is_empty()
    {
        pane.heading(0, "Groups", "");
        let label = "This run has no consumer groups. Standalone consumers appear in the Logs \
                     view (press 2), below the replicas.";
        pane.put_wrapped(2, 2, pane.height() - 2, label, theme::dim());
    }
}

/// The rows that are drawn for one group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct GroupRows {
    has_sentence: bool,
    members: usize,
    partitions: usize,
    has_legend: bool,
}

impl GroupRows {
    fn choose(height: i32, members: usize, partitions: usize) -> Self {
        let rows = usize::try_from(height).unwrap_or(0);
        let partitions = partitions.max(1);
        let has_sentence = height >= SENTENCE_ROWS || rows > FIXED_ROWS + members + partitions;
        let available = rows.saturating_sub(FIXED_ROWS + usize::from(has_sentence));
        let has_legend = members + partitions < available;
        let available = available - usize::from(has_legend);
        let min = partitions.min(available.div_ceil(2));
        let members = members.min(available - min);
        Self { has_sentence, members, partitions: partitions.min(available - members), has_legend }
    }
}

fn draw_group(model: &Model, last: &GroupView, is_first: bool, pane: &mut Pane<'_>) {
    let Some(group) = model.view.group(&last.group) else {
        pane.heading_styled(0, &title(model, last), "does not exist yet", theme::strong());
        return;
    };
    let ctx = GroupContext { model, group, last };
    pane.heading_styled(
        0,
        &title(model, last),
        &status_line(model, group, pane.width() - width(&title(model, last)) - 8),
        theme::strong(),
    );
    let now = members::rows(&ctx, &model.view);
    let before = model
        .before
        .group(&last.group)
        .map(|group| members::rows(&GroupContext { model, group, last }, &model.before));
    let row_layout = GroupRows::choose(pane.height(), now.len(), last.owned.len());
    if row_layout.has_sentence {
        let (label, style) = summary::sentence(&ctx, &now);
        pane.put_within(3, 1, pane.width() - 4, &label, style);
    }
    let top = 1 + i32::from(row_layout.has_sentence);
    let visible = i32::try_from(row_layout.members).unwrap_or(0);
    members::draw(
        &now,
        &before.unwrap_or_default(),
        row_layout.members,
        &mut pane.part(0, top, pane.width(), 1 + visible),
    );
    let y = top + 1 + visible;
    let (columns, rows) = (pane.width(), pane.height() - y - i32::from(row_layout.has_legend));
    ownership_chart::draw(
        &ctx,
        is_first,
        row_layout.partitions,
        &mut pane.part(0, y, columns, rows),
    );
    if row_layout.has_legend {
        legend(&mut pane.part(
            0,
            y + 2 + i32::try_from(row_layout.partitions).unwrap_or(0),
            columns,
            1,
        ));
    }
}

fn title(model: &Model, last: &GroupView) -> String {
    let count = model.recording.groups.len();
    let ordinal = model
        .recording
        .groups
        .iter()
        .position(|candidate| candidate.group == last.group)
        .map_or(1, |index| index + 1);
    if count > 1 {
        format!("{} ({ordinal} of {count})", last.group)
    } else {
        last.group.to_string()
    }
}

/// Formats a group's status line, such as
/// `consumer · epoch 4 · Reconciling for 96ms · coordinator b2 · uniform`, dropping parts until it
/// fits.
fn status_line(model: &Model, group: &GroupView, available: i32) -> String {
    let mut label = Vec::new();
    label.push(format!("{} {}", epoch_text(group.kind), group.epoch));
    if let Some(state) = group.state {
        let is_stable = matches!(state, GroupState::Stable | GroupState::Empty | GroupState::Dead);
        let since = model.now().since(group.since);
        label.push(if is_stable {
            format!("{state:?}")
        } else {
            format!("{state:?} for {}", short_time(since.0))
        });
    }
    // The status line can omit the coordinator, because the group summary reports any coordinator
    // problem.
    let (shortest, state) = (label.join(" · "), label.last().cloned().unwrap_or_default());
    label.push(coordinator(model, group));
    let brief = label.join(" · ");
    let kind = group.kind.map_or_else(String::new, |kind| format!("{} · ", kind_text(kind)));
    let assignor =
        if group.assignor.is_empty() { String::new() } else { format!(" · {}", group.assignor) };
    let full = [format!("{kind}{brief}{assignor}"), format!("{kind}{brief}"), brief, shortest];
    full.into_iter().find(|label| width(label) <= available).unwrap_or(state)
}

fn coordinator(model: &Model, group: &GroupView) -> String {
    let Some(process) = group.coordinator else { return "no coordinator".to_owned() };
    let name = model.recording.names.process(process);
    match model.view.process(process) {
        Some(process_view) if process_view.is_dead() => format!("coordinator {name} ✖ down"),
        _ if group.is_loading => format!("coordinator {name} loading"),
        _ => format!("coordinator {name}"),
    }
}

fn kind_text(kind: GroupKind) -> &'static str {
    match kind {
        GroupKind::Classic => "classic",
        GroupKind::Consumer => "consumer",
        GroupKind::Share => "share",
    }
}

fn epoch_text(kind: Option<GroupKind>) -> &'static str {
    match kind {
        Some(GroupKind::Classic) => "generation",
        Some(GroupKind::Consumer | GroupKind::Share) | None => "epoch",
    }
}

fn legend(pane: &mut Pane<'_>) {
    let mut x = 3;
    for (glyph, style, label) in [
        ("A━", theme::text(), "owner"),
        ("·", theme::text(), "no owner"),
        ("#", theme::fault(), "two owners"),
        ("≠", theme::fault(), "differs from the coordinator"),
        ("lag", theme::dim(), "= HW − committed"),
    ] {
        if x + width(glyph) + 1 + width(label) >= pane.width() {
            break;
        }
        x = pane.put(x, 0, glyph, style);
        x = pane.put(x + 1, 0, label, theme::dim()) + 2;
    }
}

/// Returns the selected partition of the selected group.
#[must_use]
pub fn selected(model: &Model) -> Option<tribunal_core::ids::TopicPartition> {
    from_selected(model).next()?.owned.get(model.row).map(|owned| owned.partition)
}

fn is_dead(view: &View, process: ProcessId) -> bool {
    view.process(process).is_some_and(tribunal_core::trace::view::ProcessView::is_dead)
}

#[cfg(test)]
mod tests;
