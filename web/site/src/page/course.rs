//! The course on the web page, including tasks, grading, hints and the submission file. The
//! student's answers stay in the browser.
//!
//! The Rust exercises and the labs are omitted, because the web page cannot run programs.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tribunal_course::learn::grade::Gauge;
use tribunal_course::learn::submission::{SUFFIX, Submission, is_full_name};
use tribunal_course::learn::text::failure_rows;
use tribunal_course::learn::{Exercise, Pack, shop};

use super::graded_answer::GradedAnswer;
use super::link::FrameLink;
use super::run::ScenarioSources;
use super::{PageDownload, PageError};

#[cfg(not(target_family = "wasm"))]
pub use super::graded_answer::exercise_run;

/// A request from the web page about the course.
#[derive(Clone, Debug, Deserialize)]
#[serde(tag = "ask", rename_all = "kebab-case", deny_unknown_fields)]
pub enum CourseRequest {
    /// Lists the exercises.
    List,
    /// Fetches one exercise. `text` is the student's saved answer, if any. `name` is the student's
    /// name, which personalizes the numbers and seeds.
    Task {
        id: String,
        text: Option<String>,
        name: String,
    },
    /// Grades an answer.
    Grade {
        id: String,
        text: String,
        name: String,
    },
    /// Fetches a hint. Hints are numbered from 1.
    Hint {
        id: String,
        number: usize,
        name: String,
    },
    Solution {
        id: String,
        name: String,
    },
    /// Bundles all answers into one file for a teacher.
    Receipt {
        name: String,
        answers: BTreeMap<String, String>,
    },
}

#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum CourseReply {
    List(Vec<ListedExercise>),
    Task(ExerciseTask),
    Graded(GradeReply),
    /// A hint or a solution.
    Words(String),
    Receipt(PageDownload),
}

#[derive(Clone, Debug, Serialize)]
pub struct ListedExercise {
    pub id: &'static str,
    pub title: String,
    pub minutes: u32,
    /// Whether the exercise is part of the student's shop project.
    pub is_shop: bool,
}

#[derive(Clone, Debug, Serialize)]
pub struct ExerciseTask {
    pub id: &'static str,
    pub title: String,
    pub minutes: u32,
    pub paragraphs: Vec<String>,
    /// The name of the answer file. Several exercises can share one file, as all shop exercises do.
    pub file: String,
    /// The student's current answer.
    pub text: String,
    pub hints: usize,
    /// The link to the exercise's scenario. A shop exercise has no link, because the student writes
    /// the scenario.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub story: Option<String>,
}

#[derive(Clone, Debug, Serialize)]
pub struct GradeReply {
    pub is_passed: bool,
    /// The goals, each with a flag that says whether the answer meets it.
    pub goals: Vec<(String, bool)>,
    /// The explanation of the first failed goal: the observed result, the rule and the relevant
    /// steps.
    pub miss: Vec<(&'static str, String)>,
    /// A note that is shown after the student passes the exercise.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub note: Option<String>,
    /// The link to the run that demonstrates the result.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub link: Option<String>,
}

/// The exercises of a page: those of a teacher's pack, if any, and then the built-in ones.
#[derive(Clone, Debug, Default)]
pub(super) struct Course {
    pack: Option<Pack>,
    /// The exercises for the latest name, which every move of a slider needs again.
    loaded: Option<(String, Arc<Vec<Exercise>>)>,
    /// The latest answer with its exercise's ID, the name and its text. Its figure needs it again.
    graded: Option<([String; 3], Arc<GradedAnswer>)>,
}

/// An entry of the site's list of exercises.
#[derive(Debug, Serialize)]
pub(crate) struct ExerciseEntry {
    id: &'static str,
    title: String,
    minutes: u32,
    file: String,
    section: String,
    chapter: Option<&'static str>,
}

/// A grade with the details that the exercise panel shows.
#[derive(Debug, Serialize)]
pub(crate) struct MeasuredGrade {
    graded: GradeReply,
    gauges: Vec<Option<Gauge>>,
    /// The number of goals before the first one that the grader has skipped.
    evaluated: usize,
}

impl Course {
    pub fn with_pack(pack: Pack) -> Self {
        Self { pack: Some(pack), ..Self::default() }
    }

    pub(super) fn exercises(&mut self, name: &str) -> Result<Arc<Vec<Exercise>>, PageError> {
        if let Some((_, all)) = self.loaded.as_ref().filter(|(loaded, _)| loaded == name) {
            return Ok(Arc::clone(all));
        }
        let mut all: Vec<Exercise> = Vec::new();
        for pack in self.pack.iter().chain([&Pack::built_in()]) {
            let exercises = pack.exercises(salt(name)).map_err(|error| error.to_string())?;
            for exercise in Exercise::in_reading_order(&exercises) {
                if exercise.rust.is_none()
                    && !exercise.is_lab()
                    && all.iter().all(|it| it.id != exercise.id)
                {
                    all.push(exercise.clone());
                }
            }
        }
        Ok(Arc::clone(&self.loaded.insert((name.to_owned(), Arc::new(all))).1))
    }

    pub fn find(&mut self, id: &str, name: &str) -> Result<Exercise, PageError> {
        let found = self.exercises(name)?.iter().find(|exercise| exercise.id == id).cloned();
        found.ok_or_else(|| PageError::new(format!("there is no exercise `{id}` on this page")))
    }

    pub fn entries(&mut self, name: &str) -> Result<Vec<ExerciseEntry>, PageError> {
        let entry = |it: &Exercise| ExerciseEntry {
            id: it.id,
            title: it.title.clone(),
            minutes: it.minutes,
            file: it.file(),
            section: it.section().to_owned(),
            chapter: it.chapter_heading(),
        };
        Ok(self.exercises(name)?.iter().map(entry).collect())
    }

