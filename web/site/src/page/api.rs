//! The requests of the site's lessons, playground and exercises. The emulated terminal uses
//! [`PageRequest`](super::PageRequest).

use std::collections::BTreeMap;

use crate::chapter::{FigureRequest, FigureView};
use serde::{Deserialize, Serialize};
use tribunal_core::ids::Step;
use tribunal_course::learn::{Pack, Symptoms};
use tribunal_screen::internal::{RecordingSource as _, small_version};

use super::animation::{self, ANIMATION};
use super::answer_form::{AnswerForm, FormEdit};
use super::catalog::{self, CatalogGroup};
use super::course::{self, Course, ExerciseEntry, ExerciseTask, MeasuredGrade};
use super::graded_answer::{self, ExerciseFigure};
use super::link::FrameLink;
use super::menu::{Anchor, MenuEntry};
use super::play::{self, PlaygroundRequest, PlaygroundView};
use super::walkthrough::{OpenRun, Walkthrough, is_changed, source_link};
use super::{Page, PageDownload, PageError};
use crate::scene::drawing::{Subject, Viewport};

#[derive(Clone, Debug, Deserialize)]
#[serde(tag = "site", rename_all = "kebab-case", deny_unknown_fields)]
pub(super) enum SiteRequest {
    Catalog,
    Figure {
        request: FigureRequest,
    },
    Walkthrough {
        link: String,
        viewport: Viewport,
    },
    /// Lists the actions for an object at a step of a walkthrough.
    Actions {
        link: String,
        at: u32,
        subject: Subject,
    },
    /// Finds the small example of a failing run, and fetches the link to it.
    Example {
        link: String,
    },
    /// Fetches a walkthrough as an HTML file.
    Export {
        link: String,
    },
    /// Fetches a scenario file that gives the run of a link without any option.
    Source {
        link: String,
    },
    /// Adds a file, whose contents are encoded in Base64, and fetches the link to it.
    Upload {
        name: String,
        data: String,
    },
    /// Runs a scenario that the user has edited, and keeps the view that `link` selects.
    Edit {
        text: String,
        link: String,
    },
    /// Fetches an exercise. `text` is the student's saved answer, to which `edit` is applied first.
    Exercise {
        id: String,
        name: String,
        text: Option<String>,
        edit: Option<FormEdit>,
    },
    Exercises {
        name: String,
    },
    /// Draws the run that decided a goal, or the run that illustrates the task unless `is_graded`.
    /// The default goal is that of the verdict, and the default step is the deciding one.
    ExerciseFigure {
        id: String,
        name: String,
        text: String,
        is_graded: bool,
        goal: Option<usize>,
        step: Option<usize>,
        width: i64,
    },
    Grade {
        id: String,
        name: String,
        text: String,
    },
    /// Fetches the metrics and the client errors of an on-call exercise.
    Symptoms {
        id: String,
        name: String,
    },
    /// Adds the exercise pack that the page embeds.
    Pack {
        files: BTreeMap<String, String>,
    },
    Playground {
        request: PlaygroundRequest,
        viewport: Viewport,
        arrangement: play::Arrangement,
    },
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum SiteReply {
    Catalog(Vec<CatalogGroup>),
    Figure(Box<FigureView>),
    Walkthrough(Box<Walkthrough>),
    Actions(Vec<MenuEntry>),
    Save(PageDownload),
    Link(String),
    Exercise(Box<ExercisePage>),
    Exercises(Vec<ExerciseEntry>),
    Grade(Box<MeasuredGrade>),
    ExerciseFigure(Box<ExerciseFigure>),
    Symptoms(Option<Symptoms>),
    Playground(Box<PlaygroundView>),
    Error(PageError),
}

#[derive(Debug, Serialize)]
pub(crate) struct ExercisePage {
    pub task: ExerciseTask,
    pub form: AnswerForm,
    pub chapter: Option<&'static str>,
    pub goals: Vec<String>,
    pub has_solution: bool,
    /// Whether the answer is a prediction, which must be submitted before its result is shown.
    pub is_prediction: bool,
    /// The link to the run that is shown first. An on-call exercise shows only its symptoms.
    pub scenario: Option<String>,
    pub related: Vec<Anchor>,
    pub next: Vec<Anchor>,
}

/// Parses a link, which may be in the format of the former animation page.
fn parse(text: &str) -> Result<FrameLink, PageError> {
    if text.split(['/', '?']).next() == Some(ANIMATION) {
        animation::link(text)
    } else {
        Ok(FrameLink::parse(text)?)
    }
}

impl Page {
    pub(super) fn handle_site(&mut self, request: SiteRequest) -> Result<SiteReply, PageError> {
        Ok(match request {
            SiteRequest::Figure { request } => {
                SiteReply::Figure(request.handle(&self.files.scenarios)?.into())
            }
            SiteRequest::ExerciseFigure { id, name, text, is_graded, goal, step, width } => {
                SiteReply::ExerciseFigure(Box::new(if is_graded {
                    self.course.graded(&id, &name, &text)?.draw(goal, step, width)?
                } else {
                    graded_answer::draw_opening(&self.course.find(&id, &name)?, &text, width)?
                }))
            }
            SiteRequest::Catalog => SiteReply::Catalog(catalog::catalog()),
            SiteRequest::Walkthrough { link, viewport } => {
                let link = parse(&link)?;
                SiteReply::Walkthrough(Box::new(self.open_run(&link)?.walkthrough(
                    &link,
                    viewport,
                    &self.files,
                )?))
            }
            SiteRequest::Actions { link, at, subject } => {
                let run = self.open_run(&parse(&link)?)?;
                SiteReply::Actions(run.actions(
                    Step(at).min(run.model().recording.last()),
                    &subject,
                    &self.files,
                ))
            }
            SiteRequest::Example { link } => SiteReply::Link(self.example(&parse(&link)?)?),
            SiteRequest::Export { link } => {
                let run = self.open_run(&parse(&link)?)?;
                let text = crate::html::exported(&run.models, &run.names());
                SiteReply::Save(PageDownload { name: format!("{}.html", run.base.name), text })
            }
            SiteRequest::Source { link } => {
                let link = source_link(&parse(&link)?);
                let scenario = self.files.as_one_file(&link)?;
                let stem = link.story.strip_suffix(".toml").unwrap_or(&scenario.name);
                // The terminal command applies the link's changes to the original file, which the
                // download must not replace.
                let suffix = if is_changed(&link) { "-fork" } else { "" };
                let name = format!("{stem}{suffix}.toml");
                SiteReply::Save(PageDownload { name, text: scenario.text })
            }
            SiteRequest::Upload { name, data } => {
                let story = self.files.add(&name, &data)?;
                self.run = None;
                SiteReply::Link(FrameLink { story, options: Vec::new() }.to_string())
            }
            SiteRequest::Edit { text, link } => {
                // The text comes from `Source`, so it contains the link's changes and its seed.
                let before = parse(&link).unwrap_or_default().without_changes().without(&[
                    "seed",
                    "require",
                    "allow",
                    "randomness",
                    "at",
                    "moment",
                    "view",
                    "toml",
                    "follow",
                    "partition",
                    "compare",
                ]);
                let mut files = self.files.clone();
                let link = FrameLink {
                    story: super::run::add_source(text, &mut files.scenarios)?,
                    ..before
                };
                let run = OpenRun::new(&link, &mut files)?;
                let (link, _) = files.shareable(&run.link);
                (self.files, self.run) = (files, Some(run.into()));
                SiteReply::Link(link.to_string())
            }
            SiteRequest::Exercise { id, name, text, edit } => {
                let exercise = self.course.find(&id, &name)?;
                let task = course::task(&exercise, text);
                let form = match edit {
                    Some(edit) => AnswerForm::edited(&exercise, task.text.clone(), &edit),
                    None => AnswerForm::new(&exercise, task.text.clone()),
                };
                let (related, next) = catalog::related_to_exercise(&exercise);
                let scenario = graded_answer::opening(&exercise, &task.text).ok().map(|run| {
                    graded_answer::link(&exercise, &run, &mut self.files.scenarios).to_string()
                });
                let solution = exercise.shop.as_ref().map_or(&exercise.solution, |it| &it.changes);
                SiteReply::Exercise(Box::new(ExercisePage {
                    task,
                    form,
                    chapter: exercise.chapter_heading(),
                    goals: exercise.goal_texts(),
                    has_solution: !solution.is_empty(),
                    is_prediction: exercise.may.say.is_some(),
                    scenario,
                    related,
                    next,
                }))
            }
            SiteRequest::Exercises { name } => SiteReply::Exercises(self.course.entries(&name)?),
            SiteRequest::Grade { id, name, text } => {
                let grade = self.course.grade(&id, &name, &text, &mut self.files.scenarios)?;
                SiteReply::Grade(Box::new(grade.with_complete_link(&self.files.scenarios)))
            }
            SiteRequest::Symptoms { id, name } => {
                SiteReply::Symptoms(self.course.find(&id, &name)?.symptoms()?)
            }
            SiteRequest::Pack { files } => {
                let pack = Pack::from_public_files(files).map_err(|error| error.to_string())?;
                self.course = Course::with_pack(pack);
                SiteReply::Exercises(self.course.entries("")?)
            }
            SiteRequest::Playground { request, viewport, arrangement } => play::handle_site(
                request,
                (viewport.bounded(), arrangement),
                &mut self.playground,
                &mut self.files.scenarios,
            )?,
        })
    }

