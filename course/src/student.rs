//! The student's commands for starting, checking and resetting exercises.

pub(crate) mod salt;

use std::io::{IsTerminal as _, Write as _};
use std::path::{Path, PathBuf};

use serde_json::json;
use tribunal_console::output;
use tribunal_console::problem::{ExitVerdict, Problem};
use tribunal_core::record::digest;

use crate::learn::answer_files::{self, UnreadableFile};
use crate::learn::grade::{FIRST_SEED, GoalResult, first_seed};
use crate::learn::pack::PackError;
use crate::learn::progress::{self, CourseProgress};
use crate::learn::submission::{SUFFIX, Submission};
use crate::learn::{Exercise, Pack, Report, RunSpec, StudentAnswer, grade, rust, shop, text};

use crate::grading::names::is_same_student;
use crate::{grading, lab};

/// The maximum number of seeds to try when searching for a solution.
const SEEDS_MAX: u64 = 500;
/// The argument of `--pack` that selects the built-in course.
const BUILT_IN: &str = "built-in";

pub struct StudentCourse {
    directory: PathBuf,
    pack: Pack,
    /// The language of a lab's starter, if the student has chosen one.
    language: Option<String>,
    pub exercises: Vec<Exercise>,
    pub progress: CourseProgress,
    /// The error from reading the progress file, if any. An unreadable progress file is never
    /// overwritten.
    read_error: Option<UnreadableFile>,
}

impl From<UnreadableFile> for Problem {
    fn from(error: UnreadableFile) -> Self {
        Self::new(output::shown(&error.to_string()))
    }
}

impl From<PackError> for Problem {
    fn from(error: PackError) -> Self {
        Self::new(output::shown(&error.to_string()))
    }
}

/// Reads the pack that the argument of `--pack` names.
pub fn read_pack(name: &Path) -> Result<Pack, PackError> {
    if name == Path::new(BUILT_IN) { Ok(Pack::built_in()) } else { Pack::read(name) }
}

/// Returns the message of an error, without its help.
#[doc(hidden)]
#[must_use]
pub fn message(problem: &Problem) -> String {
    match problem {
        Problem::Scenario { message, .. } | Problem::Other { message, .. } => message.clone(),
        Problem::Several(problems) => problems.first().map(message).unwrap_or_default(),
        Problem::ClosedPipe => "standard output was closed".to_owned(),
    }
}

impl StudentCourse {
    /// Opens a directory with the built-in course.
    pub fn open(directory: &Path) -> Self {
        // Print paths as the student would type them: `06-durable.toml`, not `./06-durable.toml`.
        let directory =
            if directory == Path::new(".") { PathBuf::new() } else { directory.to_owned() };
        let (progress, read_error) = match CourseProgress::read(&directory) {
            Ok(progress) => (progress, None),
            Err(error) => {
                output::note(&format!(
                    "{error}; progress will not be saved until you move or delete that file"
                ));
                (CourseProgress::default(), Some(error))
            }
        };
        let pack = Pack::built_in();
        let exercises = pack.exercises(progress.salt()).expect("a test loads the built-in course");
        Self { directory, pack, language: None, exercises, progress, read_error }
    }

    /// Selects and saves the pack `name`. Without a name, selects the pack that was saved last.
    pub fn select_pack(&mut self, name: Option<&Path>) -> Result<(), Problem> {
        let Some(path) = name.or(self.progress.pack().map(Path::new)).map(Path::to_owned) else {
            return Ok(());
        };
        self.pack = read_pack(&path).map_err(|error| {
            let help = format!(
                "pass the pack's directory to --pack, or return to the built-in course with \
                 --pack {BUILT_IN}"
            );
            Problem::with_help(output::shown(&error.to_string()), help)
        })?;
        self.exercises = self.pack.exercises(self.progress.salt())?;
        if name.is_none() {
            return Ok(());
        }
        let path =
            if self.pack.is_same(&Pack::built_in()) { path } else { std::path::absolute(path)? };
        self.progress.set_pack(&output::escape_line(&path.display().to_string()));
        self.save()
    }

    /// Selects the language in which a lab's project is created.
    pub fn select_language(&mut self, language: &str) {
        self.language = Some(language.to_owned());
    }

