//! Draws the playground into a buffer.
//!
//! ```text
//! Playground             [Stage] Table  Logs  Messages  Groups           title
//! …                                                                       stage
//! ───────────────────────── 3 acknowledged ─ no check violated ─          totals
//! 4.120s  b1 crashes.                                                     captions, or a notice
//! Crash b1: kill -9 PID                                                   latest action
//! ━━━▸━━━━━━▸━━━━━━━━━━━█╌╌╌╌                                             timeline
//! p Producers  t Topic  c Consumers  …                                    menus
//! s send  + - consumer  Space pause  …                                    keys
//! ```
//!
//! The table and the details need more rows, so they have the frame of `tribunal watch`: the totals
//! are in the title, and the caption is above the picture.

use ratatui_core::buffer::Buffer;
use ratatui_core::layout::Rect;
use ratatui_core::style::{Modifier, Style};
use tribunal_core::event::keys::one_line;
use tribunal_core::time::Duration;
use tribunal_screen::flow::StepKind;
use tribunal_screen::flow::diagram::ObjectId;
use tribunal_screen::internal::{FILTER_EXAMPLES, LiveDetail, LiveHistory as _, Table, draw_table};
use tribunal_screen::panes::canvas::{Pane, width, wrapped};
use tribunal_screen::panes::stage::{LISTED_STEPS, Stage, StepList};
use tribunal_screen::panes::targets::{ClickTarget, Targets};
use tribunal_screen::panes::{ViewKind, title};
use tribunal_screen::screen::keys::{BINDINGS, Binding, KeyContext};
use tribunal_screen::screen::theme;

use super::PlayScreen;
use super::keys::{is_available, selected_menus, shortcut_key};
use crate::display::{Display, Severity};
use crate::menu::{Menu, MenuId};
use crate::playground::Message;

/// The smallest terminal in which the playground is drawn.
const SIZE_MIN: (i32, i32) = (60, 20);
/// The maximum width of a menu or an explanation.
const WINDOW_MAX: i32 = 78;
/// The number of rows below a menu for the equivalent command.
const DETAIL_ROWS: i32 = 2;
const CAPTION_ROWS: i32 = 2;
/// The time for which the caption above the table stays with a step.
const CAPTION_TIME: Duration = Duration::from_secs(3);
/// The columns for the time in front of the timeline.
const TIME_WIDTH: i32 = 11;

/// The areas that send a message when they are clicked. A later area covers an earlier one.
type Buttons = Vec<(Rect, Message)>;

struct Painter<'a> {
    screen: &'a PlayScreen,
    display: Display,
    pane: Pane<'a>,
    buttons: Buttons,
}

fn style(severity: Severity) -> Style {
    match severity {
        Severity::Plain => theme::text(),
        Severity::Good => theme::text().fg(theme::GOOD),
        Severity::Bad => theme::fault().add_modifier(Modifier::BOLD),
    }
}

fn rows(count: usize) -> i32 {
    i32::try_from(count).unwrap_or(i32::MAX / 2)
}

fn picture(screen: &PlayScreen) -> ViewKind {
    match &screen.detail {
        Some(detail) => detail.picture(),
        None if screen.playground.picture.is_table => ViewKind::Cluster,
        None => ViewKind::Flow,
    }
}

pub(super) fn frame(
    screen: &PlayScreen,
    area: Rect,
    targets: Option<&Targets>,
) -> (Buffer, Buttons) {
    let mut buffer = Buffer::empty(area);
    buffer.set_style(area, theme::text().bg(theme::BACKGROUND));
    let mut painter = Painter {
        screen,
        display: screen.playground.display(),
        pane: Pane::new(&mut buffer, area).with_targets(targets),
        buttons: Vec::new(),
    };
    painter.draw_all();
    let buttons = painter.buttons;
    if let Some(page) = screen.help {
        page.draw((area, None), &mut buffer, picture(screen), |message| {
            is_available(screen, message)
        });
    }
    (buffer, buttons)
}

