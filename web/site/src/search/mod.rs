//! Searches the book, for `tribunal book WORDS` and for the search box of the site.
//!
//! The index gives each section a weight for each term and for each pair of adjacent terms. The
//! weight is BM25 over the section's prose, plus a bonus for a term in the page's title, the
//! heading or the keywords.
//!
//! The site gets the same weights in [`Index::script`], and `web/site/page/book-search.js` repeats
//! [`Index::search`] on them.

#![allow(clippy::float_arithmetic, reason = "the weights of a search are not part of a run")]

mod messages;
mod sections;

use std::collections::{BTreeMap, BTreeSet};

use serde_json::json;
use tribunal_book::PAGES;
use tribunal_core::sorted::StableSort;
use tribunal_search::internal::{
    Field, Occurrence, Occurrences, QUESTION_WORDS, SYNONYMS, Term, Vocabulary,
};

pub use self::messages::{explanations, is_log_line, nearest_entries};
pub use self::sections::{Section, section_range};

use crate::site::{path_of, title_of};

/// The questions that each section answers, in readers' words. A line has the section's address, a
/// tab and phrases that are separated by commas.
const KEYWORDS: &str = include_str!("keywords.tsv");

const RESULTS_MAX: usize = 8;

/// The share of a term's weight that its synonyms get.
const SYNONYM_SHARE: f64 = 0.6;
/// The share of a term's weight that a pair of adjacent terms gets.
const PAIR_SHARE: f64 = 0.5;

/// The weight of a term in each section that has it.
type Weights = BTreeMap<usize, u64>;

pub struct Index {
    sections: Vec<Section>,
    vocabulary: Vocabulary,
    occurrences: Occurrences,
    synonyms: Vec<Vec<Term>>,
    question_words: Vec<Term>,
    mean_length: f64,
}

#[allow(clippy::cast_precision_loss, reason = "the counts of words are small")]
fn real(count: usize) -> f64 {
    count as f64
}

/// Returns how likely a reader is to want a page, compared with other pages that have the same
/// words.
fn prominence(section: &Section) -> f64 {
    let page = section.page;
    match page {
        // The details of one run or of the source code answer no general question.
        "class-questions" | "source-tour" => 0.5,
        _ if section.heading == "Your turn" => 0.3,
        // An explanation of Kafka ranks above the tables that use the same words.
        "what-is-kafka" | "questions" | "short-answers" => 1.15,
        _ if page.starts_with(|it: char| it.is_ascii_digit()) => 1.15,
        "settings" | "scenario-format" | "commands" | "checks" | "terminal-ui-keys" => 0.8,
        // These pages mention every subject of the book.
        "events" | "upgrading" | "performance" | "trust" | "architecture" => 0.7,
        // Readers reach these pages with a pasted message, which `explanations` finds.
        "protocol-errors" => 0.3,
        _ if page.ends_with("-errors") => 0.6,
        // A single case rarely answers a general question.
        _ if page.contains('/') && !page.ends_with("README") => 0.8,
        "glossary" => 1.0,
        _ => 0.9,
    }
}

impl Index {
    /// Indexes all pages of the book.
    #[must_use]
    pub fn of_book() -> Self {
        let sections: Vec<Section> =
            PAGES.iter().flat_map(|(name, markdown)| sections::sections(name, markdown)).collect();
        let (mut vocabulary, mut occurrences) = (Vocabulary::default(), Occurrences::default());
        let synonyms = SYNONYMS.iter().map(|words| vocabulary.add(words)).collect();
        let question_words = vocabulary.add(QUESTION_WORDS);
        let keywords: BTreeMap<&str, &str> =
            KEYWORDS.lines().filter_map(|line| line.split_once('\t')).collect();
        let titles: BTreeMap<&str, &str> =
            PAGES.iter().map(|(name, _)| (*name, title_of(name))).collect();
        for it in &sections {
            let keywords = keywords.get(&*format!("{}{}", it.page, it.fragment())).unwrap_or(&"");
            let title = titles.get(it.page).copied().unwrap_or_default();
            occurrences.add(&mut vocabulary, it, title, keywords);
        }
        Self {
            mean_length: real(occurrences.total) / real(sections.len()),
            sections,
            vocabulary,
            occurrences,
            synonyms,
            question_words,
        }
    }

    fn occurrences(&self, term: Term) -> &[Occurrence] {
        self.occurrences.by_term().get(term).map_or(&[], Vec::as_slice)
    }

