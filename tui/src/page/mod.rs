//! The screen for a browser: requests and replies in JSON instead of a terminal's keys and cells.
//!
//! ```text
//! page.js ── request ──▶ Page ── screen::update ──▶ Model ── screen::frame ──▶ rows of text ── reply ──▶ page.js
//! ```
//!
//! The same page talks to a `Page` in two ways: to one in its own WebAssembly module (`web/`), or to one in the program, over HTTP
//! (`tribunal open`).
//!
//! * [`course`]: the exercises.
//! * [`link`]: a run and a frame of it as the fragment of an address.
//! * [`run`](mod@run): the run that a link names.
//! * [`picture`]: the moving picture, run again with what its reader does.
//! * [`rows`](mod@rows), [`words`]: a frame for the eye, and in sentences.
//!
//! Invariant: whatever is requested, there is a reply, and the page stays usable.

pub mod course;
pub mod link;
pub mod picture;
pub mod rows;
pub mod run;
pub mod words;

use std::collections::BTreeSet;

use ratatui_core::layout::{Position, Rect, Size};
use serde::{Deserialize, Serialize};
use tribunal::Scenario;
use tribunal::guide::Question;
use tribunal::scenario::{FaultAction, FaultSpec, Mistake, embedded};
use tribunal::time::Duration;

use crate::screen::keys::{self, BINDINGS, Binding, KeyCode, KeyContext, PressedKey};
use crate::screen::layout::SIZE_MIN;
use crate::screen::model::{ScreenEffect, ScreenOverlay};
use crate::screen::offers::offers;
use crate::screen::{self, Model, ScreenMessage};
use crate::stories::{Choice, first_sentence, groups};
use course::{CourseReply, CourseRequest};
use link::{FrameLink, packed};
use picture::{PictureReply, PictureRequest};
use run::Texts;

/// The longest link: some chats cut longer ones.
const LINK_MAX: usize = 8_000;
const SIZE_MAX: (u16, u16) = (400, 200);

/// What the page asks for.
#[derive(Clone, Debug, Deserialize)]
#[serde(tag = "do", rename_all = "kebab-case", deny_unknown_fields)]
pub enum PageRequest {
    /// The list of the embedded scenarios.
    Stories,
    /// Opens a link.
    Open { link: String },
    /// Runs a text that the user has written, with the seed and the settings of the run before.
    Run { text: String },
    /// The text of the scenario that is shown, to change it; without a run that of the tour.
    Text,
    /// The file that the command needs.
    File,
    /// A key by its name in the browser: `a`, `ArrowLeft`.
    Key { key: String, shift: bool },
    /// A button, by the name of its key.
    Button { name: String },
    /// A click on a cell.
    Click { column: u16, row: u16 },
    /// Another size of the frame.
    Size { columns: u16, rows: u16 },
    /// Real time has passed, in milliseconds.
    Passed { ms: u64 },
    /// Something about the exercises.
    Course { about: CourseRequest },
    /// The moving picture, with what the reader has chosen.
    Picture { about: PictureRequest },
}

#[derive(Clone, Debug, Default, Serialize)]
pub struct PageReply {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub shown: Option<ShownFrame>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stories: Option<Vec<StoryList>>,
    /// The text of the scenario.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub text: Option<String>,
    /// A text for the clipboard.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub copy: Option<String>,
    /// A file for the user.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub save: Option<PageDownload>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub course: Option<CourseReply>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub picture: Option<PictureReply>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<PageError>,
    /// The user leaves the run.
    pub leaves: bool,
}

/// A frame, and what belongs to it.
#[derive(Clone, Debug, Serialize)]
pub struct ShownFrame {
    pub title: String,
    pub rows: Vec<Vec<rows::RowPiece>>,
    /// The frame in sentences.
    pub says: String,
    /// The fragment that shows this frame.
    pub link: String,
    /// Why the link does not show it everywhere.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub link_lacks: Option<String>,
    /// The command that shows this frame.
    pub command: String,
    /// The file that the command needs: a scenario that is not embedded.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub file: Option<String>,
    pub buttons: Vec<Button>,
    pub is_playing: bool,
    /// Whether keys are text now: a phone needs its keyboard.
    pub takes_text: bool,
    /// What text is asked for.
    #[serde(skip_serializing_if = "str::is_empty")]
    pub asks: &'static str,
}

