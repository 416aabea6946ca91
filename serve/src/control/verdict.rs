//! Evaluates what the clients of a served cluster have done so far.

use tribunal_core::check::Harm;
use tribunal_core::ids::TopicPartition;
use tribunal_core::live::Live;
use tribunal_core::scenario::internal::Effect;
use tribunal_core::time::Duration;
use tribunal_core::trial::verdict::{Finding, Requirements, Standing, Verdict};

use super::{ClusterControl, session_timeout};
use crate::instances::{Fatal, Problems};
use tribunal_core::scenario::internal::Fault;
use tribunal_core::trace::privacy::Values;

/// The time that a failover may take after the controller has detected the failure.
const ELECTION_TIMEOUT: Duration = Duration::from_secs(2);

impl ClusterControl {
    /// Chooses whether verdicts and unrequested traces show the values of records.
    #[doc(hidden)]
    pub fn set_values(&self, values: Values) {
        self.observations().borrow_mut().applications.values = values;
    }

    /// Runs the cluster until no leader has records that its followers lack and no transaction is
    /// completing, or until a failover would have completed.
    ///
    /// A record that was acknowledged with `acks=1` is lost only when another replica becomes the
    /// leader. A verdict before that election would report that nothing was lost.
    pub fn settle(&self, live: &mut Live) {
        // Requests that have already been sent are handled first.
        live.wait(Duration::from_millis(1));
        let is_settled =
            |_: &Live| self.unreplicated_partition().is_none() && !self.has_pending_markers();
        if !is_settled(live) {
            live.wait_until(session_timeout(live).plus(ELECTION_TIMEOUT), is_settled);
            // The new leader learns of its election.
            live.wait(Duration::from_millis(5));
        }
    }

    /// Returns a partition whose leader has records above the high watermark, even if that leader
    /// is down.
    fn unreplicated_partition(&self) -> Option<TopicPartition> {
        let observations = self.observations().borrow();
        let state = observations.applications.checks().state();
        let is_ahead = |partition: &TopicPartition| {
            let end = state
                .metadata(*partition)
                .and_then(|metadata| state.log_end(metadata.leader?, *partition));
            end.is_some_and(|end| end > state.committed_end(*partition))
                && !tribunal_core::event::is_internal(&state.names().topic(partition.topic))
        };
        observations.applications.partitions().find(is_ahead)
    }

    /// Returns the verdict by the rules of `tribunal test`. Call [`ClusterControl::settle`] first.
    #[must_use]
    pub fn verdict(&self, live: &Live, requirements: &Requirements) -> Verdict {
        let (scenario, specs) = (self.scenario.as_ref(), live.fault_specs());
        // With two clusters, faults without a description are copies of the other cluster's faults
        // on the link between them.
        let is_linked = scenario.is_some_and(|scenario| scenario.geography.line.is_some());
        let count = if is_linked {
            self.fault_texts.keys().last().map_or(0, |last| last + 1)
        } else {
            specs.len()
        };
        let injected = || {
            specs
                .iter()
                .enumerate()
                .take(count)
                .skip(scenario.map_or(0, |scenario| scenario.faults.len()))
        };
        let text = |number: usize, fault: &Fault| {
            self.fault_texts.get(&number).cloned().unwrap_or_else(|| fault.description.to_string())
        };
        let texts: Vec<String> = injected().map(|(number, spec)| text(number, spec)).collect();
        let mut verdict = self.observations().borrow().verdict(
            live,
            (scenario, &texts),
            &self.address_name,
            requirements,
        );
        // A test may restart a broker only to inspect it afterward, so a restart need not affect
        // the application.
        for (number, spec) in injected().filter(|(_, spec)| spec.action.effect == Effect::Restart) {
            let restart = text(number, spec);
            verdict
                .dismiss(|failure| failure.harm == Harm::FaultNotFired && failure.about == restart);
        }
        for fault in self.reverted_faults.iter().filter_map(|number| self.fault_texts.get(number)) {
            verdict.add_unfired_fault(fault, "ended before the application connected");
        }
        self.add_outages(&mut verdict);
        self.add_outage_doubts(&mut verdict, live, requirements);
        self.add_instance_problems(&mut verdict);
        let unreplicated =
            self.unreplicated_partition().map(|partition| live.names().partition(partition));
        verdict.not_tested.extend(unreplicated.map(|name| {
            format!("the durability of the last records in {name}, which are not replicated yet")
        }));
        verdict
    }

