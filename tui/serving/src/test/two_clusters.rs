//! Tests an application that uses two clusters. Each cluster is checked like a single cluster,
//! using the options that refer to it.

use std::sync::Arc;

use tribunal_console::problem::Problem;
use tribunal_core::VerdictStatus;
use tribunal_core::scenario::Scenario;
use tribunal_serve::WakeHandle;
use tribunal_serve::runner::{
    ApplicationExit, ExpectedPairs, ExpectedValues, InputElsewhere, Interrupt, LastValues,
    combine_verdicts, head_start, topic_of,
};

use super::{ClusterUnderTest, Repetition, Test};
use crate::pair::thread::{ClusterState, ClusterThread, LinkEnd, park, start_both};
use crate::pair::{self, ClusterAddress, file_for_cluster};
use crate::served::print_rejections;
use crate::served::session::ServedSession;
use crate::served::two_clusters::TwoClusters;

impl ClusterState for ClusterUnderTest {
    fn session(&mut self) -> &mut ServedSession {
        &mut self.session
    }
}

/// A test with two clusters.
pub(super) struct TwoClusterTest {
    options: Test,
    pair: [Scenario; 2],
    parts: [Arc<ClusterTest>; 2],
    /// The `--each` expectations that span both clusters, each with the index of its source
    /// cluster.
    cross_cluster: Vec<(usize, ExpectedPairs)>,
}

/// The options and scenario for one of the two clusters in a test.
struct ClusterTest {
    test: Test,
    scenario: Scenario,
    address: ClusterAddress,
    expected_values: Vec<ExpectedValues>,
}

impl TwoClusterTest {
    /// Prepares the test. Returns an error if a scenario is invalid or if an option does not
    /// identify a cluster.
    pub(super) fn new(options: &Test, first: &str, second: &str) -> Result<Self, Problem> {
        let pair = pair::read(first, second)?;
        let [west, east] = pair::addresses(&pair, &options.port, &options.advertise)?;
        let base = Test {
            count: Vec::new(),
            each: Vec::new(),
            expect: Vec::new(),
            answer: Vec::new(),
            ..options.clone()
        };
        let mut tests = pair.each_ref().map(|scenario| {
            let cluster_file = |file: &Option<std::path::PathBuf>| {
                file.as_deref().map(|file| file_for_cluster(file, &scenario.name))
            };
            Test {
                record: cluster_file(&options.record),
                session: cluster_file(&options.session),
                ..base.clone()
            }
        });
        let cross_cluster = distribute_options(options, &pair, &mut tests)?;
        options.check_paths(&tests)?;
        let part = |test: Test,
                    scenario: &Scenario,
                    address|
         -> Result<Arc<ClusterTest>, Problem> {
            let expected_values =
                test.expect.iter().map(LastValues::open).collect::<Result<_, _>>()?;
            Ok(Arc::new(ClusterTest { test, scenario: scenario.clone(), address, expected_values }))
        };
        let ([west_test, east_test], [west_scenario, east_scenario]) = (tests, &pair);
        let parts = [part(west_test, west_scenario, west)?, part(east_test, east_scenario, east)?];
        Ok(Self { options: options.clone(), pair, parts, cross_cluster })
    }

    /// Runs the application once.
    pub(super) fn run(
        &self,
        repetition: Repetition,
        interrupt: &Interrupt,
    ) -> Result<VerdictStatus, Problem> {
        // Both clusters use the same start time, so that a fault at 2s fires simultaneously in
        // both.
        let (now, warmup) = (tribunal_serve::now(), head_start(self.pair.iter(), repetition.seed));
        let starts = self.parts.clone().map(|part| {
            move |end: LinkEnd| {
                part.test.begin(
                    Some(&part.scenario),
                    &part.address,
                    (repetition, now, warmup),
                    Some(end),
                )
            }
        });
        let mut two = TwoClusters::new(start_both(&self.pair, starts)?);
        let (end, elapsed) = self.run_command(&mut two, interrupt)?;
        let clusters = two.clusters;
        for cluster in &clusters {
            cluster.call(ClusterUnderTest::end_of_command)?;
        }
        for cluster in &clusters {
            let end = end.clone();
            cluster.call(move |tested| tested.settle(&end))?;
        }
        let mut verdicts = Vec::new();
        for (index, (cluster, part)) in clusters.iter().zip(self.parts.clone()).enumerate() {
            let (cross_cluster, end) = (self.inputs_for(&clusters, index)?, end.clone());
            verdicts.push(cluster.call(move |tested| {
                part.test.evaluate(
                    tested,
                    (Some(&part.scenario), &part.expected_values),
                    cross_cluster,
                    (repetition.seed, end, elapsed),
                )
            })?);
        }
        let is_link_used = clusters.iter().any(ClusterThread::was_link_used);
        let combined = combine_verdicts(
            &self.pair,
            &verdicts,
            is_link_used,
            &self.options.allow,
            repetition.seed,
        );
        self.options.print(&combined)?;
        for (cluster, part) in clusters.iter().zip(self.parts.clone()) {
            let verdict = combined.verdict.clone();
            cluster.call(move |tested| {
                part.test.save_outputs(tested.session.live(), repetition, &verdict)
            })??;
        }
        Ok(combined.verdict.status())
    }

