//! Parses a student's answer file. Any content that the exercise does not allow is reported as an
//! error, with its location and a suggestion.

use std::ops::Range;

use toml::Spanned;
use toml::de::{DeTable, DeValue};
use tribunal_core::config::nearest;
use tribunal_core::scenario::fault_kinds::{Ending, FaultKind};
use tribunal_core::scenario::{Scenario, ScenarioError};
use tribunal_core::sorted::StableSort;

use super::exercise::Exercise;
use super::shop;

/// The maximum number of faults in an answer, which is more than any exercise needs. The limit
/// exists because the scenario is reparsed for each fault.
const FAULTS_MAX: usize = 40;

/// The maximum length of a `because` explanation, in characters. The limit keeps explanations
/// short, because a teacher has to read all of them.
const REASON_MAX: usize = 500;

/// The fault targets that can match more than one process.
const MULTI_PROCESS_TARGETS: &[&str] =
    &["followers(", "controllers", "voters-but-leader", "members(", "rack(", "region("];

/// A student's parsed answer.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StudentAnswer {
    pub seed: Option<u64>,
    /// The settings, in the format of `--set`.
    pub settings: Vec<(String, String)>,
    /// The faults, in the format of `--fault`.
    pub faults: Vec<String>,
    /// The number that the student gave in response to the exercise's question.
    pub said: Option<u64>,
    /// The student's explanation for the teacher, which is not graded.
    pub because: Option<String>,
    /// The source code of a Rust answer, or the text of an answer to an on-call exercise.
    pub code: String,
    /// The complete scenario, if the answer is the student's `shop.toml`.
    pub scenario: Option<String>,
    /// The name of the answer file, for error messages.
    pub file: String,
}

/// A TOML key and its value, with their source spans.
struct SpannedEntry<'a> {
    key: &'a str,
    key_span: Range<usize>,
    value: &'a DeValue<'a>,
    span: Range<usize>,
}

/// The name and contents of a student's file, for error messages.
#[derive(Clone, Copy)]
pub(super) struct AnswerSource<'a> {
    pub(super) file: &'a str,
    pub(super) text: &'a str,
}

impl AnswerSource<'_> {
    pub(super) fn error(
        self,
        span: &Range<usize>,
        message: impl Into<String>,
        help: impl Into<String>,
    ) -> ScenarioError {
        let char_boundary = |at: usize| {
            (0..=at.min(self.text.len()))
                .rev()
                .find(|at| self.text.is_char_boundary(*at))
                .unwrap_or(0)
        };
        let (start, end) = (char_boundary(span.start), char_boundary(span.end));
        let before = self.text.get(..start).unwrap_or_default();
        let line = before.matches('\n').count() + 1;
        let column = before.rsplit('\n').next().unwrap_or_default().chars().count() + 1;
        let to_u32 = |number: usize| u32::try_from(number).unwrap_or(u32::MAX);
        ScenarioError {
            file: self.file.to_owned(),
            line: to_u32(line),
            column: to_u32(column),
            span: (start, end.max(start)),
            message: message.into(),
            help: Some(help.into()).filter(|help| !help.is_empty()),
            source_text: self.text.to_owned(),
        }
    }

    /// Makes a scenario parser error point to `span` in the student's file.
    pub(super) fn relocate_error(self, span: &Range<usize>, error: ScenarioError) -> ScenarioError {
        self.error(span, error.message, error.help.unwrap_or_default())
    }
}

