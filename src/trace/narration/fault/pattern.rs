//! Matches the action in a stored notation against the declared patterns.

use tribunal_model::internal::mask_names;

use super::sentence::{disk_failure, message_type};

/// The parts of a fault's declaration that concern its notation.
struct Declaration {
    /// The name of a variant of the scenario crate's `Ending`.
    ending: &'static str,
    random_kinds: &'static [&'static str],
    /// Each pattern, with its sentence.
    forms: &'static [(&'static str, &'static str)],
}

macro_rules! declare_patterns {
    (shared $shared:tt $($variant:ident {
        keys $keys:tt;
        $(fields $fields:tt)?
        targets $syntax:expr, allowed $allowed:ident, client_ids $client_ids:ident,
            ending $ending:ident, bounds $bounds:ident;
        $(reject $key:literal if $is_invalid:expr => $message:literal;)*
        $(check $check:ident;)?
        $(random [$($kind:literal),+];)?
        notation { $($($style:ident $pattern:literal)|+ $(if $guard:expr)? => $sentence:literal;)+ }
    })+) => {
        const DECLARATIONS: &[Declaration] = &[$(Declaration {
            ending: stringify!($ending),
            random_kinds: &[$($($kind),+)?],
            forms: &[$($(($pattern, $sentence)),+),+],
        }),+];
    };
}

crate::internal_fault_declarations!(declare_patterns);

/// The text of each placeholder of a pattern.
pub(super) struct Values<'a>(Vec<(&'static str, &'a str)>);

impl<'a> Values<'a> {
    pub(super) fn get(&self, name: &str) -> Option<&'a str> {
        self.0.iter().find(|(key, _)| *key == name).map(|(_, value)| *value)
    }
}

pub(super) struct MatchedAction<'a> {
    pub sentence: &'static str,
    pub values: Values<'a>,
    pub stops_process: bool,
    literal_length: usize,
}

/// Finds the matching pattern that has the most literal text, so that the order of the declarations
/// does not matter.
pub(super) fn match_action(action: &str) -> MatchedAction<'_> {
    let mut best: Option<MatchedAction<'_>> = None;
    for declaration in DECLARATIONS {
        for (pattern, sentence) in declaration.forms {
            let Some(values) = captures(pattern, action, declaration.random_kinds) else {
                continue;
            };
            let literal_length = pattern.split(['{', '}']).step_by(2).map(str::len).sum();
            if best.as_ref().is_none_or(|best| literal_length > best.literal_length) {
                let stops_process = declaration.ending == "Restart";
                best = Some(MatchedAction { sentence, values, stops_process, literal_length });
            }
        }
    }
    best.expect("the pattern of an admin command matches any text")
}

/// Returns the text of each placeholder, or `None` if the pattern does not match the whole
/// notation. `kinds` lists the values of `{kind}`.
pub(super) fn captures<'a>(
    pattern: &'static str,
    notation: &'a str,
    kinds: &[&str],
) -> Option<Values<'a>> {
    let mut parts = pattern.split(['{', '}']);
    let mut rest = notation.strip_prefix(parts.next()?)?;
    let mut values = Vec::new();
    let masked = mask_names(notation);
    while let Some((name, literal)) = parts.next().zip(parts.next()) {
        let length = match name {
            "kind" => kinds.iter().find(|kind| starts_with_word(rest, kind))?.len(),
            "only" => match rest.strip_prefix(' ')?.split_once(' ') {
                // A client can have the name of an API.
                Some((word, after)) if message_type(word).is_some() && !after.starts_with("->") => {
                    word.len() + 1
                }
                _ => 0,
            },
            _ if literal.is_empty() => rest.len(),
            _ => masked.get(notation.len() - rest.len()..)?.find(literal)?,
        };
        let (value, after) = rest.split_at(length);
        if name == "failure" {
            disk_failure(value)?;
        }
        values.push((name.trim_start_matches('='), value.trim()));
        rest = after.strip_prefix(literal)?;
    }
    rest.is_empty().then_some(Values(values))
}

fn starts_with_word(text: &str, word: &str) -> bool {
    text.strip_prefix(word).is_some_and(|rest| rest.starts_with(' '))
}