    /// Returns the default exercise for commands that do not name one. The default is the exercise
    /// that the student selected. If that exercise is complete, the default is the next incomplete
    /// exercise. After the last exercise, the search continues from the first.
    pub fn next_exercise(&self) -> Option<&Exercise> {
        let ordered = Exercise::in_reading_order(&self.exercises);
        let chosen = ordered
            .iter()
            .position(|exercise| self.progress.chosen() == Some(exercise.id))
            .unwrap_or(0);
        let from_chosen = ordered.into_iter().cycle().skip(chosen).take(self.exercises.len());
        from_chosen.into_iter().find(|exercise| !self.progress.is_passed(exercise.id))
    }

    pub fn exercise(&self, name: Option<&str>) -> Result<Exercise, Problem> {
        let found = match name {
            Some(name) if name == "shop" || name == shop::FILE => {
                let mut stages = self.exercises.iter().filter(|exercise| exercise.shop.is_some());
                let last = stages.clone().next_back();
                let next = stages.find(|stage| !self.progress.is_passed(stage.id));
                next.or(last).ok_or_else(|| Problem::new("this pack has no shop exercises"))?
            }
            Some(name)
                if self
                    .exercises
                    .iter()
                    .any(|exercise| exercise.is_lab() && exercise.file() == name) =>
            {
                let mut stages = self.exercises.iter().filter(|exercise| exercise.file() == name);
                let last = stages.clone().next_back();
                stages
                    .find(|stage| !self.progress.is_passed(stage.id))
                    .or(last)
                    .expect("the lab has a stage")
            }
            Some(name) => {
                let missing = |help| {
                    Problem::with_help(format!("unknown exercise `{}`", output::shown(name)), help)
                };
                let first = Exercise::find(&self.exercises, name).map_err(missing)?;
                // A chapter's number keeps its meaning for a student who has begun another of its exercises.
                let is_number = name.parse::<u8>().is_ok();
                let mut begun = self.exercises.iter().filter(|it| {
                    is_number
                        && it.chapter == first.chapter
                        && it.shop.is_none()
                        && !it.is_lab()
                        && self.directory.join(it.file()).exists()
                });
                begun.next().unwrap_or(first)
            }
            None => self.next_exercise().ok_or_else(|| {
                Problem::with_help(
                    "you have passed all exercises",
                    "specify an exercise by name; run `tribunal learn` to list them",
                )
            })?,
        };
        Ok(found.clone())
    }

    /// Prints the task and creates the answer file.
    pub fn begin(&mut self, exercise: &Exercise, is_chosen: bool) -> Result<ExitVerdict, Problem> {
        let file = self.start(exercise)?;
        if is_chosen && self.progress.chosen() != Some(exercise.id) {
            self.progress.choose(exercise.id);
            self.save()?;
        }
        self.print_task(exercise, &file).map(|()| ExitVerdict::Met)
    }

    pub fn print_task(&self, exercise: &Exercise, file: &Path) -> Result<(), Problem> {
        output::line(&text::task(exercise, &file.display().to_string()))?;
        if !self.directory.as_os_str().is_empty() {
            output::note(
                "unless you change to that directory, repeat --dir in each `learn` command",
            );
        }
        if let Some(shop) = self.shop().filter(|_| exercise.shop.is_some()) {
            let mut earlier = self
                .exercises
                .iter()
                .take_while(|other| other.id != exercise.id)
                .filter(|other| other.shop.is_some());
            let skipped = " For this exercise, the grader corrects the flaws of the shop \
                           exercises that you have skipped.";
            let note =
                if earlier.all(|other| self.progress.is_passed(other.id)) { "" } else { skipped };
            return output::line(&format!(
                "\n{}",
                text::paragraphs(&format!("{shop}\n{}", note.trim()), "", "").trim_end()
            ));
        }
        match self.progress.salt() {
            Some(salt) if exercise.may.seed => {
                let first = first_seed(Some(salt));
                output::line(&format!(
                    "\nYour seeds start at {first}. For example, try the range {first}..{}.",
                    first + 30
                ))
            }
            Some(_) => Ok(()),
            None => {
                salt::name_request(exercise).iter().for_each(|request| output::note(request));
                Ok(())
            }
        }
    }

    /// Sets and saves the salt, which gives the student personal numbers and seeds. The passes that
    /// were earned without a salt still count.
    pub fn set_salt(&mut self, salt: &str) -> Result<(), Problem> {
        if self.progress.salt() == Some(salt) {
            return Ok(());
        }
        let exercises = self.pack.exercises(Some(salt))?;
        salt::change_salt(
            &self.directory,
            &mut self.progress,
            salt,
            (&self.exercises, &exercises),
        )?;
        self.exercises = exercises;
        self.save()?;
        if self.exercises.iter().any(|exercise| self.progress.is_unsalted(exercise.id)) {
            output::note("the exercises that you passed without a name still count");
        }
        self.regrade_for_salt()
    }

