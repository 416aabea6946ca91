//! The combinations of settings that librdkafka rejects when it creates a client.
//!
//! Source: librdkafka's `rd_kafka_conf_finalize`, `rd_kafka_topic_conf_finalize`,
//! `rd_kafka_assignors_init` and `rd_kafka_sasl_select_provider`. The rules that depend on the
//! client's files or on the features of a build are left out.

use super::{CLASSIC_ONLY, Config, Property, known};
use crate::config::Owner;

/// The properties that build the assertion for an OAuth server, unless a file contains it.
const ASSERTION_PARTS: [&str; 10] = [
    "sasl.oauthbearer.assertion.private.key.file",
    "sasl.oauthbearer.assertion.private.key.pem",
    "sasl.oauthbearer.assertion.private.key.passphrase",
    "sasl.oauthbearer.assertion.jwt.template.file",
    "sasl.oauthbearer.assertion.claim.sub",
    "sasl.oauthbearer.assertion.claim.aud",
    "sasl.oauthbearer.assertion.claim.iss",
    "sasl.oauthbearer.assertion.claim.jti.include",
    "sasl.oauthbearer.assertion.claim.exp.seconds",
    "sasl.oauthbearer.assertion.claim.nbf.seconds",
];

/// A rule of librdkafka that a configuration breaks.
#[derive(Debug)]
pub struct Conflict {
    /// The rule, as a clause.
    pub message: &'static str,
    /// The properties that the rule compares, starting with the one to correct.
    pub properties: Vec<&'static Property>,
    /// Whether the configuration only lacks a credential, which applications often add in code.
    pub lacks_credential: bool,
}

/// The rules that a configuration breaks, in the order in which they were checked.
#[derive(Default)]
struct Conflicts(Vec<Conflict>);

impl Conflicts {
    fn add_if(&mut self, is_broken: bool, keys: &[&str], message: &'static str) {
        if is_broken {
            let properties = keys.iter().map(|key| known(key)).collect();
            self.0.push(Conflict { message, properties, lacks_credential: false });
        }
    }

    /// Adds a conflict if a credential that the property `key` requires is missing.
    fn add_if_missing(&mut self, is_missing: bool, key: &str, message: &'static str) {
        if is_missing {
            self.0.push(Conflict { message, properties: vec![known(key)], lacks_credential: true });
        }
    }
}

impl Config {
    /// Returns the first rule that prevents the creation of a producer or a consumer. The user has
    /// set at least one of the rule's properties.
    #[must_use]
    pub fn conflict(&self, owner: Owner) -> Option<Conflict> {
        let mut conflicts = Conflicts::default();
        if owner == Owner::Consumer {
            self.check_consumer(&mut conflicts);
        } else {
            self.check_timeouts(&mut conflicts);
            self.check_idempotence(&mut conflicts);
        }
        conflicts.add_if(
            self.number("reconnect.backoff.max.ms") < self.number("reconnect.backoff.ms"),
            &["reconnect.backoff.max.ms", "reconnect.backoff.ms"],
            "`reconnect.backoff.max.ms` must be at least `reconnect.backoff.ms`",
        );
        self.check_assignors(&mut conflicts);
        self.check_security(&mut conflicts);
        if self.text("sasl.mechanisms").eq_ignore_ascii_case("OAUTHBEARER")
            && self.text("sasl.oauthbearer.method") == "oidc"
        {
            self.check_oidc(&mut conflicts);
        }
        conflicts.0.into_iter().next()
    }

