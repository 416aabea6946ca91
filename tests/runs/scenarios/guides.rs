//! Tests that every question in a lesson can be answered in every run of its scenario, and that the
//! answer varies between runs.

use std::collections::{BTreeMap, BTreeSet};

use tribunal::choice::Randomness;
use tribunal::guide::Guide;
use tribunal::scenario::{LESSONS, Layer, Scenario, builtin_scenarios};
use tribunal_tests::first_or_all;

/// The seeds to try in addition to the scenario's own seed.
const SEEDS: [u64; 2] = [101, 102];

/// Returns the runs that are used to compare the answers to a lesson's questions. The runs cover
/// other seeds, the scenario's alternative configurations, and the settings that the lesson's guide
/// suggests.
fn runs(scenario: &Scenario) -> Vec<(Scenario, u64)> {
    let rules = scenario.rules.iter().map(|rule| &rule.set);
    let proposed = scenario
        .guide
        .iter()
        .filter_map(|guide_step| Some(&guide_step.question.as_ref()?.settings_to_try));
    let mut settings: Vec<&Vec<(String, String)>> =
        rules.chain(proposed).filter(|settings| !settings.is_empty()).collect();
    settings.dedup();
    let changed = settings.into_iter().map(|settings| {
        let changed = scenario.with_settings(settings).unwrap_or_else(|error| panic!("{error}"));
        (changed, scenario.seed)
    });
    // Without randomness, the seed only affects the generated record keys.
    let seeds =
        SEEDS.into_iter().take(if scenario.luck == Randomness::None { 1 } else { SEEDS.len() });
    let seeds = [scenario.seed].into_iter().chain(seeds);
    seeds.map(|seed| (scenario.clone(), seed)).chain(changed).collect()
}

fn guide(scenario: &Scenario, seed: u64) -> Guide {
    let outcome = tribunal::run(scenario, seed);
    Guide::from_run(scenario, outcome.events(), &outcome.checks)
}

/// Returns a description of each problem found in a lesson's questions.
fn find_problems(scenario: &Scenario) -> Vec<String> {
    let question_steps =
        scenario.guide.iter().filter(|guide_step| guide_step.question.is_some()).count();
    let mut answers: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    let mut problems = Vec::new();
    for (scenario, seed) in runs(scenario) {
        let guide = guide(&scenario, seed);
        let run = format!("seed {seed}, {:?}", scenario.settings);
        problems
            .extend(scenario.notes.iter().chain(&guide.notes).map(|note| format!("{run}: {note}")));
        for question in guide.questions() {
            assert!(question.choices.contains(&question.answer.right), "{run}: {question:?}");
            answers.entry(question.text.clone()).or_default().insert(question.answer.right.clone());
        }
    }
    if answers.len() != question_steps {
        problems.push(format!(
            "{question_steps} questions are asked, and {} are different",
            answers.len()
        ));
    }
    let constant = answers.iter().filter(|(_, answers)| answers.len() == 1);
    problems.extend(constant.map(|(text, answers)| format!("always {answers:?}: {text}")));
    problems
}

#[test]
fn every_quiz_answer_is_computable_and_not_constant() {
    let mut problems = Vec::new();
    for (name, text) in first_or_all(builtin_scenarios()) {
        let scenario = Scenario::read(text, name).expect("built-in scenarios are valid");
        if !scenario.guide.is_empty() {
            problems.extend(
                find_problems(&scenario).into_iter().map(|error| format!("{name}: {error}")),
            );
        }
    }
    assert!(problems.is_empty(), "{}", problems.join("\n"));
}

