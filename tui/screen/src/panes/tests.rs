//! Tests how the Logs and Groups views show a committed transaction, an aborted transaction and an open transaction.

use std::sync::{Arc, LazyLock};

use tribunal::scenario::Scenario;

use super::shapes;
use crate::export::Format;
use crate::screen::model::Zoom;
use crate::screen::theme::{Colours, Look};
use crate::screen::{Model, Recording, ViewKind, snapshot};

const SCENARIO: &str = r#"
name = "three-transactions"
story = "One transaction is committed, one is aborted, one stays open."
seed = 1
duration = "5s"
profile = "fast"
edition = 2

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
    let scenario = Scenario::read(SCENARIO, "three-transactions").expect("a valid scenario");
    let trace = tribunal::run(&scenario, scenario.seed).trace.expect("a run keeps its trace");
    Arc::new(Recording::new(trace, &[], Vec::new()))
});

fn at(time: &str, shows: ViewKind) -> Model {
    let mut model = Model::new(Arc::clone(&RUN));
    model.shows = shows;
    assert!(model.move_to_text(time), "{time}");
    model
}

fn text(model: &Model) -> String {
    snapshot(model, (100, 30).into(), Format::Text, Look::default())
}

/// Returns the first row that contains the given text.
pub(super) fn row<'a>(shown: &'a str, of: &str) -> &'a str {
    shown.lines().find(|line| line.contains(of)).unwrap_or_else(|| panic!("no row of {of}:\n{shown}"))
}

#[test]
fn records_show_what_became_of_their_transaction() {
    let expected = [
        ("2.3s", "╎<a=1>╣", "LSO        0"),
        ("2.9s", " [a=1] ==C==╣", ""),
        ("3.3s", " [a=1] ==C==╎<b=2>╣", "LSO        2"),
        ("4.9s", " [a=1] ==C== {b=2} ==A==╎<c=3>╣", "LSO        4"),
    ];
    for (time, cells, stable) in expected {
        let shown = text(&at(time, ViewKind::Logs));
        assert!(row(&shown, "b1 leader").contains(cells), "{time}:\n{shown}");
        assert!(shown.contains(stable) && shown.contains("LSO") != stable.is_empty(), "{time}:\n{shown}");
    }
}

#[test]
fn the_legend_has_the_shapes_of_transactions_that_are_visible() {
    let legend = |time| row(&text(&at(time, ViewKind::Logs)), "committed").to_owned();
    let open = "<k> open transaction";
    assert!(legend("2.3s").contains(open), "{}", legend("2.3s"));
    assert!(!legend("2.9s").contains(open), "{}", legend("2.9s"));
    assert!(legend("4.9s").contains("{k} aborted  =C= =A= markers"), "{}", legend("4.9s"));
}

#[test]
fn transactions_differ_without_keys_and_in_ascii() {
    let mut model = at("4.9s", ViewKind::Logs);
    model.zoom = Zoom::Dense;
    assert!(row(&text(&model), "b1 leader").contains("▪={=<"), "{}", text(&model));
    model.zoom = Zoom::Fitting;
    let look = Look { colours: Colours::Mono, ascii: true };
    let shown = snapshot(&model, (100, 30).into(), Format::Text, look);
    assert!(row(&shown, "b1 leader").contains("{b=2} ==A==:<c=3>!"), "{shown}");
}

#[test]
fn the_help_has_every_glyph_of_a_transaction() {
    let known: String = shapes::of(ViewKind::Logs).into_iter().map(|(shape, _)| shape).collect();
    for shape in ["<k>", "{k}", "=C=", "=A=", "╎"] {
        assert!(known.contains(shape), "{shape}");
    }
}

#[test]
fn a_transactional_id_has_its_state_producer_and_time_left() {
    let columns = |time| {
        let shown = text(&at(time, ViewKind::Groups));
        row(&shown, " shop ").split_whitespace().map(str::to_owned).collect::<Vec<_>>()
    };
    assert_eq!(columns("0.5s"), ["shop", "not", "used", "yet"]);
    assert_eq!(columns("1.9s"), ["shop", "Empty", "0", "0", "—", "—"]);
    // The remaining time is this profile's default `transaction.timeout.ms` minus the time since the first record.
    assert_eq!(columns("2.3s"), ["shop", "Ongoing", "0", "0", "5.81s", "orders-0"]);
    assert_eq!(columns("3.9s"), ["shop", "CompleteAbort", "0", "2", "—", "—"]);
    let shown = text(&at("4.9s", ViewKind::Groups));
    assert!(row(&shown, "Transactions").ends_with("1 of 1 open ─"), "{shown}");
}
