//! Tests that additions, renamings and reorderings never hide a failure.
//!
//! A change can shift the timing of a run so that the damage no longer happens. The damage counts
//! as still present if the checks detect the violation at all, or if the original clients, topics
//! and groups have the same [`outcomes`] as before. The second condition does not depend on the
//! checks, so it also reveals a check that has stopped looking.

use std::collections::BTreeMap;

use toml::{Table, Value};
use tribunal::event::{ClientFact, Fact, LogFact, RaftFact};
use tribunal::ids::ProcessId;
use tribunal::scenario::{FOUND, MUSEUM};
use tribunal::trace::narration::line::line;
use tribunal::trial::Outcome;
use tribunal::trial::{CheckMonitor, checks_for};
use tribunal::{Duration, Scenario, Trial};
use tribunal_core::scenario::internal::Selector;
use tribunal_sim::host::{RunOptions, Session};
use tribunal_sim::internal::recover;
use tribunal_tests::generated::bugs::{BUGS, Bug, Cause};
use tribunal_tests::generated::{Random, TOPIC_SETTINGS, add, cases, list};
use tribunal_tests::{parse_valid, sample};

use super::{failed_checks, text_of, without_expectations};

/// The events whose counts describe what happened to the records, groups and transactions of a run.
const OUTCOMES: &[&str] = &[
    "SendAcknowledged",
    "SendUnknown",
    "SendRetried",
    "RecordProcessed",
    "PositionSet",
    "PartitionsAssigned",
    "AssignmentDecided",
    "CommitRefused",
    "OffsetCommitted",
    "TransactionBegan",
    "TransactionEnded",
    "LogTruncated",
    "LeaderElected",
    "IsrAdopted",
    "QuorumLeaderElected",
    "SegmentCleaned",
    "RecordsAppended",
    "RecordsAcquired",
    "VotersChanged",
];

/// Returns the name of an outcome. A commit differs from an abort, and each voter set from the
/// others, although one can replace the other without changing the number of events.
fn outcome_name(fact: &Fact) -> String {
    match fact {
        Fact::Log(LogFact::TransactionEnded { is_committed: true, .. }) => "commit".to_owned(),
        Fact::Log(LogFact::TransactionEnded { .. }) => "abort".to_owned(),
        Fact::Raft(RaftFact::VotersChanged { voters }) => {
            format!("voters {:?}", Vec::from_iter(voters.voters.iter().map(|key| key.voter)))
        }
        _ => fact.name().to_owned(),
    }
}

/// Counts the outcomes for each server and for the clients, ignoring internal topics and everything
/// that was added.
fn outcomes(outcome: &Outcome) -> BTreeMap<(String, String), usize> {
    let mut counts = BTreeMap::new();
    // A record that precedes its marker leaves no transaction open, although the counts are equal.
    let mut is_open = BTreeMap::new();
    for event in outcome.events().iter().filter(|event| OUTCOMES.contains(&event.fact.name())) {
        let text = line(event, &outcome.verdict.names, &[]);
        if !["extra", "__", "metadata"].iter().any(|word| text.contains(word)) {
            *counts
                .entry((
                    outcome.verdict.names.process(event.process).into_owned(),
                    outcome_name(&event.fact),
                ))
                .or_default() += 1;
            if let Fact::Log(
                fact @ (LogFact::TransactionBegan { partition, producer, .. }
                | LogFact::TransactionEnded { partition, producer, .. }),
            ) = &event.fact
            {
                is_open.insert((*partition, *producer), fact.name() == "TransactionBegan");
            }
        }
    }
    let open = is_open.values().filter(|is_open| **is_open).count();
    counts.insert((String::new(), "open".to_owned()), open);
    counts
}

struct FailingRun {
    tables: Table,
    scenario: Scenario,
    bug: Option<&'static Bug>,
    seed: u64,
    checks: Vec<&'static str>,
    outcomes: BTreeMap<(String, String), usize>,
    records_read: usize,
}

fn records_read(outcome: &Outcome) -> usize {
    let polls = outcome.events().iter().map(|event| match &event.fact {
        Fact::Client(ClientFact::PollReturned { poll }) => poll.records.len(),
        _ => 0,
    });
    polls.sum()
}

