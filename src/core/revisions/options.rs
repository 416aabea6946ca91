//! Saves the two options of a command that affect a run's verdict but appear in none of its events.

use crate::scenario::Scenario;
use crate::scenario::internal::{followed_check, following, has_added_faults, with_added_faults};
use crate::trace::Trace;
use tribunal_trace::internal::Attachment;

pub(super) fn save(scenario: &Scenario, trace: &mut Trace) {
    if has_added_faults(scenario) {
        Attachment::AddedFaults.write(trace, &[]);
    }
    if let Some(check) = followed_check(scenario) {
        Attachment::FollowedCheck.write(trace, check.as_bytes());
    }
}

pub(super) fn restore(trace: &Trace, mut scenario: Scenario) -> Scenario {
    if Attachment::AddedFaults.read(trace).is_some() {
        scenario = with_added_faults(&scenario);
    }
    match Attachment::FollowedCheck.read(trace).and_then(|name| String::from_utf8(name).ok()) {
        // The name must be static, and the file may come from a release with other checks.
        Some(check) => following(&scenario, Some(check.leak())),
        None => scenario,
    }
}
