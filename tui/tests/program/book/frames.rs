//! Generates the frames that stand for the book's pictures in a terminal.

use std::sync::Arc;

use ratatui_core::buffer::Buffer;
use ratatui_core::layout::Rect;
use tribunal_core::Scenario;
use tribunal_screen::panes::{canvas::Pane, flow};
use tribunal_screen::screen::{Model, Recording};

use super::{book, compare, report, root};

/// The cluster that `kafka.svg` shows.
const OVERVIEW: &str = r#"name = "kafka"
duration = "15s"
cluster = { brokers = 3, controllers = 1 }
topics = [{ name = "orders", partitions = 2, replication-factor = 3 }]
producers = [{ id = "shop", topic = "orders", send = [
    { at = "8s", key = "Alice", value = "1" },
    { at = "8.1s", key = "Bob", value = "2" },
    { at = "8.2s", key = "Carol", value = "3" },
] }]
consumers = [
    { id = "warehouse", group = "packers", topics = ["orders"] },
    { id = "billing", group = "billers", topics = ["orders"] },
]
lesson = { figure = "cluster" }
"#;

/// Draws the figure of a run's last step.
fn figure(run: &str) -> String {
    let text = tribunal_core::scenario::embedded(run)
        .map(|it| it.1.to_owned())
        .or_else(|| std::fs::read_to_string(root().join(run)).ok());
    let scenario = Scenario::read(text.as_deref().unwrap_or(run), "frame.toml")
        .expect("the scenario is valid");
    let trace = tribunal_core::run(&scenario, scenario.seed).trace.expect("the trace is kept");
    let mut model = Model::new(Arc::new(Recording::from_run(trace, scenario, None)));
    model.move_to(model.flow().steps().last().expect("the run has steps").step);
    let options = model.flow_options((78, 18));
    let frame = model.flow().frame(model.recording.events(), &model.view, model.cursor(), &options);
    let area = Rect::new(0, 0, 78, 18);
    let mut buffer = Buffer::empty(area);
    flow::draw(&frame, None, &mut Pane::new(&mut buffer, area));
    let rows = buffer
        .content
        .chunks(78)
        .map(|row| row.iter().map(ratatui_core::buffer::Cell::symbol).collect::<String>());
    rows.filter(|row| !row.trim().is_empty()).map(|row| row.trim_end().to_owned() + "\n").collect()
}

#[test]
#[ignore = "slow"]
fn every_picture_has_a_frame_that_matches_its_run() {
    let stills = [("pictures/kafka.svg", OVERVIEW)];

    let frames =
        Vec::from_iter(stills.map(|(picture, run)| format!("== {picture}\n{}\n", figure(run))));
    let mut problems = Vec::new();
    compare(&book().join("frames.txt"), &frames.concat(), &mut problems);
    report(&problems);
    for (page, text) in tribunal_book::PAGES {
        for (picture, _) in tribunal_book::PICTURES.iter().filter(|it| {
            text.contains(&format!("]({})", it.0))
                && !tribunal_site::chapter::declarations(text)
                    .iter()
                    .any(|figure| figure.picture == it.0)
        }) {
            let frame = tribunal_book::frame(picture).expect(picture);
            assert!(
                tribunal_site::plain::plain_with_answers(text).contains(frame),
                "{page} lacks {picture}"
            );
        }
    }
}
