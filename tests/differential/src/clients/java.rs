//! Runs a workload with Kafka's Java clients, under `tribunal test --simulated-time`.

use std::io::{Error, Result};
use std::path::Path;
use std::process::Command;

use super::Workload;

/// Returns the application's log. The program finds its classes through `CLASSPATH`.
pub fn run(workload: &Workload, program: &Path) -> Result<Vec<String>> {
    let directory = tempfile::tempdir()?;
    let scenario = workload.cluster(&["app1"]) + "services = [{ id = 'app1' }]\n";
    std::fs::write(directory.path().join("cluster.toml"), scenario)?;
    let log_file = directory.path().join("log");
    // The verdict is ignored, because many workloads lose or duplicate records.
    let output = Command::new(program.canonicalize()?)
        .current_dir(directory.path())
        .args(["test", "cluster.toml", "--simulated-time", "--duration=200s", "--seed=0", "--"])
        .args(["java", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData"])
        .args(["-Dorg.slf4j.simpleLogger.defaultLogLevel=off", "tribunal.differential.Workload"])
        .arg(&log_file)
        .arg(workload.kind())
        .args(workload.settings.iter().map(|(key, value)| format!("{key}={value}")))
        .output()?;
    let log = std::fs::read_to_string(log_file).map_err(|_| {
        let text = [output.stdout, output.stderr].concat();
        Error::other(format!("`{workload}` did not finish:\n{}", String::from_utf8_lossy(&text)))
    })?;
    Ok(log.lines().map(str::to_owned).collect())
}
