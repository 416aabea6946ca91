//! The back end of the web page. The browser sends JSON requests and draws the replies, so it
//! decides nothing itself.
//!
//! The [`Page`] that handles the requests runs either in a WebAssembly module (`web/`) or in the
//! `tribunal open` process, which serves it over HTTP.
//!
//! * `api` dispatches the site's requests: `walkthrough` for a run, [`play`] for the playground,
//!   `answer_form` and [`course`] for the exercises, `catalog` for the lists, and `files` for the
//!   user's own files.
//! * [`link`] encodes a run and one of its steps as a URL fragment, and [`run`](mod@run) executes
//!   the run that a link describes.
//! * `terminal` emulates the terminal UI. [`rows`](mod@rows) converts its frames to styled text,
//!   and [`alt_text`] describes them.
//! * [`animation`] reads the links that begin with `picture`.
//!
//! Invariant: every request gets a reply, and no request leaves the web page unusable.

pub mod alt_text;
pub mod animation;
pub(crate) mod answer_form;
mod api;
pub(crate) mod catalog;
pub mod course;
mod files;
pub(crate) mod graded_answer;
pub mod link;
pub(crate) mod menu;
pub(crate) mod pictures;
pub mod play;
pub mod rows;
pub mod run;
mod terminal;
pub(crate) mod walkthrough;

use std::sync::Arc;

use ratatui_core::layout::{Position, Size};
use serde::{Deserialize, Serialize};
use tribunal_console::catalog::{Choice, first_sentence, groups};
use tribunal_core::Scenario;
use tribunal_core::scenario::internal::{Effect, Fault};
use tribunal_core::scenario::{ScenarioError, embedded};
use tribunal_core::sorted::SortedSet;
use tribunal_core::time::Duration;
use tribunal_play::Playground;
use tribunal_screen::screen::keys;
use tribunal_screen::screen::layout::SIZE_MIN;
use tribunal_screen::screen::{self, Model, ScreenMessage};

use animation::{AnimationReply, AnimationRequest};
use course::{CourseReply, CourseRequest};
use files::Files;
use play::{PlayReply, PlayRequest};
use terminal::{buttons, parse_key};
use walkthrough::OpenRun;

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
    /// Fetches the text of the current scenario for editing, or the text of the introductory tour
    /// scenario if no run is open.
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
    /// A short label for the keyboard shortcut's action. The label is empty for a self-explanatory
    /// key, such as an arrow key.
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
    /// The location of the error in the scenario text. The fields are the 1-based line number, the
    /// start offset and the end offset. Offsets are in UTF-16 code units.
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
        let units =
            |end: usize| mistake.source_text.get(..end).unwrap_or_default().encode_utf16().count();
        let span = (!mistake.source_text.is_empty())
            .then(|| (mistake.line, units(mistake.span.0), units(mistake.span.1)));
        let at = if span.is_some() {
            format!("{}:{}:{}", mistake.file, mistake.line, mistake.column)
        } else {
            mistake.file
        };
        Self { message: format!("{at}: {}", mistake.message), help: mistake.help, span }
    }
}

/// The state of one browser tab.
#[derive(Clone, Debug)]
pub struct Page {
    model: Option<Model>,
    playground: Option<Playground>,
    files: Files,
    course: course::Course,
    /// The run of the latest walkthrough.
    run: Option<Arc<OpenRun>>,
    size: Size,
}

#[cfg(not(target_family = "wasm"))]
impl Page {
    /// Returns the exercises that the page offers to a student.
    pub(crate) fn exercises(&self, name: &str) -> Vec<tribunal_course::learn::Exercise> {
        self.course.clone().exercises(name).map(|all| all.to_vec()).unwrap_or_default()
    }
}

impl Default for Page {
    fn default() -> Self {
        Self {
            model: None,
            playground: None,
            files: Files::default(),
            course: course::Course::default(),
            run: None,
            size: Size::new(100, 30),
        }
    }
}

impl Page {
    /// Creates a page with one scenario file already loaded.
    #[must_use]
    pub fn with_file(name: &str, text: &str) -> Self {
        let mut page = Self::default();
        page.files.scenarios.insert(name.to_owned(), text.to_owned());
        page
    }

    /// Adds a teacher's exercises to the built-in ones.
    #[must_use]
    pub fn with_pack(self, pack: tribunal_course::learn::Pack) -> Self {
        Self { course: course::Course::with_pack(pack), ..self }
    }

