//! The browser front end of the terminal UI. JSON requests and replies take the place of terminal input and output.
//!
//! ```text
//! page.js ── request ──▶ Page ── screen::update ──▶ Model ── screen::frame ──▶ rows of text ── reply ──▶ page.js
//! ```
//!
//! The `Page` that handles the browser's requests runs either in a WebAssembly module (`web/`) or in the `tribunal open`
//! process, which serves it over HTTP.
//!
//! * [`course`] serves the exercises.
//! * [`link`] encodes a run and one of its frames as a URL fragment.
//! * [`run`](mod@run) executes the run that a link describes.
//! * [`animation`] regenerates the animation with the user's settings and faults.
//! * [`play`] serves the playground.
//! * [`rows`](mod@rows) converts a frame to styled text, and [`alt_text`] describes a frame for screen readers.
//!
//! Invariant: every request gets a reply, and no request leaves the web page unusable.

pub mod alt_text;
pub mod animation;
pub mod course;
pub mod link;
pub mod play;
pub mod rows;
pub mod run;

use std::collections::BTreeSet;

use ratatui_core::layout::{Position, Rect, Size};
use serde::{Deserialize, Serialize};
use tribunal::Scenario;
use tribunal::guide::Question;
use tribunal::scenario::{FaultAction, FaultSpec, ScenarioError, embedded};
use tribunal::time::Duration;
use tribunal_console::catalog::{Choice, first_sentence, groups};
use tribunal_play::Playground;
use tribunal_screen::screen::keys::{self, BINDINGS, Binding, KeyCode, KeyContext, PressedKey};
use tribunal_screen::screen::layout::SIZE_MIN;
use tribunal_screen::screen::model::{ScreenEffect, ScreenOverlay};
use tribunal_screen::screen::shortcuts::shortcuts;
use tribunal_screen::screen::{self, Model, ScreenMessage};

use animation::{AnimationReply, AnimationRequest};
use course::{CourseReply, CourseRequest};
use link::{FrameLink, compress};
use play::{PlayReply, PlayRequest};
use run::ScenarioSources;

/// The maximum length of a link. Some chat applications truncate longer links.
const LINK_MAX: usize = 8_000;
const SIZE_MAX: (u16, u16) = (400, 200);

/// A request from the web page.
#[derive(Clone, Debug, Deserialize)]
#[serde(tag = "do", rename_all = "kebab-case", deny_unknown_fields)]
pub enum PageRequest {
    /// Lists the embedded scenarios.
    Stories,
    /// Opens a link.
    Open { link: String },
    /// Runs a scenario that the user has written, using the seed and settings of the previous run.
    Run { text: String },
    /// Fetches the text of the current scenario for editing, or the text of the introductory tour scenario if no run is open.
    Text,
    /// Fetches the scenario file that the current command needs.
    File,
    /// A key press, identified by the browser's name for the key, such as `a` or `ArrowLeft`.
    Key { key: String, shift: bool },
    /// A button press, identified by the name of the button's key binding.
    Button { name: String },
    /// A click on a cell.
    Click { column: u16, row: u16 },
    /// Resizes the frame.
    Size { columns: u16, rows: u16 },
    /// Reports the elapsed wall-clock time, in milliseconds.
    Passed { ms: u64 },
    /// A request about the exercises.
    Course { about: CourseRequest },
    /// Fetches the animation for the user's choices.
    Picture { about: AnimationRequest },
    /// Fetches the thumbnail of an embedded scenario, as SVG text.
    Thumbnail { name: String },
    /// A request about the playground. `narrow` selects the diagram for a phone.
    Play { about: PlayRequest, narrow: bool },
}

#[derive(Clone, Debug, Default, Serialize)]
pub struct PageReply {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub shown: Option<RenderedFrame>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stories: Option<Vec<ScenarioList>>,
    /// The text of the scenario, or the SVG text of a thumbnail.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub text: Option<String>,
    /// Text to copy to the clipboard.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub copy: Option<String>,
    /// A file for the user to download.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub save: Option<PageDownload>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub course: Option<CourseReply>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub picture: Option<AnimationReply>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub play: Option<Box<PlayReply>>,
    /// A link that the page must open.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub go_to: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<PageError>,
    /// Whether the user has closed the run.
    pub leaves: bool,
}

