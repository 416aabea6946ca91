//! Moves between the home screen, the runs and the playground, and records the user's progress on
//! the way.

mod entries;

use std::path::Path;
use std::sync::Arc;

use tribunal_console::problem::{ExitVerdict, Problem};
use tribunal_console::{output, source};
use tribunal_core::ids::Step;
use tribunal_core::scenario::Scenario;
use tribunal_core::trace::internal::RunReference;
use tribunal_course::learn::progress::CourseProgress;
use tribunal_course::lessons;
use tribunal_course::student::StudentCourse;
use tribunal_play::{Message, Playground};
use tribunal_screen::flow::FlowFrame;
use tribunal_screen::home::terminal::{choose, scenario_diagram};
use tribunal_screen::home::{Destination, Home};
use tribunal_screen::internal::RecordingSource as _;
use tribunal_screen::launch;
use tribunal_screen::screen::model::Exit;
use tribunal_screen::screen::terminal::{run_observed, with_terminal};
use tribunal_screen::screen::{Appearance, Model};

use tribunal_course::lesson_progress::{self as progress, Progress};

pub(super) struct Application {
    appearance: Appearance,
    has_mouse: bool,
    home: Home,
    progress: Progress,
    /// The messages that are printed after the terminal has been restored.
    notes: Vec<String>,
}

impl Application {
    pub fn new(appearance: Appearance, has_mouse: bool) -> Self {
        let home = Home::new(
            "Tribunal: a deterministic simulator of Apache Kafka",
            tribunal_site::plain::plain_within,
        );
        Self { appearance, has_mouse, home, progress: Progress::default(), notes: Vec::new() }
    }

    /// Runs until the user quits or starts an exercise. `first` is a run to show instead of the
    /// home screen, and whether that run counts toward the user's progress.
    pub fn run(mut self, first: Option<(Model, bool)>) -> Result<ExitVerdict, Problem> {
        let exercise = with_terminal(self.has_mouse, || self.navigate(first));
        self.notes.iter().for_each(|note| output::note(note));
        let Some(id) = exercise? else { return Ok(ExitVerdict::Met) };
        let mut course = StudentCourse::open(Path::new("."));
        course.begin(&course.exercise(Some(&id))?, true)
    }

    /// Shows one screen after another. Returns the exercise that the user wants to start, if any.
    fn navigate(&mut self, first: Option<(Model, bool)>) -> Result<Option<String>, Problem> {
        let mut next = match first {
            Some((model, counts)) => self.watch(model, counts)?,
            None => Some(Destination::Contents),
        };
        while let Some(destination) = next {
            next = match destination {
                Destination::Exercise(id) => return Ok(Some(id)),
                Destination::Run(name, step) => self.watch(builtin_model(&name, step)?, true)?,
                Destination::Playground => {
                    let saved = tribunal_play::terminal::run(
                        Playground::minimal(),
                        self.appearance,
                        self.has_mouse,
                    )?;
                    saved.into_iter().for_each(|message| self.note(message));
                    Some(Destination::Contents)
                }
                _ => {
                    self.refresh();
                    choose(&mut self.home, self.appearance, self.has_mouse, diagram)?
                }
            };
        }
        Ok(None)
    }

    /// Shows a message once on the home screen, and prints it at the end.
    fn note(&mut self, message: String) {
        if !self.notes.contains(&message) {
            self.home.notice = Some(message.clone());
            self.notes.push(message);
        }
    }

    /// Reads the saved progress and rebuilds the menu. Returns the progress in the exercises.
    fn refresh(&mut self) -> CourseProgress {
        match Progress::load() {
            Ok(saved) => {
                self.progress.finished.extend(saved.finished);
                self.progress.latest = self.progress.latest.take().or(saved.latest);
            }
            Err(error) => self.note(progress::warning(&error)),
        }
        let course = CourseProgress::read(Path::new("")).unwrap_or_else(|error| {
            self.note(
                output::shown(&format!("Solved exercises are not shown: {error}")).into_owned(),
            );
            CourseProgress::default()
        });
        self.home.menu = entries::menu(&self.progress, &course);
        course
    }

    fn record(&mut self, lesson: Option<&str>, step: Option<Step>) {
        if let Some(Err(error)) = lesson.map(|lesson| self.progress.record(lesson, step)) {
            self.note(progress::warning(&error));
        }
    }

