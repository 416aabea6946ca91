//! Expands the quotation marks, variables and command substitutions of a shell word.

use super::syntax::enclosed;
use super::{Shell, UNKNOWN, Word};
use crate::import::inventory::Location;
use crate::import::variables::split_name;

/// The longest range of numbers that is expanded.
const RANGE_MAX: u32 = 5_000;

#[derive(Default)]
struct Fields {
    finished: Vec<String>,
    current: Option<String>,
}

impl Fields {
    fn push(&mut self, ch: char) {
        self.current.get_or_insert_default().push(ch);
    }

    fn end(&mut self) {
        self.finished.extend(self.current.take());
    }

    /// Appends the items of a variable, and splits each item at `separators`.
    fn append(&mut self, items: &[String], separators: &str) {
        for (index, item) in items.iter().enumerate() {
            if index > 0 {
                self.end();
            }
            for ch in item.chars() {
                if separators.contains(ch) { self.end() } else { self.push(ch) }
            }
        }
    }
}

fn range(first: &str, last: &str) -> Option<Vec<String>> {
    let (first, last): (u32, u32) = (first.parse().ok()?, last.parse().ok()?);
    (last.checked_sub(first)? <= RANGE_MAX)
        .then(|| (first..=last).map(|number| number.to_string()).collect())
}

impl Shell<'_> {
    pub(super) fn expand_all(&mut self, words: &[Word]) -> Vec<Word> {
        let separators = self.separators();
        let mut expanded = Vec::new();
        for word in words {
            let bounds = word
                .text
                .strip_prefix('{')
                .and_then(|text| text.strip_suffix('}')?.split_once(".."));
            let fields = bounds
                .and_then(|(first, last)| range(first, last))
                .or_else(|| self.fields(word, &separators));
            for text in fields.unwrap_or_else(|| vec![UNKNOWN.to_owned()]) {
                if !self.charge(text.len()) {
                    return Vec::new();
                }
                expanded.push(Word { text, location: word.location.clone() });
            }
        }
        expanded
    }

    /// Expands a word without splitting it.
    pub(super) fn expand(&mut self, text: &str, location: &Location) -> String {
        let fields = self.nested(|shell| shell.fields(&Word::new(text, location), "")).flatten();
        fields.map_or_else(|| UNKNOWN.to_owned(), |fields| fields.join(" "))
    }

    pub(super) fn separators(&self) -> String {
        let value = self.state.variables.get("IFS").and_then(|variable| variable.items.first());
        value
            .map_or(" \t\n", String::as_str)
            .chars()
            .filter(|ch| !UNKNOWN.contains(*ch))
            .take(16)
            .collect()
    }

    fn fields(&mut self, word: &Word, separators: &str) -> Option<Vec<String>> {
        self.charge(word.text.len()).then_some(())?;
        let (mut fields, mut is_quoted) = (Fields::default(), false);
        let mut chars = word.text.chars();
        while let Some(ch) = chars.next() {
            let rest = chars.as_str();
            match ch {
                '"' => {
                    is_quoted = !is_quoted;
                    // An empty array gives no argument, even in quotation marks.
                    if !word.text.ends_with("@\"") && !word.text.ends_with("[@]}\"") {
                        fields.current.get_or_insert_default();
                    }
                }
                '\'' if !is_quoted => {
                    let (literal, tail) = rest.split_once('\'')?;
                    fields.current.get_or_insert_default().push_str(literal);
                    chars = tail.chars();
                }
                '$' if !is_quoted && rest.starts_with('\'') => {
                    let (literal, tail) = rest.get(1..)?.split_once('\'')?;
                    fields.append(&[literal.replace("\\n", "\n").replace("\\t", "\t")], "");
                    chars = tail.chars();
                }
                '\\' => match chars.next() {
                    None | Some('\n') => {}
                    Some(next) if is_quoted && !"$`\"\\".contains(next) => {
                        fields.append(&[format!("\\{next}")], "");
                    }
                    Some(next) => fields.push(next),
                },
                '$' | '`' => {
                    let (items, tail) = self.substitute(ch, rest, &word.location)?;
                    let items = items.unwrap_or_else(|| vec![UNKNOWN.to_owned()]);
                    self.charge(items.iter().map(String::len).sum()).then_some(())?;
                    fields.append(&items, if is_quoted { "" } else { separators });
                    chars = tail.chars();
                }
                _ => fields.push(ch),
            }
        }
        fields.end();
        Some(fields.finished)
    }

    /// Returns the value of the substitution after `opener`, if it is known, and the remaining
    /// text.
    fn substitute<'t>(
        &mut self,
        opener: char,
        rest: &'t str,
        location: &Location,
    ) -> Option<(Option<Vec<String>>, &'t str)> {
        if opener == '`' || rest.starts_with('(') {
            let (script, tail) =
                if opener == '`' { enclosed(rest, '`')? } else { enclosed(rest.get(1..)?, ')')? };
            let is_arithmetic = script.starts_with('(');
            return Some((
                if is_arithmetic { None } else { self.output(&Word::new(script, location)) },
                tail,
            ));
        }
        let (expression, tail) = match rest.chars().next() {
            Some('{') => enclosed(rest.get(1..)?, '}')?,
            Some('0'..='9' | '@' | '*' | '#' | '?' | '!' | '$') => rest.split_at(1),
            _ => split_name(rest),
        };
        Some((
            if expression.is_empty() {
                Some(vec!["$".to_owned()])
            } else {
                self.parameter(expression, location)
            },
            tail,
        ))
    }

    /// Runs a command substitution. Its output is known if it is `seq`, or `echo` followed by `cut`
    /// or `tr`.
    fn output(&mut self, script: &Word) -> Option<Vec<String>> {
        let first_call = self.trace.calls.len();
        self.subshell(|shell| shell.run_script(script));
        let calls = self.trace.calls.get(first_call..)?;
        if calls.len() != script.text.split('|').count() {
            return None;
        }
        let mut output: Option<String> = None;
        for call in calls {
            let arguments: Vec<&str> =
                call.arguments.iter().map(|word| word.text.as_str()).collect();
            let text = match (call.program(), arguments.as_slice(), output) {
                ("seq", [last], None) => range("1", last)?.join("\n"),
                ("seq", [first, last], None) => range(first, last)?.join("\n"),
                ("echo", [first, ..], None) if !first.starts_with('-') => arguments.join(" "),
                ("xargs", [], Some(input)) => input.trim().to_owned(),
                ("tr", [from, to], Some(input)) if to.len() == 1 || *to == "\\n" => {
                    input.replace(from.parse::<char>().ok()?, &to.replace("\\n", "\n"))
                }
                ("cut", _, Some(input)) if !input.contains('\n') => {
                    let options = arguments.concat();
                    let (delimiter, field) = options.strip_prefix("-d")?.split_once("-f")?;
                    let index = field.parse::<usize>().ok()?.checked_sub(1)?;
                    input
                        .split(delimiter)
                        .nth(if input.contains(delimiter) { index } else { 0 })
                        .unwrap_or_default()
                        .to_owned()
                }
                _ => return None,
            };
            output = Some(Some(text).filter(|text| !text.contains(UNKNOWN))?);
        }
        Some(vec![output?])
    }

    /// Evaluates the text between the braces of `${...}`.
    fn parameter(&mut self, expression: &str, location: &Location) -> Option<Vec<String>> {
        let (name, mut modifier) = split_name(expression);
        let mut items = match (expression, name.parse::<usize>()) {
            ("@" | "*", _) => self.state.arguments.clone(),
            ("#", _) => return Some(vec![self.state.arguments.len().to_string()]),
            (_, Ok(position)) => {
                Vec::from_iter(self.state.arguments.get(position.checked_sub(1)?).cloned())
            }
            _ => match self.state.variables.get(name) {
                Some(variable) => variable.items.clone(),
                // The image or the shell itself sets these variables.
                None if name.is_empty()
                    || name.ends_with("HOME")
                    || matches!(name, "HOSTNAME" | "PWD" | "RANDOM") =>
                {
                    return None;
                }
                None if self.service.attributes.is_built => return None,
                None => Vec::new(),
            },
        };
        self.charge(super::size(&items)).then_some(())?;
        if matches!(modifier, "@" | "*" | "[@]" | "[*]") {
            return Some(items);
        }
        let mut index = 0;
        if let Some((subscript, tail)) =
            modifier.strip_prefix('[').and_then(|rest| rest.split_once(']'))
        {
            (index, modifier) = (self.expand(subscript, location).parse().ok()?, tail);
        }
        if !modifier.is_empty() && items.iter().any(|item| item.contains(UNKNOWN))
            || items == [UNKNOWN]
        {
            return None;
        }
        let value = items
            .get_mut(index)
            .map(std::mem::take)
            .filter(|value| !(modifier.starts_with(':') && value.is_empty()));
        let mut operand = modifier.strip_prefix(':').unwrap_or(modifier).chars();
        let text = match (operand.next(), value) {
            (None | Some('-' | '=' | '?'), Some(value)) => value,
            (None | Some('+'), None) => String::new(),
            (Some('-'), None) | (Some('+'), Some(_)) => self.expand(operand.as_str(), location),
            (Some('='), None) => {
                let value = self.expand(operand.as_str(), location);
                self.set(name, vec![value.clone()], location);
                value
            }
            (_, value) => edit(&value?, modifier)?,
        };
        Some(vec![text])
    }
}

