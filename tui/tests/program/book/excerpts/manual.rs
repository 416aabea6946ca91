//! Defines the outputs for the manual and the exercises.

use super::{Excerpt, excerpt, line};

pub const MANUAL: &[Excerpt] = &[
    excerpt("learn-check.txt", "learn check 0", &[]),
    excerpt(
        "streams-counts.txt",
        "watch book/src/traces/word-count.trace.gz --at 9.04s --partition \
         streams-wordcount-KSTREAM-AGGREGATE-STATE-STORE-0000000003-changelog-0 --view logs \
         --snapshot 96x24",
        &[("changelog-0 (", "b2 follower"), line("open transaction")],
    ),
    excerpt("checks-short.txt", "run 06-lost-ack", &[]),
    excerpt(
        "mirror-copied.txt",
        "watch book/src/traces/mirror-east.trace.gz --at 162.4s --partition west.orders-0 --view \
         logs --snapshot 96x24",
        &[("─ west.orders-0", "packers idle")],
    ),
    excerpt(
        "outage-history.txt",
        "check book/scenarios/lost-write.edn",
        &[("violated ", "value 2"), line("FAILED: ")],
    ),
    excerpt("manual-fixed.txt", "run 06-lost-ack --set producer.shop.acks=all", &[]),
    excerpt(
        "manual-wait.txt",
        "explain shop.toml --seed 0x4e",
        &[("received no acknowledgment", "  Note ")],
    ),
    excerpt(
        "manual-verdict.txt",
        "run shop.toml --seed 0x4e --set producer.checkout.acks=1",
        &[("producer checkout", "group shipping"), ("FAILED: ", "--allow lost")],
    ),
    excerpt(
        "manual-first-pass.txt",
        "explore shop.toml --require acknowledged-records-survive --require order-per-key",
        &[(" runs with crashes", "✓ order-per-key"), ("shop: 100 seeds", "PASSED: ")],
    ),
    excerpt(
        "manual-first-fail.txt",
        "explore shop.toml --require acknowledged-records-survive --set \
         producer.checkout.acks=1",
        &[],
    ),
    excerpt("manual-guarantees.txt", "--list guarantees", &[]),
    excerpt(
        "manual-search.txt",
        "explore safe-settings --seeds 0..30 --set producer.shop.acks=1",
        &[],
    ),
    excerpt(
        "manual-shrink.txt",
        "shrink shop.toml --seed 0x4e --require acknowledged-records-survive --set \
         producer.checkout.acks=1",
        &[],
    ),
    excerpt(
        "manual-exhaustive.txt",
        "explore examples/exhaustive/replicas.toml --exhaustive 1",
        &[line("PASSED: ")],
    ),
    excerpt(
        "manual-import.txt",
        "import book/scenarios/server.properties book/scenarios/shop.properties \
         book/scenarios/topics.txt",
        &[("# Used", "Use --kafka"), ("[cluster]", "assignment = ")],
    ),
    excerpt(
        "manual-week.txt",
        "run tests/data/long-runs/week.toml",
        &[line("sends \"Bob\""), ("hours later", "deletes a segment"), line("PASSED: ")],
    ),
];
