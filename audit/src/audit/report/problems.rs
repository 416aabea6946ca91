//! Groups the findings by their fix, ranks the groups and describes them.

use tribunal_core::event::counted;
use tribunal_core::sorted::{SortedSet, StableSort};
use tribunal_core::trace::internal::CommandLine;
use tribunal_core::trial::diagnosis::Incident;

use super::Report;
use super::layout::Block;
use crate::audit::reruns::{Fix, settings_of};
use crate::audit::targets::{Lag, Target};
use crate::audit::{Audit, Damage, Failure, Finding};
use tribunal_core::internal::Label;

pub(super) fn seconds(millis: u64) -> String {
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
        Damage::NoRecovery => {
            if value == 0 { "the cluster recovered" } else { "the cluster did not recover" }
                .to_owned()
        }
        Damage::FailedSends => format!(
            "{} failed",
            if value == 0 { "no send".to_owned() } else { counted(value, "send") }
        ),
        Damage::Lost => format!("{} lost", records("acknowledged record")),
        Damage::Skipped => format!("{} skipped by consumers", records("record")),
        Damage::Duplicated => format!("{} stored twice", records("record")),
        Damage::Reprocessed => format!("{} processed twice", records("record")),
        Damage::WriteStall => format!("writes stopped for {}", seconds(value)),
        Damage::ReadStall => format!("reads stopped for {}", seconds(value)),
    }
}

fn capitalized(mut text: String) -> String {
    text.get_mut(..1).into_iter().for_each(str::make_ascii_uppercase);
    text
}

impl Fix {
    pub(super) fn descriptions(&self) -> Vec<&str> {
        self.changes.iter().map(|change| change.description.as_str()).collect()
    }

    pub(super) fn costs(&self) -> Vec<&'static str> {
        let mut seen = SortedSet::new();
        self.changes.iter().map(|change| change.cost).filter(|cost| seen.insert(*cost)).collect()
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

/// Lists findings by failure, as in `disk-loss (writes stopped for 30 s, reads stopped for 30 s)`.
fn by_failure(findings: &[&Finding]) -> String {
    let mut parts = Vec::new();
    for group in grouped(findings.to_vec(), |finding, first| finding.failure == first.failure) {
        let clauses: Vec<String> =
            group.iter().map(|finding| describe_damage(finding.damage, finding.worst)).collect();
        parts.extend(
            group.first().map(|first| format!("{} ({})", first.failure.name(), clauses.join(", "))),
        );
    }
    parts.join("; ")
}

impl Finding {
    fn rule(&self) -> Option<&'static str> {
        Some(self.incident.as_ref()?.mechanism.as_ref()?.rule)
    }

    fn cause(&self) -> &str {
        self.incident.as_ref().map_or(
            "The cause is unknown, because no incident of the run matches this damage.",
            Incident::cause,
        )
    }
}

