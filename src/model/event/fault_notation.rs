//! Decodes the notation in which a trace stores a fault.
//!
//! A notation has a start, an action and an optional ending, as in
//! `1s after shop ack 20: pause b2, resume after 1s`. It is part of the trace hash, so it is a
//! stable storage format. Every label and every sentence about a stored fault is built from the
//! parts that [`FaultNotation::decode`] returns.
//!
//! Group IDs and transactional IDs can contain any character, and the notation does not quote them.
//! The decoder therefore masks these names before it searches for a separator.

const TIME_UNITS: [&str; 7] = ["us", "ms", "s", "min", "m", "h", "d"];
/// The texts that precede the duration. Only random faults use the last two.
const ENDINGS: [&str; 5] =
    [", heal after ", ", restart after ", ", resume after ", ", back after ", ", for "];
/// The roles whose argument can contain any character. `coordinator(` also matches the transaction
/// coordinator.
const ROLES: [&str; 3] = ["members(", "coordinator(", "owner("];
/// The texts that can follow a target.
const SEPARATORS: [&str; 8] = ["+", " -> ", " | ", " by ", ", ", ": ", " after ", " in turn"];

/// The parts of a fault's stored notation, in their original spelling.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct FaultNotation<'a> {
    /// The time at which the fault fires, or its delay if the fault has a trigger.
    pub time: Option<&'a str>,
    /// The event that the fault waits for, such as `shop ack 20`.
    pub trigger: Option<&'a str>,
    /// The action and its targets, such as `cut b1 | b2`.
    pub action: &'a str,
    pub duration: Option<&'a str>,
}

impl<'a> FaultNotation<'a> {
    /// Splits a notation into its parts. Unrecognized text becomes part of the action.
    #[must_use]
    pub fn decode(notation: &'a str) -> Self {
        let time_words = notation.split_inclusive(' ').take_while(|word| is_part_of_time(word));
        let (time, rest) = notation.split_at(time_words.map(str::len).sum());
        let (trigger, rest) = match rest.strip_prefix("after ").and_then(split_trigger) {
            Some((trigger, rest)) => (Some(trigger), rest),
            None => (None, without_reason(rest)),
        };
        let (action, duration) = split_ending(rest);
        Self { time: Some(time.trim()).filter(|time| !time.is_empty()), trigger, action, duration }
    }
}

/// A time can contain spaces before and after each unit, as in `1 m 30s`.
fn is_part_of_time(word: &str) -> bool {
    let unit = word.split(|ch: char| ch.is_ascii_digit()).next().unwrap_or_default().trim();
    unit.is_empty() || TIME_UNITS.contains(&unit)
}

/// Removes the reason for which a random fault was generated, such as `after election at b1`.
fn without_reason(notation: &str) -> &str {
    let has_reason = notation.starts_with("after ") || notation.starts_with("before ");
    match notation.split_once(", ") {
        Some((_, action)) if has_reason => action,
        _ => notation,
    }
}

/// Separates an action from its duration.
fn split_ending(notation: &str) -> (&str, Option<&str>) {
    let notation = notation.trim_end_matches(", never healed").trim_end_matches(", never resumed");
    let masked = mask_names(notation);
    for ending in ENDINGS {
        if let Some(position) = masked.rfind(ending) {
            let (action, end) = notation.split_at(position);
            return (action, end.strip_prefix(ending));
        }
    }
    (notation, None)
}

/// Replaces each byte of the names in roles with `_`, so that a search finds only the notation's
/// own separators, at their original positions.
#[must_use]
pub fn mask_names(notation: &str) -> String {
    let (mut masked, mut rest) = (String::new(), notation);
    while let Some(start) =
        ROLES.iter().filter_map(|role| Some(rest.find(role)? + role.len())).min()
    {
        let (role, argument) = rest.split_at(start);
        let end =
            if role.ends_with("owner(") { argument.find([' ', ',']) } else { name_end(argument) };
        let (name, after) = argument.split_at(end.unwrap_or(0));
        masked.extend([role, &"_".repeat(name.len())]);
        rest = after;
    }
    masked + rest
}

/// Returns the position of the parenthesis that closes a role. If several can, the first one that
/// leaves no parenthesis of the name open is preferred.
fn name_end(argument: &str) -> Option<usize> {
    let mut ends = argument.match_indices(')').map(|(end, _)| end).filter(|end| {
        let after = argument.split_at(end + 1).1;
        after.is_empty() || SEPARATORS.iter().any(|separator| after.starts_with(separator))
    });
    let is_closed = |name: &str| name.matches('(').count() <= name.matches(')').count();
    ends.clone().find(|end| is_closed(argument.split_at(*end).0)).or_else(|| ends.next())
}

/// Separates a trigger from its action. A group ID in the trigger may itself end with a colon.
fn split_trigger(notation: &str) -> Option<(&str, &str)> {
    notation.match_indices(": ").find_map(|(end, colon)| {
        let (trigger, action) = (notation.get(..end)?, notation.get(end + colon.len()..)?);
        let is_name = ["is ", "stable: ", "generation "].iter().any(|it| action.starts_with(it));
        (!is_name).then_some((trigger, action))
    })
}
