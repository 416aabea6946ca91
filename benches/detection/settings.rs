//! Pairs of an unsafe setting and the safe configuration that it is changed from. Both run the same
//! workload under the same random faults, and must keep every acknowledged record once, in order,
//! and process it.

use tribunal::{Scenario, Trial};

use crate::{Pair, Subject};

const SAFE: &str = r#"
name = "safe-settings"
profile = "fast"
duration = "24s"
cluster = { brokers = 3 }

[[topics]]
name = "orders"
partitions = 2
replication-factor = 3
config = { "min.insync.replicas" = 2, "unclean.leader.election.enable" = false }

[[producers]]
id = "shop"
topic = "orders"
config = { acks = "all" }
load = { from = "1s", until = "15s", rate = 30 }

[[consumers]]
id = "billing"
count = 2
group = "billing"
topics = ["orders"]
config = { "auto.offset.reset" = "earliest" }
processing = { per-record = "10ms", commit = "after", promise = "at-least-once" }

[chaos]
from = "1s"
until = "15s"
every = "1s"
lasts = ["100ms", "4s"]
kinds = ["crash", "power-off", "replace-disk", "pause", "cut", "loss", "client-crash"]

[expect]
holds = ["any-ack-durable", "no-duplicates", "offset-order", "processed-at-least-once"]
"#;

/// The name of each unsafe subject, and the replacement in [`SAFE`] that produces it.
const UNSAFE: &[(&str, &str, &str)] = &[
    ("acks=1", r#"acks = "all""#, r#"acks = "1", retries = 0"#),
    ("acks=0", r#"acks = "all""#, r#"acks = "0""#),
    (
        "enable.idempotence=false",
        r#"acks = "all""#,
        r#"acks = "all", "enable.idempotence" = false"#,
    ),
    ("unclean.leader.election.enable=true", r#"enable" = false"#, r#"enable" = true"#),
    ("min.insync.replicas=1", r#"replicas" = 2"#, r#"replicas" = 1"#),
    ("replication.factor=1", "replication-factor = 3", "replication-factor = 1"),
    ("auto.offset.reset=latest", "earliest", "latest"),
    ("commit before processing", r#"commit = "after""#, r#"commit = "before""#),
    (
        "auto-commit with a worker thread",
        r#"commit = "after""#,
        r#"commit = "auto", hands-over = true"#,
    ),
];

pub fn pairs() -> Vec<Pair> {
    let pair = |(name, safe, changed): &(&str, &str, &str)| {
        assert!(SAFE.contains(safe), "the safe scenario has no `{safe}`");
        Pair {
            family: "unsafe settings",
            unsafe_subject: subject(name, &SAFE.replace(safe, changed)),
            safe_subject: subject("safe settings", SAFE),
        }
    };
    UNSAFE.iter().map(pair).collect()
}

fn subject(name: &str, text: &str) -> Subject {
    let scenario = Scenario::read(text, "settings.toml").unwrap_or_else(|error| panic!("{error}"));
    let attempt = move |seed| {
        let verdict = Trial::new(&scenario).keep_trace(false).run(seed).verdict;
        // Damage to records would also occur without the wrong setting.
        let failure = verdict
            .failures()
            .into_iter()
            .find(|failure| !failure.is_error_in_test() && !failure.is_count())?;
        Some(format!("{} with seed {seed}", failure.check))
    };
    Subject { name: name.to_owned(), attempt: Box::new(attempt) }
}
