//! The report that `tribunal test` prints after the application has exited.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::time::Duration;

use serde_json::{Value, json};
use tribunal::event::{FaultIndex, counted};
use tribunal_serve::application::Findings;

use super::Allowed;
use super::answers::HarmedAnswers;
use super::expected::{Judged, seconds};
use super::process::End;
use crate::commands::output::in_line;

/// The maximum number of partitions or groups listed for each kind of finding.
const NAMED: usize = 8;

pub(super) struct Report<'a> {
    pub(super) findings: Findings,
    /// Whether the run exceeded the trace's size limit, in which case the report covers only the beginning of the run.
    pub(super) is_cut_short: bool,
    /// The results of `--count` and the other expectations.
    pub(super) expected: Vec<Judged>,
    /// The text of each fault in the scenario.
    pub(super) faults: Vec<String>,
    /// Whether the scenario has random faults.
    pub(super) has_chaos: bool,
    /// The response faults from both the command line and the scenario.
    pub(super) answers: Vec<HarmedAnswers>,
    /// Each message about a rejected client, with the number of times that it occurred.
    pub(super) refusals: BTreeMap<String, u64>,
    /// The ACL and password faults that did not affect any request or authentication attempt.
    pub(super) untried: Vec<FaultIndex>,
    pub(super) end: End,
    pub(super) took: Duration,
    pub(super) allowed: &'a [Allowed],
    /// The failure reason to report if no client connected.
    pub(super) never_connected: String,
}

