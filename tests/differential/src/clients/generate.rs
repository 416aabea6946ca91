//! Generates workloads. In a fault's template, angle brackets stand for the braces of TOML.

use super::Workload;
use crate::random::Random;

const FAULTS: &[&str] = &[
    "{crash|shutdown|power-off} = 'b{1|1|2|3}', restart-after = 'LENGTH'",
    "crash = ['b{1|2}', 'b3'], restart-after = 'LENGTH'",
    "pause = '{b1|b2|APP}', resume-after = 'LENGTH'",
    "cut = ['APP', [{'b1'|'b2'|'b1', 'b2', 'b3'}]], heal-after = 'LENGTH'",
    "cut = ['b1', 'APP'], one-way = true, heal-after = 'LENGTH'",
    "cut = ['b1', ['b2', 'b3'{|, 'k1'}]], heal-after = 'LENGTH'",
    "reset-connections = ['APP', 'b{1|2}']",
    "clock-jump = < process = 'APP', by = '{-10min|-20s|20s|10min}' >, heal-after = 'LENGTH'",
];

pub fn producer(seed: u64) -> Workload {
    let settings = "producer {|||acks=1|acks=0|enable.idempotence=false|transactional.id=t|transactional.id=t} \
        {||retries=1|retries=4} {|max.in.flight.requests.per.connection=1} {||linger.ms=2000} \
        {|request.timeout.ms=4000|request.timeout.ms=2000 delivery.timeout.ms=6000|request.timeout.ms=8000 delivery.timeout.ms=20000} \
        {||retry.backoff.ms=500} {|||metadata.max.age.ms=5000}";
    let faults = [
        "response = 'Produce={drop|5s},times={1|3|8}'",
        "response = 'Produce={NOT_ENOUGH_REPLICAS|NOT_LEADER_OR_FOLLOWER|KAFKA_STORAGE_ERROR},times={1|8}'",
        "response = 'Produce={UNKNOWN_SERVER_ERROR|OUT_OF_ORDER_SEQUENCE_NUMBER|INVALID_RECORD|MESSAGE_TOO_LARGE}'",
        "response = 'EndTxn={drop|5s|COORDINATOR_NOT_AVAILABLE|CONCURRENT_TRANSACTIONS},times={1|3}'",
    ];
    generate(&mut Random::new(2 * seed), settings, &faults)
}

pub fn consumer(seed: u64) -> Workload {
    let settings = "consumer {|session.timeout.ms=10000|partition.assignment.strategy=cooperative-sticky|group.protocol=consumer|group.protocol=consumer} \
        auto.offset.reset={earliest|earliest|earliest|latest|by_duration:PT5S} \
        app.commit={auto|auto|before|after|after-async|each} app.per-record={0|20|400} \
        app.join={5300|21300|45300} {||app.close=52300|app.resubscribe=52300} {|||app.instance=static} \
        {||max.poll.interval.ms=6000} {||max.poll.records=3} {||request.timeout.ms=5000 default.api.timeout.ms=8000}";
    let faults = [
        "{crash|shutdown} = 'coordinator(g)', restart-after = 'LENGTH'",
        "cut = ['APP', 'coordinator(g)'], heal-after = 'LENGTH'",
        "response = 'OffsetCommit={drop|7s|COORDINATOR_LOAD_IN_PROGRESS|NOT_COORDINATOR|UNKNOWN_MEMBER_ID},times={1|3}'",
        "response = '{Heartbeat|ConsumerGroupHeartbeat}={drop|7s|NOT_COORDINATOR|UNKNOWN_MEMBER_ID},times={1|3}'",
        "response = '{JoinGroup|SyncGroup|OffsetFetch}={drop|7s|NOT_COORDINATOR}'",
        "response = 'Fetch={drop|7s|NOT_LEADER_OR_FOLLOWER|KAFKA_STORAGE_ERROR}'",
    ];
    generate(&mut Random::new(2 * seed + 1), settings, &faults)
}

fn generate(random: &mut Random, settings: &str, own_faults: &[&str]) -> Workload {
    let mut workload: Workload = random.fill(settings).parse().expect("the template is valid");
    let templates = [FAULTS, own_faults].concat();
    for time in ["20.1s", "{23.1s|44.1s}"].into_iter().take(1 + random.below(2)) {
        let effect = random.pick(&templates).replace("LENGTH", "{0.9s|4s|14s|50s}");
        let fault = random.fill(&format!("at = '{time}', {effect}"));
        workload.faults.push(fault.replace('<', "{").replace('>', "}"));
    }
    workload
}
