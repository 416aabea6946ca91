//! Explains the latest step with the rule that Kafka followed and the chain of events that led to the step.

use tribunal::event::keys::one_line;
use tribunal::event::{Event, Fact, FaultFact, NetworkFact, event_at};
use tribunal::ids::ProcessId;
use tribunal::trace::cause;
use tribunal_screen::flow::{FlowStep, StepKind};

use crate::playground::Playground;

/// The maximum number of causes in an explanation.
const CAUSES_MAX: usize = 6;

/// Returns the general rule behind a kind of step, or an empty string.
fn rule(kind: StepKind) -> &'static str {
    match kind {
        StepKind::Append => {
            "The producer hashes the record's key to choose a partition, and sends the record to that partition's leader."
        }
        StepKind::Replicate => "Each follower keeps a fetch request open at the leader, and copies new records from the response.",
        StepKind::Acknowledge => "With acks=1, the leader responds immediately. With acks=all, it waits for every in-sync replica.",
        StepKind::Send | StepKind::Retry | StepKind::SendError => {
            "A producer retries until the leader acknowledges the record or delivery.timeout.ms expires."
        }
        StepKind::Read | StepKind::Process => "A consumer can read a record only after every in-sync replica has it.",
        StepKind::Commit | StepKind::Position => "A group stores its progress as committed offsets, and a new owner resumes there.",
        StepKind::Acquire | StepKind::Accept | StepKind::Release | StepKind::Archive => {
            "A member of a share group holds a lock on each record until it acknowledges the record or the lock expires."
        }
        StepKind::Election => {
            "The controller elects a leader when the old one is fenced or the preferred replica is back. It chooses an in-sync \
             replica if it can. Any other replica may lack acknowledged records."
        }
        StepKind::Isr => {
            "A replica leaves the ISR if its broker is fenced or it lags for replica.lag.time.max.ms, and rejoins when it has caught up."
        }
        StepKind::Loss => {
            "The new leader's log is authoritative. A record that it had not copied is lost, even if it was acknowledged."
        }
        StepKind::Truncate => "A follower removes the records that the current leader does not have.",
        StepKind::Join | StepKind::Leave | StepKind::Revoke | StepKind::Assign => {
            "A group rebalances when its members or partitions change. A member that crashed is removed after session.timeout.ms."
        }
        StepKind::Retention => {
            "A broker deletes a segment when its newest record is older than retention.ms by the broker's own clock."
        }
        StepKind::Deduplicate => "An idempotent producer numbers its batches, so the leader can recognize a retry.",
        _ => "",
    }
}

impl Playground {
    /// Returns the latest step that is worth explaining. A periodic offset commit counts only while the cursor is on it.
    pub(crate) fn explained_step(&self) -> Option<(&FlowStep, &str)> {
        self.past_steps().find(|(step, _)| match step.kind {
            StepKind::Summary => false,
            StepKind::Commit => step.at == self.cursor.now,
            _ => true,
        })
    }

    /// Returns the paragraphs of the explanation.
    pub(crate) fn explanation(&self) -> Vec<String> {
        let (events, names) = (self.flow().events(), self.flow().names());
        let mut lines = Vec::new();
        match self.explained_step() {
            None => lines.push("Nothing has happened yet.".to_owned()),
            Some((step, caption)) => {
                lines.extend([caption, rule(step.kind)].into_iter().filter(|text| !text.is_empty()).map(str::to_owned));
                let chain = step.events.first().map(|first| cause::causal_chain(events, *first)).unwrap_or_default();
                let is_routine = |event: &&Event| {
                    matches!(
                        event.fact,
                        Fact::Network(NetworkFact::MessageDelivered { .. }) | Fact::Fault(FaultFact::FaultStruck { .. })
                    )
                };
                let causes = chain.into_iter().skip(1).filter_map(|step| event_at(events, step)).filter(|event| !is_routine(event));
                for event in causes.take(CAUSES_MAX) {
                    let subject = if event.process == ProcessId::World {
                        String::new()
                    } else {
                        format!("{} ", names.process(event.process))
                    };
                    lines.push(
                        one_line(format!("Cause at {}: {subject}{}.", event.at, event.text(names, events).words)).into_owned(),
                    );
                }
            }
        }
        lines.extend(
            self.violations()
                .map(|check| one_line(format!("The check {} is violated: {}.", check.name, check.detail)).into_owned()),
        );
        lines
    }
}