/// A rendered frame with its link, command and buttons.
#[derive(Clone, Debug, Serialize)]
pub struct RenderedFrame {
    pub title: String,
    pub rows: Vec<Vec<rows::RowSpan>>,
    /// A description of the frame for screen readers.
    pub says: String,
    /// The URL fragment that reproduces this frame.
    pub link: String,
    /// The reason why the link cannot reproduce the frame in another browser, if any.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub link_lacks: Option<String>,
    /// The command that reproduces this frame.
    pub command: String,
    /// The scenario file that the command needs if the scenario is not embedded.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub file: Option<String>,
    pub buttons: Vec<Button>,
    pub is_playing: bool,
    /// Whether the UI expects text input, in which case a phone must show its keyboard.
    pub takes_text: bool,
    /// A description of the expected text input.
    #[serde(skip_serializing_if = "str::is_empty")]
    pub asks: &'static str,
}

#[derive(Clone, Debug, Serialize)]
pub struct Button {
    pub name: String,
    /// The text on the button.
    pub text: String,
    /// A short label for the keyboard shortcut's action. The label is empty for a self-explanatory key, such as an arrow key.
    pub word: String,
    pub help: String,
}

#[derive(Clone, Debug, Serialize)]
pub struct ScenarioList {
    pub name: &'static str,
    pub about: &'static str,
    pub stories: Vec<ListedScenario>,
}

/// A scenario in the list.
#[derive(Clone, Debug, Default, Serialize)]
pub struct ListedScenario {
    pub name: String,
    /// The lesson's title, or an empty string.
    pub title: String,
    pub story: String,
    pub producers: usize,
    pub brokers: u16,
    pub consumers: usize,
    /// The kinds of faults in the scenario, one word each.
    pub faults: Vec<&'static str>,
}

#[derive(Clone, Debug, Serialize)]
pub struct PageDownload {
    pub name: String,
    pub text: String,
}

/// The reason why a request failed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct PageError {
    pub message: String,
    /// A suggestion for fixing the error.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub help: Option<String>,
    /// The location of the error in the scenario text. The fields are the 1-based line number, the start offset and the end offset.
    /// Offsets are in UTF-16 code units.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[serde(rename = "place")]
    pub span: Option<(u32, usize, usize)>,
}

impl PageError {
    #[must_use]
    pub fn new(message: impl Into<String>) -> Self {
        Self { message: message.into(), ..Self::default() }
    }
}

impl From<String> for PageError {
    fn from(message: String) -> Self {
        Self::new(message)
    }
}

impl From<ScenarioError> for PageError {
    fn from(mistake: ScenarioError) -> Self {
        let units = |end: usize| mistake.source_text.get(..end).unwrap_or_default().encode_utf16().count();
        let span = (!mistake.source_text.is_empty()).then(|| (mistake.line, units(mistake.span.0), units(mistake.span.1)));
        let at = if span.is_some() { format!("{}:{}:{}", mistake.file, mistake.line, mistake.column) } else { mistake.file };
        Self { message: format!("{at}: {}", mistake.message), help: mistake.help, span }
    }
}

/// The state of one browser tab.
#[derive(Clone, Debug)]
pub struct Page {
    model: Option<Model>,
    playground: Option<Playground>,
    sources: ScenarioSources,
    size: Size,
}

impl Default for Page {
    fn default() -> Self {
        Self { model: None, playground: None, sources: ScenarioSources::new(), size: Size::new(100, 30) }
    }
}

impl Page {
    /// Creates a page with one scenario file already loaded.
    #[must_use]
    pub fn with_file(name: &str, text: &str) -> Self {
        Self { sources: ScenarioSources::from([(name.to_owned(), text.to_owned())]), ..Self::default() }
    }

    /// Handles a JSON request and returns a JSON reply.
    pub fn handle_json(&mut self, request: &str) -> String {
        let reply = match serde_json::from_str(request) {
            Ok(request) => self.handle(request),
            Err(error) => PageReply { error: Some(PageError::new(format!("invalid request: {error}"))), ..PageReply::default() },
        };
        serde_json::to_string(&reply).expect("a reply contains only strings and numbers")
    }

