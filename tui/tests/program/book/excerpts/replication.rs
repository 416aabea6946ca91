//! The outputs of the chapters on replication: retries, pulling, acknowledgements, leader epochs, and who decides.

use super::{Excerpt, excerpt, line};

pub const REPLICATION: &[Excerpt] = &[
    // Chapter 4
    excerpt("04-head.txt", "run 04-retry --long", &[("retry: ", "seed ")]),
    excerpt(
        "04-twice.txt",
        "run 04-retry --long",
        &[
            line("lose 100% of leader(orders-0) -> p1"),
            ("p1   ⇒ sends Bob", "appends orders-0 record 1"),
            line("reads orders-0 record 1"),
            ("p1   ⇒ retries 1 record from send 2", "appends orders-0 record 2"),
            line("acknowledgement of send 2"),
            line("reads orders-0 record 2"),
        ],
    ),
    excerpt("04-life.txt", "explain 04-retry --follow key=Bob", &[]),
    excerpt(
        "04-order.txt",
        "run 04-retry --long",
        &[
            line("lose 100% of p1 -> leader(orders-0)"),
            ("p1   ⇒ sends Carol", "p1   ⇒ sends Dave"),
            ("p1   ⇒ retries 1 record from send 4", "appends orders-0 record 4"),
            line("appends orders-0 record 5"),
            line("appends orders-0 record 6"),
        ],
    ),
    excerpt("04-late.txt", "run 04-retry --long", &[("sends took a second", "arrived late")]),
    excerpt(
        "04-one.txt",
        "run 04-retry --set producer.p1.max.in.flight.requests.per.connection=1 --long",
        &[
            ("p1   ⇒ sends Carol", "p1   ⇒ sends Dave"),
            ("p1   ⇒ retries 1 record from send 3", "appends orders-0 record 3"),
            line("acknowledgement of send 3"),
            line("appends orders-0 record 4"),
            line("offset-order"),
        ],
    ),
    excerpt("04-none.txt", "run 04-retry --set producer.p1.retries=0 --long", &[line("p1  1 send unknown")]),
    excerpt(
        "04-idempotent.txt",
        "run 04-retry --set producer.p1.enable.idempotence=true --long",
        &[
            ("p1   ⇒ retries 1 record from send 2", "recognises a repeated batch"),
            line("acknowledgement of send 2"),
            line("p1   ⇒ retries 1 record from send 3"),
            line("acknowledgement of send 3"),
            ("p1   ⇒ retries 1 record from send 4", "appends orders-0 record 3"),
            line("orders-0 has it as record 2"),
            line("orders-0 has it as record 3"),
            line("offset-order"),
            line("no-duplicates"),
        ],
    ),
    // Chapter 5
    excerpt("05-head.txt", "run 05-pull --long", &[("pull: ", "seed ")]),
    excerpt("05-one-record.txt", "run 05-pull --long", &[("p1   ⇒ sends … (send 1)", "b2   · learns"), line("b3   · learns")]),
    excerpt(
        "05-paused.txt",
        "run 05-pull --fault 'at = \"1.05s\", pause = \"b3\", resume-after = \"5s\"' --long",
        &[
            line("b3   ≠ is paused"),
            line("p1   ⇒ sends … (send 2)"),
            ("≠ fences b3", "acknowledgement of send 2"),
            ("b3   ↺ resumes", "b1   ⇐ learns that b3 has"),
            ("b1   ⇒ proposes ISR", "ISR of orders-0 is now"),
        ],
    ),
    excerpt("05b-head.txt", "run 05-two-seconds --long", &[("two-seconds: ", "seed ")]),
    excerpt(
        "05b-cut.txt",
        "run 05-two-seconds --long",
        &[
            ("≠ fault: 12s cut", "learns that b3 has all of orders-0 below 2"),
            ("end of fault", "shop ⇒ sends Carol"),
            ("b2   · replicates orders-0 record 1", "commits record 1"),
            line("acknowledgement of send 2"),
            line("acknowledgement of send 3"),
        ],
    ),
    excerpt("05b-clients.txt", "run 05-two-seconds --long", &[("sends took a second", "no write acknowledged")]),
    excerpt(
        "05b-held.txt",
        "explain 05-two-seconds --step 15.319s",
        &[("b2   ⇐ fetch answer orders-0: nothing new", "waits: the link is cut")],
    ),
    excerpt(
        "05b-longer.txt",
        "run 05-two-seconds --fault 'at = \"12s\", cut = [\"b1\", \"b2\"], heal-after = \"5s\"' --long",
        &[("sends took a second", "no write acknowledged")],
    ),
    excerpt(
        "05b-lag.txt",
        "run 05-two-seconds --set replica.lag.time.max.ms=1000 --long",
        &[
            line("sends Bob"),
            line("proposes ISR {1,3}"),
            line("ISR of orders-0 is now {1,3}"),
            line("acknowledgement of send 2"),
            line("ISR of orders-0 is now {1,2,3}"),
        ],
    ),
    // Chapter 6
    excerpt("06-head.txt", "run 06-lost-ack --long", &[("lost-ack: ", "seed ")]),
    excerpt(
        "06-loss.txt",
        "run 06-lost-ack --long",
        &[("≠ fault: 1.180s cut", "crashes"), ("≠ fences b3", "b2 has all"), ("b3   ↺ restarts", "⇤ truncate")],
    ),
    excerpt("06-verdict.txt", "run 06-lost-ack --long", &[("any-ack-durable is violated", "  then      ")]),
    excerpt("06-why.txt", "explain 06-lost-ack --step 1.205s", &[]),
    excerpt(
        "06-acks-all.txt",
        "run 06-lost-ack --set producer.p1.acks=all --long",
        &[
            ("p1   ⇒ sends … (send 2)", "crashes"),
            line("p1   ⇒ retries"),
            line("p1   ⇐ gets the acknowledgement of send 2"),
            line("⇤ truncate"),
            ("✓ ok            acks-all-durable", "any-ack-durable"),
        ],
    ),
    excerpt("06-one-left.txt", "run book/scenarios/one-left.toml --long", &[("acks-all-durable is violated", "  again ")]),
    // Chapter 7
    excerpt("07-head.txt", "run 07-truncate-hw --long", &[("truncate-hw: ", "seed ")]),
    excerpt(
        "07-loss.txt",
        "run 07-truncate-hw --long",
        &[
            ("p1   ⇒ sends … (send 2)", "b1   ✖ crashes"),
            ("≠ fences b1", "⇤ truncate"),
            ("b2   ✖ crashes", "b3   ★ leads"),
            line("b2   ⇤ truncate"),
            line("b1   ⇤ truncate"),
        ],
    ),
    excerpt(
        "07-frame-kept.txt",
        "watch 07-truncate-hw --at 3.358s --snapshot 80x24 --set truncation=kip-279",
        &[("─ truncation=high-watermark · orders-0", "doomed"), ("─ truncation=kip-279 · orders-0", "b3 leader")],
    ),
    excerpt("07-verdict.txt", "run 07-truncate-hw --long", &[("acks-all-durable is violated", "  then      ")]),
    excerpt(
        "07-kept.txt",
        "run 07-truncate-hw --set truncation=kip-279 --long",
        &[
            ("≠ fences b1", "b3   · follows b2 on orders-0"),
            ("b2   ✖ crashes", "b3   · advances high watermark"),
            ("✓ ok            acks-all-durable", "acks-all-durable"),
        ],
    ),
    excerpt(
        "07-lag.txt",
        "run 07-truncate-hw --set replica.lag.time.max.ms=400 --long",
        &[
            ("proposes ISR {2}", "high watermark"),
            line("no leader in e2"),
            ("elects b2 for orders-0 in e3", "elects b2"),
            line("b3   · replicate"),
        ],
    ),
    // Chapter 8
    excerpt("08-head.txt", "run 08-three-controllers --long", &[("three-controllers: ", "seed ")]),
    excerpt(
        "08-first.txt",
        "run 08-three-controllers --steps",
        &[("★ leads the metadata quorum", "★ becomes the active controller"), ("creates topic orders", "b1   ★ leads orders-0")],
    ),
    excerpt(
        "08-crash.txt",
        "run 08-three-controllers --long",
        &[
            ("fault: 3.000s", "k1   ✖"),
            line("p1   ⇒ sends … (send 2)"),
            line("acknowledgement of send 2"),
            ("k2   ★ leads", "k2   ★ becomes the active"),
            line("creates topic late"),
            line("admin ⇐ create topics"),
            line("k1   ↺ restarts"),
        ],
    ),
    excerpt(
        "08-election.txt",
        "run 08-three-controllers --all",
        &[
            line("k2   · sends pre-votes"),
            line("k3   · sends pre-votes"),
            ("k2   · becomes a candidate in quorum epoch e2", "k2   · votes for k2 in e2"),
            ("k3   · becomes a candidate in quorum epoch e2", "k3   · votes for k3 in e2"),
            line("k3   ! does not vote for k2"),
            line("k2   ! does not vote for k3"),
            ("k2   · becomes a candidate in quorum epoch e3", "k2   · votes for k2 in e3"),
            line("k3   · votes for k2 in e3"),
            line("k2   ★ leads the metadata quorum"),
        ],
    ),
    excerpt(
        "08-dump.txt",
        "dump 08-three-controllers --at 6s --log __cluster_metadata-0@k2",
        &[
            line("payload: LeaderChange { leader: 3001"),
            line("payload: RegisterBroker"),
            line("payload: LeaderChange { leader: 3002"),
            ("epoch: 1 startOffset", "epoch: 3 startOffset"),
        ],
    ),
    excerpt(
        "08-none.txt",
        "run 08-three-controllers --fault 'at = \"3.5s\", crash = \"controller\", restart-after = \"6s\"' --long",
        &[
            ("fault: 3.5s", "k2   ✖"),
            line("k1   ↺ restarts"),
            line("p1   ⇒ sends … (send 3)"),
            line("acknowledgement of send 3"),
            ("k3   ★ leads", "k3   ★ becomes the active"),
        ],
    ),
    // Chapter 8b
    excerpt(
        "08b-unclean.txt",
        "run r12a --long",
        &[
            line("k1   ≠ fences b1"),
            ("k1   ★ elects b2", "b2   ★ leads orders-0"),
            line("p1   ⇒ sends d"),
            line("appends orders-0 record 1 e1 (d)"),
            line("acknowledgement of send 4"),
            line("⇤ truncates"),
        ],
    ),
    excerpt("08b-cost-unclean.txt", "run r12a --long", &[("clients", "acknowledged records lost")]),
    excerpt(
        "08b-clean.txt",
        "run r12a --set topic.orders.unclean.leader.election.enable=false --long",
        &[
            line("k1   ≠ fences b1"),
            line("has no leader in e1"),
            line("p1   ⇒ sends d"),
            line("b1   ↺ restarts"),
            line("k1   ★ elects b1"),
            line("acknowledgement of send 4"),
        ],
    ),
    excerpt(
        "08b-cost-clean.txt",
        "run r12a --set topic.orders.unclean.leader.election.enable=false --long",
        &[("clients", "no leader for")],
    ),
    excerpt(
        "08b-cost-min-isr.txt",
        "run r12a --set topic.orders.min.insync.replicas=2 --long",
        &[("clients", "no write acknowledged")],
    ),
    excerpt(
        "08b-elr.txt",
        "run r10 --set elr=on --long",
        &[line("b3   ↺ restarts"), line("leaves every ISR"), line("unfences b1"), ("unfences b2", "★ elects b2")],
    ),
];
