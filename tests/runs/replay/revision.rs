//! Tests that a released run changes only together with the simulator revision, and that a changed
//! run is detected.

use std::path::Path;

use tribunal::trace::fingerprint::RunDigest;
use tribunal::trace::{PROGRAM, REVISION};
use tribunal::trial::diagnosis::{Diagnosis, Experiments};
use tribunal::{Scenario, Trace};
use tribunal_core::internal::{has_applications, trace_scenario};
use tribunal_tests::{files_below, run_text, sample};

const OLDEST_TRACE: &str = "data/released/ce751cb2/lost-ack.trace.gz";

fn open(path: &Path) -> (Trace, Scenario) {
    let trace = Trace::read(path).expect("a released trace opens");
    let run = trace.run().expect("a trace starts with its scenario");
    let scenario = trace_scenario(&trace, run).unwrap_or_else(|error| panic!("{error}"));
    (trace, scenario)
}

#[test]
fn changed_run_has_a_new_revision_and_is_detected() {
    let mut files = files_below(Path::new("data/released"), "gz");
    files.retain(|file| file.to_string_lossy().ends_with(".trace.gz"));
    assert!(!files.is_empty());
    for file in sample(files, 4) {
        let (trace, scenario) = open(&file);
        if has_applications(&scenario, &trace.events) {
            continue;
        }
        let seed = trace.run().expect("a trace starts with its scenario").seed;
        let rerun = RunDigest::from_events(tribunal::run(&scenario, seed).events());
        let is_changed = rerun != RunDigest::from_events(&trace.events);
        let name = file.display();
        assert!(!is_changed || trace.revision() < Some(REVISION), "{name}: increase REVISION");
        assert_eq!(scenario.is_changed_run(), is_changed, "{name}");
    }
}

#[test]
fn no_fix_is_tested_on_a_changed_run() {
    let (trace, scenario) = open(Path::new(OLDEST_TRACE));
    assert!(scenario.is_changed_run());
    let tested_seeds = |scenario: &Scenario| {
        let diagnosis = Diagnosis::from_trace(scenario, &trace);
        let mut incident = diagnosis.incidents.first().expect("a record was lost").clone();
        Experiments::new(scenario, &diagnosis, Experiments::DEFAULT_BUDGET).test(&mut incident);
        incident.fix.map_or(0, |fix| fix.seeds)
    };
    assert_eq!(tested_seeds(&scenario), 0);
    assert!(tested_seeds(&scenario.for_new_runs()) > 0);
}

#[test]
fn digest_in_saved_fingerprints_never_changes() {
    let (trace, _) = open(Path::new(OLDEST_TRACE));
    assert_eq!(format!("{:06x}", RunDigest::from_events(&trace.events).value()), "63b100");
}

#[test]
fn trace_file_keeps_its_revision() {
    let file = Path::new(env!("CARGO_TARGET_TMPDIR")).join("revision.trace");
    let new = run_text("name = \"idle\"\nduration = \"1s\"\ncluster = { brokers = 1 }", 1)
        .trace
        .expect("the trace is kept");
    let (old, _) = open(Path::new(OLDEST_TRACE));
    for (trace, expected) in [(new, (PROGRAM, Some(REVISION))), (old, ("0.1.0", None))] {
        trace.write(&file).expect("the directory is writable");
        let saved = Trace::read(&file).expect("the trace opens");
        assert_eq!((saved.version(), saved.revision()), expected);
    }
}
