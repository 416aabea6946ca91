//! The playground in a terminal.

mod draw;
mod keys;

use std::io::{self, stdout};

use crossterm::event::{self, Event, MouseEventKind};
use ratatui_core::buffer::Buffer;
use ratatui_core::layout::{Position, Rect};
use ratatui_core::terminal::Terminal;
use ratatui_crossterm::CrosstermBackend;
use tribunal_console::problem::Problem;
use tribunal_console::remote::Remote;
use tribunal_screen::screen::keys::PressedKey;
use tribunal_screen::screen::terminal::{FRAME, key, present, with_raw_terminal};
use tribunal_screen::screen::{Appearance, Model};

use crate::display::Severity;
use crate::menu::MenuId;
use crate::playground::{Effect, Message, Playground, Source};
pub use keys::KEYS;

/// The playground together with the state that only a terminal needs.
pub struct PlayScreen {
    pub playground: Playground,
    /// The column that `+`, `-` and `Enter` apply to.
    column: MenuId,
    /// The selected row of the open menu.
    row: usize,
    /// The menus from which the open menu was reached, with their selected rows.
    parents: Vec<(MenuId, usize)>,
    input: String,
    shows_help: bool,
}

impl PlayScreen {
    #[must_use]
    pub fn new(playground: Playground) -> Self {
        let column = if playground.session().is_some() { MenuId::Consumers } else { MenuId::Brokers };
        Self { playground, column, row: 0, parents: Vec::new(), input: String::new(), shows_help: false }
    }

    #[must_use]
    pub fn frame(&self, area: Rect) -> Buffer {
        draw::frame(self, area).0
    }

    pub fn press(&mut self, key: PressedKey) {
        keys::press(self, key);
    }

    pub fn click(&mut self, area: Rect, at: Position) {
        let (_, buttons) = draw::frame(self, area);
        let message = buttons.into_iter().rev().find(|(area, _)| area.contains(at)).map_or(Message::Close, |(_, message)| message);
        self.shows_help = false;
        self.send(message);
    }

    /// Sends a message to the playground, and keeps track of the way through the menus.
    fn send(&mut self, message: Message) {
        match (&message, self.playground.menu.clone()) {
            (Message::Open(id), _) if self.playground.columns().contains(id) => {
                (self.column, self.parents) = (id.clone(), Vec::new());
            }
            (Message::Open(_), Some(parent)) => self.parents.push((parent, self.row)),
            _ => self.parents.clear(),
        }
        self.playground.update(message);
        let menu =
            self.playground.menu.as_ref().filter(|id| matches!(id, MenuId::Setting(_))).and_then(|id| self.playground.menu(id));
        self.row = menu.and_then(|menu| menu.choices.iter().position(|choice| choice.is_marked)).unwrap_or(0);
        self.input.clear();
    }

    /// Saves the session in the current directory. Returns a message for the user.
    fn save(&mut self) -> Result<String, String> {
        let saved = self.playground.save()?;
        let file = tribunal_console::files::create("playground", &saved.text);
        let file = file.map_err(|error| format!("Cannot write playground.toml: {error}"))?;
        self.playground.mark_saved();
        let message = format!("Saved as {file}. Use `tribunal watch {file}` or `tribunal play {file}`.");
        Ok(saved.warning.map_or(message.clone(), |warning| format!("{message} {warning}")))
    }

    /// Runs until the user quits, on a terminal that is already set up. Returns the message about the last file that was saved.
    #[allow(
        clippy::disallowed_types,
        clippy::disallowed_methods,
        reason = "playback follows the wall clock; the model sees only durations"
    )]
    fn run(mut self, appearance: Appearance) -> io::Result<Option<String>> {
        let mut terminal = Terminal::new(CrosstermBackend::new(stdout()))?;
        terminal.resize(terminal.size()?.into())?;
        let (mut last, mut saved) = (std::time::Instant::now(), None);
        loop {
            present(&mut terminal, appearance, |area| self.frame(area))?;
            let needs_time = !self.shows_help && self.playground.is_running() || self.playground.session().is_none();
            let mut has_input = !needs_time || event::poll(FRAME)?;
            while has_input {
                match event::read()? {
                    Event::Key(pressed) => key(pressed).into_iter().for_each(|key| self.press(key)),
                    Event::Mouse(mouse) if matches!(mouse.kind, MouseEventKind::Down(_)) => {
                        self.click(terminal.size()?.into(), Position::new(mouse.column, mouse.row));
                    }
                    _ => {}
                }
                match self.playground.take_effect() {
                    Some(Effect::Quit) => return Ok(saved),
                    Some(Effect::Save { then_quits }) => match self.save() {
                        Ok(message) if then_quits => return Ok(Some(message)),
                        Ok(message) => self.playground.notify(Severity::Good, saved.insert(message).clone()),
                        Err(reason) => self.playground.notify(Severity::Bad, reason),
                    },
                    None => {}
                }
                has_input = event::poll(std::time::Duration::ZERO)?;
            }
            let elapsed = std::mem::replace(&mut last, std::time::Instant::now()).elapsed();
            if needs_time {
                self.playground.update(Message::Passed(u64::try_from(elapsed.as_millis()).unwrap_or(u64::MAX)));
            }
            if matches!(&self.playground.source, Source::Served(served) if served.has_ended) {
                return Ok(None);
            }
        }
    }
}

/// Shows a playground until the user quits. Returns the message about the last file that was saved, if any.
pub fn run(playground: Playground, appearance: Appearance, with_mouse: bool) -> Result<Option<String>, Problem> {
    let mut saved = None;
    with_raw_terminal(with_mouse, || PlayScreen::new(playground).run(appearance).map(|message| saved = message))?;
    Ok(saved)
}

/// Shows a served cluster until the user quits or the cluster stops.
pub fn watch_served(remote: Remote) -> Result<(), Problem> {
    run(Playground::from_remote(remote), tribunal_screen::launch::detect_appearance(), true).map(drop)
}

/// Continues a run of the terminal UI from its current step. Returns a message for that UI.
#[must_use]
pub fn continue_run(model: &Model, appearance: Appearance) -> String {
    let started = model.playground_start().and_then(|(scenario, seed, at)| Playground::from_scenario(scenario, seed, Some(at)));
    let result = started.and_then(|playground| PlayScreen::new(playground).run(appearance).map_err(|error| error.to_string()));
    result.map_or_else(|reason| reason, |saved| saved.unwrap_or_else(|| "you have left the playground".to_owned()))
}
