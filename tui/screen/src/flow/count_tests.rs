//! Compares the counts in the last frame with the verdict, over runs with random faults.

use std::ops::Range;

use tribunal_core::check::Harm;
use tribunal_core::event::counted;
use tribunal_core::trace::View;
use tribunal_core::{Scenario, Trial};

use super::{Flow, FlowInput, StepKind};

/// Returns the seeds of the test. `TRIBUNAL_CASES=5000..6000` selects other seeds.
#[allow(clippy::disallowed_methods, reason = "the variable selects only the cases")]
fn cases() -> Range<u64> {
    let Ok(range) = std::env::var("TRIBUNAL_CASES") else {
        return 0..tribunal_tests::quick_or(2, 200);
    };
    let bounds =
        range.split_once("..").and_then(|(from, to)| Some(from.parse().ok()?..to.parse().ok()?));
    bounds.expect("TRIBUNAL_CASES is a range such as 0..100")
}

/// Returns a scenario with safe and unsafe clients. The bits of the seed select the settings.
fn scenario(seed: u64) -> Scenario {
    let pick = |bit: u32, values: [&'static str; 2]| {
        let [unset, set] = values;
        if seed >> bit & 1 == 0 { unset } else { set }
    };
    let (reset, replicas) = (pick(0, ["latest", "earliest"]), pick(3, ["2", "1"]));
    let (retention, policy) = (pick(1, ["1000", "-1"]), pick(2, ["delete", "compact"]));
    let mut text = format!(
        r#"
        name = "counts"
        profile = "fast"
        duration = "12s"
        [cluster]
        brokers = 3
        controllers = 1
        config = {{ "offsets.topic.num.partitions" = 1 }}
        [[topics]]
        name = "orders"
        partitions = 2
        replication-factor = {replicas}
        [topics.config]
        "unclean.leader.election.enable" = true
        "cleanup.policy" = "{policy}"
        "retention.ms" = {retention}
        "segment.ms" = 500
        [[consumers]]
        id = "c1"
        group = "packers"
        topics = ["orders"]
        config = {{ "auto.offset.reset" = "{reset}" }}
        processing = {{ per-record = "1ms", commit = "after" }}
        [chaos]
        from = "2s"
        until = "7s"
        every = "400ms"
        lasts = ["200ms", "3s"]
        kinds = ["crash", "power-off", "replace-disk", "cut", "cut-one-way", "client-crash"]
        "#
    );
    for acks in ["0", "1", "all"] {
        text += &format!(
            r#"
            [[producers]]
            id = "p{acks}"
            topic = "orders"
            config = {{ acks = "{acks}", "enable.idempotence" = false }}
            load = {{ from = "1s", until = "7s", rate = 10, keys = 8 }}
            "#
        );
    }
    Scenario::read(&text, "counts.toml").unwrap_or_else(|error| panic!("{error}"))
}

#[test]
fn last_frame_agrees_with_the_verdict() {
    let (mut lost, mut duplicated, mut skipped) = (0, 0, 0);
    for seed in cases() {
        let scenario = scenario(seed);
        let outcome = Trial::new(&scenario).with_client_summary().run(seed);
        let (trace, verdict) = (outcome.trace.expect("the trace is kept"), outcome.verdict);
        let (events, mut view) = (&trace.events, View::new());
        events.iter().for_each(|event| view.apply(event));
        let input = FlowInput {
            events,
            names: &trace.names(),
            scenario: Some(&scenario),
            violations: &[],
            is_as_written: true,
            is_brief: true,
        };
        let flow = Flow::with_walkthrough(input, Vec::new(), Some(&trace), None, None);
        let drawn = view.partitions().flat_map(|it| flow.history.lost(&view, it.partition));
        assert_eq!(drawn.count() as u64, verdict.lost_records, "seed {seed}");

        let skips = verdict.findings().into_iter().filter(|it| it.harm == Harm::Skipped);
        let compacted: u64 = verdict.impact().clients.iter().map(|it| it.compacted).sum();
        let skips = skips.map(|it| it.records).sum::<u64>() - compacted;
        let (losses, duplicates) = (verdict.lost_records, verdict.impact().total(Harm::Duplicated));
        // A run whose last event reveals a loss ends with that step instead of a result.
        let (last, caption) = flow.captioned_steps().next_back().expect("the run has steps");
        // The trace of a failed recovery phase also has the records that the phase sends.
        let phase =
            events.iter().filter(|it| trace.recovery_start().is_some_and(|at| it.step > at));
        let acked = outcome.counts.acked
            + phase.filter(|it| it.fact.name() == "SendAcknowledged").count() as u64;
        for (word, count, phrase) in [
            ("acknowledged", acked, format!(" {} ", counted(acked, "record"))),
            ("lost", losses, format!(", {losses} of them lost")),
            ("duplicate", duplicates, format!(", {} in", counted(duplicates, "duplicate"))),
            ("skipped", skips, format!("skipped {skips}")),
            ("compaction", compacted, format!("missed {compacted} to compaction")),
        ] {
            let agrees =
                if count == 0 { !caption.contains(word) } else { caption.contains(&phrase) };
            assert!(
                agrees || last.kind == StepKind::Loss,
                "seed {seed}: {count} {word}: {caption}"
            );
        }

        // The checks compare the logs themselves, so they are a second opinion on the index.
        let violations = |check| verdict.violations.iter().filter(move |it| it.check == check);
        let records = |check| -> u64 {
            let ranges = violations(check).filter_map(|it| it.subject.offsets.clone());
            ranges.map(|offsets| offsets.end.since(offsets.start)).sum()
        };
        assert_eq!(records("no-duplicates"), duplicates, "seed {seed}");
        assert!(losses == 0 || records("any-ack-durable") > 0, "seed {seed}");
        assert!(violations("no-duplicates").all(|it| it.subject.process.is_some()), "seed {seed}");
        (lost, duplicated, skipped) = (
            lost + losses,
            duplicated + duplicates,
            skipped + verdict.impact().total(Harm::Skipped),
        );
    }
    assert!(lost > 0 && duplicated > 0 && skipped > 0, "{lost}, {duplicated}, {skipped}");
}
