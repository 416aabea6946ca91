//! Reads a student's file. It may have only what its exercise allows; anything else is a mistake with its place and a suggestion.

use std::ops::Range;

use toml::Spanned;
use toml::de::{DeTable, DeValue};
use tribunal::config::nearest;
use tribunal::scenario::{Mistake, Scenario};

use super::exercise::Exercise;
use super::shop;

/// More faults than any exercise needs. Each one reads the scenario again.
const FAULTS_MAX: usize = 40;

/// The longest reason in letters: a teacher reads one for each answer.
const REASON_MAX: usize = 500;

/// The keys of a fault that say when it begins and ends, as in `[[faults]]` of a scenario.
const TIMES: &[&str] = &["at", "after", "delay-after", "restart-after", "resume-after", "heal-after", "heal"];

/// Roles that may be several processes.
const CROWDS: &[&str] = &["followers(", "controllers", "voters-but-leader", "members(", "rack(", "region("];

/// What a student has written.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StudentAnswer {
    pub seed: Option<u64>,
    /// As for `--set`.
    pub settings: Vec<(String, String)>,
    /// As for `--fault`.
    pub faults: Vec<String>,
    /// The number that the exercise asks for.
    pub said: Option<u64>,
    /// The student's reason, for the teacher. It is not graded.
    pub because: Option<String>,
    /// The text of an answer in Rust.
    pub code: String,
    /// The whole scenario, if the answer is the student's shop.
    pub scenario: Option<String>,
    /// The name of its file, for messages.
    pub file: String,
}

/// A key and its value with their places.
struct WrittenKey<'a> {
    key: &'a str,
    key_span: Range<usize>,
    value: &'a DeValue<'a>,
    span: Range<usize>,
}

/// The text of a student's file, for messages.
#[derive(Clone, Copy)]
pub(super) struct StudentText<'a> {
    pub(super) file: &'a str,
    pub(super) text: &'a str,
}

impl StudentText<'_> {
    pub(super) fn mistake(self, span: &Range<usize>, message: impl Into<String>, help: impl Into<String>) -> Mistake {
        let inside = |at: usize| (0..=at.min(self.text.len())).rev().find(|at| self.text.is_char_boundary(*at)).unwrap_or(0);
        let (start, end) = (inside(span.start), inside(span.end));
        let before = self.text.get(..start).unwrap_or_default();
        let line = before.matches('\n').count() + 1;
        let column = before.rsplit('\n').next().unwrap_or_default().chars().count() + 1;
        let small = |number: usize| u32::try_from(number).unwrap_or(u32::MAX);
        Mistake {
            file: self.file.to_owned(),
            line: small(line),
            column: small(column),
            span: (start, end.max(start)),
            message: message.into(),
            help: Some(help.into()).filter(|help| !help.is_empty()),
            source_text: self.text.to_owned(),
        }
    }

    /// A mistake that the reader of scenarios found in what was written here.
    fn moved(self, span: &Range<usize>, mistake: Mistake) -> Mistake {
        self.mistake(span, mistake.message, mistake.help.unwrap_or_default())
    }
}

impl StudentAnswer {
    /// Reads the text of a student's file. `story` is the scenario of the exercise; `file` is named in messages.
    ///
    /// Errors: the first mistake. An answer in Rust is read by the compiler, when it is graded.
    pub fn read(exercise: &Exercise, story: &Scenario, file: &str, text: &str) -> Result<Self, Mistake> {
        if exercise.rust.is_some() {
            return Ok(Self { code: text.to_owned(), file: file.to_owned(), ..Self::default() });
        }
        if exercise.shop.is_some() {
            let scenario = Some(shop::read(exercise, file, text)?);
            return Ok(Self { scenario, file: file.to_owned(), ..Self::default() });
        }
        let source = StudentText { file, text };
        let not_toml = |error: toml::de::Error| {
            let message = error.message().trim();
            let help = if message.contains("duplicate key") {
                "each fault begins with a line [[faults]] of its own, and each setting has one line"
            } else {
                "values that are words or times are in quotes: \"all\", \"1.2s\""
            };
            source.mistake(&error.span().unwrap_or(0..0), format!("this is not TOML: {message}"), help)
        };
        let parsed = DeTable::parse(text).map_err(not_toml)?;
        // The same values once more, because these print themselves on one line.
        let values: toml::Table = text.parse().map_err(not_toml)?;
        let mut answer = Self::default();
        for entry in entries(parsed.get_ref()) {
            match entry.key {
                "set" if !exercise.may.set.is_empty() => answer.settings = settings(source, exercise, story, &entry)?,
                "seed" if exercise.may.seed => answer.seed = Some(seed(source, &entry)?),
                "faults" if !exercise.may.faults.is_empty() => answer.faults = faults(source, exercise, &entry, &values)?,
                "because" => answer.because = Some(because(source, &entry)?),
                key if exercise.may.say.as_deref() == Some(key) => answer.said = Some(said(source, &entry)?),
                key => {
                    return Err(source.mistake(
                        &entry.key_span,
                        format!("this exercise has no `{key}`"),
                        help_for_key(exercise, key),
                    ));
                }
            }
        }
        answer.check_faults(source, story, &parsed)?;
        Ok(answer)
    }

