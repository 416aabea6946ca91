//! Finds a missing output that the duplicates of the same key make up for.
//!
//! An output belongs to an input if it repeats two adjacent words, such as `id` and `7`, that no
//! other input of its key has. Nothing is concluded unless that relates all outputs to inputs.

use crate::check::client_summary::applications::StoredRecord;
use crate::sorted::{SortedMap, SortedSet, StableSort};

type Mark<'r> = (&'r [u8], &'r [u8], &'r [u8]);

/// Returns the key with each pair of adjacent words of the value.
fn marks(record: &StoredRecord) -> impl Iterator<Item = Mark<'_>> {
    let [key, value] = [&record.key, &record.value].map(|it| it.as_deref().unwrap_or_default());
    let is_separator = |byte: &u8| byte.is_ascii_punctuation() || byte.is_ascii_whitespace();
    let words = value.split(is_separator).filter(|word| !word.is_empty());
    std::iter::once(&[][..]).chain(words.clone()).zip(words).map(move |(a, b)| (key, a, b))
}

/// Returns whether each output is its input or the key's previous output, as in a running maximum.
fn holds_values(inputs: &[StoredRecord], outputs: &[StoredRecord]) -> bool {
    let [inputs, outputs] = [inputs, outputs].map(|records| {
        let mut records = Vec::from_iter(records.iter().map(|it| (&it.key, &it.value)));
        records.stable_sort_by_key(|(key, _)| *key);
        records
    });
    let previous = std::iter::once(None).chain(outputs.iter().map(Some));
    inputs.len() == outputs.len()
        && inputs
            .iter()
            .zip(&outputs)
            .zip(previous)
            .all(|((input, it), previous)| it == input || Some(it) == previous)
}

/// Returns the inputs that have no output although their key has enough outputs.
pub(super) fn inputs_without_output<'r>(
    inputs: &'r [StoredRecord],
    outputs: &[StoredRecord],
) -> Vec<&'r StoredRecord> {
    let content = |record: &'r StoredRecord| (&record.key, &record.value);
    let originals: SortedSet<_> = inputs.iter().map(content).collect();
    let copies: SortedSet<_> = outputs.iter().map(|it| (&it.key, &it.value)).collect();
    let is_most = |missing: &[&StoredRecord]| missing.len() * 2 > inputs.len();
    if copies.iter().all(|copy| originals.contains(copy)) {
        let missing = Vec::from_iter(inputs.iter().filter(|it| !copies.contains(&content(it))));
        let is_aggregate = is_most(&missing) || holds_values(inputs, outputs);
        return if is_aggregate { Vec::new() } else { missing };
    }
    let mut owners = SortedMap::<Mark<'_>, Option<usize>>::new();
    for (index, input) in inputs.iter().enumerate() {
        for mark in marks(input) {
            let owner = owners.entry(mark).or_insert(Some(index));
            *owner = owner.filter(|owner| *owner == index);
        }
    }
    let mut unmatched: SortedSet<usize> = owners.values().flatten().copied().collect();
    for output in outputs {
        let matched = Vec::from_iter(marks(output).filter_map(|mark| *owners.get(&mark)?));
        if matched.is_empty() {
            return Vec::new();
        }
        for index in matched {
            unmatched.remove(&index);
        }
    }
    let missing = Vec::from_iter(unmatched.iter().filter_map(|index| inputs.get(*index)));
    if is_most(&missing) { Vec::new() } else { missing }
}
