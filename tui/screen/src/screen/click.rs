//! Handles clicks and taps on the time axis, events, records, partitions, servers and
//! footer keys.

use ratatui_core::buffer::Buffer;
use ratatui_core::layout::{Position, Rect};
use tribunal_core::trace::record_history;

use super::model::{Focus, ScreenOverlay};
use super::{Model, ScreenMessage, ViewKind, update};
use crate::panes;
use crate::panes::targets::{ClickTarget, Targets};

/// Performs the action for a click at `position`. Returns `false` if nothing there is clickable.
pub fn click(model: &mut Model, area: Rect, position: Position) -> bool {
    let targets = Targets::default();
    panes::draw(model, area, &mut Buffer::empty(area), Some(&targets));
    let is_applied = targets.at(position).is_some_and(|target| apply(model, target));
    model.sync_guide_with_cursor();
    is_applied
}

fn apply(model: &mut Model, target: ClickTarget) -> bool {
    match target {
        ClickTarget::Step(step) => {
            model.leave_stop();
            model.is_playing = false;
            model.move_to(step);
        }
        ClickTarget::Row(index) if model.is_paired() => model.move_to_pair(index),
        ClickTarget::Row(row) => return model.move_to_row(row),
        ClickTarget::Record(partition, offset, digest) => {
            let records = record_history::at_offset(model.recording.events(), partition, offset);
            let Some(record) = records.into_iter().rfind(|record| record.digest == digest) else {
                return false;
            };
            let is_followed = model.followed.as_ref().is_some_and(|own| own.record == record);
            match is_followed {
                true => model.open_picture(ViewKind::Record),
                false => model.follow(record),
            }
        }
        ClickTarget::Partition(index)
            if model.chosen == Some(index) && model.focus == Focus::Partitions =>
        {
            update(model, ScreenMessage::Show(ViewKind::Logs));
        }
        ClickTarget::Partition(index) => {
            (model.chosen, model.hand, model.focus) = (Some(index), None, Focus::Partitions);
        }
        ClickTarget::Server(index) => (model.server, model.focus) = (index, Focus::Servers),
        ClickTarget::Entry(index) => {
            match &mut model.overlay {
                ScreenOverlay::WhatIf(menu) => menu.chosen = index,
                ScreenOverlay::Kinds(selection) => *selection = index,
                _ => return false,
            }
            update(model, ScreenMessage::Accept);
        }
        ClickTarget::Key(message) => update(model, message),
        ClickTarget::Covered => return false,
    }
    true
}

#[cfg(test)]
mod tests {

    use super::*;
    use crate::export::Format;
    use crate::screen::{Appearance, snapshot};

    const AREA: Rect = Rect { x: 0, y: 0, width: 120, height: 40 };

    /// Returns the model of the run that loses an acknowledged record, positioned at the leader's
    /// crash.
    fn lost_ack() -> Model {
        let mut model = crate::screen::navigation_tests::lost_ack();
        let crash = last(&model, "ProcessCrashed");
        model.move_to(crash);
        model
    }

    /// Returns the step of the last event with the given name.
    fn last(model: &Model, fact: &str) -> tribunal_core::Step {
        let events = &model.recording.trace.events;
        events
            .iter()
            .rev()
            .find(|event| event.fact.name() == fact)
            .expect("the run has an event of this kind")
            .step
    }

    /// Clicks the first occurrence of the given text on the screen.
    fn click_on(model: &mut Model, needle: &str) -> bool {
        let text = snapshot(model, AREA.as_size(), Format::Text, Appearance::default());
        let find =
            |(y, line): (usize, &str)| line.find(needle).map(|at| (line[..at].chars().count(), y));
        let (x, y) = text
            .lines()
            .enumerate()
            .find_map(find)
            .unwrap_or_else(|| panic!("{needle} is not in\n{text}"));
        let cell = |value| u16::try_from(value).expect("the coordinate fits in a u16");
        click(model, AREA, Position::new(cell(x), cell(y)))
    }

    #[test]
    fn events_records_partitions_and_shortcuts_are_clickable() {
        let mut model = lost_ack();
        model.with_internals = true;
        assert!(click_on(&mut model, "receives the acknowledgment for \"Bob\""));
        assert_eq!(model.cursor(), last(&model, "SendAcknowledged"));
        assert!(click_on(&mut model, "Bob=5"));
        assert_eq!(
            model.followed.as_ref().map(|followed| followed.place.as_str()),
            Some("orders-0@1")
        );
        assert!(click_on(&mut model, "truncates its log to offset 1"));
        let truncated = last(&model, "LogTruncated");
        assert_eq!(model.cursor(), truncated);
        assert!(click_on(&mut model, "Esc back") && model.followed.is_none());
        model.with_internals = false;
        assert!(click_on(&mut model, "Esc back") && model.shows == ViewKind::Flow);
        assert!(
            click_on(&mut model, "b2 follower")
                && panes::cluster::selected_server(&model).is_some_and(|it| it.to_string() == "b2")
        );
        assert!(
            click_on(&mut model, "b2 follower")
                && matches!(model.overlay, ScreenOverlay::WhatIf(_))
        );
        update(&mut model, ScreenMessage::Close);
        assert!(click_on(&mut model, "orders-0  ") && model.chosen == Some(0));
        assert!(click_on(&mut model, "←→ step"));
        assert!(model.cursor() < truncated, "clicking the left arrow steps back");
    }

    #[test]
    fn overlay_captures_clicks() {
        let mut model = lost_ack();
        assert!(click_on(&mut model, "f what if"));
        let cursor = model.cursor();
        assert!(!click_on(&mut model, "What if …") && !click_on(&mut model, "Alice=1"));
        assert_eq!(model.cursor(), cursor);
        assert!(click_on(&mut model, "shop acks=all"));
        assert!(model.fork.is_some(), "{:?}", model.notice);
        assert_eq!(model.shows, ViewKind::Logs);
    }
}