    /// The same answer with each number in its settings lowered by this much.
    pub(super) fn lowered(&self, by: u64) -> Self {
        let lower =
            |value: &String| value.parse().map_or_else(|_| value.clone(), |number: u64| number.saturating_sub(by).to_string());
        Self { settings: self.settings.iter().map(|(key, value)| (key.clone(), lower(value))).collect(), ..self.clone() }
    }

    /// Each fault with the settings, since a fault may be about a partition that they make.
    fn check_faults(&self, source: StudentText<'_>, story: &Scenario, parsed: &Spanned<DeTable<'_>>) -> Result<(), Mistake> {
        let all = entries(parsed.get_ref());
        let Some(DeValue::Array(tables)) = all.iter().find(|entry| entry.key == "faults").map(|entry| entry.value) else {
            return Ok(());
        };
        let mut scenario = story.with_settings(&self.settings)?;
        for (fault, table) in self.faults.iter().zip(tables.iter()) {
            scenario = scenario.with_fault(fault).map_err(|mistake| {
                // The mistake is in the line that was made of the table. The value that it is about stands in both.
                let written = fault.get(mistake.span.0..mistake.span.1).unwrap_or_default();
                let members = table.get_ref().as_table().map(entries).unwrap_or_default();
                let is_meant = |entry: &&WrittenKey<'_>| {
                    entry.key == written || written.trim_matches('"') == text_of(source, entry).trim_matches('"')
                };
                let span = members.iter().find(is_meant).map_or_else(|| table.span(), |entry| entry.span.clone());
                source.moved(&span, mistake)
            })?;
        }
        Ok(())
    }
}

/// The entries of a table in the order of the file.
fn entries<'a>(table: &'a DeTable<'a>) -> Vec<WrittenKey<'a>> {
    let mut entries: Vec<_> = table
        .iter()
        .map(|(key, value)| WrittenKey { key: key.get_ref(), key_span: key.span(), value: value.get_ref(), span: value.span() })
        .collect();
    entries.sort_by_key(|entry| entry.key_span.start);
    entries
}

fn text_of<'a>(source: StudentText<'a>, entry: &WrittenKey<'_>) -> &'a str {
    source.text.get(entry.span.clone()).unwrap_or_default()
}

fn help_for_key(exercise: &Exercise, key: &str) -> String {
    let may = &exercise.may;
    // The key of a setting without its table is the usual slip.
    if may.set.iter().any(|known| known == key || known.ends_with(&format!(".{key}"))) {
        return format!("settings are below a line [set], such as {:?} = …", may.set.first().map_or(key, String::as_str));
    }
    let parts = [("set", !may.set.is_empty()), ("seed", may.seed), ("faults", !may.faults.is_empty())];
    let parts: Vec<_> = parts.into_iter().chain(may.say.as_deref().map(|key| (key, true))).collect();
    let parts: Vec<_> = parts.iter().filter(|(_, is_allowed)| *is_allowed).map(|(name, _)| format!("`{name}`")).collect();
    format!("it has {}", parts.join(" and "))
}

fn because(source: StudentText<'_>, entry: &WrittenKey<'_>) -> Result<String, Mistake> {
    match entry.value {
        DeValue::String(text) if text.chars().count() <= REASON_MAX => Ok(text.split_whitespace().collect::<Vec<_>>().join(" ")),
        DeValue::String(_) => {
            Err(source.mistake(&entry.span, format!("`because` is longer than {REASON_MAX} letters"), "two sentences are enough"))
        }
        _ => Err(source.mistake(&entry.span, "`because` must be a text", "such as because = \"the others wait for it\"")),
    }
}

fn whole(entry: &WrittenKey<'_>) -> Option<u64> {
    let DeValue::Integer(number) = entry.value else { return None };
    u64::from_str_radix(number.as_str(), number.radix()).ok()
}

fn said(source: StudentText<'_>, entry: &WrittenKey<'_>) -> Result<u64, Mistake> {
    whole(entry)
        .ok_or_else(|| source.mistake(&entry.span, format!("`{}` must be a whole number from 0 on", entry.key), "without quotes"))
}

fn seed(source: StudentText<'_>, entry: &WrittenKey<'_>) -> Result<u64, Mistake> {
    whole(entry).ok_or_else(|| source.mistake(&entry.span, "`seed` must be a whole number from 0 on", "such as 7 or 0x2a17"))
}