fn run(scenario: &Scenario, bug: Option<&Bug>, seed: u64) -> Outcome {
    Trial::new(&bug.map_or_else(|| scenario.clone(), |bug| bug.add_to(scenario))).run(seed)
}

impl FailingRun {
    fn new(text: &str, bug: Option<&'static Bug>, seed: Option<u64>) -> Option<Self> {
        let tables = without_expectations(text);
        let scenario = parse_valid(&tables.to_string());
        let seed = seed.unwrap_or(scenario.seed);
        let outcome = run(&scenario, bug, seed);
        let checks = failed_checks(&outcome);
        (!checks.is_empty()).then(|| Self {
            tables,
            scenario,
            bug,
            seed,
            checks,
            outcomes: outcomes(&outcome),
            records_read: records_read(&outcome),
        })
    }
}

/// Returns the runs to change. A quick run omits the exhibits and the planted bugs.
fn failing_runs(is_quick: bool) -> Vec<FailingRun> {
    let exhibits = MUSEUM.iter().chain(FOUND).copied().filter(|_| !is_quick);
    let controls =
        ["loss-control", "hanging-control", "stuck-control", "zombie-control"].map(text_of);
    let texts = sample(exhibits, 3).map(|(_, text)| text.to_owned()).chain(controls);
    let mut runs: Vec<FailingRun> =
        texts.filter_map(|text| FailingRun::new(&text, None, None)).collect();
    let planted = BUGS.iter().filter(|bug| !is_quick && matches!(bug.cause, Cause::Planted(_)));
    for bug in sample(planted, 5) {
        let mut attempts = (0..200).zip(bug.scenarios.iter().cycle());
        runs.push(
            attempts
                .find_map(|(seed, name)| FailingRun::new(&text_of(name), Some(bug), Some(seed)))
                .expect(bug.name),
        );
    }
    runs
}

/// Returns tables to append to a scenario. The name of everything that is added contains `extra`.
fn addition(random: &mut Random, scenario: &Scenario, number: u64) -> String {
    let name = format!("{}-extra{number}", random.pick(&["a", "z"]));
    let end = scenario.duration.as_millis();
    let (at, brokers) =
        (random.between(end / 10, end * 9 / 10), u64::from(scenario.cluster.initial_brokers()));
    let (broker, config) = (random.between(1, brokers), random.settings(TOPIC_SETTINGS).join(", "));
    let topic = format!(
        "topics = [{{ name = '{name}', assignment = [[{broker}]], config = {{ {config} }} }}]\n"
    );
    let sends: Vec<String> = (1..20)
        .map(|part| format!("{{ at = '{}ms', key = 'k', value = '{part}' }}", end * part / 20))
        .collect();
    let acks = random.pick(&["0", "1", "all"]);
    let producer = format!(
        "producers = [{{ id = '{name}', topic = '{name}', config = {{ acks = '{acks}' }}, send = \
         [{}] }}]\n",
        sends.join(", ")
    );
    let group = random
        .pick(&["group = 'NAME'", "group = 'NAME', instance = 'one'", "share-group = 'NAME'"])
        .replace("NAME", &name);
    let consumer = format!("consumers = [{{ id = '{name}', topics = ['{name}'], {group} }}]\n");
    let fault = |action: &str| format!("faults = [{{ at = '{at}ms', {action} }}]");
    let admin = |command: &str, at: u64| format!("{{ at = '{at}ms', do = '{command}' }}");
    match random.between(0, 10) {
        0 => topic,
        1 => topic + &producer,
        2 => topic + &consumer + &fault(&format!("crash = '{name}', restart-after = '100ms'")),
        3 => topic + &consumer + &fault(&format!("pause = '{name}', heal = 'never'")),
        4 => topic + &producer + &fault(&format!("cut = ['{name}', 'b{broker}'], heal = 'never'")),
        5 => {
            topic
                + &producer
                + &fault(&format!(
                    "loss = {{ from = '{name}', to = 'b{broker}', percent = 50 }}, heal = 'never'"
                ))
        }
        6 => fault(&format!(
            "delay = {{ from = 'b{broker}', to = 'controllers', by = '1ms' }}, heal = 'never'"
        )),
        7 => fault(&format!("clock-jump = {{ process = 'b{broker}', by = '1ms' }}")),
        8 => format!(
            "{topic}admin = [{}]",
            admin(
                &format!(
                    "set topic {name} {}",
                    random.pick(&["unclean.leader.election.enable=true", "min.insync.replicas=1"])
                ),
                at
            )
        ),
        9 => format!(
            "{topic}admin = [{}, {}]",
            admin(&format!("delete-topic {name}"), at),
            admin(&format!("create-topic {name} replication-factor=1"), at + end / 20)
        ),
        _ => format!(
            "{topic}{}users = [{{ name = '{name}', acls = ['read topic {name}'] }}]",
            producer.replace("topic =", &format!("user = '{name}', topic ="))
        ),
    }
}

