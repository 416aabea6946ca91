//! Tests `check::counts`.

use tribunal::check::Counts;

#[test]
fn finds_counter_by_key_or_name() {
    let counts = Counts { quorum_elections: 3, ..Counts::default() };
    assert_eq!(counts.by_name("quorum-elections"), Some(3));
    assert_eq!(counts.by_name("quorum_elections"), Some(3));
    assert_eq!(counts.by_name("quorum elections"), None);
    assert_eq!(counts.by_name("quorum-election"), None);
}
