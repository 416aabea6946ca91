//! Compaction and transactions.

use tribunal_core::ids::Offset;

use super::{process, started_playground};
use crate::{Action, MenuId, Message, Playground, Setting};

fn send(playground: &mut Playground, key: &str) {
    playground.perform(Action::Send { producer: "shop".to_owned(), key: key.to_owned() });
    playground.wait(3_000);
}

fn call(playground: &mut Playground, label: &str) {
    playground.choose(&process("shop"), label);
    playground.wait(3_000);
}

#[track_caller]
fn assert_processed(playground: &Playground, expected: &[&str]) {
    let narrative = playground.narrative();
    let keys = ["Alice", "Bob", "Carol"]
        .into_iter()
        .filter(|key| narrative.contains(&format!("c1 processes \"{key}\"")));
    assert_eq!(keys.collect::<Vec<_>>(), expected, "{narrative}");
    assert_eq!(playground.violations().map(|check| check.name).collect::<Vec<_>>(), [""; 0]);
    let counts = playground.counts();
    assert_eq!((counts.lost, counts.skipped, counts.repeated), (0, 0, 0), "{narrative}");
    playground.save_and_verify();
}

fn open_transaction() -> Playground {
    let mut playground = started_playground();
    playground.set(Setting::IsolationLevel, "read_committed");
    playground.choose(&MenuId::Producers, "Begin");
    send(&mut playground, "Alice");
    playground
}

#[test]
fn read_committed_consumer_processes_only_committed_records() {
    let mut playground = open_transaction();
    assert_processed(&playground, &[]);
    call(&mut playground, "Commit");
    call(&mut playground, "Begin");
    send(&mut playground, "Bob");
    call(&mut playground, "Abort");
    send(&mut playground, "Carol");
    assert_processed(&playground, &["Alice", "Carol"]);
}

#[test]
fn read_uncommitted_consumer_processes_open_transaction() {
    let mut playground = open_transaction();
    playground.set(Setting::IsolationLevel, "read_uncommitted");
    playground.wait(3_000);
    assert_processed(&playground, &["Alice"]);
}

#[test]
fn producer_recovers_from_crash_and_transaction_timeout() {
    for (wait, labels) in [(0, &["Crash", "Restart"][..]), (75_000, &["Commit"])] {
        let mut playground = open_transaction();
        playground.wait(wait);
        labels.iter().for_each(|label| call(&mut playground, label));
        send(&mut playground, "Bob");
        assert_processed(&playground, &["Bob"]);
    }
}

#[test]
fn saved_transaction_can_be_committed() {
    let playground = open_transaction();
    let mut reopened =
        Playground::from_scenario(&playground.save_and_verify(), 1, Some(playground.now()))
            .expect("the file opens");
    call(&mut reopened, "Commit");
    assert_processed(&reopened, &["Alice"]);
}

#[test]
fn transactions_require_acks_all() {
    let mut playground = open_transaction();
    assert!(playground.attempt(Message::Act(Action::Set(Setting::Acks, "1".to_owned()))).is_err());
    call(&mut playground, "Abort");
    playground.set(Setting::Acks, "1");
    let begin = playground.attempt(Message::Act(Action::BeginTransaction("shop".to_owned())));
    assert!(begin.is_err_and(|reason| reason.contains("acks=all")));
    send(&mut playground, "Bob");
    assert_processed(&playground, &["Bob"]);
}

#[test]
fn compaction_removes_old_values_and_then_tombstone() {
    let offsets = |playground: &Playground| -> Vec<u64> {
        let log = playground
            .cluster_state()
            .partitions()
            .next()
            .and_then(|it| it.leader())
            .expect("there is a leader");
        log.records(Offset(0), log.end).map(|record| record.offset.0).collect()
    };
    let mut playground = started_playground();
    playground.set(Setting::CleanupPolicy, "compact");
    send(&mut playground, "Alice");
    call(&mut playground, "tombstone for \"Alice\"");
    assert_eq!(offsets(&playground), [0, 1]);
    send(&mut playground, "Alice");
    assert_eq!(offsets(&playground), [1, 2]);
    playground.wait(35_000);
    send(&mut playground, "Alice");
    assert_eq!(offsets(&playground), [2, 3]);
    assert_processed(&playground, &["Alice"]);
}
