//! Tests `book`.

use tribunal::book::*;

#[test]
fn pages_match_table_of_contents() {
    let listed: Vec<&str> = contents()
        .filter_map(|entry| match entry {
            Entry::Page(name, _) => Some(name),
            Entry::Part(_) => None,
        })
        .collect();
    let built_in: Vec<&str> = PAGES.iter().map(|(name, _)| *name).collect();
    assert_eq!(listed, built_in);
}

#[test]
fn finds_page_by_name_number_or_short_name() {
    let found = |name| page(name).map(|(full, _)| full);
    for name in ["06-acknowledgments", "06", "6", "acknowledgments"] {
        assert_eq!(found(name), Some("06-acknowledgments"), "{name}");
    }
    for name in ["museum/r1-truncate-hw", "r1-truncate-hw", "r1"] {
        assert_eq!(found(name), Some("museum/r1-truncate-hw"), "{name}");
    }
    assert_eq!(found("museum"), Some("museum/README"));
    assert_eq!(found("outdated-advice"), Some("outdated-advice"));
    assert_eq!([found("5"), found("5b")], [Some("05-replication"), Some("05b-network-partitions")]);
    assert_eq!(found("advice"), None);
    assert_eq!(found(""), None);
}