    /// Regrades the answers that were graded with another salt, and reports each result.
    fn regrade_for_salt(&mut self) -> Result<(), Problem> {
        for exercise in self.exercises.clone() {
            let id = exercise.id;
            if !self.progress.has_other_salt(id) {
                continue;
            }
            let is_gradable =
                !exercise.is_lab() && (exercise.rust.is_none() || rust::is_available());
            let (file, seed) =
                (self.directory.join(exercise.file()), first_seed(self.progress.salt()));
            let answers = self.answer(&exercise).into_iter().chain(self.progress.any_best(id));
            let answers = Vec::from_iter(answers.filter(|_| is_gradable));
            let passes = |text: &&String| {
                grade_file(&exercise, &file, text, seed).is_ok_and(|it| it.is_passed())
            };
            let result = match answers.iter().find(passes) {
                _ if answers.is_empty() => {
                    format!("needs another check: tribunal learn check {id}")
                }
                Some(text) => {
                    record_pass(&mut self.progress, &exercise, text);
                    self.save()?;
                    "passes".to_owned()
                }
                None => {
                    self.mark_failed(&exercise)?;
                    format!("does not pass; to see the new task, run: tribunal learn next {id}")
                }
            };
            output::note(&format!("with the new salt, {id} {result}"));
        }
        Ok(())
    }

    /// Writes all of the student's answers to a single submission file (a receipt).
    pub fn write_submission(&self, name: Option<&str>) -> Result<ExitVerdict, Problem> {
        let name = grading::checked_name(name.or(self.progress.salt()).unwrap_or("answers"))?;
        for exercise in self
            .exercises
            .iter()
            .filter(|exercise| exercise.is_lab() && self.directory.join(exercise.file()).exists())
        {
            answer_files::read_answer(&self.directory, exercise)?;
        }
        let submission =
            Submission::from_directory(&self.directory, &self.exercises, &self.progress)
                .for_pack(&self.pack);
        let file = self.directory.join(format!("{name}{SUFFIX}"));
        grading::write(&file, &submission)?;
        if let Some(salt) = self.progress.salt().filter(|salt| !is_same_student(name, salt)) {
            output::note(&format!(
                "`{name}` does not match your name `{salt}`, which can cost points; to use that \
                 name, run: tribunal learn receipt"
            ));
        }
        let answers = tribunal_core::event::counted(submission.answer_keys().count(), "answer");
        output::print(&format!(
            "Wrote {} with {answers}. Your teacher can grade it with: tribunal learn grade \
             DIRECTORY",
            file.display()
        ))
    }

    /// Creates the answer file if it does not exist, and returns its path.
    pub fn start(&self, exercise: &Exercise) -> Result<PathBuf, Problem> {
        let file = self.directory.join(exercise.file());
        let written = match (&self.language, exercise.is_lab()) {
            (Some(language), true) => {
                answer_files::write_project(&self.directory, exercise, Some(language))
            }
            (Some(_), false) => {
                return Err(Problem::new(format!(
                    "--language applies only to labs, but {} is not a lab",
                    exercise.id
                )));
            }
            (None, _) => answer_files::write_starter(&self.directory, exercise),
        };
        if !written.map_err(|error| cannot_write(&file, &error))? && self.language.is_some() {
            output::note(&format!(
                "{} already exists; to change its language, pass --language to `learn reset`",
                file.display()
            ));
        }
        Ok(file)
    }

    /// Reads the student's current answer to an exercise.
    #[doc(hidden)]
    pub fn answer(&self, exercise: &Exercise) -> Result<String, UnreadableFile> {
        answer_files::read_answer(&self.directory, exercise)
    }

    pub fn check(&mut self, exercise: &Exercise, is_json: bool) -> Result<ExitVerdict, Problem> {
        let file = self.start(exercise)?;
        let report = self.grade_file(exercise, &file, &self.answer(exercise)?)?;
        if !is_json {
            return self.finish(exercise, &report);
        }
        output::line(&as_json(exercise, &report).to_string())?;
        if !report.is_passed() {
            return self.mark_failed(exercise).map(|()| ExitVerdict::NotMet);
        }
        self.mark_passed(exercise).map(|()| ExitVerdict::Met)
    }

