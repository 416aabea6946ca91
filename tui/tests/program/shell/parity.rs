//! Compares the output of `tribunal shell` with the recorded output of Apache Kafka's tools.
//! `data/kafka-cli.jsonl` holds one case per line.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;
use tribunal_tests::sample;

use crate::support::environment::program;
use crate::support::process::{run_with_stdin, stdout};

/// Runs a script. Returns the output and the exit status.
fn shell(script: &str, directory: &Path) -> (String, Option<i32>) {
    let output = run_with_stdin(program(["shell"]).current_dir(directory), script);
    (stdout(&output), output.status.code())
}

/// Returns the lines of an output without the shell's notes and without values that vary between
/// runs. The lines are sorted because Kafka's tools list topics and groups in arbitrary order.
fn comparable_lines(text: &str) -> Vec<String> {
    let is_extra = |line: &str| {
        let sent = line.contains(" sent to ")
            && line.split(' ').next().is_some_and(|count| count.parse::<u32>().is_ok());
        let note_prefixes =
            ["note: ", "WARN", "Processed a total of ", "Deleted topic ", "Consumer group '"];
        line.is_empty() || sent || note_prefixes.iter().any(|prefix| line.starts_with(prefix))
    };
    let text = without_measured_columns(text);
    let mut lines: Vec<String> =
        text.lines().map(str::trim_end).filter(|line| !is_extra(line)).map(normalized).collect();
    lines.sort();
    lines
}

/// Masks times and broker IDs in the tables of `kafka-transactions.sh`, and removes the padding
/// between columns.
fn without_measured_columns(text: &str) -> String {
    const MEASURED: [&str; 5] = [
        "Coordinator",
        "CoordinatorId",
        "LastTimestamp",
        "CurrentTransactionStartTimeMs",
        "TransactionDurationMs",
    ];
    let mut header: Vec<String> = Vec::new();
    let mut lines = Vec::new();
    for line in text.lines() {
        let cells: Vec<String> = line.split('\t').map(|cell| cell.trim().to_owned()).collect();
        if cells.iter().any(|cell| cell == "ProducerId") {
            header.clone_from(&cells);
        } else if !line.contains('\t') {
            header.clear();
        }
        let masked = cells.iter().zip(&header).map(|(cell, name)| {
            let is_measured = MEASURED.contains(&name.as_str()) && cell.parse::<u64>().is_ok();
            if is_measured { "<N>" } else { cell.as_str() }
        });
        lines.push(if header.is_empty() {
            line.to_owned()
        } else {
            masked.collect::<Vec<_>>().join("\t")
        });
    }
    lines.join("\n")
}

/// Replaces times with `<TIME>`, IDs with `<ID>`, and the broker IDs that Kafka chose with `<N>`.
fn normalized(line: &str) -> String {
    let placeholders = [
        ("CreateTime:", "<TIME>"),
        ("commitTimestamp\":", "<TIME>"),
        ("topicId\":\"", "<ID>"),
        ("TopicId: ", "<ID>"),
        ("Leader: ", "<N>"),
        ("Replicas: ", "<N>"),
        ("Isr: ", "<N>"),
    ];
    // A new Kafka cluster sets `min.insync.replicas=1` explicitly, whereas the simulator treats
    // that value as the default.
    let mut line = match line.split_once("Configs: ") {
        Some((before, configs)) => {
            let mut configs: Vec<_> =
                configs.split(',').filter(|config| *config != "min.insync.replicas=1").collect();
            configs.sort_unstable();
            format!("{before}Configs: {}", configs.join(",")).trim_end().to_owned()
        }
        None => line.to_owned(),
    };
    for (name, placeholder) in placeholders {
        let Some(start) = line.find(name).map(|start| start + name.len()) else { continue };
        let rest = line.split_off(start);
        let end = rest.find(|ch: char| {
            matches!(ch, '\t' | '"' | ',' | '}') && !(placeholder == "<N>" && ch == ',')
        });
        let (value, suffix) = rest.split_at(end.unwrap_or(rest.len()));
        let is_kept = placeholder == "<N>" && !value.starts_with(|ch: char| ch.is_ascii_digit());
        line += if is_kept { value } else { placeholder };
        line += suffix;
    }
    line
}

#[test]
fn shell_output_matches_kafka_tools() {
    let cases = include_str!("../../data/kafka-cli.jsonl");
    let mut mismatches = Vec::new();
    for case in sample(cases.lines(), 30) {
        let case: Value = serde_json::from_str(case).expect("each case is one line of JSON");
        let text = |key: &str| case.get(key).and_then(Value::as_str).unwrap_or_default();
        let name = text("name");
        let directory = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("kafka-cli").join(name);
        fs::create_dir_all(&directory).expect("the case directory can be created");
        for (file, content) in case.get("files").and_then(Value::as_object).into_iter().flatten() {
            fs::write(directory.join(file), content.as_str().unwrap_or_default())
                .expect("the case's files are writable");
        }
        let (before, _) = shell(text("setup"), &directory);
        let (printed, status) = shell(&format!("{}{}", text("setup"), text("script")), &directory);
        let printed = printed.strip_prefix(&before).unwrap_or(&printed);
        let rejected = text("refused");
        let is_match = if rejected.is_empty() {
            let (our_lines, kafka_lines) =
                (comparable_lines(printed), comparable_lines(text("stdout")));
            let is_partial = case.get("is-part").is_some()
                && !kafka_lines.is_empty()
                && kafka_lines.iter().all(|line| our_lines.contains(line));
            (is_partial || our_lines == kafka_lines)
                && (status == Some(0) || before.contains("ERROR "))
        } else {
            printed.contains(rejected) && status == Some(1)
        };
        if !is_match {
            mismatches.push(format!(
                "{name}: {}\n{printed}--- and Kafka: {rejected}{}",
                text("script").trim_end(),
                text("stdout")
            ));
        }
    }
    assert!(cases.lines().count() > 60);
    assert!(mismatches.is_empty(), "{} differ:\n{}", mismatches.len(), mismatches.join("\n\n"));
}
