//! The former names of renamed methods and constants, kept so that existing programs still compile.
//! Do not use them in new code.

use crate::flow::LiveFlow;
use crate::panes::canvas::Pane;
use crate::panes::logs::consumers::ConsumerRow;
use crate::panes::messages::index::MessageIndex;
use crate::screen::analysis::Progress;
use crate::screen::compare::RunComparison;
use crate::screen::follow::FollowedRecord;
use crate::screen::recording::RecordedPartition;
use crate::screen::result::{Evaluation, RunResult};
use crate::screen::theme::TerminalEnvironment;
use crate::screen::{Appearance, CheckFinding, Model, Recording};
use ratatui_core::style::Style;
use tribunal_core::Outcome;
use tribunal_core::check::ClientSummary;
use tribunal_core::event::{Event, Names};
use tribunal_core::guide::GuideStep;
use tribunal_core::ids::{Offset, Step};
use tribunal_core::scenario::Scenario;
use tribunal_core::time::Instant;
use tribunal_core::trace::Trace;
use tribunal_core::trace::record_history::RecordId;

#[doc(hidden)]
impl LiveFlow {
    pub fn kept_from(&self) -> Instant {
        self.retained_from()
    }
}

#[doc(hidden)]
impl ConsumerRow<'_> {
    pub fn words(&self, names: &Names) -> [String; 2] {
        self.label_parts(names)
    }
}

#[doc(hidden)]
impl MessageIndex {
    pub fn of(events: &[Event], names: &Names) -> Self {
        Self::from_events(events, names)
    }

    pub fn is_known(&self, event: &Event, horizon: Step) -> bool {
        self.is_important_at(event, horizon)
    }
}

#[doc(hidden)]
impl<'a> Pane<'a> {
    pub fn is_between_words(&mut self, x: i32, y: i32) -> bool {
        self.is_between_text(x, y)
    }

    pub fn prose(&mut self, x: i32, y: i32, rows: i32, text: &str, style: Style) -> i32 {
        self.put_wrapped(x, y, rows, text, style)
    }
}

#[doc(hidden)]
impl RunComparison {
    pub fn of(original: &Recording, changed: &Recording) -> Self {
        Self::new(original, changed)
    }
}

#[doc(hidden)]
impl Model {
    pub fn teller(&self) -> &Self {
        self.model_with_event()
    }

    pub fn flight(&self) -> Option<i64> {
        self.animation_progress()
    }

    pub fn record_here(&self) -> Option<RecordId> {
        self.record_at_cursor()
    }

    pub fn leave_fork(&mut self) -> bool {
        self.undo_fork()
    }

    pub fn moment(&self) -> Option<&GuideStep> {
        self.guide_step()
    }

    pub fn open_moment(&mut self, index: usize) {
        self.open_guide_step(index);
    }

    pub fn move_to_opening(&mut self) {
        self.move_to_initial_step();
    }

    pub fn shown(&self) -> Option<&RecordedPartition> {
        self.selected_partition()
    }

    pub fn around(&self) -> Option<Offset> {
        self.anchor_offset()
    }

    pub fn make_small(&mut self, progress: Progress<'_>) -> String {
        self.shrink_run(progress)
    }

    pub fn find_doom(&mut self, progress: Progress<'_>) -> String {
        self.find_point_of_no_return(progress)
    }

    pub fn trouble_ahead(&self) -> Option<Step> {
        self.next_problem()
    }

    pub fn trouble_behind(&self) -> Option<Step> {
        self.previous_problem()
    }
}

#[doc(hidden)]
impl FollowedRecord {
    pub fn moment_at(&self, step: Step) -> usize {
        self.entry_at(step)
    }
}

#[doc(hidden)]
impl Recording {
    pub fn of_run(trace: Trace, scenario: Scenario, evaluation: Option<Evaluation>) -> Self {
        Self::from_run(trace, scenario, evaluation)
    }

    pub fn shown_by(self, command: String) -> Self {
        self.with_command(command)
    }

    pub fn with_links(&self, step: Step) -> Step {
        self.skip_link_changes(step)
    }

    pub fn beat_after(&self, step: Step) -> Option<Step> {
        self.key_event_after(step)
    }

    pub fn beat_before(&self, step: Step) -> Option<Step> {
        self.key_event_before(step)
    }

    pub fn verdicts(&self, step: Step) -> impl Iterator<Item = &CheckFinding> {
        self.violations_at(step)
    }

    pub fn broken(&self) -> impl Iterator<Item = (Step, &CheckFinding)> {
        self.violated_checks()
    }
}

#[doc(hidden)]
impl Evaluation {
    pub fn of(outcome: Outcome) -> Self {
        Self::from_outcome(outcome)
    }
}

#[doc(hidden)]
impl RunResult {
    pub fn of(
        recording: &Recording,
        client_summary: Option<&ClientSummary>,
        duplicates: u64,
    ) -> Self {
        Self::new(recording, client_summary, duplicates)
    }
}

#[doc(hidden)]
impl Appearance {
    pub fn of(environment: TerminalEnvironment<'_>) -> Self {
        Self::from_environment(environment)
    }
}
