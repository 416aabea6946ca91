//! Excerpts that show the internal topics of Kafka Streams, taken from a recorded session.

use super::{Excerpt, excerpt, line};

pub const APPLICATIONS: &[Excerpt] = &[excerpt(
    "streams-counts.txt",
    "watch book/src/traces/word-count.trace.gz --at 9.04s --partition \
     streams-wordcount-KSTREAM-AGGREGATE-STATE-STORE-0000000003-changelog-0 --view logs \
     --snapshot 96x24",
    &[("changelog-0 (", "b2 follower"), line("open transaction")],
)];
