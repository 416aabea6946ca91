//! Tests that timelines describe faults in sentences and mark what they omit.

use tribunal::event::{Fact, FaultFact};
use tribunal::scenario::fault_kinds::FAULT_KINDS;
use tribunal::scenario::{MUSEUM, builtin_scenarios};
use tribunal::trace::Names;
use tribunal::trace::narration::timeline;
use tribunal::{Scenario, Trial};

use super::declarations::from_notation;

fn scenario(rest: &str) -> Scenario {
    let text = format!(
        "name = 'faults'
        duration = '12s'
        profile = 'fast'
        cluster = {{ brokers = 3 }}
        topics = [{{ name = 'o', replication-factor = 3 }}]
        consumers = [{{ id = 'c1', group = 'g', topics = ['o'] }}, {{ id = 'fetch', group = 'g', \
         topics = ['o'] }}]
        {rest}"
    );
    Scenario::read(&text, "faults.toml").unwrap_or_else(|error| panic!("{error}"))
}

fn assert_no_notation(text: &str) {
    assert!(
        !["->", " | ", "+", "`", "leader(", "heal after", ", for "]
            .iter()
            .any(|notation| text.contains(notation)),
        "{text}"
    );
}

const SCRIPTED: &str = "\
crash = 'b3', restart-after = '1200ms' => b3 crashes and restarts 1.2 s later
power-off = ['b1', 'b2'], restart-after = '1 s' => b1 and b2 lose power and restart 1 s later
replace-disk = 'leader(o-0)' => the leader of o-0 loses its disk
shutdown = 'members(g)' => the members of group g shut down
rolling-restart = true, pause-between = '1s' => all servers restart one at a time, 1 s apart
rolling-upgrade = { to = '4.3', of = 'b3' } => b3 restarts with Kafka 4.3
restart = 'b1' => b1 restarts
pause = 'owner(g o-0)', resume-after = '0.4s' => the consumer of o-0 in group g is paused for 400 \
                        ms
cut = ['b1', ['b2', 'controller']], heal = 'never' => b1 is partitioned from b2 and the active \
                        controller
loss = { from = 'b1', to = 'b2', percent = 5, api = 'fetch' }, heal = 'never' => 5% of the Fetch \
                        requests from b1 to b2 are dropped
delay = { from = 'fetch', to = 'b2', by = '5ms' }, heal = 'never' => messages from fetch to b2 are \
                        delayed by 5 ms
duplicate = { from = 'b1', to = 'b2', percent = 5 }, heal = 'never' => 5% of the requests from b1 \
                        to b2 are delivered twice
response = 'Fetch=drop,client=c1' => the response to one Fetch request from c1 is dropped
clock-jump = { process = 'b1', by = '-2h' } => the clock of b1 is set back by 2 h
clock-drift = { process = 'b1', ppm = 100 }, heal = 'never' => the clock of b1 runs 100 ppm fast
disk = { of = 'b2', fault = 'write-fails', times = 2 } => the disk of b2 fails to write (2 times)
lose-file = { of = 'b3', file = 'o-0' } => o-0 is deleted from the disk of b3
revoke = 'alice write topic o', heal = 'never' => the user alice loses the permission to write \
                        topic o
change-password = 'alice', heal-after = '1s' => the password of alice changes, and its clients \
                        keep the old password for 1 s
renew-certificate = 'brokers' => the brokers receive new certificates
token-outage = 'bob', heal = 'never' => the identity provider issues no tokens to bob
admin = 'list-acls' => the operator runs `list-acls`
switch-protocol = 'c1' => c1 is configured with the other group.protocol
forget-connections = ['c1', 'b1'] => the network forgets the open connections of c1 to b1
reset-connections = ['c1', 'b1'] => the connections of c1 to b1 are reset";

#[test]
fn every_kind_of_scripted_fault_has_a_sentence() {
    let describe = |fault: &str| {
        let users = "users = [{ name = 'alice', acls = 'write topic o' }, { name = 'bob', \
                     token-lifetime = '1h' }]";
        let scenario = scenario(&format!("{users}\nfaults = [{{ {fault} }}]"));
        scenario.faults.first().expect("the scenario has a fault").description.sentence()
    };
    for kind in FAULT_KINDS {
        let row = SCRIPTED.lines().find(|row| row.starts_with(&format!("{} =", kind.key)));
        let (fault, clause) = row.and_then(|row| row.split_once(" => ")).expect(kind.key);
        assert_eq!(describe(&format!("at = '1.284s', {fault}")), format!("At 1.284s, {clause}."));
    }
    assert_eq!(
        describe("after = 'b2 fenced', delay-after = '5ms', crash = 'b1'"),
        "5 ms after b2 is fenced, b1 crashes."
    );
}

#[test]
fn built_in_scenarios_need_no_notation() {
    let mut chaos = Vec::new();
    for (name, _) in builtin_scenarios().chain(MUSEUM.iter().copied()) {
        let scenario = Scenario::embedded(name)
            .and_then(Result::ok)
            .expect("the scenario is built in and valid");
        scenario.faults.iter().for_each(|fault| assert_no_notation(&fault.description.sentence()));
        chaos.extend(scenario.chaos.is_some().then_some(scenario));
    }
    for scenario in tribunal_tests::sample(chaos, 10) {
        let outcome = Trial::new(&scenario).run(scenario.seed);
        let names = Names::from_events(outcome.events());
        let mentions_fault = |fact: &Fact| {
            matches!(
                fact,
                Fact::Fault(_) | Fact::Network(tribunal::event::NetworkFact::MessageHeld { .. })
            )
        };
        for event in outcome.events().iter().filter(|event| mentions_fault(&event.fact)) {
            assert_no_notation(&event.text(&names, outcome.events()).words);
        }
    }
    assert_eq!(
        from_notation("2.000s slow broker-heartbeat up to 387ms b1 b2 b3 -> k1, for 1.500s")
            .sentence(),
        "At 2.000s, BrokerHeartbeat requests from b1, b2 and b3 to k1 are delayed by up to 387 ms \
         for 1.5 s."
    );
}

