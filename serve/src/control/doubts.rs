//! Finds the tests that pass without testing the application, and the failures that the cluster
//! cannot be sure of.

use tribunal_core::check::Harm;
use tribunal_core::event::ApiKey;
use tribunal_core::ids::ProcessId;
use tribunal_core::live::Live;
use tribunal_core::trial::verdict::{Requirements, Verdict};

use super::ClusterControl;

impl ClusterControl {
    /// Adds a doubt for each outage that may have hit the test's own producer instead of the
    /// application.
    pub(super) fn add_outage_doubts(
        &self,
        verdict: &mut Verdict,
        live: &Live,
        requirements: &Requirements,
    ) {
        let is_unaimed = |fired: &&super::FiredOutage| {
            fired.error.is_none()
                && fired.spec.topic.is_none()
                && fired.hit.api == ApiKey::Produce
                && fired.hit.sender.instance.is_none()
        };
        if !self.monitor.shared.supervisor.borrow().instances.is_empty()
            || requirements.allows(Harm::Unused)
        {
            return;
        }
        for fired in self.fired_outages.iter().filter(is_unaimed) {
            let (outage, topic) =
                (fired.spec.outage, fired.hit.topic.as_deref().unwrap_or_default());
            let summary = self.observations().borrow().applications.summary();
            let empty = self
                .topics(live)
                .into_iter()
                .find(|topic| !summary.topics_with_records.contains(topic));
            let doubt = if requirements.input_topics().contains(&topic) {
                format!(
                    "the outage {outage} hit a write to the input topic {topic} and not the \
                     application; write the input with `produce`"
                )
            } else if let Some(empty) = empty
                .filter(|_| !requirements.is_specific() && summary.activity.fetched_records == 0)
            {
                format!(
                    "the outage {outage} hit a write to {topic}, which no client read, and \
                     {empty} stayed empty, so the application may not have run"
                )
            } else {
                continue;
            };
            verdict.add_doubt(Harm::Unused, doubt);
        }
    }

    /// Adds the doubts that replace the failures which a fixture accepts.
    pub(super) fn add_fixture_doubts(
        &self,
        verdict: &mut Verdict,
        live: &Live,
        requirements: &Requirements,
    ) {
        if requirements.allows(Harm::Unread) {
            return;
        }
        let (inputs, groups) = (requirements.input_topics(), self.groups());
        for group in groups.iter().filter_map(|id| self.group(live, id).ok()) {
            let has_read_input = group
                .offsets
                .iter()
                .any(|offset| offset.lag > 0 && inputs.contains(&offset.topic.as_str()));
            if has_read_input && group.offsets.iter().all(|offset| offset.committed.is_none()) {
                let doubt = format!(
                    "group {} never committed an offset, so it would process every record again \
                     after a restart",
                    group.id
                );
                verdict.add_open_doubt(Harm::Unread, doubt);
            }
        }
        let activity = self.observations().borrow().applications.summary().activity;
        if requirements.wait_limit().is_some()
            && activity.groups.is_empty()
            && activity.fired.is_empty()
        {
            verdict.add_open_doubt(
                Harm::Unread,
                "the time limit tested little, because no group read a record and no fault fired"
                    .to_owned(),
            );
        }
    }

    /// Turns the failures that say "nothing was tested" into a doubt if the test's own faults kept
    /// the application from doing anything. Such a test checks how the application reports an
    /// error.
    pub(super) fn excuse_provoked_errors(
        &self,
        verdict: &mut Verdict,
        live: &Live,
        requirements: &Requirements,
    ) {
        let observations = self.observations().borrow();
        let findings = observations.applications.findings(live.names());
        let is_down =
            live.servers().all(|(server, is_up)| !is_up || !matches!(server, ProcessId::Broker(_)));
        let required = super::verdict::failed_requirements(verdict);
        if findings.clients == 0 && is_down {
            let is_untested =
                |kind: &Harm| matches!(kind, Harm::NothingTested | Harm::FaultNotFired);
            let count = verdict.failures().len();
            verdict.dismiss(|failure| is_untested(&failure.harm) && !required.contains(failure));
            if verdict.failures().len() < count && !requirements.allows(Harm::Idle) {
                verdict.add_doubt(
                    Harm::Idle,
                    "every broker is down, so the cluster cannot see whether a client tried to \
                     connect"
                        .to_owned(),
                );
            }
        } else if findings.never_stored > 0
            && !observations.applications.summary().activity.affected_messages.is_empty()
        {
            // The verdict already has a doubt about the records that were not stored.
            verdict.dismiss(|failure| {
                failure.harm == Harm::NothingTested && !required.contains(failure)
            });
        }
    }
}
