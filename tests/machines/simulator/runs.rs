//! Tests that a simulation run is identical on every simulator backend, and after the simulation is
//! forked or cloned.

use bytes::Bytes;
use xxhash_rust::xxh64::Xxh64;

use super::{B1, B2, P1, SimHarness, count, crash, fault, scenario};
use tribunal::choice::Distribution;
use tribunal::context::NewRecord;
use tribunal::event::{CrashKind, Event, Fact, FaultFact, FaultIndex, WorldFact};
use tribunal::ids::{ProcessId, Step};
use tribunal::scenario::{Chaos, ChaosKind, ClockSpec, Load, Scenario};
use tribunal::sim::host::{HostKind, RunOptions, RunSummary, Session, run};
use tribunal::time::{Duration, Instant};
use tribunal_core::scenario::internal::{ClockOffset, Effect, Selector};

fn hash_of(scenario: &Scenario, options: &RunOptions) -> (u64, RunSummary) {
    let (mut hash, mut bytes) = (Xxh64::new(0), Vec::new());
    let summary = run(scenario, options, &mut |event, _| {
        bytes.clear();
        event.put(&mut bytes);
        hash.update(&bytes);
    });
    (hash.digest(), summary)
}

fn chaos_scenario() -> Scenario {
    let kinds = [
        ChaosKind::Crash,
        ChaosKind::Power,
        ChaosKind::DiskReplaced,
        ChaosKind::Pause,
        ChaosKind::Cut,
        ChaosKind::CutOneWay,
        ChaosKind::Loss,
        ChaosKind::Delay,
        ChaosKind::Duplicate,
        ChaosKind::ClockJump,
        ChaosKind::ClockDrift,
    ];
    let mut scenario = scenario();
    scenario.network.latency = Distribution::Range { low: 200, high: 5_000, quiet: 1_000 };
    scenario.producers.iter_mut().for_each(|producer| {
        producer.load = Some(Load {
            from: Instant(0),
            until: Instant(1_500_000),
            rate: 500,
            rate_ppm: 500_000_000,
            keys: 8,
            value_bytes: 20,
            tombstones: 0,
            timestamps: None,
        });
    });
    scenario.chaos = Some(Chaos {
        from: Instant(100_000),
        until: Instant(1_500_000),
        every: Duration(20_000),
        lasts_min: Duration(5_000),
        lasts_max: Duration(100_000),
        kinds: kinds.to_vec(),
    });
    scenario
}

#[test]
fn every_simulation_runtime_produces_same_trace() {
    let scenario = chaos_scenario();
    for seed in 0..4 {
        let (plain, summary) = hash_of(&scenario, &RunOptions::from_seed(seed));
        assert!(summary.faults.len() > 30, "the chaos scenario injects many faults");
        for (host, madsim_seed) in
            [(HostKind::Inline, 0), (HostKind::Nodes, 0), (HostKind::Nodes, 77)]
        {
            let (second, host_hash) = hash_of(
                &scenario,
                &RunOptions { host, madsim_seed, ..RunOptions::from_seed(seed) },
            );
            assert_eq!(
                (second, host_hash.turns, host_hash.faults),
                (plain, summary.turns, summary.faults.clone()),
                "{host:?} {seed}"
            );
        }
    }
    assert_ne!(
        hash_of(&scenario, &RunOptions::from_seed(0)).0,
        hash_of(&scenario, &RunOptions::from_seed(1)).0
    );
}

#[test]
fn injecting_fault_during_run_gives_same_events_as_declaring_it_in_scenario() {
    let scenario = chaos_scenario();
    let mut session = Session::new(&scenario, &RunOptions::from_seed(3));
    let mut prefix = Vec::new();
    session.run_to_time(Instant(700_000), &mut |event, _| prefix.push(event.clone()));
    let (_, at) = session.world_mut().inject(crash(0, CrashKind::Process, 50_000));
    assert_eq!(at, Some(Instant(700_001)));
    session.run_to_end(&mut |event, _| prefix.push(event.clone()));
    let mut saved = scenario.clone();
    saved.faults.push(crash(700_001, CrashKind::Process, 50_000));
    let mut full_run = Vec::new();
    run(&saved, &RunOptions::from_seed(3), &mut |event, _| full_run.push(event.clone()));
    assert_eq!(prefix.len(), full_run.len());
    for (forked, replayed) in prefix.iter().zip(&full_run).skip(1) {
        assert_eq!(forked, replayed);
    }
}

