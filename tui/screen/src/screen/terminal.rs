//! Sets up the terminal, runs the event loop and restores the terminal afterward.
//!
//! Invariant: the terminal is restored whether the loop ends because of a key press, an error, a
//! panic or a signal. Restoring the terminal switches to the main screen, shows the cursor, and
//! disables raw mode and mouse capture.

use std::io::{self, Write, stdout};
use std::ops::ControlFlow;
use std::panic::PanicHookInfo;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::RecvTimeoutError;
use std::time::Duration as RealDuration;

use crossterm::clipboard::CopyToClipboard;
use crossterm::event::{
    self, DisableBracketedPaste, DisableMouseCapture, EnableMouseCapture, Event,
};
use crossterm::event::{
    KeyCode as TerminalCode, KeyEvent, KeyEventKind, KeyModifiers, MouseEvent, MouseEventKind,
};
use crossterm::terminal::{BeginSynchronizedUpdate, EndSynchronizedUpdate};
use crossterm::{cursor, execute, queue, terminal};
use ratatui_core::buffer::Buffer;
use ratatui_core::layout::{Position, Rect};
use ratatui_core::terminal::Terminal;
use ratatui_crossterm::CrosstermBackend;
use tribunal_console::shutdown;
use tribunal_core::time::Duration;

use super::input::has_pending_input;
use super::keys::{KeyCode, PressedKey};
use super::model::{Exit, ScreenEffect};
use super::theme::Appearance;
use super::{Model, ScreenMessage, click, frame, keys, update};

use super::background::{self, Shrinker};
use super::theme;
use crate::panes::canvas::Pane;

/// The time after which a frame that is not ready gets an indicator.
const PATIENCE: RealDuration = RealDuration::from_millis(150);
/// The minimum time between two frames during playback. Limiting playback to 30 frames per second
/// lets slow connections keep up.
pub const FRAME: RealDuration = RealDuration::from_millis(33);

/// Runs the playground from a model's current step on a terminal that is already set up. Returns a
/// message for the user.
pub type Playground = fn(&Model, Appearance) -> String;

/// Shows a model on the terminal until the user quits. Returns an error if terminal I/O fails.
pub fn run(model: Model, appearance: Appearance, with_mouse: bool) -> io::Result<()> {
    run_with(model, appearance, with_mouse, |_, _| {
        "this run cannot continue in the playground".to_owned()
    })
}

/// Like [`run`], but the user can continue in `playground`. The program supplies that function,
/// because it is in a separate crate.
pub fn run_with(
    model: Model,
    appearance: Appearance,
    with_mouse: bool,
    playground: Playground,
) -> io::Result<()> {
    run_observed(model, appearance, with_mouse, playground, &mut |_| {}).map(drop)
}

/// Like [`run_with`], but calls `observe` after each change of the model, and returns where the
/// user wants to go next.
pub fn run_observed(
    mut model: Model,
    appearance: Appearance,
    with_mouse: bool,
    playground: Playground,
    observe: &mut dyn FnMut(&Model),
) -> io::Result<Exit> {
    with_terminal(with_mouse, || {
        event_loop(
            &mut model,
            &mut Terminal::new(CrosstermBackend::new(stdout()))?,
            appearance,
            playground,
            observe,
        )?;
        Ok(model.exit)
    })
}

/// Switches the terminal to raw mode and the alternate screen, runs `body`, and restores the
/// terminal. Returns an error if terminal I/O or `body` fails.
pub fn with_raw_terminal(
    with_mouse: bool,
    body: impl FnOnce() -> io::Result<()>,
) -> io::Result<()> {
    with_terminal(with_mouse, body)
}

/// Whether a [`TerminalGuard`] exists.
static IS_HELD: AtomicBool = AtomicBool::new(false);

/// Like [`with_raw_terminal`], but returns the result of `body`. A nested call only clears the
/// screen, so that the shell does not appear between two screens.
pub fn with_terminal<T, E: From<io::Error>>(
    with_mouse: bool,
    body: impl FnOnce() -> Result<T, E>,
) -> Result<T, E> {
    if IS_HELD.load(Ordering::Relaxed) {
        queue!(stdout(), terminal::Clear(terminal::ClearType::All))?;
        return body();
    }
    let guard = TerminalGuard::enter(with_mouse)?;
    let result = body();
    drop(guard);
    result
}

