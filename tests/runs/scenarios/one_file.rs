//! Tests that every run can be written as one file, and that only the keys that affect a run
//! identify it.

use tribunal::event::canonical::Field;
use tribunal::event::{FaultAction, FaultDescription, FaultStart, NamedTarget, RandomOrigin};
use tribunal::scenario::{CHAOS, LESSONS, MUSEUM, ScenarioError, builtin_scenarios};
use tribunal::{Duration, Instant, Outcome, Scenario, run};
use tribunal_core::scenario::ScenarioFile;
use tribunal_core::scenario::internal::{
    with_added_faults, with_allowed, with_options, with_requirements,
};
use tribunal_tests::generated::{Generator, Random, cases};
use tribunal_tests::{parse_valid, run_text};

type TestResult = Result<(), Box<dyn std::error::Error>>;

const SHOP: &str = r#"# A shop with two checkouts.
name = "shop"
story = "A broker crashes."
duration = "12s" # Long enough for the restart.
profile = "fast"

# Three brokers tolerate one crash.
[cluster]
brokers = 3

[[topics]]
name = "orders"
partitions = 2
replication-factor = 3

# The checkouts share one table.
[[producers]]
id = "checkout"
count = 2
topic = "orders"
load = { from = "1s", until = "8s", rate = 5 }
config = { "linger.ms" = 5 } # A setting changes this line.

[[consumers]]
id = "billing"
count = 2
group = "billing"
topics = ["orders"]
config = { "auto.offset.reset" = "earliest" }

[[faults]]
# The crash interrupts the load.
at = "3s"
crash = "b1"
restart-after = "1s"
"#;

/// The tables that make a run of [`SHOP`] depend on its seed.
const RANDOM_TABLES: [&str; 3] = [
    "[[vary]]\nsetting = 'producer.checkout.linger.ms'\nvalues = [0, 20, 100]\n",
    "[[vary]]\nfor = ['topic.orders']\n[vary.settings]\n'segment.ms' = [{}, 500, 2000]\n",
    "[chaos]\nfrom = '2s'\nuntil = '7s'\nevery = '1s'\nlasts = ['100ms', '1s']\n",
];

const PAUSE: &str = "at = '2s', pause = 'b1', resume-after = '300ms'";
const FAULTS: [&str; 4] = [
    PAUSE,
    "at = '1500ms', crash = 'b1', restart-after = '1s'",
    "at = '2500ms', power-off = 'b1', restart-after = '500ms'",
    "at = '1s', cut = ['b1', 'controller'], heal-after = '2s'",
];
const REQUIREMENTS: [&str; 4] =
    ["acknowledged-records-survive", "stored-once", "order-per-key", "at-least-once"];
const HARMS: [&str; 4] = ["lost", "duplicates", "reordered", "skipped"];

/// The arguments of `--seed`, `--set`, `--fault`, `--require` and `--allow`.
#[derive(Debug, Default)]
struct Options {
    seed: u64,
    settings: Vec<(String, String)>,
    faults: Vec<String>,
    requirements: Vec<String>,
    allowed: Vec<String>,
}

impl Options {
    fn generate(scenario: &Scenario, random: &mut Random) -> Self {
        let seed = match random.between(0, 3) {
            0 => scenario.seed,
            // These seeds do not fit in a TOML integer.
            1 => u64::MAX - random.between(0, 1000),
            _ => random.between(0, 1000),
        };
        Self {
            seed,
            settings: generate_settings(scenario, random),
            faults: subset(&FAULTS, random),
            requirements: subset(&REQUIREMENTS, random),
            allowed: subset(&HARMS, random),
        }
    }

    fn apply(&self, scenario: &Scenario) -> Result<Scenario, ScenarioError> {
        let mut scenario = scenario.clone();
        if !self.faults.is_empty() {
            scenario = with_added_faults(&scenario);
        }
        scenario = with_requirements(&scenario, &self.requirements)?;
        scenario = with_allowed(&scenario, &self.allowed)?;
        with_options(&scenario, &self.settings, &self.faults, &[], None)
    }
}

fn subset(items: &[&str], random: &mut Random) -> Vec<String> {
    items.iter().filter(|_| random.one_in(6)).map(ToString::to_string).collect()
}

fn setting(key: &str, value: impl std::fmt::Display) -> (String, String) {
    (key.to_owned(), format!("{value}"))
}

