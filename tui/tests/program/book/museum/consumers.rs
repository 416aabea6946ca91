//! Excerpts for the exhibits about consumers, groups, retention, compaction and security.

use super::{Exhibit, REPLAY, exhibit, line};

pub(super) const CONSUMERS: &[Exhibit] = &[
    exhibit(
        "r5",
        REPLAY,
        &[
            line("c1   ⇐ reads offset 2 of orders-0"),
            line("★ elects b2"),
            line("appends offset 1 to orders-0 in epoch 1"),
            line("appends offset 3 to orders-0 in epoch 1"),
            line("c1   ↺ resumes"),
            line("c1   ⇐ reads … of orders-0"),
        ],
    ),
    exhibit(
        "r19",
        REPLAY,
        &[
            line("c1   ⇐ reads offset 0 of orders-0"),
            line("b2   ✖"),
            line("b2   ↺ restarts"),
            line("c1   · finishes processing offset 0"),
            line("position out of range"),
        ],
    ),
    exhibit(
        "k12",
        "reads",
        &[
            line("c1   ⇐ reads offset 4 of orders-0"),
            line("admin ⇐ completes an ElectLeaders"),
            line("admin ⇐ completes a DeleteTopics"),
            line("admin ⇐ … CreateTopics"),
            line("appends offset 9 to orders-0"),
        ],
    ),
    exhibit(
        "c1",
        REPLAY,
        &[
            line("c1   ⇐ reads offsets 0 to 9 of orders-0"),
            line("c1   ⇒ sends a commit for offset 10 of orders-0"),
            line("c1   · finishes processing offset 0"),
            ("c1   · finishes processing offset 2", "c1   ✖"),
            line("c1   · starts reading orders-0 at offset 10"),
        ],
    ),
    exhibit(
        "c2",
        REPLAY,
        &[
            line("c1   ⇒ sends a commit for offset 10 of orders-0"),
            ("c2   · finishes processing offset 2", "c2   ✖"),
            line("c1   · finishes processing offset 2"),
            line("c1   ✖"),
            ("c2   · starts reading orders-0 at offset 0", "c2   · finishes processing offset 0"),
            line("c1   · starts reading orders-0 at offset 10"),
        ],
    ),
    exhibit(
        "c3",
        REPLAY,
        &[
            line("c1   · finishes processing offset 4 of orders-0"),
            line("c1   · revokes"),
            line("assignment 2 of group packers"),
            (
                "c1   · starts reading orders-0 at offset 0",
                "c2   · starts reading orders-1 at offset 0",
            ),
            ("c1   · finishes processing offset 0", "c2   · finishes processing offset 0"),
        ],
    ),
    exhibit(
        "c4",
        REPLAY,
        &[
            line("c1   ≠ is paused"),
            line("from group packers: "),
            line("assignment 3 of group packers"),
            ("c1   ↺ resumes", "c1   ⇒ sends a commit for offset 11 of orders-0"),
            line("commits offset 11 of orders-0 for group packers"),
        ],
    ),
    exhibit(
        "c7",
        REPLAY,
        &[line("c1   ✖"), ("to group packers as static member till", "PreparingRebalance")],
    ),
    exhibit(
        "c8",
        REPLAY,
        &[
            line("assignment 1 of group packers"),
            ("c2   · receives SIGTERM", "c2   · shuts down cleanly"),
        ],
    ),
    exhibit(
        "c9",
        REPLAY,
        &[line("adds c2-2-b1.1.3 to group packers"), line("packers to CompletingRebalance")],
    ),
    exhibit(
        "c10",
        REPLAY,
        &[
            line("c1   ⇐ has committed offset 2 of orders-0"),
            line("expires committed offset"),
            line("c1   · receives SIGTERM"),
            line("acknowledgment for \"g\""),
            line("c1   · starts reading orders-0 at offset 7"),
        ],
    ),
    exhibit(
        "c11",
        REPLAY,
        &[
            line("commits offset 5 of orders-0 for group billers"),
            line("b2   ✖"),
            line("__consumer_offsets-1/00000000000000000000.log"),
            line("becomes leader of __consumer_offsets-1 in epoch 2"),
            line("c1   · starts reading orders-0 at offset 0"),
        ],
    ),
    exhibit(
        "c12",
        REPLAY,
        &[
            line("c1   · finishes processing offset 4"),
            line("★ elects b2 as leader of orders-0"),
            line("appends offset 3 to orders-0 in epoch 1"),
            line("c1   ↺ resumes"),
            line("position out of range"),
        ],
    ),
    exhibit(
        "c13",
        "processed",
        &[
            line("admin ⇐ completes a CreatePartitions"),
            line("p2   ⇐ receives the acknowledgment"),
            line("assignment 2 of group packers"),
            line("c1   · starts reading orders-1"),
        ],
    ),
    exhibit(
        "c14",
        "processed",
        &[line("wall clock jump by"), line("session"), line("c2   · starts reading orders-0")],
    ),
    exhibit("s6", "segments-deleted", &[("p1   ⇒ sends \"a\"", "acknowledgment for \"a\"")]),
    exhibit(
        "s7",
        "segments-deleted",
        &[
            line("receives the acknowledgment"),
            line("b1   ⇤ deletes … (offsets 0 to"),
            line("b1   ⇤ deletes … (offsets 10 to"),
        ],
    ),
    exhibit(
        "s8",
        "segments-deleted",
        &[
            ("wall clock jump by", "b1   ⇤ deletes … (offsets 0 to"),
            line("b1   ⇤ deletes … (offsets 98 to 99)"),
            line("b2   ⇤ deletes … (offsets 0 to"),
        ],
    ),
    exhibit(
        "s10",
        REPLAY,
        &[
            line("b3   · replicates offset 0 of customers-0"),
            line("appends offset 1 to customers-0 in epoch 0"),
            line("b1   ⇤ compacts offsets 0 to 5 of customers-0"),
            line("b1   ⇤ compacts offsets 0 to 30 of customers-0"),
            line("b3   ↺ recovers customers-0"),
            line("b3   ★ becomes leader of customers-0"),
            line("c1   ⇐ reads … of customers-0"),
        ],
    ),
    exhibit("s12", "failed-cleanings", &[line("b1   ! cannot compact")]),
    exhibit(
        "s15",
        "processed",
        &[
            line("position out of range"),
            line("position out of range"),
            line("position out of range"),
        ],
    ),
    exhibit(
        "s16",
        REPLAY,
        &[
            line("appends offset 0 to status-0 in epoch 0"),
            line("world ≠ fault: 1.500s"),
            line("world ≠ fault: 4.000s"),
            line("appends offset 1 to status-0 in epoch 0 (bert)"),
            line("b2   ★ becomes leader of status-0"),
            line("b2   ⇤ compacts offsets 0 to 5 of status-0"),
            line("b3   · replicates offset 5 of status-0 … in epoch 1"),
            line("b3   ★ becomes leader of status-0"),
            ("b1   · follows b3 for status-0", "b1   ⇤ truncate"),
            line("b1   · replicates offset 5 of status-0 … in epoch 1"),
            line("b1   ★ becomes leader of status-0 in epoch 3"),
            line("c1   ⇐ reads … of status-0"),
        ],
    ),
    exhibit(
        "a1",
        "acked",
        &[
            line("b2   ◷ now has an expired certificate"),
            line("acknowledgment … at offset 11 "),
            line("fault: 8s"),
            line("elects b2"),
            line("b3   ! rejects the certificate"),
            line("p1   ! rejects the certificate"),
            line("k1   ! rejects the certificate"),
        ],
    ),
    exhibit(
        "a2",
        "acked",
        &[
            line("changes the SCRAM-SHA-256 password"),
            line("acknowledgment … at offset 11 "),
            line("fault: 8s"),
            line("elects b2"),
            ("fails to authenticate", "resends"),
        ],
    ),
    exhibit(
        "q1",
        "share-exhausted",
        &[
            line("locks offsets 0 to 7 (delivery 1)"),
            line("fails to process"),
            line("(delivery 5) of jobs-0"),
            line("starts archiving"),
        ],
    ),
    exhibit(
        "q2",
        "share-deliveries",
        &[
            line("locks offsets 0 to 7"),
            line("fault: 4s"),
            line("processes offset 7"),
            line("fails to acknowledge"),
            line("locks offsets 0 to 7"),
        ],
    ),
];
