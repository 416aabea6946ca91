//! Defines the outputs that the book shows: the command for each output and the lines to keep. Each
//! part of the book has its own file, and the museum's outputs are in `museum`.

use std::borrow::Cow;

mod kafka_bugs;
mod manual;
mod questions;
mod use_cases;

/// The ranges of output lines to keep, each given as a pair of patterns. A range starts at the line
/// that contains the first pattern and ends at the next line that contains the second pattern. If
/// the list is empty, the whole output is kept. Within a pattern, ` … ` matches any text.
pub type LineRanges = &'static [(&'static str, &'static str)];

/// An excerpt of program output that the book shows.
#[derive(Clone)]
pub struct Excerpt {
    /// The name in the `<!-- shows NAME -->` comment above the excerpt's code block.
    pub file: Cow<'static, str>,
    /// The arguments of `tribunal`, in shell syntax.
    pub command: Cow<'static, str>,
    /// The lines to keep, as described for [`LineRanges`].
    pub keep: Cow<'static, [(&'static str, &'static str)]>,
}

/// The excerpts of all chapters, grouped by part of the book.
pub const CHAPTERS: &[&[Excerpt]] =
    &[manual::MANUAL, use_cases::USE_CASES, kafka_bugs::KAFKA_BUGS, questions::QUESTIONS];

pub const fn excerpt(file: &'static str, command: &'static str, keep: LineRanges) -> Excerpt {
    Excerpt {
        file: Cow::Borrowed(file),
        command: Cow::Borrowed(command),
        keep: Cow::Borrowed(keep),
    }
}

/// Keeps the line that contains this text.
pub const fn line(pattern: &'static str) -> (&'static str, &'static str) {
    (pattern, pattern)
}
