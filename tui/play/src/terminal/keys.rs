//! Turns key presses into messages.

use tribunal_core::ids::ProcessId;
use tribunal_screen::flow::diagram::ObjectId;
use tribunal_screen::internal::{HelpPage, LiveDetail};
use tribunal_screen::screen::command::{ClusterCommand, Command};
use tribunal_screen::screen::keys::{self, KeyCode, PressedKey};
use tribunal_screen::screen::model::ScreenOverlay;
use tribunal_screen::screen::{ScreenMessage, ViewKind};

use super::PlayScreen;
use crate::action::Action;
use crate::menu::{Menu, MenuId};
use crate::playground::Message;

/// A summary of the most important keys. The complete table is [`keys::BINDINGS`], which `watch`
/// uses too.
pub const KEYS: [(&str, &str); 15] = [
    ("↑ ↓", "select an object"),
    ("Enter", "open the selected object, or list its actions"),
    ("Esc", "go back"),
    ("p t c b f g o", "open a menu, in which a digit chooses a row"),
    ("s T", "send a record; start or stop a steady load"),
    ("+ -", "add or remove a consumer, or an object like the selected one"),
    ("Space", "pause or play"),
    ("← →", "go to the previous or the next step"),
    ("< >", "play slower or faster"),
    ("Tab", "change between the stage and the table"),
    ("1 2 3 4", "choose a view"),
    ("u", "undo the last action"),
    ("w", "explain why the last step happened"),
    ("S", "save the session as a scenario"),
    ("q", "quit"),
];

/// Returns the key that opens one of the menus that are always available.
pub(super) fn shortcut_key(menu: &MenuId) -> char {
    match menu {
        MenuId::Producers => 'p',
        MenuId::Topic => 't',
        MenuId::Consumers | MenuId::Applications => 'c',
        MenuId::Brokers => 'b',
        MenuId::Settings => 'f',
        MenuId::Challenges => 'g',
        _ => 'o',
    }
}

pub(super) fn press(screen: &mut PlayScreen, key: PressedKey) {
    let is_quit = matches!(key, PressedKey::Char('q') | PressedKey::Control('c'));
    if let Some(page) = screen.help.take().filter(|_| !is_quit) {
        screen.help = page.next().filter(|_| key == PressedKey::Char('?'));
        return;
    }
    let menu = screen.playground.menu.as_ref().and_then(|id| screen.playground.menu(id));
    let message = match (key, screen.playground.key_prompt.clone(), menu) {
        (PressedKey::Control('c'), _, Some(Menu { id: MenuId::Quit, .. })) => {
            Some(Message::Discard)
        }
        (PressedKey::Control('c'), ..) => Some(Message::Quit),
        _ if screen.asks_filter => {
            let message = handle_prompt_key(screen, key, Message::Filter);
            screen.asks_filter = message.is_none();
            message
        }
        (_, Some(producer), _) => {
            handle_prompt_key(screen, key, |key| Message::Act(Action::Send { producer, key }))
        }
        (_, _, Some(menu)) => handle_menu_key(screen, key, &menu),
        _ => handle_diagram_key(screen, key),
    };
    message.into_iter().for_each(|message| screen.send(message));
}

fn handle_prompt_key(
    screen: &mut PlayScreen,
    key: PressedKey,
    submit: impl FnOnce(String) -> Message,
) -> Option<Message> {
    match key {
        PressedKey::Char(ch) if screen.input.len() < 200 => screen.input.push(ch),
        PressedKey::Code(KeyCode::Backspace) => _ = screen.input.pop(),
        PressedKey::Code(KeyCode::Enter) => return Some(submit(screen.input.clone())),
        PressedKey::Code(KeyCode::Esc) => return Some(Message::Close),
        _ => {}
    }
    None
}

