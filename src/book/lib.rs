//! Embeds the book's pages, so that `tribunal book 06-acknowledgments` works in any directory.

use std::sync::LazyLock;

/// Embeds the text of a file in `book/src`.
macro_rules! book_file {
    ($path:literal) => {
        include_str!(concat!(env!("CARGO_MANIFEST_DIR"), "/", env!("BOOK_SOURCE"), "/", $path))
    };
}

/// Embeds a page whose links the build script has converted.
macro_rules! page_text {
    ($address:literal) => {
        include_str!(concat!(env!("OUT_DIR"), "/", $address))
    };
}

/// All pages in book order. Each entry holds the page's name, such as `glossary` or
/// `museum/r1-truncate-hw`, and its Markdown.
pub const PAGES: &[(&str, &str)] = &PAGE_TABLE;

/// The book's pictures. Each entry holds an image's path, as written in the pages, and its SVG
/// source.
pub const PICTURES: &[(&str, &str)] = &PICTURE_TABLE;

// Each crate that uses a constant gets a copy of its data, unless the data is in a static.
include!(concat!(env!("OUT_DIR"), "/pages.rs"));
include!(concat!(env!("OUT_DIR"), "/pictures.rs"));

/// The table of contents, in Markdown.
const SUMMARY: &str = page_text!("SUMMARY.md");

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
    static ENTRIES: LazyLock<Vec<Entry>> = LazyLock::new(|| parse_contents().collect());
    ENTRIES.iter().copied()
}

fn parse_contents() -> impl Iterator<Item = Entry> {
    SUMMARY.lines().skip(1).filter_map(|line| match line.strip_prefix("# ") {
        Some(part) => Some(Entry::Part(part)),
        None => {
            let (title, file) = line.split_once('[')?.1.split_once("](")?;
            Some(Entry::Page(file.strip_suffix(".md)")?, title))
        }
    })
}

/// Returns the page under which the table of contents lists the page `name`, or `None` if `name` is
/// not indented there.
#[must_use]
pub fn parent(name: &str) -> Option<&'static str> {
    let mut parent = None;
    for line in SUMMARY.lines() {
        let Some(listed) = line
            .strip_suffix(".md)")
            .and_then(|line| line.rsplit_once("]("))
            .map(|(_, listed)| listed)
        else {
            continue;
        };
        let is_indented = line.starts_with(' ');
        if listed == name {
            return parent.filter(|_| is_indented);
        }
        if !is_indented {
            parent = Some(listed);
        }
    }
    None
}

/// Returns the text that stands for one of the [`PICTURES`] in a terminal.
#[must_use]
pub fn frame(picture: &str) -> Option<&'static str> {
    book_file!("frames.txt")
        .split("== ")
        .find_map(|it| it.strip_prefix(picture)?.strip_prefix('\n'))
}

/// An exhibit as the first page of the museum lists it.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Exhibit {
    pub name: &'static str,
    pub title: &'static str,
    /// The heading that it shares with similar failures.
    pub symptom: &'static str,
    /// The versions of Kafka that have the failure.
    pub versions: &'static str,
}

/// Returns the exhibits by symptom. Each symptom starts with those that today's Kafka has.
pub fn exhibits() -> impl Iterator<Item = Exhibit> {
    page_text!("museum/README.md").split("\n## ").flat_map(|section| {
        let exhibit = |row: &'static str| {
            let name = row.strip_prefix("| [")?.split_once("](")?.1.split_once(".md)")?.0;
            let title = contents().find_map(|entry| match entry {
                Entry::Page(page, title) if short_name(page) == name => title.split_once(". "),
                _ => None,
            });
            Some(Exhibit {
                name,
                title: title?.1,
                symptom: section.lines().next()?,
                versions: row.split(" | ").nth(2)?,
            })
        };
        let is_current =
            |it: &Exhibit| it.versions.starts_with("all") || it.versions.starts_with("observed");
        let (current, former): (Vec<_>, Vec<_>) =
            section.lines().filter_map(exhibit).partition(is_current);
        current.into_iter().chain(former)
    })
}

/// Returns the full name of the page and the anchor of an address such as `checks#deadlines`. The
/// page's name can be abbreviated as for [`page`].
#[doc(hidden)]
#[must_use]
pub fn locate(address: &str) -> Option<(&'static str, Option<&str>)> {
    let (name, anchor) = match address.split_once('#') {
        Some((name, anchor)) => (name, Some(anchor)),
        None => (address, None),
    };
    page(name).map(|(full_name, _)| (full_name, anchor))
}

/// Looks up a page and returns its full name and text.
///
/// Page names can be abbreviated. For example, `acknowledgments`, `06` and `6` all select
/// `06-acknowledgments`, and `r1` selects the museum page `r1-truncate-hw`.
#[must_use]
pub fn page(name: &str) -> Option<(&'static str, &'static str)> {
    let padded = format!("0{name}");
    let name =
        if matches!(name.as_bytes(), [b'0'..=b'9'] | [b'0'..=b'9', b'b']) { &padded } else { name };
    // Exact names take precedence. A number such as `08` selects the first page with that number.
    let normalizers: [fn(&str) -> Option<&str>; 4] = [
        |full_name| Some(full_name),
        |full_name| Some(short_name(full_name)),
        |full_name| {
            short_name(full_name)
                .split_once('-')
                .map(|(number, _)| number)
                .filter(|number| has_digit(number))
        },
        |full_name| {
            short_name(full_name)
                .split_once('-')
                .filter(|(number, _)| has_digit(number))
                .map(|(_, stem)| stem)
        },
    ];
    normalizers.into_iter().find_map(|normalize| {
        PAGES.iter().copied().find(|(full_name, _)| normalize(full_name) == Some(name))
    })
}

/// Returns the name under which a page is listed, such as `r1-truncate-hw`. A directory's README is
/// listed under the directory's name, such as `museum`.
#[must_use]
pub fn short_name(full_name: &str) -> &str {
    full_name
        .strip_suffix("/README")
        .unwrap_or_else(|| full_name.rsplit('/').next().unwrap_or(full_name))
}

fn has_digit(text: &str) -> bool {
    text.bytes().any(|byte| byte.is_ascii_digit())
}

/// The items that this crate shares with Tribunal's other crates. This module is not an API, and
/// any release may change it.
#[doc(hidden)]
pub mod internal {
    /// Returns the name of each page, and the path of its file under `book/src`.
    #[must_use]
    pub fn files() -> &'static [(&'static str, &'static str)] {
        &super::FILE_TABLE
    }

    /// Returns the path under `book/src` of the page with this name.
    #[must_use]
    pub fn file_of(page: &str) -> Option<&'static str> {
        files().iter().find(|(name, _)| *name == page).map(|(_, file)| *file)
    }
}
