//! The JSON forms of a verdict, a diagnosis and a client summary, which the control API, the test
//! runner and the program's commands share. Other programs depend on the keys of these objects.

mod clients;
mod diagnosis;
mod verdict;

use clients::ClientsJson;
use diagnosis::IncidentJson;
use serde_json::{Value, json};
use tribunal_core::Verdict;
use tribunal_core::check::ClientSummary;
use tribunal_core::internal::GuaranteeLine;
use tribunal_core::trial::diagnosis::{Diagnosis, Incident};
use verdict::{GuaranteeJson, VerdictJson};

/// Converts each item of a list into its JSON form.
fn each<'a, Item: 'a, Json: From<&'a Item>>(
    items: impl IntoIterator<Item = &'a Item>,
) -> Vec<Json> {
    items.into_iter().map(Json::from).collect()
}

/// Returns the `diagnosis` array of every command's JSON output.
pub fn diagnosis_json(diagnosis: &Diagnosis) -> Value {
    diagnosis.incidents.iter().map(incident_json).collect()
}

pub fn incident_json(incident: &Incident) -> Value {
    json!(IncidentJson::from(incident))
}

/// Returns the `verdict` object of every command's JSON output.
pub fn of_verdict(verdict: &Verdict) -> Value {
    json!(VerdictJson::from(verdict))
}

#[doc(hidden)]
pub fn guarantees_json(lines: &[GuaranteeLine]) -> Value {
    json!(each::<_, GuaranteeJson>(lines))
}

pub fn client_summary_json(client_summary: &ClientSummary) -> Value {
    json!(ClientsJson::from(client_summary))
}
