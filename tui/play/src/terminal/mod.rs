//! The playground in a terminal.

mod details;
mod draw;
mod keys;

use std::io::{self, stdout};
use std::path::Path;

use crossterm::event::{self, Event, MouseEventKind};
use ratatui_core::buffer::Buffer;
use ratatui_core::layout::{Position, Rect};
use ratatui_core::terminal::Terminal;
use ratatui_crossterm::CrosstermBackend;
use tribunal_console::problem::Problem;
use tribunal_console::remote::Remote;
use tribunal_console::shutdown::Draft;
use tribunal_screen::flow::diagram::Selection;
use tribunal_screen::internal::{HelpPage, LiveDetail, has_pending_input};
use tribunal_screen::panes::targets::{ClickTarget, Targets};
use tribunal_screen::screen::command::Command;
use tribunal_screen::screen::keys::PressedKey;
use tribunal_screen::screen::terminal::{FRAME, key, present, with_raw_terminal};
use tribunal_screen::screen::{self, Appearance, Model, ScreenMessage};

use crate::display::Severity;
use crate::menu::MenuId;
use crate::playground::{Effect, Message, Playground, Source};
pub use keys::KEYS;

/// The playground together with the state that only a terminal needs.
pub struct PlayScreen {
    pub playground: Playground,
    /// The entry of the menu bar that was last opened.
    column: MenuId,
    /// The selected row of the open menu.
    row: usize,
    /// The menus from which the open menu was reached, with their selected rows.
    parents: Vec<(MenuId, usize)>,
    input: String,
    /// The open page of the help.
    help: Option<HelpPage>,
    /// Whether `input` is the table's filter.
    asks_filter: bool,
    selection: Selection,
    shows_inspector: bool,
    /// Whether `Esc` has a screen to return to.
    has_parent: bool,
    /// The partition, record or group that the user has opened.
    detail: Option<LiveDetail>,
    /// The recording of the session, while the user looks at a view that needs every event.
    recorded: Option<Box<Model>>,
}

impl PlayScreen {
    #[must_use]
    pub fn new(playground: Playground) -> Self {
        let column =
            if playground.session().is_some() { MenuId::Consumers } else { MenuId::Brokers };
        Self {
            playground,
            column,
            row: 0,
            parents: Vec::new(),
            input: String::new(),
            help: None,
            asks_filter: false,
            selection: Selection::default(),
            shows_inspector: false,
            has_parent: false,
            detail: None,
            recorded: None,
        }
    }

    #[must_use]
    pub fn frame(&self, area: Rect) -> Buffer {
        self.recorded
            .as_ref()
            .map_or_else(|| draw::frame(self, area, None).0, |model| screen::frame(model, area))
    }

    pub fn press(&mut self, key: PressedKey) {
        let Some(model) = &mut self.recorded else { return keys::press(self, key) };
        match screen::keys::message(key, &model.overlay) {
            // A change applies to the session, not to its recording.
            Some(
                ScreenMessage::Command(Command::Change(_))
                | ScreenMessage::Playground
                | ScreenMessage::TryFault
                | ScreenMessage::Undo
                | ScreenMessage::Save
                | ScreenMessage::Quit,
            ) => {
                self.recorded = None;
                keys::press(self, key);
            }
            message => message.into_iter().for_each(|message| screen::update(model, message)),
        }
        self.leave_recording();
    }

    pub fn click(&mut self, area: Rect, at: Position) {
        if let Some(model) = &mut self.recorded {
            screen::click(model, area, at);
            return self.leave_recording();
        }
        if self.help.take().is_some() {
            return;
        }
        let targets = Targets::default();
        let button = draw::frame(self, area, Some(&targets))
            .1
            .into_iter()
            .rev()
            .find(|(area, _)| area.contains(at));
        let message = match (button, targets.at(at).filter(|_| self.playground.menu.is_none())) {
            (Some((_, message)), _) => Some(message),
            (None, Some(ClickTarget::Key(message))) => keys::execute(self, &message),
            (None, Some(ClickTarget::Record(_, offset, _))) => {
                self.detail.iter_mut().for_each(|detail| detail.open_record(offset));
                None
            }
            (None, Some(ClickTarget::Step(step))) => self
                .playground
                .past_steps()
                .find(|(it, _)| it.step == step)
                .map(|(it, _)| Message::Seek(it.at.0.div_ceil(1_000))),
            (None, _) => Some(Message::Close),
        };
        message.into_iter().for_each(|message| self.send(message));
    }

    /// Sends a message to the playground, and keeps track of the way through the menus.
    fn send(&mut self, message: Message) {
        match (&message, self.playground.menu.clone()) {
            (Message::Open(id), _) if self.playground.columns().contains(id) => {
                (self.column, self.parents) = (id.clone(), Vec::new());
            }
            (Message::Open(MenuId::Process(_)), None) => {
                (self.column, self.parents) = (keys::selected_menus(self).1, Vec::new());
            }
            (Message::Open(_), Some(parent)) => self.parents.push((parent, self.row)),
            _ => self.parents.clear(),
        }
        self.playground.update(message);
        let menu = self
            .playground
            .menu
            .as_ref()
            .filter(|id| matches!(id, MenuId::Setting(_)))
            .and_then(|id| self.playground.menu(id));
        self.row = menu
            .and_then(|menu| menu.choices.iter().position(|choice| choice.is_marked))
            .unwrap_or(0);
        self.input.clear();
    }

