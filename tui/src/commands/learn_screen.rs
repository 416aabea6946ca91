//! The screen of `tribunal learn watch`: an exercise's goals, the student's own run on the stage, and
//! the values of the answer, which the arrow keys change.

use std::io::{self, IsTerminal as _, stdout};
use std::path::PathBuf;
use std::time::Duration;

use crossterm::event::{self, Event, KeyCode, KeyEventKind, KeyModifiers};
use ratatui_core::buffer::Buffer;
use ratatui_core::layout::Rect;
use ratatui_core::terminal::Terminal;
use ratatui_crossterm::CrosstermBackend;
use tribunal_console::files;
use tribunal_console::problem::{ExitVerdict, Problem};
use tribunal_course::internal::{Words, name_request};
use tribunal_course::learn::Exercise;
use tribunal_course::learn::grade::{Report, RunSpec};
use tribunal_course::student::StudentCourse;
use tribunal_screen::panes::canvas::{Pane, wrapped};
use tribunal_screen::panes::flow;
use tribunal_screen::screen::terminal::{present, with_terminal};
use tribunal_screen::screen::theme::Appearance;
use tribunal_screen::screen::{Model, theme};
use tribunal_site::internal::{AnswerForm, Field, FormEdit, exercise_run};

/// The interval at which the answer's file is read, because an editor can change it too.
const POLL_INTERVAL: Duration = Duration::from_millis(200);
const FIELD_ROWS_MAX: usize = 5;
const KEYS: &str = "↑↓ select  ←→ change  Enter grade or add  Del remove  o open  t task  q quit";

/// Returns whether the exercise has values or faults to choose, and there is a terminal to show them.
pub(super) fn suits(exercise: &Exercise) -> bool {
    let form = AnswerForm::new(exercise, exercise.starter.clone());
    let is_plain = !exercise.is_lab() && !exercise.is_on_call() && exercise.rust.is_none();
    is_plain
        && !(form.fields.is_empty() && form.faults.is_empty())
        && io::stdin().is_terminal()
        && stdout().is_terminal()
}

struct ExerciseScreen<'a> {
    course: &'a mut StudentCourse,
    exercise: &'a Exercise,
    file: PathBuf,
    form: AnswerForm,
    /// The index of a field, or after those of a kind of fault to add.
    selected: usize,
    /// The grade of the current text, or the reason why it has none.
    report: Option<Result<Report, String>>,
    run: Option<Model>,
    shows_task: bool,
}

/// Returns the value that is `by` positions from a field's current one.
fn neighbor(field: &Field, by: i64) -> Option<String> {
    if let Some([min, max, step]) = field.range {
        let number = field.number.unwrap_or(max).saturating_add(by * step).clamp(min, max);
        return Some(format!("{number}{}", field.unit));
    }
    let count = i64::try_from(field.options.len()).ok().filter(|it| *it > 0)?;
    let index =
        (0..).zip(&field.options).find(|(_, it)| **it == field.value).map_or(0, |it| it.0 + by);
    field.options.get(usize::try_from(index.rem_euclid(count)).ok()?).cloned()
}