#[test]
#[ignore = "slow"]
fn detects_unreachable_quiz_questions_and_constant_answers() {
    let head = "name = \"calm\"\nduration = \"3s\"\nprofile = \"fast\"\n[cluster]\nbrokers = 3\n\
                [[topics]]\nname = \"orders\"\nreplication-factor = 3\n[[producers]]\n\
                id = \"p1\"\ntopic = \"orders\"\nconfig = { \"enable.idempotence\" = false }\n\
                send = [{ at = \"1s\", value = \"1\" }]\n";
    let with_guide = |guide: &str| {
        let scenario =
            Scenario::read(&format!("{head}[[guide]]\ntext = \"A record.\"\n{guide}"), "calm.toml");
        find_problems(&scenario.unwrap_or_else(|error| panic!("{error}")))
    };
    let sent = "at = \"0.5s\"\nask = \"records acknowledged to p1\"\n";
    assert_eq!(
        with_guide(sent),
        ["always {\"1\"}: How many records from p1 have been acknowledged at the end of the run?"]
    );
    assert_eq!(
        with_guide(&format!(
            "{sent}by = \"2s\"\ntry = {{ \"producer.p1.max.request.size\" = 1 }}\n"
        )),
        [""; 0]
    );
    let missing = with_guide("after = \"p1 ack 2\"\nask = \"leader of orders-0\"\n");
    assert!(
        missing.iter().any(|error| error.ends_with(
            "line 14: this guide stop waits for an event that does not occur in this run"
        )),
        "{missing:?}"
    );
    let late = with_guide("after = \"p1 ack 1\"\nask = \"leader of orders-0\"\nby = \"0.5s\"\n");
    assert!(
        late.iter().any(|error| error
            .contains("the guide stop is reached after the time given in its question")),
        "{late:?}"
    );
}

#[test]
fn every_lesson_asks_at_least_two_questions() {
    for (name, text) in LESSONS {
        let scenario = Scenario::read(text, name).expect("built-in scenarios are valid");
        let questions =
            scenario.guide.iter().filter(|guide_step| guide_step.question.is_some()).count();
        assert!(questions >= 2, "{name} asks {questions}");
    }
}

#[test]
fn every_lesson_question_has_own_wording_and_feedback_for_suggested_settings() {
    for (name, text) in first_or_all(LESSONS) {
        let lesson = Scenario::read(text, name).expect("built-in scenarios are valid");
        let mut suggestions = BTreeSet::from([Vec::new()]);
        for question in lesson.guide.iter().filter_map(|stop| stop.question.as_ref()) {
            assert!(question.text.is_some(), "{name}: {question:?}");
            suggestions.insert(question.settings_to_try.clone());
        }
        let written: BTreeSet<String> = lesson
            .lesson()
            .questions
            .into_values()
            .flat_map(|options| options.feedback.into_values())
            .collect();
        let mut shown = BTreeSet::new();
        for settings in suggestions {
            let scenario = lesson.with_settings(&settings).expect("the suggestion is valid");
            shown.extend(
                guide(&scenario, lesson.seed)
                    .questions()
                    .map(|question| question.answer.statement.clone()),
            );
        }
        assert_eq!(shown, written, "{name}");
    }
}

#[test]
fn feedback_is_generated_for_changes_that_lesson_does_not_suggest() {
    let lesson = Scenario::embedded("06-lost-ack")
        .expect("the scenario is built in")
        .expect("the scenario is valid");
    let is_generated = |scenario: &Scenario| {
        let guide = guide(scenario, lesson.seed);
        guide
            .questions()
            .last()
            .expect("the guide has questions")
            .answer
            .statement
            .starts_with("At the end of the run, ")
    };
    assert!(!is_generated(&lesson));
    assert!(is_generated(
        &lesson.with_fault("at = \"3s\", crash = \"b2\"").expect("the fault is valid")
    ));
    assert!(is_generated(
        &lesson
            .with_settings(&[("replica.lag.time.max.ms".into(), "900".into())])
            .expect("the key exists")
    ));
}

#[test]
fn tour_elects_new_leader_about_nine_seconds_after_crash() {
    let tour = Scenario::embedded("00-tour")
        .expect("the scenario is built in")
        .expect("the scenario is valid");
    let outcome = tribunal::run(&tour, tour.seed);
    let micros = |name: &str| {
        outcome.events().iter().rfind(|event| event.fact.name() == name).expect(name).at.0
    };
    assert!((8_500_000..9_500_000).contains(&(micros("LeaderElected") - micros("ProcessCrashed"))));
}

