//! Builds scenarios in code, starting from [`Scenario::builder`].
//!
//! Invariant: a builder only fills in a [`ScenarioFile`], which is then resolved like any
//! other. A scenario built in code therefore has the same defaults, limits and error messages
//! as a scenario file, and its text can also be run from the command line.

use crate::builder::client_builders::{ConsumerBuilder, ProducerBuilder};
use crate::builder::draft::Draft;
use crate::builder::fault_builder::FaultBuilder;
use crate::builder::topic_builder::TopicBuilder;
use crate::error::ScenarioError;
use crate::file::{
    ConsumerEntry, ExpectTable, ProducerEntry, Scalar, ScenarioFile, ServiceEntry, Time,
    TopicEntry, Word,
};
use crate::model::types::Scenario;
use tribunal_model::time::Duration;

/// Builds a [`Scenario`], which consists of a cluster, its clients and its faults. A scenario file
/// must specify the number of brokers and the duration, but the builder
/// defaults to three brokers and 10 s.
///
/// Processes, roles and events use the same syntax as in a scenario file, such as `b1`,
/// `leader(orders-0)` and `p1 ack 2`. All validation happens in [`build`](Self::build).
///
/// ```
/// use tribunal::prelude::*;
///
/// let scenario = Scenario::builder("orders")
///     .topic("orders", |topic| topic.replication_factor(3).min_insync_replicas(2))
///     .producer("p1", "orders", |producer| {
///         producer.acks(Acks::All).records_per_second(100)
///     })
///     .consumer("c1", |consumer| consumer.group("billing").subscribe(["orders"]))
///     .fault(|fault| {
///         fault
///             .at(Duration::from_secs(2))
///             .crash("leader(orders-0)")
///             .restart_after(Duration::from_secs(1))
///     })
///     .toml("[network]\nlatency = [\"1ms\", \"20ms\"]")
///     .build()?;
/// assert_eq!(scenario.cluster.brokers, 3);
/// # Ok::<(), tribunal::ScenarioError>(())
/// ```
#[derive(Clone, Debug)]
#[must_use]
pub struct ScenarioBuilder(Draft<ScenarioFile>);

impl Scenario {
    /// Returns a builder for a scenario. The name may contain lowercase letters, digits and `-`.
    pub fn builder(name: &str) -> ScenarioBuilder {
        let file = ScenarioFile { name: name.to_owned(), ..ScenarioFile::default() };
        ScenarioBuilder(Draft::new(file)).duration(Duration::from_secs(10)).brokers(3)
    }
}

impl ScenarioBuilder {
    /// Selects the defaults of an earlier edition, from 1 to 3.
    pub fn edition(self, edition: u32) -> Self {
        Self(self.0.with(|file| file.edition = Some(edition)))
    }

    /// Sets the simulated duration of a run. The default is 10 s.
    pub fn duration(self, duration: impl Into<Duration>) -> Self {
        Self(self.0.with(|file| file.duration = Time(duration.into())))
    }

    /// Sets the number of brokers, which are named `b1`, `b2` and so on. The default is 3.
    pub fn brokers(self, count: u16) -> Self {
        Self(self.0.with(|file| file.cluster.brokers = count))
    }

    /// Sets the number of voters in the metadata quorum, which are named `k1`, `k2` and so on. The
    /// default is 1.
    pub fn controllers(self, count: u16) -> Self {
        Self(self.0.with(|file| file.cluster.controllers = Some(count)))
    }

    /// Sets the Kafka release whose behavior and defaults the cluster follows, such as `3.6`. The
    /// default is the latest release.
    pub fn kafka(self, release: &str) -> Self {
        self.toml(&format!("cluster.kafka = {}", toml_edit::Value::from(release)))
    }