    /// Like [`ClusterControl::verdict`], but accepts what ordinary tests do on purpose: they stop
    /// consuming before the last commit, they choose the partition of a key, and they may not use
    /// Kafka at all. A test with a fault must still use Kafka.
    #[must_use]
    #[allow(clippy::needless_pass_by_value, reason = "the signature is stable")]
    pub fn fixture_verdict(&self, live: &Live, requirements: Requirements) -> Verdict {
        let has_instances = self.monitor.shared.outages.borrow().ignores_other_clients;
        let may_be_idle =
            (live.fault_specs().is_empty() && !has_instances) || requirements.allows(Harm::Idle);
        let mut verdict =
            self.verdict(live, &requirements.clone().allow(Harm::Unread).allow(Harm::Scattered));
        self.add_fixture_doubts(&mut verdict, live, &requirements);
        if may_be_idle {
            // A requirement that had no records to compare is still a failure.
            let required = failed_requirements(&verdict);
            for failure in verdict.problems_mut() {
                if failure.harm == Harm::NothingTested && !required.contains(failure) {
                    failure.standing = Standing::Allowed;
                }
            }
        }
        self.excuse_provoked_errors(&mut verdict, live, &requirements);
        verdict
    }

    /// Adds a failure for each outage that hit no client, unless the outage is optional.
    fn add_outages(&self, verdict: &mut Verdict) {
        for report in self.outage_reports() {
            let subject = format!("outage {}", report.name);
            if report.is_optional {
                // Another outage may have discarded the request that this one was meant to affect.
                verdict.dismiss(|failure| {
                    failure.allowance() == Some(Harm::Unused) && failure.about == subject
                });
            } else if report.hit.is_none() {
                verdict.add_unfired_fault(
                    &subject,
                    report.text.trim_start_matches(&report.name).trim_start(),
                );
            }
        }
    }

    fn add_instance_problems(&self, verdict: &mut Verdict) {
        let problems = &self.monitor.shared.supervisor.borrow().problems;
        verdict.warnings.extend(problems.warnings.iter().cloned());
        let mut seen = std::collections::BTreeSet::new();
        let first: Vec<_> = problems
            .failures
            .iter()
            .filter(|failure| !failure.is_accepted && seen.insert(&failure.instance))
            .collect();
        for failure in first.into_iter().rev() {
            let summary = format!("{} {}", failure.instance, failure.exit);

            let reason =
                Finding::new("command", Harm::ApplicationFailed, &summary).about(&failure.instance);
            verdict.fail_first(
                reason
                    .with_detail(failure.with_last_line(&format!("{summary} at {}", failure.at)))
                    .at(Some(failure.step)),
            );
        }
        if let Some(Fatal::Setup(reason) | Fatal::Unsupported(reason)) = &problems.fatal {
            verdict.fail_first(Finding::new("command", Harm::Incomplete, reason));
        }
    }

    /// Removes what an earlier call has seen from a verdict, and forgets the outages so far.
    pub(super) fn keep_new(&mut self, verdict: &mut Verdict) {
        let unfired = self.outage_reports().into_iter().filter(|report| report.hit.is_none());
        let unfired: Vec<String> =
            unfired.map(|report| format!("outage {}", report.name)).collect();
        let (texts, lost) = &mut self.reported;
        // Each test states its own requirements and outages, so their failures are new even if an
        // earlier test had the same ones.
        let required = failed_requirements(verdict);
        verdict.forget(|finding| {
            let is_own = required.contains(finding) || unfired.contains(&finding.about);
            !(texts.insert(finding.detail.clone()) || is_own || finding.standing.is_accepted())
        });
        verdict.lost_records =
            verdict.lost_records.saturating_sub(std::mem::replace(lost, verdict.lost_records));
        self.fired_outages.clear();
        self.monitor.shared.supervisor.borrow_mut().problems = Problems::default();
        let mut outages = self.monitor.shared.outages.borrow_mut();
        outages.list.clear();
        outages.input_topics.clear();
        outages.ignores_other_clients &=
            self.monitor.shared.supervisor.borrow().has_active_instance();
    }
}

/// Returns the failures of the requirements that a test has stated.
pub(super) fn failed_requirements(verdict: &Verdict) -> Vec<Finding> {
    verdict.requirements.iter().filter_map(|requirement| requirement.failure.clone()).collect()
}
