//! Tests the geometry of every step of the built-in scenarios. The browser tests repeat these
//! checks with real fonts.

use tribunal_core::Scenario;
use tribunal_core::scenario::{LESSONS, MUSEUM};
use tribunal_screen::screen::Recording;

use crate::scene::animation_model;
use crate::scene::drawing::{Drawing, Subject, Viewport};
use crate::scene::storyboard::Storyboard;

const VIEWPORTS: [Viewport; 4] = [
    Viewport::WIDE,
    Viewport::PHONE,
    Viewport { width: 1_240, height: 900 },
    Viewport { width: 680, height: 420 },
];

pub(super) fn text_problems(drawing: &Drawing, viewport: Viewport) -> Vec<String> {
    let mut found = Vec::new();
    for (index, (area, text)) in drawing.texts.iter().enumerate() {
        if area.x < 0 || area.right() > viewport.width || area.bottom() > drawing.size.1 {
            found.push(format!("`{text}` is outside the drawing"));
        }
        let overlapping =
            drawing.texts.iter().skip(index + 1).filter(|(other, _)| other.overlaps(*area));
        found.extend(overlapping.map(|(_, other)| format!("`{text}` overlaps `{other}`")));
    }
    found
}

fn problems(drawing: &Drawing, viewport: Viewport) -> Vec<String> {
    let mut found = text_problems(drawing, viewport);
    let cards: Vec<_> = drawing
        .hotspots
        .iter()
        .filter(|hotspot| matches!(hotspot.subject, Subject::Process(_)))
        .collect();
    for (index, card) in cards.iter().enumerate() {
        let overlapping =
            cards.iter().skip(index + 1).filter(|other| other.area.overlaps(card.area));
        found.extend(
            overlapping.map(|other| {
                format!("the card of {} overlaps that of {}", card.label, other.label)
            }),
        );
    }
    // A table has WCAG's minimum instead, so that a phone shows its rows together.
    let is_table = drawing.hotspots.iter().any(|hotspot| matches!(hotspot.subject, Subject::Rows));
    let least = if is_table { 24 } else { 44 };
    let small = drawing.hotspots.iter().filter(|hotspot| {
        viewport == Viewport::PHONE && hotspot.area.width.min(hotspot.area.height) < least
    });
    found.extend(
        small.map(|hotspot| {
            format!("{} is too small for a finger: {:?}", hotspot.label, hotspot.area)
        }),
    );
    found
}

fn assert_fits(scenarios: impl IntoIterator<Item = Scenario>) {
    let mut found = Vec::new();
    for scenario in scenarios {
        let (name, trace) = (
            scenario.name.clone(),
            tribunal_core::run(&scenario, scenario.seed).trace.expect("the trace was kept"),
        );
        let model = animation_model(Recording::from_run(trace, scenario, None), true, None);
        for viewport in VIEWPORTS.into_iter().take(tribunal_tests::quick_or(2, VIEWPORTS.len())) {
            let shots = Storyboard::new(&model, viewport, None).shots;
            let first = shots.iter().find_map(|shot| {
                Some((shot.step, problems(&shot.drawing, viewport).into_iter().next()?))
            });
            found.extend(first.map(|(step, problem)| {
                format!("{name}, width {}, {step}: {problem}", viewport.width)
            }));
        }
    }
    assert!(found.is_empty(), "{}", found.join("\n"));
}

fn read((name, text): &(&str, &str)) -> Scenario {
    Scenario::read(text, name).expect("the scenario is valid")
}

#[test]
fn nothing_overlaps_in_lessons() {
    assert_fits(tribunal_tests::first_or_all(LESSONS).map(read));
}

#[test]
fn nothing_overlaps_in_exhibits() {
    assert_fits(tribunal_tests::first_or_all(MUSEUM.iter().step_by(3)).map(read));
}

#[test]
fn nothing_overlaps_with_many_objects_and_long_names() {
    let consumers: String = (0..14)
        .map(|number| {
            format!(
                "{{ id = \"billing-worker-eu-west-{number}\", group = \"請求グループ{}\", topics \
                 = [\"t\"] }},",
                number % 3
            )
        })
        .collect();
    let text = format!(
        r#"name = "crowded"
duration = "6s"
profile = "fast"
cluster = {{ brokers = 12, controllers = 5 }}
topics = [{{ name = "t", partitions = 40 }}, {{ name = "a.topic.with.a.very.long.name.that.does.not.fit.anywhere.v12" }}]
consumers = [{consumers}]
faults = [{{ at = "3s", crash = "b2" }}, {{ at = "3.5s", cut = ["b1", "b7"], heal = "never" }}]
producers = [
    {{ id = "a-producer-with-a-very-long-name", topic = "t", load = {{ rate = 20, from = "1s", until = "5s" }} }},
    {{ id = "p", topic = "a.topic.with.a.very.long.name.that.does.not.fit.anywhere.v12", send = [{{ at = "1s", key = "WWWWWWWWWWWWWWWW" }}] }},
]
"#
    );
    assert_fits([read(&("crowded.toml", &text))]);
}