    /// Weighs the occurrences of one term or pair, which are ordered by section.
    fn weigh(&self, occurrences: &[Occurrence], share: f64, rarity: f64) -> Weights {
        let weigh_section = |found: &[Occurrence]| {
            let index = found.first()?.section;
            let section = self.sections.get(index)?;
            let [mut count, mut phrases, mut row, mut heading, mut title] = [0.0_f64; 5];
            for Occurrence { field, length, .. } in found {
                // A word counts for more in a short title, and the title of a page counts most at
                // its top.
                let brevity = 0.5 + 1.0 / real(*length);
                match field {
                    Field::Text => count += 1.0 / (0.6 + 0.4 * real(*length) / self.mean_length),
                    Field::RowName => row = row.max(brevity),
                    Field::Keyword => phrases += 1.0,
                    Field::Heading => heading = heading.max(1.4 * brevity),
                    Field::Title => {
                        title = brevity * if section.heading.is_empty() { 2.2 } else { 0.4 }
                    }
                }
            }
            let of_page = 2.2 * count / (count + 1.2) + row + heading + title;
            // Keywords name what a section answers, so they count fully on any page.
            let weight = of_page * prominence(section) + 3.75 * phrases / (phrases + 0.5);
            #[allow(
                clippy::cast_possible_truncation,
                clippy::cast_sign_loss,
                reason = "a weight is small and positive"
            )]
            Some((index, (10.0 * weight * share * rarity).ceil() as u64))
        };
        occurrences
            .chunk_by(|one, other| one.section == other.section)
            .filter_map(weigh_section)
            .collect()
    }

    fn rarity(&self, occurrences: &[Occurrence]) -> f64 {
        let sections = occurrences.chunk_by(|one, other| one.section == other.section).count();
        (1.0 + real(self.sections.len()) / real(1 + sections)).ln()
    }

    fn term_weights(&self, term: Term) -> Weights {
        if self.question_words.contains(&term) {
            return Weights::new();
        }
        let rarity = self.rarity(self.occurrences(term));
        let mut weights = self.weigh(self.occurrences(term), 1.0, rarity);
        for synonym in self.synonyms.iter().filter(|group| group.contains(&term)).flatten() {
            let occurrences = self.occurrences(*synonym);
            for (section, weight) in
                self.weigh(occurrences, SYNONYM_SHARE, rarity.min(1.5 * self.rarity(occurrences)))
            {
                weights
                    .entry(section)
                    .and_modify(|known| *known = weight.max(*known))
                    .or_insert(weight);
            }
        }
        weights
    }

    /// Weighs the occurrences of a pair. A pair that occurs only once, in the prose, is a
    /// coincidence and is left out.
    fn pair_weights(&self, found: &[Occurrence]) -> Weights {
        match found {
            [Occurrence { field: Field::Text, .. }] => Weights::new(),
            _ => self.weigh(found, PAIR_SHARE, self.rarity(found)),
        }
    }

    /// Returns the best section of each matching page, starting with the best page.
    #[must_use]
    pub fn search(&self, query: &str) -> Vec<&Section> {
        let asked = self.vocabulary.look_up(query);
        let terms: BTreeSet<Term> = asked.iter().copied().collect();
        let pairs: BTreeSet<(&Term, &Term)> = asked.iter().zip(asked.iter().skip(1)).collect();
        let pair_weights = pairs.into_iter().map(|(first, second)| {
            let found: Vec<_> = self
                .occurrences(*first)
                .iter()
                .filter(|it| it.next == Some(*second))
                .copied()
                .collect();
            (0, self.pair_weights(&found))
        });
        // The sum of the weights and the number of terms for each section.
        let mut sections = BTreeMap::<usize, (u64, u64)>::new();
        for (count, weights) in
            terms.iter().map(|term| (1, self.term_weights(*term))).chain(pair_weights)
        {
            for (index, weight) in weights {
                let (sum, terms) = sections.entry(index).or_default();
                (*sum, *terms) = (*sum + weight, *terms + count);
            }
        }
        sections.retain(|_, (_, terms)| *terms > 0);
        let score =
            |(index, (sum, terms)): (usize, (u64, u64))| (std::cmp::Reverse(sum * terms), index);
        let (ranked, mut seen): (BTreeSet<_>, _) =
            (sections.into_iter().map(score).collect(), BTreeSet::new());
        let ranked = ranked.into_iter().filter_map(|(_, index)| self.sections.get(index));
        ranked.filter(|section| seen.insert(section.page)).take(RESULTS_MAX).collect()
    }

    /// Returns the terms that name the subject of a query.
    fn subjects(&self, query: &str) -> BTreeSet<Term> {
        let terms = self.vocabulary.look_up(query).into_iter();
        terms.filter(|term| !self.question_words.contains(term)).collect()
    }

    /// Returns whether the book contains every word of a query.
    #[must_use]
    pub fn has_words(&self, query: &str) -> bool {
        self.vocabulary.has_all(query)
    }

    /// Returns whether a page's title has all words of a query.
    #[must_use]
    pub fn is_title(&self, page: &str, query: &str) -> bool {
        let title = self.vocabulary.look_up(title_of(page));
        self.has_words(query) && self.subjects(query).iter().all(|term| title.contains(term))
    }

    /// Returns the first of a section's sentences that have the most words of a query. Under a
    /// question, the answer is the first sentence.
    #[must_use]
    pub fn excerpt(&self, section: &Section, query: &str) -> String {
        let asked = self.subjects(if section.heading.ends_with('?') { "" } else { query });
        let missing = |sentence: &&str| {
            asked.difference(&self.vocabulary.look_up(sentence).into_iter().collect()).count()
        };
        section.text.split_inclusive(". ").min_by_key(missing).unwrap_or_default().trim().to_owned()
    }

    /// Returns the script that defines `window.searchBook`. A page opened from a local file can
    /// load scripts but no other data.
    pub(crate) fn script(&self) -> String {
        let flat = |weights: Weights| {
            weights
                .into_iter()
                .flat_map(|(index, weight)| [index as u64, weight])
                .collect::<Vec<u64>>()
        };
        let mut weights = BTreeMap::new();
        for (term, occurrences) in self.occurrences.by_term().iter().enumerate() {
            weights.insert(term.to_string(), flat(self.term_weights(term)));
            let mut by_next = occurrences.clone();
            by_next.stable_sort_by_key(|occurrence| occurrence.next);
            for found in by_next.chunk_by(|one, other| one.next == other.next) {
                let (next, pair) =
                    (found.first().and_then(|it| it.next), flat(self.pair_weights(found)));
                weights.extend(
                    next.filter(|_| !pair.is_empty()).map(|next| (format!("{term} {next}"), pair)),
                );
            }
        }
        let section = |it: &Section| {
            let link = format!("{}{}", path_of(it.page), it.fragment());
            json!({
                "link": link,
                "page": title_of(it.page),
                "heading": it.heading,
                "text": it.text,
                "messages": it.messages
            })
        };
        let sections: Vec<_> = self.sections.iter().map(section).collect();
        let index = json!({
            "sections": sections,
            "terms": self.vocabulary.terms(),
            "weights": weights,
            "tables": messages::tables()
        });
        format!(
            "{{\n{}\nwindow.searchBook = bookSearch({index});\n}}\n",
            include_str!("../../page/book-search.js")
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_line_of_keywords_names_another_section() {
        let address = |it: &Section| format!("{}{}", it.page, it.fragment());
        let mut addresses: BTreeSet<_> = Index::of_book().sections.iter().map(address).collect();
        for line in KEYWORDS.lines() {
            assert!(line.split_once('\t').is_some_and(|(it, _)| addresses.remove(it)), "{line}");
        }
    }

    #[test]
    fn ordinary_look_ups_find_their_page() {
        let index = Index::of_book();
        for (query, page) in [
            ("how do I install Tribunal", "installation"),
            ("which settings are simulated", "settings"),
            ("my consumer reads twice", "03-offset-commits"),
            ("CommitFailedException", "error-messages"),
            ("tombstones", "12-compaction"),
            ("pytest fixtures", "kit-python"),
            ("how do I start", "introduction"),
            ("can I run this in CI", "test-your-app"),
            ("how do I make a failing case smaller", "searching-and-shrinking"),
            ("how can two services both get every message", "short-answers"),
        ] {
            let found: Vec<&str> =
                index.search(query).iter().take(3).map(|section| section.page).collect();
            assert!(found.contains(&page), "{query}: {found:?}");
        }
        for query in ["", "how do I", "qqqq", "what happens to qqqq", "\u{1b}[2J", "ßİ 日本語"]
        {
            assert_eq!(index.search(query).len(), 0, "{query}");
        }
    }
}
