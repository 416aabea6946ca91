//! Changes that are applied on top of a scenario file: `--set`, `--fault`, `--choose` and the settings of the scenario's alternatives.

pub(super) mod add;
pub(super) mod overlay;
pub(super) mod settings;
