//! Prints the result of an audit as text, as Markdown and as JSON.

mod conclusion;
mod fixes;
mod json;
mod layout;
mod problems;

use tribunal_console::files::quoted;
use tribunal_console::output::escape_line;
use tribunal_core::VerdictStatus;
use tribunal_core::event::counted;
use tribunal_core::sorted::{SortedMap, SortedSet};
use tribunal_core::trace::internal::CommandLine;

use super::{Audit, Failure, Finding, Row, Setting};
use layout::Block;
use tribunal_core::check::Harm;

const HEADINGS: [&str; 7] =
    ["Failure", "Runs", "Records lost", "Duplicates", "Failed sends", "Writes stop", "Reads stop"];

/// The height of a summary.
const SCREEN_LINES: usize = 24;
const SUMMARY_KEYS: [&str; 4] =
    ["replication-factor", "min.insync.replicas", "acks", "auto.offset.reset"];

/// An audit together with what the report says about its inputs.
pub struct Report<'r> {
    pub audit: &'r Audit,
    /// The command that repeats the audit, without the options that select failures or outputs.
    pub command: String,
    pub assumed: Vec<String>,
}

/// Formats settings as `--set` options, each with a leading space.
#[must_use]
pub fn as_options(settings: &[Setting]) -> String {
    let options = settings.iter().map(|(key, value)| ("set", format!("{key}={value}")));
    CommandLine::default().options(options.collect()).to_suffix()
}

/// Returns the number of the problem that a cell belongs to.
fn number_of(problems: &[Vec<&Finding>], failure: Failure, damage: Harm) -> Option<usize> {
    let index = problems.iter().position(|findings| {
        findings.iter().any(|finding| (finding.failure, finding.damage) == (failure, damage))
    })?;
    Some(index + 1)
}

/// Joins the first `limit` names, and counts the others.
pub(super) fn abridged(names: &[String], limit: usize) -> String {
    match names.split_at_checked(limit) {
        Some((shown, rest)) if !rest.is_empty() => {
            format!("{} and {} more", shown.join(", "), rest.len())
        }
        _ => names.join(", "),
    }
}

fn cells(row: &Row, problems: &[Vec<&Finding>]) -> Vec<String> {
    let marked = |damage: Harm, text: String| match number_of(problems, row.failure, damage) {
        Some(number) => format!("{text} [{number}]"),
        None => text,
    };
    let has_recovered = row.worst(Harm::Stalled).0 == 0;
    let counts = |kinds: &[(Harm, &str)], absent: &str| {
        let present = kinds.iter().filter(|(damage, _)| row.worst(*damage).0 > 0);
        let parts: Vec<String> = present
            .map(|(damage, suffix)| marked(*damage, format!("{}{suffix}", row.worst(*damage).0)))
            .collect();
        if parts.is_empty() { absent.to_owned() } else { parts.join(", ") }
    };
    let stall = |damage| match row.tested() {
        0 => "-".to_owned(),
        _ if has_recovered => marked(damage, problems::seconds(row.worst(damage).0)),
        _ if damage == Harm::StalledWrites => marked(Harm::Stalled, "no recovery".to_owned()),
        _ => "-".to_owned(),
    };
    let (no_loss, none) = if row.tested() == 0 {
        ("not tested", "-")
    } else {
        (if has_recovered { "none" } else { "unknown" }, "none")
    };
    vec![
        row.failure.title().to_owned(),
        row.tested().to_string(),
        counts(&[(Harm::Lost, ""), (Harm::Skipped, " skipped")], no_loss),
        counts(&[(Harm::Duplicated, ""), (Harm::Reprocessed, " reprocessed")], none),
        counts(&[(Harm::FailedSends, "")], none),
        stall(Harm::StalledWrites),
        stall(Harm::StalledReads),
    ]
}

