//! Turns key presses into messages.

use tribunal_screen::screen::keys::{KeyCode, PressedKey};

use super::PlayScreen;
use crate::action::Action;
use crate::menu::{Menu, MenuId};
use crate::playground::Message;

/// The keys and their descriptions, for the help and the book.
pub const KEYS: [(&str, &str); 15] = [
    ("p t c b e g m", "open a menu; Tab selects one, and Enter opens it"),
    ("1 to 9", "choose a row of the open menu"),
    ("s", "send a record"),
    ("l", "start or stop a steady load"),
    ("+ -", "add or remove a producer, partition, consumer or broker"),
    ("Space", "pause or play"),
    ("← →", "go to the previous or the next step"),
    ("< >", "play slower or faster"),
    ("Home End", "go to the start or the end of the timeline"),
    ("u", "undo the last action"),
    ("w", "explain why the last step happened"),
    ("r", "show or hide the replicas"),
    ("↑ ↓", "select a partition, which brings it into view"),
    ("S", "save the session as a scenario"),
    ("q", "quit"),
];

/// Returns the key that opens one of the menus that are always available.
pub(super) fn shortcut_key(menu: &MenuId) -> char {
    match menu {
        MenuId::Producers => 'p',
        MenuId::Topic => 't',
        MenuId::Consumers => 'c',
        MenuId::Brokers => 'b',
        MenuId::Settings => 'e',
        MenuId::Challenges => 'g',
        MenuId::Applications => 'a',
        _ => 'm',
    }
}

pub(super) fn press(screen: &mut PlayScreen, key: PressedKey) {
    if std::mem::take(&mut screen.shows_help) && !matches!(key, PressedKey::Char('q') | PressedKey::Control('c')) {
        return;
    }
    let menu = screen.playground.menu.as_ref().and_then(|id| screen.playground.menu(id));
    let message = match (key, screen.playground.key_prompt.clone(), menu) {
        (PressedKey::Control('c'), _, Some(Menu { id: MenuId::Quit, .. })) => Some(Message::Discard),
        (PressedKey::Control('c'), ..) => Some(Message::Quit),
        (_, Some(producer), _) => handle_prompt_key(screen, key, producer),
        (_, _, Some(menu)) => handle_menu_key(screen, key, &menu),
        _ => handle_diagram_key(screen, key),
    };
    message.into_iter().for_each(|message| screen.send(message));
}

fn handle_prompt_key(screen: &mut PlayScreen, key: PressedKey, producer: String) -> Option<Message> {
    match key {
        PressedKey::Char(ch) if screen.input.len() < 200 => screen.input.push(ch),
        PressedKey::Code(KeyCode::Backspace) => _ = screen.input.pop(),
        PressedKey::Code(KeyCode::Enter) => return Some(Message::Act(Action::Send { producer, key: screen.input.clone() })),
        PressedKey::Code(KeyCode::Esc) => return Some(Message::Close),
        _ => {}
    }
    None
}

/// Returns the column to the right of the selected one, or to the left of it.
fn neighbor(screen: &PlayScreen, is_next: bool) -> MenuId {
    let columns = screen.playground.columns();
    let index = columns.iter().position(|column| *column == screen.column).unwrap_or(0);
    columns.iter().cycle().nth(index + if is_next { 1 } else { columns.len() - 1 }).cloned().unwrap_or(MenuId::Brokers)
}

fn handle_menu_key(screen: &mut PlayScreen, key: PressedKey, menu: &Menu) -> Option<Message> {
    let (count, chosen) = (menu.choices.len().max(1), |row: usize| menu.choices.get(row).map(|choice| choice.message.clone()));
    match key {
        PressedKey::Code(KeyCode::Down) | PressedKey::Char('j') => screen.row = (screen.row + 1) % count,
        PressedKey::Code(KeyCode::Up) | PressedKey::Char('k') => screen.row = (screen.row + count - 1) % count,
        PressedKey::Code(KeyCode::Enter) => return chosen(screen.row),
        PressedKey::Char(digit @ '1'..='9') => {
            screen.row = usize::try_from(digit.to_digit(10)? - 1).ok().filter(|row| *row < count)?;
            return chosen(screen.row);
        }
        PressedKey::Code(KeyCode::Esc | KeyCode::Left | KeyCode::Backspace) if !screen.parents.is_empty() => {
            let (parent, row) = screen.parents.pop()?;
            screen.playground.update(Message::Open(parent));
            screen.row = row;
        }
        PressedKey::Code(KeyCode::Right | KeyCode::Tab) => return Some(Message::Open(neighbor(screen, true))),
        PressedKey::Code(KeyCode::Left | KeyCode::BackTab) => return Some(Message::Open(neighbor(screen, false))),
        PressedKey::Char('-') => {
            let process = chosen(screen.row).and_then(|message| match message {
                Message::Open(id @ MenuId::Process(_)) => Some(id),
                _ => None,
            });
            return Some(Message::Remove(process.unwrap_or_else(|| menu.id.clone())));
        }
        _ => return handle_diagram_key(screen, key),
    }
    None
}

fn handle_diagram_key(screen: &mut PlayScreen, key: PressedKey) -> Option<Message> {
    Some(match key {
        PressedKey::Char('s') => Message::Send,
        PressedKey::Char('l') => Message::Load,
        PressedKey::Char('+' | '=') => Message::Add(screen.column.clone()),
        PressedKey::Char('-') => Message::Remove(screen.column.clone()),
        PressedKey::Char(' ') => Message::PlayOrPause,
        PressedKey::Char('<' | ',') => Message::Slower,
        PressedKey::Char('>' | '.') => Message::Faster,
        PressedKey::Char('u') => Message::Undo,
        PressedKey::Char('w') => Message::Why,
        PressedKey::Char('r') => Message::Replicas,
        PressedKey::Char('S') => Message::Save,
        PressedKey::Char('q') => Message::Quit,
        PressedKey::Char('?') => {
            screen.shows_help = true;
            Message::Close
        }
        PressedKey::Char(pressed) => Message::Open(screen.playground.columns().into_iter().find(|id| shortcut_key(id) == pressed)?),
        PressedKey::Code(KeyCode::Enter) => Message::Open(screen.column.clone()),
        PressedKey::Code(code @ (KeyCode::Tab | KeyCode::BackTab)) => {
            screen.column = neighbor(screen, code == KeyCode::Tab);
            return None;
        }
        PressedKey::Code(KeyCode::Left) => Message::Back,
        PressedKey::Code(KeyCode::Right) => Message::Forward,
        PressedKey::Code(code @ (KeyCode::Up | KeyCode::Down)) => Message::Select { is_next: code == KeyCode::Down },
        PressedKey::Code(KeyCode::Home) => Message::Seek(0),
        PressedKey::Code(KeyCode::End) => Message::Seek(u64::MAX),
        PressedKey::Code(KeyCode::Esc) => Message::Close,
        _ => return None,
    })
}