    pub(super) fn graded(
        &mut self,
        id: &str,
        name: &str,
        text: &str,
    ) -> Result<Arc<GradedAnswer>, PageError> {
        if let Some((_, answer)) = self.graded.as_ref().filter(|(key, _)| *key == [id, name, text])
        {
            return Ok(Arc::clone(answer));
        }
        let answer = GradedAnswer::new(self.find(id, name)?, text)?;
        Ok(Arc::clone(&self.graded.insert(([id, name, text].map(str::to_owned), answer.into())).1))
    }

    pub fn grade(
        &mut self,
        id: &str,
        name: &str,
        text: &str,
        texts: &mut ScenarioSources,
    ) -> Result<MeasuredGrade, PageError> {
        let answer = self.graded(id, name, text)?;
        let mut gauges = Vec::from_iter(answer.evidence.iter().map(|seen| seen.gauge.clone()));
        for gauge in gauges.iter_mut().flatten() {
            gauge.subject = answer.words.apply(&gauge.subject);
        }
        let evaluated = answer.report.goals.iter().take_while(|goal| !goal.is_skipped()).count();
        Ok(MeasuredGrade { graded: grade_reply(&answer, texts), gauges, evaluated })
    }
}

impl MeasuredGrade {
    /// Adds the scenario's text to the link, because a chapter opens the run in another page.
    pub fn with_complete_link(mut self, texts: &ScenarioSources) -> Self {
        if let Some(Ok(link)) = self.graded.link.as_deref().map(FrameLink::parse)
            && let Some(text) = texts.get(&link.story)
        {
            self.graded.link = Some(link.with_scenario(text).to_string());
        }
        self
    }
}

/// Handles a course request. If a graded run's scenario is not embedded, its text is added to
/// `texts` so that a link can refer to it.
pub(super) fn handle(
    request: CourseRequest,
    course: &mut Course,
    texts: &mut ScenarioSources,
) -> Result<CourseReply, PageError> {
    match request {
        CourseRequest::List => {
            Ok(CourseReply::List(course.exercises("")?.iter().map(list_entry).collect()))
        }
        CourseRequest::Task { id, text, name } => {
            course.find(&id, &name).map(|exercise| CourseReply::Task(task(&exercise, text)))
        }
        CourseRequest::Grade { id, text, name } => {
            Ok(CourseReply::Graded(course.grade(&id, &name, &text, texts)?.graded))
        }
        CourseRequest::Hint { id, number, name } => {
            let exercise = course.find(&id, &name)?;
            let hint = number.checked_sub(1).and_then(|index| exercise.hints.get(index));
            hint.cloned()
                .map(CourseReply::Words)
                .ok_or_else(|| PageError::new("there is no such hint"))
        }
        CourseRequest::Solution { id, name } => course.find(&id, &name).map(|exercise| {
            let shop_solution = exercise.shop.as_ref().map(shop::ShopStage::solution);
            CourseReply::Words(shop_solution.unwrap_or_else(|| exercise.solution.trim().to_owned()))
        }),
        CourseRequest::Receipt { name, answers } => {
            if !salt(&name).is_none_or(is_full_name) {
                return Err(PageError::new(
                    "a name may contain only words of letters, digits, `-`, `_` and `.`",
                ));
            }
            let mut submission = Submission::new(salt(&name).map(str::to_owned), answers);
            if let Some(pack) = &course.pack {
                submission = submission.for_pack(pack);
            }
            Ok(CourseReply::Receipt(PageDownload {
                name: format!("{}{SUFFIX}", salt(&name).unwrap_or("answers")),
                text: submission.text(),
            }))
        }
    }
}

fn salt(name: &str) -> Option<&str> {
    Some(name).filter(|name| !name.is_empty())
}

fn list_entry(exercise: &Exercise) -> ListedExercise {
    let Exercise { id, title, minutes, shop, .. } = exercise;
    ListedExercise { id, title: title.clone(), minutes: *minutes, is_shop: shop.is_some() }
}

pub(super) fn task(exercise: &Exercise, saved_text: Option<String>) -> ExerciseTask {
    // If the student already has a `shop.toml`, add the sections that it still lacks.
    let extend = |text: String| {
        exercise
            .shop
            .as_ref()
            .and_then(|stage| shop::append_missing_sections(&text, stage))
            .unwrap_or(text)
    };
    let initial_text = || {
        exercise
            .shop
            .as_ref()
            .map_or_else(|| format!("{}\n", exercise.starter.trim()), shop::ShopStage::initial_file)
    };
    ExerciseTask {
        id: exercise.id,
        title: exercise.title.clone(),
        minutes: exercise.minutes,
        paragraphs: exercise.task.trim().split("\n\n").map(str::to_owned).collect(),
        file: exercise.file(),
        text: saved_text.map_or_else(initial_text, extend),
        hints: exercise.hint_count(),
        story: (exercise.shop.is_none() && !exercise.is_on_call()).then(|| exercise.story.clone()),
    }
}

fn grade_reply(answer: &GradedAnswer, texts: &mut ScenarioSources) -> GradeReply {
    let GradedAnswer { exercise, report, words, .. } = answer;
    let rows = report.first_failure().map(|(_, failure)| failure_rows(&words.reword(failure)));
    let link = answer.main_goal().and_then(|goal| answer.link(goal, texts));
    GradeReply {
        is_passed: report.is_passed(),
        goals: report.goals.iter().map(|goal| (goal.text.clone(), goal.miss.is_none())).collect(),
        miss: rows.unwrap_or_default(),
        note: report.is_passed().then(|| exercise.note.trim().to_owned()),
        link: link.map(|link| link.to_string()),
    }
}
