//! Measures the time and the peak memory of `tribunal audit` for six brokers and 500 topics, on two
//! threads.
//!
//! Run with `cargo bench --bench audit`. The topics have 12 partitions, 6 combinations of the
//! settings that affect durability and 25 retention times. Several combinations are unsafe, so the
//! time includes the search for fixes.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "a benchmark reads the real clock"
)]

use std::fmt::Write as _;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

const CLASSES: [(usize, &str); 6] = [
    (3, "min.insync.replicas=2"),
    (3, "min.insync.replicas=2,flush.messages=1"),
    (3, "min.insync.replicas=2,unclean.leader.election.enable=true"),
    (3, "min.insync.replicas=1"),
    (2, "min.insync.replicas=1"),
    (1, "min.insync.replicas=1"),
];

fn description() -> Result<String, std::fmt::Error> {
    let mut text = String::new();
    for (topic, (factor, config)) in (0..500).zip(CLASSES.into_iter().cycle()) {
        let retention = 3_600_000 * (1 + topic % 25);
        writeln!(
            text,
            "Topic: topic{topic}\tPartitionCount: 12\tReplicationFactor: {factor}\tConfigs: \
             {config},retention.ms={retention}"
        )?;
        for partition in 0..12 {
            let replicas: Vec<String> = (0..factor)
                .map(|replica| ((topic + partition + replica) % 6 + 1).to_string())
                .collect();
            writeln!(
                text,
                "\tTopic: topic{topic}\tPartition: {partition}\tReplicas: {0}\tIsr: {0}",
                replicas.join(",")
            )?;
        }
    }
    Ok(text)
}

/// Returns the peak resident memory of a running process in kB. The figure is available only on
/// Linux.
fn peak_kilobytes(process: u32) -> Option<u64> {
    let status = std::fs::read_to_string(format!("/proc/{process}/status")).ok()?;
    status
        .lines()
        .find_map(|line| line.strip_prefix("VmHWM:"))?
        .trim()
        .trim_end_matches(" kB")
        .parse()
        .ok()
}

fn main() -> Result<(), Box<dyn std::error::Error>> {
    // `cargo test --benches` starts the benchmark without this argument.
    if !std::env::args().any(|argument| argument == "--bench") {
        return Ok(());
    }
    let directory = tempfile::tempdir()?;
    std::fs::write(directory.path().join("topics.txt"), description()?)?;
    let mut command = Command::new(env!("CARGO_BIN_EXE_tribunal"));
    command.current_dir(&directory).args(["audit", "--jobs", "2", "topics.txt"]);
    for broker in 1..=6 {
        let name = format!("server-{broker}.properties");
        std::fs::write(
            directory.path().join(&name),
            format!("node.id={broker}\nbroker.rack=zone-{}\n", broker % 3),
        )?;
        command.arg(name);
    }
    let report = directory.path().join("report.txt");
    let started = Instant::now();
    let mut child = command.stdout(Stdio::from(std::fs::File::create(&report)?)).spawn()?;
    let mut peak = None;
    while child.try_wait()?.is_none() {
        peak = peak_kilobytes(child.id()).or(peak);
        std::thread::sleep(Duration::from_millis(20));
    }
    let (elapsed, report) = (started.elapsed(), std::fs::read_to_string(report)?);
    assert!(child.wait()?.success(), "the audit failed");
    report.lines().take(10).for_each(|line| println!("{line}"));
    let memory = peak
        .map_or_else(|| "not measured".to_owned(), |kilobytes| format!("{} MB", kilobytes / 1_000));
    println!(
        "\n{} problems, {elapsed:.1?}, peak memory {memory}",
        report.matches("    Replay  ").count()
    );
    Ok(())
}
