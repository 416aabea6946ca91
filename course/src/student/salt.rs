//! Changes a student's salt without losing the work that was done before.

use std::io;
use std::path::Path;

use tribunal_console::files;

use super::hash_text;
use crate::learn::progress::CourseProgress;
use crate::learn::{Exercise, answer_files, text};

/// Sets the salt. `before` and `after` are the exercises for the previous salt and the new one.
pub(crate) fn change_salt(
    directory: &Path,
    progress: &mut CourseProgress,
    salt: &str,
    (before, after): (&[Exercise], &[Exercise]),
) -> io::Result<()> {
    for exercise in before.iter().filter(|exercise| !exercise.is_lab()) {
        let id = exercise.id;
        let Ok(answer) = answer_files::read_answer(directory, exercise) else { continue };
        // Earlier releases stored at most the hash of an answer that passed.
        if progress.is_passed(id)
            && progress.best(id).is_none()
            && progress.answer(id).is_none_or(|hash| hash == hash_text(&answer))
        {
            progress.set_best(id, &answer);
        }
        // The comments of a starter state the task, whose numbers depend on the salt.
        if exercise.shop.is_none()
            && answer == text::starter(exercise)
            && let Some(changed) = after.iter().find(|other| other.id == id)
        {
            files::update(&directory.join(exercise.file()), &text::starter(changed))?;
        }
    }
    progress.set_salt(salt);
    Ok(())
}

/// Returns the request for a name, if the task of an exercise depends on the salt.
#[must_use]
pub fn name_request(exercise: &Exercise) -> Option<String> {
    let is_personal = !exercise.numbers.is_empty()
        || exercise.may.seed
        || exercise.is_lab()
        || exercise.is_on_call()
        || exercise.rust.is_some();
    is_personal.then(|| {
        format!(
            "\nIf you take a class, give your name first, because it can change this task:\n  \
             tribunal learn next {} --salt \"YOUR NAME\"",
            exercise.id
        )
    })
}
