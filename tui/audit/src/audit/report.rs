//! Prints the result of an audit as text, as Markdown and as JSON.

use serde_json::{Value, json};
use tribunal::event::counted;
use tribunal_console::files::quoted;
use tribunal_console::output::escape_line;
use tribunal_console::text::wrapped;

use super::{Audit, Damage, Failure, Finding, Row, Setting};

const HEADINGS: [&str; 6] = ["Failure", "Runs", "Records lost", "Duplicates", "Writes stop", "Reads stop"];
const COLUMNS: i32 = 100;

/// An audit together with what the report says about its inputs.
pub struct Report<'r> {
    pub audit: &'r Audit,
    /// The command that repeats the audit, without the options that select failures or outputs.
    pub command: String,
    pub assumed: Vec<String>,
    /// The verdict of `--fail-on`, or `None` if the option is absent.
    pub has_passed: Option<bool>,
}

/// Formats settings as `--set` options, each with a leading space.
#[must_use]
pub fn as_options(settings: &[Setting]) -> String {
    settings.iter().map(|(key, value)| format!(" --set {}", quoted(&format!("{key}={value}")))).collect()
}

fn seconds(millis: u64) -> String {
    match millis {
        0..1_000 => "under 1 s".to_owned(),
        1_000..10_000 => format!("{}.{} s", millis / 1_000, millis % 1_000 / 100),
        _ => format!("{} s", (millis + 500) / 1_000),
    }
}

/// Describes an amount of damage as a clause.
fn describe_damage(damage: Damage, value: u64) -> String {
    let records = |noun: &str| {
        format!(
            "{} {}",
            if value == 0 { format!("no {noun}") } else { counted(value, noun) },
            if value > 1 { "were" } else { "was" }
        )
    };
    match damage {
        Damage::Lost => format!("{} lost", records("acknowledged record")),
        Damage::Skipped => format!("{} skipped by consumers", records("record")),
        Damage::Duplicated => format!("{} stored twice", records("record")),
        Damage::Reprocessed => format!("{} processed twice", records("record")),
        Damage::WriteStall => format!("writes stopped for {}", seconds(value)),
        Damage::ReadStall => format!("reads stopped for {}", seconds(value)),
    }
}

/// Escapes the characters that have a meaning in Markdown. A code span keeps its backticks.
fn escape_markdown(text: &str) -> String {
    let text = escape_line(text);
    let has_spans = text.matches('`').count().is_multiple_of(2);
    let part = |(index, part): (usize, &str)| match index % 2 == 1 && has_spans && !part.is_empty() {
        true => format!("`{part}`"),
        false => part.chars().flat_map(|ch| ["\\*_[]<>|&#~!".contains(ch).then_some('\\'), Some(ch)]).flatten().collect(),
    };
    text.split('`').enumerate().map(part).collect()
}