    pub fn handle(&mut self, request: PageRequest) -> PageReply {
        let mut reply = PageReply::default();
        let result = match request {
            PageRequest::Stories => {
                reply.stories = Some(scenario_lists());
                return reply;
            }
            PageRequest::Text => {
                let scenario = self.model.as_ref().and_then(|model| model.recording.scenario.as_ref());
                let tour = || embedded("00-tour").map(|(_, text)| text.to_owned()).unwrap_or_default();
                reply.text = Some(scenario.map_or_else(tour, |scenario| scenario.text.clone()));
                return reply;
            }
            PageRequest::File => {
                let file = self.model.as_ref().and_then(|model| self.file(model));
                reply.save = file.map(|(name, text)| PageDownload { name: name.to_owned(), text: text.to_owned() });
                return reply;
            }
            PageRequest::Course { about } => {
                match course::handle(about, &mut self.sources) {
                    Ok(response) => reply.course = Some(response),
                    Err(error) => reply.error = Some(error),
                }
                return reply;
            }
            PageRequest::Picture { about } => {
                match animation::handle(&about) {
                    Ok(response) => reply.picture = Some(response),
                    Err(error) => reply.error = Some(error),
                }
                return reply;
            }
            // A scenario without a thumbnail is still listed, so a failure is not reported.
            PageRequest::Thumbnail { name } => return PageReply { text: animation::thumbnail(&name).ok(), ..reply },
            PageRequest::Play { about, narrow } => {
                let response = play::handle(about, narrow, &mut self.playground, &mut self.sources);
                return response.unwrap_or_else(|error| PageReply { error: Some(error), ..reply });
            }
            PageRequest::Open { link } => self.open(&link),
            PageRequest::Run { text } => self.run(text),
            PageRequest::Size { columns, rows } => {
                self.size = Size::new(columns.clamp(SIZE_MIN.0, SIZE_MAX.0), rows.clamp(SIZE_MIN.1, SIZE_MAX.1));
                Ok(())
            }
            PageRequest::Key { key, shift } => {
                self.update(|model| parse_key(&key, shift).and_then(|key| keys::message(key, &model.overlay)))
            }
            PageRequest::Button { name } => self.update(|model| {
                let button = buttons(model).into_iter().find(|(binding, _)| binding.name == name);
                // In a multiple-choice question, the name of each button is the letter of its choice.
                let letter = || keys::message(parse_key(&name, false)?, &model.overlay);
                button.map(|(binding, _)| (binding.action)()).or_else(letter)
            }),
            PageRequest::Passed { ms } => self.update(|_| Some(ScreenMessage::Passed(Duration::from_millis(ms)))),
            PageRequest::Click { column, row } => {
                let area = self.area();
                if let Some(model) = &mut self.model {
                    screen::click(model, area, Position::new(column, row));
                }
                Ok(())
            }
        };
        reply.error = result.err();
        self.perform_effects(&mut reply);
        reply.shown = self.render();
        reply
    }

    fn area(&self) -> Rect {
        Rect::from((Position::ORIGIN, self.size))
    }

    fn open(&mut self, link: &str) -> Result<(), PageError> {
        // On an error, keep the previous run so that the web page still has something to show.
        let link = FrameLink::parse(link)?;
        let mut model = run::open(&link, &mut self.sources)?;
        if link.get("at").is_none() && link.get("moment").is_none() && model.fork.is_none() {
            model.open_at_first_record();
        }
        self.model = Some(model);
        Ok(())
    }

    fn run(&mut self, text: String) -> Result<(), PageError> {
        let scenario = Scenario::read(&text, "scenario.toml")?;
        let before = self.model.as_ref().map(|model| FrameLink::from_command(&model.command())).unwrap_or_default();
        // The scenario text already contains the faults and choices of the previous run.
        let options = before.options.into_iter().filter(|(option, _)| matches!(option.as_str(), "seed" | "set")).collect();
        let scenario_name = match embedded(&scenario.name) {
            Some((name, embedded_text)) if embedded_text == text => name.to_owned(),
            _ => {
                let name = format!("{}.toml", scenario.name);
                self.sources.insert(name.clone(), text);
                name
            }
        };
        self.model = Some(run::open(&FrameLink { story: scenario_name, options }, &mut self.sources)?);
        Ok(())
    }

