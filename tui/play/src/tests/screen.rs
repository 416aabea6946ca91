//! The terminal's frames and keys.

use ratatui_core::layout::{Position, Rect};
use tribunal_screen::export::Format;
use tribunal_screen::screen::keys::{KeyCode, PressedKey};

use super::started_playground;
use crate::terminal::PlayScreen;
use crate::{MenuId, Message};

const AREA: Rect = Rect::new(0, 0, 80, 24);

/// Types keys. `~` lets two simulated seconds pass.
fn type_keys(keys: &str) -> PlayScreen {
    let mut screen = PlayScreen::new(started_playground());
    for key in keys.chars() {
        match key {
            '~' => screen.playground.wait(2_000),
            '\n' => screen.press(PressedKey::Code(KeyCode::Enter)),
            '\t' => screen.press(PressedKey::Code(KeyCode::Tab)),
            '\u{1b}' => screen.press(PressedKey::Code(KeyCode::Esc)),
            ch => screen.press(PressedKey::Char(ch)),
        }
    }
    screen
}

fn text(screen: &PlayScreen) -> String {
    Format::Text.print(&screen.frame(AREA))
}

#[test]
fn frames_match_snapshots() {
    insta::assert_snapshot!("rebalanced", text(&type_keys("s~+~")));
    insta::assert_snapshot!("broker-menu", text(&type_keys("b1")));
    insta::assert_snapshot!("lost", text(&type_keys("e12~b13p1~b11~")));
}

#[test]
fn playground_docs_list_every_key_binding_and_challenge() {
    let page = tribunal_book::PAGES.iter().find(|(name, _)| *name == "playground").expect("the book has the page").1;
    assert!(crate::terminal::KEYS.iter().all(|(key, text)| page.contains(&format!("| `{key}` | {text} |"))));
    assert!(crate::challenge::CHALLENGES.iter().all(|challenge| page.contains(challenge.goal)));
}

#[test]
fn plus_and_minus_keys_add_and_remove_items_in_selected_column() {
    let brokers = |keys| type_keys(keys).playground.cluster_state().brokers().iter().map(|broker| broker.0).collect::<Vec<_>>();
    assert_eq!(brokers("\t+~"), [1, 2, 3, 4]);
    assert_eq!(brokers("\t+~-~"), [1, 2, 3]);
    assert_eq!(brokers("b+~bj-~"), [1, 3, 4]);
    assert!(text(&type_keys("t-")).contains("INVALID_PARTITIONS"));
}

#[test]
fn sends_typed_key_and_escape_closes_submenu() {
    assert!(type_keys("p4q s+\n~").playground.narrative().contains("\"q s+\""));
    assert_eq!(type_keys("b1\u{1b}").playground.menu, Some(MenuId::Brokers));
    assert_eq!(type_keys("b1\u{1b}\u{1b}").playground.menu, None);
}

#[test]
fn clicking_process_opens_its_menu() {
    for name in ["b2", "p1", "c1"] {
        let mut screen = type_keys("");
        let rendered = text(&screen);
        let (row, line) = (0..).zip(rendered.lines()).find(|(_, line)| line.contains(name)).expect("the process is shown");
        let column = line.split(name).next().unwrap_or_default().chars().count();
        screen.click(AREA, Position::new(u16::try_from(column).expect("the line is short"), row));
        assert_eq!(screen.playground.menu, Some(super::process(name)));
    }
}

#[test]
fn actions_have_kafka_equivalents_and_menus_render_at_any_size() {
    let mut screen = type_keys("l+\t+~");
    let now = screen.playground.cluster_state();
    assert!(
        now.available_actions().len() > 80 && now.available_actions().iter().all(|action| action.kafka_equivalent(&now).len() > 10)
    );
    for message in screen.playground.columns().into_iter().map(Message::Open).chain([Message::Why, Message::Quit]) {
        screen.playground.update(message);
        for (columns, rows) in [(0, 0), (1, 1), (59, 30), (60, 20), (300, 90)] {
            let rendered = Format::Text.print(&screen.frame(Rect::new(0, 0, columns, rows)));
            assert_eq!(rendered.contains("needs a terminal"), columns == 59, "{rendered}");
        }
    }
}