    /// Returns a one-sentence summary of how the student's shop project performs, or `None` if
    /// `shop.toml` does not exist yet.
    pub fn shop(&self) -> Option<String> {
        let file = self.directory.join(shop::FILE);
        let text = match answer_files::read(&file) {
            Ok(text) => text,
            Err(UnreadableFile::Missing(_)) => return None,
            Err(error) => return Some(output::shown(&error.to_string()).into_owned()),
        };
        let file = file.display().to_string();
        Some(match shop::run_summary(&self.exercises, &file, &text) {
            Ok(orders) => format!("With two crashes, your shop has {}.", orders.summary()),
            Err(scenario_error) => output::shown(&format!(
                "Your shop file has an error: {file}:{}: {}",
                scenario_error.line, scenario_error.message
            ))
            .into_owned(),
        })
    }

    /// Grades the contents of the student's file. If a failing run cannot be reproduced with a
    /// command, its trace is saved next to the file.
    pub fn grade_file(
        &self,
        exercise: &Exercise,
        file: &Path,
        text: &str,
    ) -> Result<Report, Problem> {
        let report = grade_file(exercise, file, text, first_seed(self.progress.salt()));
        if !report.as_ref().is_ok_and(Report::is_passed)
            && let Some(earlier) = self.passed_earlier(exercise, file, text)
        {
            return Ok(earlier);
        }
        let mut report = report?;
        report
            .save_traces(&self.directory)
            .map_err(|error| Problem::new(output::shown(&error.to_string())))?;
        Ok(report)
    }

    /// Returns a passing report if the answer passed an earlier release's version of this exercise.
    fn passed_earlier(&self, exercise: &Exercise, file: &Path, text: &str) -> Option<Report> {
        // An earlier pass counts only if the answer file is unchanged, because an edited file is
        // graded against the current version of the exercise. Progress files from the first
        // releases contain no hash of the answer.
        let saved_hash = self.progress.answer(exercise.id);
        let is_same = saved_hash.map_or_else(
            || self.progress.is_passed(exercise.id),
            |saved_hash| saved_hash == hash_text(text),
        );
        let earlier = if is_same { exercise.earlier_versions() } else { Vec::new() };
        earlier.iter().find_map(|(_, earlier)| {
            let report = grade_file(earlier, file, text, first_seed(self.progress.salt())).ok()?;
            report.is_passed().then_some(Report { is_of_earlier: true, ..report })
        })
    }

    /// Prints the report and records the result in the student's progress.
    pub fn finish(&mut self, exercise: &Exercise, report: &Report) -> Result<ExitVerdict, Problem> {
        output::line(&text::report(exercise, report))?;
        if !report.is_passed() {
            if self.progress.best(exercise.id).is_some() {
                output::line(if self.progress.is_unsalted(exercise.id) {
                    "You passed this exercise before you gave your name, and it still counts."
                } else {
                    "Your earlier answer has passed, and it still counts."
                })?;
            }
            return self.mark_failed(exercise).map(|()| ExitVerdict::NotMet);
        }
        self.mark_passed(exercise)?;
        output::line(&text::passed_message(self.next_exercise()))?;
        Ok(ExitVerdict::Met)
    }

    /// Records the result of an answer without printing it.
    #[doc(hidden)]
    pub fn record(&mut self, exercise: &Exercise, report: &Report) -> Result<(), Problem> {
        if report.is_passed() { self.mark_passed(exercise) } else { self.mark_failed(exercise) }
    }

    /// Marks an exercise as passed.
    fn mark_passed(&mut self, exercise: &Exercise) -> Result<(), Problem> {
        match self.answer(exercise) {
            Ok(text) => record_pass(&mut self.progress, exercise, &text),
            Err(_) => _ = self.progress.pass(exercise.id, &today()),
        }
        self.save()
    }

    /// Returns the hash of the student's answer file.
    fn answer_hash(&self, exercise: &Exercise) -> Option<String> {
        self.answer(exercise).ok().map(|text| hash_text(&text))
    }

