//! Renders the book as offline web pages for `tribunal book --open`.
//!
//! The pages are rendered from the Markdown embedded in the library, so an installed binary always
//! has the book for its own version. mdBook renders the same pages with the same anchors.
//!
//! The renderer folds no prose. A page hides an answer with a `details` element, which mdBook and
//! code hosting sites also support.
//!
//! If the interactive web page ([`crate::page`]) is available, each command that runs a scenario is
//! followed by a link that opens the run there.

mod blocks;
mod highlight;
mod live;
mod sidebar;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use pulldown_cmark::{
    CodeBlockKind, CowStr, Event, Options, Parser, Tag, TagEnd, TextMergeStream, html,
};
use tribunal_book::{Entry, PAGES, PICTURES, contents};
use tribunal_console::markup;
use tribunal_core::scenario::embedded;
use tribunal_core::trace::internal::run_options;

use crate::page::catalog::related_to_page;
use crate::page::link::{FRAME_OPTIONS, FrameLink};
use crate::page::menu::Anchor;
use crate::page::play::PLAY;
use crate::search::Index;
use sidebar::{Heading, Sidebar};
pub(crate) use tribunal_search::internal::anchor;

/// Encodes an SVG image as a data URL.
fn data_url(svg: &str) -> String {
    format!("data:image/svg+xml;base64,{}", STANDARD.encode(svg))
}

/// The index page, which a web server returns for the directory.
const INDEX: &str = "index.html";
const STYLE: &str = "book.css";
const SCRIPT: &str = "book.js";
const CHAPTER_SCRIPT: &str = "chapter.js";
const SEARCH_INDEX: &str = "sections.js";
/// The search form, which stays hidden until its script has loaded.
const SEARCH_FORM: &str = "<form id=\"search\" role=\"search\" hidden><input type=\"search\" \
                           aria-label=\"Search the book\" placeholder=\"Search the book (press \
                           /)\" autocomplete=\"off\"><p role=\"status\"></p><ol></ol></form>\n";

/// A file of the site.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct File {
    /// The path relative to the site's directory, with `/` as the separator.
    pub path: String,
    pub text: String,
}

/// The optional resources that are served alongside the book.
#[derive(Clone, Copy, Debug, Default)]
pub struct SiteExtras<'a> {
    /// The URL of the interactive web page relative to the book's first page, such as
    /// `../index.html`.
    pub page: Option<&'a str>,
    /// The absolute URL of a script to include in every page.
    pub script: Option<&'a str>,
}

/// Returns all files of the book.
pub fn files(extras: SiteExtras<'_>) -> impl Iterator<Item = File> {
    let others = [STYLE, SCRIPT, CHAPTER_SCRIPT, SEARCH_INDEX, INDEX].map(str::to_owned);
    let pages = PAGES.iter().map(|(name, _)| path_of(name));
    others.into_iter().chain(pages).filter_map(move |path| file(&path, extras))
}

/// Returns one file of the book. Rendering a page runs the scenarios that the page shows, so a
/// server should render only the requested file.
#[must_use]
pub fn file(path: &str, extras: SiteExtras<'_>) -> Option<File> {
    let path = if path.is_empty() { INDEX } else { path };
    let text = match path {
        STYLE => {
            concat!(
                include_str!("../../page/colors.css"),
                include_str!("../../page/header.css"),
                include_str!("book.css")
            )
            .to_owned()
                + &crate::html::chapter_styles()
        }
        CHAPTER_SCRIPT => crate::html::chapter_script(),
        SCRIPT => include_str!("../../page/book.js").to_owned(),
        SEARCH_INDEX => Index::of_book().script(),
        INDEX => index_page(PAGES.first()?.0),
        _ => {
            let (name, markdown) = PAGES.iter().find(|(name, _)| path_of(name) == path)?;
            page(name, markdown, extras)
        }
    };
    Some(File { path: path.to_owned(), text })
}

/// Returns the index page, which forwards the reader to the page `first`.
fn index_page(first: &str) -> String {
    let target = path_of(first);
    let title = markup::content(title_of(first));
    format!(
        "<!doctype html>\n<meta charset=\"utf-8\">\n\
         <meta http-equiv=\"refresh\" content=\"0; url={target}\">\n<title>{title}</title>\n\
         <a href=\"{target}\">{title}</a>\n"
    )
}

