//! The commands that act on the objects of the Flow view or on its walkthrough, and their effect on
//! a recorded run.

use std::sync::Arc;

use tribunal_core::trial::what_if::{Argument, Change};

use super::Model;
use super::model::{Exit, ScreenEffect};
use crate::flow::diagram::ObjectId;
use crate::panes::ViewKind;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Command {
    /// Selects an object, or acts like `Enter` if it is already selected.
    Select(ObjectId),
    #[doc(hidden)]
    Sort(tribunal_core::trace::internal::RowOrder),
    Inspect,
    /// Switches between the steps that matter and all steps.
    AllSteps,
    TryFix,
    Leave(Exit),
    Change(ClusterCommand),
}

/// A command that needs a running cluster. In a recorded run, it continues that run in the
/// playground.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClusterCommand {
    Send,
    Load,
    Add,
    Remove,
    Topic,
    Clients,
    Brokers,
    Challenges,
    More,
}

impl Model {
    pub(super) fn execute(&mut self, command: Command) {
        match command {
            Command::Select(object) if self.selection.object == Some(object) => {
                super::update(self, super::ScreenMessage::Open);
            }
            Command::Sort(order) => self.table.order = order,
            Command::Select(object) => self.select(Some(object)),
            Command::Inspect => self.with_internals = !self.with_internals,
            Command::AllSteps => {
                self.unfolds_all = !self.unfolds_all;
                self.notice = Some(
                    if self.unfolds_all {
                        "showing all steps"
                    } else {
                        "showing the steps that matter"
                    }
                    .to_owned(),
                );
            }
            Command::TryFix => self.try_fix(),
            Command::Leave(_) if !self.is_lesson() => {
                self.notice = Some("this run is not a lesson".to_owned());
            }
            Command::Leave(exit) => (self.exit, self.is_done) = (exit, true),
            Command::Change(_) if self.is_future_hidden() => {
                self.notice = Some("answer the question first, or press Esc to skip it".to_owned());
            }
            Command::Change(command) => {
                (self.pending, self.effect) = (Some(command), Some(ScreenEffect::Playground));
            }
        }
    }

    pub(crate) fn select(&mut self, object: Option<ObjectId>) {
        if let Some(ObjectId::Partition(id)) = object {
            (self.chosen, self.hand) = (
                self.recording.partitions.iter().position(|partition| partition.id == Some(id)),
                None,
            );
        }
        self.selection.object = object;
    }

    /// Handles `Esc` when no dialog is open, by undoing the most specific choice.
    pub(super) fn go_back(&mut self) {
        if std::mem::take(&mut self.with_internals) || self.close_picture() {
            return;
        }
        if self.picture() == ViewKind::Cluster && !self.table.filter.is_empty() {
            self.table.filter.clear();
        } else if self.selection.object.is_some() || self.chosen.is_some() {
            (self.selection.object, self.chosen, self.hand) = (None, None, None);
        } else if self.selection.arrangement.is_some() || self.selection.figure.is_some() {
            (self.selection.arrangement, self.selection.figure) = (None, None);
        } else if self.picture() != self.fitting_picture() && !self.is_paired() {
            self.show_base(self.fitting_picture());
        } else if self.undo_fork() {
            self.notice = Some("the last change was undone".to_owned());
        } else if self.has_home {
            (self.exit, self.is_done) = (Exit::Back, true);
        } else {
            self.notice = Some("press q to quit".to_owned());
        }
    }

    pub(super) fn fix_change(&self) -> Option<Change> {
        let settings = self.fix()?;
        let pairs = settings
            .iter()
            .filter_map(|it| it.split_once('='))
            .map(|(key, value)| (key.to_owned(), value.to_owned()));
        Some(Change { text: settings.join(", "), argument: Argument::Settings(pairs.collect()) })
    }

    /// Compares this run with its fix, even if the run is itself a change of another run.
    fn try_fix(&mut self) {
        self.notice = match (self.fix_change(), self.repeatable_scenario()) {
            (Some(change), _) => {
                let result = self.fork_against(Arc::clone(&self.recording), &change);
                if result.is_ok() && !self.is_paired() {
                    self.show_base(ViewKind::Flow);
                    self.move_to_difference();
                }
                result.err().map(|reason| format!("not applied: {reason}"))
            }
            (None, Err(reason)) => Some(reason.to_owned()),
            (None, Ok(_)) => {
                Some("no fix is known for this run; press f to try a setting".to_owned())
            }
        };
    }
}
