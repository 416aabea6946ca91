//! `tribunal book`: prints a page of the book as plain text, lists the pages, or opens them in a browser.

mod examples;
mod text;

use std::io::{IsTerminal as _, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use clap::Args;
use tribunal::book::{self, Entry, PAGES};
use tribunal::config::nearest;
use tribunal_tui::files::{self, quoted};
use tribunal_tui::site;
use tribunal_tui::stories::DOOR;

use super::problem::Problem;
use super::{ExitVerdict, output};

/// Print a chapter of the book, or the list of chapters; or open the book in a browser.
#[derive(Args, Debug)]
pub(crate) struct Book {
    /// A chapter such as `06-lost-ack`, `06` or `then-and-now`, or a page of the museum such as `r1`. Without it the chapters are listed.
    chapter: Option<String>,
    /// Open the book in the browser, at the chapter if one is given. No network is needed.
    #[arg(long)]
    open: bool,
    /// Write the book's web pages into this folder, which is made if it is missing.
    #[arg(long, value_name = "FOLDER", conflicts_with = "open")]
    html: Option<PathBuf>,
    /// With --html: the page that runs stories, as seen from the folder, such as ../index.html. Commands get a link to it.
    #[arg(long, value_name = "ADDRESS", requires = "html")]
    page: Option<String>,
    /// Write the programs, scenarios and traces that the book's commands name into this folder. Files that are there stay as they are.
    #[arg(long, value_name = "FOLDER", conflicts_with_all = ["chapter", "open", "html"])]
    files: Option<PathBuf>,
}

impl Book {
    pub(crate) fn execute(&self) -> Result<ExitVerdict, Problem> {
        if let Some(folder) = &self.files {
            return examples::write(folder);
        }
        let page = match &self.chapter {
            Some(name) => Some(book::page(name).ok_or_else(|| unknown(name))?),
            None => None,
        };
        let place = self.chapter.as_deref().and_then(book::place);
        let first = place.map_or_else(|| "index.html".to_owned(), |(name, _)| site::path_of(name));
        let anchor = place.and_then(|(_, anchor)| anchor).map(|anchor| format!("#{anchor}")).unwrap_or_default();
        match (&self.html, page) {
            (Some(folder), _) => {
                write_site(folder, self.page.as_deref())?;
                output::print(&format!("The book is in {}", folder.join(first).display()))
            }
            (None, _) if self.open => super::open::book(&format!("{first}{anchor}")),
            (None, Some((_, page))) => show(&text::plain(page)),
            (None, None) => show(&contents()),
        }
    }
}

fn write_site(folder: &Path, page: Option<&str>) -> Result<(), Problem> {
    for file in site::files(site::Beside { page, script: None }) {
        let path = folder.join(&file.path);
        let written = path.parent().map_or(Ok(()), std::fs::create_dir_all).and_then(|()| files::replace(&path, &file.text));
        written.map_err(|error| Problem::new(format!("cannot write {}: {error}", quoted(&path.display().to_string()))))?;
    }
    Ok(())
}

fn contents() -> String {
    let mut list = format!("The book of Tribunal. `tribunal book 06-lost-ack` prints a chapter.\n\n{DOOR}\n\n");
    for entry in book::contents() {
        match entry {
            Entry::Part(title) => list = format!("{}\n\n{title}\n", list.trim_end()),
            Entry::Page(name, title) => list += &format!("  {:<27} {title}\n", book::short(name)),
        }
    }
    list
}

fn unknown(name: &str) -> Problem {
    let message = format!("there is no chapter `{}` in the book", output::shown(name));
    let names = PAGES.iter().map(|(name, _)| book::short(name));
    // Also without the number: `lost-akc` is close to `lost-ack`, not to `06-lost-ack`.
    let bare = names.clone().filter_map(|name| name.split_once('-').map(|(_, bare)| bare));
    match nearest(name, names.chain(bare)) {
        Some(near) => Problem::with_help(message, format!("did you mean `{near}`? `tribunal book` lists the chapters")),
        None => Problem::with_help(message, "`tribunal book` lists the chapters"),
    }
}

/// Prints a text; on a terminal through `$PAGER`, if that is set.
fn show(text: &str) -> Result<ExitVerdict, Problem> {
    if std::io::stdout().is_terminal() && page(text) { Ok(ExitVerdict::Met) } else { output::print(text) }
}

/// Whether a pager has shown the text. Without one that starts, the caller prints it.
#[allow(clippy::disallowed_methods, reason = "the pager is a setting of the user's terminal")]
fn page(text: &str) -> bool {
    let pager = std::env::var("PAGER").ok().and_then(|pager| shlex::split(&pager)).unwrap_or_default();
    let Some((program, arguments)) = pager.split_first() else { return false };
    let Ok(mut pager) = Command::new(program).args(arguments).stdin(Stdio::piped()).spawn() else { return false };
    if let Some(mut input) = pager.stdin.take() {
        // A pager may be closed before it has read everything.
        let _ = input.write_all(text.as_bytes());
    }
    pager.wait().is_ok()
}
