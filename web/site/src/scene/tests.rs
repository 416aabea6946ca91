//! Tests the captions of the animations that follow one record.

use tribunal_core::Scenario;
use tribunal_core::scenario::LESSONS;

use super::*;

fn trace(scenario: &Scenario) -> Trace {
    tribunal_core::run(scenario, scenario.seed).trace.expect("the run kept its trace")
}

fn scene(trace: &Trace, selector: RecordSelector<'_>) -> Scene {
    Scene::from_trace(
        trace,
        &Focus::from_trace(trace, selector).expect("a record is written"),
        SceneForm::File,
    )
    .expect("the trace has a scene")
}

fn lesson(name: &str) -> Trace {
    trace(
        &Scenario::embedded(name)
            .expect("the scenario is built in")
            .expect("the scenario is valid"),
    )
}

fn captions(scene: &Scene) -> Vec<&str> {
    scene.sentences.iter().map(|sentence| sentence.text.as_str()).collect()
}

#[test]
fn animation_reports_record_outcome() {
    let lost = scene(&lesson("book/scenarios/bobs-order"), RecordSelector::Any);
    assert_eq!(
        captions(&lost),
        [
            "The shop sends Alice’s order to the leader, b3.",
            "The followers b1 and b2 fetch Alice’s order from the leader.",
            "A network partition separates b3 from b1 and b2.",
            "The shop sends Bob’s order to the leader, b3.",
            "b3 acknowledges Bob’s order, but no follower has it.",
            "b3 crashes, and no other broker has Bob’s order.",
            "b1 becomes the leader, but it does not have Bob’s order.",
            "b3 restarts and still has Bob’s order.",
            "b3 truncates its log to match the new leader, which deletes Bob’s order.",
            "Bob’s order is lost, even though it was acknowledged.",
        ]
    );
    let state = lost.sentences.get(6).map(|elected| elected.state.as_str()).unwrap_or_default();
    assert!(
        state.contains("b3: crashed.")
            && state.ends_with("b1 has Alice. b2 has Alice. b3 has Alice and Bob."),
        "{state}"
    );
    assert!(
        lost.left_out.is_empty() && lost.svg.len() < 100_000 && !lost.svg.contains("<script"),
        "{} bytes",
        lost.svg.len()
    );
}

#[test]
fn caption_does_not_call_deleted_record_lost_or_uncommitted_record_safe() {
    let end = |name| {
        captions(&scene(&lesson(name), RecordSelector::Any)).pop().unwrap_or_default().to_owned()
    };
    assert!(
        !end("k12").contains("lost"),
        "a record of a deleted topic is not reported as lost: {}",
        end("k12")
    );
    assert_eq!(end("t1"), "Bob’s order is in the log, but its transaction is still open.");
}

#[test]
fn escapes_record_keys() {
    let text = r#"
        name = "keys"
        duration = "2s"
        profile = "fast"
        cluster = { brokers = 1 }
        topics = [{ name = "orders" }]
        producers = [{ id = "p1", topic = "orders", send = [{ at = "1s", key = "<b>&\"", value = "1" }] }]
    "#;
    let scene = scene(
        &trace(&Scenario::read(text, "keys.toml").expect("the scenario is valid")),
        RecordSelector::Any,
    );
    assert!(scene.svg.contains("&lt;b&gt;&amp;&quot;") && !scene.svg.contains("<b>"));
}

#[test]
fn animation_of_one_topic_notes_that_it_shows_only_part_of_run() {
    let run = lesson("exercises/one-log");
    assert!(
        scene(&run, RecordSelector::Topic("payments"))
            .left_out
            .starts_with("The animation shows only part of the run (payments-")
    );
    assert_eq!(
        Focus::from_trace(&run, RecordSelector::Topic("nothing")),
        Err(SceneError::NoRecord)
    );
}

#[test]
fn every_lesson_animation_ends_with_record_outcome() {
    let mut endings = String::new();
    for (name, _) in tribunal_tests::first_or_all(LESSONS) {
        let trace = lesson(name);
        if Focus::from_trace(&trace, RecordSelector::Any).is_err() {
            endings += &format!("{name} has no record.\n");
            continue;
        }
        let scene = scene(&trace, RecordSelector::Any);
        assert!(scene.sentences.len() > 1, "{name}");
        endings += &format!("{name}: {}\n", captions(&scene).last().unwrap_or(&""));
    }
    if tribunal_tests::is_thorough() {
        insta::assert_snapshot!(endings);
    } else {
        assert_eq!(endings, "00-tour: Bob’s order is safe on 3 brokers.\n");
    }
}

#[test]
fn flow_animation_escapes_keys_and_names() {
    let hostile = r#"
name = "text"
duration = "4s"
profile = "fast"
cluster = { brokers = 1 }
topics = [{ name = "t" }]
producers = [{ id = "p", topic = "t", send = [{ at = "1s", key = "<b>&\u001b[2J", value = "</svg>\n" }, { at = "1.1s", key = "日本" }] }]
consumers = [{ id = "c", group = "</text>\n\u202e", topics = ["t"], config = { "auto.offset.reset" = "earliest" } }]
lesson = { title = "<i>\u001b[31m", layers = ["keys", "group"] }
"#;
    let scenario = &Scenario::read(hostile, "text.toml").expect("the scenario is valid");
    let trace = &trace(scenario);
    let svg = &Scene::from_flows(
        &[FlowRun { trace, scenario, is_as_written: true, selected: None }],
        SceneForm::File,
    )
    .remove(0)
    .svg;
    assert!(
        svg.contains("&lt;b&gt;&amp;")
            && !svg.contains("<b>")
            && !svg.contains("<i>")
            && !svg.contains(['\u{1b}', '\u{202e}'])
    );
    assert_eq!(
        (svg.matches("</svg>").count(), svg.matches("<text").count()),
        (1, svg.matches("</text>").count())
    );
}
