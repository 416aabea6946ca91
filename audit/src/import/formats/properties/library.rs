//! Detects whether a client's file is for the Java client or for librdkafka. The key names are
//! those of librdkafka 2.16.

use std::sync::LazyLock;

use tribunal_console::problem::Problem;
use tribunal_core::config::Owner;
use tribunal_core::sorted::SortedMap;

use super::librdkafka;
use crate::import::inventory::{Entry, Location};
use crate::import::notes::Notes;
use crate::import::settings::unmodeled::is_known;
use crate::import::variables::Variables;

const VARIABLE: &str = "client.library";

const PRODUCER_KEYS: &str = "\
    batch.num.messages compression.codec compression.level delivery.report.only.error \
                             enable.gapless.guarantee message.send.max.retries message.timeout.ms \
                             produce.offset.report queue.buffering.backpressure.threshold \
                             queue.buffering.max.kbytes queue.buffering.max.messages \
                             queue.buffering.max.ms queuing.strategy request.required.acks \
                             sticky.partitioning.linger.ms";
const CONSUMER_KEYS: &str = "\
    auto.commit.enable consume.callback.max.messages coordinator.query.interval.ms \
                             enable.auto.offset.store enable.partition.eof fetch.error.backoff.ms \
                             fetch.message.max.bytes fetch.queue.backoff.ms fetch.wait.max.ms \
                             group.protocol.type offset.store.method offset.store.path \
                             offset.store.sync.interval.ms queued.max.messages.kbytes \
                             queued.min.messages";
const CLIENT_KEYS: &str = "\
    api.version.fallback.ms api.version.request api.version.request.timeout.ms \
     broker.address.family broker.address.ttl broker.version.fallback builtin.features \
     client.software.name client.software.version enable.random.seed \
     enable.sasl.oauthbearer.unsecure.jwt enable.sparse.connections \
     enable.ssl.certificate.verification enable_sasl_queue enabled_events https.ca.location \
     https.ca.pem internal.termination.signal log.connection.close log.queue log.thread.name \
     log_level max.in.flight message.copy.max.bytes message.max.bytes metadata.broker.list \
     metadata.request.timeout.ms plugin.library.paths receive.message.max.bytes \
     reconnect.backoff.jitter.ms sasl.kerberos.keytab sasl.kerberos.principal sasl.mechanisms \
     sasl.password sasl.username socket.blocking.max.ms socket.keepalive.enable socket.max.fails \
     socket.nagle.disable socket.receive.buffer.bytes socket.send.buffer.bytes socket.timeout.ms \
     ssl.ca.certificate.stores ssl.ca.location ssl.ca.pem ssl.certificate.location \
     ssl.certificate.pem ssl.crl.location ssl.curves.list ssl.engine.id ssl.engine.location \
     ssl.key.location ssl.key.pem ssl.providers ssl.sigalgs.list statistics.interval.ms \
     topic.blacklist topic.metadata.propagation.max.ms topic.metadata.refresh.fast.cnt \
     topic.metadata.refresh.fast.interval.ms topic.metadata.refresh.interval.ms \
     topic.metadata.refresh.sparse";
const SHARED_KEYS: &str = "\
    acks allow.auto.create.topics auto.commit.interval.ms auto.offset.reset batch.size \
     bootstrap.servers check.crcs client.dns.lookup client.id client.rack compression.type \
     connections.max.idle.ms delivery.timeout.ms enable.auto.commit enable.idempotence \
     enable.metrics.push fetch.max.bytes fetch.min.bytes group.id group.instance.id \
     group.protocol group.remote.assignor heartbeat.interval.ms isolation.level linger.ms \
     max.in.flight.requests.per.connection max.partition.fetch.bytes max.poll.interval.ms \
     metadata.max.age.ms metadata.recovery.rebootstrap.trigger.ms metadata.recovery.strategy \
     partition.assignment.strategy partitioner reconnect.backoff.max.ms reconnect.backoff.ms \
     request.timeout.ms retries retry.backoff.max.ms retry.backoff.ms sasl.kerberos.kinit.cmd \
     sasl.kerberos.min.time.before.relogin sasl.kerberos.service.name sasl.mechanism \
     sasl.oauthbearer.assertion.algorithm sasl.oauthbearer.assertion.claim.aud \
     sasl.oauthbearer.assertion.claim.exp.seconds sasl.oauthbearer.assertion.claim.iss \
     sasl.oauthbearer.assertion.claim.jti.include sasl.oauthbearer.assertion.claim.nbf.seconds \
     sasl.oauthbearer.assertion.claim.sub sasl.oauthbearer.assertion.file \
     sasl.oauthbearer.assertion.private.key.file \
     sasl.oauthbearer.assertion.private.key.passphrase \
     sasl.oauthbearer.client.credentials.client.id \
     sasl.oauthbearer.client.credentials.client.secret sasl.oauthbearer.scope \
     sasl.oauthbearer.sub.claim.name sasl.oauthbearer.token.endpoint.url security.protocol \
     session.timeout.ms share.acknowledgement.mode socket.connection.setup.timeout.ms \
     ssl.cipher.suites ssl.endpoint.identification.algorithm ssl.key.password \
     ssl.keystore.location ssl.keystore.password transaction.timeout.ms transactional.id";

