//! Helpers that all golden script runners share, for discovering scripts and parsing arguments.

use std::error::Error;
use std::panic::{AssertUnwindSafe, catch_unwind};

use goldenscript::ArgumentConsumer;
use tribunal::error::ErrorCode;
use tribunal::ids::{BrokerId, ProcessId};
use tribunal::time::Duration;
use tribunal_model::internal::Repair;
use tribunal_tests::with_repair;

use crate::golden::commands::{DurationArg, Process};

/// The result of a command. An invalid command fails the script with an error message.
pub type Outcome<T> = Result<T, Box<dyn Error>>;

/// Runs every script in a subdirectory of `tests/machines/golden` and of `tests/conformance` with a
/// fresh runner, and lists all failures. `TRIBUNAL_SCRIPTS` selects scripts by a part of their path.
pub fn run_all<R: goldenscript::Runner>(directory: &str, runner: impl Fn() -> R) {
    let [own, drawn] =
        ["machines/golden", "conformance"].map(|root| scripts(&format!("{root}/{directory}")));
    assert!(own.len() + drawn.len() > 0, "no scripts found in {directory}");
    #[allow(clippy::disallowed_methods, reason = "the variable only selects the scripts")]
    let filter = std::env::var("TRIBUNAL_SCRIPTS").unwrap_or_default();
    let mut failed = Vec::new();
    for path in own.iter().chain(&drawn).filter(|path| path.contains(&filter)) {
        let repair = repair_of(path);
        // A script panics if its output differs, so catch the panic and run the remaining scripts.
        let run = AssertUnwindSafe(|| goldenscript::run(&mut runner(), path));
        match with_repair(repair, || catch_unwind(run)) {
            Err(_) => failed.push(format!("{path}: another output, see above")),
            Ok(Err(error)) => failed.push(format!("{path}: {error}")),
            Ok(Ok(())) if repair.is_some() && has_expected_output(&mut runner(), path) => {
                failed.push(format!("{path}: the output does not depend on the repair"));
            }
            Ok(Ok(())) => {}
        }
    }
    assert!(failed.is_empty(), "{}", failed.join("\n"));
}

/// Returns the repair that a script turns on with the comment `# Repair: VARIANT`.
fn repair_of(path: &str) -> Option<Repair> {
    let script = std::fs::read_to_string(path).expect("the script is readable");
    let variant = script.lines().find_map(|line| line.strip_prefix("# Repair: "))?;
    Some(Repair::from_name(variant).expect("the repair exists"))
}

fn has_expected_output(runner: &mut impl goldenscript::Runner, path: &str) -> bool {
    let script = std::fs::read_to_string(path).expect("the script is readable");
    goldenscript::generate(runner, &script).is_ok_and(|output| output == script)
}

fn scripts(directory: &str) -> Vec<String> {
    let files = std::fs::read_dir(directory).into_iter().flatten();
    let paths = files.map(|it| it.expect("the directory entry is readable").path());
    let mut paths = Vec::from_iter(paths.map(|it| it.to_string_lossy().into_owned()));
    paths.sort();
    paths
}

/// Parses a process name, such as `b1` for a broker or `k1` for a controller.
pub fn parse_process(token: Option<&str>) -> Outcome<ProcessId> {
    Ok(token.ok_or("a server is expected")?.parse::<Process>()?.0)
}

/// Parses a broker name such as `b1`.
pub fn parse_broker(token: Option<&str>) -> Outcome<BrokerId> {
    match parse_process(token)? {
        ProcessId::Broker(broker) => Ok(broker),
        other => Err(format!("{other} is no broker").into()),
    }
}

/// Parses a duration such as `20ms`.
pub fn parse_duration(token: Option<&str>) -> Outcome<Duration> {
    Ok(token.ok_or("a span of time is expected")?.parse::<DurationArg>()?.0)
}

/// Returns the remaining positional arguments.
pub fn remaining_args(args: &mut ArgumentConsumer<'_>) -> Vec<String> {
    std::iter::from_fn(|| args.next_pos().map(str::to_owned)).collect()
}

/// Parses an error code from its Kafka name.
pub fn parse_error_code(name: &str) -> Outcome<ErrorCode> {
    Ok(*ErrorCode::ALL
        .iter()
        .find(|code| code.name() == name)
        .ok_or_else(|| format!("no such code: {name}"))?)
}

/// The README must document every command that the scripts use, either in the section for the
/// script's directory or in the shared section.
#[test]
fn readme_documents_every_command() {
    let page =
        std::fs::read_to_string("machines/golden/README.md").expect("the golden README exists");
    let sections: Vec<(&str, &str)> =
        page.split("\n## ").skip(1).filter_map(|section| section.split_once('\n')).collect();
    let mut missing = std::collections::BTreeSet::new();
    for directory in std::fs::read_dir("machines/golden")
        .expect("the script directory exists")
        .flatten()
        .filter(|entry| entry.path().is_dir())
    {
        let name = directory.file_name().to_string_lossy().into_owned();
        let applies = |heading: &str| {
            heading.split(", ").any(|part| part == name) || heading == "Shared commands"
        };
        let text: String = sections
            .iter()
            .filter(|(heading, _)| applies(heading))
            .map(|(_, text)| *text)
            .collect();
        for script in
            std::fs::read_dir(directory.path()).expect("the script directory is readable").flatten()
        {
            let script = std::fs::read_to_string(script.path()).expect("the script is readable");
            let blocks =
                script.split("\n---\n").map(|block| block.rsplit("\n\n").next().unwrap_or(block));
            // The last part of a script is expected output and is not followed by a command.
            let mut commands: Vec<&str> = blocks.flat_map(str::lines).collect();
            let after = script
                .rsplit("\n---\n")
                .next()
                .map_or(0, |last| last.rsplit("\n\n").next().unwrap_or(last).lines().count());
            commands.truncate(commands.len() - after);
            for line in
                commands.into_iter().filter(|line| !line.is_empty() && !line.starts_with('#'))
            {
                let token = line
                    .trim_start_matches("[uncommitted]")
                    .trim_start_matches(['!', '('])
                    .split([' ', ')'])
                    .next()
                    .unwrap_or_default();
                if !text.contains(&format!("`{token} ")) && !text.contains(&format!("`{token}`")) {
                    missing.insert(format!("{name}: {token}"));
                }
            }
        }
    }
    assert!(missing.is_empty(), "commands missing from the README: {missing:?}");
}

#[test]
fn every_test_that_was_drawn_from_kafka_has_a_script() {
    let all = Vec::from_iter(scripts("conformance").iter().flat_map(|it| scripts(it)));
    for subject in ["replication", "groups", "logs", "transactions"] {
        let draws = std::fs::read_to_string(format!("conformance/{subject}.tsv"))
            .expect("the draws are listed");
        let taken = draws
            .lines()
            .filter_map(|line| line.split_once('\t'))
            .filter(|(_, result)| !result.starts_with("skipped"));
        let written = taken
            .filter(|(test, _)| all.iter().any(|path| path.ends_with(&format!("{test}.script"))));
        assert_eq!(written.count(), 75, "{subject}");
    }
}
