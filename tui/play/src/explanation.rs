//! Explains the latest step with the rule that Kafka followed and the chain of events that led to
//! the step.

use tribunal_core::event::keys::one_line;
use tribunal_core::event::{Event, Fact, FaultFact, NetworkFact, event_at};
use tribunal_core::ids::ProcessId;
use tribunal_core::trace::cause;
use tribunal_core::trace::narration::fault::event_text;
use tribunal_screen::flow::{FlowStep, StepKind};
use tribunal_screen::rules;

use crate::playground::Playground;

/// The maximum number of causes in an explanation.
const CAUSES_MAX: usize = 6;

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
        rules::for_step(self.explained_step()?.0, self.flow().events())
    }

    /// Returns the paragraphs of the explanation.
    pub(crate) fn explanation(&self) -> Vec<String> {
        let (events, names) = (self.flow().events(), self.flow().names());
        let mut lines = Vec::new();
        match self.explained_step() {
            None => lines.push("Nothing has happened yet.".to_owned()),
            Some((step, caption)) => {
                lines.extend(
                    rules::for_step(step, events).into_iter().chain([caption]).map(str::to_owned),
                );
                let chain = step
                    .events
                    .first()
                    .map(|first| cause::causal_chain(events, *first))
                    .unwrap_or_default();
                let is_routine = |event: &&Event| {
                    matches!(
                        event.fact,
                        Fact::Network(NetworkFact::MessageDelivered { .. })
                            | Fact::Fault(FaultFact::FaultStruck { .. })
                    )
                };
                let causes = chain
                    .into_iter()
                    .skip(1)
                    .filter_map(|step| event_at(events, step))
                    .filter(|event| !is_routine(event));
                for event in causes.take(CAUSES_MAX) {
                    let subject = if event.process == ProcessId::World {
                        String::new()
                    } else {
                        format!("{} ", names.process(event.process))
                    };
                    lines.push(
                        one_line(format!(
                            "Cause at {}: {subject}{}.",
                            event.at,
                            event_text(event, names, events).words
                        ))
                        .into_owned(),
                    );
                }
            }
        }
        lines.extend(self.violations().map(|check| {
            one_line(format!("The check {} is violated: {}.", check.name, check.detail))
                .into_owned()
        }));
        lines
    }
}
