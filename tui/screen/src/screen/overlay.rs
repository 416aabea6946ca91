//! Handles the messages for overlays, which are the help, the menus and the prompts.

use tribunal_core::trace::find::Kind;
use tribunal_core::trace::record_history;
use tribunal_core::trace::record_history::RecordError;

use tribunal_core::trial::what_if::{Argument, Change};

use super::message::ScreenMessage;
use super::model::{Model, ScreenOverlay, SettingPrompt};
use super::settings;
use super::what_if::MenuEntry;
use crate::panes::ViewKind;
use crate::panes::help::pages::HelpPage;

/// The maximum length of a prompt's input, in characters.
const PROMPT_CHARS: usize = 60;
/// The maximum length of a setting, in characters. The limit must allow for a long configuration
/// key with a list of topics.
const SETTING_CHARS: usize = 300;

/// Handles a message that opens, changes or closes an overlay. Other messages are ignored.
pub(super) fn update(model: &mut Model, message: &ScreenMessage) {
    match message {
        ScreenMessage::Help => {
            let is_open = matches!(model.overlay, ScreenOverlay::Help | ScreenOverlay::Shapes);
            let next = if is_open { model.help_page().next() } else { Some(HelpPage::Essentials) };
            model.lists_all_keys = next == Some(HelpPage::AllKeys);
            model.overlay = match next {
                Some(HelpPage::Symbols) => ScreenOverlay::Shapes,
                Some(_) => ScreenOverlay::Help,
                None => ScreenOverlay::None,
            };
        }
        ScreenMessage::ChooseKind => {
            let selection = Kind::ALL.iter().position(|kind| *kind == model.kind).unwrap_or(0);
            model.overlay = ScreenOverlay::Kinds(selection);
        }
        ScreenMessage::AskPosition => model.overlay = ScreenOverlay::GoTo(String::new()),
        ScreenMessage::AskText => model.overlay = ScreenOverlay::Search(String::new()),
        ScreenMessage::Up => choose(model, -1),
        ScreenMessage::Down => choose(model, 1),
        ScreenMessage::Typed(ch) => handle_char(model, *ch),
        ScreenMessage::Erase => change_text(model, |text| {
            text.pop();
        }),
        ScreenMessage::Accept => accept(model),
        ScreenMessage::Close => model.overlay = ScreenOverlay::None,
        ScreenMessage::NextPane => {
            if let ScreenOverlay::WhatIf(menu) = &mut model.overlay {
                menu.next_target();
            } else {
                complete(model);
            }
        }
        _ => {}
    }
}

impl Model {
    pub(crate) fn help_page(&self) -> HelpPage {
        match self.overlay {
            ScreenOverlay::Shapes => HelpPage::Symbols,
            _ if self.lists_all_keys => HelpPage::AllKeys,
            _ => HelpPage::Essentials,
        }
    }
}

fn choose(model: &mut Model, delta: isize) {
    match &mut model.overlay {
        ScreenOverlay::Kinds(selection) => {
            *selection =
                (*selection + Kind::ALL.len()).saturating_add_signed(delta) % Kind::ALL.len();
        }
        ScreenOverlay::WhatIf(menu) => menu.choose(delta),
        _ => {}
    }
}

fn handle_char(model: &mut Model, ch: char) {
    let max = if matches!(model.overlay, ScreenOverlay::Setting(_)) {
        SETTING_CHARS
    } else {
        PROMPT_CHARS
    };
    change_text(model, |text| {
        if text.chars().count() < max && !ch.is_control() {
            text.push(ch);
        }
    });
}

/// Edits the input of the open prompt.
fn change_text(model: &mut Model, change: impl FnOnce(&mut String)) {
    match &mut model.overlay {
        ScreenOverlay::GoTo(text) | ScreenOverlay::Search(text) => change(text),
        ScreenOverlay::Setting(prompt) => {
            change(&mut prompt.text);
            prompt.refused = None;
            prompt.keys = model
                .recording
                .scenario
                .as_ref()
                .map_or_else(Vec::new, |scenario| settings::keys(scenario, &prompt.text));
        }
        _ => {}
    }
}

