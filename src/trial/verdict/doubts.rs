//! Finds signs that a run tested less than its author intended.
//!
//! Unlike a failure, each of these signs can be deliberate. A doubt therefore never fails a run. If the test does not say what the
//! run must show, a doubt turns `PASSED` into `NO VERDICT`. Otherwise, it is only listed as not tested.

use super::{Allowance, RunEvidence, Verdict};
use crate::check::Account;
use crate::check::account::applications::Findings;
use crate::event::{FaultIndex, counted};
use crate::scenario::Scenario;

/// A clause that describes a doubt, and the kind of problem that a test can allow to dismiss it.
pub(super) type Doubt = (Allowance, String);

impl Verdict {
    /// Adds the doubts that are not allowed. `is_specific` is set if the test states what the run must show.
    pub(super) fn add_doubts(&mut self, doubts: Vec<Doubt>, allowed: &[Allowance], is_specific: bool) {
        for (_, doubt) in doubts.into_iter().filter(|(kind, _)| !allowed.contains(kind)) {
            if is_specific {
                self.not_tested.push(format!("a part of the workload, because {doubt}"));
            } else {
                self.doubts.push(doubt);
            }
        }
    }
}

/// Returns the doubts about a run of simulated clients.
pub(super) fn of_run(evidence: &RunEvidence<'_>) -> Vec<Doubt> {
    let RunEvidence { scenario, account, counts, .. } = *evidence;
    if scenario.chaos.is_some() {
        // Random faults are expected to leave work unfinished in some runs.
        let is_random = |fault: &&FaultIndex| **fault >= FaultIndex::FIRST_RANDOM;
        let activity = &account.activity;
        let is_late =
            counts.acked > 0 && activity.fired.iter().filter(is_random).all(|fault| activity.after_records.contains(fault));
        return is_late
            .then(|| (Allowance::Unused, "no random fault fired before the last record".to_owned()))
            .into_iter()
            .collect();
    }
    let mut doubts = Vec::new();
    if counts.acked > 0 && counts.acked < counts.sends.div_ceil(2) {
        doubts.push((Allowance::Idle, format!("only {} of {} were acknowledged", counts.acked, counted(counts.sends, "send"))));
    }
    for reader in account.readers.iter().filter(|reader| reader.unread + reader.unread_after_stop > 0) {
        let noun = if reader.is_group { "group" } else { "consumer" };
        let records = counted(reader.unread + reader.unread_after_stop, "record");
        doubts.push((Allowance::Unread, format!("{noun} {} left {records} unread", reader.name)));
    }
    let inputs: Vec<&String> = scenario.producers.iter().map(|producer| &producer.setup.topic).collect();
    let outputs = scenario.consumers.iter().filter_map(|consumer| Some(&consumer.setup.application.writes.as_ref()?.topic));
    for topic in
        inputs.iter().copied().chain(outputs).filter(|topic| counts.acked > 0 && !account.topics_with_records.contains(*topic))
    {
        doubts.push((Allowance::Idle, format!("no record was committed to {topic}")));
    }
    let is_read = |topic: &str| account.readers.iter().flat_map(|reader| &reader.lag).any(|lag| lag.topic == topic);
    // The parser verifies the names of topics, but it cannot verify a pattern.
    if scenario.consumers.iter().any(|consumer| consumer.setup.pattern.is_some()) {
        let unread = inputs.into_iter().filter(|topic| account.topics_with_records.contains(*topic) && !is_read(topic));
        doubts.extend(unread.map(|topic| (Allowance::Unread, format!("no consumer read {topic}"))));
    }
    doubts.dedup();
    doubts
}

/// Returns the doubts about the records of external applications.
pub(super) fn of_applications(scenario: Option<&Scenario>, findings: &Findings, account: &Account) -> Vec<Doubt> {
    let mut doubts = Vec::new();
    let declared = scenario.map(|scenario| scenario.topics.as_slice()).unwrap_or_default();
    if findings.written > 0
        && !declared.is_empty()
        && declared.iter().all(|topic| !account.topics_with_records.contains(&topic.name))
    {
        doubts.push((Allowance::Idle, "the application wrote to none of the scenario's topics".to_owned()));
    }
    if findings.never_stored > 0 {
        doubts.push((
            Allowance::Lost,
            format!("the application sent {} that no broker stored", counted(findings.never_stored, "record")),
        ));
    }
    if !account.activity.groups.is_empty() && account.activity.fetched_records == 0 && findings.written > 0 {
        doubts.push((Allowance::Idle, "the application used a consumer group but fetched no record".to_owned()));
    }
    doubts
}