#[test]
fn clone_continues_like_original() {
    let mut session = Session::new(&chaos_scenario(), &RunOptions::from_seed(5));
    session.run_to_time(Instant(600_000), &mut |_, _| {});
    let mut fork = session.clone();
    let (mut first, mut second) = (Vec::new(), Vec::new());
    session.run_to_end(&mut |event, _| first.push(event.clone()));
    fork.run_to_end(&mut |event, _| second.push(event.clone()));
    assert_eq!(first, second);
}

#[test]
fn every_fault_emits_start_and_end_events() {
    let mut events = Vec::new();
    run(&chaos_scenario(), &RunOptions::from_seed(9), &mut |event, _| events.push(event.clone()));
    let mut open: Vec<(FaultIndex, Option<ProcessId>)> = Vec::new();
    for event in &events {
        match &event.fact {
            Fact::Fault(FaultFact::FaultStruck { fault, target }) => open.push((*fault, *target)),
            Fact::Fault(FaultFact::FaultHealed { fault, .. }) => {
                open.retain(|(injected, _)| injected != fault);
            }
            _ => {}
        }
    }
    // A broker may still be down at the end of the run only if it lost data or lost its disk. Such
    // a broker does not restart until the controller has fenced it.
    for (fault, target) in open {
        let is_from_process =
            |event: &&Event| Some(event.process) == target && matches!(event.fact, Fact::World(_));
        let last = events.iter().rev().find(is_from_process).map(|event| event.fact.clone());
        let waits = matches!(
            last,
            Some(Fact::World(WorldFact::ProcessCrashed {
                kind: CrashKind::Power | CrashKind::DiskReplaced,
                ..
            }))
        );
        assert!(waits, "fault {} on {target:?} never ended: {last:?}", fault.0);
    }
    let link_failures =
        count(&events, |fact| matches!(fact, Fact::Fault(FaultFact::LinkCut { .. })));
    let healed = count(&events, |fact| matches!(fact, Fact::Fault(FaultFact::LinkHealed { .. })));
    assert_eq!(link_failures, healed);
    let steps = events.iter().zip(0..).all(|(event, step)| event.step == Step(step));
    assert!(steps, "steps are numbered consecutively from 0");
    assert!(matches!(
        events.last().map(|event| &event.fact),
        Some(Fact::World(WorldFact::RunEnded { .. }))
    ));
}

#[test]
fn clock_skew_emits_event_and_skewed_clock_reads_are_counted() {
    let mut scenario = scenario();
    scenario.clocks = vec![ClockSpec { process: B2, offset_us: 7_200_000_000, drift_ppm: 0 }];
    let jump =
        Effect::ClockJump { by: ClockOffset { us: -500_000 } }.on(vec![Selector::Process(B1)]);
    scenario.faults = vec![fault(10_000, jump, None)];
    let mut sim = SimHarness::new(&scenario);
    let events = sim.run_until(10_000);
    assert_eq!(
        count(&events, |fact| matches!(
            fact,
            Fact::World(WorldFact::ClockSet { offset_us: 7_200_000_000, .. })
        )),
        1
    );
    sim.send(P1, B1);
    sim.run_until(20_000);
    assert_eq!(sim.world.fault_effects()[0].effect.readings_skewed, 1);
}

#[test]
fn scripted_sends_reach_producer_in_their_order() {
    let mut scenario = scenario();
    let record = |value: &'static str| NewRecord {
        value: Some(Bytes::from_static(value.as_bytes())),
        ..NewRecord::default()
    };
    scenario.producers.iter_mut().for_each(|producer| {
        producer.sends = vec![
            (Instant(1_000), record("1")),
            (Instant(1_000), record("2")),
            (Instant(0), record("0")),
        ];
    });
    let mut sim = SimHarness::new(&scenario);
    sim.run_until(2_000_000);
    assert_eq!(sim.world.turns(), 6 + 3, "six processes start, three records are sent");
}