fn generate_settings(scenario: &Scenario, random: &mut Random) -> Vec<(String, String)> {
    // Without settings, the file keeps its `[[vary]]` tables.
    if random.one_in(4) {
        return Vec::new();
    }
    let mut settings = vec![setting("replica.fetch.backoff.ms", random.between(100, 900))];
    for topic in &scenario.topics {
        let key = format!("topic.{}.segment.ms", topic.name);
        settings.push(setting(&key, random.pick(&["1000", "5000", ""])));
    }
    for producer in &scenario.producers {
        let client = producer.setup.name.as_str();
        for name in scenario.producer_table(client).into_iter().chain([client]) {
            settings.push(setting(&format!("producer.{name}.linger.ms"), random.between(0, 30)));
        }
    }
    for consumer in &scenario.consumers {
        for name in consumer.crew.iter().chain([&consumer.setup.name]) {
            let key = format!("consumer.{name}.max.poll.records");
            settings.push(setting(&key, random.between(1, 50)));
        }
    }
    if !scenario.faults.is_empty() {
        settings.push(setting("fault.1", "off"));
    }
    settings.retain(|_| random.one_in(3));
    settings
}

fn generate_scenario(case: u64, random: &mut Random) -> Scenario {
    let built_in = match case % 4 {
        0 => Vec::from_iter(builtin_scenarios().chain(MUSEUM.iter().copied())),
        1 => CHAOS.to_vec(),
        2 => return parse_valid(&Generator::scenario(case)),
        _ => {
            let tables: String = RANDOM_TABLES.into_iter().filter(|_| !random.one_in(3)).collect();
            return parse_valid(&format!("{SHOP}{tables}"));
        }
    };
    loop {
        let scenario = parse_valid(random.pick(&built_in).1);
        if scenario.duration <= Duration::from_secs(90) {
            return scenario;
        }
    }
}

/// Writes a run as one file, and asserts that the text alone gives the same events and verdict.
#[track_caller]
fn assert_reproduces(changed: &Scenario, seed: u64, label: &str) -> Scenario {
    let written = changed.as_one_file(seed).unwrap_or_else(|error| panic!("{label}: {error}"));
    let read = parse_valid(&written.text);
    let context = format!("{label}\n{}", written.text);
    assert_eq!(read.seed, seed, "{context}");

    let expected = run(changed, seed);
    let actual = run(&read, read.seed);
    let expected_events = &expected.trace.as_ref().expect("a run keeps its trace").events;
    let actual_events = &actual.trace.as_ref().expect("a run keeps its trace").events;
    // The first event contains the scenario's text.
    for (actual, expected) in actual_events.iter().zip(expected_events).skip(1) {
        assert_eq!(actual, expected, "{context}");
    }
    assert_eq!(actual_events.len(), expected_events.len(), "{context}");
    assert_eq!(actual.hash, expected.hash, "{context}");
    assert_eq!(actual.verdict.status(), expected.verdict.status(), "{context}");
    assert_eq!(failures(&actual), failures(&expected), "{context}");
    read
}

/// Returns the check and the number of affected records for each failure.
fn failures(outcome: &Outcome) -> Vec<(&'static str, u64)> {
    outcome.verdict.failures().iter().map(|failure| (failure.check, failure.records)).collect()
}

#[test]
fn one_file_reproduces_generated_runs() {
    let cases = cases(24, 500);
    let mut rejected = Vec::new();
    for case in cases.clone() {
        let mut random = Random(!case);
        let scenario = generate_scenario(case, &mut random);
        let options = Options::generate(&scenario, &mut random);
        let label = format!("case {case}: {} with {options:?}", scenario.name);
        match options.apply(&scenario) {
            Ok(changed) => drop(assert_reproduces(&changed, options.seed, &label)),
            Err(error) => rejected.push(format!("{label}: {error}")),
        }
    }
    assert!(rejected.len() * 3 <= cases.count(), "too many invalid cases: {rejected:#?}");
}

#[test]
fn setting_of_one_client_leaves_the_rest_of_its_table_unchanged() -> TestResult {
    let settings = [setting("consumer.billing-2.max.poll.records", 1)];
    let original = parse_valid(&format!("{SHOP}{}", RANDOM_TABLES.concat()));
    let read = assert_reproduces(&original.with_settings(&settings)?, 7, "one client");
    assert_eq!(read.consumers.first(), original.consumers.first());
    assert_ne!(read.consumers.get(1), original.consumers.get(1));
    Ok(())
}

#[test]
fn one_file_keeps_comments() -> TestResult {
    let options = Options {
        seed: 7,
        settings: vec![
            setting("min.insync.replicas", 2),
            setting("producer.checkout.linger.ms", 20),
            setting("consumer.billing-1.max.poll.records", 1),
        ],
        faults: vec![PAUSE.to_owned()],
        requirements: vec!["stored-once".to_owned()],
        allowed: vec!["lost".to_owned()],
    };
    let written = options.apply(&parse_valid(SHOP))?.as_one_file(options.seed)?;
    assert_eq!(comments(&written.text), comments(SHOP), "{}", written.text);
    Ok(())
}

fn comments(text: &str) -> Vec<&str> {
    text.lines().filter_map(|line| Some(line.split_once('#')?.1)).collect()
}

