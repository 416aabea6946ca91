//! Draws the footer and the overlays: the key help, the symbol help, the menus and the prompts.

use ratatui_core::buffer::Buffer;
use ratatui_core::layout::Rect;
use tribunal_console::text::wrapped;
use tribunal_core::trace::find::Kind;

use super::canvas::{Pane, width};
use super::targets::{ClickTarget, Targets};
use crate::screen::command::{ClusterCommand, Command};
use crate::screen::keys::{essential_rows, help_rows};
use crate::screen::model::{ScreenOverlay, SettingPrompt};
use crate::screen::shortcuts::{fit_to_width, shortcuts};
use crate::screen::what_if::{Menu, MenuEntry};
use crate::screen::{Model, ScreenMessage, ViewKind, theme};
use pages::FILTER_EXAMPLES;

pub(crate) mod pages {
    use super::*;

    /// The examples that the prompt for the table's filter shows.
    pub const FILTER_EXAMPLES: &str =
        "topic, group, consumer, b2 or trouble; __ for internal topics";

    /// The pages of the help, in their order.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum HelpPage {
        Essentials,
        AllKeys,
        Symbols,
    }

    impl HelpPage {
        #[must_use]
        pub fn next(self) -> Option<Self> {
            match self {
                Self::Essentials => Some(Self::AllKeys),
                Self::AllKeys => Some(Self::Symbols),
                Self::Symbols => None,
            }
        }

        pub fn draw(
            self,
            area: Screen<'_>,
            buffer: &mut Buffer,
            picture: ViewKind,
            is_available: impl Fn(&ScreenMessage) -> bool,
        ) {
            match self {
                Self::Essentials => {
                    let rows = essential_rows(is_available);
                    page(area, buffer, "Keys (press ? again for all keys)", &rows);
                }
                Self::AllKeys => keys_page(area, buffer, is_available),
                Self::Symbols => page(area, buffer, &picture.symbols_title(), &picture.symbols()),
            }
        }
    }
}

/// The maximum number of rows for a notice.
const NOTICE_ROWS_MAX: u16 = 3;

/// The screen area for overlays, and the list that collects their click targets.
pub type Screen<'a> = (Rect, Option<&'a Targets>);

/// Returns the footer area, which ends with the `keys` row. A long notice, such as the reason why a
/// rerun failed, extends upward over the timeline.
#[must_use]
pub fn footer_area(model: &Model, keys: Rect) -> Rect {
    let has_prompt = matches!(model.overlay, ScreenOverlay::GoTo(_) | ScreenOverlay::Search(_));
    let Some(notice) = model.notice.as_ref().filter(|_| !has_prompt) else { return keys };
    let lines = wrapped(notice, i32::from(keys.width) - 2).len();
    let above = u16::try_from(lines.saturating_sub(1))
        .unwrap_or(u16::MAX)
        .min(NOTICE_ROWS_MAX - 1)
        .min(keys.y);
    Rect { y: keys.y - above, height: keys.height + above, ..keys }
}

/// Draws the footer, which shows a prompt, a notice or the available keys.
pub fn footer(model: &Model, pane: &mut Pane<'_>) {
    pane.row_style(0, theme::text().bg(theme::BAR));
    let bar = theme::BAR;
    let prompt = match &model.overlay {
        ScreenOverlay::GoTo(text) => {
            Some(("go to step, time or record: ", text, "412 · 1.284s · orders-0@1 · key=Bob"))
        }
        ScreenOverlay::Search(text) => Some(match model.picture() {
            ViewKind::Cluster => ("filter: ", text, FILTER_EXAMPLES),
            _ => ("find: ", text, "event text, client name, record key or value"),
        }),
        _ => None,
    };
    if let Some((label, text, examples)) = prompt {
        let x = pane.put(1, 0, label, theme::dim().bg(bar));
        let x = pane.put(x, 0, text, theme::strong().bg(bar));
        let x = pane.put(x, 0, "█", theme::leader().bg(bar));
        pane.put(x + 3, 0, examples, theme::faint().bg(bar));
        return;
    }
    if let Some(notice) = &model.notice {
        pane.clear();
        (0..pane.height()).for_each(|y| pane.row_style(y, theme::text().bg(bar)));
        pane.put_wrapped(1, 0, pane.height(), notice, theme::leader().bg(bar));
        return;
    }
    let (mut x, mut shortcuts) = (1, shortcuts(model));
    if model.introduces_question() {
        shortcuts.retain(|shortcut| !["select", "answer"].contains(&shortcut.word));
        let next = shortcuts.iter_mut().filter(|shortcut| shortcut.word == "continue");
        next.for_each(|shortcut| shortcut.word = "question");
    }
    for shortcut in fit_to_width(shortcuts, usize::try_from(pane.width() - 2).unwrap_or(0)) {
        let begin = x;
        x = pane.put(x, 0, shortcut.keys, theme::leader().bg(bar));
        // In a pair of keyboard shortcuts, each symbol is a separate click target, and a click on
        // the label triggers the last shortcut.
        let keys = i32::try_from(shortcut.bindings.len()).unwrap_or(1).max(1);
        for (index, binding) in (0..).zip(&shortcut.bindings) {
            let from = if keys == 1 { begin } else { x - (keys - index) * (x - begin) / keys };
            let end = if index + 1 == keys {
                x + 1 + width(shortcut.word)
            } else {
                from + (x - begin) / keys
            };
            pane.target(from, 0, end - from, 1, ClickTarget::Key((binding.action)()));
        }
        x = pane.put(x + 1, 0, shortcut.word, theme::dim().bg(bar)) + 2;
    }
}

