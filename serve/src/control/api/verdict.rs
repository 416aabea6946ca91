//! The `verdict` operation, which also saves the trace of a failed test and explains how to open
//! it.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use serde_json::json;
use tribunal_core::Trace;
use tribunal_core::check::Harm;
use tribunal_core::escape::shown;
use tribunal_core::event::keys::one_line;
use tribunal_core::ids::Step;
use tribunal_core::live::Live;
use tribunal_core::time::Duration;
use tribunal_core::trace::history::History;
use tribunal_core::trace::internal::{RunReference, Verb};
use tribunal_core::trial::diagnosis::Diagnosis;
use tribunal_core::trial::verdict::{Requirements, Verdict, VerdictStatus};

use super::ApiResult;
use crate::application::diagnose;
use crate::control::OutageReport;
use crate::control::{ClusterControl, ControlError, ControlErrorKind};
use crate::json::{IncidentJson, VerdictJson, each};
use tribunal_core::trace::file::{TraceFile, check_replaceable};
use tribunal_core::trace::privacy::Values;

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct VerdictRequest {
    allow: Vec<String>,
    count: BTreeMap<String, u64>,
    each: Vec<TopicPair>,
    expect: BTreeMap<String, BTreeMap<String, String>>,
    within_ms: Option<u64>,
    fixture: bool,
    trace: Option<PathBuf>,
    keep_trace: bool,
    /// Whether a test kit, and not its user, has asked for the trace.
    private_trace: bool,
    only_new: bool,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct TopicPair {
    from: String,
    to: String,
}

#[derive(Serialize)]
struct VerdictResponse<'a> {
    passed: bool,
    report: &'a str,
    verdict: VerdictJson<'a>,
    diagnosis: Vec<IncidentJson<'a>>,
    outages: Vec<OutageReport>,
    trace: Option<String>,
    watch: Option<String>,
}

impl VerdictRequest {
    pub(super) fn execute(self, control: &mut ClusterControl, live: &mut Live) -> ApiResult {
        let requirements = self.requirements()?;
        control.settle(live);
        let mut verdict = if self.fixture {
            control.fixture_verdict(live, requirements)
        } else {
            control.verdict(live, &requirements)
        };
        let outages = control.outage_reports();
        if self.only_new {
            control.keep_new(&mut verdict);
        }
        // A kit skips a test whose optional outage has hit nothing.
        let is_skipped = outages.iter().any(|outage| outage.is_optional && outage.hit.is_none());
        let is_passed =
            verdict.is_passed() || (is_skipped && verdict.status() != VerdictStatus::Failed);
        let needs_diagnosis = !verdict.is_passed() || self.keep_trace;
        let values = control.observations().borrow().applications.values;
        let diagnosis = if needs_diagnosis {
            diagnose(live, &mut verdict, values)
        } else {
            Diagnosis::default()
        };
        live.set_verdict(Some(verdict.to_stored()));
        // A full disk must not hide the verdict.
        let saved = self
            .trace
            .filter(|_| self.keep_trace || !is_passed)
            .map(|file| save_trace(live, &file, self.private_trace.then_some(values)));
        let trace = saved.transpose().unwrap_or_else(|reason| {
            verdict.warnings.push(format!("the trace was not saved: {reason}"));
            None
        });
        if self.only_new {
            // The verdict on the last test of a shared cluster is not that of the whole session.
            live.set_verdict(None);
        }
        let watch = trace.as_deref().map(|file| watch_command(file, &verdict));
        let incidents = diagnosis.paragraphs();
        let separator = if incidents.is_empty() { "" } else { "\n" };
        let command = watch
            .as_ref()
            .map(|command| format!("\nTo step through the run:\n  {command}"))
            .unwrap_or_default();
        let hits: String = outages
            .iter()
            .map(|outage| format!("\n  outage: {}", one_line(&outage.text)))
            .collect();
        let names: Vec<String> = verdict
            .possible_allowances()
            .iter()
            .filter_map(|harm| Some(format!("\"{}\"", harm.allow_name()?)))
            .collect();
        let advice = if names.is_empty() {
            String::new()
        } else {
            format!("\n  If this is intended, call allow({}).", names.join(", "))
        };
        let report = format!("{verdict}{hits}{advice}{separator}{incidents}{command}");
        Ok(json!(VerdictResponse {
            passed: is_passed,
            report: &shown(report.trim_end()),
            verdict: VerdictJson::from(&verdict),
            diagnosis: each(&diagnosis.incidents),
            outages,
            trace,
            watch,
        }))
    }

