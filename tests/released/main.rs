//! Compiles and runs the Rust listings that the README and the manual of a release showed. A
//! program that follows the manual must keep working, so the listings are never edited. If one of
//! them fails, correct the library.
//!
//! The listings of the page on Rust services need the `service` feature and the replacement for
//! `rdkafka`. They are in `examples/service`, and `.ci/new-service` builds the page's new project.

mod property_tests;
mod readme;
mod regressions;