pub fn overlay(model: &Model, area: Rect, buffer: &mut Buffer, targets: Option<&Targets>) {
    match &model.overlay {
        ScreenOverlay::None
        | ScreenOverlay::GoTo(_)
        | ScreenOverlay::Search(_)
        | ScreenOverlay::Question
        | ScreenOverlay::Answer => {}
        ScreenOverlay::Help | ScreenOverlay::Shapes => {
            let page = model.help_page();
            page.draw((area, targets), buffer, model.picture(), |message| {
                is_available(model, message)
            });
        }
        ScreenOverlay::WhatIf(menu) => what_if(menu, model, (area, targets), buffer),
        ScreenOverlay::Setting(prompt) => setting(prompt, (area, targets), buffer),
        ScreenOverlay::Kinds(selection) => {
            let mut pane =
                frame((area, targets), buffer, 34, Kind::ALL.len(), "Event type to jump to");
            for ((y, index), kind) in (1..).zip(0..).zip(Kind::ALL) {
                let is_selected = index == *selection;
                let style = if is_selected { theme::leader() } else { theme::text() };
                if is_selected {
                    pane.glyph(2, y, '▶', style);
                }
                pane.put(4, y, kind.name(), style);
                pane.target(1, y, pane.width() - 2, 1, ClickTarget::Entry(index));
            }
        }
    }
}

/// Draws the what-if menu, which lists the settings followed by the faults for one target.
fn what_if(menu: &Menu, model: &Model, area: Screen<'_>, buffer: &mut Buffer) {
    let target = menu.targets.get(menu.target).map(|(name, _)| name.as_str());
    let mut rows: Vec<(Option<usize>, String)> =
        vec![(None, "rerun from the start with a different setting:".to_owned())];
    for (index, entry) in menu.entries().enumerate() {
        match entry {
            MenuEntry::Setting(change) => rows.push((Some(index), change.text.clone())),
            MenuEntry::AnySetting => {
                rows.push((Some(index), "any other setting …".to_owned()));
                if let Some(target) = target {
                    let more = if menu.targets.len() > 1 {
                        format!(" (Tab: {} more)", menu.targets.len() - 1)
                    } else {
                        String::new()
                    };
                    let heading = format!("after {}, {target} …", model.now());
                    // The key bar also shows Tab, so omit the hint instead of truncating it.
                    let fits =
                        width(&heading) + width(&more) <= i32::from(area.0.width).min(80) - 6;
                    rows.push((None, if fits { heading + &more } else { heading }));
                }
            }
            MenuEntry::Fault(change) => rows.push((Some(index), format!("… {}", change.text))),
        }
    }
    let mut pane = frame(area, buffer, 78, rows.len(), "What if …");
    let available = usize::try_from(pane.height() - 2).unwrap_or(0);
    // If the menu is taller than the screen, show the rows around the selection.
    let selected = rows.iter().position(|(index, _)| *index == Some(menu.chosen)).unwrap_or(0);
    let first = (selected + 2).saturating_sub(available).min(rows.len().saturating_sub(available));
    for (y, (index, text)) in (1..).zip(rows.iter().skip(first).take(available)) {
        let max_width = pane.width() - 6;
        match index {
            None => pane.put_within(2, y, max_width + 2, text, theme::dim()),
            Some(index) if *index == menu.chosen => {
                pane.target(1, y, max_width + 4, 1, ClickTarget::Entry(*index));
                pane.glyph(2, y, '▶', theme::leader());
                pane.put_within(4, y, max_width, text, theme::leader())
            }
            Some(index) => {
                pane.target(1, y, max_width + 4, 1, ClickTarget::Entry(*index));
                pane.put_within(4, y, max_width, text, theme::text())
            }
        };
    }
}

/// Draws the prompt for a setting, with either the matching configuration keys or an error message.
fn setting(prompt: &SettingPrompt, area: Screen<'_>, buffer: &mut Buffer) {
    let mut pane = frame(area, buffer, 78, 7, "Rerun from the start with KEY=VALUE");
    let max_width = pane.width() - 5;
    // Show the end of a long input, because that is where the user is typing.
    let skipped =
        prompt.text.chars().count().saturating_sub(usize::try_from(max_width - 1).unwrap_or(0));
    let text: String = prompt.text.chars().skip(skipped).collect();
    let x = pane.put(2, 1, &text, theme::strong());
    pane.put(x, 1, "█", theme::leader());
    if let Some(rejection) = &prompt.refused {
        let available = pane.height() - 4;
        let (width, height) = (pane.width() - 2, pane.height() - 2);
        pane.part(1, 1, width, height).put_wrapped(1, 2, available, rejection, theme::fault());
        return;
    }
    for (y, key) in (2..pane.height() - 1).zip(&prompt.keys) {
        let hint = if y == 2 { "  (Tab to complete)" } else { "" };
        pane.put_within(4, y, max_width - 2, &format!("{key}{hint}"), theme::dim());
    }
}