impl Audit {
    /// Returns the failures without any run, each with the reason.
    fn skipped(&self) -> impl Iterator<Item = (Failure, &'static str)> {
        Failure::rows().filter_map(|failure| {
            let reason = match self.rows.iter().find(|row| row.failure == failure) {
                None => "excluded by the options",
                Some(row) if !row.runs.is_empty() => return None,
                Some(_) if failure == Failure::RackLoss => "no broker.rack",
                Some(_) if failure == Failure::NewConsumerCrash => "no consumer's settings",
                Some(_) => "only one broker",
            };
            Some((failure, reason))
        })
    }

    fn skipped_sentence(&self) -> Option<String> {
        let mut by_reason: SortedMap<&str, Vec<&str>> = SortedMap::new();
        for (failure, reason) in self.skipped() {
            by_reason.entry(reason).or_default().push(failure.name());
        }
        let parts =
            by_reason.iter().map(|(reason, names)| format!("{} ({reason})", names.join(", ")));
        (!by_reason.is_empty()).then(|| format!("Skipped: {}.", Vec::from_iter(parts).join("; ")))
    }
}

impl Report<'_> {
    /// Returns the rows to show. The control run appears only if the cluster does not work without
    /// a failure.
    fn rows(&self) -> impl Iterator<Item = &Row> {
        let is_broken = |row: &Row| {
            row.tested() == 0
                || self.audit.findings.iter().any(|finding| finding.failure == Failure::None)
        };
        let applies = |row: &&Row| row.failure != Failure::NewConsumerCrash || !row.runs.is_empty();
        self.audit
            .rows
            .iter()
            .filter(applies)
            .filter(move |row| row.failure != Failure::None || is_broken(row))
    }

    fn settings_table(&self) -> Block {
        let mut rows =
            vec![["Applies to", "Setting", "Value", "Source"].map(str::to_owned).to_vec()];
        for setting in &self.audit.settings {
            let values = self
                .audit
                .settings
                .iter()
                .filter(|other| (other.scope, other.key) == (setting.scope, setting.key))
                .count();
            let scope = match setting.scope {
                scope if setting.names.is_empty() => scope.to_owned(),
                scope if values == 1 => format!("{scope}s"),
                scope => format!("{scope} {}", abridged(&setting.names, 1)),
            };
            let is_unlimited = setting
                .value
                .parse()
                .is_ok_and(|value: i64| value == i64::MAX || value == i64::from(i32::MAX));
            let value = if is_unlimited { "unlimited" } else { &setting.value };
            rows.push(vec![
                scope,
                setting.key.to_owned(),
                value.to_owned(),
                setting.source.clone(),
            ]);
        }
        Block::Table(rows)
    }

    fn legend(&self) -> Block {
        let findings = &self.audit.findings;
        let sentences = [
            (
                true,
                "Each cell shows the worst run, and each \"none\" rests on the runs of its row.",
            ),
            (
                findings.iter().any(|finding| !self.audit.policy.is_problem(finding)),
                "Long pauses and reprocessing without a number also occur in a fully replicated cluster.",
            ),
            (
                self.rows().any(|row| !self.audit.policy.covers(row.failure)),
                "A power failure of all machines affects the verdict only with --fail-on.",
            ),
            (
                self.rows().any(|row| row.tested() < row.runs.len()),
                "A run is not counted if its failure or its lag had no effect, or if a client did \
                 not work before the failure.",
            ),
        ];
        let shown = sentences.into_iter().filter(|(applies, _)| *applies);
        Block::Paragraph(shown.map(|(_, sentence)| sentence.to_owned()).collect())
    }

    fn defects(&self) -> Vec<String> {
        let defects = self.audit.defects.iter();
        defects
            .map(|defect| {
                format!(
                    "{}{}{}",
                    defect.location,
                    if defect.location.is_empty() { "" } else { ": " },
                    defect.description
                )
            })
            .collect()
    }

    fn assumptions(&self) -> Vec<String> {
        let needed = self.audit.runs_needed;
        let is_short = self.audit.rows.iter().any(|row| {
            row.failure != Failure::None && (1..needed).contains(&(row.runs.len() as u64))
        });
        let short = format!(
            "The riskiest topics stand for the rest. To hit every topic, rack, coordinator and \
             controller, use --runs {needed}."
        );
        self.assumed.iter().cloned().chain(is_short.then_some(short)).collect()
    }

    fn title(&self) -> Block {
        Block::Title(format!("Audit of {}", self.audit.cluster))
    }

    fn results_table(&self, problems: &[Vec<&Finding>]) -> Block {
        let mut table = vec![HEADINGS.map(str::to_owned).to_vec()];
        table.extend(self.rows().map(|row| cells(row, problems)));
        Block::Table(table)
    }

    fn body(&self) -> Vec<Block> {
        let problems = self.audit.problems();
        let gaps = self.audit.gaps.iter().map(|gap| {
            format!(
                "{}: `{}`: {} If it does not matter, add --accept {}.",
                gap.location,
                gap.item,
                gap.reason,
                quoted(&gap.item)
            )
        });
        let mut blocks = vec![
            self.settings_table(),
            Block::List("Cannot work", self.defects()),
            Block::List("Not understood", gaps.collect()),
            self.results_table(&problems),
            self.legend(),
        ];
        for (index, findings) in problems.iter().enumerate() {
            blocks.extend(self.problem_blocks(index + 1, findings));
            blocks.extend(self.fix_blocks(findings, problems.split_at(index).0));
        }
        blocks.extend([
            self.variables(),
            Block::List("Assumed", self.assumptions()),
            Block::List("Files read", self.audit.files.clone()),
        ]);
        blocks
    }

    #[must_use]
    pub fn text(&self) -> String {
        let body: String = self.body().iter().map(Block::text).collect();
        format!("{}{body}\n{}\n", self.title().text(), escape_line(&self.conclusion()))
    }

    /// Returns a report that fits on one screen, or `None` if the audit did not pass. Without
    /// `--fail-on`, every problem deserves the full report.
    #[must_use]
    pub fn summary(&self) -> Option<String> {
        let (audit, problems) = (self.audit, self.audit.problems());
        let is_clean = if audit.policy.fail_on.is_empty() {
            problems.is_empty()
        } else {
            !audit.can_lose_data()
        };
        if audit.status() != VerdictStatus::Passed || !is_clean {
            return None;
        }
        let settings = SUMMARY_KEYS.map(|key| {
            let matching = audit
                .settings
                .iter()
                .filter(|setting| setting.key == key && setting.scope != "cluster");
            let values: SortedSet<String> = matching.map(|setting| setting.value.clone()).collect();
            format!("{key}={}", Vec::from_iter(values).join("/"))
        });
        let tested = vec![format!("Tested with {}.", settings.join(", "))];
        let head = self.title().text()
            + &self.results_table(&problems).text()
            + &Block::Paragraph(tested).text();
        let mut assumptions = self.assumptions();
        let total = assumptions.len();
        assumptions.truncate(SCREEN_LINES);
        loop {
            let mut omitted = String::new();
            for (count, noun) in [
                (problems.len(), "allowed problem"),
                (total - assumptions.len(), "more assumption"),
            ] {
                if count > 0 {
                    omitted += &format!("{}, ", counted(count, noun));
                }
            }
            let text = format!(
                "{head}{}\nAdd --long for {omitted}the settings and their sources.\n{}\n",
                Block::List("Assumed", assumptions.clone()).text(),
                escape_line(&self.conclusion())
            );
            if text.lines().count() <= SCREEN_LINES || assumptions.pop().is_none() {
                return Some(text);
            }
        }
    }

    #[must_use]
    pub fn markdown(&self) -> String {
        [self.title(), Block::Paragraph(vec![self.conclusion()])]
            .iter()
            .chain(&self.body())
            .map(Block::markdown)
            .collect()
    }
}
