//! Tests the private part of a scenario, and the scenarios that are derived from another one.

use tribunal::choice::Randomness;
use tribunal::scenario::file::FaultEntry;
use tribunal::scenario::{MUSEUM, Scenario, builtin_scenarios};
use tribunal::time::Duration;
use tribunal::trial::diagnosis::{Diagnosis, Experiments, Trigger};
use tribunal::trial::shrink::script_random_faults;
use tribunal_core::scenario::internal;
use tribunal_tests::{parse_valid, sample};

/// A leader acknowledges records alone and then crashes. The pause is unrelated.
const LOSS: &str = r#"name = "loss"
duration = "4s"
profile = "fast"
cluster = { brokers = 2, controllers = 1 }
topics = [{ name = "orders", assignment = [[1, 2]] }]
expect = { holds = ["any-ack-durable"] }
[[producers]]
id = "p1"
topic = "orders"
config = { acks = 1 }
send = [{ at = "1.1s", value = "a" }]
[[faults]]
at = "800ms"
pause = "b2"
resume-after = "1ms"
[[faults]]
at = "1s"
cut = ["b1", "b2"]
heal-after = "1s"
[[faults]]
at = "1.3s"
crash = "b1"
restart-after = "2s"
"#;
const CHAOS: &str = "[chaos]\nfrom = '3.4s'\nuntil = '3.8s'\nevery = '100ms'\nlasts = ['1ms', '5ms']\nkinds = ['delay']\n";
const VARY: &str = "[[vary]]\nsetting = 'producer.p1.linger.ms'\nvalues = [1, 2]\n";
const CHOICE: &str = "loss b1->b2 fetch-response #3 = drop";

type TestResult = Result<(), Box<dyn std::error::Error>>;

fn setting(key: &str, value: &str) -> [(String, String); 1] {
    [(key.to_owned(), value.to_owned())]
}

fn diagnose(scenario: &Scenario, seed: u64) -> Diagnosis {
    Diagnosis::from_seed(scenario, seed).tested(scenario, Experiments::DEFAULT_BUDGET)
}

fn trigger_size(diagnosis: &Diagnosis) -> Option<usize> {
    let Trigger::Minimal(faults) = &diagnosis.incidents.first()?.trigger else { return None };
    Some(faults.len())
}

#[test]
fn seed_in_file_and_seed_as_argument_give_same_diagnosis() {
    let text = format!("{LOSS}{CHAOS}{VARY}");
    for seed in [7, u64::MAX] {
        let in_file = diagnose(&parse_valid(&format!("seed = {seed:#x}\n{text}")), seed);
        let as_argument = diagnose(&parse_valid(&text), seed);
        assert_eq!(trigger_size(&as_argument), Some(2));
        assert_eq!(format!("{:?}", as_argument.incidents), format!("{:?}", in_file.incidents));
    }
}

#[test]
fn edited_seed_reaches_derived_scenarios() -> TestResult {
    let scenario = Scenario { seed: u64::MAX, ..parse_valid(&format!("{LOSS}{VARY}")) };
    assert_eq!(parse_valid(&scenario.as_one_file(scenario.seed)?.text).seed, u64::MAX);
    assert_eq!(scenario.for_seed(3).with_pin(CHOICE)?.seed, u64::MAX);
    Ok(())
}

#[test]
fn finds_trigger_among_faults_that_were_edited_in_code() {
    let mut scenario = parse_valid(LOSS);
    scenario.faults.reverse();
    assert_eq!(trigger_size(&diagnose(&scenario, 1)), Some(2));
}

#[test]
fn context_survives_every_change_and_is_in_no_text() -> TestResult {
    let plain = parse_valid(&format!("{LOSS}{CHAOS}swarm = true\n{VARY}"));
    let scenario = internal::following(&plain, Some("no-duplicates"));
    assert_eq!(internal::followed_check(&plain), None);
    assert!(scenario == plain && scenario.matches_text());
    let changed = scenario
        .with_settings(&setting("producer.p1.retries", "3"))?
        .with_fault("at = '700ms', pause = 'p1', resume-after = '1ms'")?
        .with_pin(CHOICE)?
        .with_randomness(Randomness::None)?
        .with_seed(3)?
        .as_one_file(3)?;
    for derived in [&*changed.for_seed(2), &script_random_faults(&scenario, 2)?] {
        assert_eq!(internal::followed_check(derived), Some("no-duplicates"));
    }
    Ok(())
}

