//! Tests the default reports of generated runs: every view has the same counts, and every sentence
//! is plain.

use serde_json::Value;
use tribunal_core::Scenario;
use tribunal_core::check::{CLAIMS, Harm, Impact};
use tribunal_core::trace::Trace;
use tribunal_tests::generated::{cases, reported_run};
use tribunal_tui::screen::Recording;

use super::{directory_with, stdout, tribunal};

const WORDS_MAX: usize = 30;

/// A generated run in a separate directory.
pub(super) struct GeneratedRun {
    pub scenario: Scenario,
    pub directory: tempfile::TempDir,
    /// The arguments that select the run.
    pub arguments: String,
}

impl GeneratedRun {
    pub fn new(case: u64) -> Self {
        let scenario = reported_run(case);
        let mut arguments = format!("test.toml --seed {}", scenario.seed);
        for (key, value) in &scenario.settings {
            arguments += &format!(" --set {key}={value}");
        }
        Self { directory: directory_with(&scenario.text), scenario, arguments }
    }

    pub fn ask(&self, command: &str) -> String {
        let words = shlex::split(command).expect("the command is quoted correctly");
        stdout(&tribunal(self.directory.path(), &Vec::from_iter(words.iter().map(String::as_str))))
    }

    /// Returns the default report, or `None` if a fault has no target, which `run` rejects.
    pub fn report(&self, options: &str) -> Option<String> {
        let report = self.ask(&format!("run {} {options}", self.arguments));
        report.contains(" simulated\n").then_some(report)
    }

    pub fn json(&self, command: &str) -> Value {
        let output = self.ask(&format!("{command} --json"));
        serde_json::from_str(&output).unwrap_or_else(|_| panic!("{command}"))
    }
}

fn has_counts(clients: &Value, impact: &Impact) -> bool {
    let clients = clients.as_array().map_or(&[][..], Vec::as_slice);
    clients.len() == impact.clients.len()
        && clients.iter().zip(&impact.clients).all(|(json, client)| {
            let amounts = json["harm"].as_object().into_iter().flat_map(|harm| harm.values());
            json["sent"] == client.sent
                && json["completed"] == client.completed
                && amounts.filter_map(Value::as_u64).sum::<u64>()
                    == client.entries().map(|entry| entry.amount).sum::<u64>()
        })
}

/// Returns the sentences of a report that a new user could not read.
pub(super) fn unplain_sentences(report: &str) -> Vec<String> {
    let is_prose = |line: &&str| !line.trim_start().starts_with("tribunal ");
    let lines = report.lines().filter(is_prose).filter(|line| !line.contains("  tribunal "));
    // The label of a row and the columns of a step are not part of the sentence.
    let texts = lines.filter_map(|line| line.rsplit("  ").next());
    let has_check_name = |sentence: &str| {
        let mut words = sentence.split(|letter: char| !letter.is_alphanumeric() && letter != '-');
        words.any(|word| word.contains('-') && CLAIMS.iter().any(|check| check.name == word))
            || sentence.contains("the check ")
    };
    let sentences = texts.flat_map(|text| text.split(". "));
    let unplain = sentences.filter(|sentence| {
        sentence.split_whitespace().count() > WORDS_MAX
            || sentence.ends_with('…')
            || has_check_name(sentence)
    });
    unplain.map(str::to_owned).collect()
}

#[test]
fn near_misses_of_plain_sentences_are_found() {
    let long = "word ".repeat(WORDS_MAX + 1);
    for text in ["  Cause  It violated acks-all-durable.", "The leader was cut…", &long] {
        assert_eq!(unplain_sentences(text).len(), 1, "{text}");
    }
}

#[test]
fn generated_runs_have_the_same_counts_in_every_view_and_plain_reports() {
    let (mut problems, mut runs) = (Vec::new(), 0);
    for case in cases(4, 500) {
        let run = GeneratedRun::new(case);
        let Some(report) = run.report("--trace t.trace --budget 0") else { continue };
        let verdict = tribunal_core::Trial::new(&run.scenario).keep_trace(false);
        let verdict = verdict.with_client_summary().run(run.scenario.seed).verdict;
        let impact = verdict.impact();
        let mut require = |holds: bool, view: &str| {
            problems.extend((!holds).then(|| format!("case {case}: the counts of {view}")));
        };
        let lines = format!("{}\n", impact.lines(6).join("\n"));
        require(report.contains(&lines), "run");
        require(
            run.ask(&format!("explain {} --budget 0", run.arguments)).contains(&lines),
            "explain",
        );
        require(run.ask("check t.trace").starts_with(&impact.to_string()), "check");
        for command in [&format!("run {}", run.arguments), "check t.trace"] {
            require(has_counts(&run.json(command)["verdict"]["clients"], impact), command);
        }
        let records = verdict.records.expect("a run has an account");
        let missing = [Harm::Lost, Harm::Dropped].map(|kind| impact.total(kind));
        require([records.lost, records.dropped] == missing, "the records");
        let trace = Trace::read(&run.directory.path().join("t.trace")).expect("the trace is valid");
        let shown = Recording::from_run(trace, run.scenario.clone(), None).result;
        let kinds = [Harm::Lost, Harm::Duplicated, Harm::Reprocessed, Harm::FailedSends];
        let counts = [shown.lost, shown.stored_again, shown.read_again, shown.failed_sends];
        require(counts == kinds.map(|kind| impact.total(kind)), "the screen");
        problems
            .extend(unplain_sentences(&report).iter().map(|text| format!("case {case}: {text}")));
        runs += 1;
    }
    println!("# {runs} runs");
    assert!(runs > 0 && problems.is_empty(), "{problems:#?}");
}
