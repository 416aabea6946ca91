//! The outputs of three pages: when to use Kafka, outdated advice, and replaying an outage.

use super::{Excerpt, excerpt, line};

pub const USES: &[Excerpt] = &[
    // When to use Kafka
    excerpt(
        "queue-run.txt",
        "run book/scenarios/two-groups.toml --long",
        &[
            line("bank ⇐ reads payments-0 record 0"),
            line("bank ⇐ reads payments-0 record 1"),
            line("bank ⇐ reads payments-0 record 2"),
            line("bank ⇐ reads payments-0 record 3"),
            ("audit · reads payments-0 from 0", "audit ⇐ reads payments-0 records 0 to 3"),
            line("audit · reads payments-0 from 0: seek"),
            line("audit ⇐ reads payments-0 records 0 to 3"),
            line("met: two-groups"),
        ],
    ),
    // Then and now
    excerpt(
        "now-28.txt",
        "run book/scenarios/old-defaults.toml --long",
        &[line("p1   ⇒ sends E"), line("acknowledgement of send 2"), line("p1  1 acknowledged record lost")],
    ),
    excerpt(
        "now-30.txt",
        "run book/scenarios/old-defaults.toml --set producer.p1.acks=all --long",
        &[line("p1   ⇒ sends E"), line("p1   ⇒ retries"), line("acknowledgement of send 2"), line("clients: nothing lost")],
    ),
    excerpt("now-truncation.txt", "museum r1", &[("as written  ", "leader-completeness")]),
    excerpt("now-idle.txt", "run 10-join-storm --long", &[("idle partitions of cooperative", "idle partitions of reconciled")]),
    // Replay your outage
    excerpt(
        "outage-run.txt",
        "run book/scenarios/outage.toml --long",
        &[
            line("shut down leader(orders-0)"),
            line("★ elects b2 for orders-0"),
            line("NOT_ENOUGH_REPLICAS"),
            line("send 52 to orders-0 failed"),
            line("b1   ↺ restarts"),
            ("clients", "no write acknowledged"),
            line("met: outage"),
        ],
    ),
    excerpt(
        "outage-one.txt",
        "run book/scenarios/outage.toml --set topic.orders.min.insync.replicas=1 --fault 'at = \"100s\", replace-disk = \"leader(orders-0)\", restart-after = \"10s\"' --long",
        &[("clients", "91 acknowledged")],
    ),
];
