//! The report on an incident. Every command and view writes these rows, and composes none itself.

use super::mechanism::ClauseKind;
use super::{Incident, Remedy, Search, Trigger, waits};
use crate::event::{Symbol, counted};

/// The number of final steps that a short report prefers to its warnings and commands.
const KEY_STEPS: usize = 3;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Label {
    /// What a check has reported.
    Detail,
    Waited,
    Cause,
    /// A general rule of Kafka, or a detail, that belongs to the parts of a wait.
    Note,
    Suspect,
    Steps,
    /// The steps of an incident whose cause is unknown.
    Events,
    Trigger,
    Fix,
    Option,
    Advice,
    /// The statement that no remedy is needed, or that none has helped.
    Remedy,
    Cost,
    Repair,
    Risk,
}

impl Label {
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Detail => "Detail",
            Self::Waited => "Waited",
            Self::Cause => "Cause",
            Self::Note => "Note",
            Self::Suspect => "Suspect",
            Self::Steps => "Steps",
            Self::Events => "Events",
            Self::Trigger => "Trigger",
            Self::Fix => "Fix",
            Self::Option => "Option",
            Self::Advice => "Advice",
            Self::Remedy => "Remedy",
            Self::Cost => "Cost",
            Self::Repair => "Repair",
            Self::Risk => "Risk",
        }
    }

    /// Returns what the reruns have made of a remedy.
    #[must_use]
    pub fn for_remedy(remedy: &Remedy) -> Self {
        match remedy.seeds {
            0 => Self::Advice,
            _ if remedy.is_fix() => Self::Fix,
            _ => Self::Option,
        }
    }
}

