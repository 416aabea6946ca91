//! Emulates the terminal UI in the browser, which is the expert view of a run. JSON takes the place
//! of terminal input and output.

use std::ops::ControlFlow;

use std::sync::Arc;

use ratatui_core::layout::{Position, Rect};
use tribunal_core::guide::Question;
use tribunal_core::trace::internal::{CommandLine, RunReference, Verb};
use tribunal_screen::internal::{RecordingSource as _, frame_options};
use tribunal_screen::screen::keys::{self, BINDINGS, Binding, KeyCode, KeyContext, PressedKey};
use tribunal_screen::screen::model::{ScreenEffect, ScreenOverlay};
use tribunal_screen::screen::shortcuts::shortcuts;
use tribunal_screen::screen::{self, Model, ScreenMessage};

use super::link::FrameLink;
use super::{
    Button, Page, PageDownload, PageError, PageReply, RenderedFrame, alt_text, play, rows, run,
};

impl Page {
    pub(super) fn area(&self) -> Rect {
        Rect::from((Position::ORIGIN, self.size))
    }

    pub(super) fn open(&mut self, link: &str) -> Result<(), PageError> {
        // On an error, keep the previous run so that the web page still has something to show.
        let link = super::walkthrough::source_link(&FrameLink::parse(link)?);
        let mut model = match self.files.recording(&link)? {
            Some(recording) => {
                let mut model = Model::new(Arc::new(recording));
                run::show(&mut model, &link)?;
                model
            }
            None => run::open(&self.files.with_seed(&link), &mut self.files.scenarios)?,
        };
        if link.get("at").is_none() && link.get("moment").is_none() && model.fork.is_none() {
            model.open_at_first_record();
        }
        self.model = Some(model);
        Ok(())
    }

    pub(super) fn run(&mut self, text: String) -> Result<(), PageError> {
        let before = self.model.as_ref().map(|model| model.recording.run()).unwrap_or_default();
        let name = run::add_source(text, &mut self.files.scenarios)?;
        // The scenario text already contains the faults and choices of the previous run.
        let edited = RunReference {
            seed: before.seed,
            settings: before.settings,
            ..RunReference::new(&name)
        };
        self.model = Some(run::open(&FrameLink::from(&edited), &mut self.files.scenarios)?);
        Ok(())
    }

    pub(super) fn update(
        &mut self,
        message: impl FnOnce(&Model) -> Option<ScreenMessage>,
    ) -> Result<(), PageError> {
        let Some(model) = &mut self.model else {
            return Err(PageError::new("no run is open; choose a scenario first"));
        };
        if let Some(message) = message(model) {
            screen::update(model, message);
        }
        Ok(())
    }

    /// Performs the side effects that the model has requested.
    pub(super) fn perform_effects(&mut self, reply: &mut PageReply) {
        let Some(model) = &mut self.model else { return };
        reply.leaves = std::mem::take(&mut model.is_done);
        match model.effect.take() {
            Some(ScreenEffect::Save { name, text }) => {
                let name = format!("{name}.toml");
                model.notice = Some(format!(
                    "downloaded; use `tribunal run {name}` or `tribunal watch {name}`"
                ));
                reply.save = Some(PageDownload { name, text });
            }
            Some(ScreenEffect::Copy(text)) => {
                model.notice = Some(format!("copied: {text}"));
                reply.copy = Some(text);
            }
            Some(ScreenEffect::Shrink) => {
                model.notice = Some(model.shrink_run(&mut |_| ControlFlow::Continue(())));
            }
            // The page cannot show the progress of this analysis, which has no budget.
            Some(ScreenEffect::Doom) => {
                model.notice = Some(terminal_hint(
                    &model.recording.run().command(Verb::Explain).argument("--doom"),
                ));
            }
            Some(ScreenEffect::Playground) => {
                let link = FrameLink::from(&model.recording.run())
                    .with("at", format!("{}us", model.view.at().0));
                reply.go_to = Some(format!("{}/{link}", play::PLAY));
            }
            None => {}
        }
    }

    pub(super) fn render(&self) -> Option<RenderedFrame> {
        let model = self.model.as_ref()?;
        let (link, link_warning) = self.link(model);
        let button = |(binding, label): (&Binding, &str)| Button {
            name: binding.name.to_owned(),
            text: binding.name.split(' ').next().unwrap_or_default().to_owned(),
            word: label.to_owned(),
            help: binding.help.to_owned(),
        };
        let question = model.open_question().filter(|_| model.overlay == ScreenOverlay::Question);
        let choices =
            question.into_iter().flat_map(Question::lettered_choices).map(|(letter, choice)| {
                Button {
                    name: letter.to_string(),
                    text: letter.to_string(),
                    word: choice.to_owned(),
                    help: format!("{letter}: {choice}"),
                }
            });
        Some(RenderedFrame {
            title: model.recording.scenario_name().to_owned(),
            rows: rows::rows(&screen::frame(model, self.area())),
            says: alt_text::narration(model),
            link,
            link_lacks: link_warning,
            command: model.command(),
            file: self.file(model).map(|(name, _)| name.to_owned()),
            buttons: choices.chain(buttons(model).into_iter().map(button)).collect(),
            is_playing: model.is_playing,
            takes_text: !prompt_of(&model.overlay).is_empty(),
            asks: prompt_of(&model.overlay),
        })
    }

