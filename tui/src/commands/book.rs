//! `tribunal book` prints a page of the book as plain text, searches or lists the pages, or opens
//! them in a browser.

use std::path::{Path, PathBuf};

use clap::Args;
use tribunal_book::{self as book, Entry, PAGES};
use tribunal_console::catalog::GETTING_STARTED;
use tribunal_console::files::{self, quoted};
use tribunal_console::problem::{ExitVerdict, Problem};
use tribunal_console::{examples, output};
use tribunal_core::config::nearest;
use tribunal_site::search::{
    Index, Section, explanations, is_log_line, nearest_entries, section_range,
};
use tribunal_site::{plain, site};

use super::pager::show;

/// The maximum length of a search, in bytes.
const QUERY_MAX: usize = 2_000;
/// The number of further matches that follow a page that a search has opened.
const OTHER_MATCHES: usize = 4;

/// Read or search the book, or open it in a browser.
#[derive(Args, Debug)]
pub(crate) struct Book {
    /// A page (such as `installation`, `6` or `r1`), a section (such as `checks#deadlines`), words
    /// to search for, or a line from a Kafka log. If omitted, the pages are listed.
    words: Vec<String>,
    /// List the matches even if the words name a page.
    #[arg(long, requires = "words", conflicts_with_all = ["open", "html"])]
    search: bool,
    /// Also print the answers to the page's questions, and its folded sections.
    #[arg(long, visible_alias = "unfold")]
    answers: bool,
    /// Open the book in a browser, at the given page or the best match if there is one. No network
    /// access is required.
    #[arg(long)]
    open: bool,
    /// With --open, the port of the local web server. The default is any free port.
    #[arg(long, value_name = "PORT", requires = "open")]
    port: Option<u16>,
    /// With --open, only print the address.
    #[arg(long, requires = "open")]
    no_browser: bool,
    /// Write the book as HTML to this directory, which is created if necessary.
    #[arg(long, value_name = "DIRECTORY", conflicts_with = "open")]
    html: Option<PathBuf>,
    /// With --html, link the book's commands to the simulator's web page at this address. A
    /// relative address, such as ../index.html, is resolved from the output directory.
    #[arg(long, value_name = "ADDRESS", requires = "html")]
    page: Option<String>,
    /// Write the programs, scenarios and traces that the book's commands use to this directory.
    /// Existing files are not overwritten.
    #[arg(long, value_name = "DIRECTORY", conflicts_with_all = ["words", "open", "html"])]
    files: Option<PathBuf>,
}

impl Book {
    pub(crate) fn execute(&self) -> Result<ExitVerdict, Problem> {
        if let Some(directory) = &self.files {
            return examples::write(directory);
        }
        let query = self.words.join(" ");
        let address = query.split_whitespace().collect::<Vec<_>>().join("-").to_lowercase();
        match book::locate(&query).or_else(|| book::locate(&address)).filter(|_| !self.search) {
            Some((page, anchor)) => self.open_page(page, anchor, ""),
            None if !self.words.is_empty() => self.find(&query),
            None => self.open_site("index.html").unwrap_or_else(|| show(&contents())),
        }
    }

    /// Writes or serves the site with `first` as its first page. Returns `None` if the options ask
    /// for text.
    fn open_site(&self, first: &str) -> Option<Result<ExitVerdict, Problem>> {
        let Some(directory) = &self.html else {
            return self.open.then(|| {
                tribunal_site::server::book_at(first, self.port.unwrap_or(0), self.no_browser)
            });
        };
        let path = directory.join(first.split('#').next().unwrap_or(first));
        Some(
            write_site(directory, self.page.as_deref())
                .and_then(|()| output::print(&format!("Wrote the book to {}", path.display()))),
        )
    }

    /// Shows a page or one of its sections. In a terminal, `footer` follows the text.
    fn open_page(
        &self,
        name: &str,
        anchor: Option<&str>,
        footer: &str,
    ) -> Result<ExitVerdict, Problem> {
        let markdown = book::page(name).map_or("", |(_, markdown)| markdown);
        let section = anchor
            .and_then(|anchor| Some((anchor, markdown.get(section_range(markdown, anchor)?)?)));
        let fragment = section.map(|(anchor, _)| format!("#{anchor}")).unwrap_or_default();
        self.open_site(&format!("{}{fragment}", site::path_of(name))).unwrap_or_else(|| {
            let render = if self.answers { plain::plain_with_answers } else { plain::plain };
            match section {
                Some((_, text)) => show(&format!(
                    "{}\nThe whole page: tribunal book {}\n{footer}",
                    render(text),
                    book::short_name(name)
                )),
                None => show(&(render(markdown) + footer)),
            }
        })
    }