/// Returns the column to the right of the selected one, or to the left of it.
fn neighbor(screen: &PlayScreen, is_next: bool) -> MenuId {
    let columns = screen.playground.columns();
    let index = columns.iter().position(|column| *column == screen.column).unwrap_or(0);
    columns
        .iter()
        .cycle()
        .nth(index + if is_next { 1 } else { columns.len() - 1 })
        .cloned()
        .unwrap_or(MenuId::Brokers)
}

fn handle_menu_key(screen: &mut PlayScreen, key: PressedKey, menu: &Menu) -> Option<Message> {
    let (count, chosen) = (menu.choices.len().max(1), |row: usize| {
        menu.choices.get(row).map(|choice| choice.message.clone())
    });
    match key {
        PressedKey::Code(KeyCode::Down) | PressedKey::Char('j') => {
            screen.row = (screen.row + 1) % count;
        }
        PressedKey::Code(KeyCode::Up) | PressedKey::Char('k') => {
            screen.row = (screen.row + count - 1) % count;
        }
        PressedKey::Code(KeyCode::Enter) => return chosen(screen.row),
        PressedKey::Char(digit @ '1'..='9') => {
            screen.row =
                usize::try_from(digit.to_digit(10)? - 1).ok().filter(|row| *row < count)?;
            return chosen(screen.row);
        }
        PressedKey::Code(KeyCode::Esc | KeyCode::Left | KeyCode::Backspace)
            if !screen.parents.is_empty() =>
        {
            let (parent, row) = screen.parents.pop()?;
            screen.playground.update(Message::Open(parent));
            screen.row = row;
        }
        PressedKey::Code(KeyCode::Right | KeyCode::Tab) => {
            return Some(Message::Open(neighbor(screen, true)));
        }
        PressedKey::Code(KeyCode::Left | KeyCode::BackTab) => {
            return Some(Message::Open(neighbor(screen, false)));
        }
        PressedKey::Char('-') => {
            let process = chosen(screen.row).and_then(|message| match message {
                Message::Open(id @ MenuId::Process(_)) => Some(id),
                _ => None,
            });
            return Some(Message::Remove(process.unwrap_or_else(|| menu.id.clone())));
        }
        PressedKey::Code(KeyCode::Esc) => return Some(Message::Close),
        PressedKey::Char('+' | '=')
            if matches!(
                menu.id,
                MenuId::Producers | MenuId::Topic | MenuId::Consumers | MenuId::Brokers
            ) =>
        {
            return Some(Message::Add(menu.id.clone()));
        }
        _ => return handle_diagram_key(screen, key),
    }
    None
}

fn handle_diagram_key(screen: &mut PlayScreen, key: PressedKey) -> Option<Message> {
    execute(screen, &keys::message(key, &ScreenOverlay::None)?)
}

/// Returns the menu of the selected object, and the menu for objects of its kind.
pub(super) fn selected_menus(screen: &PlayScreen) -> (MenuId, MenuId) {
    let clients = if screen.playground.session().is_some() {
        MenuId::Consumers
    } else {
        MenuId::Applications
    };
    let Some(selected) = screen.selection.object else { return (clients.clone(), clients) };
    let process = match selected {
        ObjectId::Process(process) => process,
        ObjectId::Partition(_) => return (MenuId::Topic, MenuId::Topic),
        _ => return (clients.clone(), clients),
    };
    let kind = match process {
        ProcessId::Client(_)
            if screen.playground.cluster_state().producers().any(|it| it.process == process) =>
        {
            MenuId::Producers
        }
        ProcessId::Client(_) => clients,
        _ => MenuId::Brokers,
    };
    (screen.playground.menu_of(process).map_or_else(|| kind.clone(), |(_, menu)| menu), kind)
}

/// Returns the actions of the selection. Those of a row in the table are the actions of its leader.
fn selected_actions(screen: &PlayScreen) -> Option<MenuId> {
    let process = match screen.selection.object.filter(|_| screen.playground.picture.is_table)? {
        ObjectId::Process(process) => process,
        ObjectId::Partition(id) => {
            let facts = screen.playground.cursor.view.partition(id)?.committed.as_ref()?;
            ProcessId::Broker(facts.leader.or(facts.replicas.first().copied())?)
        }
        _ => return Some(selected_menus(screen).0),
    };
    Some(screen.playground.menu_of(process)?.1)
}

