//! Tests the structure of the chapters, and the tour of the source code.

use tribunal_site::chapter::{declarations, without_parts};
use tribunal_site::site::title_of;

use super::{pages, text, tribunal};

pub(super) fn chapters() -> impl Iterator<Item = (String, String)> {
    pages().into_iter().filter(|(page, _)| {
        ["what-is-kafka.md", "connect-and-streams.md"].contains(&page.as_str())
            || page.starts_with(|it: char| it.is_ascii_digit())
    })
}

#[test]
fn chapter_is_complete_without_folds_and_answers_its_questions() {
    for (page, text) in chapters() {
        let title = format!("# {}", title_of(page.trim_end_matches(".md")));
        assert_eq!(text.lines().next(), Some(&*title));
        let own = without_parts(&text);
        assert!(!own.contains("<details") && !own.contains("```rust"), "{page}");
        for part in
            ["\n## In your own code\n", "\n## Summary\n", "<!-- shows examples/", "\nNext: ["]
        {
            assert!(text.contains(part), "{page} lacks {part:?}");
        }
        let figures = declarations(&own);
        assert_eq!(
            figures.len(),
            text.matches("<!-- figure").count(),
            "{page} has a misplaced figure"
        );
        let questions = figures.iter().filter(|it| !it.question.is_empty()).count();
        assert!(questions >= 2, "{page} has {questions} questions");
        assert_eq!(text.matches("](../answers/").count(), questions, "{page}");
        assert_eq!(
            text.matches("<!-- task -->").count(),
            text.matches("<!-- exercise ").count(),
            "{page}"
        );
    }
}

#[test]
fn book_command_hides_answer_unless_asked() {
    let (hidden, shown) = (text(&tribunal("book 3")), text(&tribunal("book 3 --answers")));
    let answer = "Alice gets two parcels.";
    assert!(hidden.contains("with --answers.)\n") && !hidden.contains(answer), "{hidden}");
    assert!(shown.contains(answer), "{shown}");
}

/// The listings are regenerated from the source code, so this test also notices an explanation that
/// a change has made stale.
#[test]
fn rust_listings_contain_lines_that_text_quotes() {
    let mut listings = 0;
    for (page, source) in pages().into_iter().filter(|(page, _)| page == "source-tour.md") {
        for listing in source.split("```rust\n").skip(1) {
            let (code, explanation) = listing.split_once("\n```\n").expect("the listing is closed");
            let quotes: Vec<&str> = explanation
                .lines()
                .filter_map(|line| line.strip_prefix("* `")?.split('`').next())
                .collect();
            assert!(
                quotes.len() >= 2,
                "{page}: explain at least two lines in a list after this listing:\n{code}"
            );
            for quote in quotes {
                assert!(
                    code.contains(quote),
                    "{page} explains `{quote}`, which is not in the listing"
                );
            }
            listings += 1;
        }
    }
    assert!(listings > 20, "the tour has only {listings} Rust listings");
}

#[test]
fn every_lesson_has_a_chapter() {
    let page_of = |lesson: &str| {
        tribunal_course::internal::Chapter::of_lesson(lesson).map(|chapter| chapter.page)
    };
    for (lesson, _) in tribunal_core::scenario::LESSONS {
        assert!(page_of(lesson).is_some(), "{lesson} has no chapter");
    }
    assert_eq!(page_of("05-pull"), Some("05-replication"));
    assert_eq!(page_of("05-two-seconds"), Some("05b-network-partitions"));
}
