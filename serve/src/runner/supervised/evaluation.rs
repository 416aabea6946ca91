//! Turns a finished run into its verdict and report.

use serde_json::json;
use tribunal_core::event::counted;
use tribunal_core::scenario::Scenario;
use tribunal_core::time::Duration;
use tribunal_core::trial::verdict::{Finding, VerdictStatus};

use super::{ActiveRun, Ending, Run, RunError, RunResult, rules};
use crate::SetupError;
use crate::control::OutageReport;
use crate::control::api::verdict::watch_command;
use crate::instances::InstanceDescription;
use crate::runner::baseline::RunRecords;
use crate::runner::{ApplicationExit, ClusterVerdict, RunFacts, Supervision};
use tribunal_core::check::Harm;
use tribunal_core::trace::file::TraceFile;

impl ActiveRun<'_> {
    /// Returns the report's rows about the instances, the input and the outages.
    fn rows(
        &self,
        (ending, length): (Ending, Duration),
        outages: &[OutageReport],
    ) -> Vec<(&'static str, String)> {
        let (test, supervisor) = (self.test, self.control.monitor.shared.supervisor.borrow());
        let clock = if test.is_simulated { " of simulated time" } else { "" };
        let end = match ending {
            Ending::Exited => " and exited".to_owned(),
            Ending::Finished => ", until the work was done".to_owned(),
            Ending::Idle(time) => format!(" and made no progress in the last {time}"),
            Ending::Duration => ", as --duration requires".to_owned(),
            Ending::StillBusy => " and kept working; use --duration to stop it earlier".to_owned(),
            Ending::Interrupted => ", until the test was interrupted".to_owned(),
            Ending::TimedOut => " and exceeded --timeout".to_owned(),
        };
        let count = counted(
            supervisor.instances.iter().filter(|instance| instance.describe().starts > 0).count(),
            "instance",
        );
        let mut rows = vec![("command", format!("{count} ran for {length}{clock}{end}"))];
        for (input, feed) in test.inputs.iter().zip(&self.feeds) {
            rows.push((
                "input",
                format!(
                    "Tribunal wrote {} to {}",
                    counted(input.records.len() - feed.len(), "record"),
                    input.topic
                ),
            ));
        }
        rows.extend(outages.iter().map(|outage| ("outage", outage.text.clone())));
        if let Some(first) = supervisor.problems.failures.iter().find(|failure| failure.is_accepted)
        {
            let exits = counted(supervisor.problems.failures.len(), "exit");
            let output = first
                .output
                .last()
                .map(|line| format!(", after printing: {line}"))
                .unwrap_or_default();
            let text = format!(
                "{exits} with an error; first, {} {} at {}{output}",
                first.instance, first.exit, first.at
            );
            rows.push(("restarts", text));
        }
        // The report has its own rows for clients that security rules have rejected.
        if self.control.observations().borrow().refusals.counts().is_empty() {
            let rejections = self.cluster.wake_handle.take_problems().into_iter().take(3);
            rows.extend(rejections.map(|problem| ("rejected", problem.detail)));
        }
        for (process, since) in self.hanging_clients(ending) {
            let text = format!(
                "{} sent AddOffsetsToTxn at {since} but never finished the call. After brokers \
                 have been down, librdkafka can hang in send_offsets_to_transaction (its issue \
                 5511), so end the process if that call outlasts its timeout",
                self.live.name_of(process)
            );
            rows.push(("stuck", text));
        }
        for destination in supervisor.lockstep.iter().flat_map(|lockstep| &lockstep.refused) {
            let option = tribunal_core::escape::quoted(destination);
            rows.push((
                "refused",
                format!(
                    "a connection to {destination}; to permit it, pass --allow-connection {option}"
                ),
            ));
        }
        rows
    }

    pub(super) fn evaluate(
        mut self,
        run: &Run<'_>,
        scenario: &Scenario,
        (ending, length): (Ending, Duration),
        elapsed: std::time::Duration,
    ) -> Result<RunResult, RunError> {
        let outages = self.control.outage_reports();
        let mut rows = self.rows((ending, length), &outages);
        let mut records = RunRecords::read(&self.control, &mut self.live, &self.test.inputs);
        if run.diagnoses && self.test.baseline.is_some() {
            records.add_sends(&mut self.live);
        }
        rows.extend(
            self.test
                .comparisons()
                .into_iter()
                .filter(|_| run.is_whole_test)
                .map(|it| ("compared", it)),
        );
        let lockstep = self.control.monitor.shared.supervisor.borrow_mut().lockstep.take();
        let real_influences: Vec<String> =
            lockstep.iter().flat_map(|lockstep| lockstep.real_influences.iter().cloned()).collect();
        rows.extend(
            real_influences
                .iter()
                .map(|influence| ("real time", format!("{influence}, so the run may not repeat"))),
        );
        if lockstep.as_ref().is_some_and(|lockstep| lockstep.has_random_addresses) {
            rows.push((
                "real time",
                "the system forbids disabling address space randomization, so the run may not \
                 repeat"
                    .to_owned(),
            ));
        }
        let (end, abandoned) = match ending {
            Ending::TimedOut => (ApplicationExit::TimedOut, Some("the run exceeded --timeout")),
            Ending::Interrupted => (ApplicationExit::Interrupted, Some("the test was interrupted")),
            _ => (ApplicationExit::Exited(Some(0)), None),
        };
        let failure = if let Some(summary) = abandoned {
            Some(Finding::new("command", Harm::ApplicationFailed, summary))
        } else if let Some(failure) = self.process_failure() {
            Some(failure)
        } else {
            let problem = self.control.monitor.shared.supervisor.borrow().verify();
            if problem.is_some()
                && run.diagnoses
                && let Ok((_, trace)) = self.live.recording()
            {
                rows.push(("input", super::redelivery::describe(&trace.events)));
            }
            rows.extend(
                problem
                    .iter()
                    .filter_map(|_| Some(("suspect", rules::suspect(&outages)?.to_owned()))),
            );
            problem.map(|problem| {
                Finding::new(
                    "verify",
                    Harm::ApplicationFailed,
                    format!("the --verify command {problem}"),
                )
            })
        };
        let (requirements, hints) = self.requirements(&records);
        let is_fault_free = self.fault_texts(&outages).is_empty();
        let supervision = Supervision {
            rows,
            option: hints.option.clone(),
            is_brief: self.test.baseline_options.is_some(),
            amendments: self.amendments(&records, ending, &hints),
            mismatch: is_fault_free.then(|| self.mismatch(&records)),
        };
        let facts = RunFacts {
            seed: run.seed,
            end,
            elapsed,
            failure,
            has_missed_outages: run.is_whole_test
                && !outages.is_empty()
                && outages.iter().all(|outage| outage.hit.is_none()),
            supervision: Some(supervision),
            diagnoses: run.diagnoses && ending != Ending::Interrupted,
            trigger: (lockstep.is_some() && real_influences.is_empty())
                .then(|| self.fault_texts(&outages)),
        };

        let mut result = self.test.plan.evaluate(
            &mut self.cluster,
            (&mut self.live, &self.control),
            (Some(scenario), &requirements),
            facts,
        );
        self.live.set_verdict(Some(result.verdict.to_stored()));
        let is_failed = result.verdict.status() == VerdictStatus::Failed;
        let watch = run
            .trace
            .filter(|_| run.keeps_trace || is_failed)
            .map(|file| self.save_trace(file, &result))
            .transpose()?;
        self.live.finish_recording().transpose().map_err(SetupError::new)?;
        let (instances, digest) = (self.instances(), lockstep.map(|lockstep| lockstep.digest));
        if let Some(keys) = result.json.as_object_mut() {
            keys.insert("compared".to_owned(), json!(self.test.comparisons()));
            keys.insert("outages".to_owned(), json!(outages));
            keys.insert("instances".to_owned(), json!(instances));
            keys.insert("digest".to_owned(), json!(digest.map(|digest| format!("{digest:016x}"))));
            keys.insert("length_us".to_owned(), json!(length.0));
            keys.insert("real_influences".to_owned(), json!(real_influences));
        }
        let name = |process| self.live.name_of(process);
        let random_faults = self
            .live
            .world()
            .random_faults()
            .iter()
            .filter_map(|fault| fault.to_entry(&name))
            .collect();
        Ok(RunResult {
            result,
            outages,
            instances,
            digest,
            real_influences,
            length,
            random_faults,
            watch,
            records,
        })
    }

    /// Describes the instances. One that has failed was started again, but its output before the
    /// first failure is what matters.
    fn instances(&self) -> Vec<InstanceDescription> {
        let mut instances = self.control.instances(None);
        let failures = &self.control.monitor.shared.supervisor.borrow().problems.failures;
        for failure in failures.iter().rev().filter(|it| !it.is_accepted).chain(&self.crash_loop())
        {
            instances
                .iter_mut()
                .filter(|it| it.name == failure.instance)
                .for_each(|it| it.output.clone_from(&failure.output));
        }
        instances
    }

    /// Returns the advice for output that does not match `--each` even without faults.
    fn mismatch(&self, records: &RunRecords) -> String {
        let topics = Vec::from_iter(records.outputs.keys().map(String::as_str));
        match self.test.plan.each.iter().find(|each| !topics.contains(&each.to.as_str())) {
            Some(each) if !topics.is_empty() => format!(
                "The application wrote to {}, not to {}. Check the topic in --each.",
                topics.join(", "),
                each.to
            ),
            _ => "If the application filters, changes keys or writes to other topics on purpose, \
                  replace --each with --baseline."
                .to_owned(),
        }
    }

    /// Describes every outage and fault of the run.
    fn fault_texts(&self, outages: &[OutageReport]) -> Vec<String> {
        let hits = outages
            .iter()
            .filter(|outage| outage.hit.is_some())
            .map(|outage| format!("The outage {}.", outage.text));
        let scripted = self
            .live
            .fault_specs()
            .into_iter()
            .enumerate()
            .filter(|(number, _)| !self.control.is_outage(*number));
        let faults = scripted.map(|(_, fault)| fault).chain(self.live.world().random_faults());
        hits.chain(faults.map(|fault| fault.description.sentence())).collect()
    }

    fn save_trace(
        &mut self,
        file: TraceFile<'_>,
        result: &ClusterVerdict,
    ) -> Result<String, SetupError> {
        self.live.save_trace_as(file).transpose().map_err(SetupError::new)?;
        Ok(watch_command(&file.path.to_string_lossy(), &result.verdict))
    }
}