    /// Shows a run, and returns where the user goes next.
    fn watch(&mut self, model: Model, counts: bool) -> Result<Option<Destination>, Problem> {
        let (scenario, has_home) = (model.recording.scenario.clone(), model.has_home);
        let lesson = scenario.as_deref().and_then(lessons::name_of).filter(|_| counts);
        let ending = lesson.and_then(|_| {
            let steps = model.flow().steps();
            steps.iter().rfind(|it| it.stop.is_some()).or(steps.last()).map(|it| it.step)
        });
        // The start and the end are saved immediately, because closing the terminal ends the
        // program with a signal.
        let mut position = Some(model.cursor());
        self.record(lesson, position);
        let exit = run_observed(
            model,
            self.appearance,
            self.has_mouse,
            tribunal_play::terminal::continue_run,
            &mut |model| {
                // The steps of a "what if" belong to another run.
                if position.is_some() && model.fork.is_none() {
                    position = Some(model.cursor()).filter(|step| {
                        ending.is_none_or(|ending| *step < ending) || model.is_future_hidden()
                    });
                    self.record(lesson.filter(|_| position.is_none()), None);
                }
            },
        )?;
        let goes_on = matches!(exit, Exit::NextLesson | Exit::Exercise);
        self.record(lesson, position.filter(|_| !goes_on));
        if !goes_on {
            return Ok((exit == Exit::Back && has_home).then_some(Destination::Contents));
        }
        let course = self.refresh();
        Ok(Some(after_lesson(&mut self.home, scenario.as_deref(), exit, &course)))
    }
}

/// Returns the destination that follows a lesson, and prepares the home screen for it.
fn after_lesson(
    home: &mut Home,
    scenario: Option<&Scenario>,
    exit: Exit,
    course: &CourseProgress,
) -> Destination {
    let run = |name: &str| Destination::Run(name.to_owned(), None);
    let lesson = scenario.and_then(lessons::name_of);
    home.select(&run(lesson.unwrap_or("01-one-log")));
    if exit == Exit::NextLesson {
        if let Some(next) = scenario.and_then(lessons::successor).map(run) {
            home.select(&next);
            return next;
        }
        home.notice = Some("No lesson follows this one. Choose another lesson.".to_owned());
    } else if let Some(id) = lesson.and_then(|lesson| lessons::exercise(lesson, course)) {
        home.select(&Destination::Exercise(id.to_owned()));
        home.read();
    } else {
        let mut destinations =
            home.menu.iter().flat_map(|list| &list.children).map(|entry| &entry.destination);
        let first = destinations.find(|it| matches!(it, Destination::Exercise(_))).cloned();
        home.select(&first.unwrap_or_default());
        home.notice = Some("This lesson has no exercise. Choose one from the list.".to_owned());
    }
    Destination::Contents
}

/// Runs a built-in scenario, even if the current directory has a file with the same name.
fn builtin_model(name: &str, step: Option<Step>) -> Result<Model, Problem> {
    let scenario = Scenario::embedded(name)
        .ok_or_else(|| Problem::new(format!("there is no built-in scenario named `{name}`")))??;
    let seed = scenario.seed;
    let recording = launch::recording(source::record_scenario(scenario, seed));
    let mut model = Model::new(Arc::new(recording.with_run(RunReference::new(name))));
    tribunal_screen::internal::show(&mut model, None);
    model.has_home = true;
    model.move_to_initial_step();
    step.into_iter().for_each(|step| model.move_to(step));
    Ok(model)
}

fn diagram(destination: &Destination, grid: (i32, i32)) -> Option<FlowFrame> {
    if *destination != Destination::Playground {
        return scenario_diagram(destination, grid);
    }
    let mut playground = Playground::minimal();
    (0..3).for_each(|_| playground.update(Message::Forward));
    Some(playground.diagram(grid).0)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn after(name: &str, exit: Exit) -> (Destination, Option<String>) {
        let (mut home, course) =
            (Home::new("", tribunal_site::plain::plain_within), CourseProgress::default());
        home.menu = entries::menu(&Progress::default(), &course);
        (after_lesson(&mut home, source::find(name).ok().as_ref(), exit, &course), home.notice)
    }

    #[test]
    #[ignore = "slow"]
    fn lesson_leads_to_its_successor_and_exercise() {
        assert_eq!(
            after("10-rebalance", Exit::NextLesson),
            (Destination::Run("10-join-storm".to_owned(), None), None)
        );
        assert_eq!(after("06-lost-ack", Exit::Exercise), (Destination::Contents, None));
        assert!(
            lessons::exercise("06-lost-ack", &CourseProgress::default())
                .is_some_and(|id| id.starts_with("06-"))
        );
        let last = lessons::LESSONS.last().expect("there are lessons").name;
        for (name, exit) in
            [(last, Exit::NextLesson), ("14-lag", Exit::Exercise), ("r1", Exit::Exercise)]
        {
            assert!(matches!(after(name, exit), (Destination::Contents, Some(_))), "{name}");
        }
    }

    #[test]
    fn lessons_are_in_teaching_order() {
        assert_eq!(lessons::LESSONS.len(), tribunal_core::scenario::LESSONS.len());
        let names: Vec<_> =
            lessons::LESSONS.iter().filter(|it| it.chapter == 11).map(|it| it.name).collect();
        assert_eq!(names, ["11-retention", "11-retention-skew", "11-clock-skew", "11-clock-jump"]);
        for (lesson, following) in lessons::LESSONS.iter().zip(lessons::LESSONS.iter().skip(1)) {
            assert_eq!(
                lesson.next,
                Some(following.name),
                "{} leaves the book's order",
                lesson.name
            );
        }
    }
}
