//! Checks a tree against the schema, and reports every unknown key, missing key and invalid value.
//!
//! Invariant: after the check, the tree is valid. A misplaced key has been moved, and an invalid value
//! has been replaced, so that the same pass can also report the problems of the other tables.

use serde_json::Value as Schema;
use toml_edit::{Array, Value};

use super::read::ERRORS_MAX;
use super::{Tree, drafts, write};
use crate::file::Scalar;
use crate::file::schema::{config_owner, properties, strings};
use crate::file::values::{FORMATS, Format};
use crate::problem::{Checked, Damage, Problem, Step};
use crate::resolve::config::check_setting;
use tribunal_model::config::nearest;

/// Checks a table. `title` names it in messages.
pub(crate) fn check(tree: &mut Tree, schema: &Schema, title: &str) -> Vec<Problem> {
    // Any table but the scenario itself lies below a top-level key, and perhaps in a list.
    let depth = if schema.get("$schema").is_some() { 0 } else { 2 };
    let mut checker = Checker { problems: Vec::new(), depth };
    checker.table(tree, schema, &|| title.to_owned());
    checker.problems
}

struct Checker {
    problems: Vec<Problem>,
    /// The number of tables and lists that enclose the current value.
    depth: usize,
}

/// The key that holds a value.
#[derive(Clone, Copy)]
struct Holder<'k> {
    key: &'k str,
    is_list: bool,
}

impl Checker {
    fn report(&mut self, problem: Problem, damage: Damage) {
        // Only the top-level keys of an entry define names.
        let damage = if self.depth > 4 { damage.min(Damage::Entry) } else { damage };
        if self.problems.len() < ERRORS_MAX {
            self.problems.push(Problem { damage, ..problem });
        }
    }

    /// Runs a check one level further down.
    fn below(&mut self, step: impl Fn() -> Step, check: impl FnOnce(&mut Self)) {
        let start = self.problems.len();
        self.depth += 1;
        check(self);
        self.depth -= 1;
        self.problems.iter_mut().skip(start).for_each(|problem| problem.path.insert(0, step()));
    }

    fn table(&mut self, table: &mut Tree, schema: &Schema, title: &dyn Fn() -> String) {
        let Some(known) = schema.get("properties") else { return self.open_table(table, schema) };
        let moves = drafts::move_unknown_keys(table, schema, self.depth == 0);
        let start = self.problems.len();
        for (key, value) in table.iter_mut() {
            let holder = Holder { key: key.get(), is_list: false };
            let schema = known.get(holder.key).expect("the unknown keys have been removed");
            let first = self.problems.len();
            self.below(|| holder.key.into(), |this| this.value(value, schema, holder));
            for problem in self.problems.iter_mut().skip(first) {
                drafts::add_example(problem, holder.key, schema);
            }
        }
        for moved in &moves {
            // The line that a move suggests includes the other corrections to its table.
            let is_shown =
                |problem: &Problem| problem.damage == Damage::None && moved.shows(&problem.path);
            let later = self.problems.split_off(start);
            self.problems.extend(later.into_iter().filter(|problem| !is_shown(problem)));
        }
        for moved in &moves {
            self.report(moved.problem(table, schema, &title()), moved.damage);
        }
        // An unknown key may be a misspelling of a required key.
        let is_excused = moves.iter().any(|moved| moved.damage == Damage::Names);
        for key in strings(schema, "required") {
            let Some(schema) = known.get(key).filter(|_| !table.contains_key(key)) else {
                continue;
            };
            table.insert(key, placeholder(schema));
            let missing = Problem::new(format!("{} is missing the required key `{key}`", title()));
            let description = strings(schema, "description").concat();
            let help = format!("{description} The value must be {}.", expected(schema));
            if !is_excused {
                self.report(
                    Problem { path: vec![key.into()], ..missing.help(help) },
                    Damage::Names,
                );
            }
        }
    }

    /// Checks a table whose keys the schema does not list.
    fn open_table(&mut self, table: &mut Tree, schema: &Schema) {
        let Some(values) = schema.get("additionalProperties").filter(|it| it.is_object()) else {
            return;
        };
        let owner = config_owner(schema);
        table.retain(|key, value| {
            let start = self.problems.len();
            self.below(
                || key.into(),
                |this| {
                    this.value(value, values, Holder { key, is_list: false });
                    let setting = owner.zip(scalar(value)).filter(|_| this.problems.len() == start);
                    if let Some((owner, value)) = setting
                        && let Err(problem) = check_setting(owner, key, &value.to_string())
                    {
                        this.report(problem, Damage::Entry);
                    }
                },
            );
            self.problems.len() == start
        });
    }

