//! Exports part of a run as a terminal recording in the asciicast v2 format, which asciinema can
//! play and a web page can embed.
//!
//! Invariant: the same run, range, size and color settings always produce the same bytes, and the
//! last frame matches the output of `watch --snapshot`.
//!
//! Source: <https://docs.asciinema.org/manual/asciicast/v2/>

use std::cell::RefCell;
use std::fmt::Write as _;
use std::io;
use std::rc::Rc;

use ratatui_core::buffer::Buffer;
use ratatui_core::layout::{Position, Rect, Size};
use ratatui_core::terminal::{Terminal, TerminalOptions, Viewport};
use ratatui_crossterm::CrosstermBackend;
use serde_json::json;
use tribunal_core::ids::Step;
use tribunal_core::time::Duration;
use tribunal_core::trace::find::Kind;

use crate::screen::{Appearance, Model, frame};

/// The display time of a key event, which is enough to read about two lines of text.
const KEY_EVENT_TIME: Duration = Duration::from_millis(1_500);
/// The display time of an election, a crash or a violated check.
const MAJOR_EVENT_TIME: Duration = Duration::from_millis(3_500);

/// Captures one frame for each of the given steps. Elections, crashes and violated checks get a
/// marker that a player can jump to. Returns an error only if the terminal writer fails, which
/// cannot happen when writing to memory.
pub fn record_asciicast(
    model: &mut Model,
    steps: &[Step],
    size: Size,
    appearance: Appearance,
) -> io::Result<String> {
    let mut recorder = CastRecorder::new(size, &model.recording.command)?;
    for step in steps {
        model.move_to(*step);
        let mut buffer = frame(model, Rect::from((Position::ORIGIN, size)));
        appearance.apply(&mut buffer);
        let marker = marker(model);
        recorder.show(&buffer)?;
        if let Some(marker) = &marker {
            recorder.add_marker(marker);
        }
        recorder.wait(display_time(model));
    }
    Ok(recorder.finish())
}

/// Returns the display time of the frame at the cursor.
#[must_use]
pub fn display_time(model: &Model) -> Duration {
    if let Some(caption) = crate::panes::flow::caption(model) {
        return Duration::from_millis(
            tribunal_console::text::reading_time(&caption).unsigned_abs(),
        );
    }
    if marker(model).is_some() { MAJOR_EVENT_TIME } else { KEY_EVENT_TIME }
}

/// Returns the marker text if the event at the cursor is an election, a crash or a violation.
fn marker(model: &Model) -> Option<String> {
    let recording = &model.recording;
    if let Some(finding) = recording.violations_at(model.cursor()).next() {
        return Some(format!("✗ {} violated", finding.name));
    }
    let event = recording.trace.event(model.cursor())?;
    let is_major_event = Kind::Election.matches(event) || Kind::Crash.matches(event);
    is_major_event.then(|| {
        let text = event.text(&recording.names, recording.events());
        format!("{} {} {}", text.mark.as_char(), recording.names.process(event.process), text.words)
    })
}

/// An in-memory writer that collects the terminal output.
#[derive(Clone, Default)]
struct Sink(Rc<RefCell<Vec<u8>>>);

impl io::Write for Sink {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.borrow_mut().write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

struct CastRecorder {
    terminal: Terminal<CrosstermBackend<Sink>>,
    sink: Sink,
    at: Duration,
    out: String,
}

impl CastRecorder {
    fn new(size: Size, title: &str) -> io::Result<Self> {
        // Force color output, because the `Appearance` filter has already removed unwanted colors
        // and `NO_COLOR` would otherwise remove the rest.
        crossterm::style::force_color_output(true);
        let sink = Sink::default();
        let viewport = Viewport::Fixed(Rect::from((Position::ORIGIN, size)));
        let terminal = Terminal::with_options(
            CrosstermBackend::new(sink.clone()),
            TerminalOptions { viewport },
        )?;
        let header =
            json!({ "version": 2, "width": size.width, "height": size.height, "title": title });
        Ok(Self { terminal, sink, at: Duration::ZERO, out: format!("{header}\n") })
    }

