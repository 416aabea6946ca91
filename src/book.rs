//! The pages of the book, so that `tribunal book 06-lost-ack` works in any directory.

pub use tribunal_kafka::SOURCES;

// The list: the build makes it from the table of contents.
include!(concat!(env!("OUT_DIR"), "/pages.rs"));

/// The table of contents, in Markdown.
const SUMMARY: &str = include_str!("../book/src/SUMMARY.md");

/// An entry of the table of contents.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Entry {
    /// The heading of a part.
    Part(&'static str),
    /// A page: its name, as in [`PAGES`], and its title.
    Page(&'static str, &'static str),
}

/// The table of contents.
pub fn contents() -> impl Iterator<Item = Entry> {
    SUMMARY.lines().skip(1).filter_map(|line| match line.strip_prefix("# ") {
        Some(part) => Some(Entry::Part(part)),
        None => {
            let (title, file) = line.split_once('[')?.1.split_once("](")?;
            Some(Entry::Page(file.strip_suffix(".md)")?, title))
        }
    })
}

/// A name that a page had before it was renamed or became a part of another one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MovedPage {
    pub old: &'static str,
    /// As in [`PAGES`].
    pub new: &'static str,
    /// The heading there, without `#`. `None`: the whole page.
    pub anchor: Option<&'static str>,
}

/// The old names of pages, from `book/src/moved.tsv`.
pub fn moved() -> impl Iterator<Item = MovedPage> {
    include_str!("../book/src/moved.tsv").lines().filter(|line| !line.starts_with('#')).filter_map(|line| {
        let (old, target) = line.trim().split_once('\t')?;
        let (new, anchor) = target.split_once('#').map_or((target, None), |(new, anchor)| (new, Some(anchor)));
        Some(MovedPage { old, new, anchor })
    })
}

/// Finds a page by `06-lost-ack`, `lost-ack`, `06` or `6`, a page of the museum by `r1-truncate-hw` or `r1`; also by a name that it had
/// earlier. Returns its full name and text.
#[must_use]
pub fn page(name: &str) -> Option<(&'static str, &'static str)> {
    let (full, _) = place(name)?;
    PAGES.iter().copied().find(|(known, _)| *known == full)
}

/// The full name of the page that [`page`] finds, and for an old name the anchor of the heading that has its text now.
#[must_use]
pub fn place(name: &str) -> Option<(&'static str, Option<&'static str>)> {
    let padded = format!("{name:0>2}");
    let name = if !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_digit()) { &padded } else { name };
    let is_meant = |full: &str, how: fn(&str) -> Option<&str>| how(full) == Some(name);
    // A whole name first: `08` is the first page with that number.
    let ways: [fn(&str) -> Option<&str>; 4] = [
        |full| Some(full),
        |full| Some(short(full)),
        |full| short(full).split_once('-').map(|(number, _)| number).filter(|number| has_digit(number)),
        |full| short(full).split_once('-').filter(|(number, _)| has_digit(number)).map(|(_, bare)| bare),
    ];
    ways.into_iter().find_map(|how| {
        let today = PAGES.iter().find(|(full, _)| is_meant(full, how)).map(|(full, _)| (*full, None));
        today.or_else(|| moved().find(|page| is_meant(page.old, how)).map(|page| (page.new, page.anchor)))
    })
}

/// The name of a page as it is listed: `r1-truncate-hw`, and `museum` for the first page of that folder.
#[must_use]
pub fn short(full: &str) -> &str {
    full.strip_suffix("/README").unwrap_or_else(|| full.rsplit('/').next().unwrap_or(full))
}

fn has_digit(text: &str) -> bool {
    text.bytes().any(|byte| byte.is_ascii_digit())
}