    fn value(&mut self, value: &mut Value, schema: &Schema, holder: Holder<'_>) {
        let Some(branch) = branch(schema, value) else {
            let problem = wrong_type(value, schema, holder);
            let Some(completed) = drafts::completed(value, schema) else {
                *value = placeholder(schema);
                return self.report(problem, Damage::Names);
            };
            *value = completed;
            let line = format!("write {}", write::pair(holder.key, value));
            self.report(if holder.is_list { problem } else { problem.help(line) }, Damage::None);
            return self.value(value, schema, holder);
        };
        let result = match value {
            Value::InlineTable(table) => {
                let is_top_level = self.depth <= if holder.is_list { 2 } else { 1 };
                return self.table(table, branch, &|| title(holder, is_top_level));
            }
            Value::Array(items) => self.list(items, branch, holder.key),
            _ => check_scalar(value, branch, holder),
        };
        if let Err(problem) = result {
            *value = placeholder(schema);
            self.report(problem, Damage::Names);
        }
    }

    fn list(&mut self, items: &mut Array, schema: &Schema, key: &str) -> Checked<()> {
        let length = items.len();
        if schema.get("minItems").is_some_and(|count| count != length) {
            let expected = expected(schema);
            let message = format!("`{key}` must be {expected}, not a list of length {length}");
            return Err(Problem::new(message));
        }
        let Some(element) = schema.get("items") else { return Ok(()) };
        for (index, item) in items.iter_mut().enumerate() {
            let holder = Holder { key, is_list: true };
            self.below(|| Step::Index(index), |this| this.value(item, element, holder));
        }
        Ok(())
    }
}

fn title(holder: Holder<'_>, is_top_level: bool) -> String {
    let key = holder.key;
    match (is_top_level, holder.is_list) {
        (true, true) => format!("[[{key}]]"),
        (true, false) => format!("[{key}]"),
        (false, true) => format!("an entry of `{key}`"),
        (false, false) => format!("`{key}`"),
    }
}

fn alternatives(schema: &Schema) -> Vec<&Schema> {
    match schema.get("anyOf").and_then(Schema::as_array) {
        Some(listed) => listed.iter().flat_map(alternatives).collect(),
        None => vec![schema],
    }
}

fn format(schema: &Schema) -> Option<&'static Format> {
    let name = schema.get("format")?.as_str()?;
    FORMATS.iter().find(|format| format.name == name)
}

/// Returns the alternative of a schema that has the type of `value`.
pub(crate) fn branch<'s>(schema: &'s Schema, value: &Value) -> Option<&'s Schema> {
    alternatives(schema).into_iter().find(|schema| {
        strings(schema, "type").into_iter().any(|name| match (name, value) {
            ("integer", Value::String(digits)) => format(schema)
                .is_some_and(|it| it.name == "seed" && digits.value().starts_with('x')),
            ("string", Value::String(_))
            | ("integer" | "number", Value::Integer(_))
            | ("number", Value::Float(_))
            | ("boolean", Value::Boolean(_))
            | ("array", Value::Array(_))
            | ("object", Value::InlineTable(_)) => true,
            _ => false,
        })
    })
}

fn scalar(value: &Value) -> Option<Scalar> {
    Some(match value {
        Value::String(text) => Scalar::Text(text.value().clone()),
        Value::Integer(number) => Scalar::Integer(*number.value()),
        Value::Float(number) => Scalar::Float(*number.value()),
        Value::Boolean(boolean) => Scalar::Bool(*boolean.value()),
        _ => return None,
    })
}

fn bounds(schema: &Schema) -> (Option<i64>, Option<i64>) {
    let bound = |key| schema.get(key).and_then(Schema::as_i64);
    (bound("minimum"), bound("maximum"))
}

fn check_scalar(value: &Value, schema: &Schema, holder: Holder<'_>) -> Checked<()> {
    if let Some((format, scalar)) = format(schema).and_then(|it| Some((it, scalar(value)?))) {
        return (format.check)(&scalar.to_string()).map_err(|reason| match format.name {
            "rate" | "seed" => wrong_type(value, schema, holder),
            "release" => wrong_keyword(&scalar.to_string(), &strings(schema, "examples"), holder),
            _ => Problem::new(reason),
        });
    }
    if let Some(number) = value.as_integer() {
        let (low, high) = bounds(schema);
        if low.is_some_and(|low| number < low) || high.is_some_and(|high| number > high) {
            return Err(wrong_type(value, schema, holder));
        }
    }
    let keywords = strings(schema, "enum");
    match value.as_str().filter(|text| !keywords.is_empty() && !keywords.contains(text)) {
        Some(text) => Err(wrong_keyword(text, &keywords, holder)),
        None => Ok(()),
    }
}

