//! Renders the parts of a chapter that `web/site/page/chapter.js` brings to life. Without that
//! script or without a simulator, a figure remains its image and its question.

use tribunal_book::PICTURES;
use tribunal_console::markup::{attribute, content};

use crate::chapter::{Declaration, EXERCISE, replace_figures};

/// Returns a chapter's Markdown with HTML in place of its figures and its exercise.
pub(super) fn with_elements(markdown: &str) -> String {
    let line =
        |line: &str| match line.strip_prefix(EXERCISE).and_then(|it| it.strip_suffix(" -->\n")) {
            Some(id) => format!(
                "<section class=\"task\" data-exercise=\"{}\"></section>\n\n",
                attribute(id)
            ),
            None => line.to_owned(),
        };
    replace_figures(&crate::chapter::without_parts(markdown), figure)
        .split_inclusive('\n')
        .map(line)
        .collect()
}

fn figure(figure: &Declaration<'_>) -> String {
    let svg = PICTURES.iter().find(|(name, _)| *name == figure.picture).map_or("", |it| it.1);
    // A blank line would end the block of HTML.
    let toml = Vec::from_iter(figure.toml.lines().map(attribute)).join("&#10;");
    format!(
        "<figure class=\"live\" data-toml=\"{toml}\"><img src=\"{}\" alt=\"{}\"><p class=\"ask\">{}</p></figure>\n",
        super::data_url(svg),
        attribute(figure.caption),
        content(figure.question)
    )
}

/// Returns the script of a chapter. `page` is the escaped URL of the page that has the simulator.
pub(super) fn script(page: &str) -> String {
    format!(
        "<meta name=\"simulator\" content=\"{page}\">\n<script src=\"{}\" defer></script>\n",
        super::CHAPTER_SCRIPT
    )
}