    /// Regrades the answers that have changed since they passed. A lab's program runs only when the
    /// student asks for it.
    pub fn regrade_changed(&mut self) -> Result<(), Problem> {
        self.regrade_for_salt()?;
        let mut is_reported = false;
        for exercise in self.exercises.clone().into_iter().filter(|exercise| !exercise.is_lab()) {
            let is_passed = self.progress.is_passed(exercise.id);
            if self.progress.best(exercise.id).is_some() {
                continue;
            }
            // An earlier release stored only the hash of an answer that passed.
            if is_passed
                && self
                    .answer_hash(&exercise)
                    .as_deref()
                    .is_some_and(|it| self.progress.answer(exercise.id) == Some(it))
            {
                self.mark_passed(&exercise)?;
                continue;
            }
            // All exercises of the shop project share `shop.toml`. A single error in that file
            // fails every one of these exercises, so they must all be regraded once the error is
            // fixed.
            let is_shared = exercise.shop.is_some() && self.progress.has_regressed(exercise.id);
            let saved_hash = self.progress.answer(exercise.id).filter(|_| is_passed || is_shared);
            if saved_hash.is_none()
                || self
                    .answer_hash(&exercise)
                    .as_deref()
                    .is_none_or(|hash| is_passed && saved_hash == Some(hash))
            {
                continue;
            }
            let file = self.directory.join(exercise.file());
            // Print a notice first, because regrading every exercise that depends on `shop.toml`
            // takes many simulation runs.
            if exercise.shop.is_some() && !std::mem::replace(&mut is_reported, true) {
                output::note(&format!(
                    "{} has changed; regrading the shop exercises",
                    file.display()
                ));
            }
            // If an answer can no longer be parsed, it fails. A Rust answer keeps its previous
            // result if no compiler is available.
            let is_gradable = exercise.rust.is_none() || rust::is_available();
            let report = grade_file(
                &exercise,
                &file,
                &answer_files::read(&file)?,
                first_seed(self.progress.salt()),
            );
            match report {
                Ok(report) if report.is_passed() => self.mark_passed(&exercise)?,
                _ if is_gradable => self.mark_failed(&exercise)?,
                _ => {}
            }
        }
        Ok(())
    }

    /// Records that an answer failed. The student's saved progress changes only if the exercise was
    /// previously marked as passed.
    fn mark_failed(&mut self, exercise: &Exercise) -> Result<(), Problem> {
        if self.progress.mark_failed(exercise.id, &today()) { self.save() } else { Ok(()) }
    }

    pub fn hint(&mut self, exercise: &Exercise) -> Result<ExitVerdict, Problem> {
        let seen = exercise.hint_count().min(self.progress.hints(exercise.id) + 1);
        if seen > self.progress.hints(exercise.id) {
            self.progress.set_hints(exercise.id, seen);
            self.save()?;
        }
        output::print(&text::hints(exercise, seen))
    }

    pub fn solution(&self, exercise: &Exercise) -> Result<ExitVerdict, Problem> {
        if exercise.is_lab() || exercise.solution.trim().is_empty() {
            return output::line(&format!("{} has no published solution.", exercise.id))
                .map(|()| ExitVerdict::NotMet);
        }
        let left = exercise.hint_count().saturating_sub(self.progress.hints(exercise.id));
        if left > 0 && !self.progress.is_passed(exercise.id) {
            let hints = tribunal_core::event::counted(left, "more hint");
            output::line(&format!(
                "Try the hints first ({hints} available): tribunal learn hint {}",
                exercise.id
            ))?;
            return Ok(ExitVerdict::NotMet);
        }
        let comment_prefix = if exercise.rust.is_some() { "//" } else { "#" };
        output::line(&format!(
            "{comment_prefix} One solution to {}. Any answer that meets the goals is equally \
             valid.",
            exercise.id
        ))?;
        if let Some(stage) = &exercise.shop {
            return output::print(&stage.solution());
        }
        let first = first_seed(self.progress.salt());
        if !exercise.may.seed || first == FIRST_SEED {
            return output::print(&exercise.solution);
        }
        // The seed in the reference solution is outside this student's range, so search for another
        // seed.
        let passes = |seed: &u64| {
            let answer = StudentAnswer { seed: Some(*seed), ..StudentAnswer::default() };
            grade(exercise, &answer, first).is_ok_and(|report| report.is_passed())
        };
        match (first..first + SEEDS_MAX).find(passes) {
            Some(seed) => output::print(&format!("seed = {seed}")),
            None => output::print(&format!(
                "# None of your first {SEEDS_MAX} seeds solves this exercise."
            )),
        }
    }