    /// Returns the file name and text of the current scenario if the scenario is not embedded.
    pub(super) fn file(&self, model: &Model) -> Option<(&str, &str)> {
        let scenario_name = model.recording.run().scenario;
        self.files
            .scenarios
            .get_key_value(&scenario_name)
            .map(|(name, text)| (name.as_str(), text.as_str()))
    }

    /// Returns the link to the frame, and a warning if the link cannot include the scenario.
    fn link(&self, model: &Model) -> (String, Option<String>) {
        let mut link = FrameLink::from(&model.recording.run());
        for (name, value) in frame_options(model) {
            link = link.with(name, value);
        }
        if let Some(index) = model.guide.index.filter(|_| model.guide_step().is_some()) {
            link = link.with("moment", (index + 1).to_string());
        }
        let (link, file) = self.files.shareable(&link);
        let missing = file.filter(|(_, is_included)| !is_included).map(|(name, _)| name);
        let warning = |name| {
            format!(
                "{name} is too long to include in a link. Share the file together with the \
                 command instead."
            )
        };
        (link.to_string(), missing.map(warning))
    }
}

/// Describes the input that the open prompt expects. Returns an empty string if no prompt is open.
fn prompt_of(overlay: &ScreenOverlay) -> &'static str {
    match overlay {
        ScreenOverlay::GoTo(_) => {
            "Enter a step, time or record, such as 412, 1.284s, orders-0@1 or key=Bob"
        }
        ScreenOverlay::Search(_) => "Enter text to find in events and records",
        ScreenOverlay::Setting(_) => {
            "Enter a setting for the whole run, such as producer.p1.acks=all"
        }
        _ => "",
    }
}

/// Extra buttons, with labels, for users who have no keyboard. `Tab` needs a button in any case,
/// because a browser uses that key to move the focus.
const EXTRA_BUTTONS: [(&str, &str); 4] =
    [("Tab", "pane"), ("z", "zoom"), ("p", "playground"), ("S", "save")];

/// Returns all keyboard shortcuts that are currently available, each with its label.
pub(super) fn buttons(model: &Model) -> Vec<(&'static Binding, &'static str)> {
    let available = shortcuts(model);
    let mut buttons: Vec<_> = available
        .iter()
        .flat_map(|shortcut| shortcut.bindings.iter().map(|binding| (*binding, shortcut.word)))
        .collect();
    let is_extra = |name: &str| {
        (name != "S" || model.fork.is_some()) && available.iter().all(|it| it.keys != name)
    };
    if keys::context(&model.overlay) == KeyContext::Screen {
        let extra =
            EXTRA_BUTTONS.iter().filter(|(name, _)| is_extra(name)).filter_map(|(name, label)| {
                let binding = BINDINGS.iter().find(|binding| {
                    binding.context == KeyContext::Screen && binding.name == *name
                })?;
                Some((binding, *label))
            });
        // Insert the extra buttons before the help and quit buttons.
        let end = buttons.len().saturating_sub(2);
        buttons.splice(end..end, extra.collect::<Vec<_>>());
    }
    buttons
}

/// Converts a browser's key name to a [`PressedKey`]. Returns `None` if the key is not supported.
pub(super) fn parse_key(name: &str, shift: bool) -> Option<PressedKey> {
    let mut letters = name.chars();
    if let (Some(letter), None) = (letters.next(), letters.next()) {
        return Some(PressedKey::Char(letter));
    }
    let code = match name {
        "ArrowLeft" => KeyCode::Left,
        "ArrowRight" => KeyCode::Right,
        "ArrowUp" => KeyCode::Up,
        "ArrowDown" => KeyCode::Down,
        "Home" => KeyCode::Home,
        "End" => KeyCode::End,
        "Enter" => KeyCode::Enter,
        "Escape" => KeyCode::Esc,
        "Backspace" => KeyCode::Backspace,
        "Tab" if shift => return Some(PressedKey::Code(KeyCode::BackTab)),
        "Tab" => KeyCode::Tab,
        _ => return None,
    };
    Some(if shift { PressedKey::Shift(code) } else { PressedKey::Code(code) })
}

/// Returns a notice with the terminal command for an operation that the web page cannot perform.
fn terminal_hint(command: &CommandLine) -> String {
    format!("this takes too long to run in a browser; in a terminal, run {command}")
}
