//! The JSON forms of a verdict, a diagnosis and a client summary, which the control API, the test
//! runner and the program's commands share. Other programs depend on the keys of these objects.

mod clients;
mod diagnosis;
mod verdict;

pub use clients::ClientsJson;
pub use diagnosis::IncidentJson;
pub use verdict::{GuaranteeJson, VerdictJson};

/// Converts each item of a list into its JSON form.
pub fn each<'a, Item: 'a, Json: From<&'a Item>>(
    items: impl IntoIterator<Item = &'a Item>,
) -> Vec<Json> {
    items.into_iter().map(Json::from).collect()
}
