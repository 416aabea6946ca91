//! A run as the web page plays it: every step with its picture, its caption, its explanation and
//! its question.
//!
//! The browser receives all steps at once, so stepping needs no simulator, and an exported file can
//! use the same player.
//!
//! * `open` runs the scenario that a link describes.
//! * `choices` offers the run's alternatives and what comes next.
//! * `actions` lists what the user can do to an object at a step.

mod actions;
mod choices;
mod open;

use serde::Serialize;
use tribunal_console::markup;
use tribunal_core::guide::Question;
use tribunal_core::ids::Step;
use tribunal_screen::panes::{title, why};
use tribunal_screen::screen::Model;

use super::menu::Anchor;
use super::pictures::{Picture, PictureTable};
use crate::scene::drawing::Viewport;
use crate::scene::storyboard::{Shot, Storyboard, synchronize, with_quotes};
use choices::ChoiceGroup;
#[cfg(test)]
pub(crate) use choices::DISK_FAILURE;
pub(crate) use choices::start_link;
pub(crate) use open::{OpenRun, START, is_changed, record_reference, source_link};

/// The distance between two runs that are shown side by side, in pixels.
const PANEL_GAP: i64 = 24;

#[derive(Clone, Debug, Default, Serialize)]
pub(crate) struct Walkthrough {
    pub title: String,
    /// How the run differs from a current Kafka cluster with its default timeouts, or what else the
    /// reader must know about it.
    pub note: String,
    /// The command that opens the run in a terminal.
    pub command: String,
    /// The names of the compared runs. The list is empty for a single run.
    pub names: Vec<String>,
    /// The result of each compared run, and its CSS class.
    pub results: Vec<(String, &'static str)>,
    #[serde(flatten)]
    pub table: PictureTable,
    pub steps: Vec<WalkthroughStep>,
    /// The index of the step at which the walkthrough opens.
    pub first: usize,
    /// Whether the list of steps hides the later ones, because they would answer a question.
    pub hides_future: bool,
    /// The parts that depend on the rest of the site. An exported file has none.
    pub site: Option<Surroundings>,
}

#[derive(Clone, Debug, Default, Serialize)]
pub(crate) struct Surroundings {
    /// The URL fragment of the run, without a step.
    pub link: String,
    /// The file that the command needs, and whether the link contains it.
    pub file: Option<(String, bool)>,
    /// The part of the site to which the run belongs: `start`, `lessons`, `museum`, or an empty
    /// string.
    pub section: &'static str,
    /// A heading above the title, such as `Course: the basics`.
    pub heading: String,
    /// The name of the lesson, if the run is an unchanged lesson.
    pub lesson: Option<&'static str>,
    pub choices: Vec<ChoiceGroup>,
    pub undo: Option<Anchor>,
    /// The links that the last step offers, with the most important one first.
    pub next: Vec<Anchor>,
    pub related: Vec<Anchor>,
    /// The link that switches between the subject and the whole cluster.
    pub other_figure: Option<Anchor>,
    /// Whether the run has a failure that can be reduced to a small example.
    pub has_example: bool,
    /// Whether the page changes to that example, because the link is only that of a failing seed.
    pub opens_example: bool,
}

#[derive(Clone, Debug, Serialize)]
pub(crate) struct WalkthroughStep {
    /// The number of the step in the run, which a link uses as the value of `at`.
    pub at: u32,
    pub time: String,
    /// A word for the timeline, or an empty string.
    pub mark: &'static str,
    /// The time for which playback shows the step, in milliseconds.
    pub ms: i64,
    pub panels: Vec<Panel>,
    /// The labels and texts of the explanation.
    pub why: Vec<(&'static str, String)>,
    pub question: Option<AskedQuestion>,
}

/// What one of the runs shows at a step.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Panel {
    pub caption: String,
    /// Whether only the other run advances at this step.
    pub waits: bool,
    pub picture: Picture,
}

#[derive(Clone, Debug, Serialize)]
pub(crate) struct AskedQuestion {
    pub text: String,
    /// Each choice, and whether it is correct.
    pub choices: Vec<(String, bool)>,
    pub explanation: String,
}

impl From<&Question> for AskedQuestion {
    fn from(question: &Question) -> Self {
        let choice = |choice: &String| (choice.clone(), *choice == question.answer.right);
        let explanation = with_quotes(&question.answer.statement);
        Self {
            text: with_quotes(&question.text),
            choices: question.choices.iter().map(choice).collect(),
            explanation,
        }
    }
}

fn question<'a>(model: &'a Model, shot: &Shot) -> Option<&'a Question> {
    let mut stops = model
        .recording
        .guide
        .moments
        .iter()
        .filter(|stop| shot.is_guide_stop && stop.step == shot.step);
    stops.find_map(|stop| stop.question.as_ref())
}

