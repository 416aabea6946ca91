//! Seeded random choices.

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{Rng as _, SeedableRng as _};

pub struct Random(ChaCha8Rng);

impl Random {
    pub fn new(seed: u64) -> Self {
        Self(ChaCha8Rng::seed_from_u64(seed))
    }

    pub fn below(&mut self, limit: usize) -> usize {
        self.0.next_u32() as usize % limit
    }

    pub fn pick<T: Copy>(&mut self, values: &[T]) -> T {
        *values.get(self.below(values.len())).expect("the index is below the length")
    }

    pub fn weighted<'a>(&mut self, choices: &[(usize, &'a str)]) -> &'a str {
        let values = choices.iter().flat_map(|&(weight, value)| std::iter::repeat_n(value, weight));
        self.pick(&values.collect::<Vec<_>>())
    }

    /// Replaces each `{a|b|c}` in a template with one of its alternatives.
    pub fn fill(&mut self, template: &str) -> String {
        let parts = template.split(['{', '}']);
        parts.map(|part| self.pick(&part.split('|').collect::<Vec<_>>())).collect()
    }
}