#[allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "playback follows the wall clock; the model sees only durations"
)]
fn event_loop(
    model: &mut Model,
    terminal: &mut Terminal<CrosstermBackend<io::Stdout>>,
    appearance: Appearance,
    playground: Playground,
    observe: &mut dyn FnMut(&Model),
) -> io::Result<()> {
    let mut last = std::time::Instant::now();
    model.has_motion = has_motion();
    let mut shrinker = Shrinker::for_seed(model);
    let (mut inputs, mut shown, mut is_stale) = (Vec::new(), Buffer::default(), true);
    while !model.is_done {
        if !is_stale && inputs.is_empty() {
            let waits = !model.is_playing && model.motion.is_none() && !shrinker.is_running();
            if waits || event::poll(FRAME)? {
                inputs.push(event::read()?);
            }
        }
        // Handle all pending input before the next frame so that holding a key or dragging the
        // mouse does not cause lag.
        while has_pending_input()? {
            inputs.push(event::read()?);
        }
        inputs.retain(|it| {
            !matches!(it, Event::Mouse(MouseEvent { kind: MouseEventKind::Moved, .. }))
        });
        let elapsed = std::mem::replace(&mut last, std::time::Instant::now()).elapsed();
        if model.motion.is_some() {
            // The time before a key press is no part of its motion.
            model.advance_motion(Duration(
                elapsed.min(2 * FRAME).as_micros().try_into().unwrap_or(0),
            ));
            is_stale = true;
        }
        if model.is_playing {
            let state = |it: &Model| {
                (it.step_number(), it.cursor(), it.is_playing, it.animation_progress())
            };
            let before = state(model);
            update(
                model,
                ScreenMessage::Passed(Duration(elapsed.as_micros().try_into().unwrap_or(u64::MAX))),
            );
            is_stale |= before != state(model);
        }
        if !(shrinker.update(model) | std::mem::take(&mut is_stale)) && inputs.is_empty() {
            continue;
        }
        let Some((next, buffer)) = next_frame(model, &mut inputs, &shown, terminal, appearance)?
        else {
            return Ok(());
        };
        (*model, shown) = (next, buffer);
        match model.effect.take() {
            Some(ScreenEffect::Shrink) => {
                shrinker.show_when_ready(model);
                is_stale = true;
            }
            Some(effect) => {
                model.notice =
                    Some(perform_effect(effect, model, terminal, appearance, playground));
                is_stale = true;
            }
            None => present(terminal, appearance, |area| resized(&shown, area))?,
        }
        observe(model);
    }
    Ok(())
}

/// Applies `inputs` and draws the result on another thread, because a key can start a simulation.
/// Meanwhile, the previous frame shows an indicator, and new inputs are collected. Returns `None`
/// if the user quits.
fn next_frame(
    model: &Model,
    inputs: &mut Vec<Event>,
    shown: &Buffer,
    terminal: &mut Terminal<CrosstermBackend<io::Stdout>>,
    appearance: Appearance,
) -> io::Result<Option<(Model, Buffer)>> {
    let (mut next, events, area) = (model.clone(), std::mem::take(inputs), terminal.size()?.into());
    let result = background::spawn(move |sender| {
        for event in events {
            if !next.is_done {
                handle_event(&mut next, area, &event);
            }
        }
        let buffer = frame(&next, area);
        _ = sender.send((next, buffer));
    })?;
    for dots in [".", "..", "..."].into_iter().cycle() {
        match result.recv_timeout(PATIENCE) {
            Ok(done) => return Ok(Some(done)),
            Err(RecvTimeoutError::Disconnected) => break,
            Err(RecvTimeoutError::Timeout) => {}
        }
        while has_pending_input()? {
            inputs.push(event::read()?);
        }
        if inputs
            .iter()
            .any(|it| matches!(it, Event::Key(it) if key(*it) == Some(PressedKey::Control('c'))))
        {
            return Ok(None);
        }
        present(terminal, appearance, |area| {
            let mut buffer = resized(shown, area);
            let text =
                format!("{:1$}", format!(" working{dots:3} (Ctrl-C to quit)"), area.width.into());
            Pane::new(&mut buffer, area).put(
                0,
                i32::from(area.height) - 1,
                &text,
                theme::leader().bg(theme::BAR),
            );
            buffer
        })?;
    }
    Err(io::Error::other("the screen could not be drawn"))
}

/// Returns a frame, or a blank one if the terminal's size has changed since it was drawn.
fn resized(frame: &Buffer, area: Rect) -> Buffer {
    if frame.area == area { frame.clone() } else { Buffer::empty(area) }
}