#[test]
fn run_without_options_keeps_its_text() -> TestResult {
    let scenario = parse_valid(SHOP);
    assert_eq!(scenario.as_one_file(scenario.seed)?.text, SHOP);
    Ok(())
}

#[test]
fn value_of_builder_reads_back_equal() -> TestResult {
    let second = Duration::from_secs(1);
    let builder = Scenario::builder("built")
        .controllers(3)
        .min_insync_replicas(2)
        .topic("orders", |topic| topic.partitions(2).replication_factor(3).compacted())
        .producer("shop", "orders", |producer| {
            producer.linger(Duration::from_millis(5)).send(second, "a \"key\"", "two\nlines, é")
        })
        .producer("web", "orders", |producer| producer.records_per_second(5).keys(3))
        .consumer("billing", |consumer| {
            consumer.group("billing").subscribe(["orders"]).read_from_earliest()
        })
        .fault(|fault| fault.at(second).crash("leader(orders-0)").restart_after(second))
        .fault(|fault| fault.at(second).loss("b1", "b2", 50).heal_after(second));
    let value = builder.clone().value()?;
    let text = value.to_toml();
    assert_eq!(ScenarioFile::parse(&text, "built.toml")?, value, "{text}");
    assert_eq!(run_text(&text, 1).hash, run(&builder.build()?, 1).hash);
    Ok(())
}

#[test]
fn hash_ignores_comments_and_story_but_not_faults() {
    let hash = |text: &str| run_text(text, 1).trace.expect("a run keeps its trace").hash;
    let original = hash(SHOP);
    // The new line also changes the line number of the fault.
    assert_eq!(hash(&format!("# Another comment.\n{SHOP}")), original);
    assert_eq!(hash(&SHOP.replace("A broker crashes.", "Another story.")), original);
    assert_ne!(hash(&SHOP.replace("crash = \"b1\"", "crash = \"b2\"")), original);
    assert_ne!(
        hash(&parse_valid(SHOP).with_fault(PAUSE).expect("the fault is valid").text),
        original
    );
}

#[test]
fn lesson_keeps_its_captions_until_its_run_is_edited() -> TestResult {
    let mut captioned = 0;
    for (name, text) in LESSONS {
        let lesson = parse_valid(text);
        let written = lesson.lesson().direction;
        if lesson.value()?.lesson.is_none_or(|table| table.captions.is_empty()) {
            continue;
        }
        captioned += 1;
        assert!(!written.captions.is_empty(), "{name}");

        let commented = parse_valid(&format!("# My notes.\n{text}"));
        assert_eq!(commented.lesson().direction, written, "{name}");

        let edited = parse_valid(&lesson.with_fault(PAUSE)?.text).lesson();
        assert_eq!(edited.direction.captions, [], "{name}");
        assert_eq!(edited.direction.ending, None, "{name}");
        assert_eq!(edited.title, lesson.lesson().title, "{name}");
    }
    assert!(captioned > 0, "no lesson has captions");
    Ok(())
}

/// Decodes a fault as the traces of revision 14 and earlier store it.
fn read_notation(notation: &str) -> FaultDescription {
    let mut bytes = Vec::new();
    notation.to_owned().put(&mut bytes);
    let mut input = bytes.as_slice();
    let fault = FaultDescription::take(&mut input).expect("the notation is a valid string");
    assert!(input.is_empty(), "{notation}");
    fault
}

#[test]
fn notation_of_old_trace_is_read_as_typed_fault() {
    let at_two_seconds = FaultStart::At(Instant(Duration::from_secs(2).0));
    let name = |name: &str| NamedTarget::Name(name.to_owned());
    assert_eq!(
        read_notation("2s crash leader(orders-0), restart after 1200ms"),
        FaultDescription {
            start: at_two_seconds.clone(),
            action: FaultAction::Crash,
            targets: vec![NamedTarget::Leader("orders-0".to_owned())],
            lasts: Some(Duration::from_millis(1200)),
            ..FaultDescription::default()
        }
    );
    assert_eq!(
        read_notation("1s after shop ack 20: cut b1+b2 -> members(a, b), never healed"),
        FaultDescription {
            start: FaultStart::After {
                trigger: "shop ack 20".to_owned(),
                delay: Duration::from_secs(1),
            },
            action: FaultAction::Cut { one_way: true, flap: None },
            targets: vec![name("b1"), name("b2")],
            peers: vec![NamedTarget::Members("a, b".to_owned())],
            ..FaultDescription::default()
        }
    );
    assert_eq!(
        read_notation("2s glitch b1 | b2 b3, for 50ms"),
        FaultDescription {
            start: at_two_seconds,
            action: FaultAction::Cut { one_way: false, flap: None },
            targets: vec![name("b1")],
            peers: vec![name("b2"), name("b3")],
            lasts: Some(Duration::from_millis(50)),
            random: Some(RandomOrigin { kind: "glitch".to_owned(), reason: None }),
        }
    );
}