/// Applies a modifier that removes a prefix or a suffix or replaces a text, such as `%%:*`.
fn edit(value: &str, modifier: &str) -> Option<String> {
    let pattern = modifier.trim_start_matches(['%', '#', '/']);
    let operator = modifier.strip_suffix(pattern)?;
    let literal = match operator {
        "%" | "%%" => pattern.strip_suffix('*'),
        "#" | "##" => pattern.strip_prefix('*'),
        _ => None,
    };
    if pattern.is_empty()
        || pattern.len() > 16
        || literal.unwrap_or(pattern).contains(['*', '?', '[', '$', '\\', '"', '\''])
    {
        return None;
    }
    let remainder = match (operator, literal) {
        ("%%", Some(literal)) => value.split(literal).next(),
        ("%", Some(literal)) => value.rsplit_once(literal).map(|(before, _)| before),
        ("##", Some(literal)) => value.rsplit(literal).next(),
        ("#", Some(literal)) => value.split_once(literal).map(|(_, after)| after),
        ("%" | "%%", None) => value.strip_suffix(pattern),
        ("#" | "##", None) => value.strip_prefix(pattern),
        ("/" | "//", _) => {
            let (from, to) = pattern.split_once('/').unwrap_or((pattern, ""));
            return Some(value.replacen(from, to, if operator == "/" { 1 } else { usize::MAX }));
        }
        _ => return None,
    };
    Some(remainder.unwrap_or(value).to_owned())
}
