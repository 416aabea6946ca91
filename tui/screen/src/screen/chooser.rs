//! The scenario picker that `tribunal` shows when it is run without arguments. The full description of the selected scenario
//! appears below the list, and `/` filters the list.

use std::io::{self, stdout};

use crossterm::event::{self, Event, KeyCode, KeyEvent, KeyEventKind, KeyModifiers};
use ratatui_core::buffer::Buffer;
use ratatui_core::layout::Rect;
use ratatui_core::terminal::Terminal;
use ratatui_crossterm::CrosstermBackend;
use tribunal::event::counted;
use tribunal_console::stories::{Choice, StoryGroup, summary};

use super::terminal::TerminalGuard;
use super::theme::{self, Look};
use crate::panes::put::{self, Pane};

/// The height of the description area: a blank row, a heading, five lines of text and another blank row.
const STORY_ROWS: i32 = 8;
/// The minimum screen height at which the description is shown.
const ROWS_FOR_STORY: i32 = 18;
const LIST_ROWS_MIN: i32 = 6;
/// The left margin of the scenario names, in columns.
const MARGIN: i32 = 3;
/// The minimum width of the scenario names, in columns.
const NAME: i32 = 18;

#[derive(Clone, Copy)]
enum ListRow<'a> {
    Blank,
    Heading(&'a StoryGroup),
    /// A scenario and its index in the combined list of all groups.
    Story(usize, &'a Choice),
}

/// Lets the user choose a scenario. The scenario at index `start` is selected initially. Returns the chosen index, or `None` if the
/// user quits. Returns an error if terminal I/O fails.
pub fn choose(title: &str, groups: &[StoryGroup], start: usize, look: Look) -> io::Result<Option<usize>> {
    let guard = TerminalGuard::enter(false)?;
    let mut terminal = Terminal::new(CrosstermBackend::new(stdout()))?;
    let mut chosen = start;
    let mut filter = Filter::default();
    let answer = loop {
        let mut room = 0;
        let found = filter.groups(groups);
        terminal.draw(|screen| {
            let height = i32::from(screen.area().height);
            room = rows_of_list(height) - rows_of_preface(title, height);
            let mut buffer = list(title, &found, chosen, &filter, screen.area());
            look.apply(&mut buffer);
            screen.buffer_mut().clone_from(&buffer);
        })?;
        let Event::Key(key) = event::read()? else { continue };
        if filter.take(key) {
            chosen = 0;
            continue;
        }
        match pressed(key) {
            Some(Pressed::Move(by)) => chosen = moved(&found, chosen, by, room),
            Some(Pressed::Open) => {
                // Look up the index in the unfiltered list, because the filter may hide some scenarios.
                let name = stories(&found).nth(chosen).map(|choice| &choice.name);
                if let Some(index) = name.and_then(|name| stories(groups).position(|choice| choice.name == *name)) {
                    break Some(index);
                }
            }
            Some(Pressed::Quit) => break None,
            None => {}
        }
    };
    drop(guard);
    Ok(answer)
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
    fn take(&mut self, key: KeyEvent) -> bool {
        if key.kind != KeyEventKind::Press || key.modifiers.contains(KeyModifiers::CONTROL) {
            return false;
        }
        match key.code {
            KeyCode::Char('/') if !self.is_typing => *self = Self { text: String::new(), is_typing: true },
            KeyCode::Char(letter) if self.is_typing => self.text.push(letter),
            KeyCode::Backspace if self.is_typing => {
                self.text.pop();
            }
            KeyCode::Esc if self.is_typing || !self.text.is_empty() => *self = Self::default(),
            _ => return false,
        }
        true
    }

    /// Returns the scenarios that contain every word of the filter, keeping them in their groups.
    fn groups(&self, groups: &[StoryGroup]) -> Vec<StoryGroup> {
        let words: Vec<String> = self.text.split_whitespace().map(str::to_lowercase).collect();
        let has_all = |choice: &&Choice| {
            let text = format!("{} {}", choice.name, choice.story).to_lowercase();
            words.iter().all(|word| text.contains(word))
        };
        let filtered = groups.iter().map(|group| StoryGroup {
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

enum Pressed {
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

fn pressed(key: KeyEvent) -> Option<Pressed> {
    if key.kind != KeyEventKind::Press {
        return None;
    }
    match key.code {
        KeyCode::Char('c') if key.modifiers.contains(KeyModifiers::CONTROL) => Some(Pressed::Quit),
        KeyCode::Up | KeyCode::Char('k') => Some(Pressed::Move(ListMove::Up)),
        KeyCode::Down | KeyCode::Char('j') => Some(Pressed::Move(ListMove::Down)),
        KeyCode::PageUp => Some(Pressed::Move(ListMove::PageUp)),
        KeyCode::PageDown | KeyCode::Char(' ') => Some(Pressed::Move(ListMove::PageDown)),
        KeyCode::Home | KeyCode::Char('g') => Some(Pressed::Move(ListMove::First)),
        KeyCode::End | KeyCode::Char('G') => Some(Pressed::Move(ListMove::Last)),
        KeyCode::Tab => Some(Pressed::Move(ListMove::NextGroup)),
        KeyCode::BackTab => Some(Pressed::Move(ListMove::PreviousGroup)),
        KeyCode::Enter | KeyCode::Right | KeyCode::Char('l') => Some(Pressed::Open),
        KeyCode::Esc | KeyCode::Char('q') => Some(Pressed::Quit),
        _ => None,
    }
}

/// Returns the index of the selected scenario after a move. `room` is the height of the list in rows.
fn moved(groups: &[StoryGroup], chosen: usize, by: ListMove, room: i32) -> usize {
    let last = stories(groups).count().saturating_sub(1);
    let page = usize::try_from(room).unwrap_or(0).saturating_sub(2).max(1);
    let starts = || groups.iter().scan(0, |next, group| Some(std::mem::replace(next, *next + group.choices.len())));
    let there = match by {
        ListMove::Up => chosen.saturating_sub(1),
        ListMove::Down => chosen.saturating_add(1),
        ListMove::PageUp => chosen.saturating_sub(page),
        ListMove::PageDown => chosen.saturating_add(page),
        ListMove::First => 0,
        ListMove::Last => last,
        ListMove::NextGroup => starts().find(|start| *start > chosen).unwrap_or(0),
        ListMove::PreviousGroup => starts().filter(|start| *start < chosen).last().or_else(|| starts().last()).unwrap_or(0),
    };
    there.min(last)
}

fn stories(groups: &[StoryGroup]) -> impl Iterator<Item = &Choice> {
    groups.iter().flat_map(|group| &group.choices)
}

/// Returns the height of the list, which excludes the title, the keyboard shortcuts and the description.
fn rows_of_list(height: i32) -> i32 {
    let story = if height < ROWS_FOR_STORY { 0 } else { STORY_ROWS };
    (height - 3 - story).max(0)
}

/// Returns the number of extra title lines shown above the list. The extra lines are omitted if they would make the list too short.
fn rows_of_preface(title: &str, height: i32) -> i32 {
    let rows = i32::try_from(title.lines().count().saturating_sub(1)).unwrap_or(i32::MAX);
    if rows_of_list(height) - LIST_ROWS_MIN < rows { 0 } else { rows }
}

#[must_use]
pub fn list(title: &str, groups: &[StoryGroup], chosen: usize, filter: &Filter, area: Rect) -> Buffer {
    let mut buffer = Buffer::empty(area);
    buffer.set_style(area, theme::text().bg(theme::INK));
    let mut pane = Pane::new(&mut buffer, area);
    let (width, height) = (pane.width(), pane.height());
    let chosen = chosen.min(stories(groups).count().saturating_sub(1));
    let preface = rows_of_preface(title, height);
    for (y, line) in (0..=preface).zip(title.lines()) {
        pane.put(1, y, line, if line.starts_with(' ') { theme::text() } else { theme::strong() });
    }
    pane.put_left_of(width - 1, 0, &format!(" {}", counted(stories(groups).count(), "scenario")), theme::dim());
    let room = rows_of_list(height);
    draw_rows(&mut pane.part(0, 2 + preface, width, room - preface), groups, chosen);
    if let Some(choice) = stories(groups).nth(chosen).filter(|_| height >= ROWS_FOR_STORY) {
        draw_story(&mut pane.part(0, 2 + room, width, STORY_ROWS), choice);
    }
    if groups.is_empty() {
        pane.put_within(MARGIN, 2 + preface, width - MARGIN - 1, &format!("no scenario matches `{}`", filter.text), theme::text());
    }
    pane.put_within(1, height - 1, width - 2, &filter.line(), theme::dim());
    buffer
}

/// Draws the rows around the selected scenario.
fn draw_rows(pane: &mut Pane<'_>, groups: &[StoryGroup], chosen: usize) {
    let rows = rows(groups);
    let mut about = 0;
    let room = usize::try_from(pane.height()).unwrap_or(0);
    let at = rows.iter().position(|row| matches!(row, ListRow::Story(index, _) if *index == chosen)).unwrap_or(0);
    let first = at.saturating_sub(room / 2).min(rows.len().saturating_sub(room));
    for (number, row) in rows.iter().enumerate().take(first + room) {
        let y = i32::try_from(number).unwrap_or(i32::MAX) - i32::try_from(first).unwrap_or(i32::MAX);
        match row {
            ListRow::Blank => {}
            ListRow::Heading(group) => {
                let names = group.choices.iter().map(|choice| put::width(&choice.name)).max().unwrap_or(0);
                about = MARGIN + names.max(NAME) + 2;
                draw_heading(pane, y, group.name, group.about);
            }
            ListRow::Story(index, choice) => {
                let (mark, style) = if *index == chosen { ("▶", theme::leader()) } else { (" ", theme::text()) };
                pane.put(1, y, mark, style);
                pane.put(MARGIN, y, &choice.name, style);
                pane.put_within(about, y, pane.width() - about - 1, &summary(choice), theme::dim());
            }
        }
    }
}

fn rows(groups: &[StoryGroup]) -> Vec<ListRow<'_>> {
    let mut rows = Vec::new();
    let mut index = 0;
    for group in groups {
        if index > 0 {
            rows.push(ListRow::Blank);
        }
        rows.push(ListRow::Heading(group));
        for choice in &group.choices {
            rows.push(ListRow::Story(index, choice));
            index += 1;
        }
    }
    rows
}

fn draw_story(pane: &mut Pane<'_>, choice: &Choice) {
    draw_heading(pane, 1, &choice.name, &format!("tribunal watch {}", choice.name));
    let lines = put::wrapped(&choice.story, pane.width() - 4);
    let room = STORY_ROWS - 3;
    let is_cut = lines.len() > usize::try_from(room).unwrap_or(0);
    for (y, line) in (2..room + 2).zip(&lines) {
        let line = if is_cut && y == room + 1 { format!("{line} …") } else { line.clone() };
        pane.put_within(2, y, pane.width() - 3, &line, theme::text());
    }
}

/// Draws a horizontal rule with a name on the left and a note on the right.
fn draw_heading(pane: &mut Pane<'_>, y: i32, name: &str, about: &str) {
    let width = pane.width();
    pane.put(0, y, &"─".repeat(usize::try_from(width).unwrap_or(0)), theme::faint());
    let end = pane.put(1, y, &format!(" {name} "), theme::strong());
    if end + put::width(about) + 3 < width {
        pane.put_left_of(width - 1, y, &format!(" {about} "), theme::dim());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn groups() -> Vec<StoryGroup> {
        let choice = |name: &str| Choice { name: name.to_owned(), story: format!("{name} is a story. It has two sentences.") };
        let group = |name, choices: &[&str]| StoryGroup {
            name,
            about: "what they are for",
            choices: choices.iter().map(|name| choice(name)).collect(),
        };
        vec![group("Lessons", &["00-tour", "06-lost-ack"]), group("Museum", &["r12c-unclean-beyond-the-end", "s1", "s2"])]
    }

    #[test]
    fn the_list_is_drawn_at_any_size() {
        for width in 0..120 {
            for height in 0..30 {
                let _ = list("Tribunal", &groups(), 1, &Filter::default(), Rect::new(0, 0, width, height));
            }
        }
    }

    #[test]
    fn the_list_shows_shelves_first_sentences_and_the_whole_of_the_chosen_story() {
        let text = crate::export::text(&list("Tribunal", &groups(), 2, &Filter::default(), Rect::new(0, 0, 70, 24)));
        insta::assert_snapshot!(text);
    }

    #[test]
    fn a_text_filters_the_list_until_esc() {
        let mut filter = Filter::default();
        let press = |filter: &mut Filter, code| filter.take(KeyEvent::new(code, KeyModifiers::NONE));
        let names = |filter: &Filter| -> Vec<String> {
            filter.groups(&groups()).iter().flat_map(|group| &group.choices).map(|choice| choice.name.clone()).collect()
        };
        assert!(!press(&mut filter, KeyCode::Char('q')), "without a text letters are keys");
        assert!("/LOST story".chars().all(|letter| press(&mut filter, KeyCode::Char(letter))));
        assert_eq!(names(&filter), ["06-lost-ack"]);
        assert!(!press(&mut filter, KeyCode::Down) && !press(&mut filter, KeyCode::Enter), "arrows and Enter still choose");
        assert!(press(&mut filter, KeyCode::Char('x')));
        let empty = crate::export::text(&list("Tribunal", &filter.groups(&groups()), 0, &filter, Rect::new(0, 0, 70, 24)));
        assert!(empty.contains("no scenario matches `LOST storyx`"), "{empty}");
        assert!(press(&mut filter, KeyCode::Esc) && names(&filter).len() == 5);
        assert!(!press(&mut filter, KeyCode::Esc), "then Esc leaves the list");
    }

    #[test]
    fn the_selected_story_is_always_visible() {
        for chosen in 0..5 {
            for height in 4..30 {
                let text =
                    crate::export::text(&list("Tribunal", &groups(), chosen, &Filter::default(), Rect::new(0, 0, 60, height)));
                assert!(text.contains('▶'), "{chosen} at {height}:\n{text}");
            }
        }
    }

    #[test]
    fn the_choice_moves_by_stories_pages_and_shelves() {
        let after = |chosen, by| moved(&groups(), chosen, by, 4);
        assert_eq!((after(0, ListMove::Up), after(1, ListMove::Down), after(4, ListMove::Down)), (0, 2, 4));
        assert_eq!((after(4, ListMove::PageUp), after(0, ListMove::PageDown)), (2, 2));
        assert_eq!((after(3, ListMove::First), after(0, ListMove::Last)), (0, 4));
        assert_eq!((after(0, ListMove::NextGroup), after(2, ListMove::NextGroup)), (2, 0));
        assert_eq!(
            (after(4, ListMove::PreviousGroup), after(2, ListMove::PreviousGroup), after(0, ListMove::PreviousGroup)),
            (2, 0, 2)
        );
        assert_eq!(moved(&[], 0, ListMove::Last, 4), 0, "no story, nothing to choose");
    }
}
