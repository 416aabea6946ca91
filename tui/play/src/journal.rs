//! Stores a session as the list of its actions. Unlike a saved scenario, a restored session keeps
//! its challenges and can be undone.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use tribunal_core::time::Instant;
use tribunal_core::trace::REVISION;

use crate::action::Action;
use crate::challenge::CHALLENGES;
use crate::display::Severity;
use crate::playground::Playground;
use crate::session::Session;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Journal {
    /// Each action with its simulated time, in microseconds.
    actions: Vec<(u64, Action)>,
    now: u64,
    solved: BTreeSet<usize>,
    challenge: Option<usize>,
    /// Whether the session began with [`Playground::minimal`].
    is_minimal: bool,
    /// The simulator revision that stored the session. The oldest journals name none.
    pub(crate) revision: Option<u32>,
}

impl Playground {
    #[must_use]
    pub fn journal(&self) -> Journal {
        let actions = self.session().into_iter().flat_map(Session::actions);
        Journal {
            actions: actions.map(|applied| (applied.at.0, applied.action.clone())).collect(),
            now: self.cursor.now.0,
            solved: self.progress.solved.clone(),
            challenge: self.progress.current,
            is_minimal: self.is_minimal,
            revision: Some(REVISION),
        }
    }

    /// Repeats the actions of a journal in a new session from the same scenario. The session is
    /// then paused where the journal ends.
    ///
    /// # Errors
    ///
    /// Returns an error if an action is not possible, which happens if the journal is damaged or
    /// belongs to another scenario.
    pub fn restore(&mut self, journal: &Journal) -> Result<(), String> {
        if self.has_challenges
            && self.is_minimal != journal.is_minimal
            && !journal.actions.is_empty()
        {
            *self = if journal.is_minimal { Self::minimal() } else { Self::default() };
        }
        self.progress.solved =
            journal.solved.iter().copied().filter(|index| *index < CHALLENGES.len()).collect();
        self.progress.current = journal.challenge.filter(|index| *index < CHALLENGES.len());
        if journal.actions.is_empty() {
            return Ok(());
        }
        for (at, action) in &journal.actions {
            self.move_to(Instant(at.saturating_sub(1)).max(self.cursor.now));
            let (actions, at) = self
                .with_action(action)
                .map_err(|reason| format!("{}: {reason}", action.label()))?;
            self.replace_actions(actions)?;
            self.move_to(at);
        }
        self.restart_at(Instant(journal.now));
        self.cursor.is_playing = false;
        let mut notice =
            "Your session has been restored, and it is paused. \"Start over\" is under More."
                .to_owned();
        if journal.revision != Some(REVISION) {
            notice += " Another release stored it, so the same actions may now have other results.";
        }
        self.pin(Severity::Plain, notice);
        Ok(())
    }
}
