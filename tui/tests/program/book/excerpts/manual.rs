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
];
