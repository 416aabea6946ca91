//! The scenario picker that `tribunal` shows when it is run without arguments. The full description of the selected scenario
//! appears below the list, and `/` filters the list.

use std::io::{self, stdout};

use crossterm::event::{self, Event, KeyCode, KeyEvent, KeyEventKind, KeyModifiers};
use ratatui_core::buffer::Buffer;
use ratatui_core::layout::Rect;
use ratatui_core::terminal::Terminal;
use ratatui_crossterm::CrosstermBackend;
use tribunal::event::counted;
use tribunal_console::catalog::{Choice, ScenarioCategory, summary};

use super::terminal::TerminalGuard;
use super::theme::{self, Appearance};
use crate::panes::canvas::{self, Pane};

/// The height of the description area: a blank row, a heading, five lines of text and another blank row.
const DESCRIPTION_ROWS: i32 = 8;
/// The minimum screen height at which the description is shown.
const HEIGHT_FOR_DESCRIPTION: i32 = 18;
const LIST_ROWS_MIN: i32 = 6;
/// The left margin of the scenario names, in columns.
const MARGIN: i32 = 3;
/// The minimum width of the scenario names, in columns.
const NAME_WIDTH_MIN: i32 = 18;

#[derive(Clone, Copy)]
enum ListRow<'a> {
    Blank,
    Heading(&'a ScenarioCategory),
    /// A scenario and its index in the combined list of all groups.
    Scenario(usize, &'a Choice),
}

/// Lets the user choose a scenario. The scenario at index `start` is selected initially. Returns the chosen index, or `None` if the
/// user quits. Returns an error if terminal I/O fails.
pub fn choose(title: &str, groups: &[ScenarioCategory], start: usize, appearance: Appearance) -> io::Result<Option<usize>> {
    let guard = TerminalGuard::enter(false)?;
    let mut terminal = Terminal::new(CrosstermBackend::new(stdout()))?;
    let mut selection = start;
    let mut filter = Filter::default();
    let result = loop {
        let mut available = 0;
        let found = filter.groups(groups);
        terminal.draw(|screen| {
            let height = i32::from(screen.area().height);
            available = list_height(height) - preface_height(title, height);
            let mut buffer = list(title, &found, selection, &filter, screen.area());
            appearance.apply(&mut buffer);
            screen.buffer_mut().clone_from(&buffer);
        })?;
        let Event::Key(key) = event::read()? else { continue };
        if filter.handle_key(key) {
            selection = 0;
            continue;
        }
        match action_for_key(key) {
            Some(PickerAction::Move(movement)) => selection = move_selection(&found, selection, movement, available),
            Some(PickerAction::Open) => {
                // Look up the index in the unfiltered list, because the filter may hide some scenarios.
                let name = scenarios(&found).nth(selection).map(|choice| &choice.name);
                if let Some(index) = name.and_then(|name| scenarios(groups).position(|choice| choice.name == *name)) {
                    break Some(index);
                }
            }
            Some(PickerAction::Quit) => break None,
            None => {}
        }
    };
    drop(guard);
    Ok(result)
}

/// A text filter on the names and descriptions of the scenarios.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Filter {
    text: String,
    /// Whether typed characters are appended to the filter.
    is_typing: bool,
}

impl Filter {
    /// Handles a key press that starts, edits or clears the filter. Returns whether the key press was consumed.
    fn handle_key(&mut self, key: KeyEvent) -> bool {
        if key.kind != KeyEventKind::Press || key.modifiers.contains(KeyModifiers::CONTROL) {
            return false;
        }
        match key.code {
            KeyCode::Char('/') if !self.is_typing => *self = Self { text: String::new(), is_typing: true },
            KeyCode::Char(ch) if self.is_typing => self.text.push(ch),
            KeyCode::Backspace if self.is_typing => {
                self.text.pop();
            }
            KeyCode::Esc if self.is_typing || !self.text.is_empty() => *self = Self::default(),
            _ => return false,
        }
        true
    }