    /// Opens the explanation of a log message, or the best match if its title has all words of the
    /// query. Otherwise lists the matches.
    fn find(&self, query: &str) -> Result<ExitVerdict, Problem> {
        if !self.search
            && let Some((best, others)) = explanations(query).split_first()
        {
            let mut footer = String::new();
            for other in others.iter().take(OTHER_MATCHES) {
                footer += &format!("See also: tribunal book {}{}\n", other.page, other.fragment());
            }
            return self.open_page(best.page, best.fragment().strip_prefix('#'), &footer);
        }
        if !self.search && is_log_line(query) {
            show(&unknown_message(query))?;
            return Ok(ExitVerdict::NotMet);
        }
        if query.len() > QUERY_MAX {
            return Err(Problem::new(format!(
                "the search has more than {QUERY_MAX} bytes; use a few words"
            )));
        }
        let index = Index::of_book();
        let found = index.search(query);
        let is_misspelled_name = !query.contains(' ')
            && !index.has_words(query)
            && suggestion(query).is_some()
            && !self.search;
        let Some((best, others)) = found.split_first().filter(|_| !is_misspelled_name) else {
            return Err(unknown(query));
        };
        let list = |sections: &[&Section]| {
            sections.iter().map(|section| describe(&index, section, query)).collect::<String>()
        };
        if self.open || self.html.is_some() {
            self.open_page(best.page, best.fragment().strip_prefix('#'), "")
        } else if !self.search && index.is_title(best.page, query) {
            let others = others.get(..OTHER_MATCHES).unwrap_or(others);
            self.open_page(
                best.page,
                best.fragment().strip_prefix('#'),
                &if others.is_empty() {
                    String::new()
                } else {
                    format!("\nOther matches:\n{}", list(others))
                },
            )
        } else {
            show(list(&found).trim_start())
        }
    }
}

/// Describes a match: its title, a sentence and the command that prints it.
fn describe(index: &Index, section: &Section, query: &str) -> String {
    let separator = if section.heading.is_empty() { "" } else { " › " };
    let excerpt = plain::wrapped(&index.excerpt(section, query), "  ", "  ", plain::WIDTH);
    let command =
        format!("  tribunal book {}{}", book::short_name(section.page), section.fragment());
    let lines = [format!("\n{}{separator}{}", site::title_of(section.page), section.heading)]
        .into_iter()
        .chain(excerpt);
    lines.chain([command]).filter(|line| !line.trim().is_empty()).map(|line| line + "\n").collect()
}

fn write_site(directory: &Path, page: Option<&str>) -> Result<(), Problem> {
    for file in site::files(site::SiteExtras { page, script: None }) {
        let path = directory.join(&file.path);
        let written = path.parent().map_or(Ok(()), std::fs::create_dir_all).and_then(|()| {
            tribunal_files::write(&path, files::Kind::Generated("book"), &file.text)
        });
        written.map_err(|error| {
            Problem::new(format!("cannot write {}: {error}", quoted(&path.display().to_string())))
        })?;
    }
    Ok(())
}

fn contents() -> String {
    let mut list = format!(
        "The Tribunal book. To read a page or to search, run a command such as `tribunal book 6` \
         or\n`tribunal book consumer lag`.\n\n{GETTING_STARTED}\n\n"
    );
    for entry in book::contents() {
        match entry {
            Entry::Part(title) => list = format!("{}\n\n{title}\n", list.trim_end()),
            Entry::Page(name, title) => {
                list += &format!("  {:<31} {title}\n", book::short_name(name));
            }
        }
    }
    list
}

/// Returns the name of a page that is close to a misspelled name.
fn suggestion(name: &str) -> Option<&'static str> {
    let names: Vec<&str> = PAGES.iter().map(|(name, _)| book::short_name(name)).collect();
    // Also compare the names without their numbers, because `compactoin` is close to `compaction`
    // but not to `12-compaction`.
    let unnumbered = names.iter().filter_map(|name| name.split_once('-')).map(|(_, rest)| rest);
    nearest(name, names.iter().copied().chain(unnumbered.filter(|name| book::page(name).is_some())))
}

fn unknown(query: &str) -> Problem {
    let message = format!("no page of the book matches `{}`", output::shown(query));
    match suggestion(query) {
        Some(name) => Problem::with_help(
            message,
            format!("did you mean `{name}`? Run `tribunal book` to list the pages"),
        ),
        None => {
            Problem::with_help(message, "try other words, or run `tribunal book` to list the pages")
        }
    }
}

/// Reports a log line that no entry explains, and lists the entries with similar words.
fn unknown_message(line: &str) -> String {
    let mut text = String::from(
        "This message is not one of the book's known Kafka errors.\n\
         Try the last `Caused by` line or the first error in the log.\n",
    );
    let nearest = nearest_entries(line);
    if !nearest.is_empty() {
        text += "\nThese entries have similar words, but may describe other problems:\n";
    }
    for entry in nearest {
        text +=
            &format!("\n{}\n  tribunal book {}{}\n", entry.heading, entry.page, entry.fragment());
    }
    text
}
