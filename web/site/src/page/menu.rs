//! The links and menus that the web page shows.

use serde::Serialize;
use tribunal_play::Message;
use tribunal_screen::internal::{Table, TableOptions};

/// A link with its text. `href` is a URL fragment with its `#`, or a page of the book.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Anchor {
    pub label: String,
    pub href: String,
}

impl Anchor {
    pub fn new(label: impl Into<String>, fragment: impl std::fmt::Display) -> Self {
        Self { label: label.into(), href: format!("#{fragment}") }
    }
}

/// What choosing an entry of a menu does.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum MenuAction {
    /// Opens a URL fragment.
    Open(String),
    /// Sends a message to the playground.
    Message(Message),
    /// Opens another menu of the playground.
    Menu(tribunal_play::MenuId),
    /// Asks for a key that this producer then sends.
    AskKey(String),
    Arrange(super::play::Arrangement),
}

#[derive(Clone, Debug, Serialize)]
pub(crate) struct MenuEntry {
    pub label: String,
    pub note: String,
    /// The command or the client call that does the same with Apache Kafka, or an empty string.
    pub command: String,
    /// Whether the entry is the current value of a setting.
    pub is_current: bool,
    pub action: MenuAction,
}

/// Lists the ways to sort and to filter the table. `action` receives `sort` or `filter`, and a value.
pub(crate) fn row_entries(
    table: &Table<'_>,
    action: &dyn Fn(&str, &str) -> MenuAction,
) -> Vec<MenuEntry> {
    let current = table.options();
    let sorts = TableOptions::ORDERS.map(|(order, name)| MenuEntry {
        is_current: order == current.order,
        ..MenuEntry::new(format!("Sort by {name}"), action("sort", name))
    });
    let filters = [String::new()].into_iter().chain(table.suggested_filters()).map(|filter| {
        let label = if filter.is_empty() {
            "Show all rows".to_owned()
        } else {
            format!("Show only {filter}")
        };
        MenuEntry {
            is_current: filter == current.filter,
            ..MenuEntry::new(label, action("filter", &filter))
        }
    });
    sorts.into_iter().chain(filters).collect()
}

impl MenuEntry {
    pub fn new(label: impl Into<String>, action: MenuAction) -> Self {
        Self {
            label: label.into(),
            note: String::new(),
            command: String::new(),
            is_current: false,
            action,
        }
    }
}
