//! Tests that searches generate the faults of their model, and that their runs can be replayed.

use std::time::Duration;

use tribunal::config::IsolationLevel;
use tribunal::target::leader;
use tribunal::{
    Acks, ChaosKind, Commit, CustomCheck, Event, Fact, FaultFact, FaultModel, RunState, Scenario,
    Simulation, Status, Trial, testing,
};
use tribunal_tests::{first_or_all, parse_valid};

use super::panic_message;
use super::{durable, shop};

const REPLICAS: &str = include_str!("../../../examples/exhaustive/replicas.toml");

/// A check that cannot be forked, and that fails if two faults are active at once.
#[derive(Default)]
struct OneFault {
    active: u32,
    faults: u64,
}

impl CustomCheck for OneFault {
    fn name(&self) -> &'static str {
        "one-fault"
    }

    fn after(&mut self, event: &Event, _: RunState<'_>) -> Result<(), String> {
        match event.fact {
            Fact::Fault(FaultFact::FaultStruck { .. }) => {
                (self.active, self.faults) = (self.active + 1, self.faults + 1);
            }
            Fact::Fault(FaultFact::FaultHealed { .. }) => self.active -= 1,
            _ => {}
        }
        if self.active > 1 { Err("two faults overlap".to_owned()) } else { Ok(()) }
    }

    fn cases(&self) -> u64 {
        self.faults
    }
}

#[test]
fn every_search_respects_the_overlap() {
    let (busy, small) = (shop(|till| till), parse_valid(REPLICAS));
    let trial = |scenario| {
        Trial::new(scenario)
            .with_check(OneFault::default)
            .cases(6)
            .shrink_failures(false)
            .save_regressions(false)
    };
    for overlap in first_or_all([1, 2]) {
        let model = FaultModel::new([ChaosKind::Pause]).overlap(overlap);
        for result in [trial(&busy).check_random(&model), trial(&small).check_exhaustive(&model, 2)]
        {
            assert_eq!(
                result.as_ref().err().map(|failure| failure.failure().check),
                (overlap == 2).then_some("one-fault"),
                "{result:?}"
            );
        }
        let chaos = parse_valid(&format!(
            "{}[chaos]\nfrom = '1s'\nuntil = '5s'\nkinds = ['pause']\noverlap = {overlap}",
            busy.text
        ));
        assert_eq!(chaos.fault_model(), Some(model));
        assert_eq!(
            Trial::new(&chaos).with_check(OneFault::default).run_seeds(0..6).failed > 0,
            overlap == 2
        );
    }
}

#[test]
fn chaos_with_a_model_does_not_protect_the_only_replica() {
    let text = REPLICAS
        .replace("[[1, 2, 3]]", "[[1]]")
        .replace("randomness = \"none\"", "")
        .replace("replicas\" = 2", "replicas\" = 1");
    let kinds = "kinds = ['power-off', 'cut-brokers', 'reset-connections', 'delay-message', \
                 'producer-crash']";
    let failed = |keys| {
        tribunal::run_seeds(
            &parse_valid(&format!("{text}[chaos]\nfrom = '3s'\nuntil = '20s'\n{kinds}\n{keys}")),
            0..20,
        )
        .failures
    };
    let is_loss = |failure: &tribunal::Failure| failure.check == "any-ack-durable";
    assert!(failed("overlap = 1").iter().any(is_loss));
    assert!(!failed("every = '1s'\nlasts = ['0.1s', '2s']").iter().any(is_loss));
}

#[test]
fn model_that_cannot_be_generated_is_an_error() {
    let shop = shop(|till| till);
    for (model, message) in [
        (FaultModel::new([ChaosKind::ClientCrash]), "requires a consumer"),
        (FaultModel::new([ChaosKind::Voter]), "requires at least two controllers"),
        (FaultModel::new([]), "at least one kind"),
        (FaultModel::default().overlap(0), "from 1 to 8"),
    ] {
        assert!(
            durable(&shop)
                .check_random(&model)
                .is_err_and(|error| error.to_string().contains(message)),
            "{message}"
        );
    }
    assert!(
        panic_message(|| testing::faults_of(&shop, &[ChaosKind::ClientClose]))
            .contains("no target")
    );
}

#[test]
fn simulation_becomes_a_scenario_with_the_same_run() {
    let mut cluster = Simulation::new(&shop(|till| till.acks(Acks::All)), 3);
    assert!(
        panic_message(|| cluster.inject(|fault| fault.crash(&leader("orders", 0))))
            .contains("matches no process")
    );
    cluster.advance(Duration::from_secs(1));
    let pause = cluster.inject(|fault| fault.pause(&leader("orders", 0)));
    cluster.send("till", "bob", "a \"book\"");
    assert!(
        panic_message(|| cluster.advance_until(Duration::from_secs(2), |_| false))
            .contains("tribunal watch")
    );
    cluster.heal(pause);
    cluster.settle();
    let log = |run: RunState<'_>| {
        format!(
            "{:?}",
            run.stored("orders").map(|record| (record, record.time())).collect::<Vec<_>>()
        )
    };
    let (expected, scenario) = (log(cluster.state()), cluster.scenario());
    let outcome = Trial::new(&scenario).at_end("same", |run| log(run) == expected).run(3);
    assert!(
        expected.contains("bob")
            && outcome.check("same").is_some_and(|check| check.status == Status::Ok)
    );
}

#[test]
fn records_show_aborted_transactions_and_the_input_of_each_output() {
    [Commit::InTransaction, Commit::AfterProcessing, Commit::Auto]
        .into_iter()
        .for_each(check_pipeline);
}

fn check_pipeline(commit: Commit) {
    let pipeline = Scenario::builder("pipeline")
        .toml("profile = 'fast'")
        .duration(Duration::from_secs(3))
        .topic("in", |topic| topic)
        .topic("out", |topic| topic)
        .producer("till", "in", |till| {
            till.records_per_second(20)
                .transactions("till", Duration::from_millis(200))
                .abort_every(3)
        })
        .consumer("job", |job| {
            let job = job
                .group("jobs")
                .subscribe(["in"])
                .read_from_earliest()
                .isolation_level(IsolationLevel::ReadCommitted);
            job.commit(commit).writes_to("out", |producer| producer)
        });
    let mut cluster = Simulation::new(&pipeline.build().expect("the scenario is valid"), 1);
    cluster.settle();
    let run = cluster.state();
    assert!((1..run.written("in").len()).contains(&run.stored("in").len()));
    assert!(
        run.stored("out")
            .map(|output| run.input_of(output).map(tribunal::Record::number))
            .eq(run.stored("in").map(|input| Some(input.number())))
    );
    assert!(
        run.processed("in")
            .all(|record| record.group() == Some("jobs") && run.times_processed(record) == 1)
    );
}

#[test]
fn broker_that_halts_during_registration_is_restarted() {
    let impatient = parse_valid(&REPLICAS.replace("= 600000", "= 400"));
    let trial = Trial::new(&impatient)
        .at_end("full-isr", |run| run.isr("t", 0).is_some_and(|isr| isr.len() == 3));
    trial.check_exhaustive(&FaultModel::new([ChaosKind::Crash]), 1).expect("every broker returns");
}