#[derive(Clone, Debug, Serialize)]
pub struct Button {
    pub name: String,
    /// On the button.
    pub text: String,
    /// What the key does, in a word. Empty: the key tells it, such as an arrow.
    pub word: String,
    pub help: String,
}

#[derive(Clone, Debug, Serialize)]
pub struct StoryList {
    pub name: &'static str,
    pub about: &'static str,
    pub stories: Vec<ListedStory>,
}

/// A story, with what its small picture shows.
#[derive(Clone, Debug, Default, Serialize)]
pub struct ListedStory {
    pub name: String,
    pub story: String,
    pub producers: usize,
    pub brokers: u16,
    pub consumers: usize,
    /// The kinds of its faults, a word each.
    pub faults: Vec<&'static str>,
}

#[derive(Clone, Debug, Serialize)]
pub struct PageDownload {
    pub name: String,
    pub text: String,
}

/// Why a request cannot be met.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct PageError {
    pub message: String,
    /// What to do about it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub help: Option<String>,
    /// The wrong part of the text that was run, as a browser counts letters: its line from 1, its start and its end.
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

impl From<Mistake> for PageError {
    fn from(mistake: Mistake) -> Self {
        let units = |end: usize| mistake.source_text.get(..end).unwrap_or_default().encode_utf16().count();
        let span = (!mistake.source_text.is_empty()).then(|| (mistake.line, units(mistake.span.0), units(mistake.span.1)));
        let at = if span.is_some() { format!("{}:{}:{}", mistake.file, mistake.line, mistake.column) } else { mistake.file };
        Self { message: format!("{at}: {}", mistake.message), help: mistake.help, span }
    }
}

/// One tab of a browser.
#[derive(Clone, Debug)]
pub struct Page {
    model: Option<Model>,
    texts: Texts,
    size: Size,
}

impl Default for Page {
    fn default() -> Self {
        Self { model: None, texts: Texts::new(), size: Size::new(100, 30) }
    }
}

impl Page {
    /// A page that also knows a file.
    #[must_use]
    pub fn with_file(name: &str, text: &str) -> Self {
        Self { texts: Texts::from([(name.to_owned(), text.to_owned())]), ..Self::default() }
    }

    /// Answers a request in JSON.
    pub fn answer(&mut self, request: &str) -> String {
        let reply = match serde_json::from_str(request) {
            Ok(request) => self.handle(request),
            Err(error) => PageReply {
                error: Some(PageError::new(format!("this request is not understood: {error}"))),
                ..PageReply::default()
            },
        };
        serde_json::to_string(&reply).expect("a reply has only texts and numbers")
    }