/// Returns the playground's equivalent of a key's action, if it has one.
fn translate(screen: &PlayScreen, message: &ScreenMessage) -> Option<Message> {
    let is_simulated = screen.playground.session().is_some();
    let open = |menu| screen.playground.columns().contains(&menu).then_some(Message::Open(menu));
    Some(match message {
        ScreenMessage::BeatBack => Message::Back,
        ScreenMessage::BeatForward => Message::Forward,
        ScreenMessage::PlayOrPause => Message::PlayOrPause,
        ScreenMessage::Start => Message::Seek(0),
        ScreenMessage::End => Message::Seek(u64::MAX),
        ScreenMessage::Why => Message::Why,
        ScreenMessage::Close => Message::Close,
        ScreenMessage::Quit => Message::Quit,
        ScreenMessage::Open => Message::Open(selected_menus(screen).0),
        ScreenMessage::Command(Command::Change(ClusterCommand::Brokers)) => {
            Message::Open(MenuId::Brokers)
        }
        ScreenMessage::Command(Command::Change(ClusterCommand::Clients)) => {
            open(MenuId::Consumers).or_else(|| open(MenuId::Applications))?
        }
        ScreenMessage::VerdictBack => Message::Problem { is_next: false },
        ScreenMessage::VerdictForward => Message::Problem { is_next: true },
        ScreenMessage::Save => Message::Save,
        ScreenMessage::TryFault if let Some(menu) = selected_actions(screen) => Message::Open(menu),
        ScreenMessage::TryFault if !is_simulated => Message::Open(MenuId::Brokers),
        _ if !is_simulated => return None,
        ScreenMessage::Undo => Message::Undo,
        ScreenMessage::Slower => Message::Slower,
        ScreenMessage::Faster => Message::Faster,
        ScreenMessage::Playground => open(MenuId::Producers)?,
        ScreenMessage::TryFault | ScreenMessage::Command(Command::TryFix) => {
            open(MenuId::Settings)?
        }
        ScreenMessage::Command(Command::Change(command)) => match command {
            ClusterCommand::Send => Message::Send,
            ClusterCommand::Load => Message::Load,
            ClusterCommand::Add => Message::Add(selected_menus(screen).1),
            ClusterCommand::Remove => Message::Remove(selected_menus(screen).0),
            ClusterCommand::Topic => open(MenuId::Topic)?,
            ClusterCommand::Challenges => open(MenuId::Challenges)?,
            _ => open(MenuId::More)?,
        },
        _ => return None,
    })
}

pub(super) fn is_available(screen: &PlayScreen, message: &ScreenMessage) -> bool {
    let is_local = matches!(
        message,
        ScreenMessage::SelectNext
            | ScreenMessage::SelectPrevious
            | ScreenMessage::NextPane
            | ScreenMessage::PreviousPane
            | ScreenMessage::NextView
            | ScreenMessage::AskText
            | ScreenMessage::Zoom
            | ScreenMessage::ScrollLeft
            | ScreenMessage::ScrollRight
            | ScreenMessage::Help
            | ScreenMessage::Command(Command::Inspect)
    );
    let is_view = matches!(message, ScreenMessage::Show(view) if *view != ViewKind::Futures);
    is_local || is_view || translate(screen, message).is_some()
}