    pub fn reset(
        &mut self,
        exercise: &Exercise,
        skip_confirmation: bool,
    ) -> Result<ExitVerdict, Problem> {
        let file = self.directory.join(exercise.file());
        if let Some(lab) = &exercise.lab {
            lab.starter(exercise, self.language.as_deref()).map_err(Problem::new)?;
        }
        if !skip_confirmation && !confirm_reset(exercise)? {
            output::line("Nothing was changed.")?;
            return Ok(ExitVerdict::NotMet);
        }
        let backup = answer_files::back_up(&self.directory, exercise)
            .map_err(|error| cannot_write(&file, &error))?;
        self.start(exercise)?;
        self.progress.reset(exercise.id);
        self.save()?;
        if let Some(backup) = backup {
            output::line(&format!("Your previous answer was moved to {}.", backup.display()))?;
        }
        output::print(&format!("Reset {}.", file.display()))
    }

    fn save(&mut self) -> Result<(), Problem> {
        match &self.read_error {
            Some(_) => Ok(()),
            None => self
                .progress
                .save(&self.directory)
                .map_err(|error| cannot_write(&self.directory.join(progress::FILE), &error)),
        }
    }
}

/// Stores a passing answer. A lab's project is too large for that, so only its latest grade counts.
pub(crate) fn record_pass(progress: &mut CourseProgress, exercise: &Exercise, text: &str) {
    progress.pass(exercise.id, &today());
    progress.set_answer(exercise.id, &hash_text(text));
    if !exercise.is_lab() {
        progress.set_best(exercise.id, text);
    }
}

/// Returns a hash of an answer's text.
fn hash_text(text: &str) -> String {
    format!("{:016x}", digest(None, Some(text.as_bytes())).0)
}

/// Returns today's date, such as `2026-01-31`.
#[allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "the progress file records the real date"
)]
fn today() -> String {
    // The date is the part before the `T` in `2026-01-31T12:00:00Z`.
    let now = humantime::format_rfc3339_seconds(std::time::SystemTime::now()).to_string();
    now.split('T').next().unwrap_or_default().to_owned()
}

fn cannot_write(file: &Path, error: &std::io::Error) -> Problem {
    Problem::new(output::shown(&format!("cannot write {}: {error}", file.display())))
}

/// Asks the student to confirm that the exercise should be reset.
fn confirm_reset(exercise: &Exercise) -> Result<bool, Problem> {
    if !std::io::stdin().is_terminal() {
        let help = format!("tribunal learn reset {} --yes", exercise.id);
        return Err(Problem::with_help(
            "cannot ask for confirmation without a terminal; nothing was changed",
            help,
        ));
    }
    let mut out = std::io::stdout().lock();
    write!(out, "Reset {}? Your current answer will be kept as a backup. [y/N] ", exercise.id)?;
    out.flush()?;
    let mut reply = String::new();
    std::io::stdin().read_line(&mut reply)?;
    Ok(matches!(reply.trim().to_lowercase().as_str(), "y" | "yes"))
}

/// Grades the contents of a student's file. In a lab, `file` is the directory of the project, which
/// is built and run.
pub fn grade_file(
    exercise: &Exercise,
    file: &Path,
    text: &str,
    first_seed: u64,
) -> Result<Report, Problem> {
    if exercise.is_lab() {
        return lab::grade_directory(exercise, file, first_seed);
    }
    if exercise.rust.is_some() && !rust::is_available() {
        let help = "install Rust from https://rustup.rs, or continue with the other exercises, \
                    which need only an editor";
        return Err(Problem::with_help(
            format!("{} is a Rust exercise, but the compiler `rustc` was not found", exercise.id),
            help,
        ));
    }
    let base_scenario = exercise.scenario()?;
    let answer = StudentAnswer::read(exercise, &base_scenario, &file.display().to_string(), text)?;
    Ok(grade(exercise, &answer, first_seed)?)
}

fn as_json(exercise: &Exercise, report: &Report) -> serde_json::Value {
    let goal = |goal: &GoalResult| match &goal.miss {
        None => json!({ "text": goal.text, "reached": true }),
        Some(failure) => json!({
            "text": goal.text,
            "reached": false,
            "found": failure.found,
            "rule": failure.rule.map(|rule| rule.name),
            "steps": failure.steps.iter().map(|step| step.step.0).collect::<Vec<_>>(),
            "why": format!("{}\n{}", failure.cause(), failure.why).trim(),
            "cause": failure.cause(),
            "hint": failure.why,
            "see": failure.run.as_ref().map(RunSpec::command),
        }),
    };
    json!({
        "exercise": exercise.id,
        "passed": report.is_passed(),
        "goals": report.goals.iter().map(goal).collect::<Vec<_>>()
    })
}