fn wrong_type(value: &Value, schema: &Schema, holder: Holder<'_>) -> Problem {
    let found = match value {
        Value::String(text) => format!("the string \"{}\"", text.value()),
        Value::Integer(_) | Value::Float(_) => format!("the number {}", write::inline(value)),
        Value::Boolean(boolean) => boolean.value().to_string(),
        Value::Datetime(_) => "a date".to_owned(),
        Value::Array(_) => "a list".to_owned(),
        Value::InlineTable(_) => "a table".to_owned(),
    };
    let element = if holder.is_list { "an element of " } else { "" };
    Problem::new(format!("{element}`{}` must be {}, not {found}", holder.key, expected(schema)))
}

fn wrong_keyword(text: &str, keywords: &[&str], holder: Holder<'_>) -> Problem {
    // For `4.3.0.1` the best suggestion is `4.3`, although `3.0` has a smaller edit distance.
    let prefixes = keywords.iter().copied().filter(|keyword| text.starts_with(keyword));
    // A number with similar digits is unlikely to be what the user meant.
    let closest =
        || nearest(text, keywords.iter().copied()).filter(|_| text.contains(char::is_alphabetic));
    let help = match prefixes.max_by_key(|keyword| keyword.len()).or_else(closest) {
        Some(keyword) => format!("did you mean \"{keyword}\"?"),
        None => format!("expected {}", choices(keywords)),
    };
    Problem::new(format!("`{}` cannot be \"{text}\"", holder.key)).help(help)
}

/// Formats the allowed values, such as `"a"` or `one of "a", "b"`.
fn choices(keywords: &[&str]) -> String {
    let quoted: Vec<_> = keywords.iter().map(|keyword| format!("\"{keyword}\"")).collect();
    if quoted.len() == 1 { quoted.concat() } else { format!("one of {}", quoted.join(", ")) }
}

/// Completes the sentence "The value must be …".
pub(super) fn expected(schema: &Schema) -> String {
    match &alternatives(schema)[..] {
        [_] => {}
        [_, _, _, _] => return "a string, a number or a boolean".to_owned(),
        several => return Vec::from_iter(several.iter().copied().map(expected)).join(", or "),
    }
    if let Some(format) = format(schema) {
        return format.expected.to_owned();
    }
    let element = schema.get("items").unwrap_or(&Schema::Null);
    match (&strings(schema, "type")[..], bounds(schema)) {
        _ if schema.get("enum").is_some() => choices(&strings(schema, "enum")),
        (["integer"], (Some(low), Some(high))) => format!("an integer from {low} to {high}"),
        (["integer"], (Some(low), None)) => format!("an integer of at least {low}"),
        (["integer"], _) => "an integer".to_owned(),
        (["boolean"], _) => "true or false".to_owned(),
        (["object"], _) => "a table".to_owned(),
        (["array"], _) if properties(element).next().is_some() => "a list of tables".to_owned(),
        (["array"], _) if schema.get("minItems").is_some() => {
            format!("a list of two elements, each of which is {}", expected(element))
        }
        (["array"], _) => format!("a list in which each element is {}", expected(element)),
        _ => "a string".to_owned(),
    }
}

/// Returns a valid value that stands in for an invalid or missing one.
fn placeholder(schema: &Schema) -> Value {
    let schema = alternatives(schema).first().copied().unwrap_or(schema);
    if let Some(format) = format(schema) {
        return format.example.parse().expect("the example of a format is TOML");
    }
    match strings(schema, "type")[..] {
        ["integer"] => bounds(schema).0.unwrap_or(0).into(),
        ["boolean"] => false.into(),
        ["array"] => {
            let pair = schema.get("items").filter(|_| schema.get("minItems").is_some());
            pair.into_iter().chain(pair).map(placeholder).collect()
        }
        ["object"] => {
            let required = strings(schema, "required");
            let keys = properties(schema).filter(|(key, _)| required.contains(key));
            keys.map(|(key, schema)| (key, placeholder(schema))).collect()
        }
        _ => strings(schema, "enum").first().copied().unwrap_or_default().into(),
    }
}