#[test]
fn invalid_question_options_are_rejected() {
    for (keys, expected) in [
        ("feedback.yes = \"x\"", "`feedback` requires `ask`"),
        ("ask = \"topic late\"\nfeedback.yes = \" \"", "`yes` must not be empty"),
        ("ask = \"topic late\"\nsince = \"1s\"", "`since` requires a question"),
        (
            "ask = \"partitions revoked in g1\"\nby = \"2s\"\nsince = \"2s\"",
            "`since` must be earlier than `by`",
        ),
    ] {
        let text = format!("{MEASURED}[[guide]]\nat = \"1s\"\ntext = \"x\"\n{keys}\n");
        let error = Scenario::read(&text, "lesson.toml").expect_err(keys).to_string();
        assert!(error.contains(expected), "{error}");
    }
}

/// A scenario in which the leader crashes at 3 s and restarts at 5 s. A consumer group processes
/// three records and reprocesses one of them.
const MEASURED: &str = r#"
name = "measured"
duration = "8s"
profile = "fast"
randomness = "none"
[cluster]
brokers = 3
[[topics]]
name = "orders"
replication-factor = 3
assignment = [[1, 2, 3]]
config = { "min.insync.replicas" = 2 }
[[producers]]
id = "p1"
topic = "orders"
config = { acks = "all", "enable.idempotence" = false }
send = [{ at = "1s", key = "a", value = "1" }, { at = "1.1s", key = "b b", value = "2" }, { at = "6s", key = "c", value = "3" }]
[[consumers]]
id = "c1"
group = "g1"
topics = ["orders"]
config = { "auto.offset.reset" = "earliest" }
processing = { commit = "after" }
[[consumers]]
id = "c2"
start = "1.5s"
assign = ["orders-0"]
from = { offset = 1 }
[[faults]]
at = "3s"
crash = "b1"
restart-after = "2s"
[[admin]]
at = "7s"
do = "create-topic late"
"#;

#[test]
fn computed_quiz_answers_match_run() {
    let cases = [
        ("leader of orders-0", "2.9s", "b1"),
        ("leader of orders-0", "4.9s", "b2"),
        ("isr of orders-0", "4.9s", "b2, b3"),
        ("isr of orders-0", "8s", "b1, b2, b3"),
        ("log start of orders-0", "8s", "0"),
        ("log end of orders-0", "8s", "3"),
        ("log end of orders-0 on b1", "4.9s", "2"),
        ("high watermark of orders-0 on b3", "8s", "3"),
        ("record 2 in orders-0", "5.9s", "no"),
        ("record 2 in orders-0", "8s", "yes"),
        ("key b b in orders-0", "8s", "yes"),
        ("key d in orders-0", "8s", "no"),
        ("offset of key b b in orders-0", "8s", "1"),
        ("offset of key d in orders-0", "8s", "none"),
        ("lost records of orders-0", "8s", "0"),
        ("records acknowledged to p1", "5.9s", "2"),
        ("records read by c2", "8s", "2"),
        ("records processed by g1", "8s", "3"),
        ("times g1 processes record 1 of orders-0", "8s", "1"),
        ("owner of orders-0 in g1", "8s", "c1"),
        ("committed offset of g1 in orders-0", "8s", "3"),
        ("next offset of c2 in orders-0", "8s", "3"),
        ("generation of g1", "8s", "1"),
        ("topic late", "6.9s", "no"),
        ("topic late", "8s", "yes"),
        ("active controller", "8s", "k1"),
        ("violation of any-ack-durable", "8s", "no"),
    ];
    let guide_step = |(measure, by, _): &(&str, &str, &str)| {
        format!("[[guide]]\nat = \"0.9s\"\ntext = \"x\"\nask = \"{measure}\"\nby = \"{by}\"\n")
    };
    let text: String = cases.iter().map(guide_step).collect();
    let scenario = Scenario::read(&format!("{MEASURED}{text}"), "measured.toml")
        .unwrap_or_else(|error| panic!("{error}"));
    let guide = guide(&scenario, 1);
    let answers: Vec<(&str, &str)> = guide
        .questions()
        .map(|question| (question.text.as_str(), question.answer.right.as_str()))
        .collect();
    assert_eq!(answers.len(), cases.len(), "{:?}", guide.notes);
    for ((measure, by, expected), (text, right)) in cases.iter().zip(&answers) {
        assert_eq!(expected, right, "{measure} at {by}: {text}");
    }
}

