//! The programs that a container runs.

use std::path::PathBuf;

use super::super::{Environment, contains_any, is_listed};
use crate::import::inventory::{Entry, Location};

/// A text, and the line on which it starts.
#[derive(Clone)]
pub(in super::super) struct Word {
    pub text: String,
    pub location: Location,
}

impl Word {
    pub fn new(text: &str, location: &Location) -> Self {
        Self { text: text.to_owned(), location: location.clone() }
    }
}

#[derive(Default)]
pub(in super::super) struct Trace {
    pub calls: Vec<Call>,
    pub unread: Vec<UnreadScript>,
    /// The exported variables when the command calls the image's start script.
    pub broker_environment: Option<Environment>,
}

/// A script that is missing or was not understood.
pub(in super::super) struct UnreadScript {
    pub name: String,
    pub location: Location,
    pub mentions_change: bool,
}

/// One run of a program, with expanded arguments.
#[derive(Clone)]
pub(in super::super) struct Call {
    pub command: Word,
    pub arguments: Vec<Word>,
    /// The redirected files and the here documents.
    pub redirections: Vec<Word>,
    /// The here document or here string on standard input.
    pub input: Option<Word>,
    pub writes_file: bool,
    pub directory: PathBuf,
    /// Whether the call depends on a condition that is only known at run time.
    pub is_conditional: bool,
}

impl Call {
    pub fn path(&self) -> &str {
        &self.command.text
    }

    /// Returns the name of the program without its directory and `.sh`.
    pub fn program(&self) -> &str {
        self.path().rsplit('/').next().unwrap_or_default().trim_end_matches(".sh")
    }

    /// Returns whether the program is the script with which an image configures and starts a
    /// broker.
    pub fn is_start_script(&self) -> bool {
        contains_any(
            self.path(),
            "/confluent/docker/run /confluent/docker/launch /kafka/docker/run \
             /kafka/docker/launch /scripts/kafka/run.sh",
        ) || is_listed("/run.sh start start-kafka.sh /usr/bin/start-kafka.sh", self.path())
    }

    pub fn text(&self) -> String {
        let words = [&self.command].into_iter().chain(&self.arguments).chain(&self.redirections);
        words.map(|word| word.text.as_str()).collect::<Vec<_>>().join(" ")
    }

    /// Pairs each option with its value, as Kafka's tools do. An argument that belongs to no option
    /// has an empty key.
    pub fn options(&self) -> Vec<Entry> {
        let is_option =
            |word: &Word| word.text.starts_with('-') && word.text.parse::<i64>().is_err();
        let mut options = Vec::new();
        let mut words = self.arguments.iter().peekable();
        while let Some(word) = words.next() {
            let (key, value) = match word.text.split_once('=') {
                // A backslash in folded YAML escapes a space, which turns the next option into an
                // ordinary argument.
                _ if word.text.trim_start().starts_with("--") && !is_option(word) => ("?", ""),
                _ if !is_option(word) => ("", word.text.as_str()),
                Some(pair) => pair,
                None => (
                    word.text.as_str(),
                    words
                        .next_if(|next| !is_option(next) && !next.text.starts_with(" --"))
                        .map_or("", |next| &next.text),
                ),
            };
            let key = if key.is_empty() {
                String::new()
            } else {
                format!("--{}", key.trim_start_matches('-'))
            };
            options.push(Entry::new(&key, value, word.location.clone()));
        }
        options
    }
}