    fn update(&mut self, message: impl FnOnce(&Model) -> Option<ScreenMessage>) -> Result<(), PageError> {
        let Some(model) = &mut self.model else { return Err(PageError::new("no run is open; choose a scenario first")) };
        if let Some(message) = message(model) {
            screen::update(model, message);
        }
        Ok(())
    }

    /// Performs the side effects that the model has requested.
    fn perform_effects(&mut self, reply: &mut PageReply) {
        let Some(model) = &mut self.model else { return };
        reply.leaves = std::mem::take(&mut model.is_done);
        match model.effect.take() {
            Some(ScreenEffect::Save { name, text }) => {
                let name = format!("{name}.toml");
                model.notice = Some(format!("downloaded; use `tribunal run {name}` or `tribunal watch {name}`"));
                reply.save = Some(PageDownload { name, text });
            }
            Some(ScreenEffect::Copy(text)) => {
                model.notice = Some(format!("copied: {text}"));
                reply.copy = Some(text);
            }
            // The web page has only one thread, so a long analysis would freeze it.
            Some(ScreenEffect::Shrink) => model.notice = Some(terminal_hint(model, "tribunal shrink", "")),
            Some(ScreenEffect::Doom) => model.notice = Some(terminal_hint(model, "tribunal explain", " --doom")),
            Some(ScreenEffect::Playground) => {
                let link = FrameLink::from_command(&model.recording.command).with("at", format!("{}us", model.view.at().0));
                reply.go_to = Some(format!("{}/{link}", play::PLAY));
            }
            None => {}
        }
    }