/// Completes the input to the first matching setting key.
fn complete(model: &mut Model) {
    if let ScreenOverlay::Setting(prompt) = &model.overlay
        && let Some(key) = prompt.keys.first().cloned()
    {
        change_text(model, |text| *text = format!("{key}="));
    }
}

fn accept(model: &mut Model) {
    match std::mem::take(&mut model.overlay) {
        ScreenOverlay::Kinds(selection) => {
            (model.kind, model.searched) =
                (Kind::ALL.get(selection).copied().unwrap_or(model.kind), None);
            model.notice = Some(format!("[ and ] now jump to: {}", model.kind.name()));
        }
        ScreenOverlay::WhatIf(menu) => match menu.entry() {
            Some(MenuEntry::Setting(change) | MenuEntry::Fault(change)) => {
                if let Err(reason) = apply_change(model, change) {
                    model.notice = Some(format!("not applied: {reason}"));
                }
            }
            Some(MenuEntry::AnySetting) => {
                model.overlay = ScreenOverlay::Setting(SettingPrompt::default());
                change_text(model, |_| {});
            }
            None => {}
        },
        ScreenOverlay::Setting(prompt) => {
            let Some((key, value)) = prompt.text.split_once('=') else {
                let rejection =
                    Some("expected KEY=VALUE, such as min.insync.replicas=2".to_owned());
                model.overlay =
                    ScreenOverlay::Setting(SettingPrompt { refused: rejection, ..prompt });
                return;
            };
            let settings = vec![(key.trim().to_owned(), value.trim().to_owned())];
            let change =
                Change { text: prompt.text.clone(), argument: Argument::Settings(settings) };
            // Keep the input so that the user can correct it.
            if let Err(reason) = apply_change(model, &change) {
                model.overlay =
                    ScreenOverlay::Setting(SettingPrompt { refused: Some(reason), ..prompt });
            }
        }
        ScreenOverlay::Search(text) if model.picture() == ViewKind::Cluster => {
            text.trim().clone_into(&mut model.table.filter);
        }
        ScreenOverlay::Search(text) if text.trim().is_empty() => {}
        ScreenOverlay::Search(text) => {
            model.searched = Some(text.trim().to_owned());
            model.find(true);
        }
        ScreenOverlay::GoTo(text) => go_to(model, &text),
        ScreenOverlay::None
        | ScreenOverlay::Help
        | ScreenOverlay::Shapes
        | ScreenOverlay::Question
        | ScreenOverlay::Answer => {}
    }
}

/// Applies a change and shows the resulting run next to the original run. Returns the reason as an
/// error if no different run can be produced.
fn apply_change(model: &mut Model, change: &Change) -> Result<(), String> {
    let is_second = model.fork.is_some();

    model.fork(change)?;
    if model.is_paired() {
        return Ok(());
    }
    let has_difference = model.fork.as_ref().is_some_and(|fork| fork.comparison.has_difference());
    let description = match (has_difference, is_second) {
        (true, false) => "the runs diverge",
        (true, true) => "with all changes, the runs diverge",
        (false, _) => "only routine events differ, starting",
    };
    model.notice =
        Some(format!("{description} at {} (u to undo, S to save)", model.model_with_event().now()));
    Ok(())
}

fn go_to(model: &mut Model, text: &str) {
    model.is_playing = false;
    if model.move_to_text(text) {
        return;
    }
    match record_history::find(&model.recording.trace.events, &model.recording.names, text.trim()) {
        Ok(records) => records.first().into_iter().for_each(|record| model.follow(*record)),
        Err(RecordError::Missing) => {
            model.notice = Some(format!("this run has no record that matches `{text}`"));
        }
        Err(RecordError::Form) => {
            model.notice = Some(format!(
                "`{text}` is not a step (412), a time (1.284s) or a record (orders-0@1, key=Bob); \
                 press / to search for text"
            ));
        }
    }
}