/// Returns the file path for a page name from [`PAGES`].
#[must_use]
pub fn path_of(name: &str) -> String {
    // Use the same file name as mdBook.
    let name = name
        .strip_suffix("README")
        .map_or_else(|| name.to_owned(), |folder| format!("{folder}index"));
    format!("{name}.html")
}

fn page(name: &str, markdown: &str, extras: SiteExtras<'_>) -> String {
    let root = "../".repeat(name.matches('/').count());
    let title = title_of(name);
    let mut body = String::new();
    let runs = extras.page.map(|page| markup::attribute(&format!("{root}{page}")));
    let is_chapter = name == "course" || !crate::chapter::declarations(markdown).is_empty();
    let markdown = &live::with_elements(markdown);
    let (events, headings) = events(markdown, runs.as_deref());

    html::push_html(&mut body, events.into_iter());
    let header = runs
        .as_deref()
        .map(|page| crate::html::header(page, &format!("{root}{INDEX}"), ""))
        .unwrap_or_default();
    let related = runs
        .as_deref()
        .filter(|_| !is_chapter)
        .map(|page| related_links(name, page))
        .unwrap_or_default();
    let body = body.replacen("</h1>\n", &format!("</h1>\n{related}"), 1);
    let script = extras
        .script
        .map_or_else(String::new, |script| format!("<script src=\"{script}\" defer></script>\n"));
    let script =
        script + &runs.as_deref().filter(|_| is_chapter).map(live::script).unwrap_or_default();
    let main = if is_chapter {
        "<main class=\"chapter\">\n<div id=\"notice\" role=\"alert\" hidden></div>"
    } else {
        "<main>"
    };
    format!(
        "<!doctype html>\n<html lang=\"en\">\n<head>\n<meta charset=\"utf-8\">\n\
         <meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n\
         <title>{title} · Tribunal</title>\n<link rel=\"stylesheet\" href=\"{root}{STYLE}\">\n\
         <script src=\"{root}{SCRIPT}\" defer></script>\n{script}</head>\n<body>\n\
         {header}{menu}{main}\n{form}{body}{neighbours}</main>\n{contents}</body>\n\
         </html>\n",
        title = markup::content(title),
        form = SEARCH_FORM,
        menu = sidebar::BUTTON,
        contents = Sidebar { current: name, root: &root, headings: &headings }.html(),
        neighbours = prev_next_links(name, &root),
    )
}

/// Renders the links from a page to its lessons and its exercise. `runs` is the URL of the web
/// page.
fn related_links(name: &str, runs: &str) -> String {
    let link = |Anchor { label, href }| {
        format!("<a href=\"{runs}{}\">{}</a>\n", markup::attribute(&href), markup::content(&label))
    };
    let links: String = related_to_page(name).into_iter().map(link).collect();
    if links.is_empty() { links } else { format!("<p class=\"related\">\n{links}</p>\n") }
}

/// Returns a page's title in the table of contents.
#[must_use]
pub fn title_of(name: &str) -> &'static str {
    let title = |entry| match entry {
        Entry::Page(listed, title) if listed == name => Some(title),
        _ => None,
    };
    contents().find_map(title).unwrap_or("Tribunal")
}

/// Renders the links to the previous and next pages.
fn prev_next_links(name: &str, root: &str) -> String {
    let index = PAGES.iter().position(|(listed, _)| *listed == name);
    let link = |index: Option<usize>, relation: &str| {
        let Some((name, _)) = index.and_then(|index| PAGES.get(index)) else {
            return String::new();
        };
        format!(
            "<a rel=\"{relation}\" href=\"{root}{}\">{}</a>\n",
            path_of(name),
            markup::content(title_of(name))
        )
    };
    let before = link(index.and_then(|index| index.checked_sub(1)), "prev");
    let after = link(index.map(|index| index + 1), "next");
    format!("<footer>\n{before}{after}</footer>\n")
}