    /// Handles a JSON request and returns a JSON reply.
    pub fn handle_json(&mut self, request: &str) -> String {
        let invalid =
            |error: serde_json::Error| PageError::new(format!("invalid request: {error}"));
        let json = match serde_json::from_str::<serde_json::Value>(request) {
            Ok(request) if request.get("site").is_some() => {
                let reply = serde_json::from_value(request)
                    .map_err(invalid)
                    .and_then(|request| self.handle_site(request));
                serde_json::to_string(&reply.unwrap_or_else(api::SiteReply::Error))
            }
            request => serde_json::to_string(&match request.and_then(serde_json::from_value) {
                Ok(request) => self.handle(request),
                Err(error) => PageReply { error: Some(invalid(error)), ..PageReply::default() },
            }),
        };
        json.expect("a reply contains only strings and numbers")
    }

    pub fn handle(&mut self, request: PageRequest) -> PageReply {
        let mut reply = PageReply::default();
        let result = match request {
            PageRequest::Stories => {
                reply.stories = Some(scenario_lists());
                return reply;
            }
            PageRequest::Text => {
                let scenario =
                    self.model.as_ref().and_then(|model| model.recording.scenario.as_ref());
                let tour =
                    || embedded("00-tour").map(|(_, text)| text.to_owned()).unwrap_or_default();
                reply.text = Some(scenario.map_or_else(tour, |scenario| scenario.text.clone()));
                return reply;
            }
            PageRequest::File => {
                let file = self.model.as_ref().and_then(|model| self.file(model));
                reply.save = file.map(|(name, text)| PageDownload {
                    name: name.to_owned(),
                    text: text.to_owned(),
                });
                return reply;
            }
            PageRequest::Course { about } => {
                match course::handle(about, &mut self.course, &mut self.files.scenarios) {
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
            PageRequest::Thumbnail { name } => {
                return PageReply { text: animation::thumbnail(&name).ok(), ..reply };
            }
            PageRequest::Play { about, narrow } => {
                let response =
                    play::handle(about, narrow, &mut self.playground, &mut self.files.scenarios);
                return response.unwrap_or_else(|error| PageReply { error: Some(error), ..reply });
            }
            PageRequest::Open { link } => self.open(&link),
            PageRequest::Run { text } => self.run(text),
            PageRequest::Size { columns, rows } => {
                self.size = Size::new(
                    columns.clamp(SIZE_MIN.0, SIZE_MAX.0),
                    rows.clamp(SIZE_MIN.1, SIZE_MAX.1),
                );
                Ok(())
            }
            PageRequest::Key { key, shift } => self.update(|model| {
                parse_key(&key, shift).and_then(|key| keys::message(key, &model.overlay))
            }),
            PageRequest::Button { name } => self.update(|model| {
                let button = buttons(model).into_iter().find(|(binding, _)| binding.name == name);
                // In a multiple-choice question, the name of each button is the letter of its
                // choice.
                let letter = || keys::message(parse_key(&name, false)?, &model.overlay);
                button.map(|(binding, _)| (binding.action)()).or_else(letter)
            }),
            PageRequest::Passed { ms } => {
                self.update(|_| Some(ScreenMessage::Passed(Duration::from_millis(ms))))
            }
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
    let list_entry = ListedScenario {
        story: first_sentence(&choice.story).to_owned(),
        name: choice.name,
        ..ListedScenario::default()
    };
    let Some(Ok(scenario)) = Scenario::embedded(&list_entry.name) else { return list_entry };
    let label = |fault: &Fault| match fault.action.effect {
        Effect::Crash | Effect::PowerOff | Effect::ReplaceDisk => Some("crash"),
        Effect::ShutDown | Effect::RollingRestart { .. } | Effect::RollingUpgrade { .. } => {
            Some("restart")
        }
        Effect::Pause => Some("pause"),
        Effect::Disk { .. } | Effect::LoseFile { .. } => Some("disk"),
        Effect::Cut { .. } | Effect::Loss { .. } => Some("cut"),
        Effect::Delay { .. } => Some("delay"),
        Effect::ClockJump { .. } => Some("clock"),
        _ => None,
    };
    let others = [
        (!scenario.clocks.is_empty()).then_some("clock"),
        scenario.chaos.as_ref().map(|_| "chaos"),
    ];
    let faults: SortedSet<&str> =
        scenario.faults.iter().map(label).chain(others).flatten().collect();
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

#[cfg(test)]
mod exercise_tests;
#[cfg(test)]
mod site_tests;
#[cfg(test)]
mod tests;