/// The keys of the Scala clients, whose other keys resemble those of librdkafka.
const SCALA_KEYS: [&str; 4] =
    ["producer.type", "serializer.class", "zookeeper.connect", "consumer.timeout.ms"];

/// The clients that read a key of librdkafka.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Scope {
    Only(Owner),
    AnyClient,
    SharedWithJava,
}

/// Returns the scope of a key, or `None` if librdkafka has no such key.
pub(super) fn scope(key: &str) -> Option<Scope> {
    static SCOPES: LazyLock<SortedMap<&str, Scope>> = LazyLock::new(|| {
        let mut scopes = SortedMap::new();
        for (keys, scope) in [
            (PRODUCER_KEYS, Scope::Only(Owner::Producer)),
            (CONSUMER_KEYS, Scope::Only(Owner::Consumer)),
            (CLIENT_KEYS, Scope::AnyClient),
            (SHARED_KEYS, Scope::SharedWithJava),
        ] {
            scopes.extend(keys.split(' ').map(|key| (key, scope)));
        }
        scopes
    });
    SCOPES.get(key).copied()
}

/// Removes the optional prefix of librdkafka's topic-level keys.
pub(super) fn without_topic_prefix(key: &str) -> &str {
    let Some(name) = key.strip_prefix("topic.") else { return key };
    match name {
        "acks"
        | "request.required.acks"
        | "request.timeout.ms"
        | "message.timeout.ms"
        | "delivery.timeout.ms"
        | "partitioner" => name,
        "auto.offset.reset" | "auto.commit.enable" | "offset.store.method" | "queuing.strategy" => {
            name
        }
        "enable.auto.commit" => "auto.commit.enable",
        _ => key,
    }
}

fn needs_librdkafka(entry: &Entry) -> bool {
    let Entry { key, value, .. } = entry;
    match key.as_str() {
        "auto.offset.reset" => {
            ["smallest", "beginning", "largest", "end", "error"].contains(&&*value.to_lowercase())
        }
        "partition.assignment.strategy" => {
            ["range", "roundrobin", "cooperative-sticky"].iter().any(|name| value.starts_with(name))
        }
        _ => {
            without_topic_prefix(key) != key
                || scope(key).is_some_and(|scope| scope != Scope::SharedWithJava)
        }
    }
}

fn needs_java(entry: &Entry) -> bool {
    let Entry { key, value, .. } = entry;
    let is_java_key = is_known(Owner::Producer, key) || is_known(Owner::Consumer, key);
    is_java_key
        && (scope(key).is_none()
            || (key == "partition.assignment.strategy" && value.contains("Assignor")))
}

pub(super) fn is_librdkafka(
    config: &[Entry],
    file: &Location,
    variables: &Variables,
    notes: &mut Notes,
) -> Result<bool, Problem> {
    let (native, has_java_keys) =
        (config.iter().find(|entry| needs_librdkafka(entry)), config.iter().any(needs_java));
    match variables.get(VARIABLE) {
        Some("java") => return Ok(false),
        Some("librdkafka") => return Ok(native.is_some() || !has_java_keys),
        Some(_) => {
            return Err(Problem::with_help(
                format!("--var {VARIABLE} is invalid"),
                "expected java or librdkafka",
            ));
        }
        None => {}
    }
    let has_bootstrap_servers = config.iter().any(|entry| entry.key == "bootstrap.servers");
    if let Some(entry) =
        config.iter().find(|entry| !has_bootstrap_servers && SCALA_KEYS.contains(&&*entry.key))
    {
        let reason = "This key belongs to the Scala clients that Kafka 2.0 removed. Their weaker \
                      defaults are not simulated.";
        notes.add_gap(&entry.location, &entry.key, reason);
    }
    if !has_java_keys {
        notes.assume(match native {
            Some(entry) => {
                format!(
                    "{}: the client uses librdkafka, because the Java client does not support \
                     this setting.",
                    entry.location
                )
            }
            None => {
                format!(
                    "{}: the client is the Java client. For librdkafka's defaults, add --var \
                     {VARIABLE}=librdkafka.",
                    file.file
                )
            }
        });
        return Ok(native.is_some());
    }
    let names_java_class = config
        .iter()
        .any(|entry| entry.key.ends_with("serializer") || entry.key == "sasl.jaas.config");
    for Entry { key, location, .. } in
        config.iter().filter(|entry| librdkafka::is_applied(&entry.key))
    {
        if names_java_class {
            notes.assume(format!(
                "{location}: `{key}` is ignored, because the Java client has no such key."
            ));
        } else {
            let reason = format!(
                "This key of librdkafka is not applied, because other keys belong to the Java \
                 client. Add --var {VARIABLE}=java or --var {VARIABLE}=librdkafka."
            );
            notes.add_gap(location, key, reason);
        }
    }
    Ok(false)
}
