//! Tests that a search reports runs in which the clients achieved little.

use tribunal::trial::batch::run_seeds;
use tribunal_tests::parse_valid;

use super::{CLUSTER, embedded, saved_scenario};

#[test]
fn reports_rejected_sends_and_stuck_consumers() {
    let rejected =
        CLUSTER.replace("keys = 8 }", "value-bytes = 200 }, config = { 'max.request.size' = 100 }");
    let slow = format!("{CLUSTER}processing = {{ per-record = '10s' }}");
    for (text, expected) in [(CLUSTER, [0, 0]), (&rejected, [2, 0]), (&slow, [0, 2])] {
        let batch = run_seeds(&parse_valid(text), 0..2);
        let runs = batch.run_counts().little_work;
        assert_eq!([runs.sends, runs.processing], expected);
        assert_eq!(batch.little_work_notes().is_empty(), expected == [0, 0]);
    }
}

#[test]
fn late_batches_commits_unlike_its_former_version() {
    let current = embedded("late-batches");
    let former = saved_scenario("late-batches");
    let seeds = 8_100_000..8_100_003;
    assert!(run_seeds(&former, seeds.clone()).run_counts().little_work.transactions >= 2);
    let batch = run_seeds(&current, seeds);
    assert_eq!(batch.run_counts().little_work.transactions, 0);
    assert!(batch.counts.transactions_committed >= 90, "{:?}", batch.counts);
}
