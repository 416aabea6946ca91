//! Tests `coordinator::transaction::state`.

use tribunal::config::TransactionRules;
use tribunal::coordinator::transaction::state::*;
use tribunal::error::ErrorCode;
use tribunal::event::TransactionState;
use tribunal::ids::{ProducerEpoch, ProducerId, ProducerIdentity, TopicPartition};
use tribunal::protocol::InitProducerIdRequest;
use tribunal::time::{Duration, Timestamp};

use tribunal::ids::{PartitionIndex, TopicId};

const NOW: Timestamp = Timestamp(1_000);
const TIMEOUT: Duration = Duration::from_millis(60_000);

fn no_id() -> Result<ProducerId, ErrorCode> {
    Err(ErrorCode::CoordinatorLoadInProgress)
}

fn open() -> Transaction {
    let partition = TopicPartition::new(TopicId(1), PartitionIndex(0));
    Transaction::new(ProducerId(7), TIMEOUT, NOW)
        .with_partitions(&[partition], NOW)
        .expect("a new transaction can start")
}

fn identity(epoch: u16) -> ProducerIdentity {
    ProducerIdentity { id: ProducerId(7), epoch: ProducerEpoch(epoch) }
}

fn end(
    transaction: &Transaction,
    epoch: u16,
    is_commit: bool,
    rules: TransactionRules,
) -> Result<Transaction, ErrorCode> {
    match transaction.end(identity(epoch), is_commit, rules, no_id, NOW)? {
        EndDecision::Prepare(prepared) => Ok(*prepared),
        EndDecision::AlreadyEnded(_) => Ok(transaction.clone()),
    }
}

#[test]
fn late_end_txn_does_not_affect_next_transaction_in_v2() {
    let version_2 = TransactionRules::Version2;
    let first = end(&open(), 0, true, version_2)
        .expect("an open transaction can be committed")
        .completed(NOW);
    assert_eq!(first.producer(), identity(1));
    assert_eq!(
        end(&first, 0, true, version_2),
        Ok(first.clone()),
        "a retried EndTxn returns the same result"
    );
    let second =
        first.with_partitions(&open().facts.partitions, NOW).expect("a new transaction can start");
    assert_eq!(end(&second, 0, true, version_2), Err(ErrorCode::ProducerFenced));
    let old_rules = end(&open(), 0, true, TransactionRules::Kip98)
        .expect("an open transaction can be committed")
        .completed(NOW);
    let second = old_rules
        .with_partitions(&open().facts.partitions, NOW)
        .expect("a new transaction can start");
    assert!(
        end(&second, 0, true, TransactionRules::Kip98).is_ok(),
        "KIP-98 cannot tell the two transactions apart"
    );
}

#[test]
fn new_instance_fences_old_one() {
    let ended = end(&open(), 0, true, TransactionRules::Version2)
        .expect("an open transaction can be committed")
        .completed(NOW);
    let request = InitProducerIdRequest { transactional_id: None, timeout: TIMEOUT, present: None };
    let next = ended.init(&request, no_id, NOW).expect("no transaction is open");
    assert_eq!(next.producer(), identity(2));
    let old = InitProducerIdRequest { present: Some(identity(1)), ..request };
    assert_eq!(next.init(&old, no_id, NOW), Err(ErrorCode::ProducerFenced));
    let repeated = ended.init(&old, no_id, NOW).expect("the current epoch is accepted");
    assert_eq!(
        repeated.init(&old, no_id, NOW).expect("a retry after a lost response succeeds").producer(),
        identity(2)
    );
}

#[test]
fn timeout_fences_producer() {
    // Transaction version 2 mistakes a late commit for a retry of the abort that ended the
    // transaction (KAFKA-20785).
    let cases = [
        (TransactionRules::Kip98, ErrorCode::ProducerFenced),
        (TransactionRules::Version2, ErrorCode::InvalidTxnState),
    ];
    for (rules, code) in cases {
        let aborted = open().fenced(rules, NOW);
        assert_eq!(aborted.facts.state, TransactionState::PrepareAbort);
        assert_eq!(end(&aborted.completed(NOW), 0, true, rules), Err(code));
    }
}

#[test]
fn abort_at_maximum_producer_epoch_allocates_new_producer_id() {
    let version_2 = TransactionRules::Version2;
    let mut last = open();
    last.facts.producer = identity(32766);
    assert_eq!(last.fence(version_2, no_id, NOW), Err(ErrorCode::CoordinatorLoadInProgress));
    let aborted = last
        .fence(version_2, || Ok(ProducerId(8)), NOW)
        .expect("an ID is available")
        .completed(NOW);
    assert_eq!(aborted.producer(), ProducerIdentity { id: ProducerId(8), epoch: ProducerEpoch(0) });
    assert_eq!(
        open().fence(version_2, no_id, NOW),
        Ok(open().fenced(version_2, NOW)),
        "earlier epochs need no new ID"
    );
}

#[test]
fn rejects_commit_without_transaction() {
    let empty = Transaction::new(ProducerId(7), TIMEOUT, NOW);
    for rules in
        [TransactionRules::Kip98, TransactionRules::Verification, TransactionRules::Version2]
    {
        assert_eq!(end(&empty, 0, true, rules), Err(ErrorCode::InvalidTxnState));
    }
    assert!(end(&empty, 0, false, TransactionRules::Version2).is_ok());
}

#[test]
fn epoch_exhaustion_allocates_new_producer_id() {
    let mut last = open();
    last.facts.producer = identity(i16::MAX.cast_unsigned() - 1);
    let new_id = || Ok(ProducerId(8));
    let prepared = last.end(last.producer(), true, TransactionRules::Version2, new_id, NOW);
    let Ok(EndDecision::Prepare(prepared)) = prepared else { panic!("{prepared:?}") };
    assert_eq!(prepared.producer().epoch.0, i16::MAX.cast_unsigned());
    let ended = prepared.completed(NOW);
    assert_eq!(ended.producer(), ProducerIdentity { id: ProducerId(8), epoch: ProducerEpoch(0) });
    let retried = ended.end(last.producer(), true, TransactionRules::Version2, no_id, NOW);
    assert_eq!(retried, Ok(EndDecision::AlreadyEnded(ended.producer())));
}