    /// Writes the terminal output that updates the screen to `buffer`.
    fn show(&mut self, buffer: &Buffer) -> io::Result<()> {
        self.terminal.draw(|screen| screen.buffer_mut().clone_from(buffer))?;
        let bytes = std::mem::take(&mut *self.sink.0.borrow_mut());
        self.event("o", &String::from_utf8_lossy(&bytes));
        Ok(())
    }

    fn add_marker(&mut self, text: &str) {
        self.event("m", text);
    }

    fn wait(&mut self, time: Duration) {
        self.at = self.at.plus(time);
    }

    fn event(&mut self, code: &str, data: &str) {
        let millis = self.at.as_millis();
        let _ = writeln!(
            self.out,
            "[{}.{:03}, {}, {}]",
            millis / 1_000,
            millis % 1_000,
            json!(code),
            json!(data)
        );
    }

    /// Appends an empty event so that the last frame stays visible, because a player stops at the
    /// last event.
    fn finish(mut self) -> String {
        self.event("o", "");
        self.out
    }
}

#[cfg(test)]
#[allow(clippy::indexing_slicing, reason = "a test may panic")]
mod tests {
    use std::sync::Arc;

    use serde_json::Value;
    use tribunal_core::event::{Event, Fact, ReplicaFact};
    use tribunal_tests::traces;

    use super::*;
    use crate::export::Format;
    use crate::screen::{CheckFinding, Recording, ViewKind, snapshot};

    #[test]
    fn replayed_recording_matches_frames() {
        let trace = traces::LOST_RECORD.clone();
        let is_new_leader = |event: &Event| {
            matches!(
                event.fact,
                Fact::Replica(ReplicaFact::BecameLeader { epoch, .. }) if epoch.0 == 1
            )
        };
        let elected = traces::first(&trace.events, is_new_leader).step;
        let finding = CheckFinding {
            name: "any-ack-durable".to_owned(),
            status: Some(tribunal_core::check::Status::Violated),
            step: Some(elected),
            place: None,
            detail: String::new(),
        };
        let mut model = Model::new(Arc::new(Recording::new(trace, &[], vec![finding])));
        for (view_kind, size) in tribunal_tests::first_or_all([
            (ViewKind::Logs, Size::new(80, 24)),
            (ViewKind::Messages, Size::new(140, 40)),
        ]) {
            model.shows = view_kind;
            let key_events = model.recording.beats.clone();
            let text = record_asciicast(&mut model, &key_events, size, Appearance::default())
                .expect("writing to memory cannot fail");
            let lines: Vec<Value> = text
                .lines()
                .map(|line| serde_json::from_str(line).expect("each line is JSON"))
                .collect();
            assert_eq!(
                (lines[0]["width"].as_u64(), lines[0]["version"].as_u64()),
                (Some(u64::from(size.width)), Some(2))
            );
            let mut terminal = vt100::Parser::new(size.height, size.width, 0);
            let mut screens = Vec::new();
            for event in lines[1..].iter().filter(|event| event[1] == "o") {
                terminal.process(event[2].as_str().expect("output is text").as_bytes());
                screens.push(terminal.screen().contents());
            }
            assert_eq!(screens.len(), key_events.len() + 1);
            for (key_event, screens) in key_events.iter().zip(&screens) {
                model.move_to(*key_event);
                let expected = snapshot(&model, size, Format::Text, Appearance::default());
                let rows = |text: &str| {
                    text.lines().map(|line| line.trim_end().to_owned()).collect::<Vec<_>>()
                };
                assert_eq!(rows(screens), rows(&expected), "at {key_event}");
            }
            let markers: Vec<&str> = lines
                .iter()
                .filter(|event| event[1] == "m")
                .filter_map(|event| event[2].as_str())
                .collect();
            assert!(markers.iter().any(|marker| marker.starts_with("✖ b1 crashes")), "{markers:?}");
            assert!(
                markers.iter().any(|marker| marker.starts_with("★ k1 elects b2")),
                "{markers:?}"
            );
            assert!(markers.contains(&"✗ any-ack-durable violated"), "{markers:?}");
        }
    }
}
