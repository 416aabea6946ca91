//! The clients that one table defines with `count`, each with its settings from `except`.

use std::collections::BTreeMap;

use crate::change::{Change, Scope, apply};
use crate::file::{ConsumerEntry, ProducerEntry, ScenarioFile, Settings};
use crate::problem::{At, Checked, KeyPath, Problem, Problems, Step, key};
use crate::resolve::client_names::names_of;

/// One of the clients that a table defines.
pub(crate) struct Member<'a, T> {
    /// The table, with the client's own settings applied.
    pub entry: At<'a, T>,
    pub name: String,
    /// The client's zero-based index within the table.
    pub index: u64,
    exception: Option<&'a Exception>,
}

impl<T> Member<'_, T> {
    /// Returns whether `except` sets a key of the table at `path` for this client.
    pub(crate) fn has_own(&self, path: &[Step], key: &str) -> bool {
        let own = [path.get(2..).unwrap_or_default(), &[key.into()]].concat();
        self.exception.is_some_and(|it| it.written.iter().any(|(written, _)| *written == own))
    }

    /// Points a problem to the setting in `except` that causes it, if there is one.
    pub(crate) fn blame(&self, problem: Problem) -> Problem {
        let mut written = self.exception.iter().flat_map(|exception| &exception.written);
        let own = problem.path.get(2..).unwrap_or_default();
        match written.rfind(|(path, _)| own.starts_with(path)) {
            Some((_, origin)) => Problem { path: origin.clone(), ..problem },
            None => problem,
        }
    }
}

struct Exception {
    /// A file that contains only the client's table.
    file: ScenarioFile,
    /// The path of each changed key within that table, and the path of the setting that changed it.
    written: Vec<(KeyPath, KeyPath)>,
}

/// The clients that have their own settings, by name.
#[derive(Default)]
pub(crate) struct Members(BTreeMap<String, Exception>);

impl Members {
    pub(crate) fn new(file: At<'_, ScenarioFile>, problems: &mut Problems) -> Self {
        let mut members = Self::default();
        for entry in key!(file.producers).items() {
            for (name, settings) in key!(entry.except).entries() {
                let producers =
                    vec![ProducerEntry { except: Default::default(), ..entry.value.clone() }];
                let alone = ScenarioFile { producers, ..ScenarioFile::default() };
                let scope = Scope::Producer(entry.id.clone());
                problems.keep(members.add(name, settings, alone, &scope, entry.count));
            }
        }
        for entry in key!(file.consumers).items() {
            for (name, settings) in key!(entry.except).entries() {
                let consumers =
                    vec![ConsumerEntry { except: Default::default(), ..entry.value.clone() }];
                let alone = ScenarioFile { consumers, ..ScenarioFile::default() };
                let scope = Scope::Consumer(entry.id.clone());
                problems.keep(members.add(name, settings, alone, &scope, entry.count));
            }
        }
        members
    }

    fn add(
        &mut self,
        name: &str,
        settings: At<'_, Settings>,
        mut file: ScenarioFile,
        scope: &Scope,
        count: Option<u16>,
    ) -> Checked<()> {
        let id = scope.name().unwrap_or_default();
        if count.is_none() || !names_of(id, count).iter().any(|member| member == name) {
            let error =
                settings.error(format!("`{name}` is not one of this table's clients")).in_key();
            return Err(error.help(format!("`count` defines the clients {id}-1, {id}-2 and so on")));
        }
        let origins = Vec::from_iter(settings.entries().map(|(_, value)| value.location.path()));
        let changes = settings
            .iter()
            .map(|(key, value)| Change::in_scope(scope.clone(), key, &value.to_string()));
        let applied = apply(&mut file, &Vec::from_iter(changes)).map_err(|problem| {
            let origin = problem.setting.and_then(|index| origins.get(usize::from(index)));
            let path = origin.cloned().unwrap_or_else(|| settings.location.path());
            Problem { path, setting: None, ..problem }
        })?;
        let written = applied.written.into_iter().map(|path| path.into_iter().skip(2).collect());
        self.0.insert(name.to_owned(), Exception { file, written: written.zip(origins).collect() });
        Ok(())
    }

    pub(crate) fn producers<'a>(
        &'a self,
        entry: At<'a, ProducerEntry>,
    ) -> Vec<Member<'a, ProducerEntry>> {
        self.list(entry, names_of(&entry.id, entry.count), |file| &file.producers)
    }

    pub(crate) fn consumers<'a>(
        &'a self,
        entry: At<'a, ConsumerEntry>,
    ) -> Vec<Member<'a, ConsumerEntry>> {
        self.list(entry, names_of(&entry.id, entry.count), |file| &file.consumers)
    }

    fn list<'a, T>(
        &'a self,
        entry: At<'a, T>,
        names: Vec<String>,
        tables: fn(&ScenarioFile) -> &Vec<T>,
    ) -> Vec<Member<'a, T>> {
        let member = |(index, name): (u64, String)| {
            let exception = self.0.get(&name);
            let own = exception.and_then(|exception| tables(&exception.file).first());
            Member { entry: own.map_or(entry, |own| entry.part(own)), name, index, exception }
        };
        (0..).zip(names).map(member).collect()
    }
}
