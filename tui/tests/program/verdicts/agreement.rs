//! Tests that a generated run has one verdict and one set of counts, whichever command is asked.

use std::path::Path;

use serde_json::Value;
use tribunal_core::Scenario;
use tribunal_core::internal::accepted_harms;
use tribunal_tests::generated::bugs::Cause;
use tribunal_tests::generated::{cases, with_bug};

use super::{directory_with, stdout, tribunal};

fn ask(directory: &Path, command: &str) -> (Option<i32>, String) {
    let output = tribunal(directory, &Vec::from_iter(command.split_whitespace()));
    (output.status.code(), stdout(&output))
}

fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

fn sum<'a>(items: impl IntoIterator<Item = &'a Value>, key: &str) -> u64 {
    items.into_iter().filter_map(|item| item[key].as_u64()).sum()
}

/// Returns the scenario of a case, with its historical rule.
fn scenario(case: u64) -> Scenario {
    let (text, bug) = with_bug(case);
    let rule = bug.filter(|bug| matches!(bug.cause, Cause::Setting));
    let rule = rule.map(|bug| format!("variants = {{ {}' }}\n", bug.name.replace('=', " = '")));
    // A scenario may already select its own rules.
    Scenario::read(&(rule.unwrap_or_default() + &text), "test.toml")
        .unwrap_or_else(|_| tribunal_tests::parse_valid(&text))
}

/// Compares the findings with the client summary and with the incidents.
fn count_differences(run: &Value) -> Vec<String> {
    let (clients, incidents) = (list(&run["verdict"]["clients"]), list(&run["diagnosis"]));
    let total = |kind: &str| sum(clients.iter().map(|client| &client["harm"]), kind);
    let mut differences = Vec::new();
    for (harms, summary) in [
        (&["lost", "dropped"][..], total("lost") + total("dropped")),
        (&["duplicated"], total("duplicated")),
        (&["reprocessed"], total("reprocessed")),
        (&["skipped", "before-start"], total("never_processed") + total("before_start")),
    ] {
        let findings = list(&run["verdict"]["findings"]).iter();
        let found =
            sum(findings.filter(|it| harms.iter().any(|harm| it["harm"] == *harm)), "records");
        // A transactional group receives records again, but an abort has undone their processing.
        let is_undone = |incident: &&Value| {
            let symptom = incident["symptom"].as_str().unwrap_or_default();
            found == 0 && symptom.starts_with("Group ") && symptom.contains(" received ")
        };
        let own = incidents.iter().filter(|incident| incident["kind"] == harms[0]);
        let own = own.filter(|incident| !is_undone(incident));
        let explained = sum(own, "records");
        let is_complete = match harms[0] {
            // Records can expire after the end of the trace.
            "skipped" => explained <= found,
            // The diagnosis lists 30 incidents, and the first for each further harm.
            _ => explained == found || (incidents.len() >= 30 && explained < found),
        };
        if summary != found || !is_complete {
            differences.push(format!("{harms:?}: {found} found, {explained} explained, {summary}"));
        }
    }
    differences
}

/// Returns the damage in the clients' lines that a scenario has no statement for.
fn unallowed_damage(scenario: &Scenario, run: &Value) -> Vec<&'static str> {
    let clients = list(&run["verdict"]["clients"]);
    let total = |kind: &str| sum(clients.iter().map(|client| &client["harm"]), kind);
    let damage = [
        ("lost", total("lost") + total("dropped")),
        ("duplicates", total("duplicated")),
        ("reordered", total("reordered")),
        ("skipped", total("never_processed") - sum(clients, "compacted")),
    ];
    let accepted = accepted_harms(scenario);
    let is_accepted = |name: &str| accepted.iter().any(|harm| harm.allow_name() == Some(name));
    let unallowed = damage.into_iter().filter(|(name, count)| *count > 0 && !is_accepted(name));
    unallowed.map(|(name, _)| name).collect()
}

