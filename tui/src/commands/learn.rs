//! `tribunal learn`: the course exercises, which are graded by running simulations.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use tribunal_console::output;
use tribunal_console::problem::{ExitVerdict, Problem};
use tribunal_course::learn::text;
use tribunal_course::student::StudentCourse;
use tribunal_course::{grading, watching};

/// Work through the course's graded exercises. Without a subcommand, list the exercises and your progress.
#[derive(Args, Debug)]
pub(crate) struct Learn {
    /// The directory that stores your answers and your progress.
    #[arg(long, global = true, value_name = "DIRECTORY", default_value = ".")]
    dir: PathBuf,
    /// A word, such as your name, that makes your seeds differ from those of other students. The word that you choose is saved with
    /// your progress.
    #[arg(long, global = true, value_name = "NAME")]
    salt: Option<String>,
    #[command(subcommand)]
    action: Option<LearnAction>,
}

#[derive(Subcommand, Debug)]
enum LearnAction {
    /// Print an exercise's task and create the file for your answer.
    Next(ExerciseArg),
    /// Grade an answer. The exit status is 0 if the answer passes, 1 if it fails, and 2 if the file cannot be read.
    Check {
        #[command(flatten)]
        which: ExerciseArg,
        /// Print one JSON object instead of text.
        #[arg(long)]
        json: bool,
    },
    /// Grade an answer each time you save it. Press Enter to open the failing run.
    Watch(ExerciseArg),
    /// Print the next of an exercise's three hints.
    Hint(ExerciseArg),
    /// Print a solution, after you have passed the exercise or seen all of its hints.
    Solution(ExerciseArg),
    /// Start an exercise over. Your current answer is kept as a backup.
    Reset {
        #[command(flatten)]
        which: ExerciseArg,
        /// Do not ask for confirmation.
        #[arg(long)]
        yes: bool,
    },
    /// Write all of your answers to one file that you can submit to a teacher.
    Receipt {
        /// Your name, which is also used as the file name. Defaults to the salt.
        name: Option<String>,
    },
    /// Grade all receipts in a directory.
    Grade {
        #[arg(value_name = "DIRECTORY")]
        folder: PathBuf,
        /// Print CSV, with one row per student and one column per exercise.
        #[arg(long)]
        csv: bool,
    },
}

#[derive(Args, Debug)]
struct ExerciseArg {
    /// The exercise, such as 06-durable, durable, 6 (the first exercise in chapter 6) or shop (the next shop exercise). Defaults to
    /// the next exercise.
    exercise: Option<String>,
}

impl Learn {
    pub(crate) fn execute(&self) -> Result<ExitVerdict, Problem> {
        let mut course = StudentCourse::open(&self.dir);
        if self.salt.is_some() && matches!(self.action, Some(LearnAction::Grade { .. })) {
            let help = "each student's salt is read from the receipt and included in the output";
            return Err(Problem::with_help("`grade` does not accept `--salt`", help));
        }
        if let Some(salt) = &self.salt {
            course.set_salt(grading::checked_name(salt)?)?;
        }
        match &self.action {
            None => {
                course.regrade_changed()?;
                let shop = course.shop();
                output::print(&text::list(&course.exercises, &course.progress, course.next_exercise(), shop.as_deref()))
            }
            Some(LearnAction::Next(arg)) => {
                if arg.exercise.is_none() && course.next_exercise().is_none() {
                    return output::print("You have passed all exercises.");
                }
                let exercise = course.exercise(arg.exercise.as_deref())?;
                course.begin(&exercise, arg.exercise.is_some())
            }
            Some(LearnAction::Check { which: arg, json }) => {
                let exercise = course.exercise(arg.exercise.as_deref())?;
                course.check(&exercise, *json)
            }
            Some(LearnAction::Watch(arg)) => {
                let exercise = course.exercise(arg.exercise.as_deref())?;
                watching::watch(&mut course, &exercise, |run| super::watch::Watch::for_run(run).execute().map(drop))
            }
            Some(LearnAction::Hint(arg)) => {
                let exercise = course.exercise(arg.exercise.as_deref())?;
                course.hint(&exercise)
            }
            Some(LearnAction::Solution(arg)) => {
                let exercise = course.exercise(arg.exercise.as_deref())?;
                course.solution(&exercise)
            }
            Some(LearnAction::Reset { which: arg, yes }) => {
                let exercise = course.exercise(arg.exercise.as_deref())?;
                course.reset(&exercise, *yes)
            }
            Some(LearnAction::Receipt { name }) => {
                course.regrade_changed()?;
                course.write_submission(name.as_deref())
            }
            Some(LearnAction::Grade { folder: directory, csv }) => grading::grade_all(directory, *csv),
        }
    }
}
