//! Compares the output of `tribunal shell` with the recorded output of Apache Kafka's tools. `data/kafka-cli.jsonl` holds one case
//! per line.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;

use crate::process::{feed, program, stdout};

/// Runs a script. Returns the output and the exit status.
fn shell(script: &str, folder: &Path) -> (String, Option<i32>) {
    let output = feed(program(["shell"]).current_dir(folder), script);
    (stdout(&output), output.status.code())
}

/// Returns the lines of an output without the shell's notes and without values that vary between runs. The lines are sorted because
/// Kafka's tools list topics and groups in arbitrary order.
fn comparable(text: &str) -> Vec<String> {
    let is_extra = |line: &str| {
        let sent = line.contains(" sent to ") && line.split(' ').next().is_some_and(|count| count.parse::<u32>().is_ok());
        let said = ["note: ", "WARN", "Processed a total of ", "Deleted topic ", "Consumer group '"];
        line.is_empty() || sent || said.iter().any(|beginning| line.starts_with(beginning))
    };
    let text = without_measured_columns(text);
    let mut lines: Vec<String> = text.lines().map(str::trim_end).filter(|line| !is_extra(line)).map(normalized).collect();
    lines.sort();
    lines
}

/// Masks times and broker IDs in the tables of `kafka-transactions.sh`, and removes the padding between columns.
fn without_measured_columns(text: &str) -> String {
    const MEASURED: [&str; 5] =
        ["Coordinator", "CoordinatorId", "LastTimestamp", "CurrentTransactionStartTimeMs", "TransactionDurationMs"];
    let mut header: Vec<String> = Vec::new();
    let mut lines = Vec::new();
    for line in text.lines() {
        let cells: Vec<String> = line.split('\t').map(|cell| cell.trim().to_owned()).collect();
        if cells.iter().any(|cell| cell == "ProducerId") {
            header.clone_from(&cells);
        } else if !line.contains('\t') {
            header.clear();
        }
        let shown = cells.iter().zip(&header).map(|(cell, name)| {
            let is_measured = MEASURED.contains(&name.as_str()) && cell.parse::<u64>().is_ok();
            if is_measured { "<N>" } else { cell.as_str() }
        });
        lines.push(if header.is_empty() { line.to_owned() } else { shown.collect::<Vec<_>>().join("\t") });
    }
    lines.join("\n")
}

/// Replaces times with `<TIME>`, IDs with `<ID>`, and the broker IDs that Kafka chose with `<N>`.
fn normalized(line: &str) -> String {
    let marks = [
        ("CreateTime:", "<TIME>"),
        ("commitTimestamp\":", "<TIME>"),
        ("topicId\":\"", "<ID>"),
        ("TopicId: ", "<ID>"),
        ("Leader: ", "<N>"),
        ("Replicas: ", "<N>"),
        ("Isr: ", "<N>"),
    ];
    // A new Kafka cluster sets `min.insync.replicas=1` explicitly, whereas the simulator treats that value as the default.
    let mut line = match line.split_once("Configs: ") {
        Some((before, configs)) => {
            let mut configs: Vec<_> = configs.split(',').filter(|config| *config != "min.insync.replicas=1").collect();
            configs.sort_unstable();
            format!("{before}Configs: {}", configs.join(",")).trim_end().to_owned()
        }
        None => line.to_owned(),
    };
    for (name, mark) in marks {
        let Some(start) = line.find(name).map(|start| start + name.len()) else { continue };
        let rest = line.split_off(start);
        let end = rest.find(|letter: char| matches!(letter, '\t' | '"' | ',' | '}') && !(mark == "<N>" && letter == ','));
        let (value, behind) = rest.split_at(end.unwrap_or(rest.len()));
        let is_kept = mark == "<N>" && !value.starts_with(|letter: char| letter.is_ascii_digit());
        line += if is_kept { value } else { mark };
        line += behind;
    }
    line
}

#[test]
fn the_shell_answers_as_kafka_does() {
    let cases = include_str!("../data/kafka-cli.jsonl");
    let mut wrong = Vec::new();
    for case in cases.lines() {
        let case: Value = serde_json::from_str(case).expect("a case is a line of JSON");
        let text = |key: &str| case.get(key).and_then(Value::as_str).unwrap_or_default();
        let name = text("name");
        let folder = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("kafka-cli").join(name);
        fs::create_dir_all(&folder).expect("a folder for the case");
        for (file, content) in case.get("files").and_then(Value::as_object).into_iter().flatten() {
            fs::write(folder.join(file), content.as_str().unwrap_or_default()).expect("its files can be written");
        }
        let (before, _) = shell(text("setup"), &folder);
        let (printed, status) = shell(&format!("{}{}", text("setup"), text("script")), &folder);
        let printed = printed.strip_prefix(&before).unwrap_or(&printed);
        let refused = text("refused");
        let is_right = if refused.is_empty() {
            let (ours, kafkas) = (comparable(printed), comparable(text("stdout")));
            let is_part = case.get("is-part").is_some() && !kafkas.is_empty() && kafkas.iter().all(|line| ours.contains(line));
            (is_part || ours == kafkas) && (status == Some(0) || before.contains("ERROR "))
        } else {
            printed.contains(refused) && status == Some(1)
        };
        if !is_right {
            wrong.push(format!("{name}: {}\n{printed}--- and Kafka: {refused}{}", text("script").trim_end(), text("stdout")));
        }
    }
    assert!(cases.lines().count() > 60);
    assert!(wrong.is_empty(), "{} differ:\n{}", wrong.len(), wrong.join("\n\n"));
}
