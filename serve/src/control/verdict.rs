//! Evaluates what the clients of a served cluster have done so far.

use tribunal::ids::TopicPartition;
use tribunal::live::Live;
use tribunal::scenario::FaultAction;
use tribunal::time::Duration;
use tribunal::trial::verdict::{Allowance, FailureKind, Requirements, Verdict};

use super::{ClusterControl, session_timeout};

/// The time that a failover may take after the controller has detected the failure.
const ELECTION_TIMEOUT: Duration = Duration::from_secs(2);

impl ClusterControl {
    /// Runs the cluster until no leader has records that its followers lack and no transaction is completing, or until a failover
    /// would have completed.
    ///
    /// A record that was acknowledged with `acks=1` is lost only when another replica becomes the leader. A verdict before that
    /// election would report that nothing was lost.
    pub fn settle(&self, live: &mut Live) {
        // Requests that have already been sent are handled first.
        live.wait(Duration::from_millis(1));
        let is_settled = |_: &Live| self.unreplicated_partition().is_none() && !self.has_pending_markers();
        if !is_settled(live) {
            live.wait_until(session_timeout(live).plus(ELECTION_TIMEOUT), is_settled);
            // The new leader learns of its election.
            live.wait(Duration::from_millis(5));
        }
    }

    /// Returns a partition whose leader has records above the high watermark, even if that leader is down.
    fn unreplicated_partition(&self) -> Option<TopicPartition> {
        let observations = self.observations().borrow();
        let state = observations.applications.checks().state();
        let is_ahead = |partition: &TopicPartition| {
            let end = state.metadata(*partition).and_then(|metadata| state.log_end(metadata.leader?, *partition));
            end.is_some_and(|end| end > state.committed_end(*partition))
                && !tribunal::event::is_internal(&state.names().topic(partition.topic))
        };
        observations.applications.partitions().find(is_ahead)
    }

    /// Returns the verdict by the rules of `tribunal test`. Call [`ClusterControl::settle`] first.
    #[must_use]
    pub fn verdict(&self, live: &Live, requirements: &Requirements) -> Verdict {
        let (scenario, specs) = (self.scenario.as_ref(), live.fault_specs());
        // With two clusters, faults without a description are copies of the other cluster's faults on the link between them.
        let is_linked = scenario.is_some_and(|scenario| scenario.geography.line.is_some());
        let count = if is_linked { self.fault_texts.keys().last().map_or(0, |last| last + 1) } else { specs.len() };
        let injected = || specs.iter().enumerate().take(count).skip(scenario.map_or(0, |scenario| scenario.faults.len()));
        let text = |number: usize, default_text: &String| self.fault_texts.get(&number).unwrap_or(default_text).clone();
        let texts: Vec<String> = injected().map(|(number, spec)| text(number, &spec.text)).collect();
        let mut verdict = self.observations().borrow().verdict(live, (scenario, &texts), &self.address_name, requirements);
        // A test may restart a broker only to inspect it afterward, so a restart need not affect the application.
        for (number, spec) in injected().filter(|(_, spec)| matches!(spec.action, FaultAction::Restart { .. })) {
            let restart = text(number, &spec.text);
            verdict.failures.retain(|failure| failure.kind != FailureKind::FaultNotFired || failure.subject != restart);
        }
        for fault in self.reverted_faults.iter().filter_map(|number| self.fault_texts.get(number)) {
            verdict.add_unfired_fault(fault, "ended before the application connected", requirements);
        }
        for (outage, reason) in self.unfired_outages() {
            verdict.add_unfired_fault(&format!("outage {outage}"), &reason, requirements);
        }
        let unreplicated = self.unreplicated_partition().map(|partition| live.names().partition(partition));
        verdict
            .not_tested
            .extend(unreplicated.map(|name| format!("the durability of the last records in {name}, which are not replicated yet")));
        verdict
    }

    /// Like [`ClusterControl::verdict`], but accepts what ordinary tests do on purpose: they stop consuming before the last commit,
    /// they choose the partition of a key, and they may not use Kafka at all. A test with a fault must still use Kafka.
    #[must_use]
    pub fn fixture_verdict(&self, live: &Live, requirements: Requirements) -> Verdict {
        let may_be_idle = live.fault_specs().is_empty() || requirements.allows(Allowance::Idle);
        let mut verdict = self.verdict(live, &requirements.allow(Allowance::Unread).allow(Allowance::Scattered));
        if may_be_idle {
            // A requirement that had no records to compare is still a failure.
            let required: Vec<_> = verdict.requirements.iter().filter_map(|requirement| requirement.failure.as_ref()).collect();
            let idle = verdict.failures.extract_if(.., |it| it.kind == FailureKind::NothingTested && !required.contains(&&*it));
            verdict.allowed.extend(idle);
        }
        verdict
    }
}
