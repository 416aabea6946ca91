//! Generates what a chapter needs where no script runs: the answer to each question, the task of its
//! exercise and the link to the next chapter.
//!
//! Each part stands between comments such as `<!-- answer -->` and `<!-- /answer -->`.

use tribunal_book::PAGES;
use tribunal_course::learn::{Exercise, Pack};

use super::still::outcome;
use super::{EXERCISE, FigureRun, declarations, without_parts};
use crate::page::PageError;
use crate::page::run::ScenarioSources;
use crate::site::title_of;

/// A chapter with its generated parts, and the path and the text of each of its images.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct GeneratedChapter {
    pub text: String,
    pub images: Vec<(String, String)>,
}

fn part(name: &str, text: &str) -> String {
    format!("\n<!-- {name} -->\n{text}\n<!-- /{name} -->\n")
}

impl FigureRun {
    /// Returns the right choice with the result, followed by a list of the wrong choices.
    pub(super) fn answer(&self) -> String {
        let choices = self.choices();
        let right = choices.iter().find(|it| it.1).map_or("", |it| it.0.trim_end_matches('.'));
        let results = self.sides.iter().map(|side| match outcome(&side.result) {
            (_, text) if side.name.is_empty() => text.to_owned(),
            (_, text) => format!("{}: {text}", side.name),
        });
        let wrong =
            choices.iter().zip(self.explanations()).filter(|(it, why)| !it.1 && !why.is_empty());
        let wrong =
            String::from_iter(wrong.map(|(it, why)| format!("\n* Not \"{}\": {why}", it.0)));
        format!("**{right}.** {}\n{wrong}", Vec::from_iter(results).join(" ")).trim_end().to_owned()
    }
}

fn task(id: &str) -> Result<String, PageError> {
    let all = Pack::built_in().exercises(None).map_err(|error| error.to_string())?;
    let exercise = Exercise::find(&all, id)?;
    let goals = String::from_iter(exercise.goals.iter().map(|it| format!("* {}\n", it.text)));
    let task = exercise.task.trim();
    let command =
        format!("Start it with `tribunal learn next {id}`, which can give you other numbers.");
    Ok(format!("**{}.** {task}\n\n{goals}\n{command}", exercise.title.trim_end_matches('.')))
}

/// Regenerates the parts and the images of the chapter with this name.
///
/// # Errors
///
/// Returns an error if a figure cannot be run, or if the exercise does not exist.
pub fn generate(
    name: &str,
    page: &str,
    sources: &ScenarioSources,
) -> Result<GeneratedChapter, PageError> {
    let page = without_parts(page);
    let (mut text, mut images) = (page.clone(), Vec::new());
    for figure in declarations(&page).iter().rev() {
        let run =
            figure.run(sources).map_err(|it| format!("{}: {}", figure.picture, it.message))?;
        images
            .push((figure.picture.to_owned(), run.svg(figure.caption, figure.question.is_empty())));
        if figure.question.is_empty() {
            continue;
        }
        // The program has no use for the animations, so they are not among its pictures.
        let path = figure.picture.replacen("pictures/", "answers/", 1);
        let choices =
            Vec::from_iter(run.choices().into_iter().map(|(choice, _)| choice)).join(" / ");
        let fold = format!(
            "{choices}\n\n<details><summary>Answer</summary>\n\n{}\n\n![The steps to the result]({path})\n\n</details>\n",
            run.answer()
        );
        text.insert_str(figure.range.end, &part("answer", &fold));
        images.push((path, run.animation(figure.caption)));
    }
    let mut lines = Vec::new();
    for line in text.split_inclusive('\n') {
        let id = line.strip_prefix(EXERCISE).and_then(|it| it.strip_suffix(" -->\n"));
        lines.push(line.to_owned());
        lines.extend(id.map(task).transpose()?.map(|it| part("task", &it)));
    }
    let next = PAGES.iter().map(|it| it.0).skip_while(|it| *it != name).nth(1);
    lines.extend(next.map(|it| part("next", &format!("Next: [{}]({it}.md)", title_of(it)))));
    Ok(GeneratedChapter { text: lines.concat(), images })
}