#[test]
fn generated_runs_have_one_verdict_and_one_set_of_counts() {
    let (mut problems, mut runs, mut mixed) = (Vec::new(), 0, 0);
    // In these cases, a member reads a compacted record late, and one discards a poll.
    for case in cases(2, 60).chain([5_423, 5_501]) {
        let scenario = scenario(case);
        let directory = directory_with(&scenario.text);
        let ask = |command: &str| ask(directory.path(), command);
        let (status, text) = ask("run test.toml --budget 0 --trace t.trace");
        let verdict = tribunal_core::Trial::new(&scenario).keep_trace(false).run(case).verdict;
        // For `run`, a fault without a target makes the scenario invalid.
        if status == Some(2) {
            assert!(super::kinds(&verdict).contains(&"fault-missed"), "case {case}");
            continue;
        }
        let before = problems.len();
        let mut require = |holds: bool, name: &str| {
            problems.extend((!holds).then(|| format!("case {case}: {name}")));
        };
        let (checked_status, checked) = ask("check t.trace --json");
        let checked: Value = serde_json::from_str(&checked).expect("the output is JSON");
        let conclusion = verdict.conclusion();
        require(text.lines().count() <= 32, "the length of the report");
        require(text.ends_with(&format!("\n{conclusion}.\n")), "the last line of run");
        require(
            checked_status == status && checked["verdict"]["conclusion"] == *conclusion,
            "check",
        );
        let (_, frame) =
            ask(&format!("watch t.trace --at {} --snapshot 500x60", sum([&checked], "events") - 1));
        let unwrapped = |text: &str| text.split_whitespace().collect::<String>();
        require(unwrapped(&frame).contains(&unwrapped(&conclusion)), "watch");
        count_differences(&checked).iter().for_each(|difference| require(false, difference));
        let damage = unallowed_damage(&scenario, &checked);
        require(status != Some(0) || damage.is_empty(), &format!("status 0 with {damage:?}"));

        let (search_status, search) =
            ask(&format!("explore test.toml --seeds {case}..{}", case + 1));
        let without_failure = if verdict.is_passed() { 0 } else { 3 };
        let expected = if verdict.failures().is_empty() { without_failure } else { 1 };
        require(search_status == Some(expected), "explore");
        if search_status == Some(1) {
            let command = search.lines().find_map(|line| line.strip_prefix("  Seed     tribunal "));
            require(command.is_some_and(|it| ask(&format!("{it} --quiet")).0 == Some(1)), "replay");
        } else {
            require(search.contains("\nNO VERDICT") != verdict.is_passed(), "an undecided search");
        }

        let findings = list(&checked["verdict"]["findings"]);
        if status == Some(1) {
            let headline = text.split("\n\n").nth(2).and_then(|rest| rest.lines().next());
            let headline = headline.unwrap_or_default();
            let failing = findings.iter().chain(list(&checked["diagnosis"]));
            let mut sentences = failing
                .filter(|it| it["standing"] == "fails")
                .filter_map(|it| it["symptom"].as_str().or(it["detail"].as_str()));
            require(sentences.any(|it| headline.ends_with(it)), "the beginning of the report");
            mixed += u32::from(
                findings.iter().any(|it| it["standing"] == "allowed" && it["records"] != 0),
            );
        }
        runs += 1;
        if problems.len() > before {
            println!("# case {case}\n{}", scenario.text);
        }
    }
    println!("# {runs} runs, of which {mixed} failed and also had allowed damage");
    assert!(runs > 0 && problems.is_empty(), "{problems:#?}");
}

#[test]
#[ignore = "slow"]
fn replay_command_ends_as_its_search_did() {
    let directory = directory_with("");
    let ask = |command: &str| ask(directory.path(), command);
    let (status, search) = ask("explore storm --set hw-isr=committed --seeds 0x6c5679..0x6c567a");
    let command = search.lines().find_map(|line| line.strip_prefix("  Seed     tribunal "));
    let (replayed, text) = ask(&format!("{} --quiet", command.expect("the search has a command")));
    assert!(status == Some(1) && replayed == status && text.contains("\nFAILED: "), "{text}");
}

#[test]
fn search_that_runs_out_of_time_has_no_verdict() {
    let directory = directory_with("");
    let search = "explore 01-one-log --randomness seeded --time 0s --jobs 1";
    let ask = |options: &str| ask(directory.path(), &format!("{search} {options}"));
    let (status, text) = ask("--seeds 0..50");
    assert!(status == Some(3) && text.contains("NO VERDICT") && text.contains("1..50"), "{text}");
    assert_eq!((ask("--seeds 0..50 --strict").0, ask("--strict").0), (Some(1), Some(0)));
}

#[test]
fn long_work_reports_progress_in_a_log() {
    let load = "name = 'long'\nduration = '5h'\nprofile = 'fast'\ncluster = { brokers = 1 }\n\
                topics = [{ name = 't' }]\n\
                producers = [{ id = 'p', topic = 't', load = { rate = 10 } }]";
    let directory = directory_with(load);
    for (command, unit) in [("run", "simulated seconds"), ("explore", "seeds")] {
        let mut program = super::program([command, "test.toml"]);
        program.current_dir(directory.path()).env("TRIBUNAL_PROGRESS_MS", "1");
        let mut child =
            program.stderr(std::process::Stdio::piped()).spawn().expect("the program starts");
        let log = child.stderr.take().expect("standard error is a pipe");
        let line = super::next_line(&mut std::io::BufReader::new(log));
        child.kill().and_then(|()| child.wait()).expect("the program can be stopped");
        assert!(line.contains(unit) && !line.contains('\x1b'), "{line}");
    }
}
