//! Tests an application that uses two clusters. Each cluster is checked like a single cluster, using the options that refer to it.

use std::sync::Arc;

use tribunal::scenario::Scenario;
use tribunal_console::problem::Problem;
use tribunal_serve::Caller;
use tribunal_serve::runner::{
    ApplicationExit, ExpectedPairs, ExpectedValues, InputElsewhere, Interrupt, LastValues, combine_verdicts, head_start, topic_of,
};

use super::{Round, Test, UnderTest};
use crate::pair::thread::{ClusterThread, Hosted, LineEnd, rest, start_both};
use crate::pair::{self, ClusterAddress, file_of};
use crate::served::print_refusals;
use crate::served::session::ServedSession;
use crate::served::two::TwoClusters;

impl Hosted for UnderTest {
    fn session(&mut self) -> &mut ServedSession {
        &mut self.session
    }
}

/// A test with two clusters.
pub(super) struct TwoTests {
    whole: Test,
    pair: [Scenario; 2],
    parts: [Arc<ClusterTest>; 2],
    /// The `--each` expectations that span both clusters, each with the index of its source cluster.
    across: Vec<(usize, ExpectedPairs)>,
}

/// The options and scenario for one of the two clusters in a test.
struct ClusterTest {
    test: Test,
    scenario: Scenario,
    address: ClusterAddress,
    wanted: Vec<ExpectedValues>,
}

impl TwoTests {
    /// Prepares the test. Returns an error if a scenario is invalid or if an option does not identify a cluster.
    pub(super) fn of(whole: &Test, first: &str, second: &str) -> Result<Self, Problem> {
        let pair = pair::read(first, second)?;
        let [west, east] = pair::addresses(&pair, &whole.port, &whole.advertise)?;
        let nothing = Test { count: Vec::new(), each: Vec::new(), expect: Vec::new(), answer: Vec::new(), ..whole.clone() };
        let mut tests = pair.each_ref().map(|scenario| {
            let own = |file: &Option<std::path::PathBuf>| file.as_deref().map(|file| file_of(file, &scenario.name));
            Test { record: own(&whole.record), session: own(&whole.session), ..nothing.clone() }
        });
        let across = share_options(whole, &pair, &mut tests)?;
        whole.check_paths(&tests)?;
        let part = |test: Test, scenario: &Scenario, address| -> Result<Arc<ClusterTest>, Problem> {
            let wanted = test.expect.iter().map(LastValues::open).collect::<Result<_, _>>()?;
            Ok(Arc::new(ClusterTest { test, scenario: scenario.clone(), address, wanted }))
        };
        let ([west_test, east_test], [west_scenario, east_scenario]) = (tests, &pair);
        let parts = [part(west_test, west_scenario, west)?, part(east_test, east_scenario, east)?];
        Ok(Self { whole: whole.clone(), pair, parts, across })
    }

    /// Runs the application once. Returns whether the test passed.
    pub(super) fn run(&self, round: Round, interrupt: &Interrupt) -> Result<bool, Problem> {
        // Both clusters use the same start time, so that a fault at 2s fires simultaneously in both.
        let (now, head_start) = (tribunal_serve::now(), head_start(self.pair.iter(), round.seed));
        let starts = self.parts.clone().map(|part| {
            move |end: LineEnd| part.test.begin(Some(&part.scenario), &part.address, (round, now, head_start), Some(end))
        });
        let mut two = TwoClusters::of(start_both(&self.pair, starts)?);
        let (end, took) = self.run_command(&mut two, interrupt)?;
        let clusters = two.clusters;
        for cluster in &clusters {
            cluster.ask(UnderTest::end_of_command)?;
        }
        for cluster in &clusters {
            let end = end.clone();
            cluster.ask(move |under| under.settle(&end))?;
        }
        let mut told = Vec::new();
        for (index, (cluster, part)) in clusters.iter().zip(self.parts.clone()).enumerate() {
            let (across, end) = (self.inputs_for(&clusters, index)?, end.clone());
            told.push(
                cluster.ask(move |under| {
                    part.test.judge(under, (Some(&part.scenario), &part.wanted), across, (round.seed, end, took))
                })?,
            );
        }
        let is_link_used = clusters.iter().any(ClusterThread::is_line_crossed);
        let combined = combine_verdicts(&self.pair, &told, is_link_used, &self.whole.allow, round.seed);
        self.whole.print(&combined)?;
        let is_met = combined.verdict.failures.is_empty();
        for (cluster, part) in clusters.iter().zip(self.parts.clone()) {
            cluster.ask(move |under| part.test.keep(under.session.live(), round, is_met))??;
        }
        Ok(is_met)
    }

