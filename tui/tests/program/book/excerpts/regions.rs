//! Defines the outputs for the pages on stretch clusters and on two clusters with MirrorMaker 2.

use super::{Excerpt, excerpt, line};

pub const REGIONS: &[Excerpt] = &[
    excerpt(
        "21-costs.txt",
        "run 21-three-regions --long",
        &[("Median latencies", "packer in east")],
    ),
    excerpt(
        "21-from-leader.txt",
        "run 21-three-regions --set replica.selector.class=LeaderSelector --long",
        &[line("packer in east")],
    ),
    excerpt(
        "21-waits.txt",
        "run 21-three-regions --long",
        &[("kiosk … sends took", "metadata quorum … no leader")],
    ),
    excerpt(
        "21-two.txt",
        "run 21-two-regions --long",
        &[("kiosk … unknown outcome", "metadata quorum … no leader")],
    ),
    excerpt(
        "mirror-copied.txt",
        "watch book/src/traces/mirror-east.trace.gz --at 162.4s --partition west.orders-0 --view \
         logs --snapshot 96x24",
        &[("─ west.orders-0", "packers idle")],
    ),
];
