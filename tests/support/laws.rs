//! The configuration for property tests, which always use the same random inputs so that a passing suite keeps passing.

use proptest::test_runner::{Config, RngSeed};

/// Returns a configuration that generates `cases` inputs from a fixed seed. Save a failing input as a separate test, not in a seed
/// file.
pub fn cases(cases: u32) -> Config {
    Config { cases, rng_seed: RngSeed::Fixed(0x07b1_b07a), failure_persistence: None, ..Config::default() }
}