impl Report<'_> {
    /// Returns whether the application succeeded and every problem that occurred is allowed.
    pub(super) fn is_met(&self) -> bool {
        self.end.is_success() && self.reasons().is_empty()
    }

    /// Returns a description of each problem that is not allowed.
    fn reasons(&self) -> Vec<&str> {
        let unused = (!self.unused().is_empty()).then_some(("unused", "a fault never took effect, so it tested nothing"));
        let is_allowed = |word: &str| self.allowed.iter().any(|allowed| allowed.word() == word);
        let found = self.findings.complaints().into_iter().chain(unused).filter(|(word, _)| !is_allowed(word));
        // If no client connected, the application probably used other broker addresses, so it has not been tested.
        let idle = (self.findings.clients == 0).then_some(self.never_connected.as_str());
        let cut_short =
            self.is_cut_short.then_some("the run was too long to be checked completely, because its trace reached the size limit");
        let expected = self.expected.iter().filter_map(|judged| judged.instead.as_deref());
        idle.into_iter().chain(cut_short).chain(found.map(|(_, why)| why)).chain(expected).collect()
    }

    fn unused(&self) -> Vec<&str> {
        let Findings { struck, too_early, .. } = &self.findings;
        let has_tested =
            |fault: FaultIndex| struck.contains(&fault) && !too_early.contains(&fault) && !self.untried.contains(&fault);
        let is_unused = |index: usize| {
            let index = u16::try_from(index).map(FaultIndex).unwrap_or_default();
            // A response fault counts as used only if it affected a response.
            !has_tested(index) && self.answers.iter().all(|answer| answer.fault != index)
        };
        let faults = self.faults.iter().enumerate().filter(|(index, _)| is_unused(*index)).map(|(_, fault)| fault.as_str());
        let answers = self.answers.iter().filter(|answer| answer.count == 0).map(|answer| answer.text.as_str());
        let has_random = struck.iter().any(|fault| *fault >= FaultIndex::FIRST_RANDOM && has_tested(*fault));
        let random = (self.has_chaos && !has_random).then_some("[chaos]");
        faults.chain(answers).chain(random).collect()
    }

    /// Describes the checks that passed.
    fn praise(&self) -> String {
        let Findings { written, groups, unjudged, .. } = &self.findings;
        let is_kept = |what: &Allowed| !self.allowed.contains(what);
        let records =
            (*written > 0 && is_kept(&Allowed::Lost)).then(|| format!("{} acknowledged and none lost", counted(written, "record")));
        let once = (*written > 0 && is_kept(&Allowed::Doubled)).then(|| "no record was duplicated".to_owned());
        let order = (*written > 0 && is_kept(&Allowed::Disorder)).then(|| "no record was reordered".to_owned());
        let read =
            (*groups > unjudged.len() && is_kept(&Allowed::Unread)).then(|| "the consumer groups read every record".to_owned());
        let expected = self.expected.iter().map(|judged| judged.expected.clone());
        let said: Vec<String> = records.into_iter().chain(once).chain(order).chain(read).chain(expected).collect();
        if said.is_empty() {
            "the application succeeded, but it did not write or read any records that could be checked".to_owned()
        } else {
            said.join(", ")
        }
    }

    pub(super) fn rows(&self) -> String {
        let Findings {
            stored,
            written,
            lost,
            doubled,
            disorder,
            scattered,
            unread,
            unjudged,
            slowest,
            open,
            errors,
            longest_wait,
            ..
        } = &self.findings;
        let mut text = String::from("\n");
        let mut row = |name: &str, what: &str| {
            let _ = writeln!(text, "  {name:<10} {what}");
        };
        let end = match &self.end {
            End::Exited(Some(status)) => format!("exited with status {status}"),
            End::Exited(None) => "was killed by a signal".to_owned(),
            End::TimedOut => "exceeded --timeout and was killed".to_owned(),
            End::Interrupted => "was interrupted".to_owned(),
        };
        row("command", &format!("{end} after {:.1} s", self.took.as_secs_f64()));
        if *stored > 0 {
            let (written, wait) = (counted(written, "record"), longest_wait.as_millis());
            row("written", &format!("{written} acknowledged, {stored} stored; the slowest response took {wait} ms"));
        }
        for (partition, lost) in lost.iter().take(NAMED) {
            row("lost", &format!("{} in {partition}: {}", counted(lost.records, "acknowledged record"), lost.why));
        }
        for (partition, count) in doubled.iter().take(NAMED) {
            row("duplicates", &format!("{} stored twice in {partition}", counted(count, "record")));
        }
        for (partition, count) in disorder.iter().take(NAMED) {
            row("reordered", &format!("{} stored out of order in {partition}", counted(count, "record")));
        }
        for (topic, count) in scattered.iter().take(NAMED) {
            row("scattered", &format!("{} spread over several partitions of {topic}", counted(count, "key")));
        }
        for (group, wait) in slowest.iter().take(NAMED) {
            row(
                "read",
                &format!("group {} took at most {} to commit a record after it was written", in_line(group), seconds(*wait)),
            );
        }
        for ((group, partition), count) in unread.iter().take(NAMED) {
            row("unread", &format!("group {} did not commit {} in {partition}", in_line(group), counted(count, "record")));
        }
        for (group, why) in unjudged.iter().take(NAMED) {
            row("unchecked", &format!("group {}: {why}", in_line(group)));
        }
        for HarmedAnswers { text, count, .. } in self.answers.iter().filter(|answer| answer.count > 0) {
            row("injected", &format!("`{text}` affected {}", counted(count, "response")));
        }
        for id in open.iter().take(NAMED) {
            row("open", &format!("the last transaction of {} was neither committed nor aborted", in_line(id)));
        }
        for (what, times) in self.refusals.iter().take(NAMED) {
            row("rejected", &format!("{what} ({times}×)"));
        }
        for fault in self.unused() {
            let is_it = |index: &FaultIndex| {
                self.findings.struck.contains(index) && self.faults.get(usize::from(index.0)).is_some_and(|text| text == fault)
            };
            let why = if self.untried.iter().any(is_it) {
                "had no effect, because no later request needed the affected permission and no client reauthenticated. Open \
                 connections stay authenticated unless connections.max.reauth.ms expires their sessions"
            } else {
                "never fired while the application was connected"
            };
            row("unused", &format!("the fault `{fault}` {why}"));
        }
        if !errors.is_empty() {
            row("errors", &listed(errors));
        }
        text
    }

    /// Returns the last line of the report, which starts with `PASSED` or `FAILED`.
    pub(super) fn conclusion(&self) -> String {
        let mut reasons = self.reasons();
        match self.end {
            End::Interrupted => reasons.insert(0, "the test was interrupted"),
            _ if !self.end.is_success() => reasons.insert(0, "the application failed"),
            _ => {}
        }
        if reasons.is_empty() { format!("PASSED: {}", self.praise()) } else { format!("FAILED: {}", reasons.join("; ")) }
    }

    /// Returns the report as JSON. Other programs depend on the JSON keys.
    pub(super) fn json(&self, seed: u64, notes: &[String]) -> Value {
        let findings = &self.findings;
        let status = if let End::Exited(status) = self.end { status } else { None };
        let unread = findings
            .unread
            .iter()
            .map(|((group, partition), count)| json!({ "group": group, "partition": partition, "records": count }));
        let errors = findings.errors.iter().map(|((api, error), count)| json!({ "api": api, "error": error, "times": count }));
        let slowest: BTreeMap<&String, u64> = findings.slowest.iter().map(|(group, wait)| (group, wait.0)).collect();
        json!({
            "met": self.is_met(),
            "seed": seed,
            "reasons": self.reasons(),
            "status": status,
            "timed_out": self.end == End::TimedOut,
            "took_us": u64::try_from(self.took.as_micros()).unwrap_or(u64::MAX),
            "clients": findings.clients,
            "acknowledged": findings.written,
            "stored": findings.stored,
            "lost": findings.lost.iter().map(|(partition, lost)| (partition, lost.records)).collect::<BTreeMap<_, _>>(),
            "lost_why": findings.lost.iter().map(|(partition, lost)| (partition, &lost.why)).collect::<BTreeMap<_, _>>(),
            "doubled": findings.doubled,
            "disorder": findings.disorder,
            "scattered": findings.scattered,
            "unread": unread.collect::<Vec<_>>(),
            "unjudged": findings.unjudged,
            "open_transactions": findings.open,
            "longest_write_us": findings.longest_wait.0,
            "longest_read_us": slowest,
            "errors": errors.collect::<Vec<_>>(),
            "expected": self.expected.iter().map(Judged::json).collect::<Vec<_>>(),
            "unused_faults": self.unused(),
            "refused": self.refusals,
            "notes": notes,
        })
    }
}

fn listed(errors: &BTreeMap<(&'static str, &'static str), u64>) -> String {
    let all = errors.iter().take(NAMED).map(|((api, error), count)| format!("{api}: {error} {count}"));
    all.collect::<Vec<_>>().join(", ")
}
