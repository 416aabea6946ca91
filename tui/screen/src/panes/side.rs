//! Draws the lists of processes and checks on the right side of a wide screen.

use tribunal_core::check::Status;
use tribunal_core::ids::ProcessId;
use tribunal_core::trace::view::{ProcessState, ProcessView};

use super::canvas::{Pane, short_time, shorten_distinct};
use crate::screen::{Model, theme};

pub fn draw(model: &Model, pane: &mut Pane<'_>) {
    if pane.height() < 4 || pane.width() < 20 {
        return;
    }
    for y in 0..pane.height() {
        pane.glyph(0, y, '│', theme::faint());
    }
    pane.heading(0, "Processes", "clock");
    pane.glyph(0, 0, '┬', theme::faint());
    let mut y = 1;
    let visible: Vec<&ProcessView> = model
        .view
        .processes()
        .iter()
        .filter(|process| process.process != ProcessId::World)
        .collect();
    let names: Vec<_> =
        visible.iter().map(|process| model.recording.names.process(process.process)).collect();
    let names = shorten_distinct(&names.iter().map(AsRef::as_ref).collect::<Vec<_>>(), 9);
    for (process, name) in visible.into_iter().zip(names) {
        if y >= pane.height() {
            return;
        }
        row(model, pane, y, process, &name);
        y += 1;
    }
    if y + 2 >= pane.height() || model.recording.findings.is_empty() {
        return;
    }
    pane.heading(y + 1, "Checks", "at this step");
    pane.glyph(0, y + 1, '├', theme::faint());
    for (y, finding) in (y + 2..pane.height()).zip(&model.recording.findings) {
        // The findings cover the whole run, so hide any finding from a step after the cursor.
        let is_known = finding.step.is_none_or(|step| step <= model.cursor());
        let (marker, style) = match finding.status {
            Some(Status::Violated) if is_known => ('✗', theme::fault()),
            Some(Status::Ok) => ('✓', theme::dim()),
            Some(Status::AtRisk) => ('~', theme::leader()),
            _ => ('·', theme::dim()),
        };
        pane.glyph(2, y, marker, style);
        let x = pane.put_within(4, y, pane.width() - 20, &finding.name, style);
        let status = finding.status.filter(|_| is_known).map_or("pending", Status::label);
        pane.put_within(x + 2, y, pane.width() - x - 3, status, style);
    }
}

fn row(model: &Model, pane: &mut Pane<'_>, y: i32, process: &ProcessView, name: &str) {
    let unreachable_peers = model.view.partitioned_peers(process.process);
    let (state, style) = state(process.state);
    pane.put(2, y, name, theme::text());
    let mut label = state.to_owned();
    if process.is_fenced() && process.state != ProcessState::NotStarted {
        label.push_str(" · fenced");
    }
    if !unreachable_peers.is_empty() {
        let peers: Vec<String> = unreachable_peers
            .iter()
            .map(|peer| model.recording.names.process(*peer).into_owned())
            .collect();
        label.push_str(&format!(" · no link to {}", peers.join(", ")));
    }
    if process.incarnation.0 > 1 {
        label.push_str(&format!(" · incarnation {}", process.incarnation));
    }
    let style = if unreachable_peers.is_empty() { style } else { theme::fault() };
    pane.put_within(12, y, pane.width() - 24, &label, style);
    if process.clock_offset_us != 0 || process.clock_drift_ppm != 0 {
        let sign = if process.clock_offset_us < 0 { '-' } else { '+' };
        let skew = short_time(process.clock_offset_us.unsigned_abs());
        pane.put_left_of(pane.width() - 1, y, &format!("◷ {sign}{skew}"), theme::client());
    }
}

fn state(state: ProcessState) -> (&'static str, ratatui_core::style::Style) {
    match state {
        ProcessState::NotStarted => ("not started", theme::faint()),
        ProcessState::Up => ("up", theme::dim()),
        ProcessState::Paused => ("paused", theme::fault()),
        ProcessState::Down(_) => ("down", theme::fault()),
        ProcessState::Halted => ("halted", theme::fault()),
        ProcessState::Stopped => ("shut down", theme::dim()),
    }
}
