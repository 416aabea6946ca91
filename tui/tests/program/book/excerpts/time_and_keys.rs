//! Defines the outputs for the chapters on time-based retention and log compaction.

use super::{Excerpt, excerpt, line};

pub const TIME_AND_KEYS: &[Excerpt] = &[
    // Chapter 11
    excerpt("11-head.txt", "run 11-clock-skew", &[line("clock-skew, seed")]),
    excerpt("11-trace.txt", "run 11-clock-skew", &[("1 send of p2", "STALL ALLOWED")]),
    excerpt(
        "11-accepted.txt",
        "run 11-clock-skew --set topic.metrics.message.timestamp.after.max.ms=9223372036854775807 \
         --long",
        &[
            ("p2   ⇒ sends", "b2   · appends"),
            ("p2   ⇐ receives the acknowledgment", "c1   ⇐ reads … metrics-0"),
        ],
    ),
    excerpt(
        "11-jump.txt",
        "run 11-clock-skew --fault 'at = \"1.2s\", clock-jump = { process = \"b1\", by = \"-4h\" \
         }' --long",
        &[
            line("c1   ⇐ reads offset 0 of events-0"),
            line("wall clock jump"),
            line("c1   ⇐ reads offset 1 of events-0"),
        ],
    ),
    excerpt(
        "11-retention-head.txt",
        "run 11-retention-skew --long",
        &[("retention-skew: ", "seed ")],
    ),
    excerpt(
        "11-retention.txt",
        "run 11-retention-skew --long",
        &[
            (
                "b2   ⇤ deletes … readings-0 (offsets 0 to 10)",
                "b2   · advances the log start offset",
            ),
            (
                "b1   ⇤ deletes … readings-0 (offsets 0 to 10)",
                "b1   · advances the log start offset",
            ),
            ("c1   · starts reading readings-0", "c1   ⇐ reads … readings-2"),
        ],
    ),
    excerpt(
        "11-failover.txt",
        "run 11-retention-skew --steps",
        &[
            line("b1   · advances the log start offset of readings-2 from 55 to 60"),
            (
                "b3   ⇤ deletes … readings-2 (offsets 11 to 21)",
                "b3   · advances the log start offset",
            ),
            ("c2   · starts reading readings-2", "c2   ⇐ reads … readings-2"),
            line("b3   ✖"),
            line("b1   ★ becomes leader of readings-2"),
            line("c3   · starts reading readings-2"),
            line("b3   · advances the log start offset of readings-2 from 22 to 60"),
        ],
    ),
    excerpt(
        "11-append-time.txt",
        "run 11-retention-skew --set topic.readings.message.timestamp.type=LogAppendTime --steps",
        &[
            (
                "b2   ⇤ deletes … readings-2 (offsets 0 to 4)",
                "b2   · advances the log start offset",
            ),
            ("c1   · starts reading readings-0", "c1   · starts reading readings-2"),
        ],
    ),
    // Chapter 12
    excerpt("12-head.txt", "run 12-late-reader --long", &[("late-reader: ", "seed ")]),
    excerpt(
        "12-bob.txt",
        "run 12-late-reader --long",
        &[
            line("desk ⇒ sends … (a tombstone)"),
            line("b1   ⇤ compacts offsets 0 to 3"),
            line("desk ⇒ sends … bed-1"),
            line("b1   ⇤ compacts offsets 0 to 7"),
        ],
    ),
    excerpt(
        "12-late.txt",
        "run 12-late-reader --long",
        &[
            ("nurse · starts reading beds-0", "nurse ⇐ reads offsets"),
            line("screen ⇐ reads offsets 4"),
        ],
    ),
    excerpt(
        "12-dump.txt",
        "dump 12-late-reader --at 15s --log beds-0@b1",
        &[
            line("| offset: 4 "),
            line("| offset: 8 "),
            line("| offset: 15 "),
            line("| offset: 16 "),
            line("| offset: 17 "),
        ],
    ),
    excerpt(
        "12-gone.txt",
        "run 12-late-reader --set topic.beds.delete.retention.ms=2000 --long",
        &[
            line("b1   ⇤ compacts offsets 0 to 7"),
            line("b1   ⇤ compacts offsets 0 to 11"),
            line("nurse ⇐ reads offsets"),
            line("screen ⇐ reads offsets"),
        ],
    ),
    excerpt(
        "12-verdict.txt",
        "run 12-late-reader --set topic.beds.delete.retention.ms=2000",
        &[line("Violation of "), line("PASSED")],
    ),
    // These two excerpts show an interrupted segment swap: the events, and the files on disk while
    // the broker is down.
    excerpt(
        "12-swap.txt",
        "run 12-late-reader --fault 'at = \"7.0045s\", disk = { of = \"b1\", fault = \
         \"write-fails\", file = \"beds-0\", times = 1 }' --fault 'at = \"9s\", restart = \"b1\"' \
         --long",
        &[
            ("b1   ⇤ compacts offsets 0 to 7", "b1   ⇤ compacts offsets 0 to 7"),
            ("b1   ≠ gets a disk error", "b1   ✖ halts"),
            ("fault: 9s restart b1", "b1   ↺ recovers beds-0"),
        ],
    ),
    excerpt(
        "12-swap-disk.txt",
        "dump 12-late-reader --fault 'at = \"7.0045s\", disk = { of = \"b1\", fault = \
         \"write-fails\", file = \"beds-0\", times = 1 }' --at 8s --log b1",
        &[("b1 at step", "b1 at step"), ("beds-0", "00000000000000000004.timeindex.deleted")],
    ),
];