    fn check_consumer(&self, conflicts: &mut Conflicts) {
        conflicts.add_if(
            !(1..=100_000_000).contains(&self.number("fetch.min.bytes")),
            &["fetch.min.bytes"],
            "`fetch.min.bytes` must be between 1 and 100000000",
        );
        conflicts.add_if(
            self.is_classic()
                && self.number("max.poll.interval.ms") < self.number("session.timeout.ms"),
            &["max.poll.interval.ms", "session.timeout.ms", "group.protocol"],
            "`max.poll.interval.ms` must be at least `session.timeout.ms`",
        );
        conflicts.add_if(
            !self.is_classic() && CLASSIC_ONLY.iter().any(|key| self.is_set(key)),
            &CLASSIC_ONLY,
            "`group.protocol=consumer` does not support `session.timeout.ms`, \
             `heartbeat.interval.ms`, `partition.assignment.strategy` or `group.protocol.type`",
        );
        conflicts.add_if(
            self.fetch_max_bytes() < self.number("message.max.bytes"),
            &["fetch.max.bytes", "message.max.bytes"],
            "`fetch.max.bytes` must be at least `message.max.bytes`",
        );
        conflicts.add_if(
            self.is_set("receive.message.max.bytes")
                && self.number("receive.message.max.bytes") < self.fetch_max_bytes() + 512,
            &["receive.message.max.bytes", "fetch.max.bytes", "queued.max.messages.kbytes"],
            "`receive.message.max.bytes` must be at least `fetch.max.bytes` + 512",
        );
    }

    /// Checks the assignors, which librdkafka also looks up for a client without a group.
    fn check_assignors(&self, conflicts: &mut Conflicts) {
        let strategies = self.strategies();
        let is_known =
            |strategy: &&str| ["range", "roundrobin", "cooperative-sticky"].contains(strategy);
        conflicts.add_if(
            !strategies.iter().all(is_known),
            &["partition.assignment.strategy"],
            "`partition.assignment.strategy` accepts only range, roundrobin and cooperative-sticky",
        );
        let cooperative =
            strategies.iter().filter(|strategy| **strategy == "cooperative-sticky").count();
        conflicts.add_if(
            cooperative > 0 && cooperative < strategies.len(),
            &["partition.assignment.strategy"],
            "`partition.assignment.strategy` cannot mix eager and cooperative assignors",
        );
    }

    fn check_timeouts(&self, conflicts: &mut Conflicts) {
        let is_transactional = self.is_set("transactional.id");
        let transaction_timeout = self.number("transaction.timeout.ms");
        conflicts.add_if(
            is_transactional
                && self.is_set("socket.timeout.ms")
                && self.number("socket.timeout.ms") > transaction_timeout + 100,
            &["socket.timeout.ms", "transaction.timeout.ms"],
            "`socket.timeout.ms` must be at most `transaction.timeout.ms` + 100",
        );
        conflicts.add_if(
            is_transactional
                && self.is_set("message.timeout.ms")
                && self.number("message.timeout.ms") > transaction_timeout,
            &["message.timeout.ms", "transaction.timeout.ms"],
            "`message.timeout.ms` must be at most `transaction.timeout.ms`",
        );
        // If no topic-level property is set, librdkafka checks this rule only at the first send.
        let follows_transaction = is_transactional && !self.is_set("message.timeout.ms");
        let timeout =
            if follows_transaction { "transaction.timeout.ms" } else { "message.timeout.ms" };
        conflicts.add_if(
            self.is_set("linger.ms")
                && self.number(timeout) != 0
                && self.duration(timeout) <= self.duration("linger.ms"),
            &["linger.ms", timeout],
            "`message.timeout.ms` must be greater than `linger.ms`",
        );
    }

    fn check_idempotence(&self, conflicts: &mut Conflicts) {
        conflicts.add_if(
            self.is_set("transactional.id")
                && self.is_set("enable.idempotence")
                && !self.is_on("enable.idempotence"),
            &["enable.idempotence"],
            "`transactional.id` requires `enable.idempotence=true`",
        );
        if !self.is_idempotent() {
            conflicts.add_if(
                self.is_on("enable.gapless.guarantee"),
                &["enable.gapless.guarantee"],
                "`enable.gapless.guarantee` requires `enable.idempotence=true`",
            );
            return;
        }
        conflicts.add_if(
            self.is_set("max.in.flight") && self.number("max.in.flight") > 5,
            &["max.in.flight"],
            "an idempotent producer requires `max.in.flight` to be at most 5",
        );
        conflicts.add_if(
            self.number("retries") < 1,
            &["retries"],
            "an idempotent producer requires `retries` to be at least 1",
        );
        conflicts.add_if(
            self.number("acks") != -1,
            &["acks"],
            "an idempotent producer requires `acks=all`",
        );
        conflicts.add_if(
            self.text("queuing.strategy") != "fifo",
            &["queuing.strategy"],
            "an idempotent producer requires `queuing.strategy=fifo`",
        );
        conflicts.add_if(
            self.number("queue.buffering.backpressure.threshold") > 1,
            &["queue.buffering.backpressure.threshold"],
            "an idempotent producer requires `queue.buffering.backpressure.threshold=1`",
        );
    }

