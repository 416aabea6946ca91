//! Tests that a report names the one harmful fault among five harmless ones, and that its printed
//! command gives its printed measure.

use serde_json::Value;
use tribunal_tests::generated::{Random, cases};

use crate::support::directory::Directory;

/// The kind of incident, and the fault that causes it. `#` stands for a random duration.
const HARMFUL: [(&str, &str); 16] = [
    ("stalled-writes", "crash = 'b1', restart-after = '#'"),
    ("stalled-reads", "crash = 'c1', restart-after = '#'"),
    ("stalled-writes", "power-off = 'b1', restart-after = '#'"),
    ("stalled-writes", "crash = 'b2', restart-after = '#'"),
    ("stalled-writes", "pause = 'b1', resume-after = '#'"),
    ("stalled-writes", "pause = 'b3', resume-after = '#'"),
    ("stalled-writes", "cut = ['b1', 'b2'], heal-after = '#'"),
    ("stalled-writes", "cut = ['app', 'b1'], heal-after = '#'"),
    ("stalled-writes", "cut = ['b1', ['app', 'b2', 'b3', 'k1']], heal-after = '#'"),
    ("stalled-writes", "delay = { from = 'app', to = 'b1', by = '4s' }, heal-after = '#'"),
    ("stalled-writes", "response = 'Produce=NOT_ENOUGH_REPLICAS,times=always', heal-after = '#'"),
    ("stalled-reads", "pause = 'c2', resume-after = '#'"),
    ("stalled-reads", "cut = ['c1', ['b1', 'b2', 'b3']], heal-after = '#'"),
    ("stalled-reads", "cut = ['c2', 'b1'], heal-after = '#'"),
    ("stalled-reads", "delay = { from = 'b1', to = 'c1', by = '4s' }, heal-after = '#'"),
    ("reprocessed", "crash = 'c2', restart-after = '#'"),
];

/// Faults that are too small to matter, or that hit a process on which nothing else depends.
const HARMLESS: [&str; 10] = [
    "crash = 'other', restart-after = '#'",
    "cut = ['other', ['b1', 'b2', 'b3']], heal-after = '#'",
    "delay = { from = 'b1', to = 'other', by = '2s' }, heal-after = '#'",
    "pause = 'k1', resume-after = '200ms'",
    "pause = 'b2', resume-after = '40ms'",
    "pause = 'app', resume-after = '30ms'",
    "delay = { from = 'b3', to = 'b1', by = '25ms' }, heal-after = '#'",
    "delay = { from = 'app', to = 'b2', by = '30ms' }, heal-after = '#'",
    "delay = { from = 'b2', to = 'k1', by = '50ms' }, heal-after = '#'",
    "clock-drift = { process = 'b1', ppm = 200 }, heal-after = '#'",
];

/// Returns a scenario and the times of its faults in microseconds. The first fault is harmful.
fn scenario(case: u64, harmful: &str) -> (String, Vec<u64>) {
    let mut random = Random(case);
    let start = random.between(2_000, 2_400) * 10;
    let mut faults = vec![(start, harmful)];
    let mut harmless = HARMLESS.to_vec();
    for index in 1..=5 {
        let fault = random.pick(&harmless);
        harmless.retain(|other| *other != fault);
        faults.push((start - 2_000 + random.between(0, 800) * 10 + index, fault));
    }
    let times = faults.iter().map(|(millis, _)| millis * 1_000).collect();
    let faults = faults.iter().map(|(at, fault)| {
        format!(
            "{{ at = '{at}ms', {} }}",
            fault.replace('#', &format!("{}s", random.between(5, 25)))
        )
    });
    let faults = Vec::from_iter(faults).join(",\n");
    let config =
        format!("config = {{ 'group.protocol' = '{}' }}", random.pick(&["classic", "consumer"]));
    let text = format!(
        "name = 'known'
        seed = {case}
        duration = '90s'
        cluster = {{ brokers = 3, config = {{ 'offsets.topic.num.partitions' = 1 }} }}
        topics = [{{ name = 't', assignment = [[1, 2, 3], [1, 3, 2]] }}]
        producers = [{{ id = 'app', topic = 't', load = {{ from = '17s', until = '36s', rate = 6, keys = 50 }} }}]
        consumers = [
            {{ id = 'c1', group = 'g', topics = ['t'], {config} }},
            {{ id = 'c2', group = 'g', topics = ['t'], {config} }},
            {{ id = 'other', assign = ['t-0'], from = 'beginning' }},
        ]
        faults = [{faults}]"
    );
    (text, times)
}

fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

