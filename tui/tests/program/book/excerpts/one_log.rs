//! Excerpts for chapters 0 to 3: the tour, the log, keys and partitions, and offset commits.

use super::{Excerpt, excerpt, line};

pub const ONE_LOG: &[Excerpt] = &[
    // Chapter 0
    excerpt("00-head.txt", "run 00-tour --long", &[("tour: ", "seed ")]),
    excerpt(
        "00-crash.txt",
        "run 00-tour --long",
        &[
            ("crash leader(orders-0)", "receives a fetch from b3 at offset 3"),
            ("sends \"d\"", "acknowledgment for \"d\""),
            ("b1   ↺ restarts", "changes the ISR of orders-0"),
        ],
    ),
    excerpt(
        "00-refused.txt",
        "run 00-tour --fault 'at = \"1.6s\", crash = \"b3\", restart-after = \"3s\"' --long",
        &[
            ("changes the ISR of orders-0 to {2}", "resends … after NOT_ENOUGH_REPLICAS"),
            line("changes the ISR of orders-0 to {1,2}"),
            line("acknowledgment for \"d\""),
        ],
    ),
    // Chapter 1
    excerpt("01-head.txt", "run 01-one-log --long", &[("one-log: ", "seed ")]),
    excerpt(
        "01-sends.txt",
        "run 01-one-log --long",
        &[
            ("p1   ⇒ sends", "appends offset 0 to orders-1"),
            line("appends offset 0 to payments-1"),
            line("appends offset 1 to orders-1"),
            line("appends offset 0 to payments-7"),
            line("appends offset 2 to orders-1"),
        ],
    ),
    excerpt(
        "01-keyless.txt",
        "run book/scenarios/keyless.toml --long",
        &[
            line("p1   ⇒ sends"),
            line("p1   ⇒ sends"),
            line("p1   ⇒ sends"),
            line("p2   ⇒ sends"),
            line("p2   ⇒ sends"),
            line("p2   ⇒ sends"),
            line("p2   ⇒ sends"),
        ],
    ),
    excerpt(
        "01-min-isr.txt",
        "run 01-one-log --set topic.orders.min.insync.replicas=2 --set producer.p1.acks=all --long",
        &[("p1   ⇒ sends", "p1   ⇐ receives the acknowledgment")],
    ),
    // Chapter 2
    excerpt("02-head.txt", "run 02-grow --long", &[("grow: ", "seed ")]),
    excerpt(
        "02-order.txt",
        "run 02-grow --long",
        &[
            line("sends \"Bob\""),
            line("completes a CreatePartitions"),
            line("sends \"Bob\""),
            line("assignment 2 of group packers"),
            line("c-3  ⇐ reads"),
            line("processing offset 0 of orders-2"),
            line("processing offset 6 of orders-1"),
        ],
    ),
    excerpt(
        "02-kept.txt",
        "run 02-grow --set producer.p1.metadata.max.age.ms=30000 --long",
        &[
            line("sends \"Bob\""),
            line("completes a CreatePartitions"),
            line("sends \"Bob\""),
            line("assignment 2 of group packers"),
            line("processing offset 6 of orders-1"),
            line("processing offset 7 of orders-1"),
        ],
    ),
    excerpt(
        "02-skipped.txt",
        "run 02-grow --set consumer.c.auto.offset.reset=latest --set consumer.c.metadata.max.age.ms=2000 --long",
        &[
            line("completes a CreatePartitions"),
            line("sends \"Bob\""),
            line("acknowledgment for \"Bob\""),
            line("assignment 2 of group packers"),
            line("c-3  · starts reading orders-2"),
            line("✓ passed … no-poll-skip"),
            line("processed-at-least-once"),
            ("Clients", "1 acknowledged record skipped"),
        ],
    ),
    // Chapter 3
    excerpt("03-head.txt", "run 03-commit-crash --long", &[("commit-crash: ", "seed ")]),
    excerpt(
        "03-first.txt",
        "run 03-commit-crash --long",
        &[
            ("c2   ⇐ reads offsets 0 to 9", "c2   ⇒ sends a commit for offset 10"),
            line("c1   ⇐ reads offsets 0 to 9"),
            line("c2   ⇐ has committed"),
            ("c1   · finishes processing offset 6", "c1   ✖ crashes"),
            ("c2   · finishes processing offset 6", "c2   ✖ crashes"),
        ],
    ),
    excerpt(
        "03-second.txt",
        "run 03-commit-crash --long",
        &[
            ("c1   ↺ restarts", "c1   ⇒ subscribes"),
            line("from group packers: session timeout"),
            line("c1   · starts reading orders-0 at offset 0"),
            line("c2   · starts reading orders-0 at offset 10"),
        ],
    ),
    excerpt("03-lost.txt", "run 03-commit-crash --set consumer.c1.processing.commit=before", &[("Violation: ", "group packers")]),
    excerpt(
        "03-twice.txt",
        "run 03-commit-crash --set consumer.c2.processing.commit=after",
        &[("Violation: ", "processed-at-most-once")],
    ),
    excerpt(
        "03-each.txt",
        "run 03-commit-crash --set consumer.c1.processing.commit=each --long",
        &[
            ("c1   · finishes processing offset 6", "c1   ⇒ sends a commit for offset 7"),
            line("c1   ✖ crashes"),
            line("c1   · starts reading orders-0 at offset 6"),
            line("c1   · finishes processing offset 6"),
        ],
    ),
    excerpt(
        "03-handed-over.txt",
        "run 03-commit-crash --set consumer.c1.processing.commit=auto --set consumer.c1.processing.hands-over=true --set consumer.c1.auto.commit.interval.ms=50 --long",
        &[
            line("c1   ⇐ reads offsets 0 to 9"),
            line("c1   ⇒ sends a commit for offset 10"),
            line("c1   · finishes processing offset 6"),
            line("c1   ✖ crashes"),
            line("c1   · starts reading orders-0 at offset 10"),
            ("processed-at-least-once violated", "  Expected"),
        ],
    ),
    excerpt(
        "03-static.txt",
        "run 03-commit-crash --set consumer.c1.group.instance.id=packer --long",
        &[
            line("c1   ✖ crashes"),
            line("c1   ↺ restarts"),
            ("FENCED_INSTANCE_ID", "as static member packer"),
            line("c1   · is assigned orders-0"),
        ],
    ),
];