    fn requirements(&self) -> Result<Requirements, ControlError> {
        let invalid = |reason: String| ControlErrorKind::InvalidRequest.error(reason);
        let mut all = Requirements::default();
        for name in &self.allow {
            let unknown = || {
                invalid(format!(
                    "cannot allow `{name}`: expected one of {}",
                    Harm::ALLOW_NAMES.join(", ")
                ))
            };
            all = all.allow(Harm::from_allow_name(name).ok_or_else(unknown)?);
        }
        if let Some(TopicPair { from, .. }) = self.each.iter().find(|pair| pair.from == pair.to) {
            return Err(invalid(format!(
                "`each` needs two different topics, but both are `{from}`"
            )));
        }
        let all = self.count.iter().fold(all, |all, (topic, records)| all.count(topic, *records));
        let all = self.each.iter().fold(all, |all, pair| all.each(&pair.from, &pair.to));
        let bytes = |(key, value): (&String, &String)| {
            (key.clone().into_bytes(), value.clone().into_bytes())
        };
        let all = self.expect.iter().fold(all, |all, (topic, values)| {
            all.last_values(topic, values.iter().map(bytes).collect())
        });
        Ok(self
            .within_ms
            .into_iter()
            .fold(all, |all, limit| all.within(Duration(limit.saturating_mul(1_000)))))
    }
}

/// Saves the trace and returns its absolute path. `private` is set for an unrequested trace.
fn save_trace(live: &mut Live, file: &Path, private: Option<Values>) -> Result<String, String> {
    let failed = |reason: std::io::Error| format!("{}: {reason}", file.display());
    let path = std::path::absolute(file).map_err(failed)?;
    check_replaceable(&path).map_err(|error| error.to_string())?;
    path.parent().map_or(Ok(()), std::fs::create_dir_all).map_err(failed)?;
    let file = private.map_or(TraceFile::named(&path), |values| TraceFile::private(&path, values));
    live.save_trace_as(file).transpose()?;
    Ok(path.to_string_lossy().into_owned())
}

/// Returns the command that opens a trace at the first failure.
pub(crate) fn watch_command(trace: &str, verdict: &Verdict) -> String {
    // Without `--at`, the viewer opens at the election that lost a record, which shows more than
    // the step that sent the record.
    let sent = verdict
        .failures()
        .into_iter()
        .find_map(|failure| failure.step)
        .filter(|_| verdict.lost_records == 0);
    let at = sent.map(|sent| acknowledgment_after(trace, sent).unwrap_or(sent).0);
    RunReference::new(trace)
        .command_for(&program_name(), Verb::Watch)
        .optional("at", at)
        .to_string()
}

/// Returns the step at which the record that was sent at `sent` was acknowledged. At that step, the
/// record is in the logs.
fn acknowledgment_after(trace: &str, sent: Step) -> Option<Step> {
    let trace = Trace::read(Path::new(trace)).ok()?;
    let index = History::from_events(&trace.events);
    let send = index.sends.acknowledged().find(|send| send.sent.step == sent)?;
    Some(send.ended?.step)
}

/// Returns `tribunal` if that command starts this program, and otherwise the program's path. A test
/// kit contains its own copy.
fn program_name() -> String {
    let name = format!("tribunal{}", std::env::consts::EXE_SUFFIX);
    let Ok(executable) = std::env::current_exe().and_then(std::fs::canonicalize) else {
        return name;
    };
    let directories = std::env::var_os("PATH").unwrap_or_default();
    let on_path = std::env::split_paths(&directories)
        .find_map(|directory| std::fs::canonicalize(directory.join(&name)).ok());
    if on_path.as_ref() == Some(&executable) {
        "tribunal".to_owned()
    } else {
        executable.to_string_lossy().into_owned()
    }
}