    fn run_command(
        &self,
        two: &mut TwoClusters<UnderTest>,
        interrupt: &Interrupt,
    ) -> Result<(ApplicationExit, std::time::Duration), Problem> {
        let [first, _] = &two.clusters;
        let (mut own, mut is_secured) = (first.ask(|under| under.cluster.variables_as("kafka"))?, false);
        for cluster in &two.clusters {
            is_secured |= cluster.ask(|under| under.cluster.is_secured())?;
            let name = cluster.name.clone();
            own.extend(cluster.ask(move |under| under.cluster.variables_as(&name))?);
        }
        let (mut application, control) =
            self.whole.start_command((&first.opened.bootstrap, is_secured), own, &Caller::of_this_thread(), interrupt)?;
        loop {
            rest();
            control.obey(two);
            let clusters = &two.clusters;
            clusters.iter().for_each(|cluster| print_refusals(&cluster.opened.caller));
            if let Some(end) = application.process.end() {
                return Ok(end);
            }
            if let Some(cluster) = clusters.iter().find(|cluster| cluster.is_over()) {
                return Err(Problem::new(format!("the simulated cluster {} has stopped", cluster.name)));
            }
        }
    }

    /// Returns the input records of each `--each` whose output topic is in the cluster `index` and whose input topic is in the
    /// other cluster.
    fn inputs_for(&self, [west, east]: &[ClusterThread<UnderTest>; 2], index: usize) -> Result<Vec<InputElsewhere>, Problem> {
        let from = if index == 0 { east } else { west };
        let input = |each: &ExpectedPairs| {
            let topic = topic_of(&each.from).to_owned();
            let records = from.ask(move |under| {
                let (live, control) = under.parts();
                control.seen().borrow().applications.records(live.names(), &topic)
            });
            Ok((records?, each.clone()))
        };
        self.across.iter().filter(|(source, _)| *source != index).map(|(_, each)| input(each)).collect()
    }
}

/// Assigns each option to the cluster that it refers to. Returns the `--each` expectations that span both clusters.
fn share_options(whole: &Test, pair: &[Scenario; 2], tests: &mut [Test; 2]) -> Result<Vec<(usize, ExpectedPairs)>, Problem> {
    let split = |option: &str, text: &str| -> Result<(usize, String), Problem> {
        let found =
            text.split_once('/').and_then(|(name, rest)| Some((pair.iter().position(|one| one.name == name)?, rest.to_owned())));
        found.ok_or_else(|| {
            let ([west, east], bare) = (pair, text.split_once('/').map_or(text, |(_, bare)| bare));
            let help = format!("use {}/{bare} or {}/{bare}", west.name, east.name);
            Problem::with_help(format!("{option}: `{text}` does not identify a cluster"), help)
        })
    };
    let [west, east] = tests;
    let mut give = |index: usize, option: &mut dyn FnMut(&mut Test)| option(if index == 0 { &mut *west } else { &mut *east });
    for mut count in whole.count.clone() {
        let index;
        (index, count.topic) = split("--count", &count.topic)?;
        give(index, &mut |test| test.count.push(count.clone()));
    }
    for mut values in whole.expect.clone() {
        let index;
        (index, values.topic) = split("--expect", &values.topic)?;
        give(index, &mut |test| test.expect.push(values.clone()));
    }
    for answer in &whole.answer {
        let (index, answer) = split("--response-fault", answer)?;
        give(index, &mut |test| test.answer.push(answer.clone()));
    }
    let mut across = Vec::new();
    for each in &whole.each {
        let ((source, from), (target, to)) = (split("--each", &each.from)?, split("--each", &each.to)?);
        if source == target {
            give(source, &mut |test| test.each.push(ExpectedPairs::new(&from, &to)));
        } else {
            across.push((source, each.clone()));
        }
    }
    Ok(across)
}
