//! A sequence and its notation: `SUBJECT KEY=VALUE…; OPERATION ARGUMENT…; …`.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

use crate::subjects::{COMMON_SETTINGS, Subject};

/// The start of a key that configures the topic instead of the brokers.
const TOPIC_PREFIX: &str = "topic:";

#[derive(Clone)]
pub struct Script {
    pub subject: &'static Subject,
    pub settings: Vec<String>,
    pub steps: Vec<Step>,
}

#[derive(Clone)]
pub struct Step {
    pub operation: String,
    pub arguments: Vec<String>,
}

impl Script {
    pub fn broker_settings(&self) -> BTreeMap<&str, &str> {
        let defaults = COMMON_SETTINGS.iter().chain(self.subject.settings).copied();
        let own = self.settings.iter().map(String::as_str);
        let all = defaults.chain(own.filter(|setting| !setting.starts_with(TOPIC_PREFIX)));
        all.filter_map(|setting| setting.split_once('=')).collect()
    }

    pub fn topic_settings(&self) -> Vec<(&str, &str)> {
        let settings = self.settings.iter();
        settings.filter_map(|it| it.strip_prefix(TOPIC_PREFIX)?.split_once('=')).collect()
    }
}

impl Step {
    pub fn new(text: &str) -> Self {
        let mut words = text.split_whitespace().map(str::to_owned);
        Self { operation: words.next().unwrap_or_default(), arguments: words.collect() }
    }

    /// Returns an argument, or the empty string if the step has too few.
    pub fn word(&self, index: usize) -> &str {
        self.arguments.get(index).map_or("", String::as_str)
    }

    pub fn number<T: FromStr>(&self, index: usize) -> T {
        self.word(index).parse().unwrap_or_else(|_| panic!("`{self}` lacks a number"))
    }

    pub fn has(&self, word: &str) -> bool {
        self.arguments.iter().any(|argument| argument == word)
    }

    /// Returns the value of an argument of the form `key=value`.
    pub fn option(&self, key: &str) -> Option<&str> {
        self.arguments.iter().find_map(|argument| argument.strip_prefix(key)?.strip_prefix('='))
    }
}

impl FromStr for Script {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let mut steps = text.split(';').map(Step::new).filter(|step| !step.operation.is_empty());
        let head = steps.next().ok_or("the sequence is empty")?;
        let subject = Subject::named(&head.operation)?;
        Ok(Self { subject, settings: head.arguments, steps: steps.collect() })
    }
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.operation)?;
        self.arguments.iter().try_for_each(|argument| write!(f, " {argument}"))
    }
}

impl fmt::Display for Script {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.subject.name)?;
        self.settings.iter().try_for_each(|setting| write!(f, " {setting}"))?;
        self.steps.iter().try_for_each(|step| write!(f, "; {step}"))
    }
}
