//! The outputs of the chapters on one log: the tour, a log, its partitions, and a reader that works and commits.

use super::{Excerpt, excerpt, line};

pub const ONE_LOG: &[Excerpt] = &[
    // Chapter 0
    excerpt("00-head.txt", "run 00-tour --long", &[("tour: ", "seed ")]),
    excerpt(
        "00-crash.txt",
        "run 00-tour --long",
        &[
            ("crash leader(orders-0)", "b3 has all of orders-0 below 3"),
            ("p1   ⇒ sends … (send 4)", "acknowledgement of send 4"),
            ("b1   ↺ restarts", "proposes ISR"),
            line("ISR of orders-0 is now"),
        ],
    ),
    excerpt(
        "00-refused.txt",
        "run 00-tour --fault 'at = \"1.6s\", crash = \"b3\", restart-after = \"3s\"' --long",
        &[("ISR of orders-0 is now {2}", "from send 4 to orders-0 after NOT_ENOUGH_REPLICAS"), line("acknowledgement of send 4")],
    ),
    // Chapter 1
    excerpt("01-head.txt", "run 01-one-log --long", &[("one-log: ", "seed ")]),
    excerpt(
        "01-sends.txt",
        "run 01-one-log --long",
        &[
            ("p1   ⇒ sends … (send 1)", "appends orders-1 record 0"),
            line("appends payments-1 record 0"),
            line("appends orders-1 record 1"),
            line("appends payments-7 record 0"),
            line("appends orders-1 record 2"),
        ],
    ),
    excerpt(
        "01-keyless.txt",
        "run book/scenarios/keyless.toml --long",
        &[
            line("p1   ⇒ sends … (send 1)"),
            line("p1   ⇒ sends … (send 2)"),
            line("p1   ⇒ sends … (send 3)"),
            line("p2   ⇒ sends … (send 1)"),
            line("p2   ⇒ sends … (send 2)"),
            line("p2   ⇒ sends … (send 3)"),
            line("p2   ⇒ sends … (send 4)"),
        ],
    ),
    excerpt(
        "01-min-isr.txt",
        "run 01-one-log --set topic.orders.min.insync.replicas=2 --set producer.p1.acks=all --long",
        &[("p1   ⇒ sends … (send 1)", "p1   ⇐ gets the acknowledgement of send 1")],
    ),
    // Chapter 2
    excerpt("02-head.txt", "run 02-grow --long", &[("grow: ", "seed ")]),
    excerpt(
        "02-order.txt",
        "run 02-grow --long",
        &[
            line("p1   ⇒ sends … (send 7)"),
            line("create partitions: done"),
            line("p1   ⇒ sends … (send 8)"),
            line("assignment of packers for 2"),
            line("c-3  ⇐ reads"),
            line("processed record 0 of orders-2"),
            line("processed record 6 of orders-1"),
        ],
    ),
    excerpt(
        "02-kept.txt",
        "run 02-grow --set producer.p1.metadata.max.age.ms=30000 --long",
        &[
            line("p1   ⇒ sends … (send 7)"),
            line("create partitions: done"),
            line("p1   ⇒ sends … (send 8)"),
            line("assignment of packers for 2"),
            line("processed record 6 of orders-1"),
            line("processed record 7 of orders-1"),
        ],
    ),
    excerpt(
        "02-skipped.txt",
        "run 02-grow --set consumer.c.auto.offset.reset=latest --set consumer.c.metadata.max.age.ms=2000 --long",
        &[
            line("create partitions: done"),
            line("p1   ⇒ sends … (send 8)"),
            line("send 8 (Bob): stored"),
            line("assignment of packers for 2"),
            line("c-3  · reads orders-2"),
            ("✓ ok            no-poll-skip", "no-poll-skip"),
            line("processed-at-least-once"),
        ],
    ),
    // Chapter 3
    excerpt("03-head.txt", "run 03-commit-crash --long", &[("commit-crash: ", "seed ")]),
    excerpt(
        "03-first.txt",
        "run 03-commit-crash --long",
        &[
            ("c2   ⇐ reads orders-0 records 0 to 9", "c2   ⇒ commits orders-0 at 10"),
            line("c1   ⇐ reads orders-0 records 0 to 9"),
            line("c2   ⇐ committed"),
            ("c1   · has processed record 6", "c1   ✖ crashes"),
            ("c2   · has processed record 6", "c2   ✖ crashes"),
        ],
    ),
    excerpt(
        "03-second.txt",
        "run 03-commit-crash --long",
        &[
            ("c1   ↺ restarts", "c1   ⇒ subscribes"),
            line("from packers: no heartbeat"),
            line("c1   · reads orders-0 from 0: no committed offset, so"),
            line("c2   · reads orders-0 from 10"),
        ],
    ),
    excerpt(
        "03-lost.txt",
        "run 03-commit-crash --set consumer.c1.processing.commit=before --long",
        &[("processed-at-least-once is violated", "  by        ")],
    ),
    excerpt(
        "03-twice.txt",
        "run 03-commit-crash --set consumer.c2.processing.commit=after --long",
        &[("processed-at-most-once is violated", "  by        ")],
    ),
    excerpt(
        "03-each.txt",
        "run 03-commit-crash --set consumer.c1.processing.commit=each --long",
        &[
            ("c1   · has processed record 6", "c1   ⇒ commits orders-0 at 7"),
            line("c1   ✖ crashes"),
            line("c1   · reads orders-0 from 6"),
            line("c1   · has processed record 6"),
        ],
    ),
    excerpt(
        "03-handed-over.txt",
        "run 03-commit-crash --set consumer.c1.processing.commit=auto --set consumer.c1.processing.hands-over=true --set consumer.c1.auto.commit.interval.ms=50 --long",
        &[
            line("c1   ⇐ reads orders-0 records 0 to 9"),
            line("c1   ⇒ commits orders-0 at 10"),
            line("c1   · has processed record 6"),
            line("c1   ✖ crashes"),
            line("c1   · reads orders-0 from 10"),
            ("processed-at-least-once is violated", "  by        "),
        ],
    ),
    excerpt(
        "03-static.txt",
        "run 03-commit-crash --set consumer.c1.group.instance.id=packer --long",
        &[
            line("c1   ✖ crashes"),
            line("c1   ↺ restarts"),
            ("FENCED_INSTANCE_ID", "joins packers as packer"),
            line("c1   · is assigned orders-0"),
        ],
    ),
];