impl ExerciseScreen<'_> {
    fn set_form(&mut self, form: AnswerForm) {
        self.selected =
            self.selected.min((form.fields.len() + form.faults.len()).saturating_sub(1));
        (self.form, self.report) = (form, None);
    }

    fn edit(&mut self, edit: &FormEdit) -> Result<(), Problem> {
        self.set_form(AnswerForm::edited(self.exercise, self.form.text.clone(), edit));
        files::update(&self.file, &self.form.text)
            .map_err(|error| Problem::cannot_write(&self.file, error))?;
        // A prediction is graded only when the student submits it.
        if self.exercise.may.say.is_some() { Ok(()) } else { self.grade() }
    }

    fn grade(&mut self) -> Result<(), Problem> {
        let report = self.course.grade_file(self.exercise, &self.file, &self.form.text);
        if let Ok(report) = &report {
            self.course.record(self.exercise, report)?;
            self.run = exercise_run(self.exercise, &self.form.text, Some(report));
        }
        self.report = Some(report.map_err(|problem| tribunal_course::student::message(&problem)));
        self.shows_task = false;
        Ok(())
    }

    fn press(&mut self, key: KeyCode) -> Result<(), Problem> {
        let (fields, selected) = (&self.form.fields, self.selected);
        let (field, rows) = (fields.get(selected), fields.len() + self.form.faults.len());
        let added = selected.checked_sub(fields.len()).and_then(|it| self.form.faults.get(it));
        let edit = match key {
            KeyCode::Left => {
                field.and_then(|it| neighbor(it, -1)).map(|it| FormEdit::Set(selected, it))
            }
            KeyCode::Right => {
                field.and_then(|it| neighbor(it, 1)).map(|it| FormEdit::Set(selected, it))
            }
            KeyCode::Delete | KeyCode::Backspace => {
                field.and_then(|it| it.fault).map(FormEdit::RemoveFault)
            }
            KeyCode::Enter => added.cloned().map(FormEdit::AddFault),
            _ => None,
        };
        match (edit, key) {
            (Some(edit), _) => self.edit(&edit)?,
            (_, KeyCode::Enter) => self.grade()?,
            (_, KeyCode::Up) => self.selected = selected.saturating_sub(1),
            (_, KeyCode::Down) => self.selected = (selected + 1).min(rows.saturating_sub(1)),
            (_, KeyCode::Char('t')) => self.shows_task = !self.shows_task,
            _ => {}
        }
        Ok(())
    }

    /// Handles keys and saved answers. Returns `true` if the student opens the run, and `false` if
    /// the student quits.
    fn interact(&mut self, appearance: Appearance) -> Result<bool, Problem> {
        let mut terminal = Terminal::new(CrosstermBackend::new(stdout()))?;
        loop {
            present(&mut terminal, appearance, |area| self.frame(area))?;
            while !event::poll(POLL_INTERVAL)? {
                // An editor can empty the file before it writes the new text.
                let saved = self.course.answer(self.exercise).unwrap_or_default();
                if !saved.is_empty() && saved != self.form.text {
                    self.set_form(AnswerForm::new(self.exercise, saved));
                    self.grade()?;
                    present(&mut terminal, appearance, |area| self.frame(area))?;
                }
            }
            let Event::Key(key) = event::read()? else { continue };
            match key.code {
                _ if key.kind != KeyEventKind::Press => {}
                KeyCode::Char('q') | KeyCode::Esc => return Ok(false),
                KeyCode::Char('c') if key.modifiers.contains(KeyModifiers::CONTROL) => {
                    return Ok(false);
                }
                KeyCode::Char('o') => return Ok(true),
                code => self.press(code)?,
            }
        }
    }

    fn result(&self) -> String {
        let has_passed = self.course.progress.is_passed(self.exercise.id);
        let request = name_request(self.exercise).filter(|_| self.course.progress.salt().is_none());
        let result = match &self.report {
            None if let Some(request) = request => {
                Vec::from_iter(request.split_whitespace()).join(" ")
            }
            None => "Change a value, or press Enter to grade this answer.".to_owned(),
            Some(Err(error)) => format!("This answer cannot be graded: {error}"),
            Some(Ok(report)) => match report.first_failure() {
                None => "Passed.".to_owned(),
                Some((_, failure)) if has_passed => {
                    format!("Your earlier answer still counts. Now: {}", failure.found)
                }
                Some((_, failure)) => format!("{} {}", failure.found, failure.cause()),
            },
        };
        Words::new(self.exercise).unwrap_or_default().apply(&result)
    }

    fn frame(&self, area: Rect) -> Buffer {
        let mut buffer = Buffer::empty(area);
        let mut pane = Pane::new(&mut buffer, area);
        let (width, height) = (pane.width(), pane.height());
        pane.put(1, 0, &self.exercise.title, theme::strong());
        let mut y = 1;
        for (index, goal) in self.exercise.goal_texts().iter().enumerate() {
            let mut results = self.report.iter().flatten().flat_map(|it| it.goals.get(index));
            let (sign, style) = match results.rfind(|it| !it.is_skipped()) {
                None => ("○", theme::text()),
                Some(result) if result.miss.is_none() => ("✓", theme::text().fg(theme::GOOD)),
                Some(_) => ("✗", theme::fault()),
            };
            pane.put(1, y, sign, style);
            y += pane.put_wrapped(3, y, 2, goal, style);
        }
        let fields = self.form.fields.iter().map(|it| {
            let fault = it.fault.map(|index| format!("Fault {}: ", index + 1)).unwrap_or_default();
            let index = it.options.iter().position(|option| *option == it.value);
            let value = index.and_then(|index| it.descriptions.get(index)).unwrap_or(&it.value);
            format!("{fault}{}  ◀ {value} ▶", it.label)
        });
        let rows = Vec::from_iter(
            fields.chain(self.form.faults.iter().map(|it| format!("Add a fault: {it}"))),
        );
        let first = (self.selected + 1).saturating_sub(FIELD_ROWS_MAX);
        let shown = i32::try_from(rows.len().min(FIELD_ROWS_MAX)).unwrap_or(0);
        let result = self.result();
        let lines = i32::try_from(wrapped(&result, width - 2).len()).unwrap_or(0).clamp(2, 3);
        let top = height - 1 - shown - lines;
        pane.put_wrapped(1, top, lines, &result, theme::leader());
        for (y, (index, row)) in (top + lines..height - 1).zip(rows.iter().enumerate().skip(first))
        {
            let (sign, style) = if index == self.selected {
                ("▶", theme::strong())
            } else {
                (" ", theme::text())
            };
            pane.put_within(1, y, width - 2, &format!("{sign} {row}"), style);
        }
        pane.put_within(1, height - 1, width - 2, KEYS, theme::dim());
        match self.run.as_ref().filter(|_| !self.shows_task) {
            Some(run) => {
                let options = run.flow_options((width, (top - y).max(0)));
                let frame =
                    run.flow().frame(run.recording.events(), &run.view, run.cursor(), &options);
                flow::draw(&frame, None, &mut pane.part(0, y, width, options.rows));
            }
            None => {
                for line in self.exercise.task.trim().lines() {
                    y += pane
                        .put_wrapped(1, y + 1, (top - y - 1).max(0), line, theme::text())
                        .max(1);
                }
            }
        }
        buffer
    }
}

/// Shows the screen until the student quits. `open` shows a run in the terminal UI.
pub(super) fn run(
    course: &mut StudentCourse,
    exercise: &Exercise,
    open: impl Fn(&RunSpec) -> Result<(), Problem>,
) -> Result<ExitVerdict, Problem> {
    let file = course.start(exercise)?;
    let form = AnswerForm::new(exercise, course.answer(exercise)?);
    let run = exercise_run(exercise, &form.text, None);
    let mut screen = ExerciseScreen {
        course,
        exercise,
        file,
        form,
        selected: 0,
        report: None,
        run,
        shows_task: true,
    };
    let appearance = tribunal_screen::launch::detect_appearance();
    // The run's screen sets up and restores the terminal itself.
    while with_terminal(false, || screen.interact(appearance))? {
        screen.report.iter().flatten().filter_map(Report::run).try_for_each(&open)?;
    }
    let has_passed = screen.course.progress.is_passed(exercise.id);
    Ok(if has_passed { ExitVerdict::Met } else { ExitVerdict::NotMet })
}
