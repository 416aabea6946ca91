//! Tests `tribunal book WORDS`.

use super::{text, tribunal};

#[test]
fn words_open_page_on_their_subject() {
    for (words, title) in [
        ("glossary", "Glossary\n="),
        ("Test your app", "Test your application\n="),
        ("install", "Install Tribunal\n="),
    ] {
        assert!(text(&tribunal(&format!("book {words}"))).starts_with(title), "{words}");
    }
}

#[test]
fn other_words_list_commands_that_print_matching_sections() {
    let list = text(&tribunal("book what does the healthy check verify"));
    let command = list
        .lines()
        .find_map(|line| line.strip_prefix("  tribunal "))
        .expect("the list has a command");
    let section = text(&tribunal(command));
    assert!(
        section.starts_with("The `healthy` check\n-")
            && section.ends_with("The whole page: tribunal book checks\n"),
        "{section}"
    );
}

#[test]
fn search_without_match_or_with_too_much_text_fails() {
    for (words, message) in [
        ("qqqq zzzz".to_owned(), "no page of the book matches"),
        ("word ".repeat(500), "more than 2000 bytes"),
    ] {
        let output = tribunal(&format!("book {words}"));
        assert!(
            output.status.code() == Some(2)
                && String::from_utf8_lossy(&output.stderr).contains(message),
            "{output:?}"
        );
    }
}
