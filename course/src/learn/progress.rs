//! A student's progress, stored in a text file that can be edited by hand.
//!
//! ```text
//! passed 06-durable 2026-12-20
//! missed 06-durable 2026-12-21
//! answer 06-durable 8f3c21d09be4a716
//! best 06-durable ["alice","acks = \"all\""]
//! salted 06-durable alice
//! answered 03-offset-commits/0
//! hint 07-old-rule 2
//! chosen 09-slow-or-stuck
//! salt alice
//! pack ../week 1
//! ```
//!
//! Invariant: unrecognized lines are preserved.
//!
//! Invariant: a pass holds for the salt with which it was earned. A pass that was earned without a
//! salt holds for every salt, so that a student can give a name late.

use std::io;
use std::path::Path;

use tribunal_console::files;

use super::answer_files::{self, UnreadableFile};

/// The name of the progress file in the student's directory.
pub const FILE: &str = "tribunal-learn.txt";

const HEADER: &str = "# Your progress in `tribunal learn`. You can edit this file.";

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CourseProgress {
    lines: Vec<String>,
    /// The lines that the file had when it was last read.
    base: Vec<String>,
}

/// Returns the rest of a text that starts with `word`.
fn after_word<'a>(text: &'a str, word: &str) -> Option<&'a str> {
    let rest = text.trim().strip_prefix(word)?;
    (rest.is_empty() || rest.starts_with(char::is_whitespace)).then(|| rest.trim())
}

impl CourseProgress {
    /// Reads the progress file. Returns an error if the file exists but cannot be read, in which
    /// case the caller must not overwrite it.
    pub fn read(directory: &Path) -> Result<Self, UnreadableFile> {
        match answer_files::read(&directory.join(FILE)) {
            Ok(text) => Ok(Self::parse(&text)),
            Err(UnreadableFile::Missing(_)) => Ok(Self::default()),
            Err(other) => Err(other),
        }
    }

    pub fn write(&self, directory: &Path) -> io::Result<()> {
        std::fs::create_dir_all(directory)?;
        files::update(&directory.join(FILE), &format!("{}\n", self.lines.join("\n")))
    }

    pub(crate) fn parse(text: &str) -> Self {
        let lines = Vec::from_iter(answer_files::lines(text).map(str::to_owned));
        Self { base: lines.clone(), lines }
    }

    /// Writes this process's changes, and keeps those that another terminal or a browser has made
    /// since the file was read.
    pub(crate) fn save(&mut self, directory: &Path) -> io::Result<()> {
        if self.lines == self.base {
            return Ok(());
        }
        std::fs::create_dir_all(directory)?;
        // The file itself is replaced, so its directory has the lock. Windows cannot lock one.
        let lock = std::fs::File::open(directory.join("."));
        let _ = lock.as_ref().map(std::fs::File::lock);
        let mut merged = Self::read(directory).map_err(io::Error::other)?;
        merged.lines.retain(|line| self.lines.contains(line) || !self.base.contains(line));
        for line in self.lines.iter().filter(|line| !self.base.contains(line)) {
            merged.lines.retain(|other| other != line);
            merged.lines.push(line.clone());
        }
        merged.write(directory)?;
        *self = Self { base: merged.lines.clone(), ..merged };
        Ok(())
    }

    /// Returns the salt and the text of the last answer that passed.
    fn stored_best(&self, id: &str) -> Option<(String, String)> {
        serde_json::from_str(self.value("best", id)?).ok()
    }

    /// Returns the last answer that passed with any salt.
    pub(crate) fn any_best(&self, id: &str) -> Option<String> {
        Some(self.stored_best(id)?.1)
    }

    /// Returns the last answer that passed with the current salt or without a salt. It counts
    /// whatever the student has tried since.
    #[must_use]
    pub fn best(&self, id: &str) -> Option<String> {
        let (salt, text) = self.stored_best(id)?;
        self.accepts_salt(&salt).then_some(text)
    }

    /// Returns whether a pass that was earned with `salt` counts.
    fn accepts_salt(&self, salt: &str) -> bool {
        salt.is_empty() || Some(salt) == self.salt()
    }

