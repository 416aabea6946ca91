//! The report that `tribunal test` prints after the application has exited.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::time::Duration;

use tribunal_core::check::ClientSummary;
use tribunal_core::check::Harm;
use tribunal_core::event::counted;
use tribunal_core::event::keys::one_line;
use tribunal_core::trial::diagnosis::Diagnosis;
use tribunal_core::trial::diagnosis::{Incident, Trigger};
use tribunal_core::trial::verdict::{Finding, Verdict};

use super::Supervision;
use super::process::ApplicationExit;
use super::response_faults::InjectedResponseFault;
use crate::application::Findings;

/// The maximum number of partitions or groups listed for each kind of finding.
const LISTED_MAX: usize = 8;

pub(super) struct TestReport<'a> {
    pub(super) verdict: &'a Verdict,
    pub(super) diagnosis: Diagnosis,
    pub(super) findings: Findings,
    pub(super) client_summary: ClientSummary,
    /// The response faults from both the command line and the scenario.
    pub(super) response_faults: Vec<InjectedResponseFault>,
    /// Each message about a rejected client, with the number of times that it occurred.
    pub(super) rejections: BTreeMap<String, u64>,
    pub(super) end: ApplicationExit,
    pub(super) elapsed: Duration,
    pub(super) supervision: Option<Supervision>,
}