fn settings(
    source: StudentText<'_>,
    exercise: &Exercise,
    story: &Scenario,
    table: &WrittenKey<'_>,
) -> Result<Vec<(String, String)>, Mistake> {
    let DeValue::Table(given) = table.value else {
        let example = exercise.may.set.first().map_or("", String::as_str);
        return Err(source.mistake(&table.span, "`set` must be a table", format!("a line [set], and below it {example:?} = …")));
    };
    let mut settings: Vec<(String, String)> = Vec::new();
    for entry in entries(given) {
        if !exercise.may.set.iter().any(|known| known == entry.key) {
            // Keys have dots: without quotes they are tables in tables.
            let is_split = matches!(entry.value, DeValue::Table(_));
            let all = exercise.may.set.iter().map(String::as_str);
            let help = match nearest(entry.key, all.clone()) {
                _ if exercise.may.say.as_deref() == Some(entry.key) => "it is no setting: write it above the line [set]".to_owned(),
                _ if is_split => format!("write the whole key in quotes: {:?}", all.clone().next().unwrap_or_default()),
                Some(meant) => format!("did you mean `{meant}`?"),
                None => format!("it may change {}", all.collect::<Vec<_>>().join(", ")),
            };
            return Err(source.mistake(&entry.key_span, format!("this exercise does not change `{}`", entry.key), help));
        }
        let value = match entry.value {
            DeValue::String(text) => text.to_string(),
            DeValue::Boolean(truth) => truth.to_string(),
            DeValue::Float(number) => number.as_str().to_owned(),
            // TOML has numbers such as 0x10, which Kafka does not read.
            DeValue::Integer(number) => i64::from_str_radix(number.as_str(), number.radix())
                .map_err(|_| source.mistake(&entry.span, "the number is too large", ""))?
                .to_string(),
            _ => return Err(source.mistake(&entry.span, format!("`{}` must be a string or a number", entry.key), "")),
        };
        settings.push((entry.key.to_owned(), value));
        // With those before it: some settings limit each other.
        story.with_settings(&settings).map_err(|mistake| source.moved(&entry.span, mistake))?;
    }
    Ok(settings)
}

fn faults(
    source: StudentText<'_>,
    exercise: &Exercise,
    list: &WrittenKey<'_>,
    values: &toml::Table,
) -> Result<Vec<String>, Mistake> {
    let help = "each fault is a table below a line `[[faults]]`";
    let DeValue::Array(tables) = list.value else {
        return Err(source.mistake(&list.key_span, "`faults` must be a list of tables", help));
    };
    if tables.len() > FAULTS_MAX {
        return Err(source.mistake(&list.key_span, format!("more than {FAULTS_MAX} faults"), "a few are enough"));
    }
    let mut faults = Vec::new();
    let kinds = exercise.may.faults.iter().map(|kind| format!("`{kind}`")).collect::<Vec<_>>().join(" or ");
    for (index, fault) in tables.iter().enumerate() {
        let DeValue::Table(table) = fault.get_ref() else {
            return Err(source.mistake(&fault.span(), "a fault must be a table", help));
        };
        let mut parts = Vec::new();
        if table.iter().all(|(key, _)| TIMES.contains(&key.get_ref().as_ref())) {
            return Err(source.mistake(&fault.span(), "this fault does nothing", format!("add {kinds}")));
        }
        for entry in entries(table) {
            check_fault(source, exercise, &kinds, &entry)?;
            let value = values.get("faults").and_then(|faults| faults.get(index)?.get(entry.key));
            parts.push(format!("{} = {}", entry.key, value.map(toml::Value::to_string).unwrap_or_default()));
        }
        faults.push(parts.join(", "));
    }
    Ok(faults)
}

/// One fault is one thing that happens to one process: else a single one could stop the whole cluster.
fn check_fault(source: StudentText<'_>, exercise: &Exercise, kinds: &str, entry: &WrittenKey<'_>) -> Result<(), Mistake> {
    if TIMES.contains(&entry.key) {
        return Ok(());
    }
    if !exercise.may.faults.iter().any(|kind| kind == entry.key) {
        let help = format!("a fault here is {kinds}, with a time such as `at = \"1.2s\"`");
        return Err(source.mistake(&entry.key_span, format!("this exercise has no fault `{}`", entry.key), help));
    }
    // A cut is between two sides, so its target is a list in any case.
    let is_crowd = |text: &str| CROWDS.iter().any(|role| text.trim().starts_with(role));
    let is_one = match entry.value {
        DeValue::String(target) => !is_crowd(target),
        DeValue::Array(_) => entry.key == "cut",
        _ => true,
    };
    if is_one {
        Ok(())
    } else {
        Err(source.mistake(&entry.span, "a fault here strikes one process", "write one more fault for another process"))
    }
}
