//! Defines the outputs for the chapter on transactions.

use super::{Excerpt, excerpt, line};

pub const TRANSACTIONS: &[Excerpt] = &[
    excerpt("13-head.txt", "run 13-transfers --long", &[("transfers: ", "seed ")]),
    excerpt(
        "13-commit.txt",
        "run 13-transfers --long",
        &[
            line("bank ⇒ sends … Alice"),
            line("live ⇐ reads offset 0 of accounts-0"),
            line("bank ⇒ sends … Bob"),
            line("live ⇐ reads offset 0 of accounts-1"),
            line("bank ⇒ calls commitTransaction"),
            line("to PrepareCommit"),
            line("b1   · appends a commit marker"),
            line("b2   · appends a commit marker"),
            line("bank ⇐ completes commitTransaction"),
            line("books ⇐ reads offset 0 of accounts-1"),
            line("books ⇐ reads offset 0 of accounts-0"),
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
            line("appends an abort marker"),
            line("spare ⇐ completes initTransactions"),
            line("spare ⇐ completes commitTransaction"),
            line("bank ↺ resumes"),
            line("bank ⇒ sends … Frank"),
            line("rejects a Produce request for accounts-1"),
            line("bank ! fails to complete commitTransaction"),
        ],
    ),
    excerpt(
        "13-twice.txt",
        "run 13-transfers --set producer.spare.transactional.id=spare --long",
        &[
            line("spare ⇐ completes commitTransaction"),
            line("bank ↺ resumes"),
            line("bank ⇐ completes commitTransaction"),
            line("books ⇐ reads … accounts-0"),
        ],
    ),
    excerpt(
        "13-timeout.txt",
        "run 13-transfers --fault 'at = \"7.5s\", crash = \"spare\"' --set \
         producer.bank.transaction.timeout.ms=1000 --long",
        &[
            line("bank ≠ is paused"),
            line("spare ✖"),
            line("exceeded transaction.timeout.ms"),
            line("appends an abort marker"),
            line("bank ↺ resumes"),
            line("bank ! fails to complete commitTransaction"),
        ],
    ),
];
