//! Explains a violated check from the events of its run.
//!
//! For a lost record, a verdict names the broker that acknowledged the record and the replicas that
//! had it at that time. The verdict then shows when the record became unrecoverable and how each
//! replica lost it. The cause and the fix are available as values. Only the report of a diagnosis
//! lays them out as rows.
//!
//! Invariant: without those rows, a verdict has at most [`Explanation::LINES_MAX`] lines.

mod advice;
mod cause;
mod history;
mod metadata;
pub(crate) mod safeguards;
mod text;

use std::fmt;

use super::{CheckResult, check_info};
use crate::check::durability::acked::acks_value;
use advice::capitalized_advice;
pub use advice::{advice, without_setting};
#[doc(hidden)]
pub use cause::{Loss, LossCause};
use history::{FinalLeader, LossHistory, ReplicasAtAck};
#[doc(hidden)]
pub use metadata::{MetadataLossHistory, is_metadata_loss};
use tribunal_model::event::{Event, Fact, RunFacts, WorldFact};
use tribunal_model::ids::{ProcessId, Step};
use tribunal_trace::Names;
use tribunal_trace::fingerprint::Fingerprint;
#[doc(hidden)]
pub use tribunal_trace::history::Acknowledgment;
use tribunal_trace::history::Removal;
use tribunal_trace::internal::{CommandLine, RunReference, Verb};
use tribunal_trace::narration::join_names;
use tribunal_trace::narration::timeline::FollowedRecord;

/// The explanation of a violated check. [`fmt::Display`] prints its [lines](Explanation::lines).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Explanation {
    /// The headline, the evidence, the rows of a diagnosis and the commands.
    lines: Vec<String>,
    /// The number of lines that precede the commands.
    evidence_lines: usize,
    cause: Option<String>,
    fix: Option<Fix>,
    /// The command that repeats the run.
    command: Option<String>,
    fingerprint: Option<Fingerprint>,
    producer: Option<String>,
    lost_record: Option<LostRecord>,
    suggestions: Vec<Suggestion>,
}

/// An acknowledged record that was lost.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct LostRecord {
    /// The partition, offset and key: `orders-0, offset 1, key "E"`.
    pub description: String,
    pub history: FollowedRecord,
}

/// The advice at the end of a verdict.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Fix {
    /// The advice, in complete sentences.
    pub text: String,
    /// The settings to change, in the form that `--set` takes. The list is empty if no setting
    /// helps.
    pub settings: Vec<String>,
    /// Whether the run was repeated with the settings and the problem disappeared.
    pub is_confirmed: bool,
    /// The result of [`Fix::action()`].
    pub action: String,
}

/// Settings that may prevent a violation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Suggestion {
    /// The settings, in the form that `--set` takes.
    pub settings: Vec<String>,
    /// A message that lists the settings and explains why they help.
    pub words: String,
    /// The reason why the settings help, as a clause without a final period.
    pub reason: String,
}

impl Suggestion {
    #[must_use]
    pub fn new(settings: Vec<String>, reason: &str) -> Self {
        Self {
            words: format!("{}: {reason}", settings.join(" and ")),
            settings,
            reason: reason.to_owned(),
        }
    }

    fn to_fix(&self, is_confirmed: bool) -> Fix {
        let verb = if is_confirmed { "set" } else { "try" };
        let text = format!("{}: {}.", capitalized_advice(verb, &self.settings), self.reason);
        Fix {
            text,
            settings: self.settings.clone(),
            is_confirmed,
            action: capitalized_advice("set", &self.settings),
        }
    }
}

impl Fix {
    /// Returns the action to take, such as `On the producer p1, set acks=all`, without the reason
    /// and without a final period.
    #[must_use]
    pub fn action(&self) -> String {
        self.action.clone()
    }

    fn without_settings(text: String) -> Self {
        Self { text, settings: Vec::new(), is_confirmed: false, action: String::new() }
    }
}

impl Explanation {
    /// The maximum number of lines in a verdict, apart from the rows of a diagnosis.
    pub const LINES_MAX: usize = 12;

