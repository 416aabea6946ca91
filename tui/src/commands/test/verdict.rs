//! What is said of an application at the end of its test.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::time::Duration;

use serde_json::{Value, json};
use tribunal::event::FaultIndex;
use tribunal_serve::application::Findings;

use super::Allowed;
use super::answers::HarmedAnswers;
use super::expected::{Judged, seconds};
use super::process::End;
use crate::commands::output::in_line;

/// How many partitions or groups are named.
const NAMED: usize = 8;

pub(super) struct Report<'a> {
    pub(super) findings: Findings,
    /// Only the beginning of the run could be kept, and this is about that part.
    pub(super) is_cut_short: bool,
    /// What `--count` and its like ask for.
    pub(super) expected: Vec<Judged>,
    /// The faults of the scenario, as it writes them.
    pub(super) faults: Vec<String>,
    /// The scenario has random faults.
    pub(super) has_chaos: bool,
    /// The faults of answers, those of the scenario among them.
    pub(super) answers: Vec<HarmedAnswers>,
    /// Who was refused and why, and how often.
    pub(super) refusals: BTreeMap<String, u64>,
    /// The faults of rights and passwords that no request or login has met.
    pub(super) untried: Vec<FaultIndex>,
    pub(super) end: End,
    pub(super) took: Duration,
    pub(super) allowed: &'a [Allowed],
    /// The reason if no client has connected.
    pub(super) never_connected: String,
}

