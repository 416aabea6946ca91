//! The state of a lesson's guide in the terminal UI: the current stop, its question and the results
//! of earlier questions.
//!
//! While a question is open, the model holds the recording only up to that question (see
//! [`Recording::until`]). As a result, no view, marker or jump can reveal later events.

use std::collections::BTreeMap;
use std::sync::Arc;

use tribunal_core::guide::{GuideStep, Question, Reply};
use tribunal_core::ids::Step;

use super::message::ScreenMessage;
use super::model::{Model, ScreenOverlay};
use super::recording::Recording;

/// The maximum number of digits in a typed answer.
const DIGITS_MAX: usize = 12;

#[derive(Clone, Debug, Default)]
pub struct GuideState {
    /// The index of the guide stop at the cursor.
    pub index: Option<usize>,
    /// The result of each question, keyed by the index of the guide stop that asks it.
    pub results: BTreeMap<usize, QuestionResult>,
    /// The index of the selected choice.
    pub selected: usize,
    /// The digits typed so far.
    pub typed: String,
    /// Whether the open question has replaced the text of its stop.
    is_asked: bool,
    /// The full recording, which is kept here while the model holds a truncated recording.
    full_recording: Option<Arc<Recording>>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum QuestionResult {
    Skipped,
    Answered(Reply),
}

impl Model {
    /// Returns the guide stop at the cursor.
    #[must_use]
    pub fn guide_step(&self) -> Option<&GuideStep> {
        let guide_step = self.recording.guide.moments.get(self.guide.index?)?;
        Some(guide_step).filter(|guide_step| guide_step.step == self.cursor())
    }

    /// Returns the question at the cursor if it has not been answered or skipped yet.
    #[must_use]
    pub fn open_question(&self) -> Option<&Question> {
        let is_open =
            self.guide.index.is_some_and(|index| !self.guide.results.contains_key(&index));
        self.guide_step().filter(|_| is_open)?.question.as_ref()
    }

    /// Returns whether the caption is still the text that leads to the open question.
    pub(crate) fn introduces_question(&self) -> bool {
        self.overlay == ScreenOverlay::Question && !self.guide.is_asked
    }

    /// Shows the open question if `message` moves on from its text or concerns its choices. Returns
    /// whether the message has no other effect.
    pub(super) fn reveal_question(&mut self, message: &ScreenMessage) -> bool {
        use ScreenMessage::{Accept, BeatForward, Down, Typed, Up};
        let moves_on = self.introduces_question() && matches!(message, BeatForward | Accept);
        self.guide.is_asked |= moves_on || matches!(message, Up | Down | Typed(_));
        moves_on
    }

    /// Returns whether the run continues past the last step of the model's recording.
    #[must_use]
    pub fn is_future_hidden(&self) -> bool {
        self.guide.full_recording.is_some()
    }

    /// Returns the recording of the whole run. An answer can refer to steps that the views still
    /// hide.
    #[must_use]
    pub fn whole_recording(&self) -> &Recording {
        self.guide.full_recording.as_ref().unwrap_or(&self.recording)
    }

    pub(super) fn next_guide_step(&mut self) {
        // Showing both runs would reveal the answers to the guide's questions. Those answers depend
        // on the settings, so the guide continues with only the modified run.
        let was_compared = self.fork.is_some();
        if !self.keep_settings() {
            self.notice = Some(
                "the lesson does not cover the faults that you added; press u to undo them"
                    .to_owned(),
            );
            return;
        }
        let passed = self
            .recording
            .guide
            .moments
            .partition_point(|it| !was_compared && it.step <= self.cursor());
        match self.guide.index.map_or(passed, |index| index + 1) {
            _ if self.open_question().is_some() => {
                self.notice = Some("answer the question first, or press Esc to skip it".to_owned());
            }
            index if index < self.recording.guide.moments.len() => self.show_guide_step(index),
            _ => self.notice = Some(self.closing_message()),
        }
    }

    pub(super) fn previous_guide_step(&mut self) {
        let passed = self.recording.guide.moments.partition_point(|it| it.step < self.cursor());
        match self.guide.index.unwrap_or(passed).checked_sub(1).filter(|_| self.fork.is_none()) {
            Some(index) => self.show_guide_step(index),
            None => self.notice = Some("there is no earlier explanation".to_owned()),
        }
    }

