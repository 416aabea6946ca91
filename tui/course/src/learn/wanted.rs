//! Conditions on a value, such as `= b2`, `!= none` or `<= 8`.

use std::cmp::Ordering;

/// The comparison operators, with their descriptions and the orderings that they accept. `<=` must come before `<`, because the
/// first matching prefix is used.
const SIGNS: [(&str, &str, &[Ordering]); 6] = [
    ("<=", "at most", &[Ordering::Less, Ordering::Equal]),
    (">=", "at least", &[Ordering::Greater, Ordering::Equal]),
    ("!=", "anything but", &[Ordering::Less, Ordering::Greater]),
    ("<", "less than", &[Ordering::Less]),
    (">", "more than", &[Ordering::Greater]),
    ("=", "exactly", &[Ordering::Equal]),
];

/// Parses a condition into its operand, the operator's description and the orderings that the operator accepts.
///
/// Panics if `wanted` has no operator. Conditions come from the built-in exercises, and a test loads all of them.
fn read(wanted: &str) -> (&str, &'static str, &'static [Ordering]) {
    let found = SIGNS.iter().find_map(|(sign, words, fits)| Some((wanted.strip_prefix(sign)?.trim(), *words, *fits)));
    found.unwrap_or_else(|| panic!("`{wanted}` must start with <, <=, =, !=, >= or >"))
}

/// Describes a condition in English, such as `at most 8`.
pub(super) fn words(wanted: &str) -> String {
    let (limit, words, _) = read(wanted);
    format!("{words} {limit}")
}

/// Returns whether a value satisfies a condition. Numbers are compared numerically, and all other values are compared as strings.
pub(super) fn is_met(wanted: &str, value: &str) -> bool {
    let (limit, _, fits) = read(wanted);
    let order = match (value.parse::<u64>(), limit.parse::<u64>()) {
        (Ok(value), Ok(limit)) => value.cmp(&limit),
        _ => value.cmp(limit),
    };
    fits.contains(&order)
}

#[cfg(test)]
mod tests {
    use super::is_met;

    #[test]
    fn numbers_are_compared_as_numbers_and_words_as_text() {
        assert!(is_met("<= 10", "9") && !is_met("< 10", "10") && is_met(">= 10", "10"));
        assert!(is_met("= b2", "b2") && is_met("!= b2", "no broker") && !is_met("= b2", "b1"));
    }
}
