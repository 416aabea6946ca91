//! Applies messages to the model.

use tribunal_core::ids::Step;
use tribunal_core::time::Duration;
use tribunal_core::trace::find::{self, Kind};

use super::message::ScreenMessage;
use super::model::{ManualWindow, Model, ScreenEffect, ScreenOverlay};
use super::{ViewKind, overlay};

/// The time for which playback shows each key event at speed x1.
const KEY_EVENT_TIME: Duration = Duration::from_millis(700);
const SLOWEST: i8 = -2;
const FASTEST: i8 = 6;

#[allow(clippy::needless_pass_by_value, reason = "each message is handled only once")]
pub fn update(model: &mut Model, message: ScreenMessage) {
    // Playback sends `Passed` on every frame, which would otherwise clear a notice immediately.
    if !matches!(message, ScreenMessage::Passed(_)) {
        model.notice = None;
        model.pending = None;
    }
    if model.reveal_question(&message) {
        return;
    }
    // Moving on leaves a question unanswered, so it is asked again when the user returns.
    if matches!(
        message,
        ScreenMessage::BeatForward | ScreenMessage::End | ScreenMessage::PlayOrPause
    ) {
        model.leave_stop();
    }
    let has_no_dialog = matches!(
        model.overlay,
        ScreenOverlay::None | ScreenOverlay::Question | ScreenOverlay::Answer
    );
    let is_following = model.followed.is_some() && model.picture() != ViewKind::Record;
    match message {
        _ if model.step_both(&message) => {}
        ScreenMessage::BeatForward => match &model.followed {
            Some(followed) => move_in_record_history(
                model,
                followed.after(model.cursor()),
                "the record's history ends here",
            ),
            None if model.fork.is_some() && !model.steps_through_flow() => {
                step_comparison(model, 1);
            }
            None => forward(model, model.step_after(model.cursor())),
        },
        ScreenMessage::BeatBack => match &model.followed {
            Some(followed) => move_in_record_history(
                model,
                followed.before(model.cursor()),
                "the record's history starts here",
            ),
            None if model.fork.is_some() && !model.steps_through_flow() => {
                step_comparison(model, -1);
            }
            None => back(model, model.step_before(model.cursor())),
        },
        ScreenMessage::EventForward => {
            forward(model, Some(Step(model.cursor().0.saturating_add(1))));
        }
        ScreenMessage::EventBack => back(model, model.cursor().0.checked_sub(1).map(Step)),
        ScreenMessage::Command(command) => model.execute(command),
        ScreenMessage::Start => pause_and_move(model, bounds(model).0),
        ScreenMessage::End => pause_and_move(model, bounds(model).1),
        ScreenMessage::KindForward if model.searched.is_some() => model.find(true),
        ScreenMessage::KindBack if model.searched.is_some() => model.find(false),
        ScreenMessage::KindForward => {
            jump_to_kind(
                model,
                find::next(model.recording.events(), model.cursor(), is_kind(model.kind)),
                "after",
            );
        }
        ScreenMessage::KindBack => {
            jump_to_kind(
                model,
                find::previous(model.recording.events(), model.cursor(), is_kind(model.kind)),
                "before",
            );
        }
        ScreenMessage::VerdictForward => jump_to_problem(model, model.next_problem(), "after"),
        ScreenMessage::VerdictBack => jump_to_problem(model, model.previous_problem(), "before"),
        ScreenMessage::PlayOrPause => play_or_pause(model),
        ScreenMessage::Faster => model.speed = model.speed.saturating_add(1).min(FASTEST),
        ScreenMessage::Slower => model.speed = model.speed.saturating_sub(1).max(SLOWEST),
        ScreenMessage::Passed(span) => advance_playback(model, span),
        ScreenMessage::Show(view) => show(model, view),
        ScreenMessage::NextView => show(model, model.shows.next()),
        ScreenMessage::NextPane if matches!(model.overlay, ScreenOverlay::WhatIf(_)) => {
            overlay::update(model, &message);
        }
        ScreenMessage::NextPane => model.picture().view().next_pane(model, 1),
        ScreenMessage::PreviousPane => model.picture().view().next_pane(model, -1),
        ScreenMessage::SelectNext => model.picture().view().select(model, 1),
        ScreenMessage::SelectPrevious => model.picture().view().select(model, -1),
        ScreenMessage::Open => model.picture().view().open(model),
        ScreenMessage::Zoom => model.picture().view().zoom(model),
        ScreenMessage::ScrollLeft if is_following => follow_neighbor(model, -1),
        ScreenMessage::ScrollRight if is_following => follow_neighbor(model, 1),
        ScreenMessage::ScrollLeft => model.picture().view().scroll(model, -5),
        ScreenMessage::ScrollRight => model.picture().view().scroll(model, 5),
        ScreenMessage::Follow => follow(model),
        ScreenMessage::TryFault => try_change(model),
        ScreenMessage::Undo => undo(model),
        ScreenMessage::Save => save(model),
        ScreenMessage::Playground => model.effect = Some(ScreenEffect::Playground),
        ScreenMessage::Shrink => model.switch_version(),
        ScreenMessage::Doom => model.request_analysis(ScreenEffect::Doom),
        ScreenMessage::CopyCommand => model.effect = Some(ScreenEffect::Copy(model.command())),
        ScreenMessage::Why => model.shows_causes = !model.shows_causes,
        ScreenMessage::MomentForward => model.next_guide_step(),
        ScreenMessage::MomentBack => model.previous_guide_step(),
        ScreenMessage::Close if model.shows_causes && has_no_dialog => model.shows_causes = false,
        ScreenMessage::Close if model.overlay == ScreenOverlay::None && is_following => {
            model.followed = None;
        }
        ScreenMessage::Close if model.overlay == ScreenOverlay::None => {
            model.go_back();
        }
        ScreenMessage::Up
        | ScreenMessage::Down
        | ScreenMessage::Typed(_)
        | ScreenMessage::Erase
        | ScreenMessage::Accept
        | ScreenMessage::Close
            if has_no_dialog =>
        {
            model.update_guide(&message);
        }
        ScreenMessage::Help
        | ScreenMessage::ChooseKind
        | ScreenMessage::AskPosition
        | ScreenMessage::AskText
        | ScreenMessage::Up
        | ScreenMessage::Down
        | ScreenMessage::Typed(_)
        | ScreenMessage::Erase
        | ScreenMessage::Accept
        | ScreenMessage::Close => overlay::update(model, &message),
        ScreenMessage::Quit => model.is_done = true,
        ScreenMessage::Unknown(ch) => {
            model.notice = Some(format!("{ch} does nothing here; press ? to see the keys"));
        }
    }
    model.sync_guide_with_cursor();
}

