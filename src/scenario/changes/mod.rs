//! Changes that are applied on top of a scenario file: `--set`, `--fault`, `--choose` and the
//! settings in `[[rules]]`.

pub(super) mod add;
pub(super) mod edits;
pub(super) mod keys;
pub(super) mod overlay;
pub(super) mod paths;
pub(super) mod settings;
mod values;