impl TestReport<'_> {
    /// Returns the problems of one kind, whether or not the test allows them.
    pub(super) fn problems(&self, kind: Harm) -> impl Iterator<Item = &Finding> {
        self.verdict
            .failures()
            .into_iter()
            .chain(self.verdict.allowed())
            .filter(move |problem| problem.allowance() == Some(kind))
    }

    /// Returns the text that precedes the result line.
    pub(super) fn rows(&self) -> String {
        let Findings {
            stored,
            lost,
            doubled,
            disorder,
            scattered,
            unread,
            open,
            errors,
            longest_wait,
            ..
        } = &self.findings;
        let mut text: String = self
            .verdict
            .warnings
            .iter()
            .map(|note| format!("note: {note}\n"))
            .chain(["\n".to_owned()])
            .collect();
        for line in self.verdict.impact().lines(LISTED_MAX) {
            let _ = writeln!(text, "  {line}");
        }
        let mut row = |name: &str, label: &str| {
            if self.shows_row(name) {
                let _ = writeln!(text, "  {name:<10} {}", one_line(label));
            }
        };
        let end = self.end_clause();
        match &self.supervision {
            Some(Supervision { rows, .. }) => rows.iter().for_each(|(name, text)| row(name, text)),
            None => row("command", &format!("{end} after {:.1} s", self.elapsed.as_secs_f64())),
        }
        if *stored > 0 {
            let (stored, wait) = (counted(stored, "record"), longest_wait.as_millis());
            row("written", &format!("{stored} stored; the slowest response took {wait} ms"));
        }
        for (partition, lost) in lost.iter().take(LISTED_MAX) {
            row(
                "lost",
                &format!(
                    "{} in {partition}: {}",
                    counted(lost.records, "acknowledged record"),
                    lost.why
                ),
            );
        }
        for (partition, count) in doubled.iter().take(LISTED_MAX) {
            row("duplicates", &format!("{} stored twice in {partition}", counted(count, "record")));
        }
        for (partition, count) in disorder.iter().take(LISTED_MAX) {
            row(
                "reordered",
                &format!("{} stored out of order in {partition}", counted(count, "record")),
            );
        }
        for (topic, count) in scattered.iter().take(LISTED_MAX) {
            row(
                "scattered",
                &format!("{} spread over several partitions of {topic}", counted(count, "key")),
            );
        }
        let groups = || self.client_summary.readers.iter().filter(|consumer| consumer.is_group);
        for (group, lag) in groups()
            .flat_map(|group| group.lag.iter().map(move |lag| (&group.name, lag)))
            .take(LISTED_MAX)
        {
            row("read", &format!("group {group}: {lag}"));
        }
        for problem in self.problems(Harm::Skipped).take(LISTED_MAX) {
            row("skipped", &problem.detail);
        }
        for ((group, partition), count) in unread.iter().take(LISTED_MAX) {
            let verb = if self.client_summary.share_groups.iter().any(|share| share.name == *group)
            {
                "acknowledge"
            } else {
                "commit"
            };
            row(
                "unread",
                &format!(
                    "group {group} did not {verb} {} in {partition}",
                    counted(count, "record")
                ),
            );
        }
        for part in self.verdict.not_tested.iter().take(LISTED_MAX) {
            row("not tested", part);
        }
        for InjectedResponseFault { text, count, .. } in
            self.response_faults.iter().filter(|response_fault| response_fault.count > 0)
        {
            row("injected", &format!("`{text}` affected {}", counted(count, "response")));
        }
        for id in open.iter().take(LISTED_MAX) {
            row("open", &format!("the last transaction of {id} was neither committed nor aborted"));
        }
        for (label, times) in self.rejections.iter().take(LISTED_MAX) {
            row("rejected", &format!("{label} ({times}×)"));
        }
        for problem in self.problems(Harm::Unused) {
            row("unused", &problem.detail);
        }
        let shares = self.client_summary.share_groups.iter().flat_map(|group| {
            let name = format!(
                "share group {}",
                tribunal_core::event::keys::escaped(group.name.as_bytes())
            );
            let accepted = format!("{} accepted", counted(group.accepted, "record"));
            std::iter::once(accepted).chain(group.lines()).map(move |line| (name.clone(), line))
        });
        for (subject, problem) in
            shares.chain(self.client_summary.cluster_lines().into_iter().take(LISTED_MAX))
        {
            row("cluster", &format!("{subject}: {problem}"));
        }
        if !errors.is_empty() {
            row("errors", &format_errors(errors));
        }
        let options = self.allowing_options();
        if !options.is_empty() {
            row("options", &format!("if this behavior is intended, pass {}", options.join(" ")));
        }
        text + &self.finding()
    }

    fn end_clause(&self) -> String {
        match &self.end {
            ApplicationExit::Exited(Some(status)) => format!("exited with status {status}"),
            ApplicationExit::Exited(None) => "was killed by a signal".to_owned(),
            ApplicationExit::TimedOut => "exceeded --timeout and was killed".to_owned(),
            ApplicationExit::Interrupted => "was interrupted".to_owned(),
        }
    }

    fn is_brief(&self) -> bool {
        self.supervision.as_ref().is_some_and(|supervision| supervision.is_brief)
    }

    fn shows_row(&self, name: &str) -> bool {
        let is_allowed =
            |problem: &Finding| problem.allowance().and_then(Harm::allow_name) == Some(name);
        let is_detail = matches!(name, "written" | "read" | "cluster" | "errors" | "not tested")
            || (name == "outage"
                && self.explained().is_some_and(|it| it.trigger != Trigger::NotConfirmed));
        !(self.is_brief() && (is_detail || self.verdict.allowed().into_iter().any(is_allowed)))
    }

    /// Returns the incident that explains the verdict. The JSON has all incidents.
    fn finding(&self) -> String {
        if self.supervision.is_none() {
            return self.diagnosis.paragraphs();
        }
        self.explained().map(|incident| format!("\n{incident}\n")).unwrap_or_default()
    }

    fn explained(&self) -> Option<&Incident> {
        // The records that a stuck or failing process leaves behind say nothing about the cause.
        let is_about_records =
            |it: &Finding| !matches!(it.check, "client-library" | "crash-loop" | "input");
        let is_explained = self.verdict.failures().first().copied().is_some_and(is_about_records)
            || self
                .verdict
                .possible_allowances()
                .iter()
                .any(|it| matches!(it, Harm::Lost | Harm::Skipped));
        self.diagnosis.incidents.first().filter(|_| is_explained)
    }

    /// Returns the command-line options that would allow the failures.
    fn allowing_options(&self) -> Vec<String> {
        let mut options: Vec<String> = self
            .verdict
            .possible_allowances()
            .iter()
            .filter(|kind| !(self.is_brief() && matches!(kind, Harm::Idle | Harm::Reprocessed)))
            .filter_map(|harm| Some(format!("--allow {}", harm.allow_name()?)))
            .collect();
        let has_exited = |failure: &Finding| {
            failure.check == "command"
                && failure.harm == Harm::ApplicationFailed
                && !failure.about.is_empty()
        };
        options.extend(
            self.verdict
                .failures()
                .into_iter()
                .any(has_exited)
                .then(|| "--restart-on-failure".to_owned()),
        );
        options.extend(self.supervision.iter().filter_map(|it| it.option.clone()));
        options
    }
}

fn format_errors(errors: &BTreeMap<(&'static str, &'static str), u64>) -> String {
    let all = errors
        .iter()
        .take(LISTED_MAX)
        .map(|((api, error), count)| format!("{api}: {error} {count}"));
    all.collect::<Vec<_>>().join(", ")
}
