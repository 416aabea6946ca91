//! Finds the group IDs and transactional IDs in a fault's notation. These names can contain any
//! character, and the notation does not quote them.

/// The roles whose argument is such a name. `coordinator(` also matches the transaction
/// coordinator.
const ROLES: [&str; 3] = ["members(", "coordinator(", "owner("];
/// The texts that can follow a target.
const SEPARATORS: [&str; 8] = ["+", " -> ", " | ", " by ", ", ", ": ", " after ", " in turn"];

/// Replaces each byte of the names in roles with `_`, so that a search finds only the notation's
/// own separators, at their original positions.
pub(super) fn mask_names(notation: &str) -> String {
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
pub(super) fn split_trigger(notation: &str) -> Option<(&str, &str)> {
    notation.match_indices(": ").find_map(|(end, colon)| {
        let (trigger, action) = (notation.get(..end)?, notation.get(end + colon.len()..)?);
        let is_name = ["is ", "stable: ", "generation "].iter().any(|it| action.starts_with(it));
        (!is_name).then_some((trigger, action))
    })
}
