//! Recovers the commands of the admin client, whose events have no arguments.

use tribunal_model::context::Command;
use tribunal_model::event::{Event, FaultAction, FaultFact, FaultIndex};
use tribunal_model::plan::ClientPlan;
use tribunal_model::time::Instant;

/// Returns each command once, with its time and in the order in which the admin client runs them.
#[derive(Clone, Debug, Default)]
pub(in crate::check) struct AdminScript {
    /// The number of scripted commands that have been returned.
    taken: usize,
    /// The latest random fault, if it is an admin command.
    drawn: Option<(FaultIndex, Command)>,
}

impl AdminScript {
    pub fn take_due<'a>(&mut self, now: Instant, plan: &'a ClientPlan) -> &'a [(Instant, Command)] {
        let remaining = plan.admin_commands.get(self.taken..).unwrap_or_default();
        let (due, _) = remaining.split_at(remaining.partition_point(|(at, _)| *at <= now));
        self.taken += due.len();
        due
    }

    /// Returns the command of a fault, after the scripted commands that precede it.
    pub fn observe_fault(
        &mut self,
        event: &Event,
        fact: &FaultFact,
        plan: &ClientPlan,
    ) -> Vec<(Instant, Command)> {
        let mut commands = Vec::new();
        match fact {
            FaultFact::FaultDrawn { fault, description } => {
                let command = match (&description.action, &plan.command_reader) {
                    (FaultAction::Admin { command }, Some(reader)) => reader.parse(command),
                    _ => None,
                };
                self.drawn = command.map(|command| (*fault, command));
            }
            FaultFact::FaultStruck { fault, .. } => {
                let drawn = self.drawn.take_if(|(drawn, _)| drawn == fault);
                let scripted = || plan.fault_commands.get(fault).cloned();
                if let Some(command) = drawn.map(|(_, command)| command).or_else(scripted) {
                    // A fault precedes the scripted commands that have the same time.
                    let before = Instant(event.at.0.saturating_sub(1));
                    commands.extend_from_slice(self.take_due(before, plan));
                    commands.push((event.at, command));
                }
            }
            _ => {}
        }
        commands
    }
}