#[test]
fn random_faults_of_earlier_traces_have_sentences() {
    for (notation, clause) in [
        ("isolate member c1 | b1 b2, for 2s", "c1 is partitioned from b1 and b2 for 2 s"),
        ("after election at b1, power-off b1, for 2s", "b1 loses power and restarts 2 s later"),
        (
            "before reset-offsets, client-close c1 c2, back after 2s",
            "c1 and c2 shut down and restart 2 s later",
        ),
        (
            "late fetch-response 3s b1 -> b2, for 20ms",
            "Fetch responses from b1 to b2 are delayed by 3 s for 20 ms",
        ),
        ("bit-rot k1, for 2s", "the disk of k1 returns corrupted data for 2 s"),
        ("voter k4 joins", "the operator asks to add k4 to the metadata quorum"),
    ] {
        assert_eq!(from_notation(&format!("1.000s {notation}")).parts(None).clause(), clause);
    }
}

#[test]
fn steps_show_a_partition_once_and_no_other_fault() {
    let scenario = scenario(
        "faults = [{ at = '1s', crash = 'c1' }, { at = '2s', cut = ['b1', ['b2', 'k1']], \
         heal-after = '1s' }, { at = '4s', crash = 'b3' }]",
    );
    let outcome = Trial::new(&scenario).run(1);
    let events = outcome.events();
    let cuts =
        events.iter().filter(|event| matches!(event.fact, Fact::Fault(FaultFact::LinkCut { .. })));
    let lines = timeline::for_steps(
        events,
        &Names::from_events(events),
        &cuts.map(|event| event.step).collect::<Vec<_>>(),
        None,
    );
    let texts: Vec<&str> = lines.iter().map(|line| line.text.as_str()).collect();
    assert!(
        matches!(
            texts[..],
            [cut]
                if cut.starts_with("b1 is partitioned") && cut.ends_with("for 1 s")
        ),
        "{texts:?}"
    );
}

#[test]
fn run_with_many_faults_shows_the_first_and_counts_rebalances() {
    let fault = |index| {
        format!(
            "{{ at = '{}ms', shutdown = ['c1', 'fetch'], restart-after = '20ms' }}",
            1_000 + index * 700
        )
    };
    let scenario =
        scenario(&format!("faults = [{}]", (0..14).map(fault).collect::<Vec<_>>().join(", ")));
    let outcome = Trial::new(&scenario).run(1);
    let lines = timeline::for_run(outcome.events(), &Names::from_events(outcome.events()), &[]);
    let first = lines.iter().find(|line| line.text.starts_with("c1 and fetch shut down"));
    assert!(first.is_some_and(|line| line.text.ends_with(" ms later")), "{lines:#?}");
    assert!(
        lines.iter().any(|line| line.text.ends_with("rebalances of group g in the whole run")),
        "{lines:#?}"
    );
}

#[test]
fn names_are_not_mistaken_for_notation() {
    let any_name = [
        (
            "at = '1s', delay = { from = 'members(@)', to = 'b1', by = '5ms' }, heal-after = '1s'",
            "At 1s, messages from the members of group @ to b1 are delayed by 5 ms for 1 s.",
        ),
        ("at = '1s', crash = 'coordinator(@)'", "At 1s, the coordinator of group @ crashes."),
        (
            "at = '1s', cut = [['transaction-coordinator(@)', 'b1'], 'members(@)'], heal = 'never'",
            "At 1s, the transaction coordinator of @ and b1 are partitioned from the members of \
             group @.",
        ),
    ];
    let one_word = [
        (
            "after = '@ stable', crash = 'owner(@ o-0)'",
            "After group @ becomes stable, the consumer of o-0 in group @ crashes.",
        ),
        (
            "after = 'group @ is Empty', crash = 'owner(@, o-0)'",
            "After group @ enters the state Empty, the consumer of o-0 in group @ crashes.",
        ),
        ("after = '5 records in @', crash = 'b1'", "After @ contains 5 records, b1 crashes."),
    ];
    let names = "c++;a -> b;a | b;x, for 2s;sort by key;f(x)+g(y);a);(a;g:;ack;stable;in;é+ü;{t}";
    for name in names.split(';') {
        for (fault, sentence) in
            any_name.iter().chain(one_word.iter().filter(|_| !name.contains(' ')))
        {
            let text = format!(
                "name = 'names'
                duration = '5s'
                profile = 'fast'
                cluster = {{ brokers = 3 }}
                topics = [{{ name = 'o' }}]
                consumers = [{{ id = 'c1', group = '@', topics = ['o'] }}]
                faults = [{{ {fault} }}]"
            );
            let scenario = Scenario::read(&text.replace('@', name), "names.toml").expect(name);
            let fault = scenario.faults.first().expect("the scenario has a fault");
            assert_eq!(fault.description.sentence(), sentence.replace('@', name));
        }
    }
}
