//! Keeps the changes that a program has made to the public fields of a [`Scenario`].
//!
//! A run uses the fields, but settings and added faults are applied to the text, which is then read
//! again. A field that differs from what the text defines has been edited, so it is copied to the
//! new scenario.

use crate::model::types::Scenario;
use crate::parser::read::read_sampled;

impl Scenario {
    /// Returns whether `text` and `settings` define exactly this scenario. If a program has edited
    /// a field, the text in a trace or in a shrunk scenario does not include that edit. Custom
    /// [`functions`](Self::functions) are not compared.
    #[must_use]
    pub fn matches_text(&self) -> bool {
        read_sampled(&self.text, &self.file, &self.settings).is_ok_and(|parsed| parsed == *self)
    }

    /// Copies this scenario's edited fields to `new`, which was read from changed text or settings.
    /// If that change affects an edited field, the change wins, except that new faults and pinned
    /// choices are appended to the edited ones.
    #[doc(hidden)]
    pub fn copy_edits_to(&self, mut new: Self) -> Self {
        new.functions = self.functions;
        let Ok(parsed) = read_sampled(&self.text, &self.file, &self.settings) else { return new };
        // The differences in a result of `drawn` belong to one seed, and the next run derives them
        // again.
        if parsed.vary != self.vary || parsed.is_swarm != self.is_swarm || self.strategy.is_drawn {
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
            name kind story fixed_by sources seed duration edition profile luck heal_time cluster variants network geography disk
            topics admin admin_commands producers consumers services security clocks chaos spares_single_copies strategy expect rules
            guide no_effect notes releases
        }
        new
    }
}