/// Parses a page into Markdown events. The function rewrites links to point to rendered pages, adds
/// anchors to headings, and links commands to `page`, which runs them. The function also returns
/// the page's headings.
fn events<'a>(markdown: &'a str, page: Option<&str>) -> (Vec<Event<'a>>, Vec<Heading>) {
    let parser = TextMergeStream::new(Parser::new_ext(markdown, Options::ENABLE_TABLES));
    let mut events = Vec::new();
    // The heading that is being parsed: its index in `events` and its text.
    let mut heading: Option<(usize, String)> = None;
    // The language and text of the code block that is being parsed.
    let mut code: Option<(String, String)> = None;
    let mut headings: Vec<Heading> = Vec::new();
    // The link for the frame that the next code block shows.
    let mut frame: Option<FrameLink> = None;
    let mut columns = TableColumns::default();

    for mut event in parser {
        match &mut event {
            // Take the command from the comment, because the command shown inside the frame is
            // often truncated.
            Event::Html(comment) if comment.starts_with(FRAME) => {
                let command =
                    comment.trim_start_matches(FRAME).split(" -->").next().unwrap_or_default();
                frame = link_to_run(&format!("tribunal watch {command}"));
            }
            Event::Start(Tag::Heading { .. }) => heading = Some((events.len(), String::new())),
            Event::Start(Tag::CodeBlock(kind)) => {
                let language = if let CodeBlockKind::Fenced(language) = kind {
                    language.to_string()
                } else {
                    String::new()
                };
                code = Some((language, String::new()));
                continue;
            }
            Event::Text(text) if code.is_some() => {
                code.iter_mut().for_each(|(_, buffer)| buffer.push_str(text));
                continue;
            }
            Event::End(TagEnd::CodeBlock) => {
                let (language, text) = code.take().expect("a code block is open");
                let may_fold = headings.first().is_none_or(|title| title.text != SOURCE);
                events.push(Event::Html(
                    blocks::block(&language, &text, frame.as_ref(), may_fold).into(),
                ));
                if let (Some(page), Some(link)) =
                    (page, frame.take().or_else(|| link_to_run(&text)))
                {
                    let label = match link.get("at") {
                        _ if link.story.starts_with(PLAY) => "Open the playground in your browser",
                        Some(_) => "Open this step in your browser",
                        None => "Run it in your browser",
                    };
                    events.push(Event::Html(
                        format!(
                            "<p class=\"run\"><a href=\"{page}#{}\">{label}</a></p>\n",
                            markup::attribute(&link.to_string())
                        )
                        .into(),
                    ));
                }
                continue;
            }
            Event::Text(text) | Event::Code(text) => {
                if let Some((_, label)) = &mut heading {
                    *label += text;
                }
            }
            Event::End(TagEnd::Heading(level)) => {
                let (at, label) = heading.take().expect("a heading is open");
                if let Some(Event::Start(Tag::Heading { id, .. })) = events.get_mut(at) {
                    *id = Some(anchor(&label).into());
                }
                headings.push(Heading { level: *level, text: label });
            }
            Event::Start(Tag::Link { dest_url, .. }) => *dest_url = rewrite_link(dest_url),
            // Embed the pictures so that a page can be shared as a single file. Use an image
            // element, because the styles of an inline SVG would apply to the whole page.
            Event::Start(Tag::Image { dest_url, .. }) => {
                if let Some((_, svg)) = PICTURES.iter().find(|(name, _)| *name == &**dest_url) {
                    *dest_url = data_url(svg).into();
                }
            }
            // On a phone, a table can be wider than the page, so let it scroll independently.
            Event::Start(Tag::Table(_)) => {
                events.push(Event::Html("<div class=\"table\" tabindex=\"0\">\n".into()));
            }
            _ => {}
        }
        columns.label(&mut event);
        let ends_table = matches!(event, Event::End(TagEnd::Table));

        events.push(event);
        if ends_table {
            events.push(Event::Html("</div>\n".into()));
        }
    }
    (events, headings)
}

/// The headings of the table that is being rendered. A phone shows each row as a block, in which a
/// cell needs its heading.
#[derive(Default)]
struct TableColumns {
    headings: Vec<String>,
    /// The index of the next cell in a row of the table's body, or `None` outside the body.
    column: Option<usize>,
    is_in_head: bool,
}

impl TableColumns {
    fn label(&mut self, event: &mut Event<'_>) {
        match event {
            Event::Start(Tag::TableHead) => *self = Self { is_in_head: true, ..Self::default() },
            Event::End(TagEnd::TableHead) => self.is_in_head = false,
            Event::Start(Tag::TableRow) => self.column = Some(0),
            Event::Start(Tag::TableCell) if self.is_in_head => self.headings.push(String::new()),
            Event::Text(text) | Event::Code(text) if self.is_in_head => {
                self.headings.last_mut().into_iter().for_each(|it| *it += text);
            }
            Event::Start(Tag::TableCell) => {
                let heading = self
                    .column
                    .and_then(|column| self.headings.get(column))
                    .map_or("", String::as_str);
                *event = Event::InlineHtml(
                    format!("<td data-column=\"{}\">", markup::attribute(heading)).into(),
                );
                self.column = self.column.map(|column| column + 1);
            }
            _ => {}
        }
    }
}

