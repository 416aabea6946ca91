//! Excerpts that show the internal topics of Kafka Streams and Kafka Connect, taken from two recorded sessions.

use super::{Excerpt, excerpt, line};

pub const APPLICATIONS: &[Excerpt] = &[
    excerpt(
        "streams-counts.txt",
        "watch book/src/traces/word-count.trace.gz --at 9.04s \
         --partition streams-wordcount-KSTREAM-AGGREGATE-STATE-STORE-0000000003-changelog-0 --view logs --snapshot 96x24",
        &[("changelog-0 (", "b2 follower"), line("open transaction")],
    ),
    excerpt(
        "streams-groups.txt",
        "watch book/src/traces/word-count.trace.gz --at 9.1s --view groups --snapshot 96x30",
        &[("─ streams-wordcount ─", "Ongoing")],
    ),
    excerpt(
        "streams-crash.txt",
        "watch book/src/traces/word-count.trace.gz --at 20.17s --partition streams-wordcount-output-0 --view logs --snapshot 96x24",
        &[("─ streams-wordcount-output-0", "down · out of ISR"), line("last stable offset")],
    ),
    excerpt(
        "connect-configs.txt",
        "watch book/src/traces/connect.trace.gz --at 600s --partition connect-configs-0 --view logs --snapshot 110x24",
        &[("─ connect-configs-0", "b1 leader")],
    ),
    excerpt(
        "connect-offsets.txt",
        "watch book/src/traces/connect.trace.gz --at 600s --partition connect-offsets-0 --view logs --snapshot 96x24",
        &[("─ connect-offsets-0", "b2 leader")],
    ),
    excerpt(
        "connect-sink.txt",
        "watch book/src/traces/connect.trace.gz --at 600s --view groups --snapshot 96x30",
        &[("─ connect-sink (", "   lines-0 … A━")],
    ),
];
