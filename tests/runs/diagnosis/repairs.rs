//! Tests that each repair ends its incident, and that none is offered where it cannot help.

use tribunal::trial::diagnosis::{Diagnosis, Experiments, Repair};
use tribunal_tests::parse_valid;

fn tested_repair(text: &str) -> Option<Repair> {
    let scenario = parse_valid(text);
    let diagnosis = Diagnosis::from_seed(&scenario, scenario.seed);
    let mut incident = diagnosis.incidents.iter().find(|it| it.repair.is_some())?.clone();
    Experiments::new(&scenario, &diagnosis, Experiments::DEFAULT_BUDGET).test(&mut incident);
    assert!(incident.repair.as_ref().is_some_and(|it| it.is_confirmed), "{diagnosis}");
    incident.repair
}

fn outage([cluster, topic, producer, consumer]: [&str; 4], faults: &str) -> Option<Repair> {
    tested_repair(&format!(
        "name = 'outage'
        profile = 'fast'
        duration = '16s'
        cluster = {{ brokers = 3, config = {{ 'offsets.topic.num.partitions' = 1, {cluster} }} }}
        topics = [{{ name = 't', assignment = [[1, 2]], config = {{ {topic} }} }}]
        producers = [{{ id = 'p', topic = 't', load = {{ from = '2s', until = '15s', rate = 2 }}, {producer} }}]
        consumers = [{{ id = 'c', group = 'g$', topics = ['t'], {consumer} }}]
        faults = [{faults}]"
    ))
}

#[track_caller]
fn assert_runs(repair: Option<Repair>, command: &str) {
    let commands = repair.expect("the incident has a repair").commands.join("\n");
    assert!(commands.contains(command), "{commands}");
}

#[test]
fn unclean_election_needs_a_running_replica() {
    let faults =
        |restart| format!("{{ at = '3s', crash = 'b2'{restart} }}, {{ at = '5s', crash = 'b1' }}");
    let election = "--election-type unclean --topic t --partition 0";
    assert_runs(outage([""; 4], &faults(", restart-after = '3s'")), election);
    assert!(outage([""; 4], &faults("")).is_none());
}

#[test]
fn minimum_is_lowered_only_for_a_lasting_outage() {
    // The high watermark advances only with the next write, so the producer must keep retrying.
    let config =
        ["", "'min.insync.replicas' = 2", "config = { 'delivery.timeout.ms' = 120000 }", ""];
    assert_runs(outage(config, "{ at = '3s', crash = 'b2' }"), "min.insync.replicas=1");
    assert!(outage(config, "{ at = '3s', crash = 'b2', restart-after = '1.2s' }").is_none());
}

#[test]
fn internal_topic_gets_more_replicas() {
    let faults = "{ at = '3s', crash = 'coordinator(g$)' }, { at = '4s', crash = 'c', restart-after = '1s' }";
    let repair = outage(["'offsets.topic.replication.factor' = 1", "", "", ""], faults);
    assert_runs(repair, r#"{"topic":"__consumer_offsets","partition":0,"#);
}

#[test]
fn open_transaction_is_aborted_with_or_without_its_coordinator() {
    let producer = "transactions = { every = '2s' }, config = { 'transactional.id' = 'job', 'transaction.timeout.ms' = 60000 }";
    let repair = outage(["", "", producer, ""], "{ at = '5.2s', crash = 'p' }");
    assert_runs(repair, "forceTerminateTransaction --transactionalId=job");
    let exhibit = tribunal::scenario::MUSEUM.iter().find(|(name, _)| name.contains("hanging"));
    assert_runs(tested_repair(exhibit.expect("the exhibit exists").1), "abort --topic orders");
}

#[test]
fn stuck_group_is_moved_past_its_record() {
    let (producer, consumer) =
        ("send = [{ at = '1.9s', value = 'bad' }]", "processing = { fails-on = 'bad' }");
    let command = "--group 'g$' --topic t:0 --reset-offsets --to-offset 1 ";
    assert_runs(outage(["", "", producer, consumer], ""), command);
}

#[test]
fn skipped_records_are_read_unless_they_were_deleted() {
    let [retained, deleted] = ["03-commit-crash", "11-retention"].map(|name| {
        tested_repair(tribunal::scenario::embedded(name).expect("the lesson exists").1)
    });
    assert_runs(retained, "--group billers --topic orders:0 --reset-offsets --to-offset 2 ");
    assert!(deleted.is_none());
}

#[test]
fn full_disk_is_enlarged_and_limited() {
    let fault = "{ at = '4s', disk = { of = 'b1', fault = 'full' }, heal = 'never' }";
    let large = format!("send = [{{ at = '2s', value = '{}' }}]", "x".repeat(9_000));
    // Without the large record, the largest log belongs to the compacted __consumer_offsets.
    for (producer, command) in [(large.as_str(), "retention.bytes="), ("", "kafka-server-start.sh")]
    {
        assert_runs(outage(["", "'min.insync.replicas' = 2", producer, ""], fault), command);
    }
}
