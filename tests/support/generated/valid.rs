//! Generates valid scenarios that mix safe and unsafe clients.

use std::fmt::Write as _;

use super::{Random, TOPIC_SETTINGS};

const BROKER_SETTINGS: &[(&str, &[&str])] = &[
    ("broker.session.timeout.ms", &["2000", "18000"]),
    ("replica.lag.time.max.ms", &["1000", "20000"]),
    ("offsets.topic.num.partitions", &["1", "5"]),
    ("group.initial.rebalance.delay.ms", &["0", "3000"]),
    ("auto.leader.rebalance.enable", &["false"]),
];

const PRODUCER_SETTINGS: &[(&str, &[&str])] = &[
    ("linger.ms", &["0", "200"]),
    ("delivery.timeout.ms", &["4000", "40000"]),
    ("max.in.flight.requests.per.connection", &["1", "3"]),
    ("batch.size", &["100"]),
];

const CONSUMER_SETTINGS: &[(&str, &[&str])] = &[
    ("max.poll.records", &["1", "10"]),
    ("max.poll.interval.ms", &["5000", "40000"]),
    ("metadata.max.age.ms", &["1000", "20000"]),
    ("request.timeout.ms", &["1000", "20000"]),
];

pub struct Generator {
    random: Random,
    brokers: u64,
    servers: Vec<String>,
    clients: Vec<String>,
    topics: Vec<String>,
}

impl Generator {
    pub fn scenario(case: u64) -> String {
        let mut random = Random(case);
        let (brokers, is_combined) = (random.pick(&[1, 2, 3, 3, 3, 4, 5]), random.one_in(4));
        let controllers = if random.one_in(3) && brokers >= 3 { 3 } else { 1 };
        let dedicated =
            (1..=controllers).filter(|_| !is_combined).map(|number| format!("k{number}"));
        let servers = (1..=brokers).map(|number| format!("b{number}")).chain(dedicated).collect();
        let mut config = random.settings(BROKER_SETTINGS);
        // A restarted broker cannot register until its previous session has expired.
        config.push("'initial.broker.registration.timeout.ms' = 60000".to_owned());
        for topic in ["offsets.topic", "transaction.state.log", "share.coordinator.state.topic"] {
            config.push(format!("'{topic}.replication.factor' = {}", brokers.min(3)));
        }
        let mut text = format!(
            "name = 'valid'\nprofile = 'fast'\nseed = {case}\nduration = '{}s'\n\
             cluster = {{ brokers = {brokers}, controllers = {controllers}, combined = \
             {is_combined}, config = {{ {} }} }}\n\
             expect = {{ violated = [], allow = ['skipped', 'unused', 'idle', 'leaderless'] }}\n",
            random.between(40, 70),
            config.join(", ")
        );
        let mut generator =
            Self { random, brokers, servers, clients: Vec::new(), topics: Vec::new() };
        let mut list = |key: &str, least: u64, most: u64, item: fn(&mut Self, u64) -> String| {
            let items: Vec<String> = (0..generator.random.between(least, most))
                .map(|number| item(&mut generator, number))
                .collect();
            let fixed =
                if key == "topics" { "{ name = 'output', replication-factor = 1 },\n" } else { "" };
            let items: String = items.iter().flat_map(|item| ["{ ", item, " },\n"]).collect();
            writeln!(text, "{key} = [\n{items}{fixed}]").expect("writing to a string cannot fail");
        };
        list("topics", 1, 2, Self::topic);
        list("producers", 1, 2, Self::producer);
        list("consumers", 0, 2, Self::consumer);
        list("faults", 0, 4, Self::fault);
        list("admin", 0, 1, Self::admin);
        text
    }

    /// Like [`Generator::scenario`], but a third of the cases ask for an older release, which they
    /// get if it has the features that they use.
    pub fn with_release(case: u64) -> String {
        let (text, mut random) = (Self::scenario(case), Random(!case));
        let release = random.pick(tribunal::config::Release::NAMES);
        let older = text.replacen("cluster = {", &format!("cluster = {{ kafka = '{release}',"), 1);
        if random.one_in(3) && tribunal::Scenario::read(&older, "older").is_ok() {
            older
        } else {
            text
        }
    }

    fn topic(&mut self, number: u64) -> String {
        self.topics.push(format!("t{number}"));
        let (partitions, replicas) =
            (self.random.between(1, 3), self.random.pick(&[1, 2, 3, 3]).min(self.brokers));
        let config = self.random.settings(TOPIC_SETTINGS).join(", ");
        format!(
            "name = 't{number}', partitions = {partitions}, replication-factor = {replicas}, \
             config = {{ {config} }}"
        )
    }

