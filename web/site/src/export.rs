//! Writes a run for `tribunal export`, as an animated image or as a web page.

pub(crate) mod single_run;

use tribunal_console::problem::Problem;
use tribunal_console::source::ScenarioOptions;
use tribunal_screen::screen::Model;

use crate::scene::animation_model;

/// Returns a run as an animated SVG image.
pub fn animation(
    options: &ScenarioOptions,
    partition: Option<&str>,
    record: Option<&str>,
) -> Result<String, Problem> {
    single_run::animation(&options.into(), partition, record)
}

/// Returns a run's walkthrough as one HTML file that needs no other file and no network connection.
pub fn walkthrough(
    options: &ScenarioOptions,
    partition: Option<&str>,
    record: Option<&str>,
) -> Result<String, Problem> {
    single_run::walkthrough(&options.into(), partition, record)
}

/// Returns the original run and the changed run of a comparison side by side, as an animated SVG
/// image or as one HTML file. Returns `None` if the model has only one run.
#[must_use]
pub fn outcomes(compared: &Model, is_html: bool) -> Option<String> {
    let fork = compared.fork.as_ref()?;
    let models = [&fork.original, &compared.recording].map(|recording| {
        let mut model = animation_model((**recording).clone(), false, None);
        model.chosen = compared.chosen;
        model
    });
    Some(if is_html {
        crate::html::exported(&models, &fork.names)
    } else {
        crate::scene::pair::animation(&models)
    })
}
