//! Tests consume-transform-produce applications, including when an input counts as processed and
//! which outputs are duplicated or lost.

use tribunal::check::Status;
use tribunal::event::{ClientFact, Fact};
use tribunal::trial::Outcome;

use super::{client_events, run};

/// Runs an application that reads `orders` and writes its results to `alarms`, which `c2` consumes.
fn run_pipeline(processing: &str, extra_toml: &str) -> Outcome {
    run(&format!(
        "[[topics]]\nname = \"alarms\"\nreplication-factor = 3\n[[consumers]]\nid = \"c1\"\n\
         group = \"g1\"\ntopics = [\"orders\"]\n\
         config = {{ \"auto.offset.reset\" = \"earliest\", \"max.poll.records\" = 5 }}\n\
         processing = {{ {processing} }}\n[[consumers]]\nid = \"c2\"\nassign = [\"alarms-0\"]\n\
         from = \"beginning\"\n{extra_toml}"
    ))
}

#[test]
fn commits_input_only_after_output_is_acked() {
    for commit in ["after", "after-async", "each"] {
        let outcome =
            run_pipeline(&format!("commit = \"{commit}\", writes = {{ topic = \"alarms\" }}"), "");
        assert!(outcome.checks.iter().all(|check| check.status != Status::Violated), "{commit}");
        let (mut sent, mut acknowledged, mut processed, mut committed) =
            (0_u64, 0_u64, 0_u64, 0_u64);
        for event in client_events(&outcome, 2) {
            match &event.fact {
                Fact::Client(ClientFact::SendInvoked { record, .. }) => {
                    let value = record
                        .value
                        .as_deref()
                        .map(String::from_utf8_lossy)
                        .expect("no tombstone was read");
                    assert!(value.starts_with("p1-") && value.contains(" from orders-"), "{value}");
                    sent += 1;
                }
                Fact::Client(ClientFact::SendAcknowledged { .. }) => acknowledged += 1,
                Fact::Client(ClientFact::RecordProcessed { .. }) => {
                    processed += 1;
                    assert!(
                        processed <= acknowledged,
                        "{commit}: a record is processed before its output is acknowledged"
                    );
                }
                Fact::Client(ClientFact::CommitInvoked { .. }) => {
                    committed += 1;
                    assert_eq!(
                        sent, processed,
                        "{commit}: a commit started with outputs still pending"
                    );
                }
                _ => {}
            }
        }
        assert!(
            processed > 100 && committed > 20,
            "{commit}: {processed} records, {committed} commits"
        );
        let read = client_events(&outcome, 3)
            .filter(|event| matches!(event.fact, Fact::Client(ClientFact::PollReturned { .. })))
            .count();
        assert!(read > 20, "{commit}: the output was read in only {read} polls");
    }
}

#[test]
fn filtered_records_are_processed_immediately() {
    let sends = "[[producers]]\nid = \"p2\"\ntopic = \"orders\"\n\
                 send = [{ at = \"5s\", key = \"s1\", value = \"71\" },\n\
                 { at = \"5.1s\", key = \"s1\", value = \"98\" }, { at = \"5.2s\", key = \"s1\" \
                 }]\n";
    let outcome =
        run_pipeline("commit = \"after\", writes = { topic = \"alarms\", above = 90 }", sends);
    let outputs: Vec<_> = client_events(&outcome, 3)
        .filter_map(|event| match &event.fact {
            Fact::Client(ClientFact::SendInvoked { record, .. }) => Some(record.value.clone()),
            _ => None,
        })
        .collect();
    let [Some(value)] = outputs.as_slice() else { panic!("{outputs:?}") };
    assert!(value.starts_with(b"98 from orders-"), "{value:?}");
    assert_eq!(
        outcome.counts.processed,
        outcome.counts.acked - 1,
        "every record that was read is processed"
    );
}

#[test]
fn crash_between_output_and_commit_duplicates_output() {
    let fault =
        "[[faults]]\nafter = \"c1 processed 8\"\ncrash = \"c1\"\nrestart-after = \"500ms\"\n";
    let outcome = run_pipeline("commit = \"after\", writes = { topic = \"alarms\" }", fault);
    let mut values: Vec<_> = client_events(&outcome, 2)
        .filter_map(|event| match &event.fact {
            Fact::Client(ClientFact::SendInvoked { record, .. }) => record.value.clone(),
            _ => None,
        })
        .collect();
    let total = values.len();
    values.sort();
    values.dedup();
    assert!(values.len() < total, "expected duplicates among the {total} outputs");
    let has_passed = |name: &str| {
        outcome.checks.iter().any(|check| check.name == name && check.status == Status::Ok)
    };
    assert!(
        has_passed("processed-at-least-once") && has_passed("no-duplicates"),
        "the application's duplicates fail no check"
    );
}

/// A missing output record does not count as lost while the application is still running. The
/// output counts as lost once the application has crashed and its consumer group has moved past the
/// input record.
#[test]
fn failed_write_leaves_input_unprocessed() {
    let processing = "commit = \"after\", promise = \"at-least-once\", writes = { topic = \
                      \"alarms\", config = { \"max.request.size\" = 60 } }";
    let fault = "[[faults]]\nat = \"3s\"\ncrash = \"c1\"\nrestart-after = \"500ms\"\n";
    let outcome = run_pipeline(processing, fault);
    assert_eq!(outcome.counts.processed, 0);
    assert!(outcome.counts.failed > 50, "{}", outcome.counts.failed);
    let violated: Vec<_> = outcome
        .checks
        .iter()
        .filter(|check| check.status == Status::Violated)
        .map(|check| check.name)
        .collect();
    assert_eq!(
        violated,
        ["processed-at-least-once", "healthy"],
        "the application's writes fail before any fault"
    );
}

/// Runs a scenario in which writes to `alarms` are rejected while b3 is down. The application waits
/// at most 400 ms for each output record to be acknowledged.
fn run_pipeline_with_failing_writes(commit: &str, extra_toml: &str) -> Outcome {
    run(&format!(
        "[[topics]]\nname = \"alarms\"\nreplication-factor = 3\n\
         config = {{ \"min.insync.replicas\" = 3 }}\n[[consumers]]\nid = \"c1\"\ngroup = \"g1\"\n\
         topics = [\"orders\"]\nconfig = {{ \"auto.offset.reset\" = \"earliest\" }}\n\
         processing = {{ commit = \"{commit}\", writes = {{ topic = \"alarms\", config = {{ \
         \"request.timeout.ms\" = 300, \"delivery.timeout.ms\" = 400 }} }} }}\n[[faults]]\n\
         at = \"2s\"\ncrash = \"b3\"\nrestart-after = \"3s\"\n{extra_toml}"
    ))
}

#[test]
fn commit_after_failed_write_skips_records() {
    for commit in ["after", "each", "after-async"] {
        let outcome = run_pipeline_with_failing_writes(commit, "");
        let check = outcome
            .checks
            .iter()
            .find(|check| check.name == "processed-at-least-once")
            .expect("the outcome includes the check");
        assert!(outcome.counts.processed < outcome.counts.reads, "{commit}: {:?}", outcome.counts);
        assert_eq!(check.status, Status::Violated, "{commit}: {check:?}");
    }
}