    /// Explains a violated check. The suggested fix is derived from the events and has not been
    /// tested. Use `tribunal::trial::fixes` to confirm the fix.
    ///
    /// `events` contains all events of the run, in order. `rerun_command` is the command that
    /// repeats the run. If `rerun_command` is `None`, the command is derived from the trace.
    #[must_use]
    pub fn from_events(
        events: &[Event],
        result: &CheckResult,
        rerun_command: Option<&str>,
    ) -> Self {
        let writer = VerdictWriter::new(events);
        let mut verdict = match (
            LossHistory::from_events(events, result),
            MetadataLossHistory::from_events(events, result),
        ) {
            (Some(loss), _) => writer.record_loss(&loss, result),
            (None, Some(loss)) => writer.metadata_loss(&loss, result),
            (None, None) => writer.violation(result),
        };
        verdict.command = rerun_command.map(str::to_owned).or_else(|| run(events).map(command));
        verdict.evidence_lines = verdict.lines.len();
        let fix =
            verdict.suggestions.first().map(|first| first.to_fix(false)).or(verdict.fix.take());
        verdict.with_fix(fix)
    }

    /// Returns the settings that may prevent the violation, with the most likely first.
    #[must_use]
    pub fn suggestions(&self) -> &[Suggestion] {
        &self.suggestions
    }

    /// Returns the producer of the lost record, if the verdict is about a lost record.
    #[must_use]
    pub fn producer(&self) -> Option<&str> {
        self.producer.as_deref()
    }

    #[must_use]
    pub fn lost_record(&self) -> Option<&LostRecord> {
        self.lost_record.as_ref()
    }

    /// Returns the cause as a sentence. A cause is available only if a record or metadata was lost.
    #[must_use]
    pub fn cause(&self) -> Option<&str> {
        self.cause.as_deref()
    }

    #[must_use]
    pub fn fix(&self) -> Option<&Fix> {
        self.fix.as_ref()
    }

    /// Returns the command that repeats the run with the suggested settings.
    #[must_use]
    pub fn fix_command(&self) -> Option<String> {
        let fix = self.fix.as_ref().filter(|fix| !fix.settings.is_empty())?;
        Some(CommandLine::decode(self.command.as_ref()?).with_settings(&fix.settings).to_string())
    }

    /// Replaces the suggested fix with a remedy of the diagnosis.
    #[must_use]
    #[doc(hidden)]
    pub fn with_remedy(
        self,
        action: &str,
        text: String,
        settings: Vec<String>,
        is_confirmed: bool,
    ) -> Self {
        let action = tribunal_trace::narration::capitalized(action);
        self.with_fix(Some(Fix { text, settings, is_confirmed, action }))
    }

    /// Adds the rows of a diagnosis after the evidence.
    #[must_use]
    #[doc(hidden)]
    pub fn with_rows(mut self, rows: Vec<String>) -> Self {
        self.lines.truncate(self.evidence_lines);
        self.lines.extend(rows);
        self.evidence_lines = self.lines.len();
        let fix = self.fix.take();
        self.with_fix(fix)
    }

    /// Replaces the suggested fix with a text that has no settings.
    #[must_use]
    #[doc(hidden)]
    pub fn with_advice(self, text: Option<String>) -> Self {
        self.with_fix(text.map(Fix::without_settings))
    }

    /// Removes the cause and the fix, for a report that takes them from the diagnosis.
    #[must_use]
    #[doc(hidden)]
    pub fn evidence_only(self) -> Self {
        Self { cause: None, ..self }.with_fix(None)
    }

    /// Adds a fingerprint to the command that repeats the run. The command for a fix has none,
    /// because it produces another run.
    #[must_use]
    #[doc(hidden)]
    pub fn with_fingerprint(self, fingerprint: Fingerprint) -> Self {
        let fix = self.fix.clone();
        Self { fingerprint: Some(fingerprint), ..self }.with_fix(fix)
    }

    fn replay_command(&self) -> Option<String> {
        let command = self.command.as_ref()?;
        Some(
            self.fingerprint
                .as_ref()
                .map_or_else(|| command.clone(), |fingerprint| fingerprint.append_to(command)),
        )
    }

    fn with_fix(mut self, fix: Option<Fix>) -> Self {
        self.fix = fix;
        let ending = [("Try", self.fix_command()), ("Replay", self.replay_command())];
        self.lines.truncate(self.evidence_lines);
        self.lines.extend(ending.into_iter().filter_map(|(label, text)| Some(line(label, &text?))));
        self
    }

