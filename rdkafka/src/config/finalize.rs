//! Rejects the combinations of settings that librdkafka rejects when it creates a client.
//!
//! Source: librdkafka's `rd_kafka_conf_finalize`, `rd_kafka_topic_conf_finalize` and
//! `rd_kafka_assignors_init`.

use super::{NativeClientConfig, Role};

/// Whether a rule is broken, and the error message for that case.
type Rule = (bool, &'static str);

impl NativeClientConfig {
    /// Returns the message for the first rule that the settings break.
    pub(crate) fn conflict(&self, role: Role) -> Option<&'static str> {
        let mut rules =
            if role == Role::Consumer { self.consumer_rules() } else { self.producer_rules() };
        rules.extend([
            (
                self.number("reconnect.backoff.max.ms") < self.number("reconnect.backoff.ms"),
                "`reconnect.backoff.max.ms` must be at least `reconnect.backoff.ms`",
            ),
            (
                self.is_set("ssl.keystore.location") && !self.is_set("ssl.keystore.password"),
                "`ssl.keystore.location` requires `ssl.keystore.password`",
            ),
            (
                self.is_set("https.ca.location") && self.is_set("https.ca.pem"),
                "set only one of `https.ca.location` and `https.ca.pem`",
            ),
        ]);
        if self.text("sasl.mechanisms").eq_ignore_ascii_case("OAUTHBEARER")
            && self.text("sasl.oauthbearer.method") == "oidc"
        {
            let needs_endpoint =
                self.text("sasl.oauthbearer.metadata.authentication.type") == "none";
            rules.extend([
                (
                    self.is_on("enable.sasl.oauthbearer.unsecure.jwt"),
                    "`sasl.oauthbearer.method=oidc` does not allow unsecured tokens",
                ),
                (
                    needs_endpoint && !self.is_set("sasl.oauthbearer.token.endpoint.url"),
                    "`sasl.oauthbearer.method=oidc` requires `sasl.oauthbearer.token.endpoint.url`",
                ),
            ]);
        }
        rules.into_iter().find_map(|(is_broken, message)| is_broken.then_some(message))
    }

    fn consumer_rules(&self) -> Vec<Rule> {
        let is_classic = self.text("group.protocol") == "classic";
        let strategies = self.strategies();
        let cooperative =
            strategies.iter().filter(|strategy| **strategy == "cooperative-sticky").count();
        let has_group = !self.text("group.id").is_empty();
        let classic_only = [
            "session.timeout.ms",
            "heartbeat.interval.ms",
            "partition.assignment.strategy",
            "group.protocol.type",
        ];
        vec![
            (
                !(1..=100_000_000).contains(&self.number("fetch.min.bytes")),
                "`fetch.min.bytes` must be between 1 and 100000000",
            ),
            (
                is_classic
                    && self.number("max.poll.interval.ms") < self.number("session.timeout.ms"),
                "`max.poll.interval.ms` must be at least `session.timeout.ms`",
            ),
            (
                !is_classic && classic_only.iter().any(|key| self.is_set(key)),
                "`group.protocol=consumer` does not support `session.timeout.ms`, \
                 `heartbeat.interval.ms`, `partition.assignment.strategy` or `group.protocol.type`",
            ),
            (
                self.is_set("fetch.max.bytes")
                    && self.number("fetch.max.bytes") < self.number("message.max.bytes"),
                "`fetch.max.bytes` must be at least `message.max.bytes`",
            ),
            (
                self.is_set("receive.message.max.bytes")
                    && self.number("receive.message.max.bytes") < self.fetch_max_bytes() + 512,
                "`receive.message.max.bytes` must be at least `fetch.max.bytes` + 512",
            ),
            (
                has_group
                    && strategies.iter().any(|strategy| {
                        !["range", "roundrobin", "cooperative-sticky"].contains(strategy)
                    }),
                "`partition.assignment.strategy` accepts only range, roundrobin and \
                 cooperative-sticky",
            ),
            (
                has_group && cooperative > 0 && cooperative < strategies.len(),
                "`partition.assignment.strategy` cannot mix eager and cooperative assignors",
            ),
        ]
    }

    fn producer_rules(&self) -> Vec<Rule> {
        let (is_transactional, is_idempotent) =
            (self.is_set("transactional.id"), self.is_idempotent());
        let (timeout, transaction_timeout) =
            (self.number("message.timeout.ms"), self.number("transaction.timeout.ms"));
        vec![
            (
                is_transactional
                    && self.is_set("enable.idempotence")
                    && !self.is_on("enable.idempotence"),
                "`transactional.id` requires `enable.idempotence=true`",
            ),
            (
                is_transactional
                    && self.is_set("socket.timeout.ms")
                    && self.number("socket.timeout.ms") > transaction_timeout + 100,
                "`socket.timeout.ms` must be at most `transaction.timeout.ms` + 100",
            ),
            (
                is_transactional
                    && self.is_set("message.timeout.ms")
                    && timeout > transaction_timeout,
                "`message.timeout.ms` must be at most `transaction.timeout.ms`",
            ),
            (
                is_idempotent && self.is_set("max.in.flight") && self.number("max.in.flight") > 5,
                "an idempotent producer requires `max.in.flight` to be at most 5",
            ),
            (
                is_idempotent && self.number("retries") < 1,
                "an idempotent producer requires `retries` to be at least 1",
            ),
            (
                is_idempotent && self.number("acks") != -1,
                "an idempotent producer requires `acks=all`",
            ),
            (
                is_idempotent && self.text("queuing.strategy") != "fifo",
                "an idempotent producer requires `queuing.strategy=fifo`",
            ),
            (
                is_idempotent && self.number("queue.buffering.backpressure.threshold") > 1,
                "an idempotent producer requires `queue.buffering.backpressure.threshold=1`",
            ),
            (
                !is_idempotent && self.is_on("enable.gapless.guarantee"),
                "`enable.gapless.guarantee` requires `enable.idempotence=true`",
            ),
            (
                self.is_set("linger.ms")
                    && timeout != 0
                    && self.duration("message.timeout.ms") <= self.duration("linger.ms"),
                "`message.timeout.ms` must be greater than `linger.ms`",
            ),
        ]
    }
}
