//! Generates runs that have one known cause among harmless faults, and compares each diagnosis with
//! that cause.
//!
//! Each file in `benches/detection/causes` starts with the kind of its incident and the rules that
//! the diagnosis must name. A `|` separates rules that are equally correct. The causes are
//! model-labelled.

use std::path::Path;

use tribunal::Scenario;
use tribunal::trial::diagnosis::{Diagnosis, Experiments, Trigger};

/// The number of harmless faults in each run.
const HARMLESS: u64 = 3;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Score {
    /// The mechanism has the expected rules, and the trigger is minimal and has no harmless fault.
    Named,
    /// The incident is missing, its cause is unknown, or its trigger is not confirmed.
    Missed,
    /// The mechanism lacks an expected rule, or the trigger has a harmless fault.
    Wrong,
}

/// Returns the name and the text of each template.
pub fn templates(directory: &Path) -> Vec<(String, String)> {
    let files = std::fs::read_dir(directory).expect("the directory exists").flatten();
    let read = |file: std::fs::DirEntry| {
        (
            file.file_name().display().to_string(),
            std::fs::read_to_string(file.path()).expect("the template is text"),
        )
    };
    let mut templates: Vec<_> = files.map(read).collect();
    templates.sort();
    templates
}

fn harmless_fault(number: u64, millis: u64) -> String {
    let random = number.wrapping_mul(0x9E37_79B9_7F4A_7C15) >> 24;
    let (broker, other, size) = (random % 3 + 1, (random + 1) % 3 + 1, random / 3 % 5 + 1);
    let action = match random / 15 % 4 {
        0 => format!("pause = 'b{broker}'\nresume-after = '{size}ms'"),
        1 => format!(
            "delay = {{ from = 'b{broker}', to = 'b{other}', by = '{size}ms' }}\nheal-after = '1s'"
        ),
        2 => format!(
            "delay = {{ from = 'b{broker}', to = 'k1', by = '{}ms' }}\nheal-after = '1s'",
            20 + size
        ),
        _ => format!("clock-drift = {{ process = 'b{broker}', ppm = {size}0 }}\nheal-after = '1s'"),
    };
    format!("\n[[faults]]\nat = '{}ms'\n{action}\n", 1_000 + random / 60 % (millis - 2_100))
}

/// Diagnoses one run of a template, and returns the score and the text of the incident.
pub fn score(template: &str, seed: u64) -> (Score, String) {
    let header = |key| {
        template.lines().find_map(|line| line.strip_prefix(key)).expect("the template has a header")
    };
    let base = Scenario::read(template, "cause.toml").expect("the template is valid");
    let first = (seed + template.len() as u64 * 1_000) * HARMLESS;
    let faults: String = (first..first + HARMLESS)
        .map(|number| harmless_fault(number, base.duration.as_millis()))
        .collect();
    let scenario = Scenario::read(&format!("{template}{faults}"), "cause.toml")
        .expect("the harmless faults are valid");
    let diagnosis = Diagnosis::from_seed(&scenario, seed);
    let Some(mut incident) = diagnosis
        .incidents
        .iter()
        .find(|incident| incident.kind.incident_name() == header("# kind: "))
        .cloned()
    else {
        return (Score::Missed, "The run has no incident of this kind.".to_owned());
    };
    Experiments::new(&scenario, &diagnosis, Experiments::DEFAULT_BUDGET).test(&mut incident);
    let score = match (&incident.mechanism, &incident.trigger) {
        (Some(mechanism), Trigger::Minimal(faults)) => {
            let has_rules = header("# rules: ").split(' ').all(|choices| {
                mechanism.rules().any(|rule| choices.split('|').any(|choice| choice == rule))
            });
            let is_known = |text: &String| {
                base.faults.iter().any(|fault| fault.description.sentence() == *text)
            };
            if has_rules && faults.iter().all(is_known) { Score::Named } else { Score::Wrong }
        }
        _ => Score::Missed,
    };
    (score, incident.to_string())
}
