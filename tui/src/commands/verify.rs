//! `tribunal verify` checks that a seed produces the same run on every host and in a separate
//! process.

use std::process::Command;

use clap::Args;
use tribunal_console::output;
use tribunal_console::problem::{ExitVerdict, Problem};
use tribunal_console::source::{Changes, ScenarioOptions, find, seeds};
use tribunal_core::event::counted;
use tribunal_core::internal::scripted_trial;
use tribunal_core::scenario::Scenario;
use tribunal_core::sim::host::HostKind;
use tribunal_core::trace::internal::{RunReference, Verb};

use super::diff;

/// Verify determinism by comparing runs across hosts and processes.
#[derive(Args, Debug)]
pub(crate) struct Verify {
    /// A scenario file, or the name of a built-in scenario.
    scenario: String,
    #[command(flatten)]
    changes: Changes,
    /// The seeds to run, from A up to but not including B.
    #[arg(long, value_name = "A..B", value_parser = seeds)]
    seeds: std::ops::Range<u64>,
}

impl Verify {
    pub(crate) fn execute(&self) -> Result<ExitVerdict, Problem> {
        let scenario = self.changes.apply(find(&self.scenario)?)?;
        let hosts: Vec<HostKind> = [HostKind::Plain, HostKind::Inline, HostKind::Nodes]
            .into_iter()
            .filter(|host| host.available().is_ok())
            .collect();
        for seed in self.seeds.clone() {
            let expected = hash(&scenario, HostKind::Plain, seed);
            for host in hosts.iter().copied().filter(|host| *host != HostKind::Plain) {
                if hash(&scenario, host, seed) != expected {
                    output::line(&format!(
                        "FAILED: with seed {seed:#x}, the hosts `plain` and `{}` produce \
                         different runs",
                        host.name()
                    ))?;
                    let traces = [HostKind::Plain, host]
                        .map(|host| scripted_trial(&scenario).host(host).run(seed).trace);
                    if let [Some(left), Some(right)] = &traces {
                        diff::print(left, right)?;
                    }
                    return Ok(ExitVerdict::NotMet);
                }
            }
            let other = self.hash_in_another_process(seed)?;
            if other != format!("{expected:016x}") {
                output::line(&format!(
                    "FAILED: with seed {seed:#x}, the hash is {expected:016x} in this process but \
                     {other} in a second process"
                ))?;
                return Ok(ExitVerdict::NotMet);
            }
        }
        let count = self.seeds.end - self.seeds.start;
        let names: Vec<_> = hosts.iter().map(|host| host.name()).collect();
        output::line(&format!(
            "PASSED: {} is deterministic for {}: the hosts ({}) and a second process produced the \
             same hashes.",
            scenario.name,
            counted(count, "seed"),
            names.join(", ")
        ))?;
        Ok(ExitVerdict::Met)
    }

    fn hash_in_another_process(&self, seed: u64) -> Result<String, Problem> {
        let mut command = Command::new(std::env::current_exe()?);
        let options = ScenarioOptions {
            scenario: self.scenario.clone(),
            seed: Some(seed),
            changes: self.changes.clone(),
        };
        let run = RunReference::from(&options).command(Verb::Run);
        command.args(run.arguments().iter().skip(1)).args(["--json", "--quiet"]);
        let output = command.output()?;
        let output: serde_json::Value =
            serde_json::from_slice(&output.stdout).map_err(|error| {
                Problem::new(format!("the output of the second process is not JSON: {error}"))
            })?;
        Ok(output.get("hash").and_then(serde_json::Value::as_str).unwrap_or_default().to_owned())
    }
}

fn hash(scenario: &Scenario, host: HostKind, seed: u64) -> u64 {
    scripted_trial(scenario).host(host).keep_trace(false).run(seed).hash
}