    /// Returns whether the student has a salt, but passed an exercise before choosing it.
    pub(crate) fn is_unsalted(&self, id: &str) -> bool {
        let best = self.stored_best(id).map(|(salt, _)| salt);
        let salt = best.as_deref().or_else(|| self.value("salted", id));
        self.salt().is_some() && self.is_passed(id) && salt == Some("")
    }

    pub(crate) fn set_unsalted_best(&mut self, id: &str, text: &str) {
        self.set("best", id, &serde_json::json!(["", text]).to_string());
    }

    pub(crate) fn set_best(&mut self, id: &str, text: &str) {
        let entry = serde_json::json!([self.salt().unwrap_or_default(), text]).to_string();
        if self.value("best", id) != Some(&entry) {
            self.set("best", id, &entry);
        }
    }

    /// Returns the questions of the chapters that the student has answered.
    pub(crate) fn answered(&self) -> impl Iterator<Item = &str> {
        self.lines.iter().filter_map(|line| Some(line.strip_prefix("answered ")?.trim()))
    }

    pub(crate) fn set_answered(&mut self, question: &str) {
        if self.value("answered", question).is_none() {
            self.set("answered", question, "");
        }
    }

    /// Returns the rest of the last line that starts with `key id`.
    fn value(&self, key: &str, id: &str) -> Option<&str> {
        self.lines.iter().rev().find_map(|line| after_word(after_word(line, key)?, id))
    }

    fn set(&mut self, key: &str, id: &str, value: &str) {
        if self.lines.is_empty() {
            self.lines.push(HEADER.to_owned());
        }
        self.remove(key, id);
        self.lines.push(format!("{key} {id} {value}").trim_end().to_owned());
    }

    fn remove(&mut self, key: &str, id: &str) {
        self.lines.retain(|line| {
            let mut tokens = line.split_whitespace();
            !(tokens.next() == Some(key) && tokens.next() == Some(id))
        });
    }

    #[must_use]
    pub fn is_passed(&self, id: &str) -> bool {
        self.best(id).is_some()
            || (self.value("passed", id).is_some()
                && !self.has_regressed(id)
                && !self.has_other_salt(id))
    }

    /// Returns whether the answer was last graded with another salt, and therefore for another task.
    pub(crate) fn has_other_salt(&self, id: &str) -> bool {
        self.value("salted", id).is_some_and(|salt| !self.accepts_salt(salt))
            && self.best(id).is_none()
    }

    fn record_salt(&mut self, id: &str) {
        match self.salt().map(str::to_owned) {
            Some(salt) => self.set("salted", id, &salt),
            None => self.remove("salted", id),
        }
    }

    /// Returns whether an answer that once passed has since been changed and now fails.
    #[must_use]
    pub fn has_regressed(&self, id: &str) -> bool {
        self.value("missed", id).is_some() && self.best(id).is_none()
    }

    /// Marks an exercise as passed, and returns whether its status changed. The date of the first
    /// pass is preserved.
    pub fn pass(&mut self, id: &str, date: &str) -> bool {
        let is_new = !self.is_passed(id);
        self.record_salt(id);
        self.remove("missed", id);
        if self.value("passed", id).is_none() {
            self.set("passed", id, date);
        }
        is_new
    }

    /// Marks a previously passing answer as failed, unless that answer is stored. Returns whether the
    /// exercise has lost its pass.
    pub fn mark_failed(&mut self, id: &str, date: &str) -> bool {
        let was_passed = (self.is_passed(id) || self.has_other_salt(id)) && self.best(id).is_none();
        if was_passed {
            self.record_salt(id);
            self.set("missed", id, date);
        }
        was_passed
    }

    /// Returns the hash of the last answer that passed.
    #[must_use]
    pub fn answer(&self, id: &str) -> Option<&str> {
        self.value("answer", id)
    }

    /// Stores the hash of a passing answer, and returns whether it differs from the previous hash.
    pub fn set_answer(&mut self, id: &str, hash: &str) -> bool {
        let is_new = self.answer(id) != Some(hash);
        if is_new {
            self.set("answer", id, hash);
        }
        is_new
    }

