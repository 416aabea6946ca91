//! The list of steps on its own, for a terminal that is too small to show it next to the diagram.
//! `--view story` selects it.

use tribunal_core::ids::{ProcessId, Step};

use super::canvas::Pane;
use super::view::{ScreenView, ViewText};
use crate::screen::{Model, Recording, ScreenMessage, ViewKind, update};

pub(super) struct StepsView;

impl ScreenView for StepsView {
    fn text(&self) -> &'static ViewText {
        &ViewText {
            name: "Steps",
            option: "story",
            about: "The list of steps",
            symbols: &[("▶", "the current step")],
        }
    }

    fn draw(&self, model: &Model, pane: &mut Pane<'_>) {
        draw(model, pane);
    }

    fn select(&self, model: &mut Model, by: isize) {
        update(model, if by > 0 { ScreenMessage::BeatForward } else { ScreenMessage::BeatBack });
    }

    fn open(&self, model: &mut Model) {
        model.set_picture(ViewKind::Flow);
    }
}

pub fn draw(model: &Model, pane: &mut Pane<'_>) {
    model.step_list().draw(pane);
}

/// Returns the symbol and text of an event, prefixed with the name of its process.
pub(super) fn event_text(recording: &Recording, step: Step) -> (char, String) {
    let Some(event) = recording.trace.event(step) else { return (' ', String::new()) };
    let text = tribunal_core::trace::narration::fault::event_text(
        event,
        &recording.names,
        recording.events(),
    );
    let process = recording.names.process(event.process);
    let label = if event.process == ProcessId::World {
        text.words
    } else {
        format!("{process} {}", text.words)
    };
    (text.mark.as_char(), label)
}