/// Replaces a word in every string.
fn rename(value: &mut Value, old: &str, new: &str) {
    match value {
        Value::String(text) => {
            let is_boundary =
                |neighbor: Option<char>| neighbor.is_none_or(|ch| !ch.is_alphanumeric());
            let starts: Vec<usize> = text.rmatch_indices(old).map(|(start, _)| start).collect();
            for start in starts {
                if is_boundary(text[..start].chars().next_back())
                    && is_boundary(text[start + old.len()..].chars().next())
                {
                    text.replace_range(start..start + old.len(), new);
                }
            }
        }
        Value::Array(items) => items.iter_mut().for_each(|item| rename(item, old, new)),
        Value::Table(table) => table.iter_mut().for_each(|(_, item)| rename(item, old, new)),
        _ => {}
    }
}

fn change(random: &mut Random, original: &FailingRun) -> String {
    let (mut tables, scenario) = (original.tables.clone(), &original.scenario);
    for number in 0..random.between(1, 3) {
        let groups = scenario
            .consumers
            .iter()
            .filter_map(|consumer| consumer.setup.config.group_id.as_deref());
        let names: Vec<&String> =
            groups.chain(scenario.topics.iter().map(|topic| &topic.name)).collect();
        match random.between(0, 7) {
            0 if !names.is_empty() => {
                let (old, prefix) = (random.pick(&names), random.pick(&["aa", "zz"]));
                tables
                    .iter_mut()
                    .for_each(|(_, value)| rename(value, old, &format!("{prefix}{old}")));
            }
            1 => list(&mut tables, random.pick(&["topics", "producers", "consumers", "faults"]))
                .reverse(),
            _ => add(&mut tables, &addition(random, scenario, number)),
        }
    }
    tables.to_string()
}

#[test]
fn unrelated_changes_never_hide_a_failure() {
    const QUICK_CASES: u64 = 4;
    let cases = cases(QUICK_CASES, 2_000);
    // A range from `TRIBUNAL_CASES` is not a quick run.
    let is_quick = cases == (0..QUICK_CASES);
    let originals = failing_runs(is_quick);
    let (mut reported, mut invalid, mut hidden) = (0, 0, Vec::new());
    for case in cases.clone() {
        let mut random = Random(case);
        let original = random.pick(&originals.iter().collect::<Vec<_>>());
        // An old Kafka release may lack a feature that the change uses.
        let mut candidates =
            (0..20).map(|_| Scenario::read(&change(&mut random, original), "changed.toml"));
        let changed = candidates
            .find_map(|parsed| parsed.inspect_err(|_| invalid += 1).ok())
            .expect("a change is valid");
        let outcome = run(&changed, original.bug, original.seed);
        let is_excused = |check: &str| {
            let mut violations =
                outcome.verdict.violations.iter().filter(|violation| violation.check == check);
            // Under random faults, a changed run can have other violations, which may have an
            // excuse.
            original.bug.is_none()
                && violations.any(|violation| !violation.detail.contains("extra"))
        };
        let failed = failed_checks(&outcome);
        match original.checks.iter().find(|check| !failed.contains(check)) {
            None => reported += 1,
            // Overlapping delays can excuse a stall for a while, and the recovery phase then reports it.
            Some(&"converges") if failed.contains(&"recovery-completes") => reported += 1,
            // The final read asks the last leader, which can have a record that its predecessor lacks.
            Some(&"final-read")
                if !outcome.verdict.is_passed() && has_late_election(&changed, original) => {}
            Some(check) if is_excused(check) || outcomes(&outcome) == original.outcomes => {
                println!("# case {case}\n{}", changed.text);

                hidden.push(format!("case {case} hides {check}: {}", outcome.verdict.conclusion()));
            }
            Some(_) => {}
        }
    }
    let total = cases.count();
    println!(
        "# {} failing runs, {total} changes: {reported} still failed, {} were hidden",
        originals.len(),
        hidden.len()
    );
    assert!(hidden.is_empty(), "{hidden:#?}");
    assert!(
        if is_quick { reported > 0 } else { reported * 4 > total * 3 && invalid * 10 < total },
        "{reported} changes kept the damage, and {invalid} were invalid"
    );
}