    /// Returns a link that contains the small example of a run.
    fn example(&mut self, link: &FrameLink) -> Result<String, PageError> {
        let small = small_version(&self.open_run(link)?.model().recording)?;
        let run = small.run();
        let text = small.scenario.as_ref().map(|scenario| scenario.text.clone());
        self.files.scenarios.insert(run.scenario.clone(), text.unwrap_or_default());
        Ok(self.files.shareable(&FrameLink::from(&run)).0.to_string())
    }

    /// Returns the run of a link. The latest run is kept, because a menu or a resized window needs
    /// it again.
    fn open_run(&mut self, link: &FrameLink) -> Result<std::sync::Arc<OpenRun>, PageError> {
        let text = link.get("toml").map(super::link::decompress).transpose()?;
        let is_current = |run: &&std::sync::Arc<OpenRun>| {
            run.link == OpenRun::identity(link)
                && text
                    .as_ref()
                    .or(self.files.scenarios.get(&link.story))
                    .is_none_or(|text| *text == run.base.text)
        };
        if let Some(run) = self.run.as_ref().filter(is_current) {
            return Ok(run.clone());
        }
        // A link that fails must not replace a file that the user has opened under the same name.
        let mut files = self.files.clone();
        let run = std::sync::Arc::new(OpenRun::new(link, &mut files)?);
        (self.files, self.run) = (files, Some(run.clone()));
        Ok(run)
    }
}