    fn run_command(
        &self,
        two: &mut TwoClusters<ClusterUnderTest>,
        interrupt: &Interrupt,
    ) -> Result<(ApplicationExit, std::time::Duration), Problem> {
        let [first, _] = &two.clusters;
        let (mut default_variables, mut is_secured) =
            (first.call(|tested| tested.cluster.variables_as("kafka"))?, false);
        for cluster in &two.clusters {
            is_secured |= cluster.call(|tested| tested.cluster.is_secured())?;
            let name = cluster.name.clone();
            default_variables
                .extend(cluster.call(move |tested| tested.cluster.variables_as(&name))?);
        }
        let (mut application, control) = self.options.start_command(
            (&first.opened.bootstrap, is_secured),
            default_variables,
            &WakeHandle::for_current_thread(),
            interrupt,
        )?;
        loop {
            park();
            control.execute_pending(two);
            let clusters = &two.clusters;
            clusters.iter().for_each(|cluster| print_rejections(&cluster.opened.caller));
            if let Some(end) = application.process.end() {
                return Ok(end);
            }
            if let Some(cluster) = clusters.iter().find(|cluster| cluster.is_stopped()) {
                return Err(Problem::new(format!(
                    "the simulated cluster {} has stopped",
                    cluster.name
                )));
            }
        }
    }

    /// Returns the input records of each `--each` whose output topic is in the cluster `index` and
    /// whose input topic is in the other cluster.
    fn inputs_for(
        &self,
        [west, east]: &[ClusterThread<ClusterUnderTest>; 2],
        index: usize,
    ) -> Result<Vec<InputElsewhere>, Problem> {
        let from = if index == 0 { east } else { west };
        let input = |each: &ExpectedPairs| {
            let topic = topic_of(&each.from).to_owned();
            let records = from.call(move |tested| {
                let (live, control) = tested.parts();
                control.observations().borrow().applications.records(live.names(), &topic)
            });
            Ok((records?, each.clone()))
        };
        self.cross_cluster
            .iter()
            .filter(|(source, _)| *source != index)
            .map(|(_, each)| input(each))
            .collect()
    }
}

/// Assigns each option to the cluster that it refers to. Returns the `--each` expectations that
/// span both clusters.
fn distribute_options(
    options: &Test,
    pair: &[Scenario; 2],
    tests: &mut [Test; 2],
) -> Result<Vec<(usize, ExpectedPairs)>, Problem> {
    let split = |option: &str, text: &str| -> Result<(usize, String), Problem> {
        let found = text.split_once('/').and_then(|(name, rest)| {
            Some((pair.iter().position(|scenario| scenario.name == name)?, rest.to_owned()))
        });
        found.ok_or_else(|| {
            let ([west, east], unqualified) =
                (pair, text.split_once('/').map_or(text, |(_, unqualified)| unqualified));
            let help = format!("use {}/{unqualified} or {}/{unqualified}", west.name, east.name);
            Problem::with_help(format!("{option}: `{text}` does not identify a cluster"), help)
        })
    };
    let [west, east] = tests;
    let mut assign = |index: usize, option: &mut dyn FnMut(&mut Test)| {
        option(if index == 0 { &mut *west } else { &mut *east });
    };
    for mut count in options.count.clone() {
        let index;
        (index, count.topic) = split("--count", &count.topic)?;
        assign(index, &mut |test| test.count.push(count.clone()));
    }
    for mut values in options.expect.clone() {
        let index;
        (index, values.topic) = split("--expect", &values.topic)?;
        assign(index, &mut |test| test.expect.push(values.clone()));
    }
    for response_fault in &options.answer {
        let (index, response_fault) = split("--response-fault", response_fault)?;
        assign(index, &mut |test| test.answer.push(response_fault.clone()));
    }
    let mut cross_cluster = Vec::new();
    for each in &options.each {
        let ((source, from), (target, to)) =
            (split("--each", &each.from)?, split("--each", &each.to)?);
        if source == target {
            assign(source, &mut |test| test.each.push(ExpectedPairs::new(&from, &to)));
        } else {
            cross_cluster.push((source, each.clone()));
        }
    }
    Ok(cross_cluster)
}