/// The start of the comment that precedes a terminal UI frame. The rest of the comment is the
/// command that produces the frame.
const FRAME: &str = "<!-- shows watch ";

/// The title of the page that explains listings line by line. Those listings are always shown in full.
const SOURCE: &str = "A tour of the source code";

/// Finds the first command that watches, runs or plays a scenario, and returns its link.
fn link_to_run(text: &str) -> Option<FrameLink> {
    let is_command = |line: &&str| {
        ["tribunal watch ", "tribunal run ", "tribunal play"]
            .iter()
            .any(|start| line.starts_with(start))
    };
    // In a terminal UI frame, the command is either followed by spaces and the view tabs, or
    // embedded in the timeline's heading.
    let lines = text.lines().map(|line| line.trim_start_matches(['─', ' ']));
    let command = lines.into_iter().find(is_command)?.split("  ").next()?.split(" ─").next()?;
    let mut label = shlex::split(command)?.into_iter().skip(2);
    let scenario_name = match (command.starts_with("tribunal play"), label.next()) {
        (true, None) => PLAY.to_owned(),
        (is_play, scenario_name) => {
            let scenario_name =
                scenario_name.filter(|scenario_name| embedded(scenario_name).is_some())?;
            if is_play { format!("{PLAY}/{scenario_name}") } else { scenario_name }
        }
    };
    let mut link = FrameLink { story: scenario_name, options: Vec::new() };
    while let Some(word) = label.next() {
        let name = word.strip_prefix("--")?;
        // Copy only these options to the link, because all other options affect only the printed
        // output.
        if run_options::named(name).is_some() || FRAME_OPTIONS.contains(&name) {
            link = link.with(name, label.next()?);
        }
    }
    Some(link)
}

