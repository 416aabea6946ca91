//! Prints a student's grades as text, CSV or JSON.

use serde_json::{Value, json};
use tribunal_console::output::{self, escape_line};
use tribunal_console::problem::Problem;
use tribunal_core::sorted::SortedSet;

use super::marks::{Mark, Status};
use super::{GradeFormat, Student};
use crate::learn::submission::csv_field;
use crate::learn::{Exercise, Pack, StudentAnswer};

/// The last version of the built-in course whose table had no columns for versions and points.
const LAST_VERSION_WITHOUT_POINTS: u32 = 4;

/// Returns the cells of a row after its first three. `cells` has the status and the points of each
/// exercise.
fn row<'a>(cells: impl Iterator<Item = (&'a Exercise, String, String)>, summary: &str) -> String {
    let (mut before, mut after) = (Vec::new(), Vec::new());
    for (exercise, status, points) in cells {
        let is_old = exercise.pack.is_same(&Pack::built_in())
            && exercise.since <= LAST_VERSION_WITHOUT_POINTS;
        if is_old { &mut before } else { &mut after }.push(status);
        after.extend(exercise.has_partial_credit().then_some(points));
    }
    [before, vec![summary.to_owned()], after].concat().join(",")
}

pub(super) fn csv_header(exercises: &[Exercise]) -> String {
    let titles = exercises
        .iter()
        .map(|exercise| (exercise, exercise.id.to_owned(), format!("{} points", exercise.id)));
    format!("name,salt,passed,{}", row(titles, "receipt-version,course-version,points,max-points"))
}

/// Returns the points and the maximum points of some marks.
fn total<'a>(marks: impl Iterator<Item = &'a (Exercise, Mark)>) -> (u64, u64) {
    marks.fold((0, 0), |(points, max), (exercise, mark)| {
        (points + mark.points, max + exercise.max_points())
    })
}

/// Prints a student's grades. `version` is the oldest version of the pack that was accepted.
pub(super) fn print(
    student: &Student,
    format: GradeFormat,
    pack: &Pack,
    version: u32,
) -> Result<(), Problem> {
    let Student { name, salt, submission, marks } = student;
    let reasons: SortedSet<&str> = marks
        .iter()
        .filter(|(_, mark)| matches!(mark.status, Status::Ungraded | Status::Passed))
        .map(|(_, mark)| mark.feedback.as_str())
        .filter(|feedback| !feedback.is_empty())
        .collect();
    reasons.iter().for_each(|reason| output::note(&escape_line(&format!("{name}: {reason}"))));
    if *salt != submission.salt {
        output::note(&escape_line(&format!(
            "{name}: the answers were graded with the student's name as the salt"
        )));
    }
    let passed = marks.iter().filter(|(_, mark)| mark.status == Status::Passed).count();
    let ((points, max), receipt) = (total(marks.iter()), submission.course());
    match format {
        GradeFormat::Csv => {
            let cells = marks.iter().map(|(exercise, mark)| {
                (exercise, mark.status.name().to_owned(), mark.points.to_string())
            });
            let (name, salt) = (csv_field(name), csv_field(salt.as_deref().unwrap_or_default()));
            output::line(&format!(
                "{name},{salt},{passed},{}",
                row(cells, &format!("{receipt},{version},{points},{max}"))
            ))
        }
        GradeFormat::Json => output::line(&as_json(student, pack, version, passed).to_string()),
        GradeFormat::Text => {
            let missing = marks
                .iter()
                .filter(|(_, mark)| mark.status != Status::Passed)
                .map(|(exercise, _)| exercise.id);
            let missing =
                Some(missing.collect::<Vec<_>>().join(", ")).filter(|list| !list.is_empty());
            output::line(&format!(
                "{}: {passed} of {} passed, {points} of {max} points (receipt of version \
                 {receipt}, graded as version {version}){}",
                escape_line(name),
                marks.len(),
                missing.map_or_else(String::new, |list| format!("; not passed: {list}"))
            ))?;
            let explanations = marks
                .iter()
                .filter_map(|(exercise, _)| Some((exercise.id, explanation(student, exercise)?)));
            explanations
                .into_iter()
                .try_for_each(|(id, reason)| output::line(&format!("  {id:<20} because {reason}")))
        }
    }
}

fn as_json(student: &Student, pack: &Pack, version: u32, passed: usize) -> Value {
    let test = |(exercise, mark): &(Exercise, Mark)| {
        json!({
            "name": exercise.id,
            "status": if mark.status == Status::Passed { "passed" } else { "failed" },
            "result": Some(mark.status.name()).filter(|name| !name.is_empty()),
            "score": mark.points,
            "max_score": exercise.max_points(),
            "output": mark.feedback,
            "goals": mark.goals.iter()
                .map(|(text, is_met)| json!({ "text": text, "reached": is_met }))
                .collect::<Vec<_>>(),
            "because": explanation(student, exercise),
        })
    };
    let assignments = pack.assignments().iter().filter_map(|assignment| {
        let marks: Vec<_> = student
            .marks
            .iter()
            .filter(|(exercise, _)| assignment.exercises.iter().any(|id| id == exercise.id))
            .collect();
        let (score, max) = total(marks.iter().copied());
        (marks.len() == assignment.exercises.len())
            .then(|| json!({ "name": assignment.name, "score": score, "max_score": max }))
    });
    let (score, max) = total(student.marks.iter());
    json!({
        "name": student.name,
        "salt": student.salt,
        "receipt_version": student.submission.course(),
        "course_version": version,
        "passed": passed,
        "score": score,
        "max_score": max,
        "assignments": assignments.collect::<Vec<_>>(),
        "tests": student.marks.iter().map(test).collect::<Vec<_>>(),
    })
}

/// Returns the student's `because` explanation for an exercise.
fn explanation(student: &Student, exercise: &Exercise) -> Option<String> {
    let text = student.submission.answer(exercise).filter(|_| !exercise.is_lab())?;
    let read = |exercise: &Exercise| {
        StudentAnswer::read(exercise, &exercise.scenario().ok()?, "", text).ok()
    };
    read(exercise)
        .or_else(|| exercise.earlier_versions().iter().find_map(|(_, earlier)| read(earlier)))?
        .because
}
