//! Combines the results of a test that uses two clusters.

use std::collections::BTreeMap;

use serde::Serialize;
use serde_json::{Value, json};
use tribunal_core::check::Harm;
use tribunal_core::scenario::Scenario;
use tribunal_core::{Finding, Verdict};

use super::ClusterVerdict;
use crate::json::VerdictJson;

#[derive(Serialize)]
struct PairJson<'a> {
    met: bool,
    verdict: VerdictJson<'a>,
    seed: u64,
    reasons: Vec<&'a str>,
    clusters: BTreeMap<&'a String, &'a Value>,
}

/// Returns the overall verdict for the `results` of the two clusters in `pair`. `is_link_used`
/// states whether an application has used the link between the clusters.
pub fn combine_verdicts(
    pair: &[Scenario; 2],
    results: &[ClusterVerdict],
    is_link_used: bool,
    allow: &[Harm],
    seed: u64,
) -> ClusterVerdict {
    let named = || pair.iter().map(|scenario| &scenario.name).zip(results);
    let mut verdict =
        Verdict::from_clusters(named().map(|(name, result)| (name.as_str(), &result.verdict)));
    let has_line_fault = pair.iter().any(|scenario| !scenario.link_faults().is_empty());
    if has_line_fault && !is_link_used {
        let [west, east] = pair.each_ref().map(|scenario| &scenario.name);
        let summary = format!(
            "no application used the link between the clusters, so the fault on that link tested \
             nothing (a client of {west} uses the link if its client.id starts with `{east}-`)"
        );
        verdict.add(Finding::new("faults", Harm::FaultNotFired, summary));
        verdict.allow(allow);
    }
    let json = json!(PairJson {
        met: verdict.failures().is_empty(),
        verdict: VerdictJson::from(&verdict),
        seed,
        reasons: verdict.failures().iter().map(|failure| failure.summary.as_str()).collect(),
        clusters: named().map(|(name, result)| (name, &result.json)).collect(),
    });
    let mut rows = String::new();
    for (name, result) in named() {
        // Indent each cluster's verdict, so that the overall verdict on the last line is the only
        // one that is not indented.
        rows += &format!(
            "\n{name}\n{}\n  {:<10} {}\n",
            result.rows.trim_matches('\n'),
            "verdict",
            result.verdict.conclusion()
        );
    }
    ClusterVerdict { verdict, rows, json }
}

/// Removes the cluster from a name such as `east/orders`.
pub fn topic_of(named: &str) -> &str {
    named.split_once('/').map_or(named, |(_, topic)| topic)
}
