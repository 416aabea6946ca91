//! Tests custom checks, which are defined by users of the library.

use tribunal::{
    ClientFact, CustomCheck, Duration, Event, Fact, ReplicaFact, RunState, Scenario, Status, Trial,
};

fn scenario() -> Scenario {
    Scenario::builder("orders")
        .toml("profile = 'fast'")
        .duration(Duration::from_secs(4))
        .topic("orders", |topic| topic.replication_factor(3))
        .producer("p1", "orders", |producer| producer.records_per_second(50))
        .build()
        .expect("the scenario is valid")
}

/// A check that compares each high watermark change with the cluster state before and after the
/// change.
#[derive(Default)]
struct Watermarks {
    cases: u64,
    /// The check fails if the high watermark reaches this offset.
    limit: Option<u64>,
}

impl CustomCheck for Watermarks {
    fn name(&self) -> &'static str {
        "watermarks"
    }

    fn before(&mut self, event: &Event, state: RunState<'_>) -> Result<(), String> {
        let Fact::Replica(ReplicaFact::HighWatermarkAdvanced { partition, new, .. }) = &event.fact
        else {
            return Ok(());
        };
        if state.partitions().all(|tracked| tracked != *partition) {
            return Ok(()); // skip the metadata log
        }
        let end = state.committed_end(*partition);
        if end < *new { Ok(()) } else { Err(format!("{new} was committed before: {end}")) }
    }

    fn after(&mut self, event: &Event, state: RunState<'_>) -> Result<(), String> {
        let Fact::Replica(ReplicaFact::HighWatermarkAdvanced { partition, new, .. }) = &event.fact
        else {
            return Ok(());
        };
        let Some(metadata) = state.metadata(*partition) else { return Ok(()) };
        self.cases += 1;
        let last = new.previous().expect("an advanced high watermark is above 0");
        let is_replicated = metadata
            .isr
            .iter()
            .all(|broker| state.log_end(broker, *partition).is_some_and(|end| end >= *new));
        if !is_replicated
            || state.committed(*partition, last).is_none()
            || !state.is_readable(*partition, last)
        {
            return Err(format!("{last} is not on the whole ISR"));
        }
        match self.limit {
            Some(limit) if new.0 > limit => Err(format!("{new} is above the limit")),
            _ => Ok(()),
        }
    }

    fn cases(&self) -> u64 {
        self.cases
    }
}

#[test]
fn custom_check_sees_state_before_and_after_event() {
    let outcome = Trial::new(&scenario()).with_check(Watermarks::default).run(1);
    let custom = outcome.check("watermarks").expect("the outcome includes the custom check");
    assert_eq!(custom.status, Status::Ok, "{}", custom.detail);
    let outcome = Trial::new(&scenario())
        .with_check(|| Watermarks { limit: Some(20), ..Watermarks::default() })
        .run(1);
    let custom = outcome.check("watermarks").expect("the outcome includes the custom check");
    assert!(
        custom.status == Status::Violated
            && custom.detail.contains("above the limit")
            && custom.step.is_some(),
        "{custom:?}"
    );
}

#[test]
fn custom_check_runs_on_many_seeds_and_must_be_exercised() {
    assert_eq!(
        Trial::new(&scenario()).with_check(Watermarks::default).run_seeds(0..6).failures,
        []
    );
    let limited = || Watermarks { limit: Some(20), ..Watermarks::default() };
    let batch = Trial::new(&scenario()).with_check(limited).run_seeds(0..6);
    assert_eq!((batch.failed, batch.failures_by_check().len()), (6, 1));

    /// A check that counts reads. This scenario has no reads, so the count stays at zero.
    #[derive(Default)]
    struct Reads(u64);

    impl CustomCheck for Reads {
        fn name(&self) -> &'static str {
            "reads"
        }

        fn after(&mut self, event: &Event, _state: RunState<'_>) -> Result<(), String> {
            self.0 +=
                u64::from(matches!(event.fact, Fact::Client(ClientFact::PollReturned { .. })));
            Ok(())
        }

        fn cases(&self) -> u64 {
            self.0
        }
    }

    let batch = Trial::new(&scenario()).with_check(Reads::default).run_seeds(0..3);
    assert!(
        batch.failed == 1
            && batch.failures.iter().all(|failure| failure.detail.contains("nothing was tested")),
        "{batch:?}"
    );
}
