//! Excerpts for the pages about outdated advice, audits and replaying an outage.

use super::{Excerpt, excerpt, line};

const AUDIT: &str = "audit book/scenarios/server.properties book/scenarios/shop.properties \
                     book/scenarios/topics.txt --only broker-crash,power-loss";

pub const USE_CASES: &[Excerpt] = &[
    // Outdated Kafka advice
    excerpt(
        "now-28.txt",
        "run book/scenarios/old-defaults.toml",
        &[("Data loss", "--set producer.p1.acks=all")],
    ),
    excerpt(
        "now-30.txt",
        "run book/scenarios/old-defaults.toml --set producer.p1.acks=all --long",
        &[
            line("p1   ⇒ sends \"E\""),
            line("p1   ⇒ resends"),
            line("acknowledgment for \"E\""),
            line("PASSED"),
        ],
    ),
    // Audit your configuration
    excerpt("audit-table.txt", AUDIT, &[("Audit of", "All machines lose power ")]),
    excerpt("audit-fix.txt", AUDIT, &[("[2] A broker crashes", "--only broker-crash --set")]),
    // Replay your outage
    excerpt(
        "outage-run.txt",
        "run book/scenarios/outage.toml --long",
        &[
            line("≠ … shuts down"),
            line("★ elects b2 as leader of orders-0"),
            line("NOT_ENOUGH_REPLICAS"),
            line("shop ! fails to send"),
            line("b1   ↺ restarts"),
            ("Clients", "no write acknowledged"),
            line("PASSED: "),
        ],
    ),
    excerpt(
        "outage-one.txt",
        "run book/scenarios/outage.toml --set topic.orders.min.insync.replicas=1 --fault 'at = \
         \"100s\", replace-disk = \"leader(orders-0)\", restart-after = \"10s\"'",
        &[("Data loss: 91 acknowledged", "  Cause ")],
    ),
];
