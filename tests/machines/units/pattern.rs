//! Tests `pattern`.

use tribunal::error::ErrorCode;
use tribunal::pattern::*;

#[test]
fn pattern_matches_whole_names_only() {
    let pattern = Pattern::compile("orders.*|payments").expect("the pattern is valid");
    assert!(pattern.matches("orders"));
    assert!(pattern.matches("orders-eu"));
    assert!(pattern.matches("payments"));
    assert!(!pattern.matches("old-orders"));
    assert!(!pattern.matches("payments-eu"));
}

#[test]
fn invalid_pattern_returns_error() {
    assert_eq!(Pattern::compile("orders(").err(), Some(ErrorCode::InvalidRegularExpression));
    assert_eq!(Pattern::compile("a)(b").err(), Some(ErrorCode::InvalidRegularExpression));
}