    /// Sets a Kafka configuration key on all servers, such as `replica.lag.time.max.ms`.
    #[allow(
        clippy::needless_pass_by_value,
        reason = "callers should be able to write `2` instead of `&2`"
    )]
    pub fn server_config(self, key: &str, value: impl ToString) -> Self {
        let value = Scalar::new(&value);
        Self(self.0.with(|file| drop(file.cluster.config.insert(key.to_owned(), value))))
    }

    /// Sets the default `min.insync.replicas`, which also protects the committed offsets of groups.
    pub fn min_insync_replicas(self, count: u32) -> Self {
        self.server_config("min.insync.replicas", count)
    }

    /// Sets how often the brokers apply retention and compaction, starting one interval after startup.
    /// Kafka's default for retention is five minutes, which is longer than most runs.
    pub fn cleanup_interval(self, interval: impl Into<Duration>) -> Self {
        let millis = interval.into().as_millis();
        self.server_config("log.retention.check.interval.ms", millis)
            .server_config("log.cleaner.backoff.ms", millis)
            .server_config("log.initial.task.delay.ms", millis)
    }

    /// Adds a topic that is created at the start of the run.
    pub fn topic(self, name: &str, define: impl FnOnce(TopicBuilder) -> TopicBuilder) -> Self {
        let entry = TopicEntry { name: name.to_owned(), ..TopicEntry::default() };
        let topic = define(TopicBuilder(Draft::new(entry)));
        Self(self.0.add(topic.0, |file, entry| file.topics.push(entry)))
    }

    /// Adds a producer that writes to a topic or to a single partition, such as `orders-0`.
    pub fn producer(
        self,
        id: &str,
        topic: &str,
        define: impl FnOnce(ProducerBuilder) -> ProducerBuilder,
    ) -> Self {
        let entry = ProducerEntry {
            id: id.to_owned(),
            topic: topic.to_owned(),
            ..ProducerEntry::default()
        };
        let producer = define(ProducerBuilder(Draft::new(entry)));
        Self(self.0.add(producer.0, |file, entry| file.producers.push(entry)))
    }

    pub fn consumer(
        self,
        id: &str,
        define: impl FnOnce(ConsumerBuilder) -> ConsumerBuilder,
    ) -> Self {
        let entry = ConsumerEntry { id: id.to_owned(), ..ConsumerEntry::default() };
        let consumer = define(ConsumerBuilder(Draft::new(entry)));
        Self(self.0.add(consumer.0, |file, entry| file.consumers.push(entry)))
    }

    /// Adds a service, which is a Rust program that a test runs in the simulation. Faults refer to
    /// the service by `id`. See the book's chapter on testing services.
    pub fn service(self, id: &str) -> Self {
        Self(self.0.with(|file| {
            file.services.push(ServiceEntry { id: id.to_owned(), ..ServiceEntry::default() });
        }))
    }

    pub fn fault(self, define: impl FnOnce(FaultBuilder) -> FaultBuilder) -> Self {
        let fault = define(FaultBuilder(Draft::default()));
        Self(self.0.add(fault.0, |file, entry| file.faults.push(entry)))
    }

    /// Requires a check such as `any-ack-durable` to pass, even if the settings do not provide that
    /// guarantee.
    pub fn must_hold(self, check: &str) -> Self {
        self.expect(|expect| expect.holds.push(check.to_owned()))
    }

    /// Accepts a harm that would otherwise fail the run, such as skipped records. If no test can allow
    /// the harm, [`build`](Self::build) returns an error.
    pub fn allow(self, harm: tribunal_model::expect::Harm) -> Self {
        let name = harm.allow_name().unwrap_or(harm.name());
        match Word::parse(name) {
            Some(word) => self.expect(|expect| expect.allow.push(word)),
            None => Self(self.0.fail(ScenarioError::without_text(
                "ScenarioBuilder::allow",
                format!("`allow` cannot be \"{name}\""),
            ))),
        }
    }

    /// Accepts violations of a built-in check, such as `processed-at-least-once`.
    pub fn may_violate(self, check: &str) -> Self {
        self.expect(|expect| expect.may_violate.push(check.to_owned()))
    }

    /// Adds any other scenario keys, written in TOML. When a key is already set, the builder merges
    /// tables, extends lists and replaces any other value.
    pub fn toml(self, text: &str) -> Self {
        Self(self.0.toml(None, "ScenarioBuilder::toml", text))
    }

    /// Builds the scenario, or returns the first validation error, which quotes the offending key.
    pub fn build(self) -> Result<Scenario, ScenarioError> {
        let value = self.value()?;
        Scenario::from_value(&value, &format!("{}.toml", value.name))
    }

    /// Returns the keys without resolving them. [`ScenarioFile::to_toml`] writes them as a file.
    pub fn value(self) -> Result<ScenarioFile, ScenarioError> {
        self.0.error.map_or(Ok(self.0.value), Err)
    }

    fn expect(self, edit: impl FnOnce(&mut ExpectTable)) -> Self {
        Self(self.0.with(|file| edit(file.expect.get_or_insert_default())))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn small_scenario() -> ScenarioBuilder {
        Scenario::builder("small").topic("orders", |topic| topic.replication_factor(3))
    }

    /// Removes the source text and the source locations from a scenario.
    fn without_source(mut scenario: Scenario) -> Scenario {
        scenario.faults.iter_mut().for_each(|fault| fault.line = 0);
        Scenario { text: String::new(), file: String::new(), ..scenario }
    }

    #[test]
    fn built_scenario_equals_parsed_file() {
        let second = Duration::from_secs(1);
        let built = small_scenario()
            .duration(Duration::from_secs(4))
            .kafka("3.6")
            .server_config("log.segment.bytes", 8192)
            .producer("p1", "orders", |producer| {
                producer.config("acks", 1).records_per_second(20).toml("load = { keys = 2 }")
            })
            .consumer("c1", |consumer| consumer.group("g1").subscribe(["orders"]))
            .consumer("c2", |consumer| consumer.assign(["orders-0"]))
            .fault(|fault| {
                fault.at(second).cut("leader(orders-0)", "followers(orders-0)").heal_after(second)
            })
            .fault(|fault| fault.after("p1 ack 2").crash("b1"))
            .must_hold("any-ack-durable");
        let text = r#"
            name = "small"
            duration = "4s"
            cluster = { brokers = 3, kafka = "3.6", config = { "log.segment.bytes" = 8192 } }
            topics = [{ name = "orders", replication-factor = 3 }]
            producers = [{ id = "p1", topic = "orders", config = { acks = "1" }, load = { rate = 20, keys = 2 } }]
            consumers = [{ id = "c1", group = "g1", topics = ["orders"] }, { id = "c2", assign = ["orders-0"] }]
            faults = [
                { at = "1s", cut = ["leader(orders-0)", "followers(orders-0)"], heal-after = "1s" },
                { after = "p1 ack 2", crash = "b1" },
            ]
            expect = { holds = ["any-ack-durable"] }"#;
        let built = built.build().expect("the scenario is valid");
        assert_eq!(
            without_source(built),
            without_source(Scenario::read(text, "small").expect("the scenario text is valid"))
        );
    }

    #[test]
    fn preserves_record_text() {
        for text in [
            "",
            "a \"b\" \\ c",
            "tab\tnew\nline\u{7f}",
            "\r\n",
            "καί 漢 🦀",
            "'''\"\"\"",
            "# no comment",
        ] {
            let built = small_scenario()
                .producer("p1", "orders", |producer| producer.send(Duration::ZERO, text, text))
                .build();
            let scenario = built.expect("any text may be sent");
            let sends: Vec<_> =
                scenario.producers.iter().flat_map(|producer| &producer.sends).collect();
            let [(_, record)] = sends.as_slice() else {
                panic!("expected one send, got {sends:?}")
            };
            assert_eq!(
                (record.key.as_deref(), record.value.as_deref()),
                (Some(text.as_bytes()), Some(text.as_bytes()))
            );
        }
    }

    #[test]
    fn added_toml_can_set_top_level_keys() {
        let scenario = small_scenario()
            .toml("[[topics]]\nname = \"payments\"\n")
            .toml("randomness = \"none\"\nduration = \"3s\"")
            .build();
        let scenario = scenario.expect("the scenario is valid");
        assert_eq!((scenario.topics.len(), scenario.duration), (2, Duration::from_secs(3)));
        assert!(scenario.text.starts_with("name = "), "{}", scenario.text);
    }

    #[test]
    fn returns_errors_with_locations() {
        let build_error = |builder: ScenarioBuilder| {
            builder.build().expect_err("the scenario is invalid").to_string()
        };
        let typo = build_error(
            small_scenario().topic("payments", |topic| topic.config("min.insync.replica", 2)),
        );
        assert!(
            typo.starts_with("config = { \"min.insync.replica\" = 2 }: ")
                && typo.contains("did you mean `min.insync.replicas`?"),
            "{typo}"
        );
        let invalid_toml = build_error(
            small_scenario().fault(|fault| fault.toml("crash = b1")).toml("also wrong"),
        );
        assert!(invalid_toml.starts_with("FaultBuilder::toml:1:9: invalid TOML"), "{invalid_toml}");
        let no_list = build_error(small_scenario().toml("topics = 3"));
        assert!(no_list.contains("`topics` must be a list of tables"), "{no_list}");
        assert!(
            build_error(Scenario::builder("Not a name")).contains("is not a valid scenario name")
        );
    }
}