/// Rewrites a link such as `06-acknowledgments.md#why` to `06-acknowledgments.html#why`. Other
/// links are unchanged.
fn rewrite_link(link: &str) -> CowStr<'static> {
    let (file, anchor) = link
        .split_once('#')
        .map_or((link, String::new()), |(file, anchor)| (file, format!("#{anchor}")));
    match file.strip_suffix(".md") {
        Some(name) if !file.contains("://") => format!("{}{anchor}", path_of(name)).into(),
        _ => link.to_owned().into(),
    }
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};

    use super::*;

    /// Returns the text between each occurrence of `before` and the next quotation mark.
    fn attributes<'a>(text: &'a str, before: &'a str) -> impl Iterator<Item = &'a str> {
        text.split(before).skip(1).filter_map(|rest| rest.split('"').next())
    }

    /// Resolves a relative link to a file and an anchor. For example, `../y.html#z` on the page
    /// `museum/x.html` resolves to `y.html` and `z`.
    fn resolved(page: &str, link: &str) -> (String, String) {
        let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
        if file.is_empty() {
            return (page.to_owned(), anchor.to_owned());
        }
        let mut folders: Vec<&str> = page.split('/').collect();
        folders.pop();
        for part in file.split('/') {
            if part == ".." {
                folders.pop().expect("a link stays in the site");
            } else {
                folders.push(part);
            }
        }
        (folders.join("/"), anchor.to_owned())
    }

    #[test]
    #[ignore = "slow"]
    fn all_links_and_anchors_resolve() {
        let files: BTreeMap<String, String> =
            files(SiteExtras::default()).map(|file| (file.path, file.text)).collect();
        let anchors: BTreeMap<&str, BTreeSet<&str>> = files
            .iter()
            .map(|(path, text)| (path.as_str(), attributes(text, " id=\"").collect()))
            .collect();
        let mut links = 0;
        for (path, text) in &files {
            let outline: Vec<&str> = text
                .split("<nav ")
                .skip(1)
                .flat_map(|sidebar| attributes(sidebar, "href=\"#"))
                .collect();
            assert_eq!(
                outline.iter().collect::<BTreeSet<_>>().len(),
                outline.len(),
                "{path} repeats a heading: {outline:?}"
            );
            for link in attributes(text, "href=\"").filter(|link| !link.contains("://")) {
                let (file, anchor) = resolved(path, link);
                let file_anchors = anchors.get(file.as_str()).unwrap_or_else(|| {
                    panic!("{path} links to {link}, but the file does not exist")
                });
                assert!(
                    anchor.is_empty() || file_anchors.contains(anchor.as_str()),
                    "{path} links to {link}, but the heading does not exist"
                );
                links += 1;
            }
        }
        assert!(links > 1_000, "the site has only {links} links");
    }

    #[test]
    fn renders_every_frame_as_image() {
        let chapters = PAGES.iter().filter(|(_, markdown)| markdown.contains(FRAME));

        let mut pictures = 0;
        for (name, markdown) in tribunal_tests::first_or_all(chapters) {
            let frames = markdown.matches(FRAME).count();
            assert_eq!(
                page(name, markdown, SiteExtras::default())
                    .matches("<figure class=\"frame\">")
                    .count(),
                frames,
                "{name}"
            );
            pictures += frames;
        }
        assert!(pictures > 0, "no page has a screen capture");
    }

    #[test]
    fn example_command_gets_link_that_opens_same_run_in_browser() {
        let frame = " tribunal watch 06-lost-ack --at 872          1 [2 Logs] 3";
        let run = "tribunal run 06-lost-ack --set producer.shop.acks=all --quiet";
        let markdown = format!(
            "```text\n{frame}\n```\n\n```text\n{run}\n```\n\n```text\ntribunal run mine.toml\n\
             ```\n"
        );
        let extras = SiteExtras { page: Some("../index.html"), script: None };
        let text = page("museum/r1-truncate-hw", &markdown, extras);
        let links: Vec<&str> = attributes(&text, "class=\"run\"><a href=\"").collect();
        let at = "../../index.html#06-lost-ack";
        assert_eq!(links, [format!("{at}?at=872"), format!("{at}?set=producer.shop.acks=all")]);
        assert!(
            !page("06-lost-ack", &markdown, SiteExtras::default()).contains("class=\"run\""),
            "a site without the web app has no run links"
        );
    }

    #[test]
    fn chapter_has_the_header_of_the_site_and_links_to_its_lesson_and_exercise() {
        let text = page(
            "06-acknowledgments",
            "# Title\n",
            SiteExtras { page: Some("../index.html"), script: None },
        );
        for fragment in ["lessons", "play", "learn", "museum", "06-lost-ack", "learn/06-durable"] {
            assert!(text.contains(&format!("href=\"../index.html#{fragment}\"")), "{fragment}");
        }
    }

    #[test]
    fn table_cell_carries_the_heading_of_its_column() {
        let text =
            page("06-lost-ack", "| key | `a<b` |\n|---|---|\n| x | y |\n", SiteExtras::default());
        assert!(
            text.contains("<td data-column=\"key\">x</td><td data-column=\"a&lt;b\">y</td>"),
            "{text}"
        );
    }

    #[test]
    fn chapter_without_a_simulator_shows_its_images() {
        let html =
            file("03-offset-commits.html", SiteExtras::default()).expect("the chapter exists").text;
        assert_eq!(html.matches("<img src=\"data:image/svg+xml;base64,P").count(), 4);
        assert!(!html.contains(CHAPTER_SCRIPT) && html.contains("<pre"));
    }

    #[test]
    fn long_code_listings_are_collapsed_except_in_the_source_tour() {
        let listing = format!("```rust\n{}```\n", "let a = 1;\n".repeat(12));
        let render = |title: &str| {
            page(
                "06-lost-ack",
                &format!("# {title}\n\n## Part\n\n{listing}"),
                SiteExtras::default(),
            )
        };
        let (explained, other) = (render(SOURCE), render("Other"));
        let html = format!("{explained}{other}");
        assert!(
            !explained.contains("more lines") && other.contains("<summary>7 more lines</summary>"),
            "{html}"
        );
        assert_eq!(html.matches("<span class=\"keyword\">let</span>").count(), 24);
    }

    #[test]
    fn escapes_page_text() {
        let page = page(
            "06-lost-ack",
            "# `a<b>` & c\n\n```text\n<script>x</script>\n```\n",
            SiteExtras::default(),
        );
        assert!(page.contains("<h1 id=\"ab--c\"><code>a&lt;b&gt;</code> &amp; c</h1>"), "{page}");
        assert!(page.contains("&lt;script&gt;x&lt;/script&gt;"), "{page}");
    }
}