fn show(screen: &mut PlayScreen, view: ViewKind) -> Option<Message> {
    screen.detail = None;
    let is_partition = |object: &ObjectId| matches!(object, ObjectId::Partition(_));
    match view {
        ViewKind::Flow | ViewKind::Cluster => {
            screen.selection.object.take_if(|object| matches!(object, ObjectId::Group(_)));
            return Some(Message::Table(view == ViewKind::Cluster));
        }
        ViewKind::Logs => {
            let first = || screen.playground.flow_options().selected.map(ObjectId::Partition);
            screen.open_detail(screen.selection.object.filter(is_partition).or_else(first)?);
        }
        ViewKind::Groups => screen.open_detail(screen.playground.table(None).first_group()?),
        ViewKind::Messages | ViewKind::Story => screen.open_recording(&ScreenMessage::Show(view)),
        ViewKind::Futures | ViewKind::Record => {}
    }
    None
}

/// Performs the action of a key or a click. Returns the message for the playground, unless the
/// action concerns only the screen.
pub(super) fn execute(screen: &mut PlayScreen, message: &ScreenMessage) -> Option<Message> {
    let (playground, options) = (&screen.playground, screen.playground.flow_options());
    let run = playground.flow().snapshot(&playground.cursor.view, playground.cursor.step);
    let is_table = playground.picture.is_table;
    let table = || playground.table(screen.selection.object);
    match message {
        ScreenMessage::Close if playground.shows_explanation => return Some(Message::Close),
        _ if screen.detail.is_some() && LiveDetail::handles(message) => {
            screen.update_detail(message.clone());
        }
        ScreenMessage::SelectNext | ScreenMessage::SelectPrevious if is_table => {
            screen.selection.object = table().neighbor(*message == ScreenMessage::SelectNext);
        }
        ScreenMessage::SelectNext | ScreenMessage::SelectPrevious => {
            run.select(&options, &mut screen.selection, *message == ScreenMessage::SelectNext);
        }
        ScreenMessage::ScrollLeft | ScreenMessage::ScrollRight if is_table => {
            screen.selection.object = table().distant_row(*message == ScreenMessage::ScrollRight);
        }
        ScreenMessage::Zoom if is_table => screen.playground.picture.table.next_order(),
        ScreenMessage::Command(Command::Sort(order)) => {
            screen.playground.picture.table.order = *order;
        }
        ScreenMessage::AskText if is_table => screen.asks_filter = screen.detail.is_none(),
        ScreenMessage::NextPane => {
            return show(screen, if is_table { ViewKind::Flow } else { ViewKind::Cluster });
        }
        ScreenMessage::PreviousPane => run.rearrange(&options, &mut screen.selection),
        ScreenMessage::Show(view) => return show(screen, *view),
        ScreenMessage::NextView => {
            let current = screen.detail.as_ref().map(LiveDetail::picture);
            return show(screen, current.unwrap_or_default().next());
        }
        ScreenMessage::Open
            if let Some(object @ (ObjectId::Partition(_) | ObjectId::Group(_))) =
                screen.selection.object =>
        {
            screen.open_detail(object);
        }
        ScreenMessage::Open if is_table && screen.selection.object.is_none() => {
            screen.selection.object = table().neighbor(true);
        }
        ScreenMessage::Command(Command::Select(object)) => {
            let was_selected = screen.selection.object.replace(*object) == Some(*object);
            return was_selected.then(|| execute(screen, &ScreenMessage::Open))?;
        }
        ScreenMessage::Why if !playground.shows_explanation => {
            return (!screen.open_diagnosis()).then_some(Message::Why);
        }
        ScreenMessage::Command(Command::Inspect) => {
            screen.shows_inspector = !screen.shows_inspector;
        }
        ScreenMessage::Help => screen.help = Some(HelpPage::Essentials),
        ScreenMessage::Close if is_table && !playground.picture.table.filter.is_empty() => {
            return Some(Message::Filter(String::new()));
        }
        ScreenMessage::Close if screen.shows_inspector => screen.shows_inspector = false,
        ScreenMessage::Close if screen.selection.object.is_some() => screen.selection.object = None,
        ScreenMessage::Close if screen.has_parent && playground.notice.is_none() => {
            return Some(Message::Quit);
        }
        _ => return translate(screen, message),
    }
    None
}