    pub fn handle(&mut self, request: PageRequest) -> PageReply {
        let mut reply = PageReply::default();
        let done = match request {
            PageRequest::Stories => {
                reply.stories = Some(stories());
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
                match course::answer(about, &mut self.texts) {
                    Ok(answer) => reply.course = Some(answer),
                    Err(error) => reply.error = Some(error),
                }
                return reply;
            }
            PageRequest::Picture { about } => {
                match picture::answer(&about) {
                    Ok(answer) => reply.picture = Some(answer),
                    Err(error) => reply.error = Some(error),
                }
                return reply;
            }
            PageRequest::Open { link } => self.open(&link),
            PageRequest::Run { text } => self.run(text),
            PageRequest::Size { columns, rows } => {
                self.size = Size::new(columns.clamp(SIZE_MIN.0, SIZE_MAX.0), rows.clamp(SIZE_MIN.1, SIZE_MAX.1));
                Ok(())
            }
            PageRequest::Key { key, shift } => {
                self.update(|model| pressed(&key, shift).and_then(|key| keys::message(key, &model.overlay)))
            }
            PageRequest::Button { name } => self.update(|model| {
                let button = buttons(model).into_iter().find(|(binding, _)| binding.name == name);
                // A choice of a question has its letter.
                let letter = || keys::message(pressed(&name, false)?, &model.overlay);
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
        reply.error = done.err();
        self.carry_out(&mut reply);
        reply.shown = self.shown();
        reply
    }

    fn area(&self) -> Rect {
        Rect::from((Position::ORIGIN, self.size))
    }

    fn open(&mut self, link: &str) -> Result<(), PageError> {
        // After an error the run before stays, so that the page has something to show.
        let link = FrameLink::parse(link)?;
        let mut model = run::open(&link, &mut self.texts)?;
        if link.get("at").is_none() && link.get("moment").is_none() && model.fork.is_none() {
            model.open_at_first_record();
        }
        self.model = Some(model);
        Ok(())
    }

    fn run(&mut self, text: String) -> Result<(), PageError> {
        let scenario = Scenario::read(&text, "scenario.toml")?;
        let before = self.model.as_ref().map(|model| FrameLink::of_command(&model.command())).unwrap_or_default();
        // The text has the faults and choices of the run before.
        let options = before.options.into_iter().filter(|(option, _)| matches!(option.as_str(), "seed" | "set")).collect();
        let story = match embedded(&scenario.name) {
            Some((name, known)) if known == text => name.to_owned(),
            _ => {
                let name = format!("{}.toml", scenario.name);
                self.texts.insert(name.clone(), text);
                name
            }
        };
        self.model = Some(run::open(&FrameLink { story, options }, &mut self.texts)?);
        Ok(())
    }

    fn update(&mut self, message: impl FnOnce(&Model) -> Option<ScreenMessage>) -> Result<(), PageError> {
        let Some(model) = &mut self.model else { return Err(PageError::new("no run is open: choose a story")) };
        if let Some(message) = message(model) {
            screen::update(model, message);
        }
        Ok(())
    }

    /// Does what the model leaves to its surface.
    fn carry_out(&mut self, reply: &mut PageReply) {
        let Some(model) = &mut self.model else { return };
        reply.leaves = std::mem::take(&mut model.is_done);
        match model.effect.take() {
            Some(ScreenEffect::Save { name, text }) => {
                let name = format!("{name}.toml");
                model.notice = Some(format!("downloaded: tribunal run {name}, tribunal watch {name}"));
                reply.save = Some(PageDownload { name, text });
            }
            Some(ScreenEffect::Copy(text)) => {
                model.notice = Some(format!("copied: {text}"));
                reply.copy = Some(text);
            }
            // A page has one thread, which would stand still for all that time.
            Some(ScreenEffect::Shrink) => model.notice = Some(in_a_terminal(model, "tribunal shrink", "")),
            Some(ScreenEffect::Doom) => model.notice = Some(in_a_terminal(model, "tribunal explain", " --doom")),
            None => {}
        }
    }

    fn shown(&self) -> Option<ShownFrame> {
        let model = self.model.as_ref()?;
        let (link, link_lacks) = self.link(model);
        let button = |(binding, word): (&Binding, &str)| Button {
            name: binding.name.to_owned(),
            text: binding.name.split(' ').next().unwrap_or_default().to_owned(),
            word: word.to_owned(),
            help: binding.help.to_owned(),
        };
        let question = model.open_question().filter(|_| model.overlay == ScreenOverlay::Question);
        let choices = question.into_iter().flat_map(Question::lettered).map(|(letter, choice)| Button {
            name: letter.to_string(),
            text: letter.to_string(),
            word: choice.to_owned(),
            help: format!("{letter}: {choice}"),
        });
        Some(ShownFrame {
            title: model.recording.scenario_name().to_owned(),
            rows: rows::rows(&screen::frame(model, self.area())),
            says: words::narration(model),
            link,
            link_lacks,
            command: model.command(),
            file: self.file(model).map(|(name, _)| name.to_owned()),
            buttons: choices.chain(buttons(model).into_iter().map(button)).collect(),
            is_playing: model.is_playing,
            takes_text: !prompt_of(&model.overlay).is_empty(),
            asks: prompt_of(&model.overlay),
        })
    }

    /// The scenario that is shown, by its name and text, if it is not embedded.
    fn file(&self, model: &Model) -> Option<(&str, &str)> {
        let story = FrameLink::of_command(&model.recording.command).story;
        self.texts.get_key_value(&story).map(|(name, text)| (name.as_str(), text.as_str()))
    }

    /// The link to the frame, and what it lacks.
    fn link(&self, model: &Model) -> (String, Option<String>) {
        let mut link = FrameLink::of_command(&model.command());
        if let Some(index) = model.guide.index.filter(|_| model.moment().is_some()) {
            link = link.with("moment", (index + 1).to_string());
        }
        let Some((name, text)) = self.file(model) else { return (link.to_string(), None) };
        // A longer text would be packed in vain at each step.
        if text.len() <= 10 * LINK_MAX {
            let whole = link.clone().with("toml", packed(text)).to_string();
            if whole.len() <= LINK_MAX {
                return (whole, None);
            }
        }
        let lacks = format!("{name} is too long for a link: send the file with the command.");
        (link.to_string(), Some(lacks))
    }
}

/// What an open prompt asks for. Empty: there is none.
fn prompt_of(overlay: &ScreenOverlay) -> &'static str {
    match overlay {
        ScreenOverlay::GoTo(_) => "A step, a time or a record: 412, 1.284s, orders-0@1, key=E",
        ScreenOverlay::Search(_) => "A text in an event or a record",
        ScreenOverlay::Setting(_) => "A setting for the whole run: producer.p1.acks=all",
        _ => "",
    }
}

/// Keys that a reader without a keyboard would miss, with a word: in a browser Tab moves the focus.
const MISSED: [(&str, &str); 3] = [("Tab", "pane"), ("z", "zoom"), ("S", "save")];

/// All keys that the situation offers, each with its word.
fn buttons(model: &Model) -> Vec<(&'static Binding, &'static str)> {
    let offered = offers(model);
    let mut buttons: Vec<_> =
        offered.iter().flat_map(|offer| offer.bindings.iter().map(|binding| (*binding, offer.word))).collect();
    let is_missed = |name: &str| name != "S" || model.fork.is_some();
    if keys::context(&model.overlay) == KeyContext::Screen {
        let missed = MISSED.iter().filter(|(name, _)| is_missed(name)).filter_map(|(name, word)| {
            let binding = BINDINGS.iter().find(|binding| binding.context == KeyContext::Screen && binding.name == *name)?;
            Some((binding, *word))
        });
        // Before help and quit.
        let end = buttons.len().saturating_sub(2);
        buttons.splice(end..end, missed.collect::<Vec<_>>());
    }
    buttons
}

fn stories() -> Vec<StoryList> {
    let group = |group: crate::stories::StoryGroup| StoryList {
        name: group.name,
        about: group.about,
        stories: group.choices.into_iter().map(listed).collect(),
    };
    groups().into_iter().map(group).collect()
}

fn listed(choice: Choice) -> ListedStory {
    let listed = ListedStory { story: first_sentence(&choice.story).to_owned(), name: choice.name, ..ListedStory::default() };
    let Some(Ok(scenario)) = Scenario::embedded(&listed.name) else { return listed };
    let word = |fault: &FaultSpec| match fault.action {
        FaultAction::Crash { .. } => Some("crash"),
        FaultAction::ShutDown { .. } | FaultAction::RollingRestart { .. } => Some("restart"),
        FaultAction::Pause { .. } => Some("pause"),
        FaultAction::Disk { .. } | FaultAction::LoseFile { .. } => Some("disk"),
        FaultAction::Cut { .. } | FaultAction::Flap { .. } | FaultAction::Loss { .. } => Some("cut"),
        FaultAction::Delay { .. } | FaultAction::Jitter { .. } => Some("delay"),
        FaultAction::ClockJump { .. } => Some("clock"),
        _ => None,
    };
    let others = [(!scenario.clocks.is_empty()).then_some("clock"), scenario.chaos.as_ref().map(|_| "chaos")];
    let faults: BTreeSet<&str> = scenario.faults.iter().map(word).chain(others).flatten().collect();
    let (producers, consumers) = (scenario.producers.len(), scenario.consumers.len());
    ListedStory { producers, brokers: scenario.cluster.brokers, consumers, faults: faults.into_iter().collect(), ..listed }
}

/// The key for a name of the browser. `None`: it has no meaning.
fn pressed(name: &str, shift: bool) -> Option<PressedKey> {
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

/// What a page cannot do, as a command.
fn in_a_terminal(model: &Model, command: &str, options: &str) -> String {
    format!(
        "this takes a while, so a page does not do it. In a terminal: {}{options}",
        model.recording.command.replacen("tribunal watch", command, 1)
    )
}