#[test]
fn quiz_grades_letter_text_or_numeric_answers_and_cites_supporting_events() {
    let guide_toml = "[[guide]]\nat = \"2s\"\ntext = \"x\"\nask = \"leader of orders-0\"\n\
                      by = \"4.9s\"\n[[guide]]\nat = \"2s\"\ntext = \"x\"\n\
                      ask = \"log end of orders-0\"\n";
    let scenario = Scenario::read(&format!("{MEASURED}{guide_toml}"), "measured.toml")
        .unwrap_or_else(|error| panic!("{error}"));
    let outcome = tribunal::run(&scenario, 1);
    let guide = Guide::from_run(&scenario, outcome.events(), &outcome.checks);
    let questions: Vec<_> = guide.questions().collect();
    let [leader, end] = questions.as_slice() else { panic!("{guide:?}") };
    assert_eq!(leader.choices, ["b1", "b2", "b3", "no broker"]);
    let evaluate = |reply: &str| leader.grade(reply).map(|reply| (reply.chosen, reply.is_right));
    for right in ["b", " B) ", "b2", "B2"] {
        assert_eq!(evaluate(right), Some(("b2".to_owned(), true)), "{right}");
    }
    assert_eq!(evaluate("no broker"), Some(("no broker".to_owned(), false)));
    for invalid in ["", "e", "b9", "2", "leader"] {
        assert_eq!(evaluate(invalid), None, "{invalid}");
    }
    assert!(end.grade("3").is_some_and(|reply| reply.is_right));
    assert!(end.grade("4711").is_some_and(|reply| !reply.is_right));
    let facts: Vec<&str> = leader
        .answer
        .because
        .iter()
        .filter_map(|step| outcome.events().get(step.0 as usize))
        .map(|event| event.fact.name())
        .collect();
    assert_eq!(facts, ["LeaderElected"]);
}

#[test]
fn guide_does_not_affect_run_and_is_restored_when_trace_is_loaded() {
    let with_guide = Scenario::embedded("06-lost-ack")
        .expect("the scenario is built in")
        .expect("the scenario is valid");
    let (text, _) = with_guide.text.split_once("[[guide]]").expect("the lesson has a guide");
    let without_guide =
        Scenario::read(text, "lost-ack.toml").expect("the lesson is valid without its guide");
    let (first, second) = (tribunal::run(&with_guide, 3), tribunal::run(&without_guide, 3));
    assert_eq!(first.hash, second.hash);
    let run =
        first.trace.as_ref().and_then(|trace| trace.run()).expect("the trace has a run header");
    assert!(!run.text.contains("guide"), "{}", run.text);
    assert_eq!(
        Scenario::from_run(run, Some(tribunal::trace::REVISION)).map(|scenario| scenario.guide),
        Ok(with_guide.guide)
    );
}

#[test]
fn skips_and_reports_inapplicable_guide_step() {
    let text = "name = \"few\"\nduration = \"2s\"\n[cluster]\nbrokers = 1\n[[topics]]\n\
                name = \"orders\"\npartitions = 2\n[[guide]]\nat = \"1s\"\ntext = \"one\"\n\
                ask = \"leader of orders-1\"\n[[guide]]\nat = \"1s\"\ntext = \"two\"\n";
    let scenario = Scenario::read(text, "few.toml").unwrap_or_else(|error| panic!("{error}"));
    let fewer = scenario.with_settings(&[("topic.orders.partitions".to_owned(), "1".to_owned())]);
    let fewer = fewer.unwrap_or_else(|error| panic!("{error}"));
    assert_eq!(
        fewer.guide.iter().map(|guide_step| guide_step.text.as_str()).collect::<Vec<_>>(),
        ["two"]
    );
    assert_eq!(fewer.notes, ["line 8: skipped a guide stop: unknown partition `orders-1`"]);
}