/// Returns the first and the last step of the current view.
fn bounds(model: &Model) -> (Step, Step) {
    let steps = model
        .steps_through_flow()
        .then(|| model.flow_step_after(Step(0)).zip(model.flow_step_before(Step(u32::MAX))));
    steps.flatten().unwrap_or((Step(0), model.recording.last()))
}

fn show(model: &mut Model, view: ViewKind) {
    model.open_picture(view);
    view.view().enter(model);
}

fn undo(model: &mut Model) {
    let is_undone = model.undo_fork() || model.restore_unshrunk();
    model.notice = Some(
        if is_undone { "the last change was undone" } else { "there is nothing to undo" }
            .to_owned(),
    );
}

fn is_kind(kind: Kind) -> impl Fn(&tribunal_core::event::Event) -> bool {
    move |event| kind.matches(event)
}

pub(crate) fn pause_and_move(model: &mut Model, step: Step) {
    model.is_playing = false;
    model.move_to(step);
}

fn forward(model: &mut Model, step: Option<Step>) {
    model.is_playing = false;
    match step.filter(|step| *step <= model.recording.last()) {
        Some(step) => model.move_to(step),
        None if model.is_future_hidden() => {
            model.notice = Some("answer the question first, or press Esc to skip it".to_owned());
        }
        None => model.notice = Some("this is the end of the run".to_owned()),
    }
}

fn back(model: &mut Model, step: Option<Step>) {
    model.is_playing = false;
    match step {
        Some(step) => model.move_to(step),
        None => model.notice = Some("this is the beginning of the run".to_owned()),
    }
}

/// Moves to another step in the followed record's history.
fn move_in_record_history(model: &mut Model, step: Option<Step>, end: &str) {
    model.is_playing = false;
    match step {
        Some(step) => model.move_to(step),
        None => model.notice = Some(format!("{end} (press r to stop following it)")),
    }
}

fn follow(model: &mut Model) {
    if model.followed.take().is_some() {
        return;
    }
    match model.record_at_cursor() {
        Some(record) => model.follow(record),
        None => {
            model.notice = Some(
                "no record has been written yet; press → to continue, or press : and enter a \
                 record such as orders-0@1 or key=Bob"
                    .to_owned(),
            );
        }
    }
}

fn follow_neighbor(model: &mut Model, delta: i64) {
    match model.next_record(delta) {
        Some(record) => model.follow(record),
        None => model.notice = Some("there are no more records in this direction".to_owned()),
    }
}

fn jump_to_kind(model: &mut Model, step: Option<Step>, direction: &str) {
    model.is_playing = false;
    match step {
        Some(step) => model.move_to(step),
        None => {
            model.notice = Some(format!(
                "no {} {direction} this step (press e to choose another event type)",
                model.kind.name()
            ));
        }
    }
}

