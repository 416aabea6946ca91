//! The outputs of the first page, and of the chapters about work with Kafka from day to day.

use super::{Excerpt, excerpt, line};

const METRICS: &str = "run 15-which-broker --metrics /dev/stdout --quiet";

pub const PRACTICE: &[Excerpt] = &[
    excerpt(
        "first-tent.txt",
        "run web-shop --long",
        &[
            line("shop ⇒ sends Bob to orders-1"),
            line("appends orders-1 record 1 "),
            ("b2   · replicates orders-1 record 1 ", "b1   · replicates orders-1 record 1 "),
            line("acknowledgement of send 2 "),
            line("warehouse ⇐ reads orders-1 record 1 "),
        ],
    ),
    excerpt(
        "outage-history.txt",
        "check book/scenarios/lost-write.edn",
        &[("violated ", "violated "), ("value 2", "value 2"), line("NOT VALID")],
    ),
    excerpt("14-helpers.txt", "run 14-lag --long", &[line("e-1  ⇒ subscribes"), line("assignment of packers for 2")]),
    excerpt(
        "15-produce.txt",
        METRICS,
        &[
            line("15100.000,\"b1\" … TotalTimeMs,request=Produce\",50th"),
            line("15100.000,\"b2\" … TotalTimeMs,request=Produce\",50th"),
            line("15100.000,\"b3\" … TotalTimeMs,request=Produce\",50th"),
        ],
    ),
    excerpt(
        "15-fetch.txt",
        METRICS,
        &[
            line("15100.000,\"b1\" … TotalTimeMs,request=FetchFollower\",50th"),
            line("15100.000,\"b2\" … TotalTimeMs,request=FetchFollower\",50th"),
            line("15100.000,\"b3\" … TotalTimeMs,request=FetchFollower\",50th"),
        ],
    ),
    excerpt(
        "15-cure.txt",
        "run 15-which-broker --fault 'at = \"10s\", shutdown = \"b2\", restart-after = \"8s\"' --metrics /dev/stdout --quiet",
        &[
            line("12600.000,\"b1\" … TotalTimeMs,request=Produce\",50th"),
            line("12600.000,\"b3\" … TotalTimeMs,request=Produce\",50th"),
        ],
    ),
    excerpt("20-revoked.txt", "run 20-who-may-read --steps", &[("fault: 4s revoke", "cannot read orders-0")]),
    excerpt("20-no-id.txt", "run 20-who-may-read --steps", &[line("refuses p2"), line("send 1 to orders-0 failed")]),
    excerpt(
        "20-password.txt",
        "run 20-who-may-read --steps",
        &[line("changes the password of shop"), line("acknowledgement of send 4")],
    ),
    excerpt(
        "20-reauth.txt",
        "run 20-who-may-read --set connections.max.reauth.ms=1000 --steps",
        &[line("sends Dave"), line("refuses the login")],
    ),
    excerpt(
        "16-retry.txt",
        "run 16-one-bad-record --long",
        &[
            line("has processed record 1 of orders-0"),
            line("appends orders-retry-0 record 0"),
            ("has processed record 2 of orders-0", "has processed record 2 of orders-0"),
            line("has processed record 3 of orders-0"),
            line("has processed record 4 of orders-0"),
        ],
    ),
    excerpt(
        "16-lift.txt",
        "run 16-one-bad-record --long",
        &[line("lift ⇐ reads orders-retry-0 record 0"), line("lift · has processed record 0")],
    ),
    excerpt(
        "16-stop.txt",
        "run 16-one-bad-record --long",
        &[line("c1   · gives up orders-0"), line("c2   · reads orders-0 from 5")],
    ),
    excerpt(
        "17-twice.txt",
        "run 03-commit-crash --long",
        &[
            line("c1   · has processed record 6 of orders-0"),
            line("c1   ✖ crashes"),
            line("c1   · reads orders-0 from 0"),
            line("c1   · has processed record 0 of orders-0"),
        ],
    ),
    excerpt(
        "18-rolling.txt",
        "run rolling-restart --long",
        &[
            line("b1   · receives SIGTERM"),
            ("starts the controlled shutdown of b1", "elects b2 for orders-0 in e1 after b1"),
            line("b1   · has shut down cleanly"),
            line("b1   ↺ restarts"),
            line("b2   · receives SIGTERM"),
            line("clients: "),
        ],
    ),
    excerpt(
        "18-add.txt",
        "run add-broker --long",
        &[
            line("reassigns orders-0: adds b4, removes b1"),
            line("completes the reassignment of orders-0"),
            line("b4   ★ leads orders-0"),
        ],
    ),
    excerpt(
        "18-rack.txt",
        "run rack-outage --long",
        &[
            ("power off rack(north)", "b2   ✖ loses power"),
            line("elects b3 for orders-0"),
            line("elects b4 for orders-3"),
            ("clients", "no write acknowledged"),
        ],
    ),
    excerpt(
        "18-controller.txt",
        "run replace-controller --long",
        &[line("k2   · uses the voter set k1, k2, k3, k4"), line("k2   · uses the voter set k2, k3, k4"), line("clients: ")],
    ),
    excerpt(
        "19-none.txt",
        "run metrics --set producer.north.linger.ms=0 --set producer.south.linger.ms=0 --metrics /dev/stdout --quiet",
        REQUESTS,
    ),
    excerpt(
        "19-five.txt",
        "run metrics --set producer.north.linger.ms=5 --set producer.south.linger.ms=5 --metrics /dev/stdout --quiet",
        REQUESTS,
    ),
    excerpt(
        "19-hundred.txt",
        "run metrics --set producer.north.linger.ms=100 --set producer.south.linger.ms=100 --metrics /dev/stdout --quiet",
        REQUESTS,
    ),
];

/// The requests to produce that one broker has had after 10 s.
const REQUESTS: super::Keep = &[line("10000.000,\"b3\" … RequestsPerSec,request=Produce\"")];
