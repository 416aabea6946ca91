//! The outputs of the chapter on transactions.

use super::{Excerpt, excerpt, line};

pub const TRANSACTIONS: &[Excerpt] = &[
    excerpt("13-head.txt", "run 13-transfers --long", &[("transfers: ", "seed ")]),
    excerpt(
        "13-commit.txt",
        "run 13-transfers --long",
        &[
            line("bank ⇒ sends Alice"),
            line("live ⇐ reads accounts-0 record 0"),
            line("bank ⇒ sends Bob"),
            line("live ⇐ reads accounts-1 record 0"),
            line("bank ⇒ calls commitTransaction"),
            line("to PrepareCommit"),
            line("b1   · commits the transaction"),
            line("b2   · commits the transaction"),
            line("bank ⇐ commitTransaction is done"),
            line("books ⇐ reads accounts-0"),
            line("books ⇐ reads accounts-1"),
            line("to CompleteCommit"),
        ],
    ),
    excerpt(
        "13-dump.txt",
        "dump 13-transfers --at 13s --log accounts-0@b1",
        &[
            line("| offset: 0 "),
            line("| offset: 1 "),
            line("| offset: 2 "),
            line("| offset: 3 "),
            line("| offset: 4 "),
            line("| offset: 5 "),
            line("| offset: 6 "),
            line("| offset: 7 "),
        ],
    ),
    excerpt(
        "13-zombie.txt",
        "run 13-transfers --long",
        &[
            line("bank ≠ is paused"),
            line("spare ⇒ calls initTransactions"),
            line("to PrepareAbort"),
            line("aborts the transaction"),
            line("spare ⇐ initTransactions is done"),
            line("spare ⇐ commitTransaction is done"),
            line("bank ↺ resumes"),
            line("bank ⇒ sends Frank"),
            line("refuses produce accounts-1"),
            line("bank ! commitTransaction fails"),
        ],
    ),
    excerpt(
        "13-twice.txt",
        "run 13-transfers --set producer.spare.transactional.id=spare --long",
        &[
            line("spare ⇐ commitTransaction is done"),
            line("bank ↺ resumes"),
            line("bank ⇐ commitTransaction is done"),
            line("books ⇐ reads accounts-0"),
        ],
    ),
    excerpt(
        "13-timeout.txt",
        "run 13-transfers --fault 'at = \"7.5s\", crash = \"spare\"' --set producer.bank.transaction.timeout.ms=1000 --long",
        &[
            line("bank ≠ is paused"),
            line("spare ✖"),
            line("transaction.timeout.ms is over"),
            line("aborts the transaction"),
            line("bank ↺ resumes"),
            line("bank ! commitTransaction fails"),
        ],
    ),
];
