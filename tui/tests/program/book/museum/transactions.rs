//! Excerpts for the exhibits about transactions.

use super::{Exhibit, REPLAY, exhibit, line};

pub(super) const TRANSACTIONS: &[Exhibit] = &[
    exhibit(
        "t1",
        REPLAY,
        &[
            ("world … ≠", "sends \"Bob\""),
            line("does not know whether \"Bob\""),
            line("calls abortTransaction"),
            line("appends an abort marker"),
            line("completes abortTransaction"),
            ("appends offset 3 to orders-0", "opens a transaction"),
            line("acknowledgment for \"Carol\""),
        ],
    ),
    exhibit(
        "t2",
        REPLAY,
        &[
            line("sends \"Bob\""),
            line("calls abortTransaction"),
            line("appends an abort marker"),
            line("sends \"Carol\""),
            line("OUT_OF_ORDER_SEQUENCE_NUMBER"),
            line("appends offset 3 to orders-0"),
            line("appends offset 4 to orders-0"),
            line("appends a commit marker"),
            line("reads offsets 3 to 4 of orders-0"),
        ],
    ),
    exhibit(
        "t3",
        REPLAY,
        &[
            line("world … ≠"),
            line("calls commitTransaction"),
            line("completes commitTransaction"),
            line("sends \"Bob\""),
            line("moves transaction bank to PrepareCommit"),
            line("appends a commit marker"),
            line("reads offset 2 of accounts-0"),
            line("sends \"Carol\""),
            line("moves transaction bank to Ongoing with accounts-1"),
            line("calls abortTransaction"),
            line("appends an abort marker"),
        ],
    ),
    exhibit(
        "t6",
        REPLAY,
        &[
            line("moves transaction shop to PrepareCommit"),
            line("completes commitTransaction"),
            line("appends a commit marker"),
            line("b1   ★ becomes leader of __transaction_state-0 in epoch 1"),
            line("appends a commit marker"),
            line("sends \"Bob\""),
            line("fails to complete commitTransaction"),
        ],
    ),
    exhibit(
        "t8",
        REPLAY,
        &[
            line("c1   ⇐ reads offset 1 of orders-0"),
            line("c1   ≠ is paused"),
            line("assignment 3 of group billing"),
            line("c2   · starts reading orders-0 at offset 1"),
            line("c2   ⇐ completes commitTransaction"),
            line("c1   ↺ resumes"),
            line("c1   ⇒ calls sendOffsetsToTransaction"),
            line("c1   ⇐ completes commitTransaction"),
            line("appends a commit marker … of invoices-0"),
        ],
    ),
];
