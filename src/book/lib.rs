//! Embeds the book's pages, so that `tribunal book 06-lost-ack` works in any directory.

/// Embeds the text of a file in `book/src`.
macro_rules! book_file {
    ($path:literal) => {
        include_str!(concat!(env!("CARGO_MANIFEST_DIR"), "/", env!("BOOK_SOURCE"), "/", $path))
    };
}

/// All pages in book order. Each entry holds the path under `book/src` without its extension and the page's Markdown.
pub const PAGES: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/pages.rs"));

/// The book's pictures. Each entry holds an image's path, as written in the pages, and its SVG source.
pub const PICTURES: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/pictures.rs"));

/// The table of contents, in Markdown.
const SUMMARY: &str = book_file!("SUMMARY.md");

/// An entry in the table of contents.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Entry {
    /// The heading of a group of chapters in the book.
    Part(&'static str),
    /// A page's name in [`PAGES`], followed by its title.
    Page(&'static str, &'static str),
}

/// Returns the entries in the table of contents.
pub fn contents() -> impl Iterator<Item = Entry> {
    SUMMARY.lines().skip(1).filter_map(|line| match line.strip_prefix("# ") {
        Some(part) => Some(Entry::Part(part)),
        None => {
            let (title, file) = line.split_once('[')?.1.split_once("](")?;
            Some(Entry::Page(file.strip_suffix(".md)")?, title))
        }
    })
}

/// Returns the page under which the table of contents lists the page `name`, or `None` if `name` is not indented there.
#[must_use]
pub fn parent(name: &str) -> Option<&'static str> {
    let mut outer = None;
    for line in SUMMARY.lines() {
        let Some(listed) = line.strip_suffix(".md)").and_then(|line| line.rsplit_once("](")).map(|(_, listed)| listed) else {
            continue;
        };
        let is_indented = line.starts_with(' ');
        if listed == name {
            return outer.filter(|_| is_indented);
        }
        if !is_indented {
            outer = Some(listed);
        }
    }
    None
}

/// A redirect for a page that was renamed or merged into another page.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MovedPage {
    pub old: &'static str,
    /// The page's current name in [`PAGES`].
    pub new: &'static str,
    /// The anchor of the target heading without the `#`, or `None` if the redirect points to the whole page.
    pub anchor: Option<&'static str>,
}

/// Returns the redirects listed in `book/src/moved.tsv`.
pub fn moved() -> impl Iterator<Item = MovedPage> {
    book_file!("moved.tsv").lines().filter(|line| !line.starts_with('#')).filter_map(|line| {
        let (old, target) = line.trim().split_once('\t')?;
        let (new, anchor) = target.split_once('#').map_or((target, None), |(new, anchor)| (new, Some(anchor)));
        Some(MovedPage { old, new, anchor })
    })
}

/// Looks up a page and returns its full name and text.
///
/// Page names can be abbreviated. For example, `lost-ack`, `06` and `6` all select the lesson `06-lost-ack`, and `r1` selects the
/// museum page `r1-truncate-hw`. Former page names also work.
#[must_use]
pub fn page(name: &str) -> Option<(&'static str, &'static str)> {
    let (full, _) = place(name)?;
    PAGES.iter().copied().find(|(known, _)| *known == full)
}

/// Returns the full name of the book page that [`page`] finds. If `name` belongs to a page that has moved, also returns the anchor
/// of the section that replaced the old page.
#[must_use]
pub fn place(name: &str) -> Option<(&'static str, Option<&'static str>)> {
    let padded = format!("{name:0>2}");
    let name = if !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_digit()) { &padded } else { name };
    let is_meant = |full: &str, how: fn(&str) -> Option<&str>| how(full) == Some(name);
    // Exact names take precedence. A number such as `08` selects the first page with that number.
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

/// Returns the name under which a page is listed, such as `r1-truncate-hw`. A directory's README is listed under the directory's
/// name, such as `museum`.
#[must_use]
pub fn short(full: &str) -> &str {
    full.strip_suffix("/README").unwrap_or_else(|| full.rsplit('/').next().unwrap_or(full))
}

fn has_digit(text: &str) -> bool {
    text.bytes().any(|byte| byte.is_ascii_digit())
}
