//! Tests the random operator actions, and the epochs and sequence numbers that start near their
//! limits.

use std::collections::BTreeSet;

use tribunal::event::{ClientFact, Fact, GroupFact, LogFact};
use tribunal::{Outcome, Status, Trial};
use tribunal_tests::run_text;

use super::{count, with_chaos};

fn run_with(kind: &str, every: &str) -> Outcome {
    Trial::new(&with_chaos(&format!(
        "every = \"{every}\"\nlasts = [\"1s\", \"2s\"]\nkinds = [\"{kind}\"]"
    )))
    .run(1)
}

fn assert_no_violation(outcome: &Outcome) {
    let violated: Vec<_> = outcome
        .checks
        .iter()
        .filter(|check| check.decides && check.status == Status::Violated)
        .collect();
    assert!(violated.is_empty(), "{violated:?}");
}

#[test]
fn each_operator_action_changes_cluster() {
    let baseline = run_with("pause", "1h");
    for (kind, events) in [
        ("recreate-topic", &["TopicDeleted", "TopicCreated"][..]),
        ("add-partitions", &["PartitionsAdded"]),
        ("change-setting", &["ConfigChanged"]),
        ("change-acl", &["AclChanged"]),
        ("delete-records", &["LogStartAdvanced"]),
        ("change-protocol", &["MemberReconciled"]),
    ] {
        let outcome = run_with(kind, "2s");
        assert!(
            events.iter().all(|event| count(&outcome, event) > count(&baseline, event)),
            "{kind} caused no {events:?}"
        );
        assert_no_violation(&outcome);
    }
}

#[test]
fn random_offset_reset_rewinds_group() {
    let has_rewound = |outcome: &Outcome| {
        let commits = outcome.events().iter().filter_map(|event| match &event.fact {
            Fact::Group(GroupFact::OffsetCommitted { partition, offset, .. }) => {
                Some((*partition, *offset))
            }
            _ => None,
        });
        let commits: Vec<_> = commits.collect();
        commits.iter().enumerate().any(|(at, now)| {
            commits.iter().take(at).any(|earlier| earlier.0 == now.0 && earlier.1 > now.1)
        })
    };
    let outcome = run_with("reset-offsets", "3s");
    assert!(has_rewound(&outcome) && !has_rewound(&run_with("client-close", "3s")));
    assert_no_violation(&outcome);
}

#[test]
fn sequence_numbers_wrap_around() {
    let outcome = run_text(
        r#"name = "wrap"
        profile = "fast"
        duration = "4s"
        cluster = { brokers = 1 }
        topics = [{ name = "orders" }]
        producers = [{ id = "p1", topic = "orders", first-sequence = 2147483646, load = { from = "1s", until = "2s", rate = 4 } }]"#,
        1,
    );
    let sequences = outcome.events().iter().filter_map(|event| match &event.fact {
        Fact::Log(LogFact::RecordsAppended { batch, .. }) => {
            Some(i64::from(batch.producer?.base_sequence.0))
        }
        _ => None,
    });
    assert_eq!(sequences.collect::<Vec<_>>(), [2_147_483_646, 2_147_483_647, 0, 1]);
    assert_no_violation(&outcome);
}

#[test]
fn transactional_producer_gets_new_id_after_its_last_epoch() {
    let outcome = run_text(
        r#"name = "last-epoch"
        profile = "fast"
        duration = "6s"
        cluster = { brokers = 3, first-producer-epoch = 32764 }
        topics = [{ name = "orders" }]
        [[producers]]
        id = "p1"
        topic = "orders"
        config = { "transactional.id" = "shop" }
        transactions = { every = "300ms" }
        load = { from = "1s", until = "4s", rate = 10 }"#,
        1,
    );
    let identities = outcome.events().iter().filter_map(|event| match event.fact {
        Fact::Client(ClientFact::ProducerIdSet { id, epoch }) => Some((id, epoch.0)),
        _ => None,
    });
    let (ids, epochs): (BTreeSet<_>, Vec<_>) = identities.unzip();
    assert_eq!((ids.len(), epochs.get(..5)), (2, Some(&[32764, 32765, 32766, 0, 1][..])));
    assert_no_violation(&outcome);
}