impl Walkthrough {
    /// Draws a run, or an original run and a changed one. The walkthrough opens at `opening`, which
    /// is a step of the last run.
    pub fn new(models: &[Model], viewport: Viewport, opening: Option<Step>) -> Self {
        let Some(main) = models.last() else { return Self::default() };
        let mut viewport = viewport.bounded();
        if models.len() > 1 && !viewport.is_narrow() {
            // Each half also needs room for its name, its result and a scroll bar.
            viewport = Viewport {
                width: (viewport.width - PANEL_GAP) / 2 - 8,
                height: viewport.height - 80,
            }
            .bounded();
        }
        let board = |model: &Model| {
            Storyboard::new(model, viewport, opening.filter(|_| std::ptr::eq(model, main)))
        };
        let boards: Vec<Storyboard> = models.iter().map(board).collect();
        let rows = synchronize(&boards);
        let shots = boards.last().map(|board| board.shots.as_slice()).unwrap_or_default();
        let last_question =
            shots.iter().rev().find(|shot| question(main, shot).is_some()).map(|shot| shot.step);
        let (mut table, mut steps, mut cursor) =
            (PictureTable::default(), Vec::new(), main.clone());
        for row in &rows {
            let Some((shot, _)) = row.shots.last() else { continue };
            let advancing =
                || row.shots.iter().rev().filter(|(_, advances)| *advances).map(|(shot, _)| *shot);
            cursor.move_to(shot.step);
            let mut why = why::paragraphs(&cursor);
            // An incident would reveal the answer to a later question.
            why.retain(|(label, _)| {
                *label == why::RULE || last_question.is_none_or(|last| last < shot.step)
            });
            let panel = |(shot, advances): &(&Shot, bool)| Panel {
                caption: shot.caption.clone(),
                waits: !advances,
                picture: table.add(&shot.drawing),
            };
            steps.push(WalkthroughStep {
                at: shot.step.0,
                time: advancing().next().unwrap_or(shot).at.to_string(),
                mark: advancing().map(Shot::mark).find(|mark| !mark.is_empty()).unwrap_or_default(),
                ms: row.length,
                panels: row.shots.iter().map(panel).collect(),
                why,
                question: question(main, shot).map(AskedQuestion::from),
            });
        }
        let results = match models {
            [original, changed] => original.recording.outcomes(&changed.recording).into(),
            [_] => Vec::new(),
            _ => models.iter().map(|it| it.recording.outcome()).collect(),
        };
        let differences = main.recording.scenario.as_deref().map(title::differences);
        Self {
            title: boards.last().map(|board| board.title.clone()).unwrap_or_default(),
            note: differences
                .filter(|it| !it.is_empty())
                .map(|it| format!("Unlike Kafka's defaults: {it}"))
                .unwrap_or_default(),
            command: main.recording.command.clone(),
            first: opening
                .and_then(|opening| steps.iter().position(|step| step.at == opening.0))
                .unwrap_or(0),
            hides_future: last_question.is_some(),
            results: results.iter().map(|it| (it.text().to_owned(), it.tone.name())).collect(),
            table,
            steps,
            ..Self::default()
        }
    }

    /// Returns the captions as HTML list items, for a browser that runs no scripts.
    pub fn captions(&self) -> String {
        let panels =
            self.steps.iter().filter_map(|step| step.panels.last()).filter(|panel| !panel.waits);
        panels.map(|panel| format!("<li>{}</li>", markup::content(&panel.caption))).collect()
    }
}