impl StudentAnswer {
    /// Parses a student's file. `base_scenario` is the exercise's scenario, and `file` is the name
    /// to use in error messages.
    ///
    /// Returns the first error in the file, if there is one. A Rust answer is not checked until the
    /// grader compiles it.
    pub fn read(
        exercise: &Exercise,
        base_scenario: &Scenario,
        file: &str,
        text: &str,
    ) -> Result<Self, ScenarioError> {
        if exercise.rust.is_some() {
            return Ok(Self { code: text.to_owned(), file: file.to_owned(), ..Self::default() });
        }
        if exercise.shop.is_some() {
            let scenario = Some(shop::read(exercise, file, text)?);
            return Ok(Self { scenario, file: file.to_owned(), ..Self::default() });
        }
        let source = AnswerSource { file, text };
        let syntax_error = |error: toml::de::Error| {
            let message = error.message().trim();
            let help = if message.contains("duplicate key") {
                "start each fault with a separate [[faults]] line, and write each setting only once"
            } else {
                "put strings and times in quotes, such as \"all\" or \"1.2s\""
            };
            source.error(&error.span().unwrap_or(0..0), format!("invalid TOML: {message}"), help)
        };
        let parsed = DeTable::parse(text).map_err(syntax_error)?;
        // Parse the text again as plain values, which can be formatted on a single line.
        let values: toml::Table = text.parse().map_err(syntax_error)?;
        let mut answer = Self::default();
        for entry in entries(parsed.get_ref()) {
            match entry.key {
                "set" if !exercise.may.set.is_empty() => {
                    answer.settings = parse_settings(source, exercise, base_scenario, &entry)?;
                }
                "seed" if exercise.may.seed => answer.seed = Some(parse_seed(source, &entry)?),
                "faults" if !exercise.may.faults.is_empty() => {
                    answer.faults = parse_faults(source, exercise, &entry, &values)?;
                }
                "cause" | "target" if exercise.on_call.is_some() => {
                    check_choice(source, exercise, &entry)?;
                    text.clone_into(&mut answer.code);
                }
                "because" => answer.because = Some(parse_explanation(source, &entry)?),
                key if exercise.may.say.as_deref() == Some(key) => {
                    answer.said = Some(parse_numeric_answer(source, &entry)?);
                }
                key => {
                    return Err(source.error(
                        &entry.key_span,
                        format!("this exercise does not accept the key `{key}`"),
                        help_for_key(exercise, key),
                    ));
                }
            }
        }
        answer.check_faults(source, exercise, base_scenario, &parsed)?;
        Ok(answer)
    }

    /// Returns whether the answer contains nothing that the grader could evaluate.
    pub(crate) fn is_empty(&self) -> bool {
        Self { because: None, file: String::new(), ..self.clone() } == Self::default()
    }

    /// Returns a copy of the answer with every numeric setting reduced by `by`.
    pub(super) fn reduced_by(&self, by: u64) -> Self {
        let lower = |value: &String| {
            value
                .parse()
                .map_or_else(|_| value.clone(), |number: u64| number.saturating_sub(by).to_string())
        };
        Self {
            settings: self
                .settings
                .iter()
                .map(|(key, value)| (key.clone(), lower(value)))
                .collect(),
            ..self.clone()
        }
    }

    /// Validates each fault with the answer's settings applied, because a fault may refer to a
    /// partition that those settings create.
    fn check_faults(
        &self,
        source: AnswerSource<'_>,
        exercise: &Exercise,
        base_scenario: &Scenario,
        parsed: &Spanned<DeTable<'_>>,
    ) -> Result<(), ScenarioError> {
        let all = entries(parsed.get_ref());
        let Some(DeValue::Array(tables)) =
            all.iter().find(|entry| entry.key == "faults").map(|entry| entry.value)
        else {
            return Ok(());
        };
        let mut scenario = base_scenario
            .with_settings(&Vec::from_iter(exercise.settings().chain(self.settings.clone())))?;
        for (fault, table) in self.faults.iter().zip(tables.iter()) {
            scenario = scenario.with_fault(fault).map_err(|error| {
                // The fault was reformatted as one line before parsing, so the error's span does
                // not match the student's file. Find the same key or value in the student's TOML
                // table.
                let snippet = fault.get(error.span.0..error.span.1).unwrap_or_default();
                let members = table.get_ref().as_table().map(entries).unwrap_or_default();
                let is_match = |entry: &&SpannedEntry<'_>| {
                    entry.key == snippet
                        || snippet.trim_matches('"') == text_of(source, entry).trim_matches('"')
                };
                let span = members
                    .iter()
                    .find(is_match)
                    .map_or_else(|| table.span(), |entry| entry.span.clone());
                source.relocate_error(&span, error)
            })?;
        }
        Ok(())
    }
}

/// Returns the entries of a table in file order.
fn entries<'a>(table: &'a DeTable<'a>) -> Vec<SpannedEntry<'a>> {
    let mut entries: Vec<_> = table
        .iter()
        .map(|(key, value)| SpannedEntry {
            key: key.get_ref(),
            key_span: key.span(),
            value: value.get_ref(),
            span: value.span(),
        })
        .collect();
    entries.stable_sort_by_key(|entry| entry.key_span.start);
    entries
}

fn text_of<'a>(source: AnswerSource<'a>, entry: &SpannedEntry<'_>) -> &'a str {
    source.text.get(entry.span.clone()).unwrap_or_default()
}