    /// Saves the session in the current directory. Returns a message for the user.
    fn save(&mut self) -> Result<String, String> {
        if let Source::Served(served) = &self.playground.source {
            let names = (1..).map(|number| format!("session-{number}.trace"));
            let file = names.take(1_000).find(|name| !Path::new(name).exists());
            let file = file.ok_or("This directory has too many saved sessions.")?;
            let part = match served.save(Path::new(&file))? {
                true => "",
                false => {
                    " It has only the first 256 MiB. `serve --session FILE` records everything."
                }
            };
            return Ok(format!(
                "Saved as {file}. Use `tribunal watch {file}` or `tribunal check {file}`.{part}"
            ));
        }
        let saved = self.playground.save()?;
        let file = tribunal_console::files::create("playground", &saved.text);
        let file = file.map_err(|error| format!("Cannot write playground.toml: {error}"))?;
        self.playground.mark_saved();
        let message =
            format!("Saved as {file}. Use `tribunal watch {file}` or `tribunal play {file}`.");
        Ok(saved.warning.map_or(message.clone(), |warning| format!("{message} {warning}")))
    }

    /// Runs until the user quits, on a terminal that is already set up. Returns the message about
    /// the last file that was saved.
    #[allow(
        clippy::disallowed_types,
        clippy::disallowed_methods,
        reason = "playback follows the wall clock; the model sees only durations"
    )]
    fn run(mut self, appearance: Appearance) -> io::Result<Option<String>> {
        let mut terminal = Terminal::new(CrosstermBackend::new(stdout()))?;
        terminal.resize(terminal.size()?.into())?;
        let (mut last, mut saved) = (std::time::Instant::now(), None);
        let (draft, mut is_draft_stale) = (Draft::new("playground")?, true);
        let mut is_frame_stale = true;
        loop {
            if std::mem::take(&mut is_draft_stale) {
                let unsaved =
                    self.playground.session().filter(|_| self.playground.has_unsaved_actions());
                draft.set(unsaved.and_then(|session| Some(session.to_saved_scenario().ok()?.text)));
            }
            if std::mem::take(&mut is_frame_stale) {
                present(&mut terminal, appearance, |area| self.frame(area))?;
            }
            let needs_time =
                self.help.is_none() && self.recorded.is_none() && self.playground.is_running()
                    || self.playground.session().is_none();
            let mut has_input = !needs_time || event::poll(FRAME)?;
            while has_input {
                let event = event::read()?;
                is_frame_stale = true;
                is_draft_stale |=
                    !matches!(event, Event::Mouse(it) if it.kind == MouseEventKind::Moved);
                match event {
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
                        Ok(message) => {
                            self.playground.notify(Severity::Good, saved.insert(message).clone());
                        }
                        Err(reason) => self.playground.notify(Severity::Bad, reason),
                    },
                    None => {}
                }
                has_input = has_pending_input()?;
            }
            let elapsed = std::mem::replace(&mut last, std::time::Instant::now()).elapsed();
            if needs_time {
                // A served cluster changes less often than frames are due, and not at all while its
                // view is paused.
                let state = |own: &Playground| (own.now(), own.notice.clone());
                let before = state(&self.playground);
                self.playground.update(Message::Passed(
                    u64::try_from(elapsed.as_millis()).unwrap_or(u64::MAX),
                ));
                is_frame_stale |=
                    self.playground.session().is_some() || before != state(&self.playground);
            }
            if matches!(&self.playground.source, Source::Served(served) if served.has_ended) {
                return Ok(None);
            }
        }
    }
}

/// Shows a playground until the user quits. Returns the message about the last file that was saved,
/// if any.
pub fn run(
    playground: Playground,
    appearance: Appearance,
    with_mouse: bool,
) -> Result<Option<String>, Problem> {
    let mut saved = None;
    with_raw_terminal(with_mouse, || {
        PlayScreen::new(playground).run(appearance).map(|message| saved = message)
    })?;
    Ok(saved)
}

/// Shows a served cluster until the user quits or the cluster stops.
pub fn watch_served(remote: Remote) -> Result<(), Problem> {
    run(Playground::from_remote(remote), tribunal_screen::launch::detect_appearance(), true)
        .map(drop)
}

/// Continues a run of the terminal UI from its current step. Returns a message for that UI.
#[must_use]
pub fn continue_run(model: &Model, appearance: Appearance) -> String {
    let started = model
        .playground_start()
        .and_then(|(scenario, seed, at)| Playground::from_scenario(scenario, seed, Some(at)));
    let result = started.and_then(|playground| {
        let mut screen = PlayScreen {
            selection: model.selection,
            has_parent: true,
            ..PlayScreen::new(playground)
        };
        screen.playground.picture.is_table |= model.shows == screen::ViewKind::Cluster;
        if let Some(message) = model.pending.and_then(|command| {
            keys::execute(&mut screen, &ScreenMessage::Command(Command::Change(command)))
        }) {
            screen.send(message);
        }
        screen.run(appearance).map_err(|error| error.to_string())
    });
    result.map_or_else(
        |reason| reason,
        |saved| saved.unwrap_or_else(|| "you have left the playground".to_owned()),
    )
}