/// The importance of a row, starting with the rows that a short report omits first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Rank {
    /// These rows are omitted together.
    Extra,
    Background,
    Step,
    Useful,
    KeyStep,
    Required,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RowKind {
    Text,
    /// A line for a shell, which must not be wrapped.
    Command,
    /// A remedy, with the settings that `--set` needs to try it.
    Remedy(Vec<String>),
    /// An event, with its aligned time and process. A summary of omitted events has no mark.
    Step {
        columns: String,
        mark: Option<Symbol>,
    },
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Row {
    /// The label, or `None` if the row continues the previous one.
    pub label: Option<Label>,
    pub rank: Rank,
    pub kind: RowKind,
    /// The text, which is not escaped.
    pub text: String,
}

impl Row {
    fn new(label: impl Into<Option<Label>>, text: impl Into<String>) -> Self {
        Self { label: label.into(), rank: Rank::Required, kind: RowKind::Text, text: text.into() }
    }

    #[must_use]
    pub fn label_name(&self) -> &'static str {
        self.label.map_or("", Label::name)
    }

    /// Returns everything after the label.
    #[must_use]
    pub fn line(&self) -> String {
        match &self.kind {
            RowKind::Step { columns, .. } => format!("{columns}{}", self.text),
            _ => self.text.clone(),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Report {
    pub symptom: String,
    pub detail: Vec<Row>,
    /// The cause in one row, for a writer that has no room for the parts of a wait.
    pub summary: Row,
    pub cause: Vec<Row>,
    pub steps: Vec<Row>,
    pub trigger: Vec<Row>,
    pub remedy: Vec<Row>,
    pub repair: Vec<Row>,
}

impl Report {
    #[must_use]
    pub fn new(incident: &Incident) -> Self {
        let summary = match (&incident.mechanism, incident.hypotheses.first()) {
            (Some(mechanism), _) if incident.waited.is_empty() => {
                Row::new(Label::Cause, mechanism.summary())
            }
            (None, Some(suspect)) => Row::new(
                Label::Suspect,
                format!("{} No rerun has confirmed this.", suspect.mechanism.explanation),
            ),
            _ => Row::new(Label::Cause, incident.cause()),
        };
        Self {
            symptom: incident.symptom.clone(),
            detail: incident.detail.iter().map(|text| Row::new(Label::Detail, text)).collect(),
            cause: cause(incident, &summary),
            summary,
            steps: steps(incident),
            trigger: trigger(&incident.trigger),
            remedy: remedy(incident),
            repair: repair(incident),
        }
    }

    /// Like [`Report::new`], for the example of a search. What the same search has shown with the
    /// remedy replaces the measurement of the example. `runs` is the number of its seeds, if it has any.
    #[must_use]
    pub fn for_search(incident: &Incident, runs: Option<u64>) -> Self {
        let mut report = Self::new(incident);
        let Some(fix) = incident.fix.as_ref().filter(|fix| fix.seeds > 0) else { return report };
        let result = match (fix.passes_search, runs) {
            (Some(true), Some(runs @ 2..)) => format!("All {runs} runs then pass."),
            (Some(true), _) => "The search then passes.".to_owned(),
            (Some(false), _) => "The example then passes, but the search still fails.".to_owned(),
            (None, _) => format!("{} The search was not repeated with it.", fix.result()),
        };
        report.remedy = instructions(fix, Some(Label::for_remedy(fix)));
        if let Some(last) = report.remedy.last_mut() {
            last.text += &format!(" {result}");
        }
        let trade_off = fix.trade_off_sentence();
        report.remedy.extend(trade_off.map(|text| Row::new(None, text)));
        report.remedy.push(Row::new(Label::Cost, fix.cost));
        report
    }

    /// Returns the rows that follow the symptom.
    pub fn rows(&self) -> impl Iterator<Item = &Row> {
        let Self { detail, steps, cause, trigger, remedy, repair, .. } = self;
        [detail, steps, cause, trigger, remedy, repair].into_iter().flatten()
    }
}

/// Returns one row for each text. Only the first row has the label.
fn labeled(label: Label, texts: impl IntoIterator<Item = impl Into<String>>) -> Vec<Row> {
    let mut label = Some(label);
    texts.into_iter().map(|text| Row::new(label.take(), text)).collect()
}

fn cause(incident: &Incident, summary: &Row) -> Vec<Row> {
    let remark = incident.attribution_remark().map(|text| Row::new(None, text));
    let profile = incident.fix.as_ref().and_then(|fix| fix.profile_note.as_ref());
    let profile = profile.map(|text| Row::new(Label::Note, text));
    explanation(incident, summary).into_iter().chain(remark).chain(profile).collect()
}

/// Returns the parts of a wait, and one row for each link of the cause.
fn explanation(incident: &Incident, summary: &Row) -> Vec<Row> {
    let mut rows = labeled(Label::Waited, waits::lines(&incident.waited));
    let Some(mechanism) = &incident.mechanism else {
        rows.extend(
            (rows.is_empty() || summary.label == Some(Label::Suspect)).then(|| summary.clone()),
        );
        return rows;
    };
    let links = |is_wanted: &dyn Fn(ClauseKind) -> bool| {
        Vec::from_iter(mechanism.links().filter(|(kind, _)| is_wanted(*kind)).map(|(_, text)| text))
    };
    if rows.is_empty() {
        return labeled(Label::Cause, links(&|kind| kind != ClauseKind::General));
    }
    rows.extend(labeled(Label::Cause, links(&|kind| kind == ClauseKind::Other)));
    let general = links(&|kind| kind == ClauseKind::General).join(" ");
    if !general.is_empty() {
        rows.push(Row { rank: Rank::Background, ..Row::new(Label::Note, general) });
    }
    rows
}

fn steps(incident: &Incident) -> Vec<Row> {
    let label = if incident.mechanism.is_some() { Label::Steps } else { Label::Events };
    let mut rows = step_rows(label, &incident.timeline);
    for (row, line) in rows.iter_mut().zip(&incident.timeline) {
        if line.step.is_some_and(|step| incident.trigger_steps.contains(&step)) {
            row.rank = Rank::Required;
        }
    }
    rows
}

/// Aligns the lines of a timeline.
#[must_use]
pub fn step_rows(label: Label, lines: &[super::TimelineLine]) -> Vec<Row> {
    let width = lines.iter().map(|line| line.subject.chars().count()).max().unwrap_or(0);
    let time_width = lines.last().map_or(0, |line| line.at.to_string().len());
    let mut rows = Vec::new();
    for (index, line) in lines.iter().enumerate() {
        let rank = match index {
            0 => Rank::Required,
            _ if index == 1 || index + KEY_STEPS >= lines.len() => Rank::KeyStep,
            _ => Rank::Step,
        };
        let columns = format!("{:>time_width$}  {:<width$}  ", line.at.to_string(), line.subject);
        let text = format!("{}{}", if line.mark.is_none() { "… " } else { "" }, line.text);
        rows.push(Row {
            label: (index == 0).then_some(label),
            rank,
            kind: RowKind::Step { columns, mark: line.mark },
            text,
        });
    }
    rows
}

fn trigger(trigger: &Trigger) -> Vec<Row> {
    let (text, faults) = match trigger {
        Trigger::NotConfirmed => return Vec::new(),
        Trigger::Minimal(faults) if faults.is_empty() => {
            ("This also happens without any fault.".to_owned(), faults)
        }
        Trigger::Minimal(faults) | Trigger::Necessary(faults) if faults.len() == 1 => {
            ("This does not happen without the following fault.".to_owned(), faults)
        }
        Trigger::Minimal(faults) => {
            (format!("This needs each of the following {} faults.", faults.len()), faults)
        }
        Trigger::Necessary(faults) => (
            format!(
                "This does not happen if the following {} faults are removed together.",
                faults.len()
            ),
            faults,
        ),
        Trigger::Sufficient(faults) if faults.len() > super::trigger::FAULTS_MAX => {
            return Vec::new();
        }
        Trigger::Sufficient(faults) => (
            format!("This needs at most the following {}.", counted(faults.len(), "fault")),
            faults,
        ),
    };
    // The steps show the same faults, so a short report can do without all of these rows.
    let mut rows = labeled(Label::Trigger, [&text].into_iter().chain(faults));
    rows.iter_mut().for_each(|row| row.rank = Rank::Extra);
    rows
}

/// Returns the instruction of a remedy, or its numbered steps.
fn instructions(remedy: &Remedy, mut label: Option<Label>) -> Vec<Row> {
    remedy.steps().into_iter().map(|text| Row::new(label.take(), text)).collect()
}

fn remedy(incident: &Incident) -> Vec<Row> {
    let mechanism = incident.mechanism.as_ref();
    if let Some(reason) = mechanism.and_then(|it| it.intent) {
        return vec![Row::new(Label::Remedy, format!("Nothing needs fixing, because {reason}."))];
    }
    let mut rows =
        Vec::from_iter(mechanism.and_then(|it| Some(Row::new(Label::Advice, it.advice.as_ref()?))));
    match (&incident.fix, incident.search) {
        // What has not been run is advice, and advice never risks data.
        (Some(fix), _) if fix.seeds == 0 && fix.trade_off.is_some() => {}
        (Some(fix), _) => {
            let label =
                Some(Label::for_remedy(fix)).filter(|it| *it != Label::Advice || rows.is_empty());
            rows.extend(instructions(fix, label));
            // The measurements show what a rerun has made worse.
            let risk = fix.trade_off_sentence().filter(|_| !fix.has_measured_trade_off);
            rows.extend(risk.map(|text| Row::new(None, text)));
            rows.extend(fix.result_lines().into_iter().map(|text| Row::new(None, text)));
            if let Some(last) = rows.last_mut() {
                last.kind = RowKind::Remedy(fix.settings.clone());
            }
            // Every upgrade has the same cost.
            let is_upgrade =
                fix.changes.iter().all(|it| it.entry.kind == crate::trial::remedies::Kind::Upgrade);
            let rank = if is_upgrade { Rank::Background } else { Rank::Required };
            rows.push(Row { rank, ..Row::new(Label::Cost, fix.cost) });
        }
        (None, Search::Tried(count @ 1..) | Search::Stored(count @ 1..)) if rows.is_empty() => {
            let changes = counted(count, "suggested change");
            rows.push(Row::new(
                Label::Remedy,
                format!("None was found: the harm remained in reruns with {changes}."),
            ));
        }
        (None, _) => {}
    }
    rows
}

fn repair(incident: &Incident) -> Vec<Row> {
    // A repair has a risk, so it is never offered as untested advice.
    let Some(repair) = incident.repair.as_ref().filter(|it| it.is_confirmed) else {
        return Vec::new();
    };
    let mut rows = vec![Row::new(
        Label::Repair,
        format!("{} This worked in a rerun at {}.", repair.action, repair.at),
    )];
    rows.extend(
        repair.commands.iter().map(|it| Row { kind: RowKind::Command, ..Row::new(None, it) }),
    );
    rows.push(Row::new(Label::Risk, repair.risk));
    rows
}