impl Report<'_> {
    /// Returns the rows to show. The control run appears only if the cluster does not work without a failure.
    fn rows(&self) -> impl Iterator<Item = &Row> {
        let is_broken = |row: &Row| row.tested() == 0 || self.audit.findings.iter().any(|finding| finding.failure == Failure::None);
        self.audit.rows.iter().filter(move |row| row.failure != Failure::None || is_broken(row))
    }

    fn cells(&self, row: &Row) -> [String; 6] {
        let title = row.failure.title().to_owned();
        if row.runs.is_empty() {
            return [title, "0".to_owned(), "not tested".to_owned(), "-".to_owned(), "-".to_owned(), "-".to_owned()];
        }
        let highlight = |damage: Damage, text: String| {
            let number = (1..).zip(&self.audit.findings).find(|(_, it)| it.failure == row.failure && it.damage == damage);
            number.map_or(text.clone(), |(number, _): (u32, _)| format!("{text} [{number}]"))
        };
        let counts = |kinds: [(Damage, &str); 2]| {
            let present = kinds.into_iter().filter(|(damage, _)| row.worst(*damage).0 > 0);
            let parts: Vec<String> =
                present.map(|(damage, suffix)| highlight(damage, format!("{}{suffix}", row.worst(damage).0))).collect();
            if parts.is_empty() { if row.tested() == 0 { "not tested" } else { "none" }.to_owned() } else { parts.join(", ") }
        };
        let stall = |damage| highlight(damage, seconds(row.worst(damage).0));
        let (lost, duplicated) = (
            [(Damage::Lost, ""), (Damage::Skipped, " skipped")],
            [(Damage::Duplicated, ""), (Damage::Reprocessed, " reprocessed")],
        );
        [title, row.tested().to_string(), counts(lost), counts(duplicated), stall(Damage::WriteStall), stall(Damage::ReadStall)]
    }

    fn legend(&self) -> String {
        let mut text = format!(
            "Each cell shows the worst run, and each \"none\" rests on the number of runs in its row. A pause of more than {} counts as a problem.",
            self.audit.max_stall
        );
        if self.rows().any(|row| row.runs.is_empty()) {
            text += " No rack was lost, because the brokers have no `broker.rack`.";
        }
        if self.rows().any(|row| row.tested() < row.runs.len()) {
            text += " A run is not counted if its failure did not complete, or if a client never managed to write or read.";
        }
        text
    }

    fn headline(&self, finding: &Finding) -> String {
        let row = self.audit.rows.iter().find(|row| row.failure == finding.failure);
        let runs = row.map_or(&[][..], |row| &row.runs);
        let measured = runs.iter().filter(|run| !(run.has_lag && finding.damage.is_stall())).count();
        let mut text = format!(
            "{}: {} in the worst run. This happened in {} of {}",
            finding.failure.title(),
            describe_damage(finding.damage, finding.worst),
            finding.bad_runs,
            counted(measured, "run")
        );
        if runs.iter().all(|run| run.has_lag || run.amount(finding.damage) == 0) {
            text += ", and only after followers had fallen out of the ISR";
        }
        if !finding.topics.is_empty() {
            text += &format!(". Affected topics: {}", finding.topics.join(", "));
        }
        text + "."
    }

    fn replay_command(&self, finding: &Finding) -> String {
        format!("{} --replay {} --seed {}", self.command, finding.failure.name(), finding.seed)
    }

    /// Returns the description of a finding's fix, and the command that verifies it.
    fn fix(&self, finding: &Finding) -> (String, Option<String>) {
        let Some(fix) = &finding.fix else { return ("None of the settings that the audit tries prevents this.".to_owned(), None) };
        let mut changes = fix.changes.join("; ");
        changes.get_mut(..1).into_iter().for_each(str::make_ascii_uppercase);
        let result = format!(
            "In {} with this change, {}{}",
            counted(fix.runs, "run"),
            describe_damage(finding.damage, fix.remaining),
            if fix.remaining > 0 { " at worst" } else { "" }
        );
        let only = if finding.failure == Failure::None { String::new() } else { format!(" --only {}", finding.failure.name()) };
        (
            format!("{changes}. {result}{}.", if fix.is_complete { "" } else { ", so the change helps only in part" }),
            Some(format!("{}{only}{}", self.command, as_options(&fix.settings))),
        )
    }

    fn conclusion(&self) -> String {
        let loses = |row: &&Row| [Damage::Lost, Damage::Skipped].into_iter().any(|damage| row.worst(damage).0 > 0);
        let lossy: Vec<&str> = self.audit.rows.iter().filter(loses).map(|row| row.failure.name()).collect();
        let tested = || {
            self.audit.rows.iter().filter(|row| row.failure != Failure::None).flat_map(|row| &row.runs).filter(|run| run.is_valid)
        };
        let sentence = if !lossy.is_empty() {
            format!("This configuration can lose data: {}.", lossy.join(", "))
        } else if self.audit.is_complete() {
            let records: u64 = tested().map(|run| run.acknowledged).sum();
            format!("No data was lost in {} with {}.", counted(tested().count(), "run"), counted(records, "acknowledged record"))
        } else {
            "The audit is incomplete, because a failure could not be tested.".to_owned()
        };
        match self.has_passed {
            None => sentence,
            Some(true) => format!("PASSED: {sentence}"),
            Some(false) if lossy.is_empty() && self.audit.is_complete() => {
                format!("FAILED: The audit found a problem that --fail-on names. {sentence}")
            }
            Some(false) => format!("FAILED: {sentence}"),
        }
    }

    #[must_use]
    pub fn text(&self) -> String {
        let table: Vec<[String; 6]> =
            [HEADINGS.map(str::to_owned)].into_iter().chain(self.rows().map(|row| self.cells(row))).collect();
        let width = |column: usize| table.iter().filter_map(|row| row.get(column)).map(String::len).max().unwrap_or(0);
        let padded = |row: &[String; 6]| {
            row.iter()
                .enumerate()
                .map(|(column, cell)| format!("{cell:<0$}  ", width(column)))
                .collect::<String>()
                .trim_end()
                .to_owned()
        };
        let indented = |label: &str, text: &str| {
            let lines = wrapped(&escape_line(text), COLUMNS - i32::try_from(label.len()).unwrap_or(0)).into_iter().enumerate();
            lines.map(|(index, line)| format!("{:<1$}{line}", if index == 0 { label } else { "" }, label.len())).collect::<Vec<_>>()
        };
        let mut lines = vec![format!("Audit of {}", self.audit.cluster), String::new()];
        lines.extend(table.iter().map(padded).chain([String::new()]).chain(indented("", &self.legend())));
        for (number, finding) in (1..).zip(&self.audit.findings) {
            let (fix, command) = self.fix(finding);
            lines.push(String::new());
            lines.extend(indented(&format!("[{number}] "), &self.headline(finding)));
            lines.push(format!("    Replay  {}", escape_line(&self.replay_command(finding))));
            lines.extend(indented("    Fix     ", &fix));
            lines.extend(command.map(|command| format!("            {}", escape_line(&command))));
        }
        if !self.assumed.is_empty() {
            lines.extend([String::new(), "Assumed".to_owned()]);
            lines.extend(self.assumed.iter().flat_map(|sentence| indented("  - ", sentence)));
        }
        lines.extend([String::new(), self.conclusion()]);
        lines.join("\n") + "\n"
    }

    #[must_use]
    pub fn markdown(&self) -> String {
        let row = |cells: [String; 6]| format!("| {} |\n", cells.map(|cell| escape_markdown(&cell)).join(" | "));
        // An indented code block cannot be closed by its contents.
        let code = |command: &str| format!("    {}\n\n", escape_line(command));
        let mut text = format!(
            "# Audit of {}\n\n**{}**\n\n{}|{}\n",
            escape_markdown(&self.audit.cluster),
            escape_markdown(&self.conclusion()),
            row(HEADINGS.map(str::to_owned)),
            "---|".repeat(6)
        );
        text.extend(self.rows().map(|audit_row| row(self.cells(audit_row))));
        text += &format!("\n{}\n\n", escape_markdown(&self.legend()));
        for (number, finding) in (1..).zip(&self.audit.findings) {
            let (fix, command) = self.fix(finding);
            text += &format!(
                "## {number}. {}\n\n{} To replay the worst run:\n\n{}",
                finding.failure.title(),
                escape_markdown(&self.headline(finding)),
                code(&self.replay_command(finding))
            );
            text += &format!("**Fix:** {}\n\n{}", escape_markdown(&fix), command.map(|command| code(&command)).unwrap_or_default());
        }
        if !self.assumed.is_empty() {
            text += "## Assumptions\n\n";
            text.extend(self.assumed.iter().map(|sentence| format!("* {}\n", escape_markdown(sentence))));
        }
        text
    }

    #[must_use]
    pub fn json(&self) -> Value {
        let finding = |finding: &Finding| {
            let fix = finding.fix.as_ref().map(|fix| {
                let settings: Vec<String> = fix.settings.iter().map(|(key, value)| format!("{key}={value}")).collect();
                json!({ "changes": fix.changes, "settings": settings, "runs": fix.runs, "remaining": fix.remaining, "complete": fix.is_complete, "command": self.fix(finding).1 })
            });
            json!({ "kind": finding.damage.key(), "worst": finding.worst, "bad_runs": finding.bad_runs, "seed": finding.seed, "topics": finding.topics, "replay": self.replay_command(finding), "fix": fix })
        };
        let row = |row: &Row| {
            let findings: Vec<Value> = self.audit.findings.iter().filter(|it| it.failure == row.failure).map(finding).collect();
            let mut keys = serde_json::Map::from_iter([
                ("failure".to_owned(), json!(row.failure.name())),
                ("runs".to_owned(), json!(row.tested())),
            ]);
            // A failure that was never tested has no figure of zero.
            let metric = |damage: Damage| Some(row.worst(damage).0).filter(|value| *value > 0 || row.tested() > 0);
            keys.extend(Damage::ALL.map(|damage| (damage.key().to_owned(), json!(metric(damage)))));
            keys.insert("findings".to_owned(), findings.into());
            Value::Object(keys)
        };
        json!({
            "cluster": self.audit.cluster,
            "can_lose_data": self.audit.has(Damage::Lost) || self.audit.has(Damage::Skipped),
            "complete": self.audit.is_complete(),
            "passed": self.has_passed,
            "max_stall_ms": self.audit.max_stall.as_millis(),
            "failures": self.rows().map(row).collect::<Vec<_>>(),
            "assumed": self.assumed,
        })
    }
}
