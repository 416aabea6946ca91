//! Recovers the commands of the admin client, whose events have no arguments.

use tribunal_model::context::Command;
use tribunal_model::event::{Event, FaultFact};
use tribunal_model::plan::ClientPlan;
use tribunal_model::time::Instant;

/// Returns each command once, with its time and in the order in which the admin client runs them.
#[derive(Clone, Debug, Default)]
pub(in crate::check) struct AdminScript {
    /// The number of scripted commands that have been returned.
    taken: usize,
}

impl AdminScript {
    pub fn take_due<'a>(&mut self, now: Instant, plan: &'a ClientPlan) -> &'a [(Instant, Command)] {
        let remaining = plan.admin_commands.get(self.taken..).unwrap_or_default();
        let (due, _) = remaining.split_at(remaining.partition_point(|(at, _)| *at <= now));
        self.taken += due.len();
        due
    }

    /// Returns the command of a scripted fault, after the scripted commands that precede it.
    pub fn observe_fault(
        &mut self,
        event: &Event,
        fact: &FaultFact,
        plan: &ClientPlan,
    ) -> Vec<(Instant, Command)> {
        let mut commands = Vec::new();
        if let FaultFact::FaultStruck { fault, .. } = fact
            && let Some(command) = plan.fault_commands.get(fault)
        {
            // A fault precedes the scripted commands that have the same time.
            let before = Instant(event.at.0.saturating_sub(1));
            commands.extend_from_slice(self.take_due(before, plan));
            commands.push((event.at, command.clone()));
        }
        commands
    }
}
