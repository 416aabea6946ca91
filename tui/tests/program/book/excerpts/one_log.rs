//! Excerpts for chapters 0 to 3: the tour, the log, keys and partitions, and offset commits.

use super::{Excerpt, excerpt, line};

pub const ONE_LOG: &[Excerpt] = &[
    // Chapter 0
    excerpt("00-head.txt", "run 00-tour --long", &[("tour: ", "seed ")]),
    excerpt(
        "00-crash.txt",
        "run 00-tour --long",
        &[
            ("crash leader(orders-0)", "acknowledgment for \"Bob\""),
            ("b1   ↺ restarts", "changes the ISR of orders-0"),
        ],
    ),
    excerpt(
        "00-refused.txt",
        "run 00-tour --fault 'at = \"2.3s\", crash = \"b3\", restart-after = \"15s\"' --long",
        &[
            ("becomes leader of orders-0 in epoch 1", "resends … after NOT_ENOUGH_REPLICAS"),
            line("changes the ISR of orders-0 to {1,2}"),
            line("acknowledgment for \"Bob\""),
        ],
    ),
    // Chapter 1
    excerpt("01-head.txt", "run 01-one-log --long", &[("one-log: ", "seed ")]),
    excerpt(
        "01-sends.txt",
        "run 01-one-log --long",
        &[
            ("shop ⇒ sends", "appends offset 0 to orders-1"),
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
        "run 01-one-log --set topic.orders.min.insync.replicas=2 --set producer.shop.acks=all \
         --long",
        &[("shop ⇒ sends", "shop ⇐ receives the acknowledgment")],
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
            line("warehouse-3 ⇐ reads"),
            line("processing offset 0 of orders-2"),
            line("processing offset 6 of orders-1"),
        ],
    ),
    excerpt(
        "02-kept.txt",
        "run 02-grow --set producer.shop.metadata.max.age.ms=30000 --long",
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
        "run 02-grow --set consumer.warehouse.auto.offset.reset=latest --set \
         consumer.warehouse.metadata.max.age.ms=2000 --long",
        &[
            line("completes a CreatePartitions"),
            line("sends \"Bob\""),
            line("acknowledgment for \"Bob\""),
            line("assignment 2 of group packers"),
            line("warehouse-3 · starts reading orders-2"),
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
            ("office ⇐ reads offsets 0 to 9", "office ⇒ sends a commit for offset 10"),
            line("warehouse ⇐ reads offsets 0 to 9"),
            line("office ⇐ has committed"),
            ("warehouse · finishes processing offset 6", "warehouse ✖ crashes"),
            ("office · finishes processing offset 6", "office ✖ crashes"),
        ],
    ),
    excerpt(
        "03-second.txt",
        "run 03-commit-crash --long",
        &[
            ("warehouse ↺ restarts", "warehouse ⇒ subscribes"),
            line("from group packers: session timeout"),
            line("warehouse · starts reading orders-0 at offset 0"),
            line("office · starts reading orders-0 at offset 10"),
        ],
    ),
    excerpt(
        "03-lost.txt",
        "run 03-commit-crash --set consumer.warehouse.processing.commit=before",
        &[("Group packers committed", "  Check ")],
    ),
    excerpt(
        "03-twice.txt",
        "run 03-commit-crash --set consumer.office.processing.commit=after",
        &[("Group billers received", "  Check ")],
    ),
    excerpt(
        "03-each.txt",
        "run 03-commit-crash --set consumer.warehouse.processing.commit=each --long",
        &[
            ("warehouse · finishes processing offset 6", "warehouse ⇒ sends a commit for offset 7"),
            line("warehouse ✖ crashes"),
            line("warehouse · starts reading orders-0 at offset 6"),
            line("warehouse · finishes processing offset 6"),
        ],
    ),
    excerpt(
        "03-handed-over.txt",
        "run 03-commit-crash --set consumer.warehouse.processing.commit=auto --set \
         consumer.warehouse.processing.hands-over=true --set \
         consumer.warehouse.auto.commit.interval.ms=50 --long",
        &[
            line("warehouse ⇐ reads offsets 0 to 9"),
            line("warehouse ⇒ sends a commit for offset 10"),
            line("warehouse · finishes processing offset 6"),
            line("warehouse ✖ crashes"),
            line("warehouse · starts reading orders-0 at offset 10"),
            ("processed-at-least-once violated", "  Expected"),
        ],
    ),
    excerpt(
        "03-static.txt",
        "run 03-commit-crash --set consumer.warehouse.group.instance.id=packer --long",
        &[
            line("warehouse ✖ crashes"),
            line("warehouse ↺ restarts"),
            ("FENCED_INSTANCE_ID", "as static member packer"),
            line("warehouse · is assigned orders-0"),
        ],
    ),
];
