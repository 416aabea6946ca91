//! The items that this crate shares with Tribunal's other crates. This module is not an API, and
//! any release may change it.

use crate::sorted::SortedSet;
pub use crate::trial::trace_scenario::{stamp, trace_scenario};
pub use tribunal_checks::internal::{
    Call, Direction, Guarantee, GuaranteeStatus, Obligation, SETTINGS_WITHOUT_OBLIGATION,
};
pub use tribunal_kafka::internal::{ConfigValidator, PatternRecord, ResolvedPattern, config_level};
pub use tribunal_model::internal::{ConfigLevel, ConfigRejection, PatternKey, Repair, Repairs};
pub use tribunal_model::internal::{
    Note, NoteContent, NoteKind, RecentHeaders, RecordHeaders, Timer, TimerChange,
};
pub use tribunal_sim::internal::validate_settings;
pub use tribunal_sim::internal::{note_for_client, note_timers, take_notes};

/// Returns the clients that the scenario itself runs. A consumer with nothing to read or to do only
/// reserves a name for an external client.
pub(crate) fn simulated_clients(scenario: &crate::Scenario) -> SortedSet<crate::ids::ProcessId> {
    let consumers = scenario.consumers.iter().filter(|spec| {
        spec.setup.config.group_id.is_some()
            || !spec.setup.assign.is_empty()
            || !spec.setup.subscribe.is_empty()
            || !spec.commands.is_empty()
    });
    let producers = scenario.producers.iter().map(|spec| spec.setup.process);
    let consumers = consumers.map(|spec| spec.setup.process);
    consumers.chain(producers).chain([scenario.admin.process]).collect()
}

/// Returns whether an external application has sent or fetched records in a run. Its scenario alone
/// does not repeat such a run.
#[must_use]
pub fn has_applications(scenario: &crate::Scenario, events: &[crate::event::Event]) -> bool {
    use crate::event::{ClientFact, Fact};
    let simulated = simulated_clients(scenario);
    events.iter().any(|event| {
        matches!(
            event.fact,
            Fact::Client(ClientFact::SendInvoked { .. } | ClientFact::RecordsFetched { .. })
        ) && !simulated.contains(&event.process)
    })
}

/// Replaces the values that services have sent. Those of simulated clients come from the scenario,
/// which the trace contains, and some checks read them.
pub fn hide_service_values(scenario: &crate::Scenario, trace: &mut crate::Trace) {
    let simulated = simulated_clients(scenario);
    let events = trace.events.iter_mut().filter(|event| !simulated.contains(&event.process));
    events.for_each(crate::trace::privacy::hide_value);
}

/// Records that the run of `history` was interrupted, which its events do not show.
pub fn mark_interrupted(history: &mut crate::history::History) {
    crate::history::mark_incomplete(history);
}

pub use crate::trial::evaluation::{EndedRun, seal, verify_attachments};
pub use crate::trial::guarantee_totals::{
    CountsByGuarantee, GuaranteeCounts, GuaranteeLine, GuaranteeTotals,
};
pub use crate::trial::options::scripted_trial;
pub use crate::trial::replay::{
    deciding_check, failure_named, failure_names, fingerprint, run_digest, scenario_for,
};
pub use crate::trial::search::guarantee_cases::{
    CaseReport, case_scenario, search_cases, search_model,
};
pub use crate::trial::search::operations::OperationMenu;
pub use crate::trial::shrink::example::{Example, FailingRun, failure_to_shrink, following_goal};
pub use crate::trial::shrink::reducer::{Limits, Removal, thin};
pub use crate::trial::verdict::expectation::accepted_harms;
pub use crate::trial::verdict::guarantees::{add_cases, guarantee_lines, needs_cases};
pub use crate::trial::whole_test::TestScope;

pub use crate::trial::claims::{Bound, Checker, Claim, Counted, Quantity, SettingOwner};
pub use crate::trial::diagnosis::waits::stored::{
    annotate, replayed_notes, trace_notes, trace_waits,
};
pub use crate::trial::diagnosis::waits::{WaitPeriod, describe_wait, describe_work};
pub use tribunal_model::internal::{WaitLog, WaitReason, Work};

/// Returns the claims that a diagnosis has checked, each with whether it holds.
#[must_use]
pub fn claims(diagnosis: &crate::trial::diagnosis::Diagnosis) -> Vec<(Claim, bool)> {
    diagnosis.checked_claims()
}

/// Returns the periods of an incident's wait in order, each with a clause that states its reason.
#[must_use]
pub fn wait_periods(incident: &crate::trial::diagnosis::Incident) -> &[WaitPeriod] {
    &incident.wait_periods
}

/// Measures the harm of an incident in its own run and in a second run. Returns the measurement and
/// its two values as text. `all` lists the incidents of the first run.
#[must_use]
pub fn measure_outcomes(
    incident: &crate::trial::diagnosis::Incident,
    all: &[crate::trial::diagnosis::Incident],
    runs: [(&crate::Scenario, &crate::trace::Trace); 2],
) -> (crate::trial::diagnosis::Measurement, [String; 2]) {
    let mut measurement = crate::trial::diagnosis::Measurement::between(incident, all, runs);
    let mut values = measurement.values();
    if let Some(check) = incident.check.filter(|_| measurement.is_violation) {
        measurement.name = crate::trace::narration::capitalized(&describe_failure(check));
        values = [measurement.before, measurement.after]
            .map(|count| if count > 0 { "yes" } else { "no" }.to_owned());
    }
    (measurement, values)
}

pub use crate::trial::diagnosis::report::{Label, Rank, Report, Row, RowKind, step_rows};

pub use crate::trial::diagnosis::rules::CauseRule;

/// Returns a clause that says what it means to fail a check, a guarantee or a rule.
#[must_use]
pub fn describe_failure(check: &str) -> String {
    crate::trial::verdict::describe_failure(check)
}
pub use crate::trial::remedies::search::{Confirmed, RemedySearch, Reruns};

/// Tests an incident that a search has found. `passes` repeats that search with a remedy.
pub fn test_with_search(
    experiments: &mut crate::trial::diagnosis::Experiments,
    incident: &mut crate::trial::diagnosis::Incident,
    passes: Option<&dyn Fn(&crate::trial::remedies::Remedy) -> bool>,
) {
    experiments.test_with(incident, passes);
}

/// Returns a verdict's conclusion. If the verdict is a failure, `start` replaces `FAILED:`.
#[must_use]
pub fn conclusion_with(verdict: &crate::trial::verdict::Verdict, start: &str) -> String {
    match verdict.status() {
        crate::trial::verdict::VerdictStatus::Failed => {
            format!("{start} {}", verdict.conclusion_parts().1)
        }
        _ => verdict.conclusion(),
    }
}

pub use crate::live::admin_call::{AdminCall, ConfigOwner};

/// The facts about librdkafka that the import and the `rdkafka` model share.
pub mod librdkafka {
    pub use crate::librdkafka::{Config, Conflict, InvalidValue, JavaSetting, Property};
}