impl Audit {
    /// Returns the problems, starting with the most serious. A problem is a list of findings that
    /// have the same fix.
    pub(super) fn problems(&self) -> Vec<Vec<&Finding>> {
        let mut findings: Vec<&Finding> =
            self.findings.iter().filter(|finding| !finding.is_normal).collect();
        let is_rare = |failure| {
            matches!(failure, Failure::PowerLoss | Failure::NewConsumerCrash | Failure::Overlapping)
        };
        findings.stable_sort_by_key(|finding| {
            (
                !self.counts(finding.failure),
                finding.is_unconfirmed,
                finding.damage > Damage::Skipped,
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

    /// Describes the findings that are normal for Kafka, with one paragraph for each cause.
    pub(super) fn normal_findings(&self) -> Vec<String> {
        let findings = self.findings.iter().filter(|finding| finding.is_normal).collect();
        let mut paragraphs = Vec::new();
        for group in grouped(findings, |finding, first| finding.rule() == first.rule()) {
            let Some(first) = group.first() else { continue };
            let mut text = format!(
                "{}. In the worst run of {}: {}",
                by_failure(&group),
                first.failure.name(),
                first.cause()
            );
            if let Some((finding, fix)) =
                group.iter().find_map(|finding| Some((finding, finding.fix.as_ref()?)))
            {
                let (changes, result) = (
                    fix.descriptions().join(" and "),
                    describe_damage(finding.damage, fix.remaining),
                );
                text += &format!(
                    " To reduce it: {changes}. In {} with that change, {result}. {}",
                    finding.failure.name(),
                    fix.costs().join(" ")
                );
            }
            paragraphs.push(text);
        }
        paragraphs
    }

    fn headline(&self, finding: &Finding) -> String {
        let runs = || {
            self.rows.iter().filter(|row| row.failure == finding.failure).flat_map(|row| &row.runs)
        };
        let bad_runs = || runs().filter(|run| run.amount(finding.damage) > finding.limit);
        let share = format!(
            "{} of {}",
            finding.bad_runs,
            counted(runs().filter(|run| finding.damage.is_measured(run.lag)).count(), "run")
        );
        let mut text = format!(
            "{}: {}",
            finding.failure.title(),
            describe_damage(finding.damage, finding.worst)
        );
        text += &if finding.damage == Damage::NoRecovery {
            format!(" in {share}")
        } else {
            format!(" in the worst run. This happened in {share}")
        };
        let has_victim = matches!(
            finding.failure,
            Failure::BrokerCrash | Failure::DiskLoss | Failure::LeaderPartition
        );
        let target = bad_runs()
            .next()
            .map(|run| &run.target)
            .filter(|target| has_victim && !matches!(target, Target::Leader(_)));
        if let Some(target) = target.filter(|target| bad_runs().all(|run| run.target == **target)) {
            text += &format!(", in which the failure hit {}", target.description());
        }
        if bad_runs().all(|run| run.lag == Lag::OutOfIsr) {
            text += ", and only after followers had fallen out of the ISR";
        } else if bad_runs().all(|run| run.lag != Lag::None) {
            text += ", and only while followers lagged";
        }
        if bad_runs().all(|run| run.restarts_empty) {
            text += ". No disk survives, so the cluster restarts empty, without its topics";
        }
        if !finding.topics.is_empty() {
            text += &format!(
                ". Affected topics: {}",
                Vec::from_iter(finding.topics.iter().cloned()).join(", ")
            );
        }
        if finding.is_unconfirmed {
            text += ". This problem rests on assumed settings, so your cluster may not have it";
        }
        text + "."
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

    /// Returns the command that verifies a fix.
    pub(super) fn fix_command(&self, finding: &Finding, fix: &Fix) -> String {
        let only = (finding.failure != Failure::None).then(|| finding.failure.name());
        let settings = settings_of(&fix.changes);
        let settings = Vec::from_iter(settings.iter().map(|(key, value)| format!("{key}={value}")));
        CommandLine::decode(&self.command)
            .optional("only", only)
            .with_settings(&settings)
            .to_string()
    }

    pub(super) fn problem_blocks(&self, number: usize, findings: &[&Finding]) -> Vec<Block> {
        let Some((first, others)) = findings.split_first() else { return Vec::new() };
        let mut blocks = vec![Block::Problem(number, self.audit.headline(first))];
        match first.incident.as_ref().map(tribunal_core::internal::Report::new) {
            Some(report) => blocks.extend([
                Block::Detail(report.summary.label_name(), report.summary.text),
                Block::Timeline(report.steps),
            ]),
            None => blocks.push(Block::Detail(Label::Cause.name(), first.cause().to_owned())),
        }
        for group in grouped(others.to_vec(), |finding, other| finding.rule() == other.rule()) {
            let cause = group
                .first()
                .filter(|other| other.rule() != first.rule())
                .map(|other| format!(". {}", other.cause()));
            blocks.push(Block::Detail("Also", by_failure(&group) + &cause.unwrap_or_default()));
        }
        blocks.push(Block::Command("Replay", self.replay_command(first)));
        if !self.audit.has_searched_fixes {
            return blocks;
        }
        let Some(fix) = &first.fix else {
            blocks.push(Block::Detail(
                Label::Remedy.name(),
                "None of the changes that the audit tries prevents this without increasing a loss."
                    .to_owned(),
            ));
            return blocks;
        };
        let (changes, result) = (
            capitalized(fix.descriptions().join("; ")),
            describe_damage(first.damage, fix.remaining),
        );
        let extent = match (fix.remaining, fix.is_complete) {
            (0, _) => "",
            (_, true) => " at worst",
            (_, false) => " at worst, so the change helps only in part",
        };
        blocks.extend([
            Block::Detail(
                if fix.is_complete { Label::Fix } else { Label::Option }.name(),
                format!(
                    "{changes}. In {} with this change, {result}{extent}.",
                    counted(fix.runs, "run")
                ),
            ),
            Block::Detail("Cost", fix.costs().join(" ")),
            Block::Command("Verify", self.fix_command(first, fix)),
        ]);
        blocks
    }
}
