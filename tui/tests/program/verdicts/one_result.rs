//! Tests that a generated run has one result through every command and through the library.

use serde_json::Value;
use tribunal_core::check::Harm;
use tribunal_core::{Trial, Verdict, VerdictStatus};
use tribunal_tests::generated::cases;

use super::generated_reports::GeneratedRun;
use super::tribunal;

const DAMAGE: [Harm; 5] =
    [Harm::Lost, Harm::Dropped, Harm::Skipped, Harm::Duplicated, Harm::Reordered];

/// Returns the exit status of a command, and the status in its JSON.
fn result(run: &GeneratedRun, command: &str) -> (Option<i32>, Value) {
    let words = shlex::split(&format!("{command} --json")).expect("the command is quoted");
    let output = tribunal(run.directory.path(), &Vec::from_iter(words.iter().map(String::as_str)));
    let json: Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
    (output.status.code(), json["verdict"]["status"].clone())
}

fn fates_add_up(verdict: &Verdict) -> bool {
    let counts = verdict.records.expect("a run has an account").counts();
    let fates = counts.iter().skip(1).take_while(|(name, _)| *name != "unconfirmed");
    fates.map(|(_, count)| count).sum::<u64>() == counts[0].1
}

/// Returns whether a client has damage that no accepted finding accounts for.
fn hides_damage(verdict: &Verdict) -> bool {
    let findings = verdict.findings();
    let mut damage = DAMAGE.into_iter().filter(|harm| verdict.impact().total(*harm) > 0);
    damage.any(|harm| findings.iter().all(|finding| finding.harm != harm))
}

#[test]
fn generated_runs_have_one_result() {
    let (mut problems, mut statuses) = (Vec::new(), Vec::new());
    for case in cases(4, 500) {
        let run = GeneratedRun::new(case);
        let seed = run.scenario.seed;
        let first = result(&run, &format!("run {} --trace t.trace --budget 0", run.arguments));
        // `run` rejects a fault without a target.
        if first.0 == Some(2) {
            continue;
        }

        let verdict = Trial::new(&run.scenario).keep_trace(false).run(seed).verdict;
        let code = match verdict.status() {
            VerdictStatus::Passed => 0,
            VerdictStatus::Failed => 1,
            _ => 3,
        };
        let seeds = format!("--seeds {seed}..{}", seed + 1);
        let explore = run.arguments.replace(&format!("--seed {seed}"), &seeds);
        let results = [
            ("run", first),
            ("check", result(&run, "check t.trace")),
            ("explore", result(&run, &format!("explore {explore}"))),
        ];
        for (command, found) in results {
            if found != (Some(code), verdict.status().as_str().into()) {
                problems.push(format!("case {case}: {command} gives {found:?} for {verdict}"));
            }
        }
        if !fates_add_up(&verdict) || (verdict.is_passed() && hides_damage(&verdict)) {
            problems.push(format!("case {case}: {:?} in {verdict}", verdict.records));
        }
        statuses.push(code);
    }

    let failed = statuses.iter().filter(|code| **code != 0).count();
    println!("# {} runs, of which {failed} did not pass", statuses.len());
    assert!(!statuses.is_empty() && problems.is_empty(), "{problems:#?}");
}