impl Report<'_> {
    /// Whether the command succeeded, and all that happened is allowed.
    pub(super) fn is_met(&self) -> bool {
        self.end.is_success() && self.reasons().is_empty()
    }

    /// What happened that is not allowed.
    fn reasons(&self) -> Vec<&str> {
        let unused = (!self.unused().is_empty()).then_some(("unused", "a fault never happened, so nothing was tested by it"));
        let is_allowed = |word: &str| self.allowed.iter().any(|allowed| allowed.word() == word);
        let found = self.findings.complaints().into_iter().chain(unused).filter(|(word, _)| !is_allowed(word));
        // A program that reads its address from elsewhere has tested nothing here.
        let idle = (self.findings.clients == 0).then_some(self.never_connected.as_str());
        let cut_short = self.is_cut_short.then_some("the run was too long to be judged whole; its trace has no more room");
        let expected = self.expected.iter().filter_map(|judged| judged.instead.as_deref());
        idle.into_iter().chain(cut_short).chain(found.map(|(_, why)| why)).chain(expected).collect()
    }

    fn unused(&self) -> Vec<&str> {
        let Findings { struck, too_early, .. } = &self.findings;
        let has_tested =
            |fault: FaultIndex| struck.contains(&fault) && !too_early.contains(&fault) && !self.untried.contains(&fault);
        let is_unused = |index: usize| {
            let index = u16::try_from(index).map(FaultIndex).unwrap_or_default();
            // One of answers has only happened when there was a call for it.
            !has_tested(index) && self.answers.iter().all(|answer| answer.fault != index)
        };
        let faults = self.faults.iter().enumerate().filter(|(index, _)| is_unused(*index)).map(|(_, fault)| fault.as_str());
        let answers = self.answers.iter().filter(|answer| answer.count == 0).map(|answer| answer.text.as_str());
        let has_random = struck.iter().any(|fault| *fault >= FaultIndex::FIRST_RANDOM && has_tested(*fault));
        let random = (self.has_chaos && !has_random).then_some("[chaos]");
        faults.chain(answers).chain(random).collect()
    }

    /// What was tested and held.
    fn praise(&self) -> String {
        let Findings { written, groups, unjudged, .. } = &self.findings;
        let is_kept = |what: &Allowed| !self.allowed.contains(what);
        let records = (*written > 0 && is_kept(&Allowed::Lost)).then(|| format!("all {written} acknowledged records are there"));
        let once = (*written > 0 && is_kept(&Allowed::Doubled)).then(|| "none is stored twice".to_owned());
        let order = (*written > 0 && is_kept(&Allowed::Disorder)).then(|| "they are in order".to_owned());
        let read = (*groups > unjudged.len() && is_kept(&Allowed::Unread)).then(|| "its groups have read everything".to_owned());
        let expected = self.expected.iter().map(|judged| judged.expected.clone());
        let said: Vec<String> = records.into_iter().chain(once).chain(order).chain(read).chain(expected).collect();
        if said.is_empty() {
            "the command succeeded; it wrote and read nothing that could be judged".to_owned()
        } else {
            said.join(", ")
        }
    }

    pub(super) fn text(&self) -> String {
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
            let _ = writeln!(text, "  {name:<9} {what}");
        };
        let end = match &self.end {
            End::Exited(Some(status)) => format!("ended with status {status}"),
            End::Exited(None) => "was ended by a signal".to_owned(),
            End::TimedOut => "did not end, and was stopped (--timeout)".to_owned(),
            End::Interrupted => "was interrupted".to_owned(),
        };
        row("command", &format!("{end} after {:.1} s", self.took.as_secs_f64()));
        if *stored > 0 {
            let wait = longest_wait.as_millis();
            row(
                "written",
                &format!("{written} records acknowledged, {stored} stored; the longest wait for an answer was {wait} ms"),
            );
        }
        for (partition, lost) in lost.iter().take(NAMED) {
            row("lost", &format!("{} acknowledged records of {partition}: {}", lost.records, lost.why));
        }
        for (partition, count) in doubled.iter().take(NAMED) {
            row("doubled", &format!("{count} records of {partition} are stored twice"));
        }
        for (partition, count) in disorder.iter().take(NAMED) {
            row("disorder", &format!("{count} records of {partition} are stored behind later ones"));
        }
        for (topic, count) in scattered.iter().take(NAMED) {
            row("scattered", &format!("{count} keys of {topic} have records in several partitions"));
        }
        for (group, wait) in slowest.iter().take(NAMED) {
            row("read", &format!("the group {} took at most {} from a record to its commit", in_line(group), seconds(*wait)));
        }
        for ((group, partition), count) in unread.iter().take(NAMED) {
            row("unread", &format!("{count} records of {partition} by the group {}", in_line(group)));
        }
        for (group, why) in unjudged.iter().take(NAMED) {
            row("unjudged", &format!("the group {}: {why}", in_line(group)));
        }
        for HarmedAnswers { text, count, .. } in self.answers.iter().filter(|answer| answer.count > 0) {
            row("harmed", &format!("answers by `{text}`: {count}"));
        }
        for id in open.iter().take(NAMED) {
            row("open", &format!("the last transaction of {}", in_line(id)));
        }
        for (what, times) in self.refusals.iter().take(NAMED) {
            row("refused", &format!("{what} ({times}×)"));
        }
        for fault in self.unused() {
            let is_it = |index: &FaultIndex| {
                self.findings.struck.contains(index) && self.faults.get(usize::from(index.0)).is_some_and(|text| text == fault)
            };
            let why = if self.untried.iter().any(is_it) {
                "met no request that needs the right, and no login: open connections keep theirs, unless connections.max.reauth.ms ends it"
            } else {
                "never happened while the command was connected"
            };
            row("unused", &format!("the fault `{fault}` {why}"));
        }
        if !errors.is_empty() {
            row("errors", &listed(errors));
        }
        let mut reasons = self.reasons();
        match self.end {
            End::Interrupted => reasons.insert(0, "the test was interrupted"),
            _ if !self.end.is_success() => reasons.insert(0, "the command failed"),
            _ => {}
        }
        let verdict =
            if reasons.is_empty() { format!("met: {}", self.praise()) } else { format!("NOT MET: {}", reasons.join("; ")) };
        let _ = write!(text, "\n{verdict}");
        text
    }

    /// The same for programs, which depend on its keys.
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
