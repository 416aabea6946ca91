//! Keeps the changes that a program has made to the public fields of a [`Scenario`].
//!
//! A run uses the fields, but settings and added faults are applied to the scenario's keys, which
//! are then resolved again. A field that differs from what the keys define has been edited, so it
//! is copied to the new scenario.

use crate::model::types::Scenario;

/// Like [`Scenario::matches_text`], but ignores `seed`. A run takes its seed as an argument, so a
/// scenario with another seed can still be written as text.
#[must_use]
pub fn matches_text_with_any_seed(scenario: &Scenario) -> bool {
    let Ok(definition) = scenario.definition() else { return false };
    definition
        .scenario()
        .is_some_and(|defined| *defined == Scenario { seed: defined.seed, ..scenario.clone() })
}

impl Scenario {
    /// Returns whether `text` and `settings` define exactly this scenario. If a program has edited
    /// a field, the text in a trace or in a shrunk scenario does not include that edit. Custom
    /// [`functions`](Self::functions) are not compared.
    #[must_use]
    pub fn matches_text(&self) -> bool {
        self.definition().is_ok_and(|definition| definition.scenario() == Some(self))
    }

    /// Returns whether [`Scenario::for_seed`] has derived this scenario from `defined`.
    pub(crate) fn is_sample_of(&self, defined: &Self) -> bool {
        defined.vary != self.vary || defined.is_swarm != self.is_swarm || self.strategy.is_drawn
    }

    /// Copies this scenario's edited fields to `new`, which was read from changed text or settings.
    /// If that change affects an edited field, the change wins, except that new faults and pinned
    /// choices are appended to the edited ones.
    #[doc(hidden)]
    pub fn copy_edits_to(&self, mut new: Self) -> Self {
        new.functions = self.functions;
        new.origin.context = self.origin.context;
        let Ok(definition) = self.definition() else { return new };
        let Some(parsed) = definition.scenario() else { return new };
        if new.seed == parsed.seed {
            new.seed = self.seed;
        }
        // The other differences in a result of `for_seed` belong to one seed, and the next run
        // derives them again.
        if self.is_sample_of(parsed) {
            return new;
        }
        if self.faults != parsed.faults {
            new.faults
                .splice(..parsed.faults.len().min(new.faults.len()), self.faults.iter().cloned());
        }
        if self.pins != parsed.pins {
            new.pins.splice(..parsed.pins.len().min(new.pins.len()), self.pins.iter().cloned());
        }
        macro_rules! copy_edited {
            ($($field:ident)+) => {
                // This pattern stops compiling if a field is missing from the list.
                let Self {
                    $($field,)+ functions: _,
                    faults: _,
                    pins: _,
                    seed: _,
                    origin: _,
                    vary: _,
                    is_swarm: _,
                    text: _,
                    file: _,
                    settings: _
                } =
                    self;
                $(if new.$field == parsed.$field {
                    new.$field.clone_from($field);
                })+
            };
        }
        copy_edited! {
            name kind story fixed_by sources duration profile luck heal_time cluster variants network geography disk
            topics admin admin_commands producers consumers services security clocks chaos spares_single_copies strategy expect rules
            guide no_effect notes releases repairs simulates_idle_time counted_producers tokens required allowed invalid_setting
        }
        new
    }
}