    #[must_use]
    pub fn lines(&self) -> &[String] {
        &self.lines
    }
}

impl fmt::Display for Explanation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.lines.iter().try_for_each(|line| writeln!(f, "{line}"))
    }
}

/// Returns the command that repeats a run.
#[must_use]
#[doc(hidden)]
pub fn command(run: &RunFacts) -> String {
    RunReference::from_facts(run).command(Verb::Run).to_string()
}

fn run(events: &[Event]) -> Option<&RunFacts> {
    events.iter().find_map(|event| match &event.fact {
        Fact::World(WorldFact::RunStarted { run }) => Some(run.as_ref()),
        _ => None,
    })
}

struct VerdictWriter<'a> {
    events: &'a [Event],
    names: Names,
}

impl<'a> VerdictWriter<'a> {
    fn new(events: &'a [Event]) -> Self {
        let mut names = Names::default();
        for event in events {
            names.observe(event);
        }
        Self { events, names }
    }

    fn headline(&self, result: &CheckResult, problem: &str) -> String {
        let step_text =
            result.step.map_or_else(String::new, |step| format!(" {}", self.step_text(step)));
        format!("{} {}{step_text}: {problem}", result.name, result.label())
    }

    fn violation(&self, result: &CheckResult) -> Explanation {
        let mut lines = vec![self.headline(result, &result.detail)];
        // Show only a key event, because a missed deadline is detected at whichever unrelated event
        // comes next.
        if let Some(event) =
            result.step.and_then(|step| self.event(step)).filter(|event| event.is_key_event())
        {
            let text = event.text(&self.names, self.events).words;
            lines.push(line("Event", &format!("{} {text}", self.names.process(event.process))));
        }
        // A custom check has no description.
        lines.extend(check_info(result.name).map(|info| line("Expected", info.sentence)));
        Explanation { lines, ..Explanation::default() }
    }

    fn record_loss(&self, history: &LossHistory<'_>, result: &CheckResult) -> Explanation {
        let loss = &history.loss;
        let Acknowledgment { producer, acks, by, offset, time, .. } = loss.first;
        let location = format!("{}, offset {offset}", self.names.partition(loss.partition));
        let mut lines = vec![self.headline(
            result,
            &format!("an acknowledged record was lost ({location}, {})", history.record),
        )];
        let leader = by.map_or_else(
            || "the leader".into(),
            |broker| self.names.process(ProcessId::Broker(broker)),
        );
        let (producer, acks) = (self.names.process(producer), acks_value(acks));
        let epoch = loss
            .stored
            .first()
            .map(|stored| format!(" in leader epoch {}", stored.epoch.0))
            .unwrap_or_default();
        let acked = format!(
            "{}: {leader} acknowledged the record to {producer} with acks={acks}{epoch}",
            self.step_text(time.step)
        );
        lines.push(line("Acked", &acked));
        lines.push(line("Replicas", &self.replicas_text(&history.replicas_at_ack)));
        if let Some(point_of_no_return) = result.step {
            lines.push(line(
                "Lost",
                &format!(
                    "{}: {}",
                    self.step_text(point_of_no_return),
                    history.point_of_no_return(&self.names)
                ),
            ));
        }
        // The verdict has a limited number of lines, so show only the last replicas that lost the
        // record. The last removals are the most relevant to the loss.
        let shown_max = if history.replicas_with_record.is_empty() { 3 } else { 2 };
        let removals =
            history.removals.iter().skip(history.removals.len().saturating_sub(shown_max));
        lines.extend(removals.map(|removal| line("Removed", &self.removal_text(removal))));
        let mut holders = history.replicas_with_record.iter().map(ProcessId::Broker);
        let restored =
            holders.find(|it| history.now.leader.is_some_and(|(leader, _)| leader == *it));
        if restored.is_none() && !history.replicas_with_record.is_empty() {
            let replicas = self.names.brokers(history.replicas_with_record);
            lines.push(line(
                "Remains",
                &format!("the record is still on {replicas}, but not on the leader"),
            ));
        }
        let now = restored.map(|it| {
            format!("the current leader {} has the record again", self.names.process(it))
        });
        lines.push(line("Now", &now.unwrap_or_else(|| self.leader_text(&history.now))));

        let suggestions: Vec<_> =
            loss.candidates(&self.names).into_iter().map(|(suggestion, _)| suggestion).collect();
        let advice = match loss.advice() {
            Some(advice) => format!("No setting prevents this loss. {advice}"),
            None => "No fix is known, because the cause of this loss is unknown.".to_owned(),
        };
        Explanation {
            lines,
            cause: loss.explanation(&self.names),
            fix: suggestions.is_empty().then(|| Fix::without_settings(advice)),
            producer: Some(producer.into_owned()),
            lost_record: Some(loss.lost_record(self.events, &self.names)),
            suggestions,
            ..Explanation::default()
        }
    }

