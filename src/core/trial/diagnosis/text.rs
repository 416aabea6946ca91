//! The text of a diagnosis, which every command and view displays.

use std::fmt;

use super::{Diagnosis, Incident, Search, Trigger, wait_text};

use crate::event::counted;
use crate::event::keys::escaped;

/// The number of faults that the text of a trigger lists.
const FAULTS_MAX: usize = 6;

/// A label such as `Cause` and its text. A row with an empty label continues the previous row. The
/// text is not escaped.
type Row = (&'static str, String);

impl Incident {
    /// Returns the explanation of the mechanism, or a sentence that says that the cause is unknown.
    #[must_use]
    pub fn cause(&self) -> &str {
        self.mechanism
            .as_ref()
            .map_or("The cause is unknown, because no rule matches the events.", |found| {
                &found.explanation
            })
    }

    /// Returns the labeled rows that follow the symptom.
    #[doc(hidden)]
    #[must_use]
    pub fn rows(&self) -> Vec<Row> {
        [
            self.cause_rows(false),
            self.step_rows(),
            self.trigger_rows(),
            self.fix_rows(),
            self.repair_rows(),
        ]
        .concat()
    }

    #[doc(hidden)]
    #[must_use]
    pub fn step_rows(&self) -> Vec<Row> {
        let width =
            self.timeline.iter().map(|line| line.subject.chars().count()).max().unwrap_or(0);
        let time_width = self.timeline.last().map_or(0, |line| line.at.to_string().len());
        let lines = self.timeline.iter().map(|line| {
            let ellipsis = if line.mark.is_none() { "… " } else { "" };
            format!(
                "{:>time_width$}  {:<width$}  {ellipsis}{}",
                line.at.to_string(),
                line.subject,
                line.text
            )
        });
        labeled(if self.mechanism.is_some() { "Steps" } else { "Events" }, lines)
    }

    #[doc(hidden)]
    #[must_use]
    pub fn trigger_rows(&self) -> Vec<Row> {
        let (text, faults) = match &self.trigger {
            Trigger::NotConfirmed => ("The trigger is not confirmed by a rerun.".into(), &[][..]),
            Trigger::Minimal(faults) => (
                match faults.len() {
                    0 => "The incident also occurs without any fault.".into(),
                    1 => "1 fault is enough, and the incident does not occur without it.".into(),
                    count => format!("{count} faults are enough, and each of them is needed."),
                },
                &faults[..],
            ),
            Trigger::Sufficient(faults) => (
                format!("The incident needs at most {}.", counted(faults.len(), "fault")),
                &faults[..],
            ),
        };
        let omitted = (faults.len() > FAULTS_MAX)
            .then(|| format!("… {}", counted(faults.len() - FAULTS_MAX, "more fault")));
        labeled(
            "Trigger",
            [text].into_iter().chain(faults.iter().take(FAULTS_MAX).cloned()).chain(omitted),
        )
    }

    #[doc(hidden)]
    #[must_use]
    pub fn fix_rows(&self) -> Vec<Row> {
        if let Some(reason) = self.mechanism.as_ref().and_then(|mechanism| mechanism.intent) {
            return vec![("Fix", format!("Nothing needs fixing, because {reason}."))];
        }
        let advice = self.mechanism.as_ref().and_then(|mechanism| mechanism.advice.clone());
        let mut rows: Vec<Row> = advice.map(|text| ("Advice", text)).into_iter().collect();
        match (&self.fix, self.search) {
            (Some(fix), _) => {
                let label = if fix.trade_off.is_some() { "Option" } else { "Fix" };
                rows.extend([(label, fix.to_string()), ("Cost", fix.cost.to_owned())]);
            }
            (None, Search::Tried(count @ 1..) | Search::Stored(count @ 1..)) if rows.is_empty() => {
                let changes = counted(count, "suggested change");
                rows.push((
                    "Fix",
                    format!("None was found: the incident remained in reruns with {changes}."),
                ));
            }
            (None, _) => {}
        }
        rows
    }

    /// Returns the rows of the repair. A row without a label is a command.
    #[doc(hidden)]
    #[must_use]
    pub fn repair_rows(&self) -> Vec<Row> {
        let Some(repair) = &self.repair else { return Vec::new() };
        let action = match repair.is_confirmed {
            true => format!("{} This worked in a rerun at {}.", repair.action, repair.at),
            false => format!("{} This has not been tested.", repair.action),
        };
        let mut rows = labeled("Repair", [action].into_iter().chain(repair.commands.clone()));
        rows.push(("Risk", repair.risk.to_owned()));
        rows
    }

    /// Returns the recorded parts of a wait, or else [`Incident::cause_row`].
    #[doc(hidden)]
    #[must_use]
    pub fn cause_rows(&self, is_short: bool) -> Vec<Row> {
        if self.waited.is_empty() {
            return vec![self.cause_row(is_short)];
        }
        labeled("Waited", wait_text::lines(&self.waited).into_iter())
    }

    /// Returns the cause, or else the rule that an experiment would test first.
    #[doc(hidden)]
    #[must_use]
    pub fn cause_row(&self, is_short: bool) -> Row {
        match (&self.mechanism, self.hypotheses.first()) {
            (Some(mechanism), _) if is_short => ("Cause", mechanism.summary()),
            (None, Some(suspect)) => (
                "Suspect",
                format!("{} No rerun has confirmed this.", suspect.mechanism.explanation),
            ),
            _ => ("Cause", self.cause().to_owned()),
        }
    }
}

fn labeled(label: &'static str, lines: impl Iterator<Item = String>) -> Vec<Row> {
    std::iter::once(label).chain(std::iter::repeat("")).zip(lines).collect()
}

impl fmt::Display for Incident {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&escaped(self.symptom.as_bytes()))?;
        self.rows()
            .iter()
            .try_for_each(|(label, text)| write!(f, "\n  {label:<9}{}", escaped(text.as_bytes())))
    }
}

impl fmt::Display for Diagnosis {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(
            &self.incidents.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n\n"),
        )
    }
}
