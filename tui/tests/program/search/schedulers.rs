//! Runs the commands of the recipes in `examples/schedulers` without their schedulers.

use std::fs;
use std::process::{Command, Stdio};

use rustix::process::Signal;
use tribunal_tests::wait_for;

use crate::support::directory::{Directory, FAILING};
use crate::support::environment::{PROGRAM, shell_script};
use crate::support::process::{finish, send_signal};

const SLURM: &str = include_str!("../../../../examples/schedulers/slurm.sh");
const KUBERNETES: &str = include_str!("../../../../examples/schedulers/kubernetes.yaml");

/// Returns the script of each recipe, for a search of `seeds` in which every run fails.
fn scripts(seeds: &str) -> [String; 2] {
    let search = format!("failing.toml --seeds {seeds}");
    let (_, rest) = KUBERNETES.split_once("- >-").expect("the Job has a script");
    let (folded, _) = rest.split_once("resources:").expect("the resources follow the script");
    let job = folded.replace('\n', " ");
    [
        SLURM.replace("\"$@\"", &search),
        job.replace("/scenario/scenario.toml --seeds 0..40000", &search),
    ]
}

fn first_task(script: &str, directory: &Directory) -> Command {
    directory.write("failing.toml", FAILING);
    let mut command = shell_script(&script.replace("tribunal explore", "\"$0\" explore"));
    command.arg(PROGRAM).current_dir(&directory.0).envs([
        ("JOB_COMPLETION_INDEX", "0"),
        ("SLURM_ARRAY_TASK_ID", "0"),
        ("SLURM_ARRAY_TASK_COUNT", "16"),
        ("SLURM_CPUS_PER_TASK", "1"),
    ]);
    command
}

#[test]
fn task_with_failed_seeds_is_complete() {
    for script in scripts("0..16") {
        let (status, text) = finish(&mut first_task(&script, &Directory::empty()));
        assert!(status == Some(0) && text.contains("FAILED"), "{script}: {text}");
    }
}

#[test]
fn terminated_task_fails_and_resumes() {
    for script in scripts("0..99999999") {
        let directory = Directory::empty();
        let results = || fs::read_to_string(directory.path("part-0.jsonl")).unwrap_or_default();
        for _ in 0..2 {
            let saved = results();
            let mut task =
                first_task(&script, &directory).stdout(Stdio::null()).spawn().expect("sh starts");
            // The first new line may be a header, which precedes the signal handlers.
            wait_for("a saved run", || {
                (results().lines().count() > saved.lines().count() + 1).then_some(())
            });
            send_signal(task.id(), Signal::TERM);
            assert_eq!(task.wait().expect("the task ends").code(), Some(1), "{script}");
            assert!(results().starts_with(&saved), "{script}");
        }
    }
}

#[test]
fn job_limits_its_memory() {
    assert!(KUBERNETES.contains("limits: { memory:"));
}