#[test]
fn options_applied_together_equal_options_applied_separately() -> TestResult {
    let scenario = parse_valid(LOSS);
    let settings = setting("producer.p1.acks", "all");
    let faults = [
        "crash='b2',at='3s'",
        "at = '2s', loss.to = 'b2', loss.from = 'b1', loss.percent = 1.50, heal = 'never'",
    ]
    .map(str::to_owned);
    let mut separately = scenario.with_settings(&settings)?;
    for fault in &faults {
        separately = separately.with_fault(fault)?;
    }
    let together =
        internal::with_options(&scenario, &settings, &faults, &[CHOICE.to_owned()], None)?;
    assert_eq!(together, separately.with_pin(CHOICE)?);
    assert!(together.text.contains("\nloss = { from = \"b1\", to = \"b2\", percent = 1.5 }\n"));

    let invalid = "at = '1s', crash = 'b9'";
    assert_eq!(
        internal::with_options(&scenario, &[], &[invalid.to_owned()], &[], None).err(),
        Some(scenario.with_fault(invalid).expect_err("there is no such broker"))
    );
    Ok(())
}

#[test]
fn resolved_keys_equal_their_saved_text() -> TestResult {
    for (name, text) in sample(builtin_scenarios().chain(MUSEUM.iter().copied()), 10) {
        let original = Scenario::read(text, name)?;
        let mut keys = original.value()?;
        let derived = original.derive(&keys, name)?;
        assert_eq!(Scenario::read(&derived.text, &derived.file)?, derived, "{name}");
        assert_eq!(derived.value()?, keys, "{name}");
        assert_eq!(derived.topics, original.topics, "{name}");

        keys.set_expectation(&derived.expect);
        assert_eq!(original.derive(&keys, name)?.expect, derived.expect, "{name}");
        for fault in keys.faults {
            assert_eq!(FaultEntry::parse(&fault.to_toml(), name)?, fault, "{name}");
            assert_eq!(FaultEntry::parse(&fault.one_line(), name)?, fault, "{name}");
        }
    }
    Ok(())
}

#[test]
fn error_in_edited_fault_has_a_location() -> TestResult {
    let fault = FaultEntry::parse("cut=[ 'b1',['b2'] ] # link\nheal='never'", "fault")?;
    let mut fault = fault.at(Duration::from_secs(1));
    *fault.sides_mut().pop().ok_or("the fault has no targets")? = vec!["b99".to_owned()];
    assert_eq!(fault.one_line(), r#"at = "1s", cut = ["b1", "b99"], heal = "never""#);

    let error = parse_valid(LOSS).read_fault(&fault).expect_err("there is no such broker");
    assert_eq!(error.source_text.get(error.span.0..error.span.1), Some("\"b99\""));
    Ok(())
}

#[test]
fn changes_follow_settings_and_edited_text() -> TestResult {
    let consumer = "[[consumers]]\nid = 'c1'\ngroup = 'g'\ntopics = ['orders']\nprocessing = { fails-on = 'a' }\n";
    let plain = parse_valid(&format!("{LOSS}{consumer}"));
    let mut scenario =
        plain.with_settings(&setting("consumer.c1.processing.on-failure", "restart"))?;
    let restarts = |scenario: &Scenario| {
        scenario.consumers.iter().any(|consumer| consumer.setup.crashes_at_failure)
    };
    assert_eq!([&plain, &scenario].map(restarts), [false, true]);

    scenario.text += VARY;
    assert!(!scenario.matches_text());
    assert_eq!(scenario.with_seed(2)?.vary.len(), 1, "a change reads the edited text");
    Ok(())
}

#[test]
fn saved_fix_does_not_demand_the_failure_that_it_prevents() -> TestResult {
    let base = LOSS.replace("expect = { holds = [\"any-ack-durable\"] }", "# A comment.");
    let violated = "violated = [\n'any-ack-durable',\n]";
    for text in [
        format!("expect = {{ {violated} }}\n{base}"),
        format!("expect.{violated}\n{base}"),
        format!(
            "kind = 'measure'\n{base}[expect.counts]\nacked = '= 9'\n{VARY}[expect]\n{violated}"
        ),
    ] {
        let fixed = parse_valid(&text).with_settings(&setting("producer.p1.acks", "all"))?;
        let saved = fixed.as_one_file(fixed.seed)?;
        assert!(saved.text.contains("# A comment.\n[[producers]]"), "{}", saved.text);
        for file in [saved, script_random_faults(&fixed, 1)?] {
            let scenario = parse_valid(&file.text);
            assert_eq!(scenario.expect.may_violate, ["any-ack-durable"]);
            assert_eq!(
                tribunal::run(&scenario, 1).verdict.status(),
                tribunal::VerdictStatus::Passed
            );
        }
    }
    Ok(())
}
