//! Follows the fixes and triggers in the reports of generated runs, as a user would.

use std::collections::BTreeMap;

use serde_json::Value;
use tribunal_core::check;
use tribunal_core::trial::diagnosis::Diagnosis;
use tribunal_core::trial::verdict::Standing;
use tribunal_tests::generated::{cases, list};

use super::generated_reports::{GeneratedRun, unplain_sentences};

const SECOND: u64 = 1_000_000;

/// The subject of a report.
enum Harm {
    /// A client's role and name, and a kind of harm.
    Entry([String; 3]),
    Failure,
    /// An incident that no client's line shows, such as a partition without a leader.
    Incident(Value),
}

/// The harm in the JSON of a run.
struct Harms {
    amounts: BTreeMap<[String; 3], u64>,
    /// The checks and guarantees that fail the run.
    failures: Vec<Value>,
    incidents: Vec<Value>,
}

fn items(value: &Value) -> Vec<Value> {
    value.as_array().cloned().unwrap_or_default()
}

impl Harms {
    fn new(run: &Value) -> Self {
        let mut amounts = BTreeMap::new();
        for client in items(&run["verdict"]["clients"]) {
            for (kind, amount) in client["harm"].as_object().into_iter().flatten() {
                let [role, name] = ["role", "name"].map(|key| client[key].as_str().unwrap_or(""));
                amounts.insert([role, name, kind].map(str::to_owned), amount.as_u64().unwrap_or(0));
            }
        }
        let failures = items(&run["verdict"]["failures"]);
        let failures = failures.iter().map(|failure| failure["check"].clone()).collect();
        Self { amounts, failures, incidents: items(&run["diagnosis"]) }
    }

    fn amount(&self, entry: &[String; 3]) -> u64 {
        self.amounts.get(entry).copied().unwrap_or(0)
    }

    /// Returns the longest wait among the incidents with the kind and the subject of `incident`.
    fn longest(&self, incident: &Value) -> Option<u64> {
        let is_similar =
            |other: &&Value| ["kind", "subject"].iter().all(|key| other[key] == incident[key]);
        let length = |other: &Value| {
            items(&other["waited"]).iter().filter_map(|part| part["length_us"].as_u64()).sum()
        };
        self.incidents.iter().filter(is_similar).map(length).max()
    }

    /// Returns whether `after` lacks the harm. A time has to fall by half, because a rerun keeps
    /// the other faults' waits.
    fn is_removed(&self, harm: &Harm, after: &Self) -> bool {
        match harm {
            Harm::Entry(entry @ [.., kind]) if kind.ends_with("_us") => {
                after.amount(entry) * 2 <= self.amount(entry)
            }
            Harm::Entry(entry) => after.amount(entry) == 0,
            Harm::Failure => self.failures.iter().any(|failure| !after.failures.contains(failure)),
            Harm::Incident(incident) => after.longest(incident).is_none_or(|length| {
                length > 0 && length * 2 <= self.longest(incident).unwrap_or(0)
            }),
        }
    }

    fn doubled<'a>(&self, after: &'a Self) -> Vec<&'a [String; 3]> {
        let doubled = after.amounts.iter().filter(|(entry @ [role, name, kind], amount)| {
            // A lag is listed only if it exceeds the wait, and no time is listed below a second.
            let wait = self.amount(&[role.clone(), name.clone(), "wait_us".to_owned()]);
            let least = match kind.as_str() {
                "lag_us" => wait.max(SECOND),
                "wait_us" => SECOND,
                _ => 0,
            };
            **amount > 0 && **amount >= 2 * self.amount(entry).max(least)
        });
        doubled.map(|(entry, _)| entry).collect()
    }
}

/// Returns the lines of the row with this label, without the label.
fn row<'a>(report: &'a str, label: &str) -> Vec<&'a str> {
    let mut lines = report.lines().skip_while(|line| !line.starts_with(&format!("  {label} ")));
    let first = lines.next().into_iter();
    let all = first.chain(lines.take_while(|line| line.starts_with("     ")));
    all.filter_map(|line| line.get(11..)).collect()
}

