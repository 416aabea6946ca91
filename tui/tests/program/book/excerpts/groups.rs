//! The outputs of the chapters on groups: who is alive, and how a group rebalances.

use super::{Excerpt, excerpt, line};

pub const GROUPS: &[Excerpt] = &[
    // Chapter 9
    excerpt("09-head.txt", "run 09-slow-poll --long", &[("slow-poll: ", "seed ")]),
    excerpt(
        "09-out.txt",
        "run 09-slow-poll --long",
        &[
            line("c1   ⇐ reads orders-0 records 0 to 23"),
            line("has not polled"),
            line("removes c1-b1.1.1 from packers"),
            line("assignment of packers for 3"),
            line("c2   · reads orders-0 from 0"),
        ],
    ),
    excerpt(
        "09-twice.txt",
        "run 09-slow-poll --long",
        &[
            line("c2   · has processed record 0"),
            line("c1   · has processed record 12"),
            line("packers commits 24 of orders-0"),
            ("c1   · has processed record 23", "c1   ╳ loses orders-0"),
            line("assignment of packers for 4"),
            line("c1   · reads orders-0 from 24"),
        ],
    ),
    excerpt(
        "09-handed-over.txt",
        "run 09-slow-poll --set consumer.c1.processing.hands-over=true --long",
        &[
            ("c1   ⇐ reads orders-0 records 0 to 23", "c1   ⇒ commits orders-0 at 24"),
            line("c1   ⇐ committed"),
            line("c1   · has processed record 0"),
            line("c1   · has processed record 23"),
        ],
    ),
    excerpt(
        "09-for-ever.txt",
        "run 09-slow-poll --set consumer.c2.processing.per-record=100ms --long",
        &[
            line("c1   ╳ has not polled"),
            line("c2   ╳ has not polled"),
            line("c1   ! commit of orders-0"),
            line("c1   · reads orders-0 from 0"),
            line("c2   ! commit of orders-0"),
            line("c1   ╳ has not polled"),
            line("c2   · reads orders-0 from 0"),
            line("c2   ╳ has not polled"),
            line("  found     packers"),
        ],
    ),
    // Chapter 10
    excerpt("10-head.txt", "run 10-join-storm --long", &[("join-storm: ", "seed ")]),
    excerpt(
        "10-eager.txt",
        "run 10-join-storm --steps",
        &[
            line("e-late-1 ⇒ subscribes"),
            line("e-1  · gives up"),
            line("eager to CompletingRebalance (generation 2)"),
            line("e-1  · is assigned"),
        ],
    ),
    excerpt(
        "10-eager-all.txt",
        "run 10-join-storm --steps",
        &[
            line("e-1  · gives up"),
            line("e-1  · is assigned"),
            line("e-1  · gives up"),
            line("e-1  · is assigned"),
            line("e-1  · gives up"),
            line("e-1  · is assigned"),
            line("e-1  · gives up"),
            line("e-1  · is assigned"),
            line("e-1  · gives up"),
            line("e-1  · is assigned"),
            line("e-1  · gives up"),
            line("e-1  · is assigned"),
            line("e-1  · gives up"),
            line("e-1  · is assigned"),
            line("e-1  · gives up"),
            line("e-1  · is assigned"),
        ],
    ),
    excerpt(
        "10-cooperative.txt",
        "run 10-join-storm --steps",
        &[
            line("o-late-1 ⇒ subscribes"),
            line("o-3  · gives up"),
            line("o-4  · gives up"),
            line("o-late-2 · is assigned orders-11"),
            line("o-late-1 · is assigned orders-10"),
        ],
    ),
    excerpt(
        "10-reconciled.txt",
        "run 10-join-storm --steps",
        &[line("n-late-1 ⇒ subscribes"), line("n-4  · gives up"), line("n-late-1 · is assigned")],
    ),
    excerpt("10-idle.txt", "run 10-join-storm --long", &[("idle partitions of cooperative", "idle partitions of reconciled")]),
    excerpt(
        "10-long-polls.txt",
        "run 10-join-storm --set consumer.o.max.poll.records=20 --set consumer.o-late.max.poll.records=20 --steps",
        &[
            line("o-late-1 ⇒ subscribes"),
            line("cooperative to CompletingRebalance (generation 2)"),
            line("cooperative to CompletingRebalance (generation 5)"),
            line("o-late-8 ⇒ subscribes"),
            line("cooperative to CompletingRebalance (generation 6)"),
            line("o-late-1 · is assigned nothing"),
            line("cooperative to CompletingRebalance (generation 7)"),
            line("o-late-1 · is assigned orders-4"),
        ],
    ),
];
