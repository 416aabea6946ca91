//! Reads the student's `shop.toml`.
//!
//! The topics in it are the student's, and how clients are configured, commit and begin to read. The day is not: how many orders come, how
//! long one takes to pack, and when somebody starts are those of the exercise, and faults in the file do not count. Otherwise a shop
//! without customers would have no trouble.

use toml::{Table, Value};
use tribunal::scenario::{Mistake, Scenario};
use tribunal::trial::Trial;

use super::{Orders, ShopPiece, joined};
use crate::learn::answer::StudentText;
use crate::learn::exercise::Exercise;

/// The lists of a scenario that the shop has, and by which key their entries are told apart.
const LISTS: [(&str, &str, &str); 3] =
    [("topics", "name", "topic"), ("producers", "id", "producer"), ("consumers", "id", "consumer")];

/// What happens on an ordinary bad day: a broker and a packer crash.
const BAD_DAY: [&str; 2] =
    [r#"at = "5s", crash = "leader(orders-0)", restart-after = "1s""#, r#"at = "7s", crash = "packer-1", restart-after = "1s""#];

/// The scenario that is graded for a piece: what the student decides, in the day of the exercise.
///
/// Errors: the first mistake in the file, or something that the shop must have and has not.
pub(in crate::learn) fn read(exercise: &Exercise, file: &str, text: &str) -> Result<String, Mistake> {
    compose(&exercise.starter, file, text, true)
}

/// What becomes of the orders of a bad day, with all that the shop has so far.
///
/// Errors: the first mistake in the file.
pub fn today(exercises: &[Exercise], file: &str, text: &str) -> Result<Orders, Mistake> {
    let last = exercises.iter().rfind(|exercise| exercise.shop.is_some()).map_or("", |exercise| &exercise.starter);
    let mut scenario = Scenario::read(&compose(last, file, text, false)?, file)?;
    for fault in BAD_DAY {
        // Nobody can crash who is not there yet.
        scenario = scenario.with_fault(fault).unwrap_or(scenario);
    }
    let outcome = Trial::of(&scenario).run(scenario.seed);
    Ok(outcome.trace.as_ref().map(Orders::of).unwrap_or_default())
}

/// The file with the parts of this piece, and of those before it, of which it has nothing yet. `None`: it has them all, or is not TOML.
#[must_use]
pub fn grown(text: &str, piece: &ShopPiece) -> Option<String> {
    let own: Table = text.parse().ok()?;
    let is_missing = |part: &&String| {
        let part: Table = part.parse().unwrap_or_default();
        !LISTS.iter().any(|(list, key, _)| entries(&part, list).any(|entry| named(&own, list, key, entry.get(*key)).is_some()))
    };
    let missing: Vec<_> = piece.parts.iter().filter(is_missing).collect();
    (!missing.is_empty()).then(|| missing.into_iter().fold(text.to_owned(), |file, part| joined(&file, part)))
}

/// `day`: the file of the exercise. `is_whole`: whether all that it has must be in the student's, too.
fn compose(day: &str, file: &str, text: &str, is_whole: bool) -> Result<String, Mistake> {
    // The reader of scenarios names the place of a mistake.
    Scenario::read(text, file)?;
    let source = StudentText { file, text };
    let parsed = |text: &str| text.parse::<Table>().map_err(|error| source.mistake(&(0..0), error.message(), ""));
    let (mut scenario, own) = (parsed(day)?, parsed(text)?);
    for (list, key, what) in LISTS {
        let mut chosen = Vec::new();
        for given in entries(&scenario, list) {
            match named(&own, list, key, given.get(key)) {
                // A topic is the student's altogether.
                Some(entry) if list == "topics" => chosen.push(Value::Table(entry.clone())),
                Some(entry) => chosen.push(Value::Table(client(given, entry))),
                None if is_whole => {
                    let name = given.get(key).and_then(Value::as_str).unwrap_or_default();
                    let help = "`tribunal learn reset` begins anew, and keeps your file under another name";
                    return Err(source.mistake(&(0..0), format!("the shop has no {what} `{name}` any more"), help));
                }
                None => {}
            }
        }
        scenario.insert(list.to_owned(), Value::Array(chosen));
    }
    Ok(scenario.to_string())
}

/// A client of the day with what the student decides about it.
fn client(given: &Table, own: &Table) -> Table {
    let mut client = given.clone();
    take(&mut client, own, &["config", "from"]);
    if let (Some(Value::Table(processing)), Some(Value::Table(own))) = (client.get_mut("processing"), own.get("processing")) {
        take(processing, own, &["commit"]);
        if let (Some(Value::Table(writes)), Some(Value::Table(own))) = (processing.get_mut("writes"), own.get("writes")) {
            take(writes, own, &["config"]);
        }
    }
    client
}

/// Replaces these keys by those of the student, who may have removed them.
fn take(table: &mut Table, own: &Table, keys: &[&str]) {
    for key in keys {
        match own.get(*key) {
            Some(value) => drop(table.insert((*key).to_owned(), value.clone())),
            None => drop(table.remove(*key)),
        }
    }
}

fn entries<'a>(scenario: &'a Table, list: &str) -> impl Iterator<Item = &'a Table> {
    scenario.get(list).and_then(Value::as_array).into_iter().flatten().filter_map(Value::as_table)
}

fn named<'a>(scenario: &'a Table, list: &str, key: &str, name: Option<&Value>) -> Option<&'a Table> {
    entries(scenario, list).find(|entry| name.is_some() && entry.get(key) == name)
}