    fn metadata_loss(&self, loss: &MetadataLossHistory, result: &CheckResult) -> Explanation {
        let (offset, epoch) = (loss.location.offset, loss.epoch.0);
        let mut lines = vec![self.headline(
            result,
            &format!("a committed metadata record was lost (offset {offset}, epoch {epoch})"),
        )];
        let leader = self.names.process(loss.committed_by);
        lines.push(line(
            "Committed",
            &format!("{}: {leader} committed the record", self.step_text(loss.committed_at)),
        ));
        let replicas_with_record: Vec<_> =
            loss.replicas_with_record.iter().map(|process| self.names.process(*process)).collect();
        lines.push(line(
            "Replicas",
            &format!("{} had the record", join_names(&replicas_with_record)),
        ));
        lines.push(line("Lost", &result.detail));
        lines.extend(
            loss.removals
                .iter()
                .take(3)
                .map(|removal| line("Removed", &self.removal_text(removal))),
        );
        if let Some((leader, epoch)) = loss.now {
            lines.push(line(
                "Now",
                &format!(
                    "the last quorum leader was {}, in epoch {}",
                    self.names.process(leader),
                    epoch.0
                ),
            ));
        }
        let Some(cause) = &loss.cause else {
            let text = "No setting prevents this loss. A majority of the voters should have kept \
                        the record."
                .to_owned();
            return Explanation {
                lines,
                fix: Some(Fix::without_settings(text)),
                ..Explanation::default()
            };
        };
        let suggestions = vec![cause.candidate.0.clone()];
        Explanation {
            lines,
            cause: Some(cause.explanation.to_owned()),
            suggestions,
            ..Explanation::default()
        }
    }

    fn replicas_text(&self, replicas: &ReplicasAtAck) -> String {
        let lagging = replicas
            .lagging
            .iter()
            .map(|(process, end)| format!("{} at offset {end}", self.names.process(*process)));
        let lagging: Vec<String> = lagging.collect();
        let others = if lagging.is_empty() {
            String::new()
        } else {
            format!("; the other logs ended earlier ({})", lagging.join(", "))
        };
        format!(
            "{} had the record, and the ISR was {}{others}",
            self.names.brokers(replicas.with_record),
            replicas.isr
        )
    }

    fn removal_text(&self, removal: &Removal) -> String {
        format!(
            "{}: {} {}",
            self.step_text(removal.step),
            self.names.process(removal.process),
            removal.kind
        )
    }

    fn leader_text(&self, now: &FinalLeader) -> String {
        let Some((leader, epoch)) = now.leader else {
            return "the partition has no leader".to_owned();
        };
        let leader = format!("{} is the leader in epoch {}", self.names.process(leader), epoch.0);
        match &now.replacement {
            Some((epoch, record)) => format!(
                "{leader} and has a different record at that offset ({record}, epoch {})",
                epoch.0
            ),
            None => format!("{leader}, and its log end offset is {}", now.end),
        }
    }

    fn step_text(&self, step: Step) -> String {
        match self.event(step) {
            Some(event) => format!("at step {} ({})", step.0, event.at),
            None => format!("at step {}", step.0),
        }
    }

    fn event(&self, step: Step) -> Option<&'a Event> {
        let index = self.events.partition_point(|event| event.step < step);
        self.events.get(index).filter(|event| event.step == step)
    }
}

fn line(label: &str, text: &str) -> String {
    format!("  {label:<10}{text}")
}
