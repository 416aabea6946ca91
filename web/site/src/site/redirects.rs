//! Renders the redirects of `book/src/moved.tsv`. `web/site/page/book.js` follows them.

use std::collections::BTreeMap;

use tribunal_book::{MovedPage, moved_sections};
use tribunal_console::markup;

use super::{SCRIPT, path_of, title_of};

/// Returns the link from the page `from` to a page or one of its sections.
fn link(from: &str, page: &str, anchor: Option<&str>) -> String {
    let anchor = anchor.map(|anchor| format!("#{anchor}")).unwrap_or_default();
    format!("{}{}{anchor}", "../".repeat(from.matches('/').count()), path_of(page))
}

/// Returns a page that redirects to another page. The script preserves the anchor of the old URL,
/// which a meta refresh would drop.
pub(super) fn page(moved: MovedPage) -> String {
    let (root, target) =
        ("../".repeat(moved.old.matches('/').count()), link(moved.old, moved.new, moved.anchor));
    format!(
        "<!doctype html>\n<meta charset=\"utf-8\">\n\
         <meta http-equiv=\"refresh\" content=\"0; url={target}\">\n<title>{title}</title>\n\
         <a id=\"moved\" href=\"{target}\">{title}</a>\n\
         {sections}<script src=\"{root}{SCRIPT}\"></script>\n",
        title = markup::content(title_of(moved.new)),
        sections = sections(moved.old),
    )
}

/// Returns an element that maps each former anchor of a page to its current address.
pub(super) fn sections(page: &str) -> String {
    let of_page = moved_sections().filter(|(_, moved)| moved.old == page);
    let links: BTreeMap<&str, String> =
        of_page.map(|(anchor, moved)| (anchor, link(page, moved.new, moved.anchor))).collect();
    if links.is_empty() {
        return String::new();
    }
    format!(
        "<script id=\"moved-sections\" type=\"application/json\">{}</script>\n",
        serde_json::json!(links)
    )
}

#[cfg(test)]
mod tests {
    use tribunal_book::{PAGES, locate, redirects};

    use super::super::{SiteExtras, anchor, file};
    use super::*;
    use crate::search::section_range;

    fn exists(page: &str, section: Option<&str>) -> bool {
        let Some((_, markdown)) = PAGES.iter().find(|(name, _)| *name == page) else {
            return false;
        };
        let title = anchor(markdown.lines().next().unwrap_or_default().trim_start_matches('#'));
        section.is_none_or(|section| section == title || section_range(markdown, section).is_some())
    }

    #[test]
    fn every_address_of_earlier_releases_resolves() {
        let addresses = include_str!("../../../../tests/data/book-addresses.txt")
            .lines()
            .filter(|line| !line.starts_with('#'));
        let lost: Vec<&str> = tribunal_tests::sample(addresses, 5)
            .filter(|address| !locate(address).is_some_and(|(page, at)| exists(page, at)))
            .collect();
        assert!(lost.is_empty(), "add redirects to book/src/moved.tsv for {lost:?}");
    }

    #[test]
    fn every_redirect_leads_from_former_address_to_current_one() {
        let all: Vec<_> = redirects()
            .map(|moved| (None, moved))
            .chain(moved_sections().map(|(at, moved)| (Some(at), moved)))
            .collect();
        let table = include_str!("../../../../book/src/moved.tsv");
        assert_eq!(
            all.len(),
            table.lines().filter(|line| !line.starts_with('#')).count(),
            "each line needs a tab"
        );
        for (section, moved) in all {
            assert!(
                !exists(moved.old, section) && exists(moved.new, moved.anchor),
                "{section:?} of {moved:?}"
            );
        }
    }

    #[test]
    fn old_page_links_to_its_successor_and_to_its_moved_sections() {
        let moved = page(MovedPage { old: "museum/old", new: "checks", anchor: Some("why") });
        assert!(moved.contains("url=../checks.html#why\""), "{moved}");
        let text = |path| file(path, SiteExtras::default()).expect("the file exists").text;
        assert!(text("06-lost-ack.html").contains("href=\"06-acknowledgments.html\""));
        assert!(text("06-lost-ack.html").contains("\"why\":\"06-acknowledgments.html#"));
        assert!(
            text("glossary.html").contains("\"partition-logs\":\"events.html#partition-logs\"")
        );
    }
}