#[test]
fn permanent_fault_explains_only_the_stalls_of_its_own_client() {
    for (client, expected) in [("other", "FAILED"), ("shop", "NO VERDICT")] {
        // The static member restarts while its instance ID is still in use.
        let crash = "{ at = '20s', crash = 'c', restart-after = '1s' }";
        let scenario = parse_valid(&format!(
            "name = 'stalled'
             duration = '30s'
             cluster = {{ brokers = 3 }}
             topics = [{{ name = 't' }}, {{ name = 'u' }}]
             producers = [
                 {{ id = 'shop', topic = 't', send = [{{ at = '25s', value = 'a' }}] }},
                 {{ id = 'other', topic = 'u', send = [{{ at = '2s', value = 'b' }}] }},
             ]
             faults = [{{ at = '22s', cut = ['{client}', ['b1', 'b2', 'b3']], heal = 'never' }}, {}]
             [[consumers]]
             id = 'c'
             group = 'g'
             instance = 'static'
             topics = ['t']
             config = {{ 'group.protocol' = 'consumer' }}",
            if client == "other" { crash } else { "" }
        ));
        let verdict = run(&scenario, None, 1).verdict;
        assert_eq!(verdict.status().label(), expected, "{verdict}");
    }
}

#[test]
fn permanent_delay_explains_a_stall_only_if_it_can_reach_a_timeout() {
    for (delay, expected) in [
        ("by = '1ms'", "FAILED"),
        ("by = '1ms', up-to = '5ms'", "FAILED"),
        ("by = '1s'", "NO VERDICT"),
    ] {
        let mut tables = without_expectations(&text_of("found/own-instance-id"));
        let link = "from = 'b1', to = 'controllers'";
        add(
            &mut tables,
            &format!("faults = [{{ at = '40s', delay = {{ {link}, {delay} }}, heal = 'never' }}]"),
        );
        let verdict = run(&parse_valid(&tables.to_string()), None, 1).verdict;
        assert_eq!(verdict.status().label(), expected, "{delay}: {verdict}");
    }
}

/// Adds a fault or a setting that affects the original processes.
fn interfere(random: &mut Random, original: &FailingRun) -> String {
    let (mut tables, scenario) = (original.tables.clone(), &original.scenario);
    let mut processes =
        Vec::from_iter((1..=scenario.cluster.initial_brokers()).map(|id| format!("b{id}")));
    let broker = random.pick(&processes);
    processes.extend(scenario.producers.iter().map(|it| it.setup.name.clone()));
    processes.extend(scenario.consumers.iter().map(|it| it.setup.name.clone()));
    let (process, end) = (random.pick(&processes), scenario.duration.as_millis());
    let link = format!("from = '{process}', to = '{broker}'");
    let heal = random.pick(&["heal = 'never'", "heal-after = '1s'"]);
    let action = match random.between(0, 11) {
        0..=2 => format!(
            "clock-jump = {{ process = '{process}', by = '{}' }}",
            random.pick(&["-5min", "-10s", "5min"])
        ),
        3 => format!("cut = ['{process}', '{broker}'], {heal}"),
        4 => format!("loss = {{ {link}, percent = 20 }}, {heal}"),
        5 => format!("delay = {{ {link}, by = '2s' }}, {heal}"),
        6 => format!("duplicate = {{ {link}, percent = 20 }}, {heal}"),
        7 => format!("pause = '{process}', {}", heal.replace("heal-", "resume-")),
        8 => format!(
            "{} = '{process}', restart-after = '1s'",
            random.pick(&["crash", "power-off", "shutdown"])
        ),
        9 => {
            tables.insert("heal-time".to_owned(), "1h".into());
            return tables.to_string();
        }
        _ => {
            let (owners, key, value) = random.pick(&[
                ("topics", "unclean.leader.election.enable", "true"),
                ("topics", "retention.ms", "1000"),
                ("consumers", "max.poll.interval.ms", "3600000"),
                ("consumers", "request.timeout.ms", "3600000"),
                ("consumers", "client.rack", "A"),
                ("producers", "delivery.timeout.ms", "3600000"),
            ]);
            for owner in list(&mut tables, owners).iter_mut().filter_map(Value::as_table_mut) {
                let config = owner.entry("config").or_insert(Table::new().into());
                config.as_table_mut().expect("config is a table").insert(key.into(), value.into());
            }
            return tables.to_string();
        }
    };
    let at = random.between(end / 10, end * 19 / 20);
    add(&mut tables, &format!("faults = [{{ at = '{at}ms', {action} }}]"));
    tables.to_string()
}