    /// Shows the guide stop with the given index, as if the user had skipped all earlier questions.
    pub fn open_guide_step(&mut self, index: usize) {
        for earlier in 0..index {
            let has_question = self
                .recording
                .guide
                .moments
                .get(earlier)
                .is_some_and(|guide_step| guide_step.question.is_some());
            if has_question {
                self.guide.results.entry(earlier).or_insert(QuestionResult::Skipped);
            }
        }
        self.show_guide_step(index);
        self.sync_guide_with_cursor();
    }

    fn closing_message(&self) -> String {
        if self.recording.guide.moments.is_empty() {
            return "this run is not a lesson".to_owned();
        }
        let right =
            self.guide.results.values().filter(
                |result| matches!(result, QuestionResult::Answered(reply) if reply.is_right),
            );
        let total = self.recording.guide.questions().count();
        format!("end of the lesson: {} of {total} answered correctly", right.count())
    }

    fn show_guide_step(&mut self, index: usize) {
        // Leave record-following mode, because the record's history would be shown instead of the
        // guide pane.
        (self.is_playing, self.followed) = (false, None);
        (self.guide.index, self.guide.is_asked) = (Some(index), false);
        self.truncate_at_open_question();
        if let Some(step) =
            self.recording.guide.moments.get(index).map(|guide_step| guide_step.step)
        {
            self.move_to(step);
        }
        let is_answered =
            matches!(self.guide.results.get(&index), Some(QuestionResult::Answered(_)));
        self.overlay = if is_answered { ScreenOverlay::Answer } else { ScreenOverlay::None };
    }

    /// Closes the question or the answer at the cursor, and reveals the rest of the run.
    pub(super) fn leave_stop(&mut self) {
        if matches!(self.overlay, ScreenOverlay::Question | ScreenOverlay::Answer) {
            self.overlay = ScreenOverlay::None;
        }
        (self.guide.index, self.guide.selected, self.guide.typed) = (None, 0, String::new());
        self.truncate_at_open_question();
    }

    /// Truncates the model's recording at the open question, or restores it if there is none.
    fn truncate_at_open_question(&mut self) {
        let open = self.guide.index.filter(|index| !self.guide.results.contains_key(index));
        let horizon = open
            .and_then(|index| self.recording.guide.moments.get(index))
            .filter(|stop| stop.question.is_some())
            .map(|stop| stop.step);
        if horizon == self.guide.full_recording.as_ref().map(|_| self.recording.last()) {
            return;
        }
        let full_recording =
            self.guide.full_recording.take().unwrap_or_else(|| Arc::clone(&self.recording));
        match horizon {
            Some(step) => {
                self.replace_recording(Arc::new(full_recording.until(step)));
                self.guide.full_recording = Some(full_recording);
            }
            None => self.replace_recording(full_recording),
        }
    }

    /// Replaces the recording and preserves the user's selection by name, because a truncated
    /// recording may have fewer partitions and groups.
    fn replace_recording(&mut self, recording: Arc<Recording>) {
        let partition = self
            .chosen
            .and_then(|index| self.recording.partitions.get(index))
            .map(|partition| partition.name.clone());
        let group = self
            .chosen_group
            .and_then(|index| self.recording.groups.get(index))
            .map(|group| Arc::clone(&group.group));
        self.chosen = partition.and_then(|name| {
            recording.partitions.iter().position(|partition| partition.name == name)
        });
        self.chosen_group =
            group.and_then(|name| recording.groups.iter().position(|group| group.group == name));
        self.recording = recording;
        self.reset_after_swap(self.cursor());
    }

    /// Opens a question when the cursor reaches it, and closes the question or answer when the
    /// cursor moves away.
    pub(super) fn sync_guide_with_cursor(&mut self) {
        if self.guide_step().is_none() {
            self.leave_stop();
            let stop = self.recording.guide.moments.iter().position(|it| it.step == self.cursor());
            if let Some(index) = stop.filter(|_| {
                self.fork.is_none()
                    && self.followed.is_none()
                    && !self.is_playing
                    && self.overlay == ScreenOverlay::None
            }) {
                self.show_guide_step(index);
            }
        }
        if self.overlay == ScreenOverlay::None && self.open_question().is_some() {
            self.overlay = ScreenOverlay::Question;
        }
    }