/// Performs a side effect on behalf of the model and returns a message for the user.
fn perform_effect(
    effect: ScreenEffect,
    model: &mut Model,
    terminal: &mut Terminal<CrosstermBackend<io::Stdout>>,
    appearance: Appearance,
    playground: Playground,
) -> String {
    // Keep showing the current frame, with the progress in its footer.
    let mut displayed = model.clone();
    let mut progress = |notice: String| {
        displayed.notice = Some(notice);
        let is_drawn = draw(&displayed, terminal, appearance).is_ok();
        let is_ended = has_pending_input().is_ok_and(|has_event| has_event)
            && event::read().is_ok_and(|event| is_key(&event));
        if is_drawn && !is_ended { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    };
    match effect {
        ScreenEffect::Shrink => model.shrink_run(&mut progress),
        ScreenEffect::Doom => {
            let _ = progress(
                "rerunning with different random choices (press any key to stop)".to_owned(),
            );
            model.find_point_of_no_return(&mut progress)
        }
        ScreenEffect::Playground => {
            let message = playground(model, appearance);
            // The playground has drawn over the previous frame, so the next frame cannot be drawn
            // as a difference.
            let cleared = terminal.size().and_then(|size| terminal.resize(size.into()));
            cleared.map_or_else(|error| error.to_string(), |()| message)
        }
        ScreenEffect::Save { name, text } => match tribunal_console::files::create(&name, &text) {
            Ok(file) => format!("saved; use `tribunal run {file}` or `tribunal watch {file}`"),
            Err(error) => format!("cannot write {name}.toml: {error}"),
        },
        ScreenEffect::Copy(text) => {
            match execute!(stdout(), CopyToClipboard::to_clipboard_from(&text)) {
                Ok(()) => format!("copied (if your terminal allows clipboard access): {text}"),
                Err(error) => format!("cannot copy the command: {error}"),
            }
        }
    }
}

fn is_key(event: &Event) -> bool {
    matches!(event, Event::Key(key) if key.kind != KeyEventKind::Release)
}

fn handle_event(model: &mut Model, area: Rect, event: &Event) {
    match event {
        Event::Key(event) => {
            if let Some(message) = key(*event).and_then(|key| keys::message(key, &model.overlay)) {
                let (is_forward, before) =
                    (message == ScreenMessage::BeatForward, model.step_number());
                // Any key ends the motion at once.
                model.motion = None;
                update(model, message);
                if is_forward && model.step_number() != before {
                    model.start_motion();
                }
            }
        }
        Event::Mouse(mouse) => _ = handle_mouse(model, area, *mouse),
        _ => {}
    }
}

/// Converts a terminal key event. Returns `None` for unsupported keys and for key releases.
#[must_use]
pub fn key(event: KeyEvent) -> Option<PressedKey> {
    // Some terminals also report key releases, which would trigger each action twice.
    if event.kind == KeyEventKind::Release {
        return None;
    }
    let code = match event.code {
        TerminalCode::Char(ch) if event.modifiers.contains(KeyModifiers::CONTROL) => {
            return Some(PressedKey::Control(ch.to_ascii_lowercase()));
        }
        // A letter typed with Shift arrives as a capital letter, so ignore the modifier.
        TerminalCode::Char(ch) => return Some(PressedKey::Char(ch)),
        TerminalCode::BackTab => return Some(PressedKey::Code(KeyCode::BackTab)),
        TerminalCode::Left => KeyCode::Left,
        TerminalCode::Right => KeyCode::Right,
        TerminalCode::Up => KeyCode::Up,
        TerminalCode::Down => KeyCode::Down,
        TerminalCode::Home => KeyCode::Home,
        TerminalCode::End => KeyCode::End,
        TerminalCode::Enter => KeyCode::Enter,
        TerminalCode::Esc => KeyCode::Esc,
        TerminalCode::Tab => KeyCode::Tab,
        TerminalCode::Backspace => KeyCode::Backspace,
        _ => return None,
    };
    Some(if event.modifiers.contains(KeyModifiers::SHIFT) {
        PressedKey::Shift(code)
    } else {
        PressedKey::Code(code)
    })
}

/// Handles a mouse event. The mouse wheel steps through key events, and a click on the timeline
/// jumps to that time.
fn handle_mouse(model: &mut Model, area: Rect, mouse: MouseEvent) -> bool {
    match mouse.kind {
        MouseEventKind::ScrollDown => update(model, ScreenMessage::BeatForward),
        MouseEventKind::ScrollUp => update(model, ScreenMessage::BeatBack),
        MouseEventKind::Down(_) | MouseEventKind::Drag(_) => {
            return click(model, area, Position::new(mouse.column, mouse.row));
        }
        MouseEventKind::Up(_)
        | MouseEventKind::Moved
        | MouseEventKind::ScrollLeft
        | MouseEventKind::ScrollRight => return false,
    }
    true
}

fn draw(
    model: &Model,
    terminal: &mut Terminal<CrosstermBackend<io::Stdout>>,
    appearance: Appearance,
) -> io::Result<()> {
    present(terminal, appearance, |area| frame(model, area))
}

/// Returns whether records may travel along their wires.
pub(crate) fn has_motion() -> bool {
    std::env::var_os("TRIBUNAL_MOTION").is_none_or(|value| value != "off")
}

/// Shows the buffer that `frame` returns for the terminal's area. Returns an error if terminal I/O
/// fails.
pub fn present(
    terminal: &mut Terminal<CrosstermBackend<io::Stdout>>,
    appearance: Appearance,
    frame: impl FnOnce(Rect) -> Buffer,
) -> io::Result<()> {
    // Use a synchronized update so that the terminal shows only complete frames and does not
    // flicker.
    queue!(stdout(), BeginSynchronizedUpdate)?;
    terminal.draw(|screen| {
        let mut buffer = frame(screen.area());
        appearance.apply(&mut buffer);
        screen.buffer_mut().clone_from(&buffer);
    })?;
    execute!(stdout(), EndSynchronizedUpdate)
}

type Hook = Arc<dyn Fn(&PanicHookInfo<'_>) + Send + Sync>;

/// A guard that restores the terminal when it is dropped.
struct TerminalGuard {
    previous_hook: Hook,
    _on_exit: shutdown::Hook,
}

impl TerminalGuard {
    fn enter(with_mouse: bool) -> io::Result<Self> {
        terminal::enable_raw_mode()?;
        shutdown::watch_terminal();
        let previous_hook: Hook = Arc::from(std::panic::take_hook());
        let guard = Self {
            previous_hook: Arc::clone(&previous_hook),
            _on_exit: shutdown::before_exit(restore_terminal)?,
        };
        IS_HELD.store(true, Ordering::Relaxed);
        // Restore the terminal first, or the panic message would disappear with the alternate
        // screen.
        std::panic::set_hook(Box::new(move |panic| {
            restore_terminal();
            previous_hook(panic);
        }));
        execute!(stdout(), terminal::EnterAlternateScreen, cursor::Hide)?;
        if with_mouse {
            execute!(stdout(), EnableMouseCapture)?;
        }
        Ok(guard)
    }
}

impl Drop for TerminalGuard {
    fn drop(&mut self) {
        IS_HELD.store(false, Ordering::Relaxed);
        restore_terminal();
        // Calling `set_hook` from a panicking thread panics again, which would abort the program.
        if !std::thread::panicking() {
            let previous_hook = Arc::clone(&self.previous_hook);
            std::panic::set_hook(Box::new(move |panic| previous_hook(panic)));
        }
    }
}

/// Restores the terminal. Run every cleanup operation, even if an earlier operation fails.
fn restore_terminal() {
    let _ = execute!(stdout(), DisableMouseCapture, DisableBracketedPaste, EndSynchronizedUpdate);
    let _ = execute!(stdout(), terminal::LeaveAlternateScreen, cursor::Show);
    let _ = terminal::disable_raw_mode();
    let _ = stdout().flush();
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::screen::model::ScreenOverlay;

    #[test]
    fn key_release_is_ignored_and_shift_modifies_only_arrow_keys() {
        let message = |event| key(event).and_then(|key| keys::message(key, &ScreenOverlay::None));
        let pressed = KeyEvent::new(TerminalCode::Char('q'), KeyModifiers::NONE);
        assert_eq!(message(pressed), Some(ScreenMessage::Quit));
        assert_eq!(message(KeyEvent { kind: KeyEventKind::Release, ..pressed }), None);
        assert_eq!(
            message(KeyEvent::new(TerminalCode::Right, KeyModifiers::SHIFT)),
            Some(ScreenMessage::EventForward)
        );
        assert_eq!(
            message(KeyEvent::new(TerminalCode::Char('G'), KeyModifiers::SHIFT)),
            Some(ScreenMessage::End)
        );
        assert_eq!(
            message(KeyEvent::new(TerminalCode::Char('C'), KeyModifiers::CONTROL)),
            Some(ScreenMessage::Quit)
        );
    }
}
