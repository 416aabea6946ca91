//! The runs without faults that precede a test: the user's producer and the baseline.

use std::sync::Arc;

use tribunal_core::check::Harm;
use tribunal_core::scenario::Scenario;
use tribunal_core::time::Duration;
use tribunal_core::trial::verdict::VerdictStatus;

use super::{Purpose, Run, RunError, RunResult, SupervisedTest, TopicInput};
use crate::SetupError;
use crate::control::{InputRecord, TopicOptions, TopicRecord};
use crate::runner::baseline::{Baseline, RunRecords};
use crate::runner::{Interrupt, TestPlan};

/// The seed of the first baseline run. A seed determines generated IDs, so the others use the next
/// seeds.
const BASELINE_SEED: u64 = 1_000_000;
const PRODUCER_TIME_MAX: Duration = Duration::from_secs(3_600);

impl SupervisedTest {
    /// Runs the user's producer on a cluster without faults, and adds its records to the input.
    pub fn add_input_from(
        &mut self,
        command: Vec<String>,
        scenario: Option<&Scenario>,
        interrupt: &Interrupt,
    ) -> Result<(), RunError> {
        let plan = TestPlan {
            command,
            timeout: self.plan.timeout,
            user: self.plan.user.clone(),
            allow: vec![Harm::Scattered],
            ..TestPlan::default()
        };
        let producer = Self {
            plan,
            instances: 1,
            duration: Some(PRODUCER_TIME_MAX),
            topics: self.topics.clone(),
            config: self.config.clone(),
            port: self.port,
            is_simulated: self.is_simulated,
            destinations: self.destinations.clone(),
            purpose: Purpose::Input,
            ..Self::default()
        };
        let run = producer.run(&Run { scenario, ..Run::default() }, interrupt)?;
        let problem = match run.result.verdict.failures().first() {
            Some(failure) if failure.harm == Harm::ApplicationFailed => {
                Some(format!("{} ({} is that command)", failure.detail, failure.about))
            }
            Some(failure) => Some(failure.detail.clone()),
            None if run.length >= PRODUCER_TIME_MAX => {
                Some("it did not exit within an hour".to_owned())
            }
            None => run.records.outputs.is_empty().then(|| "it wrote no record".to_owned()),
        };
        if let Some(problem) = problem {
            return Err(SetupError::new(format!("--input-command failed: {problem}")).into());
        }
        for (topic, records) in run.records.outputs {
            // A topic that was created automatically has one partition, which would test little.
            let partitions = run.records.partitions.get(&topic).map(Vec::len).filter(|it| *it > 1);
            let mut declared = self
                .topics
                .iter()
                .map(|it| &it.name)
                .chain(scenario.iter().flat_map(|it| &it.topics).map(|it| &it.name));
            if partitions.is_some() && declared.all(|name| *name != topic) {
                let partitions = partitions.and_then(|count| u32::try_from(count).ok());
                self.topics.push(TopicOptions { partitions, ..TopicOptions::new(&topic) });
            }
            let input = |TopicRecord { key, value, headers, partition, .. }| InputRecord {
                key,
                value,
                headers,
                partition: partitions.map(|_| partition),
            };
            self.inputs
                .push(TopicInput { topic, records: records.into_iter().map(input).collect() });
        }
        Ok(())
    }

    /// Runs the application without faults, and makes its output the expectation of every later
    /// run. If the baseline fails or has nothing to compare, returns that run instead.
    ///
    /// Without [`SupervisedTest::baseline_options`], later runs fail only if output is missing.
    pub fn take_baseline(
        &mut self,
        run: &Run<'_>,
        interrupt: &Interrupt,
    ) -> Result<Option<RunResult>, RunError> {
        // The baseline has its own pace, to which the time limit does not apply.
        let plan = || TestPlan { within: None, ..self.plan.clone() };
        let variant = |purpose| Self { purpose, plan: plan(), ..self.clone() };
        let seeded = |number| Run { seed: BASELINE_SEED + number, ..*run };
        let has_failed = |run: &RunResult| run.result.verdict.status() == VerdictStatus::Failed;
        let first = variant(Purpose::SlowBaseline).run(&seeded(0), interrupt)?;
        if has_failed(&first) || (first.records.outputs.is_empty() && self.verification.is_empty())
        {
            return Ok(Some(first));
        }
        let second = variant(Purpose::FastBaseline).run(&seeded(1), interrupt)?;
        if has_failed(&second) {
            return Ok(Some(second));
        }
        // A topic is an aggregate if its final values depend on the beginning of the input.
        let mut shortened = variant(Purpose::SlowBaseline);
        shortened.verification.clear();
        shortened
            .inputs
            .iter_mut()
            .for_each(|it| drop(it.records.drain(..(it.records.len() + 1) / 3)));
        let shortened = if self.inputs.is_empty() || first.records.outputs.is_empty() {
            RunRecords::default()
        } else {
            shortened.run(&Run { trace: None, diagnoses: false, ..seeded(2) }, interrupt)?.records
        };
        let runs = [&first.records, &second.records, &shortened];
        self.baseline = Some(Arc::new(Baseline::new(
            runs,
            self.baseline_options.clone(),
            self.is_simulated && run.scenario.is_none(),
        )));
        Ok(None)
    }

    /// Returns whether the test writes input but has no means to notice that output is missing.
    #[must_use]
    pub fn lacks_expectation(&self) -> bool {
        let accepts_gaps = [Harm::Lost, Harm::Skipped, Harm::Unread, Harm::Idle];
        !self.inputs.is_empty()
            && !self.plan.requirements(&self.expected_values, Vec::new()).is_specific()
            && self.verification.is_empty()
            && !accepts_gaps.iter().any(|kind| self.plan.allow.contains(kind))
    }

    /// Returns a phrase for each part of the output that the test checks.
    #[must_use]
    pub fn comparisons(&self) -> Vec<String> {
        let each = self.plan.each.iter().map(|each| {
            format!(
                "the keys in {} with those in {}, and values only if there is no key",
                each.to, each.from
            )
        });
        let verify =
            (!self.verification.is_empty()).then(|| "the state that --verify examines".to_owned());
        self.baseline.iter().flat_map(|it| it.descriptions()).chain(each).chain(verify).collect()
    }
}
