//! Tests that a running group must read new topics and partitions from their beginning.

use tribunal::Verdict;
use tribunal::check::Harm;
use tribunal_tests::run_text;

/// Creates `notes-b` after 3 s and its second partition after 9 s. A producer writes to `partition`
/// from second `from`.
fn verdict(consumers: &str, partition: &str, from: u32) -> Verdict {
    let text = format!(
        r#"name = "new-partitions"
        profile = "fast"
        duration = "20s"
        cluster = {{ brokers = 3, config = {{ "offsets.topic.num.partitions" = 1 }} }}
        topics = [{{ name = "notes-a" }}]
        admin = [
            {{ at = "3s", do = "create-topic notes-b partitions=1 replication-factor=1" }},
            {{ at = "9s", do = "create-partitions notes-b 2" }},
        ]
        producers = [{{ id = "p", start = "{from}s", topic = "{partition}", load = {{ from = "{from}s", until = "18s", rate = 5 }} }}]
        consumers = [{consumers}]"#
    );
    run_text(&text, 1).verdict
}

#[test]
fn skipping_start_of_new_partition_fails() {
    for (pattern, partition, from) in
        [("notes-.*", "notes-b-0", 4), ("notes-b.*", "notes-b-0", 4), ("notes-.*", "notes-b-1", 10)]
    {
        let consumer = format!(
            r#"{{ id = "c", group = "g", pattern = "{pattern}", config = {{ "metadata.max.age.ms" = 7000 }} }}"#
        );
        let verdict = verdict(&consumer, partition, from);
        assert!(
            verdict.failures().into_iter().any(|it| it.harm == Harm::Skipped),
            "{pattern}, {partition}: {verdict}"
        );
    }
}

#[test]
fn later_subscription_is_a_late_start() {
    let consumers = r#"{ id = "a", group = "g", topics = ["notes-a"] }, { id = "b", group = "g", topics = ["notes-b"], start = "6s" }"#;
    let mut verdict = verdict(consumers, "notes-b-0", 4);
    let harms = Vec::from_iter(verdict.failures().iter().map(|failure| failure.harm));
    assert_eq!((harms, verdict.impact().total(Harm::Skipped)), (vec![Harm::BeforeStart], 0));
    verdict.allow(&[Harm::Skipped]);
    // The group finds the second partition only during the recovery phase.
    assert!(verdict.is_passed() && verdict.recovery.after_run.as_millis() > 1_000, "{verdict}");
}
