//! Formats the output of `tribunal learn` as plain text for an 80-column terminal.

use std::path::Path;

use tribunal_console::files::quoted;
use tribunal_console::text::wrapped;

use super::answer_files::scenario_copy;
use super::exercise::Exercise;
use super::grade::{GoalFailure, Report};
use super::progress::CourseProgress;
use super::words::Words;

/// The width of the printed text, in columns.
const WIDTH: usize = 78;
/// The separator that continues a shell command on the next line.
const NEXT_LINE: &str = " \\\n    ";

/// Wraps text to the output width. Each input line is a paragraph, and a line that starts with a
/// space is not wrapped.
#[must_use]
pub fn paragraphs(text: &str, first: &str, next: &str) -> String {
    let mut wrapped_text = String::new();
    let mut indent = first;
    for paragraph in text.trim().lines() {
        let width = i32::try_from(WIDTH.saturating_sub(next.chars().count())).unwrap_or(i32::MAX);
        let lines = if paragraph.starts_with(' ') || paragraph.is_empty() {
            vec![paragraph.to_owned()]
        } else {
            wrapped(paragraph, width)
        };
        for line in lines {
            wrapped_text += format!("{indent}{line}").trim_end();
            wrapped_text.push('\n');
            indent = next;
        }
    }
    wrapped_text
}

/// Returns the initial contents of the student's file: the task as a comment, followed by the
/// starter code.
#[must_use]
pub fn starter(exercise: &Exercise) -> String {
    if let Some(stage) = &exercise.shop {
        return stage.initial_file();
    }
    let (id, title) = (exercise.id, &exercise.title);
    let comment_prefix = if exercise.rust.is_some() { "//!" } else { "#" };
    let task =
        paragraphs(&exercise.task, &format!("{comment_prefix} "), &format!("{comment_prefix} "));
    let check =
        format!("{comment_prefix} Edit the lines below, save, and run: tribunal learn check {id}");
    format!(
        "{comment_prefix} {id}: {title}\n{comment_prefix}\n{task}{comment_prefix}\n{check}\n\n{}\n",
        exercise.starter.trim()
    )
}

/// Formats the list of exercises with the student's progress. `next` is the current exercise, and
/// `shop` is a one-sentence summary of the student's shop.
#[must_use]
pub fn list(
    exercises: &[Exercise],
    progress: &CourseProgress,
    next: Option<&Exercise>,
    shop: Option<&str>,
) -> String {
    let passed = exercises.iter().filter(|exercise| progress.is_passed(exercise.id)).count();
    let mut text = format!("Exercises: {passed} of {} passed\n\n", exercises.len());
    let (mut section, mut chapter) = ("", None);
    for exercise in Exercise::in_reading_order(exercises) {
        let heading = exercise.section();
        if heading != section {
            text = format!(
                "{}\n\n{}:\n\n",
                text.trim_end(),
                if heading.is_empty() { "Other exercises" } else { heading }
            );
            if let Some(shop) = shop.filter(|_| exercise.shop.is_some()) {
                text += &format!("{}\n", paragraphs(shop, "  ", "  "));
            }
            (section, chapter) = (heading, None);
        }
        if exercise.chapter_heading() != chapter {
            chapter = exercise.chapter_heading();
            text += &format!(" {}\n", chapter.unwrap_or("Without a chapter"));
        }
        let state = match progress.is_passed(exercise.id) {
            true => "passed",
            false if progress.has_regressed(exercise.id) => "failed",
            false if next.is_some_and(|next| next.id == exercise.id) => "next",
            false => "",
        };
        text += &format!(
            "  {state:<7} {:<18} {:>3} min  {}\n",
            exercise.id, exercise.minutes, exercise.title
        );
    }
    text += match next {
        Some(next) if next.rust.is_some() => {
            "\nRun `tribunal learn next` to continue. You need `rustc` and an editor.\n"
        }
        Some(next) if next.is_lab() => "\nRun `tribunal learn next` to continue.\n",
        Some(_) => "\nRun `tribunal learn next` to continue. You need only an editor, not Rust.\n",
        None => "\nYou have passed all exercises.\n",
    };
    text
}

/// Formats an exercise's task and the related commands. `file` is the path of the student's answer
/// file.
#[must_use]
pub fn task(exercise: &Exercise, file: &str) -> String {
    let Exercise { id, title, minutes, task, .. } = exercise;
    let chapter =
        exercise.chapter_heading().map(|it| format!("Chapter \"{it}\", ")).unwrap_or_default();
    let mut text =
        format!("{id}: {title}\n{chapter}about {minutes} minutes\n\n{}", paragraphs(task, "", ""));
    text += &incident(exercise);
    text += &match exercise.lab {
        Some(_) => format!("\nYour program is in the directory {file}.\n\n"),
        None => format!("\nOpen {file} in an editor and write your answer there.\n\n"),
    };
    let commands = [
        exercise.page().map(|page| (format!("book {}", quoted(page)), "opens the related chapter")),
        watch_command(exercise, file),
        Some((format!("learn check {id}"), "grades your answer")),
        Some((format!("learn watch {id}"), "grades each change at once")),
        (exercise.hint_count() > 0).then(|| (format!("learn hint {id}"), "prints the next hint")),
    ];
    for (command, description) in commands.into_iter().flatten() {
        text += &match command.len() {
            ..=30 => format!("  tribunal {command:<30} {description}\n"),
            _ => format!("  tribunal {command}\n{:42}{description}\n", ""),
        };
    }
    if exercise.rust.is_some() {
        text += &format!("  {:<39} shows the types that you can use\n", "cargo doc --open");
    }
    text
}

