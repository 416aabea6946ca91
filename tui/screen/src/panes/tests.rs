//! Tests how the Logs and Groups views show committed, aborted and open transactions, and how the
//! inspector shows faults.

use std::sync::{Arc, LazyLock};

use tribunal_core::scenario::Scenario;

use super::symbols;
use crate::export::Format;
use crate::screen::model::Zoom;
use crate::screen::theme::{Appearance, Colors};
use crate::screen::{Model, Recording, ViewKind, snapshot};

const SCENARIO: &str = r#"
name = "three-transactions"
story = "One transaction is committed, one is aborted, one stays open."
seed = 1
duration = "5s"
profile = "fast"

[cluster]
brokers = 3
controllers = 1

[[topics]]
name = "orders"
partitions = 1
replication-factor = 3

[[producers]]
id = "p1"
topic = "orders"
config = { "transactional.id" = "shop" }
do = [
    { at = "1s", call = "init" },
    { at = "2s", call = "begin" },
    { at = "2.5s", call = "commit" },
    { at = "3s", call = "begin" },
    { at = "3.5s", call = "abort" },
    { at = "4s", call = "begin" },
]
send = [
    { at = "2.1s", key = "a", value = "1" },
    { at = "3.1s", key = "b", value = "2" },
    { at = "4.1s", key = "c", value = "3" },
]
"#;

static RUN: LazyLock<Arc<Recording>> = LazyLock::new(|| {
    let scenario = Scenario::read(SCENARIO, "three-transactions").expect("the scenario is valid");
    let trace = tribunal_core::run(&scenario, scenario.seed).trace.expect("a run keeps its trace");
    Arc::new(Recording::new(trace, &[], Vec::new()))
});

fn model_at(time: &str, view_kind: ViewKind) -> Model {
    let mut model = Model::new(Arc::clone(&RUN));
    model.shows = view_kind;
    assert!(model.move_to_text(time), "{time}");
    model
}

fn text(model: &Model) -> String {
    snapshot(model, (100, 30).into(), Format::Text, Appearance::default())
}

/// Returns the first row that contains the given text.
pub(super) fn row<'a>(rendered: &'a str, needle: &str) -> &'a str {
    rendered
        .lines()
        .find(|line| line.contains(needle))
        .unwrap_or_else(|| panic!("no row contains {needle}:\n{rendered}"))
}

#[test]
fn inspector_shows_active_link_faults() {
    let faults = r#"
        name = "links"
        duration = "5s"
        profile = "fast"
        cluster = { brokers = 3 }
        topics = [{ name = "orders", replication-factor = 3 }]
        faults = [
            { at = "1s", loss = { from = "b1", to = "b2", percent = 5 }, heal-after = "1s" },
            { at = "3s", forget-connections = ["b1", "b2"], idle-timeout = "1s", heal = "never" },
        ]"#;
    let scenario = Scenario::read(faults, "links").expect("the scenario is valid");
    let trace = tribunal_core::run(&scenario, scenario.seed).trace.expect("a run keeps its trace");
    let mut model = Model::new(Arc::new(Recording::from_run(trace, scenario, None)));
    model.shows = ViewKind::Flow;
    model.with_internals = true;
    for (time, fault) in [("1.5s", "5%"), ("4s", "connections")] {
        assert!(model.move_to_text(time), "{time}");
        let rendered = text(&model);
        assert!(row(&rendered, "Fault: ").contains(fault), "{rendered}");
    }
}

#[test]
fn records_show_transaction_outcome() {
    let expected = [
        ("2.3s", "╎<a=1>╣", "LSO        0"),
        ("2.9s", " [a=1] ==C==╣", ""),
        ("3.3s", " [a=1] ==C==╎<b=2>╣", "LSO        2"),
        ("4.9s", " [a=1] ==C== {b=2} ==A==╎<c=3>╣", "LSO        4"),
    ];
    for (time, cells, stable) in expected {
        let rendered = text(&model_at(time, ViewKind::Logs));
        assert!(row(&rendered, "b1 leader").contains(cells), "{time}:\n{rendered}");
        assert!(
            rendered.contains(stable) && rendered.contains("LSO") != stable.is_empty(),
            "{time}:\n{rendered}"
        );
    }
}

#[test]
fn legend_lists_visible_transaction_symbols() {
    let legend = |time| row(&text(&model_at(time, ViewKind::Logs)), "committed").to_owned();
    let open = "<k> open transaction";
    assert!(legend("2.3s").contains(open), "{}", legend("2.3s"));
    assert!(!legend("2.9s").contains(open), "{}", legend("2.9s"));
    assert!(legend("4.9s").contains("{k} aborted  =C= =A= markers"), "{}", legend("4.9s"));
}

#[test]
fn transaction_states_are_distinct_in_ascii() {
    let mut model = model_at("4.9s", ViewKind::Logs);
    model.zoom = Zoom::Dense;
    assert!(row(&text(&model), "b1 leader").contains("▪={=<"), "{}", text(&model));
    model.zoom = Zoom::Fitting;
    let appearance = Appearance { colours: Colors::Mono, ascii: true };
    let rendered = snapshot(&model, (100, 30).into(), Format::Text, appearance);
    assert!(row(&rendered, "b1 leader").contains("{b=2} ==A==:<c=3>!"), "{rendered}");
}

#[test]
fn help_lists_every_transaction_glyph() {
    let documented: String =
        symbols::for_view(ViewKind::Logs).into_iter().map(|(shape, _)| shape).collect();
    for shape in ["<k>", "{k}", "=C=", "=A=", "╎"] {
        assert!(documented.contains(shape), "{shape}");
    }
}

#[test]
fn shows_transaction_state_producer_and_time_left() {
    let columns = |time| {
        let rendered = text(&model_at(time, ViewKind::Groups));
        row(&rendered, " shop ").split_whitespace().map(str::to_owned).collect::<Vec<_>>()
    };
    assert_eq!(columns("0.5s"), ["shop", "not", "used", "yet"]);
    assert_eq!(columns("1.9s"), ["shop", "Empty", "0", "0", "—", "—"]);
    // The remaining time is this profile's default `transaction.timeout.ms` minus the time since
    // the first record.
    assert_eq!(columns("2.3s"), ["shop", "Ongoing", "0", "0", "5.81s", "orders-0"]);
    assert_eq!(columns("3.9s"), ["shop", "CompleteAbort", "0", "2", "—", "—"]);
    let rendered = text(&model_at("4.9s", ViewKind::Groups));
    assert!(row(&rendered, "Transactions").ends_with("1 of 1 open ─"), "{rendered}");
}