    /// Returns the number of hints that the student has seen.
    #[must_use]
    pub fn hints(&self, id: &str) -> usize {
        self.value("hint", id)
            .and_then(|rest| rest.split_whitespace().next()?.parse().ok())
            .unwrap_or(0)
    }

    pub fn set_hints(&mut self, id: &str, number: usize) {
        self.set("hint", id, &number.to_string());
    }

    /// Returns the salt, which determines the student's seeds.
    #[must_use]
    pub fn salt(&self) -> Option<&str> {
        self.global_value("salt")
    }

    pub fn set_salt(&mut self, salt: &str) {
        let former = self.salt().unwrap_or_default().to_owned();
        for line in self.lines.clone() {
            let mut words = line.split_whitespace();
            if let (Some("passed"), Some(id)) = (words.next(), words.next())
                && self.value("salted", id).is_none()
            {
                self.set("salted", id, &former);
            }
        }
        self.set_global_value("salt", salt);
    }

    /// Returns the directory of the exercise pack that the student has selected.
    #[must_use]
    pub fn pack(&self) -> Option<&str> {
        self.lines.iter().rev().find_map(|line| line.strip_prefix("pack ")).map(str::trim)
    }

    pub fn set_pack(&mut self, directory: &str) {
        self.set_global_value("pack", directory);
    }

    /// Returns the exercise that the student explicitly selected.
    #[must_use]
    pub fn chosen(&self) -> Option<&str> {
        self.global_value("chosen")
    }

    pub fn choose(&mut self, id: &str) {
        self.set_global_value("chosen", id);
    }

    /// Returns the value of a key that appears only once in the file.
    fn global_value(&self, key: &str) -> Option<&str> {
        self.lines.iter().rev().find_map(|line| after_word(line, key)).filter(|it| !it.is_empty())
    }

    fn set_global_value(&mut self, key: &str, value: &str) {
        if self.lines.is_empty() {
            self.lines.push(HEADER.to_owned());
        }
        self.lines.retain(|line| line.split_whitespace().next() != Some(key));
        self.lines.push(format!("{key} {value}").trim_end().to_owned());
    }

    /// Removes all progress for an exercise.
    pub fn reset(&mut self, id: &str) {
        self.remove("passed", id);
        self.remove("missed", id);
        self.remove("answer", id);
        self.remove("best", id);
        self.remove("hint", id);
        self.remove("salted", id);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_any_line_ends() {
        for end in ["\n", "\r\n", "\r"] {
            let text = format!("# notes{end}passed 06-durable 2026-12-20{end}");
            let progress = CourseProgress::parse(&text);
            assert_eq!(progress.lines, ["# notes", "passed 06-durable 2026-12-20"], "{end:?}");
        }
    }

    #[test]
    fn preserves_unknown_lines() {
        let text = "my notes\npassed 06-durable 2026-12-20\nhint 07-old-rule many\nhint\n";
        let mut progress = CourseProgress::parse(text);
        assert!(progress.is_passed("06-durable") && !progress.is_passed("06"));
        assert_eq!(progress.hints("07-old-rule"), 0);
        assert!(!progress.pass("06-durable", "2027-01-01"), "passing again keeps the first date");
        assert!(
            progress.mark_failed("06-durable", "2027-01-01") && !progress.is_passed("06-durable"),
            "a failed exercise no longer counts as passed"
        );
        assert!(
            progress.pass("06-durable", "2027-01-02") && !progress.has_regressed("06-durable"),
            "passing again clears the regression"
        );
        progress.set_hints("07-old-rule", 2);
        progress.reset("06-durable");
        progress.choose("06-durable");
        progress.choose("09-slow-or-stuck");
        assert_eq!((progress.chosen(), progress.salt()), (Some("09-slow-or-stuck"), None));
        assert_eq!(
            progress.lines,
            ["my notes", "hint", "hint 07-old-rule 2", "chosen 09-slow-or-stuck"]
        );
    }
}