fn reported_harm(report: &str, diagnosis: &Diagnosis, run: &Harms) -> Harm {
    let Some(incident) = diagnosis.incidents.iter().find(|own| report.contains(&own.symptom))
    else {
        return Harm::Failure;
    };
    let is_rebalance = incident.kind == check::Harm::Rebalances;
    let Some(entry) = incident.entry(&diagnosis.impact).filter(|_| !is_rebalance) else {
        let json = run.incidents.iter().find(|json| json["symptom"] == *incident.symptom);
        let json = json.filter(|_| incident.standing != Standing::Fails);
        return json.cloned().map_or(Harm::Failure, Harm::Incident);
    };
    let role = entry.client.role.text();
    let kind = match entry.kind {
        check::Harm::Wait => "wait_us".to_owned(),
        check::Harm::Lag => "lag_us".to_owned(),
        kind => kind.name().replace('-', "_"),
    };
    Harm::Entry([role.to_owned(), entry.client.name.clone(), kind])
}

/// Parses a time such as `1500ms` or `2.044326s`, and drops its microseconds.
fn millis(time: &str) -> Option<u64> {
    if let Some(millis) = time.strip_suffix("ms") {
        return millis.split('.').next()?.parse().ok();
    }
    let seconds = time.strip_suffix('s')?;
    let (whole, fraction) = seconds.split_once('.').unwrap_or((seconds, ""));
    format!("{whole}{fraction:0<3.3}").parse().ok()
}

/// Writes out the run's faults, and returns the verdict without those that start at these times.
fn without_faults(run: &GeneratedRun, times: &[u64]) -> Harms {
    run.ask(&format!("shrink {} --script-only -o script.toml", run.arguments));
    let file = run.directory.path().join("script.toml");
    let text = std::fs::read_to_string(&file).unwrap_or_else(|_| run.scenario.text.clone());
    let mut tables: toml::Table = text.parse().expect("the script is valid TOML");
    list(&mut tables, "faults").retain(|fault| {
        let at = fault.get("at").and_then(toml::Value::as_str).and_then(millis);
        !at.is_some_and(|at| times.contains(&at))
    });
    tables.remove("expect");
    std::fs::write(file, tables.to_string()).expect("the directory is writable");
    Harms::new(&run.json("run script.toml"))
}

#[test]
fn fixes_and_triggers_of_generated_runs_hold_when_they_are_followed() {
    let (mut problems, mut fixes, mut triggers) = (Vec::new(), 0, 0);
    for case in cases(3, 200) {
        let run = GeneratedRun::new(case);
        let Some(report) = run.report("--budget 2000000") else { continue };
        let before = Harms::new(&run.json(&format!("run {}", run.arguments)));
        let diagnosis = Diagnosis::from_seed(&run.scenario, run.scenario.seed);
        let harm = reported_harm(&report, &diagnosis, &before);
        let mut add = |problem: String| {
            println!("# case {case}: {problem}\n{}\n{report}", run.scenario.text);
            problems.push(format!("case {case}: {problem}"));
        };

        let fix = row(&report, "Fix");
        if let Some(command) = fix.iter().find_map(|line| line.strip_prefix("tribunal ")) {
            fixes += 1;
            let after = Harms::new(&run.json(command));
            if !before.is_removed(&harm, &after) {
                add("the fix leaves the harm".to_owned());
            }
            before.doubled(&after).iter().for_each(|entry| add(format!("it doubles {entry:?}")));
        }
        let trigger = row(&report, "Trigger");
        let start = |line: &&str| millis(line.strip_prefix("At ")?.split_once(", ")?.0);
        let times = Vec::from_iter(trigger.iter().filter_map(start));
        if !times.is_empty() {
            triggers += 1;
            if !before.is_removed(&harm, &without_faults(&run, &times)) {
                add("the harm remains without the faults of the trigger".to_owned());
            }
        }
        [fix, trigger].concat().into_iter().flat_map(unplain_sentences).for_each(add);
    }
    println!("# {fixes} fixes and {triggers} triggers");
    assert!(fixes + triggers > 0 && problems.is_empty(), "{problems:#?}");
}
