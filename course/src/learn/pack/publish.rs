//! Selects the part of a pack that a web page may contain.

use std::collections::BTreeMap;

use toml::{Table, Value};

use super::{BUILT_IN_FILES, EARLIER_SCENARIOS, MANIFEST, Pack, PackError, variables};

impl Pack {
    /// Returns the files of the exercises that a browser can grade, keyed by their paths. The files
    /// contain no answers and nothing from `private`.
    pub fn public_files(&self) -> Result<BTreeMap<String, String>, PackError> {
        let mut exercises = self.exercises(None)?;
        exercises.retain(|exercise| !exercise.is_lab() && exercise.rust.is_none());
        if exercises.is_empty() {
            return Err(self.0.error(
                MANIFEST,
                "the pack has only labs and Rust exercises, which a browser cannot grade",
            ));
        }
        let mut files = BTreeMap::new();
        for exercise in exercises.iter().filter(|exercise| exercise.pack.is_same(self)) {
            let directory = if exercise.shop.is_some() { "shop/" } else { "" };
            let path = format!("{directory}{}.toml", exercise.id);
            let text = without_answers(self.file(&path).unwrap_or_default())
                .map_err(|error| self.0.error(&path, error))?;
            for name in exercise
                .goals
                .iter()
                .filter_map(|goal| goal.story.as_ref())
                .chain([&exercise.story])
            {
                if name.starts_with("private/") {
                    return Err(self.0.error(
                        &path,
                        format!("a web page cannot use {name}; move it to `scenarios`"),
                    ));
                }
                files.extend(self.file(name).map(|text| (name.clone(), text.to_owned())));
            }
            files.insert(path, text);
        }
        // A variable can select another scenario for another student.
        for (name, text) in self.files_in("scenarios/") {
            files.insert(format!("scenarios/{name}"), text.to_owned());
        }
        if self.stored_revision(self.version()).is_some() {
            for (path, text) in BUILT_IN_FILES {
                if path.starts_with(EARLIER_SCENARIOS) {
                    files.insert((*path).to_owned(), (*text).to_owned());
                }
            }
        }
        let mut manifest: Table = self
            .file(MANIFEST)
            .unwrap_or_default()
            .parse()
            .map_err(|error| self.0.error(MANIFEST, error))?;
        for assignment in
            manifest.get_mut("assignments").and_then(Value::as_array_mut).into_iter().flatten()
        {
            if let Some(Value::Array(ids)) = assignment.get_mut("exercises") {
                ids.retain(|id| exercises.iter().any(|exercise| id.as_str() == Some(exercise.id)));
            }
        }
        files.insert(MANIFEST.to_owned(), manifest.to_string());
        Self::from_public_files(files.clone())?.exercises(None)?;
        Ok(files)
    }
}

/// Removes an exercise's answers, its comments and the formulas that only its answers use.
fn without_answers(text: &str) -> Result<String, toml::de::Error> {
    // A placeholder in place of an integer is not valid TOML, so a unique number stands for it.
    let mut unused = (918_270_001_u32..u32::MAX)
        .step_by(10)
        .map(|it| it.to_string())
        .filter(|it| !text.contains(it));
    let mut numbers: BTreeMap<String, String> = BTreeMap::new();
    let masked = variables::replace(text, |name| {
        Some(numbers.entry(name.to_owned()).or_insert(unused.next()?).clone())
    });
    let mut file: Table = masked.parse()?;
    file.retain(|key, _| !["solution", "reasoned", "wrong", "starter-fails"].contains(&key));
    if let Some(Value::Table(causes)) = file.get_mut("on-call").and_then(|it| it.get_mut("causes"))
    {
        for cause in causes.iter_mut().filter_map(|(_, cause)| cause.as_table_mut()) {
            cause.remove("fix");
        }
    }
    let public = file.to_string();
    while let Some(Value::Table(variables)) = file.get_mut("variables") {
        let before = variables.clone();
        variables.retain(|name, definition| {
            definition.is_array()
                || numbers.get(name).is_some_and(|number| public.contains(number))
                || before.values().filter_map(Value::as_str).any(|formula| formula.contains(name))
        });
        if variables.len() == before.len() {
            break;
        }
    }
    Ok(numbers
        .iter()
        .fold(file.to_string(), |text, (name, number)| text.replace(number, &format!("@{name}@"))))
}
