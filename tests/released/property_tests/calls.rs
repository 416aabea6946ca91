//! Calls the functions of the listings with the arguments that their page describes.

use std::fs;
use std::path::Path;

use tribunal::prelude::*;

use super::{orders_outlast_an_outage, orders_stay_for_an_hour, orders_survive};

#[test]
#[ignore = "slow"]
fn safe_settings_pass() -> TestResult {
    orders_survive(Acks::All)?;
    orders_stay_for_an_hour(Duration::from_hours(3))?;
    orders_outlast_an_outage(Duration::from_hours(1))
}

#[test]
#[ignore = "slow"]
fn unsafe_settings_fail() {
    let results = [
        orders_survive(Acks::Leader),
        orders_stay_for_an_hour(Duration::from_hours(1)),
        orders_outlast_an_outage(Duration::from_secs(30)),
    ];
    // A failed search saves its case, as it does in a user's package.
    let saved = Path::new(env!("CARGO_MANIFEST_DIR")).join("proptest-regressions");
    _ = fs::remove_file(saved.join("property_tests.cases"));
    _ = fs::remove_dir(saved);

    let mut violated = Vec::new();
    for result in results {
        let error = result.expect_err("the property is false");
        let failure: &TestFailure = error.downcast_ref().expect("the scenario is valid");
        violated.push(failure.failure().check);
    }
    // The listing allows no harm, and with acks=1 a retry reorders records before any is lost.
    assert_eq!(violated, ["reordered", "retained", "all-billed"]);
}