    /// Returns the scenarios that contain every word of the filter, keeping them in their groups.
    fn groups(&self, groups: &[ScenarioCategory]) -> Vec<ScenarioCategory> {
        let terms: Vec<String> = self.text.split_whitespace().map(str::to_lowercase).collect();
        let has_all = |choice: &&Choice| {
            let text = format!("{} {}", choice.name, choice.story).to_lowercase();
            terms.iter().all(|word| text.contains(word))
        };
        let filtered = groups.iter().map(|group| ScenarioCategory {
            name: group.name,
            about: group.about,
            choices: group.choices.iter().filter(has_all).cloned().collect(),
        });
        filtered.filter(|group| !group.choices.is_empty()).collect()
    }

    fn line(&self) -> String {
        match (self.is_typing, self.text.is_empty()) {
            (true, _) => format!("find: {}█  ↑↓ select · Enter open · Esc clear", self.text),
            (false, _) => "↑↓ select · Tab next group · / find · Enter open · q quit".to_owned(),
        }
    }
}

enum PickerAction {
    Move(ListMove),
    Open,
    Quit,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ListMove {
    Up,
    Down,
    PageUp,
    PageDown,
    First,
    Last,
    /// Moves to the next group, wrapping around after the last group.
    NextGroup,
    /// Moves to the start of the current group, or to the previous group if the selection is already at the start. From the first
    /// group, the selection wraps around to the last group.
    PreviousGroup,
}

fn action_for_key(key: KeyEvent) -> Option<PickerAction> {
    if key.kind != KeyEventKind::Press {
        return None;
    }
    match key.code {
        KeyCode::Char('c') if key.modifiers.contains(KeyModifiers::CONTROL) => Some(PickerAction::Quit),
        KeyCode::Up | KeyCode::Char('k') => Some(PickerAction::Move(ListMove::Up)),
        KeyCode::Down | KeyCode::Char('j') => Some(PickerAction::Move(ListMove::Down)),
        KeyCode::PageUp => Some(PickerAction::Move(ListMove::PageUp)),
        KeyCode::PageDown | KeyCode::Char(' ') => Some(PickerAction::Move(ListMove::PageDown)),
        KeyCode::Home | KeyCode::Char('g') => Some(PickerAction::Move(ListMove::First)),
        KeyCode::End | KeyCode::Char('G') => Some(PickerAction::Move(ListMove::Last)),
        KeyCode::Tab => Some(PickerAction::Move(ListMove::NextGroup)),
        KeyCode::BackTab => Some(PickerAction::Move(ListMove::PreviousGroup)),
        KeyCode::Enter | KeyCode::Right | KeyCode::Char('l') => Some(PickerAction::Open),
        KeyCode::Esc | KeyCode::Char('q') => Some(PickerAction::Quit),
        _ => None,
    }
}

/// Returns the index of the selected scenario after a move. `available` is the height of the list in rows.
fn move_selection(groups: &[ScenarioCategory], selection: usize, movement: ListMove, available: i32) -> usize {
    let last = scenarios(groups).count().saturating_sub(1);
    let page = usize::try_from(available).unwrap_or(0).saturating_sub(2).max(1);
    let starts = || groups.iter().scan(0, |next, group| Some(std::mem::replace(next, *next + group.choices.len())));
    let target = match movement {
        ListMove::Up => selection.saturating_sub(1),
        ListMove::Down => selection.saturating_add(1),
        ListMove::PageUp => selection.saturating_sub(page),
        ListMove::PageDown => selection.saturating_add(page),
        ListMove::First => 0,
        ListMove::Last => last,
        ListMove::NextGroup => starts().find(|start| *start > selection).unwrap_or(0),
        ListMove::PreviousGroup => starts().filter(|start| *start < selection).last().or_else(|| starts().last()).unwrap_or(0),
    };
    target.min(last)
}

fn scenarios(groups: &[ScenarioCategory]) -> impl Iterator<Item = &Choice> {
    groups.iter().flat_map(|group| &group.choices)
}

/// Returns the height of the list, which excludes the title, the keyboard shortcuts and the description.
fn list_height(height: i32) -> i32 {
    let description_rows = if height < HEIGHT_FOR_DESCRIPTION { 0 } else { DESCRIPTION_ROWS };
    (height - 3 - description_rows).max(0)
}

/// Returns the number of extra title lines shown above the list. The extra lines are omitted if they would make the list too short.
fn preface_height(title: &str, height: i32) -> i32 {
    let rows = i32::try_from(title.lines().count().saturating_sub(1)).unwrap_or(i32::MAX);
    if list_height(height) - LIST_ROWS_MIN < rows { 0 } else { rows }
}

#[must_use]
pub fn list(title: &str, groups: &[ScenarioCategory], selection: usize, filter: &Filter, area: Rect) -> Buffer {
    let mut buffer = Buffer::empty(area);
    buffer.set_style(area, theme::text().bg(theme::BACKGROUND));
    let mut pane = Pane::new(&mut buffer, area);
    let (width, height) = (pane.width(), pane.height());
    let selection = selection.min(scenarios(groups).count().saturating_sub(1));
    let preface = preface_height(title, height);
    for (y, line) in (0..=preface).zip(title.lines()) {
        pane.put(1, y, line, if line.starts_with(' ') { theme::text() } else { theme::strong() });
    }
    pane.put_left_of(width - 1, 0, &format!(" {}", counted(scenarios(groups).count(), "scenario")), theme::dim());
    let available = list_height(height);
    draw_rows(&mut pane.part(0, 2 + preface, width, available - preface), groups, selection);
    if let Some(choice) = scenarios(groups).nth(selection).filter(|_| height >= HEIGHT_FOR_DESCRIPTION) {
        draw_description(&mut pane.part(0, 2 + available, width, DESCRIPTION_ROWS), choice);
    }
    if groups.is_empty() {
        pane.put_within(MARGIN, 2 + preface, width - MARGIN - 1, &format!("no scenario matches `{}`", filter.text), theme::text());
    }
    pane.put_within(1, height - 1, width - 2, &filter.line(), theme::dim());
    buffer
}

/// Draws the rows around the selected scenario.
fn draw_rows(pane: &mut Pane<'_>, groups: &[ScenarioCategory], selection: usize) {
    let rows = rows(groups);
    let mut about = 0;
    let available = usize::try_from(pane.height()).unwrap_or(0);
    let at = rows.iter().position(|row| matches!(row, ListRow::Scenario(index, _) if *index == selection)).unwrap_or(0);
    let first = at.saturating_sub(available / 2).min(rows.len().saturating_sub(available));
    for (number, row) in rows.iter().enumerate().take(first + available) {
        let y = i32::try_from(number).unwrap_or(i32::MAX) - i32::try_from(first).unwrap_or(i32::MAX);
        match row {
            ListRow::Blank => {}
            ListRow::Heading(group) => {
                let names = group.choices.iter().map(|choice| canvas::width(&choice.name)).max().unwrap_or(0);
                about = MARGIN + names.max(NAME_WIDTH_MIN) + 2;
                draw_heading(pane, y, group.name, group.about);
            }
            ListRow::Scenario(index, choice) => {
                let (marker, style) = if *index == selection { ("▶", theme::leader()) } else { (" ", theme::text()) };
                pane.put(1, y, marker, style);
                pane.put(MARGIN, y, &choice.name, style);
                pane.put_within(about, y, pane.width() - about - 1, &summary(choice), theme::dim());
            }
        }
    }
}

fn rows(groups: &[ScenarioCategory]) -> Vec<ListRow<'_>> {
    let mut rows = Vec::new();
    let mut index = 0;
    for group in groups {
        if index > 0 {
            rows.push(ListRow::Blank);
        }
        rows.push(ListRow::Heading(group));
        for choice in &group.choices {
            rows.push(ListRow::Scenario(index, choice));
            index += 1;
        }
    }
    rows
}

