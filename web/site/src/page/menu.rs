//! The links and menus that the web page shows.

use serde::Serialize;
use tribunal_play::Message;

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
