//! The configuration for property tests, which always use the same random inputs so that a passing
//! suite keeps passing.

use proptest::test_runner::{Config, RngSeed};

/// Returns a proptest configuration that generates `cases` inputs from a fixed seed. To keep a
/// failing input, write a separate test for it instead of using a proptest regression file.
pub fn cases(cases: u32) -> Config {
    Config {
        cases,
        rng_seed: RngSeed::Fixed(0x07b1_b07a),
        failure_persistence: None,
        ..Config::default()
    }
}