fn help_for_key(exercise: &Exercise, key: &str) -> String {
    let allowed = &exercise.may;
    // A common error is to write a setting outside the `[set]` table.
    if allowed.set.iter().any(|known| known == key || known.ends_with(&format!(".{key}"))) {
        return format!(
            "put settings below a [set] line, such as {:?} = …",
            allowed.set.first().map_or(key, String::as_str)
        );
    }
    let parts = [
        ("set", !allowed.set.is_empty()),
        ("seed", allowed.seed),
        ("faults", !allowed.faults.is_empty()),
    ];
    let parts = [("cause", exercise.on_call.is_some())].into_iter().chain(parts);
    let parts: Vec<_> = parts.chain(allowed.say.as_deref().map(|key| (key, true))).collect();
    let parts: Vec<_> = parts
        .iter()
        .filter(|(_, is_allowed)| *is_allowed)
        .map(|(name, _)| format!("`{name}`"))
        .collect();
    format!("this exercise accepts {}", parts.join(" and "))
}

/// Checks the cause or the target that an answer names. An empty string means that the student has
/// not chosen yet.
fn check_choice(
    source: AnswerSource<'_>,
    exercise: &Exercise,
    entry: &SpannedEntry<'_>,
) -> Result<(), ScenarioError> {
    let choices = exercise.on_call.as_ref().map(|task| task.choices(entry.key)).unwrap_or_default();
    match entry.value {
        DeValue::String(text) if text.is_empty() || choices.contains(&text.as_ref()) => Ok(()),
        _ if choices.is_empty() => {
            Err(source.error(&entry.span, "this exercise has no targets", "remove this line"))
        }
        _ => Err(source.error(
            &entry.span,
            format!("unknown {}", entry.key),
            format!("choose one of {}", choices.join(", ")),
        )),
    }
}

fn parse_explanation(
    source: AnswerSource<'_>,
    entry: &SpannedEntry<'_>,
) -> Result<String, ScenarioError> {
    match entry.value {
        DeValue::String(text) if text.chars().count() <= REASON_MAX => {
            Ok(text.split_whitespace().collect::<Vec<_>>().join(" "))
        }
        DeValue::String(_) => Err(source.error(
            &entry.span,
            format!("`because` is longer than {REASON_MAX} characters"),
            "two sentences are enough",
        )),
        _ => Err(source.error(
            &entry.span,
            "`because` must be a string",
            "for example: because = \"the leader waits for the followers\"",
        )),
    }
}

fn parse_integer(entry: &SpannedEntry<'_>) -> Option<u64> {
    let DeValue::Integer(number) = entry.value else { return None };
    u64::from_str_radix(number.as_str(), number.radix()).ok()
}

fn parse_numeric_answer(
    source: AnswerSource<'_>,
    entry: &SpannedEntry<'_>,
) -> Result<u64, ScenarioError> {
    parse_integer(entry).ok_or_else(|| {
        source.error(
            &entry.span,
            format!("`{}` must be a non-negative integer", entry.key),
            "write the number without quotes",
        )
    })
}

fn parse_seed(source: AnswerSource<'_>, entry: &SpannedEntry<'_>) -> Result<u64, ScenarioError> {
    parse_integer(entry).ok_or_else(|| {
        source.error(
            &entry.span,
            "`seed` must be a non-negative integer",
            "for example, 7 or 0x2a17",
        )
    })
}

