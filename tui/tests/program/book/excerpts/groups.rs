//! Defines the outputs for the chapters on consumer group membership and rebalancing.

use super::{Excerpt, excerpt, line};

pub const GROUPS: &[Excerpt] = &[
    // Chapter 9
    excerpt("09-head.txt", "run 09-slow-poll", &[line("slow-poll, seed")]),
    excerpt("09-report.txt", "run 09-slow-poll", &[("Group packers received", "PASSED")]),
    excerpt(
        "09-out.txt",
        "run 09-slow-poll --long",
        &[
            line("c1   ⇐ reads offsets 0 to 23"),
            line("exceeds max.poll.interval.ms"),
            line("removes c1-b1.1.1 from group packers"),
            line("assignment 3 of group packers"),
            line("c2   · starts reading orders-0 at offset 0"),
        ],
    ),
    excerpt(
        "09-twice.txt",
        "run 09-slow-poll --long",
        &[
            line("c2   · finishes processing offset 0"),
            line("c1   · finishes processing offset 12"),
            line("commits offset 24 of orders-0 for group packers"),
            ("c1   · finishes processing offset 23", "c1   ╳ loses orders-0"),
            line("assignment 4 of group packers"),
            line("c1   · starts reading orders-0 at offset 24"),
        ],
    ),
    excerpt(
        "09-handed-over.txt",
        "run 09-slow-poll --set consumer.c1.processing.hands-over=true --long",
        &[
            ("c1   ⇐ reads offsets 0 to 23", "c1   ⇒ sends a commit for offset 24"),
            line("c1   ⇐ has committed"),
            line("c1   · finishes processing offset 0"),
            line("c1   · finishes processing offset 23"),
        ],
    ),
    excerpt(
        "09-for-ever.txt",
        "run 09-slow-poll --set consumer.c2.processing.per-record=100ms --long",
        &[
            line("c1   ╳ exceeds max.poll.interval.ms"),
            line("c2   ╳ exceeds max.poll.interval.ms"),
            line("c1   ! fails to commit"),
            line("c1   · starts reading orders-0 at offset 0"),
            line("c2   ! fails to commit"),
            line("c1   ╳ exceeds max.poll.interval.ms"),
            line("c2   · starts reading orders-0 at offset 0"),
            line("c2   ╳ exceeds max.poll.interval.ms"),
            line("converges violated"),
        ],
    ),
    // Chapter 10
    excerpt("10-head.txt", "run 10-join-storm --long", &[("join-storm: ", "seed ")]),
    excerpt(
        "10-eager.txt",
        "run 10-join-storm --steps",
        &[
            line("e-late-1 ⇒ subscribes"),
            line("e-1  · revokes"),
            line("eager to CompletingRebalance (generation 2)"),
            line("e-1  · is assigned"),
        ],
    ),
    excerpt(
        "10-eager-all.txt",
        "run 10-join-storm --steps",
        &[
            line("e-1  · revokes"),
            line("e-1  · is assigned"),
            line("e-1  · revokes"),
            line("e-1  · is assigned"),
            line("e-1  · revokes"),
            line("e-1  · is assigned"),
            line("e-1  · revokes"),
            line("e-1  · is assigned"),
            line("e-1  · revokes"),
            line("e-1  · is assigned"),
            line("e-1  · revokes"),
            line("e-1  · is assigned"),
            line("e-1  · revokes"),
            line("e-1  · is assigned"),
            line("e-1  · revokes"),
            line("e-1  · is assigned"),
        ],
    ),
    excerpt(
        "10-cooperative.txt",
        "run 10-join-storm --steps",
        &[
            line("o-late-1 ⇒ subscribes"),
            line("o-3  · revokes"),
            line("o-4  · revokes"),
            line("o-late-2 · is assigned orders-11"),
            line("o-late-1 · is assigned orders-10"),
        ],
    ),
    excerpt(
        "10-reconciled.txt",
        "run 10-join-storm --steps",
        &[line("n-late-1 ⇒ subscribes"), line("n-4  · revokes"), line("n-late-1 · is assigned")],
    ),
    excerpt(
        "10-idle.txt",
        "run 10-join-storm --long",
        &[("Partitions of group cooperative", "Partitions of group reconciled")],
    ),
    excerpt(
        "10-long-polls.txt",
        "run 10-join-storm --set consumer.o.max.poll.records=20 --set \
         consumer.o-late.max.poll.records=20 --steps",
        &[
            line("o-late-1 ⇒ subscribes"),
            line("cooperative to CompletingRebalance (generation 2)"),
            line("cooperative to CompletingRebalance (generation 5)"),
            line("o-late-8 ⇒ subscribes"),
            line("cooperative to CompletingRebalance (generation 6)"),
            line("o-late-1 · is assigned no new partitions"),
            line("cooperative to CompletingRebalance (generation 7)"),
            line("o-late-1 · is assigned orders-4"),
        ],
    ),
];
