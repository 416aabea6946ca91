//! The `verdict` object.

use std::borrow::Cow;
use std::collections::BTreeMap;

use serde::Serialize;
use tribunal_core::check::{ClientImpact, Harm, Subject, Violation};
use tribunal_core::event::Names;
use tribunal_core::internal::{GuaranteeLine, GuaranteeStatus, guarantee_lines};
use tribunal_core::time::Duration;
use tribunal_core::trial::verdict::Recovery;
use tribunal_core::{Finding, Verdict};

use super::each;

#[derive(Serialize)]
pub struct VerdictJson<'a> {
    status: &'static str,
    conclusion: String,
    records: Option<BTreeMap<&'static str, u64>>,
    clients: Vec<ClientJson<'a>>,
    recovery: RecoveryJson<'a>,
    guarantees: Vec<GuaranteeJson>,
    findings: Vec<FindingJson<'a>>,
    failures: Vec<FailureJson<'a>>,
    allowed: Vec<FailureJson<'a>>,
    doubts: Vec<&'a str>,
    warnings: Vec<&'a String>,
    not_tested: &'a [String],
    violations: Vec<ViolationJson<'a>>,
}

impl<'a> From<&'a Verdict> for VerdictJson<'a> {
    fn from(verdict: &'a Verdict) -> Self {
        let names = &verdict.names;
        let findings = verdict.findings().into_iter();
        let violations = verdict.violations.iter();
        Self {
            status: verdict.status().as_str(),
            conclusion: verdict.conclusion(),
            records: verdict.records.map(|records| records.counts().into_iter().collect()),
            clients: each(&verdict.impact().clients),
            recovery: RecoveryJson::from(&verdict.recovery),
            guarantees: each(&guarantee_lines(verdict)),
            findings: findings.map(|finding| FindingJson::new(finding, names)).collect(),
            failures: each(verdict.failures()),
            allowed: each(verdict.allowed()),
            doubts: verdict.doubts(),
            warnings: verdict.all_warnings().collect(),
            not_tested: &verdict.not_tested,
            violations: violations.map(|violation| ViolationJson::new(violation, names)).collect(),
        }
    }
}

#[derive(Serialize)]
struct ClientJson<'a> {
    name: &'a str,
    role: &'static str,
    sent: u64,
    completed: u64,
    compacted: u64,
    /// The amount of every harm. The key of a time ends with `_us`.
    harm: BTreeMap<String, u64>,
}

impl<'a> From<&'a ClientImpact> for ClientJson<'a> {
    fn from(client: &'a ClientImpact) -> Self {
        let amounts = Harm::ALL.iter().filter_map(|harm| {
            let unit = if harm.is_time() { "_us" } else { "" };
            Some((harm.client_name()?.replace('-', "_") + unit, client.amount(*harm)))
        });
        Self {
            name: &client.name,
            role: client.role.text(),
            sent: client.sent,
            completed: client.completed,
            compacted: client.compacted,
            harm: amounts.collect(),
        }
    }
}

#[derive(Serialize)]
struct RecoveryJson<'a> {
    status: &'static str,
    after_run_ms: u64,
    after_last_fault_ms: Option<u64>,
    owed: Vec<&'a str>,
}

impl<'a> From<&'a Recovery> for RecoveryJson<'a> {
    fn from(recovery: &'a Recovery) -> Self {
        Self {
            status: recovery.status.as_str(),
            after_run_ms: recovery.after_run.as_millis(),
            after_last_fault_ms: recovery.after_last_fault.map(Duration::as_millis),
            owed: recovery.owed().collect(),
        }
    }
}

#[derive(Serialize)]
pub struct GuaranteeJson {
    name: &'static str,
    status: &'static str,
    detail: String,
    runs: u64,
    violated: u64,
    examined: u64,
}

impl From<&GuaranteeLine> for GuaranteeJson {
    fn from(line: &GuaranteeLine) -> Self {
        Self {
            name: line.name,
            status: match line.status {
                GuaranteeStatus::Holds => "holds",
                GuaranteeStatus::Violated => "violated",
                GuaranteeStatus::Undecided | GuaranteeStatus::NotTested => "not-tested",
            },
            detail: line.text.clone(),
            runs: line.counts.runs,
            violated: line.counts.violated,
            examined: line.counts.cases,
        }
    }
}

#[derive(Serialize)]
struct FindingJson<'a> {
    standing: &'static str,
    harm: &'static str,
    records: u64,
    checks: Vec<&'static str>,
    detail: String,
    step: Option<u32>,
    #[serde(flatten)]
    subject: SubjectJson<'a>,
}

impl<'a> FindingJson<'a> {
    fn new(finding: Finding, names: &'a Names) -> Self {
        Self {
            standing: finding.standing.name(),
            harm: if finding.harm.is_unmet() { Harm::Unmet } else { finding.harm }.name(),
            records: finding.records,
            step: finding.step.map(|step| step.0),
            subject: SubjectJson::new(&finding.subject, names),
            checks: finding.checks,
            detail: finding.detail,
        }
    }
}

#[derive(Serialize)]
struct FailureJson<'a> {
    check: &'static str,
    kind: &'static str,
    summary: &'a str,
    detail: &'a str,
    subject: &'a str,
    step: Option<u32>,
}

impl<'a> From<&'a Finding> for FailureJson<'a> {
    fn from(failure: &'a Finding) -> Self {
        Self {
            check: failure.check,
            kind: failure.kind_name(),
            summary: &failure.summary,
            detail: &failure.detail,
            subject: &failure.about,
            step: failure.step.map(|step| step.0),
        }
    }
}

#[derive(Serialize)]
struct ViolationJson<'a> {
    check: &'static str,
    kind: &'static str,
    detail: &'a str,
    step: Option<u32>,
    at_us: u64,
    excuse: Option<ExcuseJson>,
    #[serde(flatten)]
    subject: SubjectJson<'a>,
}

#[derive(Serialize)]
struct ExcuseJson {
    reason: &'static str,
    evidence: Vec<u32>,
}

impl<'a> ViolationJson<'a> {
    fn new(violation: &'a Violation, names: &'a Names) -> Self {
        Self {
            check: violation.check,
            kind: violation.kind.0,
            detail: &violation.detail,
            step: violation.step.map(|step| step.0),
            at_us: violation.at.0,
            excuse: violation.excuse.as_ref().map(|excuse| ExcuseJson {
                reason: excuse.reason.name(),
                evidence: excuse.evidence.iter().map(|step| step.0).collect(),
            }),
            subject: SubjectJson::new(&violation.subject, names),
        }
    }
}

#[derive(Serialize)]
struct SubjectJson<'a> {
    partition: Option<String>,
    /// The first offset and the exclusive end.
    offsets: Option<[u64; 2]>,
    group: Option<String>,
    transactional_id: Option<String>,
    process: Option<Cow<'a, str>>,
}

impl<'a> SubjectJson<'a> {
    fn new(subject: &Subject, names: &'a Names) -> Self {
        Self {
            partition: subject.partition.map(|partition| names.partition(partition)),
            offsets: subject.offsets.as_ref().map(|offsets| [offsets.start.0, offsets.end.0]),
            group: subject.group.as_deref().cloned(),
            transactional_id: subject.transactional_id.as_deref().cloned(),
            process: subject.process.map(|process| names.process(process)),
        }
    }
}