fn parse_settings(
    source: AnswerSource<'_>,
    exercise: &Exercise,
    base_scenario: &Scenario,
    table: &SpannedEntry<'_>,
) -> Result<Vec<(String, String)>, ScenarioError> {
    let DeValue::Table(given) = table.value else {
        let example = exercise.may.set.first().map_or("", String::as_str);
        return Err(source.error(
            &table.span,
            "`set` must be a table",
            format!("write a [set] line, followed by {example:?} = …"),
        ));
    };
    let mut settings: Vec<(String, String)> = Vec::new();
    for entry in entries(given) {
        // An answer that was saved earlier may use the former name of a setting.
        if !exercise.may.set.contains(&tribunal_core::scenario::current_setting_name(entry.key)) {
            // Setting keys contain dots, so TOML parses an unquoted key as nested tables.
            let is_split = matches!(entry.value, DeValue::Table(_));
            let all = exercise.may.set.iter().map(String::as_str);
            let help = match nearest(entry.key, all.clone()) {
                _ if exercise.may.say.as_deref() == Some(entry.key) => {
                    "this key is not a setting; move it above the [set] line".to_owned()
                }
                _ if is_split => format!(
                    "write the whole key in quotes: {:?}",
                    all.clone().next().unwrap_or_default()
                ),
                Some(suggestion) => format!("did you mean `{suggestion}`?"),
                None => format!("you can change {}", all.collect::<Vec<_>>().join(", ")),
            };
            return Err(source.error(
                &entry.key_span,
                format!("you cannot change `{}` in this exercise", entry.key),
                help,
            ));
        }
        let value = match entry.value {
            DeValue::String(text) => text.to_string(),
            DeValue::Boolean(boolean) => boolean.to_string(),
            DeValue::Float(number) => number.as_str().to_owned(),
            // Convert to decimal, because TOML accepts forms such as 0x10 that Kafka does not.
            DeValue::Integer(number) => i64::from_str_radix(number.as_str(), number.radix())
                .map_err(|_| source.error(&entry.span, "the number is too large", ""))?
                .to_string(),
            _ => {
                return Err(source.error(
                    &entry.span,
                    format!("`{}` must be a string or a number", entry.key),
                    "",
                ));
            }
        };
        settings.push((entry.key.to_owned(), value));
        // Validate each setting together with the preceding settings, because some settings
        // constrain each other.
        base_scenario
            .with_settings(&Vec::from_iter(exercise.settings().chain(settings.clone())))
            .map_err(|error| source.relocate_error(&entry.span, error))?;
    }
    Ok(settings)
}

fn parse_faults(
    source: AnswerSource<'_>,
    exercise: &Exercise,
    list: &SpannedEntry<'_>,
    values: &toml::Table,
) -> Result<Vec<String>, ScenarioError> {
    let help = "start each fault with a `[[faults]]` line";
    let DeValue::Array(tables) = list.value else {
        return Err(source.error(&list.key_span, "`faults` must be a list of tables", help));
    };
    if tables.len() > FAULTS_MAX {
        return Err(source.error(
            &list.key_span,
            format!("an answer can have at most {FAULTS_MAX} faults"),
            "this exercise needs only a few faults",
        ));
    }
    let mut faults = Vec::new();
    let kinds =
        exercise.may.faults.iter().map(|kind| format!("`{kind}`")).collect::<Vec<_>>().join(" or ");
    for (index, fault) in tables.iter().enumerate() {
        let DeValue::Table(table) = fault.get_ref() else {
            return Err(source.error(&fault.span(), "a fault must be a table", help));
        };
        let mut parts = Vec::new();
        if table.iter().all(|(key, _)| is_timing_key(key.get_ref())) {
            return Err(source.error(
                &fault.span(),
                "this fault has no action",
                format!("add {kinds}"),
            ));
        }
        for entry in entries(table) {
            check_fault(source, exercise, &kinds, &entry)?;
            let value = values.get("faults").and_then(|faults| faults.get(index)?.get(entry.key));
            parts.push(format!(
                "{} = {}",
                entry.key,
                value.map(toml::Value::to_string).unwrap_or_default()
            ));
        }
        faults.push(parts.join(", "));
    }
    Ok(faults)
}

/// Returns whether a key of `[[faults]]` says when a fault starts or ends.
pub(super) fn is_timing_key(key: &str) -> bool {
    ["at", "after", "delay-after", "heal"].contains(&key) || Ending::KEYS.contains(&key)
}

/// Checks that a fault is of an allowed kind and targets one process. Otherwise, a single fault
/// could stop the whole cluster.
fn check_fault(
    source: AnswerSource<'_>,
    exercise: &Exercise,
    kinds: &str,
    entry: &SpannedEntry<'_>,
) -> Result<(), ScenarioError> {
    if is_timing_key(entry.key) {
        return Ok(());
    }
    if !exercise.may.faults.iter().any(|kind| kind == entry.key) {
        let help = format!("use {kinds}, with a time such as `at = \"1.2s\"`");
        return Err(source.error(
            &entry.key_span,
            format!("this exercise does not allow `{}` faults", entry.key),
            help,
        ));
    }
    // The list in a link fault such as `cut` names the two sides of one link.
    let is_multi_process =
        |text: &str| MULTI_PROCESS_TARGETS.iter().any(|role| text.trim().starts_with(role));
    let is_single_process = match entry.value {
        DeValue::String(target) => !is_multi_process(target),
        DeValue::Array(_) => FaultKind::from_key(entry.key).is_some_and(FaultKind::is_link),
        _ => true,
    };
    if is_single_process {
        Ok(())
    } else {
        Err(source.error(
            &entry.span,
            "in this exercise, a fault must target exactly one process",
            "add a separate fault for each process",
        ))
    }
}
