//! Tests the diagnosis that `explore` prints after a failing search.

use serde_json::{Value, json};

use crate::support::directory::Directory;

#[test]
fn only_a_failing_search_is_diagnosed() {
    let directory = Directory::new();
    let scenario = |acks: &str| {
        format!(
            "name = 'loss'
            duration = '8s'
            profile = 'fast'
            cluster = {{ brokers = 3 }}
            topics = [{{ name = 'o', replication-factor = 3, config = {{ 'min.insync.replicas' = 2 \
             }} }}]
            producers = [{{ id = 'p1', topic = 'o', config = {{ acks = '{acks}', 'enable.idempotence' = false }}, send = [{{ at \
             = '1.2s', value = 'E' }}] }}]
            faults = [
                {{ at = '1.1s', cut = ['leader(o-0)', 'followers(o-0)'], heal-after = '400ms' }},
                {{ at = '1.3s', crash = 'leader(o-0)', restart-after = '2s' }},
            ]
            expect = {{ holds = ['any-ack-durable'] }}"
        )
    };
    for (acks, fails) in [("1", true), ("all", false)] {
        directory.write("loss.toml", scenario(acks));
        let (status, text) =
            directory.run(&format!("explore loss.toml --seeds 3..4 --results {acks}.jsonl"));
        for command in [
            &format!("merge {acks}.jsonl"),
            "explore loss.toml --seeds 3..4 --find any-ack-durable",
        ] {
            assert_eq!(directory.run(command).1.contains("With acks=1"), fails, "{command}");
        }
        assert_eq!(
            (status != 0, text.contains("  Symptom  Data loss"), text.contains("  Cause ")),
            (fails, fails, fails),
            "{text}"
        );
        let results: Value =
            serde_json::from_str(&directory.run("explore loss.toml --seeds 3..4 --json").1)
                .expect("the output is JSON");
        assert_eq!(
            results.pointer("/diagnosis/0/kind"),
            fails.then_some(&json!("lost")),
            "{results}"
        );
    }
}
