//! The terminal's frames and keys.

use ratatui_core::layout::{Position, Rect};
use tribunal_screen::export::Format;
use tribunal_screen::screen::keys::{KeyCode, PressedKey};

use super::started;
use crate::terminal::PlayScreen;
use crate::{MenuId, Message};

const AREA: Rect = Rect::new(0, 0, 80, 24);

/// Types keys. `~` lets two simulated seconds pass.
fn typed(keys: &str) -> PlayScreen {
    let mut screen = PlayScreen::new(started());
    for key in keys.chars() {
        match key {
            '~' => screen.playground.wait(2_000),
            '\n' => screen.press(PressedKey::Code(KeyCode::Enter)),
            '\t' => screen.press(PressedKey::Code(KeyCode::Tab)),
            '\u{1b}' => screen.press(PressedKey::Code(KeyCode::Esc)),
            letter => screen.press(PressedKey::Char(letter)),
        }
    }
    screen
}

fn text(screen: &PlayScreen) -> String {
    Format::Text.print(&screen.frame(AREA))
}

#[test]
fn frames() {
    insta::assert_snapshot!("rebalanced", text(&typed("s~+~")));
    insta::assert_snapshot!("broker-menu", text(&typed("b1")));
    insta::assert_snapshot!("lost", text(&typed("e12~b13p1~b11~")));
}

#[test]
fn the_book_lists_every_key_and_every_challenge() {
    let page = tribunal_book::PAGES.iter().find(|(name, _)| *name == "playground").expect("the book has the page").1;
    assert!(crate::terminal::KEYS.iter().all(|(key, text)| page.contains(&format!("| `{key}` | {text} |"))));
    assert!(crate::challenge::CHALLENGES.iter().all(|challenge| page.contains(challenge.goal)));
}

#[test]
fn plus_and_minus_apply_to_the_selected_menu_or_row() {
    let brokers = |keys| typed(keys).playground.situation().brokers().iter().map(|broker| broker.0).collect::<Vec<_>>();
    assert_eq!(brokers("\t+~"), [1, 2, 3, 4]);
    assert_eq!(brokers("\t+~-~"), [1, 2, 3]);
    assert_eq!(brokers("b+~bj-~"), [1, 3, 4]);
    assert!(text(&typed("t-")).contains("INVALID_PARTITIONS"));
}

#[test]
fn a_typed_key_is_sent_and_escape_goes_back_one_menu() {
    assert!(typed("p4q s+\n~").playground.story().contains("\"q s+\""));
    assert_eq!(typed("b1\u{1b}").playground.menu, Some(MenuId::Brokers));
    assert_eq!(typed("b1\u{1b}\u{1b}").playground.menu, None);
}

#[test]
fn a_click_on_a_process_opens_its_menu() {
    for name in ["b2", "p1", "c1"] {
        let mut screen = typed("");
        let shown = text(&screen);
        let (row, line) = (0..).zip(shown.lines()).find(|(_, line)| line.contains(name)).expect("the process is shown");
        let column = line.split(name).next().unwrap_or_default().chars().count();
        screen.click(AREA, Position::new(u16::try_from(column).expect("the line is short"), row));
        assert_eq!(screen.playground.menu, Some(super::process(name)));
    }
}

#[test]
fn every_action_shows_its_equivalent_and_every_size_can_be_drawn() {
    let mut screen = typed("l+\t+~");
    let now = screen.playground.situation();
    assert!(now.offered().len() > 80 && now.offered().iter().all(|action| action.equivalent(&now).len() > 10));
    for message in screen.playground.columns().into_iter().map(Message::Open).chain([Message::Why, Message::Quit]) {
        screen.playground.update(message);
        for (columns, rows) in [(0, 0), (1, 1), (59, 30), (60, 20), (300, 90)] {
            let shown = Format::Text.print(&screen.frame(Rect::new(0, 0, columns, rows)));
            assert_eq!(shown.contains("needs a terminal"), columns == 59, "{shown}");
        }
    }
}