fn draw_description(pane: &mut Pane<'_>, choice: &Choice) {
    draw_heading(pane, 1, &choice.name, &format!("tribunal watch {}", choice.name));
    let lines = canvas::wrapped(&choice.story, pane.width() - 4);
    let available = DESCRIPTION_ROWS - 3;
    let is_truncated = lines.len() > usize::try_from(available).unwrap_or(0);
    for (y, line) in (2..available + 2).zip(&lines) {
        let line = if is_truncated && y == available + 1 { format!("{line} …") } else { line.clone() };
        pane.put_within(2, y, pane.width() - 3, &line, theme::text());
    }
}

/// Draws a horizontal rule with a name on the left and a note on the right.
fn draw_heading(pane: &mut Pane<'_>, y: i32, name: &str, about: &str) {
    let width = pane.width();
    pane.put(0, y, &"─".repeat(usize::try_from(width).unwrap_or(0)), theme::faint());
    let end = pane.put(1, y, &format!(" {name} "), theme::strong());
    if end + canvas::width(about) + 3 < width {
        pane.put_left_of(width - 1, y, &format!(" {about} "), theme::dim());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn groups() -> Vec<ScenarioCategory> {
        let choice = |name: &str| Choice { name: name.to_owned(), story: format!("{name} is a story. It has two sentences.") };
        let group = |name, choices: &[&str]| ScenarioCategory {
            name,
            about: "what they are for",
            choices: choices.iter().map(|name| choice(name)).collect(),
        };
        vec![group("Lessons", &["00-tour", "06-lost-ack"]), group("Museum", &["r12c-unclean-beyond-the-end", "s1", "s2"])]
    }

    #[test]
    fn renders_at_any_size() {
        for width in 0..120 {
            for height in 0..30 {
                let _ = list("Tribunal", &groups(), 1, &Filter::default(), Rect::new(0, 0, width, height));
            }
        }
    }

    #[test]
    fn shows_categories_summaries_and_description() {
        let text = crate::export::text(&list("Tribunal", &groups(), 2, &Filter::default(), Rect::new(0, 0, 70, 24)));
        insta::assert_snapshot!(text);
    }

    #[test]
    fn filters_list_until_escape() {
        let mut filter = Filter::default();
        let press = |filter: &mut Filter, code| filter.handle_key(KeyEvent::new(code, KeyModifiers::NONE));
        let names = |filter: &Filter| -> Vec<String> {
            filter.groups(&groups()).iter().flat_map(|group| &group.choices).map(|choice| choice.name.clone()).collect()
        };
        assert!(!press(&mut filter, KeyCode::Char('q')), "without a text letters are keys");
        assert!("/LOST story".chars().all(|ch| press(&mut filter, KeyCode::Char(ch))));
        assert_eq!(names(&filter), ["06-lost-ack"]);
        assert!(!press(&mut filter, KeyCode::Down) && !press(&mut filter, KeyCode::Enter), "arrows and Enter still choose");
        assert!(press(&mut filter, KeyCode::Char('x')));
        let empty = crate::export::text(&list("Tribunal", &filter.groups(&groups()), 0, &filter, Rect::new(0, 0, 70, 24)));
        assert!(empty.contains("no scenario matches `LOST storyx`"), "{empty}");
        assert!(press(&mut filter, KeyCode::Esc) && names(&filter).len() == 5);
        assert!(!press(&mut filter, KeyCode::Esc), "then Esc leaves the list");
    }

    #[test]
    fn selected_scenario_is_always_visible() {
        for selection in 0..5 {
            for height in 4..30 {
                let text =
                    crate::export::text(&list("Tribunal", &groups(), selection, &Filter::default(), Rect::new(0, 0, 60, height)));
                assert!(text.contains('▶'), "{selection} at {height}:\n{text}");
            }
        }
    }

    #[test]
    fn moves_by_scenario_page_and_category() {
        let after = |selection, movement| move_selection(&groups(), selection, movement, 4);
        assert_eq!((after(0, ListMove::Up), after(1, ListMove::Down), after(4, ListMove::Down)), (0, 2, 4));
        assert_eq!((after(4, ListMove::PageUp), after(0, ListMove::PageDown)), (2, 2));
        assert_eq!((after(3, ListMove::First), after(0, ListMove::Last)), (0, 4));
        assert_eq!((after(0, ListMove::NextGroup), after(2, ListMove::NextGroup)), (2, 0));
        assert_eq!(
            (after(4, ListMove::PreviousGroup), after(2, ListMove::PreviousGroup), after(0, ListMove::PreviousGroup)),
            (2, 0, 2)
        );
        assert_eq!(move_selection(&[], 0, ListMove::Last, 4), 0, "no story, nothing to choose");
    }
}