impl Painter<'_> {
    fn button(&mut self, (x, y): (i32, i32), width: i32, message: Message) {
        let cell = |value: i32| u16::try_from(value).unwrap_or(0);
        self.buttons.push((Rect::new(cell(x), cell(y), cell(width), 1), message));
    }

    fn draw_all(&mut self) {
        let (columns, height) = (self.pane.width(), self.pane.height());
        if columns < SIZE_MIN.0 || height < SIZE_MIN.1 {
            let text = format!(
                "The playground needs a terminal of at least {}x{}. Press q to quit.",
                SIZE_MIN.0, SIZE_MIN.1
            );
            self.pane.put_wrapped(0, 0, height, &text, theme::text());
            return;
        }
        let mut top = 1;
        if let Some((goal, _)) = self.display.challenge {
            self.pane.put_within(
                1,
                1,
                columns - 2,
                &format!("Challenge: {goal}. Press g for help."),
                theme::leader(),
            );
            top += 1;
        }
        if picture(self.screen) == ViewKind::Flow {
            self.stage_frame(top);
        } else {
            self.table_frame(top);
        }
        self.keys(height - 1);
        self.windows();
    }

    /// Draws the table or a detail, between the caption and the timeline.
    fn table_frame(&mut self, top: i32) {
        let (columns, screen) = (self.pane.width(), self.screen);
        let timeline = self.pane.height() - 2;
        let (detail, table) =
            (screen.current_detail(), screen.playground.table(screen.selection.object));
        self.pane.row_style(0, theme::text().bg(theme::BAR));
        let mut end = columns - 1;
        let harm =
            self.display.totals.iter().rev().filter(|(_, severity)| *severity != Severity::Good);
        for (text, severity) in harm.take(3) {
            self.pane.put_left_of(end, 0, text, style(*severity));
            end -= width(text) + 2;
        }
        let title = self.display.title.clone()
            + &detail.as_ref().map(LiveDetail::title_suffix).unwrap_or_default();
        self.pane.put_within(1, 0, end - 1, &title, theme::strong());

        let (severity, caption) =
            self.display.notice.clone().unwrap_or_else(|| self.caption(&table));
        self.pane.put_wrapped(
            1,
            top,
            CAPTION_ROWS,
            &caption,
            style(severity).add_modifier(Modifier::BOLD),
        );
        let body = top + CAPTION_ROWS;
        let pane = &mut self.pane.part(0, body, columns, timeline - body);
        match detail {
            Some(detail) => detail.draw(pane),
            None => draw_table(&table, pane),
        }
        if self.display.menu.is_some() {
            return self.menu_bar(timeline);
        }
        let time = screen.playground.cursor.now.to_string();
        self.pane.put(1, timeline, &time, theme::strong());
        self.pane.put_left_of(columns - 1, timeline, &self.display.playback, theme::leader());
        self.timeline(
            timeline,
            (TIME_WIDTH, columns - 3 - width(&self.display.playback).max(TIME_WIDTH)),
        );
    }

    /// Returns the caption of the step at the cursor or of a recent one, followed by the state of the
    /// partitions.
    fn caption(&self, table: &Table<'_>) -> (Severity, String) {
        let playground = &self.screen.playground;
        let latest = playground
            .past_steps()
            .find(|(step, _)| !step.kind.is_traffic() && step.kind != StepKind::Summary);
        let recent = latest.filter(|(step, _)| playground.now().since(step.at) <= CAPTION_TIME);
        let text = match (recent, &self.display.captions.first()) {
            (Some((_, caption)), _) => {
                let longer = table.trouble_sentence().map(|trouble| format!("{caption} {trouble}"));
                let fits = |text: &String| {
                    rows(wrapped(text, self.pane.width() - 2).len()) <= CAPTION_ROWS
                };
                longer.filter(fits).unwrap_or_else(|| caption.to_owned())
            }
            (None, Some(invitation)) if playground.past_steps().next().is_none() => {
                invitation.text.clone()
            }
            (None, _) => table.summary(),
        };
        let is_loss = recent.is_some_and(|(step, _)| step.kind == StepKind::Loss);
        (if is_loss { Severity::Bad } else { Severity::Plain }, text)
    }

    fn stage_frame(&mut self, top: i32) {
        let (columns, height) = (self.pane.width(), self.pane.height());
        self.title();
        let caption_rows = 2 + i32::from(height >= 30);
        let rule = height - 5 - caption_rows;
        self.stage(top, rule - top);
        self.totals(rule);
        self.timeline(height - 3, (0, columns - 1));
        // A notice takes the row of the latest action, so that the caption that it refers to stays
        // readable.
        let action = self.display.action.clone().filter(|_| self.display.notice.is_none());
        self.captions(rule + 1, caption_rows + i32::from(self.display.notice.is_some()));
        if let Some((label, equivalent)) = action {
            let x = self.pane.put_within(
                1,
                height - 4,
                columns / 2,
                &format!("{label}:"),
                theme::client(),
            ) + 1;
            self.pane.put_within(
                x,
                height - 4,
                columns - 1 - x,
                &equivalent.replace(" --bootstrap-server b1:9092", " …"),
                theme::dim(),
            );
        }
        self.menu_bar(height - 2);
    }

    fn title(&mut self) {
        self.pane.row_style(0, theme::text().bg(theme::BAR));
        let scenario = self.screen.playground.cluster_state().plan.map(|plan| &plan.scenario);
        let end = title::draw_tabs(ViewKind::Flow, false, &mut self.pane);
        let note = scenario.map(|scenario| title::differences(scenario)).unwrap_or_default();
        let x = self.pane.put_within(
            1,
            0,
            (end - width(&note) - 4).max(10),
            &self.display.title,
            theme::strong(),
        ) + 2;
        self.pane.put_within(x, 0, end - x - 1, &note, theme::client());
    }

    fn totals(&mut self, y: i32) {
        let state = format!("{} {}", self.screen.playground.cursor.now, self.display.playback);
        self.pane.heading_styled(y, &state, "", theme::leader());
        let mut end = self.pane.width() - 1;
        for (text, severity) in self.display.totals.iter().rev() {
            if end - width(text) > width(&state) + 5 {
                self.pane.put_left_of(end, y, &format!(" {text} "), style(*severity));
                end -= width(text) + 3;
            }
        }
    }

    fn stage(&mut self, top: i32, rows: i32) {
        let (playground, cursor) = (&self.screen.playground, &self.screen.playground.cursor);
        let stage = Stage {
            run: playground.flow().snapshot(&cursor.view, cursor.step),
            options: playground.flow_options(),
            selection: self.screen.selection,
            progress: cursor.animation_progress(),
            steps: StepList {
                past: playground.past_steps().take(LISTED_STEPS).collect(),
                future: Vec::new(),
                note: String::new(),
            },
            inspector: self.screen.shows_inspector.then(Vec::new),
        };
        for (id, (left, y), length) in
            stage.draw_boxes(&mut self.pane.part(0, top, self.pane.width(), rows))
        {
            let ObjectId::Process(process) = id else { continue };
            let buttons = playground.menu_of(process).map(|(name, _)| playground.buttons(&name));
            let (mut end, y) = (left + length - 1, top + y);
            for (label, action) in buttons.unwrap_or_default() {
                // A narrow box has no room for the brackets.
                let text = if width(&label) + 4 <= length { format!("[{label}]") } else { label };
                let x = end - width(&text);
                if (x..end)
                    .all(|x| ['─', '╌', '━'].into_iter().any(|line| self.pane.has(x, y, line)))
                {
                    self.pane.put(x, y, &text, theme::client());
                    if self.display.menu.is_none() && self.display.why.is_empty() {
                        self.button((x, y), end - x, Message::Act(action));
                    }
                    end = x - 1;
                }
            }
        }
    }

    /// Draws the timeline from the column `first` to the column `last`.
    fn timeline(&mut self, y: i32, (first, last): (i32, i32)) {
        let [start, now, end] = self.display.times;
        let snapshots = self.screen.playground.flow().coarseness().snapshots_until;
        // The line must not change while the view is paused.
        let snapshots = snapshots.filter(|_| self.display.is_playing).map(|until| until.0 / 1_000);
        // The timeline covers at least ten seconds, so that the cursor visibly moves at the start
        // of a session.
        let (span, columns) = (
            end.saturating_sub(start).max(10_000),
            u64::try_from(last - first).unwrap_or(1).max(1),
        );
        let column = |ms: u64| {
            first + i32::try_from(ms.saturating_sub(start).min(span) * columns / span).unwrap_or(0)
        };
        for x in first..=last {
            let is_past = x <= column(now);
            let past = if snapshots.is_some_and(|until| x < column(until)) { '─' } else { '━' };
            self.pane.glyph(
                x,
                y,
                if is_past { past } else { '╌' },
                if is_past { theme::dim() } else { theme::faint() },
            );
            self.button(
                (x, y),
                1,
                Message::Seek(start + u64::try_from(x - first).unwrap_or(0) * span / columns),
            );
        }
        for marker in &self.display.signs {
            let (glyph, style) = if marker.mood == Severity::Bad {
                ('✗', theme::fault())
            } else {
                ('▸', theme::client())
            };
            self.pane.glyph(column(marker.ms), y, glyph, style);
        }
        self.pane.glyph(column(now), y, '█', theme::leader());
    }

    /// Draws the latest captions from the bottom upward, with a notice below them.
    fn captions(&mut self, top: i32, height: i32) {
        let (columns, mut bottom) = (self.pane.width(), top + height);
        if let Some((severity, text)) = &self.display.notice {
            let needed = rows(wrapped(text, columns - 2).len()).min(height);
            bottom -= needed;
            self.pane.put_wrapped(
                1,
                bottom,
                needed,
                text,
                style(*severity).add_modifier(Modifier::BOLD),
            );
        }
        let indent = self.display.captions.first().map_or(0, |latest| width(&latest.at)) + 3;
        for (index, caption) in self.display.captions.iter().enumerate() {
            let needed = rows(wrapped(&caption.text, columns - indent - 1).len());
            if bottom == top || (index > 0 && needed > bottom - top) {
                break;
            }
            let used = needed.min(bottom - top);
            bottom -= used;
            self.pane.put_left_of(indent - 2, bottom, &caption.at, theme::dim());
            let is_faded = index > 0 && caption.mood == Severity::Plain;
            self.pane.put_wrapped(
                indent,
                bottom,
                used,
                &caption.text,
                if is_faded { theme::dim() } else { style(caption.mood) },
            );
        }
    }

    fn menu_bar(&mut self, y: i32) {
        self.pane.row_style(y, theme::text().bg(theme::BAR));
        let menus: Vec<Menu> = self
            .screen
            .playground
            .columns()
            .iter()
            .filter_map(|id| self.screen.playground.menu(id))
            .collect();
        let available = (self.pane.width() - 1) / rows(menus.len().max(1)) - 4;
        let fits =
            menus.iter().map(|menu| width(&menu.title) + 4).sum::<i32>() <= self.pane.width() + 1;
        let mut x = 1;
        for menu in menus {
            let is_selected = menu.id == self.screen.column && self.display.menu.is_some();
            let after =
                self.pane.put(x, y, &shortcut_key(&menu.id).to_string(), theme::leader()) + 1;
            let style = if is_selected {
                theme::strong().add_modifier(Modifier::REVERSED)
            } else {
                theme::text()
            };
            let end = self.pane.put_within(
                after,
                y,
                if fits { i32::MAX } else { available + 1 },
                &menu.title,
                style,
            );
            self.button((x, y), end - x, Message::Open(menu.id));
            x = end + if fits { 2 } else { 1 };
        }
    }

    fn keys(&mut self, y: i32) {
        self.pane.row_style(y, theme::text().bg(theme::BAR));
        let subject = match selected_menus(self.screen).1 {
            MenuId::Producers => "producer",
            MenuId::Topic => "partition",
            MenuId::Consumers => "consumer",
            MenuId::Brokers => "broker",
            _ => "",
        };
        let (play, is_simulated) = (
            if self.display.is_playing { "pause" } else { "play" },
            self.screen.playground.session().is_some(),
        );
        let if_simulated = |label| if is_simulated { label } else { "" };
        if self.screen.asks_filter {
            let x = self.pane.put(1, y, "filter: ", theme::dim());
            let x = self.pane.put(
                x,
                y,
                &format!("{}█", one_line(self.screen.input.as_str())),
                theme::strong(),
            );
            self.pane.put(x + 3, y, FILTER_EXAMPLES, theme::faint());
            return;
        }
        let picture = picture(self.screen);
        let is_past = !is_simulated && !self.display.is_playing;
        let has_actions =
            if is_simulated { self.screen.selection.object.is_some() } else { !is_past };
        let keys = match () {
            () if self.screen.help.is_some() => vec![("?", "next page"), ("Esc", "close")],
            () if self.display.asks_key.is_some() => vec![("Enter", "send"), ("Esc", "cancel")],
            () if self.display.menu.is_some() => {
                vec![
                    ("↑↓", "select"),
                    ("Enter", "choose"),
                    ("1-9", "choose a row"),
                    ("Esc", "back"),
                ]
            }
            () if !self.display.why.is_empty() => vec![("←→", "step"), ("Esc", "close")],
            () if picture != ViewKind::Flow => {
                let if_table = |label| if picture == ViewKind::Cluster { label } else { "" };
                vec![
                    ("End", if is_past { "live" } else { "" }),
                    ("↑↓", "select"),
                    ("Enter", if picture == ViewKind::Record { "" } else { "open" }),
                    ("Esc", if picture == ViewKind::Cluster { "" } else { "back" }),
                    ("f", if has_actions { if_table("actions") } else { "" }),
                    ("Space", if is_past { "" } else { play }),
                    ("p t c b", if_simulated("menus")),
                    ("{}", if is_simulated { "" } else { "faults" }),
                    ("w", "why"),
                    ("←→", "step"),
                    ("/", if_table("filter")),
                    ("z", if_table("sort")),
                    ("Tab", if_table("stage")),
                    ("?", "help"),
                    ("q", "quit"),
                ]
            }
            () => vec![
                ("s", if_simulated("send")),
                ("+ -", if_simulated(subject)),
                ("↑↓ Enter", "actions"),
                ("Space", play),
                ("←→", "step"),
                ("u", if_simulated("undo")),
                ("w", "why"),
                ("?", "help"),
                ("q", "quit"),
            ],
        };
        let mut keys: Vec<_> = keys.into_iter().filter(|(_, label)| !label.is_empty()).collect();
        while (keys.len() > 6 && picture == ViewKind::Flow)
            || keys.len() > 3
                && keys.iter().map(|(key, label)| width(key) + width(label) + 3).sum::<i32>()
                    > self.pane.width()
        {
            keys.remove(keys.len() - 3);
        }
        let mut x = 1;
        for (key, label) in keys {
            let start = x;
            x = self.pane.put(x, y, key, theme::leader()) + 1;
            x = self.pane.put(x, y, label, theme::dim()) + 2;
            let is_named = |own: &&Binding| {
                own.context == KeyContext::Screen && own.name.split(' ').next() == Some(key)
            };
            if let Some(binding) =
                BINDINGS.iter().find(is_named).filter(|_| self.pane.collects_targets())
            {
                self.pane.target(start, y, x - start - 2, 1, ClickTarget::Key((binding.action)()));
            }
        }
    }

    /// Clears a window above the menu bar and draws its title. Returns the top row of its contents.
    fn window(&mut self, title: &str, content_height: i32) -> i32 {
        let (columns, bottom) = (self.pane.width().min(WINDOW_MAX + 2), self.pane.height() - 2);
        let top = (bottom - content_height - 1).max(1);
        let mut window = self.pane.part(0, top, columns, bottom - top);
        window.clear();
        (0..bottom - top).for_each(|y| window.row_style(y, theme::text().bg(theme::BAR)));
        window.heading(0, title, "");
        top + 1
    }

    fn paragraphs(&mut self, title: &str, paragraphs: &[String]) {
        let columns = self.pane.width().min(WINDOW_MAX + 2);
        let lines: Vec<String> =
            paragraphs.iter().flat_map(|paragraph| wrapped(paragraph, columns - 3)).collect();
        let top = self.window(title, rows(lines.len()));
        (top..self.pane.height() - 2)
            .zip(&lines)
            .for_each(|(y, line)| _ = self.pane.put(2, y, line, theme::text()));
    }

    fn windows(&mut self) {
        if let Some(producer) = self.display.asks_key.clone() {
            let y = self.window(&format!("Send a record from {producer}"), 1);
            self.pane.put(
                2,
                y,
                &format!("Key: {}█", one_line(self.screen.input.as_str())),
                theme::text(),
            );
        } else if let Some(menu) = self.display.menu.take() {
            self.menu(&menu);
        } else if !self.display.why.is_empty() {
            let explanation = std::mem::take(&mut self.display.why);
            self.paragraphs("Why", &explanation);
        }
    }

    fn menu(&mut self, menu: &Menu) {
        let (columns, bottom) = (self.pane.width().min(WINDOW_MAX + 2), self.pane.height() - 2);
        let top = self.window(&menu.title, rows(menu.choices.len().max(1)) + DETAIL_ROWS + 1);
        let available = usize::try_from(bottom - DETAIL_ROWS - 1 - top).unwrap_or(1);
        let first = (self.screen.row + 1).saturating_sub(available);
        let notes = menu
            .choices
            .iter()
            .filter(|it| !it.note.is_empty())
            .map(|it| width(&it.label))
            .max()
            .unwrap_or(0)
            + 10;
        if menu.choices.is_empty() {
            self.pane.put(2, top, "No application has connected yet.", theme::dim());
        }
        for (y, (index, choice)) in
            (top..).zip(menu.choices.iter().enumerate().skip(first).take(available))
        {
            let is_selected = index == self.screen.row;
            if is_selected {
                self.pane.part(0, y, columns, 1).row_style(0, theme::text().bg(theme::HIGHLIGHT));
                self.pane.glyph(0, y, '▶', theme::leader());
            }
            self.pane.put(
                2,
                y,
                &if index < 9 { (index + 1).to_string() } else { String::new() },
                theme::leader(),
            );
            self.pane.put(4, y, if choice.is_marked { "✓" } else { "" }, style(Severity::Good));
            let more = if matches!(choice.message, Message::Open(_) | Message::AskKey(_)) {
                " …"
            } else {
                ""
            };
            let style = if is_selected { theme::strong() } else { theme::text() };
            self.pane.put_within(6, y, columns - 7, &format!("{}{more}", choice.label), style);
            self.pane.put_within(notes, y, columns - notes - 1, &choice.note, theme::dim());
            self.button((0, y), columns, choice.message.clone());
        }
        if first + available < menu.choices.len() {
            self.pane.put(
                6,
                bottom - DETAIL_ROWS - 1,
                &format!("↓ {} more", menu.choices.len() - first - available),
                theme::dim(),
            );
        }
        if let Some(choice) = menu.choices.get(self.screen.row) {
            let prefix = if matches!(choice.message, Message::Act(_) | Message::AskKey(_)) {
                "In Kafka: "
            } else {
                ""
            };
            let mut detail = self.pane.part(0, bottom - DETAIL_ROWS, columns, DETAIL_ROWS);
            detail.put_wrapped(
                2,
                0,
                DETAIL_ROWS,
                &format!("{prefix}{}", choice.detail),
                theme::client(),
            );
        }
    }
}