    fn render(&self) -> Option<RenderedFrame> {
        let model = self.model.as_ref()?;
        let (link, link_warning) = self.link(model);
        let button = |(binding, label): (&Binding, &str)| Button {
            name: binding.name.to_owned(),
            text: binding.name.split(' ').next().unwrap_or_default().to_owned(),
            word: label.to_owned(),
            help: binding.help.to_owned(),
        };
        let question = model.open_question().filter(|_| model.overlay == ScreenOverlay::Question);
        let choices = question.into_iter().flat_map(Question::lettered_choices).map(|(letter, choice)| Button {
            name: letter.to_string(),
            text: letter.to_string(),
            word: choice.to_owned(),
            help: format!("{letter}: {choice}"),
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
    fn file(&self, model: &Model) -> Option<(&str, &str)> {
        let scenario_name = FrameLink::from_command(&model.recording.command).story;
        self.sources.get_key_value(&scenario_name).map(|(name, text)| (name.as_str(), text.as_str()))
    }

    /// Returns the link to the frame, and a warning if the link cannot include the scenario.
    fn link(&self, model: &Model) -> (String, Option<String>) {
        let mut link = FrameLink::from_command(&model.command());
        if let Some(index) = model.guide.index.filter(|_| model.guide_step().is_some()) {
            link = link.with("moment", (index + 1).to_string());
        }
        let Some((name, text)) = self.file(model) else { return (link.to_string(), None) };
        // A scenario above this size cannot fit in a link even when compressed, so skip the compression, which would run at every
        // step.
        if text.len() <= 10 * LINK_MAX {
            let full_link = link.clone().with("toml", compress(text)).to_string();
            if full_link.len() <= LINK_MAX {
                return (full_link, None);
            }
        }
        let warning = format!("{name} is too long to include in a link. Share the file together with the command instead.");
        (link.to_string(), Some(warning))
    }
}

/// Describes the input that the open prompt expects. Returns an empty string if no prompt is open.
fn prompt_of(overlay: &ScreenOverlay) -> &'static str {
    match overlay {
        ScreenOverlay::GoTo(_) => "Enter a step, time or record, such as 412, 1.284s, orders-0@1 or key=Bob",
        ScreenOverlay::Search(_) => "Enter text to find in events and records",
        ScreenOverlay::Setting(_) => "Enter a setting for the whole run, such as producer.p1.acks=all",
        _ => "",
    }
}

/// Extra buttons, with labels, for users who have no keyboard. `Tab` needs a button in any case, because a browser uses that key to
/// move the focus.
const EXTRA_BUTTONS: [(&str, &str); 4] = [("Tab", "pane"), ("z", "zoom"), ("p", "playground"), ("S", "save")];

/// Returns all keyboard shortcuts that are currently available, each with its label.
fn buttons(model: &Model) -> Vec<(&'static Binding, &'static str)> {
    let available = shortcuts(model);
    let mut buttons: Vec<_> =
        available.iter().flat_map(|shortcut| shortcut.bindings.iter().map(|binding| (*binding, shortcut.word))).collect();
    let is_extra = |name: &str| name != "S" || model.fork.is_some();
    if keys::context(&model.overlay) == KeyContext::Screen {
        let extra = EXTRA_BUTTONS.iter().filter(|(name, _)| is_extra(name)).filter_map(|(name, label)| {
            let binding = BINDINGS.iter().find(|binding| binding.context == KeyContext::Screen && binding.name == *name)?;
            Some((binding, *label))
        });
        // Insert the extra buttons before the help and quit buttons.
        let end = buttons.len().saturating_sub(2);
        buttons.splice(end..end, extra.collect::<Vec<_>>());
    }
    buttons
}

fn scenario_lists() -> Vec<ScenarioList> {
    let group = |group: tribunal_console::catalog::ScenarioCategory| ScenarioList {
        name: group.name,
        about: group.about,
        stories: group.choices.into_iter().map(list_entry).collect(),
    };
    groups().into_iter().map(group).collect()
}

fn list_entry(choice: Choice) -> ListedScenario {
    let list_entry =
        ListedScenario { story: first_sentence(&choice.story).to_owned(), name: choice.name, ..ListedScenario::default() };
    let Some(Ok(scenario)) = Scenario::embedded(&list_entry.name) else { return list_entry };
    let label = |fault: &FaultSpec| match fault.action {
        FaultAction::Crash { .. } => Some("crash"),
        FaultAction::ShutDown { .. } | FaultAction::RollingRestart { .. } | FaultAction::Upgrade { .. } => Some("restart"),
        FaultAction::Pause { .. } => Some("pause"),
        FaultAction::Disk { .. } | FaultAction::DiskCapacity { .. } | FaultAction::LoseFile { .. } => Some("disk"),
        FaultAction::Cut { .. } | FaultAction::Flap { .. } | FaultAction::Loss { .. } => Some("cut"),
        FaultAction::Delay { .. } | FaultAction::Jitter { .. } => Some("delay"),
        FaultAction::ClockJump { .. } => Some("clock"),
        _ => None,
    };
    let others = [(!scenario.clocks.is_empty()).then_some("clock"), scenario.chaos.as_ref().map(|_| "chaos")];
    let faults: BTreeSet<&str> = scenario.faults.iter().map(label).chain(others).flatten().collect();
    let (producers, consumers) = (scenario.producers.len(), scenario.consumers.len());
    ListedScenario {
        title: scenario.lesson().title,
        producers,
        brokers: scenario.cluster.brokers,
        consumers,
        faults: faults.into_iter().collect(),
        ..list_entry
    }
}

/// Converts a browser's key name to a [`PressedKey`]. Returns `None` if the key is not supported.
fn parse_key(name: &str, shift: bool) -> Option<PressedKey> {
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

#[cfg(test)]
mod tests;

/// Returns a notice with the terminal command for an operation that the web page cannot perform.
fn terminal_hint(model: &Model, command: &str, options: &str) -> String {
    format!(
        "this takes too long to run in a browser; in a terminal, run {}{options}",
        model.recording.command.replacen("tribunal watch", command, 1)
    )
}

// These former names remain available for existing programs.
#[doc(hidden)]
pub use self::{
    ListedScenario as ListedStory, RenderedFrame as ShownFrame, ScenarioList as StoryList, alt_text as words, animation as picture,
};
