//! Renders the sidebar, which contains the table of contents and an outline of the current page.
//!
//! The sidebar works without a script. Each part of the book is a `details` element, which is open
//! if it contains the current page. On a narrow screen, the sidebar is a popover that [`BUTTON`]
//! opens. `web/site/page/book.js` marks the section that is being read and keeps that entry in
//! view.

use pulldown_cmark::HeadingLevel;
use tribunal_book::{Entry, contents, parent};
use tribunal_console::markup;

use super::{anchor, path_of, title_of};

/// The bar at the top of a narrow screen, whose button opens the sidebar.
pub(super) const BUTTON: &str = "<div class=\"menu\" role=\"region\" \
                                 aria-label=\"Contents\"><button \
                                 popovertarget=\"chapters\">Contents</button></div>\n";

/// A heading of the current page.
pub(super) struct Heading {
    pub(super) level: HeadingLevel,
    pub(super) text: String,
}

pub(super) struct Sidebar<'a> {
    /// The name of the current page.
    pub(super) current: &'a str,
    /// The relative path from the current page to the book's directory.
    pub(super) root: &'a str,
    pub(super) headings: &'a [Heading],
}

impl Sidebar<'_> {
    pub(super) fn html(&self) -> String {
        let mut parts: Vec<(&str, Vec<&str>)> = vec![("", Vec::new())];
        for entry in contents() {
            match entry {
                Entry::Part(title) => parts.push((title, Vec::new())),
                Entry::Page(name, _) => {
                    parts
                        .last_mut()
                        .expect("the list starts with the pages that precede all parts")
                        .1
                        .push(name);
                }
            }
        }
        let part = |(title, pages): &(&str, Vec<&str>)| {
            let items: String = pages
                .iter()
                .filter(|name| parent(name).is_none())
                .map(|name| self.item(name, pages))
                .collect();
            match *title {
                "" => format!("<ul>\n{items}</ul>\n"),
                _ => details(&markup::content(title), &items, pages.contains(&self.current)),
            }
        };
        format!(
            "<nav id=\"chapters\" aria-label=\"Contents\" popover>\n{}</nav>\n",
            parts.iter().map(part).collect::<String>()
        )
    }

    /// Renders the entry for a page, followed by those of `pages` that are listed under it.
    fn item(&self, name: &str, pages: &[&str]) -> String {
        let is_current = name == self.current;
        let (current_attribute, outline) = if is_current {
            (" aria-current=\"page\"", self.outline())
        } else {
            ("", String::new())
        };
        let children: Vec<&str> =
            pages.iter().copied().filter(|page| parent(page) == Some(name)).collect();
        let items: String = children.iter().map(|child| self.item(child, &[])).collect();
        let is_open = is_current || children.contains(&self.current);
        let nested = match children.len() {
            0 => String::new(),
            1 => details("1 subpage", &items, is_open),
            count => details(&format!("{count} subpages"), &items, is_open),
        };
        let title = markup::content(title_of(name));
        format!(
            "<li><a href=\"{}{}\"{}{current_attribute}>{title}</a>{outline}{nested}</li>\n",
            self.root,
            path_of(name),
            super::live::tasks(name)
        )
    }

    fn outline(&self) -> String {
        let item = |heading: &Heading| {
            let class = match heading.level {
                HeadingLevel::H2 => "",
                HeadingLevel::H3 => " class=\"subsection\"",
                _ => return None,
            };
            Some(format!(
                "<li{class}><a href=\"#{}\">{}</a></li>\n",
                anchor(&heading.text),
                markup::content(&heading.text)
            ))
        };
        let items: String = self.headings.iter().filter_map(item).collect();
        if items.is_empty() {
            items
        } else {
            format!("\n<ul id=\"outline\" aria-label=\"On this page\">\n{items}</ul>\n")
        }
    }
}

fn details(summary: &str, items: &str, is_open: bool) -> String {
    format!(
        "<details{}><summary>{summary}</summary>\n<ul>\n{items}</ul>\n</details>\n",
        if is_open { " open" } else { "" }
    )
}

#[cfg(test)]
mod tests {
    use tribunal_book::PAGES;

    use super::super::{SiteExtras, page};
    use super::*;

    fn between<'a>(text: &'a str, before: &'a str, after: &'a str) -> Vec<&'a str> {
        text.split(before).skip(1).filter_map(|rest| rest.split(after).next()).collect()
    }

    #[test]
    fn lists_each_page_once_and_expands_current_group() {
        for (current, open) in [
            ("06-acknowledgments", ["Course: the basics"].as_slice()),
            ("serve", &["Manual", "4 subpages"]),
            ("control-api", &["Manual", "4 subpages"]),
            ("introduction", &[]),
        ] {
            let html = Sidebar { current, root: "", headings: &[] }.html();
            assert_eq!(between(&html, "<details open><summary>", "<"), open, "{current}");
            assert_eq!(
                between(&html, "href=\"", "\""),
                PAGES.iter().map(|(name, _)| path_of(name)).collect::<Vec<_>>()
            );
            assert_eq!(between(&html, "aria-current=\"page\">", "<"), [title_of(current)]);
            assert!(!html.contains("id=\"outline\""), "a page without sections has no outline");
        }
    }

    #[test]
    fn outline_lists_sections_and_subsections() {
        let markdown =
            "# Title\n\n## `a<b>`\n\n```text\n## code\n```\n\n### Two words\n\n#### Detail\n";
        let html = page("06-acknowledgments", markdown, SiteExtras::default());
        let expected = "<li><a href=\"#ab\">a&lt;b&gt;</a></li>\n\
                        <li class=\"subsection\"><a href=\"#two-words\">Two words</a></li>\n";
        assert_eq!(between(&html, "aria-label=\"On this page\">\n", "</ul>"), [expected]);
    }
}