fn is_available(model: &Model, message: &ScreenMessage) -> bool {
    let recording = &model.recording;
    match message {
        ScreenMessage::Command(Command::Change(ClusterCommand::Challenges)) => false,
        ScreenMessage::Command(Command::Change(_)) | ScreenMessage::Playground => {
            model.is_repeatable()
                && recording.scenario.as_ref().is_some_and(|it| it.chaos.is_none())
        }
        ScreenMessage::Command(Command::Leave(_)) => model.is_lesson(),
        ScreenMessage::Command(Command::TryFix) | ScreenMessage::TryFault => model.is_repeatable(),
        ScreenMessage::Command(Command::AllSteps) => {
            !model.shows.is_flow() || model.flow().has_walkthrough()
        }
        ScreenMessage::MomentForward | ScreenMessage::MomentBack => {
            !recording.guide.moments.is_empty()
        }
        ScreenMessage::Undo | ScreenMessage::Save | ScreenMessage::Show(ViewKind::Futures) => {
            model.fork.is_some() || model.is_shrunk()
        }
        ScreenMessage::Shrink | ScreenMessage::Doom => recording.violated_checks().next().is_some(),
        ScreenMessage::VerdictBack | ScreenMessage::VerdictForward => {
            !recording.troubles.is_empty()
        }
        _ => true,
    }
}

pub fn keys_page(
    area: Screen<'_>,
    buffer: &mut Buffer,
    is_available: impl Fn(&ScreenMessage) -> bool,
) {
    let rows = help_rows(is_available);
    page(
        area,
        buffer,
        "All keys (press ? again for symbols)",
        &Vec::from_iter(rows.iter().map(|(keys, help)| (keys.as_str(), *help))),
    );
}

/// Draws a list of terms and descriptions, using two columns if the list is too long for one. A row
/// without a term is a heading.
fn page(area: Screen<'_>, buffer: &mut Buffer, title: &str, rows: &[(&str, &str)]) {
    let available = usize::from(area.0.height).saturating_sub(2).max(1);
    let is_heading = |index: &usize| rows.get(*index).is_some_and(|(term, _)| term.is_empty());
    let heading = (rows.len().saturating_sub(available)..=available)
        .filter(is_heading)
        .min_by_key(|index| index.abs_diff(rows.len() / 2));
    let (left, right) = rows.split_at(heading.unwrap_or(if rows.len() > available {
        rows.len().div_ceil(2)
    } else {
        rows.len()
    }));
    let mut pane = frame(area, buffer, 80, left.len().max(right.len()), title);
    let max_width = (pane.width() - 2) / if right.is_empty() { 1 } else { 2 };
    for (x, column) in [(2, left), (1 + max_width, right)] {
        let key = column.iter().map(|(key, _)| width(key)).max().unwrap_or(0) + 1;
        for (y, (name, help)) in (1..pane.height() - 1).zip(column) {
            if name.is_empty() {
                pane.put(x, y, help, theme::client());
                continue;
            }
            pane.put_within(x, y, key, name, theme::leader());
            pane.put_within(x + key, y, max_width - key, help, theme::text());
        }
    }
}

/// Draws an empty box in the center of the screen and returns its pane.
fn frame<'a>(
    (area, targets): Screen<'a>,
    buffer: &'a mut Buffer,
    columns: u16,
    rows: usize,
    title: &str,
) -> Pane<'a> {
    let (columns, rows) = (
        columns.min(area.width),
        u16::try_from(rows).unwrap_or(0).saturating_add(2).min(area.height),
    );
    let middle = Rect::new(
        area.x + (area.width - columns) / 2,
        area.y + (area.height - rows) / 2,
        columns,
        rows,
    );
    // The overlay is modal, so it blocks clicks everywhere except on the keyboard shortcuts in the
    // last row.
    let above = i32::from(area.height) - 1;
    Pane::new(buffer, area).with_targets(targets).target(
        0,
        0,
        i32::from(area.width),
        above,
        ClickTarget::Covered,
    );
    let mut pane = Pane::new(buffer, middle).with_targets(targets);
    pane.clear();
    let (width, height) = (pane.width(), pane.height());
    for y in 0..height {
        pane.row_style(y, theme::text().bg(theme::BAR));
        pane.glyph(0, y, '│', theme::dim());
        pane.glyph(width - 1, y, '│', theme::dim());
    }
    for x in 0..width {
        let (top, bottom) = match x {
            0 => ('╭', '╰'),
            _ if x == width - 1 => ('╮', '╯'),
            _ => ('─', '─'),
        };
        pane.glyph(x, 0, top, theme::dim());
        pane.glyph(x, height - 1, bottom, theme::dim());
    }
    pane.put_within(2, 0, width - 4, &format!(" {title} "), theme::strong());
    pane
}
