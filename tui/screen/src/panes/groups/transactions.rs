//! Draws the transaction table below the groups. Each row shows the state that the transaction
//! coordinator has committed for one transactional ID.
//!
//! ```text
//! ─ Transactions ─────────────────────────────────────────────── 1 of 2 open ─
//!    transactional id  state         producer epoch  time left  partitions
//!    shop              Ongoing              7     3      2.80s  orders-0,2
//!    shop-2            CompleteAbort        8     1          —  —
//! ```

use tribunal_core::event::{TransactionFacts, TransactionState, TransactionalId};
use tribunal_core::sorted::StableSort;
use tribunal_core::trace::View;

use super::super::canvas::{Pane, short_time};
use super::super::changes::{ClusterSpan, row};
use super::members::partitions_text;
use crate::screen::{Model, theme};

/// The number of fixed rows: the heading and the column headers.
const FIXED_ROWS: i32 = 2;
/// The maximum number of transactional IDs listed when the view also shows groups.
const ROWS_BESIDE_GROUPS: usize = 6;

/// Returns the number of rows that the table can fill. The table counts every transactional ID in
/// the run so that the layout stays fixed between steps.
pub(super) fn preferred_rows(model: &Model) -> i32 {
    let ids = model.recording.transactional_ids.len();
    let visible = if model.recording.groups.is_empty() { ids } else { ids.min(ROWS_BESIDE_GROUPS) };
    if ids == 0 {
        0
    } else {
        i32::try_from(visible).unwrap_or(i32::MAX / 4).saturating_add(FIXED_ROWS)
    }
}

/// The column positions within a transaction row. Numbers are right-aligned, so each number ends
/// just before the given column.
struct TransactionColumns {
    state: i32,
    producer: i32,
    epoch: i32,
    time_left: i32,
    partitions: i32,
    end: i32,
}

impl TransactionColumns {
    fn for_width(columns: i32) -> Self {
        let state = match columns {
            ..72 => 15,
            72..100 => 21,
            _ => 30,
        };
        Self {
            state,
            producer: state + 22,
            epoch: state + 28,
            time_left: state + 39,
            partitions: state + 41,
            end: columns,
        }
    }

    fn has_partitions(&self) -> bool {
        self.end - self.partitions >= 12
    }
}

pub(super) fn draw(model: &Model, pane: &mut Pane<'_>) {
    let ids = &model.recording.transactional_ids;
    let rows = usize::try_from(pane.height() - FIXED_ROWS).unwrap_or(0);
    if ids.is_empty() || rows == 0 {
        return;
    }
    let is_open =
        |now: &TransactionFacts| now.state == TransactionState::Ongoing || now.state.is_prepared();
    let open = model.view.transactions().filter(|(_, now)| is_open(now)).count();
    pane.heading(0, "Transactions", &format!("{} of {} open", open, ids.len()));
    let grid = TransactionColumns::for_width(pane.width());
    pane.put(3, 1, if grid.state < 20 { "id" } else { "transactional id" }, theme::dim());
    pane.put(grid.state, 1, "state", theme::dim());
    for (end, label) in
        [(grid.producer, "producer"), (grid.epoch, "epoch"), (grid.time_left, "time left")]
    {
        pane.put_left_of(end, 1, label, theme::dim());
    }
    if grid.has_partitions() {
        pane.put(grid.partitions, 1, "partitions", theme::dim());
    }
    // If the IDs do not all fit, list the open transactions first.
    let mut visible: Vec<&TransactionalId> = ids.iter().collect();
    if ids.len() > rows {
        visible.stable_sort_by_key(|id| !model.view.transaction(id).is_some_and(is_open));
    }
    // If only one row is available, use it for a transactional ID instead of a count, because the
    // heading already shows the total.
    let individual_rows = if ids.len() > rows { (rows - 1).max(1) } else { ids.len() };
    for (y, id) in (FIXED_ROWS..).zip(visible.iter().take(individual_rows)) {
        row(
            pane,
            y,
            &spans(model, &model.view, id, &grid),
            &spans(model, &model.before, id, &grid),
        );
    }
    if ids.len() > individual_rows {
        pane.put(
            3,
            FIXED_ROWS + i32::try_from(individual_rows).unwrap_or(0),
            &format!("+{} more", ids.len() - individual_rows),
            theme::dim(),
        );
    }
}

fn spans(
    model: &Model,
    view: &View,
    id: &TransactionalId,
    grid: &TransactionColumns,
) -> Vec<ClusterSpan> {
    let name = ClusterSpan::new(3, grid.state - 4, id.as_str(), theme::strong());
    let Some(now) = view.transaction(id) else {
        return vec![name, ClusterSpan::new(grid.state, 14, "not used yet", theme::dim())];
    };
    let style = match now.state {
        TransactionState::Ongoing => theme::text(),
        TransactionState::PrepareCommit | TransactionState::PrepareAbort => theme::leader(),
        TransactionState::Empty
        | TransactionState::CompleteCommit
        | TransactionState::CompleteAbort => theme::dim(),
    };
    // The remaining time decreases at every step, so it is not highlighted as a change to the
    // transaction.
    let left = model
        .view
        .transaction_time_left(id)
        .map_or_else(|| "—".to_owned(), |left| short_time(left.0));
    let right = |end: i32, columns: i32, label: &str| {
        ClusterSpan::new(
            end - columns,
            columns,
            format!("{label:>0$}", usize::try_from(columns).unwrap_or(0)),
            theme::text(),
        )
    };
    let mut spans = vec![
        name,
        ClusterSpan::new(grid.state, 14, now.state.text(), style),
        right(grid.producer, 8, &now.producer.id.to_string()),
        right(grid.epoch, 6, &now.producer.epoch.to_string()),
        right(grid.time_left, 10, &left),
    ];
    if grid.has_partitions() {
        let label = partitions_text(&now.partitions, &model.recording.names);
        spans.push(ClusterSpan::new(
            grid.partitions,
            grid.end - grid.partitions - 1,
            label,
            theme::text(),
        ));
    }
    spans
}
