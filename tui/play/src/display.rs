//! Everything that a front end shows, as plain data.

use serde::Serialize;
use tribunal_core::check::{CheckResult, Status};
use tribunal_core::event::counted;
use tribunal_core::ids::ProcessId;
use tribunal_core::sorted::StableSort;
use tribunal_screen::flow::diagram::Snapshot;
use tribunal_screen::flow::{FlowFrame, FlowOptions, StepKind, Totals};
use tribunal_screen::internal::is_problem;

use crate::challenge::CHALLENGES;
use crate::menu::{Menu, MenuId};
use crate::playground::{Playground, Source};
use crate::session::Session;

/// The number of recent captions that are shown.
const CAPTIONS: usize = 4;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Severity {
    Plain,
    Good,
    Bad,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Caption {
    /// The simulated time, such as `1.284s`.
    pub at: String,
    pub text: String,
    pub mood: Severity,
}

/// An action, a fault or a loss on the timeline.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct TimelineMarker {
    pub ms: u64,
    pub label: String,
    pub mood: Severity,
}

#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Display {
    pub title: String,
    /// The state of playback, such as `paused` or `playing 1×`.
    pub playback: String,
    pub is_playing: bool,
    /// Whether the front end must report the passing of time.
    pub needs_time: bool,
    /// The counts of records and checks.
    pub totals: Vec<(String, Severity)>,
    /// The recent captions, starting with the latest.
    pub captions: Vec<Caption>,
    /// The latest action and its equivalent on a real cluster.
    pub action: Option<(String, String)>,
    pub notice: Option<(Severity, String)>,
    /// The goal and the hint of the chosen challenge.
    pub challenge: Option<(&'static str, &'static str)>,
    /// The paragraphs of the explanation, if it is open.
    pub why: Vec<String>,
    pub menu: Option<Menu>,
    /// The producer for which the user is entering a key.
    pub asks_key: Option<String>,
    /// The start of the timeline, the cursor and the end of the timeline, in milliseconds.
    pub times: [u64; 3],
    pub signs: Vec<TimelineMarker>,
    pub can_undo: bool,
    pub has_unsaved_actions: bool,
}

impl Playground {
    /// Returns the checks that the run has violated up to the cursor.
    pub(crate) fn violations(&self) -> impl Iterator<Item = &CheckResult> {
        let is_violated = |check: &&CheckResult| {
            check.status == Status::Violated && check.step.is_some_and(|at| at <= self.cursor.step)
        };
        self.session().into_iter().flat_map(Session::results).filter(is_violated)
    }

    fn totals(&self) -> Vec<(String, Severity)> {
        let mut totals = self.record_totals();
        // Whether a real application has retried a send or processed a record is not visible.
        if self.session().is_none() {
            (totals.repeated, totals.skipped, totals.failed) = (0, 0, 0);
        }
        let problems = [
            (totals.lost, "lost"),
            (totals.duplicates, "duplicated"),
            (totals.repeated, "processed twice"),
            (totals.skipped, "skipped"),
            (totals.failed, "failed"),
        ];
        let problems = problems
            .into_iter()
            .filter(|(count, _)| *count > 0)
            .map(|(count, label)| (format!("{count} {label}"), Severity::Bad));
        let checks = self.session().and_then(|_| match self.violations().count() {
            // If every replica's disk is erased, a record is lost although no guarantee applies.
            // That must not look like a pass.
            0 if totals.lost > 0 => None,
            0 => Some(("no check violated".to_owned(), Severity::Good)),
            count => Some((format!("{} violated", counted(count, "check")), Severity::Bad)),
        });
        [(format!("{} acknowledged", totals.acknowledged), Severity::Plain)]
            .into_iter()
            .chain(problems)
            .chain(checks)
            .collect()
    }

    fn captions(&self) -> Vec<Caption> {
        let steps = self.past_steps().take(CAPTIONS * CAPTIONS).map(|(step, text)| {
            let is_bad = step.kind == StepKind::Loss || step.is_duplicate();
            (step.at, text.to_owned(), if is_bad { Severity::Bad } else { Severity::Plain })
        });
        let actions = self
            .session()
            .into_iter()
            .flat_map(|session| session.actions_until(self.cursor.now).iter().rev().take(CAPTIONS));
        let notes = actions
            .filter(|it| !it.note.is_empty())
            .map(|it| (it.at, it.note.clone(), Severity::Plain));
        let mut all: Vec<_> = steps.chain(notes).collect();
        all.stable_sort_by_key(|(at, ..)| std::cmp::Reverse(*at));
        // A producer that retries would fill the list with one sentence.
        all.dedup_by(|(_, earlier, _), (_, later, _)| earlier == later);
        if all.is_empty() {
            let text = match &self.source {
                Source::Simulated(_) => "The cluster is running. Send a record, add a consumer or \
                                         crash a broker."
                    .to_owned(),
                Source::Served(served) => {
                    format!("Connect a client with bootstrap.servers={}", served.address())
                }
            };
            all.push((self.start(), text, Severity::Plain));
        }
        all.into_iter()
            .take(CAPTIONS)
            .map(|(at, text, severity)| Caption { at: at.to_string(), text, mood: severity })
            .collect()
    }