    fn producer(&mut self, number: u64) -> String {
        self.clients.push(format!("p{number}"));
        let mut config = self.random.settings(PRODUCER_SETTINGS);
        let is_transactional = self.random.one_in(4);
        let mode = self.random.pick(&[
            "acks = 'all'",
            "acks = 'all'",
            "acks = '1'",
            "acks = '0'",
            "'enable.idempotence' = false",
        ]);
        config.push(if is_transactional {
            format!("'transactional.id' = 'p{number}'")
        } else {
            mode.to_owned()
        });
        format!(
            "id = 'p{number}', topic = '{}', config = {{ {} }}, load = {{ from = '1s', until = \
             '{}s', rate = {}, keys = 8 }}{}",
            self.random.pick(&self.topics),
            config.join(", "),
            self.random.pick(&[8, 12, 35]),
            self.random.between(2, 12),
            if is_transactional {
                ", transactions = { every = '700ms', abort-every = 3 }"
            } else {
                ""
            }
        )
    }

    fn consumer(&mut self, number: u64) -> String {
        let (topic, start) = (self.random.pick(&self.topics), self.random.pick(&[0, 0, 2, 6]));
        let isolation = self.random.pick(&["read_committed", "read_uncommitted"]);
        let mut config = self.random.settings(CONSUMER_SETTINGS);
        config.push(format!(
            "'isolation.level' = '{isolation}', 'auto.offset.reset' = '{}'",
            self.random.pick(&["earliest", "earliest", "latest"])
        ));
        if self.random.one_in(6) {
            self.clients.push(format!("c{number}"));
            return format!(
                "id = 'c{number}', assign = ['{topic}-0'], from = 'beginning', config = {{ {} }}",
                config.join(", ")
            );
        }
        self.clients.extend([format!("c{number}-1"), format!("c{number}-2")]);
        let common = format!(
            "id = 'c{number}', count = {}, start = '{start}s', topics = ['{topic}']",
            self.random.between(2, 3)
        );
        if self.random.one_in(5) {
            let config = format!(
                "'share.isolation.level' = '{isolation}', 'share.auto.offset.reset' = '{}'",
                self.random.pick(&["earliest", "latest"])
            );
            return format!("{common}, share-group = 'g{number}', group-config = {{ {config} }}");
        }
        let protocols = [
            "'group.protocol' = 'consumer'",
            "'partition.assignment.strategy' = 'cooperative-sticky'",
            "'session.timeout.ms' = 20000",
            "'group.protocol' = 'classic'",
        ];
        config.push(self.random.pick(&protocols).to_owned());
        format!(
            "{common}, group = 'g{number}', config = {{ {} }}, processing = {{ per-record = \
             '{}ms', commit = {} }}{}",
            config.join(", "),
            self.random.pick(&[1, 1, 20]),
            self.random.pick(&[
                "'auto'",
                "'after'",
                "'before'",
                "'each'",
                "'transaction', writes = { topic = 'output' }"
            ]),
            if self.random.one_in(4) {
                format!(", instance = 'static{number}'")
            } else {
                String::new()
            }
        )
    }

    fn fault(&mut self, _number: u64) -> String {
        let broker = format!("b{}", self.random.between(1, self.brokers));
        let others: Vec<&String> = self
            .servers
            .iter()
            .chain(&self.clients)
            .filter(|process| **process != broker)
            .collect();
        let other = self.random.pick(&others);
        let (process, peer) = self.random.pick(&[(&broker, other), (other, &broker)]);
        let link = format!("from = '{process}', to = '{peer}'");
        let (action, ending) = match self.random.between(0, 10) {
            2 if !process.starts_with('p') => (format!("shutdown = '{process}'"), "restart"),
            0..=2 => (format!("crash = '{process}'"), "restart"),
            3 => (format!("power-off = '{broker}'"), "restart"),
            4 => (format!("pause = '{process}'"), "resume"),
            5 | 6 => (format!("cut = ['{process}', '{peer}']"), "heal"),
            7 => (
                format!("loss = {{ {link}, percent = {} }}", self.random.pick(&[5, 40, 100])),
                "heal",
            ),
            8 => (
                format!("delay = {{ {link}, by = '{}ms' }}", self.random.pick(&[1, 300, 5000])),
                "heal",
            ),
            9 => (format!("duplicate = {{ {link}, percent = 10 }}"), "heal"),
            _ => {
                return format!(
                    "at = '4s', clock-jump = {{ process = '{process}', by = '{}' }}",
                    self.random.pick(&["5s", "-5s", "10min"])
                );
            }
        };
        let lasts = self.random.pick(&[100, 500, 1000, 2000, 5000, 5000, 20000]);
        let never = if ending == "restart" { "" } else { ", heal = 'never'" };
        let ending = if self.random.one_in(20) {
            never.to_owned()
        } else {
            format!(", {ending}-after = '{lasts}ms'")
        };
        format!("at = '{}ms', {action}{ending}", self.random.between(1500, 9000))
    }

    fn admin(&mut self, _number: u64) -> String {
        let commands = [
            "create-partitions TOPIC 4",
            "set topic TOPIC retention.ms=8000",
            "set topic TOPIC min.insync.replicas=1",
            "reassign TOPIC-0 to 1",
        ];
        let command = self.random.pick(&commands).replace("TOPIC", &self.random.pick(&self.topics));
        format!("at = '{}ms', do = '{command}'", self.random.between(1000, 9000))
    }
}
