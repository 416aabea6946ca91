//! Explains the latest step with the rule that Kafka followed and the chain of events that led to
//! the step.

use tribunal_core::event::keys::one_line;
use tribunal_screen::flow::{FlowStep, StepKind};
use tribunal_screen::internal::{Explanation, LiveHistory as _};

use crate::playground::Playground;

const NO_DIAGNOSIS: &str = "This session is too long to diagnose here. Press S to save it, and \
                            run `tribunal explain` on the file.";

impl Playground {
    /// Returns the latest step that is worth explaining. A periodic offset commit counts only while
    /// the cursor is on it.
    pub(crate) fn explained_step(&self) -> Option<(&FlowStep, &str)> {
        self.past_steps().find(|(step, _)| match step.kind {
            StepKind::Summary => false,
            StepKind::Commit => step.at == self.cursor.now,
            _ => true,
        })
    }

    /// Returns the rule that Kafka followed at the latest step.
    #[must_use]
    pub fn rule(&self) -> Option<&'static str> {
        self.flow().explanation(self.explained_step()?.0).rule
    }

    /// Returns the paragraphs of the explanation.
    pub(crate) fn explanation(&self) -> Vec<String> {
        let mut lines = Vec::new();
        match self.explained_step() {
            None => lines.push("Nothing has happened yet.".to_owned()),
            Some((step, caption)) => {
                let Explanation { rule, causes } = self.flow().explanation(step);
                lines.extend(rule.into_iter().chain([caption]).map(str::to_owned));
                lines.extend(causes);
                lines.extend(self.session().is_none().then(|| NO_DIAGNOSIS.to_owned()));
            }
        }
        lines.extend(self.violations().map(|check| {
            one_line(format!("The check {} is violated: {}.", check.name, check.detail))
                .into_owned()
        }));
        lines
    }
}