#[test]
fn no_fault_or_setting_turns_the_same_damage_into_a_pass() {
    let cases = cases(4, 500);
    let originals = failing_runs(cases == (0..4));
    let (mut statuses, mut hidden) = (BTreeMap::<_, u32>::new(), Vec::new());
    for case in cases {
        let mut random = Random(case);
        let original = random.pick(&Vec::from_iter(&originals));
        let changed = (0..20)
            .find_map(|_| Scenario::read(&interfere(&mut random, original), "changed.toml").ok())
            .expect("a change is valid");
        let outcome = run(&changed, original.bug, original.seed);
        *statuses.entry(outcome.verdict.status().label()).or_default() += 1;
        // `heal-time` is the deadline of `converges`, so a late recovery can meet a longer one. A
        // backward clock jump prolongs a fetcher's backoff, and postpones the deadline as much.
        let recovery = &outcome.verdict.recovery;
        let jump = Duration::from_secs(300);
        let follows_clock = changed.text.contains("-5min")
            && recovery.after_last_fault.is_some_and(|time| time < jump.plus(changed.heal_time));
        let is_in_time = original.checks == ["converges"]
            && (changed.heal_time > original.scenario.heal_time || follows_clock)
            && recovery.status == tribunal::trial::verdict::RecoveryStatus::Complete;
        // A permanently broken link to its leader is enough to explain a stuck follower. The
        // verdict names that work, and the clients must still finish theirs.
        let is_obstructed = original.checks == ["converges"]
            && recovery.status == tribunal::trial::verdict::RecoveryStatus::Stuck
            && changed.faults.last().is_some_and(|fault| {
                let is_broker =
                    |side: &[Selector]| matches!(side, [Selector::Process(ProcessId::Broker(_))]);
                fault.lasts.is_none()
                    && fault
                        .action
                        .sides()
                        .is_some_and(|(from, to)| is_broker(from) && is_broker(to))
            });
        // A power failure can erase the unacknowledged record in which two replicas would differ.
        let is_erased = original.checks == ["log-matching"]
            && changed.text.contains("power-off")
            && records_read(&outcome) < original.records_read;
        if outcome.verdict.is_passed()
            && !is_in_time
            && !is_erased
            && outcomes(&outcome) == original.outcomes
            && !is_obstructed
        {
            println!("# case {case}\n{}", changed.text);
            let (checks, verdict) = (&original.checks, &outcome.verdict);
            hidden.push(format!("case {case} hides {checks:?}: {verdict} ({recovery})"));
        }
    }
    println!("# {statuses:?}, and {} passed with the same damage", hidden.len());
    assert!(hidden.is_empty(), "{hidden:#?}");
}

/// Returns whether an original partition got another leader during the recovery phase.
fn has_late_election(changed: &Scenario, original: &FailingRun) -> bool {
    let scenario = original.bug.map_or_else(|| changed.clone(), |bug| bug.add_to(changed));
    let sampled = scenario.for_seed(original.seed);
    let mut checks = checks_for(&sampled);
    let mut session = Session::new(&scenario, &RunOptions::from_seed(original.seed));
    session.run_to_end(&mut |event, _| checks.observe(event));
    // A trace has the events of the phase only if they change the verdict.
    let mut events = Vec::new();
    recover(
        session,
        &sampled,
        original.seed,
        &mut CheckMonitor::new(&mut checks),
        Some(&mut events),
    );
    events.iter().any(|(event, _)| {
        event.fact.name() == "LeaderElected" && !line(event, checks.names(), &[]).contains("extra")
    })
}