    fn check_security(&self, conflicts: &mut Conflicts) {
        conflicts.add_if_missing(
            self.is_set("ssl.keystore.location") && !self.is_set("ssl.keystore.password"),
            "ssl.keystore.location",
            "`ssl.keystore.location` requires `ssl.keystore.password`",
        );
        conflicts.add_if(
            self.is_set("https.ca.location") && self.is_set("https.ca.pem"),
            &["https.ca.location", "https.ca.pem"],
            "only one of `https.ca.location` and `https.ca.pem` can be set",
        );
        if !self.text("security.protocol").starts_with("sasl_") {
            return;
        }
        let mechanism = self.text("sasl.mechanisms");
        let uses_password =
            ["PLAIN", "SCRAM-SHA-1", "SCRAM-SHA-256", "SCRAM-SHA-512"].contains(&mechanism);
        conflicts.add_if(
            !uses_password && !["GSSAPI", "OAUTHBEARER"].contains(&mechanism),
            &["sasl.mechanisms"],
            "`sasl.mechanisms` must be GSSAPI, PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER",
        );
        conflicts.add_if_missing(
            uses_password && !(self.is_set("sasl.username") && self.is_set("sasl.password")),
            "sasl.mechanisms",
            "this SASL mechanism requires `sasl.username` and `sasl.password`",
        );
    }

    fn check_oidc(&self, conflicts: &mut Conflicts) {
        const METHOD: &str = "sasl.oauthbearer.method";
        const METADATA: &str = "sasl.oauthbearer.metadata.authentication.type";
        const GRANT: &str = "sasl.oauthbearer.grant.type";
        const ASSERTION: &str = "sasl.oauthbearer.assertion.file";
        conflicts.add_if(
            self.is_on("enable.sasl.oauthbearer.unsecure.jwt"),
            &["enable.sasl.oauthbearer.unsecure.jwt"],
            "`sasl.oauthbearer.method=oidc` does not allow unsecured tokens",
        );
        let needs_endpoint = match self.text(METADATA) {
            "azure_imds" => !self.text("sasl.oauthbearer.config").contains("query="),
            authentication => authentication == "none",
        };
        conflicts.add_if(
            needs_endpoint && !self.is_set("sasl.oauthbearer.token.endpoint.url"),
            &[METHOD, METADATA, "sasl.oauthbearer.config"],
            "`sasl.oauthbearer.method=oidc` requires `sasl.oauthbearer.token.endpoint.url`",
        );
        if self.text(METADATA) != "none" {
            return;
        }
        if self.text(GRANT) == "client_credentials" {
            conflicts.add_if_missing(
                !self.is_set("sasl.oauthbearer.client.id")
                    || !self.is_set("sasl.oauthbearer.client.secret"),
                METHOD,
                "`sasl.oauthbearer.method=oidc` requires `sasl.oauthbearer.client.id` and \
                 `sasl.oauthbearer.client.secret`",
            );
        } else if self.is_set(ASSERTION) {
            conflicts.add_if(
                ASSERTION_PARTS.iter().any(|key| self.is_set(key)),
                &[ASSERTION],
                "`sasl.oauthbearer.assertion.file` excludes the properties that build an assertion",
            );
        } else {
            let [key_file, key_pem, ..] = ASSERTION_PARTS;
            conflicts.add_if(
                self.is_set(key_file) && self.is_set(key_pem),
                &[key_file, key_pem],
                "the private key of the assertion can be either a file or a PEM text",
            );
            conflicts.add_if_missing(
                !self.is_set(key_file) && !self.is_set(key_pem),
                METHOD,
                "the JWT bearer grant requires an assertion file or a private key",
            );
        }
    }
}