fn jump_to_problem(model: &mut Model, step: Option<Step>, direction: &str) {
    model.is_playing = false;
    match step {
        Some(step) => model.move_to(step),
        None => {
            model.notice =
                Some(format!("no data loss, violated check or client error {direction} this step"));
        }
    }
}

/// Moves to the next or previous step in either of the two runs.
fn step_comparison(model: &mut Model, delta: isize) {
    model.is_playing = false;
    let is_moved = model.next_row(delta).is_some_and(|row| model.move_to_row(row));
    if !is_moved {
        model.notice =
            Some(if delta > 0 { "both runs end here" } else { "both runs start here" }.to_owned());
    }
}

/// Scrolls the visible offsets, stopping at the ends of the log.
pub(crate) fn scroll_log(model: &mut Model, delta: i64) {
    let (anchor, moved) = model.hand.map_or_else(
        || (model.anchor_offset(), 0),
        |manual_scroll| (manual_scroll.around, manual_scroll.by),
    );
    let Some(recorded) = model.selected_partition() else { return };
    let max = i64::try_from(model.partition_view(recorded).end().0).unwrap_or(i64::MAX);
    // If the view is following the end of the log, the user can only scroll backward.
    let delta = moved.saturating_add(delta).clamp(-max, if anchor.is_some() { max } else { 0 });
    model.hand =
        (anchor.is_some() || delta != 0).then_some(ManualWindow { around: anchor, by: delta });
}

fn play_or_pause(model: &mut Model) {
    if !model.is_playing && model.step_after(model.cursor()).is_none() {
        model.move_to(Step(0));
    }
    (model.is_playing, model.waited) = (!model.is_playing, Duration::ZERO);
}

fn advance_playback(model: &mut Model, span: Duration) {
    if !model.is_playing {
        return;
    }
    model.waited = model.waited.plus(span);
    let step_time = model.step_length();
    let due = model.waited.0 / step_time.0;
    model.waited = Duration(model.waited.0 % step_time.0);
    if let Some(count) = model.paired_steps().map(<[_]>::len) {
        let next = model.pair_index().saturating_add(usize::try_from(due).unwrap_or(count));
        model.is_playing = next < count;
        if due > 0 {
            model.move_to_pair(next);
        }
        return;
    }
    let mut step = model.cursor();
    // If a frame was slow to draw, playback may need to advance several steps to catch up. The
    // intermediate steps are not drawn.
    for _ in 0..due {
        match model.step_after(step) {
            Some(next) => step = next,
            None => {
                model.is_playing = false;
                break;
            }
        }
    }
    if step != model.cursor() {
        model.move_to(step);
    }
}

/// Returns the time for which playback shows each key event at the given speed (see
/// [`Model::speed`]).
#[must_use]
pub fn step_duration(speed: i8) -> Duration {
    let shift = u32::from(speed.unsigned_abs());
    Duration(if speed < 0 { KEY_EVENT_TIME.0 << shift } else { KEY_EVENT_TIME.0 >> shift })
}

/// Formats a playback speed, such as `x1/2` or `x4`.
#[must_use]
pub fn speed_label(speed: i8) -> String {
    let times = 1_u32 << u32::from(speed.unsigned_abs()).min(16);
    if speed < 0 { format!("x1/{times}") } else { format!("x{times}") }
}

/// Opens the what-if menu.
pub(crate) fn try_change(model: &mut Model) {
    model.is_playing = false;
    if model.is_future_hidden() {
        // Later events are hidden until the user answers the guide's question, and a second run
        // would reveal most of them.
        model.notice = Some("answer the question first, or press Esc to skip it".to_owned());
        return;
    }
    match model.what_if() {
        Some(menu) => model.overlay = ScreenOverlay::WhatIf(menu),
        None => {
            model.notice = Some(model.repeatable_scenario().err().unwrap_or_default().to_owned());
        }
    }
}

fn save(model: &mut Model) {
    if let (Some(scenario), true, None) =
        (&model.recording.scenario, model.is_shrunk(), &model.fork)
    {
        model.effect =
            Some(ScreenEffect::Save { name: scenario.name.clone(), text: scenario.text.clone() });
        return;
    }
    let (Some(scenario), true) = (&model.recording.scenario, model.fork.is_some()) else {
        model.notice =
            Some("there are no changes to save; press f to try a setting or a fault".to_owned());
        return;
    };
    match scenario.as_one_file(scenario.seed) {
        Ok(saved) => {
            model.effect = Some(ScreenEffect::Save {
                name: format!("{}-fork", scenario.name),
                text: saved.text,
            });
        }
        Err(error) => {
            model.notice =
                Some(format!("cannot write the settings to the scenario: {}", error.message));
        }
    }
}
