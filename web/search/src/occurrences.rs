//! Records where each term occurs.

use crate::sections::Section;
use crate::words::{Term, Vocabulary};

/// The places of a section in which a term can occur.
#[derive(Clone, Copy)]
pub enum Field {
    Text,
    RowName,
    Keyword,
    Heading,
    Title,
}

#[derive(Clone, Copy)]
pub struct Occurrence {
    pub section: usize,
    pub field: Field,
    /// The number of terms in the field.
    pub length: usize,
    /// The term that follows in the same field.
    pub next: Option<Term>,
}

#[derive(Default)]
pub struct Occurrences {
    by_term: Vec<Vec<Occurrence>>,
    sections: usize,
    /// The number of occurrences of all terms.
    pub total: usize,
}

impl Occurrences {
    /// Adds the next section. `title` is that of its page, and `keywords` are separated by commas.
    pub fn add(&mut self, vocabulary: &mut Vocabulary, it: &Section, title: &str, keywords: &str) {
        let text = format!("{}{}", it.text, it.column_names);
        let fields = [(Field::Text, &*text), (Field::Heading, &it.heading), (Field::Title, title)];
        let rows = it.row_names.split(',').map(|name| (Field::RowName, name));
        let keywords = keywords.split(',').map(|words| (Field::Keyword, words));
        for (field, text) in fields.into_iter().chain(rows).chain(keywords) {
            let terms = vocabulary.add(text);
            self.by_term.resize_with(vocabulary.term_count(), Vec::new);
            self.total += terms.len();
            for (position, term) in terms.iter().enumerate() {
                let (section, length) = (self.sections, terms.len());
                let next = terms.get(position + 1).copied();
                if let Some(list) = self.by_term.get_mut(*term) {
                    list.push(Occurrence { section, field, length, next });
                }
            }
        }
        self.sections += 1;
    }

    /// Returns the occurrences of each term, ordered by section.
    #[must_use]
    pub fn by_term(&self) -> &[Vec<Occurrence>] {
        &self.by_term
    }
}