/// Runs a command, and returns the incidents of a kind that concern a subject.
fn incidents(directory: &Directory, command: &str, kind: &str, subject: &str) -> Vec<Value> {
    let (_, text) = directory.run(&format!("{command} --json"));
    let run: Value = serde_json::from_str(&text).unwrap_or_else(|_| panic!("{command}: {text}"));
    let all = list(run.get("diagnosis").expect("the run has a diagnosis")).iter();
    all.filter(|it| it["kind"] == kind && it["subject"] == subject).cloned().collect()
}

#[test]
#[allow(clippy::indexing_slicing, reason = "a missing JSON key is null")]
fn cause_names_only_the_harmful_fault_and_remedy_has_its_printed_measure() {
    let directory = Directory::empty();
    let [mut runs, mut remedies] = [0; 2];
    let mut wrong = Vec::new();
    for case in cases(2, 32) {
        let (kind, harmful) = HARMFUL[usize::try_from(case).unwrap_or(0) % HARMFUL.len()];
        let (text, times) = scenario(case, harmful);
        directory.write("known.toml", text);
        let found = incidents(
            &directory,
            "run known.toml",
            kind,
            if kind == "stalled-writes" { "app" } else { "g" },
        );
        // A consumer that crashes right after a commit repeats nothing.
        let Some(incident) = found.first() else {
            assert_eq!(kind, "reprocessed", "case {case} has no incident");
            continue;
        };
        runs += 1;
        let printed = list(&incident["rows"]).iter().take_while(|row| row["label"] != "Steps");
        let cause = format!(
            "{} {}",
            incident["mechanism"]["explanation"],
            Value::from_iter(printed.cloned())
        );
        let is_named =
            |time: &u64| cause.contains(&format!(" {}", tribunal_core::time::Instant(*time)));
        if !is_named(&times[0]) || times[1..].iter().any(is_named) {
            wrong.push(format!("case {case} with faults at {times:?}: {cause}"));
        }

        let (_, report) = directory.run("run known.toml --budget 2000000");
        let mut lines = report.lines().map(str::trim);
        let Some(command) = lines.find_map(|line| line.strip_prefix("tribunal ")) else { continue };
        remedies += 1;
        let (_, measure) = report.split_once(" → ").unwrap_or_else(|| panic!("{report}"));
        if !measure.starts_with(&actual_measure(&directory, command, &report)) {
            wrong.push(format!("case {case} has another measure: {report}"));
        }
    }
    println!("{runs} causes and {remedies} remedies, of which {} are wrong", wrong.len());
    assert!(wrong.is_empty() && remedies > 0, "{}", wrong.join("\n"));
}

/// Runs the command of a report's remedy, and formats the measure that the report names.
fn actual_measure(directory: &Directory, command: &str, report: &str) -> String {
    let measures = [
        ("Longest wait of app:", "wait_us", "app"),
        ("Longest wait of g:", "wait_us", "g"),
        ("Longest wait of other:", "wait_us", "other"),
        ("Longest rebalance of g:", "rebalances", "g"),
        ("Records that g processed again:", "reprocessed", "g"),
    ];
    let (first, _) = report.split_once(" → ").unwrap_or_default();
    let (_, kind, subject) = measures
        .iter()
        .find(|(name, ..)| first.contains(name))
        .unwrap_or_else(|| panic!("{report}"));
    let amount = if *kind == "rebalances" {
        let length = |it: &Value| {
            list(&it["waited"]).iter().filter_map(|it| it["length_us"].as_u64()).sum::<u64>()
        };
        incidents(directory, command, kind, subject).iter().map(length).max()
    } else {
        let (_, output) = directory.run(&format!("{command} --json"));
        let json: Value = serde_json::from_str(&output).expect("the output is JSON");
        let mut clients = list(&json["verdict"]["clients"]).iter();
        clients
            .find(|client| client["name"] == *subject)
            .and_then(|client| client["harm"][kind].as_u64())
    };
    if *kind == "reprocessed" {
        return format!("{}.", amount.unwrap_or(0));
    }
    match amount.filter(|micros| *micros > 0).map(|micros| micros / 100_000) {
        None => "under 1 s".to_owned(),
        Some(tenths) if tenths % 10 == 0 => format!("{} s", tenths / 10),
        Some(tenths) => format!("{}.{} s", tenths / 10, tenths % 10),
    }
}

#[test]
#[ignore = "slow"]
fn search_prints_a_fix_only_if_it_then_passes() {
    let search = "explore safe-settings --seeds 0..20 --set producer.shop.acks=1";
    let (_, report) = Directory::empty().run(search);
    assert!(
        report.contains("set acks=all") && report.contains("All 20 runs then pass"),
        "{report}"
    );
    let (_, report) =
        Directory::empty().run(&format!("{search} --set producer.shop.enable.idempotence=false"));
    assert!(report.contains("FAILED") && !report.contains("  Fix "), "{report}");
}
