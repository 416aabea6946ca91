//! Tests that `late-requests` and `stale-members` cause the situations that they are named for.

use std::collections::{BTreeMap, BTreeSet};

use tribunal::event::ApiKey;
use tribunal::trial::shrink::script_random_faults;
use tribunal::{ClientFact, Event, Fact, NetworkFact, ProcessId, TopicPartition};
use tribunal_tests::run_text;

use super::embedded;

/// Returns the APIs for which a broker's request arrived after a request that was sent at least one
/// second later.
fn overtaken_requests(events: &[Event]) -> Vec<ApiKey> {
    let (mut requests, mut newest, mut overtaken) = (BTreeMap::new(), BTreeMap::new(), Vec::new());
    for event in events {
        match (&event.fact, event.process) {
            (Fact::Network(NetworkFact::MessageSent { message, .. }), ProcessId::Broker(_))
                if !message.is_response =>
            {
                requests.insert(event.step, (message.api, event.at));
            }
            (Fact::Network(NetworkFact::MessageDelivered { sent, from, .. }), receiver) => {
                let Some((api, sent_at)) = requests.remove(sent) else { continue };
                let newest = newest.entry((*from, receiver, api as u8)).or_insert(sent_at);
                *newest = sent_at.max(*newest);
                overtaken.extend((newest.since(sent_at).as_millis() >= 1_000).then_some(api));
            }
            _ => {}
        }
    }
    overtaken
}

/// Returns the APIs of the membership requests whose sender owned a partition that another member
/// had taken over on arrival.
fn stale_claims(events: &[Event]) -> Vec<ApiKey> {
    let mut owned: BTreeMap<ProcessId, BTreeSet<(&str, TopicPartition)>> = BTreeMap::new();
    let (mut newest_owners, mut claims, mut stale) = (BTreeMap::new(), BTreeMap::new(), Vec::new());
    for event in events {
        let owned = owned.entry(event.process).or_default();
        match &event.fact {
            Fact::Client(ClientFact::PartitionsAssigned { group, partitions, .. }) => {
                for partition in partitions.iter() {
                    owned.insert((group.as_str(), *partition));
                    newest_owners.insert((group.as_str(), *partition), event.process);
                }
            }
            Fact::Client(
                ClientFact::PartitionsRevoked { partitions, .. }
                | ClientFact::PartitionsLost { partitions, .. },
            ) => {
                owned.retain(|(_, partition)| !partitions.contains(partition));
            }
            Fact::World(fact) if fact.is_end_of_process() => owned.clear(),
            Fact::Network(NetworkFact::MessageSent { message, .. })
                if matches!(message.api, ApiKey::JoinGroup | ApiKey::ConsumerGroupHeartbeat) =>
            {
                claims.insert(event.step, (message.api, owned.clone()));
            }
            Fact::Network(NetworkFact::MessageDelivered { sent, from, .. }) => {
                let Some((api, claimed)) = claims.remove(sent) else { continue };
                stale.extend(
                    claimed
                        .iter()
                        .any(|partition| newest_owners.get(partition) != Some(from))
                        .then_some(api),
                );
            }
            _ => {}
        }
    }
    stale
}

/// Checks that `find` returns all of the `expected` APIs within a few seeds, and no API if both
/// options are disabled.
fn assert_caused(
    option: &str,
    other: &str,
    find: fn(&[Event]) -> Vec<ApiKey>,
    expected: &[ApiKey],
) {
    let text = embedded("late-messages").text.replace(&format!("{other} = true"), "");
    assert_eq!(find(run_text(&text.replace(&format!("{option} = true"), ""), 1).events()), []);
    let mut missing = expected.to_vec();
    for seed in 1..10 {
        let found = find(run_text(&text, seed).events());
        missing.retain(|api| !found.contains(api));
        if missing.is_empty() {
            return;
        }
    }
    panic!("{option} never affected {missing:?}");
}

#[test]
fn late_requests_arrive_after_later_requests() {
    let apis = [
        ApiKey::Fetch,
        ApiKey::AlterPartition,
        ApiKey::AddPartitionsToTxn,
        ApiKey::WriteTxnMarkers,
    ];
    assert_caused("late-requests", "stale-members", overtaken_requests, &apis);
}

#[test]
fn stale_members_claim_partitions_of_other_members() {
    assert_caused(
        "stale-members",
        "late-requests",
        stale_claims,
        &[ApiKey::JoinGroup, ApiKey::ConsumerGroupHeartbeat],
    );
}

#[test]
fn late_messages_can_be_scripted() {
    let scenario = embedded("late-messages");
    let scripted = script_random_faults(&scenario, 1).expect("every fault has a scripted form");
    assert_eq!(tribunal::run(&scripted, 1).counts, tribunal::run(&scenario, 1).counts);
}
