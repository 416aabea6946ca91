//! Determines the active profiles, and evaluates profile expressions such as `prod & !eu`.

use super::environment::{Environment, uniform};
use tribunal_core::sorted::SortedSet;

pub(super) const ACTIVE: &str = "spring.profiles.active";
pub(super) const INCLUDE: &str = "spring.profiles.include";
pub(super) const PLATFORM: &str = "spring.main.cloud-platform";
const OPERATORS: [char; 5] = ['(', ')', '&', '|', '!'];
const NESTING_MAX: usize = 64;

/// Returns the active profiles, with the lowest precedence first. The members of a group follow the
/// group.
pub(super) fn active(environment: &Environment) -> Vec<String> {
    let mut selected = Vec::new();
    for source in &environment.sources {
        selected.extend(environment.list_in(source, INCLUDE));
    }
    selected.extend(environment.list(ACTIVE));
    if selected.is_empty() {
        selected = environment.list("spring.profiles.default");
    }
    let mut pending: Vec<String> = selected.into_iter().rev().map(|entry| entry.value).collect();
    if pending.is_empty() {
        pending.push("default".to_owned());
    }
    let mut seen = SortedSet::new();
    let mut profiles = Vec::new();
    while let Some(profile) = pending.pop() {
        if seen.insert(profile.clone()) {
            let members = environment.list(&format!("spring.profiles.group.{}", uniform(&profile)));
            pending.extend(members.into_iter().rev().map(|entry| entry.value));
            profiles.push(profile);
        }
    }
    profiles
}

pub(super) fn names_in(expression: &str) -> impl Iterator<Item = &str> {
    expression.split(OPERATORS).map(str::trim).filter(|name| !name.is_empty())
}

/// Returns whether an expression is true, or `None` if it is malformed.
pub(super) fn matches(expression: &str, active: &SortedSet<String>) -> Option<bool> {
    let mut parser = Parser { rest: expression, active };
    let value = parser.expression(0)?;
    parser.rest.trim().is_empty().then_some(value)
}

struct Parser<'p> {
    rest: &'p str,
    active: &'p SortedSet<String>,
}

impl Parser<'_> {
    fn accept(&mut self, operator: char) -> bool {
        let Some(rest) = self.rest.trim_start().strip_prefix(operator) else { return false };
        self.rest = rest;
        true
    }

    fn expression(&mut self, depth: usize) -> Option<bool> {
        let mut value = self.operand(depth)?;
        // Spring does not allow `&` and `|` to be mixed without parentheses.
        let operator = if self.rest.trim_start().starts_with('&') { '&' } else { '|' };
        while self.accept(operator) {
            let operand = self.operand(depth)?;
            value = if operator == '&' { value && operand } else { value || operand };
        }
        Some(value)
    }

    fn operand(&mut self, depth: usize) -> Option<bool> {
        if depth > NESTING_MAX {
            return None;
        }
        if self.accept('!') {
            return Some(!self.operand(depth + 1)?);
        }
        if self.accept('(') {
            let value = self.expression(depth + 1)?;
            return self.accept(')').then_some(value);
        }
        let (name, rest) = self.rest.split_at(self.rest.find(OPERATORS).unwrap_or(self.rest.len()));
        self.rest = rest;
        (!name.trim().is_empty()).then(|| self.active.contains(name.trim()))
    }
}
