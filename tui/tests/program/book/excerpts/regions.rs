//! One cluster over regions, and the traces of a session with two clusters and MirrorMaker 2.

use super::{Excerpt, excerpt, line};

pub const REGIONS: &[Excerpt] = &[
    excerpt("21-costs.txt", "run 21-three-regions --long", &[("what the distance costs", "packer in east")]),
    excerpt(
        "21-from-leader.txt",
        "run 21-three-regions --set replica.selector.class=LeaderSelector --long",
        &[line("packer in east")],
    ),
    excerpt("21-waits.txt", "run 21-three-regions --long", &[("kiosk … sends took", "metadata quorum … no leader")]),
    excerpt("21-two.txt", "run 21-two-regions --long", &[("kiosk … sends unknown", "metadata quorum … no leader")]),
    excerpt(
        "mirror-copied.txt",
        "watch book/src/traces/mirror-east.trace.gz --at 162.4s --partition west.orders-0 --snapshot 96x24",
        &[("─ west.orders-0", "packers idle")],
    ),
    excerpt(
        "mirror-west.txt",
        "watch book/src/traces/mirror-west.trace.gz --at 162.542s --partition orders-0 --snapshot 96x24",
        &[("─ orders-0", "packers")],
    ),
];