    fn timeline_markers(&self) -> Vec<TimelineMarker> {
        let actions = self.session().into_iter().flat_map(Session::actions);
        let actions = actions.map(|it| TimelineMarker {
            ms: it.at.0 / 1_000,
            label: it.action.label(),
            mood: Severity::Plain,
        });
        // A playground marks its faults as actions.
        let losses = self.flow().steps().filter(|(step, _)| {
            let is_marked =
                step.kind == StepKind::Loss || (self.session().is_none() && is_problem(step));
            is_marked && step.at <= self.end()
        });
        actions
            .chain(losses.map(|(step, text)| TimelineMarker {
                ms: step.at.0 / 1_000,
                label: text.to_owned(),
                mood: Severity::Bad,
            }))
            .collect()
    }

    #[must_use]
    pub fn display(&self) -> Display {
        let playback = match (&self.source, self.slowdown()) {
            _ if !self.is_running() && self.cursor.now < self.flow().retained_from() => {
                "paused at a snapshot".to_owned()
            }
            _ if !self.is_running() => "paused".to_owned(),
            (Source::Served(_), _) => "live".to_owned(),
            _ if self.is_fast_forwarding() => "fast-forwarding".to_owned(),
            (_, Some(reason)) => format!("slowed for {reason}"),
            (_, None) => format!("playing {}", self.cursor.speed()),
        };
        let title = match &self.source {
            Source::Served(served) => {
                served.address().split(',').next().unwrap_or_default().to_owned()
            }
            Source::Simulated(_) if self.origin.is_empty() || self.origin == "playground" => {
                "Playground".to_owned()
            }
            Source::Simulated(_) => format!("Playground: {}", self.origin),
        };
        let last = self.session().and_then(|session| session.actions_until(self.cursor.now).last());
        Display {
            title,
            playback,
            is_playing: self.cursor.is_playing && !self.shows_explanation,
            needs_time: self.is_running() || self.session().is_none(),
            totals: self.totals(),
            captions: self.captions(),
            action: last.map(|last| (last.action.label(), last.kafka_equivalent.clone())),
            notice: self.notice.clone(),
            challenge: self
                .progress
                .current
                .and_then(|index| CHALLENGES.get(index))
                .map(|it| (it.goal, it.hint)),
            why: if self.shows_explanation { self.explanation() } else { Vec::new() },
            menu: self.menu.as_ref().and_then(|id| self.menu(id)),
            asks_key: self.key_prompt.clone(),
            times: [self.start(), self.cursor.now, self.end()].map(|time| time.0 / 1_000),
            signs: self.timeline_markers(),
            can_undo: self.can_undo(),
            has_unsaved_actions: self.has_unsaved_actions(),
        }
    }

    /// Returns the diagram for a grid of the given size, and how far its records have traveled in
    /// thousandths of their way.
    #[must_use]
    pub fn diagram(&self, (columns, rows): (i32, i32)) -> (FlowFrame, Option<i64>) {
        let options = FlowOptions { columns, rows, ..self.flow_options() };
        (
            self.flow().frame(&self.cursor.view, self.cursor.step, &options),
            self.cursor.animation_progress(),
        )
    }

    /// Returns the run at the cursor.
    #[must_use]
    pub fn snapshot(&self) -> Snapshot<'_> {
        self.flow().snapshot(&self.cursor.view, self.cursor.step)
    }

    /// Returns the number of the event that the diagram shows.
    #[must_use]
    pub fn step(&self) -> u32 {
        self.cursor.step.0
    }

    /// Returns the numbers of records up to the cursor.
    #[must_use]
    pub fn record_totals(&self) -> Totals {
        self.flow().totals(&self.cursor.view)
    }

    /// Returns the name and the menu of a process in the diagram, unless the user has removed the
    /// process.
    #[must_use]
    pub fn menu_of(&self, process: ProcessId) -> Option<(String, MenuId)> {
        let name = self
            .cluster_state()
            .participants()
            .find(|participant| participant.process == process)?
            .name;
        Some((name.clone(), MenuId::Process(name)))
    }
}
