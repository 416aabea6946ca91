//! Excerpts for "What is Kafka?" and for the pages about developing and operating Kafka
//! applications.

use super::{Excerpt, excerpt, line};

const METRICS: &str = "run 15-which-broker --metrics /dev/stdout --quiet";

pub const PRACTICE: &[Excerpt] = &[
    excerpt(
        "first-tent.txt",
        "run web-shop --long",
        &[
            line("shop ⇒ sends \"Bob\" to orders-1"),
            line("appends offset 1 to orders-1"),
            ("b2   · replicates offset 1 of orders-1", "b1   · replicates offset 1 of orders-1"),
            line("acknowledgment for \"Bob\""),
            line("warehouse ⇐ reads offset 1 of orders-1"),
        ],
    ),
    excerpt(
        "outage-history.txt",
        "check book/scenarios/lost-write.edn",
        &[("violated ", "value 2"), line("FAILED: ")],
    ),
    excerpt(
        "14-helpers.txt",
        "run 14-lag --long",
        &[line("e-1  ⇒ subscribes"), line("assignment 2 of group packers")],
    ),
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
        "run 15-which-broker --fault 'at = \"10s\", shutdown = \"b2\", restart-after = \"8s\"' \
         --metrics /dev/stdout --quiet",
        &[
            line("12600.000,\"b1\" … TotalTimeMs,request=Produce\",50th"),
            line("12600.000,\"b3\" … TotalTimeMs,request=Produce\",50th"),
        ],
    ),
    excerpt(
        "20-revoked.txt",
        "run 20-who-may-read --steps",
        &[("fault: 4s revoke", "cannot read orders-0")],
    ),
    excerpt(
        "20-no-id.txt",
        "run 20-who-may-read --steps",
        &[line("denies a request from p2"), line("p2   ! fails to send")],
    ),
    excerpt(
        "20-password.txt",
        "run 20-who-may-read --steps",
        &[line("changes the … password of shop"), line("acknowledgment for \"Dave\"")],
    ),
    excerpt(
        "20-reauth.txt",
        "run 20-who-may-read --set connections.max.reauth.ms=1000 --steps",
        &[line("sends \"Dave\""), line("fails to authenticate p1")],
    ),
    excerpt(
        "16-retry.txt",
        "run 16-one-bad-record --long",
        &[
            line("processing offset 1 of orders-0"),
            line("appends offset 0 to orders-retry-0"),
            line("processing offset 2 of orders-0"),
            line("processing offset 3 of orders-0"),
            line("processing offset 4 of orders-0"),
        ],
    ),
    excerpt(
        "16-lift.txt",
        "run 16-one-bad-record --long",
        &[
            line("lift ⇐ reads offset 0 of orders-retry-0"),
            line("lift · finishes processing offset 0"),
        ],
    ),
    excerpt(
        "16-stop.txt",
        "run 16-one-bad-record --long",
        &[
            ("c1   · revokes orders-0", "c1   ⇒ leaves group"),
            line("c2   · starts reading orders-0 at offset 5"),
        ],
    ),
    excerpt(
        "17-twice.txt",
        "run 03-commit-crash --long",
        &[
            line("warehouse · finishes processing offset 6"),
            line("warehouse ✖ crashes"),
            line("warehouse · starts reading orders-0 at offset 0"),
            line("warehouse · finishes processing offset 0"),
        ],
    ),
    excerpt(
        "18-rolling.txt",
        "run rolling-restart --long",
        &[
            line("b1   · receives SIGTERM"),
            ("starts the controlled shutdown of b1", "elects b2 as leader of orders-0"),
            line("b1   · shuts down cleanly"),
            line("b1   ↺ restarts"),
            line("b2   · receives SIGTERM"),
            line("Clients: "),
        ],
    ),
    excerpt(
        "18-add.txt",
        "run add-broker --long",
        &[
            line("starts reassigning orders-0"),
            line("completes the reassignment of orders-0"),
            line("b4   ★ becomes leader of orders-0"),
        ],
    ),
    excerpt(
        "18-rack.txt",
        "run rack-outage --long",
        &[
            ("power off rack(north)", "k1   ✖ loses power"),
            line("elects b3 as leader of orders-0"),
            line("elects b4 as leader of orders-3"),
            ("Clients", "no write acknowledged"),
        ],
    ),
    excerpt(
        "18-controller.txt",
        "run replace-controller --long",
        &[
            line("k2   · adopts the voter set k1, k2, k3, k4"),
            line("k2   · adopts the voter set k2, k3, k4"),
            line("Clients: "),
        ],
    ),
    excerpt(
        "19-none.txt",
        "run metrics --set producer.north.linger.ms=0 --set producer.south.linger.ms=0 --metrics \
         /dev/stdout --quiet",
        REQUESTS,
    ),
    excerpt(
        "19-five.txt",
        "run metrics --set producer.north.linger.ms=5 --set producer.south.linger.ms=5 --metrics \
         /dev/stdout --quiet",
        REQUESTS,
    ),
    excerpt(
        "19-hundred.txt",
        "run metrics --set producer.north.linger.ms=100 --set producer.south.linger.ms=100 \
         --metrics /dev/stdout --quiet",
        REQUESTS,
    ),
    excerpt(
        "19b-append.txt",
        "run 05-pull --all",
        &[line("appends offset 0 to orders-0"), line("acknowledgment for \"Alice\"")],
    ),
    excerpt(
        "19b-flush.txt",
        "run 05-pull --set topic.orders.flush.messages=1 --all",
        &[
            line("b1   · flushes orders-0"),
            line("b2   · flushes orders-0"),
            line("b3   · flushes orders-0"),
            line("acknowledgment for \"Alice\""),
        ],
    ),
    excerpt(
        "19b-long-poll.txt",
        "run 05-pull --set consumer.warehouse.fetch.max.wait.ms=500 --metrics /dev/stdout --quiet",
        FETCHES,
    ),
    excerpt(
        "19b-short-poll.txt",
        "run 05-pull --set consumer.warehouse.fetch.max.wait.ms=1 --metrics /dev/stdout --quiet",
        FETCHES,
    ),
];

/// Keeps the line that counts the consumer's fetch requests after 10 s.
const FETCHES: super::LineRanges =
    &[line("10000.000,\"b1\" … RequestsPerSec,request=FetchConsumer\"")];

/// Keeps the line that counts the produce requests that one broker has received after 10 s.
const REQUESTS: super::LineRanges = &[line("10000.000,\"b3\" … RequestsPerSec,request=Produce\"")];