/// Returns the command that shows an exercise's scenario, with its description.
fn watch_command(exercise: &Exercise, file: &str) -> Option<(String, &'static str)> {
    if exercise.shop.is_some() {
        return Some((format!("watch {}", quoted(file)), "shows a run of your shop"));
    }
    // The scenario of an on-call exercise would reveal the cause.
    if exercise.is_lab() || exercise.on_call.is_some() {
        return None;
    }
    let scenario = match scenario_copy(Path::new(file), exercise) {
        Some((path, _)) => path.display().to_string(),
        None => exercise.pack.path_on_disk(&exercise.story).unwrap_or(exercise.story.clone()),
    };
    let mut command = format!("watch {}", quoted(&scenario));
    let settings = exercise
        .set
        .iter()
        .map(|(key, value)| format!("{NEXT_LINE}--set {}", quoted(&format!("{key}={value}"))));
    command.extend(settings.chain(
        exercise.faults.iter().map(|fault| format!("{NEXT_LINE}--fault {}", quoted(fault))),
    ));
    Some((command, "shows the scenario"))
}

/// Formats the symptoms and the possible causes of an on-call exercise.
fn incident(exercise: &Exercise) -> String {
    let Some(task) = &exercise.on_call else { return String::new() };
    let symptoms =
        task.incident(exercise).map_or_else(|error| error.to_string(), |it| it.lines().join("\n"));
    let legend = "Each column is the interval that ends at its time. Times are in milliseconds, \
                  meters count the events in the interval, and a dash means that no value was \
                  reported.";
    let causes: String = task
        .causes()
        .map(|(name, text)| paragraphs(&text, &format!("  {name:<21} "), &" ".repeat(24)))
        .collect();
    format!("\n{}\n{symptoms}\n\nThe possible causes are:\n\n{causes}", paragraphs(legend, "", ""))
}

/// Formats the message that is shown when the student passes an exercise. `next` is the next
/// exercise that the student has not passed.
#[must_use]
pub fn passed_message(next: Option<&Exercise>) -> String {
    match next {
        Some(next) => {
            format!("\nNext: {} ({}). Start it with: tribunal learn next", next.id, next.title)
        }
        None => "\nYou have passed all exercises.".to_owned(),
    }
}

/// Formats the result of grading an answer.
#[must_use]
pub fn report(exercise: &Exercise, report: &Report) -> String {
    let mut text = format!("{}: {}\n\n", exercise.id, exercise.title);
    for goal in &report.goals {
        let status_label = match goal.miss {
            None => "  passed   ",
            Some(_) if goal.is_skipped() => "  not run  ",
            Some(_) => "  FAILED   ",
        };
        text += &paragraphs(&goal.text, status_label, "           ");
    }
    text.push('\n');
    if report.is_passed() {
        if report.is_of_earlier {
            let version_note = "Passed an earlier version of this exercise, so your answer still \
                                counts. The exercise has changed since then. To try the new \
                                version, run:";
            return text
                + &paragraphs(version_note, "", "")
                + &format!("  tribunal learn reset {}\n", exercise.id);
        }
        text += "Passed.\n\n";
        text += &paragraphs(&exercise.note, "", "");
        text += &report
            .run()
            .map_or_else(String::new, |run| format!("\nTo watch the run:\n  {}\n", run.command()));
        return text;
    }
    // Show only the first failure, so that the student can focus on it. For a Rust function, also
    // show the second failure, which demonstrates how the wrong result affects a cluster.
    let is_function = exercise.rust.as_ref().is_some_and(|task| task.source.is_some());
    let max = if is_function { 2 } else { 1 };
    let mut failures: Vec<_> = report.failures().take(max).collect();
    failures.dedup_by_key(|(_, failure)| *failure);
    let words = Words::new(exercise).unwrap_or_default();
    for (goal, failure) in failures {
        text += &paragraphs(&format!("Failed goal: {}", goal.text), "", "  ");
        for (label, detail) in failure_rows(&words.reword(failure)) {
            text += &paragraphs(&detail, &format!("  {label:<9}"), "           ");
        }
        if let Some(run) = &failure.run {
            // Keep the command on one line so that it can be copied.
            text += &format!("  see      {}\n", run.command());
        }
        text.push('\n');
    }
    let hint = if exercise.hint_count() > 0 {
        format!(" For a hint, run: tribunal learn hint {}", exercise.id)
    } else {
        String::new()
    };
    text + &format!("Not passed yet.{hint}\n")
}

/// Returns the labeled rows that explain a failure: at most ten lines about the failing run,
/// followed by the hint.
#[must_use]
pub fn failure_rows(failure: &GoalFailure) -> Vec<(&'static str, String)> {
    let mut rows = super::feedback::rows(failure);
    rows.extend((!failure.why.is_empty()).then(|| ("hint", failure.why.clone())));
    rows
}

/// Formats the hints that the student has seen so far.
#[must_use]
pub fn hints(exercise: &Exercise, seen: usize) -> String {
    let total = exercise.hint_count();
    let hints = exercise.hints.iter().take(seen).enumerate();
    let mut text: String =
        hints.map(|(index, hint)| paragraphs(hint, &format!("{}. ", index + 1), "   ")).collect();
    text += &match total - seen.min(total) {
        0 if exercise.is_lab() || exercise.solution.is_empty() => "\nNo more hints.\n".to_owned(),
        0 => format!(
            "\nNo more hints. To see a solution, run: tribunal learn solution {}\n",
            exercise.id
        ),
        1 => "\nThere is one more hint.\n".to_owned(),
        left => format!("\nThere are {left} more hints.\n"),
    };
    text
}
