//! The result of `tribunal test` as JSON. Other programs depend on the keys.

use std::collections::BTreeMap;

use serde::Serialize;
use tribunal_core::check::Harm;

use super::process::ApplicationExit;
use super::report::TestReport;
use crate::json::{ClientsJson, IncidentJson, VerdictJson, each};

#[derive(Serialize)]
pub(super) struct TestJson<'a> {
    met: bool,
    verdict: VerdictJson<'a>,
    diagnosis: Vec<IncidentJson<'a>>,
    summary: ClientsJson<'a>,
    seed: u64,
    reasons: Vec<&'a str>,
    status: Option<i32>,
    timed_out: bool,
    took_us: u64,
    clients: usize,
    acknowledged: u64,
    stored: u64,
    lost: BTreeMap<&'a String, u64>,
    lost_why: BTreeMap<&'a String, &'a String>,
    doubled: &'a BTreeMap<String, u64>,
    disorder: &'a BTreeMap<String, u64>,
    scattered: &'a BTreeMap<String, u64>,
    unread: Vec<UnreadJson<'a>>,
    unjudged: &'a BTreeMap<String, &'static str>,
    open_transactions: &'a [String],
    longest_write_us: u64,
    longest_read_us: BTreeMap<&'a String, u64>,
    errors: Vec<ErrorJson>,
    expected: Vec<RequirementJson<'a>>,
    unused_faults: Vec<&'a str>,
    refused: &'a BTreeMap<String, u64>,
    notes: &'a [String],
}

#[derive(Serialize)]
struct UnreadJson<'a> {
    group: &'a str,
    partition: &'a str,
    records: u64,
}

#[derive(Serialize)]
struct ErrorJson {
    api: &'static str,
    error: &'static str,
    times: u64,
}

#[derive(Serialize)]
struct RequirementJson<'a> {
    expected: &'a str,
    met: bool,
    instead: Option<&'a str>,
}

impl<'a> TestJson<'a> {
    pub(super) fn new(report: &'a TestReport<'_>, seed: u64) -> Self {
        let TestReport { verdict, findings, .. } = report;
        let mut reasons = verdict.failures();
        reasons.retain(|failure| failure.harm != Harm::ApplicationFailed);
        let unread = findings.unread.iter().map(|((group, partition), &records)| UnreadJson {
            group,
            partition,
            records,
        });
        let errors =
            findings.errors.iter().map(|(&(api, error), &times)| ErrorJson { api, error, times });
        let expected = verdict.requirements.iter().map(|requirement| RequirementJson {
            expected: &requirement.description,
            met: requirement.failure.is_none(),
            instead: requirement.failure.as_ref().map(|failure| failure.summary.as_str()),
        });
        Self {
            met: verdict.failures().is_empty(),
            verdict: VerdictJson::from(*verdict),
            diagnosis: each(&report.diagnosis.incidents),
            summary: ClientsJson::from(&report.client_summary),
            seed,
            reasons: reasons.iter().map(|failure| failure.summary.as_str()).collect(),
            status: if let ApplicationExit::Exited(status) = report.end { status } else { None },
            timed_out: report.end == ApplicationExit::TimedOut,
            took_us: u64::try_from(report.elapsed.as_micros()).unwrap_or(u64::MAX),
            clients: findings.clients,
            acknowledged: findings.written,
            stored: findings.stored,
            lost: findings.lost.iter().map(|(name, lost)| (name, lost.records)).collect(),
            lost_why: findings.lost.iter().map(|(name, lost)| (name, &lost.why)).collect(),
            doubled: &findings.doubled,
            disorder: &findings.disorder,
            scattered: &findings.scattered,
            unread: unread.collect(),
            unjudged: &findings.unjudged,
            open_transactions: &findings.open,
            longest_write_us: findings.longest_wait.0,
            longest_read_us: findings.slowest.iter().map(|(group, wait)| (group, wait.0)).collect(),
            errors: errors.collect(),
            expected: expected.collect(),
            unused_faults: report
                .problems(Harm::Unused)
                .map(|fault| fault.about.as_str())
                .collect(),
            refused: &report.rejections,
            notes: &verdict.warnings,
        }
    }
}
