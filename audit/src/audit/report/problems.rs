//! Groups the findings by their fix, ranks the groups and describes them.

use tribunal_core::event::counted;
use tribunal_core::internal::Label;
use tribunal_core::sorted::StableSort;
use tribunal_core::trace::internal::CommandLine;

use super::layout::Block;
use super::{Report, abridged};
use crate::audit::damage::{is_measured, is_severe};
use crate::audit::targets::{Lag, Target};
use crate::audit::{Audit, Failure, Finding};
use tribunal_core::check::Harm;

/// The number of affected topics that a problem names.
const TOPICS_MAX: usize = 20;

pub(super) fn seconds(millis: u64) -> String {
    match millis {
        0..1_000 => "under 1 s".to_owned(),
        1_000..10_000 => format!("{}.{} s", millis / 1_000, millis % 1_000 / 100),
        _ => format!("{} s", (millis + 500) / 1_000),
    }
}

/// Describes an amount of damage as a clause.
fn describe_damage(damage: Harm, value: u64) -> String {
    let records = |noun: &str| {
        format!(
            "{} {}",
            if value == 0 { format!("no {noun}") } else { counted(value, noun) },
            if value > 1 { "were" } else { "was" }
        )
    };
    match damage {
        Harm::Stalled => {
            if value == 0 { "the cluster recovered" } else { "the cluster did not recover" }
                .to_owned()
        }
        Harm::FailedSends => format!(
            "{} failed",
            if value == 0 { "no send".to_owned() } else { counted(value, "send") }
        ),
        Harm::Lost => format!("{} lost", records("acknowledged record")),
        Harm::Skipped => format!("{} skipped by consumers", records("record")),
        Harm::Duplicated => format!("{} stored twice", records("record")),
        Harm::Reprocessed => format!("{} processed twice", records("record")),
        Harm::StalledWrites => format!("writes stopped for {}", seconds(value)),
        _ => format!("reads stopped for {}", seconds(value)),
    }
}

/// Returns the groups of findings for which `belongs_to` holds with the first finding of the group.
fn grouped(
    findings: Vec<&Finding>,
    belongs_to: impl Fn(&Finding, &Finding) -> bool,
) -> Vec<Vec<&Finding>> {
    let mut groups: Vec<Vec<&Finding>> = Vec::new();
    for finding in findings {
        match groups
            .iter_mut()
            .find(|group| group.first().is_some_and(|first| belongs_to(finding, first)))
        {
            Some(group) => group.push(finding),
            None => groups.push(vec![finding]),
        }
    }
    groups
}

impl Finding {
    fn rule(&self) -> Option<&'static str> {
        Some(self.incident.as_ref()?.mechanism.as_ref()?.rule)
    }

    /// Returns the failure and its worst damage, as a sentence without a period.
    fn symptom(&self) -> String {
        format!("{}: {}", self.failure.title(), describe_damage(self.damage, self.worst))
    }

    fn diagnosis(&self) -> Option<tribunal_core::internal::Report> {
        self.incident.as_ref().map(tribunal_core::internal::Report::new)
    }
}

impl Audit {
    /// Returns the problems, starting with the most serious. A problem is a list of findings that
    /// have the same fix.
    pub(super) fn problems(&self) -> Vec<Vec<&Finding>> {
        let mut findings: Vec<&Finding> =
            self.findings.iter().filter(|finding| self.policy.is_problem(finding)).collect();
        let is_rare = |failure| {
            matches!(failure, Failure::PowerLoss | Failure::NewConsumerCrash | Failure::Overlapping)
        };
        findings.stable_sort_by_key(|finding| {
            (
                !self.policy.counts(finding),
                finding.is_unconfirmed,
                !is_severe(finding.damage),
                is_rare(finding.failure),
                finding.damage,
            )
        });
        grouped(findings, |finding, first| match (&finding.fix, &first.fix) {
            (Some(fix), Some(other)) => fix.changes == other.changes,
            (None, None) => finding.failure == first.failure,
            _ => false,
        })
    }

    fn headline(&self, finding: &Finding) -> Vec<String> {
        let runs = || {
            self.rows.iter().filter(|row| row.failure == finding.failure).flat_map(|row| &row.runs)
        };
        let bad_runs = || runs().filter(|run| run.amount(finding.damage) > finding.limit);
        let share = format!(
            "{} of {}",
            finding.bad_runs,
            counted(runs().filter(|run| is_measured(finding.damage, run.lag)).count(), "run")
        );
        let worst = if finding.damage == Harm::Stalled { "" } else { " in the worst run" };
        let mut facts =
            vec![format!("{}{worst}.", finding.symptom()), format!("This happened in {share}.")];
        let has_victim = matches!(
            finding.failure,
            Failure::BrokerCrash | Failure::DiskLoss | Failure::LeaderPartition
        );
        let target = bad_runs()
            .next()
            .map(|run| &run.target)
            .filter(|target| has_victim && !matches!(target, Target::Leader(_)));
        if let Some(target) = target.filter(|target| bad_runs().all(|run| run.target == **target)) {
            facts.push(format!("In those runs, the failure hit {}.", target.description()));
        }
        if bad_runs().all(|run| run.lag == Lag::OutOfIsr) {
            facts.push("This happened only after followers had fallen out of the ISR.".to_owned());
        } else if bad_runs().all(|run| run.lag != Lag::None) {
            facts.push("This happened only while followers lagged.".to_owned());
        }
        if bad_runs().all(|run| run.restarts_empty) {
            facts.push(
                "No disk survives, so the cluster restarts empty, without its topics.".to_owned(),
            );
        }
        if !finding.topics.is_empty() {
            let topics = Vec::from_iter(finding.topics.iter().cloned());
            facts.push(format!("Affected topics: {}.", abridged(&topics, TOPICS_MAX)));
        }
        if finding.is_unconfirmed {
            facts.push(
                "This problem rests on assumed settings, so your cluster may not have it."
                    .to_owned(),
            );
        }
        facts
    }
}

impl Report<'_> {
    pub(super) fn replay_command(&self, finding: &Finding) -> String {
        CommandLine::decode(&self.command)
            .option("replay", finding.failure.name())
            .option("seed", finding.seed)
            .option("fingerprint", &finding.fingerprint)
            .to_string()
    }

    /// Describes the damage of a problem and its causes.
    pub(super) fn problem_blocks(&self, number: usize, findings: &[&Finding]) -> Vec<Block> {
        let Some((first, others)) = findings.split_first() else { return Vec::new() };
        let mut blocks = vec![Block::Problem(number, self.audit.headline(first))];
        blocks.push(match first.diagnosis() {
            Some(diagnosis) => Block::Rows([diagnosis.cause, diagnosis.steps].concat()),
            None => Block::Detail(Label::Cause.name(), vec!["The cause is unknown.".to_owned()]),
        });
        blocks.push(Block::Command("Replay", self.replay_command(first)));
        for group in grouped(others.to_vec(), |finding, other| finding.rule() == other.rule()) {
            let symptoms = group.iter().map(|finding| format!("{}.", finding.symptom()));
            blocks.push(Block::Detail("Also", symptoms.collect()));
            let leader = group
                .first()
                .filter(|other| other.rule().is_some_and(|rule| Some(rule) != first.rule()));
            blocks.extend(leader.and_then(|other| Some(Block::Rows(other.diagnosis()?.cause))));
        }
        blocks
    }
}
