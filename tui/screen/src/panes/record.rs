//! The Record view, which shows the key, the headers and the value of one record.

use ratatui_core::style::Style;
use tribunal_console::text::fitting;
use tribunal_core::ids::Offset;
use tribunal_core::trace::view::{PartitionView, RecordView, ReplicaView};

use super::canvas::Pane;
use super::view::{ScreenView, ViewText};
use crate::flow::record::{escaped, value_lines};
use crate::screen::{Model, theme};

/// The column at which the contents start, to the right of their labels.
const TEXT_COLUMN: i32 = 11;

pub(super) struct RecordDetails;

/// The record that the user has opened, and the number of its lines that are scrolled out of view.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct OpenRecord {
    pub offset: Option<Offset>,
    pub scrolled: usize,
}

impl ScreenView for RecordDetails {
    fn text(&self) -> &'static ViewText {
        &ViewText {
            name: "Record",
            option: "record",
            about: "The key, the headers and the value of a record",
            symbols: &[("\\x00 \\n", "a byte that is not printable text"), ("\\\\", "a backslash")],
        }
    }

    fn draw(&self, model: &Model, pane: &mut Pane<'_>) {
        let mut lines = Vec::new();
        let width = usize::try_from(pane.width() - TEXT_COLUMN - 1).unwrap_or(0).max(2);
        for (label, text, style) in rows(model).into_iter().skip(model.record.scrolled) {
            // A value can be one long word, and every space in it matters.
            let (mut label, mut rest) = (label, text.as_str());
            loop {
                let (line, later) = rest.split_at(fitting(rest, width).len());
                lines.push((std::mem::take(&mut label), line.to_owned(), style));
                rest = later;
                if rest.is_empty() {
                    break;
                }
            }
        }
        let room = usize::try_from(pane.height()).unwrap_or(0);
        if lines.len() > room {
            let hidden = lines.split_off(room.saturating_sub(1)).len();
            lines.push(("", format!("… {hidden} more lines (press . to scroll)"), theme::dim()));
        }
        for (y, (label, line, style)) in (0..).zip(lines) {
            pane.put(1, y, label, theme::dim());
            pane.put(TEXT_COLUMN, y, &line, style);
        }
    }

    fn select(&self, model: &mut Model, delta: isize) {
        let Some((_, log, offset)) = opened(model) else { return };
        let next = match delta > 0 {
            true => log.records(offset.next(), log.end).next().map(|record| record.offset),
            false => {
                (log.start.0..offset.0).rev().map(Offset).find(|own| log.record(*own).is_some())
            }
        };
        match next {
            Some(offset) => model.record = OpenRecord { offset: Some(offset), scrolled: 0 },
            None => model.notice = Some("there are no more records in this direction".to_owned()),
        }
    }

    fn scroll(&self, model: &mut Model, delta: i64) {
        let scrolled =
            model.record.scrolled.saturating_add_signed(isize::try_from(delta).unwrap_or(0));
        model.record.scrolled = scrolled.min(rows(model).len().saturating_sub(1));
    }

    fn open(&self, _model: &mut Model) {}
}

/// Returns the selected partition, its leader's log, and the offset of the record to show.
pub(crate) fn opened(model: &Model) -> Option<(&PartitionView, &ReplicaView, Offset)> {
    let partition = model.view.partition(model.selected_partition()?.id?)?;
    let longest = || partition.replicas.iter().max_by_key(|replica| replica.end);
    let log = partition.leader().or_else(longest)?;
    let last = || Some(log.last()?.offset);
    Some((partition, log, model.record.offset.or_else(|| model.anchor_offset()).or_else(last)?))
}

/// Returns the record at an offset and the replica that has it. A followed record can be one that
/// the leader has lost.
pub(crate) fn opened_record(model: &Model) -> Option<(&ReplicaView, RecordView<'_>)> {
    let (partition, log, offset) = opened(model)?;
    let stored = || {
        [log]
            .into_iter()
            .chain(&partition.replicas)
            .filter_map(|own| Some((own, own.record(offset)?)))
    };
    let followed = model.followed.as_ref().map(|followed| followed.record.digest);
    stored().find(|(_, record)| Some(record.digest) == followed).or_else(|| stored().next())
}

fn rows(model: &Model) -> Vec<(&'static str, String, Style)> {
    let remark = |label, text: &str| (label, text.to_owned(), theme::dim());
    let Some((log, record)) = opened_record(model) else {
        return vec![remark("", "The partition has no such record at this step.")];
    };
    let committed = if record.offset < log.high_watermark { "committed" } else { "not committed" };
    let place = format!(
        "{}, leader epoch {}, {committed} on {}",
        record.offset, record.epoch.0, log.broker
    );
    let mut rows = vec![("offset", place, theme::text())];
    rows.extend(
        log.timestamp(record.offset).map(|time| ("timestamp", time.0.to_string(), theme::text())),
    );
    rows.push(
        record.key.map_or(remark("key", "null"), |key| ("key", escaped(key), theme::strong())),
    );
    let headers = model.recording.headers(record.digest).map_or(&[][..], |own| &own.headers);
    for (index, (key, value)) in headers.iter().enumerate() {
        let value = value.as_deref().map_or("null".to_owned(), escaped);
        let label = if index == 0 { "headers" } else { "" };
        rows.push((label, format!("{}: {value}", escaped(key)), theme::text()));
    }
    rows.extend(headers.is_empty().then(|| remark("headers", "none recorded")));
    match model.recording.values.get(&record.digest) {
        _ if record.is_tombstone => rows.push(remark("value", "null (a tombstone)")),
        None => rows.push(remark("value", "not recorded")),
        Some(value) => rows.extend(
            value_lines(value)
                .into_iter()
                .enumerate()
                .map(|(index, line)| (if index == 0 { "value" } else { "" }, line, theme::text())),
        ),
    }
    rows
}