#[test]
fn guide_has_at_most_1000_steps() {
    let text = format!("{MEASURED}{}", "[[guide]]\nat = \"1s\"\ntext = \"x\"\n".repeat(1_001));
    let error =
        Scenario::read(&text, "long.toml").expect_err("the guide has too many stops").to_string();
    assert!(error.contains("the guide has 1001 stops, but the limit is 1,000"), "{error}");
}

#[test]
fn questions_about_rebalance_distinguish_protocols() {
    let scenario = Scenario::embedded("10-rebalance")
        .expect("the scenario is built in")
        .expect("the scenario is valid");
    let guide = guide(&scenario, scenario.seed);
    let answers: Vec<&str> =
        guide.questions().map(|question| question.answer.right.as_str()).collect();
    assert_eq!(answers, ["packer-1 and packer-2", "1", "4"]);
}

#[test]
fn lesson_display_options_are_parsed_and_do_not_affect_run() {
    let lesson = "[lesson]\ntitle = \"T\"\nlayers = [\"time\"]\npartitions = [\"orders\"]\n\
                  next = \"Next.\"\n[[guide]]\nat = \"1s\"\ntext = \"One.\"\n\
                  layers = [\"keys\"]\n[[guide]]\nat = \"2s\"\ntext = \"Two.\"\n";
    let read = |text: &str| {
        Scenario::read(&format!("{MEASURED}{text}"), "measured.toml")
            .unwrap_or_else(|error| panic!("{error}"))
    };
    let scenario = read(lesson);
    let spec = scenario.lesson();
    assert_eq!((spec.title.as_str(), spec.flow.layers), ("T", Some(vec![Layer::Time])));
    assert_eq!(spec.flow.partitions, Some(vec![("orders".to_owned(), None)]));
    assert_eq!(
        spec.stops.into_iter().map(|stop| stop.layers).collect::<Vec<_>>(),
        [Some(vec![Layer::Keys]), None]
    );
    assert_eq!(
        guide(&scenario, 1).moments.into_iter().map(|stop| stop.text).collect::<Vec<_>>(),
        ["One.", "Two. Next."]
    );
    assert_eq!(tribunal::run(&scenario, 1).hash, tribunal::run(&read(""), 1).hash);
}

#[test]
fn lesson_with_unknown_layer_or_partition_is_rejected() {
    for (table, expected) in [
        ("[lesson]\nlayers = [\"replica\"]", "did you mean \"replicas\"?"),
        ("[lesson]\npartitions = [\"orders-9\"]", "orders-9"),
        ("[lesson]\npartitions = []", "`partitions` must not be empty"),
        (
            "[[guide]]\nat = \"1s\"\ntext = \"x\"\nlayers = [\"clocks\"]",
            "`layers` cannot be \"clocks\"",
        ),
    ] {
        let error = Scenario::read(&format!("{MEASURED}{table}\n"), "lesson.toml")
            .expect_err(table)
            .to_string();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn former_name_does_not_hide_current_client() {
    let text =
        format!("{MEASURED}[former-names]\nclients = {{ c1 = \"c2\", old = \"removed\" }}\n");
    let scenario = Scenario::read(&text, "renamed.toml").unwrap_or_else(|error| panic!("{error}"));
    let setting = |id: &str| [(format!("consumer.{id}.max.poll.records"), "1".to_owned())];
    assert_eq!(scenario.with_settings(&setting("c1")).expect("c1 exists").settings, setting("c1"));
    assert!(scenario.with_settings(&setting("old")).is_err());
}