    /// Handles the keys for questions and answers, and handles Esc when no overlay is open.
    pub(super) fn update_guide(&mut self, message: &ScreenMessage) {
        match (message, &self.overlay) {
            (ScreenMessage::Up, ScreenOverlay::Question) => self.select_choice(-1),
            (ScreenMessage::Down, ScreenOverlay::Question) => self.select_choice(1),
            (ScreenMessage::Accept, ScreenOverlay::Question) => self.accept_choice(),
            (ScreenMessage::Erase, ScreenOverlay::Question) => {
                self.guide.typed.pop();
            }
            (ScreenMessage::Typed(ch), _) => self.handle_guide_char(*ch),
            (ScreenMessage::Close, _) => self.skip_question(),
            _ => {}
        }
    }

    /// Handles a typed character. During a question, a letter picks a choice and a digit extends a
    /// numeric answer. Once the answer is shown, a letter jumps to one of the steps that support
    /// the answer.
    fn handle_guide_char(&mut self, ch: char) {
        match self.overlay {
            ScreenOverlay::Question if ch.is_ascii_digit() => {
                let takes_numbers =
                    self.open_question().is_some_and(|question| question.takes_numbers);
                if takes_numbers && self.guide.typed.len() < DIGITS_MAX {
                    self.guide.typed.push(ch);
                }
            }
            ScreenOverlay::Question => self.answer(&ch.to_string()),
            ScreenOverlay::Answer => {
                let question =
                    self.guide_step().and_then(|guide_step| guide_step.question.as_ref());
                let steps =
                    question.map(|question| question.answer.because.as_slice()).unwrap_or_default();
                let step =
                    ('a'..='z').zip(steps).find(|(name, _)| *name == ch).map(|(_, step)| *step);
                self.visit(step);
            }
            _ => {}
        }
    }

    fn visit(&mut self, step: Option<Step>) {
        if let Some(step) = step {
            self.overlay = ScreenOverlay::None;
            self.move_to(step);
        }
    }

    /// Selects the next or previous choice of a multiple-choice question.
    fn select_choice(&mut self, delta: isize) {
        let count = self.open_question().map_or(0, |question| question.choices.len());
        self.guide.selected =
            self.guide.selected.saturating_add_signed(delta).min(count.saturating_sub(1));
        self.guide.typed.clear();
    }

    /// Submits the typed number if there is one, or the selected choice otherwise.
    fn accept_choice(&mut self) {
        let marked = self
            .open_question()
            .and_then(|question| question.choices.get(self.guide.selected))
            .cloned();
        let typed = std::mem::take(&mut self.guide.typed);
        if let Some(reply) = Some(typed).filter(|typed| !typed.is_empty()).or(marked) {
            self.answer(&reply);
        }
    }

    fn answer(&mut self, reply: &str) {
        let Some((index, question)) = self.guide.index.zip(self.open_question()) else { return };
        match question.grade(reply) {
            Some(reply) => {
                self.guide.results.insert(index, QuestionResult::Answered(reply));
                (self.guide.selected, self.guide.typed) = (0, String::new());
                self.truncate_at_open_question();
                self.overlay = ScreenOverlay::Answer;
            }
            None => {
                let last = question.lettered_choices().last().map_or('a', |(ch, _)| ch);
                self.notice = Some(format!(
                    "`{reply}` is not a valid answer: press a letter from a to {last}, or use ↑ ↓ \
                     and Enter"
                ));
            }
        }
    }

    /// Skips the open question, or closes the answer.
    fn skip_question(&mut self) {
        self.overlay = ScreenOverlay::None;
        if let Some(index) = self.guide.index.filter(|_| self.open_question().is_some()) {
            self.guide.results.insert(index, QuestionResult::Skipped);
            self.truncate_at_open_question();
        }
    }
}

#[cfg(test)]
mod tests;
